# SPDX-License-Identifier: Apache-2.0
"""
Flips bits in every kind of page of raft.db, at a stopped node and at a running leader. Each flip is harmless or repaired (trap 65).

test_log_flips.c tries many more bits without processes. HOLDFAST_LONG=1 takes ten bits of each kind of page.
"""
import contextlib
import glob
import os
import random
import sqlite3
import unittest

from harness import cluster as e2e, damage, users

ROUNDS = 10 if os.environ.get("HOLDFAST_LONG") else 1
EXIT_DATA_FORMAT = 65
WAL_HEAD, FRAME_HEAD = 32, 24
KINDS = ("header", "sqlite_schema", "pointer map", "node", "groups", "hard_state", "log", "log_blocks", "log_start")
PARTITIONS = 'partitions = ( { name = "a"; to = "m"; }, { name = "m"; from = "m"; } );'


def log_of(node):
    return f"{node.data_dir}/raft.db"


def kept_of(node):
    return f"{node.data_dir}/raft-damaged.db"


def query(node, sql, file="raft.db"):
    with contextlib.closing(sqlite3.connect(f"file:{node.data_dir}/{file}?mode=ro", uri=True)) as db:
        return db.execute(sql).fetchall()


def flip(node, at, bit=0):
    """In the newest copy of that page, which may be a frame of the write-ahead log."""
    page, in_page = divmod(at, damage.PAGE)
    path, wal = log_of(node), damage.read(log_of(node) + "-wal")
    for frame in range(WAL_HEAD, len(wal) - damage.PAGE, FRAME_HEAD + damage.PAGE):
        if int.from_bytes(wal[frame:frame + 4], "big") == page + 1 and wal[frame + 8:frame + 16] == wal[16:24]:  # the salts
            path, at = log_of(node) + "-wal", frame + FRAME_HEAD + in_page
    damage.write(path, at, bytes([damage.read(path, at, 1)[0] ^ 1 << bit]))


def start_of(node, tree):
    return (damage.pages_of(log_of(node))[tree][0] - 1) * damage.PAGE


def draw_place(node, kind, draw):
    """A byte in the head of a page of this kind, or among its last ones, where the rows are."""
    if kind == "header":
        return draw.randrange(100)
    if kind == "pointer map":
        return damage.PAGE + draw.randrange(40)
    page = draw.choice(damage.pages_of(log_of(node))[kind])
    head = 100 if page == 1 else 0
    return (page - 1) * damage.PAGE + draw.choice([head + draw.randrange(10), damage.PAGE - 1 - draw.randrange(16)])


