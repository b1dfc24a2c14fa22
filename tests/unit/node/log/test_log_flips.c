/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Flips bits in every page of a small raft.db, and opens the node's files as a start does. Each flip is harmless, or is found and
 * repaired (trap 65). The file has two groups, entries in rows and in blocks, and free pages.
 */
#include "../harness_runner.h"
#include "long_run.h"
#include "node/node.h"

#include "../../store/store_test.h"

#define GROUPS     2
#define PAGE_BYTES 4096
#define CLUSTER_ID UINT64_C(0x1122334455667788)
#define TERM       3
#define VOTE       7
#define TRIMMED    10
#define APPLIED    14
#define LAST       30
#define ENTRY_SIZE 300

enum setting {
    OTHERS,    /* two more voters */
    OLD_MARK,  /* ... and a power cut has left raft.mark one persist behind */
    SUSPENDED, /* ... or the node has not caught up after earlier damage */
    ALONE,     /* the only member */
};

static struct {
    struct config config;
    enum setting setting;
    struct node_identity identity;
    struct test_files files;
    struct kv_meta data_table; /* of group 1 */
    struct node_stores stores;
    struct log_recovered found[GROUPS];
    /* A raised trimmed_index looks like an old table. The start has then only counted itself in the file. */
    bool table_seems_old;
    size_t harmless, repaired, replaced, refused;
} t;

static void be_silent(void *context, enum log_level level, const char *line, size_t size)
{
    UNUSED(context);
    UNUSED(level);
    UNUSED(line);
    UNUSED(size);
}

/* ---- the files ------------------------------------------------------------------------------------- */

static enum err persist(struct log_db *db, uint32_t group, uint64_t first, uint64_t last, size_t size, uint64_t trim)
{
    static uint64_t sequence = 1000;
    bool more = false;
    sequence = MAX(sequence, t.found[group].persist_sequence) + 1;
    struct raft_persist p = {.sequence = sequence,
                             .current_term = MAX(t.found[group].current_term, (uint64_t)TERM),
                             .voted_for = t.found[group].voted_for != 0 ? t.found[group].voted_for : VOTE,
                             .entries = test_entries(first, last, TERM, size),
                             .voting_suspended = t.setting == SUSPENDED,
                             .feature_level = last > TRIMMED + 2 ? FEATURE_LEVEL_NEWEST : 0};
    enum err error = log_db_begin(db);
    error = error == OK ? log_db_persist(db, group, &p) : error;
    error = error == OK && trim != 0 ? log_db_trim(db, group, trim, UINT32_MAX, &more) : error;
    entries_free(&p.entries);
    return error == OK ? log_db_commit(db) : error;
}

static void write_table(struct kv_writer *writer)
{
    struct configuration *members = mem_zalloc(sizeof(*members));
    members->cluster_id = CLUSTER_ID;
    members->count = t.setting == ALONE ? 1 : 3;
    members->feature_level = FEATURE_LEVEL_NEWEST;
    for (size_t i = 0; i < members->count; i++) {
        struct member *m = &members->members[i];
        *m = (struct member){.id = i == 0 ? t.identity.member_id : i, .voter_incoming = true, .voter_outgoing = true};
        (void)snprintf(m->name, sizeof(m->name), "n%zu", i + 1);
    }
    struct kv_batch batch = {.applied_index = APPLIED, .applied_term = TERM, .revision = 1, .members = members};
    CU_ASSERT_EQUAL_FATAL(kv_writer_write(writer, &batch), OK);
    t.data_table = (struct kv_meta){.applied_index = APPLIED, .applied_term = TERM, .configuration = *members};
    mem_free(members);
}

