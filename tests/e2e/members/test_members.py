# SPDX-License-Identifier: Apache-2.0
"""
A cluster that changes while it runs: one node founds, others join; voters are scaled, replaced and removed under
load; the lead moves; nodes are restarted one after the other. Writers go from node to node as clients do, and
what is measured is the longest time in which one of them had no success.
"""
import re
import contextlib
import shutil
import time
import unittest

import grpc

from harness import acknowledged, cluster as e2e, pace, rpc
from harness.clients import shows
from harness.membership import ask, leader_name, members, voters

ETCDCTL = shutil.which("etcdctl")

# No operation fails for more than this outside an unplanned crash of the leader, on a machine that is not busy (pace.py).
GAP_MAX_S = 1.0 * (1 if e2e.BIN.endswith("release") else 8)


def etcdctl(node, *words):
    return e2e.run([ETCDCTL, f"--endpoints={node.client_address}", "--command-timeout=20s", *words])


class WithCluster(unittest.TestCase):
    def cluster_of(self, count, **more):
        cluster = e2e.Cluster(count)
        self.addCleanup(cluster.close)
        started = more.pop("started", count)
        cluster.start_bootstrapped(count=started, **more)
        return cluster

    def wait_voters(self, node, names, limit_s=e2e.LIMIT_S):
        e2e.wait_until(lambda: voters(node) == set(names), f"{sorted(names)} vote", limit_s, 0.1)

    def finish(self, cluster):
        cluster.check_logs()
        cluster.stop()

    @contextlib.contextmanager
    def writing(self, nodes, what):
        """Limits the gap of each writer, so that one that is stuck is not hidden by the others."""
        nodes = list(nodes)
        writers = [acknowledged.Writer(nodes, i, "w", 0.005, lambda address: rpc.Client(address, 0.5), keys=1) for i in range(3)]
        with acknowledged.writing(nodes[0], *writers), pace.Pace() as machine:
            began = time.monotonic()
            yield
            ended = time.monotonic()
        gap = max(writer.longest_gap_s(began, ended) for writer in writers)
        e2e.say(f"  {what}: {sum(len(w.acknowledged) for w in writers)} puts, {sum(len(w.errors) for w in writers)} failed, "
                f"longest gap of a writer {gap * 1000:.0f} ms")
        machine.check(self, gap, GAP_MAX_S, what)


class Growing(WithCluster):
    def test_bootstrap_and_join(self):
        """Part 5: one node creates the cluster, two join by any member's name, and all three become voters by themselves."""
        cluster = self.cluster_of(3)
        self.wait_voters(cluster["n1"], ["n1", "n2", "n3"])
        cluster.wait_healthy()
        cluster["n3"].client.put("a", "1")
        self.assertEqual(cluster["n2"].client.range("a").kvs[0].value, b"1")
        for node in cluster:  # nodes that started before the cluster existed were not refused
            self.assertNotIn("is not in the members list", node.log_text())
        self.finish(cluster)

    def test_join_before_the_founding(self):
        """A node that starts first and should join waits, and no node logs a complaint."""
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        for name in ("n2", "n3", "n1"):
            cluster[name].write_config([cluster[name]], bootstrap=name == "n1",
                                       join=[node for node in cluster if node.name != name] if name != "n1" else ())
            cluster[name].start()
            time.sleep(0.5)  # nothing to wait for: it must not happen
        self.wait_voters(cluster["n1"], ["n1", "n2", "n3"])
        for node in cluster:
            for words in ("peer refused", "refused by peer", "is not in the members list"):
                self.assertNotIn(words, node.log_text())
        self.finish(cluster)

    def test_seeds_rest_in_a_cluster(self):
        """Once there is a log that names the members, `join` leads to nodes that have connections already: a second one to
        the same node would cut the first off at its end, and so on for ever."""
        cluster = self.cluster_of(3)
        self.wait_voters(cluster["n1"], ["n1", "n2", "n3"])
        for node in cluster:  # the usual configuration: all nodes except itself
            self.assertEqual(node.terminate(), 0)
            node.write_config([node], join=[n for n in cluster if n is not node])
        for node in cluster:
            node.start()
        cluster.wait_healthy()
        for i in range(100):
            cluster[f"n{i % 3 + 1}"].client.put("a", str(i))
            time.sleep(0.01)
        for node in cluster:
            lately = node.log_text().rpartition("---- start")[2]
            self.assertEqual(lately.count("peer connection lost"), 0, node.name)
            self.assertLessEqual(lately.count("receiving from peer"), 2, node.name)
        self.finish(cluster)

    def test_scale_by_one_number(self):
        """Part 7: 3 -> 5 -> 3 voters by one command, under load."""
        cluster = self.cluster_of(5, voters=3)
        members_of(cluster, 3)
        with self.writing(cluster, "3 -> 5 -> 3"):
            ask(cluster["n4"], "cluster/wish", set_voters=True, voters=5)
            self.wait_voters(cluster["n1"], ["n1", "n2", "n3", "n4", "n5"])
            ask(cluster["n5"], "cluster/wish", set_voters=True, voters=3)
            e2e.wait_until(lambda: len(voters(cluster["n1"])) == 3, "three vote again", e2e.LIMIT_S, 0.1)
        self.finish(cluster)


