#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""growth.py: rates as keys, values, connections, versions and watchers grow, as tables and as SVG plots."""
from __future__ import annotations

import argparse
import math
import os
import statistics

import bench
import drive
import plot
from comparison import SYSTEMS, TARGET_COLUMNS, Comparison, Figures, number, table, target

FEW_KEYS, MANY_KEYS, MANY_KEYS_LEAST = 10**4, 10**6, 0.8
TURNS = 9
STEADY = "steady"
PHASES = ("after a rest", STEADY)
VALUE_KEYS = 100
STEADY_FACTOR = 5  # puts of many keys run longer, because memory takes those of the first seconds
VALUE_BYTES_AT_ONCE = 10 << 20


def points(curve: str, options: argparse.Namespace) -> list[int]:
    largest = getattr(options, curve)
    return [point for point in CURVES[curve][2] if point < largest] + [largest]


def timed(address: str, seconds: int, *words: object, streams: int = 10, warm_up: bool = True) -> dict[str, float]:
    return drive.ctl(address, *words, "--connections", 10, "--streams", streams, "--duration", f"{seconds}s",
                     *(("--warm-up", f"{seconds * 250}ms") if warm_up else ()))


def puts_and_reads(system: bench.System, options: argparse.Namespace, point: str, *words: object, streams: int = 10,
                   put_factor: int = 1) -> Figures:
    for what, kind, seconds in (("puts", "put", options.seconds * put_factor), ("reads", "get", options.seconds)):
        drive.settle(system)
        yield f"{point}, {what}", timed(bench.leader_first(system)[0], seconds, kind, *words, streams=streams)["per_second"]


def fill_and_settle(system: bench.System, present: int, count: int) -> None:
    drive.fill(bench.leader_first(system)[0], present, count)
    drive.settle(system, drive.BEHIND_S)


def keys(system: bench.System, options: argparse.Namespace) -> Figures:
    counts = points("keys", options)
    for present, count in zip([0, *counts], counts):
        fill_and_settle(system, present, count)
        yield from puts_and_reads(system, options, f"keys {count}", "--key-count", count, put_factor=STEADY_FACTOR)


def many_keys(options: argparse.Namespace) -> int:
    return min(MANY_KEYS, options.keys)


def puts_in_phases(system: bench.System, count: int, options: argparse.Namespace) -> list[float]:
    address, seconds = bench.leader_first(system)[0], options.seconds * STEADY_FACTOR
    return [timed(address, seconds, "put", "--key-count", count, warm_up=False)["per_second"] for _ in PHASES]


def puts_in_new_store(kind: type[bench.System], options: argparse.Namespace) -> list[float]:
    """A small store that stayed would gather hundreds of versions of each key, and slow down."""
    system = kind()
    try:
        fill_and_settle(system, 0, FEW_KEYS)
        return puts_in_phases(system, FEW_KEYS, options)
    finally:
        system.stop()


def few_and_many(system: bench.System, options: argparse.Namespace) -> Figures:
    """The machine's speed drifts, so a small store runs before and after each turn of the large one.
    Meanwhile the large store is idle, and empties its caches."""
    fill_and_settle(system, 0, many_keys(options))
    before = puts_in_new_store(type(system), options)
    for _ in range(1 if options.quick else TURNS):
        many = puts_in_phases(system, many_keys(options), options)
        drive.settle(system, drive.BEHIND_S)
        after = puts_in_new_store(type(system), options)
        for phase, rate, *few in zip(PHASES, many, before, after):
            yield f"many keys, {phase}", rate
            yield f"few keys, {phase}", statistics.mean(few)
        before = after


