/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_recover.c: reads one group at start. It compares the log with what the node had acknowledged (trap 22), and
 * repairs it. The *mark* is the file raft.mark (raft_mark.h). A *persist* is one numbered write of a group's Raft
 * state.
 *
 * Any of the following counts as damage:
 *   - a failed sync, or commits lost after a spoiled WAL frame (both found before the file was opened)
 *   - raft.mark records a later persist, the same persist with other content, or a term or vote that the file lacks, or
 *     it cannot be read
 *   - an entry is missing, its checksum fails, or its term is lower than that of the entry before
 *   - the log is not as long as the hard state says
 *   - the KV table holds an entry that the log does not, or one of another term
 *   - the KV table ends before the log begins, and other members can supply both
 *   - raft.db is missing or empty although the KV table belongs to a cluster, or raft.mark was missing
 *
 * A damaged group keeps the greatest known term, and the vote that the mark has for it. It sets the durable
 * may-not-vote flag, so the node neither votes nor campaigns until it has caught up.
 *
 * The log is cut at the first bad entry. Entries at or below the KV table's applied_index are not needed any more. If
 * the bad entry is one of those, the log starts after applied_index instead, as it does after a snapshot.
 *
 * Invariants at return: the log table, the hard_state row and the mark agree, durably.
 */
#include "log_state.h"

#include "log_schema.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define LOG_BEGUN_SEQUENCE 1 /* of the persist that begins a new group */

struct recovery {
    struct log_db *db;
    const struct kv_meta *kv;
    struct kv_meta *stand_in; /* replaces the kv_meta of a damaged table; `kv` then points to it */
    struct log_group group;
    bool known;          /* the file has a hard_state row for the group */
    bool led_by_another; /* another member was the leader when the row was written */
    struct raft_mark_slot mark;
    enum raft_mark_state mark_state;
    uint64_t expected_index; /* the log ended at this index or later */
    bool differs;            /* two sources contradict each other about the same entries */
    size_t finding_count;
    bool spoiled; /* raft.db itself is wrong, so a copy is kept before the repair */
    bool damaged;
    char damage_text[DAMAGE_TEXT_MAX];

    /* The entries read so far: */
    struct raft_term_run *runs;
    size_t run_count, run_capacity;
    uint64_t last_index, last_term;
    uint64_t last_position;     /* where the last entry ends, as log_entry_visit gets it */
    uint64_t bad_index;         /* the first entry that cannot be used; 0: none */
    struct bytes configuration; /* data of the newest CONFIG entry */
    uint64_t configuration_index;
    bool other_generation; /* the KV table has another generation than the recorded one */
};

/* Records damage. Only the first finding is reported. */
static void PRINTF_LIKE(2, 3) damage(struct recovery *r, const char *format, ...)
{
    if (!r->damaged) {
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(r->damage_text, sizeof(r->damage_text), format, arguments);
        va_end(arguments);
    }
    r->damaged = true;
    r->finding_count++;
}

static enum err read_state(struct recovery *r)
{
    sqlite3_stmt *s = r->db->state_read;
    struct log_group *g = &r->group;
    db_bind_u64(s, 1, g->group);
    enum err error = db_step(&r->db->db, s, &r->known);
    if (error == OK && r->known) {
        g->current_term = db_column_u64(s, 0);
        g->voted_for = db_column_u64(s, 1);
        g->persist_sequence = db_column_u64(s, 2);
        uint64_t doubt = db_column_u64(s, 3);
        g->may_not_vote = doubt != LOG_DOUBT_NONE;
        g->lost_entries = doubt != LOG_DOUBT_NONE && doubt != LOG_DOUBT_OTHER;
        g->trimmed_index = db_column_u64(s, 4);
        g->trimmed_term = db_column_u64(s, 5);
        g->last_log_index = db_column_u64(s, 6);
        g->last_log_term = db_column_u64(s, 7);
        uint64_t leader = db_column_u64(s, 8);
        r->led_by_another = leader != 0 && leader != r->db->identity.member_id;
        g->leader = 0; /* the leader that the previous run observed is unknown now */
        g->commit_index = db_column_u64(s, 9);
    }
    db_done(s);
    return error;
}