static void make_files(enum setting setting)
{
    struct problem problem = {""};
    struct bytes old_mark = {0};
    memset(&t, 0, sizeof(t));
    t.setting = setting;
    t.config = (struct config){.cluster = "demo", .node = "n1", .member_count = 1, .store.repairs_per_day = 3};
    (void)snprintf(t.config.data_dir, sizeof(t.config.data_dir), "%s/holdfast-test-XXXXXX",
                   access("/dev/shm", W_OK) == 0 ? "/dev/shm" : "/tmp");
    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(t.config.data_dir));
    log_set_sink(be_silent, NULL);
    test_log_make_0_1(t.config.data_dir);
    CU_ASSERT_EQUAL_FATAL(node_stores_open(&t.config, 1, false, &t.stores, &problem), EXIT_CODE_OK);
    struct log_db *db = t.stores.log;
    CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 1, &kv_empty, &t.found[1]), OK);
    CU_ASSERT_EQUAL(log_db_begin(db), OK);
    CU_ASSERT_EQUAL(log_db_set_cluster_id(db, CLUSTER_ID), OK);
    CU_ASSERT_EQUAL(log_db_commit(db), OK);
    log_db_identity(db, &t.identity);
    CU_ASSERT_EQUAL(persist(db, 0, 1, TRIMMED, 5000, 0), OK); /* these rows leave free pages */
    CU_ASSERT_EQUAL(persist(db, 1, 1, TRIMMED + 2, ENTRY_SIZE, TRIMMED), OK);
    CU_ASSERT_EQUAL(persist(db, 1, TRIMMED + 3, APPLIED, ENTRY_SIZE, 0), OK); /* the first blocks come after it */
    CU_ASSERT_EQUAL(persist(db, 0, TRIMMED + 1, LAST - 1, ENTRY_SIZE, TRIMMED), OK);
    CU_ASSERT_EQUAL(persist(db, 1, APPLIED + 1, LAST, ENTRY_SIZE, 0), OK);
    CU_ASSERT_TRUE(test_file_read(t.config.data_dir, "raft.mark", &old_mark));
    CU_ASSERT_EQUAL(persist(db, 0, LAST, LAST, ENTRY_SIZE, 0), OK);
    write_table(t.stores.writer);
    node_stores_close(&t.stores);
    if (setting == OLD_MARK) {
        test_file_write(t.config.data_dir, "raft.mark", bytes_view(&old_mark));
    }
    bytes_free(&old_mark);
    test_files_read(t.config.data_dir, &t.files);
    CU_ASSERT_TRUE(t.files.db.data[39] > 1); /* the number of free pages */
}

static void remove_files(void)
{
    log_set_sink(NULL, NULL);
    test_files_free(&t.files);
    test_folder_remove(t.config.data_dir);
}

static void put_files_back(void)
{
    static const char *const others[] = {"raft.db-wal", "raft.db-shm", LOG_KEPT_NAME, LOG_KEPT_NAME "-wal"};
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        char path[sizeof(t.config.data_dir) + 32];
        (void)snprintf(path, sizeof(path), "%s/%s", t.config.data_dir, others[i]);
        (void)unlink(path);
    }
    test_file_write(t.config.data_dir, "raft.db", bytes_view(&t.files.db));
    test_file_write(t.config.data_dir, "raft.mark", bytes_view(&t.files.mark));
}

static bool file_is(const char *name, struct view content)
{
    struct bytes file = {0};
    bool same = test_file_read(t.config.data_dir, name, &file) && view_equal(bytes_view(&file), content);
    bytes_free(&file);
    return same;
}

/* ---- a start --------------------------------------------------------------------------------------- */

static enum exit_code start(void)
{
    struct problem problem = {""};
    enum exit_code code = node_stores_open(&t.config, 2, false, &t.stores, &problem);
    t.table_seems_old = strstr(problem.text, "has lost keys") != NULL;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    t.found[0] = t.stores.recovered;
    log_db_set_has_others(t.stores.log, true);
    enum err error = log_db_recover(t.stores.log, 1, &t.data_table, &t.found[1]);
    if (error != OK) {
        node_stores_close(&t.stores);
        return node_exit_code(error);
    }
    mem_free(t.found[1].term_runs);
    return EXIT_CODE_OK;
}

