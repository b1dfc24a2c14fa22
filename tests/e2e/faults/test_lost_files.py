# SPDX-License-Identifier: Apache-2.0
"""
Files of a node are lost, emptied, or put back from an older copy: it comes back by itself with everything that was
acknowledged, or says exactly what to do (traps 22, 42). Each loss is done to the only member, and to a member of three and
of five.
"""
import glob
import os
import shutil
import unittest

from harness import cluster as e2e

EXIT_DATA_FORMAT = 65


# ---- losses ------------------------------------------------------------------------------------------


def paths(node, which):
    """The files of one database, or the mark."""
    patterns = {"raft.db": "raft.db*", "kv.db": "group-0/kv*", "raft.mark": "raft.mark"}
    return glob.glob(os.path.join(node.data_dir, patterns[which]))


def remove(node, which):
    for path in paths(node, which):
        os.remove(path)


def empty(node, which):
    """The database file has no bytes; what lay beside it is gone."""
    for path in paths(node, which):
        if path.endswith((".db", ".mark")) and not os.path.islink(path):
            with open(path, "wb"):
                pass
        elif not os.path.islink(path):
            os.remove(path)


def copy_of(node):
    """A copy of the data directory as it is now; the node does not run."""
    assert not node.alive()
    copy = node.data_dir + ".copy"
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(node.data_dir, copy, symlinks=True)
    return copy


def put_back(node, which, copy):
    """One database, or everything, as it was when the copy was made."""
    if which == "folder":
        node.wipe()
        shutil.copytree(copy, node.data_dir, symlinks=True)
        return
    remove(node, which)
    for path in glob.glob(os.path.join(copy, "raft.db*" if which == "raft.db" else "group-0/kv*")):
        shutil.copy2(path, os.path.join(node.data_dir, os.path.relpath(path, copy)), follow_symlinks=False)


LOSSES = [
    ("raft.db is gone", lambda node, copy: remove(node, "raft.db")),
    ("raft.db is empty", lambda node, copy: empty(node, "raft.db")),
    ("raft.db is older", lambda node, copy: put_back(node, "raft.db", copy)),
    ("kv.db is gone", lambda node, copy: remove(node, "kv.db")),
    ("kv.db is empty", lambda node, copy: empty(node, "kv.db")),
    ("kv.db is older", lambda node, copy: put_back(node, "kv.db", copy)),
    ("raft.mark is gone", lambda node, copy: remove(node, "raft.mark")),
    ("raft.db and raft.mark are gone", lambda node, copy: [remove(node, f) for f in ("raft.db", "raft.mark")]),
    ("the folder is older", lambda node, copy: put_back(node, "folder", copy)),
    ("the folder is empty", lambda node, copy: node.wipe()),
]


# ---- the only member ---------------------------------------------------------------------------------


