#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
backup.py: time and memory of a full copy, a verification and a restore, and the latency of puts meanwhile.
Also time and memory of the undo of a large delete.
docs/benchmarks.md describes the method.
"""
from __future__ import annotations

import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import Any

import bench
import drive
import tail
from comparison import positive
from results import Table, number

e2e = bench.e2e
LOOK_S = 0.2
RATIO_MOST = 1.5
UNDO_S_MOST, UNDO_MIB_MOST = 120, 200
PREFIX = drive.STORED.decode()
CONTROL_RATIO_MOST = 1.2  # if the clusters differ more without any service, the run shows nothing
WARM_UP, CONTROL, CHANGES, COPY, VERIFY, RESTORE = "warm-up", "no service", "changes only", "full backup", "verification", "restore"


def children(pid: int) -> list[int]:
    return [int(child) for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def peak_mib(pid: int) -> float:
    """Of a process and its children; 0 if it has just ended."""
    try:
        with open(f"/proc/{pid}/status") as status:
            return sum(int(line.split()[1]) for line in status if line.startswith("VmHWM")) / 1024 + sum(map(peak_mib, children(pid)))
    except OSError:
        return 0


@dataclasses.dataclass
class Row:
    what: str
    last_words: str = ""  # of the work in the log; without them it lasts for --seconds
    seconds: float = 0
    mib: float = 0
    took_ms: list[float] = dataclasses.field(default_factory=list)
    twin_took_ms: list[float] = dataclasses.field(default_factory=list)

    def p99(self) -> tuple[float, float, float]:
        """With the work, without it, and their ratio."""
        ours, twin = (bench.percentile(sorted(took), 0.99) for took in (self.took_ms, self.twin_took_ms))
        return ours, twin, ours / twin

    def cells(self) -> list[str]:
        cells = [self.what, f"{self.seconds:.0f}" if self.what in (COPY, VERIFY, RESTORE) else "", f"{self.mib:.0f}" if self.mib else ""]
        if not self.took_ms:
            return cells + [""] * 5
        ours, twin, ratio = self.p99()
        goal = ["", ""] if self.what == CONTROL else [f"{RATIO_MOST} or less", "met" if ratio <= RATIO_MOST else "missed"]
        return [*cells, *map(number, (ours, twin, ratio)), *goal]


class Run:
    """The speed of a machine drifts within minutes. So the puts go in turns to the cluster and to its twin, which has no service."""

    def __init__(self, system: bench.Holdfast, twin: bench.Holdfast, options: argparse.Namespace) -> None:
        self.system, self.twin, self.options = system, twin, options
        self.log = pathlib.Path(system.directory, "backup.log")
        self.process: subprocess.Popen[Any] | None = None

    def start(self, node: Any, command: str) -> None:
        self.stop()
        with self.log.open("w") as log:
            self.process = e2e.start_process([e2e.HOLDFASTCTL, "backup", command, "-f", node.config_path], stdout=log, stderr=log)

    def stop(self) -> None:
        if self.process is not None and self.process.poll() is None:
            self.signal_job(signal.SIGCONT)
            self.process.terminate()
            self.process.wait()

    def signal_job(self, how: int) -> None:
        for child in children(self.process.pid) if self.process is not None else []:
            with contextlib.suppress(ProcessLookupError):
                os.kill(child, how)

    def watch(self, row: Row, over: Callable[[], object]) -> None:
        began = time.monotonic()
        while not over():
            if self.process is not None:
                drive.expect(not self.process.poll() and "failed" not in self.log.read_text(), f"{row.what}: {self.log.read_text()}")
                row.mib = max(row.mib, peak_mib(self.process.pid))
            time.sleep(LOOK_S)
        row.seconds += time.monotonic() - began

    def is_done(self, row: Row) -> bool:
        return row.last_words in self.log.read_text() if row.last_words else row.seconds >= self.options.seconds

    def work_a_turn(self, row: Row, node: Any) -> None:
        """A node's hash cannot be stopped. So the first turn of a verification lasts until the hash is there."""
        if node is not None and row.seconds == 0:
            self.start(node, "run")
        self.signal_job(signal.SIGCONT)
        end = time.monotonic() + self.options.turn
        self.watch(row, lambda: self.is_done(row) or (time.monotonic() >= end and (row.what != VERIFY or " MiB" in self.log.read_text())))
        self.signal_job(signal.SIGSTOP)

    def puts(self, system: bench.Holdfast, seconds: int, event: Callable[[], object]) -> list[float]:
        return tail.latencies_ms(system, bench.leader_first(system)[0], self.options.rate, seconds, event)

    def measure(self, row: Row, node: Any = None) -> Row:
        """Starts the service beside `node`, if there is one."""
        while row.seconds == 0 or not self.is_done(row):
            before = row.seconds
            took = self.puts(self.system, 1, lambda: self.work_a_turn(row, node))
            seconds = max(1, round(row.seconds - before))
            twin_took = self.puts(self.twin, seconds, lambda: None)
            row.took_ms += took
            row.twin_took_ms += twin_took
            e2e.say(f"{row.what}, {seconds} s: p99 {bench.percentile(took, 0.99):.1f} ms, twin {bench.percentile(twin_took, 0.99):.1f} ms")
        e2e.say("  ".join(row.cells()))
        return row

    def rows(self, archive: str) -> list[Row]:
        leader, setting = self.system.cluster.leader(), f'backup = {{ to = "{archive}"; }};'
        self.measure(Row(WARM_UP))
        rows = [self.measure(Row(CONTROL))]
        leader.write_config(extra=setting.replace("}", "verify_every_s = 0; }"))
        rows.append(self.measure(Row(COPY, "full copy written"), leader))
        leader.write_config(extra=setting)
        rows += [self.measure(Row(VERIFY, "restore verified"), leader), self.measure(Row(CHANGES)), Row(RESTORE)]
        empty = e2e.Node(self.system.cluster, "n4")
        empty.write_config([empty], extra=setting)
        self.start(empty, "restore")
        self.watch(rows[-1], lambda: self.process is not None and self.process.poll() == 0)
        return rows


