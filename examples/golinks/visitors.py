#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Made-up colleagues for the demo. They add some links, and then click on them for an hour. They never open the addresses."""
import argparse
import asyncio
import contextlib
import os
import random

import aiohttp

DURATION_S, CLICKS_PER_S = 3600, 3
LINKS = [("Amara", "wiki", "https://wiki.example.com/spaces/company/start", "How we work"),
         ("Jonas", "bugs", "https://tracker.example.com/projects/shop/issues", "Try go/bugs/42"),
         ("Mei", "standup", "https://meet.example.com/rooms/kqz-7731", "Daily at 9:30"),
         ("Jonas", "oncall", "https://pager.example.com/schedules/platform?view=week", "This week's rota"),
         ("Mei", "lunch", "https://canteen.example.com/menu/today", ""),
         ("Amara", "holidays", "https://staff.example.com/absence/requests/new", "Ask for days off"),
         ("Amara", "expenses", "https://staff.example.com/finance/claims", "Due on the 25th")]


async def visit(url: str) -> None:
    async with aiohttp.ClientSession(url, cookie_jar=aiohttp.CookieJar(unsafe=True)) as http:  # cookies also from IP addresses
        async def send(method: str, path: str, **form: str) -> None:
            """Waits for the application while it is down."""
            while True:
                with contextlib.suppress(aiohttp.ClientError):
                    async with http.request(method, path, data=form or None, allow_redirects=False) as response:
                        if response.status == 403:
                            raise SystemExit("visitors: cannot sign in; check GOLINKS_PASSWORD")
                        if response.status < 500:
                            return
                await asyncio.sleep(1)

        for user, name, address, note in LINKS:
            await send("POST", "/-/sign-in", user=user, password=os.environ.get("GOLINKS_PASSWORD", ""))
            await send("POST", "/-/links", name=name, url=address, note=note, seen="0")
            await send("GET", "/" + name)
        while True:
            await send("GET", "/" + random.choices(LINKS, [1 / (rank + 1) for rank in range(len(LINKS))])[0][1])
            await asyncio.sleep(random.expovariate(CLICKS_PER_S))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url", help="of the application, such as http://127.0.0.1:8080")
    with contextlib.suppress(TimeoutError, KeyboardInterrupt):
        asyncio.run(asyncio.wait_for(visit(parser.parse_args().url), DURATION_S))
