# SPDX-License-Identifier: Apache-2.0
"""security_page.py: the secure cluster of docs/security.md, created with the commands of that page."""
from __future__ import annotations

import os
import pathlib
import unittest
from collections.abc import Callable
from typing import Any

from harness import cluster as e2e, document, machines

PAGE = os.path.join(e2e.ROOT, "docs", "security.md")


class Page(unittest.TestCase):
    """The cluster of the first section, and the other machines of the page."""

    def setUp(self) -> None:
        self.site = machines.Site(["host1", "host2", "host3"])
        self.addCleanup(self.site.close)
        self.prod = pathlib.Path(self.site.directory, "prod")
        self.app, self.monitor = self.add_client_machine("app1", "shop"), self.add_client_machine("monitor", "prometheus")
        self.done = document.shell_blocks(PAGE, "Creating a secure cluster")
        out = self.site.run_at_desk(line for _, lines in self.done for line in lines)
        self.assertEqual((out.count("hello"), out.count("permission denied")), (2, 1), out)
        self.functions = ["cd prod"]

    def add_client_machine(self, name: str, user: str) -> Any:
        machine = self.site.add(name)
        del self.site.nodes[name]
        with open(machine.root / "etc/passwd", "a", encoding="ascii") as users:
            users.write(f"{user}:x:0:0::/:\n")
        self.site.network.names_follow()
        return machine

    def follow(self, heading: str, after_block: Callable[[], None] = lambda: None) -> None:
        """Each block runs in a new shell, which knows the functions of the blocks before."""
        for block in document.shell_blocks(PAGE, heading):
            self.done.append(block)
            self.site.run_at_desk([*self.functions, *block[1], f"declare -f copy copy_certificates trust >{self.prod}/functions || true"])
            self.functions = ["cd prod", ". ./functions"]
            after_block()