/* ---- entries ----------------------------------------------------------------------------------- */

static void forget_entries(struct recovery *r, uint64_t start_index, uint64_t start_term)
{
    r->run_count = 0;
    r->last_index = start_index;
    r->last_term = start_term;
    r->last_position = r->bad_index = 0;
    bytes_free(&r->configuration);
    r->configuration_index = 0;
}

static void take_entry(struct recovery *r, const struct entry *e)
{
    if (r->run_count == 0 || r->runs[r->run_count - 1].term != e->term) {
        ARRAY_RESERVE(r->runs, r->run_capacity, r->run_count + 1);
        r->runs[r->run_count++] = (struct raft_term_run){.first_index = e->index, .term = e->term};
    }
    if (e->type == ENTRY_CONFIG) {
        bytes_free(&r->configuration);
        r->configuration = bytes_copy(e->data);
        r->configuration_index = e->index;
    }
    r->last_index = e->index;
    r->last_term = e->term;
}

static bool check_entry(void *context, const struct entry *e, uint64_t position, bool sound)
{
    struct recovery *r = context;
    if (e->index != r->last_index + 1) {
        damage(r, "entry %" PRIu64 " is missing", r->last_index + 1);
    } else if (!sound) {
        damage(r, "the checksum of entry %" PRIu64 " fails", e->index);
    } else if (e->term < r->last_term) {
        damage(r, "entry %" PRIu64 " has a lower term than the one before", e->index);
    } else if (e->index > r->group.last_log_index) {
        damage(r, "entry %" PRIu64 " lies beyond the log's end", e->index);
    } else {
        take_entry(r, e);
        r->last_position = position;
        return true;
    }
    r->bad_index = r->last_index + 1;
    return false;
}

/* Reads the entries after the start entry, up to the first one that cannot be used. */
static enum err read_entries(struct recovery *r, uint64_t start_index, uint64_t start_term)
{
    forget_entries(r, start_index, start_term);
    return log_entries_read(&r->db->entries, r->group.group, start_index + 1, check_entry, r);
}

static uint64_t term_of(const struct recovery *r, uint64_t index)
{
    uint64_t term = 0;
    for (size_t i = 0; i < r->run_count && r->runs[i].first_index <= index; i++) {
        term = r->runs[i].term;
    }
    return term;
}

/* Finds out which entries can be used. Sets the group's start; last_index is the end. */
static enum err settle_entries(struct recovery *r)
{
    struct log_group *g = &r->group;
    const struct kv_meta *kv = r->kv;
    enum err error = read_entries(r, g->trimmed_index, g->trimmed_term);
    if (error == OK && r->bad_index != 0 && r->bad_index <= kv->applied_index) {
        error = read_entries(r, kv->applied_index, kv->applied_term);
        g->trimmed_index = kv->applied_index;
        g->trimmed_term = kv->applied_term;
    }
    if (error != OK || kv->applied_index == 0) {
        return error;
    }
    bool conflict = false;
    if (kv->applied_index > r->last_index) {
        damage(r, "kv.db holds entry %" PRIu64 ", the log ends at %" PRIu64, kv->applied_index, r->last_index);
        conflict = true;
    } else {
        uint64_t term = kv->applied_index == g->trimmed_index ? g->trimmed_term : term_of(r, kv->applied_index);
        if (term != kv->applied_term) {
            damage(r, "entry %" PRIu64 " is of term %" PRIu64 " in the log and %" PRIu64 " in kv.db", kv->applied_index,
                   term, kv->applied_term);
            r->differs = true;
            conflict = true;
        }
    }
    if (conflict) {
        g->trimmed_index = kv->applied_index;
        g->trimmed_term = kv->applied_term;
        forget_entries(r, kv->applied_index, kv->applied_term);
    }
    return OK;
}

/* ---- the mark ---------------------------------------------------------------------------------- */

/*
 * Whether raft.db lacks a term or vote that the mark has. That is damage even if the mark is older than the file,
 * because a term never falls, and a vote stays for its term.
 */
static bool lacks_promise(const struct log_group *g, const struct raft_mark_slot *m)
{
    if (m->current_term != g->current_term) {
        return m->current_term > g->current_term;
    }
    return m->voted_for != 0 && m->voted_for != g->voted_for;
}

