/* SPDX-License-Identifier: Apache-2.0 */
/* sickness.c: see sickness.h. In this order: the links as both ends see them, what is wrong with this node, whether the
 * others can do without it, and when it steps aside and returns. */
#include "sickness.h"

#include "margin.h"

#include <stdlib.h>

/* A figure is much worse than the usual one if it exceeds so many times that, plus a floor that clients would
 * notice. */
/* A smaller difference between two round trips is noise, and would send the groups of one node to different
 * successors. */
#define NEARER_US_MIN 20000

#define WORSE_FACTOR  4
#define LINK_FLOOR_US UINT64_C(30000)
#define DISK_FLOOR_US UINT64_C(50000)
/* The cost of a delayed round trip for a call. TCP waits 200 ms for a lost packet, and a call needs two round trips. */
#define DELAY_COST_US UINT64_C(400000)
/* The oldest write of a disk that hangs may have waited for so many others. */
#define WRITES_IN_A_WAIT 4
/* On a busy node, a write waits for a processor as long as a timer does, but several times. A long write is one that
 * stands behind a checkpoint. */
#define TURNS_OF_A_WRITE      4
#define TURNS_OF_A_LONG_WRITE 50
#define COST_SILENT           (UINT64_MAX / 2 / WORSE_FACTOR)

/* Rule 4. SICK_FOR_US is longer than the vitals of other nodes take to show a fault that has hit all of them. */
#define SICK_FOR_US UINT64_C(1500000)
/* Loss comes in bursts, so among links that all lose packets, one can look much worse for some seconds. A sickness is
 * doubtful if it would vanish with this many more delayed round trips on the other links. It must then last until the
 * burst has left the figures. */
#define DOUBT_PERMILLE  50
#define DOUBTFUL_FOR_US LINK_FIGURES_SPAN_US
/* the figures of a lossy link waver, so a shorter gap does not end a sickness */
#define SICK_GAP_US        UINT64_C(400000)
#define RETURN_WAIT_US     UINT64_C(10000000)
#define RETURN_WAIT_MAX_US (16 * RETURN_WAIT_US)
#define PROBATION_US       UINT64_C(60000000)
#define VITALS_DUE_US      UINT64_C(500000) /* after a link has returned, vitals have come through it by then */

_Static_assert(SICK_GAP_US <= VITALS_DUE_US, "a node that returns is not sick");

static bool is_much_worse(uint64_t own_us, uint64_t usual_us, uint64_t floor_us)
{
    return own_us > WORSE_FACTOR * usual_us + floor_us;
}

static size_t member_count(const struct sickness_view *view)
{
    return view->configuration->count;
}

static const struct member *member_at(const struct sickness_view *view, size_t at)
{
    return &view->configuration->members[at];
}

/* ---- links -------------------------------------------------------------------------------------------- */

/* The figures that the member at `from` has of its link to the member at `to`; NULL: it has none. */
static const struct link_figures *measured(const struct sickness_view *view, size_t from, size_t to)
{
    const struct vitals *v = view->vitals[from];
    for (size_t i = 0; v != NULL && i < v->link_count; i++) {
        if (v->links[i].id == member_at(view, to)->id) {
            return v->links[i].silent || v->links[i].round_trip_us != 0 ? &v->links[i] : NULL;
        }
    }
    return NULL;
}

/* The link between two members by the figures of both ends. Its id is 0 if neither has any. */
static struct link_figures link_between(const struct sickness_view *view, size_t a, size_t b)
{
    const struct link_figures *there = measured(view, a, b), *back = measured(view, b, a);
    if (there == NULL || back == NULL) {
        const struct link_figures *one = there != NULL ? there : back;
        return one != NULL ? *one : (struct link_figures){0};
    }
    return (struct link_figures){
        .id = there->id,
        .round_trip_us = MIN(there->round_trip_us, back->round_trip_us),
        .delayed_permille = MAX(there->delayed_permille, back->delayed_permille),
        .excused_us = MAX(there->excused_us, back->excused_us),
        .silent = there->silent || back->silent,
    };
}

static bool link_works(struct link_figures link)
{
    return link.id != 0 && !link.silent;
}

static uint64_t delay_cost_us(uint32_t delayed_permille)
{
    return DELAY_COST_US * delayed_permille / 1000;
}

