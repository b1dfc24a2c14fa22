/* SPDX-License-Identifier: Apache-2.0 */
/*
 * batcher_actor.c: see batcher_actor.h.
 *
 * An item of a batch: u8 kind, u32 group, then its body with a u32 size. A node ignores items that it cannot read, and
 * further bytes at the end of a report.
 */
#include "batcher_actor.h"

#include "group_links.h"
#include "partition/write_turns.h"

#include <string.h>

/* A batch of this size is sent at once. Any item fits into the other half of a message. */
#define BATCH_BYTES_FULL (SNAPSHOT_CHUNK_BYTES_MAX / 2)
/* Leaders move only when the group reports have not changed for so many election timeouts. Then all nodes decide the
 * same. */
#define SPREAD_QUIET_TIMEOUTS 2
/* A group has no leader when so many ticks have passed without a report. A tick comes once in an election timeout, but
 * not more often than TICK_MIN_US. Ticks are counted instead of time, so that a pause of this node does not count
 * against the groups. */
#define SILENT_TICKS 4
#define TICK_MIN_US  UINT64_C(1000000)
/* The rate of writes of a group is averaged over about so many ticks, so that a burst moves no replicas (balance.h).
 * Other actors hear of a new rate or size only if it differs from the old one by more than 1/LOAD_CHANGE_PART. */
#define LOAD_TICKS       300
#define LOAD_CHANGE_PART 8
/* A turn to write (partition/write_turns.h) lasts at most so many times raft.pace_ms. The limit is needed because the
 * sequencer may ignore a leader, or the disk may hang. */
#define TURN_PACES 4

enum item_kind { ITEM_MESSAGE = 1, ITEM_REPORT = 2, ITEM_ROOM = 3, ITEM_LEADERLESS = 4 };

struct destination {
    uint64_t member_id; /* 0: not connected */
    struct buffer batch;
};

/* The values of a report that change too often to be sent to other actors. */
struct pulse {
    uint32_t silent_ticks; /* since the group's last report */
    uint32_t decider;      /* this and the next two values are from that report */
    uint64_t size_bytes, writes_per_second;
    uint64_t voters_index; /* of the configuration that the report has from a leaderless voter */
    uint32_t load_ticks;   /* how many ticks the average covers */
    double average_writes;
};

struct batcher {
    const struct node_actors *links;
    uint64_t member_id, timeout_us;
    struct destination destinations[PEER_SLOTS_MAX]; /* by the place of their peer actors */
    size_t destination_count;                        /* the destinations from here on were never used */
    struct buffer body;                              /* of the item that is being made */
    struct client_groups *groups;                    /* NULL: there is no map yet */
    struct group_report *reports;                    /* one for each group of the map */
    struct pulse *pulses;                            /* in the order of the reports */
    size_t reports_count;
    bool reports_changed, loads_changed;
    struct outages outages;
    struct rooms rooms;
    uint64_t spread_at_us, tick_at_us;
    struct write_turns turns;
    uint64_t turn_us;
};

/* ---- sending ----------------------------------------------------------------------------------------- */

static void send_batch(struct batcher *a, size_t at)
{
    struct destination *d = &a->destinations[at];
    struct peer_send *m = MSG_NEW(struct peer_send, PEER_SEND, release_peer_send);
    m->group = GROUP_BATCHER;
    m->message = (struct raft_message){.type = RAFT_BATCH,
                                       .from = a->member_id,
                                       .to = d->member_id,
                                       .chunk = {.data = d->batch.data, .size = d->batch.size}};
    d->batch = (struct buffer){0};
    ACTOR_SEND(a->links->peers[at], m);
}

static void add_item(struct batcher *a, size_t at, enum item_kind kind, uint32_t group)
{
    struct buffer *batch = &a->destinations[at].batch;
    buffer_u8(batch, (uint8_t)kind);
    buffer_u32(batch, group);
    buffer_view(batch, view_of(a->body.data, a->body.size));
    if (batch->size >= BATCH_BYTES_FULL) {
        send_batch(a, at);
    }
}

static void add_item_for_all(struct batcher *a, enum item_kind kind, uint32_t group)
{
    for (size_t i = 0; i < a->destination_count; i++) {
        if (a->destinations[i].member_id != 0) {
            add_item(a, i, kind, group);
        }
    }
}

