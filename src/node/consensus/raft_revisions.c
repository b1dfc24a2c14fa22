/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_revisions.c: revisions for the writes and reads of a group in a partitioned cluster.
 *
 * A write takes this way:
 *   1. The commands come to the group's leader, which holds them here. On the sequencer's node they are confirmed
 *      first (raft_confirm.c), as are reads.
 *   2. In the next turn of its node (write_turns.h), the leader asks the sequencer for as many revisions. One question
 *      is under way.
 *   3. The answer comes. The leader writes the revisions into the commands and appends them.
 *
 * A linearizable read takes this way:
 *   1. The node closes a batch of reads and asks the group's leader.
 *   2. The leader asks the sequencer at once, with its writes.
 *   3. The leader answers with a revision, and the index of its log that has it (pending_writes.h). If that
 *      leaves out a write, a quorum of its own group must have confirmed the leader meanwhile.
 *   4. When the index is committed, the reads go to apply, which reads as of the revision.
 *
 * Only group 0 knows the users. So each answer of the sequencer also says up to which entry of group 0 they have
 * changed (duty_rights.c). A write or read that its node has checked with older rights is refused with
 * ERR_RIGHTS_CHANGED.
 *
 * A prepared group refuses writes (two_phase.h). If their nodes proposed them again, the next PREPARE could come first
 * each time. So after a PREPARE the leader blocks such writes, and lets them follow the FINISH in their order. This is
 * only for fairness. If the FINISH is late or too many writes are blocked, the leader appends them all and the state
 * machine refuses them. So a blocked PREPARE does not wait long after its coordinator has failed. A PREPARE that is
 * rejected, for example because its keys have moved, gets no FINISH. So its rejection ends the wait.
 *
 * The commands that a leader holds belong to its term. If it is replaced, it gives them back without having appended
 * them.
 */
#include "node/cluster/duties.h"
#include "raft_state.h"

#include <string.h>

/* A question to the sequencer or leader is repeated after this time. It was lost, or there was no leader. */
#define REVISION_RETRY_US      UINT64_C(20000)
#define BLOCKED_HEARTBEATS_MAX 5 /* the longest wait of a blocked write; each FINISH is awaited for one heartbeat */
#define HELD_READS_MAX         (MEMBERS_MAX * READ_POINTS_MAX)

static void switch_on(struct raft_actor *a, uint64_t now_us)
{
    struct raft_event event = {.type = RAFT_EVENT_PARTITIONED, .now_us = now_us};
    a->revisions.on = true;
    raft_actor_step(a, &event);
}

void raft_revisions_init(struct raft_actor *a)
{
    struct raft_revisions *r = &a->revisions;
    if (r->on) {
        switch_on(a, a->now_us);
    }
    read_points_init(&r->points, random_next(&a->random_state));
    raft_confirm_init(a);
}

void raft_revisions_want(struct raft_actor *a)
{
    a->revisions.wanted = a->to.groups != NULL;
}

void raft_revisions_free(struct raft_actor *a)
{
    struct raft_revisions *r = &a->revisions;
    for (size_t i = 0; i < r->write_count; i++) {
        entries_free(&r->writes[i].block);
    }
    for (size_t i = 0; i < r->blocked.count; i++) {
        entries_free(&r->blocked.items[r->blocked.first + i].block);
    }
    mem_free(r->blocked.items);
    mem_free(r->writes);
    mem_free(r->reads);
    pending_writes_free(&r->pending);
}

/* ---- writes ---------------------------------------------------------------------------------------- */

void raft_revisions_wrap(const struct raft_actor *a, struct raft_propose *propose)
{
    struct command inner;
    /* Leave the command of a client actor that lacks the map unwrapped. The state machine refuses it, and the client
     * actor then waits for the map and names the rights that it has checked. */
    bool checks = propose->request_id != 0 && REQUEST_CLIENT_OF(propose->request_id) < a->to.checking_count;
    if (a->revisions.on && !checks && command_decode(bytes_view(&propose->command), &inner) == OK &&
        command_has_rule(inner.op, OP_RULE_REVISION)) {
        struct bytes wrapped = command_at(bytes_view(&propose->command), 0);
        bytes_free(&propose->command);
        propose->command = wrapped;
    }
}

