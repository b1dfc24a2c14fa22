# SPDX-License-Identifier: Apache-2.0
"""The live board. One watch keeps a copy of links and clicks for all open pages of a backend."""
import asyncio
import logging
from collections import Counter
from typing import Any

from clicks import RECENT, TOTAL
from links import LINKS
from store import Json, Store, below

ROWS_MAX = 100
KEYS = {"key": below("go/clicks/")["key"], "range_end": below(LINKS)["range_end"]}


class Board:
    def __init__(self) -> None:
        self.values: dict[str, Any] | None = None  # None until the store has answered
        self.changed = asyncio.Event()  # each change sets and replaces it

    async def run(self, store: Store) -> None:
        while True:
            try:
                async for self.values in store.follow(KEYS):
                    self.changed.set()
                    self.changed = asyncio.Event()
            except Exception:  # for example a user of the store who has lost the right
                logging.exception("the board cannot follow the store")
            await asyncio.sleep(1)

    def view(self, search: str) -> Json:
        """The links that contain the text, with those first that are in use now."""
        values = self.values or {}
        recent = Counter(name for key, name in values.items() if key.startswith(RECENT))
        links = {key.removeprefix(LINKS): link for key, link in values.items()
                 if key.startswith(LINKS) and isinstance(link, dict) and {"url", "note"} <= link.keys()}
        rows: list[Json] = [
            {**link, "name": name, "recent": recent[name], "total": values.get(TOTAL + name) or 0}
            for name, link in links.items() if search.lower() in f"{name} {link['url']} {link['note']}".lower()]
        rows.sort(key=lambda row: (-row["recent"], -row["total"], row["name"]))
        return {"found": len(rows), "rows": rows[:ROWS_MAX]}
