# SPDX-License-Identifier: Apache-2.0
"""Living with TLS: chains of other CAs, shared and revoked certificates, probes, and commands on the machine of a node."""
import json
import os
import pathlib
import re
import shutil
import unittest

from harness import cluster as e2e, ctl, secured
from harness.secured import must


class WithCluster(unittest.TestCase):
    def make(self, count):
        self.cluster = secured.Cluster(count, extra="client = { request_timeout_ms = 60000; };\n")
        self.addCleanup(self.cluster.close)
        self.node = self.cluster["n1"]
        self.own = self.cluster.files(self.node)

    def check(self):
        return e2e.run([e2e.HOLDFASTD, "--check-config", self.node.config_path])


class Chains(WithCluster):
    def setUp(self):
        self.make(1)
        self.top = self.cluster.openssl("/CN=top", None, days=900, is_ca=True)
        self.middle = self.cluster.openssl("/CN=middle", self.top, days=900, is_ca=True)

    def test_an_expired_ca_is_refused_only_if_it_is_needed(self):
        expired, old = secured.Files(self.cluster.certs_dir, "cross"), self.cluster.ca
        must("openssl", "x509", "-in", self.top.cert, "-CA", old.cert, "-CAkey", old.key, *secured.validity(-1), "-out", expired.cert)
        expired.key = self.top.key
        for signer, chain, code, said in ((self.middle, [self.middle, expired], 0, "has an expired CA"),
                                          (expired, [expired], e2e.EXIT_CONFIG, "an intermediate CA expired")):
            files = self.cluster.openssl("/CN=n1", signer)
            pathlib.Path(files.cert).write_text(must("cat", files.cert, *(ca.cert for ca in chain)))
            self.cluster.configure(self.node, client_files=files)
            got, _, err = self.check()
            self.assertTrue(got == code and said in err, err)

    def test_certs_adds_all_intermediate_cas(self):
        low = self.cluster.openssl("/CN=low", self.middle, days=900, is_ca=True)
        shutil.copy(low.key, self.cluster.ca.key)
        pathlib.Path(self.cluster.ca.cert).write_text(must("cat", low.cert, self.top.cert, self.middle.cert))
        self.cluster.certs("renew")
        for files in (self.own, self.cluster.root):
            must("openssl", "verify", "-CAfile", self.top.cert, "-untrusted", files.cert, files.cert)

    def test_the_request_for_a_certificate_names_the_cas(self):
        pathlib.Path(self.own.ca).write_text(must("cat", self.own.ca, self.top.cert))
        self.cluster.start()
        shown = e2e.run(["openssl", "s_client", "-connect", self.node.client_address], "")[1]
        self.assertRegex(shown, r"Acceptable client certificate CA names\nCN ?= ?holdfast CA.*\nCN ?= ?top\n")


