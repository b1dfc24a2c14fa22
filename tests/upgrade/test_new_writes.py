# SPDX-License-Identifier: Apache-2.0
"""Keys with a TTL, counters and Idempotency-Key wait for the last member of holdfast 0.3.0. Pages and folders do not."""
import unittest

from harness import released

from harness import cluster as e2e, groups, web

NEW_WRITES = (("PUT", "/kv/z/session?ttl=1000", {}), ("POST", "/kv/z/sum?add=1", {}), ("PUT", "/kv/z/once", {"Idempotency-Key": "1"}),
              ("DELETE", "/kv/?prefix", {"Idempotency-Key": "2"}))


class NewWrites(unittest.TestCase):
    def upgrade(self, extra):
        cluster = e2e.Cluster(3, extra=extra)
        self.addCleanup(cluster.close)
        n1, n2, n3 = cluster
        n3.program = str(released.programs(released.V0_3) / "holdfastd")
        cluster.start()

        def ask(node, method, path, headers=None):
            return web.ask(node.client_address, method, path, None, headers)

        keys = ("a/1", "n/1", "n/2", "z/1")
        for key in keys:
            self.assertEqual(ask(n3, "PUT", "/kv/" + key).status, 200)
        for node in (n1, n2):
            for request in NEW_WRITES:
                answer = ask(node, *request)
                self.assertEqual((answer.status, "older version" in answer.text), (400, True), answer)
            self.assertEqual(ask(node, "GET", "/kv/?prefix&separator=/").json, [{"folder": name} for name in ("a/", "n/", "z/")])
            self.assertIn("after=n/1", ask(node, "GET", "/kv/?prefix&limit=2").headers["link"])
        self.assertEqual([pair["key"] for pair in ask(n3, "GET", "/kv/?prefix").json], list(keys))

        self.assertEqual(n3.terminate(), 0)
        n3.program = e2e.HOLDFASTD
        n3.start()
        e2e.wait_until(lambda: ask(n1, "POST", "/kv/z/first?add=1", {"Idempotency-Key": "0"}).text == "1\n", "the version rises")
        cluster.wait_healthy()
        for node in cluster:
            for request in NEW_WRITES:
                answer = ask(node, *request)
                self.assertEqual(answer.status, 200, answer)
        self.assertEqual(ask(n2, "GET", "/kv/z/sum").json, 2)  # the prefix was deleted once
        cluster.check_logs()

    def test_one_group(self):
        self.upgrade("")

    def test_partitions_that_the_old_member_does_not_all_have(self):
        self.upgrade(groups.listed(["b", "m", "t"]).replace(" }", " replicas = 1; }"))


if __name__ == "__main__":
    e2e.main()
