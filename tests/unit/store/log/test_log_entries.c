/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The entries of several groups in the blocks and rows of raft.db. A model says what the log must have, and the node's reads and
 * the view `log` are compared with it. Other tests count what a commit writes, and damage blocks.
 */
#include "../store_test.h"

#include "fault_vfs.h"
#include "store/log/log_schema.h"

#define GROUPS       3
#define LEVEL_GROUP  GROUPS /* has only the entry that raises the feature level */
#define ENTRIES_KEPT 32768  /* by the model, for each group */
#define PAGE_BYTES   UINT64_C(4096)

struct model_group {
    uint64_t sequence, term, trimmed, last;
    struct {
        uint32_t term, size;
    } entries[ENTRIES_KEPT];
};
#define ENTRY(g, index) ((g)->entries[(index) % ENTRIES_KEPT])

static struct {
    char folder[TEST_PATH_MAX], path[TEST_PATH_MAX + 16];
    struct log_db *db;
    struct model_group groups[GROUPS];
} t;

static struct log_recovered recover(uint32_t group)
{
    const struct model_group *g = &t.groups[group];
    const struct kv_meta kv = {.applied_index = g->trimmed, .applied_term = ENTRY(g, g->trimmed).term, .revision = 1};
    struct log_recovered found;
    CU_ASSERT_EQUAL_FATAL(log_db_recover(t.db, group, &kv, &found), OK);
    struct log_recovered numbers = found;
    log_recovered_free(&found);
    t.groups[group].sequence = numbers.persist_sequence;
    return numbers;
}

static void open_file(void)
{
    log_db_close(&t.db);
    t.db = test_log_open(t.folder);
    CU_ASSERT_PTR_NOT_NULL_FATAL(t.db);
}

static void reopen(void)
{
    open_file();
    for (uint32_t group = 0; group < GROUPS; group++) {
        struct log_recovered found = recover(group);
        CU_ASSERT_FALSE_FATAL(found.damaged);
        CU_ASSERT_EQUAL_FATAL(found.last_log_index, t.groups[group].last);
    }
}

/* The log begins as rows. */
static void begin(void)
{
    memset(&t, 0, sizeof(t));
    test_folder_make(t.folder);
    (void)snprintf(t.path, sizeof(t.path), "%s/raft.db", t.folder);
    test_log_make_0_1(t.folder);
    fault_vfs_install();
    reopen();
}

static void end(void)
{
    log_db_close(&t.db);
    fault_vfs_remove();
    test_folder_remove(t.folder);
}

static enum err persist(uint32_t group, const struct raft_persist *p, uint64_t trim_through)
{
    bool more = trim_through != 0;
    enum err error = log_db_begin(t.db);
    error = error == OK ? log_db_persist(t.db, group, p) : error;
    while (error == OK && more) {
        error = log_db_trim(t.db, group, trim_through, 7, &more);
    }
    return error == OK ? log_db_commit(t.db) : error;
}

static void open_level_group(void)
{
    struct log_recovered found;
    CU_ASSERT_EQUAL_FATAL(log_db_recover(t.db, LEVEL_GROUP, &kv_empty, &found), OK);
    log_recovered_free(&found);
}

static enum err raise_level(void)
{
    static const struct configuration members = {
        .cluster_id = 5,
        .count = 1,
        .feature_level = FEATURE_LEVEL_0_3,
        .members = {{.id = 1, .name = "n1", .voter_incoming = true, .voter_outgoing = true}}};
    struct buffer data = {0};
    configuration_encode(&members, &data);
    struct raft_persist p = {.sequence = 1, .current_term = 1, .entries = entries_create(1, data.size)};
    entries_add(p.entries,
                &(struct entry){.index = 1, .term = 1, .type = ENTRY_CONFIG, .data = view_of(data.data, data.size)});
    enum err error = persist(LEVEL_GROUP, &p, 0);
    entries_free(&p.entries);
    buffer_free(&data);
    return error;
}

