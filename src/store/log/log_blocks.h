/* SPDX-License-Identifier: Apache-2.0 */
/*
 * log_blocks.h: a queue of bytes in the table log_blocks of raft.db. log_entries.h keeps the records of all groups in
 * it.
 *
 * The bytes are cut into numbered blocks. A block is a row that fills one page, and the key of that row is its slot.
 * The slot of a block that is not needed any more gets a new block. So a commit writes only the pages with its bytes.
 * It changes neither the inner pages of the table nor SQLite's list of free pages
 * (docs/decisions/0015-log-in-blocks.md).
 *
 * The position of a byte is the number of its block times LOG_BLOCK_BYTES, plus its place in the block.
 *
 * Invariants
 *  1. The table log_start has the position of the oldest byte that counts. The slots of the blocks before it are free.
 *  2. A slot becomes free only when the transaction that moved the start is committed.
 *  3. The header of a record lies in one block, and each block says where its first header is. So a damaged block hides
 *     only the records that it has a part of.
 *  4. Unless `end` is at the beginning of a block, `tail` is the block that has it.
 *  5. start <= start_to_come <= end, and start <= committed_end <= end. `slots` has the blocks from `start` to `end`.
 *  6. A slot has one block, or is free once. None is above greatest_slot (trap 66).
 *
 * All functions return the errors of db_step.
 */
#ifndef HOLDFAST_STORE_LOG_BLOCKS_H
#define HOLDFAST_STORE_LOG_BLOCKS_H

#include "store/sqlite/db.h"
#include "log_schema.h"

struct log_block {
    uint64_t number;
    uint64_t next_slot; /* the slot of the following block, if a record goes on there; only the view `log` uses it */
    uint64_t first_at;  /* the offset of the first header; LOG_BLOCK_BYTES: there is none */
    uint8_t data[LOG_BLOCK_BYTES];
};

/* Set `db`, and zero the rest: that is the queue of a file that has just got its tables. */
struct log_blocks {
    struct db *db;
    uint64_t start, end;
    uint64_t *slots; /* of the blocks from that of `start` on; 0: the block is missing or damaged */
    size_t slot_count, slot_capacity;
    uint64_t *free_slots; /* the last one is used next */
    size_t free_count, free_capacity;
    uint64_t greatest_slot;
    struct log_block tail;
    bool tail_changed;      /* the tail has bytes that its row does not have yet */
    bool found_damage;      /* log_blocks_load has met a damaged row */
    uint64_t committed_end; /* `end` as of the last commit */
    uint64_t start_to_come; /* `start` after the next commit */
    sqlite3_stmt *read, *write, *remove, *start_write;
};

/* Finds the blocks in the file. If the connection is in a write transaction, damaged rows are deleted.
 * ERR_CORRUPT: log_blocks is broken, or log_start is damaged and the connection is in no write transaction. */
MUST_USE enum err log_blocks_load(struct log_blocks *b);
void log_blocks_free(struct log_blocks *b);
/* Asserts the invariants that need no read of the file. Its time grows with the number of slots. */
void log_blocks_check(const struct log_blocks *b);

/* ERR_CHECKSUM: the block is missing or damaged. */
MUST_USE enum err log_blocks_read(struct log_blocks *b, uint64_t number, struct log_block *out);
/* Whether log_blocks_load has found all blocks with the bytes from position `from` up to `to`. */
bool log_blocks_has(const struct log_blocks *b, uint64_t from, uint64_t to);

/* ---- in a transaction ------------------------------------------------------------------------------ */

/* Appends a record. *position becomes the position of its header. */
MUST_USE enum err log_blocks_append(struct log_blocks *b, struct view header, struct view data, uint64_t *position);
/* Writes a block that the caller has just read and changed. A rollback needs no log_blocks_undo for this. */
MUST_USE enum err log_blocks_rewrite(struct log_blocks *b, const struct log_block *block);
/* The bytes before this position do not count any more. */
MUST_USE enum err log_blocks_set_start(struct log_blocks *b, uint64_t position);
/* Writes the tail if it has changed. Call it before COMMIT. */
MUST_USE enum err log_blocks_flush(struct log_blocks *b);
/* Call one of these after the transaction. */
void log_blocks_committed(struct log_blocks *b);
void log_blocks_undo(struct log_blocks *b);

/* Deletes the rows of the `count` free slots that were used least recently, in a transaction of its own. */
MUST_USE enum err log_blocks_delete_free(struct log_blocks *b, size_t count);

#endif
