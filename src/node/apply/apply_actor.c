/* SPDX-License-Identifier: Apache-2.0 */
/*
 * apply_actor.c: applies committed entries to the state machine and hands the changes to flush in batches.
 * apply_actor.h has the messages.
 *
 * Invariants
 *  1. Entries are applied in the order of their indexes, each once. An error of the disk ends the process, so no entry
 *     is skipped (trap 19).
 *  2. Changes that kv.db does not hold yet are in the overlay, in memory. While the overlay is full, entries wait here.
 *     The core hands out at most apply_bytes_max of them, so memory is bounded (trap 26).
 *  3. The actor stops only when kv.db holds all that it has applied. It does not wait for a stalled write or for a
 *     received snapshot, and applies no more once the overlay is full. The next start applies the rest from the log.
 *  4. An entry may be applied before raft.db has it. A batch goes to flush only when raft.db has all of its entries.
 *     Otherwise a power cut could leave kv.db ahead of the log, which the next start takes for damage (trap 70).
 */
#include "apply_actor.h"

#include "apply_pace.h"
#include "apply_reads.h"
#include "auth_report.h"
#include "auto_compact.h"
#include "batch_size.h"
#include "cold_entries.h"
#include "lease_expiry.h"
#include "map_report.h"
#include "node/damaged_table.h"
#include "node/install.h"
#include "node/pool_share.h"
#include "silent_coordinator.h"
#include "refused_writes.h"
#include "replica_survey.h"
#include "watch_sender.h"

#include <stdio.h>
#include <string.h>

#define APPLY_SLOW_US          UINT64_C(100000) /* as etcd: entries that take longer are counted */
#define APPLY_MEASURE_US       UINT64_C(1000000)
#define APPLY_TURN_US          UINT64_C(50000) /* then a backlog yields the thread, which data groups share */
#define APPLY_TIDY_PAUSE_US    UINT64_C(1000)  /* between slices of kv_tidy, unless messages come */
#define APPLY_DELETE_KEYS_MAX  1000            /* keys of a large deletion in one slice */
#define APPLY_LONG_FLUSH_KEYS  100000          /* their tombstones take so long that a scrape must not wait */
#define APPLY_REPLIES_HELD_MAX 256             /* answers that wait for the changes of their block */

/* A request for a hash, a copy or a purge of kv.db. It waits until kv.db holds what was applied when it came. */
struct waiting_snapshot {
    struct snapshot_request *request;
    uint64_t index;
    int64_t compact_revision; /* at that time */
    bool is_being_purged;     /* the next APPLY_PURGED answers it */
};

/* The answer to a physical compaction. It waits until the rows are deleted from kv.db. */
struct waiting_compaction {
    uint64_t request_id;
    uint64_t index; /* of its entry */
    struct result *result;
};

struct waiting_block {
    struct apply_entries *message;
    uint64_t arrived_us;
};

struct apply_actor {
    struct kv *kv;
    uint64_t origin; /* marks the entries that hold requests of this node's clients */
    const struct node_actors *links;
    struct actor *raft, *snapshot, *flush;
    size_t client_count;
    struct actor *clients[CLIENTS_MAX];

    struct waiting_block *blocks; /* waiting to be applied, in order */
    size_t block_first, block_count, block_capacity;
    size_t entry_at;                       /* next entry of the first block */
    uint64_t waiting_count, waiting_bytes; /* of the entries from there on */
    struct apply_pace pace;
    uint64_t backlog_until_us; /* as in the last RAFT_APPLIED */
    struct cold_entries cold;
    uint64_t turn_until_us; /* by the stopwatch; 0: no turn has begun since the last flush handler */
    bool is_flush_behind;   /* entries have waited for the last batch, so the next one is due at once */

    struct apply_reads reads;

    struct waiting_snapshot *snapshots; /* in the order in which they came, which is the order of their indexes */
    size_t snapshot_count, snapshot_capacity;
    int64_t held_revision;  /* as in the last FLUSH_HOLD; INT64_MAX: none */
    uint64_t sealed_index;  /* last index in the batch that was sent to flush last */
    uint64_t sealed_us;     /* when that batch was sent */
    uint64_t flushed_index; /* kv.db holds everything up to here */

    /* Invariant 4. raft.db has all entries that came here once the persist taken_sequence is on disk. */
    uint64_t taken_sequence, logged_sequence;
    struct flush_batch *unlogged; /* waits for the persist unlogged_sequence; NULL: no batch waits */
    uint64_t unlogged_sequence;

    struct waiting_compaction *compactions; /* in the order of their revisions */
    size_t compaction_count, compaction_capacity;
    int64_t compacted_revision;         /* rows that compaction up to this revision removes are deleted from kv.db */
    struct auto_compact_sample backlog; /* an unfinished compaction, unless compacted_revision has reached it */

    struct auto_compact auto_compact;
    int64_t compaction_told; /* the compacted revision that the multi actor was told last */
    struct lease_expiry leases;
    struct map_report map;
    struct silent_coordinator silent_coordinator;

    struct watch_sender watchers;
    struct refused_writes taken;

    uint64_t puts, delete_ranges, txns; /* applied by this process */
    uint64_t leases_granted, leases_revoked, leases_expired, leases_renewed;
    uint64_t slow_applies;
    bool installing;                    /* a received snapshot is being opened: entries and reads wait */
    bool is_purging;                    /* flush has a FLUSH_PURGE */
    uint64_t installed_index;           /* of the last received snapshot */
    uint64_t applied_reported;          /* index of the last RAFT_APPLIED */
    bool has_rejected_prepare;          /* for the next RAFT_APPLIED */
    uint64_t used_bytes, measure_at_us; /* the size that RAFT_APPLIED reports, and when to measure it again */
    bool sequencer_told;                /* RAFT_SEQUENCER_STATE was sent for this table */
    uint64_t sequencer_changes;         /* kv_system_changes when it was sent last */
    uint64_t times_changes;             /* kv_system_changes when RAFT_TIMES was last considered; UINT64_MAX: never */
    bool adapts_age, adapts_changes;    /* the operator has not set these limits of a batch (batch_size.h) */
    bool is_awaited;                    /* as in the last FLUSH_HOLD */
    bool overlay_full_logged;
    bool flush_stalled; /* APPLY_FLUSH_STALLED has come for the batch that flush has */
    bool stopping;
    bool leaves_backlog; /* the overlay was full during the stop, so the waiting entries are left to the next start */
};

