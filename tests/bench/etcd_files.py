# SPDX-License-Identifier: Apache-2.0
"""
etcd_files.py: time and peak memory of holdfastctl, while keys move from etcd to holdfast and back. The keys are written in random order.
It fails if a step takes more than 200 MiB, or more than 30 seconds for each million keys.
"""
from __future__ import annotations

import argparse
import os
import random
import subprocess
import sys
import time

from harness import cluster as e2e, etcd, users

TXN_KEYS = 100


def make_snapshot(path: str, keys: int, value_bytes: int) -> None:
    server, chance = etcd.Etcd(flags=["--quota-backend-bytes", str(64 << 30), "--snapshot-count", "1000"]), random.Random(1)
    with users.User(server.address) as client:
        for done in range(0, keys, TXN_KEYS):
            client.ask("KV", "Txn", success=[
                {"request_put": {"key": b"/registry/pods/default/%016x" % chance.getrandbits(64), "value": chance.randbytes(value_bytes)}}
                for _ in range(min(TXN_KEYS, keys - done))])
    subprocess.run([e2e.HOLDFASTCTL, "snapshot", "save", path, "--endpoints", server.address], check=True)
    server.close()


def measure(name: str, limit_s: float, *words: str) -> bool:
    """The peak includes mapped pages. It is never less than the size of this script's process."""
    began = time.monotonic()
    process = e2e.start_process([e2e.HOLDFASTCTL, "snapshot", *words], stdout=subprocess.DEVNULL)
    _, status, used = os.wait4(process.pid, 0)
    took_s, mib = time.monotonic() - began, used.ru_maxrss / 1024
    assert status == 0, f"{name} has failed"
    print(f"{name:14} {took_s:6.1f} s, {used.ru_utime + used.ru_stime:6.1f} s of processor time, {mib:4.0f} MiB", flush=True)
    return took_s <= limit_s and mib <= 200


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--keys", type=int, default=1000000)
    parser.add_argument("--value-bytes", type=int, default=256)
    parser.add_argument("--split", action="store_true", help="also export from two partitions")
    options = parser.parse_args()
    limit_s = 30 * max(1, options.keys / 1e6)
    cluster = e2e.Cluster(1)
    file = os.path.join(cluster.directory, "etcd.db")
    make_snapshot(file, options.keys, options.value_bytes)
    good = measure("restore", limit_s, "restore", file, "-f", cluster["n1"].config_path)
    good &= measure("export", limit_s, "export", "--etcd", file, "--endpoints", cluster.start().endpoints)
    print("hash, revision, rows, size:", etcd.snapshot_tool(None, "status", file), end="")
    if options.split:
        split = ["partition", "split", "/registry/pods/default/8", "--name", "rest"]
        subprocess.run([e2e.HOLDFASTCTL, "-e", cluster.endpoints, *split], check=True)
        good &= measure("two partitions", limit_s, "export", "--etcd", file, "--endpoints", cluster.endpoints)
    cluster.close()
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
