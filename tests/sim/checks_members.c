/* SPDX-License-Identifier: Apache-2.0 */
/* checks_members.c: see checks_members.h. */
#include "checks_members.h"

#include "checkers.h"

#include <string.h>

/* ---- values ------------------------------------------------------------------------------------------- */

static void voters_of(const struct configuration *c, uint64_t index, uint64_t term, struct checks_voters *out)
{
    *out = (struct checks_voters){.index = index, .term = term};
    for (size_t i = 0; i < c->count; i++) {
        const struct member *m = &c->members[i];
        if (m->voter_incoming || m->voter_outgoing) {
            out->items[out->count++] =
                (struct checks_voter){.id = m->id, .in = m->voter_incoming, .out = m->voter_outgoing};
        }
    }
}

bool checks_voters_joint(const struct checks_voters *v)
{
    for (size_t i = 0; i < v->count; i++) {
        if (v->items[i].in != v->items[i].out) {
            return true;
        }
    }
    return false;
}

static const struct checks_voter *voter_of(const struct checks_voters *v, uint64_t id)
{
    for (size_t i = 0; i < v->count; i++) {
        if (v->items[i].id == id) {
            return &v->items[i];
        }
    }
    return NULL;
}

bool checks_voters_have(const struct checks_voters *v, uint64_t id)
{
    return voter_of(v, id) != NULL;
}

void checks_configs_cut(struct checks_configs *c, uint64_t from)
{
    while (c->count > 0 && c->indexes[c->count - 1] >= from) {
        c->count--;
    }
}

void checks_configs_add(struct checks_configs *c, uint64_t index)
{
    ARRAY_RESERVE(c->indexes, c->capacity, c->count + 1);
    c->indexes[c->count++] = index;
}

void checks_configs_base(struct checks_configs *c, uint64_t index)
{
    size_t gone = 0;
    while (gone < c->count && c->indexes[gone] <= index) {
        gone++;
    }
    c->count -= gone;
    if (c->count > 0) {
        memmove(c->indexes, c->indexes + gone, c->count * sizeof(c->indexes[0]));
    }
    c->base = index;
}

/* ---- majorities ---------------------------------------------------------------------------------------- */

static bool log_holds(const struct checks_log *log, uint64_t index, uint64_t term)
{
    return index <= log->count && log->terms[index - 1] == term;
}

/* Has this member acknowledged the entry? A node that once started with a damaged log may have acknowledged any
 * entry and lost it since. A member whose disk is lost acknowledged the entries that the disk had then. */
static bool holds(const struct checks *c, uint64_t id, uint64_t index, uint64_t term)
{
    for (size_t i = 0; i < c->node_count; i++) {
        const struct checks_node *n = &c->nodes[i];
        if (n->member_id == id) {
            return n->damaged_ever || log_holds(&n->durable, index, term);
        }
    }
    for (size_t i = 0; i < c->grave_count; i++) {
        if (c->graves[i].member_id == id) {
            return c->graves[i].damaged_ever || log_holds(&c->graves[i].durable, index, term);
        }
    }
    return false;
}

static bool quorum_holds(const struct checks *c, const struct checks_voters *v, uint64_t index, uint64_t term)
{
    size_t in = 0, in_yes = 0, out = 0, out_yes = 0;
    for (size_t i = 0; i < v->count; i++) {
        bool yes = holds(c, v->items[i].id, index, term);
        in += v->items[i].in;
        in_yes += v->items[i].in && yes;
        out += v->items[i].out;
        out_yes += v->items[i].out && yes;
    }
    return 2 * in_yes > in && 2 * out_yes > out;
}

static uint64_t term_in(const struct checks_log *log, uint64_t index)
{
    return index == 0 || index > log->count ? 0 : log->terms[index - 1];
}

static void check_committed(struct checks *c, size_t node, const struct checks_voters *v,
                            const struct checks_voters *or_else, uint64_t index, uint64_t term)
{
    if (!quorum_holds(c, v, index, term) && !quorum_holds(c, or_else, index, term)) {
        checks_fail(c, node, RULE_MAJORITY_HAS_ENTRY,
                    "commits entry %" PRIu64 " of term %" PRIu64
                    ", which is not durable on a majority of the voters of configuration %" PRIu64 "%s",
                    index, term, v->index, checks_voters_joint(v) ? " (joint)" : "");
    }
}

