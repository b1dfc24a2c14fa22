/* SPDX-License-Identifier: Apache-2.0 */
/*
 * lease.c: applies entries about leases. Rules (etcd v3 API)
 *
 *  1. A grant gives the lease its id and TTL. The deadline is now plus the TTL. An id in use is refused.
 *  2. A keepalive renews each lease that it names for its whole TTL. For a lease that does not exist it answers TTL 0.
 *  3. Revoke and expire end the lease and delete its keys, in key order, in ONE revision. Without keys there is no
 *     revision. (If there are more keys than a revision can number, there are as many revisions as needed. In
 *     COMMAND_AT that needs COMMAND_WIDE. Without it the command is refused, and has no effect.)
 *  4. An expiry has no effect unless the lease has exactly the deadline that the expiry names, and its end has come.
 *     After a takeover (lease.h) the end may be later than the deadline.
 *  5. "Now" is the greatest time stamp of an applied entry. It advances before the entry takes effect.
 *  6. A revoke that names the keys which it may delete is refused if the lease has another one.
 *  7. A shared lease (shared_lease.h) ends only by its expiry. A revoke is refused, and a keepalive answers TTL 0.
 *     A grant may name such an id, because `holdfastctl undo` brings ended leases back.
 *
 * write.c attaches keys to leases and detaches them.
 */
#include "lease.h"

#include "feature.h"
#include "lease_sharing.h"
#include "kv/digest.h"
#include "kv/write/large_delete.h"
#include "kv/read/range.h"
#include "kv/write/write.h"
#include "kv/group/group_lease.h"

#include <stdlib.h>

#define SECOND_US       UINT64_C(1000000)
#define LEASE_TTL_MAX_S INT64_C(9000000000) /* etcd's limit; 9e15 us, so sums stay far from 2^64 */
#define LEASE_LOOKS_MAX 16384               /* entries of the queue that one kv_leases_take_due may look at: a few ms */

/* ---- takeovers ------------------------------------------------------------------------------------ */

static void set_takeover(struct kv *kv, uint64_t time_us)
{
    kv->leases.takeover_us = time_us;
    system_put_number(kv, view_of_text(KV_TAKEOVER_ROW), time_us);
}

void lease_begin_term(struct kv *kv)
{
    if (kv->feature_level >= FEATURE_LEVEL_0_3 && kv_lease_count(kv) > 0) {
        set_takeover(kv, LEASE_TAKEOVER_UNKNOWN);
        lease_table_untake(&kv->leases); /* expiries that are under way may have no effect now */
    }
}

bool kv_leases_await_stamp(const struct kv *kv)
{
    return kv->leases.takeover_us == LEASE_TAKEOVER_UNKNOWN;
}

bool lease_has_run_out(const struct kv *kv, const struct lease *lease, uint64_t deadline_us)
{
    return lease->deadline_us == deadline_us && lease_table_end_us(&kv->leases, lease) <= kv->cluster_time_us;
}

/* ---- entries -------------------------------------------------------------------------------------- */

static uint64_t deadline_of(const struct kv *kv, int64_t ttl_s)
{
    return kv->cluster_time_us + (uint64_t)ttl_s * SECOND_US;
}

static enum err grant_refusal(const struct kv *kv, const struct command *c)
{
    if (c->lease_id == 0 || c->ttl_s < 1 || c->ttl_s > LEASE_TTL_MAX_S) {
        return ERR_INVALID;
    }
    if (lease_table_find(&kv->leases, c->lease_id) != NULL) {
        return ERR_LEASE_EXISTS;
    }
    return kv->leases.leases.count >= LEASES_MAX ? ERR_OVERLOAD : OK;
}

