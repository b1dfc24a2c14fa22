# SPDX-License-Identifier: Apache-2.0
"""Older versions ignore the first password of a user. So it is refused beside them, while other passwords can be changed."""
import unittest

from harness import cluster as e2e, ctl, released


class Upgrade(unittest.TestCase):
    def test_the_first_password_waits_for_the_last_member(self):
        cluster = e2e.Cluster(3, extra="auth = { bcrypt_cost = 4; };")
        self.addCleanup(cluster.close)
        n1, n2, n3 = cluster
        n3.program = str(released.programs(released.V0_3) / "holdfastd")
        cluster.start()

        def run(node, line):
            code, _, err = ctl.ctl(node.client_address, "--timeout=50s", *line.split())
            return err if code != 0 else "ok"

        for line in ("user add root:old", "user add web --no-password"):
            self.assertEqual(run(n1, line), "ok")
        self.assertEqual(run(n2, "user passwd root --new-user-password new"), "ok")
        self.assertIn("user name not found", run(n2, "user passwd none --new-user-password new"))
        self.assertIn("older version", run(n2, "user passwd web --new-user-password first"))
        self.assertEqual(run(n1, "auth enable"), "ok")

        self.assertEqual(n3.terminate(), 0)
        n3.program = e2e.HOLDFASTD
        n3.start()
        change = "--user root:new user passwd root --new-user-password new".split()
        e2e.wait_until(lambda: "no member can be downgraded to holdfast 0.3" in ctl.ctl(n2.client_address, *change)[2], "the command warns")
        e2e.wait_until(lambda: run(n2, "--user root:new user passwd web --new-user-password first") == "ok", "the password is set")
        for node in cluster:
            e2e.wait_until(lambda: run(node, "--user web:first user get web") == "ok", f"web logs in at {node.name}")
        cluster.check_logs()


if __name__ == "__main__":
    e2e.main()
