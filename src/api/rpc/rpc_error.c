/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_error.c: see rpc_error.h. The codes are gRPC's numbers, written out because src/api does not include src/net.
 */
#include "rpc_error.h"

#include <string.h>

enum {
    CODE_UNKNOWN = 2,
    CODE_INVALID = 3,
    CODE_DEADLINE = 4,
    CODE_NOT_FOUND = 5,
    CODE_PERMISSION_DENIED = 7,
    CODE_EXHAUSTED = 8,
    CODE_FAILED_PRECONDITION = 9,
    CODE_RANGE = 11,
    CODE_UNIMPLEMENTED = 12,
    CODE_INTERNAL = 13,
    CODE_UNAVAILABLE = 14,
    CODE_DATA_LOSS = 15,
    CODE_UNAUTHENTICATED = 16
};

const struct rpc_error rpc_error_deadline = {CODE_DEADLINE, "context deadline exceeded"};
const struct rpc_error rpc_error_unmarshal = {CODE_INTERNAL, "grpc: error unmarshalling request: malformed protobuf"};
const struct rpc_error rpc_error_no_message = {CODE_UNKNOWN, "EOF"};
const struct rpc_error rpc_error_cut_message = {CODE_UNKNOWN, "unexpected EOF"};
const struct rpc_error rpc_error_too_many_streams = {CODE_EXHAUSTED, "holdfast: too many streams"};
const struct rpc_error rpc_error_busy = {CODE_UNAVAILABLE, "holdfast: too many requests at this node: try another one"};
const struct rpc_error rpc_error_large_header = {
    CODE_EXHAUSTED, "holdfast: the request's header is larger than client.header_bytes_max"};
const struct rpc_error rpc_error_large_answer = {
    CODE_EXHAUSTED, "holdfast: the answer is larger than 2 GiB, the most that a gRPC message can hold: "
                    "read the range in pages (limit) or with RangeStream"};
const struct rpc_error rpc_error_stream_order = {CODE_UNIMPLEMENTED, "RangeStream does not support custom sort orders"};
const struct rpc_error rpc_error_stream_filter = {CODE_UNIMPLEMENTED, "RangeStream does not support revision filters"};
const struct rpc_error rpc_error_unknown_health_service = {CODE_NOT_FOUND, "unknown service"};

static const char far_behind[] = "etcdserver: too far behind the leader";

bool rpc_error_names_leader(struct rpc_error error)
{
    return error.text == far_behind;
}

bool rpc_error_is_partition_down(const char *text)
{
    size_t size = strlen(text), end_size = strlen(RPC_NOT_EXECUTED);
    return size >= end_size && strcmp(text + size - end_size, RPC_NOT_EXECUTED) == 0;
}

/* Whether a request changes nothing that a retry could repeat, and any node gives the same response. */
static bool any_node_serves(enum method_kind method)
{
    static const enum method_kind methods[] = {
        METHOD_RANGE,
        METHOD_RANGE_STREAM,
        METHOD_WATCH,
        METHOD_LEASE_KEEPALIVE,
        METHOD_LEASE_TIME_TO_LIVE,
        METHOD_LEASE_LEASES,
        METHOD_MEMBER_LIST,
        METHOD_AUTHENTICATE,
        METHOD_AUTH_STATUS,
        METHOD_AUTH_USER_GET,
        METHOD_AUTH_USER_LIST,
        METHOD_AUTH_ROLE_GET,
        METHOD_AUTH_ROLE_LIST,
        METHOD_LEADER,
        METHOD_OBSERVE,
        METHOD_GET_SIZES,
    };
    for (size_t i = 0; i < ARRAY_COUNT(methods); i++) {
        if (method == methods[i]) {
            return true;
        }
    }
    return false;
}

struct rpc_error rpc_error_for_method(const struct method *method, struct rpc_error error)
{
    if (error.code != CODE_EXHAUSTED || method == NULL || !any_node_serves(method->kind)) {
        return error;
    }
    if (strcmp(error.text, rpc_error_too_many_streams.text) == 0) {
        return (struct rpc_error){CODE_UNAVAILABLE, error.text};
    }
    return strcmp(error.text, rpc_error_of(ERR_OVERLOAD).text) == 0 ? rpc_error_busy : error;
}

