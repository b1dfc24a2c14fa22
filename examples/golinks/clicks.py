# SPDX-License-Identifier: Apache-2.0
"""
Counts each click exactly once.

    go/clicks/total/NAME            the number of clicks
    go/clicks/recent/NAME/REQUEST   the name of the link, for five minutes. The board counts these keys.
"""
import asyncio
import logging
from urllib.parse import quote

from store import Store

TOTAL, RECENT = "go/clicks/total/", "go/clicks/recent/"
RECENT_S = 300


async def count(store: Store, request_id: str, name: str) -> None:
    total, _ = await asyncio.gather(store.call("POST", f"/kv/{TOTAL}{name}?add=1", headers={"Idempotency-Key": request_id}),
                                    store.call("PUT", f"/kv/{RECENT}{name}/{quote(request_id, safe='')}?ttl={RECENT_S}", json=name))
    if not total.ok:  # the key has a value that is no number; the link must still work
        logging.error("cannot count in %s: %s", TOTAL + name, await total.text())
