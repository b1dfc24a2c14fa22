#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
sick.py: what clients get while one of three nodes has a slow or full disk, or a slow, lossy or cut link. It needs root.
docs/benchmarks.md has the method.

The parts quiet-* and flap-* run only if --only names them. They count changes of the leader and nodes that step aside.
"""
from __future__ import annotations

import argparse
import contextlib
import functools
import json
import math
import os
import re
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import bench
import drive
from comparison import Comparison, Figures, positive
from results import DISK, NETWORK, Table, number

from harness import disks, weather

e2e = bench.e2e
STEADY = os.environ.get("HOLDFAST_STEADY", os.path.join(e2e.ROOT, "build", "steady"))
CALM_S, GRACE_S = 1, 10  # the clients run so long before the fault, and so long after its start before the count
SLOW_SYNC_MS, FAR_MS, LOSS_PERCENT = 300, 100, 10
P90_RATIO_MOST, P99_MOST_MS, CHANGES_A_MINUTE_MOST = 2, 100, 1
RATE, LONE_RATE = 200, 100
LONE = "; a client of only that node"
KINDS = ("put", "read", "event")
LATENCIES = [f"{kind} p{percent}" for kind in KINDS for percent in (50, 90, 99)]
FLAWS = ("failed %", "events missing", "events repeated", "leases lost")
CHANGES, ASIDE = "leader changes", "steps aside"


class Roles(NamedTuple):
    leader: Any
    follower: Any
    third: Any  # no fault is aimed at it


class Case(NamedTuple):
    title: str
    begin: Callable[[Roles], object]
    lone: str = ""  # the role of the node that gets a second client, which knows no other node


CASES = {
    "calm": Case("no fault", lambda _: None, "follower"),
    "disk-leader": Case(f"leader's fsync takes {SLOW_SYNC_MS} ms", lambda r: r.leader.syncs.take(SLOW_SYNC_MS), "leader"),
    "disk-follower": Case(f"follower's fsync takes {SLOW_SYNC_MS} ms", lambda r: r.follower.syncs.take(SLOW_SYNC_MS), "follower"),
    "far-leader": Case(f"leader's links add {FAR_MS} ms", lambda r: r.leader.links(delay_ms=FAR_MS)),
    "far-follower": Case(f"follower's links add {FAR_MS} ms", lambda r: r.follower.links(delay_ms=FAR_MS)),
    "loss-leader": Case(f"leader loses {LOSS_PERCENT} % of packets", lambda r: r.leader.links(loss_percent=LOSS_PERCENT)),
    "cut-link": Case("follower cut off from the leader", lambda r: r.follower.cut([r.leader])),
    "cut-follower": Case("follower cut off from both peers", lambda r: r.follower.cut([r.leader, r.third])),
    "full-leader": Case("leader's disk is full", lambda r: disks.fill(r.leader.data_dir, 0)),
    "full-follower": Case("follower's disk is full", lambda r: disks.fill(r.follower.data_dir, 0)),
}
# The fault of this case comes and goes.
FLAPS = {"flap-far": "far-leader", "flap-loss": "loss-leader", "flap-cut": "cut-link"}
FLAP_PERIODS_S = (2, 10, 40)
# The flags of build/load. Without any, the cluster is idle.
LOADS: dict[str, dict[str, int]] = {"quiet-idle": {}, "quiet-small": {"value_bytes": 256, "keys": 10000, "at_once": 300},
                                    "quiet-large": {"value_bytes": 512 << 10, "keys": 100, "at_once": 8}}
LOAD_ROUND_S = 2  # after each the history is compacted, so that the files stay small


# ---- the systems ---------------------------------------------------------------------------------


class OneGroup(bench.System):
    name = "holdfast"
    extra = ""

    def __init__(self, own_disks: bool = False) -> None:
        self.cluster = weather.Cluster(extra=self.extra)
        self.disks = [disks.Disk(node.data_dir) for node in self.cluster if own_disks]
        self.prepare()
        self.cluster.start()
        self.addresses = [node.client_address for node in self.cluster]

    def prepare(self) -> None:
        """Runs before the nodes start."""

    def roles(self) -> Roles:
        leader = self.cluster.leader()
        return Roles(leader, *(node for node in self.cluster if node is not leader))

    def stop(self) -> None:
        for node in self.cluster:
            node.close()
        for disk in self.disks:
            disk.close()
        try:
            self.cluster.check_logs()
        finally:
            self.cluster.close()


class Partition(OneGroup):
    name = "partition"
    extra = weather.PARTITION

    def roles(self) -> Roles:
        e2e.wait_until(lambda: bench.groups.at_rest(self.cluster["n1"]).partitions[0].leader == self.cluster.leader().name,
                       "one node leads both groups", every_s=0.1)
        return super().roles()


class Priority(OneGroup):
    """n1 has the highest leader priority, so the lead returns to it."""

    name = "priority"

    def prepare(self) -> None:
        with open(self.cluster["n1"].config_path, "r+", encoding="utf-8") as file:
            text = file.read().replace('name = "n1";', 'name = "n1"; leader_priority = 100;')
            file.seek(0)
            file.write(text)

    def roles(self) -> Roles:
        e2e.wait_until(lambda: self.cluster.leader().name == "n1", "n1 leads")
        return super().roles()


class Etcd(OneGroup):
    name = "etcd"

    def prepare(self) -> None:
        members = ",".join(f"{node.name}=http://{node.peer_address}" for node in self.cluster)
        for node in self.cluster.nodes.values():
            node.will_run([bench.Etcd.program, f"--name={node.name}", f"--data-dir={node.data_dir}", f"--initial-cluster={members}",
                           *(f"--{flag}-urls=http://{node.peer_address}" for flag in ("listen-peer", "initial-advertise-peer")),
                           *(f"--{flag}-urls=http://{node.client_address}" for flag in ("listen-client", "advertise-client"))])


SYSTEMS = (OneGroup, Partition, Priority, Etcd)


def leader_changes(node: e2e.Node) -> int:
    """The most that the node has seen in one group."""
    text = e2e.http_get(node.client_address, "/metrics", e2e.LIMIT_S)[1]
    counts = re.findall(r"^(?:etcd_server_leader_changes_seen_total|holdfast_group_leader_changes_total\S*) (\d+)$", text, re.M)
    return max(map(int, counts))


def steps_aside(cluster: e2e.Cluster) -> int:
    return sum(node.log_text().count(weather.STEPS_ASIDE) for node in cluster)


# ---- the measurements ----------------------------------------------------------------------------


@contextlib.contextmanager
def started(words: list[str], **more: Any) -> Iterator[subprocess.Popen[Any]]:
    with e2e.start_process(words, **more) as process:
        try:
            yield process
        finally:
            process.kill()


@contextlib.contextmanager
def steady(nodes: list[e2e.Node], rate: int, skip_s: int, count_s: int, *flags: str) -> Iterator[Callable[..., dict[str, float]]]:
    """Starts a client that knows these nodes. Gives a function that waits for its figures; `early` first stops the calls."""
    name = f"client-of-{len(nodes)}"
    words = [STEADY, f"-endpoints={','.join(node.client_address for node in nodes)}", f"-prefix={name}/", f"-rate={rate}",
             f"-skip={skip_s}s", f"-count={count_s}s", *flags]
    with open(os.path.join(nodes[0].cluster.directory, name + ".log"), "a+", encoding="utf-8") as log, \
            started(words, stdout=subprocess.PIPE, stderr=log) as process:
        def answer(early: bool = False) -> dict[str, float]:
            if early:
                process.terminate()
            line = process.stdout.readline()
            if not line:
                log.seek(0)
                raise drive.Failed(f"the client has ended: {log.readlines()[-1:]}")
            return json.loads(line)

        answer()
        yield answer


def sickness(case: Case, system: Any, options: argparse.Namespace) -> Figures:
    roles = system.roles()
    with contextlib.ExitStack() as stack:
        clients = {case.title: stack.enter_context(steady(list(system.cluster), RATE, CALM_S + GRACE_S, options.seconds))}
        began = time.monotonic()
        if case.lone:
            lone = steady([getattr(roles, case.lone)], LONE_RATE, CALM_S + GRACE_S, options.seconds)
            clients[case.title + LONE] = stack.enter_context(lone)
        before = leader_changes(roles.third)
        time.sleep(max(0, began + CALM_S - time.monotonic()))
        case.begin(roles)
        for title, figures in clients.items():
            yield from ((f"{title}, {what}", value) for what, value in figures().items())
    yield f"{case.title}, {CHANGES}", leader_changes(roles.third) - before


def flapping(title: str, case: Case, period_s: int, system: Any, options: argparse.Namespace) -> Figures:
    """The fault lasts for the first half of each period."""
    roles = system.roles()
    periods = math.ceil(options.minutes * 60 / period_s)
    with steady(list(system.cluster), RATE, 0, periods * period_s) as figures:
        before = leader_changes(roles.third)
        for _ in range(periods):
            case.begin(roles)
            time.sleep(period_s / 2)
            weather.wire().calm()
            time.sleep(period_s / 2)
        yield f"{title}, failed %", figures()["failed %"]
    yield f"{title}, {CHANGES}", leader_changes(roles.third) - before
    yield f"{title}, {ASIDE}", steps_aside(system.cluster)


def quietness(part: str, kind: type[bench.System], options: argparse.Namespace) -> Figures:
    """These nodes use loopback and the real disk. Each processor also has two processes that only spin."""
    system = bench.Holdfast(bounds=[drive.key(50).decode()] if kind is Partition else [])
    with contextlib.ExitStack() as stack:
        stack.callback(system.stop)
        first = system.cluster["n1"]
        before = leader_changes(first)
        for _ in range(2 * os.cpu_count()):
            stack.enter_context(started(["sh", "-c", "while :; do :; done"]))
        end = time.monotonic() + options.minutes * 60
        load = stack.enter_context(drive.go_load(system, "put", **LOADS[part])) if LOADS[part] else None
        while load and time.monotonic() < end:
            load(LOAD_ROUND_S)
            request = first.client.rpc.CompactionRequest(revision=first.client.range("x").header.revision)
            first.client.call("/etcdserverpb.KV/Compact", request, first.client.rpc.CompactionResponse)
        time.sleep(max(0, end - time.monotonic()))
        yield f"{part}, {CHANGES}", leader_changes(first) - before
        yield f"{part}, {ASIDE}", steps_aside(system.cluster)


# ---- the tables ----------------------------------------------------------------------------------


def whole(value: float) -> str:
    return "none" if math.isnan(value) else f"{value:,.0f}"


def verdict(run: Comparison, system: str, title: str) -> str:
    """The targets for a sick node. A case is compared with the calm case of the same system and client."""
    calm = CASES["calm"].title + (LONE if title.endswith(LONE) else "")
    ours = functools.partial(run.median, system)
    if system == Etcd.name:
        return ""
    if any(ours(f"{title}, {flaw}") > 0 for flaw in FLAWS) or any(ours(f"{title}, {kind} p99") > P99_MOST_MS for kind in KINDS):
        return "missed"
    ratios = [ours(f"{title}, {kind} p90") / ours(f"{calm}, {kind} p90") for kind in KINDS]
    if any(map(math.isnan, ratios)):
        return "not measured"
    return "met" if max(ratios) <= P90_RATIO_MOST else "missed"


def sickness_table(run: Comparison, lone: str) -> Table:
    rows = []
    for case in CASES.values():
        title = case.title + lone
        for system in (kind.name for kind in SYSTEMS if run.values[kind.name, f"{title}, failed %"]):
            ours = functools.partial(run.median, system)
            failed = ours(f"{title}, failed %")
            rows.append([f"{case.title}: {system}", number(failed) if failed else "0",
                         *(whole(ours(f"{title}, {latency}")) for latency in LATENCIES),
                         whole(ours(f"{title}, events missing") + ours(f"{title}, events repeated")),
                         whole(ours(f"{title}, leases lost")), whole(ours(f"{case.title}, {CHANGES}")), verdict(run, system, title)])
    head = "latency (ms), client of the degraded node" if lone else "latency (ms), client of all nodes"
    return Table((head, "failed %", *LATENCIES, "wrong events", "leases lost", CHANGES, "verdict"), rows, (DISK, NETWORK))


def changes_table(run: Comparison, titles: list[str]) -> Table:
    rows = []
    for title in titles:
        for system in (kind.name for kind in SYSTEMS if run.values[kind.name, f"{title}, {CHANGES}"]):
            changes, aside = (run.median(system, f"{title}, {what}") for what in (CHANGES, ASIDE))
            met = changes + aside == 0 if title in LOADS else changes <= CHANGES_A_MINUTE_MOST * run.options.minutes
            rows.append([title, system, whole(changes), whole(aside), "met" if met else "missed"])
    return Table((f"in {run.options.minutes} min", "system", CHANGES, ASIDE, "verdict"), rows)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--system", action="append", choices=[kind.name for kind in SYSTEMS],
                        help="run only this one; may be repeated. Only flap-* has priority, and only the cases have etcd")
    parser.add_argument("--minutes", type=positive, default=2, metavar="N", help="of each run of quiet-* and flap-* (2)")
    parser.add_argument("--period", action="append", type=positive, metavar="SECONDS",
                        help=f"of flap-*; may be repeated {FLAP_PERIODS_S}")


def main() -> None:
    run = Comparison("sick", __doc__, (*CASES, *LOADS, *FLAPS), add_options, seconds=(10, 3, "that are counted in each case"))
    if problem := weather.why_not():
        raise SystemExit(f"bench: {problem}")
    if run.options.system and run.options.write:
        raise SystemExit("bench: --write: --system leaves figures out")
    run.parts = run.options.only or list(CASES)
    wire = weather.wire()

    def chosen(*kinds: type[bench.System]) -> list[type[bench.System]]:
        return [kind for kind in kinds if not run.options.system or kind.name in run.options.system]

    for part, case in CASES.items():
        run.run(part, functools.partial(sickness, case), chosen(OneGroup, Partition, Etcd), own_disks=part.startswith("full"))
    for part in LOADS:
        run.take_turns(part, functools.partial(quietness, part), chosen(OneGroup, Partition))
    titles = list(LOADS)
    for part, name in FLAPS.items():
        for period_s in run.options.period or FLAP_PERIODS_S:
            titles.append(f"{part}, every {period_s} s")
            run.run(part, functools.partial(flapping, titles[-1], CASES[name], period_s), chosen(OneGroup, Partition, Priority))
    wire.close()  # only then does its processor time count as ours
    tables = (sickness_table(run, ""), sickness_table(run, LONE), changes_table(run, titles))
    run.report(*(table for table in tables if table.rows))


if __name__ == "__main__":
    main()