class Alone(unittest.TestCase):
    def one(self):
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        node = cluster["n1"]
        node.start()
        node.wait_healthy()
        return cluster, node

    def fill(self, node, first, last):
        for i in range(first, last):
            node.client.put(f"k{i:03}", f"v{i}")

    def keys(self, node):
        return [kv.key.decode() for kv in node.client.range("k", range_end="l").kvs]

    def test_goes_on_with_its_keys(self):
        for what, lose in LOSSES:
            if what.startswith("the folder"):
                continue  # nothing is left to go on with, or nothing says that there was more
            with self.subTest(what):
                cluster, node = self.one()
                self.fill(node, 0, 20)
                self.assertEqual(node.terminate(), 0)
                copy = copy_of(node)
                node.start()
                node.wait_healthy()
                self.fill(node, 20, 40)
                self.assertEqual(node.terminate(), 0)
                lose(node, copy)
                for _ in range(2):  # the same answer at each start
                    node.start()
                    node.wait_healthy()
                    self.assertEqual(self.keys(node), [f"k{i:03}" for i in range(40)], what)
                    self.fill(node, 39, 40)
                    self.assertEqual(node.terminate(), 0)
                cluster.check_logs()
                cluster.close()

    def test_asks_where_acknowledged_writes_are_missing(self):
        """Killed before the last writes were in kv.db, and raft.db is gone: only a person can accept that."""
        cluster = e2e.Cluster(1, extra="kv = { flush_interval_ms = 60000; };")
        self.addCleanup(cluster.close)
        node = cluster["n1"]
        node.start()
        node.wait_healthy()
        self.fill(node, 0, 20)
        node.drop_client()
        self.assertEqual(node.terminate(), 0)
        node.start()
        node.wait_healthy()
        self.fill(node, 20, 40)
        node.drop_client()
        node.kill9()
        remove(node, "raft.db")
        for _ in range(2):  # the same answer at each start
            node.start()
            self.assertEqual(node.wait(), EXIT_DATA_FORMAT)
            said = node.log_text().rsplit("---- start", maxsplit=1)[1]
            self.assertIn("acknowledged writes are missing", said)
            self.assertIn(f"holdfastd -c {node.config_path} --accept-damaged-log", said)
        node.start(args=["--accept-damaged-log"])
        node.wait_healthy()
        self.assertEqual(self.keys(node), [f"k{i:03}" for i in range(20)])
        self.fill(node, 50, 51)
        node.drop_client()
        self.assertEqual(node.terminate(), 0)
        node.start()
        node.wait_healthy()
        self.assertEqual(len(self.keys(node)), 21)
        cluster.check_logs()
        cluster.stop()


# ---- a member of several -----------------------------------------------------------------------------


class OfThree(unittest.TestCase):
    count = 3
    losses = LOSSES

    def setUp(self):
        self.cluster = e2e.Cluster(self.count)
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        self.written = 0

    def write(self, count=30):
        """Through a node that runs; each write was acknowledged."""
        client = self.cluster.leader().client
        for _ in range(count):
            client.put(f"k{self.written:05}", "v")
            self.written += 1

    def votes(self, name):
        """The member of that name votes, and so do all others."""
        members = self.cluster.leader().client.members().members
        return len(members) == self.count and all(not m.isLearner for m in members) and name in {m.name for m in members}

    def check(self, node, what):
        e2e.wait_until(node.healthy, f"{node.name} is healthy after this: {what}")
        self.cluster.wait_equal_revision()
        answer = node.client.range("k", range_end="l", count_only=True, serializable=True)
        self.assertEqual(answer.count, self.written, what)
        e2e.wait_until(lambda: self.votes(node.name), f"{node.name} votes again after this: {what}", every_s=0.1)

    def lose(self, node, what, do):
        with self.subTest(what, node=node.name):
            self.write()
            node.drop_client()
            self.assertEqual(node.terminate(), 0)
            copy = copy_of(node)
            node.start()
            node.wait_healthy()
            self.write()
            node.drop_client()
            node.kill9()
            self.write()
            do(node, copy)
            node.start()
            self.check(node, what)
            node.drop_client()
            self.assertEqual(node.terminate(), 0)
            node.start()
            self.check(node, what + ", and another start")

    def test_one_loses_files(self):
        for i, (what, do) in enumerate(self.losses):
            follower = self.cluster.followers()[0]
            self.lose(follower if i % 2 == 0 else self.cluster.leader(), what, do)
        self.cluster.check_logs()
        self.cluster.stop()


class OfFive(OfThree):
    count = 5
    losses = [loss for loss in LOSSES if loss[0] in ("raft.db is gone", "kv.db is gone", "the folder is older", "the folder is empty")]


