# SPDX-License-Identifier: Apache-2.0
"""Revisions have a time: GetTimes and the views of kv.db, with and without partitions, after failures and after a restore."""
import os
import time
import unittest

from harness import cluster as e2e, ctl, groups, rpc, web
from harness.revision_times import mark_of, marked_put, marks, rows, times

ALL = (b"\0", b"\0")
COMMAND_TIME = 22
CLOCKS_APART_MS = 1000  # a node adds an offset to its steady clock, so its time is not exactly that of this test


class Times(e2e.ClusterTest):
    def setUp(self):
        self.cluster.wait_healthy()
        self.node = self.cluster["n1"]
        self.client = self.node.client
        mark_of(self.client, 1)

    def check_order(self, found):
        for before, after in zip(found, found[1:]):
            self.assertTrue(before[0] < after[0] and before[1] < after[1], found)

    def test_a_time_leads_to_the_state_at_that_time(self):
        began_ms = time.time() * 1000
        found = [marked_put(self.client, "z", str(i)) for i in range(3)]
        self.check_order(found)
        self.assertGreater(found[0][1], began_ms - CLOCKS_APART_MS)
        self.assertLess(found[2][1], time.time() * 1000 + CLOCKS_APART_MS)
        for node in self.cluster:
            for i, (revision, time_ms) in enumerate(found):
                self.assertEqual(marks(node.client, at_ms=time_ms), [(revision, time_ms)])
                self.assertEqual(node.client.range(*ALL, revision=revision).kvs[-1].value, b"%d" % i)
        self.assertEqual(marks(self.client, at_ms=found[1][1] - 1), [found[0]])
        self.assertEqual(marks(self.client, at_ms=1), [])
        page = times(self.client, after_revision=found[0][0] - 1, limit=2)
        self.assertEqual(([m.revision for m in page.marks], page.more), ([found[0][0], found[1][0]], True))
        self.assertFalse(times(self.client, after_revision=found[0][0]).more)
        answer = web.post(self.node.client_address, "/holdfast/v1/cluster/times", {"at_ms": found[2][1]}).json
        self.assertEqual(int(answer["marks"][0]["revision"]), found[2][0])

    def test_a_burst_gets_a_mark_each_second_and_one_at_its_end(self):
        first = marked_put(self.client, "a")
        last = [self.client.put("az"[i % 2], "v").header.revision for i in range(100)][-1]
        end = mark_of(self.client, last)
        self.assertEqual(end[0], last)
        self.assertLessEqual(len(marks(self.client, after_revision=first[0])), (end[1] - first[1]) / 900 + 1)
        self.assertEqual(self.client.range("a").header.revision, last)

    def test_an_idle_cluster_appends_nothing(self):
        marked_put(self.client, "a")
        before = self.client.status()
        time.sleep(2.5)
        self.assertEqual(rows(self.node, f"SELECT idx FROM log WHERE group_id = 0 AND op = {COMMAND_TIME} "
                              f"AND term = {before.raftTerm} AND idx > {before.raftIndex}", "raft.db"), [])

    def test_marks_outlast_the_leader_and_a_restart(self):
        marked_put(self.client, "a")
        before = marks(self.client)
        leader = self.cluster.leader()
        leader.kill9()
        marked_put(self.cluster.running()[0].client, "z")
        for node in self.cluster.running():
            node.kill9()
        self.cluster.start()
        marked_put(self.node.client, "a")
        after = marks(self.node.client)
        self.assertEqual(after[:len(before)], before)
        self.check_order(after)

    def test_compaction_removes_old_marks(self):
        found = [marked_put(self.client, "a") for _ in range(3)]
        messages = rpc.proto("rpc")
        self.client.call("/etcdserverpb.KV/Compact", messages.CompactionRequest(revision=found[2][0]), messages.CompactionResponse)
        self.assertEqual(marks(self.client)[:2], found[1:])
        self.assertEqual(times(self.client).oldest.revision, found[1][0])

    def test_views_show_times(self):
        revision, time_ms = marked_put(self.client, "a", "seen")
        text = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(time_ms // 1000))
        e2e.wait_until(lambda: (revision, text, time_ms) in rows(self.node, "SELECT * FROM times_readable"), "kv.db has the mark")
        self.assertEqual(rows(self.node, "SELECT name FROM system_readable WHERE name LIKE 'time/%'"), [])
        if not self.extra:
            self.assertEqual(rows(self.node, "SELECT time_utc, key FROM history_times WHERE value = 'seen'"), [(text, "a")])


class TimesInPartitions(Times):
    extra = groups.listed(["m"])


class Restore(unittest.TestCase):
    def test_a_restored_cluster_has_no_times_from_before(self):
        cluster = e2e.Cluster(1).start()
        self.addCleanup(cluster.close)
        node, path = cluster["n1"], os.path.join(cluster.directory, "backup.db")
        old = [marked_put(node.client, "a") for _ in range(2)]
        self.assertEqual(ctl.ctl(node.client_address, "snapshot", "save", path)[0], 0)
        node.kill9()
        node.wipe()
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", path, "-f", node.config_path])[0], 0)
        cluster.start()
        self.assertGreater(mark_of(node.client, 1)[1], old[1][1])
        marked_put(node.client, "b")
        self.assertEqual(node.terminate(), 0)
        self.assertEqual(rows(node, "SELECT key FROM history_times WHERE time_utc IS NOT NULL"), [("b",)])


if __name__ == "__main__":
    e2e.main()
