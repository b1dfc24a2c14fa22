/* SPDX-License-Identifier: Apache-2.0 */
/* lease_table.c: see lease_table.h. */
#include "lease_table.h"

#include "kv/digest.h"

#include <stdlib.h>
#include <string.h>

/* ---- hashes ----------------------------------------------------------------------------------------- */

/* The last step of splitmix64, because clients may choose the ids 1, 2, 3 ... */
static uint64_t hash_of_id(int64_t id)
{
    uint64_t z = (uint64_t)id;
    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return z ^ (z >> 31);
}

static uint64_t hash_of_lease(const struct hash_link *link)
{
    return hash_of_id(((const struct lease *)link)->id);
}

static uint64_t hash_of_key(const struct hash_link *link)
{
    return ((const struct lease_key *)link)->hash;
}

/* ---- grace ------------------------------------------------------------------------------------------- */

#define SECOND_US UINT64_C(1000000)

/* etcd's clients renew after a third of the TTL, and look twice a second whether it is time. */
static uint64_t grace_us(uint64_t ttl_us)
{
    return MIN(ttl_us / 3 + SECOND_US, MIN(ttl_us, LEASE_GRACE_MAX_US));
}

uint64_t lease_table_grace_until_us(const struct lease *lease)
{
    uint64_t ttl_us = (uint64_t)lease->ttl_s * SECOND_US;
    return lease->deadline_us - MIN(ttl_us - grace_us(ttl_us), lease->deadline_us);
}

bool lease_table_is_shared(const struct lease_table *t, int64_t id)
{
    return t->has_shared && shared_lease_has_id(id);
}

uint64_t lease_table_deadline_us(const struct lease_table *t, const struct lease *lease, uint64_t renewed_us)
{
    if (lease_table_is_shared(t, lease->id)) {
        return lease->deadline_us; /* it is never renewed, so no leader can have lost a renewal */
    }
    uint64_t from_us = MIN(renewed_us, lease_table_grace_until_us(lease));
    return from_us == 0 ? lease->deadline_us : MAX(from_us + (uint64_t)lease->ttl_s * SECOND_US, lease->deadline_us);
}

uint64_t lease_table_end_us(const struct lease_table *t, const struct lease *lease)
{
    return lease_table_deadline_us(t, lease, t->takeover_us);
}

/* ---- the queue --------------------------------------------------------------------------------------- */

static struct lease *lease_of(struct deadline *due)
{
    return CONTAINER_OF(due, struct lease, due);
}

/* Index 0 .. leases.count - 1 gives each lease once. */
static const struct lease *lease_at(const struct lease_table *t, size_t index)
{
    return lease_of(index < t->queue.count ? t->queue.items[index] : t->taken.items[index - t->queue.count]);
}

static void unqueue(struct lease_table *t, struct lease *lease)
{
    deadlines_clear(lease->taken ? &t->taken : &t->queue, &lease->due);
}

static void set_taken(struct lease_table *t, struct lease *lease, bool taken)
{
    unqueue(t, lease);
    lease->taken = taken;
    deadlines_set(taken ? &t->taken : &t->queue, &lease->due, taken ? 0 : lease->deadline_us);
}

size_t lease_table_take_due(struct lease_table *t, uint64_t time_us, size_t looks_max, struct lease **out,
                            size_t count_max)
{
    size_t count = 0;
    for (size_t looks = 0; looks < looks_max && count < count_max; looks++) {
        struct deadline *first = deadlines_first(&t->queue);
        if (first == NULL || first->at_us > time_us || t->takeover_us == LEASE_TAKEOVER_UNKNOWN) {
            break;
        }
        struct lease *lease = lease_of(first);
        uint64_t end_us = lease_table_end_us(t, lease);
        if (end_us > first->at_us) { /* it was renewed or taken over since it got its place */
            deadlines_set(&t->queue, first, end_us);
        } else {
            set_taken(t, lease, true);
            out[count++] = lease;
        }
    }
    return count;
}

