/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Compares the state machine with a simple model: a list of all changes that is read from its beginning each time. A
 * seed selects puts, deletes, range deletes, and reads at any revision with any limit, order and filter, in slices of
 * any size. More entries are applied while reads run. Between them come all steps of sealing and flushing, and restarts
 * from the files. After a restart, as after a kill, entries that were not written are applied again. With every other
 * seed, each entry has a revision from the sequencer, so there are gaps, and reads may be as of any revision of the
 * cluster.
 *
 * A failing seed is printed. MODEL_SEED in the environment runs only that seed.
 */
#include "fixture.h"
#include "kv/state.h"
#include "long_run.h"

#include <stdlib.h>

enum {
    STEPS = 250,
    CHANGES_MAX = 8192,
    ENTRIES_MAX = STEPS + 1,
    READS_MAX = 4,
    KEY_BYTES_MAX = 4,
    VALUE_BYTES_MAX = 12,
};

struct change {
    uint8_t key[KEY_BYTES_MAX], value[VALUE_BYTES_MAX];
    size_t key_size, value_size;
    int64_t create_revision, mod_revision, version;
    bool deleted;
};

struct logged {
    struct bytes command;
    int64_t revision; /* after it */
};

struct running {
    struct query *query; /* a copy to compare with; NULL: unused */
    struct kv_read *read;
    int64_t current;       /* revision of the store when the read began, or the one that the query names */
    struct result *so_far; /* for a read in parts: the parts so far; NULL: none */
    bool measured;         /* ... and the first part tells the total size */
};

struct model {
    struct fixture f;
    uint64_t seed;
    int64_t revision;
    bool gaps;
    int64_t next; /* for the changes of the next entry */
    size_t change_count;
    struct change changes[CHANGES_MAX];
    size_t entry_count;
    struct logged entries[ENTRIES_MAX];
    struct running running[READS_MAX];
};

static struct view change_key(const struct change *c)
{
    return view_of(c->key, c->key_size);
}

static struct view change_value(const struct change *c)
{
    return view_of(c->value, c->value_size);
}

/* ---- the model ------------------------------------------------------------------------------------ */

static bool in_range(struct view key, struct view start, struct view end)
{
    if (end.size == 0) {
        return view_equal(key, start);
    }
    if (end.size == 1 && end.data[0] == 0) {
        return view_compare(key, start) >= 0;
    }
    return view_compare(key, start) >= 0 && view_compare(key, end) < 0;
}

static int by_key(const void *a, const void *b)
{
    const struct change *const *left = a;
    const struct change *const *right = b;
    return view_compare(change_key(*left), change_key(*right));
}

/* Collects the live keys of the range at the revision, in key order. Returns their number. */
static size_t model_state(const struct model *m, struct view start, struct view end, int64_t revision,
                          const struct change **out)
{
    size_t count = 0;
    for (size_t i = 0; i < m->change_count; i++) {
        const struct change *c = &m->changes[i];
        if (c->mod_revision > revision || !in_range(change_key(c), start, end)) {
            continue;
        }
        size_t at = 0;
        while (at < count && !view_equal(change_key(out[at]), change_key(c))) {
            at++;
        }
        out[at] = c;
        count += at == count ? 1 : 0;
    }
    size_t alive = 0;
    for (size_t i = 0; i < count; i++) {
        if (!out[i]->deleted) {
            out[alive++] = out[i];
        }
    }
    qsort(out, alive, sizeof(*out), by_key);
    return alive;
}

static void model_change(struct model *m, struct view key, struct view value, const struct change *before,
                         int64_t revision, bool deleted)
{
    CU_ASSERT_FATAL(m->change_count < CHANGES_MAX);
    struct change *c = &m->changes[m->change_count++];
    *c = (struct change){.key_size = key.size, .value_size = value.size, .mod_revision = revision};
    memcpy(c->key, key.data, key.size);
    if (value.size > 0) {
        memcpy(c->value, value.data, value.size);
    }
    c->deleted = deleted;
    if (!deleted) {
        c->create_revision = before != NULL ? before->create_revision : revision;
        c->version = before != NULL ? before->version + 1 : 1;
    }
}

