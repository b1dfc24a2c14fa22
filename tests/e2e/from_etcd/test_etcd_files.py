# SPDX-License-Identifier: Apache-2.0
"""
Files of a real etcd go to holdfast, and back. `make test-etcd-files` runs the same with etcd 3.5 to 3.7.
SEED=n chooses other random histories.
"""
import functools
import json
import os
import pathlib
import random
import shutil
import signal
import subprocess

from harness import bolt, cluster as e2e, ctl, etcd, moving, secured as tls, users, watching

SEED = int(os.environ.get("SEED", "1"))
PARTITIONS = ('partitions = ({ name = "low"; to = "b"; }, { name = "middle"; from = "b"; to = "m"; nodes = ("n1"); },'
              ' { name = "high"; from = "m"; });')


def by_partition(seen):
    """A snapshot keeps the order of a partition's events within a revision, but not the order of the partitions."""
    def place(event):
        key, _, _, revision = event[1][:4]
        return revision, key >= b"b", key >= b"m"
    return {name: sorted(value, key=place) if name.startswith("watch") and isinstance(value[0], tuple) else value
            for name, value in seen.items()}


def apart_from_partitions(client):
    """Partitions use up revisions, and change the order of the events within one revision."""
    seen = moving.everything(client) | {"revision": 0}
    return {name: sorted(value) if name.startswith("watch") else value for name, value in seen.items()}


class RoundTrip(moving.MoveTest):
    def round_trip(self, seed, secured, count):
        chance = random.Random(seed)
        old = self.client(self.etcd().address)
        moving.add_users(old, chance, "app")
        if secured:
            old.enable()
        moving.write_history(old, chance, 100)
        wanted = moving.everything(old)
        file = self.save(old)
        status = self.status(file)
        self.assertEqual((status["sha256"], status["revision"], status["keys"]), ("right", wanted["revision"], len(wanted["keys"])))

        node = self.holdfast(file, count=count)
        ours = self.client(node.client_address, secured)
        self.same(moving.everything(ours), wanted)
        self.same(moving.everything(self.client(self.etcd(self.export(ours)).address, secured)), wanted)

        moving.add_users(ours, chance, "later")
        moving.write_history(ours, chance, 60)
        server = self.etcd(self.export(ours))
        back = self.client(server.address, secured)
        self.same(moving.everything(back), moving.everything(ours))
        for client in (ours, back):
            moving.write_history(client, random.Random(f"{seed} again"), 40)
            moving.compact(client, client.put(moving.LAST, "").header.revision)
        back.close()
        server.stop()
        server.start()
        self.same(moving.everything(self.client(server.address, secured)), moving.everything(ours))
        node.cluster.check_logs()

    def test_with_authentication_on_three_nodes(self):
        """E1: the revisions go on. A node that has joined answers."""
        self.round_trip(2 * SEED, True, 3)

    def test_without_authentication(self):
        self.round_trip(2 * SEED + 1, False, 1)

    def test_the_revision_stays_without_any_key(self):
        old = self.client(self.etcd().address)
        for revision in (1, 3):
            ours = self.client(self.holdfast(self.save(old)).client_address)
            back = self.client(self.etcd(self.export(ours)).address)
            for client in (ours, back, old):
                self.assertEqual((moving.pairs(client), client.put("a", "").header.revision), ([], revision + 1))
            moving.compact(old, old.delete("a").header.revision)

    def test_a_long_history_that_is_compacted(self):
        """Each watch is cancelled. holdfast cancels them also if they all begin at once, on one stream."""
        old = self.client(self.etcd().address)
        for _ in range(1000):
            last = old.put(moving.LAST, "").header.revision
        moving.compact(old, last)
        ours = self.client(self.holdfast(self.save(old)).client_address)
        self.same(moving.history(ours), moving.history(old))
        self.same(moving.watched(ours, range(1, last), last), {f"watch {revision}": [last] for revision in range(1, last)})

    def test_large_pages_in_and_a_deep_tree_out(self):
        """etcd keeps the page size of a file. A compaction then shrinks the exported tree of three levels to one leaf."""
        pathlib.Path(self.path("db")).write_bytes(bolt.database(65536, key={}, meta={}, members={}, members_removed={}))
        old = self.client(self.etcd(self.path("db"), restore_flags=["--skip-hash-check"]).address)
        for i in range(10):
            old.ask("KV", "Txn", success=[{"request_put": {"key": b"%d/%d" % (k, i), "value": b"v" * 1500}} for k in range(100)])
        file = self.save(old)
        self.assertEqual(pathlib.Path(file).read_bytes()[24:28], (65536).to_bytes(4, "little"))
        self.snapshot("export", "--etcd", self.path("out"), "--from", file)
        back = self.client(self.etcd(self.path("out")).address)
        self.same(moving.present(back), moving.present(old))
        back.delete(b"\0", b"\0")
        moving.compact(back, back.put("a", "").header.revision)
        self.assertEqual(self.status(self.save(back))["keys"], 1)


