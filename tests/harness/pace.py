# SPDX-License-Identifier: Apache-2.0
"""
pace.py: measures when the host stalls during a test. A time limit is never extended. If a test misses it by no more than
the stalls add up to, the test reports that it cannot judge, and tests/run reruns it alone. The probe shares the host with
the nodes and may be stalled by them, so in CI a second such result is a failure.
tests/sim/scenarios_limits.c checks the limits in virtual time.
"""
from __future__ import annotations

import os
import tempfile
import threading
import time
import unittest

EVERY_S = 0.005
QUIET_S = 0.05  # a probe that takes longer is a stall


class Pace:
    """A thread that repeatedly writes and fsyncs a few bytes, and records each stall."""

    def __init__(self) -> None:
        self.stalls: list[tuple[float, float]] = []  # began, ended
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
                self.stalls += self._current_stall()

    def _current_stall(self) -> list[tuple[float, float]]:
        began, ended = self.began, time.monotonic() - EVERY_S
        return [(began, ended)] if self.thread.is_alive() and ended - began > QUIET_S else []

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

    def stalled_s(self, span_s: float) -> float:
        """The most time that the host has spent stalled within any span_s, including a stall that has not ended yet."""
        stalls = dict(self._current_stall() + self.stalls).items()  # the thread may record the current stall meanwhile
        return max((sum(max(0.0, min(ended, start + span_s) - began) for began, ended in stalls if began >= start)
                    for start, _ in stalls), default=0.0)

    def check(self, test: unittest.TestCase, took_s: float, limit_s: float, what: str) -> None:
        """Passes only within the limit. A miss that stalls explain is a skipped subtest, so the test's other checks still run."""
        if took_s < limit_s:
            return
        stalled_s = self.stalled_s(took_s)
        figures = f"{took_s:.2f} s against a limit of {limit_s:g} s, while the host stalled for {stalled_s:.2f} s"
        with test.subTest(what):
            test.assertLess(took_s - stalled_s, limit_s, figures)
            test.skipTest(f"cannot judge {figures}")
