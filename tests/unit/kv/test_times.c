/* SPDX-License-Identifier: Apache-2.0 */
/* The times of revisions, and what group 0 keeps for the backup service. */
#include "fixture.h"
#include "kv/state.h"
#include "stamp.h"

#define S UINT64_C(1000000)

static void start(struct fixture *f)
{
    fixture_start(f);
    fixture_agree_on(f, FEATURE_LEVEL_0_3);
}

static void restart(struct fixture *f)
{
    fixture_flush(f);
    fixture_close(f);
    fixture_open(f);
}

static enum err mark(struct fixture *f, int64_t revision, int64_t time_ms)
{
    return fixture_error(f, &(struct command){.op = COMMAND_TIME, .revision = revision, .time_ms = time_ms});
}

/* Puts a key, and marks its revision. */
static void put_at(struct fixture *f, int64_t time_ms)
{
    fixture_put(f, "k", "v");
    CU_ASSERT_EQUAL(mark(f, kv_revision(f->kv), time_ms), OK);
}

static void compact(struct fixture *f, int64_t revision)
{
    CU_ASSERT_EQUAL(fixture_error(f, &(struct command){.op = COMMAND_COMPACT, .revision = revision}), OK);
}

/* The oldest mark and then those of the answer, as "REVISION@TIME ". A jump before a mark shows as > or <. */
static const char *ask(struct fixture *f, const struct query *query, char out[256])
{
    static const char *const jumps[] = {[JUMP_NONE] = "", [JUMP_FORWARD] = ">", [JUMP_BACK] = "<"};
    struct result *r = fixture_query(f, query);
    struct reader in = {.data = result_message(r).data, .size = result_message(r).size};
    size_t used = 0;
    while (in.size > 0) {
        uint64_t revision = reader_u64(&in);
        uint64_t time_ms = reader_u64(&in);
        used += (size_t)snprintf(out + used, 256 - used, "%s%" PRIu64 "@%" PRIu64 " ", jumps[reader_u8(&in)], revision,
                                 time_ms);
    }
    (void)snprintf(out + used, 256 - used, "%s", r->more ? "more" : r->succeeded ? "" : "doubtful");
    result_free(&r);
    return out;
}

static const char *marks(struct fixture *f, int64_t after, int64_t at_ms, char out[256])
{
    const struct query query = {
        .kind = QUERY_TIMES, .revision = after, .at_ms = at_ms, .limit = 3, .now_ms = kv_marked_ms(f->kv) + 1000};
    return ask(f, &query, out);
}

static const char *at(struct fixture *f, int64_t at_ms, int64_t now_ms, char out[256])
{
    return ask(f, &(struct query){.kind = QUERY_TIMES, .at_ms = at_ms, .now_ms = now_ms}, out);
}

static void put_after_jump(struct fixture *f, int64_t time_ms, uint16_t jump, uint64_t cluster_time_us)
{
    fixture_put(f, "k", "v");
    const struct command command = {.op = COMMAND_TIME,
                                    .flags = COMMAND_FORM_0_4 | jump,
                                    .revision = kv_revision(f->kv),
                                    .time_ms = time_ms,
                                    .cluster_time_us = cluster_time_us};
    CU_ASSERT_EQUAL(fixture_error(f, &command), OK);
}

/* ---- marks ------------------------------------------------------------------------------------------ */

static void revisions_and_times_only_grow(void)
{
    struct fixture f;
    char text[256];
    start(&f);
    CU_ASSERT_STRING_EQUAL(marks(&f, 0, 0, text), "");
    CU_ASSERT_EQUAL(mark(&f, 5, 1000), OK);
    CU_ASSERT_EQUAL(mark(&f, 9, 2000), OK);
    CU_ASSERT_EQUAL(mark(&f, 9, 2500), OK);
    CU_ASSERT_EQUAL(mark(&f, 7, 2600), OK);
    CU_ASSERT_EQUAL(mark(&f, 10, 500), OK); /* the clock has gone back */
    CU_ASSERT_EQUAL(mark(&f, 100, 3000), OK);
    CU_ASSERT_EQUAL(mark(&f, -1, 4000), ERR_INVALID);
    CU_ASSERT_EQUAL(mark(&f, 200, INT64_MAX), ERR_INVALID);
    CU_ASSERT_EQUAL(kv_revision(f.kv), 1);
    for (int restarts = 0; restarts < 2; restarts++) {
        CU_ASSERT_STRING_EQUAL(marks(&f, 0, 0, text), "5@1000 5@1000 9@2000 10@2001 more");
        CU_ASSERT_STRING_EQUAL(marks(&f, 9, 0, text), "5@1000 10@2001 100@3000 ");
        CU_ASSERT_STRING_EQUAL(marks(&f, 100, 0, text), "5@1000 ");
        CU_ASSERT_STRING_EQUAL(marks(&f, 0, 999, text), "5@1000 ");
        CU_ASSERT_STRING_EQUAL(marks(&f, 0, 2001, text), "5@1000 10@2001 ");
        CU_ASSERT_STRING_EQUAL(marks(&f, 0, 2999, text), "5@1000 10@2001 ");
        restart(&f);
    }
    fixture_end(&f);
}

