/* SPDX-License-Identifier: Apache-2.0 */
/*
 * seal.c: sends batches to the flush actor. The open batch collects history rows while entries are applied. When it is
 * full or old, and the one before it is on the disk, it is sealed. It then gets the newest state of each changed key,
 * in key order, and goes to the flush actor. Its contents stay readable in the overlay until the flush actor has
 * committed it.
 *
 * An entry that changes no key (NOOP, a delete of no key, a refused command) opens a batch too. It moves applied_index,
 * and the log can be trimmed only up to an applied_index that is on the disk.
 */
#include "history.h"
#include "kv/write/large_delete.h"
#include "kv/lease/lease.h"
#include "state.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define TIDY_KEYS 256 /* in one slice: a fraction of a millisecond */
#else                 /* the simulator: small batches */
#define TIDY_KEYS 1
#endif

#define RENEWALS_MANY             100 /* changed leases in a batch */
#define RENEWALS_AGE_PER_LEASE_US UINT64_C(250)
#define RENEWALS_AGE_MAX_US       UINT64_C(10000000)
#define RENEWALS_MIXED_AGE_MAX_US UINT64_C(3000000) /* the batch has other entries, too */

static size_t open_bytes(const struct kv *kv)
{
    return kv->open != NULL ? kv->open->history_bytes : 0;
}

/* Keys that were not in the cache may each change a page of their own. */
static bool is_scattered(const struct kv *kv)
{
    uint64_t most = kv->limits.batch_misses_max;
    return most != 0 && kv->open->history_count >= most && kv->keys.misses - kv->misses_before_open >= most;
}

bool kv_should_seal(const struct kv *kv, uint64_t now_us)
{
    if (kv->open_entries == 0 || kv->sealed_number != 0 || kv_has_work(kv)) {
        return false;
    }
    /* kv_is_full is true, so no entry is applied until a flush. Waiting for the batch's age as well would stop the
     * node. */
    return kv->open->history_count + large_deletes_open_count(kv) >= kv->limits.batch_changes_max || is_scattered(kv) ||
           open_bytes(kv) >= kv->limits.batch_bytes_max || kv_is_full(kv) || kv->hurried_number != 0 ||
           now_us >= kv_seal_deadline_us(kv);
}

/* Many renewals change pages all over the table of leases. So their batch waits longer if that table is large. */
static uint64_t renewals_age_us(const struct kv *kv)
{
    if (!kv->age_adapts || kv->open_renewals == 0 || kv->leases.changed_count < RENEWALS_MANY) {
        return 0;
    }
    uint64_t most_us = kv->open_renewals == kv->open_entries ? RENEWALS_AGE_MAX_US : RENEWALS_MIXED_AGE_MAX_US;
    return MIN(kv->leases.leases.count * RENEWALS_AGE_PER_LEASE_US, most_us);
}

uint64_t kv_seal_deadline_us(const struct kv *kv)
{
    if (kv->open_entries == 0 || kv->sealed_number != 0 || kv_has_work(kv)) {
        return UINT64_MAX;
    }
    uint64_t age_us = MAX(renewals_age_us(kv), kv->limits.batch_age_us);
    return age_us < UINT64_MAX - kv->open_since_us ? kv->open_since_us + age_us : UINT64_MAX;
}

void kv_set_batch_age(struct kv *kv, uint64_t age_us)
{
    kv->limits.batch_age_us = age_us;
    kv->age_adapts = true;
}

void kv_set_batch_changes(struct kv *kv, uint64_t changes_max, uint64_t misses_max)
{
    kv->limits.batch_changes_max = changes_max;
    kv->limits.batch_misses_max = misses_max;
}

void kv_set_limits(struct kv *kv, const struct kv_limits *limits)
{
    kv->limits = *limits;
    kv_reader_cut_cache(kv->reader, limits->memory_cut_permille);
    overlay_set_cache(&kv->overlay, (size_t)limits->cache_bytes_max);
    kv->keys.bytes_max = (size_t)limits->key_cache_bytes_max;
    if (key_cache_bytes(&kv->keys) > kv->keys.bytes_max) {
        key_cache_clear(&kv->keys);
    }
}

struct kv_batch *kv_seal(struct kv *kv)
{
    if (kv->open_entries == 0 || kv->sealed_number != 0 || kv_has_work(kv)) {
        return NULL;
    }
    overlay_tidy(&kv->overlay, &kv->keys, SIZE_MAX);
    struct kv_batch *batch = kv->open;
    kv->open = NULL;
    kv->open_entries = kv->open_renewals = 0;
    kv->misses_before_open = kv->keys.misses;
    batch->number = kv->next_number++;
    batch->applied_index = kv->applied_index;
    batch->applied_term = kv->applied_term;
    batch->revision = kv->revision;
    batch->compact_revision = kv->compact_revision;
    batch->cluster_time_us = kv->cluster_time_us;
    batch->memory_cut_permille = kv->limits.memory_cut_permille;
    batch->digest = kv->digest;
    kv->sealed_beside_overlay =
        batch->current_count > 0 || batch->dropped.through != 0 || large_deletes_open_count(kv) > 0;

