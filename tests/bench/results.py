# SPDX-License-Identifier: Apache-2.0
"""
results.py: tables of measurements, and docs/benchmarks.json, which stores the latest run of each benchmark:

    {RUN: {"conditions": {...}, "tables": {TITLE: {"simulated": [...], "rows": {ROW: {COLUMN: NUMBER}}}}}}
"""
from __future__ import annotations

import json
import math
import pathlib
import re
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

ROOT = pathlib.Path(__file__).resolve().parents[2]
FILE = ROOT / "docs" / "benchmarks.json"
UNSTORED_COLUMNS = ("target", "verdict")  # development goals, which are only printed
BURST = " (burst)"  # ends the name of a row or column with write rates at which the files still grow; these are only printed, too
SPREAD = "spread over the rounds"  # the title of the table with the README's figures
DISK, NETWORK = "disk", "network"

Rows = dict[str, dict[str, Any]]


def number(value: float) -> str:
    return "none" if math.isnan(value) else f"{value:,.{2 if value < 10 else 1 if value < 100 else 0}f}"


class Table:
    """The first cell of the head is the title, and the first cell of a row is its name. str() gives aligned Markdown."""

    def __init__(self, head: Sequence[str], rows: Iterable[Sequence[str]], simulated: Sequence[str] = ()) -> None:
        self.head, self.rows, self.simulated = head, list(rows), simulated
        assert all(len(row) == len(head) for row in self.rows), head

    def __str__(self) -> str:
        cells = [self.head, *self.rows]
        widths = [max(3, *(len(row[i]) for row in cells)) for i in range(len(self.head))]
        cells.insert(1, ["-" * widths[0]] + ["-" * (width - 1) + ":" for width in widths[1:]])
        return "\n".join("| " + " | ".join([row[0].ljust(widths[0]), *map(str.rjust, row[1:], widths[1:])]) + " |" for row in cells)

    def figures(self) -> Rows:
        """The cells by row and column. One that is not a number, such as "over 600", stays text."""
        def value(cell: str) -> Any:
            return json.loads(cell.replace(",", "")) if re.fullmatch(r"-?\d[\d,]*(\.\d+)?", cell) else cell

        def is_stored(name: str) -> bool:
            return name not in UNSTORED_COLUMNS and not name.endswith(BURST)

        rows = [row for row in self.rows if is_stored(row[0])]
        found = {name: {column: value(cell) for column, cell in zip(self.head[1:], cells) if cell and is_stored(column)}
                 for name, *cells in rows}
        assert len(found) == len(rows) and len(set(self.head)) == len(self.head), f"duplicate names in {self.head}"
        return found


class Conditions(NamedTuple):
    holdfast: str  # version and commit
    etcd: str | None
    date: str
    cores: int
    cpu: str | None
    file_system: str | None
    fdatasync_us: int | None  # the median for 4 KiB on the real disk
    other_work_percent: int
    rounds: int  # each starts with a new cluster
    options: str

    def __str__(self) -> str:
        return "\n".join(f"{name:20}{value}" for name, value in self._asdict().items() if value not in (None, ""))


def load() -> dict[str, Any]:
    return json.loads(FILE.read_text(encoding="utf-8"))


def store(run: str, conditions: Conditions, tables: Sequence[Table]) -> None:
    """Replaces one run in the file. Each row gets one line, so that a diff shows what changed."""
    stored = {table.head[0]: {"simulated": table.simulated, "rows": table.figures()} for table in tables}
    assert len(stored) == len(tables), f"duplicate titles in {run}"
    stored = {title: table for title, table in stored.items() if table["rows"]}
    text = json.dumps(load() | {run: {"conditions": conditions._asdict(), "tables": stored}}, indent=1, ensure_ascii=False)
    FILE.write_text(re.sub(r"\{[^{}]*\}|\[[^\[\]]*\]", lambda leaf: re.sub(r"\n *", " ", leaf[0]), text) + "\n", encoding="utf-8")
