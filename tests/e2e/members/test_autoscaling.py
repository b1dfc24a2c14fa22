# SPDX-License-Identifier: Apache-2.0
"""Members that come and go: removal and return, `cluster leave`, leader priority, and partitions with `replicas`."""
import glob
import os
import pathlib
import re

from harness import acknowledged, cluster as e2e, groups, growing, puts, rpc


class Removal(growing.GrowingTest):
    def test_a_silent_member_goes_and_returns_as_itself(self):
        self.begin()
        self.assertEqual(self.status()["wish"]["remove_after_s"], 3600)
        n4 = self.join()
        n4.wait_healthy()
        own_id = self.members()["n4"]["id"]
        self.refused("TIME: expected a second or more", "cluster", "remove-after", "0s")
        self.ctl("cluster", "remove-after", "1s")
        n4.kill9()
        self.wait("n4 is removed", lambda: "n4" not in self.members())
        self.ctl("put", "meanwhile", "v")
        n4.start()
        n4.wait_healthy()
        self.assertEqual(self.members()["n4"]["id"], own_id)
        self.assertEqual(n4.client.range("meanwhile", serializable=True).count, 1)

    def test_leave_hands_over_votes_and_replicas(self):
        self.begin(growing.automatic(["m"]))
        n1, n2, _ = self.cluster
        self.refused("is not a member", "cluster", "leave", "n9")
        self.refused("expected the NAME of a member", "cluster", "leave")
        n4 = self.join()
        self.wait("n4 has settled", lambda: self.settled(n4))
        self.assertIn("n1 has left", self.ctl("--node-config", n1.config_path, "cluster", "leave"))
        n1.kill9()
        self.assertEqual({name: m["role"] for name, m in self.members().items()}, dict.fromkeys(("n2", "n3", "n4"), "voter"))
        self.wait("the rest has settled", lambda: self.settled(n2))
        n2.kill9()
        self.wait("the check tells that a voter is missing", lambda: not self.settled(n4))
        self.refused("n3 stays a member", "cluster", "leave", "n3")
        for key in "az":
            self.wait("both partitions survive it", lambda: n4.client.put(key, "v"))

    def test_no_relayed_write_fails_when_its_server_leaves(self):
        """n1 has no replica, and relays to the partition's leader. No member can take that vote, so `leave` has no move to wait for."""
        self.cluster = e2e.Cluster(5, election_timeout_ms=1000, extra="""membership = { voters = 5; };
            partitions = ( { name = "all"; voters = 3; nodes = ("n3", "n4", "n5"); } );""")
        self.addCleanup(self.cluster.close)
        n1 = self.cluster.start()["n1"]
        groups.at_rest(n1)
        with puts.Puts([n1]) as load:
            server = re.findall(r"requests go to another node .*member=(\w+)", n1.log_text())[-1]
            self.ctl("cluster", "leave", next(n.name for n in self.cluster if n.client.status().header.member_id == int(server, 16)))
            load.wait_for_more()

    def test_a_member_with_priority_0_hands_over(self):
        self.begin(growing.automatic(["g", "m"]))
        modest = self.cluster.leader()
        self.assertEqual(modest.terminate(), 0)
        path = pathlib.Path(modest.config_path)
        path.write_text(path.read_text().replace(f'name = "{modest.name}";', f'name = "{modest.name}"; leader_priority = 0; zone = "far";'))
        modest.start()
        self.wait("the cluster knows it", lambda: [self.members()[modest.name][key] for key in ("leader_priority", "zone")] == [0, "far"])
        self.assertIn("the loss of zone far", self.ctl("cluster", "status"))
        messages = rpc.proto("rpc")
        request = messages.MoveLeaderRequest(targetID=modest.client.status().header.member_id)
        self.wait("the lead is moved to it", lambda: self.cluster.leader().client.call(
            "/etcdserverpb.Maintenance/MoveLeader", request, messages.MoveLeaderResponse))
        self.wait("it hands over", lambda: self.cluster.leader() is not modest)


