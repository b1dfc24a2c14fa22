/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Counts of parts of the key space. After a scan, a part's count stays right while keys are created and deleted, at the
 * newest revision and at earlier ones. Parts that grow are split, parts that shrink are merged, and the memory is
 * limited. test_model.c compares the state machine's counts with a model.
 */
#include "kv/memory/key_counts.h"
#include "suite.h"

/* Test builds have smaller parts than the release. */
enum { ROWS = KEY_COUNTS_PART_ROWS, KEYS = 50 * ROWS };

struct world {
    struct key_counts x;
    bool alive[KEYS];
    int64_t changed[KEYS]; /* when it was created or deleted */
    int64_t revision;
    uint64_t seed;
};

static struct view key_of(int number, char text[16])
{
    (void)snprintf(text, 16, "k%04d", number);
    return view_of_text(text);
}

static void world_start(struct world *w)
{
    *w = (struct world){.revision = 1, .seed = 7};
    key_counts_init(&w->x);
}

static void change(struct world *w, int number, bool born)
{
    char text[16];
    w->alive[number] = born;
    w->changed[number] = ++w->revision;
    key_counts_change(&w->x, key_of(number, text), w->revision, born);
}

/* The result of a scan of [from, to); to == KEYS: to the last key. */
static void learn(struct world *w, int from, int to)
{
    char start[16];
    char end[16];
    struct key_counts_lesson lesson = {.rows = (uint64_t)(to - from)};
    for (int i = from; i < to; i++) {
        lesson.live += w->alive[i];
        lesson.since = w->changed[i] > lesson.since ? w->changed[i] : lesson.since;
    }
    key_counts_learn(&w->x, key_of(from, start), to < KEYS ? key_of(to, end) : view_of(NULL, 0), &lesson);
    key_counts_check(&w->x);
}

static uint64_t live_now(const struct world *w, int from, int to)
{
    uint64_t live = 0;
    for (int i = from; i < to; i++) {
        live += w->alive[i];
    }
    return live;
}

/* How far the index knows the counts at a revision, starting from the least key. */
static uint64_t sum_all(const struct world *w, int64_t revision, bool *whole)
{
    static const uint8_t least = 0;
    struct view reached;
    uint64_t sum = key_counts_sum(&w->x, view_of(&least, 1), view_of(NULL, 0), revision, &reached);
    *whole = reached.data == NULL;
    return sum;
}

static void learn_all(struct world *w)
{
    static const uint8_t least = 0;
    const struct key_counts_lesson all = {.rows = KEYS, .live = live_now(w, 0, KEYS), .since = w->revision};
    key_counts_learn(&w->x, view_of(&least, 1), view_of(NULL, 0), &all);
}

static void nothing_is_known_before_a_scan(void)
{
    struct world w;
    bool whole = true;
    world_start(&w);
    change(&w, 3, true);
    CU_ASSERT_EQUAL(sum_all(&w, w.revision, &whole), 0);
    CU_ASSERT(!whole);
    CU_ASSERT_PTR_NULL(key_counts_end(&w.x, view_of_text("a")).data);
    key_counts_free(&w.x);
}

static void earlier_revisions(void)
{
    struct world w;
    bool whole = false;
    world_start(&w);
    for (int i = 0; i < 20; i++) {
        change(&w, i, true); /* revisions 2 to 21 */
    }
    learn_all(&w);
    change(&w, 30, true);  /* 22 */
    change(&w, 31, true);  /* 23 */
    change(&w, 30, false); /* 24 */
    CU_ASSERT_EQUAL(sum_all(&w, 24, &whole), 21);
    CU_ASSERT(whole);
    CU_ASSERT_EQUAL(sum_all(&w, 23, &whole), 22);
    CU_ASSERT(whole);
    CU_ASSERT_EQUAL(sum_all(&w, 22, &whole), 21);
    CU_ASSERT(whole);
    CU_ASSERT_EQUAL(sum_all(&w, 20, &whole), 0); /* before the scan, so the index cannot know it */
    CU_ASSERT(!whole);
    for (int i = 0; i < KEY_COUNTS_VERSIONS; i++) {
        change(&w, 40 + i, true);
    }
    (void)sum_all(&w, 24, &whole); /* too many changes ago */
    CU_ASSERT(!whole);
    CU_ASSERT_EQUAL(sum_all(&w, w.revision, &whole), live_now(&w, 0, KEYS));
    CU_ASSERT(whole);
    key_counts_free(&w.x);
}

