/* SPDX-License-Identifier: Apache-2.0 */
/* test_raft_renewals.c: keepalives that are answered before the log has them (trap 53). */
#include "raft_harness.h"

/* ---- the leader ---------------------------------------------------------------------------------------- */

static void lead(struct raft_harness *h)
{
    raft_harness_lead(h, 3, 3);
    raft_harness_run(h, HARNESS_SECOND);
}

/* n2 names the lease 7 so many times. Returns the stamp of the reply. */
static uint64_t asked(struct raft_harness *h, bool renews, size_t count)
{
    struct buffer ids = {0};
    for (size_t i = 0; i < count; i++) {
        buffer_u64(&ids, 7);
    }
    h->revision_count = 0;
    raft_harness_receive(h, (struct raft_message){.type = RAFT_LEASES,
                                                  .from = HARNESS_ID(2),
                                                  .term = h->raft->seen.current_term,
                                                  .renews = renews,
                                                  .chunk = {ids.data, ids.size}});
    raft_harness_round(h);
    CU_ASSERT_EQUAL_FATAL(h->revision_count, 1);
    return h->revisions[0].cluster_time_us;
}

static void renewals_share_a_later_entry(void)
{
    struct raft_harness h;
    lead(&h);
    CU_ASSERT_NOT_EQUAL(asked(&h, true, 1), 0);
    raft_harness_run(&h, HARNESS_STEP);
    uint64_t stamp_us = asked(&h, true, 2);
    CU_ASSERT_EQUAL(asked(&h, false, 1), stamp_us);
    CU_ASSERT_EQUAL(h.command_count, 0);
    raft_harness_run(&h, RENEWALS_WAIT_US + HARNESS_STEP);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 1);
    CU_ASSERT_EQUAL(command_id_count(&h.commands[0].content), 3);
    CU_ASSERT_EQUAL(asked(&h, false, 1), 0);
    CU_ASSERT_EQUAL(h.revisions[0].read_index, h.commands[0].index);
    raft_harness_destroy(&h);
}

static void no_expiry_passes_a_renewal(void)
{
    struct raft_harness h;
    lead(&h);
    CU_ASSERT_NOT_EQUAL(asked(&h, true, 1), 0);
    propose_as_leader(h.actor, GROUP_DEFAULT, &(struct command){.op = COMMAND_LEASE_EXPIRE, .lease_id = 7});
    raft_harness_run(&h, HARNESS_STEP);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 2);
    CU_ASSERT_EQUAL(h.commands[0].content.op, COMMAND_LEASE_KEEPALIVE);
    raft_harness_destroy(&h);
}

static void notes_need_room(void)
{
    struct raft_harness h;
    lead(&h);
    h.disk_waits = harness_other(&h, 3)->silent = true;
    CU_ASSERT_NOT_EQUAL(asked(&h, true, RENEWALS_MAX), 0);
    CU_ASSERT_EQUAL(asked(&h, true, 1), 0);
    raft_harness_destroy(&h);
}

/* ---- the node that asks -------------------------------------------------------------------------------- */

/* n2 leads this term. It answers the questions of one round, but RAFT_LEASES only with `stamp_us`, and the one for an index only
 * with `confirms`. */
static void answer_round(struct raft_harness *h, uint64_t term, uint64_t stamp_us, bool confirms)
{
    struct msg *m = NULL;
    raft_harness_led_by(h, 2, term, 1, NULL, 1, 1);
    harness_round(h->actor, h->now_us);
    harness_play_disk(h);
    harness_round(h->actor, h->now_us);
    while ((m = harness_find(h->actors.peers[0], PEER_SEND)) != NULL) {
        const struct raft_message *sent = &((struct peer_send *)m)->message;
        bool leases = sent->type == RAFT_LEASES;
        if (leases ? stamp_us != 0 : sent->type == RAFT_READ_INDEX && confirms) {
            raft_harness_receive(h, (struct raft_message){.type = leases ? RAFT_LEASES_REPLY : RAFT_READ_INDEX_REPLY,
                                                          .from = HARNESS_ID(2),
                                                          .term = term,
                                                          .read_id = sent->read_id,
                                                          .read_index = leases ? 2 : 1,
                                                          .granted = true,
                                                          .cluster_time_us = stamp_us});
        }
        msg_free_base(&m);
    }
    harness_round(h->actor, h->now_us);
}

static void a_read_needs_the_reply_of_its_term(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    struct read_request *m = MSG_NEW(struct read_request, RAFT_READ, release_read_request);
    m->request_id = REQUEST_ID(0, 1);
    m->deadline_us = UINT64_MAX;
    m->query = query_create(&(struct query){.kind = QUERY_LEASE_RENEW, .body = view_of_text("12345678")});
    ACTOR_SEND(h.actor, m);
    answer_round(&h, 3, 0, true);
    answer_round(&h, 3, 30, false);
    answer_round(&h, 4, 0, true);
    answer_round(&h, 4, 40, true);
    m = (struct read_request *)harness_find(h.actors.apply, APPLY_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->query->renewed_us, 40);
    CU_ASSERT_EQUAL(m->read_index, 2);
    CU_ASSERT_EQUAL(h.raft->renewals.questions.count, 0);
    MSG_FREE(m);
    raft_harness_destroy(&h);
}

SUITE("node: renewals", TEST(renewals_share_a_later_entry), TEST(no_expiry_passes_a_renewal), TEST(notes_need_room),
      TEST(a_read_needs_the_reply_of_its_term))
