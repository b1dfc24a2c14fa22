# SPDX-License-Identifier: Apache-2.0
"""
A disk that fills up: the data directory of one node of three is a small tmpfs, and a file beside its databases takes the
room away. A second node is always short of space. So every node then refuses requests that need room, and accepts those
that free it. The alarm clears by itself. A node that was stopped on a full disk starts and serves, and one without any
room waits for it. Needs root to mount.
"""
import contextlib
import os
import re
import shutil
import sqlite3
import subprocess
import time
import unittest

import grpc

from harness import archive, cluster as e2e, disks, isolation, rpc

MIB = 1 << 20
DISK = 64 * MIB
LOW = 8 * MIB
RESERVE = 4 * MIB
EXCEEDED = "etcdserver: mvcc: database space exceeded"


@unittest.skipUnless(os.geteuid() == 0, "mounting a small file system needs root")
class FullDisk(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(3)
        self.addCleanup(self.cluster.close)
        for node in self.cluster:
            low = 1 << 40 if node.name == "n2" else LOW
            node.write_config(extra=f"store = {{ reserve_bytes = {RESERVE}; low_space_bytes = {low}L; }};")
        self.small = self.cluster["n3"]
        disks.mount_tmpfs(self.small.data_dir, DISK)
        self.addCleanup(self.unmount)
        self.cluster.start()

    def unmount(self):
        for node in self.cluster:
            if node.alive():
                node.kill9()
        subprocess.run(["umount", "-l", self.small.data_dir], timeout=e2e.LIMIT_S, check=False)

    def refused(self, node):
        try:
            node.client.put("k", "v")
        except grpc.RpcError as error:
            return error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED and error.details() == EXCEEDED
        return False

    def taken(self, node, key="k", value="v"):
        try:
            node.client.put(key, value)
        except grpc.RpcError as error:
            if error.details() != EXCEEDED:
                raise
            return False
        return True

    def wait_refused(self):
        for node in self.cluster.running():
            e2e.wait_until(lambda n=node: self.refused(n), f"{node.name} refuses what needs room")

    def wait_taken(self):
        for node in self.cluster.running():
            e2e.wait_until(lambda n=node: self.taken(n), f"{node.name} takes writes")

    def makes_room_and_reads(self, node):
        """What must work without room."""
        pb = rpc.proto("rpc")
        node.client.range("a")
        node.client.range("a", serializable=True)
        node.client.delete("k")
        op = pb.RequestOp(request_delete_range=pb.DeleteRangeRequest(key=b"other"))
        node.client.call("/etcdserverpb.KV/Txn", pb.TxnRequest(success=[op]), pb.TxnResponse)
        revision = node.client.range("a").header.revision
        try:
            node.client.call("/etcdserverpb.KV/Compact", pb.CompactionRequest(revision=revision),
                             pb.CompactionResponse)
        except grpc.RpcError as error:  # the node before has done it: nothing was written since
            self.assertIn("has been compacted", error.details())

    def test_the_wal_of_the_log_stays_short(self):
        """On a large disk it grows to several times the recent entries. Here that would take the room of the keys."""
        for _ in range(100):
            self.small.client.put("k", bytes(MIB // 10))
            self.assertLess(os.path.getsize(f"{self.small.data_dir}/raft.db-wal"), 8 * MIB)

    def test_watermark(self):
        pb = rpc.proto("rpc")
        self.cluster["n1"].client.put("a", "1")
        lease = self.cluster["n1"].client.call("/etcdserverpb.Lease/LeaseGrant", pb.LeaseGrantRequest(TTL=60),
                                               pb.LeaseGrantResponse).ID
        self.wait_taken()  # although n2 is short of space
        e2e.wait_until(lambda: "disk of a voter is full" in e2e.http_get(self.small.client_address, "/readyz/settled?verbose")[1],
                       "no further member may be taken away")
        disks.fill(self.small.data_dir, LOW - MIB)
        self.wait_refused()
        for node in self.cluster:
            status, text, _ = e2e.http_get(node.client_address, "/health")
            self.assertEqual((status, "NOSPACE" in text), (503, True))
            self.assertEqual(e2e.http_get(node.client_address, "/health?exclude=NOSPACE")[0], 200)
            op = pb.RequestOp(request_put=pb.PutRequest(key=b"k", value=b"v"))
            for path, request, answer in (
                    ("/etcdserverpb.KV/Txn", pb.TxnRequest(failure=[op]), pb.TxnResponse),
                    ("/etcdserverpb.Lease/LeaseGrant", pb.LeaseGrantRequest(TTL=9), pb.LeaseGrantResponse)):
                with self.assertRaises(grpc.RpcError) as caught:
                    node.client.call(path, request, answer)
                self.assertEqual(caught.exception.details(), EXCEEDED)
            self.makes_room_and_reads(node)
            self.assertIn(EXCEEDED, node.client.status().errors)
            _, metrics, _ = e2e.http_get(node.client_address, "/metrics")
            self.assertIn("holdfast_cluster_low_space 1", metrics)
            self.assertIn(f"holdfast_disk_low_space {0 if node.name == 'n1' else 1}", metrics)
        self.cluster["n2"].client.call("/etcdserverpb.Lease/LeaseRevoke", pb.LeaseRevokeRequest(ID=lease),
                                       pb.LeaseRevokeResponse)
        disks.empty(self.small.data_dir)
        self.wait_taken()
        self.assertEqual(list(self.cluster["n1"].client.status().errors), [])
        self.assertEqual(self.small.log_text().count("disk is short of space"), 1)

    def test_nearly_full_gives_up_the_reserve(self):
        self.cluster["n1"].client.put("a", "1")
        disks.fill(self.small.data_dir, 0)
        self.small.wait_log("reserve_bytes=1048576")
        self.wait_refused()
        for node in self.cluster:
            self.makes_room_and_reads(node)
        time.sleep(1)
        self.assertTrue(self.small.alive())
        disks.empty(self.small.data_dir)
        self.wait_taken()
        e2e.wait_until(lambda: os.path.getsize(os.path.join(self.small.data_dir, "reserve")) == RESERVE,
                       "the reserve is made again")
        self.cluster.check_logs()

    def test_a_hash_needs_no_room(self):
        pb = rpc.proto("rpc")
        request = ("/etcdserverpb.Maintenance/HashKV", pb.HashKVRequest(), pb.HashKVResponse)
        self.small.client.put("a", "1")
        before = self.small.client.call(*request)
        disks.fill(self.small.data_dir, 0)
        self.small.wait_log("reserve_bytes=1048576")
        disks.fill(self.small.data_dir, 0)
        self.assertEqual(self.small.client.call(*request).hash, before.hash)

    def test_full_to_the_last_byte(self):
        """Without the reserve, too, the node stalls and later continues. No acknowledged write is lost."""
        self.cluster["n1"].client.put("a", "1")
        disks.fill(self.small.data_dir, 0)
        self.small.wait_log("reserve_bytes=1048576")
        disks.fill(self.small.data_dir, 0)
        others = [n for n in self.cluster if n is not self.small]
        deadline = time.monotonic() + 30
        while "stalled" not in self.small.log_text() and time.monotonic() < deadline:
            disks.fill(self.small.data_dir, 0)  # the node makes room itself, by trimming its log
            others[0].client.delete("nothing" * 1000)
        self.small.wait_log("stalled reason=\"the disk is full\"")
        self.assertTrue(self.small.alive())
        self.assertEqual(self.small.client.range("a", serializable=True).kvs[0].value, b"1")
        disks.empty(self.small.data_dir)
        for writer in ("log", "flush"):  # either may be the first to find the disk full
            if f"{writer} stalled" in self.small.log_text():
                self.small.wait_log(f"{writer} continues")
        self.wait_taken()
        self.cluster.wait_equal_revision()
        self.cluster.check_logs()

    def test_full_at_start(self):
        self.cluster["n1"].client.put("a", "1")
        self.cluster.wait_equal_revision()
        self.assertEqual(self.small.terminate(), 0)
        disks.fill(self.small.data_dir, 0)
        self.small.start()
        e2e.wait_until(lambda: self.small.client.range("a"), "a linearizable read through it works")
        self.assertEqual(self.small.client.range("a", serializable=True).kvs[0].value, b"1")
        self.wait_refused()
        self.assertEqual(self.small.terminate(), 0)
        # The reserve is used up, and another program takes the rest.
        disks.fill(self.small.data_dir, 0)
        self.small.start()
        e2e.wait_until(lambda: "waiting for disk space" in self.small.log_text() or self.small.listening(),
                       "it waits or works")
        time.sleep(1)
        self.assertTrue(self.small.alive())
        disks.empty(self.small.data_dir)
        self.small.wait_healthy()
        self.wait_taken()
        self.cluster.check_logs()

    def commands_of_the_manual(self):
        """What docs/operations.md tells to do on a full disk."""
        with open(os.path.join(e2e.ROOT, "docs", "operations.md"), encoding="utf-8") as file:
            section = file.read().partition("### Low disk space")[2]
        return re.search(r"^```sh\n(.*?)^```$", section, re.DOTALL | re.MULTILINE).group(1)

    @isolation.required
    def test_the_manual_makes_room(self):
        """Keys are deleted as the manual says, and writes are taken again, also after a restart."""
        value = os.urandom(MIB // 4)
        for number in range(16 * 4):  # the log and the WALs may fill the disk for a moment
            e2e.wait_until(lambda n=number: self.taken(self.cluster["n1"], f"old/{n}", value), "a put is taken", 60, 0.05)
        log = os.path.join(self.small.data_dir, "raft.db")
        # The log is trimmed only when kv.db has the keys, and they would not fit any more on the filled disk.
        count = ["sqlite3", "-readonly", os.path.join(self.small.data_dir, "group-0", "kv.db"), "SELECT count(*) FROM kv_readable"]
        e2e.wait_until(lambda: e2e.run(count)[1].strip() == str(16 * 4), "kv.db has the keys", 60, 0.05)

        def only_the_keys_are_left():
            """Others fill the disk, also what trimming the log gives back."""
            short = os.path.getsize(log) < 2 * MIB  # what it gives back after the filling must not end the shortage
            disks.fill(self.small.data_dir, LOW - MIB)
            return short
        e2e.wait_until(only_the_keys_are_left, "the log has made room", 60, 0.05)
        self.wait_refused()
        commands = self.commands_of_the_manual()
        self.assertIn("holdfastctl del old/", commands)
        bin_first = os.path.dirname(e2e.HOLDFASTCTL) + os.pathsep + os.environ["PATH"]
        code, out, err = e2e.run(["bash", "-euc", commands], timeout_s=60, env={
            **os.environ, "PATH": bin_first, "HOLDFASTCTL_ENDPOINTS": self.cluster["n1"].client_address})
        self.assertEqual(code, 0, out + err)
        self.wait_taken()
        self.assertEqual(self.small.terminate(), 0)
        self.small.start()
        self.small.wait_healthy()
        self.wait_taken()
        self.cluster.check_logs()


@unittest.skipUnless(os.geteuid() == 0 and shutil.which("mkfs.btrfs"), "a btrfs image needs root and btrfs-progs")
class Btrfs(unittest.TestCase):
    def test_it_is_told_at_the_start(self):
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        node = cluster["n1"]
        image = os.path.join(cluster.directory, "btrfs")
        with open(image, "wb") as file:
            file.truncate(1024 * MIB)  # sparse; a smaller one is below the default minimum of free space
        os.mkdir(node.data_dir)
        for words in (["mkfs.btrfs", "-q", image], ["mount", "-o", "loop", image, node.data_dir]):
            code, out, err = e2e.run(words)
            if code != 0:
                self.skipTest(f"no btrfs can be mounted: {(err or out).strip()}")
        self.addCleanup(e2e.run, ["umount", "-l", node.data_dir])
        self.addCleanup(node.kill9)
        cluster.start()
        self.assertIn("file system may end this node", node.log_text())


class StalledLog(unittest.TestCase):
    def test_the_first_serializable_read_is_answered(self):
        """That read tries to catch up, which a node cannot do while its log stalls. A lock stalls it as a full disk does."""
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        cluster.start()
        leader = cluster.leader()
        follower = next(node for node in cluster if node is not leader)
        leader.client.put("a", "1")
        follower.client.range("a")
        with contextlib.closing(sqlite3.connect(os.path.join(follower.data_dir, "raft.db"), timeout=e2e.LIMIT_S)) as db:
            db.execute("BEGIN IMMEDIATE")
            leader.client.put("b", "2")
            for when in ("before the node finds that its disk hangs", "after it"):
                self.assertEqual(follower.client.range("a", serializable=True).kvs[0].value, b"1", when)
                follower.wait_log("disk hangs")
        cluster.wait_equal_revision()


class StalledTable(unittest.TestCase):
    def test_a_stop_does_not_wait_for_it(self):
        """A stop waits for kv.db, but not for another process's lock on it. The next start has the write from the log."""
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        node, = cluster.start()
        with contextlib.closing(sqlite3.connect(os.path.join(node.group_dir, "kv.db"), timeout=e2e.LIMIT_S)) as db:
            db.execute("BEGIN IMMEDIATE")
            node.client.put("a", "1")
            node.drop_client()
            self.assertEqual(node.terminate(), 0)
            self.assertIn("flush stalled", node.log_text())
        cluster.start()
        self.assertEqual(node.client.range("a").kvs[0].value, b"1")


@unittest.skipUnless(os.geteuid() == 0, "mounting a small file system needs root")
class Restore(unittest.TestCase):
    def test_only_a_copied_file_needs_its_space_again(self):
        """The disk has space for the restored file and the 64 MiB that must stay free, but not for the file twice."""
        cluster = archive.Archived(1)
        self.addCleanup(cluster.close)
        cluster.start_all()
        for number in range(20):
            revision = cluster["n1"].client.put(f"k{number}", os.urandom(MIB)).header.revision
        cluster.wait_archived(revision)
        cluster.stop_services()
        disk = f"{cluster.directory}/disk"
        disks.mount_tmpfs(disk, 94 * MIB)
        self.addCleanup(subprocess.run, ["umount", disk], check=True)

        def restore(name, temporary):
            cluster.environment["TMPDIR"], node = temporary, cluster.empty_node()
            node.data_dir = f"{disk}/{name}"
            node.write_config([node])
            return cluster.backup("restore", node=node)

        code, _, err = restore("moved", disk)
        self.assertEqual(code, 0, err)
        code, _, err = restore("copied", cluster.directory)
        self.assertNotEqual(code, 0)
        self.assertIn("bytes free, the restore needs", err)
        self.assertEqual(os.listdir(f"{disk}/copied"), ["holdfast.lock"])


if __name__ == "__main__":
    e2e.main()
