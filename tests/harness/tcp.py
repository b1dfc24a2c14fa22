# SPDX-License-Identifier: Apache-2.0
"""tcp.py: raw TCP connections to a node on loopback."""
from __future__ import annotations

import socket

from harness import cluster as e2e


def connect(port: int) -> socket.socket:
    return socket.create_connection(("127.0.0.1", port), timeout=e2e.LIMIT_S)


def read_all(channel: socket.socket) -> bytes:
    parts: list[bytes] = []
    while True:
        part = channel.recv(65536)
        if not part:
            return b"".join(parts)
        parts.append(part)