struct kv *apply_actor_kv(struct apply_actor *self)
{
    return self->kv;
}

/* Sends CLIENT_BARRIER or CLIENT_UNKNOWN to each client actor that has a request number in `through`. */
static void tell_outcome(struct apply_actor *a, uint32_t kind, const uint64_t *through, size_t count)
{
    for (size_t i = 0; i < count && i < a->client_count; i++) {
        if (through[i] != 0) {
            struct client_barrier *barrier = MSG_NEW(struct client_barrier, kind, NULL);
            barrier->group = a->links->group;
            barrier->request_id = through[i];
            ACTOR_SEND(a->clients[i], barrier);
        }
    }
}

/* A request for a snapshot or a physical compaction waits for entries that are not in a batch yet. */
static bool request_waits(const struct apply_actor *a)
{
    return (a->snapshot_count > 0 && a->sealed_index < a->snapshots[a->snapshot_count - 1].index) ||
           (a->compaction_count > 0 && a->sealed_index < a->compactions[a->compaction_count - 1].index);
}

/* A purge and a client's copy of the file wait until the rows of this compaction are deleted. The copy does not wait
 * for the rows that a long read holds, because a backup matters more. */
static int64_t awaited_compaction(const struct apply_actor *a, const struct waiting_snapshot *s)
{
    const struct snapshot_request *r = s->request;
    if (r->purges) {
        return MAX(s->compact_revision, r->compact_revision);
    }
    bool is_copy = r->snapshot && r->member == 0 && r->fill_id == 0 && !snapshot_request_is_export(r);
    return is_copy ? MIN(s->compact_revision, a->held_revision) : 0;
}

static bool is_compaction_awaited(const struct apply_actor *a)
{
    bool is_awaited = a->compaction_count > 0;
    for (size_t i = 0; i < a->snapshot_count; i++) {
        is_awaited = is_awaited || awaited_compaction(a, &a->snapshots[i]) > a->compacted_revision;
    }
    return is_awaited;
}

/* Tells flush which revision reads and watchers still need, and whether clients wait for compaction. Called before each
 * batch, because a batch may compact that revision. */
static void hold_rows(struct apply_actor *a)
{
    int64_t held = kv_held_revision(a->kv);
    if (a->watchers.grace.kept != 0 && a->watchers.grace.held < held) {
        held = a->watchers.grace.held;
    }
    if (held >= kv_compact_revision(a->kv)) {
        held = INT64_MAX; /* it is not compacted, so flush keeps its rows anyway */
    }
    bool is_awaited = is_compaction_awaited(a);
    if (held == a->held_revision && is_awaited == a->is_awaited) {
        return;
    }
    struct flush_hold *m = MSG_NEW(struct flush_hold, FLUSH_HOLD, NULL);
    m->group = a->links->group;
    m->revision = a->held_revision = held;
    m->is_awaited = a->is_awaited = is_awaited;
    ACTOR_SEND(a->flush, m);
}

/* Adapts the age and size of batches (batch_size.h) to the figures of the last one. */
static void adapt_batches(struct apply_actor *a, uint64_t took_us, uint64_t changes, uint64_t pages)
{
    if (a->adapts_changes) {
        uint32_t cut = kv_limits_of(a->kv)->memory_cut_permille;
        kv_set_batch_changes(a->kv, mem_cut(batch_changes(changes, pages), cut), mem_cut(BATCH_PAGES, cut));
    }
    if (a->adapts_age) {
        kv_set_batch_age(a->kv, batch_age_us(took_us, pages));
    }
}

/* Invariant 4. */
static void send_batch(struct apply_actor *a, struct flush_batch *batch)
{
    ASSERT(a->unlogged == NULL);
    if (a->taken_sequence <= a->logged_sequence) {
        ACTOR_SEND(a->flush, batch);
        return;
    }
    a->unlogged = batch;
    a->unlogged_sequence = a->taken_sequence;
    struct log_sequence *await = MSG_NEW(struct log_sequence, LOG_AWAIT, NULL);
    await->group = a->links->group;
    await->sequence = a->unlogged_sequence;
    ACTOR_SEND(a->links->log, await);
}

static void take_logged(struct apply_actor *a, uint64_t sequence)
{
    a->logged_sequence = sequence;
    if (a->unlogged != NULL && a->unlogged_sequence <= sequence) {
        ACTOR_SEND(a->flush, a->unlogged);
    }
}

static void seal_if_due(struct apply_actor *a, uint64_t now_us)
{
    bool watchers_wait = kv_committed_revision(a->kv) < a->watchers.seal_through;
    bool due = kv_should_seal(a->kv, now_us) || request_waits(a) || watchers_wait || a->is_flush_behind || a->stopping;
    if (a->installing || !due) {
        return;
    }
    hold_rows(a);
    struct kv_batch *batch = kv_seal(a->kv);
    if (batch != NULL) {
        a->sealed_index = batch->applied_index;
        a->sealed_us = now_us;
        a->is_flush_behind = false;
        struct flush_batch *flush = MSG_NEW(struct flush_batch, FLUSH_BATCH, release_flush_batch);
        flush->group = a->links->group;
        flush->batch = batch;
        send_batch(a, flush);
    }
}

/* ---- compactions ---------------------------------------------------------------------------------- */

/* kv.db is compacted up to this revision. The revisions that wait only rise, so the finished ones are at the front. */
static void take_compacted(struct apply_actor *a, int64_t revision)
{
    size_t done = 0;
    a->compacted_revision = revision;
    while (done < a->compaction_count && a->compactions[done].result->physical_revision <= revision) {
        answer_result(a->links, a->compactions[done].request_id, &a->compactions[done].result, 0);
        done++;
    }
    a->compaction_count -= done;
    for (size_t i = 0; done > 0 && i < a->compaction_count; i++) {
        a->compactions[i] = a->compactions[done + i];
    }
}

/* Follows one unfinished compaction at a time, to tell the age of the backlog. */
static void track_backlog(struct apply_actor *a, uint64_t now_us)
{
    if (a->backlog.revision <= a->compacted_revision) {
        a->backlog = (struct auto_compact_sample){.at_us = now_us, .revision = kv_compact_revision(a->kv)};
    }
}