static void begin_with_blocks(void)
{
    begin();
    open_level_group();
    CU_ASSERT_EQUAL_FATAL(raise_level(), OK);
}

/* One commit: cuts `cut` entries off, appends `count` of this size, and trims all but the last `kept` (0: none). */
static enum err change(uint32_t group, uint64_t cut, uint64_t count, uint64_t size, uint64_t kept)
{
    struct model_group *g = &t.groups[group];
    uint64_t first = g->last - cut + 1, last = first + count - 1, term = g->term + (cut > 0 || g->term == 0);
    uint64_t through = kept != 0 && last > g->trimmed + kept ? last - kept : 0;
    struct raft_persist p = {.sequence = g->sequence + 1,
                             .current_term = term,
                             .truncate_from = cut > 0 ? first : 0,
                             .entries = test_entries(first, last, term, size)};
    enum err error = persist(group, &p, through);
    entries_free(&p.entries);
    if (error != OK) {
        return error;
    }
    for (uint64_t index = first; index <= last; index++) {
        ENTRY(g, index).term = (uint32_t)term;
        ENTRY(g, index).size = (uint32_t)size;
    }
    g->sequence++;
    g->term = term;
    g->last = last;
    g->trimmed = MAX(g->trimmed, through);
    return log_db_maintain(t.db, false, false);
}

static void append(uint32_t group, uint64_t count, uint64_t size, uint64_t kept)
{
    CU_ASSERT_EQUAL_FATAL(change(group, 0, count, size, kept), OK);
}

static void expect_entry(const struct model_group *g, uint64_t index, const struct entry *e)
{
    struct entries *made = test_entries(index, index, ENTRY(g, index).term, ENTRY(g, index).size);
    const struct entry *wanted = &made->items[0];
    bool same = e->index == index && e->term == wanted->term && e->origin == wanted->origin &&
                e->request_id == wanted->request_id && view_equal(e->data, wanted->data);
    entries_free(&made);
    CU_ASSERT_TRUE_FATAL(same);
}

static void expect_reads(void)
{
    for (uint32_t group = 0; group < GROUPS; group++) {
        const struct model_group *g = &t.groups[group];
        for (uint64_t index = g->trimmed + 1; index <= g->last;) {
            struct entries *read = NULL;
            CU_ASSERT_EQUAL_FATAL(log_db_read(t.db, group, index, g->last, 20000, &read), OK);
            for (size_t i = 0; i < read->count; i++) {
                expect_entry(g, index++, &read->items[i]);
            }
            entries_free(&read);
        }
    }
}

/* The rows come in the order of the former table, also without ORDER BY. */
static void expect_view(void)
{
    sqlite3 *reader = NULL;
    sqlite3_stmt *s = NULL;
    CU_ASSERT_EQUAL_FATAL(sqlite3_open_v2(t.path, &reader, SQLITE_OPEN_READONLY, NULL), SQLITE_OK);
    CU_ASSERT_EQUAL(sqlite3_exec(reader, "PRAGMA trusted_schema=OFF", NULL, NULL, NULL), SQLITE_OK);
    CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(reader, "SELECT * FROM log WHERE type = 1", -1, &s, NULL), SQLITE_OK);
    for (uint32_t group = 0; group < GROUPS; group++) {
        const struct model_group *g = &t.groups[group];
        for (uint64_t index = g->trimmed + 1; index <= g->last; index++) {
            CU_ASSERT_EQUAL_FATAL(sqlite3_step(s), SQLITE_ROW);
            CU_ASSERT_EQUAL_FATAL(sqlite3_column_int64(s, 1), group);
            CU_ASSERT_EQUAL_FATAL(sqlite3_column_type(s, 10), SQLITE_BLOB);
            const void *data = sqlite3_column_blob(s, 10);
            expect_entry(g, index,
                         &(struct entry){.index = (uint64_t)sqlite3_column_int64(s, 2),
                                         .term = (uint64_t)sqlite3_column_int64(s, 3),
                                         .origin = (uint64_t)sqlite3_column_int64(s, 5),
                                         .request_id = (uint64_t)sqlite3_column_int64(s, 6),
                                         .data = view_of(data, (size_t)sqlite3_column_bytes(s, 10))});
        }
    }
    CU_ASSERT_EQUAL(sqlite3_step(s), SQLITE_DONE);
    (void)sqlite3_finalize(s);
    (void)sqlite3_close(reader);
}

