#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
cold.py: reads, restarts and maintenance in a store that is ten times larger than a node's RAM, on simulated cloud disks.
It needs root. docs/benchmarks.md has the method. --write replaces only the results of the measured cases.
"""
from __future__ import annotations

import argparse
import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable, Iterator, Sequence
from typing import IO

import bench
import drive
import replace
import sick
import slow_disk
from bench import e2e, rpc
from cold_cluster import Case, ColdCluster, Machine, anonymous_mib, database_of, image_of
from comparison import positive
from hot_pages import PAGE_BYTES, HotPages
from replace import MB, say
from results import DISK, Table, number
from scan import NO_SCANS
from slow_disk import CLOUD, MIB

KIB, GB = 1024, 1000 * MB
CASES = {"1k": Case("10 GB of 1 KiB", 8_000_000, KIB), "10k": Case("10 GB of 10 KiB", 1_000_000, 10 * KIB),
         "small": Case("1 GB of 1 KiB", 800_000, KIB), "30g": Case("30 GB of 1 KiB, one node with 2 GiB", 24_000_000, KIB, 2048, 1)}
DEFAULT_CASES = ("1k", "10k", "small")
QUICK_DIVISOR, QUICK_MEMORY_MIB = 20, 160  # with less memory, a node's own caches would leave no page cache
# The scrub's reads would count as those of a step, and auto-compaction would depend on the age of a kept store.
SETTINGS = NO_SCANS + " compaction = { keep_s = 0; };"
CONNECTIONS, STREAMS = 20, 5
CLIENTS, LISTS, PAGE_KEYS = CONNECTIONS * STREAMS, 32, 500
LEASE_S = 5
LOOK_S = 0.1
CRASH_LOAD_S = 3
QUIET_S = 2
HOT_SHARE = 0.2  # of a node's memory
BACKUP_DONE = "full copy written"  # in the log of the service

Row = dict[str, str]


class Meter:
    """Counts disk reads and CPU time from its creation, and samples anonymous memory and disk space."""

    def __init__(self, system: ColdCluster, machines: Sequence[Machine] = ()) -> None:
        self.system, self.disks = system, [machine.disk for machine in machines or system.machines]
        self.node_mib = self.tool_mib = 0.0
        self.used_at_first = self.used_most = self._used_bytes()
        self.before = self._counters()

    def _used_bytes(self) -> int:
        return max(shutil.disk_usage(disk.place).used for disk in self.disks)

    def _counters(self) -> list[float]:
        idle, waiting = pathlib.Path("/proc/stat").read_text().split()[4:6]
        return [time.monotonic(), (int(idle) + int(waiting)) / bench.CLOCK_TICK,
                sum(disk.control.reads for disk in self.disks), sum(disk.control.bytes_read for disk in self.disks)]

    def sample(self, tool_pid: int = 0) -> None:
        for node in self.system.nodes:
            drive.expect(node.alive(), f"{node.name} has exited with code {node.process.returncode}: {node.log_text()[-1000:]}")
        self.node_mib = max(self.node_mib, *map(anonymous_mib, self.system.pids))
        self.tool_mib = max(self.tool_mib, anonymous_mib(tool_pid))
        self.used_most = max(self.used_most, self._used_bytes())

    def stop(self) -> Row:
        self.sample()
        self.seconds, idle_s, self.reads, bytes_read = (now - before for before, now in zip(self.before, self._counters()))
        disk_seconds = self.seconds * len(self.disks)
        return {"read IOPS (%)": f"{100 * self.reads / disk_seconds / CLOUD.iops:.0f}",
                "read MiB/s": number(bytes_read / MIB / disk_seconds),
                "CPU (%)": f"{100 - 100 * idle_s / self.seconds / os.cpu_count():.0f}", "node MiB": f"{self.node_mib:.0f}"}


class Run:
    """The steps of one case. Each returns its row."""

    def __init__(self, system: ColdCluster, archive: str, options: argparse.Namespace) -> None:
        self.system, self.case, self.archive, self.options = system, system.case, archive, options
        self.bystander_nodes = system.nodes
        self.idle_p99: dict[str, float] = {}
        self.last_p99: dict[str, float] = {}
        self.copy_s = 0.0
        self.has_backup = False

    # ---- the bystander

    @contextlib.contextmanager
    def bystander(self) -> Iterator[Row]:
        """Gives a row, to which it adds the latencies of a client with cached keys during the block."""
        row: Row = {}
        with sick.steady(self.bystander_nodes, sick.RATE, 0, self.options.patience + drive.LIMIT_S, f"-lease-seconds={LEASE_S}") as figures:
            yield row
            seen = figures(early=True)
        self.last_p99 = {call: seen[f"{call} p99"] for call in ("put", "read")}
        row |= {f"{call} {share} (ms)": number(seen[f"{call} {share}"]) for call in self.last_p99 for share in ("p50", "p99")}
        if self.idle_p99:
            row["p99 / idle"] = number(max(p99 / self.idle_p99[call] for call, p99 in self.last_p99.items()))
        row |= {"bystander failed (%)": f"{seen['failed %']:.1f}", "leases lost": f"{seen['leases lost']:.0f}"}

    def idle(self) -> Row:
        with self.bystander() as row:
            meter = Meter(self.system)
            time.sleep(self.options.seconds)
            row |= meter.stop()
        self.idle_p99 = self.last_p99
        return row

    def control(self, load: Callable[[], Row]) -> Row:
        """The bystander uses a second, empty cluster, which shares only the CPUs with the load."""
        other = bench.Holdfast()
        self.bystander_nodes = list(other.cluster)
        try:
            return load()
        finally:
            self.bystander_nodes = self.system.nodes
            other.stop()

    # ---- reads and writes

    def get(self, addresses: Sequence[str], *more: object) -> dict[str, float]:
        """Gets of random keys."""
        _, out, err = e2e.run(drive.ctl_words(",".join(addresses), "get", "--connections", CONNECTIONS, "--streams", STREAMS,
                                              "--key-count", self.case.keys, *more), timeout_s=drive.LIMIT_S)
        drive.expect(out.startswith("{"), f"bench get: {err}")
        said = json.loads(out)
        return said | {"requests": said["all"]}  # with those that completed after the duration

    def rate(self, load: Callable[[], dict[str, float]], keys_per_request: int = 1, machines: Sequence[Machine] = ()) -> Row:
        with self.bystander() as row:
            meter = Meter(self.system, machines)
            said = load()
            used = meter.stop()
            keys = (said["requests"] - said["failed"]) * keys_per_request
            row |= {"keys/s": number(keys / meter.seconds), "failed": f"{said['failed']:.0f}",
                    "reads per key": number(meter.reads / keys) if keys else "", **used}
        return row

    def go_load(self, work: str, clients: int) -> contextlib.AbstractContextManager[Callable[[float], dict[str, float]]]:
        return drive.go_load(self.system, work, keys=self.case.keys, value_bytes=self.case.value_bytes, at_once=clients,
                             list_keys=self.options.list_keys, seed=next(drive.SEEDS))

    def gets_after_warm_up(self) -> Row:
        """The warm-up brings the interior pages of the B-trees into the cache, as in a cluster that has run for a while."""
        with self.system.fast_disks():
            self.get(self.system.addresses, "--duration", f"{self.options.warm_up}s")
        say(f"after the warm-up, {min(machine.used_share() for machine in self.system.machines):.0%} of a node's memory is in use")
        return self.gets()

    def gets(self) -> Row:
        return self.rate(lambda: self.get(self.system.addresses, "--duration", f"{self.options.seconds}s"))

    def gets_at_one_node(self) -> Row:
        """Three busy disks and their readers can saturate a small machine's CPUs. This leaves CPU time for one."""
        node, machine = self.system.leader()
        return self.rate(lambda: self.get([node.client_address], "--duration", f"{self.options.seconds}s"), machines=[machine])

    def lists(self, clients: int = LISTS) -> Row:
        with self.go_load("cold-list", clients) as turn:
            return self.rate(lambda: turn(self.options.seconds), PAGE_KEYS)

    def swaps(self) -> Row:
        with self.go_load("cold-swap", CLIENTS) as turn:
            return self.rate(lambda: turn(self.options.seconds))

    # ---- restarts

    def over(self) -> str:
        return f"over {self.options.patience}"

    def crash(self, evict: bool = False) -> Row:
        """The leader is killed right after a burst of writes, so it has log entries to apply again."""
        node, machine = self.system.leader()
        with self.go_load("cold-swap", CLIENTS) as turn:
            turn(CRASH_LOAD_S)
        node.kill9()
        if evict:
            machine.disk.evict()
        began = time.monotonic()
        self.system.start_node(self.system.nodes.index(node))
        while not replace.serves(node.client_address):
            drive.expect(node.alive(), f"{node.name} did not start: {node.log_text()[-1000:]}")
            if time.monotonic() - began > self.options.patience:
                return {"duration (s)": self.over()}
            time.sleep(LOOK_S / 2)
        return {"duration (s)": number(time.monotonic() - began)}

    # ---- maintenance

    def heat(self, node: e2e.Node, machine: Machine) -> HotPages:
        """Empties the machine's page cache, and lets random gets fill a part of it. Each needs an index page and the value."""
        machine.disk.evict()
        gets = round(self.case.memory_mib * MIB * HOT_SHARE / (PAGE_BYTES + max(PAGE_BYTES, self.case.value_bytes)))
        with self.system.fast_disks():
            self.get([node.client_address], "--serializable", "--requests", gets)
        return HotPages(database_of(node))

    def watch(self, what: str, words: Sequence[str], machines: Sequence[Machine], last_words: str = "",
              meanwhile: Callable[[], None] = lambda: None) -> Row:
        """Runs a command beside the bystander until it exits or logs `last_words`. Only the disks of `machines` count."""
        def is_done(process: subprocess.Popen[bytes]) -> bool:
            return process.poll() is not None or (bool(last_words) and last_words in log.read_text())

        log = pathlib.Path(self.system.directory, f"{what}.log")
        with log.open("w") as output, self.bystander() as row:
            meter, end = Meter(self.system, machines), time.monotonic() + self.options.patience
            with started_in_group(words, output) as process:
                while not is_done(process) and time.monotonic() < end:
                    meter.sample(process.pid)
                    self.check_free_space()
                    meanwhile()
                    time.sleep(LOOK_S)
                used, in_time = meter.stop(), is_done(process)
                drive.expect(not process.poll(), f"exit code {process.returncode}: {log.read_text()[-1000:]}")
            if in_time and what == "copy":
                self.copy_s = meter.seconds
            row["duration (s)"] = number(meter.seconds) if in_time else self.over()
            if self.copy_s:
                row["duration / copy"] = ("" if in_time else "over ") + number(meter.seconds / self.copy_s)
            row |= {**used, "tool MiB": f"{meter.tool_mib:.0f}",
                    "extra disk (MB)": f"{(meter.used_most - meter.used_at_first) / MB:,.0f}"}
        return row

    def check_free_space(self) -> None:
        for place in (self.system.directory, self.archive):
            drive.expect(shutil.disk_usage(place).free > self.options.reserve * GB, f"the disk of {place} is nearly full")

    def maintain(self, what: str, command: Callable[[e2e.Node], Sequence[str]], on_all: bool = False, last_words: str = "") -> Row:
        """Runs a command on the leader's machine, which has a hot set. on_all: it makes all nodes work."""
        node, machine = self.system.leader()
        self.configure(node)
        with contextlib.closing(self.heat(node, machine)) as hot:
            row = self.watch(what, [*machine.words, *command(node)], [] if on_all else [machine], last_words, hot.touch)
            row |= {"hot set (MiB)": f"{len(hot.pages) * PAGE_BYTES / MIB:.0f}", "hot set kept (%)": f"{100 * hot.cached_share():.0f}"}
        if row["duration (s)"] == self.over():
            self.restart_all()
        return row

    def restart_all(self) -> None:
        """Ends the work that a canceled command has left in the nodes."""
        for node in self.system.nodes:
            node.kill9()
        self.system.start_all()

    def configure(self, node: e2e.Node, members: Sequence[e2e.Node] = ()) -> None:
        node.write_config(members, extra=f'backup = {{ to = "{self.archive}"; verify_every_s = 0; bytes_per_second = 0; }};')

    def ctl(self, node: e2e.Node, *words: str) -> list[str]:
        return [e2e.HOLDFASTCTL, "--endpoints", node.client_address, "--timeout", f"{2 * self.options.patience}s", *words]

    def count(self) -> Row:
        """The first page of a list of all keys needs the same count."""
        return self.maintain("count", lambda node: self.ctl(node, "get", "bench/", "--prefix", "--count-only"))

    def copy(self) -> Row:
        """Without a hot set, because scattered pages in the cache would split its reads into smaller ones."""
        node, machine = self.system.leader()
        copy = machine.disk.place / "copy"
        machine.disk.evict()
        try:
            return self.watch("copy", [*machine.words, "dd", f"if={database_of(node)}", f"of={copy}", "bs=1M", "conv=fsync"], [machine])
        finally:
            with self.system.fast_disks():
                copy.unlink(missing_ok=True)
                machine.disk.evict()

    def check(self) -> Row:
        return self.maintain("check", lambda node: self.ctl(node, "check"), on_all=True)

    def hash(self) -> Row:
        return self.maintain("hash", lambda node: self.ctl(node, "hash"), on_all=True)

    def backup(self) -> Row:
        """The archive is not on the node's disk, and has no limits."""
        row = self.maintain("backup", lambda node: [e2e.HOLDFASTCTL, "backup", "run", "-f", node.config_path], last_words=BACKUP_DONE)
        self.has_backup = row["duration (s)"] != self.over()
        return row

    def verify(self) -> Row:
        if not self.has_backup:
            return {"duration (s)": "no backup"}
        return self.maintain("verify", lambda node: [e2e.HOLDFASTCTL, "backup", "verify", "-f", node.config_path])

    def restore(self) -> Row:
        """Into another directory on the leader's disk."""
        if not self.has_backup:
            return {"duration (s)": "no backup"}
        restored = e2e.Node(self.system.cluster, "restored")

        def command(node: e2e.Node) -> list[str]:
            restored.data_dir = f"{node.data_dir}-restored"
            self.configure(restored, [restored])
            return [e2e.HOLDFASTCTL, "backup", "restore", "-f", restored.config_path]

        return self.maintain("restore", command)


