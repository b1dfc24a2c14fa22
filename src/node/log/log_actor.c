/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_actor.c: writes raft.db. log_actor.h has the messages. The Raft core defines what a sequence number means; the
 * SQL is in src/store.
 *
 * All messages that wait go into one transaction. While it is written to the disk, the next messages gather. So many
 * small writes share one sync, without a timer.
 *
 * Invariants
 *  1. Entries reach the disk in the order they came. RAFT_DURABLE is sent only after the commit that holds them (traps
 *     1, 13).
 *  2. A write or sync error ends the process with EXIT_CODE_DISK and is not retried (trap 20). A write lock of another
 *     process and a full disk are stalls: nothing was committed and no sync failed, so the same transaction is tried
 *     again (docs/decisions/0021). The Raft core treats a stall as a disk that hangs.
 *  3. The cluster id is written in the same transaction as the entries that follow it. So a node on disk never belongs
 *     to a cluster without having an entry of that cluster's log.
 *  4. Checkpoints run between transactions on the same connection (docs/decisions/0013): when the log is quiet, or when
 *     the WAL has reached its hard limit.
 *  5. Pages that trimming has freed are returned to the file system in slices: when the log is quiet, or between
 *     commits while the disk is short of space.
 *  6. A group is dropped only when the persists that came before are on disk. One of them may hold the entry that ended
 *     the group, or the keys that it has given to another one (trap 70).
 *  7. Damage in the file starts the process again. A start reads the whole file, and repairs or replaces it.
 */
#include "log_actor.h"

#include "base/pacer.h"
#include "recent_count.h"
#include "node/groups/group_links.h"

#include <stdio.h>
#include <string.h>

#define LOG_QUIET_US      (20 * UINT64_C(1000))   /* after so long without a commit, a checkpoint delays no client */
#define LOG_RETRY_US      (20 * UINT64_C(1000))   /* another process holds the write lock: try again */
#define LOG_FULL_RETRY_US (100 * UINT64_C(1000))  /* the disk is full: try again */
#define LOG_MARK_SYNC_US  (1000 * UINT64_C(1000)) /* after a commit: sync raft.mark */

/* If a new start has not helped against damage, further damage within this time ends the process for good. */
#define LOG_DAMAGE_LOOP_US (60 * UINT64_C(1000000))

#define LOG_TRIM_ROWS_MAX 2000 /* of a group, in one commit */

/* Returning free pages takes at most this share of the time, and pauses a little longer after each slice. */
#define LOG_SLICE_PERCENT  25
#define LOG_SLICE_PAUSE_US UINT64_C(1000)

/* A sound disk writes at least so many bytes in a microsecond. A large commit does not show that the disk is slow. */
#define LOG_BYTES_PER_US 20

/* The log of one group. */
struct group_log {
    uint64_t trim_through; /* entries up to here may be deleted */
    bool trim_pending;
    uint64_t written_sequence; /* of the last persist that this process has committed */
    uint64_t awaited_sequence; /* of LOG_AWAIT; 0: apply does not wait */
};

struct log_actor {
    struct log_db *db;
    const struct node_actors *links;
    struct actor *supervisor;
    struct group_links groups;
    struct group_log logs[GROUPS_MAX]; /* by the group's place in `groups` */

    struct log_persist **persists; /* waiting for the next commit, in order */
    size_t persist_count, persist_capacity;
    struct log_read **reads;
    size_t read_count, read_capacity;
    uint64_t cluster_id;       /* to write with the next persist; 0: none */
    struct group_find *drop;   /* waits for the persists; NULL: none */
    struct log_renew *renewal; /* from now on nothing else is written; NULL: none */

    uint64_t started_us;
    bool stopping; /* the process must end, and not start again */
    bool stall_logged;
    bool wal_dirty; /* something was committed since the last quiet checkpoint */
    bool mark_dirty;
    uint64_t quiet_at_us, mark_sync_at_us, retry_at_us;
    uint64_t trim_alone_at_us; /* until then, trimming waits for a commit of new entries */
    bool tight;                /* as in disk_usage */
    bool scarce;               /* the disk is short of space */
    uint64_t give_back_at_us;  /* next slice of free pages; UINT64_MAX: there are none */

