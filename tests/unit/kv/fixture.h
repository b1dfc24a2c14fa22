/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fixture.h: a state machine over real SQLite files in a directory of its own. The flush steps run in the same thread,
 * and the test calls each of them: seal, write, report. They are separate because reads must be right between any two
 * steps.
 */
#ifndef HOLDFAST_TEST_KV_FIXTURE_H
#define HOLDFAST_TEST_KV_FIXTURE_H

#include "kv.h"
#include "kv_snapshot.h"
#include "suite.h"

#include <ftw.h>
#include <stdlib.h>
#include <unistd.h>

#define FIXTURE_CACHE_BYTES (UINT64_C(1) << 20)

struct fixture {
    char directory[64];
    struct kv_limits limits;
    struct kv_writer *writer;
    struct kv *kv;
    struct kv_batch *batch; /* sealed, not written yet */
    uint64_t written;       /* number of the written batch that the state machine does not know of yet */
    uint64_t index, term;
    uint64_t now_us;
};

static inline void fixture_open(struct fixture *f)
{
    struct problem problem = {""};
    struct kv_meta meta = {0};
    struct kv_reader *reader = NULL;
    enum err error = kv_writer_open(f->directory, 0, 0, &f->writer, &meta, &problem);
    if (error == OK) {
        error = kv_reader_open(f->directory, 0, 0, &reader, &problem);
    }
    if (error != OK) {
        (void)fprintf(stderr, "fixture: %s: %s\n", err_text(error), problem.text);
        abort();
    }
    f->kv = kv_create(&reader, &meta, &f->limits);
    f->index = meta.applied_index;
    f->term = meta.applied_term > 0 ? meta.applied_term : 1;
}

static inline void fixture_start(struct fixture *f)
{
    *f = (struct fixture){
        .limits = {.batch_changes_max = UINT64_MAX,
                   .batch_bytes_max = UINT64_MAX,
                   .batch_age_us = UINT64_MAX,
                   .overlay_bytes_max = UINT64_MAX,
                   .cache_bytes_max = FIXTURE_CACHE_BYTES,
                   .key_cache_bytes_max = FIXTURE_CACHE_BYTES},
    };
    const char *base = getenv("TMPDIR");
    base = base != NULL && strlen(base) < sizeof(f->directory) / 2 ? base : "/tmp";
    (void)snprintf(f->directory, sizeof(f->directory), "%.32s/holdfast-kv-XXXXXX", base);
    if (mkdtemp(f->directory) == NULL) {
        abort();
    }
    fixture_open(f);
}

static inline void fixture_close(struct fixture *f)
{
    kv_batch_free(&f->batch);
    kv_destroy(&f->kv);
    kv_writer_close(&f->writer);
    f->written = 0;
}

static inline int fixture_remove_one(const char *path, const struct stat *status, int type, struct FTW *walk)
{
    UNUSED(status);
    UNUSED(type);
    UNUSED(walk);
    return remove(path);
}

static inline void fixture_end(struct fixture *f)
{
    fixture_close(f);
    (void)nftw(f->directory, fixture_remove_one, 16, FTW_DEPTH | FTW_PHYS);
}

/* ---- the flusher, in steps; each does nothing when it is not its turn ------------------------------ */

static inline void fixture_seal(struct fixture *f)
{
    if (f->batch == NULL && f->written == 0) {
        f->batch = kv_seal(f->kv);
    }
}

static inline void fixture_write(struct fixture *f)
{
    if (f->batch != NULL) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_write(f->writer, f->batch), OK);
        f->written = f->batch->number;
        kv_batch_free(&f->batch);
    }
}

static inline void fixture_tell(struct fixture *f)
{
    if (f->written != 0) {
        kv_flushed(f->kv, f->written);
        f->written = 0;
    }
}

