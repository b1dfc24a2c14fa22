/* SPDX-License-Identifier: Apache-2.0 */
/* test_multi_compact.c: what a client hears if a group refuses its compaction (src/node/multi/multi_compact.c). */
#include "multi_harness.h"

#include "node/request/request.h"

#define CHECKED_INDEX 7

static struct multi_harness h;

static void ask(void)
{
    harness_open(&h, 1);
    struct bytes compact = command_bytes(&(struct command){.op = COMMAND_COMPACT, .revision = 1});
    struct raft_propose *request = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    request->request_id = REQUEST_ID(0, 1);
    request->deadline_us = UINT64_MAX;
    request->command = command_at(bytes_view(&compact), CHECKED_INDEX);
    bytes_free(&compact);
    ACTOR_SEND(h.multi, request);
}

static void answer(uint64_t request_id, enum err error)
{
    if (error != OK) {
        answer_error(&h.actors, request_id, error);
        return;
    }
    struct result *done = result_create();
    answer_result(&h.actors, request_id, &done, 0);
}

static void answer_read(size_t group, enum err error)
{
    harness_round(h.multi, h.now_us);
    CU_ASSERT_PTR_NULL(harness_find(h.groups[0].actors.raft, RAFT_PROPOSE));
    struct read_request *asked = (struct read_request *)harness_find(h.groups[group].actors.raft, RAFT_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(asked);
    answer(asked->request_id, error);
    MSG_FREE(asked);
}

/* Returns the error for the client. */
static enum err finish(void)
{
    harness_round(h.multi, h.now_us);
    struct client_reply *reply = (struct client_reply *)harness_find(h.client, CLIENT_REPLY);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    CU_ASSERT_PTR_NULL(harness_find(h.groups[0].actors.raft, RAFT_PROPOSE));
    enum err error = request_error(reply);
    MSG_FREE(reply);
    harness_close(&h);
    return error;
}

/* The error for the client, if the groups below `refusing` compact and this one is overloaded. */
static enum err compact_until(size_t refusing)
{
    ask();
    for (size_t group = 1; group < MULTI_GROUPS; group++) {
        answer_read(group, OK);
    }
    for (size_t group = 0; group <= refusing; group++) {
        harness_round(h.multi, h.now_us);
        struct raft_propose *asked = (struct raft_propose *)harness_find(h.groups[group].actors.raft, RAFT_PROPOSE);
        CU_ASSERT_PTR_NOT_NULL_FATAL(asked);
        CU_ASSERT_EQUAL(command_checked_index(bytes_view(&asked->command)), group == 0 ? CHECKED_INDEX : 0);
        answer(asked->request_id, group == refusing ? ERR_OVERLOAD : OK);
        MSG_FREE(asked);
    }
    return finish();
}

/* Trap 51: "too many requests" means that nothing was done. */
static void a_compaction_that_has_begun_is_not_refused(void)
{
    CU_ASSERT_EQUAL(compact_until(0), ERR_OVERLOAD);
    CU_ASSERT_EQUAL(compact_until(1), ERR_TIMEOUT);
}

/* This node knows of no outage, but the last partition is closed for a recovery. */
static void a_compaction_needs_every_partition(void)
{
    ask();
    for (size_t group = 1; group < MULTI_GROUPS; group++) {
        answer_read(group, group + 1 < MULTI_GROUPS ? OK : ERR_PARTITION_DOWN);
    }
    CU_ASSERT_EQUAL(finish(), ERR_PARTITION_DOWN);
}

SUITE("node multi: compactions", TEST(a_compaction_that_has_begun_is_not_refused),
      TEST(a_compaction_needs_every_partition))
