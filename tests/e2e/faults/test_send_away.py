# SPDX-License-Identifier: Apache-2.0
"""
A degraded node fails no request that it can serve. The clients are etcdctl and Python's gRPC without retries. They all
have the same address, as behind a load balancer.
"""
import json
import os
import re
import subprocess
import unittest

from harness import acknowledged, clients, cluster as e2e, disks, rpc, secured

MIB = 1 << 20
EXCEEDED = "etcdserver: mvcc: database space exceeded"
IN_A_ROW = 30  # so many answers show which nodes a client uses
# etcdctl reconnects and reopens its watch concurrently, so a single watch may choose the degraded node again.
MOVABLE_WATCHES = 8
WATCHERS_MAX = 100


def next_members(writer):
    """The members that answer the next puts."""
    return {write.header.member_id for write in writer.wait_for_more(IN_A_ROW)}


def watchers_at(node):
    return int(re.search(r"\netcd_debugging_mvcc_watcher_total (\d+)", e2e.http_get(node.client_address, "/metrics")[1])[1])


def watches_moved_by(node):
    text = e2e.http_get(node.client_address, "/metrics")[1]
    return sum(map(int, re.findall(r'\ngrpc_server_handled_total\S*"Watch"\S*"Unavailable"} (\d+)', text)))


def sends_away(node, context=None):
    text = e2e.http_get(node.client_address, "/metrics", e2e.LIMIT_S, context)[1]
    return re.search(r"\nholdfast_sends_clients_away\S* 1\n", text)


def wait_until_it_sends_away(node, context=None):
    e2e.wait_until(lambda: sends_away(node, context), f"{node.name} sends clients away")


