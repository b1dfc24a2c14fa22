/* SPDX-License-Identifier: Apache-2.0 */
/* answers.c: see answers.h. */
#include "answers.h"

void answer_send(const struct node_actors *links, uint64_t id, struct msg *m)
{
    if (id != 0 && REQUEST_CLIENT_OF(id) < links->client_count) {
        actor_send_base(links->clients[REQUEST_CLIENT_OF(id)], &m);
    } else {
        msg_free_base(&m);
    }
}

void answer_result(const struct node_actors *links, uint64_t id, struct result **result, uint64_t charged)
{
    struct client_reply *m = MSG_NEW(struct client_reply, CLIENT_REPLY, release_client_reply);
    m->request_id = id;
    m->result = *result;
    *result = NULL;
    m->credits = charged > 0 ? links->answer_bytes : NULL;
    m->charged = charged;
    answer_send(links, id, &m->base);
}

void answer_write(const struct node_actors *links, uint64_t id, struct result **result)
{
    uint64_t bytes = result_memory(*result);
    bool is_charged =
        bytes > ANSWER_CHARGE_BYTES && links->answer_bytes != NULL && credits_take(links->answer_bytes, bytes);
    answer_result(links, id, result, is_charged ? bytes : 0);
}

void answer_error(const struct node_actors *links, uint64_t id, enum err error)
{
    struct client_reply *m = MSG_NEW(struct client_reply, CLIENT_REPLY, release_client_reply);
    m->request_id = id;
    m->error = error;
    answer_send(links, id, &m->base);
}

void answer_down(const struct node_actors *links, uint64_t id, uint32_t group)
{
    struct result *result = result_create();
    result->error = ERR_PARTITION_DOWN;
    result->down_group = group;
    answer_result(links, id, &result, 0);
}

void answer_is_long(const struct node_actors *links, uint64_t id)
{
    struct client_barrier *m = MSG_NEW(struct client_barrier, CLIENT_READ_IS_LONG, NULL);
    m->request_id = id;
    answer_send(links, id, &m->base);
}

struct client_snapshot *answer_snapshot_new(uint64_t number, enum err error)
{
    struct client_snapshot *m = MSG_NEW(struct client_snapshot, CLIENT_SNAPSHOT, release_client_snapshot);
    m->number = number;
    m->error = error;
    return m;
}
