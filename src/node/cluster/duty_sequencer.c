/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_sequencer.c: group 0 of a partitioned cluster. If this node leads it, it is the sequencer, which gives out the
 * revisions of all groups. Otherwise it passes the questions of its groups' leaders on to the sequencer.
 *
 * A question that another voter passes on says which term of group 0 that voter is in. If the sequencer and this voter
 * are a quorum, as among three voters, no other node can have become the sequencer before the question was sent. All
 * other questions from other nodes wait for a round of ReadIndex. The groups that this node leads confirm their
 * requests before they ask (consensus/raft_confirm.c), and get their rounds here.
 */
#include "duties_state.h"

#include <stdlib.h>
#include <string.h>

static void pass_on(struct cluster_duties *d, const struct raft_message *m, const struct raft_status *status)
{
    if (status->leader == 0) {
        return; /* the group's leader will ask again */
    }
    struct raft_message question = *m;
    question.to = status->leader;
    question.term = status->current_term;
    question.granted = false;
    question.voting_suspended = status->voting_suspended;
    raft_actor_send(d->replica.actor, &question);
}

void duty_sequencer_ask(struct cluster_duties *d, const struct sequence_question *question, bool confirmed)
{
    sequencer_ask(&d->sequencer, question, confirmed);
}

/* Whether rule 2 of sequencer.h holds for a question already. */
static bool is_confirmed(const struct cluster_duties *d, const struct raft_message *m, const struct raft_status *status)
{
    if (m->from == d->replica.own->member_id) {
        return m->granted;
    }
    return m->term == status->current_term && !m->voting_suspended && !status->voting_suspended &&
           configuration_pair_is_quorum(raft_configuration(d->replica.core), d->replica.own->member_id, m->from);
}

void duty_sequencer_received(struct cluster_duties *d, const struct raft_message *m)
{
    struct raft_status status;
    raft_status(d->replica.core, &status);
    if (m->from == d->replica.own->member_id && status.role != RAFT_LEADER) {
        pass_on(d, m, &status);
        return;
    }
    const struct sequence_question question = {
        .group = (uint32_t)m->group,
        .term = m->group_term,
        .number = m->read_id,
        .member_id = m->from,
        .writes = (uint32_t)m->writes,
    };
    sequencer_ask(&d->sequencer, &question, is_confirmed(d, m, &status));
}

static int compare_group(const void *group, const void *leader)
{
    uint32_t a = *(const uint32_t *)group, b = ((const struct kv_leader *)leader)->group;
    return (a > b) - (a < b);
}

static bool is_unlisted(const struct raft_sequencer_state *state, uint32_t group)
{
    return group != GROUP_DEFAULT &&
           (state->leader_count == 0 ||
            bsearch(&group, state->leaders, state->leader_count, sizeof(state->leaders[0]), compare_group) == NULL);
}

/* Forgets the registered groups that the store no longer lists, because they have ended. Questions of unregistered
 * groups go too, since they may be from groups that ended earlier. A new group repeats its question. */
static void forget_ended(struct sequencer *s, const struct raft_sequencer_state *state)
{
    bool ended = false;
    for (size_t i = 0; i < s->group_count; i++) {
        ended = ended || (s->groups[i].term != 0 && is_unlisted(state, s->groups[i].group));
    }
    for (size_t i = s->group_count; ended && i-- > 0;) {
        if (is_unlisted(state, s->groups[i].group)) {
            sequencer_forget(s, s->groups[i].group);
        }
    }
}

void duty_sequencer_take_state(struct cluster_duties *d, const struct raft_sequencer_state *state)
{
    struct sequencer *s = &d->sequencer;
    sequencer_apply_bound(s, state->bound);
    forget_ended(s, state);
    for (size_t i = 0; i < state->leader_count; i++) {
        sequencer_apply_leader(s, state->leaders[i].group, state->leaders[i].term);
    }
}

/* Takes the message. It is dropped if this node has no replica of the group any more. */
static void send_to_group(struct cluster_duties *d, uint32_t group, struct msg *m)
{
    size_t at = group_links_find(&d->groups, group);
    if (at == SIZE_MAX) {
        msg_free_base(&m);
        return;
    }
    actor_send_base(d->groups.items[at].raft, &m);
}