class SendAway(unittest.TestCase):
    def write(self, nodes, prefix):
        """Through one channel that uses all the nodes, and never sends a put again by itself."""
        client = rpc.Client("ipv4:" + ",".join(node.client_address for node in nodes), e2e.LIMIT_S,
                            more_options=[("grpc.lb_policy_name", "round_robin"), ("grpc.enable_retries", 0)])
        writer = acknowledged.Writer(acknowledged.Route(client), 0, prefix, 0.01)
        writer.start()
        self.addCleanup(writer.end)
        return writer

    def watch(self, endpoints):
        watcher = clients.Running(["etcdctl", "--endpoints", endpoints, "watch", "--prefix", "--rev=1", "k/"])
        self.addCleanup(watcher.close)
        watcher.wait_lines(1)
        return watcher

    def mount_small_disk(self, node):
        os.mkdir(node.data_dir)
        code, _, err = e2e.run(["mount", "-t", "tmpfs", "-o", f"size={64 * MIB}", "holdfast-test", node.data_dir])
        if code != 0:
            self.skipTest(f"no tmpfs can be mounted: {err.strip()}")
        self.addCleanup(subprocess.run, ["umount", "-l", node.data_dir], timeout=e2e.LIMIT_S, check=False)

    def test_no_request_fails_at_a_node_that_is_short_of_space(self):
        cluster = e2e.Cluster(3, extra=f"store = {{ reserve_bytes = {MIB}; low_space_bytes = {32 * MIB}; }};")
        self.addCleanup(cluster.close)
        sick = cluster["n3"]
        self.mount_small_disk(sick)
        cluster.start()
        sick_id = sick.client.status().header.member_id
        with_all, with_one = self.write(cluster, "k/all/"), self.write([sick], "k/one/")
        watchers = [self.watch(sick.client_address)]
        while watchers_at(sick) < 1 + MOVABLE_WATCHES:  # etcdctl chooses one of its endpoints
            self.assertLess(len(watchers), WATCHERS_MAX)
            watchers.append(self.watch(cluster.endpoints))
        e2e.wait_until(lambda: sick_id in next_members(with_all), "the client uses all nodes")

        disks.fill(sick.data_dir, 24 * MIB)
        wait_until_it_sends_away(sick)
        self.assertIn(sick_id, next_members(with_all))
        for endpoints in [cluster.endpoints, sick.client_address] * 5:
            for words in ["put", "other", "v"], ["get", "other"]:
                secured.must("etcdctl", f"--dial-timeout={e2e.LIMIT_S}s", f"--command-timeout={e2e.LIMIT_S}s",
                             "--endpoints", endpoints, *words)
        self.assertEqual(next_members(with_one), {sick_id})
        e2e.wait_until(lambda: watches_moved_by(sick) == 1 + MOVABLE_WATCHES, "the node has closed each of its watches once")
        e2e.wait_until(lambda: sum(map(watchers_at, cluster)) == len(watchers), "all watches are open again")
        self.assertLess(watchers_at(sick), 1 + MOVABLE_WATCHES, "no watch has left the node")

        disks.empty(sick.data_dir)
        e2e.wait_until(lambda: not sends_away(sick), "the node stops shedding clients")
        e2e.wait_until(lambda: sick_id in next_members(with_all), "the recovered node serves the client")
        for writer in with_all, with_one:
            writer.end()
            self.assertLessEqual(set(writer.errors), {EXCEEDED})  # until the node has stepped aside
            self.assertEqual(writer.check(cluster["n1"].client), len(writer.acknowledged))
        stored = sorted(cluster["n1"].client.prefix("k/").kvs, key=lambda kv: kv.mod_revision)
        keys = [kv.key.decode() for kv in stored]
        for watcher in watchers:
            self.assertEqual(watcher.wait_lines(3 * len(keys)).split("\n")[1::3], keys)
            self.assertEqual(watcher.err, "")
        cluster.check_logs()

    def test_tls_and_users(self):
        cluster = secured.Cluster(3)
        self.addCleanup(cluster.close)
        sick = cluster["n3"]
        cluster.extra = f"store = {{ low_space_bytes = {1 << 40}L; }};"
        cluster.configure(sick)
        for node in cluster:
            node.start()
        for node in cluster["n1"], cluster["n2"]:
            node.wait_healthy()
        wait_until_it_sends_away(sick, cluster.root.context())

        def etcdctl(nodes, *words):
            endpoints = ",".join(f"https://{node.client_address}" for node in nodes)
            return secured.must("etcdctl", f"--dial-timeout={e2e.LIMIT_S}s", f"--command-timeout={e2e.LIMIT_S}s",
                                "--endpoints", endpoints, *cluster.root.options, *words)

        e2e.wait_until(lambda: cluster["n1"].client.put("k", ""), "writes are accepted")
        etcdctl([sick], "user", "add", "root:secret")
        etcdctl([sick], "auth", "enable")
        for version, nodes in enumerate([[sick], cluster, cluster, cluster], 2):
            etcdctl(nodes, "--user=root:secret", "put", "k", "v")
            answer = json.loads(etcdctl(nodes, "--user=root:secret", "get", "k", "-w", "json"))
            self.assertEqual(answer["kvs"][0]["version"], version)

    def test_nodes_without_a_majority_serve_serializable_reads(self):
        """Both nodes send clients away, so one of them has to let in the client that knows all."""
        cluster = e2e.Cluster(5).start()
        self.addCleanup(cluster.close)
        first, second, *others = cluster
        first.client.put("k", "v")
        cluster.wait_equal_revision()
        for node in others:
            node.kill9()
        for node in first, second:
            wait_until_it_sends_away(node)
        for endpoints in first.client_address, cluster.endpoints:
            out = secured.must("etcdctl", f"--command-timeout={e2e.LIMIT_S}s", "--endpoints", endpoints, "get",
                               "--consistency=s", "k")
            self.assertEqual(out, "k\nv\n")
        self.assertEqual(first.client.range("k", serializable=True).kvs[0].value, b"v")


if __name__ == "__main__":
    e2e.main()
