/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A table that arrives in chunks. When it is complete, it is the table of the next generation. It is refused if chunks
 * are out of order or too long, if a bit was flipped, if the format is newer, or if the disk is full. The table in use
 * is never touched. Real files. Traps 46, 58.
 */
#include "../../../kv/fixture.h"
#include "base/sha256.h"
#include "fault_vfs.h"
#include "stream_digest.h"
#include "../../store_test.h"

/* A copy of a table with `keys` keys, as bytes. */
static struct bytes copy_of(int keys)
{
    struct fixture f;
    fixture_start(&f);
    for (int i = 0; i < keys; i++) {
        char key[16];
        (void)snprintf(key, sizeof(key), "key-%04d", i);
        fixture_put(&f, key, "a value of some bytes, so that there are pages");
    }
    fixture_flush(&f);
    struct bytes out = fixture_snapshot(&f);
    fixture_end(&f);
    return out;
}

static void digest_of(const struct bytes *bytes, uint8_t out[SHA256_BYTES])
{
    struct stream_digest sum = {.is_page_sum = true};
    stream_digest_add(&sum, bytes_view(bytes));
    stream_digest_finish(&sum, out);
}

static enum err write_all(struct kv_incoming *in, const struct bytes *bytes, size_t chunk)
{
    enum err error = OK;
    for (size_t at = 0; error == OK && at < bytes->size; at += chunk) {
        size_t left = bytes->size - at;
        error = kv_incoming_write(in, at, view_of(bytes->data + at, left < chunk ? left : chunk));
    }
    return error;
}

/* Each call uses another source. */
static struct kv_incoming_source source_of(uint64_t bytes)
{
    static uint64_t index;
    return (struct kv_incoming_source){.member = 7, .index = ++index, .term = 1, .bytes = bytes};
}

static enum err receive(const char *folder, const struct bytes *bytes, size_t chunk, struct kv_meta *facts)
{
    struct kv_incoming *in = NULL;
    uint8_t digest[SHA256_BYTES];
    digest_of(bytes, digest);
    const struct kv_incoming_source source = source_of(bytes->size);
    enum err error = kv_incoming_begin(folder, 0, 1, &source, &in);
    if (error == OK) {
        error = write_all(in, bytes, chunk);
    }
    if (error == OK) {
        error = kv_incoming_complete(in, view_of(digest, sizeof(digest)), facts);
    }
    kv_incoming_close(&in);
    return error;
}

/* Unused pages at the end; SQLite ignores them. */
static void bytes_grow(struct bytes *bytes)
{
    bytes->data = mem_realloc(bytes->data, bytes->size + 262144);
    memset(bytes->data + bytes->size, 0, 262144);
    bytes->size += 262144;
}

static void whole(void)
{
    struct fixture f;
    struct kv_meta facts;
    struct kv_meta meta;
    struct bytes bytes = copy_of(300);
    struct problem problem = {""};
    fixture_start(&f);
    fixture_put(&f, "living", "table");
    fixture_flush(&f);
    test_file_write(f.directory, "group-0/kv-1.db-wal", view_of_text("of an attempt before"));
    CU_ASSERT_EQUAL(receive(f.directory, &bytes, 8192, &facts), OK);
    /* a power of two that SQLite's own VFS would truncate to 0 */
    bytes_grow(&bytes);
    CU_ASSERT_EQUAL(receive(f.directory, &bytes, 131072, &facts), OK);
    bytes.size -= 262144;
    CU_ASSERT_EQUAL(receive(f.directory, &bytes, bytes.size, &facts), OK);
    CU_ASSERT_EQUAL(facts.applied_index, 300);
    CU_ASSERT_EQUAL(facts.revision, 301);
    CU_ASSERT_EQUAL(facts.generation, 1);
    struct kv_writer *w = NULL;
    CU_ASSERT_EQUAL_FATAL(kv_writer_open(f.directory, 0, 1, &w, &meta, &problem), OK);
    CU_ASSERT_EQUAL(meta.applied_index, 300);
    CU_ASSERT_EQUAL(meta.generation, 1);
    kv_writer_close(&w);
    char value[64];
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "living", 0, value), "table");
    bytes_free(&bytes);
    fixture_end(&f);
}

