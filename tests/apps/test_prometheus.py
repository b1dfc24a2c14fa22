# SPDX-License-Identifier: Apache-2.0
"""
Prometheus scrapes every node without an error, and finds what the alerts and dashboards made for etcd ask for.
The rules of etc/monitoring fire for each condition and end with it, and each query of the dashboard finds data.
"""
from __future__ import annotations

import json
import re
import subprocess

from harness import conditions, archive, cluster as e2e, groups
import prometheus
from harness import users

# Each has at least one sample from every node.
ASKED_FOR = """
etcd_server_has_leader etcd_server_leader_changes_seen_total etcd_server_proposals_committed_total
etcd_server_proposals_applied_total etcd_server_proposals_pending etcd_server_proposals_failed_total
etcd_server_quota_backend_bytes etcd_server_heartbeat_send_failures_total etcd_server_slow_read_indexes_total
etcd_mvcc_db_total_size_in_bytes etcd_mvcc_db_total_size_in_use_in_bytes etcd_debugging_mvcc_keys_total
etcd_disk_wal_fsync_duration_seconds_bucket etcd_disk_backend_commit_duration_seconds_bucket
etcd_network_client_grpc_received_bytes_total etcd_network_client_grpc_sent_bytes_total
etcd_network_peer_received_bytes_total etcd_network_peer_sent_bytes_total etcd_network_peer_sent_failures_total
etcd_network_peer_round_trip_time_seconds_bucket
grpc_server_started_total grpc_server_handled_total grpc_server_handling_seconds_bucket
grpc_server_msg_received_total grpc_server_msg_sent_total process_resident_memory_bytes
""".split()

# promtool dislikes suffixes that etcd has chosen; a dashboard made for etcd needs the names as they are.
ETCDS_CHOICE = re.compile(r'etcd_\w+ (non-)?counter metrics should (not )?have "_total" suffix$')


class Prometheus(e2e.ClusterTest):
    def setUp(self) -> None:
        for node in self.cluster:
            node.client.put("a", "b")

    def test_scrapes_every_node(self) -> None:
        server = prometheus.Prometheus((node.client_address for node in self.cluster), "5s")
        self.addCleanup(server.close)
        query = server.query

        def all_up() -> bool:
            targets = server.ask("targets")["activeTargets"]
            assert len(targets) == len(self.cluster.nodes), targets
            assert all(target["health"] == "up" and target["lastError"] == "" for target in targets), targets
            return True

        e2e.wait_until(all_up, "every node was scraped")
        for name in ASKED_FOR:
            e2e.wait_until(lambda name=name: len(query(f"count by (instance) ({name})")) == 3, f"{name} of every node")
        e2e.wait_until(lambda: [row["value"][1] for row in query("sum(etcd_server_is_leader)")] == ["1"], "one node leads")
        # scraped without an error from the first time on: what Prometheus says of each scrape
        self.assertEqual(query("min_over_time(up[5m]) == 0"), [])
        self.assertEqual(query("scrape_samples_scraped == 0"), [])

    def test_promtool_finds_no_fault(self) -> None:
        for node in self.cluster:
            status, text, _ = e2e.http_get(node.client_address, "/metrics")
            self.assertEqual(status, 200)
            done = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, check=False,
                                  timeout=e2e.LIMIT_S)
            self.assertIn(done.returncode, (0, 3), done.stderr)  # 3: it has something to say
            self.assertEqual([line for line in done.stderr.splitlines() if not ETCDS_CHOICE.match(line)], [])


class Alerts(conditions.Conditions):
    """The same job also has a healthy cluster, an etcd without a leader, and a dead target. They neither raise nor hide an alert."""

    @classmethod
    def setUpClass(cls):
        other = e2e.Cluster(1, name="other").start()
        cls.addClassCleanup(other.close)
        client, metrics, peer, dead = (f"127.0.0.1:{e2e.free_port()}" for _ in range(4))
        etcd = e2e.start_process(
            ["etcd", "--name=a", f"--data-dir={other.directory}/etcd", f"--initial-cluster=a=http://{peer},b=http://{dead}",
             f"--listen-peer-urls=http://{peer}", f"--initial-advertise-peer-urls=http://{peer}", f"--listen-metrics-urls=http://{metrics}",
             f"--listen-client-urls=http://{client}", f"--advertise-client-urls=http://{client}"], stderr=subprocess.DEVNULL)
        cls.addClassCleanup(etcd.wait)
        cls.addClassCleanup(etcd.kill)
        e2e.wait_until(lambda: "etcd_server_has_leader 0" in e2e.http_get(metrics, "/metrics")[1], "etcd has no leader")
        cls.bystanders = [other.endpoints, metrics, dead]

    def prepare(self, cluster):
        self.server = prometheus.Prometheus([node.client_address for node in cluster] + self.bystanders)
        self.addCleanup(self.server.close)
        return super().prepare(cluster)

    def check_alerts(self, names, node):
        self.assertEqual(len(self.server.query("last_over_time(etcd_server_has_leader[1h])")), len(self.cluster.nodes) + 2)
        alerts = conditions.alerts()
        firing = [labels for labels in self.server.firing() if alerts[labels["alertname"]] not in self.ignored - names]
        self.assertEqual({alerts[labels["alertname"]] for labels in firing}, names & set(alerts.values()))
        for labels in firing:
            self.assertEqual(labels["cluster_name"], self.cluster.name)
            self.assertTrue(node is None or labels.get("member", node.name) == node.name, labels)

    def test_all_nodes_are_gone(self):
        for node in self.begin():
            node.kill9()
        e2e.wait_until(lambda: self.check_alerts({"no_leader"}, None) is None, "one alert fires", every_s=0.2)
        self.cluster.start()

    def test_each_query_of_the_dashboard_finds_data(self):
        n1, _, _ = self.prepare(archive.Archived(3, extra=groups.listed("m"))).start_all()
        text = (prometheus.FOLDER / "dashboard.json").read_text(encoding="utf-8")
        dashboard = json.loads(text.replace("$job", prometheus.JOB).replace("$cluster", "test").replace("$__rate_interval", "1m"))

        def finds(target):
            n1.client.put("a", "b")
            users.refusal(n1.client.range, "a", revision=1 << 60)
            rows = [row["metric"] for row in self.server.query(target["expr"]) if row["value"][1] != "NaN"]
            legends = [tuple(row[label] for label in re.findall(r"{{(\w+)}}", target["legendFormat"])) for row in rows]
            return rows and len(set(legends)) == len(rows)
        self.see()
        for panel in dashboard["panels"]:
            for target in panel.get("targets", []):
                e2e.wait_until(lambda: finds(target), f"{panel['title']} has data, and a legend for each line", every_s=0.2)
        choices = {}
        for variable in dashboard["templating"]["list"][1:]:
            series, label = re.fullmatch(r"label_values\((.*), (\w+)\)", variable["query"]).groups()
            choices[variable["name"]] = self.server.ask(f"label/{label}/values", **{"match[]": series})
        self.assertEqual(choices, {"job": [prometheus.JOB], "cluster": ["other", "test"]})


if __name__ == "__main__":
    e2e.main()