static void compare_mark(struct recovery *r)
{
    struct log_group *g = &r->group;
    const struct raft_mark_slot *m = &r->mark;
    if (r->mark_state == RAFT_MARK_SPOILED) {
        damage(r, "raft.mark cannot be read");
        return;
    }
    if (r->mark_state == RAFT_MARK_FOUND && m->persist_sequence < g->persist_sequence && lacks_promise(g, m)) {
        damage(r, "raft.db lacks the vote of term %" PRIu64 " that raft.mark has", m->current_term);
    }
    if (r->mark_state == RAFT_MARK_NONE || m->persist_sequence < g->persist_sequence) {
        return;
    }
    if (m->persist_sequence > g->persist_sequence) {
        damage(r, "raft.db is at persist %" PRIu64 ", raft.mark at %" PRIu64 ": acknowledged transactions are missing",
               g->persist_sequence, m->persist_sequence);
    } else if (m->current_term != g->current_term || m->voted_for != g->voted_for ||
               m->last_log_index != g->last_log_index || m->last_log_term != g->last_log_term ||
               (m->may_not_vote && !g->may_not_vote)) {
        damage(r, "raft.db and raft.mark differ at persist %" PRIu64, g->persist_sequence);
        r->differs = true;
        /* Only the mark has a checksum. A wrong term of any size would spread to the other members. */
        g->current_term = m->current_term;
        g->voted_for = m->voted_for;
    }
}

/* Takes the greatest known term, and the mark's vote for it, which is the newest vote that the node may have given. */
static void take_greater_term(struct recovery *r)
{
    struct log_group *g = &r->group;
    if (r->last_term > g->current_term) { /* where raft.db is gone, the KV table has the term */
        g->current_term = r->last_term;
        g->voted_for = 0;
    }
    if (r->mark_state != RAFT_MARK_FOUND || r->mark.current_term < g->current_term) {
        return;
    }
    if (r->mark.current_term > g->current_term || r->mark.voted_for != 0) {
        g->voted_for = r->mark.voted_for;
    }
    g->current_term = r->mark.current_term;
}

/* ---- making file and mark agree ---------------------------------------------------------------- */

static enum err delete_outside(struct recovery *r)
{
    const struct log_group *g = &r->group;
    uint64_t rows = 0;
    enum err error = log_entries_trim(&r->db->entries, g->group, g->trimmed_index, &rows);
    if (error == OK && r->last_index < LOG_INDEX_MAX) {
        error = log_entries_cut(&r->db->entries, g->group, r->last_index + 1, r->last_position);
    }
    return error;
}

static enum err write_repaired_rows(struct recovery *r)
{
    if (r->damaged) {
        enum err error = delete_outside(r);
        if (error != OK) {
            return error;
        }
    }
    enum err error = log_db_set_generation(r->db, r->group.group, r->kv->generation);
    if (error != OK) {
        return error;
    }
    error = log_group_write(r->db, &r->group);
    if (error != OK) {
        return error;
    }
    return log_follow_level(r->db, r->kv->configuration.feature_level);
}

static enum err write_repaired(struct recovery *r)
{
    enum err error = db_begin(&r->db->db);
    if (error != OK) {
        return error;
    }
    return db_end(&r->db->db, write_repaired_rows(r));
}

static enum err repair(struct recovery *r)
{
    struct log_group *g = &r->group;
    enum err error = OK;
    if (r->spoiled) {
        log_keep_copy(r->db);
    }
    if (r->damaged) {
        take_greater_term(r);
        g->may_not_vote = true;
        g->lost_entries = g->lost_entries || r->db->lost_commits || r->differs || r->last_index < r->expected_index;
        if (r->mark_state == RAFT_MARK_FOUND && r->mark.persist_sequence > g->persist_sequence) {
            g->persist_sequence = r->mark.persist_sequence;
        }
        /* Use a new persist number, so that a loss of this transaction would be noticed too. */
        g->persist_sequence++;
    }
    g->last_log_index = r->last_index;
    g->last_log_term = r->last_term;
    bool older_format = r->db->db.format < DB_FORMAT_0_1 + (int)r->kv->configuration.feature_level;
    if (r->damaged || !r->known || r->other_generation || older_format) {
        error = write_repaired(r);
    }
    bool marked = r->mark_state == RAFT_MARK_FOUND && r->mark.persist_sequence == g->persist_sequence;
    if (marked) {
        g->marked = r->mark;
    } else if (error == OK && g->persist_sequence > 0) {
        error = log_group_mark(r->db, g);
        if (error == OK) {
            error = raft_mark_sync(r->db->mark);
        }
    }
    return error;
}

