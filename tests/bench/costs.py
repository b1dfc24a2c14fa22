#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
costs.py: what one expensive request costs the nodes and other clients. It needs root, for the control groups.
docs/benchmarks.md has the method.
"""
from __future__ import annotations

import argparse
import contextlib
import functools
import multiprocessing
import multiprocessing.connection
import signal
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import bench
import drive
from bench import e2e, rpc
from results import Table, number
from scan import NO_SCANS

from harness import control_groups, expensive, groups, watching
from harness.expensive import BLOBS, BRANCH_OPS, MIB, key, nested, span

MEMORY_MIB = 256
KEYS = 1_000_000
LEASE = 7
BYSTANDER_TTL_S = 2
BYSTANDER_PAUSE_S = 0.005
SETTLE_S = 3  # after a request, for the flush that it causes
COLUMNS = ("result", "time, s", "time, times that of a tenth", "growth, MiB", "longest wait, s", "failures")


class Cost(NamedTuple):
    result: str
    seconds: float
    growth_mib: float
    wait_s: float
    failures: int  # of the bystander, with its lease, and elections


def watch_all(node: e2e.Node, revision: int, keys: int) -> expensive.Outcome:
    with contextlib.closing(watching.Stream(node.client)) as stream:
        stream.prefix("live/", start_revision=revision, prev_kv=True)
        while keys > 0:
            response = stream.take(expensive.TIMEOUT_S)
            if response.canceled:
                return expensive.Outcome("INVALID_ARGUMENT", response.cancel_reason, 0)
            keys -= len(response.events)
    return expensive.Outcome("OK", "", 0)


def requests(node: e2e.Node, keys: int) -> Iterator[tuple[str, Callable[[], expensive.Outcome]]]:
    """Between two requests it prepares the store for the next one."""
    messages = rpc.proto("rpc")
    flag = {"request_put": {"key": b"flag"}}
    exists: dict[str, Any] = {**span("live"), "target": "VERSION", "result": "GREATER"}
    blobs = nested([{"request_range": {"key": key("blob", n % BLOBS)}} for n in range(600)])
    many = BRANCH_OPS * (BRANCH_OPS - 1)

    def sent(request: Any, as_json: bool = False) -> Callable[[], expensive.Outcome]:
        return functools.partial(expensive.send, node, request, as_json)

    expensive.fill_blobs(node)
    node.client.call("/etcdserverpb.Lease/LeaseGrant", messages.LeaseGrantRequest(ID=LEASE, TTL=3600), messages.LeaseGrantResponse)
    expensive.fill(node, "live", range(keys))
    yield "Count", sent(messages.RangeRequest(**span("live"), count_only=True))
    yield "List, JSON", sent(messages.RangeRequest(**span("live")), True)
    yield "Newest 10 keys", sent(messages.RangeRequest(**span("live"), sort_target="MOD", sort_order="DESCEND", limit=10))
    yield "Read 600 MiB in a transaction", sent(messages.TxnRequest(success=blobs))
    yield "Put and read 600 MiB", sent(messages.TxnRequest(success=[flag, *blobs]))
    yield "Put and read 20 MiB, JSON", sent(messages.TxnRequest(success=[flag, *blobs[0]["request_txn"]["success"][:20]]), True)
    yield f"Put after {many:,} range compares", sent(messages.TxnRequest(success=[flag, *nested([exists] * many, "compare")]))
    yield "Delete with prev_kv", sent(messages.DeleteRangeRequest(**span("live"), prev_kv=True))
    expensive.fill(node, "live", range(node.client.range(**span("live"), count_only=True).count, keys))
    revision = node.client.range("x").header.revision + 1
    yield "Delete", sent(messages.DeleteRangeRequest(**span("live")))
    yield "Watch that delete with prev_kv", functools.partial(watch_all, node, revision, keys)
    expensive.fill(node, "live", range(keys))
    yield "Delete in a transaction", sent(messages.TxnRequest(success=[{"request_delete_range": span("live")}, flag]))
    expensive.fill(node, "live", range(keys), lease=LEASE)
    yield "List the keys of a lease", sent(messages.LeaseTimeToLiveRequest(ID=LEASE, keys=True))
    yield "Revoke that lease", sent(messages.LeaseRevokeRequest(ID=LEASE))


def stand_by(address: str, pipe: multiprocessing.connection.Connection) -> None:
    """Puts, gets and renews a lease in turn. Each message on the pipe asks for the longest wait and the failures since the last one,
    and begins a new lease."""
    messages, client = rpc.proto("rpc"), rpc.Client(address, timeout_s=5)
    grant = functools.partial(client.call, "/etcdserverpb.Lease/LeaseGrant", messages.LeaseGrantRequest(TTL=BYSTANDER_TTL_S),
                              messages.LeaseGrantResponse)
    lease = grant().ID
    keepalive = client.channel.stream_unary("/etcdserverpb.Lease/LeaseKeepAlive", messages.LeaseKeepAliveRequest.SerializeToString)
    calls: list[Callable[[], object]] = [lambda: client.put("live", "x", lease=lease), lambda: client.range("live"),
                                         lambda: keepalive(iter([messages.LeaseKeepAliveRequest(ID=lease)]), timeout=5)]
    longest_s, failures = 0.0, 0
    while True:
        for call in calls:
            began = time.monotonic()
            try:
                call()
            except rpc.grpc.RpcError:
                failures += 1
            longest_s = max(longest_s, time.monotonic() - began)
        if pipe.poll(BYSTANDER_PAUSE_S):
            pipe.recv()
            lease = grant().ID
            pipe.send((longest_s, failures))
            longest_s, failures = 0.0, 0


def has_flushed(node: e2e.Node) -> bool:
    """/metrics has no figures of the flush while a large delete is being written."""
    return "holdfast_flush_changes" in e2e.http_get(node.client_address, "/metrics")[1]


def measure(keys: int, has_partitions: bool) -> Iterator[tuple[str, Cost]]:
    with contextlib.ExitStack() as stack:
        machines = [control_groups.Limits(stack, memory_mib=MEMORY_MIB) for _ in range(3)]
        cluster = e2e.Cluster(3, "bench", 1000, 100, extra=NO_SCANS + (expensive.partitions(keys) if has_partitions else ""))
        stack.callback(cluster.close)
        for node, machine in zip(cluster, machines):
            node.launcher = machine.words
        node = cluster.start().leader()
        if has_partitions:
            groups.at_rest(node, 1)
        pipe, other_end = multiprocessing.Pipe()
        bystander = multiprocessing.get_context("spawn").Process(target=stand_by, args=(node.client_address, other_end), daemon=True)
        bystander.start()
        stack.callback(bystander.kill)

        def ask() -> tuple[float, int]:
            pipe.send(None)
            return pipe.recv()

        def elections() -> float:
            return sum(expensive.metric(n, "etcd_server_leader_changes_seen_total") for n in cluster)

        for name, send in requests(node, keys):
            time.sleep(SETTLE_S)
            ask()
            before, growths, began = elections(), [expensive.Growth(n) for n in cluster], time.monotonic()
            outcome = send()
            seconds = time.monotonic() - began
            time.sleep(SETTLE_S)
            e2e.wait_until(lambda: all(map(has_flushed, cluster)), "the tombstones are written", expensive.TIMEOUT_S, 0.5)
            wait_s, failures = ask()
            for each in cluster:
                drive.expect(each.alive(), f"{name}: {each.name} has exited:\n{each.log_text()[-2000:]}")
            failures += round(elections() - before)
            drive.expect(outcome.code in ("OK", "INVALID_ARGUMENT"), f"{name}: {outcome.text}")
            result = "served" if outcome.code == "OK" else "rejected"
            cost = Cost(result, seconds, max(0, *(g.bytes for g in growths)) / MIB, wait_s, failures)
            e2e.say(f"{keys:,} keys, {name}: {cost}")
            yield name, cost


def table(title: str, keys: int, has_partitions: bool) -> Table:
    small = dict(measure(keys // 10, has_partitions))
    rows = []
    for name, cost in measure(keys, has_partitions):
        ratio = number(cost.seconds / small[name].seconds) if cost.result == small[name].result else "–"
        rows.append([name, cost.result, number(cost.seconds), ratio, number(cost.growth_mib), number(cost.wait_s), str(cost.failures)])
    return Table((title, *COLUMNS), rows)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--quick", action="store_true", help="a twentieth of the keys, to try the benchmark")
    parser.add_argument("--write", action="store_true", help="store the results, and update the manual")
    options = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    keys, record = KEYS // (20 if options.quick else 1), bench.Record("costs", etcd=None)
    try:
        record.report([table("one group", keys, False), table("four partitions", keys, True)], options.write and not options.quick)
    except drive.Failed as why:
        sys.exit(f"bench: {why}")
    finally:
        e2e.close_all()


if __name__ == "__main__":
    main()
