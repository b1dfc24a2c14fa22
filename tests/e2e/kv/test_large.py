# SPDX-License-Identifier: Apache-2.0
"""
Answers that are far larger than what a node may hold: lists over gRPC, the JSON gateway and plain HTTP come whole and
as of one revision, the node's memory stays small, others are served meanwhile, and a client that reads slowly keeps
neither old rows nor memory for ever. RangeStream; and reads at a revision that a node does not have yet.
"""
import base64
import contextlib
import functools
import json
import re
import socket
import sqlite3
import threading
import unittest
import urllib.request

from harness import cluster as e2e, rpc, watching
from harness.large_values import VALUE_BYTES, digest, fill, value_of

import grpc

MIB = 1 << 20


@functools.cache
def expected(prefix, count, size=VALUE_BYTES):
    return digest((b"%s%06d" % (prefix, i), value_of(i, size)) for i in range(count))


def peak_reset(node):
    with open(f"/proc/{node.pid}/clear_refs", "w", encoding="ascii") as file:
        file.write("5")


def peak_bytes(node):
    with open(f"/proc/{node.pid}/status", encoding="ascii") as file:
        return int(re.search(r"VmHWM:\s+(\d+) kB", file.read()).group(1)) * 1024


def open_url(url, body=None):
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    return opener.open(urllib.request.Request(url, body), timeout=e2e.LIMIT_S)