/*
 * Like log_db_note, except that a full disk is not final for a group other than 0. Such groups begin and end while the
 * node runs, and the caller repeats the step.
 */
static enum err note_step(struct log_db *db, uint32_t group, enum err error)
{
    return error == ERR_DISK_FULL && group != 0 ? error : log_db_note(db, error);
}

/* ---- a new group ------------------------------------------------------------------------------- */

enum err log_db_knows_group(struct log_db *db, uint32_t group, bool *out)
{
    struct recovery r = {.db = db, .group = {.group = group}};
    enum err error = db->db.failed ? ERR_IO : read_state(&r);
    if (error == OK) {
        error = raft_mark_load(db->mark, db->identity.member_id, group, &r.mark_state, &r.mark);
    }
    *out = r.known || r.mark_state != RAFT_MARK_NONE;
    return log_db_note(db, error);
}

enum err log_db_begin_group(struct log_db *db, uint32_t group, const struct kv_meta *kv)
{
    ASSERT(group != 0); /* group 0 begins with the first configuration, as entry 1 */
    ASSERT(group < RAFT_MARK_GROUPS_MAX);
    bool known = false;
    struct recovery r = {.db = db, .kv = kv, .group = {.group = group}};
    enum err error = log_db_knows_group(db, group, &known);
    if (error != OK || known || kv->applied_index != 1) {
        return error;
    }
    struct log_group *g = &r.group;
    g->current_term = g->trimmed_term = g->last_log_term = kv->applied_term;
    g->trimmed_index = g->last_log_index = kv->applied_index;
    g->persist_sequence = LOG_BEGUN_SEQUENCE;
    return note_step(db, group, write_repaired(&r));
}

/* ---- a replica that ends ----------------------------------------------------------------------- */

/* A dropped group has a row in hard_state, but no entries and no row in the table `groups`. */
enum err log_db_was_dropped(struct log_db *db, uint32_t group, bool *out)
{
    struct recovery r = {.db = db, .group = {.group = group}};
    bool has_table = false;
    enum err error = db->db.failed ? ERR_IO : read_state(&r);
    if (error == OK) {
        db_bind_u64(db->generation_read, 1, group);
        error = db_step(&db->db, db->generation_read, &has_table);
        db_done(db->generation_read);
    }
    *out = r.known && !has_table;
    if (error == OK && *out && r.group.last_log_index != 0) { /* the caller would remove the table (trap 65) */
        error = db_damaged(&db->db, "group %" PRIu32 " has entries, but no row in the table groups", group);
    }
    return log_db_note(db, error);
}

static enum err write_dropped_rows(struct log_db *db, const struct log_group *g)
{
    char forget_table[64];
    (void)snprintf(forget_table, sizeof(forget_table), "DELETE FROM groups WHERE group_id = %" PRIu32, g->group);
    enum err error = log_entries_cut(&db->entries, g->group, 0, 0);
    if (error != OK) {
        return error;
    }
    error = db_execute(&db->db, forget_table);
    if (error != OK) {
        return error;
    }
    return log_group_write(db, g);
}

/* Writes raft.db and then the mark, both durably. */
static enum err write_dropped(struct log_db *db, struct log_group *g)
{
    enum err error = db_begin(&db->db);
    if (error != OK) {
        return error;
    }
    error = db_end(&db->db, write_dropped_rows(db, g));
    if (error != OK) {
        return error;
    }
    error = log_group_mark(db, g);
    if (error != OK) {
        return error;
    }
    return raft_mark_sync(db->mark);
}