bool raft_revisions_outdate(const struct raft_actor *a, uint64_t checked_index)
{
    return checked_index != 0 && (a->revisions.rights_index == 0 || checked_index < a->revisions.rights_index);
}

/* The answer to the latest question counts, even if it is lower: a recovery can shorten the log of group 0. */
static void note_rights(struct raft_revisions *r, uint64_t rights_index)
{
    if (rights_index != 0) {
        r->rights_index = rights_index;
    }
}

static uint32_t revisions_of(const struct entries *block)
{
    uint32_t count = 0;
    for (size_t i = 0; i < block->count; i++) {
        count += command_revision_count(block->items[i].data);
    }
    return count;
}

/* Gives the commands back without having appended them, for example because this leader was replaced or its log is
 * full. */
static void refuse_write(struct raft_actor *a, struct held_write *write, enum err error)
{
    if (write->from != 0) {
        raft_proposals_give_back(a, write->from, a->revisions.client.term, &write->block, error);
        return;
    }
    for (size_t i = 0; i < write->block->count; i++) {
        a->proposals_failed += error != ERR_RIGHTS_CHANGED;
        raft_actor_refuse(a, write->block->items[i].request_id, error == ERR_NOT_LEADER ? ERR_LEADER_CHANGED : error);
    }
    entries_free(&write->block);
}

/* The next question to the sequencer includes a request that wants so many revisions; 0: only the present one. */
static uint64_t take_ticket(struct raft_revisions *r, uint32_t count, bool is_confirmed)
{
    uint64_t ticket = count > 0 ? revision_client_write(&r->client, count) : revision_client_read(&r->client);
    if (!is_confirmed) {
        r->unconfirmed_ticket = ticket;
    }
    return ticket;
}

/* The last round that a write waits for which this one must not overtake; 0: there is none. */
static uint64_t round_ahead(const struct raft_revisions *r, const struct held_write *write)
{
    uint64_t round = 0;
    size_t left = r->writes_without_ticket;
    for (size_t i = r->write_count; left > 0 && round <= r->confirm.asked;) {
        const struct held_write *ahead = &r->writes[--i];
        if (ahead->ticket != TICKET_NONE) {
            continue;
        }
        left--;
        if (ahead->from == write->from || ahead->is_ordered || write->is_ordered) {
            round = MAX(ahead->round, round);
        }
    }
    return round;
}

static void admit(struct raft_actor *a, struct held_write write)
{
    struct raft_revisions *r = &a->revisions;
    bool is_local = a->peers.view.sequences;
    write.round = is_local && !write.is_vouched ? raft_confirm_join(a, false) : round_ahead(r, &write);
    write.ticket = write.round != 0 ? TICKET_NONE : take_ticket(r, revisions_of(write.block), write.is_vouched);
    r->writes_without_ticket += write.round != 0;
    ARRAY_RESERVE(r->writes, r->write_capacity, r->write_count + 1);
    r->writes[r->write_count++] = write;
    r->write_bytes += write.block->bytes;
}

/* Gives tickets to the requests that wait for rounds up to this one. */
static void end_rounds(struct raft_revisions *r, uint64_t round, bool is_confirmed)
{
    for (size_t i = 0; i < r->write_count; i++) {
        struct held_write *write = &r->writes[i];
        if (write->ticket == TICKET_NONE && write->round <= round) {
            write->ticket = take_ticket(r, revisions_of(write->block), is_confirmed);
            r->writes_without_ticket--;
        }
    }
    for (size_t i = 0; i < r->read_count; i++) {
        struct held_read *read = &r->reads[i];
        if (read->ticket == TICKET_NONE && read->round <= round) {
            read->ticket = take_ticket(r, 0, is_confirmed);
        }
    }
}

void raft_revisions_admit_unconfirmed(struct raft_actor *a)
{
    end_rounds(&a->revisions, UINT64_MAX, false);
    ASSERT(a->revisions.writes_without_ticket == 0);
}

