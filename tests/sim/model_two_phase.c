/* SPDX-License-Identifier: Apache-2.0 */
/*
 * model_two_phase.c: see model.h. Changes over several groups, as include/two_phase.h describes them. whole.h checks what
 * they do to keys. Here they only hold a group, and move its revision. The simulated clients send no change that a group
 * refuses because of its contents.
 */
#include "model.h"

#include "two_phase.h"

/* The place of the change; change_count: it is not known. */
static size_t find(const struct model *m, uint64_t name)
{
    size_t i = 0;
    while (i < m->change_count && m->changes[i].name != name) {
        i++;
    }
    return i;
}

static size_t count_in(const struct model *m, enum model_change_state state)
{
    size_t count = 0;
    for (size_t i = 0; i < m->change_count; i++) {
        count += m->changes[i].state == state ? 1 : 0;
    }
    return count;
}

/* The change is over. The oldest ones are forgotten, if there are too many. */
static void end(struct model *m, uint64_t name)
{
    size_t at = find(m, name);
    if (name <= m->change_forgotten) {
        return;
    }
    if (at == m->change_count) {
        ARRAY_RESERVE(m->changes, m->change_capacity, m->change_count + 1);
        m->changes[m->change_count++].name = name;
    }
    m->changes[at].state = MODEL_CHANGE_ENDED;
    if (count_in(m, MODEL_CHANGE_ENDED) <= MODEL_CHANGES_ENDED_MAX) {
        return;
    }
    size_t oldest = at;
    for (size_t i = 0; i < m->change_count; i++) {
        if (m->changes[i].state == MODEL_CHANGE_ENDED && m->changes[i].name < m->changes[oldest].name) {
            oldest = i;
        }
    }
    m->change_forgotten = m->changes[oldest].name;
    m->changes[oldest] = m->changes[--m->change_count];
}

static void decide(struct model *m, uint64_t name, int64_t revision)
{
    if (name <= m->change_forgotten || find(m, name) < m->change_count || m->taken != 0 ||
        count_in(m, MODEL_CHANGE_DECIDED) >= MODEL_CHANGES_DECIDED_MAX) {
        return;
    }
    ARRAY_RESERVE(m->changes, m->change_capacity, m->change_count + 1);
    m->changes[m->change_count++] = (struct model_change){.name = name, .state = MODEL_CHANGE_DECIDED};
    m->revision = revision;
}

bool model_change_step(struct model *m, int64_t number, const struct command *c)
{
    struct two_phase_decide d;
    struct two_phase_finish o;
    size_t at = 0;
    switch (c->op) {
    case COMMAND_PREPARE:
        m->taken = m->taken == 0 ? number : m->taken;
        return true;
    case COMMAND_DECIDE:
        if (two_phase_decide_decode(c->second, &d) != OK) {
            return false;
        }
        decide(m, two_phase_id(&d), number);
        return true;
    case COMMAND_FINISH:
        if (two_phase_finish_decode(c->second, &o) != OK) {
            return false;
        }
        if (m->taken != 0 && (int64_t)o.number == m->taken) {
            m->taken = 0;
            m->revision = o.committed ? o.revision : m->revision;
        }
        return true;
    case COMMAND_RESOLVE:
        if (find(m, (uint64_t)c->number) == m->change_count) {
            end(m, (uint64_t)c->number);
        }
        return true;
    case COMMAND_DONE:
        at = find(m, (uint64_t)c->number);
        if (at < m->change_count && m->changes[at].state == MODEL_CHANGE_DECIDED) {
            end(m, (uint64_t)c->number);
        }
        return true;
    default:
        return false;
    }
}
