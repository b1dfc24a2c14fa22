# SPDX-License-Identifier: Apache-2.0
"""
A cluster with partitions: it is created with the map that all configuration files list, and operators see its groups
everywhere. What is wrong in a file is said in a sentence.
"""
import json
import os
import sqlite3
import unittest

from harness import cluster as e2e, ctl

TWO = 'partitions = ( { name = "users"; to = "m/"; }, { name = "rest"; from = "m/"; } );\n'
OTHER = 'partitions = ( { name = "users"; to = "p/"; }, { name = "rest"; from = "p/"; } );\n'


class Partitions(unittest.TestCase):
    def make(self, count=3):
        cluster = e2e.Cluster(count)
        self.addCleanup(cluster.close)
        return cluster

    @staticmethod
    def listed(node):
        code, out, _ = ctl.ctl(node.client_address, "-o", "json", "partition", "list")
        return json.loads(out) if code == 0 else None

    def wait_leaders(self, node):
        """The node knows a leader of each partition."""
        def look():
            answer = self.listed(node)
            return answer if answer and all(p.get("leader") for p in answer["partitions"]) else None
        return e2e.wait_until(look, f"{node.name} knows all leaders")

    def start(self, count=3, text=TWO):
        cluster = self.make(count)
        for node in cluster:
            node.write_config(extra=text)
            node.start()
        return cluster

    def test_operators_see_the_groups(self):
        cluster = self.start()
        for node in cluster:
            answer = self.wait_leaders(node)
            self.assertEqual([(p["name"], p["from"], p["to"], p["group"]) for p in answer["partitions"]],
                             [("users", "", "m/", 0), ("rest", "m/", "", 1)])
        one = cluster["n1"]

        def leaders():
            code, out, _ = ctl.ctl(one.client_address, "partition", "leaders")
            return out if code == 0 else None
        self.assertIn("leads", e2e.wait_until(leaders, "every partition has a leader"))

        def groups():
            return json.loads(ctl.ctl(one.client_address, "-o", "json", "cluster", "status")[1])["groups"]
        self.assertEqual([(g["group"], g["partition"]) for g in groups()], [(0, "users"), (1, "rest")])
        self.assertIn("PARTITION", ctl.ctl(one.client_address, "cluster", "status")[1])

        # Group 1 is handed to its preferred leader a few seconds after the first election, possibly between these requests.
        def metrics_name_the_leader():
            leading = [n.name for n in cluster
                       if 'holdfast_group_is_leader{group="1"} 1' in e2e.http_get(n.client_address, "/metrics")[1]]
            return leading == [groups()[1].get("leader")]
        e2e.wait_until(metrics_name_the_leader, "the metrics and the status name the same leader")

        def in_table():
            path = os.path.join(one.data_dir, "group-0", "kv.db")
            with sqlite3.connect(f"file:{path}?mode=ro", uri=True) as db:
                return db.execute("SELECT name, group_id, first_key, end_key FROM partitions_readable").fetchall()
        e2e.wait_until(lambda: in_table() == [("users", 0, "", "m/"), ("rest", 1, "m/", "")], "kv.db has the map")
        cluster.stop()

    def test_files_with_different_partitions_create_no_cluster(self):
        cluster = self.make()
        for node in cluster:
            node.write_config(extra=OTHER if node.name == "n3" else TWO)
            node.start()
        cluster["n1"].wait_log("the configuration files list different members or partitions")
        self.assertNotIn("creating the cluster", "".join(n.log_text() for n in cluster))
        self.assertEqual(cluster["n3"].terminate(), 0)
        cluster["n3"].write_config(extra=TWO)
        cluster["n3"].start()
        self.wait_leaders(cluster["n1"])
        cluster.stop()

    def test_a_later_change_of_the_file_has_no_effect(self):
        cluster = self.start(1)
        (one,) = cluster
        before = self.wait_leaders(one)["partitions"]
        self.assertEqual(one.terminate(), 0)
        one.write_config(extra=OTHER)
        one.start()
        one.wait_log("the file gives the keys before 'p/' to users, and the cluster gives the keys before 'm/' to users")
        self.assertEqual([p["to"] for p in self.wait_leaders(one)["partitions"]], [p["to"] for p in before])
        cluster.stop()

    def test_a_node_needs_no_list_once_the_cluster_exists(self):
        cluster = self.start(2)
        one, two = cluster
        self.wait_leaders(one)
        one.client.put("z", "1")
        self.assertEqual(two.terminate(), 0)
        two.write_config()
        two.start()
        self.assertEqual(len(self.wait_leaders(two)["partitions"]), 2)
        e2e.wait_until(lambda: ctl.ctl(two.client_address, "get", "z")[1].split()[-1:] == ["1"], "n2 reads group 1")
        cluster.stop()

    def test_keys_that_exist_stay_where_they_are(self):
        """A cluster that was created without partitions ignores the list."""
        cluster = self.make(1)
        (one,) = cluster
        one.write_config()
        one.start()
        one.wait_healthy()
        one.client.put("z", "1")
        self.assertEqual(one.terminate(), 0)
        one.write_config(extra=TWO)
        one.start()
        (only,) = self.wait_leaders(one)["partitions"]
        self.assertEqual((only["name"], only["group"], only["from"], only["to"]), ("", 0, "", ""))
        cluster.stop()


if __name__ == "__main__":
    e2e.main()
