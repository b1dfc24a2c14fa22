/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_handshake.c: the checks of peer_handshake.h and their error messages. Messages use ' for quotes, so that they
 * fit into a quoted value of a log line.
 */
#include "peer_handshake.h"

#include "feature.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static enum err refuse(struct peer_refusal *why, enum err error, const char *format, ...) PRINTF_LIKE(3, 4);

static enum err refuse(struct peer_refusal *why, enum err error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    memset(why, 0, sizeof(*why));
    why->error = error;
    (void)vsnprintf(why->sentence, sizeof(why->sentence), format, arguments); /* may be cut */
    va_end(arguments);
    return error;
}

enum log_level peer_refusal_level(const struct peer_refusal *why)
{
    return why->error == ERR_NO_CLUSTER || why->given_id != 0 ? LOG_DEBUG : LOG_WARNING;
}

bool peer_handshake_dials_tls(enum tls_mode mode, bool unanswered)
{
    return mode == TLS_REQUIRE || (mode == TLS_ACCEPT && !unanswered);
}

enum err peer_handshake_check_mode(enum tls_mode mode, bool tls, const char *own, struct peer_refusal *why)
{
    if (tls && mode == TLS_OFF) {
        return refuse(why, ERR_PROTOCOL,
                      "the other node uses TLS, but peer_tls is off on node '%s'; "
                      "they connect only if one of them has peer_tls.mode 'accept'",
                      own);
    }
    if (!tls && mode == TLS_REQUIRE) {
        return refuse(why, ERR_PROTOCOL,
                      "node '%s' requires TLS, but the other node uses plain text; set up peer_tls there", own);
    }
    return OK;
}

void peer_handshake_wrong_certificate(const char *own, const char *other, const char *address, const char *subject,
                                      struct peer_refusal *why)
{
    (void)refuse(why, ERR_IDENTITY,
                 "node '%s' expected a certificate that names '%s'%s%s, but got '%s'; "
                 "give each node its own certificate, and check the addresses in 'members'",
                 own, other, address[0] != '\0' ? " or the host of " : "", address, subject);
}

void peer_handshake_clone(const char *name, struct peer_refusal *why)
{
    (void)refuse(why, ERR_IDENTITY,
                 "the name of node '%s' is in use: that member answers at its address, so the second process is a "
                 "clone or is misconfigured; stop it, or give it its own name in 'node' and an empty data directory",
                 name);
    why->is_clone = true;
}

void peer_handshake_unconfirmed(const char *own, const char *other, const char *host, const char *address,
                                struct peer_refusal *why)
{
    (void)refuse(why, ERR_ADDRESS,
                 "node '%s' connects from %s, but must wait until '%s' reaches it at its peer address %s; "
                 "if it has moved, update DNS or run 'holdfastctl member update' (without a quorum, correct 'members' "
                 "on every node); if it is a clone, stop it; otherwise check the firewall",
                 other, host, own, address);
    why->is_clone = true;
}

struct rival peer_handshake_as_rival(const struct peer_hello *hello)
{
    return (struct rival){.cluster_id = hello->empty ? 0 : hello->cluster_id, .dormant = hello->dormant};
}