/* The entries that the log has after kv.db are those that were written. */
static bool has_right_entries(uint32_t group, uint64_t last)
{
    struct entries *read = NULL;
    bool right = log_db_read_after(t.stores.log, group, APPLIED, last, &read) == OK;
    for (size_t i = 0; right && read != NULL && i < read->count; i++) {
        struct entries *written = test_entries(APPLIED + 1 + i, APPLIED + 1 + i, TERM, ENTRY_SIZE);
        right = read->items[i].term == TERM && view_equal(read->items[i].data, written->items[0].data);
        entries_free(&written);
    }
    entries_free(&read);
    return right;
}

/* The node breaks no promise: it has its vote, and either has its whole log or does not vote. Without the newest mark, a greater term
 * looks like one that the node had just written. */
static bool keeps_promises(uint32_t group, uint64_t last)
{
    const struct log_recovered *found = &t.found[group];
    bool has_vote = found->current_term == TERM && found->voted_for == VOTE;
    bool has_later_term = t.setting == OLD_MARK && found->current_term > TERM;
    bool must_not_vote = found->last_log_index != last || t.setting == SUSPENDED;
    return (has_vote || has_later_term) && (found->may_not_vote || !must_not_vote) &&
           has_right_entries(group, found->last_log_index);
}

static bool is_itself(void)
{
    const struct node_identity *now = &t.stores.identity;
    return now->member_id == t.identity.member_id && now->cluster_id == CLUSTER_ID &&
           now->boot_number > t.identity.boot_number;
}

/* The node takes more entries, and its next start finds no damage. */
static bool goes_on(void)
{
    bool good = true;
    for (uint32_t group = 0; group < GROUPS; group++) {
        good = good && persist(t.stores.log, group, t.found[group].last_log_index + 1, LAST + 40, ENTRY_SIZE, 0) == OK;
    }
    node_stores_close(&t.stores);
    good = good && start() == EXIT_CODE_OK && !t.found[0].damaged && !t.found[1].damaged;
    return good && has_right_entries(0, LAST + 40) && has_right_entries(1, LAST + 40);
}

static bool survives_at_start(void)
{
    put_files_back();
    enum exit_code code = start();
    if (code != EXIT_CODE_OK) {
        t.refused++;
        return t.setting == ALONE && code == EXIT_CODE_DATA_FORMAT &&
               (t.table_seems_old || file_is("raft.db", bytes_view(&t.files.db)));
    }
    bool damaged = t.found[0].damaged || t.found[1].damaged;
    bool replaced = strstr(t.found[0].damage_text, "raft.db is gone") != NULL;
    bool lost = t.found[0].last_log_index != LAST || t.found[1].last_log_index != LAST;
    struct bytes kept = {0};
    bool is_kept = test_file_read(t.config.data_dir, LOG_KEPT_NAME, &kept) && kept.size > 0;
    bytes_free(&kept);
    t.harmless += !damaged;
    t.repaired += damaged && !replaced;
    t.replaced += replaced;
    bool good = is_itself() && keeps_promises(0, LAST) && keeps_promises(1, LAST);
    good = good && (!replaced || (t.setting != ALONE && file_is(LOG_KEPT_NAME, bytes_view(&t.files.db))));
    /* Entries are given up without a copy only where kv.db seems to end before the log. */
    good = good && (!lost || is_kept || strstr(t.found[t.found[1].damaged].damage_text, "kv.db ends") != NULL);
    good = good && goes_on();
    node_stores_close(&t.stores);
    return good;
}

/* ---- while the node runs --------------------------------------------------------------------------- */

