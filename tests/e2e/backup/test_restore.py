# SPDX-License-Identifier: Apache-2.0
"""
`holdfastctl snapshot restore`: a backup becomes a new cluster of one, three or five nodes, with history, leases and
versions; watchers that saw the old cluster notice; directories and files that are not right are refused; a restore that
was interrupted is begun again. With --prefix: keys go back into a running cluster while clients write.
"""
import json
import os
import re
import shutil
import subprocess
import threading
import unittest

from harness import cluster as e2e, ctl


def restore(node, backup, *words):
    return e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", backup, "-f", node.config_path, *words])


class NewCluster(unittest.TestCase):
    def make(self, count):
        cluster = e2e.Cluster(count)
        self.addCleanup(cluster.close)
        return cluster

    def save(self, cluster, at=0):
        path = os.path.join(cluster.directory, "backup.db")
        code, _, said = ctl.ctl(list(cluster)[at].client_address, "snapshot", "save", path)
        self.assertEqual(code, 0, said)
        return path

    def lose(self, nodes):
        for node in nodes:
            node.drop_client()
            node.kill9()
            node.wipe()

    def check_voters(self, cluster):
        """All nodes become voters, as their files say."""

        def all_vote():
            code, text, _ = ctl.ctl(cluster["n1"].client_address, "cluster", "status", "-o", "json")
            members = json.loads(text)["members"] if code == 0 else []
            return sorted(m["name"] for m in members if m["role"] == "voter") == sorted(cluster.nodes)

        e2e.wait_until(all_vote, "all nodes vote", every_s=0.1)

    def test_one_three_and_five_nodes(self):
        for count in (1, 3, 5):
            with self.subTest(nodes=count):
                cluster = self.make(count).start()
                one = cluster["n1"]
                for i in range(100):
                    one.client.put(f"k{i:03}", f"v{i}")
                one.client.put("k000", "again")
                cluster.wait_equal_revision()  # the backup is of what that node has applied
                backup = self.save(cluster, at=count - 1)
                old = one.client.put("after the backup", "x").header
                self.lose(cluster)

                code, said, problem = restore(one, backup)
                self.assertEqual(code, 0, problem)
                self.assertIn("is the only member of a new cluster", said)
                self.assertEqual(os.stat(os.path.join(one.group_dir, "kv-0.db")).st_mode & 0o007, 0, "not for everybody")
                for node in reversed(list(cluster)):  # in any order, with the files they had
                    node.start()
                cluster.wait_healthy()
                self.check_voters(cluster)
                for node in cluster:
                    answer = node.client.range("\0", range_end="\0")
                    self.assertGreaterEqual(answer.header.revision, int(re.search(r"jumps to (\d+) or more", said)[1]))
                    self.assertGreater(answer.header.revision, old.revision)
                    self.assertNotEqual(answer.header.cluster_id, old.cluster_id)
                    self.assertEqual([(kv.key, kv.value, kv.version) for kv in answer.kvs],
                                     [(f"k{i:03}".encode(), f"v{i}".encode() if i else b"again", 1 if i else 2)
                                      for i in range(100)])
                cluster.check_logs()
                cluster.stop()

    def test_history_and_leases(self):
        """Without a raised revision the history is there, too. The backup is SQLite's copy of a running node."""
        cluster = self.make(3).start()
        one, two, three = cluster
        code, said, _ = ctl.ctl(one.client_address, "lease", "grant", "600", "77")
        self.assertEqual(code, 0, said)
        first = one.client.put("a", "1").header.revision
        one.client.put("a", "2", lease=0x77)
        one.client.put("gone", "1")
        one.client.delete("gone")
        revision = one.client.put("end", "1").header.revision
        cluster.wait_equal_revision()
        backup = os.path.join(cluster.directory, "copy.db")
        kv = os.path.join(two.group_dir, "kv.db")
        e2e.wait_until(lambda: e2e.run(["sqlite3", "-readonly", kv, "SELECT revision FROM meta"])[1].strip() == str(revision),
                       "kv.db has everything")
        code, _, said = e2e.run(["sqlite3", "-readonly", kv, f"VACUUM INTO '{backup}'"])
        self.assertEqual(code, 0, said)
        status = json.loads(ctl.ctl("127.0.0.1:1", "snapshot", "status", backup, "-o", "json")[1])
        self.assertEqual((status["sha256"], status["revision"], status["keys"], status["leases"]), ("none", revision, 2, 1))
        for node in cluster:
            node.drop_client()
            node.terminate()
        one.wipe()
        two.wipe()
        code, text, problem = restore(one, backup, "--bump-revision", "0", "-o", "json")
        self.assertEqual(code, 0, problem)
        facts = json.loads(text)
        self.assertEqual((facts["done"], facts["revision"], facts["keys"], facts["leases"], facts["sha256"]),
                         (True, revision, 2, 1, False))
        one.start()
        two.start()
        one.wait_healthy()
        two.wait_healthy()
        three.start()  # with the disk of the old cluster
        three.wait_log("belongs to another cluster")
        self.assertEqual(f"{one.client.status().header.cluster_id:016x}", facts["cluster_id"])
        self.assertEqual(two.client.range("a", revision=first).kvs[0].value, b"1")
        self.assertEqual(two.client.range("gone", revision=revision - 2).kvs[0].value, b"1")
        now = two.client.range("a").kvs[0]
        self.assertEqual((now.value, now.version, now.create_revision, now.mod_revision, now.lease),
                         (b"2", 2, first, first + 1, 0x77))
        code, text, _ = ctl.ctl(two.client_address, "lease", "timetolive", "77", "--keys")
        self.assertIn("attached keys([a])", text)
        self.assertEqual(one.client.put("b", "1").header.revision, revision + 1)
        three.terminate()
        cluster.stop()

    def test_watchers_notice(self):
        """A watcher that goes on behind what the backup has is told, instead of waiting for revisions to come again."""
        cluster = self.make(1).start()
        one = cluster["n1"]
        one.client.put("k", "1")
        backup = self.save(cluster)
        watching = ctl.Running([e2e.HOLDFASTCTL, "--endpoints", one.client_address, "watch", "k", "-o", "json"])
        self.addCleanup(watching.close)
        self.assertIn("CREATED", watching.line())
        for i in range(5):
            one.client.put("k", f"lost {i}")
            watching.line()
        self.lose(cluster)
        self.assertEqual(restore(one, backup)[0], 0)
        one.start()
        one.wait_healthy()
        self.assertEqual(watching.wait(), 1)
        self.assertIn("compacted", "".join(watching.err))
        cluster.stop()

    def test_interrupted(self):
        """The process dies while it copies: no node starts with the half, and the same command begins again."""
        cluster = self.make(1).start()
        one = cluster["n1"]
        for i in range(20):
            one.client.put(f"k{i}", "x" * 50000)
        backup = self.save(cluster)
        self.lose(cluster)
        words = ["snapshot", "restore", backup, "-f", one.config_path]
        done = subprocess.run(["bash", "-c", 'ulimit -f 300; exec "$@"', "bash", e2e.HOLDFASTCTL, *words],
                              capture_output=True, check=False)  # beyond 300 KiB the kernel sends SIGXFSZ
        self.assertLess(done.returncode, 0, done.stderr)
        one.start()
        self.assertEqual(one.wait(), 65)
        self.assertIn("was interrupted", one.log_text())
        code, _, said = e2e.run([e2e.HOLDFASTCTL, "recover", "--plan", "-f", one.config_path])
        self.assertEqual(code, 1)
        self.assertIn("was interrupted", said)
        code, _, said = restore(one, backup)
        self.assertEqual(code, 0, said)
        one.start()
        one.wait_healthy()
        self.assertEqual(one.client.prefix("k", count_only=True).count, 20)
        cluster.stop()

    def test_refused(self):
        cluster = self.make(1).start()
        one = cluster["n1"]
        one.client.put("k", "1")
        backup = self.save(cluster)
        code, _, said = restore(one, backup)
        self.assertEqual(code, 1)
        self.assertIn(f"is used by process {one.pid}", said)
        one.drop_client()
        one.terminate()
        code, _, said = restore(one, backup)
        self.assertEqual(code, 1)
        self.assertIn("is not empty", said)
        one.wipe()
        for words in ([], ["a", "b"], [backup, "--exact"], [backup, "--prefix"], [backup, "--prefix", "k", "-f", "x"]):
            self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", *words])[0], e2e.EXIT_USAGE, words)
        code, said, _ = restore(one, backup, "--plan")
        self.assertEqual(code, 0)
        self.assertIn("1 keys", said)
        self.assertIn("Nothing was changed", said)
        self.assertFalse(os.path.exists(one.data_dir))

        # A backup that was put into the directory by hand: no empty cluster beside it.
        os.makedirs(one.group_dir)
        os.rename(backup, os.path.join(one.group_dir, "kv.db"))
        one.start()
        self.assertEqual(one.wait(), 65)
        self.assertIn("holdfastctl snapshot restore FILE -f CONFIG", one.log_text())

    def test_backup_in_the_place_of_the_store(self):
        """The node has data of its own: neither is the backup taken for it, nor the log applied to the backup."""
        source = self.make(1).start()
        for i in range(20):
            source["n1"].client.put(f"k{i}", "x")
        backup = self.save(source)
        for count in (1, 3):
            cluster = self.make(count).start()
            node = list(cluster)[-1]
            cluster["n1"].client.put("mine", "1")
            cluster.wait_equal_revision()
            node.drop_client()
            node.terminate()
            path = os.path.join(node.group_dir, "kv-0.db")
            os.rename(path, path + ".old")
            shutil.copy(backup, path)
            node.start()
            self.assertEqual(node.wait(), e2e.EXIT_IDENTITY)
            self.assertIn("is the store of another cluster", node.log_text())
            os.rename(path + ".old", path)
            node.start()
            node.wait_healthy()
            self.assertEqual(node.client.range("mine").kvs[0].value, b"1")
            cluster.stop()
        source.stop()


