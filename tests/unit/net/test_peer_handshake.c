/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_peer_handshake.c: which nodes are accepted; that each refusal has its own code; and that its sentence names both
 * nodes and says what to do. Traps 42 (a node with a wiped disk is a new member) and 45 (two clusters from one
 * configuration). (src/net/peer_handshake.h)
 */
#include "net/peer_handshake.h"
#include "suite.h"

static struct peer_hello own, n2;
static struct configuration configuration;
static const char listed[2][MEMBER_NAME_MAX + 1] = {"n2", "n3"};
static struct handshake_facts facts;
static struct peer_greeting greeting;
static struct peer_refusal why;

/* n1 checks a greeting of n2 that is correct. Each test breaks one thing. */
static void set_up(void)
{
    own = (struct peer_hello){.cluster = "prod", .name = "n1", .member_id = 11, .cluster_id = 5};
    n2 = (struct peer_hello){.cluster = "prod", .name = "n2", .member_id = 22, .cluster_id = 5};
    configuration = (struct configuration){.cluster_id = 5, .count = 2};
    configuration.members[0].id = 11;
    strcpy(configuration.members[0].name, "n1");
    configuration.members[1].id = 22;
    strcpy(configuration.members[1].name, "n2");
    configuration.members[0].voter_incoming = configuration.members[0].voter_outgoing = true;
    configuration.members[1].voter_incoming = configuration.members[1].voter_outgoing = true;
    facts = (struct handshake_facts){.own = &own,
                                     .configuration = &configuration,
                                     .version_min = 1,
                                     .version_max = 2,
                                     .name_count = 2,
                                     .names = listed};
    greeting = (struct peer_greeting){.version_min = 1, .version_max = 1, .hello = n2, .target = "n1"};
    memset(&why, 0, sizeof(why));
}

static enum err check(uint16_t *version)
{
    uint16_t unused = 0;
    return peer_handshake_check(&facts, &greeting, version != NULL ? version : &unused, &why);
}

static void assert_refused(enum err error, const char *part)
{
    CU_ASSERT_EQUAL(check(NULL), error);
    CU_ASSERT_EQUAL(why.error, error);
    CU_ASSERT_PTR_NOT_NULL(strstr(why.sentence, part));
    CU_ASSERT_PTR_NOT_NULL(strchr(why.sentence, ';')); /* the problem; what to do */
    CU_ASSERT_PTR_NULL(strchr(why.sentence, '"'));     /* fits a quoted value of a log line */
    CU_ASSERT(strlen(why.sentence) < PEER_SENTENCE_MAX);
}

static void welcome(void)
{
    set_up();
    CU_ASSERT_EQUAL(check(NULL), OK);
    facts.expected = "n2"; /* the dialling side */
    CU_ASSERT_EQUAL(check(NULL), OK);
}

static void highest_common_version(void)
{
    uint16_t version = 0;
    set_up();
    greeting.version_min = 1;
    greeting.version_max = 9;
    CU_ASSERT_EQUAL(check(&version), OK);
    CU_ASSERT_EQUAL(version, 2);
    greeting.version_max = 1;
    CU_ASSERT_EQUAL(check(&version), OK);
    CU_ASSERT_EQUAL(version, 1);
}

static void no_common_version(void)
{
    set_up();
    greeting.version_min = 3;
    greeting.version_max = 4;
    assert_refused(ERR_VERSION, "node 'n2' speaks peer protocol versions 3 to 4, node 'n1' speaks 1 to 2; upgrade");
    set_up();
    facts.version_min = 2;
    assert_refused(ERR_VERSION, "versions 1 to 1");
}

static void other_cluster_name(void)
{
    set_up();
    strcpy(greeting.hello.cluster, "test");
    assert_refused(ERR_CLUSTER_MISMATCH, "configured for cluster 'test', node 'n1' for cluster "
                                         "'prod'; correct 'cluster'");
}

/* Two empty nodes may talk, and two nodes of one cluster. Nodes of different clusters may not (trap 45). */
static void other_cluster_id(void)
{
    set_up();
    greeting.hello.cluster_id = 6;
    assert_refused(ERR_CLUSTER_MISMATCH, "belongs to another cluster");
    greeting.hello.cluster_id = 0;
    CU_ASSERT_EQUAL(check(NULL), OK);
    greeting.hello.cluster_id = 6;
    own.cluster_id = 0;
    CU_ASSERT_EQUAL(check(NULL), OK);
}

