# SPDX-License-Identifier: Apache-2.0
"""The readiness probe of the Helm chart passes once the cluster can count on the node, whatever happens to the others."""
import contextlib
import os
import pathlib
import re
import signal
import sqlite3
import unittest

from harness import cluster as e2e, weather

TEMPLATE = pathlib.Path(e2e.ROOT, "examples/helm/templates/_pod.tpl").read_text()
PROBE, = re.findall(r'readinessProbe:\s+httpGet: \{port: metrics, path: "(.*)"', TEMPLATE)
SERVES = "/readyz?exclude=non_learner"
MIB = 1 << 20
SLOW = "snapshot_bytes_per_second = 1000;"
PARTITIONS = 'partitions = ({ name = "a"; to = "m"; }, { name = "z"; from = "m"; %s });'


def probe(node, path=PROBE):
    return e2e.http_get(node.client_address, path)[:2]


def wait_ready(*nodes):
    for node in nodes:
        e2e.wait_until(lambda: probe(node)[0] == 200, f"{node.name} is ready")


def wait_unready(node, reason):
    e2e.wait_until(lambda: probe(node, SERVES)[0] == 200 and reason in probe(node)[1], f"{node.name} serves, but says: {reason}")


class Readiness(unittest.TestCase):
    def make(self, count, extra, raft=""):
        cluster = e2e.Cluster(count, extra=extra, raft=raft)
        self.addCleanup(cluster.close)
        return cluster

    def check_slow_copy(self, placement, wipes):
        cluster = self.make(3, PARTITIONS % placement + "membership = { heal_after_s = 2; };",
                            f"log_keep_bytes = {MIB}; cache_bytes_max = 0; {SLOW}")
        n1, n2, n3 = cluster.start()
        wait_ready(*cluster)
        self.assertEqual(n3.terminate(), 0)
        if wipes:
            n3.wipe()

        def trimmed():
            n1.client.put(b"z" + os.urandom(8), os.urandom(MIB // 4))
            return all(trimmed_index(node) > 20 for node in (n1, n2))

        e2e.wait_until(trimmed, "the logs of z lack what n3 needs", every_s=0.2)
        wait_ready(n1, n2)
        n3.start()
        n3.wait_log("receiving a snapshot")
        wait_unready(n3, "caught_up failed: z: this node")
        wait_ready(n1, n2)

        for node in n1, n2:
            path = pathlib.Path(node.config_path)
            path.write_text(path.read_text().replace(SLOW, ""))
            node.signal(signal.SIGHUP)
        wait_ready(n3)
        n2.kill9()
        for key in "a", "z":
            e2e.wait_until(lambda: n1.client.put(key, "two of three"), f"{key} is written")
        wait_ready(n1, n3)

    def test_an_empty_node_waits_for_its_partitions_and_votes(self):
        self.check_slow_copy("", wipes=True)

    def test_an_empty_node_waits_for_an_automatic_partition(self):
        self.check_slow_copy("replicas = 3;", wipes=True)

    def test_a_voter_that_was_away_waits_for_its_snapshot(self):
        self.check_slow_copy("", wipes=False)

    def test_a_standby_is_ready_also_while_a_voter_and_a_partition_are_down(self):
        cluster = self.make(4, PARTITIONS % 'nodes = ("n2");' + "membership = { voters = 3; heal_after_s = 3600; };")
        n1, n2, n3, n4 = cluster.start()
        wait_ready(*cluster)
        standby, = e2e.wait_until(lambda: [node for node in cluster if probe(node, "/readyz/non_learner")[0] == 503], "one is a standby")
        self.assertIsNot(standby, n2)
        n2.kill9()
        self.assertEqual(standby.terminate(), 0)
        standby.start()
        wait_ready(n1, n3, n4)

    @unittest.skipIf(weather.why_not(), weather.why_not())
    def test_a_node_waits_for_a_member_that_only_the_leader_hears(self):
        """As when that member has the node's old address in its DNS cache. Stopping the leader would then lose quorum."""
        cluster = weather.Cluster(3)
        self.addCleanup(cluster.close)
        restarted, other = cluster.start().followers()
        wait_ready(*cluster)
        self.assertEqual(restarted.terminate(), 0)
        restarted.cut([other])
        restarted.start()
        wait_unready(restarted, f"{other.name} is up, but does not talk to this node yet")
        wait_ready(other, cluster.leader())
        restarted.links([other])
        wait_ready(restarted)


def trimmed_index(node):
    """The last entry that was trimmed from the log of the partition z, whose group has the highest number."""
    with contextlib.closing(sqlite3.connect(f"file:{node.data_dir}/raft.db?mode=ro", uri=True)) as db:
        return db.execute("SELECT trimmed_index FROM hard_state ORDER BY group_id DESC").fetchone()[0]


if __name__ == "__main__":
    e2e.main()
