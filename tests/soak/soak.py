# SPDX-License-Identifier: Apache-2.0
"""
The test of a release: simulators, fuzzers and a cluster of real processes run side by side for the given time.
`make soak HOURS=8` builds the programs and starts this. HOLDFAST_BIN names the programs of the cluster.
The exit code is 1 after any failure. Ctrl-C ends the run early, with its record.
"""
from __future__ import annotations

import argparse
import concurrent.futures
import datetime
import math
import os
import pathlib
import random
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Mapping

from harness import cluster as e2e, isolation
import leaks
import searches
from searches import Failure

HOURS_MAX = 1000
PROGRESS_S = 600  # between two lines of progress
STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
LOST_WRITE = "was acknowledged and lost"  # the check that must find the planted fault
WHAT_CHARACTERS_MAX = 300


def hours(text: str) -> float:
    try:
        value = float(text)
    except ValueError:
        value = math.nan
    if not 0 < value <= HOURS_MAX:
        raise argparse.ArgumentTypeError(f"HOURS must be a number above 0 and up to {HOURS_MAX}, such as 8 or 0.5, and not {text!r}")
    return value


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hours", type=hours, required=True)
    parser.add_argument("--seed", type=int, default=random.SystemRandom().randrange(1 << 31), help="draws all faults and other seeds")
    parser.add_argument("--build", default="build", help="has the simulators and fuzzers, and gets the record")
    parser.add_argument("--only", choices=("cluster", "planted"), help="run only the cluster, or only the cluster with the planted fault")
    parser.add_argument("--check-arguments", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--detached", action="store_true", help=argparse.SUPPRESS)
    return parser.parse_args()


def commit() -> str:
    code, name, _ = e2e.run(["sh", "-c", "git rev-parse HEAD"])
    if code != 0:
        return "unknown: this is no git repository"
    return name.strip() + (", with uncommitted changes" if e2e.run(["git", "status", "--porcelain"])[1] else ", clean")


def listed(counts: Mapping[str, int]) -> str:
    return ", ".join(f"{count:,} {name.replace('_', ' ')}" for name, count in counts.items()) or "none"


class Soak:
    def __init__(self, options: argparse.Namespace, scratch: str) -> None:
        import rounds  # it needs gRPC, which `make soak` installs only after it has checked the arguments

        self.options = options
        self.began = time.monotonic()
        self.ended = threading.Event()
        self.interrupted = False
        os.makedirs(f"{options.build}/soak", exist_ok=True)
        self.folder = os.path.relpath(tempfile.mkdtemp(prefix=time.strftime("%Y%m%d-%H%M%S-"), dir=f"{options.build}/soak"))
        self.head = {"commit": commit(), "programs": f"{e2e.BIN}: {' '.join(e2e.run([e2e.HOLDFASTD, '--version'])[1].split())}",
                     "seed": str(options.seed)}
        self.planted = ""  # what became of the planted fault
        self.failures: list[Failure] = []
        self.rounds = rounds.Rounds(options.seed, self.ended)
        wanted = [] if options.only else searches.all_searches(options.build, scratch, self.folder)
        self.searches = searches.Searches(wanted, options.seed, self.folder, self.ended)

    def command(self, only: str, build: str = "") -> list[str]:
        return ["env", f"HOLDFAST_BIN={e2e.BIN}", sys.executable, "tests/soak/soak.py", "--build", build or self.options.build,
                "--hours", f"{self.options.hours:g}", "--seed", str(self.options.seed), "--only", only]

    def fail(self, what: str, only: str, kept: str) -> None:
        self.failures.append(Failure(" ".join(what.split())[:WHAT_CHARACTERS_MAX], shlex.join(self.command(only)), kept))
        e2e.say(f"FAILED {self.failures[-1].what}")

    def interrupt(self, _number: int, _frame: object) -> None:
        self.interrupted = True
        self.ended.set()

    def run(self) -> None:
        for number in STOP_SIGNALS:
            signal.signal(number, self.interrupt)
        timer = threading.Timer(self.options.hours * 3600, self.ended.set)
        timer.daemon = True
        timer.start()
        e2e.say(f"soak: {self.options.hours:g} hours with seed {self.options.seed}; the record will be in {self.folder}")
        cores = len(os.sched_getaffinity(0))
        with concurrent.futures.ThreadPoolExecutor(cores) as pool:
            workers = [pool.submit(self.searches.work) for _ in range(cores)]
            try:
                if not self.options.only:
                    self.prove_detection()
                self.run_cluster()
                concurrent.futures.wait(workers)
            finally:
                self.ended.set()
        for worker in workers:
            if problem := worker.exception():
                repeat = f"make soak HOURS={self.options.hours:g} SEED={self.options.seed} HOLDFAST_BIN={shlex.quote(e2e.BIN)}"
                self.failures.append(Failure(f"the searches broke off: {problem!r}", repeat, self.folder))

    def prove_detection(self) -> None:
        """A second soak gets the planted fault. It must fail, and its record must name the lost write and this very command."""
        words = self.command("planted", build=f"{self.folder}/planted")
        process = e2e.start_process(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        output = process.communicate()[0]
        log = pathlib.Path(self.folder, "planted.log")
        log.write_text(output, encoding="utf-8")
        if process.returncode == 1 and re.search(f"^failure .*{LOST_WRITE}.*\n +repeat: {re.escape(shlex.join(words))}$", output, re.M):
            self.planted = f"found: all nodes lost their data, and that run failed ({log})"
        else:
            self.planted = "NOT FOUND"
            self.fail("the planted fault was not reported as a lost write", "planted", str(log))

    def run_cluster(self) -> None:
        """After a failure the cluster stops, so that its files stay as they are."""
        only, kept = self.options.only or "cluster", None
        try:
            self.rounds.start()
            said = time.monotonic()
            while self.rounds.number == 0 or not self.ended.is_set():
                self.rounds.run(planted=only == "planted")
                self.write_samples()
                if time.monotonic() - said > PROGRESS_S:
                    said = time.monotonic()
                    e2e.say(f"soak: {self.wall_time()}, {self.rounds.number} rounds, {len(self.all_failures())} failures")
                if only == "planted":
                    break
            self.rounds.finish()
        except Exception as problem:  # a fault of this program is a failure, too
            kept = f"{self.folder}/cluster"
            pathlib.Path(kept + ".log").write_text(traceback.format_exc(), encoding="utf-8")
            self.fail(f"cluster, round {self.rounds.number}, {self.rounds.doing}: {problem or repr(problem)}", only, kept + "*")
        finally:
            self.rounds.close(kept)
        for name, samples in self.rounds.samples.items():
            for trend in leaks.trends(samples):
                if trend.grows():
                    self.fail(f"{name} grows: {trend}", only, f"{self.folder}/samples.csv")

    def write_samples(self) -> None:
        lines = [",".join(["node", "round", *leaks.FIGURES])]
        for name, samples in self.rounds.samples.items():
            lines += [",".join(map(str, [name, number, *sample.values()])) for number, sample in enumerate(samples, 1)]
        pathlib.Path(self.folder, "samples.csv").write_text("\n".join(lines) + "\n", encoding="utf-8")

    # ---- the record

    def wall_time(self) -> str:
        return str(datetime.timedelta(seconds=round(time.monotonic() - self.began)))

    def all_failures(self) -> list[Failure]:
        return self.failures + self.searches.failures

    def record(self) -> str:
        rows = [*self.head.items(), ("wall time", f"{self.wall_time()} of {self.options.hours:g} hours")]
        gaps = ["interrupted"] if self.interrupted else []  # what a passed run has not shown
        for family, figures in self.searches.figures.items():
            counts = dict(figures)
            simulated = [f"{counts.pop('simulated_ms') / 3_600_000:,.2f} simulated hours"] if "simulated_ms" in counts else []
            rows.append((family, ", ".join([*simulated, listed(counts)])))
        if missed := [search.name for search in self.searches.searches if search.runs == 0]:
            rows.append(("not run", ", ".join(missed)))
            gaps.append("too short for all searches")
        rows += [("cluster", f"{self.rounds.number} rounds: {listed(self.rounds.operations)}"),
                 ("faults", ", ".join(f"{name}: {count:,}" for name, count in sorted(self.rounds.faults.items())) or "none")]
        if self.rounds.no_weather:
            gaps.append(f"no faults of links and disks ({self.rounds.no_weather})")
        for name, samples in self.rounds.samples.items():
            verdict = "; ".join(map(str, leaks.trends(samples)))
            rows.append((f"growth {name}", verdict or f"too short to judge: {len(samples)} of {leaks.SAMPLES_MIN} whole rounds"))
        if not all(map(leaks.trends, self.rounds.samples.values())):
            gaps.append("too short to judge growth")
        if self.planted:
            rows.append(("planted", self.planted))
        for failure in self.all_failures():
            rows += [("failure", failure.what), ("", f"repeat: {failure.repeat}"), ("", f"logs: {failure.kept}")]
        if self.all_failures():
            rows.append(("result", "FAILED"))
        else:
            rows.append(("result", f"no failure, but incomplete: {'; '.join(gaps)}" if gaps else "passed"))
        return "".join(f"{name:<10} {text}\n" for name, text in rows)


def run_detached(options: argparse.Namespace) -> int:
    """Runs the soak isolated, and in a session of its own. Otherwise Ctrl-C would also reach the nodes, and look like a failure."""
    if reason := isolation.why_not():
        e2e.say(f"note  the soak is not isolated: {reason}")
    words = [sys.executable, "-S", isolation.__file__, sys.executable, __file__, *sys.argv[1:], "--seed", str(options.seed), "--detached"]
    process = e2e.start_process(words, stdin=subprocess.DEVNULL, start_new_session=True)
    for number in STOP_SIGNALS:
        signal.signal(number, lambda number, _frame: process.send_signal(number))
    return process.wait()


def main() -> int:
    options = parse()
    if options.check_arguments:
        return 0
    if not options.detached:
        return run_detached(options)
    options.build = os.path.relpath(options.build, e2e.ROOT)
    os.chdir(e2e.ROOT)
    for program in (e2e.HOLDFASTD, e2e.HOLDFASTCTL):
        if not os.access(program, os.X_OK):
            sys.exit(f"soak: {program} is missing; HOLDFAST_BIN must name the folder of the programs")
    with tempfile.TemporaryDirectory(prefix="holdfast-soak-") as scratch:
        soak = Soak(options, scratch)
        soak.run()
    record = soak.record()
    pathlib.Path(soak.folder, "record.txt").write_text(record, encoding="utf-8")
    e2e.say(f"\n{record}{'record':<10} {soak.folder}/record.txt")
    return 1 if soak.all_failures() else 0


if __name__ == "__main__":
    sys.exit(main())