static uint8_t op_of(const struct entry *e)
{
    struct view command = command_innermost(e->data);
    return command.size >= COMMAND_HEADER_BYTES ? command.data[1] : 0;
}

/* Admits the blocked commands up to and including the next PREPARE, or all of them. */
static void blocked_release(struct raft_actor *a, bool all)
{
    struct raft_revisions *r = &a->revisions;
    r->blocked.until_us = 0;
    while (r->blocked.count > 0 && r->blocked.until_us == 0) {
        const struct held_write write = r->blocked.items[r->blocked.first++];
        r->blocked.count--;
        r->blocked.bytes -= write.block->bytes;
        if (!all && op_of(&write.block->items[0]) == COMMAND_PREPARE) {
            r->blocked.until_us = a->now_us + a->config.raft.heartbeat_ms * UINT64_C(1000);
        }
        admit(a, write);
    }
}

static void blocked_limit(struct raft_actor *a)
{
    const struct raft_revisions *r = &a->revisions;
    uint64_t waited_us = r->blocked.count > 0 ? a->now_us - r->blocked.items[r->blocked.first].since_us : 0;
    if (a->now_us >= r->blocked.until_us || r->blocked.bytes > a->config.raft.uncommitted_bytes_max / 2 ||
        waited_us > a->config.raft.heartbeat_ms * UINT64_C(1000) * BLOCKED_HEARTBEATS_MAX) {
        blocked_release(a, true);
    }
}

static void blocked_take(struct raft_actor *a, struct entry e, struct held_write write)
{
    struct raft_revisions *r = &a->revisions;
    write.since_us = a->now_us;
    write.is_ordered = true;
    write.block = entries_create(1, e.data.size);
    e.index = 1;
    entries_add(write.block, &e);
    blocked_limit(a);
    if (command_has_rule(op_of(&e), OP_RULE_BLOCKED)) {
        QUEUE_RESERVE(r->blocked.items, r->blocked.first, r->blocked.count, r->blocked.capacity);
        r->blocked.items[r->blocked.first + r->blocked.count++] = write;
        r->blocked.bytes += write.block->bytes;
    } else {
        admit(a, write);
    }
    if (r->blocked.until_us == 0 || op_of(&e) == COMMAND_FINISH) {
        blocked_release(a, false);
    }
}

void raft_revisions_applied(struct raft_actor *a, const struct raft_applied *m)
{
    a->revisions.applied_revision = m->revision;
    /* If apply lags, that may have been an earlier PREPARE. Ending the wrong wait only costs fairness. */
    if (m->has_rejected_prepare) {
        blocked_release(a, false);
    }
}

static bool may_be_blocked(const struct raft_revisions *r, const struct entries *block)
{
    bool meets = r->blocked.until_us != 0;
    for (size_t i = 0; i < block->count && !meets; i++) {
        meets = op_of(&block->items[i]) == COMMAND_PREPARE;
    }
    return meets;
}

/* Notes the term in which this node leads the group; 0: it does not lead. A change gives back all that waits. */
static void lead(struct raft_actor *a, uint64_t term)
{
    struct raft_revisions *r = &a->revisions;
    if (term == r->client.term) {
        return;
    }
    blocked_release(a, true);
    for (size_t i = 0; i < r->write_count; i++) {
        refuse_write(a, &r->writes[i], ERR_NOT_LEADER);
    }
    r->write_count = 0;
    r->writes_without_ticket = 0;
    r->unconfirmed_ticket = 0;
    pending_writes_free(&r->pending);
    r->write_bytes = 0;
    r->read_count = 0; /* their nodes ask the next leader */
    revision_client_stop(&r->client);
    if (term != 0) {
        revision_client_lead(&r->client, term, r->applied_revision);
    }
}

static void follow(struct raft_actor *a, const struct raft_status *status)
{
    lead(a, status->role == RAFT_LEADER ? status->current_term : 0);
    read_points_leader(&a->revisions.points, status->current_term);
}

bool raft_revisions_wanted(const struct entries *block)
{
    for (size_t i = 0; i < block->count; i++) {
        if (command_takes_revision(block->items[i].data)) {
            return true;
        }
    }
    return false;
}

