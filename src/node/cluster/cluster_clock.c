/* SPDX-License-Identifier: Apache-2.0 */
/* cluster_clock.c: see cluster_clock.h. */
#include "cluster_clock.h"

#include <stdlib.h>

static size_t place_of(const struct cluster_clock *c, uint64_t id)
{
    size_t at = 0;
    while (at < c->count && c->members[at].id != id) {
        at++;
    }
    return at;
}

void cluster_clock_note(struct cluster_clock *c, const struct member_clock *member)
{
    ASSERT(member->own.least_us <= member->own.most_us);
    size_t at = place_of(c, member->id);
    if (at < MEMBERS_MAX) {
        c->members[at] = *member;
        c->count = MAX(at + 1, c->count);
    }
}

void cluster_clock_forget(struct cluster_clock *c, uint64_t id)
{
    size_t at = place_of(c, id);
    if (at < c->count) {
        c->members[at] = c->members[--c->count];
    }
}

const struct member_clock *cluster_clock_find(const struct cluster_clock *c, uint64_t id)
{
    size_t at = place_of(c, id);
    return at < c->count ? &c->members[at] : NULL;
}

/* ---- the rules ------------------------------------------------------------------------------------- */

static int64_t distance_us(int64_t a_us, int64_t b_us)
{
    return MAX(a_us - b_us, b_us - a_us);
}

/* Chooses one offset from the range. A slow answer does not show that a clock differs, so this takes the offset that is
 * nearest to the expected one. If all clocks agree, the cluster's clock is therefore exactly this machine's. */
static int64_t estimate_us(const struct cluster_clock *c, struct clock_range range)
{
    bool own_is_off = c->settled && distance_us(c->own_offset_us, c->offset_us) > CLOCK_TOLERANCE_US;
    int64_t expected_us = own_is_off ? c->offset_us : c->own_offset_us;
    return MIN(MAX(expected_us, range.least_us), range.most_us);
}

/* The known clocks of the members. */
struct poll {
    size_t count;
    /* In ascending order. There is room for one more than MEMBERS_MAX, because this node may be no member yet. */
    int64_t offsets_us[MEMBERS_MAX + 1];
    bool has_majority, has_all;
    const struct member_clock *settled; /* a member whose result is settled; NULL: none */
};

static int compare_offsets(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

static void take_poll(const struct cluster_clock *c, const struct clock_view *view, struct poll *out)
{
    const struct configuration *members = view->configuration;
    size_t voters = 0, heard_voters = 0;
    *out = (struct poll){.count = 1, .offsets_us = {c->own_offset_us}, .has_all = true};
    for (size_t i = 0; i < members->count; i++) {
        const struct member *m = &members->members[i];
        const struct member_clock *known = m->id == view->own_id ? NULL : cluster_clock_find(c, m->id);
        bool heard = known != NULL || m->id == view->own_id;
        if (known != NULL) {
            out->offsets_us[out->count++] = estimate_us(c, known->own);
            if (known->settled) {
                out->settled = known;
            }
        }
        voters += m->voter_incoming;
        heard_voters += m->voter_incoming && heard;
        out->has_all = out->has_all && heard;
    }
    out->has_majority = 2 * heard_voters > voters;
    qsort(out->offsets_us, out->count, sizeof(out->offsets_us[0]), compare_offsets);
}

/* Returns the offset that decides between two clocks in the middle (rule 2). */
static int64_t reference_us(const struct cluster_clock *c, const struct clock_view *view, const struct poll *poll)
{
    if (c->settled) {
        return c->offset_us;
    }
    if (poll->settled != NULL) {
        return estimate_us(c, poll->settled->cluster);
    }
    return view->marked_ms * 1000 - (int64_t)view->now_us;
}

/* Applies rules 1, 2 and 4, and decides whether the clock is settled. */
static void follow_median(struct cluster_clock *c, const struct clock_view *view)
{
    struct poll poll;
    take_poll(c, view, &poll);
    if (c->settled && !poll.has_majority) {
        return;
    }
    int64_t lower_us = poll.offsets_us[(poll.count - 1) / 2], upper_us = poll.offsets_us[poll.count / 2];
    int64_t near_us = reference_us(c, view, &poll);
    c->offset_us = distance_us(lower_us, near_us) <= distance_us(upper_us, near_us) ? lower_us : upper_us;
    if (c->settled || !poll.has_majority) {
        return;
    }
    bool tied = upper_us - lower_us > CLOCK_TOLERANCE_US && !poll.has_all && poll.settled == NULL;
    if (tied && c->tie_ends_us == 0) {
        c->tie_ends_us = view->now_us + CLOCK_TIE_US;
    }
    c->settled = !tied || view->now_us >= c->tie_ends_us;
}

int64_t cluster_clock_decide(struct cluster_clock *c, const struct clock_view *view)
{
    ASSERT(c->own_offset_us != 0);
    const struct member_clock *leader = cluster_clock_find(c, view->leader_id);
    int64_t before_us = c->offset_us;
    bool was_settled = c->settled;
    if (leader != NULL && leader->settled) {
        c->offset_us = estimate_us(c, leader->cluster);
        c->settled = true;
    } else {
        follow_median(c, view);
    }
    ASSERT(c->settled || !was_settled);
    return was_settled && distance_us(c->offset_us, before_us) > CLOCK_TOLERANCE_US ? c->offset_us - before_us : 0;
}
