/* SPDX-License-Identifier: Apache-2.0 */
/*
 * change.c: how the members of a cluster change. A request names the complete list of members as it shall be. This file
 * turns it into the CONFIG entries that lead there. Raft §6 (joint consensus), Thesis §4.
 *
 * If the voters stay the same, one plain entry is enough. It can add and remove learners, and change names, addresses
 * and settings. If the voters differ, the leader first appends a joint entry C_old,new. While that is in force, every
 * decision needs a majority of the old voters and a majority of the new ones. When it is committed, this leader or the
 * next one appends C_new. So any set of voters can follow any other in one operation (trap 40), and two disjoint
 * majorities never exist.
 *
 * There is one change at a time. A request is refused while the newest CONFIG entry is joint or not committed (trap
 * 39), and until the leader has committed an entry of its own term. Without either rule a cluster can lose committed
 * entries, by a schedule published on the raft-dev list in 2015 (trap 37).
 *
 * Difference from the paper: in Thesis §4.2.1 the leader waits before the change until a new server has the log. Here a
 * new server starts as a learner. The caller decides when to promote it, by its rounds (struct raft_progress), and the
 * core does not check.
 *
 * Invariants
 *  1. A leader's next configuration has the same voters as the one before it, or is joint with those as its outgoing
 *     half, or is the result of a committed joint one.
 *  2. A removed id is not accepted again as long as the configuration remembers it (trap 42).
 */
#include "raft_internal.h"

static bool text_ends(const char *text, size_t size)
{
    return memchr(text, 0, size) != NULL;
}

static enum err check_member(const struct configuration *current, const struct configuration *target, size_t at)
{
    const struct member *m = &target->members[at];
    if (m->id == 0 || m->name[0] == 0 || !text_ends(m->name, sizeof(m->name)) || !text_ends(m->peer, sizeof(m->peer)) ||
        !text_ends(m->client, sizeof(m->client)) || !text_ends(m->zone, sizeof(m->zone))) {
        return ERR_INVALID;
    }
    if (configuration_was_removed(current, m->id)) {
        return ERR_ID_REUSED;
    }
    for (size_t i = 0; i < at; i++) {
        if (target->members[i].id == m->id) {
            return ERR_INVALID;
        }
        if (strcmp(target->members[i].name, m->name) == 0) {
            return ERR_IDENTITY;
        }
    }
    return OK;
}

static enum err check_target(const struct configuration *current, const struct configuration *target)
{
    if (target->count == 0 || target->count > MEMBERS_MAX || target->declared_count > DECLARED_MAX) {
        return ERR_INVALID;
    }
    bool has_voter = false;
    for (size_t i = 0; i < target->count; i++) {
        enum err error = check_member(current, target, i);
        if (error != OK) {
            return error;
        }
        has_voter = has_voter || target->members[i].voter_incoming;
    }
    return has_voter ? OK : ERR_INVALID;
}

static bool voters_differ(const struct configuration *current, const struct configuration *target)
{
    for (size_t i = 0; i < target->count; i++) {
        const struct member *m = &target->members[i];
        if (m->voter_incoming != configuration_is_voter(current, m->id)) {
            return true;
        }
    }
    for (size_t i = 0; i < current->count; i++) {
        const struct member *m = &current->members[i];
        if (m->voter_incoming && configuration_find(target, m->id) < 0) {
            return true;
        }
    }
    return false;
}

/* Every receiver of the entry must be able to read it, and so must this node at its next start. An entry that no node
 * can read would stop the log for good. */
static bool is_readable(const struct configuration *c)
{
    struct configuration *again = mem_alloc(sizeof(*again));
    struct buffer encoded = {0};
    configuration_encode(c, &encoded);
    bool readable = configuration_decode(view_of(encoded.data, encoded.size), again) == OK;
    buffer_free(&encoded);
    mem_free(again);
    return readable;
}

enum err change_first(const struct configuration *current, const struct configuration *target,
                      struct configuration *out)
{
    ASSERT(!configuration_is_joint(current));
    enum err error = check_target(current, target);
    if (error != OK) {
        return error;
    }
    bool joint = voters_differ(current, target);
    struct configuration *next = mem_dup(current, sizeof(*current));
    memcpy(next->members, target->members, sizeof(next->members));
    next->count = target->count;
    next->policy = target->policy;
    memcpy(next->declared, target->declared, sizeof(next->declared));
    next->declared_count = target->declared_count;
    /* a target that was built from nothing has level 0: keep the agreed one */
    if (target->feature_level > next->feature_level) {
        next->feature_level = target->feature_level;
    }
    for (size_t i = 0; i < next->count; i++) {
        struct member *m = &next->members[i];
        m->voter_outgoing = joint ? configuration_is_voter(current, m->id) : m->voter_incoming;
        m->leaving = false;
    }
    for (size_t i = 0; i < current->count && error == OK; i++) {
        const struct member *m = &current->members[i];
        if (configuration_find(target, m->id) >= 0) {
            continue;
        }
        if (!m->voter_incoming) {
            configuration_add_removed(next, m->id);
        } else if (next->count >= configuration_members_max(next)) {
            error = ERR_TOO_LARGE;
        } else {
            struct member *leaving = &next->members[next->count++];
            *leaving = *m;
            leaving->voter_incoming = false;
            leaving->leaving = true;
        }
    }
    if (error == OK && !is_readable(next)) {
        error = ERR_INVALID;
    }
    if (error == OK) {
        *out = *next;
    }
    mem_free(next);
    return error;
}

