# SPDX-License-Identifier: Apache-2.0
"""
acknowledged.py: the writer for tests that need continuous writes, and what must be true of every response that it got.

    with acknowledged.writing(node, Writer(cluster, 0, "load/")):  ...  # checks rules 1 to 3 at the end

 1. Every acknowledged write is stored afterwards, at the revision of its response.
 2. A write whose outcome was unknown happened once (perhaps late) or not at all, and a transaction as a whole. One that was
    rejected with "leader changed", "no leader" or "too many requests" did not happen.
 3. Nothing else happened to the writer's keys: their values are its own, and their versions count up.

Load adds readers to several writers:

 4. Reads never go back: neither for one client over all nodes, nor behind what was acknowledged to any client before the
    read began (each key has one writer, so this is linearizability).
 5. sqlite3 -readonly opens raft.db and kv.db of every node all the while, and no node minds.
"""
from __future__ import annotations

import collections
import contextlib
import dataclasses
import glob
import itertools
import os
import random
import subprocess
import threading
import time
import unittest
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from harness import cluster as e2e, rpc

import grpc

WRITERS = 4
READERS = 3
KEYS_PER_WRITER = 4
CALL_LIMIT_S = 3  # a frozen node does not answer; the outcome is then unknown
AVOIDED_CALLS = 50  # a client goes elsewhere for so many calls after one node let it down
PAUSE_S = 0.002  # between two calls of one client: the load is for order, not for heat
PROGRESS = 150  # acknowledged puts to wait for between two faults
REFUSED_FOR_SURE = ("etcdserver: leader changed", "etcdserver: no leader", "etcdserver: too many requests")


class Route:
    """Chooses the connection for each request. This one always uses the same, and its subclasses change nodes."""

    def __init__(self, connection: rpc.Client | None) -> None:
        self.connection = connection

    def client(self) -> rpc.Client:
        return self.connection

    def failed(self, _error: grpc.RpcError) -> None:
        """The last request has failed."""

    def close(self) -> None:
        if self.connection is not None:
            self.connection.close()
            self.connection = None


class Failover(Route):
    """Stays with a node until a request fails, and then connects to the next one."""

    def __init__(self, nodes: Iterable[e2e.Node], first: int, connect: Callable[[str], rpc.Client]) -> None:
        super().__init__(None)
        self.addresses = [node.client_address for node in nodes]
        self.at, self.connect = first, connect

    def client(self) -> rpc.Client:
        if self.connection is None:
            addresses = self.addresses  # the test may replace the list
            self.connection = self.connect(addresses[self.at % len(addresses)])
        return self.connection

    def failed(self, _error: grpc.RpcError) -> None:
        self.close()
        self.at += 1


class Choice(Route):
    """A random node for each request, but not one at which a request has just failed."""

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

    def failed(self, _error: grpc.RpcError) -> None:
        self.avoided[self.last] = AVOIDED_CALLS

    def close(self) -> None:
        for client in self.clients:
            client.close()


@dataclasses.dataclass
class Write:
    """One attempt. It has neither a header nor an error while it is in flight."""

    keys: list[bytes]
    value: bytes  # no other write has the same
    header: Any = None
    acknowledged_at: float = 0.0
    error: str | None = None


