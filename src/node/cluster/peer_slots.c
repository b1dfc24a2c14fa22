/* SPDX-License-Identifier: Apache-2.0 */
/* peer_slots.c: see peer_slots.h. */
#include "peer_slots.h"

#include "text.h"

#include <arpa/inet.h>
#include <string.h>
#include <strings.h>

static uint64_t address_hash(const char *address)
{
    return checksum64(view_of_text(address)) | 1; /* never 0 */
}

static void slot_set(struct peer_slot *slot, const char *name, const char *address, const char *second)
{
    text_copy(slot->name, sizeof(slot->name), name);
    text_copy(slot->address, sizeof(slot->address), address);
    bool differs = strcmp(address, second) != 0;
    text_copy(slot->second, sizeof(slot->second), differs ? second : "");
}

void peer_slots_init(struct peer_slots *s, const struct config *config, size_t count)
{
    size_t used = 0;
    memset(s, 0, sizeof(*s));
    ASSERT(count <= PEER_SLOTS_MAX);
    s->count = count;
    text_copy(s->own_name, sizeof(s->own_name), config->node);
    text_copy(s->own_address, sizeof(s->own_address), config->members[config->node_index].peer);
    for (size_t i = 0; i < config->member_count; i++) {
        if (i != config->node_index) {
            struct peer_slot *slot = &s->items[used++];
            slot->used = slot->listed = true;
            slot_set(slot, config->members[i].name, config->members[i].peer, "");
            s->outdated.list_digest = s->outdated.list_digest * 31 + address_hash(slot->address);
        }
    }
    for (size_t i = 0; i < config->join_count; i++) {
        struct peer_slot *slot = &s->items[used++];
        slot->used = slot->seed = true;
        slot_set(slot, "", config->join[i], "");
    }
    ASSERT(used <= count);
}

void peer_slots_recall(struct peer_slots *s, const struct outdated_addresses *stored)
{
    s->outdated.entries = stored->list_digest == s->outdated.list_digest ? stored->entries : 0;
}

size_t peer_slots_find(const struct peer_slots *s, const char *name)
{
    for (size_t i = 0; i < s->count && name[0] != '\0'; i++) {
        if (s->items[i].used && strcmp(s->items[i].name, name) == 0) {
            return i;
        }
    }
    return SIZE_MAX;
}

/* A free slot, or else that of a stranger or of an address from DNS that is not wanted. wanted NULL: only a free one.
 * SIZE_MAX: there is none. */
static size_t place(struct peer_slots *s, const bool *wanted)
{
    size_t other = SIZE_MAX;
    for (size_t i = 0; i < s->count; i++) {
        if (!s->items[i].used) {
            return i;
        }
        if (wanted != NULL && !wanted[i] && (s->items[i].stranger || s->items[i].found)) {
            other = i;
        }
    }
    return other;
}

/* Gives the slot to a member. Returns whether the slot has changed. The address needs no check, because it was checked
 * when the member was added. */
static bool slot_take(struct peer_slots *s, size_t at, const char *name, const char *address)
{
    struct peer_slot *slot = &s->items[at];
    struct peer_slot before = *slot;
    bool moves = strcmp(before.address, address) != 0;
    const char *second = moves ? "" : before.second;
    if (slot->listed) {
        ASSERT(at < MEMBERS_MAX); /* invariant 4 */
        uint64_t entry = UINT64_C(1) << at;
        bool has_second = before.second[0] != '\0';
        if (moves && before.is_stored && !has_second) {
            s->outdated.entries |= entry;
        }
        bool is_outdated = (s->outdated.entries & entry) != 0;
        second = is_outdated ? "" : has_second ? before.second : before.address;
    }
    slot->used = slot->is_stored = true;
    slot->stranger = false;
    slot_set(slot, name, address, second);
    return strcmp(before.name, name) != 0 || moves || strcmp(before.second, slot->second) != 0;
}