class Lists(unittest.TestCase):
    COUNT = 1536  # 150 MiB

    @classmethod
    def setUpClass(cls):
        cls.cluster = e2e.Cluster(count=1)
        cls.cluster.start()
        cls.node = cls.cluster["n1"]
        fill(cls.node.client, b"big/", cls.COUNT)

    @classmethod
    def tearDownClass(cls):
        cls.cluster.close()

    def memory_stays_small(self, read, size):
        """The most memory that the node had during `read`, beyond what it had before, is a fraction of the answer."""
        peak_reset(self.node)
        before = peak_bytes(self.node)
        result = read()
        self.assertLess(peak_bytes(self.node) - before, size / 6)
        return result

    def test_grpc(self):
        def read():
            return self.node.client.prefix("big/", timeout_s=e2e.LIMIT_S)

        answer = self.memory_stays_small(read, self.COUNT * VALUE_BYTES)
        self.assertEqual(answer.count, self.COUNT)
        self.assertFalse(answer.more)
        self.assertEqual(digest((kv.key, kv.value) for kv in answer.kvs), expected(b"big/", self.COUNT))

    def test_a_limit(self):
        answer = self.node.client.prefix("big/", timeout_s=e2e.LIMIT_S, limit=300)
        self.assertEqual((len(answer.kvs), answer.count, answer.more), (300, self.COUNT, True))
        self.assertEqual(digest((kv.key, kv.value) for kv in answer.kvs), expected(b"big/", 300))

    def test_sorted(self):
        """Sorted by anything but the values, a list is as cheap: values are read after the sort, as they are sent."""
        def read():
            return self.node.client.prefix("big/", timeout_s=e2e.LIMIT_S, sort_order=2, sort_target=2)

        answer = self.memory_stays_small(read, self.COUNT * VALUE_BYTES)
        self.assertEqual((len(answer.kvs), answer.count), (self.COUNT, self.COUNT))
        created = [kv.create_revision for kv in answer.kvs]
        self.assertEqual(created, sorted(created, reverse=True))
        self.assertEqual(digest((kv.key, kv.value) for kv in sorted(answer.kvs, key=lambda kv: kv.key)),
                         expected(b"big/", self.COUNT))

    def test_sorted_by_value(self):
        answer = self.node.client.prefix("big/", timeout_s=e2e.LIMIT_S, sort_order=2, sort_target=4)
        self.assertEqual(digest((kv.key, kv.value) for kv in reversed(answer.kvs)), expected(b"big/", self.COUNT))

    def test_what_is_too_large_is_named(self):
        """A transaction's response is buffered, and the rejection names the setting that limits it."""
        client = self.node.client
        get = client.rpc.RequestOp(request_range=client.rpc.RangeRequest(key=b"big/", range_end=b"big0"))
        with self.assertRaises(grpc.RpcError) as refused:
            client.call("/etcdserverpb.KV/Txn", client.rpc.TxnRequest(success=[get]), client.rpc.TxnResponse, e2e.LIMIT_S)
        self.assertEqual(refused.exception.code(), grpc.StatusCode.INVALID_ARGUMENT)
        self.assertIn("client.bytes_in_flight_max", refused.exception.details())

    def test_unknown_fields_cost_nothing(self):
        """A request full of fields that this version does not know takes the memory of the request."""
        request = b"\x78\x01" * (900 * 1024)  # field 15, two bytes each
        client = self.node.client

        def ask():
            for path, response in (("/etcdserverpb.Maintenance/Status", client.rpc.StatusResponse),
                                   ("/grpc.health.v1.Health/Check", rpc.proto("health").HealthCheckResponse),
                                   ("/etcdserverpb.Lease/LeaseLeases", client.rpc.LeaseLeasesResponse),
                                   ("/etcdserverpb.Cluster/MemberList", client.rpc.MemberListResponse)):
                client.call(path, request, response)

        self.memory_stays_small(ask, 90 * MIB)

    def test_json_gateway(self):
        question = json.dumps({"key": base64.b64encode(b"big/").decode(),
                               "range_end": base64.b64encode(b"big0").decode()}).encode()

        def read():
            with open_url(f"http://{self.node.client_address}/v3/kv/range", question) as answer:
                return answer.read()

        answer = json.loads(self.memory_stays_small(read, self.COUNT * VALUE_BYTES))
        self.assertEqual(list(answer), ["header", "kvs", "count"])
        self.assertEqual(answer["count"], str(self.COUNT))
        self.assertEqual(digest((base64.b64decode(kv["key"]), base64.b64decode(kv["value"])) for kv in answer["kvs"]),
                         expected(b"big/", self.COUNT))

    def test_plain_http(self):
        def read():
            with open_url(f"http://{self.node.client_address}/kv/big/?prefix") as answer:
                self.assertEqual(answer.headers["x-holdfast-count"], str(self.COUNT))
                return answer.read()

        pairs = json.loads(self.memory_stays_small(read, self.COUNT * VALUE_BYTES))
        self.assertEqual(digest((kv["key"].encode(), kv["value"].encode()) for kv in pairs),
                         expected(b"big/", self.COUNT))

    def test_several_at_once_and_others_go_on(self):
        """Eight lists at once are answered whole, and a client that writes and reads a key meanwhile is never refused."""
        problems = []
        done = threading.Event()

        def read_list():
            try:
                with rpc.Client(self.node.client_address, timeout_s=e2e.LIMIT_S) as client:
                    answer = client.prefix("big/", limit=410)
                    if digest((kv.key, kv.value) for kv in answer.kvs) != expected(b"big/", 410):
                        problems.append("a list differs")
            except grpc.RpcError as problem:
                problems.append(problem)

        def others():
            try:
                with rpc.Client(self.node.client_address, timeout_s=e2e.LIMIT_S) as client:
                    number = 0
                    while not done.is_set():
                        number += 1
                        client.put("small", str(number))
                        if client.range("small").kvs[0].value != str(number).encode():
                            problems.append("a key is not what was written")
            except grpc.RpcError as problem:
                problems.append(problem)

        other = threading.Thread(target=others)
        other.start()
        readers = [threading.Thread(target=read_list) for _ in range(8)]
        for reader in readers:
            reader.start()
        for reader in readers:
            reader.join()
        done.set()
        other.join()
        self.assertEqual(problems, [])

    def test_stream(self):
        client = self.node.client
        stream = client.channel.unary_stream("/etcdserverpb.KV/RangeStream",
                                             request_serializer=lambda m: m.SerializeToString(),
                                             response_deserializer=client.rpc.RangeStreamResponse.FromString)

        def ask(**more):
            request = client.rpc.RangeRequest(key=b"big/", range_end=b"big0", **more)
            return [m.range_response for m in stream(request, timeout=e2e.LIMIT_S)]

        parts = self.memory_stays_small(ask, self.COUNT * VALUE_BYTES)
        self.assertEqual(len(parts[0].kvs), 10)
        for part in parts[:-1]:
            self.assertGreater(len(part.kvs), 0)
            self.assertFalse(part.HasField("header") or part.more or part.count)
            self.assertLess(part.ByteSize(), 2 * MIB)
        self.assertEqual((parts[-1].count, parts[-1].more), (self.COUNT, False))
        self.assertGreater(parts[-1].header.revision, self.COUNT)
        self.assertEqual(digest((kv.key, kv.value) for part in parts for kv in part.kvs), expected(b"big/", self.COUNT))
        parts = ask(limit=25, serializable=True)
        self.assertEqual(sum(len(part.kvs) for part in parts), 25)
        self.assertEqual((parts[-1].count, parts[-1].more), (self.COUNT, True))
        parts = ask(count_only=True)
        self.assertEqual([(len(p.kvs), p.count) for p in parts], [(0, self.COUNT)])
        for more in ({"sort_target": 2, "keys_only": True}, {"sort_target": 3, "limit": 25}, {"sort_target": 4, "limit": 12}):
            whole, parts = client.range(b"big/", b"big0", **more), ask(**more)
            self.assertTrue([kv for part in parts for kv in part.kvs] == list(whole.kvs), more)
            self.assertEqual((parts[-1].count, parts[-1].more), (whole.count, whole.more))
        for more, words in (({"sort_order": 2}, "sort orders"), ({"sort_target": 3, "sort_order": 1}, "sort orders"),
                            ({"min_mod_revision": 5}, "revision filters")):
            with self.assertRaises(grpc.RpcError) as refused:
                ask(**more)
            self.assertEqual(refused.exception.code(), grpc.StatusCode.UNIMPLEMENTED)
            self.assertIn(words, refused.exception.details())
        with self.assertRaises(grpc.RpcError) as refused:
            ask(revision=1 << 40)
        self.assertIn("future revision", refused.exception.details())


