/* SPDX-License-Identifier: Apache-2.0 */
/* The table of watch streams: watch ids, the reasons to refuse a watcher, and the credit of streams. */
#include "suite.h"

#include "node/watch/watch_table.h"

#define STREAM_BYTES_MAX (2 * WATCH_STREAM_SHARE)
#define BYTES_MAX        (3 * WATCH_STREAM_SHARE)

/* As in an actor, the table's part is only the beginning. */
struct own_watcher {
    struct watcher_base base;
    uint64_t own;
};

static struct watch_table table;
static struct stream_base *first, *second;

static void begin(uint32_t watchers_max)
{
    static struct config config;
    config.watchers_max = watchers_max;
    config.watch.stream_bytes_max = STREAM_BYTES_MAX;
    config.watch.bytes_max = BYTES_MAX;
    watch_table_init(&table, &config);
    first = watch_table_add_stream(&table, REQUEST_ID(0, 1), sizeof(*first));
    second = watch_table_add_stream(&table, REQUEST_ID(1, 1), sizeof(*second));
}

static void end(void)
{
    struct hash_cursor cursor = {0};
    watch_table_check(&table);
    for (struct watcher_base *w; (w = hash_table_next(&table.watchers, &cursor)) != NULL;) {
        watch_table_remove_watcher(&table, w);
    }
    CU_ASSERT_EQUAL(table.range_bytes, 0);
    watch_table_remove_stream(&table, first);
    watch_table_remove_stream(&table, second);
    CU_ASSERT_PTR_NULL(watch_table_find_stream(&table, REQUEST_ID(0, 1)));
    watch_table_free(&table);
}

/* A request for the keys from "a" on and before "b". */
static struct watch_create request_of(int64_t id)
{
    static uint8_t bytes[] = "ab";
    return (struct watch_create){.watch_id = id, .key = {bytes, 1}, .range_end = {bytes + 1, 1}};
}

static struct own_watcher *add(struct stream_base *s, struct watch_create request)
{
    return watch_table_add_watcher(&table, s, &request, sizeof(struct own_watcher));
}

static const char *refusal(const struct stream_base *s, struct watch_create request)
{
    const char *reason = watch_table_refusal(&table, s, &request);
    return reason != NULL ? reason : "none";
}

static void a_watcher_keeps_its_range_and_options(void)
{
    struct watch_create request = request_of(7);
    request.options.prev_kv = true;
    begin(10);
    struct own_watcher *w = add(second, request);
    CU_ASSERT_EQUAL(w->own, 0);
    w->own = UINT64_MAX;
    CU_ASSERT_TRUE(view_equal(watcher_key(&w->base), view_of_text("a")));
    CU_ASSERT_TRUE(view_equal(watcher_end(&w->base), view_of_text("b")));
    CU_ASSERT_TRUE(w->base.options.prev_kv);
    CU_ASSERT_EQUAL(second->client, 1);
    CU_ASSERT_PTR_EQUAL(watch_table_find_watcher(&table, second, 7), w);
    CU_ASSERT_PTR_NULL(watch_table_find_watcher(&table, first, 7));
    end();
}

/* Chosen ids begin at 0 in each stream, and skip those in use. A watcher that is handed over keeps its id, even 0. */
static void the_table_chooses_free_ids(void)
{
    struct watch_create handed_over = request_of(0);
    handed_over.handed_over = true;
    begin(10);
    CU_ASSERT_EQUAL(add(first, request_of(1))->base.id, 1);
    CU_ASSERT_EQUAL(add(first, request_of(0))->base.id, 0);
    CU_ASSERT_EQUAL(add(first, request_of(0))->base.id, 2);
    second->next_id = 5;
    CU_ASSERT_EQUAL(add(second, handed_over)->base.id, 0);
    CU_ASSERT_EQUAL(add(second, request_of(0))->base.id, 5);
    end();
}

static void each_refusal_has_its_reason(void)
{
    static uint8_t long_key[BYTES_MAX];
    begin(2);
    (void)add(first, request_of(1));
    struct watch_create request = request_of(2);
    request.start_revision = -1;
    CU_ASSERT_STRING_EQUAL(refusal(first, request), WATCH_REASON_COMPACTED);
    request = request_of(2);
    request.range_end = request.key;
    CU_ASSERT_STRING_EQUAL(refusal(first, request), WATCH_REASON_EMPTY);
    CU_ASSERT_STRING_EQUAL(refusal(first, request_of(1)), WATCH_REASON_DUPLICATE);
    CU_ASSERT_STRING_EQUAL(refusal(second, request_of(1)), "none");
    CU_ASSERT_STRING_EQUAL(refusal(first, (struct watch_create){.key = {long_key, BYTES_MAX - 2}}), "none");
    CU_ASSERT_STRING_EQUAL(refusal(first, (struct watch_create){.key = {long_key, BYTES_MAX - 1}}),
                           WATCH_REASON_TOO_MANY);
    (void)add(second, request_of(1));
    CU_ASSERT_STRING_EQUAL(refusal(first, request_of(2)), WATCH_REASON_TOO_MANY);
    end();
}

/* A stream stops at its own limit or at that of all streams, but always has WATCH_STREAM_SHARE. */
static void credit_has_two_limits_and_a_share(void)
{
    begin(10);
    watch_table_charge(&table, first, STREAM_BYTES_MAX - 1);
    CU_ASSERT_TRUE(watch_table_has_credit(&table, first));
    watch_table_charge(&table, first, 1);
    CU_ASSERT_FALSE(watch_table_has_credit(&table, first));
    watch_table_charge(&table, first, BYTES_MAX);
    watch_table_charge(&table, second, WATCH_STREAM_SHARE - 1);
    CU_ASSERT_TRUE(watch_table_has_credit(&table, second));
    watch_table_charge(&table, second, 1);
    CU_ASSERT_FALSE(watch_table_has_credit(&table, second));
    watch_table_give_back(&table, first, BYTES_MAX + 1);
    CU_ASSERT_TRUE(watch_table_has_credit(&table, second));
    end();
}

SUITE("watch_table", TEST(a_watcher_keeps_its_range_and_options), TEST(the_table_chooses_free_ids),
      TEST(each_refusal_has_its_reason), TEST(credit_has_two_limits_and_a_share))
