/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_majority.c: logs when the cluster has had no leader for longer than an election takes, and when it has one
 * again. Each line appears once and names the missing voters. Every node logs what it sees itself.
 *
 * If a majority is connected and there is still no leader, too many voters have lost files. They may not vote until a
 * leader gives them back what they lack. Only the operator can decide what to do, so the line names the command.
 */
#include "duties_state.h"

#include <stdio.h>
#include <string.h>

/* "majority lost" is logged after this long without a leader, when an ordinary election would be over. */
#define LOST_ELECTION_TIMEOUTS 2
/* "no leader can be elected" is logged after this long, when several split votes would be over too. */
#define STUCK_ELECTION_TIMEOUTS 20
#define MISSING_TEXT_MAX        (MEMBERS_MAX * (MEMBER_NAME_MAX + 2) + 1)

bool duty_majority_hears_name(const struct cluster_duties *d, const struct member *m)
{
    size_t at = peer_slots_find(&d->peers.slots, m->name);
    return strcmp(m->name, d->replica.own->name) == 0 ||
           (at < d->replica.peers->count && d->replica.peers->heard[at].heard);
}

static bool is_there_by_id(void *context, uint64_t id)
{
    const struct cluster_duties *d = context;
    const struct configuration *c = raft_configuration(d->replica.core);
    int at = configuration_find(c, id);
    return at >= 0 && duty_majority_hears_name(d, &c->members[at]);
}

/* Whether the member is connected under the id that the cluster knows, so that it still has its files. */
static bool is_itself(void *context, uint64_t id)
{
    const struct cluster_duties *d = context;
    return raft_actor_hello(d->replica.actor, id) != NULL;
}

/* Whether the member is connected as itself, or may still return with its files. */
static bool may_have_files(void *context, uint64_t id)
{
    return is_itself(context, id) || !is_there_by_id(context, id);
}

/* Whether the vitals of the members show another reason why this node has no leader: it is cut off from one that others
 * follow, or the votes wait for slow disks. */
static bool has_other_reason(const struct cluster_duties *d, const struct configuration *c)
{
    uint64_t slow_us = UINT64_C(1000) * d->replica.config->raft.election_timeout_ms / 2;
    bool has_one = false;
    for (size_t i = 0; i < c->count; i++) {
        const struct vitals *v = duty_sickness_vitals(d, c->members[i].id);
        has_one = has_one || (v != NULL && (v->leader != 0 || v->disk_wait_us >= slow_us));
    }
    return has_one;
}

/* Whether a majority is connected but cannot elect a leader. A node that is no member hears of no leader, even if the
 * others have one. So it counts as stuck only if too many others are no members either. */
static bool is_stuck(struct cluster_duties *d, const struct configuration *c)
{
    bool member = configuration_find(c, d->replica.own->member_id) >= 0;
    /* raft_repair.c logs what to do about a damaged table. */
    bool has_own_advice = condition_lacks_table(d->replica.report->condition);
    return !has_own_advice && !has_other_reason(d, c) && configuration_has_quorum(c, is_there_by_id, d) &&
           (member || !configuration_has_quorum(c, is_itself, d));
}

/* The names of the voters that are not connected. */
static void list_missing(const struct cluster_duties *d, const struct configuration *c, char out[MISSING_TEXT_MAX])
{
    size_t used = 0;
    out[0] = '\0';
    for (size_t i = 0; i < c->count; i++) {
        const struct member *m = &c->members[i];
        if ((m->voter_incoming || m->voter_outgoing) && !duty_majority_hears_name(d, m)) {
            int written = snprintf(out + used, MISSING_TEXT_MAX - used, "%s%s", used > 0 ? ", " : "", m->name);
            used += written > 0 ? (size_t)written : 0;
        }
    }
}

static void log_lost(struct cluster_duties *d, const struct configuration *c)
{
    char missing[MISSING_TEXT_MAX];
    list_missing(d, c, missing);
    d->majority.lost_logged = true;
    log_event(LOG_WARNING, "majority lost",
              "missing=\"%s\" voters=%zu consequence=\"no writes and no linearizable reads until there is a leader\" "
              "next=\"start the missing voters; if they are lost, " OUTAGE_RECOVER_STEPS "\"",
              missing, configuration_voter_count(c));
}

static void log_stuck(struct cluster_duties *d)
{
    d->majority.stuck_logged = true;
    log_event(
        LOG_ERROR, "no leader can be elected",
        "reason=\"a majority is connected, but too many voters lost files and may not vote\" next=\"start the nodes "
        "whose files are intact; if they do not form a quorum, run 'holdfastctl recover --plan'\"");
}

void duty_majority_flush(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us)
{
    struct duty_majority *m = &d->majority;
    const struct configuration *c = raft_configuration(d->replica.core);
    uint64_t timeout_us = (uint64_t)d->replica.config->raft.election_timeout_ms * 1000;
    m->look_at_us = UINT64_MAX;
    if (status->leader != 0 || status->removed || c->count == 0 || d->replica.own->dormant) {
        if ((m->lost_logged || m->stuck_logged) && status->leader != 0) {
            log_event(LOG_NOTICE, "majority is back", "after_ms=%" PRIu64, (now_us - m->since_us) / 1000);
        }
        if (m->is_lost) {
            raft_status_touch(d->replica.actor);
        }
        *m = (struct duty_majority){.look_at_us = UINT64_MAX};
        return;
    }
    if (m->since_us == 0) {
        m->since_us = now_us;
    }
    uint64_t lost_at_us = m->since_us + LOST_ELECTION_TIMEOUTS * timeout_us;
    bool is_lost = now_us >= lost_at_us && !configuration_has_quorum(c, may_have_files, d) && !has_other_reason(d, c);
    if (is_lost != m->is_lost) {
        m->is_lost = is_lost;
        raft_status_touch(d->replica.actor);
    }
    bool stuck = is_stuck(d, c);
    if (!stuck) { /* This is also the case if the others close each connection because they refuse this node. */
        m->stuck_since_us = 0;
    } else if (m->stuck_since_us == 0) {
        m->stuck_since_us = now_us;
    }
    uint64_t stuck_at_us = stuck ? m->stuck_since_us + STUCK_ELECTION_TIMEOUTS * timeout_us : UINT64_MAX;
    if (!m->lost_logged && now_us >= lost_at_us && !configuration_has_quorum(c, is_there_by_id, d)) {
        log_lost(d, c);
    }
    if (!m->stuck_logged && now_us >= stuck_at_us) {
        log_stuck(d);
    }
    if (now_us < lost_at_us) {
        m->look_at_us = lost_at_us;
    } else if (now_us < stuck_at_us) {
        m->look_at_us = stuck_at_us;
    }
}
