# SPDX-License-Identifier: Apache-2.0
"""
sides.py: the two systems that are compared, and how one request reaches them.

A side is a list of addresses and the channels to them: three nodes of holdfast, or one etcd. A request
goes in as an Op (ops.py) and comes out as an Answer: code, text and message. Nothing is judged here; only
what no request asked for is noticed: a cluster id, a member id or a term that moves when it must not.

Invariants
 1. send() does not wait; wait() does. Both sides work on one request at the same time.
 2. The fields that name an answer's origin (cluster_id, member_id, raft_term) are checked by the side that got
    them and then replaced by 1, so that a difference in *presence* is still seen.
 3. A side keeps the token of each log-in, and replaces it in the answer in the same way.
"""
from __future__ import annotations

import http.client
import json
import os
import tempfile
from collections.abc import Callable, Iterable, Sequence
from typing import TYPE_CHECKING, Any

from harness import cluster as e2e, etcd, rpc
import grpc  # after rpc, which sets its environment
from layout import partitions
from ranks import Ranks

if TYPE_CHECKING:
    from ops import Method

# A write may be held while an election goes on; only a broken program needs longer.
CALL_LIMIT_S = 60
# For a user who never logged in. It has the form of etcd's tokens.
UNKNOWN_TOKEN = "abcdefghijklmnop.1"


class Answer:
    """What came back: code 0 with a message (or a list of them from a stream), or a code and its text."""

    __slots__ = ("code", "text", "message")

    def __init__(self, code: int, text: str, message: Any) -> None:
        self.code = code
        self.text = text
        self.message = message

    @property
    def revision(self) -> int:
        """The revision in the header, or 0."""
        if isinstance(self.message, dict):
            return int(self.message.get("header", {}).get("revision", 0))
        return self.message.header.revision if hasattr(self.message, "header") else 0

    @property
    def error(self) -> tuple[int, str]:
        """gRPC's code and text, also of an answer in JSON."""
        if isinstance(self.message, dict):
            return self.message.get("code", 0), self.message.get("message", "")
        return self.code, self.text


class BadHeader(Exception):
    """An answer's header contradicts an earlier one of the same side."""