class Members(WithCluster):
    def test_members_share_a_wildcard(self):
        self.make(2)
        shared = self.cluster.openssl("/CN=all", self.cluster.ca, hosts="DNS:*.kv.example")
        of_n1 = self.cluster.openssl("/CN=n1.kv.example", self.cluster.ca, hosts="DNS:*.kv.example")
        for files, logged in ((shared, "connected to peer"), (of_n1, "expected a certificate that names 'n2.kv.example'")):
            for node in self.cluster:
                self.cluster.configure(node, peer_files=files)
                path = pathlib.Path(node.config_path)
                path.write_text(re.sub(r'"(n\d)"', r'"\1.kv.example"', path.read_text()))
                node.start()
            self.node.wait_log(logged)
            for node in self.cluster:
                node.kill9()

    def test_a_wildcard_may_have_a_single_label_after_it(self):
        """The pods of a StatefulSet have such names. Go accepts the wildcard, but OpenSSL's own rule does not."""
        self.make(2)
        shared = self.cluster.openssl("/CN=all", self.cluster.ca, hosts="DNS:*.etcd")
        for node in self.cluster:
            self.cluster.configure(node, client_files=shared, peer_files=shared)
            path = pathlib.Path(node.config_path)
            path.write_text(re.sub(r'"(n\d)"', r'"\1.etcd"', path.read_text()))
            node.start()
        self.node.wait_log("connected to peer")
        e2e.wait_until(lambda: self.cluster.ctl("--server-name", "n1.etcd", "put", "a", "1")[0] == 0, "holdfastctl accepts the server")
        for name in ("etcd", "a.n1.etcd", "n1.other"):
            self.assertIn("is not valid for the host", self.cluster.ctl("--server-name", name, "get", "a")[2])

    def test_holdfastctl_accepts_a_partial_wildcard_as_earlier_releases_did(self):
        self.make(1)
        self.cluster.configure(self.node, client_files=self.cluster.openssl("/CN=all", self.cluster.ca, hosts="DNS:n*.kv.example"))
        self.node.start()
        e2e.wait_until(lambda: self.cluster.ctl("--server-name", "n1.kv.example", "put", "a", "1")[0] == 0, "the server is accepted")
        self.assertIn("is not valid for the host", self.cluster.ctl("--server-name", "m1.kv.example", "get", "a")[2])

    def test_revoked_clients_and_nodes_are_shut_out(self):
        self.make(3)
        cluster = self.cluster
        cluster.certs("revoke")
        for node in cluster:
            path = pathlib.Path(node.config_path)
            path.write_text(path.read_text().replace("ca_file", f'crl_file = "{cluster.certs_dir}/nodes/{node.name}/ca.crl"; ca_file'))
        ann = cluster.client_files("ann")
        before_renewal = ann.context()
        cluster.certs("renew", "ann")
        cluster.start()
        with secured.connect(self.node.client_address, before_renewal) as lost, \
                secured.connect(self.node.client_address, cluster.root.context()) as other:
            self.assertEqual([secured.get(c, "/version")[0] for c in (lost, other)], [200, 200])
            cluster.certs("revoke", "ann")
            self.assertEqual(lost.recv(1), b"")
            self.assertEqual(secured.get(other, "/version")[0], 200)
        get = [e2e.HOLDFASTCTL, "-e", self.node.client_address, *ann.options, "get", "a", "--prefix", "--serializable"]
        e2e.wait_until(lambda: "our certificate is revoked" in e2e.run(get)[2], "ann is refused")
        judged = e2e.run(["openssl", "verify", "-crl_check", "-CAfile", ann.ca, "-CRLfile", f"{cluster.certs_dir}/ca.crl", ann.cert])
        self.assertIn("certificate revoked", judged[2])

        cluster.certs("revoke", cluster.files(cluster["n3"]).cert)
        self.node.wait_log('peer=n3 reason="its certificate is revoked"')
        self.node.wait_log("certificate '/CN=n3' is revoked")
        cluster["n3"].wait_log("certificate is revoked file=")
        self.assertIn("certificate is revoked", e2e.run([e2e.HOLDFASTD, "--check-config", cluster["n3"].config_path])[2])
        cluster.certs("renew")
        self.assertEqual([row["name"] for row in json.loads(cluster.certs("list", "-o", "json")) if row["revoked"]], ["n3", "ann"])
        cluster.certs("renew", "n3")
        cluster.client_files("ann")
        cluster["n3"].wait_healthy()
        must(*get)
        pathlib.Path(cluster.certs_dir, "nodes", "n1", "ca.crl").write_text("")
        self.node.wait_log("has no revocation list")
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "certs", "revoke", "unknown", "--dir", cluster.certs_dir])[0], 1)


