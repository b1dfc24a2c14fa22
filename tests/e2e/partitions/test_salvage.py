# SPDX-License-Identifier: Apache-2.0
"""A cluster with partitions has lost its majority for good. The steps of docs/partitions.md bring its keys back."""
import json
import os
import shutil
import unittest

from harness import cluster as e2e, ctl, groups
from harness.kv_calls import ALL, call, grant, keys_of, puts

THREE = ('partitions = ( { name = "a"; to = "g"; }, { name = "g"; from = "g"; to = "t"; },'
         '{ name = "t"; from = "t"; nodes = ("n2"); } );')


class Salvage(unittest.TestCase):
    def start(self, count, extra):
        cluster = e2e.Cluster(count, extra=extra, election_timeout_ms=2000)
        self.addCleanup(cluster.close)
        return cluster.start(), os.path.join(cluster.directory, "salvaged.db")

    def command(self, node, *words, code=0):
        ended, out, err = e2e.run([e2e.HOLDFASTCTL, *words, "-f", node.config_path])
        self.assertEqual(ended, code, out + err)
        return err if code else out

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

        self.assertIn("snapshot salvage", self.command(one, "recover", "--plan", code=1))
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
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", "salvage", backup, "-f", one.config_path])
        self.assertEqual(code, 0, err)
        self.assertIn("group-0 lacks 1 of the leases", err)

    def test_a_directory_without_a_table_is_refused(self):
        (one,), backup = self.start(1, "")
        self.assertEqual(one.terminate(), 0)
        shutil.rmtree(one.group_dir)
        self.assertIn("has no keys of a cluster", self.command(one, "snapshot", "salvage", backup, code=1))
        self.assertFalse(os.path.exists(backup))


if __name__ == "__main__":
    e2e.main()
