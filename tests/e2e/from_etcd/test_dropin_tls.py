#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""etcd's settings of TLS on running nodes: what each lets through, and what it keeps out."""
import os
import pathlib
import shutil
import ssl

from harness import cluster as e2e, secured
from harness.secured import must
from harness.dropin import Case, etcdctl, flags, start


def status(address, context, path="/version"):
    """The HTTP status, or None if the node refuses the handshake."""
    try:
        with secured.connect(address, context) as connection:
            return secured.get(connection, path)[0]
    except (ssl.SSLError, ConnectionError):
        return None


def client_flags(node, files, *more):
    return [*flags(node, [node]), f"--listen-client-urls=https://{node.client_address}",
            f"--advertise-client-urls=https://{node.client_address}", f"--cert-file={files.cert}", f"--key-file={files.key}", *more]


def peer_flags(node, listed, *more):
    return [*flags(node, listed, "https"), f"--listen-client-urls=http://{node.client_address}",
            f"--advertise-client-urls=http://{node.client_address}", *more]


class Unchecked(Case):
    def test_automatic_tls_keeps_a_certificate_as_long_as_it_is_usable(self):
        node, *others = nodes = self.nodes(3)
        for each in nodes:
            start(each, [*flags(each, nodes, "https"), "--auto-tls", "--peer-auto-tls", "--self-signed-cert-validity=3"])
        node.wait_log("ready to serve client requests")
        for said in ("--auto-tls: holdfast-etcd generates a self-signed certificate", "do not check who the other side is", "tls=yes"):
            node.wait_log(said)
        certificate, key = (pathlib.Path(node.data_dir, "fixtures/client", name) for name in ("cert.pem", "key.pem"))
        self.assertEqual(key.stat().st_mode & 0o007, 0)
        must("openssl", "x509", "-in", str(certificate), "-checkend", str(2 * 366 * 86400))
        must("etcdctl", f"--endpoints=https://{node.client_address}", f"--cacert={certificate}", "--command-timeout=30s", "put", "a", "b")
        self.assertEqual(e2e.http_get(node.client_address, "/version")[0], 400)
        self.assertIn("b", must(e2e.HOLDFASTCTL, "--node-config", f"{node.data_dir}/from-etcd.conf", "get", "a"))

        def is_kept():
            before = certificate.read_bytes()
            self.assertEqual(node.terminate(), 0)
            start(node, [*flags(node, nodes, "https"), "--auto-tls", "--peer-auto-tls"])
            node.wait_log("ready to serve client requests")
            self.assertEqual(status(node.client_address, ssl.create_default_context(cafile=certificate), "/kv/a"), 200)
            return certificate.read_bytes() == before

        self.assertTrue(is_kept())
        shutil.copy(f"{others[0].data_dir}/fixtures/client/key.pem", key)
        self.assertFalse(is_kept(), "the key does not fit")
        must("openssl", "req", "-x509", "-key", str(key), "-subj", "/CN=old", "-days", "1", "-out", str(certificate))
        self.assertFalse(is_kept(), "it expires soon")

    def test_peers_without_a_ca_as_kolla_has_them(self):
        nodes = self.nodes(3)
        for node in nodes:
            files = secured.Files(self.cluster.directory, node.name)
            must("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=any", "-keyout", files.key, "-out", files.cert,
                 "-addext", "extendedKeyUsage=serverAuth")
            start(node, peer_flags(node, nodes, f"--peer-cert-file={files.cert}", f"--peer-key-file={files.key}"))
        self.serves()
        nodes[0].wait_log("tls=yes")
        self.assertIn("--peer-trusted-ca-file: is not set, so peers do not check each other", nodes[0].log_text())
        self.assertNotRegex(nodes[0].log_text(), r"Z error ")

    def test_files_beside_plain_urls_need_not_exist(self):
        node, = self.nodes(1)
        start(node, [*flags(node, [node]), "--cert-file=none", "--key-file=none", "--peer-trusted-ca-file=none"])
        self.serves()
        self.assertIn("--peer-trusted-ca-file: is not used, because --listen-peer-urls has no https", node.log_text())


