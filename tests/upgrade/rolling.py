# SPDX-License-Identifier: Apache-2.0
"""rolling.py: three nodes of a released version, whose programs a test exchanges while clients write and read (acknowledged.py)."""
from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any

from harness import released

from harness import cluster as e2e
from harness.acknowledged import AcknowledgedTest, Load

EXIT_DATA_FORMAT = 65


class Rolling(AcknowledgedTest):
    release: released.Release
    extra = ""  # settings of the three nodes

    def setUp(self) -> None:
        self.old = str(released.programs(self.release) / "holdfastd")
        self.cluster = e2e.Cluster(4, extra=self.extra)
        self.n4 = self.cluster.nodes.pop("n4")  # joins later
        self.addCleanup(self.n4.close)
        for node in self.cluster:
            node.program = self.old
            node.write_config()
        self.cluster.start()

    def status(self, node: e2e.Node | None = None) -> dict[str, Any]:
        """`holdfastctl cluster status`, by the word of the leader if it is told by a node of the new version."""
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "--endpoints", node.client_address if node else self.cluster.endpoints,
                                  "-o", "json", "cluster", "status"])
        self.assertEqual(code, 0, err)
        return json.loads(out)

    def waits_for(self, text: str) -> None:
        """The leader, which runs the new version, says so."""

        def look() -> bool:
            status = self.status()
            return status["from_leader"] and text in status.get("upgrade", {}).get("waits_for", "")

        e2e.wait_until(look, f"cluster status says that the upgrade waits: {text!r}")

    def exchange(self, node: e2e.Node, program: str) -> None:
        """Stop the node and start the other program on its data directory."""
        self.assertEqual(node.terminate(), 0)
        node.program = program
        node.start()
        node.wait_healthy()

    def lead(self, node: e2e.Node) -> None:
        """Give the node the lead, so that it can say what it waits for."""
        types = node.client.rpc

        def leads() -> bool:
            leader = self.cluster.leader()
            if leader is node:
                return True
            target = node.client.status().header.member_id
            leader.client.call("/etcdserverpb.Maintenance/MoveLeader", types.MoveLeaderRequest(targetID=target),
                               types.MoveLeaderResponse)
            return False

        e2e.wait_until(leads, f"{node.name} leads")

    def old_programs_are_refused(self, needed: str) -> None:
        n1, n2, _ = self.cluster
        self.assertEqual(n1.terminate(), 0)
        n1.program = self.old
        n1.start()
        self.assertEqual(n1.wait(), EXIT_DATA_FORMAT)
        self.assertIn("start the newer holdfast that wrote it", n1.log_text())
        n1.program = e2e.HOLDFASTD
        n1.start()

        self.n4.program = self.old
        self.n4.write_config([self.n4], join=[n2])
        self.n4.start()
        self.n4.wait_log(f"install holdfast {needed} or later on node 'n4'")
        self.assertTrue(self.n4.alive())
        self.n4.kill9()
        self.n4.program = e2e.HOLDFASTD
        self.n4.start()
        self.n4.wait_healthy()

    def run_under_load(self, upgrade: Callable[[Load], None]) -> None:
        load = Load(self.cluster)
        load.start()
        try:
            upgrade(load)
        finally:
            load.end()
        self.assertEqual(load.problems, [])
        self.cluster.wait_healthy()
        self.check_history(load)
        everything = self.full_ranges()
        for node in self.cluster:
            self.assertEqual(everything[node.name], everything["n1"])
        self.cluster.check_logs()
        self.cluster.stop()