static void wrong_target(void)
{
    set_up();
    strcpy(greeting.target, "n3");
    assert_refused(ERR_ADDRESS, "node 'n2' dialled 'n3' but reached 'n1'; correct the address of "
                                "'n3' in the members list of 'n2'");
}

/* The dialling side of the same mistake. */
static void wrong_answerer(void)
{
    set_up();
    facts.expected = "n3";
    assert_refused(ERR_ADDRESS, "node 'n1' dialled 'n3' but reached 'n2'; correct the address of "
                                "'n3' in the members list of 'n1'");
}

static void unknown_name(void)
{
    set_up();
    strcpy(greeting.hello.name, "n9");
    assert_refused(ERR_UNKNOWN_MEMBER, "node 'n9' is not in the members list of node 'n1'; add it");
}

/* A node wants to join through a node that has no cluster yet, as at every first start with a bootstrapped leader. That
 * is not an error. It is one if the node believes that it is in the list of members, and is not. */
static void joins_before_the_founding(void)
{
    set_up();
    strcpy(greeting.hello.name, "n9");
    own.cluster_id = greeting.hello.cluster_id = 0;
    greeting.target[0] = '\0';
    assert_refused(ERR_NO_CLUSTER, "node 'n9' wants to join the cluster of node 'n1', which does not exist yet");
    struct peer_refusal told = {.error = ERR_NO_CLUSTER};
    CU_ASSERT_EQUAL(peer_refusal_level(&told), LOG_DEBUG);
    strcpy(greeting.target, "n1");
    assert_refused(ERR_UNKNOWN_MEMBER, "node 'n9' is not in the members list of node 'n1'; add it");
    told.error = ERR_UNKNOWN_MEMBER;
    CU_ASSERT_EQUAL(peer_refusal_level(&told), LOG_WARNING);
    greeting.target[0] = '\0';
    own.cluster_id = 5; /* now it has a cluster, but this node accepts only expected names */
    assert_refused(ERR_UNKNOWN_MEMBER, "node 'n9' is not in the members list of node 'n1'; add it");
}

static void id_of_another_member(void)
{
    set_up();
    strcpy(greeting.hello.name, "n3");
    assert_refused(ERR_IDENTITY, "node 'n3' has the id of member 'n2'");
}

static void own_name_twice(void)
{
    set_up();
    strcpy(greeting.hello.name, "n1");
    assert_refused(ERR_UNKNOWN_MEMBER, "two nodes call themselves 'n1'; give each");
}

/* Trap 42: another node with a known name is refused while the member is connected, and also if it brings a log of
 * unknown origin. */
static void other_incarnation(void)
{
    set_up();
    greeting.hello.member_id = 23;
    greeting.hello.empty = true;
    greeting.hello.cluster_id = 0;
    facts.connected_id = 22;
    assert_refused(ERR_IDENTITY, "the name of node 'n2' (id 0000000000000017) is in use");
    facts.connected_id = 24; /* not the member's id either */
    CU_ASSERT_EQUAL(check(NULL), OK);
    facts.connected_id = 0;
    greeting.hello.empty = false;
    assert_refused(ERR_IDENTITY, "the cluster knows node 'n2' under another id");
    configuration.count = 0; /* nothing is known yet: bootstrap */
    CU_ASSERT_EQUAL(check(NULL), OK);
}

/* A member's disk was wiped. The empty node is accepted, and the leader decides whether it replaces the member. */
static void a_wiped_member_may_come(void)
{
    set_up();
    greeting.hello.member_id = 23;
    greeting.hello.empty = true;
    greeting.hello.cluster_id = 0;
    CU_ASSERT_EQUAL(check(NULL), OK);
    configuration.members[1].voter_incoming = configuration.members[1].voter_outgoing = false;
    CU_ASSERT_EQUAL(check(NULL), OK);
    greeting.hello.empty = false; /* it brings a log of its own */
    assert_refused(ERR_IDENTITY, "under another id");
}

/* Invariant 4: another empty disk of that name is a new member. */
static void only_the_admitted_disk_gets_the_declared_id(void)
{
    set_up();
    struct member *m = &configuration.members[configuration_find_name(&configuration, greeting.hello.name)];
    greeting.hello.empty = true;
    greeting.hello.member_id = m->joined_as = 23;
    assert_refused(ERR_IDENTITY, "was added with the id");
    CU_ASSERT_EQUAL(why.given_id, m->id);
    greeting.hello.member_id = 24;
    CU_ASSERT_EQUAL(check(NULL), OK);
}

