# SPDX-License-Identifier: Apache-2.0
"""Restores of a partitioned cluster: writes wait for a second replica, and a store that fits on no node is loaded in a
second step. test_spread_restore_large.py does the same on small disks."""
import json
import os
import pathlib
import struct
import unittest

from harness import archive, cluster as e2e, ctl, groups, rpc, secured, spreading, users, watching
from harness.kv_calls import ALL, call, grant, keys_of, puts, refusal

THREE = ('partitions = ( { name = "a"; to = "h"; }, { name = "h"; from = "h"; to = "p"; replicas = 3; },'
         '{ name = "p"; from = "p"; replicas = 3; } );')
NOT_REPLICATED = "the restored data is not replicated yet"


def fill(client):
    """Keys with history, tails of values, deletions and a lease in each partition. Returns the lease."""
    lease = grant(client)
    for size in (2100, 1500, 2050):
        call(client, "KV/Txn", success=puts([b"%c%d" % (first, i) for first in b"ahp" for i in range(30)], os.urandom(size)))
    client.delete("h2", "h3")
    call(client, "KV/Txn", success=puts([b"a/leased", b"h/leased", b"p/leased"], lease=lease))
    for i in range(4):
        client.put(f"p/large{i}", os.urandom(1500000))
    return lease


class Restores(unittest.TestCase):
    def keep(self, cluster):
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        return cluster

    def saved(self, extra=THREE):
        """A wiped cluster, the snapshot of it, and its keys."""
        cluster = self.keep(e2e.Cluster(3, extra=extra)).start()
        self.lease = fill(cluster["n1"].client)
        keys, path = archive.dump(cluster["n1"].client), spreading.save(cluster, "backup.db")
        spreading.lose_all(cluster)
        return cluster, path, keys

    def check_loaded(self, cluster, keys):
        for node in cluster:
            e2e.wait_until(lambda node=node: archive.dump(node.client) == keys, f"{node.name} has the keys")
        client = cluster["n2"].client
        self.assertEqual(keys_of(client, self.lease), [b"a/leased", b"h/leased", b"p/leased"])
        stream = watching.Stream(client)
        self.addCleanup(stream.close)
        stream.create("h", "i", start_revision=max(key[3] for key in keys) + 1)
        self.assertGreater(stream.take().compact_revision, 0)
        call(client, "Lease/LeaseRevoke", ID=self.lease)
        self.assertEqual(client.range(*ALL, count_only=True).count, len(keys) - 3)
        for words in (["partition", "merge", "h", "p"], ["check"], ["snapshot", "save", os.path.join(cluster.directory, "again.db")]):
            code, out, err = ctl.ctl(cluster.endpoints, *words)
            self.assertEqual(code, 0, out + err)

    def check_bad_requests(self, node):
        messages, p = rpc.proto("holdfast"), groups.partitions(node)["p"]

        def load(**fields):
            request = messages.LoadPartitionRequest(**{"group": p.group, "revision": p.awaited_revision} | fields)
            return node.client.call("/holdfast.v1.Cluster/LoadPartition", request, messages.LoadPartitionResponse)

        def row(key, deleted=False):
            return struct.pack("<6Q?I", 1 << 20, 1, 1, 0, 0, 0, deleted, len(key)) + key + bytes(4)
        e2e.wait_until(load, "the partition tells its position")
        for fields in ({"group": 0}, {"group": 99}, {"revision": p.awaited_revision + 1}):
            self.assertIn("does not await", refusal(load, **fields))
        for fields in ({"rows": b"?"}, {"rows": row(b"a")}, {"rows": row(b"p", deleted=True)},
                       {"through": (p.awaited_revision + 1) << 20}):
            self.assertTrue(refusal(load, **{"through": 1 << 20} | fields), fields)
        self.assertEqual((load().position, load().complete), (0, False))

    def test_writes_wait_for_a_second_replica(self):
        cluster, path, keys = self.saved(THREE.replace('to = "p"; replicas = 3', 'to = "p"; replicas = 1'))
        one = cluster["n1"]
        self.assertIn("rejected until", spreading.must(one, "snapshot", "restore", path))
        one.start()
        e2e.wait_until(lambda: archive.dump(one.client) == keys, "the restored node serves reads")
        one.client.put("h", "its partition has a single replica")
        for write in (lambda: one.client.put("a", "v"), lambda: one.client.delete("h", "q"), lambda: grant(one.client),
                      lambda: call(one.client, "KV/Txn", success=puts([b"h", b"p"]))):
            self.assertIn(NOT_REPLICATED, refusal(write))
        self.assertIn(NOT_REPLICATED, ctl.ctl(one.client_address, "doctor")[1])
        self.assertIn(NOT_REPLICATED, e2e.http_get(one.client_address, "/health")[1])
        for name in ("n2", "n3"):
            cluster[name].start()
        one.wait_healthy()
        one.client.put("p", "v")
        self.assertGreater(len(groups.partitions(one)["p"].voting), 1)
        e2e.wait_until(lambda: one.client.put("a", "v", lease=grant(one.client)), "all writes are accepted")

    def test_an_operator_with_one_machine_accepts_a_single_copy(self):
        cluster, path, _ = self.saved()
        one = cluster["n1"]
        spreading.must(one, "snapshot", "restore", path)
        one.start()
        e2e.wait_until(lambda: "holdfastctl cluster scale 1" in refusal(one.client.put, "p", "v"), "the error names the command")
        code, _, err = ctl.ctl(one.client_address, "cluster", "scale", "1")
        self.assertEqual(code, 0, err)
        e2e.wait_until(lambda: call(one.client, "KV/Txn", success=puts([b"a", b"h", b"p"])), "writes are accepted")

    def test_a_snapshot_is_loaded_in_a_second_step(self):
        cluster = self.keep(e2e.Cluster(3, extra=THREE)).start()
        one = cluster["n1"]
        older = spreading.save(cluster, "older.db")
        self.lease = fill(one.client)
        keys, ending = archive.dump(one.client), grant(one.client)
        call(one.client, "KV/Txn", success=puts([b"a/ends", b"p/ends"], lease=ending))
        path = spreading.save(cluster, "backup.db")
        spreading.lose_all(cluster)

        with spreading.without_room(one):
            self.assertIn("loaded in a second step", spreading.must(one, "snapshot", "restore", path, "--plan"))
            self.assertIn("rerun this command", spreading.must(one, "snapshot", "restore", path))
        one.start()
        e2e.wait_until(lambda: all(p.awaited_revision for p in groups.ask(one).partitions), "the partitions await the backup")
        self.assertIn("awaits another snapshot", spreading.run(one, "snapshot", "restore", older)[2])
        self.assertIn("Nothing was changed", spreading.must(one, "snapshot", "restore", path, "--plan"))
        load = ctl.Running([e2e.HOLDFASTCTL, "snapshot", "restore", path, "-f", one.config_path])
        self.addCleanup(load.close)
        load.wait_err("waiting for the partitions to be placed")
        load.close()

        for name in ("n2", "n3"):
            cluster[name].start()
        e2e.wait_until(lambda: call(one.client, "Lease/LeaseRevoke", ID=ending), "a lease ends before its keys are loaded")
        self.assertIn("awaits its keys", ctl.ctl(one.client_address, "partition", "split", "q")[2])
        self.assertIn("waits to be loaded", refusal(one.client.range, "p"))
        self.assertNotEqual(ctl.ctl(one.client_address, "snapshot", "save", path + ".empty")[0], 0)
        self.check_bad_requests(one)
        self.assertTrue(json.loads(spreading.must(one, "snapshot", "restore", path, "-o", "json"))["done"])
        self.check_loaded(cluster, keys)
        self.assertRegex(spreading.run(one, "snapshot", "restore", path)[2], "nothing left to load\n.*is used by process")

    def test_an_archive_is_loaded_in_a_second_step(self):
        cluster = self.keep(archive.Archived(3, extra=THREE))
        cluster.start()
        one = cluster["n1"]
        call(one.client, "KV/Txn", success=puts([b"a0", b"h20", b"h/kept", b"p/kept"]))  # for the full backup
        cluster.start_service(one)
        cluster.wait_archived()
        self.lease = fill(one.client)
        keys = archive.dump(one.client)
        cluster.wait_archived(one.client.put("p/too late", "v").header.revision)
        cluster.stop_services()
        spreading.lose_all(cluster)

        words = ["backup", "restore", "--rev", str(max(key[3] for key in keys))]
        with spreading.without_room(one):
            first = json.loads(spreading.must(one, *words, "-o", "json"))
        self.assertEqual((first["needs_load"], first["keys"]), (True, len(keys)))
        for node in cluster:
            node.start()
        e2e.wait_until(lambda: groups.ask(one), "the restored node runs")
        cluster.start_service(one)  # it must not archive the empty partitions
        e2e.wait_until(lambda: "awaits revision" in spreading.run(one, "backup", "restore", "--rev", "2")[2], "another point is refused")
        spreading.must(one, *words)
        self.check_loaded(cluster, keys)
        cluster.wait_archived(one.client.put("p/later", "v").header.revision)
        code, out, err = cluster.backup("verify")
        self.assertEqual(code, 0, out + err)

    def test_a_load_after_a_restore_at_bootstrap_uses_the_root_password_file(self):
        old = self.keep(archive.Archived(1, extra=THREE)).start_all()
        old.wait_archived(old["n1"].client.put("p", "kept").header.revision)
        old.stop_services()
        password = pathlib.Path(old.directory, "password")
        password.write_text(users.password("root"), encoding="ascii")
        password.chmod(0o600)
        cluster = self.keep(e2e.Cluster(3, name="new", extra=f'backup = {{ restore_from = "{old.archive}"; }};'
                                                             f'auth = {{ root_password_file = "{password}"; }};'))
        one = cluster["n1"]
        with spreading.without_room(one):
            for node in cluster:
                node.start()
            one.wait_log("loaded in a second step")
            one.wait_log("rerun this command")
            one.terminate()
        one.start()
        e2e.wait_until(cluster["n2"].listening, "n2 has joined")
        e2e.wait_until(lambda: spreading.must(cluster["n2"], "backup", "restore", "--archive", str(old.archive)), "the keys are loaded")
        with users.User(one.client_address) as root:
            self.assertEqual(e2e.wait_until(lambda: root.log_in("root").range("p"), "a read").kvs[0].value, b"kept")

    def test_a_load_with_tls_and_users(self):
        cluster = self.keep(secured.Cluster(3, extra=THREE)).start()
        one, path = cluster["n1"], os.path.join(cluster.directory, "backup.db")
        one.client.put("p", "kept")
        with users.User(one.client_address, credentials=cluster.root.credentials()) as root:
            root.add("alice")
            root.enable()
        self.assertEqual(cluster.ctl("snapshot", "save", path)[0], 0)
        spreading.lose_all(cluster)
        with spreading.without_room(one):
            spreading.must(one, "snapshot", "restore", path)
        for node in cluster:
            node.start()
        e2e.wait_until(one.listening, "the restored node runs")
        e2e.wait_until(lambda: "root role" in spreading.run(one, "snapshot", "restore", path, *cluster.client_files("alice").options)[2],
                       "a user is rejected")
        password = pathlib.Path(cluster.directory, "password")
        password.write_text(users.password("root"), encoding="ascii")
        spreading.must(one, "snapshot", "restore", path, "--user", "root", "--password-file", str(password))
        self.assertIn("kept", cluster.ctl("get", "p")[1])


if __name__ == "__main__":
    e2e.main()
