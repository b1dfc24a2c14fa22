#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
publish.py [--check]: generates the tables and plots of the manual and the README from docs/benchmarks.json.
Each function in PAGES fills the block between <!-- NAME begins --> and <!-- NAME ends -->.
--check changes nothing, and fails if a file is out of date.
"""
from __future__ import annotations

import math
import os
import pathlib
import sys
import textwrap
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import plot
import results
from results import DISK, NETWORK, ROOT, SPREAD, Rows

from harness import document

SYSTEMS = ("holdfast", "etcd")
COMPARED = " vs. etcd"  # ends the title of each table whose rows compare the two systems
HEADROOM = 2  # recommended capacity over measured use


class Block:
    """Notes which results a block reads, so that its caption states their conditions."""

    def __init__(self, runs: dict[str, Any], page: pathlib.Path) -> None:
        self.runs, self.page = runs, page
        self.conditions: list[results.Conditions] = []
        self.simulated: set[frozenset[str]] = set()
        self.images: dict[pathlib.Path, str] = {}
        self.rivals: list[str] = []  # other than etcd, each with its version

    def rows(self, run: str, title: str) -> Rows:
        table = self.runs[run]["tables"][title]
        self.conditions.append(results.Conditions(**self.runs[run]["conditions"]))
        self.simulated.add(frozenset(table["simulated"]))
        return table["rows"]

    def spread(self, run: str, name: str) -> dict[str, Any] | None:
        """Only the README's figures have one."""
        return self.runs[run]["tables"].get(SPREAD, {"rows": {}})["rows"].get(name)

    def both(self, run: str, title: str, row: str, spread_row: str = "") -> list[Any]:
        """spread_row: the figure's name in the table of spreads, if it differs from `row`."""
        cells = pick(self.rows(run, title + COMPARED)[row], *SYSTEMS)
        if spread := self.spread(run, spread_row or row):
            self.conditions[-1] = self.conditions[-1]._replace(rounds=spread["rounds"])
        return cells

    def with_range(self, run: str, title: str, row: str, spread_row: str = "") -> list[Any]:
        """As both(), with the ranges if those are stored."""
        cells, spread = self.both(run, title, row, spread_row), self.spread(run, spread_row or row)
        if not spread:
            return cells
        return [f"{median:,} ({spread[f'{name} min']:,}–{spread[f'{name} max']:,})" for name, median in zip(SYSTEMS, cells)]

    def image(self, name: str, description: str, svg: str) -> str:
        path = ROOT / "docs" / "images" / name
        self.images[path] = svg
        return f"![{description}]({os.path.relpath(path, self.page.parent)})"

    def caption(self, body: str) -> str:
        def distinct(field: Callable[[results.Conditions], object]) -> str:
            return " or ".join(sorted({str(field(run)) for run in self.conditions if field(run)}))

        def kind_of(part: str, real: str) -> str:
            return " or ".join(sorted({"simulated" if part in parts else real for parts in self.simulated})) + " " + part

        etcd, rounds = distinct(lambda run: run.etcd), distinct(lambda run: run.rounds)
        versions = "holdfast " + distinct(lambda run: run.holdfast.split()[0]) + (f", etcd {etcd}" if "etcd" in body else "")
        versions = ", ".join([versions, *self.rivals])
        machine = distinct(lambda run: f"{run.cores}-core machine ({run.cpu or 'CPU model not recorded'})")
        return textwrap.fill(f"*{versions}. Nodes and load on one {machine}; {kind_of(DISK, 'real')}, {kind_of(NETWORK, 'loopback')}; "
                             f"{rounds} round{'' if rounds == '1' else 's'}.*", 120)


def pick(row: dict[str, Any], *columns: str) -> list[Any]:
    return [row[column] for column in columns]


def table(head: Sequence[str], rows: Iterable[Sequence[Any]]) -> str:
    lines = ["| " + " | ".join(cell if isinstance(cell, str) else f"{cell:,}" for cell in row) + " |" for row in (head, *rows)]
    lines.insert(1, "|---|" + "--:|" * (len(head) - 1))
    return "\n".join(lines)


def with_ranges(block: Block, figures: dict[str, Sequence[str]]) -> str:
    """A table of figures from different runs, each given as the arguments of Block.with_range."""
    return table(("Median (range)", *SYSTEMS), [[label, *block.with_range(*place)] for label, place in figures.items()])


# ---- the blocks ----------------------------------------------------------------------------------

FAILOVER = {"Failover time after `kill -9` of the leader (ms)":
            ("scale", "watches, leases and failover", "failover after a leader crash, ms")}
