# SPDX-License-Identifier: Apache-2.0
"""
`holdfastctl cluster drain`: a member gives up lead and vote before work on its machine, a standby takes the vote, and all of it
survives a restart; `undrain` makes the member a candidate again.
"""
import json
import unittest

from harness import cluster as e2e


class Drain(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(4)
        self.addCleanup(self.cluster.close)
        self.cluster.start_bootstrapped(voters=3)
        self.wait("three vote, and one stands by", lambda members: self.roles(members) == ["standby"] + 3 * ["voter"])

    @staticmethod
    def roles(members):
        return sorted(m["role"] for m in members.values())

    def ctl(self, *words):
        return e2e.run([e2e.HOLDFASTCTL, "--endpoints", self.cluster.endpoints, "-o", "json", "cluster", *words])

    def members(self):
        code, out, err = self.ctl("status")
        self.assertEqual(code, 0, err)
        return {m["name"]: m for m in json.loads(out)["members"]}

    def wait(self, what, condition):
        def look():
            members = self.members()
            return members if condition(members) else None

        return e2e.wait_until(look, what, every_s=0.1)

    def test_a_standby_takes_the_vote_of_a_drained_leader(self):
        leader = self.cluster.leader().name
        (standby,) = [name for name, m in self.members().items() if m["role"] == "standby"]
        code, out, err = self.ctl("drain", leader)
        self.assertEqual(code, 0, err)
        self.assertTrue({m["name"]: m for m in json.loads(out)["members"]}[leader]["draining"])
        self.wait("the standby votes instead", lambda m: m[leader]["role"] == "standby" and m[standby]["role"] == "voter")
        self.assertNotEqual(self.cluster.leader().name, leader)

        for node in self.cluster:  # it is stored
            self.assertEqual(node.terminate(), 0)
        for node in self.cluster:
            node.start()
        self.cluster.wait_healthy()
        self.assertEqual([name for name, m in self.members().items() if m["draining"]], [leader])

        code, _, err = self.ctl("undrain", leader)
        self.assertEqual(code, 0, err)
        self.assertFalse(self.members()[leader]["draining"])
        self.assertEqual(self.ctl("drain", "unknown")[0], 1)

    def test_without_a_standby_only_the_lead_moves(self):
        (standby,) = [name for name, m in self.members().items() if m["role"] == "standby"]
        self.assertEqual(self.ctl("leave", standby)[0], 0)
        self.assertEqual(self.cluster[standby].terminate(), 0)  # removed, so its client port is closed
        leader = self.cluster.leader().name
        self.assertEqual(self.ctl("drain", leader)[0], 0)
        members = self.wait("another member leads", lambda m: any(x["leader"] for x in m.values()) and not m[leader]["leader"])
        self.assertEqual(self.roles(members), 3 * ["voter"])


if __name__ == "__main__":
    e2e.main()