static uint64_t cost_us(struct link_figures link)
{
    return link.silent ? COST_SILENT : link.round_trip_us + delay_cost_us(link.delayed_permille);
}

/* Rules 1 and 2. Load is no excuse for a node that has stepped aside for its links, or it would return whenever it is
 * busy. */
static bool is_much_slower(const struct sickness_view *view, struct link_figures link, struct link_figures usual)
{
    const struct vitals *own = view->vitals[view->own];
    if (!standing_is_aside(own->standing) || own->sickness.kind < SICK_LINK) {
        link.round_trip_us -= MIN(link.round_trip_us, link.excused_us);
    }
    return link.id != 0 && usual.id != 0 && is_much_worse(cost_us(link), cost_us(usual), LINK_FLOOR_US);
}

static int compare_links(const void *left, const void *right)
{
    uint64_t left_us = cost_us(*(const struct link_figures *)left);
    uint64_t right_us = cost_us(*(const struct link_figures *)right);
    return (left_us > right_us) - (left_us < right_us);
}

/* The link within which a member reaches half of the other voters, and so a majority. Voters that it does not
 * reach are left out, so that a dead one changes nothing. The id is 0 if it reaches none. */
static struct link_figures usual_link(const struct sickness_view *view, size_t at)
{
    struct link_figures links[MEMBERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < member_count(view); i++) {
        links[count] = link_between(view, at, i);
        count += link_works(links[count]) && member_at(view, i)->voter_incoming;
    }
    if (count == 0) {
        return (struct link_figures){0};
    }
    qsort(links, count, sizeof(links[0]), compare_links);
    return links[(count - 1) / 2];
}

static bool hears_majority(const struct sickness_view *view)
{
    struct margin heard = {0};
    for (size_t i = 0; i < member_count(view); i++) {
        const struct link_figures *link = measured(view, view->own, i);
        if (member_at(view, i)->voter_incoming) {
            margin_add_voter(&heard, link == NULL || !link->silent);
        }
    }
    return margin_has_majority(heard);
}

/* ---- what is wrong ------------------------------------------------------------------------------------ */

/* The leader that this node knows, or else one that another member knows. 0: none. */
static uint64_t leader_of(const struct sickness_view *view)
{
    uint64_t leader = view->vitals[view->own]->leader;
    for (size_t i = 0; i < member_count(view) && leader == 0; i++) {
        if (view->vitals[i] != NULL && view->vitals[i]->leader != member_at(view, view->own)->id) {
            leader = view->vitals[i]->leader;
        }
    }
    return leader;
}

/* Only the link between this node and the member at `other` is bad, and both reach the rest. Returns whether this node
 * is the one that has to step aside. Without partitions, followers do not need each other. */
static bool yields_to(const struct sickness_view *view, size_t other)
{
    uint64_t leader = leader_of(view), own_id = member_at(view, view->own)->id, other_id = member_at(view, other)->id;
    if (leader == own_id || leader == other_id) {
        return leader == other_id;
    }
    return view->partitioned && own_id > other_id;
}

static struct sickness link_sickness(struct link_figures link, struct link_figures usual, uint64_t other)
{
    if (link.silent) {
        return (struct sickness){.kind = SICK_CUT_OFF, .other = other};
    }
    return (struct sickness){.kind = SICK_LINK,
                             .other = other,
                             .own = link.round_trip_us,
                             .usual = usual.round_trip_us,
                             .own_delayed_permille = link.delayed_permille,
                             .usual_delayed_permille = usual.delayed_permille};
}

/* A leader priority of 0 is how an operator marks a member that is far away on purpose. */
static bool may_be_far(const struct sickness_view *view, size_t at)
{
    return member_at(view, at)->preference == -LEADER_PRIORITY_DEFAULT;
}

/* Compares the link to each member with the links that this member has to the rest. So a member that is itself slow, or
 * dead, does not make this node look sick. */