RESTART = {"Restart time with a million keys (ms)": ("start", "1,000,000 keys", "start, ms")}
WRITES = ("sustained", "sustained writes per second")
READS = ("requests", "other requests", "reads per second among 1,000,000 keys")


def headline(block: Block) -> str:
    return with_ranges(block, {
        "Sustained puts per second (256 B, 100 concurrent)": (*WRITES, "put, 256 B", "put, 256 B, per second"),
        "Linearizable reads per second, a million keys": READS, **FAILOVER, **RESTART,
        "First list of 10,000 keys of 1 KiB, from the page cache (ms)": ("requests", "other requests", "cold list, ms")})


def timeline(block: Block) -> str:
    rows = block.rows("timeline", "put p99 (ms) by second since the fault")
    series = {name: [pick(row, f"{name} min", f"{name} median", f"{name} max") for row in rows.values()] for name in SYSTEMS}
    svg = plot.timeline("Put latency, p99 per second (ms, log scale). Line: median of the rounds; band: their range",
                        "fsync takes 300 ms on the node that was the leader", [int(second) for second in rows], series)
    return block.image("degraded-leader.svg", "Put latency of holdfast and etcd before and after the leader's disk becomes slow", svg)


def throughput(block: Block) -> str:
    places = {**{f"Put, {size}": (*WRITES, f"put, {size}") for size in ("256 B", "2 KiB", "8 KiB", "64 KiB", "512 KiB")},
              "Compare-and-put, 2 KiB": (*WRITES, "compare-and-put, 2 KiB"),
              "Linearizable read, 10,000 keys": ("requests", "other requests", "reads per second among 10,000 keys"),
              "Linearizable read, 1 million keys": READS,
              "Linearizable read, 10 million keys": ("growth", "large store", "reads per second among 10,000,000 keys")}
    svg = plot.pairs("Requests per second (log scale; higher is better)", SYSTEMS, {name: block.both(*at) for name, at in places.items()})
    return block.image("throughput.svg", "Throughput of holdfast and etcd by value size and number of keys", svg)


def rivals(block: Block) -> str:
    """The best figure of each case is bold. Higher is better only for the rate."""
    stored = block.rows("rivals", "sustained puts")
    block.rivals = [f"{name} {row['version']}" for name, row in block.rows("rivals", "rivals").items()]
    cases: dict[str, Rows] = {}
    for name, row in stored.items():
        case, _, system = name.partition(": ")
        cases.setdefault(case, {})[system] = row

    def cell(systems: Rows, system: str, column: str) -> str:
        best = (max if "per second" in column else min)(row[column] for row in systems.values())
        return f"**{best:,}**" if systems[system][column] == best else f"{systems[system][column]:,}"

    columns = ("puts per second", "CPU time (µs)", "median (ms)", "p99 (ms)", "bytes written")
    return table(("", "Puts/s", "CPU time (µs)", "Median (ms)", "p99 (ms)", "Bytes written"),
                 [[f"{case}: {system}", *(cell(systems, system, column) for column in columns)]
                  for case, systems in cases.items() for system in systems])


def file_sizes(block: Block) -> str:
    columns = ("per second", "kv.db", "kv.db / data", "kv.db WALs", "raft.db", "raft.db WAL")
    return table(("Peak size per node (MiB)", "Puts/s", *columns[1:]),
                 [[name.removeprefix("put, ").removesuffix(": holdfast"), *pick(row, *columns)]
                  for name, row in block.rows("sustained", "peak file sizes (MiB)").items() if name.startswith("put, ")])


def goodput(block: Block) -> str:
    rows = block.rows("overload", "goodput (%) by offered load (%)")
    names = {"holdfast": "holdfast", "etcd": "etcd", "partitioned": "with partitions"}
    svg = plot.percentages("Goodput (% of each system's capacity), CPU-bound with a 1 s deadline",
                           "Offered load, excluding retries (% of capacity)", [int(load) for load in rows],
                           {label: [row[name] for row in rows.values()] for name, label in names.items()})
    cases = block.rows("overload", "overload")
    summary = table(("", *map(str.capitalize, next(iter(cases.values())))), [[name, *row.values()] for name, row in cases.items()])
    return block.image("goodput.svg", "Goodput of holdfast and etcd by offered load", svg) + "\n\n" + summary


def losses(block: Block) -> str:
    """Higher is better only for figures "per second"."""
    rows = []
    for run, stored in block.runs.items():
        for title in (title.removesuffix(COMPARED) for title in stored["tables"] if title.endswith(COMPARED)):
            for name, row in stored["tables"][title + COMPARED]["rows"].items():
                ours, etcd = pick(row, *SYSTEMS)
                if isinstance(ours, str) or isinstance(etcd, str):
                    continue  # not measured
                if ours < etcd if "per second" in title + name else ours > etcd:
                    rows.append([f"{title[0].upper()}{title[1:]}: {name}", *block.both(run, title, name)])
    return table(("", *SYSTEMS), sorted(rows, key=lambda row: row[0].partition(":")[0]))