void lease_table_untake(struct lease_table *t)
{
    while (t->taken.count > 0) {
        set_taken(t, lease_of(t->taken.items[t->taken.count - 1]), false);
    }
}

/* ---- leases ----------------------------------------------------------------------------------------- */

void lease_table_init(struct lease_table *t)
{
    *t = (struct lease_table){0};
}

void lease_table_free(struct lease_table *t)
{
    hash_table_free(&t->leases, mem_free);
    hash_table_free(&t->keys, mem_free);
    t->queue.count = t->taken.count = 0; /* their members are freed */
    deadlines_free(&t->queue);
    deadlines_free(&t->taken);
    mem_free(t->changed);
    *t = (struct lease_table){0};
}

struct lease *lease_table_find(const struct lease_table *t, int64_t id)
{
    struct hash_link *link = hash_table_chain(&t->leases, hash_of_id(id));
    while (link != NULL && ((struct lease *)link)->id != id) {
        link = link->next;
    }
    return (struct lease *)link;
}

static uint64_t digest_of_grant(const struct lease *lease)
{
    return digest_mix(digest_mix(1, (uint64_t)lease->id), (uint64_t)lease->ttl_s);
}

struct lease *lease_table_add(struct lease_table *t, int64_t id, int64_t ttl_s, uint64_t deadline_us,
                              uint64_t granted_us)
{
    CHECK_SLOW(lease_table_find(t, id) == NULL);
    ASSERT(t->leases.count < LEASES_MAX);
    struct lease *lease = mem_zalloc(sizeof(*lease));
    lease->id = id;
    lease->ttl_s = ttl_s;
    lease->deadline_us = deadline_us;
    lease->granted_us = granted_us;
    t->grants_digest += digest_of_grant(lease);
    hash_table_add(&t->leases, &lease->link, hash_of_lease);
    deadlines_set(&t->queue, &lease->due, deadline_us);
    return lease;
}

void lease_table_renew(struct lease_table *t, struct lease *lease, uint64_t deadline_us)
{
    ASSERT(deadline_us >= lease->deadline_us);
    lease->deadline_us = deadline_us;
    if (lease->taken) {
        set_taken(t, lease, false);
    }
}

void lease_table_mark(struct lease_table *t, struct lease *lease)
{
    t->changes_digest += digest_mix(digest_mix(1, (uint64_t)lease->id), lease->deadline_us);
    if (!lease->changed) {
        lease->changed = true;
        ARRAY_RESERVE(t->changed, t->changed_capacity, t->changed_count + 1);
        t->changed[t->changed_count++] = lease->id;
    }
}

static struct view view_of_key(const struct lease_key *key)
{
    return view_of(key->bytes, key->size);
}

static bool key_before(const struct lease_key *a, const struct lease_key *b)
{
    return view_compare(view_of_key(a), view_of_key(b)) < 0;
}

/* Joins the key's two subtrees in its place. */
static void key_unlist(struct lease_key *key)
{
    struct lease_key **at = &key->lease->keys;
    struct lease_key *left = key->left;
    struct lease_key *right = key->right;
    while (*at != key) {
        at = key_before(key, *at) ? &(*at)->left : &(*at)->right;
    }
    while (left != NULL && right != NULL) {
        if (left->hash >= right->hash) {
            *at = left;
            at = &left->right;
            left = left->right;
        } else {
            *at = right;
            at = &right->left;
            right = right->left;
        }
    }
    *at = left != NULL ? left : right;
    key->lease->key_count--;
    key->lease->key_bytes -= key->size;
}

/* Finds the key's place by its hash, and splits the subtree that is there into its two subtrees. */
static void key_list(struct lease_key *key, struct lease *lease)
{
    struct lease_key **at = &lease->keys;
    struct lease_key **left = &key->left;
    struct lease_key **right = &key->right;
    while (*at != NULL && (*at)->hash > key->hash) {
        at = key_before(key, *at) ? &(*at)->left : &(*at)->right;
    }
    for (struct lease_key *rest = *at; rest != NULL;) {
        if (key_before(rest, key)) {
            *left = rest;
            left = &rest->right;
            rest = rest->right;
        } else {
            *right = rest;
            right = &rest->left;
            rest = rest->left;
        }
    }
    *left = *right = NULL;
    *at = key;
    key->lease = lease;
    lease->key_count++;
    lease->key_bytes += key->size;
}

