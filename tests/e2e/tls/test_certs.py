# SPDX-License-Identifier: Apache-2.0
"""`holdfastctl certs`, judged by openssl, and what `holdfastd --check-config` says about certificates. No node runs."""
import json
import os
import pathlib
import shutil
import unittest

from harness import cluster as e2e, secured
from harness.secured import must


class WithFiles(unittest.TestCase):
    def setUp(self):
        self.cluster = secured.Cluster(2)
        self.addCleanup(self.cluster.close)
        self.node = self.cluster["n1"]
        self.own = self.cluster.files(self.node)


class Certs(WithFiles):
    def verify(self, files, *options):
        must("openssl", "verify", "-x509_strict", "-CAfile", self.cluster.ca.cert, *options, files.cert)

    def test_certificates_and_modes(self):
        self.verify(self.own, "-purpose", "sslserver", "-verify_ip", "127.0.0.1")
        self.verify(self.cluster.root, "-purpose", "sslclient")
        for files in (self.cluster.ca, self.own, self.cluster.root):
            self.assertEqual([os.stat(path).st_mode & 0o777 for path in (files.key, files.cert)], [0o600, 0o644])
        listed = json.loads(self.cluster.certs("list", "-o", "json"))
        self.assertEqual([(row["kind"], row["name"]) for row in listed[1:]], [("node", "n1"), ("node", "n2"), ("client", "root")])

    def test_the_file_of_a_node_that_joins(self):
        path, folder = os.path.join(self.cluster.directory, "joins.conf"), os.path.join(self.cluster.directory, "new")
        with open(path, "w", encoding="ascii") as file:
            file.write('cluster = "test"; members = ("host4"); join = "host1:2380";')
        must(e2e.HOLDFASTCTL, "certs", "create", "-f", path, "--dir", folder)
        self.assertEqual(os.listdir(os.path.join(folder, "nodes")), ["host4"])

    def test_create_again_changes_only_what_is_missing(self):
        ca, first = self.cluster.ca.der(), self.own.der()
        self.cluster.certs("create", "-f", self.node.config_path)
        self.assertEqual(self.own.der(), first)
        self.cluster.certs("create", "-f", self.node.config_path, "--hosts", "*.kv.example,fd00::1")
        self.cluster.certs("renew")
        self.verify(self.own, "-verify_hostname", "a.kv.example", "-verify_ip", "fd00::1")
        self.assertEqual(self.cluster.ca.der(), ca)

    def test_renewal_extends_the_ca_and_keeps_the_group_right(self):
        os.chmod(self.own.key, 0o644)
        key, root = pathlib.Path(self.own.key).read_bytes(), self.cluster.root.der()
        other = self.cluster.openssl("/CN=other", None, is_ca=True).cert
        pathlib.Path(self.cluster.ca.cert).write_text(must("cat", self.cluster.ca.cert, other))
        self.cluster.certs("renew", "n1", "--days", "5000")
        self.assertIn(must("cat", other), must("cat", self.own.ca))
        self.assertNotEqual(pathlib.Path(self.own.key).read_bytes(), key)
        self.assertEqual((os.stat(self.own.key).st_mode & 0o777, self.cluster.root.der()), (0o640, root))
        must("openssl", "x509", "-in", self.own.ca, "-checkend", str(5000 * 86400))
        self.verify(self.cluster.root)
        must("openssl", "verify", "-CAfile", self.cluster.root.ca, self.own.cert)

    def test_a_ca_from_another_tool(self):
        self.cluster.openssl("/CN=company", None, days=1000, is_ca=True, rsa=True).copy_to(self.cluster.ca)
        self.cluster.certs("renew")
        must(e2e.HOLDFASTD, "--check-config", self.node.config_path)
        self.assertIn("company", must("openssl", "x509", "-in", self.own.cert, "-noout", "-issuer"))

    def test_printed_variables_work_in_a_shell(self):
        lines = self.cluster.certs("client", "Zoë O'Neil")
        self.assertIn("Zoë O'Neil", must("sh", "-c", lines + 'openssl x509 -in "$HOLDFASTCTL_CERT" -noout -subject -nameopt utf8'))

    def test_mistakes(self):
        def refused(said, *words):
            code, out, err = e2e.run([e2e.HOLDFASTCTL, "--dir", self.cluster.certs_dir, "certs", *words])
            self.assertTrue(code in (1, 64) and out == "", (code, out))
            self.assertIn(said, err)

        for name in ("../up", "", "a" * 65, "a\nb"):
            refused("cannot name a certificate", "client", name)
        refused("no such node or client", "renew", "n9")
        refused("there is no CA", "client", "a", "--dir", self.cluster.directory)
        refused("n1 could act as that member", "create", "-f", self.node.config_path, "--hosts", "n2")
        refused("is not a host", "create", "-f", self.node.config_path, "--hosts", "a:2379")
        shutil.copy(self.own.key, self.cluster.ca.key)
        refused("is not the key", "renew")
        os.unlink(self.cluster.ca.key)
        refused("ca.key cannot be read", "create", "-f", self.node.config_path)


class CheckConfig(WithFiles):
    def refused(self, said):
        code, _, err = e2e.run([e2e.HOLDFASTD, "--check-config", self.node.config_path])
        self.assertEqual(code, e2e.EXIT_CONFIG, err)
        self.assertRegex(err, said)

    def test_files(self):
        os.chmod(self.own.key, 0o640)
        must(e2e.HOLDFASTD, "--check-config", self.node.config_path)
        os.chmod(self.own.key, 0o644)
        self.refused("node.key: all users of this machine have access")
        pathlib.Path(self.own.ca).write_text("")
        self.refused("ca.crt has no certificate")
        shutil.copy(self.cluster.root.key, self.own.key)
        self.refused("node.key is not the key of the first certificate in .*node.crt")
        must("openssl", "pkey", "-in", self.cluster.root.key, "-aes128", "-passout", "pass:secret", "-out", self.own.key)
        self.refused("without a passphrase")
        os.unlink(self.own.cert)
        self.refused("client_tls: .*node.crt cannot be read: No such file")
        self.node.start()
        self.assertEqual(self.node.wait(), e2e.EXIT_CONFIG)

    def test_certificates(self):
        ca, issue = self.cluster.ca, self.cluster.openssl
        for settings, said in (({"client_files": issue("/CN=n1", ca, days=-1)}, "client_tls: .* expired on"),
                               ({"client_files": self.cluster.root}, "client_tls: .* another use"),
                               ({"peer_files": issue("/CN=n1", ca, use="serverAuth")}, "peer_tls: .* another use"),
                               ({"peer_files": issue("/CN=n1", None)}, "self-signed"),
                               ({"peer_files": issue("/CN=n2", ca, hosts="DNS:*")}, "does not name this node; expected 'n1'")):
            self.cluster.configure(self.node, **settings)
            self.refused(said)

    def test_keys_of_the_configuration(self):
        for text, said in (('peer_tls = { mode = "on"; };', 'peer_tls.mode is "on"; expected "off"'),
                           ('peer_tls = { cert_file = "a"; key_file = "b"; };', "peer_tls.ca_file is missing"),
                           ('client_tls = { cert_file = "a"; };', "client_tls.key_file is missing"),
                           ('client_tls = { ca_file = "a"; };', "client_tls.cert_file is missing"),
                           ('client_tls = { client_certificates = "yes"; };', 'client_tls.client_certificates is "yes"')):
            self.node.write_config(extra=text)
            self.refused("n1.conf:11: " + said)


if __name__ == "__main__":
    e2e.main()
