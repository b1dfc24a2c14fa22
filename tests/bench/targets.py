#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""targets.py: puts, reads and the requests of Kubernetes, beside etcd and nghttpd, with a target for each ratio."""
from __future__ import annotations

import argparse
import os
import random
import shutil
import socket
import tempfile
import time
from collections.abc import Generator

import bench
import drive
from comparison import SYSTEMS, TARGET_COLUMNS, Comparison, Figures, number, table, target

# request, (connections, streams on each), the system to compare with, least ratio of the rates
TARGETS = (("serializable read", (10, 10), "nghttpd", 0.9), ("serializable read", (100, 10), "nghttpd", 0.9),
           ("linearizable read", (10, 10), "etcd", 6), ("linearizable read", (100, 10), "etcd", 7),
           ("put", (1, 1), "etcd", 2), ("put", (10, 10), "etcd", 5), ("put", (100, 10), "etcd", 6))
STEPS = ("create", "update", "list", "cold list", "delete")
TIME_MOST, PROCESSOR_MOST = 0.3, 0.25
PREFIX = b"/registry/pods/"
OBJECTS_AT_ONCE = 32
LISTS = 10
COLD_S = 12  # an idle node of holdfast has emptied its caches by then


class Nghttpd(bench.System):
    """Answers the same request with a file of one byte: the cost of HTTP/2 alone."""

    name = "nghttpd"

    def __init__(self) -> None:
        self.directory, port = tempfile.mkdtemp(prefix="holdfast-bench-"), bench.e2e.free_port()
        os.mkdir(self.directory + os.path.dirname(bench.RANGE))
        with open(self.directory + bench.RANGE, "wb") as file:
            file.write(b"x")
        program = shutil.which("nghttpd") or "/usr/sbin/nghttpd"
        self.process = bench.e2e.start_process([program, "--no-tls", "-a", "127.0.0.1", "-d", self.directory, str(port)])
        self.addresses, self.pids = [f"127.0.0.1:{port}"], [self.process.pid]
        bench.e2e.wait_until(lambda: socket.create_connection(("127.0.0.1", port)), "nghttpd listens").close()

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.directory)


def name_of(request: str, shape: tuple[int, int]) -> str:
    return f"{request}, {shape[0]}x{shape[1]}"


def one_key(system: bench.System, options: argparse.Namespace) -> Figures:
    types, is_store = bench.rpc.proto("rpc"), not isinstance(system, Nghttpd)
    bodies = {"put": types.PutRequest(key=bench.KEY, value=bench.VALUE).SerializeToString(),
              "linearizable read": types.RangeRequest(key=bench.KEY).SerializeToString(),
              "serializable read": types.RangeRequest(key=bench.KEY, serializable=True).SerializeToString()}
    addresses = bench.leader_first(system) if is_store else system.addresses
    if is_store:
        bench.check_real_answers(addresses, *bodies.values())
    for request, shape, beside, _ in TARGETS:
        if is_store or beside == system.name:
            path, size = bench.PUT if request == "put" else bench.RANGE, 0 if is_store else 1
            got = drive.repeat(system, addresses[0], path, bodies[request], shape, options.seconds, size)
            yield name_of(request, shape), got.per_second
            yield name_of(request, shape) + ", processor us", got.servers_us
            yield name_of(request, shape) + ", h2load us", got.load_us


def objects(system: bench.System, options: argparse.Namespace) -> Figures:
    """Each write is a transaction that compares the revision of its key. Encoding and decoding are not timed."""
    types, address, draw = bench.rpc.proto("rpc"), bench.leader_first(system)[0], random.Random(1)
    keys = [drive.key(n, PREFIX) for n in draw.sample(range(options.objects), options.objects)]

    def timed(step: str, path: str, requests: list[bytes], at_once: int) -> Generator[tuple[str, float], None, list[bytes]]:
        before, began = bench.processor_s(system.pids), time.monotonic()
        answers = list(drive.call_all(address, path, requests, at_once))
        yield f"{step}, ms", (time.monotonic() - began) * 1000
        if path == drive.TXN:
            drive.settle(system, drive.BEHIND_S)
        yield f"{step}, processor ms", (bench.processor_s(system.pids) - before) * 1000
        return answers

    revisions = [0] * len(keys)
    for step in STEPS:
        if step == "cold list":
            time.sleep(COLD_S)
        if step.endswith("list"):
            everything = types.RangeRequest(key=PREFIX, range_end=bench.rpc.prefix_end(PREFIX)).SerializeToString()
            answers = yield from timed(step, bench.RANGE, [everything] * (LISTS if step == "list" else 1), 1)
            drive.expect(len(types.RangeResponse.FromString(answers[-1]).kvs) == len(keys), "the list lacks objects")
            continue
        value = draw.randbytes(1024)
        requests = [types.TxnRequest(
            compare=[{"key": key, "target": "MOD", "mod_revision": revision}],
            success=[{"request_delete_range": {"key": key}} if step == "delete" else {"request_put": {"key": key, "value": value}}],
            failure=[{"request_range": {"key": key}}]).SerializeToString() for key, revision in zip(keys, revisions)]
        answers = yield from timed(step, drive.TXN, requests, OBJECTS_AT_ONCE)
        decoded = [types.TxnResponse.FromString(answer) for answer in answers]
        drive.expect(all(answer.succeeded for answer in decoded), f"{step}: a comparison failed")
        revisions = [answer.header.revision for answer in decoded]


def main() -> None:
    run = Comparison("targets", __doc__, ("one-key", "objects"), seconds=(4, 1, "of each load"), objects=(10000, 2000, "of 1 KiB"))
    run.run("one-key", one_key, (Nghttpd, *SYSTEMS))
    run.run("objects", objects)
    rates, costs = [], []
    for request, shape, beside, least in TARGETS:
        name = name_of(request, shape)
        rates.append(target(f"{name}, beside {beside}", run.median("holdfast", name), run.median(beside, name), least))
        ours, etcd = run.both(name + ", processor us")
        load_us = run.median("holdfast", name + ", h2load us")
        left_us = os.cpu_count() * 1e6 / (least * run.median(beside, name)) - load_us
        costs.append([name, *map(number, (ours, etcd, ours / etcd, run.median("nghttpd", name + ", processor us"), load_us, left_us))])
    run.report(table(("requests per second", *TARGET_COLUMNS), rates),
               table(("processor us per request, all nodes", "holdfast", "etcd", "ratio", "nghttpd", "h2load", "budget"), costs),
               table((f"{run.options.objects:,} objects, beside etcd", *TARGET_COLUMNS),
                     [target(f"{step}, {unit}", *run.both(f"{step}, {unit}"), most=most)
                      for unit, most in (("ms", TIME_MOST), ("processor ms", PROCESSOR_MOST)) for step in STEPS]))


if __name__ == "__main__":
    main()
