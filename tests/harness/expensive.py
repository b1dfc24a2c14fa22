# SPDX-License-Identifier: Apache-2.0
"""expensive.py: a store on which requests are expensive, and the means to send them and to see what they cost a node."""
from __future__ import annotations

import concurrent.futures
import http.client
import json
import pathlib
import re
from collections.abc import Iterable, Sequence
from typing import Any, NamedTuple

from harness import cluster as e2e, groups, rpc
from google.protobuf import json_format

MIB = 1 << 20
BRANCH_OPS = 63  # two levels of so many operations are within client.txn_ops_max
BLOB_BYTES = MIB
BLOBS = 48
TIMEOUT_S = 120
PATHS = {"TxnRequest": ("KV/Txn", "kv/txn"), "RangeRequest": ("KV/Range", "kv/range"),
         "DeleteRangeRequest": ("KV/DeleteRange", "kv/deleterange"), "LeaseRevokeRequest": ("Lease/LeaseRevoke", "lease/revoke"),
         "LeaseTimeToLiveRequest": ("Lease/LeaseTimeToLive", "lease/timetolive")}


def key(prefix: str, number: int) -> bytes:
    return f"{prefix}/{number:08d}/default/some-name".encode()


def span(prefix: str) -> dict[str, Any]:
    return {"key": f"{prefix}/".encode(), "range_end": f"{prefix}0".encode()}


def partitions(keys: int) -> str:
    """Bounds inside each of the large prefixes."""
    return groups.listed([key("blob", BLOBS // 2).decode(), key("dead", keys // 2).decode(), key("live", keys // 2).decode()])


def nested(items: Sequence[Any], field: str = "success") -> list[Any]:
    """Operations of a transaction that hold up to BRANCH_OPS ** 2 operations or compares."""
    return [{"request_txn": {field: items[at:at + BRANCH_OPS]}} for at in range(0, len(items), BRANCH_OPS)]


def fill(node: e2e.Node, prefix: str, numbers: Iterable[int], **more: Any) -> None:
    def put_all(batch: Sequence[int]) -> None:
        puts = [{"request_put": {"key": key(prefix, number), "value": b"%016d" % (number * 7919 % 1000), **more}} for number in batch]
        request = rpc.proto("rpc").TxnRequest(success=nested(puts))
        e2e.wait_until(lambda: send(node, request).code == "OK", "a batch of keys is stored")

    numbers = list(numbers)
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        list(pool.map(put_all, (numbers[at:at + 2000] for at in range(0, len(numbers), 2000))))


def fill_blobs(node: e2e.Node) -> None:
    for number in range(BLOBS):
        node.client.put(key("blob", number), bytes([number]) * BLOB_BYTES)


class Outcome(NamedTuple):
    code: str  # gRPC's name
    text: str
    size: int


def send(node: e2e.Node, request: Any, as_json: bool = False) -> Outcome:
    """The response is not parsed, so that the time is that of the node."""
    grpc_path, json_path = PATHS[type(request).__name__]
    if not as_json:
        try:
            call = node.client.channel.unary_unary(f"/etcdserverpb.{grpc_path}")
            return Outcome("OK", "", len(call(request.SerializeToString(), timeout=TIMEOUT_S)))
        except rpc.grpc.RpcError as why:
            return Outcome(why.code().name, why.details(), 0)
    connection = http.client.HTTPConnection(node.client_address, timeout=TIMEOUT_S)
    try:
        connection.request("POST", f"/v3/{json_path}", json.dumps(json_format.MessageToDict(request)))
        response = connection.getresponse()
        body = response.read()
    finally:
        connection.close()
    if response.status == 200:
        return Outcome("OK", "", len(body))
    error = json.loads(body)
    return Outcome(next(code.name for code in rpc.grpc.StatusCode if code.value[0] == error["code"]), error["message"], 0)


class Growth:
    """The peak of a node's resident memory above what it had when this object was made."""

    def __init__(self, node: e2e.Node) -> None:
        self.directory = pathlib.Path(f"/proc/{node.pid}")
        (self.directory / "clear_refs").write_text("5")
        self.before = self.read("VmRSS")

    def read(self, field: str) -> int:
        return int(re.findall(rf"{field}:\s+(\d+)", (self.directory / "status").read_text())[0]) * 1024

    @property
    def bytes(self) -> int:
        return self.read("VmHWM") - self.before


def metric(node: e2e.Node, name: str) -> float:
    status, text = e2e.http_get(node.client_address, "/metrics")[:2]
    assert status == 200, f"{node.name}: /metrics: {status} {text}\n{node.log_text()[-2000:]}"
    return float(re.findall(rf"^{name} (\S+)$", text, re.MULTILINE)[0])
