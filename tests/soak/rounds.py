# SPDX-License-Identifier: Apache-2.0
"""
rounds.py: one cluster of real processes, which lives through rounds of load and faults. It has five nodes, TLS and four partitions.

In a round, clients write, read and watch new keys while each kind of fault happens once. Then their answers are checked by the
rules of acknowledged.py, groups.py and promises.py, the members are compared, and all keys are deleted. The next round compacts
that history. So neither the cluster nor this process has a reason to grow.

The nodes in STEADY are never killed or restarted before the end, because a new process would hide a leak.
"""
from __future__ import annotations

import collections
import contextlib
import os
import random
import shutil
import signal
import subprocess
import threading
from collections.abc import Callable
from typing import Any

from harness import acknowledged, cluster as e2e, groups
import leaks
from harness import promises, secured, uncaught, users, weather

NODES = 5
STEADY = ("n1", "n4")  # n1 has a replica of partition b, and n4 relays its calls
# Caches and the log are small, so that they are full after the first rounds.
RAFT = "log_keep_bytes = 1048576; cache_bytes_max = 1048576;"
SETTINGS = groups.FOUR + """
kv = { cache_bytes_max = 1048576; key_cache_bytes_max = 262144; };
watch = { ring_bytes_max = 262144; };
store = { reserve_bytes = 1048576; scan_interval_s = 5; };
"""
ALL_KEYS = (b"\0", b"\0")
# The keys of a transaction are in these places. The watchers get only those keys, because each of them is written once.
TRANSACTIONS = (["b/1/"], ["a/", "b/2/"], ["b/1/", "b/2/"], ["c/", "d/"])
WATCHED = [(b"a/txn", b"a/txo"), (b"b/1/txn", b"b/2/txo"), (b"c/txn", b"d/txo")]
BULK_KEYS, BULK_VALUE = 48, b"v" * 65536  # three times log_keep_bytes
FAULT_S = (0.2, 4.0)  # shorter and longer than an election
PROGRESS = 30  # acknowledged puts between two faults
CALL_LIMIT_S = 3
LOG_BYTES_MAX = 4 << 20
FULL_LOAD = ("--key-count", "2000", "--value-size", "2048", "--connections", "5", "--streams", "50", "--duration", "600s")
FULL_LOAD_PUTS, FULL_LOAD_COMPACTIONS = 5000, 6  # puts between two compactions, at least
UNFLUSHED_KIB = 128 << 10
BAD_EVENTS = ("members differ", "is damaged", "log damaged", "files were put back", "database error", "has lost writes")


