/* SPDX-License-Identifier: Apache-2.0 */
/*
 * model_two_phase.c: see model.h. Two-phase commits, as include/two_phase.h describes them. whole.h checks what
 * they do to keys. Here they only hold a group, and move its revision. The simulated clients send no commit that a group
 * refuses because of its contents.
 */
#include "model.h"

#include "two_phase.h"

/* The place of the commit; commit_count: it is not known. */
static size_t find(const struct model *m, uint64_t id)
{
    size_t i = 0;
    while (i < m->commit_count && m->commits[i].id != id) {
        i++;
    }
    return i;
}

static size_t count_in(const struct model *m, enum model_commit_state state)
{
    size_t count = 0;
    for (size_t i = 0; i < m->commit_count; i++) {
        count += m->commits[i].state == state ? 1 : 0;
    }
    return count;
}

/* The commit is over. The oldest ones are forgotten, if there are too many. */
static void end(struct model *m, uint64_t id)
{
    size_t at = find(m, id);
    if (id <= m->commit_forgotten) {
        return;
    }
    if (at == m->commit_count) {
        ARRAY_RESERVE(m->commits, m->commit_capacity, m->commit_count + 1);
        m->commits[m->commit_count++].id = id;
    }
    m->commits[at].state = MODEL_COMMIT_ENDED;
    if (count_in(m, MODEL_COMMIT_ENDED) <= MODEL_COMMITS_ENDED_MAX) {
        return;
    }
    size_t oldest = at;
    for (size_t i = 0; i < m->commit_count; i++) {
        if (m->commits[i].state == MODEL_COMMIT_ENDED && m->commits[i].id < m->commits[oldest].id) {
            oldest = i;
        }
    }
    m->commit_forgotten = m->commits[oldest].id;
    m->commits[oldest] = m->commits[--m->commit_count];
}

static void decide(struct model *m, uint64_t id, int64_t revision)
{
    if (id <= m->commit_forgotten || find(m, id) < m->commit_count || m->prepared != 0 ||
        count_in(m, MODEL_COMMIT_DECIDED) >= MODEL_COMMITS_DECIDED_MAX) {
        return;
    }
    ARRAY_RESERVE(m->commits, m->commit_capacity, m->commit_count + 1);
    m->commits[m->commit_count++] = (struct model_commit){.id = id, .state = MODEL_COMMIT_DECIDED};
    m->revision = revision;
}

bool model_two_phase_step(struct model *m, int64_t number, const struct command *c)
{
    struct two_phase_decide d;
    struct two_phase_finish o;
    size_t at = 0;
    switch (c->op) {
    case COMMAND_PREPARE:
        m->prepared = m->prepared == 0 ? number : m->prepared;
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
        if (m->prepared != 0 && (int64_t)o.number == m->prepared) {
            m->prepared = 0;
            m->revision = o.committed ? o.revision : m->revision;
        }
        return true;
    case COMMAND_RESOLVE:
        if (find(m, (uint64_t)c->number) == m->commit_count) {
            end(m, (uint64_t)c->number);
        }
        return true;
    case COMMAND_DONE:
        at = find(m, (uint64_t)c->number);
        if (at < m->commit_count && m->commits[at].state == MODEL_COMMIT_DECIDED) {
            end(m, (uint64_t)c->number);
        }
        return true;
    default:
        return false;
    }
}
