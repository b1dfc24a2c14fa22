#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
rivals.py: sustained puts beside etcd, Oxia and ZooKeeper: throughput, CPU time, latency and bytes written.
docs/benchmarks.md has the method.
"""
from __future__ import annotations

import argparse
import functools
import math
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

import bench
import drive
from comparison import SYSTEMS, TARGET_COLUMNS, Comparison, Figures, target
from results import Table, number
from rival_systems import Oxia, ZooKeeper

RIVALS = (bench.Etcd, Oxia, ZooKeeper)
RATE, CPU, MEDIAN, P99, BYTES = COLUMNS = "puts per second", "CPU time (µs)", "median (ms)", "p99 (ms)", "bytes written"
TXN_PUTS = 100  # as in load/works.go


class Case(NamedTuple):
    name: str
    value_bytes: int
    keys: int = 50000
    at_once: int = 100
    work: str = "put"
    kinds: Sequence[type[bench.System]] = (bench.Holdfast, *RIVALS)
    linger_ms: int = 1  # of Oxia's client. Its default of 5 would idle the servers with few concurrent puts
    shards: int = 1  # of Oxia, which is faster with one for small values, and with three for large ones


CASES = {"256": Case("256 B", 256), "2k": Case("2 KiB", 2 << 10, shards=3), "8k": Case("8 KiB", 8 << 10, shards=3),
         "64k": Case("64 KiB", 64 << 10, keys=1000, at_once=16, kinds=SYSTEMS),
         "512k": Case("512 KiB", 512 << 10, keys=100, at_once=8, kinds=SYSTEMS),
         "crowd": Case("64 B, 5,000 concurrent", 64, at_once=5000, linger_ms=5),
         "txn": Case(f"64 B, transactions of {TXN_PUTS} puts", 64, at_once=50, work="put-many", kinds=SYSTEMS)}


def measure(case: Case, system: bench.System, options: argparse.Namespace) -> Figures:
    """The load goes on right before and after the counted time, so deferred writes enter and leave it alike."""
    def counters() -> tuple[float, float]:
        return bench.processor_s(system.pids) * 1e6, bench.device_bytes(system.directory) / 3

    bench.touch_free_memory()
    with drive.go_load(system, case.work, keys=case.keys, at_once=case.at_once, value_bytes=case.value_bytes,
                       linger_ms=case.linger_ms) as turn:
        turn(options.warm)
        before, said, after = counters(), turn(options.seconds), counters()
    puts_each = TXN_PUTS if case.work == "put-many" else 1
    cpu_us, written = ((last - first) / said["requests"] / puts_each for first, last in zip(before, after))
    figures = (said["per_second"] * puts_each, cpu_us, said["p50_us"] / 1000, said["p99_us"] / 1000, written)
    yield from ((f"{case.name}, {column}", figure) for column, figure in zip(COLUMNS, figures))


def targets(run: Comparison) -> Iterator[list[str]]:
    def beside(part: str, column: str, kinds: Sequence[type[bench.System]], best: Callable[..., float] = min, **bound: float) -> list[str]:
        what = f"{CASES[part].name}, {column}"
        theirs = [figure for kind in kinds if not math.isnan(figure := run.median(kind.name, what))]
        label = "best rival" if len(kinds) > 1 else kinds[0].name
        return target(f"{what} vs. {label}", run.median("holdfast", what), best(theirs, default=math.nan), **bound)

    yield from (beside(part, RATE, RIVALS, max, least=2.5) for part in ("2k", "8k"))
    yield from (beside(part, CPU, [Oxia], most=0.5) for part in ("256", "crowd"))
    yield beside("512k", CPU, [bench.Etcd], most=0.7)
    yield from (beside(part, P99, RIVALS, most=1) for part in CASES)
    bytes_most = {"256": 1.7, "2k": 1.3, "8k": 1, "64k": 1, "512k": 1}
    yield from (beside(part, BYTES, [bench.Etcd], most=most) for part, most in bytes_most.items())
    txn = CASES["txn"].name
    yield target(f"{txn}, p99 vs. median", run.median("holdfast", f"{txn}, {P99}"), run.median("holdfast", f"{txn}, {MEDIAN}"), most=5)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--oxia", default="oxia", metavar="PROGRAM")


def main() -> None:
    run = Comparison("rivals", __doc__, list(CASES), add_options,
                     rounds=(5, 1, "figures are medians over the rounds"), warm=(30, 2, "seconds of load that do not count"),
                     seconds=(20, 2, "of load that count"))
    versions = [] if run.options.alone else [[Oxia.name, Oxia.use(run.options.oxia)], [ZooKeeper.name, ZooKeeper.version()]]
    bench.keep_history(bench.SHORT_HISTORY_S)
    for part, case in CASES.items():
        Oxia.shards = case.shards
        run.run(part, functools.partial(measure, case), [bench.Holdfast] if run.options.alone else case.kinds)
    figures = [[f"{case.name}: {kind.name}", *(number(run.median(kind.name, f"{case.name}, {column}")) for column in COLUMNS)]
               for part, case in CASES.items() if part in run.parts for kind in case.kinds]
    measured = [row for row in targets(run) if row[1] != number(math.nan)]
    run.report(Table(("sustained puts", *COLUMNS), figures), Table(("rivals", "version"), versions),
               notes=[Table(("targets", "holdfast", "other", *TARGET_COLUMNS[2:]), measured)])


if __name__ == "__main__":
    main()