static void take_send(struct batcher *a, const struct peer_send *m)
{
    for (size_t i = 0; i < a->destination_count && m->message.to != 0; i++) {
        if (a->destinations[i].member_id == m->message.to) {
            a->body.size = 0;
            raft_message_encode(&m->message, &a->body);
            add_item(a, i, ITEM_MESSAGE, m->group);
            return;
        }
    }
}

static void set_destination(struct batcher *a, size_t at, uint64_t member_id)
{
    a->destination_count = MAX(a->destination_count, at + 1);
    if (a->destinations[at].member_id != member_id) {
        buffer_free(&a->destinations[at].batch);
        a->destinations[at].member_id = member_id;
    }
}

static void begin_turn(struct batcher *a, uint64_t now_us)
{
    if (!write_turns_begin(&a->turns, now_us, a->turn_us)) {
        return;
    }
    for (size_t i = 0; i < a->turns.writing.count; i++) {
        struct raft_received *m = MSG_NEW(struct raft_received, RAFT_RECEIVED, release_received);
        m->message = (struct raft_message){.type = RAFT_SEQUENCE_REPLY, .read_id = QUESTION_TURN};
        ACTOR_SEND(a->turns.writing.items[i], m);
    }
}

/* ---- group reports ----------------------------------------------------------------------------------- */

static struct group_report *reports_find(struct batcher *a, uint32_t group)
{
    for (size_t i = 0; i < a->reports_count; i++) {
        if (a->reports[i].group == group) {
            return &a->reports[i];
        }
    }
    return NULL;
}

static void reports_note(struct batcher *a, const struct group_report *report, uint32_t decider)
{
    struct group_report *known = reports_find(a, report->group);
    if (known == NULL || report->term < known->term) {
        return;
    }
    struct pulse *pulse = &a->pulses[known - a->reports];
    struct group_report next = *report;
    pulse->silent_ticks = 0;
    pulse->decider = decider;
    pulse->size_bytes = report->size_bytes;
    pulse->writes_per_second = report->writes_per_second;
    next.size_bytes = known->size_bytes;
    next.writes_per_second = known->writes_per_second;
    if (memcmp(known, &next, sizeof(*known)) != 0) {
        *known = next;
        a->reports_changed = true;
    }
}

/* A voter without a leader has told its configuration. That stands in for the report, with term 0, on a node that has
 * started during the outage. If the voter was the leader, it has already missed its quorum for an election timeout. */
static void note_leaderless(struct batcher *a, const struct group_report *voters, uint64_t configuration_index)
{
    struct group_report *known = reports_find(a, voters->group);
    if (known == NULL) {
        return;
    }
    struct pulse *pulse = &a->pulses[known - a->reports];
    if (known->term != 0 && known->leader == voters->leader) {
        pulse->silent_ticks = MAX(pulse->silent_ticks, 1U);
    } else if (known->term == 0 && (known->count == 0 || configuration_index > pulse->voters_index)) {
        *known = *voters;
        known->leader = 0;
        pulse->voters_index = configuration_index;
        a->reports_changed = true;
    }
}

static void load_tell(struct batcher *a, uint64_t *told, uint64_t value)
{
    if (MAX(*told, value) - MIN(*told, value) > *told / LOAD_CHANGE_PART) {
        *told = value;
        a->loads_changed = true;
    }
}

static void load_tick(struct batcher *a, struct pulse *pulse, struct group_report *report)
{
    if (report->group == GROUP_DEFAULT || report->term == 0) {
        return;
    }
    pulse->load_ticks += pulse->load_ticks < LOAD_TICKS ? 1 : 0;
    pulse->average_writes +=
        ((double)MIN(pulse->writes_per_second, UINT32_MAX) - pulse->average_writes) / pulse->load_ticks;
    load_tell(a, &report->size_bytes, pulse->size_bytes);
    load_tell(a, &report->writes_per_second, (uint64_t)pulse->average_writes);
}

static bool is_silent(struct batcher *a, uint32_t group)
{
    const struct group_report *known = reports_find(a, group);
    return known != NULL && a->pulses[known - a->reports].silent_ticks == SILENT_TICKS;
}

/* Logs the partitions whose outage begins, changes or ends. It leaves out group 0, whose outages duty_majority.c
 * logs. */
