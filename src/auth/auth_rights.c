/* SPDX-License-Identifier: Apache-2.0 */
/* auth_rights.c: which rights a request needs, and whether a user has them. The rules are etcd's. */
#include "auth_parts.h"

#include "command/txn_walk.h"
#include "key_spans.h"
#include "shared_lease.h"

#include <string.h>

/* Sorting a user's permissions costs about as much as this many of the longest walks through them. */
#define WALKS_MAX 32

/* The union of a user's permissions for one kind of access. */
struct allowed_keys {
    struct buffer encoded; /* empty: not computed yet */
    struct key_spans spans;
};

/*
 * The check of one request. Most requests need only a walk or two through the user's permissions. After WALKS_MAX
 * walks, the permissions are sorted and merged, so that each further range costs a binary search.
 */
struct check {
    const struct auth *auth;
    const struct auth_user *user;
    struct auth_leases *leases; /* NULL for a read */
    unsigned walks;
    struct allowed_keys readable, writable;
};

static void check_free(struct check *c)
{
    mem_free(c->readable.spans.items);
    mem_free(c->writable.spans.items);
    buffer_free(&c->readable.encoded);
    buffer_free(&c->writable.encoded);
}

/* ---- ranges --------------------------------------------------------------------------------------- */

/* A place in the order of keys: a key, or the next possible key after it, which has one more zero byte. */
struct place {
    struct view key;
    bool next;
    bool last; /* after all keys */
};

static int byte_at(struct place p, size_t at)
{
    if (at < p.key.size) {
        return p.key.data[at];
    }
    return at == p.key.size && p.next ? 0 : -1;
}

static bool is_before(struct place a, struct place b)
{
    if (a.last || b.last) {
        return !a.last;
    }
    size_t common = MIN(a.key.size, b.key.size);
    int order = view_compare(view_of(a.key.data, common), view_of(b.key.data, common));
    for (size_t at = common; order == 0 && at < common + 2; at++) {
        order = byte_at(a, at) - byte_at(b, at);
    }
    return order < 0;
}

static struct place end_of(struct view key, struct view range_end)
{
    return range_end.size == 0 ? (struct place){.key = key, .next = true}
                               : (struct place){.key = range_end, .last = auth_is_open_end(range_end)};
}

static bool begins_after(const struct auth_permission *p, struct place at)
{
    return is_before(at, (struct place){.key = bytes_view(&p->key)});
}

/* Moves *at to the end of a permission that does not begin after it. False: it does not allow that key. */
static bool advance_over(const struct auth_permission *p, enum auth_access access, struct place *at)
{
    struct place end = end_of(bytes_view(&p->key), bytes_view(&p->range_end));
    if ((p->access & access) == 0 || !is_before(*at, end)) {
        return false;
    }
    *at = end;
    return true;
}

/* Moves *at over keys that the role allows from there on. False: it does not allow the first. */
static bool advance(const struct auth_role *role, enum auth_access access, struct place *at)
{
    size_t low = 0;
    size_t high = role != NULL ? role->count : 0;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (begins_after(&role->permissions[middle], *at)) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    /* Unless permissions overlap, only the nearest one can allow the key. */
    while (low > 0) {
        if (advance_over(&role->permissions[--low], access, at)) {
            return true;
        }
    }
    return false;
}

static bool covers_by_search(struct check *c, enum auth_access access, struct view key, struct place end)
{
    struct allowed_keys *allowed = access == AUTH_READ ? &c->readable : &c->writable;
    if (allowed->encoded.size == 0) {
        auth_spans(c->auth, c->user, access, &allowed->encoded);
        allowed->spans = key_spans_decode(view_of(allowed->encoded.data, allowed->encoded.size));
    }
    const struct key_span *span = key_spans_find(&allowed->spans, key.size > 0 ? key : view_of("", 1));
    return span != NULL && !is_before((struct place){.key = span->to, .last = span->to.size == 0}, end);
}

/* Whether the user's roles together allow the whole range. access: AUTH_READ or AUTH_WRITE, not both. An empty range
 * needs the right for its first key. */
