# SPDX-License-Identifier: Apache-2.0
"""Clones of members are rejected, and leave no trace (trap 42). test_names.py has a clone on a host of its own."""
import pathlib
import shutil
import unittest

from harness import clones, cluster as e2e, ctl, groups, secured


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

    def announce_own_address(self, clone, original):
        path = pathlib.Path(clone.config_path)
        path.write_text(path.read_text().replace(original.peer_address, clone.peer_address))

    def update(self, at, node, address):
        return ctl.ctl(at.client_address, "member", "update", node.name, f"--peer-urls=http://{address}")

    def test_clones_that_announce_their_own_addresses_while_their_originals_are_off(self):
        n1, n2, n3 = self.begin(secured.Cluster(3, extra=groups.listed(["m"])))
        copies = {node: clones.clone_of(self, node) for node in (n2, n3)}
        for node, clone in copies.items():
            node.kill9()
            self.announce_own_address(clone, node)
        for clone in copies.values():
            clone.start()
            clones.see_waiting(clone, [n1])
            self.assertNotIn("receiving from peer", clone.log_text())
        n2.start()
        n3.start()
        self.check_unharmed()

    def test_the_machine_that_a_member_has_left_gets_no_vote(self):
        """The others' files still list it, and it has booted more often than its successor."""
        n1, n2, n3 = self.begin(e2e.Cluster(3))
        n3.terminate()
        moved = clones.clone_of(self, n3)
        self.announce_own_address(moved, n3)
        moved.start()
        clones.see_waiting(moved, [n1, n2])
        e2e.wait_until(lambda: self.update(n1, n3, moved.peer_address)[0] == ctl.OK, "the address is updated")
        moved.wait_healthy()
        for _ in range(2):
            clones.start_and_see_rejected(n3, n3)
            n3.kill9()
        moved.kill9()
        self.restart(n1)
        n3.start()
        clones.see_waiting(n3, [n1, n2])
        moved.start()
        moved.wait_healthy()
        self.assertEqual([member[0] for member in clones.members(moved)], [member[0] for member in self.members])

    def test_nodes_with_an_older_list_find_a_leader_that_has_moved(self):
        """n4 was off during the move, and n5 joins afterwards and replays it. Only the leader can send them the log."""
        self.find_a_leader_that_has_moved(puts=40)  # so that n5 gets the log in several parts

    def test_a_node_without_a_committed_list_finds_a_leader_that_has_moved(self):
        """n4 is killed before its table has any members, so it restarts with only the lists in its log."""
        self.find_a_leader_that_has_moved(puts=0)

    def find_a_leader_that_has_moved(self, puts):
        cluster = e2e.Cluster(5)
        self.addCleanup(cluster.close)
        n1, n2, n3, n4, n5 = cluster
        for node in (n1, n2, n3):
            node.write_config(members=[n1, n2, n3])
        for node in (n4, n5):
            node.write_config(members=[node], join=[n1])
        for node in (n1, n2, n3, n4):
            node.start()
        cluster.wait_healthy()
        for _ in range(puts):
            e2e.wait_until(lambda: n1.client.put("k", bytes(500_000)), "a put")
        n4.kill9()
        n3.kill9()
        n3.peer_port = e2e.free_port()
        n3.write_config(members=[n1, n2, n3])
        e2e.wait_until(lambda: self.update(n1, n3, n3.peer_address)[0] == ctl.OK, "the address is updated")
        n3.start()
        e2e.wait_until(lambda: ctl.ctl(n1.client_address, "cluster", "move-leader", "n3")[0] == ctl.OK, "n3 leads")
        for node in (n4, n5):
            node.start()
            node.wait_healthy()

    def test_member_update_does_not_choose_between_two_running_copies(self):
        n1, _, n3 = self.begin(e2e.Cluster(3))
        clone = clones.clone_of(self, n3)
        clones.start_and_see_rejected(clone, n3)
        code, _, err = self.update(n1, n3, clone.peer_address)
        self.assertEqual(code, ctl.REFUSED)
        self.assertIn("a clone of it connects from", err)
        self.check_unharmed()

    def test_after_member_update_the_old_process_gives_way_to_the_new_one(self):
        """Otherwise open connections would count one of them, and new connections the other."""
        n1, n2, n3 = self.begin(e2e.Cluster(3))
        clone = clones.clone_of(self, n3)
        e2e.wait_until(lambda: self.update(n3, n3, clone.peer_address)[0] == ctl.OK, "the address is updated")
        n3.wait_healthy()
        clone.start()
        for node in (n1, n2):
            node.wait_log(f"connected to peer peer=n3 remote={clone.peer_address} ")

    def test_the_termination_hook_of_a_clone_does_not_remove_its_original(self):
        _, _, n3 = self.begin(e2e.Cluster(3))
        clone = clones.clone_of(self, n3)
        clones.start_and_see_rejected(clone, n3)
        e2e.wait_until(lambda: clone.client.status(), "the clone's client port is open")
        code, _, err = ctl.ctl(clone.client_address, "--timeout=2s", "--node-config", clone.config_path, "cluster", "leave")
        self.assertEqual(code, ctl.REFUSED, err)
        self.assertIn("cannot reach a leader", err)
        self.check_unharmed()

    def test_a_namesake_from_elsewhere_does_not_cost_a_partition_its_only_replica(self):
        partitions = 'partitions = ({ name = "a"; to = "m"; }, { name = "z"; from = "m"; nodes = ("n3"); voters = 1; });'
        n1, n2, n3 = self.begin(e2e.Cluster(3, extra=partitions + "membership = { heal_after_s = 2; };"))
        e2e.wait_until(lambda: n1.client.put("z-only", "kept"), "the partition takes a put")
        n3.kill9()
        namesake = clones.clone_of(self, n3)
        namesake.wipe()
        self.announce_own_address(namesake, n3)
        namesake.start()
        e2e.wait_until(lambda: "a partition needs the member of this name" in n1.log_text() + n2.log_text(), "it is not admitted")
        n3.start()
        self.assertEqual(e2e.wait_until(lambda: n1.client.range("z-only").kvs, "the partition is back")[0].value, b"kept")
        self.check_unharmed()

    def test_a_node_keeps_writes_that_a_copy_at_the_members_address_has_lost(self):
        n1, n2, n3 = self.begin(e2e.Cluster(3))
        for node in (n1, n2, n3):
            node.terminate()
        copy = clones.clone_of(self, n3)
        n1.start()
        n3.start()
        e2e.wait_until(lambda: n1.client.put("order", "paid", timeout_s=5), "n1 and n3 commit a write")
        n1.terminate()
        n3.terminate()
        n3.wipe()
        shutil.copytree(copy.data_dir, n3.data_dir)
        n2.start()
        n3.start()
        for name in ("n2", "n3", "n2"):  # n2 leads, in a term that n1 has not seen
            e2e.wait_until(lambda: ctl.ctl(n2.client_address, "cluster", "move-leader", name)[0] == ctl.OK, f"{name} leads")
        for _ in range(5):
            e2e.wait_until(lambda: n2.client.put("other", "v", timeout_s=5), "the log of n2 grows")
        n1.start()
        self.assertEqual(n1.wait(), e2e.EXIT_IDENTITY)
        self.assertIn("the cluster's history differs from this node's", n1.log_text())

    def test_all_members_move_by_edited_files(self):
        cluster = self.begin(e2e.Cluster(3))
        for node in cluster:
            node.terminate()
            node.peer_port = e2e.free_port()
        for node in cluster:
            node.write_config()
        cluster.start()
        code, out, err = ctl.ctl(cluster["n1"].client_address, "cluster", "apply", "-f", cluster["n1"].config_path)
        self.assertEqual(code, ctl.OK, out + err)
        self.assertEqual(sorted((member[0], member[2]) for member in clones.members(cluster["n1"])),
                         [(member[0], [f"http://{cluster[member[1]].peer_address}"]) for member in self.members])

    def test_an_empty_node_replaces_its_namesake_from_another_address(self):
        n1, _, n3 = self.begin(e2e.Cluster(3, extra="membership = { heal_after_s = 2; };"))
        n3.kill9()
        n3.wipe()
        n3.peer_port = e2e.free_port()
        n3.write_config()
        n3.start()
        n3.wait_healthy()
        self.assertEqual(len({member[0] for member in clones.members(n1)} - {member[0] for member in self.members}), 1)


if __name__ == "__main__":
    e2e.main()