void duty_sequencer_confirm(struct cluster_duties *d, uint32_t group, uint64_t number)
{
    QUEUE_RESERVE(d->confirmations.items, d->confirmations.first, d->confirmations.count, d->confirmations.capacity);
    d->confirmations.items[d->confirmations.first + d->confirmations.count++] = (struct confirmation){
        .group = group, .number = number, .batch = raft_reads_join_round(d->replica.actor, d->now_us)};
}

void duty_sequencer_round(struct cluster_duties *d, const struct raft_read_answer *answer)
{
    sequencer_round_ends(&d->sequencer, answer->batch, answer->error == OK);
    while (answer->error == OK && d->confirmations.count > 0 &&
           d->confirmations.items[d->confirmations.first].batch <= answer->batch) {
        const struct confirmation done = d->confirmations.items[d->confirmations.first++];
        d->confirmations.count--;
        if (done.group == GROUP_DEFAULT) {
            raft_confirm_done(d->replica.actor, done.number);
            continue;
        }
        struct raft_confirm *m = MSG_NEW(struct raft_confirm, RAFT_CONFIRMED, NULL);
        m->group = done.group;
        m->number = done.number;
        send_to_group(d, done.group, &m->base);
    }
}

/* Starts or stops the sequencer when this node gains or loses the lead of group 0. */
static void follow(struct cluster_duties *d, const struct raft_status *status)
{
    struct sequencer *s = &d->sequencer;
    uint64_t term = status->role == RAFT_LEADER ? status->current_term : 0;
    if (term != s->term && term == 0) {
        sequencer_stop(s);
        d->confirmations.count = 0; /* the groups stop waiting when they get the next node_view */
    } else if (term != s->term) {
        sequencer_lead(s, term);
        d->sequencer_start_index = status->last_log_index; /* the log has an entry of this term */
    }
    if (s->term != 0 && !s->counts && status->term_committed && status->last_applied >= d->sequencer_start_index) {
        sequencer_start(s, d->replica.revisions->applied_revision);
    }
}

/* Appends the new bound, and the registrations of leaders, that the sequencer needs. */
static void append_entries(struct cluster_duties *d, uint64_t now_us)
{
    struct sequencer *s = &d->sequencer;
    struct sequencer_entry entry;
    while (sequencer_wants_entry(s, &entry)) {
        struct command command = {.op = COMMAND_LEADER, .group = entry.group, .term = entry.term};
        if (entry.is_bound) {
            command = (struct command){.op = COMMAND_BOUND, .revision = entry.bound};
        }
        if (raft_proposals_append_own(d->replica.actor, &command, now_us) != OK) {
            return; /* the next flush tries again */
        }
        sequencer_appended(s, &entry);
    }
}

static void send_answer(struct cluster_duties *d, const struct sequence_answer *answer, uint64_t now_us)
{
    if (answer->group == GROUP_DEFAULT) {
        raft_revisions_answer(d->replica.actor, answer, duty_rights_told(d), now_us);
        return;
    }
    struct raft_message reply = {.type = RAFT_SEQUENCE_REPLY,
                                 .from = d->replica.own->member_id,
                                 .to = answer->member_id,
                                 .term = d->sequencer.term,
                                 .read_id = answer->number,
                                 .group = answer->group,
                                 .group_term = answer->term,
                                 .revision = (uint64_t)answer->revision,
                                 .rights_index = duty_rights_told(d),
                                 .others_revision = (uint64_t)answer->others_revision};
    if (answer->member_id != d->replica.own->member_id) {
        raft_peers_send_to(d->replica.peers, answer->group, &reply);
        return;
    }
    struct raft_received *m = MSG_NEW(struct raft_received, RAFT_RECEIVED, release_received);
    m->group = answer->group;
    m->message = reply;
    send_to_group(d, answer->group, &m->base);
}

void duty_sequencer_flush(struct cluster_duties *d, uint64_t now_us)
{
    struct sequencer *s = &d->sequencer;
    struct sequence_answer answer;
    struct raft_status status;
    raft_status(d->replica.core, &status);
    follow(d, &status);
    append_entries(d, now_us);
    if (sequencer_needs_round(s)) {
        sequencer_round_begins(s, raft_reads_join_round(d->replica.actor, now_us));
    }
    while (sequencer_take_answer(s, &answer)) {
        send_answer(d, &answer, now_us);
    }
}
