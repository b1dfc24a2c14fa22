/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_restore.c: a backup becomes the data directory of a new cluster, with its keys, history, leases and revision. If
 * the revision is raised, the older ones are marked as compacted. Incomplete or foreign files are refused, each with
 * its own message. If a restore is killed or fails at any write, no node starts with the directory, and the restore can
 * be repeated. (src/files/backup/backup.c, restore.c, restore_check.c)
 */
#include "../../kv/fixture.h"
#include "fault_vfs.h"
#include "restore.h"
#include "../../store/store_test.h"

#include "base/sha256.h"
#include "long_run.h"

#define LEASE     77
#define LEASE_TTL 30

static const struct member own = {.name = "n1", .peer = "here:2380", .client = "here:2379"};

struct source {
    char folder[TEST_PATH_MAX];        /* with the backup */
    char file[TEST_PATH_MAX + 32];     /* its path */
    char data_dir[TEST_PATH_MAX + 32]; /* to restore into; not made */
};

/* Revisions 2 to 5: a = 1, b = 1, a = 2 with a lease, and b deleted. Revision 6: c = 1. */
static void fill(struct fixture *f)
{
    const struct command grant = {
        .op = COMMAND_LEASE_GRANT, .lease_id = LEASE, .ttl_s = LEASE_TTL, .cluster_time_us = 5000000};
    struct command put = fixture_put_command("a", "2");
    put.lease_id = LEASE;
    fixture_put(f, "a", "1");
    fixture_put(f, "b", "1");
    CU_ASSERT_EQUAL(fixture_error(f, &grant), OK);
    CU_ASSERT_EQUAL(fixture_error(f, &put), OK);
    CU_ASSERT_EQUAL(fixture_delete(f, "b", ""), 1);
    fixture_put(f, "c", "1");
    fixture_flush(f);
}

