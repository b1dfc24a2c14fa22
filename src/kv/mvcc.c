/* SPDX-License-Identifier: Apache-2.0 */
/*
 * mvcc.c: applies an entry. It decides which file of src/kv carries out a command, and which commands are refused.
 *
 * Rules (etcd v3 API)
 *  1. The empty store is at revision 1. An entry that changes at least one key adds exactly 1, any other entry adds 0.
 *     Within a revision each change has a sub number, in key order for a range delete. If the cluster has partitions,
 *     the entry names the revision of its changes (COMMAND_AT), and the store goes there. Without a change the number
 *     stays unused.
 *  2. A put of an absent or deleted key starts a new life of the key: create_revision = this revision, version 1. Any
 *     other put adds 1 to version, even if the value is the same.
 *  3. Refusals are checked in this order: empty key, flags that contradict the fields, lease, existence.
 *  4. A put without lease and without ignore_lease detaches the key from its lease.
 *  5. A refused command changes nothing on any node: every refusal is decided from the entry and the logical state
 *     before the first change. It may only leave a receipt (receipts.h).
 */
#include "kv/group/participant.h"
#include "digest.h"
#include "feature.h"
#include "history.h"
#include "kv/write/large_delete.h"
#include "kv/lease/lease.h"
#include "kv/read/bookmarks.h"
#include "kv/write/txn.h"
#include "users.h"
#include "kv/write/write.h"
#include "kv/group/group_lease.h"
#include "kv/group/group_recovery.h"
#include "kv/group/group_transfer.h"

#define PREFETCH_NODES_MIN 1024 /* fewer stay in the caches of the processor */

static void raise_feature_level(struct kv *kv, unsigned level)
{
    kv->feature_level = MAX(level, kv->feature_level);
    kv->leases.has_shared = kv->feature_level >= FEATURE_LEVEL_0_4;
}

struct kv *kv_create(struct kv_reader **reader, const struct kv_meta *meta, const struct kv_limits *limits)
{
    ASSERT(*reader != NULL);
    ASSERT(meta->revision >= 1);
    struct kv *kv = mem_zalloc(sizeof(*kv));
    kv->reader = *reader;
    *reader = NULL;
    overlay_init(&kv->overlay, (size_t)limits->cache_bytes_max);
    kv_set_limits(kv, limits);
    key_counts_init(&kv->counts);
    lease_table_init(&kv->leases);
    kv->revision = meta->revision;
    kv->compact_revision = meta->compact_revision;
    kv->cluster_time_us = meta->cluster_time_us;
    kv->committed_revision = meta->revision;
    kv->applied_index = meta->applied_index;
    kv->applied_term = meta->applied_term;
    raise_feature_level(kv, meta->configuration.feature_level);
    kv->backups.cluster_id = meta->configuration.cluster_id;
    kv->backups.policy = meta->configuration.policy;
    kv->digest = meta->digest;
    if (meta->applied_index > 0) {
        digests_add(&kv->digests, meta->applied_index, meta->digest);
    }
    kv->next_number = 1;
    kv->answer_room = RESULT_BYTES_MAX;
    kv->auth = auth_create();
    kv->load_error = system_load(kv);
    if (kv->load_error == OK) {
        kv->load_error = cluster_load(kv);
    }
    if (kv->load_error == OK) {
        kv->load_error = ranges_load(kv);
    }
    if (kv->load_error == OK) {
        kv->load_error = participant_load(kv);
    }
    if (kv->load_error == OK) {
        kv->load_error = users_load(kv);
    }
    if (kv->load_error == OK) {
        kv->load_error = group_transfer_load(kv);
    }
    if (kv->load_error == OK) {
        kv->load_error = group_recovery_load(kv);
    }
    if (kv->load_error == OK) {
        kv->load_error = times_load(kv);
    }
    if (kv->load_error == OK) {
        kv->load_error = backups_load(kv);
    }
    if (kv->load_error == OK) {
        kv->load_error = lease_load(kv);
    }
    if (kv->load_error == OK) {
        kv->load_error = receipts_load(kv);
    }
    kv_reader_release(kv->reader);
    return kv;
}

const struct kv_limits *kv_limits_of(const struct kv *kv)
{
    return &kv->limits;
}

