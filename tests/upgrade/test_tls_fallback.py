# SPDX-License-Identifier: Apache-2.0
"""A node of 0.1.0 knows no TLS. Nodes with peer_tls.mode "accept" use plain text with it, and TLS with each other."""
import re
import unittest

from harness import cluster as e2e, released, secured


class Mixed(unittest.TestCase):
    def test_accept_works_with_the_released_version(self):
        program = str(released.programs() / "holdfastd")
        cluster = secured.Cluster(3)
        self.addCleanup(cluster.close)
        for node in cluster:
            cluster.configure(node, "off", "accept")
        cluster["n1"].write_config()
        cluster["n1"].program = program
        cluster.start()
        for line in ("peer=n1 .* tls=no", "peer=n3 .* tls=yes"):
            e2e.wait_until(lambda: re.search(line, cluster["n2"].log_text()), line)


if __name__ == "__main__":
    e2e.main()
