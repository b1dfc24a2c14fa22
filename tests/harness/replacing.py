# SPDX-License-Identifier: Apache-2.0
"""replacing.py: what the tests share in which a node loses its disk and needs a snapshot."""
from __future__ import annotations

import collections
import contextlib
import os
import pathlib
import re
import shutil
import sqlite3
import unittest

from harness import cluster as e2e, secured

LOG_KEEP, KEYS, VALUE_BYTES = 1 << 20, 2000, 8192
SMALL_LOG = f"log_keep_bytes = {LOG_KEEP}; cache_bytes_max = 0;"
SIZES = ("--key-count", KEYS, "--value-size", VALUE_BYTES)
LOAD = (*SIZES, "--rate", 300)


class Replacing(unittest.TestCase):
    def prepare(self, cluster: e2e.Cluster) -> e2e.Cluster:
        self.addCleanup(cluster.close)
        self.addCleanup(cluster.check_logs)
        return cluster

    def ctl(self, node: e2e.Node, *words: object) -> str:
        return secured.must(e2e.HOLDFASTCTL, "-e", node.client_address, "--timeout", "50s", *(node.tls.options if node.tls else ()),
                            *map(str, words))

    def fill(self, cluster: e2e.Cluster, size: int) -> None:
        self.ctl(cluster.leader(), "bench", "put", *SIZES, "--requests", size // VALUE_BYTES)
        cluster.wait_healthy()

    def lose_follower(self, cluster: e2e.Cluster) -> tuple[e2e.Node, list[e2e.Node]]:
        """Kills and empties a follower, and waits until the others have trimmed their logs. Returns it and the others."""
        lost = cluster.followers()[0]
        lost.kill9()
        for path in pathlib.Path(lost.data_dir).iterdir():  # the directory may be a mount point
            if path.is_dir():
                shutil.rmtree(path)
            elif path.name != "filler":  # of disks.fill
                path.unlink()
        cluster.check_logs()
        os.remove(lost.log_path)
        self.wait_trimmed(cluster, 6 * LOG_KEEP)
        return lost, cluster.running()

    def wait_trimmed(self, cluster: e2e.Cluster, size: int) -> None:
        for node in cluster.running():
            with contextlib.closing(sqlite3.connect(f"file:{node.data_dir}/raft.db?mode=ro", uri=True)) as db:
                e2e.wait_until(lambda: db.execute("SELECT total(length(data)) FROM log").fetchall()[0][0] < size,
                               f"{node.name} has trimmed its log", every_s=0.2)

    def snapshots(self, node: e2e.Node) -> collections.Counter[str]:
        """How many the node has installed, by the suffix of the group's actors: "" for group 0, "-1" for group 1."""
        return collections.Counter(re.findall(r"apply(\S*): snapshot installed", node.log_text()))

    def wait_replaced(self, node: e2e.Node) -> None:
        """The node serves and votes after one snapshot."""
        node.wait_log("snapshot installed")
        e2e.wait_until(lambda: max(self.snapshots(node).values()) > 1 or (node.healthy() and not node.client.status().isLearner),
                       f"{node.name} serves and votes", every_s=0.1)
        self.assertEqual(set(self.snapshots(node).values()), {1})

    def check_equal(self, cluster: e2e.Cluster) -> None:
        first, *others = (node.client.prefix(b"bench/").kvs for node in cluster)
        self.assertTrue(first and all(other == first for other in others), "the nodes' keys differ")
