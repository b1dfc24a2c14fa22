/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Two groups, entry by entry: steps of a transfer and of a lease that come twice, late or malformed. Group 0 has the keys
 * before "m", and group 1 the others.
 */
#include "two_phase.h"
#include "fixture.h"
#include "key_spans.h"
#include "partition.h"
#include "transfer.h"

static struct fixture zero, one;
static struct partition_map map;
static int64_t revision;

static enum err apply(struct fixture *f, struct command c, struct buffer *second)
{
    if (second != NULL) {
        c.second = view_of(second->data, second->size);
    }
    struct result *result = fixture_apply_at(f, &c, ++revision);
    enum err error = result->error;
    result_free(&result);
    if (second != NULL) {
        buffer_free(second);
    }
    if (kv_is_full(f->kv)) {
        fixture_flush(f);
    }
    return error;
}

static void apply_map(void)
{
    struct buffer bytes = {0};
    partition_map_encode(&map, &bytes);
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_MAP, .version = (int64_t)map.version - 1}, &bytes), OK);
}

static void restart(struct fixture *f)
{
    fixture_flush(f);
    fixture_close(f);
    fixture_open(f);
}

static void set_up(void)
{
    char problem[PARTITION_PROBLEM_MAX];
    struct kv_batch *first = mem_zalloc(sizeof(*first));
    revision = 1;
    partition_map_begin(&map, "main");
    CU_ASSERT_EQUAL_FATAL(partition_map_split(&map, view_of_text("m"), false, &(struct partition){.group = 0}, problem),
                          OK);
    while (map.transfer.phase != TRANSFER_NONE) {
        partition_map_advance(&map);
    }
    map.version = 1;
    map.items[1].origin = PARTITION_BEGAN_SO;
    fixture_start(&zero);
    fixture_agree_on_partitions(&zero);
    apply_map();
    fixture_start(&one);
    fixture_agree_on_partitions(&one);
    fixture_flush(&one);
    first->applied_index = first->applied_term = 1;
    first->revision = 1;
    kv_batch_add_partition(first, &map.items[1]);
    CU_ASSERT_EQUAL_FATAL(kv_writer_write(one.writer, first), OK);
    kv_batch_free(&first);
    restart(&one);
}

static void tear_down(void)
{
    fixture_end(&zero);
    fixture_end(&one);
    partition_map_free(&map);
}

static enum err put(struct fixture *f, const char *key, int64_t lease)
{
    struct command c = fixture_put_command(key, "v");
    c.lease = lease;
    return apply(f, c, NULL);
}

/* ---- transfers: all keys of group 1 go to group 0 ---------------------------------------------------- */

static enum err apply_step(struct fixture *f, struct transfer_step s)
{
    struct buffer bytes = {0};
    transfer_step_encode(&s, &bytes);
    return apply(f, (struct command){.op = COMMAND_TRANSFER, .number = 2}, &bytes);
}

static enum err step(struct fixture *f, enum transfer_kind kind)
{
    return apply_step(f, (struct transfer_step){.kind = kind, .id = 2, .map_version = 3, .from = view_of_text("m")});
}

/* Reads the next IMPORT or DROP, and applies it twice. Returns how far it goes. */
static uint64_t carry(struct fixture *from, struct fixture *to, enum transfer_kind kind, uint64_t after)
{
    struct buffer body = {0};
    struct transfer_step s = {.kind = kind, .id = 2, .after = after};
    fixture_flush(from);
    transfer_step_encode(&s, &body);
    struct result *result =
        fixture_query(from, &(struct query){.kind = QUERY_TRANSFER, .body = view_of(body.data, body.size)});
    CU_ASSERT_EQUAL_FATAL(result->kv_count, 1);
    CU_ASSERT_EQUAL_FATAL(transfer_step_decode(result->kvs[0].value, &s), OK);
    CU_ASSERT_EQUAL(apply_step(to, s), OK);
    CU_ASSERT_EQUAL(apply_step(to, s), OK);
    result_free(&result);
    buffer_free(&body);
    return s.through;
}

static uint64_t begin_copy(void)
{
    CU_ASSERT_EQUAL(put(&one, "n", 0), OK);
    CU_ASSERT_EQUAL(put(&one, "o", 0), OK);
    CU_ASSERT_EQUAL(step(&zero, TRANSFER_EXPECT), OK);
    CU_ASSERT_EQUAL(step(&one, TRANSFER_OFFER), OK);
    return carry(&one, &zero, TRANSFER_READ_ROWS, 0);
}

