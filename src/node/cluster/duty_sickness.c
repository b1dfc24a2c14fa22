/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_sickness.c: measures this node's links and disk, lets the rule of sickness.h judge the node, and tells the rest
 * of the node which members have stepped aside.
 *
 * At each *tick* the node pings all members. Pings and their answers carry the vitals. Ticks are rare, so that an idle
 * node sleeps. They are frequent while a link in the cluster delays round trips, because only many of them show a share
 * of loss. How late a tick comes shows how busy this node is.
 *
 * The writes of the log measure the disk. While a disk is thought to be slow, idle nodes write once a second for that.
 */
#include "duties_state.h"

#include "ping.h"

#include <string.h>

/* The time between ticks. In a large cluster it is longer, so that a node sends a limited number of pings a second. */
#define TICK_CALM_US         UINT64_C(500000)
#define TICK_CALM_MEMBER_US  UINT64_C(30000)
#define TICK_ALERT_MEMBER_US UINT64_C(7000)
#define ALERT_PERMILLE       30 /* of another member's round trips are delayed: more than one lost packet */
#define JUDGE_EVERY_US       UINT64_C(100000)
#define PROBE_DISK_EVERY_US  UINT64_C(1000000)
#define SILENCE_MIN_US       UINT64_C(1000000) /* or an election timeout, if that is longer */
/* The node counts as behind when RAFT_BEHIND has kept coming for BEHIND_FOR_US, with no longer gap than BEHIND_GAP_US.
 * A short lag may be due to a change of the leader, or to a burst of writes. */
#define BEHIND_FOR_US UINT64_C(3000000)
#define BEHIND_GAP_US UINT64_C(1500000)
/* A disk that has hung for this long is not expected back before the entries that wait for it fill their memory. */
#define DISK_GIVEN_UP_US UINT64_C(5000000)

_Static_assert(TICK_CALM_MEMBER_US *MEMBERS_MAX <= METER_SLICE_US * METER_RECENT, "a link has a recent round trip");

static uint64_t timeout_us(const struct raft_actor *a)
{
    return UINT64_C(1000) * a->config.raft.election_timeout_ms;
}

static uint64_t silence_us(const struct raft_actor *a)
{
    return MAX(timeout_us(a), SILENCE_MIN_US);
}

static uint64_t calm_tick_us(const struct duty_sickness *d)
{
    return MAX(TICK_CALM_US, TICK_CALM_MEMBER_US * d->count);
}

static uint64_t tick_overdue_us(const struct raft_actor *a)
{
    const struct duty_sickness *d = &a->duties->sickness;
    return d->tick_us != 0 && a->now_us > d->tick_us ? a->now_us - d->tick_us : 0;
}

/* How late this node's ticks have recently been, including one that is overdue now. */
static uint64_t late_us(const struct raft_actor *a)
{
    return MAX(recent_peak_of(&a->duties->sickness.late_us, a->now_us), tick_overdue_us(a));
}

static struct pinged_member *find(const struct duty_sickness *d, uint64_t id)
{
    for (size_t i = 0; i < d->count; i++) {
        if (d->members[i].id == id) {
            return &d->members[i];
        }
    }
    return NULL;
}

/* Keeps one entry for each other member of the configuration. */
static void follow_members(struct raft_actor *a, const struct configuration *c)
{
    struct duty_sickness *d = &a->duties->sickness;
    for (size_t i = d->count; i-- > 0;) {
        if (configuration_find(c, d->members[i].id) < 0) {
            d->members[i] = d->members[--d->count];
        }
    }
    for (size_t i = 0; i < c->count; i++) {
        if (c->members[i].id != a->own.member_id && find(d, c->members[i].id) == NULL) {
            ARRAY_RESERVE(d->members, d->capacity, d->count + 1);
            d->members[d->count++] = (struct pinged_member){.id = c->members[i].id};
        }
    }
    ASSERT(d->count <= MEMBERS_MAX);
}

/* The member's vitals, unless they are too old to judge by. */
static const struct vitals *recent_vitals(const struct raft_actor *a, const struct pinged_member *m)
{
    uint64_t age_max_us = calm_tick_us(&a->duties->sickness) + silence_us(a) + late_us(a);
    return m->heard_us != 0 && a->now_us - m->heard_us < age_max_us ? &m->vitals : NULL;
}

/* ---- pings -------------------------------------------------------------------------------------------- */

static void send_ping(struct raft_actor *a, const struct pinged_member *m, bool is_answer, uint64_t asked_us)
{
    uint64_t excused_us = link_meter_own_excuse_us(&m->meter, late_us(a), a->now_us);
    const struct ping ping = {
        .is_answer = is_answer, .asked_us = asked_us, .excused_us = (uint32_t)MIN(excused_us, UINT32_MAX)};
    struct buffer chunk = {0};
    ping_encode(&ping, &a->duties->sickness.own, &chunk);
    struct raft_message message = {
        .type = RAFT_PING, .from = a->own.member_id, .to = m->id, .chunk = {.data = chunk.data, .size = chunk.size}};
    raft_actor_send(a, &message);
}

