# SPDX-License-Identifier: Apache-2.0
"""large_values.py: fills a store with large, distinct values, and checksums what a list returns."""
from __future__ import annotations

import zlib
from collections.abc import Iterable
from typing import Any

from harness import cluster as e2e

VALUE_BYTES = 100 * 1024


def value_of(number: int, size: int = VALUE_BYTES) -> bytes:
    """Different for each key, so that nothing can stand in another's place."""
    return (b"%08d" % number) * (size // 8)


def fill(client: Any, prefix: bytes, count: int, size: int = VALUE_BYTES) -> None:
    call = client.channel.unary_unary("/etcdserverpb.KV/Put", request_serializer=lambda m: m.SerializeToString(),
                                      response_deserializer=client.rpc.PutResponse.FromString)
    for first in range(0, count, 16):
        waiting = [call.future(client.rpc.PutRequest(key=b"%s%06d" % (prefix, i), value=value_of(i, size)),
                               timeout=e2e.LIMIT_S) for i in range(first, min(count, first + 16))]
        for future in waiting:
            future.result()


def digest(pairs: Iterable[tuple[bytes, bytes]]) -> tuple[int, int]:
    count = checksum = 0
    for key, value in pairs:
        count, checksum = count + 1, zlib.crc32(value, zlib.crc32(b"\n" + key + b"=", checksum))
    return count, checksum
