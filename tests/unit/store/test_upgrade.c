/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A file gets a later format, in one transaction, when the cluster has agreed on that. An upgraded file has the schema
 * of a new one. A file from before the first release is refused.
 */
#include "store_test.h"

#include "command.h"
#include "fault_vfs.h"

static struct kv_writer *kv_open(const char *folder, struct kv_meta *meta)
{
    struct problem problem = {""};
    struct kv_writer *w = NULL;
    return kv_writer_open(folder, 0, 0, &w, meta, &problem) == OK ? w : NULL;
}

static int format_of(const char *folder, const char *file)
{
    char path[2 * TEST_PATH_MAX], text[32] = "";
    (void)snprintf(path, sizeof(path), "%.500s/%s", folder, file);
    CU_ASSERT_TRUE(test_sqlite3("-readonly", path, "PRAGMA user_version", text, sizeof(text)));
    return (int)strtol(text, NULL, 10);
}

static void give_format_1(const char *folder, const char *file)
{
    char path[2 * TEST_PATH_MAX], text[32] = "";
    (void)snprintf(path, sizeof(path), "%.500s/%s", folder, file);
    CU_ASSERT_TRUE(test_sqlite3("-batch", path, "PRAGMA user_version=1", text, sizeof(text)));
}

/* No release wrote that format. */
static void format_1_is_refused(void)
{
    char folder[TEST_PATH_MAX];
    struct problem problem = {""};
    struct kv_meta meta;
    struct kv_reader *r = NULL;
    test_folder_make(folder);
    struct kv_writer *w = kv_open(folder, &meta);
    struct log_db *db = test_log_open(folder);
    kv_writer_close(&w);
    log_db_close(&db);
    give_format_1(folder, "group-0/kv-0.db");
    give_format_1(folder, "raft.db");

    CU_ASSERT_EQUAL(kv_writer_open(folder, 0, 0, &w, &meta, &problem), ERR_CORRUPT);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "is not a holdfast file of this kind"));
    CU_ASSERT_EQUAL(kv_reader_open(folder, 0, 0, &r, &problem), ERR_CORRUPT);
    CU_ASSERT_EQUAL(log_db_open(folder, "demo", "n1", 1, &db, &problem), ERR_CORRUPT);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "is not a holdfast file of this kind"));
    CU_ASSERT_EQUAL(format_of(folder, "group-0/kv-0.db"), 1);
    CU_ASSERT_EQUAL(format_of(folder, "raft.db"), 1);
    test_folder_remove(folder);
}

/* The members of a cluster that has agreed on this level, as of entry `index`. One of them is drained. Level 2 has system
 * rows, too. */
static struct kv_batch *batch_of_level(unsigned level, uint64_t index)
{
    struct kv_batch *b = mem_zalloc(sizeof(*b));
    b->applied_index = index;
    b->applied_term = 1;
    b->revision = 1;
    b->members = mem_zalloc(sizeof(*b->members));
    *b->members = (struct configuration){.cluster_id = 5, .count = 2, .feature_level = level};
    for (uint64_t i = 0; i < 2; i++) {
        struct member *m = &b->members->members[i];
        *m = (struct member){.id = i + 1, .voter_incoming = true, .voter_outgoing = true, .draining = i == 1};
        (void)snprintf(m->name, sizeof(m->name), "n%" PRIu64, i + 1);
    }
    if (level >= FEATURE_LEVEL_PARTITIONS) {
        kv_batch_add_system(b, view_of_text("bound"), view_of_text("7"), false);
    }
    return b;
}

static int system_rows_of(const char *folder)
{
    struct problem problem = {""};
    struct kv_reader *r = NULL;
    struct buffer rows = {0};
    CU_ASSERT_EQUAL_FATAL(kv_reader_open(folder, 0, 0, &r, &problem), OK);
    CU_ASSERT_EQUAL(kv_reader_system(r, &rows), OK);
    kv_reader_close(&r);
    struct reader in = {.data = rows.data, .size = rows.size};
    int count = 0;
    for (; in.size > 0; count++) {
        CU_ASSERT_TRUE(view_equal(reader_view(&in), view_of_text("bound")));
        CU_ASSERT_TRUE(view_equal(reader_view(&in), view_of_text("7")));
    }
    buffer_free(&rows);
    return count;
}

