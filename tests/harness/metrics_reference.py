# SPDX-License-Identifier: Apache-2.0
"""metrics_reference.py: compares what a node exports with the rows of docs/metrics.md."""
from __future__ import annotations

import pathlib
import re

from harness import cluster as e2e

PAGE = pathlib.Path(e2e.ROOT, "docs", "metrics.md").read_text(encoding="utf-8")


def rows(text: str = PAGE) -> dict[str, tuple[str, set[str]]]:
    """The type and the labels of each metric."""
    return {name: (kind, set(re.findall(r"\w+", labels))) for name, labels, kind in re.findall(r"^\| `(\w+)`(.*?) \| (\w+) \|", text, re.M)}


def checked(exported: str) -> str:
    """Returns the body of /metrics, after asserting that each of its metrics is documented with its type and labels."""
    documented = rows()
    for name, kind, samples in re.findall(r"^# TYPE (\w+) (\w+)\n((?:\w.*\n)*)", exported, re.M):
        labels = set(re.findall(r'[{,](\w+)="', samples)) - {"le"}
        assert name in documented, f"docs/metrics.md lacks {name}"
        assert kind == documented[name][0] and labels <= documented[name][1], f"docs/metrics.md: {name} is a {kind} with {labels}"
    return exported