def members_of(cluster, count):
    """The voters, once there are `count`. It is not always the same nodes that are ready first."""

    def look():
        now = members(cluster["n1"])
        right = now and len(now) == len(cluster.nodes) and list(now.values()).count("VOTER") == count
        return now if right else None

    return e2e.wait_until(look, f"{count} of {len(cluster.nodes)} vote", e2e.LIMIT_S, 0.1)


class Healing(WithCluster):
    def test_dead_voter_is_replaced(self):
        """Part 7: a standby takes a dead voter's place; the dead one comes back as a standby, or, with its disk
        wiped, as a new member in its stead."""
        cluster = self.cluster_of(4, voters=3, heal_after_s=1)
        first = members_of(cluster, 3)
        standby = next(name for name, role in first.items() if role == "STANDBY")
        leader = e2e.wait_until(lambda: leader_name(cluster), "there is a leader")
        dead = next(name for name, role in first.items() if role == "VOTER" and name != leader)
        alive = [node for node in cluster if node.name != dead]
        with self.writing(alive, "healing"):
            began = time.monotonic()
            cluster[dead].kill9()
            e2e.wait_until(lambda: standby in voters(cluster[leader]) and dead not in voters(cluster[leader]),
                           f"{standby} votes instead of {dead}", e2e.LIMIT_S, 0.1)
            e2e.say(f"  healed {time.monotonic() - began:.1f} s after kill -9, heal_after_s = 1")
        state = ask(cluster[leader])
        self.assertIn(f"replace {dead}", state["autopilot"]["last_change"])

        cluster[dead].start()
        cluster[dead].wait_healthy()
        e2e.wait_until(lambda: (members(cluster[leader]) or {}).get(dead) == "STANDBY", "it is a standby")

        old_id = cluster[dead].client.status().header.member_id
        cluster[dead].kill9()
        cluster[dead].wipe()
        others = [node for node in cluster if node.name != dead]
        cluster[dead].write_config([cluster[dead]], join=others)
        cluster[dead].start()
        cluster[dead].wait_healthy()
        self.assertNotEqual(cluster[dead].client.status().header.member_id, old_id)
        self.assertEqual(len(members(cluster[leader]) or cluster.nodes), 4)
        self.finish(cluster)

    def test_wiped_voter_without_standby(self):
        """Trap 42: it comes back by itself, as a new member in its own place."""
        cluster = self.cluster_of(3, voters=3, heal_after_s=1)
        members_of(cluster, 3)
        leader = e2e.wait_until(lambda: leader_name(cluster), "there is a leader")
        wiped = next(n for n in cluster if n.name != leader)
        wiped.kill9()
        wiped.wipe()
        wiped.write_config([wiped], join=[n for n in cluster if n is not wiped])
        wiped.start()
        self.wait_voters(cluster[leader], ["n1", "n2", "n3"])
        wiped.wait_healthy()
        self.finish(cluster)


