# SPDX-License-Identifier: Apache-2.0
"""
http2_client.py: one request over HTTP/2 without TLS, with the interface of http.client, which has no HTTP/2. It sends
exactly the headers that the test gives. libnghttp2 decodes those of the response.
"""
from __future__ import annotations

import ctypes
import http.client
import io
import socket
from typing import Any

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SIZE = b"\0\4"
STREAM = 1
FRAME_BYTES_MAX = 16384
FIRST_WINDOW_BYTES = 65535
RECEIVE_WINDOW = (1 << 30).to_bytes(4)
INFLATE_FINAL, INFLATE_EMIT = 1, 2


class Field(ctypes.Structure):
    _fields_ = (("name", ctypes.c_void_p), ("value", ctypes.c_void_p), ("name_size", ctypes.c_size_t),
                ("value_size", ctypes.c_size_t), ("flags", ctypes.c_uint8))


def frame(kind: int, flags: int, stream: int, content: bytes) -> bytes:
    return len(content).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + content


def hpack_string(text: str) -> bytes:
    """RFC 7541 §5.2, without Huffman coding."""
    if len(text) < 127:
        return bytes([len(text)]) + text.encode("latin-1")
    head, rest = [127], len(text) - 127
    while rest >= 128:
        head.append(rest & 127 | 128)
        rest >>= 7
    return bytes([*head, rest]) + text.encode("latin-1")


def hpack_decode(block: bytes) -> list[tuple[str, str]]:
    nghttp2 = ctypes.CDLL("libnghttp2.so.14")
    inflater, field, flags, fields = ctypes.c_void_p(), Field(), ctypes.c_int(), []
    nghttp2.nghttp2_hd_inflate_new(ctypes.byref(inflater))
    while not flags.value & INFLATE_FINAL:
        used = nghttp2.nghttp2_hd_inflate_hd2(inflater, ctypes.byref(field), ctypes.byref(flags), block, ctypes.c_size_t(len(block)), 1)
        assert used >= 0, "invalid header block"
        if flags.value & INFLATE_EMIT:
            fields.append((ctypes.string_at(field.name, field.name_size).decode(),
                           ctypes.string_at(field.value, field.value_size).decode("latin-1")))
        block = block[used:]
    nghttp2.nghttp2_hd_inflate_del(inflater)
    return fields


class Connection(io.RawIOBase):
    """As a file, it has the body of the response."""

    def __init__(self, address: str, timeout_s: float, tls: None = None) -> None:
        assert tls is None
        self.address = address
        host, port = address.rsplit(":", 1)
        self.sock = socket.create_connection((host, int(port)), timeout_s)
        self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.frames = self.sock.makefile("rb")
        self.windows = {0: FIRST_WINDOW_BYTES, STREAM: FIRST_WINDOW_BYTES}
        self.fields: list[tuple[str, str]] = []
        self.unread = b""
        self.ended = False

    def request(self, method: str, path: str, body: Any, headers: dict[str, str]) -> None:
        fields = {name.lower(): str(value) for name, value in headers.items()}
        fields = {":method": method, ":scheme": "http", ":path": path, ":authority": fields.pop("host", self.address), **fields}
        block = b"".join(b"\0" + hpack_string(name) + hpack_string(value) for name, value in fields.items())
        self.sock.sendall(PREFACE + frame(SETTINGS, 0, 0, INITIAL_WINDOW_SIZE + RECEIVE_WINDOW) +
                          frame(WINDOW_UPDATE, 0, 0, RECEIVE_WINDOW) +
                          frame(HEADERS, END_HEADERS | (0 if body else END_STREAM), STREAM, block))
        if body:
            self.send_body(body.encode() if isinstance(body, str) else body if isinstance(body, bytes) else b"".join(body))

    def send_body(self, body: bytes) -> None:
        sent = 0
        while sent < len(body) and not self.ended:
            piece = body[sent:sent + min(FRAME_BYTES_MAX, *self.windows.values())]
            if not piece:
                self.read_frame()
                continue
            sent += len(piece)
            self.windows = {stream: size - len(piece) for stream, size in self.windows.items()}
            self.sock.sendall(frame(DATA, END_STREAM if sent == len(body) else 0, STREAM, piece))

    def read_frame(self) -> None:
        head = self.frames.read(9)
        if len(head) < 9:
            raise ConnectionResetError(f"{self.address} has closed the connection")
        kind, flags, stream = head[3], head[4], int.from_bytes(head[5:])
        content = self.frames.read(int.from_bytes(head[:3]))
        if kind == RST_STREAM:
            raise ConnectionResetError(f"{self.address} has reset the request with code {int.from_bytes(content)}")
        if kind == DATA:
            self.unread += content
        elif kind == HEADERS:
            self.fields = hpack_decode(content)
        elif kind == WINDOW_UPDATE:
            self.windows[stream] += int.from_bytes(content)
        elif kind == PING and not flags & ACK:
            self.sock.sendall(frame(PING, ACK, 0, content))
        elif kind == SETTINGS and not flags & ACK:
            self.sock.sendall(frame(SETTINGS, ACK, 0, b""))  # only then does the server grant its larger window
            for at in range(0, len(content), 6):
                if content[at:at + 2] == INITIAL_WINDOW_SIZE:
                    self.windows[STREAM] += int.from_bytes(content[at + 2:at + 6]) - FIRST_WINDOW_BYTES
        self.ended = kind in (DATA, HEADERS) and bool(flags & END_STREAM)

    def getresponse(self) -> Response:
        while not self.fields:
            self.read_frame()
        return Response(self)

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        while not self.unread and not self.ended:
            self.read_frame()
        piece, self.unread = self.unread[:len(buffer)], self.unread[len(buffer):]
        buffer[:len(piece)] = piece
        return len(piece)

    def close(self) -> None:
        self.frames.close()
        self.sock.close()
        super().close()


class Response(io.BufferedReader):
    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        (_, status), *fields = connection.fields
        self.status = int(status)
        self.headers = http.client.HTTPMessage()
        for name, value in fields:
            self.headers[name] = value
        self.getheaders = self.headers.items
        self.getheader = self.headers.get
