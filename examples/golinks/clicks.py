# SPDX-License-Identifier: Apache-2.0
"""
Counts each click exactly once.

    go/clicks/total/NAME            the number of clicks
    go/clicks/recent/NAME/REQUEST   a receipt: this request is counted. Its lease removes it after five minutes.
"""
import asyncio
import time
from weakref import WeakValueDictionary

from store import Refused, Store, put, unchanged

TOTAL, RECENT = "go/clicks/total/", "go/clicks/recent/"
RECENT_S = 300  # longer than all attempts of one request
SHARE_S = 10  # the receipts of so many seconds share a lease


class Clicks:
    def __init__(self, store: Store) -> None:
        self.store = store
        self.lease, self.lease_until = 0, 0.0
        # Clicks on one link take turns within a backend. That only saves attempts; the transaction keeps the count right.
        self.turns: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    async def count(self, request_id: str, name: str) -> None:
        try:
            await self.add_one(request_id, name)
        except Refused:  # an operator may have revoked the shared lease
            self.lease_until = 0.0
            await self.add_one(request_id, name)

    async def add_one(self, request_id: str, name: str) -> None:
        receipt = f"{RECENT}{name}/{request_id}"
        async with self.turns.setdefault(name, asyncio.Lock()):
            if time.monotonic() > self.lease_until:
                self.lease, self.lease_until = await self.store.grant(RECENT_S), time.monotonic() + SHARE_S
            while True:
                total = await self.store.get(TOTAL + name)
                if await self.store.txn([unchanged(total.key, total.revision), unchanged(receipt, 0)],
                                        [put(total.key, (total.value or 0) + 1), put(receipt, name, self.lease)]):
                    return
                if (await self.store.get(receipt)).revision:
                    return  # an earlier attempt counted this click, and its answer was lost