/* The backup is a copy of the fixture's table. */
static void source_copy(struct source *s, const struct fixture *f)
{
    char sql[2 * TEST_PATH_MAX];
    char table[TEST_PATH_MAX];
    sqlite3 *db = NULL;
    test_folder_make(s->folder);
    (void)snprintf(s->file, sizeof(s->file), "%s/backup.db", s->folder);
    (void)snprintf(s->data_dir, sizeof(s->data_dir), "%s/data", s->folder);
    (void)snprintf(table, sizeof(table), "%s/group-0/kv-0.db", f->directory);
    (void)snprintf(sql, sizeof(sql), "VACUUM INTO '%s'", s->file);
    CU_ASSERT_EQUAL_FATAL(sqlite3_open_v2(table, &db, SQLITE_OPEN_READONLY, NULL), SQLITE_OK);
    CU_ASSERT_EQUAL_FATAL(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
    (void)sqlite3_close(db);
}

/* A backup of holdfast 0.1, which tests can change with SQL. */
static void source_make(struct source *s)
{
    struct fixture f;
    fixture_start(&f);
    fixture_agree_on(&f, FEATURE_LEVEL_0_1);
    fill(&f);
    source_copy(s, &f);
    fixture_end(&f);
}

static int remove_one(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    return fixture_remove_one(path, status, type, walk);
}

static void source_remove(struct source *s)
{
    (void)nftw(s->folder, remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

static enum err restore_as(struct source *s, uint64_t cluster_id, int64_t bump, struct restored *out,
                           struct problem *problem)
{
    struct restore_settings settings = {.data_dir = s->data_dir,
                                        .cluster = "demo",
                                        .own = &own,
                                        .policy = {.voters = 3, .heal_after_s = 60},
                                        .seed = 5,
                                        .cluster_id = cluster_id};
    struct backup *b = NULL;
    enum err error = backup_open(s->file, &b, problem);
    if (error == OK) {
        settings.revision = backup_facts(b)->revision + bump;
        error = restore_run(b, &settings, out, problem);
    }
    backup_close(&b);
    return error;
}

static enum err restore(struct source *s, int64_t bump, struct restored *out, struct problem *problem)
{
    return restore_as(s, 555, bump, out, problem);
}

/* Opens the directory as a node does. It is not damaged and belongs to the new cluster. Its table stays open in `f`. */
static void check_node(const struct source *s, const struct restored *done, struct fixture *f)
{
    struct log_recovered found = {0};
    struct node_identity identity;
    struct problem problem = {""};
    CU_ASSERT_EQUAL(restore_check_marker(s->data_dir, &problem), OK);
    struct log_db *log = test_log_open(s->data_dir);
    CU_ASSERT_PTR_NOT_NULL_FATAL(log);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(log, 0, &done->kv, &found), OK);
    log_db_identity(log, &identity);
    CU_ASSERT_EQUAL(identity.cluster_id, 555);
    CU_ASSERT_EQUAL(identity.member_id, done->identity.member_id);
    CU_ASSERT_FALSE(found.damaged);
    CU_ASSERT_FALSE(found.may_not_vote);
    CU_ASSERT_EQUAL(found.last_log_index, done->kv.applied_index);
    CU_ASSERT_EQUAL(found.trimmed_index, done->kv.applied_index);
    CU_ASSERT_EQUAL(found.current_term, done->kv.applied_term); /* one more than the backup's */
    CU_ASSERT_EQUAL(found.voted_for, 0);
    const struct configuration *c = &found.configuration;
    CU_ASSERT_EQUAL(c->cluster_id, 555);
    CU_ASSERT_EQUAL(c->count, 1);
    CU_ASSERT_EQUAL(c->policy.voters, 3);
    CU_ASSERT_STRING_EQUAL(c->members[0].peer, "here:2380");
    CU_ASSERT_TRUE(configuration_is_voter(c, identity.member_id));
    log_recovered_free(&found);
    log_db_close(&log);

    *f = (struct fixture){.limits = {.batch_changes_max = UINT64_MAX,
                                     .batch_bytes_max = UINT64_MAX,
                                     .batch_age_us = UINT64_MAX,
                                     .overlay_bytes_max = UINT64_MAX,
                                     .cache_bytes_max = FIXTURE_CACHE_BYTES}};
    struct kv_meta meta = {0};
    struct kv_reader *reader = NULL;
    CU_ASSERT_EQUAL_FATAL(kv_writer_open(s->data_dir, 0, 0, &f->writer, &meta, &problem), OK);
    CU_ASSERT_EQUAL_FATAL(kv_reader_open(s->data_dir, 0, 0, &reader, &problem), OK);
    CU_ASSERT_EQUAL(meta.revision, done->kv.revision);
    CU_ASSERT_EQUAL(meta.configuration.cluster_id, 555);
    CU_ASSERT_EQUAL(meta.configuration.feature_level, done->kv.configuration.feature_level);
    f->kv = kv_create(&reader, &meta, &f->limits);
    f->index = meta.applied_index;
    f->term = meta.applied_term;
}

static void everything_carries_over(void)
{
    struct source s;
    struct restored done;
    struct fixture f;
    struct problem problem = {""};
    char text[64];
    source_make(&s);
    CU_ASSERT_EQUAL_FATAL(restore(&s, 0, &done, &problem), OK);
    CU_ASSERT_EQUAL(done.kv.revision, 6);
    CU_ASSERT_EQUAL(done.kv.compact_revision, 0);
    check_node(&s, &done, &f);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "a", 0, text), "2");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "b", 0, text), "(none)");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "a", 3, text), "1");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "b", 3, text), "1");
    struct query q = {.key = view_of_text("a")};
    struct result *result = fixture_query(&f, &q);
    CU_ASSERT_EQUAL_FATAL(result->kv_count, 1);
    CU_ASSERT_EQUAL(result->kvs[0].create_revision, 2);
    CU_ASSERT_EQUAL(result->kvs[0].mod_revision, 4);
    CU_ASSERT_EQUAL(result->kvs[0].version, 2);
    CU_ASSERT_EQUAL(result->kvs[0].lease, LEASE);
    result_free(&result);
    fixture_put(&f, "a", "3"); /* the store works */
    fixture_flush(&f);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "a", 7, text), "3");
    fixture_close(&f);
    source_remove(&s);
}

