/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_calls.c: carries calls and their answers between the client actors of two members (client/forward/forward.h).
 *
 * Each travels as one RAFT_RELAY to group 0, with its tag in total_bytes. The sessions of the relay use that type only
 * inside of batches.
 */
#include "duties_state.h"

#include "net/grpc.h"

/* Passes the message to a client actor of this node. An answer goes to the actor that has the client's call. Calls are
 * spread over the actors by their random tag. */
static void deliver(const struct cluster_duties *d, struct forwarded_call *m)
{
    size_t count = d->replica.to->checking_count;
    if (count == 0) {
        MSG_FREE(m);
        return;
    }
    size_t at = (m->is_answer ? REQUEST_CLIENT_OF(m->number) : (size_t)m->tag) % count;
    m->base.kind = CLIENT_FORWARDED_CALL;
    ACTOR_SEND(d->replica.to->clients[at], m);
}

void duty_calls_send(struct cluster_duties *d, struct forwarded_call *m)
{
    uint64_t own_id = d->peers.own.member_id;
    ASSERT(m->content.size > 0 && m->content.size <= SNAPSHOT_CHUNK_BYTES_MAX);
    if (m->member == own_id) {
        deliver(d, m);
        return;
    }
    m->obstacle = raft_peers_hello(d->replica.peers, m->member) == NULL ? "is not connected" : NULL;
    if (m->obstacle != NULL && !m->is_answer) {
        m->is_answer = true;
        bytes_free(&m->content);
        deliver(d, m);
        return;
    }
    if (m->obstacle == NULL) {
        struct raft_message message = {.type = RAFT_RELAY,
                                       .from = own_id,
                                       .to = m->member,
                                       .session_id = m->number,
                                       .total_bytes = m->tag,
                                       .from_server = m->is_answer,
                                       .chunk = m->content};
        m->content = (struct bytes){0};
        raft_peers_send(d->replica.peers, &message);
    }
    MSG_FREE(m);
}

/* Turns the call into an error response. The message moves. */
static void reject(struct cluster_duties *d, struct forwarded_call *m)
{
    struct buffer answer = {0};
    buffer_u8(&answer, GRPC_UNAVAILABLE);
    buffer_printf(&answer, "holdfast: the member serves no clients now");
    m->is_answer = true;
    m->content = (struct bytes){.data = answer.data, .size = answer.size};
    duty_calls_send(d, m);
}

void duty_calls_received(struct cluster_duties *d, const struct raft_message *message)
{
    /* Nodes that wait to be admitted are connected, too. Only a member may vouch for a user. A node that joins knows no
     * members until it has its snapshot. It rejects their calls, so that `status` need not wait for a timeout. */
    bool from_member = configuration_find(raft_configuration(d->replica.core), message->from) >= 0;
    bool rejects = !from_member && d->joins && !message->from_server;
    if (message->to != d->peers.own.member_id || message->chunk.size == 0 || (!from_member && !rejects)) {
        return;
    }
    struct forwarded_call *m = MSG_NEW(struct forwarded_call, CLIENT_FORWARDED_CALL, release_forwarded_call);
    m->member = message->from;
    m->number = message->session_id;
    m->tag = message->total_bytes;
    if (rejects) {
        reject(d, m);
        return;
    }
    m->is_answer = message->from_server;
    m->content = bytes_copy(bytes_view(&message->chunk));
    deliver(d, m);
}
