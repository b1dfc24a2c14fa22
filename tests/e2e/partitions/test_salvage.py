# SPDX-License-Identifier: Apache-2.0
"""A cluster with partitions has lost its majority for good. The steps of docs/partitions.md bring its keys back."""
import contextlib
import glob
import json
import os
import pathlib
import shutil
import sqlite3
import tempfile
import unittest

from harness import cluster as e2e, ctl, groups
from harness.kv_calls import ALL, call, grant, keys_of, puts

THREE = ('partitions = ( { name = "a"; to = "g"; }, { name = "g"; from = "g"; to = "t"; },'
         '{ name = "t"; from = "t"; nodes = ("n2"); } );')

APART = 'partitions = ( { name = "a"; to = "g"; replicas = 1; }, { name = "g"; from = "g"; to = "t"; replicas = 1; },' \
        '{ name = "t"; from = "t"; replicas = 1; } );'


def remove_log(node):
    for path in glob.glob(f"{node.data_dir}/raft.db*"):
        os.remove(path)


def saved(backup, sql="SELECT c.key, value FROM current c JOIN history USING (change)"):
    with contextlib.closing(sqlite3.connect(f"file:{backup}?immutable=1", uri=True)) as db:
        return dict(db.execute(sql))


class Case(unittest.TestCase):
    def start(self, count, extra):
        cluster = e2e.Cluster(count, extra=extra, election_timeout_ms=2000)
        self.addCleanup(cluster.close)
        return cluster.start(), os.path.join(cluster.directory, "salvaged.db")

    def command(self, node, *words, code=0):
        ended, out, err = e2e.run([e2e.HOLDFASTCTL, *words, "-f", node.config_path])
        self.assertEqual(ended, code, out + err)
        return err if code else out


class Salvage(Case):
    def test_two_nodes_have_all_groups_between_them(self):
        cluster, backup = self.start(3, THREE)
        one, two, three = cluster
        groups.at_rest(one)
        self.assertEqual(ctl.etcdctl(one.client_address, "role", "add", "readers")[0], 0)
        lease = grant(one.client)
        e2e.wait_until(lambda: call(one.client, "KV/Txn", success=puts([b"a", b"h", b"u"], lease=lease)), "all groups are written")
        for key in "ijkl":
            e2e.wait_until(lambda key=key: one.client.put(key, key * 600000), "more than one part is written")
        e2e.wait_until(lambda: one.client.delete("j"), "a key is deleted")
        e2e.wait_until(lambda: [p.here for p in groups.ask(one).partitions] == [True, True, False], "n1 uses its replicas")
        before = list(e2e.wait_until(lambda: one.client.range(*ALL), "n1 has applied everything").kvs)
        self.assertIn("is used by process", self.command(one, "snapshot", "salvage", backup, code=1))
        three.kill9()
        for node in (one, two):
            node.drop_client()
            self.assertEqual(node.terminate(), 0)

        self.assertIn("recovered while it runs", self.command(one, "recover", "--plan", code=1))
        self.assertIn('group-2 does not have the keys from "t" on', self.command(one, "snapshot", "salvage", backup, code=1))
        ranges = json.loads(self.command(one, "snapshot", "salvage", backup, "--force", "-o", "json"))["ranges"]
        self.assertEqual([(r["from"], r["missing"]) for r in ranges], [("", False), ("g", False), ("t", True)])
        shutil.copytree(f"{two.data_dir}/group-2", f"{one.data_dir}/group-2", symlinks=True)
        self.assertIn("File exists", self.command(one, "snapshot", "salvage", backup, code=1))
        os.remove(backup)
        self.assertIn('group 2 has the keys from "t" on', self.command(one, "snapshot", "salvage", backup))

        for node in cluster:
            node.wipe()
        self.command(one, "snapshot", "restore", backup, "--bump-revision", "1000000000")
        cluster.start()
        code, out, err = ctl.ctl(one.client_address, "partition", "apply", "-f", one.config_path)
        self.assertEqual(code, 0, out + err)
        self.assertEqual(list(groups.partitions(one)), list("agt"))
        self.assertEqual(list(e2e.wait_until(lambda: three.client.range(*ALL), "n3 reads").kvs), before)
        self.assertEqual(e2e.wait_until(lambda: keys_of(three.client, lease), "n3 reads the lease"), [b"a", b"h", b"u"])
        self.assertIn("readers", ctl.etcdctl(one.client_address, "role", "list")[1])
        cluster.stop()

    def test_keys_whose_lease_group_0_lacks_are_reported(self):
        cluster, backup = self.start(1, 'partitions = ( { name = "a"; to = "g"; }, { name = "g"; from = "g"; } );')
        one, older = cluster["n1"], os.path.join(cluster.directory, "older")
        e2e.wait_until(lambda: call(one.client, "KV/Txn", success=puts([b"a", b"h"])), "all groups are written")
        one.drop_client()
        self.assertEqual(one.terminate(), 0)
        shutil.copytree(one.group_dir, older, symlinks=True)
        cluster.start()
        lease = grant(one.client)
        e2e.wait_until(lambda: call(one.client, "KV/Txn", success=puts([b"h", b"u"], lease=lease)), "keys have the lease")
        one.drop_client()
        self.assertEqual(one.terminate(), 0)
        shutil.rmtree(one.group_dir)
        os.rename(older, one.group_dir)
        remove_log(one)
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", "salvage", backup, "-f", one.config_path])
        self.assertEqual(code, 0, err)
        self.assertIn("group-0 lacks 1 of the leases", err)

    def test_a_directory_without_a_table_is_refused(self):
        (one,), backup = self.start(1, "")
        self.assertEqual(one.terminate(), 0)
        shutil.rmtree(one.group_dir)
        self.assertIn("has no keys of a cluster", self.command(one, "snapshot", "salvage", backup, code=1))
        self.assertFalse(os.path.exists(backup))


