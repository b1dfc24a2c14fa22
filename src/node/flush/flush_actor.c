/* SPDX-License-Identifier: Apache-2.0 */
/*
 * flush_actor.c: writes kv.db. flush_actor.h has the messages.
 *
 * Each batch from apply is one transaction. A committed batch is on disk (synchronous=FULL, trap 59), so
 * RAFT_KV_DURABLE follows every commit, and the log may be trimmed up to it. Checkpoints run between the transactions.
 *
 * Between batches, the actor does three kinds of background work in slices of a few milliseconds. The pauses
 * between slices are longer than the slices, so that other users of the disk and the processor do not notice them.
 *
 *  - Compaction deletes the rows of compacted revisions. SQLite uses the pages that become free for new rows.
 *    Under load most of this work is part of the batches (store/kv/kv_compact.h), and the slices they owe have no
 *    pauses. A busy table defers it, unless a client waits for it or the disk is short of space.
 *  - Rows that were written before the file had checksums get theirs.
 *  - When more pages are free than in use, they are returned to the file system. When the disk is short of space, all
 *    free pages are returned, at once.
 *
 * A purge (store/sqlite/purge.h) also runs in slices. A client waits for it, so it takes up to half of the time.
 *
 * Invariants
 *  1. Batches are written in the order they came, each once.
 *  2. Only a received snapshot replaces kv.db (node/install.h).
 *  3. An I/O error ends the process. At the next start the log is replayed from the last committed batch.
 *  4. A write lock of another process and a full disk are stalls: the batch is tried again, and one line is logged.
 *  5. A write to kv.db by another process is found by SQLite's data_version and ends the process.
 *  6. Readers whose transactions last less than FLUSH_READERS_WAIT_US never make the WAL grow (wal_allows_write).
 */
#include "flush_actor.h"

#include "base/pacer.h"
#include "config.h"
#include "kv_check.h"
#include "node/apply/batch_size.h"
#include "node/damaged_table.h"
#include "node/install.h"

#include <stdio.h>
#include <string.h>

#define FLUSH_RETRY_US (100 * UINT64_C(1000)) /* after a stall */
#define FLUSH_QUIET_US (250 * UINT64_C(1000)) /* without a write: time to return free pages */
/* Without a batch for so long, the table is idle. Until then, checkpoints and compaction wait for more work. */
#define FLUSH_NEXT_BATCH_US (BATCH_LAG_MAX_US + FLUSH_QUIET_US)
#define FLUSH_DEFER_MAX_US  UINT64_C(120000000) /* then a sweep of compaction is finished, however busy the table is */
#ifndef HOLDFAST_SMALL_BOUNDS
#define FLUSH_BUSY_PAGES BATCH_BUSY_PAGES /* written by the batch of a busy table */
#else                                     /* the simulator: small batches */
#define FLUSH_BUSY_PAGES 8
#endif

/* Background work takes at most this share of the time, and pauses a little longer after each slice. */
#define FLUSH_SLICE_PERCENT  25
#define FLUSH_URGENT_PERCENT 50 /* for a purge, and for urgent compaction */
#define FLUSH_SLICE_PAUSE_US UINT64_C(1000)
#define FLUSH_DEBT_TURN_US   UINT64_C(1000000) /* owed slices keep the thread for about this long */
#define FLUSH_PURGE_TURN_US  UINT64_C(200000)  /* the same for a purge */

#define FLUSH_READERS_POLL_US   UINT64_C(2000) /* SQLite has no event for the end of a read transaction */
#define FLUSH_READERS_WAIT_US   UINT64_C(1000000)
#define FLUSH_READERS_IGNORE_US UINT64_C(10000000) /* after waiting in vain */

struct flush_actor {
    struct kv_writer *writer;
    char data_dir[PATH_TEXT_MAX + 1];
    struct install *install; /* to be done once all batches for the old table are written; NULL: none */
    const struct node_actors *links;
    struct actor *apply, *raft;

    struct flush_batch **waiting; /* apply hands over one batch at a time */
    size_t waiting_count, waiting_capacity;
    bool stall_reported, wal_dirty;
    uint64_t retry_at_us; /* nothing is written before this time */
    uint64_t quiet_at_us;
    uint64_t checkpoint_at_us; /* if wal_dirty */
    uint64_t readers_until_us; /* the end of the current or last futile wait for readers; 0: they are not in the way */
    struct histogram commit_us, changes;

