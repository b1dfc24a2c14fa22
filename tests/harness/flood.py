# SPDX-License-Identifier: Apache-2.0
"""
flood.py PORT SOURCE TOKEN CONNECTIONS CALLS VALUE_BYTES: keeps so many calls under way on each connection to a node on loopback.
Half of them list flood/list/, and half of them are puts. It ends with its standard input, or after LIMIT_S.

A gRPC library in Python is too slow to overload a node, so this writes the frames of HTTP/2 itself.
"""
from __future__ import annotations

import contextlib
import resource
import selectors
import socket
import struct
import sys
import time

from harness import rpc

LIMIT_S = 120
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RESET, SETTINGS, WINDOW_UPDATE = 0, 1, 3, 4, 8
END_STREAM, END_HEADERS = 1, 4
FIRST_WINDOW, WINDOW_MAX, FRAME_MAX = 65535, 2**31 - 1, 16384


def h2_frame(kind: int, flags: int, stream: int, body: bytes = b"") -> bytes:
    return len(body).to_bytes(3, "big") + bytes([kind, flags]) + stream.to_bytes(4, "big") + body


def h2_header(path: bytes, token: bytes = b"") -> bytes:
    """A gRPC request's header block, literals alone (HPACK without a table)."""
    def text(value: bytes) -> bytes:
        rest = len(value) - 127
        return bytes([len(value)] if rest < 0 else [127, rest % 128 + 128, rest // 128]) + value

    fields = ((b":method", b"POST"), (b":scheme", b"http"), (b":path", path), (b":authority", b"x"),
              (b"content-type", b"application/grpc"), (b"te", b"trailers"), (b"token", token))
    return b"".join(b"\x00" + text(name) + text(value) for name, value in fields if value)


class Connection:
    def __init__(self, port: int, source: str, requests: list[tuple[bytes, bytes]], calls: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), source_address=(source, 0))
        self.socket.sendall(PREFACE + h2_frame(SETTINGS, 0, 0, struct.pack(">HI", 4, WINDOW_MAX)) +
                            h2_frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", WINDOW_MAX - FIRST_WINDOW)))
        self.socket.setblocking(False)  # the node reads nothing while its answers wait
        self.requests = requests
        self.due = [i % len(requests) for i in range(calls)]  # each call that ends is followed by one of its kind
        self.open: dict[int, int] = {}
        self.stream, self.window, self.rest, self.unsent = 1, FIRST_WINDOW, b"", b""

    def read(self) -> None:
        data, at = self.socket.recv(1 << 20), 0
        if not data:
            raise ConnectionResetError
        data = self.rest + data
        while at + 9 <= len(data) and (end := at + 9 + int.from_bytes(data[at:at + 3], "big")) <= len(data):
            kind, flags, stream = struct.unpack_from(">BBI", data, at + 3)
            if kind == HEADERS and flags & END_STREAM:
                self.due.append(self.open.pop(stream))
            elif kind == WINDOW_UPDATE and stream == 0:
                self.window += int.from_bytes(data[at + 9:end], "big")
            at = end
        self.rest = data[at:]

    def write(self) -> None:
        out = [self.unsent]
        while self.due and self.window >= FRAME_MAX:
            self.open[self.stream] = self.due.pop()
            header, message = self.requests[self.open[self.stream]]
            out += [h2_frame(HEADERS, END_HEADERS, self.stream, header), h2_frame(DATA, END_STREAM, self.stream, message)]
            self.stream += 2
            self.window -= len(message)
        self.unsent = b"".join(out)
        with contextlib.suppress(BlockingIOError):
            self.unsent = self.unsent[self.socket.send(self.unsent):]


def main(port: str, source: str, token: str, connections: str, calls: str, value_bytes: str) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    types = rpc.proto("rpc")
    messages = {b"Range": types.RangeRequest(key=b"flood/list/", range_end=b"flood/list0"),
                b"Put": types.PutRequest(key=b"flood/key", value=bytes(int(value_bytes)))}
    requests = [(h2_header(b"/etcdserverpb.KV/" + method, token.encode()), struct.pack(">BI", 0, m.ByteSize()) + m.SerializeToString())
                for method, m in messages.items()]
    selector = selectors.DefaultSelector()
    selector.register(sys.stdin, selectors.EVENT_READ)
    for _ in range(int(connections)):
        connection = Connection(int(port), source, requests, int(calls))
        selector.register(connection.socket, selectors.EVENT_READ, connection)
    end = time.monotonic() + LIMIT_S
    while time.monotonic() < end:
        for key, events in selector.select(1):
            if key.data is None:
                return
            try:
                if events & selectors.EVENT_READ:
                    key.data.read()
                key.data.write()
                selector.modify(key.fileobj, selectors.EVENT_READ | (selectors.EVENT_WRITE if key.data.unsent else 0), key.data)
            except ConnectionError:  # this program has read too slowly
                selector.unregister(key.fileobj)


if __name__ == "__main__":
    main(*sys.argv[1:])
