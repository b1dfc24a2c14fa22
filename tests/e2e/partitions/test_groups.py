# SPDX-License-Identifier: Apache-2.0
"""The Raft groups of partitions on real nodes: nodes without a replica, moves, and the commands that change partitions."""
import json
import os
import unittest
import urllib.request

from harness import acknowledged, cluster as e2e, ctl, groups, rpc, watching

FAR = 'partitions = ( { name = "near"; to = "m"; }, { name = "far"; from = "m"; nodes = ("n1"); } );\n'


class GroupsTest(unittest.TestCase):
    def start(self, count, extra):
        # A long election timeout: these tests expect an answer to each call, also on a busy machine.
        self.cluster = e2e.Cluster(count, election_timeout_ms=2000, heartbeat_ms=100, extra=extra)
        self.addCleanup(self.cluster.close)
        for node in self.cluster.start():
            groups.at_rest(node)
        return list(self.cluster)

    def tearDown(self):
        self.cluster.check_logs()
        self.cluster.stop()

    def ok(self, *words):
        code, out, err = ctl.ctl(self.cluster.endpoints, *words)
        self.assertEqual(code, 0, out + err)
        return out

    def refused(self, text, *words, code=1):
        got, out, err = ctl.ctl(self.cluster.endpoints, *words)
        self.assertEqual(got, code, out + err)
        self.assertIn(text, err)

    def wait_files(self, group, names):
        def having():
            return [n.name for n in self.cluster if os.path.exists(os.path.join(n.data_dir, f"group-{group}"))]
        e2e.wait_until(lambda: having() == names, f"only {names} have files of group {group}")


class WithoutReplica(GroupsTest):
    def test_copies_of_an_operator_outlive_their_replica(self):
        folder = os.path.join(self.start(3, FAR)[0].data_dir, "group-1")
        self.wait_files(1, ["n1"])
        copies = ["kv-copy.db", "kv.db.bak", "snapshot-monday.db"]
        for name in copies:
            open(os.path.join(folder, name), "w").close()
        self.ok("partition", "move", "far", "--to", "n2")
        e2e.wait_until(lambda: sorted(os.listdir(folder)) == copies, "only the copies are left")

    def test_a_node_serves_keys_that_it_does_not_have(self):
        one, _, three = self.start(3, FAR)
        self.wait_files(1, ["n1"])
        far = groups.partitions(three)["far"]
        self.assertEqual((far.here, far.leader, list(far.replicas)), (False, "n1", ["n1"]))
        self.assertGreater(far.size_bytes, 0)
        stream = watching.Stream(three.client)
        stream.create("a", "y", prev_kv=True)
        revisions = [three.client.put(key, value).header.revision for key, value in (("a", "1"), ("x", "2"), ("x", "3"))]
        self.assertEqual([(e.kv.mod_revision, e.kv.value, e.prev_kv.value) for e in stream.take_events(3)],
                         list(zip(revisions, (b"1", b"2", b"3"), (b"", b"", b"2"))))
        stream.close()
        for i in range(30):  # more than the window of a session, and an answer in several parts
            three.client.put(f"z{i:02}", bytes([i]) * 100000)
        for first, more in (("a", {}), ("z", {}), ("z", {"serializable": True, "limit": 3}), ("a", {"revision": revisions[1]})):
            here, there = (node.client.range(first, b"\0", **more) for node in (one, three))
            self.assertTrue(here.kvs and (here.count, list(here.kvs)) == (there.count, list(there.kvs)), (first, more))
        self.ok("hash")
        self.assertNotIn('group="1"', e2e.http_get(three.client_address, "/metrics")[1])
        self.assertEqual(three.client.delete("a", b"\0").deleted, 32)

    def test_a_partition_moves_and_returns_under_watchers_and_leases(self):
        nodes = self.start(3, FAR)
        messages = rpc.proto("rpc")
        lease = nodes[2].client.call("/etcdserverpb.Lease/LeaseGrant", messages.LeaseGrantRequest(TTL=3600), messages.LeaseGrantResponse).ID
        nodes[2].client.put("leased", "v", lease=lease)
        nodes[2].client.put("z-leased", "v", lease=lease)
        streams = [watching.Stream(node.client) for node in nodes]
        writers = [acknowledged.Writer(nodes, i, ["x/"]) for i in range(3)]
        for stream in streams:
            stream.prefix("x/")
        with acknowledged.writing(nodes[2], *writers):
            for name in ("n2", "n1"):
                self.assertIn(f"place far on {name}\n", self.ok("partition", "move", "far", "--to", name))
                self.wait_files(1, [name])
                for writer in writers:
                    writer.wait_for_more()
        stored = sorted(nodes[2].client.prefix("x/").kvs, key=lambda kv: kv.mod_revision)
        for stream in streams:
            self.assertEqual([e.kv for e in stream.take_events(len(stored))], stored)
            stream.close()
        e2e.say(f"longest pause {max(w.longest_gap_s() for w in writers):.2f} s; {sum(len(w.errors) for w in writers)} errors")
        self.assertEqual(ctl.ctl(nodes[2].client_address, "lease", "revoke", f"{lease:x}")[0], 0)
        self.assertEqual(nodes[1].client.range("z-leased").count, 0)

    def test_what_would_lose_a_partition_is_refused(self):
        one, two, _ = self.start(3, FAR)
        self.refused("a partition would lose its majority", "member", "remove", "n1")
        self.refused('node "n9" is unknown', "partition", "move", "far", "--to", "n9")
        self.refused("has 3 voters on 2 nodes", "partition", "move", "far", "--to", "n1,n2", "--voters", "3")
        self.refused('"none" does not exist', "partition", "merge", "far", "none")
        self.refused("cannot end", "partition", "merge", "near", "far")
        self.refused("already", "partition", "split", "6d", "--hex")
        self.refused("is there twice", "partition", "split", "x", "--name", "near")
        self.refused("no split or merge", "partition", "cancel")
        self.refused("hexadecimal", "partition", "split", "6", "--hex", code=64)
        self.refused("--to", "partition", "move", "far", "--to", "n1,", code=64)
        self.assertEqual(groups.ask(one).version, 1)
        self.assertEqual(two.terminate(), 0)
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "recover", "--force", "-f", two.config_path])
        self.assertEqual(code, 1)
        self.assertIn("recovered while it runs", err)


