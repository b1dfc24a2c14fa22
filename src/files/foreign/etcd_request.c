/* SPDX-License-Identifier: Apache-2.0 */
/*
 * etcd_request.c: see etcd_request.h. A request is a protobuf message with a header, and one field whose number is the
 * operation. That field is a message of rpc.proto. Requests of the v2 API have no header.
 */
#include "etcd_request.h"

#include "api/rpc/proto.h"
#include "api/rpc/rpc_lease.h"
#include "fields.h"

/* The field numbers of a request. Operations that are not listed change no keys, leases or users. */
enum {
    REQUEST_PUT = 4,
    REQUEST_DELETE_RANGE = 5,
    REQUEST_TXN = 6,
    REQUEST_LEASE_GRANT = 8,
    REQUEST_LEASE_REVOKE = 9,
    REQUEST_HEADER = 100,
    REQUEST_AUTH_ENABLE = 1000,
    REQUEST_AUTH_DISABLE = 1011,
    REQUEST_USER_ADD = 1100,
    REQUEST_USER_DELETE = 1101,
    REQUEST_USER_CHANGE_PASSWORD = 1103,
    REQUEST_USER_GRANT_ROLE = 1104,
    REQUEST_USER_REVOKE_ROLE = 1105,
    REQUEST_ROLE_ADD = 1200,
    REQUEST_ROLE_DELETE = 1201,
    REQUEST_ROLE_GRANT_PERMISSION = 1203,
    REQUEST_ROLE_REVOKE_PERMISSION = 1204,
};

/* The field numbers of the messages in it. */
enum { HEADER_ID = 1, HEADER_USER };
enum { PUT_KEY = 1, PUT_VALUE, PUT_LEASE };
enum { DELETE_KEY = 1, DELETE_RANGE_END };
enum { GRANT_TTL = 1, GRANT_ID };
enum { REVOKE_ID = 1 };
enum { ADD_NAME = 1 }; /* of a user or a role */

/* Finds the first key of a range. ERR_NOT_FOUND proves that the range has no keys; other errors prove nothing. */
static enum err find_in_range(const struct etcd_state *s, struct view key, struct view end, struct key_value *out)
{
    enum err error = s->first_key(s->context, key, out);
    if (error != OK || view_equal(end, view_of("", 1))) {
        return error;
    }
    return (end.size == 0 ? view_equal(out->key, key) : view_compare(out->key, end) < 0) ? OK : ERR_NOT_FOUND;
}

static bool deletes_nothing(const struct etcd_state *s, struct view message)
{
    struct fields f;
    struct key_value pair;
    return fields_read(message, "bb", &f) &&
           find_in_range(s, f.bytes[DELETE_KEY], f.bytes[DELETE_RANGE_END], &pair) == ERR_NOT_FOUND;
}

/* Clears *holds if the comparison fails. False: it cannot be judged, for example because it covers a range. */
static bool compare(const struct etcd_state *s, struct view message, bool *holds)
{
    enum { RESULT = 1, TARGET, KEY, VERSION, CREATE, MOD, VALUE, LEASE, RANGE_END = 64 };
    struct fields f;
    struct key_value p;
    for (struct proto_reader r = proto_reader_of(message); proto_next(&r);) {
        if (r.field == RANGE_END) {
            return false;
        }
    }
    if (!fields_read(message, "nnbnnnbn", &f) || (uint64_t)f.numbers[TARGET] > LEASE - VERSION) {
        return false;
    }
    enum err error = find_in_range(s, f.bytes[KEY], (struct view){0}, &p);
    p = error == OK ? p : (struct key_value){0};
    const int64_t has[] = {
        [VERSION] = p.version, [CREATE] = p.create_revision, [MOD] = p.mod_revision, [LEASE] = p.lease};
    int64_t field = VERSION + f.numbers[TARGET];
    int order = field == VALUE ? view_compare(p.value, f.bytes[VALUE])
                               : (has[field] > f.numbers[field]) - (has[field] < f.numbers[field]);
    const bool results[] = {order == 0, order > 0, order < 0, order != 0};
    if ((error != OK && error != ERR_NOT_FOUND) || (uint64_t)f.numbers[RESULT] >= ARRAY_COUNT(results)) {
        return false;
    }
    *holds = *holds && results[f.numbers[RESULT]] && (error == OK || field != VALUE);
    return true;
}

