/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A purge writes to kv.db beside SQLite. Whichever write or sync the power cut, crash or disk error strikes, the file
 * stays intact and has every acknowledged batch. Once a purge is done, no power cut brings the remains back.
 */
#include "../../sim/disk.h"
#include "../kv/fixture.h"
#include "long_run.h"
#include "store/sqlite/vfs_file.h"

#define DEAD       "DEAD"
#define KEYS       150
#define ROUNDS_MAX 16
#define TABLE      "/n0/group-0/kv-0.db"

/* The state after each batch of an undisturbed purge. The first one is that before the purge. */
static struct {
    uint64_t index, checksum;
} states[ROUNDS_MAX];

static uint64_t no_time(void *context)
{
    UNUSED(context);
    return 0;
}

static void no_wait(void *context, uint64_t us)
{
    UNUSED(context);
    UNUSED(us);
}

/* Some keys and values overflow. The table needs more than one slice. */
static void put(struct fixture *f, unsigned i, const char word[4], unsigned variant)
{
    static const size_t value_sizes[] = {20, 300, 90, 2100, 4200, 700, 8400, 40, 60000};
    static char key[1200], value[61000];
    size_t size = value_sizes[(i + variant) % ARRAY_COUNT(value_sizes)] + i % 61;
    (void)snprintf(key, sizeof(key), "%05u%*s", i * 7919 % 10007, i % 7 == 0 ? 1100 : 8, "");
    for (size_t at = 0; at < size; at++) {
        value[at] = word[at % 4];
    }
    value[size] = '\0';
    fixture_put(f, key, value);
}

static enum err compact_and_write(struct fixture *f)
{
    CU_ASSERT_EQUAL(fixture_error(f, &(struct command){.op = COMMAND_COMPACT, .revision = kv_revision(f->kv)}), OK);
    kv_release(f->kv);
    fixture_seal(f);
    enum err error = kv_writer_write(f->writer, f->batch);
    if (error == OK) {
        kv_flushed(f->kv, f->batch->number);
        kv_batch_free(&f->batch);
    }
    return error;
}

/* Of all keys, values and revisions. */
static uint64_t checksum_of(struct fixture *f)
{
    const struct query all = fixture_everything();
    struct result *r = fixture_query(f, &all);
    uint64_t sum = 0;
    CU_ASSERT_EQUAL(r->kv_count, KEYS);
    for (size_t i = 0; i < r->kv_count; i++) {
        sum += checksum64(r->kvs[i].key) * checksum64(r->kvs[i].value) + (uint64_t)r->kvs[i].mod_revision;
    }
    result_free(&r);
    kv_release(f->kv);
    return sum;
}

static bool has_remains(const char *path)
{
    struct vfs_file *file = NULL;
    uint64_t size = 0;
    if (vfs_file_open_read(path, &file) == ERR_NOT_FOUND) {
        return false;
    }
    CU_ASSERT_EQUAL_FATAL(vfs_file_size(file, &size), OK);
    uint8_t *bytes = mem_alloc(size);
    CU_ASSERT_EQUAL(vfs_file_read(file, 0, bytes, size), OK);
    bool found = memmem(bytes, size, DEAD, strlen(DEAD)) != NULL;
    mem_free(bytes);
    vfs_file_close(&file);
    return found;
}

static void restart(struct disk *disk, struct fixture *f, enum disk_cut cut)
{
    disk_cut(disk, 0, cut);
    fixture_close(f);
    disk_set_faults(disk, 0, &(struct disk_faults){0});
    disk_power_on(disk, 0);
    fixture_open(f);
}

/* Goes back to the files that `start` has made. */
static void rewind_files(struct disk *disk, struct fixture *f)
{
    disk_cut(disk, 0, DISK_CUT_POWER);
    fixture_close(f);
    CU_ASSERT_TRUE_FATAL(disk_put_back(disk, 0, "/"));
    disk_power_on(disk, 0);
    fixture_open(f);
}