/* Random scans with changes between them: every count that the index returns is right. */
static void random_scans_and_changes(void)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        struct world w;
        world_start(&w);
        w.seed = seed;
        for (int step = 0; step < 300; step++) {
            int from = (int)random_below(&w.seed, KEYS);
            if (random_below(&w.seed, 4) > 0) {
                change(&w, from, !w.alive[from]);
                continue;
            }
            char text[16];
            struct view key = key_of(from, text);
            struct view end = key_counts_end(&w.x, key);
            int last = KEYS;
            if (end.data != NULL) {
                CU_ASSERT_EQUAL_FATAL(sscanf((const char *)end.data + 1, "%4d", &last), 1);
            }
            learn(&w, from, from + 1 + (int)random_below(&w.seed, (uint64_t)(last - from)));
            struct view reached;
            uint64_t sum = key_counts_sum(&w.x, key, view_of(NULL, 0), w.revision, &reached);
            int until = KEYS;
            if (reached.data != NULL) {
                CU_ASSERT_EQUAL_FATAL(sscanf((const char *)reached.data + 1, "%4d", &until), 1);
            }
            CU_ASSERT_EQUAL(sum, live_now(&w, from, until));
        }
        key_counts_free(&w.x);
    }
}

/* Keys in ascending order all fall into the last part; a scan splits it. */
static void a_part_that_has_grown_is_cut(void)
{
    struct world w;
    bool whole = false;
    world_start(&w);
    learn_all(&w);
    const int half = KEYS / 8;
    for (int i = 0; i < 2 * half; i++) {
        change(&w, i, true);
    }
    CU_ASSERT_EQUAL(w.x.count, 1);
    learn(&w, half, half + ROWS);
    learn(&w, half + ROWS, half + 2 * ROWS);
    CU_ASSERT(w.x.count >= 4);
    learn(&w, half + 2 * ROWS, KEYS);
    struct view reached;
    char text[16];
    uint64_t sum = key_counts_sum(&w.x, key_of(half, text), view_of(NULL, 0), w.revision, &reached);
    CU_ASSERT_PTR_NULL(reached.data);
    CU_ASSERT_EQUAL(sum, (uint64_t)half);
    (void)sum_all(&w, w.revision, &whole);
    key_counts_free(&w.x);
}

static void parts_without_keys_are_joined(void)
{
    struct world w;
    bool whole = false;
    world_start(&w);
    for (int i = 0; i < KEYS; i++) {
        change(&w, i, true);
    }
    for (int i = 0; i < KEYS; i += ROWS) {
        learn(&w, i, i + ROWS);
    }
    CU_ASSERT(w.x.count > KEYS / (2 * ROWS));
    for (int i = 0; i < KEYS; i++) {
        change(&w, i, false);
        key_counts_check(&w.x);
    }
    CU_ASSERT(w.x.count <= 2); /* and the part before the first key, which no scan has seen */
    (void)sum_all(&w, w.revision, &whole);
    key_counts_free(&w.x);
}

/* Long keys, so that the memory limit is reached soon: parts are merged, and the counts stay right. */
static void memory_is_bounded(void)
{
    enum { LONG = 64 * 1024, PARTS = 1200 };
    struct key_counts x;
    struct view reached;
    uint8_t *from = mem_zalloc(LONG);
    uint8_t *to = mem_zalloc(LONG);
    const struct key_counts_lesson lesson = {.rows = KEY_COUNTS_PART_ROWS, .live = KEY_COUNTS_PART_ROWS, .since = 5};
    key_counts_init(&x);
    for (unsigned i = 0; i < PARTS; i++) {
        from[0] = (uint8_t)(1 + (i >> 8));
        from[1] = (uint8_t)i;
        to[0] = (uint8_t)(1 + ((i + 1) >> 8));
        to[1] = (uint8_t)(i + 1);
        key_counts_learn(&x, view_of(from, LONG), view_of(to, LONG), &lesson);
        CU_ASSERT(x.bytes <= KV_COUNTS_BYTES_MAX);
    }
    key_counts_check(&x);
    from[0] = to[0];
    from[1] = (uint8_t)(to[1] - 1);
    (void)key_counts_sum(&x, view_of(from, LONG), view_of(to, LONG), 5, &reached);
    uint64_t known = 0;
    struct view at = key_counts_end(&x, view_of_text("\x01"));
    while (at.data != NULL) {
        uint64_t sum = key_counts_sum(&x, at, view_of(NULL, 0), 5, &reached);
        known += sum;
        at = reached.data == at.data ? key_counts_end(&x, at) : reached;
    }
    CU_ASSERT_EQUAL(known % KEY_COUNTS_PART_ROWS, 0);
    CU_ASSERT(known <= (uint64_t)PARTS * KEY_COUNTS_PART_ROWS);
    CU_ASSERT(known > 0);
    mem_free(from);
    mem_free(to);
    key_counts_free(&x);
}

SUITE("kv key counts", TEST(nothing_is_known_before_a_scan), TEST(earlier_revisions), TEST(random_scans_and_changes),
      TEST(a_part_that_has_grown_is_cut), TEST(parts_without_keys_are_joined), TEST(memory_is_bounded))