static void expect_pair(const struct key_value *pair, const struct change *c, bool with_value)
{
    CU_ASSERT(view_equal(pair->key, change_key(c)));
    CU_ASSERT(view_equal(pair->value, with_value ? change_value(c) : view_of(NULL, 0)));
    CU_ASSERT_EQUAL(pair->create_revision, c->create_revision);
    CU_ASSERT_EQUAL(pair->mod_revision, c->mod_revision);
    CU_ASSERT_EQUAL(pair->version, c->version);
    CU_ASSERT_EQUAL(pair->lease, 0);
}

/* ---- writes --------------------------------------------------------------------------------------- */

/* Few keys, so that operations often meet, with bytes from both ends of the alphabet. */
static struct view random_key(struct model *m, uint8_t out[KEY_BYTES_MAX], size_t least)
{
    static const uint8_t alphabet[] = {0x00, 'a', 'b', 0xff};
    size_t size = least + (size_t)random_below(&m->seed, KEY_BYTES_MAX - least);
    for (size_t i = 0; i < size; i++) {
        out[i] = alphabet[random_below(&m->seed, sizeof(alphabet))];
    }
    return view_of(out, size);
}

static struct view random_end(struct model *m, uint8_t out[KEY_BYTES_MAX])
{
    switch (random_below(&m->seed, 4)) {
    case 0:
        return view_of(out, 0);
    case 1:
        out[0] = 0;
        return view_of(out, 1);
    default:
        return random_key(m, out, 1);
    }
}

static struct result *apply(struct model *m, const struct command *c)
{
    const struct command at = fixture_at(c, m->next);
    if (m->gaps) {
        c = &at;
    }
    struct result *result = fixture_apply(&m->f, c);
    CU_ASSERT_FATAL(m->entry_count < ENTRIES_MAX);
    struct logged *entry = &m->entries[m->entry_count++];
    entry->command.size = command_size(c);
    entry->command.data = mem_alloc(entry->command.size);
    command_encode(c, entry->command.data);
    entry->revision = m->revision;
    fixture_at_free(&at);
    /* An entry without effect is as good as a read just before its revision. */
    CU_ASSERT_EQUAL(result->revision, m->revision == m->next ? m->next : m->next - 1);
    CU_ASSERT_EQUAL(kv_revision(m->f.kv), m->revision);
    m->next = m->gaps ? m->next + 1 + (int64_t)random_below(&m->seed, 4) : m->revision + 1;
    return result;
}

static void step_put(struct model *m)
{
    static const uint16_t flags[] = {0, 0, COMMAND_PREV_KV, COMMAND_PREV_KV | COMMAND_IGNORE_VALUE,
                                     COMMAND_IGNORE_LEASE};
    uint8_t key[KEY_BYTES_MAX];
    uint8_t value[VALUE_BYTES_MAX];
    const struct change *before = NULL;
    struct command c = {.op = COMMAND_PUT, .key = random_key(m, key, 1)};
    c.flags = flags[random_below(&m->seed, ARRAY_COUNT(flags))];
    bool ignore = (c.flags & COMMAND_IGNORE_VALUE) != 0;
    if (!ignore) {
        c.value = view_of(value, (size_t)random_below(&m->seed, VALUE_BYTES_MAX));
        for (size_t i = 0; i < c.value.size; i++) {
            value[i] = (uint8_t)random_next(&m->seed);
        }
    }
    bool exists = model_state(m, c.key, view_of(NULL, 0), m->revision, &before) == 1;
    bool refused = !exists && (c.flags & (COMMAND_IGNORE_VALUE | COMMAND_IGNORE_LEASE)) != 0;
    if (!refused) {
        m->revision = m->next;
        model_change(m, c.key, ignore ? change_value(before) : c.value, exists ? before : NULL, m->revision, false);
    }
    struct result *result = apply(m, &c);
    CU_ASSERT_EQUAL(result->error, refused ? ERR_KEY_NOT_FOUND : OK);
    bool previous = exists && !refused && (c.flags & COMMAND_PREV_KV) != 0;
    CU_ASSERT_EQUAL_FATAL(result->kv_count, previous ? 1U : 0U);
    if (previous) {
        expect_pair(&result->kvs[0], before, true);
    }
    result_free(&result);
}