class Partitions(moving.MoveTest):
    def there_and_same(self, ours):
        server = self.etcd(self.export(ours))
        back = self.client(server.address, bool(ours.token))
        self.same(by_partition(moving.everything(back)), moving.everything(ours))
        login = ["--user", "root:" + users.password("root")] if ours.token else []
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "compare", ours.address, back.address, *login])
        self.assertEqual(code, 0, out + err)
        return back

    def first_answer(self, client, revision):
        stream = watching.Stream(client, client.metadata)
        self.addCleanup(stream.close)
        stream.create(b"\0", b"\0", start_revision=revision)
        return stream.take()

    def test_round_trip(self):
        """`partition apply` keeps the history, and so does an export. n2 lacks a replica."""
        old = self.client(self.etcd().address)
        moving.add_users(old, random.Random(SEED), "app")
        moving.write_history(old, random.Random(SEED), 60)
        cluster = self.cluster(2, PARTITIONS)
        self.assertIn("partition apply", self.snapshot("restore", self.save(old), "-f", cluster["n1"].config_path))
        code, _, said = ctl.ctl(cluster.start().endpoints, "partition", "apply", "-f", cluster["n1"].config_path)
        self.assertEqual(code, 0, said)
        ours = self.client(cluster["n2"].client_address)
        self.same(apart_from_partitions(ours), apart_from_partitions(old))

        self.there_and_same(ours)
        moving.write_history(ours.enable(), random.Random(f"{SEED} later"), 80)
        self.there_and_same(ours)

        deleted = ours.delete(b"\0", b"\0").header.revision
        moving.compact(ours, deleted)
        back = self.client(self.etcd(self.export(ours)).address, True)
        self.assertCountEqual(self.first_answer(back, deleted).events, self.first_answer(ours, deleted).events)

        cluster["n1"].terminate()
        shutil.copy(os.path.join(cluster["n1"].group_dir, "kv.db"), self.path("group"))
        self.assertIn("one group of a cluster", self.snapshot("export", "--etcd", self.path("out"), "--from", self.path("group"), code=1))

    def test_a_last_revision_without_events(self):
        cluster = self.cluster(2, PARTITIONS).start()
        ours = self.client(cluster["n2"].client_address)
        written = ours.put(moving.LAST, "").header.revision
        self.assertEqual(ctl.ctl(cluster.endpoints, "partition", "split", "x", "--name", "top")[0], 0)
        revision = ours.range("a").header.revision
        self.assertGreater(revision, written)
        back = self.there_and_same(ours)
        self.assertEqual(back.put("a", "").header.revision, revision + 1)
        self.assertEqual([event.kv.key for event in self.first_answer(back, written + 1).events], [b"a"])
        moving.compact(back, revision + 1)

    def test_a_backup_and_the_cluster_restored_from_it_keep_the_history(self):
        ours = self.client(self.cluster(2, PARTITIONS).start()["n2"].client_address)
        moving.write_history(ours, random.Random(SEED), 40)
        backup = self.save(ours)
        self.snapshot("export", "--etcd", self.path("out"), "--from", backup)
        self.same(by_partition(moving.history(self.client(self.etcd(self.path("out")).address))), moving.history(ours))
        restored = self.client(self.holdfast(backup, "--bump-revision", "0").client_address)
        self.same(moving.history(restored) | {"revision": 0}, moving.history(ours) | {"revision": 0})

    def test_a_backup_and_a_cluster_without_history(self):
        """A salvaged file lacks the last deletion, so the export must cancel a watch that would miss it."""
        cluster, backup = self.cluster(1, PARTITIONS).start(), self.path("salvaged")
        ours = self.client(cluster["n1"].client_address)
        moving.write_history(ours, random.Random(SEED), 20)
        deleted = ours.delete(moving.LAST).header.revision
        wanted = moving.present(ours)
        ours.close()
        cluster["n1"].terminate()
        self.snapshot("salvage", backup, "-f", cluster["n1"].config_path)
        self.snapshot("export", "--etcd", self.path("out"), "--from", backup)
        restored = self.client(self.holdfast(backup).client_address)
        for file in (self.path("out"), self.export(restored)):
            back = self.client(self.etcd(file).address)
            self.same(moving.present(back), wanted)
            self.assertGreater(self.first_answer(back, deleted).compact_revision, deleted)
        written = restored.put("a", "").header.revision
        back = self.client(self.etcd(self.export(restored)).address)
        self.assertEqual(back.range("a").header.revision, written)
        self.assertEqual([event.kv.key for event in self.first_answer(back, written).events], [b"a"])

    def test_a_delete_that_is_too_large_for_a_watch(self):
        ours = self.client(self.cluster(2, PARTITIONS + "watch = { response_bytes_max = 1048576; };").start()["n2"].client_address)
        for number in range(12):
            ours.put(f"c{number}" + "k" * 100_000, "")
        deleted = ours.delete("c", "d").header.revision
        self.assertEqual(len(self.first_answer(self.client(self.etcd(self.export(ours)).address), deleted).events), 12)

    def test_the_backup_role_with_tls_and_an_endpoint_that_is_down(self):
        cluster = tls.Cluster(2, extra=PARTITIONS)
        self.addCleanup(cluster.close)
        root = self.enterContext(users.User(cluster.start()["n1"].client_address, credentials=cluster.root.credentials()))
        moving.write_history(root, random.Random(SEED), 40)
        root.add("holdfast-backup")
        root.enable()
        down = f"127.0.0.1:{e2e.free_port()}"
        self.snapshot("export", "--etcd", self.path("out"), "-e", f"{down},{cluster['n2'].client_address}",
                      *cluster.client_files("holdfast-backup").options)
        back = self.client(self.etcd(self.path("out")).address, True)
        self.same(by_partition(moving.history(back)), moving.history(root))


