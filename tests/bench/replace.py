#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
replace.py: a node of a large store loses its disk under load, and is replaced. It needs root, for the control groups.
docs/benchmarks.md has the method. --write replaces only the results of the measured cases.
"""
from __future__ import annotations

import argparse
import collections
import contextlib
import json
import math
import os
import pathlib
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import bench
import drive
import growth
from bench import e2e, rpc
from comparison import PAGE_ETCD, positive
from results import DISK, Table, number
from scan import NO_SCANS

from harness import control_groups

MB = 10**6
VALUE_BYTES = 8192
READ_IOPS = 3000
WARM_UP_S, RATE_S = 2, 10
SAMPLE_S = 0.2
FREE_BYTES_LEAST = 2000 * MB  # a case is aborted before it fills the machine's disk
ETCD_SNAPSHOT_COUNT = 10000  # the default of etcd 3.7; after so many entries it trims its log
TRANSFER_BEGINS = {"holdfast": "receiving a snapshot", "etcd": "receiving database snapshot"}  # in the new node's log
# Each flush rewrites a page of the index for nearly every random key, unless it is large enough for keys to share pages.
FAST_FILL = (f"kv = {{ flush_changes_max = 250000; flush_interval_ms = 60000; flush_bytes_max = {256 << 20}; "
             f"overlay_bytes_max = {768 << 20}; key_cache_bytes_max = {512 << 20}; }};")

Column = dict[str, str]


class Case(NamedTuple):
    title: str
    store_mb: int
    memory_mib: int
    full_load: bool = False
    beside_etcd: bool = False


CASES = {"cached": Case("2 GB, 6 GiB", 2000, 6144, beside_etcd=True), "small": Case("2 GB, 512 MiB", 2000, 512),
         "full-load": Case("2 GB, 6 GiB, full load", 2000, 6144, full_load=True), "large": Case("10 GB, 1 GiB", 10000, 1024)}


def say(text: str) -> None:
    e2e.say(f"{time.strftime('%T')}  {text}")


# ---- machines and stores -------------------------------------------------------------------------


def limited(stack: contextlib.ExitStack, memory_mib: int) -> list[str]:
    return control_groups.Limits(stack, memory_mib=memory_mib, read_iops=READ_IOPS).words


def data_dir(system: bench.System, address: str) -> pathlib.Path:
    return pathlib.Path(system.directory, f"n{system.addresses.index(address) + 1}.data")


def evict(system: bench.System) -> None:
    """Drops the databases from the page cache, except for pages that a running node has mapped."""
    for address in system.addresses:
        with open(data_dir(system, address) / system.database, "rb") as file:
            os.fdatasync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def start_cold(system: bench.System) -> None:
    evict(system)
    for index in range(3):
        system.start_node(index)
    e2e.wait_until(lambda: all(map(serves, system.addresses)), "all nodes serve", bench.START_S, SAMPLE_S)


class Template:
    """A kv.db that a single node has filled in random key order. Copying it is much faster than filling three nodes."""

    def __init__(self, keys: int, value_bytes: int = VALUE_BYTES, data_directory: str = "") -> None:
        """The values are random and distinct, so a backup cannot compress them."""
        self.cluster = e2e.Cluster(1, "bench", 1000, 100, extra=NO_SCANS + FAST_FILL)
        node, draw, sample = self.cluster["n1"], random.Random(1), drive.key(0)
        node.data_dir = data_directory or node.data_dir
        node.write_config()
        self.cluster.start()
        # Encoded transactions merge when they are joined, and the value is the last field of each.
        one = rpc.proto("rpc").TxnRequest(success=[{"request_put": {"key": sample, "value": bytes(value_bytes)}}])
        head, numbers = one.SerializeToString()[:-value_bytes], draw.sample(range(keys), keys)
        requests = (b"".join(head.replace(sample, drive.key(n)) + draw.randbytes(value_bytes) for n in numbers[at:at + drive.TXN_PUTS])
                    for at in range(0, keys, drive.TXN_PUTS))
        collections.deque(drive.call_all(node.client_address, drive.TXN, requests, 8), maxlen=0)
        self.revision = bench.revision(node.client_address)
        drive.expect(node.terminate() == 0, "the filled node did not exit cleanly")
        self.file = os.path.realpath(os.path.join(node.data_dir, bench.Holdfast.database))


def keep_logs(system: bench.System, directory: str | None, name: str) -> None:
    for log in pathlib.Path(system.directory).glob("*.log") if directory else ():
        os.makedirs(directory, exist_ok=True)
        shutil.copy(log, os.path.join(directory, f"{name}-{system.name}-{log.name}"))


def stopped_holdfast(stack: contextlib.ExitStack, case: Case, template: Template) -> bench.System:
    with growth.etcd_file("-keys=1", f"-skip-revisions={template.revision - 2}") as seed:
        system = bench.Holdfast(seed, launcher=lambda _: limited(stack, case.memory_mib))
    stack.callback(system.cluster.close)
    for index in range(3):
        system.end_node(index)
    for address in system.addresses:
        growth.replace_keys(os.path.realpath(data_dir(system, address) / system.database), template.file)
        evict(system)  # so the template stays cached
    return system


def stopped_etcd(stack: contextlib.ExitStack, case: Case, keys: int) -> bench.System:
    os.environ.update(ETCD_QUOTA_BACKEND_BYTES=str(32 << 30), ETCD_SNAPSHOT_COUNT=str(ETCD_SNAPSHOT_COUNT))
    with growth.etcd_file(f"-keys={keys}", f"-value-bytes={VALUE_BYTES}") as file:
        system = bench.Etcd(file, launcher=lambda _: limited(stack, case.memory_mib))
    stack.callback(system.stop)
    # The file's keys are not in the log, so a new member must not be able to replay the log from its start.
    drive.ctl(bench.leader_first(system)[0], "put", "--requests", ETCD_SNAPSHOT_COUNT + 1000, "--key-count", 1)
    for index in range(3):
        system.end_node(index, signal.SIGKILL)
        system.commands[index] += ["--log-level", "info", "--initial-cluster-state", "existing"]
    return system


# ---- measuring -----------------------------------------------------------------------------------


class Puts:
    """Load for the duration of a `with` block, after a warm-up. The figures are valid after the block. rate 0: a closed loop."""

    def __init__(self, system: bench.System, addresses: Sequence[str], keys: int, rate: int) -> None:
        self.log = pathlib.Path(system.directory, "calls")
        self.words = drive.ctl_words(",".join(addresses), "put", "--key-count", keys, "--value-size", VALUE_BYTES, "--duration", "600m",
                                     "--file", self.log, *(("--rate", rate) if rate else ()))

    def __enter__(self) -> Puts:
        self.process = e2e.start_process(self.words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
        time.sleep(WARM_UP_S)
        self.began = time.monotonic()
        return self

    def __exit__(self, problem: object, *_: object) -> None:
        ended = time.monotonic()
        self.process.send_signal(signal.SIGKILL if problem else signal.SIGTERM)
        out, _err = self.process.communicate(timeout=drive.LIMIT_S)
        if problem:
            return
        calls = [(int(due) / 1e6, int(took) / 1e6) for due, took in map(str.split, self.log.read_text().splitlines())]
        self.seconds, self.failed = ended - self.began, json.loads(out)["failed"]
        self.per_second = sum(self.began <= due + took < ended for due, took in calls) / self.seconds
        self.p99_s = bench.percentile(sorted(took for due, took in calls if due >= self.began), 0.99)


def serves(address: str, as_voter: bool = False) -> bool:
    """Whether a linearizable read succeeds. A new connection avoids gRPC's reconnect backoff."""
    with contextlib.suppress(rpc.grpc.RpcError), rpc.Client(address, timeout_s=2 * SAMPLE_S) as client:
        return client.range(drive.key(1)).count == 1 and not (as_voter and client.status().isLearner)
    return False


