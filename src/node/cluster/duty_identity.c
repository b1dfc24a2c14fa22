/* SPDX-License-Identifier: Apache-2.0 */
/* duty_identity.c: announces this node and the members to the other nodes. It also keeps the newest start of every
 * other member, to recognise a member whose files are older copies (docs/decisions/0057-lost-and-older-files.md). */
#include "duties_state.h"

#include "text.h"

void duty_identity_log(const struct raft_actor *a, const struct configuration *members)
{
    if (members->count == 0 || configuration_find(members, a->own.member_id) >= 0) {
        return;
    }
    if (configuration_find_name(members, a->own.name) >= 0 && !a->seen.removed) {
        log_event(LOG_NOTICE, "returns as a new member",
                  "reason=\"the files of this node were lost, or restored from an older copy\" "
                  "member_id=%016" PRIx64 " next=\"the leader substitutes it for the former member once that has "
                  "been unreachable for a while\"",
                  a->own.member_id);
        return;
    }
    if (!configuration_was_removed(members, a->own.member_id) && !a->seen.removed) {
        log_event(LOG_NOTICE, "not a member yet",
                  "reason=\"this node is new, or was removed while it was silent\" "
                  "next=\"the leader admits it, or logs why not\"");
        return;
    }
    log_event(LOG_ERROR, "not a member",
              "reason=\"this node's id is not in the cluster's list of members\" member_id=%016" PRIx64,
              a->own.member_id);
}

static bool is_member(const struct raft_actor *a, uint64_t id)
{
    return configuration_find(raft_configuration(a->core), id) >= 0;
}

static void store_starts(const struct raft_actor *a)
{
    struct log_member_starts *starts = MSG_NEW(struct log_member_starts, LOG_MEMBER_STARTS, NULL);
    starts->starts = a->duties->starts;
    ACTOR_SEND(a->to.log, starts);
}

void duty_identity_remember(struct raft_actor *a, const struct peer_hello *hello)
{
    struct member_start *place = NULL;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct member_start *known = &a->duties->starts.items[i];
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
    store_starts(a);
}

static void remember_outdated_addresses(struct raft_actor *a)
{
    const struct outdated_addresses *outdated = &a->duties->peers.slots.outdated;
    if (outdated->entries != a->duties->starts.outdated.entries) {
        a->duties->starts.outdated = *outdated;
        store_starts(a);
    }
}

static void note_stored_address(struct raft_actor *a, const struct configuration *settled)
{
    struct raft_status status;
    raft_status(a->core, &status);
    int at = configuration_find(settled, a->own.member_id);
    /* After a restart, no list in the log may be known as committed. The node then dials by the newest one. */
    a->own.members_index = settled->count > 0 ? MAX(status.configuration_settled_index, 1) : status.configuration_index;
    text_copy(a->own.stored_peer, sizeof(a->own.stored_peer), at >= 0 ? settled->members[at].peer : "");
}

void duty_identity_hide_uncommitted(const struct raft_actor *a, struct configuration *c)
{
    const struct configuration *settled = raft_settled_configuration(a->core);
    for (struct member *m = c->members; m < c->members + c->count; m++) {
        if (configuration_find(settled, m->id) < 0) {
            m->joined_as = 0;
        }
    }
}

/* The peer actors and the listener announce the committed members, so that a member that is being removed hears of it
 * first. The feature level is that of the configuration in force: as soon as our log needs it, a node that does not
 * understand it must get nothing from us. */
void duty_identity_announce(struct raft_actor *a)
{
    const struct configuration *current = raft_configuration(a->core);
    const struct configuration *settled = raft_settled_configuration(a->core);
    struct configuration *announced = mem_dup(settled->count > 0 ? settled : current, sizeof(*announced));
    announced->feature_level = current->feature_level;
    duty_identity_hide_uncommitted(a, announced);
    a->duties->announced_feature_level = announced->feature_level;
    note_stored_address(a, settled);
    duty_peers_identity(&a->duties->peers, &a->own, announced);
    remember_outdated_addresses(a);
    duty_groups_identity(a);
    mem_free(announced);
}
