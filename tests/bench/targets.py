#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
targets.py: transactions, keepalives, a large store, lists, partitions and TLS handshakes, with a target for each.
A full run beside etcd 3.7 on a quiet machine updates docs/benchmarks.json. docs/benchmarks.md has the method.
"""
from __future__ import annotations

import argparse
import functools
import math
import time
from collections.abc import Callable
from typing import NamedTuple

import bench
import drive
import growth
import tls
from comparison import BASELINE_COLUMNS, TARGET_COLUMNS, Comparison, Figures, burst, target
from results import Table, number


class Write(NamedTuple):
    name: str
    work: str
    value_bytes: int
    keys: int
    at_once: int
    rate_least: float  # the three targets, as ratios to etcd
    processor_most: float
    bytes_most: float

    def measure(self, system: bench.System, options: argparse.Namespace) -> Figures:
        return steady(self.name, self.work, system, options, value_bytes=self.value_bytes, keys=self.keys, at_once=self.at_once)


class Partitioned(NamedTuple):
    name: str
    work: str
    flags: dict[str, int]
    bounds: list[str]


FEW_KEYS = 10000
WRITES = {"swap-2k": Write("compare and put, 2 KiB", "swap", 2 << 10, FEW_KEYS, 100, 3, 0.3, 1.2),
          "swap-8k": Write("compare and put, 8 KiB", "swap", 8 << 10, FEW_KEYS, 100, 3, 0.3, 1.3)}
PARTITIONED = {"groups": Partitioned("put", "put", {"keys": FEW_KEYS, "at_once": 300}, drive.bounds(FEW_KEYS, 8)),
               "kubernetes": Partitioned("Kubernetes", "kubernetes", {"keys": 3000, "value_bytes": 3072, "at_once": 48, "rate": 1000},
                                         [f"/registry/{name}" for name in "deployments events leases minions pods secrets".split()])}
# (connections, streams on each), and the least ratio of the rates
ONE_KEY = {(1, 1): 2, (10, 10): 3.6}
RATE, PROCESSOR, BYTES, MEDIAN, P99, TAIL = "per second", "CPU time (µs)", "disk bytes written", "median µs", "p99 (ms)", "p99.9 (ms)"
KEEPALIVE_RATE, KEEPALIVE_BYTES_MOST = 2000, 1000
HANDSHAKES = {f"{how} TLS handshake, {name}": (how, curve)
              for name, curve in (("P-256", "prime256v1"), ("P-384", "secp384r1")) for how in ("full", "resumed")}
COLD_S = 12  # an idle node of holdfast has emptied its caches by then


def costs(name: str, system: bench.System, load: Callable[[], dict[str, float]], drains: bool = True) -> Figures:
    """What all nodes spend for each request of the load. The dirtied bytes stand in for those of the disk on a busy machine."""
    def counters() -> tuple[float, float, float]:
        if drains:
            drive.drain(system)
        return bench.processor_s(system.pids) * 1e6, bench.device_bytes(system.directory), bench.dirtied_bytes(system.pids)

    before, said, after = counters(), load(), counters()
    yield f"{name}, {RATE}", said["per_second"]
    yield f"{name}, {MEDIAN}", said["p50_us"]
    yield f"{name}, {P99}", said["p99_us"] / 1000
    yield f"{name}, {TAIL}", said["p999_us"] / 1000
    for unit, first, last in zip((PROCESSOR, BYTES, "dirtied bytes"), before, after):
        yield f"{name}, {unit}", (last - first) / said["requests"]


def steady(name: str, work: str, system: bench.System, options: argparse.Namespace, **flags: int) -> Figures:
    def load() -> dict[str, float]:
        bench.touch_free_memory()
        return turn(options.seconds)

    with drive.go_load(system, work, **flags) as turn:
        turn(options.seconds / 2)
        yield from costs(name, system, load)


def keepalives(system: bench.System, options: argparse.Namespace) -> Figures:
    """Leases would end while the nodes drain. So the count begins after a first renewal of each lease, and ends with the load."""
    with drive.go_load(system, "keepalive", keys=FEW_KEYS, at_once=50, rate=KEEPALIVE_RATE) as turn:
        turn(FEW_KEYS / KEEPALIVE_RATE)
        yield from costs("keepalive", system, lambda: turn(options.seconds), drains=False)


def one_key_name(shape: tuple[int, int]) -> str:
    return f"one key, put, {shape[0]}x{shape[1]}"


def one_key(system: bench.System, options: argparse.Namespace) -> Figures:
    types, addresses = bench.rpc.proto("rpc"), bench.leader_first(system)
    put, get = types.PutRequest(key=bench.KEY, value=bench.VALUE).SerializeToString(), types.RangeRequest(key=bench.KEY).SerializeToString()
    bench.check_real_answers(addresses, put, get)
    for shape in ONE_KEY:
        got = drive.repeat(system, addresses[0], bench.PUT, put, shape, math.ceil(options.seconds / 2))
        yield f"{one_key_name(shape)}, {RATE}", got.per_second
        yield f"{one_key_name(shape)}, {PROCESSOR}", got.servers_us


def lists(system: bench.System, _: argparse.Namespace) -> Figures:
    """Each node has caches of its own, so one rest gives three cold lists. Connecting and decoding are not timed."""
    types = bench.rpc.proto("rpc")
    request = types.RangeRequest(key=b"bench/", range_end=b"bench0").SerializeToString()
    with drive.go_load(system, "swap", keys=FEW_KEYS, value_bytes=1024):
        drive.drain(system)
    time.sleep(COLD_S if isinstance(system, bench.Holdfast) else 0)
    for address in system.addresses:
        with bench.rpc.Client(address) as client:
            client.status()
            bench.read_files(system, [address])
            for name in ("cold list", "list"):
                before, began = bench.processor_s(system.pids), time.monotonic()
                answer = client.channel.unary_unary(bench.RANGE)(request, timeout=drive.LIMIT_S)
                took_s, spent_s = time.monotonic() - began, bench.processor_s(system.pids) - before
                drive.expect(len(types.RangeResponse.FromString(answer).kvs) == FEW_KEYS, "the list lacks objects")
                yield f"{name}, ms", took_s * 1000
                yield f"{name}, CPU ms", spent_s * 1000


def handshakes(kind: type[bench.System], options: argparse.Namespace) -> Figures:
    with tls.running(kind.name, bench.Etcd.program) as cluster:
        for name, (how, curve) in HANDSHAKES.items():
            context = cluster.root.context()
            context.set_ecdh_curve(curve)
            said = tls.handshakes(cluster.leader(), context, how, math.ceil(options.seconds / 3))
            yield f"{name}, {PROCESSOR}", said[f"{how} handshakes: processor us"]


def tables(run: Comparison) -> list[Table]:
    def beside_etcd(what: str, unit: str = "", **bound: float) -> list[str]:
        return target(what, *run.both(f"{what}, {unit}" if unit else what), **bound)

    ours = functools.partial(run.median, "holdfast")
    few, many = (growth.name_of("reads", keys) for keys in (FEW_KEYS, run.options.keys))
    small = [(one_key_name(shape), least) for shape, least in ONE_KEY.items()]
    renewal = run.both(f"keepalive, {BYTES}")
    sections = {
        "requests per second vs. etcd": [
            *(burst(beside_etcd(row.name, RATE, least=row.rate_least)) for row in WRITES.values()),
            *(burst(beside_etcd(name, RATE, least=least)) for name, least in small)],
        f"{PROCESSOR} vs. etcd": [
            *(beside_etcd(row.name, PROCESSOR, most=row.processor_most) for row in WRITES.values()),
            *(beside_etcd(name, PROCESSOR) for name, _ in small), beside_etcd("keepalive", PROCESSOR),
            *(beside_etcd(name, PROCESSOR, most=1) for name in HANDSHAKES)],
        f"{BYTES} vs. etcd": [
            *(beside_etcd(row.name, BYTES, most=row.bytes_most) for row in WRITES.values()),
            ["keepalive", *map(number, renewal), "", f"under {KEEPALIVE_BYTES_MOST:,} B",
             "met" if renewal[0] < KEEPALIVE_BYTES_MOST else "missed"]],
        f"{TAIL} vs. etcd": [beside_etcd(row.name, TAIL) for row in WRITES.values()],
        "other requests vs. etcd": [
            beside_etcd(f"keepalive, {MEDIAN}", most=1.5), beside_etcd("cold list, CPU ms", most=0.7),
            *map(beside_etcd, ("cold list, ms", "list, CPU ms", "list, ms", few, many)),
            burst(beside_etcd(growth.name_of("puts", run.options.keys)))],
        "scaling": [
            target(f"{many} vs. {FEW_KEYS:,}", ours(many), ours(few), least=0.5),
            *(target(f"{row.name}, {PROCESSOR}, {len(row.bounds) + 1} groups vs. one", ours(f"{row.name} in partitions, {PROCESSOR}"),
                     ours(f"{row.name}, {PROCESSOR}"), most=1.4) for row in PARTITIONED.values())]}
    measured = {title: [row for row in rows if row[1] != number(math.nan)] for title, rows in sections.items()}
    return [Table((title, *(BASELINE_COLUMNS if title == "scaling" else TARGET_COLUMNS)), rows)
            for title, rows in measured.items() if rows]


def main() -> None:
    run = Comparison("requests", __doc__, (*WRITES, "one-key", "keepalives", "objects", *PARTITIONED, "tls", "keys"),
                     seconds=(6, 1, "of each load"),
                     keys=(10**6, 10**5, "in the large store"))
    for part, row in WRITES.items():
        run.run(part, row.measure)
    run.run("one-key", one_key)
    run.run("keepalives", keepalives)
    run.in_readme["objects"] = "cold list, ms"
    run.run("objects", lists)
    for part, (name, work, flags, bounds) in PARTITIONED.items():
        run.run(part, functools.partial(steady, name, work, **flags), [bench.Holdfast])
        run.run(part, functools.partial(steady, f"{name} in partitions", work, **flags), [bench.Holdfast], bounds=bounds)
    run.take_turns("tls", handshakes)
    growth.measure(run, FEW_KEYS, puts=False)
    run.in_readme["keys"] = growth.name_of("reads", run.options.keys)
    growth.measure(run, run.options.keys)
    run.report(*tables(run), unasked=True)


if __name__ == "__main__":
    main()
