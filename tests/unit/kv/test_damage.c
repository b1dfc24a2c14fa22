/* SPDX-License-Identifier: Apache-2.0 */
/* test_damage.c: damage in kv.db is harmless or found (traps 60, 61, 62), and digests tell replicas apart. */
#include "fixture.h"
#include "../store/store_test.h"
#include "kv_check.h"
#include "long_run.h"
#include "store/kv/image/kv_scrub.h"
#include "store/kv/kv_schema.h"
#include "store/sqlite/io_hooks.h"

#include <fcntl.h>

#define KEYS         200
#define PAGE         4096
#define TABLE        "group-0/kv-0.db"
#define HEADER_BYTES 12 /* of a page of a tree, at most */

static void agree_on(struct fixture *f, unsigned level)
{
    struct configuration *c = mem_alloc(sizeof(*c));
    struct buffer bytes = {0};
    *c = (struct configuration){.cluster_id = 5, .count = 1, .feature_level = level};
    c->members[0] = (struct member){.id = 1, .name = "n1", .voter_incoming = true, .voter_outgoing = true};
    configuration_encode(c, &bytes);
    CU_ASSERT_EQUAL_FATAL(fixture_entry(f, ENTRY_CONFIG, view_of(bytes.data, bytes.size), NULL), OK);
    buffer_free(&bytes);
    mem_free(c);
}

static const char *key_of(int number, char out[32])
{
    (void)snprintf(out, 32, "a/rather/long/key/%04d", number);
    return out;
}

/* Each tree of the keys gets several pages. Every key but the first has a lease, and some have two revisions. */
static void fill(struct fixture *f, int keys)
{
    char key[32];
    const struct command grant = {.op = COMMAND_LEASE_GRANT, .lease_id = 7, .ttl_s = 60, .cluster_time_us = 1};
    (void)fixture_error(f, &grant);
    for (int i = 0; i < keys + keys / 4; i++) {
        struct command put = fixture_put_command(key_of(i % keys, key), i < keys ? "first" : "second");
        put.lease = i % keys == 0 ? 0 : 7;
        CU_ASSERT_EQUAL(fixture_error(f, &put), OK);
    }
    fixture_flush(f);
}

static enum err scan_with(const char *folder, uint64_t structure_bytes_max, bool *had_checksums)
{
    struct kv_scrub *s = kv_scrub_create(folder, 0, 0, structure_bytes_max);
    enum err error = OK;
    uint64_t bytes = 0;
    for (bool done = false; error == OK && !done;) {
        error = kv_scrub_step(s, &bytes, &done);
        CU_ASSERT_TRUE(kv_scrub_permille(s) < 1000);
    }
    *had_checksums = kv_scrub_had_checksums(s);
    kv_scrub_close(&s);
    return error;
}

/* As for a file that is too large for SQLite's own check. */
static enum err scan(const char *folder, bool *had_checksums)
{
    return scan_with(folder, 0, had_checksums);
}

/* As for a snapshot, whose scan uses sums instead of lookups. */
static enum err scan_by_sums(const char *folder)
{
    struct db db = {0};
    struct problem problem;
    char path[2 * TEST_PATH_MAX];
    uint64_t bytes = 0;
    (void)snprintf(path, sizeof(path), "%s/" TABLE, folder);
    enum err error = kv_connect(&db, path, "kv.db", 1024, &problem);
    struct kv_scrub *s = kv_scrub_on(&db, 0);
    for (bool done = false; error == OK && !done;) {
        error = kv_scrub_step(s, &bytes, &done);
    }
    kv_scrub_close(&s);
    db_close(&db);
    return error;
}

/* ---- every bit ---------------------------------------------------------------------------------------- */

static void add_row(struct buffer *out, const struct kv_history *row)
{
    const uint64_t numbers[] = {row->change,          (uint64_t)row->create_revision, (uint64_t)row->version,
                                (uint64_t)row->lease, row->previous_change,           row->deleted};
    buffer_append(out, numbers, sizeof(numbers));
    buffer_view(out, row->key);
    buffer_view(out, row->value);
}

