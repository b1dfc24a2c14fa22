# SPDX-License-Identifier: Apache-2.0
"""
backup.py: time and memory of a full copy, a verification and a restore, and the p99 of puts meanwhile.

One node with default settings has random values of 2 KiB. A client makes 500 puts a second, one after the other. The archive lies in
/dev/shm, because a real one is not on the node's disk. Temporary files do lie on that disk.
"""
from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "e2e"))
import archive  # noqa: E402
import cluster as e2e  # noqa: E402

VALUE_BYTES, BATCH, RATE = 2048, 100, 500


def p99_ms(node: e2e.Node, over: Callable[[], object]) -> float:
    times: list[float] = []
    while len(times) % 50 != 0 or not times or not over():
        began = time.monotonic()
        node.client.put(f"load/{len(times) % 1000}", b"v" * 256)
        times.append(time.monotonic() - began)
        time.sleep(max(0.0, 1 / RATE - times[-1]))
    return sorted(times)[len(times) * 99 // 100] * 1000


def fill(node: e2e.Node, gib: float) -> None:
    client = node.client
    for first in range(0, int(gib * 2**30 / VALUE_BYTES), BATCH):
        puts = [{"request_put": {"key": b"key/%09d" % i, "value": os.urandom(VALUE_BYTES)}} for i in range(first, first + BATCH)]
        client.call("/etcdserverpb.KV/Txn", client.rpc.TxnRequest(success=puts), client.rpc.TxnResponse)


def peak_mib(pid: int) -> float:
    """Of a process and its children; 0 if it has just ended."""
    try:
        with open(f"/proc/{pid}/status") as status, open(f"/proc/{pid}/task/{pid}/children") as children:
            own = sum(int(line.split()[1]) for line in status if line.startswith("VmHWM")) / 1024
            return own + sum(peak_mib(int(child)) for child in children.read().split())
    except OSError:
        return 0


def row(what: str, node: e2e.Node, pid: int, over: Callable[[], object], base_ms: float) -> None:
    began, peaks = time.monotonic(), [0.0]

    def look() -> object:
        peaks.append(peak_mib(pid))
        return over()

    p99 = p99_ms(node, look)
    print(f"| {what} | {time.monotonic() - began:.0f} | {max(peaks):.0f} | {p99:.1f} | {p99 / base_ms:.2f} |", flush=True)


def after(seconds: float) -> Callable[[], bool]:
    end = time.monotonic() + seconds
    return lambda: time.monotonic() > end


def measure(c: archive.Archived, gib: float, seconds: float) -> None:
    node = c.start()["n1"]
    fill(node, gib)
    p99_ms(node, after(seconds))  # the node is still writing the keys to its file
    base_ms = p99_ms(node, after(seconds))
    print(f"| work | seconds | MiB | p99 of puts, ms | ratio |\n|---|--:|--:|--:|--:|\n| none | | | {base_ms:.1f} | |", flush=True)
    c.start_service(node)
    row("full copy", node, c.services["n1"].pid, lambda: c.report().full_copy_ms, base_ms)
    row("only changes", node, c.services["n1"].pid, after(seconds), base_ms)
    for what, target in (("verify", node), ("restore", c.empty_node())):
        process = e2e.start_process([e2e.HOLDFASTCTL, "backup", what, "-f", target.config_path], env=c.environment,
                                    stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        row(what, node, process.pid, lambda: process.poll() is not None, base_ms)
        assert process.returncode == 0, f"backup {what} has failed"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--gib", type=float, default=2)
    parser.add_argument("--seconds", type=float, default=15)
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as folder:
        c = archive.Archived(1, f'to = "{folder}"; verify_every_s = 0;')
        try:
            measure(c, arguments.gib, arguments.seconds)
        finally:
            c.close()


if __name__ == "__main__":
    main()
