/* SPDX-License-Identifier: Apache-2.0 */
/*
 * duty_map.c: the first map of partitions (partition.h). The configuration file says which partitions a new cluster
 * has. The first leader of group 0 proposes them as the first command of the log:
 *
 *   1. All nodes that found the cluster have the list of partitions. None of them serves clients until it has applied a
 *      map. So the store is empty until then, and no key has to move.
 *   2. The leader adds the voters of the new groups (placement.h), and proposes the map.
 *   3. The state machine takes a first map only if there is none. So a second proposal, by the same or by another
 *      leader, has no effect.
 *
 * A cluster that was created without partitions, or from a backup, gets no map this way. A node sees that when the
 * store has keys, or when a leader with another configuration proposes no map. Then it ignores its list and serves.
 */
#include "duties_state.h"

#define PROPOSE_AGAIN_US UINT64_C(1000000) /* the proposal may have been refused or lost */

void duty_map_propose(struct cluster_duties *d, struct partition_map *next)
{
    struct buffer encoded = {0};
    partition_map_encode(next, &encoded);
    const struct command command = {
        .op = COMMAND_MAP, .version = (int64_t)next->version - 1, .map = view_of(encoded.data, encoded.size)};
    raft_proposals_hold(d->replica.actor, leader_proposal(GROUP_DEFAULT, &command));
    buffer_free(&encoded);
    partition_map_free(next);
}

static void propose(struct cluster_duties *d)
{
    struct partition_map map;
    partition_map_copy(d->replica.config->partitions, &map);
    map.version = 1;
    for (size_t i = 0; i < map.count; i++) {
        if (map.items[i].group != GROUP_DEFAULT) {
            placement_found(&map.items[i], raft_configuration(d->replica.core), &map);
        }
    }
    duty_map_propose(d, &map);
}

static void ignore_list(struct cluster_duties *d)
{
    d->map_waits = false;
    d->list_ignored = true;
    log_event(LOG_WARNING, "the cluster began without the partitions of the configuration file",
              "node=%s next=\"holdfastctl partition apply -f FILE creates those that are missing\"",
              d->replica.own->name);
}

/* Whether this follower has waited long enough for a map. Its leader may have no partitions in its configuration
 * file. */
static bool waits_in_vain(struct cluster_duties *d, const struct raft_status *status, uint64_t now_us)
{
    const struct peer_hello *leader = raft_peers_hello(d->replica.peers, status->leader);
    bool differs = leader != NULL && leader->list_digest != d->replica.own->list_digest;
    if (!differs || status->last_applied == 0 || d->map_missed_us == 0) {
        d->map_missed_us = now_us;
    }
    return now_us - d->map_missed_us >= PROPOSE_AGAIN_US && status->last_applied >= status->commit_index;
}

void duty_map_flush(struct cluster_duties *d, uint64_t now_us)
{
    if (!d->map_waits || (d->map_proposed_us != 0 && now_us - d->map_proposed_us < PROPOSE_AGAIN_US)) {
        return;
    }
    struct raft_status status;
    raft_status(d->replica.core, &status);
    if (waits_in_vain(d, &status, now_us)) {
        ignore_list(d);
        return;
    }
    if (status.role != RAFT_LEADER || !raft_pilot_settled(d->replica.actor, &status)) {
        return;
    }
    propose(d);
    d->map_proposed_us = now_us;
}

void duty_map_take(struct cluster_duties *d, struct partition_map *map)
{
    partition_map_move(map, &d->map);
    if (d->map.version > 0) {
        d->map_waits = false;
        raft_revisions_want(d->replica.actor);
    } else if (d->map_waits) {
        ignore_list(d);
    }
}
