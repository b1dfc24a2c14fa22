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

static uint64_t timeout_us(const struct cluster_duties *d)
{
    return UINT64_C(1000) * d->replica.config->raft.election_timeout_ms;
}

static uint64_t silence_us(const struct cluster_duties *d)
{
    return MAX(timeout_us(d), SILENCE_MIN_US);
}

static uint64_t calm_tick_us(const struct duty_sickness *s)
{
    return MAX(TICK_CALM_US, TICK_CALM_MEMBER_US * s->count);
}

static uint64_t tick_overdue_us(const struct cluster_duties *d)
{
    const struct duty_sickness *s = &d->sickness;
    return s->tick_us != 0 && d->now_us > s->tick_us ? d->now_us - s->tick_us : 0;
}

/* How late this node's ticks have recently been, including one that is overdue now. */
static uint64_t late_us(const struct cluster_duties *d)
{
    return MAX(recent_peak_of(&d->sickness.late_us, d->now_us), tick_overdue_us(d));
}

static struct pinged_member *find(const struct duty_sickness *s, uint64_t id)
{
    for (size_t i = 0; i < s->count; i++) {
        if (s->members[i].id == id) {
            return &s->members[i];
        }
    }
    return NULL;
}

/* Keeps one entry for each other member of the configuration. */
static void follow_members(struct cluster_duties *d, const struct configuration *c)
{
    struct duty_sickness *s = &d->sickness;
    for (size_t i = s->count; i-- > 0;) {
        if (configuration_find(c, s->members[i].id) < 0) {
            s->members[i] = s->members[--s->count];
        }
    }
    for (size_t i = 0; i < c->count; i++) {
        if (c->members[i].id != d->replica.own->member_id && find(s, c->members[i].id) == NULL) {
            ARRAY_RESERVE(s->members, s->capacity, s->count + 1);
            s->members[s->count++] = (struct pinged_member){.id = c->members[i].id};
        }
    }
    ASSERT(s->count <= MEMBERS_MAX);
}

/* The member's vitals, unless they are too old to judge by. */
static const struct vitals *recent_vitals(const struct cluster_duties *d, const struct pinged_member *m)
{
    uint64_t age_max_us = calm_tick_us(&d->sickness) + silence_us(d) + late_us(d);
    return m->heard_us != 0 && d->now_us - m->heard_us < age_max_us ? &m->vitals : NULL;
}

/* ---- pings -------------------------------------------------------------------------------------------- */

static void send_ping(struct cluster_duties *d, const struct pinged_member *m, bool is_answer, uint64_t asked_us)
{
    uint64_t excused_us = link_meter_own_excuse_us(&m->meter, late_us(d), d->now_us);
    const struct ping ping = {
        .is_answer = is_answer, .asked_us = asked_us, .excused_us = (uint32_t)MIN(excused_us, UINT32_MAX)};
    struct buffer chunk = {0};
    ping_encode(&ping, &d->sickness.own, &chunk);
    struct raft_message message = {.type = RAFT_PING,
                                   .from = d->replica.own->member_id,
                                   .to = m->id,
                                   .chunk = {.data = chunk.data, .size = chunk.size}};
    raft_actor_send(d->replica.actor, &message);
}

/* A member that is not connected counts as asked too, so that it becomes silent. It must not be silent at once. The
 * other nodes may need seconds to notice that it has failed, and until then this node would seem to be cut off. */
static void ask(struct cluster_duties *d, struct pinged_member *m)
{
    link_meter_asked(&m->meter, d->now_us);
    if (raft_peers_hello(d->replica.peers, m->id) != NULL) {
        send_ping(d, m, false, d->now_us);
    }
}

void duty_sickness_received(struct cluster_duties *d, const struct raft_message *message)
{
    struct duty_sickness *s = &d->sickness;
    struct pinged_member *m = find(s, message->from);
    struct vitals vitals = {.id = message->from};
    struct ping ping;
    if (m == NULL || message->to != d->replica.own->member_id ||
        !ping_decode(bytes_view(&message->chunk), &ping, &vitals)) {
        return;
    }
    s->has_news = s->has_news || vitals.standing != m->vitals.standing;
    m->vitals = vitals;
    m->heard_us = d->now_us;
    m->is_gone = false;
    m->meter.other_excused_us = ping.excused_us;
    link_meter_count_bytes(&m->meter, message->total_bytes, d->now_us);
    if (ping.is_answer) {
        link_meter_answered(&m->meter, ping.asked_us, late_us(d), d->now_us);
    } else {
        send_ping(d, m, true, ping.asked_us);
    }
}

