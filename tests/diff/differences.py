# SPDX-License-Identifier: Apache-2.0
"""
differences.py: the one table of differences that are allowed, each with its reason. tests/diff/README.md
holds the same table as text (make diff-docs); a difference that is not here fails the run.

An entry's `match` is asked about two answers that are not equal: (op, left, right) where left is etcd. An
entry without one is decided where it arises, by name (Known.count), or by not drawing such requests.
"""
from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

from ops import pb

if TYPE_CHECKING:
    from ops import Op
    from sides import Answer

    Match = Callable[[Op, Answer, Answer], bool]

UNKNOWN, INVALID_ARGUMENT, FAILED_PRECONDITION, INTERNAL, UNIMPLEMENTED = 2, 3, 9, 13, 12
NO_USER = ((3, "etcdserver: user name is empty"), (16, "etcdserver: invalid auth token"))
REFUSALS = (*NO_USER, (7, "etcdserver: permission denied"))


class Allowed:
    """What holdfast does, and what etcd 3.4.23 does instead, with the reason."""

    def __init__(self, name: str, holdfast: str, etcd: str, match: Match | None = None) -> None:
        self.name = name
        self.holdfast = holdfast
        self.etcd = etcd
        self.match = match


def _orders(request: Any) -> Iterator[int]:
    """Sort orders in a request, transactions included."""
    if isinstance(request, pb.RangeRequest):
        yield request.sort_order
    elif isinstance(request, pb.TxnRequest):
        for op in list(request.success) + list(request.failure):
            if op.HasField("request_range"):
                yield op.request_range.sort_order
            elif op.HasField("request_txn"):
                yield from _orders(op.request_txn)


def _invalid_sort(op: Op, _left: Answer, right: Answer) -> bool:
    return any(order not in (0, 1, 2) for order in _orders(op.request)) and \
        "etcdserver: invalid sort option" in (right.text, _json(right, "message"))


def _no_password(op: Op, left: Answer, right: Answer) -> bool:
    return op.kind == "Authenticate" and "no password user" in (_json(left, "message") or left.text) and \
        "invalid user ID or password" in (_json(right, "message") or right.text)


def _json(answer: Answer, field: str) -> Any:
    return answer.message.get(field) if isinstance(answer.message, dict) else None


def _negative_start(op: Op, left: Answer, right: Answer) -> bool:
    return op.kind == "watch.create" and op.request.create_request.start_revision < 0 and \
        left.message.created and right.message.created and right.message.canceled and right.message.watch_id == -1 and \
        right.message.cancel_reason == "etcdserver: mvcc: required revision has been compacted"


def _same_but(message_left: Any, message_right: Any, *fields: str) -> bool:
    a = type(message_left).FromString(message_left.SerializeToString())
    b = type(message_right).FromString(message_right.SerializeToString())
    for message in (a, b):
        for field in fields:
            message.ClearField(field)
    return a == b


def _hash(op: Op, left: Answer, right: Answer) -> bool:
    if op.kind != "HashKV" or left.code != 0 or right.code != 0 or op.via != "grpc":
        return False
    return _same_but(left.message, right.message, "hash", "hash_revision") and \
        right.message.hash_revision == \
        (op.request.revision if op.request.revision > 0 else right.message.header.revision)


def _hash_compacted(op: Op, left: Answer, right: Answer) -> bool:
    return op.kind == "HashKV" and left.code == 11 and right.code == 0 and \
        op.request.revision == right.message.compact_revision == right.message.hash_revision


def _alarm(op: Op, left: Answer, right: Answer) -> bool:
    return op.kind == "Alarm" and left.code == 0 and right.code == 0 and op.via == "grpc" and \
        not left.message.HasField("header") and _same_but(left.message, right.message, "header")


def _unmarshal(op: Op, left: Answer, right: Answer) -> bool:
    start = "grpc: error unmarshalling request: "
    return isinstance(op.request, bytes) and left.code == right.code == INTERNAL and \
        left.text.startswith(start) and right.text.startswith(start)


def _json_precondition(op: Op, left: Answer, right: Answer) -> bool:
    return op.via == "json" and left.code == 412 and right.code == 400 and _json(left, "code") == FAILED_PRECONDITION \
        and left.message == right.message


