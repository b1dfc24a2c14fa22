/* SPDX-License-Identifier: Apache-2.0 */
/* test_bootstrap.c: when a node creates a cluster, joins one, or waits. Trap 45: one config file must never lead to two
 * clusters. */
#include "node/cluster/bootstrap.h"

#include "suite.h"

static void list_three(struct config *config, size_t own)
{
    memset(config, 0, sizeof(*config));
    config->member_count = 3;
    for (size_t i = 0; i < 3; i++) {
        (void)snprintf(config->members[i].name, sizeof(config->members[i].name), "n%zu", i + 1);
        (void)snprintf(config->members[i].peer, sizeof(config->members[i].peer), "h%zu:2380", i + 1);
        (void)snprintf(config->members[i].client, sizeof(config->members[i].client), "h%zu:2379", i + 1);
    }
    config->node_index = own;
    memcpy(config->node, config->members[own].name, sizeof(config->node));
}

static struct peer_hello hello_of(const struct config *config, size_t index, uint64_t id)
{
    struct peer_hello hello = {.member_id = id, .empty = true};
    memcpy(hello.name, config->members[index].name, sizeof(hello.name));
    hello.list_digest = config_members_digest(config);
    return hello;
}

struct fixture {
    struct config config;
    struct peer_hello own;
    struct heard_peer peers[2];
};

/* Node `own` of three. Both others are connected and empty. */
static struct fixture all_empty(size_t own)
{
    struct fixture f = {0};
    list_three(&f.config, own);
    f.own = hello_of(&f.config, own, 100 + own);
    size_t at = 0;
    for (size_t i = 0; i < 3; i++) {
        if (i != own) {
            f.peers[at].heard = true;
            f.peers[at++].hello = hello_of(&f.config, i, 100 + i);
        }
    }
    return f;
}

static struct bootstrap_decision decide(const struct fixture *f)
{
    return bootstrap_decide(&f->config, &f->own, f->peers, 2, false);
}

static void only_the_first_by_name_founds(void)
{
    struct fixture first = all_empty(0);
    struct fixture second = all_empty(1);
    struct fixture third = all_empty(2);
    CU_ASSERT_EQUAL(decide(&first).action, BOOTSTRAP_FOUND);
    CU_ASSERT_EQUAL(decide(&second).action, BOOTSTRAP_WAIT);
    CU_ASSERT_EQUAL(decide(&third).action, BOOTSTRAP_WAIT);
}

static void nobody_founds_before_all_have_answered(void)
{
    struct fixture f = all_empty(0);
    f.peers[1].heard = false;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_WAIT);
    CU_ASSERT_EQUAL(decide(&f).peer_index, 1);
    CU_ASSERT_EQUAL(decide(&f).heard_count, 1);
}

static void a_wiped_founder_joins_what_is_there(void)
{
    struct fixture f = all_empty(0);
    f.peers[0].hello.cluster_id = 77;
    f.peers[0].hello.empty = false;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_JOIN);
    CU_ASSERT_EQUAL(decide(&f).cluster_id, 77);
    f.peers[1].heard = false; /* one node is enough to know that a cluster exists */
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_JOIN);
}

static void different_lists_found_nothing(void)
{
    struct fixture f = all_empty(0);
    f.peers[1].hello.list_digest++;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_LISTS_DIFFER);
    CU_ASSERT_EQUAL(decide(&f).peer_index, 1);
}

static void two_clusters_are_not_chosen_between(void)
{
    struct fixture f = all_empty(0);
    f.peers[0].hello.cluster_id = 77;
    f.peers[1].hello.cluster_id = 78;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_TWO_CLUSTERS);
}

static void a_node_that_is_not_empty_holds_founding_back(void)
{
    struct fixture f = all_empty(0);
    f.peers[0].hello.empty = false;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_WAIT);
}

static void digest_ignores_the_order_of_the_list(void)
{
    struct config one;
    list_three(&one, 0);
    struct config other = one;
    struct config_member swapped = other.members[0];
    other.members[0] = other.members[2];
    other.members[2] = swapped;
    CU_ASSERT_EQUAL(config_members_digest(&one), config_members_digest(&other));
    other.members[1].name[1] = 'x';
    CU_ASSERT_NOT_EQUAL(config_members_digest(&one), config_members_digest(&other));
}

