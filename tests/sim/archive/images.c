/* SPDX-License-Identifier: Apache-2.0 */
/* images.c: what an extraction writes, as a struct in place of a SQLite file. It replaces backup_writer.h, scratch.h and the hasher. */
#include "world.h"

#include "backup_writer.h"
#include "cli/backup/scratch.h"
#include "kv_snapshot.h"
#include "restore.h"

#include <string.h>

struct backup {
    struct image image;
    struct backup_facts facts;
};

static struct backup *own_file(void)
{
    return *process_image();
}

const struct image *image_of(const struct backup *b)
{
    return &b->image;
}

enum err scratch_make(const char **out, struct problem *problem)
{
    UNUSED(problem);
    ASSERT(own_file() == NULL);
    *process_image() = mem_zalloc(sizeof(struct backup));
    *out = "scratch";
    return OK;
}

const char *scratch_file(void)
{
    return "scratch/file";
}

enum err scratch_evict(void)
{
    return OK;
}

void scratch_remove(void)
{
    mem_free(own_file());
    *process_image() = NULL;
}

/* ---- writing --------------------------------------------------------------------------------------- */

enum err backup_writer_open(const char *folder, uint64_t cluster_id, struct backup_writer **out,
                            struct problem *problem)
{
    UNUSED(folder);
    UNUSED(problem);
    own_file()->image.cluster_id = cluster_id;
    *out = NULL;
    return OK;
}

void backup_writer_close(struct backup_writer **w)
{
    UNUSED(w);
}

static size_t index_of(struct view key)
{
    ASSERT(key.size == 1 && key.data[0] >= 'a' && key.data[0] < 'a' + KEYS);
    return (size_t)(key.data[0] - 'a');
}

enum err backup_writer_put(struct backup_writer *w, const struct key_value *pair)
{
    UNUSED(w);
    struct contents *contents = &own_file()->image.contents;
    size_t at = index_of(pair->key);
    memcpy(&contents->keys[at].value, pair->value.data, sizeof(uint64_t));
    contents->keys[at].mod_revision = pair->mod_revision;
    contents->keys[at].bytes = (uint32_t)pair->value.size;
    return OK;
}

enum err backup_writer_delete(struct backup_writer *w, struct view key)
{
    UNUSED(w);
    own_file()->image.contents.keys[index_of(key)].value = 0;
    return OK;
}

enum err backup_writer_put_once(struct backup_writer *w, const struct key_value *pair)
{
    ASSERT(own_file()->image.contents.keys[index_of(pair->key)].value == 0);
    return backup_writer_put(w, pair);
}

enum err backup_writer_row(struct backup_writer *w, struct view name, const struct view *value)
{
    UNUSED(w);
    UNUSED(name);
    memcpy(&own_file()->image.users, value->data, sizeof(size_t));
    return OK;
}

enum err backup_writer_forget_state(struct backup_writer *w)
{
    UNUSED(w);
    own_file()->image.users = 0;
    return OK;
}

enum err backup_writer_finish(struct backup_writer *w, int64_t revision, backup_progress_fn *progress, void *context)
{
    UNUSED(w);
    UNUSED(progress);
    UNUSED(context);
    struct backup *b = own_file();
    b->image.revision = revision;
    for (size_t i = 0; i < KEYS; i++) {
        b->facts.key_count += b->image.contents.keys[i].value != 0;
    }
    return OK;
}

/* ---- reading --------------------------------------------------------------------------------------- */

enum err kv_hasher_open(const char *data_dir, uint32_t group, uint64_t generation, struct kv_hasher **out,
                        struct problem *problem)
{
    UNUSED(data_dir);
    UNUSED(group);
    UNUSED(generation);
    UNUSED(problem);
    *out = NULL;
    return OK;
}

enum err kv_hasher_begin(struct kv_hasher *h, int64_t revision, bool at_watermark, enum kv_hash_form form)
{
    UNUSED(h);
    UNUSED(revision);
    UNUSED(at_watermark);
    UNUSED(form);
    return OK;
}

enum err kv_hasher_step(struct kv_hasher *h, bool *done)
{
    UNUSED(h);
    *done = true;
    return OK;
}

void kv_hasher_result(const struct kv_hasher *h, struct kv_hash *out)
{
    UNUSED(h);
    *out =
        (struct kv_hash){.hash = contents_hash(&own_file()->image.contents), .row_count = own_file()->facts.key_count};
}

void kv_hasher_close(struct kv_hasher **h)
{
    UNUSED(h);
}

enum err backup_open_own(const char *path, struct backup **out, struct problem *problem)
{
    UNUSED(path);
    UNUSED(problem);
    *out = own_file();
    return OK;
}

const struct backup_facts *backup_facts(const struct backup *b)
{
    return &b->facts;
}

void backup_close(struct backup **b)
{
    *b = NULL;
}
