# SPDX-License-Identifier: Apache-2.0
"""Leases, compaction and backups in a cluster with partitions, and what happens to data in a split or merge."""
import concurrent.futures
import contextlib
import json
import os
import sqlite3
import threading
import unittest

from harness import cluster as e2e, ctl, groups, watching
from harness.kv_calls import ALL, FOUR, call, grant, keys_of, puts, refusal
from harness.revision_times import marked_put


def rows(node, group, sql):
    with contextlib.closing(sqlite3.connect(f"file:{node.data_dir}/group-{group}/kv.db?mode=ro", uri=True)) as db:
        return db.execute(sql).fetchall()


class Calls(e2e.ClusterTest):
    extra = FOUR

    def setUp(self):
        groups.at_rest(self.cluster["n1"])
        self.client, self.other = self.cluster["n1"].client, self.cluster["n2"].client
        self.client.delete(*ALL)

    def watch(self):
        stream = watching.Stream(self.other)
        self.addCleanup(stream.close)
        stream.create(*ALL)
        return stream

    def test_a_lease_ends_in_all_groups_at_one_revision(self):
        for _ in range(2):  # the id can be used again
            lease = grant(self.client, ID=77)
            self.client.put("z", "v", lease=lease)
            call(self.other, "KV/Txn", success=puts([b"a", b"h", b"p"], lease=lease))
            self.assertEqual(keys_of(self.other, lease), [b"a", b"h", b"p", b"z"])
            stream = self.watch()
            revision = call(self.client, "Lease/LeaseRevoke", ID=lease).header.revision
            self.assertEqual([(e.kv.key, e.kv.mod_revision) for e in stream.take().events],
                             [(key, revision) for key in (b"a", b"h", b"p", b"z")])
            self.assertIn("lease not found", refusal(self.client.put, "z", "v", lease=lease))
            self.assertIn("lease not found", refusal(call, self.client, "Lease/LeaseRevoke", ID=lease))

    def test_a_missing_lease_counts_only_in_the_branch_that_runs(self):
        for keys in ([b"z"], [b"h", b"z"]):
            good, bad = puts(keys, lease=grant(self.client)), puts(keys, lease=5)
            self.assertTrue(call(self.client, "KV/Txn", success=good, failure=bad).succeeded)
            self.assertIn("lease not found", refusal(call, self.client, "KV/Txn", success=bad, failure=good))

    def test_a_lease_expires_in_another_group(self):
        e2e.wait_until(lambda: self.client.put("z", "v", lease=grant(self.client, 1)), "a key has a short lease")
        e2e.wait_until(lambda: self.other.range("z").count == 0, "the key is gone")

    def test_trap_35_leases_end_together(self):
        def leased(number):
            lease = grant(self.client)
            self.client.put(f"z{number}", "v", lease=lease)
            return lease
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            leases = list(pool.map(leased, range(200)))
            ends = set(pool.map(lambda lease: call(self.client, "Lease/LeaseRevoke", ID=lease).header.revision, leases))
        self.assertEqual(self.other.prefix("z").count, 0)
        self.assertLess(len(ends), len(leases), "some leases share a change")

    def test_trap_10_an_idle_group_knows_the_revisions_of_others(self):
        self.client.put("z", "old")
        revision = self.client.put("h", "v").header.revision
        self.assertEqual(self.other.range("z", revision=revision).kvs[0].value, b"old")

    def test_a_compaction_reaches_all_groups(self):
        old, new = [call(self.client, "KV/Txn", success=puts([b"a", b"h", b"z"])).header.revision for _ in range(2)]
        call(self.client, "KV/Compact", "Compaction", revision=new, physical=True)
        for key in "ahpz":
            self.assertIn("compacted", refusal(self.other.range, key, revision=old))
        self.assertEqual(self.other.range(*ALL, revision=new).count, 3)
        self.assertIn("compacted", refusal(call, self.client, "KV/Compact", "Compaction", revision=new))
        self.assertIn("future", refusal(call, self.client, "KV/Compact", "Compaction", revision=1 << 40))

    def test_a_physical_compaction_waits_for_the_rows_of_all_groups(self):
        """The leader of group 0 lets the other groups follow by itself, and may be faster than the client's request."""
        for node in list(self.cluster) * 2:
            revision = [call(self.client, "KV/Txn", success=puts([b"a", b"h", b"p", b"z"])).header.revision for _ in range(3)][-1]
            call(node.client, "KV/Compact", "Compaction", revision=revision, physical=True)
            kept = [rows(node, group, "SELECT count(*) FROM history")[0][0] for group in range(4)]
            self.assertLessEqual(max(kept), 1, kept)


