# SPDX-License-Identifier: Apache-2.0
"""holdfastctl member add, update, promote and remove, and cluster move-leader, without etcdctl and at any member."""
import json
import re
import unittest

from harness import cluster as e2e, ctl, etcd, groups, secured

SETTINGS = "auth = { bcrypt_cost = 4; }; client = { request_timeout_ms = 60000; };\n"


class Base(unittest.TestCase):
    options = ()

    def run_ctl(self, address, *words):
        return ctl.ctl(address, "--timeout=50s", *self.options, *words)

    def ok(self, address, *words):
        code, out, err = self.run_ctl(address, *words)
        self.assertEqual(code, ctl.OK, f"{words}: {err}")
        return out

    def rejected(self, text, address, *words, code=ctl.REFUSED):
        got, out, err = self.run_ctl(address, *words)
        self.assertEqual((got, out), (code, ""), f"{words}: {err}")
        self.assertIn(text, err)

    def members(self, address):
        return {m["name"]: m for m in json.loads(self.ok(address, "member", "list", "-o", "json"))}

    def move_leader(self, cluster, command, field):
        """Asks one follower to make the other one leader. An election in between makes the attempt start over."""
        def attempt():
            roles = json.loads(self.ok(cluster.endpoints, "status", "-o", "json"))
            entry, target = (m for m in roles if m["role"] == "follower")
            moved = json.loads(self.ok(entry["client"], *command, target[field], "-o", "json"))
            self.assertEqual(moved["to"], target["id"])
            self.assertNotIn(moved["from"], (entry["id"], target["id"]))
            return [m["name"] for m in json.loads(self.ok(target["client"], "status", "-o", "json"))
                    if m["role"] == "leader"] == [target["name"]]

        e2e.wait_until(attempt, "leadership moves to the target")

    def cluster(self, count, kind=e2e.Cluster, extra=""):
        cluster = kind(count, election_timeout_ms=2000, extra=SETTINGS + extra)
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        return cluster


