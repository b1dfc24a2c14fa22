# SPDX-License-Identifier: Apache-2.0
"""Clones of running members are rejected, and leave no trace (trap 42). test_names.py has a clone on a host of its own."""
import unittest

import clones
import cluster as e2e
import groups
import secured


class Clones(unittest.TestCase):
    def begin(self, cluster):
        self.cluster = cluster
        self.addCleanup(cluster.close)
        cluster.start()
        self.members = clones.members(cluster["n1"])
        return cluster

    def restart(self, node):
        node.kill9()
        node.start()
        node.wait_healthy()

    def check_unharmed(self):
        for node in self.cluster.running():
            for key in ("a", "z"):
                e2e.wait_until(lambda: node.client.put(key, "v", timeout_s=5), f"{node.name} takes a put")
            self.assertEqual(clones.members(node), self.members)
        self.cluster.check_logs()

    def test_all_machines_with_their_certificates_and_partitions(self):
        cluster = self.begin(secured.Cluster(3, extra=groups.listed(["m"])))
        copies = {node: clones.clone_of(self, node) for node in cluster}
        for node, clone in copies.items():
            clones.start_and_see_rejected(clone, node)
            clone.wait_log("is a clone")
        self.check_unharmed()
        self.restart(cluster["n1"])
        for clone in copies.values():
            clone.kill9()
        self.restart(cluster["n2"])  # with the boot number that its clone has used
        self.check_unharmed()

    def test_a_clone_reboots_while_a_member_is_down(self):
        n1, n2, n3 = self.begin(e2e.Cluster(3))
        clone = clones.clone_of(self, n1)
        n3.kill9()
        for _ in range(3):
            clones.start_and_see_rejected(clone, n1)
            self.check_unharmed()
            clone.kill9()
        self.restart(n2)
        self.restart(n1)
        self.check_unharmed()

    def test_an_older_clone_does_not_take_the_place_of_its_original(self):
        n1, n2, _ = self.begin(e2e.Cluster(3))
        clone = clones.clone_of(self, n1)
        self.restart(n1)
        clones.start_and_see_rejected(clone, n1)
        n1.kill9()
        clone.wait_log("files were put back from an older copy")
        n1.start()
        e2e.wait_until(lambda: n2.log_text().count("clone rejected") > 1, "the clone is rejected under its new id")
        self.check_unharmed()


if __name__ == "__main__":
    e2e.main()
