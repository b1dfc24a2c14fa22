/* SPDX-License-Identifier: Apache-2.0 */
/* test_raft_features.c: the leader raises the feature level when all members have announced a higher one: at once if a
 * request needs it, otherwise after a time in which members can go back. Requests that some member does not understand
 * are refused. Peer actors learn of the level before they get the entry that needs it. */
#include "raft_harness.h"

#include "feature.h"

static void announce(struct raft_harness *h, uint64_t node, unsigned level)
{
    struct peer_hello hello = raft_harness_hello(node);
    hello.feature_level = level;
    raft_harness_up_as(h, node, &hello);
    raft_harness_round(h);
}

static unsigned in_use(const struct raft_harness *h)
{
    struct raft_status status;
    raft_status(h->raft->core, &status);
    return status.feature_level;
}

static const char *waits_for(const struct raft_harness *h)
{
    static struct upgrade_report report;
    raft_features_report(h->raft, &report);
    return report.waits_for;
}

/* This node leads three and runs this version, and the others the one before. After a minute in which no request needed
 * it, the level rises. */
static void lead_upgraded(struct raft_harness *h)
{
    raft_harness_lead(h, 3, 3);
    h->raft->own.feature_level = FEATURE_LEVEL_NEWEST;
    h->raft->config.finish_upgrade_after_s = 60;
    raft_harness_run(h, 3 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(in_use(h), FEATURE_LEVEL_OLDEST);
}

/* A command of the newest level. */
static void propose_new(struct raft_harness *h, uint64_t number)
{
    static const uint8_t content[COMMAND_HEADER_BYTES] = {COMMAND_FORMAT_0_1 + FEATURE_LEVEL_NEWEST};
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->request_id = REQUEST_ID(0, number);
    m->deadline_us = h->now_us + 60 * HARNESS_SECOND;
    m->command = bytes_copy(view_of(content, sizeof(content)));
    ACTOR_SEND(h->actor, m);
    raft_harness_round(h);
}

static void the_level_waits_for_all_members(void)
{
    struct raft_harness h;
    lead_upgraded(&h);
    CU_ASSERT_STRING_EQUAL(waits_for(&h), "n2 runs an older version: upgrade it");
    announce(&h, 2, FEATURE_LEVEL_NEWEST);
    raft_harness_run(&h, 70 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(in_use(&h), FEATURE_LEVEL_OLDEST);
    announce(&h, 3, FEATURE_LEVEL_NEWEST);
    CU_ASSERT_STRING_EQUAL(waits_for(&h), "");
    raft_harness_run(&h, 50 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(in_use(&h), FEATURE_LEVEL_OLDEST);
    raft_harness_down(&h, 3);
    raft_harness_run(&h, 20 * HARNESS_SECOND); /* it may be going back to the earlier version */
    CU_ASSERT_EQUAL(in_use(&h), FEATURE_LEVEL_OLDEST);
    CU_ASSERT_PTR_NOT_NULL(strstr(waits_for(&h), "n3 is not connected"));
    announce(&h, 3, FEATURE_LEVEL_NEWEST);
    raft_harness_run(&h, 50 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(in_use(&h), FEATURE_LEVEL_OLDEST);
    raft_harness_run(&h, 20 * HARNESS_SECOND);
    CU_ASSERT_EQUAL(in_use(&h), FEATURE_LEVEL_NEWEST);
    CU_ASSERT_EQUAL(raft_harness_members(&h)->feature_level, FEATURE_LEVEL_NEWEST);
    raft_harness_destroy(&h);
}

static void a_command_is_refused_or_raises_the_level(void)
{
    struct raft_harness h;
    lead_upgraded(&h);
    propose_new(&h, 1);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_NOT_AGREED);
    CU_ASSERT_EQUAL(h.command_count, 0);
    announce(&h, 2, FEATURE_LEVEL_NEWEST);
    announce(&h, 3, FEATURE_LEVEL_NEWEST);
    size_t before = h.config_entries;
    propose_new(&h, 2);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 2), ERR_COUNT);
    CU_ASSERT_EQUAL_FATAL(h.command_count, 1);
    CU_ASSERT_EQUAL(h.config_entries, before + 1);
    CU_ASSERT_EQUAL(h.commands[0].index,
                    h.last_config_index + 1); /* there is no entry in between that could be the last one kept */
    raft_harness_destroy(&h);
}

/* All nodes were stopped and upgraded together. Every node that can connect understands the previous release's level. */
static void a_level_of_an_older_release_is_raised_at_once(void)
{
    struct raft_harness h;
    raft_harness_create(&h, 3, 3);
    h.raft->boot->configuration.feature_level = FEATURE_LEVEL_0_1;
    h.raft->boot->configuration.policy.paused = true;
    harness_started(h.actor, h.now_us);
    raft_harness_up(&h, 2);
    raft_harness_await_lead(&h);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_EQUAL(in_use(&h), FEATURE_LEVEL_OLDEST);
    raft_harness_destroy(&h);
}

/* An old leader would drop it without an answer. */
static void an_old_leader_is_not_sent_what_it_cannot_read(void)
{
    struct raft_harness h;
    raft_harness_follow(&h, 3, 3);
    propose_new(&h, 1);
    raft_harness_run(&h, HARNESS_SECOND);
    CU_ASSERT_EQUAL(raft_harness_told(&h, 1), ERR_NOT_AGREED);
    CU_ASSERT_EQUAL(h.forward_count, 0);
    announce(&h, 2, FEATURE_LEVEL_NEWEST);
    propose_new(&h, 3);
    CU_ASSERT_EQUAL(h.forward_count, 1); /* the leader knows whether all members understand it */
    raft_harness_destroy(&h);
}

/* The level in force that the peer actor knows when it gets the entry. */
static void peers_know_the_level_before_they_get_the_entry(void)
{
    struct raft_harness h;
    lead_upgraded(&h);
    h.raft->config.finish_upgrade_after_s = 0;
    announce(&h, 2, FEATURE_LEVEL_NEWEST);
    announce(&h, 3, FEATURE_LEVEL_NEWEST);
    unsigned known = 0;
    bool handed = false;
    for (size_t i = 0; i < 1000 && !handed; i++, h.now_us += HARNESS_STEP) {
        harness_play_timer(&h);
        harness_round(h.actor, h.now_us);
        struct msg *m = NULL;
        while (!handed && (m = harness_take(h.actors.peers[0])) != NULL) {
            if (m->kind == PEER_IDENTITY) {
                known = ((const struct peer_identity *)m)->configuration.feature_level;
            } else if (m->kind == PEER_SEND) {
                const struct entries *block = ((const struct peer_send *)m)->message.entries;
                handed = block != NULL && block->items[0].type == ENTRY_CONFIG;
            }
            msg_free_base(&m);
        }
        harness_play_disk(&h);
        harness_play_apply(&h);
        harness_play_others(&h);
    }
    CU_ASSERT_TRUE(handed);
    CU_ASSERT_EQUAL(known, FEATURE_LEVEL_NEWEST);
    raft_harness_destroy(&h);
}

SUITE("node: feature level", TEST(the_level_waits_for_all_members), TEST(a_command_is_refused_or_raises_the_level),
      TEST(a_level_of_an_older_release_is_raised_at_once), TEST(an_old_leader_is_not_sent_what_it_cannot_read),
      TEST(peers_know_the_level_before_they_get_the_entry))