class Writer(threading.Thread):
    """
    Writes until end(), one request at a time, and never retries.

    via          a Route, or the nodes of a Failover, which uses `connect`
    number       is part of the keys, so writers with the same prefix need different ones
    prefixes     one string for Put requests, or a list for transactions that put a key under each prefix
    keys         overwrite so many keys in random order; 0: each write has new keys
    value_bytes  the size to which values are padded
    """

    def __init__(self, via: Route | Iterable[e2e.Node], number: int, prefixes: str | Sequence[str], pause_s: float = 0.03,
                 connect: Callable[[str], rpc.Client] = rpc.Client, *, keys: int = 0, value_bytes: int = 0) -> None:
        super().__init__(daemon=True)
        self.route = via if isinstance(via, Route) else Failover(via, number, connect)
        self.uses_txn = not isinstance(prefixes, str)
        self.prefixes = [f"{prefix}{number}-" for prefix in ([prefixes] if isinstance(prefixes, str) else prefixes)]
        self.number, self.pause_s, self.key_count, self.value_bytes = number, pause_s, keys, value_bytes
        self.ended = threading.Event()
        self.acknowledged: list[Write] = []
        self.errors: list[str] = []
        self.writes: dict[bytes, dict[bytes, Write]] = collections.defaultdict(dict)  # by key and value, in the order tried
        self.newest: dict[bytes, int] = {}  # the acknowledged revision of each key

    def keys(self, index: int) -> list[bytes]:
        return [f"{prefix}{index}".encode() for prefix in self.prefixes]

    def send(self, client: rpc.Client, write: Write) -> Any:
        if not self.uses_txn:
            return client.put(write.keys[0], write.value)
        puts = [{"request_put": {"key": key, "value": write.value}} for key in write.keys]
        return client.call("/etcdserverpb.KV/Txn", client.rpc.TxnRequest(success=puts), client.rpc.TxnResponse)

    def attempt(self, index: int, count: int) -> None:
        write = Write(self.keys(index), f"{self.number}-{count}".encode().ljust(self.value_bytes, b"v"))
        for key in write.keys:
            self.writes[key][write.value] = write
        try:
            write.header = self.send(self.route.client(), write).header
        except grpc.RpcError as error:
            write.error = error.details()
            self.errors.append(write.error)
            self.route.failed(error)
            return
        write.acknowledged_at = time.monotonic()
        self.newest.update(dict.fromkeys(write.keys, write.header.revision))
        self.acknowledged.append(write)

    def run(self) -> None:
        draw = random.Random(self.number)
        with contextlib.closing(self.route):
            for count in itertools.count():
                if self.ended.wait(self.pause_s):
                    return
                self.attempt(draw.randrange(self.key_count) if self.key_count else count, count)

    def end(self) -> None:
        self.ended.set()
        self.join(2 * e2e.LIMIT_S)
        assert not self.is_alive(), f"the writer of {self.prefixes} hangs"

    def wait_for_more(self, count: int = 3) -> list[Write]:
        """Waits for so many more acknowledged writes, and returns them."""
        before = len(self.acknowledged)
        e2e.wait_until(lambda: len(self.acknowledged) >= before + count, f"writes to {self.prefixes} go on")
        return self.acknowledged[before:]

    def revision(self) -> int:
        """Of the last acknowledged write."""
        return self.acknowledged[-1].header.revision if self.acknowledged else 0

    def longest_gap_s(self, began: float | None = None, ended: float | None = None) -> float:
        """The longest time without an acknowledgement; by default between the first and the last one."""
        times = [write.acknowledged_at for write in self.acknowledged]
        began, ended = began or times[0], ended or times[-1]
        return max(b - a for a, b in itertools.pairwise([began, *(t for t in times if began < t < ended), ended]))

    def history(self, client: rpc.Client, newest: Any) -> list[Any]:
        """All versions of a key, oldest first. A key that is written once needs no old revision, so compaction may run."""
        found = [newest]
        while self.key_count and (revision := found[-1].mod_revision - 1) > 1:
            older = e2e.wait_until(lambda: client.range(newest.key, revision=revision), f"revision {revision} is read").kvs
            if not older:
                break
            assert older[0].mod_revision <= revision, f"{newest.key}: a read at {revision} returned {older[0].mod_revision}"
            found.append(older[0])
        return found[::-1]

    def check_key(self, key: bytes, history: list[Any]) -> None:
        writes, revision_of = self.writes[key], {kv.value: kv.mod_revision for kv in history}
        assert revision_of.keys() <= writes.keys(), f"{key!r}: values that no client wrote: {revision_of.keys() - writes.keys()}"
        assert len(revision_of) == len(history), f"{key!r}: a put happened twice"
        assert [kv.version for kv in history] == list(range(1, len(history) + 1)), f"{key!r}: versions do not count up: {history}"
        assert len({kv.create_revision for kv in history}) <= 1, f"{key!r}: more than one create_revision: {history}"
        floor = 0
        for write in writes.values():
            revision, what = revision_of.get(write.value), f"{key!r} = {write.value[:20]!r}"
            # A write without a response may happen late (its node was frozen), but not before one that was acknowledged earlier.
            assert revision is None or revision > floor, f"{what} is older than what was acknowledged before it"
            assert revision is None or write.error not in REFUSED_FOR_SURE, f"{what} was rejected, yet is there: {write.error}"
            if write.header is not None:
                floor = write.header.revision
                assert revision == floor, f"{what} (revision {floor}, found: {revision}) was acknowledged and lost"

    def check(self, *clients: rpc.Client) -> int:
        """Checks rules 1 to 3 after end(), reading through the clients in turn. Returns the number of key versions found."""
        revisions = [write.header.revision for write in self.acknowledged]
        assert revisions, f"no write to {self.prefixes} was acknowledged, so the history proves nothing"
        assert revisions == sorted(set(revisions)), f"the revisions of the writes to {self.prefixes} do not rise"
        stored = [kv for prefix in self.prefixes for kv in e2e.wait_until(lambda: clients[0].prefix(prefix), f"{prefix} is read").kvs]
        histories = {kv.key: self.history(client, kv) for kv, client in zip(stored, itertools.cycle(clients))}
        for key in self.writes.keys() | histories.keys():
            self.check_key(key, histories.get(key, []))
        revision_of = {(kv.key, kv.value): kv.mod_revision for history in histories.values() for kv in history}
        for key, value in revision_of:
            found = {other: revision_of.get((other, value)) for other in self.writes[key][value].keys}
            assert len(set(found.values())) == 1, f"a part of a transaction: {found}"
        return len(revision_of)


