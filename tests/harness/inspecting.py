# SPDX-License-Identifier: Apache-2.0
"""inspecting.py: runs `holdfastctl sql` and `holdfastctl du` for a node."""
from __future__ import annotations

import contextlib
import json
import pathlib
import sqlite3
from typing import Any

from harness import cluster as e2e, ctl

FIGURES = ("keys", "live_bytes", "history_rows", "history_bytes")


def command(node: e2e.Node, *words: str) -> list[str]:
    return [e2e.HOLDFASTCTL, "sql", "-f", node.config_path, *words]


def sql(node: e2e.Node, *words: str) -> str:
    code, out, err = e2e.run(command(node, *words))
    assert code == 0, f"{words}: {err}"
    return out


def rows(node: e2e.Node, query: str) -> list[tuple[Any, ...]]:
    return [tuple(row.values()) for row in json.loads(sql(node, "-o", "json", query))]


def plain(path: str, query: str) -> list[tuple[Any, ...]]:
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
        return db.execute(query).fetchall()


def du(node: e2e.Node, *words: str) -> Any:
    code, out, err = ctl.ctl(node.client_address, "du", "-o", "json", *words)
    assert code == 0, f"{words}: {err}"
    return json.loads(out)


def folders_by_du(node: e2e.Node, *words: str) -> list[tuple[Any, ...]]:
    return sorted((size["name"], *(size[figure] for figure in FIGURES)) for size in du(node, *words)["sizes"])


def folders_by_sql(node: e2e.Node) -> list[tuple[Any, ...]]:
    return rows(node, "SELECT iif(instr(key, '/'), substr(key, 1, instr(key, '/')), key), sum(live), sum(size * live),"
                      " sum(NOT live), sum(size * NOT live) FROM history GROUP BY 1 ORDER BY 1")


def files(node: e2e.Node) -> dict[pathlib.Path, tuple[int, int]]:
    """Size and time of modification of everything in the data directory."""
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in pathlib.Path(node.data_dir).rglob("*")}


def log_rows(node: e2e.Node) -> tuple[int, int]:
    """The number of entries in raft.db, and their bytes."""
    database = sqlite3.connect(f"file:{node.data_dir}/raft.db?mode=ro", uri=True)
    try:
        return database.execute("SELECT count(*), coalesce(sum(length(data)), 0) FROM log").fetchone()
    finally:
        database.close()
