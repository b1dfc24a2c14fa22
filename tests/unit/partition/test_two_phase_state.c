/* SPDX-License-Identifier: Apache-2.0 */
/* test_two_phase_state.c: what a group remembers about two-phase commits, rule by rule, and the encodings. The
 * schedules that need these rules are in test_two_phase_schedules.c, in random order. */
#include "suite.h"

#include "row_store.h"

#include "partition/coordinator.h"

static const struct two_phase_prepare first_prepare = {.decider = 1, .part = {.body = {(const uint8_t *)"body", 4}}};

/* A decision that names one PREPARE of group 2. */
static struct two_phase_decision decision(uint64_t commit_id)
{
    return (struct two_phase_decision){.commit_id = commit_id,
                                       .state = TWO_PHASE_COMMITTED,
                                       .revision = (int64_t)commit_id + 5,
                                       .path = {(const uint8_t *)"\1\0", 2},
                                       .participant_count = 1,
                                       .participants = {{.group = 2, .first_sub = 3, .number = commit_id}}};
}

static void commit(struct two_phase *c, uint64_t commit_id)
{
    struct two_phase_decision d = decision(commit_id);
    CU_ASSERT_EQUAL_FATAL(two_phase_may_decide(c, commit_id), OK);
    two_phase_commit(c, &d);
}

/* The number of the PREPARE is the commit id, and a prepared group accepts no other one. */
static void one_commit_prepares_a_group(void)
{
    struct row_store rows = {0};
    struct two_phase *c = row_store_two_phase(&rows);
    CU_ASSERT_EQUAL(two_phase_prepared(c), 0);
    CU_ASSERT_EQUAL(two_phase_prepare_group(c, 10, &first_prepare), OK);
    CU_ASSERT_EQUAL(two_phase_prepared(c), 10);
    CU_ASSERT_EQUAL(two_phase_prepare_of(c)->commit_id, 10);
    CU_ASSERT_EQUAL(two_phase_prepare_of(c)->decider, 1);
    CU_ASSERT_TRUE(view_equal(two_phase_prepare_of(c)->part.body, view_of_text("body")));
    CU_ASSERT_EQUAL(two_phase_prepare_group(c, 11, &first_prepare), ERR_PREPARED);
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 9), ERR_PREPARED); /* it decides nothing meanwhile */
    two_phase_release(c);
    CU_ASSERT_EQUAL(two_phase_prepared(c), 0);
    struct two_phase_prepare later = first_prepare;
    later.commit_id = 10;
    CU_ASSERT_EQUAL(two_phase_prepare_group(c, 12, &later), OK);
    CU_ASSERT_EQUAL(two_phase_prepare_of(c)->commit_id, 10);
    two_phase_release(c);
    CU_ASSERT_EQUAL(two_phase_prepare_group(c, 10, &later), ERR_INVALID); /* its first PREPARE would come later */
    two_phase_free(&c);
    row_store_free(&rows);
}

/* PREPARE arrives twice, and the second copy prepares the group again after FINISH. The decision
 * names the first one, so that the second has no effect. */
static void a_second_prepare_of_the_same_request_is_aborted(void)
{
    struct row_store rows[2] = {{.count = 0}};
    struct two_phase *decider = row_store_two_phase(&rows[0]);
    struct two_phase *prepared = row_store_two_phase(&rows[1]);
    struct two_phase_decision d;
    struct two_phase_finish o;
    commit(decider, 10);
    CU_ASSERT_EQUAL(two_phase_prepare_group(prepared, 14, &first_prepare), OK);
    two_phase_resolve(decider, 10, &d);
    two_phase_finish_of(&d, 2, 10, &o);
    CU_ASSERT_TRUE(o.committed);
    CU_ASSERT_EQUAL(o.first_sub, 3);
    CU_ASSERT_EQUAL(o.revision, 15);
    CU_ASSERT_FALSE(two_phase_is_finished_by(prepared, &o));
    two_phase_finish_of(&d, 2, 14, &o);
    CU_ASSERT_FALSE(o.committed);
    CU_ASSERT_TRUE(two_phase_is_finished_by(prepared, &o));
    two_phase_free(&decider);
    two_phase_free(&prepared);
    row_store_free(&rows[0]);
    row_store_free(&rows[1]);
}

/* RESOLVE is an entry, so its answer is final. A commit that was not decided by then never will be. */
static void resolve_aborts_what_is_not_decided(void)
{
    struct row_store rows = {0};
    struct two_phase *c = row_store_two_phase(&rows);
    struct two_phase_decision d;
    two_phase_resolve(c, 10, &d);
    CU_ASSERT_EQUAL(d.state, TWO_PHASE_ABORTED);
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 10), ERR_ABORTED);
    commit(c, 11);
    two_phase_resolve(c, 11, &d);
    CU_ASSERT_EQUAL(d.state, TWO_PHASE_COMMITTED);
    CU_ASSERT_EQUAL(d.path.size, 2);
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 11), ERR_DECIDED);
    two_phase_free(&c);
    row_store_free(&rows);
}