/*
 * A new file gets the format of the first members that are written to it, also an old one. If any write of that
 * transaction fails, the next start finds the file as it was, or the other format with the members.
 */
static void kv_follows_level(unsigned level)
{
    bool struck = true;
    uint64_t nth = 0;
    while (struck) {
        char folder[TEST_PATH_MAX];
        struct kv_meta meta;
        test_folder_make(folder);
        struct kv_writer *w = kv_open(folder, &meta);
        CU_ASSERT_PTR_NOT_NULL_FATAL(w);
        kv_writer_close(&w);
        CU_ASSERT_EQUAL(format_of(folder, "group-0/kv-0.db"), DB_FORMAT_OF_NEW_FILES);

        fault_vfs_install();
        w = kv_open(folder, &meta);
        CU_ASSERT_PTR_NOT_NULL_FATAL(w);
        fault_vfs_arm(FAULT_CHANGE, "", ++nth, SQLITE_IOERR, FAULT_DIE);
        struct kv_batch *b = batch_of_level(level, 7);
        enum err error = kv_writer_write(w, b);
        struck = fault_vfs_struck();
        CU_ASSERT_TRUE(struck || error == OK);
        kv_batch_free(&b);
        kv_writer_close(&w);
        fault_vfs_remove();

        w = kv_open(folder, &meta);
        CU_ASSERT_PTR_NOT_NULL_FATAL(w);
        bool written = meta.applied_index == 7;
        CU_ASSERT_TRUE(written || error != OK);
        CU_ASSERT_EQUAL(meta.configuration.feature_level, written ? level : 0);
        CU_ASSERT_EQUAL(meta.configuration.members[1].draining, written);
        kv_writer_close(&w);
        CU_ASSERT_EQUAL(format_of(folder, "group-0/kv-0.db"),
                        written ? DB_FORMAT_0_1 + (int)level : DB_FORMAT_OF_NEW_FILES);
        CU_ASSERT_EQUAL(system_rows_of(folder), written && level >= FEATURE_LEVEL_PARTITIONS ? 1 : 0);
        test_folder_remove(folder);
    }
    CU_ASSERT_TRUE(nth > 2);
}

static void kv_follows_the_agreed_level(void)
{
    for (unsigned level = 1; level <= FEATURE_LEVEL_NEWEST; level++) {
        kv_follows_level(level);
    }
}

/* Creates kv.db at the first level, and takes it to the newest. Returns a hash of its schema, without white space. */
static void schema_after(unsigned first_level, char *out, size_t size)
{
    char folder[TEST_PATH_MAX], path[2 * TEST_PATH_MAX];
    const unsigned levels[] = {first_level, FEATURE_LEVEL_NEWEST};
    test_folder_make(folder);
    for (size_t i = 0; i < ARRAY_COUNT(levels); i++) {
        struct problem problem = {""};
        struct kv_batch *b = batch_of_level(levels[i], i + 1);
        CU_ASSERT_EQUAL(kv_writer_write_once(folder, 0, 0, b, &problem), OK);
        kv_batch_free(&b);
    }
    (void)snprintf(path, sizeof(path), "%.500s/group-0/kv-0.db", folder);
    CU_ASSERT_TRUE(test_sqlite3("-readonly", path,
                                "SELECT hex(sha3(group_concat(replace(replace(sql, ' ', ''), char(34), ''))))"
                                " FROM (SELECT sql FROM sqlite_master ORDER BY name)",
                                out, size));
    test_folder_remove(folder);
}

static void an_upgraded_table_has_the_schema_of_a_new_one(void)
{
    char of_new[80] = "", of_upgraded[80] = "";
    schema_after(FEATURE_LEVEL_NEWEST, of_new, sizeof(of_new));
    schema_after(FEATURE_LEVEL_0_2, of_upgraded, sizeof(of_upgraded));
    CU_ASSERT_EQUAL(strlen(of_new), 64);
    CU_ASSERT_STRING_EQUAL(of_upgraded, of_new);
}

