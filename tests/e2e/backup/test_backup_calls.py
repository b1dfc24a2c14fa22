# SPDX-License-Identifier: Apache-2.0
"""What the daemon does for the backup service: GetBackupState, ReportBackup, the figures about backups, and the role holdfast-backup."""
import contextlib
import json
import os
import sqlite3
import struct
import tempfile
import unittest

from harness import cluster as e2e, ctl, groups, rpc, revision_times, users
from harness.backup_calls import backup_of, call, export, metrics, report

ALL = (b"\0", b"\0")


def compact(client, revision):
    messages = rpc.proto("rpc")
    client.call("/etcdserverpb.KV/Compact", messages.CompactionRequest(revision=revision), messages.CompactionResponse)


class Calls(unittest.TestCase):
    extra = ""

    def start(self, count=3, extra=""):
        self.cluster = e2e.Cluster(count, extra=self.extra + extra).start()
        self.addCleanup(self.cluster.close)
        self.node = self.cluster[f"n{count}"]
        if self.extra and count > 1:  # n3 has no replica of p1
            version = groups.change(self.node, action="MOVE", name="p1", nodes=["n1"])
            groups.at_rest(self.node, version)
        self.client = self.user()

    def user(self):
        client = users.User(self.node.client_address)
        self.addCleanup(client.close)
        return client

    def test_the_state_has_leases_users_and_the_map(self):
        self.start()
        digests = [call(self.client, "GetBackupState").digest]
        lease = self.client.ask("Lease", "LeaseGrant", TTL=3000).ID
        digests.append(call(self.client, "GetBackupState").digest)
        self.client.add("app")
        state = call(self.client, "GetBackupState", known_digest=digests[1])
        self.assertEqual(len({0, state.digest, *digests}), 4)
        self.assertEqual((list(state.lease_ids), list(state.lease_ttls_s)), ([lease], [3000]))

        revision = self.client.put("z", "v", lease=lease).header.revision
        self.client.renew(lease)
        report(self.client, node="n")
        revision_times.mark_of(self.client, revision)
        for node in self.cluster:
            same = call(node.client, "GetBackupState", known_digest=state.digest)
            self.assertEqual((same.digest, len(same.rows), len(same.lease_ids)), (state.digest, 0, 0))
            self.assertEqual(same.revision, node.client.range(*ALL).header.revision)

        path = os.path.join(self.cluster.directory, "backup.db")
        self.assertEqual(ctl.ctl(self.node.client_address, "snapshot", "save", path)[0], 0)
        with contextlib.closing(sqlite3.connect(path)) as db:
            saved = {n: v for n, v in db.execute("SELECT name, value FROM system") if n.startswith((b"auth", b"saved_map"))}
        self.assertEqual({row.name: row.value for row in state.rows}, saved | {b"saved_policy": struct.pack("<3I", 3, 60, 3600)})
        self.assertEqual(b"saved_map" in saved, bool(self.extra))
        self.node.kill9()
        self.node.start()
        self.assertEqual(e2e.wait_until(lambda: call(self.node.client, "GetBackupState"), "an answer").digest, state.digest)

    def test_one_service_is_active(self):
        self.start()
        self.assertFalse(call(self.client, "GetCluster").HasField("backup"))
        self.assertEqual(metrics(self.node), {"configured": 0, "idle_failing": 0})
        revision = self.client.range("a").header.revision
        self.assertFalse(call(self.client, "ReportBackup", service_id=1).HasField("report"))
        self.assertTrue(report(self.client, 1, node="one").active)
        other = report(self.cluster["n1"].client, 2, node="two")
        self.assertEqual((other.active, other.report.node), (False, "one"))
        call(self.client, "ReportBackup", service_id=1, resign=True)
        self.assertEqual(backup_of(self.node, lambda b: b.vacant).report.node, "one")
        two = report(self.client, 2, node="two", archived_ms=1000, archived_era=3)
        self.assertEqual((two.active, two.report.archived_ms, two.report.archived_era), (True, 1000, 3))
        self.assertEqual(self.client.range("a").header.revision, revision)
        for fields in ({"service_id": 0}, {"node": "n" * 256}, {"problem": "p" * 2048}, {"hold_revision": -1},
                       {"archived_era": -1}, {"archived_era": 2**62}, {"archived_ms": 10**13}):
            self.assertIn("a report needs", users.refusal(report, self.client, **fields))
        self.assertIn("a report needs", users.refusal(call, self.client, "ReportBackup", service_id=1, idle=True))

        self.cluster.leader().kill9()
        left = self.cluster.running()[0]
        self.assertGreaterEqual(backup_of(left, lambda b: b.vacant and b.report.node == "two").silent_ms, 10000)
        self.assertTrue(e2e.wait_until(lambda: report(left.client, 3, node="three"), "an answer").active)

    def test_the_age_of_what_is_not_archived(self):
        self.start()
        archived, archived_ms = revision_times.marked_put(self.client, "z")
        report(self.client, archived_revision=archived, archived_ms=archived_ms)
        for node in self.cluster:
            backup = backup_of(node)
            self.assertEqual((backup.unarchived_ms, backup.verified_ago_ms), (0, 0))
        self.assertEqual([metrics(self.node)[n] for n in ("unarchived_seconds", "verified_age_seconds", "has_problem")],
                         [0, float("inf"), 0])

        later = [revision_times.marked_put(self.client, "z") for _ in range(3)]
        compact(self.client, later[2][0])
        report(self.client, archived_revision=archived, verified_ms=archived_ms, problem="no bucket")
        self.node.kill9()
        self.node.start()
        backup_of(self.node, lambda b: b.report.problem == "no bucket")
        now_ms = e2e.wait_until(lambda: revision_times.times(self.node.client), "an answer").now_ms
        self.assertGreaterEqual(backup_of(self.node).unarchived_ms, now_ms - later[0][1] - 100)
        figures = metrics(self.node)
        self.assertTrue(figures["unarchived_seconds"] >= 1 and 1 <= figures["verified_age_seconds"] < float("inf"), figures)
        self.assertEqual((figures["has_problem"], "silent_seconds" in figures), (1, True))
        e2e.wait_until(lambda: report(self.client, archived_revision=call(self.client, "GetBackupState").revision), "a report")
        backup_of(self.node, lambda b: b.unarchived_ms == 0)

    def test_automatic_compaction_waits_for_the_archive(self):
        self.start(1, "compaction = { keep_s = 1; };")
        report(self.client, hold_revision=self.client.put("z", "first").header.revision + 2)
        revisions = [self.client.put("z", str(i)).header.revision for i in range(5)]
        e2e.wait_until(lambda: users.refusal(self.client.range, "z", revision=revisions[0]), "a compaction")
        for _ in range(3):
            revision_times.marked_put(self.client, "a")
        self.assertEqual(self.client.range("z", revision=revisions[1]).kvs[0].value, b"1")
        report(self.client, hold_revision=revisions[3])
        e2e.wait_until(lambda: users.refusal(self.client.range, "z", revision=revisions[2]), "the next compaction")
        compact(self.client, revisions[4])

    def test_a_restored_cluster_has_no_report(self):
        self.start(1)
        path = os.path.join(self.cluster.directory, "backup.db")
        report(self.client, node="old")
        self.assertEqual(ctl.ctl(self.node.client_address, "snapshot", "save", path)[0], 0)
        self.node.kill9()
        self.node.wipe()
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", path, "-f", self.node.config_path])[0], 0)
        self.cluster.start()
        answer = call(self.node.client, "ReportBackup", service_id=2)
        self.assertEqual((answer.active, answer.HasField("report")), (True, False))

    def test_a_new_cluster_knows_its_origin(self):
        self.start(1)
        path = os.path.join(self.cluster.directory, "backup.db")
        state = call(self.client, "GetBackupState")
        self.assertEqual((state.feature_level, state.HasField("origin")), (5, False))
        for _ in range(2):  # the second restore replaces the origin
            old = self.node.client.put("z", "v").header
            self.assertEqual(ctl.ctl(self.node.client_address, "snapshot", "save", path)[0], 0)
            self.node.kill9()
            self.node.wipe()
            self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", path, "-f", self.node.config_path])[0], 0)
            os.remove(path)
            self.cluster.start()
            state = call(self.node.client, "GetBackupState")
            self.assertEqual((state.origin.cluster_id, state.origin.revision, state.origin.archive_end), (old.cluster_id, old.revision, 0))
            self.assertNotIn(b"origin", [row.name for row in state.rows])
            self.assertEqual(call(self.node.client, "GetBackupState", known_digest=state.digest).origin, state.origin)

    def test_the_right_to_back_up(self):
        audit_path = os.path.join(self.enterContext(tempfile.TemporaryDirectory()), "audit.log")
        self.start(1, f'auth = {{ audit_log = "{audit_path}"; }};')
        root = self.client.enable()
        root.add("app")
        root.auth("RoleAdd", name="holdfast-backup")
        root.auth("UserAdd", name="saver", password=users.password("saver"))
        root.auth("UserGrantRole", user="saver", role="holdfast-backup")
        revision = root.put("z", "v").header.revision
        saver, app = self.user().log_in("saver"), self.user().log_in("app")

        def snapshot(client):
            return list(client.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", timeout=60, metadata=client.metadata))

        def watch(client):
            request = client.rpc.WatchRequest(create_request={"key": b"\0", "range_end": b"\0", "start_revision": revision})
            stream = client.channel.stream_stream("/etcdserverpb.Watch/Watch", response_deserializer=client.rpc.WatchResponse.FromString)(
                iter([request.SerializeToString()]), timeout=60, metadata=client.metadata)
            self.addCleanup(stream.cancel)
            return next(stream)

        calls = [lambda c: c.range(*ALL), snapshot, lambda c: c.ask("Maintenance", "Hash"), lambda c: c.ask("Maintenance", "HashKV"),
                 lambda c: call(c, "GetBackupState"), lambda c: list(export(c, revision)), report]
        for client, expected in ((root, None), (saver, None), (app, users.DENIED)):
            self.assertEqual([users.refusal(one, client) for one in calls], [expected] * len(calls))
            self.assertEqual(watch(client).canceled, client is app)
            revision_times.times(client)
        self.assertEqual(users.refusal(revision_times.times, self.user()), users.NO_USER)
        others = [lambda: saver.put("z", "w"), lambda: saver.delete(*ALL), lambda: compact(saver, revision),
                  lambda: saver.auth("UserList"), lambda: saver.auth("UserGrantRole", user="saver", role="root"),
                  lambda: saver.ask("Maintenance", "Defragment"), lambda: call(saver, "GetConfig")]
        self.assertEqual([users.refusal(one) for one in others], [users.DENIED] * len(others))
        root.auth("UserRevokeRole", name="saver", role="holdfast-backup")
        self.assertEqual([users.refusal(one, saver) for one in calls], [users.DENIED] * len(calls))

        self.assertEqual(self.node.terminate(), 0)
        with open(audit_path, encoding="utf-8") as file:
            lines = [json.loads(line) for line in file]
        self.assertEqual([line["user"] for line in lines if line["method"] == "ReportBackup"], ["app", "saver"])


class CallsInPartitions(Calls):
    extra = groups.listed(["m"])


if __name__ == "__main__":
    e2e.main()
