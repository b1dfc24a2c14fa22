# SPDX-License-Identifier: Apache-2.0
"""Full backups when the service, its node, a relay server or the restoring holdfastctl is of 0.4.0, which has no ExportKeys."""
import os
import unittest

from harness import archive, cluster as e2e, groups, released

ON_N2 = 'partitions = ({ name = "a"; to = "k2"; }, { name = "b"; from = "k2"; nodes = ("n2"); });'


class Beside(unittest.TestCase):
    def setUp(self):
        old = released.programs(released.V0_4, names=("holdfastd", "holdfastctl"))
        self.old_daemon, self.old_ctl = str(old / "holdfastd"), str(old / "holdfastctl")

    def back_up(self, daemons, service, extra=""):
        """Both versions restore the archive. Returns whether the service has fallen back to a range."""
        c = archive.Archived(len(daemons), extra=extra)
        self.addCleanup(c.close)
        for node, program in zip(c, daemons, strict=True):
            node.program = program
        n1 = c.start()["n1"]
        for i in range(300):
            e2e.wait_until(lambda i=i: n1.client.put(f"k{i * 37 % 200}", os.urandom(30000)), "a put")
        if extra:
            e2e.wait_until(lambda: list(groups.partitions(n1)["b"].replicas) == ["n2"], "n1 has no replica")
        c.start_service(n1, service)
        e2e.wait_until(lambda: c.report().verified_ms, "a restore is verified", 120, 0.1)
        for program in (self.old_ctl, e2e.HOLDFASTCTL):
            code, _, err = e2e.run([program, "backup", "verify", "-f", n1.config_path], env=c.environment)
            self.assertEqual(code, 0, err)
        self.assertNotRegex(n1.log_text(), "the full (copy|backup) has failed")
        c.check_logs()
        return "full copy reads in key order" in n1.log_text()

    def test_0_4_restores_an_export(self):
        self.assertFalse(self.back_up([e2e.HOLDFASTD], e2e.HOLDFASTCTL))

    def test_an_old_service(self):
        self.back_up([e2e.HOLDFASTD], self.old_ctl)

    def test_an_old_node(self):
        self.assertTrue(self.back_up([self.old_daemon], e2e.HOLDFASTCTL))

    def test_an_old_relay_server(self):
        self.assertTrue(self.back_up([e2e.HOLDFASTD, self.old_daemon], e2e.HOLDFASTCTL, ON_N2))


if __name__ == "__main__":
    e2e.main()