/* The wait may outlast the leader, so the client must not take the next barrier for the loss of its request. */
static void wait_for_compaction(struct apply_actor *a, uint64_t request_id, struct result **result)
{
    struct client_barrier *applied = MSG_NEW(struct client_barrier, CLIENT_APPLIED, NULL);
    applied->request_id = request_id;
    answer_send(a->links, request_id, &applied->base);
    ARRAY_RESERVE(a->compactions, a->compaction_capacity, a->compaction_count + 1);
    a->compactions[a->compaction_count++] =
        (struct waiting_compaction){.request_id = request_id, .index = kv_applied_index(a->kv), .result = *result};
    *result = NULL;
}

/* ---- deletions of very many keys ------------------------------------------------------------------ */

static void answer_deletions(struct apply_actor *a)
{
    uint64_t request_id = 0;
    struct result *result = NULL;
    while ((result = kv_take_answer(a->kv, &request_id)) != NULL) {
        answer_write(a->links, request_id, &result);
    }
}

/* Continue with large deletions. keys_max: about how many keys to look at; UINT64_MAX: complete them all.
 * Then answer all that are complete: a later entry may have completed one, too. */
static void work_on_deletions(struct apply_actor *a, uint64_t keys_max)
{
    enum err error = keys_max == UINT64_MAX ? kv_work_all(a->kv) : kv_work(a->kv, keys_max);
    if (error != OK) {
        apply_fail(a->kv, a->links, error, "delete");
    }
    answer_deletions(a);
}

/* ---- entries ------------------------------------------------------------------------------------ */

/* Count an entry by its effect. An entry that was refused changes neither the revision nor the leases. */
static void count_command(struct apply_actor *a, const struct entry *e, int64_t revision_before, uint64_t leases_before,
                          uint64_t expired_before)
{
    uint8_t op = 0;
    uint32_t key_size = 0;
    if (e->type != ENTRY_COMMAND) {
        return;
    }
    command_peek(e->data, &op, &key_size);
    bool wrote = kv_revision(a->kv) > revision_before;
    bool fewer_leases = kv_lease_count(a->kv) < leases_before;
    a->puts += op == COMMAND_PUT && wrote ? 1 : 0;
    a->delete_ranges += op == COMMAND_DELETE_RANGE ? 1 : 0;
    a->txns += op == COMMAND_TXN ? 1 : 0;
    a->leases_granted += kv_lease_count(a->kv) > leases_before ? 1 : 0;
    a->leases_revoked += op == COMMAND_LEASE_REVOKE && fewer_leases ? 1 : 0;
    a->leases_expired += op == COMMAND_LEASE_EXPIRE && fewer_leases ? 1 : 0;
    if (op == COMMAND_PREPARE) {
        a->has_rejected_prepare = kv_prepared(a->kv) == 0;
    }
    if (op == COMMAND_DECIDE && fewer_leases) {
        uint64_t ran_out = kv_leases_expired_together(a->kv) - expired_before;
        a->leases_expired += ran_out;
        a->leases_revoked += leases_before - kv_lease_count(a->kv) - ran_out;
    }
}

/* False: only the next flush makes room for an entry. */
static bool make_room(struct apply_actor *a)
{
    while (kv_is_full(a->kv)) {
        if (!kv_tidy(a->kv)) {
            return !kv_is_full(a->kv);
        }
    }
    return true;
}

static void tell_times(struct apply_actor *a)
{
    if (kv_system_changes(a->kv) == a->times_changes) {
        return;
    }
    a->times_changes = kv_system_changes(a->kv);
    if (kv_marked_revision(a->kv) != 0 || kv_backup_status(a->kv)->last.has_report) {
        struct raft_times *m = MSG_NEW(struct raft_times, RAFT_TIMES, NULL);
        m->marked_revision = kv_marked_revision(a->kv);
        m->marked_ms = kv_marked_ms(a->kv);
        m->backup = *kv_backup_status(a->kv);
        ACTOR_SEND(a->raft, m);
    }
}

/* A backlog of entries must not fill the overlay with one batch, which would leave nothing to pace. Pacing would not
 * help while another process has locked kv.db or the disk is full. */
static void keep_pace(struct apply_actor *a, uint64_t now_us)
{
    if (a->flushed_index == a->sealed_index) {
        a->pace.unpaid_bytes = 0;
        seal_if_due(a, now_us);
    } else if (!a->flush_stalled) {
        apply_pace_step(&a->pace, kv_free_bytes(a->kv), a->sealed_us, now_us);
    }
}

static void look_ahead(struct apply_actor *a)
{
    const struct entry *next[COLD_ENTRIES_AHEAD_MAX];
    size_t count = 0;
    for (size_t i = 0; i < a->block_count && count < ARRAY_COUNT(next); i++) {
        const struct entries *entries = a->blocks[a->block_first + i].message->entries;
        for (size_t at = i == 0 ? a->entry_at : 0; at < entries->count && count < ARRAY_COUNT(next); at++) {
            next[count++] = &entries->items[at];
        }
    }
    cold_entries_look(&a->cold, a->kv, next, count, a->origin, a->links->fetch);
}

/* Whether the next entry, which has this index, must wait for the fetch actor. */
static bool lacks_pages(struct apply_actor *a, uint64_t index)
{
    if (kv_is_cold(a->kv) && index > a->cold.ready_index && !a->cold.is_fetching && a->links->fetch != NULL) {
        look_ahead(a);
    }
    return cold_entries_hold(&a->cold, index);
}

/* Whether entries wait for anything but their pages. */
static bool has_backlog(const struct apply_actor *a)
{
    return a->block_count > 0 && !a->leaves_backlog && !cold_entries_hold(&a->cold, kv_applied_index(a->kv) + 1);
}

/* Whether the next entry, which has this index, must wait for the pace, for space in the overlay or for its pages. */
static bool must_pause(struct apply_actor *a, uint64_t index, uint64_t now_us)
{
    if (a->leaves_backlog || now_us < apply_pace_due_us(&a->pace, a->blocks[a->block_first].arrived_us)) {
        return true;
    }
    if (make_room(a)) {
        return lacks_pages(a, index);
    }
    a->leaves_backlog = a->stopping;
    seal_if_due(a, now_us);
    if (!a->overlay_full_logged && !kv_awaits_flush(a->kv)) {
        log_event(LOG_WARNING, "apply waits", "reason=\"kv.db does not keep up with the log\" applied=%" PRIu64,
                  kv_applied_index(a->kv));
        a->overlay_full_logged = true;
    }
    return true;
}

