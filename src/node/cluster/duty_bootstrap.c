/* SPDX-License-Identifier: Apache-2.0 */
/* duty_bootstrap.c: carries out what bootstrap.h decides at the first start of a node: it creates a cluster, joins one,
 * or logs what it waits for. */
#include "files/restore/restore_folder.h"
#include "node/peer/peer_actor.h"
#include "duties_state.h"

#include <string.h>

static void log_dns_waiting(const struct cluster_duties *d, const struct bootstrap_decision *decision)
{
    const struct bootstrap_answer *answer = &d->answer;
    const char *reason = "all nodes that DNS names must be empty, be connected, and have the same answer";
    if (answer->count < d->replica.config->expect) {
        reason = "DNS names fewer nodes than expect says, and none has answered for a cluster";
    } else if (!answer->names_own) {
        reason = "DNS does not name this node yet, and no named node has answered for a cluster";
    } else if (d->replica.own->answer_digest == 0) {
        reason = "the answer from DNS is new, and a member of a cluster may still call";
    }
    log_event(LOG_NOTICE, "waiting for nodes from DNS",
              "address=%s named=%zu expect=%" PRIu32 " agreeing=%zu reason=\"%s\"", d->replica.own->peer, answer->count,
              d->replica.config->expect, decision->heard_count + (d->replica.own->answer_digest != 0), reason);
}

static void log_missing_members(const struct cluster_duties *d, const struct bootstrap_decision *decision,
                                const char *missing)
{
    if (d->replica.config->joins_only && (d->replica.config->expect != 0 || !config_finds_others(d->replica.config))) {
        log_event(LOG_NOTICE, "waiting for a member of the cluster",
                  "reason=\"the archive may have backups, so this node creates no cluster\"");
    } else if (d->replica.config->expect != 0) {
        log_dns_waiting(d, decision);
    } else if (config_finds_others(d->replica.config)) {
        log_event(LOG_NOTICE, "waiting for a member of the cluster",
                  "reason=\"join or DNS names members, and none has answered yet\"");
    } else if (d->replica.config->member_count == 1) {
        log_event(LOG_NOTICE, "listening for a cluster of this name",
                  "reason=\"this node creates one unless a member calls within %" PRIu64 " ms\"",
                  duty_bootstrap_quiet_us(d) / 1000);
    } else {
        log_event(LOG_NOTICE, "waiting for the other members",
                  "heard=%zu of=%zu next_missing=%s reason=\"the cluster is created only when all "
                  "listed members answer that they are empty\"",
                  decision->heard_count, d->replica.config->member_count - 1, missing);
    }
}

static void log_waiting(struct cluster_duties *d, const struct bootstrap_decision *decision)
{
    /* With `expect`, the line names no peer but the number of those that agree. */
    size_t subject = d->replica.config->expect != 0 && decision->action == BOOTSTRAP_WAIT ? decision->heard_count
                                                                                          : decision->peer_index;
    if (decision->action == d->bootstrap_logged && subject == d->bootstrap_logged_peer) {
        return;
    }
    d->bootstrap_logged = decision->action;
    d->bootstrap_logged_peer = subject;
    const char *peer = duty_peers_name(&d->peers, decision->peer_index);
    switch (decision->action) {
    case BOOTSTRAP_LISTS_DIFFER:
        log_event(LOG_ERROR, "cannot create the cluster",
                  "reason=\"the configuration files list different members or partitions\" peer=%s next=\"make both "
                  "lists the same on all nodes and restart those that you have changed\"",
                  peer);
        break;
    case BOOTSTRAP_TWO_FOUNDERS:
        log_event(LOG_ERROR, "cannot create the cluster",
                  "reason=\"this node and the peer both have bootstrap = true, or the peer has found backups\" "
                  "peer=%s next=\"remove it from the configuration file of one of them and restart that node\"",
                  peer);
        break;
    case BOOTSTRAP_TWO_CLUSTERS:
        log_event(LOG_ERROR, "cannot join",
                  "reason=\"the listed members belong to different clusters\" peer=%s next=\"list only "
                  "members of one cluster\"",
                  peer);
        break;
    case BOOTSTRAP_UNJOINABLE:
        log_event(LOG_NOTICE, "waiting for a cluster that serves",
                  "peer=%s reason=\"its cluster was just restored, or has been replaced; see its log\"", peer);
        break;
    case BOOTSTRAP_WAIT:
        log_missing_members(d, decision, peer);
        break;
    case BOOTSTRAP_FOUND:
    case BOOTSTRAP_JOIN:
        break;
    }
}

/* The next process finds the marker, and restores backup.restore_from (node/process/first_restore.h). */
NO_RETURN static void restart_to_restore(const struct config *config)
{
    enum err error = restore_folder_mark(config->data_dir);
    if (error != OK) {
        actor_fatal(EXIT_CODE_FAILURE, "cannot begin the restore", err_text(error));
    }
    actor_start_again(LOG_NOTICE, "restoring the cluster from an archive", config->backup.restore_from);
}

