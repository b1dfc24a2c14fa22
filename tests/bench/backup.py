#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
backup.py: time and memory of a full copy, a verification and a restore, and the latency of puts meanwhile.
docs/benchmarks.md describes the method.
"""
from __future__ import annotations

import argparse
import collections
import datetime
import os
import pathlib
import random
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from typing import Any

import bench
import drive
import tail
from comparison import number, positive, table

e2e = bench.e2e
LOOK_S = 0.2
RATIO_MOST = 1.5
WARM_UP, BASE, CHANGES, COPY, VERIFY, RESTORE = "warm-up", "no service", "only changes", "full copy", "verification", "restore"


def fill(address: str, keys: int, value_bytes: int) -> None:
    """Writes the keys in random order. A restore is faster if the order of keys is that of their revisions."""
    types, draw = bench.rpc.proto("rpc"), random.Random(1)
    numbers = draw.sample(range(keys), keys)
    requests = (types.TxnRequest(success=[
        {"request_put": {"key": drive.key(n, b"stored/"), "value": draw.randbytes(draw.randrange(2 * value_bytes))}}
        for n in numbers[at:at + drive.TXN_PUTS]]).SerializeToString() for at in range(0, keys, drive.TXN_PUTS))
    collections.deque(drive.call_all(address, drive.TXN, requests, 4), maxlen=0)


def peak_mib(pid: int) -> float:
    """Of a process and its children; 0 if it has just ended."""
    try:
        with open(f"/proc/{pid}/status") as status, open(f"/proc/{pid}/task/{pid}/children") as children:
            own = sum(int(line.split()[1]) for line in status if line.startswith("VmHWM")) / 1024
            return own + sum(peak_mib(int(child)) for child in children.read().split())
    except OSError:
        return 0


class Rounds:
    def __init__(self, system: bench.Holdfast, options: argparse.Namespace) -> None:
        self.system, self.options = system, options
        self.log = pathlib.Path(system.directory, "backup.log")
        self.latencies: dict[str, list[float]] = collections.defaultdict(list)
        self.seconds: dict[str, list[float]] = collections.defaultdict(list)
        self.mib: dict[str, float] = collections.defaultdict(float)
        self.process: subprocess.Popen[Any]

    def start(self, what: str, node: Any, command: str, over: Callable[[], object]) -> None:
        """Starts `holdfastctl backup COMMAND`, and watches it."""
        with self.log.open("w") as log:
            self.process = e2e.start_process([e2e.HOLDFASTCTL, "backup", command, "-f", node.config_path], stdout=log, stderr=log)
        self.watch(what, over)

    def watch(self, what: str, over: Callable[[], object]) -> None:
        began = time.monotonic()
        while not over():
            drive.expect(not self.process.poll() and "failed" not in self.log.read_text(), f"{what}: {self.log.read_text()}")
            self.mib[what] = max(self.mib[what], peak_mib(self.process.pid))
            time.sleep(LOOK_S)
        self.seconds[what].append(time.monotonic() - began)
        e2e.say(f"{what}: {self.seconds[what][-1]:.0f} s")

    def puts(self, what: str, event: Callable[[], object] = lambda: None) -> None:
        seconds = self.options.seconds if what in (WARM_UP, BASE, CHANGES) else 0
        took = tail.latencies_ms(self.system, bench.leader_first(self.system)[0], self.options.rate, seconds, event)
        self.latencies[what] = sorted(self.latencies[what] + took)
        e2e.say(f"{what}: " + ", ".join(f"{label} {bench.percentile(took, share):.1f} ms" for label, share in tail.QUANTILES.items()))

    def stop_service(self) -> None:
        self.process.terminate()
        self.process.wait()

    def round(self, archive: str) -> None:
        leader = self.system.cluster.leader()
        self.puts(WARM_UP)
        self.puts(BASE)
        leader.write_config(extra=f'backup = {{ to = "{archive}"; verify_every_s = 0; }};')
        self.puts(COPY, lambda: self.start(COPY, leader, "run", lambda: "full copy written" in self.log.read_text()))
        self.puts(CHANGES)
        self.mib[CHANGES] = max(self.mib[CHANGES], peak_mib(self.process.pid))
        self.stop_service()
        leader.write_config(extra=f'backup = {{ to = "{archive}"; verify_every_s = 1; }};')
        self.puts(VERIFY, lambda: self.start(VERIFY, leader, "run", lambda: "restore verified" in self.log.read_text()))
        self.stop_service()
        self.puts(BASE)
        empty = e2e.Node(self.system.cluster, "n4")
        empty.write_config([empty], extra=f'backup = {{ to = "{archive}"; }};')
        self.start(RESTORE, empty, "restore", lambda: self.process.poll() == 0)
        shutil.rmtree(empty.data_dir)

    def row(self, what: str) -> list[str]:
        cells = [what, f"{max(self.seconds[what]):.0f}" if self.seconds[what] else "", f"{self.mib[what]:.0f}" if self.mib[what] else ""]
        if what == RESTORE:
            return cells + [""] * 4
        p50, p99 = (bench.percentile(self.latencies[what], share) for share in (0.5, 0.99))
        ratio = p99 / bench.percentile(self.latencies[BASE], 0.99)
        return cells + [number(p50), number(p99), number(ratio), "" if what == BASE else "met" if ratio <= RATIO_MOST else "missed"]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    sizes = {"keys": 1000000, "value-bytes": 2000, "rate": 2000, "seconds": 60, "rounds": 1}
    for name, default in sizes.items():
        parser.add_argument(f"--{name}", type=positive, default=default)
    parser.add_argument("--write", action="store_true", help="replace the table in docs/benchmarks.md")
    options = parser.parse_args()
    work, system = bench.ForeignWork(), bench.Holdfast()
    rounds = Rounds(system, options)
    try:
        fill(bench.leader_first(system)[0], options.keys, options.value_bytes)
        for _ in range(options.rounds):
            os.sync()
            drive.settle(system, drive.BEHIND_S)
            with tempfile.TemporaryDirectory(dir="/dev/shm") as archive:
                rounds.round(archive)
    finally:
        system.stop()
    share = work.share()
    text = "\n\n".join([
        f"holdfast {bench.our_version()}, {datetime.date.today()}. Nodes, service and load share {os.cpu_count()} processors. "
        f"Other work took {share * 100:.0f} % of them.",
        "Options: `" + " ".join(f"--{name} {getattr(options, name.replace('-', '_'))}" for name in sizes) + "`",
        table(("work", "takes s", "MiB", "p50 ms", "p99 ms", "ratio", f"{RATIO_MOST} or less"),
              map(rounds.row, (BASE, CHANGES, COPY, VERIFY, RESTORE)))])
    e2e.say("\n" + text)
    if options.write:
        bench.write("backup", text, share)


if __name__ == "__main__":
    main()
