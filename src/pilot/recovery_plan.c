/* SPDX-License-Identifier: Apache-2.0 */
/* recovery_plan.c: see recovery_plan.h. */
#include "recovery_plan.h"

#include "placement.h"

/* A forced group's term exceeds those of its survivors by this much. The lost replicas may have held later terms, and
 * the sequencer refuses a leader whose term is below one that it has seen. */
#define FORCED_TERM_MARGIN UINT64_C(1000000)

void recovery_plan_free(struct recovery_plan *p)
{
    for (size_t i = 0; i < p->count; i++) {
        group_state_free(&p->states[i]);
    }
    partition_map_free(&p->map);
    *p = (struct recovery_plan){0};
}

/* ---- one group --------------------------------------------------------------------------------------- */

/* Raft §5.4.1. */
static bool is_ahead(const struct replica_report *a, const struct replica_report *b)
{
    return a->last_term != b->last_term ? a->last_term > b->last_term : a->last_index > b->last_index;
}

/* Whether `other` knows of committed entries that a's log may contradict. That can happen although a's log ends in a
 * later term, if a still later leader has committed them (Raft Fig. 8). */
static bool may_lack_committed(const struct replica_report *a, const struct replica_report *other)
{
    return other->commit_index > a->commit_index && other->commit_term < a->last_term && other->term > a->last_term;
}

static bool is_better(const struct replica_report *a, const struct replica_report *b)
{
    if (is_ahead(a, b)) {
        return !may_lack_committed(a, b);
    }
    return is_ahead(b, a) ? may_lack_committed(b, a) : a->applied_index > b->applied_index;
}

const struct replica_report *recovery_best_replica(const struct replica_report *reports, size_t count)
{
    const struct replica_report *best = NULL;
    for (const struct replica_report *r = reports; r < reports + count; r++) {
        bool is_usable = r->finding == REPORT_FOUND && r->has_table && r->configuration.count > 0;
        best = is_usable && (best == NULL || is_better(r, best)) ? r : best;
    }
    return best;
}

struct election {
    const struct replica_report *reports, *candidate;
    size_t count;
};

static bool would_follow(void *context, uint64_t id)
{
    const struct election *e = context;
    for (const struct replica_report *r = e->reports; r < e->reports + e->count; r++) {
        if (r->member_id == id && r->finding == REPORT_FOUND) {
            /* A leader repairs the logs of the members that may not vote. */
            return e->candidate->is_leader ? r->term <= e->candidate->term : r->may_vote && !is_ahead(r, e->candidate);
        }
    }
    return false;
}

/* The replicas may have different configurations, so each one is tried as the candidate. */
static bool can_have_leader(const struct replica_report *reports, size_t count)
{
    for (const struct replica_report *r = reports; r < reports + count; r++) {
        struct election e = {.reports = reports, .count = count, .candidate = r};
        if (r->finding == REPORT_FOUND && r->has_table && r->may_vote &&
            configuration_has_quorum(&r->configuration, would_follow, &e)) {
            return true;
        }
    }
    return false;
}

static uint64_t bit_of(const struct configuration *c, uint64_t id)
{
    int at = configuration_find(c, id);
    return at >= 0 ? UINT64_C(1) << at : 0;
}

/* A member is given up only if no node at all is connected to it. */
static void note_members(struct recovery_plan *p, const struct replica_report *reports, size_t count)
{
    for (const struct replica_report *r = reports; r < reports + count; r++) {
        p->gone |= r->finding == REPORT_NOT_CONNECTED ? bit_of(&p->members, r->member_id) : 0;
        p->leader_id = r->is_leader ? r->member_id : p->leader_id;
        if (r->finding == REPORT_TOO_OLD && bit_of(&p->members, r->member_id) != 0) {
            problem_set(&p->obstacle, "%s runs a release that cannot recover online; upgrade it first",
                        p->members.members[configuration_find(&p->members, r->member_id)].name);
        }
    }
    for (const struct replica_report *r = reports; r < reports + count; r++) {
        for (size_t i = 0; i < r->configuration.count; i++) {
            const struct member *m = &r->configuration.members[i];
            uint64_t bit = bit_of(&p->members, m->id) & p->gone;
            p->replaced |= (r->replaced >> i & 1) != 0 ? bit : 0;
            if (bit != 0 && (r->connected >> i & 1) != 0) {
                p->is_half_connected = true;
                problem_set(&p->obstacle,
                            "%s is running, but this node cannot reach it; repair the network, or use another endpoint",
                            m->name);
            }
        }
    }
}

