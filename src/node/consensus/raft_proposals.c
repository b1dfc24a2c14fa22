/* SPDX-License-Identifier: Apache-2.0 */
/* raft_proposals.c: brings the commands of this node's clients to the leader, and appends those that other nodes
 * forward if this node leads. Keeps invariants 1 to 3 of raft_actor.c. */
#include "raft_state.h"

/* Whether a command that needs this feature level may be appended or forwarded. ERR_NOT_AGREED: some member does not
 * understand it, and an old leader would drop it without an answer. ERR_NO_LEADER: no leader is known that could
 * decide. */
static enum err may_use(struct raft_actor *a, unsigned level, uint64_t now_us)
{
    if (level == 0) {
        return OK;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    if (status.role == RAFT_LEADER) {
        return raft_features_raise(a, level, now_us);
    }
    /* Every later leader has what is committed. A level that is only in this node's log may be rolled back. */
    if (level <= status.feature_level) {
        return OK;
    }
    if (status.leader == 0) {
        return ERR_NO_LEADER;
    }
    return raft_features_leader_reads(a, &status, level) ? OK : ERR_NOT_AGREED;
}

static unsigned level_of(const struct entries *block)
{
    unsigned level = 0;
    for (size_t i = 0; i < block->count; i++) {
        unsigned needed = command_feature_level(block->items[i].data);
        level = MAX(needed, level);
    }
    return level;
}

void raft_proposals_hold(struct raft_actor *a, struct raft_propose *propose)
{
    if (a->seen.removed) {
        raft_actor_refuse(a, propose->request_id, ERR_REMOVED);
        MSG_FREE(propose);
        return;
    }
    raft_revisions_wrap(a, propose);
    enum err error = may_use(a, command_feature_level(bytes_view(&propose->command)), a->now_us);
    if (error != OK) {
        raft_actor_refuse(a, propose->request_id, error);
        MSG_FREE(propose);
        return;
    }
    struct proposal_queue *to = propose->only_if_leader ? &a->leader_only : &a->proposals;
    if (!proposal_queue_push(to, &propose, a->config.raft.uncommitted_bytes_max)) {
        a->proposals_failed++;
        raft_actor_refuse(a, propose->request_id, ERR_OVERLOAD);
        MSG_FREE(propose);
    }
}

static void note_proposed(struct raft_actor *a, uint64_t term, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        request_barrier_proposed(&a->barrier, term, proposal_queue_at(&a->proposals, i)->request_id);
    }
}

enum err raft_proposals_append(struct raft_actor *a, struct entries **block, uint64_t now_us)
{
    uint64_t stamp_us = raft_stamp_us(a->core, now_us);
    enum err error = raft_renewals_append(a, stamp_us, now_us);
    if (error != OK) {
        return error;
    }
    for (size_t i = 0; i < (*block)->count; i++) {
        command_stamp(entries_data(*block, i), (*block)->items[i].data.size, stamp_us);
    }
    struct raft_event event = {.type = RAFT_EVENT_PROPOSE, .now_us = now_us};
    event.propose.commands = *block;
    event.propose.offered = block;
    raft_actor_step(a, &event);
    return event.propose.error;
}

/* Append the block to this leader's log. In a partitioned cluster it first waits for revisions. If the block moves,
 * *block is NULL.
 * forward: the message that brought it; NULL: it is of this node. */
static enum err append(struct raft_actor *a, struct entries **block, const struct raft_message *forward,
                       uint64_t now_us)
{
    a->throttle.unpaid_bytes += (*block)->bytes;
    if (raft_revisions_wanted(*block)) {
        return raft_revisions_hold(a, block, forward);
    }
    return raft_proposals_append(a, block, now_us);
}

