# SPDX-License-Identifier: Apache-2.0
"""proxies.py: the real nginx and HAProxy in front of a cluster, with the configurations that docs/http.md shows."""
from __future__ import annotations

import os
import pathlib
import shutil
import socket
import ssl
import tempfile
from collections.abc import Sequence

from harness import cluster as e2e, document, secured

MANUAL = os.path.join(e2e.ROOT, "docs", "http.md")
NAME = "ops.example.com"
NODE_SETTINGS, = document.listings(MANUAL, "text holdfast.conf")


def program(name: str) -> str:
    path = shutil.which(name, path=os.environ["PATH"] + ":/usr/sbin")
    if path is None:
        raise SystemExit(f"{name} is missing; install it with: .ci/deps e2e")
    return path


def replaced(text: str, old: str, new: str) -> str:
    assert old in text, f"the manual's configuration no longer has {old!r}"
    return text.replace(old, new)


class Proxy:
    """kind: "nginx" or "haproxy". It listens on loopback, and has a self-signed certificate for NAME."""

    def __init__(self, kind: str) -> None:
        self.kind = kind
        self.directory = tempfile.mkdtemp(prefix="holdfast-proxy-")
        self.port = e2e.free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.origin = f"https://{NAME}:{self.port}"
        self.certificate = f"{self.directory}/ops.pem"
        secured.must("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={NAME}",
                     "-addext", f"subjectAltName=DNS:{NAME},IP:127.0.0.1", "-keyout", self.certificate, "-out", self.certificate)
        self.context = ssl.create_default_context(cafile=self.certificate)

    def from_manual(self, cluster: e2e.Cluster, prefix: str, addresses: Sequence[str] = ()) -> str:
        """The manual's text with this test's addresses and files. An empty prefix is the root. addresses: instead of the nodes'."""
        text, = document.listings(MANUAL, self.kind)
        text = replaced(text, ":443" if self.kind == "haproxy" else "443", self.address)
        text = replaced(text, "/store", prefix)
        for i, address in enumerate(addresses or [node.client_address for node in cluster]):
            text = replaced(text, f"10.0.0.{i + 1}:2379", address)
        assert "10.0.0." not in text, "the manual has more nodes than the cluster"
        return replaced(text, "/etc/ssl/private/ops.pem", self.certificate)

    def start(self, text: str) -> None:
        path = pathlib.Path(self.directory, "proxy.conf")
        if self.kind == "nginx":
            places = "".join(f"{use}_temp_path {self.directory}/{use};\n" for use in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
            path.write_text(f"daemon off; master_process off; pid {self.directory}/pid; events {{}}\n"
                            f"http {{\naccess_log off;\n{places}{text}}}\n")
            words = [program("nginx"), "-e", "stderr", "-c", str(path)]
        else:
            path.write_text("global\n    maxconn 100\n" + text)
            words = [program("haproxy"), "-db", "-f", str(path)]
        self.process = e2e.start_process(words)
        e2e.wait_until(self._listens, f"{self.kind} listens")

    def _listens(self) -> bool:
        if self.process.poll() is not None:
            raise RuntimeError(f"{self.kind} has exited")
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def close(self) -> None:
        if hasattr(self, "process"):
            self.process.kill()
            self.process.wait()
        shutil.rmtree(self.directory)