static void step_delete(struct model *m)
{
    static const struct change *before[CHANGES_MAX];
    uint8_t key[KEY_BYTES_MAX];
    uint8_t end[KEY_BYTES_MAX];
    struct command c = {.op = COMMAND_DELETE_RANGE, .key = random_key(m, key, 1)};
    c.range_end = random_end(m, end);
    if (c.range_end.size == 1 && c.range_end.data[0] == 0 && random_below(&m->seed, 8) != 0) {
        c.range_end = view_of(NULL, 0); /* but not too often all keys */
    }
    c.flags = random_below(&m->seed, 2) == 0 ? COMMAND_PREV_KV : 0;
    size_t count = model_state(m, c.key, c.range_end, m->revision, before);
    m->revision = count > 0 ? m->next : m->revision;
    for (size_t i = 0; i < count; i++) {
        model_change(m, change_key(before[i]), view_of(NULL, 0), NULL, m->revision, true);
    }
    struct result *result = apply(m, &c);
    CU_ASSERT_EQUAL(result->error, OK);
    CU_ASSERT_EQUAL(result->count, (int64_t)count);
    CU_ASSERT_EQUAL_FATAL(result->kv_count, c.flags != 0 ? count : 0);
    for (size_t i = 0; i < result->kv_count; i++) {
        expect_pair(&result->kvs[i], before[i], true);
    }
    result_free(&result);
}

/* ---- reads ---------------------------------------------------------------------------------------- */

static int64_t random_bound(struct model *m)
{
    return random_below(&m->seed, 3) == 0 ? (int64_t)random_below(&m->seed, (uint64_t)m->revision + 2) : 0;
}

static size_t pair_bytes(const struct key_value *pair)
{
    return 3 + pair->key.size + 2 * pair->value.size;
}

static void read_begin(struct model *m, struct running *r)
{
    uint8_t key[KEY_BYTES_MAX];
    uint8_t end[KEY_BYTES_MAX];
    bool all = random_below(&m->seed, 3) == 0;
    uint8_t zero = 0;
    struct query q = {.key = all ? view_of(&zero, 1) : random_key(m, key, 1)};
    q.range_end = all ? view_of(&zero, 1) : random_end(m, end);
    q.limit = random_below(&m->seed, 2) == 0 ? (int64_t)random_below(&m->seed, 10) - 1 : 0;
    q.revision = random_below(&m->seed, 2) == 0 ? (int64_t)random_below(&m->seed, (uint64_t)m->revision + 2) : 0;
    if (random_below(&m->seed, 2) == 0) {
        q.sort_order = (enum sort_order)random_below(&m->seed, 3);
        q.sort_target = (enum sort_target)random_below(&m->seed, 5);
    }
    if (random_below(&m->seed, 3) == 0) {
        q.min_mod_revision = random_bound(m);
        q.max_mod_revision = random_bound(m);
        q.min_create_revision = random_bound(m);
        q.max_create_revision = random_bound(m);
    }
    q.keys_only = random_below(&m->seed, 4) == 0;
    q.count_only = random_below(&m->seed, 8) == 0;
    r->current = m->revision;
    if (m->gaps && random_below(&m->seed, 2) == 0) { /* as of any revision that this group has passed */
        r->current = q.at_revision = 1 + (int64_t)random_below(&m->seed, (uint64_t)m->next - 1);
    }
    struct query *moved = query_create(&q);
    r->query = query_create(&q);
    r->read = kv_read_start(m->f.kv, &moved);
    r->measured = random_below(&m->seed, 2) == 0;
    if (random_below(&m->seed, 2) == 0) {
        const struct kv_parts parts = {
            .bytes_max = 1 + random_below(&m->seed, 400),
            .first_pairs_max = random_below(&m->seed, 2) == 0 ? UINT64_MAX : 1 + random_below(&m->seed, 3),
            .pair_bytes = r->measured ? pair_bytes : NULL,
        };
        kv_read_in_parts(r->read, &parts);
    }
}

/* Appends a part to the parts before it. */
static void join_part(struct running *r, struct result *part)
{
    struct result *all = r->so_far;
    CU_ASSERT(part->kv_count > 0 || !part->partial);
    CU_ASSERT(r->measured || !part->partial || part->count == 0);
    if (all == NULL) {
        r->so_far = part;
        return;
    }
    CU_ASSERT_EQUAL(part->error, OK);
    for (size_t i = 0; i < part->kv_count; i++) {
        result_add(all, &part->kvs[i], false);
    }
    CU_ASSERT_EQUAL(all->revision, part->revision);
    if (r->measured) {
        CU_ASSERT(part->count == 0 && !part->more);
    } else {
        all->count = part->count;
        all->more = part->more;
    }
    result_free(&part);
}

