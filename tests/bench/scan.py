#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
scan.py: what puts notice of the scan for damage. Three nodes have a large store. In turn they start without scans, and with the default
settings, so that all three scan at the same time. Puts arrive at a fixed rate, as in tail.py. They count until the scans have ended, and
for the same time without scans. The figures are those of all rounds together.
"""
from __future__ import annotations

import argparse
import time

import bench
import drive
import tail

LOOK_S = 5
NO_SCANS = "store = { scan_bytes_per_second = 0; };"


def restart(system: bench.Holdfast, setting: str) -> None:
    for index, node in enumerate(system.cluster):
        system.end_node(index)
        node.write_config(extra=setting)
        system.start_node(index)
    system.cluster.wait_healthy()


def wait_for_scans(system: bench.Holdfast) -> None:
    """It asks seldom, because /metrics has a cost of its own."""
    for address in system.addresses:
        while "\nholdfast_scan_completed_timestamp_seconds 0\n" in bench.e2e.http_get(address, "/metrics")[1]:
            time.sleep(LOOK_S)


def measure(setting: str, options: argparse.Namespace, seconds: int) -> list[float]:
    """seconds: 0 lasts until the scans have ended. The puts make the store larger, so each measurement has its own cluster."""
    system = bench.Holdfast()
    try:
        drive.fill(bench.leader_first(system)[0], 0, options.keys, drive.STORED)
        drive.settle(system.pids)
        restart(system, setting)
        return tail.latencies_ms(system, bench.leader_first(system)[0], options.rate, seconds,
                                 lambda: wait_for_scans(system) if seconds == 0 else None)
    finally:
        system.stop()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in (("keys", 100000), ("rate", 2000), ("rounds", 3)):
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    during: list[float] = []
    without: list[float] = []
    for number in range(1, options.rounds + 1):
        scanned = measure("", options, 0)
        seconds = round(len(scanned) / options.rate)
        plain = measure(NO_SCANS, options, seconds)
        print(f"round {number}, {seconds} s: p99 {bench.percentile(scanned, 0.99):.2f} ms, "
              f"without a scan {bench.percentile(plain, 0.99):.2f} ms", flush=True)
        during, without = sorted(during + scanned), sorted(without + plain)
    for label, share in tail.QUANTILES.items():
        scan_ms, plain_ms = bench.percentile(during, share), bench.percentile(without, share)
        print(f"{label}: {scan_ms:.2f} ms, without a scan {plain_ms:.2f} ms, ratio {scan_ms / plain_ms:.2f}")


if __name__ == "__main__":
    main()
