# SPDX-License-Identifier: Apache-2.0
"""Large answers that have begun are whole and of one revision, although their rows go to another group or node meanwhile."""
import base64
import contextlib
import http.client
import json
import os
import socket
import unittest

from harness import cluster as e2e, groups, large_values

import grpc

COUNT = 160  # 16 MiB: more than what sockets and the node hold for a client


class LongReads(unittest.TestCase):
    def gateway(self, node, **fields):
        """Begins a range, and returns a function that reads and checks the answer."""
        whole = node.client.range(b"k/", b"k0", **fields)
        connection = self.enterContext(contextlib.closing(http.client.HTTPConnection(node.client_address)))
        connection.sock = socket.socket()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        connection.sock.settimeout(e2e.LIMIT_S)
        connection.sock.connect(("127.0.0.1", node.client_port))
        connection.request("POST", "/v3/kv/range", json.dumps({"key": "ay8=", "range_end": "azA=", **fields}))
        response = connection.getresponse()

        def check():
            answer = json.load(response)
            self.assertEqual((int(answer["count"]), answer.get("more", False)), (whole.count, whole.more))
            self.assertEqual(large_values.digest((base64.b64decode(kv["key"]), base64.b64decode(kv["value"])) for kv in answer["kvs"]),
                             large_values.digest((kv.key, kv.value) for kv in whole.kvs), fields)
        return check

    def stream(self, node, **fields):
        whole, messages = node.client.range(b"k/", b"k0", **fields), node.client.rpc
        options = [("grpc.enable_http_proxy", 0), ("grpc.http2.bdp_probe", 0)]  # the window stays small
        options.append(("grpc.max_receive_message_length", -1))  # a sorted answer of several groups is one message
        channel = self.enterContext(grpc.insecure_channel(node.client_address, options))
        request = messages.RangeRequest(key=b"k/", range_end=b"k0", **fields)
        call = channel.unary_stream("/etcdserverpb.KV/RangeStream", messages.RangeRequest.SerializeToString,
                                    messages.RangeStreamResponse.FromString)(request)
        first = next(call)

        def check():
            parts = [message.range_response for message in (first, *call)]
            self.assertEqual(parts[-1].count, whole.count)
            self.assertTrue([kv for part in parts for kv in part.kvs] == list(whole.kvs))
        return check

    def test_split_move_and_merge(self):
        """The cluster begins without partitions."""
        cluster = e2e.Cluster(2, election_timeout_ms=1000, heartbeat_ms=100)
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        large_values.fill(node.client, b"k/", COUNT)
        for change, emptied in (({"action": "SPLIT", "at": b"k/000010", "name": "high"}, None),
                                ({"action": "MOVE", "name": "high", "nodes": ["n2"]}, "n1"),
                                ({"action": "MERGE", "name": "high", "other": "main"}, "n2")):
            checks = [self.stream(node), self.gateway(node, limit=COUNT - 3), self.gateway(node, sort_order=2, min_mod_revision=5),
                      self.gateway(node, sort_order=2, sort_target=3), self.stream(node, sort_target=3)]
            for number in (1, COUNT - 5):
                e2e.wait_until(lambda: node.client.put(b"k/%06d" % number, change["action"]), "a key changes")
            groups.at_rest(node, groups.change(node, **change))
            if emptied:
                e2e.wait_until(lambda: not os.path.exists(f"{cluster[emptied].data_dir}/group-1"), "the replica is deleted")
            for check in checks:
                check()
        cluster.check_logs()
        cluster.stop()


if __name__ == "__main__":
    e2e.main()
