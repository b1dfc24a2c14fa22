/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Compaction: which revisions may be compacted, what can be read afterwards, and which rows stay in the file. On random
 * histories, two state machines get the same log. The file of one is compacted in slices at random moments, the file of
 * the other never. All reads and hashes must be equal. Pointers to removed rows, clean nodes whose row is gone, and
 * keys that are put again after a removed deletion occur by chance.
 */
#include "fixture.h"

#include "kv/state.h"
#include "long_run.h"

static struct command compact_command(int64_t revision)
{
    return (struct command){.op = COMMAND_COMPACT, .revision = revision};
}

static enum err compact(struct fixture *f, int64_t revision)
{
    struct command c = compact_command(revision);
    return fixture_error(f, &c);
}

static uint64_t hash_of(struct fixture *f)
{
    uint64_t hash = 0;
    CU_ASSERT_EQUAL(kv_hash(f->kv, &hash), OK);
    return hash;
}

static void slices(struct fixture *f, unsigned count)
{
    for (unsigned i = 0; i < count && kv_writer_compacting(f->writer); i++) {
        CU_ASSERT_EQUAL_FATAL(kv_writer_compact_slice(f->writer), OK);
        kv_release(f->kv);
    }
}

static enum err read_error(struct fixture *f, const char *key, int64_t revision, int64_t *passed)
{
    struct query q = {.key = view_of_text(key), .revision = revision};
    struct result *result = fixture_query(f, &q);
    enum err error = result->error;
    *passed = result->compact_revision;
    result_free(&result);
    return error;
}

/* ---- what may be asked for ----------------------------------------------------------------------------- */

static void refusals(void)
{
    struct fixture f;
    int64_t passed = 0;
    fixture_start(&f);
    for (int i = 0; i < 5; i++) {
        fixture_put(&f, "k", "v"); /* revisions 2 to 6 */
    }
    CU_ASSERT_EQUAL(compact(&f, -1), ERR_COMPACTED);
    CU_ASSERT_EQUAL(compact(&f, 0), OK); /* etcd accepts it as long as nothing was compacted */
    CU_ASSERT_EQUAL(compact(&f, 7), ERR_FUTURE_REVISION);
    struct command c = compact_command(4);
    struct result *result = fixture_apply(&f, &c);
    CU_ASSERT_EQUAL(result->error, OK);
    CU_ASSERT_EQUAL(result->revision, 6); /* a compaction is not a change */
    CU_ASSERT_EQUAL(result->physical_revision, 0);
    result_free(&result);
    CU_ASSERT_EQUAL(compact(&f, 4), ERR_COMPACTED); /* a repetition is refused too */
    CU_ASSERT_EQUAL(compact(&f, 0), ERR_COMPACTED);
    for (int restarted = 0; restarted < 2; restarted++) {
        CU_ASSERT_EQUAL(read_error(&f, "k", 3, &passed), ERR_COMPACTED);
        CU_ASSERT_EQUAL(passed, 4);
        CU_ASSERT_EQUAL(read_error(&f, "k", 4, &passed), OK); /* the compact revision itself can be read */
        CU_ASSERT_EQUAL(read_error(&f, "k", 0, &passed), OK);
        CU_ASSERT_EQUAL(read_error(&f, "k", -3, &passed), OK);
        CU_ASSERT_EQUAL(kv_compact_revision(f.kv), 4);
        fixture_flush(&f);
        fixture_close(&f);
        fixture_open(&f);
    }
    c = compact_command(6); /* the newest: allowed */
    c.flags = COMMAND_PHYSICAL;
    result = fixture_apply(&f, &c);
    CU_ASSERT_EQUAL(result->error, OK);
    CU_ASSERT_EQUAL(result->physical_revision, 6);
    result_free(&result);
    result = fixture_apply(&f, &c);
    CU_ASSERT_EQUAL(result->error, ERR_COMPACTED);
    CU_ASSERT_EQUAL(result->physical_revision, 0);
    result_free(&result);
    fixture_end(&f);
}

/* ---- a read that is passed by a compaction --------------------------------------------------------------- */