void peer_slots_update(struct peer_slots *s, const struct configuration *configuration, bool changed[PEER_SLOTS_MAX])
{
    bool wanted[PEER_SLOTS_MAX] = {false};
    for (size_t i = 0; i < configuration->count; i++) {
        size_t at = peer_slots_find(s, configuration->members[i].name);
        if (at != SIZE_MAX) {
            wanted[at] = true;
        }
    }
    for (size_t i = 0; i < s->count; i++) {
        struct peer_slot *slot = &s->items[i];
        if (slot->used && !wanted[i] && !slot->listed && !slot->seed && !slot->found && !slot->stranger) {
            memset(slot, 0, sizeof(*slot));
            changed[i] = true;
        }
    }
    for (size_t i = 0; i < configuration->count; i++) {
        const struct member *m = &configuration->members[i];
        if (strcmp(m->name, s->own_name) == 0 || m->peer[0] == '\0') {
            continue;
        }
        size_t at = peer_slots_find(s, m->name);
        if (at == SIZE_MAX) {
            at = place(s, wanted);
            ASSERT(at != SIZE_MAX); /* PEER_SLOTS_MAX has room for all other kinds together */
            wanted[at] = true;
            memset(&s->items[at], 0, sizeof(s->items[at]));
        }
        changed[at] = slot_take(s, at, m->name, m->peer) || changed[at];
    }
}

static bool seeds_have(const struct raft_seeds *seeds, const char *address)
{
    for (size_t i = 0; i < seeds->count; i++) {
        if (strcmp(seeds->addresses[i], address) == 0) {
            return true;
        }
    }
    return false;
}

/* The address with this hash; NULL: none. */
static const char *seeds_find(const struct raft_seeds *seeds, uint64_t hash)
{
    for (size_t i = 0; hash != 0 && i < seeds->count; i++) {
        if (address_hash(seeds->addresses[i]) == hash) {
            return seeds->addresses[i];
        }
    }
    return NULL;
}

static bool was_found_at(const struct peer_slot *slot, uint64_t hash)
{
    for (size_t i = 0; i < PEER_SLOT_FINDS; i++) {
        if (slot->found_at[i] == hash) {
            return true;
        }
    }
    return false;
}

static bool names_node(const char *address, const char *name, const char *peer)
{
    const char *port = strrchr(address, ':'), *own_port = strrchr(peer, ':');
    size_t size = strlen(name);
    bool named = strncasecmp(address, name, size) == 0 && (address[size] == '.' || address[size] == ':');
    return strcasecmp(address, peer) == 0 || (named && port != NULL && own_port != NULL && strcmp(port, own_port) == 0);
}

bool peer_slots_seeds_name_node(const struct raft_seeds *seeds, const char *name, const char *peer)
{
    for (size_t i = 0; i < seeds->count; i++) {
        if (names_node(seeds->addresses[i], name, peer)) {
            return true;
        }
    }
    return false;
}

static bool address_known(const struct peer_slots *s, const char *address)
{
    uint64_t hash = address_hash(address);
    for (size_t i = 0; i < s->count; i++) {
        const struct peer_slot *slot = &s->items[i];
        bool is_listed_second = slot->listed && strcmp(slot->second, address) == 0;
        if (slot->used && (strcmp(slot->address, address) == 0 || is_listed_second || was_found_at(slot, hash))) {
            return true;
        }
    }
    return names_node(address, s->own_name, s->own_address);
}

void peer_slots_seeds(struct peer_slots *s, const struct raft_seeds *seeds, bool changed[PEER_SLOTS_MAX])
{
    for (size_t i = 0; i < s->count; i++) {
        struct peer_slot *slot = &s->items[i];
        for (size_t k = 0; k < PEER_SLOT_FINDS; k++) {
            slot->found_at[k] = seeds_find(seeds, slot->found_at[k]) != NULL ? slot->found_at[k] : 0;
        }
        if (slot->used && slot->found && !seeds_have(seeds, slot->address)) {
            slot->found = false; /* if the slot has a name, the next configuration decides whether it stays */
            if (slot->name[0] == '\0') {
                memset(slot, 0, sizeof(*slot));
                changed[i] = true;
            }
        }
    }
    for (size_t i = 0; i < seeds->count; i++) {
        if (address_known(s, seeds->addresses[i])) {
            continue;
        }
        size_t at = place(s, NULL);
        if (at == SIZE_MAX) {
            return;
        }
        s->items[at] = (struct peer_slot){.used = true, .found = true};
        slot_set(&s->items[at], "", seeds->addresses[i], "");
        changed[at] = true;
    }
}