/* Looks up each key with all its revisions, and the keys of leases. *hidden: a row was not found. */
static enum err read_all(const char *folder, uint64_t *checksum, bool *hidden)
{
    struct problem problem;
    struct kv_reader *r = NULL;
    struct kv_lease_key *attached = NULL;
    struct buffer all = {0};
    size_t count = 0;
    char key[32];
    enum err error = kv_reader_open(folder, 0, 0, &r, &problem);
    for (int i = 0; error == OK && i < KEYS; i++) {
        struct kv_current current = {0};
        error = kv_reader_current(r, view_of_text(key_of(i, key)), &current);
        buffer_u64(&all, (uint64_t)current.version << 32 ^ (uint64_t)current.lease);
        for (struct kv_history row = {.previous_change = current.change}; error == OK && row.previous_change != 0;) {
            error = kv_reader_history(r, row.previous_change, &row);
            add_row(&all, error == OK ? &row : &(struct kv_history){0});
        }
    }
    error = error == OK ? kv_reader_lease_keys(r, &attached, &count) : error;
    *hidden = error == ERR_NOT_FOUND || (error == OK && count != KEYS - 1);
    *checksum = checksum64(view_of(all.data, all.size));
    mem_free(attached);
    buffer_free(&all);
    kv_reader_close(&r);
    return error;
}

struct tally {
    uint64_t whole;
    unsigned harmless, refused, hidden;
};

static void try_bit(struct fixture *f, struct bytes *file, size_t bit, struct tally *t)
{
    uint64_t checksum = 0;
    bool hidden = false, had_checksums = false;
    file->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
    test_file_write(f->directory, TABLE, bytes_view(file));
    enum err read = read_all(f->directory, &checksum, &hidden);
    enum err scanned = scan(f->directory, &had_checksums);
    bool harmless = read == OK && !hidden && checksum == t->whole;
    if (!harmless && scanned == ERR_CORRUPT) {
        scanned = scan_by_sums(f->directory);
    }
    if (!harmless && (scanned != ERR_CORRUPT || (!hidden && read != ERR_CORRUPT))) {
        (void)fprintf(stderr, "page %zu, byte %zu, bit %zu: read %s, scan %s\n", bit / 8 / PAGE + 1, bit / 8 % PAGE,
                      bit % 8, err_text(read), err_text(scanned));
        CU_FAIL("a wrong row was read, or the scan has missed the damage");
    }
    t->harmless += harmless;
    t->hidden += hidden;
    t->refused += read == ERR_CORRUPT;
    file->data[bit / 8] ^= (uint8_t)(1U << bit % 8);
}

/* Traps 60, 61. The headers of pages lead the searches, so they get half of the tries. */
static void each_flip_is_harmless_or_found(void)
{
    struct fixture f;
    struct bytes file = {0};
    struct tally t = {0};
    bool hidden = false;
    uint64_t random = 1;
    fixture_start(&f);
    agree_on(&f, FEATURE_LEVEL_0_3);
    fill(&f, KEYS);
    fixture_close(&f);
    CU_ASSERT_TRUE_FATAL(test_file_read(f.directory, TABLE, &file));
    CU_ASSERT_EQUAL_FATAL(read_all(f.directory, &t.whole, &hidden), OK);
    size_t pages = file.size / PAGE;
    for (size_t page = 1; page < pages; page++) {
        try_bit(&f, &file, (page * PAGE + 4) * 8, &t);           /* the number of rows */
        try_bit(&f, &file, (page * PAGE + 4) * 8 + 7, &t);       /* by 128, which can expose stale cells */
        try_bit(&f, &file, ((page + 1) * PAGE - 4) * 8 + 3, &t); /* in an inner page of history: a key */
    }
    for (uint64_t i = 0; i < short_or_long(300, 6000); i++) {
        size_t page = 1 + (size_t)random_below(&random, pages - 1);
        try_bit(&f, &file, page * PAGE * 8 + (size_t)random_below(&random, 8 * (i % 2 == 0 ? HEADER_BYTES : PAGE)), &t);
    }
    CU_ASSERT_TRUE(t.harmless > 0 && t.refused > 0 && t.hidden > 0);
    bytes_free(&file);
    fixture_end(&f);
}

