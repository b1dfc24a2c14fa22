/* SPDX-License-Identifier: Apache-2.0 */
/* key_counts.c: see key_counts.h. */
#include "key_counts.h"

#include <string.h>

struct version {
    int64_t since;
    uint64_t live;
};

struct key_counts_part {
    struct version versions[KEY_COUNTS_VERSIONS]; /* ascending; the last one is the current count */
    uint32_t version_count;                       /* 0: the count is unknown */
    uint32_t key_size;
    uint8_t key[]; /* the part's first key */
};

static struct view part_key(const struct key_counts_part *part)
{
    return view_of(part->key, part->key_size);
}

static size_t part_bytes(const struct key_counts_part *part)
{
    return sizeof(*part) + part->key_size + sizeof(part);
}

static bool is_known(const struct key_counts_part *part)
{
    return part->version_count > 0;
}

static struct version *newest(struct key_counts_part *part)
{
    return &part->versions[part->version_count - 1];
}

static void part_set(struct key_counts_part *part, uint64_t live, int64_t since)
{
    part->versions[0] = (struct version){.since = since, .live = live};
    part->version_count = 1;
}

static void part_insert(struct key_counts *x, size_t at, struct view key)
{
    struct key_counts_part *part = mem_alloc(sizeof(*part) + key.size);
    part->version_count = 0;
    part->key_size = (uint32_t)key.size;
    memcpy(part->key, key.data, key.size);
    ARRAY_RESERVE(x->parts, x->capacity, x->count + 1);
    memmove(&x->parts[at + 1], &x->parts[at], (x->count - at) * sizeof(x->parts[0]));
    x->parts[at] = part;
    x->count++;
    x->bytes += part_bytes(part);
}

void key_counts_init(struct key_counts *x)
{
    static const uint8_t least_key = 0;
    *x = (struct key_counts){0};
    part_insert(x, 0, view_of(&least_key, 1));
}

void key_counts_free(struct key_counts *x)
{
    for (size_t i = 0; i < x->count; i++) {
        mem_free(x->parts[i]);
    }
    mem_free(x->parts);
    *x = (struct key_counts){0};
}