def round_trips(block: Block) -> str:
    rows = block.rows("rented", "latency (ms) by RTT and fsync")
    cases = dict.fromkeys(name.partition(":")[0] for name in rows)
    return table(("Median latency (ms)", "Put", "Put, partitioned", "Put, etcd", "Linearizable read", "Read, partitioned", "Read, etcd"),
                 [[case, *(rows[f"{case}: {system}"][f"{call} p50"] for call in ("put", "read")
                           for system in ("holdfast", "partition", "etcd"))] for case in cases])


def capped_disk(block: Block) -> str:
    return table(("Value size", "Sustained puts/s", "Puts/s, etcd", "Put p99 (ms)", "Put p99, etcd"),
                 [[size, *pick(row, *SYSTEMS), *block.both("sustained", "capped disk, puts, p99 (ms)", size)]
                  for size, row in block.rows("sustained", "capped disk, puts per second" + COMPARED).items()])


def tail(block: Block) -> str:
    rows = {name.replace("/s", " puts/s"): pick(row, *SYSTEMS) for name, row in block.rows("tail", "put p99.9 (ms)" + COMPARED).items()}
    return block.image("tail-latency.svg", "Tail latency of holdfast and etcd during a snapshot, a large delete and a compaction",
                       plot.pairs("Put latency, p99.9 (ms, log scale; lower is better)", SYSTEMS, rows))


def faults(block: Block) -> str:
    rows = block.rows("sick", "latency (ms), client of all nodes")
    cases = dict.fromkeys(name.partition(":")[0] for name in rows)
    return table(("From 10 s after the fault", "Put p90 (ms)", "Put p90, etcd", "Failed requests (%)", "Failed, etcd"),
                 [[case.capitalize(), *(rows[f"{case}: {system}"][column] for column in ("put p90", "failed %") for system in SYSTEMS)]
                  for case in cases])


def footprint(block: Block) -> str:
    return with_ranges(block, {
        **FAILOVER, **RESTART, "Idle memory, empty store (MB)": ("start", "idle node", "empty, MB"),
        "Idle memory after writing a million keys (MB)": ("start", "idle node", "after the writes, MB"),
        "Idle CPU, empty store (% of a core)": ("start", "idle node", "empty, % of a core"),
        "Watch events per second, 10,000 watchers": ("scale", "watches, leases and failover", "burst, events per second")})


def replacement(block: Block) -> str:
    figures = {"Load (puts/s)": "load, puts/s", "Votes after (s)": "votes after, s", "Throughput kept (%)": "throughput kept, %",
               "Put p99 (ms)": "put p99, ms", "Failed puts": "failed puts", "Extra disk (MB)": "sender's peak extra disk space, MB"}
    rows = []
    for run in (run for run in block.runs if run.startswith("replace ")):
        title, = block.runs[run]["tables"]
        measured = pick(block.rows(run, title), *figures.values())
        rows += [[f"{title}: {system}", *(row[system] for row in measured)] for system in measured[0]]
    return table(("Store size, RAM per node", *figures), rows)


def expensive(block: Block) -> str:
    figures = {"Result": "result", "Time (s)": "time, s", "Time relative to a tenth of the keys": "time, times that of a tenth",
               "Growth (MiB)": "growth, MiB", "Longest wait (s)": "longest wait, s", "Failures": "failures"}
    rows: list[list[Any]] = []
    for title in block.runs["costs"]["tables"]:
        rows.append([f"**{title.capitalize()}**", *[""] * len(figures)])
        rows += [[name, *pick(row, *figures.values())] for name, row in block.rows("costs", title).items()]
    return table(("", *figures), rows)


def cold_table(block: Block, title: str, cases: Sequence[str], figures: dict[str, str]) -> str:
    """figures: the stored column for each heading. Each stored case gets a subheading."""
    rows = []
    for run in (f"cold {case}" for case in cases):
        if title not in block.runs.get(run, {"tables": {}})["tables"]:
            continue
        name, = block.rows(run, "setup")
        rows.append([f"**{name}**", *[""] * len(figures)])
        rows += [[step, *(row.get(figure, "") for figure in figures.values())] for step, row in block.rows(run, title).items()]
    return table(("", *figures), rows)