class Rounds:
    """A failed check raises an exception. The cluster is then of no more use."""

    def __init__(self, seed: int, ended: threading.Event) -> None:
        """ended: once it is set, the round causes no more faults and goes on to its checks."""
        self.draw = random.Random(seed)
        self.ended = ended
        self.number = 0
        self.doing = "the start"
        self.operations: collections.Counter[str] = collections.Counter()
        self.faults: collections.Counter[str] = collections.Counter()
        self.samples: dict[str, list[leaks.Sample]] = {name: [] for name in STEADY}
        self.kinds: dict[str, Callable[[], None]] = {
            "kill -9": self.kill, "restart": self.restart, "freeze": self.freeze, "lagging node": self.lag,
            "split, move and merge": self.repartition}
        self.no_weather = weather.why_not()
        self.cluster: Any = None
        self.log_read: dict[str, int] = {}  # by node: the bytes of its log that have been checked

    def start(self) -> None:
        if self.no_weather:
            self.cluster = secured.Cluster(NODES, election_timeout_ms=1000, heartbeat_ms=100, extra=SETTINGS)
        else:
            self.cluster = weather.SecuredCluster(NODES, extra=SETTINGS)
            self.kinds |= {"cut link": self.cut, "slow link": self.slow_link, "slow disk": self.slow_disk}
        self.cluster.raft = RAFT
        for node in self.cluster:
            self.cluster.configure(node)
        self.cluster.start()
        self.root = self.connect(self.cluster["n1"].client_address, e2e.LIMIT_S)
        groups.at_rest(self.cluster["n1"])

    def connect(self, address: str, limit_s: float = CALL_LIMIT_S) -> users.User:
        return users.User(address, credentials=self.cluster.root.credentials(), timeout_s=limit_s)

    def ask(self, service: str, method: str, **fields: Any) -> Any:
        """For a request that may be repeated."""
        return e2e.wait_until(lambda: self.root.ask(service, method, **fields), f"{method} succeeds")

    # ---- faults. Each one is over when its function returns.

    def some(self, most: int, mortal: bool = False) -> list[Any]:
        nodes = [node for node in self.cluster if not (mortal and node.name in STEADY)]
        chosen = self.draw.sample(nodes, self.draw.randint(1, most))
        self.doing += f" {' '.join(node.name for node in chosen)}"
        return chosen

    def hold(self) -> None:
        self.ended.wait(self.draw.uniform(*FAULT_S))

    def kill(self) -> None:
        victims = self.some(3, mortal=True)
        kill_all(victims)
        self.hold()
        for node in victims:
            node.start()

    def restart(self) -> None:
        (node,) = self.some(1, mortal=True)
        code = node.terminate()
        assert code == e2e.EXIT_OK, f"{node.name} ended with exit code {code} after SIGTERM"
        node.start()

    def freeze(self) -> None:
        victims = self.some(3)
        for node in victims:
            node.pause()
        self.hold()
        for node in victims:
            node.resume()

    def lag(self) -> None:
        """The node misses more than the log keeps, so it needs a snapshot."""
        (node,) = self.some(1)
        through = next(other for other in self.cluster if other is not node)
        node.pause()
        with self.connect(through.client_address) as client:
            for number in range(BULK_KEYS):
                e2e.wait_until(lambda: client.put(f"a/bulk/{number}", BULK_VALUE), f"{through.name} takes a put")
        self.hold()
        node.resume()

    def repartition(self) -> None:
        """A node is killed during each change."""
        for fields in (groups.SPLIT, groups.MOVE, groups.MERGE):
            version = groups.change(self.cluster["n4"], **fields)
            (node,) = self.some(1, mortal=True)
            kill_all([node])
            node.start()
            groups.at_rest(self.cluster["n4"], version)

    def cut(self) -> None:
        """The node loses some or all of its peers. Clients still reach it."""
        (node,) = self.some(1)
        node.cut(self.draw.sample([other for other in self.cluster if other is not node], self.draw.randint(1, NODES - 1)))
        self.hold()
        node.links()

    def slow_link(self) -> None:
        (node,) = self.some(1)
        node.links(delay_ms=self.draw.uniform(10, 300), loss_percent=self.draw.randint(0, 10))
        self.hold()
        node.links()

    def slow_disk(self) -> None:
        victims = self.some(2)
        for node in victims:
            node.syncs.take(self.draw.choice((30, 300, weather.BLOCKED_MS)))
        self.hold()
        for node in victims:
            node.syncs.take(weather.CALM_SYNC_MS)

    def lose_all_data(self) -> None:
        """The planted fault. No store survives it, so the checks must fail."""
        kill_all(list(self.cluster))
        for node in self.cluster:
            node.wipe()
        self.cluster.start()

    # ---- one round

    def run(self, planted: bool = False) -> None:
        """planted: in place of all other faults, the cluster loses its data before the checks."""
        self.number += 1
        if self.number % 2 == 0:
            self.write_at_full_load()
        self.doing = "the start of the load"
        emptied = self.ask("KV", "DeleteRange", key=ALL_KEYS[0], range_end=ALL_KEYS[1]).header.revision
        with contextlib.ExitStack() as clients:
            self.begin_load(clients)
            self.compact(emptied)
            for name in [] if planted else self.draw.sample(list(self.kinds), len(self.kinds)):
                if self.ended.is_set():
                    break
                self.doing = f"{name}:"
                self.faults[name] += 1
                self.kinds[name]()
                self.wait_for_progress()
            self.load.end()
            for writer in self.writers:
                writer.end()
            if planted:
                self.lose_all_data()
            self.doing = "the checks"
            self.check_answers()
        uncaught.check()
        self.check_leases()
        self.check_members()
        self.check_logs()
        if not self.ended.is_set():  # a shortened round cannot be compared with the others
            for name, samples in self.samples.items():
                samples.append(leaks.measure(self.cluster[name].pid, self.cluster[name].data_dir))

    def write_at_full_load(self) -> None:
        """Each compaction starts when the last has finished. If they fell behind, each would let the files grow more."""
        self.doing = "full load"
        node = self.cluster["n1"]
        sizes: list[int] = []
        words = [e2e.HOLDFASTCTL, "-e", self.cluster.endpoints, *self.cluster.root.options, "bench", "put", *FULL_LOAD]

        def revision() -> int:
            return int(self.ask("KV", "Range", key=b"bench/").header.revision)

        with e2e.start_process(words, stdout=subprocess.DEVNULL) as load:
            try:
                while len(sizes) < FULL_LOAD_COMPACTIONS and not self.ended.is_set():
                    goal = revision() + FULL_LOAD_PUTS
                    e2e.wait_until(lambda: revision() >= goal, "puts go on at full load", every_s=0.1)
                    self.compact(goal, physical=True)
                    sizes.append(leaks.measure(node.pid, node.data_dir)["KiB in files"])
                    assert sizes[-1] < 2 * max(sizes[:2]) + UNFLUSHED_KIB, f"the files grow at full load, in KiB: {sizes}"
            finally:
                load.kill()
        self.operations["compactions at full load"] += len(sizes)

    def begin_load(self, clients: contextlib.ExitStack) -> None:
        """The keys have the number of the round, because a write without an answer may still happen in the next round."""
        self.leases = {}
        for name, ttl_s in (("short", 2), ("long", 3600)):
            self.leases[name] = self.ask("Lease", "LeaseGrant", TTL=ttl_s).ID
            refusal = users.refusal(self.root.put, f"b/2/with-lease/{name}", "v", lease=self.leases[name])
            if refusal is not None and name == "long":  # on a slow machine the short lease may be over already
                self.ask("KV", "Put", key=b"b/2/with-lease/long", lease=self.leases[name])
        self.streams = [promises.Watchers(self.connect, node, WATCHED, self.draw.random() < 0.5) for node in self.cluster]
        self.writers = [acknowledged.Writer(self.cluster, number, [f"{place}txn/{self.number}/" for place in places], 0.05, self.connect)
                        for number, places in enumerate(TRANSACTIONS)]
        self.load = acknowledged.Load(self.cluster, f"b/2/z/{self.number}", inspects=False)
        everyone: list[Any] = [*self.streams, *self.writers, self.load]
        for client in everyone:
            client.start()
            clients.callback(client.end)
        e2e.wait_until(lambda: all(watcher.begun for stream in self.streams for watcher in stream.watchers), "the watchers are created")
        self.wait_for_progress()

    def compact(self, revision: int, physical: bool = False) -> None:
        request = self.root.rpc.CompactionRequest(revision=revision, physical=physical)

        def compacted() -> bool:
            refusal = users.refusal(self.root.call, "/etcdserverpb.KV/Compact", request, self.root.rpc.CompactionResponse)
            assert refusal is None or "has been compacted" in refusal, refusal
            return True
        e2e.wait_until(compacted, f"revision {revision} is compacted")
        self.operations["compactions"] += 1

    def wait_for_progress(self) -> None:
        for node in self.cluster:
            node.wait_healthy()
        goal = self.load.puts() + PROGRESS
        e2e.wait_until(lambda: self.load.problems or self.load.puts() >= goal, "puts go on")
        assert not self.load.problems, self.load.problems[:3]
        for writer in self.writers:
            writer.wait_for_more()

    # ---- checks

    def check_answers(self) -> None:
        self.operations["puts"] += self.load.puts()
        self.operations["linearizable reads"] += self.load.reads
        self.operations["transactions"] += sum(len(writer.acknowledged) for writer in self.writers)
        assert not self.load.problems, self.load.problems[:3]
        answer = self.ask("KV", "Range", key=ALL_KEYS[0], range_end=ALL_KEYS[1], keys_only=True)
        for writer in self.writers:
            writer.check(self.root)
        assert self.load.reads > 0, "no linearizable read has succeeded"
        self.operations["revisions read back"] += self.load.check_history()
        for stream in self.streams:
            self.check_watchers(stream, answer)

    def check_watchers(self, stream: promises.Watchers, answer: Any) -> None:
        """A write without an answer may happen after the keys were read. Its event is left out."""
        def complete() -> bool:
            return all(revision <= watcher.through for watcher in stream.watchers for revision, _ in watcher.expected(answer.kvs))
        e2e.wait_until(lambda: stream.problems or complete(), f"the watchers at {stream.node.name} have their last events")
        stream.end()
        for watcher in stream.watchers:
            watcher.events = [event for event in watcher.events if event[0] <= answer.header.revision]
            self.operations["watch events"] += len(watcher.events)
        stream.check(answer.kvs)

    def check_leases(self) -> None:
        def exists(name: str) -> bool:
            return bool(self.ask("KV", "Range", key=f"b/2/with-lease/{name}".encode()).kvs)
        e2e.wait_until(lambda: not exists("short"), "the key of the short lease expires")
        assert exists("long"), "the key of a lease is gone before its time"
        e2e.wait_until(lambda: self.root.renew(self.leases["long"])[0] > 0, "the long lease is renewed")
        e2e.wait_until(lambda: users.refusal(self.root.ask, "Lease", "LeaseRevoke", ID=self.leases["long"]) and not exists("long"),
                       "the long lease is revoked, and its key is gone")
        self.operations["leases"] += len(self.leases)

    def check_members(self) -> None:
        for command in ("hash", "check"):
            code, out, err = self.cluster.ctl(command)
            assert code == e2e.EXIT_OK, f"holdfastctl {command} ended with exit code {code}: {out}{err}"

    def check_logs(self) -> None:
        """A long log moves to NAME.log.1, and replaces the one before it."""
        self.cluster.check_logs()
        for node in self.cluster:
            with open(node.log_path, "rb") as file:
                file.seek(self.log_read.get(node.name, 0))
                lines = file.read().decode(errors="replace").splitlines()
                self.log_read[node.name] = file.tell()
            bad = [line for line in lines if any(event in line for event in BAD_EVENTS)]
            assert not bad, f"the log of {node.name} has: {bad[0]}"
            self.operations["snapshots installed"] += sum("snapshot installed applied=" in line for line in lines)
            if self.log_read[node.name] > LOG_BYTES_MAX:
                shutil.copy(node.log_path, node.log_path + ".1")
                os.truncate(node.log_path, 0)
                self.log_read[node.name] = 0

    # ---- the end

    def finish(self) -> None:
        """All nodes are killed at once, and come back with the same keys. Then they stop in order."""
        self.doing = "kill -9 of all nodes"
        before = self.ask("KV", "Range", key=ALL_KEYS[0], range_end=ALL_KEYS[1])
        kill_all(list(self.cluster))
        self.faults["kill -9 of all"] += 1
        self.cluster.start()
        after = self.ask("KV", "Range", key=ALL_KEYS[0], range_end=ALL_KEYS[1], revision=before.header.revision)
        assert list(after.kvs) == list(before.kvs), f"the keys at revision {before.header.revision} have changed"
        self.doing = "SIGTERM to all nodes"
        for node in self.cluster:
            node.signal(signal.SIGTERM)
        codes = {node.name: node.wait() for node in self.cluster}
        assert not any(codes.values()), f"the exit codes are {codes}"
        self.check_logs()

    def close(self, keep_in: str | None) -> None:
        """keep_in: a new folder for the logs and data of all nodes."""
        if self.cluster is None:
            return
        for node in self.cluster:
            node.close()
        if keep_in is not None:
            shutil.copytree(self.cluster.directory, keep_in)
        self.cluster.close()


def kill_all(nodes: list[Any]) -> None:
    """It does not hide that a node had ended by itself."""
    for node in nodes:
        node.kill9()
        assert node.process.returncode == -signal.SIGKILL, f"{node.name} ended with exit code {node.process.returncode}"