static void a_read_under_way_is_passed(void)
{
    struct fixture f;
    char key[16];
    fixture_start(&f);
    for (int i = 0; i < 20; i++) {
        (void)snprintf(key, sizeof(key), "k%02d", i);
        fixture_put(&f, key, "old");
    }
    for (int newest = 0; newest < 2; newest++) {
        struct query q = fixture_everything();
        int64_t before = kv_revision(f.kv);
        bool done = false;
        q.revision = newest != 0 ? 0 : before;
        struct query *moved = query_create(&q);
        struct kv_read *read = kv_read_start(f.kv, &moved);
        CU_ASSERT_EQUAL_FATAL(kv_read_step(f.kv, read, 3, &done), OK);
        CU_ASSERT_FALSE(done);
        for (int i = 0; i < 20; i++) {
            (void)snprintf(key, sizeof(key), "k%02d", i);
            fixture_put(&f, key, "new");
        }
        CU_ASSERT_EQUAL(compact(&f, kv_revision(f.kv) - 1), OK);
        fixture_flush(&f);
        slices(&f, 1000);
        while (!done) {
            CU_ASSERT_EQUAL_FATAL(kv_read_step(f.kv, read, 3, &done), OK);
        }
        struct result *result = kv_read_finish(&read);
        CU_ASSERT_EQUAL(result->error, newest != 0 ? OK : ERR_COMPACTED);
        if (newest != 0) { /* started again: all keys are from one revision */
            CU_ASSERT_EQUAL(result->revision, kv_revision(f.kv));
            CU_ASSERT_EQUAL(result->kv_count, 20);
            for (size_t i = 0; i < result->kv_count; i++) {
                CU_ASSERT_TRUE(fixture_view_is(result->kvs[i].value, "new"));
            }
        } else {
            CU_ASSERT_EQUAL(result->compact_revision, kv_compact_revision(f.kv));
        }
        result_free(&result);
    }
    fixture_end(&f);
}

/* Several groups are read as of one revision. If a compaction has passed it, before the read or during it, the caller
 * must hear of it, because it has to read all groups again (trap P37). A read of one group goes on. */
static void a_revision_of_the_cluster_is_passed(void)
{
    struct fixture f;
    char key[16];
    fixture_start(&f);
    for (int i = 0; i < 20; i++) {
        (void)snprintf(key, sizeof(key), "k%02d", i);
        fixture_put(&f, key, "old");
    }
    for (int run = 0; run < 4; run++) {
        struct query q = fixture_everything();
        bool done = false;
        bool begun = run % 2 == 0;
        q.at_revision = kv_revision(f.kv);
        q.may_be_later = run < 2;
        struct query *moved = query_create(&q);
        struct kv_read *read = begun ? kv_read_start(f.kv, &moved) : NULL;
        if (begun) {
            CU_ASSERT_EQUAL_FATAL(kv_read_step(f.kv, read, 3, &done), OK);
            CU_ASSERT_FALSE(done);
        }
        fixture_put(&f, "k00", "new");
        CU_ASSERT_EQUAL(compact(&f, kv_revision(f.kv)), OK);
        fixture_flush(&f);
        slices(&f, 1000);
        if (!begun) {
            read = kv_read_start(f.kv, &moved);
        }
        while (!done) {
            CU_ASSERT_EQUAL_FATAL(kv_read_step(f.kv, read, 3, &done), OK);
        }
        struct result *result = kv_read_finish(&read);
        CU_ASSERT_EQUAL(result->error, q.may_be_later ? OK : ERR_COMPACTED);
        CU_ASSERT_EQUAL(result->revision, kv_revision(f.kv));
        CU_ASSERT_EQUAL(result->kv_count, q.may_be_later ? 20 : 0);
        CU_ASSERT_EQUAL(result->compact_revision, q.may_be_later ? 0 : kv_compact_revision(f.kv));
        result_free(&result);
    }
    fixture_end(&f);
}

/* A transaction reads at the newest revision, but one of its ranges reads at an older one. If a compaction passes only
 * that one, its keys would no longer be those of that time. */