static void a_compaction_waits_so_that_no_deletion_is_lost(void)
{
    char value[64];
    set_up();
    uint64_t copied = begin_copy();
    CU_ASSERT_EQUAL(apply(&one, fixture_delete_command("n", ""), NULL), OK);
    int64_t compacted = ++revision;
    const struct command compact = {.op = COMMAND_COMPACT, .flags = COMMAND_PHYSICAL, .revision = compacted};
    for (int attempt = 0; attempt < 2; attempt++) { /* the client waits, too, also if its request comes second */
        struct result *result = fixture_apply_at(&one, &compact, ++revision);
        CU_ASSERT_EQUAL(result->error, attempt == 0 ? OK : ERR_COMPACTED);
        CU_ASSERT_EQUAL(result->physical_revision, compacted);
        result_free(&result);
    }
    CU_ASSERT_EQUAL(step(&one, TRANSFER_GIVE), OK);
    CU_ASSERT_EQUAL(step(&zero, TRANSFER_ADOPT), OK); /* too early, so without effect */
    restart(&zero);
    restart(&one);
    CU_ASSERT_EQUAL(put(&zero, "n", 0), ERR_MOVED);
    CU_ASSERT_EQUAL(put(&one, "n", 0), ERR_MOVED);
    (void)carry(&one, &zero, TRANSFER_READ_ROWS, copied);
    CU_ASSERT_EQUAL(step(&zero, TRANSFER_ADOPT), OK);
    CU_ASSERT_STRING_EQUAL(fixture_get(&zero, "n", 0, value), "(none)");
    CU_ASSERT_STRING_EQUAL(fixture_get(&zero, "n", change_revision(copied), value), "v");
    CU_ASSERT_EQUAL(step(&one, TRANSFER_END), OK);
    CU_ASSERT_EQUAL(kv_compact_revision(one.kv), compacted);
    tear_down();
}

/* Group 0 has cached that no key follows "a". */
static void adopted_keys_are_not_cached_as_missing(void)
{
    char value[64];
    set_up();
    CU_ASSERT_EQUAL(put(&zero, "a", 0), OK);
    uint64_t copied = begin_copy();
    CU_ASSERT_EQUAL(step(&one, TRANSFER_GIVE), OK);
    (void)carry(&one, &zero, TRANSFER_READ_ROWS, copied);
    CU_ASSERT_EQUAL(step(&zero, TRANSFER_ADOPT), OK);
    CU_ASSERT_STRING_EQUAL(fixture_get(&zero, "n", 0, value), "v");
    tear_down();
}

static void a_slow_read_notices_that_its_rows_go(void)
{
    struct query range = fixture_range("m", "z");
    bool done = false;
    set_up();
    (void)begin_copy();
    struct query *q = query_create(&range);
    struct kv_read *read = kv_read_start(one.kv, &q);
    CU_ASSERT_EQUAL(kv_read_step(one.kv, read, 1, &done), OK);
    CU_ASSERT_FALSE(done);
    CU_ASSERT_EQUAL(step(&one, TRANSFER_GIVE), OK);
    (void)carry(&one, &one, TRANSFER_READ_WINDOW, 0);
    CU_ASSERT_EQUAL(kv_read_step(one.kv, read, 100, &done), OK);
    struct result *result = kv_read_finish(&read);
    CU_ASSERT_EQUAL(result->error, ERR_MOVED);
    result_free(&result);
    tear_down();
}

static void late_and_wrong_steps_change_nothing(void)
{
    set_up();
    CU_ASSERT_EQUAL(step(&one, TRANSFER_GIVE), ERR_INVALID);
    CU_ASSERT_EQUAL(step(&one, TRANSFER_EXPECT), ERR_INVALID);
    CU_ASSERT_EQUAL(step(&zero, TRANSFER_OFFER), ERR_INVALID);
    CU_ASSERT_EQUAL(step(&one, TRANSFER_READ_ROWS), ERR_MALFORMED);
    CU_ASSERT_EQUAL(step(&one, TRANSFER_END), OK); /* cancelled */
    CU_ASSERT_EQUAL(step(&one, TRANSFER_OFFER), OK);
    CU_ASSERT_EQUAL(step(&one, TRANSFER_GIVE), OK);
    CU_ASSERT_EQUAL(put(&one, "n", 0), OK);
    CU_ASSERT_EQUAL(apply_step(&one, (struct transfer_step){.kind = TRANSFER_END, .id = 1}), ERR_ABORTED);
    CU_ASSERT_EQUAL(step(&zero, TRANSFER_EXPECT), OK);
    CU_ASSERT_EQUAL(
        apply_step(&zero, (struct transfer_step){.kind = TRANSFER_IMPORT, .id = 2, .rows = view_of_text("cut")}),
        ERR_MALFORMED);
    tear_down();
}

