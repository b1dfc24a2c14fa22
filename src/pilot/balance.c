/* SPDX-License-Identifier: Apache-2.0 */
/* balance.c: see balance.h. A set of members is a word with one bit for each place in the configuration. */
#include "balance.h"

#include <stdio.h>
#include <string.h>

/* Smaller sizes and rates count as these, so that nearly empty or idle partitions weigh the same. */
#define SIZE_FLOOR_BYTES (UINT64_C(64) << 20)
#define RATE_FLOOR       100
#define EMPTY_BYTES      (UINT64_C(1) << 20) /* a kv.db without keys is smaller */
/* The margin of rule 3 is half the average weight of a partition, but at least the average load divided by this
 * number. */
#define MARGIN_PART 16

_Static_assert(MEMBERS_MAX <= 64, "a set of members is one word");
_Static_assert(POLICY_VOTERS_MAX <= PARTITION_NODES_MAX, "a partition can name all its replicas");

/* One partition in the model. `hosts` and `voters` are sets of members. */
struct item {
    const struct partition *p;
    const struct group_report *report; /* NULL: it cannot move, because it is not automatic or has no leader */
    uint64_t hosts, voters;
    bool has_stray; /* one of its nodes is no member, or it has no list */
    double weight;
};

/* The cluster as the plan sees it. Each planned move is applied to the model before the next one is chosen. */
struct model {
    const struct pilot_view *view;
    const struct configuration *cluster;
    const struct rooms *rooms;
    /* Sets of members. A failed member is draining or has been silent for heal_after_s. A sick one has stepped aside
     * for that long. A ready one may get a replica for a repair. It may also get one for the zones if it is not aside,
     * and for the load if its standing is sound. */
    uint64_t alive, failed, sick, aside, sound, ready;
    double loads[MEMBERS_MAX];
    uint64_t promised[MEMBERS_MAX]; /* the bytes that loads from a backup will still write to each member */
    double margin, lightest;
    size_t count;
    struct item items[PARTITIONS_MAX];
};

enum reason { REASON_NONE, REASON_REPAIR, REASON_ZONES, REASON_LOAD };

/* A new set of hosts for one partition. Of two moves with the same reason, that with the greater gain evens out the
 * load more. */
struct move {
    enum reason reason;
    struct item *item;
    uint64_t hosts;
    double gain;
    bool moves_leader; /* the replica that moves leads its group */
};

static uint64_t only(size_t at)
{
    ASSERT(at < MEMBERS_MAX);
    return UINT64_C(1) << at;
}

static bool has(uint64_t set, size_t at)
{
    return (set & only(at)) != 0;
}

static size_t count_of(uint64_t set)
{
    return (size_t)__builtin_popcountll(set);
}

/* ---- the model --------------------------------------------------------------------------------------- */

/* Fills the sets of members. */
static void add_members(struct model *m)
{
    uint64_t heal_after_us = pilot_policy_of(m->cluster).heal_after_us;
    for (size_t i = 0; i < m->cluster->count; i++) {
        const struct member *member = &m->cluster->members[i];
        const struct pilot_member *seen = pilot_seen(m->view, member->id);
        ASSERT(seen != NULL);
        bool failed = seen->silent_us >= heal_after_us || member->draining;
        m->alive |= seen->alive ? only(i) : 0;
        m->failed |= failed ? only(i) : 0;
        m->sound |= seen->standing == STANDING_SOUND ? only(i) : 0;
        m->aside |= standing_is_aside(seen->standing) ? only(i) : 0;
        m->sick |= seen->aside_us >= heal_after_us ? only(i) : 0;
        m->ready |= !failed && pilot_is_sound(seen) && seen->steady_us >= m->view->stable_us ? only(i) : 0;
    }
}

static void add_load(struct model *m, uint64_t hosts, double weight)
{
    for (size_t i = 0; i < m->cluster->count; i++) {
        m->loads[i] += has(hosts, i) ? weight : 0;
    }
}

static uint64_t size_of(const struct item *item)
{
    return item->report != NULL ? item->report->size_bytes : 0;
}

static double bytes_of(const struct item *item)
{
    return (double)MAX(MAX(size_of(item), item->p->awaited_bytes), SIZE_FLOOR_BYTES);
}