    struct flush_purge *purge; /* NULL: none is wanted */
    uint64_t purge_slice_at_us;

    uint64_t slice_at_us;   /* when the next slice of background work may run */
    struct disk_usage disk; /* as in the last FLUSH_SPACE */
    bool may_give_back;     /* pages may have become free since the last look */
    bool last_slice_compacted;
    uint64_t busy_until_us;
    uint64_t swept_us;          /* when compaction last advanced, or had nothing to do */
    bool is_awaited;            /* as in FLUSH_HOLD */
    bool has_checksums;         /* as raft knows it */
    int64_t compacted_reported; /* revision of the last APPLY_COMPACTED */
};

static NO_RETURN void fail(const struct flush_actor *a, enum err error, const char *what)
{
    const char *reason = "";
    /* A file that has lost its name gives ERR_CORRUPT too. It is not damaged, and needs an operator instead. */
    if (error == ERR_CORRUPT && kv_writer_is_damaged(a->writer)) {
        enum err marked = kv_writer_mark_damaged(a->writer, &reason);
        table_is_damaged(a->links->group, marked, reason);
    }
    table_has_failed(error, what);
}

/* Nothing was written, and it can be tried again: another process holds the write lock, or the disk is full. */
static bool is_stall(enum err error)
{
    return error == ERR_BUSY_FILE || error == ERR_DISK_FULL;
}

static void started(void *self, uint64_t now_us)
{
    struct flush_actor *a = self;
    a->apply = a->links->apply;
    a->raft = a->links->raft;
    a->may_give_back = true; /* the last process may have left free pages */
    a->quiet_at_us = now_us + FLUSH_QUIET_US;
    actor_set_deadline(actor_self(), a->quiet_at_us);
}

static void maintain(struct flush_actor *a, bool idle)
{
    enum err error = kv_writer_maintain(a->writer, idle);
    if (error != OK && !is_stall(error)) {
        fail(a, error, "checkpoint");
    }
}

/*
 * SQLite restarts the WAL only if no reader uses it when a transaction begins. Under nonstop reads and writes that
 * moment never comes by itself, so once the WAL is past its limit, writes wait for the open read transactions. A reader
 * that stays, such as an operator's sqlite3, must not stop the node and is ignored for a while.
 */
static bool wal_allows_write(struct flush_actor *a, uint64_t now_us)
{
    bool gave_up = a->readers_until_us != 0 && now_us >= a->readers_until_us;
    if (gave_up && now_us < a->readers_until_us + FLUSH_READERS_IGNORE_US) {
        return true;
    }
    bool pinned = false;
    enum err error = kv_writer_prepare_restart(a->writer, &pinned);
    if (error != OK && !is_stall(error)) {
        fail(a, error, "checkpoint");
    }
    if (!pinned) {
        a->readers_until_us = 0;
        return true;
    }
    if (a->readers_until_us == 0 || gave_up) {
        uint64_t after_checkpoint_us = actor_stopwatch_us();
        a->readers_until_us = MAX(now_us, after_checkpoint_us) + FLUSH_READERS_WAIT_US;
    }
    a->retry_at_us = now_us + FLUSH_READERS_POLL_US;
    return false;
}

static void freeze(struct flush_actor *a, struct snapshot_frozen *m)
{
    m->error = kv_writer_freeze(a->writer, a->data_dir, m->frozen.slot, &m->frozen);
    if (m->error != OK) {
        maintain(a, true); /* invariant 3, if the error was in kv.db itself */
    }
    kv_writer_limit_saved_pages(a->writer, &a->disk);
    m->base.kind = SNAPSHOT_FROZEN;
    ACTOR_SEND(a->links->snapshot, m);
}

