# SPDX-License-Identifier: Apache-2.0
"""
Puts and linearizable reads through all nodes of three while nodes are killed, frozen and restarted. Shown, from outside and
only by what clients were told: everything in acknowledged.py, and that all nodes hold the same in the end, and after one
more restart. With HOLDFAST_LONG=1 there are more blows.
"""
import os

from harness import cluster as e2e
from harness.acknowledged import AcknowledgedTest, Load


class Crash(AcknowledgedTest):
    def setUp(self):
        self.cluster = e2e.Cluster(3).start()

    def leader(self):
        return self.cluster.leader()

    def restart(self, *nodes):
        for node in nodes:
            node.start()
        for node in nodes:
            node.wait_healthy()

    def test_blows(self):
        load = Load(self.cluster)
        load.start()
        try:
            self.blows(load)
            if os.environ.get("HOLDFAST_LONG"):
                self.more_blows(load)
        finally:
            load.end()
        self.assertEqual(load.problems, [])
        e2e.say(f"    {load.failures()}")
        e2e.say(f"    looks into files of dead nodes that failed: {load.inspections_missed}")
        self.cluster.wait_healthy()
        self.check_history(load)
        first = self.full_ranges()
        self.assertEqual(first["n1"], first["n2"])
        self.assertEqual(first["n1"], first["n3"])
        for node in self.cluster:
            self.assertEqual(node.terminate(), 0)
        self.restart(*self.cluster)
        self.assertEqual(self.full_ranges(), first, "the same after a restart of all")
        self.cluster.check_logs()
        self.cluster.stop()

    def blows(self, load):
        self.progress(load, "at the start")

        leader = self.leader()
        leader.kill9()
        self.progress(load, f"leader {leader.name} killed")
        self.restart(leader)

        leader = self.leader()
        leader.pause()
        self.progress(load, f"leader {leader.name} frozen")
        leader.resume()
        leader.wait_healthy()
        self.progress(load, "thawed")

        for node in self.cluster:
            node.kill9()
        self.restart(*self.cluster)
        self.progress(load, "all three killed at once")

    def more_blows(self, load):
        follower = self.cluster.followers()[0]
        follower.kill9()
        self.progress(load, f"follower {follower.name} killed")
        self.restart(follower)

        follower = self.cluster.followers()[-1]
        follower.pause()
        self.progress(load, f"follower {follower.name} frozen")
        follower.resume()
        follower.wait_healthy()

        leader = self.leader()
        self.assertEqual(leader.terminate(), 0, "SIGTERM under load")
        self.progress(load, f"leader {leader.name} stopped by SIGTERM")
        self.restart(leader)

        two = [self.leader(), self.cluster.followers()[0]]
        for node in two:
            node.kill9()
        self.restart(*two)
        self.progress(load, "leader and one follower killed at once")

        for _ in range(3):
            leader = self.leader()
            leader.kill9()
            self.restart(leader)
        self.progress(load, "leader killed three times in a row")

        leader = self.leader()
        others = self.cluster.followers()
        for node in others:
            node.pause()
        others[0].resume()
        others[1].resume()
        leader.pause()
        self.cluster.leader()
        leader.resume()
        self.cluster.wait_healthy()
        self.progress(load, "everybody frozen in turn")


if __name__ == "__main__":
    e2e.main()
