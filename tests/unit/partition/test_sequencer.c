/* SPDX-License-Identifier: Apache-2.0 */
/* test_sequencer.c: each rule of the sequencer and of the leaders that ask it, with the schedule that breaks the order
 * of revisions without it. */
#include "suite.h"

#include "partition/revision_client.h"

/* A sequencer in `term`, which has applied its first entry and may give out revisions up to `bound`. */
static void lead(struct sequencer *s, uint64_t term, int64_t bound)
{
    sequencer_lead(s, term);
    sequencer_apply_leader(s, 1, 1);
    sequencer_start(s, 0);
    sequencer_apply_bound(s, bound);
}

/* The answer to the only open question; false: it waits. */
static bool answered(struct sequencer *s, const struct sequence_question *question, bool confirmed,
                     struct sequence_answer *out)
{
    sequencer_ask(s, question, confirmed);
    return sequencer_take_answer(s, out);
}

static struct sequence_question ask(struct revision_client *a)
{
    struct sequence_question question;
    CU_ASSERT_TRUE_FATAL(revision_client_ask(a, &question));
    question.group = 1;
    question.member_id = 7;
    return question;
}

static void gives_writes_the_revisions_after_the_present_one(void)
{
    struct sequencer s = {0};
    struct revision_client a = {0};
    struct sequence_answer answer;
    struct revision_grant grant;
    lead(&s, 1, 100);
    revision_client_lead(&a, 1, 0);
    struct sequence_question question;
    CU_ASSERT_FALSE(revision_client_ask(&a, &question)); /* nothing waits */
    (void)revision_client_write(&a, 2);
    (void)revision_client_read(&a);
    uint64_t last = revision_client_write(&a, 3);
    question = ask(&a);
    CU_ASSERT_EQUAL(question.writes, 5);
    CU_ASSERT_FALSE(revision_client_ask(&a, &question)); /* one question at a time */
    CU_ASSERT_TRUE_FATAL(answered(&s, &question, true, &answer));
    CU_ASSERT_EQUAL(answer.member_id, 7);
    CU_ASSERT_TRUE_FATAL(revision_client_answer(&a, &answer, &grant));
    CU_ASSERT_EQUAL(grant.revision, 0);
    CU_ASSERT_EQUAL(grant.through, last);
    (void)revision_client_read(&a);
    question = ask(&a);
    CU_ASSERT_EQUAL(question.writes, 0);
    CU_ASSERT_TRUE_FATAL(answered(&s, &question, true, &answer));
    CU_ASSERT_TRUE_FATAL(revision_client_answer(&a, &answer, &grant));
    CU_ASSERT_EQUAL(grant.revision, 5); /* the read sees the five writes */
    sequencer_free(&s);
}

/* The answer of an old sequencer comes after that of a new one. With both in use the log would get 17, then 9. */
static void trap_1_late_answer_of_an_old_sequencer(void)
{
    struct sequencer old = {0};
    struct sequencer new = {0};
    struct revision_client a = {0};
    struct sequence_answer late;
    struct sequence_answer answer;
    struct revision_grant grant;
    lead(&old, 1, 10);
    revision_client_lead(&a, 1, 0);
    (void)revision_client_write(&a, 1);
    struct sequence_question question = ask(&a);
    CU_ASSERT_TRUE_FATAL(answered(&old, &question, true, &late));

    sequencer_apply_bound(&new, 10);
    lead(&new, 2, 50);
    CU_ASSERT_TRUE_FATAL(revision_client_repeat(&a, &question));
    question.group = 1;
    CU_ASSERT_TRUE_FATAL(answered(&new, &question, true, &answer));
    CU_ASSERT_TRUE_FATAL(revision_client_answer(&a, &answer, &grant));
    CU_ASSERT_EQUAL(grant.revision, 10);
    (void)revision_client_write(&a, 1);
    CU_ASSERT_FALSE(revision_client_repeat(&a, &question));
    CU_ASSERT_FALSE(revision_client_answer(&a, &late, &grant));
    question = ask(&a);
    CU_ASSERT_FALSE(revision_client_answer(&a, &late, &grant)); /* nor is it the answer to the next question */
    sequencer_free(&old);
    sequencer_free(&new);
}

/* No answer makes the revisions of a log fall. */
static void revisions_never_fall(void)
{
    struct revision_client a = {0};
    struct revision_grant grant;
    revision_client_lead(&a, 1, 20);
    (void)revision_client_write(&a, 1);
    struct sequence_question question = ask(&a);
    struct sequence_answer answer = {.group = 1, .term = 1, .number = question.number, .revision = 19};
    CU_ASSERT_FALSE(revision_client_answer(&a, &answer, &grant));
    question = ask(&a); /* the write still waits */
    CU_ASSERT_EQUAL(question.writes, 1);
}

/* A sequencer that another one has replaced gives a later write an earlier revision. So it answers only after a
 * quorum has followed it since the question, even if the leader that asks is on its own node. */
