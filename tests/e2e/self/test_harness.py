# SPDX-License-Identifier: Apache-2.0
"""The test harness itself: a failure outside of the main thread fails its test, and no checker passes without evidence."""
import os
import re
import unittest
from types import SimpleNamespace

from harness import acknowledged, cluster as e2e, groups, pace, promises, uncaught
from harness.load import Attempt, Summary

SAMPLE = """
import contextlib, sys, threading, unittest
from concurrent.futures import ThreadPoolExecutor
from harness import cluster as e2e, ctl, rpc

def fail(*_):
    raise AssertionError("planted")

def in_thread(work):
    thread = threading.Thread(target=work)
    thread.start()
    thread.join()

class Sample(unittest.TestCase):
    def test_thread(self):
        in_thread(fail)

    def test_thread_before_skip(self):
        in_thread(fail)
        self.skipTest("no verdict")

    def test_thread_exit(self):
        in_thread(lambda: sys.exit("planted"))

    def test_future(self):
        with ThreadPoolExecutor() as pool:
            pool.submit(fail)

    def test_handler(self):
        fake = ctl.Fake({"/etcdserverpb.KV/Put": fail})
        with contextlib.closing(fake), rpc.Client(fake.address) as client, contextlib.suppress(rpc.grpc.RpcError):
            client.channel.unary_unary("/etcdserverpb.KV/Put")(b"")

    def test_helper(self):
        e2e.run([sys.executable, "-c", "import harness.cluster; assert False"])

    def test_helper_thread(self):
        e2e.run([sys.executable, "-c", "import harness.cluster, threading; threading.Thread(target=lambda: 1 / 0).start()"])

    def test_passes(self):
        in_thread(sys.exit)
        with ThreadPoolExecutor() as pool:
            self.assertRaises(AssertionError, pool.submit(fail).result)

e2e.main()
"""


class Uncaught(unittest.TestCase):
    def python(self, program):
        env = dict(os.environ)
        del env[uncaught.REPORT_FILE]
        code, _, err = e2e.run(e2e.python("-c", program), env=env)
        self.assertEqual(code, 1, err)
        return err

    def test_each_failure_fails_its_own_test(self):
        failed = re.findall(r"^(?:FAIL|ERROR): (\w+)", self.python(SAMPLE), re.M)
        self.assertEqual(set(failed), set(re.findall(r"def (test_\w+)", SAMPLE)) - {"test_passes"})

    def test_a_program_without_tests_fails_too(self):
        self.assertIn("ZeroDivisionError", self.python("import harness.cluster, threading; threading.Thread(target=lambda: 1 / 0).start()"))


class Checkers(unittest.TestCase):
    def load(self, read_value):
        """One put of "v" was acknowledged for each key. The node returns read_value()."""
        def read(_key, revision):
            return SimpleNamespace(kvs=[SimpleNamespace(create_revision=2, mod_revision=2, version=1, value=read_value())])
        load = acknowledged.Load([SimpleNamespace(client=SimpleNamespace(range=read))])
        load.attempts = {key: ["v"] for key in load.keys}
        load.acknowledged = {key: [(2, "v")] for key in load.keys}
        return load

    def test_the_history_check_reads_every_put(self):
        load = self.load(lambda: b"v")
        self.assertEqual(load.check_history(), len(load.keys))
        self.assertRaisesRegex(AssertionError, "values that no client wrote", self.load(lambda: b"\xf6").check_history)
        self.assertRaisesRegex(AssertionError, "ZeroDivisionError", self.load(lambda: 1 / 0).check_history)

    def test_a_client_that_did_nothing_fails_its_check(self):
        load = self.load(lambda: b"v")
        load.acknowledged = {key: [] for key in load.keys}
        self.assertRaisesRegex(AssertionError, "no put was acknowledged", load.check_history)
        self.assertRaisesRegex(AssertionError, "no acknowledged transaction", groups.Writer([], 0, ["a/"]).check, {})
        watchers = promises.Watchers(None, SimpleNamespace(name="n1"), [(b"a", b"b")], False)
        self.assertRaisesRegex(AssertionError, "no event to check", watchers.check, [])

    def test_a_client_that_never_recovers_counts_as_failing(self):
        attempts = [Attempt("writer", "put", second, second + 1, second < 2, "") for second in range(10)]
        self.assertEqual(Summary(attempts, 0, 10).longest_failing_s, 8)

    def test_a_stall_never_turns_a_missed_limit_into_a_pass(self):
        close, apart = [(0, 0.15), (1, 1.15)], [(0, 0.15), (9, 9.15)]
        for stalls, took_s, failures, skips in ((close, 0.9, 0, 0), ([], 1.0, 1, 0), ([(0, 0.06)], 1.2, 1, 0), ([(0, 0.8)], 1.2, 0, 1),
                                                (close, 1.2, 0, 1), (apart, 1.2, 1, 0), (close, 10, 1, 0)):
            machine = pace.Pace()
            machine.stalls = stalls
            test = unittest.FunctionTestCase(lambda: machine.check(test, took_s, 1, "a pause"))
            result = test.run()
            self.assertEqual((result.errors, len(result.failures), len(result.skipped)), ([], failures, skips))


if __name__ == "__main__":
    e2e.main()