static void log_outages(const struct batcher *a, const struct outages *next)
{
    const struct partition_map *map = &a->groups->map;
    for (size_t i = 0; i < map->count; i++) {
        const struct partition *p = &map->items[i];
        const struct outage *was = outages_find(&a->outages, p->group), *is = outages_find(next, p->group);
        if (p->group == GROUP_DEFAULT || (was != NULL && is != NULL && was->cause == is->cause)) {
            continue;
        }
        if (is != NULL && is->cause == p->group) {
            log_event(LOG_WARNING, "partition has no leader",
                      "partition=%s group=%" PRIu32 " consequence=\"its keys cannot be read or written\" "
                      "next=\"start a majority of its voters; if they are lost, " OUTAGE_RECOVER_STEPS "\"",
                      p->name, p->group);
        } else if (is != NULL) {
            log_event(
                LOG_WARNING, "partition is held",
                "partition=%s waits_for=%s reason=\"a transaction over both is not decided\" "
                "next=\"start a majority of the voters of the other partition; if they are lost, " OUTAGE_RECOVER_STEPS
                "\"",
                p->name, partition_map_running(map, is->cause)->name);
        } else if (was != NULL) {
            log_event(LOG_NOTICE, "partition serves again", "partition=%s", p->name);
        }
    }
}

static void find_outages(struct batcher *a)
{
    struct outages next = {0};
    for (size_t i = 0; i < a->reports_count; i++) {
        uint32_t group = a->reports[i].group;
        uint32_t cause = a->pulses[i].silent_ticks == SILENT_TICKS ? group : a->pulses[i].decider;
        if (cause == group ? a->pulses[i].silent_ticks == SILENT_TICKS : is_silent(a, cause)) {
            next.items[next.count++] = (struct outage){.group = group, .cause = cause};
        }
    }
    if (memcmp(&next, &a->outages, sizeof(next)) != 0) {
        log_outages(a, &next);
        a->outages = next;
        a->reports_changed = true;
    }
}

static void take_groups(struct batcher *a, struct client_groups *groups)
{
    size_t count = partition_map_group_count(&groups->map);
    struct group_report *next = mem_zalloc(count * sizeof(*next));
    struct pulse *pulses = mem_zalloc(count * sizeof(*pulses));
    ASSERT(count <= GROUPS_MAX);
    for (size_t i = 0; i < count; i++) {
        uint32_t group = partition_map_group_at(&groups->map, i)->group;
        const struct group_report *known = reports_find(a, group);
        next[i] = known != NULL ? *known : (struct group_report){.group = group};
        bool reports = known != NULL && count > 1; /* group 0 does not report while it is alone */
        pulses[i] = reports ? a->pulses[known - a->reports] : (struct pulse){.decider = group};
    }
    a->reports_changed =
        a->reports_changed || count != a->reports_count || memcmp(a->reports, next, count * sizeof(*next)) != 0;
    mem_free(a->reports);
    mem_free(a->pulses);
    a->reports = next;
    a->pulses = pulses;
    a->reports_count = count;
    MSG_FREE(a->groups);
    a->groups = groups;
}

static void tell_reports(const struct batcher *a, struct actor *to)
{
    struct group_reports *m = msg_new(sizeof(*m) + a->reports_count * sizeof(m->reports[0]), RAFT_REPORTS, NULL);
    m->outages = a->outages;
    m->rooms = a->rooms;
    m->count = a->reports_count;
    for (size_t i = 0; i < m->count; i++) {
        m->reports[i] = a->reports[i];
    }
    ACTOR_SEND(to, m);
}

static void take_own_report(struct batcher *a, const struct group_reported *m)
{
    const struct group_report *r = &m->report;
    if (r->term == 0) {
        note_leaderless(a, r, m->settled_index);
    } else {
        reports_note(a, r, m->decider);
    }
    a->body.size = 0;
    buffer_u64(&a->body, r->term);
    buffer_u64(&a->body, m->settled_index);
    buffer_u8(&a->body, (uint8_t)r->count);
    for (size_t i = 0; i < r->count; i++) {
        buffer_u64(&a->body, r->ids[i]);
        buffer_u8(&a->body, r->flags[i]);
    }
    buffer_u32(&a->body, m->decider);
    buffer_u64(&a->body, r->size_bytes);
    buffer_u64(&a->body, r->writes_per_second);
    add_item_for_all(a, r->term == 0 ? ITEM_LEADERLESS : ITEM_REPORT, r->group);
}

static void take_own_room(struct batcher *a, const struct raft_space *m)
{
    a->body.size = 0;
    buffer_u64(&a->body, m->usage.room_bytes);
    add_item_for_all(a, ITEM_ROOM, GROUP_DEFAULT);
}