/* No query reads the freelist, but the next write would trust it. */
static void a_corrupt_freelist_is_found(void)
{
    const size_t free_page_count_at = 39; /* the low byte, in SQLite's file header */
    struct fixture f;
    struct bytes file = {0};
    bool had_checksums = false;
    fixture_start(&f);
    agree_on(&f, FEATURE_LEVEL_0_3);
    fill(&f, KEYS);
    fixture_close(&f);
    CU_ASSERT_EQUAL(scan_with(f.directory, UINT64_MAX, &had_checksums), OK);
    CU_ASSERT_TRUE_FATAL(test_file_read(f.directory, TABLE, &file));
    file.data[free_page_count_at] ^= 1;
    test_file_write(f.directory, TABLE, bytes_view(&file));
    CU_ASSERT_EQUAL(scan_with(f.directory, UINT64_MAX, &had_checksums), ERR_CORRUPT);
    bytes_free(&file);
    fixture_end(&f);
}

/* ---- changes by SQL ----------------------------------------------------------------------------------- */

static void each_table_is_checked(void)
{
    static const char *const changes[] = {
        "UPDATE history_rows SET value = CAST('other' AS BLOB) WHERE version = 2",
        "UPDATE history_rows SET checksum = NULL",
        "DELETE FROM history_rows WHERE version = 1",
        "DELETE FROM current WHERE version = 1",
        "UPDATE current SET version = 9",
        "UPDATE current SET key = CAST(key AS TEXT)",
        "UPDATE leases SET ttl_s = 61",
        "DELETE FROM leases",
        "INSERT INTO system(name, value) VALUES(x'61', x'62')",
        "UPDATE members SET name = 'n2'",
        "UPDATE wish SET voters = 7",
        "UPDATE meta SET revision = 1",
        "DELETE FROM meta",
        "PRAGMA user_version = 4",
    };
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        struct fixture f;
        char path[TEST_PATH_MAX];
        bool had_checksums = false;
        fixture_start(&f);
        agree_on(&f, FEATURE_LEVEL_0_3);
        fill(&f, 8);
        fixture_close(&f);
        CU_ASSERT_EQUAL(scan(f.directory, &had_checksums), OK);
        (void)snprintf(path, sizeof(path), "%s/" TABLE, f.directory);
        CU_ASSERT_TRUE(test_sqlite3("", path, changes[i], NULL, 0));
        if (scan(f.directory, &had_checksums) != ERR_CORRUPT) {
            (void)fprintf(stderr, "not found: %s\n", changes[i]);
            CU_FAIL("the scan has missed a change");
        }
        fixture_end(&f);
    }
}

/* A page that no scan reads could be lost at one member after the other, until none can give a copy. */
static void each_tree_is_scanned(void)
{
    struct fixture f;
    char path[TEST_PATH_MAX];
    char roots[256];
    bool had_checksums = false;
    fixture_start(&f);
    agree_on(&f, FEATURE_LEVEL_0_3);
    fill(&f, 8);
    fixture_close(&f);
    (void)snprintf(path, sizeof(path), "%s/" TABLE, f.directory);
    CU_ASSERT_FATAL(test_sqlite3("", path, "SELECT group_concat(rootpage, ' ') FROM sqlite_schema WHERE rootpage > 0",
                                 roots, sizeof(roots)));
    size_t trees = 0;
    for (char *at = roots; *at != '\0'; trees++) {
        struct bytes file = {0};
        CU_ASSERT_TRUE_FATAL(test_file_read(f.directory, TABLE, &file));
        uint8_t *page = file.data + (strtoul(at, &at, 10) - 1) * PAGE;
        uint8_t kind = page[0];
        page[0] = 0;
        test_file_write(f.directory, TABLE, bytes_view(&file));
        CU_ASSERT_EQUAL(scan(f.directory, &had_checksums), ERR_CORRUPT);
        page[0] = kind;
        test_file_write(f.directory, TABLE, bytes_view(&file));
        bytes_free(&file);
    }
    CU_ASSERT(trees >= 12);
    fixture_end(&f);
}

