# SPDX-License-Identifier: Apache-2.0
"""Compacted keys and values, and old password hashes, are in no snapshot. After defrag they are in no kv.db either."""
import contextlib
import json
import pathlib
import re
import sqlite3
import unittest

from harness import acknowledged, cluster as e2e, groups
from harness.kv_calls import call
from harness.users import User, refusal

SIZES = (30, 500, 2100, 4300, 7000, 8500, 30000)


def files_with(dead, nodes):
    files = [path for node in nodes for path in pathlib.Path(node.data_dir).glob("group-*/kv-*")]
    return [path for path in files if dead.search(path.read_bytes())]


class Purge(unittest.TestCase):
    extra = ""

    def setUp(self):
        self.cluster = e2e.Cluster(3, extra="auth = { bcrypt_cost = 4; };" + self.extra)
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        self.node = self.cluster["n1"]
        self.client = self.enterContext(User(self.node.client_address))
        if self.extra:
            groups.at_rest(self.node, 1)

    def ctl(self, *words, code=0):
        got, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", self.node.client_address, *words])
        self.assertEqual(got, code, out + err)
        return out

    def snapshot(self):
        path = pathlib.Path(self.cluster.directory, "snapshot.db")
        path.unlink(missing_ok=True)
        self.ctl("snapshot", "save", str(path))
        self.ctl("snapshot", "status", str(path))
        return path.read_bytes()

    def bury(self):
        """Returns a pattern for all that is dead after a compaction, and the revision for that."""
        for name in "ann", "bob", "eve":
            self.client.add(name)
        for n in range(140):
            for prefix in "az":
                self.client.put(f"{prefix}/{n}/gone/SECRET", "SECRET" * (SIZES[n % 7] // 6))
                self.client.put(f"{prefix}/{n}/kept", "SECRET" * (SIZES[n % 5] // 6))
                self.client.put(f"{prefix}/{n}/other", "x" * SIZES[n % 3])
        before = self.snapshot()
        self.assertIn(b"SECRET", before)
        hashes = set(re.findall(rb"\$2b\$04\$([./\w]{53})", before))
        self.assertEqual(len(hashes), 3)
        self.client.auth("UserDelete", name="ann")
        self.client.auth("UserDelete", name="eve")
        self.client.auth("UserChangePassword", name="bob", password="another")
        for n in range(140):
            for prefix in "az":
                self.client.delete(f"{prefix}/{n}/gone/SECRET")
                revision = self.client.put(f"{prefix}/{n}/kept", "new").header.revision
        return re.compile(b"|".join([b"SECRET", *map(re.escape, hashes)])), revision

    def test_a_snapshot_needs_neither_physical_nor_defrag(self):
        dead, revision = self.bury()
        self.ctl("compact", str(revision))
        self.assertIsNone(dead.search(self.snapshot()))

    def test_defrag_purges_all_members_while_they_write(self):
        dead, revision = self.bury()
        self.ctl("compact", str(revision), "--physical")
        self.assertTrue(files_with(dead, self.cluster))
        node = self.cluster["n1"]
        with acknowledged.writing(node, acknowledged.Writer([node], 0, "a/busy", 0, keys=1, value_bytes=3000)) as writer:
            answer = json.loads(self.ctl("defrag", "-o", "json"))
        self.assertEqual(writer.errors, [])
        self.assertEqual([member["result"] for member in answer["members"]], ["done"] * 3)
        self.assertEqual(files_with(dead, self.cluster), [])
        self.cluster["n2"].kill9()
        self.cluster["n2"].start()
        self.cluster.wait_healthy()
        self.ctl("hash")
        self.ctl("check")
        self.assertEqual(self.client.prefix("a/", count_only=True).count, 281)

    def move_leader(self):
        target = self.cluster.followers()[-1].client.status().header.member_id
        return call(self.cluster.leader().client, "Maintenance/MoveLeader", targetID=target)

    def test_a_leader_change_does_not_end_a_physical_compaction(self):
        """The lock on kv.db keeps the rows there, so the only true response is a timeout."""
        node = self.cluster.followers()[0]
        old, new = [node.client.put("a", value).header.revision for value in ("old", "new")]
        client = self.enterContext(User(node.client_address))
        with contextlib.closing(sqlite3.connect(f"{node.data_dir}/group-0/kv.db", timeout=e2e.LIMIT_S)) as db:
            db.execute("BEGIN IMMEDIATE")
            request = client.rpc.CompactionRequest(revision=new, physical=True)
            compaction = client.begin("/etcdserverpb.KV/Compact", request, client.rpc.CompactionResponse)
            e2e.wait_until(lambda: "compacted" in (refusal(client.range, "a", revision=old) or ""), "the compaction is applied")
            e2e.wait_until(self.move_leader, "another node leads")
            self.assertIn("request timed out", refusal(compaction.result) or "success")

    def test_defrag_names_a_member_that_it_cannot_reach(self):
        self.cluster["n3"].terminate()
        self.cluster.leader()
        results = {member["name"]: member["result"] for member in json.loads(self.ctl("defrag", "-o", "json", code=1))["members"]}
        self.assertEqual([name for name, result in results.items() if result != "done"], ["n3"])


class PurgeInPartitions(Purge):
    extra = groups.listed(["m"])


class PurgeWithoutAllReplicas(Purge):
    extra = 'partitions = ({ name = "p0"; to = "m"; }, { name = "p1"; from = "m"; nodes = ["n2"]; });'


class PurgeOfALaggingReplica(unittest.TestCase):
    def test_it_waits_for_the_compaction_that_group_0_has(self):
        """n2 misses a compaction. It returns while p1 has no quorum, so it gets p1's compaction only after n3 is back."""
        cluster = e2e.Cluster(5, extra=PurgeWithoutAllReplicas.extra.replace('"n2"', '"n2", "n3", "n4"'))
        self.addCleanup(cluster.close)
        node = cluster.start()["n2"]
        groups.at_rest(node, 1)
        dead = re.compile(b"SECRET")
        node.client.put("z", "SECRET")
        node.client.put("z", "new")
        revision = node.client.put("a", "new").header.revision
        e2e.wait_until(lambda: files_with(dead, [node]), "n2 has flushed the old value")
        node.terminate()

        def compact():
            error = refusal(call, cluster["n1"].client, "KV/Compact", "Compaction", revision=revision)
            return error is None or "has been compacted" in error

        e2e.wait_until(compact, "the other nodes compact")
        cluster["n3"].terminate()
        cluster["n4"].terminate()
        node.start()
        client = self.enterContext(User(node.client_address))
        e2e.wait_until(lambda: "compacted" in (refusal(client.range, "a", revision=1) or ""), "group 0 is compacted at n2")
        defrag = client.begin("/etcdserverpb.Maintenance/Defragment", client.rpc.DefragmentRequest(),
                              client.rpc.DefragmentResponse)
        node.wait_log("kv.db defragmented")
        self.assertTrue(files_with(dead, [node]))
        cluster["n3"].start()
        defrag.result()
        self.assertEqual(files_with(dead, [node]), [])


if __name__ == "__main__":
    e2e.main()
