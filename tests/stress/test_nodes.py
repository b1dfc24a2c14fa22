# SPDX-License-Identifier: Apache-2.0
"""
Three whole nodes have no data race under load and during a snapshot transfer, with the block pool that releases use
(src/actor/block_pool.h). HOLDFAST_BIN must hold binaries built with MODE=tsan.
"""
import os
import pathlib
import re
import unittest

from harness import cluster as e2e
from harness.inspecting import log_rows

LOG_KEEP_BYTES = 1 << 20
POOLED_BYTES, LARGE_BYTES = 100, 64 << 10  # the pool keeps only small blocks
LOAD_LIMIT_S = 300


def shelf_is_used(node: e2e.Node, symbols: str) -> bool:
    """Reads the array through which the pool's threads exchange blocks. The pool has no metric."""
    offset, size = (int(number, 16) for number in re.findall(r"^(\w+) (\w+) b shelf$", symbols, re.M)[0])
    maps = pathlib.Path(f"/proc/{node.pid}/maps").read_text(encoding="utf-8")
    base = int(re.findall(r"^(\w+)-.*/holdfastd$", maps, re.M)[0], 16)
    with open(f"/proc/{node.pid}/mem", "rb") as memory:
        return any(os.pread(memory.fileno(), size, offset if offset > base else base + offset))  # absolute without PIE


class Nodes(unittest.TestCase):
    def setUp(self) -> None:
        self.symbols = e2e.run(["nm", "--print-size", e2e.HOLDFASTD])[1]
        self.assertTrue("__tsan_init" in self.symbols, f"{e2e.HOLDFASTD} was not built with MODE=tsan")
        os.environ["TSAN_OPTIONS"] = "halt_on_error=1"  # the report is then the end of the node's log
        self.cluster = e2e.Cluster(election_timeout_ms=3000, heartbeat_ms=200, raft=f"log_keep_bytes = {LOG_KEEP_BYTES};")
        self.addCleanup(self.cluster.stop)  # a race during shutdown changes the exit code
        self.addCleanup(self.cluster.check_logs)
        self.cluster.start()

    def ctl(self, node: e2e.Node, *words: object) -> None:
        code, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", node.client_address, "--timeout", f"{e2e.LIMIT_S}s", *map(str, words)],
                                 timeout_s=LOAD_LIMIT_S)
        self.assertEqual(code, 0, out + err)

    def load(self, node: e2e.Node, kind: str, requests: int, *more: object) -> None:
        self.ctl(node, "bench", kind, "--requests", requests, "--key-count", 500, "--connections", 4, *more)

    def small_puts_use_the_pool(self, node: e2e.Node) -> bool:
        self.load(node, "put", 1000, "--value-size", POOLED_BYTES, "--streams", 50)
        return shelf_is_used(node, self.symbols)

    def test_load_and_a_snapshot_have_no_data_race(self) -> None:
        for node in self.cluster:
            # An idle node empties its shelf, so one look may come too late.
            self.assertTrue(any(self.small_puts_use_the_pool(node) for _ in range(10)), f"{node.name} does not use the pool")
            self.load(node, "get", 1000)
            self.load(node, "txn", 100)
            self.load(node, "watch", 200, "--watchers", 10, "--prefix")

        away, other = self.cluster.followers()
        self.load(other, "grant", 200, "--ttl", "2s")
        self.assertEqual(away.terminate(), 0)
        self.load(other, "put", 8 * LOG_KEEP_BYTES // LARGE_BYTES, "--value-size", LARGE_BYTES, "--streams", 2)
        self.ctl(other, "snapshot", "save", os.path.join(self.cluster.directory, "backup.db"))
        leader = self.cluster.leader()
        e2e.wait_until(lambda: log_rows(leader)[1] < 4 * LOG_KEEP_BYTES, "the leader has trimmed its log", every_s=0.5)
        away.start()
        self.load(other, "put", 1000, "--value-size", POOLED_BYTES)
        away.wait_log("snapshot installed")
        self.cluster.wait_healthy()
        self.ctl(away, "compact", self.cluster.wait_equal_revision())
        self.ctl(away, "check")


if __name__ == "__main__":
    e2e.main()