def _json_text(op: Op, left: Answer, right: Answer) -> bool:
    return op.via == "json" and "body" in op.detail and left.code == right.code == 400 and \
        _json(left, "code") == _json(right, "code") == INVALID_ARGUMENT and _json(right, "message") and \
        _json(right, "error")


def _json_behind(op: Op, left: Answer, right: Answer) -> bool:
    return op.via == "json" and op.detail.get("body", "").endswith("} trailing") and left.code == 200 and \
        right.code == 400 and _json(right, "code") == INVALID_ARGUMENT


def _json_padding(op: Op, left: Answer, right: Answer) -> bool:
    return op.via == "json" and op.detail.get("body", "").endswith(('"YQ"}', '"_w=="}')) and left.code == 400 and right.code == 200


def _json_null(op: Op, left: Answer, right: Answer) -> bool:
    return op.via == "json" and op.detail.get("body") == "null" and left.code == 200 and right.code == 400 and \
        _json(right, "code") == INVALID_ARGUMENT


def _compare_numbers(op: Op, left: Answer, right: Answer) -> bool:
    return op.kind == "Txn" and left.code in (0, 200) and \
        "holdfast: unknown result or target of a compare" in (right.text, _json(right, "message"))


def _compact_zero(op: Op, left: Answer, right: Answer) -> bool:
    return op.kind == "Compact" and op.request.revision == 0 and left.code == 11 and right.code == 0


def _auth_code(op: Op, left: Answer, right: Answer) -> bool:
    return right.error in REFUSALS and not op.method.path.startswith(("/etcdserverpb.KV", "/etcdserverpb.Lease", "/etcdserverpb.Auth")) \
        and left.error in ((UNKNOWN, right.error[1]), (UNKNOWN, right.error[1].replace("etcdserver:", "auth:")))


def _auth_order(_op: Op, left: Answer, right: Answer) -> bool:
    return left.error in REFUSALS and right.error[1] in (
        "etcdserver: too large lease TTL", "etcdserver: request is too large", "holdfast: unknown result or target of a compare")


def _open_call(op: Op, left: Answer, right: Answer) -> bool:
    return op.kind == "Alarm" and left.text == "auth: invalid auth token" and right.code == 0


def _root_role(op: Op, left: Answer, right: Answer) -> bool:
    if op.kind != "RoleGet" or op.request.role != "root" or left.error[0] or right.error[0]:
        return False
    if op.via == "json":
        return right.message["perm"] == [{"permType": "READWRITE", "range_end": "AA=="}]
    return [(p.permType, p.key, p.range_end) for p in right.message.perm] == [(2, b"", b"\0")]


def may_have_older_header(op: Op, left: Answer) -> bool:
    """With partitions. A watcher that starts now, and a progress notification, must have the newest revision."""
    if op.kind == "watch.create":
        return op.request.create_request.start_revision != 0 or left.message.canceled
    return op.local and op.kind in ("Range", "Txn", "LeaseKeepAlive", "Alarm", "watch.cancel")


