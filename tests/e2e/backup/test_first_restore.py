# SPDX-License-Identifier: Apache-2.0
"""backup.restore_from: empty nodes that would bootstrap a cluster restore an archive instead, and no other node does."""
import json
import os
import pathlib
import shutil
import unittest

from harness import archive, cluster as e2e

RESTORES = "restoring the cluster from an archive"
FAILED = "has failed, so no cluster was created"


class FirstRestore(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.old = archive.Archived(1, name="old").start_all()
        cls.addClassCleanup(cls.old.close)
        client = cls.old["n1"].client
        cls.old.wait_archived(client.put("a", "first").header.revision)
        e2e.wait_until(lambda: cls.old.backup("list")[0] == 0, "the archive has a full backup")
        cls.between = f"@{cls.old.report().archived_ms // 1000 + 1}"
        # The second value must be written in a later second than `between`.
        e2e.wait_until(lambda: client.put("tick", "") and cls.old.report().archived_ms // 1000 > int(cls.between[1:]) + 2,
                       "the archive has moved on", 120, 0.5)
        cls.old.wait_archived(client.put("a", "second").header.revision)
        cls.old.stop_services()

    def new(self, count, settings, source=None):
        cluster = archive.Archived(count, f'restore_from = "{source or self.old.archive}"; {settings}', name="new")
        self.addCleanup(cluster.close)
        return cluster

    def restores(self, cluster):
        return [node.log_text().count(RESTORES) for node in cluster]

    def value(self, node):
        return node.client.range("a").kvs[0].value

    def test_one_node_restores_and_a_wiped_one_only_joins(self):
        cluster = self.new(3, "").start()
        self.assertEqual([self.value(node) for node in cluster], [b"second"] * 3)
        self.assertEqual(self.restores(cluster), [1, 0, 0])
        first, second, _ = cluster
        second.client.put("a", "third")
        e2e.wait_until(lambda: e2e.http_get(second.client_address, "/readyz/settled")[0] == 200, "all three vote")
        first.kill9()
        first.wipe()
        first.start()
        cluster.wait_healthy()
        self.assertEqual(self.value(first), b"third")
        self.assertEqual(self.restores(cluster), [1, 0, 0])
        cluster.check_logs()

    def test_a_point_in_time(self):
        cluster = self.new(1, f'restore_at = "{self.between}";').start()
        self.assertEqual(self.value(cluster["n1"]), b"first")

    def test_newer_backups_of_its_own_keep_a_cluster_from_restoring_stale_data(self):
        cluster = self.new(3, "").start_all()
        cluster.wait_archived(cluster["n1"].client.put("a", "third").header.revision)
        e2e.wait_until(lambda: cluster.backup("list")[0] == 0, "the archive has a full backup")
        cluster.stop_services()
        for node in cluster:
            node.kill9()
            node.wipe()
        for node in cluster:
            node.start()
            node.wait_log("will not create a cluster")
        self.assertEqual(self.restores(cluster), [1, 0, 0])
        cluster.extra = cluster.extra.replace(str(self.old.archive), str(cluster.archive))
        for node in cluster:
            node.kill9()
            node.write_config()
        cluster.start()
        self.assertEqual(self.value(cluster["n3"]), b"third")

    def test_a_failed_restore_creates_no_cluster_and_is_retried(self):
        source = pathlib.Path(self.old.directory, "late")
        source.mkdir()
        cluster = self.new(1, "", source)
        node = cluster["n1"]
        node.start()
        self.assertEqual(node.wait(), 1)
        self.assertIn(f"{source} has no backups", node.log_text())
        self.assertIn(FAILED, node.log_text().splitlines()[-1])
        self.assertNotIn("restoring", os.listdir(node.data_dir))
        shutil.copytree(self.old.archive, source, dirs_exist_ok=True)
        cluster.start()
        self.assertEqual(self.value(node), b"second")

    def test_after_an_interrupted_restore_the_node_asks_its_peers_again(self):
        cluster = self.new(3, "")
        first = cluster["n1"]
        os.mkdir(first.data_dir)
        pathlib.Path(first.data_dir, "restoring").touch()
        pathlib.Path(first.data_dir, "raft.db").write_text("incomplete")
        first.start()
        first.wait_log("waiting for the other members")
        self.assertEqual(first.log_text().count("takes "), 0)
        for name in "n2", "n3":
            cluster[name].start()
        cluster.wait_healthy()
        self.assertEqual(self.value(first), b"second")

    def test_bad_settings_are_named(self):
        for source, more, said in (("bucket/path", "", "backup.restore_from is not a valid archive location"),
                                   ("s3://a//b", "", "backup.restore_from is malformed"),
                                   (None, 'restore_at = "soon";', "soon")):
            with self.subTest(said):
                node = self.new(1, more, source)["n1"]
                node.start()
                self.assertNotEqual(node.wait(), 0)
                self.assertIn(said, node.log_text())

    def test_holdfastctl_reads_another_archive(self):
        cluster = self.new(1, "")
        self.assertEqual(cluster.backup("list")[0], 2)
        code, out, err = cluster.backup("restore", "--plan", "-o", "json", "--archive", str(self.old.archive))
        self.assertEqual((code, json.loads(out)["keys"]), (0, 2), err)
        code, _, err = cluster.backup("list", "--archive", "bucket")
        self.assertEqual(code, 64)
        self.assertIn("--archive is not a valid archive location", err)


if __name__ == "__main__":
    e2e.main()