static void key_remove(struct lease_table *t, struct lease_key *key)
{
    key_unlist(key);
    hash_table_remove(&t->keys, &key->link, hash_of_key);
    mem_free(key);
}

static void lease_free(struct lease_table *t, struct lease *lease)
{
    while (lease->keys != NULL) {
        key_remove(t, lease->keys);
    }
    mem_free(lease);
}

void lease_table_remove(struct lease_table *t, struct lease **lease)
{
    struct lease *removed = *lease;
    *lease = NULL;
    lease_table_mark(t, removed);
    t->grants_digest -= digest_of_grant(removed);
    unqueue(t, removed);
    hash_table_remove(&t->leases, &removed->link, hash_of_lease);
    if (removed->holds == 0) {
        lease_free(t, removed);
    }
}

struct lease *lease_table_hold(struct lease *lease)
{
    lease->holds++;
    return lease;
}

void lease_table_let_go(struct lease_table *t, struct lease **lease)
{
    struct lease *held = *lease;
    *lease = NULL;
    ASSERT(held->holds > 0);
    ASSERT(lease_table_find(t, held->id) != held);
    held->holds--;
    if (held->holds == 0) {
        lease_free(t, held);
    }
}

/* ---- keys ------------------------------------------------------------------------------------------- */

static struct lease_key *key_find(const struct lease_table *t, struct view key, uint32_t hash)
{
    struct hash_link *link = hash_table_chain(&t->keys, hash);
    for (; link != NULL; link = link->next) {
        struct lease_key *found = (struct lease_key *)link;
        if (found->hash == hash && view_equal(view_of(found->bytes, found->size), key)) {
            return found;
        }
    }
    return NULL;
}

void lease_table_attach(struct lease_table *t, struct lease *lease, struct view key)
{
    uint32_t hash = checksum32(key);
    struct lease_key *found = key_find(t, key, hash);
    if (lease == NULL) {
        if (found != NULL) {
            key_remove(t, found);
        }
        return;
    }
    if (found != NULL) {
        if (found->lease != lease) {
            key_unlist(found);
            key_list(found, lease);
        }
        return;
    }
    ASSERT(key.size > 0);
    ASSERT(key.size <= UINT32_MAX);
    struct lease_key *added = mem_alloc(sizeof(*added) + key.size);
    added->hash = hash;
    added->size = (uint32_t)key.size;
    memcpy(added->bytes, key.data, key.size);
    key_list(added, lease);
    hash_table_add(&t->keys, &added->link, hash_of_key);
}

struct lease *lease_table_of_key(const struct lease_table *t, struct view key)
{
    const struct lease_key *found = key_find(t, key, checksum32(key));
    return found != NULL ? found->lease : NULL;
}

struct view *lease_table_keys(const struct lease *lease)
{
    struct view *keys = mem_alloc(lease->key_count * sizeof(*keys));
    const struct lease_key **above = NULL; /* keys whose left subtree is being read */
    size_t depth = 0;
    size_t capacity = 0;
    size_t count = 0;
    for (const struct lease_key *key = lease->keys; key != NULL || depth > 0;) {
        if (key != NULL) {
            ARRAY_RESERVE(above, capacity, depth + 1);
            above[depth++] = key;
            key = key->left;
        } else {
            key = above[--depth];
            keys[count++] = view_of_key(key);
            key = key->right;
        }
    }
    ASSERT(count == lease->key_count);
    mem_free(above);
    return keys;
}

/* The first key of the lease that is not before `from`. NULL: there is none. */
static const struct lease_key *key_from(const struct lease *lease, struct view from)
{
    const struct lease_key *found = NULL;
    for (const struct lease_key *key = lease->keys; key != NULL;) {
        bool before = view_compare(view_of_key(key), from) < 0;
        found = before ? found : key;
        key = before ? key->right : key->left;
    }
    return found;
}

