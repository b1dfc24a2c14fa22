# SPDX-License-Identifier: Apache-2.0
"""The format that raft.db has after a start, however the node got its data, a node that starts itself again, and systemd."""
import contextlib
import glob
import os
import pathlib
import signal
import socket
import sqlite3
import unittest
from unittest import mock

from harness import cluster as e2e, damage

UPGRADED = "database file upgraded"


def format_of(path):
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
        return db.execute("PRAGMA user_version").fetchone()[0]


class Formats(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(3, raft="log_keep_bytes = 1048576;")
        self.addCleanup(self.cluster.close)
        self.cluster.start_bootstrapped(count=2)
        self.cluster.wait_healthy()
        self.founder = self.cluster["n1"]
        self.founder.client.put("k", "v")
        self.wanted = format_of(f"{self.founder.data_dir}/raft.db")
        self.assertGreaterEqual(self.wanted, 5)
        for node in self.cluster.running():
            self.assertNotIn("cluster version raised", node.log_text())

    def check(self, node):
        node.wait_healthy()
        node.client.put("k", node.name)
        self.assertEqual(format_of(f"{node.data_dir}/raft.db"), self.wanted)

    def test_a_node_that_joins_by_a_snapshot_and_then_loses_its_log(self):
        def is_trimmed():
            self.founder.client.put("large", "x" * 500000)
            with contextlib.closing(sqlite3.connect(f"file:{self.founder.data_dir}/raft.db?mode=ro", uri=True)) as db:
                return db.execute("SELECT count(*) FROM log WHERE type = 2").fetchone()[0] == 0

        e2e.wait_until(is_trimmed, "the log has no configuration", every_s=0.2)
        node = self.cluster["n3"]
        node.write_config([node], join=[self.founder])
        node.start()
        node.wait_log("snapshot installed")
        self.check(node)
        e2e.wait_until(lambda: not any(m.isLearner for m in node.client.members().members), "all three vote")
        self.cluster.wait_equal_revision()
        damage.stop(node)
        for path in glob.glob(f"{node.data_dir}/raft.db*"):
            os.remove(path)
        node.start()
        self.check(node)
        for node in self.cluster:
            self.assertNotIn(UPGRADED, node.log_text())

    def test_a_restored_node(self):
        backup = f"{self.cluster.directory}/backup.db"
        node = self.cluster["n3"]
        node.write_config([node])
        save = ["-e", self.founder.client_address, "snapshot", "save", backup]
        for words in (save, ["snapshot", "restore", backup, "-f", node.config_path]):
            code, out, err = e2e.run([e2e.HOLDFASTCTL, *words])
            self.assertEqual(code, 0, out + err)
        node.start()
        self.check(node)
        self.assertNotIn(UPGRADED, err + node.log_text())


class StartsAgain(unittest.TestCase):
    def test_it_keeps_its_name_and_asks_systemd_for_time(self):
        cluster = e2e.Cluster(3)
        self.addCleanup(cluster.close)
        node = cluster.start()["n3"]
        node.client.put("k", "a sound value")
        damage.flip(damage.stop(node), b"a sound value")
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as systemd:
            systemd.bind(f"{cluster.directory}/notify")
            systemd.settimeout(e2e.LIMIT_S)
            with mock.patch.dict(os.environ, NOTIFY_SOCKET=systemd.getsockname(), WATCHDOG_USEC="600000000"):
                node.start()
            said = []
            while said.count("READY=1") < 2:
                said += systemd.recv(4096).decode().split("\n")
            while said[-1] != "WATCHDOG=1":
                said += systemd.recv(4096).decode().split("\n")
        self.assertIn("starts_again", node.log_text())
        order = ["READY=1", "RELOADING=1", "EXTEND_TIMEOUT_USEC=600000000", "READY=1"]
        self.assertEqual([line for line in said if line in order], order)
        self.assertEqual(pathlib.Path(f"/proc/{node.pid}/comm").read_text(encoding="ascii"), "holdfastd\n")
        unit = pathlib.Path(e2e.ROOT, "systemd", "holdfastd.service").read_text(encoding="utf-8")
        self.assertIn("\nTimeoutStartSec=600\n", unit)


class Notifications(unittest.TestCase):
    def start(self, watched_pid):
        """A node that reports to an abstract socket. A shell expands watched_pid, and then becomes the node."""
        cluster = e2e.Cluster(1)
        self.addCleanup(cluster.close)
        self.systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.systemd.bind(f"\0{cluster.directory}")
        self.systemd.settimeout(e2e.LIMIT_S)
        node = cluster["n1"]
        node.launcher = ["sh", "-c", f'WATCHDOG_PID={watched_pid} exec "$@"', "sh"]
        with mock.patch.dict(os.environ, NOTIFY_SOCKET=f"@{cluster.directory}", WATCHDOG_USEC="30000"):
            node.start()
        return node

    def read_until(self, beginning):
        said = [""]
        while not said[-1].startswith(beginning):
            said.append(self.systemd.recv(4096).decode())
        return said

    def test_the_watchdog_is_reset_again_and_again(self):
        self.start("$$")
        self.read_until("READY=1")
        for _ in range(3):
            self.read_until("WATCHDOG=1")

    def test_the_watchdog_of_another_process_is_left_alone(self):
        node = self.start(os.getpid())
        said = self.read_until("READY=1")
        node.signal(signal.SIGTERM)
        self.assertNotIn("WATCHDOG=1", said + self.read_until("STOPPING=1"))


if __name__ == "__main__":
    e2e.main()
