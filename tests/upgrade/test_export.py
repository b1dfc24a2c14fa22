# SPDX-License-Identifier: Apache-2.0
"""The backup of a released version becomes a snapshot of etcd, with the same contents as the upgraded node."""
import random

from harness import cluster as e2e, moving, released


class Export(moving.MoveTest):
    def export_from(self, release, secured):
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        node = cluster["n1"]
        node.program = str(released.programs(release) / "holdfastd")
        old = self.client(cluster.start().endpoints)
        moving.write_history(old, random.Random(1), 60)
        if secured:
            moving.add_users(old.enable(), random.Random(1), "app")
        self.snapshot("export", "--etcd", self.path("out"), "--from", self.save(old))
        self.assertEqual(node.terminate(), 0)
        node.program = e2e.HOLDFASTD
        upgraded = self.client(cluster.start().endpoints, secured)
        back = self.client(self.etcd(self.path("out")).address, secured)
        self.same(moving.everything(back), moving.everything(upgraded))

    def test_0_1(self):
        self.export_from(released.V0_1, False)

    def test_0_2(self):
        self.export_from(released.V0_2, True)


if __name__ == "__main__":
    e2e.main()