static struct sickness find_bad_link(const struct sickness_view *view)
{
    struct link_figures own_usual = usual_link(view, view->own);
    struct sickness worst = {0};
    for (size_t i = 0; i < member_count(view); i++) {
        struct link_figures link = link_between(view, view->own, i);
        bool may_be_slow = may_be_far(view, view->own) || may_be_far(view, i);
        if (cost_us(link) <= LINK_FLOOR_US || (may_be_slow && !link.silent)) {
            continue; /* the usual case, which needs no comparison */
        }
        struct link_figures usual = usual_link(view, i);
        struct sickness found = {0};
        if (!may_be_slow && is_much_slower(view, own_usual, usual)) {
            found = link_sickness(own_usual, usual, 0);
        } else if (is_much_slower(view, link, usual) && !is_much_slower(view, usual, own_usual) && yields_to(view, i)) {
            found = link_sickness(link, usual, member_at(view, i)->id);
        }
        if (found.kind > worst.kind) {
            worst = found;
        }
    }
    return worst;
}

/* A full disk is a sickness as long as most members have room. */
static struct sickness find_full_disk(const struct sickness_view *view)
{
    struct sickness found = {.kind = SICK_DISK_FULL, .own = view->vitals[view->own]->free_bytes};
    struct margin room = {0};
    for (size_t i = 0; i < member_count(view); i++) {
        const struct vitals *v = view->vitals[i];
        if (v != NULL) {
            margin_add_voter(&room, !v->disk_full);
        }
        if (v != NULL && !v->disk_full && (found.usual == 0 || v->free_bytes < found.usual)) {
            found.usual = v->free_bytes;
        }
    }
    return view->vitals[view->own]->disk_full && margin_has_majority(room) ? found : (struct sickness){0};
}

bool sickness_disk_is_much_slower(uint64_t write_us, uint64_t usual_us)
{
    return is_much_worse(write_us, usual_us, DISK_FLOOR_US);
}

static uint64_t disk_worst_us(const struct vitals *v)
{
    return MAX(v->disk_write_us, v->disk_wait_us);
}

static int compare_disks(const void *left, const void *right)
{
    uint64_t left_us = disk_worst_us(*(const struct vitals *const *)left);
    uint64_t right_us = disk_worst_us(*(const struct vitals *const *)right);
    return (left_us > right_us) - (left_us < right_us);
}

/* Rule 2: the part of a write's time that so many waits for a processor do not explain. */
static uint64_t less_load(const struct sickness_view *view, uint64_t write_us, uint64_t turns)
{
    return write_us - MIN(write_us, turns * view->late_us);
}

/* Compares this node's disk with the slowest one that the other voters would need for a majority. Its best figure meets
 * their worst, so that disks which become slow together do not accuse each other. */
static struct sickness find_slow_disk(const struct sickness_view *view)
{
    const struct vitals *own = view->vitals[view->own], *others[MEMBERS_MAX];
    size_t count = 0, majority = configuration_voter_count(view->configuration) / 2 + 1;
    for (size_t i = 0; i < member_count(view); i++) {
        const struct vitals *v = view->vitals[i];
        if (i != view->own && member_at(view, i)->voter_incoming && v != NULL && v->disk_write_us != 0) {
            others[count++] = v;
        }
    }
    if (count < majority || view->bears_slow_disk) {
        return (struct sickness){0};
    }
    qsort(others, count, sizeof(const struct vitals *), compare_disks);
    const struct vitals *usual = others[majority - 1];
    uint64_t hang_us = own->disk_hangs ? own->disk_wait_us : 0;
    uint64_t write_us = MAX(less_load(view, own->disk_write_us, TURNS_OF_A_WRITE),
                            less_load(view, hang_us, TURNS_OF_A_LONG_WRITE) / WRITES_IN_A_WAIT);
    if (!sickness_disk_is_much_slower(write_us, disk_worst_us(usual))) {
        return (struct sickness){0};
    }
    return (struct sickness){
        .kind = SICK_DISK_SLOW, .own = MAX(own->disk_write_us, hang_us), .usual = usual->disk_write_us};
}

struct sickness sickness_find(const struct sickness_view *view)
{
    ASSERT(view->own < member_count(view) && view->vitals[view->own] != NULL);
    uint64_t leader = leader_of(view);
    if (leader == 0 && !hears_majority(view)) {
        return (struct sickness){.kind = SICK_ALONE};
    }
    if (leader != 0 && view->is_leaderless) {
        return (struct sickness){.kind = SICK_CUT_OFF, .other = leader};
    }
    struct sickness found = find_bad_link(view);
    if (found.kind == SICK_NOT) {
        found = find_full_disk(view);
    }
    return found.kind != SICK_NOT ? found : find_slow_disk(view);
}

