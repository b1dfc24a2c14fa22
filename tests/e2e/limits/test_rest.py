# SPDX-License-Identifier: Apache-2.0
"""A node gives its memory back after a load, and serves the same data afterwards."""
import unittest

from harness import cluster as e2e


def own_mib(node):
    """Without the pages of the program and its libraries."""
    with open(f"/proc/{node.pid}/status", encoding="ascii") as file:
        return int(next(line for line in file if line.startswith("RssAnon:")).split()[1]) / 1024


class Rest(unittest.TestCase):
    def test_memory_returns_after_a_load(self):
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        node = cluster.start()["n1"]
        idle = own_mib(node)
        node.client.put("kept", "value")
        code, _, problem = e2e.run([e2e.HOLDFASTCTL, "--endpoints", node.client_address, "bench", "put", "--requests", "100000",
                                    "--key-count", "100000", "--connections", "4", "--streams", "100"], timeout_s=10 * e2e.LIMIT_S)
        self.assertEqual(code, 0, problem)
        grown = own_mib(node) - idle
        self.assertGreater(grown, 16)
        e2e.wait_until(lambda: own_mib(node) - idle < grown / 2, "the node gives memory back", 4 * e2e.LIMIT_S, 0.2)
        self.assertEqual(node.client.range("kept").kvs[0].value, b"value")


if __name__ == "__main__":
    e2e.main()
