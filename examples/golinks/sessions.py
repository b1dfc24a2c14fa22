# SPDX-License-Identifier: Apache-2.0
"""
Sessions. Each has a lease, so the store ends an unused session by itself.

    go/sessions/HASH    the user's name. The key has only a hash of the cookie, so a reader of the store cannot use the session.
"""
import hashlib
import secrets

from store import Store, delete, put


def key_of(cookie: str) -> str:
    return "go/sessions/" + hashlib.sha256(cookie.encode(errors="replace")).hexdigest()


async def begin(store: Store, user: str, idle_s: int) -> str:
    """Returns the cookie."""
    cookie = secrets.token_urlsafe(32)
    await store.txn([], [put(key_of(cookie), user, await store.grant(idle_s))])
    return cookie


async def resume(store: Store, cookie: str) -> str | None:
    """Returns the user and renews the lease. None: the session has ended."""
    session = await store.get(key_of(cookie))
    if session.value is None:
        return None
    await store.call("lease/keepalive", {"ID": str(session.lease)})
    return str(session.value)


async def end(store: Store, cookie: str) -> None:
    await store.txn([], [delete(key_of(cookie))])