/*
 * RULE_MAJORITY_HAS_ENTRY. Called when a commit index is greater than that of any leader before. In one batch a leader
 * may commit a joint configuration and append the next one. Entries up to the joint configuration then need its
 * majorities, and later entries those of either.
 */
static void check_commit(struct checks *c, size_t node, const struct raft_status *s, const struct checks_voters *before,
                         const struct checks_voters *now)
{
    const struct checks_node *n = &c->nodes[node];
    uint64_t index = s->commit_index;
    uint64_t term = term_in(&n->told, index);
    term = term == 0 ? s->current_term : term;
    /* A follower may commit before its leader (early_commit.c), also if it has lost the configuration with its table.
     * Its log then has no configuration, so the leader's is the one that was applied last. The same holds if its log
     * has a configuration that the leader appended after the offer. */
    struct checks_voters settled;
    if (now->count == 0 || (s->role != RAFT_LEADER && before->index > index && now->index > index)) {
        voters_of(&c->settled, c->settled_index, 0, &settled);
        before = now = &settled;
    }
    if (!n->seen_any || before->index == 0) {
        before = now;
    }
    bool left_joint = now->index > before->index && checks_voters_joint(before);
    if (left_joint && before->index > c->commit_greatest) {
        uint64_t joint_term = term_in(&n->told, before->index);
        joint_term = joint_term == 0 ? s->current_term : joint_term; /* not handed to its disk yet */
        check_committed(c, node, before, before, before->index, joint_term);
    }
    check_committed(c, node, before, now, index, term);
    c->commit_greatest = index;
}

/* ---- what follows what ------------------------------------------------------------------------------------ */

static bool follows(const struct checks_voters *before, const struct checks_voters *now)
{
    bool was_joint = checks_voters_joint(before);
    bool is_joint = checks_voters_joint(now);
    for (size_t i = 0; i < before->count; i++) {
        const struct checks_voter *next = voter_of(now, before->items[i].id);
        bool voted = was_joint ? before->items[i].in : true;
        bool votes = next != NULL && (is_joint ? next->out : next->in);
        if (voted != votes) {
            return false;
        }
    }
    for (size_t i = 0; i < now->count; i++) {
        if ((!is_joint || now->items[i].out) && voter_of(before, now->items[i].id) == NULL) {
            return false;
        }
    }
    return !(was_joint && is_joint);
}

/* RULE_CONFIGURATION_FOLLOWS */
static void check_step(struct checks *c, size_t node, const struct raft_status *s, const struct checks_voters *before,
                       const struct checks_voters *now)
{
    if (before->index > s->commit_index) {
        checks_fail(c, node, RULE_CONFIGURATION_FOLLOWS,
                    "appends configuration %" PRIu64 " while configuration %" PRIu64 " is not committed", now->index,
                    before->index);
    } else if (!s->term_committed) {
        checks_fail(c, node, RULE_CONFIGURATION_FOLLOWS,
                    "appends configuration %" PRIu64 " before an entry of its own term %" PRIu64 " is committed",
                    now->index, s->current_term);
    } else if (!follows(before, now)) {
        checks_fail(c, node, RULE_CONFIGURATION_FOLLOWS,
                    "configuration %" PRIu64 " may not follow configuration %" PRIu64, now->index, before->index);
    }
}

/* RULE_CONFIGURATION_NEWEST. Checked only when the log actor has the whole log, because then it is known here. */
static void check_in_force(struct checks *c, size_t node, const struct raft_status *s)
{
    const struct checks_node *n = &c->nodes[node];
    const struct checks_configs *k = &n->configs;
    if (s->last_log_index != n->told.count) {
        return;
    }
    bool right = k->count > 0 ? s->configuration_index == k->indexes[k->count - 1] : s->configuration_index <= k->base;
    /* A snapshot within the log does not change its end, and the log actor hears of it only at the next flush. */
    uint64_t newest = k->count > 0 ? k->indexes[k->count - 1] : k->base;
    bool of_snapshot = s->configuration_index == s->last_applied && s->configuration_index + 1 == s->first_log_index;
    if (!right && !(of_snapshot && s->configuration_index > newest)) {
        checks_fail(c, node, RULE_CONFIGURATION_NEWEST,
                    "configuration %" PRIu64 " is in force, the newest in its log is %" PRIu64, s->configuration_index,
                    newest);
    }
}

