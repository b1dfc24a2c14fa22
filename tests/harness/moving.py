# SPDX-License-Identifier: Apache-2.0
"""moving.py: what the tests of moves between etcd, kine and holdfast share: random histories, and all that a client sees of a store."""
from __future__ import annotations

import json
import os
import random
import tempfile
import unittest
from collections.abc import Sequence
from typing import Any

from harness import cluster as e2e, etcd, users, watching

PROGRAMS = os.environ.get("ETCD_PROGRAMS")  # a folder with etcd and etcdutl, in place of Debian's
ETCD_FLAGS = ("--bcrypt-cost", "4", "--heartbeat-interval", "20", "--election-timeout", "200")
KEYS = [b"\0", b"\xff\xfe", "k/größe".encode(), b"long" * 2000] + [b"%s/%d" % (stem, i) for stem in (b"a", b"k", b"z") for i in range(6)]
LAST = b"last"  # the last write of a history, at which watches end
# etcd queues 128 responses for a stream. If that queue is full, etcd 3.4.23 never cancels a watch at a compacted revision
# (issue 17529 of etcd), and the test would wait for ever.
WATCHES_AT_ONCE = 100


def write_history(client: users.User, chance: random.Random, steps: int) -> None:
    """Its first half has compactions, also at the revision of a deletion."""
    leases = [0, 0]
    for step in range(steps):
        key, other, third = chance.sample(KEYS, 3)
        kind = chance.choice(["put"] * 5 + ["hot"] * 3 + ["delete", "range", "txn", "grant", "grant", "revoke", "compact"])
        if kind == "put":
            client.put(key, chance.randbytes(chance.choice([0, 1, 100, 100, 5000, 20000])), lease=chance.choice(leases))
        elif kind == "hot":
            client.put("hot", str(step))
        elif kind in ("delete", "range"):
            client.delete(key, key[:1] + b"0" if kind == "range" else b"")
        elif kind == "txn":
            client.ask("KV", "Txn", success=[{"request_put": {"key": key, "value": b"txn"}}, {"request_delete_range": {"key": other}},
                                             {"request_put": {"key": third}}])
        elif kind == "grant":
            leases.append(client.ask("Lease", "LeaseGrant", ID=chance.randrange(1, 1 << 63), TTL=chance.randrange(3600, 1 << 30)).ID)
        elif kind == "revoke" and leases[-1] != 0:
            client.ask("Lease", "LeaseRevoke", ID=leases.pop())
        elif kind == "compact" and step < steps // 2:
            client.put(key, "deleted at once")
            compact(client, client.delete(key).header.revision - chance.randrange(2))
    client.put(LAST, "")


def compact(client: users.User, revision: int) -> None:
    client.call("/etcdserverpb.KV/Compact", client.rpc.CompactionRequest(revision=revision, physical=True), client.rpc.CompactionResponse)


def add_users(client: users.User, chance: random.Random, stem: str) -> None:
    for name in (stem, f'{stem} "ü"/x'):
        client.add(name)
        for prefix in ["a/", "z/"] + [f"many/{i}" for i in range(chance.choice([0, 40]))]:
            client.grant(name, prefix, chance.randrange(3))
    client.auth("RoleGrantPermission", name=stem, perm={"key": b"\xff\0", "range_end": b"\0"})
    client.auth("UserAdd", name=stem + " without password", options={"no_password": True})
    client.auth("UserGrantRole", user=stem + " without password", role=stem)


def pair_of(kv: Any) -> tuple[Any, ...]:
    return kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease


def pairs(client: users.User, revision: int = 0) -> list[tuple[Any, ...]]:
    return [pair_of(kv) for kv in client.range(b"\0", b"\0", revision=revision).kvs]


def present(client: users.User) -> dict[str, Any]:
    """Keys, leases, users, roles and log-ins."""
    seen: dict[str, Any] = {"keys": pairs(client)}
    for lease in client.ask("Lease", "LeaseLeases").leases:
        answer = client.ask("Lease", "LeaseTimeToLive", ID=lease.ID, keys=True)
        seen[f"lease {lease.ID}"] = answer.grantedTTL, sorted(answer.keys)
    for role in set(client.auth("RoleList").roles) - {"root"}:  # the versions of etcd show different permissions for root
        seen[f"role {role}"] = sorted((p.key, p.range_end, p.permType) for p in client.auth("RoleGet", role=role).perm)
    for name in client.auth("UserList").users:
        seen[f"user {name}"] = list(client.auth("UserGet", name=name).roles)
        with users.User(client.address) as user:
            refusals = [users.refusal(user.range, "a/1"), users.refusal(user.auth, "Authenticate", name=name, password=""),
                        users.refusal(user.log_in, name), users.refusal(user.range, "a/1"), users.refusal(user.range, "z/1")]
        seen[f"log-in {name}"] = [refusal is None for refusal in refusals]
    return seen


