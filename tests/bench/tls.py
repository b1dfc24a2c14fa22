#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""
tls.py: what TLS costs. Three nodes of holdfast with TLS, of etcd with the same certificates, and of holdfast without TLS, in turn.

    tests/bench/tls.py [--etcd PROGRAM] [--rounds N] [--seconds S]
"""
from __future__ import annotations

import argparse
import contextlib
import datetime
import json
import os
import resource
import socket
import ssl
import statistics
import subprocess
import time
from collections.abc import Iterator

import bench
from harness import cluster as e2e, secured

OURS, ETCD, PLAIN = SYSTEMS = ("holdfast", "etcd", "holdfast without TLS")
ELECTION_MS = 5000  # so that the leader stays on a busy machine
IDLE_CONNECTIONS = 400
HTTP2_GREETING = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes([0, 0, 0, 4, 0, 0, 0, 0, 0])
HTTP2_SETTINGS_ACK = bytes([0, 0, 0, 4, 1, 0, 0, 0, 0])
Figures = dict[str, float]


def start_etcd(cluster: secured.Cluster, node: e2e.Node, program: str) -> None:
    files = cluster.files(node)
    words = [program, "--name", node.name, "--data-dir", node.data_dir, "--logger=zap", "--log-level=error",
             f"--election-timeout={ELECTION_MS}", "--initial-cluster", ",".join(f"{n.name}=https://{n.peer_address}" for n in cluster)]
    words += [f"--{name}-client-urls=https://{node.client_address}" for name in ("listen", "advertise")]
    words += [f"--{name}-peer-urls=https://{node.peer_address}" for name in ("listen", "initial-advertise")]
    for port in ("--", "--peer-"):
        words += [f"{port}cert-file={files.cert}", f"{port}key-file={files.key}", f"{port}trusted-ca-file={files.ca}",
                  f"{port}client-cert-auth"]
    with open(node.log_path, "wb") as log:
        node.process = e2e.start_process(words, stdout=log, stderr=subprocess.STDOUT)


def connect(node: e2e.Node, context: ssl.SSLContext, session: ssl.SSLSession | None = None) -> socket.socket:
    if node.tls:
        return secured.connect(node.client_address, context, session)
    return socket.create_connection(("127.0.0.1", node.client_port), e2e.LIMIT_S)


def memory(node: e2e.Node, context: ssl.SSLContext) -> Figures:
    context.set_alpn_protocols(["h2"])
    before = bench.resident_mib([node.pid])
    with contextlib.ExitStack() as connections:
        for _ in range(IDLE_CONNECTIONS):
            connection = connections.enter_context(connect(node, context))
            connection.sendall(HTTP2_GREETING)
            assert connection.recv(1000)[3] == 4, "the server's first frame is SETTINGS"
            connection.sendall(HTTP2_SETTINGS_ACK)
        return {"idle connection: KiB": (bench.resident_mib([node.pid]) - before) * 1024 / IDLE_CONNECTIONS}


def handshakes(node: e2e.Node, context: ssl.SSLContext, kind: str, seconds: int) -> Figures:
    count, session = 0, None
    before, end = bench.processor_s([node.pid]), time.monotonic() + seconds
    while time.monotonic() < end:
        with connect(node, context, session) as connection:
            assert secured.get(connection, "/version")[0] == 200
            if kind == "resumed" and isinstance(connection, ssl.SSLSocket):
                assert connection.session_reused == (count > 0)
                session = connection.session
        count += 1
    return {f"{kind} handshakes: per second": count / seconds,
            f"{kind} handshakes: processor us": (bench.processor_s([node.pid]) - before) / count * 1e6}


def calls(cluster: secured.Cluster, node: e2e.Node, kind: str, connections: int, seconds: int) -> Figures:
    def run(*options: str) -> tuple[Figures, float]:
        before = bench.processor_s(n.pid for n in cluster)
        said = secured.must(e2e.HOLDFASTCTL, "-e", node.client_address, *(node.tls.options if node.tls else []), "bench", kind,
                            f"--connections={connections}", "--streams=10", "--key-count=1000", "-o", "json", *options)
        return json.loads(said), bench.processor_s(n.pid for n in cluster) - before

    _, connecting_s = run("--requests=1")
    said, spent_s = run(f"--duration={seconds}s", "--warm-up=500ms")
    return {f"{kind} {connections} x 10: per second": said["per_second"],
            f"{kind} {connections} x 10: processor us": (spent_s - connecting_s) / said["all"] * 1e6}


@contextlib.contextmanager
def running(system: str, etcd: str) -> Iterator[secured.Cluster]:
    with contextlib.closing(secured.Cluster(3, election_timeout_ms=ELECTION_MS, heartbeat_ms=100, raft="disk_stall_ms = 0;")) as cluster:
        for node in cluster:
            if system == PLAIN:
                cluster.configure(node, "off", "off")
            if system == ETCD:
                start_etcd(cluster, node, etcd)
            else:
                node.start()
        cluster.wait_healthy()
        yield cluster


def measure(system: str, arguments: argparse.Namespace) -> Figures:
    with running(system, arguments.etcd) as cluster:
        leader = cluster.leader()
        figures = memory(leader, cluster.root.context())
        for kind in ("full", "resumed"):
            figures |= handshakes(leader, cluster.root.context(), kind, arguments.seconds)
        for kind in ("put", "get"):
            for connections in (10, 100):
                figures |= calls(cluster, cluster.leader(), kind, connections, arguments.seconds)
        return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--etcd", default="etcd")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=int, default=3)
    arguments = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    load = os.getloadavg()[0]
    rounds: dict[str, list[Figures]] = {system: [] for system in SYSTEMS}
    for turn in range(arguments.rounds):
        for system in SYSTEMS[turn % 3:] + SYSTEMS[:turn % 3]:
            e2e.say(f"round {turn + 1}: {system}")
            rounds[system].append(measure(system, arguments))
    text = (f"\n{datetime.date.today()}, etcd {secured.must(arguments.etcd, '--version').split()[2]}, {ssl.OPENSSL_VERSION}. "
            f"Medians of {arguments.rounds} rounds of {arguments.seconds} s.\nNodes and load share {os.cpu_count()} processors. "
            f"The load average from other work was {load:.1f} at the start.\n\n"
            "| | holdfast | etcd | ratio | holdfast without TLS | ratio |\n|---|--:|--:|--:|--:|--:|\n")
    for name in rounds[OURS][0]:
        ours, etcd, plain = (statistics.median(figures[name] for figures in rounds[system]) for system in SYSTEMS)
        form = ",.0f" if ours >= 100 else ",.1f"
        text += f"| {name} | {ours:{form}} | {etcd:{form}} | {ours / etcd:.2f} | {plain:{form}} | {ours / plain:.2f} |\n"
    print(text)


if __name__ == "__main__":
    main()