/* Otherwise the first leader would decide which of two lists of partitions counts. */
static void digest_has_the_partitions(void)
{
    struct config one;
    list_three(&one, 0);
    struct config other = one;
    struct partition_map maps[2] = {{.next_group = 1}, {.next_group = 1}};
    struct partition p = {.name = "a"};
    partition_map_add(&maps[0], &p);
    p.name[0] = 'b';
    partition_map_add(&maps[1], &p);
    one.partitions = &maps[0];
    CU_ASSERT_NOT_EQUAL(config_members_digest(&one), config_members_digest(&other));
    other.partitions = &maps[1];
    CU_ASSERT_NOT_EQUAL(config_members_digest(&one), config_members_digest(&other));
    other.partitions = &maps[0];
    CU_ASSERT_EQUAL(config_members_digest(&one), config_members_digest(&other));
    partition_map_free(&maps[0]);
    partition_map_free(&maps[1]);
}

static void the_configuration_binds_names_to_identities(void)
{
    struct fixture f = all_empty(1);
    struct configuration c;
    bootstrap_configuration(&f.config, &f.own, f.peers, ARRAY_COUNT(f.peers), 9, &c);
    CU_ASSERT_EQUAL(c.cluster_id, 9);
    CU_ASSERT_EQUAL(c.count, 3);
    for (size_t i = 0; i < 3; i++) {
        CU_ASSERT_EQUAL(c.members[i].id, 100 + i);
        CU_ASSERT_STRING_EQUAL(c.members[i].name, f.config.members[i].name);
        CU_ASSERT_TRUE(c.members[i].voter_incoming && c.members[i].voter_outgoing);
    }
}

static void a_single_member_founds_unless_called(void)
{
    struct config config;
    list_three(&config, 0);
    config.member_count = 1;
    struct peer_hello own = hello_of(&config, 0, 5);
    CU_ASSERT_EQUAL(bootstrap_decide(&config, &own, NULL, 0, false).action, BOOTSTRAP_WAIT);
    CU_ASSERT_EQUAL(bootstrap_decide(&config, &own, NULL, 0, true).action, BOOTSTRAP_FOUND);
}

/* Trap 45: with bootstrap = true a node creates a cluster alone, and only if no node knows of one. */
static void one_founds_alone(void)
{
    struct fixture f = all_empty(1);
    f.config.bootstrap = f.own.bootstrap = true;
    f.peers[0].hello.list_digest = 77; /* the others need not have the same list */
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_FOUND);
    struct configuration c;
    bootstrap_configuration(&f.config, &f.own, f.peers, ARRAY_COUNT(f.peers), 9, &c);
    CU_ASSERT_EQUAL(c.count, 1);
    CU_ASSERT_EQUAL(c.members[0].id, 101);
    CU_ASSERT_STRING_EQUAL(c.members[0].name, f.config.members[1].name);

    f.peers[1].heard = false; /* a listed member that has not answered may know of a cluster */
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_WAIT);
    f.peers[1].heard = true;
    f.peers[1].hello.cluster_id = 5; /* the disk of this node was emptied */
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_JOIN);
    f.peers[1].hello.cluster_id = 0;
    f.peers[1].hello.bootstrap = true;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_TWO_FOUNDERS);
    CU_ASSERT_EQUAL(decide(&f).peer_index, 1);
}

/* The other listed members leave it to that node, even the first by name. */
static void nobody_founds_beside_a_founder(void)
{
    struct fixture f = all_empty(0);
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_FOUND);
    f.peers[1].hello.bootstrap = true;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_WAIT);
    f.peers[1].hello.cluster_id = 5;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_JOIN);
}

/* A node that is listed alone waits until any member of a cluster would have called. Calls of other nodes count. */
static void a_lone_founder_listens_first(void)
{
    struct config config;
    struct heard_peer strangers[2] = {{.heard = false}, {.heard = true}};
    list_three(&config, 0);
    config.member_count = 1;
    config.bootstrap = true;
    struct peer_hello own = hello_of(&config, 0, 5);
    strangers[1].hello.member_id = 8;
    CU_ASSERT_EQUAL(bootstrap_decide(&config, &own, strangers, 2, false).action, BOOTSTRAP_WAIT);
    CU_ASSERT_EQUAL(bootstrap_decide(&config, &own, strangers, 2, true).action, BOOTSTRAP_FOUND);
    strangers[1].hello.cluster_id = 44;
    struct bootstrap_decision d = bootstrap_decide(&config, &own, strangers, 2, true);
    CU_ASSERT_EQUAL(d.action, BOOTSTRAP_JOIN);
    CU_ASSERT_EQUAL(d.cluster_id, 44);
}

