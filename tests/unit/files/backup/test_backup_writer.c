/* SPDX-License-Identifier: Apache-2.0 */
/* The writer keeps the last change of each key, and never reads its file to do so. Real files. */
#include "../../store/store_test.h"
#include "backup_writer.h"
#include "restore.h"
#include "store/sqlite/io_hooks.h"

#define KEYS        40000 /* more than fit into a sorter or into SQLite's cache */
#define VALUE_BYTES 1000
#define FIRST       (KEYS / 2 + 2) /* the first revision after the full backup */

static struct key_value pair_of(int number, int64_t revision)
{
    static char key[16];
    static uint8_t value[VALUE_BYTES];
    (void)snprintf(key, sizeof(key), "key-%06d", number);
    memset(value, (int)((number + revision) % 251), sizeof(value));
    return (struct key_value){.key = view_of_text(key),
                              .value = view_of(value, sizeof(value)),
                              .create_revision = 2,
                              .mod_revision = revision,
                              .version = revision - 1,
                              .lease = number % 3};
}

static void count_bytes(void *context, uint64_t bytes)
{
    *(uint64_t *)context += bytes;
}

/* A revision of the full backup has two keys. revisions: of each key at the end; 0: it is deleted. */
static void write_keys(struct backup_writer *w, int64_t *revisions)
{
    for (int i = 0; i < KEYS; i++) {
        revisions[i] = 2 + (int64_t)i * 7919 % KEYS / 2;
        const struct key_value pair = pair_of(i, revisions[i]);
        CU_ASSERT_EQUAL_FATAL(backup_writer_put_once(w, &pair), OK);
    }
    for (int i = 0; i < KEYS; i++) {
        int number = (int)((int64_t)i * i % 30011);
        const struct key_value pair = pair_of(number, FIRST + i);
        revisions[number] = i % 4 == 0 ? 0 : pair.mod_revision;
        CU_ASSERT_EQUAL_FATAL(i % 4 == 0 ? backup_writer_delete(w, pair.key) : backup_writer_put(w, &pair), OK);
    }
}

static void expect_keys(struct backup *b, const int64_t *revisions)
{
    uint64_t count = 0;
    for (int i = 0; i < KEYS; i++) {
        struct key_value got;
        if (revisions[i] == 0) {
            continue;
        }
        const struct key_value wanted = pair_of(i, revisions[i]);
        CU_ASSERT_EQUAL_FATAL(backup_first_key(b, wanted.key, &got), OK);
        CU_ASSERT_FATAL(view_equal(got.key, wanted.key) && view_equal(got.value, wanted.value));
        CU_ASSERT_FATAL(got.mod_revision == wanted.mod_revision && got.version == wanted.version &&
                        got.create_revision == wanted.create_revision && got.lease == wanted.lease);
        count++;
    }
    CU_ASSERT_EQUAL(backup_facts(b)->key_count, count);
    CU_ASSERT_EQUAL(backup_facts(b)->lease_count, 2);
}

static void changes_need_no_random_reads(void)
{
    char folder[TEST_PATH_MAX], path[2 * TEST_PATH_MAX];
    struct problem problem = {""};
    struct backup_writer *w = NULL;
    struct backup *b = NULL;
    uint64_t read_bytes = 0, done_bytes = 0;
    int64_t *revisions = mem_zalloc(KEYS * sizeof(*revisions));
    test_folder_make(folder);
    CU_ASSERT_EQUAL_FATAL(backup_writer_open(folder, 7, &w, &problem), OK);
    read_hook_set(count_bytes, &read_bytes);
    write_keys(w, revisions);
    CU_ASSERT_EQUAL(backup_writer_finish(w, FIRST + KEYS, count_bytes, &done_bytes), OK);
    read_hook_set(NULL, NULL);
    backup_writer_close(&w);
    CU_ASSERT(read_bytes < KEYS * VALUE_BYTES / 100);
    CU_ASSERT(done_bytes > KEYS * VALUE_BYTES);

    (void)snprintf(path, sizeof(path), "%s/" BACKUP_WRITER_FILE, folder);
    CU_ASSERT_EQUAL_FATAL(backup_open(path, &b, &problem), OK); /* with all checks */
    expect_keys(b, revisions);
    backup_close(&b);
    test_folder_remove(folder);
    mem_free(revisions);
}

SUITE("files: backup writer", TEST(changes_need_no_random_reads))
