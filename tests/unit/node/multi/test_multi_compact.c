/* SPDX-License-Identifier: Apache-2.0 */
/* test_multi_compact.c: what a client hears if a group refuses its compaction (src/node/multi/multi_compact.c). */
#include "multi_harness.h"

#include "node/request/request.h"

/* The error for the client, if the groups below `refusing` compact and this one is overloaded. */
static enum err compact_until(size_t refusing)
{
    static struct multi_harness h;
    harness_open(&h, 1);
    struct bytes compact = command_bytes(&(struct command){.op = COMMAND_COMPACT, .revision = 1});
    struct raft_propose *request = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    request->request_id = REQUEST_ID(0, 1);
    request->deadline_us = UINT64_MAX;
    request->command = command_at(bytes_view(&compact), 0);
    bytes_free(&compact);
    ACTOR_SEND(h.multi, request);
    for (size_t group = 0; group <= refusing; group++) {
        harness_round(h.multi, h.now_us);
        struct raft_propose *asked = (struct raft_propose *)harness_find(h.groups[group].actors.raft, RAFT_PROPOSE);
        CU_ASSERT_PTR_NOT_NULL_FATAL(asked);
        if (group == refusing) {
            answer_error(&h.actors, asked->request_id, ERR_OVERLOAD);
        } else {
            struct result *done = result_create();
            answer_result(&h.actors, asked->request_id, &done, 0);
        }
        MSG_FREE(asked);
    }
    harness_round(h.multi, h.now_us);
    struct client_reply *reply = (struct client_reply *)harness_find(h.client, CLIENT_REPLY);
    CU_ASSERT_PTR_NOT_NULL_FATAL(reply);
    enum err error = request_error(reply);
    MSG_FREE(reply);
    harness_close(&h);
    return error;
}

/* Trap 51: "too many requests" means that nothing was done. */
static void a_compaction_that_has_begun_is_not_refused(void)
{
    CU_ASSERT_EQUAL(compact_until(0), ERR_OVERLOAD);
    CU_ASSERT_EQUAL(compact_until(1), ERR_TIMEOUT);
}

SUITE("node multi: compactions", TEST(a_compaction_that_has_begun_is_not_refused))
