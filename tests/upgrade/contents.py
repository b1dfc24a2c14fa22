# SPDX-License-Identifier: Apache-2.0
"""
contents.py: requests of every kind, the same each time: puts, deletions, transactions, leases, a lock, binary keys, a compaction.
"""
from __future__ import annotations

from harness import rpc, users, web

PARTITIONS = """partitions = ({ name = "a"; to = "ann/m"; }, { name = "b"; from = "ann/m"; to = "text/08"; },
                              { name = "c"; from = "text/08"; });"""
RECEIPT_FOLDERS = ("early", "late")  # written before and after the archive's full backup
A_YEAR_S = 365 * 86400
BINARY_KEYS = [b"\0", b"\0\0", b"\x7f", b"\x80\xff\xfe", b"\xff", b"\xff\xff", b"line\nbreak", b"nul\0inside", "größe".encode()]


def write(client: rpc.Client) -> int:
    """Some of everything; returns the compacted revision."""
    types = client.rpc
    compare, operation = types.Compare, types.RequestOp
    for turn in range(4):
        for number in range(12):
            client.put(f"text/{number:02d}", f"value {turn} of {number}")
    for key in BINARY_KEYS:
        client.put(key, key + b"\0value\xff")
    client.put("empty", "")
    client.put("long", "holdfast " * 2000)
    client.delete("text/03")
    client.delete("text/05", "text/07")
    client.put("text/05", "again")

    granted = client.call("/etcdserverpb.Lease/LeaseGrant", types.LeaseGrantRequest(ID=4711, TTL=A_YEAR_S),
                          types.LeaseGrantResponse).ID
    client.put("leased/1", "one", lease=granted)
    client.put("leased/2", "two", lease=granted)
    gone = client.call("/etcdserverpb.Lease/LeaseGrant", types.LeaseGrantRequest(ID=4712, TTL=A_YEAR_S),
                       types.LeaseGrantResponse).ID
    client.put("leased/3", "revoked", lease=gone)
    client.call("/etcdserverpb.Lease/LeaseRevoke", types.LeaseRevokeRequest(ID=gone), types.LeaseRevokeResponse)
    compacted = client.put("text/00", "before the compaction").header.revision
    client.put("text/00", "after it")

    lock = rpc.proto("lock")
    client.call("/v3lockpb.Lock/Lock", lock.LockRequest(name=b"a lock", lease=granted), lock.LockResponse)

    holds = compare(result=compare.EQUAL, target=compare.VALUE, key=b"text/00", value=b"after it")
    fails = compare(result=compare.GREATER, target=compare.CREATE, key=b"text/00", create_revision=10**6)
    inner = types.TxnRequest(success=[operation(request_put=types.PutRequest(key=b"txn/inner", value=b"v"))])
    client.call("/etcdserverpb.KV/Txn", types.TxnRequest(compare=[holds], success=[
        operation(request_put=types.PutRequest(key=b"txn/1", value=b"v")),
        operation(request_delete_range=types.DeleteRangeRequest(key=b"text/08", range_end=b"text/10")),
        operation(request_txn=inner)]), types.TxnResponse)
    client.call("/etcdserverpb.KV/Txn", types.TxnRequest(compare=[fails], failure=[
        operation(request_put=types.PutRequest(key=b"txn/2", value=b"else"))]), types.TxnResponse)
    client.call("/etcdserverpb.KV/Compact", types.CompactionRequest(revision=compacted, physical=True),
                types.CompactionResponse)
    for number in range(12, 24):
        client.put(f"text/{number}", "after the compaction")
    return compacted


def ask(address: str, client: users.User, method: str, path: str, headers: dict[str, str] | None = None) -> web.Answer:
    """An HTTP request as the client's user."""
    return web.ask(address, method, path, None, {**(headers or {}), **({"Authorization": client.token} if client.token else {})})


def write_with_receipts(address: str, client: users.User, folder: str) -> list[list[object]]:
    """Counters and TTL keys in two partitions, a deletion and a failed write, each with an Idempotency-Key. Needs 0.4.
    Returns the responses, which a retry must get again."""
    requests = [("POST", f"/kv/a/{folder}/counter?add=41"), ("POST", f"/kv/z/{folder}/limit?add=-3&ttl={A_YEAR_S}"),
                ("PUT", f"/kv/a/{folder}/session?ttl={A_YEAR_S}"), ("PUT", f"/kv/z/{folder}/gone"),
                ("DELETE", f"/kv/z/{folder}/gone"), ("POST", "/kv/text/00?add=1")]
    answers = [ask(address, client, *request, {"Idempotency-Key": f"{folder}-{i}"}) for i, request in enumerate(requests)]
    assert [answer.status for answer in answers] == [200] * 5 + [409], answers
    return [[answer.text, answer.headers.get("etag")] for answer in answers[:-1]]


def add_users(client: users.User) -> None:
    """Enables authentication. Afterwards the client calls as root."""
    client.enable().add("ann")
    client.auth("UserAdd", name="web", options={"no_password": True})
    client.auth("RoleGrantPermission", name="ann", perm={"permType": users.READ, "key": BINARY_KEYS[3]})
    for number in range(40):
        client.grant("ann", f"tenant/{number:02d}/", users.WRITE)