static void flip_in_file(size_t bit)
{
    char path[sizeof(t.config.data_dir) + 32];
    uint8_t byte = 0;
    (void)snprintf(path, sizeof(path), "%s/raft.db", t.config.data_dir);
    int fd = open(path, O_RDWR | O_CLOEXEC); /* this drops SQLite's locks, which no other process needs */
    CU_ASSERT_EQUAL_FATAL(pread(fd, &byte, 1, (off_t)(bit / 8)), 1);
    byte ^= (uint8_t)(1U << bit % 8);
    CU_ASSERT_EQUAL_FATAL(pwrite(fd, &byte, 1, (off_t)(bit / 8)), 1);
    (void)close(fd);
}

/* Uses the file as a leader does. last: of each group, as it was acknowledged. */
static enum err work(uint64_t last[GROUPS])
{
    struct log_db *db = t.stores.log;
    enum err error = log_db_release_idle(db);
    for (uint32_t group = 0; error == OK && group < GROUPS; group++) {
        struct entries *read = NULL;
        error = log_db_read(db, group, TRIMMED + 1, LAST, UINT64_MAX, &read);
        entries_free(&read);
        error = error == OK ? persist(db, group, LAST + 1, LAST + 20, ENTRY_SIZE, APPLIED) : error;
        last[group] = error == OK ? LAST + 20 : LAST;
    }
    return error == OK ? log_db_restart_wal(db) : error;
}

static bool survives_while_running(size_t bit)
{
    uint64_t last[GROUPS] = {LAST, LAST};
    put_files_back();
    CU_ASSERT_EQUAL_FATAL(start(), EXIT_CODE_OK);
    flip_in_file(bit);
    bool noticed = work(last) != OK;
    bool good = !noticed || (log_db_damage(t.stores.log) != NULL && log_db_note_damage(t.stores.log) == OK);
    t.repaired += noticed;
    t.harmless += !noticed;
    node_stores_close(&t.stores);
    good = good && start() == EXIT_CODE_OK && is_itself() && keeps_promises(0, last[0]) && keeps_promises(1, last[1]);
    good = good && goes_on();
    node_stores_close(&t.stores);
    return good;
}

/* ---- which bits ------------------------------------------------------------------------------------ */

/* SQLite's header, the head of each page, and its end: there are the rows of the small tables, and the first cell of each other page. */
static bool is_dense(size_t at)
{
    size_t in_page = at % PAGE_BYTES;
    bool small_table = at / PAGE_BYTES >= 2 && at / PAGE_BYTES <= 4; /* node, groups, hard_state */
    return at < 112 || in_page < 12 || in_page >= PAGE_BYTES - (small_table ? 64 : 4);
}

/* Takes one in `dense` of those bits, and one in `sparse` of the others. */
static void flip_bits(uint64_t dense, uint64_t sparse, bool running)
{
    uint64_t seed = 46 + t.setting;
    for (size_t bit = 0; bit < t.files.db.size * 8; bit++) {
        if (random_below(&seed, is_dense(bit / 8) ? dense : sparse) != 0) {
            continue;
        }
        uint8_t mask = (uint8_t)(running ? 0 : 1U << bit % 8);
        t.files.db.data[bit / 8] ^= mask;
        if (!(running ? survives_while_running(bit) : survives_at_start())) {
            (void)fprintf(stderr, "page %zu, byte %zu, bit %zu: %s / %s\n", bit / 8 / PAGE_BYTES + 1,
                          bit / 8 % PAGE_BYTES, bit % 8, t.found[0].damage_text, t.found[1].damage_text);
            CU_FAIL("the flip is neither harmless nor repaired");
        }
        t.files.db.data[bit / 8] ^= mask;
    }
}

static void each_flip_is_harmless_or_repaired(void)
{
    make_files(OTHERS);
    flip_bits(short_or_long(80, 4), short_or_long(40000, 2000), false);
    CU_ASSERT_TRUE(t.harmless > 0 && t.repaired > 0 && t.replaced > 0);
    remove_files();
}

static void each_flip_under_a_running_node_is_harmless_or_repaired(void)
{
    make_files(OTHERS);
    flip_bits(short_or_long(160, 10), short_or_long(80000, 5000), true);
    CU_ASSERT_TRUE(t.harmless > 0 && t.repaired > 0);
    remove_files();
}

