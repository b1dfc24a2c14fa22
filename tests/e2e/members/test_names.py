# SPDX-License-Identifier: Apache-2.0
"""
Nodes that are known by name, each on a host of its own (network namespaces), with a real name server: one moves, all
move at once, the name server is dead, frozen or late, and a node finds its cluster by SRV records.
"""
import re
import unittest

from harness import clones, cluster as e2e, netns, pace

WHY_NOT = netns.why_not()

# The promise, and room for a machine that is much slower than ours.
BACK_S = 5
SLOW = 4


@unittest.skipIf(WHY_NOT, WHY_NOT)
class Names(unittest.TestCase):
    """The promised times are for the default timeouts."""

    count = 3
    services = ()

    def setUp(self):
        self.network = netns.Network(self.services)
        self.addCleanup(self.network.close)
        for i in range(self.count):
            self.network.add_host(f"n{i + 1}", f"10.77.1.{i + 1}")
        kind = type("HostNodeHere", (netns.HostNode,), {"network": self.network})
        plain, e2e.Node = e2e.Node, kind
        try:
            self.cluster = e2e.Cluster(self.count, election_timeout_ms=1000, heartbeat_ms=100)
        finally:
            e2e.Node = plain
        self.addCleanup(self.cluster.close)

    def started(self):
        self.network.names_start()
        self.cluster.start()
        return self.cluster

    def finish(self):
        self.cluster.check_logs()
        self.cluster.stop()

    def put_through(self, node, key):
        """A write through this node, which all nodes then have."""
        e2e.wait_until(lambda: node.client.put(key, node.name, timeout_s=5), f"a write through {node.name}")
        self.cluster.wait_equal_revision()

    def soon(self, condition, what):
        """The condition holds within the promised time."""
        with pace.Pace() as machine:
            took_s = netns.timed(condition, what)
        e2e.say(f"    {what}: {took_s:.2f} s")
        machine.check(self, took_s, BACK_S * SLOW, what)

    # ---- addresses change --------------------------------------------------------------------------

    def test_one_comes_back_elsewhere(self):
        """Killed, and started again under its name at another address."""
        self.started()
        for node in (self.cluster.followers()[0], self.cluster.leader()):
            node.kill9()
            self.network.move(node.name, self.network.hosts[node.name].replace("10.77.1.", "10.77.2."))
            self.network.names_follow()
            node.start()
            self.soon(node.healthy, f"{node.name} back at another address")
            self.put_through(node, "back")
        self.finish()

    def test_one_moves_while_it_runs(self):
        """The process continues, but its connections break."""
        self.started()
        node = self.cluster.followers()[0]
        node.drop_client()
        self.network.move(node.name, "10.77.3.9")
        self.network.names_follow()
        self.soon(node.healthy, f"{node.name} moved while running")
        self.put_through(node, "moved")
        self.finish()

    def test_all_move_at_once(self):
        self.started()
        self.put_through(self.cluster["n1"], "before")
        for node in self.cluster:
            node.drop_client()
            self.network.move(node.name, self.network.hosts[node.name].replace("10.77.1.", "10.77.4."))
        self.network.names_follow()
        took_s = netns.timed(lambda: all(n.healthy() for n in self.cluster), "all are healthy")
        e2e.say(f"    all moved at once: {took_s:.2f} s until all serve again")
        self.put_through(self.cluster["n2"], "after")
        self.finish()

    def test_name_server_lags(self):
        """The name still says the old address when the node is back. It might be a clone, so it waits for DNS."""
        self.started()
        node = self.cluster.followers()[0]
        node.kill9()
        self.network.move(node.name, "10.77.5.9")
        node.start()
        clones.see_waiting(node, (other for other in self.cluster if other is not node))
        self.network.names_follow()
        self.soon(node.healthy, f"{node.name} back as soon as its name is")
        self.put_through(node, "late")
        self.finish()

    def test_a_clone_is_not_taken_for_a_move(self):
        """The clone listens on the same port of another host, while its original is down and another member restarts."""
        n1, n2, _ = self.started()
        members = clones.members(n2)
        self.network.add_host("n1c", "10.77.6.1")
        clone = clones.clone_of(self, n1)
        clones.start_and_see_rejected(clone, n1)
        e2e.wait_until(lambda: clone.log_text().count("is a clone") >= 2, "both members have told the clone")
        n1.kill9()
        n2.kill9()
        n2.start()
        self.put_through(n2, "without n1")
        n1.start()
        self.put_through(n1, "with n1")
        self.assertEqual(clones.members(n1), members)
        self.assertNotIn("receiving from peer", clone.log_text())
        self.finish()

    def test_a_clone_that_boots_while_its_original_is_off_has_no_vote(self):
        """With the clone's vote, n1 would acknowledge a write that n2 and n3 never hear of."""
        n1, n2, n3 = self.started()
        members = clones.members(n1)
        self.network.add_host("n3c", "10.77.6.3")
        clone = clones.clone_of(self, n3)
        for node in self.cluster:
            node.terminate()
        clone.start()
        n1.start()
        clones.see_waiting(clone, [n1])
        for node in (clone, n1):
            node.wait_log("majority lost")
        self.assertNotIn("receiving from peer", clone.log_text())
        self.assertIn("n3 connects from 10.77.6.3, but does not answer at its peer address",
                      e2e.run([e2e.HOLDFASTCTL, "-e", n1.client_address, "--timeout=3s", "doctor"])[1])
        n2.start()
        n3.start()
        self.put_through(n3, "with n3")
        self.assertEqual(clones.members(n3), members)
        self.finish()

    def test_a_name_that_is_given_to_a_clone_is_taken_from_its_original(self):
        """Open connections must not keep the original a voter while new ones reach the clone."""
        n1, n2, n3 = self.started()
        self.network.add_host("n3c", "10.77.6.3")
        clone = clones.clone_of(self, n3)
        clones.start_and_see_rejected(clone, n3)
        self.network.hosts["n3"] = "10.77.6.3"
        self.network.names_follow()
        for node in (n1, n2):
            node.wait_log("connected to peer peer=n3 remote=10.77.6.3:")

    # ---- the name server fails ---------------------------------------------------------------------

    def test_name_server_is_dead_at_the_start(self):
        for node in self.cluster:
            node.start()
        for node in self.cluster:
            node.wait_log("peer unreachable")
        self.network.names_start()
        self.cluster.wait_healthy()
        self.finish()

    def test_listening_on_a_name(self):
        """It waits for the name server with a warning, and SIGTERM ends the waiting."""
        one = self.cluster["n1"]
        for node in self.cluster:
            node.write_config(listen_host=f"{node.name}.{netns.DOMAIN}")
            node.start()
        one.wait_log("waiting for name servers")
        self.assertEqual(one.terminate(), e2e.EXIT_OK)
        one.start()
        self.network.names_start()
        self.cluster.wait_healthy()
        self.assertLessEqual(one.log_text().count("waiting for name servers address="), 2)  # once per start
        self.finish()

    def test_name_server_fails_while_it_is_needed(self):
        """Dead, then frozen: running nodes reconnect, a restarted one waits, and messages are not repeated."""
        self.started()
        for freeze in (False, True):
            if freeze:
                self.network.names_freeze()
            else:
                self.network.names_stop()
            node = self.cluster.followers()[0]
            others = [other for other in self.cluster if other is not node]
            answer = re.compile(f"(connected to|refused by) peer peer={node.name} ")  # it rejects callers once its own dial fails
            before = [len(answer.findall(other.log_text())) for other in others]
            node.kill9()
            node.start()
            e2e.wait_until(lambda: all(len(answer.findall(other.log_text())) > count for other, count in zip(others, before)),
                           "the running nodes reach it at its last known address")
            e2e.wait_until(lambda: others[0].client.put("without names", "v", timeout_s=5), "a write without names")
            self.network.names_stop()
            self.network.names_start()
            self.soon(node.healthy, f"{node.name} back after the name server was {'frozen' if freeze else 'dead'}")
            self.put_through(node, f"with names {freeze}")
        for node in self.cluster:
            self.assertLess(node.log_text().count("name cannot be resolved"), 20)
        self.finish()


@unittest.skipIf(WHY_NOT, WHY_NOT)
class Discovery(Names):
    """n1 founds; n2 and n3 know nothing but the name of the records, which name a dead host first."""

    services = ("gone", "n1", "n2", "n3")

    def test_join_by_srv(self):
        one, two, three = self.cluster
        one.write_config(members=[one], extra="bootstrap = true;\n")
        for node in (two, three):
            node.write_config(members=[node], extra=f'discovery_srv = "_holdfast._tcp.{netns.DOMAIN}";\n')
            node.start()
        two.wait_log("discovery failed")  # no name server answers yet
        self.network.names_start()
        two.wait_log("discovered ")
        one.start()
        one.wait_healthy()
        for node in (two, three):
            node.wait_log("joining the cluster")
        self.cluster.wait_healthy()
        self.put_through(one, "found")
        two.kill9()
        two.start()
        two.wait_healthy()
        self.finish()


for _inherited in [n for n in dir(Names) if n.startswith("test_")]:
    setattr(Discovery, _inherited, None)  # unittest runs them once

if __name__ == "__main__":
    e2e.main()