static void expect_log(void)
{
    struct problem problem = {""};
    expect_reads();
    expect_view();
    CU_ASSERT_EQUAL(log_db_check(t.folder, &problem), OK);
}

static uint64_t number_of(const char *sql)
{
    char text[32] = "";
    CU_ASSERT_TRUE(test_sqlite3("-readonly", t.path, sql, text, sizeof(text)));
    return strtoull(text, NULL, 10);
}

static struct db_figures figures(void)
{
    struct db_figures out;
    log_db_figures(t.db, &out);
    return out;
}

static void give_back(bool scarce)
{
    for (bool more = true; more;) {
        CU_ASSERT_EQUAL_FATAL(log_db_give_back(t.db, scarce, &more), OK);
    }
}

/* ---- any course of events -------------------------------------------------------------------------- */

/* Group 0 is busy, and trims often. The others keep their few entries for long. */
static enum err random_change(uint64_t *seed)
{
    static const uint64_t sizes_below[] = {2, 300, 5000, 20000};
    uint32_t group = random_below(seed, 4) > 0 ? 0 : 1 + (uint32_t)random_below(seed, GROUPS - 1);
    const struct model_group *g = &t.groups[group];
    uint64_t cut = random_below(seed, group == 0 ? 8 : 24) == 0 ? random_below(seed, g->last - g->trimmed + 1) : 0;
    uint64_t size = random_below(seed, sizes_below[random_below(seed, group == 0 ? 4 : 2)]);
    uint64_t kept = random_below(seed, group == 0 ? 5 : 40) == 0 ? 1 + random_below(seed, 20) : 0;
    return change(group, cut, 1 + random_below(seed, 8), size, kept);
}

static void random_step(uint64_t *seed)
{
    uint64_t choice = random_below(seed, 200);
    if (choice == 0) {
        CU_ASSERT_EQUAL(log_db_drop_group(t.db, 2), OK);
        t.groups[2].trimmed = t.groups[2].last = 0;
        CU_ASSERT_FALSE(recover(2).damaged);
    } else if (choice < 4) {
        reopen();
    } else if (choice < 7) {
        give_back(true);
    } else if (choice < 15) {
        expect_log();
    } else if (choice < 35) {
        fault_vfs_arm(FAULT_WRITE, "raft.db-wal", 1, SQLITE_FULL, FAULT_STAY);
        CU_ASSERT_EQUAL_FATAL(random_change(seed), ERR_DISK_FULL);
        fault_vfs_disarm();
    } else {
        CU_ASSERT_EQUAL_FATAL(random_change(seed), OK);
    }
}

/* Traps 66 and 68. The log begins as rows. The first attempt to get the blocks finds the disk full. */
static void the_log_has_what_the_model_has(void)
{
    uint64_t seed = 27;
    begin();
    for (int step = 0; step < 4000; step++) {
        if (step == 100) {
            open_level_group();
            fault_vfs_arm(FAULT_WRITE, "raft.db-wal", 1, SQLITE_FULL, FAULT_ONCE);
            CU_ASSERT_EQUAL(raise_level(), ERR_DISK_FULL);
            append(0, 1, 10, 0);
            CU_ASSERT_EQUAL(raise_level(), OK);
        }
        random_step(&seed);
    }
    expect_log();
    CU_ASSERT_TRUE(number_of("SELECT position FROM log_start") > 10 << 20);
    end();
}