/* The memory that the result of the next write may take. */
static uint64_t answer_room(const struct apply_actor *a)
{
    uint64_t left = a->links->answer_bytes != NULL ? credits_left(a->links->answer_bytes) : UINT64_MAX;
    return MAX(MIN(left, a->reads.answer_bytes_max * WRITE_ANSWER_FACTOR), ANSWER_CHARGE_BYTES);
}

/* Apply entries until none is left, one must pause, or the turn is over. */
static void apply_waiting(struct apply_actor *a, uint64_t now_us)
{
    uint64_t begun_us = actor_stopwatch_us();
    if (a->turn_until_us == 0) {
        a->turn_until_us = begun_us + APPLY_TURN_US;
    }
    while (a->block_count > 0 && !a->installing) {
        if (begun_us >= a->turn_until_us) {
            return;
        }
        struct apply_entries *block = a->blocks[a->block_first].message;
        while (a->entry_at < block->entries->count) {
            if (must_pause(a, block->entries->items[a->entry_at].index, now_us)) {
                watch_sender_flush(&a->watchers, a->kv);
                return;
            }
            if (a->entry_at % KV_PREFETCH_MAX == 0) {
                kv_prefetch(a->kv, &block->entries->items[a->entry_at], block->entries->count - a->entry_at);
            }
            const struct entry *e = &block->entries->items[a->entry_at++];
            a->waiting_count--;
            a->waiting_bytes -= e->data.size;
            if (e->index <= kv_applied_index(a->kv)) {
                continue; /* the installed snapshot contains it */
            }
            bool ours = e->origin == a->origin && e->request_id != 0;
            struct result *result = NULL;
            int64_t revision_before = kv_revision(a->kv);
            uint64_t leases_before = kv_lease_count(a->kv);
            uint64_t expired_before = kv_leases_expired_together(a->kv);
            uint64_t renewed_before = kv_leases_renewed(a->kv);
            uint64_t auth_before = kv_auth(a->kv)->changes;
            if (ours) {
                kv_set_answer_room(a->kv, answer_room(a));
            }
            enum err error = kv_apply(a->kv, e, now_us, ours, &result);
            /* A held reply is not charged yet. */
            bool is_large = result != NULL && result_memory(result) > ANSWER_CHARGE_BYTES;
            if (error != OK) {
                apply_fail(a->kv, a->links, error, "apply");
            }
            if (kv_auth(a->kv)->changes != auth_before) {
                auth_report_change(a->kv, e, a->links);
            }
            if (ours) {
                tell_times(a); /* before the reply, so that the client's next call sees its report about backups */
            }
            count_command(a, e, revision_before, leases_before, expired_before);
            a->leases_renewed += kv_leases_renewed(a->kv) - renewed_before;
            uint64_t ended_us = actor_stopwatch_us();
            a->slow_applies += ended_us - begun_us > APPLY_SLOW_US;
            begun_us = ended_us;
            watch_sender_applied(&a->watchers, a->kv, revision_before);
            if (ours && result == NULL) {
                answer_deletions(a); /* the entry is a large deletion, which is answered when it is complete */
            } else if (ours && result->physical_revision > a->compacted_revision) {
                wait_for_compaction(a, e->request_id, &result);
            } else if (ours && !refused_writes_add(&a->taken, e, &result)) {
                watch_sender_reply(&a->watchers, e->request_id, &result);
            }
            if (a->taken.count > 0 && kv_prepared(a->kv) == 0) {
                refused_writes_next(&a->taken, a->links);
            }
            if (apply_pace_count(&a->pace, e->data.size)) {
                keep_pace(a, now_us);
            }
            if (is_large || a->watchers.held_count >= APPLY_REPLIES_HELD_MAX) {
                watch_sender_flush(&a->watchers, a->kv);
            }
        }
        watch_sender_flush(&a->watchers, a->kv);
        if (block->barrier_count > 0) {
            /* A barrier says that requests without an answer were not carried out. So answer first the large
             * deletions and the refused writes that still wait. */
            work_on_deletions(a, UINT64_MAX);
            refused_writes_end(&a->taken, a->links);
        }
        tell_outcome(a, CLIENT_BARRIER, block->barriers, block->barrier_count);
        a->block_first++;
        a->block_count--;
        a->entry_at = 0;
        MSG_FREE(block);
    }
    a->block_first = 0;
}

static void take_block(struct apply_actor *a, struct apply_entries *block, uint64_t now_us)
{
    ASSERT(block->entries != NULL && block->entries->count > 0);
    a->taken_sequence = MAX(a->taken_sequence, block->sequence);
    a->waiting_count += block->entries->count;
    a->waiting_bytes += block->entries->bytes - block->entries->count * ENTRY_OVERHEAD;
    QUEUE_RESERVE(a->blocks, a->block_first, a->block_count, a->block_capacity);
    a->blocks[a->block_first + a->block_count++] = (struct waiting_block){.message = block, .arrived_us = now_us};
}

/* ---- requests for snapshots ----------------------------------------------------------------------- */

static bool is_ready(const struct apply_actor *a, const struct waiting_snapshot *s)
{
    return s->index <= a->flushed_index && awaited_compaction(a, s) <= a->compacted_revision;
}

/* Passes the requests that are ready to the snapshot actor, or starts a purge for them. */
static void forward_snapshots(struct apply_actor *a)
{
    size_t kept = 0;
    bool was_purging = a->is_purging;
    for (size_t i = 0; i < a->snapshot_count; i++) {
        struct waiting_snapshot s = a->snapshots[i];
        if (is_ready(a, &s) && !s.request->purges) {
            s.request->base.kind = SNAPSHOT_BEGIN;
            ACTOR_SEND(a->snapshot, s.request);
            continue;
        }
        if (is_ready(a, &s) && !was_purging) {
            s.is_being_purged = a->is_purging = true;
        }
        a->snapshots[kept++] = s;
    }
    a->snapshot_count = kept;
    if (a->is_purging && !was_purging) {
        struct flush_purge *m = MSG_NEW(struct flush_purge, FLUSH_PURGE, NULL);
        ACTOR_SEND(a->flush, m);
    }
}