    struct histogram commit_us, batch;
    struct recent_count syncs, slow_syncs;
    uint64_t bytes;
    uint64_t write_us; /* of the last commit, as in struct raft_durable */
};

/* Starts the process again, or ends it, if raft.db is known to be damaged. Otherwise it returns. */
static void leave_if_damaged(struct log_actor *a)
{
    char detail[DAMAGE_TEXT_MAX + 96];
    const char *damage = log_db_damage(a->db);
    if (damage == NULL) {
        return;
    }
    if (a->stopping) {
        actor_fatal(EXIT_CODE_DISK, "raft.db failed", damage);
    }
    bool loops = log_db_new_start_has_not_helped(a->db) && actor_stopwatch_us() - a->started_us < LOG_DAMAGE_LOOP_US;
    if (!loops && log_db_note_damage(a->db) == OK) {
        actor_start_again(LOG_ERROR, "raft.db is damaged", damage);
    }
    (void)snprintf(detail, sizeof(detail), "%s; %s. Check the disk and the memory, then start the node again", damage,
                   loops ? "a restart did not help" : "the corruption cannot be recorded on disk");
    actor_fatal(EXIT_CODE_DISK, "raft.db failed", detail);
}

static void fail(struct log_actor *a, enum err error, const char *what)
{
    char detail[256];
    leave_if_damaged(a);
    (void)snprintf(detail, sizeof(detail),
                   "action=%s error=\"%s\" next=\"check the disk, then start the node again; it will "
                   "treat its log as damaged until it has caught up\"",
                   what, err_text(error));
    actor_fatal(EXIT_CODE_DISK, "raft.db failed", detail);
}

static void end_checkpoint(struct log_actor *a, enum err error)
{
    if (error != OK && error != ERR_BUSY_FILE && error != ERR_DISK_FULL) {
        fail(a, error, "checkpoint");
    }
}

/* Give this node a new member id and restart the process. Messages that wait are not written: no other node has got an
 * acknowledgement for them. Returns only when the disk is full or another process holds the write lock. */
static void renew(struct log_actor *a, uint64_t now_us)
{
    char detail[256];
    enum err error = a->renewal->leaves ? log_db_leave(a->db, a->renewal->seed)
                                        : log_db_renew(a->db, a->renewal->given_id, a->renewal->seed);
    if (error == ERR_BUSY_FILE || error == ERR_DISK_FULL) {
        a->retry_at_us = now_us + LOG_FULL_RETRY_US;
        return;
    }
    if (error != OK) {
        fail(a, error, "renew");
    }
    if (a->renewal->leaves) {
        (void)snprintf(detail, sizeof(detail),
                       "%s belongs to a cluster that has replaced the one that this node was joining",
                       a->renewal->told_by);
        actor_start_again(LOG_NOTICE, "joining the restored cluster instead", detail);
    }
    if (a->renewal->given_id != 0) {
        (void)snprintf(detail, sizeof(detail), "the node is member %016" PRIx64, a->renewal->given_id);
        actor_start_again(LOG_NOTICE, "taking the id that member add returned", detail);
    }
    (void)snprintf(
        detail, sizeof(detail),
        "%s has seen newer ones; the node returns as a new member of its name, and votes when it has caught up",
        a->renewal->told_by);
    actor_start_again(LOG_ERROR, "files were put back from an older copy", detail);
}

static void started(void *self, uint64_t now_us)
{
    struct log_actor *a = self;
    group_links_init(&a->groups, a->links);
    a->supervisor = a->links->supervisor;
    a->started_us = now_us;
    a->give_back_at_us = now_us + LOG_QUIET_US; /* the last process may have left free pages */
    actor_set_deadline(actor_self(), a->give_back_at_us);
}

static size_t place_of(const struct log_actor *a, uint32_t group)
{
    size_t at = group_links_find(&a->groups, group);
    ASSERT(at != SIZE_MAX); /* a group's actors start after LOG_GROUP was answered */
    return at;
}