class Endings(moving.MoveTest):
    """The last requests before etcd stops. The database from before them, beside the newer log, is what a killed etcd leaves."""

    def setUp(self):
        super().setUp()
        self.server = self.etcd()
        with users.User(self.server.address) as client:
            for name in ("app", "root"):
                client.add(name)
            self.grant(client, 1)
            client.put("k", "first")
            client.put("k", "v", lease=1)
        self.server.stop()
        shutil.copytree(self.server.data_dir, self.path("before"), copy_function=self.copy_sparse)

    @staticmethod
    def copy_sparse(source, target):
        subprocess.run(["cp", "--sparse=always", source, target], check=True)

    @staticmethod
    def grant(client, lease):
        client.ask("Lease", "LeaseGrant", ID=lease, TTL=3600)

    @staticmethod
    def revoke(client, lease):
        client.ask("Lease", "LeaseRevoke", ID=lease)

    def end_with(self, writes, *requests):
        data = self.server.data_dir
        shutil.rmtree(data)
        shutil.copytree(self.path("before"), data, copy_function=self.copy_sparse)
        self.server.start()
        with users.User(self.server.address) as client:
            for request in requests:
                users.refusal(request, client)
        self.server.stop()
        self.assertNotIn("warning", self.snapshot("status", data))
        shutil.copy(self.path("before/member/snap/db"), data + "/member/snap/db")
        self.assertEqual("may lack the writes" in self.snapshot("status", data, code=int(writes)), writes)

    def test_leases(self):
        grant, revoke = functools.partial(self.grant, lease=2), functools.partial(self.revoke, lease=2)
        self.end_with(False, grant, revoke, revoke, lambda c: self.grant(c, 1), lambda c: c.put("k", "", lease=2))
        self.end_with(True, grant)
        self.end_with(True, grant, lambda c: c.put("k", "", lease=2), revoke)
        self.end_with(True, lambda c: self.revoke(c, 1), lambda c: self.grant(c, 1))

    def test_deletions(self):
        self.end_with(False, lambda c: c.delete("j"), lambda c: c.delete("a", "k"), lambda c: c.delete("l", b"\0"))
        for bounds in (["k"], ["a", "l"], ["a", b"\0"]):
            self.end_with(True, lambda c: c.delete(*bounds))

    def test_transactions(self):
        def txn(branch, *compare, operation=None):
            return lambda c: c.ask("KV", "Txn", compare=compare, **{branch: [operation or {"request_put": {"key": b"new"}}]})
        fields = [("version", 2), ("create_revision", 2), ("mod_revision", 3), ("value", b"v"), ("lease", 1)]
        true = [{"key": b"k", "target": target, name: value} for target, (name, value) in enumerate(fields)]
        false = [c | {"result": result} for c in true for result in ("GREATER", "LESS", "NOT_EQUAL")] + [{"key": b"j", "target": "VALUE"}]
        true += [{"key": b"j", "version": 0}, {"key": b"k", "result": "GREATER", "version": 1},
                 {"key": b"k", "result": "LESS", "version": 3}]
        self.end_with(False, txn("failure", *true), *(txn("success", c, true[0]) for c in false))
        self.end_with(True, txn("success", *true))
        self.end_with(True, txn("failure", false[0], operation={"request_delete_range": {"key": b"k"}}))
        self.end_with(True, txn("success", {"key": b"a", "range_end": b"z", "version": 2}))
        self.end_with(True, txn("success", operation={"request_txn": {"success": [{"request_put": {"key": b"new"}}]}}))

    def test_users(self):
        self.end_with(False, lambda c: c.add("app"), lambda c: c.auth("RoleAdd", name="app"))
        self.end_with(True, lambda c: c.auth("UserAdd", name="new", password="new"))
        self.end_with(True, lambda c: c.auth("RoleAdd", name="new"))
        self.end_with(True, lambda c: c.auth("AuthEnable"))
        self.server.start()
        self.server.stop()
        shutil.copytree(self.server.data_dir, self.path("before"), copy_function=self.copy_sparse, dirs_exist_ok=True)
        self.end_with(False, lambda c: c.put("k", ""), lambda c: c.log_in("app").put("k", ""))
        self.end_with(True, lambda c: c.log_in("app").put("app/k", ""))