/* Trap 62: the file has the second commit, and its WAL now ends after the first one. */
static void a_wal_that_ends_before_the_file_is_damage(void)
{
    struct fixture f;
    struct bytes wal = {0};
    struct problem problem;
    struct kv_meta meta;
    bool had_checksums = false;
    fixture_start(&f);
    agree_on(&f, FEATURE_LEVEL_0_3);
    fill(&f, 8);
    CU_ASSERT_TRUE_FATAL(test_file_read(f.directory, TABLE "-wal", &wal)); /* SQLite has no lock on a WAL */
    fill(&f, KEYS);
    fixture_close(&f);
    test_file_write(f.directory, TABLE "-wal", bytes_view(&wal));
    CU_ASSERT_EQUAL(scan_with(f.directory, KV_STRUCTURE_STOPPED, &had_checksums), ERR_CORRUPT);
    for (int start = 0; start < 2; start++) {
        CU_ASSERT_EQUAL(kv_writer_open(f.directory, 0, 0, &f.writer, &meta, &problem), ERR_CORRUPT);
        CU_ASSERT_PTR_NOT_NULL(strstr(kv_damage_reason(&problem), "write-ahead log has lost"));
    }
    bytes_free(&wal);
    fixture_end(&f);
}

/* ---- older rows --------------------------------------------------------------------------------------- */

static void older_rows_get_checksums_also_across_a_restart(void)
{
    struct fixture f;
    char value[64], key[32];
    bool had_checksums = true;
    fixture_start(&f);
    agree_on(&f, FEATURE_LEVEL_PARTITIONS);
    fill(&f, 3000);
    CU_ASSERT_FALSE(kv_writer_lacks_checksums(f.writer) || kv_writer_has_checksums(f.writer));
    agree_on(&f, FEATURE_LEVEL_0_3);
    fixture_flush(&f);
    CU_ASSERT_EQUAL(kv_writer_backfill_slice(f.writer), OK);
    CU_ASSERT_TRUE(scan(f.directory, &had_checksums) == OK && !had_checksums);
    fixture_close(&f);
    fixture_open(&f);
    int slices = 0;
    for (; slices < 100 && kv_writer_lacks_checksums(f.writer); slices++) {
        CU_ASSERT_EQUAL(kv_writer_backfill_slice(f.writer), OK);
        fixture_put(&f, key_of(slices, key), "meanwhile");
        fixture_flush(&f);
    }
    CU_ASSERT_TRUE(slices > 2 && kv_writer_has_checksums(f.writer));
    CU_ASSERT_TRUE(scan(f.directory, &had_checksums) == OK && had_checksums);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, key_of(2999, key), 0, value), "first");
    fixture_end(&f);
}

/* ---- marks -------------------------------------------------------------------------------------------- */

