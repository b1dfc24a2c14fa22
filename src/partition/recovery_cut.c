/* SPDX-License-Identifier: Apache-2.0 */
/*
 * recovery_cut.c: finds the last revision at which groups agree; see recovery.h.
 *
 * A group's commits ascend in its log, and a survivor has a prefix of that log, perhaps followed by entries of a
 * deposed leader. So a forced group F and a partner P can disagree in four ways:
 *
 *  1. F is behind: P has a commit with F above F's horizon.
 *  2. F is ahead: a deposed leader of F has appended a DECIDE that was never committed, so P has aborted. The force
 *     commits it after all. This concerns only changes that F did not know to be committed.
 *  3. F has missed an earlier recovery, in which both went back.
 *  4. F has missed a split or merge that gave some of its keys to P. P then has only F's committed changes of those
 *     keys, so it may lack its half of a transaction that a deposed leader has appended.
 *
 * Going back removes whole revisions. A group that loses its part of a commit therefore takes its partners with it.
 */
#include "recovery.h"

struct search {
    struct group_state *states;
    size_t count;
    int64_t cut; /* INT64_MAX: no disagreement so far */
    /* The groups that go back. Some may have ended, but still connect the groups that they shared revisions with. */
    struct ledger going;
};

void group_state_force(struct group_state *s, int64_t certain)
{
    struct closure *c = &s->closure;
    if (!c->is_forced) {
        c->is_forced = c->is_closed = c->lost_writes = true;
        c->lacks_ledger = !s->has_ledger;
        c->horizon = s->revision;
        c->certain = certain;
    }
}

static struct group_state *state_of(const struct search *s, uint32_t group)
{
    for (size_t i = 0; i < s->count; i++) {
        if (s->states[i].group == group) {
            return &s->states[i];
        }
    }
    return NULL;
}

static void finish_if_owed(const struct search *s, struct group_state *participant)
{
    const struct group_state *decider = participant->prepared != 0 ? state_of(s, participant->decider) : NULL;
    for (size_t i = 0; decider != NULL && i < decider->owed_count; i++) {
        const struct owed_finish *owed = &decider->owed[i];
        if (owed->group != participant->group || owed->number != participant->prepared) {
            continue;
        }
        const struct ledger_partner *recorded = ledger_find(&decider->ledger, participant->group);
        if (recorded != NULL && ledger_partner_last(recorded) >= owed->revision) { /* else it ends leases */
            ledger_partner_add(ledger_partner_of(&participant->ledger, decider->group), owed->revision);
        }
        participant->revision = MAX(owed->revision, participant->revision);
        participant->prepared = 0;
    }
}

/* A forced group still finishes the commit that it was prepared for. */
static int64_t horizon_of(const struct group_state *forced)
{
    int64_t horizon = forced->closure.horizon;
    for (size_t i = 0; i < forced->ledger.count; i++) {
        horizon = MAX(ledger_partner_last(&forced->ledger.partners[i]), horizon);
    }
    return horizon;
}

/* The last revision at which the forced group certainly agrees with the other one. INT64_MAX: they agree. */
static int64_t agreed_until(const struct group_state *forced, int64_t horizon, const struct group_state *other)
{
    static const struct ledger_partner nothing = {0};
    int64_t certain = MIN(forced->closure.certain, horizon);
    if (forced->closure.lacks_ledger || !other->has_ledger) { /* any later revision may have been shared */
        return MAX(other->revision, horizon) > certain && !other->serves_none ? certain : INT64_MAX;
    }
    const struct ledger_partner *ours = ledger_find(&forced->ledger, other->group);
    const struct ledger_partner *theirs = ledger_find(&other->ledger, forced->group);
    ours = ours != NULL ? ours : &nothing;
    theirs = theirs != NULL ? theirs : &nothing;
    int64_t until = theirs->moved_revision > horizon ? certain : ledger_partner_free_until(theirs, horizon);
    if (!ledger_partner_has(theirs, ledger_partner_last(ours))) {
        int64_t shared = ledger_partner_last(theirs) < ledger_partner_last(ours) ? ledger_partner_last(theirs) : 0;
        until = MIN(ledger_partner_free_until(ours, MAX(forced->closure.certain, shared)), until);
    }
    const struct closure *past = &other->closure;
    bool has_missed_cut = horizon < past->last_opened && forced->closure.last_cut != past->last_cut &&
                          ledger_partner_newest(ours) > past->last_cut;
    return has_missed_cut ? MIN(past->last_cut, until) : until;
}