static bool is_purge_wanted(const struct apply_actor *a)
{
    bool wanted = false;
    for (size_t i = 0; i < a->snapshot_count; i++) {
        wanted = wanted || a->snapshots[i].request->purges;
    }
    return wanted;
}

/* Answers the requests of the purge that has ended. ERR_STOPPED also answers those that wait for one. */
static void answer_purges(struct apply_actor *a, enum err error)
{
    size_t kept = 0;
    for (size_t i = 0; i < a->snapshot_count; i++) {
        struct waiting_snapshot s = a->snapshots[i];
        if (s.is_being_purged || (s.request->purges && error == ERR_STOPPED)) {
            answer_send(a->links, s.request->number, &answer_snapshot_new(s.request->number, error)->base);
            MSG_FREE(s.request);
        } else {
            a->snapshots[kept++] = s;
        }
    }
    a->snapshot_count = kept;
}

static void take_snapshot(struct apply_actor *a, struct snapshot_request *request)
{
    request->revision = kv_revision(a->kv);
    ARRAY_RESERVE(a->snapshots, a->snapshot_capacity, a->snapshot_count + 1);
    a->snapshots[a->snapshot_count++] = (struct waiting_snapshot){
        .request = request, .index = kv_applied_index(a->kv), .compact_revision = kv_compact_revision(a->kv)};
    forward_snapshots(a);
}

/* The client has gone. Its request waits here, or the snapshot actor has it. */
static void cancel_snapshot(struct apply_actor *a, struct snapshot_ack *m)
{
    size_t at = 0;
    while (at < a->snapshot_count && a->snapshots[at].request->number != m->number) {
        at++;
    }
    if (at == a->snapshot_count) {
        m->base.kind = SNAPSHOT_CANCEL;
        ACTOR_SEND(a->snapshot, m);
        return;
    }
    MSG_FREE(a->snapshots[at].request);
    a->snapshot_count--;
    memmove(&a->snapshots[at], &a->snapshots[at + 1], (a->snapshot_count - at) * sizeof(a->snapshots[0]));
    MSG_FREE(m);
}

/* ---- a received snapshot replaces the table (install.h) ------------------------------------------ */

static void begin_install(struct apply_actor *a, struct install *m)
{
    ASSERT(!a->installing);
    refused_writes_end(&a->taken, a->links);
    work_on_deletions(a, UINT64_MAX); /* so that their clients get answers */
    a->installing = true;
    log_event(LOG_NOTICE, "installing a snapshot", "generation=%" PRIu64 " applied_before=%" PRIu64, m->generation,
              kv_applied_index(a->kv));
    /* The snapshot contains the entries that wait here. */
    tell_outcome(a, CLIENT_UNKNOWN, m->proposed, CLIENTS_MAX);
    for (size_t i = 0; i < a->block_count; i++) {
        MSG_FREE(a->blocks[a->block_first + i].message);
    }
    a->block_first = a->block_count = a->entry_at = 0;
    a->waiting_count = a->waiting_bytes = 0;
    MSG_FREE(a->unlogged); /* it is for the old table */
    /* Reads that were begun use a revision of the old table, which may be compacted in the new one. */
    reads_hold(&a->reads, ERR_LEADER_CHANGED);
    m->base.kind = FLUSH_INSTALL;
    ACTOR_SEND(a->flush, m);
}

static void take_installed(struct apply_actor *a, struct install *m)
{
    struct kv_limits limits = *kv_limits_of(a->kv);
    kv_destroy(&a->kv);
    a->kv = kv_create(&m->reader, &m->meta, &limits);
    auth_report_all(a->kv, a->links);
    a->installing = false;
    a->sequencer_told = false;
    a->times_changes = UINT64_MAX;
    reads_go_on(&a->reads);
    a->installed_index = a->flushed_index = a->sealed_index = kv_applied_index(a->kv);
    take_compacted(a, m->compacted_revision);
    a->overlay_full_logged = false;
    struct raft_index *installed = MSG_NEW(struct raft_index, SNAPSHOT_INSTALL, NULL);
    installed->group = m->group;
    installed->index = m->generation;
    ACTOR_SEND(a->snapshot, installed);
    log_event(LOG_NOTICE, "snapshot installed", "applied=%" PRIu64 " revision=%" PRId64, kv_applied_index(a->kv),
              kv_revision(a->kv));
    if (a->links->watch != NULL) {
        m->base.kind = WATCH_INSTALL;
        ACTOR_SEND(a->links->watch, m);
    } else {
        MSG_FREE(m);
    }
    watch_sender_installed(&a->watchers, a->kv);
    forward_snapshots(a);
}

/* Sends RAFT_SEQUENCER_STATE if it has changed. The sequencer runs in the raft actor of group 0, but its state is in
 * this store. */
static void tell_sequencer_state(struct apply_actor *a)
{
    uint64_t changes = kv_system_changes(a->kv);
    bool known = a->sequencer_told && changes == a->sequencer_changes;
    if (a->links->groups == NULL || a->links->group != GROUP_DEFAULT || a->installing || known) {
        return;
    }
    struct raft_sequencer_state *state =
        MSG_NEW(struct raft_sequencer_state, RAFT_SEQUENCER_STATE, release_sequencer_state);
    const struct kv_leader *leaders = kv_leaders(a->kv, &state->leader_count);
    state->bound = kv_bound(a->kv);
    state->leaders = mem_dup(leaders, state->leader_count * sizeof(*leaders));
    ACTOR_SEND(a->raft, state);
    a->sequencer_told = true;
    a->sequencer_changes = changes;
}

/* ---- handlers ----------------------------------------------------------------------------------- */

static void started(void *self, uint64_t now_us)
{
    struct apply_actor *a = self;
    UNUSED(now_us);
    a->reads.links = a->links;
    auth_report_all(a->kv, a->links);
    a->raft = a->links->raft;
    a->flush = a->links->flush;
    a->snapshot = a->links->snapshot;
    a->flushed_index = a->sealed_index = kv_applied_index(a->kv);
    a->client_count = a->links->client_count;
    for (size_t i = 0; i < a->client_count; i++) {
        a->clients[i] = a->links->clients[i];
    }
    map_report_look(&a->map, a->kv, a->links);
    tell_sequencer_state(a);
    tell_times(a);
}

