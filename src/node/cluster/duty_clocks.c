/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_clocks.c: the members compare their clocks, and this node finds the cluster's clock (cluster_clock.h).
 *
 * An *exchange* has three messages of the type RAFT_CLOCK: a question, an answer that is also a question, and the
 * answer to that. So both nodes learn the other's clock. A node begins one with a member that has connected, and with
 * all members when a clock of its own has jumped. It repeats that every EXCHANGE_EVERY_US.
 */
#include "duties_state.h"

#define EXCHANGE_EVERY_US UINT64_C(10000000)
/* The exchange is repeated sooner if an answer is missing or took longer than this. */
#define EXCHANGE_AGAIN_US UINT64_C(1000000)
#define TOLD_ERROR_US     500 /* a smaller change of the clock is not sent to the client actors */

/* The chunk of a message: four times u64. */
struct clock_message {
    uint64_t asked_us;           /* the sender's steady clock; 0: it wants no answer */
    uint64_t answered_us;        /* asked_us of the question; 0: this is no answer */
    uint64_t own_us, cluster_us; /* the sender's clocks, since 1970. cluster_us 0: not settled */
};

static void send_clock(struct cluster_duties *d, uint64_t to, bool asks, uint64_t answered_us)
{
    const struct cluster_clock *c = &d->clocks.clock;
    struct buffer chunk = {0};
    buffer_u64(&chunk, asks ? d->now_us : 0);
    buffer_u64(&chunk, answered_us);
    buffer_u64(&chunk, d->now_us + (uint64_t)c->own_offset_us);
    buffer_u64(&chunk, c->settled ? d->now_us + (uint64_t)c->offset_us : 0);
    struct raft_message message = {.type = RAFT_CLOCK,
                                   .from = d->replica.own->member_id,
                                   .to = to,
                                   .chunk = bytes_copy(view_of(chunk.data, chunk.size))};
    raft_actor_send(d->replica.actor, &message);
    buffer_free(&chunk);
}

/* False: the chunk is malformed. Further bytes are ignored, so that later versions may append fields. */
static bool decode(struct view chunk, uint64_t now_us, struct clock_message *out)
{
    const uint64_t most_us = (uint64_t)STAMP_ERA_MS * 1000;
    struct reader in = {.data = chunk.data, .size = chunk.size};
    out->asked_us = reader_u64(&in);
    out->answered_us = reader_u64(&in);
    out->own_us = reader_u64(&in);
    out->cluster_us = reader_u64(&in);
    return !in.failed && out->answered_us <= now_us && out->own_us < most_us && out->cluster_us < most_us;
}

static void tell_clients(struct cluster_duties *d)
{
    struct duty_clocks *clocks = &d->clocks;
    clocks->told_offset_us = clocks->clock.offset_us;
    for (size_t i = 0; i < d->replica.to->checking_count; i++) {
        struct client_wall_clock *m = MSG_NEW(struct client_wall_clock, CLIENT_CLUSTER_CLOCK, NULL);
        m->offset_us = (uint64_t)clocks->clock.offset_us;
        ACTOR_SEND(d->replica.to->clients[i], m);
    }
}

static void exchange_with_all(struct cluster_duties *d)
{
    d->clocks.all_us = d->clocks.next_us = d->now_us;
}

static void decide(struct cluster_duties *d)
{
    struct duty_clocks *clocks = &d->clocks;
    struct clock_view view = {.configuration = raft_configuration(d->replica.core),
                              .own_id = d->replica.own->member_id,
                              .leader_id = d->replica.seen->leader,
                              .marked_ms = d->times.applied_ms,
                              .now_us = d->now_us};
    bool was_settled = clocks->clock.settled;
    int64_t jump_ms = cluster_clock_decide(&clocks->clock, &view) / 1000;
    if (!clocks->clock.settled) {
        return;
    }
    if (!was_settled) {
        duty_times_compare_mark(d);
        exchange_with_all(d);
    }
    if (jump_ms != 0) {
        log_event(LOG_NOTICE, "the cluster's clock has jumped",
                  "by_s=%+" PRId64 " consequence=\"--at refuses times near the jump\"", jump_ms / 1000);
        duty_times_note_jump(d, jump_ms);
        duty_backups_note_jump(d);
        exchange_with_all(d);
    }
    int64_t change_us = clocks->clock.offset_us - clocks->told_offset_us;
    if (!was_settled || MAX(change_us, -change_us) > TOLD_ERROR_US) {
        tell_clients(d);
    }
}