@contextlib.contextmanager
def started_in_group(words: Sequence[str], output: IO[str]) -> Iterator[subprocess.Popen[bytes]]:
    """Kills the process at the end of the block, with its children: the backup service runs its jobs in child processes."""
    with e2e.start_process(words, stdin=subprocess.DEVNULL, stdout=output, stderr=output, process_group=0) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


# ---- the steps and their tables ------------------------------------------------------------------

Step = tuple[str, Callable[[Run], Row]]
LOADS: dict[str, Step] = {
    "idle": ("no load", Run.idle), "gets": (f"{CLIENTS} readers", Run.gets_after_warm_up),
    "gets-control": (f"{CLIENTS} readers, control", lambda run: run.control(run.gets)),
    "node": (f"{CLIENTS} readers of one node", Run.gets_at_one_node), "lists": (f"{LISTS} lists", Run.lists),
    "lists-control": (f"{LISTS} lists, control", lambda run: run.control(run.lists)),
    "list": ("one list", lambda run: run.lists(1)), "swap": ("compare-and-put", Run.swaps)}
RESTARTS: dict[str, Step] = {
    "crash": ("restart after `kill -9`", Run.crash), "reboot": ("restart without page cache", lambda run: run.crash(evict=True))}
MAINTENANCE: dict[str, Step] = {
    "copy": ("plain copy", Run.copy), "count": ("count of all keys", Run.count), "check": ("`check`", Run.check),
    "hash": ("`hash`", Run.hash), "backup": ("full backup", Run.backup), "verify": ("`backup verify`", Run.verify),
    "restore": ("`backup restore`", Run.restore)}