/* Writes everything that was applied to the disk. */
static inline void fixture_flush(struct fixture *f)
{
    fixture_write(f);
    fixture_tell(f);
    fixture_seal(f);
    fixture_write(f);
    fixture_tell(f);
    while (kv_tidy(f->kv)) {}
}

/* ---- snapshots ----------------------------------------------------------------------------------- */

static inline struct kv_snapshot *fixture_freeze(struct fixture *f, uint32_t slot)
{
    struct kv_frozen frozen;
    struct kv_snapshot *s = NULL;
    CU_ASSERT_EQUAL_FATAL(kv_writer_freeze(f->writer, f->directory, slot, &frozen), OK);
    CU_ASSERT_EQUAL_FATAL(kv_snapshot_open(f->directory, &frozen, &s), OK);
    return s;
}

/* The file that a receiver would get now. */
static inline struct bytes fixture_snapshot(struct fixture *f)
{
    struct kv_snapshot *s = fixture_freeze(f, 0);
    struct bytes out = {.size = kv_snapshot_facts(s)->bytes};
    out.data = mem_alloc(out.size);
    CU_ASSERT_EQUAL_FATAL(kv_snapshot_read(s, 0, out.data, out.size), OK);
    kv_snapshot_close(&s);
    kv_writer_thaw(f->writer, 0);
    return out;
}

/* ---- entries ------------------------------------------------------------------------------------- */

static inline enum err fixture_entry(struct fixture *f, enum entry_type type, struct view data, struct result **out)
{
    struct entry e = {.index = f->index + 1, .term = f->term, .type = type, .data = data};
    enum err error = kv_apply(f->kv, &e, f->now_us, out != NULL, out);
    if (error == OK) {
        f->index++;
    }
    return error;
}

static inline void fixture_agree_on(struct fixture *f, unsigned feature_level)
{
    struct configuration *c = mem_zalloc(sizeof(*c));
    struct buffer bytes = {0};
    *c = (struct configuration){.cluster_id = 5, .count = 1, .feature_level = feature_level};
    c->members[0] = (struct member){.id = 1, .voter_incoming = true, .voter_outgoing = true};
    (void)snprintf(c->members[0].name, sizeof(c->members[0].name), "n1");
    configuration_encode(c, &bytes);
    CU_ASSERT_EQUAL_FATAL(fixture_entry(f, ENTRY_CONFIG, view_of(bytes.data, bytes.size), NULL), OK);
    buffer_free(&bytes);
    mem_free(c);
}

/* The cluster agrees on the feature level of partitions, so kv.db may have system rows. */
static inline void fixture_agree_on_partitions(struct fixture *f)
{
    fixture_agree_on(f, FEATURE_LEVEL_PARTITIONS);
}

/* Applies the command and returns its result; the caller frees it. */
static inline struct result *fixture_apply(struct fixture *f, const struct command *c)
{
    size_t size = command_size(c);
    uint8_t *bytes = mem_alloc(size);
    struct result *result = NULL;
    command_encode(c, bytes);
    CU_ASSERT_EQUAL_FATAL(fixture_entry(f, ENTRY_COMMAND, view_of(bytes, size), &result), OK);
    if (result == NULL) { /* it deletes very many keys, so the result comes later */
        uint64_t request_id = 0;
        CU_ASSERT_EQUAL_FATAL(kv_work_all(f->kv), OK);
        result = kv_take_answer(f->kv, &request_id);
    }
    CU_ASSERT_PTR_NOT_NULL_FATAL(result);
    mem_free(bytes);
    return result;
}

/* The command inside COMMAND_AT with this revision; free .inner.data with fixture_at_free. */
static inline struct command fixture_at(const struct command *c, int64_t revision)
{
    uint8_t *bytes = mem_alloc(command_size(c));
    command_encode(c, bytes);
    return (struct command){.op = COMMAND_AT, .revision = revision, .inner = view_of(bytes, command_size(c))};
}

static inline void fixture_at_free(const struct command *at)
{
    mem_free((uint8_t *)(uintptr_t)at->inner.data);
}

