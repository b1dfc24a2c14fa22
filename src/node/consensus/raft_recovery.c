/* SPDX-License-Identifier: Apache-2.0 */
/* raft_recovery.c: carries out the orders of a recovery for this replica (recovery_plan.h). */
#include "raft_state.h"

#include "text.h"

static void survey(struct raft_actor *a, struct recovery_call *m)
{
    struct replica_report *r = &m->report;
    struct raft_status status;
    raft_status(a->core, &status);
    r->is_leader = status.role == RAFT_LEADER;
    r->may_vote = !status.voting_suspended;
    r->has_table = !status.lacks_table;
    r->term = status.current_term;
    r->last_index = status.last_log_index;
    r->last_term = raft_term_at(a->core, status.last_log_index);
    r->commit_index = status.commit_index;
    r->commit_term = raft_term_at(a->core, status.commit_index);
    r->configuration = *raft_configuration(a->core);
    if (!r->has_table || r->configuration.count == 0) {
        recovery_call_answer(&a->to, m, REPORT_FOUND);
        return;
    }
    m->is_leaderless = status.leader == 0;
    m->tail = m->is_leaderless ? raft_unapplied(a->core) : NULL;
    m->tail_after = m->tail != NULL ? m->tail->items[0].index - 1 : status.last_log_index;
    m->base.kind = APPLY_RECOVERY_ORDER;
    ACTOR_SEND(a->to.apply, m);
}

/* ---- going on alone ---------------------------------------------------------------------------------- */

static bool is_given_up(const struct raft_actor *a, const struct recovery_order *order, const struct member *m)
{
    bool is_gone = m->leaving || (a->duties == NULL && configuration_find(&a->peers.configuration, m->id) < 0);
    for (size_t i = 0; i < order->gone_count; i++) {
        is_gone = is_gone || order->gone[i] == m->id;
    }
    return is_gone && m->id != a->own.member_id;
}

/* The other survivors stay as learners, and get their votes back as soon as they have caught up. */
static void make_only_voter(const struct raft_actor *a, const struct recovery_order *order, struct configuration *c)
{
    for (size_t i = c->count; i-- > 0;) {
        struct member *m = &c->members[i];
        if (is_given_up(a, order, m)) {
            if (a->duties != NULL) {
                configuration_add_removed(c, m->id);
            }
            configuration_drop(c, i);
            continue;
        }
        m->voter_incoming = m->voter_outgoing = m->id == a->own.member_id;
        m->draining = m->draining && !m->voter_incoming;
        m->leaving = false;
    }
    if (configuration_find(c, a->own.member_id) < 0) { /* a data group was about to go on without this replica */
        const struct configuration *cluster = &a->peers.configuration;
        int own = configuration_find(cluster, a->own.member_id);
        ASSERT(own >= 0 && c->count < MEMBERS_MAX);
        struct member *m = &c->members[c->count++];
        *m = (struct member){.id = a->own.member_id, .voter_incoming = true, .voter_outgoing = true};
        text_copy(m->name, sizeof(m->name), cluster->members[own].name);
    }
    c->policy.paused = false;
    c->feature_level = MAX(c->feature_level, FEATURE_LEVEL_0_6);
}

static struct bytes step_command(struct recovery_step step)
{
    struct buffer encoded = {0};
    recovery_step_encode(&step, &encoded);
    const struct command command = {.op = COMMAND_RECOVERY, .second = view_of(encoded.data, encoded.size)};
    struct bytes out = command_bytes(&command);
    buffer_free(&encoded);
    return out;
}

/*
 * The commands that follow the new configuration. Group 0 also jumps over all revisions that the lost members may have
 * given out. Without partitions there is nothing to reconcile, so it opens at once. With them, it refuses that step.
 */
static struct entries *first_commands(const struct recovery_order *order)
{
    struct buffer clock = {0};
    if (order->group == GROUP_DEFAULT) {
        buffer_u64(&clock, (uint64_t)order->now_ms);
    }
    const int64_t first = order->jump_revision + 1;
    struct bytes open = step_command((struct recovery_step){.kind = RECOVERY_OPEN});
    struct bytes commands[] = {
        step_command((struct recovery_step){.kind = RECOVERY_FORCED,
                                            .revision = order->certain,
                                            .flag = order->lacks_ledger,
                                            .data = view_of(clock.data, clock.size)}),
        command_bytes(&(struct command){.op = COMMAND_BOUND, .revision = first}),
        command_bytes(&(struct command){.op = COMMAND_AT, .revision = first, .inner = bytes_view(&open)}),
    };
    struct entries *block =
        entries_create(ARRAY_COUNT(commands), commands[0].size + commands[1].size + commands[2].size);
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++) {
        if (i == 0 || order->group == GROUP_DEFAULT) {
            entries_add(block,
                        &(struct entry){.index = i + 1, .type = ENTRY_COMMAND, .data = bytes_view(&commands[i])});
        }
        bytes_free(&commands[i]);
    }
    bytes_free(&open);
    buffer_free(&clock);
    return block;
}

static enum report_finding force(struct raft_actor *a, const struct recovery_order *order)
{
    if (configuration_find(&a->peers.configuration, a->own.member_id) < 0 || raft_configuration(a->core)->count == 0 ||
        a->ends) {
        return REPORT_UNSURE;
    }
    struct configuration *alone = mem_dup(raft_configuration(a->core), sizeof(*alone));
    struct entries *commands = first_commands(order);
    make_only_voter(a, order, alone);
    struct raft_event event = {.type = RAFT_EVENT_FORCE, .now_us = a->now_us};
    event.force.configuration = alone;
    event.force.commands = commands;
    event.force.term = order->term;
    event.force.last_index = order->last_index;
    event.force.last_term = order->last_term;
    raft_actor_step(a, &event);
    if (event.force.error == OK) {
        log_event(LOG_WARNING, "recovery makes this replica the only voter", "%slast_index=%" PRIu64 " term=%" PRIu64,
                  a->label, order->last_index, order->term);
    }
    entries_free(&commands);
    mem_free(alone);
    return event.force.error == OK ? REPORT_FOUND : REPORT_UNSURE;
}

void raft_recovery_obey(struct raft_actor *a, struct recovery_call *m)
{
    ASSERT(m->order.group == a->to.group && m->order.kind != ORDER_REMOVE);
    if (m->order.kind == ORDER_SURVEY) {
        survey(a, m);
    } else {
        recovery_call_answer(&a->to, m, force(a, &m->order));
    }
}