enum err raft_proposals_append_own(struct raft_actor *a, const struct command *command, uint64_t now_us)
{
    struct bytes data = {.size = command_size(command)};
    data.data = mem_alloc(data.size);
    command_encode(command, data.data);
    enum err error = may_use(a, command_feature_level(bytes_view(&data)), now_us);
    if (error == OK) {
        const struct entry e = {.index = 1, .type = ENTRY_COMMAND, .data = bytes_view(&data)};
        struct entries *block = entries_create(1, data.size);
        entries_add(block, &e);
        error = raft_proposals_append(a, &block, now_us);
        entries_free(&block);
    }
    bytes_free(&data);
    return error;
}

/* Commands that apply proposed for the leader, such as the end of a lease. Apply proposes them again when they are
 * still due, so a refused one is not lost. */
void raft_proposals_flush_leader_only(struct raft_actor *a, uint64_t now_us)
{
    while (a->leader_only.count > 0) {
        struct raft_status status;
        size_t count = a->leader_only.count;
        raft_status(a->core, &status);
        if (status.role == RAFT_LEADER) {
            struct entries *block = proposal_queue_block(&a->leader_only, a->own.boot_id, &count);
            if (append(a, &block, NULL, now_us) != OK) {
                count = a->leader_only.count;
            }
            entries_free(&block);
        }
        proposal_queue_remove(&a->leader_only, count);
    }
}

uint64_t raft_proposals_wait_us(const struct raft_actor *a, uint64_t term)
{
    return a->moving_term == term ? a->moving_until_us : 0;
}

/* Refuses this many proposals at the front of the queue. The caller removes them. */
static void refuse_first(struct raft_actor *a, size_t count, enum err error)
{
    for (size_t i = 0; i < count; i++) {
        a->proposals_failed++;
        raft_actor_refuse(a, proposal_queue_at(&a->proposals, i)->request_id, error);
    }
}

