/* SPDX-License-Identifier: Apache-2.0 */
/* archive_load.c: see archive_load.h. */
#include "archive_load.h"

#include "archive_config.h"
#include "cli/restore/load.h"
#include "files/backup/sorter.h"
#include "kv_table.h"
#include "scratch.h"
#include "store/host_files.h"

#include <endian.h>
#include <string.h>

#define KEYS_SORT_BYTES ((size_t)8 << 20)
/* A window takes the free temporary space divided by this, because a node may be filling the same disk. */
#define WINDOW_PART      16
#define WINDOW_BYTES_MAX (UINT64_C(4) << 30)
/*
 * An archive does not record the order of the changes in a revision, so a load numbers them in the order of their keys.
 * A later merge or snapshot needs numbers that no other partition has for that revision. Surviving partitions count
 * from 0, and another load of the same cluster has another revision. So each load begins at a number that its revision
 * picks among SUB_CHOICES, from SUB_LEAST on.
 */
#define SUB_LEAST   (UINT32_C(1) << 18)
#define SUB_CHOICES (UINT32_C(1) << 19)

/* The last put of a key. */
struct last_put {
    int64_t revision;
    uint64_t place;
    uint64_t value_bytes;
};

/* The same in the second sorter, which does without the key. */
struct ranked_put {
    uint64_t place;
    uint32_t bytes, partition;
};

struct archive_keys {
    struct extract_order order;
    struct extract_reader reader;
    struct sorter *latest; /* struct last_put by key; empty after a deletion */
};

/* ---- the last change of each key ----------------------------------------------------------------- */

static enum err note_change(void *context, const struct record *r, uint64_t place)
{
    struct archive_keys *k = context;
    if (r == NULL) {
        sorter_free(&k->latest);
        k->latest = sorter_create(&(struct sorter_settings){scratch_parent(), KEYS_SORT_BYTES, .has_repeats = true});
        return OK;
    }
    const struct last_put put = {.revision = r->numbers[0], .place = place, .value_bytes = r->value.size};
    return sorter_add(k->latest, r->name, view_of(&put, r->kind == RECORD_PUT ? sizeof(put) : 0));
}

static enum err find_keys(struct archive_keys *k, struct extracted *out, struct problem *problem)
{
    k->order.divert = note_change;
    k->order.divert_context = k;
    k->order.bytes_max = 0;
    k->reader.order = &k->order;
    return extract(&k->order, out, problem);
}

/* Gives the keys that exist, in their order. ERR_NOT_FOUND at the end. */
static enum err next_key(struct archive_keys *k, struct view *key, struct last_put *out)
{
    struct view item = {0};
    enum err error = OK;
    while (error == OK && item.size != sizeof(*out)) {
        error = sorter_next(k->latest, key, &item);
    }
    if (error == OK) {
        memcpy(out, item.data, sizeof(*out));
    }
    return error;
}

enum err archive_measure(const struct extract_order *order, struct extracted *out, uint64_t *key_count,
                         uint64_t sizes[PARTITIONS_MAX], struct problem *problem)
{
    struct archive_keys k = {.order = *order};
    struct last_put put;
    struct view key;
    enum err error = find_keys(&k, out, problem);
    if (error == OK) {
        const struct partition_map *map = &backup_facts(out->backup)->partitions;
        while ((error = next_key(&k, &key, &put)) == OK) {
            sizes[map->count > 0 ? partition_map_find(map, key) : 0] += load_row_bytes(key.size, put.value_bytes);
            ++*key_count;
        }
        problem_set(problem, "a temporary file in %s cannot be read", scratch_parent());
        error = error == ERR_NOT_FOUND ? OK : error;
    }
    sorter_free(&k.latest);
    return error;
}

/* ---- the source of a load ------------------------------------------------------------------------ */

/* Sorts the keys by revision, and then by their rank among all keys. That order is the same for all files that lead to
 * the target, and whichever partitions are still waiting, so a load can resume. */
static enum err rank_keys(struct archive_keys *k, const struct load *load, struct sorter *ranked)
{
    struct last_put put;
    struct view key;
    enum err error = OK;
    for (uint64_t rank = 0; error == OK && (error = next_key(k, &key, &put)) == OK; rank++) {
        const uint64_t order[] = {htobe64((uint64_t)put.revision), htobe64(rank)};
        const struct ranked_put item = {.place = put.place,
                                        .bytes = (uint32_t)(key.size + put.value_bytes),
                                        .partition = (uint32_t)load_partition_of(load, key)};
        error = sorter_add(ranked, view_of(order, sizeof(order)), view_of(&item, sizeof(item)));
    }
    return error == ERR_NOT_FOUND ? OK : error;
}

static enum err add_ranked(int64_t target, struct sorter *ranked, struct load *load, struct problem *problem)
{
    const uint64_t seed = htole64((uint64_t)target);
    const uint32_t first_sub = SUB_LEAST + (uint32_t)(checksum64(view_of(&seed, sizeof(seed))) % SUB_CHOICES);
    uint64_t change = 0, order[2];
    struct ranked_put put;
    struct view key, item;
    enum err error = OK;
    while (error == OK && (error = sorter_next(ranked, &key, &item)) == OK) {
        if (key.size != sizeof(order) || item.size != sizeof(put)) {
            return ERR_IO;
        }
        memcpy(order, key.data, sizeof(order));
        memcpy(&put, item.data, sizeof(put));
        int64_t revision = (int64_t)be64toh(order[0]);
        change = MAX(change + 1, change_id(revision, first_sub));
        if (change_revision(change) != revision) {
            problem_set(problem, "revision %" PRId64 " has more keys than a load can number", revision);
            return ERR_TOO_LARGE;
        }
        error = load_add(load, put.partition, change, put.bytes, put.place);
    }
    return error == ERR_NOT_FOUND ? OK : error;
}