/* Applies the command at a revision from the sequencer. */
static inline struct result *fixture_apply_at(struct fixture *f, const struct command *c, int64_t revision)
{
    const struct command at = fixture_at(c, revision);
    struct result *result = fixture_apply(f, &at);
    fixture_at_free(&at);
    return result;
}

/* Applies the command and returns only the error. */
static inline enum err fixture_error(struct fixture *f, const struct command *c)
{
    struct result *result = fixture_apply(f, c);
    enum err error = result->error;
    result_free(&result);
    return error;
}

static inline struct command fixture_put_command(const char *key, const char *value)
{
    return (struct command){.op = COMMAND_PUT, .key = view_of_text(key), .value = view_of_text(value)};
}

static inline struct command fixture_delete_command(const char *key, const char *end)
{
    return (struct command){.op = COMMAND_DELETE_RANGE, .key = view_of_text(key), .range_end = view_of_text(end)};
}

static inline void fixture_put(struct fixture *f, const char *key, const char *value)
{
    struct command c = fixture_put_command(key, value);
    CU_ASSERT_EQUAL(fixture_error(f, &c), OK);
}

/* Returns the number of deleted keys. */
static inline int64_t fixture_delete(struct fixture *f, const char *key, const char *end)
{
    struct command c = fixture_delete_command(key, end);
    struct result *result = fixture_apply(f, &c);
    CU_ASSERT_EQUAL(result->error, OK);
    int64_t count = result->count;
    result_free(&result);
    return count;
}

/* ---- reads --------------------------------------------------------------------------------------- */

static inline struct result *fixture_query_sliced(struct fixture *f, const struct query *q, uint64_t rows_max)
{
    struct query *moved = query_create(q);
    struct kv_read *read = kv_read_start(f->kv, &moved);
    bool done = false;
    CU_ASSERT_PTR_NULL(moved);
    while (!done) {
        CU_ASSERT_EQUAL_FATAL(kv_read_step(f->kv, read, rows_max, &done), OK);
    }
    struct result *result = kv_read_finish(&read);
    CU_ASSERT_PTR_NULL(read);
    return result;
}

static inline struct result *fixture_query(struct fixture *f, const struct query *q)
{
    return fixture_query_sliced(f, q, 1000);
}

static inline struct query fixture_range(const char *key, const char *end)
{
    return (struct query){.key = view_of_text(key), .range_end = view_of_text(end)};
}

/* All keys, as etcd encodes it. */
static inline struct query fixture_everything(void)
{
    static const uint8_t zero = 0;
    return (struct query){.key = view_of(&zero, 1), .range_end = view_of(&zero, 1)};
}

static inline bool fixture_view_is(struct view v, const char *text)
{
    return view_equal(v, view_of_text(text));
}

/* The value of one key as text at a revision (0: newest); "(none)" if the key does not exist. */
static inline const char *fixture_get(struct fixture *f, const char *key, int64_t revision, char out[64])
{
    struct query q = {.key = view_of_text(key), .revision = revision};
    struct result *result = fixture_query(f, &q);
    CU_ASSERT_EQUAL(result->error, OK);
    (void)snprintf(out, 64, "(none)");
    if (result->kv_count == 1) {
        (void)snprintf(out, 64, "%.*s", (int)result->kvs[0].value.size, (const char *)result->kvs[0].value.data);
    }
    result_free(&result);
    return out;
}

/* The keys of an answer, separated by blanks. */
static inline const char *fixture_keys(const struct result *r, char out[256])
{
    size_t used = 0;
    out[0] = 0;
    for (size_t i = 0; i < r->kv_count && used < 256; i++) {
        used += (size_t)snprintf(out + used, 256 - used, "%s%.*s", i > 0 ? " " : "", (int)r->kvs[i].key.size,
                                 (const char *)r->kvs[i].key.data);
    }
    return out;
}

#endif
