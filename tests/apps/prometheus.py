# SPDX-License-Identifier: Apache-2.0
"""prometheus.py: a real Prometheus with the rules of etc/monitoring. Only their waits and their windows of minutes are shorter."""
from __future__ import annotations

import json
import pathlib
import re
import tempfile
import urllib.parse
from collections.abc import Iterable
from typing import Any

from harness import cluster as e2e

FOLDER = pathlib.Path(e2e.ROOT, "etc", "monitoring")
JOB = "stores"


class Prometheus:
    def __init__(self, targets: Iterable[str], interval: str = "2s") -> None:
        """interval: also the limit for a scrape. A node may try for a second to count its keys."""
        self.directory = tempfile.TemporaryDirectory(prefix="holdfast-prometheus-")
        self.address = f"127.0.0.1:{e2e.free_port()}"
        folder = pathlib.Path(self.directory.name)
        rules = re.sub(r"for: \w+", "for: 5s", (FOLDER / "alerts.yml").read_text(encoding="utf-8"))
        (folder / "alerts.yml").write_text(re.sub(r"\[(\d+)m\]", lambda minutes: f"[{2 * int(minutes[1])}s]", rules), encoding="utf-8")
        (folder / "prometheus.yml").write_text(json.dumps({
            "global": {"scrape_interval": interval, "evaluation_interval": "500ms"}, "rule_files": ["alerts.yml"],
            "scrape_configs": [{"job_name": JOB, "static_configs": [{"targets": list(targets)}]}]}), encoding="utf-8")
        self.process = e2e.start_process(["prometheus", f"--config.file={folder}/prometheus.yml", "--log.level=warn",
                                          f"--web.listen-address={self.address}", f"--storage.tsdb.path={folder}/data"])

    def ask(self, path: str, **parameters: str) -> Any:
        status, body, _ = e2e.http_get(self.address, f"/api/v1/{path}?{urllib.parse.urlencode(parameters)}")
        assert status == 200, body
        return json.loads(body)["data"]

    def query(self, expression: str) -> Any:
        return self.ask("query", query=expression)["result"]

    def firing(self) -> list[dict[str, str]]:
        """The labels of each alert. All rules and their texts must work."""
        rules = [rule for group in self.ask("rules")["groups"] for rule in group["rules"]]
        assert rules and all(rule["health"] == "ok" for rule in rules), [rule.get("lastError") for rule in rules]
        alerts = [alert for rule in rules for alert in rule.get("alerts", []) if alert["state"] == "firing"]
        for alert in alerts:
            assert not re.search("^ |  | [.,]|<", alert["annotations"]["summary"]) and alert["annotations"]["description"], alert
        return [alert["labels"] for alert in alerts]

    def close(self) -> None:
        self.process.kill()
        self.process.wait(e2e.LIMIT_S)
        self.directory.cleanup()