def used_mb(directory: pathlib.Path, pattern: str) -> float:
    total = 0
    for file in directory.rglob(pattern):
        with contextlib.suppress(FileNotFoundError):
            total += file.lstat().st_blocks * 512
    return total / MB


def beside_store_mb(system: bench.System, address: str) -> float:
    directory = data_dir(system, address)
    return used_mb(directory, "*") - (directory / system.database).stat().st_blocks * 512 / MB


def plain_copy_s(system: bench.System, case: Case, leader: str, load: Puts) -> float:
    source = data_dir(system, leader) / system.database
    evict(system)
    with contextlib.ExitStack() as stack, tempfile.NamedTemporaryFile(dir=system.directory) as copy, load:
        subprocess.run([*limited(stack, case.memory_mib), "dd", f"if={source}", f"of={copy.name}", "bs=1M",
                        f"count={math.ceil(source.stat().st_size / 2**20)}", "conv=fsync", "status=none"], check=True)
    return load.seconds


def lose_disk(system: bench.System, leader: str, lost: str) -> None:
    """etcd also needs its operator to replace the member. It rejects that until its members have been connected for 5 s."""
    index = system.addresses.index(lost)
    system.end_node(index, signal.SIGKILL)
    shutil.rmtree(data_dir(system, lost))
    if isinstance(system, bench.Etcd):
        with rpc.Client(leader) as client:
            types, service = client.rpc, "/etcdserverpb.Cluster/Member"
            members = client.call(service + "List", types.MemberListRequest(), types.MemberListResponse).members
            old = next(member for member in members if member.name == f"n{index + 1}")
            e2e.wait_until(lambda: client.call(service + "Remove", types.MemberRemoveRequest(ID=old.ID), types.MemberRemoveResponse),
                           "etcd removes the member", every_s=SAMPLE_S)
            e2e.wait_until(lambda: client.call(service + "Add", types.MemberAddRequest(peerURLs=old.peerURLs), types.MemberAddResponse),
                           "etcd adds the member", every_s=SAMPLE_S)