static struct actor *raft_of(const struct log_actor *a, uint32_t group)
{
    return a->groups.items[place_of(a, group)].raft;
}

static bool trims(const struct log_actor *a)
{
    bool pending = false;
    for (size_t i = 0; i < a->groups.count; i++) {
        pending = pending || a->logs[i].trim_pending;
    }
    return pending;
}

static void tell_logged(struct log_actor *a, size_t at)
{
    struct log_sequence *logged = MSG_NEW(struct log_sequence, APPLY_LOGGED, NULL);
    logged->group = a->groups.items[at].group;
    logged->sequence = a->logs[at].written_sequence;
    a->logs[at].awaited_sequence = 0;
    ACTOR_SEND(a->groups.items[at].apply, logged);
}

static void answer_await(struct log_actor *a, size_t at)
{
    if (a->logs[at].awaited_sequence != 0 && a->logs[at].awaited_sequence <= a->logs[at].written_sequence) {
        tell_logged(a, at);
    }
}

/* No transaction is open while messages are handled. */
static void open_group(struct log_actor *a, struct group_open *m)
{
    log_db_set_has_others(a->db, true); /* a group that has lost its table waits, and the other groups go on */
    m->error = m->begin ? log_db_begin_group(a->db, m->group, &m->meta) : OK;
    if (m->error != OK) {
        return;
    }
    m->error = log_db_recover(a->db, m->group, &m->meta, &m->recovered);
    if (m->error != OK) {
        return;
    }
    m->error = log_db_read_after(a->db, m->group, m->recovered.applied_index, m->recovered.last_log_index, &m->tail);
}

/* The replica has ended. Its waiting writes are not needed: no node has had an acknowledgement for them. */
static void forget_group(struct log_actor *a, uint32_t group)
{
    const struct group_actors none = {.group = group};
    size_t persists = 0, reads = 0;
    if (group_links_find(&a->groups, group) == SIZE_MAX) {
        return;
    }
    size_t at = group_links_add(&a->groups, &none);
    a->logs[at] = a->logs[a->groups.count];
    a->logs[a->groups.count] = (struct group_log){0};
    for (size_t i = 0; i < a->persist_count; i++) {
        if (a->persists[i]->group == group) {
            MSG_FREE(a->persists[i]);
        } else {
            a->persists[persists++] = a->persists[i];
        }
    }
    for (size_t i = 0; i < a->read_count; i++) {
        if (a->reads[i]->group == group) {
            MSG_FREE(a->reads[i]);
        } else {
            a->reads[reads++] = a->reads[i];
        }
    }
    a->persist_count = persists;
    a->read_count = reads;
}

static void find_group(struct log_actor *a, struct group_find *m)
{
    if (m->error != OK) {
        return;
    }
    m->error = log_db_knows_group(a->db, m->group, &m->known);
    if (m->error != OK) {
        return;
    }
    m->error = log_db_was_dropped(a->db, m->group, &m->dropped);
    if (m->error != OK) {
        return;
    }
    m->error = log_db_generation(a->db, m->group, &m->generation);
}

/* The message moves. */
static void answer_found(struct log_actor *a, struct group_find *m)
{
    find_group(a, m);
    leave_if_damaged(a);
    m->base.kind = GROUPS_FOUND;
    ACTOR_SEND(a->links->groups, m);
}

/* Invariant 6. */
static void drop_if_due(struct log_actor *a)
{
    struct group_find *m = a->drop;
    if (m != NULL && a->persist_count == 0) {
        a->drop = NULL;
        m->error = log_db_drop_group(a->db, m->group);
        a->give_back_at_us = 0; /* return the freed pages at once */
        answer_found(a, m);
    }
}

/* The group whose log the message is about; GROUP_DEFAULT for all other messages. */
static uint32_t group_of(const struct msg *m)
{
    if (m->kind == LOG_PERSIST) {
        return ((const struct log_persist *)m)->group;
    }
    if (m->kind == LOG_READ) {
        return ((const struct log_read *)m)->group;
    }
    if (m->kind == LOG_TRIM) {
        return ((const struct log_trim *)m)->group;
    }
    if (m->kind == LOG_AWAIT) {
        return ((const struct log_sequence *)m)->group;
    }
    return GROUP_DEFAULT;
}

