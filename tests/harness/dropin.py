# SPDX-License-Identifier: Apache-2.0
"""dropin.py: starts holdfast-etcd with etcd's flags, as installers do."""
from __future__ import annotations

import os
import subprocess
import unittest
from collections.abc import Iterable

from harness import cluster as e2e
from harness.secured import Files, must

STAND_IN = f"{e2e.BIN}/holdfast-etcd"


def start(node: e2e.Node, words: list[str], program: str = STAND_IN, **variables: str) -> None:
    node.drop_client()
    with open(node.log_path, "wb") as log:
        node.process = e2e.start_process([program, *words], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                         cwd=node.cluster.directory, env=os.environ | variables)


def etcdctl(node: e2e.Node, *words: str) -> str:
    return must("etcdctl", "--endpoints", node.client_address, "--dial-timeout=30s", "--command-timeout=30s",
                *(node.tls.options if node.tls else ()), *words)


def flags(node: e2e.Node, listed: Iterable[e2e.Node], scheme: str = "http") -> list[str]:
    client, peer = f"{scheme}://{node.client_address}", f"{scheme}://{node.peer_address}"
    return [f"--name={node.name}", f"--data-dir={node.data_dir}", f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
            f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}",
            "--initial-cluster=" + ",".join(f"{n.name}={scheme}://{n.peer_address}" for n in listed)]


class Case(unittest.TestCase):
    def nodes(self, count: int) -> list[e2e.Node]:
        self.cluster = e2e.Cluster(count)
        self.addCleanup(self.cluster.close)
        return list(self.cluster)

    def serves(self) -> None:
        self.cluster.wait_healthy()
        running = self.cluster.running()
        etcdctl(running[0], "put", "key", "a value to find")
        for node in running:
            self.assertEqual(etcdctl(node, "get", "key"), "key\na value to find\n")

    def certificate(self, stem: str, name: str, hosts: str) -> Files:
        folder = self.cluster.directory
        files = Files(folder, stem)
        request = ["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes"]
        if not os.path.exists(files.ca):
            must(*request, "-subj", "/CN=etcd-ca", "-keyout", f"{folder}/ca.key", "-out", files.ca, "-addext", "keyUsage=keyCertSign")
        must(*request, "-subj", f"/CN={name}", "-keyout", files.key, "-out", files.cert, "-CA", files.ca, "-CAkey", f"{folder}/ca.key",
             "-addext", "basicConstraints=CA:FALSE", "-addext", "extendedKeyUsage=serverAuth,clientAuth",
             "-addext", f"subjectAltName=DNS:localhost,IP:127.0.0.1,IP:127.0.0.2,{hosts}")
        return files