    struct key_index_cursor c = key_index_seek(&kv->overlay.open.index, view_of(NULL, 0));
    void *nodes[KV_PREFETCH_MAX];
    size_t count = 0;
    while ((count = key_index_take(&c, SIZE_MAX, nodes, sizeof(struct overlay_node))) > 0) {
        for (size_t i = 0; i < count; i++) {
            struct newest newest = {.node = nodes[i], .current = overlay_current(nodes[i])};
            large_delete_resolve(kv, &newest);
            if (newest.ended_by == NULL) { /* otherwise its tombstone is part of the deletion */
                kv_batch_add_current(batch, &newest.current);
            }
        }
    }
    large_deletes_seal(kv, batch);
    lease_seal(kv, batch);
    overlay_seal(&kv->overlay);
    kv->sealed_number = batch->number;
    kv->sealed_revision = batch->revision;
    kv->sealed_bytes =
        batch->history_capacity + batch->current.capacity + batch->leases.capacity + batch->system.capacity;
#ifdef HOLDFAST_CHECK_SLOW
    overlay_check(&kv->overlay);
    key_counts_check(&kv->counts);
#endif
    return batch;
}

void kv_flushed(struct kv *kv, uint64_t number)
{
    ASSERT(number != 0);
    ASSERT(number == kv->sealed_number);
    kv_reader_release(kv->reader); /* its snapshot may be from before the commit */
    overlay_flushed(&kv->overlay);
    if (kv->sealed_beside_overlay) {
        key_cache_clear(&kv->keys);
        overlay_tidy(&kv->overlay, &kv->keys, SIZE_MAX); /* overlay_forget_clean must see all outdated nodes */
    }
    large_deletes_flushed(kv);
    kv->sealed_number = 0;
    kv->sealed_bytes = 0;
    kv->committed_revision = kv->sealed_revision;
    kv->hurried_number = kv->hurried_number > number ? kv->hurried_number : 0;
    kv->awaited_number = kv->awaited_number > number ? kv->awaited_number : 0;
    overlay_tidy(&kv->overlay, &kv->keys, kv_is_full(kv) ? SIZE_MAX : TIDY_KEYS);
#ifdef HOLDFAST_CHECK_SLOW
    overlay_check(&kv->overlay);
    key_cache_check(&kv->keys);
    wait_queues_check(&kv->wait_queues);
    key_counts_check(&kv->counts);
#endif
}

bool kv_tidy(struct kv *kv)
{
    overlay_tidy(&kv->overlay, &kv->keys, TIDY_KEYS);
    return !overlay_is_tidy(&kv->overlay);
}

int64_t kv_committed_revision(const struct kv *kv)
{
    return kv->committed_revision;
}

void kv_release_idle(struct kv *kv)
{
    overlay_release_idle(&kv->overlay);
    if (kv->keys.bytes_max <= OVERLAY_IDLE_BYTES_MAX) {
        key_cache_clear(&kv->keys);
    }
    history_forget_steps(kv);
    wait_queues_clear(&kv->wait_queues);
    kv_reader_release_idle(kv->reader);
}

void kv_release(struct kv *kv)
{
    kv_reader_release(kv->reader);
}

/* All memory that waits for the disk or for kv_tidy: the overlay's batches and their encodings. */
static size_t waiting_bytes(const struct kv *kv)
{
    size_t encoded = kv->sealed_bytes;
    if (kv->open != NULL) {
        encoded += kv->open->history_capacity + kv->open->system.capacity;
    }
    size_t deleted = large_deletes_bytes(kv);
    encoded += deleted > LARGE_DELETE_BYTES_FREE ? deleted - LARGE_DELETE_BYTES_FREE : 0;
    return overlay_dirty_bytes(&kv->overlay) + encoded + kv->leases.changed_count * sizeof(kv->leases.changed[0]);
}

bool kv_awaits_flush(const struct kv *kv)
{
    return kv->awaited_number != 0;
}

bool kv_is_full(const struct kv *kv)
{
    return kv_awaits_flush(kv) || waiting_bytes(kv) > kv->limits.overlay_bytes_max;
}

uint64_t kv_free_bytes(const struct kv *kv)
{
    uint64_t waiting = waiting_bytes(kv);
    return kv->limits.overlay_bytes_max - MIN(waiting, kv->limits.overlay_bytes_max);
}

bool kv_is_reading(const struct kv *kv)
{
    return kv_reader_is_open(kv->reader);
}

void kv_sizes(struct kv *kv, uint64_t *file_bytes, uint64_t *used_bytes, uint64_t *overlay_bytes)
{
    kv_reader_sizes(kv->reader, file_bytes, used_bytes);
    *overlay_bytes = waiting_bytes(kv) + kv->overlay.cache_bytes;
}

uint64_t kv_key_cache_bytes(const struct kv *kv)
{
    return key_cache_bytes(&kv->keys);
}