/* A member that is not connected counts as asked too, so that it becomes silent. It must not be silent at once. The
 * other nodes may need seconds to notice that it has failed, and until then this node would seem to be cut off. */
static void ask(struct raft_actor *a, struct pinged_member *m)
{
    link_meter_asked(&m->meter, a->now_us);
    if (raft_peers_hello(&a->peers, m->id) != NULL) {
        send_ping(a, m, false, a->now_us);
    }
}

void duty_sickness_received(struct raft_actor *a, const struct raft_message *message)
{
    struct duty_sickness *d = &a->duties->sickness;
    struct pinged_member *m = find(d, message->from);
    struct vitals vitals = {.id = message->from};
    struct ping ping;
    if (m == NULL || message->to != a->own.member_id || !ping_decode(bytes_view(&message->chunk), &ping, &vitals)) {
        return;
    }
    d->has_news = d->has_news || vitals.standing != m->vitals.standing;
    m->vitals = vitals;
    m->heard_us = a->now_us;
    m->is_gone = false;
    m->meter.other_excused_us = ping.excused_us;
    link_meter_count_bytes(&m->meter, message->total_bytes, a->now_us);
    if (ping.is_answer) {
        link_meter_answered(&m->meter, ping.asked_us, late_us(a), a->now_us);
    } else {
        send_ping(a, m, true, ping.asked_us);
    }
}

void duty_sickness_peer_up(struct raft_actor *a, uint64_t id)
{
    struct pinged_member *m = find(&a->duties->sickness, id);
    if (m != NULL) {
        link_meter_reconnected(&m->meter);
        ask(a, m);
    }
}

/* ---- judging ------------------------------------------------------------------------------------------ */

static void measure(struct raft_actor *a, const struct raft_status *status)
{
    struct duty_sickness *d = &a->duties->sickness;
    struct vitals *own = &d->own;
    if ((status->leader != 0) != (own->leader != 0) || d->leader_since_us == 0) {
        d->leader_since_us = a->now_us;
    }
    own->id = a->own.member_id;
    own->leader = status->leader;
    own->led_for_us = status->leader != 0 ? a->now_us - d->leader_since_us : 0;
    own->disk_hangs = status->disk_hangs;
    own->disk_write_us = disk_meter_read(&d->disk);
    own->disk_wait_us = MAX(status->disk_age_us, d->write_us);
    own->disk_full = a->duties->space.low;
    own->free_bytes = a->duties->space.free_bytes;
    own->link_count = 0;
    for (const struct pinged_member *m = d->members; m < d->members + d->count; m++) {
        struct link_figures *link = &own->links[own->link_count++];
        *link = link_meter_read(&m->meter, late_us(a), silence_us(a), a->now_us);
        link->id = m->id;
    }
}

static bool is_behind(const struct raft_actor *a, const struct raft_status *status)
{
    const struct duty_sickness *d = &a->duties->sickness;
    bool lags = a->now_us - d->behind_us < BEHIND_GAP_US && d->behind_us - d->behind_since_us >= BEHIND_FOR_US;
    return lags || status->disk_age_us >= DISK_GIVEN_UP_US;
}

static void make_view(const struct raft_actor *a, const struct raft_status *status, struct sickness_view *view)
{
    const struct duty_sickness *d = &a->duties->sickness;
    const struct configuration *c = raft_configuration(a->core);
    *view = (struct sickness_view){
        .configuration = c,
        .partitioned = a->revisions.on,
        .is_leaderless = status->leader == 0 && a->now_us - d->leader_since_us >= timeout_us(a),
        .bears_slow_disk = a->config.raft.disk_stall_ms == 0,
        .late_us = late_us(a),
        .is_behind = is_behind(a, status),
    };
    for (size_t i = 0; i < c->count; i++) {
        const struct pinged_member *m = find(d, c->members[i].id);
        view->vitals[i] = m != NULL ? recent_vitals(a, m) : &d->own;
        if (m == NULL) {
            view->own = i;
        }
    }
}

static void log_standing(const struct raft_actor *a, enum standing before)
{
    const struct sickness_state *state = &a->duties->sickness.state;
    if (standing_is_aside(state->standing)) {
        char text[SICKNESS_TEXT_MAX];
        sickness_text(&state->sickness, raft_configuration(a->core), text);
        log_event(LOG_WARNING, "node steps aside",
                  "sickness=%s reason=\"%s\" consequence=\"it does not lead%s\" next=\"fix the disk or the network, "
                  "or start the voters that are down; the node returns to service automatically\"",
                  sickness_name(state->sickness.kind), text,
                  state->standing == STANDING_SENDS_AWAY ? ", and sends clients to other nodes" : "");
    } else if (standing_is_aside(before)) {
        log_event(LOG_NOTICE, "node returns", "reason=\"%s\"",
                  state->is_sick || a->duties->space.low ? "the others cannot do without it"
                                                         : "it is no worse off than the others");
    }
}