/* Headers and data end at every place of a block. */
static void records_of_every_length(void)
{
    begin_with_blocks();
    for (uint64_t size = LOG_BLOCK_BYTES - LOG_HEADER_BYTES_MAX; size <= LOG_BLOCK_BYTES; size++) {
        append(0, 1, 0, 0);
        CU_ASSERT_EQUAL(change(0, 1, 1, size, 0), OK); /* after a cut, a new block begins */
        append(0, 1, size % 2, 0);
    }
    append(0, 1, 2 << 20, 0);
    expect_log();
    reopen();
    expect_log();
    end();
}

/* Holdfast 0.3 has left such files where a snapshot or a backup had brought the level. */
static void a_start_takes_the_format_from_the_table(void)
{
    struct log_recovered found;
    const struct kv_meta kv = {.revision = 1, .configuration.feature_level = FEATURE_LEVEL_0_3};
    begin();
    append(0, 20, 300, 0);
    open_file();
    CU_ASSERT_EQUAL_FATAL(log_db_recover(t.db, 0, &kv, &found), OK);
    log_recovered_free(&found);
    CU_ASSERT_EQUAL(number_of("PRAGMA user_version"), LOG_FORMAT_BLOCKS);
    reopen();
    append(0, 20, 300, 0);
    expect_log();
    end();
}

/* The process dies at any write of the upgrade. An operator's own views neither stop it nor miss later entries. */
static void killed_during_the_upgrade(void)
{
    bool struck = true;
    for (uint64_t nth = 1; struck; nth++) {
        begin();
        append(0, 20, 300, 0);
        log_db_close(&t.db);
        CU_ASSERT_TRUE(test_sqlite3(
            "", t.path, "CREATE VIEW own AS SELECT idx FROM log; CREATE VIEW broken AS SELECT * FROM gone", NULL, 0));
        reopen();
        open_level_group();
        fault_vfs_arm(FAULT_CHANGE, "", nth, SQLITE_IOERR, FAULT_DIE);
        enum err error = raise_level();
        struck = fault_vfs_struck();
        CU_ASSERT_EQUAL(error, struck ? ERR_IO : OK);
        log_db_close(&t.db);
        fault_vfs_disarm();
        reopen();
        append(0, 20, 300, 0);
        expect_log();
        CU_ASSERT_EQUAL(number_of("SELECT max(idx) FROM own"), 40);
        end();
    }
}

/* ---- what is written ------------------------------------------------------------------------------- */

/* A quiet group does not keep the blocks of a busy one in use, and keeps its entries (trap 67). */
static void a_steady_load_writes_little_more_than_its_entries(void)
{
    enum { COMMITS = 600, COUNT = 32, SIZE = 2100 };
    uint64_t wal_bytes = 0, copied_bytes = 0;
    begin_with_blocks();
    for (int i = 0; i < COMMITS; i++) {
        if (i % 16 == 0) {
            append(1, 1, 30, 0);
        }
        struct db_figures before = figures();
        append(0, COUNT, SIZE, i % 16 == 0 ? 100 : 0);
        struct db_figures after = figures();
        wal_bytes += after.wal_bytes - (after.wal_bytes > before.wal_bytes ? before.wal_bytes : 0);
        copied_bytes += (after.checkpoints - before.checkpoints) * after.file_bytes;
    }
    CU_ASSERT_TRUE(wal_bytes < COMMITS * ((uint64_t)COUNT * SIZE + 4 * PAGE_BYTES));
    CU_ASSERT_TRUE(copied_bytes > 0 && copied_bytes < wal_bytes / 6);
    CU_ASSERT_TRUE(figures().file_bytes < 2 << 20);
    CU_ASSERT_TRUE(number_of("SELECT count(*) FROM log_rows WHERE group_id = 1") > 30);
    expect_log();
    CU_ASSERT_EQUAL(log_db_release_idle(t.db), OK);
    CU_ASSERT_EQUAL(figures().wal_bytes, 0);
    end();
}

