# SPDX-License-Identifier: Apache-2.0
"""
Clients know several nodes and go on with the next one at once when a node cannot serve them: it was removed, it has not
joined yet, it has all the connections it may have, or no file descriptor is left. Shown with etcdctl, which
does not repeat a put that may have been carried out, and with bare sockets.
"""
import os
import resource
import socket
import unittest

from harness import cluster as e2e
from harness.flood import PREFACE, SETTINGS, h2_frame
from harness.tcp import connect, read_all
from harness.membership import ask

PING, GO_AWAY = 6, 7
PUTS = 15  # etcdctl begins with any endpoint, so some of these begin with the one that does not serve


def refuses(node):
    """The client port takes no connection."""
    try:
        connect(node.client_port).close()
        return False
    except ConnectionRefusedError:
        return True


def next_frame(channel):
    """Read a frame of HTTP/2; its kind."""
    head = channel.recv(9, socket.MSG_WAITALL)
    if len(head) < 9:
        raise ConnectionError("the connection ended")
    channel.recv(int.from_bytes(head[:3], "big"), socket.MSG_WAITALL)
    return head[3]


def h2_connect(node):
    """A connection whose HTTP/2 handshake is complete."""
    channel = connect(node.client_port)
    channel.sendall(PREFACE + h2_frame(SETTINGS, 0, 0))
    assert next_frame(channel) == SETTINGS
    return channel


def frame_kinds(data):
    kinds = []
    while len(data) >= 9:
        kinds.append(data[3])
        data = data[9 + int.from_bytes(data[:3], "big"):]
    return kinds


class WithCluster(unittest.TestCase):
    def start(self, **more):
        cluster = e2e.Cluster(3, **more)
        self.addCleanup(cluster.close)
        return cluster.start()

    def puts_succeed(self, nodes, count=PUTS):
        endpoints = ",".join(node.client_address for node in nodes)
        for i in range(count):
            code, out, err = e2e.run(["etcdctl", "--endpoints", endpoints, "put", f"endpoint/{i}", "x"],
                                     env=dict(os.environ, ETCDCTL_API="3"))
            self.assertEqual((code, out), (0, "OK\n"), err)

    def finish(self, cluster):
        cluster.check_logs()
        cluster.stop()


class Removed(WithCluster):
    def remove(self, cluster, node):
        rest = [other for other in cluster if other is not node]
        ask(rest[0], "cluster/replace", name=node.name)
        return rest

    def test_while_it_runs(self):
        """Its connections end with GOAWAY, its port closes, and neither is different after a restart."""
        cluster = self.start()
        gone = cluster.followers()[0]
        channel = h2_connect(gone)
        self.remove(cluster, gone)
        self.assertIn(GO_AWAY, frame_kinds(read_all(channel)))
        channel.close()
        e2e.wait_until(lambda: refuses(gone), "the port closes")
        self.assertTrue(gone.alive())
        self.puts_succeed(cluster)
        self.assertEqual(gone.terminate(), 0)
        gone.start()
        gone.wait_log("removed from the cluster")
        e2e.wait_until(lambda: refuses(gone), "the port closes")
        self.puts_succeed(cluster)
        self.finish(cluster)

    def test_while_it_is_away(self):
        """It learns of its removal from the members that turn it away, and takes no client's call before."""
        cluster = self.start()
        gone = cluster.followers()[0]
        self.assertEqual(gone.terminate(), 0)
        self.remove(cluster, gone)
        for _ in range(2):
            gone.start()
            self.puts_succeed(cluster)
            gone.wait_log("removed from the cluster")
            e2e.wait_until(lambda: refuses(gone), "the port closes")
            gone.kill9()
            os.truncate(gone.log_path, 0)
        self.finish(cluster)