/* A member that goes down may have been the other endpoint of a client that this node holds off (send_away.h). */
static void count_lost_members(struct raft_actor *a, const struct sickness_view *view)
{
    struct duty_sickness *d = &a->duties->sickness;
    for (size_t i = 0; i < view->configuration->count; i++) {
        struct pinged_member *m = find(d, view->configuration->members[i].id);
        if (m == NULL || m->is_gone || !sickness_member_is_gone(view, i)) {
            continue;
        }
        m->is_gone = true;
        if (d->state.standing == STANDING_SENDS_AWAY) {
            a->duties->peers_lost++;
            a->effects.state_changed = true;
        }
    }
}

/* The finding lasts as long as the sickness, because a stalled link yields no figures. The first delays
 * of SICK_LINK do not count: a link that has only become slow has them too. */
static void notice_loss(struct raft_actor *a)
{
    struct duty_sickness *d = &a->duties->sickness;
    enum sickness_kind kind = d->state.sickness.kind;
    bool delays_count = kind >= SICK_CUT_OFF || (kind == SICK_LINK && standing_is_aside(d->state.standing));
    bool is_lossy = d->is_lossy && kind != SICK_NOT;
    for (size_t i = 0; i < d->own.link_count && delays_count; i++) {
        is_lossy = is_lossy || d->own.links[i].delayed_permille >= ALERT_PERMILLE;
    }
    if (is_lossy != d->is_lossy) {
        d->is_lossy = is_lossy;
        a->effects.state_changed = true;
    }
}

static void judge(struct raft_actor *a, const struct raft_status *status)
{
    struct duty_sickness *d = &a->duties->sickness;
    struct sickness_view view;
    enum standing before = d->state.standing;
    make_view(a, status, &view);
    sickness_step(&d->state, &view, a->now_us);
    count_lost_members(a, &view);
    notice_loss(a);
    if (d->state.standing == STANDING_SENDS_AWAY && d->state.sickness.kind != d->own.sickness.kind) {
        a->effects.state_changed = true; /* the client port treats the kinds differently */
    }
    d->own.standing = d->state.standing;
    d->own.is_sick = d->state.is_sick;
    d->own.sickness = d->state.sickness;
    if (d->state.standing == before) {
        return;
    }
    log_standing(a, before);
    a->effects.state_changed = true;
    for (size_t i = 0; i < d->count; i++) {
        ask(a, &d->members[i]); /* so that the leaders hear of it at once */
    }
}

/* The vitals of this node, and then those of the others. NULL: there are no recent ones. */
static const struct vitals *vitals_at(const struct raft_actor *a, size_t at)
{
    const struct duty_sickness *d = &a->duties->sickness;
    ASSERT(at <= d->count);
    return at == 0 ? &d->own : recent_vitals(a, &d->members[at - 1]);
}

/* Gives the standings to the leaders of all groups on this node, which choose voters and successors by them. */
static void tell_standings(struct raft_actor *a)
{
    struct standings next = {0};
    for (size_t i = 0; i <= a->duties->sickness.count && next.count < MEMBERS_MAX; i++) {
        const struct vitals *v = vitals_at(a, i);
        if (v == NULL || v->standing == STANDING_SOUND) {
            continue;
        }
        struct member_standing item = standings_find(&a->peers.standings, v->id);
        if (!standing_is_aside((enum standing)item.standing)) {
            item.aside_since_us = a->now_us;
        }
        item.standing = v->standing;
        item.aside_since_us = standing_is_aside(v->standing) ? item.aside_since_us : 0;
        next.items[next.count++] = item;
    }
    if (standing_is_aside(a->duties->sickness.own.standing)) {
        next.nearest = standings_nearest(&next, &a->duties->sickness.own);
    }
    if (memcmp(&next, &a->peers.standings, sizeof(next)) != 0) {
        raft_pilot_take_standings(a, &next);
        duty_groups_standings(a);
    }
}

/* All nodes measure their disks while one of them seems slow, because the figures of an idle cluster may be old. A node
 * whose last write was much slower than usual measures at once whether that lasts. */