/* While this node was away, another node replaced the member of that name. It is accepted, because its log has the
 * change. */
static void who_took_a_place_meanwhile_may_come(void)
{
    set_up();
    greeting.hello.member_id = 23;
    CU_ASSERT_EQUAL(check(NULL), OK);
    configuration.removed_count = 1; /* the removed member is the previous one */
    configuration.removed[0] = 23;
    assert_refused(ERR_OLDER_FILES, "a newer one has taken its place");
}

/* Trap 42: ids are never reused. */
static void removed_members_stay_out(void)
{
    set_up();
    configuration.count = 1;
    configuration.removed_count = 1;
    configuration.removed[0] = greeting.hello.member_id;
    assert_refused(ERR_REMOVED, "was removed from the cluster; empty its data");
}

/* An unknown name is accepted only if one of the two nodes joins the other. */
/* It could not read the log; so it must not even be spoken to, whether it is a member or wants to become one. */
static void a_version_that_is_too_old_stays_out(void)
{
    set_up();
    greeting.hello.is_too_old = true;
    assert_refused(ERR_VERSION, "node 'n2' runs holdfast 0.1, which is too old");
    greeting.hello.is_too_old = false;
    strcpy(greeting.hello.release, "0.5.0");
    greeting.hello.feature_level = configuration.feature_level = FEATURE_LEVEL_0_4;
    CU_ASSERT_EQUAL(check(NULL), OK);
    configuration.feature_level = FEATURE_LEVEL_0_6;
    assert_refused(ERR_VERSION, "install holdfast 0.6 or later on node 'n2'");
    facts.expected = "n2"; /* the dialling side */
    assert_refused(ERR_VERSION, "node 'n2' runs holdfast 0.5.0, but");
    greeting.hello.feature_level = FEATURE_LEVEL_0_6 + 1;
    CU_ASSERT_EQUAL(check(NULL), OK);
}

static void strangers_join(void)
{
    const struct {
        uint64_t own, other;
        enum err error;
    } cases[] = {{9, 0, OK}, {0, 9, OK}, {9, 9, OK}, {0, 0, ERR_UNKNOWN_MEMBER}, {9, 8, ERR_CLUSTER_MISMATCH}};
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        set_up();
        facts.accepts_joining = true;
        strcpy(greeting.hello.name, "n9");
        greeting.hello.member_id = 99;
        own.cluster_id = cases[i].own;
        greeting.hello.cluster_id = cases[i].other;
        CU_ASSERT_EQUAL(check(NULL), cases[i].error);
    }
    set_up();
    greeting.target[0] = '\0'; /* it dialled an address to join through */
    CU_ASSERT_EQUAL(check(NULL), OK);
    facts.expected = "";
    CU_ASSERT_EQUAL(check(NULL), OK);
}

/* The longest names and numbers are cut and never overrun the buffer. */
static void sentence_is_bounded(void)
{
    set_up();
    memset(own.name, 'a', MEMBER_NAME_MAX);
    memset(greeting.hello.name, 'b', MEMBER_NAME_MAX);
    memset(greeting.target, 'c', MEMBER_NAME_MAX);
    CU_ASSERT_EQUAL(check(NULL), ERR_ADDRESS);
    CU_ASSERT(strlen(why.sentence) <= PEER_SENTENCE_MAX);
}

/* ---- what is known of a peer -------------------------------------------------------------------- */

static struct peer_hello known;
static bool news;

static enum err note(uint64_t member_id, uint64_t boot_number, uint64_t boot_id)
{
    n2.member_id = member_id;
    n2.boot_number = boot_number;
    n2.boot_id = boot_id;
    return peer_handshake_note(&known, &n2, &news, &why);
}

static void newer_boot_is_news(void)
{
    set_up();
    memset(&known, 0, sizeof(known));
    CU_ASSERT_EQUAL(note(22, 5, 500), OK);
    CU_ASSERT_TRUE(news);
    CU_ASSERT_EQUAL(note(22, 5, 500), OK);
    CU_ASSERT_FALSE(news);
    CU_ASSERT_EQUAL(note(22, 6, 600), OK);
    CU_ASSERT_TRUE(news);
    CU_ASSERT_EQUAL(known.boot_id, 600);
}

