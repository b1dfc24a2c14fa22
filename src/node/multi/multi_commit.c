/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_commit.c: transactions, range deletes and ends of leases whose keys are in several groups. partition/coordinator.h
 * knows the steps of such a change.
 * This file makes a coordinator of a client's request, proposes its commands in the groups, and joins
 * the groups' answers.
 *
 * A change that was given up had no effect, so it begins again until its client has timed out. Changes that another node
 * has left unfinished are ended here, too (CLIENT_RECOVER).
 *
 * A change holds its higher groups while it waits for a lower one. Once DECIDE is proposed, only the decider can free them.
 * So a lower group without a majority would stop healthy groups. *Probes* prevent that:
 *  1. Before the first PREPARE, each lower group commits an entry without effect. That shows that it has a majority. It also
 *     answers a read, which shows that no older change holds it for good. Group 0 needs no probe: no PREPARE works without it.
 *  2. If the TAKEs were slow, the decider commits another such entry before DECIDE. If it does not, the groups are freed.
 */
#include "multi_state.h"

#include "partition/txn_parts.h"
#include "partition/coordinator.h"
#include "multi_job.h"

#define CHANGE_AGAIN_US UINT64_C(10000) /* before a command that was refused is proposed again */

#define PLACE_PROBE UINT32_MAX

/* A command of the coordinator in one group, or a probe. */
struct change_step {
    struct multi_asker asker; /* first, see step_of */
    struct multi_commit *change;
    struct change_step *next;
    uint32_t group, place;
    uint64_t number;      /* of the step; 0: it waits for the change's deadline `again` */
    struct bytes command; /* empty: it is a read */
    uint64_t until_us; /* the command or its answer was lost if no reply has come by then. Unsent: it waits so long */
};

struct multi_commit {
    struct multi_commit *next, *previous;
    struct deadline until; /* the client waits no longer */
    struct deadline again;
    struct raft_propose *request; /* NULL: it has no client, or the client has its answer */
    struct coordinator *coordinator;
    struct change_step *steps;
    uint64_t settled_change, settled_take; /* of CLIENT_RECOVER */
    size_t probes;                         /* among the steps */
    uint64_t probed_us;                    /* when the decider has answered its last probe */
    uint64_t probe_until_us;               /* the groups are freed if probes are left then; 0: none is held */

    /* A transaction; a range delete is one with a single operation. Without a body: the DECIDE of an end of leases. */
    struct buffer encoded;
    struct txn_body *body;
    bool is_delete;
    size_t part_count;
    size_t key_order[TWO_PHASE_GROUPS_MAX]; /* the parts in the order of their keys */
};

static struct change_step *step_of(struct multi_asker *asker)
{
    _Static_assert(offsetof(struct change_step, asker) == 0, "an asker begins where its step does");
    return (struct change_step *)(void *)asker;
}

static void change_continue(struct multi_actor *a, struct multi_commit *c);

/* ---- life ------------------------------------------------------------------------------------------------ */

static struct multi_commit *change_create(struct multi_actor *a)
{
    struct multi_commit *c = mem_zalloc(sizeof(*c));
    c->until.expired = multi_commit_expired;
    c->again.expired = multi_commit_again;
    c->next = a->changes;
    if (a->changes != NULL) {
        a->changes->previous = c;
    }
    a->changes = c;
    a->change_count++;
    return c;
}

static void step_free(struct multi_actor *a, struct change_step **at)
{
    struct change_step *step = *at;
    *at = step->next;
    if (step->number != 0) {
        multi_forget(a, step->number);
    }
    step->change->probes -= step->place == PLACE_PROBE ? 1 : 0;
    bytes_free(&step->command);
    mem_free(step);
}

static void change_free(struct multi_actor *a, struct multi_commit *c)
{
    while (c->steps != NULL) {
        step_free(a, &c->steps);
    }
    deadlines_clear(&a->deadlines, &c->until);
    deadlines_clear(&a->deadlines, &c->again);
    *(c->previous != NULL ? &c->previous->next : &a->changes) = c->next;
    if (c->next != NULL) {
        c->next->previous = c->previous;
    }
    a->change_count--;
    coordinator_free(&c->coordinator);
    MSG_FREE(c->request);
    mem_free(c->body);
    buffer_free(&c->encoded);
    mem_free(c);
}