/* An older version must refuse the log by its format before it meets an entry that it cannot read. */
static void log_follows_level(unsigned level)
{
    char folder[TEST_PATH_MAX];
    struct log_recovered found;
    test_folder_make(folder);
    test_log_make_0_1(folder);
    struct log_db *db = test_log_open(folder);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 0, &kv_empty, &found), OK);
    log_recovered_free(&found);
    CU_ASSERT_EQUAL(test_persist(db, 1, 1, 0, 0, test_entries(1, 2, 1, 30)), OK);
    CU_ASSERT_EQUAL(format_of(folder, "raft.db"), DB_FORMAT_0_1);

    struct kv_batch *b = batch_of_level(level, 3);
    struct buffer encoded = {0};
    configuration_encode(b->members, &encoded);
    struct entries *block = entries_create(1, encoded.size);
    const struct entry e = {.index = 3, .term = 1, .type = ENTRY_CONFIG, .data = view_of(encoded.data, encoded.size)};
    entries_add(block, &e);
    CU_ASSERT_EQUAL(test_persist(db, 2, 1, 0, 0, block), OK);
    CU_ASSERT_EQUAL(format_of(folder, "raft.db"), DB_FORMAT_0_1 + (int)level);
    buffer_free(&encoded);
    kv_batch_free(&b);
    log_db_close(&db);
    db = test_log_open(folder);
    CU_ASSERT_PTR_NOT_NULL(db);
    log_db_close(&db);
    test_folder_remove(folder);
}

static void log_follows_the_level_of_its_entries(void)
{
    for (unsigned level = 1; level <= FEATURE_LEVEL_NEWEST; level++) {
        log_follows_level(level);
    }
}

/* An entry with a given revision shows the command that it contains, with its key. */
static void the_log_shows_commands_with_a_given_revision(void)
{
    char folder[TEST_PATH_MAX], path[2 * TEST_PATH_MAX], text[256] = "";
    uint8_t inner[64], outer[128];
    struct log_recovered found;
    struct buffer encoded = {0};
    const struct command put = {.op = COMMAND_PUT, .key = view_of_text("colour"), .value = view_of_text("blue")};
    const struct command at = {.op = COMMAND_AT, .revision = 9, .inner = view_of(inner, command_size(&put))};
    command_encode(&put, inner);
    command_encode(&at, outer);
    test_folder_make(folder);
    struct log_db *db = test_log_open(folder);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 0, &kv_empty, &found), OK);
    log_recovered_free(&found);
    struct kv_batch *b = batch_of_level(FEATURE_LEVEL_NEWEST, 1);
    configuration_encode(b->members, &encoded);
    struct entries *block = entries_create(2, encoded.size + sizeof(outer));
    const struct entry list[] = {
        {.index = 1, .term = 1, .type = ENTRY_CONFIG, .data = view_of(encoded.data, encoded.size)},
        {.index = 2, .term = 1, .type = ENTRY_COMMAND, .data = view_of(outer, command_size(&at))},
    };
    entries_add(block, &list[0]);
    entries_add(block, &list[1]);
    CU_ASSERT_EQUAL(test_persist(db, 1, 1, 0, 0, block), OK);
    (void)snprintf(path, sizeof(path), "%.500s/raft.db", folder);
    CU_ASSERT_TRUE(
        test_sqlite3("-readonly", path, "SELECT op, key FROM log_readable WHERE idx = 2", text, sizeof(text)));
    CU_ASSERT_STRING_EQUAL(text, "put|colour");
    buffer_free(&encoded);
    kv_batch_free(&b);
    log_db_close(&db);
    test_folder_remove(folder);
}

SUITE("store: upgrade", TEST(kv_follows_the_agreed_level), TEST(an_upgraded_table_has_the_schema_of_a_new_one),
      TEST(log_follows_the_level_of_its_entries), TEST(the_log_shows_commands_with_a_given_revision),
      TEST(format_1_is_refused))