static bool name_listed(const struct handshake_facts *facts, const char *name)
{
    if (facts->expected != NULL) {
        return facts->expected[0] == '\0' || strcmp(facts->expected, name) == 0;
    }
    for (size_t i = 0; i < facts->name_count; i++) {
        if (strcmp(facts->names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

/* One node belongs to a cluster, and the other to the same cluster or to none. Or both wait to create one from DNS. */
static bool may_join(const struct peer_hello *own, const struct peer_hello *other)
{
    if (own->cluster_id != other->cluster_id) {
        return own->cluster_id == 0 || other->cluster_id == 0;
    }
    return own->cluster_id != 0 || (own->expects && other->expects);
}

/* Checks invariant 3. */
static enum err check_start(const struct member_start *seen, const struct peer_hello *hello, struct peer_refusal *why)
{
    if (hello->boot_number < seen->boot_number) {
        return refuse(why, ERR_OLDER_FILES,
                      "node '%s' came with start %" PRIu64 " after start %" PRIu64
                      " was seen: its data directory was put back from an older copy; it returns as a new member",
                      hello->name, hello->boot_number, seen->boot_number);
    }
    if (hello->boot_number == seen->boot_number && hello->boot_id != seen->boot_id) {
        return refuse(why, ERR_OLDER_FILES,
                      "node '%s' came with start %" PRIu64
                      " for the second time: its data directory was put back from an "
                      "older copy, or is a copy of one in use; it returns as a new member",
                      hello->name, hello->boot_number);
    }
    return OK;
}

enum err peer_handshake_check(const struct handshake_facts *facts, const struct peer_greeting *greeting,
                              uint16_t *version, struct peer_refusal *why)
{
    const struct peer_hello *own = facts->own;
    const struct peer_hello *other = &greeting->hello;

    if (greeting->version_min > facts->version_max || greeting->version_max < facts->version_min) {
        return refuse(why, ERR_VERSION,
                      "node '%s' speaks peer protocol versions %u to %u, node '%s' speaks %u to "
                      "%u; upgrade the older one",
                      other->name, greeting->version_min, greeting->version_max, own->name, facts->version_min,
                      facts->version_max);
    }
    if (strcmp(own->cluster, other->cluster) != 0) {
        return refuse(why, ERR_CLUSTER_MISMATCH,
                      "node '%s' is configured for cluster '%s', node '%s' for cluster '%s'; "
                      "correct 'cluster' or the addresses in 'members' of one of them",
                      other->name, other->cluster, own->name, own->cluster);
    }
    if (greeting->target[0] != '\0' && strcmp(greeting->target, own->name) != 0) {
        return refuse(why, ERR_ADDRESS,
                      "node '%s' dialled '%s' but reached '%s'; correct the address of '%s' in "
                      "the members list of '%s'",
                      other->name, greeting->target, own->name, greeting->target, other->name);
    }
    if (strcmp(other->name, own->name) == 0) {
        return refuse(why, ERR_UNKNOWN_MEMBER,
                      "two nodes call themselves '%s'; give each its own name in 'node' and empty the renamed "
                      "one's data directory, or "
                      "correct the addresses in 'members'",
                      own->name);
    }
    if (facts->expected != NULL && facts->expected[0] != '\0' && strcmp(facts->expected, other->name) != 0) {
        return refuse(why, ERR_ADDRESS,
                      "node '%s' dialled '%s' but reached '%s'; correct the address of '%s' in "
                      "the members list of '%s'",
                      own->name, facts->expected, other->name, facts->expected, own->name);
    }
    if (own->cluster_id != 0 && other->cluster_id != 0 && own->cluster_id != other->cluster_id) {
        (void)refuse(why, ERR_CLUSTER_MISMATCH,
                     "node '%s' belongs to another cluster (id %016" PRIx64 ") than node '%s' (id %016" PRIx64
                     ") although both are called '%s'; one of them has a foreign data directory, "
                     "move it away and let the node join empty",
                     other->name, other->cluster_id, own->name, own->cluster_id, own->cluster);
        why->is_empty = own->empty;
        why->rival = peer_handshake_as_rival(own);
        why->rival.knows_caller = name_listed(facts, other->name);
        why->rival.is_successor = configuration_was_removed(facts->configuration, other->cluster_id);
        why->rival.is_sole_voter = configuration_pair_is_quorum(facts->configuration, own->member_id, own->member_id);
        return why->error;
    }
    if (other->is_too_old) {
        return refuse(why, ERR_VERSION,
                      "node '%s' runs holdfast %s, which is too old to run beside node '%s' with holdfast %s; "
                      "upgrade all nodes to " RELEASE_OLDEST " first, or stop all nodes and upgrade them together",
                      other->name, other->release[0] != '\0' ? other->release : feature_level_release(0), own->name,
                      own->release);
    }
    if (other->feature_level < facts->configuration->feature_level) {
        const char *needed = feature_level_release(facts->configuration->feature_level);
        return refuse(why, ERR_VERSION,
                      "node '%s' runs holdfast %s, but the cluster uses what only holdfast %s and later understand; "
                      "install holdfast %s or later on node '%s'",
                      other->name, other->release, needed, needed, other->name);
    }
    if (!name_listed(facts, other->name) && !(facts->accepts_joining && may_join(own, other))) {
        if (greeting->target[0] == '\0' && own->cluster_id == 0 && other->cluster_id == 0) {
            return refuse(why, ERR_NO_CLUSTER,
                          "node '%s' wants to join the cluster of node '%s', which does not exist yet; it asks again",
                          other->name, own->name);
        }
        return refuse(why, ERR_UNKNOWN_MEMBER,
                      "node '%s' is not in the members list of node '%s'; add it there and restart, "
                      "correct 'node' in its configuration, or let it join a cluster ('join')",
                      other->name, own->name);
    }
    /* A certificate proves only the name, but Raft counts votes by id. So the id must not be that of another member. */
    int owner = configuration_find(facts->configuration, other->member_id);
    if (owner >= 0 && strcmp(facts->configuration->members[owner].name, other->name) != 0) {
        return refuse(why, ERR_IDENTITY,
                      "node '%s' has the id of member '%s' (%016" PRIx64
                      "); start it with the data directory that belongs to it",
                      other->name, facts->configuration->members[owner].name, other->member_id);
    }
    int bound = configuration_find_name(facts->configuration, other->name);
    uint64_t bound_id = bound >= 0 ? facts->configuration->members[bound].id : other->member_id;
    if (bound_id != other->member_id && bound_id == facts->connected_id) {
        return refuse(why, ERR_IDENTITY,
                      "the name of node '%s' (id %016" PRIx64 ") is in use: the member of that name is connected (id "
                      "%016" PRIx64 "); give each node its own name in 'node'",
                      other->name, other->member_id, bound_id);
    }
    if (bound >= 0 && bound == configuration_find_joined(facts->configuration, other->member_id)) {
        (void)refuse(why, ERR_IDENTITY, "node '%s' was added with the id %016" PRIx64 "; it returns with that id",
                     other->name, bound_id);
        why->given_id = bound_id;
        return why->error;
    }
    if (configuration_was_removed(facts->configuration, other->member_id)) {
        if (bound >= 0) {
            return refuse(why, ERR_OLDER_FILES,
                          "node '%s' has an older data directory (id %016" PRIx64
                          "): a newer one has taken its place (id "
                          "%016" PRIx64 "); it returns as a new member",
                          other->name, other->member_id, bound_id);
        }
        return refuse(why, ERR_REMOVED,
                      "node '%s' (id %016" PRIx64 ") was removed from the cluster; empty its data "
                      "directory to let it join as a new member, or stop it",
                      other->name, other->member_id);
    }
    /* The other node has this cluster's log, so the cluster admitted it under its name, and our list of members is
     * older. If we refused it, it could not send us the newer list, and we would stay outside forever. Removed members
     * were refused above, as far as this node knows them. Messages from a node that is not a member do no harm (trap
     * 8). */
    bool newer = !other->empty && own->cluster_id != 0 && own->cluster_id == other->cluster_id;
    if (bound_id != other->member_id && !other->empty && !newer) {
        return refuse(why, ERR_IDENTITY,
                      "the cluster knows node '%s' under another id (it has %016" PRIx64
                      ", the cluster knows %016" PRIx64 "); start it with the data directory that belongs to it",
                      other->name, other->member_id, bound_id);
    }
    for (size_t i = 0; facts->starts != NULL && i < MEMBERS_MAX; i++) {
        const struct member_start *seen = &facts->starts->items[i];
        if (seen->member_id == other->member_id && check_start(seen, other, why) != OK) {
            return why->error;
        }
    }
    *version = greeting->version_max < facts->version_max ? greeting->version_max : facts->version_max;
    return OK;
}

enum err peer_handshake_note(struct peer_hello *known, const struct peer_hello *hello, bool *changed,
                             struct peer_refusal *why)
{
    struct peer_hello merged = *hello;
    if (known->member_id == hello->member_id) {
        const struct member_start seen = {known->member_id, known->boot_number, known->boot_id};
        enum err error = check_start(&seen, hello, why);
        if (error != OK) {
            return error;
        }
        if (hello->boot_id == known->boot_id) {
            /* The two directions may overtake each other: keep what is already known. */
            merged.empty = known->empty && hello->empty;
            merged.unjoinable = known->unjoinable && hello->unjoinable;
            merged.cluster_id = hello->cluster_id != 0 ? hello->cluster_id : known->cluster_id;
            if (known->answer_number > hello->answer_number) {
                merged.answer_number = known->answer_number;
                merged.answer_digest = known->answer_digest;
                merged.bootstrap = known->bootstrap;
            }
        }
    }
    *changed = known->member_id != merged.member_id || known->boot_id != merged.boot_id ||
               known->boot_number != merged.boot_number || known->cluster_id != merged.cluster_id ||
               known->list_digest != merged.list_digest || known->empty != merged.empty ||
               known->unjoinable != merged.unjoinable || known->answer_number != merged.answer_number ||
               strcmp(known->peer, merged.peer) != 0 || strcmp(known->client, merged.client) != 0;
    *known = merged;
    return OK;
}