/* ---- the client's answer ----------------------------------------------------------------------------------- */

/* A range delete's answer is that of its only operation. */
static struct result *delete_answer(struct result **txn)
{
    struct result *inner = (*txn)->responses[0].result;
    (*txn)->responses[0].result = NULL;
    inner->revision = (*txn)->revision;
    result_free(txn);
    return inner;
}

static struct result *join(const struct multi_commit *c)
{
    if (c->body == NULL) {
        struct result *decision = result_create();
        result_add(decision, &coordinator_result(c->coordinator, 0)->kvs[0], false);
        return decision;
    }
    struct result *parts[TWO_PHASE_GROUPS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < c->part_count; i++) {
        struct result *part = coordinator_result(c->coordinator, c->key_order[i]);
        if (part != NULL) {
            parts[count++] = part;
        }
    }
    struct result *joined = txn_parts_join(c->body, coordinator_revision(c->coordinator), parts, count);
    return joined != NULL && c->is_delete ? delete_answer(&joined) : joined;
}

static void answer(struct multi_actor *a, struct multi_commit *c)
{
    enum err error = coordinator_error(c->coordinator);
    struct result *result = NULL;
    if (error == ERR_LEASE_UNKNOWN_HERE && REQUEST_CLIENT_OF(c->request->request_id) != a->index) {
        multi_write_take(a, c->request);
        c->request = NULL;
    } else if (error == ERR_TIMEOUT || error == ERR_MOVED || error == ERR_NOT_AGREED) {
        multi_refuse(a, c->request->request_id, error);
    } else {
        result = error == OK ? join(c) : result_create();
        if (result == NULL) { /* the answers do not fit together, which a changed map may cause */
            multi_refuse(a, c->request->request_id, ERR_TIMEOUT);
        } else {
            result->error = error == OK ? result->error : error;
            multi_answer(a, c->request->request_id, &result, 0);
        }
    }
    deadlines_clear(&a->deadlines, &c->until);
    MSG_FREE(c->request);
}

/* ---- commands ------------------------------------------------------------------------------------------------ */

/* The command inside AT, as every command that needs a number. */
static struct bytes command_of(const struct multi_commit *c, struct coordinator_command *from)
{
    bool checks = from->op == COMMAND_PREPARE && c->request != NULL;
    struct command command = {.op = from->op, .flags = from->flags, .number = from->number};
    if (from->second.size > 0) {
        command.second = view_of(from->second.data, from->second.size);
    }
    struct bytes out = multi_command(&command, checks ? command_checked_index(bytes_view(&c->request->command)) : 0);
    buffer_free(&from->second);
    return out;
}

static void again_at(struct multi_actor *a, struct multi_commit *c, uint64_t at_us)
{
    if (!deadline_is_set(&c->again) || at_us < c->again.at_us) {
        deadlines_set(&a->deadlines, &c->again, at_us);
    }
}

static void step_end(struct multi_actor *a, struct change_step *step, enum err error, struct result **result)
{
    struct multi_commit *c = step->change;
    struct change_step **at = &c->steps;
    uint32_t place = step->place;
    if (place == PLACE_PROBE && error != OK && error != ERR_NOT_FOUND) {
        step->number = step->until_us = 0;
        again_at(a, c, a->now_us + CHANGE_AGAIN_US);
        return;
    }
    if (place == PLACE_PROBE && step->group == coordinator_group(c->coordinator, 0) && step->command.size > 0) {
        c->probed_us = a->now_us;
    }
    while (*at != step) {
        at = &(*at)->next;
    }
    step_free(a, at);
    if (place != PLACE_PROBE) {
        coordinator_answer(c->coordinator, place, error, result);
    }
    result_free(result);
    change_continue(a, c);
}

static void take_reply(struct multi_actor *a, struct multi_asker *asker, uint64_t number, struct client_reply *reply)
{
    enum err error = reply->error == ERR_MOVED ? ERR_NO_LEADER : reply->error; /* the replica has left this node */
    struct result *result = reply->result;
    UNUSED(number);
    reply->result = NULL;
    if (error == OK && result != NULL && result->error != OK) {
        error = step_of(asker)->place == PLACE_PROBE ? OK : result->error;
        result_free(&result);
    }
    MSG_FREE(reply);
    step_end(a, step_of(asker), error, &result);
}

