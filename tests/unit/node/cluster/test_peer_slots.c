/* SPDX-License-Identifier: Apache-2.0 */
/* test_peer_slots.c: which peer actor talks to which node as members come and go. Listed nodes and seeds keep their
 * slots, a name keeps its slot, slots of former members and of strangers are used again, and the largest cluster fits.
 */
#include "suite.h"

#include "node/cluster/peer_slots.h"

static void config_make(struct config *c, size_t listed, size_t seeds)
{
    memset(c, 0, sizeof(*c));
    c->member_count = listed;
    for (size_t i = 0; i < listed; i++) {
        (void)snprintf(c->members[i].name, sizeof(c->members[i].name), "n%zu", i + 1);
        (void)snprintf(c->members[i].peer, sizeof(c->members[i].peer), "config%zu:1", i + 1);
    }
    (void)snprintf(c->node, sizeof(c->node), "n1");
    c->join_count = seeds;
    for (size_t i = 0; i < seeds; i++) {
        (void)snprintf(c->join[i], sizeof(c->join[i]), "seed%zu:1", i + 1);
    }
}

/* Members n<first> .. n<last>. */
static void members_make(struct configuration *c, size_t first, size_t last)
{
    memset(c, 0, sizeof(*c));
    for (size_t i = first; i <= last; i++) {
        struct member *m = &c->members[c->count++];
        m->id = i;
        (void)snprintf(m->name, sizeof(m->name), "n%zu", i);
        (void)snprintf(m->peer, sizeof(m->peer), "host%zu:1", i);
    }
}

static void check(const struct peer_slots *s)
{
    for (size_t i = 0; i < s->count; i++) {
        for (size_t k = 0; k < i && s->items[i].used && s->items[i].name[0] != '\0'; k++) {
            CU_ASSERT_FALSE(s->items[k].used && strcmp(s->items[k].name, s->items[i].name) == 0);
        }
        CU_ASSERT_FALSE(s->items[i].used && strcmp(s->items[i].name, s->own_name) == 0);
    }
}

static void listed_nodes_keep_their_places(void)
{
    struct config config;
    struct configuration c;
    struct peer_slots s;
    bool changed[PEER_SLOTS_MAX] = {false};
    config_make(&config, 3, 0);
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n2"), 0);
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n3"), 1);
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n1"), SIZE_MAX);
    CU_ASSERT_EQUAL(peer_slots_find(&s, ""), SIZE_MAX);
    members_make(&c, 1, 4);
    peer_slots_update(&s, &c, changed);
    CU_ASSERT_TRUE(changed[0] && changed[1] && changed[2] && !changed[3]);
    CU_ASSERT_STRING_EQUAL(s.items[0].address, "host2:1");  /* the address in the log */
    CU_ASSERT_STRING_EQUAL(s.items[0].second, "config2:1"); /* then that of the config file */
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n4"), 2);
    CU_ASSERT_STRING_EQUAL(s.items[2].second, "");
    memset(changed, 0, sizeof(changed));
    peer_slots_update(&s, &c, changed);
    for (size_t i = 0; i < PEER_SLOTS_MAX; i++) {
        CU_ASSERT_FALSE(changed[i]);
    }
    members_make(&c, 1, 1); /* a former member stays if the config file lists it, otherwise its slot is freed */
    peer_slots_update(&s, &c, changed);
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n2"), 0);
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n4"), SIZE_MAX);
    CU_ASSERT_TRUE(changed[2]);
    check(&s);
}

static void seeds_get_names(void)
{
    struct config config;
    struct configuration c;
    struct peer_slots s;
    bool changed[PEER_SLOTS_MAX] = {false};
    config_make(&config, 1, 2);
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    CU_ASSERT_TRUE(s.items[0].seed && s.items[1].seed);
    CU_ASSERT_TRUE(peer_slots_name_seed(&s, 0, "n5"));
    CU_ASSERT_FALSE(peer_slots_name_seed(&s, 1, "n5")); /* both addresses lead to the same node */
    CU_ASSERT_FALSE(peer_slots_name_seed(&s, 1, "n1")); /* or to this node */
    members_make(&c, 4, 6);
    peer_slots_update(&s, &c, changed);
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n5"), 0);
    CU_ASSERT_STRING_EQUAL(s.items[0].address, "host5:1");
    CU_ASSERT_STRING_EQUAL(s.items[0].second, ""); /* a seed may lead to a clone */
    check(&s);
}