static bool covers(struct check *c, enum auth_access access, struct view key, struct view range_end)
{
    struct place at = {.key = key, .next = key.size == 0}; /* no key is empty */
    struct place end = end_of(key, range_end);
    while (c->walks < WALKS_MAX) {
        bool moved = false;
        c->walks++;
        for (size_t i = 0; i < c->user->roles.count; i++) {
            moved = advance(auth_role(c->auth, c->user->roles.items[i]), access, &at) || moved;
        }
        if (!moved || !is_before(at, end)) {
            return moved;
        }
    }
    return covers_by_search(c, access, key, end);
}

static bool allows(struct check *c, enum auth_access access, struct view key, struct view range_end)
{
    if (auth_has_role(c->user, AUTH_ROOT)) {
        return true;
    }
    bool reads =
        (access & AUTH_READ) == 0 || auth_has_role(c->user, AUTH_BACKUP) || covers(c, AUTH_READ, key, range_end);
    return reads && ((access & AUTH_WRITE) == 0 || covers(c, AUTH_WRITE, key, range_end));
}

bool auth_allows_backup(const struct auth_user *user)
{
    return auth_has_role(user, AUTH_ROOT) || auth_has_role(user, AUTH_BACKUP);
}

bool auth_allows(const struct auth *auth, const struct auth_user *user, enum auth_access access, struct view key,
                 struct view range_end)
{
    struct check c = {.auth = auth, .user = user};
    bool allowed = allows(&c, access, key, range_end);
    check_free(&c);
    return allowed;
}

bool auth_allows_result(const struct auth *auth, const struct auth_user *user, enum auth_access access,
                        const struct result *result)
{
    struct check c = {.auth = auth, .user = user};
    bool allowed = true;
    for (size_t i = 0; allowed && i < result->kv_count; i++) {
        allowed = allows(&c, access, result->kvs[i].key, view_of(NULL, 0));
    }
    check_free(&c);
    return allowed;
}

bool auth_allows_all(const struct auth *auth, const struct auth_user *user, enum auth_access access)
{
    return auth_allows(auth, user, access, view_of("", 1), view_of("", 1));
}

void auth_spans(const struct auth *auth, const struct auth_user *user, enum auth_access access, struct buffer *out)
{
    struct key_span *spans = NULL;
    size_t count = 0;
    size_t capacity = 0;
    size_t bytes = 0;
    for (size_t i = 0; i < user->roles.count; i++) {
        const struct auth_role *role = auth_role(auth, user->roles.items[i]);
        bytes += role != NULL ? role->bytes : 0;
    }
    uint8_t *ends = mem_zalloc(bytes + 1); /* of single keys: the key and a zero byte */
    uint8_t *next_end = ends;
    for (size_t i = 0; i < user->roles.count; i++) {
        const struct auth_role *role = auth_role(auth, user->roles.items[i]);
        for (size_t k = 0; role != NULL && k < role->count; k++) {
            const struct auth_permission *p = &role->permissions[k];
            struct key_span span = {.from = bytes_view(&p->key), .to = bytes_view(&p->range_end)};
            if (span.to.size == 0) {
                span.to = view_of(memcpy(next_end, p->key.data, p->key.size), p->key.size + 1);
                next_end += span.to.size;
            } else if (auth_is_open_end(span.to)) {
                span.to = view_of(NULL, 0);
            }
            if ((p->access & access) != 0) {
                ARRAY_RESERVE(spans, capacity, count + 1);
                spans[count++] = span;
            }
        }
    }
    key_spans_encode(spans, count, out);
    mem_free(spans);
    mem_free(ends);
}

/* ---- requests ------------------------------------------------------------------------------------- */

static void add_lease(struct check *c, int64_t id)
{
    struct auth_leases *leases = c->leases;
    if (id == 0 || leases == NULL || allows(c, AUTH_WRITE, view_of("", 1), view_of("", 1))) {
        return;
    }
    for (size_t i = 0; i < leases->count; i++) {
        if (leases->ids[i] == id) {
            return;
        }
    }
    ARRAY_RESERVE(leases->ids, leases->capacity, leases->count + 1);
    leases->ids[leases->count++] = id;
}

void auth_leases_add(const struct auth *auth, const struct auth_user *user, int64_t id, struct auth_leases *leases)
{
    struct check c = {.auth = auth, .user = user, .leases = leases};
    add_lease(&c, id);
    check_free(&c);
}