static enum err list_keys(void *context, struct load *load, struct problem *problem)
{
    struct archive_keys *k = context;
    struct extracted file = {0};
    enum err error = find_keys(k, &file, problem);
    extracted_free(&file);
    if (error != OK) {
        return error;
    }
    struct sorter *ranked = sorter_create(&(struct sorter_settings){scratch_parent(), KEYS_SORT_BYTES, false});
    error = rank_keys(k, load, ranked);
    sorter_free(&k->latest);
    if (error == OK) {
        error = add_ranked(k->order.target.revision, ranked, load, problem);
    }
    sorter_free(&ranked);
    return error;
}

static enum err read_pair(void *context, uint64_t place, struct key_value *out, struct problem *problem)
{
    struct archive_keys *k = context;
    return extract_read(&k->reader, place, out, problem);
}

enum err archive_load(const struct extract_order *order, const struct cli_arguments *arguments, struct problem *problem)
{
    struct archive_keys k = {.order = *order};
    struct load_source source = {
        .revision = order->target.revision, .list = list_keys, .read = read_pair, .context = &k};
    uint64_t free_bytes = 0;
    ASSERT(source.revision > 0);
    if (host_free_bytes(scratch_parent(), &free_bytes) == OK) {
        source.window_bytes = MIN(free_bytes / WINDOW_PART, WINDOW_BYTES_MAX);
    }
    enum err error = load_run(arguments, &source, problem);
    sorter_free(&k.latest);
    buffer_free(&k.reader.bytes);
    return error;
}

/* ---- for a recovery ------------------------------------------------------------------------------ */

struct archive_source {
    struct config config;
    struct bucket *bucket;
    struct family family;
    struct relative *cluster;
};

enum err archive_source_open(const struct cli_arguments *arguments, uint64_t cluster_id, struct archive_source **out,
                             struct point *newest, struct problem *problem)
{
    struct archive_source *s = *out = mem_zalloc(sizeof(*s));
    enum archive_machine machine = ANYWHERE;
    enum err error = archive_config_load(arguments, &machine, &s->config, problem);
    if (error != OK) {
        return error;
    }
    error = bucket_open(&s->config.backup, &s->bucket, problem);
    if (error != OK) {
        return error;
    }
    error = family_read(s->bucket, "", &s->family, problem);
    if (error != OK) {
        return error;
    }
    s->cluster = family_member(&s->family, cluster_id);
    const struct listed *end = s->cluster != NULL ? catalog_newest(&s->cluster->catalog) : NULL;
    if (end == NULL) {
        problem_set(problem, "%s has no restorable backup of the cluster with the ID %016" PRIx64, s->config.backup.to,
                    cluster_id);
        return ERR_NOT_FOUND;
    }
    *newest = end->file.until;
    return OK;
}

enum err archive_source_scan(struct archive_source *source, extract_change_fn *visit, void *context, int64_t *revision,
                             int64_t *full_revision, struct problem *problem)
{
    const struct extract_order order = {.settings = &source->config.backup,
                                        .bucket = source->bucket,
                                        .catalog = &source->cluster->catalog,
                                        .divert = visit,
                                        .divert_context = context};
    struct extracted file = {0};
    enum err error = extract(&order, &file, problem);
    if (error == OK) {
        *revision = file.point.revision;
        *full_revision = listed_base(catalog_newest(order.catalog))->file.until.revision;
    }
    extracted_free(&file);
    return error;
}

bool archive_source_has(const struct archive_source *source, int64_t revision)
{
    struct problem ignored;
    return catalog_find(&source->cluster->catalog, (struct target){.revision = revision}, &ignored) != NULL;
}

/* Whether a partition before this one awaits the same revision, so that its load has included this one. */
static bool is_loaded_before(const struct partition_map *map, const struct partition *p)
{
    const struct partition *first = map->items;
    while (first->awaited_revision != p->awaited_revision) {
        first++;
    }
    return first != p;
}

enum err archive_source_load(struct archive_source *source, const struct cli_arguments *arguments,
                             struct problem *problem)
{
    struct extract_order order = {
        .settings = &source->config.backup, .bucket = source->bucket, .catalog = &source->cluster->catalog};
    struct awaited awaited;
    enum err error = load_awaited(arguments, &awaited, problem);
    for (size_t i = 0; error == OK && i < awaited.map.count; i++) {
        const struct partition *p = &awaited.map.items[i];
        order.target.revision = p->awaited_revision;
        if (p->awaited_revision != 0 && !is_loaded_before(&awaited.map, p)) {
            error = archive_load(&order, arguments, problem);
        }
    }
    partition_map_free(&awaited.map);
    return error;
}

void archive_source_close(struct archive_source **source)
{
    struct archive_source *s = *source;
    *source = NULL;
    if (s == NULL) {
        return;
    }
    family_free(&s->family);
    bucket_close(&s->bucket);
    config_free(&s->config);
    mem_free(s);
}