/* ---- for checkers.c --------------------------------------------------------------------------------------- */

void checks_members_durable(struct checks *c, size_t node, uint64_t cluster_id)
{
    if (c->cluster_id == 0) {
        c->cluster_id = cluster_id;
    } else if (c->cluster_id != cluster_id) {
        checks_fail(c, node, RULE_ONE_CLUSTER,
                    "its disk has a configuration of cluster %016" PRIx64
                    ", another disk has one of cluster %016" PRIx64,
                    cluster_id, c->cluster_id);
    }
}

void checks_members_committed(struct checks *c, size_t node, const struct entry *e)
{
    if (e->type != ENTRY_CONFIG) {
        return;
    }
    struct configuration *next = mem_alloc(sizeof(*next));
    if (configuration_decode(e->data, next) != OK) {
        checks_fail(c, node, RULE_ONE_CLUSTER, "committed configuration %" PRIu64 " cannot be read", e->index);
        mem_free(next);
        return;
    }
    for (size_t i = 0; i < next->count; i++) {
        uint64_t id = next->members[i].id;
        if (!c->members_return && map_get(&c->removed, id, 0) != NULL) {
            checks_fail(c, node, RULE_REMOVED_FOR_GOOD,
                        "removed member %016" PRIx64 " is back in configuration %" PRIu64, id, e->index);
        }
    }
    for (size_t i = 0; i < c->settled.count; i++) {
        uint64_t id = c->settled.members[i].id;
        bool gone = configuration_find(next, id) < 0;
        if (gone && !c->members_return && !configuration_was_removed(next, id)) { /* for its silence */
            c->silent_removals++;
        } else if (gone && map_get(&c->removed, id, 0) == NULL) {
            map_put(&c->removed, id, 0, e->index);
        }
    }
    c->voter_changes += configuration_is_joint(&c->settled) && !configuration_is_joint(next);
    c->settled = *next;
    c->settled_index = e->index;
    mem_free(next);
}

void checks_members_ran(struct checks *c, size_t node, const struct raft *core, const struct raft_status *s)
{
    struct checks_node *n = &c->nodes[node];
    struct checks_voters before = n->force;
    uint64_t term = term_in(&n->told, s->configuration_index);
    if (s->configuration_index != before.index || term != before.term || !n->seen_any) {
        voters_of(raft_configuration(core), s->configuration_index, term, &n->force);
    }
    if (s->commit_index > c->commit_greatest) {
        check_commit(c, node, s, &before, &n->force);
    }
    bool leads =
        n->seen_any && s->role == RAFT_LEADER && n->seen.role == RAFT_LEADER && n->seen.current_term == s->current_term;
    if (leads && n->force.index > before.index) {
        check_step(c, node, s, &before, &n->force);
        n->changed = true;
    }
    check_in_force(c, node, s);
}

/* RULE_MAJORITY_VOTED */
void checks_members_elected(struct checks *c, size_t node, const struct raft_status *s)
{
    const struct checks_voters *v = &c->nodes[node].force;
    size_t in = 0, in_yes = 0, out = 0, out_yes = 0;
    for (size_t i = 0; i < v->count; i++) {
        const uint64_t *vote = map_get(&c->votes, v->items[i].id, s->current_term);
        bool yes = v->items[i].id == s->id || (vote != NULL && *vote == s->id);
        in += v->items[i].in;
        in_yes += v->items[i].in && yes;
        out += v->items[i].out;
        out_yes += v->items[i].out && yes;
    }
    if (2 * in_yes <= in || 2 * out_yes <= out) {
        checks_fail(c, node, RULE_MAJORITY_VOTED,
                    "leads term %" PRIu64 " with %zu of %zu votes (and %zu of %zu of the outgoing "
                    "voters) of configuration %" PRIu64,
                    s->current_term, in_yes, in, out_yes, out, v->index);
    }
}