def watched(client: users.User, revisions: Sequence[int], last: int) -> dict[str, Any]:
    """What a watch from each of the revisions gets: the events up to the revision `last`, or the compacted revision."""
    seen: dict[str, Any] = {}
    stream = watching.Stream(client, client.metadata)
    for revision in revisions:
        stream.send_create(b"\0", b"\0", start_revision=revision, watch_id=revision, prev_kv=True)
    waiting = set(revisions)
    while waiting:
        answer = stream.take()
        events = seen.setdefault(f"watch {answer.watch_id}", [])
        events += [answer.compact_revision] if answer.canceled else [(e.type, pair_of(e.kv), pair_of(e.prev_kv)) for e in answer.events]
        if answer.canceled or any(event.kv.mod_revision == last for event in answer.events):
            waiting.discard(answer.watch_id)
    stream.close()
    return seen


def history(client: users.User) -> dict[str, Any]:
    """A read and a watch for each revision up to the write of LAST."""
    answer = client.range(LAST)
    seen: dict[str, Any] = {"revision": answer.header.revision}
    last = answer.kvs[0].mod_revision
    revisions = range(1, last + 1)
    for revision in revisions:
        seen[f"read {revision}"] = users.refusal(client.range, LAST, revision=revision) or pairs(client, revision)
    for first in range(0, last, WATCHES_AT_ONCE):
        seen |= watched(client, revisions[first:first + WATCHES_AT_ONCE], last)
    return seen


def everything(client: users.User) -> dict[str, Any]:
    return present(client) | history(client)


class MoveTest(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = self.enterContext(tempfile.TemporaryDirectory(prefix="holdfast-move-"))
        os.mkdir(self.path("tmp"))

    def path(self, name: str) -> str:
        return os.path.join(self.directory, name)

    def snapshot(self, *words: str, code: int = 0) -> str:
        """Both outputs of `holdfastctl snapshot`. It must leave no temporary file."""
        got, out, err = e2e.run([e2e.HOLDFASTCTL, "snapshot", *words], env={**os.environ, "TMPDIR": self.path("tmp")})
        self.assertEqual((got, os.listdir(self.path("tmp"))), (code, []), out + err)
        self.assertNotRegex(err, "Sanitizer|runtime error")
        return out + err

    def status(self, path: str, *words: str) -> Any:
        return json.loads(self.snapshot("status", path, "-o", "json", *words).splitlines()[0])

    def save(self, client: users.User, *command: str) -> str:
        """The file of `snapshot save`, or of another command."""
        path = self.path(f"{len(os.listdir(self.directory))}.db")
        self.snapshot(*(command or ["save"]), path, "--endpoints", client.address,
                      *(["--user", "root:" + users.password("root")] if client.token else []))
        return path

    def export(self, client: users.User) -> str:
        return self.save(client, "export", "--etcd")

    def client(self, address: str, as_root: bool = False) -> users.User:
        client = self.enterContext(users.User(address))
        return client.log_in("root") if as_root else client

    def etcd(self, snapshot: str | None = None, flags: Sequence[str] = (), restore_flags: Sequence[str] = ()) -> etcd.Etcd:
        if snapshot is not None:
            etcd.snapshot_tool(PROGRAMS, "status", snapshot)
        server = etcd.Etcd(programs=PROGRAMS, snapshot=snapshot, flags=[*ETCD_FLAGS, *flags], restore_flags=restore_flags)
        self.addCleanup(server.close)
        return server

    def cluster(self, count: int = 1, extra: str = "") -> e2e.Cluster:
        cluster = e2e.Cluster(count, extra="auth = { bcrypt_cost = 4; };" + extra)
        self.addCleanup(cluster.close)
        return cluster

    def holdfast(self, file: str, *words: str, count: int = 1) -> e2e.Node:
        """The last node of a cluster whose first node has restored the file."""
        cluster = self.cluster(count)
        self.snapshot("restore", file, "-f", cluster["n1"].config_path, *words)
        return cluster.start()[f"n{count}"]

    def same(self, got: dict[str, Any], wanted: dict[str, Any]) -> None:
        self.assertEqual(set(got), set(wanted))
        for name in wanted:
            if got[name] != wanted[name]:  # assertEqual would take minutes to describe long values
                one, other = repr(got[name]), repr(wanted[name])
                at = max(0, len(os.path.commonprefix([one, other])) - 200)
                self.fail(f"{name}, from character {at}: got {one[at:at + 2000]}, expected {other[at:at + 2000]}")
