# SPDX-License-Identifier: Apache-2.0
"""The soak reports what it should: growth, a lost write, a failed seed, and a run that is too short to judge."""
import contextlib
import pathlib
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import unittest

import soak

from harness import cluster as e2e
import leaks
import searches


def growing(samples):
    return [trend.figure for trend in leaks.trends(samples) if trend.grows()]


def memory(mebibytes):
    return [dict.fromkeys(leaks.FIGURES, 7) | {"KiB of memory": round(value * 1024)} for value in mebibytes]


class Growth(unittest.TestCase):
    def test_a_steady_rise_is_growth(self):
        self.assertEqual(growing(memory(30 + number / 4 + number % 3 * 5 for number in range(200))), ["KiB of memory"])

    def test_warm_up_peaks_and_one_step_are_no_growth(self):
        for name, values in {"warm-up": [min(number * 4, 200) for number in range(100)],
                             "a cache that begins again": [number % 5 * 20 for number in range(100)],
                             "peaks": [30 + (number * 9 if number % 10 == 9 else 0) for number in range(100)],
                             "one step": [30] * 60 + [90] * 40}.items():
            with self.subTest(name):
                self.assertEqual(growing(memory(values)), [])

    def test_a_wal_may_rise_up_to_its_limit(self):
        for most_mib, expected in ((250, []), (400, [leaks.WAL])):
            samples = [sample | {leaks.WAL: most_mib * 1024 * number // 100} for number, sample in enumerate(memory([30] * 100))]
            self.assertEqual(growing(samples), expected)

    def test_few_samples_get_no_verdict(self):
        self.assertEqual(leaks.trends(memory(range(leaks.SAMPLES_MIN - 1))), [])

    def test_a_real_node_that_holds_more_in_each_round(self):
        cluster = e2e.Cluster(1).start()
        self.addCleanup(cluster.close)
        node, samples = cluster["n1"], []
        for number in range(leaks.SAMPLES_MIN):
            for _ in range(3):
                connection = self.enterContext(socket.create_connection(("127.0.0.1", node.client_port)))
                connection.sendall(b"GET /version HTTP/1.1\r\nHost: localhost\r\n\r\n")
                self.assertTrue(connection.recv(1))
            with open(f"{node.group_dir}/left-{number}", "wb") as file:
                file.truncate(4 << 20)
            samples.append(leaks.measure(node.pid, node.data_dir))
        self.assertEqual(set(growing(samples)) - {"KiB of memory"}, {"descriptors", "files", "KiB in files"})


class Record(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def words(self, *more):
        return [sys.executable, soak.__file__, "--build", self.folder, *more]

    def record(self):
        (path,) = pathlib.Path(self.folder).glob("soak/*/record.txt")
        return path.read_text()

    def test_bad_hours(self):
        for text in ("", "0", "-1", "8h", "nan", "inf"):
            code, _, err = e2e.run(self.words(f"--hours={text}"))
            self.assertEqual(code, 2)
            self.assertIn("HOURS must be a number above 0", err)

    def test_the_planted_fault_fails_the_run(self):
        code, out, _ = e2e.run(self.words("--hours", "1", "--seed", "5", "--only", "planted"), timeout_s=10 * e2e.LIMIT_S)
        self.assertEqual(code, 1, out)
        self.assertIn(self.record(), out)
        self.assertRegex(self.record(), f"\nfailure .*{soak.LOST_WRITE}\n +repeat: .* --seed 5 --only planted\n.*\nresult +FAILED\n$")
        self.assertEqual(len(list(pathlib.Path(self.folder).glob("soak/*/cluster/n?.log"))), 5)

    def test_ctrl_c_ends_with_a_record_that_says_what_is_missing(self):
        process = e2e.start_process(self.words("--hours", "1", "--only", "cluster"), stdout=subprocess.PIPE, text=True)
        next(line for line in process.stdout if line.startswith("soak: "))
        process.send_signal(signal.SIGINT)
        out = process.stdout.read()
        process.stdout.close()
        self.assertEqual(process.wait(), 0, out)
        self.assertRegex(self.record(), "\ncluster +1 rounds: .* puts")
        self.assertRegex(self.record(), r" [1-9][\d,]* revisions read back")
        self.assertRegex(self.record(), "\nresult +no failure, but incomplete: interrupted; .*too short to judge growth\n$")

    def test_a_search_that_fails_is_recorded_and_given_up(self):
        script = 'echo "figures: operations=2"; echo "FAILED seed=$0"; exit 1'
        run = searches.Searches([searches.Search("broken", "simulator", ["sh", "-c", script, "{seed}"])], 1, self.folder, threading.Event())
        with contextlib.redirect_stdout(None):
            run.work()
        self.assertEqual(run.figures["simulator"], {"operations": 2 * searches.FAILURES_MAX, "seeds": searches.FAILURES_MAX})
        self.assertEqual(len({failure.repeat for failure in run.failures}), searches.FAILURES_MAX)
        for failure in run.failures:
            code, out, _ = e2e.run(["sh", "-c", failure.repeat])
            self.assertEqual((code, out), (1, pathlib.Path(failure.kept).read_text()))
            self.assertIn(re.search(r"seed=\d+", out)[0], failure.what)


if __name__ == "__main__":
    e2e.main()
