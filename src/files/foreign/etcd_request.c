/* SPDX-License-Identifier: Apache-2.0 */
/*
 * etcd_request.c: see etcd_request.h. A request has a header {2 user}, and one field whose number is the operation. That field is a
 * message of rpc.proto. Requests of the v2 API have no header.
 */
#include "etcd_request.h"

#include "api/rpc/proto.h"
#include "api/rpc/rpc_lease.h"
#include "fields.h"

#define REQUEST_HEADER 100

/* Only a range without keys gives ERR_NOT_FOUND. */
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
    return fields_read(message, "bb", &f) && find_in_range(s, f.bytes[1], f.bytes[2], &pair) == ERR_NOT_FOUND;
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
    if (!auth->enabled || !fields_read(header, "nb", &f) || !auth_name_copy(f.bytes[2], name)) {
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
    bool is_real = error == OK && ttl_s < RPC_LEASE_TTL_MAX_S; /* import.c gives that TTL to leases that etcd lacks */
    return error == ERR_NOT_FOUND ? absent : is_real ? present : ETCD_MAY_WRITE;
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
    case 4: /* put */
        if (!fields_read(message, "bbn", &f)) {
            return ETCD_MAY_WRITE;
        }
        *lease = f.numbers[3];
        return is_denied(s->auth, header, f.bytes[1]) ? ETCD_NO_EFFECT
                                                      : by_lease(s, *lease, ETCD_MAY_WRITE, ETCD_NEEDS_LEASE);
    case 5:
        return none_if(deletes_nothing(s, message));
    case 6:
        return none_if(txn_writes_nothing(s, message));
    case 8:
        *lease = fields_read(message, "nn", &f) ? f.numbers[2] : 0;
        return by_lease(s, *lease, ETCD_NO_EFFECT, ETCD_GRANTS);
    case 9:
        *lease = fields_read(message, "n", &f) ? f.numbers[1] : 0;
        return by_lease(s, *lease, ETCD_MAY_WRITE, ETCD_REVOKES);
    case 1000: /* turn authentication on */
        return none_if(s->auth->enabled);
    case 1011: /* turn it off */
        return none_if(!s->auth->enabled);
    case 1100: /* add a user */
        return none_if(fields_read(message, "b", &f) && auth_name_copy(f.bytes[1], name) &&
                       auth_user(s->auth, name) != NULL);
    case 1200: /* add a role */
        return none_if(fields_read(message, "b", &f) && auth_name_copy(f.bytes[1], name) &&
                       auth_role(s->auth, name) != NULL);
    case 1101: /* delete or change a user */
    case 1103:
    case 1104:
    case 1105:
    case 1201: /* delete or change a role */
    case 1203:
    case 1204:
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