static void the_only_member_loses_nothing(void)
{
    make_files(ALONE);
    flip_bits(short_or_long(200, 20), short_or_long(100000, 10000), false);
    CU_ASSERT_TRUE(t.harmless > 0 && t.refused > 0);
    remove_files();
}

/* The row of group 0 in hard_state, which has no checksum. The short run flips the lowest bit of each byte. */
static void no_flip_takes_a_promise_back(void)
{
    static const enum setting settings[] = {OLD_MARK, SUSPENDED, ALONE};
    for (size_t i = 0; i < ARRAY_COUNT(settings); i++) {
        make_files(settings[i]);
        uint8_t *page = t.files.db.data + 4 * PAGE_BYTES;
        uint8_t *row = page + (page[8] << 8 | page[9]);
        for (size_t bit = 0; bit < 8 * (size_t)(row[0] + 2); bit += short_or_long(8, 1)) {
            row[bit / 8] ^= (uint8_t)(1U << bit % 8);
            CU_ASSERT_TRUE(survives_at_start());
            row[bit / 8] ^= (uint8_t)(1U << bit % 8);
        }
        CU_ASSERT_TRUE(t.repaired > 0);
        remove_files();
    }
}

/* The count of free pages, an entry of the pointer map, and the byte that forbids writing. */
static void the_only_member_keeps_all_rows_of_a_broken_structure(void)
{
    static const size_t places[] = {39, PAGE_BYTES + 5 * 10, 18};
    make_files(ALONE);
    for (size_t i = 0; i < ARRAY_COUNT(places); i++) {
        t.files.db.data[places[i]] ^= 4;
        put_files_back();
        CU_ASSERT_EQUAL_FATAL(start(), EXIT_CODE_OK);
        CU_ASSERT_FALSE(t.found[0].may_not_vote || t.found[1].may_not_vote);
        CU_ASSERT_TRUE(file_is(LOG_KEPT_NAME, bytes_view(&t.files.db)));
        CU_ASSERT_TRUE(is_itself() && keeps_promises(0, LAST) && keeps_promises(1, LAST) && goes_on());
        node_stores_close(&t.stores);
        t.files.db.data[places[i]] ^= 4;
    }
    remove_files();
}

/* A page with more cells than rows makes SQLite's copy fail with "full". The node must not wait for room because of that. */
static void too_many_cells_are_no_full_disk(void)
{
    enum { TABLE_LEAF = 13, CELL_COUNT_LOW = 4 };
    make_files(ALONE);
    for (size_t at = PAGE_BYTES; at < t.files.db.size; at += PAGE_BYTES) {
        if (t.files.db.data[at] == TABLE_LEAF) {
            t.files.db.data[at + CELL_COUNT_LOW] ^= 16;
            CU_ASSERT_TRUE(survives_at_start());
            t.files.db.data[at + CELL_COUNT_LOW] ^= 16;
        }
    }
    CU_ASSERT_TRUE(t.refused > 0);
    remove_files();
}

/* ---- what is not replaced -------------------------------------------------------------------------- */

static void a_file_of_another_node_or_program_stays(void)
{
    make_files(OTHERS);
    t.files.db.data[0] ^= 1;
    put_files_back();
    t.config.node[1] = '2';
    CU_ASSERT_EQUAL(start(), EXIT_CODE_IDENTITY);
    CU_ASSERT_TRUE(file_is("raft.db", bytes_view(&t.files.db)));

    test_folder_empty(t.config.data_dir, 0);
    test_file_write(t.config.data_dir, "raft.db", bytes_view(&t.files.db));
    t.config.member_count = 3;
    CU_ASSERT_EQUAL(start(), EXIT_CODE_DATA_FORMAT);
    CU_ASSERT_TRUE(file_is("raft.db", bytes_view(&t.files.db)));
    remove_files();
}

