#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
rented.py: holdfast on the machines that people rent: round trips, slow syncs, capped disks and large values. It needs root.
A full run beside etcd 3.7 on a quiet machine writes its tables into docs/benchmarks.md, which also has the method.
"""
from __future__ import annotations

import argparse
import contextlib
import functools
import math
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

import bench
import drive
import sick
import tail
from comparison import TARGET_COLUMNS, Comparison, Figures, number, table, target

import disks
import weather

e2e = bench.e2e
MIB = 1 << 20
WARM_UP_S = 1


# ---- links and syncs -----------------------------------------------------------------------------


class Weather(NamedTuple):
    round_trip_ms: int  # between nodes; that of the client stays at 1 ms
    sync_ms: int

    def __str__(self) -> str:
        return f"round trip {self.round_trip_ms} ms, syncs {self.sync_ms} ms"


ZONES, REGIONS, SLOW_SYNCS = WEATHERS = Weather(1, 1), Weather(30, 1), Weather(1, 10)
LINKED = (sick.OneGroup, sick.Partition, sick.Etcd)
# weather, call, the system, the one beside it, and the most for the ratio of their medians
LINK_TARGETS = ((ZONES, "put", sick.OneGroup, sick.Etcd, 0.8), (ZONES, "put", sick.Partition, sick.OneGroup, 1.1),
                (REGIONS, "put", sick.Partition, sick.Etcd, 1), (REGIONS, "read", sick.Partition, sick.OneGroup, 1.2),
                (SLOW_SYNCS, "read", sick.Partition, sick.OneGroup, 1.2))
CALLS = ("put", "read")


def links(system: Any, options: argparse.Namespace) -> Figures:
    system.roles()  # waits until one node leads all groups
    nodes = list(system.cluster)
    for case in WEATHERS:
        for node in nodes:
            node.links([other for other in nodes if other is not node], case.round_trip_ms / 2)
            node.syncs.take(case.sync_ms)
        with sick.steady(nodes, sick.RATE, WARM_UP_S, options.seconds) as figures:
            said = figures()
        drive.expect(said["failed %"] == 0, f"{case}: calls failed")
        yield from ((f"{case}, {call} {share}", said[f"{call} {share}"]) for call in CALLS for share in ("p50", "p90"))


def link_tables(run: Comparison) -> list[str]:
    def label(kind: type[bench.System]) -> str:
        return "one group" if kind is sick.OneGroup else kind.name

    def cell(kind: type[bench.System], what: str) -> str:
        return " / ".join(number(run.median(kind.name, f"{what} {share}")) for share in ("p50", "p90"))

    return [table(("ms, median / p90", *(f"{label(kind)}: {call}" for kind in LINKED for call in CALLS)),
                  [[str(case), *(cell(kind, f"{case}, {call}") for kind in LINKED for call in CALLS)] for case in WEATHERS]),
            table(("median ms", *TARGET_COLUMNS),
                  [target(f"{case}, {call}: {label(ours)} beside {label(other)}",
                          run.median(ours.name, f"{case}, {call} p50"), run.median(other.name, f"{case}, {call} p50"), most=most)
                   for case, call, ours, other, most in LINK_TARGETS])]


# ---- capped disks --------------------------------------------------------------------------------


class Size(NamedTuple):
    name: str
    value_bytes: int
    keys: int


CAP = disks.Traffic(operations=3000, bytes=125 * MIB)  # in a second
CAP_EXCESS_MOST = 1.1  # the kernel lets metadata pass at once, and makes up for it later
CAPPED_SIZES = {"capped-256": Size("256 B", 256, 10000), "capped-2k": Size("2 KiB", 2 << 10, 10000),
                "capped-8k": Size("8 KiB", 8 << 10, 10000), "capped-64k": Size("64 KiB", 64 << 10, 1000)}
AHEAD_UP_TO_BYTES = 2 << 10
P99_MOST_MS = 50
SEARCH_STEPS, SEARCH_SPAN = 5, 16  # the search begins between the closed loop's rate and this fraction of it
CLOSED_LOOP_S = 2
DISK_LOOK_S, DISK_QUIET_SHARE = 0.2, 0.1


class Capped:
    """Three nodes with a disk each. A sync takes 1 ms, and then waits for the disk. The disks have no cap before `cap`."""

    def __init__(self, kind: Any, stack: contextlib.ExitStack) -> None:
        self.disks: list[disks.CappedDisk] = []
        self.undo = stack.enter_context(contextlib.ExitStack())
        self.system = kind(launcher=self._launcher)
        stack.callback(self.system.stop)
        self.address = bench.leader_first(self.system)[0]

    def _launcher(self, data_dir: str) -> list[str]:
        if not self.disks:
            self.undo.callback(shutil.rmtree, os.path.dirname(data_dir), ignore_errors=True)  # it outlasts the nodes for its mounts
        self.disks.append(disks.CappedDisk(data_dir))
        self.undo.callback(self.disks[-1].close)
        return [*self.disks[-1].words, *weather.Syncs(data_dir + ".syncs", real=True).words]

    def cap(self) -> None:
        for disk in self.disks:
            subprocess.run(["sync", "--file-system", disk.place], check=True)
            disk.cap(*CAP)

    @contextlib.contextmanager
    def counting(self) -> Iterator[Callable[[], disks.Traffic]]:
        """Gives a function that returns the traffic of the average disk since now. It fails if a disk was above the cap."""
        def so_far() -> disks.Traffic:
            ways = [(after.operations - before.operations, after.bytes - before.bytes)
                    for disk, earlier in zip(self.disks, at_first) for before, after in zip(earlier, disk.traffic())]
            allowed = (time.monotonic() - began + DISK_LOOK_S) * CAP_EXCESS_MOST
            drive.expect(all(n <= most * allowed for way in ways for n, most in zip(way, CAP)), f"the cap does not hold: {ways}")
            return disks.Traffic(*(sum(counts) // len(self.disks) for counts in zip(*ways)))

        began, at_first = time.monotonic(), [disk.traffic() for disk in self.disks]
        yield so_far

    def wait_quiet(self) -> None:
        def is_quiet() -> bool:
            with self.counting() as so_far:
                time.sleep(DISK_LOOK_S)
                return all(n < most * DISK_LOOK_S * DISK_QUIET_SHARE for n, most in zip(so_far(), CAP))
        e2e.wait_until(is_quiet, "the disks are quiet", every_s=0)

    def puts(self, size: Size, seconds: int, *more: object) -> dict[str, float]:
        return drive.ctl(self.address, "put", "--value-size", size.value_bytes, "--key-count", size.keys, "--connections", 10,
                         "--duration", f"{seconds}s", *more)


def highest_rate(size: Size, kind: type[bench.System], options: argparse.Namespace) -> Figures:
    """Halves the span of rates on a logarithmic scale. The rate is 0 if the slowest one that was tried is still too fast."""
    with contextlib.ExitStack() as stack:
        nodes = Capped(kind, stack)
        nodes.cap()
        high = nodes.puts(size, CLOSED_LOOP_S, "--streams", 20)["per_second"]
        low, best = high / SEARCH_SPAN, {"rate": 0.0}
        for _ in range(SEARCH_STEPS):
            rate = math.ceil(math.sqrt(low * high))
            nodes.wait_quiet()
            with nodes.counting() as so_far:
                said = nodes.puts(size, options.seconds, "--streams", 100, "--rate", rate)
                operations, written = (n / said["all"] for n in so_far())
            e2e.say(f"{'':9}{kind.name:10}capped, {size.name}, {rate:,}/s: p50 {said['p50_us'] / 1000:.1f} ms, "
                    f"p99 {said['p99_us'] / 1000:.1f} ms, a put takes {operations:.2f} operations and {written:,.0f} bytes")
            if said["p99_us"] >= P99_MOST_MS * 1000:
                high = rate
                continue
            low, best = rate, {"rate": rate, "operations": operations, "bytes": written}
    yield from ((f"capped, {size.name}, {what}", value) for what, value in best.items())


def capped_tables(run: Comparison) -> list[str]:
    sizes = [size for part, size in CAPPED_SIZES.items() if part in run.parts]
    return [table((f"puts per second with p99 under {P99_MOST_MS} ms, beside etcd", *TARGET_COLUMNS),
                  [target(f"capped disk, {size.name}", *run.both(f"capped, {size.name}, rate"),
                          least=1 if size.value_bytes <= AHEAD_UP_TO_BYTES else 0) for size in sizes]),
            table(("one put at that rate, on each disk", "operations", "etcd", "bytes", "etcd"),
                  [[size.name, *(number(n) for what in ("operations", "bytes") for n in run.both(f"capped, {size.name}, {what}"))]
                   for size in sizes])]


# ---- other work on a capped disk -----------------------------------------------------------------

CHORE_RATE = 500
STORED_VALUE_BYTES = 2000
ALONE, SNAPSHOT, SCAN, CHECK, BACKUP = CHORES = "puts alone", "snapshot", "scan", "`holdfastctl check`", "full copy of a backup"


def drop_pages(folder: str) -> None:
    """Takes the files out of the page cache, as if the store were larger than the memory. Pages that etcd has mapped stay."""
    for path in pathlib.Path(folder).rglob("*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError), open(path, "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def set_scans(system: bench.Holdfast, setting: str) -> None:
    for node in system.cluster:
        node.write_config(extra=f"store = {{ {setting} }};")
        node.signal(signal.SIGHUP)


def scan(system: bench.Holdfast, seconds: int) -> None:
    set_scans(system, "scan_interval_s = 1;")
    time.sleep(1 + seconds)
    set_scans(system, "scan_bytes_per_second = 0;")


def full_copy(system: bench.Holdfast, seconds: int) -> None:
    """The service runs beside the leader for so long, and its archive lies in memory."""
    leader = system.cluster.leader()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as archive:
        leader.write_config(extra=f'backup = {{ to = "{archive}"; verify_every_s = 0; }};')
        with sick.started([e2e.HOLDFASTCTL, "backup", "run", "-f", leader.config_path], stderr=subprocess.DEVNULL) as service:
            time.sleep(seconds)
            drive.expect(service.poll() is None, "the backup service has ended")


def chores(kind: type[bench.System], options: argparse.Namespace) -> Figures:
    with contextlib.ExitStack() as stack:
        nodes = Capped(kind, stack)
        system, keys = nodes.system, options.mib * MIB // STORED_VALUE_BYTES
        events: dict[str, Callable[[], object]] = {ALONE: lambda: None, SNAPSHOT: lambda: tail.snapshot(nodes.address, options.mib * MIB)}
        if isinstance(system, bench.Holdfast):
            set_scans(system, "scan_bytes_per_second = 0;")
            events[SCAN] = lambda: scan(system, options.seconds)
            events[CHECK] = lambda: drive.expect(e2e.run([e2e.HOLDFASTCTL, "-e", nodes.address, "check"], timeout_s=drive.LIMIT_S)[0] == 0,
                                                 "the check failed")
            events[BACKUP] = lambda: full_copy(system, options.seconds)
        drive.fill_at_random(nodes.address, keys, STORED_VALUE_BYTES)
        drive.drain(system)
        nodes.cap()
        for name, event in events.items():
            nodes.wait_quiet()
            drop_pages(system.directory)
            with nodes.counting() as so_far:
                took = tail.latencies_ms(system, nodes.address, CHORE_RATE, options.seconds, event)
                yield f"{name}, MiB", so_far().bytes / MIB
            yield f"{name}, seconds", len(took) / CHORE_RATE
            yield f"{name}, p99", bench.percentile(took, 0.99)


def chore_tables(run: Comparison) -> list[str]:
    def row(name: str) -> list[str]:
        ours, etcd = run.both(f"{name}, p99")
        seconds = [number(n) if name in (SNAPSHOT, CHECK) and not math.isnan(n) else "" for n in run.both(f"{name}, seconds")]
        return [name, number(ours), "" if math.isnan(etcd) else number(etcd), *seconds, f"under {P99_MOST_MS} ms",
                "met" if ours < P99_MOST_MS else "missed"]

    return [table((f"capped disk, {CHORE_RATE} puts a second", "p99 ms", "etcd", "takes s", "etcd", "target", ""), map(row, CHORES))]


def main() -> None:
    parts: dict[Callable[[Comparison], list[str]], Sequence[str]] = {
        link_tables: ["links"], capped_tables: list(CAPPED_SIZES), chore_tables: ["chores"]}
    run = Comparison("rented", __doc__, [part for names in parts.values() for part in names],
                     rounds=(1, 1, "figures are medians over the rounds"), seconds=(4, 1, "of each load"),
                     mib=(200, 20, "of values in the store of the part chores"))
    if problem := weather.why_not():
        raise SystemExit(f"bench: {problem}")
    wire = weather.wire()
    run.run("links", links, LINKED)
    wire.close()  # only then does its processor time count as ours
    for part, size in CAPPED_SIZES.items():
        run.take_turns(part, functools.partial(highest_rate, size))
    run.take_turns("chores", chores)
    run.report(*(text for tables, names in parts.items() if set(names) & set(run.parts) for text in tables(run)), unasked=True)


if __name__ == "__main__":
    main()