static void take_status(struct apply_actor *a, struct node_status *status)
{
    uint64_t file_bytes = 0;
    uint64_t used_bytes = 0;
    uint64_t overlay_bytes = 0;
    kv_sizes(a->kv, &file_bytes, &used_bytes, &overlay_bytes);
    status->db_file_bytes += file_bytes;
    status->db_used_bytes += used_bytes;
    status->revision = MAX(kv_revision(a->kv), status->revision);
    if (status->group == a->links->group) {
        status->applied_index = kv_applied_index(a->kv);
    }
    status->base.kind = CLIENT_STATUS;
    answer_send(a->links, status->request_id, &status->base);
}

/* The numbers of all groups are added up, but the applied index belongs to the log of group 0. */
static void add_metrics(struct apply_actor *a, struct node_metrics *metrics, uint64_t now_us)
{
    struct metrics_group *group = node_metrics_group(metrics, a->links->group);
    uint64_t overlay_bytes = 0;
    kv_sizes(a->kv, &group->file_bytes, &group->used_bytes, &overlay_bytes);
    group->revision = kv_revision(a->kv);
    group->applied_index = kv_applied_index(a->kv);
    group->writes = a->puts + a->delete_ranges + a->txns;
    if (a->links->group == GROUP_DEFAULT) {
        metrics->applied_index = group->applied_index;
        metrics->compact_revision = kv_compact_revision(a->kv);
    }
    metrics->revision = MAX(group->revision, metrics->revision);
    track_backlog(a, now_us);
    metrics->compaction_backlog = MAX(metrics->compaction_backlog, kv_compact_revision(a->kv) - a->compacted_revision);
    metrics->compaction_backlog_us = MAX(metrics->compaction_backlog_us, now_us - a->backlog.at_us);
    metrics->overlay_bytes += overlay_bytes;
    metrics->key_cache_bytes += kv_key_cache_bytes(a->kv);
    metrics->lease_count += kv_lease_count(a->kv);
    metrics->puts += a->puts;
    metrics->delete_ranges += a->delete_ranges;
    metrics->txns += a->txns;
    metrics->ranges += a->reads.answered;
    metrics->leases_granted += a->leases_granted;
    metrics->leases_revoked += a->leases_revoked;
    metrics->leases_expired += a->leases_expired;
    metrics->leases_renewed += a->leases_renewed;
    metrics->slow_applies += a->slow_applies;
    metrics->step_rows_max = MAX(metrics->step_rows_max, kv_step_rows_max(a->kv));
    metrics->installing = metrics->installing || a->installing;
    metrics->open_reads += kv_is_reading(a->kv) ? 1 : 0;
    if (kv_unwritten_deletions(a->kv) > APPLY_LONG_FLUSH_KEYS) {
        node_metrics_avoid_disk(metrics);
    }
    node_metrics_pass_on(&metrics);
}

static void take_flushed(struct apply_actor *a, const struct apply_flushed *m, uint64_t now_us)
{
    a->flush_stalled = false;
    if (a->installing) {
        return; /* the message is about the table that is being replaced */
    }
    a->flushed_index = a->sealed_index;
    forward_snapshots(a);
    kv_flushed(a->kv, m->batch_number);
    a->is_flush_behind = has_backlog(a);
    apply_pace_on_flushed(&a->pace, now_us - a->sealed_us);
    adapt_batches(a, now_us - a->sealed_us, m->changes, m->pages);
    if (a->overlay_full_logged && !kv_is_full(a->kv)) {
        log_event(LOG_NOTICE, "apply continues", "applied=%" PRIu64, kv_applied_index(a->kv));
        a->overlay_full_logged = false;
    }
    apply_waiting(a, now_us);
    reads_wake(&a->reads, a->kv, now_us);
}

/* Marks the table as damaged because it differs from a majority. The verdict is ignored if it is about a table that a
 * snapshot has replaced since. */
static void condemn(const struct apply_actor *a, const struct apply_condemn *m)
{
    const char *reason = m->reason;
    if (!a->installing && m->index >= a->installed_index) {
        enum err marked = kv_mark_damaged(a->kv, &reason);
        table_is_damaged(a->links->group, marked, reason);
    }
}

static void on_fetched(struct apply_actor *a, const struct fetch_job *job, uint64_t now_us)
{
    if (job->urgency != FETCH_FOR_ENTRIES) {
        reads_on_fetched(&a->reads, a->kv, job, now_us);
        return;
    }
    cold_entries_on_fetched(&a->cold, job);
    apply_waiting(a, now_us);
    reads_wake(&a->reads, a->kv, now_us);
}

static void on_survey(struct apply_actor *a, struct recovery_call *m)
{
    bool is_flushed = a->flushed_index == kv_applied_index(a->kv) && !kv_has_work(a->kv);
    if (a->installing) {
        recovery_call_answer(a->links, m, REPORT_UNSURE);
        return;
    }
    a->is_flush_behind = a->is_flush_behind || (m->tail != NULL && !is_flushed);
    replica_survey_answer(a->kv, a->links, m, is_flushed);
}