/* Purges until the first error. Each slice is followed by a batch, and by a commit without a sync. *acked: the number
 * of batches that were written. */
static enum err purge_under_load(struct fixture *f, bool records, size_t *acked)
{
    bool done = false;
    for (*acked = 0;;) {
        enum err error = kv_writer_purge_slice(f->writer, &done);
        if (error != OK || done) {
            return error;
        }
        for (unsigned i = 0; i < 3; i++) {
            put(f, (unsigned)(*acked * 31 + i * 47) % KEYS, "next", 2);
        }
        error = compact_and_write(f);
        if (error != OK) {
            return error;
        }
        ++*acked;
        CU_ASSERT_TRUE_FATAL(*acked + 1 < ROUNDS_MAX);
        if (records) {
            states[*acked].index = f->index;
            states[*acked].checksum = checksum_of(f);
        }
        error = kv_writer_compacting(f->writer) ? kv_writer_compact_slice(f->writer) : OK;
        if (error != OK) {
            return error;
        }
    }
}

static struct disk *start(struct fixture *f)
{
    struct disk *disk = disk_create(1, &(struct disk_hooks){.now_us = no_time, .spend_us = no_wait});
    *f = (struct fixture){.directory = "/n0", .limits = {.overlay_bytes_max = UINT64_MAX}};
    fixture_open(f);
    fixture_agree_on(f, FEATURE_LEVEL_NEWEST);
    for (unsigned round = 0; round < 3; round++) {
        for (unsigned i = 0; i < KEYS; i += round == 2 ? 2 : 1) {
            put(f, i, round == 0 ? DEAD : "live", round);
        }
        CU_ASSERT_EQUAL_FATAL(compact_and_write(f), OK);
        while (kv_writer_compacting(f->writer)) {
            CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(f->writer), OK);
        }
    }
    states[0].index = f->index;
    states[0].checksum = checksum_of(f);
    fixture_close(f);
    disk_copy(disk, 0);
    CU_ASSERT_TRUE(has_remains(TABLE));

    size_t acked = 0;
    rewind_files(disk, f);
    CU_ASSERT_EQUAL_FATAL(purge_under_load(f, true, &acked), OK);
    CU_ASSERT_TRUE(acked >= 3);
    return disk;
}

static void end(struct disk *disk, struct fixture *f)
{
    fixture_close(f);
    disk_destroy(&disk);
}

/* The batch that failed may be there, too. A snapshot's verification checks the structure and every row. */
static void expect_intact(struct fixture *f, size_t acked)
{
    size_t found = f->index == states[acked].index ? acked : acked + 1;
    CU_ASSERT_EQUAL_FATAL(f->index, states[found].index);
    CU_ASSERT_EQUAL_FATAL(checksum_of(f), states[found].checksum);
    struct kv_snapshot *s = fixture_freeze(f, 0);
    while (!kv_snapshot_facts(s)->verified) {
        CU_ASSERT_EQUAL_FATAL(kv_snapshot_verify(s), OK);
    }
    kv_snapshot_close(&s);
    kv_writer_thaw(f->writer, 0);
}

static enum err purge(struct fixture *f)
{
    enum err error = OK;
    for (bool done = false; error == OK && !done;) {
        error = kv_writer_purge_slice(f->writer, &done);
    }
    return error;
}

/* The operator repeats the purge, and the power fails as soon as that is done. */
static void expect_repeatable(struct disk *disk, struct fixture *f, size_t acked)
{
    CU_ASSERT_EQUAL_FATAL(purge(f), OK);
    restart(disk, f, DISK_CUT_POWER);
    expect_intact(f, acked);
    CU_ASSERT_FALSE_FATAL(has_remains(TABLE) || has_remains(TABLE "-wal"));
}