static void found_cluster(struct cluster_duties *d, uint64_t now_us)
{
    uint64_t cluster_id = 0;
    while (cluster_id == 0) {
        cluster_id = random_next(d->replica.random_state);
    }
    struct configuration configuration;
    bootstrap_configuration(d->replica.config, d->replica.own, d->replica.peers->heard, d->replica.peers->count,
                            cluster_id, &configuration);

    struct log_cluster_id *id = MSG_NEW(struct log_cluster_id, LOG_CLUSTER_ID, NULL);
    id->cluster_id = cluster_id;
    ACTOR_SEND(d->replica.to->log, id);

    d->replica.own->cluster_id = cluster_id;
    d->replica.own->empty = false;
    struct raft_event event = {.type = RAFT_EVENT_BOOTSTRAP, .now_us = now_us, .configuration = &configuration};
    raft_actor_step(d->replica.actor, &event);
    d->bootstrap_pending = true;
    log_event(LOG_NOTICE, "creating the cluster", "cluster=%s cluster_id=%016" PRIx64 " members=%zu",
              d->replica.own->cluster, cluster_id, configuration.count);
}

/*
 * How long a node that starts alone waits for a call from an existing cluster.
 *
 *  1. Node A loses its disk and its address, and starts again. Member B still holds a connection to A's old address, so
 *     no reset tells B that A is gone.
 *  2. B notices when that connection has accepted nothing for peer_stall_us.
 *  3. B connects again within one more election timeout (peer.h). The call itself may take another one.
 *
 * With a shorter wait, A would create a second cluster.
 *
 * Without `bootstrap`, a node that is listed alone usually stays alone, and its user is waiting. It omits step 2, so it
 * hears the members that have already noticed its absence. Those that notice later find it as a rival (rivals.h).
 */
#define QUIET_DIAL_TIMEOUTS 2

uint64_t duty_bootstrap_quiet_us(const struct cluster_duties *d)
{
    uint64_t timeout_ms = d->replica.config->raft.election_timeout_ms;
    uint64_t dial_us = QUIET_DIAL_TIMEOUTS * 1000 * timeout_ms;
    if (d->replica.config->bootstrap || d->replica.config->expect != 0) {
        return peer_stall_us(timeout_ms) + dial_us;
    }
    return d->replica.config->founds_at_once ? 0 : dial_us;
}

/* Tells the other nodes with which answer from DNS this node would create a cluster. */
static void announce_answer(struct cluster_duties *d, uint64_t digest)
{
    if (digest != d->replica.own->answer_digest) {
        d->replica.own->answer_digest = digest;
        d->replica.own->answer_number++;
        d->bootstrap_logged_peer = BOOTSTRAP_NOT_LOGGED;
        duty_identity_announce(d);
    }
}

/* The archive has turned out to be empty after the start (node/process/archive_check.h), so the others may now create a
 * cluster with this node. */
static void lift_bar(struct cluster_duties *d)
{
    if (d->replica.own->bootstrap && !d->replica.config->bootstrap && !d->replica.config->joins_only) {
        d->replica.own->bootstrap = false;
        d->replica.own->answer_number++;
        d->bootstrap_logged_peer = BOOTSTRAP_NOT_LOGGED;
        duty_identity_announce(d);
    }
}

void duty_bootstrap_seeds(struct cluster_duties *d, const struct raft_seeds *seeds, uint64_t now_us)
{
    const struct bootstrap_answer answer = bootstrap_answer_of(d->replica.config, seeds);
    if (d->replica.config->expect != 0 && raft_actor_is_blank(d->replica.actor) && answer.digest != d->answer.digest) {
        d->answer = answer;
        d->quiet_at_us = now_us + duty_bootstrap_quiet_us(d);
        d->bootstrap_dirty = true;
        d->bootstrap_logged_peer = BOOTSTRAP_NOT_LOGGED;
    }
}

void duty_bootstrap_consider(struct cluster_duties *d, uint64_t now_us)
{
    bool quiet = now_us >= d->quiet_at_us;
    if (!raft_actor_is_blank(d->replica.actor) || (!d->bootstrap_dirty && quiet == d->quiet_seen)) {
        return;
    }
    d->bootstrap_dirty = false;
    d->quiet_seen = quiet;
    lift_bar(d);
    struct bootstrap_decision decision =
        bootstrap_decide(d->replica.config, d->replica.own, d->replica.peers->heard, d->replica.peers->count, quiet);
    if (d->replica.config->expect != 0 && !d->replica.config->joins_only) {
        const struct bootstrap_answer *answer = &d->answer;
        bool waits = decision.action == BOOTSTRAP_WAIT;
        announce_answer(
            d, waits && quiet && answer->names_own && answer->count >= d->replica.config->expect ? answer->digest : 0);
        if (waits) {
            decision =
                bootstrap_decide_by_dns(d->replica.own, d->replica.peers->heard, d->replica.peers->count, answer);
        }
    }
    switch (decision.action) {
    case BOOTSTRAP_FOUND:
        if (d->replica.config->backup.restore_from[0] != '\0') {
            restart_to_restore(d->replica.config);
        }
        found_cluster(d, now_us);
        break;
    case BOOTSTRAP_JOIN: {
        struct log_cluster_id *id = MSG_NEW(struct log_cluster_id, LOG_CLUSTER_ID, NULL);
        id->cluster_id = decision.cluster_id;
        ACTOR_SEND(d->replica.to->log, id);
        d->replica.own->cluster_id = decision.cluster_id;
        log_event(LOG_NOTICE, "joining the cluster", "cluster_id=%016" PRIx64 " told_by=%s", decision.cluster_id,
                  duty_peers_name(&d->peers, decision.peer_index));
        duty_identity_announce(d);
        break;
    }
    case BOOTSTRAP_WAIT:
    case BOOTSTRAP_LISTS_DIFFER:
    case BOOTSTRAP_TWO_FOUNDERS:
    case BOOTSTRAP_TWO_CLUSTERS:
    case BOOTSTRAP_UNJOINABLE:
        log_waiting(d, &decision);
        break;
    }
}