class Side:
    def __init__(self, name: str, addresses: Sequence[str], stop: Callable[[], None]) -> None:
        self.name = name
        self.addresses = addresses
        self._stop = stop
        self.clients = [rpc.Client(address, CALL_LIMIT_S) for address in addresses]
        self._calls: dict[tuple[int, str], Any] = {}
        self._http: dict[int, http.client.HTTPConnection] = {}
        self.cluster: e2e.Cluster | None = None  # None: an etcd
        self.ranks: Ranks | None = None  # None: revisions have no gaps
        self.bounds: Sequence[bytes] = ()  # between its partitions
        self.tokens: dict[str, str] = {}
        self.cluster_id = 0
        self.member_ids = [0] * len(addresses)
        self.terms = [0] * len(addresses)

    def node(self, number: int) -> int:
        return number % len(self.addresses)

    def translated(self, request: Any) -> Any:
        return self.ranks.to_revisions(request) if self.ranks else request

    def credentials(self, user: str | None, header: str = "token") -> list[tuple[str, str]]:
        return [] if user is None else [(header, self.tokens.get(user, UNKNOWN_TOKEN))]

    def keep_token(self, user: str, answer: Answer) -> None:
        if answer.code == 200:
            self.tokens[user], answer.message["token"] = answer.message["token"], "1"
        elif answer.code == 0 and answer.message.token:
            self.tokens[user], answer.message.token = answer.message.token, "1"

    # ---- gRPC

    def send(self, node: int, method: Method, request: Any, user: str | None = None) -> tuple[int, Any]:
        """Start a unary call; `request` a message or bytes. The result goes to wait()."""
        node = self.node(node)
        call = self._calls.get((node, method.path))
        if call is None:
            call = self.clients[node].channel.unary_unary(
                method.path, request_serializer=_bytes, response_deserializer=method.answer.FromString)
            self._calls[(node, method.path)] = call
        return node, call.future(self.translated(request), timeout=CALL_LIMIT_S, metadata=self.credentials(user))

    def wait(self, pending: tuple[int, Any]) -> Answer:
        node, future = pending
        try:
            message = future.result()
        except grpc.RpcError as problem:
            return Answer(problem.code().value[0], problem.details(), None)
        self.own(node, message)
        return Answer(0, "", message)

    def exchange(self, node: int, method: Method, requests: Iterable[Any], user: str | None = None) -> Answer:
        """A two-way stream: all requests, half-close, all answers."""
        node = self.node(node)
        call = self.clients[node].channel.stream_stream(
            method.path, request_serializer=_bytes, response_deserializer=method.answer.FromString)
        try:
            messages = list(call(iter(requests), timeout=CALL_LIMIT_S, metadata=self.credentials(user)))
        except grpc.RpcError as problem:
            return Answer(problem.code().value[0], problem.details(), None)
        for message in messages:
            self.own(node, message)
        return Answer(0, "", messages)

    # ---- JSON

    def post(self, node: int, path: str, body: str, user: str | None = None) -> tuple[int, Any]:
        """Send one JSON request; the result goes to posted()."""
        node = self.node(node)
        connection = self._http.get(node)
        if connection is None:
            connection = http.client.HTTPConnection(self.addresses[node], timeout=CALL_LIMIT_S)
            self._http[node] = connection
        connection.request("POST", path, body, {"Content-Type": "application/json", **dict(self.credentials(user, "Authorization"))})
        return node, connection

    def posted(self, pending: tuple[int, Any]) -> Answer:
        """Answer: `code` is the HTTP status, `message` the JSON value, `text` the body if it is not JSON."""
        node, connection = pending
        response = connection.getresponse()
        body = response.read()
        if response.will_close:
            connection.close()
            self._http.pop(node, None)
        try:
            value = json.loads(body)
        except ValueError:
            return Answer(response.status, body.decode(errors="replace"), None)
        if isinstance(value, dict):
            header = value.get("header")
            if isinstance(header, dict):
                numbers = [int(header.get(name, 0)) for name in ("cluster_id", "member_id", "raft_term")]
                self._check(node, *numbers)
                for name in ("cluster_id", "member_id", "raft_term"):
                    if name in header:
                        header[name] = "1"
        return Answer(response.status, "", value if self.cluster else etcd.with_error_field(value))

    # ---- where an answer comes from

    def own(self, node: int, message: Any) -> None:
        """Check the header's origin and make it the same on both sides (invariant 2)."""
        if message.DESCRIPTOR.fields_by_name.get("header") is None or not message.HasField("header"):
            return
        header = message.header
        self._check(node, header.cluster_id, header.member_id, header.raft_term)
        for name in ("cluster_id", "member_id", "raft_term"):
            if getattr(header, name):
                setattr(header, name, 1)

    def _check(self, node: int, cluster_id: int, member_id: int, term: int) -> None:
        if cluster_id == 0 and member_id == 0 and term == 0:
            return
        if self.cluster_id not in (0, cluster_id):
            raise BadHeader(f"{self.name}: cluster_id was {self.cluster_id}, now {cluster_id}")
        if self.member_ids[node] not in (0, member_id):
            raise BadHeader(f"{self.name}: member_id of node {node} was {self.member_ids[node]}, now {member_id}")
        if term < self.terms[node]:
            raise BadHeader(f"{self.name}: raft_term of node {node} was {self.terms[node]}, now {term}")
        self.cluster_id = cluster_id
        self.member_ids[node] = member_id
        self.terms[node] = term

    def stop(self) -> None:
        for client in self.clients:
            client.close()
        for connection in self._http.values():
            connection.close()
        self._stop()


def _bytes(message: Any) -> bytes:
    return message if isinstance(message, bytes) else message.SerializeToString()


def in_memory() -> None:
    """Files go to memory where there is room: durability is not what is compared here, and fsync is slow."""
    place = "/dev/shm"
    if os.access(place, os.W_OK):
        room = os.statvfs(place)
        if room.f_bavail * room.f_frsize > 2 << 30:
            tempfile.tempdir = place


def start_etcd(name: str = "etcd") -> Side:
    os.environ.update(ETCD_BCRYPT_COST="4", ETCD_AUTH_TOKEN_TTL="86400")
    server = etcd.Etcd()
    return Side(name, [server.address], server.close)


def start_holdfast(bounds: Sequence[bytes] = ()) -> Side:
    """bounds: the keys between partitions."""
    # etcd's own timing: the least lease time follows from it. Only the test compacts.
    nodes = e2e.Cluster(3, name="diff", election_timeout_ms=1000, heartbeat_ms=100,
                        extra="compaction = { keep_s = 0; }; auth = { bcrypt_cost = 4; token_ttl_s = 86400; };"
                        + partitions(bounds)).start()

    def stop() -> None:
        nodes.check_logs()
        nodes.stop()

    side = Side("holdfast", [node.client_address for node in nodes], stop)
    side.cluster = nodes
    side.bounds = bounds
    side.ranks = Ranks() if bounds else None
    return side