static void expect_size(const struct result *all)
{
    uint64_t bytes = 0;
    uint64_t largest = 0;
    for (size_t i = 0; i < all->kv_count; i++) {
        uint64_t size = pair_bytes(&all->kvs[i]);
        bytes += size;
        largest = size > largest ? size : largest;
    }
    CU_ASSERT_EQUAL(all->whole_bytes, bytes);
    CU_ASSERT_EQUAL(all->pair_bytes, largest);
}

static int64_t sort_number(const struct change *c, enum sort_target target)
{
    return target == SORT_VERSION ? c->version : target == SORT_CREATE ? c->create_revision : c->mod_revision;
}

/* Insertion sort: stable, so equal pairs stay in key order. */
static void model_sort(const struct change **items, size_t count, enum sort_target target, bool descending)
{
    for (size_t i = 1; i < count; i++) {
        for (size_t j = i; j > 0; j--) {
            const struct change *a = items[j - 1];
            const struct change *b = items[j];
            int order = 0;
            if (target == SORT_KEY) {
                order = view_compare(change_key(a), change_key(b));
            } else if (target == SORT_VALUE) {
                order = view_compare(change_value(a), change_value(b));
            } else {
                int64_t left = sort_number(a, target);
                int64_t right = sort_number(b, target);
                order = (left > right) - (left < right);
            }
            if (descending ? order >= 0 : order <= 0) {
                break;
            }
            items[j - 1] = b;
            items[j] = a;
        }
    }
}

static bool model_passes(const struct query *q, const struct change *c)
{
    return (q->min_mod_revision == 0 || c->mod_revision >= q->min_mod_revision) &&
           (q->max_mod_revision == 0 || c->mod_revision <= q->max_mod_revision) &&
           (q->min_create_revision == 0 || c->create_revision >= q->min_create_revision) &&
           (q->max_create_revision == 0 || c->create_revision <= q->max_create_revision);
}

/* etcd's order of work: fetch (cut to limit + 1 unless there is an order or a filter), filter, sort, cut. */
static void expect_answer(const struct model *m, const struct running *r, const struct result *got)
{
    static const struct change *items[CHANGES_MAX];
    const struct query *q = r->query;
    CU_ASSERT_EQUAL(got->revision, r->current);
    if (q->revision > r->current) {
        CU_ASSERT_EQUAL(got->error, ERR_FUTURE_REVISION);
        return;
    }
    CU_ASSERT_EQUAL(got->error, OK);
    size_t count = model_state(m, q->key, q->range_end, q->revision > 0 ? q->revision : r->current, items);
    CU_ASSERT_EQUAL(got->count, (int64_t)count);
    bool filtered = q->min_mod_revision != 0 || q->max_mod_revision != 0 || q->min_create_revision != 0 ||
                    q->max_create_revision != 0;
    if (q->limit > 0 && q->sort_order == SORT_NONE && !filtered && count > (size_t)q->limit + 1) {
        count = (size_t)q->limit + 1;
    }
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (model_passes(q, items[i])) {
            items[kept++] = items[i];
        }
    }
    count = q->count_only ? 0 : kept;
    if (q->sort_order != SORT_NONE || q->sort_target != SORT_KEY) {
        model_sort(items, count, q->sort_target, q->sort_order == SORT_DESCEND);
    }
    bool more = q->limit > 0 && count > (size_t)q->limit;
    count = more ? (size_t)q->limit : count;
    CU_ASSERT_EQUAL(got->more, more);
    CU_ASSERT_EQUAL_FATAL(got->kv_count, count);
    for (size_t i = 0; i < count; i++) {
        expect_pair(&got->kvs[i], items[i], !q->keys_only);
    }
}

static void read_drop(struct running *r)
{
    if (r->query != NULL) {
        struct result *result = kv_read_finish(&r->read);
        result_free(&result);
        result_free(&r->so_far);
        mem_free(r->query);
        r->query = NULL;
    }
}