static void count_promises(struct model *m)
{
    memset(m->promised, 0, sizeof(m->promised));
    for (const struct item *item = m->items; item < m->items + m->count; item++) {
        for (size_t i = 0; item->p->awaited_bytes > size_of(item) && i < m->cluster->count; i++) {
            m->promised[i] += has(item->hosts, i) ? item->p->awaited_bytes - size_of(item) : 0;
        }
    }
}

/* Whether the partition awaits a backup, and has received none of it. Moving it costs nothing (rule 5). */
static bool is_hollow(const struct item *item)
{
    return item->p->awaited_bytes != 0 && size_of(item) < EMPTY_BYTES;
}

static double writes_of(const struct group_report *report)
{
    return (double)(report != NULL ? MAX(report->writes_per_second, RATE_FLOOR) : RATE_FLOOR);
}

/* Fills the items, and computes their weights, the loads of the members and the margin of rule 3. */
static void add_partitions(struct model *m, const struct groups_view *groups)
{
    double bytes = 0, writes = 0, load = 0;
    m->count = groups->map->count;
    ASSERT(m->count <= PARTITIONS_MAX);
    for (size_t at = 0; at < m->count; at++) {
        struct item *item = &m->items[at];
        item->p = &groups->map->items[at];
        item->report = group_reports_find(groups->reports, groups->report_count, item->p->group);
        bytes += bytes_of(item);
        writes += writes_of(item->report);
        for (size_t i = 0; i < m->cluster->count; i++) {
            const struct member *member = &m->cluster->members[i];
            int flags = item->report != NULL ? group_report_flags(item->report, member->id) : -1;
            item->hosts |= placement_is_host(item->p, member->name) ? only(i) : 0;
            item->voters |= flags > 0 && (flags & REPLICA_VOTES) != 0 ? only(i) : 0;
        }
        item->has_stray = count_of(item->hosts) != item->p->node_count;
    }
    for (struct item *item = m->items; item < m->items + m->count; item++) {
        item->weight = bytes_of(item) / bytes + writes_of(item->report) / writes;
        m->lightest = item == m->items ? item->weight : MIN(item->weight, m->lightest);
        add_load(m, item->hosts, item->weight);
        load += item->weight * (double)count_of(item->hosts);
        if (!item->p->automatic || (item->report != NULL && outages_find(groups->outages, item->p->group) != NULL)) {
            item->report = NULL;
        }
    }
    count_promises(m);
    double half_weight = 1.0 / (double)m->count; /* the weights add up to 2 */
    m->margin = MAX(half_weight, load / (double)m->cluster->count / MARGIN_PART);
}

/* The number of members of the set, without this one, that share its zone. */
static size_t in_zone(const struct model *m, uint64_t set, size_t at)
{
    return configuration_zone_count(m->cluster, set & ~only(at), &m->cluster->members[at]);
}

/* Whether the member may get a new replica of the partition. The replica must fit on its disk `copies` times, if its
 * free space is known. */
static bool may_take(const struct model *m, const struct item *item, size_t at, uint64_t copies)
{
    if (!has(m->ready & ~item->hosts, at)) {
        return false;
    }
    const struct room *room = rooms_find(m->rooms, m->cluster->members[at].id);
    if (item->p->awaited_bytes != 0) {
        return room != NULL && room->bytes >= m->promised[at] + item->p->awaited_bytes + BALANCE_LOAD_LOG_BYTES;
    }
    return room == NULL || room->bytes / copies > item->report->size_bytes;
}

static bool is_overbooked(const struct model *m, size_t at)
{
    const struct room *room = rooms_find(m->rooms, m->cluster->members[at].id);
    return room != NULL && room->bytes < m->promised[at] + BALANCE_LOAD_LOG_BYTES;
}

/* ---- repairs ----------------------------------------------------------------------------------------- */

/* Ranks a member as the next host of a partition that is being repaired; the lowest rank is chosen. Present hosts come
 * first, but a failed host stays only if no other member can take its place, and a sick one only if all that can have
 * stepped aside too. Among equals, the member whose zone has the fewest chosen hosts comes first, then one that votes
 * already, and then one that has not just returned. */
