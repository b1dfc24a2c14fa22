/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_commit.c: transactions, range deletes and ends of leases whose keys are in several groups. They use two-phase
 * commit (two_phase.h), whose steps partition/coordinator.h knows. This file makes a coordinator of a client's request,
 * proposes its commands in the groups, and joins the groups' answers.
 *
 * An aborted commit had no effect, so it begins again until its client has timed out. This file also recovers commits
 * that another node has left unfinished (CLIENT_RECOVER).
 *
 * The higher groups stay prepared while the commit waits for a lower one. Once DECIDE is proposed, only the decider can
 * free them. So a lower group without a majority would stop healthy groups. *Probes* prevent that:
 *  1. Before the first PREPARE, each lower group commits an entry without effect. That shows that it has a majority. It
 *     also answers a read, which shows that no older commit blocks it for good. Group 0 needs no probe: no PREPARE
 *     works without it.
 *  2. If the PREPAREs were slow, the decider commits another such entry before DECIDE. If it does not, the commit is
 *     aborted.
 */
#include "multi_job.h"

#include "partition/coordinator.h"
#include "partition/txn_parts.h"

#define PLACE_PROBE UINT32_MAX

/* A command of the coordinator in one group, or a probe. */
struct commit_step {
    struct kept_request kept;
    struct multi_commit *commit;
    LIST_ENTRY(commit_step) of_commit;
    uint32_t place; /* as in struct coordinator_command */
};

struct multi_commit {
    LIST_ENTRY(multi_commit) of_all;
    struct raft_propose *request; /* NULL: it has no client, or the client has its answer */
    struct deadline until;        /* the client waits no longer */
    struct coordinator *coordinator;
    LIST_HEAD(commit_steps, commit_step) steps;
    uint64_t recovered_id, recovered_prepare; /* the commit id and PREPARE that CLIENT_RECOVER named; else 0 */
    size_t probes;                            /* how many of the steps are probes */
    uint64_t probed_us;                       /* when the decider has answered its last probe */
    struct deadline probe_until;              /* when the probe before DECIDE times out */
    bool meets_outage;                        /* `down_group` has answered with ERR_PARTITION_DOWN */
    uint32_t down_group;

    /* The transaction. A range delete becomes a transaction with one operation. If the commit ends leases, `body` is
     * NULL and `encoded` holds its DECIDE. */
    struct buffer encoded;
    struct txn_body *body;
    bool is_delete;
    struct receipt_name receipt;
    size_t part_count;
    size_t key_order[TWO_PHASE_GROUPS_MAX]; /* the parts in the order of their keys */
};

static void commit_continue(struct multi_actor *a, struct multi_commit *c);

/* ---- creating and freeing ---------------------------------------------------------------------------- */

static void step_free(struct commit_step *step)
{
    step->commit->probes -= step->place == PLACE_PROBE ? 1 : 0;
    LIST_REMOVE(step, of_commit);
    kept_request_clear(&step->kept);
    mem_free(step);
}

static void steps_free(struct multi_commit *c)
{
    for (struct commit_step *step = LIST_FIRST(&c->steps), *next = NULL; step != NULL; step = next) {
        next = LIST_NEXT(step, of_commit);
        step_free(step);
    }
}

/* Aborts the commit unless it is decided. */
static void commit_stop(struct multi_actor *a, struct multi_commit *c)
{
    if (c->probes > 0) { /* while probes are under way, there is no other step */
        steps_free(c);
    }
    coordinator_stop(c->coordinator);
    commit_continue(a, c);
}

/* Stops the commit without an answer, because the client actor has answered with a timeout by now. */
static void client_timed_out(void *self, struct deadline *d)
{
    struct multi_commit *c = CONTAINER_OF(d, struct multi_commit, until);
    MSG_FREE(c->request);
    commit_stop(self, c);
}

static void probe_timed_out(void *self, struct deadline *d)
{
    commit_stop(self, CONTAINER_OF(d, struct multi_commit, probe_until));
}

static struct multi_commit *commit_create(struct multi_actor *a)
{
    struct multi_commit *c = mem_zalloc(sizeof(*c));
    c->until.expired = client_timed_out;
    c->probe_until.expired = probe_timed_out;
    LIST_INSERT_HEAD(&a->commits, c, of_all);
    a->commit_count++;
    return c;
}

