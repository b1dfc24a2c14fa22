/* SPDX-License-Identifier: Apache-2.0 */
/* A write with a receipt is carried out once for five minutes of cluster time, on every replica and after restarts. */
#include "fixture.h"
#include "kv/state.h"

#define SECOND_US UINT64_C(1000000)
#define KEEP_US   (RECEIPT_KEEP_S * SECOND_US)

static void start(struct fixture *f)
{
    fixture_start(f);
    fixture_agree_on(f, FEATURE_LEVEL_0_4);
}

static void restart(struct fixture *f)
{
    fixture_flush(f);
    fixture_close(f);
    fixture_open(f);
}

static void clock_to(struct fixture *f, uint64_t time_us)
{
    CU_ASSERT_EQUAL(fixture_error(f, &(struct command){.op = COMMAND_CLOCK, .cluster_time_us = time_us}), OK);
}

/* Adds 1 to the key "n". */
static struct bytes addition(struct receipt_name name)
{
    struct buffer encoded = {0};
    struct txn_op add = {.kind = TXN_PUT, .flags = COMMAND_ADD, .key = view_of_text("n"), .value = view_of_text("1")};
    txn_body_encode(&(struct txn_body){.success = &add, .success_count = 1}, &encoded);
    struct bytes out = command_bytes(&(struct command){.op = COMMAND_TXN,
                                                       .flags = COMMAND_FORM_0_4,
                                                       .key = add.key,
                                                       .body = view_of(encoded.data, encoded.size),
                                                       .receipt = name});
    buffer_free(&encoded);
    CU_ASSERT_EQUAL(command_feature_level(bytes_view(&out)), FEATURE_LEVEL_0_4);
    return out;
}

/* Returns the sum of the answer, or the negative error. */
static int64_t add_as(struct fixture *f, struct receipt_name name)
{
    struct bytes command = addition(name);
    struct result *result = NULL;
    uint64_t sum = 0;
    CU_ASSERT_EQUAL_FATAL(fixture_entry(f, ENTRY_COMMAND, bytes_view(&command), &result), OK);
    enum err error = result->error;
    CU_ASSERT_TRUE(error != OK || system_number(result->responses[0].result->kvs[0].value, &sum));
    result_free(&result);
    bytes_free(&command);
    return error == OK ? (int64_t)sum : -(int64_t)error;
}

static int64_t add(struct fixture *f, uint64_t request)
{
    return add_as(f, (struct receipt_name){.request = {request, 1}});
}

static void a_repetition_gets_the_first_answer(void)
{
    struct fixture f;
    start(&f);
    CU_ASSERT_EQUAL(add(&f, 1), 1);
    CU_ASSERT_EQUAL(add(&f, 2), 2);
    int64_t revision = kv_revision(f.kv);
    restart(&f);
    CU_ASSERT_EQUAL(add(&f, 1), 1);
    CU_ASSERT_EQUAL(add_as(&f, (struct receipt_name){.request = {1, 1}, .fingerprint = 9}), -ERR_RECEIPT_DIFFERS);
    CU_ASSERT_EQUAL(kv_revision(f.kv), revision);
    CU_ASSERT_EQUAL(add_as(&f, (struct receipt_name){.request = {1, 1}, .user = 9}), 3);
    CU_ASSERT_EQUAL(add_as(&f, (struct receipt_name){.user = 0}), 4); /* wants no receipt */
    CU_ASSERT_EQUAL(kv_receipt_count(f.kv), 3);
    fixture_end(&f);
}

static void a_replica_without_the_client_keeps_the_same_receipts(void)
{
    struct fixture f[2];
    uint64_t hashes[2] = {0};
    for (size_t i = 0; i < 2; i++) {
        start(&f[i]);
        for (uint64_t request = 1; request <= 3; request++) {
            struct bytes command = addition((struct receipt_name){.request = {request, 1}});
            struct result *result = NULL;
            CU_ASSERT_EQUAL(fixture_entry(&f[i], ENTRY_COMMAND, bytes_view(&command), i == 0 ? &result : NULL), OK);
            result_free(&result);
            bytes_free(&command);
            fixture_put(&f[i], "n", request == 1 ? "text" : "9223372036854775807");
        }
        CU_ASSERT_EQUAL(kv_hash(f[i].kv, &hashes[i]), OK);
    }
    CU_ASSERT_EQUAL(hashes[0], hashes[1]);
    CU_ASSERT_EQUAL(f[0].kv->digest, f[1].kv->digest);
    fixture_put(&f[1], "n", "5");
    CU_ASSERT_EQUAL(add(&f[1], 2), -ERR_NOT_A_NUMBER);
    CU_ASSERT_EQUAL(add(&f[1], 3), -ERR_NUMBER_OVERFLOW);
    fixture_end(&f[0]);
    fixture_end(&f[1]);
}