static void grant(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    *refusal = grant_refusal(kv, c);
    if (*refusal != OK) {
        return;
    }
    struct lease *lease =
        lease_table_add(&kv->leases, c->lease_id, c->ttl_s, deadline_of(kv, c->ttl_s), kv->cluster_time_us);
    lease_table_mark(&kv->leases, lease);
    if (result != NULL) {
        result_add_lease(result,
                         &(struct lease_info){.id = lease->id, .ttl_s = lease->ttl_s, .granted_ttl_s = lease->ttl_s});
    }
}

static bool is_shared_ttl(int64_t ttl_s)
{
    return ttl_s >= 1 && ttl_s <= SHARED_LEASE_TTL_MAX_S;
}

/* Finds or makes the shared lease for a key that is put now. Returns OK or the refusal. */
static enum err grant_shared(struct kv *kv, const struct command *c, struct result *result)
{
    if (!is_shared_ttl(c->ttl_s)) {
        return ERR_INVALID;
    }
    uint64_t now_us = kv->cluster_time_us;
    struct lease_share share = lease_sharing_choose(&kv->leases, now_us, c->ttl_s, (uint32_t)c->group);
    if (share.id == 0) {
        /* A client may have granted all these ids in advance, but it cannot foresee the stamp. */
        share = lease_sharing_choose(&kv->leases, now_us, c->ttl_s, (uint32_t)now_us);
    }
    if (!share.exists) {
        if (share.id == 0 || kv->leases.leases.count >= LEASES_MAX) {
            return ERR_OVERLOAD;
        }
        /* A restore starts the lease again with this TTL, which must not shorten it. */
        int64_t ttl_s = (int64_t)((share.deadline_us - now_us + SECOND_US - 1) / SECOND_US);
        lease_table_mark(&kv->leases, lease_table_add(&kv->leases, share.id, ttl_s, share.deadline_us, now_us));
    }
    if (result != NULL) {
        result_add_lease(result, &(struct lease_info){.id = share.id});
    }
    return OK;
}

static void keepalive(struct kv *kv, const struct command *c, struct result *result)
{
    size_t count = command_id_count(c);
    /* A client actor proposes only renewals that the leader has appended, too. They count once. */
    bool counts = !kv->from_client || kv->feature_level < FEATURE_LEVEL_0_3;
    for (size_t i = 0; i < count; i++) {
        struct lease_info info = {.id = command_id_at(c, i)};
        struct lease *lease = lease_table_find(&kv->leases, info.id);
        if (lease != NULL && !lease_table_is_shared(&kv->leases, info.id)) {
            lease_table_renew(&kv->leases, lease, deadline_of(kv, lease->ttl_s));
            lease_table_mark(&kv->leases, lease);
            info.ttl_s = info.granted_ttl_s = lease->ttl_s;
            kv->leases_renewed += counts ? 1 : 0;
        }
        if (result != NULL) {
            result_add_lease(result, &info);
        }
    }
}

/* Deletes consecutive keys of a lease that ends, in one revision. is_large: the digest gets only the first and last. */
static enum err keys_delete(struct kv *kv, struct lease *lease, const struct view *keys, size_t count,
                            uint64_t first_sub, bool is_large)
{
    struct write w = write_begin(kv);
    enum err error = OK;
    w.count = first_sub;
    if (is_large) {
        uint64_t first_change = change_id(w.revision, (uint32_t)first_sub);
        digest_change(kv, first_change + count, keys[0], keys[count - 1]);
        large_delete_begin_lease(kv, lease, keys, count, first_change);
        w.count += count;
    } else {
        error = write_delete_lease(&w, lease, keys, count);
    }
    if (error == OK) {
        write_end(&w);
    }
    return error;
}

uint64_t lease_keys_max(const struct kv *kv, bool wide)
{
    uint64_t keys = kv->limits.lease_revision_keys != 0 ? kv->limits.lease_revision_keys : WRITE_CHANGES_MAX;
    return wide ? keys * COMMAND_WIDE_REVISIONS : keys;
}

