#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""growth.py: random reads and puts in a large store, beside etcd. The default size needs 25 GB of disk and 20 GB of memory."""
from __future__ import annotations

import argparse
import contextlib
import os
import shutil
import sqlite3
import subprocess
import tempfile
from collections.abc import Iterator

import bench
import drive
from comparison import TARGET_COLUMNS, Comparison, Figures, burst, target
from results import Table

LEAST = 2
CLUSTER_TABLES = ("meta", "members", "removed_members", "declared_members", "wish", "system")


def name_of(requests: str, keys: int) -> str:
    return f"{requests} per second among {keys:,} keys"


@contextlib.contextmanager
def etcd_file(*flags: str) -> Iterator[str]:
    with tempfile.NamedTemporaryFile(prefix="holdfast-bench-") as file:
        subprocess.run([drive.LOAD, *flags, "file", file.name], check=True)
        yield file.name


def adopt_keys(own: str, file: str) -> None:
    """`file` is renamed to the kv.db of a stopped node, but gets the node's own rows in CLUSTER_TABLES."""
    with contextlib.closing(sqlite3.connect(file)) as db, db:
        db.execute("ATTACH ? AS own", [own])
        for name in CLUSTER_TABLES:
            db.execute(f"DELETE FROM main.{name}")
            db.execute(f"INSERT INTO main.{name} SELECT * FROM own.{name}")
    os.replace(file, own)


def replace_keys(own: str, source: str) -> None:
    """As adopt_keys, with a copy of `source`."""
    adopt_keys(own, shutil.copy(source, own + ".new"))


def filled_holdfast(file: str, keys: int) -> bench.System:
    """A node that joins checks every row, which takes minutes. So the cluster forms with one key at the file's last revision."""
    with etcd_file("-keys=1", f"-skip-revisions={keys - 1}") as seed:
        system = bench.Holdfast(seed)
    for index in range(3):
        system.end_node(index)
    with contextlib.closing(bench.e2e.Cluster(1)) as spare:
        bench.restore(spare["n1"], file)
        for node in system.cluster:
            replace_keys(*(os.path.realpath(os.path.join(n.data_dir, system.database)) for n in (node, spare["n1"])))
    os.sync()
    for index in range(3):
        system.start_node(index)
    system.cluster.wait_healthy()
    return system


def loads(system: bench.System, keys: int, seconds: int, puts: bool) -> Figures:
    """Each load has a warm-up of its own length."""
    for address in system.addresses:
        with bench.rpc.Client(address) as client:
            drive.expect(client.range(drive.key(keys - 1)).count == 1, "a node lacks the keys of the file")
    os.sync()
    bench.read_files(system, bench.leader_first(system)[:1])
    yield name_of("reads", keys), drive.timed(system, seconds, seconds, "get", "--key-count", keys)["per_second"]
    if puts:
        bench.read_files(system, system.addresses)
        with drive.go_load(system, "put", keys=keys, filled=True) as turn:
            turn(seconds)
            yield name_of("puts", keys), turn(seconds)["per_second"]


def measure(run: Comparison, keys: int, puts: bool = True) -> None:
    """The part "keys". Both systems start from the same file."""
    def with_nodes(kind: type[bench.System], options: argparse.Namespace) -> Figures:
        system = bench.Etcd(file) if kind is bench.Etcd else filled_holdfast(file, keys)
        try:
            yield from loads(system, keys, options.seconds, puts)
        finally:
            system.stop()

    if "keys" in run.parts:
        with etcd_file(f"-keys={keys}") as file:
            run.take_turns("keys", with_nodes)


def main() -> None:
    run = Comparison("growth", __doc__, ("keys",), seconds=(8, 1, "of each load"), keys=(10**7, 10**5, "in the store"))
    measure(run, run.options.keys)
    names = [name_of(requests, run.options.keys) for requests in ("reads", "puts")]
    reads, puts = (target(name, *run.both(name), LEAST) for name in names)
    run.report(Table(("large store vs. etcd", *TARGET_COLUMNS), [reads, burst(puts)]), unasked=True)


if __name__ == "__main__":
    main()
