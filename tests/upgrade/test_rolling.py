# SPDX-License-Identifier: Apache-2.0
"""
Three nodes of the released holdfast 0.1.0 are upgraded one after the other while clients write and read through all of them,
taken back, and upgraded again: what docs/operations.md says under "Upgrading". No acknowledged write is lost (acknowledged.py
says what is checked). Once something new is in use, older programs are refused in plain words.
"""
from __future__ import annotations

import json
import pathlib
import sys
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE), str(HERE.parent / "e2e")]

import contents  # noqa: E402
import released  # noqa: E402
import stored  # noqa: E402

import cluster as e2e  # noqa: E402
from acknowledged import AcknowledgedTest, Load  # noqa: E402
from users import User, refusal  # noqa: E402

EXIT_DATA_FORMAT = 65


class Rolling(AcknowledgedTest):
    def setUp(self) -> None:
        self.old = str(released.programs() / "holdfastd")
        self.cluster = e2e.Cluster(4)
        self.n4 = self.cluster.nodes.pop("n4")  # joins later
        self.addCleanup(self.n4.close)
        for node in self.cluster:
            node.program = self.old
            node.write_config()
        self.cluster.start()

    def status(self, node: e2e.Node | None = None) -> dict[str, object]:
        """`holdfastctl cluster status`, by the word of the leader if it is told by a node of the new version."""
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "--endpoints", node.client_address if node else self.cluster.endpoints,
                                  "-o", "json", "cluster", "status"])
        self.assertEqual(code, 0, err)
        return json.loads(out)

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

    def waits_for(self, text: str) -> None:
        """The leader, which runs the new version, says so."""

        def look() -> bool:
            status = self.status()
            return status["from_leader"] and text in status.get("upgrade", {}).get("waits_for", "")

        e2e.wait_until(look, f"cluster status says that the upgrade waits: {text!r}")

    def exchange(self, node: e2e.Node, program: str) -> None:
        """Stop the node and start the other program on its data directory."""
        self.assertEqual(node.terminate(), 0)
        node.program = program
        node.start()
        node.wait_healthy()

    def lead(self, node: e2e.Node) -> None:
        """Give the node the lead, so that it can say what it waits for."""
        types = node.client.rpc

        def leads() -> bool:
            leader = self.cluster.leader()
            if leader is node:
                return True
            target = node.client.status().header.member_id
            leader.client.call("/etcdserverpb.Maintenance/MoveLeader", types.MoveLeaderRequest(targetID=target),
                               types.MoveLeaderResponse)
            return False

        e2e.wait_until(leads, f"{node.name} leads")

    def upgrade_and_go_back(self, load: Load) -> None:
        n1, n2, n3 = self.cluster
        self.progress(load, "three nodes of the old version")
        self.exchange(n1, e2e.HOLDFASTD)
        self.progress(load, "n1 upgraded")
        self.lead(n2)
        status = self.status(n1)
        self.assertEqual([m["version"] for m in status["members"]], ["0.4.0", "0.1", "0.1"])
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
        self.assertEqual((upgrade["release"], upgrade["possible_release"], upgrade["waits_for"]), ("0.1", "0.4", ""))
        self.assertGreater(upgrade["raises_in_s"], 3000)
        self.progress(load, "all upgraded")
        for node in (n1, n2, n3):
            self.exchange(node, self.old)
        self.progress(load, "all taken back")
        for node in (n1, n2, n3):
            self.exchange(node, e2e.HOLDFASTD)

        e2e.wait_until(lambda: self.status()["upgrade"]["possible_release"] == "0.4", "all understand the new version")
        self.drain("n3", 0)
        self.assertEqual(self.status(n1)["upgrade"]["release"], "0.2")
        self.progress(load, "something new is in use")

    def old_programs_are_refused(self) -> None:
        n1, n2, _ = self.cluster
        self.assertEqual(n1.terminate(), 0)
        n1.program = self.old
        n1.start()
        self.assertEqual(n1.wait(), EXIT_DATA_FORMAT)
        self.assertIn("start the newer holdfast that wrote it", n1.log_text())
        n1.program = e2e.HOLDFASTD
        n1.start()

        self.n4.program = self.old
        self.n4.write_config([self.n4], join=[n2])
        self.n4.start()
        self.n4.wait_log("install holdfast 0.2 or later on node 'n4'")
        self.assertTrue(self.n4.alive())
        self.n4.kill9()
        self.n4.program = e2e.HOLDFASTD
        self.n4.start()
        self.n4.wait_healthy()

    def test_upgrade_under_load(self) -> None:
        load = Load(self.cluster)
        load.start()
        try:
            self.upgrade_and_go_back(load)
            self.old_programs_are_refused()
            self.progress(load, "old programs refused, n4 joined")
        finally:
            load.end()
        self.assertEqual(load.problems, [])
        self.cluster.wait_healthy()
        self.check_history(load)
        everything = self.full_ranges()
        for node in self.cluster:
            self.assertEqual(everything[node.name], everything["n1"])
        self.cluster.check_logs()
        self.cluster.stop()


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
