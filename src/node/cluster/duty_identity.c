/* SPDX-License-Identifier: Apache-2.0 */
/* duty_identity.c: announces this node and the members to the other nodes. It also keeps the newest start of every
 * other member, to recognise a member whose files are older copies (docs/decisions/0057-lost-and-older-files.md). */
#include "duties_state.h"

#include "text.h"

void duty_identity_log(const struct cluster_duties *d, const struct configuration *members)
{
    if (members->count == 0 || configuration_find(members, d->replica.own->member_id) >= 0) {
        return;
    }
    if (configuration_find_name(members, d->replica.own->name) >= 0 && !d->replica.seen->removed) {
        log_event(LOG_NOTICE, "returns as a new member",
                  "reason=\"the files of this node were lost, or restored from an older copy\" "
                  "member_id=%016" PRIx64 " next=\"the leader substitutes it for the former member once that has "
                  "been unreachable for a while\"",
                  d->replica.own->member_id);
        return;
    }
    if (!configuration_was_removed(members, d->replica.own->member_id) && !d->replica.seen->removed) {
        log_event(LOG_NOTICE, "not a member yet",
                  "reason=\"this node is new, or was removed while it was silent\" "
                  "next=\"the leader admits it, or logs why not\"");
        return;
    }
    log_event(LOG_ERROR, "not a member",
              "reason=\"this node's id is not in the cluster's list of members\" member_id=%016" PRIx64,
              d->replica.own->member_id);
}

static bool is_member(const struct cluster_duties *d, uint64_t id)
{
    return configuration_find(raft_configuration(d->replica.core), id) >= 0;
}

static void store_starts(const struct cluster_duties *d)
{
    struct log_member_starts *starts = MSG_NEW(struct log_member_starts, LOG_MEMBER_STARTS, NULL);
    starts->starts = d->starts;
    ACTOR_SEND(d->replica.to->log, starts);
}

void duty_identity_remember(struct cluster_duties *d, const struct peer_hello *hello)
{
    struct member_start *place = NULL;
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        struct member_start *known = &d->starts.items[i];
        if (known->member_id == hello->member_id) {
            place = known;
            break;
        }
        if (place == NULL && (known->member_id == 0 || !is_member(d, known->member_id))) {
            place = known;
        }
    }
    bool same = place != NULL && place->member_id == hello->member_id && place->boot_number >= hello->boot_number;
    if (place == NULL || same || hello->cluster_id == 0 || hello->cluster_id != d->replica.own->cluster_id) {
        return;
    }
    *place = (struct member_start){hello->member_id, hello->boot_number, hello->boot_id};
    store_starts(d);
}

static void remember_outdated_addresses(struct cluster_duties *d)
{
    const struct outdated_addresses *outdated = &d->peers.slots.outdated;
    if (outdated->entries != d->starts.outdated.entries) {
        d->starts.outdated = *outdated;
        store_starts(d);
    }
}

static void note_stored_address(struct cluster_duties *d, const struct configuration *settled)
{
    struct raft_status status;
    raft_status(d->replica.core, &status);
    int at = configuration_find(settled, d->replica.own->member_id);
    /* After a restart, no list in the log may be known as committed. The node then dials by the newest one. */
    d->replica.own->members_index =
        settled->count > 0 ? MAX(status.configuration_settled_index, 1) : status.configuration_index;
    text_copy(d->replica.own->stored_peer, sizeof(d->replica.own->stored_peer),
              at >= 0 ? settled->members[at].peer : "");
}

void duty_identity_hide_uncommitted(const struct cluster_duties *d, struct configuration *c)
{
    const struct configuration *settled = raft_settled_configuration(d->replica.core);
    for (struct member *m = c->members; m < c->members + c->count; m++) {
        if (configuration_find(settled, m->id) < 0) {
            m->joined_as = 0;
        }
    }
}

/* The peer actors and the listener announce the committed members, so that a member that is being removed hears of it
 * first. The feature level is that of the configuration in force: as soon as our log needs it, a node that does not
 * understand it must get nothing from us. */
void duty_identity_announce(struct cluster_duties *d)
{
    const struct configuration *current = raft_configuration(d->replica.core);
    const struct configuration *settled = raft_settled_configuration(d->replica.core);
    struct configuration *announced = mem_dup(settled->count > 0 ? settled : current, sizeof(*announced));
    announced->feature_level = current->feature_level;
    duty_identity_hide_uncommitted(d, announced);
    d->announced_feature_level = announced->feature_level;
    note_stored_address(d, settled);
    duty_peers_identity(&d->peers, d->replica.own, announced);
    remember_outdated_addresses(d);
    duty_groups_identity(d);
    mem_free(announced);
}