static void trap_32_a_group_ends_only_after_its_decisions(void)
{
    struct buffer body = {0};
    struct buffer bytes = {0};
    set_up();
    (void)begin_copy();
    txn_body_encode(&(struct txn_body){.compare_count = 0}, &body);
    two_phase_decide_encode(&(struct two_phase_decide){.participant_count = 1,
                                                       .participants = {{.group = 2, .number = 3}},
                                                       .part = {.body = view_of(body.data, body.size)}},
                            &bytes);
    CU_ASSERT_EQUAL(apply(&one, (struct command){.op = COMMAND_DECIDE}, &bytes), OK);
    CU_ASSERT_EQUAL(step(&one, TRANSFER_GIVE), OK);
    CU_ASSERT_EQUAL(step(&one, TRANSFER_END), ERR_OVERLOAD);
    CU_ASSERT_EQUAL(apply(&one, (struct command){.op = COMMAND_DONE, .number = 3}, NULL), OK);
    CU_ASSERT_EQUAL(step(&one, TRANSFER_END), OK);
    buffer_free(&body);
    tear_down();
}

static void impossible_requests_leave_the_map_alone(void)
{
    char problem[PARTITION_PROBLEM_MAX];
    const struct partition same_name = {.name = "main"};
    set_up();
    CU_ASSERT_EQUAL(partition_map_split(&map, view_of_text("m"), false, &same_name, problem), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem, "begins at \"m\" already"));
    CU_ASSERT_EQUAL(partition_map_split(&map, view_of_text("t"), false, &same_name, problem), ERR_INVALID);
    CU_ASSERT_PTR_NOT_NULL(strstr(problem, "twice"));
    CU_ASSERT_EQUAL(partition_map_merge(&map, 0, 1, problem), ERR_INVALID);
    CU_ASSERT_EQUAL(partition_map_merge(&map, 1, 1, problem), ERR_INVALID);
    CU_ASSERT_EQUAL(partition_map_merge(&map, 1, 2, problem), ERR_INVALID);
    CU_ASSERT_EQUAL(map.version, 1);
    CU_ASSERT_EQUAL(partition_map_merge(&map, 1, 0, problem), OK);
    CU_ASSERT_EQUAL(partition_map_merge(&map, 1, 0, problem), ERR_INVALID);
    partition_map_advance(&map);
    CU_ASSERT_EQUAL(partition_map_cancel(&map, problem), ERR_INVALID);
    tear_down();
}

/* ---- lease 7, whose deadline is at one second --------------------------------------------------------- */

static int64_t grant_and_join(void)
{
    struct buffer group = {0};
    buffer_u32(&group, 1);
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_LEASE_GRANT, .lease_id = 7, .ttl_s = 1}, NULL), OK);
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_LEASE_JOIN, .lease_id = 7}, &group), OK);
    return revision;
}

static enum err count(int64_t joined)
{
    struct buffer bytes = {0};
    buffer_u64(&bytes, (uint64_t)joined);
    return apply(&one, (struct command){.op = COMMAND_LEASE_COUNT, .lease_id = 7}, &bytes);
}

/* A commit that says it has prepared this group. True: the lease has ended. */
static bool end_lease(uint32_t group, uint64_t deadline_us)
{
    struct buffer body = {0};
    struct buffer bytes = {0};
    buffer_u64(&body, 7);
    buffer_u64(&body, deadline_us);
    const struct two_phase_part part = {.kind = TWO_PHASE_LEASES, .body = view_of(body.data, body.size)};
    two_phase_prepare_encode(&(struct two_phase_prepare){.part = part}, &bytes);
    CU_ASSERT_EQUAL(apply(&one, (struct command){.op = COMMAND_PREPARE}, &bytes), OK);
    uint64_t number = (uint64_t)revision;
    two_phase_decide_encode(&(struct two_phase_decide){.participant_count = 1,
                                                       .participants = {{.group = group, .number = number}},
                                                       .part = part},
                            &bytes);
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_DECIDE}, &bytes), OK);
    uint8_t ended = kv_lease_count(zero.kv) == 0;
    two_phase_finish_encode(
        &(struct two_phase_finish){
            .number = number, .committed = true, .revision = revision, .path = view_of(&ended, 1)},
        &bytes);
    CU_ASSERT_EQUAL(apply(&one, (struct command){.op = COMMAND_FINISH}, &bytes), OK);
    buffer_free(&body);
    return ended != 0;
}