void recovery_plan_add(struct recovery_plan *p, uint32_t group, struct replica_report *reports, size_t count)
{
    ASSERT(p->count < ARRAY_COUNT(p->groups) && (p->count == 0) == (group == GROUP_DEFAULT));
    const struct replica_report *best = recovery_best_replica(reports, count);
    struct planned_group *g = &p->groups[p->count];
    struct group_state *state = &p->states[p->count++];
    *g = (struct planned_group){.group = group, .fate = FATE_BACKUP};
    *state = (struct group_state){.group = group, .serves_none = true};
    if (best == NULL) {
        ASSERT(group != GROUP_DEFAULT); /* a node without that table serves no clients */
        return;
    }
    if (group == GROUP_DEFAULT) {
        p->members = best->configuration;
        p->past = best->past;
        note_members(p, reports, count);
    }
    g->fate = can_have_leader(reports, count) ? FATE_SOUND : FATE_SURVIVOR;
    g->survivor_id = best->member_id;
    g->last_index = best->last_index;
    g->last_term = best->last_term;
    g->certain = best->applied_revision;
    for (size_t i = 0; i < count; i++) {
        g->term = MAX(reports[i].term, g->term);
    }
    *state = best->state;
    reports[best - reports].state = (struct group_state){0};
    p->past.revision = MAX(state->revision, p->past.revision);
}

/* ---- a split or merge under way ---------------------------------------------------------------------- */

static bool covers(const struct bytes *from, const struct bytes *to, const struct bytes *inner_from,
                   const struct bytes *inner_to)
{
    struct view end = inner_to->size > 0 ? bytes_view(inner_to) : view_of("", 1);
    return partition_bounds_cover(bytes_view(from), bytes_view(to), bytes_view(inner_from), end);
}

static bool serves_moved_keys(const struct recovery_plan *p, uint32_t group, const struct partition_transfer *t)
{
    for (const struct group_state *s = p->states; s < p->states + p->count; s++) {
        if (s->group == group) {
            return !s->serves_none && covers(&s->from, &s->to, &t->from, &t->to);
        }
    }
    return false;
}

/* Until the map has switched, clients have written only to the source. So the transfer can be cancelled, which needs
 * nothing of the target. It is completed only if both groups have done their part. */
static void settle_transfer(const struct recovery_plan *p, struct partition_map *map)
{
    struct partition_transfer *t = &map->transfer;
    if (t->phase != TRANSFER_COPYING && t->phase != TRANSFER_SWITCHING) {
        return;
    }
    if (serves_moved_keys(p, t->target, t) && !serves_moved_keys(p, t->source, t)) {
        t->phase = TRANSFER_SWITCHING; /* a survivor of group 0 may have missed that */
        partition_map_advance(map);
    } else {
        t->phase = TRANSFER_CANCELLING;
    }
}

/* Whether the group has all rows of the partition, so that RECOVERY_FIT can succeed. */
static bool has_rows_of(const struct group_state *s, const struct partition *p)
{
    if (!s->serves_none && covers(&s->from, &s->to, &p->from, &p->to)) {
        return true;
    }
    if (!s->holds_moved) {
        return false;
    }
    bool is_above = !s->serves_none && s->to.size > 0 && view_equal(bytes_view(&s->to), bytes_view(&s->moved_from));
    return covers(is_above ? &s->from : &s->moved_from, is_above || s->serves_none ? &s->moved_to : &s->to, &p->from,
                  &p->to);
}

/* ---- all groups -------------------------------------------------------------------------------------- */

const struct partition *recovery_plan_partition(const struct recovery_plan *p, size_t at)
{
    return partition_map_of_group(&p->map, p->groups[at].group);
}

bool recovery_plan_has(const struct recovery_plan *p, enum group_fate fate)
{
    for (size_t i = 0; i < p->count; i++) {
        if (p->groups[i].fate == fate) {
            return true;
        }
    }
    return false;
}

static void use_backup(struct group_state *state, uint32_t group, int64_t revision)
{
    group_state_free(state);
    *state = (struct group_state){.group = group, .revision = revision, .has_ledger = true, .is_from_backup = true};
    group_state_force(state, revision);
}

static void judge_keyless(struct recovery_plan *p, size_t at)
{
    struct planned_group *g = &p->groups[at];
    /* The source of a merge may still hold decisions that other groups wait for. */
    bool may_have_decided = g->group == GROUP_DEFAULT || p->map.transfer.phase == TRANSFER_CLEANING;
    p->has_lost = p->has_lost || g->fate != FATE_SOUND;
    if (!may_have_decided || g->fate == FATE_BACKUP) {
        g->fate = FATE_IGNORED;
    }
    p->states[at].serves_none = true;
}

