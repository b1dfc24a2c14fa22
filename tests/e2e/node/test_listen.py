# SPDX-License-Identifier: Apache-2.0
"""Several addresses in listen_client, listen_peer and listen_metrics, Unix sockets, and members without a client address."""
import os
import pathlib
import re
import socket
import stat
import unittest

from harness import cluster as e2e, secured
from harness.ctl import ctl, etcdctl


def set_keys(node, **keys):
    path = pathlib.Path(node.config_path)
    text = re.sub(f"(?m)^({'|'.join(keys)}) = .*$", "", path.read_text())
    path.write_text(text + "".join(f'{key} = "{value}";\n' for key, value in keys.items()))


def address():
    return f"127.0.0.1:{e2e.free_port()}"


class Listen(unittest.TestCase):
    def begin(self, cluster):
        self.addCleanup(cluster.close)
        self.path = os.path.join(cluster.directory, "kv.sock")
        self.unix = "unix://" + self.path
        return cluster

    def serves(self, endpoint, *options):
        for words in (["put", "k", endpoint], ["get", "k"]):
            code, out, err = ctl(endpoint, *options, *words)
            self.assertEqual(code, 0, err)
        self.assertIn(endpoint, out)

    def health(self, node):
        return e2e.run([e2e.HOLDFASTD, "--check-health", "-c", node.config_path])[0]

    def test_every_address_serves(self):
        cluster = self.begin(e2e.Cluster(2))
        node, second, metrics = cluster["n1"], address(), [address(), address()]
        set_keys(node, listen_client=f"{node.client_address}, {second} {self.unix}", listen_peer=f"{address()},{node.peer_address}",
                 listen_metrics=",".join(metrics))
        cluster.start()
        for endpoint in (node.client_address, second, self.unix):
            self.serves(endpoint)
        for port in metrics:
            self.assertEqual([e2e.http_get(port, path)[0] for path in ("/livez", "/ui")], [200, 404])
        self.assertIn(self.unix, etcdctl(self.unix, "get", "k")[1])
        self.assertIn("true", secured.must("curl", "-s", "--noproxy", "*", "--unix-socket", self.path, "http://localhost/health"))
        self.assertEqual(ctl(self.unix, "status")[0], 0)
        with socket.socket(socket.AF_UNIX) as own:
            own.connect(self.path)
            e2e.wait_until(lambda: f"unix:{os.getpid()}" in ctl(self.unix, "clients")[1], "clients names this process")

    def test_the_file_of_a_socket(self):
        node, other = self.begin(e2e.Cluster(2))
        for each in (node, other):
            each.write_config([each])
            set_keys(each, listen_client=self.unix)
        pathlib.Path(self.path).write_text("precious")
        node.start()
        self.assertEqual(node.wait(), 1)
        self.assertIn(f"cannot listen on '{self.path}': File exists", node.log_text())
        self.assertEqual(pathlib.Path(self.path).read_text(), "precious")
        os.unlink(self.path)
        for folder, mode in ((0o755, 0o600), (0o1770, 0o600), (0o770, 0o660)):
            os.chmod(node.cluster.directory, folder)
            node.kill9()
            self.assertNotEqual(self.health(node), 0)
            node.start()
            e2e.wait_until(lambda: self.health(node) == 0, "the node is alive")
            self.assertEqual(stat.S_IMODE(os.stat(self.path).st_mode), mode)
        other.start()
        self.assertEqual(other.wait(), 1)
        self.assertIn("is another holdfastd running?", other.log_text())
        e2e.wait_until(lambda: ctl(self.unix, "put", "a", "b")[0] == 0, "the first node still serves")
        self.assertEqual(node.terminate(), 0)
        self.assertFalse(os.path.exists(self.path))

    def test_a_socket_serves_again_after_too_many_connections(self):
        cluster = self.begin(e2e.Cluster(1, extra="client = { connections_max = 16; };"))
        node = cluster["n1"]
        set_keys(node, listen_client=f"{node.client_address},{self.unix}")
        cluster.start()
        many = [socket.socket(socket.AF_UNIX) for _ in range(40)]
        for each in many:
            each.connect(self.path)
        node.wait_log("connections are refused")
        for each in many:
            each.close()
        e2e.wait_until(lambda: ctl(self.unix, "put", "a", "b")[0] == 0, "the socket serves")

    def test_only_the_marked_addresses_are_plain(self):
        cluster = self.begin(secured.Cluster(1))
        node, second, plain = cluster["n1"], address(), address()
        set_keys(node, listen_client=f"{self.unix},{node.client_address},{second},http://{plain},unixs://{self.path}2")
        cluster.start()
        self.assertEqual(self.health(node), 0)
        for endpoint in (plain, self.unix):
            self.serves(endpoint)
        for endpoint in (second, f"unixs://{self.path}2"):
            self.serves(endpoint, *cluster.root.options)
            self.assertIn("TLS", ctl(endpoint.replace("unixs", "unix"), "--timeout", "2s", "get", "k")[2])
        for words in (["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]):
            self.assertEqual(etcdctl(plain, *words)[0], 0)
        self.assertIn("user name is empty", ctl(self.unix, "get", "k")[2])
        self.serves(self.unix, "--user", "root:secret")

    def test_a_public_plain_address_beside_tls_gets_a_warning(self):
        node = self.begin(secured.Cluster(1))["n1"]
        for more, warns in (("http://127.0.0.1:1", False), (self.unix, False), ("0.0.0.0:1", False), ("http://0.0.0.0:1", True)):
            set_keys(node, listen_client=f"{node.client_address},{more}")
            code, _, err = e2e.run(["env", "HOLDFAST_INSECURE=1", e2e.HOLDFASTD, "--check-config", node.config_path])
            self.assertEqual((code, "without encryption" in err, "without a certificate" in err), (0, warns, warns), more)

    def test_other_members_need_no_client_address(self):
        cluster = self.begin(e2e.Cluster(3))
        for node in cluster:
            path = pathlib.Path(node.config_path)
            text, count = re.subn(f' client = "(?!{node.client_address}")[^"]*";', "", path.read_text())
            self.assertEqual(count, 2)
            path.write_text(text)
            path.write_text(secured.must(e2e.HOLDFASTD, "--print-config", "-c", node.config_path))
        cluster.start()
        listed = etcdctl(cluster.endpoints, "member", "list")[1]
        for node in cluster:
            self.assertIn(f"{node.name}, http://{node.peer_address}, http://{node.client_address}", listed)
            self.assertNotIn("client address of a member changed", node.log_text())


if __name__ == "__main__":
    e2e.main()
