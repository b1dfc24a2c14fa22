#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""start.py: how long a node with many keys needs to start, and what an idle node costs."""
from __future__ import annotations

import argparse
import base64
import http.client
import json
import time

import bench
import drive
from comparison import TARGET_COLUMNS, Comparison, Figures, target
from results import Table, number

START_MOST = 1 / 3
REST_S = 20  # a node empties its caches 10 s after its last work, such as giving free pages back
IDLE_LIMITS = {"% of a core": 0.3, "MB": 15}
IDLE_STATES = ("empty", "after the writes", "started with the keys")


def idle(state: str, pids: list[int], seconds: int) -> Figures:
    """Of the node that costs most."""
    before, began = [bench.processor_s([pid]) for pid in pids], time.monotonic()
    time.sleep(seconds)
    spent = max(bench.processor_s([pid]) - earlier for pid, earlier in zip(pids, before))
    yield f"{state}, % of a core", spent / (time.monotonic() - began) * 100
    yield f"{state}, MB", bench.resident_mib(pids) * 2**20 / 1e6


def serves(address: str, key: bytes) -> bool:
    """A linearizable read by the JSON gateway. A gRPC client would add its own pauses between attempts to connect."""
    connection = http.client.HTTPConnection(address, timeout=drive.LIMIT_S)
    try:
        connection.request("POST", "/v3/kv/range", json.dumps({"key": base64.b64encode(key).decode()}))
        return base64.b64encode(bench.VALUE) in connection.getresponse().read()
    finally:
        connection.close()


def empty(system: bench.System, options: argparse.Namespace) -> Figures:
    drive.settle(system.pids)
    yield from idle(IDLE_STATES[0], system.pids, options.seconds)


def filled(system: bench.System, options: argparse.Namespace) -> Figures:
    drive.fill(bench.leader_first(system)[0], 0, options.keys)
    drive.settle(system.pids)
    time.sleep(REST_S)
    yield from idle(IDLE_STATES[1], system.pids, options.seconds)
    follower = bench.leader_first(system)[1]
    index = system.addresses.index(follower)
    system.end_node(index)
    began = time.monotonic()
    system.start_node(index)
    bench.e2e.wait_until(lambda: serves(follower, drive.key(options.keys - 1)), "the node serves again", drive.LIMIT_S, 0.005)
    yield "start, ms", (time.monotonic() - began) * 1000
    yield "start, CPU ms", bench.processor_s([system.pids[index]]) * 1000
    drive.settle(system.pids)
    yield from idle(IDLE_STATES[2], [system.pids[index]], options.seconds)


def main() -> None:
    run = Comparison("start", __doc__, ("empty", "filled"), keys=(1000000, 50000, "in the store"), seconds=(10, 3, "of idle time"))
    run.run("empty", empty)
    run.in_readme["filled"] = "start, ms"
    run.run("filled", filled)
    rows = []
    for state in IDLE_STATES:
        for unit, limit in IDLE_LIMITS.items():
            ours, etcd = run.both(f"{state}, {unit}")
            rows.append([f"{state}, {unit}", number(ours), number(etcd), f"{limit:g} or less", target("", ours, limit, most=1)[-1]])
    run.report(Table((f"{run.options.keys:,} keys vs. etcd", *TARGET_COLUMNS),
                     [target(name, *run.both(name), most=START_MOST) for name in ("start, ms", "start, CPU ms")]),
               Table(("idle node vs. etcd", "holdfast", "etcd", "target", "verdict"), rows))


if __name__ == "__main__":
    main()