static void commit_free(struct multi_actor *a, struct multi_commit *c)
{
    steps_free(c);
    deadlines_clear(&a->deadlines, &c->until);
    deadlines_clear(&a->deadlines, &c->probe_until);
    LIST_REMOVE(c, of_all);
    a->commit_count--;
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

static struct result *join(const struct multi_actor *a, const struct multi_commit *c)
{
    if (c->body == NULL) {
        struct result *decision = result_create();
        result_set_message(decision, result_message(coordinator_result(c->coordinator, 0)));
        return decision;
    }
    struct result *parts[TWO_PHASE_GROUPS_MAX];
    size_t count = 0;
    uint64_t memory = 0;
    bool is_dropped = false;
    for (size_t i = 0; i < c->part_count; i++) {
        struct result *part = coordinator_result(c->coordinator, c->key_order[i]);
        if (part != NULL) {
            parts[count++] = part;
            memory += result_memory(part);
            is_dropped = is_dropped || part->more;
        }
    }
    if (is_dropped || memory > answer_bytes_max(&a->config) * WRITE_ANSWER_FACTOR) {
        struct result *dropped = result_create();
        dropped->error = ERR_ANSWER_DROPPED;
        return dropped;
    }
    struct result *joined = txn_parts_join(c->body, coordinator_revision(c->coordinator), parts, count);
    if (joined != NULL && receipt_is_wanted(&c->receipt)) {
        /* The receipts have the revision of the decision, also if no key was deleted. A retry will get that one. */
        ASSERT(joined->response_count == 1);
        joined->responses[0].result->revision = coordinator_revision(c->coordinator);
    }
    return joined != NULL && c->is_delete ? delete_answer(&joined) : joined;
}

static void answer(struct multi_actor *a, struct multi_commit *c)
{
    enum err error = coordinator_error(c->coordinator);
    struct result *result = NULL;
    if (error == ERR_LEASE_UNKNOWN_HERE && REQUEST_CLIENT_OF(c->request->request_id) != a->requester.index) {
        multi_write_take(a, c->request);
        c->request = NULL;
    } else if (error == ERR_PARTITION_DOWN) {
        answer_down(a->links, c->request->request_id, c->down_group);
    } else if (error == ERR_TIMEOUT || error == ERR_MOVED || error == ERR_NOT_AGREED) {
        answer_error(a->links, c->request->request_id, error);
    } else if (error != OK) {
        result = result_create();
        result->error = error;
        answer_result(a->links, c->request->request_id, &result, 0);
    } else {
        result = join(a, c);
        if (result == NULL) { /* the answers do not fit together, which a changed map may cause */
            answer_error(a->links, c->request->request_id, ERR_TIMEOUT);
        } else {
            answer_write(a->links, c->request->request_id, &result);
        }
    }
    deadlines_clear(&a->deadlines, &c->until);
    MSG_FREE(c->request);
}

/* ---- commands ------------------------------------------------------------------------------------------------ */

/* Encodes the command inside a COMMAND_AT, into which the group's leader writes a revision as the command's number. */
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

/* Sends the step, after the pause if there is one. Each attempt gets the whole request timeout. */
static void step_send(struct multi_actor *a, struct commit_step *step, uint64_t pause_us)
{
    step->kept.until_us = multi_timeout_us(a) + pause_us;
    if (pause_us > 0) {
        kept_request_send_after(&step->kept, pause_us);
    } else {
        kept_request_send(&step->kept);
    }
}

static void take_reply(void *self, struct request *request, struct client_reply *reply)
{
    struct multi_actor *a = self;
    struct commit_step *step = CONTAINER_OF(request, struct commit_step, kept.request);
    struct multi_commit *c = step->commit;
    enum verdict verdict = request_verdict(request, reply);
    enum err error = verdict == VERDICT_REPLICA_LEFT ? ERR_NO_LEADER : request_error(reply);
    if (error == ERR_PARTITION_DOWN) {
        c->meets_outage = true;
        c->down_group = request->group;
    }
    if (step->place != PLACE_PROBE) {
        if (error != OK) {
            result_free(&reply->result);
        }
        coordinator_answer(c->coordinator, step->place, error, &reply->result);
    } else if (error == ERR_PARTITION_DOWN) {
        commit_stop(a, c);
        return;
    } else if (reply->error != OK && verdict != VERDICT_GROUP_ENDED) {
        step_send(a, step, KEPT_REQUEST_PAUSE_US);
        return;
    } else if (request->group == coordinator_group(c->coordinator, 0) && step->kept.query == NULL) {
        c->probed_us = a->now_us;
    }
    step_free(step);
    commit_continue(a, c);
}

static struct commit_step *step_create(struct multi_actor *a, struct multi_commit *c, uint32_t group, uint32_t place)
{
    static const struct request_ops ops = {.reply = take_reply};
    struct commit_step *step = mem_alloc(sizeof(*step));
    *step = (struct commit_step){.commit = c, .place = place};
    kept_request_init(&step->kept, &a->requester, &ops);
    step->kept.request.group = group;
    LIST_INSERT_HEAD(&c->steps, step, of_commit);
    return step;
}

/* Sends a probe to the group (see the head of this file): an entry without effect if `writes`, or else a read. */
static void probe(struct multi_actor *a, struct multi_commit *c, uint32_t group, bool writes)
{
    if (group == GROUP_DEFAULT) {
        return;
    }
    struct commit_step *step = step_create(a, c, group, PLACE_PROBE);
    c->probes++;
    if (writes) {
        step->kept.command = command_bytes(&(struct command){.op = COMMAND_CLOCK});
    } else {
        step->kept.query = query_create(&(struct query){.kind = QUERY_REVISION});
    }
    step_send(a, step, 0);
}

/* Proposes the commands that the coordinator wants next, unless probes must be answered first. */
static void propose_next(struct multi_actor *a, struct multi_commit *c)
{
    uint64_t heartbeat_us = a->config.raft.heartbeat_ms * UINT64_C(1000);
    struct coordinator_command command;
    if (c->probes == 0 && coordinator_decides_next(c->coordinator) && a->now_us > c->probed_us + heartbeat_us) {
        probe(a, c, coordinator_group(c->coordinator, 0), true);
        deadlines_set(&a->deadlines, &c->probe_until, a->now_us + a->config.raft.election_timeout_ms * UINT64_C(1000));
    }
    if (c->probes > 0) {
        return;
    }
    deadlines_clear(&a->deadlines, &c->probe_until);
    while (coordinator_next(c->coordinator, &command)) {
        struct commit_step *step = step_create(a, c, command.group, command.place);
        /* Only the first FINISH gets the results. So recovery waits a moment, in case the first coordinator is alive
         * and needs them. */
        bool yields = c->recovered_id != 0 && command.op == COMMAND_FINISH && coordinator_is_committed(c->coordinator);
        step->kept.command = command_of(c, &command);
        if (command.again) {
            step_send(a, step, KEPT_REQUEST_PAUSE_US);
        } else {
            step_send(a, step, yields ? heartbeat_us : 0);
        }
    }
}

/* ---- requests --------------------------------------------------------------------------------------------------- */

/* Whether the client needs no result from the operation. If that holds for all of them, its answer need not wait for
 * FINISH. */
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

/* Reads the command into c->encoded and c->body. False: it is no transaction, range delete or DECIDE. */
static bool commit_read(struct multi_commit *c, const struct command *command)
{
    if (command->op == COMMAND_DELETE_RANGE) {
        struct txn_op op = {.kind = TXN_DELETE_RANGE, .flags = command->flags, .key = command->key};
        op.range_end = command->range_end;
        const struct txn_body body = {.success = &op, .success_count = 1};
        txn_body_encode(&body, &c->encoded);
        c->is_delete = true;
    } else if (command->op == COMMAND_TXN) {
        buffer_append(&c->encoded, command->body.data, command->body.size);
        c->receipt = command->receipt;
    } else {
        buffer_append(&c->encoded, command->second.data, command->second.size);
        return command->op == COMMAND_DECIDE;
    }
    return txn_body_decode(view_of(c->encoded.data, c->encoded.size), &c->body) == OK;
}

/* Creates the coordinator, with a part for each partition that the transaction touches, in the order of their groups.
 * False: the map has changed, and one group has all keys. */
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
                                                      .body = view_of(bodies[i].data, bodies[i].size),
                                                      .receipt = c->receipt}};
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

