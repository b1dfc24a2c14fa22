/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_confirm.c: a leader on the sequencer's node *confirms* each request before it asks for revisions.
 *
 * The sequencer may serve a request only if no later sequencer existed when the request began (rule 2 of sequencer.h).
 * A request that is confirmed has proof of that. The sequencer then answers at once, so the leader's one question is
 * never under way for a round trip. There are two kinds of proof:
 *
 *  - The node that passes the request on *vouches* for it: it says which term of group 0 it is in. That is proof if
 *    this is the sequencer's term, and the two nodes are a quorum of group 0. It costs no message.
 *  - Every other request waits for a round of ReadIndex in group 0. Several rounds may be under way.
 *
 * A data group knows the term and the quorums from its node_view, which may be behind group 0. That is safe:
 *  1. Group 0 on node B sends the new view to B's groups before its vote in a later term leaves the node.
 *  2. A later sequencer needs that vote. So a request that begins after it has answered reaches B's group later.
 *  3. An inbox keeps the order of all messages. So the group has the new view before the request.
 * The same holds for the sequencer's own node, and for a change of the voters.
 *
 * The round of a write cannot overlap with its replication. An entry in the log may be committed in any case, and then
 * it would have a smaller revision than a write that had ended before it began.
 */
#include "node/cluster/duties.h"
#include "raft_state.h"

#define COUNTER_BITS 32 /* of a round's number */

void raft_confirm_init(struct raft_actor *a)
{
    /* An answer to an earlier replica of this group must not fit the numbers of this one. */
    struct confirm_rounds *c = &a->revisions.confirm;
    c->asked = c->done = random_next(&a->random_state) >> 1 >> COUNTER_BITS << COUNTER_BITS;
}

uint64_t raft_confirm_vouch(const struct raft_actor *a)
{
    return a->revisions.on ? a->peers.view.term : 0;
}

bool raft_confirm_is_vouched(const struct raft_actor *a, const struct raft_message *m)
{
    const struct node_view *view = &a->peers.view;
    uint64_t from = m != NULL ? m->from : a->own.member_id;
    uint64_t term = m != NULL ? m->sequencer_term : view->term;
    return view->sequences && term != 0 && term == view->term && raft_peers_view_of(&a->peers, from).is_partner;
}

uint64_t raft_confirm_join(struct raft_actor *a, bool is_read)
{
    struct confirm_rounds *c = &a->revisions.confirm;
    ASSERT(a->peers.view.sequences);
    c->reads_wait = c->reads_wait || is_read;
    c->writes_wait = c->writes_wait || !is_read;
    return c->asked + 1;
}

void raft_confirm_done(struct raft_actor *a, uint64_t number)
{
    struct confirm_rounds *c = &a->revisions.confirm;
    if (number > c->done && number <= c->asked) {
        c->done = number;
        c->has_news = true;
    }
}

void raft_confirm_take_view(struct raft_actor *a, const struct node_view *view)
{
    struct confirm_rounds *c = &a->revisions.confirm;
    bool ends = a->peers.view.sequences && (!view->sequences || view->term != a->peers.view.term);
    a->peers.view = *view;
    if (ends) {
        c->done = c->asked;
        c->reads_wait = c->writes_wait = false;
        raft_revisions_admit_unconfirmed(a);
    }
}

/* A busy leader's writes wait for its next turn anyway. So they share a round for up to raft.pace_ms. */
uint64_t raft_confirm_due_us(const struct raft_actor *a)
{
    const struct confirm_rounds *c = &a->revisions.confirm;
    if ((!c->reads_wait && !c->writes_wait) || c->asked - c->done >= CONFIRM_ROUNDS_MAX) {
        return UINT64_MAX;
    }
    bool is_busy = c->asked > c->done || a->revisions.client.writes > 0;
    return is_busy && !c->reads_wait ? c->asked_us + a->config.raft.pace_ms * UINT64_C(1000) : 0;
}

void raft_confirm_flush(struct raft_actor *a, uint64_t now_us)
{
    struct confirm_rounds *c = &a->revisions.confirm;
    if (now_us < raft_confirm_due_us(a)) {
        return;
    }
    c->asked++;
    c->asked_us = now_us;
    c->reads_wait = c->writes_wait = false;
    if (a->duties != NULL) {
        duty_sequencer_confirm(a->duties, GROUP_DEFAULT, c->asked);
        return;
    }
    struct raft_confirm *m = MSG_NEW(struct raft_confirm, RAFT_CONFIRM, NULL);
    m->group = a->to.group;
    m->number = c->asked;
    ACTOR_SEND(a->to.first_raft, m);
}
