/* SPDX-License-Identifier: Apache-2.0 */
/* test_group_changes.c: what a group remembers about changes over several groups, rule by rule, and the encodings. The
 * schedules that need these rules are in test_change_schedules.c, in random order. */
#include "suite.h"

#include "row_store.h"

#include "partition/coordinator.h"

static const struct change_take first_take = {.decider = 1, .part = {.body = {(const uint8_t *)"body", 4}}};

/* A decision that names one TAKE of group 2. */
static struct change_decision decision(uint64_t change)
{
    return (struct change_decision){.change = change,
                                    .state = CHANGE_COMMITTED,
                                    .revision = (int64_t)change + 5,
                                    .path = {(const uint8_t *)"\1\0", 2},
                                    .taken_count = 1,
                                    .taken = {{.group = 2, .first_sub = 3, .number = change}}};
}

static void commit(struct changes *c, uint64_t change)
{
    struct change_decision d = decision(change);
    CU_ASSERT_EQUAL_FATAL(changes_may_decide(c, change), OK);
    changes_commit(c, &d);
}

/* The number of the TAKE is the name of the change, and a taken group accepts no other one. */
static void one_change_takes_a_group(void)
{
    struct row_store rows = {0};
    struct changes *c = row_store_changes(&rows);
    CU_ASSERT_EQUAL(changes_taken(c), 0);
    CU_ASSERT_EQUAL(changes_take(c, 10, &first_take), OK);
    CU_ASSERT_EQUAL(changes_taken(c), 10);
    CU_ASSERT_EQUAL(changes_take_of(c)->change, 10);
    CU_ASSERT_EQUAL(changes_take_of(c)->decider, 1);
    CU_ASSERT_TRUE(view_equal(changes_take_of(c)->part.body, view_of_text("body")));
    CU_ASSERT_EQUAL(changes_take(c, 11, &first_take), ERR_TAKEN);
    CU_ASSERT_EQUAL(changes_may_decide(c, 9), ERR_TAKEN); /* it decides nothing meanwhile */
    changes_release(c);
    CU_ASSERT_EQUAL(changes_taken(c), 0);
    struct change_take later = first_take;
    later.change = 10;
    CU_ASSERT_EQUAL(changes_take(c, 12, &later), OK);
    CU_ASSERT_EQUAL(changes_take_of(c)->change, 10);
    changes_release(c);
    CU_ASSERT_EQUAL(changes_take(c, 10, &later), ERR_INVALID); /* its first TAKE would come later */
    changes_free(&c);
    row_store_free(&rows);
}

/* TAKE arrives twice, and the second copy takes the group again after the outcome. The decision
 * names the first one, so that the second has no effect. */
static void a_second_take_of_the_same_request_is_let_go(void)
{
    struct row_store rows[2] = {{.count = 0}};
    struct changes *decider = row_store_changes(&rows[0]);
    struct changes *taken = row_store_changes(&rows[1]);
    struct change_decision d;
    struct change_outcome o;
    commit(decider, 10);
    CU_ASSERT_EQUAL(changes_take(taken, 14, &first_take), OK);
    changes_ask(decider, 10, &d);
    change_outcome_of(&d, 2, 10, &o);
    CU_ASSERT_TRUE(o.committed);
    CU_ASSERT_EQUAL(o.first_sub, 3);
    CU_ASSERT_EQUAL(o.revision, 15);
    CU_ASSERT_FALSE(changes_is_ended_by(taken, &o));
    change_outcome_of(&d, 2, 14, &o);
    CU_ASSERT_FALSE(o.committed);
    CU_ASSERT_TRUE(changes_is_ended_by(taken, &o));
    changes_free(&decider);
    changes_free(&taken);
    row_store_free(&rows[0]);
    row_store_free(&rows[1]);
}

/* The question is an entry, so its answer is final. A change that was not decided by then never will be. */
static void a_question_gives_up_what_is_not_decided(void)
{
    struct row_store rows = {0};
    struct changes *c = row_store_changes(&rows);
    struct change_decision d;
    changes_ask(c, 10, &d);
    CU_ASSERT_EQUAL(d.state, CHANGE_GIVEN_UP);
    CU_ASSERT_EQUAL(changes_may_decide(c, 10), ERR_GIVEN_UP);
    commit(c, 11);
    changes_ask(c, 11, &d);
    CU_ASSERT_EQUAL(d.state, CHANGE_COMMITTED);
    CU_ASSERT_EQUAL(d.path.size, 2);
    CU_ASSERT_EQUAL(changes_may_decide(c, 11), ERR_DECIDED);
    changes_free(&c);
    row_store_free(&rows);
}