/* A seed is called while it is needed. If it led to a node that has a slot of its own, the two slots would disconnect
 * each other. So the seed is no longer called. */
static void seeds_rest(void)
{
    struct config config;
    struct configuration c;
    struct peer_slots s;
    bool changed[PEER_SLOTS_MAX] = {false};
    config_make(&config, 1, 3);
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    peer_slots_rest(&s, true, false, changed);
    CU_ASSERT_FALSE(changed[0] || changed[1] || changed[2]); /* unchanged */
    CU_ASSERT_TRUE(peer_slots_name_seed(&s, 0, "n5"));
    peer_slots_rest_twin(&s, 1);
    peer_slots_rest_twin(&s, 2);
    CU_ASSERT_STRING_EQUAL(s.items[0].second, "");
    CU_ASSERT_TRUE(s.items[1].resting && s.items[2].resting);
    peer_slots_rest(&s, true, false, changed);
    CU_ASSERT_TRUE(s.items[1].resting && s.items[2].resting && !s.items[0].resting);
    peer_slots_rest(&s, true, true, changed);
    CU_ASSERT_FALSE(s.items[1].resting || s.items[2].resting);
    CU_ASSERT_TRUE(changed[1] && changed[2] && !changed[0]);

    memset(changed, 0, sizeof(changed));
    peer_slots_rest(&s, false, false, changed);
    CU_ASSERT_TRUE(changed[1] && changed[2] && !changed[0]); /* a slot with a name belongs to a node */
    members_make(&c, 1, 5);
    peer_slots_update(&s, &c, changed);
    CU_ASSERT_TRUE(s.items[1].resting && !s.items[0].resting);
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n5"), 0);
    check(&s);
}

static void strangers_make_room(void)
{
    struct config config;
    struct configuration c;
    struct peer_slots s;
    bool changed[PEER_SLOTS_MAX] = {false};
    char name[16];
    config_make(&config, 1, CONFIG_JOIN_MAX);
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    CU_ASSERT_EQUAL(peer_slots_add_stranger(&s, "n1", "host:1"), SIZE_MAX);
    CU_ASSERT_EQUAL(peer_slots_add_stranger(&s, "n9", ""), SIZE_MAX);
    size_t added = 0;
    do {
        (void)snprintf(name, sizeof(name), "s%zu", added);
    } while (peer_slots_add_stranger(&s, name, "host:1") != SIZE_MAX && ++added < 1000);
    CU_ASSERT_EQUAL(added, PEER_SLOTS_MAX - CONFIG_JOIN_MAX);
    members_make(&c, 1, MEMBERS_MAX); /* the largest cluster */
    peer_slots_update(&s, &c, changed);
    for (size_t i = 2; i <= MEMBERS_MAX; i++) {
        (void)snprintf(name, sizeof(name), "n%zu", i);
        CU_ASSERT_NOT_EQUAL(peer_slots_find(&s, name), SIZE_MAX);
    }
    check(&s);
    /* a stranger that becomes a member keeps its slot, and is no stranger any more */
    config_make(&config, 1, 0);
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    size_t at = peer_slots_add_stranger(&s, "n3", "host3:1");
    members_make(&c, 1, 3);
    peer_slots_update(&s, &c, changed);
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n3"), at);
    CU_ASSERT_FALSE(s.items[at].stranger);
    CU_ASSERT_TRUE(s.items[peer_slots_add_stranger(&s, "n4", "host4:1")].stranger);
}

static void seeds_make(struct raft_seeds *seeds, size_t first, size_t last)
{
    memset(seeds, 0, sizeof(*seeds));
    for (size_t i = first; i <= last; i++) {
        (void)snprintf(seeds->addresses[seeds->count++], sizeof(seeds->addresses[0]), "host%zu:1", i);
    }
}

static size_t slots_used(const struct peer_slots *s)
{
    size_t count = 0;
    for (size_t i = 0; i < s->count; i++) {
        count += s->items[i].used;
    }
    return count;
}

