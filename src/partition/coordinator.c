/* SPDX-License-Identifier: Apache-2.0 */
/*
 * coordinator.c: see coordinator.h.
 *
 * Rules
 *  1. PREPARE, FINISH, RESOLVE and DONE may be proposed twice. A second PREPARE gets another number, so the FINISH of
 *     the first does not end it. Recovery aborts it later.
 *  2. DECIDE is proposed again only if the last one had no effect. Otherwise RESOLVE tells what happened.
 *  3. The coordinator aborts by itself only before the first DECIDE. Afterwards a copy of that command may be under
 *     way, and could commit after the participants have aborted. So then only RESOLVE aborts.
 */
#include "coordinator.h"

#include <string.h>

enum phase { PHASE_PREPARE, PHASE_DECIDE, PHASE_RESOLVE, PHASE_FINISH, PHASE_DONE, PHASE_OVER };

/* The effect of the last command in a group. */
enum effect {
    EFFECT_DONE,
    EFFECT_NONE,    /* it can be proposed again */
    EFFECT_UNKNOWN, /* it may be applied, even later */
    EFFECT_REFUSED,
};

struct member {
    uint32_t group;
    struct two_phase_part part; /* its views point into `bytes` */
    struct bytes bytes;
    uint64_t number; /* of its PREPARE; 0: not known to be prepared */
    uint64_t changes;
    struct result *result;
    bool proposed; /* an answer is awaited */
    bool again;
    bool finished; /* it has applied FINISH */
};

struct coordinator {
    enum phase phase;
    struct member *members; /* the decider first, in the order of their numbers */
    size_t count;
    size_t next; /* PHASE_PREPARE: the member that is being prepared */
    uint64_t commit_id;
    struct buffer compares, ops; /* joined checks */
    uint16_t flags;              /* of PREPARE and DECIDE */
    bool want_all;
    bool recovers; /* it ends the commit of another coordinator, and has no client */
    bool stopped;
    bool decide_proposed;

    enum err refusal; /* of DECIDE; the client gets it when RESOLVE has confirmed the abort */
    bool answered;
    enum err error;
    struct buffer decision_bytes; /* backs `decision` */
    struct two_phase_decision decision;
};

/* ---- create -------------------------------------------------------------------------------------------------- */

static void member_set(struct member *m, const struct coordinator_part *from)
{
    const struct two_phase_part *p = &from->part;
    size_t size = p->from.size + p->to.size + p->body.size;
    m->group = from->group;
    m->bytes = (struct bytes){.data = mem_alloc(size), .size = size};
    uint8_t *room = m->bytes.data;
    m->part = *p;
    m->part.from = view_put(&room, p->from);
    m->part.to = view_put(&room, p->to);
    m->part.body = view_put(&room, p->body);
}

struct coordinator *coordinator_create(const struct coordinator_part *parts, size_t count, bool want_all, bool grows)
{
    ASSERT(count >= 2);
    ASSERT(count <= TWO_PHASE_GROUPS_MAX);
    struct coordinator *c = mem_zalloc(sizeof(*c));
    c->members = mem_zalloc(count * sizeof(*c->members));
    c->count = count;
    c->next = count - 1;
    c->want_all = want_all;
    c->flags = grows ? COMMAND_GROWS : 0;
    if (receipt_is_wanted(&parts[0].part.receipt)) {
        ASSERT(!grows);
        c->flags = COMMAND_FORM_0_4;
    }
    for (size_t i = 0; i < count; i++) {
        ASSERT(i == 0 || parts[i - 1].group < parts[i].group);
        member_set(&c->members[i], &parts[i]);
    }
    return c;
}

struct coordinator *coordinator_recover(uint32_t decider, uint64_t commit_id, uint32_t group, uint64_t number)
{
    struct coordinator *c = mem_zalloc(sizeof(*c));
    c->count = number == 0 ? 1 : 2;
    c->members = mem_zalloc(c->count * sizeof(*c->members));
    c->members[0].group = decider;
    if (number != 0) {
        ASSERT(group > decider);
        c->members[1] = (struct member){.group = group, .number = number};
    }
    c->commit_id = commit_id;
    c->recovers = true;
    c->phase = PHASE_RESOLVE;
    return c;
}

static void members_free(struct coordinator *c)
{
    for (size_t i = 0; i < c->count; i++) {
        bytes_free(&c->members[i].bytes);
        result_free(&c->members[i].result);
    }
    mem_free(c->members);
}