void duty_sickness_peer_up(struct cluster_duties *d, uint64_t id)
{
    struct pinged_member *m = find(&d->sickness, id);
    if (m != NULL) {
        link_meter_reconnected(&m->meter);
        ask(d, m);
    }
}

/* ---- judging ------------------------------------------------------------------------------------------ */

static void measure(struct cluster_duties *d, const struct raft_status *status)
{
    struct duty_sickness *s = &d->sickness;
    struct vitals *own = &s->own;
    if ((status->leader != 0) != (own->leader != 0) || s->leader_since_us == 0) {
        s->leader_since_us = d->now_us;
    }
    own->id = d->replica.own->member_id;
    own->leader = status->leader;
    own->led_for_us = status->leader != 0 ? d->now_us - s->leader_since_us : 0;
    own->disk_hangs = status->disk_hangs;
    own->disk_write_us = disk_meter_read(&s->disk);
    own->disk_wait_us = MAX(status->disk_age_us, s->write_us);
    own->disk_full = d->space.low;
    own->free_bytes = d->space.free_bytes;
    own->link_count = 0;
    for (const struct pinged_member *m = s->members; m < s->members + s->count; m++) {
        struct link_figures *link = &own->links[own->link_count++];
        *link = link_meter_read(&m->meter, late_us(d), silence_us(d), d->now_us);
        link->id = m->id;
    }
}

static bool is_behind(const struct cluster_duties *d, const struct raft_status *status)
{
    const struct duty_sickness *s = &d->sickness;
    bool lags = d->now_us - s->behind_us < BEHIND_GAP_US && s->behind_us - s->behind_since_us >= BEHIND_FOR_US;
    return lags || status->disk_age_us >= DISK_GIVEN_UP_US;
}

static void make_view(const struct cluster_duties *d, const struct raft_status *status, struct sickness_view *view)
{
    const struct duty_sickness *s = &d->sickness;
    const struct configuration *c = raft_configuration(d->replica.core);
    *view = (struct sickness_view){
        .configuration = c,
        .partitioned = d->replica.revisions->on,
        .is_leaderless = status->leader == 0 && d->now_us - s->leader_since_us >= timeout_us(d),
        .bears_slow_disk = d->replica.config->raft.disk_stall_ms == 0,
        .late_us = late_us(d),
        .is_behind = is_behind(d, status),
    };
    for (size_t i = 0; i < c->count; i++) {
        const struct pinged_member *m = find(s, c->members[i].id);
        view->vitals[i] = m != NULL ? recent_vitals(d, m) : &s->own;
        if (m == NULL) {
            view->own = i;
        }
    }
}

static void log_standing(const struct cluster_duties *d, enum standing before)
{
    const struct sickness_state *state = &d->sickness.state;
    if (standing_is_aside(state->standing)) {
        char text[SICKNESS_TEXT_MAX];
        sickness_text(&state->sickness, raft_configuration(d->replica.core), text);
        log_event(LOG_WARNING, "node steps aside",
                  "sickness=%s reason=\"%s\" consequence=\"it does not lead%s\" next=\"fix the disk or the network, "
                  "or start the voters that are down; the node returns to service automatically\"",
                  sickness_name(state->sickness.kind), text,
                  state->standing == STANDING_SENDS_AWAY ? ", and sends clients to other nodes" : "");
    } else if (standing_is_aside(before)) {
        log_event(LOG_NOTICE, "node returns", "reason=\"%s\"",
                  state->is_sick || d->space.low ? "the others cannot do without it"
                                                 : "it is no worse off than the others");
    }
}

/* A member that goes down may have been the other endpoint of a client that this node holds off (send_away.h). */
static void count_lost_members(struct cluster_duties *d, const struct sickness_view *view)
{
    struct duty_sickness *s = &d->sickness;
    for (size_t i = 0; i < view->configuration->count; i++) {
        struct pinged_member *m = find(s, view->configuration->members[i].id);
        if (m == NULL || m->is_gone || !sickness_member_is_gone(view, i)) {
            continue;
        }
        m->is_gone = true;
        if (s->state.standing == STANDING_SENDS_AWAY) {
            d->peers_lost++;
            raft_status_touch(d->replica.actor);
        }
    }
}