enum err log_db_drop_group(struct log_db *db, uint32_t group)
{
    ASSERT(group != 0);
    struct recovery r = {.db = db, .group = {.group = group}};
    struct log_group *open = log_group_find(db, group);
    if (open != NULL) {
        *open = db->groups[--db->group_count];
    }
    enum err error = db->db.failed ? ERR_IO : read_state(&r);
    if (error == OK) {
        error = raft_mark_load(db->mark, db->identity.member_id, group, &r.mark_state, &r.mark);
    }
    take_greater_term(&r);
    uint64_t sequence = MAX(r.mark.persist_sequence, r.group.persist_sequence);
    struct log_group dropped = {.group = group,
                                .current_term = r.group.current_term,
                                .voted_for = r.group.voted_for,
                                .persist_sequence = sequence + 1,
                                .may_not_vote = true,
                                .lost_entries = true};
    if (error == OK) {
        error = write_dropped(db, &dropped);
    }
    return note_step(db, group, error);
}

/* ---- the whole --------------------------------------------------------------------------------- */

static enum err find_configuration(const struct recovery *r, struct log_recovered *out)
{
    if (r->configuration_index != 0) {
        out->configuration_index = r->configuration_index;
        return configuration_decode(bytes_view(&r->configuration), &out->configuration);
    }
    if (r->kv->configuration.count > 0) {
        out->configuration = r->kv->configuration;
        out->configuration_index = r->kv->applied_index;
    }
    return OK;
}

static void fill(struct recovery *r, struct log_recovered *out)
{
    const struct log_group *g = &r->group;
    out->current_term = g->current_term;
    out->voted_for = g->voted_for;
    out->trimmed_index = g->trimmed_index;
    out->trimmed_term = g->trimmed_term;
    out->applied_index = r->kv->applied_index;
    out->last_log_index = g->last_log_index;
    out->last_log_term = g->last_log_term;
    out->term_runs = r->runs;
    out->term_run_count = r->run_count;
    r->runs = NULL;
    out->persist_sequence = g->persist_sequence;
    out->damaged = r->damaged;
    memcpy(out->damage_text, r->damage_text, sizeof(out->damage_text));
    out->may_not_vote = g->may_not_vote;
    out->lost_entries = g->lost_entries;
    out->observed_commit_index = g->commit_index;
}

/* *apart: the KV table ends before the log begins. If there are other members, the node gets table and log from them.
 * Otherwise this is an error, and the log is kept until the operator puts the right table back. */
static enum err compare_table(struct recovery *r, bool *apart)
{
    const struct log_group *g = &r->group;
    *apart = r->kv->applied_index < g->trimmed_index;
    if (!*apart) {
        return OK;
    }
    bool others = r->db->has_others || r->kv->configuration.count > 1 || r->led_by_another;
    if (others) {
        damage(r, "kv.db ends at entry %" PRIu64 ", the log begins after %" PRIu64, r->kv->applied_index,
               g->trimmed_index);
        return OK;
    }
    log_event(LOG_ERROR, "log entries are missing", "kv_applied_index=%" PRIu64 " log_starts_after=%" PRIu64,
              r->kv->applied_index, g->trimmed_index);
    return ERR_TOO_FAR_BEHIND;
}

/*
 * Whether the group was created after raft.db was opened, so that damage found at opening does not concern it. Had it
 * existed then, it would have may_not_vote set.
 */
static bool was_begun(const struct recovery *r)
{
    const struct log_group *g = &r->group;
    return r->known && g->persist_sequence == LOG_BEGUN_SEQUENCE && r->mark_state == RAFT_MARK_NONE && !g->may_not_vote;
}

