#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
sizing.py: what a node uses in the steady state at fixed write rates, on simulated cloud disks. It needs root.
docs/install.md has the table and its method.
"""
from __future__ import annotations

import argparse
import contextlib
import pathlib
import signal
import statistics
import sys
import time

import bench
import drive
import rented
from results import DISK, Table, number

from harness import weather

RATES = {"small": 100, "medium": 1000, "large": 2000}
OBJECT = rented.CAPPED_SIZES["capped-2k"]
TURNS_LEAST = 6
RATE_SHARE_LEAST = 0.97
HISTORY_S = 3600  # the default of compaction.keep_s
FILL_TIMES = 4  # then 98 % of the keys exist
MIB, GIB, MEGABIT_BYTES = 1 << 20, 1 << 30, 10**6 / 8


def loopback_bytes() -> int:
    """Only this run has the namespace. The load goes to the leader, so all these bytes pass the leader's network."""
    lines = pathlib.Path("/proc/thread-self/net/dev").read_text(encoding="ascii").splitlines()
    return next(int(line.split()[1]) for line in lines if line.split()[0] == "lo:")


def put_each_key(address: str, times: int) -> None:
    """On average, because the keys are random."""
    drive.ctl(address, "put", "--value-size", OBJECT.value_bytes, "--key-count", OBJECT.keys, "--requests", times * OBJECT.keys,
              "--streams", 100)


def history_bytes_per_put() -> float:
    """Call it before the history is shortened."""
    with contextlib.ExitStack() as stack:
        system = bench.Holdfast()
        stack.callback(system.stop)
        address = bench.leader_first(system)[0]
        client = stack.enter_context(bench.rpc.Client(address))
        sizes = []
        for times in (FILL_TIMES, 1):
            put_each_key(address, times)
            drive.drain(system)
            sizes.append(client.status().dbSizeInUse)
    return (sizes[1] - sizes[0]) / OBJECT.keys


def measure_turn(nodes: rented.Capped, rate: int) -> dict[str, float]:
    system = nodes.system
    leader = [system.pids[system.addresses.index(nodes.address)]]
    began, spent_s, sent = time.monotonic(), bench.processor_s(leader), loopback_bytes()
    with nodes.counting() as so_far:
        said = nodes.puts(OBJECT, bench.SHORT_HISTORY_S, "--streams", 100, "--rate", rate)
        traffic, seconds = so_far(), time.monotonic() - began
    return {"puts/s": said["per_second"], "p99 ms": said["p99_us"] / 1000, "cores": (bench.processor_s(leader) - spent_s) / seconds,
            "memory MiB": bench.resident_mib(system.pids), "disk MiB/s": traffic.bytes / MIB / seconds,
            "IOPS": traffic.operations / seconds, "network Mbit/s": (loopback_bytes() - sent) / MEGABIT_BYTES / seconds}


def measure(rate: int) -> dict[str, float]:
    """The medians of the turns in which the files no longer grow."""
    with contextlib.ExitStack() as stack:
        nodes = rented.Capped(bench.Holdfast, stack)
        put_each_key(nodes.address, FILL_TIMES)
        nodes.cap()
        turns = drive.until_steady(lambda: measure_turn(nodes, rate),
                                   lambda: bench.file_mib(nodes.system.directory, nodes.system.tables), TURNS_LEAST)
    medians = {what: statistics.median(turn[what] for turn in turns) for what in turns[0]}
    drive.expect(medians["puts/s"] >= rate * RATE_SHARE_LEAST, f"the cluster sustains only {medians['puts/s']:.0f} of {rate} puts/s")
    return medians | {"puts/s": rate}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--write", action="store_true", help="into docs/benchmarks.json; needs a quiet machine")
    options = parser.parse_args()
    if problem := weather.why_not():
        raise SystemExit(f"bench: {problem}")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    weather.wire().close()  # this leaves the process in a network namespace of its own
    record = bench.Record("sizing")
    put_bytes = history_bytes_per_put()
    bench.keep_history(bench.SHORT_HISTORY_S)
    with record.foreign.paused():  # kernel threads do the work of these disks
        columns = [measure(rate) | {"history GiB": rate * put_bytes * HISTORY_S / GIB} for rate in RATES.values()]
    rows = [[what, *(number(column[what]) for column in columns)] for what in columns[0]]
    record.report([Table(("sizing", *RATES), rows, [DISK])], options.write)


if __name__ == "__main__":
    main()
