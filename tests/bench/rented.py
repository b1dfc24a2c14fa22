#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
rented.py: holdfast with simulated cloud disks and links: round trips, slow fsyncs, IOPS limits and large values. It needs root.
A full run beside etcd 3.7 on a quiet machine updates docs/benchmarks.json. docs/benchmarks.md has the method.
"""
from __future__ import annotations

import argparse
import contextlib
import functools
import math
import os
import shutil
import signal
import subprocess
import tempfile
import time
import timeit
import unittest
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import bench
import drive
import sick
import tail
import targets
from comparison import BASELINE_COLUMNS, TARGET_COLUMNS, Comparison, Figures, burst, target
from results import DISK, NETWORK, Table, number
from scan import NO_SCANS

from harness import disks, weather

from harness import released

e2e = bench.e2e
MIB = 1 << 20
WARM_UP_S = 1


class Tables(NamedTuple):
    """What a part reports."""

    page: Sequence[Table] = ()
    targets: Sequence[list[str]] = ()  # rows for TARGET_COLUMNS that only repeat figures of the page, so they are not written


# ---- links and syncs -----------------------------------------------------------------------------


class Weather(NamedTuple):
    round_trip_ms: int  # between nodes; that of the client stays at 1 ms
    sync_ms: int

    def __str__(self) -> str:
        return f"RTT {self.round_trip_ms} ms, fsync {self.sync_ms} ms"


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


def link_tables(run: Comparison) -> Tables:
    def label(kind: type[bench.System]) -> str:
        return "one group" if kind is sick.OneGroup else kind.name

    columns = [f"{call} {share}" for call in CALLS for share in ("p50", "p90")]
    rows = [[f"{case}: {kind.name}", *(number(run.median(kind.name, f"{case}, {column}")) for column in columns)]
            for case in WEATHERS for kind in LINKED]
    return Tables([Table(("latency (ms) by RTT and fsync", *columns), rows, (DISK, NETWORK))],
                  [target(f"{case}, median {call}: {label(ours)} beside {label(other)}",
                          run.median(ours.name, f"{case}, {call} p50"), run.median(other.name, f"{case}, {call} p50"), most=most)
                   for case, call, ours, other, most in LINK_TARGETS])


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
SEARCH_STEPS, SEARCH_SPAN = 4, 8  # the search begins between the closed loop's rate and this fraction of it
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

    def cap(self, most: disks.Traffic = CAP) -> None:
        for disk in self.disks:
            subprocess.run(["sync", "--file-system", disk.place], check=True)
            disk.cap(*most)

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


def capped_tables(run: Comparison) -> Tables:
    sizes = [size for part, size in CAPPED_SIZES.items() if part in run.parts]
    rates = [target(f"capped disk, {size.name}", *run.both(f"capped, {size.name}, rate"),
                    least=1 if size.value_bytes <= AHEAD_UP_TO_BYTES else 0) for size in sizes]
    costs = [[size.name, *(number(n) for what in ("operations", "bytes") for n in run.both(f"capped, {size.name}, {what}"))]
             for size in sizes]
    return Tables([Table((f"puts per second with p99 under {P99_MOST_MS} ms vs. etcd", *TARGET_COLUMNS), map(burst, rates), [DISK]),
                   Table(("I/O per put and disk", "operations", "etcd operations", "bytes", "etcd bytes"), costs, [DISK])])


# ---- other work on a capped disk -----------------------------------------------------------------

CHORE_RATE = 500
STORED_VALUE_BYTES = 2000
COPY_BEGUN_OPERATIONS = 500  # on the average disk; the start of the service takes far fewer
ALONE, SNAPSHOT, SCAN, CHECK, BACKUP = CHORES = "puts alone", "snapshot", "scan", "`holdfastctl check`", "full backup"


def drop_pages(nodes: Capped) -> None:
    """Takes the databases out of the page cache, as if they were larger than the memory. Pages that etcd has mapped stay."""
    nodes.wait_quiet()
    for disk in nodes.disks:
        with open(os.path.join(disk.place, nodes.system.database), "rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def allow_scans(system: bench.Holdfast, allowed: bool) -> None:
    """A scan begins as soon as scans are allowed again."""
    for node in system.cluster:
        node.write_config(extra="" if allowed else NO_SCANS)
        node.signal(signal.SIGHUP)


def slow_scan(system: bench.Holdfast, seconds: int) -> None:
    allow_scans(system, True)
    time.sleep(seconds)
    allow_scans(system, False)


@contextlib.contextmanager
def full_copy(nodes: Capped) -> Iterator[None]:
    """Starts the backup service beside the leader, and waits until its copy reads the disk. The archive lies in memory."""
    leader = nodes.system.cluster.leader()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as archive, nodes.counting() as so_far:
        leader.write_config(extra=f'backup = {{ to = "{archive}"; verify_every_s = 0; }};')
        with sick.started([e2e.HOLDFASTCTL, "backup", "run", "-f", leader.config_path], stderr=subprocess.DEVNULL) as service:
            e2e.wait_until(lambda: so_far().operations > COPY_BEGUN_OPERATIONS, "the full copy begins")
            yield
            drive.expect(service.poll() is None, "the backup service has ended")


def check(address: str) -> None:
    code, _, problem = e2e.run([e2e.HOLDFASTCTL, "-e", address, "check"], timeout_s=drive.LIMIT_S)
    drive.expect(code == 0, f"check: {problem}")


def chores(kind: type[bench.System], options: argparse.Namespace) -> Figures:
    def during(name: str, event: Callable[[], object] = lambda: None) -> Figures:
        lasted_s: list[float] = []
        with nodes.counting() as so_far:
            took = tail.latencies_ms(nodes.system, nodes.address, CHORE_RATE, options.seconds,
                                     lambda: lasted_s.append(timeit.timeit(event, number=1)))
            yield f"{name}, MiB on each disk", so_far().bytes / MIB
        yield f"{name}, seconds", lasted_s[0]
        yield f"{name}, p99", bench.percentile(took, 0.99)

    with contextlib.ExitStack() as stack:
        nodes = Capped(kind, stack)
        if kind is bench.Holdfast:
            allow_scans(nodes.system, False)
        drive.fill_at_random(nodes.address, options.mib * MIB // STORED_VALUE_BYTES, STORED_VALUE_BYTES)
        drive.drain(nodes.system)
        nodes.cap()
        yield from during(ALONE)
        drop_pages(nodes)
        yield from during(SNAPSHOT, lambda: tail.snapshot(nodes.address, options.mib * MIB))
        if kind is not bench.Holdfast:
            return
        drop_pages(nodes)
        yield from during(SCAN, lambda: slow_scan(nodes.system, options.seconds))
        drop_pages(nodes)
        yield from during(CHECK, lambda: check(nodes.address))
        drop_pages(nodes)
        with full_copy(nodes):
            yield from during(BACKUP)


def chore_tables(run: Comparison) -> Tables:
    def row(name: str) -> list[str]:
        ours, etcd = run.both(f"{name}, p99")
        seconds = [number(n) if name in (SNAPSHOT, CHECK) and not math.isnan(n) else "" for n in run.both(f"{name}, seconds")]
        return [name, number(ours), "" if math.isnan(etcd) else number(etcd), *seconds, f"under {P99_MOST_MS} ms",
                "met" if ours < P99_MOST_MS else "missed"]

    head = (f"capped disk, {CHORE_RATE} puts/s", "p99 (ms)", "etcd p99 (ms)", "duration (s)", "etcd duration (s)", "target", "verdict")
    return Tables([Table(head, map(row, CHORES), [DISK])])


# ---- beside earlier releases, on loopback --------------------------------------------------------


class Release02(bench.Holdfast):
    release = released.V0_2
    name = release.version

    @classmethod
    def build(cls) -> None:
        try:
            cls.program = str(released.programs(cls.release, optimized=True) / "holdfastd")
        except unittest.SkipTest as why:
            raise SystemExit(f"bench: {why}") from None


class Release03(Release02):
    release = released.V0_3
    name = release.version


RELEASES = (Release02, Release03)
WITH_RELEASES = (bench.Holdfast, bench.Etcd, *RELEASES)
VALUES = {"put-256": targets.Write("put, 256 B", "put", 256, targets.FEW_KEYS, 100, 3, 0.2, 1.2),
          "put-8k": targets.Write("put, 8 KiB", "put", 8 << 10, targets.FEW_KEYS, 100, 0, 0.5, math.inf),
          "put-64k": targets.Write("put, 64 KiB", "put", 64 << 10, 1000, 16, 1.5, 0.6, 1.5),
          "put-512k": targets.Write("put, 512 KiB", "put", 512 << 10, 100, 8, 1.5, 0.6, math.inf)}
SMALLEST, LARGEST = VALUES["put-256"], VALUES["put-512k"]
READS = {"one key, linearizable read, 10x10": False, "one key, serializable read, 10x10": True}
READ_ROUNDS, READ_SHAPE, READ_RATE_LEAST = 3, (10, 10), 3.7
STOP_S, SLOWEST_RATIO_MOST = 0.6, 2
CALM, STOPPED = "no fault", f"a follower stops for {STOP_S} s"


def reads(_: type[bench.System], options: argparse.Namespace) -> Figures:
    """The clusters of all systems run at once, and get the load one after another."""
    types = bench.rpc.proto("rpc")
    put = types.PutRequest(key=bench.KEY, value=bench.VALUE).SerializeToString()
    gets = {name: types.RangeRequest(key=bench.KEY, serializable=is_local).SerializeToString() for name, is_local in READS.items()}
    with contextlib.ExitStack() as stack:
        systems = []
        for kind in (kind for kind in WITH_RELEASES if kind is not bench.Etcd or not options.alone):
            systems.append(kind())
            stack.callback(systems[-1].stop)
            bench.check_real_answers(bench.leader_first(systems[-1]), put, next(iter(gets.values())))
        for _round in range(READ_ROUNDS):
            systems.reverse()
            for name, get in gets.items():
                for system in systems:
                    got = drive.repeat(system, bench.leader_first(system)[0], bench.RANGE, get, READ_SHAPE, max(1, options.seconds // 3))
                    yield f"{name}, {targets.RATE}, {system.name}", got.per_second
                    yield f"{name}, {targets.PROCESSOR}, {system.name}", got.servers_us


def loopback_tables(run: Comparison) -> Tables:
    def figure(kind: type[bench.System], what: str, unit: str) -> float:
        return run.median("holdfast", f"{what}, {unit}, {kind.name}") if what in READS else run.median(kind.name, f"{what}, {unit}")

    def row(what: str, unit: str, **bound: float) -> list[str]:
        ours, etcd, *earlier = (figure(kind, what, unit) for kind in WITH_RELEASES)
        return [*target(what, ours, etcd, **bound), *map(number, earlier)]

    def beside(kind: type[bench.System], what: str, unit: str, **bound: float) -> list[str]:
        return target(f"{what}, {unit}: beside {kind.name}", figure(bench.Holdfast, what, unit), figure(kind, what, unit), **bound)

    puts, gets = [one for part, one in VALUES.items() if part in run.parts], list(READS) if "reads" in run.parts else []
    sections = {
        "requests per second": [*(burst(row(one.name, targets.RATE, least=one.rate_least)) for one in puts),
                                *(row(name, targets.RATE, least=0 if READS[name] else READ_RATE_LEAST) for name in gets)],
        targets.PROCESSOR: [*(row(one.name, targets.PROCESSOR, most=one.processor_most) for one in puts),
                            *(row(name, targets.PROCESSOR) for name in gets)],
        targets.BYTES: [row(one.name, targets.BYTES, most=one.bytes_most) for one in puts],
        targets.P99: [row(one.name, targets.P99, most=1 if one is LARGEST else math.inf) for one in puts]}
    return Tables([Table((f"{title} vs. etcd", *TARGET_COLUMNS, *(kind.name for kind in RELEASES)), rows)
                   for title, rows in sections.items() if rows],
                  [*(beside(Release03, one.name, targets.PROCESSOR, most=1) for one in puts if one is SMALLEST),
                   *(beside(Release02, name, targets.RATE, least=1) for name in gets)])


def stopped_follower(system: bench.System, options: argparse.Namespace) -> Figures:
    """The load goes to all nodes, so it shows how long the follower's own clients wait."""
    def stop_for_a_while() -> None:
        pid = system.pids[system.addresses.index(bench.leader_first(system)[1])]
        time.sleep(options.seconds / 10)
        os.kill(pid, signal.SIGSTOP)
        time.sleep(STOP_S)
        os.kill(pid, signal.SIGCONT)

    with drive.go_load(system, "put", value_bytes=LARGEST.value_bytes, keys=LARGEST.keys, at_once=LARGEST.at_once) as turn:
        bench.touch_free_memory()
        turn(options.seconds)  # the files grow first, which is slower
        for name, event in ((CALM, lambda: None), (STOPPED, stop_for_a_while)):
            with ThreadPoolExecutor(1) as pool:
                happening = pool.submit(event)
                said = turn(options.seconds)
                happening.result()
            yield from ((f"{name}, {what}", said[f"{what}_us"] / 1000) for what in ("p99", "max"))


