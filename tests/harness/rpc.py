# SPDX-License-Identifier: Apache-2.0
"""
rpc.py: etcd v3's calls from Python, with the messages compiled from src/api/proto by protoc when first
needed. Debian's python3-grpcio and python3-protobuf; nothing generated is kept.
"""
from __future__ import annotations

import atexit
import importlib
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from collections.abc import Sequence
from typing import Any, Self

from harness import cluster

os.environ.setdefault("GRPC_ENABLE_FORK_SUPPORT", "0")
os.environ.setdefault("GRPC_VERBOSITY", "NONE")
# While no call waits, gRPC reads its sockets only at this interval. With the default of 5 s, each attempt to connect again times out.
os.environ.setdefault("GRPC_CLIENT_CHANNEL_BACKUP_POLL_INTERVAL_MS", "100")

import grpc  # noqa: E402  (reads the environment when it is imported)

cluster.NOT_YET.append(grpc.RpcError)

_proto: dict[str, Any] = {}
_proto_lock = threading.Lock()


def proto(name: str) -> Any:
    """The module of src/api/proto/NAME.proto, compiled by protoc on first use."""
    with _proto_lock:
        if not _proto:
            place = tempfile.mkdtemp(prefix="holdfast-proto-")
            atexit.register(shutil.rmtree, place, ignore_errors=True)
            source = os.path.join(cluster.ROOT, "src", "api", "proto")
            files = sorted(f for f in os.listdir(source) if f.endswith(".proto"))
            subprocess.run(["protoc", f"--proto_path={source}", f"--python_out={place}", *files],
                           check=True, timeout=cluster.LIMIT_S)
            sys.path.insert(0, place)
            for file in files:
                stem = file[: -len(".proto")]
                _proto[stem] = importlib.import_module(stem + "_pb2")
        return _proto[name]


def prefix_end(key: bytes) -> bytes:
    """The range_end that makes [key, range_end) all keys beginning with `key`."""
    key = key.rstrip(b"\xff")
    return key[:-1] + bytes([key[-1] + 1]) if key else b"\0"


class Client:
    """One gRPC channel to one address. Raises grpc.RpcError on anything but OK."""

    def __init__(self, address: str, timeout_s: float = 20.0, credentials: Any = None, server_name: str = "",
                 more_options: Sequence[tuple[str, Any]] = ()) -> None:
        self.address = address
        self.timeout_s = timeout_s
        self.wait_for_ready = False  # True: calls wait for a connection
        self.rpc = proto("rpc")
        options = [
            ("grpc.enable_http_proxy", 0),
            ("grpc.use_local_subchannel_pool", 1),
            ("grpc.initial_reconnect_backoff_ms", 50),
            ("grpc.min_reconnect_backoff_ms", 5000),
            ("grpc.max_reconnect_backoff_ms", 300),
            ("grpc.max_receive_message_length", -1),
            ("grpc.max_send_message_length", -1),
            *([("grpc.ssl_target_name_override", server_name)] if server_name else []),
            *more_options]
        self.channel = grpc.secure_channel(address, credentials, options) if credentials else grpc.insecure_channel(address, options)
        self._methods: dict[str, Any] = {}

    def call(self, path: str, request: Any, response_type: Any, timeout_s: float | None = None) -> Any:
        method = self._methods.get(path)
        if method is None:
            method = self.channel.unary_unary(
                path, request_serializer=lambda m: m if isinstance(m, bytes) else m.SerializeToString(),
                response_deserializer=response_type.FromString)
            self._methods[path] = method
        return method(request, timeout=timeout_s or self.timeout_s, wait_for_ready=self.wait_for_ready)

    def put(self, key: str | bytes, value: str | bytes, timeout_s: float | None = None, **more: Any) -> Any:
        request = self.rpc.PutRequest(key=_bytes(key), value=_bytes(value), **more)
        return self.call("/etcdserverpb.KV/Put", request, self.rpc.PutResponse, timeout_s)

    def range(self, key: str | bytes, range_end: str | bytes = b"", timeout_s: float | None = None, **more: Any) -> Any:
        request = self.rpc.RangeRequest(key=_bytes(key), range_end=_bytes(range_end), **more)
        return self.call("/etcdserverpb.KV/Range", request, self.rpc.RangeResponse, timeout_s)

    def prefix(self, key: str | bytes, timeout_s: float | None = None, **more: Any) -> Any:
        return self.range(key, prefix_end(_bytes(key)), timeout_s, **more)

    def delete(self, key: str | bytes, range_end: str | bytes = b"", timeout_s: float | None = None,
               **more: Any) -> Any:
        request = self.rpc.DeleteRangeRequest(key=_bytes(key), range_end=_bytes(range_end), **more)
        return self.call("/etcdserverpb.KV/DeleteRange", request, self.rpc.DeleteRangeResponse, timeout_s)

    def status(self, timeout_s: float | None = None) -> Any:
        return self.call("/etcdserverpb.Maintenance/Status", self.rpc.StatusRequest(),
                         self.rpc.StatusResponse, timeout_s)

    def members(self, timeout_s: float | None = None) -> Any:
        return self.call("/etcdserverpb.Cluster/MemberList", self.rpc.MemberListRequest(),
                         self.rpc.MemberListResponse, timeout_s)

    def close(self) -> None:
        self.channel.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


def _bytes(text: str | bytes) -> bytes:
    return text.encode() if isinstance(text, str) else text