static void an_older_range_of_a_transaction_is_passed(void)
{
    struct fixture f;
    char key[16];
    fixture_start(&f);
    for (int i = 0; i < 40; i++) {
        (void)snprintf(key, sizeof(key), "k%02d", i % 20);
        fixture_put(&f, key, i < 20 ? "old" : "new"); /* revisions 2 to 41 */
    }
    struct txn_op range = {.kind = TXN_RANGE, .range = fixture_everything()};
    range.range.revision = 21;
    struct txn_body body = {.success = &range, .success_count = 1};
    struct buffer encoded = {0};
    txn_body_encode(&body, &encoded);
    struct query q = {.kind = QUERY_TXN, .body = view_of(encoded.data, encoded.size)};
    for (int passed = 0; passed < 2; passed++) {
        bool done = false;
        struct query *moved = query_create(&q);
        struct kv_read *read = kv_read_start(f.kv, &moved);
        CU_ASSERT_EQUAL_FATAL(kv_read_step(f.kv, read, 3, &done), OK);
        CU_ASSERT_FALSE(done);
        CU_ASSERT_EQUAL(compact(&f, passed != 0 ? 41 : 21), OK);
        fixture_flush(&f);
        slices(&f, 1000);
        while (!done) {
            CU_ASSERT_EQUAL_FATAL(kv_read_step(f.kv, read, 3, &done), OK);
        }
        struct result *result = kv_read_finish(&read);
        CU_ASSERT_EQUAL(result->error, passed != 0 ? ERR_COMPACTED : OK);
        if (passed == 0 && result->response_count == 1) {
            const struct result *inner = result->responses[0].result;
            CU_ASSERT_EQUAL(inner->kv_count, 20);
            for (size_t i = 0; i < inner->kv_count; i++) {
                CU_ASSERT_TRUE(fixture_view_is(inner->kvs[i].value, "old"));
            }
        }
        result_free(&result);
    }
    buffer_free(&encoded);
    fixture_end(&f);
}

/* ---- which rows are left ------------------------------------------------------------------------------- */

#define KEYS          7
#define REVISIONS_MAX 1500

struct change {
    uint64_t id;
    unsigned key;
    bool deleted;
};

struct model {
    char values[REVISIONS_MAX][KEYS]; /* 0: the key does not exist */
    struct change changes[REVISIONS_MAX * KEYS];
    size_t change_count;
    int64_t revision, compacted;
};

static const char *const names[KEYS] = {"a", "b", "c", "d", "e", "f", "g"};

static bool is_kept(const struct model *m, size_t at)
{
    const struct change *c = &m->changes[at];
    if (change_revision(c->id) > m->compacted) {
        return true;
    }
    for (size_t later = at + 1; later < m->change_count; later++) {
        if (change_revision(m->changes[later].id) > m->compacted) {
            break;
        }
        if (m->changes[later].key == c->key) {
            return false;
        }
    }
    return !c->deleted || change_revision(c->id) == m->compacted;
}

/* Everything is on the disk and compaction is done: exactly the rows that the rules keep are there. */
static void check_rows(struct fixture *f, const struct model *m)
{
    struct kv_reader *r = f->kv->reader;
    struct kv_history row;
    struct kv_current current;
    size_t at = 0;
    bool in_current[KEYS] = {0};
    CU_ASSERT_EQUAL_FATAL(kv_reader_history_start(r, 0), OK);
    while (kv_reader_history_next(r, &row) == OK) {
        while (at < m->change_count && !is_kept(m, at)) {
            at++;
        }
        CU_ASSERT_TRUE_FATAL(at < m->change_count);
        CU_ASSERT_EQUAL_FATAL(row.change, m->changes[at].id);
        in_current[m->changes[at].key] = true;
        at++;
    }
    kv_reader_history_end(r);
    while (at < m->change_count && !is_kept(m, at)) {
        at++;
    }
    CU_ASSERT_EQUAL(at, m->change_count);
    for (unsigned k = 0; k < KEYS; k++) {
        CU_ASSERT_EQUAL(kv_reader_current(r, view_of_text(names[k]), &current), in_current[k] ? OK : ERR_NOT_FOUND);
    }
    kv_release(f->kv);
}

static void check_reads(struct fixture *f, const struct model *m, uint64_t *seed)
{
    int64_t from = m->compacted > 0 ? m->compacted : 1;
    int64_t revision = from + (int64_t)random_below(seed, (uint64_t)(m->revision - from) + 1);
    for (unsigned k = 0; k < KEYS; k++) {
        char text[64];
        const char *value = fixture_get(f, names[k], revision, text);
        char expected = m->values[revision][k];
        CU_ASSERT_EQUAL(value[0], expected != 0 ? expected : '(');
    }
}