static size_t rank_of(const struct model *m, const struct item *item, uint64_t chosen, size_t at)
{
    enum { KEEPS, KEEPS_SILENT, TAKES, KEEPS_SICK, TAKES_SICK, FAILED };
    size_t claim = has(m->alive, at) ? KEEPS : KEEPS_SILENT;
    if (!has(item->hosts, at)) {
        claim = has(m->aside, at) ? TAKES_SICK : TAKES;
    } else if (has(m->failed, at)) {
        claim = FAILED;
    } else if (has(m->sick, at)) {
        claim = KEEPS_SICK;
    }
    size_t rank = claim * MEMBERS_MAX + in_zone(m, chosen, at);
    rank = 2 * rank + !has(item->voters, at);
    return 2 * rank + !has(m->sound, at);
}

/* Returns the hosts that the partition should have. They are fewer than it asks for if too few members can take a
 * replica. Of two members with the same rank, that with the lower load is chosen. */
static uint64_t repaired(const struct model *m, const struct item *item)
{
    uint64_t chosen = 0;
    for (size_t step = 0; step < item->p->voters; step++) {
        size_t best = SIZE_MAX, least = SIZE_MAX;
        for (size_t i = 0; i < m->cluster->count; i++) {
            if (has(chosen, i) || !(has(item->hosts, i) || may_take(m, item, i, 1))) {
                continue;
            }
            size_t rank = rank_of(m, item, chosen, i);
            if (rank < least || (rank == least && m->loads[i] < m->loads[best])) {
                best = i;
                least = rank;
            }
        }
        chosen |= best != SIZE_MAX ? only(best) : 0;
    }
    return chosen;
}

/* Finds the first partition whose hosts are not as they should be, and can be improved. */
static bool find_repair(struct model *m, struct move *out)
{
    for (struct item *item = m->items; item < m->items + m->count; item++) {
        bool whole =
            !item->has_stray && (item->hosts & (m->failed | m->sick)) == 0 && count_of(item->hosts) == item->p->voters;
        uint64_t hosts = item->report == NULL || whole ? 0 : repaired(m, item);
        if (hosts != 0 && (hosts != item->hosts || item->has_stray)) {
            *out = (struct move){.reason = REASON_REPAIR, .item = item, .hosts = hosts};
            return true;
        }
    }
    return false;
}

/* ---- zones and load ---------------------------------------------------------------------------------- */

/* A partition moves for its zones or for the load only while all its hosts are alive. */
static bool is_movable(const struct model *m, const struct item *item)
{
    return item->report != NULL && (item->hosts & ~m->alive) == 0;
}

/* Whether the member may get a replica for the zones or for the load. */
static bool is_target(const struct model *m, const struct item *item, size_t at, enum reason reason)
{
    ASSERT(reason == REASON_ZONES || reason == REASON_LOAD);
    bool is_well = reason == REASON_ZONES ? !has(m->aside, at) : has(m->sound, at);
    return is_well && may_take(m, item, at, 2);
}

/* Whether moving a replica of this weight is worth it (rule 3). `difference` is the load of the source minus that of
 * the target. */
static bool evens_out(const struct model *m, double difference, double weight)
{
    return difference - weight >= MAX(m->margin, weight / 2);
}

/* Whether some replica could move between the two members to even out the load, if their loads had this difference. */
static bool has_move(const struct model *m, size_t from, size_t to, double difference)
{
    for (const struct item *item = m->items; evens_out(m, difference, m->lightest) && item < m->items + m->count;
         item++) {
        uint64_t others = item->hosts & ~only(from);
        if (has(item->hosts, from) && is_movable(m, item) && evens_out(m, difference, item->weight) &&
            in_zone(m, others, to) <= in_zone(m, others, from) && is_target(m, item, to, REASON_LOAD)) {
            return true;
        }
    }
    return false;
}

static bool is_better_move(const struct move *move, const struct move *best)
{
    if (best->reason == REASON_NONE) {
        return true;
    }
    if (move->reason != best->reason) {
        return move->reason < best->reason;
    }
    if (move->reason == REASON_ZONES && move->moves_leader != best->moves_leader) {
        return !move->moves_leader;
    }
    return move->gain > best->gain;
}

