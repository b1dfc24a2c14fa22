/* SPDX-License-Identifier: Apache-2.0 */
/* model_store.c: see model.h. The effect of each command on keys, leases and compaction, written from the
 * documentation of etcd's API and of leases in cluster time. */
#include "model.h"

#define SECOND_US UINT64_C(1000000)

/* ---- keys ------------------------------------------------------------------------------------------ */

bool model_in_range(uint32_t key, struct view start, struct view end)
{
    char text[8];
    struct view name = view_of(text, model_key_text(key, text, sizeof(text)));
    if (end.size == 0) {
        return view_equal(name, start);
    }
    bool unbounded = end.size == 1 && end.data[0] == 0;
    return view_compare(name, start) >= 0 && (unbounded || view_compare(name, end) < 0);
}

void model_change(struct model *m, uint32_t key, int64_t revision, uint64_t value, size_t value_size, int64_t lease)
{
    struct model_key *k = &m->keys[key];
    const struct model_version *before = k->count > 0 ? &k->versions[k->count - 1] : NULL;
    struct model_version v = {.revision = revision, .value = value, .value_size = value_size};
    if (value != 0) {
        v.create_revision = revision;
        v.version = 1;
        v.lease = lease;
    }
    /* No `?:` here: gcc 14.2 would read before->version through the null pointer. */
    if (value != 0 && before != NULL && before->value != 0) {
        v.create_revision = before->create_revision;
        v.version = before->version + 1;
    }
    ARRAY_RESERVE(k->versions, k->capacity, k->count + 1);
    ARRAY_RESERVE(m->events, m->event_capacity, m->event_count + 1);
    m->events[m->event_count++] = (struct model_event){.key = key, .version = k->count};
    k->versions[k->count++] = v;
}

void model_pair_text(uint32_t key, const struct model_version *v, bool keys_only, struct buffer *answer)
{
    char text[8];
    struct key_value pair = {.key = view_of(text, model_key_text(key, text, sizeof(text))),
                             .create_revision = v->create_revision,
                             .mod_revision = v->revision,
                             .version = v->version,
                             .lease = v->lease};
    answer_text_pair(answer, &pair, keys_only ? 0 : v->value, keys_only ? 0 : v->value_size);
}

static void put(struct model *m, const struct command *c, struct buffer *answer)
{
    uint32_t key = 0;
    bool known = model_key_of(c->key, &key);
    ASSERT(known);
    const struct model_version *found = model_at(m, key, m->revision);
    struct model_version before = found == NULL ? (struct model_version){0} : *found;
    bool keep_value = (c->flags & COMMAND_IGNORE_VALUE) != 0;
    bool keep_lease = (c->flags & COMMAND_IGNORE_LEASE) != 0;
    if (c->lease != 0 && model_lease_alive(m, c->lease) == NULL) {
        answer_text_error(answer, m->revision, ERR_LEASE_NOT_FOUND);
        return;
    }
    if ((keep_value || keep_lease) && found == NULL) {
        answer_text_error(answer, m->revision, ERR_KEY_NOT_FOUND);
        return;
    }
    m->revision++;
    model_change(m, key, m->revision, keep_value ? before.value : model_value_of(c->value),
                 keep_value ? before.value_size : c->value.size, keep_lease ? before.lease : c->lease);
    answer_text_head(answer, m->revision, 0, false, false);
    if (before.value != 0 && (c->flags & COMMAND_PREV_KV) != 0) {
        model_pair_text(key, &before, false, answer);
    }
}

static void delete_range(struct model *m, const struct command *c, struct buffer *answer)
{
    struct buffer pairs = {0};
    int64_t count = 0;
    int64_t now = m->revision;
    for (uint32_t key = 0; key < MODEL_KEYS_MAX; key++) {
        const struct model_version *before = model_at(m, key, now);
        if (before == NULL || !model_in_range(key, c->key, c->range_end)) {
            continue;
        }
        if ((c->flags & COMMAND_PREV_KV) != 0) {
            model_pair_text(key, before, false, &pairs);
        }
        model_change(m, key, now + 1, 0, 0, 0);
        count++;
    }
    m->revision += count > 0;
    answer_text_head(answer, m->revision, count, false, false);
    buffer_append(answer, pairs.data, pairs.size);
    buffer_free(&pairs);
}

