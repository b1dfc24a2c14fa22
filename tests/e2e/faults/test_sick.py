# SPDX-License-Identifier: Apache-2.0
"""A node with a slow disk or a bad link steps aside, and returns by itself. All settings are the defaults. It needs root."""
import unittest

from harness import cluster as e2e, groups, rpc, users, watching, weather

PROBLEM = weather.why_not()


def readiness(node, path="/readyz/not_degraded"):
    return e2e.http_get(node.client_address, path, e2e.LIMIT_S, node.tls and node.tls.context())[:2]


def measured_links(node):
    return e2e.http_get(node.client_address, "/metrics", e2e.LIMIT_S)[1].count("\nholdfast_link_round_trip_seconds{")


def member_id(node):
    return node.client.status().header.member_id


def wait_put(node, key="k"):
    return e2e.wait_until(lambda: node.client.put(key, "v"), f"{node.name} takes a put")


def write_until_aside(sick, through):
    """A slow disk shows only when there are writes."""
    e2e.wait_until(lambda: through.client.put("k", "v") and weather.STEPS_ASIDE in sick.log_text(), f"{sick.name} steps aside", every_s=0.1)


@unittest.skipIf(PROBLEM, PROBLEM)
class Sick(unittest.TestCase):
    def start(self, cluster):
        """Returns the leader and the other nodes."""
        self.cluster = cluster
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        cluster.start()
        leader = cluster.leader()
        return [leader, *(node for node in cluster if node is not leader)]

    def wait_other_leader(self, sick):
        e2e.wait_until(lambda: self.cluster.leader() is not sick, f"{sick.name} gives up the lead")

    def wait_not_ready(self, node):
        """Returns the text of the answer."""
        def look():
            status, text = readiness(node)
            return status == 503 and "aside" in text and text
        return e2e.wait_until(look, f"{node.name} says that it has stepped aside")

    def check_stepped_aside(self, *nodes):
        self.assertEqual({node.name for node in self.cluster if weather.STEPS_ASIDE in node.log_text()}, {node.name for node in nodes})

    def test_a_leader_with_a_slow_link_hands_over_and_returns(self):
        """This cluster has TLS and users."""
        sick, *others = self.start(weather.SecuredCluster(3))
        with users.User(others[0].client_address, credentials=self.cluster.root.credentials()) as root:
            root.enable().add("app")
        sick.links(delay_ms=100)
        sick.wait_log(weather.STEPS_ASIDE)
        self.wait_other_leader(sick)
        for path in "/readyz", "/readyz/linearizable_read", "/livez", "/health":
            e2e.wait_until(lambda: readiness(sick, path)[0] == 200, f"{sick.name} passes {path}")
        self.assertRegex(self.wait_not_ready(sick), "cannot reach|round trip")
        for node in others:
            e2e.wait_until(lambda: readiness(node)[0] == 200, f"{node.name} is ready")
        with users.User(sick.client_address, credentials=self.cluster.root.credentials()) as app:
            e2e.wait_until(lambda: app.log_in("app").put("app/k", "v"), "a client that knows only the sick node gets in")

        sick.links()
        sick.wait_log(weather.RETURNS)
        e2e.wait_until(lambda: readiness(sick)[0] == 200, f"{sick.name} is ready again")
        self.check_stepped_aside(sick)

    def test_a_partition_whose_leader_is_cut_from_the_sequencer(self):
        """Both nodes still reach the third one, so Raft alone would change no leader."""
        first, *_ = self.start(weather.Cluster(3, weather.PARTITION))
        sick = self.cluster[groups.at_rest(first).partitions[0].leader]
        others = [node for node in self.cluster if node is not sick]
        if sick is first:
            request = first.client.rpc.MoveLeaderRequest(targetID=member_id(others[0]))
            first.client.call("/etcdserverpb.Maintenance/MoveLeader", request, first.client.rpc.MoveLeaderResponse)
        sick.cut([self.cluster.leader()])
        self.wait_not_ready(sick)
        for node in others:
            wait_put(node)
        self.assertNotEqual(groups.partitions(others[0])["main"].leader, sick.name)
        self.check_stepped_aside(sick)

    def test_a_slow_disk_costs_the_lead_and_the_vote(self):
        self.start(weather.Cluster(4, "membership = { voters = 3; };"))
        standby, = e2e.wait_until(lambda: [node for node in self.cluster if node.client.status().isLearner], "one node is a standby")
        sick = self.cluster.leader()
        sick.syncs.take(300)
        write_until_aside(sick, standby)
        self.wait_other_leader(sick)
        e2e.wait_until(lambda: sick.client.status().isLearner and not standby.client.status().isLearner, "the standby gets the vote")
        wait_put(sick)
        self.assertEqual(readiness(sick)[0], 200)
        self.check_stepped_aside(sick)

    def test_a_node_whose_syncs_never_end_serves_its_clients(self):
        """It leads at first, so it cannot even write the term of the next leader."""
        sick, *_ = self.start(weather.Cluster(3))
        stream = watching.Stream(sick.client)
        stream.prefix("k/")
        sick.syncs.take(weather.BLOCKED_MS)
        write_until_aside(sick, sick)
        self.wait_other_leader(sick)
        keys = [b"k/%03d" % i for i in range(100)]
        for key in keys:
            sick.client.put(key, key)
            self.assertEqual(sick.client.range(key).kvs[0].value, key)
        self.assertEqual([event.kv.key for event in stream.take_events(len(keys))], keys)

        sick.kill9()
        sick.syncs.take(weather.CALM_SYNC_MS)
        sick.start()
        sick.wait_healthy()
        self.assertEqual([pair.value for pair in sick.client.prefix("k/").kvs], keys)
        types = rpc.proto("rpc")
        request = types.HashKVRequest(revision=self.cluster.wait_equal_revision())
        hashes = {node.client.call("/etcdserverpb.Maintenance/HashKV", request, types.HashKVResponse).hash for node in self.cluster}
        self.assertEqual(len(hashes), 1)
        self.assertNotIn("damage", sick.log_text())

    def test_if_all_are_slow_nothing_changes_and_elections_succeed(self):
        leader, *others = self.start(weather.Cluster(3))
        term = leader.client.status().raftTerm
        # The others remember fast round trips for three seconds. A node that has never seen one would seem slower than they.
        e2e.wait_until(lambda: all(measured_links(node) == 2 for node in self.cluster), "each node has measured its links")
        for node in self.cluster:
            node.syncs.take(500)
            node.links(self.cluster, delay_ms=30)
        for _ in range(18):  # each waits for a sync, so together they outlast the time in which a sick node steps aside
            leader.client.put("k", "v")
        self.assertEqual([node.client.status().raftTerm for node in self.cluster], [term] * 3)
        self.check_stepped_aside()

        leader.kill9()
        wait_put(others[0])


if __name__ == "__main__":
    e2e.main()