def replacement(system: bench.System, keys: int, rate: int, expected: float, patience_s: int) -> Column:
    """rate: as for Puts. expected: the puts per second without a replacement."""
    *others, lost = bench.leader_first(system)
    evict(system)
    lose_disk(system, others[0], lost)
    reached: dict[str, float] = {}
    wal_mb = extra_mb = 0.0
    with open(data_dir(system, lost).with_suffix(".log"), errors="replace") as file, Puts(system, others, keys, rate) as load:
        file.seek(0, os.SEEK_END)
        log, before = "", {address: beside_store_mb(system, address) for address in others}
        store_mb = (data_dir(system, others[0]) / system.database).stat().st_size / MB
        steps = {"first byte": lambda: TRANSFER_BEGINS[system.name] in log, "serves": lambda: serves(lost),
                 "votes": lambda: serves(lost, as_voter=True)}
        system.start_node(system.addresses.index(lost))
        while len(reached) < len(steps) and time.monotonic() - load.began < patience_s:
            time.sleep(SAMPLE_S)
            log += file.read()
            for step in list(steps)[len(reached):]:
                if not steps[step]():
                    break
                reached[step] = time.monotonic() - load.began
                say(f"{step} after {reached[step]:.1f} s")
            for address in others:  # either may send, if the leader changes
                wal_mb = max(wal_mb, used_mb(data_dir(system, address), "kv*-wal"))
                extra_mb = max(extra_mb, beside_store_mb(system, address) - before[address])
            drive.expect(shutil.disk_usage(system.directory).free > FREE_BYTES_LEAST, "the disk is nearly full")
    return {"database file, MB": number(store_mb), "load, puts/s": number(expected),
            **{f"{step} after, s": f"{reached[step]:.1f}" if step in reached else f"over {patience_s}" for step in steps},
            "snapshots": str(log.count(TRANSFER_BEGINS[system.name])), "failed puts": f"{load.failed:,}",
            "throughput kept, %": f"{100 * load.per_second / expected:.0f}", "put p99, ms": number(load.p99_s * 1000),
            "sender's peak WAL, MB": number(wal_mb) if wal_mb else "", "sender's peak extra disk space, MB": number(extra_mb)}