enum err raft_revisions_hold(struct raft_actor *a, struct entries **block, const struct raft_message *forward)
{
    struct raft_revisions *r = &a->revisions;
    struct raft_status status;
    raft_status(a->core, &status);
    r->wanted = true; /* the proposer has applied the first map, perhaps before this node */
    follow(a, &status);
    if (r->client.term == 0) {
        return ERR_NOT_LEADER;
    }
    if (r->write_count > 0 && r->write_bytes + (*block)->bytes > a->config.raft.uncommitted_bytes_max) {
        return ERR_OVERLOAD;
    }
    /* A write of group 0 needs no proof. If another node leads by now, its entry is never committed. */
    struct held_write write = {.from = forward != NULL ? forward->from : 0,
                               .is_vouched = a->duties != NULL || raft_confirm_is_vouched(a, forward)};
    if (may_be_blocked(r, *block)) {
        for (size_t i = 0; i < (*block)->count; i++) {
            blocked_take(a, (*block)->items[i], write);
        }
        entries_free(block);
    } else {
        write.block = *block;
        admit(a, write);
        *block = NULL;
    }
    return OK;
}

/* Refuses the commands that were checked with old rights. The block keeps the others. */
static void refuse_outdated(struct raft_actor *a, struct held_write *write)
{
    const struct entries *all = write->block;
    size_t first = 0;
    while (first < all->count && !raft_revisions_outdate(a, command_checked_index(all->items[first].data))) {
        first++;
    }
    if (first == all->count) {
        return;
    }
    struct held_write outdated = {.block = entries_create(all->count, all->bytes), .from = write->from};
    struct entries *rest = entries_create(all->count, all->bytes);
    for (size_t i = 0; i < all->count; i++) {
        bool old = raft_revisions_outdate(a, command_checked_index(all->items[i].data));
        raft_proposals_add(old ? outdated.block : rest, &all->items[i]);
    }
    entries_free(&write->block);
    write->block = rest;
    refuse_write(a, &outdated, ERR_RIGHTS_CHANGED);
}

/* Whether another group will depend on a command of the block. */
static bool is_shared(const struct entries *block)
{
    bool shared = false;
    for (size_t i = 0; i < block->count; i++) {
        uint8_t op = op_of(&block->items[i]);
        shared =
            shared || op == COMMAND_PREPARE || op == COMMAND_DECIDE || op == COMMAND_FINISH || op == COMMAND_TRANSFER;
    }
    return shared;
}

/* Append the commands with the revisions after this one. Returns the last one that was used. */
static int64_t append_write(struct raft_actor *a, struct held_write *write, int64_t revision, uint64_t now_us)
{
    struct raft_status status;
    raft_status(a->core, &status);
    const struct log_point before = {.index = status.last_log_index, .revision = revision};
    refuse_outdated(a, write);
    for (size_t i = 0; i < write->block->count; i++) {
        struct view data = write->block->items[i].data;
        if (command_takes_revision(data)) {
            uint32_t count = command_revision_count(data);
            revision += count;
            command_set_revision(entries_data(write->block, i), data.size, count > 0 ? revision : revision + 1);
        }
    }
    bool has_commands = write->block->count > 0, hurries = is_shared(write->block);
    enum err error = has_commands ? raft_proposals_append(a, &write->block, now_us) : OK;
    if (error != OK) {
        refuse_write(a, write, error);
    } else if (has_commands) {
        pending_writes_add(&a->revisions.pending, before);
    }
    if (error == OK && hurries) {
        raft_actor_step(a, &(struct raft_event){.type = RAFT_EVENT_HURRY, .now_us = now_us});
    }
    entries_free(&write->block);
    return revision;
}

/* ---- reads ----------------------------------------------------------------------------------------- */

/*
 * Whether this leader needs a round in its own group before a read may leave out the writes that are in its log now.
 * question: from a follower; NULL: the read is of this node. Without that round:
 *  1. Leader A sends a put to B and C, and loses its connections to them before they acknowledge it.
 *  2. B is elected, commits the put and answers its client. The sequencer has not heard of B yet.
 *  3. A read arrives at A. The sequencer still answers A, and A leaves out the put that it takes for uncommitted.
 */
