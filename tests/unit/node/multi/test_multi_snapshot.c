/* SPDX-License-Identifier: Apache-2.0 */
/* test_multi_snapshot.c: a snapshot goes on when its rows leave a replica. The test plays all actors of the group. */
#include "multi_harness.h"

#define REVISION 50

static struct actor *multi, *group;
static struct node_actors actors = {.client_count = MULTI_CLIENT + 1};
static uint64_t now_us;

/* Skips the messages that end a read. Free the result. */
static void *next_message(uint32_t kind)
{
    struct msg *m = NULL;
    for (int i = 0; i < 100 && m == NULL; i++) {
        now_us += 2000;
        harness_round(multi, now_us);
        m = harness_take(group);
        if (m != NULL && m->kind == APPLY_READ_ON && ((struct read_request *)m)->over) {
            msg_free_base(&m);
        }
    }
    ASSERT(m != NULL);
    CU_ASSERT_EQUAL_FATAL(m->kind, kind);
    return m;
}

/* keys: one letter each. */
static void answer(struct read_request *read, int64_t revision, const char *keys, bool partial)
{
    struct client_reply *m = MSG_NEW(struct client_reply, CLIENT_REPLY, release_client_reply);
    m->request_id = read->request_id;
    m->result = result_create();
    m->result->revision = revision;
    m->result->partial = partial;
    for (; *keys != '\0'; keys++) {
        result_add(m->result, &(struct key_value){.key = view_of(keys, 1)}, true);
    }
    MSG_FREE(read);
    harness_running = group; /* the sender */
    ACTOR_SEND(multi, m);
    harness_running = NULL;
}

static void want_part(uint64_t request_id)
{
    struct client_reply *m = MSG_NEW(struct client_reply, CLIENT_REPLY, release_client_reply);
    m->request_id = request_id;
    ACTOR_SEND(multi, m);
}

static void expect_fill(const char *key, bool partial)
{
    struct snapshot_fill *fill = next_message(SNAPSHOT_FILL);
    CU_ASSERT_EQUAL_FATAL(fill->part->kv_count, 1);
    CU_ASSERT_TRUE(view_equal(fill->part->kvs[0].key, view_of_text(key)));
    CU_ASSERT_EQUAL(fill->part->revision, REVISION);
    CU_ASSERT_EQUAL(fill->part->partial, partial);
    want_part(fill->request_id);
    MSG_FREE(fill);
}

static struct read_request *lose_rows(enum err error, const char *last_key)
{
    struct read_request *read = next_message(APPLY_READ_ON);
    answer_error(&actors, read->request_id, error);
    MSG_FREE(read);
    answer(next_message(RAFT_READ), REVISION + 9, "", false);
    read = next_message(APPLY_READ);
    CU_ASSERT_EQUAL(read->query->revision, REVISION);
    CU_ASSERT_TRUE(view_equal(read->query->key, view_of_text(last_key)));
    return read;
}

static void each_key_comes_once_and_at_one_revision(void)
{
    static const struct config config = {.request_timeout_ms = 7000};
    group = actors.clients[0] = harness_receiver();
    multi = actors.clients[MULTI_CLIENT] = multi_actor_create(MULTI_CLIENT, &config, &actors);
    harness_started(multi, now_us);
    struct client_groups *groups = client_groups_new(1);
    partition_map_begin(&groups->map, "main");
    groups->items[0] = (struct group_actors){.raft = group, .apply = group, .snapshot = group};
    groups->count = 1;
    ACTOR_SEND(multi, groups);
    struct snapshot_request *request = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    request->number = REQUEST_ID(0, 1);
    request->snapshot = true;
    ACTOR_SEND(multi, request);

    answer(next_message(APPLY_READ), 0, "", false); /* the scan of its table */
    answer(next_message(RAFT_READ), REVISION, "", false);
    answer(next_message(APPLY_READ), REVISION, "a", true);
    request = next_message(APPLY_SNAPSHOT);
    want_part(request->fill_id);
    MSG_FREE(request);
    expect_fill("a", true);
    answer(lose_rows(ERR_MOVED, "a"), REVISION + 9, "ab", true);
    expect_fill("b", true);
    answer(lose_rows(ERR_LEADER_CHANGED, "b"), REVISION + 9, "bc", false);
    expect_fill("c", false);
    actor_destroy(multi);
    actor_destroy(group);
}

SUITE("multi: snapshot", TEST(each_key_comes_once_and_at_one_revision))