class Tools(WithCluster):
    def setUp(self):
        self.make(1)

    def health(self):
        """The image's own command."""
        command = pathlib.Path(e2e.ROOT, "etc/image/health").read_text().splitlines()[-1]
        return e2e.run(["env", f"PATH={e2e.BIN}", f"made={self.node.config_path}", "/bin/sh", "-c", command])[0]

    def test_a_watch_takes_renewed_files_and_says_why_it_waits(self):
        self.cluster.start()
        ann = self.cluster.client_files("ann")
        watch = ctl.Running([e2e.HOLDFASTCTL, "-e", self.node.client_address, *ann.options, "watch", "k", "--rev", "1"])
        self.addCleanup(watch.close)
        self.cluster.ctl("put", "k", "before")
        self.assertEqual(watch.lines(3), ["PUT", "k", "before"])
        self.cluster.openssl("/CN=ann", self.cluster.ca, days=-1).copy_to(ann)
        self.node.kill9()
        self.cluster.start()
        watch.wait_err("our certificate has expired")
        self.cluster.certs("renew", "ann")
        self.cluster.ctl("put", "k", "after")
        self.assertEqual(watch.lines(3), ["PUT", "k", "after"])

    def test_the_metrics_port_is_plain_and_has_no_keys(self):
        address = f"127.0.0.1:{e2e.free_port()}"
        with open(self.node.config_path, "a", encoding="ascii") as file:
            file.write(f'listen_metrics = "{address}";')
        self.cluster.start().ctl("put", "k", "hidden")
        for path in ("/health", "/livez", "/readyz", "/version", "/metrics"):
            self.assertEqual(e2e.http_get(address, path)[0], 200, path)
        for path in ("/kv/k", "/v3/kv/range", "/ui", "/watch/k"):
            self.assertEqual(e2e.http_get(address, path)[0], 404, path)
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "-e", address, "get", "k"])[:2], (4, ""))
        self.assertEqual((self.cluster.metric(self.node, "holdfast_tls_plain_connections"), self.health()), (0, 0))

    def test_the_health_check_follows_the_configuration(self):
        only_server = self.cluster.openssl("/CN=n1", self.cluster.ca, use="serverAuth")
        for settings in ({}, {"client": "off"}, {"client_files": only_server}):
            self.cluster.configure(self.node, **settings)
            self.assertEqual(self.health(), 1)
            self.cluster.start()
            self.assertEqual(self.health(), 0)
            self.node.kill9()

    def test_commands_take_the_files_of_the_node(self):
        self.cluster.start()
        must(e2e.HOLDFASTCTL, "--node-config", self.node.config_path, "put", "k", "1")
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "get", "k"], env=dict(os.environ, HOLDFASTCTL_NODE_CONFIG=self.node.config_path))
        self.assertEqual((code, out), (0, "k\n1\n"), err)

    def test_commands_are_the_user_of_the_node_where_certificates_are_optional(self):
        self.cluster.configure(self.node, client_certificates="accept")
        self.cluster.start()
        command = [e2e.HOLDFASTCTL, "--node-config", self.node.config_path]
        for name in ("root", "n1"):
            must(*command, "user", "add", name, "--no-password")
            must(*command, "user", "grant-role", name, "root")
        must(*command, "auth", "enable")
        must(*command, "put", "k", "1")

    def test_half_closed_ports_get_warnings(self):
        self.assertEqual(self.check()[2], "")
        self.cluster.configure(self.node, peer="off", client_certificates="accept")
        self.cluster.start()
        for warning in ("the peer port is plain", "clients without a certificate can read and write all keys"):
            self.assertIn(warning, self.check()[2])
            self.node.wait_log(warning)

    def test_the_check_knows_that_authentication_is_on(self):
        self.cluster.configure(self.node, client_certificates="accept")
        self.cluster.start()
        root = [e2e.HOLDFASTCTL, "--timeout=50s", "-e", self.node.client_address, *self.cluster.root.options]
        must(*root, "user", "add", "root", "--no-password")
        must(*root, "auth", "enable")
        self.assertEqual(self.check()[2], "")
        self.assertEqual(self.node.terminate(), 0)
        self.assertEqual(self.check()[2], "")
        self.cluster.start()
        must(*root, "auth", "disable")
        e2e.wait_until(lambda: "while authentication is off" in self.check()[2], "the check warns again")


if __name__ == "__main__":
    e2e.main()