class WholeTransactions(Case):
    """Groups 1 to 3 have the keys before "g", before "t", and the rest. Group 0 has none."""

    def setUp(self):
        (self.node,), self.backup = self.start(1, APART)
        groups.at_rest(self.node)
        self.write("1", "a", "gone", "h", "u")

    def write(self, value, *keys, lease=0):
        operations = [{"request_put": {"key": key.encode(), "value": value.encode(), "lease": lease}} for key in keys]
        return e2e.wait_until(lambda: call(self.node.client, "KV/Txn", success=operations), "a write").header.revision

    def stop(self, kill=False):
        """Returns the keys."""
        keys = {kv.key: kv.value for kv in e2e.wait_until(lambda: self.node.client.range(*ALL), "a read").kvs}
        self.node.drop_client()
        if kill:
            self.node.kill9()
        else:
            self.assertEqual(self.node.terminate(), 0)
        return keys

    def restart(self):
        self.node.start()
        groups.at_rest(self.node)

    def copy_groups(self):
        """Returns a function that puts these copies of groups back."""
        older = tempfile.mkdtemp(dir=self.node.cluster.directory)
        self.stop()
        shutil.copytree(self.node.data_dir, older, symlinks=True, dirs_exist_ok=True)
        self.restart()

        def put_back(*numbers):
            for name in (f"group-{number}" for number in numbers):
                shutil.rmtree(f"{self.node.data_dir}/{name}")
                shutil.copytree(f"{older}/{name}", f"{self.node.data_dir}/{name}", symlinks=True)
        return put_back

    def salvage(self, code=0):
        with contextlib.suppress(FileNotFoundError):
            os.remove(self.backup)
        return self.command(self.node, "snapshot", "salvage", self.backup, code=code)

    def last_op(self, group):
        with contextlib.closing(sqlite3.connect(f"file:{self.node.data_dir}/raft.db?mode=ro", uri=True)) as db:
            return db.execute("SELECT op FROM log_readable WHERE group_id = ? ORDER BY idx DESC", (group,)).fetchone()[0]

    def cut_log(self, group, op):
        """Makes the group's log end before its last entry of this kind."""
        with contextlib.closing(sqlite3.connect(f"{self.node.data_dir}/raft.db")) as db, db:
            db.execute("UPDATE hard_state SET last_log_index = (SELECT max(idx) - 1 FROM log_readable"
                       " WHERE group_id = ?1 AND op = ?2) WHERE group_id = ?1", (group, op))

    def test_a_crash_loses_nothing_and_the_node_starts_as_before(self):
        ended, lease = grant(self.node.client), grant(self.node.client)
        self.write("2", "b", "i", lease=ended)
        self.write("2", "c", "v", lease=lease)
        for number in range(50):
            self.write(str(number), "a", "h", "u")
        call(self.node.client, "Lease/LeaseRevoke", ID=ended)
        keys, files = self.stop(kill=True), [f"{self.node.data_dir}/raft.{name}" for name in ("db", "db-wal", "mark")]
        before = [pathlib.Path(file).read_bytes() for file in files]
        self.assertNotIn("left out", self.salvage())
        self.assertEqual(saved(self.backup), keys)
        self.assertEqual(list(saved(self.backup, "SELECT lease_id, ttl_s FROM leases")), [lease])
        self.assertEqual([pathlib.Path(file).read_bytes() for file in files], before)
        self.restart()
        self.assertEqual(self.stop(), keys)
        self.salvage()
        self.assertEqual(saved(self.backup), keys)

    def test_the_log_brings_older_tables_up_to_date(self):
        for first in range(0, 6000, 100):
            self.write("", *(f"many/{number}" for number in range(first, first + 100)))
        put_back = self.copy_groups()
        self.write("2", "a", "h", "many/new")
        self.node.client.delete("gone", "many0")
        self.write("3", "many/7")
        self.assertEqual(ctl.etcdctl(self.node.client_address, "role", "add", "readers")[0], 0)
        keys = self.stop()
        put_back(0, 1, 2, 3)
        self.assertNotIn("cannot be used", self.salvage())
        self.assertEqual(saved(self.backup), keys)
        self.assertIn("readers", saved(self.backup, "SELECT name, access FROM roles_readable"))

    def test_a_prepared_group_follows_its_decider(self):
        put_back = self.copy_groups()
        self.write("2", "a", "h")
        e2e.wait_until(lambda: self.last_op(1) == "done", "the decider has dropped its record")
        keys = self.stop()
        put_back(1, 2)
        self.cut_log(2, "finish")
        self.cut_log(1, "done")
        self.assertNotIn("left out", self.salvage())
        self.assertEqual(saved(self.backup), keys)
        self.cut_log(1, "decide")
        self.assertNotIn("left out", self.salvage())
        self.assertEqual(saved(self.backup), keys | {b"a": b"1", b"h": b"1"})

    def test_the_partners_of_a_lagging_directory_go_back(self):
        put_back = self.copy_groups()
        self.write("kept", "a")
        torn = self.write("2", "a", "h")
        self.write("3", "a", "b")
        self.node.client.delete("a")
        self.write("unrelated", "u")
        self.stop()
        put_back(2)
        remove_log(self.node)
        plan = self.command(self.node, "snapshot", "salvage", self.backup, "--plan")
        self.assertEqual(("go back" in plan, os.path.exists(self.backup)), (True, False))
        said = self.salvage()
        self.assertIn(f'group 1 has the keys before "g" up to revision {torn - 1}; its later changes are left out', said)
        self.assertLess(said.index(f"go back to revision {torn - 1}"), said.index("Snapshot saved"))
        self.assertEqual(saved(self.backup), {b"a": b"kept", b"gone": b"1", b"h": b"1", b"u": b"unrelated"})

    def test_going_back_leaves_out_the_end_of_a_log(self):
        put_back = self.copy_groups()
        self.write("kept", "a")
        self.write("2", "a", "h")
        self.write("3", "b", "u")
        self.stop()
        put_back(1, 2, 3)
        self.cut_log(2, "prepare")
        self.assertIn("go back", self.salvage())
        self.assertEqual(saved(self.backup), {b"a": b"kept", b"gone": b"1", b"h": b"1", b"u": b"1"})

    def test_a_lease_that_has_ended_in_one_group_ends_in_all(self):
        """Group 0 still has the lease. Group 1 has its end, first in its table and then only in its log."""
        ended, lease = grant(self.node.client), grant(self.node.client)
        self.write("2", "b", "i", lease=ended)
        self.write("2", "c", "j", lease=lease)
        put_back = self.copy_groups()
        call(self.node.client, "Lease/LeaseRevoke", ID=ended)
        keys = self.stop()
        self.cut_log(0, "decide")
        self.cut_log(2, "prepare")
        for numbers in ((0, 2), (1,)):
            put_back(*numbers)
            self.salvage()
            self.assertEqual(saved(self.backup), keys | {b"i": b"2"})
            self.assertEqual(saved(self.backup, "SELECT lease_id, ttl_s = 1 FROM leases"), {ended: True, lease: False})

    def test_a_compacted_cut_is_refused(self):
        put_back = self.copy_groups()
        self.write("2", "a", "h")
        call(self.node.client, "KV/Compact", "Compaction", revision=self.write("3", "a"))
        self.stop()
        put_back(2)
        remove_log(self.node)
        self.assertIn("group 1 has compacted its history", self.salvage(code=1))
        self.assertFalse(os.path.exists(self.backup))

    def test_a_split_that_only_other_groups_know_of(self):
        put_back = self.copy_groups()
        groups.at_rest(self.node, groups.change(self.node, action="SPLIT", at=b"u", name="u"))
        self.write("2", "a", "u")
        keys = self.stop()
        put_back(0, 3)
        self.salvage()
        self.assertEqual(saved(self.backup), keys)
        remove_log(self.node)
        shutil.rmtree(f"{self.node.data_dir}/group-4")
        self.assertIn("go back", self.salvage())
        self.assertEqual(saved(self.backup), keys | {b"a": b"1", b"u": b"1"})

    def test_a_merge_that_only_the_logs_have(self):
        """The target cannot adopt rows that are only in memory, so the keys are saved as of the merge."""
        put_back = self.copy_groups()
        groups.at_rest(self.node, groups.change(self.node, action="MERGE", name="t", other="g"))
        self.write("2", "a", "u")
        keys = self.stop()
        put_back(0)
        self.assertNotIn("go back", self.salvage())
        self.assertEqual(saved(self.backup), keys)
        put_back(2)
        self.assertIn("the end of its log in raft.db cannot be used", self.salvage())
        self.assertEqual(saved(self.backup), keys | {b"a": b"1", b"u": b"1"})


if __name__ == "__main__":
    e2e.main()