static enum err lease_end(struct kv *kv, struct lease *lease, uint64_t first_sub)
{
    enum err error = large_deletes_detach(kv, lease);
    struct view *keys = lease_table_keys(lease);
    size_t count = lease->key_count;
    for (size_t done = 0; error == OK && done < count;) {
        size_t slice = count - done;
        if (slice > lease_keys_max(kv, false) - first_sub) {
            slice = lease_keys_max(kv, false) - first_sub;
        }
        error = keys_delete(kv, lease, keys + done, slice, first_sub, count > large_delete_keys(kv));
        done += slice;
        first_sub = 0;
    }
    if (error == OK) {
        group_lease_remove(kv, &lease);
    }
    mem_free(keys);
    return error;
}

enum err lease_end_wide(struct kv *kv, struct lease *lease, uint64_t skipped)
{
    int64_t last = kv->present + 1;
    uint64_t each = lease_keys_max(kv, false);
    kv->present = last - COMMAND_WIDE_REVISIONS + (int64_t)(skipped / each);
    ASSERT(kv->present >= kv->revision);
    enum err error = lease_end(kv, lease, skipped % each);
    ASSERT(kv->present <= last);
    kv->revision = kv->present = last;
    return error;
}

/* Ends the lease if this command can delete all its keys. */
static enum err end_alone(struct kv *kv, const struct command *c, struct lease *lease, struct result *result,
                          enum err *refusal)
{
    bool wide = kv->at && (c->flags & COMMAND_WIDE) != 0;
    *refusal = group_lease_end_refusal(kv, lease->id, result);
    if (*refusal != OK) {
        return OK;
    }
    enum err error = large_deletes_detach(kv, lease);
    if (error != OK) {
        return error;
    }
    if ((c->flags & COMMAND_FORM_0_3) != 0 && lease_has_key_outside(kv, lease->id, c->within)) {
        *refusal = ERR_PERMISSION_DENIED;
        return OK;
    }
    if (kv->at && lease->key_count > lease_keys_max(kv, wide)) {
        *refusal = wide ? ERR_TOO_MANY_OPS : ERR_LEASE_ELSEWHERE;
        return OK;
    }
    return wide ? lease_end_wide(kv, lease, 0) : lease_end(kv, lease, 0);
}

static enum err revoke(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    struct lease *lease = lease_table_find(&kv->leases, c->lease_id);
    if (lease == NULL || lease_table_is_shared(&kv->leases, lease->id)) {
        *refusal = lease == NULL ? ERR_LEASE_NOT_FOUND : ERR_LEASE_SHARED;
        return OK;
    }
    return end_alone(kv, c, lease, result, refusal);
}

static enum err expire(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    struct lease *lease = lease_table_find(&kv->leases, c->lease_id);
    if (lease == NULL || !lease_has_run_out(kv, lease, c->deadline_us)) {
        return OK; /* no effect: the lease ended, or was renewed after the expiry was proposed */
    }
    return end_alone(kv, c, lease, result, refusal);
}

