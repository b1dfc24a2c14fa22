# SPDX-License-Identifier: Apache-2.0
"""
stored.py: everything a cluster holds, as plain data that can be compared: what clients are answered, and the rows of the
tables that SQLite finds in a stopped node's kv.db.
"""
from __future__ import annotations

import pathlib
import shutil
import sqlite3
import tempfile
from typing import Any

from harness import rpc, users

ALL = b"\0"
LEFT_OUT: dict[str, set[str]] = {
    "current": set(),
    "history": set(),
    "leases": set(),
    "members": {"client", "peer"},  # a test's nodes have ports of their own
    "removed_members": set(),
    "declared_members": set(),
    "wish": set(),
}


def _key_value(kv: Any) -> list[object]:
    return [kv.key.hex(), kv.value.hex(), kv.create_revision, kv.mod_revision, kv.version, kv.lease]


def keys(client: rpc.Client, revision: int = 0) -> list[list[object]]:
    return [_key_value(kv) for kv in client.range(ALL, ALL, revision=revision).kvs]


def answers(client: rpc.Client, compacted: int, last: int | None = None) -> dict[str, Any]:
    """What a client is told: the keys at every revision from `compacted` to `last` or the newest, leases and members."""
    types = client.rpc
    newest = client.range(ALL, ALL)
    revisions = {}
    for revision in range(compacted, (last or newest.header.revision) + 1):
        revisions[str(revision)] = keys(client, revision)
    leases = []
    listed = client.call("/etcdserverpb.Lease/LeaseLeases", types.LeaseLeasesRequest(), types.LeaseLeasesResponse)
    for lease in sorted(found.ID for found in listed.leases):
        told = client.call("/etcdserverpb.Lease/LeaseTimeToLive", types.LeaseTimeToLiveRequest(ID=lease, keys=True),
                           types.LeaseTimeToLiveResponse)
        leases.append([lease, told.grantedTTL, [key.hex() for key in told.keys]])
    members = sorted([m.ID, m.name, m.isLearner] for m in client.members().members)
    return {"revisions": revisions, "leases": leases, "members": members}


def rights(root: users.User) -> dict[str, Any]:
    return {"users": {name: list(root.auth("UserGet", name=name).roles) for name in root.auth("UserList").users},
            "roles": {name: [[p.permType, p.key.hex(), p.range_end.hex()] for p in root.auth("RoleGet", role=name).perm]
                      for name in root.auth("RoleList").roles}}


def rows(data_dir: pathlib.Path, like: dict[str, list[list[object]]] | None = None) -> dict[str, list[list[object]]]:
    """The rows of kv.db, below the names of their columns; the node must be stopped. SQLite gets a copy, so that it may
    tidy up. like: rows of an older version, whose tables and columns are the ones to read."""
    with tempfile.TemporaryDirectory(prefix="holdfast-stored-") as place:
        for file in (data_dir / "group-0").glob("kv-*.db*"):
            shutil.copy(file, place)
        (path,) = pathlib.Path(place).glob("kv-*.db")
        database = sqlite3.connect(path)
        found = {}
        for table, left_out in LEFT_OUT.items():
            columns = like[table][0] if like is not None else [
                row[1] for row in database.execute(f"PRAGMA table_info({table})") if row[1] not in left_out]
            words = [f"quote({column})" for column in columns]
            found[table] = [columns] + [list(row) for row in
                                        database.execute(f"SELECT {', '.join(words)} FROM {table} ORDER BY 1, 2")]
        database.close()
        return found
