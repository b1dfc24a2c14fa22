#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
overload.py: goodput under open-loop load beyond the capacity, and the recovery from it. It needs root.
docs/benchmarks.md has the method.
"""
from __future__ import annotations

import argparse
import contextlib
import functools
import math
import statistics
from collections.abc import Callable, Sequence
from typing import NamedTuple

import bench
import drive
import rented
from comparison import Comparison, Figures
from results import DISK, Table, number

from harness import control_groups, disks

KEYS = 1000
CPU_PERCENT = 8
DISK_CAP = disks.Traffic(operations=3000, bytes=16 << 20)
CLOSED_LOOP_AT_ONCE = 500
NORMAL_LOAD = 0.7  # of the capacity
ONSET_S, RECOVERY_S = 5, 12
Second = dict[str, float]


class Case(NamedTuple):
    is_disk_bound: bool
    deadline_s: int
    loads: Sequence[float]  # multiples of the capacity
    kinds: Sequence[type[bench.System]]

    def __str__(self) -> str:
        return f"{'Disk' if self.is_disk_bound else 'CPU'}-bound, {self.loads[-1]}×, deadline {self.deadline_s} s"


PARTITIONED = drive.partitioned(KEYS)
OURS = (bench.Holdfast, PARTITIONED)
KINDS: Sequence[type[bench.System]] = (*OURS, bench.Etcd)
CASES = {"cpu-1": Case(False, 1, (1, 1.5, 2), KINDS), "cpu-3": Case(False, 3, (2,), OURS),
         "disk-1": Case(True, 1, (5,), OURS), "disk-3": Case(True, 3, (5,), KINDS)}
PLOTTED = CASES["cpu-1"]
COLUMNS = ("capacity (puts/s)", "goodput (%)", "elections", "leases lost", "recovery (s)")


def limited(kind: type[bench.System], case: Case, stack: contextlib.ExitStack) -> bench.System:
    if case.is_disk_bound:
        nodes = rented.Capped(kind, stack)
        nodes.cap(DISK_CAP)
        return nodes.system
    machines = [control_groups.Limits(stack, cpu_percent=CPU_PERCENT) for _ in range(3)]
    system = kind()
    stack.callback(system.stop)
    for machine, pid in zip(machines, system.pids):
        machine.add(pid)
    return system


def terms(system: bench.System) -> int:
    """The sum over all Raft groups."""
    if isinstance(system, PARTITIONED):
        lines = bench.e2e.http_get(system.addresses[0], "/metrics", bench.e2e.LIMIT_S)[1].splitlines()
        return sum(int(line.split()[1]) for line in lines if line.startswith("holdfast_group_term{"))
    with bench.rpc.Client(system.addresses[0]) as client:
        return bench.e2e.wait_until(client.status, "the node responds").raftTerm


def offer(second: Callable[[float], Second], rate: float, seconds: int) -> list[Second]:
    seen = [second(rate) for _ in range(seconds)]
    for column in ("done", "rejected", "failed", "p50_ms"):
        bench.e2e.say(f"{rate:,.0f}/s {column:9}" + "".join(f"{one[column]:6}" for one in seen))
    return seen


def recovery_s(normal: list[Second], after: list[Second]) -> float:
    """From this second on, nothing fails, and the median latency is at most twice that of the slowest normal second."""
    limit_ms = 2 * max(one["p50_ms"] for one in normal)
    bad = [at + 1 for at, one in enumerate(after) if one["rejected"] or one["failed"] or one["p50_ms"] > limit_ms]
    return math.inf if len(after) in bad else max(bad, default=0)


def measure(case: Case, kind: type[bench.System], options: argparse.Namespace) -> Figures:
    flags = {"keys": KEYS, "value_bytes": 8192 if case.is_disk_bound else 1024}
    durations = dict.fromkeys((NORMAL_LOAD, *case.loads), math.ceil(options.seconds / 2)) | {case.loads[-1]: options.seconds}
    with contextlib.ExitStack() as stack:
        system = limited(kind, case, stack)
        with drive.go_load(system, "put", at_once=CLOSED_LOOP_AT_ONCE, **flags) as turn:
            steady = drive.until_steady(lambda: turn(bench.SHORT_HISTORY_S), lambda: bench.file_mib(system.directory, system.tables))
        capacity = statistics.mean(one["per_second"] for one in steady)
        yield f"{case}, capacity (puts/s)", capacity
        yield f"{case}, rejected in the closed loop", sum(one["rejected"] for one in steady)
        terms_before = terms(system)
        with drive.go_load(system, "flood", deadline_ms=1000 * case.deadline_s, **flags) as second:
            seen = {load: offer(second, load * capacity, ONSET_S + seconds)[ONSET_S:] for load, seconds in durations.items()}
            after = offer(second, NORMAL_LOAD * capacity, RECOVERY_S)
        for load, samples in seen.items():
            percent = 100 * statistics.mean(one["done"] for one in samples) / capacity
            yield f"{case}, goodput at {load}", percent
        yield f"{case}, goodput (%)", percent
        yield f"{case}, recovery (s)", recovery_s(seen[NORMAL_LOAD], after)
        yield f"{case}, leases lost", after[-1]["leases_lost"]
        yield f"{case}, elections", terms(system) - terms_before


def tables(run: Comparison) -> list[Table]:
    def cell(value: float) -> str:
        return f"over {RECOVERY_S - 1}" if value == math.inf else f"{value:,.0f}"

    rows = [[f"{CASES[part]}: {kind.name}", *(cell(run.median(kind.name, f"{CASES[part]}, {column}")) for column in COLUMNS)]
            for part in run.parts for kind in CASES[part].kinds]
    curve = [[f"{100 * load:.0f}", *(number(run.median(kind.name, f"{PLOTTED}, goodput at {load}")) for kind in KINDS)]
             for load in (NORMAL_LOAD, *PLOTTED.loads)]
    return [Table(("overload", *COLUMNS), rows, [DISK]), Table(("goodput (%) by offered load (%)", *(kind.name for kind in KINDS)), curve)]


def main() -> None:
    run = Comparison("overload", __doc__, list(CASES), seconds=(30, 3, "that count at the highest load; half at the others"))
    bench.keep_history(bench.SHORT_HISTORY_S)
    for part, case in CASES.items():
        with run.record.foreign.paused() if case.is_disk_bound else contextlib.nullcontext():  # as in rented.py
            run.take_turns(part, functools.partial(measure, case), case.kinds)
    run.report(*tables(run))


if __name__ == "__main__":
    main()
