# SPDX-License-Identifier: Apache-2.0
"""Origins and eras beside holdfast 0.3, which knows neither."""
import os
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "e2e"))

import cluster as e2e  # noqa: E402
import ctl  # noqa: E402
import released  # noqa: E402
import test_backup_calls as backups  # noqa: E402
import users  # noqa: E402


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
        self.assertEqual(backups.call(n2.client, "GetBackupState").digest, state.digest)
        self.assertIn("archived_era must be 0", users.refusal(backups.report, n1.client, archived_ms=1000, archived_era=1))
        n2.client.put("k", "w")
        self.assertEqual(ctl.ctl(n1.client_address, "check")[0], 0)

        self.restore(str(self.old / "holdfastctl"))  # it copies the row
        self.assertFalse(backups.call(n1.client, "GetBackupState").HasField("origin"))
        self.cluster.check_logs()


if __name__ == "__main__":
    e2e.main()
