# SPDX-License-Identifier: Apache-2.0
"""One client cannot ruin a node for the others: not by a flood of requests, and not by holding all of a pool."""
import collections
import concurrent.futures
import json
import queue
import re
import socket
import statistics
import subprocess
import sys
import threading
import time
import unittest

import cluster as e2e
import flood
import groups
import watching
import web
from ctl import ctl
from users import User, password, refusal

TTL_S = 5
ROOT = ("--user", "root:" + password("root"))
OTHER_ADDRESS = "127.0.0.2"


class Shared(unittest.TestCase):
    def start(self, count=1, extra="", with_users=True):
        self.cluster = e2e.Cluster(count, election_timeout_ms=1000, heartbeat_ms=100, extra=extra)
        self.addCleanup(self.cluster.close)
        self.node = self.cluster.start()["n1"]
        self.address = self.node.client_address
        self.root, self.greedy, self.polite = (self.enterContext(User(self.address)) for _ in range(3))
        self.login = ROOT if with_users else ()
        if with_users:
            self.root.add("flood")
            self.root.add("polite")
            self.root.enable()
            self.greedy.log_in("flood")
            self.polite.log_in("polite")

    def ok(self, *words):
        code, out, err = ctl(self.address, "--timeout", "50s", *self.login, *words)
        self.assertEqual(code, 0, out + err)
        return out


class Flood(Shared):
    """The nodes have their default limits."""

    def survive(self, source, calls, value_bytes):
        for first in range(0, 4000, 100):
            self.greedy.ask("KV", "Txn", success=[{"request_put": {"key": b"flood/list/%d" % i, "value": bytes(200)}}
                                                  for i in range(first, first + 100)])
        lease = self.polite.ask("Lease", "LeaseGrant", TTL=TTL_S).ID
        self.polite.put("polite/lock", "held", lease=lease)
        words = (self.node.client_port, source, self.greedy.token, 1000, calls, value_bytes)
        flooder = self.enterContext(e2e.start_process([sys.executable, flood.__file__, *map(str, words)], stdin=subprocess.PIPE))
        self.seconds, end = collections.defaultdict(list), None
        with concurrent.futures.ThreadPoolExecutor() as pool:
            over = threading.Event()
            keeper = pool.submit(self.keep_alive, lease, over)
            try:
                while end is None or time.monotonic() < end:
                    revision = self.timed("put", self.polite.put, "polite/key", "v").header.revision
                    key, lock = self.timed("list", self.polite.prefix, "polite/").kvs
                    self.assertEqual((key.mod_revision, lock.value), (revision, b"held"))
                    self.assertIsNone(flooder.poll())
                    if end is None and self.timed("metrics", self.refused) > 0:
                        end = time.monotonic() + 2 * TTL_S
                self.see_the_flood(source)
            finally:
                over.set()
                e2e.say(", ".join(f"{len(s)} {what}: median {statistics.median(s):.3f} s, most {max(s):.3f} s"
                                  for what, s in self.seconds.items()))
            keeper.result()

    def timed(self, what, call, *words):
        began = time.monotonic()
        result = call(*words)
        self.seconds[what].append(time.monotonic() - began)
        return result

    def keep_alive(self, lease, over):
        """By gRPC, and as Patroni does it: with a new request through the JSON gateway."""
        while not over.wait(TTL_S / 10):
            self.assertEqual(self.timed("keepalive", self.polite.renew, lease), [TTL_S])
            renewal = self.timed("JSON keepalive", web.post, self.address, "/v3/lease/keepalive", {"ID": lease},
                                 {"Authorization": self.polite.token})
            self.assertEqual(renewal.json["result"]["TTL"], str(TTL_S))

    def see_the_flood(self, source):
        self.assertIn("n3", self.timed("status", self.ok, "status"))
        rates = json.loads(self.ok("top", "--last", "5m", "-o", "json"))["rates"]
        by = "user" if self.login else "address"
        self.assertEqual([row["name"] for row in rates if row["by"] == by and row["refused"] > 0], ["flood" if self.login else source])

    def refused(self):
        lines = e2e.http_get(self.address, "/metrics", e2e.LIMIT_S)[1].splitlines()
        return sum(float(line.split()[-1]) for line in lines if re.match("grpc_server_handled_total.*ResourceExhausted", line))

    def test_a_user_takes_all_requests(self):
        self.start(3)
        self.survive("127.0.0.1", calls=70, value_bytes=100)

    def test_an_address_takes_all_bytes_with_partitions(self):
        self.start(3, groups.listed(["flood/list/2"]), with_users=False)
        self.survive(OTHER_ADDRESS, calls=40, value_bytes=16000)


