# SPDX-License-Identifier: Apache-2.0
"""A cluster that 0.2 has created keeps its dead members, and gets zones and `replicas` when all members are upgraded."""
import pathlib

from harness import cluster as e2e, growing, groups, released


class Upgrade(growing.GrowingTest):
    def upgrade(self, node):
        self.assertEqual(node.terminate(), 0)
        node.program = e2e.HOLDFASTD
        path = pathlib.Path(node.config_path)
        path.write_text(path.read_text().replace(f'name = "{node.name}";', f'name = "{node.name}"; zone = "z{node.name}";'))
        node.start()
        node.wait_healthy()

    def test_new_settings_wait_for_the_last_member(self):
        self.begin(groups.listed(["m"]), str(released.programs(released.V0_2) / "holdfastd"))
        n1, n2, n3 = self.cluster
        self.ctl("put", "a", "v")
        self.upgrade(n1)
        self.upgrade(n2)
        n4 = self.join()
        n4.wait_healthy()
        self.refused("older version", "cluster", "remove-after", "1s")
        self.refused("older version", "partition", "move", "p1", "--replicas", "3")
        n3.client.put("z", "v")
        self.upgrade(n3)
        self.wait("the keys leave group 0", lambda: self.run_ctl("partition", "move", "p0", "--replicas", "3")[0] == 0)
        self.wait("the zones are known", lambda: [z["name"] for z in self.status()["zones"]] == ["zn1", "zn2", "zn3"])
        self.assertEqual(self.status()["wish"]["remove_after_s"], 0)
        self.assertEqual(n4.client.range(b"\0", b"\0").count, 2)
        self.ctl("cluster", "remove-after", "1s")
        self.assertEqual(self.status()["wish"]["remove_after_s"], 1)


if __name__ == "__main__":
    e2e.main()