static bool is_compaction_urgent(const struct flush_actor *a)
{
    return a->is_awaited || a->disk.low;
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct flush_actor *a = self;
    bool was_urgent = is_compaction_urgent(a);
    switch ((enum flush_kind)m->kind) {
    case FLUSH_BATCH:
        ARRAY_RESERVE(a->waiting, a->waiting_capacity, a->waiting_count + 1);
        a->waiting[a->waiting_count++] = (struct flush_batch *)m;
        return;
    case FLUSH_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        kv_writer_figures(a->writer, &metrics->kv_db);
        metrics->flush_commit_us = a->commit_us;
        metrics->flush_changes = a->changes;
        node_metrics_pass_on(&metrics);
        return;
    }
    case FLUSH_HOLD:
        kv_writer_hold(a->writer, ((const struct flush_hold *)m)->revision);
        a->is_awaited = ((const struct flush_hold *)m)->is_awaited;
        break;
    case FLUSH_INSTALL:
        ASSERT(a->install == NULL);
        a->install = (struct install *)m;
        return;
    case FLUSH_SPACE:
        a->disk = ((const struct raft_space *)m)->usage;
        a->may_give_back = a->may_give_back || a->disk.low;
        kv_writer_limit_saved_pages(a->writer, &a->disk);
        break;
    case FLUSH_FREEZE:
        freeze(a, (struct snapshot_frozen *)m);
        return;
    case FLUSH_PURGE:
        ASSERT(a->purge == NULL);
        a->purge = (struct flush_purge *)m;
        a->purge_slice_at_us = now_us;
        return;
    case FLUSH_THAW:
        kv_writer_thaw(a->writer, ((const struct snapshot_frozen *)m)->frozen.slot);
        a->may_give_back = true;
        break;
    }
    if (is_compaction_urgent(a) && !was_urgent) {
        a->slice_at_us = now_us; /* the last batch may have postponed it */
    }
    msg_free_base(&m);
}

static void report_written(struct flush_actor *a, const struct flush_batch *done)
{
    struct apply_flushed *flushed = MSG_NEW(struct apply_flushed, APPLY_FLUSHED, NULL);
    flushed->group = done->group;
    flushed->batch_number = done->batch->number;
    flushed->changes = done->batch->history_count;
    flushed->pages = kv_writer_commit_pages(a->writer);
    ACTOR_SEND(a->apply, flushed);

    struct raft_index *durable = MSG_NEW(struct raft_index, RAFT_KV_DURABLE, NULL);
    durable->group = done->group;
    durable->index = done->batch->applied_index;
    ACTOR_SEND(a->raft, durable);
}

/* Tells the operator and the apply actor, once for each stall. */
static void report_stall(struct flush_actor *a, enum err error)
{
    ASSERT(is_stall(error));
    if (a->stall_reported) {
        return;
    }
    a->stall_reported = true;
    log_event(LOG_WARNING, "flush stalled", "reason=\"%s\"",
              error == ERR_DISK_FULL ? "the disk is full" : "another process holds a write lock on kv.db");
    struct msg *stalled = MSG_NEW(struct msg, APPLY_FLUSH_STALLED, NULL);
    actor_send_base(a->apply, &stalled);
}

/* Checksums make rows longer, so they wait while the disk is short of space. */
static bool adds_checksums(const struct flush_actor *a)
{
    return kv_writer_lacks_checksums(a->writer) && !a->disk.low;
}

/* A batch counts as a slice of compaction. So a busy node leaves that work to the batches, where it is cheaper. */
static void postpone_slices(struct flush_actor *a, uint64_t took_us, uint64_t now_us)
{
    if (kv_writer_compacting(a->writer) && !adds_checksums(a) && !is_compaction_urgent(a)) {
        a->slice_at_us = now_us + MIN(pacer_cycle_us(took_us, FLUSH_SLICE_PERCENT), FLUSH_NEXT_BATCH_US);
    }
}

static void write_waiting(struct flush_actor *a, uint64_t now_us)
{
    size_t written = 0;
    while (written < a->waiting_count) {
        uint64_t begun_us = actor_stopwatch_us();
        enum err error = kv_writer_write(a->writer, a->waiting[written]->batch);
        if (is_stall(error)) {
            report_stall(a, error);
            if (error == ERR_DISK_FULL) {
                maintain(a, true); /* the next try can then use the room that the WAL has already */
            }
            a->retry_at_us = now_us + FLUSH_RETRY_US;
            break;
        }
        if (error != OK) {
            fail(a, error, "write");
        }
        if (a->stall_reported) {
            log_event(LOG_NOTICE, "flush continues", "batch=%" PRIu64, a->waiting[written]->batch->number);
            a->stall_reported = false;
        }
        histogram_add(&a->commit_us, actor_stopwatch_us() - begun_us, HISTOGRAM_TIMES);
        histogram_add(&a->changes, a->waiting[written]->batch->history_count, HISTOGRAM_COUNTS);
        report_written(a, a->waiting[written]);
        MSG_FREE(a->waiting[written]);
        written++;
        if (kv_writer_commit_pages(a->writer) >= FLUSH_BUSY_PAGES) {
            a->busy_until_us = MAX(now_us, actor_stopwatch_us()) + FLUSH_NEXT_BATCH_US;
        }
        maintain(a, false);
        postpone_slices(a, actor_stopwatch_us() - begun_us, now_us);
        a->wal_dirty = true;
        a->may_give_back = true;
        a->quiet_at_us = now_us + FLUSH_QUIET_US;
        a->checkpoint_at_us = now_us + FLUSH_NEXT_BATCH_US;
    }
    for (size_t i = written; i < a->waiting_count; i++) {
        a->waiting[i - written] = a->waiting[i];
    }
    a->waiting_count -= written;
}