void coordinator_free(struct coordinator **c)
{
    struct coordinator *freed = *c;
    *c = NULL;
    if (freed == NULL) {
        return;
    }
    members_free(freed);
    buffer_free(&freed->compares);
    buffer_free(&freed->ops);
    buffer_free(&freed->decision_bytes);
    mem_free(freed);
}

/* ---- commands -------------------------------------------------------------------------------------------------- */

/* Lists the participants in the order of their PREPAREs, each with its own sub numbers. Returns the first free sub
 * number. */
static uint64_t number_changes(const struct coordinator *c, struct two_phase_participant *participants)
{
    uint64_t first_sub = 0;
    for (size_t i = c->count - 1; i > 0; i--) {
        const struct member *m = &c->members[i];
        *participants++ =
            (struct two_phase_participant){.group = m->group, .first_sub = (uint32_t)first_sub, .number = m->number};
        first_sub += m->changes;
    }
    return first_sub;
}

static void decide_encode(const struct coordinator *c, struct buffer *out)
{
    struct two_phase_decide d = {.participant_count = c->count - 1, .part = c->members[0].part};
    d.first_sub = (uint32_t)number_changes(c, d.participants);
    d.checks.compares = view_of(c->compares.data, c->compares.size);
    d.checks.ops = view_of(c->ops.data, c->ops.size);
    two_phase_decide_encode(&d, out);
}

static void finish_encode(const struct coordinator *c, const struct member *m, struct buffer *out)
{
    struct two_phase_finish finish;
    two_phase_finish_of(&c->decision, m->group, m->number, &finish);
    two_phase_finish_encode(&finish, out);
}

/* Returns the member that gets the next command; NULL: none. */
static struct member *next_member(struct coordinator *c)
{
    struct member *m = NULL;
    switch (c->phase) {
    case PHASE_PREPARE:
        m = &c->members[c->next];
        break;
    case PHASE_DECIDE:
    case PHASE_RESOLVE:
    case PHASE_DONE:
        m = &c->members[0];
        break;
    case PHASE_FINISH:
        for (size_t i = 1; i < c->count; i++) {
            if (c->members[i].number != 0 && !c->members[i].finished && !c->members[i].proposed) {
                return &c->members[i];
            }
        }
        return NULL;
    case PHASE_OVER:
        return NULL;
    }
    return m->proposed ? NULL : m;
}

bool coordinator_next(struct coordinator *c, struct coordinator_command *out)
{
    struct member *m = next_member(c);
    if (m == NULL) {
        return false;
    }
    *out = (struct coordinator_command){.group = m->group, .place = (uint32_t)(m - c->members), .again = m->again};
    switch (c->phase) {
    case PHASE_PREPARE: {
        const struct two_phase_prepare prepare = {
            .commit_id = c->commit_id, .decider = c->members[0].group, .part = m->part};
        out->op = COMMAND_PREPARE;
        out->flags = c->flags;
        two_phase_prepare_encode(&prepare, &out->second);
        break;
    }
    case PHASE_DECIDE:
        c->decide_proposed = true;
        out->op = COMMAND_DECIDE;
        out->flags = m->part.kind == TWO_PHASE_WIDE_LEASE ? COMMAND_WIDE : c->flags;
        decide_encode(c, &out->second);
        break;
    case PHASE_RESOLVE:
        out->op = COMMAND_RESOLVE;
        out->number = (int64_t)c->commit_id;
        break;
    case PHASE_FINISH:
        out->op = COMMAND_FINISH;
        finish_encode(c, m, &out->second);
        break;
    case PHASE_DONE:
        out->op = COMMAND_DONE;
        out->number = (int64_t)c->commit_id;
        break;
    case PHASE_OVER:
        break;
    }
    m->proposed = true;
    m->again = false;
    return true;
}

/* ---- answers ----------------------------------------------------------------------------------------------------- */

static enum effect effect_of(enum err error)
{
    switch (error) {
    case OK:
        return EFFECT_DONE;
    case ERR_PREPARED:
    case ERR_OVERLOAD:
    case ERR_NO_LEADER:
    case ERR_NOT_LEADER:
    case ERR_LEADER_CHANGED:
        return EFFECT_NONE;
    case ERR_TIMEOUT:
    case ERR_TOO_FAR_BEHIND:
    case ERR_STOPPED:
        return EFFECT_UNKNOWN;
    default:
        return EFFECT_REFUSED;
    }
}

