# SPDX-License-Identifier: Apache-2.0
"""groups.py: looks at the Raft groups of a running cluster, and changes its partitions."""
from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from harness import cluster as e2e, rpc

# Five nodes with four partitions, and three changes that end where they began.
FOUR = """partitions = ( { name = "a"; to = "b"; }, { name = "b"; from = "b"; to = "c"; voters = 3; nodes = ("n1", "n2", "n3"); },
                         { name = "c"; from = "c"; to = "d"; voters = 3; }, { name = "d"; from = "d"; } );"""
SPLIT: dict[str, Any] = {"action": "SPLIT", "name": "new", "at": b"b/2/"}
MOVE: dict[str, Any] = {"action": "MOVE", "name": "new", "nodes": ["n3", "n4", "n5"], "voters": 3}
MERGE: dict[str, Any] = {"action": "MERGE", "name": "new", "other": "b"}
MOVE_STEPS: dict[str, Callable[[dict[str, Any]], bool]] = {
    "catching up": lambda p: "n5" in p["new"].replicas and "n5" not in p["new"].voting,
    "voting": lambda p: "n5" in p["new"].voting and len(p["new"].replicas) > 3,
    "leaving": lambda p: sorted(p["new"].voting) == MOVE["nodes"] and len(p["new"].replicas) > 3,
}


def listed(bounds: Sequence[str]) -> str:
    """The setting for partitions p0, p1, ... with these bounds between them."""
    ends = zip([""] + [f'from = "{b}";' for b in bounds], [f'to = "{b}";' for b in bounds] + [""])
    return "partitions = ( " + ", ".join(f'{{ name = "p{i}"; {first} {last} }}' for i, (first, last) in enumerate(ends)) + " );"


def ask(node: e2e.Node) -> Any:
    messages = rpc.proto("holdfast")
    return node.client.call("/holdfast.v1.Cluster/GetPartitions", messages.GetPartitionsRequest(), messages.GetPartitionsResponse)


def partitions(node: e2e.Node) -> dict[str, Any]:
    return e2e.wait_until(lambda: {p.name: p for p in ask(node).partitions}, f"{node.name} tells the partitions")


def request(node: e2e.Node, **fields: Any) -> int:
    messages = rpc.proto("holdfast")
    return int(node.client.call("/holdfast.v1.Cluster/ChangePartitions", messages.ChangePartitionsRequest(**fields),
                                messages.ChangePartitionsResponse).version)


def change(node: e2e.Node, **fields: Any) -> int:
    """Begins the change, and returns the version of the map that has it. It repeats only a request that had no effect."""
    before = at_rest(node).version

    def accepted() -> bool:
        node.client.range(b"\0")
        return ask(node).version > max(before, 1) or bool(request(node, **fields))
    e2e.wait_until(accepted, f"the cluster accepts {fields}")
    return int(max(before, 1) + 1)


def at_rest(node: e2e.Node, version: int = 0) -> Any:
    """The answer of the node, once each group has a leader and the members that its partition asks for."""
    def look() -> Any:
        answer = ask(node)
        busy = [f"{p.name}: {p.progress}" for p in answer.partitions if p.progress]
        assert answer.version >= version and not busy, busy
        return answer
    return e2e.wait_until(look, f"the partitions are at rest on {node.name}", every_s=0.05)