class OlderFolders(unittest.TestCase):
    def test_copied_while_it_ran(self):
        """Put back before the next start, so that no start is missing: the leader knows that the log was longer."""
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        cluster.start()
        client = cluster.leader().client
        for i in range(50):
            client.put(f"k{i:03}", "v")
        node = cluster.followers()[0]
        copy = node.data_dir + ".copy"
        node.pause()  # a copy of one moment, as a snapshot of its disk
        shutil.copytree(node.data_dir, copy, symlinks=True)
        node.resume()
        for i in range(50, 100):
            client.put(f"k{i:03}", "v")
        cluster.wait_equal_revision()
        node.drop_client()
        node.kill9()
        put_back(node, "folder", copy)
        node.start()
        node.wait_log("files were put back from an older copy")
        node.wait_healthy()
        self.assertEqual(len(node.client.range("k", range_end="l").kvs), 100)
        cluster.check_logs()
        cluster.stop()

    def test_after_the_whole_cluster_was_stopped(self):
        """The others remember the newest start of each member, also when they were off themselves."""
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        one, _, three = cluster.start()
        three.drop_client()
        self.assertEqual(three.terminate(), 0)
        copy = copy_of(three)
        three.start()
        cluster.wait_healthy()
        for i in range(100):
            one.client.put(f"k{i:03}", "v")
        cluster.wait_equal_revision()
        for node in cluster:
            node.drop_client()
            self.assertEqual(node.terminate(), 0)
        put_back(three, "folder", copy)
        for node in cluster:
            node.start()
        cluster.wait_healthy()
        self.assertIn("files were put back from an older copy", three.log_text())
        self.assertEqual(len(three.client.range("k", range_end="l").kvs), 100)
        cluster.check_logs()
        cluster.stop()


class Majority(unittest.TestCase):
    """What no node may decide by itself: each says what to run, and that works."""

    def test_all_lost_their_logs(self):
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        one, two, three = cluster.start()
        for i in range(50):
            one.client.put(f"k{i:02}", "v")
        cluster.wait_equal_revision()
        for node in cluster:
            node.drop_client()
            self.assertEqual(node.terminate(), 0)
            remove(node, "raft.db")
            remove(node, "raft.mark")
        for node in cluster:
            node.start()
        for node in cluster:
            node.wait_log("no leader can be elected")
            self.assertIn("holdfastctl recover --plan", node.log_text())
            self.assertFalse(node.healthy())
        for node in cluster:
            self.assertEqual(node.terminate(), 0)
        code, said, problem = e2e.run([e2e.HOLDFASTCTL, "recover", "--force", "-f", one.config_path])
        self.assertEqual(code, 0, said + problem)
        one.start()
        one.wait_healthy()
        self.assertEqual(len(one.client.range("k", range_end="l").kvs), 50)
        for node in (two, three):
            node.wipe()
            node.write_config(members=[node], join=[one])
            node.start()
        cluster.wait_healthy()
        self.assertEqual(len(three.client.range("k", range_end="l").kvs), 50)
        cluster.check_logs()
        cluster.stop()


class Trimmed(unittest.TestCase):
    """raft.db no longer holds the log from its beginning, so kv.db cannot be made from it."""

    def fill(self, node):
        value = "x" * 1500
        for i in range(3000):
            node.client.put(f"k{i % 20:02}", value)

    def test_table_of_the_only_member(self):
        cluster = e2e.Cluster(1, raft="log_keep_bytes = 1048576;")
        self.addCleanup(cluster.close)
        node = cluster["n1"]
        node.start()
        node.wait_healthy()
        self.fill(node)
        node.drop_client()
        self.assertEqual(node.terminate(), 0)
        kept = copy_of(node)
        remove(node, "kv.db")
        for _ in range(2):  # the same answer at each start, and nothing is lost by it
            node.start()
            self.assertEqual(node.wait(), EXIT_DATA_FORMAT)
            self.assertIn("has lost keys: kv.db is gone", node.log_text().rsplit("---- start", maxsplit=1)[1])
        put_back(node, "kv.db", kept)
        node.start()
        node.wait_healthy()
        self.assertEqual(len(node.client.range("k", range_end="l").kvs), 20)
        cluster.check_logs()
        cluster.stop()

    def test_table_of_a_member(self):
        cluster = e2e.Cluster(3, raft="log_keep_bytes = 1048576;")
        self.addCleanup(cluster.close)
        cluster.start()
        self.fill(cluster.leader())
        for node in (cluster.followers()[0], cluster.leader()):
            node.drop_client()
            node.kill9()
            remove(node, "kv.db")
            node.start()
            node.wait_healthy()
            self.assertEqual(len(node.client.range("k", range_end="l").kvs), 20)
        cluster.check_logs()
        cluster.stop()


if __name__ == "__main__":
    e2e.main()
