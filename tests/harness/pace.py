# SPDX-License-Identifier: Apache-2.0
"""
pace.py: measures how long this machine delays any process during a test. A time limit is never extended. If a test misses
it while the machine stalls, the test reports that it cannot judge. tests/sim/scenarios_limits.c checks the limits in virtual time.
"""
from __future__ import annotations

import os
import tempfile
import threading
import time
import unittest

EVERY_S = 0.005
QUIET_S = 0.05  # what a quiet machine may take for the same
STEPS = 20      # turns of processes and syncs of disks, one after the other, behind the slowest call that is judged


class Pace:
    """A thread that writes and syncs a few bytes, again and again, and knows the longest time that took."""

    def __init__(self) -> None:
        self.longest_s = 0.0
        self.began = time.monotonic()  # of the current write
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self._work, daemon=True)

    def _work(self) -> None:
        with tempfile.TemporaryFile() as file:
            while not self.ended.is_set():
                self.began = time.monotonic()
                os.pwrite(file.fileno(), b"pace", 0)
                os.fdatasync(file.fileno())
                time.sleep(EVERY_S)
                self.longest_s = max(self.longest_s, time.monotonic() - self.began - EVERY_S)

    def start(self) -> Pace:
        self.thread.start()
        return self

    def stop(self) -> None:
        self.ended.set()
        self.thread.join()

    def __enter__(self) -> Pace:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.stop()

    def stall_s(self) -> float:
        """The longest stall so far, including one that has not ended yet."""
        current_s = time.monotonic() - self.began - EVERY_S if self.thread.is_alive() else 0.0
        return max(self.longest_s, current_s)

    def limit_s(self, limit_s: float) -> float:
        """The limit, unchanged. Raises SkipTest if the machine has stalled, because a missed limit then proves nothing."""
        if self.stall_s() > QUIET_S:
            raise unittest.SkipTest(f"cannot judge a limit of {limit_s:g} s: the machine stalled for {self.stall_s():.2f} s")
        return limit_s

    def check(self, test: unittest.TestCase, took_s: float, limit_s: float, what: str) -> None:
        """Passes only within the limit. A miss that stalls can explain is a skipped subtest, so the test's other checks still run."""
        if took_s < limit_s:
            return
        with test.subTest(what):
            test.assertLess(took_s - STEPS * self.stall_s(), limit_s, f"it took {took_s:.2f} s, which no stall explains")
            test.assertLess(took_s, self.limit_s(limit_s))
