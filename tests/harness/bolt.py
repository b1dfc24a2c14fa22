# SPDX-License-Identifier: Apache-2.0
"""bolt.py: makes databases of etcd that a running etcd does not make on demand. src/files/foreign describes the format."""
from __future__ import annotations

import struct
from collections.abc import Iterable

Rows = dict[bytes, bytes]


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: int | bytes) -> bytes:
    return bytes([number << 3]) + varint(value % 2**64) if isinstance(value, int) else bytes([number << 3 | 2]) + varint(len(value)) + value


def message(*values: int | bytes) -> bytes:
    return b"".join(field(number, value) for number, value in enumerate(values, 1) if value)


def revision(main: int, sub: int = 0) -> bytes:
    return struct.pack(">qcq", main, b"_", sub)


def put(main: int, key: bytes, value: bytes = b"v", created: int = 0, version: int = 1, lease: int = 0, sub: int = 0) -> Rows:
    return {revision(main, sub): message(key, created or main, main, version, value, lease)}


def delete(main: int, key: bytes) -> Rows:
    return {revision(main) + b"t": message(key)}


def lease(number: int, ttl_s: int) -> Rows:
    return {struct.pack(">q", number): message(number, ttl_s)}


class File:
    """leaf and branch append a node, and return its page. The first one is page 3."""

    def __init__(self, page_bytes: int = 4096) -> None:
        self.page_bytes = page_bytes
        self.data = bytearray(2 * page_bytes)
        self.node(16, 0, b"")

    def node(self, kind: int, count: int, body: bytes) -> int:
        page, further = len(self.data) // self.page_bytes, (15 + len(body)) // self.page_bytes
        self.data += (struct.pack("<QHHI", page, kind, count, further) + body).ljust((1 + further) * self.page_bytes, b"\0")
        return page

    def leaf(self, rows: Rows, flags: int = 0) -> int:
        elements = data = b""
        for key, value in rows.items():
            elements += struct.pack("<4I", flags, 16 * len(rows) - len(elements) + len(data), len(key), len(value))
            data += key + value
        return self.node(2, len(rows), elements + data)

    def branch(self, children: dict[bytes, int]) -> int:
        elements = data = b""
        for key, page in children.items():
            elements += struct.pack("<IIQ", 16 * len(children) - len(elements) + len(data), len(key), page)
            data += key
        return self.node(1, len(children), elements + data)

    def tree(self, leaves: Iterable[Rows]) -> int:
        return self.branch({min(rows): self.leaf(rows) for rows in leaves})

    def finish(self, **roots: int) -> bytes:
        root = self.leaf({name.encode(): struct.pack("<QQ", page, 0) for name, page in sorted(roots.items())}, flags=1)
        for page in (0, 1):
            meta = struct.pack("<4I5Q", 0xED0CDAED, 2, self.page_bytes, 0, root, 0, 2, len(self.data) // self.page_bytes, page)
            checksum = 0xCBF29CE484222325
            for byte in meta:
                checksum = (checksum ^ byte) * 0x100000001B3 % 2**64
            struct.pack_into("<QHHI56sQ", self.data, page * self.page_bytes, page, 4, 0, 0, meta, checksum)
        return bytes(self.data)


def database(page_bytes: int = 4096, **buckets: Rows) -> bytes:
    file = File(page_bytes)
    return file.finish(**{name: file.leaf(dict(sorted(rows.items()))) for name, rows in buckets.items()})