/* Part of its time was over when the backup was made, but its owner could not renew it since. */
static void a_lease_has_its_whole_time_again(void)
{
    struct source s;
    struct restored done;
    struct kv_reader *reader = NULL;
    struct kv_lease *leases = NULL;
    struct problem problem = {""};
    size_t count = 0;
    source_make(&s);
    sqlite3 *db = NULL;
    CU_ASSERT_EQUAL(sqlite3_open(s.file, &db), SQLITE_OK);
    CU_ASSERT_EQUAL(sqlite3_exec(db, "UPDATE meta SET cluster_time_us = 20000000", NULL, NULL, NULL), SQLITE_OK);
    (void)sqlite3_close(db);
    CU_ASSERT_EQUAL_FATAL(restore(&s, 0, &done, &problem), OK);
    CU_ASSERT_EQUAL_FATAL(kv_reader_open(s.data_dir, 0, 0, &reader, &problem), OK);
    CU_ASSERT_EQUAL(kv_reader_leases(reader, &leases, &count), OK);
    CU_ASSERT_EQUAL_FATAL(count, 1);
    CU_ASSERT_EQUAL(leases[0].id, LEASE);
    CU_ASSERT_EQUAL(leases[0].deadline_us, 20000000 + LEASE_TTL * 1000000);
    mem_free(leases);
    kv_reader_close(&reader);
    source_remove(&s);
}

static void a_restored_cluster_has_the_newest_level(void)
{
    struct source s;
    struct restored done;
    struct fixture f;
    struct problem problem = {""};
    source_make(&s);
    CU_ASSERT_EQUAL_FATAL(restore(&s, 0, &done, &problem), OK);
    CU_ASSERT_EQUAL(done.kv.configuration.feature_level, FEATURE_LEVEL_NEWEST);
    check_node(&s, &done, &f);
    fixture_close(&f);
    source_remove(&s);
}

/* Alone, a group lacks the keys of the others, and would give out their revisions again (trap P41). */
static void trap_41_one_group_of_several_is_refused(void)
{
    struct source s;
    struct fixture f;
    struct restored done;
    struct problem problem = {""};
    const struct command bound = {.op = COMMAND_BOUND, .revision = 1000};
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    CU_ASSERT_EQUAL(fixture_error(&f, &bound), OK);
    fixture_flush(&f);
    source_copy(&s, &f);
    CU_ASSERT_EQUAL(restore(&s, 0, &done, &problem), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "one group of a cluster with partitions"));
    CU_ASSERT_NOT_EQUAL(access(s.data_dir, F_OK), 0);
    fixture_end(&f);
    source_remove(&s);
}

static void a_raised_revision(void)
{
    struct source s;
    struct restored done;
    struct fixture f;
    struct problem problem = {""};
    char text[64];
    source_make(&s);
    CU_ASSERT_EQUAL_FATAL(restore(&s, 1000, &done, &problem), OK);
    CU_ASSERT_EQUAL(done.kv.revision, 1006);
    CU_ASSERT_EQUAL(done.kv.compact_revision, 1006);
    check_node(&s, &done, &f);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "a", 0, text), "2");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "a", 1006, text), "2");
    struct query old = {.key = view_of_text("a"), .revision = 1005};
    struct result *result = fixture_query(&f, &old);
    CU_ASSERT_EQUAL(result->error, ERR_COMPACTED);
    result_free(&result);
    while (kv_writer_compacting(f.writer)) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(f.writer), OK);
    }
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "a", 0, text), "2");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "c", 0, text), "1");
    fixture_put(&f, "c", "2");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "c", 1007, text), "2");
    fixture_close(&f);
    source_remove(&s);
}

