#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
rights.py: what authentication and the audit log add to the processor time of three nodes, for each put and read.

    tests/bench/rights.py [ROUNDS]

All clusters run side by side, and get the same load in turn: 10 connections with 10 streams at the leader. The user has one role
with ten permissions. Each ratio is the median of the rounds, with its quartiles.
"""
from __future__ import annotations

import os
import statistics
import sys

import bench

from harness import cluster as e2e, users

REQUESTS = 10000
PARTITIONS = 'partitions = ({ name = "low"; to = "b"; }, { name = "high"; from = "b"; });'
LOADS = ("put", "linearizable read", "serializable read")


class Setup:
    """A cluster. One with a `base` has authentication on, and is compared with that."""

    def __init__(self, name: str, base: Setup | None = None, extra: str = "", audit: bool = False) -> None:
        self.name, self.base, self.token = name, base, ""
        self.spent_us: dict[str, list[float]] = {load: [] for load in LOADS}
        self.cluster = e2e.Cluster(3, election_timeout_ms=3000, heartbeat_ms=300, extra=extra)
        for node in self.cluster:
            path = os.path.join(self.cluster.directory, node.name + ".audit")
            node.write_config(extra="auth = { token_ttl_s = 86400; " + (f'audit_log = "{path}"; ' if audit else "") + "};")
        self.cluster.start()
        if base is not None:
            root = users.User(self.cluster.leader().client_address).enable()
            root.add("bench")
            for i in range(9):
                root.grant("bench", f"a{i}/")
            self.token = root.log_in("bench").token
            root.close()

    def measure(self, load: str) -> None:
        address = self.cluster.leader().client_address
        client = users.User(address, self.token)
        client.put(bench.KEY, bench.VALUE)
        version = client.range(bench.KEY).kvs[0].version
        puts = load == "put"
        request = (client.rpc.PutRequest(key=bench.KEY, value=bench.VALUE) if puts else
                   client.rpc.RangeRequest(key=bench.KEY, serializable=load == "serializable read")).SerializeToString()
        body = os.path.join(self.cluster.directory, "body")
        with open(body, "wb") as file:
            file.write(b"\0" + len(request).to_bytes(4, "big") + request)
        before = self.processor_us()
        code, out, err = e2e.run(["h2load", "-n", str(REQUESTS), "-c", "10", "-m", "10", "-d", body, "-H", "content-type: application/grpc",
                                  *(["-H", "token: " + self.token] if self.token else []),
                                  f"http://{address}{bench.PUT if puts else bench.RANGE}"], timeout_s=600)
        self.spent_us[load].append((self.processor_us() - before) / REQUESTS)
        # h2load sees only HTTP statuses, and would count a refused call as a success.
        assert code == 0, err
        if puts:
            assert client.range(bench.KEY).kvs[0].version == version + REQUESTS, out
        else:
            assert int(out.split(") data")[0].rpartition("(")[2]) > REQUESTS * len(bench.VALUE), out
        client.close()

    def processor_us(self) -> float:
        """From schedstat, because the ticks of /proc/PID/stat are too coarse."""
        total_ns = 0
        for node in self.cluster:
            for thread in os.scandir(f"/proc/{node.pid}/task"):
                with open(thread.path + "/schedstat", encoding="ascii") as file:
                    total_ns += int(file.read().split()[0])
        return total_ns / 1000

    def cell(self, load: str) -> str:
        if self.base is None:
            return f"{statistics.median(self.spent_us[load]):.1f} µs"
        low, middle, high = statistics.quantiles([own / base for own, base in zip(self.spent_us[load], self.base.spent_us[load])])
        return f"× {middle:.2f} ({low:.2f} to {high:.2f})"


def main() -> None:
    one, two = Setup("one group"), Setup("two partitions", extra=PARTITIONS)
    setups = [one, Setup("with users", one), Setup("with users and audit log", one, audit=True), two, Setup("with users", two, PARTITIONS)]
    for load in LOADS:
        for turn in range(int(sys.argv[1]) if len(sys.argv) > 1 else 11):
            for setup in setups[::-1] if turn % 2 else setups:
                setup.measure(load)
    print("| | " + " | ".join(LOADS) + " |\n|---|--:|--:|--:|")
    for setup in setups:
        print(f"| {setup.name} | " + " | ".join(setup.cell(load) for load in LOADS) + " |")


if __name__ == "__main__":
    try:
        main()
    finally:
        e2e.close_all()
