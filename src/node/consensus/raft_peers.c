/* SPDX-License-Identifier: Apache-2.0 */
/* raft_peers.c: see raft_peers.h. */
#include "raft_peers.h"

#include <string.h>

void raft_peers_init(struct raft_peers *p, const struct node_actors *to)
{
    memset(p, 0, sizeof(*p));
    p->to = to;
    (void)raft_peers_at(p, to->peer_count > 0 ? to->peer_count - 1 : 0);
}

void raft_peers_free(struct raft_peers *p)
{
    mem_free(p->heard);
}

struct heard_peer *raft_peers_at(struct raft_peers *p, size_t slot)
{
    ASSERT(slot < PEER_SLOTS_MAX);
    ARRAY_RESERVE(p->heard, p->capacity, slot + 1);
    while (p->count <= slot) {
        p->heard[p->count++] = (struct heard_peer){.heard = false};
    }
    return &p->heard[slot];
}

bool raft_peers_down(struct raft_peers *p, const struct raft_peer_down *down)
{
    if (down->peer_index >= p->count || p->heard[down->peer_index].hello.member_id != down->member_id) {
        return false;
    }
    p->heard[down->peer_index].heard = false;
    return true;
}

/* The slot of the member; SIZE_MAX: it has not been heard. */
static size_t slot_of(const struct raft_peers *p, uint64_t member_id)
{
    size_t found = SIZE_MAX;
    for (size_t i = 0; i < p->count && member_id != 0; i++) {
        /* A seed's connection may lead to a node that has a slot of its own. Prefer the slot that is connected. */
        if (p->heard[i].hello.member_id == member_id &&
            (found == SIZE_MAX || (p->heard[i].heard && !p->heard[found].heard))) {
            found = i;
        }
    }
    return found;
}

const struct peer_hello *raft_peers_hello(const struct raft_peers *p, uint64_t member_id)
{
    size_t at = slot_of(p, member_id);
    return at != SIZE_MAX && p->heard[at].heard ? &p->heard[at].hello : NULL;
}

uint64_t raft_peers_connected_since_us(const struct raft_peers *p, uint64_t member_id)
{
    size_t at = slot_of(p, member_id);
    return at != SIZE_MAX && p->heard[at].heard && p->heard[at].since_us != 0 ? p->heard[at].since_us : UINT64_MAX;
}

struct member_view raft_peers_view_of(const struct raft_peers *p, uint64_t member_id)
{
    for (size_t i = 0; i < p->view.count; i++) {
        if (p->view.members[i].id == member_id) {
            return p->view.members[i];
        }
    }
    return (struct member_view){0};
}

bool raft_peers_is_degraded(const struct raft_peers *p, uint64_t member_id)
{
    return standing_is_aside((enum standing)standings_find(&p->standings, member_id).standing);
}

bool raft_peers_any(const struct raft_peers *p)
{
    bool any = false;
    for (size_t i = 0; i < p->count; i++) {
        any = any || p->heard[i].heard;
    }
    return any;
}

void raft_peers_send(struct raft_peers *p, struct raft_message *message)
{
    raft_peers_send_to(p, p->to->group, message);
}

void raft_peers_send_to(struct raft_peers *p, uint32_t group, struct raft_message *message)
{
    size_t at = slot_of(p, message->to);
    if (at == SIZE_MAX) {
        raft_message_free(message);
        return;
    }
    struct peer_send *send = MSG_NEW(struct peer_send, PEER_SEND, release_peer_send);
    send->group = group;
    send->message = *message;
    memset(message, 0, sizeof(*message));
    bool batched = p->batcher != NULL && send->message.entries == NULL &&
                   (send->message.chunk.size == 0 || send->message.type == RAFT_CHECK);
    ACTOR_SEND(batched ? p->batcher : p->to->peers[at], send);
}
