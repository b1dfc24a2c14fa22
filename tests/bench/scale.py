#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""scale.py: many watchers of one prefix, many leases, and the pause after a crash of the leader."""
from __future__ import annotations

import argparse
import contextlib
import signal
import time

import bench
import drive
from comparison import Comparison, Figures
from results import BURST, Table, number

BURST_PUTS = 50
FAILOVER = "failover after a leader crash, ms"
TRY_S = 0.1
SHAPE = ("--connections", 10, "--streams", 10)


def watchers(system: bench.System, options: argparse.Namespace) -> Figures:
    address, before = bench.leader_first(system)[0], bench.processor_s(system.pids)
    said = drive.ctl(address, "watch", "--prefix", "--watchers", options.watchers, "--requests", BURST_PUTS, *SHAPE)
    drive.expect(said["events"] == BURST_PUTS * options.watchers, "events are missing")
    yield "burst, events per second", said["events_per_second"]
    yield "burst, CPU µs per event", (bench.processor_s(system.pids) - before) / said["events"] * 1e6


def leases(system: bench.System, options: argparse.Namespace) -> Figures:
    address = bench.leader_first(system)[0]
    yield "grants per second" + BURST, drive.ctl(address, "grant", "--requests", options.leases, "--ttl", 3600, *SHAPE)["per_second"]


def failover(system: bench.System, _: argparse.Namespace) -> Figures:
    leader, follower, _other = bench.leader_first(system)
    time.sleep(2.5)  # a voter that has just started does not vote at once
    with bench.rpc.Client(follower, timeout_s=TRY_S) as client:
        def puts() -> bool:
            with contextlib.suppress(bench.rpc.grpc.RpcError):
                return client.put(bench.KEY, bench.VALUE) is not None
            return False

        bench.e2e.wait_until(puts, "the follower takes a put")
        began = time.monotonic()
        system.end_node(system.addresses.index(leader), signal.SIGKILL)
        bench.e2e.wait_until(puts, "the follower takes a put again", every_s=0.001)
        yield FAILOVER, (time.monotonic() - began) * 1000


def main() -> None:
    parts = {"watchers": watchers, "leases": leases, "failover": failover}
    run = Comparison("scale", __doc__, list(parts), rounds=(3, 1, "figures are medians over the rounds"),
                     watchers=(10000, 200, "of one prefix"),
                     leases=(100000, 1000, "that are granted"))
    run.in_readme["failover"] = FAILOVER
    for name, measure in parts.items():
        run.run(name, measure)
    names = [what for system, what in run.values if system == "holdfast"]
    run.report(Table(("watches, leases and failover vs. etcd", "holdfast", "etcd"),
                     [[name, *map(number, run.both(name))] for name in names]))


if __name__ == "__main__":
    main()
