# SPDX-License-Identifier: Apache-2.0
"""groups.py: looks at the Raft groups of a running cluster, changes its partitions, and writes to them meanwhile."""
from __future__ import annotations

import threading
import time
from collections.abc import Callable, Sequence
from typing import Any

from harness import cluster as e2e, rpc

import grpc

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


class Writer(threading.Thread):
    """Puts a new key under each of its prefixes, in one transaction, again and again. After an error it uses the next node."""

    def __init__(self, nodes: Sequence[e2e.Node], number: int, prefixes: Sequence[str], pause_s: float = 0.03,
                 connect: Callable[[str], rpc.Client] = rpc.Client) -> None:
        super().__init__(daemon=True)
        self.addresses = [node.client_address for node in nodes]
        self.number, self.prefixes, self.pause_s, self.connect = number, prefixes, pause_s, connect
        self.ended = threading.Event()
        self.tried = 0
        self.acknowledged: dict[int, int] = {}  # number of the try -> revision
        self.longest_s = 0.0  # between two acknowledgements

    def keys(self, attempt: int) -> list[bytes]:
        return [f"{prefix}{self.number}-{attempt}".encode() for prefix in self.prefixes]

    def run(self) -> None:
        messages = rpc.proto("rpc")
        at, last = self.number, time.monotonic()
        while not self.ended.is_set():
            with self.connect(self.addresses[at % len(self.addresses)]) as client:
                while not self.ended.wait(self.pause_s):
                    self.tried += 1
                    puts = [{"request_put": {"key": key, "value": b"v"}} for key in self.keys(self.tried)]
                    try:
                        answer = client.call("/etcdserverpb.KV/Txn", messages.TxnRequest(success=puts), messages.TxnResponse)
                    except grpc.RpcError:
                        break
                    self.acknowledged[self.tried] = answer.header.revision
                    self.longest_s, last = max(self.longest_s, time.monotonic() - last), time.monotonic()
            at += 1

    def wait_for_more(self) -> None:
        goal = len(self.acknowledged) + 3
        e2e.wait_until(lambda: len(self.acknowledged) >= goal, f"writes to {self.prefixes} go on")

    def end(self) -> None:
        self.ended.set()
        self.join(e2e.LIMIT_S)

    def check(self, stored: dict[bytes, Any]) -> None:
        """Each transaction happened as a whole and at most once; an acknowledged one at the revision of its answer."""
        revisions = list(self.acknowledged.values())
        assert revisions, f"writer {self.number} has no acknowledged transaction"
        assert revisions == sorted(set(revisions)), f"the revisions of writer {self.number} do not rise"
        for attempt in range(1, self.tried + 1):
            found = {(stored[key].mod_revision, stored[key].version) if key in stored else None for key in self.keys(attempt)}
            assert len(found) == 1, f"a part of {self.keys(attempt)}: {found}"
            (pair,) = found
            assert pair is None or pair[1] == 1, f"{self.keys(attempt)} happened twice"
            if attempt in self.acknowledged:
                assert pair == (self.acknowledged[attempt], 1), f"{self.keys(attempt)} was acknowledged, and is {pair}"


def writers(nodes: Sequence[e2e.Node], pause_s: float) -> list[Writer]:
    """For FOUR: within the keys that SPLIT separates, and across partitions. They are not started."""
    return [Writer(nodes, i, prefixes, pause_s)
            for i, prefixes in enumerate((["b/1/"], ["b/2/"], ["a/", "b/2/"], ["b/1/", "b/2/"], ["c/", "d/"]))]