/* A file that was copied from the data directory of a stopped node still has the header of a database with a WAL. */
static void a_plain_copy_of_a_table(void)
{
    struct source s;
    struct restored done;
    struct fixture f;
    struct backup *b = NULL;
    struct problem problem = {""};
    char text[64];
    source_make(&s);
    CU_ASSERT_TRUE_FATAL(test_sqlite3("-batch", s.file, "PRAGMA journal_mode=WAL", text, sizeof(text)));
    CU_ASSERT_EQUAL_FATAL(backup_open(s.file, &b, &problem), OK);
    CU_ASSERT_TRUE(backup_facts(b)->plain_copy);
    int64_t revision = backup_facts(b)->revision;
    backup_close(&b);
    CU_ASSERT_EQUAL_FATAL(restore(&s, 0, &done, &problem), OK);
    CU_ASSERT_EQUAL(done.kv.revision, revision);
    check_node(&s, &done, &f);
    fixture_close(&f);
    source_remove(&s);
}

/* ---- wrong files --------------------------------------------------------------------------------- */

enum change {
    CUT,
    ONE_MORE,
    FLIPPED,
    FLIPPED_WITH_DIGEST,
    DIGEST_CUT,
    NEWER,
    OLDER,
    OTHER_PROGRAM,
    LOG,
    ETCD,
    NOTHING,
    TEXT
};

static void put_big_endian(struct bytes *b, size_t at, uint32_t value)
{
    for (size_t i = 0; i < 4; i++) {
        b->data[at + i] = (uint8_t)(value >> (24 - 8 * i));
    }
}

static void append_digest(struct bytes *b)
{
    struct sha256 sum;
    uint8_t *longer = mem_alloc(b->size + SHA256_BYTES);
    memcpy(longer, b->data, b->size);
    sha256_start(&sum);
    sha256_add(&sum, bytes_view(b));
    sha256_finish(&sum, longer + b->size);
    mem_free(b->data);
    b->data = longer;
    b->size += SHA256_BYTES;
}

static void change_file(struct bytes *b, enum change change)
{
    static const char etcd[] = "\0\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0\355\332\14\355";
    switch (change) {
    case CUT:
        b->size -= 4096;
        break;
    case ONE_MORE:
        b->size -= 4096 - 1;
        put_big_endian(b, 28, (uint32_t)(b->size / 4096));
        break;
    case FLIPPED: /* in the middle of a b-tree page's header */
        b->data[3 * 4096 + 3] ^= 0x40;
        break;
    case FLIPPED_WITH_DIGEST:
        append_digest(b);
        b->data[b->size / 2] ^= 1;
        break;
    case DIGEST_CUT:
        append_digest(b);
        b->size -= 5;
        break;
    case NEWER:
        put_big_endian(b, 60, KV_DB_FORMAT + 1);
        break;
    case OLDER:
        put_big_endian(b, 60, DB_FORMAT_0_1 - 1);
        break;
    case OTHER_PROGRAM:
        put_big_endian(b, 68, 0);
        break;
    case LOG:
        put_big_endian(b, 68, 0x68666c67);
        break;
    case ETCD:
        memcpy(b->data, etcd, sizeof(etcd) - 1);
        break;
    case NOTHING:
        b->size = 0;
        break;
    case TEXT:
        memset(b->data, 'x', b->size);
        break;
    }
}

