# SPDX-License-Identifier: Apache-2.0
"""Nodes of the released holdfast 0.2.0 and 0.3.0 have damage that they do not know of. The upgrade finds and repairs it."""
import unittest

import grpc

from harness import released

from harness import cluster as e2e, ctl, damage
from harness.backup_calls import export

VALUE = b"the value that was written"


class Upgrade(unittest.TestCase):
    def test_the_format_number_of_raft_db(self):
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        for node in cluster:
            node.program = str(released.programs(released.V0_3) / "holdfastd")
        node = cluster.start()["n1"]
        node.client.put("k", VALUE)
        for one in cluster:
            damage.stop(one)
            one.program = e2e.HOLDFASTD
        damage.write(f"{node.data_dir}/raft.db", 63, bytes([5 ^ 8]))
        cluster.start()
        node.wait_log("log repaired")
        self.assertEqual(node.client.range("k").kvs[0].value, VALUE)

    def upgrade_with(self, fault):
        """Upgrades three nodes of 0.2 together, after `fault` has changed the kv.db of one. Returns that node's log."""
        cluster = e2e.Cluster(3, extra="membership = { finish_upgrade_after_s = 0; };")
        self.addCleanup(cluster.close)
        for node in cluster:
            node.program = str(released.programs(released.V0_2) / "holdfastd")
        one, two, three = cluster.start()
        one.client.put("k", VALUE)
        cluster.wait_equal_revision()

        damage.stop(one)
        damage.stop(two)
        fault(damage.stop(three))
        for node in cluster:
            node.program = e2e.HOLDFASTD
        cluster.start()
        for node in cluster:
            damage.wait_metric(node, "replicas_without_checksums", 0)
        cluster.wait_healthy()
        code, out, err = ctl.ctl(cluster.endpoints, "check")
        self.assertEqual(code, 0, out + err)
        damage.wait_metric(three, "repairs_total", 1)
        for node in cluster:
            node.drop_client()
            self.assertEqual(node.client.range("k").kvs[0].value, VALUE)
            damage.wait_metric(node, "replicas_without_checksums", 0)
        cluster.check_logs()
        return three.log_text()

    def test_a_zeroed_page(self):
        self.assertIn("kv.db is damaged", self.upgrade_with(lambda table: damage.zero(table, "history")))

    def test_a_flipped_bit(self):
        self.assertIn("differ from those of a majority", self.upgrade_with(lambda table: damage.flip(table, VALUE)))

    def test_two_members_that_differ_wait_for_an_operator(self):
        cluster = e2e.Cluster(2)
        self.addCleanup(cluster.close)
        for node in cluster:
            node.program = str(released.programs(released.V0_2) / "holdfastd")
        one, two = cluster.start()
        one.client.put("k", VALUE)
        cluster.wait_equal_revision()
        damage.stop(one)
        damage.flip(damage.stop(two), VALUE)
        one.program = two.program = e2e.HOLDFASTD
        cluster.start()
        code, out, err = ctl.ctl(cluster.endpoints, "check")
        self.assertEqual((code, out.count("no majority decides")), (1, 2), out + err)
        self.assertIn("members differ", ctl.ctl(two.client_address, "snapshot", "save", f"{cluster.directory}/backup.db")[2])
        with self.assertRaisesRegex(grpc.RpcError, "corrupt cluster"):
            next(export(two.client, 2))
        self.assertEqual([damage.metric(node, "repairs_total") for node in cluster], [0, 0])

        damage.stop(two)
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "check", "-f", two.config_path, "--replace", "0"])[0], 0)
        two.start()
        cluster.wait_healthy()
        self.assertEqual(two.client.range("k").kvs[0].value, VALUE)


if __name__ == "__main__":
    e2e.main()
