/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_lookup.c: finds the addresses to dial. A member's vote belongs to the process that answers at its address
 * (docs/decisions/0052-cloned-machines.md), so neither the host that a caller comes from nor the address that it
 * announces decides where a member is dialled. The raft actor chooses a member's addresses (node/cluster/peer_slots.h),
 * and DNS resolves them. If the name servers are down, the last result stays valid.
 *
 * A caller adds an address in two cases:
 *  - It has a newer list of members than this node, which may have missed a `member update`. If that member now leads,
 *    nobody else would send the list. The address in the list is the cluster's word, so a clone names its original's.
 *  - No member has its id, as with a replacement machine whose disk is empty. It has no vote to inherit, so it is
 *    dialled at the address that it announces.
 *
 * peer.h has the state and the invariants.
 */
#include "peer.h"

#include <string.h>

#define HOST_TEXT_MAX 255

static bool is_target(const struct peer *p, const char *address)
{
    return strcmp(address, p->settings.address) == 0 || strcmp(address, p->settings.alternate) == 0;
}

static bool is_member(const struct peer *p, uint64_t id)
{
    return configuration_find(p->configuration, id) >= 0;
}

static bool has_newer_address(const struct peer *p, const struct peer_hello *hello)
{
    return p->own.members_index != 0 && hello->members_index > p->own.members_index && hello->stored_peer[0] != '\0';
}

/* NULL: no waiting caller adds an address. */
static const char *added_address(const struct peer *p)
{
    for (size_t i = 0; i < CALLERS_MAX && p->configuration->count > 0; i++) {
        if (p->waiting[i] == NULL) {
            continue;
        }
        const struct peer_hello *hello = &p->waiting[i]->hello;
        const char *address = is_member(p, hello->member_id) ? "" : hello->peer;
        if (has_newer_address(p, hello)) {
            address = hello->stored_peer;
        }
        if (address[0] != '\0' && !is_target(p, address)) {
            return address;
        }
    }
    return NULL;
}

size_t peer_lookup_addresses(const struct peer *p, const char *out[PEER_ADDRESSES_MAX])
{
    size_t count = 0;
    out[count++] = p->settings.address;
    if (p->settings.alternate[0] != '\0') {
        out[count++] = p->settings.alternate;
    }
    const char *added = added_address(p);
    if (added != NULL) {
        out[count++] = added;
    }
    return count;
}

bool peer_lookup_allows(const struct peer *p, const struct peer_hello *hello)
{
    if (is_target(p, p->out.dialled)) {
        return true;
    }
    if (has_newer_address(p, hello)) {
        return strcmp(hello->stored_peer, p->out.dialled) == 0;
    }
    return !is_member(p, hello->member_id);
}

bool peer_lookup_is_members_address(const struct peer *p, uint64_t member_id)
{
    int at = configuration_find(p->configuration, member_id);
    return at >= 0 && (strcmp(p->out.dialled, p->configuration->members[at].peer) == 0 ||
                       strcmp(p->out.dialled, p->settings.alternate) == 0);
}

bool peer_lookup_start(struct peer *p, const char *address)
{
    char host[HOST_TEXT_MAX + 1];
    uint16_t port = 0;
    if (address_split(address, host, sizeof(host), &port) != OK) {
        return false;
    }
    memmove(p->out.dialled, address, strlen(address) + 1);
    resolve_start(p->out.resolver, host, port);
    return true;
}

static bool found_has(const struct resolve_answer *found, const struct socket_address *address)
{
    for (size_t i = 0; i < found->count; i++) {
        if (socket_address_equal(&found->addresses[i], address)) {
            return true;
        }
    }
    return false;
}

void peer_lookup_done(struct peer *p)
{
    struct outbound *out = &p->out;
    if (out->found.error != OK && strcmp(out->last_good_target, out->dialled) == 0) {
        out->found.addresses[0] = out->last_good;
        out->found.count = 1;
    }
    if (out->found.error == OK) {
        if (out->names_logged != 0) {
            log_event(LOG_NOTICE, "name resolved again", "peer=%s address=%s", p->settings.name, out->dialled);
        }
        out->names_logged = 0;
    } else if (out->found.count > 0 && peer_is_news(&out->names_logged, out->found.reason)) {
        log_event(LOG_WARNING, "name cannot be resolved",
                  "peer=%s address=%s reason=\"%s\" next=\"using the last known address\"", p->settings.name,
                  out->dialled, out->found.reason);
    }
}

bool peer_lookup_confirms(const struct peer *p)
{
    struct socket_address at;
    if (p->out.found.error != OK || !socket_remote_address(p->out.fd, &at)) {
        return true;
    }
    return found_has(&p->out.found, &at);
}

bool peer_lookup_is_at_address(const struct peer *p)
{
    const struct outbound *out = &p->out;
    ASSERT(out->state == OUT_GREETING || out->state == OUT_UP);
    return strcmp(out->dialled, p->settings.address) == 0;
}