static void the_compact_revision_keeps_its_time(void)
{
    struct fixture f;
    char text[256];
    start(&f);
    for (int64_t revision = 2; revision <= 5; revision++) {
        put_at(&f, revision * 1000);
    }
    compact(&f, 4);
    restart(&f);
    CU_ASSERT_STRING_EQUAL(marks(&f, 0, 0, text), "3@3000 3@3000 4@4000 5@5000 ");
    fixture_end(&f);
}

static void marks_are_limited_without_compaction(void)
{
    struct fixture f;
    char text[256];
    start(&f);
    for (int64_t revision = 1; revision <= TIME_MARKS_MAX + 2; revision++) {
        CU_ASSERT_EQUAL_FATAL(mark(&f, revision, revision * 1000), OK);
    }
    CU_ASSERT_EQUAL(f.kv->system.count, TIME_MARKS_MAX);
    CU_ASSERT_STRING_EQUAL(marks(&f, 0, 3000, text), "3@3000 3@3000 ");
    fixture_end(&f);
}

/* The clock is ahead by 900 s for two marks (trap 69). */
static void a_time_near_a_jump_is_doubtful(void)
{
    struct fixture f;
    char text[256];
    fixture_start(&f);
    fixture_agree_on(&f, FEATURE_LEVEL_0_4);
    put_after_jump(&f, 10000, 0, 0);
    put_after_jump(&f, 20000, 0, 0);
    put_after_jump(&f, 930000, COMMAND_JUMPED_FORWARD, 0);
    put_after_jump(&f, 940000, 0, 0);
    put_after_jump(&f, 50000, COMMAND_JUMPED_BACK, 0);
    put_after_jump(&f, 60000, 0, 0);
    for (int restarts = 0; restarts < 2; restarts++) {
        CU_ASSERT_STRING_EQUAL(marks(&f, 3, 0, text), "2@10000 >4@930000 5@940000 <6@50000 more");
        CU_ASSERT_STRING_EQUAL(at(&f, 15000, 70000, text), "2@10000 2@10000 ");
        CU_ASSERT_STRING_EQUAL(at(&f, 35000, 70000, text), "2@10000 3@20000 <6@50000 doubtful");
        CU_ASSERT_STRING_EQUAL(at(&f, 55000, 70000, text), "2@10000 <6@50000 ");
        CU_ASSERT_STRING_EQUAL(at(&f, 935000, 1000000, text), "2@10000 7@60000 7@60000 doubtful"); /* shown twice */
        CU_ASSERT_STRING_EQUAL(at(&f, 945000, 1000000, text), "2@10000 7@60000 ");
        restart(&f);
    }
    fixture_end(&f);
}

/* Below level 4, the marks after a clock that was ahead follow each other by a millisecond. */
static void spoiled_times_are_refused_and_end_with_the_upgrade(void)
{
    struct fixture f;
    char text[256];
    start(&f);
    put_at(&f, 10000);
    put_at(&f, 900000);
    put_at(&f, 30000);
    CU_ASSERT_STRING_EQUAL(marks(&f, 2, 0, text), "2@10000 3@900000 4@900001 ");
    CU_ASSERT_PTR_NOT_NULL(strstr(at(&f, 35000, 40000, text), "doubtful"));
    CU_ASSERT_STRING_EQUAL(at(&f, 35000, 1000000, text), "2@10000 2@10000 4@900001 doubtful");
    fixture_agree_on(&f, FEATURE_LEVEL_0_4);
    put_after_jump(&f, 50000, 0, 0);
    CU_ASSERT_STRING_EQUAL(at(&f, 55000, 60000, text), "2@10000 <5@50000 ");
    CU_ASSERT_STRING_EQUAL(at(&f, 35000, 60000, text), "2@10000 2@10000 <5@50000 doubtful");
    fixture_end(&f);
}