class Replicas(growing.GrowingTest):
    def test_replicas_spread_over_new_members_unless_paused(self):
        self.begin(growing.automatic(["m"]))
        writers = [acknowledged.Writer(list(self.cluster), i, prefixes) for i, prefixes in enumerate((["a/"], ["a/", "z/"]))]
        for writer in writers:
            writer.start()
            self.addCleanup(writer.end)
        self.wait("there is nothing to do", lambda: "no replica has to move" in self.ctl("cluster", "plan"))
        self.ctl("cluster", "pause")
        new = [self.join() for _ in range(3)]
        self.wait("the plan has three moves", lambda: self.ctl("cluster", "plan").count("to even out the load") == 3)
        self.assertEqual(self.replicas(), ["n1", "n1", "n2", "n2", "n3", "n3"])
        self.ctl("cluster", "resume")
        self.wait("each member has one replica", lambda: self.replicas() == list(self.cluster.nodes))
        self.wait("and only its files", lambda: all(len(glob.glob(n.data_dir + "/group-*/kv.db")) == 2 for n in self.cluster))
        self.assertEqual(sum(n.log_text().count("autopilot moves a partition") for n in self.cluster), 3)
        for writer in writers:
            writer.wait_for_more()
            writer.end()
            writer.check(new[0].client)

    def test_a_file_without_members_changes_the_rest_and_keeps_splits(self):
        self.begin(growing.automatic([]))
        self.wait("the split", lambda: self.run_ctl("partition", "split", "m", "--name", "upper")[0] == 0)
        path = pathlib.Path(self.cluster.directory, "all.conf")
        text = 'cluster = "test"; discovery_dns = "kv.example.org"; expect = 3; ' + growing.automatic([])
        path.write_text(text)
        self.assertIn("merge upper into p0", self.ctl("cluster", "plan", "-f", str(path)))
        path.write_text(text.replace("replicas = 3", "replicas = 1") +
                        "kv = { split_bytes = 1073741824; }; membership = { heal_after_s = 9; remove_after_s = 99; };")
        self.ctl("cluster", "apply", "-f", str(path))
        self.assertEqual([self.status()["wish"][key] for key in ("heal_after_s", "remove_after_s")], [9, 99])
        self.assertEqual({name: p.voters for name, p in groups.partitions(self.cluster["n1"]).items()}, {"p0": 1, "upper": 1})
        self.assertEqual(len(self.members()), 3)
        self.assertIn("nothing to do", self.ctl("cluster", "plan", "-f", str(path)))

    def test_the_keys_leave_group_0_and_survive_a_backup(self):
        self.begin()
        n1 = self.cluster["n1"]
        lease = self.ctl("-o", "json", "lease", "grant", "600")
        self.ctl("put", "k", "v")
        self.refused("--replicas: expected 1, 3, 5 or 7", "partition", "move", "main", "--replicas", "2")
        self.ctl("partition", "move", "main", "--replicas", "3")
        self.ctl("partition", "split", "m", "--name", "upper")
        self.assertEqual([(p.automatic, p.group != 0) for p in groups.at_rest(n1).partitions], [(True, True)] * 2)
        self.ctl("put", "z", "w")
        backup = os.path.join(self.cluster.directory, "backup")
        self.ctl("snapshot", "save", backup)

        alone = e2e.Cluster(1, name="again")
        self.addCleanup(alone.close)
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", backup, "-f", alone["n1"].config_path])
        self.assertEqual(code, 0, out + err)
        self.cluster = alone.start()
        self.assertEqual([(kv.key, kv.value) for kv in alone["n1"].client.range(b"\0", b"\0").kvs], [(b"k", b"v"), (b"z", b"w")])
        self.assertIn(self.ctl("lease", "list").split()[-1], lease)
        self.join(), self.join()
        self.wait("the replicas follow the new members", lambda: self.replicas() == ["n1", "n1", "n2", "n2", "n3", "n3"])


if __name__ == "__main__":
    e2e.main()
