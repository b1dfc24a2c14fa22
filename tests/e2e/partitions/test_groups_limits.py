# SPDX-License-Identifier: Apache-2.0
"""A node with one group, with many, and with as many as it can have: its threads, its open files and what it logs about them."""
import contextlib
import os
import pathlib
import re
import socket
import unittest

from harness import cluster as e2e, ctl, groups, watching
from harness.kv_calls import ALL, call, grant, puts

THREADS = {"groups", "relay", "span", "apply-groups", "watch-groups", "flush-groups", "copy-groups"}


def key(number):
    return b"k%03d" % number


def listed(count):
    return groups.listed([key(i).decode() for i in range(1, count)])


def threads(node):
    return {(task / "comm").read_text().strip() for task in pathlib.Path(f"/proc/{node.pid}/task").iterdir()}


def last_sum(node):
    line = re.findall("sum of all limits.*", node.log_text())[-1]
    return {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", line)}


class Groups(unittest.TestCase):
    def make(self, count, **more):
        cluster = e2e.Cluster(count, **more)
        self.addCleanup(cluster.close)
        return cluster, cluster["n1"]

    def command(self, node, *words):
        code, out, err = ctl.ctl(node.client_address, *words)
        self.assertEqual(code, 0, out + err)

    def watch(self, node):
        stream = watching.Stream(node.client)
        self.addCleanup(stream.close)
        stream.create(*ALL)
        return stream

    def test_threads_and_limits_follow_the_groups(self):
        cluster, one = self.make(1)
        cluster.start()
        stream = self.watch(one)
        e2e.wait_until(lambda: one.client.put("z", "1", lease=grant(one.client, 1)), "a put comes before the end of its lease")
        stream.take_events(2)
        self.assertEqual(e2e.http_get(one.client_address, "/metrics")[0], 200)
        self.command(one, "cluster", "status")
        self.assertEqual(threads(one) & THREADS, set())
        alone = last_sum(one)
        self.command(one, "partition", "split", "m", "--name", "upper")
        e2e.wait_until(lambda: THREADS <= threads(one) and last_sum(one)["groups"] == 2, "the node runs and counts two groups")
        self.assertTrue(alone["bytes"] < last_sum(one)["bytes"] < 2 * alone["bytes"])
        self.assertGreater(last_sum(one)["descriptors"], alone["descriptors"])
        self.assertIn('actor="span"', e2e.http_get(one.client_address, "/metrics")[1])
        self.command(one, "partition", "merge", "upper", "main")
        e2e.wait_until(lambda: last_sum(one) == alone, "the node counts one group")
        cluster.stop()

    def test_a_node_with_a_list_serves_in_a_cluster_without_partitions(self):
        cluster, one = self.make(2)
        two = cluster.start_bootstrapped(voters=1)["n2"]
        cluster.wait_healthy()
        for revision in (2, 3):  # at first the store is empty
            self.assertEqual(two.terminate(), 0)
            two.write_config([two], join=[one], extra=listed(2))
            two.start()
            two.wait_healthy()
            stream = self.watch(two)
            self.assertEqual(two.client.put("z", "1").header.revision, revision)
            self.assertEqual(stream.take_events(1)[0].kv.mod_revision, revision)
            self.assertEqual(threads(two) & THREADS, set())
        two.wait_log("the cluster began without the partitions")
        self.command(two, "partition", "apply", "-f", two.config_path)
        self.assertEqual(list(groups.partitions(two)), ["p0", "p1"])
        revision = two.client.put("z", "2").header.revision
        self.assertEqual(stream.take_events(1)[0].kv.mod_revision, revision)
        cluster.stop()

    def test_calls_over_70_groups(self):
        cluster, one = self.make(1, extra=listed(70) + "client = { request_timeout_ms = 60000; };", election_timeout_ms=2000)
        cluster.start()
        groups.at_rest(one)
        stream, keys = self.watch(one), [key(i) for i in range(70)]
        e2e.wait_until(lambda: call(one.client, "KV/Txn", success=puts(keys)), "a transaction writes to all groups")
        events = stream.take_events(70)
        self.assertEqual([(e.kv.key, e.kv.mod_revision) for e in events], [(k, events[0].kv.mod_revision) for k in keys])
        one.kill9()
        cluster.start()
        groups.at_rest(one)
        self.assertEqual([pair.key for pair in e2e.wait_until(lambda: one.client.range(*ALL), "all groups answer").kvs], keys)
        self.assertEqual(e2e.http_get(one.client_address, "/metrics")[1].count("holdfast_group_is_leader{"), 70)
        cluster.stop()

    def test_a_stream_takes_more_requests_than_can_wait(self):
        """Without a majority no watcher is created. The node then stops reading the stream, and goes on later."""
        cluster, node = self.make(2, extra=listed(3))
        cluster.start()
        stream = self.watch(node)
        cluster["n2"].pause()
        for number in range(1, 6001):
            stream.send_create(*ALL, watch_id=number)
        e2e.wait_until(lambda: stream.requests.qsize() < 1500, "more than 4,096 requests are sent")
        cluster["n2"].resume()
        self.assertEqual([stream.take().watch_id for _ in range(6000)], list(range(1, 6001)))
        e2e.wait_until(lambda: node.client.put(key(1), "v"), "a key is written")
        self.assertEqual(sorted(stream.take().watch_id for _ in range(6001)), list(range(6001)))

    def test_a_list_has_512_partitions_at_most(self):
        _, one = self.make(1)
        for count, text in ((512, ": ok"), (513, "partitions has 513 of them; expected 512 at most")):
            one.write_config(extra=listed(count))
            self.assertIn(text, "".join(e2e.run([e2e.HOLDFASTD, "--check-config", one.config_path])[1:]))

    def test_a_new_group_waits_for_descriptors_that_clients_hold(self):
        cluster, one = self.make(1)
        one.program = os.path.join(cluster.directory, "limited")
        drop = "setpriv --bounding-set -sys_resource" if os.getuid() == 0 else ""  # root would raise the limit again
        pathlib.Path(one.program).write_text(f'#!/bin/sh\nulimit -n 700\nexec {drop} "{e2e.HOLDFASTD}" "$@"\n', encoding="utf-8")
        os.chmod(one.program, 0o700)
        cluster.start()
        one.client.put("z", "1")
        allowed = int(e2e.wait_until(lambda: re.search(r"can connect.* connections=(\d+)", one.log_text()), "the limit is logged")[1])
        with contextlib.ExitStack() as clients:
            for _ in range(allowed - 8):
                client = clients.enter_context(socket.create_connection(("127.0.0.1", one.client_port), e2e.LIMIT_S))
                client.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\4\0\0\0\0\0")
                self.assertTrue(client.recv(1))
            version = groups.change(one, action="SPLIT", at=b"m")
            one.wait_log("a replica waits because the process may open no more files")
            one.client.put("z", "2")
        self.assertEqual(len(groups.at_rest(one, version).partitions), 2)
        one.wait_log(f"connections={allowed - 15} ")
        self.assertEqual(one.client.range("z").kvs[0].value, b"2")
        cluster.stop()


if __name__ == "__main__":
    e2e.main()
