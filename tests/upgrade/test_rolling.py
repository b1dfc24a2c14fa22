# SPDX-License-Identifier: Apache-2.0
"""
Three nodes of the released holdfast 0.1.0 are upgraded one after the other while clients write and read through all of them,
taken back, and upgraded again: what docs/upgrading.md says. No acknowledged write is lost (acknowledged.py
says what is checked). Once something new is in use, older programs are refused in plain words.
"""
from __future__ import annotations

import unittest

import contents
from harness import released
import rolling
import stored

from harness import cluster as e2e
from harness.acknowledged import Load
from harness.users import User, refusal


class From0_1(rolling.Rolling):
    release, cluster_version = released.V0_1, "0.1"

    def drain(self, name: str, expected: int) -> str:
        """The command that 0.2 brought; what it says on standard error."""
        for node in self.cluster:
            if node.program == e2e.HOLDFASTD:
                code, _, err = e2e.run([e2e.HOLDFASTCTL, "--endpoints", node.client_address, "cluster", "drain", name])
                self.assertEqual(code, expected, err)
        return err

    def users_must_wait(self, node: e2e.Node) -> None:
        with User(node.client_address) as client:
            e2e.wait_until(lambda: "older version" in (refusal(client.auth, "RoleAdd", name="r") or ""), "a role is refused")
            self.assertEqual(client.auth("AuthStatus").authRevision, 1)

    def upgrade_and_go_back(self, load: Load) -> None:
        n1, n2, n3 = self.cluster
        self.progress(load, "three nodes of the old version")
        self.exchange(n1, e2e.HOLDFASTD)
        self.progress(load, "n1 upgraded")
        self.lead(n2)
        status = self.status(n1)
        self.assertEqual([m["version"] for m in status["members"]], [released.TODAYS_VERSION, "0.1", "0.1"])
        self.assertEqual((status["upgrade"]["release"], status["from_leader"]), ("0.1", True))
        self.users_must_wait(n1)
        self.exchange(n2, e2e.HOLDFASTD)
        self.lead(n2)
        self.progress(load, "n2 upgraded, and leads")
        self.waits_for("n3 runs an older version: upgrade it")
        self.assertEqual([m["version"] for m in self.status(n2)["members"]][2], "0.1")
        self.assertIn("some members run an older version", self.drain("n3", 1))
        self.users_must_wait(n2)
        self.exchange(n1, self.old)
        self.progress(load, "n1 taken back")
        self.lead(n1)
        self.progress(load, "the old version leads")
        self.exchange(n1, e2e.HOLDFASTD)

        self.exchange(n3, e2e.HOLDFASTD)
        self.lead(n2)
        upgrade = self.status(n2)["upgrade"]
        self.assertEqual((upgrade["release"], upgrade["possible_release"], upgrade["waits_for"]), ("0.1", "0.6", ""))
        self.assertGreater(upgrade["raises_in_s"], 3000)
        self.progress(load, "all upgraded")
        for node in (n1, n2, n3):
            self.exchange(node, self.old)
        self.progress(load, "all taken back")
        for node in (n1, n2, n3):
            self.exchange(node, e2e.HOLDFASTD)

        e2e.wait_until(lambda: self.status()["upgrade"]["possible_release"] == "0.6", "all understand the new version")
        self.drain("n3", 0)
        self.assertEqual(self.status(n1)["upgrade"]["release"], "0.2")
        self.progress(load, "something new is in use")

    def test_upgrade_under_load(self) -> None:
        self.run_under_load(self.upgrade_and_go_back, "0.2")


class SameOutcome(unittest.TestCase):
    """Nodes of both versions make the same of the same log."""

    maxDiff = 4000

    def test_every_kind_of_request(self) -> None:
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        cluster["n1"].program = cluster["n2"].program = str(released.programs() / "holdfastd")
        cluster.start()
        compacted = contents.write(cluster["n1"].client)
        client, types = cluster["n3"].client, cluster["n3"].client.rpc
        for block in range(0, 6000, 100):
            puts = [types.RequestOp(request_put=types.PutRequest(key=b"many/%05d" % (block + i), value=b"v")) for i in range(100)]
            client.call("/etcdserverpb.KV/Txn", types.TxnRequest(success=puts), types.TxnResponse)
        self.assertEqual(client.delete("many/", "many0").deleted, 6000)
        client.put("many/00017", "again")
        newest = cluster.wait_equal_revision()
        answers = {node.name: stored.answers(node.client, compacted) for node in cluster}
        hashes = {node.name: node.client.call("/etcdserverpb.Maintenance/HashKV", types.HashKVRequest(revision=newest),
                                              types.HashKVResponse).hash for node in cluster}
        self.assertEqual(answers["n3"], answers["n1"])
        self.assertEqual(answers["n3"], answers["n2"])
        self.assertEqual(len(set(hashes.values())), 1, hashes)


if __name__ == "__main__":
    e2e.main()
