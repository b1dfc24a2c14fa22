/* SPDX-License-Identifier: Apache-2.0 */
/* log_blocks.c: see log_blocks.h. */
#include "log_blocks.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>

#define SELECT_BLOCKS "SELECT slot, number, next_slot, first_at, checksum, data FROM log_blocks"
enum block_column { BLOCK_SLOT, BLOCK_NUMBER, BLOCK_NEXT_SLOT, BLOCK_FIRST_AT, BLOCK_CHECKSUM, BLOCK_DATA };

#define BLOCKS_MAX (UINT64_C(1) << 28) /* between the start and the end of the queue: a terabyte */

/* The number of blocks that have bytes before this position. */
static uint64_t blocks_before(uint64_t position)
{
    return (position + LOG_BLOCK_BYTES - 1) / LOG_BLOCK_BYTES;
}

static uint64_t slot_of(const struct log_blocks *b, uint64_t number)
{
    uint64_t at = number - b->start / LOG_BLOCK_BYTES;
    return at < b->slot_count ? b->slots[at] : 0;
}

static void add_slot(struct log_blocks *b, uint64_t slot)
{
    ARRAY_RESERVE(b->slots, b->slot_capacity, b->slot_count + 1);
    b->slots[b->slot_count++] = slot;
}

static void free_slot(struct log_blocks *b, uint64_t slot)
{
    if (slot != 0) {
        ARRAY_RESERVE(b->free_slots, b->free_capacity, b->free_count + 1);
        b->free_slots[b->free_count++] = slot;
    }
}

/* The next record goes into a new block. */
static void close_tail(struct log_blocks *b)
{
    ASSERT(!b->tail_changed);
    b->end = blocks_before(b->end) * LOG_BLOCK_BYTES;
}

/* ---- invariants ------------------------------------------------------------------------------------ */

static bool slots_are_distinct(const struct log_blocks *b)
{
    size_t count = b->slot_count + b->free_count;
    uint64_t *all = mem_alloc(count * sizeof(*all));
    for (size_t i = 0; i < count; i++) {
        all[i] = i < b->slot_count ? b->slots[i] : b->free_slots[i - b->slot_count];
        ASSERT(all[i] <= b->greatest_slot);
        ASSERT(all[i] != 0 || i < b->slot_count);
    }
    qsort(all, count, sizeof(*all), db_compare_u64);
    bool distinct = true;
    for (size_t i = 1; i < count; i++) {
        distinct = distinct && (all[i] == 0 || all[i] != all[i - 1]);
    }
    mem_free(all);
    return distinct;
}

void log_blocks_check(const struct log_blocks *b)
{
    ASSERT(b->start <= b->start_to_come && b->start_to_come <= b->end);
    ASSERT(b->start <= b->committed_end && b->committed_end <= b->end);
    ASSERT(b->start / LOG_BLOCK_BYTES + b->slot_count == blocks_before(b->end));
    if (b->end % LOG_BLOCK_BYTES != 0) {
        ASSERT(b->tail.number == b->end / LOG_BLOCK_BYTES);
        ASSERT(slot_of(b, b->tail.number) != 0);
    }
    ASSERT(slots_are_distinct(b));
}

/* ---- rows ------------------------------------------------------------------------------------------ */

/* The checksum is a signed number, because SQLite then stores it in four bytes. */
static int32_t checksum_of(const struct log_block *block)
{
    const uint64_t words[] = {htole64(block->number), htole64(block->next_slot), htole64(block->first_at),
                              htole64(checksum64(view_of(block->data, LOG_BLOCK_BYTES)))};
    return (int32_t)checksum32(view_of(words, sizeof(words)));
}

/* False: the row is damaged. */
static bool take_row(sqlite3_stmt *s, struct log_block *out)
{
    struct view data = db_column_view(s, BLOCK_DATA);
    if (data.size != LOG_BLOCK_BYTES) {
        return false;
    }
    out->number = db_column_u64(s, BLOCK_NUMBER);
    out->next_slot = db_column_u64(s, BLOCK_NEXT_SLOT);
    out->first_at = db_column_u64(s, BLOCK_FIRST_AT);
    memcpy(out->data, data.data, LOG_BLOCK_BYTES);
    return sqlite3_column_int64(s, BLOCK_CHECKSUM) == checksum_of(out);
}

