#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
sustained.py: throughput and file sizes in the steady state, at full load with a short history. It needs root.
docs/benchmarks.md has the method.
"""
from __future__ import annotations

import argparse
import contextlib
import functools
import statistics
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import bench
import drive
import rented
import tail
from comparison import SYSTEMS, TARGET_COLUMNS, Comparison, Figures, target
from results import DISK, Table, number

KEYS, MIB = 50000, 1 << 20
ROW_OVERHEAD_BYTES = 64  # the key, revisions and checksum
FILES = {"kv.db": "kv-*.db", "kv.db WALs": "kv-*.db-wal", "raft.db": "raft.db", "raft.db WAL": "raft.db-wal"}
RATE, P99, RATIO = "per second", "p99 (ms)", "kv.db / data"
OURS = (bench.Holdfast, drive.partitioned(KEYS))
ALL = (bench.Etcd, *OURS)


class Case(NamedTuple):
    name: str
    value_bytes: int
    kinds: Sequence[type[bench.System]] = SYSTEMS
    rate_least: float = 0  # as a ratio to etcd
    keys: int = KEYS
    at_once: int = 100
    work: str = "put"
    has_readers: bool = False


CASES = {"256": Case("put, 256 B", 256, ALL, 2.5), "2k": Case("put, 2 KiB", 2 << 10, ALL, 2.5), "8k": Case("put, 8 KiB", 8 << 10, ALL, 1.5),
         "64k": Case("put, 64 KiB", 64 << 10, keys=1000, at_once=16), "512k": Case("put, 512 KiB", 512 << 10, keys=100, at_once=8),
         "swap": Case("compare-and-put, 2 KiB", 2 << 10, work="swap"),
         "readers": Case("put, 2 KiB, with readers", 2 << 10, OURS, has_readers=True)}
CAPPED = {"capped-2k": Case("2 KiB", 2 << 10, keys=10000), "capped-8k": Case("8 KiB", 8 << 10, keys=10000)}


@contextlib.contextmanager
def readers(system: bench.System) -> Iterator[None]:
    """Gets, snapshots, and checks, which scrub the files and compare the members. Each repeats without a pause."""
    address, ended = system.addresses[0], threading.Event()

    def repeat(job: Callable[[], object]) -> None:
        while not ended.is_set():
            job()

    jobs = (lambda: rented.check(address), lambda: tail.snapshot(address, MIB),
            lambda: drive.ctl(address, "get", "--key-count", KEYS, "--duration", "10s"))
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
    rates: list[float] = []
    peak_mib = dict.fromkeys(FILES, 0.0)

    def interval() -> dict[str, float]:
        said = turn(bench.SHORT_HISTORY_S)
        rates.append(said["per_second"])
        for node in list(system.cluster) if isinstance(system, bench.Holdfast) else []:
            peak_mib.update({name: max(peak_mib[name], bench.file_mib(node.data_dir, pattern)) for name, pattern in FILES.items()})
        return said

    with drive.go_load(system, case.work, keys=case.keys, at_once=case.at_once, value_bytes=case.value_bytes) as turn, \
            readers(system) if case.has_readers else contextlib.nullcontext():
        steady = drive.until_steady(interval, lambda: bench.file_mib(system.directory, system.tables),
                                    options.minutes * 60 // bench.SHORT_HISTORY_S)
    yield f"{case.name}, {RATE}", statistics.mean(one["per_second"] for one in steady)
    yield f"{case.name}, {P99}", statistics.median(one["p99_us"] for one in steady) / 1000
    yield f"{case.name}, rejected", sum(one["rejected"] for one in steady)
    yield f"{case.name}, duration (s)", len(rates) * bench.SHORT_HISTORY_S
    if isinstance(system, bench.Holdfast):
        yield from ((f"{case.name}, {name}", mib) for name, mib in peak_mib.items())
        data_mib = (case.keys + max(rates) * bench.SHORT_HISTORY_S) * (case.value_bytes + ROW_OVERHEAD_BYTES) / MIB
        yield f"{case.name}, {RATIO}", peak_mib["kv.db"] / data_mib


def measure_capped(case: Case, kind: type[bench.System], options: argparse.Namespace) -> Figures:
    with contextlib.ExitStack() as stack:
        nodes = rented.Capped(kind, stack)
        nodes.cap()
        yield from measure(case, nodes.system, options)


def tables(run: Comparison) -> Iterator[Table]:
    for title, cases in (("sustained writes", CASES), ("capped disk, puts", CAPPED)):
        simulated = [DISK] if cases is CAPPED else []
        compared = [case for part, case in cases.items() if part in run.parts and bench.Etcd in case.kinds]
        yield Table((f"{title} {RATE} vs. etcd", *TARGET_COLUMNS),
                    [target(case.name, *run.both(f"{case.name}, {RATE}"), least=case.rate_least) for case in compared], simulated)
        yield Table((f"{title}, {P99} vs. etcd", *TARGET_COLUMNS),
                    [target(case.name, *run.both(f"{case.name}, {P99}")) for case in compared], simulated)
    columns = (RATE, *FILES, RATIO, "rejected", "duration (s)")
    yield Table(("peak file sizes (MiB)", *columns),
                [[f"{case.name}: {kind.name}", *(number(run.median(kind.name, f"{case.name}, {column}")) for column in columns)]
                 for part, case in CASES.items() if part in run.parts for kind in case.kinds if kind in OURS])


def main() -> None:
    run = Comparison("sustained", __doc__, [*CASES, *CAPPED], minutes=(1, 1, "that each load runs at least"))
    bench.keep_history(bench.SHORT_HISTORY_S)
    run.in_readme["256"] = f"{CASES['256'].name}, {RATE}"
    for part, case in CASES.items():
        run.run(part, functools.partial(measure, case), case.kinds)
    with run.record.foreign.paused():  # kernel threads do the work of these disks
        for part, case in CAPPED.items():
            run.take_turns(part, functools.partial(measure_capped, case))
    run.report(*(table for table in tables(run) if table.rows))


if __name__ == "__main__":
    main()