/* The changed pages of these commits do not fit into the usual cache, and would push the inner pages out of it. */
static void a_large_commit_reads_few_times(void)
{
    enum { COUNT = 8, SIZE = 512 << 10 };
    begin_with_blocks();
    for (int i = 0; i < 5; i++) {
        append(0, COUNT, SIZE, COUNT);
    }
    fault_vfs_arm(FAULT_READ, "", 0, SQLITE_OK, FAULT_ONCE);
    CU_ASSERT_EQUAL(change(0, 0, COUNT, SIZE, COUNT), OK);
    CU_ASSERT(fault_vfs_matched() < COUNT * SIZE / PAGE_BYTES / 4);
    end();
}

/* Commits are slower while the WAL grows. These change so few blocks that a longer WAL would save nothing. */
static void small_commits_keep_a_short_wal(void)
{
    begin_with_blocks();
    append(0, 3, 3 << 20, 0);
    CU_ASSERT_EQUAL(log_db_maintain(t.db, true, true), OK);
    for (int i = 0; i < 700; i++) {
        append(0, 1, 300, 0);
        CU_ASSERT_TRUE_FATAL(figures().wal_bytes < 5 << 20);
    }
    end();
}

static uint64_t wal_file_bytes(void)
{
    char path[sizeof(t.path) + 4];
    struct stat file;
    (void)snprintf(path, sizeof(path), "%s-wal", t.path);
    CU_ASSERT_EQUAL_FATAL(stat(path, &file), 0);
    return (uint64_t)file.st_size;
}

/* Clients would wait for each truncation, and later for the file to grow again. */
static void the_wal_keeps_its_size_when_a_member_falls_behind(void)
{
    begin_with_blocks();
    for (int mib = 1; mib <= 40; mib++) {
        append(0, 1, 1 << 20, 8);
    }
    uint64_t bytes = wal_file_bytes();
    CU_ASSERT(bytes > 32 << 20);
    for (int mib = 1; mib <= 145; mib++) {
        append(0, 1, 1 << 20, 0);
        CU_ASSERT(wal_file_bytes() >= bytes);
    }
    end();
}

/* A member is away, so nothing is trimmed. No checkpoint has much to copy, and the room comes back afterwards. */
static void a_long_log_is_copied_in_small_steps(void)
{
    begin_with_blocks();
    append(1, 10, 30000, 0);
    for (int mib = 1; mib <= 145; mib++) {
        append(0, 1, 1 << 20, 0);
        CU_ASSERT_TRUE(figures().wal_bytes < (mib < 127 ? 22U : 6U) << 20);
    }
    append(0, 2, 10, 1);
    give_back(false);
    CU_ASSERT_TRUE(figures().used_bytes < 1 << 20);
    CU_ASSERT_TRUE(number_of("SELECT count(*) FROM log_blocks") * PAGE_BYTES < 50 << 20);
    give_back(true);
    CU_ASSERT_TRUE(figures().file_bytes < 1 << 20);
    expect_log();
    end();
}

/* On a full disk the WAL cannot grow. So each slice must begin at the start of the WAL. */
static void scarce_room_comes_back_through_a_short_wal(void)
{
    begin_with_blocks();
    append(0, 3, 1 << 20, 0);
    append(0, 2, 10, 1);
    for (bool more = true; more;) {
        CU_ASSERT_EQUAL_FATAL(log_db_give_back(t.db, true, &more), OK);
        CU_ASSERT_TRUE(figures().wal_bytes < 1 << 20);
    }
    CU_ASSERT_TRUE(figures().file_bytes < 1 << 20);
    end();
}

/* ---- what an operator reads ------------------------------------------------------------------------ */