@contextlib.contextmanager
def writing(node: e2e.Node, *writers: Writer) -> Iterator[Writer]:
    """Runs the writers during the block, which gets the first one. Then checks what they wrote, by reading at the node."""
    with contextlib.ExitStack() as stack:
        for writer in writers:
            writer.start()
            stack.callback(writer.end)
        for writer in writers:
            writer.wait_for_more()
        yield writers[0]
    for writer in writers:
        writer.check(node.client)


class Load:
    """Writers and readers that use all nodes of a cluster."""

    def __init__(self, cluster: e2e.Cluster, prefix: str = "crash", inspects: bool = True) -> None:
        """inspects: whether rule 5 is checked, which keeps a core busy."""
        self.cluster = cluster
        self.stop = threading.Event()
        self.problems: list[str] = []
        self.writers = [Writer(Choice(cluster, i), i, f"{prefix}/", PAUSE_S, keys=KEYS_PER_WRITER) for i in range(WRITERS)]
        self.failed_reads: list[str] = []
        self.reads = 0
        self.threads = [threading.Thread(target=self._guard, args=(self._read, i)) for i in range(READERS)]
        if inspects:
            self.threads.append(threading.Thread(target=self._guard, args=(self._inspect, 0)))
        self.inspections = 0
        self.inspections_missed: dict[str, int] = {}

    def start(self) -> None:
        for thread in (*self.writers, *self.threads):
            thread.start()

    def end(self) -> None:
        self.stop.set()
        for writer in self.writers:
            writer.end()
        for thread in self.threads:
            thread.join(e2e.LIMIT_S)
            if thread.is_alive():
                self.problems.append("a client hangs")

    def puts(self) -> int:
        return sum(len(writer.acknowledged) for writer in self.writers)

    def failures(self) -> str:
        puts = collections.Counter(error[:100] for writer in self.writers for error in writer.errors)
        return f"failed puts: {dict(puts)}; failed reads: {dict(collections.Counter(self.failed_reads))}"

    def check_history(self) -> int:
        """Checks all writers, reading at all nodes. Returns the number of puts found."""
        clients = [node.client for node in self.cluster]
        with ThreadPoolExecutor(WRITERS) as pool:
            return sum(pool.map(lambda w: w.check(*clients[w.number:], *clients[:w.number]), self.writers))

    def _guard(self, work: Callable[[int], None], number: int) -> None:
        try:
            work(number)
        except Exception as problem:  # pylint: disable=broad-except
            self.problems.append(f"{work.__name__} {number}: {problem!r}")

    def _read(self, number: int) -> None:
        choice = Choice(self.cluster, 1000 + number)
        seen: collections.Counter[bytes] = collections.Counter()
        seen_revision = 0
        while not self.stop.wait(PAUSE_S):
            writer = choice.draw.choice(self.writers)
            [key] = writer.keys(choice.draw.randrange(KEYS_PER_WRITER))
            least, least_of_all = writer.newest.get(key, 0), max(w.revision() for w in self.writers)
            try:
                answer = choice.client().range(key)
            except grpc.RpcError as error:
                choice.failed(error)
                self.failed_reads.append(error.details()[:100])
                continue
            self.reads += 1
            revision = answer.header.revision
            found = answer.kvs[0].mod_revision if answer.kvs else 0
            if revision < max(seen_revision, least_of_all):
                self.problems.append(f"reader {number}: header revision {revision} after seeing "
                                     f"{seen_revision}, with {least_of_all} acknowledged before")
            if found < max(seen[key], least):
                self.problems.append(f"reader {number}: {key!r} at revision {found} after seeing {seen[key]}, "
                                     f"with {least} acknowledged before")
            if answer.kvs and answer.kvs[0].value not in writer.writes[key]:
                self.problems.append(f"reader {number}: {key!r} has a value that no client wrote: {answer.kvs[0].value}")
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
        before = load.failures()
        try:
            e2e.wait_until(lambda: load.problems or load.puts() >= goal, f"puts go on: {what}", every_s=0.05)
        except AssertionError:
            e2e.say(f"stuck; before: {before}; now: {load.failures()}")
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
        e2e.say(f"    {found} revisions checked in {time.monotonic() - began:.1f} s")

    def full_ranges(self) -> dict[str, tuple[int, list[bytes]]]:
        self.cluster.wait_equal_revision()
        everything = {}
        for node in self.cluster:
            answer = node.client.range(b"\0", b"\0", serializable=True)
            everything[node.name] = (answer.header.revision, [kv.SerializeToString() for kv in answer.kvs])
        return everything
