# SPDX-License-Identifier: Apache-2.0
"""damage.py: damages the kv.db of real nodes, and looks at what they say about it."""
from __future__ import annotations

import contextlib
import os
import sqlite3

from harness import cluster as e2e

PAGE = 4096
FOUND = "kv.db is damaged"


def table_of(node: e2e.Node, group: int = 0) -> str:
    return os.path.realpath(f"{node.data_dir}/group-{group}/kv.db")


def stop(node: e2e.Node, group: int = 0) -> str:
    """Stops the node, and returns the path of the table, which now has all its pages."""
    node.drop_client()
    assert node.terminate() == 0
    wal = table_of(node, group) + "-wal"
    assert not os.path.exists(wal) or os.path.getsize(wal) == 0, "a stop during a scan has left the write-ahead log"
    return table_of(node, group)


def pages_of(path: str) -> dict[str, list[int]]:
    """The pages of each table and index, with the root first."""
    pages: dict[str, list[int]] = {}
    mode = "mode=ro" if os.path.exists(path + "-wal") else "immutable=1"
    with contextlib.closing(sqlite3.connect(f"file:{path}?{mode}", uri=True)) as db:
        for name, page in db.execute("SELECT replace(name, '_rows', ''), pageno FROM dbstat"):
            pages.setdefault(name, []).append(page)
    return pages


def read(path: str, offset: int = 0, size: int = -1) -> bytes:
    with open(path, "rb") as file:
        file.seek(offset)
        return file.read(size)


def write(path: str, offset: int, content: bytes) -> None:
    with open(path, "r+b") as file:
        file.seek(offset)
        file.write(content)


def flip(path: str, text: bytes) -> None:
    """Flips a bit in the last byte of the text, wherever the file has it."""
    content = read(path)
    assert text in content
    write(path, 0, content.replace(text, text[:-1] + bytes([text[-1] ^ 1])))


def zero(path: str, tree: str) -> None:
    write(path, (pages_of(path)[tree][-1] - 1) * PAGE, bytes(PAGE))


def hide(path: str, tree: str) -> None:
    """The first leaf counts one row less. The tree must have several pages."""
    at = (pages_of(path)[tree][1] - 1) * PAGE + 3
    write(path, at, (int.from_bytes(read(path, at, 2), "big") - 1).to_bytes(2, "big"))


def get(node: e2e.Node, path: str) -> tuple[int, str]:
    return e2e.http_get(node.client_address, path, tls=node.tls and node.tls.context())[:2]


def metric(node: e2e.Node, name: str) -> float:
    lines = get(node, "/metrics")[1].splitlines()
    return next((float(line.split()[-1]) for line in lines if line.startswith(f"holdfast_{name} ")), -1)


def wait_metric(node: e2e.Node, name: str, value: float) -> None:
    e2e.wait_until(lambda: metric(node, name) == value, f"holdfast_{name} is {value} at {node.name}", every_s=0.05)


def wait_scanned(node: e2e.Node) -> None:
    e2e.wait_until(lambda: metric(node, "scan_completed_timestamp_seconds") > 0, f"{node.name} has scanned", every_s=0.05)
