# SPDX-License-Identifier: Apache-2.0
"""A partition that is down stays its own problem: its requests are rejected by name, and doctor says what to do."""
import base64
import http.client
import json
import threading
import unittest

from harness import archive, cluster as e2e, ctl, groups, spreading
from harness.kv_calls import ALL, call, grant, keys_of, puts, refusal

import grpc

NOT_EXECUTED = "; the request was not executed and is safe to retry"
# "far" has the lower group number, so it decides the transactions over both.
TWO = 'partitions = ( { name = "far"; to = "m"; nodes = (%s); }, { name = "near"; from = "m"; nodes = ("n1"); } );'


def fetch(node, method, path, body=None):
    connection = http.client.HTTPConnection(node.client_address, timeout=30)
    try:
        connection.request(method, path, body)
        answer = connection.getresponse()
        return answer.status, answer.read().decode()
    finally:
        connection.close()


def output(node, *words):
    return "".join(ctl.ctl(node.client_address, *words)[1:])


def doctor(node):
    return " ".join(output(node, "doctor").split())


class Down(unittest.TestCase):
    def start(self, cluster):
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        groups.at_rest(cluster.start()["n1"])
        return cluster

    def start_five(self, kind=e2e.Cluster):
        """Group 0 survives the loss of n4 and n5, but "far" does not."""
        cluster = self.start(kind(5, extra=TWO % '"n3", "n4", "n5"' + "membership = { voters = 5; };"))
        e2e.wait_until(lambda: "5 voters now" in output(cluster["n1"], "cluster", "status"), "all members vote in group 0")
        return cluster

    def rejected(self, text, function, *words, **more):
        with self.assertRaises(grpc.RpcError) as caught:
            function(*words, **more)
        self.assertEqual((caught.exception.code(), caught.exception.details()),
                         (grpc.StatusCode.UNAVAILABLE, f"holdfast: partition {text}{NOT_EXECUTED}"))

    def wait_down(self, *nodes):
        for node in nodes:
            e2e.wait_until(lambda node=node: NOT_EXECUTED in refusal(node.client.range, "a"), f"{node.name} rejects reads")

    def test_each_request_is_rejected_by_name_and_has_no_effect(self):
        """n3 has the surviving replica, and n1 has none."""
        one, _, three, four, five = cluster = self.start_five()
        lease = grant(one.client)
        call(one.client, "KV/Txn", success=puts([b"a", b"z"], lease=lease))
        before = one.client.range(*ALL)
        four.kill9()
        five.kill9()
        self.wait_down(one, three)
        text = "far has no leader"
        for node in one, three:
            client = node.client
            self.rejected(text, client.put, "a", "2")
            self.rejected(text, client.range, "a")
            self.rejected(text, client.range, *ALL)
            self.rejected(text, client.delete, *ALL)
            self.rejected(text, call, client, "KV/Txn", success=puts([b"z", b"b"]))
            self.rejected(text, call, client, "KV/Txn", compare=[{"key": b"a"}], failure=puts([b"y"]))
            self.rejected(text, call, client, "Lease/LeaseRevoke", ID=lease)
            self.rejected(text, keys_of, client, lease)
            self.rejected(text, call, client, "KV/Compact", "Compaction", revision=before.header.revision)
            self.rejected(text, call, client, "Maintenance/HashKV")
            for request in (("PUT", "/kv/a", "2"), ("PUT", "/kv/a?ttl=60", "2"), ("GET", "/kv/a"), ("DELETE", "/kv/a"),
                            ("POST", "/v3/kv/range", json.dumps({"key": base64.b64encode(b"a").decode()}))):
                status, body = fetch(node, *request)
                self.assertEqual(status, 503, body)
                self.assertIn(text + NOT_EXECUTED, body)
            for words in (["put", "a", "2"], ["get", "a"], ["add", "b"], ["lock", "b", "--", "true"], ["snapshot", "save", "/dev/null"]):
                self.assertIn(text + NOT_EXECUTED, output(node, *words), words)
            call(client, "Lease/LeaseRevoke", ID=grant(client))
            self.assertEqual(client.range("z").count, 1)
        self.assertEqual(ctl.ctl(cluster.endpoints, "put", "a", "2")[0], 1, "the outcome is known")
        self.assertEqual(list(three.client.range(*ALL, serializable=True).kvs), list(before.kvs))
        four.start()
        five.start()
        cluster.wait_healthy()
        self.assertEqual(list(one.client.range(*ALL).kvs), list(before.kvs))
        self.assertEqual(one.client.range("z", revision=before.kvs[-1].mod_revision - 1).count, 0, "nothing was compacted")

    def test_a_serializable_read_is_rejected_if_no_replica_is_left(self):
        one, _, three = self.start(e2e.Cluster(3, extra=TWO % '"n3"'))
        three.kill9()
        self.wait_down(one)
        self.rejected("far has no leader", one.client.range, "a", serializable=True)
        self.rejected("far has no leader", one.client.range, *ALL, serializable=True)

    def test_a_partition_that_awaits_a_backup_rejects_requests(self):
        cluster = self.start(e2e.Cluster(3, extra='partitions = ( { name = "all"; replicas = 3; } );'))
        one = cluster["n1"]
        one.client.put("a", "1")
        path = spreading.save(cluster, "backup.db")
        spreading.lose_all(cluster)
        with spreading.without_room(one):
            spreading.must(one, "snapshot", "restore", path)
        for node in cluster:
            node.start()
        text = "all waits to be loaded from a backup"
        e2e.wait_until(lambda: text in refusal(one.client.put, "a", "2"), "a write is rejected")
        self.rejected(text, one.client.range, "a", serializable=True)
        e2e.wait_until(lambda: text in doctor(one), "doctor says so")

    def hold(self, one, three):
        """Kills the decider under load until it has died between a PREPARE and its decision."""
        delete = {"request_delete_range": {"key": b"p", "range_end": b"q"}}

        def write():
            while not done.is_set():
                refusal(call, one.client, "KV/Txn", success=puts([b"a", b"x"]) + [delete])

        def is_held():
            nonlocal done
            done = threading.Event()
            writers = [threading.Thread(target=write) for _ in range(8)]
            version = sum(kv.version for kv in e2e.wait_until(lambda: one.client.range("x"), "a read").kvs)
            for writer in writers:
                writer.start()
            try:
                e2e.wait_until(lambda: one.client.range("x").kvs[0].version > version + 20, "transactions commit")
                three.kill9()
            finally:
                done.set()
                for writer in writers:
                    writer.join()
            self.wait_down(one)
            if "held" in refusal(one.client.put, "y", "1"):
                return True
            three.start()
            three.wait_healthy()
            return False
        done = threading.Event()
        e2e.wait_until(is_held, "the partition is held", 600)

    def test_a_held_partition_serves_reads_of_other_keys(self):
        one, two, three = cluster = self.start(e2e.Cluster(3, extra=TWO % '"n3"'))
        groups.at_rest(one, groups.change(one, action="SPLIT", at=b"z", name="last", nodes=["n2"]))
        call(one.client, "KV/Txn", success=puts([b"x", b"y"]))
        self.hold(one, three)
        text = "near is held, waits for far"
        for node in one, two:
            client = node.client
            e2e.wait_until(lambda client=client: text in refusal(client.put, "y", "2"), "the node knows")
            revision = client.put("z", "1").header.revision
            self.rejected(text, client.put, "y", "2")
            for keys in (("x",), ("p1",), ("o", "p1"), ("x", b"\0")):
                self.rejected(text, client.range, *keys)
            self.rejected(text, call, client, "KV/Txn", compare=[{"key": b"x"}], success=[{"request_range": {"key": b"y"}}])
            for keys, count in ((("y",), 1), (("q", "x"), 0), (("m", "p"), 0), (("x\0", b"\0"), 2)):
                answer = client.range(*keys)
                self.assertEqual(answer.count, count)
                self.assertGreaterEqual(answer.header.revision, revision)
            both = call(client, "KV/Txn", success=[{"request_range": {"key": key}} for key in (b"y", b"z")])
            self.assertEqual([part.response_range.count for part in both.responses], [1, 1])
            self.assertEqual(client.range("x", serializable=True).count, 1)
        three.start()
        cluster.wait_healthy()
        self.assertEqual(one.client.range("x").kvs[0].mod_revision, one.client.range("a").kvs[0].mod_revision)

    def test_doctor_tells_down_from_lost(self):
        one, two, three, four, five = self.start_five()
        four.kill9()
        five.kill9()
        e2e.wait_until(lambda: "has no leader: start n4, n5" in doctor(one), "doctor names the members")
        self.assertIn("holdfastctl recover --plan", doctor(one))
        self.assertNotIn("for good", doctor(one))
        self.assertRegex(output(one, "partition", "list"), "far: has no leader: start n4, n5\n(.*\n)*.*recover --plan")
        for node in four, five:
            node.wipe()
            node.start()
        lost = "has lost its quorum for good"
        e2e.wait_until(lambda: lost in doctor(one), "doctor sees the loss")
        self.assertIn("holdfastctl recover --force", doctor(one))
        one.wait_log(f"partition {lost} partition=far")
        for node in one, two, three:
            node.kill9()
        for node in one, two, three:
            node.start()
        for node in one, three:  # no leader has reported to them since their start
            e2e.wait_until(lambda node=node: lost in fetch(node, "GET", "/health")[1], "/health tells the loss")
            e2e.wait_until(lambda node=node: lost in output(node, "partition", "list"), "the list tells the loss")

    def test_doctor_tells_that_an_unpartitioned_cluster_is_lost(self):
        one, *others = self.start(e2e.Cluster(3))
        for node in others:
            node.kill9()
        e2e.wait_until(lambda: "have no leader" in doctor(one), "doctor sees the outage")
        self.assertIn("holdfastctl recover --plan", doctor(one))
        for node in others:
            node.wipe()
            node.start()
        e2e.wait_until(lambda: "The cluster has lost its quorum for good" in doctor(one), "doctor sees the loss")

    def test_automatic_compaction_pauses(self):
        one, _, three = self.start(e2e.Cluster(3, extra=TWO % '"n3"' + "compaction = { keep_s = 1; };"))
        three.kill9()
        self.wait_down(one)
        first = one.client.put("z", "0").header.revision
        one.client.put("z", "1", lease=grant(one.client, 12))
        e2e.wait_until(lambda: one.client.range("z").count == 0, "the history is much older than keep_s", every_s=0.2)
        self.assertEqual(one.client.range("z", revision=first).kvs[0].value, b"0")
        three.start()
        e2e.wait_until(lambda: "compacted" in refusal(one.client.range, "z", revision=first), "compaction resumes")

    def test_a_compaction_fails_before_the_outage_is_known(self):
        """A recovery of "far" would need the history of "near"."""
        one, _, three = cluster = self.start(e2e.Cluster(3, extra=TWO % '"n3"'))
        revision = max(one.client.put("z", value).header.revision for value in "01")
        three.kill9()
        self.assertTrue(refusal(call, one.client, "KV/Compact", "Compaction", revision=revision))
        three.start()
        cluster.wait_healthy()
        e2e.wait_until(lambda: one.client.range("a"), "the partition is back")
        self.assertEqual(refusal(call, one.client, "KV/Compact", "Compaction", revision=revision), "", "nothing was compacted")

    def test_the_archive_continues_without_a_hole(self):
        one, _, three = cluster = self.start(archive.Archived(3, extra=TWO % '"n3"' + "compaction = { keep_s = 1; };"))
        cluster.start_service(one)
        cluster.wait_archived(one.client.put("a", "0").header.revision)
        three.kill9()
        self.wait_down(one)
        e2e.wait_until(lambda: "Nothing is being backed up" in doctor(one), "doctor says so")
        e2e.wait_until(lambda: one.client.put("z", "1") and "backup service is not active" in one.log_text(),
                       "the service resigns", 120, 0.2)
        three.start()
        cluster.wait_healthy()
        cluster.wait_archived(one.client.put("a", "1").header.revision)
        self.assertNotIn("gets a hole", one.log_text())

    def test_the_archive_starts_over_after_a_recovery(self):
        """The archive has a write that the survivor lacks, and must not restore it."""
        one, _, three, four, five = cluster = self.start_five(archive.Archived)
        cluster.start_service(one)
        cluster.wait_archived(one.client.put("a", "kept").header.revision)
        e2e.wait_until(lambda: three.client.range("a", serializable=True).count, "the survivor has the first write")
        three.kill9()
        cluster.wait_archived(e2e.wait_until(lambda: one.client.put("b", "lost"), "a put").header.revision)
        four.kill9()
        five.kill9()
        three.start()
        self.wait_down(one)
        e2e.wait_until(lambda: one.client.put("z", "during the outage"), "the healthy partition serves")
        e2e.wait_until(lambda: ctl.ctl(one.client_address, "recover", "--force")[0] == 0, "the recovery succeeds", every_s=1)
        cluster.wait_archived(e2e.wait_until(lambda: one.client.put("c", "later"), "a put").header.revision)
        keys = archive.dump(one.client)
        self.assertEqual([key[0] for key in keys], [b"a", b"c", b"z"])
        code, out, err = cluster.backup("verify")
        self.assertEqual(code, 0, out + err)
        cluster.extra = cluster.extra[cluster.extra.index("backup ="):]
        self.assertEqual(cluster.restored(cluster.empty_node())["keys"], len(keys))
        e2e.wait_until(lambda: self.assertEqual(cluster.report().problem, "") is None, "the service reports no problem")


if __name__ == "__main__":
    e2e.main()