/* The last messages of a replica's actors may arrive after it was dropped. */
static bool is_of_ended_replica(const struct log_actor *a, const struct msg *m)
{
    uint32_t group = group_of(m);
    size_t at = group_links_find(&a->groups, group);
    if (group == GROUP_DEFAULT || at == SIZE_MAX) {
        return group != GROUP_DEFAULT;
    }
    return m->from != NULL && m->from != a->groups.items[at].raft && m->from != a->groups.items[at].apply;
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct log_actor *a = self;
    if (is_of_ended_replica(a, m)) {
        msg_free_base(&m);
        return;
    }
    switch ((enum log_kind)m->kind) {
    case LOG_PERSIST:
        ARRAY_RESERVE(a->persists, a->persist_capacity, a->persist_count + 1);
        a->persists[a->persist_count++] = (struct log_persist *)m;
        return;
    case LOG_READ:
        ARRAY_RESERVE(a->reads, a->read_capacity, a->read_count + 1);
        a->reads[a->read_count++] = (struct log_read *)m;
        return;
    case LOG_TRIM: {
        const struct log_trim *trim = (const struct log_trim *)m;
        struct group_log *of_group = &a->logs[place_of(a, trim->group)];
        if (!trims(a)) {
            a->trim_alone_at_us = now_us + LOG_QUIET_US;
        }
        if (trim->through > of_group->trim_through) {
            of_group->trim_through = trim->through;
            of_group->trim_pending = true;
        }
        break;
    }
    case LOG_AWAIT: {
        const struct log_sequence *await = (const struct log_sequence *)m;
        size_t at = place_of(a, await->group);
        a->logs[at].awaited_sequence = await->sequence;
        answer_await(a, at);
        break;
    }
    case LOG_FIND_GROUP:
        answer_found(a, (struct group_find *)m);
        return;
    case LOG_DROP_GROUP:
        ASSERT(a->drop == NULL); /* the groups actor asks about one group at a time */
        a->drop = (struct group_find *)m;
        forget_group(a, a->drop->group);
        return;
    case LOG_OPEN_GROUP:
        open_group(a, (struct group_open *)m);
        leave_if_damaged(a);
        m->kind = GROUPS_OPENED;
        actor_send_base(a->links->groups, &m);
        return;
    case LOG_GROUP:
        (void)group_links_add(&a->groups, &((const struct group_told *)m)->actors);
        m->kind = GROUPS_LOG_READY; /* from now on the group's messages can be answered */
        actor_send_base(a->links->groups, &m);
        return;
    case LOG_CLUSTER_ID:
        a->cluster_id = ((const struct log_cluster_id *)m)->cluster_id;
        break;
    case LOG_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        log_db_figures(a->db, &metrics->log_db);
        leave_if_damaged(a);
        metrics->log_commit_us = a->commit_us;
        metrics->log_batch = a->batch;
        metrics->log_bytes = a->bytes;
        metrics->recent_syncs = recent_count_sum(&a->syncs, METRICS_SYNCS_SPAN_US, now_us);
        metrics->recent_slow_syncs = recent_count_sum(&a->slow_syncs, METRICS_SYNCS_SPAN_US, now_us);
        node_metrics_pass_on(&metrics);
        return;
    }
    case LOG_SPACE:
        a->scarce = ((const struct raft_space *)m)->usage.low;
        a->tight = ((const struct raft_space *)m)->usage.tight;
        if (a->scarce) {
            a->give_back_at_us = now_us;
        }
        break;
    case LOG_MEMBER_STARTS: {
        enum err error = log_db_set_member_starts(a->db, &((const struct log_member_starts *)m)->starts);
        if (error == ERR_IO) {
            fail(a, error, "member starts");
        }
        break;
    }
    case LOG_RENEW:
        MSG_FREE(a->renewal);
        a->renewal = (struct log_renew *)m;
        return;
    case LOG_PROBE:
        m->kind = SUPERVISOR_PROBED;
        actor_send_base(a->supervisor, &m);
        return;
    }
    msg_free_base(&m);
}