/* Targets of SRV records are seeds. They come and go with the records, unless they have become members. */
static void targets_come_and_go(void)
{
    struct config config;
    struct configuration c;
    struct peer_slots s;
    struct raft_seeds seeds;
    bool changed[PEER_SLOTS_MAX] = {false};
    config_make(&config, 1, 0);
    (void)snprintf(config.members[0].peer, sizeof(config.members[0].peer), "host1:1");
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    seeds_make(&seeds, 1, 4); /* host1 is this node */
    peer_slots_seeds(&s, &seeds, changed);
    CU_ASSERT_EQUAL(slots_used(&s), 3);
    CU_ASSERT_TRUE(changed[0] && changed[1] && changed[2]);
    memset(changed, 0, sizeof(changed));
    peer_slots_seeds(&s, &seeds, changed); /* the same records again */
    for (size_t i = 0; i < PEER_SLOTS_MAX; i++) {
        CU_ASSERT_FALSE(changed[i]);
    }
    CU_ASSERT_TRUE(peer_slots_name_seed(&s, 0, "n2"));
    CU_ASSERT_FALSE(peer_slots_name_seed(&s, 1, "n2"));
    peer_slots_drop_found(&s, 1, "n2"); /* host3 turned out to be n2, too */
    CU_ASSERT_STRING_EQUAL(s.items[0].second, "");
    seeds_make(&seeds, 5, 5);
    peer_slots_seeds(&s, &seeds, changed);
    CU_ASSERT_EQUAL(slots_used(&s), 2); /* n2, which has a name, and host5; host4 is gone */
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n2"), 0);
    members_make(&c, 1, 2);
    peer_slots_update(&s, &c, changed);
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n2"), 0);
    members_make(&c, 1, 1);
    peer_slots_update(&s, &c, changed); /* n2 is neither a member nor a target any more */
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n2"), SIZE_MAX);
    CU_ASSERT_EQUAL(slots_used(&s), 1);
    check(&s);
}

/* Seeds of both kinds leave room for all members. */
static void targets_are_bounded(void)
{
    struct config config;
    struct configuration c;
    struct peer_slots s;
    struct raft_seeds seeds;
    bool changed[PEER_SLOTS_MAX] = {false};
    config_make(&config, 1, 3);
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    seeds_make(&seeds, 101, 100 + SEEDS_MAX);
    peer_slots_seeds(&s, &seeds, changed);
    CU_ASSERT_EQUAL(slots_used(&s), 3 + SEEDS_MAX);
    members_make(&c, 1, MEMBERS_MAX);
    peer_slots_update(&s, &c, changed);
    for (size_t i = 2; i <= MEMBERS_MAX; i++) {
        char name[8];
        (void)snprintf(name, sizeof(name), "n%zu", i);
        CU_ASSERT_NOT_EQUAL(peer_slots_find(&s, name), SIZE_MAX);
    }
    check(&s);
}

/* There is a slot for each of these: as many listed nodes as a config file can have, the largest cluster with none of
 * them, and every address to join by. */
static void nothing_that_is_allowed_is_too_much(void)
{
    struct config config;
    struct configuration c;
    struct peer_slots s;
    bool changed[PEER_SLOTS_MAX] = {false};
    char name[16];
    config_make(&config, MEMBERS_MAX, CONFIG_JOIN_MAX);
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    members_make(&c, 101, 100 + MEMBERS_MAX);
    peer_slots_update(&s, &c, changed);
    for (size_t i = 101; i <= 100 + MEMBERS_MAX; i++) {
        (void)snprintf(name, sizeof(name), "n%zu", i);
        CU_ASSERT_NOT_EQUAL(peer_slots_find(&s, name), SIZE_MAX);
    }
    CU_ASSERT_EQUAL(peer_slots_find(&s, "n2"), 0);
    check(&s);
}

static void a_reload_replaces_the_seeds_but_not_a_node_that_has_answered(void)
{
    static struct config config;
    static struct peer_slots s;
    bool changed[PEER_SLOTS_MAX] = {false};
    config_make(&config, 1, 2);
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    CU_ASSERT_TRUE(peer_slots_name_seed(&s, 0, "n2"));
    config_make(&config, 1, 1);
    (void)snprintf(config.join[0], sizeof(config.join[0]), "other:1");
    peer_slots_join(&s, &config, changed);
    CU_ASSERT_TRUE(peer_slots_find(&s, "n2") == 0 && !s.items[0].seed && !changed[0]);
    CU_ASSERT_TRUE(s.items[1].seed && s.items[1].resting && changed[1] && !s.items[2].used);
    CU_ASSERT_STRING_EQUAL(s.items[1].address, "other:1");
    check(&s);
}

