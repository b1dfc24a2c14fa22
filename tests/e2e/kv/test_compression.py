# SPDX-License-Identifier: Apache-2.0
"""
gRPC clients that compress their requests: unary calls and streams, values near the limit and beyond it.
"""
import grpc

from harness import cluster as e2e, rpc

PUT = "/etcdserverpb.KV/Put"
WATCH = "/etcdserverpb.Watch/Watch"
METHODS = (grpc.Compression.NoCompression, grpc.Compression.Gzip, grpc.Compression.Deflate)


class Compression(e2e.ClusterTest):
    def setUp(self):
        self.client = self.cluster["n1"].client
        self.messages = rpc.proto("rpc")

    def put(self, key, value, compression):
        method = self.client.channel.unary_unary(
            PUT, request_serializer=self.messages.PutRequest.SerializeToString,
            response_deserializer=self.messages.PutResponse.FromString)
        return method(self.messages.PutRequest(key=key, value=value), timeout=e2e.LIMIT_S, compression=compression)

    def test_values(self):
        for compression in METHODS:
            for value in (b"", b"v", b"a text, a text, " * 6000, b"z" * 1_500_000):
                with self.subTest(compression=compression, size=len(value)):
                    self.put(b"k", value, compression)
                    self.assertEqual(self.cluster["n2"].client.range("k").kvs[0].value, value)

    def test_the_limit_counts_what_comes_out(self):
        for size in (2_500_000, 200_000_000):
            with self.subTest(size=size), self.assertRaises(grpc.RpcError) as refused:
                self.put(b"bomb", bytes(size), grpc.Compression.Gzip)
            self.assertEqual(refused.exception.code(), grpc.StatusCode.RESOURCE_EXHAUSTED)
            self.assertIn("larger than max", refused.exception.details())
        self.assertEqual(self.client.range("bomb").count, 0)

    def test_streams(self):
        method = self.client.channel.stream_stream(
            WATCH, request_serializer=self.messages.WatchRequest.SerializeToString,
            response_deserializer=self.messages.WatchResponse.FromString)
        key = b"watched" * 100
        requests = [self.messages.WatchRequest(create_request=self.messages.WatchCreateRequest(key=key + suffix))
                    for suffix in (b"1", b"2")]
        answers = method(iter(requests), timeout=e2e.LIMIT_S, compression=grpc.Compression.Gzip)
        self.assertTrue(next(answers).created)
        self.assertTrue(next(answers).created)
        self.put(key + b"2", b"v", grpc.Compression.Gzip)
        self.assertEqual(next(answers).events[0].kv.key, key + b"2")
        answers.cancel()


if __name__ == "__main__":
    e2e.main()