class Pools(Shared):
    LIMIT = 64
    SMALL = f"client = {{ threads = 1; streams_max = {LIMIT}; requests_in_flight_max = {LIMIT}; request_timeout_ms = 600000; }};"

    def hold_all(self, path):
        """Opens calls that send no request, until the node refuses some."""
        requests = queue.Queue()
        calls = [self.greedy.channel.stream_stream(path)(iter(requests.get, None), metadata=self.greedy.metadata)
                 for _ in range(2 * self.LIMIT)]
        self.addCleanup(lambda: [requests.put(None) for _ in calls])
        e2e.wait_until(lambda: sum(call.done() for call in calls) == self.LIMIT, "the node refuses calls beyond the limit")

    def test_another_user_has_requests_and_streams(self):
        self.start(extra=self.SMALL)
        self.hold_all("/etcdserverpb.KV/Put")
        self.hold_all("/etcdserverpb.Watch/Watch")
        self.assertEqual(refusal(self.greedy.put, "flood/k", "v"), "etcdserver: too many requests")
        self.polite.log_in("polite").put("polite/k", "v")
        self.assertTrue(watching.Stream(self.polite, self.polite.metadata).create("polite/k").created)

    def test_keepalives_and_operators_pass_also_from_the_same_address(self):
        self.start(extra=self.SMALL, with_users=False)
        lease = self.polite.ask("Lease", "LeaseGrant", TTL=600).ID
        self.hold_all("/etcdserverpb.KV/Put")
        self.hold_all("/etcdserverpb.Watch/Watch")
        self.assertEqual(refusal(self.polite.put, "k", "v"), "etcdserver: too many requests")
        self.assertEqual(self.polite.renew(lease), [600])
        self.assertEqual(web.post(self.address, "/v3/lease/keepalive", {"ID": lease}).json["result"]["TTL"], "600")
        self.assertEqual(web.ask(self.address, "GET", "/metrics").status, 200)
        for command in ("status", "cluster status", "top"):
            self.ok(*command.split())
        worst = max(json.loads(self.ok("clients", "-o", "json"))["clients"], key=lambda client: client["open_calls"])
        self.ok("clients", "close", worst["connection"])
        self.ok("put", "k", "v")

    def test_another_user_has_watchers(self):
        self.start(extra=f"client = {{ watchers_max = {self.LIMIT}; }};")
        stream = watching.Stream(self.greedy, self.greedy.metadata)
        self.assertEqual([stream.create("flood/k").canceled for _ in range(self.LIMIT + 1)], [False] * self.LIMIT + [True])
        self.assertFalse(watching.Stream(self.polite, self.polite.metadata).create("polite/k").canceled)

    def test_another_address_can_connect(self):
        def is_served():
            channel = self.enterContext(socket.create_connection(("127.0.0.1", self.node.client_port), e2e.LIMIT_S, (OTHER_ADDRESS, 0)))
            try:
                channel.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
                return channel.recv(1000) != b""
            except (ConnectionResetError, BrokenPipeError):
                return False

        self.start(extra="client = { connections_max = 512; };", with_users=False)
        self.assertIn(sum(is_served() for _ in range(600)), range(495, 505))
        self.node.wait_log(f"connections are refused remote={OTHER_ADDRESS}:")
        self.ok("status")


if __name__ == "__main__":
    e2e.main()
