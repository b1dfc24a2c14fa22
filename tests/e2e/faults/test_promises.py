# SPDX-License-Identifier: Apache-2.0
"""
Five nodes with TLS, users, and partitions on their own nodes. Clients write, and watch at every node, while nodes are killed or
lose their power, and partitions are split and merged. The checks are those of the simulator's whole nodes (promises.py).
"""
import os
import pathlib
import unittest
from unittest import mock

from harness import acknowledged, cluster as e2e, disks, groups, promises, secured, users
from harness.rpc import grpc

PARTITIONS = """partitions = ( { name = "a"; to = "b"; },
    { name = "b"; from = "b"; to = "c"; voters = 3; nodes = ("n1", "n2", "n3"); },
    { name = "c"; from = "c"; voters = 3; nodes = ("n3", "n4", "n5"); } );"""
RANGES = [(b"a/", b"d"), (b"a/", b"d"), (b"b/", b"b0"), (b"b/2/", b"b/20"), (b"c/", b"c0"), (b"b/2/", b"c0")]
IDLE = [(b"b/idle", b"b/idlf"), (b"c/idle", b"c/idlf")]
CALL_LIMIT_S = 3


class Promises(unittest.TestCase):
    def setUp(self):
        self.cluster = secured.Cluster(5, heartbeat_ms=100, extra=PARTITIONS)
        self.addCleanup(self.cluster.close)
        self.app = self.cluster.client_files("app")
        self.disks, self.writers, self.streams, self.strangers = {}, [], [], []

    # ---- the cluster and its clients

    def give_disks(self):
        if os.geteuid() != 0:
            self.skipTest("mounting a file system needs root")
        for node in self.cluster:
            disk = self.disks[node.name] = disks.Disk(f"{self.cluster.directory}.{node.name}", journal=True)
            self.addCleanup(disk.close)
            self.addCleanup(node.close)
            node.data_dir = os.path.join(disk.place, "data")

    def start(self):
        for node in self.cluster:
            self.cluster.configure(node, client_certificates="accept")
        self.cluster.start()
        self.root = users.User(self.cluster["n3"].client_address, credentials=self.cluster.root.credentials())
        self.addCleanup(self.root.close)
        for name in ("root", "app", "guest"):
            self.root.add(name)
        for prefix in ("a", "b", "c"):
            self.root.grant("app", prefix)
        self.root.auth("AuthEnable")
        groups.at_rest(self.cluster["n3"])

    def without_user(self, address):
        ca = pathlib.Path(self.app.ca).read_bytes()
        return users.User(address, credentials=grpc.ssl_channel_credentials(ca), timeout_s=CALL_LIMIT_S)

    def by_certificate(self, address):
        return users.User(address, credentials=self.app.credentials(), timeout_s=CALL_LIMIT_S)

    def by_password(self, address):
        client = self.without_user(address)
        users.refusal(client.log_in, "app")  # without a token its calls fail, and it goes to the next node
        return client

    def begin(self, client):
        client.start()
        self.addCleanup(client.end)
        return client

    def write(self, *prefixes):
        writer = acknowledged.Writer(list(self.cluster), len(self.writers), prefixes, 0.05, self.by_password)
        self.writers.append(self.begin(writer))
        return writer

    def watch(self, node, ranges, asks_progress):
        stream = self.begin(promises.Watchers(self.by_certificate, node, ranges, asks_progress))
        e2e.wait_until(lambda: all(w.begun for w in stream.watchers), f"the watchers at {node.name} are created")
        return stream

    def load(self):
        for node in self.cluster:
            node.client.range("a")  # it has applied AuthEnable
            self.strangers.append(self.begin(promises.Stranger(self.without_user, node)))
            self.streams += [self.watch(node, RANGES, asks_progress) for asks_progress in (True, False)]
        for prefixes in (["b/1/"], ["b/2/"], ["c/"], ["a/", "b/2/"], ["b/1/", "b/2/", "c/"]):
            self.write(*prefixes)
        self.goes_on("the start")

    def goes_on(self, what):
        for writer in self.writers:
            if not writer.ended.is_set():
                writer.wait_for_more()
        e2e.say(f"    after {what}: {sum(len(w.acknowledged) for w in self.writers)} writes acknowledged")

    def stored(self):
        return e2e.wait_until(lambda: self.root.range("a", "d"), "all keys are read").kvs

    def check_writes(self):
        for writer in self.writers:
            writer.end()
        self.cluster.wait_healthy()
        for writer in self.writers:
            writer.check(self.root)

    def check(self):
        self.check_writes()
        stored = self.stored()
        for stream in self.streams:
            stream.check(stored)
            self.assertTrue(stream.notes > 0 or not stream.asks_progress)
        for stranger in self.strangers:
            stranger.check()
        self.cluster.check_logs()

    # ---- faults

    def leader_of(self, name):
        return self.cluster[e2e.wait_until(lambda: groups.partitions(self.cluster["n3"])[name].leader, f"{name} has a leader")]

    def restart(self, node):
        node.kill9()
        node.start()
        node.wait_healthy()

    def cut_power(self, nodes):
        for node in nodes:
            self.disks[node.name].cut_power()
        for node in nodes:
            node.kill9()
            self.disks[node.name].restore_power()
        for node in nodes:
            node.start()

    def revoke_past(self, node):
        """The node is frozen while a right is taken away, and finds calls that need it when it goes on."""
        with self.without_user(node.client_address) as guest:
            guest.timeout_s = e2e.LIMIT_S
            self.root.grant("guest", "d")
            e2e.wait_until(lambda: guest.log_in("guest").put("d", "v"), "the guest writes")
            node.pause()
            e2e.wait_until(lambda: self.root.range("a"), "group 0 has a leader")
            e2e.wait_until(lambda: "not granted" in (users.refusal(self.root.revoke, "guest", "d") or "not granted"), "it is revoked")
            calls = [guest.begin("/etcdserverpb.KV/Put", guest.rpc.PutRequest(key=b"d"), guest.rpc.PutResponse),
                     guest.begin("/etcdserverpb.KV/Range", guest.rpc.RangeRequest(key=b"d"), guest.rpc.RangeResponse)]
            node.resume()
            self.assertNotIn(None, [users.refusal(call.result) for call in calls])
        self.assertEqual(e2e.wait_until(lambda: self.root.range("d"), "it is read").kvs[0].value, b"v")

    def compact_and_end_a_host(self):
        """Idle watchers at nodes without a replica are far below the compaction, but have missed nothing."""
        idle = [self.watch(self.cluster[name], IDLE, False) for name in ("n1", "n4")]
        self.goes_on("new watchers")
        revision = self.root.range("a").header.revision
        e2e.wait_until(lambda: all(w.through >= revision for s in self.streams for w in s.watchers), "all watchers are past it")
        self.root.call("/etcdserverpb.KV/Compact", self.root.rpc.CompactionRequest(revision=revision), self.root.rpc.CompactionResponse)
        for name in ("n2", "n5", "n3"):
            self.restart(self.cluster[name])
        for stream in idle:
            e2e.wait_until(lambda: self.root.put(IDLE[0][0] + stream.node.name.encode(), "v"), "an idle key is written")
            e2e.wait_until(lambda: self.root.put(IDLE[1][0] + stream.node.name.encode(), "v"), "an idle key is written")
        stored = self.stored()
        for stream in idle:
            stream.check(stored)
            stream.end()

    def lose_partition_c(self):
        """Transactions that began before are over: a lost decider is the case that two-phase commit cannot avoid."""
        for writer in self.writers:
            if len(writer.prefixes) > 1:
                writer.end()
        e2e.wait_until(lambda: all(self.root.put(key, "v") for key in "abc"), "no transaction holds a partition")
        dead = [self.cluster["n4"], self.cluster["n5"]]
        for node in dead:
            node.kill9()
        for node in self.cluster.running():
            e2e.wait_until(lambda: not node.healthy(), f"{node.name} is not healthy")
        crossing = self.write("b/1/", "c/")
        for _ in range(2):
            before = len(crossing.errors)
            e2e.wait_until(lambda: len(crossing.errors) > before + 1, "a transaction with keys of c fails")
            self.writers[0].wait_for_more()
        self.assertEqual(crossing.acknowledged, [])
        for node in dead:
            node.start()
        self.cluster.wait_healthy()

    # ---- tests

    def test_kills_splits_and_merges(self):
        self.start()
        self.load()
        self.compact_and_end_a_host()
        self.goes_on("a compaction and three kills")
        for fields in (groups.SPLIT, groups.MOVE, groups.MERGE):
            victim = self.leader_of("b")
            version = groups.change(self.cluster["n4"], **fields)
            self.restart(victim)
            groups.at_rest(self.cluster["n4"], version)
            self.goes_on(f"{fields['action']} and a kill")
        self.revoke_past(self.cluster["n5"])
        self.lose_partition_c()
        self.goes_on("the loss of a partition")
        self.check()

    def test_power_cuts(self):
        self.give_disks()
        self.start()
        self.load()
        for fields in (groups.SPLIT, groups.MERGE):
            version = groups.change(self.cluster["n4"], **fields)
            self.cut_power(list(self.cluster))
            groups.at_rest(self.cluster["n4"], version)
            self.goes_on(f"{fields['action']} and a power cut of all")
            self.cut_power([self.leader_of("c"), self.cluster["n1"]])
            self.goes_on("a power cut of two")
        self.check()

    def test_a_power_cut_loses_writes_if_syncs_do_nothing(self):
        self.give_disks()
        self.start()
        for node in self.cluster:
            self.assertEqual(node.terminate(), e2e.EXIT_OK)
        with mock.patch.dict(os.environ, LD_PRELOAD="libeatmydata.so"):
            self.cluster.start()
        self.assertIn("libeatmydata", pathlib.Path(f"/proc/{self.cluster['n1'].pid}/maps").read_text())
        self.write("b/1/", "c/").wait_for_more()
        self.cut_power(list(self.cluster))
        # The kernel may have written some pages by itself. Then the files are torn, and a node ends or a group has no majority.
        lost, torn = "was acknowledged and lost|do not rise|a part of", "ended with exit|is healthy"
        with self.assertRaisesRegex((AssertionError, e2e.NodeEnded), f"{lost}|{torn}") as raised:
            for node in self.cluster:
                node.wait_healthy()  # check_writes would pass over a node that has ended already
            self.check_writes()
        if "is healthy" in str(raised.exception):
            self.assertRegex("".join(node.log_text() for node in self.cluster), "log damaged|files were put back|kv.db is damaged")


if __name__ == "__main__":
    e2e.main()