def cold_loads(block: Block) -> str:
    return cold_table(block, "loads", ("1k", "10k", "30g"), {
        "Keys/s": "keys/s", "Reads per key": "reads per key", "Read IOPS used (%)": "read IOPS (%)", "CPU used (%)": "CPU (%)",
        "Put p99 (ms)": "put p99 (ms)", "Get p99 (ms)": "read p99 (ms)", "Leases lost": "leases lost"})


def cold_maintenance(block: Block) -> str:
    return cold_table(block, "maintenance", ("small", "1k", "10k", "30g"), {
        "Duration (s)": "duration (s)", "Relative to copy": "duration / copy", "Put p99 (ms)": "put p99 (ms)",
        "Node memory (MiB)": "node MiB", "Tool memory (MiB)": "tool MiB", "Hot set kept (%)": "hot set kept (%)"})


def scale_out(block: Block) -> str:
    small = block.rows("capacity", "puts per second")
    baseline = small["3 machines, partitions: 0"]["at any node"]
    ratios = {name: [rate / baseline for rate in pick(row, "at any node", "at replicas")] for name, row in small.items()}
    return table(("Relative put throughput", "Clients use any node", "Clients use the replicas"),
                 [[name, *(f"{ratio:.2f}" for ratio in both)] for name, both in ratios.items()])


def backups(block: Block) -> str:
    undo = {f"undo from the {source}": row for source, row in block.rows("backup undo", "undo").items()}
    return table(("", "Duration (s)", "Peak memory (MiB)", "Put p99 (ms)", "Put p99, control cluster"),
                 [[name.capitalize(), *(row.get(column, "") for column in ("duration (s)", "MiB", "p99 (ms)", "control p99 (ms)"))]
                  for name, row in (block.rows("backup", "backup service") | undo).items()])


def sizing(block: Block) -> str:
    rows = block.rows("sizing", "sizing")

    def measured(label: str, name: str) -> list[Any]:
        return [label, *rows[name].values()]

    def recommended(label: str, name: str, step: int) -> list[str]:
        return [f"**{label}**", *(f"**{math.ceil(used * HEADROOM / step) * step:,}**" for used in rows[name].values())]

    return table(("Per node, in a cluster of three", *(size.capitalize() for size in rows["puts/s"])), [
        measured("Cluster load (2 KiB puts/s)", "puts/s"), measured("Put p99 (ms)", "p99 ms"),
        measured("Process memory (MiB)", "memory MiB"),
        measured("CPU used (cores)", "cores"), recommended("CPU cores", "cores", 2),
        measured("Disk writes (MiB/s)", "disk MiB/s"), recommended("Disk throughput (MiB/s)", "disk MiB/s", 125),
        measured("Disk operations per second", "IOPS"), recommended("Disk IOPS", "IOPS", 1000),
        measured("One hour of history (GiB)", "history GiB"), recommended("Disk space for history (GiB)", "history GiB", 10),
        measured("Network traffic, in and out (Mbit/s)", "network Mbit/s"), recommended("Bandwidth (Mbit/s)", "network Mbit/s", 100)])


PAGES: dict[str, Sequence[Callable[[Block], str]]] = {
    "README.md": (timeline, headline),
    "docs/benchmarks.md": (throughput, rivals, file_sizes, goodput, losses, round_trips, capped_disk, tail, timeline, faults, footprint,
                           expensive, replacement, cold_loads, cold_maintenance, scale_out, backups),
    "docs/install.md": (sizing,)}


# ---- the files -----------------------------------------------------------------------------------


def outdated() -> dict[pathlib.Path, str]:
    """The files that differ from what the results give, with their new contents."""
    runs, files = results.load(), {}
    for name, generators in PAGES.items():
        page = ROOT / name
        files[page] = page.read_text(encoding="utf-8")
        for generate in generators:
            block = Block(runs, page)
            body = generate(block)
            files[page] = document.with_section(files[page], f"<!-- {generate.__name__} begins -->", f"<!-- {generate.__name__} ends -->",
                                                f"\n{body}\n\n{block.caption(body)}\n")
            files |= block.images
    return {path: text for path, text in files.items() if not path.exists() or path.read_text(encoding="utf-8") != text}


def write() -> None:
    for path, text in outdated().items():
        path.write_text(text, encoding="utf-8")
        print(f"written: {os.path.relpath(path)}", flush=True)


def main() -> None:
    if sys.argv[1:] == ["--check"]:
        sys.exit("\n".join(f"{os.path.relpath(path)} is out of date; run tests/bench/publish.py" for path in outdated()) or None)
    if sys.argv[1:]:
        sys.exit(__doc__)
    write()


if __name__ == "__main__":
    main()