static void repairs_are_counted_and_limited(void)
{
    struct fixture f;
    struct kv_damage damage;
    struct bytes kept = {0};
    fixture_start(&f);
    fixture_close(&f);
    CU_ASSERT_EQUAL(kv_damage_mark(f.directory, 0, 0, "a \"bad\"\nrow"), OK);
    CU_ASSERT_EQUAL(kv_damage_read(f.directory, 0, 0, 1, &damage), OK);
    CU_ASSERT_TRUE(damage.marked && damage.repairs == 0 && damage.wait_s == 0);
    CU_ASSERT_STRING_EQUAL(damage.reason, "a 'bad'");
    CU_ASSERT_EQUAL(kv_generations_clean(f.directory, 0, 1), OK);
    CU_ASSERT_TRUE(test_file_read(f.directory, "group-0/damaged.db", &kept) && kept.size > 0);
    CU_ASSERT_EQUAL(kv_generations_clean(f.directory, 0, 1), OK);
    CU_ASSERT_EQUAL(kv_damage_read(f.directory, 0, 1, 1, &damage), OK);
    CU_ASSERT_TRUE(!damage.marked && damage.repairs == 1 && damage.wait_s > 0 && damage.wait_s <= 86400);
    CU_ASSERT_TRUE(kv_damage_read(f.directory, 0, 1, 2, &damage) == OK && damage.wait_s == 0);
    CU_ASSERT_TRUE(kv_damage_read(f.directory, 0, 1, 0, &damage) == OK && damage.wait_s == UINT64_MAX);
    test_file_write(f.directory, "group-0/repairs", view_of_text("1 5 1 long ago\n"));
    CU_ASSERT_TRUE(kv_damage_read(f.directory, 0, 1, 1, &damage) == OK && damage.wait_s == 0);
    bytes_free(&kept);
    fixture_end(&f);
}

/* ---- digests ------------------------------------------------------------------------------------------ */

static uint64_t digest_after(const char *value, bool restarts)
{
    struct fixture f;
    fixture_start(&f);
    fill(&f, 4);
    CU_ASSERT_EQUAL(kv_digests(f.kv)->at[0], 0);
    agree_on(&f, FEATURE_LEVEL_0_3);
    fixture_put(&f, "k", value);
    if (restarts) {
        fixture_flush(&f);
        fixture_close(&f);
        fixture_open(&f);
    }
    fixture_put(&f, "k", "the same again");
    CU_ASSERT_EQUAL(fixture_delete(&f, "a", "b"), 4);
    CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = 7}), OK);
    uint64_t digest = digests_at(kv_digests(f.kv), f.index);
    fixture_end(&f);
    return digest;
}

/* Members of other versions compare this number. A change of it needs a new feature level. */
static void a_digest_follows_only_from_the_changes(void)
{
    CU_ASSERT_EQUAL(digest_after("v", false), UINT64_C(0x9b711c63b55a5e77));
    CU_ASSERT_EQUAL(digest_after("v", true), digest_after("v", false));
    CU_ASSERT_NOT_EQUAL(digest_after("w", false), digest_after("v", false));
}

static off_t evicted_bytes; /* from the start of the file, without a gap */

/* Replaces glibc's function in this program. The real one has no effect on tmpfs, where these tests may run. */
int posix_fadvise(int fd, off_t offset, off_t size, int advice)
{
    UNUSED(fd);
    evicted_bytes += advice == POSIX_FADV_DONTNEED && offset == evicted_bytes ? size : 0;
    return 0;
}

/* An intact copy in the page cache would hide corruption on the disk. */
static void a_scan_evicts_the_file_from_the_page_cache(void)
{
    struct fixture f;
    struct stat file;
    char path[2 * TEST_PATH_MAX];
    bool had_checksums = false;
    read_hook_install();
    fixture_start(&f);
    fixture_close(&f);
    fixture_open(&f);
    CU_ASSERT_EQUAL(evicted_bytes, 0);
    CU_ASSERT_EQUAL(scan(f.directory, &had_checksums), OK);
    (void)snprintf(path, sizeof(path), "%s/" TABLE, f.directory);
    CU_ASSERT_EQUAL_FATAL(stat(path, &file), 0);
    CU_ASSERT_EQUAL(evicted_bytes, file.st_size);
    fixture_end(&f);
}

SUITE("kv: damage", TEST(each_flip_is_harmless_or_found), TEST(each_table_is_checked), TEST(each_tree_is_scanned),
      TEST(a_wal_that_ends_before_the_file_is_damage), TEST(older_rows_get_checksums_also_across_a_restart),
      TEST(repairs_are_counted_and_limited), TEST(a_digest_follows_only_from_the_changes),
      TEST(a_scan_evicts_the_file_from_the_page_cache), TEST(a_corrupt_freelist_is_found))