static void step_read(struct model *m)
{
    struct running *r = &m->running[random_below(&m->seed, READS_MAX)];
    bool done = false;
    if (r->query == NULL) {
        read_begin(m, r);
    }
    uint64_t rows_max = random_below(&m->seed, 2) == 0 ? 1 + random_below(&m->seed, 6) : 1000;
    CU_ASSERT_EQUAL_FATAL(kv_read_step(m->f.kv, r->read, rows_max, &done), OK);
    if (done && kv_read_is_partial(r->read)) {
        join_part(r, kv_read_part(r->read));
        CU_ASSERT_EQUAL(kv_read_revision(r->read), r->query->revision > 0 ? r->query->revision : r->current);
    } else if (done) {
        bool in_parts = r->so_far != NULL;
        join_part(r, kv_read_finish(&r->read));
        expect_answer(m, r, r->so_far);
        if (in_parts && r->measured) {
            expect_size(r->so_far);
        }
        result_free(&r->so_far);
        mem_free(r->query);
        r->query = NULL;
    }
}

/* ---- the disk ------------------------------------------------------------------------------------- */

/* Kill and restart. The disk may be behind, and applied_index says how far (trap 18). Replaying the rest of the log
 * gives the same state. */
static void step_reopen(struct model *m)
{
    uint64_t hash_before = 0;
    uint64_t hash_after = 0;
    for (size_t i = 0; i < READS_MAX; i++) {
        read_drop(&m->running[i]);
    }
    CU_ASSERT_EQUAL(kv_hash(m->f.kv, &hash_before), OK);
    fixture_close(&m->f);
    fixture_open(&m->f);
    CU_ASSERT_FATAL(m->f.index <= m->entry_count);
    int64_t expected = m->f.index == 0 ? 1 : m->entries[m->f.index - 1].revision;
    CU_ASSERT_EQUAL(kv_revision(m->f.kv), expected);
    while (m->f.index < m->entry_count) {
        const struct logged *entry = &m->entries[m->f.index];
        CU_ASSERT_EQUAL_FATAL(fixture_entry(&m->f, ENTRY_COMMAND, bytes_view(&entry->command), NULL), OK);
        CU_ASSERT_EQUAL(kv_revision(m->f.kv), entry->revision);
    }
    CU_ASSERT_EQUAL(kv_hash(m->f.kv, &hash_after), OK);
    CU_ASSERT_EQUAL(hash_before, hash_after);
}

static void step(struct model *m)
{
    uint64_t what = random_below(&m->seed, 100);
    if (what < 40) {
        step_put(m);
    } else if (what < 50) {
        step_delete(m);
    } else if (what < 85) {
        step_read(m);
    } else if (what < 89) {
        fixture_seal(&m->f);
    } else if (what < 94) {
        fixture_write(&m->f);
    } else if (what < 99) {
        fixture_tell(&m->f);
        if (what == 98) {
            kv_release_idle(m->f.kv);
        }
    } else {
        step_reopen(m);
    }
}

static void run_seed(struct model *m, uint64_t seed)
{
    static const uint64_t cache_bytes[] = {0, 2000, FIXTURE_CACHE_BYTES};
    memset(m, 0, sizeof(*m));
    m->seed = seed;
    m->revision = 1;
    m->next = 2;
    m->gaps = seed % 2 == 0;
    fixture_start(&m->f);
    m->f.limits.cache_bytes_max = cache_bytes[random_below(&m->seed, ARRAY_COUNT(cache_bytes))];
    m->f.limits.key_cache_bytes_max = seed % 3 == 0 ? 0 : FIXTURE_CACHE_BYTES;
    fixture_close(&m->f);
    fixture_open(&m->f);
    unsigned failures = CU_get_number_of_failures();
    for (size_t i = 0; i < STEPS; i++) {
        step(m);
        overlay_check(&m->f.kv->overlay);
        if (CU_get_number_of_failures() != failures) {
            (void)fprintf(stderr, "model: seed %" PRIu64 " failed at step %zu\n", seed, i);
            break;
        }
    }
    for (size_t i = 0; i < READS_MAX; i++) {
        read_drop(&m->running[i]);
    }
    for (size_t i = 0; i < m->entry_count; i++) {
        bytes_free(&m->entries[i].command);
    }
    fixture_end(&m->f);
}

static void agrees_with_the_model(void)
{
    struct model *m = mem_alloc(sizeof(*m));
    const char *only = getenv("MODEL_SEED");
    uint64_t first = only != NULL ? strtoull(only, NULL, 10) : 1;
    uint64_t last = only != NULL ? first : short_or_long(40, 300);
    for (uint64_t seed = first; seed <= last; seed++) {
        run_seed(m, seed);
        if (CU_get_number_of_failures() != 0) {
            break;
        }
    }
    mem_free(m);
}

SUITE("kv model", TEST(agrees_with_the_model))
