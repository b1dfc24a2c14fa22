/* SPDX-License-Identifier: Apache-2.0 */
/* test_client_snapshot.c: the stream of a snapshot is not silent while the copy is made. (src/node/client/rpc/client_snapshot.c) */
#include "client_harness.h"

#include "net/grpc.h"
#include "rpc.pb-c.h"

static void messages_without_bytes_come_until_the_first_chunk(void)
{
    struct port p;
    port_prepare(&p);
    port_start(&p);
    struct caller c = caller_open(&p);
    int32_t call = caller_unary(&c, "/etcdserverpb.Maintenance/Snapshot", VIEW(""), NULL);
    struct snapshot_request *request = (struct snapshot_request *)harness_find(p.actors.apply, APPLY_SNAPSHOT);
    CU_ASSERT_PTR_NOT_NULL_FATAL(request);
    const struct buffer *body = &caller_answer(&c, call)->body;
    for (int second = 0; second < 30; second++) {
        size_t at = body->size + GRPC_PREFIX_BYTES;
        port_wait(&p, p.now_us + SECOND);
        caller_run(&c);
        CU_ASSERT_TRUE_FATAL(body->size > at);
        Etcdserverpb__SnapshotResponse *r =
            etcdserverpb__snapshot_response__unpack(NULL, body->size - at, body->data + at);
        CU_ASSERT_TRUE(r != NULL && r->blob.len == 0 && r->remaining_bytes > 0);
        etcdserverpb__snapshot_response__free_unpacked(r, NULL);
    }

    p.actors.snapshot = harness_receiver();
    struct client_snapshot *chunk = MSG_NEW(struct client_snapshot, CLIENT_SNAPSHOT, release_client_snapshot);
    chunk->number = request->number;
    chunk->content = bytes_copy(VIEW("page"));
    ACTOR_SEND(p.client, chunk);
    caller_run(&c);
    size_t size = body->size;
    port_wait(&p, p.now_us + 5 * SECOND);
    CU_ASSERT_EQUAL(caller_answer(&c, call)->body.size, size);
    MSG_FREE(request);
    caller_close(&c);
    port_end(&p);
    actor_destroy(p.actors.snapshot);
}

SUITE("node client snapshot", TEST(messages_without_bytes_come_until_the_first_chunk))
