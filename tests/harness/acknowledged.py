# SPDX-License-Identifier: Apache-2.0
"""
acknowledged.py: clients that put and read through all nodes of a cluster while something is done to the nodes, and what must
be true of every answer they got.

 1. Every acknowledged put is there afterwards, at the revision it was acknowledged with.
 2. A put whose outcome was unknown happened once (perhaps late) or not at all; one that was refused as "leader
    changed", "no leader" or "too many requests" did not happen.
 3. Nothing else happened: as many revisions as puts found, and the versions of each key count up.
 4. Reads never go back: neither for one client over all nodes, nor behind what was acknowledged to any client before the
    read began (each key has one writer, so this is linearizability).
 5. sqlite3 -readonly opens raft.db and kv.db of every node all the while, and no node minds.
"""
from __future__ import annotations

import glob
import os
import random
import subprocess
import threading
import time
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait

import grpc

from harness import cluster as e2e, rpc

WRITERS = 4
READERS = 3
WALKERS = 3  # threads that read the history
KEYS_PER_WRITER = 4
CALL_LIMIT_S = 3  # a frozen node does not answer; the outcome is then unknown
AVOIDED_CALLS = 50  # a client goes elsewhere for so many calls after one node let it down
PAUSE_S = 0.002  # between two calls of one client: the load is for order, not for heat
PROGRESS = 150  # acknowledged puts to wait for between two blows
REFUSED_FOR_SURE = ("etcdserver: leader changed", "etcdserver: no leader", "etcdserver: too many requests")


class Choice:
    """One client's choice of a node for each call: any, but not one that has just let it down."""

    def __init__(self, cluster: e2e.Cluster, seed: int) -> None:
        self.draw = random.Random(seed)
        self.clients = [rpc.Client(n.client_address, CALL_LIMIT_S, n.tls and n.tls.credentials()) for n in cluster]
        for client in self.clients:
            # Python's gRPC works on a connection only while a thread polls the channel. Calls that fail at once
            # never poll for long enough, so a channel whose server came back would stay broken for ever.
            client.channel.subscribe(lambda state: None, try_to_connect=True)
        self.avoided = [0] * len(self.clients)
        self.last = 0

    def client(self) -> rpc.Client:
        self.avoided = [max(0, left - 1) for left in self.avoided]
        good = [i for i, left in enumerate(self.avoided) if left == 0]
        self.last = self.draw.choice(good or range(len(self.clients)))
        return self.clients[self.last]

    def let_down(self) -> None:
        self.avoided[self.last] = AVOIDED_CALLS

    def close(self) -> None:
        for client in self.clients:
            client.close()