static void on_reload(struct apply_actor *a, const struct config *config)
{
    auto_compact_set(&a->auto_compact, config->compaction.keep_s, config->compaction.keep_revisions);
    struct kv_limits limits = *kv_limits_of(a->kv);
    if (limits.memory_cut_permille == config->memory.cut_permille) {
        return;
    }
    limits.memory_cut_permille = config->memory.cut_permille;
    limits.batch_bytes_max = config->kv.flush_bytes_max;
    limits.overlay_bytes_max = config->kv.overlay_bytes_max;
    limits.cache_bytes_max = config->kv.cache_bytes_max;
    limits.key_cache_bytes_max = config->kv.key_cache_bytes_max;
    kv_set_limits(a->kv, &limits);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct apply_actor *a = self;
    switch ((enum apply_kind)m->kind) {
    case APPLY_ENTRIES:
        take_block(a, (struct apply_entries *)m, now_us);
        apply_waiting(a, now_us);
        reads_wake(&a->reads, a->kv, now_us);
        return;
    case APPLY_READ:
        reads_take(&a->reads, a->kv, (struct read_request *)m, now_us);
        return;
    case APPLY_READ_ON:
        reads_take_on(&a->reads, a->kv, (struct read_request *)m, now_us);
        return;
    case APPLY_STATUS:
        take_status(a, (struct node_status *)m);
        return;
    case APPLY_METRICS:
        add_metrics(a, (struct node_metrics *)m, now_us);
        return;
    case APPLY_SNAPSHOT:
        take_snapshot(a, (struct snapshot_request *)m);
        return;
    case APPLY_SNAPSHOT_CANCEL:
        cancel_snapshot(a, (struct snapshot_ack *)m);
        return;
    case APPLY_RECOVERY_ORDER:
        on_survey(a, (struct recovery_call *)m);
        return;
    case APPLY_COMPACTED:
        take_compacted(a, ((const struct apply_compacted *)m)->revision);
        break;
    case APPLY_PURGED:
        a->is_purging = false;
        answer_purges(a, ((const struct flush_purge *)m)->error);
        break;
    case APPLY_CLOCK:
        if (a->leases.multi == NULL && a->links->groups != NULL && kv_map_version(a->kv) != 0) {
            a->leases.multi = a->clients[a->client_count - 1];
            kv_leases_untake(a->kv); /* The expiries under way have no revision, so they must be proposed again. */
        }
        lease_expiry_clock(&a->leases, (const struct apply_clock *)m, a->kv, a->raft);
        silent_coordinator_clock(&a->silent_coordinator, (const struct apply_clock *)m, a->kv, a->links);
        if (kv_prepared(a->kv) == 0) {
            refused_writes_end(&a->taken, a->links);
        }
        break;
    case APPLY_ENDS:
        reads_end(&a->reads, a->kv, now_us);
        break;
    case APPLY_INSTALL:
        begin_install(a, (struct install *)m);
        return;
    case APPLY_INSTALLED:
        take_installed(a, (struct install *)m);
        apply_waiting(a, now_us);
        reads_wake(&a->reads, a->kv, now_us);
        return;
    case APPLY_FLUSHED:
        take_flushed(a, (const struct apply_flushed *)m, now_us);
        break;
    case APPLY_FLUSH_STALLED:
        a->flush_stalled = true;
        break;
    case APPLY_LOGGED:
        take_logged(a, ((const struct log_sequence *)m)->sequence);
        break;
    case APPLY_FETCHED:
        on_fetched(a, (const struct fetch_job *)m, now_us);
        break;
    case APPLY_SCANNED:
        reads_scanned(&a->reads, ((const struct raft_scanned *)m)->error, now_us);
        break;
    case APPLY_CONDEMN:
        condemn(a, (const struct apply_condemn *)m);
        break;
    case APPLY_RELOAD:
        on_reload(a, &((const struct reloaded *)m)->config);
        break;
    case APPLY_WATCH:
        watch_sender_take(&a->watchers, a->kv, (const struct apply_watch *)m);
        break;
    }
    msg_free_base(&m);
}

static uint64_t next_deadline_us(const struct apply_actor *a, uint64_t now_us)
{
    if (kv_has_work(a->kv)) {
        return now_us; /* continue after the messages that have come in the meantime */
    }
    uint64_t at_us = a->installing ? UINT64_MAX : kv_seal_deadline_us(a->kv);
    if (a->auto_compact.next_us < at_us) {
        at_us = a->auto_compact.next_us;
    }
    at_us = MIN(compaction_grace_deadline_us(&a->watchers.grace), at_us);
    if (has_backlog(a) && !a->installing && !kv_is_full(a->kv)) {
        at_us = MIN(apply_pace_due_us(&a->pace, a->blocks[a->block_first].arrived_us), at_us);
    }
    uint64_t read_us = reads_deadline_us(&a->reads, now_us);
    return MIN(read_us, at_us);
}

/* Propose a compaction if history is old enough and this node leads. */
static void propose_compaction(struct apply_actor *a, uint64_t now_us)
{
    if (now_us < a->auto_compact.next_us) {
        return;
    }
    a->auto_compact.marked_revision = kv_revision_ago(a->kv, auto_compact_lookback_ms(&a->auto_compact, now_us));
    a->auto_compact.hold_revision = kv_backup_status(a->kv)->last.report.hold_revision;
    int64_t revision =
        auto_compact_step(&a->auto_compact, now_us, kv_revision(a->kv), kv_compact_revision(a->kv), a->leases.leads);
    if (revision == 0 || kv_served(a->kv).map_version != 0) { /* the multi actor compacts all groups alike */
        return;
    }
    const struct command compact = {.op = COMMAND_COMPACT, .revision = revision};
    propose_as_leader(a->raft, a->links->group, &compact);
}

/* Tells the multi actor of a compaction of group 0, which comes first. The multi actor then moves its idle watchers
 * past that revision, while the other groups still have the rows. */
static void tell_compaction(struct apply_actor *a)
{
    if (a->links->group == GROUP_DEFAULT && a->links->groups != NULL && kv_map_version(a->kv) != 0 &&
        kv_compact_revision(a->kv) > a->compaction_told) {
        struct client_compacted *m = MSG_NEW(struct client_compacted, CLIENT_COMPACTED, NULL);
        m->revision = a->compaction_told = kv_compact_revision(a->kv);
        ACTOR_SEND(a->clients[a->client_count - 1], m);
    }
}

static uint64_t used_bytes_lately(struct apply_actor *a, uint64_t now_us)
{
    uint64_t file_bytes = 0, overlay_bytes = 0;
    if (a->links->group != GROUP_DEFAULT && now_us >= a->measure_at_us) {
        a->measure_at_us = now_us + APPLY_MEASURE_US;
        kv_sizes(a->kv, &file_bytes, &a->used_bytes, &overlay_bytes);
    }
    return a->used_bytes;
}

/* Invariant 3. Flush takes one batch at a time, so a stop may have to wait for the batch under way and for the next
 * one. The log actor has stopped before, so a batch that still waits for raft.db would wait forever. */
static bool may_stop(const struct apply_actor *a)
{
    ASSERT(a->flushed_index <= a->sealed_index);
    ASSERT(a->sealed_index <= kv_applied_index(a->kv));
    return a->flushed_index == kv_applied_index(a->kv) || a->flush_stalled || a->installing || a->unlogged != NULL;
}