static void wrong_files_have_words_of_their_own(void)
{
    static const struct {
        enum change change;
        enum err error;
        const char *words;
    } cases[] = {
        {CUT, ERR_TRUNCATED, "is cut off: it has"},
        {ONE_MORE, ERR_TRUNCATED, "is damaged: behind the database"},
        {FLIPPED, ERR_CORRUPT, "is damaged: "},
        {FLIPPED_WITH_DIGEST, ERR_CHECKSUM, "its SHA-256 is not the one at its end"},
        {DIGEST_CUT, ERR_TRUNCATED, "is damaged: behind the database"},
        {NEWER, ERR_NEWER_FORMAT, "was written by a newer holdfast"},
        {OLDER, ERR_INVALID, "it has format 1, which no release of holdfast wrote"},
        {OTHER_PROGRAM, ERR_INVALID, "a database of another program"},
        {LOG, ERR_INVALID, "raft.db, the log of a node"},
        {ETCD, ERR_INVALID, "a snapshot of etcd"},
        {NOTHING, ERR_INVALID, "it is empty"},
        {TEXT, ERR_INVALID, "no SQLite database"},
    };
    struct source s;
    struct bytes good = {0};
    source_make(&s);
    CU_ASSERT_TRUE_FATAL(test_file_read(s.folder, "backup.db", &good));
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        struct bytes bad = bytes_copy(bytes_view(&good));
        struct restored done;
        struct problem problem = {""};
        change_file(&bad, cases[i].change);
        test_file_write(s.folder, "backup.db", bytes_view(&bad));
        CU_ASSERT_EQUAL(restore(&s, 0, &done, &problem), cases[i].error);
        CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, cases[i].words));
        if (strstr(problem.text, cases[i].words) == NULL) {
            (void)fprintf(stderr, "case %zu: %s\n", i, problem.text);
        }
        CU_ASSERT_NOT_EQUAL(access(s.data_dir, F_OK), 0); /* nothing was made */
        bytes_free(&bad);
    }
    struct backup *b = NULL;
    struct problem problem = {""};
    append_digest(&good);
    test_file_write(s.folder, "backup.db", bytes_view(&good));
    CU_ASSERT_EQUAL_FATAL(backup_open(s.file, &b, &problem), OK);
    CU_ASSERT_TRUE(backup_facts(b)->has_digest);
    CU_ASSERT_EQUAL(backup_facts(b)->key_count, 2);
    CU_ASSERT_EQUAL(backup_facts(b)->lease_count, 1);
    backup_close(&b);
    test_file_write(s.folder, "backup.db-wal", view_of("x", 1));
    CU_ASSERT_EQUAL(backup_open(s.file, &b, &problem), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "VACUUM INTO"));
    bytes_free(&good);
    source_remove(&s);
}

/* Sound for SQLite, but not a valid store: a key without its value. */
static void a_key_without_a_value(void)
{
    struct source s;
    struct restored done;
    struct problem problem = {""};
    sqlite3 *db = NULL;
    source_make(&s);
    CU_ASSERT_EQUAL(sqlite3_open(s.file, &db), SQLITE_OK);
    CU_ASSERT_EQUAL(sqlite3_exec(db, "DELETE FROM history WHERE key = CAST('c' AS BLOB)", NULL, NULL, NULL), SQLITE_OK);
    (void)sqlite3_close(db);
    CU_ASSERT_EQUAL(restore(&s, 0, &done, &problem), ERR_CORRUPT);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "keys without a value (1)"));
    source_remove(&s);
}

/* ---- interrupted --------------------------------------------------------------------------------- */

static bool is_whole(const struct source *s)
{
    struct problem problem = {""};
    char path[2 * TEST_PATH_MAX];
    (void)snprintf(path, sizeof(path), "%s/raft.db", s->data_dir);
    return restore_check_marker(s->data_dir, &problem) == OK && access(path, F_OK) == 0;
}

/* The restore is killed at the first write, the second, and so on until it succeeds. No node starts with the unfinished
 * directory, and the next restore makes a complete one. */
