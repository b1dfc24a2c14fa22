/* SPDX-License-Identifier: Apache-2.0 */
/*
 * history.c: walks and extends the chain of a key's revisions.
 *
 * To extend a chain, the new row at depth n needs jump(jump(parent)) when its jump width is more than 1. A node in
 * memory carries the first four jumps from its newest row on. So a key that changes often reads a row only for about
 * every sixteenth put. That matters for large values, because a row is read and checked as a whole. Depths up to 5
 * never need one.
 *
 * A key that changes seldom has no node, and its rows may have to come from the disk. So a row with a far parent jumps
 * only to that parent. A walk cannot skip such rows. So it reads a few more rows for each OVERLAY_FAR_REVISIONS that it
 * goes back. For the same reason a put never waits for a row that has left the page cache: it jumps to its parent then.
 */
#include "history.h"

#include "kv/write/large_delete.h"

#include <string.h>

#define HISTORY_STEPS 4999 /* a prime far from a power of two: changes and jumps come in such steps */

/* The pointers of a row that a walk has passed. They never change, and walks of one key begin with the same rows. */
struct history_step {
    uint64_t change, previous_change, jump_change;
    bool deleted;
};

static void row_from_overlay(const struct overlay_row *row, struct kv_history *out)
{
    *out = (struct kv_history){
        .change = row->change,
        .key = overlay_key(row->node),
        .value = view_of(row->value, row->value_size),
        .create_revision = row->create_revision,
        .version = row->version,
        .lease = row->lease,
        .deleted = row->deleted,
        .previous_change = row->previous_change,
        .jump_change = row->jump_change,
    };
}

/* As history_row, but a missing row is ERR_NOT_FOUND. */
static enum err row_look_up(struct kv *kv, struct view key, uint64_t change, struct kv_history *out)
{
    struct kv_history found = {0};
    const struct overlay_row *row = overlay_row_find(&kv->overlay, change);
    kv->step_rows++;
    if (row != NULL) {
        row_from_overlay(row, &found);
    } else if (!large_delete_row(kv, key, change, &found)) {
        kv->history_disk_reads++;
        enum err error = kv_reader_history(kv->reader, change, &found);
        if (error != OK) {
            return error;
        }
    }
    if (found.change != change || !view_equal(found.key, key) || found.previous_change >= change ||
        found.jump_change >= change) {
        log_event(LOG_ERROR, "history row does not belong to its key", "revision=%" PRId64 " sub=%" PRIu64,
                  change_revision(change), change & CHANGE_SUB_MAX);
        return ERR_CORRUPT;
    }
    *out = found;
    return OK;
}

enum err history_row(struct kv *kv, struct view key, uint64_t change, struct kv_history *out)
{
    enum err error = row_look_up(kv, key, change, out);
    if (error == ERR_NOT_FOUND) {
        log_event(LOG_ERROR, "history row is missing", "revision=%" PRId64 " sub=%" PRIu64, change_revision(change),
                  change & CHANGE_SUB_MAX);
        return ERR_CORRUPT;
    }
    return error;
}

enum err history_row_or_none(struct kv *kv, struct view key, uint64_t change, struct kv_history *out)
{
    enum err error = change == 0 ? ERR_NOT_FOUND : row_look_up(kv, key, change, out);
    if (error != ERR_NOT_FOUND) {
        return error;
    }
    if (change != 0 && change_revision(change) >= kv->compact_revision) {
        return history_row(kv, key, change, out); /* logs which row is missing */
    }
    *out = (struct kv_history){0};
    return OK;
}

enum err history_row_size(struct kv *kv, struct view key, uint64_t change, struct kv_row_size *out)
{
    struct kv_history found = {0};
    const struct overlay_row *row = overlay_row_find(&kv->overlay, change);
    if (row != NULL) {
        row_from_overlay(row, &found);
    } else if (!large_delete_row(kv, key, change, &found)) {
        return kv_reader_row_size(kv->reader, key, change, out);
    }
    if (!view_equal(found.key, key)) {
        return ERR_NOT_FOUND;
    }
    *out = (struct kv_row_size){.value_size = found.value.size, .previous_change = found.previous_change};
    return OK;
}

static enum err step_of(struct kv *kv, struct view key, uint64_t change, struct history_step *out)
{
    if (kv->history_steps == NULL) {
        kv->history_steps = mem_zalloc(HISTORY_STEPS * sizeof(*kv->history_steps));
    }
    struct history_step *kept = &kv->history_steps[change % HISTORY_STEPS];
    if (kept->change != change) {
        struct kv_history row = {0};
        enum err error = history_row(kv, key, change, &row);
        if (error != OK) {
            return error;
        }
        *kept = (struct history_step){.change = change,
                                      .previous_change = row.previous_change,
                                      .jump_change = row.jump_change,
                                      .deleted = row.deleted};
    }
    *out = *kept;
    return OK;
}