struct rpc_error rpc_error_of(enum err error)
{
    switch (error) {
    case OK:
        return (struct rpc_error){0, ""};
    case ERR_MALFORMED:
    case ERR_TRUNCATED:
        return rpc_error_unmarshal;
    case ERR_TOO_LARGE:
        return (struct rpc_error){CODE_INVALID, "etcdserver: request is too large"};
    case ERR_NO_LEADER:
        return (struct rpc_error){CODE_UNAVAILABLE, "etcdserver: no leader"};
    /* Raft refuses with NOT_LEADER when a request reached a member that no longer leads. For the client that is a
     * change of leader. etcd's own text "not leader" belongs to MoveLeader. */
    case ERR_NOT_LEADER:
    case ERR_LEADER_CHANGED:
    case ERR_MOVED: /* the client actor sends such requests again, so a client rarely hears of it */
        return (struct rpc_error){CODE_UNAVAILABLE, "etcdserver: leader changed"};
    case ERR_TOO_FAR_BEHIND: /* etcd has no such answer; the code makes clients try another node */
        return (struct rpc_error){CODE_UNAVAILABLE, far_behind};
    case ERR_PARTITION_DOWN:
        return (struct rpc_error){CODE_UNAVAILABLE, "holdfast: a partition is unavailable" RPC_NOT_EXECUTED};
    case ERR_NOT_REPLICATED:
        return (struct rpc_error){
            CODE_UNAVAILABLE, "holdfast: the restored data is not replicated yet (start the other nodes, or accept a "
                              "single copy with 'holdfastctl cluster scale 1')" RPC_NOT_EXECUTED};
    case ERR_TIMEOUT:
        return (struct rpc_error){CODE_UNAVAILABLE, "etcdserver: request timed out"};
    /* An answer in parts has no such limit, but that of a transaction or one sorted by value cannot be sent in
     * parts. */
    case ERR_ANSWER_TOO_LARGE:
        return (struct rpc_error){
            CODE_INVALID, "holdfast: the answer is too large for the memory of this node: read fewer keys at a time "
                          "(limit), or raise client.bytes_in_flight_max"};
    /* etcd documents code 8 but sometimes answers 2. Code 8 tells the client that trying later helps. */
    case ERR_OVERLOAD:
        return (struct rpc_error){CODE_EXHAUSTED, "etcdserver: too many requests"};
    case ERR_STOPPED:
        return (struct rpc_error){CODE_UNAVAILABLE, "etcdserver: server stopped"};
    case ERR_UNIMPLEMENTED:
        return (struct rpc_error){CODE_UNIMPLEMENTED, "holdfast: not implemented"};
    case ERR_COMPACTED:
        return (struct rpc_error){CODE_RANGE, "etcdserver: mvcc: required revision has been compacted"};
    case ERR_FUTURE_REVISION:
        return (struct rpc_error){CODE_RANGE, "etcdserver: mvcc: required revision is a future revision"};
    case ERR_KEY_EMPTY:
        return (struct rpc_error){CODE_INVALID, "etcdserver: key is not provided"};
    case ERR_KEY_NOT_FOUND:
        return (struct rpc_error){CODE_INVALID, "etcdserver: key not found"};
    case ERR_VALUE_PROVIDED:
        return (struct rpc_error){CODE_INVALID, "etcdserver: value is provided"};
    case ERR_LEASE_PROVIDED:
        return (struct rpc_error){CODE_INVALID, "etcdserver: lease is provided"};
    case ERR_LEASE_NOT_FOUND:
        return (struct rpc_error){CODE_NOT_FOUND, "etcdserver: requested lease not found"};
    case ERR_INVALID_SORT:
        return (struct rpc_error){CODE_INVALID, "etcdserver: invalid sort option"};
    /* etcd treats an unknown comparison as true; holdfast must not skip a guard silently */
    case ERR_INVALID_COMPARE:
        return (struct rpc_error){CODE_INVALID, "holdfast: unknown result or target of a compare"};
    case ERR_TOO_MANY_OPS:
        return (struct rpc_error){CODE_INVALID, "etcdserver: too many operations in txn request"};
    case ERR_DUPLICATE_KEY:
        return (struct rpc_error){CODE_INVALID, "etcdserver: duplicate key given in txn request"};
    case ERR_LEASE_EXISTS:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: lease already exists"};
    case ERR_LEASE_TTL_TOO_LARGE:
        return (struct rpc_error){CODE_RANGE, "etcdserver: too large lease TTL"};
    case ERR_MEMBER_NEEDED:
        return (struct rpc_error){CODE_FAILED_PRECONDITION,
                                  "holdfast: a partition would lose its majority without that member; "
                                  "drain the member or move the partition first"};
    case ERR_NOT_AGREED:
        return (struct rpc_error){CODE_FAILED_PRECONDITION,
                                  "holdfast: some members run an older version that does not understand this; "
                                  "upgrade them ('holdfastctl cluster status' lists them)"};
    case ERR_NO_SPACE_LEFT:
        return (struct rpc_error){CODE_EXHAUSTED, "etcdserver: mvcc: database space exceeded"};
    /* etcd has no such states: each of its changes is a single step, and they wait for each other. */
    case ERR_CHANGE_PENDING:
        return (struct rpc_error){CODE_UNAVAILABLE, "holdfast: another change of members is not finished"};
    case ERR_CHANGED_SINCE:
        return (struct rpc_error){CODE_UNAVAILABLE,
                                  "holdfast: the members have changed in the meantime: check them and try again"};
    case ERR_PREPARED:
    case ERR_ABORTED:
        return (struct rpc_error){CODE_UNAVAILABLE, "holdfast: other transactions hold these keys: try again"};
    case ERR_ID_REUSED:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: member ID already exist"};
    case ERR_MEMBER_NOT_FOUND:
        return (struct rpc_error){CODE_NOT_FOUND, "etcdserver: member not found"};
    case ERR_PEER_URL_EXISTS:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: Peer URLs already exists"};
    case ERR_MEMBER_URLS:
        return (struct rpc_error){CODE_INVALID, "etcdserver: given member URLs are invalid"};
    case ERR_TOO_MANY_MEMBERS:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: too many learner members in cluster"};
    case ERR_NOT_A_LEARNER:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: can only promote a learner member"};
    case ERR_LEARNER_NOT_READY:
        return (struct rpc_error){CODE_FAILED_PRECONDITION,
                                  "etcdserver: can only promote a learner member which is in sync with leader"};
    case ERR_UNHEALTHY:
        return (struct rpc_error){CODE_UNAVAILABLE, "etcdserver: unhealthy cluster"};
    /* etcd documents FAILED_PRECONDITION, but its servers send this code, and clients rely on what they receive. */
    case ERR_NOT_ENOUGH_STARTED:
        return (struct rpc_error){CODE_UNKNOWN,
                                  "etcdserver: re-configuration failed due to not enough started members"};
    case ERR_REMOVED:
        return (struct rpc_error){CODE_UNAVAILABLE, "holdfast: this node was removed from the cluster"};
    case ERR_BAD_TRANSFEREE:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: bad leader transferee"};
    case ERR_USER_EMPTY:
        return (struct rpc_error){CODE_INVALID, "etcdserver: user name is empty"};
    case ERR_USER_EXISTS:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: user name already exists"};
    case ERR_USER_NOT_FOUND:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: user name not found"};
    case ERR_ROLE_EMPTY:
        return (struct rpc_error){CODE_INVALID, "etcdserver: role name is empty"};
    case ERR_ROLE_EXISTS:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: role name already exists"};
    case ERR_ROLE_NOT_FOUND:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: role name not found"};
    case ERR_ROLE_NOT_GRANTED:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: role is not granted to the user"};
    case ERR_PERMISSION_MISSING:
        return (struct rpc_error){CODE_INVALID, "etcdserver: permission not given"};
    case ERR_PERMISSION_NOT_GRANTED:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: permission is not granted to the role"};
    case ERR_PERMISSION_DENIED:
        return (struct rpc_error){CODE_PERMISSION_DENIED, "etcdserver: permission denied"};
    case ERR_NO_ROOT_USER:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: root user does not exist"};
    case ERR_NO_ROOT_ROLE:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: root user does not have root role"};
    case ERR_AUTH_OFF:
        return (struct rpc_error){CODE_FAILED_PRECONDITION, "etcdserver: authentication is not enabled"};
    case ERR_AUTH_MANAGEMENT:
        return (struct rpc_error){CODE_INVALID, "etcdserver: invalid auth management"};
    case ERR_NO_PASSWORD: /* etcd has a text of its own, which tells a stranger that the user exists */
    case ERR_LOGIN_FAILED:
        return (struct rpc_error){CODE_INVALID, "etcdserver: authentication failed, invalid user ID or password"};
    case ERR_TOKEN_INVALID:
        return (struct rpc_error){CODE_UNAUTHENTICATED, "etcdserver: invalid auth token"};
    case ERR_TOKEN_OLD:
        return (struct rpc_error){CODE_INVALID, "etcdserver: revision of auth store is old"};
    case ERR_NO_SIGNING_KEY:
        return (struct rpc_error){CODE_UNKNOWN, "auth: token signing attempted with verify-only key"};
    case ERR_AUTH_NAME:
        return (struct rpc_error){CODE_INVALID,
                                  "holdfast: a name of a user or role is UTF-8 text of at most 255 bytes"};
    case ERR_PASSWORD_FORM:
        return (struct rpc_error){CODE_INVALID, "holdfast: a password has at most 72 bytes, and no zero byte"};
    case ERR_HASH_FORM:
        return (struct rpc_error){CODE_INVALID,
                                  "holdfast: hashedPassword is not a bcrypt hash in base64, with a cost from 4 to 15"};
    case ERR_AUTH_FULL:
        return (struct rpc_error){CODE_EXHAUSTED,
                                  "holdfast: a role is limited to 1 MiB, and all users and roles to 16 MiB: delete "
                                  "some"};
    case ERR_LEASE_SHARED:
        return (struct rpc_error){
            CODE_FAILED_PRECONDITION,
            "holdfast: keys with a TTL share this lease, so it cannot be revoked: delete the key"};
    case ERR_NOT_A_NUMBER:
        return (struct rpc_error){CODE_FAILED_PRECONDITION,
                                  "holdfast: the key's value is no decimal number of 64 bits, so nothing was added"};
    case ERR_NUMBER_OVERFLOW:
        return (struct rpc_error){CODE_RANGE, "holdfast: the sum does not fit into 64 bits, so nothing was added"};
    case ERR_RECEIPT_DIFFERS:
        return (struct rpc_error){CODE_INVALID, "holdfast: this Idempotency-Key was used for another request to this "
                                                "key: use a new one for each request"};
    case ERR_RECEIPTS_FULL:
        return (struct rpc_error){CODE_EXHAUSTED,
                                  "holdfast: too many writes with an Idempotency-Key in five minutes: try again later"};
    case ERR_TOO_COSTLY:
        return (struct rpc_error){
            CODE_INVALID, "holdfast: the transaction is too expensive, so nothing was changed: one that writes may "
                          "read 100,000 keys, and rewrite 16 MiB of values with ignore_value"};
    /* Clients do not retry this code, and it does not tell them that the write had no effect. */
    case ERR_ANSWER_DROPPED:
        return (struct rpc_error){CODE_UNKNOWN, "holdfast: the write was executed, but its response did not fit into "
                                                "the memory of this node: read the keys to see its outcome"};
    case ERR_RIGHTS_CHANGED:
        return (struct rpc_error){CODE_UNAVAILABLE, "holdfast: users or roles have changed: try again"};
    case ERR_CORRUPT:
        return (struct rpc_error){CODE_DATA_LOSS, "etcdserver: corrupt cluster"};
    case ERR_INVALID:
    case ERR_NOT_FOUND:
    case ERR_CHECKSUM:
    case ERR_NEWER_FORMAT:
    case ERR_IO:
    case ERR_DISK_FULL:
    case ERR_BUSY_FILE:
    case ERR_COLD:
    case ERR_IN_USE:
    case ERR_FOREIGN_WRITE:
    case ERR_CONFIG:
    case ERR_ADDRESS:
    case ERR_CLOSED:
    case ERR_PROTOCOL:
    case ERR_VERSION:
    case ERR_CLUSTER_MISMATCH:
    case ERR_UNKNOWN_MEMBER:
    case ERR_NO_CLUSTER:
    case ERR_IDENTITY:
    case ERR_OLDER_FILES:
    case ERR_DECIDED:
    case ERR_LEASE_UNKNOWN_HERE:
    case ERR_LEASE_ELSEWHERE:
    case ERR_REPEATED:
    case ERR_COUNT:
        break;
    }
    return (struct rpc_error){CODE_UNKNOWN, err_text(error)};
}
