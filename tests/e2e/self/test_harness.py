# SPDX-License-Identifier: Apache-2.0
"""The test harness itself: a failure outside of the main thread fails its test, and no checker passes without evidence."""
import os
import re
import unittest
from types import SimpleNamespace

from harness import acknowledged, cluster as e2e, pace, promises, rpc, uncaught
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


class Store:
    """Applies every write, and keeps all versions in `kvs`."""

    def __init__(self):
        self.kvs, self.revision = [], 1

    def apply(self, write, error):
        self.revision += 1
        self.kvs += [SimpleNamespace(key=key, value=write.value, mod_revision=self.revision, create_revision=2,
                                     version=1 + sum(kv.key == key for kv in self.kvs)) for key in write.keys]
        if error:
            failure = rpc.grpc.RpcError()
            failure.details = lambda: error
            raise failure
        return SimpleNamespace(header=SimpleNamespace(revision=self.revision))

    def prefix(self, prefix):
        return SimpleNamespace(kvs=list({kv.key: kv for kv in self.kvs if kv.key.startswith(prefix.encode())}.values()))

    def range(self, key, revision):
        return SimpleNamespace(kvs=[kv for kv in self.kvs if kv.key == key and kv.mod_revision <= revision][-1:])


class Checkers(unittest.TestCase):
    def writer(self, prefixes, *errors, keys=0):
        """A writer that has made an attempt for each of the errors (None: success), and a mock store with all those writes."""
        writer, store = acknowledged.Writer(acknowledged.Route(None), 0, prefixes, keys=keys), Store()
        for count, error in enumerate(errors):
            writer.send = lambda _, write: store.apply(write, error)
            writer.attempt(0 if keys else count, count)
        return writer, store

    def test_the_writer_accepts_both_outcomes_of_a_timeout(self):
        writer, store = self.writer("a", None, "timeout", None, keys=1)
        self.assertEqual(writer.check(store), 3)
        del store.kvs[1]
        store.kvs[1].version = 2
        self.assertEqual(writer.check(store), 2)

    def test_the_writer_finds_each_broken_promise(self):
        for keys in 0, 1:
            for harm, message in ((lambda kvs: kvs.clear(), "found: None. was acknowledged and lost"),
                                  (lambda kvs: setattr(kvs[0], "value", b"\xf6"), "values that no client wrote"),
                                  (lambda kvs: setattr(kvs[0], "version", 2), "versions do not count up"),
                                  (lambda kvs: setattr(kvs[3], "mod_revision", 9), "revision 3, found: 9"),
                                  (lambda kvs: kvs.pop(), "a part of a transaction")):
                writer, store = self.writer(["a", "b"], None, None, "timeout", keys=keys)
                if "revision 3" in message:
                    del store.kvs[4:]
                harm(store.kvs)
                self.assertRaisesRegex(AssertionError, message, writer.check, store)
        writer, store = self.writer("a", None, "etcdserver: no leader")
        self.assertRaisesRegex(AssertionError, "was rejected, yet is there", writer.check, store)

    def test_a_client_that_did_nothing_fails_its_check(self):
        writer, store = self.writer("a", "timeout")
        self.assertRaisesRegex(AssertionError, "proves nothing", writer.check, store)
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