static bool txn_writes_nothing(const struct etcd_state *s, struct view message)
{
    enum { COMPARISON = 1, SUCCESS, FAILURE };
    enum { PUT = 2, DELETE, NESTED };
    struct proto_reader r = proto_reader_of(message);
    bool holds = true, writes[FAILURE + 1] = {false};
    while (proto_next(&r)) {
        struct fields f;
        if (r.field == SUCCESS || r.field == FAILURE) {
            writes[r.field] |= !fields_read(proto_bytes(&r), "bbbb", &f) || f.bytes[PUT].size > 0 ||
                               f.bytes[NESTED].size > 0 || !deletes_nothing(s, f.bytes[DELETE]);
        } else if (r.field != COMPARISON || !compare(s, proto_bytes(&r), &holds)) {
            return false;
        }
    }
    return !r.failed && !writes[holds ? SUCCESS : FAILURE];
}

static bool is_denied(const struct auth *auth, struct view header, struct view key)
{
    struct fields f;
    char name[AUTH_NAME_MAX + 1];
    if (!auth->enabled || !fields_read(header, "nb", &f) || !auth_name_copy(f.bytes[HEADER_USER], name)) {
        return false;
    }
    const struct auth_user *user = auth_user(auth, name);
    return user == NULL || !auth_allows(auth, user, AUTH_WRITE, key, (struct view){0});
}

static enum etcd_effect by_lease(const struct etcd_state *s, int64_t id, enum etcd_effect present,
                                 enum etcd_effect absent)
{
    int64_t ttl_s = 0;
    enum err error = id == 0 ? ERR_INVALID : s->lease_ttl(s->context, id, &ttl_s);
    if (error == ERR_NOT_FOUND) {
        return absent;
    }
    bool is_real = error == OK && ttl_s < RPC_LEASE_TTL_MAX_S; /* import.c gives that TTL to leases that etcd lacks */
    return is_real ? present : ETCD_MAY_WRITE;
}

static enum etcd_effect none_if(bool proven)
{
    return proven ? ETCD_NO_EFFECT : ETCD_MAY_WRITE;
}

static enum etcd_effect effect_of(const struct etcd_state *s, struct view header, uint32_t operation,
                                  struct view message, int64_t *lease)
{
    struct fields f;
    char name[AUTH_NAME_MAX + 1];
    switch (operation) {
    case REQUEST_PUT:
        if (!fields_read(message, "bbn", &f)) {
            return ETCD_MAY_WRITE;
        }
        *lease = f.numbers[PUT_LEASE];
        if (is_denied(s->auth, header, f.bytes[PUT_KEY])) {
            return ETCD_NO_EFFECT;
        }
        return by_lease(s, *lease, ETCD_MAY_WRITE, ETCD_NEEDS_LEASE);
    case REQUEST_DELETE_RANGE:
        return none_if(deletes_nothing(s, message));
    case REQUEST_TXN:
        return none_if(txn_writes_nothing(s, message));
    case REQUEST_LEASE_GRANT:
        *lease = fields_read(message, "nn", &f) ? f.numbers[GRANT_ID] : 0;
        return by_lease(s, *lease, ETCD_NO_EFFECT, ETCD_GRANTS);
    case REQUEST_LEASE_REVOKE:
        *lease = fields_read(message, "n", &f) ? f.numbers[REVOKE_ID] : 0;
        return by_lease(s, *lease, ETCD_MAY_WRITE, ETCD_REVOKES);
    case REQUEST_AUTH_ENABLE:
        return none_if(s->auth->enabled);
    case REQUEST_AUTH_DISABLE:
        return none_if(!s->auth->enabled);
    case REQUEST_USER_ADD:
        return none_if(fields_read(message, "b", &f) && auth_name_copy(f.bytes[ADD_NAME], name) &&
                       auth_user(s->auth, name) != NULL);
    case REQUEST_ROLE_ADD:
        return none_if(fields_read(message, "b", &f) && auth_name_copy(f.bytes[ADD_NAME], name) &&
                       auth_role(s->auth, name) != NULL);
    case REQUEST_USER_DELETE:
    case REQUEST_USER_CHANGE_PASSWORD:
    case REQUEST_USER_GRANT_ROLE:
    case REQUEST_USER_REVOKE_ROLE:
    case REQUEST_ROLE_DELETE:
    case REQUEST_ROLE_GRANT_PERMISSION:
    case REQUEST_ROLE_REVOKE_PERMISSION:
        return ETCD_MAY_WRITE;
    default:
        return ETCD_NO_EFFECT;
    }
}

enum etcd_effect etcd_request_effect(const struct etcd_state *state, struct view request, int64_t *lease)
{
    struct proto_reader r = proto_reader_of(request);
    struct view header = {0}, message = {0};
    uint32_t operation = 0;
    while (proto_next(&r)) {
        if (r.field == REQUEST_HEADER) {
            header = proto_bytes(&r);
        } else if (r.wire == PROTO_BYTES) {
            operation = r.field;
            message = r.bytes;
        }
    }
    return r.failed || header.size == 0 ? none_if(!r.failed) : effect_of(state, header, operation, message, lease);
}
