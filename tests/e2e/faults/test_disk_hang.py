# SPDX-License-Identifier: Apache-2.0
"""
A disk that hangs: every node has its data directory on a file system of its own (ext4 in a file), and the leader's is
frozen (fsfreeze), so that its writes neither fail nor end. It gives way to a member whose disk works, does not win while it
hangs, even if another member leaves, and is a full member again once it is thawed; what was acknowledged is there. Needs root to mount.
"""
import os
import shutil
import time
import unittest

import grpc

from harness import acknowledged, cluster as e2e, pace, rpc
from harness.disks import PROGRAMS, Disk

MIB = 1 << 20
SLOW = 4  # for machines that are much slower than ours
GIVES_WAY_S = 2.0


@unittest.skipUnless(os.geteuid() == 0, "mounting a file system needs root")
@unittest.skipIf([p for p in PROGRAMS if shutil.which(p) is None],
                 f"needs {', '.join(p for p in PROGRAMS if shutil.which(p) is None)}")
class HangingDisk(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(5, election_timeout_ms=1000, heartbeat_ms=100,
                                   extra=f"store = {{ reserve_bytes = {MIB}; low_space_bytes = {8 * MIB}; }};")
        self.addCleanup(self.cluster.close)
        self.disks = {}
        self.addCleanup(self.close_disks)
        for node in self.cluster:
            self.disks[node.name] = Disk(node.data_dir)
        self.cluster.start()

    def close_disks(self):
        for disk in self.disks.values():
            disk.thaw()
        for node in self.cluster:
            node.close()
        for disk in self.disks.values():
            disk.close()

    def led_by(self, nodes):
        """Who of them says that it leads and is believed by the others of them; None."""
        answers = [(node, node.client.status(timeout_s=5)) for node in nodes]
        for node, own in answers:
            if own.leader == own.header.member_id and all(s.leader == own.leader and s.raftTerm == own.raftTerm
                                                          for _, s in answers):
                return node
        return None

    def wait_leader(self, nodes):
        return e2e.wait_until(lambda: self.led_by(nodes), "the others follow one of them", every_s=0.02)

    def test_the_leaders_disk_hangs(self):
        hung = self.cluster.leader()
        others = [n for n in self.cluster if n is not hung]
        writer = acknowledged.Writer(others, 0, "acknowledged/", 0.002, lambda address: rpc.Client(address, 0.5))
        with acknowledged.writing(hung, writer), pace.Pace() as machine:
            writer.wait_for_more(20)
            began = time.monotonic()
            self.disks[hung.name].freeze()
            second = self.wait_leader(others)
            took_s = time.monotonic() - began
            writer.wait_for_more()
            e2e.say(f"    {second.name} leads {took_s:.2f} s after the leader's disk began to hang; "
                    f"longest gap of a writer {writer.longest_gap_s(began):.2f} s")
            machine.check(self, took_s, GIVES_WAY_S * SLOW, "another node leads")
            self.assertIn("disk hangs", hung.log_text())

            # The next one is killed: of the three that are left with working disks one wins, never the one that hangs.
            leads_before = hung.log_text().count(" leader ")
            second.kill9()
            three = [n for n in others if n is not second]
            third = self.wait_leader(three)
            e2e.say(f"    after kill -9 of {second.name} {third.name} leads")
            second.start()
            second.wait_healthy()
            # And again by request, to each of them.
            for node in three:
                e2e.wait_until(lambda n=node: self.moved_to(n, others), f"{node.name} leads when it is asked to", every_s=0.1)
            with self.assertRaises(grpc.RpcError):  # a person cannot make it lead either
                self.move_to(self.wait_leader(others), hung)
            self.assertEqual(hung.log_text().count(" leader "), leads_before)
            self.assertEqual(hung.log_text().count("disk works again"), 0)

            self.disks[hung.name].thaw()
            hung.wait_log("disk works again")
            e2e.say(f"    back {timed(hung.healthy):.2f} s after the thaw")
            e2e.wait_until(lambda: self.moved_to(hung, list(self.cluster)), f"{hung.name} leads again when it is asked to", every_s=0.1)
        for node in others:
            writer.check(node.client)
        e2e.say(f"    {len(writer.acknowledged)} puts were acknowledged, none is lost")
        self.cluster.check_logs()
        self.cluster.stop()

    @staticmethod
    def move_to(leader, target):
        pb = rpc.proto("rpc")
        target_id = target.client.status(timeout_s=5).header.member_id
        leader.client.call("/etcdserverpb.Maintenance/MoveLeader", pb.MoveLeaderRequest(targetID=target_id),
                           pb.MoveLeaderResponse)

    def moved_to(self, target, nodes):
        leader = self.led_by(nodes)
        if leader is not None and leader is not target:
            self.move_to(leader, target)
        return leader is target


def timed(condition):
    began = time.monotonic()
    e2e.wait_until(condition, "healthy")
    return time.monotonic() - began


if __name__ == "__main__":
    e2e.main()
