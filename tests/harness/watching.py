# SPDX-License-Identifier: Apache-2.0
"""
watching.py: a Watch stream from Python: requests out, responses into a queue that a test waits on, or,
for a client that does not read, into nothing.
"""
from __future__ import annotations

import queue
import threading
from typing import Any

import grpc

from harness import cluster as e2e, rpc

CREATE, CANCEL = "create_request", "cancel_request"


class Stream:
    """One Watch RPC. `reading=False`: responses are left where they are, so that the window fills up."""

    def __init__(self, client: rpc.Client, metadata: Any = None, reading: bool = True) -> None:
        self.rpc = rpc.proto("rpc")
        self.requests: queue.Queue[Any] = queue.Queue()
        self.responses: queue.Queue[Any] = queue.Queue()
        self.error = None
        self.ended = threading.Event()
        call = client.channel.stream_stream("/etcdserverpb.Watch/Watch",
                                            request_serializer=lambda m: m.SerializeToString(),
                                            response_deserializer=self.rpc.WatchResponse.FromString)
        self.call = call(iter(self.requests.get, None), metadata=metadata)
        if reading:
            self.start_reading()

    def start_reading(self) -> None:
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self) -> None:
        try:
            for response in self.call:
                self.responses.put(response)
        except grpc.RpcError as error:
            self.error = error
        self.ended.set()
        self.responses.put(None)

    # ---- requests

    def send(self, **fields: Any) -> None:
        self.requests.put(self.rpc.WatchRequest(**fields))

    def send_create(self, key: str | bytes, range_end: str | bytes = b"", **fields: Any) -> None:
        self.send(create_request=self.rpc.WatchCreateRequest(key=_bytes(key), range_end=_bytes(range_end), **fields))

    def create(self, key: str | bytes, range_end: str | bytes = b"", **fields: Any) -> Any:
        """Create a watch and return its `created` response."""
        self.send_create(key, range_end, **fields)
        return self.take()

    def prefix(self, key: str | bytes, **fields: Any) -> Any:
        return self.create(key, rpc.prefix_end(_bytes(key)), **fields)

    def cancel(self, watch_id: int) -> None:
        self.send(cancel_request=self.rpc.WatchCancelRequest(watch_id=watch_id))

    def progress(self) -> None:
        self.send(progress_request=self.rpc.WatchProgressRequest())

    def half_close(self) -> None:
        self.requests.put(None)

    def close(self) -> None:
        self.call.cancel()

    # ---- responses

    def take(self, limit_s: float = e2e.LIMIT_S) -> Any:
        response = self.responses.get(timeout=limit_s)
        if response is None:
            raise AssertionError(f"the stream ended: {self.error}")
        return response

    def take_events(self, count: int, limit_s: float = e2e.LIMIT_S) -> list[Any]:
        """The next `count` events, from as many responses as it takes."""
        events: list[Any] = []
        while len(events) < count:
            events += self.take(limit_s).events
        if len(events) != count:
            raise AssertionError(f"{len(events)} events instead of {count}")
        return events

    def is_quiet(self) -> bool:
        return self.responses.empty()


def _bytes(text: str | bytes) -> bytes:
    return text.encode() if isinstance(text, str) else text