static void trap_34_a_late_yes_makes_no_record(void)
{
    set_up();
    int64_t joined = grant_and_join();
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = 7}, NULL),
                    ERR_LEASE_ELSEWHERE);
    CU_ASSERT_FALSE(end_lease(2, 0));
    CU_ASSERT_TRUE(end_lease(1, 0));
    restart(&one);
    CU_ASSERT_EQUAL(count(joined), ERR_ABORTED);
    CU_ASSERT_EQUAL(put(&one, "n", 7), ERR_LEASE_UNKNOWN_HERE);
    CU_ASSERT_EQUAL(count(grant_and_join()), OK);
    CU_ASSERT_EQUAL(put(&one, "n", 7), OK);
    tear_down();
}

static void a_lease_with_too_many_keys_ends_whole_or_not_at_all(void)
{
    char value[64];
    const char *keys[] = {"a", "b", "c"};
    struct command revoke = {.op = COMMAND_LEASE_REVOKE, .lease_id = 7};
    set_up();
    zero.limits.lease_revision_keys = 2;
    restart(&zero);
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_LEASE_GRANT, .lease_id = 7, .ttl_s = 1}, NULL), OK);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        CU_ASSERT_EQUAL(put(&zero, keys[i], 7), OK);
    }
    CU_ASSERT_EQUAL(apply(&zero, revoke, NULL), ERR_LEASE_ELSEWHERE);
    int64_t before = revision;
    revision += COMMAND_WIDE_REVISIONS - 1;
    revoke.flags = COMMAND_WIDE;
    CU_ASSERT_EQUAL(apply(&zero, revoke, NULL), OK);
    restart(&zero);
    CU_ASSERT_EQUAL(kv_lease_count(zero.kv), 0);
    CU_ASSERT_EQUAL(kv_revision(zero.kv), revision);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        CU_ASSERT_STRING_EQUAL(fixture_get(&zero, keys[i], before, value), "v");
        CU_ASSERT_STRING_EQUAL(fixture_get(&zero, keys[i], before + 1, value), i < 2 ? "(none)" : "v");
        CU_ASSERT_STRING_EQUAL(fixture_get(&zero, keys[i], 0, value), "(none)");
    }
    tear_down();
}

static void trap_36_a_renewal_before_the_decision_wins(void)
{
    struct buffer ids = {0};
    char value[64];
    set_up();
    CU_ASSERT_EQUAL(count(grant_and_join()), OK);
    CU_ASSERT_EQUAL(put(&one, "n", 7), OK);
    buffer_u64(&ids, 7);
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_LEASE_KEEPALIVE, .cluster_time_us = 1000000}, &ids),
                    OK);
    CU_ASSERT_FALSE(end_lease(1, 1000000));
    CU_ASSERT_STRING_EQUAL(fixture_get(&one, "n", 0, value), "v");
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_CLOCK, .cluster_time_us = 2000000}, NULL), OK);
    CU_ASSERT_TRUE(end_lease(1, 2000000));
    CU_ASSERT_STRING_EQUAL(fixture_get(&one, "n", 0, value), "(none)");
    tear_down();
}