static void both(struct fixture *f, struct fixture *g, const struct command *c)
{
    CU_ASSERT_EQUAL(fixture_error(f, c), OK);
    CU_ASSERT_EQUAL(fixture_error(g, c), OK);
}

static void random_step(struct fixture *f, struct fixture *g, struct model *m, uint64_t *seed)
{
    unsigned k = (unsigned)random_below(seed, KEYS);
    char value[2] = {(char)('p' + random_below(seed, 8)), 0};
    uint64_t kind = random_below(seed, 10);
    memcpy(m->values[m->revision + 1], m->values[m->revision], KEYS);
    if (kind < 6) {
        struct command c = fixture_put_command(names[k], value);
        both(f, g, &c);
        m->revision++;
        m->values[m->revision][k] = value[0];
        m->changes[m->change_count++] = (struct change){change_id(m->revision, 0), k, false};
    } else {
        unsigned end = k + 1 + (unsigned)random_below(seed, 3);
        struct command c = fixture_delete_command(names[k], end < KEYS ? names[end] : "z");
        uint32_t sub = 0;
        both(f, g, &c);
        for (unsigned d = k; d < end && d < KEYS; d++) {
            if (m->values[m->revision][d] != 0) {
                m->values[m->revision + 1][d] = 0;
                m->changes[m->change_count++] = (struct change){change_id(m->revision + 1, sub++), d, true};
            }
        }
        m->revision += sub > 0 ? 1 : 0;
    }
}

static void run_random(uint64_t seed, const struct kv_compact_bounds *bounds)
{
    static struct model m;
    struct fixture f, g;
    fixture_start(&f);
    fixture_start(&g);
    f.limits.cache_bytes_max = g.limits.cache_bytes_max = 1500; /* some nodes stay in the cache, some are evicted */
    memset(&m, 0, sizeof(m));
    m.revision = 1;
    kv_writer_set_compact_bounds(f.writer, bounds);
    while (m.revision < REVISIONS_MAX - 2) {
        random_step(&f, &g, &m, &seed);
        switch (random_below(&seed, 16)) {
        case 0:
            fixture_seal(&f);
            break;
        case 1:
            fixture_write(&f);
            break;
        case 2:
            fixture_tell(&f);
            break;
        case 3:
        case 4:
        case 5:
            slices(&f, (unsigned)random_below(&seed, 4));
            break;
        case 6:
            check_reads(&f, &m, &seed);
            break;
        case 7:
            if (random_below(&seed, 3) == 0) {
                fixture_flush(&g);
            }
            CU_ASSERT_EQUAL(hash_of(&f), hash_of(&g));
            break;
        case 8:
            if (m.revision > m.compacted && random_below(&seed, 2) == 0) {
                int64_t by = (int64_t)random_below(&seed, (uint64_t)(m.revision - m.compacted)) + 1;
                struct command c = compact_command(m.compacted + by);
                both(&f, &g, &c);
                m.compacted += by;
            }
            break;
        case 9:
            if (random_below(&seed, 6) == 0) {
                fixture_flush(&f);
                slices(&f, 10000);
                check_rows(&f, &m);
            }
            break;
        case 10:
            if (random_below(&seed, 6) == 0) { /* entries that are not in the file yet are applied again */
                fixture_flush(&f);
                fixture_close(&f);
                fixture_open(&f);
                kv_writer_set_compact_bounds(f.writer, bounds);
            }
            break;
        default:
            break;
        }
    }
    CU_ASSERT_EQUAL(hash_of(&f), hash_of(&g));
    fixture_end(&f);
    fixture_end(&g);
}

static void random_histories(void)
{
    static const struct kv_compact_bounds bounds[] = {
        {.window_max = 1, .look_rows = 1, .rows_max = 1},
        {.window_max = 7, .look_rows = 3, .rows_max = 2},
        {.window_max = 40, .look_rows = 9, .rows_max = 5},
        {.window_max = 100000, .look_rows = 1000, .rows_max = 1000},
    };
    for (uint64_t seed = 1; seed <= short_or_long(ARRAY_COUNT(bounds), 12); seed++) {
        run_random(seed, &bounds[seed % ARRAY_COUNT(bounds)]);
    }
}