class Options(moving.MoveTest):
    def setUp(self):
        super().setUp()
        self.server = self.etcd(flags=["--backend-batch-interval", "1h"])
        self.old = self.client(self.server.address)
        for key in ("a/1", "a/1", "b/1"):
            self.old.put(key, "old")
        self.file = self.save(self.old)

    def test_plan_bump_and_prefix(self):
        node = self.cluster()["n1"]
        self.assertIn("a snapshot of etcd: its SHA-256", self.snapshot("restore", self.file, "-f", node.config_path, "--plan"))
        self.assertFalse(os.path.exists(node.group_dir))
        ours = self.client(self.holdfast(self.file, "--bump-revision", "1000").client_address)
        self.assertIn("compacted", users.refusal(ours.range, "a/1", revision=4))
        exported = self.export(ours)
        self.assertEqual(json.loads(etcd.snapshot_tool(moving.PROGRAMS, "status", exported, "-w", "json"))["revision"], 1004)
        bump = ["--bump-revision", "1000", "--mark-compacted"] if moving.PROGRAMS else []  # etcd 3.4.23 lacks these
        back = self.client(self.etcd(exported, restore_flags=bump).address)
        status = self.status(self.save(back))
        self.assertEqual((status["revision"], status["keys"]), (2004 if bump else 1004, 2))
        moving.compact(back, back.put("c", "").header.revision)

        ours.delete(b"\0", b"\0")
        self.snapshot("restore", self.file, "--prefix", "a/", "--endpoints", ours.address)
        self.assertEqual([pair[:2] for pair in moving.pairs(ours)], [(b"a/1", b"old")])

    def test_a_restore_on_every_member_gives_one_cluster(self):
        cluster = self.cluster(3)
        one, two, three = cluster
        self.snapshot("restore", self.file, "-f", one.config_path)
        three.write_config(bootstrap=True)
        self.snapshot("restore", self.file, "-f", three.config_path, "--plan")
        three.write_config(members=[three, two, one])
        for node in (two, three):
            self.assertIn("only on n1", self.snapshot("restore", self.file, "-f", node.config_path, code=1))
        self.assertEqual([node.client.put("c", "").header.revision for node in cluster.start()], [5, 6, 7])

    def test_a_data_directory_of_an_etcd_that_runs_was_killed_or_has_stopped(self):
        data, database = self.server.data_dir, self.server.data_dir + "/member/snap/db"
        config = self.cluster()["n1"].config_path
        self.assertIn("etcd is running", self.snapshot("restore", data, "-f", config, "--force", code=1))
        self.old.put("only in the log", "")
        wanted = moving.pairs(self.old)
        self.old.close()
        self.server.stop(signal.SIGKILL)
        for path in (data, data + "/member", database):
            self.assertIn("may lack the writes", self.snapshot("restore", path, "-f", config, code=1))
        self.assertRegex(self.snapshot("restore", data, "-f", config, "--force"), "(?s): 2 keys.*warning: .*may lack the writes")
        self.assertIn("if etcd was killed", self.snapshot("status", shutil.copy(database, self.path("copy"))))

        self.server.start()
        self.server.stop()
        self.assertNotIn("warning", self.snapshot("status", data))
        self.assertEqual(moving.pairs(self.client(self.holdfast(data).client_address)), wanted)
        next(pathlib.Path(data).glob("member/wal/*.wal")).write_bytes(b"damaged log")
        self.assertIn("cannot be read", self.snapshot("status", data, code=1))

    def test_the_exported_file_is_private_and_whole(self):
        ours = self.client(self.holdfast(self.file).client_address)
        ours.add("app")
        out = pathlib.Path(self.export(ours.enable()))
        whole, backup = out.read_bytes(), self.save(ours)
        self.assertEqual(out.stat().st_mode & 0o777, 0o600)
        offline = [e2e.HOLDFASTCTL, "snapshot", "export", "--from", backup, "--etcd"]
        self.assertEqual(subprocess.run([*offline, "-"], capture_output=True, check=True).stdout, whole)
        self.assertIn("cannot be written", e2e.run(["sh", "-c", 'trap "" XFSZ; ulimit -f 8; exec "$@"', "sh", *offline, str(out)])[2])
        for code, text, *words in ((1, "permission denied", "--endpoints", ours.address, "--user", "app:" + users.password("app")),
                                   (1, "is a snapshot of etcd", "--endpoints", self.old.address),
                                   (1, "cannot be opened", "--from", self.path("none")), (64, "the same file", "--from", str(out))):
            self.assertIn(text, self.snapshot("export", "--etcd", str(out), *words, code=code))
        self.assertEqual((out.read_bytes(), os.path.exists(f"{out}.part")), (whole, False))
        self.assertIn("expected --etcd FILE", self.snapshot("export", code=64))

    def test_the_backup_role_exports_a_compacted_cluster(self):
        ours = self.client(self.holdfast(self.file).client_address)
        ours.add("holdfast-backup")
        moving.compact(ours.enable(), 4)
        self.assertIn("revision 4,", self.snapshot("export", "--etcd", self.path("out"), "-e", ours.address,
                                                   "--user", "holdfast-backup:" + users.password("holdfast-backup")))


if __name__ == "__main__":
    e2e.main()