static bool needs_lead_round(const struct raft_actor *a, const struct raft_message *question,
                             const struct raft_status *status)
{
    if (status->last_log_index == status->read_index) {
        return false; /* there is nothing to leave out */
    }
    if (a->to.group == GROUP_DEFAULT) {
        return false; /* this leader is the sequencer, which is confirmed for each read anyway */
    }
    /* The follower was in this term after its read began. That is proof if the two nodes are a quorum. */
    bool vouches = question != NULL && question->granted && !status->voting_suspended;
    return !vouches || !configuration_pair_is_quorum(raft_configuration(a->core), a->own.member_id, question->from);
}

/* question: as above. */
static void hold_read(struct raft_actor *a, uint64_t number, const struct raft_message *question)
{
    struct raft_revisions *r = &a->revisions;
    uint64_t from = question != NULL ? question->from : a->own.member_id;
    bool is_vouched = raft_confirm_is_vouched(a, question);
    for (size_t i = 0; i < r->read_count; i++) {
        if (r->reads[i].from == from && r->reads[i].number == number) {
            return; /* repeated */
        }
    }
    if (r->read_count == HELD_READS_MAX) {
        return;
    }
    struct raft_status status;
    raft_status(a->core, &status);
    struct held_read read = {.ticket = TICKET_NONE, .from = from, .number = number, .least_index = status.read_index};
    read.last_index = status.last_log_index;
    ASSERT(read.least_index <= read.last_index);
    if (needs_lead_round(a, question, &status)) {
        read.lead_batch = raft_reads_join_round(a, a->now_us);
    }
    if (a->peers.view.sequences && !is_vouched) {
        read.round = raft_confirm_join(a, true);
    } else {
        read.ticket = take_ticket(r, 0, is_vouched);
    }
    ARRAY_RESERVE(r->reads, r->read_capacity, r->read_count + 1);
    r->reads[r->read_count++] = read;
}

static void answer_read(struct raft_actor *a, const struct held_read *read)
{
    const struct log_point point = read->point;
    uint64_t term = a->revisions.client.term;
    if (read->from == a->own.member_id) {
        (void)read_points_answer(&a->revisions.points, term, read->number, point.index, point.revision);
        return;
    }
    struct raft_message reply = {.type = RAFT_READ_REVISION_REPLY,
                                 .from = a->own.member_id,
                                 .to = read->from,
                                 .term = term,
                                 .read_id = read->number,
                                 .read_index = point.index,
                                 .revision = (uint64_t)point.revision,
                                 .rights_index = a->revisions.rights_index};
    raft_actor_send(a, &reply);
}

/* Answers the reads that have their point, unless it leaves out a write and the lead is not confirmed yet. */
static void answer_ready_reads(struct raft_actor *a)
{
    struct raft_revisions *r = &a->revisions;
    size_t left = 0;
    for (size_t i = 0; i < r->read_count; i++) {
        const struct held_read *read = &r->reads[i];
        bool is_safe = read->lead_batch == 0 || read->point.index >= read->last_index;
        if (read->point.index != 0 && is_safe) {
            answer_read(a, read);
        } else {
            r->reads[left++] = *read;
        }
    }
    r->read_count = left;
}

void raft_revisions_lead_confirmed(struct raft_actor *a, const struct raft_read_answer *answer)
{
    struct raft_revisions *r = &a->revisions;
    ASSERT(answer->error == OK);
    for (size_t i = 0; i < r->read_count; i++) {
        if (r->reads[i].lead_batch <= answer->batch) {
            r->reads[i].lead_batch = 0;
        }
    }
    answer_ready_reads(a);
}

static void ask_leader(struct raft_actor *a, const struct raft_status *status, uint64_t now_us)
{
    uint64_t number = 0;
    while (status->leader != 0 && read_points_ask(&a->revisions.points, now_us, REVISION_RETRY_US, &number)) {
        if (status->role == RAFT_LEADER) {
            hold_read(a, number, NULL);
            continue;
        }
        struct raft_message question = {.type = RAFT_READ_REVISION,
                                        .from = a->own.member_id,
                                        .to = status->leader,
                                        .term = status->current_term,
                                        .sequencer_term = raft_confirm_vouch(a),
                                        .granted = !status->voting_suspended,
                                        .read_id = number};
        raft_actor_send(a, &question);
    }
}