def few_and_many_table(run: Comparison) -> str:
    """The rates are those of the turn with the median ratio. Only the steady ones have a target."""
    rows = []
    for phase in PHASES:
        turns = list(zip(run.values["holdfast", f"many keys, {phase}"], run.values["holdfast", f"few keys, {phase}"]))
        by_ratio = sorted(turns, key=lambda rates: rates[0] / rates[1])
        many, few = by_ratio[(len(turns) - 1) // 2] if turns else (math.nan, math.nan)
        row = target(f"{many_keys(run.options):,} keys beside {FEW_KEYS:,}, {phase}", many, few, MANY_KEYS_LEAST)
        if phase != STEADY:
            row[-2:] = "", ""
        rows.append([*row, " ".join(number(ours / beside) for ours, beside in turns)])
    return table(("puts per second", *TARGET_COLUMNS, "ratios, turn by turn"), rows)


def values(system: bench.System, options: argparse.Namespace) -> Figures:
    for size in points("values", options):
        puts = (bench.rpc.proto("rpc").PutRequest(key=drive.key(n), value=b"v" * size).SerializeToString() for n in range(VALUE_KEYS))
        list(drive.call_all(bench.leader_first(system)[0], bench.PUT, puts, 4))
        yield from puts_and_reads(system, options, f"values {size}", "--key-count", VALUE_KEYS, "--value-size", size,
                                  streams=max(1, min(10, VALUE_BYTES_AT_ONCE // (10 * size))))


def connections(system: bench.System, options: argparse.Namespace) -> Figures:
    """By h2load, because `holdfastctl bench` opens at most 1,000 connections."""
    types, address = bench.rpc.proto("rpc"), bench.leader_first(system)[0]
    for count in points("connections", options):
        for what, path, request in (("puts", bench.PUT, types.PutRequest(key=bench.KEY, value=bench.VALUE)),
                                    ("reads", bench.RANGE, types.RangeRequest(key=bench.KEY))):
            drive.settle(system)
            got = drive.repeat(system, address, path, request.SerializeToString(), (count, 1), options.seconds + count // 1000)
            yield f"connections {count}, {what}", got.per_second


def versions(system: bench.System, options: argparse.Namespace) -> Figures:
    address, counts = bench.leader_first(system)[0], points("versions", options)
    oldest = bench.revision(address) + 1
    for present, count in zip([0, *counts], counts):
        drive.ctl(address, "put", "--key-count", 1, "--requests", count - present, "--connections", 10, "--streams", 50)
        drive.settle(system)
        for what, revision in (("newest", 0), ("oldest", oldest)):
            body = bench.rpc.proto("rpc").RangeRequest(key=drive.key(0), revision=revision).SerializeToString()
            yield f"versions {count}, {what}", drive.repeat(system, address, bench.RANGE, body, (10, 10), options.seconds).per_second


def watchers(system: bench.System, options: argparse.Namespace) -> Figures:
    for count in points("watchers", options):
        drive.settle(system)
        said = timed(bench.leader_first(system)[0], options.seconds, "watch", "--watchers", count, "--key-count", count)
        yield f"watchers {count}, events", said["events_per_second"]


# how it is measured, the label of the axis, the points, the largest point with --quick, the series
CURVES = {"keys": (keys, "keys in the store", (10**4, 10**5, 10**6, 10**7), 10**5, ("puts", "reads")),
          "values": (values, "bytes of a value", (16, 256, 4096, 65536, 1 << 20), 4096, ("puts", "reads")),
          "connections": (connections, "connections", (1, 10, 100, 1000, 5000), 100, ("puts", "reads")),
          "versions": (versions, "versions of the key that is read", (1, 100, 10**4, 10**5), 10**4, ("newest", "oldest")),
          "watchers": (watchers, "watchers", (10, 1000, 10**4, 50000), 1000, ("events",))}


def main() -> None:
    largest = {name: (all_points[-1], quick, f"most {label}") for name, (_, label, all_points, quick, _) in CURVES.items()}
    run = Comparison("growth", __doc__, list(CURVES), rounds=(1, 1, "figures are medians over the rounds"),
                     seconds=(4, 1, "of each load"), **largest)
    sections, plots = [], {}
    run.run("keys", few_and_many, (bench.Holdfast,))
    for name in run.parts:
        measure, label, _, _, whats = CURVES[name]
        run.run(name, measure)
        xs = points(name, run.options)
        series = {f"{kind.name}, {what}": [run.median(kind.name, f"{name} {x}, {what}") for x in xs] for what in whats for kind in SYSTEMS}
        plots[f"growth-{name}.svg"] = plot.lines(label, "per second", xs, series)
        sections.append(table((label, *series), [[f"{x:,}", *map(number, row)] for x, *row in zip(xs, *series.values())]))
    if run.options.write:
        sections.append("\n".join(f"![Rates by {curve[1]}](images/growth-{name}.svg)" for name, curve in CURVES.items()))
    run.report(few_and_many_table(run), *sections)
    folder = os.path.join(os.path.dirname(bench.PAGE), "images") if run.options.write else bench.e2e.BIN
    for name, picture in plots.items():
        with open(os.path.join(folder, name), "w", encoding="utf-8") as file:
            file.write(picture)
        print(f"written: {os.path.relpath(file.name)}", flush=True)


if __name__ == "__main__":
    main()
