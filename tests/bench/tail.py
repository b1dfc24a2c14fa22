#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""tail.py: the slowest puts at a fixed rate, alone and during a snapshot, a large deletion and a compaction."""
from __future__ import annotations

import argparse
import functools
import os
import subprocess
import time
from collections.abc import Callable

import bench
import drive
from comparison import TARGET_COLUMNS, Comparison, Figures, target
from results import Table, number

RATES = (2000, 4000)
EVENTS = ("checkpoints only", "snapshot", "deletion", "compaction")
QUANTILES = {"p50": 0.5, "p99": 0.99, "p99.9": 0.999}
RATIO_MOST = 0.5
PREFIX = b"deleted/"
SETTLE_S = 3
COMPACTION_LIMIT_S = 240


def latencies_ms(system: bench.System, address: str, rate: int, seconds: int, event: Callable[[], object]) -> list[float]:
    """Of the puts that are due while the event lasts, and at least for `seconds` from its start."""
    log = os.path.join(system.directory, "calls")
    words = drive.ctl_words(address, "put", "--rate", rate, "--key-count", 10000, "--connections", 10, "--streams", 100,
                            "--duration", f"{drive.LIMIT_S}s", "--file", log)
    with open(log, "w+", encoding="ascii") as file:
        puts = bench.e2e.start_process(words, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)

        def has_reached(moment: float) -> bool:
            """An overloaded server is behind the plan. Its slowest puts have not even been sent when the event ends."""
            lines = os.pread(file.fileno(), 200, max(0, os.path.getsize(log) - 200)).splitlines()
            return puts.poll() is not None or (len(lines) > 2 and int(lines[-2].split()[0]) / 1e6 >= moment)

        try:
            bench.e2e.wait_until(functools.partial(has_reached, time.monotonic() + 1), "the warm-up ends", drive.LIMIT_S, 0.1)
            begin = time.monotonic()
            event()
            end = max(time.monotonic(), begin + seconds)
            bench.e2e.wait_until(lambda: has_reached(end), "all puts are answered", drive.LIMIT_S, 0.1)
        finally:
            puts.terminate()
            _, problem = puts.communicate(timeout=drive.LIMIT_S)
        # Failed puts are not in the log. That makes a system look faster, so only etcd may have them.
        drive.expect(puts.returncode == 0 or (system.name == "etcd" and "timed out" in problem), f"puts: {problem}")
        return sorted(int(took) / 1000 for due, took in map(str.split, file) if begin <= int(due) / 1e6 < end)


def snapshot(address: str, least_bytes: int) -> None:
    with bench.rpc.Client(address) as client:
        parts = client.channel.unary_stream("/etcdserverpb.Maintenance/Snapshot")(b"", timeout=drive.LIMIT_S)
        drive.expect(sum(map(len, parts)) > least_bytes, "the snapshot is too small")


def times_out(call: Callable[[], object]) -> bool:
    """Both systems answer a long request with an error after 7 s, and go on with it."""
    try:
        call()
    except bench.rpc.grpc.RpcError as why:
        if "timed out" not in why.details():
            raise
        return True
    return False


def wait_until_shrunk(client: bench.rpc.Client, first: int) -> None:
    """Until dbSizeInUse has fallen from `first`, and then stayed for SETTLE_S. A compaction may take a while to begin."""
    least = first
    began = fell = time.monotonic()
    while time.monotonic() - began < COMPACTION_LIMIT_S and (least > first * 0.9 or time.monotonic() - fell < SETTLE_S):
        time.sleep(0.05)
        size = client.status().dbSizeInUse
        if size < least - least // 100:
            least, fell = size, time.monotonic()


def measure(rate: int, system: bench.System, options: argparse.Namespace) -> Figures:
    address = bench.leader_first(system)[0]
    drive.fill(address, 0, options.keys, PREFIX)
    with bench.rpc.Client(address, timeout_s=drive.LIMIT_S) as client:
        def deletion() -> None:
            times_out(lambda: client.delete(PREFIX, bench.rpc.prefix_end(PREFIX)))
            bench.e2e.wait_until(lambda: client.range(drive.key(options.keys - 1, PREFIX)).count == 0, "the keys are gone", drive.LIMIT_S)

        def compaction() -> None:
            request = client.rpc.CompactionRequest(revision=bench.revision(address), physical=True)
            size = client.status().dbSizeInUse
            if times_out(lambda: client.call("/etcdserverpb.KV/Compact", request, client.rpc.CompactionResponse)):
                wait_until_shrunk(client, size)

        for name, event in zip(EVENTS, (lambda: None, lambda: snapshot(address, options.keys * len(bench.VALUE)), deletion, compaction)):
            drive.settle(system.pids)
            took = latencies_ms(system, address, rate, options.seconds, event)
            for label, share in QUANTILES.items():
                yield f"{rate:,}/s, {name}, {label}", bench.percentile(took, share)


def main() -> None:
    run = Comparison("tail", __doc__, [str(rate) for rate in RATES], seconds=(10, 2, "least time that is counted"),
                     keys=(500000, 20000, "to copy and to delete; the compaction removes two rows for each"))
    for rate in RATES:
        run.run(str(rate), functools.partial(measure, rate))
    names = [f"{rate:,}/s, {event}" for rate in RATES for event in EVENTS]
    run.report(Table(("put p99.9 (ms) vs. etcd", *TARGET_COLUMNS), [target(n, *run.both(f"{n}, p99.9"), most=RATIO_MOST) for n in names]),
               Table(("put latency (ms)", "p50", "etcd p50", "p99", "etcd p99"),
                     [[n, *map(number, run.both(f"{n}, p50") + run.both(f"{n}, p99"))] for n in names]))


if __name__ == "__main__":
    main()