/* Messages of an earlier start are dropped. A connection from one is refused. */
static void older_boot_is_refused(void)
{
    set_up();
    memset(&known, 0, sizeof(known));
    CU_ASSERT_EQUAL(note(22, 6, 600), OK);
    CU_ASSERT_EQUAL(note(22, 5, 500), ERR_OLDER_FILES);
    CU_ASSERT_PTR_NOT_NULL(
        strstr(why.sentence, "came with start 5 after start 6 was seen: its data directory was put back"));
    CU_ASSERT_EQUAL(known.boot_number, 6);
    CU_ASSERT_EQUAL(note(23, 1, 100), OK); /* another node starts counting at 1 */
}

/* The same in a process that has not seen the newer start itself, but remembers it. */
static void remembered_starts_count(void)
{
    set_up();
    const struct member_starts starts = {.items = {{23, 99, 1}, {22, 6, 600}}};
    facts.starts = &starts;
    greeting.hello.boot_number = 7;
    greeting.hello.boot_id = 700;
    CU_ASSERT_EQUAL(check(NULL), OK);
    greeting.hello.boot_number = 6;
    assert_refused(ERR_OLDER_FILES, "came with start 6 for the second time");
    greeting.hello.boot_id = 600;
    CU_ASSERT_EQUAL(check(NULL), OK); /* the same start: this node has restarted, the other has not */
    greeting.hello.boot_number = 5;
    assert_refused(ERR_OLDER_FILES, "came with start 5 after start 6 was seen");
    assert_refused(ERR_OLDER_FILES, "older copy; it returns as a new member");
}

static void copied_data_directory_is_refused(void)
{
    set_up();
    memset(&known, 0, sizeof(known));
    CU_ASSERT_EQUAL(note(22, 6, 600), OK);
    CU_ASSERT_EQUAL(note(22, 6, 601), ERR_OLDER_FILES);
    CU_ASSERT_PTR_NOT_NULL(strstr(why.sentence, "came with start 6 for the second time"));
    CU_ASSERT_EQUAL(known.boot_id, 600);
}

/* The two directions may overtake each other: an older answer does not revoke anything. */
static void knowledge_only_grows(void)
{
    set_up();
    memset(&known, 0, sizeof(known));
    n2.empty = true;
    n2.cluster_id = 0;
    CU_ASSERT_EQUAL(note(22, 6, 600), OK);
    CU_ASSERT_TRUE(known.empty);
    n2.empty = false;
    n2.cluster_id = 5;
    CU_ASSERT_EQUAL(note(22, 6, 600), OK);
    CU_ASSERT_TRUE(news);
    n2.empty = true;
    n2.cluster_id = 0;
    CU_ASSERT_EQUAL(note(22, 6, 600), OK);
    CU_ASSERT_FALSE(news);
    CU_ASSERT_FALSE(known.empty);
    CU_ASSERT_EQUAL(known.cluster_id, 5);
    /* but after a new start the node may be empty again, and the change is reported */
    CU_ASSERT_EQUAL(note(22, 7, 700), OK);
    CU_ASSERT_TRUE(known.empty);
}

/* A node that has found its archive empty no longer keeps the others from creating a cluster. */
static void a_lifted_bar_is_not_revoked(void)
{
    set_up();
    memset(&known, 0, sizeof(known));
    for (int i = 0; i < 3; i++) { /* the third answer is the first one, which was overtaken */
        n2.bootstrap = i != 1;
        n2.answer_number = i == 1;
        CU_ASSERT_EQUAL(note(22, 6, 600), OK);
        CU_ASSERT_EQUAL(news, i < 2);
        CU_ASSERT_EQUAL(known.bootstrap, i == 0);
    }
}

SUITE("peer handshake", TEST(a_lifted_bar_is_not_revoked), TEST(welcome), TEST(a_version_that_is_too_old_stays_out),
      TEST(highest_common_version), TEST(no_common_version), TEST(other_cluster_name), TEST(other_cluster_id),
      TEST(wrong_target), TEST(wrong_answerer), TEST(unknown_name), TEST(joins_before_the_founding),
      TEST(id_of_another_member), TEST(own_name_twice), TEST(other_incarnation),
      TEST(only_the_admitted_disk_gets_the_declared_id), TEST(who_took_a_place_meanwhile_may_come),
      TEST(sentence_is_bounded), TEST(a_wiped_member_may_come), TEST(removed_members_stay_out), TEST(strangers_join),
      TEST(newer_boot_is_news), TEST(older_boot_is_refused), TEST(remembered_starts_count),
      TEST(copied_data_directory_is_refused), TEST(knowledge_only_grows))