class Members(unittest.TestCase):
    def start(self, extra=""):
        self.cluster = e2e.Cluster(3, extra=extra, raft="cache_bytes_max = 1048576;")
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        self.written = 0
        self.write()
        self.ids = {member.ID for member in self.cluster.leader().client.members().members}
        for node in self.cluster:  # a node that kv.db does not list yet would return with another id
            e2e.wait_until(lambda n=node: query(n, "SELECT * FROM members", "group-0/kv.db"), "kv.db has the members")

    def write(self, value="v"):
        """Also while the leader starts again."""
        for prefix in "az":
            for _ in range(5):
                e2e.wait_until(lambda p=prefix: self.cluster.leader().client.put(f"{p}{self.written}", value), "a put")
                self.written += 1

    def check(self, node):
        """The node has all keys, and is the same member."""
        self.write()
        node.wait_healthy()
        node.drop_client()
        count = e2e.wait_until(lambda: node.client.range("a", range_end="{", count_only=True), "a read").count
        self.assertEqual(count, self.written)
        self.assertEqual({member.ID for member in e2e.wait_until(node.client.members, "the members").members}, self.ids)
        self.cluster.check_logs()

    def check_file(self, node):
        e2e.wait_until(lambda: set(query(node, "SELECT may_vote FROM status")) == {("yes",)}, "all replicas vote")
        self.assertEqual(query(node, "PRAGMA integrity_check"), [("ok",)])
        self.assertLessEqual(set(glob.glob(f"{node.data_dir}/*damaged*")), {kept_of(node), kept_of(node) + "-wal"})

    def test_at_a_stopped_node_with_partitions(self):
        self.start(PARTITIONS)
        node = self.cluster["n2"]
        e2e.wait_until(lambda: len(query(node, "SELECT * FROM groups")) > 1, "the partitions exist")
        draw = random.Random(46)
        for kind in KINDS * ROUNDS:
            damage.stop(node)
            at, bit = draw_place(node, kind, draw), draw.randrange(8)
            with self.subTest(kind, at=at, bit=bit):
                flip(node, at, bit)
                node.start()
                self.check(node)
                self.check_file(node)

        damage.stop(node)
        flip(node, start_of(node, "hard_state"))
        bad = damage.read(log_of(node))
        node.start()
        self.check(node)
        self.check_file(node)
        self.assertEqual(damage.read(kept_of(node)), bad)

    def test_at_a_running_leader(self):
        """Large values push the page out of SQLite's cache. Damage that the leader never reads is found at its next start."""
        self.start()
        draw = random.Random(46)
        for kind in KINDS * ROUNDS:
            node = self.cluster.leader()
            at, bit = draw_place(node, kind, draw), draw.randrange(8)
            with self.subTest(kind, at=at, bit=bit):
                flip(node, at, bit)
                self.write("x" * 250000)
                self.check(node)
                node.kill9()
                node.start()
                self.check(node)
                self.check_file(node)

    def test_a_leader_reads_damaged_entries_for_a_follower(self):
        self.start()
        leader, away = self.cluster.leader(), self.cluster.followers()[0]
        damage.stop(away)
        self.write("a marked value " * 500)
        e2e.wait_until(lambda: self.write("x" * 500000) or b"a marked value" in damage.read(log_of(leader)), "a checkpoint")
        self.write("x" * 500000)
        damage.write(log_of(leader), damage.read(log_of(leader)).rindex(b"a marked value"), b"`")
        away.start()
        leader.wait_log("raft.db is damaged starts_again=true")
        self.check(leader)
        self.check_file(leader)
        self.assertIn(b"` marked value", damage.read(kept_of(leader)))


class Alone(unittest.TestCase):
    def test_the_only_member_waits_for_the_operator(self):
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        node.client.put("k", "v")
        damage.stop(node)
        flip(node, start_of(node, "hard_state"))
        bad = damage.read(log_of(node))
        for _ in range(2):  # the same answer at each start
            node.start()
            self.assertEqual(node.wait(), EXIT_DATA_FORMAT)
            self.assertIn("no other voter has the log", node.log_text().rsplit("---- start", maxsplit=1)[1])
            self.assertEqual(damage.read(log_of(node)), bad)
        node.start(args=["--accept-damaged-log"])
        node.wait_healthy()
        self.assertEqual(node.client.range("k").kvs[0].value, b"v")
        self.assertEqual(damage.read(kept_of(node)), bad)
        cluster.check_logs()

    def test_later_damage_is_not_accepted(self):
        """Damage in kv.db makes the node start again, with the same arguments. The operator has not seen what it then finds."""
        cluster = e2e.Cluster(1, extra="store = { scan_bytes_per_second = 0; };")
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        node.client.put("k", "a sound value")
        damage.flip(damage.stop(node), b"a sound value")
        node.start(args=["--accept-damaged-log"])
        node.wait_healthy()
        flip(node, start_of(node, "node"))
        self.assertIsNotNone(users.refusal(node.client.range, "k"))
        self.assertEqual(node.wait(), EXIT_DATA_FORMAT)
        self.assertIn("no other voter has the log", node.log_text())
        self.assertFalse(os.path.exists(kept_of(node)))


if __name__ == "__main__":
    e2e.main()