/* A DECIDE that is older than everything that is remembered is refused. */
static void trap_19_what_is_forgotten_is_never_decided(void)
{
    struct row_store rows = {0};
    struct two_phase *c = row_store_two_phase(&rows);
    struct two_phase_decision d;
    two_phase_set_bounds(c, 10, 2);
    for (uint64_t commit_id = 10; commit_id < 14; commit_id++) {
        two_phase_resolve(c, commit_id, &d);
    }
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 10), ERR_ABORTED);
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 5), ERR_ABORTED); /* it never asked; it has to begin again */
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 14), OK);
    two_phase_resolve(c, 10, &d);
    CU_ASSERT_EQUAL(d.state, TWO_PHASE_OVER);
    two_phase_free(&c);
    row_store_free(&rows);
}

/* A decision stays until DONE, however many others end meanwhile. There is a limit for their number. */
static void a_decision_stays_until_all_groups_have_it(void)
{
    struct row_store rows = {0};
    struct two_phase *c = row_store_two_phase(&rows);
    struct two_phase_decision d;
    two_phase_set_bounds(c, 2, 1);
    commit(c, 20);
    commit(c, 10);
    CU_ASSERT_EQUAL(two_phase_open_count(c), 2);
    CU_ASSERT_EQUAL(two_phase_open_at(c, 0), 10);
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 30), ERR_OVERLOAD);
    two_phase_done(c, 20);
    two_phase_done(c, 20); /* twice */
    two_phase_resolve(c, 20, &d);
    CU_ASSERT_EQUAL(d.state, TWO_PHASE_OVER);
    two_phase_resolve(c, 31, &d);
    two_phase_resolve(c, 32, &d);
    two_phase_resolve(c, 10, &d);
    CU_ASSERT_EQUAL(d.state, TWO_PHASE_COMMITTED);
    two_phase_free(&c);
    row_store_free(&rows);
}

/* Both roles come back from kv.db. A row that no version writes is a sign of damage. */
static void the_state_goes_to_disk_and_back(void)
{
    static const char *const wrong[] = {"takem", "over/1", "over/0000000000000000001x", "record/00000000000000000077"};
    struct row_store rows = {0};
    struct two_phase *c = row_store_two_phase(&rows);
    struct two_phase_decision d;
    two_phase_set_bounds(c, 10, 2);
    commit(c, 10);
    commit(c, 12);
    two_phase_done(c, 12);
    two_phase_resolve(c, 9, &d);
    two_phase_resolve(c, 13, &d); /* and 9 is forgotten */
    CU_ASSERT_EQUAL(two_phase_prepare_group(c, 20, &first_prepare), OK);
    two_phase_free(&c);
    CU_ASSERT_EQUAL(rows.count, 5);
    c = row_store_two_phase(&rows);
    CU_ASSERT_EQUAL(two_phase_prepared(c), 20);
    CU_ASSERT_EQUAL(two_phase_prepare_of(c)->commit_id, 20);
    CU_ASSERT_EQUAL(two_phase_open_count(c), 1);
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 12), ERR_DECIDED);
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 13), ERR_ABORTED);
    CU_ASSERT_EQUAL(two_phase_may_decide(c, 8), ERR_ABORTED);
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        CU_ASSERT_EQUAL(two_phase_load(c, view_of_text(wrong[i]), view_of_text("")), ERR_CORRUPT);
    }
    two_phase_free(&c);
    row_store_free(&rows);
}

/* ---- encodings ------------------------------------------------------------------------------------------------- */

typedef enum err decode_fn(struct view in);

static enum err prepare_again(struct view in)
{
    struct two_phase_prepare prepare;
    return two_phase_prepare_decode(in, &prepare);
}

static enum err decide_again(struct view in)
{
    struct two_phase_decide decide;
    return two_phase_decide_decode(in, &decide);
}

static enum err decision_again(struct view in)
{
    struct two_phase_decision d;
    return two_phase_decision_decode(in, &d);
}

static enum err finish_again(struct view in)
{
    struct two_phase_finish finish;
    return two_phase_finish_decode(in, &finish);
}

static enum err prepared_again(struct view in)
{
    struct two_phase_checks checks;
    uint64_t number = 0;
    return two_phase_prepared_decode(in, &number, &checks);
}

/* The text is accepted, but no shorter and no longer one. */
static void check_text(struct buffer *text, decode_fn *decode)
{
    CU_ASSERT_EQUAL(decode(view_of(text->data, text->size)), OK);
    for (size_t size = 0; size < text->size; size++) {
        CU_ASSERT_NOT_EQUAL(decode(view_of(text->data, size)), OK);
    }
    buffer_u8(text, 0);
    CU_ASSERT_EQUAL(decode(view_of(text->data, text->size)), ERR_MALFORMED);
    buffer_free(text);
}

