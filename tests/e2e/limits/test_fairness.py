# SPDX-License-Identifier: Apache-2.0
"""A client that holds all it can get of a pool leaves a reserve to the others. test_flood.py has the default limits."""
import json
import queue
import re
import socket
import struct

from harness import cluster as e2e, watching, web
from harness.flood import DATA, HEADERS, PREFACE, SETTINGS, h2_frame, h2_header
from harness.users import refusal
from harness.tenants import OTHER_ADDRESS, Shared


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

    def test_answers_that_are_not_read_leave_bytes_for_another_address(self):
        def ask_unread(path, request, count):
            channel = self.enterContext(socket.create_connection(("127.0.0.1", self.node.client_port), e2e.LIMIT_S, (OTHER_ADDRESS, 0)))
            message = struct.pack(">BI", 0, len(request)) + request
            channel.sendall(PREFACE + h2_frame(SETTINGS, 0, 0, struct.pack(">HI", 4, 0)) + b"".join(
                h2_frame(HEADERS, 4, stream, h2_header(path)) + h2_frame(DATA, 1, stream, message) for stream in range(1, 2 * count, 2)))

        def wait_for_refusal(method):
            line = rf'grpc_server_handled_total(?=.*"{method}")(?=.*Unavailable).* [1-9]'
            e2e.wait_until(lambda: re.search(line, e2e.http_get(self.address, "/metrics")[1]), f"the node refuses a {method}")

        self.start(extra="client = { bytes_in_flight_max = 16777216; };", with_users=False)
        self.polite.put("small", bytes(50_000))
        self.polite.put("large", bytes(100_000))
        self.polite.put("name" * 10_000, "")
        for _ in range(400):
            ask_unread(b"/etcdserverpb.KV/Range", self.polite.rpc.RangeRequest(key=b"small").SerializeToString(), 1)
        wait_for_refusal("Range")
        self.assertEqual(len(self.polite.range("large").kvs[0].value), 100_000)
        ask_unread(b"/holdfast.v1.Cluster/GetSizes", b"", 3)
        wait_for_refusal("GetSizes")


class Outage(Shared):
    def test_lists_of_a_partition_that_is_down_hold_up_no_others(self):
        self.start(3, 'client = { request_timeout_ms = 600000; }; partitions = ({ name = "a"; to = "b"; },'
                      '{ name = "b"; from = "b"; to = "c"; }, { name = "c"; from = "c"; nodes = ["n3"]; });', with_users=False)
        for key in "abc":
            self.greedy.put(key, "v")
        self.cluster["n3"].kill9()
        types = self.greedy.rpc
        calls = [self.greedy.begin("/etcdserverpb.KV/Range", types.RangeRequest(key=key, range_end=b"d", serializable=serializable),
                                   types.RangeResponse) for key in (b"b", b"c") for serializable in (False, True) for _ in range(100)]
        for end, count in (("b", 1), ("c", 2)):
            self.assertEqual(e2e.wait_until(lambda end=end: self.greedy.range("a", end), "a list").count, count)
        self.assertFalse(all(call.done() for call in calls))


if __name__ == "__main__":
    e2e.main()
