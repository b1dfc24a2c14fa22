# SPDX-License-Identifier: Apache-2.0
"""deployment.py: examples/golinks on loopback, for the demo and the tests: five nodes with partitions, two backends, and HAProxy."""
from __future__ import annotations

import http.client
import json
import os
import re
import shutil
import subprocess
import sys
import urllib.parse
from typing import Any, NamedTuple

from harness import cluster as e2e

GOLINKS = os.path.join(e2e.ROOT, "examples", "golinks")
HAPROXY = shutil.which("haproxy") or "/usr/sbin/haproxy"


class Reply(NamedTuple):
    status: int
    location: str | None
    text: str


class Visitor:
    """A client of the application that keeps its cookie, and follows no redirect."""

    def __init__(self, address: str, cookie: str = "") -> None:
        self.address = address
        self.cookie = cookie

    def send(self, method: str, path: str, headers: dict[str, str] | None = None, **form: object) -> Reply:
        connection = http.client.HTTPConnection(self.address, timeout=2 * e2e.LIMIT_S)
        try:
            connection.request(method, path, urllib.parse.urlencode(form) or None,
                               {"Cookie": self.cookie, "Content-Type": "application/x-www-form-urlencoded", **(headers or {})})
            response = connection.getresponse()
            self.cookie = response.getheader("Set-Cookie", self.cookie).partition(";")[0]
            return Reply(response.status, response.getheader("Location"), response.read().decode())
        finally:
            connection.close()

    def board(self, search: str = "") -> dict[str, Any]:
        """The rows of the board by name."""
        connection = http.client.HTTPConnection(self.address, timeout=e2e.LIMIT_S)
        try:
            connection.request("GET", "/-/events?q=" + urllib.parse.quote(search))
            with connection.getresponse() as response:
                line = response.readline()
            assert line.startswith(b"data: "), f"the board is not ready: {line!r}"
            return {row["name"]: row for row in json.loads(line.removeprefix(b"data: "))["rows"]}
        finally:
            connection.close()


class Server:
    """A backend or the balancer."""

    def __init__(self, port: int, words: list[str], env: dict[str, str], directory: str) -> None:
        self.address = f"127.0.0.1:{port}"
        self.words = words
        self.env = {**os.environ, **env}
        self.log_path = os.path.join(directory, f"web-{port}.log")
        self.start()

    def start(self) -> None:
        with open(self.log_path, "ab") as log:
            self.process = e2e.start_process(self.words, env=self.env, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        e2e.wait_until(self.answers, f"{self.address} answers", every_s=0.05)

    def answers(self) -> bool:
        if self.process.poll() is not None:
            raise e2e.NodeEnded(f"{' '.join(self.words)} ended:\n{self.log_text()}")
        return Visitor(self.address).send("GET", "/").status == 200

    def log_text(self) -> str:
        with open(self.log_path, encoding="utf-8", errors="replace") as log:
            return log.read()

    def kill9(self) -> None:
        self.process.kill()
        self.process.wait()


class Deployment:
    def __init__(self, slower: int = 1) -> None:
        """Takes partitions and timing from the configuration of the containers. Tests stretch the timing, for busy machines."""
        with open(os.path.join(GOLINKS, "holdfast.conf"), encoding="utf-8") as file:
            text = file.read()
        election_ms, heartbeat_ms = re.findall(r"election_timeout_ms = (\d+); heartbeat_ms = (\d+)", text)[0]
        partitions = re.findall(r"^partitions = .*?\);$", text, re.S | re.M)[0]
        self.cluster = e2e.Cluster(5, "golinks", slower * int(election_ms), slower * int(heartbeat_ms), partitions)
        self.servers: list[Server] = []

    def start(self, *options: str) -> None:
        """The options are those of the backends."""
        self.cluster.start()
        self.backends = [self.start_backend(*options) for _ in range(2)]
        port = e2e.free_port()
        env = {"GOLINKS_LISTEN": f"127.0.0.1:{port}", "GOLINKS_BACKEND_1": self.backends[0].address,
               "GOLINKS_BACKEND_2": self.backends[1].address}
        self.servers.append(Server(port, [HAPROXY, "-db", "-f", os.path.join(GOLINKS, "haproxy.cfg")], env, self.cluster.directory))
        self.address = self.servers[-1].address

    def start_backend(self, *options: str, nodes: list[str] | None = None, **env: str) -> Server:
        port = e2e.free_port()
        urls = [f"http://{address}" for address in nodes or self.cluster.endpoints.split(",")]
        words = [sys.executable, os.path.join(GOLINKS, "app.py"), "--port", str(port), *options, *urls]
        self.servers.append(Server(port, words, {"GOLINKS_PASSWORD": "", **env}, self.cluster.directory))
        return self.servers[-1]

    def check_logs(self) -> None:
        self.cluster.check_logs()
        for server in self.servers:
            assert "Traceback" not in server.log_text(), server.log_text()

    def close(self) -> None:
        for server in self.servers:
            server.kill9()
        self.cluster.close()
