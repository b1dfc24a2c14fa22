# SPDX-License-Identifier: Apache-2.0
"""
Clients that behave like gRPC and etcd's Go client (repeating.py), at real nodes that die, stop, are removed and return.
One call makes at most one revision (trap 51), and no watch ends while a majority lives.
"""
import json
import re
import signal
import unittest

from harness import cluster as e2e, repeating, rpc, watching

CONNECTIONS = 100
REMOVALS_MAX = 10


class Repeats(unittest.TestCase):
    def start(self, count=3, **settings):
        self.cluster = e2e.Cluster(count, **settings)
        self.addCleanup(self.cluster.close)
        self.writers, self.watchers = [], []
        return self.cluster

    def begin(self, clients, client):
        clients.append(client)
        client.start()
        self.addCleanup(client.end)

    def load(self, nodes):
        for i in range(len(nodes)):
            rotated = nodes[i:] + nodes[:i]
            self.begin(self.writers, repeating.Writer(rotated, b"k/writer%d/" % i))
            self.begin(self.watchers, repeating.Watcher(rotated, b"k/"))
        self.goes_on()

    def goes_on(self):
        for writer in self.writers:
            writer.wait_for_more()

    def check(self, crowds=()):
        for writer in self.writers:
            writer.end()
        stored = e2e.wait_until(lambda: self.cluster["n1"].client.prefix("k/"), "all keys are read").kvs
        self.assertEqual([kv.key for kv in stored if kv.version != 1], [], "these puts were carried out twice")
        keys = {kv.key for kv in stored}
        self.assertEqual([key for client in [*self.writers, *crowds] for key in client.acknowledged if key not in keys], [])
        for watcher in self.watchers:
            watcher.wait_for(max(kv.mod_revision for kv in stored))
            self.assertEqual(watcher.gave_up, [])
            self.assertEqual(keys - set(watcher.events), set(), "the watcher has missed these keys")
            self.assertEqual(set(watcher.events.values()), {1})
        self.cluster.check_logs()

    def roles(self):
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", self.cluster["n1"].client_address, "cluster", "status", "-o", "json"])
        self.assertEqual(code, 0, err)
        return {member["name"]: member["role"] for member in json.loads(out)["members"]}

    def test_a_node_returns_after_its_removal(self):
        """It ends its connections when it hears of the removal, and soon carries out writes again."""
        cluster = self.start(4, extra="membership = { voters = 3; remove_after_s = 1; };")
        *voters, standby = cluster
        for node in voters:
            node.write_config(voters)
        standby.write_config([standby], join=voters)
        cluster.start()
        self.load(voters)
        crowds = []
        while len(crowds) < REMOVALS_MAX and sum(crowd.repeated > 0 for crowd in crowds) < 3:
            standby.wait_healthy()
            crowd = repeating.Crowd(standby, voters[0], b"k/crowd%d/" % len(crowds), CONNECTIONS)
            standby.pause()
            e2e.wait_until(lambda: standby.name not in self.roles(), "the silent standby is removed")
            for _ in range(repeating.CALLS_MAX // 4):  # the node is still reading these when it hears of its removal
                crowd.put_on_each()
            standby.resume()
            while crowd.put_on_each():
                pass
            e2e.wait_until(lambda: standby.name in self.roles(), "the standby has joined again")
            crowd.end()
            crowds.append(crowd)
        e2e.say(f"    puts that a GOAWAY has disowned: {[crowd.repeated for crowd in crowds]}")
        self.check(crowds)

    def test_kills_stops_and_idle_timeouts(self):
        cluster = self.start(election_timeout_ms=2000, heartbeat_ms=100, extra="client = { idle_timeout_s = 1; };").start()
        self.load(list(cluster))
        crowds = []
        for how in (signal.SIGKILL, signal.SIGTERM, signal.SIGKILL, None):
            node = cluster.leader()
            other = next(n for n in cluster if n is not node)
            crowd = repeating.Crowd(node, other, b"k/crowd%d/" % len(crowds), CONNECTIONS // 5)
            if how is None:
                e2e.wait_until(lambda: any(link.goes_away for link in crowd.read()), "a connection is idle", every_s=0)
            else:
                node.signal(how)
            while crowd.put_on_each():
                pass
            if how is not None:
                node.wait()
                self.goes_on()
                node.start()
                node.wait_healthy()
            crowd.end()
            crowds.append(crowd)
            self.goes_on()
        self.check(crowds)

    def test_calls_wait_for_an_election(self):
        """The election lasts until the test lets the second voter go on."""
        cluster = self.start(election_timeout_ms=20000, heartbeat_ms=100).start()
        leader = cluster.leader()
        asked, frozen = cluster.followers()
        frozen.pause()
        leader.kill9()
        e2e.wait_until(lambda: asked.client.status().leader == 0, "the node knows no leader")
        stream = watching.Stream(asked.client, repeating.HAS_LEADER)
        self.addCleanup(stream.close)
        stream.send_create("k", start_revision=1)
        request = rpc.proto("rpc").PutRequest(key=b"k", value=b"v").SerializeToString()
        put = asked.client.channel.unary_unary("/etcdserverpb.KV/Put").future(request, metadata=repeating.HAS_LEADER)
        for method in ("Watch", "Put"):
            started = rf'\ngrpc_server_started_total.*grpc_method="{method}".* 1\n'
            e2e.wait_until(lambda: re.search(started, e2e.http_get(asked.client_address, "/metrics")[1]), f"{method} has arrived")
        frozen.resume()
        self.assertTrue(stream.take().created)
        put.result(e2e.LIMIT_S)
        self.assertEqual(stream.take_events(1)[0].kv.value, b"v")


if __name__ == "__main__":
    e2e.main()