/* A node runs with its clock behind by 900 s. It starts again with the right one, and cannot see that jump. */
static void compaction_keeps_the_marks_that_show_a_jump(void)
{
    const int64_t day_ms = 86400000;
    struct fixture f;
    char text[256];
    fixture_start(&f);
    fixture_agree_on(&f, FEATURE_LEVEL_0_4);
    put_after_jump(&f, 1000000, 0, 0);
    put_after_jump(&f, 110000, 0, 0);
    put_after_jump(&f, 120000, 0, 0);
    put_after_jump(&f, 1030000, 0, 0);
    compact(&f, 5);
    CU_ASSERT_PTR_NOT_NULL(strstr(at(&f, 1005000, 1040000, text), "doubtful"));
    put_after_jump(&f, 2 * day_ms, 0, 0);
    put_after_jump(&f, 2 * day_ms + 1000, 0, 0);
    compact(&f, 7);
    CU_ASSERT_STRING_EQUAL(at(&f, 1005000, 3 * day_ms, text), "6@172800000 ");
    fixture_end(&f);
}

static void questions_need_the_feature_level(void)
{
    struct fixture f;
    fixture_start(&f);
    fixture_agree_on_partitions(&f);
    for (enum query_kind kind = QUERY_TIMES; kind <= QUERY_BACKUP_STATE; kind++) {
        struct result *r = fixture_query(&f, &(struct query){.kind = kind});
        CU_ASSERT_EQUAL(r->error, ERR_NOT_AGREED);
        result_free(&r);
    }
    fixture_end(&f);
}

/* ---- the backup service ----------------------------------------------------------------------------- */

/* True: the service is the active one. */
static bool report(struct fixture *f, uint64_t service_id, uint64_t stamp_us, int64_t archived_revision)
{
    struct buffer call = {0};
    backup_call_encode(&(struct backup_call){.has_report = true, .report.archived_revision = archived_revision}, &call);
    struct result *r = fixture_apply(f, &(struct command){.op = COMMAND_BACKUP,
                                                          .service_id = service_id,
                                                          .cluster_time_us = stamp_us,
                                                          .call = view_of(call.data, call.size)});
    bool active = r->succeeded;
    result_free(&r);
    buffer_free(&call);
    return active;
}

static void another_service_takes_over_after_ten_seconds(void)
{
    struct fixture f;
    start(&f);
    CU_ASSERT_TRUE(report(&f, 1, 1 * S, 7));
    CU_ASSERT_TRUE(report(&f, 1, 5 * S, 8));
    restart(&f);
    CU_ASSERT_FALSE(report(&f, 2, 15 * S - 1, 9));
    CU_ASSERT_EQUAL(kv_backup_status(f.kv)->last.report.archived_revision, 8);
    CU_ASSERT_TRUE(report(&f, 2, 15 * S, 9));
    CU_ASSERT_FALSE(report(&f, 1, 16 * S, 10));
    CU_ASSERT_EQUAL(
        fixture_error(&f, &(struct command){.op = COMMAND_BACKUP, .service_id = 2, .call = view_of_text("x")}),
        ERR_MALFORMED);
    CU_ASSERT_EQUAL(kv_revision(f.kv), 1);
    fixture_end(&f);
}

static void the_oldest_unarchived_time_outlasts_its_mark(void)
{
    struct fixture f;
    start(&f);
    put_at(&f, 2000);
    CU_ASSERT_TRUE(report(&f, 1, S, 2));
    CU_ASSERT_EQUAL(kv_backup_status(f.kv)->unarchived_since_ms, 0);
    for (int64_t revision = 3; revision <= 6; revision++) {
        put_at(&f, revision * 1000);
    }
    compact(&f, 6);
    restart(&f);
    CU_ASSERT_TRUE(report(&f, 1, S, 2));
    CU_ASSERT_EQUAL(kv_backup_status(f.kv)->unarchived_since_ms, 3000);
    CU_ASSERT_TRUE(report(&f, 1, S, 5));
    CU_ASSERT_EQUAL(kv_backup_status(f.kv)->unarchived_since_ms, 6000);
    CU_ASSERT_TRUE(report(&f, 1, S, 7)); /* the mark of revision 7 comes after its report */
    put_at(&f, 7000);
    CU_ASSERT_EQUAL(kv_backup_status(f.kv)->unarchived_since_ms, 0);
    fixture_end(&f);
}

/* The call is made when both clocks show so many seconds. */
static void call_at(struct fixture *f, int64_t seconds, const struct backup_report *said)
{
    struct buffer call = {0};
    backup_call_encode(&(struct backup_call){.time_ms = seconds * 1000, .has_report = true, .report = *said}, &call);
    const struct command command = {.op = COMMAND_BACKUP,
                                    .service_id = 1,
                                    .cluster_time_us = (uint64_t)seconds * S,
                                    .call = view_of(call.data, call.size)};
    CU_ASSERT_EQUAL(fixture_error(f, &command), OK);
    buffer_free(&call);
}