/* ---- compaction and checksums --------------------------------------------------------------------- */

/* Compaction is deferred before this time. While the table is copied, each page that it changes would be saved. */
static uint64_t deferred_until_us(const struct flush_actor *a)
{
    if (is_compaction_urgent(a)) {
        return 0;
    }
    uint64_t latest_us = a->swept_us + FLUSH_DEFER_MAX_US;
    return kv_writer_is_being_copied(a->writer) ? latest_us : MIN(a->busy_until_us, latest_us);
}

static void defer_compaction(struct flush_actor *a, uint64_t now_us)
{
    if (!kv_writer_has_dead_rows(a->writer) || kv_writer_compacted(a->writer) != a->compacted_reported) {
        a->swept_us = now_us;
    }
    kv_writer_defer_compaction(a->writer, now_us < deferred_until_us(a));
}

static void report_compacted(struct flush_actor *a)
{
    int64_t revision = kv_writer_compacted(a->writer);
    if (revision == a->compacted_reported) {
        return;
    }
    a->compacted_reported = revision;
    struct apply_compacted *told = MSG_NEW(struct apply_compacted, APPLY_COMPACTED, NULL);
    told->group = a->links->group;
    told->revision = revision;
    ACTOR_SEND(a->apply, told);
}

static void report_checksums(struct flush_actor *a)
{
    if (kv_writer_has_checksums(a->writer) != a->has_checksums) {
        struct raft_checksums *told = MSG_NEW(struct raft_checksums, RAFT_CHECKSUMS, NULL);
        told->complete = a->has_checksums = !a->has_checksums;
        ACTOR_SEND(a->raft, told);
    }
}

/* When to do the next slice of compaction or of checksums. */
static uint64_t work_at_us(const struct flush_actor *a)
{
    if (kv_writer_owes_compaction(a->writer)) {
        return 0;
    }
    bool has_work = kv_writer_compacting(a->writer) || adds_checksums(a);
    return has_work && a->waiting_count == 0 ? a->slice_at_us : UINT64_MAX;
}

/* The two kinds of slices alternate, because under sustained writes compaction never ends. False: a stall. */
static bool work_some(struct flush_actor *a, uint64_t now_us)
{
    uint64_t start_us = actor_stopwatch_us();
    bool compacts = kv_writer_compacting(a->writer) && !(adds_checksums(a) && a->last_slice_compacted);
    a->last_slice_compacted = compacts;
    enum err error = compacts ? kv_writer_compact_slice(a->writer) : kv_writer_backfill_slice(a->writer);
    if (is_stall(error)) {
        a->slice_at_us = now_us + FLUSH_RETRY_US;
        return false;
    }
    if (error != OK) {
        fail(a, error, compacts ? "compact" : "add_checksums");
    }
    maintain(a, false);
    if (!compacts && !kv_writer_lacks_checksums(a->writer)) {
        log_event(LOG_NOTICE, "all rows have checksums", "group=%" PRIu32, a->links->group);
    }
    uint64_t took_us = actor_stopwatch_us() - start_us;
    uint64_t cycle_us = pacer_cycle_us(took_us, is_compaction_urgent(a) ? FLUSH_URGENT_PERCENT : FLUSH_SLICE_PERCENT);
    a->slice_at_us = MAX(a->slice_at_us, now_us + FLUSH_SLICE_PAUSE_US + cycle_us);
    a->wal_dirty = true;
    a->may_give_back = true;
    a->quiet_at_us = a->slice_at_us + FLUSH_QUIET_US;
    a->checkpoint_at_us = MAX(a->checkpoint_at_us, a->quiet_at_us);
    return true;
}

