/* SPDX-License-Identifier: Apache-2.0 */
/* raft_checks.c: see raft_checks.h. */
#include "raft_state.h"

#include "node/cluster/duties.h"

#include <stdio.h>

#define QUIET_TICKS_MAX 10
#define DISPUTE_TICKS   5 /* time for the reports that may settle a difference */
/* The next round of hashes begins after so many intervals of scans if a majority has confirmed the last round, and
 * otherwise after one interval. */
#define SCANS_FOR_A_ROUND 24

static uint64_t tick_us(const struct raft_actor *a)
{
    return (uint64_t)a->config.raft.election_timeout_ms * 1000;
}

static uint64_t round_after_us(const struct raft_actor *a, uint64_t intervals)
{
    uint64_t interval_us = a->config.store.scan_interval_s * 1000000;
    /* The groups get different delays, so that they do not all hash at the same time. */
    uint64_t spread_us = interval_us / 1000 * (a->to.group * UINT64_C(618) % 1000);
    return a->config.store.scan_bytes_per_second != 0 ? a->now_us + intervals * interval_us + spread_us : UINT64_MAX;
}

void raft_checks_plan_round(struct raft_actor *a)
{
    a->checks.round_at_us = round_after_us(a, 1);
}

void raft_checks_start(struct raft_actor *a, const struct checks_boot *boot, uint64_t applied_index, uint64_t now_us)
{
    struct raft_checks *c = &a->checks;
    c->own.member = a->own.member_id;
    c->state = (struct replica_check){.group = a->to.group,
                                      .repairs = boot->damage.repairs,
                                      .started_us = now_us,
                                      .has_checksums = boot->has_checksums,
                                      .scan_permille = 1000};
    (void)snprintf(c->state.reason, sizeof(c->state.reason), "%s", boot->damage.reason);
    c->revision = boot->revision;
    raft_checks_plan_round(a);
    c->changed = true;
    if (boot->damage.marked) {
        raft_repair_start(a, &boot->damage, now_us);
    } else if (applied_index > 0) {
        digests_add(&c->own.digests, applied_index, boot->digest);
    }
}

void raft_checks_free(struct raft_checks *c)
{
    mem_free(c->others);
    mem_free(c->copies_begun);
}

void raft_checks_judge_again(struct raft_actor *a)
{
    a->checks.judges = true;
}

void raft_checks_hurry(struct raft_checks *c)
{
    c->changed = true;
    c->tick_at_us = 0;
}

void raft_checks_set_condition(struct raft_actor *a, enum condition condition)
{
    a->checks.own.condition = condition;
    a->effects.state_changed = true;
    raft_checks_hurry(&a->checks);
}

/* ---- reports ------------------------------------------------------------------------------------------- */

struct check_report *raft_checks_report_of(const struct raft_checks *c, uint64_t member)
{
    for (size_t i = 0; i < c->count; i++) {
        if (c->others[i].member == member) {
            return &c->others[i];
        }
    }
    return NULL;
}

/* A replica without a table may not know the members, or only old ones. */
static bool talks_to(const struct raft_actor *a, uint64_t member)
{
    return member != a->own.member_id && (condition_lacks_table(a->checks.own.condition) ||
                                          configuration_find(raft_configuration(a->core), member) >= 0);
}

static void send_report(struct raft_actor *a, uint64_t member)
{
    const struct raft_checks *c = &a->checks;
    const struct check_report *theirs = raft_checks_report_of(c, member);
    struct check_report report = c->own;
    struct buffer encoded = {0}, laggards = {0};
    report.wants_answer = theirs == NULL;
    report.copy_wanted = member == c->repair.source ? c->repair.number : 0;
    if (theirs != NULL && !raft_snapshots_sends_to(&a->snapshots, member)) {
        report.copy_ended = c->copies_begun[theirs - c->others];
    }
    raft_catch_up_encode(a, &laggards);
    report.laggards = view_of(laggards.data, laggards.size);
    check_report_encode(&report, &encoded);
    buffer_free(&laggards);
    struct raft_message m = {
        .type = RAFT_CHECK, .from = a->own.member_id, .to = member, .chunk = {encoded.data, encoded.size}};
    raft_peers_send(&a->peers, &m);
}