static void answer(struct coordinator *c, enum err error)
{
    if (!c->answered) {
        c->answered = true;
        c->error = error;
    }
}

static bool all_finished(const struct coordinator *c)
{
    for (size_t i = 1; i < c->count; i++) {
        if (c->members[i].number != 0 && !c->members[i].finished) {
            return false;
        }
    }
    return true;
}

/* Begins to send FINISH to the prepared groups, or goes on to the next phase if all have it. */
static void finish_all(struct coordinator *c)
{
    c->phase = PHASE_FINISH;
    if (all_finished(c)) {
        c->phase = c->decision.state == TWO_PHASE_COMMITTED ? PHASE_DONE : PHASE_OVER;
    }
}

/* Aborts without asking the decider. That is safe only while no DECIDE can take effect (rule 3). */
static void abort_commit(struct coordinator *c, enum err error)
{
    answer(c, error);
    c->decision = (struct two_phase_decision){.commit_id = c->commit_id, .state = TWO_PHASE_ABORTED};
    finish_all(c);
}

static void prepared(struct coordinator *c, struct member *m, const struct result *result)
{
    struct two_phase_checks checks;
    struct two_phase_participant unused[TWO_PHASE_GROUPS_MAX];
    uint64_t number = 0;
    enum err error = two_phase_prepared_decode(result_message(result), &number, &checks);
    if (error != OK || number == 0) {
        abort_commit(c, ERR_ABORTED); /* recovery frees the group */
        return;
    }
    m->number = number;
    m->changes = checks.changes;
    c->commit_id = c->commit_id == 0 ? number : c->commit_id;
    two_phase_checks_join(&c->compares, &c->ops, &checks);
    if (number_changes(c, unused) >
        TWO_PHASE_CHANGES_MAX * (m->part.kind == TWO_PHASE_WIDE_LEASE ? COMMAND_WIDE_REVISIONS : 1)) {
        abort_commit(c, ERR_TOO_MANY_OPS);
    } else if (c->stopped) {
        abort_commit(c, ERR_ABORTED);
    } else if (--c->next == 0) {
        c->phase = PHASE_DECIDE;
    }
}

/* Copies the decision out of the result. False: it has none. */
static bool decision_take(struct coordinator *c, const struct result *result)
{
    struct view message = result_message(result);
    buffer_free(&c->decision_bytes);
    buffer_append(&c->decision_bytes, message.data, message.size);
    return two_phase_decision_decode(view_of(c->decision_bytes.data, c->decision_bytes.size), &c->decision) == OK;
}

/* A coordinator that recovers a commit sends FINISH to every participant that the decision names. */
static void learn_members(struct coordinator *c)
{
    const struct two_phase_decision *d = &c->decision;
    if (!c->recovers || d->state != TWO_PHASE_COMMITTED) {
        return;
    }
    struct member waiting = c->count > 1 ? c->members[1] : (struct member){0};
    bool named = waiting.number == 0;
    struct member *members = mem_zalloc((d->participant_count + 2) * sizeof(*members));
    size_t count = 0;
    members[count++] = c->members[0];
    for (size_t i = 0; i < d->participant_count; i++) {
        members[count++] = (struct member){.group = d->participants[i].group, .number = d->participants[i].number};
        named = named || (d->participants[i].group == waiting.group && d->participants[i].number == waiting.number);
    }
    if (!named) {
        members[count++] = waiting;
    }
    mem_free(c->members);
    c->members = members;
    c->count = count;
}

static void decided(struct coordinator *c, struct member *m, struct result **result)
{
    if (!decision_take(c, *result) || c->decision.state != TWO_PHASE_COMMITTED) {
        c->phase = PHASE_RESOLVE;
        return;
    }
    m->result = *result;
    *result = NULL;
    if (!c->want_all) {
        answer(c, OK);
    }
    finish_all(c);
}

static void resolved(struct coordinator *c, const struct result *result)
{
    if (!decision_take(c, result)) {
        return; /* ask again */
    }
    switch (c->decision.state) {
    case TWO_PHASE_ABORTED:
        answer(c, c->refusal != OK ? c->refusal : ERR_ABORTED);
        break;
    case TWO_PHASE_COMMITTED: /* but the decider's result is lost */
    case TWO_PHASE_OVER:
        answer(c, ERR_TIMEOUT);
        break;
    }
    learn_members(c);
    finish_all(c);
}

