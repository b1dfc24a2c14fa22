/* SPDX-License-Identifier: Apache-2.0 */
/* QUERY_SIZES gives the same sums wherever the rows are: in the open batch, in the sealed batch or in kv.db. */
#include "fixture.h"

#include "sizes.h"

/* Counts one row in each slice. All keys are in the folder a/. */
static void expect(struct fixture *f, uint64_t keys, uint64_t live_bytes, uint64_t history_rows, uint64_t history_bytes)
{
    struct query q = fixture_everything();
    q.kind = QUERY_SIZES;
    q.body = view_of_text("/");
    kv_release(f->kv);
    struct result *result = fixture_query_sliced(f, &q, 1);
    struct reader in = {.data = result_message(result).data, .size = result_message(result).size};
    struct folder_size size;
    CU_ASSERT_EQUAL(reader_view(&in).size, 0);
    CU_ASSERT_TRUE_FATAL(folder_size_decode(&in, &size));
    CU_ASSERT_TRUE(fixture_view_is(size.name, "a/") && in.size == 0);
    CU_ASSERT_EQUAL(size.keys, keys);
    CU_ASSERT_EQUAL(size.live_bytes, live_bytes);
    CU_ASSERT_EQUAL(size.history_rows, history_rows);
    CU_ASSERT_EQUAL(size.history_bytes, history_bytes);
    result_free(&result);
}

static void each_step_of_a_flush_keeps_the_sums(void)
{
    struct fixture f;
    fixture_start(&f);
    fixture_close(&f);
    f.limits.large_delete_keys = 1;
    fixture_open(&f);
    fixture_put(&f, "a/1", "v");
    fixture_put(&f, "a/2", "v");
    fixture_flush(&f);
    fixture_put(&f, "a/1", "vv");
    fixture_put(&f, "a/3", "v");
    expect(&f, 3, 13, 1, 4);
    CU_ASSERT_EQUAL(fixture_delete(&f, "a/", "a0"), 3);
    expect(&f, 0, 0, 7, 26);
    fixture_put(&f, "a/1", "new");
    void (*const steps[])(struct fixture *) = {fixture_seal, fixture_write, fixture_tell};
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        steps[i](&f);
        expect(&f, 1, 6, 7, 26);
    }
    fixture_end(&f);
}

SUITE("kv: sizes by folder", TEST(each_step_of_a_flush_keeps_the_sums))
