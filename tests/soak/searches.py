# SPDX-License-Identifier: Apache-2.0
"""
searches.py: runs the simulators and the fuzzers with new seeds, one process for each seed, until the soak ends.

The simulators get two thirds of the time, and the fuzzers one third. A run that the end interrupts is not counted.
"""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import os
import pathlib
import random
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import threading
import time

from harness import cluster as e2e

SIM_MODES = ("", "--users", "--whole", "--groups", "--whole --groups", "--damage", "--damage --whole --groups")
FUZZ_S = 20  # for one seed. The next seed begins with the inputs that this one has found
SCENARIO_PARTS = 9  # a run has one part of the written scenarios
RUN_LIMIT_S = 3600  # a run that takes longer hangs
FAILURES_MAX = 3  # of one search. It then gets no more seeds, so a frequent failure cannot fill the disk


@dataclasses.dataclass
class Failure:
    what: str
    repeat: str  # a command for the shell, in the root of the source tree
    kept: str  # the file or folder with the logs


@dataclasses.dataclass
class Search:
    name: str
    family: str  # the record adds up the figures of one family
    words: list[str]  # the command, with {seed} in place of the seed
    share: float = 1
    used_s: float = 0
    runs: int = 0
    failures: int = 0


def all_searches(build: str, scratch: str, folder: str) -> list[Search]:
    """scratch gets the inputs that the fuzzers have found, and folder those that fail."""
    sims = os.path.join(build, "release/tests/sim")
    simulators = [Search(f"sim {mode}".strip(), "simulator", [f"{sims}/sim", "--seed", "{seed}", *mode.split()]) for mode in SIM_MODES]
    simulators.append(Search("archive", "archive", [f"{sims}/archive/sim", "--seed", "{seed}"]))
    scenarios = [Search(f"scenarios {part}", "simulator", [f"{sims}/sim", "--seed", "{seed}", "--scenario", f"{part}/{SCENARIO_PARTS}"],
                        share=1 / SCENARIO_PARTS) for part in range(1, SCENARIO_PARTS + 1)]
    names = sorted(path.stem for path in pathlib.Path("tests/fuzz").glob("fuzz_*.c"))
    fuzzers = []
    for name in names:
        found, known = pathlib.Path(scratch, name), pathlib.Path("tests/fuzz/corpus", name)
        found.mkdir()
        words = [f"{build}/fuzz/tests/fuzz/{name}", "-seed={seed}", f"-max_total_time={FUZZ_S}", "-timeout=60", "-print_final_stats=1",
                 f"-artifact_prefix={folder}/{name}-", str(found), *([str(known)] if known.exists() else [])]
        fuzzers.append(Search(name, "fuzzers", words, share=(len(simulators) + 1) / 2 / len(names)))
    return simulators + fuzzers + scenarios


def figures_in(output: str) -> dict[str, int]:
    """Those of the simulators' line `figures:`, or of libFuzzer's statistics."""
    if line := re.search(r"^figures: (.*)", output, re.M):
        return {name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", line[1])}
    if line := re.search(r"^stat::number_of_executed_units: *(\d+)", output, re.M):
        return {"inputs": int(line[1])}
    return {}


def repeat_command(words: list[str], output: str) -> str:
    """The run of a fuzzer depends on what earlier runs have found, so its command has the input that failed."""
    if line := re.search(r"^  replay: (.*)", output, re.M):
        return line[1]
    if line := re.search(r"Test unit written to (.*)", output):
        return shlex.join([words[0], "-timeout=60", line[1]])
    return shlex.join(words)


class Searches:
    def __init__(self, searches: list[Search], seed: int, folder: str, ended: threading.Event) -> None:
        self.searches, self.folder, self.ended = searches, folder, ended
        self.draw = random.Random(seed)
        self.lock = threading.Lock()  # for the counts of the searches, and for `draw`, `figures` and `failures`
        self.figures: dict[str, collections.Counter[str]] = {search.family: collections.Counter() for search in searches}
        self.failures: list[Failure] = []

    def work(self) -> None:
        """Runs one seed after the other. Several threads may call it."""
        while not self.ended.is_set():
            with self.lock:
                left = [search for search in self.searches if search.failures < FAILURES_MAX]
                if not left:
                    return
                search = min(left, key=lambda search: search.used_s / search.share)
                search.used_s += 1  # so that the next thread begins with another search
                seed = self.draw.randrange(1 << 20, 1 << 31)  # above the fixed seeds, and within libFuzzer's range
            self.run(search, seed)

    def run(self, search: Search, seed: int) -> None:
        words = [word.replace("{seed}", str(seed)) for word in search.words]
        began = time.monotonic()
        with tempfile.TemporaryDirectory() as scratch:
            log = pathlib.Path(scratch, "output")
            code = self.wait_for(words, log)
            if code is None and self.ended.is_set():
                return
            output = log.read_text(encoding="utf-8", errors="replace")
            figures = figures_in(output)
            with self.lock:
                search.used_s += time.monotonic() - began
                search.runs += 1
                self.figures[search.family].update(figures, seeds=1)
                if code == 0 and figures:
                    return
                search.failures += 1
                kept = shutil.copy(log, f"{self.folder}/{re.sub(' -*', '-', search.name)}-{seed}.log")
                self.failures.append(Failure(f"{search.name}, seed {seed}: {reason(code, output)}", repeat_command(words, output), kept))
                e2e.say(f"FAILED {self.failures[-1].what}")

    def wait_for(self, words: list[str], log: pathlib.Path) -> int | None:
        """Returns the exit code, or None if the run was stopped. It gets the processor time that the cluster leaves."""
        with open(log, "wb") as file:
            process = subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "nice", "-n", "15", *words], stdin=subprocess.DEVNULL,
                                       stdout=file, stderr=file, env=os.environ | {"TMPDIR": str(log.parent)}, process_group=0)
        limit = time.monotonic() + RUN_LIMIT_S
        while not self.ended.is_set() and time.monotonic() < limit:
            with contextlib.suppress(subprocess.TimeoutExpired):
                return process.wait(0.5)
        os.killpg(process.pid, signal.SIGKILL)  # a simulator runs its seed in a child
        process.wait()
        return None


def reason(code: int | None, output: str) -> str:
    if code is None:
        return f"it did not end within {RUN_LIMIT_S} s"
    if code == 0:
        return "it printed no figures"
    line = re.search(r"^(?:FAILED|SUMMARY:) (.*)", output, re.M)
    return line[1] if line else f"exit code {code}"
