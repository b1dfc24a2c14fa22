#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
timeline.py: put latency, second by second, before and after the leader's disk becomes slow. It needs root.
The README plots it. Cluster, client and fault are those of sick.py, and docs/benchmarks.md has the method.
"""
from __future__ import annotations

import argparse
import math
import statistics
import time
from typing import Any

import sick
from comparison import Comparison, Figures
from results import DISK, NETWORK, Table, number

from harness import weather

HEALTHY_S = 10
SYSTEMS = (sick.OneGroup, sick.Etcd)


def measure(system: Any, options: argparse.Namespace) -> Figures:
    roles = system.roles()
    before = sick.leader_changes(roles.third)
    with sick.steady(list(system.cluster), sick.RATE, 0, HEALTHY_S + options.seconds, "-timeline") as figures:
        time.sleep(HEALTHY_S)
        sick.CASES["disk-leader"].begin(roles)
        yield from figures().items()
    yield sick.CHANGES, sick.leader_changes(roles.third) - before


def main() -> None:
    run = Comparison("timeline", __doc__, ["disk-leader"], rounds=(3, 1, "the plot shows their median and range"),
                     seconds=(40, 5, "with the fault"))
    if problem := weather.why_not():
        raise SystemExit(f"bench: {problem}")
    wire = weather.wire()
    run.run("disk-leader", measure, SYSTEMS)
    wire.close()  # only then does its CPU time count as ours

    def spread(what: str) -> list[str]:
        samples = (run.values[kind.name, what] or [math.nan] for kind in SYSTEMS)
        return [number(figure) for rounds in samples for figure in (min(rounds), statistics.median(rounds), max(rounds))]

    columns = [f"{kind.name} {statistic}" for kind in SYSTEMS for statistic in ("min", "median", "max")]
    latencies = [[str(second - HEALTHY_S), *spread(f"put p99 in second {second}")] for second in range(HEALTHY_S + run.options.seconds)]
    run.report(Table(("put p99 (ms) by second since the fault", *columns), latencies, (DISK, NETWORK)),
               Table(("whole run", *columns), [[what, *spread(what)] for what in (*sick.FLAWS, sick.CHANGES)], (DISK, NETWORK)))


if __name__ == "__main__":
    main()
