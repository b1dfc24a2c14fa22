# SPDX-License-Identifier: Apache-2.0
"""The history of metrics that each node keeps for the console, and the count of keys. tests/web/test_graphs.py has the graphs."""
import os
import unittest

from harness import disks  # before gRPC starts threads

from harness import cluster as e2e, web
from harness.users import User, basic


def total(points, figure):
    return sum(int(point.get(figure, 0)) for point in points)


class History(unittest.TestCase):
    headers = {}

    def prepare(self, count, **more):
        cluster = e2e.Cluster(count, **more)
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        return cluster

    def call(self, node, path, **request):
        answer = web.post(node.client_address, f"/v3/{path}", request, self.headers)
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def points(self, node):
        return self.call(node, "cluster/history", seconds=1800).get("points", [])

    def test_any_user_sees_all_clients_of_any_member(self):
        """The node that is asked has no replica of the second partition, and the user may read none of the keys."""
        cluster = self.prepare(3, extra='auth = { bcrypt_cost = 4; }; client = { threads = 3; };'
                                        'partitions = ({name = "a"; to = "m";}, {name = "m"; from = "m"; nodes = ("n3");});').start()
        n1, n2, _ = cluster
        for key in "a", "b", "x":
            e2e.wait_until(lambda: n1.client.put(key, "v"), "the partition takes a put")
        for _ in range(6):  # each on a connection of its own, so all client actors take part
            self.assertEqual(web.ask(n2.client_address, "GET", "/kv/x?rev=1000000").status, 400)
        self.assertEqual(web.ask(n2.client_address, "PUT", "/kv/x?lease=7").status, 404)
        with User(n1.client_address) as root:
            root.add("app")
            root.enable()
        for path in "history", "keys":
            self.assertIn("user name is empty", web.post(n1.client_address, f"/v3/cluster/{path}", {}).text)

        self.headers = basic("app")
        self.assertEqual(e2e.wait_until(lambda: self.call(n1, "cluster/keys"), "the user is known")["keys"], "3")
        member_id = self.call(n2, "cluster")["header"]["member_id"]

        def recorded():
            history = self.call(n1, "cluster/member/ask", member_id=member_id, history={})["history"]
            self.assertEqual((history["header"]["member_id"], history["step_s"], history["step_count"]), (member_id, 240, 360))
            points = history.get("points", [])
            self.assertEqual([total(points, figure) for figure in ("reads", "writes", "errors")], [6, 1, 7])
            return points

        points = e2e.wait_until(recorded, "n2 has sampled its requests", every_s=0.5)
        for figure in "measured_ms", "cpu_us", "memory_bytes", "store_bytes", "read_p99_us", "write_p50_us", "fsync_p99_us":
            self.assertGreater(total(points, figure), 0, figure)

    @unittest.skipUnless(os.geteuid() == 0, "mounting a file system needs root")
    def test_a_node_goes_on_recording_while_its_disk_hangs(self):
        """With stall detection off, the request for metrics gets stuck in the log actor."""
        cluster = self.prepare(3, raft="disk_stall_ms = 0;")
        hung = cluster["n3"]
        disk = disks.Disk(hung.data_dir)
        self.addCleanup(disk.close)
        cluster.start()
        disk.freeze()
        web.post(cluster["n1"].client_address, "/v3/kv/put", {"key": "aw=="}, {"grpc-timeout": "1S"})
        for served in 1, 2:  # at most the first one is in a sample that passed the log actor in time
            self.assertEqual(web.ask(hung.client_address, "GET", "/kv/k?prefx").status, 400)
            e2e.wait_until(lambda: total(self.points(hung), "errors") == served, "a sample has the request", every_s=0.5)
        disk.thaw()
        e2e.wait_until(lambda: any(int(point.get("fsync_p99_us", 0)) > 2000000 for point in self.points(hung)),
                       "the long fsync is recorded", every_s=0.5)


if __name__ == "__main__":
    e2e.main()