/* ---- whether the others can do without this node (rule 3) --------------------------------------------- */

/* Of two nodes that cannot both step aside, the one with the higher rank does. 0: the node does not want to. A node
 * whose links are all bad comes first, because it may be the reason why another one is cut off. A node that only waits
 * to return keeps its place against a bad disk, so that the two do not alternate, but not against a bad link. */
static unsigned rank_of(bool is_sick, const struct sickness *sickness, enum standing standing)
{
    unsigned weight = sickness->kind == SICK_LINK && sickness->other == 0 ? SICK_ALONE : sickness->kind;
    return 2 * (is_sick ? weight : MIN(weight, SICK_DISK_FULL)) + (standing_is_aside(standing) ? 1 : 0);
}

/* Whether the member `id` has stepped aside for its links, and the other sickness concerns only the link to it. A lossy
 * node's links stall one at a time, so a healthy node can seem to be cut off from it. */
static bool explains(uint64_t id, enum standing standing, const struct sickness *sickness, const struct sickness *other)
{
    return standing_is_aside(standing) && sickness->kind >= SICK_LINK && other->other == id;
}

static bool goes_first(const struct sickness_view *view, size_t at, const struct sickness_state *own)
{
    const struct vitals *v = view->vitals[at];
    if (v == NULL || at == view->own) {
        return false;
    }
    bool explains_own = explains(v->id, v->standing, &v->sickness, &own->sickness);
    if (explains_own != explains(member_at(view, view->own)->id, own->standing, &own->sickness, &v->sickness)) {
        return explains_own;
    }
    unsigned rank = rank_of(v->is_sick, &v->sickness, v->standing);
    unsigned own_rank = rank_of(own->is_sick, &own->sickness, own->standing);
    return rank > own_rank || (rank == own_rank && v->id > member_at(view, view->own)->id);
}

/* This node's own word is not enough, because its links may be the bad ones. */
bool sickness_member_is_gone(const struct sickness_view *view, size_t at)
{
    bool is_reached = view->vitals[at] != NULL, has_witness = false;
    for (size_t i = 0; i < member_count(view) && !is_reached; i++) {
        const struct link_figures *link = measured(view, i, at);
        is_reached = link != NULL && !link->silent;
        has_witness = has_witness || (link != NULL && i != view->own);
    }
    return !is_reached && has_witness;
}

static bool may_step_aside(const struct sickness_view *view, const struct sickness_state *own)
{
    if (!hears_majority(view)) {
        return true;
    }
    struct margin staying_voters = {0}, staying_members = {0};
    for (size_t i = 0; i < member_count(view); i++) {
        bool stays = i != view->own && !goes_first(view, i, own);
        margin_add_voter(&staying_members, stays);
        if (member_at(view, i)->voter_incoming) {
            margin_add_voter(&staying_voters, stays && !sickness_member_is_gone(view, i));
        }
    }
    return margin_has_majority(staying_voters) && margin_has_majority(staying_members);
}

/* ---- stepping aside and returning (rule 4) ------------------------------------------------------------ */

void sickness_state_check(const struct sickness_state *state)
{
    ASSERT((state->sickness.kind == SICK_NOT) == (!state->is_sick && !standing_is_aside(state->standing)));
    ASSERT((state->wait_us == 0) == (state->standing == STANDING_SOUND));
    ASSERT(state->wait_us <= RETURN_WAIT_MAX_US);
}

/* Whether a member has had a leader since before this node stopped being alone. If none has, the whole cluster was down
 * or split, and this node was no worse off than the others. But a node that hears of no member cannot conclude that. */
static bool others_went_on(const struct sickness_view *view, uint64_t sound_for_us)
{
    bool went_on = false, has_news = member_count(view) == 1;
    for (size_t i = 0; i < member_count(view); i++) {
        const struct vitals *v = view->vitals[i];
        went_on = went_on || (v != NULL && i != view->own && v->led_for_us > sound_for_us + SICK_FOR_US);
        has_news = has_news || (v != NULL && i != view->own);
    }
    return went_on || !has_news;
}

static void become_sound(struct sickness_state *state)
{
    state->standing = STANDING_SOUND;
    state->wait_us = 0;
}