static void trap_2_unconfirmed_sequencer(void)
{
    struct sequencer s = {0};
    struct sequence_answer answer;
    lead(&s, 1, 100);
    struct sequence_question question = {.group = 1, .term = 1, .number = 1, .writes = 1};
    CU_ASSERT_FALSE(answered(&s, &question, false, &answer));
    CU_ASSERT_TRUE(sequencer_needs_round(&s));
    sequencer_round_begins(&s, 4);
    CU_ASSERT_FALSE(sequencer_needs_round(&s));
    question.number = 2; /* asked again while the round is under way: the round began before this question */
    CU_ASSERT_FALSE(answered(&s, &question, false, &answer));
    sequencer_round_ends(&s, 4, true);
    CU_ASSERT_FALSE(sequencer_take_answer(&s, &answer));
    sequencer_round_begins(&s, 5);
    sequencer_round_ends(&s, 5, false);
    CU_ASSERT_FALSE(sequencer_take_answer(&s, &answer));
    CU_ASSERT_TRUE(sequencer_needs_round(&s));
    sequencer_round_begins(&s, 6);
    sequencer_round_ends(&s, 6, true);
    CU_ASSERT_TRUE(sequencer_take_answer(&s, &answer));
    CU_ASSERT_EQUAL(answer.number, 2);
    question.number = 3;
    CU_ASSERT_FALSE(answered(&s, &question, false, &answer));
    CU_ASSERT_TRUE(answered(&s, &question, true, &answer)); /* repeated by a voter that follows this leader by now */
    sequencer_free(&s);
}

/* The leader of a group was replaced and does not know it. Its successor writes at 5. If the old leader then got
 * the present revision 5 for a read, the read would lack that write. */
static void trap_3_replaced_leader_of_a_group(void)
{
    struct sequencer s = {0};
    struct sequence_answer answer;
    struct sequencer_entry entry;
    lead(&s, 1, 1000000);
    s.appended_bound = 1000000;
    struct sequence_question successor = {.group = 1, .term = 2, .number = 1, .writes = 1};
    struct sequence_question replaced = {.group = 1, .term = 1, .number = 9};
    CU_ASSERT_FALSE(answered(&s, &successor, true, &answer)); /* not registered yet */
    CU_ASSERT_TRUE_FATAL(sequencer_wants_entry(&s, &entry));
    CU_ASSERT_FALSE(entry.is_bound);
    CU_ASSERT_EQUAL(entry.group, 1);
    CU_ASSERT_EQUAL(entry.term, 2);
    sequencer_appended(&s, &entry);
    CU_ASSERT_FALSE(sequencer_wants_entry(&s, &entry)); /* once */
    CU_ASSERT_FALSE(sequencer_take_answer(&s, &answer));
    sequencer_apply_leader(&s, 1, 2);
    CU_ASSERT_TRUE(sequencer_take_answer(&s, &answer));
    CU_ASSERT_FALSE(answered(&s, &replaced, true, &answer));
    sequencer_free(&s);
}

/* A node leads in terms 1 and 3, and gets in term 3 the answer to what it asked in term 1. In between, the
 * leader of term 2 has written at greater revisions. */
static void trap_5_answer_to_an_earlier_term(void)
{
    struct revision_client a = {0};
    struct revision_grant grant;
    revision_client_lead(&a, 1, 0);
    (void)revision_client_write(&a, 1);
    struct sequence_question question = ask(&a);
    struct sequence_answer late = {.group = 1, .term = question.term, .number = question.number, .revision = 5};
    revision_client_stop(&a);
    CU_ASSERT_FALSE(revision_client_answer(&a, &late, &grant));
    revision_client_lead(&a, 3, 0);
    CU_ASSERT_FALSE(revision_client_ask(&a, &question)); /* what waited in term 1 is gone */
    (void)revision_client_write(&a, 1);
    (void)ask(&a);
    CU_ASSERT_FALSE(revision_client_answer(&a, &late, &grant));
    /* A node that restarts numbers its questions from 1 again. */
    struct revision_client restarted = {0};
    revision_client_lead(&restarted, 3, 0);
    (void)revision_client_write(&restarted, 1);
    question = ask(&restarted);
    CU_ASSERT_EQUAL(question.number, late.number);
    CU_ASSERT_FALSE(revision_client_answer(&restarted, &late, &grant));
}

/* Two writes wait and one is given up after the question. A write that comes later may not take the surplus
 * revision: another group may have acknowledged a greater one before. */
static void trap_6_surplus_revision(void)
{
    struct sequencer s = {0};
    struct revision_client a = {0};
    struct sequence_answer answer;
    struct revision_grant grant;
    lead(&s, 1, 100);
    revision_client_lead(&a, 1, 0);
    uint64_t first = revision_client_write(&a, 1);
    uint64_t given_up = revision_client_write(&a, 1);
    struct sequence_question question = ask(&a);
    uint64_t later = revision_client_write(&a, 1);
    CU_ASSERT_TRUE_FATAL(answered(&s, &question, true, &answer));
    CU_ASSERT_TRUE_FATAL(revision_client_answer(&a, &answer, &grant));
    CU_ASSERT(first <= grant.through && given_up <= grant.through);
    CU_ASSERT(later > grant.through);
    question = ask(&a);
    CU_ASSERT_EQUAL(question.writes, 1);
    sequencer_free(&s);
}

