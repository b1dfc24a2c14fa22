# SPDX-License-Identifier: Apache-2.0
"""A node whose disk cannot hold a snapshot beside its stale or corrupt kv.db empties that file, if that is safe."""
import os
import unittest

from harness import disks  # before gRPC starts threads

from harness import cluster as e2e, replacing, secured

MIB = 1 << 20
MAKES_WAY = "replacing kv.db with a snapshot"


@unittest.skipUnless(os.geteuid() == 0, "mounting a file system needs root")
class MakeWay(replacing.Replacing):
    def setUp(self):
        self.cluster = self.prepare(e2e.Cluster(raft=replacing.SMALL_LOG,
                                                extra=f"store = {{ reserve_bytes = 0; low_space_bytes = {MIB}; }};"))
        self.node = self.cluster["n3"]
        self.addCleanup(disks.Disk(self.node.data_dir, size=200 * MIB).close)
        self.fill(self.cluster.start(), 40 * MIB)
        self.cluster.wait_equal_revision()
        self.assertEqual(self.node.terminate(), 0)
        self.cluster.check_logs()
        os.remove(self.node.log_path)  # it may have needed a snapshot during the fill
        disks.fill(self.node.data_dir, leave=36 * MIB)

    def test_a_stale_file(self):
        self.fill(self.cluster, 8 * MIB)
        self.wait_trimmed(self.cluster, 6 * replacing.LOG_KEEP)
        self.node.start()
        self.wait_replaced(self.node)
        self.assertEqual(self.node.log_text().count(MAKES_WAY), 1)
        self.check_equal(self.cluster)

    def test_a_corrupt_file_stays_while_only_one_other_member_is_up(self):
        secured.must(e2e.HOLDFASTCTL, "check", "-f", self.node.config_path, "--replace", "0")
        self.assertEqual(self.cluster["n2"].terminate(), 0)
        self.node.start()
        self.cluster["n1"].wait_log("the receiver is out of disk space")
        self.assertNotIn(MAKES_WAY, self.node.log_text())
        self.assertGreater(os.path.getsize(f"{self.node.group_dir}/kv.db"), 40 * MIB)
        self.cluster["n2"].start()
        self.wait_replaced(self.node)
        self.check_equal(self.cluster)


if __name__ == "__main__":
    e2e.main()
