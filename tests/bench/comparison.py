# SPDX-License-Identifier: Apache-2.0
"""comparison.py: what the benchmarks with targets share: options, rounds in turn, medians, and the table of targets."""
from __future__ import annotations

import argparse
import collections
import datetime
import math
import os
import re
import resource
import signal
import statistics
import subprocess
import sys
import tempfile
import textwrap
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

import bench
import drive

Figures = Iterator[tuple[str, float]]
SYSTEMS: Sequence[type[bench.System]] = (bench.Holdfast, bench.Etcd)
PAGE_ETCD = "3.7"
TARGET_COLUMNS = ("holdfast", "beside", "ratio", "target", "")


def positive(text: str) -> int:
    if not text.isdecimal() or int(text) == 0:
        raise argparse.ArgumentTypeError(f"{text!r} is no whole number above 0")
    return int(text)


def number(value: float) -> str:
    return "none" if math.isnan(value) else f"{value:,.{2 if value < 10 else 1 if value < 100 else 0}f}"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    cells = [list(head), *rows]
    widths = [max(3, *(len(row[i]) for row in cells)) for i in range(len(head))]
    cells.insert(1, ["-" * widths[0]] + ["-" * (width - 1) + ":" for width in widths[1:]])
    return "\n".join("| " + " | ".join([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:])]) + " |" for row in cells)


def target(what: str, ours: float, beside: float, least: float = 0, most: float = math.inf) -> list[str]:
    """A row for TARGET_COLUMNS. The target, if there is one, is a bound for ours / beside."""
    ratio = ours / beside if beside else math.nan
    if not least and most == math.inf:
        return [what, number(ours), number(beside), number(ratio), "", ""]
    verdict = "not measured" if math.isnan(ratio) else "met" if least <= ratio <= most else "missed"
    return [what, number(ours), number(beside), number(ratio), f"{least:g} or more" if least else f"{most:.2g} or less", verdict]


def write_losses() -> None:
    """Lists the rows of the page's tables "beside etcd" in which etcd is better. More is better only for figures "per second"."""
    losses = []
    with open(bench.PAGE, encoding="utf-8") as page:
        for title, rows in re.findall(r"^\| ([^|]*)beside etcd +\| +holdfast .*\n((?:\|.*\n)+)", page.read(), re.M):
            for what, *shown in re.findall(r"^\| (.+?) +\| +([\d,.]+) \| +([\d,.]+) \|", rows, re.M):
                ours, etcd = (float(figure.replace(",", "")) for figure in shown)
                if ours < etcd if "per second" in title + what else ours > etcd:
                    losses.append(f"* {title}{what}: {shown[0]} against etcd's {shown[1]}.")
    text = "\n".join(losses) or "In no row of the tables that are headed *beside etcd*."
    bench.document.replace_section(bench.PAGE, "<!-- losses begin -->", "<!-- losses end -->", f"\n{text}\n")


