# SPDX-License-Identifier: Apache-2.0
"""A small client of the store's plain HTTP. Values are JSON. It goes on with the next node when one fails."""
import asyncio
import itertools
import json
import logging
from collections.abc import AsyncIterator, Sequence
from typing import Any

import aiohttp
from yarl import URL

Json = dict[str, Any]

FIRST_ATTEMPT_S = 0.5  # each further attempt may take twice as long, up to ATTEMPT_MAX_S
ATTEMPT_MAX_S = 16
PAUSE_S = 0.05  # between attempts
SILENCE_S = 10  # a watch leaves a node that is silent for so long, because the node may be frozen
PAGE_KEYS = 1000
NODE_FAILED = (aiohttp.ClientError, TimeoutError)


class Refused(Exception):
    """The store refused a request, and another node would do the same."""


def parse(value: str) -> Any:
    try:
        return json.loads(value)
    except ValueError:  # a value that golinks did not write
        return None


class Store:
    def __init__(self, http: aiohttp.ClientSession, nodes: Sequence[str]) -> None:
        self.http = http
        self.nodes = nodes
        self.current = 0

    async def call(self, method: str, path: str, **options: Any) -> aiohttp.ClientResponse:
        """
        Asks node after node until one answers; the caller sets the time limit. A request without an answer may have
        happened, so it must be safe to repeat. 404, 409 and 412 are answers: they tell about the key.
        """
        limit_s = FIRST_ATTEMPT_S
        while True:
            asked = self.current
            try:
                async with asyncio.timeout(limit_s), self.http.request(method, self.nodes[asked] + path, **options) as response:
                    text = await response.text(errors="replace")
                    if response.ok or response.status in (404, 409, 412):
                        return response
                    if response.status < 500 and response.status not in (408, 429):
                        raise Refused(text)
                    response.raise_for_status()
            except NODE_FAILED as problem:
                logging.info("%s %s failed at %s: %s", method, path, self.nodes[asked], str(problem) or "no answer")
                if isinstance(problem, TimeoutError):
                    limit_s = min(2 * limit_s, ATTEMPT_MAX_S)
            self.current = (asked + 1) % len(self.nodes)
            await asyncio.sleep(PAUSE_S)

    async def get(self, key: str) -> tuple[Any, int]:
        """The value, and the revision of its last change. For a missing key they are None and 0."""
        response = await self.call("GET", f"/kv/{key}")
        if not response.ok:
            return None, 0
        return parse(await response.text(errors="replace")), int(response.headers["ETag"].strip('"'))

    async def read_all(self, prefix: str) -> tuple[list[Json], int]:
        """The pairs below a prefix, and the revision at which all pages were read."""
        response = await self.call("GET", f"/kv/{prefix}?prefix&limit={PAGE_KEYS}")
        pairs, revision = await response.json(), int(response.headers["X-Holdfast-Revision"])
        while "next" in response.links:
            response = await self.call("GET", URL(response.links["next"]["url"]).raw_path_qs)
            pairs += await response.json()
        return pairs, revision

    async def follow(self, prefix: str) -> AsyncIterator[Json]:
        """Yields the values below a prefix by the rest of their keys, now and after each change. It ends if the store ends the watch."""
        pairs, revision = await self.read_all(prefix)
        values = {pair["key"].removeprefix(prefix): parse(pair.get("value", "")) for pair in pairs}
        yield values
        for node in itertools.cycle(self.nodes):
            try:
                # The last revision comes again, because a connection may break between two of its events.
                async with self.http.get(f"{node}/watch/{prefix}?prefix&rev={revision}", raise_for_status=True, read_bufsize=1 << 24,
                                         timeout=aiohttp.ClientTimeout(connect=1, sock_read=SILENCE_S)) as response:
                    async for event in (json.loads(line[5:]) async for line in response.content if line.startswith(b"data:")):
                        if "type" not in event:  # for example, the next changes are compacted
                            return
                        name, revision = event["key"].removeprefix(prefix), event["mod_revision"]
                        if event["type"] == "delete":
                            values.pop(name, None)
                        else:
                            values[name] = parse(event.get("value", ""))
                        yield values
            except NODE_FAILED as problem:
                logging.debug("the watch leaves %s: %s", node, problem)
            await asyncio.sleep(PAUSE_S)
