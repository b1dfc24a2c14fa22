/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bootstrap.c: see bootstrap.h. Uses no I/O, clock or random numbers; the caller draws the cluster id.
 *
 * One list of members cannot lead to two clusters (trap 45). All listed members must have said that they are empty, and
 * only the first by name may create the cluster. If that node crashes after writing the cluster id, it finds the id at
 * its next start. If its disk is emptied, the other members already belong to a cluster, and it joins them.
 */
#include "bootstrap.h"

#include <string.h>

struct bootstrap_decision bootstrap_decide(const struct config *config, const struct peer_hello *own,
                                           const struct heard_peer *peers, size_t peer_count, bool quiet)
{
    size_t listed_count = config->member_count - 1;
    ASSERT(peer_count >= listed_count);
    struct bootstrap_decision decision = {.action = BOOTSTRAP_WAIT, .peer_index = SIZE_MAX};

    for (size_t i = 0; i < peer_count; i++) {
        const struct peer_hello *hello = &peers[i].hello;
        if (!peers[i].heard || hello->cluster_id == 0) {
            continue;
        }
        if (decision.action == BOOTSTRAP_JOIN && decision.cluster_id != hello->cluster_id) {
            decision.action = BOOTSTRAP_TWO_CLUSTERS;
            decision.peer_index = i;
            return decision;
        }
        decision.action = BOOTSTRAP_JOIN;
        decision.cluster_id = hello->cluster_id;
        decision.peer_index = i;
    }
    if (decision.action == BOOTSTRAP_JOIN || config->join_count > 0 || config->discovery_srv[0] != '\0') {
        return decision;
    }

    for (size_t i = 0; i < listed_count; i++) {
        if (!peers[i].heard) {
            if (decision.peer_index == SIZE_MAX) {
                decision.peer_index = i;
            }
            continue;
        }
        decision.heard_count++;
        /* if both have `bootstrap = true`, neither creates a cluster; otherwise this node joins the other */
        if (peers[i].hello.bootstrap) {
            decision.action = config->bootstrap ? BOOTSTRAP_TWO_FOUNDERS : BOOTSTRAP_WAIT;
            decision.peer_index = i;
            return decision;
        }
        if (!config->bootstrap && peers[i].hello.list_digest != own->list_digest) {
            decision.action = BOOTSTRAP_LISTS_DIFFER;
            decision.peer_index = i;
            return decision;
        }
        /* The peer is not empty and has no cluster yet: it is just creating or joining one. Wait for its next
         * handshake. */
        if (!peers[i].hello.empty) {
            decision.peer_index = i;
            return decision;
        }
    }
    if (decision.heard_count < listed_count || (listed_count == 0 && config->bootstrap && !quiet)) {
        return decision;
    }
    if (config->bootstrap) {
        decision.action = BOOTSTRAP_FOUND;
        return decision;
    }
    const char *names[MEMBERS_MAX] = {NULL};
    config_member_names(config, names);
    if (strcmp(names[0], own->name) == 0) {
        decision.action = BOOTSTRAP_FOUND;
    }
    return decision;
}

/* The level that all members of a new cluster understand. There is no older version that they could go back to. */
static unsigned founders_level(const struct config *config, const struct peer_hello *own,
                               const struct heard_peer *peers)
{
    unsigned level = own->feature_level;
    for (size_t i = 0; !config->bootstrap && i < config->member_count - 1; i++) {
        level = MIN(peers[i].hello.feature_level, level);
    }
    return level;
}

void bootstrap_configuration(const struct config *config, const struct peer_hello *own, const struct heard_peer *peers,
                             uint64_t cluster_id, struct configuration *out)
{
    memset(out, 0, sizeof(*out));
    out->cluster_id = cluster_id;
    out->policy.voters = config->voters;
    out->policy.heal_after_s = config->heal_after_s;
    size_t peer_index = 0;
    for (size_t i = 0; i < config->member_count; i++) {
        if (config->bootstrap && i != config->node_index) {
            continue;
        }
        struct member *member = &out->members[out->count++];
        const struct config_member *listed = &config->members[i];
        member->id = i == config->node_index ? own->member_id : peers[peer_index++].hello.member_id;
        memcpy(member->name, listed->name, sizeof(member->name));
        memcpy(member->peer, listed->peer, sizeof(member->peer));
        memcpy(member->client, listed->client, sizeof(member->client));
        member->voter_incoming = true;
        member->voter_outgoing = true;
    }
    out->feature_level = founders_level(config, own, peers);
    if (config->voters == CONFIG_VOTERS_LISTED) {
        out->policy.voters = out->count == 1 ? POLICY_VOTERS_AUTO : (uint32_t)out->count;
    }
}
