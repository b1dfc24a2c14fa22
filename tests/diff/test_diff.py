# SPDX-License-Identifier: Apache-2.0
"""
The differential test on a fixed seed, and the test of the test: two etcds show no difference, and each
kind of fault that is put into an answer or an event stream is found and named.
"""
import os
import sys
import unittest

import sides
import diff
import watches
from compare import Difference
from generate import FAMILIES, Generator
from generate_auth import AuthGenerator
from ops import Op, pb
from ranks import Ranks
from run import Failure, Run, replay, shrink

SEED = 20
LONG = "HOLDFAST_LONG" in os.environ  # make test-long


class FixedSeed(unittest.TestCase):
    def compared(self, against, ops, auth=False):
        left, right = diff.start_pair(against)
        failure = None
        try:
            generator = (AuthGenerator if auth else Generator)(SEED, FAMILIES, gaps=against == "partitions")
            run = Run(left, right)
            run.go(generator.next, ops, generator.learn)
        except Failure as problem:
            failure = problem
        finally:
            left.stop()
            right.stop()
        if failure is not None:
            self.fail(f"seed {SEED}, operation {failure.number}, {failure.op}\n{failure}\n"
                      f"again: make diff SEED={SEED} OPS={failure.number} AGAINST={against}{' AUTH=1' if auth else ''}")
        # not a comparison of nothing
        self.assertGreater(run.revision, ops // 8)
        self.assertGreater(run.refused, ops // 100)
        return run

    def test_holdfast_is_as_etcd(self):
        self.compared("holdfast", 4000 if LONG else 1000)

    def test_with_four_partitions(self):
        run = self.compared("partitions", 800)
        self.assertGreater(run.right.ranks.changes[-1], run.revision)
        self.assertIn("partition-events", run.known.used)  # a watcher saw a transaction across a bound

    def test_a_first_watcher_that_is_refused_gets_a_revision_with_partitions(self):
        pair = diff.start_pair("partitions")
        for side in pair:
            self.addCleanup(side.stop)
        empty = pb.WatchRequest(create_request={"key": b"b", "range_end": b"a"})
        replay(*pair, [Op("watch.open", 0, detail={"slot": 0}), Op("watch.create", 0, empty, detail={"slot": 0})])

    def test_with_users(self):
        run = self.compared("holdfast", 1500, auth=True)
        for code in (0, 7, 16):  # allowed, denied, invalid token
            self.assertGreater(run.of_users[code], 10)
        self.assertLessEqual({"auth-txn", "auth-anonymous", "auth-compact", "auth-range"}, set(run.known.used))


class Translation(unittest.TestCase):
    def setUp(self):
        self.ranks = Ranks()
        self.ranks.add(10)
        self.ranks.add(20)

    def test_both_directions(self):
        answer = pb.RangeResponse(header={"revision": 25}, kvs=[{"create_revision": 10, "mod_revision": 20, "version": 10}])
        self.ranks.to_ranks(answer)
        self.assertEqual(answer, pb.RangeResponse(header={"revision": 3}, kvs=[{"create_revision": 2, "mod_revision": 3, "version": 10}]))
        self.assertEqual(self.ranks.to_revisions(pb.RangeRequest(revision=3, max_mod_revision=2, min_mod_revision=4)),
                         pb.RangeRequest(revision=25, max_mod_revision=10, min_mod_revision=26))

    def test_a_key_in_a_gap_is_found(self):
        self.assertRaises(Difference, self.ranks.to_ranks, {"kvs": [{"mod_revision": "11"}]})

    def test_a_change_below_an_earlier_read_is_found(self):
        self.ranks.to_ranks({"header": {"revision": "25"}})
        self.assertRaises(Difference, self.ranks.add, 25)


class OfTheTest(unittest.TestCase):
    def setUp(self):
        self.sides = []

    def tearDown(self):
        for side in self.sides:
            side.stop()

    def pair(self):
        left, right = diff.start_pair("etcd")
        self.sides += [left, right]
        return left, right

    def run_altered(self, alter, families=("kv",), ops=400, seed=3):
        run = Run(*self.pair(), alter=alter)
        generator = Generator(seed, families)
        run.go(generator.next, ops, generator.learn)

    def found(self, change, want_kind=None):
        """A fault put into one answer at operation 100 or later is found there."""
        at = []

        def alter(number, op, answer):
            if number >= 100 and not at and change(op, answer):
                at.append(number)
            return answer

        with self.assertRaises(Failure) as caught:
            self.run_altered(alter)
        self.assertEqual([caught.exception.number], at)
        if want_kind:
            self.assertEqual(caught.exception.op.kind, want_kind)

    def test_two_etcds_do_not_differ(self):
        run = Run(*self.pair())
        generator = Generator(SEED, FAMILIES)
        run.go(generator.next, 2000 if LONG else 400, generator.learn)
        self.assertEqual({name for name in run.known.used if name != "progress"}, set())

    def test_a_wrong_revision_is_found(self):
        def change(op, answer):
            if op.kind != "Put" or answer.code != 0:
                return False
            answer.message.header.revision += 1
            return True
        self.found(change, "Put")

    def test_a_wrong_value_is_found(self):
        def change(op, answer):
            if op.kind != "Range" or answer.code != 0 or not answer.message.kvs or op.request.keys_only:
                return False
            answer.message.kvs[0].value += b"x"
            return True
        self.found(change, "Range")

    def test_a_missing_inner_message_is_found(self):
        """A field that is there and empty is not a field that is missing."""
        def change(op, answer):
            if op.kind != "Put" or answer.code != 0:
                return False
            answer.message.ClearField("header")
            return True
        self.found(change, "Put")

    def test_another_text_is_found(self):
        def change(_op, answer):
            if answer.code == 0:
                return False
            answer.text += "."
            return True
        self.found(change)

    def test_another_code_is_found(self):
        def change(_op, answer):
            if answer.code == 0:
                return False
            answer.code += 1
            return True
        self.found(change)

    def test_a_lost_event_is_found(self):
        """And so are one too many and a wrong one."""
        limit = watches.EVENT_LIMIT_S
        watches.EVENT_LIMIT_S = 3
        original = watches.Stream._take

        def with_fault(fault):
            def take(stream, response):
                if stream.side is self.sides[-1] and response.events and response.events[0].kv.key == b"victim":
                    fault(response)
                original(stream, response)
            return take

        def lose(response):
            del response.events[0]

        def repeat(response):
            response.events.add().CopyFrom(response.events[0])

        def change(response):
            response.events[0].kv.version += 1

        script = [Op("watch.open", 0, detail={"slot": 0}),
                  Op("watch.create", 0, pb.WatchRequest(create_request=pb.WatchCreateRequest(key=b"victim")),
                     detail={"slot": 0, "lives": True}),
                  Op("Put", 0, pb.PutRequest(key=b"victim", value=b"1")),
                  Op("watch.cancel", 0, pb.WatchRequest(cancel_request=pb.WatchCancelRequest(watch_id=0)),
                     detail={"slot": 0, "check": True})]
        try:
            for fault in (None, lose, repeat, change):
                watches.Stream._take = with_fault(fault) if fault else original
                waiting = iter(script)
                run = Run(*self.pair())
                if fault is None:
                    run.go(lambda: next(waiting), len(script))
                    continue
                with self.assertRaises(Failure, msg=fault.__name__) as caught:
                    run.go(lambda: next(waiting), len(script))
                self.assertEqual(caught.exception.op.kind, "watch.cancel")
        finally:
            watches.Stream._take = original
            watches.EVENT_LIMIT_S = limit

    def test_a_difference_is_shrunk(self):
        """Of 24 operations the two that matter are left."""
        state = {}

        def alter(number, op, answer):
            if number == 1:
                state.clear()
            if op.kind == "Put" and op.request.key == b"cause":
                state["put"] = True
            if op.kind == "Range" and op.request.key == b"effect" and "put" in state:
                answer.message.count += 1
            return answer

        script = [Op("Put", 0, pb.PutRequest(key=b"k%d" % i)) for i in range(24)]
        script[5] = Op("Put", 0, pb.PutRequest(key=b"cause"))
        script[20] = Op("Range", 0, pb.RangeRequest(key=b"effect"))

        def start():
            return diff.start_pair("etcd")

        best, failure = shrink(start, script, lambda text: None, alter=alter)
        self.assertEqual([op.request.key for op in best], [b"cause", b"effect"])
        self.assertEqual(failure.number, 2)

    def test_operations_are_kept_as_they_are(self):
        generator = Generator(5, FAMILIES)
        generator.streams, generator.spent = {0: {1}}, {0: set()}
        for _ in range(2000):
            op = generator.next()
            if op.kind in ("watch.open", "watch.close"):
                continue
            again = Op.from_json(op.to_json())
            self.assertEqual((str(again), again.request, again.local, again.via, again.detail),
                             (str(op), op.request, op.local, op.via, op.detail))


class Page(unittest.TestCase):
    def test_the_page_holds_the_table(self):
        page, wanted = diff.page_with_table()
        self.assertEqual(page, wanted, "tests/diff/README.md is not what make diff-docs writes")

    def test_the_page_holds_the_table_of_clients(self):
        script = os.path.join(sides.e2e.ROOT, "tests", "diff", "client_table.py")
        code, _, err = sides.e2e.run([sys.executable, script, "--check"])
        self.assertEqual(code, 0, err)


if __name__ == "__main__":
    sides.in_memory()
    sides.e2e.main()
