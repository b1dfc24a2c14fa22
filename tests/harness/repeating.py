# SPDX-License-Identifier: Apache-2.0
"""
repeating.py: clients that behave like gRPC and etcd's Go client. Writers send a put again if a node says that it was not done.
Each put has a key of its own, so a key with version 2 was written twice. Watchers require a leader, and go on at the next node.
"""
from __future__ import annotations

import collections
import contextlib
import itertools
import queue
import select
import socket
import struct
import threading
from collections.abc import Sequence
from typing import Any

from harness import cluster as e2e, rpc, watching
from harness.acknowledged import REFUSED_FOR_SURE
from harness.flood import DATA, END_HEADERS, END_STREAM, FIRST_WINDOW, HEADERS, PREFACE, RESET, SETTINGS, WINDOW_MAX, WINDOW_UPDATE
from harness.flood import h2_frame, h2_header
from harness.rpc import grpc

GOAWAY, REFUSED_STREAM = 7, 7
HAS_LEADER = (("hasleader", "true"),)
CALLS_MAX = 100  # of one connection; they fit into its first window


class Link:
    """One connection that writes the frames itself, because a gRPC library is too slow to meet a GOAWAY."""

    def __init__(self, node: e2e.Node) -> None:
        self.socket = socket.create_connection(("127.0.0.1", node.client_port))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket.sendall(PREFACE + h2_frame(SETTINGS, 0, 0) +
                            h2_frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_MAX - FIRST_WINDOW)))
        self.open: dict[int, bytes] = {}  # keys by stream
        self.acknowledged: list[bytes] = []
        self.disowned: list[bytes] = []
        self.calls, self.rest = 0, b""
        self.greeted = self.goes_away = self.closed = False

    def fileno(self) -> int:
        return self.socket.fileno()

    def takes_calls(self) -> bool:
        return self.greeted and not self.goes_away and not self.closed and self.calls < CALLS_MAX

    def put(self, key: bytes) -> None:
        stream = 2 * self.calls + 1
        message = rpc.proto("rpc").PutRequest(key=key).SerializeToString()
        self.calls += 1
        self.open[stream] = key
        with contextlib.suppress(OSError):
            self.socket.sendall(h2_frame(HEADERS, END_HEADERS, stream, h2_header(b"/etcdserverpb.KV/Put")) +
                                h2_frame(DATA, END_STREAM, stream, struct.pack(">BI", 0, len(message)) + message))

    def take(self, kind: int, flags: int, stream: int, body: bytes) -> None:
        if kind == SETTINGS:
            self.greeted = True
        elif kind == GOAWAY:
            self.goes_away = True
            last = int.from_bytes(body[:4], "big")
            self.disowned += [self.open.pop(number) for number in list(self.open) if number > last]
        elif kind == RESET and int.from_bytes(body, "big") == REFUSED_STREAM and stream in self.open:
            self.disowned.append(self.open.pop(stream))
        elif kind == DATA and stream in self.open:  # an error has no message
            self.acknowledged.append(self.open.pop(stream))
        elif kind == HEADERS and flags & END_STREAM:
            self.open.pop(stream, None)

    def read(self) -> None:
        try:
            data = self.socket.recv(1 << 16)
        except OSError:
            data = b""
        self.closed = not data
        data = self.rest + data
        while len(data) >= 9 and len(data) >= (end := 9 + int.from_bytes(data[:3], "big")):
            kind, flags, stream = struct.unpack_from(">BBI", data, 3)
            self.take(kind, flags, stream, data[9:end])
            data = data[end:]
        self.rest = data