/* The steps that SQLite takes for a query, which must give this number. */
static uint64_t steps_of(const char *sql, uint64_t wanted)
{
    sqlite3 *reader = NULL;
    sqlite3_stmt *s = NULL;
    CU_ASSERT_EQUAL_FATAL(sqlite3_open_v2(t.path, &reader, SQLITE_OPEN_READONLY, NULL), SQLITE_OK);
    CU_ASSERT_EQUAL(sqlite3_exec(reader, "PRAGMA trusted_schema=OFF", NULL, NULL, NULL), SQLITE_OK);
    CU_ASSERT_EQUAL_FATAL(sqlite3_prepare_v2(reader, sql, -1, &s, NULL), SQLITE_OK);
    CU_ASSERT_EQUAL(sqlite3_step(s), SQLITE_ROW);
    CU_ASSERT_EQUAL((uint64_t)sqlite3_column_int64(s, 0), wanted);
    uint64_t steps = (uint64_t)sqlite3_stmt_status(s, SQLITE_STMTSTATUS_VM_STEP, 0);
    (void)sqlite3_finalize(s);
    (void)sqlite3_close(reader);
    return steps;
}

/* Reading a header alone takes more than 100 steps. A start gives the view to a file that has another one. */
static void the_newest_entries_come_without_reading_the_others(void)
{
    enum { COUNT = 10000, STEPS_OF_AN_ENTRY_MAX = 25 };
    const char *newest =
        "SELECT sum(size) FROM (SELECT * FROM log_readable WHERE group_id = 1 ORDER BY idx DESC LIMIT 20)";
    const char *of_quiet_group =
        "SELECT sum(size) FROM (SELECT * FROM log_readable WHERE group_id = 2 ORDER BY idx DESC LIMIT 20)";
    uint64_t steps[2];
    begin_with_blocks();
    log_db_close(&t.db);
    CU_ASSERT_TRUE(
        test_sqlite3("", t.path, "DROP VIEW log_readable; CREATE VIEW log_readable AS SELECT * FROM log", NULL, 0));
    reopen();
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        append(0, COUNT, 10, 0);
        append(1, COUNT, 30, 0);
        append(0, 500, 10, 0);
        steps[i] = steps_of(newest, 20 * 30);
    }
    CU_ASSERT_TRUE(steps[1] < steps[0] + COUNT * STEPS_OF_AN_ENTRY_MAX);
    append(2, 20, 7, 0);
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        append(1, COUNT, 0, 0);
        steps[i] = steps_of(of_quiet_group, 20 * 7);
    }
    CU_ASSERT_TRUE(steps[1] < steps[0] + COUNT * STEPS_OF_AN_ENTRY_MAX);
    end();
}

/* Each part of the log in which the view looks an entry up: rows, and blocks near to and far from the end. */
static void the_readable_view_has_each_entry(void)
{
    begin();
    append(0, 20, 300, 0);
    open_level_group();
    CU_ASSERT_EQUAL_FATAL(raise_level(), OK);
    append(1, 3, 9000, 0);
    append(0, 7000, 25, 7015);
    CU_ASSERT_EQUAL(change(0, 2, 1, 5000, 0), OK);
    (void)steps_of("SELECT count(*) FROM log_readable", 7015 - 1 + 3 + 1);
    (void)steps_of("SELECT count(*) FROM (SELECT group_id, idx, term, size, request_hex FROM log_readable"
                   " EXCEPT SELECT group_id, idx, term, length(data), printf('%016x', request_id) FROM log)",
                   0);
    (void)steps_of("SELECT idx FROM log_readable", 6);
    end();
}

/* ---- damage ---------------------------------------------------------------------------------------- */

