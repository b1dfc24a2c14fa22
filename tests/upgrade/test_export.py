# SPDX-License-Identifier: Apache-2.0
"""The backup of a released version becomes a snapshot of etcd, with the same contents as the upgraded node, and a
released version restores the snapshot of a cluster that it is still part of."""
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

    def test_a_snapshot_of_partitions_beside_0_5(self):
        """n1 runs 0.5 and has the only replica of one partition. The file has no history, and 0.5 can restore it."""
        cluster = self.cluster(2, 'partitions = ({ name = "a"; to = "m"; }, { name = "m"; from = "m"; nodes = ("n1"); });')
        old, one = released.programs(released.V0_5, names=("holdfastd", "holdfastctl")), cluster["n1"]
        one.program = str(old / "holdfastd")
        ours = self.client(cluster.start()["n2"].client_address)
        moving.write_history(ours, random.Random(1), 60)
        wanted, backup = moving.pairs(ours), self.save(ours)
        for node in cluster:
            node.kill9()
            node.wipe()
        code, out, err = e2e.run([str(old / "holdfastctl"), "snapshot", "restore", backup, "-f", one.config_path])
        self.assertEqual((code, "partitions     2" in out), (0, True), out + err)
        self.assertEqual(moving.pairs(self.client(cluster.start()["n1"].client_address)), wanted)


if __name__ == "__main__":
    e2e.main()