class NotYetMember(WithCluster):
    def test_it_is_alive_while_it_awaits_its_partitions(self):
        cluster = e2e.Cluster(3, extra='partitions = ({ name = "a"; to = "m"; }, { name = "b"; from = "m"; });')
        self.addCleanup(cluster.close)
        alone = cluster["n1"]
        alone.start()
        e2e.wait_until(alone.listening, "n1 listens")
        for path, status in (("/livez", 200), ("/health?serializable=true", 200), ("/health", 503), ("/readyz", 503)):
            self.assertEqual(e2e.http_get(alone.client_address, path)[0], status, path)

    def test_it_waits(self):
        """A node that finds no cluster answers questions about itself and ends all other connections without a byte of its own."""
        cluster = self.start()
        lost = cluster.nodes["n4"] = e2e.Node(cluster, "n4")
        lost.write_config([lost], join=[e2e.Node(cluster, "none")])
        lost.start()
        lost.wait_log("waiting for a member of the cluster")
        e2e.wait_until(lost.listening, "n4 listens")
        for path, status in (("/health", 503), ("/livez", 200), ("/readyz", 503), ("/metrics", 200), ("/version", 200)):
            self.assertEqual(e2e.http_get(lost.client_address, path)[0], status, path)
        for request in (PREFACE + h2_frame(SETTINGS, 0, 0),
                        b'POST /v3/kv/put HTTP/1.1\r\nHost: localhost\r\nContent-Length: 24\r\n\r\n{"key":"YQ==","value":""}',
                        b"GET /kv/a HTTP/1.1\r\nHost: localhost\r\n\r\n"):
            with connect(lost.client_port) as channel:
                channel.sendall(request)
                self.assertEqual(self.read_end(channel), b"", request)
        self.puts_succeed(cluster)
        self.assertEqual(lost.terminate(), 0)
        lost.write_config([lost], join=[cluster["n1"]])
        lost.start()
        lost.wait_healthy()
        self.puts_succeed([lost], 1)
        self.finish(cluster)

    @staticmethod
    def read_end(channel):
        """What comes until the connection ends, in order or by a reset."""
        try:
            return read_all(channel)
        except ConnectionResetError:
            return b""


class Hung(WithCluster):
    def test_the_cluster_is_not_settled_while_a_voter_hangs(self):
        """The kernel keeps the connections of a stopped process open."""
        asked, hung = self.start().followers()

        def settled():
            return e2e.http_get(asked.client_address, "/readyz/settled?verbose")

        e2e.wait_until(lambda: settled()[0] == 200, "the cluster is settled")
        hung.pause()
        e2e.wait_until(lambda: f"{hung.name} votes, but is unreachable" in settled()[1], "the hung voter is named")
        self.assertEqual(settled()[0], 503)
        hung.resume()
        e2e.wait_until(lambda: settled()[0] == 200, "the cluster is settled again")


class Full(WithCluster):
    def fill(self, node, count=1000):
        """Connections until one is refused."""
        channels = []
        self.addCleanup(lambda: [channel.close() for channel in channels])
        while len(channels) < count:
            try:
                channels.append(h2_connect(node))
            except OSError:
                return channels
        raise AssertionError(f"{node.name} took {count} connections")

    def check(self, cluster, node, event):
        channels = self.fill(node)
        e2e.wait_until(lambda: refuses(node), "no further connection is taken")
        self.puts_succeed(cluster)
        for channel in channels[len(channels) // 2:]:
            channel.close()
        e2e.wait_until(node.healthy, "connections are accepted again")
        self.assertEqual(node.log_text().count(f'connections are refused port=client reason="{event}'), 1)
        self.finish(cluster)

    def test_connections(self):
        """client.connections_max is reached."""
        cluster = self.start(extra="client = { connections_max = 40; };")
        self.check(cluster, cluster.followers()[0], "client.connections_max is reached")

    def test_many(self):
        """Three Kubernetes API servers keep a connection for each of 1,300 kinds of resources to every node. All work."""
        cluster = self.start()
        node = cluster.followers()[0]
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, (soft, hard))
        channels = []
        self.addCleanup(lambda: [channel.close() for channel in channels])
        for _ in range(min(3 * 1300 + 1000, hard - 1000)):
            channels.append(h2_connect(node))
        self.puts_succeed([node])
        for channel in channels[::100]:
            channel.sendall(h2_frame(PING, 0, 0, b"are you?"))
            while next_frame(channel) != PING:
                pass
        self.finish(cluster)

    def test_descriptors(self):
        """The process may open no further file."""
        cluster = self.start()
        node = cluster.followers()[0]
        limit = len(os.listdir(f"/proc/{node.pid}/fd")) + 20
        resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (limit, limit))
        self.check(cluster, node, "out of file descriptors")


if __name__ == "__main__":
    e2e.main()
