# SPDX-License-Identifier: Apache-2.0
"""An archive that holdfast 0.3 has written, with partitions and a restore in it, is continued without a hole and restores whole."""
import json
import unittest

from harness import archive, cluster as e2e, groups, odd_machine, released


class Continued(unittest.TestCase):
    def put(self, key):
        revision = e2e.wait_until(lambda: self.node.client.put(key, "1"), "a put").header.revision
        self.cluster.wait_archived(revision)
        return revision

    def test_todays_service_continues_it(self):
        old = released.programs(released.V0_3, names=("holdfastd", "holdfastctl"))
        c = self.cluster = archive.Archived(1, extra=groups.listed(["m"]))
        self.addCleanup(c.close)
        node = self.node = c["n1"]
        node.program = str(old / "holdfastd")
        c.start().start_service(node, str(old / "holdfastctl"))
        revisions = [self.put("a"), self.put("z")]
        c.stop_services()
        node.kill9()
        node.wipe()
        self.assertEqual(e2e.run([old / "holdfastctl", "backup", "restore", "-f", node.config_path], env=c.environment)[0], 0)
        c.start().start_service(node, str(old / "holdfastctl"))
        revisions.append(self.put("b"))

        # A new sequencer skips revisions. The old service reports them as archived, and writes no file for them.
        self.assertEqual(node.terminate(), 0)
        node.program = e2e.HOLDFASTD
        c.start().wait_archived(node.client.put("b", "v").header.revision)  # with the membership policy, which needs a file
        archived = c.report().archived_revision
        self.assertEqual(node.terminate(), 0)
        c.start().wait_archived(archived + 1)
        c.stop_services()
        self.assertLess(json.loads(c.backup("list", "-o", "json")[1])["restorable"][-1]["until"]["revision"], c.report().archived_revision)
        c.start_service(node)
        revisions.append(self.put("y"))
        e2e.wait_until(lambda: c.backup("verify")[0] == 0, "the archive ends with the last write")
        self.assertEqual(c.report().problem, "")
        c.stop_services()

        listed = json.loads(c.backup("list", "-o", "json")[1])
        self.assertEqual((len(listed["restorable"]), listed["holes"], len(listed["origins"])), (2, [], 1))
        empty = c.empty_node()
        self.assertEqual([c.restored(empty, "--plan", "--rev", str(r))["keys"] for r in revisions], [1, 2, 3, 4])
        self.assertEqual(c.restored(empty)["keys"], 4)
        c.check_logs()

    def test_the_old_service_is_kept_from_an_archive_with_eras(self):
        old = released.programs(released.V0_3, names=("holdfastd", "holdfastctl"))
        c = self.cluster = archive.Archived(1)
        self.addCleanup(c.close)
        node = self.node = c["n1"]
        machine = odd_machine.Machine(node)
        c.start_all()
        self.put("a")
        machine.add(wall_s=-86400)
        e2e.wait_until(lambda: self.put("b") and c.report().archived_era, "the archive has an era")
        c.stop_services()
        files = c.files()
        c.start_service(node, str(old / "holdfastctl"))
        node.client.put("c", "1")
        node.wait_log("cannot continue the archive")
        e2e.wait_until(lambda: "; upgrade it" in e2e.run([e2e.HOLDFASTCTL, "-e", c.endpoints, "doctor"])[1], "doctor names it")
        self.assertEqual(c.files(), files)


if __name__ == "__main__":
    e2e.main()
