# SPDX-License-Identifier: Apache-2.0
"""
Random requests that combine the options which multiply work, over gRPC and JSON. Whatever a request is, the node's memory and
the rows of its longest step stay within their budgets, and a write is either applied and answered, or rejected for good
without a change. SEED=n repeats one request.
"""
import concurrent.futures
import os
import random
import unittest

from harness import cluster as e2e, expensive, groups, rpc
from harness.expensive import BLOBS, BRANCH_OPS, MIB, key, nested, span

KEYS = 120_000  # live ones, and as many deleted ones; more than a write may read
SEEDS = [int(os.environ["SEED"])] if "SEED" in os.environ else range(150)
BYTES_IN_FLIGHT = 16 * MIB
MEMORY_BUDGET = BYTES_IN_FLIGHT + 32 * MIB
# One pass over all keys with a history row for each, and what the limits allow beside it.
STEP_ROWS_BUDGET = 2 * 2 * KEYS + 200_000
READ_ROWS_MAX = 3_000_000  # a read may take any number of steps, so only the test's duration limits its rows
FINAL_CODES = ("INVALID_ARGUMENT", "OUT_OF_RANGE", "FAILED_PRECONDITION")


class Maker:
    def __init__(self, seed, old_revision):
        self.draw, self.old_revision = random.Random(seed), old_revision
        self.flag = f"flag/{seed}".encode()

    def keys(self):
        prefix = self.draw.choice(("live", "live", "dead", "blob"))
        count = BLOBS if prefix == "blob" else KEYS
        first, size = self.draw.randrange(count), self.draw.choice((1, 1, 10, 1000, count, count))
        if size == count:
            return span(prefix)
        return {"key": key(prefix, first), "range_end": key(prefix, first + size) if size > 1 else b""}

    def range(self):
        options = {"limit": (1, 10, 5000), "sort_order": (1, 2), "sort_target": (1, 2, 3, 4), "keys_only": (True,), "count_only": (True,),
                   "revision": (self.old_revision,), "min_mod_revision": (self.old_revision, 1 << 40), "max_create_revision": (1,)}
        return {**self.keys(), **{name: self.draw.choice(values) for name, values in options.items() if self.draw.random() < 0.25}}

    def compare(self):
        """It holds for every key, so it reads them all."""
        operand = self.draw.choice(({"target": "VALUE", "value": b"none"}, {"target": "MOD", "mod_revision": -1}))
        return {**self.keys(), "result": "NOT_EQUAL", **operand}

    def times(self, most):
        return min(most, self.draw.choice((1, 2, 9, 100, 1000, BRANCH_OPS * (BRANCH_OPS - 1))))

    def txn(self, writes):
        count = self.times(BRANCH_OPS ** 2 if writes else READ_ROWS_MAX // KEYS)
        kind = self.draw.choice(("ranges", "ranges", "compares", "own put", "prev_kv", "ignore_value") if writes else
                                ("ranges", "compares", "blobs"))
        if kind == "ranges":
            ops = nested([{"request_range": self.range()}] * count)
        elif kind == "compares":
            ops = nested([self.compare()] * count, "compare")
        elif kind == "blobs":
            ops = nested([{"request_range": {"key": key("blob", n % BLOBS)}} for n in range(self.times(BRANCH_OPS ** 2))])
        elif kind == "own put":
            own = self.flag + b"/own"
            ops = nested([{"request_put": {"key": own, "value": bytes(MIB)}}] + [{"request_range": {"key": own}}] * (count - 1))
        elif kind == "prev_kv":
            ops = [{"request_delete_range": {**span(self.draw.choice(("live", "blob"))), "prev_kv": True}}]
        else:
            ops = nested([{"request_put": {"key": key("blob", n), "ignore_value": True}} for n in range(self.draw.choice((2, BLOBS)))])
        return rpc.proto("rpc").TxnRequest(success=[*ops, *([{"request_put": {"key": self.flag}}] if writes else [])])

    def request(self):
        """Also returns whether it writes the flag."""
        kind = self.draw.choice(("range", "read", "write", "write", "write", "delete"))
        if kind == "range":
            return rpc.proto("rpc").RangeRequest(**self.range()), False
        if kind == "delete":
            return rpc.proto("rpc").DeleteRangeRequest(**span(self.draw.choice(("live", "blob"))), prev_kv=True), False
        return self.txn(kind == "write"), kind == "write"


class OneGroup(unittest.TestCase):
    extra = ""

    @classmethod
    def setUpClass(cls):
        limits = f"client = {{ bytes_in_flight_max = {BYTES_IN_FLIGHT}; request_timeout_ms = 100000; }};"
        cls.cluster = e2e.Cluster(1, election_timeout_ms=2000, extra=limits + cls.extra)
        cls.addClassCleanup(cls.cluster.close)
        cls.node = cls.cluster.start()["n1"]
        if cls.extra:
            groups.at_rest(cls.node, 1)
        expensive.fill_blobs(cls.node)
        expensive.fill(cls.node, "dead", range(KEYS))
        cls.old_revision = cls.node.client.range("x").header.revision
        expensive.fill(cls.node, "live", range(KEYS))
        assert cls.node.client.delete(**span("dead")).deleted == KEYS

    def check(self, request, as_json):
        growth = expensive.Growth(self.node)
        outcome = expensive.send(self.node, request, as_json)
        self.assertLessEqual(growth.bytes, MEMORY_BUDGET)
        self.assertIn(outcome.code, ("OK", *FINAL_CODES), outcome.text)
        self.assertLessEqual(expensive.metric(self.node, "holdfast_apply_step_rows_max"), STEP_ROWS_BUDGET)
        return outcome

    def test_random_requests(self):
        seen = set()
        for seed in SEEDS:
            maker = Maker(seed, self.old_revision)
            request, writes = maker.request()
            as_json = maker.draw.random() < 0.5
            with self.subTest(seed=seed, as_json=as_json, request=" ".join(str(request)[:600].split())):
                before = self.node.client.range("x").header.revision
                outcome = self.check(request, as_json)
                flag = self.node.client.range(maker.flag)
                self.assertEqual(flag.count, writes and outcome.code == "OK")
                if not flag.count:
                    self.assertFalse(self.node.client.range("\0", "\0", min_mod_revision=before + 1, keys_only=True).kvs)
                self.assertEqual([self.node.client.range(**span(p), count_only=True).count for p in ("live", "blob")], [KEYS, BLOBS])
                seen.add((writes, as_json, outcome.code == "OK"))
        if len(SEEDS) > 1:
            self.assertEqual(len(seen), 8, "reads and writes in both protocols were both answered and rejected")

    def test_counts_pay_for_deleted_keys(self):
        counts = [{"request_range": {**span("dead"), "key": key("dead", n), "count_only": True}} for n in range(40)]
        outcome = self.check(rpc.proto("rpc").TxnRequest(success=[{"request_put": {"key": b"flag/counts"}}, *counts]), False)
        self.assertIn("too expensive", outcome.text)

    def test_a_failed_compare_is_not_reported_as_applied(self):
        """The responses together need far more memory than the node has."""
        blob = {"key": key("blob", 0)}
        swap = rpc.proto("rpc").TxnRequest(compare=[{**blob, "target": "MOD", "mod_revision": 1}], success=[{"request_put": blob}],
                                           failure=[{"request_range": blob}])
        with concurrent.futures.ThreadPoolExecutor(128) as pool:
            codes = set(pool.map(lambda _: expensive.send(self.node, swap).code, range(512)))
        self.assertLessEqual(codes, {"OK", "RESOURCE_EXHAUSTED"})

    def test_ordinary_large_work_is_served(self):
        messages = rpc.proto("rpc")
        flag = {"request_put": {"key": b"flag/ordinary"}}
        exists = {"key": key("live", 0), "range_end": key("live", 90_000), "target": "VERSION", "result": "GREATER"}
        for request in (messages.RangeRequest(**span("live")),
                        messages.RangeRequest(**span("blob")),
                        messages.RangeRequest(**span("live"), sort_order="DESCEND", sort_target="MOD", limit=10),
                        messages.RangeRequest(**span("live"), sort_order="ASCEND", sort_target="VALUE", limit=1000),
                        messages.TxnRequest(compare=[exists], success=[flag]),
                        messages.TxnRequest(success=[flag, {"request_range": {**span("live"), "limit": 500}},
                                                     {"request_range": {**span("live"), "count_only": True}}]),
                        # as a lock does, whose earlier holders have left many deleted keys
                        messages.TxnRequest(success=[flag, {"request_range": {**span("dead"), "limit": 1, "sort_order": "ASCEND",
                                                                              "sort_target": "CREATE"}}])):
            for as_json in False, True:
                with self.subTest(as_json=as_json, request=" ".join(str(request).split())):
                    self.assertEqual(self.check(request, as_json)[:2], ("OK", ""))


class Partitions(OneGroup):
    extra = expensive.partitions(KEYS)


if __name__ == "__main__":
    e2e.main()
