# SPDX-License-Identifier: Apache-2.0
"""
capacity.py [--write | --quick] [--only-changes]: what more machines gain, if each has a tenth of a processor.
Needs root, for the control groups. --only-changes measures only the cluster that grows and shrinks.
docs/benchmarks.md has the method.
"""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import bench
import drive
from bench import e2e
from results import Table

from harness import control_groups, groups, growing

KEYS = 18000
STREAMS = 400  # puts at a time for each node; with 100 the nodes do not use up their processor time
CPU_PERCENT = 10
TURN_S = 1 if "--quick" in sys.argv else 8
CLUSTERS = ((3, 0), (3, 1), (3, 3), (6, 2), (9, 3))  # machines and partitions


class Rates(NamedTuple):
    """Puts a second."""

    at_replicas: float
    at_any_node: float


class Fleet(e2e.Cluster):
    """Nodes with the default timeouts. The first three create the cluster, and the others join."""

    def __init__(self, count: int, partitions: int) -> None:
        extra = bench.Holdfast.settings + (growing.automatic(drive.bounds(KEYS, partitions)) if partitions else "")
        super().__init__(count, "bench", 1000, 100, extra)
        self.partitions, self.count = partitions, max(partitions, 1)
        self.limits = contextlib.ExitStack()
        self.first, self.later = list(self)[:3], list(self)[3:]
        for node in self:
            node.write_config(self.first if node in self.first else [node], join=() if node in self.first else self.first)

    def launch(self, nodes: Sequence[e2e.Node]) -> None:
        for node in nodes:
            node.start()
            control_groups.Limits(self.limits, cpu_percent=CPU_PERCENT).add(node.pid)

    def ctl(self, *words: str) -> str:
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", ",".join(node.client_address for node in self.first), *words], timeout_s=600)
        assert code == 0, err
        return out

    def wait_even(self) -> None:
        self.wait_healthy()

        def even() -> bool:
            held = [name for p in groups.ask(self.first[0]).partitions for name in p.replicas]
            return len(held) == 3 * self.count and len(set(held)) == len(self.running()) and "no replica" in self.ctl("cluster", "plan")
        try:
            e2e.wait_until(lambda: not self.partitions or even(), "the replicas are even", 600, 1)
        except AssertionError:
            e2e.say(self.ctl("cluster", "plan"))
            for log in sorted(pathlib.Path(self.directory).glob("*.log")):
                for line in re.findall(r".*(?:autopilot|steps aside|node returns|snapshot made).*", log.read_text(errors="replace")):
                    e2e.say(f"{log.stem} {line}")
            raise

    def rate(self, at_replicas: bool, seconds: int, nodes: Sequence[e2e.Node] = ()) -> tuple[float, int]:
        """Puts a second, and failed ones. There is one load for each partition."""
        replicas = [p.replicas for p in groups.ask(self.first[0]).partitions] if at_replicas and self.later else []
        loads = []
        for i in range(self.count):
            called = [self[name] for name in replicas[i]] if replicas else nodes or self.running()
            streams = STREAMS if replicas else STREAMS // self.count
            loads.append(e2e.start_process(
                [e2e.HOLDFASTCTL, "-e", ",".join(node.client_address for node in called), "-o", "json", "bench", "put",
                 "--connections", str(len(called)), "--streams", str(streams), "--warm-up", "500ms", "--duration", f"{seconds}s",
                 "--first-key", str(KEYS * i // self.count), "--key-count", str(KEYS // self.count)], stdout=subprocess.PIPE))
        results = [json.loads(load.communicate()[0]) for load in loads]
        return sum(result["per_second"] for result in results), sum(result["failed"] for result in results)

    def steady_rates(self, at_replicas: bool) -> list[tuple[float, int]]:
        """The results of rate() once the files have stopped growing. No put may fail before that either."""
        def turn() -> tuple[float, int]:
            rate, failed = self.rate(at_replicas, TURN_S)
            drive.expect(failed == 0, f"{failed} puts failed")
            return rate, failed

        return drive.until_steady(turn, lambda: sum(bench.file_mib(node.data_dir, bench.Holdfast.tables) for node in self.running()))

    def close(self) -> None:
        super().close()
        self.limits.close()


def rates(machines: int, partitions: int) -> Rates:
    """Starts a cluster, and gives its steady-state rates."""
    fleet = Fleet(machines, partitions)
    try:
        fleet.launch(list(fleet))
        fleet.wait_even()
        kinds = (True, False) if fleet.later else (True,)  # each of three machines has all replicas
        measured = [fleet.steady_rates(at_replicas) for at_replicas in kinds]
    finally:
        fleet.close()
    e2e.say(f"{machines} machines, {partitions} partitions: {measured}")
    return Rates(*(statistics.median(rate for rate, _ in measured[kind]) for kind in (0, -1)))


def curve() -> Table:
    rows = [[f"{machines} machines, partitions: {partitions}", *(f"{rate:,.0f}" for rate in rates(machines, partitions))]
            for machines, partitions in CLUSTERS]
    return Table(("puts per second", "at replicas", "at any node"), rows)


def growth() -> Table:
    fleet = Fleet(9, 3)
    serving = list(fleet.first)
    rows = []

    def grow() -> None:
        fleet.wait_healthy()
        serving.extend(fleet.later)
        fleet.wait_even()

    def shrink() -> None:
        for node in fleet.later:
            serving.remove(node)
            turned.clear()
            drive.expect(turned.wait(drive.LIMIT_S), "the load has ended")  # no load calls it any more
            fleet.ctl("cluster", "leave", node.name)
            node.terminate()
        fleet.wait_even()

    turned = threading.Event()
    try:
        fleet.launch(fleet.first)
        fleet.wait_even()
        with ThreadPoolExecutor(1) as pool:
            for name, change in (("3 machines", None), ("growing", grow), ("9 machines", None), ("shrinking", shrink), ("3 again", None)):
                fleet.launch(fleet.later if change is grow else ())
                began, work = time.monotonic(), pool.submit(change or (lambda: None))
                turns = [] if change else fleet.steady_rates(False)
                while not work.done() or not turns:
                    turns.append(fleet.rate(False, TURN_S, list(serving)))
                    turned.set()
                work.result()
                rates = [rate for rate, _ in turns]
                rows.append([name, f"{time.monotonic() - began:.0f}" if change else "", f"{statistics.median(rates):,.0f}",
                             f"{min(rates):,.0f}", str(sum(failed for _, failed in turns))])
                e2e.say(" | ".join(rows[-1]))
    finally:
        fleet.close()
    return Table(("phase", "duration (s)", "puts/s", "puts/s in the slowest sample", "failed puts"), rows)


def report(name: str, measure: Callable[[], Table]) -> None:
    record = bench.Record(name)
    record.report([measure()], "--write" in sys.argv)


def main() -> None:
    if not set(sys.argv[1:]) - {"--only-changes"} < {"--write", "--quick"} or os.geteuid() != 0:
        sys.exit(__doc__)
    bench.keep_history(bench.SHORT_HISTORY_S)
    if "--only-changes" not in sys.argv:
        report("capacity", curve)
    report("capacity changes", growth)


if __name__ == "__main__":
    main()