/* False: the group does not run here. */
static bool step_send(struct multi_actor *a, struct change_step *step)
{
    const struct group_actors *group = multi_group(a, step->group);
    if (group == NULL) {
        return false;
    }
    step->until_us = multi_timeout_us(a);
    again_at(a, step->change, step->until_us);
    if (step->command.size == 0) {
        step->number =
            multi_ask(a, &step->asker, group, true, &(struct query){.kind = QUERY_REVISION}, NULL, step->until_us);
        return true;
    }
    step->number = multi_step(a, &step->asker);
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->group = step->group;
    m->request_id = step->number;
    m->deadline_us = step->until_us;
    m->command = bytes_copy(bytes_view(&step->command));
    ACTOR_SEND(group->raft, m);
    return true;
}

static struct change_step *step_create(struct multi_commit *c, uint32_t group, uint32_t place)
{
    struct change_step *step = mem_alloc(sizeof(*step));
    *step =
        (struct change_step){.asker.reply = take_reply, .change = c, .next = c->steps, .group = group, .place = place};
    c->steps = step;
    return step;
}

static void probe(struct multi_actor *a, struct multi_commit *c, uint32_t group, bool writes)
{
    const struct command nothing = {.op = COMMAND_CLOCK};
    if (group == GROUP_DEFAULT) {
        return;
    }
    struct change_step *step = step_create(c, group, PLACE_PROBE);
    c->probes++;
    if (writes) {
        step->command = (struct bytes){.data = mem_alloc(command_size(&nothing)), .size = command_size(&nothing)};
        command_encode(&nothing, step->command.data);
    }
    if (!step_send(a, step)) {
        again_at(a, c, a->now_us + CHANGE_AGAIN_US);
    }
}

/* What is not decided is given up. */
static void change_stop(struct multi_actor *a, struct multi_commit *c)
{
    while (c->probes > 0) { /* then there is no other step */
        step_free(a, &c->steps);
    }
    coordinator_stop(c->coordinator);
    change_continue(a, c);
}

/* Propose what the coordinator wants next. */
static void propose_next(struct multi_actor *a, struct multi_commit *c)
{
    struct coordinator_command command;
    if (c->probes == 0 && coordinator_decides_next(c->coordinator) &&
        a->now_us > c->probed_us + a->config.raft.heartbeat_ms * UINT64_C(1000)) {
        probe(a, c, coordinator_group(c->coordinator, 0), true);
        c->probe_until_us = a->now_us + a->config.raft.election_timeout_ms * UINT64_C(1000);
        again_at(a, c, c->probe_until_us);
    }
    while (c->probes == 0 && coordinator_next(c->coordinator, &command)) {
        struct change_step *step = step_create(c, command.group, command.place);
        bool later = command.again;
        step->command = command_of(c, &command);
        if (c->settled_change != 0 && command.op == COMMAND_FINISH && !later &&
            coordinator_is_committed(c->coordinator)) {
            /* Only the first FINISH gets the results. The coordinator may live, and its client may need them. */
            step->until_us = a->now_us + (uint64_t)a->config.raft.heartbeat_ms * 1000;
            again_at(a, c, step->until_us);
        } else if (later || !step_send(a, step)) {
            again_at(a, c, a->now_us + CHANGE_AGAIN_US);
        }
    }
}

