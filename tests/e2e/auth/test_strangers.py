# SPDX-License-Identifier: Apache-2.0
"""Clients without a user cannot use up a node, and an operator who has lost the password of root gets back in."""
import os
import queue
import unittest

from harness import cluster as e2e, secured, watching, web
from harness.rpc import grpc
from harness.secured import must
from harness.users import NO_USER, User, basic, password, refusal

LIMIT = 64
SMALL = (f"auth = {{ bcrypt_cost = 4; }}; client = {{ threads = 1; streams_max = {LIMIT}; requests_in_flight_max = {LIMIT}; "
         "request_timeout_ms = 600000; };")


class Strangers(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(1, extra=SMALL)
        self.addCleanup(self.cluster.close)
        self.address = self.cluster.start().endpoints
        self.root = self.enterContext(User(self.address)).enable()

    def open_silent_calls(self, client, path):
        """Twice the limit of calls that send no request. It returns when the node has refused half of them."""
        streams = [queue.Queue() for _ in range(2 * LIMIT)]
        calls = [client.channel.stream_stream(path)(iter(s.get, None), metadata=client.metadata) for s in streams]
        for stream in streams:
            self.addCleanup(stream.put, None)
        e2e.wait_until(lambda: sum(call.done() for call in calls) >= LIMIT, "the node refuses calls")
        return calls

    def test_silent_calls_keep_out_no_user_and_no_log_in(self):
        stranger = self.enterContext(User(self.address))
        calls = self.open_silent_calls(stranger, "/etcdserverpb.Watch/Watch")
        calls += self.open_silent_calls(stranger, "/etcdserverpb.KV/Put")
        self.root.log_in("root").put("k", "v")
        self.assertTrue(watching.Stream(self.root, self.root.metadata).create("k").created)
        self.assertEqual(web.ask(self.address, "GET", "/kv/k", headers=basic("root")).status, 200)

    def test_probes_need_no_credits(self):
        calls = self.open_silent_calls(self.root, "/etcdserverpb.KV/Put")
        self.assertEqual(refusal(self.root.range, "k"), "holdfast: too many requests at this node: try another one")
        for path in ("/livez", "/readyz", "/health"):
            self.assertEqual(web.ask(self.address, "GET", path).status, 200, path)
        self.root.channel.unary_unary("/grpc.health.v1.Health/Check")(b"", timeout=e2e.LIMIT_S)
        del calls

    def test_a_message_is_inflated_only_for_a_user(self):
        def send(path, request, metadata=()):
            return refusal(self.root.channel.unary_unary(path), request.SerializeToString(), metadata=metadata,
                           compression=grpc.Compression.Gzip, timeout=e2e.LIMIT_S)

        put, log_in = self.root.rpc.PutRequest, self.root.rpc.AuthenticateRequest
        self.assertEqual(send("/etcdserverpb.KV/Put", put(key=b"k", value=bytes(3 << 20))), NO_USER)
        self.assertIn("larger than max 4096", send("/etcdserverpb.Auth/Authenticate", log_in(name="r" * 100_000)))
        self.assertIsNone(send("/etcdserverpb.Auth/Authenticate", log_in(name="root", password=password("root"))))
        value = os.urandom(1 << 18).hex().encode()
        self.assertIsNone(send("/etcdserverpb.KV/Put", put(key=b"k", value=value), [("authorization", basic("root")["Authorization"])]))
        self.assertEqual(self.root.range("k").kvs[0].value, value)


class LostPassword(unittest.TestCase):
    def test_the_steps_of_the_manual(self):
        """docs/users.md, "Resetting a lost root password"."""
        cluster = e2e.Cluster(3, extra="auth = { bcrypt_cost = 4; };")
        self.addCleanup(cluster.close)
        node, folder = cluster.start()["n1"], os.path.join(cluster.directory, "rescue")
        self.enterContext(User(node.client_address)).enable()
        must(e2e.HOLDFASTCTL, "certs", "create", "-f", node.config_path, "--dir", folder)
        must(e2e.HOLDFASTCTL, "certs", "client", "root", "--dir", folder)
        node.terminate()
        files = secured.Files(f"{folder}/nodes/n1", "node")
        node.write_config(extra=files.group("client_tls", "accept", 'client_certificates = "accept";'))
        node.start()
        node.wait_healthy()
        must(e2e.HOLDFASTCTL, "--timeout=50s", "-e", node.client_address, *secured.Files(f"{folder}/clients/root", "client").options,
             "user", "passwd", "root", "--new-user-password", "found")
        self.enterContext(User(cluster["n2"].client_address)).auth("Authenticate", name="root", password="found")


if __name__ == "__main__":
    e2e.main()