/* The last part that begins at or before the key. */
static size_t part_of(const struct key_counts *x, struct view key)
{
    size_t low = 1;
    size_t high = x->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (view_compare(part_key(x->parts[middle]), key) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low - 1;
}

/* ---- fewer parts ------------------------------------------------------------------------------------- */

/* Merges two neighbours. The current count is kept if both are known; older counts are dropped. */
static void part_absorb(struct key_counts_part *part, const struct key_counts_part *next)
{
    if (!is_known(part) || !is_known(next)) {
        part->version_count = 0;
        return;
    }
    const struct version *a = newest(part);
    const struct version *b = &next->versions[next->version_count - 1];
    part_set(part, a->live + b->live, MAX(a->since, b->since));
}

static void join_with_next(struct key_counts *x, size_t at)
{
    struct key_counts_part *next = x->parts[at + 1];
    part_absorb(x->parts[at], next);
    x->bytes -= part_bytes(next);
    mem_free(next);
    x->count--;
    memmove(&x->parts[at + 1], &x->parts[at + 2], (x->count - at - 1) * sizeof(x->parts[0]));
}

static bool are_small(struct key_counts *x, size_t at)
{
    return at + 1 < x->count && is_known(x->parts[at]) && is_known(x->parts[at + 1]) &&
           newest(x->parts[at])->live + newest(x->parts[at + 1])->live < KEY_COUNTS_SMALL;
}

static void join_small(struct key_counts *x, size_t at)
{
    if (are_small(x, at)) {
        join_with_next(x, at);
    }
    if (at > 0 && are_small(x, at - 1)) {
        join_with_next(x, at - 1);
    }
}

/* There are too many parts, so each pair becomes one. Terminates: every round halves their number. */
static void thin_out(struct key_counts *x)
{
    while (x->bytes > KV_COUNTS_BYTES_MAX && x->count > 1) {
        size_t kept = 0;
        for (size_t i = 0; i < x->count; i += 2) {
            struct key_counts_part *part = x->parts[i];
            if (i + 1 < x->count) {
                struct key_counts_part *next = x->parts[i + 1];
                part_absorb(part, next);
                x->bytes -= part_bytes(next);
                mem_free(next);
            }
            x->parts[kept++] = part;
        }
        x->count = kept;
    }
}

/* ---- changes ------------------------------------------------------------------------------------------ */

void key_counts_change(struct key_counts *x, struct view key, int64_t revision, bool born)
{
    size_t at = part_of(x, key);
    struct key_counts_part *part = x->parts[at];
    if (!is_known(part)) {
        return;
    }
    struct version *now = newest(part);
    ASSERT(born || now->live > 0);
    uint64_t live = born ? now->live + 1 : now->live - 1;
    ASSERT(revision >= now->since);
    if (revision > now->since) {
        if (part->version_count == KEY_COUNTS_VERSIONS) {
            memmove(&part->versions[0], &part->versions[1], (KEY_COUNTS_VERSIONS - 1) * sizeof(part->versions[0]));
            part->version_count--;
        }
        now = &part->versions[part->version_count++];
        now->since = revision;
    }
    now->live = live;
    if (!born && live < KEY_COUNTS_SMALL) {
        join_small(x, at);
    }
}

void key_counts_forget(struct key_counts *x, struct view from, struct view to)
{
    size_t first = part_of(x, from);
    size_t after = first + 1;
    x->parts[first]->version_count = 0;
    for (; after < x->count && (to.data == NULL || view_compare(part_key(x->parts[after]), to) < 0); after++) {
        x->bytes -= part_bytes(x->parts[after]);
        mem_free(x->parts[after]);
    }
    memmove(x->parts + first + 1, x->parts + after, (x->count - after) * sizeof(struct key_counts_part *));
    x->count -= after - first - 1;
}

/* ---- learning ----------------------------------------------------------------------------------------- */

static struct view end_of(const struct key_counts *x, size_t at)
{
    return at + 1 < x->count ? part_key(x->parts[at + 1]) : view_of(NULL, 0);
}

static bool same_end(struct view a, struct view b)
{
    return (a.data == NULL) == (b.data == NULL) && view_equal(a, b);
}

/* Splits a known part at `cut`. The scan counted the keys on one side, so the count of the other side is known too. */
static void cut_known(struct key_counts *x, size_t at, struct view cut, uint64_t before, int64_t since)
{
    struct version whole = *newest(x->parts[at]);
    ASSERT(before <= whole.live);
    if (before < KEY_COUNTS_SMALL || whole.live - before < KEY_COUNTS_SMALL) {
        return;
    }
    since = MAX(since, whole.since);
    part_insert(x, at + 1, cut);
    part_set(x->parts[at], before, since);
    part_set(x->parts[at + 1], whole.live - before, since);
}

void key_counts_learn(struct key_counts *x, struct view from, struct view to, const struct key_counts_lesson *lesson)
{
    size_t at = part_of(x, from);
    uint64_t live = lesson->live;
    struct key_counts_part *part = x->parts[at];
    bool begins = view_equal(part_key(part), from);
    bool ends = same_end(end_of(x, at), to);
    if (is_known(part) && begins && ends) {
        return;
    }
    if (is_known(part) && (begins || ends)) {
        uint64_t whole = newest(part)->live;
        ASSERT(live <= whole);
        cut_known(x, at, begins ? to : from, begins ? live : whole - live, lesson->since);
        thin_out(x);
        return;
    }
    if (is_known(part) && newest(part)->live <= KEY_COUNTS_PART_MAX) {
        return; /* small enough to be counted by a scan when needed */
    }
    if (!(begins && ends) && lesson->rows < KEY_COUNTS_SMALL) {
        return;
    }
    part->version_count = 0;
    if (!begins) {
        part_insert(x, ++at, from);
    }
    if (!ends) {
        part_insert(x, at + 1, to);
    }
    part_set(x->parts[at], live, lesson->since);
    join_small(x, at);
    thin_out(x);
}

/* ---- counting ----------------------------------------------------------------------------------------- */

static bool live_at(const struct key_counts_part *part, int64_t revision, uint64_t *out)
{
    for (uint32_t i = part->version_count; i > 0; i--) {
        if (part->versions[i - 1].since <= revision) {
            *out = part->versions[i - 1].live;
            return true;
        }
    }
    return false;
}

uint64_t key_counts_sum(const struct key_counts *x, struct view from, struct view end, int64_t revision,
                        struct view *reached)
{
    uint64_t sum = 0;
    size_t at = part_of(x, from);
    *reached = from;
    if (!view_equal(part_key(x->parts[at]), from)) {
        return 0;
    }
    for (; at < x->count; at++) {
        struct view next = end_of(x, at);
        uint64_t live = 0;
        bool inside = end.data == NULL || (next.data != NULL && view_compare(next, end) <= 0);
        if (!inside || !live_at(x->parts[at], revision, &live)) {
            break;
        }
        sum += live;
        *reached = next;
    }
    return sum;
}

struct view key_counts_end(const struct key_counts *x, struct view key)
{
    return end_of(x, part_of(x, key));
}

void key_counts_check(const struct key_counts *x)
{
    size_t bytes = 0;
    ASSERT(x->count > 0);
    ASSERT(x->parts[0]->key_size == 1 && x->parts[0]->key[0] == 0);
    for (size_t i = 0; i < x->count; i++) {
        const struct key_counts_part *part = x->parts[i];
        bytes += part_bytes(part);
        ASSERT(i == 0 || view_compare(part_key(x->parts[i - 1]), part_key(part)) < 0);
        ASSERT(part->version_count <= KEY_COUNTS_VERSIONS);
        for (uint32_t k = 1; k < part->version_count; k++) {
            ASSERT(part->versions[k - 1].since < part->versions[k].since);
        }
    }
    ASSERT(bytes == x->bytes);
    ASSERT(bytes <= KV_COUNTS_BYTES_MAX || x->count == 1);
}