def options_text(options: argparse.Namespace, *names: str) -> str:
    return " ".join(f"--{name} {getattr(options, name.replace('-', '_'))}" for name in names)


def undo_row(system: bench.Holdfast, source: str, revision: int, keys: int) -> list[str]:
    """Deletes all keys, and brings them back from the history or from the archive."""
    leader = system.cluster.leader()
    ctl = [e2e.HOLDFASTCTL, "-e", leader.client_address]
    e2e.run([*ctl, "del", PREFIX, "--prefix"])  # it may outlast the node's request timeout
    deleted = e2e.wait_until(lambda: leader.client.put("after", ""), "the node takes writes again", drive.LIMIT_S).header.revision
    if source == "archive":
        drive.expect(e2e.run([*ctl, "compact", str(deleted)])[0] == 0, "the compaction failed")
    drive.settle(system.pids, bench.Holdfast.behind_s)
    words = [*ctl, "undo", PREFIX, "--rev", str(revision), "-f", leader.config_path, "-o", "json"]
    began, nodes_s, own_s, mib = time.monotonic(), bench.processor_s(system.pids), 0.0, 0.0
    with e2e.start_process(words, stdout=subprocess.PIPE) as process:
        while process.poll() is None:
            own_s, mib = bench.processor_s([process.pid]), max(mib, peak_mib(process.pid))
            time.sleep(LOOK_S)
        seconds, nodes_s = time.monotonic() - began, bench.processor_s(system.pids) - nodes_s
        drive.expect(process.returncode == 0, f"the undo from the {source} failed")
        done = json.loads(process.communicate()[0])
    count = leader.client.prefix(PREFIX, timeout_s=drive.LIMIT_S, count_only=True).count
    drive.expect((done["source"], done["written"], count) == (source, keys, keys), f"{count} keys are back: {done}")
    figures = (f"{figure:.0f}" for figure in (seconds, mib, own_s, nodes_s))
    return [source, *figures, f"under {UNDO_S_MOST} s and {UNDO_MIB_MOST} MiB",
            "met" if seconds < UNDO_S_MOST and mib < UNDO_MIB_MOST else "missed"]


def measure_undo(options: argparse.Namespace) -> None:
    record = bench.Record("backup undo", options_text(options, "undo-keys", "undo-value-bytes"))
    with contextlib.ExitStack() as stack:
        archive = stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm"))
        system = bench.Holdfast()
        stack.callback(system.stop)
        drive.fill_at_random(bench.leader_first(system)[0], options.undo_keys, options.undo_value_bytes)
        revision = system.cluster.wait_equal_revision()
        for node in system.cluster:
            node.write_config(extra=f'backup = {{ to = "{archive}"; verify_every_s = 0; bytes_per_second = {1 << 30}; }};')
        run, copy = Run(system, system, options), Row(COPY, "full copy written")
        stack.callback(run.stop)
        run.start(system.cluster.leader(), "run")
        run.watch(copy, lambda: run.is_done(copy))
        run.stop()
        rows = [undo_row(system, source, revision, options.undo_keys) for source in ("history", "archive")]
    record.report([Table(("undo", "duration (s)", "MiB", "CPU s", "nodes' CPU s", "target", "verdict"), rows)], options.write)


def measure_service(options: argparse.Namespace) -> None:
    record = bench.Record("backup", options_text(options, "keys", "value-bytes", "rate", "seconds", "turn"))
    with contextlib.ExitStack() as stack:
        archive = stack.enter_context(tempfile.TemporaryDirectory(dir="/dev/shm"))
        systems = []
        for _ in range(2):
            systems.append(bench.Holdfast())
            stack.callback(systems[-1].stop)
            drive.fill_at_random(bench.leader_first(systems[-1])[0], options.keys, options.value_bytes)
            os.sync()
            drive.settle(systems[-1].pids, bench.Holdfast.behind_s)
        run = Run(systems[0], systems[1], options)
        stack.callback(run.stop)
        rows = run.rows(archive)
    control = rows[0].p99()[2]
    is_comparable = max(control, 1 / control) <= CONTROL_RATIO_MOST
    head = ("backup service", "duration (s)", "MiB", "p99 (ms)", "control p99 (ms)", "ratio", "target", "verdict")
    record.report([Table(head, map(Row.cells, rows))], options.write and is_comparable)
    if not is_comparable:
        raise SystemExit("bench: the ratios do not count: the two clusters differ even without a service; repeat on a quiet machine")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    defaults = {"keys": 250000, "value-bytes": 2000, "undo-keys": 1000000, "undo-value-bytes": 1000,
                "rate": 2000, "seconds": 120, "turn": 5}
    for name, default in defaults.items():
        parser.add_argument(f"--{name}", type=positive, default=default)
    parser.add_argument("--only", choices=("undo", "service"), help="one of the two tables")
    parser.add_argument("--write", action="store_true", help="replace the results in docs/benchmarks.json")
    options = parser.parse_args()
    if options.only != "service":
        measure_undo(options)
    if options.only != "undo":
        measure_service(options)


if __name__ == "__main__":
    main()