static void consider_returning(struct sickness_state *state, const struct sickness_view *view, uint64_t now_us)
{
    uint64_t sound_for_us = now_us - state->found_us;
    /* A node that has just started was alone only because it had not connected yet. */
    if (state->sickness.kind == SICK_ALONE && (!state->has_had_leader || !others_went_on(view, sound_for_us))) {
        if (sound_for_us >= VITALS_DUE_US) {
            become_sound(state);
        }
    } else if (sound_for_us >= state->wait_us || !may_step_aside(view, state)) {
        state->standing = STANDING_RETURNED;
        state->returned_us = now_us;
    }
}

static bool is_doubtful(const struct sickness *sickness)
{
    if (sickness->kind != SICK_LINK || sickness->usual_delayed_permille == 0) {
        return false;
    }
    uint64_t own_us = sickness->own + delay_cost_us(sickness->own_delayed_permille);
    uint64_t usual_us = sickness->usual + delay_cost_us(sickness->usual_delayed_permille + DOUBT_PERMILLE);
    return !is_much_worse(own_us, usual_us, LINK_FLOOR_US);
}

static void consider_stepping_aside(struct sickness_state *state, const struct sickness_view *view, uint64_t now_us)
{
    /* A node that had to return while it was sick waits too, because the reason for that may come and go. */
    bool had_to_return = state->standing == STANDING_RETURNED && state->sick_since_us < state->returned_us;
    uint64_t lasts_us = is_doubtful(&state->sickness) ? DOUBTFUL_FOR_US : SICK_FOR_US;
    uint64_t from_us = had_to_return ? state->returned_us + state->wait_us : state->sick_since_us + lasts_us;
    if (state->is_sick && state->found_us >= from_us && may_step_aside(view, state)) {
        state->wait_us =
            state->standing == STANDING_SOUND ? RETURN_WAIT_US : MIN(2 * state->wait_us, RETURN_WAIT_MAX_US);
        state->standing = STANDING_ASIDE;
        state->harmed_us = 0;
    } else if (state->standing == STANDING_RETURNED && now_us - state->returned_us >= PROBATION_US) {
        become_sound(state);
    }
}

void sickness_step(struct sickness_state *state, const struct sickness_view *view, uint64_t now_us)
{
    struct sickness found = sickness_find(view);
    if (found.kind != SICK_NOT) {
        state->sickness = found;
        state->sick_since_us = state->is_sick ? state->sick_since_us : now_us;
        state->found_us = now_us;
    }
    state->is_sick = found.kind != SICK_NOT || (state->is_sick && now_us - state->found_us < SICK_GAP_US);
    if (standing_is_aside(state->standing)) {
        consider_returning(state, view, now_us);
    } else {
        consider_stepping_aside(state, view, now_us);
    }
    /* A node applies entries without waiting for its disk. So a slow disk alone does not harm its clients. */
    if (state->is_sick && (state->sickness.kind != SICK_DISK_SLOW || view->is_behind)) {
        state->harmed_us = now_us;
    }
    if (state->is_sick && standing_is_aside(state->standing)) {
        bool was_harmed = state->harmed_us != 0 && now_us - state->harmed_us < state->wait_us;
        state->standing = was_harmed ? STANDING_SENDS_AWAY : STANDING_ASIDE;
    }
    if (!state->is_sick && !standing_is_aside(state->standing)) {
        state->sickness = (struct sickness){0};
    }
    if (!standing_is_aside(state->standing) && view->vitals[view->own]->leader != 0) {
        state->has_had_leader = true;
    }
    sickness_state_check(state);
}

struct member_standing standings_find(const struct standings *standings, uint64_t id)
{
    for (size_t i = 0; i < standings->count; i++) {
        if (standings->items[i].id == id) {
            return standings->items[i];
        }
    }
    return (struct member_standing){.id = id, .standing = STANDING_SOUND};
}

uint64_t standings_nearest(const struct standings *standings, const struct vitals *own)
{
    const struct link_figures *best = NULL;
    for (const struct link_figures *link = own->links; link < own->links + own->link_count; link++) {
        bool is_known = !link->silent && link->round_trip_us != 0;
        bool is_nearer = best == NULL || link->round_trip_us + NEARER_US_MIN < best->round_trip_us / 4 * 3;
        if (is_known && is_nearer && standings_find(standings, link->id).standing == STANDING_SOUND) {
            best = link;
        }
    }
    return best != NULL ? best->id : 0;
}