/* A DECIDE that is older than everything that is remembered is refused. */
static void trap_19_what_is_forgotten_is_never_decided(void)
{
    struct row_store rows = {0};
    struct changes *c = row_store_changes(&rows);
    struct change_decision d;
    changes_set_bounds(c, 10, 2);
    for (uint64_t change = 10; change < 14; change++) {
        changes_ask(c, change, &d);
    }
    CU_ASSERT_EQUAL(changes_may_decide(c, 10), ERR_GIVEN_UP);
    CU_ASSERT_EQUAL(changes_may_decide(c, 5), ERR_GIVEN_UP); /* it never asked; it has to begin again */
    CU_ASSERT_EQUAL(changes_may_decide(c, 14), OK);
    changes_ask(c, 10, &d);
    CU_ASSERT_EQUAL(d.state, CHANGE_OVER);
    changes_free(&c);
    row_store_free(&rows);
}

/* A decision stays until DONE, however many others end meanwhile. There is a limit for their number. */
static void a_decision_stays_until_all_groups_have_it(void)
{
    struct row_store rows = {0};
    struct changes *c = row_store_changes(&rows);
    struct change_decision d;
    changes_set_bounds(c, 2, 1);
    commit(c, 20);
    commit(c, 10);
    CU_ASSERT_EQUAL(changes_open_count(c), 2);
    CU_ASSERT_EQUAL(changes_open_at(c, 0), 10);
    CU_ASSERT_EQUAL(changes_may_decide(c, 30), ERR_OVERLOAD);
    changes_done(c, 20);
    changes_done(c, 20); /* twice */
    changes_ask(c, 20, &d);
    CU_ASSERT_EQUAL(d.state, CHANGE_OVER);
    changes_ask(c, 31, &d);
    changes_ask(c, 32, &d);
    changes_ask(c, 10, &d);
    CU_ASSERT_EQUAL(d.state, CHANGE_COMMITTED);
    changes_free(&c);
    row_store_free(&rows);
}

/* Both roles come back from kv.db. A row that no version writes is a sign of damage. */
static void the_state_goes_to_disk_and_back(void)
{
    static const char *const wrong[] = {"takem", "over/1", "over/0000000000000000001x", "record/00000000000000000077"};
    struct row_store rows = {0};
    struct changes *c = row_store_changes(&rows);
    struct change_decision d;
    changes_set_bounds(c, 10, 2);
    commit(c, 10);
    commit(c, 12);
    changes_done(c, 12);
    changes_ask(c, 9, &d);
    changes_ask(c, 13, &d); /* and 9 is forgotten */
    CU_ASSERT_EQUAL(changes_take(c, 20, &first_take), OK);
    changes_free(&c);
    CU_ASSERT_EQUAL(rows.count, 5);
    c = row_store_changes(&rows);
    CU_ASSERT_EQUAL(changes_taken(c), 20);
    CU_ASSERT_EQUAL(changes_take_of(c)->change, 20);
    CU_ASSERT_EQUAL(changes_open_count(c), 1);
    CU_ASSERT_EQUAL(changes_may_decide(c, 12), ERR_DECIDED);
    CU_ASSERT_EQUAL(changes_may_decide(c, 13), ERR_GIVEN_UP);
    CU_ASSERT_EQUAL(changes_may_decide(c, 8), ERR_GIVEN_UP);
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        CU_ASSERT_EQUAL(changes_load(c, view_of_text(wrong[i]), view_of_text("")), ERR_CORRUPT);
    }
    changes_free(&c);
    row_store_free(&rows);
}

/* ---- encodings ------------------------------------------------------------------------------------------------- */

typedef enum err decode_fn(struct view in);

static enum err take_again(struct view in)
{
    struct change_take take;
    return change_take_decode(in, &take);
}

static enum err decide_again(struct view in)
{
    struct change_decide decide;
    return change_decide_decode(in, &decide);
}

static enum err decision_again(struct view in)
{
    struct change_decision d;
    return change_decision_decode(in, &d);
}

