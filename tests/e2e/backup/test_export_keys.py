# SPDX-License-Identifier: Apache-2.0
"""ExportKeys returns what a range returns, whatever is written, compacted or split meanwhile, and at any node."""
import contextlib
import os
import shutil
import sqlite3
import time
import unittest

import grpc

from harness import archive, cluster as e2e, ctl, damage, groups
from harness.backup_calls import export
from harness.kv_calls import compact

PARTITIONS = 'partitions = ({ name = "a"; to = "k2"; nodes = ("n1"); }, { name = "b"; from = "k2"; to = "k3"; nodes = ("n2"); },' \
             ' { name = "c"; from = "k3"; });'
PATIENT = "client = { request_timeout_ms = 60000; };"  # an export waits this long for the checksums of a new group


def pairs(responses):
    return [(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease)
            for response in responses for kv in response.range_response.kvs]


class Export(unittest.TestCase):
    def start(self, count, extra=""):
        self.cluster = e2e.Cluster(count, extra=extra)
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check_logs)
        self.client = self.cluster.start()["n1"].client
        e2e.wait_until(lambda: self.client.put("k", ""), "a put")

    def fill(self, size):
        return [e2e.wait_until(lambda i=i: self.client.put(f"k{i * 37 % 400}", os.urandom(size)), "a put")
                for i in range(400)][-1].header.revision

    def check_beside_compactions(self):
        """The keys are larger than all buffers, so the export is still running."""
        self.fill(10)
        self.fill(100000)
        revision = self.client.delete("k19", "k21").header.revision
        keys = archive.dump(self.client)
        self.client.put("k1", "later")
        stream = export(self.client, revision)
        first = next(stream)
        for _ in range(2):
            compact(self.client, self.fill(10))
        self.assertEqual(sorted(pairs([first, *stream])), keys)
        self.assertEqual(self.refusal(revision), grpc.StatusCode.OUT_OF_RANGE)

    def refusal(self, revision):
        with self.assertRaises(grpc.RpcError) as caught:
            list(export(self.client, revision))
        return caught.exception.code()

    def check_revisions(self):
        self.assertEqual(self.refusal(0), grpc.StatusCode.INVALID_ARGUMENT)
        self.assertEqual(self.refusal(2 ** 63 - 1), grpc.StatusCode.OUT_OF_RANGE)

    def check_cancellations(self):
        """There are four slots."""
        revision = self.fill(100)
        for _ in range(6):
            stream = export(self.client, revision, bytes_per_second=1)
            next(stream)
            stream.cancel()
        self.assertEqual(sorted(pairs(export(self.client, revision))), archive.dump(self.client))

    def test_one_group(self):
        self.start(1, "kv = { read_hold_s = 1; };")
        self.check_beside_compactions()
        self.check_revisions()
        self.check_cancellations()

    def test_a_stale_row_fails_the_export(self):
        """A lost write can bring back a row that compaction has deleted. Its checksum is right, and ranges never see it."""
        self.start(1)
        node, earlier = self.cluster["n1"], f"{self.cluster.directory}/earlier.db"
        damage.wait_metric(node, "replicas_without_checksums", 0)
        self.client.put("stale", "old")
        shutil.copy(damage.stop(node), earlier)
        node.start()
        node.wait_healthy()
        node.client.put("stale", "new")
        revision = node.client.put("k", "").header.revision
        compact(node.client, revision)
        with contextlib.closing(sqlite3.connect(damage.stop(node))) as db, db:
            db.execute("ATTACH ? AS earlier", [earlier])
            added = db.execute("INSERT INTO main.history_rows SELECT * FROM earlier.history_rows WHERE key = ?", [b"stale"])
            self.assertEqual(added.rowcount, 1)
        node.start()
        node.wait_healthy()
        self.client = node.client
        self.assertEqual(self.client.range("stale").kvs[0].value, b"new")
        self.assertEqual(self.refusal(revision), grpc.StatusCode.DATA_LOSS)

    def test_partitions_with_and_without_a_replica(self):
        self.start(2, "kv = { read_hold_s = 1; };" + PARTITIONS)
        e2e.wait_until(lambda: [list(p.replicas) for p in groups.partitions(self.cluster["n1"]).values()][:2] == [["n1"], ["n2"]],
                       "the replicas are placed")
        self.check_beside_compactions()
        self.check_revisions()
        self.check_cancellations()

    def check_during(self, **change):
        """Exports back to back. FAILED_PRECONDITION would make a full backup fall back to random reads."""
        node, revision, keys = self.cluster["n1"], self.fill(100), archive.dump(self.client)
        version = groups.change(node, **change)

        def exported_after_the_change():
            answer = groups.ask(node)
            try:
                self.assertEqual(sorted(pairs(export(self.client, revision))), keys)
            except grpc.RpcError as error:
                self.assertEqual(error.code(), grpc.StatusCode.UNAVAILABLE, error.details())
                return False
            return answer.version >= version and not any(p.progress for p in answer.partitions)
        deadline = time.monotonic() + e2e.LIMIT_S
        while not exported_after_the_change():
            self.assertLess(time.monotonic(), deadline)

    def test_a_new_cluster_can_be_exported_at_once(self):
        """A new group's table has no checksums until its leader has raised the feature level."""
        for extra in ("", groups.listed(["a"])):
            self.start(1, PATIENT + extra)
            self.assertEqual(pairs(export(self.client, self.client.range("k").header.revision)), archive.dump(self.client))

    def test_no_fallback_while_groups_begin_and_end(self):
        self.start(2, PATIENT + PARTITIONS)
        self.check_during(action="SPLIT", name="new", at=b"k25")
        self.check_during(action="MERGE", name="b", other="new")

    def test_splits_and_merges(self):
        """The rows of an earlier revision move to another group, and a running export keeps them."""
        self.start(1)
        self.fill(10)
        revision, keys = self.fill(30000), archive.dump(self.client)
        self.client.delete("k3", "k35")
        for words in (["split", "k2", "--name", "b"], ["split", "k31", "--name", "c"], ["merge", "b", "c"]):
            stream = export(self.client, revision)
            first = next(stream)
            rest = list(stream) if words[0] == "merge" else stream  # a merge stops a replica
            code, _, err = ctl.ctl(self.cluster["n1"].client_address, "partition", *words)
            self.assertEqual(code, 0, err)
            self.assertEqual(sorted(pairs([first, *rest])), keys)
            self.fill(10)
        self.assertEqual(sorted(pairs(export(self.client, revision))), keys)


if __name__ == "__main__":
    e2e.main()