class AllowedNames(Case):
    def test_a_client_needs_an_allowed_host(self):
        node, = self.nodes(1)
        files = self.certificate("n1", "n1", "DNS:n1")
        start(node, client_flags(node, files, f"--trusted-ca-file={files.ca}", "--client-cert-allowed-hostname=app.a.test,10.0.0.7"))
        node.wait_log("ready to serve client requests")
        for name, hosts, expected in (("a", "DNS:APP.a.test", 200), ("b", "DNS:*.a.test", 200), ("c", "IP:10.0.0.7", 200),
                                      ("app.a.test", "DNS:b.a.test", None), ("d", "DNS:app.a.test.b.test,IP:10.0.0.70", None)):
            self.assertEqual(status(node.client_address, self.certificate(name, name, hosts).context()), expected, hosts)
        node.wait_log("has none of the names in allowed_names")

    def test_a_peer_needs_an_allowed_common_name(self):
        first, second = nodes = self.nodes(2)

        def begin(node, listed, name, allowed, *more):
            files = self.certificate(node.name, name, "DNS:etcd")
            start(node, peer_flags(node, listed, f"--peer-cert-file={files.cert}", f"--peer-key-file={files.key}",
                                   f"--peer-trusted-ca-file={files.ca}", f"--peer-cert-allowed-cn={allowed}", *more))

        begin(first, [first], "etcd peer", "etcd peer,another")
        first.wait_healthy()
        etcdctl(first, "member", "add", second.name, f"--peer-urls=https://{second.peer_address}")
        for name, allowed, refusing in (("etcd", "etcd,etcd peer", first), ("another", "another", second)):
            begin(second, nodes, name, allowed, "--initial-cluster-state=existing")
            refusing.wait_log("has none of the names in allowed_names")
            self.assertEqual(second.terminate(), 0)
            self.assertNotIn("node admitted", first.log_text())
        begin(second, nodes, "another", "another,etcd peer", "--initial-cluster-state=existing")
        self.serves()


class ClientPort(Case):
    def setUp(self):
        self.node, = self.nodes(1)
        self.files = self.certificate("n1", "n1", "DNS:n1")

    def begin(self, words):
        self.node.close()
        start(self.node, words)
        self.node.wait_log("ready to serve client requests")

    def with_cipher(self, cipher):
        """The status for a client of TLS 1.2."""
        context = self.files.context()
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.set_ciphers(cipher)
        return status(self.node.client_address, context)

    def test_versions_and_ciphers(self):
        ciphers = ("ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-RSA-CHACHA20-POLY1305", "ECDHE-RSA-AES128-SHA")
        for flag, expected in {
            "--tls-min-version=TLS1.2": [200, 200, 200, None],
            "--tls-min-version=TLS1.3": [None] * 4,
            "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305": [None, 200, 200, None],
            "--cipher-suites=TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA": [None] * 4,
        }.items():
            self.begin(client_flags(self.node, self.files, flag))
            self.assertEqual([self.with_cipher(cipher) for cipher in ciphers], expected, flag)
            self.assertEqual(status(self.node.client_address, self.files.context()), 200, "TLS 1.3")

    def test_metrics_over_https_have_the_rules_of_the_client_port(self):
        secure, plain = (f"127.0.0.1:{e2e.free_port()}" for _ in range(2))
        self.begin([*flags(self.node, [self.node]), f"--listen-metrics-urls=https://{secure},http://{plain}",
                    f"--cert-file={self.files.cert}", f"--key-file={self.files.key}", f"--trusted-ca-file={self.files.ca}"])
        self.serves()
        self.assertEqual([status(secure, self.files.context(), path) for path in ("/metrics", "/health", "/kv/key")], [200, 200, 404])
        self.assertIn("etcd_server_has_leader 1", must("curl", "-s", "--noproxy", "*", *self.files.options, f"https://{secure}/metrics"))
        self.assertIsNone(status(secure, ssl.create_default_context(cafile=self.files.ca), "/metrics"))
        self.assertEqual([e2e.http_get(address, "/metrics")[0] for address in (secure, plain)], [400, 200])
        written = os.path.join(self.node.data_dir, "from-etcd.conf")
        must(e2e.HOLDFASTD, "-c", written, "--check-health")
        self.assertIn("a value to find", must(e2e.HOLDFASTCTL, "--node-config", written, "get", "key"))

    def test_one_address_with_both_schemes(self):
        address = self.node.client_address
        self.begin(client_flags(self.node, self.files, f"--listen-client-urls=http://{address},https://{address}"))
        self.assertEqual((e2e.http_get(address, "/version")[0], status(address, self.files.context())), (200, 200))


if __name__ == "__main__":
    e2e.main()
