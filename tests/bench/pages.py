#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
pages.py: what pages, counts and large lists cost a server: its processor time and its memory, one node of holdfast
beside one of etcd.

    tests/bench/pages.py [--etcd PROGRAM] [--keys N] [--many N] [--rounds N] [--list-mib N ...]

PROGRAM is the etcd to compare with (default: Debian's). --keys are read in pages of 500 at one revision, as Kubernetes'
clients do, and by questions for one key with the count of all; --many are read in pages once. --list-mib: sizes of
lists that are read with one Range.
"""
from __future__ import annotations

import argparse
import datetime
import os
import re
import statistics
import subprocess
import time
from collections.abc import Callable

import bench
from harness import etcd, rpc

e2e = bench.e2e
PAGE = 500
QUESTIONS = 200
VALUE = b"v" * 256
LIST_VALUE = b"x" * 102400


class Holdfast:
    name = "holdfast"

    def __init__(self) -> None:
        self.cluster = e2e.Cluster(count=1)
        self.cluster.start()
        self.address = self.cluster["n1"].client_address
        self.pid = self.cluster["n1"].pid

    def close(self) -> None:
        self.cluster.close()


class Etcd:
    name = "etcd"

    def __init__(self) -> None:
        self.server = etcd.Etcd()
        self.address = self.server.address
        self.pid = self.server.process.pid

    def close(self) -> None:
        self.server.close()


def memory_mib(pid: int, field: str) -> float:
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        return int(re.search(rf"{field}:\s+(\d+) kB", file.read())[1]) / 1024


def fill(client: rpc.Client, prefix: bytes, count: int) -> None:
    """In transactions of 100 puts."""
    r = client.rpc
    for first in range(0, count, 100):
        puts = [r.RequestOp(request_put=r.PutRequest(key=b"%s%08d" % (prefix, i), value=VALUE))
                for i in range(first, min(first + 100, count))]
        client.call("/etcdserverpb.KV/Txn", r.TxnRequest(success=puts), r.TxnResponse, e2e.LIMIT_S)


def read_pages(client: rpc.Client, prefix: bytes) -> None:
    """All keys of the prefix, with the count in each answer checked."""
    key, end = prefix, rpc.prefix_end(prefix)
    revision = seen = total = 0
    while True:
        page = client.range(key, end, limit=PAGE, revision=revision, timeout_s=e2e.LIMIT_S)
        revision = revision or page.header.revision
        total = total or page.count
        assert page.count == total - seen
        seen += len(page.kvs)
        if not page.more:
            assert seen == total
            return
        key = page.kvs[-1].key + b"\0"


def cost_ms(system: Holdfast | Etcd, work: Callable[[], object]) -> float:
    before = bench.processor_s([system.pid])
    work()
    return (bench.processor_s([system.pid]) - before) * 1000


def read_list(system: Holdfast | Etcd, client: rpc.Client, mib: int, results: dict[str, float]) -> None:
    count = mib * 1024 // 100
    for i in range(0, count, 8):
        for j in range(i, min(i + 8, count)):
            client.put(b"list%d/%06d" % (mib, j), LIST_VALUE, timeout_s=e2e.LIMIT_S)
    get = client.channel.unary_unary("/etcdserverpb.KV/Range")
    request = client.rpc.RangeRequest(key=b"list%d/" % mib, range_end=b"list%d0" % mib).SerializeToString()
    with open(f"/proc/{system.pid}/clear_refs", "w", encoding="ascii") as file:
        file.write("5")
    before = memory_mib(system.pid, "VmRSS")
    begun = time.monotonic()
    results[f"list of {mib} MiB: CPU ms"] = cost_ms(system, lambda: get(request, timeout=300))
    results[f"list of {mib} MiB: s"] = time.monotonic() - begun
    results[f"list of {mib} MiB: memory, MiB"] = memory_mib(system.pid, "VmHWM") - before


def measure(system: Holdfast | Etcd, arguments: argparse.Namespace) -> dict[str, float]:
    results = {}
    with rpc.Client(system.address, timeout_s=e2e.LIMIT_S) as client:
        fill(client, b"page/", arguments.keys)
        read_pages(client, b"page/")  # warm
        results[f"{arguments.keys:,} keys in pages of {PAGE}: CPU ms"] = cost_ms(system, lambda: read_pages(client, b"page/"))

        def ask() -> None:
            for _ in range(QUESTIONS):
                assert client.prefix(b"page/", limit=1).count == arguments.keys

        results[f"one key and the count of {arguments.keys:,}, {QUESTIONS} times: CPU ms"] = cost_ms(system, ask)
        for mib in arguments.list_mib:
            read_list(system, client, mib, results)
        if arguments.many:
            fill(client, b"many/", arguments.many)
            results[f"{arguments.many:,} keys in pages of {PAGE}: CPU ms"] = cost_ms(
                system, lambda: read_pages(client, b"many/"))
    for name, value in results.items():
        print(f"    {system.name:10} {name} {value:.1f}", flush=True)
    return results


def section(arguments: argparse.Namespace, runs: dict[str, list[dict[str, float]]], version: str,
            other_work: float) -> str:
    lines = [f"`make bench-pages` ({arguments.rounds} rounds), {datetime.date.today()}, one node each, beside {version}. Medians of the "
             f"rounds, the systems taking turns; other work took {other_work * 100:.0f} % of the {os.cpu_count()} processors. "
             "Memory is the largest growth of the process.", "",
             "| | holdfast | etcd | holdfast / etcd |", "|---|--:|--:|--:|"]
    for name in runs["holdfast"][0]:
        ours, theirs = (statistics.median(run[name] for run in runs[system]) for system in ("holdfast", "etcd"))
        lines.append(f"| {name} | {ours:,.1f} | {theirs:,.1f} | {ours / max(theirs, 0.1):.2f} |")
    return "\n".join(lines) + "\n"


def main() -> None:
    parser = argparse.ArgumentParser(description="What pages, counts and large lists cost a server.")
    parser.add_argument("--etcd", metavar="PROGRAM", default=etcd.ETCD)
    parser.add_argument("--keys", type=int, default=50000)
    parser.add_argument("--many", type=int, default=1000000, help="0: none")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--list-mib", type=int, nargs="*", default=[150, 400])
    arguments = parser.parse_args()
    etcd.ETCD = arguments.etcd
    version = subprocess.run([arguments.etcd, "--version"], capture_output=True, text=True, check=True).stdout.splitlines()[0]
    work = bench.ForeignWork()
    kinds: list[type[Holdfast] | type[Etcd]] = [Holdfast, Etcd]
    runs: dict[str, list[dict[str, float]]] = {kind.name: [] for kind in kinds}
    try:
        for number in range(arguments.rounds):
            for kind in kinds if number % 2 == 0 else reversed(kinds):
                system = kind()
                try:
                    runs[kind.name].append(measure(system, arguments))
                finally:
                    system.close()
    finally:
        e2e.close_all()
    text = section(arguments, runs, version.replace("etcd Version:", "etcd"), work.share())
    print("\n" + text)


if __name__ == "__main__":
    main()
