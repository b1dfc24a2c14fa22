# SPDX-License-Identifier: Apache-2.0
"""
Links and their history.

    go/links/NAME               the link as it is now
    go/versions/NAME/REQUEST    the link as this request left it; without an address if the request deleted it

The history has keys of its own, because compaction removes the store's old revisions after an hour.
"""
import base64
import json
import re
from datetime import datetime, timezone
from urllib.parse import urlsplit

from store import Json, Store, parse

LINKS, VERSIONS = "go/links/", "go/versions/"
NAME = r"[a-zA-Z0-9][a-zA-Z0-9._-]{0,63}"
URL_MAX, NOTE_MAX, HISTORY_MAX = 2000, 200, 100


def mistake(name: str, url: str, note: str) -> str | None:
    """A sentence for the user if the link cannot be saved."""
    if not re.fullmatch(NAME, name):
        return "A name has up to 64 letters, digits, dots, dashes and underscores. It begins with a letter or digit."
    if len(url) > URL_MAX or len(note) > NOTE_MAX:
        return f"An address has up to {URL_MAX} characters, and a note up to {NOTE_MAX}."
    try:
        if re.fullmatch(r"https?://\S+", url) and url.isprintable() and urlsplit(url).hostname:
            return None
    except ValueError:
        pass
    return "An address begins with https:// or http:// and a host, and has no spaces."


def encode(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


async def save(store: Store, request_id: str, name: str, seen: int, url: str, note: str, author: str) -> bool:
    """
    Creates or changes a link, or deletes it if `url` is empty. `seen` is the revision that the author saw, or 0 for a new
    link. False: another author was faster, and nothing was written.
    """
    key, version = encode(LINKS + name), encode(f"{VERSIONS}{name}/{request_id}")
    link = encode(json.dumps({"url": url, "note": note, "author": author, "time": f"{datetime.now(timezone.utc):%Y-%m-%d %H:%M} UTC"}))
    # A change of two keys needs a transaction of the JSON gateway. Revision 0 means that the key does not exist.
    response = await store.call("POST", "/v3/kv/txn", json={
        "compare": [{"key": key, "target": "MOD", "mod_revision": seen}, {"key": version, "target": "MOD", "mod_revision": 0}],
        "success": [{"request_put": {"key": key, "value": link}} if url else {"request_delete_range": {"key": key}},
                    {"request_put": {"key": version, "value": link}}],
        "failure": [{"request_range": {"key": version}}]})
    answer = await response.json()
    # The faster one may be an earlier attempt of this request, whose answer was lost.
    return "succeeded" in answer or "kvs" in answer["responses"][0]["response_range"]


async def history(store: Store, name: str) -> list[Json]:
    versions, _ = await store.read_all(f"{VERSIONS}{name}/")
    versions.sort(key=lambda pair: -pair["mod_revision"])
    return [parse(pair.get("value", "")) for pair in versions[:HISTORY_MAX]]