/* Creates the coordinator for an end of leases. False: one of the groups has no keys any more. */
static bool coordinate_leases(struct multi_commit *c, const struct partition_map *map)
{
    struct coordinator_part parts[TWO_PHASE_GROUPS_MAX + 1];
    struct two_phase_decide d;
    enum err error = two_phase_decide_decode(view_of(c->encoded.data, c->encoded.size), &d);
    ASSERT(error == OK); /* multi_lease.c has encoded it */
    for (size_t i = 0; i <= d.participant_count; i++) {
        parts[i] =
            (struct coordinator_part){.group = i == 0 ? GROUP_DEFAULT : d.participants[i - 1].group, .part = d.part};
        if (i > 0 && partition_map_of_group(map, parts[i].group) == NULL) {
            return false;
        }
    }
    coordinator_free(&c->coordinator);
    c->coordinator = coordinator_create(parts, d.participant_count + 1, false, false);
    return true;
}

/* Begin, or begin again after an abort. */
static void commit_begin(struct multi_actor *a, struct multi_commit *c)
{
    if (c->meets_outage) {
        answer_down(a->links, c->request->request_id, c->down_group);
        commit_free(a, c);
        return;
    }
    if (c->body == NULL ? coordinate_leases(c, a->routes.map) : coordinate(c, a->routes.map)) {
        deadlines_clear(&a->deadlines, &c->probe_until);
        for (size_t i = 0; i + 1 < coordinator_group_count(c->coordinator); i++) {
            probe(a, c, coordinator_group(c->coordinator, i), true);
            probe(a, c, coordinator_group(c->coordinator, i), false);
        }
        propose_next(a, c);
        return;
    }
    answer_error(a->links, c->request->request_id, ERR_MOVED); /* the client actor asks again when it has a newer map */
    commit_free(a, c);
}

