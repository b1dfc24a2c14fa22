/* SPDX-License-Identifier: Apache-2.0 */
/* test_pending_writes.c: which uncommitted writes a read leaves out, and what the sequencer tells a leader for that. */
#include "partition/pending_writes.h"
#include "partition/sequencer.h"
#include "suite.h"

static const struct log_point present = {.index = 14, .revision = 108};

static bool reads_at(const struct pending_writes *w, uint64_t least_index, int64_t least_revision, uint64_t index,
                     int64_t revision)
{
    struct log_point point = pending_writes_read_point(w, (struct log_point){least_index, least_revision}, present);
    return point.index == index && point.revision == revision;
}

/* Entries 11 and 12 have the revisions 101 and 102. Entries 13 and 14 have 107 and 108. */
static void a_read_leaves_out_what_no_client_can_know(void)
{
    struct pending_writes w = {0};
    CU_ASSERT_TRUE(reads_at(&w, 0, 0, 14, 108));
    pending_writes_add(&w, (struct log_point){10, 100});
    pending_writes_add(&w, (struct log_point){12, 106});
    CU_ASSERT_TRUE(reads_at(&w, 10, 100, 10, 100));
    CU_ASSERT_TRUE(reads_at(&w, 11, 100, 12, 106));
    CU_ASSERT_TRUE(reads_at(&w, 10, 101, 12, 106));
    CU_ASSERT_TRUE(reads_at(&w, 10, 107, 14, 108));
    CU_ASSERT_TRUE(reads_at(&w, 13, 100, 14, 108));
    pending_writes_committed(&w, 12);
    CU_ASSERT_EQUAL(w.count, 1);
    CU_ASSERT_TRUE(reads_at(&w, 10, 100, 12, 106));
    pending_writes_free(&w);
}

static int64_t others_revision_for(struct sequencer *s, uint32_t group, uint32_t writes)
{
    struct sequence_answer answer = {0};
    sequencer_ask(s, &(struct sequence_question){.group = group, .term = 1, .writes = writes}, true);
    CU_ASSERT_TRUE(sequencer_take_answer(s, &answer));
    return answer.others_revision;
}

static void the_sequencer_says_what_other_groups_were_told(void)
{
    struct sequencer s = {0};
    sequencer_apply_bound(&s, 100);
    sequencer_apply_leader(&s, 1, 1);
    sequencer_lead(&s, 1);
    sequencer_start(&s, 0);
    sequencer_apply_bound(&s, 1000);
    CU_ASSERT_EQUAL(others_revision_for(&s, 0, 2), 100); /* by an earlier sequencer */
    CU_ASSERT_EQUAL(others_revision_for(&s, 1, 5), 102);
    CU_ASSERT_EQUAL(others_revision_for(&s, 1, 0), 102);
    CU_ASSERT_EQUAL(others_revision_for(&s, 0, 0), 107);
    CU_ASSERT_EQUAL(others_revision_for(&s, 1, 0), 107); /* a read of group 0 has shown it */
    sequencer_free(&s);
}

SUITE("partition: pending writes", TEST(a_read_leaves_out_what_no_client_can_know),
      TEST(the_sequencer_says_what_other_groups_were_told))
