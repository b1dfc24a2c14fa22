# SPDX-License-Identifier: Apache-2.0
"""holdfastctl leaves a node that sends clients away if it knows another one, and still reaches it otherwise."""
import os
import unittest

from harness import disks  # before gRPC starts threads

from harness import cluster as e2e
from harness.ctl import Running

MIB = 1 << 20


@unittest.skipUnless(os.geteuid() == 0, "mounting a file system needs root")
class Aside(unittest.TestCase):
    def test_a_node_with_a_full_disk(self):
        cluster = e2e.Cluster(3, extra=f"store = {{ reserve_bytes = {MIB}; low_space_bytes = {16 * MIB}; }};")
        self.addCleanup(cluster.close)
        n1, _, n3 = cluster
        disk = disks.Disk(n3.data_dir)
        self.addCleanup(disk.close)
        cluster.start()
        both, dead = f"{n3.client_address},{n1.client_address}", f"127.0.0.1:{e2e.free_port()}"

        def ctl(endpoints, *words):
            code, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", endpoints, *words])
            self.assertEqual(code, 0, out + err)
            return out, err

        n1.client.put("k", "before")
        watches = [Running([e2e.HOLDFASTCTL, "-e", endpoints, "watch", "k", "--rev", "1"]) for endpoints in (both, n3.client_address)]
        for watch in watches:
            self.addCleanup(watch.close)
            self.assertEqual(watch.lines(3), ["PUT", "k", "before"])
        disks.fill(n3.data_dir, leave=8 * MIB)
        watches[0].wait_err(f"continuing at {n1.client_address}")

        passed_over = f"holdfastctl: {n3.client_address}: has stepped aside; trying the next endpoint\n"
        e2e.wait_until(lambda: ctl(both, "get", "k") == ("k\nbefore\n", passed_over), "n3 is passed over")
        e2e.wait_until(lambda: ctl(both, "put", "k", "after"), "the others take writes")
        for watch in watches:
            self.assertEqual(watch.lines(3), ["PUT", "k", "after"])
        self.assertEqual(ctl(n3.client_address, "get", "k"), ("k\nafter\n", ""))
        self.assertEqual(ctl(f"{n3.client_address},{dead}", "get", "k")[0], "k\nafter\n")
        self.assertIn("n3 is degraded (aside) and sheds its clients", ctl(n3.client_address, "cluster", "status")[0])
        self.assertIn("WARNING: disk_full, 3 of 3", e2e.run([e2e.HOLDFASTCTL, "-e", n3.client_address, "doctor"])[1])


if __name__ == "__main__":
    e2e.main()