/* A user who may write the keys from "b" to "x" revokes the lease. Returns the byte of the decision's path. */
static uint8_t revoke_as_user(struct view within)
{
    struct buffer body = {0};
    struct buffer bytes = {0};
    struct two_phase_decide d = {.participant_count = 1, .participants = {{.group = 1}}};
    struct two_phase_decision decision;
    struct two_phase_finish finish;
    buffer_u64(&body, 7);
    buffer_u64(&body, TWO_PHASE_LEASE_WITHIN);
    buffer_view(&body, within);
    d.part = (struct two_phase_part){.kind = TWO_PHASE_LEASES, .body = view_of(body.data, body.size)};
    two_phase_prepare_encode(&(struct two_phase_prepare){.part = d.part}, &bytes);
    struct result *prepared = fixture_apply_at(
        &one, &(struct command){.op = COMMAND_PREPARE, .second = view_of(bytes.data, bytes.size)}, ++revision);
    CU_ASSERT_EQUAL_FATAL(two_phase_prepared_decode(prepared->kvs[0].value, &d.participants[0].number, &d.checks), OK);
    bytes.size = 0;
    two_phase_decide_encode(&d, &bytes);
    struct result *decided = fixture_apply_at(
        &zero, &(struct command){.op = COMMAND_DECIDE, .second = view_of(bytes.data, bytes.size)}, ++revision);
    CU_ASSERT_EQUAL_FATAL(two_phase_decision_decode(decided->kvs[0].value, &decision), OK);
    uint8_t path = decision.path.data[0];
    bytes.size = 0;
    two_phase_finish_of(&decision, 1, d.participants[0].number, &finish);
    two_phase_finish_encode(&finish, &bytes);
    CU_ASSERT_EQUAL(apply(&one, (struct command){.op = COMMAND_FINISH}, &bytes), OK);
    result_free(&prepared);
    result_free(&decided);
    buffer_free(&body);
    return path;
}

static void a_revocation_deletes_no_key_outside_of_its_spans(void)
{
    struct buffer spans = {0};
    char value[64];
    key_spans_encode(&(struct key_span){.from = view_of_text("b"), .to = view_of_text("x")}, 1, &spans);
    const struct command revoke = {.op = COMMAND_LEASE_REVOKE,
                                   .flags = COMMAND_FORM_0_3,
                                   .lease_id = 7,
                                   .within = view_of(spans.data, spans.size)};
    set_up();
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_LEASE_GRANT, .lease_id = 7, .ttl_s = 1}, NULL), OK);
    CU_ASSERT_EQUAL(put(&zero, "a", 7), OK);
    CU_ASSERT_EQUAL(apply(&zero, revoke, NULL), ERR_PERMISSION_DENIED);
    CU_ASSERT_EQUAL(put(&zero, "a", 0), OK);
    CU_ASSERT_EQUAL(apply(&zero, revoke, NULL), OK);

    CU_ASSERT_EQUAL(count(grant_and_join()), OK);
    CU_ASSERT(put(&one, "n", 7) == OK && put(&one, "x", 7) == OK);
    CU_ASSERT_EQUAL(revoke_as_user(revoke.within), TWO_PHASE_LEASE_DENIED);
    CU_ASSERT(put(&one, "x", 0) == OK && put(&zero, "a", 7) == OK);
    CU_ASSERT_EQUAL(revoke_as_user(revoke.within), TWO_PHASE_LEASE_DENIED);
    CU_ASSERT_STRING_EQUAL(fixture_get(&one, "n", 0, value), "v");
    CU_ASSERT_EQUAL(put(&zero, "a", 0), OK);
    CU_ASSERT_EQUAL(revoke_as_user(revoke.within), 1);
    CU_ASSERT_STRING_EQUAL(fixture_get(&one, "n", 0, value), "(none)");
    buffer_free(&spans);
    tear_down();
}

static void no_lease_ends_while_its_keys_switch(void)
{
    char problem[PARTITION_PROBLEM_MAX];
    set_up();
    (void)grant_and_join();
    CU_ASSERT_EQUAL(partition_map_merge(&map, 1, 0, problem), OK);
    apply_map();
    partition_map_advance(&map);
    apply_map();
    CU_ASSERT_FALSE(end_lease(1, 0));
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = 7}, NULL), ERR_MOVED);
    partition_map_advance(&map);
    apply_map();
    CU_ASSERT_EQUAL(apply(&zero, (struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = 7}, NULL), OK);
    tear_down();
}

SUITE("kv: transfers and leases of two groups", TEST(a_compaction_waits_so_that_no_deletion_is_lost),
      TEST(adopted_keys_are_not_cached_as_missing), TEST(a_slow_read_notices_that_its_rows_go),
      TEST(late_and_wrong_steps_change_nothing), TEST(trap_32_a_group_ends_only_after_its_decisions),
      TEST(impossible_requests_leave_the_map_alone), TEST(trap_34_a_late_yes_makes_no_record),
      TEST(a_lease_with_too_many_keys_ends_whole_or_not_at_all), TEST(trap_36_a_renewal_before_the_decision_wins),
      TEST(no_lease_ends_while_its_keys_switch), TEST(a_revocation_deletes_no_key_outside_of_its_spans))
