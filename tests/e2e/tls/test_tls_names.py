# SPDX-License-Identifier: Apache-2.0
"""Certificates as installers of etcd make them: peer_tls.by_host and client_tls.name_is_user."""
import pathlib
import unittest

from harness import cluster as e2e, secured


class ByHost(unittest.TestCase):
    def setUp(self):
        self.cluster = secured.Cluster(3)
        self.addCleanup(self.cluster.close)

    def configure(self, node, hosts, by_host="true", **more):
        files = self.cluster.openssl("/CN=etcd-peer", self.cluster.ca, hosts=hosts)
        node.write_config(extra=files.group("peer_tls", "require", f"by_host = {by_host};"), **more)
        node.tls = None

    def test_without_the_key_the_check_names_it(self):
        node = self.cluster["n1"]
        for by_host, code in (("false", 78), ("true", 0)):
            self.configure(node, "IP:127.0.0.1", by_host)
            got, _, err = e2e.run([e2e.HOLDFASTD, "--check-config", node.config_path])
            self.assertEqual((got, "peer_tls.by_host" in err), (code, code != 0), err)

    def test_a_member_needs_the_host_that_the_cluster_knows(self):
        first, second, third = self.cluster
        for node in (first, second):
            self.configure(node, "IP:127.0.0.1", members=[first, second])
        self.configure(third, "IP:127.0.0.1", members=[third], join=[first])
        self.cluster.start()
        third.terminate()
        self.configure(third, "IP:127.0.0.9", members=[third], join=[first])
        path = pathlib.Path(third.config_path)
        path.write_text(path.read_text().replace(third.peer_address, f"127.0.0.9:{third.peer_port}"))
        third.start()
        third.wait_log(f"expected a certificate that names 'n3' or the host of {third.peer_address}")


class NameIsUser(unittest.TestCase):
    def with_root(self, tls, more=""):
        cluster = secured.Cluster(1)
        self.addCleanup(cluster.close)
        node = cluster["n1"]
        node.write_config(extra=cluster.files(node).group("client_tls", "require", tls) + more)
        cluster.start()
        for words in (["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
            secured.must("etcdctl", "--endpoints", "https://" + node.client_address, *cluster.root.options, *words)
        return cluster

    def test_holdfastctl_logs_in_if_its_certificate_names_no_user(self):
        cluster = self.with_root("", "auth = { status = true; };")
        files = cluster.client_files("stranger")
        for words in (["status"], ["member", "list"], ["hash"]):
            self.assertIn("permission denied", cluster.ctl(*words, files=files)[2])
            self.assertEqual(cluster.ctl("--user", "root:secret", *words, files=files)[0], 0)

    def test_a_certificate_only_admits(self):
        cluster = self.with_root("name_is_user = false;")
        self.assertIn("user name is empty", cluster.ctl("put", "a", "b")[2])
        self.assertEqual(cluster.ctl("--user", "root:secret", "put", "a", "b")[0], 0)


if __name__ == "__main__":
    e2e.main()