class SlowReader:
    """A list over plain HTTP whose body is read when the test says so."""

    def __init__(self, node, prefix):
        self.socket = socket.socket()
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        self.socket.settimeout(e2e.LIMIT_S)
        host, port = node.client_address.split(":")
        self.socket.connect((host, int(port)))
        self.socket.sendall(f"GET /kv/{prefix}?prefix HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
        self.file = self.socket.makefile("rb")
        assert b"200" in self.file.readline()
        while self.file.readline().strip():
            pass

    def rest(self):
        """(the body so far, whether it is complete)"""
        body = b""
        while True:
            size = int(self.file.readline().strip() or b"-1", 16)
            if size < 0:
                return body, False
            if size == 0:
                return body, True
            body += self.file.read(size)
            self.file.readline()

    def close(self):
        self.file.close()
        self.socket.close()


class Slow(unittest.TestCase):
    COUNT = 300  # 29 MiB: more than what sockets and the node hold for a client

    def start(self, extra=""):
        cluster = e2e.Cluster(count=1, extra=extra)
        self.addCleanup(cluster.close)
        cluster.start()
        fill(cluster["n1"].client, b"slow/", self.COUNT)
        return cluster["n1"]

    @staticmethod
    def history_rows(node):
        with contextlib.closing(sqlite3.connect(f"file:{node.group_dir}/kv.db?mode=ro", uri=True)) as database:
            return database.execute("SELECT count(*) FROM history").fetchone()[0]

    def test_the_old_state_while_it_is_compacted(self):
        node = self.start()
        reader = SlowReader(node, "slow/")
        node.client.delete("slow/", b"slow0")
        for i in range(100):
            last = node.client.put(f"slow/new{i}", "x").header.revision
        node.client.call("/etcdserverpb.KV/Compact", node.client.rpc.CompactionRequest(revision=last),
                         node.client.rpc.CompactionResponse)
        self.assertEqual(node.client.prefix("slow/", count_only=True).count, 100)
        body, complete = reader.rest()
        reader.close()
        self.assertTrue(complete)
        pairs = json.loads(body)
        self.assertEqual(digest((kv["key"].encode(), kv["value"].encode()) for kv in pairs),
                         expected(b"slow/", self.COUNT))
        e2e.wait_until(lambda: self.history_rows(node) <= 100, "the old rows go once no client reads them")

    def test_compaction_does_not_wait_for_ever(self):
        node = self.start(extra="kv = { read_hold_s = 1; };")
        reader = SlowReader(node, "slow/")
        last = node.client.delete("slow/", b"slow0").header.revision
        last = node.client.put("other", "x").header.revision
        node.client.call("/etcdserverpb.KV/Compact", node.client.rpc.CompactionRequest(revision=last),
                         node.client.rpc.CompactionResponse)
        node.wait_log("read_hold_s")
        e2e.wait_until(lambda: self.history_rows(node) <= 1, "the old rows are gone")
        _, complete = reader.rest()
        reader.close()
        self.assertFalse(complete, "the client can tell that the answer was broken off")


class Behind(e2e.ClusterTest):
    def test_a_revision_that_the_cluster_has(self):
        """A write is answered by one node, and its revision asked of another one, serializably: as Go's STM does."""
        nodes = list(self.cluster)
        for i in range(300):
            wrote, asked = nodes[i % 3], nodes[(i + 1) % 3]
            revision = wrote.client.put("behind", str(i)).header.revision
            answer = asked.client.range("behind", revision=revision, serializable=True)
            self.assertEqual(answer.kvs[0].value, str(i).encode())
            rpc_ = asked.client.rpc
            get = rpc_.RequestOp(request_range=rpc_.RangeRequest(key=b"behind", revision=revision, serializable=True))
            txn = asked.client.call("/etcdserverpb.KV/Txn", rpc_.TxnRequest(success=[get]), rpc_.TxnResponse)
            self.assertEqual(txn.responses[0].response_range.kvs[0].value, str(i).encode())

    def test_a_watch_from_that_revision(self):
        """Nothing is missed, and nothing older comes, when a watch begins at a node that is a moment behind."""
        nodes = list(self.cluster)
        for i in range(100):
            wrote, asked = nodes[i % 3], nodes[(i + 1) % 3]
            revision = wrote.client.put("watched", str(i)).header.revision
            stream = watching.Stream(asked.client)
            created = stream.create("watched", start_revision=revision)
            self.assertTrue(created.created and not created.canceled)
            self.assertEqual([e.kv.mod_revision for e in stream.take().events], [revision])
            stream.close()

    def test_a_future_revision_is_refused(self):
        for serializable in (True, False):
            for node in self.cluster:
                with self.assertRaises(grpc.RpcError) as refused:
                    node.client.range("behind", revision=1 << 40, serializable=serializable)
                self.assertEqual(refused.exception.code(), grpc.StatusCode.OUT_OF_RANGE)
                self.assertIn("future revision", refused.exception.details())


class Command(unittest.TestCase):
    def test_get_prints_pages_of_one_state(self):
        cluster = e2e.Cluster(count=1)
        self.addCleanup(cluster.close)
        cluster.start()
        node = cluster["n1"]
        fill(node.client, b"p/", 2500, 160)
        lines = "".join(f"p/{i:06d}\n{value_of(i, 160).decode()}\n" for i in range(2500))
        get = [e2e.HOLDFASTCTL, "-e", node.client_address, "get", "p/", "--prefix"]
        self.assertEqual(e2e.run(get), (0, lines, ""))
        code, text, _ = e2e.run([*get, "--limit", "1234", "--output", "json"])
        self.assertEqual(code, 0)
        answer = json.loads(text)
        self.assertEqual((len(answer["kvs"]), answer["count"], answer["more"]), (1234, 2500, True))
        self.assertEqual([kv["key"] for kv in answer["kvs"]], [f"p/{i:06d}" for i in range(1234)])


if __name__ == "__main__":
    e2e.main()