/* ---- free pages ------------------------------------------------------------------------------------ */

/* When to return the next slice of free pages. Compaction goes first, because it frees more pages. */
static uint64_t give_back_at_us(const struct flush_actor *a)
{
    if (!a->may_give_back || a->waiting_count > 0 || kv_writer_compacting(a->writer)) {
        return UINT64_MAX;
    }
    return a->disk.low || a->quiet_at_us < a->slice_at_us ? a->slice_at_us : a->quiet_at_us;
}

static void give_back_some(struct flush_actor *a, uint64_t now_us)
{
    bool more = false;
    uint64_t start_us = actor_stopwatch_us();
    enum err error = kv_writer_give_back(a->writer, a->disk.low, &more);
    if (is_stall(error)) {
        a->slice_at_us = now_us + FLUSH_RETRY_US;
        return;
    }
    if (error != OK) {
        fail(a, error, "vacuum");
    }
    a->slice_at_us =
        now_us + FLUSH_SLICE_PAUSE_US + pacer_cycle_us(actor_stopwatch_us() - start_us, FLUSH_SLICE_PERCENT);
    a->may_give_back = more;
}

/* ---- a purge --------------------------------------------------------------------------------------- */

static uint64_t purge_at_us(const struct flush_actor *a)
{
    bool may_run = a->purge != NULL && a->waiting_count == 0 && !kv_writer_is_being_copied(a->writer);
    return may_run ? a->purge_slice_at_us : UINT64_MAX;
}

/* Under load, the purge gets one turn for each batch. That turn lasts as long as it has been overdue. */
static void purge_some(struct flush_actor *a, uint64_t now_us)
{
    bool done = false;
    uint64_t start_us = actor_stopwatch_us();
    uint64_t until_us = start_us + MIN(now_us - a->purge_slice_at_us, FLUSH_PURGE_TURN_US);
    enum err error = OK;
    do {
        error = kv_writer_purge_slice(a->writer, &done);
    } while (error == OK && !done && actor_stopwatch_us() < until_us);
    if (error != OK && error != ERR_INVALID && !is_stall(error)) {
        fail(a, error, "purge");
    }
    uint64_t pause_us = is_stall(error) ? FLUSH_RETRY_US : FLUSH_SLICE_PAUSE_US;
    a->purge_slice_at_us = now_us + pause_us + pacer_cycle_us(actor_stopwatch_us() - start_us, FLUSH_URGENT_PERCENT);
    if (done) {
        log_event(LOG_INFO, "kv.db defragmented", "group=%" PRIu32, a->links->group);
    }
    if (done || error == ERR_INVALID) {
        a->purge->error = error;
        a->purge->base.kind = APPLY_PURGED;
        ACTOR_SEND(a->apply, a->purge);
    }
}

/* ---- a received snapshot ---------------------------------------------------------------------------- */

static void open_failed(enum err error, const char *problem)
{
    actor_fatal(error == ERR_NEWER_FORMAT ? EXIT_CODE_DATA_FORMAT : EXIT_CODE_DISK,
                "received snapshot cannot be opened", problem);
}

/* Opens the received table three times: for this actor, for apply and for watch. */
static enum err open_received(struct flush_actor *a, struct install *m, struct problem *problem)
{
    enum err error = kv_writer_open(a->data_dir, m->group, m->generation, &a->writer, &m->meta, problem);
    if (error != OK) {
        return error;
    }
    error = kv_reader_open(a->data_dir, m->group, m->generation, &m->reader, problem);
    if (error != OK) {
        return error;
    }
    return kv_reader_open(a->data_dir, m->group, m->generation, &m->watch_reader, problem);
}

/* raft.db refers to the new table already, so the old one cannot be used again. */
static void install(struct flush_actor *a)
{
    struct problem problem = {""};
    struct install *m = a->install;
    a->install = NULL;
    kv_writer_close(&a->writer);
    enum err error = open_received(a, m, &problem);
    if (error == ERR_CORRUPT) {
        const char *reason = kv_damage_reason(&problem);
        table_is_damaged(m->group, kv_damage_mark(a->data_dir, m->group, m->generation, reason), reason);
    }
    if (error != OK) {
        open_failed(error, problem.text);
    }
    a->compacted_reported = m->compacted_revision = kv_writer_compacted(a->writer);
    a->wal_dirty = false;
    a->may_give_back = true;
    m->base.kind = APPLY_INSTALLED;
    ACTOR_SEND(a->apply, m);
}