static void refused(void)
{
    struct fixture f;
    struct kv_incoming *in = NULL;
    struct kv_meta facts;
    uint8_t digest[SHA256_BYTES];
    struct bytes bytes = copy_of(100);
    fixture_start(&f);
    digest_of(&bytes, digest);

    struct kv_incoming_source source = source_of(bytes.size);
    CU_ASSERT_EQUAL_FATAL(kv_incoming_begin(f.directory, 0, 1, &source, &in), OK);
    CU_ASSERT_EQUAL(kv_incoming_write(in, 8192, view_of(bytes.data, 4096)), ERR_INVALID);
    CU_ASSERT_EQUAL(kv_incoming_write(in, 0, view_of(bytes.data, 4096)), OK);
    CU_ASSERT_EQUAL(kv_incoming_write(in, 0, view_of(bytes.data, 4096)), ERR_INVALID); /* a repetition */
    CU_ASSERT_EQUAL(kv_incoming_received(in), 4096);
    CU_ASSERT_EQUAL(kv_incoming_write(in, 4096, view_of(bytes.data, bytes.size)), ERR_INVALID);
    bytes.data[5000] ^= 1;
    CU_ASSERT_EQUAL(kv_incoming_write(in, 4096, view_of(bytes.data + 4096, bytes.size - 4096)), OK);
    CU_ASSERT_EQUAL(kv_incoming_complete(in, view_of(digest, sizeof(digest)), &facts), ERR_CHECKSUM);
    kv_incoming_close(&in);
    bytes.data[5000] ^= 1;

    /* a file of another kind; a newer format */
    bytes.data[68] ^= 1; /* application id */
    CU_ASSERT_EQUAL(receive(f.directory, &bytes, bytes.size, &facts), ERR_CORRUPT);
    bytes.data[68] ^= 1;
    bytes.data[63] = 99; /* user_version */
    CU_ASSERT_EQUAL(receive(f.directory, &bytes, bytes.size, &facts), ERR_NEWER_FORMAT);
    bytes.data[63] = DB_FORMAT_OF_NEW_FILES;
    CU_ASSERT_EQUAL(receive(f.directory, &bytes, bytes.size, &facts), OK);

    source = source_of(UINT64_MAX / 2);
    CU_ASSERT_EQUAL(kv_incoming_begin(f.directory, 0, 1, &source, &in), ERR_DISK_FULL);
    CU_ASSERT_PTR_NULL(in);
    fault_vfs_install();
    fault_vfs_arm(FAULT_WRITE, "kv-1.db", 2, SQLITE_FULL, FAULT_ONCE);
    CU_ASSERT_EQUAL(receive(f.directory, &bytes, 4096, &facts), ERR_DISK_FULL);
    fault_vfs_arm(FAULT_SYNC, "kv-1.db", 1, SQLITE_IOERR_FSYNC, FAULT_ONCE);
    CU_ASSERT_EQUAL(receive(f.directory, &bytes, 4096, &facts), ERR_IO);
    fault_vfs_arm(FAULT_OPEN, "kv-1.db", 1, SQLITE_CANTOPEN, FAULT_ONCE);
    CU_ASSERT_EQUAL(receive(f.directory, &bytes, 4096, &facts), ERR_IO);
    fault_vfs_remove();
    bytes_free(&bytes);
    fixture_end(&f);
}

/* Trap 46: an interrupted transfer continues, but only with the same copy. Until it is complete, no start uses the
 * file. */