TABLE = [
    Allowed("versions", "`Status` and `/version` contain version 3.6, and `Status` has the fields that 3.6 added.",
            "Version 3.4.23. Clients choose what they use by this version."),
    Allowed("sort", "A Range with an unknown `sort_order` or `sort_target` gets INVALID_ARGUMENT `etcdserver: invalid sort option`, "
            "as in etcd 3.6.", "Ignores an unknown order, and crashes at an unknown target. The test sends no unknown target.",
            _invalid_sort),
    Allowed("negative-start", "A watch with a negative `start_revision` is created and then cancelled as compacted, as in etcd 3.5.24 "
            "and 3.6.6.", "Starts the watch at the current revision.", _negative_start),
    Allowed("tombstone", "A watch from the compacted revision also gets the deletions of that revision, as in etcd 3.5.16 and 3.4.34.",
            "Omits them, so a watcher that resumes there misses a deletion."),
    Allowed("progress", "A progress request gets no answer if the stream has no watchers, or a watcher that starts in the future, as in "
            "etcd 3.5.8.", "Always answers, even if events up to that revision have not been sent yet."),
    Allowed("hash", "`HashKV` hashes the keys at the revision. A compaction does not change the hash. The answer has `hash_revision`, as "
            "in etcd 3.6.", "Hashes the rows of its database file, so the result depends on earlier compactions.", _hash),
    Allowed("hash-compacted", "`HashKV` answers at the compacted revision, as in etcd 3.6.", "Refuses it as compacted.", _hash_compacted),
    Allowed("alarm-header", "The answer to `Alarm` has a header, as in etcd 3.5.", "No header.", _alarm),
    Allowed("unmarshal-text", "A malformed message gets `grpc: error unmarshalling request: ` with the text of protobuf-c.",
            "The same code and beginning, with the text of Go's library.", _unmarshal),
    Allowed("json-precondition", "JSON: FAILED_PRECONDITION is HTTP 400, as in etcd 3.5.", "HTTP 412.", _json_precondition),
    Allowed("json-text", "JSON: a malformed body gets an explanation by jansson.",
            "The same status and code, with the text of Go's library.", _json_text),
    Allowed("json-behind", "JSON: text after the object of a unary request is an error (INVALID_ARGUMENT).",
            "Ignores that text, so the client does not notice its mistake.", _json_behind),
    Allowed("json-padding", "JSON: accepts base64 without padding and the variant for URLs, as in etcd 3.6.", "Refuses both.",
            _json_padding),
    Allowed("json-null", "JSON: `null` as the whole body is an error (INVALID_ARGUMENT), as in etcd 3.6.", "Treats it as an empty message.",
            _json_null),
    Allowed("json-stream", "JSON: a malformed request in the body of a stream is an error (INVALID_ARGUMENT). It is HTTP 400, or the last "
            "line if there are answers already.", "UNKNOWN (500), or no error after a valid request. Not tested."),
    Allowed("json-oneof", "JSON: an object with two members of a `oneof` is an error (INVALID_ARGUMENT), as in etcd 3.6.",
            "Uses one of them. Not tested."),
    Allowed("json-enum", "JSON: an unknown name of an enum, as in `\"sort_order\": \"DOWN\"`, is an error (INVALID_ARGUMENT).",
            "The same. etcd 3.6 ignores the field, and answers another question than the client asked. Not tested."),
    Allowed("json-twice", "JSON: a name that occurs twice in an object is an error (INVALID_ARGUMENT), as in etcd 3.6. etcd accepts it if "
            "it does not know the name.", "Uses one of the values. Not tested."),
    Allowed("json-numbers", "JSON: 64-bit numbers may be written as 1.0 or 1e2, as in etcd 3.6.", "Refuses them. Not tested."),
    Allowed("txn-minus-one", "A Range at revision -1 in a transaction is refused as compacted, like any other negative revision.",
            "Reads the current revision if the store was never compacted. Not tested, because the transaction would write something else."),
    Allowed("compare", "A comparison with an unknown result or target is an error (INVALID_ARGUMENT).",
            "An unknown result counts as true, so a condition is skipped silently.", _compare_numbers),
    Allowed("lock-again", "A second `Lock` or `Campaign` with the same lease takes over the waiting key. It writes the key again, and the "
            "create revision stays.", "The end of the first call deletes the key that the second one needs. Not tested, because all later "
            "revisions would differ."),
    Allowed("watch-id", "The id of a watcher that was cancelled as compacted can be used again.",
            "The id stays in use until the stream ends. Not tested."),
    Allowed("compact-zero", "`Compact` at revision 0 succeeds until something is compacted. It removes nothing.", "Succeeds once.",
            _compact_zero),
    Allowed("ignore-deleted", "A `Put` with `ignore_value` or `ignore_lease` fails with `key not found` if an earlier `DeleteRange` up to "
            "the last key (`range_end` is one zero byte) in the same transaction deletes the key.",
            "Accepts the transaction, and then fails with an internal error. Not tested."),
    Allowed("busy", "`etcdserver: too many requests` has the code RESOURCE_EXHAUSTED (8), as etcd defines it.",
            "Sends UNKNOWN (2). Not tested."),
    Allowed("partition-header", "With [partitions](../../docs/partitions.md#client-visible-differences), revisions have gaps. "
            "The header may have an "
            "older revision for serializable reads, `LeaseKeepAlive` and `Alarm`, and when a watcher is cancelled or created "
            "with a `start_revision`.", "The newest revision of the node."),
    Allowed("partition-events", "With partitions, the events of one revision come partition by partition.",
            "In the order of the transaction's operations. holdfast keeps that order within a partition."),
    Allowed("auth-txn", "Permissions also apply to nested transactions, and to `prev_kv` and the lease of a put in a transaction.",
            "Does not check these, so every user can read and write all keys."),
    Allowed("auth-anonymous", "With authentication, calls about leases and empty transactions need a valid user.",
            "Answers them without a token."),
    Allowed("auth-lease", "`LeaseTimeToLive` with `keys` needs the right to read these keys.", "Shows their names to every client."),
    Allowed("auth-renew", "`LeaseKeepAlive` needs the right to write the keys of the lease, and `LeaseLeases` the right to read the "
            "keys of all leases, as in etcd 3.7.", "Every client can list and renew all leases."),
    Allowed("auth-empty-password", "`UserAdd` and `UserChangePassword` refuse an empty password.", "Sets it. Not tested."),
    Allowed("auth-first-password", "`UserChangePassword` gives a password also to a user who was added with `no_password`.",
            "Answers with success, but the user cannot log in. Not tested."),
    Allowed("auth-no-password", "`Authenticate` rejects a user without a password like an unknown user.",
            "Says that the user has no password, and so that it exists.", _no_password),
    Allowed("auth-compact", "`Compact` needs the role root, as in etcd 3.5.28.", "Every client can remove the history."),
    Allowed("auth-range", "A permission that covers no key is refused, as in etcd 3.5.8.", "Stores it."),
    Allowed("auth-watch", "A watch ends when its user loses the right to read its keys.",
            "Checks only when the watch is created. The test closes its watches before rights change."),
    Allowed("auth-watch-end", "A watch up to the last key (`range_end` is one zero byte) needs the right to read that whole range.",
            "Checks only the first key, and then sends the events of all later keys."),
    Allowed("auth-again", "A permission always replaces the role's earlier one for the same range.",
            "May keep both if the role has another range with the same first key. The test revokes the earlier one first."),
    Allowed("auth-empty", "A request for a range without keys needs the right for its first key.",
            "Needs one permission that includes both bounds. Not tested."),
    Allowed("auth-code", "Locks, elections and maintenance calls refuse a user with the same codes and texts as other calls.",
            "Sends UNKNOWN (2). For maintenance calls the text begins with `auth:`.", _auth_code),
    Allowed("auth-order", "A request with a value out of range gets that error, also if its user is refused.",
            "Reports the user first in some cases.", _auth_order),
    Allowed("auth-root", "`RoleGet` of root shows one permission for all keys, as in later versions of etcd.",
            "Shows the stored permissions, which have no effect.", _root_role),
    Allowed("auth-open", "The list of alarms needs no user, and ignores an invalid token.", "Needs no user, but refuses an invalid token.",
            _open_call),
    Allowed("auth-off", "Without authentication a token is ignored, as in etcd 3.5.10.", "Refuses an invalid token. Not tested."),
]


class Known:
    """The table at work, and how often each entry was needed."""

    def __init__(self) -> None:
        self.by_name = {entry.name: entry for entry in TABLE}
        self.used: dict[str, int] = {}

    def count(self, name: str) -> None:
        assert name in self.by_name
        self.used[name] = self.used.get(name, 0) + 1

    def answers(self, op: Op, left: Answer, right: Answer) -> bool:
        for entry in TABLE:
            if entry.match is not None and entry.match(op, left, right):
                self.count(entry.name)
                return True
        return False

    def watch_events(self, _watcher: object, _left: list[Any], _right: list[Any]) -> bool:
        return False


def as_text() -> str:
    lines = ["| holdfast | etcd 3.4.23 |", "|---|---|"]
    lines += [f"| {entry.holdfast} | {entry.etcd} |" for entry in TABLE]
    return "\n".join(lines) + "\n"
