# SPDX-License-Identifier: Apache-2.0
"""
Requests that delete thousands of keys at once: a range, ranges in a transaction, the keys of a lease. Each is one
revision for every reader and watcher, on every node, also after a crash; other requests and watchers go on meanwhile.
"""

from harness import cluster as e2e, rpc, watching

KEYS = 12_000  # more than are deleted in one go (LARGE_DELETE_KEYS)
TXN_PUTS = 120


class LargeDelete(e2e.ClusterTest):
    def setUp(self):
        self.rpc = rpc.proto("rpc")
        self.leader = self.cluster.leader()
        self.client = self.leader.client

    def call(self, path, request, response):
        return self.client.call(f"/etcdserverpb.{path}", request, response)

    def txn(self, *ops):
        return self.call("KV/Txn", self.rpc.TxnRequest(success=ops), self.rpc.TxnResponse)

    def erase(self, prefix, **more):
        return self.rpc.RequestOp(request_delete_range=self.rpc.DeleteRangeRequest(
            key=prefix, range_end=rpc.prefix_end(prefix), **more))

    def fill(self, prefix, lease=0):
        for first in range(0, KEYS, TXN_PUTS):
            self.txn(*(self.rpc.RequestOp(request_put=self.rpc.PutRequest(
                key=b"%s%06d" % (prefix, number), value=b"value", lease=lease))
                for number in range(first, min(first + TXN_PUTS, KEYS))))

    def check_follows(self, revision, before):
        self.assertEqual(revision, before + 1)

    def check_gone_everywhere(self, prefix):
        """And all nodes have the same history."""
        self.cluster.wait_equal_revision()
        hashes = set()
        revision = self.client.range("x").header.revision
        for node in self.cluster:
            self.assertEqual(node.client.prefix(prefix, count_only=True).count, 0)
            hashes.add(node.client.call("/etcdserverpb.Maintenance/HashKV", self.rpc.HashKVRequest(revision=revision),
                                        self.rpc.HashKVResponse).hash)
        self.assertEqual(len(hashes), 1)

    def test_a_range_and_its_watchers(self):
        self.fill(b"range/")
        watcher = self.cluster.followers()[0].client
        concerned, other = watching.Stream(watcher), watching.Stream(watcher)
        self.addCleanup(concerned.close)
        self.addCleanup(other.close)
        concerned.prefix("range/")
        other.prefix("other/")
        deleted = self.client.delete("range/", rpc.prefix_end(b"range/"))
        self.assertEqual(deleted.deleted, KEYS)
        self.client.put("other/1", "x")
        again = self.client.put("range/000007", "again")
        self.assertEqual([e.kv.key for e in other.take_events(1)], [b"other/1"])
        events = concerned.take_events(KEYS + 1)
        self.assertEqual({e.kv.mod_revision for e in events[:KEYS]}, {deleted.header.revision})
        self.assertEqual([e.kv.key for e in events[:KEYS]], [b"range/%06d" % n for n in range(KEYS)])
        self.assertEqual((events[KEYS].kv.key, events[KEYS].kv.mod_revision), (b"range/000007", again.header.revision))
        self.assertEqual(events[KEYS].kv.version, 1)
        self.client.delete("range/000007")
        self.check_gone_everywhere("range/")

    def test_previous_values(self):
        self.fill(b"before/")
        answer = self.client.delete("before/", rpc.prefix_end(b"before/"), prev_kv=True)
        self.assertEqual([kv.key for kv in answer.prev_kvs], [b"before/%06d" % n for n in range(KEYS)])
        self.assertEqual({kv.value for kv in answer.prev_kvs}, {b"value"})

    def test_ranges_in_a_transaction(self):
        self.fill(b"txn/a/")
        self.fill(b"txn/b/")
        put = self.rpc.RequestOp(request_put=self.rpc.PutRequest(key=b"txn-done", value=b"yes"))
        answer = self.txn(self.erase(b"txn/a/"), self.erase(b"txn/b/"), put)
        self.assertEqual([r.response_delete_range.deleted for r in answer.responses[:2]], [KEYS, KEYS])
        self.assertEqual(self.client.range("txn-done").kvs[0].mod_revision, answer.header.revision)
        self.check_gone_everywhere("txn/")

    def test_the_keys_of_a_lease(self):
        lease = self.call("Lease/LeaseGrant", self.rpc.LeaseGrantRequest(TTL=600), self.rpc.LeaseGrantResponse).ID
        self.fill(b"lease/", lease)
        self.client.put("lease/stays", "x")
        before = self.client.range("x").header.revision
        self.call("Lease/LeaseRevoke", self.rpc.LeaseRevokeRequest(ID=lease), self.rpc.LeaseRevokeResponse)
        left = self.client.prefix("lease/")
        self.assertEqual([kv.key for kv in left.kvs], [b"lease/stays"])
        self.check_follows(left.header.revision, before)
        self.client.delete("lease/stays")
        self.check_gone_everywhere("lease/")

    def test_a_crash_right_after_the_answer(self):
        self.fill(b"crash/")
        self.assertEqual(self.client.delete("crash/", rpc.prefix_end(b"crash/")).deleted, KEYS)
        self.leader.kill9()
        self.leader.start()
        self.cluster.wait_healthy()
        self.leader = self.cluster.leader()
        self.client = self.leader.client
        self.check_gone_everywhere("crash/")


class AcrossPartitions(LargeDelete):
    """The same with keys in several partitions. The events of one range fit in a response, but not those of two."""

    extra = "watch = { response_bytes_max = 1048576; };"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        for bound in "lease/006000", "range/006000", "txn/b":
            code, _, errors = e2e.run([e2e.HOLDFASTCTL, "--endpoints", cls.cluster.endpoints, "partition", "split", bound])
            assert code == 0, errors

    def check_follows(self, revision, before):
        """A two-phase commit leaves some revisions unused."""
        self.assertGreater(revision, before)

    def test_the_size_of_a_revision_counts_over_all_partitions(self):
        self.fill(b"txn/a/")
        self.fill(b"txn/b/")
        stream = watching.Stream(self.client)
        self.addCleanup(stream.close)
        stream.prefix("txn/")
        self.assertEqual(self.client.delete("txn/", rpc.prefix_end(b"txn/")).deleted, 2 * KEYS)
        self.assertIn("too large", stream.take().cancel_reason)


if __name__ == "__main__":
    e2e.main()