void kv_destroy(struct kv **kv)
{
    struct kv *freed = *kv;
    if (freed == NULL) {
        return;
    }
    *kv = NULL;
    kv_batch_free(&freed->open);
    large_deletes_free(freed);
    overlay_free(&freed->overlay);
    key_cache_clear(&freed->keys);
    key_counts_free(&freed->counts);
    bookmarks_forget(freed);
    wait_queues_clear(&freed->wait_queues);
    lease_table_free(&freed->leases);
    cluster_free(freed);
    times_free(freed);
    ranges_free(freed);
    two_phase_free(&freed->two_phase);
    auth_free(&freed->auth);
    system_free(freed);
    receipts_free(freed);
    buffer_free(&freed->scan_key);
    history_forget_steps(freed);
    buffer_free(&freed->unrecorded.start);
    buffer_free(&freed->unrecorded.end);
    event_block_free(&freed->events);
    kv_reader_close(&freed->reader);
    mem_free(freed);
}

enum err newest_of(struct kv *kv, struct view key, struct newest *out)
{
    ASSERT(!kv->scanning);
    kv->step_rows++;
    struct newest found = {.node = overlay_find(&kv->overlay, key)};
    if (found.node != NULL) {
        found.current = overlay_current(found.node);
    } else {
        enum err error = key_cache_read(&kv->keys, kv->reader, key, &found.current);
        if (error == ERR_NOT_FOUND) {
            found.current = (struct kv_current){.key = key};
        } else if (error != OK) {
            return error;
        }
    }
    large_delete_resolve(kv, &found);
    *out = found;
    return OK;
}

enum err newest_value(struct kv *kv, const struct newest *newest, struct view key, struct view *out)
{
    if (newest->node != NULL && newest->node->value_known) {
        *out = overlay_value(newest->node);
        return OK;
    }
    struct kv_history row = {0};
    enum err error = history_row(kv, key, newest->current.change, &row);
    if (error == OK) {
        *out = row.value;
    }
    return error;
}

/* ---- commands ------------------------------------------------------------------------------------- */

static enum err put(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    const struct put p = {.key = c->key, .value = c->value, .lease = c->lease, .flags = c->flags};
    struct newest newest = {0};

    *refusal = put_refusal(&p);
    if (*refusal == OK && p.lease != 0 && !lease_exists(kv, p.lease)) {
        *refusal = group_lease_missing(kv);
    }
    if (*refusal != OK) {
        return OK;
    }
    enum err error = newest_of(kv, c->key, &newest);
    if (error != OK) {
        return error;
    }
    if (!is_alive(&newest.current) && (c->flags & (COMMAND_IGNORE_VALUE | COMMAND_IGNORE_LEASE)) != 0) {
        *refusal = ERR_KEY_NOT_FOUND;
        return OK;
    }
    struct write w = write_begin(kv);
    error = write_put(&w, &p, &newest, result);
    if (error == OK) {
        write_end(&w);
    }
    return error;
}

static enum err delete_range(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    struct key_range range = key_range_of(c->key, c->range_end);
    if (c->key.size == 0) {
        *refusal = ERR_KEY_EMPTY;
        return OK;
    }
    struct write w = write_begin(kv);
    enum err error = write_delete_range(&w, range, (c->flags & COMMAND_PREV_KV) != 0, result, refusal);
    if (error == OK) {
        write_end(&w);
    }
    return error;
}

/* From now on no client reads below the revision. Each node removes the rows at its own pace (store/kv/kv_compact.h). A
 * compaction is not a change, so it gets no revision. The revision may be one that another group has made. */
static void compact(struct kv *kv, const struct command *c, struct result *result, enum err *refusal)
{
    int64_t compacted = group_transfer_compacted(kv);
    if (c->revision > kv->present) {
        *refusal = ERR_FUTURE_REVISION;
    } else if (c->revision < 0 || (c->revision <= compacted && compacted > 0)) {
        *refusal = ERR_COMPACTED;
    } else if (!group_transfer_defers(kv, c->revision)) {
        kv->compact_revision = c->revision;
        kv->revision = MAX(c->revision, kv->revision);
        times_trim(kv);
    }
    if (result == NULL) {
        return;
    }
    if (*refusal == ERR_COMPACTED) {
        result->compact_revision = compacted;
    }
    /* With partitions, the leader of group 0 may have passed the client's compaction on before it came here. */
    bool takes_effect = *refusal == OK || (*refusal == ERR_COMPACTED && kv->ranges.map_version != 0);
    if (takes_effect && (c->flags & COMMAND_PHYSICAL) != 0) {
        result->physical_revision = group_transfer_compacted(kv);
    }
}