/* Sends this replica's report to the members. Unless `all` is set, it goes only to those that ask for a copy, so that
 * they hear when the copy has failed. */
static void send_reports(struct raft_actor *a, bool all)
{
    for (const struct heard_peer *p = a->peers.heard; p < a->peers.heard + a->peers.count; p++) {
        uint64_t member = p->hello.member_id;
        const struct check_report *theirs = p->heard ? raft_checks_report_of(&a->checks, member) : NULL;
        if (p->heard && (all || (theirs != NULL && theirs->copy_wanted != 0)) && talks_to(a, member)) {
            send_report(a, member);
        }
    }
}

static void forget_former_members(struct raft_actor *a)
{
    struct raft_checks *c = &a->checks;
    for (size_t i = c->count; i-- > 0;) {
        if (!talks_to(a, c->others[i].member)) {
            c->count--;
            c->others[i] = c->others[c->count];
            c->copies_begun[i] = c->copies_begun[c->count];
            c->differs_index = 0;
            c->judges = true;
        }
    }
}

static void join_round(struct raft_actor *a, struct hash_round round)
{
    struct raft_checks *c = &a->checks;
    c->own.round = round;
    c->own.hashed = false;
    raft_checks_plan_round(a);
    c->state.hashes_equal = c->state.hashes_other = 0;
    raft_checks_hurry(c);
}

void raft_checks_received(struct raft_actor *a, const struct raft_message *m)
{
    struct raft_checks *c = &a->checks;
    struct check_report report;
    struct check_report *kept = raft_checks_report_of(c, m->from);
    if (m->to != a->own.member_id || m->from == a->own.member_id ||
        check_report_decode(bytes_view(&m->chunk), m->from, &report) != OK) {
        return;
    }
    raft_catch_up_on_report(a, m->from, report.laggards); /* also in a new replica, which knows no members yet */
    report.laggards = (struct view){0};
    if (!talks_to(a, m->from) || (kept == NULL && c->count == MEMBERS_MAX)) {
        return;
    }
    if (kept == NULL) {
        c->others = mem_realloc(c->others, (c->count + 1) * sizeof(*c->others));
        c->copies_begun = mem_realloc(c->copies_begun, (c->count + 1) * sizeof(*c->copies_begun));
        c->copies_begun[c->count] = 0;
        kept = &c->others[c->count++];
    }
    *kept = report;
    raft_apply_lag_on_report(a, m->from, report.digests.index);
    c->judges = true;
    struct raft_event event = {.type = RAFT_EVENT_PEER_TABLE, .now_us = a->now_us};
    event.peer_table.member = m->from;
    event.peer_table.lacks = condition_lacks_table(report.condition);
    if (event.peer_table.lacks) {
        c->differs_index = 0;
    }
    raft_actor_step(a, &event);
    raft_repair_serve(a, kept, &c->copies_begun[kept - c->others]);
    if (hash_round_is_later(report.round, c->own.round)) {
        join_round(a, report.round);
    } else if (report.wants_answer) {
        send_report(a, m->from);
    }
}

void raft_checks_applied(struct raft_checks *c, const struct raft_applied *m)
{
    c->own.digests = m->digests;
    c->revision = m->revision;
    c->changed = true;
}

/* ---- scans and rounds ---------------------------------------------------------------------------------- */

void raft_checks_scanned(struct raft_actor *a, const struct raft_scanned *m)
{
    struct replica_check *state = &a->checks.state;
    state->scan_permille = m->permille;
    if (m->permille < 1000) {
        return;
    }
    state->scan_is_asked = state->scan_is_asked && !m->fast;
    state->scan_failed = m->error != OK;
    if (m->error == OK) {
        state->scanned_us = a->now_us;
    }
}

static void begin_round(struct raft_actor *a)
{
    if (raft_configuration(a->core)->count > 1 && a->checks.own.digests.index > 0) {
        join_round(a, (struct hash_round){.number = a->checks.own.round.number + 1, .revision = a->checks.revision});
    }
}

