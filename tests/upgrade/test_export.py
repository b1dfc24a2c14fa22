# SPDX-License-Identifier: Apache-2.0
"""A running node of a released version, and its backup, become a snapshot of etcd."""
import filecmp
import random

from harness import cluster as e2e, moving, released


class Export(moving.MoveTest):
    def export_from(self, release, secured):
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        cluster["n1"].program = str(released.programs(release) / "holdfastd")
        old = self.client(cluster.start().endpoints)
        moving.write_history(old, random.Random(1), 60)
        if secured:
            moving.add_users(old.enable(), random.Random(1), "app")
        self.snapshot("export", "--etcd", self.path("out"), "--from", self.save(old))
        self.assertTrue(filecmp.cmp(self.path("out"), self.export(old), shallow=False))
        back = self.client(self.etcd(self.path("out")).address, secured)
        self.same(moving.history(back), moving.history(old))
        if secured:
            self.same(moving.present(back), moving.present(old))
        moving.compact(old, old.put(moving.LAST, "").header.revision)
        self.assertEqual(self.status(self.export(old))["revision"], old.range("a").header.revision)

    def test_0_1(self):
        self.export_from(released.V0_1, False)

    def test_0_2(self):
        self.export_from(released.V0_2, True)

    def test_0_2_with_partitions(self):
        cluster = self.cluster(1, 'partitions = ({ name = "low"; to = "k"; }, { name = "high"; from = "k"; });')
        cluster["n1"].program = str(released.programs(released.V0_2) / "holdfastd")
        old = self.client(cluster.start().endpoints)
        moving.write_history(old, random.Random(1), 60)
        self.same(moving.everything(self.client(self.etcd(self.export(old)).address)), moving.everything(old))


if __name__ == "__main__":
    e2e.main()