class Keys(ctl.CtlTest):
    """--prefix: into a running cluster."""

    def setUp(self):
        self.client = self.cluster["n1"].client
        self.client.delete("\0", range_end="\0")
        self.backup = os.path.join(self.cluster.directory, self.id().rsplit(".", 1)[1] + ".db")

    def save(self):
        self.ok("snapshot", "save", self.backup)

    def restored(self, *words):
        return json.loads(self.ok("snapshot", "restore", "-o", "json", *words, self.backup))

    def pairs(self, prefix=""):
        return {kv.key.decode(): kv.value.decode() for kv in self.client.prefix(prefix).kvs}

    def test_what_differs_is_written(self):
        for i in range(300):
            self.client.put(f"app/{i:03}", f"v{i}")
        self.client.put("other", "1")
        self.save()
        wanted = self.pairs("app/")
        self.client.delete("app/1", range_end="app/2")  # 100 keys
        self.client.put("app/000", "changed")
        self.client.put("app/new", "here only")
        self.client.put("other", "2")

        plan = self.ok("snapshot", "restore", self.backup, "--plan", "--prefix", "app/")
        self.assertIn("create         app/100\n", plan)
        self.assertIn("change         app/000\n", plan)
        self.assertIn("100 keys to create, 1 to change, 0 to delete, 199 unchanged", plan)
        self.assertIn("1 key missing from the backup", plan)
        self.assertEqual(self.client.range("app/000").kvs[0].value, b"changed")
        facts = self.restored("--prefix", "app/", "--plan")
        self.assertEqual((len(facts["changes"]), facts["changes"][0], facts["done"]),
                         (101, {"action": "change", "key": "app/000"}, False))

        watching = self.begin("watch", "app/", "--prefix", "-o", "json")
        watching.line()
        facts = self.restored("--prefix", "app/")
        self.assertEqual((facts["written"], facts["kept"], facts["same"], facts["only_in_cluster"]), (101, 0, 199, 1))
        self.assertEqual(self.pairs("app/"), dict(wanted, **{"app/new": "here only"}))
        self.assertEqual(self.pairs("other"), {"other": "2"})
        events = [json.loads(line) for line in watching.lines(101)]
        self.assertEqual(len(events), 101)
        self.assertEqual(self.restored("--prefix", "app/")["written"], 0)
        facts = self.restored("--prefix", "app/", "--exact")
        self.assertEqual((facts["delete"], facts["written"]), (1, 1))
        self.assertEqual(self.pairs("app/"), wanted)
        self.restored("--prefix", "")  # everything
        self.assertEqual(self.pairs("other"), {"other": "1"})

    def test_what_clients_changed_since_the_plan_stays(self):
        for key in ("a/changed", "a/created", "a/deleted", "a/mine"):
            self.client.put(key, "old")
        self.save()
        self.client.delete("a/created")
        for key in ("a/changed", "a/deleted", "a/mine"):
            self.client.put(key, "new")
        plan = self.restored("--prefix", "a/", "--plan")
        self.client.put("a/changed", "newer")
        self.client.put("a/created", "newer")
        self.client.delete("a/deleted")
        said = self.ok("snapshot", "restore", self.backup, "--prefix", "a/", "--rev", str(plan["revision"]))
        for words in ("a/changed: a client changed it meanwhile", "a/created: a client changed it meanwhile",
                      "a/deleted: a client deleted it meanwhile", "wrote 1 key; clients changed 3 keys meanwhile"):
            self.assertIn(words, said)
        self.assertEqual(self.pairs("a/"), {"a/changed": "newer", "a/created": "newer", "a/mine": "old"})

    def test_rev_is_no_point_in_time(self):
        older = self.client.put("a/1", "older").header.revision
        self.client.put("a/1", "old")
        self.save()
        code, _, err = ctl.ctl(self.endpoints, "snapshot", "restore", self.backup, "--prefix", "a/", "--rev", str(older))
        self.assertTrue(code == ctl.USAGE and "is older than the backup" in err, err)

    def test_while_clients_write(self):
        """Every write that a client made after the restore looked is still there afterwards."""
        keys = [f"w/{i:04}" for i in range(2000)]
        for key in keys:
            self.client.put(key, "backup")
        self.save()
        self.client.delete("w/", range_end="w0")
        stop = threading.Event()
        written = {}

        def write():
            client = self.cluster["n2"].client
            number = 0
            while not stop.is_set():
                number += 1
                key = keys[number * 37 % len(keys)]
                written[key] = (client.put(key, f"client {number}").header.revision, f"client {number}")

        writer = threading.Thread(target=write)
        writer.start()
        e2e.wait_until(lambda: len(written) > 10, "the client writes")
        facts = self.restored("--prefix", "w/")
        stop.set()
        writer.join()
        now = self.pairs("w/")
        self.assertEqual(sorted(now), keys)
        for key, value in now.items():
            revision, mine = written.get(key, (0, ""))
            self.assertEqual(value, mine if revision > facts["revision"] else "backup", key)

    def test_leases(self):
        self.ok("lease", "grant", "500", "99")
        self.ok("lease", "grant", "400", "9a")
        self.client.put("l/ended", "1", lease=0x99)
        self.client.put("l/lives", "1", lease=0x9a)
        self.save()
        self.ok("lease", "revoke", "99")
        self.client.delete("l/lives")
        self.assertEqual(self.restored("--prefix", "l/")["written"], 2)
        self.assertEqual({kv.key: kv.lease for kv in self.client.prefix("l/").kvs}, {b"l/ended": 0x99, b"l/lives": 0x9a})
        self.assertIn("TTL(500s)", self.ok("lease", "timetolive", "99"))
        self.ok("lease", "revoke", "99")
        self.ok("lease", "revoke", "9a")

    def test_wrong_files(self):
        self.save()
        with open(self.backup, "r+b") as file:
            file.truncate(8192)
        self.fails(1, "is cut off", "snapshot", "restore", self.backup, "--prefix", "a/")
        self.fails(1, "cannot be opened", "snapshot", "restore", self.backup + "x", "--prefix", "a/")


if __name__ == "__main__":
    e2e.main()