/* The finding lasts as long as the sickness, because a stalled link yields no figures. The first delays
 * of SICK_LINK do not count: a link that has only become slow has them too. */
static void notice_loss(struct cluster_duties *d)
{
    struct duty_sickness *s = &d->sickness;
    enum sickness_kind kind = s->state.sickness.kind;
    bool delays_count = kind >= SICK_CUT_OFF || (kind == SICK_LINK && standing_is_aside(s->state.standing));
    bool is_lossy = s->is_lossy && kind != SICK_NOT;
    for (size_t i = 0; i < s->own.link_count && delays_count; i++) {
        is_lossy = is_lossy || s->own.links[i].delayed_permille >= ALERT_PERMILLE;
    }
    if (is_lossy != s->is_lossy) {
        s->is_lossy = is_lossy;
        raft_status_touch(d->replica.actor);
    }
}

static void judge(struct cluster_duties *d, const struct raft_status *status)
{
    struct duty_sickness *s = &d->sickness;
    struct sickness_view view;
    enum standing before = s->state.standing;
    make_view(d, status, &view);
    sickness_step(&s->state, &view, d->now_us);
    count_lost_members(d, &view);
    notice_loss(d);
    if (s->state.standing == STANDING_SENDS_AWAY && s->state.sickness.kind != s->own.sickness.kind) {
        raft_status_touch(d->replica.actor); /* the client port treats the kinds differently */
    }
    s->own.standing = s->state.standing;
    s->own.is_sick = s->state.is_sick;
    s->own.sickness = s->state.sickness;
    if (s->state.standing == before) {
        return;
    }
    log_standing(d, before);
    raft_status_touch(d->replica.actor);
    for (size_t i = 0; i < s->count; i++) {
        ask(d, &s->members[i]); /* so that the leaders hear of it at once */
    }
}

/* The vitals of this node, and then those of the others. NULL: there are no recent ones. */
static const struct vitals *vitals_at(const struct cluster_duties *d, size_t at)
{
    const struct duty_sickness *s = &d->sickness;
    ASSERT(at <= s->count);
    return at == 0 ? &s->own : recent_vitals(d, &s->members[at - 1]);
}

/* Gives the standings to the leaders of all groups on this node, which choose voters and successors by them. */
static void tell_standings(struct cluster_duties *d)
{
    struct standings next = {0};
    for (size_t i = 0; i <= d->sickness.count && next.count < MEMBERS_MAX; i++) {
        const struct vitals *v = vitals_at(d, i);
        if (v == NULL || v->standing == STANDING_SOUND) {
            continue;
        }
        struct member_standing item = standings_find(&d->replica.peers->standings, v->id);
        if (!standing_is_aside((enum standing)item.standing)) {
            item.aside_since_us = d->now_us;
        }
        item.standing = v->standing;
        item.aside_since_us = standing_is_aside(v->standing) ? item.aside_since_us : 0;
        next.items[next.count++] = item;
    }
    if (standing_is_aside(d->sickness.own.standing)) {
        next.nearest = standings_nearest(&next, &d->sickness.own);
    }
    if (memcmp(&next, &d->replica.peers->standings, sizeof(next)) != 0) {
        raft_pilot_take_standings(d->replica.actor, &next);
        duty_groups_standings(d);
    }
}

/* All nodes measure their disks while one of them seems slow, because the figures of an idle cluster may be old. A node
 * whose last write was much slower than usual measures at once whether that lasts. */