static bool may_read(struct check *c, struct view key, struct view range_end)
{
    return allows(c, AUTH_READ, key, range_end);
}

static bool may_write(struct check *c, uint16_t flags, struct view key, struct view range_end)
{
    bool reads = (flags & (COMMAND_PREV_KV | COMMAND_ADD)) != 0;
    return allows(c, reads ? AUTH_READ_WRITE : AUTH_WRITE, key, range_end);
}

/* A put with a lease also needs the right for the other keys of that lease. Otherwise a user could add a key to the
 * lease of another user, who could then no longer revoke it. No user can revoke a shared lease. */
static bool may_put(struct check *c, uint16_t flags, struct view key, int64_t lease)
{
    if (!shared_lease_has_id(lease)) {
        add_lease(c, lease);
    }
    return may_write(c, flags, key, view_of(NULL, 0));
}

static bool may_compare(struct check *c, const struct txn_body *body)
{
    for (size_t i = 0; i < body->compare_count; i++) {
        if (!may_read(c, body->compares[i].key, body->compares[i].range_end)) {
            return false;
        }
    }
    return true;
}

static bool may_run_op(struct check *c, const struct txn_op *op)
{
    switch (op->kind) {
    case TXN_RANGE:
        return may_read(c, op->range.key, op->range.range_end);
    case TXN_PUT:
        return may_put(c, op->flags, op->key, op->lease);
    case TXN_DELETE_RANGE:
        return may_write(c, op->flags, op->key, op->range_end);
    case TXN_TXN: /* the walk comes to its operations next */
        return may_compare(c, op->txn);
    case TXN_NONE:
        break;
    }
    return false;
}

static bool may_run_txn(struct check *c, struct view encoded)
{
    struct txn_body *body = NULL;
    struct txn_walk walk;
    const struct txn_op *op = NULL;
    if (txn_body_decode(encoded, &body) != OK) {
        return false;
    }
    bool allowed = may_compare(c, body);
    txn_walk_begin(&walk, body);
    while (allowed && (op = txn_walk_next(&walk)) != NULL) {
        allowed = may_run_op(c, op);
    }
    mem_free(body);
    return allowed && !walk.too_deep;
}

static bool may_run_command(struct check *c, const struct command *command)
{
    switch (command->op) {
    case COMMAND_PUT:
        return may_put(c, command->flags, command->key, command->lease);
    case COMMAND_DELETE_RANGE:
        return may_write(c, command->flags, command->key, command->range_end);
    case COMMAND_TXN:
        return may_run_txn(c, command->body);
    case COMMAND_LEASE_REVOKE:
        add_lease(c, command->lease_id);
        return true;
    case COMMAND_LEASE_GRANT:
        return true;
    case COMMAND_BACKUP:
        return auth_allows_backup(c->user);
    default: /* all other operations, and each new one, need the role root */
        return false;
    }
}

static bool may_run_query(struct check *c, const struct query *query)
{
    switch (query->kind) {
    case QUERY_RANGE:
    case QUERY_SIZES:
        return may_read(c, query->key, query->range_end);
    case QUERY_TXN:
        return may_run_txn(c, query->body);
    case QUERY_LEASE_TTL:
    case QUERY_LEASE_SHARED:
    case QUERY_LEASES:
    case QUERY_REVISION:
    case QUERY_TIMES:
        return true;
    case QUERY_BACKUP_STATE:
        return auth_allows_backup(c->user);
    default: /* all other queries, and each new one, need the role root */
        return false;
    }
}

bool auth_allows_command(const struct auth *auth, const struct auth_user *user, const struct command *command,
                         struct auth_leases *leases)
{
    struct check c = {.auth = auth, .user = user, .leases = leases};
    bool allowed = auth_has_role(user, AUTH_ROOT) || may_run_command(&c, command);
    check_free(&c);
    return allowed;
}

bool auth_allows_query(const struct auth *auth, const struct auth_user *user, const struct query *query)
{
    struct check c = {.auth = auth, .user = user};
    bool allowed = auth_has_role(user, AUTH_ROOT) || may_run_query(&c, query);
    check_free(&c);
    return allowed;
}