static void killed_at_any_write(void)
{
    bool through = false;
    uint64_t nth = 0;
    uint64_t refused = 0;
    while (!through) {
        struct source s;
        struct restored done;
        struct fixture f;
        int status = 0;
        struct problem problem = {""};
        source_make(&s);
        nth += short_or_long(5, 1);
        pid_t child = fork();
        if (child == 0) {
            fault_vfs_install();
            fault_vfs_arm(FAULT_CHANGE, "", nth, SQLITE_IOERR, FAULT_KILL);
            _exit(restore(&s, 1000, &done, &problem) == OK ? 0 : 1);
        }
        CU_ASSERT_EQUAL_FATAL(waitpid(child, &status, 0), child);
        through = WIFEXITED(status);
        CU_ASSERT(!through || WEXITSTATUS(status) == 0);
        CU_ASSERT_EQUAL(is_whole(&s), through);
        refused += restore_check_marker(s.data_dir, &problem) == ERR_CORRUPT ? 1 : 0;
        if (through) {
            CU_ASSERT_EQUAL(restore(&s, 1000, &done, &problem), ERR_INVALID);
            CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "is not empty"));
        } else {
            CU_ASSERT_EQUAL_FATAL(restore(&s, 1000, &done, &problem), OK);
            check_node(&s, &done, &f);
            fixture_close(&f);
        }
        source_remove(&s);
    }
    CU_ASSERT(nth > 30);
    CU_ASSERT(refused > short_or_long(4, 20));
}

/* A write fails and the process goes on: it reports the error and leaves an empty directory. */
static void a_failing_disk_leaves_nothing(void)
{
    bool struck = true;
    fault_vfs_install();
    for (uint64_t nth = 1; struck; nth += short_or_long(5, 1)) {
        struct source s;
        struct restored done;
        struct problem problem = {""};
        source_make(&s);
        fault_vfs_arm(FAULT_CHANGE, "", nth, SQLITE_FULL, FAULT_DIE);
        enum err error = restore(&s, 0, &done, &problem);
        struck = fault_vfs_struck();
        fault_vfs_disarm();
        if (error != OK) {
            CU_ASSERT_NOT_EQUAL(problem.text[0], '\0');
            CU_ASSERT_EQUAL(restore_look(s.data_dir, &problem), OK);
            CU_ASSERT_EQUAL(restore_check_marker(s.data_dir, &problem), OK);
        } else {
            CU_ASSERT_TRUE(is_whole(&s));
        }
        source_remove(&s);
    }
    fault_vfs_remove();
}

/* ---- directories --------------------------------------------------------------------------------- */

static void a_directory_that_is_not_empty(void)
{
    struct source s;
    struct restored done;
    struct problem problem = {""};
    source_make(&s);
    CU_ASSERT_EQUAL(mkdir(s.data_dir, 0700), 0);
    test_file_write(s.data_dir, "notes.txt", view_of_text("mine"));
    CU_ASSERT_EQUAL(restore(&s, 0, &done, &problem), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "is not empty: it has notes.txt"));
    struct bytes kept = {0};
    CU_ASSERT_TRUE(test_file_read(s.data_dir, "notes.txt", &kept));
    bytes_free(&kept);
    source_remove(&s);
}

