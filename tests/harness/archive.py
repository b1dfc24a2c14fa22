# SPDX-License-Identifier: Apache-2.0
"""archive.py: a cluster with a backup service beside each node, and restores of its archive."""
from __future__ import annotations

import json
import os
import pathlib
import subprocess
from typing import Any

from harness import cluster as e2e, rpc


class Archived(e2e.Cluster):
    """settings: keys of the group `backup`. Without `to` among them, the archive is the folder `self.archive`."""

    def __init__(self, count: int, settings: str = "", extra: str = "", name: str = "test") -> None:
        super().__init__(count, name=name, extra=extra)
        self.archive = pathlib.Path(self.directory, "archive")
        self.archive.mkdir()
        self.services: dict[str, subprocess.Popen[Any]] = {}
        self.extra += "\nbackup = { " + ("" if settings.startswith("to =") else f'to = "{self.archive}"; ') + settings + " };"
        self.environment = dict(os.environ, TMPDIR=self.directory)
        for node in self:
            node.write_config()

    def start_service(self, node: e2e.Node, program: str = e2e.HOLDFASTCTL) -> None:
        with open(node.log_path, "ab") as log:
            self.services[node.name] = e2e.start_process([program, "backup", "run", "-f", node.config_path],
                                                         stdout=log, stderr=log, env=self.environment)

    def start_all(self) -> Archived:
        self.start()
        for node in self:
            self.start_service(node)
        return self

    def stop_services(self) -> None:
        for service in self.services.values():
            service.terminate()
        codes = [service.wait(e2e.LIMIT_S) for service in self.services.values()]
        self.services = {}
        assert not any(codes), f"the services have ended with {codes}"

    def close(self) -> None:
        for service in self.services.values():
            service.kill()
            service.wait()
        super().close()

    def report(self, client: Any = None) -> Any:
        messages = rpc.proto("holdfast")
        client = client or self.running()[0].client
        return client.call("/holdfast.v1.Cluster/GetCluster", messages.GetClusterRequest(linearizable=True),
                           messages.GetClusterResponse).backup.report

    def wait_archived(self, revision: int = 1) -> None:
        e2e.wait_until(lambda: self.report().archived_revision >= revision, f"revision {revision} is archived", 120, 0.1)

    def files(self) -> list[pathlib.Path]:
        return sorted(path for path in self.archive.rglob("*") if path.is_file())

    def backup(self, *words: str, node: e2e.Node | None = None) -> tuple[int, str, str]:
        return e2e.run([e2e.HOLDFASTCTL, "backup", *words, "-f", (node or self["n1"]).config_path], env=self.environment)

    def empty_node(self) -> e2e.Node:
        """A machine without data that has the same archive, and lists only itself."""
        node = e2e.Node(self, f"n{len(self.nodes) + 1}")
        node.write_config([node])
        return node

    def restored(self, node: e2e.Node, *words: str) -> Any:
        code, out, err = self.backup("restore", "-o", "json", *words, node=node)
        assert code == 0, err
        return json.loads(out)


def dump(client: Any, revision: int = 0) -> list[tuple[Any, ...]]:
    return [(kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version, kv.lease)
            for kv in client.range(b"\0", b"\0", revision=revision).kvs]
