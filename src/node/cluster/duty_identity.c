/* SPDX-License-Identifier: Apache-2.0 */
/* duty_identity.c: finds out whether the files of this node, or of another member, are older copies
 * (docs/decisions/0057-lost-and-older-files.md). Such a node may have forgotten votes, so it gets a new member id. This
 * node also keeps the newest start of every other member, to recognise their older files. */
#include "node/consensus/raft_state.h"

#include <stdio.h>

void duty_identity_log(const struct raft_actor *a, const struct configuration *members)
{
    if (members->count == 0 || configuration_find(members, a->own.member_id) >= 0) {
        return;
    }
    if (configuration_find_name(members, a->own.name) >= 0 && !a->seen.removed) {
        log_event(LOG_NOTICE, "returns as a new member",
                  "reason=\"the files of this node were lost, or restored from an older copy\" member_id=%016" PRIx64
                  " next=\"the leader gives it the former member's place when that one has been silent for a while\"",
                  a->own.member_id);
        return;
    }
    log_event(LOG_ERROR, "not a member",
              "reason=\"this node's id is not in the cluster's list of members\" member_id=%016" PRIx64,
              a->own.member_id);
}

void raft_actor_renew(struct raft_actor *a, const char *told_by)
{
    if (a->renewing) {
        return;
    }
    a->renewing = true;
    struct log_renew *renew = MSG_NEW(struct log_renew, LOG_RENEW, NULL);
    renew->seed = random_next(&a->random_state);
    (void)snprintf(renew->told_by, sizeof(renew->told_by), "%s", told_by);
    ACTOR_SEND(a->to.log, renew);
}

static bool is_member(const struct raft_actor *a, uint64_t id)
{
    return configuration_find(raft_configuration(a->core), id) >= 0;
}

void duty_identity_remember(struct raft_actor *a, const struct peer_hello *hello)
{
    struct member_start *place = NULL;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct member_start *known = &a->starts.items[i];
        if (known->member_id == hello->member_id) {
            place = known;
            break;
        }
        if (place == NULL && (known->member_id == 0 || !is_member(a, known->member_id))) {
            place = known;
        }
    }
    bool same = place != NULL && place->member_id == hello->member_id && place->boot_number >= hello->boot_number;
    if (place == NULL || same || hello->cluster_id == 0 || hello->cluster_id != a->own.cluster_id) {
        return;
    }
    *place = (struct member_start){hello->member_id, hello->boot_number, hello->boot_id};
    struct log_member_starts *starts = MSG_NEW(struct log_member_starts, LOG_MEMBER_STARTS, NULL);
    starts->starts = a->starts;
    ACTOR_SEND(a->to.log, starts);
}
