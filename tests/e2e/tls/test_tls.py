# SPDX-License-Identifier: Apache-2.0
"""TLS at the client port: what it serves, whom it refuses and with which words, and certificates that change while it runs."""
import json
import os
import pathlib
import socket
import ssl
import time
import unittest

from harness import clients, cluster as e2e, secured
from harness.secured import must

# A busy machine must not end a request.
PATIENT = "client = { request_timeout_ms = 60000; };\n"


class Running(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = secured.Cluster(1, extra=PATIENT).start()
        cls.node, cls.root = cls.cluster["n1"], cls.cluster.root
        cls.address = cls.node.client_address

    @classmethod
    def tearDownClass(cls):
        assert cls.node.terminate() == 0
        cls.cluster.check_logs()
        cls.cluster.close()


class Served(Running):
    def curl(self, *words):
        return must("curl", "-sSf", "--noproxy", "*", *self.root.options, *words)

    def test_large_messages_over_grpc(self):
        values = [os.urandom(1_000_000 + i) for i in range(8)]
        for i, value in enumerate(values):
            self.node.client.put(f"large/{i}", value)
        self.assertTrue([kv.value for kv in self.node.client.range("large/", range_end=b"large0").kvs] == values)

    @clients.shows("curl", "https with --cacert, --cert, --key, over HTTP/1.1 and HTTP/2", "a value is written and read")
    def test_curl(self):
        for option, version in (("--http1.0", "1.1"), ("--http1.1", "1.1"), ("--http2", "2")):
            self.curl(option, "-X", "PUT", "-d", option, f"https://{self.address}/kv/curl")
            self.assertEqual(self.curl(option, "-w", " %{http_version}", f"https://{self.address}/kv/curl"), f"{option} {version}")
            self.assertIn('"count":"1"', self.curl(option, "-d", '{"key":"Y3VybA=="}', f"https://{self.address}/v3/kv/range"))

    @clients.shows("etcdctl 3.4", "https endpoints with --cacert, --cert, --key, --insecure-skip-tls-verify", "a value is written and read")
    def test_etcdctl(self):
        etcdctl = ["etcdctl", "--dial-timeout=50s", "--command-timeout=50s", f"--endpoints=https://{self.address}"]
        must(*etcdctl, *self.root.options, "put", "etcdctl", "1")
        self.assertEqual(must(*etcdctl, *self.root.options[2:], "--insecure-skip-tls-verify", "get", "etcdctl"), "etcdctl\n1\n")
        self.assertIn(f"https://{self.node.peer_address}, https://{self.address}", must(*etcdctl, *self.root.options, "member", "list"))
        self.assertIn(f"https://{self.address}", must(*etcdctl, *self.root.options, "endpoint", "status", "--cluster"))

    def test_a_page_without_tls_cannot_use_the_certificate_of_its_browser(self):
        url = f"https://{self.address}/version"
        self.curl("-H", f"Origin: https://{self.address}", url)
        self.assertRaisesRegex(AssertionError, "error: 403", self.curl, "-H", f"Origin: http://{self.address}", url)

    def test_holdfastctl_with_environment(self):
        env = dict(os.environ, HOLDFASTCTL_ENDPOINTS=f"https://localhost:{self.node.client_port}", HOLDFASTCTL_CACERT=self.root.ca,
                   HOLDFASTCTL_CERT=self.root.cert, HOLDFASTCTL_KEY=self.root.key)
        watch = clients.Running([e2e.HOLDFASTCTL, "watch", "watched", "--rev", "1"], env)
        self.addCleanup(watch.close)
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "put", "watched"], "x" * 500_000, env=env)[0], 0)
        e2e.wait_until(lambda: "x" * 500_000 in watch.out, "the watch prints the value")
        self.assertRegex(e2e.run([e2e.HOLDFASTCTL, "status"], env=env)[1], r"(?s)CERTIFICATE.* 36[45] days")
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "snapshot", "save", self.cluster.directory + "/saved"], env=env)[0], 0)

    def test_both_versions_resume_at_every_client_thread(self):
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context, session = self.root.context(), None
            context.minimum_version = context.maximum_version = version
            for turn in range(4):
                with secured.connect(self.address, context, session) as connection:
                    self.assertEqual(secured.get(connection, "/version")[0], 200)
                    self.assertEqual(connection.session_reused, turn > 0, (version, turn))
                    session = connection.session
        self.assertGreaterEqual(self.cluster.metric(self.node, 'holdfast_tls_handshakes_total{result="resumed"}'), 6)

    def visit(self, context, session=None):
        """Whether the session was resumed, and the next one."""
        with secured.connect(self.address, context, session) as connection:
            self.assertEqual(secured.get(connection, "/version")[0], 200)
            return connection.session_reused, connection.session

    def test_sessions_end_with_the_certificate(self):
        ca, files = self.cluster.ca, self.cluster.openssl("/CN=brief", self.cluster.ca)
        end = int(time.time()) + 4
        pathlib.Path(files.cert + ".index").touch()
        pathlib.Path(files.cert + ".cnf").write_text(
            f"[own]\ndatabase={files.cert}.index\nserial={files.cert}.serial\npolicy=any\n[any]\ncommonName=supplied\n")
        must("openssl", "ca", "-batch", "-config", files.cert + ".cnf", "-name", "own", "-md", "sha256", "-create_serial",
             "-cert", ca.cert, "-keyfile", ca.key, "-in", files.cert + ".request", "-out", files.cert, "-outdir", self.cluster.directory,
             "-enddate", time.strftime("%y%m%d%H%M%SZ", time.gmtime(end)))
        sessions = []
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context = files.context()
            context.minimum_version = context.maximum_version = version
            try:
                first = self.visit(context)[1]
                sessions += [(context, self.visit(context)[1]), (context, self.visit(context, first)[1])]
            except OSError:
                self.assertGreaterEqual(time.time(), end)
                self.skipTest("cannot judge a certificate of 4 s: the machine was too slow")
        e2e.wait_until(lambda: time.time() > end + 0.1, "the certificate ends")
        for context, session in sessions:
            with self.assertRaises(OSError):
                self.visit(context, session)

    def test_kept_sessions_are_limited(self):
        large = self.cluster.openssl("/CN=large", self.cluster.ca, hosts=",".join(f"DNS:host-{i}.example" for i in range(400))).context()
        self.assertFalse(self.visit(large, self.visit(large)[1])[0])
        context = self.root.context()
        oldest, session = self.visit(context)[1], self.visit(context)[1]
        for _ in range(1024):
            resumed, session = self.visit(context, session)
            self.assertTrue(resumed)
        self.assertFalse(self.visit(context, oldest)[0])

    def test_a_client_that_reads_late_gets_everything(self):
        """The answers are larger than the socket's buffers. The connection ends with TLS's own last message."""
        self.node.client.put("late", b"#" * 1_000_000)
        request = b"GET /kv/late HTTP/1.1\r\nHost: localhost\r\n"
        with secured.connect(self.address, self.root.context()) as connection:
            connection.suppress_ragged_eofs = False
            connection.sendall((request + b"\r\n") * 19 + request + b"Connection: close\r\n\r\n")
            for _ in range(40):
                self.node.client.range("late", count_only=True)
            self.assertEqual(sum(part.count(b"#") for part in iter(lambda: connection.recv(65536), b"")), 20_000_000)