/* ---- questions to the sequencer -------------------------------------------------------------------- */

static void send_question(struct raft_actor *a, struct sequence_question *question)
{
    bool is_confirmed = a->revisions.unconfirmed_ticket == 0;
    question->group = a->to.group;
    question->member_id = a->own.member_id;
    if (a->duties != NULL) {
        duty_sequencer_ask(a->duties, question, is_confirmed);
        return;
    }
    struct raft_received *m = MSG_NEW(struct raft_received, RAFT_RECEIVED, release_received);
    m->message = (struct raft_message){.type = RAFT_SEQUENCE,
                                       .from = a->own.member_id,
                                       .to = a->own.member_id,
                                       .read_id = question->number,
                                       .group = question->group,
                                       .group_term = question->term,
                                       .granted = is_confirmed,
                                       .writes = question->writes};
    ACTOR_SEND(a->to.first_raft, m);
}

static bool takes_turns(const struct raft_actor *a)
{
    return a->to.batcher != NULL && a->config.raft.pace_ms != 0;
}

static void tell_batcher(const struct raft_actor *a, enum batcher_kind kind)
{
    struct msg *m = MSG_NEW(struct msg, kind, NULL);
    actor_send_base(a->to.batcher, &m);
}

/* Tells the batcher when this leader wants a turn, and when the writes of its turn are durable. A leader whose last
 * question is unanswered wants no turn. So a leader that the sequencer ignores delays the other groups only once. */
static void follow_turn(struct raft_actor *a, const struct raft_status *status)
{
    const struct revision_client *client = &a->revisions.client;
    struct leader_turn *turn = &a->revisions.turn;
    if (turn->phase == TURN_GIVEN || turn->phase == TURN_ASKED) {
        turn->phase = client->open ? TURN_ASKED : TURN_APPENDED;
        turn->index = status->last_log_index;
    }
    if (client->writes > 0 && !client->open && status->term_committed && !turn->wants_next) {
        turn->wants_next = true;
        tell_batcher(a, BATCHER_TURN_WANTED);
    }
    uint64_t written_index = MAX(status->durable_index, status->commit_index); /* the other disks may be faster */
    if (turn->phase == TURN_APPENDED && written_index >= MIN(turn->index, status->last_log_index)) {
        turn->phase = TURN_NONE;
        tell_batcher(a, BATCHER_TURN_DONE);
    }
}

static void ask_sequencer(struct raft_actor *a, const struct raft_status *status, uint64_t now_us)
{
    struct raft_revisions *r = &a->revisions;
    struct sequence_question question;
    if (r->client.term == 0 || !status->term_committed) {
        return;
    }
    bool due = now_us >= r->asked_us + REVISION_RETRY_US;
    bool may_ask = r->turn.phase == TURN_GIVEN || r->client.reads > 0 || !takes_turns(a);
    if ((may_ask && revision_client_ask(&r->client, &question)) ||
        (due && revision_client_repeat(&r->client, &question))) {
        r->asked_us = now_us;
        send_question(a, &question);
    }
}

static void answer_reads(struct raft_actor *a, const struct revision_grant *grant, const struct raft_status *status)
{
    struct raft_revisions *r = &a->revisions;
    const struct log_point present = {.index = status->last_log_index, .revision = grant->revision};
    pending_writes_committed(&r->pending, status->commit_index);
    for (size_t i = 0; i < r->read_count; i++) {
        if (r->reads[i].point.index != 0) {
            continue;
        }
        if (r->reads[i].ticket <= grant->through) {
            const struct log_point least = {.index = r->reads[i].least_index, .revision = grant->others_revision};
            r->reads[i].point = pending_writes_read_point(&r->pending, least, present);
        }
    }
    answer_ready_reads(a);
}

