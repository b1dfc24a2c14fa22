# SPDX-License-Identifier: Apache-2.0
"""
web.py: plain HTTP for the end-to-end tests: requests with every header given by the test, streams read line
by line, and a real etcd beside for comparison where Debian's etcd-server is installed. A test class
that inherits from OverHttp2 sends the same requests with HTTP/2.
"""
from __future__ import annotations

import base64
import http.client
import json
import os
import shutil
import ssl
import subprocess
import tempfile
import unittest
from typing import Any
from unittest import mock

from harness import cluster as e2e, http2_client

ETCD = shutil.which("etcd")


def b64(text: str | bytes) -> str:
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


def unb64(text: str) -> bytes:
    return base64.b64decode(text)


class Answer:
    def __init__(self, status: int, headers: list[tuple[str, str]], body: bytes) -> None:
        self.status = status
        self.headers = {k.lower(): v for k, v in headers}
        self.body = body

    @property
    def text(self) -> str:
        return self.body.decode()

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    def __repr__(self) -> str:
        return f"{self.status} {self.headers} {self.body[:300]!r}"


def connect(address: str, timeout_s: float, tls: ssl.SSLContext | None) -> http.client.HTTPConnection:
    if tls is not None:
        return http.client.HTTPSConnection(address, timeout=timeout_s, context=tls)
    return http.client.HTTPConnection(address, timeout=timeout_s)


class OverHttp2(unittest.TestCase):
    """As the first base of a test class, it makes ask, post and Stream use HTTP/2."""

    def run(self, result: Any = None) -> Any:
        with mock.patch(f"{__name__}.connect", http2_client.Connection):
            return super().run(result)


def ask(address: str, method: str, path: str, body: str | bytes | None = None, headers: dict[str, str] | None = None,
        timeout_s: float = e2e.LIMIT_S, tls: ssl.SSLContext | None = None) -> Answer:
    """One request on a connection of its own."""
    connection = connect(address, timeout_s, tls)
    try:
        connection.request(method, path, body=body, headers=headers or {})
        answer = connection.getresponse()
        return Answer(answer.status, answer.getheaders(), answer.read())
    finally:
        connection.close()


def post(address: str, path: str, message: Any, headers: dict[str, str] | None = None) -> Answer:
    body = message if isinstance(message, (str, bytes)) else json.dumps(message)
    return ask(address, "POST", path, body, headers)


class Stream:
    """An answer that is read as it comes, closed by the test."""

    def __init__(self, address: str, method: str, path: str, body: str | bytes | None = None,
                 headers: dict[str, str] | None = None, tls: ssl.SSLContext | None = None) -> None:
        self.connection = connect(address, e2e.LIMIT_S, tls)
        self.connection.request(method, path, body=body, headers=headers or {})
        self.answer = self.connection.getresponse()

    @property
    def status(self) -> int:
        return self.answer.status

    def line(self) -> str:
        return self.answer.readline().decode()

    def json(self) -> Any:
        return json.loads(self.line())

    def close(self) -> None:
        self.answer.close()
        self.connection.close()

    def __enter__(self) -> Stream:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Etcd:
    """A real etcd on loopback, with its files in a directory of its own."""

    def __init__(self) -> None:
        self.directory = tempfile.mkdtemp(prefix="holdfast-e2e-etcd-")
        self.port = e2e.free_port()
        peer = e2e.free_port()
        url, peer_url = f"http://127.0.0.1:{self.port}", f"http://127.0.0.1:{peer}"
        self.log = open(os.path.join(self.directory, "log"), "wb")  # pylint: disable=consider-using-with
        self.process = e2e.start_process(
            [ETCD, "--data-dir", os.path.join(self.directory, "data"), "--name", "e",
             "--listen-client-urls", url, "--advertise-client-urls", url, "--listen-peer-urls", peer_url,
             "--initial-advertise-peer-urls", peer_url, "--initial-cluster", f"e={peer_url}",
             "--log-level", "error"],
            stdin=subprocess.DEVNULL, stdout=self.log, stderr=self.log,
            env={"PATH": os.environ["PATH"], "ETCD_UNSUPPORTED_ARCH": os.uname().machine})
        e2e.wait_until(lambda: ask(self.address, "GET", "/health").json["health"] == "true", "etcd is healthy")

    @property
    def address(self) -> str:
        return f"127.0.0.1:{self.port}"

    def close(self) -> None:
        self.process.kill()
        self.process.wait()
        self.log.close()
        shutil.rmtree(self.directory, ignore_errors=True)