class Refused(Running):
    def refused(self, options, said, logged):
        """Both sides say why, and the connection of another client goes on."""
        with secured.connect(self.address, self.root.context()) as other:
            secured.get(other, "/version")
            code, _, err = e2e.run([e2e.HOLDFASTCTL, "-e", self.address, *options, "put", "refused", "1"])
            self.assertEqual(code, 4, err)
            self.assertIn(said, err)
            self.node.wait_log(logged)
            self.assertEqual(secured.get(other, "/kv/refused")[0], 404)

    def test_wrong_ca(self):
        ca = self.cluster.openssl("/CN=other", None, is_ca=True)
        self.refused(self.cluster.openssl("/CN=root", ca).options, "does not trust the CA of our certificate",
                     "'/CN=root' is from a CA that is not trusted here: '/CN=other'")
        self.refused(["--cacert", ca.cert], "'/CN=n1' is from a CA that is not trusted here", "does not trust the CA")

    def test_expired(self):
        self.refused(self.cluster.openssl("/CN=old", self.cluster.ca, days=-1).options, "our certificate has expired",
                     "'/CN=old' expired on")

    def test_self_signed(self):
        self.refused(self.cluster.openssl('/CN=a"b', None).options, "does not trust the CA", "'/CN=a'b' is self-signed")

    def test_made_for_a_server(self):
        self.refused(self.cluster.openssl("/CN=web", self.cluster.ca, use="serverAuth").options, "another use", "another use")

    def test_no_certificate(self):
        self.refused(["--cacert", self.root.ca], "requires a certificate", "sent no certificate")

    def test_plain_text(self):
        self.refused([], "this port requires TLS", "a client uses plain text")
        self.assertEqual(e2e.http_get(self.address, "/health")[:2], (400, "this port requires TLS: use https://\n"))

    def test_old_version(self):
        self.assertNotEqual(e2e.run(["openssl", "s_client", "-connect", self.address, "-tls1_1", "-cipher", "ALL:@SECLEVEL=0"], "")[0], 0)
        self.node.wait_log("only older versions of TLS")

    def test_compressed_certificates(self):
        """A server that accepts them says so in its CertificateRequest (RFC 8879)."""
        trace = e2e.run(["openssl", "s_client", "-connect", self.address, "-tls1_3", "-trace"], "")[1]
        request = trace.split("CertificateRequest")[1].split("Record")[0]
        self.assertIn("signature_algorithms(13)", request)
        self.assertNotIn("(27)", request)

    def test_stalled_handshakes(self):
        stalled = [socket.create_connection(("127.0.0.1", port), e2e.LIMIT_S)
                   for port in [self.node.client_port] * 50 + [self.node.peer_port]]
        for connection in stalled:
            self.addCleanup(connection.close)
            connection.sendall(b"\x16\x03\x01\x02\x00\x01")
        self.assertEqual(self.cluster.ctl("put", "meanwhile", "1")[0], 0)
        self.assertEqual({connection.recv(1) for connection in stalled}, {b""})
        self.node.wait_log("the TLS handshake was not finished in time")
        self.node.wait_log("did not finish the handshake in time")
        self.assertLess(self.node.log_text().count("did not finish the handshake in time"), 10)