void change_second(const struct configuration *joint, struct configuration *out)
{
    struct configuration *next = mem_dup(joint, sizeof(*joint));
    memset(next->members, 0, sizeof(next->members));
    next->count = 0;
    for (size_t i = 0; i < joint->count; i++) {
        const struct member *m = &joint->members[i];
        if (m->leaving) {
            configuration_add_removed(next, m->id);
            continue;
        }
        struct member *stays = &next->members[next->count++];
        *stays = *m;
        stays->voter_outgoing = m->voter_incoming;
    }
    *out = *next;
    mem_free(next);
}

static bool are_equal(const struct configuration *a, const struct configuration *b)
{
    struct buffer left = {0};
    struct buffer right = {0};
    configuration_encode(a, &left);
    configuration_encode(b, &right);
    bool equal = view_equal(view_of(left.data, left.size), view_of(right.data, right.size));
    buffer_free(&left);
    buffer_free(&right);
    return equal;
}

static enum err may_change(const struct raft *r, uint64_t expected_index)
{
    if (r->role != RAFT_LEADER) {
        return r->leader == 0 ? ERR_NO_LEADER : ERR_NOT_LEADER;
    }
    if (r->transfer_target != 0) {
        return ERR_LEADER_CHANGED;
    }
    bool settled = membership_current_index(r) <= r->commit_index;
    if (r->commit_index < r->term_first_index || !settled || configuration_is_joint(membership_current(r))) {
        return ERR_CHANGE_PENDING;
    }
    if (expected_index != 0 && expected_index != membership_current_index(r)) {
        return ERR_CHANGED_SINCE;
    }
    return OK;
}

static void propose(struct raft *r, struct configuration *next)
{
    ASSERT(r->role == RAFT_LEADER);
    next->removed_count = r->data_group ? 0 : next->removed_count;
    membership_propose(r, next);
}

void change_request(struct raft *r, struct raft_event *event)
{
    enum err error = may_change(r, event->change.expected_index);
    struct configuration *next = mem_alloc(sizeof(*next));
    if (error == OK) {
        error = change_first(membership_current(r), event->change.target, next);
    }
    if (error == OK && event->change.may_return) {
        memcpy(next->removed, membership_current(r)->removed, sizeof(next->removed));
        next->removed_count = membership_current(r)->removed_count;
    }
    if (error == OK && !are_equal(membership_current(r), next)) {
        propose(r, next);
    }
    if (error == OK) {
        event->change.index = membership_current_index(r);
    }
    event->change.error = error;
    mem_free(next);
}

void change_flush(struct raft *r)
{
    ASSERT(r->role == RAFT_LEADER);
    /* During a transfer the log must not grow. The next leader appends C_new. */
    if (membership_current_index(r) > r->commit_index || r->transfer_target != 0 ||
        !configuration_is_joint(membership_current(r))) {
        return;
    }
    struct configuration *next = mem_alloc(sizeof(*next));
    change_second(membership_current(r), next);
    propose(r, next);
    mem_free(next);
}

void change_force(struct raft *r, struct raft_event *event)
{
    const struct configuration *alone = event->force.configuration;
    ASSERT(configuration_pair_is_quorum(alone, r->id, r->id) && is_readable(alone));
    bool is_same_log =
        r->log.last_index == event->force.last_index && raft_log_last_term(&r->log) == event->force.last_term;
    bool is_usable = !r->lacks_table && !raft_log_reset_pending(&r->log) && r->last_applied <= r->log.last_index;
    if (!is_same_log || !is_usable || event->force.term <= r->current_term) {
        event->force.error = ERR_CHANGED_SINCE;
        return;
    }
    election_become_follower(r, event->force.term, 0);
    r->voting_suspended = false; /* what this log has lost is given up with the other members */
    membership_propose(r, alone);
    for (size_t i = 0; i < event->force.commands->count; i++) {
        const struct entry e = {.index = r->log.last_index + 1,
                                .term = r->current_term,
                                .type = ENTRY_COMMAND,
                                .data = event->force.commands->items[i].data};
        raft_log_append(&r->log, &e);
    }
    event->force.error = OK;
}

bool change_leader_is_out(const struct raft *r)
{
    return membership_current_index(r) <= r->commit_index && !configuration_is_voter(membership_current(r), r->id);
}
