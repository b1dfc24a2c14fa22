# SPDX-License-Identifier: Apache-2.0
"""A cluster of a release before 0.5.0 is upgraded through 0.5.0, or all at once. A single new node leaves it as it is."""
import contextlib
import glob
import sqlite3

import contents
import rolling

from harness import cluster as e2e, ctl, released

DOCTOR_CRITICAL = 2


def formats(node):
    found = {}
    for path in [f"{node.data_dir}/raft.db", *glob.glob(f"{node.data_dir}/group-*/kv-*.db")]:
        with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True)) as db:
            found[path] = db.execute("PRAGMA user_version").fetchone()[0]
    return found


class From0_3(rolling.Rolling):
    release, announced, extra = released.V0_3, "0.3.0", contents.PARTITIONS

    def check_history(self, load):
        self.assertGreater(load.check_history(), 0)  # the revisions of partitions have gaps

    def version_becomes_0_4(self):
        e2e.wait_until(lambda: self.status()["upgrade"]["release"] == "0.4", "the cluster version is that of 0.5")

    def tools_say_so(self):
        if self.release in (released.V0_1, released.V0_2):
            return  # they do not respond to doctor

        def doctor_names_n1():
            code, out, _ = ctl.ctl(self.cluster.endpoints, "doctor")
            self.assertIn(f"n1 runs holdfast {self.announced}, which is too old to run beside {released.TODAYS_VERSION}", out)
            return code == DOCTOR_CRITICAL

        e2e.wait_until(doctor_names_n1, "doctor reports the versions, once n3 accepts clients", every_s=0.2)
        self.assertIn("survives no failure: 2 of 3 voters are up", ctl.ctl(self.cluster.endpoints, "status")[1])

    def test_a_node_that_meets_it_changes_nothing(self):
        def upgrade(load):
            n3 = self.cluster["n3"]
            self.progress(load, "three nodes of the old version")
            self.assertEqual(n3.terminate(), 0)
            before = formats(n3)
            n3.program = e2e.HOLDFASTD
            n3.start()
            for name in "n1", "n2":
                n3.wait_log(f"node '{name}' runs holdfast {self.announced}, which is too old")
            self.cluster["n1"].wait_log("upgrade all nodes to 0.5 first, or stop all nodes and upgrade them together")
            self.assertFalse(n3.healthy())
            self.tools_say_so()
            self.exchange(n3, self.old)
            self.assertEqual(formats(n3), before)
            self.progress(load, "n3 is back")

        self.run_under_load(upgrade)

    def test_through_0_5(self):
        def upgrade(load):
            between = str(released.programs(released.V0_5) / "holdfastd")
            for program, extra in (between, "membership = { finish_upgrade_after_s = 0; };"), (e2e.HOLDFASTD, ""):
                for node in self.cluster:
                    node.write_config(extra=extra)
                    self.exchange(node, program)
                    self.progress(load, f"{node.name} runs {program}")
                self.version_becomes_0_4()

        self.run_under_load(upgrade)

    def test_all_nodes_together(self):
        """The node that joins afterwards replays the log of the old release."""
        def upgrade(load):
            self.progress(load, "three nodes of the old version")
            for node in self.cluster:
                self.assertEqual(node.terminate(), 0)
                node.program = e2e.HOLDFASTD
            self.cluster.start()
            self.version_becomes_0_4()
            self.n4.write_config([self.n4], join=[self.cluster["n1"]])
            self.n4.start()
            self.n4.wait_healthy()
            self.progress(load, "all nodes are upgraded")
            code, out, err = e2e.run([e2e.HOLDFASTCTL, "-e", self.cluster.endpoints, "check"])
            self.assertEqual(code, 0, out + err)

        self.run_under_load(upgrade)


class From0_1(From0_3):
    release, announced, extra = released.V0_1, "0.1", ""


class From0_2(From0_3):
    release, announced = released.V0_2, "0.2.0"


class From0_4(From0_3):
    release, announced = released.V0_4, "0.4.0"


if __name__ == "__main__":
    e2e.main()