static enum err write_trims(struct log_actor *a, bool trim_more[GROUPS_MAX])
{
    for (size_t i = 0; i < a->groups.count; i++) {
        trim_more[i] = a->logs[i].trim_pending;
        if (!trim_more[i]) {
            continue;
        }
        enum err error =
            log_db_trim(a->db, a->groups.items[i].group, a->logs[i].trim_through, LOG_TRIM_ROWS_MAX, &trim_more[i]);
        if (error != OK) {
            return error;
        }
    }
    return OK;
}

static enum err write_persist(struct log_actor *a, const struct log_persist *persist, const char **what)
{
    *what = "append";
    log_db_observe(a->db, persist->group, persist->leader_id, persist->commit_index);
    enum err error = log_db_persist(a->db, persist->group, &persist->persist);
    if (error != OK || persist->persist.reset_index == 0) {
        return error;
    }
    *what = "generation";
    return log_db_set_generation(a->db, persist->group, persist->kv_generation);
}

/* Write all that waits in one transaction. *what: the step that failed; trim_more[i]: more rows of the i-th group are
 * to be trimmed. */
static enum err write_waiting(struct log_actor *a, bool trim_more[GROUPS_MAX], const char **what)
{
    *what = "begin";
    enum err error = log_db_begin(a->db);
    if (error != OK) {
        return error;
    }
    if (a->cluster_id != 0 && a->persist_count > 0) {
        *what = "cluster id";
        error = log_db_set_cluster_id(a->db, a->cluster_id);
        if (error != OK) {
            return error;
        }
    }
    *what = "trim";
    error = write_trims(a, trim_more);
    if (error != OK) {
        return error;
    }
    for (size_t i = 0; i < a->persist_count; i++) {
        error = write_persist(a, a->persists[i], what);
        if (error != OK) {
            return error;
        }
    }
    *what = "commit";
    return log_db_commit(a->db);
}

/* The persists that wait have just been committed. */
static void measure_commit(struct log_actor *a, uint64_t took_us, uint64_t now_us)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < a->persist_count; i++) {
        const struct entries *entries = a->persists[i]->persist.entries;
        bytes += entries != NULL ? entries->bytes : 0;
    }
    a->bytes += bytes;
    a->write_us = took_us - MIN(took_us, bytes / LOG_BYTES_PER_US);
    histogram_add(&a->batch, a->persist_count, HISTOGRAM_COUNTS);
    histogram_add(&a->commit_us, took_us, HISTOGRAM_TIMES);
    recent_count_add(&a->syncs, METRICS_SYNCS_SPAN_US, now_us);
    if (took_us > METRICS_SLOW_SYNC_US) {
        recent_count_add(&a->slow_syncs, METRICS_SYNCS_SPAN_US, now_us);
    }
}

/* False: another process holds the write lock or the disk is full; try again later. */
static bool commit_waiting(struct log_actor *a, uint64_t now_us)
{
    bool trim_more[GROUPS_MAX];
    memset(trim_more, 0, a->groups.count * sizeof(trim_more[0]));
    const char *what = NULL;
    uint64_t begun_us = actor_stopwatch_us();
    enum err error = write_waiting(a, trim_more, &what);
    if (error == ERR_BUSY_FILE || error == ERR_DISK_FULL) {
        bool full = error == ERR_DISK_FULL;
        if (!a->stall_logged) {
            log_event(LOG_WARNING, "log stalled", "reason=\"%s\" waiting=%zu",
                      full ? "the disk is full" : "another process holds a write lock on raft.db", a->persist_count);
            a->stall_logged = true;
        }
        if (full) {
            end_checkpoint(a, log_db_restart_wal(a->db));
        }
        a->retry_at_us = now_us + (full ? LOG_FULL_RETRY_US : LOG_RETRY_US);
        return false;
    }
    if (error != OK) {
        fail(a, error, what);
    }
    if (a->stall_logged) {
        log_event(LOG_NOTICE, "log continues", "waiting=%zu", a->persist_count);
        a->stall_logged = false;
    }
    a->retry_at_us = UINT64_MAX;
    for (size_t i = 0; i < a->groups.count; i++) {
        a->logs[i].trim_pending = trim_more[i];
    }
    if (a->persist_count > 0) {
        a->cluster_id = 0; /* it was written with them */
        measure_commit(a, actor_stopwatch_us() - begun_us, now_us);
    }
    return true;
}

