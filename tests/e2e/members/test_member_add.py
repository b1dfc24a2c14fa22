# SPDX-License-Identifier: Apache-2.0
"""A node takes the id that `member add` returned, and no other disk gets that id (docs/decisions/0182-what-installers-expect.md)."""
import re
import shutil
import unittest

from harness import cluster as e2e, growing
from harness.ctl import ctl, etcdctl


class AddedId(unittest.TestCase):
    extra = 'membership = { admit = "declared"; };'

    def setUp(self):
        self.cluster = e2e.Cluster(4)
        self.addCleanup(self.cluster.close)
        *founders, self.new = self.cluster
        self.first = founders[0]
        for node in founders:
            node.write_config(founders, extra=self.extra)
            node.start()
        self.cluster.wait_healthy()
        self.new.write_config([self.new], join=[self.first])

    def add(self):
        out = etcdctl(self.first.client_address, "member", "add", "n4", "--learner", f"--peer-urls=http://{self.new.peer_address}")[1]
        return int(re.search(r"Member +([0-9a-f]+) added", out).group(1), 16)

    def start(self):
        """The id with which the new node serves."""
        self.new.start()
        self.new.wait_healthy()
        own = e2e.wait_until(lambda: self.new.client.put("z", "1"), "n4 writes").header.member_id
        self.assertIn(f"{own:x}, started, n4,", etcdctl(self.new.client_address, "member", "list")[1])
        return own

    def test_the_id_stays_until_the_disk_is_lost(self):
        added = self.add()
        self.assertEqual(self.start(), added)
        self.assertNotIn("error", self.new.log_text())
        e2e.wait_until(lambda: etcdctl(self.first.client_address, "member", "promote", f"{added:x}")[0] == 0, "n4 is promoted")
        self.assertIn(f"{added:016x}", ctl(self.first.client_address, "cluster", "status")[1])
        self.new.kill9()
        self.assertEqual(self.start(), added)
        self.new.kill9()
        self.new.wipe()
        self.assertNotEqual(self.start(), added)

    def test_a_copy_from_before_the_admission_is_another_member(self):
        self.new.start()
        self.new.wait_log("joining the cluster")
        self.new.terminate()
        shutil.copytree(self.new.data_dir, self.new.data_dir + ".copy", symlinks=True)
        added = self.add()
        self.assertEqual(self.start(), added)
        self.new.terminate()
        self.new.wipe()
        shutil.move(self.new.data_dir + ".copy", self.new.data_dir)
        self.assertNotEqual(self.start(), added)


class AddedIdWithPartitions(AddedId):
    extra = AddedId.extra + growing.automatic(["m"])


if __name__ == "__main__":
    e2e.main()