enum err lease_apply(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    if (c->cluster_time_us > LEASE_TIME_MAX) {
        *refusal = ERR_INVALID;
        return OK;
    }
    if (c->op != COMMAND_LEASE_REVOKE && c->cluster_time_us > kv->cluster_time_us) {
        kv->cluster_time_us = c->cluster_time_us;
    }
    if (c->op != COMMAND_LEASE_REVOKE && kv_leases_await_stamp(kv)) {
        set_takeover(kv, kv->cluster_time_us);
    }
    kv->open_renewals += c->op == COMMAND_LEASE_KEEPALIVE || c->op == COMMAND_CLOCK ? 1 : 0;
    switch (c->op) {
    case COMMAND_LEASE_GRANT:
        if ((c->flags & COMMAND_FORM_0_4) != 0) {
            *refusal = grant_shared(kv, c, result);
        } else {
            grant(kv, c, result, refusal);
        }
        return OK;
    case COMMAND_LEASE_REVOKE:
        return revoke(kv, c, result, refusal);
    case COMMAND_LEASE_KEEPALIVE:
        keepalive(kv, c, result);
        return OK;
    case COMMAND_LEASE_EXPIRE:
        return expire(kv, c, result, refusal);
    case COMMAND_CLOCK:
        return OK;
    case COMMAND_PUT:
    case COMMAND_DELETE_RANGE:
    case COMMAND_TXN:
    case COMMAND_COMPACT:
    case COMMAND_AT:
    case COMMAND_MAP:
    case COMMAND_BOUND:
    case COMMAND_LEADER:
    case COMMAND_PREPARE:
    case COMMAND_DECIDE:
    case COMMAND_FINISH:
    case COMMAND_RESOLVE:
    case COMMAND_TRANSFER:
    case COMMAND_LEASE_JOIN:
    case COMMAND_LEASE_COUNT:
    case COMMAND_DONE:
    case COMMAND_TIME:
    case COMMAND_BACKUP:
    case COMMAND_RECOVERY:
    case COMMAND_AUTH:
    case COMMAND_CHECKED:
        break;
    }
    ASSERT(c->op == COMMAND_CLOCK); /* lease_apply gets no other operation */
    return OK;
}

/* ---- keys ----------------------------------------------------------------------------------------- */

bool lease_exists(const struct kv *kv, int64_t id)
{
    return lease_table_find(&kv->leases, id) != NULL;
}

/* The id 0 stands for all leases. Empty: there is no such key. */
static struct view key_outside(const struct kv *kv, int64_t id, struct view within)
{
    struct key_spans spans = key_spans_decode(within);
    const struct lease *lease = lease_table_find(&kv->leases, id);
    struct view key = {0};
    if (id == 0) {
        key = lease_table_any_key_outside(&kv->leases, &spans);
    } else if (lease != NULL) {
        key = lease_table_key_outside(lease, &spans);
    }
    mem_free(spans.items);
    return key;
}

bool lease_has_key_outside(const struct kv *kv, int64_t id, struct view within)
{
    return id != 0 && within.size > 0 && key_outside(kv, id, within).size > 0;
}

void lease_attach(struct kv *kv, int64_t id, struct view key)
{
    struct lease *lease = lease_table_find(&kv->leases, id);
    ASSERT(lease != NULL);
    lease_table_attach(&kv->leases, lease, key);
}

void lease_detach(struct kv *kv, int64_t id, struct view key)
{
    UNUSED(id); /* the table knows it */
    lease_table_attach(&kv->leases, NULL, key);
}

/* ---- queries -------------------------------------------------------------------------------------- */

/* Rounds down, and subtracts a microsecond because some time has passed since the deadline was set. So a client that
 * asks at once about a lease of 100 s gets 99, as from etcd. */
static int64_t seconds_left(uint64_t deadline_us, uint64_t now_us)
{
    return deadline_us > now_us ? (int64_t)((deadline_us - now_us - 1) / SECOND_US) : 0;
}

/* Rounds up, and allows for the expiry, which the leader proposes only after the deadline. */
static int64_t seconds_until_gone(uint64_t deadline_us, uint64_t now_us)
{
    return seconds_left(MAX(deadline_us, now_us) + LEASE_SHARING_EXPIRY_US, now_us) + 1;
}

void lease_answer_renewals(const struct kv *kv, const struct query *q, struct result *result)
{
    struct reader ids = {.data = q->body.data, .size = q->body.size};
    uint64_t now_us = MAX(q->renewed_us, kv->cluster_time_us); /* a new leader may not know all stamps yet */
    result->revision = kv->revision;
    result->succeeded = q->renewed_us != 0;
    while (ids.size >= sizeof(uint64_t)) {
        struct lease_info info = {.id = (int64_t)reader_u64(&ids)};
        const struct lease *lease = lease_table_find(&kv->leases, info.id);
        if (lease != NULL && !lease_table_is_shared(&kv->leases, info.id)) {
            info.ttl_s = info.granted_ttl_s = lease->ttl_s;
            result->succeeded = result->succeeded && now_us < lease_table_grace_until_us(lease);
        }
        result_add_lease(result, &info);
    }
}

