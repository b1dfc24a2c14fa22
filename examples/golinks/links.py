# SPDX-License-Identifier: Apache-2.0
"""
Links and their history.

    go/links/NAME               the link as it is now
    go/versions/NAME/REQUEST    the link as this request left it; without an address if the request deleted it

The history has keys of its own, because compaction removes the store's old revisions after an hour.
"""
import re
from datetime import datetime, timezone
from urllib.parse import urlsplit

from store import Json, Store, delete, put, unchanged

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


async def save(store: Store, request_id: str, name: str, seen: int, url: str, note: str, author: str) -> bool:
    """
    Creates or changes a link, or deletes it if `url` is empty. `seen` is the revision that the author saw, or 0 for a new
    link. False: another author was faster, and nothing was written.
    """
    key, version = LINKS + name, f"{VERSIONS}{name}/{request_id}"
    link = {"url": url, "note": note, "author": author, "time": f"{datetime.now(timezone.utc):%Y-%m-%d %H:%M} UTC"}
    if await store.txn([unchanged(key, seen), unchanged(version, 0)], [put(key, link) if url else delete(key), put(version, link)]):
        return True
    # The faster one may be an earlier attempt of this request, whose answer was lost.
    return (await store.get(version)).revision > 0


async def history(store: Store, name: str) -> list[Json]:
    return [pair.value for pair in await store.newest(f"{VERSIONS}{name}/", HISTORY_MAX)]
