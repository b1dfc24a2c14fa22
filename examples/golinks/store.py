# SPDX-License-Identifier: Apache-2.0
"""A small client of the JSON gateway. Keys are text and values are JSON. It goes on with the next node when one fails."""
import asyncio
import base64
import itertools
import json
import logging
from collections.abc import AsyncIterator, Sequence
from typing import Any, NamedTuple

import aiohttp

Json = dict[str, Any]

FIRST_ATTEMPT_S = 0.5  # each further attempt may take twice as long, up to ATTEMPT_MAX_S
ATTEMPT_MAX_S = 16
PAUSE_S = 0.05  # between attempts
SILENCE_S = 10  # a watch leaves a node that is silent for so long, because the node may be frozen
NODE_FAILED = (aiohttp.ClientError, TimeoutError)


class Refused(Exception):
    """The store refused a request, and another node would do the same."""


class Pair(NamedTuple):
    key: str
    value: Any
    revision: int  # of the last change
    lease: int


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


def decode(kv: Json) -> Pair:
    try:
        value = json.loads(base64.b64decode(kv.get("value", "")))
    except ValueError:  # a deleted key, or a value that golinks did not write
        value = None
    return Pair(base64.b64decode(kv["key"]).decode(), value, int(kv["mod_revision"]), int(kv.get("lease", 0)))


def below(folder: str) -> Json:
    """The range of all keys in a folder such as "go/links/". The character after "/" is "0"."""
    return {"key": encode(folder), "range_end": encode(folder[:-1] + "0")}


def unchanged(key: str, revision: int) -> Json:
    """A condition of a transaction. Revision 0 means that the key does not exist."""
    return {"key": encode(key), "target": "MOD", "result": "EQUAL", "mod_revision": revision}


def put(key: str, value: Any, lease: int = 0) -> Json:
    return {"request_put": {"key": encode(key), "value": encode(json.dumps(value)), "lease": str(lease)}}


def delete(key: str) -> Json:
    return {"request_delete_range": {"key": encode(key)}}


class Store:
    def __init__(self, http: aiohttp.ClientSession, nodes: Sequence[str]) -> None:
        self.http = http
        self.nodes = nodes
        self.current = 0

    async def call(self, path: str, request: Json) -> Json:
        """
        Asks node after node until one answers; the caller sets the time limit. A request without an answer may have
        happened, so it must be safe to repeat.
        """
        limit_s = FIRST_ATTEMPT_S
        while True:
            asked = self.current
            try:
                async with asyncio.timeout(limit_s), self.http.post(f"{self.nodes[asked]}/v3/{path}", json=request) as response:
                    if 400 <= response.status < 500 and response.status not in (408, 429):
                        raise Refused(await response.text())
                    response.raise_for_status()
                    answer: Json = await response.json()
                    if "error" not in answer:  # a stream reports its errors in the body
                        return answer
            except NODE_FAILED as problem:
                logging.info("%s failed at %s: %s", path, self.nodes[asked], str(problem) or "no answer")
                if isinstance(problem, TimeoutError):
                    limit_s = min(2 * limit_s, ATTEMPT_MAX_S)
            self.current = (asked + 1) % len(self.nodes)
            await asyncio.sleep(PAUSE_S)

    async def get(self, key: str) -> Pair:
        """A key that does not exist has the value None and revision 0."""
        answer = await self.call("kv/range", {"key": encode(key)})
        return decode(answer["kvs"][0]) if "kvs" in answer else Pair(key, None, 0, 0)

    async def newest(self, folder: str, limit: int) -> list[Pair]:
        answer = await self.call("kv/range", {**below(folder), "sort_target": "MOD", "sort_order": "DESCEND", "limit": limit})
        return [decode(kv) for kv in answer.get("kvs", [])]

    async def txn(self, conditions: list[Json], changes: list[Json]) -> bool:
        """Makes all changes if all conditions hold, and none otherwise."""
        return "succeeded" in await self.call("kv/txn", {"compare": conditions, "success": changes})

    async def grant(self, seconds: int) -> int:
        return int((await self.call("lease/grant", {"TTL": seconds}))["ID"])

    async def follow(self, keys: Json) -> AsyncIterator[dict[str, Any]]:
        """Yields the values of a range, now and after each change. It ends if the store no longer has the changes that it needs."""
        answer = await self.call("kv/range", keys)
        values = {pair.key: pair.value for pair in map(decode, answer.get("kvs", []))}
        revision = int(answer["header"]["revision"])
        yield values
        for node in itertools.cycle(self.nodes):
            try:
                async with self.http.post(f"{node}/v3/watch", json={"create_request": {**keys, "start_revision": revision + 1}},
                                          timeout=aiohttp.ClientTimeout(connect=1, sock_read=SILENCE_S),
                                          raise_for_status=True, read_bufsize=1 << 24) as response:
                    async for line in response.content:
                        result = json.loads(line).get("result", {})
                        if result.get("canceled"):
                            return
                        for event in result.get("events", []):
                            key, value, revision, _ = decode(event["kv"])
                            if event.get("type") == "DELETE":
                                del values[key]
                            else:
                                values[key] = value
                        yield values
            except NODE_FAILED as problem:
                logging.debug("the watch leaves %s: %s", node, problem)
            await asyncio.sleep(PAUSE_S)