/* The log ends after `last`, the leader sends other entries, and the next start finds no damage. */
static void expect_cut(uint64_t last)
{
    struct problem problem = {""};
    CU_ASSERT_EQUAL(log_db_check(t.folder, &problem), ERR_CORRUPT);
    open_file();
    struct log_recovered found = recover(0);
    CU_ASSERT_TRUE(found.damaged && found.may_not_vote);
    CU_ASSERT_EQUAL_FATAL(found.last_log_index, last);
    t.groups[0].last = last;
    t.groups[0].term++;
    append(0, 30, 700, 0);
    reopen();
    expect_log();
}

/* Trap 22. Block 2 has a part of entry 8, and the last block a part of entry 20. */
static void a_damaged_block_cuts_the_log(void)
{
    static const struct {
        const char *sql;
        uint64_t last;
    } cases[] = {
        {"UPDATE log_blocks SET data = zeroblob(length(data)) WHERE number = 2", 7},
        {"UPDATE log_blocks SET data = x'00' WHERE number = 2", 7},
        {"UPDATE log_blocks SET number = 3 WHERE number = 2", 7},
        {"UPDATE log_blocks SET number = -2 WHERE number = 2", 7},
        {"UPDATE log_blocks SET first_at = first_at + 1 WHERE number = 2", 7},
        {"UPDATE log_blocks SET next_slot = slot WHERE number = 2", 7},
        {"DELETE FROM log_blocks WHERE number = 2", 7},
        {"DELETE FROM log_blocks WHERE number = 5", 19},
        {"DELETE FROM log_blocks", 0},
    };
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct entries *read = NULL;
        begin_with_blocks();
        append(0, 20, 980, 0);
        CU_ASSERT_TRUE(test_sqlite3("", t.path, cases[i].sql, NULL, 0));
        CU_ASSERT_EQUAL(log_db_read(t.db, 0, 1, 20, UINT64_MAX, &read), ERR_CHECKSUM);
        expect_cut(cases[i].last);
        end();
    }
}

/* The disk has lost the write that erased entries 4 and 5. The entries of the next term must not count as those that follow them. */
static void erased_entries_that_return_are_noticed(void)
{
    begin_with_blocks();
    append(0, 5, 100, 0);
    log_db_close(&t.db);
    CU_ASSERT_TRUE(test_sqlite3("", t.path, "CREATE TABLE old AS SELECT * FROM log_blocks", NULL, 0));
    reopen();
    CU_ASSERT_EQUAL(change(0, 2, 5, 100, 0), OK);
    log_db_close(&t.db);
    CU_ASSERT_TRUE(test_sqlite3("", t.path, "REPLACE INTO log_blocks SELECT * FROM old", NULL, 0));
    ENTRY(&t.groups[0], 4).term = ENTRY(&t.groups[0], 5).term = 1;
    expect_cut(5);
    end();
}

static void a_damaged_start_loses_all_blocks(void)
{
    begin_with_blocks();
    append(0, 20, 980, 0);
    log_db_close(&t.db);
    CU_ASSERT_TRUE(test_sqlite3("", t.path, "UPDATE log_start SET position = 64", NULL, 0));
    expect_cut(0);
    end();
}

SUITE("store: entries in blocks", TEST(the_log_has_what_the_model_has), TEST(records_of_every_length),
      TEST(a_start_takes_the_format_from_the_table), TEST(killed_during_the_upgrade),
      TEST(a_steady_load_writes_little_more_than_its_entries), TEST(small_commits_keep_a_short_wal),
      TEST(a_large_commit_reads_few_times), TEST(a_long_log_is_copied_in_small_steps),
      TEST(the_wal_keeps_its_size_when_a_member_falls_behind), TEST(scarce_room_comes_back_through_a_short_wal),
      TEST(a_damaged_block_cuts_the_log), TEST(erased_entries_that_return_are_noticed),
      TEST(a_damaged_start_loses_all_blocks), TEST(the_newest_entries_come_without_reading_the_others),
      TEST(the_readable_view_has_each_entry))
