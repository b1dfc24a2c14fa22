/* SPDX-License-Identifier: Apache-2.0 */
/* sequencer.c: see sequencer.h. */
#include "sequencer.h"

#include <string.h>

void sequencer_free(struct sequencer *s)
{
    mem_free(s->groups);
    memset(s, 0, sizeof(*s));
}

static struct sequencer_group *group_of(struct sequencer *s, uint32_t group)
{
    for (size_t i = 0; i < s->group_count; i++) {
        if (s->groups[i].group == group) {
            return &s->groups[i];
        }
    }
    ARRAY_RESERVE(s->groups, s->group_capacity, s->group_count + 1);
    struct sequencer_group *added = &s->groups[s->group_count++];
    memset(added, 0, sizeof(*added));
    added->group = group;
    return added;
}

void sequencer_apply_bound(struct sequencer *s, int64_t bound)
{
    if (bound > s->bound) {
        s->bound = bound;
    }
}

void sequencer_apply_leader(struct sequencer *s, uint32_t group, uint64_t term)
{
    struct sequencer_group *g = group_of(s, group);
    if (term > g->term) {
        g->term = term;
    }
}

void sequencer_forget(struct sequencer *s, uint32_t group)
{
    for (size_t i = 0; i < s->group_count; i++) {
        if (s->groups[i].group == group) {
            s->groups[i] = s->groups[--s->group_count];
            return;
        }
    }
}

void sequencer_lead(struct sequencer *s, uint64_t term)
{
    ASSERT(term > 0);
    s->term = term;
    s->counts = false;
    for (size_t i = 0; i < s->group_count; i++) {
        s->groups[i].open = false;
        s->groups[i].appended_term = 0;
    }
}

void sequencer_stop(struct sequencer *s)
{
    s->term = 0;
    s->counts = false;
}

void sequencer_start(struct sequencer *s, int64_t revision)
{
    ASSERT(s->term > 0);
    s->counts = true;
    s->revision = MAX(revision, s->bound);
    s->first_revision = s->revision;
    s->others_revision = s->revision;
    s->appended_bound = s->bound;
}

void sequencer_ask(struct sequencer *s, const struct sequence_question *question, bool confirmed)
{
    if (s->term == 0) {
        return;
    }
    struct sequencer_group *g = group_of(s, question->group);
    const struct sequence_question *open = &g->question;
    if (g->open && question->term == open->term && question->number == open->number) {
        g->confirmed = g->confirmed || confirmed; /* repeated */
        return;
    }
    bool newer = question->term > open->term || (question->term == open->term && question->number > open->number);
    if (question->term < g->term || (g->open && !newer)) {
        return;
    }
    g->question = *question;
    g->open = true;
    g->confirmed = confirmed;
    g->round = 0;
}

bool sequencer_needs_round(const struct sequencer *s)
{
    for (size_t i = 0; i < s->group_count && s->term > 0; i++) {
        const struct sequencer_group *g = &s->groups[i];
        if (g->open && !g->confirmed && g->round == 0) {
            return true;
        }
    }
    return false;
}

void sequencer_round_begins(struct sequencer *s, uint64_t round)
{
    for (size_t i = 0; i < s->group_count; i++) {
        struct sequencer_group *g = &s->groups[i];
        if (g->open && !g->confirmed && g->round == 0) {
            g->round = round;
        }
    }
}

void sequencer_round_ends(struct sequencer *s, uint64_t round, bool held)
{
    for (size_t i = 0; i < s->group_count; i++) {
        struct sequencer_group *g = &s->groups[i];
        if (g->round != 0 && g->round <= round) {
            g->confirmed = g->confirmed || held;
            g->round = 0;
        }
    }
}

/* The term of the leader that gets answers for this group. */
static uint64_t registered_term(const struct sequencer *s, const struct sequencer_group *g)
{
    return g->group == 0 ? s->term : g->term;
}

bool sequencer_wants_entry(const struct sequencer *s, struct sequencer_entry *out)
{
    if (!s->counts) {
        return false;
    }
    int64_t wanted = s->revision;
    for (size_t i = 0; i < s->group_count; i++) {
        const struct sequencer_group *g = &s->groups[i];
        if (!g->open) {
            continue;
        }
        if (g->question.term > registered_term(s, g) && g->question.term > g->appended_term) {
            *out = (struct sequencer_entry){.group = g->group, .term = g->question.term};
            return true;
        }
        wanted += g->question.writes;
    }
    int64_t ahead = MAX(wanted - s->first_revision, SEQUENCER_AHEAD_MIN);
    ahead = MIN(ahead, SEQUENCER_AHEAD_MAX);
    if (wanted + ahead / 2 <= s->appended_bound) {
        return false;
    }
    *out = (struct sequencer_entry){.is_bound = true, .bound = wanted + ahead};
    return true;
}

void sequencer_appended(struct sequencer *s, const struct sequencer_entry *entry)
{
    if (entry->is_bound) {
        s->appended_bound = entry->bound;
    } else {
        group_of(s, entry->group)->appended_term = entry->term;
    }
}

static bool may_answer(const struct sequencer *s, const struct sequencer_group *g)
{
    const struct sequence_question *q = &g->question;
    return g->open && g->confirmed && q->term == registered_term(s, g) &&
           (q->writes == 0 || s->revision + q->writes <= s->bound);
}

/* The place of a group that can get its answer now; SIZE_MAX: none. */
static size_t next_answer(const struct sequencer *s)
{
    for (size_t i = 0; i < s->group_count && s->counts; i++) {
        if (may_answer(s, &s->groups[i])) {
            return i;
        }
    }
    return SIZE_MAX;
}

bool sequencer_can_answer(const struct sequencer *s)
{
    return next_answer(s) != SIZE_MAX;
}

bool sequencer_take_answer(struct sequencer *s, struct sequence_answer *out)
{
    size_t at = next_answer(s);
    if (at == SIZE_MAX) {
        return false;
    }
    struct sequencer_group *g = &s->groups[at];
    if (g->group != s->last_group) {
        s->last_group = g->group;
        s->others_revision = s->revision;
    }
    *out = (struct sequence_answer){
        .group = g->group,
        .term = g->question.term,
        .number = g->question.number,
        .member_id = g->question.member_id,
        .revision = s->revision,
        .others_revision = s->others_revision,
    };
    s->revision += g->question.writes;
    g->open = false;
    return true;
}