static void cut_at_every_step(enum disk_cut cut)
{
    struct fixture f;
    struct disk *disk = start(&f);
    enum err error = ERR_IO;
    for (uint64_t step = 1; error != OK; step += cut == DISK_CUT_POWER ? 1 : short_or_long(5, 1)) {
        size_t acked = 0;
        rewind_files(disk, &f);
        disk_die_after(disk, 0, step);
        error = purge_under_load(&f, false, &acked);
        CU_ASSERT_EQUAL_FATAL(error != OK, disk_is_dead(disk, 0));
        restart(disk, &f, cut);
        expect_intact(&f, acked);
        expect_repeatable(disk, &f, acked);
    }
    end(disk, &f);
}

static void a_power_cut_at_every_step(void)
{
    cut_at_every_step(DISK_CUT_POWER);
}

static void a_crash_at_every_step(void)
{
    cut_at_every_step(DISK_CUT_PROCESS);
}

/* Nothing is committed, so no checkpoint syncs the zeros that the crashed process has left in the page cache. */
static void a_crash_at_every_step_without_commits(void)
{
    struct fixture f;
    struct disk *disk = start(&f);
    rewind_files(disk, &f);
    struct db_figures figures;
    do { /* until no page is free */
        bool done = false;
        CU_ASSERT_EQUAL_FATAL(kv_writer_purge_slice(f.writer, &done), OK);
        kv_writer_figures(f.writer, &figures);
    } while (figures.used_bytes < figures.file_bytes);
    fixture_close(&f);
    disk_copy(disk, 0);
    enum err error = ERR_IO;
    for (uint64_t step = 1; error != OK; step++) {
        rewind_files(disk, &f);
        disk_die_after(disk, 0, step);
        error = purge(&f);
        restart(disk, &f, DISK_CUT_PROCESS);
        expect_repeatable(disk, &f, 0);
    }
    end(disk, &f);
}

/* The node exits after the error. After a failed sync, the page cache may show zeros that the disk lacks. */
static void disk_errors(void)
{
    static const struct disk_faults faults[] = {
        {.read_error = DISK_PARTS / 500}, {.write_error = DISK_PARTS / 100}, {.sync_error = DISK_PARTS / 5}};
    struct fixture f;
    struct disk *disk = start(&f);
    for (size_t i = 0; i < short_or_long(10, 100) * ARRAY_COUNT(faults); i++) {
        const struct disk_faults *fault = &faults[i % ARRAY_COUNT(faults)];
        size_t acked = 0;
        rewind_files(disk, &f);
        disk_set_faults(disk, 0, fault);
        enum err error = fault->read_error != 0 ? purge(&f) : purge_under_load(&f, false, &acked);
        CU_ASSERT_TRUE(error == OK || error == ERR_IO);
        restart(disk, &f, DISK_CUT_PROCESS);
        expect_intact(&f, acked);
        if (fault->sync_error != 0) {
            restart(disk, &f, DISK_CUT_POWER);
        }
        expect_repeatable(disk, &f, acked);
    }
    end(disk, &f);
}

static void a_full_disk_only_delays_it(void)
{
    struct fixture f;
    struct disk *disk = start(&f);
    size_t stalls = 0;
    rewind_files(disk, &f);
    for (bool done = false; !done;) {
        disk_set_faults(disk, 0, &(struct disk_faults){.full = true});
        enum err error = kv_writer_purge_slice(f.writer, &done);
        disk_set_faults(disk, 0, &(struct disk_faults){0});
        if (error == ERR_DISK_FULL) {
            stalls++;
            error = kv_writer_purge_slice(f.writer, &done);
        }
        CU_ASSERT_EQUAL_FATAL(error, OK);
    }
    CU_ASSERT_TRUE(stalls > 0);
    restart(disk, &f, DISK_CUT_POWER);
    expect_intact(&f, 0);
    CU_ASSERT_FALSE(has_remains(TABLE));
    end(disk, &f);
}

SUITE("store: a purge under crashes and disk errors", TEST(a_power_cut_at_every_step), TEST(a_crash_at_every_step),
      TEST(a_crash_at_every_step_without_commits), TEST(disk_errors), TEST(a_full_disk_only_delays_it))
