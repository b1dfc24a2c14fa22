# SPDX-License-Identifier: Apache-2.0
"""growing.py: what the tests of a cluster on loopback share whose members come and go."""
from __future__ import annotations

import json
import unittest
from collections.abc import Callable, Sequence
from typing import Any

from harness import cluster as e2e, groups


def automatic(bounds: Sequence[str]) -> str:
    """As groups.listed, and each partition has three replicas."""
    return groups.listed(bounds).replace(" }", " replicas = 3; }")


class GrowingTest(unittest.TestCase):
    cluster: e2e.Cluster

    def begin(self, extra: str = "", program: str = e2e.HOLDFASTD) -> None:
        self.cluster = e2e.Cluster(3, extra=extra)
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check_logs)
        for node in self.cluster:
            node.program = program
        self.cluster.start()

    def join(self, extra: str = "") -> e2e.Node:
        """Starts a node whose file has no list of members."""
        node = e2e.Node(self.cluster, f"n{len(self.cluster.nodes) + 1}")
        with open(node.config_path, "w", encoding="ascii") as file:
            file.write(f'cluster = "{self.cluster.name}"; node = "{node.name}"; data_dir = "{node.data_dir}";\n'
                       f'listen_peer = "{node.peer_address}"; listen_client = "{node.client_address}";\n'
                       f'raft = {{ election_timeout_ms = 500; heartbeat_ms = 50; }};\n'
                       f'{node.founding(False, self.cluster.running()[:3])} {extra}')
        self.cluster.nodes[node.name] = node
        node.start()
        return node

    def run_ctl(self, *words: str) -> tuple[int, str, str]:
        return e2e.run([e2e.HOLDFASTCTL, "-e", ",".join(node.client_address for node in self.cluster.running()[:9]), *words])

    def ctl(self, *words: str) -> str:
        code, out, err = self.run_ctl(*words)
        self.assertEqual(code, 0, f"{words}: {out}{err}")
        return out

    def refused(self, text: str, *words: str) -> None:
        code, _, err = self.run_ctl(*words)
        self.assertNotEqual(code, 0, words)
        self.assertIn(text, err)

    def status(self) -> Any:
        return json.loads(self.ctl("-o", "json", "cluster", "status"))

    def members(self) -> dict[str, Any]:
        return {member["name"]: member for member in self.status()["members"]}

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        e2e.wait_until(condition, what, every_s=0.1)

    def settled(self, node: e2e.Node) -> bool:
        return e2e.http_get(node.client_address, "/readyz/settled")[0] == 200

    def replicas(self) -> list[str]:
        """One name for each replica of a partition."""
        return sorted(name for p in groups.ask(self.cluster.running()[0]).partitions for name in p.replicas)
