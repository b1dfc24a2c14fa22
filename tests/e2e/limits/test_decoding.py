# SPDX-License-Identifier: Apache-2.0
"""Decoding a request takes a small multiple of its size, whatever it contains."""
import contextlib
import json
import pathlib
import re
import unittest

from harness import cluster as e2e, rpc, web
from harness.rpc import grpc
from harness.users import refusal

MIB = 1 << 20
REQUEST_BYTES = 2_000_000
GROWTH_BYTES_MAX = 32 * MIB
UNKNOWN_FIELD = b"\x78\x00"  # number 15, with the value 0


def embedded(number, content):
    size, head = len(content), bytes([number << 3 | 2])
    while size >= 0x80:
        head += bytes([size & 0x7f | 0x80])
        size >>= 7
    return head + bytes([size]) + content


class Decoding(unittest.TestCase):
    def start(self, settings=""):
        self.cluster = e2e.Cluster(1, extra=f"client = {{ threads = 1; {settings} }};")
        self.addCleanup(self.cluster.close)
        self.node = self.cluster.start()["n1"]

    @contextlib.contextmanager
    def little_memory(self, case):
        def peak_bytes():
            return int(re.search(r"VmHWM:\s+(\d+) kB", (process / "status").read_text())[1]) * 1024

        process = pathlib.Path(f"/proc/{self.node.pid}")
        (process / "clear_refs").write_text("5")
        before = peak_bytes()
        with self.subTest(case):
            yield
            self.assertLess(peak_bytes() - before, GROWTH_BYTES_MAX)

    def refusal(self, path, request, **more):
        return refusal(self.node.client.channel.unary_unary(path), request, timeout=e2e.LIMIT_S, **more)

    def test_json(self):
        self.start()
        objects = "[" + "{}," * (REQUEST_BYTES // 3) + "{}]"
        with self.little_memory("an unknown field"):
            self.assertEqual(web.post(self.node.client_address, "/v3/kv/range", f'{{"key":"YQ==","x":{objects}}}').status, 200)
        with self.little_memory("too many operations"):
            self.assertIn("too many operations", web.post(self.node.client_address, "/v3/kv/txn", f'{{"success":{objects}}}').text)

    def test_idle_json_streams_keep_no_request(self):
        self.start()
        request = json.dumps({"create_request": {"key": "YQ=="}, "x": "x" * REQUEST_BYTES})
        with self.little_memory("40 streams"):
            for _ in range(40):
                stream = self.enterContext(web.Stream(self.node.client_address, "POST", "/v3/watch", request))
                self.assertTrue(stream.json()["result"]["created"])

    def test_unknown_protobuf_fields_in_every_unary_method(self):
        self.start()
        table = pathlib.Path(e2e.ROOT, "src/api/method_table.h").read_text()
        paths = re.findall(r'"(/[\w./]+)",[\s\\]+UNARY', table)
        self.assertGreater(len(paths), 60)
        for path in paths:
            name = embedded(1, b"lock") if path.endswith("/Lock") else b""  # otherwise it would wait behind Campaign
            with self.little_memory(path):
                self.refusal(path, name + UNKNOWN_FIELD * (REQUEST_BYTES // 2))
        self.node.client.put("k", "v")

    def test_empty_operations_with_the_largest_limit(self):
        self.start("txn_ops_max = 10000;")
        nested = embedded(2, embedded(4, embedded(2, b"") * 9900))
        with self.little_memory("990,000 operations"):
            self.assertEqual(self.refusal("/etcdserverpb.KV/Txn", nested * 100), "etcdserver: too many operations in txn request")

    def test_a_compressed_message_of_a_stream_may_grow_only_so_much(self):
        self.start()
        request = rpc.proto("rpc").WatchRequest(progress_request={}).SerializeToString() + UNKNOWN_FIELD * 500_000
        method = self.node.client.channel.stream_stream("/etcdserverpb.Watch/Watch")
        responses = method(iter([request]), timeout=e2e.LIMIT_S, compression=grpc.Compression.Gzip)
        self.assertIn("after decompression larger than max", refusal(next, responses) or "")


if __name__ == "__main__":
    e2e.main()
