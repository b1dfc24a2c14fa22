/* SPDX-License-Identifier: Apache-2.0 */
/* Values that are cut in two: the pages are full, readers get whole values, and a tail goes with its row. */
#include "../store_test.h"

#define ROWS            600
#define VALUE_BYTES_MAX 20000

static struct {
    char folder[TEST_PATH_MAX], path[TEST_PATH_MAX + 16];
    struct kv_writer *writer;
    uint8_t bytes[VALUE_BYTES_MAX + ROWS + 1];
    size_t sizes[ROWS + 1]; /* by revision */
} t;

static struct view value_at(int64_t revision)
{
    return view_of(t.bytes + revision, t.sizes[revision]);
}

static struct kv_batch *batch_create(void)
{
    struct kv_batch *b = mem_zalloc(sizeof(*b));
    *b = (struct kv_batch){.applied_index = 1, .applied_term = 1, .revision = ROWS};
    return b;
}

static void batch_write(struct kv_batch *b)
{
    CU_ASSERT_EQUAL_FATAL(kv_writer_write(t.writer, b), OK);
    kv_batch_free(&b);
}

/* Each revision puts the key "k". Returns the bytes of all values. */
static uint64_t begin(size_t least, size_t most)
{
    static struct kv_meta meta;
    struct problem problem = {""};
    uint64_t seed = least, sum = 0;
    for (size_t i = 0; i < sizeof(t.bytes); i++) {
        t.bytes[i] = (uint8_t)random_next(&seed);
    }
    test_folder_make(t.folder);
    (void)snprintf(t.path, sizeof(t.path), "%s/group-0/kv.db", t.folder);
    CU_ASSERT_EQUAL_FATAL(kv_writer_open(t.folder, 0, 0, &t.writer, &meta, &problem), OK);
    struct kv_batch *b = batch_create();
    b->members = mem_zalloc(sizeof(*b->members));
    b->members->feature_level = FEATURE_LEVEL_0_3;
    for (int64_t revision = 1; revision <= ROWS; revision++) {
        sum += t.sizes[revision] = least + random_below(&seed, most - least + 1);
        kv_batch_add_history(b, &(struct kv_history){.change = change_id(revision, 0),
                                                     .key = view_of_text("k"),
                                                     .value = value_at(revision),
                                                     .version = revision,
                                                     .previous_change = change_id(revision - 1, 0)});
    }
    batch_write(b);
    return sum;
}

static void end(void)
{
    kv_writer_close(&t.writer);
    test_folder_remove(t.folder);
}

static uint64_t number_of(const char *sql)
{
    char text[32] = "";
    CU_ASSERT_TRUE(test_sqlite3("-readonly", t.path, sql, text, sizeof(text)));
    return strtoull(text, NULL, 10);
}

/* Reads all values, up to the first error. */
static enum err read_all(void)
{
    struct problem problem = {""};
    struct kv_reader *r = NULL;
    struct kv_history row;
    enum err error = kv_reader_open(t.folder, 0, 0, &r, &problem);
    for (int64_t revision = 1;
         error == OK && revision <= ROWS && (error = kv_reader_history(r, change_id(revision, 0), &row)) == OK;
         revision++) {
        struct kv_row_size of_row = {0};
        size_t size = 0;
        CU_ASSERT_TRUE(view_equal(row.value, value_at(revision)));
        CU_ASSERT_EQUAL(kv_reader_value_size(r, row.change, &size), OK);
        CU_ASSERT_EQUAL(kv_reader_row_size(r, view_of_text("k"), row.change, &of_row), OK);
        CU_ASSERT_TRUE(size == t.sizes[revision] && of_row.value_size == size);
    }
    kv_reader_close(&r);
    return error;
}

static void pages_are_full_and_values_whole(void)
{
    static const struct {
        size_t least, most;
        uint64_t percent; /* the pages take less than this, of the values */
        bool has_tails;
    } cases[] = {{256, 256, 130, false},  {1400, 1400, 108, true},        {2048, 2048, 108, true},
                 {2500, 2500, 108, true}, {6144, 6144, 104, true},        {8192, 8192, 108, false},
                 {1000, 4000, 122, true}, {0, VALUE_BYTES_MAX, 108, true}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        uint64_t bytes = begin(cases[i].least, cases[i].most);
        CU_ASSERT_EQUAL(read_all(), OK);
        CU_ASSERT_EQUAL(number_of("SELECT sum(length(value)) FROM history WHERE typeof(value) = 'blob'"), bytes);
        CU_ASSERT_EQUAL(number_of("SELECT count(*) FROM history_tails") > 0, cases[i].has_tails);
        CU_ASSERT_TRUE(number_of("SELECT sum(pgsize) * 100 FROM dbstat WHERE name GLOB 'history*'") <
                       bytes * cases[i].percent);
        end();
    }
}

/* Compaction removes the first third of the rows, and a split the last third. */
static void a_tail_goes_with_its_row(void)
{
    (void)begin(2048, 2048);
    struct kv_batch *b = batch_create();
    b->compact_revision = ROWS / 3 + 1;
    b->dropped = (struct kv_dropped){.after = change_id(ROWS - ROWS / 3, 0), .through = change_id(ROWS, 0)};
    batch_write(b);
    while (kv_writer_compacting(t.writer)) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(t.writer), OK);
    }
    CU_ASSERT_EQUAL(number_of("SELECT sum(length(value)) FROM history"), ROWS / 3 * UINT64_C(2048));
    CU_ASSERT_EQUAL(number_of("SELECT count(*) FROM history_tails"), ROWS / 6);
    end();
}

static void a_wrong_or_missing_tail_is_damage(void)
{
    static const char *const harms[] = {"DELETE FROM history_tails",
                                        "UPDATE history_tails SET tail = zeroblob(length(tail))",
                                        "UPDATE history_rows SET has_tail = 0", "UPDATE history_rows SET has_tail = 1"};
    for (size_t i = 0; i < ARRAY_COUNT(harms); i++) {
        (void)begin(2048, 2048);
        CU_ASSERT_TRUE(test_sqlite3("", t.path, harms[i], NULL, 0));
        CU_ASSERT_EQUAL(read_all(), ERR_CORRUPT);
        end();
    }
}

SUITE("store: tails of values", TEST(pages_are_full_and_values_whole), TEST(a_tail_goes_with_its_row),
      TEST(a_wrong_or_missing_tail_is_damage))