/* Answer the client as soon as possible, and go on until the commit is over. */
static void commit_continue(struct multi_actor *a, struct multi_commit *c)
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
        commit_begin(a, c);
    } else {
        commit_free(a, c);
    }
}

void multi_commit_take(struct multi_actor *a, struct raft_propose *request)
{
    const struct command command = multi_command_of(request);
    if (a->commit_count >= MULTI_COMMITS_MAX) {
        answer_error(a->links, request->request_id, ERR_OVERLOAD);
        MSG_FREE(request);
        return;
    }
    struct multi_commit *c = commit_create(a);
    if (!commit_read(c, &command)) {
        answer_error(a->links, request->request_id, ERR_UNIMPLEMENTED);
        MSG_FREE(request);
        commit_free(a, c);
        return;
    }
    c->request = request;
    if (request->deadline_us != UINT64_MAX) {
        deadlines_set(&a->deadlines, &c->until, request->deadline_us);
    }
    commit_begin(a, c);
}

void multi_recover(struct multi_actor *a, const struct client_recover *m)
{
    if (a->commit_count >= MULTI_COMMITS_MAX) {
        return; /* the group's leader sends CLIENT_RECOVER again */
    }
    const struct multi_commit *other = NULL;
    LIST_FOREACH (other, &a->commits, of_all) {
        if (other->recovered_id == m->commit_id && other->recovered_prepare == m->number) {
            return; /* this recovery is under way, and waits for a group without a leader */
        }
    }
    struct multi_commit *c = commit_create(a);
    c->recovered_id = m->commit_id;
    c->recovered_prepare = m->number;
    c->coordinator = coordinator_recover(m->decider, m->commit_id, m->group, m->number);
    propose_next(a, c);
}

static bool may_have_lost_a_part(const struct multi_actor *a, const struct multi_commit *c)
{
    for (size_t i = 0; i < coordinator_group_count(c->coordinator); i++) {
        if (coordinator_is_confirmed(c->coordinator, i) &&
            unavailable_for(&a->routes, a->state, coordinator_group(c->coordinator, i), GROUP_NEED_LEADER)) {
            return true;
        }
    }
    return false;
}

/*
 * A group that is down may go on without a part that it has confirmed. The plan of that recovery sees only what the
 * groups have, so a coordinator that knows more would spoil it:
 *  1. Group 3 confirms FINISH, and the coordinator waits for group 2.
 *  2. Both lose their quorum. The survivor of group 3 is still prepared.
 *  3. The recovery revives group 2, the coordinator proposes DONE, and group 3 can no longer learn the decision.
 * Likewise, a late FINISH could commit a decision that the decider has lost. So such a coordinator ends. The leader of
 * an unfinished group starts another one, which asks the decider and sends every FINISH again.
 */
void multi_commits_check_outages(struct multi_actor *a)
{
    if (!unavailable_may_apply(&a->routes, a->state)) {
        return;
    }
    for (struct multi_commit *c = LIST_FIRST(&a->commits), *next = NULL; c != NULL; c = next) {
        next = LIST_NEXT(c, of_all);
        if (!may_have_lost_a_part(a, c)) {
            continue;
        }
        if (c->request != NULL) {
            answer_error(a->links, c->request->request_id, ERR_TIMEOUT);
        }
        commit_free(a, c);
    }
}

void multi_commits_free(struct multi_actor *a)
{
    for (struct multi_commit *c = LIST_FIRST(&a->commits), *next = NULL; c != NULL; c = next) {
        next = LIST_NEXT(c, of_all);
        commit_free(a, c);
    }
}
