/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_client_snapshot.c: Hash and Snapshot at the client port. If a client disconnects, the cancellation takes the
 * same way as the request, so that it cannot arrive first. (src/node/client/rpc/client_snapshot.c)
 */
#include "../client_harness.h"

#define PATH_SNAPSHOT "/etcdserverpb.Maintenance/Snapshot"
#define PATH_HASH     "/etcdserverpb.Maintenance/Hash"

static void a_cancel_follows_its_request(void)
{
    static const char *const paths[] = {PATH_SNAPSHOT, PATH_HASH};
    for (size_t i = 0; i < ARRAY_COUNT(paths); i++) {
        struct port p;
        port_prepare(&p);
        p.actors.snapshot = harness_receiver();
        port_start(&p);
        struct caller c = caller_open(&p);
        int32_t id = caller_unary(&c, paths[i], VIEW(""), NULL);
        CU_ASSERT_FALSE(caller_answer(&c, id)->closed);
        caller_close(&c); /* before the request was processed */
        struct snapshot_request *asked = (struct snapshot_request *)harness_take(p.actors.apply);
        CU_ASSERT_PTR_NOT_NULL_FATAL(asked);
        CU_ASSERT_EQUAL_FATAL(asked->base.kind, APPLY_SNAPSHOT);
        CU_ASSERT_EQUAL(asked->snapshot, i == 0);
        struct snapshot_ack *cancelled = (struct snapshot_ack *)harness_take(p.actors.apply);
        CU_ASSERT_PTR_NOT_NULL_FATAL(cancelled);
        CU_ASSERT_EQUAL_FATAL(cancelled->base.kind, APPLY_SNAPSHOT_CANCEL);
        CU_ASSERT_EQUAL(cancelled->number, asked->number);
        CU_ASSERT_PTR_NULL(harness_take(p.actors.snapshot));
        MSG_FREE(asked);
        MSG_FREE(cancelled);
        port_end(&p);
        actor_destroy(p.actors.snapshot);
    }
}

SUITE("node: copies for clients", TEST(a_cancel_follows_its_request))