void lease_answer_shared(const struct kv *kv, const struct query *q, struct result *result)
{
    if (q->renewed_us == 0 || !is_shared_ttl(q->ttl_s)) {
        return;
    }
    uint64_t now_us = MAX(q->renewed_us, kv->cluster_time_us); /* a new leader may not know all stamps yet */
    struct lease_share share = lease_sharing_choose(&kv->leases, now_us, q->ttl_s, (uint32_t)q->group);
    if (share.exists) {
        result_add_lease(result, &(struct lease_info){.id = share.id});
    }
}

uint64_t lease_answer_bytes(const struct kv *kv, const struct query *q)
{
    if (q->kind == QUERY_LEASES) {
        return kv->leases.leases.count * (sizeof(struct lease_line) + sizeof(struct lease_info));
    }
    bool lists_keys = q->kind == QUERY_LEASE_TTL && q->want_keys && q->body.size == 0;
    const struct lease *lease = lists_keys ? lease_table_find(&kv->leases, q->lease) : NULL;
    return lease != NULL ? lease->key_bytes + lease->key_count * sizeof(struct key_value) : 0;
}

void lease_time_to_live(const struct kv *kv, const struct query *q, struct result *result)
{
    const struct lease *lease = lease_table_find(&kv->leases, q->lease);
    struct lease_info info = {.id = q->lease, .ttl_s = -1};
    bool checks = q->want_keys && q->body.size > 0;
    struct view outside = checks ? key_outside(kv, q->lease, q->body) : view_of(NULL, 0);
    if (outside.size > 0) {
        range_answer_add(result, &(struct key_value){.key = outside}, true);
    }
    if (lease == NULL) {
        result_add_lease(result, &info);
        if (checks && q->names_groups && q->lease == 0) {
            group_lease_name_groups(kv, 0, result);
        }
        return;
    }
    uint64_t now_us = MAX(MAX(q->cluster_time_us, q->renewed_us), kv->cluster_time_us);
    uint64_t renewed_us = MAX(q->renewed_us, MIN(kv->leases.takeover_us, now_us));
    uint64_t deadline_us = lease_table_deadline_us(&kv->leases, lease, renewed_us);
    info.ttl_s = q->until_gone ? seconds_until_gone(deadline_us, now_us) : seconds_left(deadline_us, now_us);
    info.granted_ttl_s = lease->ttl_s;
    result_add_lease(result, &info);
    if (q->names_groups) {
        group_lease_name_groups(kv, lease->id, result);
    }
    if (q->want_keys && !checks) {
        struct view *keys = lease_table_keys(lease);
        for (size_t i = 0; i < lease->key_count; i++) {
            range_answer_add(result, &(struct key_value){.key = keys[i]}, true);
        }
        mem_free(keys);
    }
}

uint64_t kv_cluster_time_us(const struct kv *kv)
{
    return kv->cluster_time_us;
}

uint64_t kv_lease_count(const struct kv *kv)
{
    return group_lease_has_records(kv) ? 0 : kv->leases.leases.count;
}

uint64_t kv_leases_expired_together(const struct kv *kv)
{
    return kv->leases_expired_together;
}

uint64_t kv_leases_renewed(const struct kv *kv)
{
    return kv->leases_renewed;
}

/* ---- what is due ---------------------------------------------------------------------------------- */

size_t kv_leases_take_due(struct kv *kv, uint64_t time_us, struct lease_due *out, size_t count_max)
{
    const struct deadline *first = deadlines_first(&kv->leases.queue);
    if (first == NULL || first->at_us > time_us) {
        return 0; /* the usual case */
    }
    struct lease **due = mem_alloc(count_max * sizeof(struct lease *));
    size_t count = lease_table_take_due(&kv->leases, time_us, LEASE_LOOKS_MAX, due, count_max);
    for (size_t i = 0; i < count; i++) {
        out[i] = (struct lease_due){.id = due[i]->id, .deadline_us = due[i]->deadline_us};
    }
    mem_free(due);
    return count;
}