class OwnClusters(unittest.TestCase):
    def start(self, count, extra=""):
        cluster = e2e.Cluster(count, extra=extra)
        self.addCleanup(cluster.close)
        return cluster.start(), cluster["n1"]

    @staticmethod
    def reshape(node, **fields):
        groups.at_rest(node, groups.change(node, **fields))

    def test_old_history_is_compacted_although_group_0_is_idle(self):
        cluster, one = self.start(1, FOUR + "compaction = { keep_s = 1; };")
        old = one.client.put("z", "1").header.revision
        one.client.put("z", "2")
        e2e.wait_until(lambda: "compacted" in refusal(one.client.range, "z", revision=old), "the old value is compacted")
        cluster.stop()

    def test_trap_24_outcomes_need_no_credit_of_clients(self):
        """Each transaction has the only credit while its groups are prepared."""
        cluster, one = self.start(1, FOUR + "client = { requests_in_flight_max = 1; };")

        def delete(_):
            return e2e.wait_until(lambda: one.client.delete("h", "z").header.revision, "a commit over three groups ends")
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            self.assertEqual(len(set(pool.map(delete, range(20)))), 20)
        cluster.stop()

    def test_history_leases_and_watchers_follow_their_keys(self):
        """The cluster begins without partitions."""
        cluster, one = self.start(3)
        client, lease = one.client, grant(one.client)
        stream = watching.Stream(cluster["n2"].client)
        self.addCleanup(stream.close)
        stream.create(*ALL)
        keys = [b"a", b"n", b"z"]
        revisions = [call(client, "KV/Txn", success=puts(keys, b"x" * 400000, lease)).header.revision]
        hashed = call(client, "Maintenance/HashKV", revision=revisions[0]).hash
        steps = [{"action": "SPLIT", "at": b"m", "name": "m"}, {"action": "SPLIT", "at": b"t", "name": "t"},
                 {"action": "MERGE", "name": "m", "other": "t"}]
        for step in steps:
            self.reshape(one, **step)
            revisions.append(call(client, "KV/Txn", success=puts(keys, lease=lease)).header.revision)
            self.assertEqual(keys_of(client, lease), keys)
            self.assertEqual(call(client, "Maintenance/HashKV", revision=revisions[0]).hash, hashed)
        for version, revision in enumerate(revisions, 1):
            self.assertEqual([kv.version for kv in client.range(*ALL, revision=revision).kvs], [version] * 3)
        e2e.wait_until(lambda: rows(one, 0, "SELECT key FROM history UNION SELECT key FROM current") == [(b"a",)],
                       "group 0 has removed the rows that it gave away")
        self.assertEqual(rows(one, 2, "SELECT * FROM ranges_readable"), [("m", "")])
        revisions.append(call(client, "Lease/LeaseRevoke", ID=lease).header.revision)
        expected = [(revision, key) for revision in revisions for key in keys]
        self.assertEqual(sorted((e.kv.mod_revision, e.kv.key) for e in stream.take_events(len(expected))), expected)
        stream.create(*ALL, start_revision=revisions[0])
        self.assertEqual(sorted((e.kv.mod_revision, e.kv.key) for e in stream.take_events(len(expected))), expected)
        cluster.stop()

    def test_a_large_partition_splits_at_a_directory(self):
        cluster, one = self.start(1, 'partitions = ( { name = "all"; } ); kv = { split_bytes = 700000; };')
        keys = [b"left/%d" % i for i in range(45)] + [b"right/%d" % i for i in range(55)]
        call(one.client, "KV/Txn", success=puts(keys, b"x" * 8000))
        e2e.wait_until(lambda: len(groups.partitions(one)) > 1, "the partition is split")
        self.assertEqual([p.to for p in groups.at_rest(one).partitions], [b"r", b""])
        self.assertEqual(one.client.range(*ALL, count_only=True).count, len(keys))
        cluster.stop()

    def test_trap_40_a_backup_has_all_groups_at_one_revision(self):
        cluster, one = self.start(1, FOUR)
        client, backup, saved = one.client, os.path.join(cluster.directory, "backup.db"), threading.Event()
        self.assertEqual(ctl.etcdctl(one.client_address, "role", "add", "readers")[0], 0)
        for i in range(30):
            client.put(f"{'bhu'[i % 3]}{i}", "x" * 100000, lease=grant(client))
        resting = list(client.range("b", "v").kvs)
        call(client, "KV/Txn", success=puts([b"a", b"z"]))

        def write():
            while not saved.is_set():
                lease = grant(client)
                call(client, "KV/Txn", success=puts([b"a", b"z"]) + puts([b"aa", b"zz"], lease=lease))
                call(client, "Lease/LeaseRevoke", ID=lease)
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            writer = pool.submit(write)
            try:
                code, _, said = ctl.ctl(one.client_address, "snapshot", "save", backup)
            finally:
                saved.set()
            writer.result()
        self.assertEqual(code, 0, said)
        one.drop_client()
        one.kill9()
        one.wipe()
        code, _, said = e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", backup, "-f", one.config_path])
        self.assertEqual(code, 0, said)
        self.assertEqual(rows(one, 0, "SELECT key FROM current WHERE lease <> 0 AND lease NOT IN (SELECT lease_id FROM leases)"), [])
        cluster.start()
        code, _, said = ctl.ctl(one.client_address, "partition", "apply", "-f", one.config_path)
        self.assertEqual(code, 0, said)
        self.assertEqual(list(groups.partitions(one)), list("agot"))
        self.assertEqual(list(one.client.range("b", "v").kvs), resting)
        self.assertEqual(one.client.range("a").kvs[0].mod_revision, one.client.range("z").kvs[0].mod_revision)
        self.assertEqual(keys_of(one.client, resting[-1].lease), [resting[-1].key])
        self.assertIn("readers", ctl.etcdctl(one.client_address, "role", "list")[1])
        cluster.stop()

    def test_a_snapshot_knows_the_times_of_its_revisions(self):
        cluster, one = self.start(1, FOUR)
        backup = os.path.join(cluster.directory, "backup.db")
        for key in "az":
            marked_put(one.client, key)
        self.assertEqual(ctl.ctl(one.client_address, "snapshot", "save", backup)[0], 0)
        with contextlib.closing(sqlite3.connect(f"file:{backup}?immutable=1", uri=True)) as db:
            self.assertEqual(db.execute("SELECT time_utc IS NOT NULL FROM history_times WHERE key = 'z'").fetchall(), [(1,)])
        cluster.stop()

    def test_snapshots_keep_the_history_during_splits_merges_and_compactions(self):
        """n2 has no replica of the keys from "m" on. Each transaction writes a key in each partition."""
        cluster, one = self.start(2, 'partitions = ( { name = "a"; to = "m"; }, { name = "m"; from = "m"; nodes = ("n1"); } );')
        keys, revisions, changes, files, saved = [b"a", b"n", b"z"], [], [], [], threading.Event()

        def write():
            while not saved.is_set():
                revisions.append(call(one.client, "KV/Txn", success=puts(keys)).header.revision)
                if len(revisions) % 50 == 0:
                    call(one.client, "KV/Compact", "Compaction", revision=revisions[-25])

        def reshard():
            while not saved.is_set():
                for words in (("split", "t", "--name", "t"), ("merge", "t", "m")):
                    self.assertEqual(ctl.ctl(one.client_address, "partition", *words)[0], 0)
                    changes.append(words)

        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            jobs = [pool.submit(write), pool.submit(reshard)]
            try:
                while (len(changes) < 4 or len(revisions) < 100) and not any(job.done() for job in jobs):
                    files.append(os.path.join(cluster.directory, f"{len(files)}.db"))
                    code, _, said = ctl.ctl(cluster[f"n{len(files) % 2 + 1}"].client_address, "snapshot", "save", files[-1])
                    self.assertEqual(code, 0, said)
            finally:
                saved.set()
            for job in jobs:
                job.result()
        for file in files:
            code, out, said = e2e.run([e2e.HOLDFASTCTL, "snapshot", "status", file, "-o", "json"])
            self.assertEqual(code, 0, said)
            with contextlib.closing(sqlite3.connect(f"file:{file}?immutable=1", uri=True)) as db:
                (compacted,) = db.execute("SELECT compact_revision FROM meta").fetchone()
                self.assertIn(compacted, [0] + revisions[25::50])
                self.assertEqual(sorted(db.execute("SELECT change >> 20, key FROM history")),
                                 [(r, key) for r in revisions if compacted <= r <= json.loads(out)["revision"] for key in keys])
        cluster.stop()


if __name__ == "__main__":
    e2e.main()