/* Replaces *best if this move of a replica is allowed and better. */
static void consider(const struct model *m, struct item *item, size_t from, size_t to, struct move *best)
{
    uint64_t others = item->hosts & ~only(from);
    size_t before = in_zone(m, others, from), after = in_zone(m, others, to);
    double surplus = m->loads[from] - m->loads[to] - item->weight;
    const struct move move = {.reason = after < before ? REASON_ZONES : REASON_LOAD,
                              .item = item,
                              .hosts = others | only(to),
                              .gain = surplus * item->weight,
                              .moves_leader = item->report->leader == m->cluster->members[from].id};
    if (!is_better_move(&move, best) || after > before || !is_target(m, item, to, move.reason)) {
        return;
    }
    /* The move spreads the zones, or makes room for a load, or evens out the load, alone or together with a move the
     * other way. */
    if (after < before || (is_hollow(item) && is_overbooked(m, from)) ||
        evens_out(m, surplus + item->weight, item->weight) ||
        (surplus > 0 && has_move(m, to, from, item->weight - surplus))) {
        *best = move;
    }
}

/* Finds the next move: a repair if one is possible, or else the best move of one replica. False: none is left. */
static bool find_move(struct model *m, struct move *out)
{
    *out = (struct move){.reason = REASON_NONE};
    if (find_repair(m, out)) {
        return true;
    }
    for (struct item *item = m->items; item < m->items + m->count; item++) {
        bool movable = is_movable(m, item);
        for (size_t from = 0; movable && from < m->cluster->count; from++) {
            for (size_t to = 0; has(item->hosts, from) && to < m->cluster->count; to++) {
                consider(m, item, from, to, out);
            }
        }
    }
    return out->reason != REASON_NONE;
}

/* ---- rule 1 ------------------------------------------------------------------------------------------ */

/* Whether the group does not yet have the replicas and voters that the map names, and all its hosts are alive, so that
 * it can get them. */
static bool is_moving(const struct model *m, const struct item *item)
{
    return item->report != NULL && !item->has_stray && (item->hosts & ~m->alive) == 0 &&
           (item->voters != item->hosts || item->report->count != count_of(item->hosts));
}

/* Whether the group is moving, and still has fewer working voters than hosts. */
static bool is_being_repaired(const struct model *m, const struct item *item)
{
    return is_moving(m, item) && count_of(item->voters & ~m->failed) < count_of(item->hosts);
}

/* The partition for which rule 1 delays the move. NULL: none. */
static const struct item *awaited_by(const struct model *m, const struct move *move)
{
    for (const struct item *item = m->items; !is_hollow(move->item) && item < m->items + m->count; item++) {
        if (move->reason == REASON_REPAIR ? item != move->item && is_being_repaired(m, item) : is_moving(m, item)) {
            return item;
        }
    }
    return NULL;
}

static bool must_wait(const struct model *m, const struct move *move)
{
    return awaited_by(m, move) != NULL;
}

/* ---- the plan ---------------------------------------------------------------------------------------- */

/* Writes the names of the members into `out`, separated by commas, and returns `out`. */
static const char *names_of(const struct model *m, uint64_t set, char out[PILOT_REASON_MAX])
{
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < m->cluster->count && used < PILOT_REASON_MAX; i++) {
        if (has(set, i)) {
            used += (size_t)snprintf(out + used, PILOT_REASON_MAX - used, "%s%s", used > 0 ? ", " : "",
                                     m->cluster->members[i].name);
        }
    }
    return out;
}

static void describe_action(const struct model *m, const struct move *move, struct buffer *out)
{
    char from[PILOT_REASON_MAX], to[PILOT_REASON_MAX];
    uint64_t gone = move->item->hosts & ~move->hosts, come = move->hosts & ~move->item->hosts;
    const char *name = move->item->p->name;
    if (gone != 0 && come != 0) {
        buffer_printf(out, "move %s from %s to %s", name, names_of(m, gone, from), names_of(m, come, to));
    } else if (gone != 0) {
        buffer_printf(out, "remove %s from %s", name, names_of(m, gone, from));
    } else if (come != 0) {
        buffer_printf(out, "replicate %s to %s", name, names_of(m, come, to));
    } else {
        buffer_printf(out, "leave %s on %s", name, names_of(m, move->hosts, to));
    }
}

