#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""curves.py: rates as connections, versions and watchers grow, as tables and as SVG plots."""
from __future__ import annotations

import argparse
import os

import bench
import drive
import plot
from comparison import SYSTEMS, Comparison, Figures
from results import Table, number


def points(curve: str, options: argparse.Namespace) -> list[int]:
    largest = getattr(options, curve)
    return [point for point in CURVES[curve][2] if point < largest] + [largest]


def connections(system: bench.System, options: argparse.Namespace) -> Figures:
    """By h2load, because `holdfastctl bench` opens at most 1,000 connections."""
    types, address = bench.rpc.proto("rpc"), bench.leader_first(system)[0]
    for count in points("connections", options):
        for what, path, request in (("puts", bench.PUT, types.PutRequest(key=bench.KEY, value=bench.VALUE)),
                                    ("reads", bench.RANGE, types.RangeRequest(key=bench.KEY))):
            drive.settle(system.pids)
            got = drive.repeat(system, address, path, request.SerializeToString(), (count, 1), options.seconds + count // 1000)
            yield f"connections {count}, {what}", got.per_second


def versions(system: bench.System, options: argparse.Namespace) -> Figures:
    address, counts = bench.leader_first(system)[0], points("versions", options)
    oldest = bench.revision(address) + 1
    for present, count in zip([0, *counts], counts):
        drive.ctl(address, "put", "--key-count", 1, "--requests", count - present, "--connections", 10, "--streams", 50)
        drive.settle(system.pids)
        for what, revision in (("newest", 0), ("oldest", oldest)):
            body = bench.rpc.proto("rpc").RangeRequest(key=drive.key(0), revision=revision).SerializeToString()
            yield f"versions {count}, {what}", drive.repeat(system, address, bench.RANGE, body, (10, 10), options.seconds).per_second


def watchers(system: bench.System, options: argparse.Namespace) -> Figures:
    for count in points("watchers", options):
        drive.settle(system.pids)
        said = drive.timed(system, options.seconds, options.seconds / 4, "watch", "--watchers", count, "--key-count", count)
        yield f"watchers {count}, events", said["events_per_second"]


# how it is measured, the label of the axis, the points, the largest point with --quick, the series
CURVES = {"connections": (connections, "connections", (1, 10, 100, 1000, 5000), 100, ("puts", "reads")),
          "versions": (versions, "versions of the key that is read", (1, 100, 10**4, 10**5), 10**4, ("newest", "oldest")),
          "watchers": (watchers, "watchers", (10, 1000, 10**4, 50000), 1000, ("events",))}


def main() -> None:
    largest = {name: (all_points[-1], quick, f"most {label}") for name, (_, label, all_points, quick, _) in CURVES.items()}
    run = Comparison("curves", __doc__, list(CURVES), seconds=(4, 1, "of each load"), **largest)
    sections, plots = [], {}
    for name in run.parts:
        measure, label, _, _, whats = CURVES[name]
        run.run(name, measure)
        xs = points(name, run.options)
        series = {f"{kind.name}, {what}": [run.median(kind.name, f"{name} {x}, {what}") for x in xs] for what in whats for kind in SYSTEMS}
        plots[f"growth-{name}.svg"] = plot.lines(label, "per second", xs, series)
        sections.append(Table((label, *series), [[f"{x:,}", *map(number, row)] for x, *row in zip(xs, *series.values())]))
    run.report(*sections)
    for name, picture in plots.items():
        with open(os.path.join(bench.e2e.BIN, name), "w", encoding="utf-8") as file:
            file.write(picture)
        print(f"written: {os.path.relpath(file.name)}", flush=True)


if __name__ == "__main__":
    main()