def stopped_tables(run: Comparison) -> Tables:
    rows = [[*target(f"{LARGEST.name}, {name}, {title}", *run.both(f"{name}, {what}")),
             number(run.median(Release03.name, f"{name}, {what}"))]
            for name in (CALM, STOPPED) for what, title in (("p99", "p99"), ("max", "slowest"))]
    return Tables([Table(("latency (ms) vs. etcd", *TARGET_COLUMNS, Release03.name), rows)],
                  [target(f"{STOPPED}, slowest put less that time: beside calm", run.median("holdfast", f"{STOPPED}, max") - 1000 * STOP_S,
                          run.median("holdfast", f"{CALM}, max"), most=SLOWEST_RATIO_MOST)])


# The functions that report, each with its parts.
REPORTS: dict[Callable[[Comparison], Tables], Sequence[str]] = {
    link_tables: ["links"], capped_tables: list(CAPPED_SIZES), chore_tables: ["chores"], loopback_tables: [*VALUES, "reads"],
    stopped_tables: ["stopped"]}


def main() -> None:
    run = Comparison("rented", __doc__, [part for parts in REPORTS.values() for part in parts],
                     seconds=(4, 1, "of each load"),
                     mib=(200, 20, "of values in the store of the part chores"))
    if problem := weather.why_not():
        raise SystemExit(f"bench: {problem}")
    for kind in RELEASES if {*VALUES, "reads", "stopped"} & set(run.parts) else ():
        kind.build()
    wire = weather.wire()
    run.run("links", links, LINKED)
    wire.close()  # only then does its processor time count as ours
    with run.record.foreign.paused():  # threads of the kernel do the work of these disks, and would count as other work
        for part, size in CAPPED_SIZES.items():
            run.take_turns(part, functools.partial(highest_rate, size))
        run.take_turns("chores", chores)
    for part, row in VALUES.items():
        run.run(part, row.measure, WITH_RELEASES)
    run.take_turns("reads", reads, [bench.Holdfast])
    run.run("stopped", stopped_follower, (bench.Holdfast, bench.Etcd, Release03))
    reports = [report(run) for report, parts in REPORTS.items() if set(parts) & set(run.parts)]
    more = [row for report in reports for row in report.targets]
    notes = [Table(("more targets", *BASELINE_COLUMNS), more)] if more else []
    run.report(*(table for report in reports for table in report.page), notes=notes, unasked=True)


if __name__ == "__main__":
    main()