static void compact(struct model *m, const struct command *c, struct buffer *answer)
{
    if (c->revision > m->revision) {
        answer_text_error(answer, m->revision, ERR_FUTURE_REVISION);
    } else if (c->revision < 0 || (c->revision <= m->compact_revision && m->compact_revision > 0)) {
        answer_text_error(answer, m->revision, ERR_COMPACTED);
    } else {
        m->compact_revision = c->revision;
        answer_text_head(answer, m->revision, 0, false, false);
    }
}

/* ---- leases ---------------------------------------------------------------------------------------- */

struct model_lease *model_lease_alive(const struct model *m, int64_t id)
{
    for (size_t i = 0; i < m->lease_count; i++) {
        if (m->leases[i].id == id && m->leases[i].ended_index == 0) {
            return &m->leases[i];
        }
    }
    return NULL;
}

static void renew(struct model *m, struct model_lease *l, const struct entry *e)
{
    l->deadline_us = m->cluster_time_us + (uint64_t)l->ttl_s * SECOND_US;
    l->grace_us = 0;
    l->renewed_index = e->index;
    if (e->request_id != 0) {
        l->renewed_origin = e->origin;
        l->renewed_request = e->request_id;
    }
}

/* A new leader gives each lease the time since its last renewal in the log, but at most a third of its TTL and a second. */
static void take_over(struct model *m)
{
    for (size_t i = 0; i < m->lease_count; i++) {
        struct model_lease *l = &m->leases[i];
        uint64_t ttl_us = (uint64_t)l->ttl_s * SECOND_US;
        l->grace_us = MIN(m->cluster_time_us + ttl_us - l->deadline_us, MIN(ttl_us / 3 + SECOND_US, ttl_us));
    }
    m->taking_over = false;
}

static void grant(struct model *m, const struct command *c, const struct entry *e, struct buffer *answer)
{
    if (c->lease_id == 0 || c->ttl_s < 1) {
        answer_text_error(answer, m->revision, ERR_INVALID);
        return;
    }
    if (model_lease_alive(m, c->lease_id) != NULL) {
        answer_text_error(answer, m->revision, ERR_LEASE_EXISTS);
        return;
    }
    ARRAY_RESERVE(m->leases, m->lease_capacity, m->lease_count + 1);
    struct model_lease *l = &m->leases[m->lease_count++];
    *l = (struct model_lease){.id = c->lease_id, .ttl_s = c->ttl_s, .granted_index = e->index};
    m->leases_alive++;
    renew(m, l, e);
    answer_text_head(answer, m->revision, 0, false, false);
    answer_text_lease(answer, l->id, l->ttl_s);
}

static void keepalive(struct model *m, const struct command *c, const struct entry *e, struct buffer *answer)
{
    answer_text_head(answer, m->revision, 0, false, false);
    for (size_t i = 0; i < command_id_count(c); i++) {
        struct model_lease *l = model_lease_alive(m, command_id_at(c, i));
        if (l != NULL) {
            renew(m, l, e);
        }
        answer_text_lease(answer, command_id_at(c, i), l == NULL ? 0 : l->ttl_s);
    }
}

/* The end of a lease deletes its keys, in one revision. */
static void lease_end(struct model *m, struct model_lease *l, uint64_t index)
{
    int64_t now = m->revision;
    bool any = false;
    for (uint32_t key = 0; key < MODEL_KEYS_MAX; key++) {
        const struct model_version *v = model_at(m, key, now);
        if (v != NULL && v->lease == l->id) {
            model_change(m, key, now + 1, 0, 0, 0);
            any = true;
        }
    }
    m->revision += any;
    l->ended_index = index;
    m->leases_alive--;
}

