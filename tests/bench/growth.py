#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""growth.py: random reads and puts in a large store, beside etcd. The default size needs 20 GB of disk and 20 GB of memory."""
from __future__ import annotations

import argparse
import os
import subprocess
import tempfile

import bench
import drive
from comparison import TARGET_COLUMNS, Comparison, Figures, table, target

LEAST = 2


def name_of(requests: str, keys: int) -> str:
    return f"{requests} per second among {keys:,} keys"


def measure(run: Comparison, part: str, keys: int, puts: bool = True) -> None:
    """Both systems start from the same file. Each load has a warm-up of its own length."""
    def loads(system: bench.System, options: argparse.Namespace) -> Figures:
        for address in system.addresses:
            with bench.rpc.Client(address) as client:
                drive.expect(client.range(drive.key(keys - 1)).count == 1, "a node lacks the keys of the file")
        os.sync()
        bench.read_files(system, bench.leader_first(system)[:1])
        yield name_of("reads", keys), drive.timed(system, options.seconds, options.seconds, "get", "--key-count", keys)["per_second"]
        if puts:
            bench.read_files(system, system.addresses)
            with drive.go_load(system, "put", keys=keys, filled=True) as turn:
                turn(options.seconds)
                yield name_of("puts", keys), turn(options.seconds)["per_second"]

    if part in run.parts:
        with tempfile.NamedTemporaryFile(prefix="holdfast-bench-") as file:
            subprocess.run([drive.LOAD, f"-keys={keys}", "file", file.name], check=True)
            run.run(part, loads, file=file.name)


def main() -> None:
    run = Comparison("growth", __doc__, ("keys",), rounds=(1, 1, "figures are medians over the rounds"),
                     seconds=(12, 1, "of each load"), keys=(10**7, 10**5, "in the store"))
    measure(run, "keys", run.options.keys)
    names = [name_of(requests, run.options.keys) for requests in ("reads", "puts")]
    run.report(table(("beside etcd", *TARGET_COLUMNS), [target(name, *run.both(name), LEAST) for name in names]), unasked=True)


if __name__ == "__main__":
    main()
