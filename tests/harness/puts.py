# SPDX-License-Identifier: Apache-2.0
"""puts.py: concurrent writes at full speed or at a fixed rate, where acknowledged.Writer is too light. None may fail or be lost."""
from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Sequence

from harness import cluster as e2e


class Puts:
    """`holdfastctl bench put` for the duration of a `with` block. It never retries. options: further ones for that command."""

    def __init__(self, nodes: Sequence[e2e.Node], *options: object, keys_stay: bool = True) -> None:
        """keys_stay: False if the test deletes the keys, so that lost puts cannot be counted."""
        self.keys_stay = keys_stay
        self.node = nodes[0]
        self.words = [e2e.HOLDFASTCTL, "-e", ",".join(node.client_address for node in nodes), "--timeout", f"{e2e.LIMIT_S}s",
                      *(nodes[0].tls.options if nodes[0].tls else ()), "bench", "put", "--connections", str(len(nodes)),
                      "--duration", "60m", *map(str, options)]

    def __enter__(self) -> Puts:
        self.log = tempfile.NamedTemporaryFile()
        self.acknowledged = 0
        self.before = self.stored()
        self.process = e2e.start_process([*self.words, "--file", self.log.name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                         text=True)
        self.wait_for_more()
        return self

    def stored(self) -> int:
        """The sum of the versions of the command's keys. Each put adds one."""
        kvs = e2e.wait_until(lambda: self.node.client.prefix("bench/", keys_only=True), "the keys are read").kvs
        return sum(kv.version for kv in kvs)

    def count(self) -> int:
        """The acknowledged puts so far. It lags by the command's output buffer."""
        self.acknowledged += self.log.read().count(b"\n")
        return self.acknowledged

    def wait_for_more(self, count: int = 1) -> None:
        goal = self.count() + count
        e2e.wait_until(lambda: self.count() >= goal or self.process.poll() is not None, f"{count} more puts are acknowledged")

    def __exit__(self, problem: object, *_: object) -> None:
        self.process.terminate()
        try:
            out = self.process.communicate(timeout=e2e.LIMIT_S)[0]
            self.count()
        finally:
            self.process.kill()
            self.log.close()
        if not problem:
            assert self.process.returncode == 0, out
            found = self.stored() - self.before
            assert found >= self.acknowledged or not self.keys_stay, f"{self.acknowledged} puts were acknowledged, but {found} are stored"