/* Up to which revision the rows that the map's transfer has copied may be compacted. */
static int64_t source_compaction(const struct recovery_plan *p)
{
    int64_t highest = 0;
    for (size_t i = 0; i < p->count; i++) {
        if (p->groups[i].group == p->map.transfer.source && p->groups[i].survivor_id != 0 &&
            p->map.transfer.phase != TRANSFER_NONE) {
            return p->states[i].compact_revision;
        }
        highest = MAX(p->states[i].compact_revision, highest);
    }
    return highest;
}

/* Changes the state in the ways of RECOVERY_FIT that matter for the cut. */
static void foresee_fit(const struct recovery_plan *p, struct group_state *s, const struct partition *partition)
{
    if (s->serves_none || !covers(&s->from, &s->to, &partition->from, &partition->to)) {
        s->compact_revision = MAX(source_compaction(p), s->compact_revision);
    } else if (!covers(&partition->from, &partition->to, &s->from, &s->to)) {
        ledger_partner_of(&s->ledger, LEDGER_OTHER_SIDE)->moved_revision = s->revision;
    }
    s->serves_none = false;
}

static void judge_partition(struct recovery_plan *p, size_t at, const struct partition *partition,
                            int64_t backup_revision)
{
    struct planned_group *g = &p->groups[at];
    struct group_state *state = &p->states[at];
    if (partition->awaited_revision != 0) { /* its backup has all that it has */
        if (backup_revision != 0 && backup_revision < partition->awaited_revision) {
            problem_set(&p->refusal,
                        "partition %s is being loaded as of revision %" PRId64
                        ", but a survivor lacks earlier changes; restore the whole cluster from a backup",
                        partition->name, partition->awaited_revision);
        }
        g->fate = g->fate == FATE_SOUND ? FATE_IGNORED : FATE_BACKUP;
        use_backup(state, partition->replaced_group, partition->awaited_revision);
        state->serves_none = partition->replaced_group == 0;
        state->is_from_backup = state->closure.is_forced = !state->serves_none;
        state->group = state->serves_none ? g->group : state->group;
        return;
    }
    bool is_forced = g->fate == FATE_SURVIVOR || state->closure.is_forced;
    if (g->fate != FATE_BACKUP && has_rows_of(state, partition)) {
        foresee_fit(p, state, partition);
    } else if (g->group == GROUP_DEFAULT || (g->fate == FATE_SOUND && !is_forced)) {
        problem_set(&p->refusal,
                    "the survivors have missed a split or merge of partition %s; restore the whole cluster from a "
                    "backup, or use holdfastctl snapshot salvage",
                    partition->name);
    } else {
        g->fate = FATE_BACKUP;
        use_backup(state, g->group, backup_revision);
        if (backup_revision == 0) {
            problem_set(&p->refusal,
                        "no replica has the keys of partition %s; name a configuration that has the backup archive "
                        "with -f, or restore a snapshot",
                        partition->name);
        }
    }
}

/* An archive from before the last recovery may have halves of transactions that this recovery has lost or undone. */
static void refuse_old_backups(struct recovery_plan *p)
{
    int64_t fence = 0;
    for (size_t i = 0; i < p->count; i++) {
        fence = MAX(p->states[i].closure.fence, fence);
    }
    for (size_t i = 0; i < p->count && p->refusal.text[0] == '\0'; i++) {
        const struct partition *partition = recovery_plan_partition(p, i);
        int64_t revision = p->states[i].goes_back ? p->cut : p->states[i].revision;
        if (p->groups[i].fate == FATE_BACKUP && partition->awaited_revision == 0 && revision < fence) {
            problem_set(&p->refusal,
                        "the archive has partition %s only from before the last recovery, which may have undone some "
                        "of its transactions; restore the whole cluster from a backup, or salvage the other partitions",
                        partition->name);
        }
    }
}

