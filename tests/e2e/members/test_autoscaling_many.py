# SPDX-License-Identifier: Apache-2.0
"""A list of 64 members, most of them dead."""
from harness import cluster as e2e, growing


class FullList(growing.GrowingTest):
    def test_a_live_node_gets_the_place_of_the_longest_dead(self):
        self.begin(growing.automatic(["m"]) + "membership = { remove_after_s = 0; };")
        self.ctl("cluster", "pause")  # so that no replica moves to a node that is about to die
        while len(self.cluster.nodes) < 64:
            batch = [self.join() for _ in range(min(12, 64 - len(self.cluster.nodes)))]
            for node in batch:
                self.wait(f"{node.name} is a member", lambda: node.name in self.members())
            for node in batch:
                node.kill9()
                node.wipe()
        self.ctl("cluster", "resume")
        self.assertEqual(len(self.members()), 64)
        for node in list(self.cluster)[:3]:  # 64 members are stored
            self.assertEqual(node.terminate(), 0)
            node.start()
            node.wait_healthy()
        self.join().wait_healthy()
        members = self.members()
        self.assertEqual((len(members), [name for name in ("n1", "n2", "n3", "n65") if name not in members]), (64, []))
        self.ctl("cluster", "remove-after", "1s")
        self.wait("all dead members go", lambda: len(self.members()) == 4)


if __name__ == "__main__":
    e2e.main()
