# SPDX-License-Identifier: Apache-2.0
"""
A node without data creates no cluster beside an archive that may have backups, but it joins one. A script beside holdfastd
stands in for `holdfastctl backup list`, so that each node can get another answer.
"""
import os
import pathlib
import re
import shutil
import unittest
from unittest import mock

from harness import cluster as e2e
from harness import rpc  # noqa: F401  (lets wait_until know gRPC's errors)

BACKUPS, EMPTY, UNKNOWN = "exit 0", "exit 2", "echo 'holdfastctl: \"the share\" is gone' >&2; exit 1"
EXIT_DATA = 65
WAITS = "the archive may have backups, so this node creates no cluster"


class FirstStart(unittest.TestCase):
    def begin(self, *answers):
        self.cluster = e2e.Cluster(len(answers), election_timeout_ms=250, extra='backup = { to = "/srv/backup"; };')
        self.addCleanup(self.cluster.close)
        self.addCleanup(self.cluster.check_logs)
        program = shutil.copy(e2e.HOLDFASTD, self.cluster.directory)
        self.script = pathlib.Path(self.cluster.directory, "holdfastctl")
        self.script.write_text('#!/bin/sh\n[ "$1 $2 $3" = "backup list -f" ] && . "$4.answer"\n')
        self.script.chmod(0o755)
        for node, answer in zip(self.cluster, answers):
            node.program = program
            self.answer(node, answer)
        return list(self.cluster)

    def answer(self, node, commands):
        new = pathlib.Path(node.config_path + ".new")  # an empty answer would mean backups
        new.write_text(commands + "\n")
        new.replace(node.config_path + ".answer")

    def assert_no_cluster(self):
        for node in self.cluster:
            self.assertNotRegex(node.log_text(), "creating the cluster|joining the cluster")

    def test_a_single_node_ends_beside_backups(self):
        node, = self.begin(BACKUPS)
        node.start()
        self.assertEqual(node.wait(), EXIT_DATA)
        for words in ("the archive /srv/backup has backups", f"holdfastctl backup restore -f {node.config_path}",
                      "To start an empty cluster instead"):
            self.assertIn(words, node.log_text().splitlines()[-1])
        self.assert_no_cluster()
        self.answer(node, EMPTY)
        self.cluster.start()
        node.client.put("a", "1")
        node.terminate()
        self.answer(node, BACKUPS)
        self.cluster.start()  # a node with data does not ask

    def test_a_single_node_waits_until_it_can_read_the_archive(self):
        node, = self.begin(UNKNOWN)
        node.start()
        node.wait_log("the share' is gone")
        node.wait_log(WAITS)
        self.assert_no_cluster()
        self.answer(node, EMPTY)
        self.cluster.wait_healthy()

    def test_an_archive_that_comes_late_may_have_backups(self):
        node, = self.begin("kill -9 $$")
        node.start()
        node.wait_log("backup list has failed")
        self.answer(node, BACKUPS)
        node.wait_log("the archive /srv/backup has backups")
        self.assertFalse(node.healthy())
        self.assert_no_cluster()

    def test_an_answer_for_another_cluster_does_not_count(self):
        node, = self.begin(UNKNOWN)
        node.start()
        node.wait_log(WAITS)
        config = pathlib.Path(node.config_path)
        config.write_text(re.sub(r'cluster = "', 'cluster = "other-', config.read_text()))
        runs = pathlib.Path(node.config_path + ".runs")
        self.answer(node, f"echo >>{runs}; {EMPTY}")
        e2e.wait_until(lambda: runs.exists() and len(runs.read_text()) > 1, "the node has asked again")
        self.assert_no_cluster()

    def test_without_holdfastctl_the_answer_is_unknown(self):
        node, = self.begin(EMPTY)
        self.script.unlink()
        with mock.patch.dict(os.environ, PATH=self.cluster.directory):
            node.start()
        node.wait_log("holdfastctl cannot be run")
        node.wait_log(WAITS)

    def test_the_child_gets_no_file_that_the_node_has_inherited(self):
        node, = self.begin(f"[ -e /proc/$PPID/fd/7 ] && [ ! -e /proc/$$/fd/7 ] && {EMPTY}; {BACKUPS}")
        node.launcher = ["sh", "-c", 'exec "$@" 7</dev/null', "sh"]
        self.cluster.start()

    def test_a_signal_ends_the_wait_for_the_answer(self):
        node, = self.begin("exec sleep 1000")
        node.start()
        node.wait_log("looking for backups")
        self.assertEqual(node.terminate(), 0)
        self.assert_no_cluster()

    def test_bootstrap_creates_no_cluster(self):
        node, = self.begin(BACKUPS)
        node.write_config(bootstrap=True)
        node.start()
        node.wait_log(WAITS)
        self.assertIn("holdfastctl backup restore", node.log_text())
        self.assert_no_cluster()

    def test_one_member_without_an_answer_keeps_the_others_from_creating_a_cluster(self):
        first, second = self.begin(EMPTY, UNKNOWN)
        first.start()
        second.start()
        second.wait_log(WAITS)
        e2e.wait_until(lambda: all("connected to peer" in node.log_text() for node in self.cluster), "the nodes are connected")
        self.assertFalse(first.healthy())
        self.assert_no_cluster()
        self.answer(second, EMPTY)
        self.cluster.wait_healthy()

    def test_a_node_that_lost_its_disk_joins(self):
        first, _, _ = self.begin(EMPTY, EMPTY, EMPTY)
        self.cluster.start()
        first.client.put("a", "1")
        first.kill9()
        first.wipe()
        self.answer(first, BACKUPS)
        first.start()
        first.wait_healthy()
        self.assertEqual(first.client.range("a").count, 1)

    def test_a_node_joins_without_an_answer_and_then_stops_asking(self):
        first, _, _ = self.begin(EMPTY, EMPTY, EMPTY)
        self.cluster.start()
        first.kill9()
        first.wipe()
        pid_file = pathlib.Path(first.config_path + ".pid")
        self.answer(first, f"echo $$ >{pid_file}; exec sleep 1000")
        first.start()
        first.wait_healthy()
        e2e.wait_until(lambda: not os.path.exists(f"/proc/{int(pid_file.read_text())}"),
                       "the node has ended its child")
        self.assertNotIn("will not create a cluster", first.log_text())

    def test_slow_answers_only_delay_a_new_cluster(self):
        nodes = self.begin(*['until [ -e "$4.go" ]; do sleep 0.1; done; ' + EMPTY] * 3)
        for node in nodes:
            node.start()
        for node in nodes:
            node.wait_log(WAITS)
        for node in nodes:
            self.assert_no_cluster()
            pathlib.Path(node.config_path + ".go").touch()
        self.cluster.wait_healthy()

    def test_nodes_that_start_before_the_restored_one_join_it(self):
        first, _, last = self.begin(EMPTY, EMPTY, EMPTY)
        self.cluster.start()
        first.client.put("a", "1")
        backup = os.path.join(self.cluster.directory, "backup.db")
        self.assertEqual(e2e.run([e2e.HOLDFASTCTL, "-e", first.client_address, "snapshot", "save", backup])[0], 0)
        for node in self.cluster:
            node.kill9()
            node.wipe()
            os.remove(node.log_path)
            self.answer(node, BACKUPS)
        for node in self.cluster:
            node.start()
            node.wait_log(WAITS)
        last.terminate()
        self.assert_no_cluster()
        code, _, said = e2e.run([e2e.HOLDFASTCTL, "snapshot", "restore", backup, "-f", last.config_path])
        self.assertEqual(code, 0, said)
        last.start()
        self.cluster.wait_healthy()
        self.assertEqual(first.client.range("a").count, 1)


if __name__ == "__main__":
    e2e.main()
