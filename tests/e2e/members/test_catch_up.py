# SPDX-License-Identifier: Apache-2.0
"""
A lost node is replaced with one snapshot while clients write, and no write fails. That holds when the writes outrun
log_keep_bytes, on nearly full disks, and with TLS, users and partitions. `snapshot save` works under the same conditions.
"""
import os
import pathlib
import shutil
import signal
import subprocess
import unittest

from harness import disks  # before gRPC starts threads

from harness import cluster as e2e, damage, groups, replacing, secured
from harness.puts import Puts
from harness.replacing import LOG_KEEP, SMALL_LOG, VALUE_BYTES

MIB = 1 << 20


class CatchUp(replacing.Replacing):
    def check_restores(self, file, expected):
        """expected: the response to a range of all keys."""
        alone = self.prepare(e2e.Cluster(1, name="restored"))
        secured.must(e2e.HOLDFASTCTL, "snapshot", "restore", file, "--bump-revision", "0", "-f", alone["n1"].config_path)
        found = alone.start()["n1"].client.prefix(b"bench/", revision=expected.header.revision)
        self.assertTrue(found.kvs == expected.kvs, "the restored keys differ")

    def test_one_snapshot_is_enough_when_writes_outrun_the_log(self):
        """The transfer is slow until the clients have written eight times what the log usually keeps."""
        def change_config(old, new):
            for node in others:
                path = pathlib.Path(node.config_path)
                path.write_text(path.read_text().replace(old, new))
                node.signal(signal.SIGHUP)
                node.wait_log("configuration reloaded")

        slow = "snapshot_bytes_per_second = 500000;"
        cluster = self.prepare(e2e.Cluster(raft=SMALL_LOG)).start()
        self.fill(cluster, 64 * MIB)  # at full speed, because a follower may already need a snapshot here
        lost, others = self.lose_follower(cluster)
        change_config(SMALL_LOG, SMALL_LOG + slow)
        with Puts(others, *replacing.LOAD) as load:
            lost.start()
            lost.wait_log("receiving a snapshot")
            load.wait_for_more(8 * LOG_KEEP // VALUE_BYTES)
            self.assertNotIn("snapshot installed", lost.log_text())
            change_config(slow, "")
            self.wait_replaced(lost)
        self.check_equal(cluster)

    @unittest.skipUnless(os.geteuid() == 0, "mounting a file system needs root")
    def test_disks_that_are_three_quarters_full(self):
        """No disk has space for a second copy of the store."""
        cluster = self.prepare(e2e.Cluster(raft=SMALL_LOG, election_timeout_ms=2000,
                                           extra=f"store = {{ reserve_bytes = {MIB}; low_space_bytes = {8 * MIB}; }};"))
        for node in cluster:
            self.addCleanup(disks.Disk(node.data_dir, size=400 * MIB).close)
        self.fill(cluster.start(), 128 * MIB)
        for node in cluster:
            disks.fill(node.data_dir, leave=shutil.disk_usage(node.data_dir).total // 4)
            self.assertLess(shutil.disk_usage(node.data_dir).free, os.path.getsize(f"{node.group_dir}/kv.db"))
        lost, others = self.lose_follower(cluster)
        file = f"{cluster.directory}/saved"
        with Puts(others, "--rate", 200, "--value-size", 1024):  # history must not fill the disks, however slow the machine is
            lost.start()
            self.wait_replaced(lost)
            self.ctl(others[0], "snapshot", "save", file)
        self.check_equal(cluster)
        secured.must(e2e.HOLDFASTCTL, "snapshot", "status", file)

    @unittest.skipUnless(os.geteuid() == 0, "mounting a file system needs root")
    def test_a_stalled_snapshot_is_aborted_before_puts_are_rejected(self):
        """The client stops reading, and all pages change. The disk has room for the load, but not for a copy of them."""
        def overwrite_all():
            for key in range(1000):
                revision = client.put(b"%d" % key, os.urandom(100000)).header.revision
                if key % 50 == 0:
                    client.call("/etcdserverpb.KV/Compact", client.rpc.CompactionRequest(revision=revision, physical=True),
                                client.rpc.CompactionResponse)
                yield shutil.disk_usage(node.data_dir).free

        cluster = self.prepare(e2e.Cluster(1, raft=SMALL_LOG, extra=f"store = {{ low_space_bytes = {128 * MIB}; }};"))
        node = cluster["n1"]
        self.addCleanup(disks.Disk(node.data_dir, size=700 * MIB).close)
        client = cluster.start()["n1"].client
        least_free = min(*overwrite_all(), *overwrite_all())
        disks.fill(node.data_dir, leave=shutil.disk_usage(node.data_dir).free - least_free + (128 + 60) * MIB)
        e2e.wait_until(lambda: damage.metric(node, "disk_free_bytes") < least_free, "the node has measured the disk")
        save = self.enterContext(e2e.start_process([e2e.HOLDFASTCTL, "-e", cluster.endpoints, "--timeout", "60s", "snapshot", "save", "-"],
                                                   stdout=subprocess.PIPE, stderr=subprocess.DEVNULL))
        save.stdout.read(1)
        self.assertGreater(min(overwrite_all()), 128 * MIB)
        save.stdout.read()
        self.assertNotEqual(save.wait(), 0)
        self.assertNotIn("disk is short of space", node.log_text())

    def test_with_tls_users_and_partitions(self):
        cluster = self.prepare(secured.Cluster(3, raft=SMALL_LOG, extra=groups.listed([f"bench/{replacing.KEYS // 2:010d}"]))).start()
        groups.at_rest(cluster["n1"])
        self.ctl(cluster["n1"], "user", "add", "root", "--no-password")
        self.ctl(cluster["n1"], "auth", "enable")
        self.fill(cluster, 24 * MIB)
        lost, others = self.lose_follower(cluster)
        with Puts(others, *replacing.LOAD):
            lost.start()
            self.wait_replaced(lost)
            e2e.wait_until(lambda: all(lost.name in p.voting for p in groups.at_rest(lost).partitions), "it votes in all partitions")
        self.assertEqual(self.snapshots(lost), {"": 1, "-1": 1})
        self.check_equal(cluster)
        _, _, err = e2e.run([e2e.HOLDFASTCTL, "-e", lost.client_address, *cluster.client_files("unknown").options, "get", "k"])
        self.assertIn("permission denied", err)

    def test_a_saved_snapshot_is_unaffected_by_writes_and_compaction(self):
        """The client stops reading after the first chunk. Meanwhile the snapshot's rows are deleted, and their pages are reused."""
        cluster = self.prepare(e2e.Cluster(1)).start()
        client = cluster["n1"].client
        self.fill(cluster, 48 * MIB)
        expected = client.prefix(b"bench/")
        file = pathlib.Path(cluster.directory, "saved")
        with Puts(list(cluster), *replacing.LOAD, keys_stay=False):
            save = self.enterContext(e2e.start_process(
                [e2e.HOLDFASTCTL, "-e", cluster.endpoints, "--timeout", "60s", "snapshot", "save", "-"], stdout=subprocess.PIPE))
            first = save.stdout.read(1)
            revision = client.delete(b"bench/", b"bench0").header.revision
            client.call("/etcdserverpb.KV/Compact", client.rpc.CompactionRequest(revision=revision, physical=True),
                        client.rpc.CompactionResponse)
            self.fill(cluster, 32 * MIB)
            file.write_bytes(first + save.stdout.read())
            self.assertEqual(save.wait(), 0)
        self.check_restores(str(file), expected)


if __name__ == "__main__":
    e2e.main()