class Commands(GroupsTest):
    def test_a_cluster_without_partitions_gets_some_and_gives_them_up(self):
        (one,) = self.start(1, "")
        for key in "aknz":
            one.client.put(key, key)
        before = list(one.client.range("a", b"\0").kvs)
        one.write_config(extra=FAR)
        self.assertIn('split main: the keys from "m" on become far on n1\n', self.ok("partition", "apply", "-f", one.config_path))
        self.assertIn("nothing to do", self.ok("partition", "plan", "-f", one.config_path))
        self.ok("partition", "split", "f", "--lower", "--name", "low")
        listed = json.loads(self.ok("-o", "json", "partition", "list"))["partitions"]
        self.assertEqual([(p["name"], p["group"], p["voting"]) for p in listed],
                         [("low", 2, ["n1"]), ("near", 0, ["n1"]), ("far", 1, ["n1"])])
        self.assertEqual(list(one.client.range("a", b"\0").kvs), before)
        self.ok("partition", "merge", "low", "near")
        request = urllib.request.Request(f"http://{one.client_address}/holdfast/v1/cluster/partitions/change",
                                         json.dumps({"action": "MERGE", "name": "far", "other": "near"}).encode(),
                                         {"Content-Type": "application/json"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=e2e.LIMIT_S) as answer:
            self.assertEqual(len(groups.at_rest(one, int(json.load(answer)["version"])).partitions), 1)
        one.kill9()  # the next start removes the files of the groups that have ended
        one.start()
        self.wait_files(1, [])
        self.wait_files(2, [])
        one.wait_healthy()
        self.assertEqual(list(one.client.range("a", b"\0").kvs), before)

    def test_a_split_to_a_dead_node_can_be_cancelled(self):
        one, _, three = self.start(3, FAR)
        one.client.put("z", "1")
        self.assertEqual(three.terminate(), 0)
        self.refused("the cluster continues", "partition", "split", "x", "--to", "n3", "--wait", "200ms", code=3)
        e2e.wait_until(lambda: "copying" in self.ok("partition", "list"), "the list shows the split")
        self.ok("partition", "cancel")
        self.assertEqual((list(groups.partitions(one)), one.client.range("z").count), (["near", "far"], 1))


if __name__ == "__main__":
    e2e.main()
