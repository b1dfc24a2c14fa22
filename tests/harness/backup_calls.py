# SPDX-License-Identifier: Apache-2.0
"""backup_calls.py: the RPCs and metrics that a node provides for the backup service."""
from __future__ import annotations

import re
from collections.abc import Callable
from typing import Any

from harness import cluster as e2e, metrics_reference, rpc


def call(client: Any, method: str, **fields: Any) -> Any:
    messages = rpc.proto("holdfast")
    return client.call("/holdfast.v1.Cluster/" + method, getattr(messages, method + "Request")(**fields),
                       getattr(messages, method + "Response"))


def export(client: Any, revision: int, **fields: Any) -> Any:
    request = rpc.proto("holdfast").ExportKeysRequest(revision=revision, **fields)
    return client.channel.unary_stream("/holdfast.v1.Cluster/ExportKeys", response_deserializer=client.rpc.RangeStreamResponse.FromString)(
        request.SerializeToString(), timeout=120, metadata=getattr(client, "metadata", None))


def report(client: Any, service_id: int = 1, **fields: Any) -> Any:
    return call(client, "ReportBackup", service_id=service_id, report=fields)


def backup_of(node: e2e.Node, condition: Callable[[Any], bool] = lambda backup: True) -> Any:
    def look() -> Any:
        answer = call(node.client, "GetCluster")
        assert answer.HasField("backup") and condition(answer.backup), answer.backup
        return answer
    return e2e.wait_until(look, f"{node.name} tells of the backup").backup


def metrics(node: e2e.Node) -> dict[str, float]:
    text = metrics_reference.checked(e2e.http_get(node.client_address, "/metrics")[1])
    return {name: float(value) for name, value in re.findall(r"^holdfast_backup_(\w+) (.*)$", text, re.M)}