class Members(Base):
    def test_an_announced_node_joins_and_is_promoted_and_removed(self):
        cluster = self.cluster(2, extra='membership = { admit = "declared"; };\n')
        first, second = cluster
        first.write_config([first])
        first.start()
        first.wait_healthy()
        address, url = first.client_address, f"http://{second.peer_address}"
        out = self.ok(address, "member", "add", "n2", "--learner", f"--peer-urls={url}")
        member_id = re.match(r"Member ([0-9a-f]{16}) added to cluster [0-9a-f]{16}\n", out)[1]
        variables = dict(re.findall(r'^ETCD_(\w+)="(.*)"$', out, re.M))
        self.assertEqual(sorted(variables.pop("INITIAL_CLUSTER").split(",")), [f"n1=http://{first.peer_address}", f"n2={url}"])
        self.assertEqual(variables, {"NAME": "n2", "INITIAL_ADVERTISE_PEER_URLS": url, "INITIAL_CLUSTER_STATE": "existing"})

        second.write_config([second], join=[first])
        second.start()
        e2e.wait_until(lambda: "n2" in self.members(address) and second.healthy(), "n2 joins")
        self.assertEqual(self.members(address)["n2"]["id"], member_id)
        self.assertTrue(self.members(address)["n2"]["learner"])
        self.rejected("bad leader transferee", address, "move-leader", "n2")
        e2e.wait_until(lambda: f"Member {member_id} promoted" in self.ok(address, "member", "promote", "n2"), "n2 has caught up")
        self.assertFalse(self.members(address)["n2"]["learner"])
        self.assertIn(f"Member {member_id} removed", self.ok(address, "member", "remove", "n2"))
        self.assertEqual(list(self.members(address)), ["n1"])

    def test_mistakes_change_nothing_and_an_announcement_can_be_withdrawn(self):
        address = self.cluster(1).start().endpoints
        url = f"http://127.0.0.1:{e2e.free_port()}"
        for option in (), ("--peer-urls=127.0.0.1:1",), (f"--peer-urls={url},{url}",), (f"--peer-urls={url}{'x' * 999}",):
            self.rejected("expected --peer-urls with one URL", address, "member", "add", "n2", *option, code=ctl.USAGE)
        self.rejected("URLs are invalid", address, "member", "add", "n2", "--peer-urls=http://127.0.0.1")
        added = json.loads(self.ok(address, "member", "add", "n2", "--learner", "--peer-urls", url, "-o", "json"))
        before = self.members(address)
        self.assertEqual(before[""]["id"], added["id"])
        for word in "", "n2", "0":
            self.rejected("is not a member", address, "member", "remove", word)
        self.rejected("member not found", address, "member", "remove", "abc")
        self.assertEqual(self.members(address), before)
        self.ok(address, "member", "remove", added["id"].lstrip("0"))  # etcdctl prints IDs without leading zeros
        self.assertEqual(list(self.members(address)), ["n1"])

    def test_a_removal_that_would_cost_the_quorum_is_a_definite_failure(self):
        cluster = self.cluster(3).start()
        dead, alive = cluster.followers()
        dead.kill9()
        address = cluster.leader().client_address

        def living():
            members = json.loads(self.ok(address, "cluster", "status", "-o", "json"))["members"]
            return sorted(member["name"] for member in members if member["alive"])

        e2e.wait_until(lambda: living() == sorted(node.name for node in cluster if node is not dead), "the leader misses the dead member")
        self.rejected("not enough started members", address, "member", "remove", alive.name)
        self.assertEqual(len(self.members(address)), 3)

    def test_update_and_remove_at_a_follower(self):
        cluster = self.cluster(3).start()
        entry, moved = cluster.followers()
        self.assertEqual(moved.terminate(), 0)
        peer = f"127.0.0.1:{e2e.free_port()}"
        self.assertIn(" updated in ", self.ok(entry.client_address, "member", "update", moved.name, f"--peer-urls=http://{peer}"))
        self.assertEqual(self.members(entry.client_address)[moved.name]["peer"], peer)
        self.ok(entry.client_address, "member", "remove", moved.name)
        self.assertNotIn(moved.name, self.members(entry.client_address))

    def test_at_etcd(self):
        reference = etcd.Etcd()
        self.addCleanup(reference.close)
        address, peer = reference.address, f"127.0.0.1:{e2e.free_port()}"
        (own,) = self.members(address)
        self.ok(address, "move-leader", own)
        added = json.loads(self.ok(address, "member", "add", "n2", "--learner", f"--peer-urls=http://127.0.0.1:{e2e.free_port()}",
                                   "-o", "json"))
        self.ok(address, "member", "update", added["id"], f"--peer-urls=http://{peer}")
        self.assertEqual(self.members(address)[""]["peer"], peer)
        self.ok(address, "member", "remove", added["id"])
        self.assertEqual(list(self.members(address)), [own])


class MoveLeader(Base):
    def test_by_name_and_by_id_at_a_follower(self):
        cluster = self.cluster(3).start()
        self.move_leader(cluster, ("cluster", "move-leader"), "name")
        self.move_leader(cluster, ("move-leader",), "id")
        self.rejected("is not a member", cluster.endpoints, "move-leader", "n9")

    def test_without_a_leader(self):
        cluster = self.cluster(3).start()
        for name in "n2", "n3":
            cluster[name].kill9()
        e2e.wait_until(lambda: cluster["n1"].client.status().leader == 0, "n1 knows no leader")
        self.rejected("knows no leader", cluster["n1"].client_address, "move-leader", "n1")

    def test_with_partitions(self):
        cluster = self.cluster(3, extra=groups.listed(["m"])).start()
        groups.at_rest(cluster["n1"])
        self.move_leader(cluster, ("cluster", "move-leader"), "name")

    def test_with_tls_and_users(self):
        cluster = self.cluster(3, secured.Cluster).start()
        self.options = cluster.root.options
        for line in "user add root --no-password", "user add ann --no-password", "auth enable":
            self.ok(cluster.endpoints, *line.split())
        self.move_leader(cluster, ("cluster", "move-leader"), "name")
        url = f"--peer-urls=https://127.0.0.1:{e2e.free_port()}"
        added = json.loads(self.ok(cluster.endpoints, "member", "add", "n4", "--learner", url, "-o", "json"))
        self.options = cluster.client_files("ann").options
        for words in (("move-leader", "n1"), ("member", "add", "n5", url), ("member", "update", "n1", url),
                      ("member", "promote", added["id"]), ("member", "remove", added["id"])):
            self.rejected("permission denied", cluster.endpoints, *words)
        self.options = cluster.root.options
        self.ok(cluster.endpoints, "member", "remove", added["id"])


if __name__ == "__main__":
    e2e.main()
