# SPDX-License-Identifier: Apache-2.0
"""
Sessions. Each key has a TTL, so the store ends an unused session by itself.

    go/sessions/HASH    the user's name. The key has only a hash of the cookie, so a reader of the store cannot use the session.
"""
import hashlib
import secrets

from store import Store


def key_of(cookie: str) -> str:
    return "go/sessions/" + hashlib.sha256(cookie.encode(errors="replace")).hexdigest()


async def begin(store: Store, user: str, idle_s: int) -> str:
    """Returns the cookie."""
    cookie = secrets.token_urlsafe(32)
    await store.call("PUT", f"/kv/{key_of(cookie)}?ttl={idle_s}", json=user)
    return cookie


async def resume(store: Store, cookie: str, idle_s: int) -> str | None:
    """Returns the user and starts the TTL again. None: the session has ended."""
    user, _ = await store.get(key_of(cookie))
    if user is None:
        return None
    # Without the condition, this put could bring back a session that has just ended.
    await store.call("PUT", f"/kv/{key_of(cookie)}?ttl={idle_s}", json=user, headers={"If-Match": "*"})
    return str(user)


async def end(store: Store, cookie: str) -> None:
    await store.call("DELETE", f"/kv/{key_of(cookie)}")
