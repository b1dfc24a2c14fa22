/* SPDX-License-Identifier: Apache-2.0 */
/* count.c: see count.h. */
#include "count.h"

#include "bookmarks.h"
#include "kv/history.h"
#include "kv/write/large_delete.h"
#include "kv/memory/merge.h"
#include "kv/write/write.h"
#include "scan.h"

/* The keys that a scan has seen since the index last learned from it. */
struct lesson {
    struct buffer from;
    struct key_counts_lesson seen;
};

/* NULL data: the count goes to the last key. */
static struct view until_of(const struct count_run *c)
{
    return c->until.size > 0 ? bytes_view(&c->until) : view_of(NULL, 0);
}

static bool is_over(const struct count_run *c, struct view at)
{
    return at.data == NULL || (c->until.size > 0 && view_compare(at, until_of(c)) >= 0);
}

void count_begin(struct count_run *c, struct key_range range, struct view from, uint64_t passed, int64_t revision)
{
    ASSERT(!range.single);
    *c = (struct count_run){.range = range, .revision = revision, .from = bytes_copy(from), .passed = passed};
}

void count_free(struct count_run *c)
{
    bytes_free(&c->from);
    buffer_free(&c->at);
    bytes_free(&c->until);
}

static struct view at_of(const struct count_run *c)
{
    return view_of(c->at.data, c->at.size);
}

/* at with NULL data: the end of the range is reached. */
static void go_to(struct count_run *c, struct view at)
{
    if (is_over(c, at)) {
        c->done = true;
        return;
    }
    c->at.size = 0;
    buffer_append(&c->at, at.data, at.size);
}

/* ---- by the index ------------------------------------------------------------------------------------- */

/* Adds up what the index knows. True: some of the range was counted. */
static bool sum_up(struct count_run *c, const struct kv *kv)
{
    struct view at = at_of(c);
    struct view reached;
    c->live += key_counts_sum(&kv->counts, at, until_of(c), c->revision, &reached);
    if (reached.data == at.data) {
        return false;
    }
    go_to(c, reached);
    return true;
}

/* ---- by looking --------------------------------------------------------------------------------------- */

static void lesson_begin(struct lesson *l, const struct kv *kv, struct view from)
{
    l->from.size = 0;
    buffer_append(&l->from, from.data, from.size);
    /* compaction may have removed deletions at or before the compact revision */
    l->seen = (struct key_counts_lesson){.since = kv->compact_revision};
}

static void teach(struct lesson *l, struct kv *kv, struct view to)
{
    key_counts_learn(&kv->counts, view_of(l->from.data, l->from.size), to, &l->seen);
}

/* Changes nothing if it fails. */
static enum err look(struct count_run *c, struct kv *kv, struct lesson *l, const struct newest *newest, uint64_t *rows)
{
    const struct kv_current *now = &newest->current;
    uint64_t at_most = change_id(c->revision, (uint32_t)CHANGE_SUB_MAX);
    bool alive = is_alive(now);
    bool was_alive = alive || large_delete_is_later(newest, at_most);
    bool had_only_puts = alive && now->create_revision <= c->revision;
    *rows = 1;
    if (now->change > at_most && !had_only_puts) {
        enum err error = history_was_alive(kv, now->key, now->change, at_most, &was_alive, rows);
        if (error != OK) {
            return error;
        }
    }
    c->live += was_alive;

    uint64_t ended = newest->ended_by != NULL ? newest->ended_by->first_change : now->change;
    int64_t since = alive ? now->create_revision : change_revision(ended);
    l->seen.live += alive;
    l->seen.rows++;
    l->seen.since = MAX(since, l->seen.since);
    return OK;
}

/* Counts the keys up to `end`, where the index may know more, or as far as the budget allows. */
static enum err look_until(struct count_run *c, struct kv *kv, struct view end, uint64_t *budget)
{
    struct merge m;
    struct lesson lesson = {0};
    struct newest newest = {0};
    struct key_range piece = {.start = at_of(c), .end = end, .unbounded = end.data == NULL, .single = false};
    bool ended = false;
    lesson_begin(&lesson, kv, piece.start);
    enum err error = merge_begin(&m, kv, piece, piece.start);
    while (error == OK && *budget > 0) {
        error = merge_next(&m, &newest);
        if (error != OK) {
            ended = error == ERR_NOT_FOUND;
            break;
        }
        uint64_t rows = 0;
        error = look(c, kv, &lesson, &newest, &rows);
        if (error != OK) {
            break;
        }
        uint64_t key_rows = newest.current.key.size / SCAN_ROW_BYTES;
        *budget -= MIN(rows + key_rows, *budget);
        c->key_rows += key_rows;
        c->rows += rows;
        c->dead_rows += is_alive(&newest.current) ? 0 : rows;
        buffer_key_after(&c->at, newest.current.key);
        if (lesson.seen.rows == KEY_COUNTS_PART_ROWS) {
            teach(&lesson, kv, at_of(c));
            lesson_begin(&lesson, kv, at_of(c));
        }
    }
    merge_end(&m);
    if (ended) {
        error = OK;
        teach(&lesson, kv, end);
        go_to(c, end);
    } else if ((error == OK || error == ERR_COLD) && lesson.seen.rows > 0) {
        teach(&lesson, kv, at_of(c));
    }
    buffer_free(&lesson.from);
    return error;
}

/* ---- the whole count ---------------------------------------------------------------------------------- */

/* With a bookmark it counts the whole range. Only the keys before the bookmark are unknown then, and usually there are
 * none. */
static void start(struct count_run *c, const struct kv *kv)
{
    const struct bookmark *bookmark = bookmarks_find(kv, c->range, c->revision);
    c->begun = true;
    c->has_bookmark = bookmark != NULL;
    if (bookmark != NULL) {
        c->live = bookmark->live;
        c->until = bytes_copy(bytes_view(&bookmark->from));
        go_to(c, c->range.start);
        return;
    }
    if (!c->range.unbounded) {
        c->until = bytes_copy(c->range.end);
    }
    go_to(c, bytes_view(&c->from));
}

static void finish(struct count_run *c, struct kv *kv)
{
    if (c->has_bookmark) {
        ASSERT(c->live >= c->passed);
        c->live -= c->passed;
    }
    if (c->has_bookmark || c->rows > COUNT_CHEAP_ROWS_MAX) {
        bookmarks_leave(kv, c->range, c->revision, bytes_view(&c->from), c->live);
    }
}

enum err count_slice(struct count_run *c, struct kv *kv, uint64_t *budget)
{
    ASSERT(!c->done);
    if (!c->begun) {
        start(c, kv);
    }
    struct buffer end = {0};
    enum err error = OK;
    while (error == OK && !c->done && *budget > 0) {
        if (sum_up(c, kv)) {
            --*budget; /* a look at the index counts as one row */
            continue;
        }
        /* Copied, because the index changes while it learns. */
        struct view stop = key_counts_end(&kv->counts, at_of(c));
        if (is_over(c, stop)) {
            stop = until_of(c);
        }
        end.size = 0;
        if (stop.data != NULL) {
            buffer_append(&end, stop.data, stop.size);
            stop = view_of(end.data, end.size);
        }
        error = look_until(c, kv, stop, budget);
    }
    buffer_free(&end);
    if (error == OK && c->done) {
        finish(c, kv);
    }
    return error;
}