static void spread(const struct batcher *a, uint64_t now_us)
{
    uint64_t leaders[GROUPS_MAX];
    placement_spread(a->reports, a->reports_count, leaders);
    for (size_t i = 0; i < a->reports_count; i++) {
        const struct group_actors *own = client_groups_find(a->groups, a->reports[i].group);
        if (own != NULL && a->reports[i].leader == a->member_id && leaders[i] != a->member_id) {
            struct raft_change_members *m = MSG_NEW(struct raft_change_members, RAFT_CHANGE_MEMBERS, NULL);
            m->group = own->group;
            m->deadline_us = now_us + a->timeout_us;
            m->request = (struct member_request){.action = MEMBER_TRANSFER, .id = leaders[i]};
            ACTOR_SEND(own->raft, m);
        }
    }
}

/* ---- receiving --------------------------------------------------------------------------------------- */

static void read_report(struct batcher *a, uint64_t from, uint32_t group, struct view body)
{
    struct reader in = {.data = body.data, .size = body.size};
    struct group_report r = {.group = group, .leader = from, .term = reader_u64(&in)};
    uint64_t settled_index = reader_u64(&in);
    r.count = reader_u8(&in);
    for (size_t i = 0; i < r.count && i < MEMBERS_MAX; i++) {
        r.ids[i] = reader_u64(&in);
        r.flags[i] = reader_u8(&in);
    }
    uint32_t decider = reader_u32(&in);
    r.size_bytes = reader_u64(&in);
    r.writes_per_second = reader_u64(&in);
    if (in.failed || r.count > MEMBERS_MAX) {
        return;
    }
    if (r.term == 0) {
        note_leaderless(a, &r, settled_index);
        return;
    }
    reports_note(a, &r, decider);
    const struct group_actors *own = client_groups_find(a->groups, group);
    if (own != NULL && group != GROUP_DEFAULT && settled_index != 0 && group_report_flags(&r, a->member_id) < 0) {
        struct group_reported *m = MSG_NEW(struct group_reported, RAFT_REPORT, NULL);
        m->report = r;
        m->settled_index = settled_index;
        ACTOR_SEND(own->raft, m);
    }
}

static void read_room(struct batcher *a, uint64_t from, struct view body)
{
    struct reader in = {.data = body.data, .size = body.size};
    uint64_t bytes = reader_u64(&in);
    if (!in.failed && rooms_note(&a->rooms, from, bytes)) {
        a->reports_changed = true;
    }
}

static void read_message(const struct batcher *a, uint64_t from, uint32_t group, struct view body)
{
    const struct group_actors *own = client_groups_find(a->groups, group);
    struct raft_received *m = MSG_NEW(struct raft_received, RAFT_RECEIVED, release_received);
    m->group = group;
    bool good = raft_message_decode(body, &m->message) == OK && m->message.from == from;
    if (good && m->message.type == RAFT_RELAY) {
        ACTOR_SEND(a->links->relay, m);
    } else if (good && own != NULL) {
        ACTOR_SEND(own->raft, m);
    } else {
        MSG_FREE(m);
    }
}

static void take_batch(struct batcher *a, const struct raft_message *m)
{
    struct reader in = {.data = m->chunk.data, .size = m->chunk.size};
    while (m->type == RAFT_BATCH && m->to == a->member_id && in.size > 0 && !in.failed) {
        uint8_t kind = reader_u8(&in);
        uint32_t group = reader_u32(&in);
        struct view body = reader_view(&in);
        if (!in.failed && kind == ITEM_MESSAGE) {
            read_message(a, m->from, group, body);
        } else if (!in.failed && (kind == ITEM_REPORT || kind == ITEM_LEADERLESS)) {
            read_report(a, m->from, group, body);
        } else if (!in.failed && kind == ITEM_ROOM) {
            read_room(a, m->from, body);
        }
    }
}

/* ---- handlers ---------------------------------------------------------------------------------------- */