void raft_proposals_flush(struct raft_actor *a, uint64_t now_us)
{
    if (a->proposals.count == 0) {
        return;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    bool leads = status.role == RAFT_LEADER;
    if (status.transfer_target != 0) {
        return; /* wait until another member leads, or this node accepts proposals again */
    }
    if (!leads && (raft_peers_hello(&a->peers, status.leader) == NULL || a->refused_term == status.current_term ||
                   raft_proposals_wait_us(a, status.current_term) > now_us)) {
        return;
    }
    proposal_queue_expire(&a->proposals, now_us);
    while (a->proposals.count > 0) {
        size_t count = 0;
        struct entries *block = proposal_queue_block(&a->proposals, a->own.boot_id, &count);
        /* The level was allowed when the commands came. If that has changed, their clients ask again. */
        if (may_use(a, level_of(block), now_us) != OK) {
            refuse_first(a, count, ERR_LEADER_CHANGED);
            entries_free(&block);
        } else if (leads) {
            enum err error = append(a, &block, NULL, now_us);
            if (error == OK) {
                note_proposed(a, status.current_term, count);
            } else {
                refuse_first(a, count, error);
            }
            entries_free(&block);
        } else {
            note_proposed(a, status.current_term, count);
            struct raft_message forward = {.type = RAFT_FORWARD,
                                           .from = a->own.member_id,
                                           .to = status.leader,
                                           .term = status.current_term,
                                           .sequencer_term = raft_confirm_vouch(a),
                                           .entries = block};
            raft_actor_send(a, &forward);
        }
        proposal_queue_remove(&a->proposals, count);
    }
}

void raft_proposals_give_back(struct raft_actor *a, uint64_t to, uint64_t term, struct entries **block,
                              enum err refusal)
{
    struct raft_message refused = {.type = RAFT_FORWARD_REFUSED,
                                   .from = a->own.member_id,
                                   .to = to,
                                   .term = term,
                                   .refusal = refusal,
                                   .entries = *block};
    *block = NULL;
    raft_actor_send(a, &refused);
}

void raft_proposals_add(struct entries *block, const struct entry *e)
{
    struct entry next = *e;
    next.index = block->count + 1;
    next.term = 0;
    entries_add(block, &next);
}

/* Whether the block is numbered as by raft_proposals_add. */
static bool is_proposal(const struct entries *block)
{
    return block->first_index == 1 && block->items[block->count - 1].term == 0;
}

/* Returns a block for the commands of `all`, which has the first `count` of them already. */
static struct entries *begin_copy(const struct entries *all, size_t count)
{
    struct entries *block = entries_create(all->count, all->bytes);
    for (size_t i = 0; i < count; i++) {
        raft_proposals_add(block, &all->items[i]);
    }
    return block;
}

/* Another node forwarded commands. Append them if this node leads in the term in which they were sent. */
void raft_proposals_forward(struct raft_actor *a, struct raft_message *message, uint64_t now_us)
{
    struct entries *all = message->entries;
    if (all == NULL || all->count == 0) {
        return;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    bool leads = status.role == RAFT_LEADER && status.current_term == message->term;
    struct entries *fresh = is_proposal(all) ? NULL : begin_copy(all, 0); /* NULL: all of them, so far */
    struct entries *newer = NULL;                                         /* commands that may not be used now */
    enum err newer_refusal = ERR_NOT_AGREED;
    for (size_t i = 0; i < all->count; i++) {
        const struct entry *e = &all->items[i];
        /* A command that this version cannot read must not enter the log, because no node of this version could apply
         * it. */
        bool readable = e->data.size > 0 && e->data.data[0] <= COMMAND_FORMAT;
        bool is_new = e->type == ENTRY_COMMAND && readable && request_filter_take(&a->filter, e->origin, e->request_id);
        enum err use = is_new && leads ? may_use(a, command_feature_level(e->data), now_us) : OK;
        if (!is_new || use != OK) {
            fresh = fresh != NULL ? fresh : begin_copy(all, i);
        } else if (fresh != NULL) {
            raft_proposals_add(fresh, e);
        }
        if (use != OK) {
            newer_refusal = use;
            newer = newer != NULL ? newer : begin_copy(all, 0);
            raft_proposals_add(newer, e);
        }
    }
    if (fresh == NULL) {
        fresh = all;
        message->entries = NULL;
    }
    if (newer != NULL) {
        raft_proposals_give_back(a, message->from, message->term, &newer, newer_refusal);
    }
    if (fresh->count > 0) {
        enum err error = leads ? append(a, &fresh, message, now_us) : ERR_NOT_LEADER;
        if (error != OK) {
            raft_proposals_give_back(a, message->from, message->term, &fresh, error);
        }
    }
    entries_free(&fresh);
}

/* The error that the client gets for a command that the leader gave back. */
static enum err refusal_of(enum err refusal)
{
    return refusal == ERR_OVERLOAD || refusal == ERR_NOT_AGREED || refusal == ERR_RIGHTS_CHANGED ? refusal
                                                                                                 : ERR_LEADER_CHANGED;
}

void raft_proposals_refused(struct raft_actor *a, const struct raft_message *message, uint64_t now_us)
{
    if (message->entries == NULL) {
        return;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    bool of_the_leader = message->from == status.leader && message->term == status.current_term;
    if (message->refusal == ERR_NOT_LEADER && of_the_leader) {
        /* A node that no longer leads in a term never leads in it again. A refusal from an earlier term says nothing
         * about a leader that has been elected again since. */
        a->refused_term = message->term;
    }
    if (message->refusal == ERR_LEADER_CHANGED && of_the_leader) {
        /* The leader is handing over. Usually the next leader is known in a moment, with a higher term. If the transfer
         * fails, this leader continues without announcing it. It would refuse again if asked at once, so wait. */
        a->moving_term = message->term;
        a->moving_until_us = now_us + (uint64_t)a->config.raft.heartbeat_ms * 1000;
    }
    for (size_t i = 0; i < message->entries->count; i++) {
        const struct entry *e = &message->entries->items[i];
        if (e->origin == a->own.boot_id) {
            a->proposals_failed += message->refusal != ERR_RIGHTS_CHANGED;
            raft_actor_refuse(a, e->request_id, refusal_of(message->refusal));
        }
    }
}