static void resumed(void)
{
    struct fixture f;
    struct kv_incoming *in = NULL;
    struct kv_meta facts;
    uint8_t digest[SHA256_BYTES];
    uint64_t found = 99;
    struct bytes bytes = copy_of(200);
    fixture_start(&f);
    digest_of(&bytes, digest);
    struct kv_incoming_source source = source_of(bytes.size);
    CU_ASSERT_EQUAL_FATAL(kv_incoming_begin(f.directory, 0, 1, &source, &in), OK);
    CU_ASSERT_EQUAL(kv_incoming_write(in, 0, view_of(bytes.data, 8192)), OK);
    kv_incoming_close(&in);
    /* a start uses the table in use and keeps the unfinished one */
    CU_ASSERT_EQUAL(kv_generation_find(f.directory, 0, 0, &found), OK);
    CU_ASSERT_EQUAL(found, 0);
    CU_ASSERT_EQUAL(kv_generations_clean(f.directory, 0, 0), OK);
    CU_ASSERT_EQUAL_FATAL(kv_incoming_begin(f.directory, 0, 1, &source, &in), OK);
    CU_ASSERT_EQUAL(write_all(in, &bytes, 8192), OK); /* nothing was synced */
    CU_ASSERT_EQUAL(kv_incoming_complete(in, view_of(digest, sizeof(digest)), &facts), OK);
    CU_ASSERT_EQUAL(facts.applied_index, 200);
    kv_incoming_close(&in);

    /* complete, but raft.db does not name it: a start removes it */
    CU_ASSERT_EQUAL(kv_generations_clean(f.directory, 0, 0), OK);
    CU_ASSERT_EQUAL_FATAL(kv_incoming_begin(f.directory, 0, 1, &source, &in), OK);
    CU_ASSERT_EQUAL(kv_incoming_received(in), 0);
    CU_ASSERT_EQUAL(kv_incoming_write(in, 0, view_of(bytes.data, 8192)), OK);
    kv_incoming_close(&in);
    /* an unfinished table is not used, even if the one that raft.db names is missing */
    CU_ASSERT_EQUAL(kv_generation_find(f.directory, 0, 3, &found), OK);
    CU_ASSERT_EQUAL(found, 0);
    CU_ASSERT_EQUAL(kv_generation_find(f.directory, 7, 0, &found), OK);
    CU_ASSERT_EQUAL(found, 0);

    /* another copy; an unfinished file that is gone */
    struct kv_incoming_source other = source;
    other.term++;
    CU_ASSERT_EQUAL_FATAL(kv_incoming_begin(f.directory, 0, 1, &other, &in), OK);
    CU_ASSERT_EQUAL(kv_incoming_received(in), 0);
    CU_ASSERT_EQUAL(kv_incoming_write(in, 0, view_of(bytes.data, 8192)), OK);
    kv_incoming_close(&in);
    test_file_write(f.directory, "group-0/kv-1.db-part", view_of_text("short"));
    CU_ASSERT_EQUAL_FATAL(kv_incoming_begin(f.directory, 0, 1, &other, &in), OK);
    CU_ASSERT_EQUAL(kv_incoming_received(in), 0);
    kv_incoming_close(&in);
    bytes_free(&bytes);
    fixture_end(&f);
}

/* A power cut may lose the bytes after the last sync, so they are received again. */
static void a_page_sum_resumes_at_the_last_sync(void)
{
    enum { SYNCED = 32 << 20, PAGE = 4096 };
    struct fixture f;
    struct kv_incoming *in = NULL;
    struct kv_meta facts;
    struct stream_digest sum = {.is_page_sum = true};
    uint8_t digest[STREAM_DIGEST_BYTES];
    struct bytes table = copy_of(10), bytes = {.data = mem_zalloc(SYNCED + PAGE), .size = SYNCED + PAGE};
    memcpy(bytes.data, table.data, table.size);
    stream_digest_add(&sum, bytes_view(&bytes));
    stream_digest_finish(&sum, digest);
    fixture_start(&f);
    struct kv_incoming_source source = source_of(bytes.size);
    CU_ASSERT_EQUAL_FATAL(kv_incoming_begin(f.directory, 0, 1, &source, &in), OK);
    CU_ASSERT_EQUAL(kv_incoming_write(in, 0, view_of(bytes.data, PAGE - 1)), ERR_INVALID);
    CU_ASSERT_EQUAL(kv_incoming_write(in, 0, view_of(bytes.data, SYNCED)), OK);
    CU_ASSERT_EQUAL(kv_incoming_write(in, SYNCED, view_of(table.data, PAGE)), OK); /* as if it were torn */
    kv_incoming_close(&in);
    CU_ASSERT_EQUAL_FATAL(kv_incoming_begin(f.directory, 0, 1, &source, &in), OK);
    CU_ASSERT_EQUAL_FATAL(kv_incoming_received(in), SYNCED);
    CU_ASSERT_EQUAL(kv_incoming_write(in, SYNCED, view_of(bytes.data + SYNCED, PAGE)), OK);
    CU_ASSERT_EQUAL(kv_incoming_complete(in, view_of(digest, sizeof(digest)), &facts), OK);
    kv_incoming_close(&in);
    bytes_free(&table);
    bytes_free(&bytes);
    fixture_end(&f);
}

SUITE("store: a table that comes in", TEST(whole), TEST(refused), TEST(resumed),
      TEST(a_page_sum_resumes_at_the_last_sync))
