# SPDX-License-Identifier: Apache-2.0
"""Clients that know all nodes do not notice that one of them has reached a limit."""
import queue
import subprocess
import unittest

from harness import cluster as e2e, watching, web
from harness.rpc import grpc

LIMIT = 8
CLIENTS = 12  # each begins at a random node, or at the first that it has connected to


class FullNode(unittest.TestCase):
    def start(self, setting):
        self.cluster = e2e.Cluster(3)
        self.addCleanup(self.cluster.close)
        self.full, self.idle = self.cluster["n1"], self.cluster["n2"]
        self.full.write_config(extra=f"client = {{ threads = 1; {setting} = {LIMIT}; request_timeout_ms = 600000; }};")
        self.cluster.start()
        self.idle.client.put("k", "seen")

    def fill(self, path):
        """Opens calls that send no request, until the node rejects one. Returns that one."""
        nothing = queue.Queue()
        self.calls = [self.full.client.channel.stream_stream(path)(iter(nothing.get, None)) for _ in range(2 * LIMIT)]
        for _ in self.calls:
            self.addCleanup(nothing.put, None)
        e2e.wait_until(lambda: sum(call.done() for call in self.calls) >= LIMIT, "the node rejects calls")
        return next(call for call in self.calls if call.done())

    def assert_go_clients_see_the_key(self, *words):
        for _ in range(CLIENTS):
            process = e2e.start_process(["etcdctl", "--endpoints", self.cluster.endpoints, *words],
                                        stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
            with process:
                seen = "seen\n" in process.stdout
                process.kill()
            self.assertTrue(seen)

    def test_streams(self):
        self.start("streams_max")
        self.assertEqual(self.fill("/etcdserverpb.Watch/Watch").code(), grpc.StatusCode.UNAVAILABLE)
        self.assert_go_clients_see_the_key("watch", "--rev=1", "k")

    def test_watchers(self):
        self.start("watchers_max")
        stream = watching.Stream(self.full.client)
        self.assertEqual([stream.create("other").canceled for _ in range(LIMIT + 1)], [False] * LIMIT + [True])
        self.assertEqual(web.post(self.full.client_address, "/v3/watch", {"create_request": {"key": "aw=="}}).status, 503)
        self.assert_go_clients_see_the_key("watch", "--rev=1", "k")

    def test_requests(self):
        """A write keeps the code that says that it was not applied."""
        self.start("requests_in_flight_max")
        self.assertEqual(self.fill("/etcdserverpb.KV/Put").code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
        self.assertEqual(web.post(self.full.client_address, "/v3/kv/range", {"key": "aw=="}).status, 503)
        self.assertEqual(web.post(self.full.client_address, "/v3/kv/put", {"key": "aw=="}).status, 429)
        self.assert_go_clients_see_the_key("get", "k")


if __name__ == "__main__":
    e2e.main()