/* The last stamp before a receipt may be very old, so the five minutes count from the first one after it. */
static void a_receipt_stays_five_minutes_and_then_goes(void)
{
    const uint64_t made_us = 1000 * SECOND_US;
    struct fixture f;
    start(&f);
    clock_to(&f, SECOND_US);
    CU_ASSERT_EQUAL(add(&f, 1), 1);
    for (uint64_t now_us = made_us; now_us < made_us + KEEP_US; now_us += 5 * SECOND_US) {
        clock_to(&f, now_us);
        if (now_us == made_us + 100 * SECOND_US) {
            CU_ASSERT_EQUAL(add(&f, 2), 2);
            restart(&f);
        }
        CU_ASSERT_EQUAL(add(&f, 1), 1);
    }
    clock_to(&f, made_us + KEEP_US);
    CU_ASSERT_EQUAL(kv_receipt_count(f.kv), 1);
    CU_ASSERT_EQUAL(add(&f, 2), 2);
    clock_to(&f, made_us + 2 * KEEP_US);
    restart(&f);
    CU_ASSERT_EQUAL(kv_receipt_count(f.kv), 0);
    CU_ASSERT_EQUAL(add(&f, 1), 3);
    CU_ASSERT_EQUAL(f.kv->receipts.last_number, 3); /* an old cutoff must not cover it */
    clock_to(&f, made_us + 2 * KEEP_US + 5 * SECOND_US);
    CU_ASSERT_EQUAL(add(&f, 1), 3);
    fixture_end(&f);
}

static void a_full_group_refuses_new_receipts_only(void)
{
    struct fixture f;
    start(&f);
    CU_ASSERT_EQUAL(add(&f, 1), 1);
    f.kv->receipts.count = RECEIPTS_MAX;
    CU_ASSERT_EQUAL(add(&f, 2), -ERR_RECEIPTS_FULL);
    CU_ASSERT_EQUAL(add(&f, 1), 1);
    CU_ASSERT_EQUAL(add_as(&f, (struct receipt_name){.user = 0}), 2);
    f.kv->receipts.count = 1;
    fixture_end(&f);
}

static void a_transfer_copies_them_in_steps_that_may_come_twice(void)
{
    const int64_t count = 5000;
    struct fixture source, target;
    struct transfer_step step = {.after = 0};
    size_t steps = 0;
    start(&source);
    start(&target);
    for (int64_t i = 1; i <= count; i++) {
        CU_ASSERT_EQUAL_FATAL(add(&source, (uint64_t)i), i);
    }
    for (; step.after < receipts_newest(source.kv); step.after = step.through, steps++) {
        struct buffer rows = {0};
        receipts_export(source.kv, &step, &rows);
        CU_ASSERT_EQUAL(receipts_import(target.kv, view_of(rows.data, rows.size - 1)), ERR_MALFORMED);
        CU_ASSERT_EQUAL(receipts_import(target.kv, view_of(rows.data, rows.size)), OK);
        CU_ASSERT_EQUAL(receipts_import(target.kv, view_of(rows.data, rows.size)), OK);
        buffer_free(&rows);
    }
    CU_ASSERT_TRUE(steps > 1);
    restart(&target);
    CU_ASSERT_EQUAL(kv_receipt_count(target.kv), (uint64_t)count);
    CU_ASSERT_EQUAL(add(&target, (uint64_t)count), count);
    fixture_end(&source);
    fixture_end(&target);
}

static void a_row_that_makes_no_sense_is_corruption(void)
{
    static const uint8_t value[64];
    struct fixture f;
    start(&f);
    CU_ASSERT_EQUAL(receipts_load_row(f.kv, view_of_text("receipt/x"), view_of(value, sizeof(value))), ERR_CORRUPT);
    CU_ASSERT_EQUAL(receipts_load_row(f.kv, view_of_text("receipt/7"), view_of(value, 3)), ERR_CORRUPT);
    CU_ASSERT_EQUAL(receipts_load_row(f.kv, view_of_text("receipt/7"), view_of(value, sizeof(value))), OK);
    CU_ASSERT_EQUAL(receipts_load_row(f.kv, view_of_text("receipt/07"), view_of(value, sizeof(value))), ERR_CORRUPT);
    fixture_end(&f);
}

SUITE("kv: receipts", TEST(a_repetition_gets_the_first_answer),
      TEST(a_replica_without_the_client_keeps_the_same_receipts), TEST(a_receipt_stays_five_minutes_and_then_goes),
      TEST(a_full_group_refuses_new_receipts_only), TEST(a_transfer_copies_them_in_steps_that_may_come_twice),
      TEST(a_row_that_makes_no_sense_is_corruption))
