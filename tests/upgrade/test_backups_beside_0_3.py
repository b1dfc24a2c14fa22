# SPDX-License-Identifier: Apache-2.0
"""Origins, eras and the cluster's clock beside holdfast 0.3, which knows none of them."""
import os
import sys
import time
import unittest

from harness import cluster as e2e, ctl, odd_machine, released, backup_calls as backups
from harness import revision_times, users

sys.path.append(f"{e2e.ROOT}/tests/e2e/backup")
import test_clocks  # noqa: E402


class Beside(unittest.TestCase):
    def setUp(self):
        self.old = released.programs(released.V0_3)
        self.cluster = e2e.Cluster(2)
        self.addCleanup(self.cluster.close)
        self.cluster["n2"].program = str(self.old / "holdfastd")
        self.cluster.start()

    def restore(self, holdfastctl):
        """Restores n1 from a snapshot, and lets n2 join it. Returns the header of the last write before."""
        n1, path = self.cluster["n1"], os.path.join(self.cluster.directory, "backup.db")
        last = n1.client.put("k", "v").header
        self.assertEqual(ctl.ctl(n1.client_address, "snapshot", "save", path)[0], 0)
        for node in self.cluster:
            node.kill9()
            node.wipe()
        self.assertEqual(e2e.run([holdfastctl, "snapshot", "restore", path, "-f", n1.config_path])[0], 0)
        os.remove(path)
        self.cluster.start()
        return last

    def test_an_old_member_joins_a_cluster_with_an_origin(self):
        n1, n2 = self.cluster
        last = self.restore(e2e.HOLDFASTCTL)
        state = backups.call(n1.client, "GetBackupState")
        self.assertEqual((state.feature_level, state.origin.cluster_id, state.origin.revision), (3, last.cluster_id, last.revision))
        self.assertEqual(list(backups.call(n2.client, "GetBackupState").rows), [r for r in state.rows if r.name != b"saved_policy"])
        self.assertIn("archived_era must be 0", users.refusal(backups.report, n1.client, archived_ms=1000, archived_era=1))
        revision, time_ms = revision_times.marked_put(n2.client, "k")
        backups.report(n1.client, archived_revision=revision, archived_ms=time_ms, verified_ms=time_ms + 10**9)
        backups.call(n1.client, "ReportBackup", verification=True, report={"verified_ms": 0})
        revision_times.marked_put(n1.client, "k")
        self.assertEqual(ctl.ctl(n1.client_address, "check")[0], 0)

        self.restore(str(self.old / "holdfastctl"))  # it copies the row
        self.assertFalse(backups.call(n1.client, "GetBackupState").HasField("origin"))
        self.cluster.check_logs()


class Spoiled(test_clocks.Base):
    def test_times_are_right_after_the_upgrade(self):
        self.prepare(1, extra="membership = { finish_upgrade_after_s = 0; };")
        self.node.program = str(released.programs(released.V0_3) / "holdfastd")
        self.machines[self.node] = odd_machine.Machine(self.node)
        self.jump(30)
        self.cluster.start()
        self.put("ahead")
        self.restart(0)
        self.assertEqual(self.error_days(self.put("spoiled")[1]), 30)
        spoiled_ms = int(time.time() * 1000)

        self.node.program = e2e.HOLDFASTD
        self.restart(0)
        e2e.wait_until(lambda: backups.call(self.node.client, "GetBackupState").feature_level == 5, "the upgrade is finished")
        _, right_ms = self.put("right")
        self.put("later")
        self.assertEqual(self.at(right_ms, "get", "k", "--value-only")[:2], (0, "right\n"))
        self.assertEqual(self.at(spoiled_ms, "get", "k")[0], 1)
        self.assertEqual(self.node.terminate(), 0)
        self.assertIn((right_ms,), revision_times.rows(self.node, "SELECT time_ms FROM times_readable"))


if __name__ == "__main__":
    e2e.main()