static uint64_t batch_at_us(const struct flush_actor *a)
{
    return a->waiting_count > 0 && !kv_writer_owes_compaction(a->writer) ? 0 : UINT64_MAX;
}

static bool may_write(struct flush_actor *a, uint64_t at_us, uint64_t now_us)
{
    return now_us >= MAX(at_us, a->retry_at_us) && wal_allows_write(a, now_us);
}

/* Data groups share a thread. If each slice of a debt waited for another group's batch, this group would starve. */
static void run_slices(struct flush_actor *a, uint64_t now_us)
{
    uint64_t until_us = actor_stopwatch_us() + FLUSH_DEBT_TURN_US;
    for (bool go_on = true; go_on && may_write(a, work_at_us(a), now_us);) {
        go_on = work_some(a, now_us) && kv_writer_owes_compaction(a->writer) && actor_stopwatch_us() < until_us;
    }
}

static void flush(void *self, uint64_t now_us)
{
    struct flush_actor *a = self;
    defer_compaction(a, now_us);
    if (may_write(a, batch_at_us(a), now_us)) {
        write_waiting(a, now_us);
        defer_compaction(a, now_us);
    }
    if (a->install != NULL && a->waiting_count == 0) {
        install(a);
    }
    run_slices(a, now_us);
    if (may_write(a, give_back_at_us(a), now_us)) {
        give_back_some(a, now_us);
    }
    if (may_write(a, purge_at_us(a), now_us)) {
        purge_some(a, now_us);
    }
    defer_compaction(a, now_us);
    report_compacted(a);
    report_checksums(a);
    uint64_t at_us = MIN(batch_at_us(a), work_at_us(a));
    at_us = MIN(at_us, give_back_at_us(a));
    at_us = MIN(at_us, purge_at_us(a));
    if (kv_writer_has_dead_rows(a->writer) && now_us < deferred_until_us(a)) {
        at_us = MIN(at_us, deferred_until_us(a));
    }
    at_us = MAX(at_us, a->retry_at_us);
    /* While batches wait for another process's lock, a time in the past would make the actor spin. */
    if (a->wal_dirty && a->waiting_count == 0) {
        at_us = MIN(at_us, a->checkpoint_at_us);
    }
    actor_set_deadline(actor_self(), MAX(at_us, now_us));
}

static void expired(void *self, uint64_t now_us)
{
    struct flush_actor *a = self;
    if (a->wal_dirty && a->checkpoint_at_us <= now_us && a->waiting_count == 0) {
        maintain(a, true);
        a->wal_dirty = false;
    }
}

static void rest(void *self)
{
    struct flush_actor *a = self;
    kv_writer_release_idle(a->writer);
}

static void stop(void *self, uint64_t now_us)
{
    struct flush_actor *a = self;
    write_waiting(a, now_us); /* a batch that is still stalled is replayed from the log at the next start */
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct flush_actor *a = self;
    for (size_t i = 0; i < a->waiting_count; i++) {
        MSG_FREE(a->waiting[i]);
    }
    mem_free(a->waiting);
    MSG_FREE(a->install);
    MSG_FREE(a->purge);
    kv_writer_leave(&a->writer);
    mem_free(a);
}

static const struct actor_ops flush_actor_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .release_idle = rest,
    .stop = stop,
    .destroy = destroy,
};

struct actor *flush_actor_create(struct kv_writer *writer, const char *data_dir, const struct node_actors *actors)
{
    struct flush_actor *a = mem_zalloc(sizeof(*a));
    ASSERT(strlen(data_dir) <= PATH_TEXT_MAX);
    memcpy(a->data_dir, data_dir, strlen(data_dir) + 1);
    a->writer = writer;
    a->has_checksums = kv_writer_has_checksums(writer);
    a->links = actors;
    a->quiet_at_us = UINT64_MAX;
    return group_actor_create(actors, GROUP_FLUSH, &flush_actor_ops, a, "flush");
}
