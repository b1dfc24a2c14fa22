# SPDX-License-Identifier: Apache-2.0
"""A logout holds at members with holdfast 0.5, and the holdfastctl of 0.5 copes with today's defaults."""
import unittest

from harness import cluster as e2e, groups, released, web
from harness.users import BAD_TOKEN, User, password, refusal


class Upgrade(unittest.TestCase):
    def test_one_old_member_and_the_old_holdfastctl(self):
        programs = released.programs(released.V0_5)
        cluster = e2e.Cluster(3, extra=groups.listed(["m"]) + "auth = { bcrypt_cost = 4; };")
        self.addCleanup(cluster.close)
        new, _, old = cluster
        old.program = str(programs / "holdfastd")
        cluster.start()
        self.enterContext(User(new.client_address)).enable().add("ann")
        token = self.enterContext(User(new.client_address)).log_in("ann").token
        self.assertEqual(web.post(new.client_address, "/v3/auth/logout", {}, {"Authorization": token}).status, 200)
        for node in cluster:
            with User(node.client_address, token) as ann:
                self.assertEqual(refusal(ann.range, "ann/k"), BAD_TOKEN)
                self.assertIsNone(refusal(ann.log_in("ann").range, "ann/k"))
        for words in (["put", "ann/k", "v", "--ttl", "60"], ["status"], ["member", "list"], ["cluster", "status"], ["partition", "list"]):
            code, out, err = e2e.run([str(programs / "holdfastctl"), "-e", new.client_address, "--user", "ann:" + password("ann"), *words])
            self.assertEqual(code, 0, out + err)
        cluster.stop()


if __name__ == "__main__":
    e2e.main()