static void a_joiner_never_founds(void)
{
    struct fixture f = all_empty(0);
    f.config.join_count = 1;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_WAIT);
    f.peers[0].hello.cluster_id = 3;
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_JOIN);
    f = all_empty(0);
    strcpy(f.config.discovery_srv, "_holdfast._tcp.example.org");
    CU_ASSERT_EQUAL(decide(&f).action, BOOTSTRAP_WAIT);
}

static void from_dns_all_that_it_names_must_have_the_same_answer(void)
{
    struct fixture f = all_empty(0);
    struct bootstrap_answer answer = {.count = 3};
    f.own.answer_digest = f.peers[0].hello.answer_digest = 7;
    f.peers[1].hello.answer_digest = 9;
    CU_ASSERT_EQUAL(bootstrap_decide_by_dns(&f.own, f.peers, 2, &answer).action, BOOTSTRAP_WAIT);
    f.peers[1].hello.answer_digest = 7;
    CU_ASSERT_EQUAL(bootstrap_decide_by_dns(&f.own, f.peers, 2, &answer).action, BOOTSTRAP_FOUND);
    answer.count = 4; /* one more machine, which may belong to a cluster */
    CU_ASSERT_EQUAL(bootstrap_decide_by_dns(&f.own, f.peers, 2, &answer).action, BOOTSTRAP_WAIT);
    answer.count = 3;
    strcpy(f.own.name, "n4");
    CU_ASSERT_EQUAL(bootstrap_decide_by_dns(&f.own, f.peers, 2, &answer).action, BOOTSTRAP_WAIT);
    f.peers[1].hello.list_digest++;
    CU_ASSERT_EQUAL(bootstrap_decide_by_dns(&f.own, f.peers, 2, &answer).action, BOOTSTRAP_LISTS_DIFFER);
}

/* Otherwise the members would look its name up too early, and DNS would cache the failure. */
static void a_node_with_a_hostname_waits_until_dns_has_it(void)
{
    static struct config c = {.node = "kv-3", .expect = 3, .discovery_srv = "_peer._tcp.kv", .host_given = true};
    static struct raft_seeds seeds = {.count = 1, .addresses = {"kv-0.kv:2380", "kv-3.kv:2380"}};
    c.members[0] = (struct config_member){.name = "kv-3", .peer = "kv-3.kv:2380"};
    CU_ASSERT_TRUE(bootstrap_awaits_own_name(&c, &seeds));
    seeds.count = 2;
    CU_ASSERT_FALSE(bootstrap_awaits_own_name(&c, &seeds));
    seeds.count = 1;
    c.expect = 0; /* DNS may then name only a few members */
    CU_ASSERT_FALSE(bootstrap_awaits_own_name(&c, &seeds));
    c.expect = 3;
    c.host_given = false; /* as in 0.4 */
    CU_ASSERT_FALSE(bootstrap_awaits_own_name(&c, &seeds));
}

SUITE("bootstrap", TEST(from_dns_all_that_it_names_must_have_the_same_answer), TEST(only_the_first_by_name_founds),
      TEST(nobody_founds_before_all_have_answered), TEST(a_wiped_founder_joins_what_is_there),
      TEST(different_lists_found_nothing), TEST(two_clusters_are_not_chosen_between),
      TEST(a_node_that_is_not_empty_holds_founding_back), TEST(digest_ignores_the_order_of_the_list),
      TEST(digest_has_the_partitions), TEST(the_configuration_binds_names_to_identities),
      TEST(a_single_member_founds_unless_called), TEST(one_founds_alone), TEST(nobody_founds_beside_a_founder),
      TEST(a_lone_founder_listens_first), TEST(a_joiner_never_founds),
      TEST(a_node_with_a_hostname_waits_until_dns_has_it))