/* The member has applied FINISH. result NULL: another coordinator was faster, and has got the result. */
static void finished(struct coordinator *c, struct member *m, struct result **result)
{
    m->finished = true;
    if (result != NULL) {
        m->result = *result;
        *result = NULL;
    }
    if (!all_finished(c)) {
        return;
    }
    bool complete = true;
    for (size_t i = 0; i < c->count; i++) {
        complete = complete && c->members[i].result != NULL;
    }
    answer(c, complete ? OK : ERR_TIMEOUT);
    finish_all(c);
}

void coordinator_answer(struct coordinator *c, uint32_t place, enum err error, struct result **result)
{
    ASSERT(place < c->count);
    struct member *m = &c->members[place];
    enum effect effect = effect_of(error);
    ASSERT(m->proposed);
    m->proposed = false;
    m->again =
        effect == EFFECT_NONE || effect == EFFECT_UNKNOWN || (effect == EFFECT_REFUSED && c->phase >= PHASE_RESOLVE);
    switch (c->phase) {
    case PHASE_PREPARE:
        if (effect == EFFECT_DONE) {
            prepared(c, m, *result);
        } else if (effect != EFFECT_NONE || c->stopped) {
            abort_commit(c, effect == EFFECT_REFUSED && error != ERR_NOT_FOUND ? error : ERR_ABORTED);
        }
        break;
    case PHASE_DECIDE:
        if (effect == EFFECT_DONE) {
            decided(c, m, result);
        } else if (effect != EFFECT_NONE || c->stopped) {
            c->refusal = effect == EFFECT_REFUSED && error != ERR_DECIDED ? error : OK;
            c->phase = PHASE_RESOLVE;
        }
        break;
    case PHASE_RESOLVE:
        if (effect == EFFECT_DONE) {
            resolved(c, *result);
        } else if (error == ERR_NOT_FOUND) { /* a decider ends only after all of its commits are done */
            abort_commit(c, ERR_TIMEOUT);
        }
        break;
    case PHASE_FINISH:
        if (effect == EFFECT_DONE || error == ERR_DECIDED || error == ERR_NOT_FOUND) {
            finished(c, m, effect == EFFECT_DONE ? result : NULL);
        }
        break;
    case PHASE_DONE:
        c->phase = effect == EFFECT_DONE || effect == EFFECT_REFUSED ? PHASE_OVER : PHASE_DONE;
        break;
    case PHASE_OVER:
        break;
    }
    result_free(result);
}

void coordinator_stop(struct coordinator *c)
{
    c->stopped = true;
    if ((c->phase == PHASE_PREPARE && !c->members[c->next].proposed) || coordinator_decides_next(c)) {
        abort_commit(c, ERR_ABORTED);
    } else if (c->phase == PHASE_DECIDE && !c->members[0].proposed) {
        c->phase = PHASE_RESOLVE;
    }
}

/* ---- the client -------------------------------------------------------------------------------------------------- */

bool coordinator_has_answer(const struct coordinator *c)
{
    return c->answered;
}

enum err coordinator_error(const struct coordinator *c)
{
    ASSERT(c->answered);
    return c->error;
}

int64_t coordinator_revision(const struct coordinator *c)
{
    ASSERT(c->answered);
    ASSERT(c->error == OK);
    return c->decision.revision;
}

struct result *coordinator_result(const struct coordinator *c, size_t part)
{
    ASSERT(part < c->count);
    return c->members[part].result;
}

bool coordinator_decides_next(const struct coordinator *c)
{
    return c->phase == PHASE_DECIDE && !c->decide_proposed;
}

size_t coordinator_group_count(const struct coordinator *c)
{
    return c->count;
}

uint32_t coordinator_group(const struct coordinator *c, size_t part)
{
    ASSERT(part < c->count);
    return c->members[part].group;
}

bool coordinator_is_confirmed(const struct coordinator *c, size_t part)
{
    ASSERT(part < c->count);
    return coordinator_is_committed(c) && (part == 0 || c->members[part].finished);
}

bool coordinator_is_committed(const struct coordinator *c)
{
    return c->decision.state == TWO_PHASE_COMMITTED;
}

bool coordinator_is_over(const struct coordinator *c)
{
    return c->phase == PHASE_OVER;
}