static void flush(void *self, uint64_t now_us)
{
    struct apply_actor *a = self;
    a->turn_until_us = 0;
    uint64_t tidy_at_us = kv_tidy(a->kv) ? now_us + APPLY_TIDY_PAUSE_US : UINT64_MAX;
    reads_work(&a->reads, a->kv, now_us);
    work_on_deletions(a, APPLY_DELETE_KEYS_MAX);
    propose_compaction(a, now_us);
    kv_release(a->kv);
    tell_sequencer_state(a);
    tell_times(a);
    uint64_t applied = kv_applied_index(a->kv);
    uint64_t backlog_until_us = apply_pace_drained_us(&a->pace, a->waiting_count, a->waiting_bytes, now_us);
    if ((applied != a->applied_reported || backlog_until_us != a->backlog_until_us) && !a->installing) {
        struct raft_applied *report = MSG_NEW(struct raft_applied, RAFT_APPLIED, NULL);
        report->group = a->links->group;
        report->index = applied;
        report->cluster_time_us = kv_cluster_time_us(a->kv);
        report->lease_count = kv_lease_count(a->kv);
        report->used_bytes = used_bytes_lately(a, now_us);
        report->revision = kv_revision(a->kv);
        report->backlog_until_us = a->backlog_until_us = backlog_until_us;
        report->digests = *kv_digests(a->kv);
        struct kv_commit change;
        report->decider =
            kv_prepared(a->kv) != 0 && kv_unfinished_commit(a->kv, &change) ? change.decider : report->group;
        report->auth_enabled = kv_auth(a->kv)->enabled;
        report->has_rejected_prepare = a->has_rejected_prepare;
        ACTOR_SEND(a->raft, report);
        a->applied_reported = applied;
        a->has_rejected_prepare = false;
        lease_expiry_applied(&a->leases, a->kv, a->raft);
    }
    map_report_look(&a->map, a->kv, a->links);
    tell_compaction(a);
    track_backlog(a, now_us);
    bool is_physical = a->compaction_count > 0 || is_purge_wanted(a);
    compaction_grace_step(&a->watchers.grace, a->kv, now_us, is_physical, a->watchers.epoch != 0);
    watch_sender_update(&a->watchers, a->kv); /* a flush or a compaction may be new */
    seal_if_due(a, now_us);
    if (!a->installing) {
        hold_rows(a);
    }
    if (a->stopping) {
        answer_purges(a, ERR_STOPPED);
    }
    forward_snapshots(a);
    uint64_t at_us = next_deadline_us(a, now_us);
    actor_set_deadline(actor_self(), MIN(tidy_at_us, at_us));
    if (a->stopping && may_stop(a)) {
        actor_stopped(actor_self());
    }
}

/* The runner calls flush next, which seals batches by age and continues with reads. */
static void expired(void *self, uint64_t now_us)
{
    struct apply_actor *a = self;
    apply_waiting(a, now_us);
    reads_wake(&a->reads, a->kv, now_us);
}

static void rest(void *self)
{
    struct apply_actor *a = self;
    kv_release_idle(a->kv);
    adapt_batches(a, 0, 0, 0); /* the last batch says nothing about the next one */
}

/* The runner calls flush next, which completes deletions, seals the last batches and ends the actor. */
static void stop(void *self, uint64_t now_us)
{
    struct apply_actor *a = self;
    UNUSED(now_us);
    a->stopping = true;
}

static void destroy(void *self)
{
    struct apply_actor *a = self;
    reads_free(&a->reads);
    MSG_FREE(a->unlogged);
    for (size_t i = 0; i < a->block_count; i++) {
        MSG_FREE(a->blocks[a->block_first + i].message);
    }
    for (size_t k = 0; k < a->snapshot_count; k++) {
        MSG_FREE(a->snapshots[k].request);
    }
    mem_free(a->snapshots);
    for (size_t i = 0; i < a->compaction_count; i++) {
        result_free(&a->compactions[i].result);
    }
    mem_free(a->compactions);
    auto_compact_free(&a->auto_compact);
    mem_free(a->blocks);
    watch_sender_free(&a->watchers);
    refused_writes_free(&a->taken);
    kv_destroy(&a->kv);
    mem_free(a);
}

static const struct actor_ops apply_actor_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .release_idle = rest,
    .stop = stop,
    .destroy = destroy,
    .wakes_late = true,
};

struct actor *apply_actor_create(struct kv *kv, uint64_t origin, const struct config *config,
                                 const struct node_actors *actors)
{
    struct apply_actor *a = mem_zalloc(sizeof(*a));
    auto_compact_init(&a->auto_compact, config != NULL ? config->compaction.keep_s : 0,
                      config != NULL ? config->compaction.keep_revisions : 0);
    a->kv = kv;
    a->origin = origin;
    a->links = actors;
    a->applied_reported = kv_applied_index(kv);
    a->map.splits = config != NULL && config->kv.split_bytes != 0;
    a->map.listed = config != NULL && actors->group == GROUP_DEFAULT ? config->partitions : NULL;
    a->adapts_age = config != NULL && config->kv.flush_interval_ms == 0;
    a->adapts_changes = config != NULL && config->kv.flush_changes_max == 0;
    adapt_batches(a, 0, 0, 0);
    a->held_revision = INT64_MAX;
    a->times_changes = UINT64_MAX;
    uint64_t timeout_us = config != NULL ? UINT64_C(1000) * config->raft.election_timeout_ms : 0;
    watch_sender_init(&a->watchers, kv, actors, COMPACTION_GRACE_TIMEOUTS * timeout_us);
    a->reads.bytes_max = config != NULL ? config->client_bytes_in_flight_max : UINT64_MAX;
    a->reads.answer_bytes_max = config != NULL ? answer_bytes_max(config) : INT32_MAX;
    a->reads.bytes_reserve = config != NULL ? config->client_bytes_in_flight_max / POOL_RESERVE_ANSWERS : 0;
    a->reads.hold_max_us = config != NULL ? (uint64_t)config->kv.read_hold_s * 1000000 : UINT64_MAX;
    return group_actor_create(actors, GROUP_APPLY, &apply_actor_ops, a, "apply");
}
