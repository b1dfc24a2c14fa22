# SPDX-License-Identifier: Apache-2.0
"""membership.py: the members of a cluster and their roles, as a node reports them over HTTP."""
from __future__ import annotations

import json
import urllib.request
from collections.abc import Iterable
from typing import Any

from harness import cluster as e2e


def ask(node: e2e.Node, path: str = "cluster", **fields: Any) -> Any:
    """holdfast.v1.Cluster as JSON."""
    request = urllib.request.Request(f"http://{node.client_address}/holdfast/v1/{path}",
                                     json.dumps(fields).encode(), {"Content-Type": "application/json"})
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(request, timeout=20) as answer:
        return json.loads(answer.read())


def members(node: e2e.Node) -> dict[str, str] | None:
    """Name to role, of settled members only; None while they change."""
    state = ask(node)
    if state.get("change_pending"):
        return None
    return {m.get("name", ""): m["role"].removeprefix("ROLE_") for m in state.get("members", [])}


def voters(node: e2e.Node) -> set[str]:
    return {name for name, role in (members(node) or {}).items() if role == "VOTER"}


def leader_name(nodes: Iterable[e2e.Node]) -> str | None:
    """The leader that says so itself, by name."""
    for node in nodes:
        if node.alive():
            state = ask(node)
            if state.get("from_leader"):
                return node.name
    return None
