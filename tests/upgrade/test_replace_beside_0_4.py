# SPDX-License-Identifier: Apache-2.0
"""A node of this version replaces a lost one of 0.4.0, and the reverse. Each installs the other's snapshot while clients write."""
from __future__ import annotations

from harness import released

from harness import cluster as e2e, replacing
from harness.puts import Puts


class Replace(replacing.Replacing):
    def setUp(self) -> None:
        self.old = str(released.programs(released.V0_4) / "holdfastd")

    def replace(self, sender: str, receiver: str, *load: object) -> None:
        cluster = self.prepare(e2e.Cluster(raft=replacing.SMALL_LOG, election_timeout_ms=1000))
        # The old version creates the cluster. Otherwise the cluster version would be too new for it from the start.
        for node in cluster:
            node.program = self.old
        for node in cluster.start():
            self.assertEqual(node.terminate(), 0)
            node.program = sender
        self.fill(cluster.start(), 24 << 20)
        lost, others = self.lose_follower(cluster)
        lost.program = receiver
        with Puts(others, *load):
            lost.start()
            self.wait_replaced(lost)
        self.check_equal(cluster)

    def test_0_4_sends(self) -> None:
        """0.4.0 starts over if more than log_keep_bytes is written during the transfer, so the puts are small."""
        self.replace(self.old, e2e.HOLDFASTD, "--rate", 100, "--value-size", 16)

    def test_0_4_receives(self) -> None:
        self.replace(e2e.HOLDFASTD, self.old, *replacing.LOAD)


if __name__ == "__main__":
    e2e.main()