static enum err read_all(struct recovery *r)
{
    struct log_group *g = &r->group;
    bool restored = false;
    bool apart = false;
    enum err error = read_state(r);
    if (r->stand_in != NULL) {
        r->stand_in->applied_index = g->trimmed_index;
        r->stand_in->applied_term = g->trimmed_term;
    }
    bool begun_behind_table = r->known && g->last_log_term > g->current_term;
    if (error != OK) {
        return error;
    }
    if (!r->known || begun_behind_table) {
        error = log_identity_restore(r->db, g->group, r->kv, !begun_behind_table, &restored);
        if (error != OK) {
            return error;
        }
    }
    error = raft_mark_load(r->db->mark, r->db->identity.member_id, g->group, &r->mark_state, &r->mark);
    if (error != OK) {
        return error;
    }
    error = compare_table(r, &apart);
    if (error != OK) {
        return error;
    }
    if (restored) {
        damage(r, "raft.db is gone or empty");
    }
    /*
     * holdfast 0.1 wrote a log with a term above current_term after it had lost raft.db, and then failed at each start.
     */
    if (begun_behind_table) {
        damage(r, "the log is of term %" PRIu64 ", the node of term %" PRIu64, g->last_log_term, g->current_term);
    }
    if (r->db->damage_text[0] != '\0' && !was_begun(r)) {
        damage(r, "%s", r->db->damage_text);
    }
    size_t other_findings = r->finding_count;
    compare_mark(r);
    uint64_t end_index = g->last_log_index;
    uint64_t end_term = g->last_log_term;
    bool mark_is_newer = r->mark_state == RAFT_MARK_FOUND && r->mark.persist_sequence > g->persist_sequence;
    r->expected_index = mark_is_newer ? r->mark.last_log_index : end_index;
    if (apart) {
        g->trimmed_index = r->kv->applied_index;
        g->trimmed_term = r->kv->applied_term;
        forget_entries(r, g->trimmed_index, g->trimmed_term);
        return OK;
    }
    error = settle_entries(r);
    if (error == OK && (r->last_index != end_index || r->last_term != end_term)) {
        damage(r, "the log ends at entry %" PRIu64 ", it should end at %" PRIu64, r->last_index, end_index);
    }
    r->spoiled = r->known && r->finding_count > other_findings;
    return error;
}

static enum err read_and_repair(struct recovery *r, struct log_recovered *found)
{
    struct log_db *db = r->db;
    uint32_t group = r->group.group;
    uint64_t generation = 0;
    bool dropped = false;
    enum err error = log_db_generation(db, group, &generation);
    if (error != OK) {
        return error;
    }
    if (group != 0) {
        error = log_db_was_dropped(db, group, &dropped);
        if (error != OK) {
            return error;
        }
    }
    r->other_generation = dropped || generation != r->kv->generation;
    /* A table of another cluster must be refused before anything is changed. */
    error = log_identity_check_table(db, group, r->kv);
    if (error != OK) {
        return error;
    }
    if (group != 0) { /* the slots of group 0 were reserved when the mark was created */
        error = raft_mark_reserve(db->mark, group);
        if (error != OK) {
            return error;
        }
    }
    error = read_all(r);
    if (error != OK) {
        return error;
    }
    if (group == 0) { /* the seal must be there before the file gets a newer format */
        error = log_seal(db);
        if (error != OK) {
            return error;
        }
    }
    error = repair(r);
    if (error != OK) {
        return error;
    }
    return find_configuration(r, found);
}

enum err log_db_recover(struct log_db *db, uint32_t group, const struct kv_meta *kv, struct log_recovered *out)
{
    ASSERT(group < RAFT_MARK_GROUPS_MAX);
    ASSERT(log_group_find(db, group) == NULL);
    if (db->db.failed) {
        return ERR_IO;
    }
    struct recovery r = {.db = db, .kv = kv};
    struct log_recovered found = {0};
    if (kv->damaged) {
        r.kv = r.stand_in = mem_dup(kv, sizeof(*kv));
    }
    r.group.group = group;
    enum err error = read_and_repair(&r, &found);
    if (error == OK) {
        ARRAY_RESERVE(db->groups, db->group_capacity, db->group_count + 1);
        db->groups[db->group_count++] = r.group;
        fill(&r, &found);
        *out = found;
        if (r.damaged) {
            log_event(LOG_WARNING, "log damaged",
                      "group=%" PRIu32 " found=\"%s\" term=%" PRIu64 " last_log_index=%" PRIu64
                      " next=\"this node does not vote until it has caught up\"",
                      group, r.damage_text, out->current_term, out->last_log_index);
        }
    }
    bytes_free(&r.configuration);
    mem_free(r.runs);
    mem_free(r.stand_in);
    return note_step(db, group, error);
}

void log_recovered_free(struct log_recovered *r)
{
    mem_free(r->term_runs);
    memset(r, 0, sizeof(*r));
}
