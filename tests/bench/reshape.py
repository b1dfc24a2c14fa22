#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
How long a client's puts take while their keys are split off and merged again, and while many leases expire in their group.

  tests/bench/reshape.py [KEYS [LEASES]]     three nodes on loopback; values have 256 bytes
"""
import concurrent.futures
import math
import os
import statistics
import sys
import time
from collections.abc import Callable
from typing import Any

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
import cluster as e2e  # noqa: E402
import groups  # noqa: E402
import rpc  # noqa: E402

LEASES_PER_SECOND = 100  # the slowest pace at which all leases are granted before the first one expires


def call(node: e2e.Node, service: str, method: str, **fields: Any) -> Any:
    messages = rpc.proto("rpc")
    return node.client.call(f"/etcdserverpb.{service}/{method}", getattr(messages, method + "Request")(**fields),
                            getattr(messages, method + "Response"))


def measure(name: str, node: e2e.Node, work: Callable[[], object]) -> None:
    """A put that fails ends the benchmark."""
    times: list[float] = []
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(work)
        while not running.done() or not times:
            begun = time.monotonic()
            node.client.put("z", "v")
            times.append(time.monotonic() - begun)
        running.result()
    print(f"| {name} | {sum(times):.1f} s | {statistics.median(times) * 1000:.1f} ms | {max(times) * 1000:.0f} ms |", flush=True)


def reshape(node: e2e.Node, **fields: Any) -> None:
    version = groups.change(node, **fields)
    e2e.wait_until(lambda: groups.at_rest(node, version), "the keys have arrived", limit_s=1800)


def expire_together(node: e2e.Node, count: int) -> None:
    end = time.monotonic() + count / LEASES_PER_SECOND

    def lease(number: int) -> None:
        granted = call(node, "Lease", "LeaseGrant", TTL=max(2, math.ceil(end - time.monotonic())))
        node.client.put(f"t/{number}", "v", lease=granted.ID)
    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        list(pool.map(lease, range(count)))
    time.sleep(max(0.0, end - time.monotonic()))
    measure(f"expiry of {count:,} leases", node,
            lambda: e2e.wait_until(lambda: node.client.prefix("t/", count_only=True).count == 0, "all have expired", every_s=0.2))


def main(keys: int = 200000, leases: int = 10000) -> None:
    cluster = e2e.Cluster(3, election_timeout_ms=2000, extra='partitions = ( { name = "low"; } );')
    try:
        node = cluster.start()["n1"]
        for first in range(0, keys, 100):
            puts = [{"request_put": {"key": b"n/%09d" % i, "value": b"x" * 256}} for i in range(first, first + 100)]
            call(node, "KV", "Txn", success=puts)
        print("| while | takes | median put | longest put |\n|---|--:|--:|--:|")
        measure("nothing happens", node, lambda: time.sleep(5))
        measure(f"split of {keys:,} keys", node, lambda: reshape(node, action="SPLIT", at=b"m", name="high"))
        expire_together(node, leases)
        measure("merge", node, lambda: reshape(node, action="MERGE", name="high", other="low"))
        assert node.client.prefix("n/", count_only=True).count == math.ceil(keys / 100) * 100
        cluster.stop()
    finally:
        cluster.close()


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