/* The peer actors and group 0 treat the batcher as the raft actor of a group, so it gets the same messages. */
enum batcher_input {
    IN_SEND = PEER_SEND,
    IN_REPORT = BATCHER_REPORT,
    IN_TURN_WANTED = BATCHER_TURN_WANTED,
    IN_TURN_DONE = BATCHER_TURN_DONE,
    IN_SPACE = RAFT_SPACE,
    IN_RECEIVED = RAFT_RECEIVED,
    IN_PEER_UP = RAFT_PEER_UP,
    IN_PEER_DOWN = RAFT_PEER_DOWN,
    IN_IDENTITY = RAFT_IDENTITY,
    IN_GROUPS = CLIENT_GROUPS,
};

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct batcher *a = self;
    UNUSED(now_us);
    switch ((enum batcher_input)m->kind) {
    case IN_SEND:
        take_send(a, (const struct peer_send *)m);
        break;
    case IN_REPORT:
        take_own_report(a, (const struct group_reported *)m);
        break;
    case IN_TURN_WANTED:
        write_turns_want(&a->turns, m->from);
        break;
    case IN_TURN_DONE:
        write_turns_done(&a->turns, m->from);
        break;
    case IN_SPACE:
        take_own_room(a, (const struct raft_space *)m);
        break;
    case IN_RECEIVED:
        take_batch(a, &((const struct raft_received *)m)->message);
        break;
    case IN_PEER_UP: {
        const struct raft_peer_up *up = (const struct raft_peer_up *)m;
        set_destination(a, up->peer_index, up->hello.member_id);
        actor_send_base(a->links->relay, &m);
        break;
    }
    case IN_PEER_DOWN: {
        const struct raft_peer_down *down = (const struct raft_peer_down *)m;
        if (a->destinations[down->peer_index].member_id == down->member_id) {
            set_destination(a, down->peer_index, 0);
            actor_send_base(a->links->relay, &m);
        }
        break;
    }
    case IN_GROUPS:
        take_groups(a, (struct client_groups *)m);
        return;
    case IN_IDENTITY:
        break;
    }
    msg_free_base(&m);
}

static void expired(void *self, uint64_t now_us)
{
    struct batcher *a = self;
    if (now_us < a->tick_at_us) {
        return; /* a turn is over, and flush begins the next one */
    }
    a->tick_at_us = UINT64_MAX;
    for (size_t i = 0; a->reports_count > 1 && i < a->reports_count; i++) {
        a->pulses[i].silent_ticks += a->pulses[i].silent_ticks < SILENT_TICKS ? 1 : 0;
        load_tick(a, &a->pulses[i], &a->reports[i]);
    }
    find_outages(a);
    if (a->loads_changed) {
        a->loads_changed = false;
        tell_reports(a, a->links->raft);
    }
}

static void flush(void *self, uint64_t now_us)
{
    struct batcher *a = self;
    for (size_t i = 0; i < a->destination_count; i++) {
        if (a->destinations[i].batch.size > 0) {
            send_batch(a, i);
        }
    }
    if (a->tick_at_us == UINT64_MAX && a->reports_count > 1) {
        a->tick_at_us = now_us + MAX(a->timeout_us, TICK_MIN_US);
    }
    begin_turn(a, now_us);
    actor_set_deadline(actor_self(), MIN(a->tick_at_us, write_turns_next_us(&a->turns)));
    if (a->outages.count > 0) { /* an outage ends with the first report, not with the next tick */
        find_outages(a);
    }
    if (a->reports_changed) {
        a->reports_changed = false;
        tell_reports(a, a->links->raft);
        tell_reports(a, a->links->relay);
    } else if (now_us >= a->spread_at_us) {
        spread(a, now_us);
    } else {
        return;
    }
    a->spread_at_us = now_us + SPREAD_QUIET_TIMEOUTS * a->timeout_us;
}

static void stop(void *self, uint64_t now_us)
{
    flush(self, now_us);
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct batcher *a = self;
    for (size_t i = 0; i < a->destination_count; i++) {
        buffer_free(&a->destinations[i].batch);
    }
    buffer_free(&a->body);
    write_turns_free(&a->turns);
    MSG_FREE(a->groups);
    mem_free(a->reports);
    mem_free(a->pulses);
    mem_free(a);
}

struct actor *batcher_actor_create(const struct config *config, uint64_t member_id, const struct node_actors *actors)
{
    static const struct actor_ops ops = {
        .handle = handle, .flush = flush, .expired = expired, .stop = stop, .destroy = destroy, .wakes_late = true};
    struct batcher *a = mem_zalloc(sizeof(*a));
    a->links = actors;
    a->member_id = member_id;
    a->tick_at_us = UINT64_MAX;
    a->turn_us = TURN_PACES * UINT64_C(1000) * config->raft.pace_ms;
    a->timeout_us = (uint64_t)config->raft.election_timeout_ms * 1000;
    struct actor_thread *thread = actors->threads[GROUP_RAFT];
    /* The name "courier" is a label in /metrics, so it must not change. */
    return thread != NULL ? actor_create_on(thread, &ops, a, "courier") : actor_create(&ops, a, "courier");
}