static enum err outcome_again(struct view in)
{
    struct change_outcome outcome;
    return change_outcome_decode(in, &outcome);
}

static enum err taken_again(struct view in)
{
    struct change_facts facts;
    uint64_t number = 0;
    return change_taken_decode(in, &number, &facts);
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
    struct change_decide decide = {.taken_count = 2, .first_sub = 7, .part = first_take.part};
    struct change_decision d = decision(10);
    struct change_outcome outcome;
    const struct change_facts facts = {.changes = 3, .compares = view_of_text("c"), .ops = view_of_text("ops")};
    change_take_encode(&first_take, &text);
    check_text(&text, take_again);
    change_decide_encode(&decide, &text);
    check_text(&text, decide_again);
    change_decision_encode(&d, &text);
    check_text(&text, decision_again);
    change_outcome_of(&d, 2, 10, &outcome);
    change_outcome_encode(&outcome, &text);
    check_text(&text, outcome_again);
    change_taken_encode(9, &facts, &text);
    check_text(&text, taken_again);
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

static void answer_taken(struct coordinator *c, uint32_t place, uint64_t number, uint64_t changes)
{
    struct buffer text = {0};
    struct result *result = result_create();
    change_taken_encode(number, &(struct change_facts){.changes = changes}, &text);
    result_add(result, &(struct key_value){.value = view_of(text.data, text.size)}, false);
    coordinator_answer(c, place, OK, &result);
    buffer_free(&text);
}

/* The highest group first, and one after another. So two changes never wait for each other. */
static void groups_are_taken_from_the_highest_down(void)
{
    struct coordinator *c = coordinator_of_three();
    struct coordinator_command command = next(c, COMMAND_TAKE, 9);
    struct coordinator_command none;
    CU_ASSERT_FALSE(coordinator_next(c, &none));
    answer_taken(c, command.place, 20, 5);
    command = next(c, COMMAND_TAKE, 4);
    struct result *nothing = NULL;
    coordinator_answer(c, command.place, ERR_TAKEN, &nothing); /* it waits there, and is never overtaken by DECIDE */
    command = next(c, COMMAND_TAKE, 4);
    CU_ASSERT_TRUE(command.again);
    answer_taken(c, command.place, 25, 2);
    CU_ASSERT_TRUE_FATAL(coordinator_next(c, &command));
    CU_ASSERT_EQUAL(command.op, COMMAND_DECIDE);
    struct change_decide d;
    CU_ASSERT_EQUAL_FATAL(change_decide_decode(view_of(command.second.data, command.second.size), &d), OK);
    CU_ASSERT_EQUAL(change_name(&d), 20);
    /* Every group has sub numbers of its own. */
    CU_ASSERT_EQUAL(d.taken[0].first_sub, 0);
    CU_ASSERT_EQUAL(d.taken[1].first_sub, 5);
    CU_ASSERT_EQUAL(d.first_sub, 7);
    buffer_free(&command.second);
    coordinator_free(&c);
}

/* More changes than one revision can number: nothing happens, and the taken group is released. */
static void a_change_that_is_too_large_is_refused(void)
{
    struct coordinator *c = coordinator_of_three();
    struct coordinator_command command = next(c, COMMAND_TAKE, 9);
    answer_taken(c, command.place, 20, CHANGE_CHANGES_MAX + 1);
    CU_ASSERT_TRUE_FATAL(coordinator_has_answer(c));
    CU_ASSERT_EQUAL(coordinator_error(c), ERR_TOO_MANY_OPS);
    command = next(c, COMMAND_OUTCOME, 9);
    struct result *released = result_create();
    coordinator_answer(c, command.place, OK, &released);
    CU_ASSERT_TRUE(coordinator_is_over(c));
    coordinator_free(&c);
}

SUITE("partition: changes over several groups", TEST(one_change_takes_a_group),
      TEST(a_second_take_of_the_same_request_is_let_go), TEST(a_question_gives_up_what_is_not_decided),
      TEST(trap_19_what_is_forgotten_is_never_decided), TEST(a_decision_stays_until_all_groups_have_it),
      TEST(the_state_goes_to_disk_and_back), TEST(every_cut_and_every_tail_is_refused),
      TEST(groups_are_taken_from_the_highest_down), TEST(a_change_that_is_too_large_is_refused))
