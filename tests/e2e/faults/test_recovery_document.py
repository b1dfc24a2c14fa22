# SPDX-License-Identifier: Apache-2.0
"""
The commands of docs/recovery.md for lost disks, run as they stand there on three nodes. test_backup_document.py runs those
that need an archive.

A block that begins with "```sh host1 host2" is run on those hosts, one after the other. Each host is a node on loopback with
directories of its own in place of PATHS. systemctl is the one command that is not run: there is no systemd, so the test
starts and stops holdfastd itself.
"""
import glob
import os
import pathlib
import unittest

from harness import cluster as e2e, ctl, document, groups, isolation

RECOVERY = os.path.join(e2e.ROOT, "docs", "recovery.md")
BACKUPS = os.path.join(e2e.ROOT, "docs", "backups.md")


@isolation.required
class LostDisks(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(3, extra=groups.listed(["k050"]) if "partitions" in self.id() else "")
        self.addCleanup(self.cluster.close)
        self.cluster.start()
        self.one, self.two, self.three = self.cluster
        self.backups = os.path.join(self.cluster.directory, "backup")
        os.mkdir(self.backups)
        for i in range(100):
            self.one.client.put(f"k{i:03}", f"v{i}")
        self.cluster.wait_equal_revision()

    def systemctl(self, node, verb, unit):
        self.assertEqual(unit, "holdfastd")
        if verb == "start":
            node.start()
        else:
            self.assertEqual(verb, "stop")
            if node.alive():
                node.drop_client()
                node.terminate()

    def shell(self, node, line):
        paths = {"/etc/holdfast/holdfast.conf": node.config_path, "/var/lib/holdfast": node.data_dir,
                 "/srv/backup": self.backups}
        for theirs, ours in paths.items():
            line = line.replace(theirs, ours)
        env = dict(os.environ, PATH=f"{e2e.BIN}:{os.environ['PATH']}", HOLDFASTCTL_ENDPOINTS=node.client_address)
        code, out, err = e2e.run(["bash", "-c", line], env=env)
        self.assertEqual(code, 0, f"on {node.name}: {line}\n{out}{err}")
        if "--plan" in line:
            peers = {f"host{i}:2380": member.peer_address for i, member in enumerate(self.cluster, 1)}
            for theirs, ours in (paths | peers).items():
                out = out.replace(ours, theirs)
            self.plan = out

    def follow(self, heading, page=RECOVERY, on=None):
        """on: these hosts in place of those that the page names."""
        for hosts, lines in document.shell_blocks(page, heading):
            for host in on or hosts:
                node = self.cluster[host.replace("host", "n")]
                for line in lines:
                    words = line.split()
                    if words[0] == "systemctl":
                        self.systemctl(node, *words[1:])
                    else:
                        self.shell(node, line)

    def lose(self, *nodes):
        """The process dies with its disk, and an empty one takes its place."""
        for node in nodes:
            node.drop_client()
            node.kill9()
            node.wipe()
            os.mkdir(node.data_dir)

    def check(self):
        """All three vote and have the keys."""

        def all_vote():
            code, text, _ = ctl.ctl(self.one.client_address, "cluster", "status", "-o", "json")
            return code == 0 and text.count('"role":"voter"') == 3

        self.cluster.wait_healthy()
        e2e.wait_until(all_vote, "all three nodes vote", every_s=0.1)
        for node in self.cluster:
            self.assertEqual([(kv.key, kv.value) for kv in node.client.prefix("k").kvs],
                             [(f"k{i:03}".encode(), f"v{i}".encode()) for i in range(100)])
        self.cluster.check_logs()
        self.cluster.stop()

    def test_one_disk(self):
        self.lose(self.two)
        self.follow("Replacing a failed node")
        self.check()

    def test_an_emptied_node_keeps_its_old_files_and_those_of_other_nodes(self):
        neighbour = pathlib.Path(self.two.data_dir, "n1", "raft.db")
        neighbour.parent.mkdir()
        neighbour.write_text("of another node")
        self.follow("Wiping a node")
        self.assertEqual(len(glob.glob(f"{self.two.data_dir}.old-*/group-0/kv.db")), 1)
        self.follow("Replacing a failed node")
        self.assertEqual(neighbour.read_text(), "of another node")
        self.check()

    def test_a_majority(self):
        self.lose(self.two, self.three)
        self.follow("Recovering from quorum loss")
        document.check_output(RECOVERY, "recover --plan", self.plan)
        self.check()

    def test_a_majority_with_partitions(self):
        self.one.client.prefix("k")  # so n1 has all writes
        self.lose(self.two, self.three)
        self.follow("Recovering from quorum loss")
        self.assertIn('recovers       partition p1 (the keys from "k050" on) from its replica on n1', self.plan)
        self.check()

    def test_everything(self):
        self.follow("Saving a snapshot", BACKUPS)
        self.lose(self.two)
        self.follow("Wiping a node", on=["host1", "host3"])
        self.follow("Restoring from a snapshot")
        document.check_output(RECOVERY, "snapshot restore --plan", self.plan)
        self.check()


if __name__ == "__main__":
    e2e.main()