static void hash_if_due(struct raft_actor *a)
{
    struct raft_checks *c = &a->checks;
    if (c->own.round.number == 0 || c->own.hashed || c->hashing.number != 0 || c->revision < c->own.round.revision ||
        condition_lacks_table(c->own.condition)) {
        return;
    }
    if (raft_catch_up_is_laggard(a, a->own.member_id)) {
        return; /* it needs its disk for the log first */
    }
    struct snapshot_request *m = MSG_NEW(struct snapshot_request, APPLY_SNAPSHOT, NULL);
    m->group = a->to.group;
    m->member = a->own.member_id;
    m->hash_revision = c->own.round.revision;
    m->at_watermark = true;
    c->hashing = c->own.round;
    ACTOR_SEND(a->to.apply, m);
}

void raft_checks_hashed(struct raft_checks *c, const struct client_snapshot *m)
{
    if (!hash_round_is_later(c->own.round, c->hashing)) {
        c->own.hashed = true;
        c->own.hash = m->error == OK ? (m->hash.sum + m->hash.row_count) | 1 : 0;
        c->own.bounds = m->hash.bounds;
        c->judges = true;
        raft_checks_hurry(c);
    }
    c->hashing.number = 0;
}

/* Whether this member, or another one that can, has not yet done its part of the round. */
static bool round_waits(const struct raft_actor *a)
{
    const struct raft_checks *c = &a->checks;
    const struct configuration *members = raft_configuration(a->core);
    bool waits = !c->own.hashed;
    for (const struct member *m = members->members; m < members->members + members->count; m++) {
        const struct check_report *r = raft_checks_report_of(c, m->id);
        waits = waits || (r != NULL && raft_actor_hello(a, m->id) != NULL && r->condition != CONDITION_STUCK &&
                          (!r->hashed || hash_round_is_later(c->own.round, r->round)));
    }
    return c->own.round.number != 0 && waits;
}

void raft_checks_add_state(struct raft_actor *a, struct node_metrics *metrics)
{
    struct raft_checks *c = &a->checks;
    if (metrics->checks_now && !condition_lacks_table(c->own.condition)) {
        struct msg *scan = MSG_NEW(struct msg, SNAPSHOT_SCAN, NULL);
        actor_send_base(a->to.snapshot, &scan);
        c->state.scan_is_asked = true;
        c->state.scan_permille = 0;
        begin_round(a);
    }
    c->state.condition = c->own.condition;
    c->state.members = (uint32_t)raft_configuration(a->core)->count;
    c->state.hash_is_asked = round_waits(a) || c->judges;
    node_metrics_add_check(metrics, &c->state);
    for (size_t i = 0; i < raft_catch_up_count(a); i++) {
        node_metrics_add_catch_up(metrics, raft_catch_up_at(a, i));
    }
    node_metrics_skip(&metrics);
}

/* ---- the verdict --------------------------------------------------------------------------------------- */

static void condemn(struct raft_actor *a, const struct judgement *v)
{
    struct apply_condemn *m = MSG_NEW(struct apply_condemn, APPLY_CONDEMN, NULL);
    m->index = a->checks.own.digests.index;
    if (v->by_hash) {
        (void)snprintf(m->reason, sizeof(m->reason), "its keys at revision %" PRId64 " differ from those of a majority",
                       a->checks.own.round.revision);
    } else {
        (void)snprintf(m->reason, sizeof(m->reason),
                       "its state at log index %" PRIu64 " differs from that of a majority", v->differs_index);
    }
    ACTOR_SEND(a->to.apply, m);
}

static bool hears_all(const struct raft_actor *a)
{
    bool all = true;
    for (size_t i = 0; i < a->checks.count; i++) {
        all = all && raft_actor_hello(a, a->checks.others[i].member) != NULL;
    }
    return all;
}

/* Notes whether this replica differs from a member while no majority decides, and logs it if that lasts.
 *
 * Meanwhile this replica sends no snapshots, because a member with a copy of a wrong table would help to outvote the
 * right one. The exception is that a member is down: then the group may need the receiver for its majority. */