static void change(const char *sql)
{
    char path[sizeof(t.config.data_dir) + 32];
    (void)snprintf(path, sizeof(path), "%s/raft.db", t.config.data_dir);
    CU_ASSERT_TRUE_FATAL(test_sqlite3("", path, sql, NULL, 0));
}

/* Holdfast 0.3 leaves no seal, and neither does a newer version that this one cannot read. */
static void without_a_seal(void)
{
    make_files(OTHERS);
    memset(t.files.mark.data + 512, 0, 512);
    put_files_back();
    change("PRAGMA user_version = 99");
    CU_ASSERT_EQUAL(start(), EXIT_CODE_DATA_FORMAT);

    put_files_back();
    change("UPDATE node SET cluster_id = cluster_id + 1");
    CU_ASSERT_EQUAL_FATAL(start(), EXIT_CODE_OK);
    CU_ASSERT_TRUE(is_itself() && keeps_promises(0, LAST));
    node_stores_close(&t.stores);
    remove_files();
}

/* A spoiled WAL has taken all transactions since the first start, and kv.db does not list the node yet. */
static void a_file_from_before_the_cluster_keeps_its_id(void)
{
    char folder[sizeof(t.config.data_dir) + 16];
    struct problem problem = {""};
    make_files(OTHERS);
    (void)snprintf(folder, sizeof(folder), "%s/group-0", t.config.data_dir);
    test_folder_empty(folder, 1);
    change("UPDATE node SET cluster_id = 0; DELETE FROM hard_state; DELETE FROM log_rows; DELETE FROM log_blocks");
    CU_ASSERT_EQUAL_FATAL(node_stores_open(&t.config, 2, false, &t.stores, &problem), EXIT_CODE_OK);
    CU_ASSERT_EQUAL(t.stores.identity.member_id, t.identity.member_id);
    CU_ASSERT_TRUE(t.stores.recovered.may_not_vote && t.stores.recovered.voted_for == VOTE);
    node_stores_close(&t.stores);
    remove_files();
}

/* A new start must not follow a new start for ever. */
static void a_start_knows_whether_it_has_helped(void)
{
    uint64_t last[GROUPS];
    make_files(OTHERS);
    CU_ASSERT_EQUAL_FATAL(start(), EXIT_CODE_OK);
    CU_ASSERT_FALSE(log_db_new_start_has_not_helped(t.stores.log));
    for (int transient = 1; transient >= 0; transient--) {
        flip_in_file(4 * PAGE_BYTES * 8);
        CU_ASSERT_EQUAL_FATAL(work(last), ERR_CORRUPT);
        CU_ASSERT_EQUAL(log_db_note_damage(t.stores.log), OK);
        node_stores_close(&t.stores);
        if (transient) {
            flip_in_file(4 * PAGE_BYTES * 8);
        }
        CU_ASSERT_EQUAL_FATAL(start(), EXIT_CODE_OK);
        CU_ASSERT_EQUAL(t.found[0].may_not_vote, !transient);
        CU_ASSERT_TRUE(log_db_new_start_has_not_helped(t.stores.log));
    }
    CU_ASSERT_EQUAL(persist(t.stores.log, 0, APPLIED + 1, LAST, ENTRY_SIZE, 0), OK); /* it has caught up */
    CU_ASSERT_FALSE(log_db_new_start_has_not_helped(t.stores.log));
    node_stores_close(&t.stores);
    remove_files();
}

SUITE("node: flipped bits in raft.db", TEST(each_flip_is_harmless_or_repaired),
      TEST(each_flip_under_a_running_node_is_harmless_or_repaired), TEST(the_only_member_loses_nothing),
      TEST(the_only_member_keeps_all_rows_of_a_broken_structure), TEST(no_flip_takes_a_promise_back),
      TEST(too_many_cells_are_no_full_disk), TEST(a_file_of_another_node_or_program_stays), TEST(without_a_seal),
      TEST(a_file_from_before_the_cluster_keeps_its_id), TEST(a_start_knows_whether_it_has_helped))
