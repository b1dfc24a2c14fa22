# SPDX-License-Identifier: Apache-2.0
"""Prometheus scrapes the cluster of the five commands, with the certificate and the configuration of docs/security.md."""
import json
import pathlib
import shutil
import unittest

from harness import cluster as e2e, document, isolation, netns, security_page


@isolation.required
@unittest.skipIf(netns.why_not(), netns.why_not())
class Scrape(security_page.Page):
    def test_all_three_targets_are_up(self):
        self.follow("Prometheus")
        folder = self.monitor.root / "etc/prometheus"
        scrape, = document.listings(security_page.PAGE, "yaml")
        (folder / "prometheus.yml").write_text("global: {scrape_interval: 2s}\n" + scrape)
        shutil.copy(pathlib.Path(e2e.ROOT, "etc/monitoring/alerts.yml"), folder)
        process = e2e.start_process(self.monitor.inside("prometheus", "--config.file=/etc/prometheus/prometheus.yml", "--log.level=warn",
                                                        "--storage.tsdb.path=/var/lib/prometheus"))
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

        def with_leader():
            answer = e2e.http_get(f"{self.site.network.hosts['monitor']}:9090", "/api/v1/query?query=etcd_server_has_leader==1")
            assert answer[0] == 200, answer
            return sorted(row["metric"]["instance"] for row in json.loads(answer[1])["data"]["result"])

        e2e.wait_until(lambda: with_leader() == ["host1:2379", "host2:2379", "host3:2379"], "all nodes are scraped", every_s=0.2)


if __name__ == "__main__":
    e2e.main()