class Leading(WithCluster):
    @shows("etcdctl 3.4", "move-leader", "to each member in turn, while clients write")
    def test_move_leader(self):
        cluster = self.cluster_of(3, voters=3)
        members_of(cluster, 3)
        ids = {m["name"]: f"{int(m['id']):x}" for m in ask(cluster["n1"])["members"]}
        leader = e2e.wait_until(lambda: leader_name(cluster), "there is a leader")
        with self.writing(cluster, "move-leader"):
            for name in sorted(ids) * 2:
                if name == leader:
                    continue
                code, _, err = etcdctl(cluster[leader], "move-leader", ids[name])
                self.assertEqual(code, 0, err)
                e2e.wait_until(lambda: leader_name(cluster) == name, f"{name} leads")
                leader = name
                time.sleep(0.2)
        follower = next(n for n in cluster if n.name != leader)
        with self.assertRaises(grpc.RpcError) as refused:
            request = follower.client.rpc.MoveLeaderRequest(targetID=int(ids[follower.name], 16))
            follower.client.call("/etcdserverpb.Maintenance/MoveLeader", request,
                                 follower.client.rpc.MoveLeaderResponse)
        self.assertEqual(refused.exception.details(), "etcdserver: not leader")
        self.finish(cluster)

    def test_rolling_restart(self):
        """Part 4: SIGTERM to one after the other, the leader hands over first."""
        cluster = self.cluster_of(3, voters=3)
        members_of(cluster, 3)
        with self.writing(cluster, "rolling restart"):
            for name in ("n1", "n2", "n3"):
                self.assertEqual(cluster[name].terminate(), 0)
                cluster[name].start()
                cluster[name].wait_healthy()
        self.assertTrue(any("leadership handed over" in n.log_text() for n in cluster))
        self.finish(cluster)

    def test_the_leader_is_removed(self):
        """Part 2: it removes itself; then it says so and takes no client any more."""
        cluster = self.cluster_of(4, voters=3)
        members_of(cluster, 3)
        leader = e2e.wait_until(lambda: leader_name(cluster), "there is a leader")
        rest = [n for n in cluster if n.name != leader]
        own_id = f"{cluster[leader].client.status().header.member_id:x}"
        with self.writing(rest, "removal of the leader"):
            code, _, err = etcdctl(rest[0], "member", "remove", own_id)
            self.assertEqual(code, 0, err)
            self.wait_voters(rest[0], [n.name for n in rest])
        cluster[leader].wait_log("removed from the cluster")
        with self.assertRaises(grpc.RpcError) as refused:
            cluster[leader].client.put("a", "1", timeout_s=20)
        self.assertEqual(refused.exception.code(), grpc.StatusCode.UNAVAILABLE)
        with self.assertRaises(ConnectionRefusedError):
            cluster[leader].listening()
        self.finish(cluster)


class Addresses(WithCluster):
    def test_client_address_changes(self):
        """A follower and the leader get another client address in their own files: the list of members says it everywhere."""
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        cluster.start()
        for node in (cluster.followers()[0], cluster.leader()):
            self.assertEqual(node.terminate(), 0)
            node.client_port = e2e.free_port()
            node.write_config()
            node.start()
            node.wait_healthy()
            for asked in cluster:
                e2e.wait_until(lambda: {m.name: m.clientURLs[0] for m in asked.client.members().members}[node.name] ==
                               f"http://{node.client_address}", f"{asked.name} names the address of {node.name}")
        self.finish(cluster)


class EtcdctlMembers(WithCluster):
    @shows("etcdctl 3.4", "member add, remove, update, promote", "through any node; the added node joins")
    def test_members(self):
        cluster = self.cluster_of(4, voters=3, started=3)
        members_now = e2e.wait_until(lambda: len(voters(cluster["n1"])) == 3, "three vote")
        self.assertTrue(members_now)
        new = cluster["n4"]
        code, out, err = etcdctl(cluster["n2"], "member", "add", "n4", "--learner",
                                 f"--peer-urls=http://{new.peer_address}")
        self.assertEqual(code, 0, err)
        added = re.search(r"Member +([0-9a-f]+) added", out).group(1)
        code, _, err = etcdctl(cluster["n3"], "member", "add", "n5", f"--peer-urls=http://{new.peer_address}")
        self.assertIn("Peer URLs already exists", err)
        self.assertNotEqual(code, 0)
        _, out, _ = etcdctl(cluster["n3"], "member", "list")
        self.assertIn(f"{added}, unstarted, , http://{new.peer_address}, , true", out)
        code, _, err = etcdctl(cluster["n3"], "member", "promote", added)
        self.assertIn("in sync with leader", err)

        new.write_config([new], join=[cluster["n3"]])
        new.start()
        new.wait_healthy()
        e2e.wait_until(lambda: (members(cluster["n1"]) or {}).get("n4") == "STANDBY", "n4 is a standby")
        e2e.wait_until(lambda: etcdctl(cluster["n2"], "member", "promote", added)[0] == 0, "n4 is promoted")
        self.assertEqual(voters(cluster["n1"]), {"n1", "n2", "n3", "n4"})

        own = f"{new.client.status().header.member_id:x}"
        code, _, err = etcdctl(new, "member", "update", own, "--peer-urls=http://127.0.0.1:1")
        self.assertEqual(code, 0, err)
        code, _, err = etcdctl(new, "member", "update", own, f"--peer-urls=http://{new.peer_address}")
        self.assertEqual(code, 0, err)
        code, _, err = etcdctl(cluster["n1"], "member", "remove", own)
        self.assertEqual(code, 0, err)
        code, _, err = etcdctl(cluster["n1"], "member", "remove", own)
        self.assertIn("member not found", err)
        self.wait_voters(cluster["n1"], ["n1", "n2", "n3"])
        self.finish(cluster)


if __name__ == "__main__":
    if ETCDCTL is None:
        raise SystemExit("etcdctl is missing; install the Debian package etcd-client")
    e2e.main()
