# SPDX-License-Identifier: Apache-2.0
"""kv_calls.py: shorthands for etcd's KV and Lease requests, and four partitions to send them to."""
from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

from harness import rpc

import grpc

# The ids of leases begin with any digit, so the keys of the lock "one" are in two partitions.
FOUR = ('partitions = ( { name = "a"; to = "g"; }, { name = "g"; from = "g"; to = "one/4"; },'
        '{ name = "o"; from = "one/4"; to = "t"; }, { name = "t"; from = "t"; } );\n')
ALL = (b"\0", b"\0")


def call(client: Any, path: str, kind: str | None = None, **fields: Any) -> Any:
    kind = kind or path.partition("/")[2]
    messages = rpc.proto("rpc")
    return client.call("/etcdserverpb." + path, getattr(messages, kind + "Request")(**fields), getattr(messages, kind + "Response"))


def grant(client: Any, ttl_s: int = 3600, **more: Any) -> int:
    return call(client, "Lease/LeaseGrant", TTL=ttl_s, **more).ID


def puts(keys: Iterable[bytes], value: bytes = b"v", lease: int = 0) -> list[dict[str, Any]]:
    return [{"request_put": {"key": key, "value": value, "lease": lease}} for key in keys]


def keys_of(client: Any, lease: int) -> list[bytes]:
    return list(call(client, "Lease/LeaseTimeToLive", ID=lease, keys=True).keys)


def refusal(function: Callable[..., Any], *words: Any, **more: Any) -> str:
    try:
        function(*words, **more)
    except grpc.RpcError as error:
        return error.details()
    return ""


def compact(client: Any, revision: int) -> None:
    """Waits until the rows are deleted, unless the machine is so slow that the node's own timeout comes first."""
    try:
        client.call("/etcdserverpb.KV/Compact", client.rpc.CompactionRequest(revision=revision, physical=True),
                    client.rpc.CompactionResponse, 120)
    except grpc.RpcError as error:
        if "request timed out" not in error.details():
            raise