class Comparison:
    def __init__(self, name: str, description: str, parts: Sequence[str],
                 add_options: Callable[[argparse.ArgumentParser], None] = lambda _: None, /, **sizes: tuple[int, int, str]) -> None:
        """Reads the command line. sizes: options, each with its default, its value for --quick, and its text."""
        parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
        parser.add_argument("--etcd", default="etcd", metavar="PROGRAM")
        parser.add_argument("--quick", action="store_true", help="small sizes and one round")
        parser.add_argument("--only", action="append", choices=parts, help="run this part; may be repeated")
        parser.add_argument("--alone", action="store_true", help="without etcd")
        parser.add_argument("--write", action="store_true", help=f"into docs/benchmarks.md; needs etcd {PAGE_ETCD} and a quiet machine")
        sizes = {"rounds": (1, 1, "figures are medians over the rounds"), **sizes}
        for option, (usual, quick, text) in sizes.items():
            parser.add_argument(f"--{option}", type=positive, metavar="N", help=f"{text} ({usual:,}; quick {quick:,})")
        add_options(parser)
        self.options = parser.parse_args()
        for option, (usual, quick, _) in sizes.items():
            setattr(self.options, option, getattr(self.options, option) or (quick if self.options.quick else usual))
        self.is_full = all(getattr(self.options, option) >= usual for option, (usual, _, _) in sizes.items())
        self.name, self.parts = name, self.options.only or parts
        self.sizes = " ".join(f"--{option} {getattr(self.options, option)}" for option in sizes)
        self.values: dict[tuple[str, str], list[float]] = collections.defaultdict(list)
        self.failures: list[str] = []
        if not self.options.alone:
            bench.Etcd.use(self.options.etcd)
        self.etcd = "(not run)" if self.options.alone else bench.Etcd.version()
        is_quick = self.options.quick or any(getattr(self.options, option) <= quick < usual for option, (usual, quick, _) in sizes.items())
        self.unfit = ("the page has no tables of this benchmark" if not bench.has_block(name) else
                      "--only and --alone leave figures out" if self.options.only or self.options.alone else
                      "the sizes are those of --quick" if is_quick else
                      "" if self.etcd.startswith(PAGE_ETCD + ".") else
                      f"the page needs etcd {PAGE_ETCD}, and {bench.Etcd.program} is {self.etcd}; use ETCD=PROGRAM")
        if self.options.write and self.unfit:
            parser.error(f"--write: {self.unfit}")
        os.environ["ETCD_QUOTA_BACKEND_BYTES"] = str(32 << 30)
        _, most_files = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most_files, most_files))
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
        self.foreign, self.began, self.version = bench.ForeignWork(), time.monotonic(), bench.our_version()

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
        for turn in range(self.options.rounds if part in self.parts else 0):
            for kind in kinds if turn % 2 == 0 else reversed(kinds):
                try:
                    for what, value in measure(kind, self.options):
                        self.values[kind.name, what].append(value)
                        print(f"{time.monotonic() - self.began:5.0f} s  {kind.name:10}{what:64}{number(value):>12}", flush=True)
                except (drive.Failed, subprocess.TimeoutExpired, bench.rpc.grpc.RpcError) as why:
                    text = (why.details() if isinstance(why, bench.rpc.grpc.RpcError) else
                            str(why) if isinstance(why, drive.Failed) else "the load did not end")
                    self.failures.append(f"* {kind.name}, {part}, round {turn + 1}: {' '.join(text.split())}")
                    print(self.failures[-1], flush=True)

    def median(self, system: str, what: str) -> float:
        return statistics.median(self.values[system, what] or [math.nan])

    def both(self, what: str) -> tuple[float, float]:
        return self.median("holdfast", what), self.median("etcd", what)

    def report(self, *sections: str, notes: Sequence[str] = (), unasked: bool = False) -> bool:
        """
        Prints the tables, and returns whether it wrote them to the page. notes are only printed.
        unasked: a run that is fit for the page is written also without --write.
        """
        foreign, folder = self.foreign.share(), os.path.realpath(tempfile.gettempdir())
        head = (f"Three nodes of holdfast {self.version} and three of etcd {self.etcd} in turn, {datetime.date.today()}. "
                f"Nodes and load share {os.cpu_count()} processors ({bench.file_system(folder)}, fdatasync of 4 KiB: median "
                f"{bench.sync_p50_us(folder):,.0f} us). The run took {time.monotonic() - self.began:,.0f} s. "
                f"Other work took {foreign * 100:.0f} % of the processors" +
                ("." if foreign <= bench.FOREIGN_SHARE_MAX else ": **the machine was busy, so rates, times and verdicts are rough**."))
        if self.failures:
            head += " **Some parts ended early; the medians lack those rounds.**"
        failures = ["Parts that ended early:", "\n".join(self.failures)] if self.failures else []
        text = "\n\n".join([textwrap.fill(head, 140), f"Options: `{self.sizes}`", *sections, *failures])
        print("\n" + text, *notes, sep="\n\n", flush=True)
        unfit = self.unfit or ("the sizes are below the defaults" if not self.is_full else "parts ended early" if self.failures else
                               "the machine was busy" if foreign > bench.FOREIGN_SHARE_MAX else "")
        if self.options.write or (unasked and not unfit):
            bench.write(self.name, text, foreign)
            write_losses()
            return True
        if unasked:
            print(f"\n{os.path.relpath(bench.PAGE)} is not written: {unfit}", flush=True)
        return False