static void answer_durable(struct log_actor *a)
{
    for (size_t i = 0; i < a->persist_count; i++) {
        struct log_persist *done = a->persists[i];
        bool last_of_group = true;
        for (size_t k = i + 1; k < a->persist_count; k++) {
            if (a->persists[k]->group == done->group) {
                last_of_group = false;
                break;
            }
        }
        if (last_of_group) {
            struct raft_durable *durable = MSG_NEW(struct raft_durable, RAFT_DURABLE, NULL);
            durable->group = done->group;
            durable->sequence = done->persist.sequence;
            durable->write_us = a->write_us;
            size_t at = place_of(a, done->group);
            ACTOR_SEND(a->groups.items[at].raft, durable);
            a->logs[at].written_sequence = done->persist.sequence;
            answer_await(a, at);
        }
    }
    for (size_t i = 0; i < a->persist_count; i++) {
        MSG_FREE(a->persists[i]);
    }
    a->persist_count = 0;
}

/* The core asks only for entries that are on disk. So a read need not wait for the next commit, and the core can ask
 * for more during that commit. */
static void answer_reads(struct log_actor *a)
{
    for (size_t i = 0; i < a->read_count; i++) {
        struct log_read *read = a->reads[i];
        struct raft_log_entries *answer = MSG_NEW(struct raft_log_entries, RAFT_LOG_ENTRIES, release_log_entries);
        answer->group = read->group;
        answer->from_index = read->from;
        enum err error = log_db_read(a->db, read->group, read->from, read->to, read->bytes_max, &answer->entries);
        if (error != OK && error != ERR_NOT_FOUND) {
            fail(a, error, "read");
        }
        ACTOR_SEND(raft_of(a, read->group), answer);
        MSG_FREE(a->reads[i]);
    }
    a->read_count = 0;
}

static void give_back(struct log_actor *a, uint64_t now_us)
{
    bool more = false;
    uint64_t begun_us = actor_stopwatch_us();
    enum err error = log_db_give_back(a->db, a->scarce, &more);
    if (error == ERR_BUSY_FILE || error == ERR_DISK_FULL) {
        a->give_back_at_us = now_us + LOG_FULL_RETRY_US;
        return;
    }
    if (error != OK) {
        fail(a, error, "vacuum");
    }
    end_checkpoint(a, log_db_maintain(a->db, false, a->tight));
    uint64_t pause_us = LOG_SLICE_PAUSE_US + pacer_cycle_us(actor_stopwatch_us() - begun_us, LOG_SLICE_PERCENT);
    a->give_back_at_us = more ? now_us + pause_us : UINT64_MAX;
}

/* When entries are deleted although none is appended; UINT64_MAX: none is to be deleted. */
static uint64_t trim_at_us(const struct log_actor *a)
{
    if (!trims(a) || a->renewal != NULL) {
        return UINT64_MAX;
    }
    return a->scarce ? 0 : a->trim_alone_at_us;
}

static void set_deadline(struct log_actor *a)
{
    uint64_t at_us = a->retry_at_us != UINT64_MAX ? a->retry_at_us : trim_at_us(a);
    /* While messages wait for another process's lock, a quiet_at_us in the past would make the actor spin. */
    if (a->wal_dirty && a->persist_count == 0 && a->quiet_at_us < at_us) {
        at_us = a->quiet_at_us;
    }
    if (a->mark_dirty && a->mark_sync_at_us < at_us) {
        at_us = a->mark_sync_at_us;
    }
    if (a->persist_count == 0 && a->give_back_at_us < at_us) {
        at_us = a->give_back_at_us;
    }
    actor_set_deadline(actor_self(), at_us);
}

