/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bootstrap.c: see bootstrap.h. Uses no I/O, clock or random numbers; the caller draws the cluster id.
 *
 * One list of members cannot lead to two clusters (trap 45). All listed members must have said that they are empty, and
 * only the first by name may create the cluster. If that node crashes after writing the cluster id, it finds the id at
 * its next start. If its disk is emptied, the other members already belong to a cluster, and it joins them.
 */
#include "bootstrap.h"

#include "peer_slots.h"

#include <stdlib.h>
#include <string.h>

/* The number of voters of a cluster from DNS or from a long list, unless the configuration sets it. */
#define VOTERS_OF_MANY 5

struct bootstrap_decision bootstrap_decide(const struct config *config, const struct peer_hello *own,
                                           const struct heard_peer *peers, size_t peer_count, bool quiet)
{
    size_t listed_count = config->member_count - 1;
    ASSERT(peer_count >= listed_count);
    struct bootstrap_decision decision = {.action = BOOTSTRAP_WAIT, .peer_index = SIZE_MAX};
    size_t unjoinable_index = SIZE_MAX;

    for (size_t i = 0; i < peer_count; i++) {
        const struct peer_hello *hello = &peers[i].hello;
        if (!peers[i].heard || hello->cluster_id == 0) {
            continue;
        }
        if (hello->unjoinable) {
            unjoinable_index = i;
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
    if (decision.action != BOOTSTRAP_JOIN && unjoinable_index != SIZE_MAX) {
        return (struct bootstrap_decision){.action = BOOTSTRAP_UNJOINABLE, .peer_index = unjoinable_index};
    }
    if (decision.action == BOOTSTRAP_JOIN || config_finds_others(config) || config->joins_only) {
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
        /* If both nodes have `bootstrap = true`, neither creates a cluster. If only the peer has it, this node waits
         * and joins the peer's cluster. */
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
    if (decision.heard_count < listed_count || (listed_count == 0 && !quiet)) {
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

/* ---- from DNS ---------------------------------------------------------------------------------------- */

struct bootstrap_answer bootstrap_answer_of(const struct config *config, const struct raft_seeds *seeds)
{
    struct bootstrap_answer answer = {.count = seeds->count};
    for (size_t i = 0; i < seeds->count; i++) {
        answer.digest += checksum64(view_of_text(seeds->addresses[i]));
    }
    answer.names_own = peer_slots_seeds_name_node(seeds, config->node, config->members[config->node_index].peer);
    answer.digest |= 1;
    return answer;
}

bool bootstrap_awaits_own_name(const struct config *config, const struct raft_seeds *seeds)
{
    return config->host_given && config->expect != 0 && config->discovery_srv[0] != '\0' &&
           !bootstrap_answer_of(config, seeds).names_own;
}

static bool agrees(const struct peer_hello *own, const struct heard_peer *peer)
{
    return peer->heard && peer->hello.empty && peer->hello.answer_digest == own->answer_digest;
}

struct bootstrap_decision bootstrap_decide_by_dns(const struct peer_hello *own, const struct heard_peer *peers,
                                                  size_t peer_count, const struct bootstrap_answer *answer)
{
    struct bootstrap_decision decision = {.action = BOOTSTRAP_WAIT, .peer_index = SIZE_MAX};
    bool first = true;
    for (size_t i = 0; own->answer_digest != 0 && i < peer_count; i++) {
        if (agrees(own, &peers[i]) && peers[i].hello.list_digest != own->list_digest) {
            return (struct bootstrap_decision){.action = BOOTSTRAP_LISTS_DIFFER, .peer_index = i};
        }
        if (agrees(own, &peers[i])) {
            decision.heard_count++;
            first = first && strcmp(own->name, peers[i].hello.name) < 0;
        }
    }
    if (own->answer_digest != 0 && first && decision.heard_count + 1 == answer->count) {
        decision.action = BOOTSTRAP_FOUND;
    }
    return decision;
}

/* ---- the first configuration ------------------------------------------------------------------------- */

/* Adds a first member. `listed` is its entry in the configuration file, whose peer address takes precedence, or NULL.
 * The cluster begins at the level that all its founders understand, because there is no older version that they could
 * go back to. */
static void add_founder(struct configuration *c, const struct peer_hello *hello, const struct config_member *listed)
{
    struct member *m = &c->members[c->count++];
    *m = (struct member){.id = hello->member_id, .preference = hello->preference};
    memcpy(m->name, listed != NULL ? listed->name : hello->name, sizeof(m->name));
    memcpy(m->peer, listed != NULL ? listed->peer : hello->peer, sizeof(m->peer));
    memcpy(m->client, hello->client, sizeof(m->client));
    memcpy(m->zone, hello->zone, sizeof(m->zone));
    c->feature_level = MIN(hello->feature_level, c->feature_level);
}

static int compare_members(const void *left, const void *right)
{
    return strcmp(((const struct member *)left)->name, ((const struct member *)right)->name);
}

/* All members of a short list vote. Otherwise the first ones by name do, which include the node that creates the
 * cluster. */
static void choose_voters(const struct config *config, struct configuration *c)
{
    bool all = config->expect == 0 && c->count <= MEMBERS_MAX_0_2;
    c->policy.voters = config->voters;
    if (config->voters == CONFIG_VOTERS_LISTED && all) {
        c->policy.voters = c->count == 1 ? POLICY_VOTERS_AUTO : (uint32_t)c->count;
    } else if (config->voters == CONFIG_VOTERS_LISTED) {
        c->policy.voters = config->expect != 0 && config->expect < VOTERS_OF_MANY ? 3 : VOTERS_OF_MANY;
    }
    const struct pilot_policy policy = {.voters = c->policy.voters};
    size_t voters = all ? c->count : pilot_voters_wanted(&policy, c->count);
    if (!all) {
        qsort(c->members, c->count, sizeof(c->members[0]), compare_members);
    }
    for (size_t i = 0; i < voters; i++) {
        c->members[i].voter_incoming = c->members[i].voter_outgoing = true;
    }
}

void bootstrap_configuration(const struct config *config, const struct peer_hello *own, const struct heard_peer *peers,
                             size_t peer_count, uint64_t cluster_id, struct configuration *out)
{
    memset(out, 0, sizeof(*out));
    out->cluster_id = cluster_id;
    out->feature_level = own->feature_level;
    for (size_t i = 0, peer = 0; i < config->member_count; i++) {
        if (i == config->node_index || !config->bootstrap) {
            add_founder(out, i == config->node_index ? own : &peers[peer++].hello, &config->members[i]);
        }
    }
    for (size_t i = 0; config->expect != 0 && i < peer_count; i++) {
        if (agrees(own, &peers[i])) {
            add_founder(out, &peers[i].hello, NULL);
        }
    }
    choose_voters(config, out);
    out->policy.heal_after_s = config->heal_after_s;
    out->policy.remove_after_s = config->remove_after_s;
}
