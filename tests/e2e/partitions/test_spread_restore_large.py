# SPDX-License-Identifier: Apache-2.0
"""A store that is twice as large as any node's disk is restored onto nine nodes, from a snapshot and from the archive."""
import os
import pathlib
import subprocess
import time
import unittest
import zlib

from harness import archive, cluster as e2e, ctl, disks, groups, rpc, spreading
from harness.kv_calls import call, puts

MIB = 1 << 20
DISK_BYTES = 448 * MIB  # two thirds for the replicas, and the rest for raft.db, the write-ahead logs and the reserves
VALUE_BYTES = 64 << 10
KEYS_IN_TXN = 8
PREFIXES = "abcdefghi"
SETTINGS = (groups.listed(PREFIXES[1:]).replace("}", "replicas = 3; }") +
            f"store = {{ reserve_bytes = {16 * MIB}; low_space_bytes = {48 * MIB}; }};")


def digest(node):
    """Of all keys with their values and revisions, read in parts."""
    result = []
    for prefix in PREFIXES:
        start = prefix.encode()
        while kvs := e2e.wait_until(lambda: [node.client.range(start, rpc.prefix_end(prefix.encode()), limit=32).kvs], "a read")[0]:
            result += [(kv.key, kv.create_revision, kv.mod_revision, kv.version, zlib.crc32(kv.value)) for kv in kvs]
            start = kvs[-1].key + b"\0"
    return result


class Large(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """The store grows on one node with a large disk, one partition after the other."""
        cls.old = archive.Archived(1, "bytes_per_second = 0;", extra=SETTINGS)
        cls.addClassCleanup(cls.old.close)
        node = cls.old.start()["n1"]
        for prefix in PREFIXES:
            for i in range(2 * DISK_BYTES // len(PREFIXES) // (KEYS_IN_TXN * VALUE_BYTES) + 1):
                keys = [f"{prefix}/{i}/{k}".encode() for k in range(KEYS_IN_TXN)]
                e2e.wait_until(lambda keys=keys: call(node.client, "KV/Txn", success=puts(keys, os.urandom(VALUE_BYTES))), "a write")
        cls.old.start_service(node)
        cls.old.wait_archived()
        cls.old.wait_archived(call(node.client, "KV/Txn", success=puts([b"a/0/0", b"i/0/0"])).header.revision)
        cls.old.stop_services()
        cls.keys, cls.snapshot = digest(node), spreading.save(cls.old, "backup.db")
        node.drop_client()
        node.terminate()

    def restore(self, *words, interrupt=False):
        cluster = e2e.Cluster(9, election_timeout_ms=2000, heartbeat_ms=200,
                              extra=SETTINGS + f'backup = {{ to = "{self.old.archive}"; }};')
        self.addCleanup(cluster.close)
        for node in cluster:
            disks.mount_tmpfs(node.data_dir, DISK_BYTES)
            self.addCleanup(subprocess.run, ["umount", "-l", node.data_dir], check=False)
        one = cluster["n1"]
        self.assertGreater(os.path.getsize(self.snapshot), 2 * DISK_BYTES)
        temporary = pathlib.Path(one.data_dir, ".tmp")  # on the node's only disk
        temporary.mkdir()
        command, environment = [e2e.HOLDFASTCTL, *words, "-f", one.config_path], dict(os.environ, TMPDIR=str(temporary))

        began = time.monotonic()
        code, out, err = e2e.run(command, env=environment)
        self.assertEqual(code, 0, err)
        self.assertIn("rerun this command", out)
        for node in cluster:
            node.start()
        e2e.wait_until(lambda: groups.ask(one), "the restored node runs")
        if interrupt:
            self.interrupt(cluster, ctl.Running(command, env=environment))
        code, _, err = e2e.run(command, env=environment, timeout_s=10 * e2e.LIMIT_S)
        self.assertEqual(code, 0, err)
        e2e.say(f"restored {os.path.getsize(self.snapshot) // MIB} MiB in {time.monotonic() - began:.1f} s\n{err}")

        self.assertEqual(digest(cluster["n9"]), self.keys)
        self.assertEqual({len(p.voting) for p in groups.at_rest(one).partitions}, {3})
        e2e.wait_until(lambda: call(one.client, "KV/Txn", success=puts([b"a", b"i"])), "a write is accepted")
        cluster.check_logs()

    def interrupt(self, cluster, load):
        """The command outlasts a leader crash, and is then killed. All partitions grow together, although the backup has
        one after the other."""
        self.addCleanup(load.close)

        def have(size):
            partitions = groups.ask(cluster["n1"]).partitions
            return all(p.size_bytes > size for p in partitions) and partitions
        partitions = e2e.wait_until(lambda: have(MIB), "all partitions are loading", 10 * e2e.LIMIT_S)
        leader = next(cluster[p.leader] for p in partitions if p.leader not in ("", "n1"))
        leader.kill9()
        leader.start()
        e2e.wait_until(lambda: have(DISK_BYTES // 10), "the load continues", 10 * e2e.LIMIT_S)
        load.close()

    def test_a_snapshot(self):
        self.restore("snapshot", "restore", self.snapshot)

    def test_the_archive_with_an_interruption(self):
        self.restore("backup", "restore", interrupt=True)


if __name__ == "__main__":
    e2e.main()