class Crowd:
    """Many connections to one node. A put that the node disowns goes to another one, as gRPC does by itself."""

    def __init__(self, node: e2e.Node, other: e2e.Node, prefix: bytes, count: int) -> None:
        self.links = [Link(node) for _ in range(count)]
        self.other = other
        self.keys = (prefix + b"%d" % number for number in itertools.count())
        self.acknowledged: list[bytes] = []
        self.repeated = 0
        e2e.wait_until(lambda: all(link.greeted for link in self.read()), "the node has greeted all connections")

    def read(self) -> list[Link]:
        """Takes what has arrived, and returns all links."""
        for link in select.select([link for link in self.links if not link.closed], [], [], 0)[0]:
            link.read()
        return self.links

    def put_on_each(self) -> bool:
        """Whether any connection still takes calls."""
        links = [link for link in self.links if link.takes_calls()]
        for link in links:
            link.put(next(self.keys))
        self.read()
        return bool(links)

    def end(self) -> None:
        e2e.wait_until(lambda: all(link.closed or not link.open for link in self.read()), "all calls of the crowd have ended")
        for link in self.links:
            link.socket.close()
            for key in link.disowned:
                self.other.client.put(key, "")
            self.acknowledged += link.acknowledged + link.disowned
            self.repeated += len(link.disowned)


class Client(threading.Thread):
    """Uses the nodes in turn until it is ended."""

    def __init__(self, nodes: Sequence[e2e.Node]) -> None:
        super().__init__(daemon=True)
        self.addresses = itertools.cycle([node.client_address for node in nodes])
        self.ended = threading.Event()

    def end(self) -> None:
        self.ended.set()
        self.join(e2e.LIMIT_S)


class Writer(Client):
    """Its calls require a leader. It repeats those that were refused, and leaves the others alone."""

    def __init__(self, nodes: Sequence[e2e.Node], prefix: bytes) -> None:
        super().__init__(nodes)
        self.keys = (prefix + b"%d" % number for number in itertools.count())
        self.acknowledged: list[bytes] = []

    def run(self) -> None:
        key = next(self.keys)
        while not self.ended.is_set():
            with rpc.Client(next(self.addresses)) as client:
                put = client.channel.unary_unary("/etcdserverpb.KV/Put")
                try:
                    while not self.ended.wait(0.01):
                        put(client.rpc.PutRequest(key=key).SerializeToString(), timeout=1, metadata=HAS_LEADER)
                        self.acknowledged.append(key)
                        key = next(self.keys)
                except grpc.RpcError as error:
                    key = key if error.details() in REFUSED_FOR_SURE else next(self.keys)

    def wait_for_more(self) -> None:
        goal = len(self.acknowledged) + 5
        e2e.wait_until(lambda: len(self.acknowledged) >= goal, "more puts are acknowledged")


class Watcher(Client):
    """Watches a prefix from the first revision on. `gave_up` has the errors after which etcd's client would end the watch."""

    def __init__(self, nodes: Sequence[e2e.Node], prefix: bytes) -> None:
        super().__init__(nodes)
        self.prefix = prefix
        self.through = 1
        self.events: collections.Counter[bytes] = collections.Counter()
        self.gave_up: list[str] = []

    def run(self) -> None:
        while not self.ended.wait(0.001):
            with rpc.Client(next(self.addresses)) as client:
                stream = watching.Stream(client, HAS_LEADER)
                stream.send_create(self.prefix, rpc.prefix_end(self.prefix), start_revision=self.through + 1)
                self.follow(stream)
                stream.close()
                stream.half_close()

    def wait_for(self, revision: int) -> None:
        """Fails only if the watcher makes no progress. On a busy machine, Python needs minutes for the responses to a crowd's puts."""
        while (seen := self.through) < revision and not self.gave_up:
            e2e.wait_until(lambda: self.gave_up or self.through > seen, f"the watcher gets beyond revision {seen} of {revision}")

    def follow(self, stream: watching.Stream) -> None:
        while not self.ended.is_set():
            try:
                response = stream.responses.get(timeout=0.1)
            except queue.Empty:
                continue
            if response is None:
                error: Any = stream.error
                may_go_on = error.code() in (grpc.StatusCode.UNAVAILABLE, grpc.StatusCode.INTERNAL)
                if not may_go_on or error.details() == "etcdserver: no leader":
                    self.gave_up.append(error.details())
                return
            if response.canceled:
                self.gave_up.append(response.cancel_reason)
            for event in response.events:
                self.events[event.kv.key] += 1
                self.through = event.kv.mod_revision
