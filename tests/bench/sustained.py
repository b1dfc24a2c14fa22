#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
sustained.py: throughput and file sizes in the steady state, at full load with a short history.
docs/benchmarks.md has the method.
"""
from __future__ import annotations

import argparse
import contextlib
import functools
import pathlib
import statistics
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import bench
import drive
import tail
from comparison import TARGET_COLUMNS, Comparison, Figures, target
from results import Table, number

KEYS, AT_ONCE, MIB = 50000, 100, 1 << 20
ROW_OVERHEAD_BYTES = 64  # the key, revisions and checksum
FILES = {"kv.db": "kv-*.db", "kv.db WALs": "kv-*.db-wal", "raft.db": "raft.db", "raft.db WAL": "raft.db-wal"}
GROWTH, RATIO = "growth in the last third (%)", "kv.db / data"


class Case(NamedTuple):
    name: str
    value_bytes: int
    rate_least: float = 0  # as a ratio to etcd; 0: etcd does not run
    has_readers: bool = False


CASES = {"256": Case("256 B", 256, 2.5), "2k": Case("2 KiB", 2 << 10, 2.5), "8k": Case("8 KiB", 8 << 10, 1.5),
         "readers": Case("2 KiB with readers", 2 << 10, has_readers=True)}


class Partitioned(bench.Holdfast):
    name = "partitioned"

    def __init__(self) -> None:
        super().__init__(bounds=drive.bounds(KEYS, 3))


OURS: tuple[type[bench.System], ...] = (bench.Holdfast, Partitioned)


def file_mib(system: bench.Holdfast, pattern: str) -> float:
    """The sum over all groups, on the node with the most."""
    return max(sum(path.stat().st_size for path in pathlib.Path(node.data_dir).rglob(pattern)) for node in system.cluster) / MIB


@contextlib.contextmanager
def readers(system: bench.System) -> Iterator[None]:
    """Gets, snapshots, and checks, which scrub the files and compare the members. Each repeats without a pause."""
    address, ended = system.addresses[0], threading.Event()

    def check() -> None:
        code, out, err = bench.e2e.run([bench.e2e.HOLDFASTCTL, "-e", address, "check"], timeout_s=drive.LIMIT_S)
        drive.expect(code == 0, f"check: {out}{err}")

    def repeat(job: Callable[[], object]) -> None:
        while not ended.is_set():
            job()

    jobs = (check, lambda: tail.snapshot(address, MIB), lambda: drive.ctl(address, "get", "--key-count", KEYS, "--duration", "10s"))
    with ThreadPoolExecutor(len(jobs)) as pool:
        running = [pool.submit(repeat, job) for job in jobs]
        try:
            yield
        finally:
            ended.set()
        for one in running:
            one.result()


def measure(case: Case, system: bench.System, options: argparse.Namespace) -> Figures:
    """A file keeps the size of its fullest moment, so the retained history is that of the fastest interval."""
    rates, sizes = [], []
    with drive.go_load(system, "put", keys=KEYS, at_once=AT_ONCE, value_bytes=case.value_bytes) as turn, \
            readers(system) if case.has_readers else contextlib.nullcontext():
        for _ in range(options.minutes * 60 // bench.SHORT_HISTORY_S):
            rates.append(turn(bench.SHORT_HISTORY_S)["per_second"])
            if isinstance(system, bench.Holdfast):
                sizes.append({name: file_mib(system, pattern) for name, pattern in FILES.items()})
    yield f"{case.name}, per second", statistics.mean(rates[len(rates) // 2:])
    if not sizes:
        return
    yield from ((f"{case.name}, {name}", max(one[name] for one in sizes)) for name in FILES)
    tables = [one["kv.db"] for one in sizes]
    data_mib = (KEYS + max(rates) * bench.SHORT_HISTORY_S) * (case.value_bytes + ROW_OVERHEAD_BYTES) / MIB
    yield f"{case.name}, {RATIO}", max(tables) / data_mib
    yield f"{case.name}, {GROWTH}", 100 * (max(tables) / max(tables[:len(tables) * 2 // 3]) - 1)


def main() -> None:
    run = Comparison("sustained", __doc__, list(CASES), minutes=(3, 1, "of each load"))
    bench.keep_history(bench.SHORT_HISTORY_S)
    for part, case in CASES.items():
        run.run(part, functools.partial(measure, case), (bench.Etcd, *OURS) if case.rate_least else OURS)
    cases, columns = [CASES[part] for part in run.parts], (*FILES, RATIO, GROWTH, "per second")
    rates = [target(case.name, *run.both(f"{case.name}, per second"), least=case.rate_least) for case in cases if case.rate_least]
    files = [[f"{case.name}: {kind.name}", *(number(run.median(kind.name, f"{case.name}, {column}")) for column in columns)]
             for case in cases for kind in OURS]
    run.report(Table(("sustained puts per second vs. etcd", *TARGET_COLUMNS), rates), Table(("peak file sizes (MiB)", *columns), files))


if __name__ == "__main__":
    main()