/* The listed address serves an operator who has edited the file, but not the machine that a member has left. */
static void a_listed_address_is_outdated_once_the_member_has_left_it(void)
{
    static struct config config;
    static struct configuration c;
    static struct peer_slots s;
    bool changed[PEER_SLOTS_MAX] = {false};
    config_make(&config, 3, 0);
    members_make(&c, 1, 3);
    (void)snprintf(c.members[1].peer, sizeof(c.members[1].peer), "config2:1");
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    peer_slots_update(&s, &c, changed);
    members_make(&c, 1, 3);
    peer_slots_update(&s, &c, changed);
    CU_ASSERT_STRING_EQUAL(s.items[0].second, "");
    const struct outdated_addresses stored = s.outdated;
    for (int is_edited = 0; is_edited < 2; is_edited++) { /* the node restarts */
        (void)snprintf(config.members[2].peer, sizeof(config.members[2].peer), is_edited ? "new3:1" : "config3:1");
        peer_slots_init(&s, &config, PEER_SLOTS_MAX);
        peer_slots_recall(&s, &stored);
        peer_slots_update(&s, &c, changed);
        CU_ASSERT_STRING_EQUAL(s.items[0].second, is_edited ? "config2:1" : "");
        CU_ASSERT_STRING_EQUAL(s.items[1].second, config.members[2].peer);
    }
}

/* Member n2 has the address `stored`. DNS names the two addresses, and n2 answers at the first `answering` of them. */
static bool has_moved(const char *stored, const char *first, const char *second, size_t answering)
{
    static struct config config;
    static struct configuration c;
    static struct peer_slots s;
    static struct raft_seeds dns = {.count = 2};
    bool changed[PEER_SLOTS_MAX] = {false};
    config_make(&config, 1, 0);
    members_make(&c, 1, 2);
    (void)snprintf(c.members[1].peer, sizeof(c.members[1].peer), "%s", stored);
    (void)snprintf(dns.addresses[0], sizeof(dns.addresses[0]), "%s", first);
    (void)snprintf(dns.addresses[1], sizeof(dns.addresses[1]), "%s", second);
    peer_slots_init(&s, &config, PEER_SLOTS_MAX);
    peer_slots_update(&s, &c, changed);
    peer_slots_seeds(&s, &dns, changed);
    for (size_t i = 1; i <= answering; i++) {
        peer_slots_drop_found(&s, i, "n2");
    }
    return peer_slots_moved_to(&s, 0, &dns) == dns.addresses[0];
}

static void dns_moves_a_member_only_if_it_replaces_its_address(void)
{
    CU_ASSERT_TRUE(has_moved("10.0.0.2:1", "10.0.0.7:1", "10.0.0.8:1", 1));
    CU_ASSERT_TRUE(has_moved("10.0.0.2:1", "n2.example:1", "n3.example:1", 1));
    CU_ASSERT_FALSE(has_moved("10.0.0.2:1", "10.0.0.7:1", "10.0.0.8:1", 0));
    CU_ASSERT_FALSE(has_moved("10.0.0.2:1", "10.0.0.7:1", "10.0.0.8:1", 2));     /* two copies */
    CU_ASSERT_FALSE(has_moved("10.0.0.2:1", "10.0.0.7:1", "10.0.0.2:1", 1));     /* the original is still in DNS */
    CU_ASSERT_FALSE(has_moved("10.0.0.2:1", "n9.example:1", "n2.example:1", 1)); /* also by its name */
    CU_ASSERT_FALSE(has_moved("host2:1", "10.0.0.7:1", "10.0.0.8:1", 1));        /* its own hostname decides */
}

SUITE("node: peer slots", TEST(a_listed_address_is_outdated_once_the_member_has_left_it),
      TEST(dns_moves_a_member_only_if_it_replaces_its_address),
      TEST(a_reload_replaces_the_seeds_but_not_a_node_that_has_answered), TEST(nothing_that_is_allowed_is_too_much),
      TEST(listed_nodes_keep_their_places), TEST(seeds_get_names), TEST(seeds_rest), TEST(strangers_make_room),
      TEST(targets_come_and_go), TEST(targets_are_bounded))
