/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_hasher.c: computes the hash of a KV table at a revision, which members compare.
 *
 * The hash is the sum of a checksum of each row that an export returns (kv_export.c), so the order of reading does not
 * matter. Only data that all members share is hashed: no log index, no links between rows, no compaction progress.
 * Members of different releases compare their values, so the checksummed bytes must never change.
 */
#include "kv_image.h"
#include "store/kv/kv_schema.h"

#define KV_HASHER_CACHE_KIB 1024

struct kv_hasher {
    struct frozen_file *file; /* borrowed; NULL: `live` is read in one transaction */
    struct db live;
    struct kv_export *export;
    enum kv_hash_form form;
    uint64_t sum, count;
    struct buffer scratch;
};

struct kv_hasher *kv_hasher_of_snapshot(struct kv_snapshot *snapshot)
{
    struct kv_hasher *h = mem_zalloc(sizeof(*h));
    h->file = kv_image_file(snapshot);
    frozen_file_fill_cache(h->file, false); /* SQLite will not check the file */
    return h;
}

enum err kv_hasher_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_hasher **out,
                        struct problem *problem)
{
    struct kv_hasher *h = mem_zalloc(sizeof(*h));
    char *path = NULL;
    problem->text[0] = '\0';
    enum err error = kv_path(data_dir, group, generation, &path);
    if (error == OK) {
        error = kv_connect(&h->live, path, "kv.db", KV_HASHER_CACHE_KIB, problem);
    }
    mem_free(path);
    if (error != OK) {
        if (problem->text[0] == '\0') {
            problem_set(problem, "%s/group-%" PRIu32 "/kv.db cannot be read: %s", data_dir, group, err_text(error));
        }
        kv_hasher_close(&h);
        return error;
    }
    *out = h;
    return OK;
}

void kv_hasher_close(struct kv_hasher **h)
{
    struct kv_hasher *freed = *h;
    *h = NULL;
    if (freed == NULL) {
        return;
    }
    kv_export_close(&freed->export);
    db_close(&freed->live);
    buffer_free(&freed->scratch);
    mem_free(freed);
}

enum err kv_hasher_begin(struct kv_hasher *h, int64_t revision, bool at_watermark, enum kv_hash_form form)
{
    ASSERT(h->export == NULL);
    const struct kv_export_settings settings = {
        .revision = revision, .at_watermark = at_watermark, .superseded_max = KV_EXPORT_SUPERSEDED_MAX};
    h->form = form;
    if (h->file != NULL) {
        return kv_export_open_unverified(frozen_file_db(h->file), h->file, &settings, &h->export);
    }
    enum err error = db_execute(&h->live, "BEGIN");
    return error == OK ? kv_export_open_unverified(&h->live, NULL, &settings, &h->export) : error;
}

static void add_row(void *context, const struct kv_history *row)
{
    struct kv_hasher *h = context;
    h->scratch.size = 0;
    buffer_u64(&h->scratch, h->form == KV_HASH_REVISIONS ? (uint64_t)change_revision(row->change) : row->change);
    buffer_u8(&h->scratch, row->deleted);
    buffer_u64(&h->scratch, (uint64_t)row->create_revision);
    buffer_u64(&h->scratch, (uint64_t)row->version);
    buffer_u64(&h->scratch, (uint64_t)row->lease);
    buffer_view(&h->scratch, row->key);
    buffer_view(&h->scratch, row->value);
    h->sum += checksum64(view_of(h->scratch.data, h->scratch.size));
    h->count++;
}

enum err kv_hasher_step(struct kv_hasher *h, bool *done)
{
    uint64_t read_bytes = 0;
    enum err error = kv_export_rows(h->export, add_row, h, &read_bytes);
    *done = error == OK && kv_export_is_done(h->export);
    return error;
}

static uint32_t short_hash(const struct kv_hash *hash)
{
    struct buffer all = {0};
    buffer_u64(&all, hash->sum);
    buffer_u64(&all, hash->row_count);
    buffer_u64(&all, (uint64_t)hash->revision);
    uint32_t checksum = checksum32(view_of(all.data, all.size));
    buffer_free(&all);
    return checksum;
}

void kv_hasher_result(const struct kv_hasher *h, struct kv_hash *out)
{
    ASSERT(kv_export_is_done(h->export));
    const struct kv_export_scope *scope = kv_export_scope(h->export);
    const struct kv_bounds *bounds = &scope->bounds;
    *out = (struct kv_hash){
        .revision = scope->revision,
        .compact_revision = scope->compact_revision == 0 ? -1 : scope->compact_revision,
        .sum = h->sum,
        .row_count = h->count,
        .bounds = checksum64(bytes_view(&bounds->from)) ^ (3 * checksum64(bytes_view(&bounds->to))) ^ bounds->none,
    };
    out->hash = short_hash(out);
}

void kv_hash_join(const struct kv_hash *parts, size_t count, struct kv_hash *out)
{
    ASSERT(count > 0);
    *out = parts[0];
    for (size_t i = 1; i < count; i++) {
        ASSERT(parts[i].revision == out->revision);
        out->sum += parts[i].sum;
        out->row_count += parts[i].row_count;
        out->compact_revision = MAX(out->compact_revision, parts[i].compact_revision);
    }
    out->hash = short_hash(out);
}
