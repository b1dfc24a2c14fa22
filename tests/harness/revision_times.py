# SPDX-License-Identifier: Apache-2.0
"""revision_times.py: reads the times of revisions through GetTimes and from kv.db."""
from __future__ import annotations

import contextlib
import sqlite3
from typing import Any

from harness import cluster as e2e, rpc


def times(client: Any, **fields: Any) -> Any:
    messages = rpc.proto("holdfast")
    return client.call("/holdfast.v1.Cluster/GetTimes", messages.GetTimesRequest(**fields), messages.GetTimesResponse)


def marks(client: Any, **fields: Any) -> list[tuple[int, int]]:
    return [(m.revision, m.time_ms) for m in times(client, **fields).marks]


def mark_of(client: Any, revision: int) -> tuple[int, int]:
    """The first mark that is not below the revision, once there is one."""
    return e2e.wait_until(lambda: marks(client, after_revision=revision - 1, limit=1), f"revision {revision} has a time")[0]


def marked_put(client: Any, key: str, value: str = "v") -> tuple[int, int]:
    return mark_of(client, e2e.wait_until(lambda: client.put(key, value), "a put").header.revision)


def rows(node: e2e.Node, sql: str, file: str = "group-0/kv.db") -> list[Any]:
    with contextlib.closing(sqlite3.connect(f"file:{node.data_dir}/{file}?mode=ro", uri=True)) as db:
        return db.execute(sql).fetchall()