static void revoke(struct model *m, const struct command *c, const struct entry *e, struct buffer *answer)
{
    struct model_lease *l = model_lease_alive(m, c->lease_id);
    if (l == NULL) {
        answer_text_error(answer, m->revision, ERR_LEASE_NOT_FOUND);
        return;
    }
    lease_end(m, l, e->index);
    answer_text_head(answer, m->revision, 0, false, false);
}

/* An expiry has no effect unless it names the newest renewal, and that has run out (trap 53). */
static void expire(struct model *m, const struct command *c, const struct entry *e)
{
    struct model_lease *l = model_lease_alive(m, c->lease_id);
    if (l != NULL && l->deadline_us == c->deadline_us && l->deadline_us + l->grace_us <= m->cluster_time_us) {
        l->expired = true;
        lease_end(m, l, e->index);
    }
}

/* ---- partitions ------------------------------------------------------------------------------------ */

/* A map replaces the version that it names. The first one moves no keys to other groups. */
static void replace_map(struct model *m, const struct command *c, struct buffer *answer)
{
    struct partition_map map = {0};
    enum err error = partition_map_decode(c->map, &map);
    bool moves = error == OK && (map.count > 1 || map.items[0].group != 0);
    if (error == OK && (uint64_t)c->version != m->map_version) {
        error = ERR_NOT_FOUND;
    } else if (error == OK &&
               (map.version != m->map_version + 1 || (m->map_version == 0 && m->revision > 1 && moves))) {
        error = ERR_INVALID;
    }
    if (error == OK && m->map_version == 0) {
        partition_map_copy(&map, &m->first);
    }
    if (error == OK) {
        m->map_version = map.version;
        answer_text_head(answer, m->revision, 0, false, false);
    } else {
        answer_text_error(answer, m->revision, error);
    }
    partition_map_free(&map);
}

static bool serves(const struct model *m, struct view key, struct view range_end)
{
    size_t first = 0;
    size_t last = 0;
    partition_map_span(&m->first, key, range_end, &first, &last);
    return first == last && m->first.items[first].group == 0;
}

static bool serves_txn(const struct model *m, struct view bytes)
{
    struct txn_body *body = NULL;
    size_t compares = 0;
    size_t ops = 0;
    bool all = true;
    enum err error = txn_body_decode(bytes, &body);
    ASSERT(error == OK);
    txn_body_totals(body, &compares, &ops);
    for (size_t i = 0; i < compares; i++) {
        all = all && serves(m, body->compares[i].key, body->compares[i].range_end);
    }
    for (size_t i = 0; i < ops; i++) {
        const struct txn_op *op = &body->success[i];
        all = all && (op->kind == TXN_TXN || (op->kind == TXN_RANGE ? serves(m, op->range.key, op->range.range_end)
                                                                    : serves(m, op->key, op->range_end)));
    }
    mem_free(body);
    return all;
}

/* Once there is a map, group 0 refuses keys of other groups, and changes without a revision from the sequencer. */
static bool is_refused(const struct model *m, const struct command *c, bool at)
{
    if (m->map_version == 0) {
        return false;
    }
    switch (c->op) {
    case COMMAND_PUT:
        return !at || !serves(m, c->key, view_of(NULL, 0));
    case COMMAND_DELETE_RANGE:
        return !at || !serves(m, c->key, c->range_end);
    case COMMAND_TXN:
        return !at || !serves_txn(m, c->body);
    case COMMAND_COMPACT:
    case COMMAND_LEASE_GRANT:
    case COMMAND_LEASE_REVOKE:
    case COMMAND_LEASE_EXPIRE:
        return !at;
    default:
        return false;
    }
}

/* A two-phase commit holds this one, so its keys stay as they are. */
static bool is_held(const struct model *m, const struct command *c)
{
    bool changes = c->op == COMMAND_PUT || c->op == COMMAND_DELETE_RANGE || c->op == COMMAND_TXN ||
                   c->op == COMMAND_COMPACT || c->op == COMMAND_LEASE_REVOKE || c->op == COMMAND_LEASE_EXPIRE;
    return changes && m->prepared != 0;
}

/* ---- commands -------------------------------------------------------------------------------------- */

