# SPDX-License-Identifier: Apache-2.0
"""puts.py: continuous writes, of which none may fail."""
from __future__ import annotations

import subprocess
import tempfile
from collections.abc import Sequence

from harness import cluster as e2e


class Puts:
    """`holdfastctl bench put` for the duration of a `with` block. It never retries. options: further ones for that command."""

    def __init__(self, nodes: Sequence[e2e.Node], *options: object) -> None:
        self.words = [e2e.HOLDFASTCTL, "-e", ",".join(node.client_address for node in nodes), "--timeout", f"{e2e.LIMIT_S}s",
                      *(nodes[0].tls.options if nodes[0].tls else ()), "bench", "put", "--connections", str(len(nodes)),
                      "--duration", "60m", *map(str, options)]

    def __enter__(self) -> Puts:
        self.log = tempfile.NamedTemporaryFile()
        self.acknowledged = 0
        self.process = e2e.start_process([*self.words, "--file", self.log.name], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                         text=True)
        self.wait_for_more()
        return self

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
        finally:
            self.process.kill()
            self.log.close()
        assert problem or self.process.returncode == 0, out
