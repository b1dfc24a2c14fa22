# SPDX-License-Identifier: Apache-2.0
"""The live board. Watches keep a copy of links and clicks for all open pages of a backend."""
import asyncio
import logging
from collections import Counter

from clicks import RECENT, TOTAL
from links import LINKS
from store import Json, Store

ROWS_MAX = 100
PREFIXES = (LINKS, TOTAL, RECENT)


class Board:
    def __init__(self) -> None:
        self.values: dict[str, Json] = {}  # for each prefix that the store has answered for
        self.changed = asyncio.Event()  # each change sets and replaces it

    async def run(self, store: Store, prefix: str) -> None:
        while True:
            try:
                async for self.values[prefix] in store.follow(prefix):
                    self.changed.set()
                    self.changed = asyncio.Event()
            except Exception:  # for example a user of the store who has lost the right
                logging.exception("the board cannot follow the store")
            await asyncio.sleep(1)

    def view(self, search: str) -> Json:
        """The links that contain the text, with those first that are in use now."""
        recent = Counter(self.values[RECENT].values())
        links = {name: link for name, link in self.values[LINKS].items() if isinstance(link, dict) and {"url", "note"} <= link.keys()}
        rows: list[Json] = [
            {**link, "name": name, "recent": recent[name], "total": self.values[TOTAL].get(name) or 0}
            for name, link in links.items() if search.lower() in f"{name} {link['url']} {link['note']}".lower()]
        rows.sort(key=lambda row: (-row["recent"], -row["total"], row["name"]))
        return {"found": len(rows), "rows": rows[:ROWS_MAX]}