static void describe_reason(const struct model *m, const struct move *move, struct buffer *out)
{
    char names[PILOT_REASON_MAX];
    uint64_t gone = move->item->hosts & ~move->hosts;
    uint64_t draining = gone & m->failed & m->alive;
    uint64_t culprits = draining != 0 ? draining : gone & m->failed;
    const char *state = draining != 0 ? "draining" : "unreachable";
    if (culprits == 0) {
        culprits = gone & m->sick;
        state = "degraded";
    }
    uint32_t wanted = move->item->p->voters;
    if (move->reason != REASON_REPAIR) {
        buffer_printf(out, ", to %s", move->reason == REASON_ZONES ? "spread it across zones" : "even out the load");
    } else if (culprits != 0) {
        buffer_printf(out, ", because %s %s %s", names_of(m, culprits, names), count_of(culprits) == 1 ? "is" : "are",
                      state);
    } else if (count_of(move->hosts) < wanted) {
        buffer_printf(out, ": it wants %" PRIu32 " replicas, but only %zu can be placed", wanted,
                      count_of(move->hosts));
    } else {
        buffer_printf(out, ", because it wants %" PRIu32 " replica%s", wanted, wanted == 1 ? "" : "s");
    }
}

/* Writes the sentence about the move that the operator sees. awaited: the partition that delays it, or NULL. */
static void describe(const struct model *m, const struct move *move, const struct item *awaited,
                     char out[PILOT_REASON_MAX])
{
    struct buffer text = {0};
    describe_action(m, move, &text);
    describe_reason(m, move, &text);
    if (awaited != NULL) {
        buffer_printf(&text, "; waiting for the current move of %s", awaited->p->name);
    }
    /* A text that is too long is cut, which does no harm. */
    (void)snprintf(out, PILOT_REASON_MAX, "%.*s", (int)text.size, (const char *)text.data);
    buffer_free(&text);
}

/* Fills in the first move of the plan, and whether it may begin now (rules 1 and 4). */
static void decide_first(const struct model *m, const struct groups_view *groups, const struct move *move, bool patient,
                         struct balance_decision *out)
{
    bool held = move->reason != REASON_REPAIR && groups->map->transfer.phase != TRANSFER_NONE;
    out->due = m->view->settled && !m->cluster->policy.paused && !held && !(patient && must_wait(m, move));
    out->at = (size_t)(move->item - m->items);
    ASSERT(out->at < groups->map->count);
    ASSERT(count_of(move->hosts) <= PARTITION_NODES_MAX);
    out->is_free = is_hollow(move->item);
    out->place = (struct partition){.voters = move->item->p->voters, .automatic = true};
    for (size_t i = 0; i < m->cluster->count; i++) {
        if (has(move->hosts, i)) {
            memcpy(out->place.nodes[out->place.node_count++], m->cluster->members[i].name, sizeof(out->place.nodes[0]));
        }
    }
}

void balance_decide(const struct pilot_view *cluster, const struct groups_view *groups, bool patient,
                    struct balance_decision *out)
{
    struct model *m = mem_alloc(sizeof(*m));
    struct balance_plan *plan = &out->plan;
    struct move move;
    *m = (struct model){.view = cluster, .cluster = cluster->configuration, .rooms = groups->rooms};
    add_members(m);
    add_partitions(m, groups);
    out->due = false;
    plan->count = 0;
    while ((plan->more = find_move(m, &move)) && plan->count < BALANCE_MOVES_MAX) {
        ASSERT(move.hosts != 0);
        ASSERT(move.item->report != NULL);
        if (plan->count == 0) {
            decide_first(m, groups, &move, patient, out);
        }
        const struct item *awaited = plan->count == 0 && patient ? awaited_by(m, &move) : NULL;
        describe(m, &move, awaited, plan->moves[plan->count++]);
        add_load(m, move.item->hosts, -move.item->weight);
        add_load(m, move.hosts, move.item->weight);
        move.item->hosts = move.hosts;
        move.item->has_stray = false;
        count_promises(m);
    }
    mem_free(m);
}