class Load:
    """What the clients did and were told. Each key has one writer; lists are appended by one thread."""

    def __init__(self, cluster: e2e.Cluster, prefix: str = "crash", inspects: bool = True) -> None:
        """inspects: whether rule 5 is checked, which keeps a processor busy."""
        self.cluster = cluster
        self.prefix = prefix
        self.stop = threading.Event()
        self.problems: list[str] = []
        self.keys = [f"{prefix}/{w}/{k}" for w in range(WRITERS) for k in range(KEYS_PER_WRITER)]
        self.attempts: dict[str, list[str]] = {key: [] for key in self.keys}  # value, in the order tried
        self.acknowledged: dict[str, list[tuple[int, str]]] = {key: [] for key in self.keys}  # (revision, value)
        self.refused: set[str] = set()  # values that certainly did not happen
        self.unknown: dict[str, int] = {}  # status and text of an unknown outcome -> how often
        self.failed_reads: dict[str, int] = {}
        self.newest = {key: 0 for key in self.keys}  # greatest acknowledged revision
        self.newest_of_all = 0
        self.reads = 0
        self.lock = threading.Lock()
        self.threads = [threading.Thread(target=self._guard, args=(self._write, i)) for i in range(WRITERS)]
        self.threads += [threading.Thread(target=self._guard, args=(self._read, i)) for i in range(READERS)]
        if inspects:
            self.threads.append(threading.Thread(target=self._guard, args=(self._inspect, 0)))
        self.inspections = 0
        self.inspections_missed: dict[str, int] = {}

    def start(self) -> None:
        for thread in self.threads:
            thread.start()

    def end(self) -> None:
        self.stop.set()
        for thread in self.threads:
            thread.join(e2e.LIMIT_S)
            if thread.is_alive():
                self.problems.append("a client hangs")

    def note(self, where: dict[str, int], problem: grpc.RpcError) -> None:
        with self.lock:
            said = f"{problem.code().name}: {problem.details()[:100]}"
            where[said] = where.get(said, 0) + 1

    def puts(self) -> int:
        return sum(len(v) for v in self.acknowledged.values())

    def check_history(self) -> int:
        """Walk every key back through its revisions, over all nodes in turn. Returns the number of puts found."""
        clients = [node.client for node in self.cluster]
        problems = []

        def walk(number: int, key: str) -> int:
            client = clients[number % len(clients)]
            history = []
            revision = 0
            while True:
                answer = client.range(key, revision=revision)
                if not answer.kvs:
                    break
                kv = answer.kvs[0]
                assert revision == 0 or kv.mod_revision <= revision, f"{key}: a read at {revision} returned revision {kv.mod_revision}"
                history.append((kv.mod_revision, kv.version, kv.value.decode(errors="backslashreplace"), kv.create_revision))
                revision = kv.mod_revision - 1
                if revision < 2:
                    break
            history.reverse()
            values = [v for _, _, v, _ in history]
            if len(set(values)) != len(values):
                problems.append(f"{key}: a put happened twice")
            if [v for _, v, _, _ in history] != list(range(1, len(history) + 1)):
                problems.append(f"{key}: versions do not count up: {history}")
            if len({c for _, _, _, c in history}) > 1:
                problems.append(f"{key}: more than one create_revision: {history}")
            # A put without an answer may happen late (its node was frozen), but never before one that was
            # acknowledged before it was tried.
            revision_of = {v: r for r, _, v, _ in history}
            acknowledged = {v for _, v in self.acknowledged[key]}
            strange = set(values) - set(self.attempts[key])
            if strange:
                problems.append(f"{key}: values that no client wrote: {strange}")
            newest = 0
            for value in self.attempts[key]:
                if revision_of.get(value, newest) < newest:
                    problems.append(f"{key}: {value} is older than what was acknowledged before it: {history}")
                if value in acknowledged:
                    newest = revision_of.get(value, newest)
            wrong = [v for v in values if v in self.refused]
            if wrong:
                problems.append(f"{key}: refused for sure, yet there: {wrong}")
            there = {(r, v) for r, _, v, _ in history}
            lost = [pair for pair in self.acknowledged[key] if pair not in there]
            if lost:
                problems.append(f"{key}: acknowledged and lost: {lost}")
            return len(history)

        with ThreadPoolExecutor(WALKERS) as pool:
            walks = {key: pool.submit(walk, number, key) for number, key in enumerate(self.keys)}
            assert not wait(walks.values(), 2 * e2e.LIMIT_S).not_done, "walking the history takes too long"
        problems += [f"{key}: {done.exception()!r}" for key, done in walks.items() if done.exception()]
        assert not problems, problems
        found = sum(done.result() for done in walks.values())
        assert self.puts() > 0, "no put was acknowledged, so the history proves nothing"
        assert found >= self.puts(), f"only {found} revisions were read for {self.puts()} acknowledged puts"
        return found

    def _guard(self, work: Callable[[int], None], number: int) -> None:
        try:
            work(number)
        except Exception as problem:  # pylint: disable=broad-except
            self.problems.append(f"{work.__name__} {number}: {problem!r}")

    def _write(self, number: int) -> None:
        choice = Choice(self.cluster, number)
        keys = [k for k in self.keys if k.startswith(f"{self.prefix}/{number}/")]
        count = 0
        last_revision = 0
        while not self.stop.wait(PAUSE_S):
            key = choice.draw.choice(keys)
            value = f"{number}-{count}"
            count += 1
            self.attempts[key].append(value)
            try:
                answer = choice.client().put(key, value)
            except grpc.RpcError as problem:
                choice.let_down()
                if problem.details() in REFUSED_FOR_SURE:
                    self.refused.add(value)
                else:
                    self.note(self.unknown, problem)
                continue
            revision = answer.header.revision
            if revision <= last_revision:
                self.problems.append(f"writer {number}: revision {revision} after {last_revision}")
            last_revision = revision
            self.acknowledged[key].append((revision, value))
            self.newest[key] = revision
            with self.lock:
                self.newest_of_all = max(self.newest_of_all, revision)
        choice.close()

    def _read(self, number: int) -> None:
        choice = Choice(self.cluster, 1000 + number)
        seen = {key: 0 for key in self.keys}
        seen_revision = 0
        while not self.stop.wait(PAUSE_S):
            key = choice.draw.choice(self.keys)
            least, least_of_all = self.newest[key], self.newest_of_all
            try:
                answer = choice.client().range(key)
            except grpc.RpcError as problem:
                choice.let_down()
                self.note(self.failed_reads, problem)
                continue
            self.reads += 1
            revision = answer.header.revision
            found = answer.kvs[0].mod_revision if answer.kvs else 0
            if revision < max(seen_revision, least_of_all):
                self.problems.append(f"reader {number}: header revision {revision} after seeing "
                                     f"{seen_revision}, with {least_of_all} acknowledged before")
            if found < max(seen[key], least):
                self.problems.append(f"reader {number}: {key} at revision {found} after seeing {seen[key]}, "
                                     f"with {least} acknowledged before")
            if answer.kvs and answer.kvs[0].value.decode() not in self.attempts[key]:
                self.problems.append(f"reader {number}: {key} has a value that no client wrote: {answer.kvs[0].value}")
            seen_revision = max(seen_revision, revision)
            seen[key] = max(seen[key], found)
        choice.close()

    def _inspect(self, _number: int) -> None:
        """A person who looks into the files again and again, with the stock sqlite3."""
        while not self.stop.is_set():
            for node in self.cluster:
                files = [os.path.join(node.data_dir, "raft.db")]
                files += glob.glob(os.path.join(node.data_dir, "group-*", "kv.db"))
                for path in files:
                    if not os.path.exists(path):
                        continue
                    pid = node.process.pid if node.alive() else None
                    done = subprocess.run(
                        ["sqlite3", "-readonly", "-cmd", ".timeout 20000", path,
                         "select count(*) from sqlite_schema; select * from status;"],
                        capture_output=True, text=True, timeout=e2e.LIMIT_S, check=False)
                    self.inspections += 1
                    if done.returncode == 0:
                        continue
                    said = f"{os.path.basename(path)}: {done.stderr.strip()}"
                    if pid is not None and node.alive() and node.process.pid == pid:
                        self.problems.append(f"sqlite3 on running {node.name}: {said}")
                    else:
                        self.inspections_missed[said] = self.inspections_missed.get(said, 0) + 1


