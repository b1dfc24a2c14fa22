# SPDX-License-Identifier: Apache-2.0
"""odd_machine.py: gives an unchanged node a wrong clock or a slow disk, or lets days pass for it in a moment (odd_machine.c)."""
from __future__ import annotations

import os
import pathlib
import shlex
import signal
import struct
import subprocess

from harness import cluster as e2e


class Machine:
    """It applies from the node's next start."""

    def __init__(self, node: e2e.Node) -> None:
        self.node = node
        self.values = {"wall_s": 0, "steady_s": 0, "sync_ms": 0}
        folder = pathlib.Path(node.cluster.directory)
        self.path, script, library = folder / f"{node.name}.machine", folder / f"{node.name}.sh", folder / "odd_machine.so"
        if not library.exists():
            subprocess.run(["cc", "-shared", "-fPIC", "-o", library, pathlib.Path(__file__).with_suffix(".c")], check=True)
        self.path.touch()
        self.add()
        self.environment = {"LD_PRELOAD": str(library), "ODD_MACHINE": str(self.path),
                            "ASAN_OPTIONS": "verify_asan_link_order=0:" + os.environ.get("ASAN_OPTIONS", "")}
        words = ["env", *(f"{name}={value}" for name, value in self.environment.items()), node.program]
        script.write_text(f'#!/bin/sh\nexec {shlex.join(words)} "$@"\n', encoding="utf-8")
        script.chmod(0o755)
        node.program = str(script)

    def add(self, **changes: int) -> None:
        """Adds to `values`. The steady clock must not go back."""
        for name, change in changes.items():
            self.values[name] += change
        with open(self.path, "r+b") as file:
            file.write(struct.pack("3q", *self.values.values()))
        if self.node.alive():
            self.node.signal(signal.SIGHUP)  # the node reads the time of day after each signal
