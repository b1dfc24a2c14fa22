/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_entries.h: where the entries of all groups are in raft.db.
 *
 * Before LOG_FORMAT_BLOCKS each entry is a row. From that format on, new entries are records in one queue for all
 * groups (log_blocks.h). Most of them are trimmed within seconds. The few entries of a quiet group would then keep all
 * later blocks in use, so they become rows.
 *
 * Invariants
 *  1. A record is an entry of the log if it lies at or after the start of the queue, is not erased, and comes after the
 *     trimmed_index of its group in hard_state. So trimming changes no block.
 *  2. Each entry is either a row or such a record. The rows of a group come first, and its records follow in the order
 *     of the log.
 *  3. `runs` covers all records whose blocks are whole, in the order of the queue. They begin between its start and its
 *     end.
 *  4. needed_bytes is the size of the runs that are `needed`.
 *  5. A record leaves the queue only if it is trimmed or erased, or has become a row in the same transaction (trap 67).
 *
 * All functions return the errors of db_step, and ERR_CHECKSUM for a block that was damaged after log_entries_load.
 */
#ifndef HOLDFAST_STORE_LOG_ENTRIES_H
#define HOLDFAST_STORE_LOG_ENTRIES_H

#include "log_blocks.h"
#include "log_record.h"

/* Adjacent records of one group whose headers are in one block. */
struct log_run {
    uint64_t position;
    uint64_t greatest_id;
    uint32_t size;
    /* whether it seems to have untrimmed entries; this guess only decides when the run leaves the queue */
    bool needed;
};

/* Set `blocks.db`, and zero the rest. */
struct log_entries {
    struct log_blocks blocks;
    struct log_run *runs;
    size_t run_count, run_capacity;
    uint64_t needed_bytes; /* of the runs that are `needed` */
    struct log_row_statements {
        sqlite3_stmt *insert, *remove, *read;
    } rows[2]; /* the table has another name from LOG_FORMAT_BLOCKS on */
    sqlite3_stmt *trimmed_read;
};

/* Call it once, after the file is opened. In a write transaction, it erases the records that have lost a block.
 * Errors as log_blocks_load. */
MUST_USE enum err log_entries_load(struct log_entries *l);
void log_entries_free(struct log_entries *l);
/* Asserts the invariants of runs and blocks that need no read of the file. Debug builds and the simulator call it after
 * each transaction. */
void log_entries_check(const struct log_entries *l);

/* Is called with each entry, which it borrows. `position` is where the record ends, and 0 for a row. `sound` says that
 * the checksum is right. Returning false ends the reading. */
typedef bool log_entry_visit(void *context, const struct entry *e, uint64_t position, bool sound);
/* Visits the entries of a group from this index on, which must not be trimmed. In a damaged file they may have gaps or
 * come twice. */
MUST_USE enum err log_entries_read(struct log_entries *l, uint32_t group, uint64_t from, log_entry_visit *visit,
                                   void *context);

/* ---- in a transaction ------------------------------------------------------------------------------ */

/* Deletes the rows of a group up to this index. *rows: how many. Afterwards the caller raises trimmed_index. */
MUST_USE enum err log_entries_trim(struct log_entries *l, uint32_t group, uint64_t through, uint64_t *rows);
/* Removes the entries of a group from this index on, and all its records from this position on. */
MUST_USE enum err log_entries_cut(struct log_entries *l, uint32_t group, uint64_t from, uint64_t position);

/* A transaction that appends must end with log_entries_commit or log_entries_undo. */
MUST_USE enum err log_entries_append(struct log_entries *l, uint32_t group, const struct entry *e);
/*
 * Removes a limited number of the oldest records from the queue, and commits. Those that are still entries become rows.
 * Call it after hard_state is written.
 */
MUST_USE enum err log_entries_commit(struct log_entries *l);
/* Call it after a rollback. */
void log_entries_undo(struct log_entries *l);
/* Whether log_entries_commit would find records that should leave the queue. */
bool log_entries_can_shrink(const struct log_entries *l);

#endif