def measure(name: str, keys: int, template: Template, is_last_use: bool, options: argparse.Namespace) -> Iterator[tuple[str, Column]]:
    case = CASES[name]
    with contextlib.ExitStack() as stack:
        system = stopped_holdfast(stack, case, template)
        stack.callback(keep_logs, system, options.logs, name)
        if is_last_use:
            template.cluster.close()
        start_cold(system)
        called = bench.leader_first(system)[:2]
        with Puts(system, called, keys, 0) as highest:
            time.sleep(RATE_S)
        say(f"{name}: at most {highest.per_second:,.0f} puts/s")
        rate = 0 if case.full_load else math.ceil(highest.per_second / 2)
        copy_s = plain_copy_s(system, case, called[0], Puts(system, called, keys, rate))
        say(f"plain copy in {copy_s:.1f} s")
        column = replacement(system, keys, rate, rate or highest.per_second, options.patience)
    yield "holdfast", {**column, "plain copy, s": f"{copy_s:.1f}"}
    if case.beside_etcd and not options.alone:
        # holdfast's store has grown by the puts before its replacement, so etcd gets as many more keys.
        grown = round(highest.per_second * (WARM_UP_S + RATE_S) + rate * (WARM_UP_S + copy_s))
        with contextlib.ExitStack() as stack:
            system = stopped_etcd(stack, case, keys + grown)
            stack.callback(keep_logs, system, options.logs, name)
            start_cold(system)
            column = replacement(system, keys, rate, rate, options.patience)
        yield "etcd", column


# ---- the table -----------------------------------------------------------------------------------


def as_table(case: Case, columns: dict[str, Column]) -> Table:
    rows = [[figure, *(column.get(figure, "") for column in columns.values())] for figure in columns["holdfast"]]
    return Table([case.title, *columns], rows, [DISK])


def read_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--etcd", default="etcd", metavar="PROGRAM")
    parser.add_argument("--only", action="append", choices=CASES, help="run this case; may be repeated")
    parser.add_argument("--alone", action="store_true", help="without etcd")
    parser.add_argument("--quick", action="store_true", help="a twentieth of the keys")
    parser.add_argument("--patience", type=positive, default=600, metavar="SECONDS", help="give up a replacement after this time (600)")
    parser.add_argument("--logs", metavar="DIRECTORY", help="keep the nodes' logs there")
    parser.add_argument("--write", action="store_true", help=f"into docs/benchmarks.json; needs etcd {PAGE_ETCD} and a quiet machine")
    options = parser.parse_args()
    options.only = [name for name in CASES if name in (options.only or CASES)]
    if os.geteuid() != 0:
        parser.error("control groups need root")
    compares = any(CASES[name].beside_etcd for name in options.only)
    if compares and not options.alone:
        bench.Etcd.use(options.etcd)
    if options.write and (options.quick or (compares and (options.alone or not bench.Etcd.version().startswith(PAGE_ETCD + ".")))):
        parser.error(f"--write: the page needs full sizes, and etcd {PAGE_ETCD} under the same load; use ETCD=PROGRAM")
    return options


def main() -> None:
    options = read_options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
    sizes = [CASES[name].store_mb * MB // VALUE_BYTES // (20 if options.quick else 1) for name in options.only]
    problems = []
    try:
        for at, (name, keys) in enumerate(zip(options.only, sizes)):
            if keys not in sizes[:at]:
                say(f"filling {keys:,} keys")
                template = Template(keys)
            say(f"{name}: starting")
            case, columns = CASES[name], {}
            record = bench.Record(f"replace {name}", etcd=bench.Etcd.version() if case.beside_etcd and not options.alone else None)
            try:
                for system, column in measure(name, keys, template, keys not in sizes[at + 1:], options):
                    columns[system] = column
                    say(f"{name}, {system}: {column}")
                is_busy = record.is_busy()
                record.report([as_table(case, columns)], options.write and not is_busy)
                drive.expect(not (options.write and is_busy), "not written, because the machine was busy")
            except drive.Failed as why:
                problems.append(f"bench: {name}: {why}")
                say(problems[-1])
    finally:
        e2e.close_all()
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()
