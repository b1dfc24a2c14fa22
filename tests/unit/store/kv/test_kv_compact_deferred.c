/* SPDX-License-Identifier: Apache-2.0 */
/* Deferred compaction under random overwrites: what it saves, how much room it takes, and that no dead row stays. */
#include "../store_test.h"

#define KEYS          2000
#define BATCH_ROWS    100
#define RETAINED      2000
#define REVISIONS_MAX 30000
#define VALUE_BYTES   900

struct table {
    char folder[TEST_PATH_MAX];
    struct kv_writer *writer;
    uint64_t random;
    int64_t revision, compacted;
    int64_t newest[KEYS];                 /* the revision of each key's last row */
    int64_t superseded_at[REVISIONS_MAX]; /* by revision; 0: not yet */
    bool deleted[REVISIONS_MAX];
    uint64_t pages; /* written so far */
};

static void table_open(struct table *t, bool defers)
{
    struct problem problem = {""};
    struct kv_meta meta;
    CU_ASSERT_EQUAL_FATAL(kv_writer_open(t->folder, 0, 0, &t->writer, &meta, &problem), OK);
    kv_writer_defer_compaction(t->writer, defers);
}

static struct table *table_create(bool defers)
{
    struct table *t = mem_zalloc(sizeof(*t));
    t->revision = 1;
    t->random = 1;
    test_folder_make(t->folder);
    table_open(t, defers);
    return t;
}

static void table_remove(struct table *t)
{
    kv_writer_close(&t->writer);
    test_folder_remove(t->folder);
    mem_free(t);
}

static size_t draw(struct table *t, size_t below)
{
    t->random = t->random * UINT64_C(6364136223846793005) + 1;
    return (size_t)(t->random >> 33) % below;
}

/* Writes random keys, of which a tenth is deleted, and pays for compaction as the flush actor does. */
static void write_batch(struct table *t)
{
    static const uint8_t value[VALUE_BYTES];
    struct kv_batch *b = mem_zalloc(sizeof(*b));
    for (size_t i = 0; i < BATCH_ROWS; i++) {
        uint32_t key = (uint32_t)draw(t, KEYS);
        int64_t revision = ++t->revision, previous = t->newest[key];
        CU_ASSERT_FATAL(revision < REVISIONS_MAX);
        t->newest[key] = t->superseded_at[previous] = revision;
        t->deleted[revision] = draw(t, 10) == 0;
        const struct kv_history row = {.change = change_id(revision, 0),
                                       .key = view_of(&key, sizeof(key)),
                                       .deleted = t->deleted[revision],
                                       .previous_change = change_id(previous, 0),
                                       .value = view_of(value, t->deleted[revision] ? 0 : sizeof(value))};
        kv_batch_add_history(b, &row);
        kv_batch_add_current(b, &(struct kv_current){.key = row.key, .change = row.change, .deleted = row.deleted});
    }
    b->number = b->applied_index = (uint64_t)t->revision;
    b->applied_term = 1;
    b->revision = t->revision;
    b->compact_revision = t->compacted = MAX(t->revision - RETAINED, INT64_C(0));
    CU_ASSERT_EQUAL_FATAL(kv_writer_write(t->writer, b), OK);
    kv_batch_free(&b);
    t->pages += kv_writer_commit_pages(t->writer);
    while (kv_writer_owes_compaction(t->writer)) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(t->writer), OK);
    }
}

static void write_until(struct table *t, int64_t revision)
{
    while (t->revision + BATCH_ROWS < revision) {
        write_batch(t);
    }
}

/* Whether a compaction at this revision removes the row. */
static bool is_dead(const struct table *t, int64_t revision, int64_t compacted)
{
    int64_t superseded_at = t->superseded_at[revision];
    return (superseded_at != 0 && superseded_at <= compacted) || (t->deleted[revision] && revision < compacted);
}

/* Checks that no live row is missing, and that the writer does not claim too much. Returns the number of dead rows. */
static size_t check_rows(const struct table *t)
{
    struct problem problem = {""};
    struct kv_reader *r = NULL;
    struct kv_history row;
    size_t dead = 0;
    CU_ASSERT_EQUAL_FATAL(kv_reader_open(t->folder, 0, 0, &r, &problem), OK);
    for (int64_t revision = 2; revision <= t->revision; revision++) {
        bool exists = kv_reader_history(r, change_id(revision, 0), &row) == OK;
        CU_ASSERT_FATAL(exists || is_dead(t, revision, t->compacted));
        CU_ASSERT_FATAL(!exists || !is_dead(t, revision, kv_writer_compacted(t->writer)));
        dead += exists && is_dead(t, revision, t->compacted);
    }
    kv_reader_close(&r);
    return dead;
}

static void finish(struct table *t)
{
    kv_writer_defer_compaction(t->writer, false);
    while (kv_writer_compacting(t->writer)) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(t->writer), OK);
    }
    CU_ASSERT_EQUAL(kv_writer_compacted(t->writer), t->compacted);
    CU_ASSERT_EQUAL(check_rows(t), 0);
}

static void it_writes_fewer_pages_within_its_slack(void)
{
    struct table *eager = table_create(false), *deferred = table_create(true);
    write_until(eager, REVISIONS_MAX);
    write_until(deferred, REVISIONS_MAX);
    CU_ASSERT(deferred->pages < eager->pages * 2 / 3);

    struct db_figures figures;
    kv_writer_figures(deferred->writer, &figures);
    CU_ASSERT(figures.file_bytes < (KEYS + RETAINED) * VALUE_BYTES * 7 / 4);
    CU_ASSERT(check_rows(deferred) > RETAINED / 4);
    CU_ASSERT(check_rows(deferred) < RETAINED * 3 / 4);
    CU_ASSERT_TRUE(kv_writer_has_dead_rows(deferred->writer));
    finish(deferred);
    table_remove(eager);
    table_remove(deferred);
}

/* The collected rows are only in memory. A sweep must not delete the row through which another one is found again. */
static void restarts_during_sweeps_leave_no_row_behind(void)
{
    struct table *t = table_create(true);
    for (int64_t until = 2 * RETAINED; until < REVISIONS_MAX; until += 1000 + (int64_t)draw(t, 2000)) {
        write_until(t, until);
        (void)check_rows(t);
        kv_writer_close(&t->writer);
        table_open(t, true);
    }
    finish(t);
    table_remove(t);
}

static void a_full_window_does_not_stop_it(void)
{
    static const struct kv_compact_bounds small = {.window_max = 150, .look_rows = 40, .rows_max = 30};
    struct table *t = table_create(true);
    kv_writer_set_compact_bounds(t->writer, &small);
    write_until(t, REVISIONS_MAX / 3);
    CU_ASSERT(check_rows(t) <= small.window_max + 2 * BATCH_ROWS);
    finish(t);
    table_remove(t);
}

SUITE("store: deferred compaction", TEST(it_writes_fewer_pages_within_its_slack),
      TEST(restarts_during_sweeps_leave_no_row_behind), TEST(a_full_window_does_not_stop_it))
