# SPDX-License-Identifier: Apache-2.0
"""Without a leader, long-lived HTTP requests end, and a Lock or Campaign that fails leaves its queue."""
import http.client
import json
import unittest

from harness import cluster as e2e, groups
from harness.web import ask, b64, post

TIMEOUT = "client = { request_timeout_ms = 2000; };"


class NoLeader(unittest.TestCase):
    def start(self, extra):
        cluster = e2e.Cluster(3, extra=extra)
        self.addCleanup(cluster.close)
        return cluster.start()

    def send(self, node, path, body=None):
        connection = http.client.HTTPConnection(node.client_address, timeout=e2e.LIMIT_S)
        self.addCleanup(connection.close)
        connection.request("POST" if body else "GET", path, body and json.dumps(body))
        return connection

    def follow(self, node):
        return [self.send(node, "/watch/k"), self.send(node, "/kv/k?wait"), self.send(node, "/kv/k?prefix&wait"),
                self.send(node, "/v3/watch", {"create_request": {"key": b64("k")}}),
                self.send(node, "/v3/election/observe", {"name": b64("k")})]

    def check_streams_end(self, node, paused):
        early = self.follow(node)
        for other in paused:
            other.pause()
        for connections in early, self.follow(node):
            answers = [connection.getresponse() for connection in connections]
            self.assertEqual([answer.status for answer in answers[:3]], [200, 503, 503])  # EventSource gives up after a 503
            for answer in answers:
                self.assertIn(b"no leader", answer.read())
        for other in paused:
            other.resume()

    def check_queues_are_left(self, node, paused):
        def grant():
            return e2e.wait_until(lambda: post(node.client_address, "/v3/lease/grant", {"TTL": 600}).json.get("ID"), "a lease")

        paths = ["/v3/lock/lock", "/v3/election/campaign"]
        first, second = grant(), grant()
        e2e.wait_until(lambda: ask(node.client_address, "PUT", f"/kv/other?lease={first}", "v").status == 200, "the lease is in use")
        for other in paused:
            other.pause()
        for _ in range(2):  # the first attempt and a retry
            for connection in [self.send(node, path, {"name": b64(path), "lease": first}) for path in paths]:
                self.assertNotEqual(connection.getresponse().status, 200)
        for other in paused:
            other.resume()
        for path in paths:
            e2e.wait_until(lambda: post(node.client_address, path, {"name": b64(path), "lease": second}).status == 200,
                           "the second client is first in the queue")

    def test_a_node_that_has_lost_quorum(self):
        cluster = self.start(TIMEOUT)
        node = cluster.leader()
        others = [other for other in cluster if other is not node]
        self.check_queues_are_left(node, others)
        self.check_streams_end(node, others)

    def test_a_node_without_a_replica_of_a_partition_that_is_down(self):
        cluster = self.start(TIMEOUT + 'partitions = ({ name = "a"; to = "x"; nodes = ["n3"]; }, { name = "x"; from = "x"; });')
        node = cluster["n1"]
        groups.at_rest(node)
        self.check_queues_are_left(node, [cluster["n3"]])
        self.check_streams_end(node, [cluster["n3"]])


if __name__ == "__main__":
    e2e.main()