/* ---- entries -------------------------------------------------------------------------------------- */

/* Decodes the command, and what AT or CHECKED contains. */
static enum err command_read(struct kv *kv, struct view data, struct command *out, uint64_t *checked_revision)
{
    enum err error = command_decode(data, out);
    if (error == OK && out->op == COMMAND_CHECKED) {
        *checked_revision = (uint64_t)out->revision;
        return command_decode(out->inner, out);
    }
    if (error != OK || out->op != COMMAND_AT) {
        return error;
    }
    int64_t revision = out->revision;
    ASSERT(revision > kv->revision); /* the leader appends revisions in ascending order */
    ASSERT(revision <= REVISION_MAX);
    kv->present = revision - 1;
    kv->at = true;
    return command_decode(out->inner, out);
}

static enum err command_apply(struct kv *kv, struct view data, struct result *result, enum err *refusal)
{
    struct command c = {0};
    uint64_t checked_revision = 0;
    enum err error = command_read(kv, data, &c, &checked_revision);
    if (error == ERR_NEWER_FORMAT) {
        return error; /* this node is too old to know what the entry does on the others */
    }
    if (error != OK) {
        *refusal = error; /* every node has the same bytes, so every node refuses them */
        return OK;
    }
    *refusal = ranges_refusal(kv, &c);
    if (*refusal == OK) {
        *refusal = users_refusal(kv, c.op, checked_revision);
    }
    if (*refusal != OK) {
        return OK;
    }
    if (group_recovery_blocks(kv, c.op)) {
        *refusal = ERR_PARTITION_DOWN;
        return OK;
    }
    if (participant_blocks(kv, c.op)) {
        *refusal = ERR_PREPARED;
        return OK;
    }
    switch (c.op) {
    case COMMAND_PUT:
        return put(kv, &c, result, refusal);
    case COMMAND_DELETE_RANGE:
        return delete_range(kv, &c, result, refusal);
    case COMMAND_LEASE_GRANT:
    case COMMAND_LEASE_REVOKE:
    case COMMAND_LEASE_KEEPALIVE:
    case COMMAND_LEASE_EXPIRE:
    case COMMAND_CLOCK:
        return lease_apply(kv, &c, result, refusal);
    case COMMAND_TXN:
        return receipt_is_wanted(&c.receipt) ? receipts_apply(kv, &c, result, refusal)
                                             : txn_apply(kv, c.body, result, refusal);
    case COMMAND_COMPACT:
        compact(kv, &c, result, refusal);
        return OK;
    case COMMAND_MAP:
    case COMMAND_BOUND:
    case COMMAND_LEADER:
        cluster_apply(kv, &c, refusal);
        return OK;
    case COMMAND_PREPARE:
    case COMMAND_DECIDE:
    case COMMAND_FINISH:
    case COMMAND_RESOLVE:

    case COMMAND_DONE:
        return participant_apply(kv, &c, result, refusal);
    case COMMAND_LEASE_JOIN:
    case COMMAND_LEASE_COUNT:
        *refusal = group_lease_apply(kv, &c);
        return OK;
    case COMMAND_TRANSFER:
        return group_transfer_apply(kv, c.second, result, refusal);
    case COMMAND_RECOVERY:
        return group_recovery_apply(kv, &c, result, refusal);
    case COMMAND_TIME:
        *refusal = times_apply(kv, &c);
        backups_note_mark(kv);
        return OK;
    case COMMAND_BACKUP:
        *refusal = backups_apply(kv, &c, result);
        return OK;
    case COMMAND_AUTH:
        *refusal = users_apply(kv, c.second);
        return OK;
    case COMMAND_CHECKED:
    case COMMAND_AT: /* inside AT, which the decoder refuses */
        break;
    }
    *refusal = ERR_MALFORMED;
    return OK;
}

static enum err configuration_apply(struct kv *kv, struct view data)
{
    if (kv->open->members == NULL) {
        kv->open->members = mem_zalloc(sizeof(*kv->open->members));
    }
    enum err error = configuration_decode(data, kv->open->members);
    raise_feature_level(kv, kv->open->members->feature_level);
    if (error == OK) {
        backups_note_cluster(kv, kv->open->members);
    }
    return error;
}

