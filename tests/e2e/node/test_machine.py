# SPDX-License-Identifier: Apache-2.0
"""A node on its machine: signals, owners and modes of files, a pipe for the audit log, and what it says at its start."""
import json
import os
import pathlib
import re
import signal
import unittest

from harness import cluster as e2e, secured

PLAIN_PEERS = "the peer port is plain"


class Machine(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(1, extra="client = { request_timeout_ms = 60000; };\n")
        self.addCleanup(self.cluster.close)
        self.node = self.cluster["n1"]
        self.data = pathlib.Path(self.node.data_dir)

    def ctl(self, *words):
        code, _, err = e2e.run([e2e.HOLDFASTCTL, "--timeout", "50s", "-e", self.node.client_address, *words])
        self.assertEqual(code, 0, err)
        return err

    def check(self, code):
        got, _, err = e2e.run([e2e.HOLDFASTD, "--check-config", self.node.config_path])
        self.assertEqual(got, code, err)
        return err

    def test_signals_for_reloading_are_not_fatal(self):
        self.cluster.start()
        self.node.signal(signal.SIGHUP)
        self.node.wait_log("configuration reloaded")
        for number in (signal.SIGUSR1, signal.SIGUSR2):
            self.node.signal(number)
            self.node.wait_log(f"signal ignored signal={number.name}")
        self.assertEqual(self.node.terminate(), 0)

    def test_other_users_cannot_read_new_or_old_files(self):
        self.addCleanup(os.umask, os.umask(0))
        self.data.mkdir()
        for _ in range(2):
            self.cluster.start()
            self.assertEqual([path.name for path in self.data.rglob("*") if path.stat().st_mode & 0o007], [])
            self.node.kill9()
            for path in [*self.data.glob("raft.*"), self.data / "group-0", *self.data.glob("group-0/*")]:
                path.chmod(0o755)

    def test_the_data_directory_of_etcd_is_refused(self):
        (self.data / "member" / "wal").mkdir(parents=True)
        self.assertIn("is a data directory of etcd", self.check(e2e.EXIT_CONFIG))
        self.node.start()
        self.assertEqual((self.node.wait(), os.listdir(self.data)), (65, ["member"]))
        self.assertIn("holdfastctl snapshot restore", self.node.log_text())

    @unittest.skipUnless(os.geteuid() == 0, "needs root")
    def test_a_restore_by_root_belongs_to_the_owner_of_the_parent(self):
        backup = os.path.join(self.cluster.directory, "backup.db")
        self.cluster.start()
        self.ctl("snapshot", "save", backup)
        self.node.kill9()
        self.node.wipe()
        os.chown(self.cluster.directory, 4321, 4322)
        self.ctl("snapshot", "restore", backup, "-f", self.node.config_path)
        self.assertEqual({(path.lstat().st_uid, path.lstat().st_gid) for path in [self.data, *self.data.rglob("*")]}, {(4321, 4322)})

    def test_audit_lines_wait_for_a_reader_that_pauses(self):
        pipe = os.path.join(self.cluster.directory, "audit")
        os.mkfifo(pipe)
        self.node.write_config(extra=f'auth = {{ audit_log = "{pipe}"; }};')
        with open(os.open(pipe, os.O_RDONLY | os.O_NONBLOCK), "rb") as reader:
            e2e.set_pipe_small(reader.fileno())
            self.cluster.start()
            self.ctl("bench", "put", "--requests", "500")
            os.set_blocking(reader.fileno(), True)
            self.assertEqual({json.loads(reader.readline()).get("method") for _ in range(500)}, {"Put"})
            self.ctl("bench", "put", "--requests", "500")
            self.assertEqual(self.node.terminate(), 0, "a reader that never returns does not keep the node from stopping")
        self.assertIn("the last lines of the audit log are lost", self.node.log_text())

    def test_the_place_of_the_audit_log_is_checked(self):
        for path, code, said in ((self.cluster.directory, e2e.EXIT_CONFIG, "is a directory"), (self.data / "audit", 0, "is emptied"),
                                 (f"{self.cluster.directory}/no/audit", 0, "cannot write")):
            self.node.write_config(extra=f'auth = {{ audit_log = "{path}"; }};')
            self.assertIn(said, self.check(code))
        self.node.write_config(extra='auth = { audit_log = "/var/log/holdfast/audit.log"; };')
        self.assertNotIn("bad place", self.check(0))
        for unit in ("holdfastd.service", "holdfastd@.service"):
            self.assertRegex(pathlib.Path(e2e.ROOT, "systemd", unit).read_text(), r"(?s)\nLogsDirectory=holdfast\n.*\nLimitCORE=0\n")

    def test_users_with_a_plain_peer_port_get_a_warning(self):
        self.cluster.start()
        self.ctl("user", "add", "root:secret")
        self.assertNotIn(PLAIN_PEERS, self.check(0) + self.node.log_text())
        self.assertIn(PLAIN_PEERS, self.ctl("auth", "enable"))
        self.node.wait_log(PLAIN_PEERS)
        self.node.terminate()
        self.node.start()
        e2e.wait_until(lambda: self.node.log_text().count(PLAIN_PEERS) == 2, "the next start warns, too")

    def test_a_stranger_is_not_told_the_name_of_the_cluster(self):
        other = e2e.Cluster(2, name="guess")
        self.addCleanup(other.close)
        self.node.write_config(cluster_name="private-name")
        self.cluster.start()
        other["n2"].write_config(members=[other["n2"]], join=[self.node])
        other["n2"].start()
        other["n2"].wait_log("is configured for cluster 'guess'")
        self.assertNotIn("private-name", other["n2"].log_text())

    def test_the_manual_has_the_sum_of_limits(self):
        cluster = secured.Cluster(3)
        self.addCleanup(cluster.close)
        cluster["n2"].write_config()
        manual = pathlib.Path(e2e.ROOT, "docs", "install.md").read_text()
        for name, row in (("n1", "defaults with `client_tls`"), ("n2", "defaults")):
            cluster[name].start()
            cluster[name].wait_log("sum of all limits")
            log = cluster[name].log_text()
            self.assertIn(f"| {row} | {int(re.search('limits bytes=([0-9]+)', log)[1]) / 2**30:.1f} GiB |", manual)
            self.assertNotIn("limit holder=", log)


if __name__ == "__main__":
    e2e.main()