static void probe_disk(struct cluster_duties *d, const struct raft_status *status)
{
    struct duty_sickness *s = &d->sickness;
    bool is_watched = false;
    for (size_t i = 0; i <= s->count; i++) {
        const struct vitals *v = vitals_at(d, i);
        is_watched = is_watched || (v != NULL && v->sickness.kind == SICK_DISK_SLOW);
    }
    bool is_due = (is_watched && d->now_us - s->written_us >= PROBE_DISK_EVERY_US) ||
                  sickness_disk_is_much_slower(s->write_us, s->own.disk_write_us);
    /* Without a leader, a write would delay this node's vote. */
    if (is_due && status->leader != 0) {
        raft_actor_step(d->replica.actor, &(struct raft_event){.type = RAFT_EVENT_PROBE_DISK, .now_us = d->now_us});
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
static uint64_t tick_every_us(const struct cluster_duties *d)
{
    const struct duty_sickness *s = &d->sickness;
    bool is_alert = s->state.is_sick && s->state.standing == STANDING_SOUND && s->state.sickness.kind == SICK_LINK;
    is_alert = is_alert || has_delays(&s->own, 1);
    for (size_t i = 0; i < s->count && !is_alert; i++) {
        const struct vitals *v = recent_vitals(d, &s->members[i]);
        is_alert = v != NULL && has_delays(v, ALERT_PERMILLE);
    }
    return is_alert ? TICK_ALERT_MEMBER_US * (s->count + 1) : calm_tick_us(s);
}

void duty_sickness_flush(struct cluster_duties *d, uint64_t now_us)
{
    struct duty_sickness *s = &d->sickness;
    if (s->has_news) {
        s->has_news = false;
        tell_standings(d);
    }
    if (now_us < s->tick_us) {
        return;
    }
    const struct configuration *c = raft_configuration(d->replica.core);
    recent_peak_add(&s->late_us, tick_overdue_us(d), now_us);
    follow_members(d, c);
    if (d->outages.count > 0) { /* their verdicts depend on the vitals */
        duty_reports_find_blocked(d);
    }
    if (now_us - s->judged_us >= JUDGE_EVERY_US) {
        struct raft_status status;
        raft_status(d->replica.core, &status);
        s->judged_us = now_us;
        measure(d, &status);
        d->links_measured = true;
        if (configuration_find(c, d->replica.own->member_id) >= 0) {
            judge(d, &status);
        }
        tell_standings(d);
        probe_disk(d, &status);
        duty_writes_look(d);
    }
    uint64_t every_us = tick_every_us(d);
    for (struct pinged_member *m = s->members; m < s->members + s->count; m++) {
        if (link_meter_is_due(&m->meter, every_us, now_us)) {
            ask(d, m);
        }
    }
    s->tick_us = now_us - now_us % every_us + every_us;
}

void duty_sickness_written(struct cluster_duties *d, uint64_t write_us)
{
    disk_meter_add(&d->sickness.disk, write_us, d->now_us);
    d->sickness.write_us = write_us;
    d->sickness.written_us = d->now_us;
}

void duty_sickness_behind(struct cluster_duties *d)
{
    struct duty_sickness *s = &d->sickness;
    if (s->behind_us == 0 || d->now_us - s->behind_us >= BEHIND_GAP_US) {
        s->behind_since_us = d->now_us;
    }
    s->behind_us = d->now_us;
}

const struct vitals *duty_sickness_vitals(const struct cluster_duties *d, uint64_t id)
{
    const struct pinged_member *m = find(&d->sickness, id);
    if (m != NULL) {
        return recent_vitals(d, m);
    }
    return id == d->replica.own->member_id ? &d->sickness.own : NULL;
}

bool duty_sickness_is_silent(const struct cluster_duties *d, uint64_t id)
{
    const struct pinged_member *m = find(&d->sickness, id);
    return m != NULL && link_meter_read(&m->meter, late_us(d), silence_us(d), d->now_us).silent;
}

void duty_sickness_report(const struct cluster_duties *d, struct sickness_report *out)
{
    const struct duty_sickness *s = &d->sickness;
    out->disk_write_us = s->own.disk_hangs ? s->own.disk_wait_us : s->own.disk_write_us;
    out->link_count = s->own.link_count;
    memcpy(out->links, s->own.links, sizeof(out->links));
    out->aside_count = 0;
    for (size_t i = 0; i <= s->count && out->aside_count < MEMBERS_MAX; i++) {
        const struct vitals *v = vitals_at(d, i);
        if (v != NULL && standing_is_aside(v->standing)) {
            out->aside[out->aside_count++] = (struct member_aside){
                .id = v->id, .sends_away = v->standing == STANDING_SENDS_AWAY, .sickness = v->sickness};
        }
    }
}