/* A bound that is not committed, a sequencer that has not applied its first entry, and group 0's own writes
 * would each let two sequencers give out the same revision. */
static void trap_7_bound(void)
{
    struct sequencer s = {0};
    struct sequence_answer answer;
    struct sequencer_entry entry;
    struct sequence_question question = {.group = 0, .term = 2, .number = 1, .writes = 1};
    sequencer_apply_bound(&s, 10); /* the old sequencer has raised it to 20, which this node has not applied */
    sequencer_lead(&s, 2);
    CU_ASSERT_FALSE(answered(&s, &question, true, &answer));
    CU_ASSERT_FALSE(sequencer_wants_entry(&s, &entry));
    sequencer_apply_bound(&s, 20);
    sequencer_start(&s, 3);
    CU_ASSERT_FALSE(sequencer_take_answer(&s, &answer)); /* an own write may not pass the bound */
    CU_ASSERT_TRUE_FATAL(sequencer_wants_entry(&s, &entry));
    CU_ASSERT_TRUE(entry.is_bound);
    CU_ASSERT_EQUAL(entry.bound, 21 + SEQUENCER_AHEAD_MIN);
    sequencer_appended(&s, &entry);
    CU_ASSERT_FALSE(sequencer_wants_entry(&s, &entry));
    CU_ASSERT_FALSE(sequencer_take_answer(&s, &answer)); /* appended, but not committed */
    sequencer_apply_bound(&s, entry.bound);
    CU_ASSERT_TRUE_FATAL(sequencer_take_answer(&s, &answer));
    CU_ASSERT_EQUAL(answer.revision, 20);
    sequencer_free(&s);
}

/* A busy sequencer rarely needs a new bound, and the successor of an idle one skips few revisions. */
static void the_bound_is_as_far_ahead_as_the_sequencer_has_counted(void)
{
    const uint32_t writes[] = {1, 30000, 1000000};
    const int64_t ahead[] = {SEQUENCER_AHEAD_MIN, 30000, SEQUENCER_AHEAD_MAX};
    for (size_t i = 0; i < ARRAY_COUNT(writes); i++) {
        struct sequencer s = {0};
        struct sequencer_entry entry;
        sequencer_lead(&s, 2);
        sequencer_start(&s, 5000000);
        sequencer_ask(&s, &(struct sequence_question){.term = 2, .number = 1, .writes = writes[i]}, true);
        CU_ASSERT_TRUE_FATAL(sequencer_wants_entry(&s, &entry));
        CU_ASSERT_EQUAL(entry.bound, 5000000 + writes[i] + ahead[i]);
        sequencer_free(&s);
    }
}

/* A cluster that had no partitions until now has revisions, and no bound. */
static void counts_above_the_store(void)
{
    struct sequencer s = {0};
    struct sequence_answer answer;
    struct sequence_question question = {.group = 0, .term = 1, .number = 1};
    sequencer_lead(&s, 1);
    sequencer_start(&s, 33);
    CU_ASSERT_TRUE_FATAL(answered(&s, &question, true, &answer));
    CU_ASSERT_EQUAL(answer.revision, 33);
    sequencer_free(&s);
}

/* A node that does not lead group 0 answers no question, and one that leads again has forgotten the old ones. */
static void only_the_leader_answers(void)
{
    struct sequencer s = {0};
    struct sequence_answer answer;
    struct sequence_question question = {.group = 1, .term = 1, .number = 1, .writes = 1};
    lead(&s, 1, 100);
    CU_ASSERT_FALSE(answered(&s, &question, false, &answer));
    sequencer_stop(&s);
    question.number = 2;
    CU_ASSERT_FALSE(answered(&s, &question, true, &answer));
    CU_ASSERT_FALSE(sequencer_needs_round(&s));
    lead(&s, 3, 200);
    CU_ASSERT_FALSE(sequencer_needs_round(&s));
    CU_ASSERT_FALSE(sequencer_take_answer(&s, &answer));
    sequencer_forget(&s, 1);
    CU_ASSERT_EQUAL(s.group_count, 0);
    sequencer_free(&s);
}

SUITE("partition: revisions", TEST(gives_writes_the_revisions_after_the_present_one),
      TEST(trap_1_late_answer_of_an_old_sequencer), TEST(revisions_never_fall), TEST(trap_2_unconfirmed_sequencer),
      TEST(trap_3_replaced_leader_of_a_group), TEST(trap_5_answer_to_an_earlier_term), TEST(trap_6_surplus_revision),
      TEST(trap_7_bound), TEST(the_bound_is_as_far_ahead_as_the_sequencer_has_counted), TEST(counts_above_the_store),
      TEST(only_the_leader_answers))