class AcknowledgedTest(unittest.TestCase):
    """A test class with a cluster, whose tests run a Load."""

    cluster: e2e.Cluster

    def progress(self, load: Load, what: str) -> None:
        goal = load.puts() + PROGRESS
        before = dict(load.unknown), dict(load.failed_reads), len(load.refused)
        try:
            e2e.wait_until(lambda: load.problems or load.puts() >= goal, f"puts go on: {what}", every_s=0.05)
        except AssertionError:
            e2e.say(f"stuck; before: {before}; now: {load.unknown}, {load.failed_reads}, {len(load.refused)}")
            for node in self.cluster.running():
                e2e.say(f"{node.name}: {node.client.status()}")
            raise
        self.assertEqual(load.problems, [], what)
        e2e.say(f"    {what}: {load.puts()} puts acknowledged, {load.reads} reads, {load.inspections} looks inside")

    def check_history(self, load: Load) -> None:
        newest_revision = self.cluster.wait_equal_revision()
        began = time.monotonic()
        found = load.check_history()
        self.assertGreater(load.reads, 0, "no linearizable read has succeeded")
        self.assertEqual(found, newest_revision - 1, "one revision for each put found, none beside them")
        e2e.say(f"    {found} revisions of {len(load.keys)} keys checked in {time.monotonic() - began:.1f} s")

    def full_ranges(self) -> dict[str, tuple[int, list[bytes]]]:
        self.cluster.wait_equal_revision()
        everything = {}
        for node in self.cluster:
            answer = node.client.range(b"\0", b"\0", serializable=True)
            everything[node.name] = (answer.header.revision, [kv.SerializeToString() for kv in answer.kvs])
        return everything