void peer_slots_join(struct peer_slots *s, const struct config *config, bool changed[PEER_SLOTS_MAX])
{
    for (size_t i = 0; i < s->count; i++) {
        struct peer_slot *slot = &s->items[i];
        if (slot->seed && slot->name[0] == '\0') {
            memset(slot, 0, sizeof(*slot));
            changed[i] = true;
        }
        slot->seed = false; /* if the slot has a name, the next configuration decides whether it stays */
    }
    for (size_t i = 0; i < config->join_count; i++) {
        size_t at = place(s, NULL);
        if (at != SIZE_MAX) {
            s->items[at] = (struct peer_slot){.used = true, .seed = true, .resting = true};
            slot_set(&s->items[at], "", config->join[i], "");
            changed[at] = true;
        }
    }
}

void peer_slots_drop_found(struct peer_slots *s, size_t at, const char *name)
{
    ASSERT(s->items[at].found);
    uint64_t hash = address_hash(s->items[at].address);
    memset(&s->items[at], 0, sizeof(s->items[at]));
    size_t own = peer_slots_find(s, name);
    for (size_t i = 0; own != SIZE_MAX && i < PEER_SLOT_FINDS && !was_found_at(&s->items[own], hash); i++) {
        if (s->items[own].found_at[i] == 0) {
            s->items[own].found_at[i] = hash;
        }
    }
}

static bool has_ip_address(const char *address)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    struct in_addr v4;
    return address_split(address, host, sizeof(host), &port) == OK &&
           (strchr(host, ':') != NULL || inet_pton(AF_INET, host, &v4) == 1);
}

const char *peer_slots_moved_to(const struct peer_slots *s, size_t at, const struct raft_seeds *dns)
{
    const struct peer_slot *slot = &s->items[at];
    if (slot->listed || !has_ip_address(slot->address) || seeds_have(dns, slot->address)) {
        return NULL;
    }
    const char *found = NULL;
    for (size_t i = 0; i < dns->count; i++) {
        const char *address = dns->addresses[i];
        bool has_answered = was_found_at(slot, address_hash(address));
        if (has_answered && found == NULL) {
            found = address;
        } else if (has_answered || names_node(address, slot->name, slot->address)) {
            return NULL; /* one of the two is a clone */
        }
    }
    return found;
}

bool peer_slots_set_second(struct peer_slots *s, size_t at, const char *address)
{
    struct peer_slot *slot = &s->items[at];
    ASSERT(!slot->listed);
    bool changes = strcmp(slot->second, address) != 0;
    text_copy(slot->second, sizeof(slot->second), address);
    return changes;
}

size_t peer_slots_add_stranger(struct peer_slots *s, const char *name, const char *address)
{
    if (address[0] == '\0' || strcmp(name, s->own_name) == 0) {
        return SIZE_MAX;
    }
    size_t at = place(s, NULL);
    if (at != SIZE_MAX) {
        s->items[at] = (struct peer_slot){.used = true, .stranger = true};
        slot_set(&s->items[at], name, address, "");
    }
    return at;
}

bool peer_slots_name_seed(struct peer_slots *s, size_t at, const char *name)
{
    struct peer_slot *slot = &s->items[at];
    ASSERT(slot->used);
    if (strcmp(slot->name, name) == 0) {
        return true;
    }
    if (peer_slots_find(s, name) != SIZE_MAX || strcmp(name, s->own_name) == 0) {
        return false;
    }
    text_copy(slot->name, sizeof(slot->name), name);
    return true;
}

void peer_slots_rest_twin(struct peer_slots *s, size_t at)
{
    struct peer_slot *seed = &s->items[at];
    ASSERT(seed->used);
    ASSERT(seed->name[0] == '\0');
    seed->resting = seed->twin = true;
}

void peer_slots_rest(struct peer_slots *s, bool wanted, bool afresh, bool changed[PEER_SLOTS_MAX])
{
    for (size_t i = 0; i < s->count; i++) {
        struct peer_slot *slot = &s->items[i];
        if (!slot->used || !slot->seed || slot->name[0] != '\0') {
            continue;
        }
        slot->twin = slot->twin && !afresh;
        bool dialled = wanted && !slot->twin;
        changed[i] = changed[i] || slot->resting == dialled;
        slot->resting = !dialled;
    }
}