void multi_commit_again(void *self, struct deadline *d)
{
    struct multi_actor *a = self;
    struct multi_commit *c = CONTAINER_OF(d, struct multi_commit, again);
    if (c->probes > 0 && c->probe_until_us != 0) {
        if (c->probe_until_us <= a->now_us) {
            change_stop(a, c);
            return;
        }
        again_at(a, c, c->probe_until_us);
    }
    for (struct change_step *step = c->steps; step != NULL; step = step->next) {
        bool ended = a->groups != NULL && partition_map_has_ended(&a->groups->map, step->group);
        if (ended || (step->number != 0 && step->until_us <= a->now_us)) {
            struct result *none = NULL;
            if (step->number != 0) {
                multi_forget(a, step->number);
            }
            again_at(a, c, a->now_us); /* for the other steps */
            step_end(a, step, ended ? ERR_NOT_FOUND : ERR_TIMEOUT, &none);
            return;
        }
        if (step->until_us > a->now_us) {
            again_at(a, c, step->until_us);
        } else if (!step_send(a, step)) {
            again_at(a, c, a->now_us + CHANGE_AGAIN_US);
        }
    }
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

/* Whether a write has nothing to answer. Then the client need not wait for the groups that only carry out the decision. */
static bool is_silent(const struct txn_op *op)
{
    return op->kind == TXN_TXN || (op->kind == TXN_PUT && (op->flags & COMMAND_PREV_KV) == 0);
}

static bool wants_all(const struct txn_body *body)
{
    size_t compares = 0;
    size_t ops = 0;
    txn_body_totals(body, &compares, &ops);
    for (size_t i = 0; i < ops; i++) {
        if (!is_silent(&body->success[i])) {
            return true;
        }
    }
    return false;
}

/* The tree of a transaction or of a range delete. False: it is neither. */
static bool change_read(struct multi_commit *c, const struct command *command)
{
    if (command->op == COMMAND_DELETE_RANGE) {
        struct txn_op op = {.kind = TXN_DELETE_RANGE, .flags = command->flags, .key = command->key};
        op.range_end = command->range_end;
        const struct txn_body body = {.success = &op, .success_count = 1};
        txn_body_encode(&body, &c->encoded);
        c->is_delete = true;
    } else if (command->op == COMMAND_TXN) {
        buffer_append(&c->encoded, command->body.data, command->body.size);
    } else {
        buffer_append(&c->encoded, command->second.data, command->second.size);
        return command->op == COMMAND_DECIDE;
    }
    return txn_body_decode(view_of(c->encoded.data, c->encoded.size), &c->body) == OK;
}

/* A part for each partition that the transaction touches, in the order of their groups. False: one group has all keys,
 * because the map has changed. */
static bool coordinate(struct multi_commit *c, const struct partition_map *map)
{
    bool touched[PARTITIONS_MAX];
    struct coordinator_part parts[PARTITIONS_MAX];
    size_t partitions[PARTITIONS_MAX];
    struct buffer bodies[PARTITIONS_MAX] = {{0}};
    size_t count = 0;
    if (txn_parts_touched(c->body, map, touched) < 2) {
        return false;
    }
    for (size_t i = 0; i < map->count; i++) {
        if (touched[i]) {
            size_t at = count++;
            while (at > 0 && map->items[partitions[at - 1]].group > map->items[i].group) {
                partitions[at] = partitions[at - 1];
                at--;
            }
            partitions[at] = i;
        }
    }
    for (size_t i = 0; i < count; i++) {
        const struct partition *p = &map->items[partitions[i]];
        txn_parts_encode(c->body, map, partitions[i], &bodies[i]);
        parts[i] = (struct coordinator_part){.group = p->group,
                                             .part = {.from = bytes_view(&p->from),
                                                      .to = bytes_view(&p->to),
                                                      .body = view_of(bodies[i].data, bodies[i].size)}};
        size_t place = 0; /* in key order */
        for (size_t k = 0; k < count; k++) {
            place += partitions[k] < partitions[i] ? 1 : 0;
        }
        c->key_order[place] = i;
    }
    c->part_count = count;
    coordinator_free(&c->coordinator);
    c->coordinator = coordinator_create(parts, count, wants_all(c->body), txn_body_puts(c->body));
    for (size_t i = 0; i < count; i++) {
        buffer_free(&bodies[i]);
    }
    return true;
}

/* False: one of the groups has no keys any more. */
static bool coordinate_leases(struct multi_commit *c, const struct partition_map *map)
{
    struct coordinator_part parts[TWO_PHASE_GROUPS_MAX + 1];
    struct two_phase_decide d;
    enum err error = two_phase_decide_decode(view_of(c->encoded.data, c->encoded.size), &d);
    ASSERT(error == OK); /* multi_lease.c has encoded it */
    for (size_t i = 0; i <= d.taken_count; i++) {
        parts[i] = (struct coordinator_part){.group = i == 0 ? GROUP_DEFAULT : d.taken[i - 1].group, .part = d.part};
        if (partition_map_of_group(map, parts[i].group) == NULL) {
            return false;
        }
    }
    coordinator_free(&c->coordinator);
    c->coordinator = coordinator_create(parts, d.taken_count + 1, false, false);
    return true;
}

/* Begin, or begin again after the change was given up. */
static void change_begin(struct multi_actor *a, struct multi_commit *c)
{
    if (c->body == NULL ? coordinate_leases(c, &a->groups->map) : coordinate(c, &a->groups->map)) {
        c->probe_until_us = 0;
        for (size_t i = 0; i + 1 < coordinator_group_count(c->coordinator); i++) {
            probe(a, c, coordinator_group(c->coordinator, i), true);
            probe(a, c, coordinator_group(c->coordinator, i), false);
        }
        propose_next(a, c);
        return;
    }
    multi_refuse(a, c->request->request_id, ERR_MOVED); /* the client actor asks again when it has a newer map */
    change_free(a, c);
}

/* Answer the client as soon as possible, and go on until the change is over. */
static void change_continue(struct multi_actor *a, struct multi_commit *c)
{
    bool has_answer = c->request != NULL && coordinator_has_answer(c->coordinator);
    if (has_answer && coordinator_error(c->coordinator) != ERR_ABORTED) {
        answer(a, c);
    }
    if (!coordinator_is_over(c->coordinator)) {
        propose_next(a, c);
        return;
    }
    if (c->request != NULL) {
        change_begin(a, c);
    } else {
        change_free(a, c);
    }
}

void multi_commit_take(struct multi_actor *a, struct raft_propose *request)
{
    const struct command command = multi_command_of(request);
    struct multi_commit *c = NULL;
    enum err error = OK;
    if (a->change_count >= MULTI_COMMITS_MAX) {
        error = ERR_OVERLOAD;
    }
    if (error == OK) {
        c = change_create(a);
        error = change_read(c, &command) ? OK : ERR_UNIMPLEMENTED;
    }
    if (error != OK) {
        multi_refuse(a, request->request_id, error);
        MSG_FREE(request);
        if (c != NULL) {
            change_free(a, c);
        }
        return;
    }
    c->request = request;
    if (request->deadline_us != UINT64_MAX) {
        deadlines_set(&a->deadlines, &c->until, request->deadline_us);
    }
    change_begin(a, c);
}

/* The client has had its error. */
void multi_commit_expired(void *self, struct deadline *d)
{
    struct multi_actor *a = self;
    struct multi_commit *c = CONTAINER_OF(d, struct multi_commit, until);
    MSG_FREE(c->request);
    change_stop(a, c);
}

void multi_recover(struct multi_actor *a, const struct client_recover *m)
{
    if (a->change_count >= MULTI_COMMITS_MAX) {
        return; /* the group asks again */
    }
    for (const struct multi_commit *other = a->changes; other != NULL; other = other->next) {
        if (other->settled_change == m->change && other->settled_take == m->number) {
            return; /* it waits for a group without a leader */
        }
    }
    struct multi_commit *c = change_create(a);
    c->settled_change = m->change;
    c->settled_take = m->number;
    c->coordinator = coordinator_recover(m->decider, m->change, m->group, m->number);
    propose_next(a, c);
}

/* ---- lost commands ------------------------------------------------------------------------------------------------- */

/* The first step in this group with a number up to that of the message. */
static struct change_step *find_step(const struct multi_actor *a, const struct client_barrier *through)
{
    for (struct multi_commit *c = a->changes; c != NULL; c = c->next) {
        for (struct change_step *step = c->steps; step != NULL; step = step->next) {
            if (step->group == through->group && step->command.size > 0 && step->number != 0 &&
                step->number <= through->request_id) {
                return step;
            }
        }
    }
    return NULL;
}

void multi_commits_lost(struct multi_actor *a, const struct client_barrier *through, enum err error)
{
    struct change_step *step = NULL;
    /* Terminates: a command that is proposed again has a greater number. */
    while ((step = find_step(a, through)) != NULL) {
        struct result *none = NULL;
        multi_forget(a, step->number);
        step_end(a, step, error, &none);
    }
}

void multi_commits_free(struct multi_actor *a)
{
    while (a->changes != NULL) {
        change_free(a, a->changes);
    }
}
