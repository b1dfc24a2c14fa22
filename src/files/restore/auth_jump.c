/* SPDX-License-Identifier: Apache-2.0 */
/* auth_jump.c: see auth_jump.h. */
#include "auth_jump.h"

#include "feature.h"
#include "kv.h"
#include "partition.h"

#define BLOCK_BYTES (UINT64_C(4) << 20) /* of entries that are read, and of changes that are written, at once */
#define TRIM_ROWS   4096                /* in one transaction */

static void add_row(void *batch, struct view name, struct view value)
{
    kv_batch_add_system(batch, name, value, false);
}

enum err auth_jump_add(struct kv_reader *reader, const struct kv_meta *meta, uint64_t now_ms, struct kv_batch *batch)
{
    if (meta->configuration.feature_level < FEATURE_LEVEL_PARTITIONS) {
        return OK;
    }
    struct auth *auth = auth_create();
    struct buffer rows = {0};
    enum err error = kv_reader_system(reader, &rows);
    struct reader in = {.data = rows.data, .size = rows.size};
    while (error == OK && in.size > 0 && !in.failed) {
        struct view name = reader_view(&in);
        struct view value = reader_view(&in);
        if (view_equal(name, view_of_text(AUTH_ROW_PREFIX))) {
            error = auth_rows_load(auth, name, value);
        }
    }
    if (error == OK && !auth_rows_jump(auth, now_ms, &(struct auth_writer){.write = add_row, .context = batch})) {
        error = ERR_CORRUPT;
    }
    buffer_free(&rows);
    auth_free(&auth);
    return error;
}

/* ---- in place -------------------------------------------------------------------------------------- */

struct table {
    struct kv_writer *writer;
    struct kv_reader *reader;
    struct kv_meta meta; /* as of table_open */
};

static void table_close(struct table *t)
{
    kv_reader_close(&t->reader);
    kv_writer_close(&t->writer);
}

static enum err table_open(struct table *t, const char *data_dir, uint64_t generation, struct problem *problem)
{
    enum err error = kv_writer_open(data_dir, GROUP_DEFAULT, generation, &t->writer, &t->meta, problem);
    return error == OK ? kv_reader_open(data_dir, GROUP_DEFAULT, generation, &t->reader, problem) : error;
}

static enum err flush(struct kv *kv, struct kv_writer *writer)
{
    enum err error = kv_work_all(kv);
    kv_release(kv);
    struct kv_batch *batch = error == OK ? kv_seal(kv) : NULL;
    if (batch == NULL) {
        return error;
    }
    error = kv_writer_write(writer, batch);
    if (error == OK) {
        kv_flushed(kv, batch->number);
        error = kv_writer_maintain(writer, false);
    }
    kv_batch_free(&batch);
    return error;
}

static enum err apply_log(struct table *t, struct log_db *log, uint64_t last_index)
{
    struct kv *kv = kv_create(&t->reader, &t->meta, &(struct kv_limits){.overlay_bytes_max = BLOCK_BYTES});
    enum err error = OK;
    while (error == OK && kv_applied_index(kv) < last_index) {
        struct entries *block = NULL;
        error = log_db_read(log, GROUP_DEFAULT, kv_applied_index(kv) + 1, last_index, BLOCK_BYTES, &block);
        for (size_t i = 0; error == OK && i < block->count; i++) {
            error = kv_apply(kv, &block->items[i], 0, false, NULL);
            if (error == OK && (kv_is_full(kv) || i + 1 == block->count)) {
                error = flush(kv, t->writer);
            }
        }
        entries_free(&block);
    }
    kv_destroy(&kv);
    return error;
}

static enum err trim_log(struct log_db *log, uint64_t last_index)
{
    enum err error = OK;
    for (bool more = true; error == OK && more;) {
        error = log_db_begin(log);
        if (error == OK) {
            error = log_db_trim(log, GROUP_DEFAULT, last_index, TRIM_ROWS, &more);
        }
        if (error == OK) {
            error = log_db_commit(log);
        }
        if (error == OK) {
            error = log_db_maintain(log, false, true);
        }
    }
    return error;
}

static enum err write_row(struct table *t, uint64_t now_ms)
{
    struct kv_batch *batch = mem_zalloc(sizeof(*batch));
    *batch = (struct kv_batch){.number = 1,
                               .applied_index = t->meta.applied_index,
                               .applied_term = t->meta.applied_term,
                               .revision = t->meta.revision,
                               .compact_revision = t->meta.compact_revision,
                               .cluster_time_us = t->meta.cluster_time_us,
                               .digest = t->meta.digest};
    enum err error = auth_jump_add(t->reader, &t->meta, now_ms, batch);
    if (error == OK) {
        error = kv_writer_write(t->writer, batch);
    }
    kv_batch_free(&batch);
    return error;
}

enum err auth_jump_in_place(const char *data_dir, uint64_t generation, struct log_db *log, uint64_t last_index,
                            uint64_t now_ms, struct problem *problem)
{
    struct table *t = mem_zalloc(sizeof(*t));
    enum err error = table_open(t, data_dir, generation, problem);
    if (error != OK) {
        goto out;
    }
    error = apply_log(t, log, last_index);
    if (error != OK) {
        goto out;
    }
    error = trim_log(log, last_index);
    if (error != OK) {
        goto out;
    }
    table_close(t);
    error = table_open(t, data_dir, generation, problem);
    if (error != OK) {
        goto out;
    }
    ASSERT(t->meta.applied_index == last_index && t->meta.configuration.count == 1);
    error = write_row(t, now_ms);
out:
    if (error != OK && problem->text[0] == '\0') {
        problem_set(problem, "%s: the auth revision cannot be raised: %s", data_dir, err_text(error));
    }
    table_close(t);
    mem_free(t);
    return error;
}