static void note_dispute(struct raft_actor *a, bool disputed, uint64_t now_us)
{
    struct raft_checks *c = &a->checks;
    a->snapshots.withholds = disputed && hears_all(a);
    if (!disputed) {
        c->disputed_since_us = 0;
    } else if (c->disputed_since_us == 0) {
        c->disputed_since_us = now_us;
    }
    bool lasts = disputed && now_us - c->disputed_since_us >= DISPUTE_TICKS * tick_us(a);
    if (lasts && c->own.condition == CONDITION_SOUND) {
        log_event(LOG_ERROR, "members differ",
                  "group=%" PRIu32 " reason=\"no majority says which one is right\" next=\"start the members that are "
                  "down; or stop the wrong one, run 'holdfastctl check -f CONFIG --replace %" PRIu32
                  "' there, and start it\"",
                  a->to.group, a->to.group);
        raft_checks_set_condition(a, CONDITION_DISPUTED);
    } else if (!disputed && c->own.condition == CONDITION_DISPUTED) {
        log_event(LOG_NOTICE, "members differ no more", "group=%" PRIu32, a->to.group);
        raft_checks_set_condition(a, CONDITION_SOUND);
    }
}

static void judge(struct raft_actor *a, uint64_t now_us)
{
    struct raft_checks *c = &a->checks;
    const struct judgement v = comparison_judge(&c->own, c->others, c->count, raft_configuration(a->core));
    if (v.hashes_confirmed && c->confirmed_round != c->own.round.number) {
        c->confirmed_round = c->own.round.number;
        c->round_at_us = round_after_us(a, SCANS_FOR_A_ROUND);
    }
    c->state.hashes_equal = v.hashes_equal;
    c->state.hashes_other = v.hashes_other;
    if (v.wrong) {
        condemn(a, &v);
        return;
    }
    /* An old report confirms nothing new, unless the group is idle. */
    if (v.confirmed_index > c->confirmed_index || (c->judges && v.confirmed_index == c->own.digests.index)) {
        c->confirmed_index = v.confirmed_index;
        c->state.compared_us = v.confirmed_index != 0 ? now_us : 0;
    }
    /* Remember the difference until a later index is confirmed, because the next reports may have no index in common
     * that shows it. */
    if (c->differs_index == 0) {
        c->differs_index = v.differs_index;
    }
    if (c->differs_index <= v.confirmed_index) {
        c->differs_index = 0;
    }
    note_dispute(a, v.disputed || c->differs_index != 0, now_us);
}

/* ---- a round of the actor ------------------------------------------------------------------------------ */

static void tick(struct raft_actor *a, uint64_t now_us)
{
    struct raft_checks *c = &a->checks;
    if (a->seen.role == RAFT_LEADER && now_us >= c->round_at_us && c->own.digests.at[0] != 0) {
        begin_round(a);
    }
    bool all = c->changed || c->own.condition != CONDITION_SOUND || ++c->quiet_ticks >= QUIET_TICKS_MAX;
    send_reports(a, all);
    raft_apply_lag_on_report(a, a->own.member_id, c->own.digests.index);
    if (all) {
        c->quiet_ticks = 0;
    }
    c->changed = false;
    c->tick_at_us = now_us + tick_us(a);
    if (a->to.first_raft != NULL && (c->own.condition != CONDITION_SOUND || c->condition_told != CONDITION_SOUND)) {
        struct group_told *m = MSG_NEW(struct group_told, RAFT_CONDITION, NULL);
        m->actors = group_actors_of(&a->to);
        m->actors.condition = c->condition_told = c->own.condition;
        ACTOR_SEND(a->to.first_raft, m);
    }
}

void raft_checks_flush(struct raft_actor *a, uint64_t now_us)
{
    struct raft_checks *c = &a->checks;
    hash_if_due(a);
    if ((!c->judges && now_us < c->tick_at_us) || raft_actor_is_blank(a)) {
        return;
    }
    forget_former_members(a);
    if (condition_lacks_table(c->own.condition)) {
        raft_repair_look(a, now_us);
    } else if (c->judges || c->changed || c->disputed_since_us != 0) {
        judge(a, now_us);
    }
    c->judges = false;
    if (a->duties != NULL) {
        duty_alarms_look(a->duties, c);
    }
    if (now_us >= c->tick_at_us) {
        tick(a, now_us);
    }
}

uint64_t raft_checks_deadline_us(const struct raft_actor *a)
{
    bool waits = a->checks.own.condition != CONDITION_SOUND && !raft_actor_is_blank(a);
    return waits ? a->checks.tick_at_us : UINT64_MAX;
}