size_t kv_leases_taken(const struct kv *kv)
{
    return kv->leases.taken.count;
}

void kv_leases_untake(struct kv *kv)
{
    lease_table_untake(&kv->leases);
}

/* ---- disk ----------------------------------------------------------------------------------------- */

static bool row_makes_sense(const struct kv *kv, const struct kv_lease *row)
{
    return row->id != 0 && row->ttl_s >= 1 && row->ttl_s <= LEASE_TTL_MAX_S && row->deadline_us <= 2 * LEASE_TIME_MAX &&
           kv->leases.leases.count < LEASES_MAX;
}

enum err lease_load(struct kv *kv)
{
    struct kv_lease *rows = NULL;
    struct kv_lease_key *keys = NULL;
    size_t count = 0;
    struct view takeover;
    if (kv_system_get(kv, view_of_text(KV_TAKEOVER_ROW), &takeover) &&
        !system_number(takeover, &kv->leases.takeover_us)) {
        return ERR_CORRUPT;
    }
    enum err error = kv_reader_leases(kv->reader, &rows, &count);
    for (size_t i = 0; error == OK && i < count; i++) {
        if (!row_makes_sense(kv, &rows[i])) {
            error = ERR_CORRUPT;
            break;
        }
        (void)lease_table_add(&kv->leases, rows[i].id, rows[i].ttl_s, rows[i].deadline_us, rows[i].granted_us);
    }
    if (error == OK) {
        error = kv_reader_lease_keys(kv->reader, &keys, &count);
    }
    for (size_t i = 0; error == OK && i < count; i++) {
        struct lease *lease = lease_table_find(&kv->leases, keys[i].lease);
        if (!ranges_have(kv, keys[i].key, view_of(NULL, 0))) {
            continue; /* a split or merge is under way */
        }
        if (lease == NULL || keys[i].key.size == 0) {
            error = ERR_CORRUPT;
            break;
        }
        lease_table_attach(&kv->leases, lease, keys[i].key);
    }
    kv_reader_release(kv->reader);
    mem_free(rows);
    mem_free(keys);
    return error;
}

static int compare_ids(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a;
    int64_t y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

void lease_seal(struct kv *kv, struct kv_batch *batch)
{
    struct lease_table *t = &kv->leases;
    if (t->changed_count == 0) {
        return;
    }
    qsort(t->changed, t->changed_count, sizeof(t->changed[0]), compare_ids);
    for (size_t i = 0; i < t->changed_count; i++) {
        int64_t id = t->changed[i];
        if (i > 0 && t->changed[i - 1] == id) {
            continue;
        }
        struct kv_lease row = {.id = id};
        struct lease *lease = lease_table_find(t, id);
        if (lease != NULL) {
            lease->changed = false;
            row.ttl_s = lease->ttl_s;
            row.deadline_us = lease->deadline_us;
            row.granted_us = lease->granted_us;
        }
        kv_batch_add_lease(batch, &row, lease == NULL);
    }
    t->changed_count = 0;
}

void lease_hash(const struct kv *kv, struct buffer *out)
{
    const struct lease_table *t = &kv->leases;
    size_t count = t->leases.count;
    struct lease_line *lines = lease_table_lines(t);
    buffer_u64(out, kv->cluster_time_us);
    buffer_u64(out, count);
    while (count > 0) {
        const struct lease *lease = lease_table_find(t, lease_lines_pop(lines, &count).id);
        buffer_u64(out, (uint64_t)lease->id);
        buffer_u64(out, (uint64_t)lease->ttl_s);
        buffer_u64(out, lease->deadline_us);
        buffer_u64(out, lease->granted_us);
        buffer_u64(out, lease->key_count);
    }
    mem_free(lines);
}