void kv_prefetch(const struct kv *kv, const struct entry *entries, size_t count)
{
    struct key_set set = {0};
    void *unused[KV_PREFETCH_MAX];
    if (count < 2 || kv->overlay.nodes.count < PREFETCH_NODES_MIN) {
        return;
    }
    count = MIN(count, KV_PREFETCH_MAX);
    for (const struct entry *e = entries; e < entries + count; e++) {
        struct command c;
        if (e->type == ENTRY_COMMAND && command_decode(command_innermost(e->data), &c) == OK && c.op == COMMAND_PUT) {
            set.keys[set.count++] = c.key;
        }
    }
    overlay_prefetch(&kv->overlay, &set);
    key_cache_prefetch(&kv->keys, &set);
    key_index_prefetch(&kv->overlay.open.index, &set, unused);
}

void kv_prefetch_keys(const struct kv *kv, const struct view *keys, size_t count)
{
    struct key_set set = {0};
    for (; set.count < MIN(count, KV_PREFETCH_MAX); set.count++) {
        set.keys[set.count] = keys[set.count];
    }
    overlay_prefetch(&kv->overlay, &set);
    key_cache_prefetch(&kv->keys, &set);
}

bool kv_cache_is_full(const struct kv *kv)
{
    return overlay_is_full(&kv->overlay);
}

void kv_set_answer_room(struct kv *kv, uint64_t bytes)
{
    ASSERT(bytes > 0);
    kv->answer_room = (size_t)MIN(bytes, (uint64_t)RESULT_BYTES_MAX);
}

enum err kv_apply(struct kv *kv, const struct entry *e, uint64_t now_us, bool want_result, struct result **out)
{
    struct result *result = want_result ? result_create() : NULL;
    enum err refusal = OK;
    enum err error = kv->load_error;
    uint64_t time_before_us = kv->cluster_time_us;

    ASSERT(e->index == kv->applied_index + 1);
    ASSERT(e->term >= kv->applied_term);
    if (error != OK) {
        goto out;
    }
    if (kv->open == NULL) {
        kv->open = mem_zalloc(sizeof(*kv->open));
        kv->open_since_us = now_us;
    }
    kv->present = kv->revision;
    kv->at = false;
    step_begin(kv);
    if (result != NULL) {
        result->room = kv->answer_room;
    }
    kv->from_client = e->request_id != 0;
    if (e->term != kv->applied_term) {
        lease_begin_term(kv);
    }
    switch (e->type) {
    case ENTRY_NOOP:
        break;
    case ENTRY_COMMAND:
        error = command_apply(kv, e->data, result, &refusal);
        break;
    case ENTRY_CONFIG:
        error = configuration_apply(kv, e->data);
        break;
    default:
        error = ERR_NEWER_FORMAT;
        break;
    }
    if (error != OK) {
        goto out;
    }
    if (kv->cluster_time_us > time_before_us) {
        receipts_age(kv);
    }
    kv->open_entries++;
    kv->applied_index = e->index;
    kv->applied_term = e->term;
    error = digest_entry(kv, refusal != OK);
    if (error == OK && result != NULL) {
        result->revision = kv->present;
        result->map_version = kv->ranges.map_version;
        if (refusal != OK) {
            result->error = refusal;
        }
        large_delete_promise(kv, &result, e->request_id);
        *out = result;
        result = NULL;
    }
out:
    result_free(&result);
    return error;
}

enum err kv_mark_damaged(const struct kv *kv, const char **reason)
{
    return kv_reader_mark_damaged(kv->reader, reason);
}

int64_t kv_revision(const struct kv *kv)
{
    return kv->revision;
}

int64_t kv_compact_revision(const struct kv *kv)
{
    return kv->compact_revision;
}

int64_t kv_events_from(const struct kv *kv)
{
    struct view row;
    uint64_t revision = 0;
    return kv_system_get(kv, view_of_text(KV_EVENTS_FROM_ROW), &row) && system_number(row, &revision)
               ? (int64_t)revision
               : 0;
}

uint64_t kv_step_rows_max(const struct kv *kv)
{
    return MAX(kv->step_rows, kv->step_rows_max);
}

uint64_t kv_applied_index(const struct kv *kv)
{
    return kv->applied_index;
}

uint64_t kv_applied_term(const struct kv *kv)
{
    return kv->applied_term;
}
