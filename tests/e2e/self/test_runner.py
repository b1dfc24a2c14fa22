# SPDX-License-Identifier: Apache-2.0
"""The scripts behind `make test`: tests/run counts skips, tests/sanitized detects an unusable sanitizer, and .ci/deps leaves no trace."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from harness import cluster as e2e

RUN, SANITIZED, DEPS = (os.path.join(e2e.ROOT, path) for path in ("tests/run", "tests/sanitized", ".ci/deps"))
INTERRUPTIONS = 100  # only a few arrive while bash is still starting its pipeline

SKIPPING = """#!/usr/bin/python3
import unittest

class Sample(unittest.TestCase):
    def test_passes(self):
        print("skipped 'only the output of a program' and went on")

    def test_skips(self):
        print("output in the middle of the line", end="", flush=True)
        self.skipTest("it's not root")

class Whole(Sample):
    @classmethod
    def setUpClass(cls):
        raise unittest.SkipTest("no fish")

unittest.main()
"""


class ScriptTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def program(self, name, text):
        path = self.directory / name
        path.write_text(text if text.startswith("#!") else f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)
        return str(path)

    def run_items(self, *items, in_ci=False):
        return e2e.run([RUN, *items], env=dict(os.environ, FAIL_ON_SKIP="1" if in_ci else ""))[:2]


class Skips(ScriptTest):
    def setUp(self):
        super().setUp()
        self.sample = "sample=" + self.program("sample", SKIPPING)

    def test_a_skip_is_no_pass(self):
        code, out = self.run_items("true", self.sample + " -v")
        self.assertEqual(code, 0, out)
        self.assertEqual(re.findall("^skipped: .*", out, re.M), ["skipped: it's not root (1 in sample)", "skipped: no fish (1 in sample)"])
        self.assertRegex(out.splitlines()[-1], "^1 passed, 0 failed, 1 skipped. To run .*make quick T=")

    def test_a_skip_fails_in_ci(self):
        for options, reason in (" -v", "it's not root"), ("", "2 tests, without a reason"):
            code, out = self.run_items("true", self.sample + options, in_ci=True)
            self.assertEqual((code, out.splitlines()[-2:]), (1, [f"failed: sample  skipped: {reason}", "1 passed, 1 failed, 0 skipped"]))

    def test_a_test_that_cannot_judge_runs_once_more_and_alone(self):
        trace, stalled = self.directory / "trace", "echo \"skipped 'cannot judge this'\""
        other = f"other=until [ -s {trace} ]; do :; done; echo other >>{trace}"
        for again, in_ci, wanted in (("true", True, (0, "3 passed, 0 failed, 0 skipped")),
                                     ("false", False, (1, "2 passed, 1 failed, 0 skipped")),
                                     (stalled, True, (1, "2 passed, 1 failed, 0 skipped")),
                                     (stalled, False, (0, "2 passed, 0 failed, 1 skipped"))):
            trace.write_text("")
            timed = f"timed=if [ -s {trace} ]; then echo again >>{trace}; {again}; else echo first >>{trace}; {stalled}; fi"
            code, out = self.run_items("--jobs", "2", timed, other, "--alone", f"last=echo last >>{trace}", in_ci=in_ci)
            self.assertEqual((code, out.splitlines()[-1].partition(".")[0]), wanted, out)
            self.assertEqual(trace.read_text().split(), ["first", "other", "last", "again"])

    def test_a_skip_does_not_hide_a_failure(self):
        code, out = self.run_items(self.sample + " -v; false")
        self.assertEqual((code, out.splitlines()[-1]), (1, "0 passed, 1 failed, 0 skipped"))


class Sanitizers(ScriptTest):
    def failing_test_after_probe(self, empty_program):
        compiler = self.program("cc", f'cp {self.program("empty", empty_program)} "$2"')
        self.assertEqual(e2e.run([SANITIZED, "--probe", f"{self.directory}/asan", compiler])[0], 0)
        return self.run_items(f"sample={SANITIZED} {self.directory}/asan false")

    def test_one_that_only_sometimes_starts_is_skipped_until_it_works(self):
        code, out = self.failing_test_after_probe(f"mkdir {self.directory}/once 2>/dev/null || yes AddressSanitizer:DEADLYSIGNAL")
        self.assertEqual(code, 0, out)
        self.assertRegex(out, "skipped: asan cannot start on this kernel.*DEADLYSIGNAL")
        self.assertEqual(self.failing_test_after_probe("true")[0], 1)


class Dependencies(ScriptTest):
    """PATH has only harmless programs and stand-ins, so nothing is installed."""

    def setUp(self):
        super().setUp()
        for name in "awk", "env", "grep", "sh", "sleep", "sort", "uname":
            (self.directory / name).symlink_to(shutil.which(name))
        self.env = {"PATH": str(self.directory)}

    def test_without_apt_only_what_is_absent_is_named(self):
        for name in "cc", "make", "protoc", "protoc-gen-c", "pkg-config":
            self.program(name, "true")
        self.assertEqual(e2e.run([DEPS, "build"], env=self.env), (0, "", ""))
        self.program("pkg-config", '[ "$2" != libjwt ]')
        code, _, err = e2e.run([DEPS, "demo"], env=self.env)
        self.assertEqual((code, re.findall(r"^  (\w+ \w+)", err, re.M)), (1, ["library libjwt", "program python3", "program sqlite3"]))

    @unittest.skipUnless(os.path.exists("/etc/debian_version"), "needs Debian or a derivative")
    def test_an_interrupted_installation_asks_nothing_and_leaves_no_service(self):
        calls = self.directory / "calls"
        install = f'echo "$DEBIAN_FRONTEND $SYSTEMD_OFFLINE" >>{calls}; kill -INT 0; exec sleep 600'  # as Ctrl-C does
        for name, text in {"id": "echo 1000", "dpkg": '[ "$1" = --print-architecture ]', "dpkg-query": "", "apt-cache": "", "systemctl": "",
                           "sudo": f'echo "$*" >>{calls}; exec env -i PATH="$PATH" "$@"',
                           "apt-get": f'[ "$1" = update ] || {{ {install}; }}'}.items():
            self.program(name, text)
        for _ in range(INTERRUPTIONS):
            calls.write_text("")
            process = e2e.start_process(["env", "--default-signal", DEPS, "golinks"], env=self.env, start_new_session=True,
                                        stderr=subprocess.DEVNULL)
            self.assertNotEqual(process.wait(e2e.LIMIT_S), 0)
            self.assertRegex(calls.read_text(),
                             r"\Aapt-get update.*\nenv .* apt-get install .*\nnoninteractive 1\nsystemctl disable --quiet haproxy\n\Z")
        self.assertNotRegex(calls.read_text(), r"Status-Fd=[12]\b")  # apt would close it for the packages' scripts


if __name__ == "__main__":
    e2e.main()