static bool carry_out(struct model *m, const struct entry *e, struct command c, bool at, struct buffer *answer)
{
    bool stamped = c.op == COMMAND_LEASE_GRANT || c.op == COMMAND_LEASE_KEEPALIVE || c.op == COMMAND_LEASE_EXPIRE ||
                   c.op == COMMAND_CLOCK;
    bool leaders = c.op == COMMAND_LEASE_EXPIRE || c.op == COMMAND_CLOCK || c.op == COMMAND_TIME;
    bool anybodys = (at && c.op == COMMAND_LEASE_EXPIRE) || c.op == COMMAND_COMPACT || c.op == COMMAND_MAP ||
                    c.op == COMMAND_BOUND || c.op == COMMAND_LEADER ||
                    (c.op == COMMAND_LEASE_KEEPALIVE && m->gives_grace);
    if ((e->request_id == 0) != leaders && !anybodys) {
        return false;
    }
    if (is_refused(m, &c, at)) {
        answer_text_error(answer, m->revision, ERR_MOVED);
        return true;
    }
    if (is_held(m, &c)) {
        answer_text_error(answer, m->revision, ERR_PREPARED);
        return true;
    }
    if (stamped && c.cluster_time_us > m->cluster_time_us) {
        m->cluster_time_us = c.cluster_time_us;
    }
    if (stamped && m->taking_over) {
        take_over(m);
    }
    switch (c.op) {
    case COMMAND_PUT:
        put(m, &c, answer);
        return true;
    case COMMAND_DELETE_RANGE:
        delete_range(m, &c, answer);
        return true;
    case COMMAND_TXN:
        model_txn(m, c.body, answer);
        return true;
    case COMMAND_COMPACT:
        compact(m, &c, answer);
        return true;
    case COMMAND_LEASE_GRANT:
        grant(m, &c, e, answer);
        return true;
    case COMMAND_LEASE_REVOKE:
        revoke(m, &c, e, answer);
        return true;
    case COMMAND_LEASE_KEEPALIVE:
        keepalive(m, &c, e, answer);
        return true;
    case COMMAND_LEASE_EXPIRE:
        expire(m, &c, e);
        return true;
    case COMMAND_CLOCK:
    case COMMAND_TIME:
        return true;
    case COMMAND_MAP:
        replace_map(m, &c, answer);
        return true;
    case COMMAND_BOUND:
    case COMMAND_LEADER:
        answer_text_head(answer, m->revision, 0, false, false);
        return true;
    case COMMAND_AT:
    case COMMAND_PREPARE:
    case COMMAND_DECIDE:
    case COMMAND_FINISH:
    case COMMAND_RESOLVE:
    case COMMAND_TRANSFER:
    case COMMAND_LEASE_JOIN:
    case COMMAND_LEASE_COUNT:
    case COMMAND_DONE:
    case COMMAND_BACKUP:
    case COMMAND_RECOVERY:
    case COMMAND_AUTH:
    case COMMAND_CHECKED:
        return false;
    }
    return false;
}

/* The sequencer has given a revision to the entry. The revisions before it belong to other groups, which have no key of
 * this one. So the entry meets the store as it is, but at the revision before its own. */
static bool carry_out_at(struct model *m, const struct entry *e, const struct command *at, struct buffer *answer)
{
    struct command c;
    int64_t before = m->revision;
    if (at->revision <= before || command_decode(at->inner, &c) != OK) {
        return false;
    }
    if (model_two_phase_step(m, at->revision, &c)) {
        return true;
    }
    m->revision = at->revision - 1;
    bool known = carry_out(m, e, c, true, answer);
    if (m->revision < at->revision) { /* without a change the revision stays unused */
        m->revision = m->compact_revision > before ? m->compact_revision : before;
    }
    return known;
}

bool model_carry_out(struct model *m, const struct entry *e, struct buffer *answer)
{
    struct command c;
    if (command_decode(e->data, &c) != OK) {
        return false;
    }
    return c.op == COMMAND_AT ? carry_out_at(m, e, &c, answer) : carry_out(m, e, c, false, answer);
}
