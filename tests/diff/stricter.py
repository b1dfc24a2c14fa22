# SPDX-License-Identifier: Apache-2.0
"""
stricter.py: calls that etcd 3.4 allows although the user lacks a right. holdfast must refuse them.

Such a call must not reach etcd, or the two stores would differ afterwards. etcd still decides: for each check that it omits,
it gets a probe from the same user. A probe is a call that changes nothing, and for which etcd does check that right.
"""
from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from differences import NO_USER, REFUSALS
from ops import METHODS, Op, pb
from sides import Answer, Side

Probe = tuple[str, Any]  # method and request

IS_ROOT: Probe = ("UserList", pb.AuthUserListRequest())


def _reads(key: bytes, range_end: bytes = b"") -> Probe:
    return "Range", pb.RangeRequest(key=key, range_end=range_end, count_only=True)


def _writes(key: bytes) -> Probe:
    return "Txn", pb.TxnRequest(failure=[{"request_put": {"key": key}}])


class Stricter:
    def __init__(self, oracle: Side) -> None:
        self.oracle = oracle

    def refusal(self, op: Op, enabled: bool) -> tuple[str, Answer] | None:
        """The name of the known difference and the error that holdfast must give. None: both sides must answer alike."""
        if isinstance(op.request, bytes):
            return None
        if op.kind == "RoleGrantPermission":
            key, end = op.request.perm.key, op.request.perm.range_end
            if (end != b"\0" and key >= end if end else not key) and self._ask(IS_ROOT, op.user).code == 0:
                return "auth-range", Answer(3, "etcdserver: invalid auth management", None)
        if not enabled or op.user == "root":
            return None
        if op.kind.startswith(("Lease", "Txn", "UserGet")) and (answer := self._ask(IS_ROOT, op.user)).error in NO_USER:
            return "auth-anonymous", answer
        for name, probe in self._probes(op):
            if (answer := self._ask(probe, op.user)).error in REFUSALS:
                return name, answer
        return None

    def refuses_watcher(self, create: Any, user: str | None) -> bool:
        """etcd would create this watcher, although the user may read only the start of its range."""
        key = create.key or b"\0"
        return create.range_end == b"\0" and self._ask(_reads(key), user).code == 0 and self._ask(_reads(key, b"\0"), user).code != 0

    def _ask(self, probe: Probe, user: str | None) -> Answer:
        return self.oracle.wait(self.oracle.send(0, METHODS[probe[0]], probe[1], user))

    def _keys(self, lease: int) -> list[bytes]:
        return self._ask(("LeaseTimeToLive", pb.LeaseTimeToLiveRequest(ID=lease, keys=True)), "root").message.keys if lease else []

    def _probes(self, op: Op) -> Iterator[tuple[str, Probe]]:
        if op.kind == "Compact":
            yield "auth-compact", IS_ROOT
        elif op.kind == "Txn" and op.request is not None:
            yield from (("auth-txn", probe) for probe in self._in_txn(op.request, False))
        elif op.kind == "LeaseTimeToLive" and op.request.keys:
            yield from (("auth-lease", _reads(key)) for key in self._keys(op.request.ID))
        elif op.kind == "LeaseKeepAlive":
            yield from (("auth-renew", _writes(key)) for lease in op.detail["ids"] for key in self._keys(lease))
        elif op.kind == "LeaseLeases":
            leases = self._ask(("LeaseLeases", pb.LeaseLeasesRequest()), "root").message.leases
            yield from (("auth-renew", _reads(key)) for lease in leases for key in self._keys(lease.ID))
        elif op.kind in ("Lock", "Campaign", "Proclaim"):
            lease = op.request.leader.lease if op.kind == "Proclaim" else op.request.lease
            yield from (("auth-txn", _writes(key)) for key in self._keys(lease))

    def _in_txn(self, txn: Any, nested: bool) -> Iterator[Probe]:
        if nested:
            yield from (_reads(compare.key, compare.range_end) for compare in txn.compare)
        for step in (*txn.success, *txn.failure):
            if step.HasField("request_txn"):
                yield from self._in_txn(step.request_txn, True)
            elif nested:
                yield "Txn", pb.TxnRequest(failure=[step])
            if step.request_put.prev_kv:
                yield _reads(step.request_put.key)
            yield from map(_writes, self._keys(step.request_put.lease))