static void probe_disk(struct raft_actor *a, const struct raft_status *status)
{
    struct duty_sickness *d = &a->duties->sickness;
    bool is_watched = false;
    for (size_t i = 0; i <= d->count; i++) {
        const struct vitals *v = vitals_at(a, i);
        is_watched = is_watched || (v != NULL && v->sickness.kind == SICK_DISK_SLOW);
    }
    bool is_due = (is_watched && a->now_us - d->written_us >= PROBE_DISK_EVERY_US) ||
                  sickness_disk_is_much_slower(d->write_us, d->own.disk_write_us);
    /* Without a leader, a write would delay this node's vote. */
    if (is_due && status->leader != 0) {
        raft_actor_step(a, &(struct raft_event){.type = RAFT_EVENT_PROBE_DISK, .now_us = a->now_us});
    }
}

static bool has_delays(const struct vitals *v, uint32_t permille_min)
{
    for (size_t i = 0; i < v->link_count; i++) {
        if (v->links[i].delayed_permille >= permille_min && !v->links[i].silent) {
            return true;
        }
    }
    return false;
}

/* A member with a lossy link compares it with the links of this node. At the calm rate, they would look free of loss
 * for many seconds even if they were just as bad. */
static uint64_t tick_every_us(const struct raft_actor *a)
{
    const struct duty_sickness *d = &a->duties->sickness;
    bool is_alert = d->state.is_sick && d->state.standing == STANDING_SOUND && d->state.sickness.kind == SICK_LINK;
    is_alert = is_alert || has_delays(&d->own, 1);
    for (size_t i = 0; i < d->count && !is_alert; i++) {
        const struct vitals *v = recent_vitals(a, &d->members[i]);
        is_alert = v != NULL && has_delays(v, ALERT_PERMILLE);
    }
    return is_alert ? TICK_ALERT_MEMBER_US * (d->count + 1) : calm_tick_us(d);
}

void duty_sickness_flush(struct raft_actor *a, uint64_t now_us)
{
    struct duty_sickness *d = &a->duties->sickness;
    if (d->has_news) {
        d->has_news = false;
        tell_standings(a);
    }
    if (now_us < d->tick_us) {
        return;
    }
    const struct configuration *c = raft_configuration(a->core);
    recent_peak_add(&d->late_us, tick_overdue_us(a), now_us);
    follow_members(a, c);
    if (now_us - d->judged_us >= JUDGE_EVERY_US) {
        struct raft_status status;
        raft_status(a->core, &status);
        d->judged_us = now_us;
        measure(a, &status);
        a->duties->links_measured = true;
        if (configuration_find(c, a->own.member_id) >= 0) {
            judge(a, &status);
        }
        tell_standings(a);
        probe_disk(a, &status);
        duty_writes_look(a);
    }
    uint64_t every_us = tick_every_us(a);
    for (struct pinged_member *m = d->members; m < d->members + d->count; m++) {
        if (link_meter_is_due(&m->meter, every_us, now_us)) {
            ask(a, m);
        }
    }
    d->tick_us = now_us - now_us % every_us + every_us;
}

void duty_sickness_written(struct raft_actor *a, uint64_t write_us)
{
    disk_meter_add(&a->duties->sickness.disk, write_us, a->now_us);
    a->duties->sickness.write_us = write_us;
    a->duties->sickness.written_us = a->now_us;
}

void duty_sickness_behind(struct raft_actor *a)
{
    struct duty_sickness *d = &a->duties->sickness;
    if (d->behind_us == 0 || a->now_us - d->behind_us >= BEHIND_GAP_US) {
        d->behind_since_us = a->now_us;
    }
    d->behind_us = a->now_us;
}

const struct vitals *duty_sickness_vitals(const struct raft_actor *a, uint64_t id)
{
    const struct pinged_member *m = find(&a->duties->sickness, id);
    if (m != NULL) {
        return recent_vitals(a, m);
    }
    return id == a->own.member_id ? &a->duties->sickness.own : NULL;
}

bool duty_sickness_is_silent(const struct raft_actor *a, uint64_t id)
{
    const struct pinged_member *m = find(&a->duties->sickness, id);
    return m != NULL && link_meter_read(&m->meter, late_us(a), silence_us(a), a->now_us).silent;
}

void duty_sickness_report(const struct raft_actor *a, struct sickness_report *out)
{
    const struct duty_sickness *d = &a->duties->sickness;
    out->disk_write_us = d->own.disk_hangs ? d->own.disk_wait_us : d->own.disk_write_us;
    out->link_count = d->own.link_count;
    memcpy(out->links, d->own.links, sizeof(out->links));
    out->aside_count = 0;
    for (size_t i = 0; i <= d->count && out->aside_count < MEMBERS_MAX; i++) {
        const struct vitals *v = vitals_at(a, i);
        if (v != NULL && standing_is_aside(v->standing)) {
            out->aside[out->aside_count++] = (struct member_aside){
                .id = v->id, .sends_away = v->standing == STANDING_SENDS_AWAY, .sickness = v->sickness};
        }
    }
}