static enum err write_row(struct log_blocks *b, const struct log_block *block)
{
    ASSERT(b->db->in_transaction);
    ASSERT(slot_of(b, block->number) != 0);
    ASSERT(block->first_at <= LOG_BLOCK_BYTES);
    enum err error = db_prepare_once(b->db, "REPLACE INTO log_blocks VALUES(?, ?, ?, ?, ?, ?)", &b->write);
    if (error != OK) {
        return error;
    }
    db_bind_u64(b->write, BLOCK_SLOT + 1, slot_of(b, block->number));
    db_bind_u64(b->write, BLOCK_NUMBER + 1, block->number);
    db_bind_u64(b->write, BLOCK_NEXT_SLOT + 1, block->next_slot);
    db_bind_u64(b->write, BLOCK_FIRST_AT + 1, block->first_at);
    db_bind_i64(b->write, BLOCK_CHECKSUM + 1, checksum_of(block));
    db_bind_blob(b->write, BLOCK_DATA + 1, view_of(block->data, LOG_BLOCK_BYTES));
    return db_run(b->db, b->write);
}

static enum err delete_row(struct log_blocks *b, uint64_t slot)
{
    enum err error = db_prepare_once(b->db, "DELETE FROM log_blocks WHERE slot = ?", &b->remove);
    if (error != OK) {
        return error;
    }
    db_bind_u64(b->remove, 1, slot);
    return db_run(b->db, b->remove);
}

/* ---- reading --------------------------------------------------------------------------------------- */

static enum err load_row(struct log_blocks *b, sqlite3_stmt *s)
{
    struct log_block block;
    uint64_t slot = db_column_u64(s, BLOCK_SLOT);
    uint64_t first = b->start / LOG_BLOCK_BYTES;
    if (slot <= b->greatest_slot) {
        return db_damaged(b->db, "the rows of log_blocks are out of order");
    }
    b->greatest_slot = slot;
    if (db_column_u64(s, BLOCK_NUMBER) < first) {
        free_slot(b, slot);
        return OK;
    }
    if (!take_row(s, &block) || block.number - first >= BLOCKS_MAX || slot_of(b, block.number) != 0) {
        b->found_damage = true;
        return b->db->in_transaction ? delete_row(b, slot) : OK;
    }
    while (b->slot_count <= block.number - first) {
        add_slot(b, 0);
    }
    b->slots[block.number - first] = slot;
    return OK;
}

enum err log_blocks_load(struct log_blocks *b)
{
    sqlite3_stmt *all = NULL;
    int64_t start = 0;
    bool row = false;
    enum err error =
        db_number(b->db, "SELECT coalesce(max(position), -1) FROM log_start WHERE inverted = ~position", &start);
    b->found_damage = start < 0;
    if (error == OK && start < 0 && b->db->in_transaction) {
        /* Free blocks cannot be told from the others, so all are lost. */
        return db_execute(b->db, "DELETE FROM log_blocks; DELETE FROM log_start; " LOG_START_ROW);
    }
    if (error != OK || start < 0) {
        return error != OK ? error : db_damaged(b->db, "the table log_start is damaged");
    }
    b->start = b->start_to_come = (uint64_t)start;
    if (b->start % LOG_BLOCK_BYTES != 0) {
        add_slot(b, 0); /* the end is behind this block, also if the block is missing */
    }
    error = db_prepare(b->db, SELECT_BLOCKS, &all);
    while (error == OK && (error = db_step(b->db, all, &row)) == OK && row) {
        error = load_row(b, all);
    }
    db_done(all);
    b->end = b->committed_end = (b->start / LOG_BLOCK_BYTES + b->slot_count) * LOG_BLOCK_BYTES;
    return error;
}

void log_blocks_free(struct log_blocks *b)
{
    mem_free(b->slots);
    mem_free(b->free_slots);
}

bool log_blocks_has(const struct log_blocks *b, uint64_t from, uint64_t to)
{
    for (uint64_t number = from / LOG_BLOCK_BYTES; number < blocks_before(to); number++) {
        if (slot_of(b, number) == 0) {
            return false;
        }
    }
    return true;
}

enum err log_blocks_read(struct log_blocks *b, uint64_t number, struct log_block *out)
{
    bool row = false;
    enum err error = log_blocks_flush(b);
    if (error != OK) {
        return error;
    }
    error = db_prepare_once(b->db, SELECT_BLOCKS " WHERE slot = ?", &b->read);
    if (error != OK) {
        return error;
    }
    db_bind_u64(b->read, 1, slot_of(b, number));
    error = db_step(b->db, b->read, &row);
    if (error == OK && !(row && take_row(b->read, out) && out->number == number)) {
        error = ERR_CHECKSUM;
    }
    db_done(b->read);
    return error;
}

