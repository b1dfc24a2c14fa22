# SPDX-License-Identifier: Apache-2.0
"""comparison.py: what the benchmarks with targets share: options, rounds in turn, medians, and the table of targets."""
from __future__ import annotations

import argparse
import collections
import math
import os
import resource
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

import bench
import drive
import results
from results import BURST, SPREAD, Table, number

Figures = Iterator[tuple[str, float]]
SYSTEMS: Sequence[type[bench.System]] = (bench.Holdfast, bench.Etcd)
PAGE_ETCD = "3.7"
README_ROUNDS = 3
TARGET_COLUMNS = ("holdfast", "etcd", "ratio", "target", "verdict")
BASELINE_COLUMNS = ("holdfast", "baseline", *TARGET_COLUMNS[2:])


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is no whole number above 0")
    return int(text)


def target(what: str, ours: float, beside: float, least: float = 0, most: float = math.inf) -> list[str]:
    """A row for TARGET_COLUMNS. The target, if there is one, is a bound for ours / beside."""
    ratio = ours / beside if beside else math.nan
    if not least and most == math.inf:
        return [what, number(ours), number(beside), number(ratio), "", ""]
    verdict = "not measured" if math.isnan(ratio) else "met" if least <= ratio <= most else "missed"
    return [what, number(ours), number(beside), number(ratio), f"{least:g} or more" if least else f"{most:.2g} or less", verdict]


def burst(row: Sequence[str]) -> list[str]:
    """Marks a write rate that is not published, because the files were still growing."""
    return [row[0] + BURST, *row[1:]]


class Comparison:
    def __init__(self, name: str, description: str, parts: Sequence[str],
                 add_options: Callable[[argparse.ArgumentParser], None] = lambda _: None, /, **sizes: tuple[int, int, str]) -> None:
        """Reads the command line. sizes: options, each with its default, its value for --quick, and its text."""
        parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
        parser.add_argument("--etcd", default="etcd", metavar="PROGRAM")
        parser.add_argument("--quick", action="store_true", help="small sizes and one round")
        parser.add_argument("--only", action="append", choices=parts, help="run this part; may be repeated")
        parser.add_argument("--alone", action="store_true", help="without etcd")
        parser.add_argument("--write", action="store_true", help=f"into docs/benchmarks.json; needs etcd {PAGE_ETCD} and a quiet machine")
        sizes = {"rounds": (1, 1, "figures are medians over the rounds"), **sizes}
        for option, (usual, quick, text) in sizes.items():
            parser.add_argument(f"--{option}", type=positive, metavar="N", help=f"{text} ({usual:,}; quick {quick:,})")
        add_options(parser)
        self.options = parser.parse_args()
        for option, (usual, quick, _) in sizes.items():
            setattr(self.options, option, getattr(self.options, option) or (quick if self.options.quick else usual))
        self.parts = self.options.only or parts
        self.sizes = " ".join(f"--{option} {getattr(self.options, option)}" for option in sizes)
        self.values: dict[tuple[str, str], list[float]] = collections.defaultdict(list)
        self.failures: list[str] = []
        self.in_readme: dict[str, str] = {}  # a figure for each part; these parts get more rounds
        if not self.options.alone:
            bench.Etcd.use(self.options.etcd)
        self.etcd = "(not run)" if self.options.alone else bench.Etcd.version()
        is_full = not self.options.quick and all(getattr(self.options, option) >= usual for option, (usual, _, _) in sizes.items())
        self.unfit = ("this benchmark is not published" if name not in results.load() else
                      "--only and --alone leave figures out" if self.options.only or self.options.alone else
                      "the sizes are below the defaults" if not is_full else
                      "" if self.etcd.startswith(PAGE_ETCD + ".") else
                      f"the page needs etcd {PAGE_ETCD}, and {bench.Etcd.program} is {self.etcd}; use ETCD=PROGRAM")
        if self.options.write and self.unfit:
            parser.error(f"--write: {self.unfit}")
        os.environ["ETCD_QUOTA_BACKEND_BYTES"] = str(32 << 30)
        _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
        self.record = bench.Record(name, self.sizes, self.options.rounds, self.etcd)
        self.began = time.monotonic()

    def rounds(self, part: str) -> int:
        return max(self.options.rounds, README_ROUNDS if part in self.in_readme and not self.options.quick else 1)

    def run(self, part: str, measure: Callable[[bench.System, argparse.Namespace], Figures],
            kinds: Sequence[type[bench.System]] = SYSTEMS, **settings: Any) -> None:
        """Each round has fresh nodes, which get the settings."""
        def with_nodes(kind: type[bench.System], options: argparse.Namespace) -> Figures:
            system = kind(**settings)
            try:
                yield from measure(system, options)
            finally:
                system.stop()
        self.take_turns(part, with_nodes, kinds)

    def take_turns(self, part: str, measure: Callable[[type[bench.System], argparse.Namespace], Figures],
                   kinds: Sequence[type[bench.System]] = SYSTEMS) -> None:
        """The figures before a failure are kept."""
        kinds = [kind for kind in kinds if kind.name != bench.Etcd.name or not self.options.alone]
        for turn in range(self.rounds(part) if part in self.parts else 0):
            for kind in kinds if turn % 2 == 0 else reversed(kinds):
                try:
                    for what, value in measure(kind, self.options):
                        self.values[kind.name, what].append(value)
                        print(f"{time.monotonic() - self.began:5.0f} s  {kind.name:12}{what:64}{number(value):>12}", flush=True)
                except (drive.Failed, subprocess.TimeoutExpired, bench.rpc.grpc.RpcError) as why:
                    text = (why.details() if isinstance(why, bench.rpc.grpc.RpcError) else
                            str(why) if isinstance(why, drive.Failed) else "the load did not end")
                    self.failures.append(f"* {kind.name}, {part}, round {turn + 1}: {' '.join(text.split())}")
                    print(self.failures[-1], flush=True)

    def median(self, system: str, what: str) -> float:
        return statistics.median(self.values[system, what] or [math.nan])

    def both(self, what: str) -> tuple[float, float]:
        return self.median("holdfast", what), self.median("etcd", what)

    def spread(self) -> Table:
        """The lowest and the highest value of each figure of the README that both systems have."""
        columns = [(kind.name, end) for kind in SYSTEMS for end in (min, max)]
        return Table((SPREAD, "rounds", *(f"{system} {end.__name__}" for system, end in columns)),
                     [[what, str(self.rounds(part)), *(number(end(self.values[system, what])) for system, end in columns)]
                      for part, what in self.in_readme.items() if all(self.values[kind.name, what] for kind in SYSTEMS)])

    def report(self, *tables: Table, notes: Sequence[Table] = (), unasked: bool = False) -> None:
        """Prints the tables, and stores them with --write. notes are only printed. unasked: a full run is stored without --write, too."""
        unfit = self.unfit or ("parts ended early" if self.failures else "the machine was busy" if self.record.is_busy() else "")
        write = not self.failures and (self.options.write or (unasked and not unfit))
        for note in notes:
            print(f"\n{note}")
        spread = self.spread()
        self.record.report([*tables, spread] if spread.rows else tables, write)
        if self.failures:
            print("\nThese parts ended early, so the medians lack their rounds:", *self.failures, sep="\n", flush=True)
        if self.options.write and not write:
            raise SystemExit(f"bench: not written: {unfit}")
        if unasked and not write:
            print(f"\n{os.path.relpath(results.FILE)} is not written: {unfit}", flush=True)
