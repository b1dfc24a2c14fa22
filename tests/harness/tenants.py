# SPDX-License-Identifier: Apache-2.0
"""tenants.py: a cluster that a greedy and a polite client share."""
from __future__ import annotations

import unittest

from harness import cluster as e2e
from harness.ctl import ctl
from harness.users import User, password

ROOT = ("--user", "root:" + password("root"))
OTHER_ADDRESS = "127.0.0.2"


class Shared(unittest.TestCase):
    def start(self, count: int = 1, extra: str = "", with_users: bool = True) -> None:
        self.cluster = e2e.Cluster(count, election_timeout_ms=1000, heartbeat_ms=100, extra=extra)
        self.addCleanup(self.cluster.close)
        self.node = self.cluster.start()["n1"]
        self.address = self.node.client_address
        self.root, self.greedy, self.polite = (self.enterContext(User(self.address)) for _ in range(3))
        self.login = ROOT if with_users else ()
        if with_users:
            self.root.add("flood")
            self.root.add("polite")
            self.root.enable()
            self.greedy.log_in("flood")
            self.polite.log_in("polite")

    def ok(self, *words: str) -> str:
        code, out, err = ctl(self.address, "--timeout", "50s", *self.login, *words)
        self.assertEqual(code, 0, out + err)
        return out
