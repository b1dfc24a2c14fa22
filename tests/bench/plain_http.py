#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""plain_http.py: what counters, keys with a TTL, Idempotency-Key and imports cost. etcd has none of them."""
from __future__ import annotations

import argparse
import json
import os
import statistics
import subprocess
import threading
import time
from collections.abc import Sequence

import bench
import drive
from harness import web
from results import BURST, Table, number

LOAD = os.path.join(bench.e2e.ROOT, "build", "web_load")
VALUE = "v" * 100
# The name of each load, its request, and whether it has an Idempotency-Key.
LOADS = (("put", "PUT /kv/put/#", False), ("put with a TTL", "PUT /kv/ttl/#?ttl=5", False),
         ("put with an Idempotency-Key", "PUT /kv/once/#", True), ("add to one counter", "POST /kv/sum?add=1", False),
         ("add with an Idempotency-Key", "POST /kv/sum?add=1", True), ("add with a TTL", "POST /kv/rate?add=1&ttl=5", False))
PROBE_TTL_S = 5


def load(system: bench.System, request: str, count: int, once: bool = False) -> float:
    """Returns the requests in a second."""
    words = [LOAD, "--addresses", ",".join(system.addresses), "--request", request, "--requests", str(count),
             "--body", VALUE if request.startswith("PUT") else "", "--once", f"{time.monotonic_ns()}-#" if once else ""]
    return float(subprocess.run(words, stdout=subprocess.PIPE, text=True, check=True, timeout=drive.LIMIT_S).stdout)


def rates(options: argparse.Namespace) -> Table:
    found: dict[tuple[str, bool], list[float]] = {}
    for turn in range(options.rounds):
        for partitioned in (False, True):
            system = bench.Holdfast(bounds=["a"] if partitioned else ())
            for name, request, once in LOADS if turn % 2 == 0 else reversed(LOADS):
                drive.settle(system.pids)
                found.setdefault((name, partitioned), []).append(load(system, request, options.requests, once))
            assert web.ask(system.addresses[0], "GET", "/kv/sum").json == 2 * options.requests
            system.stop()

    def cells(name: str, partitioned: bool) -> list[str]:
        rate, puts = (statistics.median(found[one, partitioned]) for one in (name, "put"))
        return [number(rate), number(rate / puts)]
    return Table(("100 clients", "per second" + BURST, "relative to puts", "in a partition" + BURST, "relative to puts in a partition"),
                 [[name, *cells(name, False), *cells(name, True)] for name, _, _ in LOADS])


def lateness_s(address: str, key: str) -> float:
    """From the end of the TTL, counted from before the put, to the event of the deletion."""
    with web.Stream(address, "GET", "/watch/" + key) as events:
        sent = time.monotonic()
        assert web.ask(address, "PUT", f"/kv/{key}?ttl={PROBE_TTL_S}", "v").status == 200
        while events.line() != "event: delete\n":
            pass
        return time.monotonic() - sent - PROBE_TTL_S


def count_keys(address: str, prefix: str) -> int:
    return int(web.ask(address, "GET", f"/kv/{prefix}?prefix&keys&limit=1").headers["x-holdfast-count"])


def expiring(keys: int, ttl_s: int) -> list[str]:
    """All keys exist at once. Probes with a short TTL run from the first put until all keys have expired."""
    system = bench.Holdfast()
    address = system.addresses[0]
    late_s: list[float] = []
    ends = threading.Event()

    def probe(key: str) -> None:
        while not ends.is_set():
            late_s.append(lateness_s(address, key))
    probes = [threading.Thread(target=probe, args=(f"probe/{i}",)) for i in range(4)]
    for thread in probes:
        thread.start()
    began_s = bench.processor_s(system.pids)
    try:
        rate = load(system, f"PUT /kv/session/#?ttl={ttl_s}", keys)
        last_put = time.monotonic()
        assert count_keys(address, "session/") == keys, "the TTL is too short for this machine"
        mib, leases = bench.resident_mib(system.pids), len(web.post(address, "/v3/lease/leases", {}).json["leases"])
        time.sleep(max(0.0, last_put + ttl_s - 1 - time.monotonic()))
        bench.e2e.wait_until(lambda: web.ask(address, "GET", f"/kv/session/{keys:07}").status == 404, "the last key expires")
        bench.e2e.wait_until(lambda: count_keys(address, "session/") == 0, "all keys expire")
    finally:
        ends.set()
        for thread in probes:
            thread.join()
    spent_s = bench.processor_s(system.pids) - began_s
    system.stop()
    assert min(late_s) >= 0, "a key has expired early"
    return [f"{keys:,}", number(keys / rate), number(spent_s), number(mib), str(leases),
            number(statistics.median(late_s)), number(max(late_s))]


def holdfastctl(system: bench.System, words: Sequence[str]) -> list[str]:
    """Its seconds, and its peak memory in MiB."""
    began = time.monotonic()
    process = subprocess.Popen([bench.e2e.HOLDFASTCTL, "--endpoints", ",".join(system.addresses), *words], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    assert status == 0, words
    return [number(time.monotonic() - began), number(usage.ru_maxrss / 1024)]


def importing(keys: int) -> list[str]:
    system = bench.Holdfast()
    path = os.path.join(system.directory, "keys.jsonl")
    with open(path, "w", encoding="ascii") as file:
        file.writelines(json.dumps({"key": f"config/{i // 1000:04}/{i % 1000:03}", "value": VALUE}) + "\n" for i in range(keys))
    row = [f"{keys:,}", *holdfastctl(system, ["import", "config/", path]), holdfastctl(system, ["import", "config/", path])[0],
           holdfastctl(system, ["export", "config/"])[0]]
    began = time.monotonic()
    folders = web.ask(system.addresses[0], "GET", "/kv/config/?prefix&separator=/").json
    row.append(number((time.monotonic() - began) * 1000))
    assert len(folders) == -(-keys // 1000) and count_keys(system.addresses[0], "config/") == keys
    system.stop()
    return row


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="the rates are medians over the rounds")
    parser.add_argument("--requests", type=int, default=40000, help="of each kind in a round")
    parser.add_argument("--keys", type=int, default=1000000, help="that expire, and that are imported; also a quarter as many")
    parser.add_argument("--write", action="store_true", help="into docs/benchmarks.json; needs a quiet machine")
    options = parser.parse_args()
    record = bench.Record("http", f"--rounds {options.rounds} --requests {options.requests} --keys {options.keys}", options.rounds)
    sizes = (options.keys // 4, options.keys)
    tables = [rates(options),
              Table(("keys with a TTL", "put, s", "nodes' CPU s", "MiB per node", "leases", "median expiry lag, s", "max expiry lag, s"),
                    [expiring(keys, 10 + keys // 4500) for keys in sizes]),
              Table(("keys in a file", "import, s", "MiB", "unchanged import, s", "export, s", "directory listing, ms"),
                    [importing(keys) for keys in sizes])]
    record.report(tables, options.write)


if __name__ == "__main__":
    main()