STEPS = LOADS | RESTARTS | MAINTENANCE
GROUPS = {"reads": [*LOADS, *RESTARTS], "maintenance": ["idle", *MAINTENANCE]}


def as_table(title: str, rows: dict[str, Row]) -> Table:
    columns = list(dict.fromkeys(column for row in sorted(rows.values(), key=len, reverse=True) for column in row))
    return Table([title, *columns], [[name, *(row.get(column, "") for column in columns)] for name, row in rows.items()], [DISK])


def measure(name: str, case: Case, image: pathlib.Path, options: argparse.Namespace) -> tuple[list[Table], list[str]]:
    """Returns the tables, and the failures of steps."""
    def show(what: str, row: Row) -> Row:
        say(f"{name}, {what}: " + "; ".join(f"{column} {cell}" for column, cell in row.items()))
        return row

    rows: dict[str, Row] = {}
    problems = []
    with contextlib.ExitStack() as stack:
        archive = stack.enter_context(tempfile.TemporaryDirectory(prefix="holdfast-archive-", dir=options.archive))
        system = ColdCluster(stack, case, image, options.settings)
        stack.callback(replace.keep_logs, system, options.logs, name)
        speed = slow_disk.measure(database_of(system.nodes[0]))
        setup = show("setup", {"keys": f"{case.keys:,}", "kv.db (MB)": number(system.file_bytes / MB), "RAM (MiB)": f"{case.memory_mib:,}",
                               **dict(zip(("read latency (ms)", "read IOPS", "read MiB/s"), map(number, speed)))})
        drive.expect(not slow_disk.exceeds_caps(speed, CLOUD), "the caps of the disk do not hold")
        if not slow_disk.is_close(speed, CLOUD):
            drive.expect(not options.write, "the disk does not have the specified speed; repeat on a quiet machine")
            say("the disk does not have the specified speed, probably because the machine is busy")
        system.start_all()
        say(f"{name}: nodes {', '.join(f'{node.client_address} (pid {node.pid})' for node in system.nodes)}")
        run = Run(system, archive, options)
        for step in options.steps:
            try:
                rows[step] = show(step, STEPS[step][1](run))
            except (drive.Failed, AssertionError, e2e.NodeEnded, rpc.grpc.RpcError) as why:
                problems.append(f"{step} failed: {why}")
                say(f"{name}, {problems[-1]}")
                run.restart_all()
    parts = {"setup": {case.title: setup},
             **{title: {STEPS[step][0]: row for step, row in rows.items() if step in steps}
                for title, steps in (("loads", LOADS), ("maintenance", RESTARTS | MAINTENANCE))}}
    return [as_table(title, part) for title, part in parts.items() if part], problems


