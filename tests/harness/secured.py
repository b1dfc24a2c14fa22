# SPDX-License-Identifier: Apache-2.0
"""secured.py: a cluster with certificates from `holdfastctl certs`, other certificates from openssl, and clients that use TLS."""
from __future__ import annotations

import http.client
import os
import pathlib
import shutil
import socket
import ssl
from typing import Any

from harness import cluster as e2e


def must(*words: str) -> str:
    """The output of a program that has to succeed."""
    code, out, err = e2e.run(words)
    assert code == 0, f"{' '.join(words)}: exit code {code}: {out}{err}"
    return out


def validity(days: int) -> list[str]:
    """Options of `openssl x509`. days -1: expired. OpenSSL 3.4 and later refuse that number, and take dates instead."""
    if days < 0 and "-not_after" in "".join(e2e.run(["openssl", "x509", "-help"])[1:]):
        return ["-not_before", "20200101000000Z", "-not_after", "20200102000000Z"]
    return ["-days", str(days)]


class Files:
    """A certificate, its key and the trusted CA."""

    def __init__(self, folder: str, stem: str) -> None:
        self.cert, self.key, self.ca = f"{folder}/{stem}.crt", f"{folder}/{stem}.key", f"{folder}/ca.crt"

    @property
    def options(self) -> list[str]:
        """For holdfastctl, etcdctl and curl."""
        return ["--cacert", self.ca, "--cert", self.cert, "--key", self.key]

    def group(self, name: str, mode: str, more: str = "") -> str:
        return f'{name} = {{ mode = "{mode}"; cert_file = "{self.cert}"; key_file = "{self.key}"; ca_file = "{self.ca}"; {more} }};\n'

    def context(self) -> ssl.SSLContext:
        context = ssl.create_default_context(cafile=self.ca)
        context.load_cert_chain(self.cert, self.key)
        return context

    def credentials(self) -> Any:
        """For rpc.Client."""
        from harness import rpc

        return rpc.grpc.ssl_channel_credentials(*(pathlib.Path(path).read_bytes() for path in (self.ca, self.key, self.cert)))

    def der(self) -> bytes:
        return ssl.PEM_cert_to_DER_cert(pathlib.Path(self.cert).read_text(encoding="ascii"))

    def copy_to(self, other: Files) -> None:
        shutil.copy(self.key, other.key)
        shutil.copy(self.cert, other.cert)


def connect(address: str, context: ssl.SSLContext, session: ssl.SSLSession | None = None) -> ssl.SSLSocket:
    host, port = address.split(":")
    plain = socket.create_connection((host, int(port)), timeout=e2e.LIMIT_S)
    plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return context.wrap_socket(plain, server_hostname=host, session=session)


def get(connection: socket.socket, path: str) -> tuple[int, str]:
    """Status and body of a GET. The connection stays open."""
    connection.sendall(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
    with http.client.HTTPResponse(connection) as answer:
        answer.begin()
        return answer.status, answer.read().decode()


class Cluster(e2e.Cluster):
    """Nodes that require TLS on both ports, until `configure` says something else. `root` is a client's certificate."""

    def __init__(self, count: int, **more: Any) -> None:
        super().__init__(count, **more)
        self.certs_dir = os.path.join(self.directory, "certs")
        self.ca = Files(self.certs_dir, "ca")
        self.issued = 0
        self.certs("create", "-f", self["n1"].config_path)
        self.root = self.client_files("root")
        for node in self:
            self.configure(node)

    def certs(self, *words: str) -> str:
        return must(e2e.HOLDFASTCTL, "certs", *words, "--dir", self.certs_dir)

    def client_files(self, name: str) -> Files:
        self.certs("client", name)
        return Files(f"{self.certs_dir}/clients/{name}", "client")

    def files(self, node: e2e.Node) -> Files:
        return Files(f"{self.certs_dir}/nodes/{node.name}", "node")

    def configure(self, node: e2e.Node, client: str = "require", peer: str = "require", client_certificates: str = "require",
                  client_files: Files | None = None, peer_files: Files | None = None, **more: Any) -> None:
        text = (client_files or self.files(node)).group("client_tls", client, f'client_certificates = "{client_certificates}";')
        node.write_config(extra=text + (peer_files or self.files(node)).group("peer_tls", peer), **more)
        node.tls = self.root if client != "off" else None

    def openssl(self, subject: str, signer: Files | None, days: int = 30, hosts: str = "IP:127.0.0.1",
                use: str = "serverAuth,clientAuth", is_ca: bool = False, rsa: bool = False) -> Files:
        """A certificate from another tool, beside the cluster's CA. Without a signer it is self-signed. days -1: expired."""
        self.issued += 1
        files = Files(self.certs_dir, f"other-{self.issued}")
        request, extensions = files.cert + ".request", files.cert + ".extensions"
        pathlib.Path(extensions).write_text(
            "basicConstraints=critical,CA:TRUE\n" if is_ca else f"subjectAltName={hosts}\nextendedKeyUsage={use}\n", encoding="ascii")
        kind = ["rsa:2048"] if rsa else ["ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
        must("openssl", "req", "-new", "-newkey", *kind, "-nodes", "-subj", subject, "-keyout", files.key, "-out", request)
        signing = ["-CA", signer.cert, "-CAkey", signer.key] if signer else ["-key", files.key]
        must("openssl", "x509", "-req", "-in", request, *signing, *validity(days), "-extfile", extensions, "-out", files.cert)
        return files

    def ctl(self, *words: str, files: Files | None = None) -> tuple[int, str, str]:
        return e2e.run([e2e.HOLDFASTCTL, "--timeout", "50s", "-e", self.endpoints, *(files or self.root).options, *words])

    def metric(self, node: e2e.Node, name: str) -> float:
        text = e2e.http_get(node.client_address, "/metrics", e2e.LIMIT_S, self.root.context())[1]
        return next(float(line.split()[-1]) for line in text.splitlines() if line.startswith(name + " "))

    def shown(self, address: str) -> bytes:
        """The certificate that a port shows to a new connection."""
        with connect(address, self.files(self["n1"]).context()) as connection:
            return connection.getpeercert(binary_form=True)