void history_forget_step(struct kv *kv, uint64_t change)
{
    if (kv->history_steps != NULL) {
        kv->history_steps[change % HISTORY_STEPS].change = 0;
    }
}

void history_forget_steps(struct kv *kv)
{
    mem_free(kv->history_steps);
    kv->history_steps = NULL;
}

/* Finds the key's oldest row after at_most. Its previous_change is the row that history_find wants. */
static enum err walk(struct kv *kv, struct view key, uint64_t newest, uint64_t at_most, struct history_step *out,
                     uint64_t *rows_read)
{
    uint64_t change = newest;
    *out = (struct history_step){.previous_change = newest}; /* if there is no such row */
    /* Terminates: each step goes to a smaller change (row_look_up checks it). */
    while (change > at_most) {
        ++*rows_read;
        enum err error = step_of(kv, key, change, out);
        if (error != OK) {
            return error;
        }
        change = out->jump_change > at_most ? out->jump_change : out->previous_change;
    }
    return OK;
}

enum err history_find(struct kv *kv, struct view key, uint64_t newest, uint64_t at_most, struct kv_history *out,
                      uint64_t *rows_read)
{
    struct history_step next;
    enum err error = walk(kv, key, newest, at_most, &next, rows_read);
    if (error != OK) {
        return error;
    }
    *rows_read += next.previous_change != 0;
    error = history_row_or_none(kv, key, next.previous_change, out);
    if (error == OK && large_delete_hides(kv, out, at_most)) {
        *out = (struct kv_history){0};
    }
    return error;
}

enum err history_was_alive(struct kv *kv, struct view key, uint64_t newest, uint64_t at_most, bool *out,
                           uint64_t *rows_read)
{
    struct history_step next;
    enum err error = walk(kv, key, newest, at_most, &next, rows_read);
    if (error != OK) {
        return error;
    }
    if (next.deleted || next.previous_change == 0) { /* only a live key gets a tombstone */
        *out = next.previous_change != 0;
        return OK;
    }
    struct kv_history was = {0};
    ++*rows_read;
    error = history_row_or_none(kv, key, next.previous_change, &was);
    *out = was.change != 0 && !was.deleted && !large_delete_hides(kv, &was, at_most);
    return error;
}

/* The jump pointer of a row; 0 for a row that compaction may remove. A jump of 0 is never followed, so a chain built on
 * it stays correct. It is only slower for revisions before the compact revision, which no client may read. */
static enum err jump_of(struct kv *kv, struct view key, uint64_t change, uint64_t *out)
{
    struct kv_history row = {0};
    enum err error = change_revision(change) <= kv->compact_revision ? OK : history_row(kv, key, change, &row);
    if (error == OK) {
        *out = row.jump_change;
    }
    return error;
}

/* Fills in the first two jumps from the parent on. ERR_COLD: that would take a read from the disk. */
static enum err find_jumps(struct kv *kv, struct view key, uint64_t parent, uint64_t *jumps)
{
    enum err error = OK;
    enum on_miss before = kv_reader_on_miss(kv->reader, MISS_IS_IGNORED);
    if (jumps[0] == OVERLAY_JUMP_UNKNOWN) {
        error = jump_of(kv, key, parent, &jumps[0]);
    }
    if (error == OK && jumps[1] == OVERLAY_JUMP_UNKNOWN) {
        error = jump_of(kv, key, jumps[0], &jumps[1]);
    }
    (void)kv_reader_on_miss(kv->reader, before);
    return error;
}

enum err history_link_next(struct kv *kv, struct view key, const struct newest *newest, struct history_link *out)
{
    uint64_t parent = newest->current.change;
    uint64_t depth = newest->current.depth + 1;
    uint64_t width = history_jump_width(depth);
    *out = (struct history_link){.previous_change = parent, .jumps = overlay_jumps_from(0)};
    if (width == depth) { /* the jump would lead before the oldest row */
        return OK;
    }
    struct overlay_jumps of_parent =
        newest->node != NULL ? newest->node->jumps : overlay_jumps_from(OVERLAY_JUMP_UNKNOWN);
    uint64_t *before = of_parent.changes;
    uint64_t *after = out->jumps.changes;
    bool jumps_far = width > 1 && !overlay_is_far(parent, kv->present + 1);
    enum err error = jumps_far ? find_jumps(kv, key, parent, before) : OK;
    if (!jumps_far || error == ERR_COLD) {
        after[0] = parent;
        memcpy(after + 1, before, (OVERLAY_JUMPS - 1) * sizeof(*before));
        return OK;
    }
    memcpy(after, before + 1, (OVERLAY_JUMPS - 1) * sizeof(*before));
    return error;
}