static void append_writes(struct raft_actor *a, const struct revision_grant *grant, uint64_t now_us)
{
    struct raft_revisions *r = &a->revisions;
    int64_t revision = grant->revision;
    size_t left = 0;
    for (size_t i = 0; i < r->write_count; i++) {
        if (r->writes[i].ticket <= grant->through) {
            r->write_bytes -= r->writes[i].block->bytes;
            revision = append_write(a, &r->writes[i], revision, now_us);
        } else {
            r->writes[left++] = r->writes[i];
        }
    }
    r->write_count = left;
}

void raft_revisions_answer(struct raft_actor *a, const struct sequence_answer *answer, uint64_t rights_index,
                           uint64_t now_us)
{
    struct raft_revisions *r = &a->revisions;
    struct raft_status status;
    struct revision_grant grant;
    raft_status(a->core, &status);
    follow(a, &status);
    if (!revision_client_answer(&r->client, answer, &grant)) {
        return;
    }
    note_rights(r, rights_index);
    if (r->unconfirmed_ticket <= grant.through) {
        r->unconfirmed_ticket = 0;
    }
    answer_reads(a, &grant, &status);
    append_writes(a, &grant, now_us);
}

/* ---- the actor ------------------------------------------------------------------------------------- */

void raft_revisions_received(struct raft_actor *a, const struct raft_message *m, uint64_t now_us)
{
    struct raft_status status;
    if (!a->revisions.on) {
        return;
    }
    if (m->type == RAFT_SEQUENCE_REPLY && m->read_id == QUESTION_TURN) {
        a->revisions.turn = (struct leader_turn){.phase = TURN_GIVEN};
        return;
    }
    if (m->type == RAFT_SEQUENCE_REPLY) {
        const struct sequence_answer answer = {.term = m->group_term,
                                               .number = m->read_id,
                                               .revision = (int64_t)m->revision,
                                               .others_revision = (int64_t)m->others_revision};
        raft_revisions_answer(a, &answer, m->rights_index, now_us);
        return;
    }
    if (m->type == RAFT_READ_REVISION_REPLY) {
        struct raft_revisions *r = &a->revisions;
        if (read_points_answer(&r->points, m->term, m->read_id, m->read_index, (int64_t)m->revision) &&
            m->read_id >= r->rights_batch) {
            r->rights_batch = m->read_id;
            note_rights(r, m->rights_index);
        }
        return;
    }
    raft_status(a->core, &status);
    follow(a, &status);
    if (m->term == a->revisions.client.term) {
        hold_read(a, m->read_id, m);
    }
}

void raft_revisions_flush(struct raft_actor *a, uint64_t now_us)
{
    struct raft_status status;
    if (a->revisions.wanted && !a->revisions.on) {
        switch_on(a, now_us);
        raft_reads_begin_again(a, now_us);
    }
    if (!a->revisions.on) {
        return;
    }
    raft_status(a->core, &status);
    follow(a, &status);
    blocked_limit(a);
    if (a->revisions.confirm.has_news) {
        a->revisions.confirm.has_news = false;
        end_rounds(&a->revisions, a->revisions.confirm.done, true);
    }
    ask_leader(a, &status, now_us);
    ask_sequencer(a, &status, now_us);
    raft_confirm_flush(a, now_us);
}

void raft_revisions_committed(struct raft_actor *a, const struct raft_status *status)
{
    struct read_point batch;
    if (a->revisions.on && takes_turns(a)) {
        follow_turn(a, status);
    }
    while (a->revisions.on && read_points_take(&a->revisions.points, status->commit_index, &batch)) {
        const struct raft_read_answer answer = {
            .batch = batch.number, .index = batch.index, .as_of_us = batch.closed_us, .error = OK};
        raft_reads_answer(a, &answer, batch.revision);
    }
}

uint64_t raft_revisions_deadline_us(const struct raft_actor *a, uint64_t now_us)
{
    bool waits = a->revisions.on && (a->revisions.client.open || a->revisions.blocked.count > 0 ||
                                     read_points_waits(&a->revisions.points));
    return MIN(waits ? now_us + REVISION_RETRY_US : UINT64_MAX, MAX(raft_confirm_due_us(a), now_us));
}