void recovery_plan_finish(struct recovery_plan *p, const struct partition_map *map, int64_t backup_revision)
{
    partition_map_copy(map, &p->map);
    settle_transfer(p, &p->map);
    p->is_needed = map->recovery_id != 0;
    for (size_t i = 0; i < p->count; i++) {
        const struct partition *partition = recovery_plan_partition(p, i);
        if (partition != NULL) {
            judge_partition(p, i, partition, backup_revision);
        } else if (map->count > 0) {
            judge_keyless(p, i);
        }
        if (p->groups[i].fate == FATE_SURVIVOR) {
            group_state_force(&p->states[i], p->groups[i].certain);
        }
        p->is_needed = p->is_needed || (p->states[i].closure.is_closed && p->groups[i].fate != FATE_IGNORED);
    }
    p->has_lost = p->has_lost || recovery_plan_has(p, FATE_SURVIVOR) || recovery_plan_has(p, FATE_BACKUP);
    p->is_needed = p->is_needed || p->has_lost;
    if (p->has_lost && p->obstacle.text[0] != '\0') {
        p->refusal = p->obstacle;
    }
    const struct recovery_cut cut = recovery_find_cut(p->states, p->count);
    p->cut = cut.revision;
    if (cut.compacted != NULL && p->refusal.text[0] == '\0') {
        problem_set(&p->refusal,
                    "partition %s must go back to revision %" PRId64 ", but its history is compacted up to %" PRId64
                    "; bring back a better replica, or restore the whole cluster from a backup",
                    recovery_plan_partition(p, (size_t)(cut.compacted - p->states))->name, cut.revision,
                    cut.compacted->compact_revision);
    }
    refuse_old_backups(p);
}

/* ---- carrying it out --------------------------------------------------------------------------------- */

struct recovery_order recovery_plan_order(const struct recovery_plan *p, enum order_kind kind, size_t at)
{
    const struct planned_group *g = &p->groups[at];
    struct recovery_order order = {.kind = kind,
                                   .group = g->group,
                                   .term = g->term + FORCED_TERM_MARGIN,
                                   .last_index = g->last_index,
                                   .last_term = g->last_term,
                                   .certain = g->certain,
                                   .lacks_ledger = !p->states[at].has_ledger};
    for (size_t i = 0; i < p->members.count; i++) {
        if ((p->gone >> i & 1) != 0) {
            order.gone[order.gone_count++] = p->members.members[i].id;
        }
    }
    return order;
}

/* Completes or cancels the map's transfer, as the plan has decided. */
static void end_transfer(const struct recovery_plan *p, struct partition_map *map)
{
    struct partition_transfer *t = &map->transfer;
    if (t->phase == TRANSFER_COPYING || t->phase == TRANSFER_SWITCHING) {
        t->phase = p->map.transfer.phase == TRANSFER_CLEANING ? TRANSFER_SWITCHING : TRANSFER_CANCELLING;
    }
    while (t->phase != TRANSFER_NONE) {
        partition_map_advance(map);
    }
}

static void replace_group(struct partition_map *map, struct partition *partition, const struct configuration *members,
                          int64_t revision)
{
    if (partition->awaited_revision == 0) {
        partition->replaced_group = partition->group;
        partition->awaited_revision = revision;
    }
    partition->group = map->next_group++;
    partition->awaits_replica = false;
    partition->origin = PARTITION_BEGAN_EMPTY;
    bytes_free(&partition->first_from);
    bytes_free(&partition->first_to);
    partition->node_count = partition->automatic ? 0 : partition->node_count;
    placement_found(partition, members, NULL);
}

void recovery_plan_begin(const struct recovery_plan *p, struct partition_map *map)
{
    const uint64_t version = map->version + 1;
    bool ends_transfer = false;
    ASSERT((p->gone == 0 || !p->has_lost) && p->refusal.text[0] == '\0');
    for (const struct planned_group *g = p->groups; g < p->groups + p->count; g++) {
        bool takes_part = g->group == map->transfer.source || g->group == map->transfer.target;
        bool was_source = g->fate == FATE_IGNORED && g->group == map->transfer.source;
        ends_transfer = ends_transfer || (takes_part && (g->fate == FATE_BACKUP || was_source));
    }
    if (ends_transfer) { /* it would name a group that ends here */
        end_transfer(p, map);
    }
    for (size_t i = 0; i < p->count; i++) {
        const struct partition *partition = partition_map_of_group(map, p->groups[i].group);
        if (p->groups[i].fate == FATE_BACKUP) {
            replace_group(map, &map->items[partition - map->items], &p->members, p->states[i].revision);
        }
    }
    map->version = map->recovery_id = version;
}

void recovery_plan_settle(const struct recovery_plan *p, int64_t cut, struct partition_map *map)
{
    const uint64_t version = map->version + 1;
    end_transfer(p, map);
    for (size_t i = 0; i < p->count; i++) {
        const struct partition *found = partition_map_of_group(map, p->groups[i].group);
        if (found != NULL && found->replaced_group != 0) {
            struct partition *partition = &map->items[found - map->items];
            partition->awaited_revision = p->states[i].goes_back ? cut : partition->awaited_revision;
            partition->replaced_group = 0;
        }
    }
    map->version = version;
}