static void flush(void *self, uint64_t now_us)
{
    struct log_actor *a = self;
    bool stalled = a->retry_at_us != UINT64_MAX && now_us < a->retry_at_us;
    if (a->renewal != NULL) {
        if (!stalled) {
            renew(a, now_us);
        }
        set_deadline(a);
        return;
    }
    if (a->read_count > 0) {
        answer_reads(a);
        actor_wake_receivers();
    }
    bool trimming = trims(a);
    if ((a->persist_count > 0 || trim_at_us(a) <= now_us) && !stalled) {
        if (commit_waiting(a, now_us)) {
            answer_durable(a);
            actor_wake_receivers();
            end_checkpoint(a, log_db_maintain(a->db, false, a->tight));
            if (!a->mark_dirty) {
                a->mark_dirty = true;
                a->mark_sync_at_us = now_us + LOG_MARK_SYNC_US;
            }
            a->wal_dirty = true;
            a->quiet_at_us = now_us + LOG_QUIET_US;
            if (!a->scarce && (trimming || a->give_back_at_us != UINT64_MAX)) {
                a->give_back_at_us = now_us + LOG_QUIET_US; /* a slice would delay the next commit */
            } else if (trimming && a->give_back_at_us == UINT64_MAX) {
                a->give_back_at_us = now_us;
            }
        }
    }
    drop_if_due(a);
    set_deadline(a);
}

/* The runner calls flush next, which continues with a stalled commit or the next slice of trimming. */
static void expired(void *self, uint64_t now_us)
{
    struct log_actor *a = self;
    if (a->retry_at_us <= now_us) {
        a->retry_at_us = UINT64_MAX;
    }
    if (a->mark_dirty && a->mark_sync_at_us <= now_us) {
        enum err error = log_db_sync_mark(a->db);
        if (error != OK) {
            fail(a, error, "mark");
        }
        a->mark_dirty = false;
    }
    if (a->wal_dirty && a->quiet_at_us <= now_us && a->persist_count == 0) {
        end_checkpoint(a, log_db_maintain(a->db, true, a->tight));
        a->wal_dirty = false;
    }
    if (a->give_back_at_us <= now_us && a->persist_count == 0) {
        give_back(a, now_us);
    }
}

static void rest(void *self)
{
    struct log_actor *a = self;
    end_checkpoint(a, log_db_release_idle(a->db));
}

static void stop(void *self, uint64_t now_us)
{
    struct log_actor *a = self;
    a->stopping = true;
    a->retry_at_us = UINT64_MAX;
    for (size_t i = 0; i < a->groups.count; i++) {
        a->logs[i].trim_pending = false;
    }
    flush(a, now_us);
    /* The apply actors stop later, and cannot ask then. */
    for (size_t i = 0; i < a->groups.count; i++) {
        if (a->groups.items[i].apply != NULL) {
            tell_logged(a, i);
        }
    }
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct log_actor *a = self;
    for (size_t i = 0; i < a->persist_count; i++) {
        MSG_FREE(a->persists[i]);
    }
    for (size_t i = 0; i < a->read_count; i++) {
        MSG_FREE(a->reads[i]);
    }
    MSG_FREE(a->renewal);
    MSG_FREE(a->drop);
    mem_free(a->persists);
    mem_free(a->reads);
    log_db_close(&a->db);
    group_links_free(&a->groups);
    mem_free(a);
}

static const struct actor_ops log_actor_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .release_idle = rest,
    .stop = stop,
    .destroy = destroy,
    .wakes_late = true,
};

struct actor *log_actor_create(struct log_db *db, const struct node_actors *actors)
{
    struct log_actor *a = mem_zalloc(sizeof(*a));
    a->db = db;
    a->links = actors;
    a->retry_at_us = UINT64_MAX;
    a->quiet_at_us = UINT64_MAX;
    a->mark_sync_at_us = UINT64_MAX;
    a->give_back_at_us = UINT64_MAX;
    return actor_create(&log_actor_ops, a, "log");
}
