# SPDX-License-Identifier: Apache-2.0
"""
Three nodes of holdfast 0.5.0 are upgraded one after the other while clients write and read through all of
them, taken back, and upgraded again. Each version leads the other one, and each holdfastctl works with the other version's
nodes.
"""
from __future__ import annotations

import json

from harness import released
import rolling

from harness import clones, cluster as e2e
from harness.acknowledged import Load

DOCTOR_FOUND_SOMETHING = 1
_, CLUSTER_VERSION = released.todays_level()


class From0_5(rolling.Rolling):
    release = released.V0_5

    def both_commands_work(self) -> None:
        for program in (e2e.HOLDFASTCTL, str(released.programs(self.release, names=("holdfastctl",)) / "holdfastctl")):
            for node in self.cluster:
                for words in (["status"], ["cluster", "status"], ["clients"], ["doctor"]):
                    e2e.wait_until(lambda: e2e.run([program, "-e", node.client_address, *words])[0] <=
                                   (DOCTOR_FOUND_SOMETHING if words == ["doctor"] else 0), f"{program} {words} works at {node.name}")

    def defrag_names_the_old_members(self) -> None:
        code, out, _ = e2e.run([e2e.HOLDFASTCTL, "-e", self.cluster.endpoints, "-o", "json", "defrag"])
        refused = f"holdfast {self.release.version} cannot erase deleted data; upgrade it to 0.6"
        self.assertEqual((code, [member["result"] for member in json.loads(out)["members"]]), (1, ["done", refused, refused]))

    def upgrade(self, load: Load) -> None:
        n1, n2, n3 = self.cluster
        old_version = "0.4"
        self.progress(load, "three nodes of the old version")
        self.exchange(n1, e2e.HOLDFASTD)
        self.lead(n2)
        self.progress(load, "n1 upgraded, the old version leads")
        self.lead(n1)
        self.progress(load, "n1 leads")
        self.assertEqual([m["version"] for m in self.status(n1)["members"]],
                         [released.TODAYS_VERSION, self.release.version, self.release.version])
        self.waits_for("older version")
        self.both_commands_work()
        self.defrag_names_the_old_members()
        self.exchange(n2, e2e.HOLDFASTD)
        clone = clones.clone_of(self, n3)
        clones.start_and_see_rejected(clone, n3)
        self.progress(load, "a clone of the last old node is rejected")
        clone.kill9()
        self.exchange(n3, e2e.HOLDFASTD)
        e2e.wait_until(lambda: self.status()["upgrade"]["possible_release"] == CLUSTER_VERSION, "all understand the new version")
        self.progress(load, "all upgraded")
        self.assertEqual(self.status()["upgrade"]["release"], old_version)
        e2e.wait_until(lambda: "becomes final in" in e2e.run([e2e.HOLDFASTCTL, "-e", self.cluster.endpoints, "cluster", "status"])[1],
                       "the status says how long a rollback is possible")
        for node in self.cluster:
            self.exchange(node, self.old)
        self.progress(load, "all taken back")
        for node in self.cluster:
            node.write_config(extra="membership = { finish_upgrade_after_s = 0; };")
            self.exchange(node, e2e.HOLDFASTD)
        for node in self.cluster:
            e2e.wait_until(lambda: self.status(node)["upgrade"]["release"] == CLUSTER_VERSION, "the upgrade is finished")
        self.progress(load, "the upgrade is finished")
        self.both_commands_work()
        self.old_programs_are_refused(CLUSTER_VERSION)
        self.progress(load, "old programs refused, n4 joined")

    def test_upgrade_under_load(self) -> None:
        self.run_under_load(self.upgrade)


if __name__ == "__main__":
    e2e.main()