struct view lease_table_key_from(const struct lease *lease, struct view from)
{
    const struct lease_key *key = key_from(lease, from);
    return key != NULL ? view_of_key(key) : view_of(NULL, 0);
}

struct view lease_table_key_outside(const struct lease *lease, const struct key_spans *spans)
{
    for (const struct lease_key *key = key_from(lease, view_of(NULL, 0)); key != NULL;) {
        const struct key_span *span = key_spans_find(spans, view_of_key(key));
        if (span == NULL) {
            return view_of_key(key);
        }
        key = span->to.size > 0 ? key_from(lease, span->to) : NULL;
    }
    return view_of(NULL, 0);
}

struct view lease_table_any_key_outside(const struct lease_table *t, const struct key_spans *spans)
{
    struct view key = {0};
    for (size_t i = 0; key.size == 0 && i < t->leases.count; i++) {
        key = lease_table_key_outside(lease_at(t, i), spans);
    }
    return key;
}

/* ---- lists ------------------------------------------------------------------------------------------ */

static bool line_before(const struct lease_line *a, const struct lease_line *b)
{
    return a->deadline_us != b->deadline_us ? a->deadline_us < b->deadline_us : a->id < b->id;
}

static void line_sift_down(struct lease_line *lines, size_t count, size_t at)
{
    struct lease_line moved = lines[at];
    for (;;) {
        size_t child = 2 * at + 1;
        if (child >= count) {
            break;
        }
        if (child + 1 < count && line_before(&lines[child + 1], &lines[child])) {
            child++;
        }
        if (!line_before(&lines[child], &moved)) {
            break;
        }
        lines[at] = lines[child];
        at = child;
    }
    lines[at] = moved;
}

struct lease_line *lease_table_lines(const struct lease_table *t)
{
    struct lease_line *lines = mem_alloc(t->leases.count * sizeof(*lines));
    size_t count = t->leases.count;
    for (size_t i = 0; i < count; i++) {
        const struct lease *lease = lease_at(t, i);
        lines[i] = (struct lease_line){.deadline_us = lease->deadline_us, .id = lease->id};
    }
    for (size_t i = count / 2; i > 0; i--) {
        line_sift_down(lines, count, i - 1);
    }
    return lines;
}

struct lease_line lease_lines_pop(struct lease_line *lines, size_t *count)
{
    ASSERT(*count > 0);
    struct lease_line first = lines[0];
    lines[0] = lines[--*count];
    if (*count > 0) {
        line_sift_down(lines, *count, 0);
    }
    return first;
}

/* ---- looking in ------------------------------------------------------------------------------------- */

void lease_table_check(const struct lease_table *t)
{
    size_t keys = 0;
    hash_table_check(&t->leases, hash_of_lease);
    hash_table_check(&t->keys, hash_of_key);
    deadlines_check(&t->queue);
    deadlines_check(&t->taken);
    ASSERT(t->queue.count + t->taken.count == t->leases.count);
    for (size_t i = 0; i < t->leases.count; i++) {
        const struct lease *lease = lease_at(t, i);
        ASSERT(lease->taken == (i >= t->queue.count));
        ASSERT(lease->due.at_us <= lease_table_end_us(t, lease));
        ASSERT(lease_table_find(t, lease->id) == lease);
        keys += lease->key_count;
    }
    struct hash_cursor cursor = {0};
    for (const struct lease_key *key; (key = hash_table_next(&t->keys, &cursor)) != NULL;) {
        ASSERT((lease_table_find(t, key->lease->id) == key->lease) == (key->lease->holds == 0));
        keys += key->lease->holds > 0;
        ASSERT(key_from(key->lease, view_of_key(key)) == key);
        ASSERT(key->left == NULL || key->left->hash <= key->hash);
        ASSERT(key->right == NULL || key->right->hash <= key->hash);
    }
    ASSERT(keys == t->keys.count);
}
