# SPDX-License-Identifier: Apache-2.0
"""
Tests that run side by side get different ports from cluster.py, also before their nodes listen.
"""
import subprocess
import unittest

from harness import cluster as e2e

PROCESSES, PORTS = 8, 300  # random draws without a reservation would surely meet
CHILD = f"import sys; from harness import cluster; print(*[cluster.free_port() for _ in range({PORTS})], flush=True); sys.stdin.read()"


class Ports(unittest.TestCase):
    def test_no_port_is_given_twice(self):
        children = [e2e.start_process(e2e.python("-c", CHILD), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
                    for _ in range(PROCESSES)]
        ports = [port for child in children for port in child.stdout.readline().split()]
        for child in children:
            child.communicate(timeout=e2e.LIMIT_S)
        self.assertEqual(len(ports), PROCESSES * PORTS)
        self.assertEqual(len(set(ports)), len(ports))


if __name__ == "__main__":
    e2e.main()