/* A backup has no ledger that would tell where its keys have been since. They may have been in any group that has
 * ended, or have come from any that has given keys away. */
static int64_t agreed_despite_moves(const struct search *s, int64_t backup_revision, const struct group_state *other)
{
    int64_t until = INT64_MAX;
    for (const struct ledger_partner *p = other->ledger.partners; p < other->ledger.partners + other->ledger.count;
         p++) {
        const struct group_state *partner = state_of(s, p->group);
        if (partner == NULL || partner->serves_none) {
            bool has_moved = p->moved_revision > backup_revision;
            until = MIN(has_moved ? backup_revision : ledger_partner_free_until(p, backup_revision), until);
        }
    }
    return until;
}

static void disagree(struct search *s, const struct group_state *a, const struct group_state *b, int64_t revision)
{
    if (revision != INT64_MAX) {
        s->cut = MIN(revision, s->cut);
        (void)ledger_partner_of(&s->going, a->group);
        (void)ledger_partner_of(&s->going, b->group);
    }
}

static void compare_with_others(struct search *s, const struct group_state *forced)
{
    int64_t horizon = horizon_of(forced);
    for (const struct group_state *other = s->states; other < s->states + s->count; other++) {
        if (other == forced) {
            continue;
        }
        if (forced->is_from_backup) {
            disagree(s, forced, other, agreed_despite_moves(s, horizon, other));
        }
        if (!other->is_from_backup) {
            disagree(s, forced, other, agreed_until(forced, horizon, other));
            continue;
        }
        /* A backup has no ledger. A survivor lacks none of its changes (struct recovery_request), but another backup
         * may. Either may have commits that this one lacks. */
        const struct ledger_partner *ours = ledger_find(&forced->ledger, other->group);
        bool is_known = !forced->closure.lacks_ledger;
        if (horizon < other->revision) {
            disagree(s, forced, other, forced->is_from_backup ? horizon : INT64_MAX);
        } else if (!is_known || (ours != NULL && ledger_partner_newest(ours) > other->revision)) {
            disagree(s, forced, other, horizon > other->revision ? other->revision : INT64_MAX);
        }
    }
}

/* Adds the groups that share a revision after the cut with one that goes back. False: there were no further ones. */
static bool spread(struct search *s)
{
    size_t before = s->going.count;
    for (const struct group_state *own = s->states; own < s->states + s->count; own++) {
        for (const struct ledger_partner *p = own->ledger.partners; p < own->ledger.partners + own->ledger.count; p++) {
            if (ledger_partner_newest(p) > s->cut &&
                (ledger_find(&s->going, own->group) != NULL || ledger_find(&s->going, p->group) != NULL)) {
                (void)ledger_partner_of(&s->going, own->group);
                (void)ledger_partner_of(&s->going, p->group);
            }
        }
    }
    return s->going.count > before;
}

struct recovery_cut recovery_find_cut(struct group_state *states, size_t count)
{
    struct search s = {.states = states, .count = count, .cut = INT64_MAX};
    for (size_t i = 0; i < count; i++) {
        finish_if_owed(&s, &states[i]);
    }
    bool has_forced = false;
    for (size_t i = 0; i < count; i++) {
        if (states[i].closure.is_forced && !states[i].serves_none) {
            has_forced = true;
            compare_with_others(&s, &states[i]);
        }
    }
    /* A survivor may have missed the cut to which an interrupted attempt has taken its partners back. Without forced
     * groups, all that must go back know it already, and some may even be open again. */
    for (size_t i = 0; has_forced && i < count; i++) {
        if (states[i].closure.cut != 0) {
            disagree(&s, &states[i], &states[i], states[i].closure.cut);
        }
    }
    while (spread(&s)) {
        /* each round adds a group */
    }
    struct recovery_cut cut = {.revision = s.cut == INT64_MAX ? 0 : s.cut};
    for (struct group_state *own = states; own < states + count; own++) {
        own->goes_back = ledger_find(&s.going, own->group) != NULL && !own->serves_none && own->revision > s.cut;
        if (own->goes_back && own->compact_revision > s.cut) {
            cut.compacted = own;
        }
    }
    ledger_free(&s.going);
    return cut;
}