def run_case(name: str, stores: pathlib.Path, options: argparse.Namespace) -> list[str]:
    """Returns the problems."""
    case = CASES[name]
    if options.quick:
        case = case._replace(title=f"a twentieth of {case.title}", keys=case.keys // QUICK_DIVISOR, memory_mib=QUICK_MEMORY_MIB)
    case = case._replace(keys=options.keys or case.keys, memory_mib=options.memory or case.memory_mib)
    image = image_of(case, stores, options.reserve * GB)
    if options.fill:
        return []
    record = bench.Record(f"cold {name}", f"--seconds {options.seconds} --warm-up {options.warm_up} --list-keys {options.list_keys}")
    time.sleep(QUIET_S)  # kernel threads serve the disks and would count as other work, so that is measured only now
    with record.foreign.paused():
        tables, problems = measure(name, case, image, options)
    if options.write and record.is_busy():
        problems.append("the machine was busy")
    record.report(tables, options.write and not problems)
    return problems + ["not written"] * (options.write and bool(problems))


def step_list(text: str) -> list[str]:
    named = {step for word in text.split(",") for step in GROUPS.get(word, [word])}
    if not named <= set(STEPS):
        raise argparse.ArgumentTypeError(f"unknown: {', '.join(sorted(named - set(STEPS)))}")
    if named & {"verify", "restore"}:
        named.add("backup")
    return [step for step in STEPS if step in named]


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--only", action="append", choices=CASES, help="run this case; may be repeated (default: all but 30g)")
    parser.add_argument("--steps", type=step_list, default=list(STEPS), metavar="STEP,...",
                        help=f"of {', '.join(STEPS)}, or the groups {' and '.join(GROUPS)} (default: all)")
    parser.add_argument("--quick", action="store_true",
                        help=f"a twentieth of the keys, {QUICK_MEMORY_MIB} MiB and shorter steps; without --only, just the case 1k")
    parser.add_argument("--stores", type=pathlib.Path, metavar="DIRECTORY", help="keep the filled stores there, and reuse them")
    parser.add_argument("--fill", action="store_true", help="only fill the stores")
    parser.add_argument("--seconds", type=positive, help="of each load (12; with --quick, 6)")
    parser.add_argument("--warm-up", type=positive, metavar="SECONDS", help="of gets on unlimited disks (15; with --quick, 6)")
    parser.add_argument("--patience", type=positive, default=900, metavar="SECONDS", help="give up a timed step after this time (900)")
    parser.add_argument("--list-keys", type=positive, default=10000, metavar="KEYS", help=f"in a list; a multiple of {PAGE_KEYS} (10000)")
    parser.add_argument("--keys", type=positive, help="in the store, in place of the case's")
    parser.add_argument("--memory", type=positive, metavar="MIB", help="of each node, in place of the case's")
    parser.add_argument("--settings", default=SETTINGS, metavar="TEXT", help="for the nodes' configuration, in place of: %(default)s")
    parser.add_argument("--archive", metavar="DIRECTORY", help="put the backup archive there, not in TMPDIR; not on a tmpfs")
    parser.add_argument("--reserve", type=positive, default=2, metavar="GB", help="abort a step that leaves less free space (2)")
    parser.add_argument("--logs", metavar="DIRECTORY", help="keep the logs there")
    parser.add_argument("--write", action="store_true", help="into docs/benchmarks.json; needs a quiet machine")
    options = parser.parse_args()
    options.only = list(dict.fromkeys(options.only or DEFAULT_CASES[:1 if options.quick else None]))
    options.seconds = options.seconds or (6 if options.quick else 12)
    options.warm_up = options.warm_up or (6 if options.quick else 15)
    if os.geteuid() != 0:
        parser.error("control groups and mounts need root")
    if options.list_keys % PAGE_KEYS:
        parser.error(f"--list-keys must be a multiple of {PAGE_KEYS}")
    if options.keys and options.keys < max(options.list_keys, CLIENTS):
        parser.error("--keys: too few for a list")
    if options.fill and not options.stores:
        parser.error("--fill needs --stores")
    if options.write and (options.quick or options.keys or options.memory or options.settings != SETTINGS):
        parser.error("--write: the page needs the sizes and settings of the cases")
    return options


def leave(number: int, _frame: object) -> None:
    """A second signal must not interrupt the cleanup."""
    for each in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(each, signal.SIG_IGN)
    sys.exit(128 + number)


def main() -> None:
    options = read_options()
    for each in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP):
        signal.signal(each, leave)
    problems = []
    for name in options.only:
        try:
            with tempfile.TemporaryDirectory(prefix="holdfast-stores-") as temporary:
                stores = (options.stores or pathlib.Path(temporary)).resolve()
                stores.mkdir(parents=True, exist_ok=True)
                problems += [f"bench: {name}: {problem}" for problem in run_case(name, stores, options)]
        except (drive.Failed, unittest.SkipTest) as why:
            problems.append(f"bench: {name}: {why}")
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()