static void every_cut_and_every_tail_is_refused(void)
{
    struct buffer text = {0};
    struct two_phase_decide decide = {.participant_count = 2, .first_sub = 7, .part = first_prepare.part};
    struct two_phase_decision d = decision(10);
    struct two_phase_finish finish;
    const struct two_phase_checks checks = {.changes = 3, .compares = view_of_text("c"), .ops = view_of_text("ops")};
    two_phase_prepare_encode(&first_prepare, &text);
    check_text(&text, prepare_again);
    two_phase_decide_encode(&decide, &text);
    check_text(&text, decide_again);
    two_phase_decision_encode(&d, &text);
    check_text(&text, decision_again);
    two_phase_finish_of(&d, 2, 10, &finish);
    two_phase_finish_encode(&finish, &text);
    check_text(&text, finish_again);
    two_phase_prepared_encode(9, &checks, &text);
    check_text(&text, prepared_again);
}

/* ---- the coordinator ------------------------------------------------------------------------------------------------ */

static struct coordinator *coordinator_of_three(void)
{
    const struct coordinator_part parts[] = {{.group = 1}, {.group = 4}, {.group = 9}};
    return coordinator_create(parts, ARRAY_COUNT(parts), false, false);
}

/* Proposes the next command, and checks where it goes. */
static struct coordinator_command next(struct coordinator *c, enum command_op op, uint32_t group)
{
    struct coordinator_command command = {0};
    CU_ASSERT_TRUE_FATAL(coordinator_next(c, &command));
    CU_ASSERT_EQUAL(command.op, op);
    CU_ASSERT_EQUAL(command.group, group);
    buffer_free(&command.second);
    return command;
}

static void answer_prepared(struct coordinator *c, uint32_t place, uint64_t number, uint64_t changes)
{
    struct buffer text = {0};
    struct result *result = result_create();
    two_phase_prepared_encode(number, &(struct two_phase_checks){.changes = changes}, &text);
    result_add(result, &(struct key_value){.value = view_of(text.data, text.size)}, false);
    coordinator_answer(c, place, OK, &result);
    buffer_free(&text);
}

/* The highest group first, and one after another. So two commits never wait for each other. */
static void groups_are_prepared_from_the_highest_down(void)
{
    struct coordinator *c = coordinator_of_three();
    struct coordinator_command command = next(c, COMMAND_PREPARE, 9);
    struct coordinator_command none;
    CU_ASSERT_FALSE(coordinator_next(c, &none));
    answer_prepared(c, command.place, 20, 5);
    command = next(c, COMMAND_PREPARE, 4);
    struct result *nothing = NULL;
    coordinator_answer(c, command.place, ERR_PREPARED, &nothing); /* it waits there, and is never overtaken by DECIDE */
    command = next(c, COMMAND_PREPARE, 4);
    CU_ASSERT_TRUE(command.again);
    answer_prepared(c, command.place, 25, 2);
    CU_ASSERT_TRUE_FATAL(coordinator_next(c, &command));
    CU_ASSERT_EQUAL(command.op, COMMAND_DECIDE);
    struct two_phase_decide d;
    CU_ASSERT_EQUAL_FATAL(two_phase_decide_decode(view_of(command.second.data, command.second.size), &d), OK);
    CU_ASSERT_EQUAL(two_phase_id(&d), 20);
    /* Every group has sub numbers of its own. */
    CU_ASSERT_EQUAL(d.participants[0].first_sub, 0);
    CU_ASSERT_EQUAL(d.participants[1].first_sub, 5);
    CU_ASSERT_EQUAL(d.first_sub, 7);
    buffer_free(&command.second);
    coordinator_free(&c);
}

/* More changes than one revision can number: nothing happens, and the prepared group is released. */
static void a_commit_that_is_too_large_is_refused(void)
{
    struct coordinator *c = coordinator_of_three();
    struct coordinator_command command = next(c, COMMAND_PREPARE, 9);
    answer_prepared(c, command.place, 20, TWO_PHASE_CHANGES_MAX + 1);
    CU_ASSERT_TRUE_FATAL(coordinator_has_answer(c));
    CU_ASSERT_EQUAL(coordinator_error(c), ERR_TOO_MANY_OPS);
    command = next(c, COMMAND_FINISH, 9);
    struct result *released = result_create();
    coordinator_answer(c, command.place, OK, &released);
    CU_ASSERT_TRUE(coordinator_is_over(c));
    coordinator_free(&c);
}

SUITE("partition: two-phase commits", TEST(one_commit_prepares_a_group),
      TEST(a_second_prepare_of_the_same_request_is_aborted), TEST(resolve_aborts_what_is_not_decided),
      TEST(trap_19_what_is_forgotten_is_never_decided), TEST(a_decision_stays_until_all_groups_have_it),
      TEST(the_state_goes_to_disk_and_back), TEST(every_cut_and_every_tail_is_refused),
      TEST(groups_are_prepared_from_the_highest_down), TEST(a_commit_that_is_too_large_is_refused))
