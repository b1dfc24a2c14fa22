# SPDX-License-Identifier: Apache-2.0
"""TLS between nodes: wrong certificates, a node that joins, and a cluster under load that changes to TLS and back."""
import os
import re
import socket
import unittest

from harness import acknowledged, cluster as e2e, rpc, secured


class WrongNode(unittest.TestCase):
    """n1 and n2 are a working majority. n3 comes back in a wrong way each time."""

    @classmethod
    def setUpClass(cls):
        cls.cluster = secured.Cluster(3).start()
        cls.cluster["n3"].terminate()

    @classmethod
    def tearDownClass(cls):
        cls.cluster.check_logs()
        cls.cluster.stop()

    def refused(self, others_say, it_says, **settings):
        """it_says: about the connection that n3 dials."""
        good, wrong = self.cluster["n1"], self.cluster["n3"]
        mark = len(wrong.log_text())
        self.cluster.configure(wrong, **settings)
        wrong.start()
        self.addCleanup(wrong.kill9)
        e2e.wait_until(lambda: others_say in good.log_text(), f"n1 says {others_say}")
        e2e.wait_until(lambda: re.search("peer=n1 .*" + it_says, wrong.log_text()[mark:]), f"n3 says {it_says}")
        e2e.wait_until(lambda: good.client.put("a", "1"), "the others serve")
        self.assertNotRegex(wrong.log_text()[mark:], "connected to peer|receiving from peer")

    def test_another_ca(self):
        files = self.cluster.openssl("/CN=n3", self.cluster.openssl("/CN=other", None, is_ca=True))
        self.refused("from a CA that is not trusted here: '/CN=other'", "does not trust the CA of our", peer_files=files)

    def test_another_name(self):
        sentence = "node 'n1' expected a certificate that names 'n3', but got '/CN=n2'"
        self.refused(sentence, sentence, peer_files=self.cluster.files(self.cluster["n2"]))

    def test_expired(self):
        self.refused("'/CN=n3' expired on", "our certificate has expired",
                     peer_files=self.cluster.openssl("/CN=n3", self.cluster.ca, days=-1))

    def test_self_signed(self):
        self.refused("'/CN=n3' is self-signed", "does not trust the CA of our", peer_files=self.cluster.openssl("/CN=n3", None))

    def test_certificate_of_a_user_with_the_name_of_a_node(self):
        files = self.cluster.openssl("/CN=n3", self.cluster.ca, use="clientAuth")
        self.refused("is made for another use", "our certificate is made for another use", peer_files=files)

    def test_plain_text(self):
        self.refused("the peer does not answer with TLS", "node 'n1' requires TLS", peer="off")

    def test_a_node_that_ends_during_the_handshake_gets_no_advice(self):
        good, ended = self.cluster["n1"], self.cluster["n3"]
        mark = len(good.log_text())
        with socket.create_server(("127.0.0.1", ended.peer_port)) as server:
            server.settimeout(e2e.LIMIT_S)
            connection = server.accept()[0]
        with connection:
            connection.recv(1)
        e2e.wait_until(lambda: "closed the connection during the TLS handshake" in good.log_text()[mark:] +
                       self.cluster["n2"].log_text(), "the caller logs the reason")
        self.assertNotIn("set up peer_tls there", good.log_text()[mark:])


class Joining(unittest.TestCase):
    def test_a_node_joins_and_gets_the_data(self):
        cluster = secured.Cluster(2, raft="log_keep_bytes = 1048576;")
        self.addCleanup(cluster.close)
        first, second = cluster
        cluster.configure(first, members=[first], bootstrap=True)
        cluster.configure(second, members=[second], join=[first])
        first.start()
        value = os.urandom(1_000_000)
        for i in range(12):
            e2e.wait_until(lambda: first.client.put(f"k{i}", value), "a put works")
        second.start()
        e2e.wait_until(lambda: second.client.range("k11").kvs[0].value == value, "n2 has the data")
        second.wait_log("tls=yes")


class AnotherCa(unittest.TestCase):
    def test_a_running_node_dials_and_accepts_with_new_files(self):
        cluster = secured.Cluster(2).start()
        self.addCleanup(cluster.close)
        running, restarted = cluster
        for path in (cluster.ca.cert, cluster.ca.key):
            os.unlink(path)
        cluster.certs("create", "-f", running.config_path)
        cluster.client_files("root")
        self.assertEqual(restarted.terminate(), 0)
        restarted.start()
        cluster.wait_healthy()


class Reconnecting(acknowledged.Failover):
    """Connects to its own node again after every five puts. It tries the next node only if a put does not get through."""

    def __init__(self, cluster, home):
        super().__init__(cluster, home, lambda address: rpc.Client(address, e2e.LIMIT_S, self.credentials))
        self.home = home
        self.credentials = None
        self.sent = 0  # without the failed puts
        self.failures = []  # self.sent, for each put that did not get through to a running node

    def client(self):
        if self.connection is not None and self.sent % 5 == 0:
            self.close()
            self.at = self.home
        self.sent += 1
        return super().client()

    def failed(self, error):
        self.sent -= 1
        self.close()
        if not any(word in error.details() for word in ("leader", "timed out")):  # elections on a busy machine
            self.at += 1
            self.failures.append(self.sent)


class UnderLoad(unittest.TestCase):
    def progress(self):
        """Every writer has used a new connection."""
        for writer in self.writers:
            writer.wait_for_more(11)

    def roll(self, mode):
        for node in self.cluster:
            self.assertEqual(node.terminate(), 0)
            self.cluster.configure(node, mode, mode)
            node.start()
            self.cluster.wait_healthy()
            self.progress()

    def use(self, credentials):
        for writer in self.writers:
            writer.route.credentials = credentials
        self.progress()

    def test_to_tls_to_new_certificates_and_back(self):
        cluster = self.cluster = secured.Cluster(3, election_timeout_ms=1000)
        self.addCleanup(cluster.close)
        for node in cluster:
            cluster.configure(node, "off", "off")
        cluster.start()
        self.writers = [acknowledged.Writer(Reconnecting(cluster, i), i, "w", 0.01) for i in range(3)]
        for writer in self.writers:
            writer.start()
            self.addCleanup(writer.end)
        self.roll("accept")
        self.use(cluster.root.credentials())
        e2e.wait_until(lambda: not any(cluster.metric(n, "holdfast_tls_plain_connections") for n in cluster), "no plain client is left")
        self.roll("require")

        before = [list(writer.route.failures) for writer in self.writers]
        cluster.certs("renew")
        for node in cluster:
            for address in (node.client_address, node.peer_address):
                e2e.wait_until(lambda: cluster.shown(address) == cluster.files(node).der(), "the new certificate is in use", every_s=0.2)
        self.use(cluster.root.credentials())
        self.assertEqual([writer.route.failures for writer in self.writers], before, "new certificates cost no call")

        self.roll("accept")
        self.use(None)
        self.roll("off")
        for writer in self.writers:
            writer.end()
            self.assertEqual(len(set(writer.route.failures)), len(writer.route.failures), "no call needs a second retry")
            writer.check(cluster["n1"].client)
        e2e.say(f"{sum(len(w.acknowledged) for w in self.writers)} puts, {sum(len(w.route.failures) for w in self.writers)} retried once")
        cluster.check_logs()


if __name__ == "__main__":
    e2e.main()
