# SPDX-License-Identifier: Apache-2.0
"""
partitions.py: what Raft groups cost, on three nodes on loopback. docs/benchmarks.md has the method.

usage: partitions.py [--write | [--quick] [idle] [calls] [sequencer] [pauses]]

The default is all parts. --quick only tries the script. --write puts the tables into docs/benchmarks.json.

Clusters that are compared run at the same time and take turns. Processor time is that of all three nodes.
"""
from __future__ import annotations

import contextlib
import json
import os
import pathlib
import re
import statistics
import sys
import time
from collections.abc import Iterable, Iterator

import bench

from harness import acknowledged, cluster as e2e, ctl
import drive
from harness import groups, rpc
from results import Table

KEYS = 6400
TABLES: list[Table] = []
QUICK = "--quick" in sys.argv
TURNS, IDLE_S, SINGLE_REQUESTS = (1, 1, 20) if QUICK else (5, 4, 200)


def key(number: int) -> str:
    """As holdfastctl bench names them."""
    return f"bench/{number:010}"


@contextlib.contextmanager
def running(bounds: list[str]) -> Iterator[e2e.Cluster]:
    with contextlib.closing(bench.Holdfast(bounds=bounds).cluster) as cluster:
        yield cluster


def even_bounds(count: int) -> list[str]:
    return [key(KEYS * i // count) for i in range(1, count)]


def processor_us(nodes: Iterable[e2e.Node], thread: str | None = None) -> float:
    tasks = [task for node in nodes for task in pathlib.Path(f"/proc/{node.pid}/task").iterdir()]
    return sum(int((task / "schedstat").read_text().split()[0]) / 1000 for task in tasks
               if thread in (None, (task / "comm").read_text().strip()))


def metric(nodes: Iterable[e2e.Node], start: str) -> float:
    lines = [line for node in nodes for line in e2e.http_get(node.client_address, "/metrics")[1].splitlines()]
    return sum(float(line.split()[-1]) for line in lines if line.startswith(start))


def command(endpoints: str, *words: object) -> str:
    code, out, err = ctl.ctl(endpoints, *map(str, words))
    assert code == 0, out + err
    return out


def load(cluster: e2e.Cluster, endpoints: str, kind: str, requests: int, *more: object) -> dict[str, float]:
    first = [cluster.leader()]
    before = processor_us(cluster), processor_us(first, "raft")
    seen: dict[str, float] = json.loads(command(endpoints, "-o", "json", "bench", kind, "--requests", requests, *more))
    seen["us"] = (processor_us(cluster) - before[0]) / requests
    seen["sequencer_us"] = (processor_us(first, "raft") - before[1]) / requests
    return seen


def median(runs: list[dict[str, float]], field: str) -> float:
    return statistics.median(run[field] for run in runs)


def head(*titles: str) -> None:
    TABLES.append(Table(titles, []))


def row(*cells: object) -> None:
    texts = [f"{cell:,.0f}" if isinstance(cell, float) else str(cell) for cell in cells]
    TABLES[-1].rows.append(texts)
    e2e.say(" | ".join(texts))


def sent(cluster: e2e.Cluster) -> tuple[float, float]:
    """TCP segments with data, and KiB, between the nodes. The kernel counts them, because /metrics itself makes all groups talk."""
    ports = " or ".join(f"{end} = :{node.peer_port}" for node in cluster for end in ("sport", "dport"))
    code, out, err = e2e.run(["ss", "-tin", ports])
    assert code == 0, err
    segments, size = (sum(map(int, re.findall(rf" {name}:(\d+)", out))) for name in ("data_segs_out", "bytes_sent"))
    return segments, size / 1024


def idle() -> None:
    head("idle groups", "MiB per node", "threads", "open files", "messages/s, all nodes", "KiB/s, all nodes", "CPU ms/s per node")
    for count in (1, 10) if QUICK else (1, 10, 100, 512):
        with running(even_bounds(count)) as cluster:
            def counters(of: e2e.Cluster = cluster) -> tuple[float, ...]:
                return (*sent(of), processor_us(of) / 3000, time.monotonic())
            drive.settle([node.pid for node in cluster])  # the last changes of leaders reach the disk, and each new file is scanned
            before = counters()
            time.sleep(IDLE_S)
            *grown, seconds = (after - first for first, after in zip(before, counters()))
            process = pathlib.Path(f"/proc/{cluster['n1'].pid}")
            status = dict(re.findall(r"(\w+):\s+(\d+)", (process / "status").read_text()))
            row(count, int(status["VmRSS"]) / 1024, status["Threads"], len(os.listdir(process / "fd")), *(n / seconds for n in grown))


def sequencer() -> None:
    head("groups using the sequencer", "responses/s", "latency (µs)")
    for count in (1, 10, 100, 511):
        with contextlib.closing(e2e.Cluster(1, extra=groups.listed(even_bounds(count + 1)))) as cluster:
            os.mkdir(cluster["n1"].data_dir)
            code, out, err = e2e.run([os.path.join(e2e.BIN, "tests", "bench", "sequencer"), cluster["n1"].config_path])
            assert code == 0, err
            row(count, float(out), 1e6 * count / float(out))


def lead_group_0(cluster: e2e.Cluster, node: e2e.Node) -> None:
    messages = rpc.proto("rpc")
    request = messages.MoveLeaderRequest(targetID=node.client.status().header.member_id)
    cluster.leader().client.call("/etcdserverpb.Maintenance/MoveLeader", request, messages.MoveLeaderResponse)


def calls() -> None:
    head("one request at a time", "median µs", "fsync µs", "CPU µs", "sequencer CPU µs")
    with running(["b", key(KEYS // 2)]) as cluster, running([]) as plain:
        command(cluster.endpoints, "cluster", "pause")  # leaders stay where they are
        leader = cluster[groups.partitions(cluster["n1"])["p1"].leader]
        other = next(node for node in cluster if node is not leader)
        runs: dict[str, list[dict[str, float]]] = {}

        def measure(name: str, node: e2e.Node, kind: str, keys: int = 2) -> None:
            def syncs() -> list[float]:
                return [metric([node], "etcd_disk_wal_fsync_duration_seconds_" + part) for part in ("sum", "count")]
            before = syncs()
            run = load(node.cluster, node.client_address, kind, SINGLE_REQUESTS, "--key-count", keys, "--operations", 2,
                       "--connections", 1, "--streams", 1)
            seconds, count = (after - first for first, after in zip(before, syncs()))
            runs.setdefault(name, []).append(run | {"sync_us": 1e6 * seconds / max(count, 1)})
        for _ in range(TURNS):
            measure("put without partitions", plain.leader(), "put")
            lead_group_0(cluster, leader)
            measure("put, sequencer on the leader's node", leader, "put")
            lead_group_0(cluster, other)
            measure("put, sequencer on another node", leader, "put")
            measure("transaction in one partition", leader, "txn")
            measure("transaction in two partitions", leader, "txn", KEYS)
        command(cluster.endpoints, "partition", "move", "p1", "--to", leader.name)
        for _ in range(TURNS):
            measure("read at the only replica", leader, "get")
            measure("read at a node without a replica", other, "get")
        for name, seen in runs.items():
            row(name, float(median(seen, "p50_us")), median(seen, "sync_us"), median(seen, "us"), median(seen, "sequencer_us"))


def pauses() -> None:
    head(f"change of {KEYS // 2:,} keys", "duration (ms)", "longest write pause (ms)", "failed writes")
    with running(["b"]) as cluster:
        load(cluster, cluster.endpoints, "put", 3 * KEYS, "--key-count", KEYS, "--connections", 6, "--streams", 50)
        for words in (("split", key(KEYS // 2), "--name", "new"), ("move", "new", "--to", "n1"), ("move", "new", "--to", "n2,n3"),
                      ("merge", "new", "p1")):
            writers = [acknowledged.Writer(list(cluster), i, ["z/"], 0.005) for i in range(3)]
            for writer in writers:
                writer.start()
                writer.wait_for_more()
            began = time.monotonic()
            command(cluster.endpoints, "partition", *words)
            took_s = time.monotonic() - began
            for writer in writers:
                writer.wait_for_more()
                writer.end()
            row(" ".join(words[:1] + words[2:]) if words[0] == "move" else words[0], 1000 * took_s,
                1000 * max(w.longest_gap_s() for w in writers), sum(len(w.errors) for w in writers))


def main() -> None:
    parts = {part.__name__: part for part in (idle, calls, sequencer, pauses)}
    writes = sys.argv[1:] == ["--write"]
    chosen = [] if writes else [word for word in sys.argv[1:] if word != "--quick"]
    if not set(chosen) <= set(parts):
        sys.exit(__doc__)
    record = bench.Record("partitions")
    for name in chosen or parts:
        parts[name]()
    record.report(TABLES, writes)


if __name__ == "__main__":
    main()