static struct backup_ages ages_at(struct fixture *f, int64_t seconds)
{
    return backup_ages_of(kv_backup_status(f->kv), (uint64_t)seconds * S, seconds * 1000);
}

static size_t row_size(struct fixture *f)
{
    struct view row = {0};
    CU_ASSERT_TRUE(kv_system_get(f->kv, view_of_text(KV_BACKUP_ROW), &row));
    return row.size;
}

static void times_in_the_future_hide_nothing_and_end_with_the_upgrade(void)
{
    const size_t size_of_0_3 = 89;
    struct fixture f;
    start(&f);
    put_at(&f, 1000);
    call_at(&f, 10, &(struct backup_report){.archived_revision = 2, .verified_ms = 900000});
    put_at(&f, 900000);
    CU_ASSERT_EQUAL(row_size(&f), size_of_0_3);
    CU_ASSERT_EQUAL(ages_at(&f, 70).unarchived_ms, 60000);

    fixture_agree_on(&f, FEATURE_LEVEL_0_4);
    call_at(&f, 80, &(struct backup_report){.archived_revision = 2});
    restart(&f);
    CU_ASSERT_EQUAL(ages_at(&f, 80).unarchived_ms, 70000);
    CU_ASSERT_TRUE(ages_at(&f, 80).verified_ago_ms >= 70000);
    call_at(&f, 90, &(struct backup_report){.archived_revision = 3, .verified_ms = 85000});
    call_at(&f, 100, &(struct backup_report){.archived_revision = 3, .verified_ms = 900000});
    CU_ASSERT_EQUAL(ages_at(&f, 100).verified_ago_ms, 15000);
    CU_ASSERT_EQUAL(ages_at(&f, 100).unarchived_ms, 0);
    fixture_end(&f);
}

static uint64_t state_digest(struct fixture *f)
{
    struct result *r = fixture_query(f, &(struct query){.kind = QUERY_BACKUP_STATE});
    uint64_t digest = r->digest;
    result_free(&r);
    return digest;
}

static void the_digest_depends_only_on_the_state(void)
{
    struct fixture f;
    const struct command revoke = {.op = COMMAND_LEASE_REVOKE, .lease_id = 7};
    start(&f);
    uint64_t empty = state_digest(&f);
    CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_LEASE_GRANT, .lease_id = 7, .ttl_s = 5}), OK);
    uint64_t first = state_digest(&f);
    restart(&f);
    CU_ASSERT_TRUE(first != empty && state_digest(&f) == first);
    CU_ASSERT_EQUAL(fixture_error(&f, &revoke), OK);
    CU_ASSERT_EQUAL(state_digest(&f), empty);
    CU_ASSERT_EQUAL(fixture_error(&f, &(struct command){.op = COMMAND_LEASE_GRANT, .lease_id = 7, .ttl_s = 6}), OK);
    CU_ASSERT_NOT_EQUAL(state_digest(&f), first);
    fixture_end(&f);
}

static void the_age_of_history_survives_a_restart(void)
{
    struct fixture f;
    start(&f);
    for (int64_t revision = 2; revision <= 30; revision++) {
        put_at(&f, revision * 1000);
    }
    restart(&f);
    CU_ASSERT_EQUAL(kv_revision_ago(f.kv, 20000), 10);
    CU_ASSERT_EQUAL(kv_revision_ago(f.kv, 29000), 0);
    put_at(&f, 1000000); /* one wrong clock must not age all of it */
    CU_ASSERT_EQUAL(kv_revision_ago(f.kv, 20000), 15);
    fixture_end(&f);
}

SUITE("kv: times and backups", TEST(revisions_and_times_only_grow), TEST(the_compact_revision_keeps_its_time),
      TEST(marks_are_limited_without_compaction), TEST(a_time_near_a_jump_is_doubtful),
      TEST(spoiled_times_are_refused_and_end_with_the_upgrade), TEST(compaction_keeps_the_marks_that_show_a_jump),
      TEST(questions_need_the_feature_level), TEST(another_service_takes_over_after_ten_seconds),
      TEST(the_oldest_unarchived_time_outlasts_its_mark),
      TEST(times_in_the_future_hide_nothing_and_end_with_the_upgrade), TEST(the_digest_depends_only_on_the_state),
      TEST(the_age_of_history_survives_a_restart))