class Configured(unittest.TestCase):
    def setUp(self):
        self.cluster = secured.Cluster(1, extra=PATIENT)
        self.addCleanup(self.cluster.close)
        self.node = self.cluster["n1"]

    def start(self, **settings):
        self.cluster.configure(self.node, **settings)
        self.node.start()
        e2e.wait_until(self.node.listening, "the node listens")

    def test_tls_to_a_plain_port(self):
        self.start(client="off")
        self.assertIn("does not speak TLS (use http://)", self.cluster.ctl("get", "a")[2])
        self.node.wait_log("a client uses TLS, which this port does not support")

    def test_holdfastctl_refuses_wrong_servers(self):
        ca, issue = self.cluster.ca, self.cluster.openssl
        for files, said in ((issue("/CN=127.0.0.1", ca, hosts="DNS:elsewhere"), "is not valid for the host"),
                            (issue("/CN=n1", ca, days=-1), "expired on"), (issue("/CN=n1", None), "is self-signed")):
            self.start(client_files=files)
            self.assertIn(said, self.cluster.ctl("get", "a")[2])
            self.assertEqual(self.node.terminate(), 0)
        for line in ("does not name the node's client address", "certificate will be refused", "certificate has expired"):
            self.node.wait_log(line)

    def test_rsa_chain_from_another_tool_and_optional_client_certificates(self):
        top = self.cluster.openssl("/CN=top", None, is_ca=True)
        middle = self.cluster.openssl("/CN=middle", top, is_ca=True)
        files = self.cluster.openssl("/CN=n1.example", middle, hosts="DNS:n1,IP:127.0.0.1", rsa=True)
        files.ca = top.cert
        pathlib.Path(files.cert).write_text(must("cat", files.cert, middle.cert))
        self.start(client_files=files, peer_files=files, client_certificates="accept")
        must(e2e.HOLDFASTD, "--check-config", self.node.config_path)
        ctl = [e2e.HOLDFASTCTL, "-e", self.node.client_address, "--cacert", top.cert, "put", "a", "1"]
        e2e.wait_until(lambda: must(*ctl), "a client without a certificate is served")
        must(*ctl, *files.options)
        self.assertIn("does not trust the CA", e2e.run([*ctl, *self.cluster.root.options[2:]])[2])

    def test_changed_files(self):
        cluster, node, own = self.cluster.start(), self.node, self.cluster.files(self.node)
        first = own.der()
        with secured.connect(node.client_address, cluster.root.context()) as old:
            secured.get(old, "/version")
            for spoil, logged in ((lambda: pathlib.Path(own.cert).write_text("half a file"), "has no certificate"),
                                  (lambda: os.unlink(own.key), "No such file"),
                                  (lambda: cluster.openssl("/CN=n1", cluster.ca, days=-1).copy_to(own), "expired on")):
                spoil()
                node.wait_log(logged)
                self.assertEqual(self.shown(), first)
            e2e.wait_until(lambda: cluster.metric(node, "holdfast_tls_files_invalid") == 1, "the metric says so")
            e2e.wait_until(lambda: "files are invalid" in cluster.ctl("status")[1], "status says so")
            cluster.certs("renew", "n1", "--days", "15")
            e2e.wait_until(lambda: self.shown() == own.der(), "the new certificate is in use")
            self.assertNotIn("certificate expires soon", node.log_text())
            cluster.certs("renew", "n1", "--days", "13")
            node.wait_log("certificate expires soon")
            e2e.wait_until(lambda: "certificate expires soon; renew it" in cluster.ctl("status")[1], "status warns")
            name = 'holdfast_tls_certificate_remaining_seconds{certificate="client"}'
            e2e.wait_until(lambda: round(cluster.metric(node, name) / 86400) == 13, "the metric has the new time")
            self.assertEqual(round(json.loads(cluster.ctl("status", "-o", "json")[1])[0]["certificate_remaining_s"] / 86400), 13)
            self.assertEqual(secured.get(old, "/version")[0], 200)

    def test_a_ticket_ends_when_its_ca_is_no_longer_trusted(self):
        context = self.cluster.start().root.context()
        with secured.connect(self.node.client_address, context) as connection:
            secured.get(connection, "/version")
            session = connection.session
        os.replace(self.cluster.openssl("/CN=other", None, is_ca=True).cert, self.cluster.files(self.node).ca)
        self.node.wait_log("new certificate files are in use")
        with self.assertRaises(OSError), secured.connect(self.node.client_address, context, session) as connection:
            secured.get(connection, "/version")

    def shown(self):
        with secured.connect(self.node.client_address, self.cluster.root.context()) as connection:
            return connection.getpeercert(binary_form=True)


if __name__ == "__main__":
    e2e.main()