/* ---- a long chain stays quick --------------------------------------------------------------------------- */

/* Reads in the past of a key that changes often take O(log n) rows, even if most of its chain is gone. */
static void jumps_over_what_is_left(void)
{
    struct fixture f;
    char text[64];
    fixture_start(&f);
    for (int i = 0; i < 3000; i++) {
        (void)snprintf(text, sizeof(text), "%d", i);
        fixture_put(&f, "hot", text); /* revision i + 2 */
        if (i % 500 == 499) {
            CU_ASSERT_EQUAL(compact(&f, i - 300), OK);
            fixture_flush(&f);
            slices(&f, 1000);
            fixture_close(&f);
            fixture_open(&f);
        }
    }
    for (int64_t revision = 2700; revision <= 3001; revision++) {
        char expected[64], found[64];
        uint64_t before = f.kv->history_disk_reads;
        (void)snprintf(expected, sizeof(expected), "%d", (int)revision - 2);
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "hot", revision, found), expected);
        CU_ASSERT_TRUE(f.kv->history_disk_reads - before < 40);
    }
    fixture_end(&f);
}

/* ---- reads in parts ------------------------------------------------------------------------------------ */

/* A client reads a large answer slowly. Meanwhile its revision is compacted, and its keys are overwritten and deleted.
 * The client still gets all of them. When the read is over, the rows are removed. */
static void a_read_in_parts_keeps_its_rows(void)
{
    struct fixture f;
    char key[16];
    fixture_start(&f);
    for (int i = 0; i < 40; i++) {
        (void)snprintf(key, sizeof(key), "k%02d", i);
        fixture_put(&f, key, "old");
    }
    fixture_flush(&f);
    struct query all = fixture_everything();
    struct query *moved = query_create(&all);
    const struct kv_parts parts = {.bytes_max = 1, .first_pairs_max = 1};
    struct kv_read *read = kv_read_start(f.kv, &moved);
    kv_read_in_parts(read, &parts);
    int64_t revision = kv_revision(f.kv);
    bool done = false;
    for (int i = 0; i < 40; i++) {
        done = false;
        while (!done) {
            CU_ASSERT_EQUAL_FATAL(kv_read_step(f.kv, read, 3, &done), OK);
        }
        bool last = !kv_read_is_partial(read);
        struct result *part = last ? kv_read_finish(&read) : kv_read_part(read);
        (void)snprintf(key, sizeof(key), "k%02d", i);
        CU_ASSERT_EQUAL_FATAL(part->kv_count, 1);
        CU_ASSERT(fixture_view_is(part->kvs[0].key, key));
        CU_ASSERT(fixture_view_is(part->kvs[0].value, "old"));
        CU_ASSERT_EQUAL(part->revision, revision);
        result_free(&part);
        if (last) {
            CU_ASSERT_EQUAL(i, 39);
            break;
        }
        CU_ASSERT_EQUAL(kv_held_revision(f.kv), revision);
        kv_writer_hold(f.writer, kv_held_revision(f.kv)); /* as the apply actor does before each batch */
        (void)snprintf(key, sizeof(key), "k%02d", 39 - i);
        fixture_put(&f, key, "new");
        (void)fixture_delete(&f, i % 2 == 0 ? key : "nothing", "");
        CU_ASSERT_EQUAL(compact(&f, kv_revision(f.kv)), OK);
        fixture_flush(&f);
        slices(&f, 1000);
        CU_ASSERT_EQUAL(kv_writer_compacted(f.writer), revision);
    }
    CU_ASSERT_EQUAL(kv_held_revision(f.kv), INT64_MAX);
    CU_ASSERT_PTR_NULL(read);
    kv_writer_hold(f.writer, INT64_MAX);
    slices(&f, 1000);
    CU_ASSERT_EQUAL(kv_writer_compacted(f.writer), kv_compact_revision(f.kv));
    fixture_end(&f);
}

SUITE("kv compact", TEST(a_read_in_parts_keeps_its_rows), TEST(refusals), TEST(a_read_under_way_is_passed),
      TEST(a_revision_of_the_cluster_is_passed), TEST(an_older_range_of_a_transaction_is_passed),
      TEST(random_histories), TEST(jumps_over_what_is_left))