/* The package's first node has its data in /var/lib/holdfast/n1, and /var/lib/holdfast is the home of the service's user. */
static void other_nodes_and_hidden_files_stay_in_the_directory(void)
{
    static const char *const folders[] = {"", "/n1", "/.aws"};
    struct source s;
    struct restored done;
    struct problem problem = {""};
    struct bytes kept = {0};
    source_make(&s);
    for (size_t i = 0; i < ARRAY_COUNT(folders); i++) {
        char path[2 * TEST_PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s%s", s.data_dir, folders[i]);
        CU_ASSERT_EQUAL(mkdir(path, 0700), 0);
    }
    CU_ASSERT_EQUAL(restore(&s, 0, &done, &problem), ERR_INVALID); /* n1 is not known to be a node's */
    test_file_write(s.data_dir, "n1/raft.db", view_of_text("mine"));
    CU_ASSERT_EQUAL(restore(&s, 0, &done, &problem), OK);
    CU_ASSERT_TRUE(is_whole(&s));
    CU_ASSERT_TRUE(test_file_read(s.data_dir, "n1/raft.db", &kept) &&
                   view_equal(bytes_view(&kept), view_of_text("mine")));
    bytes_free(&kept);
    source_remove(&s);
}

/* A backup that an operator copied into the directory of a node without data. */
static void a_backup_put_there_by_hand(void)
{
    static const char *const names[] = {"group-0/kv.db", "kv.db", "backup.db"};
    struct source s;
    struct bytes content = {0};
    struct problem problem = {""};
    char group[2 * TEST_PATH_MAX];
    source_make(&s);
    CU_ASSERT_TRUE(test_file_read(s.folder, "backup.db", &content));
    CU_ASSERT_EQUAL(restore_check_stray(s.data_dir, &problem), OK); /* no directory */
    CU_ASSERT_EQUAL(mkdir(s.data_dir, 0700), 0);
    (void)snprintf(group, sizeof(group), "%s/group-0", s.data_dir);
    CU_ASSERT_EQUAL(mkdir(group, 0700), 0);
    test_file_write(group, "kv-0.db", bytes_view(&content)); /* the node's own name */
    test_file_write(group, "notes.db", view_of_text("short"));
    CU_ASSERT_EQUAL(restore_check_stray(s.data_dir, &problem), OK);
    for (size_t i = 0; i < ARRAY_COUNT(names); i++) {
        test_file_write(s.data_dir, names[i], bytes_view(&content));
        CU_ASSERT_EQUAL(restore_check_stray(s.data_dir, &problem), ERR_CORRUPT);
        CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, names[i]));
        CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "holdfastctl snapshot restore"));
        (void)snprintf(group, sizeof(group), "%s/%s", s.data_dir, names[i]);
        (void)unlink(group);
    }
    bytes_free(&content);
    source_remove(&s);
}

/* The store of another cluster is in the place of the node's own. The node's log must not be applied to it, and stays
 * complete. */
static void a_store_of_another_cluster(void)
{
    struct source s, other;
    struct restored done, foreign;
    struct fixture f;
    struct log_recovered found = {0};
    struct problem problem = {""};
    source_make(&s);
    source_make(&other);
    CU_ASSERT_EQUAL_FATAL(restore(&s, 0, &done, &problem), OK);
    CU_ASSERT_EQUAL_FATAL(restore_as(&other, 556, 0, &foreign, &problem), OK);
    foreign.kv.configuration.members[0].id ^= 1; /* the tests always use the same seed */
    struct log_db *log = test_log_open(s.data_dir);
    CU_ASSERT_PTR_NOT_NULL_FATAL(log);
    CU_ASSERT_EQUAL(log_db_recover(log, 0, &foreign.kv, &found), ERR_CLUSTER_MISMATCH);
    log_db_close(&log);
    restore_explain_foreign(s.data_dir, &problem);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem.text, "holdfastctl snapshot restore FILE"));
    check_node(&s, &done, &f);
    fixture_close(&f);
    source_remove(&s);
    source_remove(&other);
}

SUITE("files: restore", TEST(everything_carries_over), TEST(a_lease_has_its_whole_time_again), TEST(a_raised_revision),
      TEST(a_restored_cluster_has_the_newest_level), TEST(trap_41_one_group_of_several_is_refused),
      TEST(a_plain_copy_of_a_table), TEST(wrong_files_have_words_of_their_own), TEST(a_key_without_a_value),
      TEST(killed_at_any_write), TEST(a_failing_disk_leaves_nothing), TEST(a_directory_that_is_not_empty),
      TEST(other_nodes_and_hidden_files_stay_in_the_directory), TEST(a_backup_put_there_by_hand),
      TEST(a_store_of_another_cluster))