void duty_clocks_take_own(struct cluster_duties *d, uint64_t offset_us)
{
    struct cluster_clock *c = &d->clocks.clock;
    int64_t step_us = (int64_t)offset_us - c->own_offset_us;
    if (c->own_offset_us == 0 || MAX(step_us, -step_us) > CLOCK_TOLERANCE_US) {
        exchange_with_all(d);
    }
    c->own_offset_us = (int64_t)offset_us;
    decide(d);
}

static struct clock_range range_of(uint64_t read_us, uint64_t asked_us, uint64_t now_us)
{
    return (struct clock_range){(int64_t)read_us - (int64_t)now_us, (int64_t)read_us - (int64_t)asked_us};
}

void duty_clocks_received(struct cluster_duties *d, const struct raft_message *message)
{
    struct cluster_clock *c = &d->clocks.clock;
    struct clock_message m;
    if (c->own_offset_us == 0 || message->to != d->replica.own->member_id ||
        message->from == d->replica.own->member_id || !decode(bytes_view(&message->chunk), d->now_us, &m)) {
        return;
    }
    if (m.answered_us != 0) {
        const struct member_clock member = {.id = message->from,
                                            .own = range_of(m.own_us, m.answered_us, d->now_us),
                                            .settled = m.cluster_us != 0,
                                            .cluster = range_of(m.cluster_us, m.answered_us, d->now_us)};
        cluster_clock_note(c, &member);
        decide(d);
    }
    if (m.asked_us != 0) {
        send_clock(d, message->from, m.answered_us == 0, m.asked_us);
    }
}

void duty_clocks_hurry(struct cluster_duties *d)
{
    d->clocks.next_us = d->now_us;
}

/* Forgets the clocks of nodes that are not connected. An answer may come after its sender's connection has ended, or
 * from a node that has no slot here. */
static void forget_absent(struct cluster_duties *d)
{
    struct cluster_clock *c = &d->clocks.clock;
    for (size_t i = c->count; i > 0; i--) {
        if (raft_peers_hello(d->replica.peers, c->members[i - 1].id) == NULL) {
            cluster_clock_forget(c, c->members[i - 1].id);
        }
    }
}

/* Begins an exchange with the member if its clock is not known well, or if also_if_known. True: its clock is not known
 * well yet. */
static bool ask_member(struct cluster_duties *d, uint64_t id, bool also_if_known)
{
    const struct peer_hello *hello = raft_peers_hello(d->replica.peers, id);
    if (id == d->replica.own->member_id || hello == NULL) {
        return false;
    }
    const struct member_clock *known = cluster_clock_find(&d->clocks.clock, id);
    bool lacks = known == NULL || known->own.most_us - known->own.least_us > (int64_t)EXCHANGE_AGAIN_US;
    if (lacks || also_if_known) {
        send_clock(d, id, true, 0);
    }
    return lacks;
}

void duty_clocks_flush(struct cluster_duties *d, uint64_t now_us)
{
    struct duty_clocks *clocks = &d->clocks;
    if (now_us < duty_clocks_deadline_us(clocks)) {
        return;
    }
    forget_absent(d);
    decide(d);
    const struct configuration *members = raft_configuration(d->replica.core);
    bool asks_all = now_us >= clocks->all_us;
    bool looks_again = !clocks->clock.settled;
    for (size_t i = 0; i < members->count; i++) {
        looks_again = ask_member(d, members->members[i].id, asks_all) || looks_again;
    }
    if (asks_all) {
        clocks->all_us = now_us + EXCHANGE_EVERY_US;
    }
    clocks->next_us = looks_again ? MIN(now_us + EXCHANGE_AGAIN_US, clocks->all_us) : clocks->all_us;
}

uint64_t duty_clocks_deadline_us(const struct duty_clocks *clocks)
{
    return clocks->clock.own_offset_us == 0 ? UINT64_MAX : clocks->next_us;
}

int64_t duties_clock_ms(const struct cluster_duties *d)
{
    return cluster_clock_ms(&d->clocks.clock, d->now_us);
}