/* ---- writing --------------------------------------------------------------------------------------- */

enum err log_blocks_flush(struct log_blocks *b)
{
    if (!b->tail_changed) {
        return OK;
    }
    size_t used = b->end - b->tail.number * LOG_BLOCK_BYTES;
    ASSERT(used <= LOG_BLOCK_BYTES);
    memset(b->tail.data + used, 0, LOG_BLOCK_BYTES - used);
    b->tail_changed = false;
    return write_row(b, &b->tail);
}

static enum err begin_block(struct log_blocks *b)
{
    b->tail.next_slot = b->free_count > 0 ? b->free_slots[--b->free_count] : ++b->greatest_slot;
    add_slot(b, b->tail.next_slot);
    enum err error = log_blocks_flush(b);
    close_tail(b);
    b->tail.number = b->end / LOG_BLOCK_BYTES;
    b->tail.next_slot = 0;
    b->tail.first_at = LOG_BLOCK_BYTES;
    return error;
}

/* Appends as many bytes as fit into the tail, and returns the others. */
static struct view fill_tail(struct log_blocks *b, struct view bytes)
{
    size_t used = b->end - b->tail.number * LOG_BLOCK_BYTES;
    ASSERT(used <= LOG_BLOCK_BYTES);
    size_t size = MIN(bytes.size, LOG_BLOCK_BYTES - used);
    if (size == 0) {
        return bytes;
    }
    memcpy(b->tail.data + used, bytes.data, size);
    b->end += size;
    b->tail_changed = true;
    return view_of(bytes.data + size, bytes.size - size);
}

enum err log_blocks_append(struct log_blocks *b, struct view header, struct view data, uint64_t *position)
{
    ASSERT(header.size > 0 && header.size <= LOG_HEADER_BYTES_MAX);
    bool fits = b->end + header.size <= blocks_before(b->end) * LOG_BLOCK_BYTES;
    enum err error = fits ? OK : begin_block(b);
    *position = b->end;
    b->tail.first_at = MIN(b->tail.first_at, b->end % LOG_BLOCK_BYTES);
    struct view rest_of_header = fill_tail(b, header);
    ASSERT(rest_of_header.size == 0);
    while (error == OK && (data = fill_tail(b, data)).size > 0) {
        error = begin_block(b);
    }
    return error;
}

enum err log_blocks_rewrite(struct log_blocks *b, const struct log_block *block)
{
    close_tail(b); /* the tail may be an older copy of this block */
    return write_row(b, block);
}

enum err log_blocks_set_start(struct log_blocks *b, uint64_t position)
{
    ASSERT(position >= b->start && position <= b->end);
    enum err error = db_prepare_once(b->db, "UPDATE log_start SET position = ?1, inverted = ~?1", &b->start_write);
    if (error != OK) {
        return error;
    }
    b->start_to_come = position;
    db_bind_u64(b->start_write, 1, position);
    return db_run(b->db, b->start_write);
}

void log_blocks_committed(struct log_blocks *b)
{
    ASSERT(!b->tail_changed);
    ASSERT(!b->db->in_transaction);
    size_t freed = b->start_to_come / LOG_BLOCK_BYTES - b->start / LOG_BLOCK_BYTES;
    ASSERT(freed <= b->slot_count);
    for (size_t i = freed; i-- > 0;) { /* in this order, the slots are used again in their old order */
        free_slot(b, b->slots[i]);
    }
    if (freed > 0) {
        b->slot_count -= freed;
        memmove(b->slots, b->slots + freed, b->slot_count * sizeof(*b->slots));
    }
    b->start = b->start_to_come;
    b->committed_end = b->end;
}

void log_blocks_undo(struct log_blocks *b)
{
    ASSERT(!b->db->in_transaction);
    b->start_to_come = b->start;
    b->end = b->committed_end;
    b->tail_changed = false;
    close_tail(b);
    while (b->start / LOG_BLOCK_BYTES + b->slot_count > blocks_before(b->end)) {
        free_slot(b, b->slots[--b->slot_count]);
    }
}

enum err log_blocks_delete_free(struct log_blocks *b, size_t count)
{
    ASSERT(count > 0 && count <= b->free_count);
    enum err error = db_begin(b->db);
    for (size_t i = 0; error == OK && i < count; i++) {
        error = delete_row(b, b->free_slots[i]);
    }
    error = db_end(b->db, error);
    if (error != OK) {
        return error;
    }
    b->free_count -= count;
    memmove(b->free_slots, b->free_slots + count, b->free_count * sizeof(*b->free_slots));
    return OK;
}
