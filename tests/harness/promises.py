# SPDX-License-Identifier: Apache-2.0
"""promises.py: clients that go on through faults of real nodes, and check what they are promised (tests/sim/whole.h has the rules)."""
from __future__ import annotations

import dataclasses
import itertools
import queue
import threading
from collections.abc import Callable, Iterable, Sequence
from typing import Any

from harness import cluster as e2e, users, watching
from harness.rpc import grpc

Connect = Callable[[str], users.User]


@dataclasses.dataclass
class Watcher:
    key: bytes
    end: bytes
    begun: int = 0  # it gets the events after this revision; 0: it is not created yet
    through: int = 0  # it resumes after this revision
    events: list[tuple[int, bytes]] = dataclasses.field(default_factory=list)

    def expected(self, stored: Iterable[Any]) -> list[tuple[int, bytes]]:
        """Each key is written once, so the keys of the store are its events."""
        return sorted((kv.mod_revision, kv.key) for kv in stored if self.key <= kv.key < self.end and kv.mod_revision > self.begun)


class Watchers(threading.Thread):
    """A stream at one node. When it breaks, its watchers resume as those of etcd's Go client do."""

    def __init__(self, connect: Connect, node: e2e.Node, ranges: Sequence[tuple[bytes, bytes]], asks_progress: bool) -> None:
        super().__init__(daemon=True)
        self.connect, self.node, self.asks_progress = connect, node, asks_progress
        self.watchers = [Watcher(*bounds) for bounds in ranges]
        self.ended = threading.Event()
        self.problems: list[str] = []
        self.notes = self.streams = 0

    def run(self) -> None:
        while not self.ended.wait(0.05):
            with self.connect(self.node.client_address) as client:
                if users.refusal(client.status) is None:
                    self.follow(watching.Stream(client, client.metadata))

    def follow(self, stream: watching.Stream) -> None:
        self.streams += 1
        created: set[int] = set()
        asked = False
        for number, watcher in enumerate(self.watchers, 1):
            stream.send_create(watcher.key, watcher.end, watch_id=number, start_revision=watcher.begun and watcher.through + 1)
        while not self.ended.is_set():
            try:
                response = stream.responses.get(timeout=0.2)
            except queue.Empty:
                asked = False
                response = False
            if response is None or (response and not self.take(response, created)):
                break
            asked = asked and not (response and response.watch_id == -1)
            if self.asks_progress and not asked and len(created) == len(self.watchers) and (not response or response.events):
                stream.progress()
                asked = True
        stream.close()
        stream.half_close()

    def take(self, response: Any, created: set[int]) -> bool:
        """Whether the stream goes on."""
        revision = response.header.revision
        if response.canceled:
            self.problems.append(f"a watcher at {self.node.name} was cancelled: {response}")
            return False
        if response.created:
            created.add(response.watch_id)
            watcher = self.watchers[response.watch_id - 1]
            watcher.begun = watcher.begun or revision
            watcher.through = watcher.through or revision
            return True
        self.notes += not response.events
        for number in created if response.watch_id == -1 else [response.watch_id]:
            watcher = self.watchers[number - 1]
            if not response.events and revision < watcher.through:
                self.problems.append(f"progress at {self.node.name} went back from {watcher.through} to {revision}")
            for of_revision, events in itertools.groupby(response.events, lambda event: event.kv.mod_revision):
                watcher.events += sorted((of_revision, event.kv.key) for event in events)  # their order is not promised
            watcher.through = response.events[-1].kv.mod_revision if response.events else revision
        return True

    def end(self) -> None:
        self.ended.set()
        self.join(e2e.LIMIT_S)

    def check(self, stored: Sequence[Any]) -> None:
        """Each watcher gets every event once and in order."""
        assert any(watcher.expected(stored) for watcher in self.watchers), f"the watchers at {self.node.name} have no event to check"
        for watcher in self.watchers:
            expected = watcher.expected(stored)
            e2e.wait_until(lambda: self.problems or not expected or watcher.through >= expected[-1][0],
                           f"the watcher of {watcher.key!r} at {self.node.name} has its last event")
            assert not self.problems, self.problems[:3]
            differences = [pair for pair in itertools.zip_longest(watcher.events, expected) if pair[0] != pair[1]]
            assert not differences, f"the watcher of {watcher.key!r} at {self.node.name} (got, expected): {differences[:4]}"


class Stranger(threading.Thread):
    """Calls one node without a user, again and again. No call may succeed, also just after a start of the node."""

    def __init__(self, connect: Connect, node: e2e.Node) -> None:
        super().__init__(daemon=True)
        self.connect, self.node = connect, node
        self.ended = threading.Event()
        self.served: list[str] = []
        self.refused = 0

    def run(self) -> None:
        while not self.ended.wait(0.01):
            with self.connect(self.node.client_address) as client:
                while self.attempt(client) and not self.ended.wait(0.1):
                    pass

    def attempt(self, client: users.User) -> bool:
        """Whether the node refused all calls."""
        calls: dict[str, Callable[[], object]] = {
            "serializable read": lambda: client.prefix("b/", serializable=True, limit=1), "read": lambda: client.range("c/"),
            "write": lambda: client.put("b/stranger", "v"), "list of users": lambda: client.auth("UserList")}
        for name, call in calls.items():
            try:
                call()
                self.served.append(f"{self.node.name} served a {name} without a user")
            except grpc.RpcError as error:
                if error.details() != users.NO_USER:
                    return False
                self.refused += 1
        return True

    def end(self) -> None:
        self.ended.set()
        self.join(e2e.LIMIT_S)

    def check(self) -> None:
        assert self.refused > 0 and not self.served, self.served[:3]
