/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A node that lost raft.db is still the member that kv.db names, if raft.mark has its votes or if there is no other
 * member. Otherwise it becomes a new member. The newest starts of this node and of other members are recorded, so that
 * older files are recognised (docs/decisions/0057).
 */
#include "store/log/raft_mark.h"
#include "../store_test.h"

#include <stdio.h>

#define VOTE 7

/* The cluster as in kv.db. This node is n1, with the id that raft.db had. */
static void table_of(struct kv_meta *kv, uint64_t own_id, size_t members)
{
    memset(kv, 0, sizeof(*kv));
    kv->applied_index = 8;
    kv->applied_term = 3;
    kv->revision = 5;
    struct configuration *c = &kv->configuration;
    c->cluster_id = 99;
    for (size_t i = 0; i < members; i++) {
        struct member *m = &c->members[c->count++];
        m->id = i == 0 ? own_id : 1000 + i;
        (void)snprintf(m->name, sizeof(m->name), "n%zu", i + 1);
        m->voter_incoming = m->voter_outgoing = true;
    }
}

/* A log of ten entries; the node has voted in term 5. Returns its id. */
static uint64_t make_log(const char *folder)
{
    const struct kv_meta none = {.revision = 1};
    struct node_identity identity = {0};
    struct log_recovered found;
    struct log_db *db = test_log_open(folder);
    CU_ASSERT_PTR_NOT_NULL_FATAL(db);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 0, &none, &found), OK);
    log_recovered_free(&found);
    CU_ASSERT_EQUAL(log_db_begin(db), OK);
    CU_ASSERT_EQUAL(log_db_set_cluster_id(db, 99), OK);
    CU_ASSERT_EQUAL(log_db_commit(db), OK);
    CU_ASSERT_EQUAL(test_persist(db, 1, 3, 0, 0, test_entries(1, 10, 3, 50)), OK);
    CU_ASSERT_EQUAL(test_persist(db, 2, 5, VOTE, 0, NULL), OK);
    log_db_identity(db, &identity);
    log_db_close(&db);
    return identity.member_id;
}

static void lose(const char *folder, const char *name)
{
    char path[TEST_PATH_MAX + 32];
    (void)snprintf(path, sizeof(path), "%s/%s", folder, name);
    CU_ASSERT_EQUAL(unlink(path), 0);
}

static struct node_identity recovered(const char *folder, const struct kv_meta *kv, struct log_recovered *found)
{
    struct node_identity identity = {0};
    struct log_db *db = test_log_open(folder);
    CU_ASSERT_PTR_NOT_NULL_FATAL(db);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 0, kv, found), OK);
    log_db_identity(db, &identity);
    log_recovered_free(found);
    log_db_close(&db);
    return identity;
}

/* Trap 1: the mark has the vote, so the node keeps its identity. It does not vote until it has caught up. */
static void with_the_mark_it_is_the_same_member(void)
{
    char folder[TEST_PATH_MAX];
    struct kv_meta kv;
    struct log_recovered found;
    test_folder_make(folder);
    uint64_t id = make_log(folder);
    table_of(&kv, id, 3);
    lose(folder, "raft.db");
    struct node_identity now = recovered(folder, &kv, &found);
    CU_ASSERT_EQUAL(now.member_id, id);
    CU_ASSERT_EQUAL(now.cluster_id, 99);
    CU_ASSERT_EQUAL(now.boot_number, 2); /* other members have seen start 1 */
    now = recovered(folder, &kv, &found);
    CU_ASSERT_EQUAL(now.member_id, id);
    CU_ASSERT_EQUAL(now.boot_number, 3);
    test_folder_remove(folder);
}

/* The new raft.db begins at start 1, but raft.mark has the real number of starts. */
static void with_the_mark_its_starts_go_on(void)
{
    char folder[TEST_PATH_MAX];
    struct kv_meta kv;
    struct log_recovered found;
    uint64_t starts = 0;
    test_folder_make(folder);
    table_of(&kv, make_log(folder), 3);
    for (int i = 0; i < 5; i++) { /* more starts than persists */
        starts = recovered(folder, &kv, &found).boot_number;
    }
    CU_ASSERT_EQUAL(starts, 6);
    lose(folder, "raft.db");
    struct log_db *db = test_log_open(folder); /* the process ends before it has read kv.db */
    CU_ASSERT_PTR_NOT_NULL_FATAL(db);
    log_db_close(&db);
    CU_ASSERT_TRUE(recovered(folder, &kv, &found).boot_number > starts);
    test_folder_remove(folder);
}

/* Other nodes see the starts of a node before it has a cluster. If it later gets an older raft.db back, only raft.mark
 * has their number. With a smaller one the others would take the node for an older copy of itself. */
static void starts_without_a_cluster_are_kept(void)
{
    char folder[TEST_PATH_MAX];
    char path[TEST_PATH_MAX + 32];
    const struct kv_meta none = {.revision = 1};
    struct log_recovered found;
    struct node_identity identity = {0};
    struct raft_mark *mark = NULL;
    struct raft_mark_start start = {0};
    test_folder_make(folder);
    for (int i = 0; i < 3; i++) {
        identity = recovered(folder, &none, &found);
    }
    (void)snprintf(path, sizeof(path), "%s/raft.mark", folder);
    CU_ASSERT_EQUAL_FATAL(raft_mark_open(path, true, &mark), OK);
    CU_ASSERT_EQUAL(raft_mark_read_start(mark, &start), OK);
    raft_mark_close(&mark);
    CU_ASSERT_EQUAL(start.member_id, identity.member_id);
    CU_ASSERT_EQUAL(start.boot_number, 3);
    test_folder_remove(folder);
}

static void term_and_vote_are_kept(void)
{
    char folder[TEST_PATH_MAX];
    struct kv_meta kv;
    struct log_recovered found;
    test_folder_make(folder);
    table_of(&kv, make_log(folder), 3);
    lose(folder, "raft.db");
    struct log_db *db = test_log_open(folder);
    CU_ASSERT_PTR_NOT_NULL_FATAL(db);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 0, &kv, &found), OK);
    CU_ASSERT_TRUE(found.damaged);
    CU_ASSERT_TRUE(found.may_not_vote);
    CU_ASSERT_TRUE(found.lost_entries); /* 9 and 10 were acknowledged */
    CU_ASSERT_EQUAL(found.current_term, 5);
    CU_ASSERT_EQUAL(found.voted_for, VOTE);
    CU_ASSERT_EQUAL(found.trimmed_index, 8);
    CU_ASSERT_EQUAL(found.last_log_index, 8);
    log_recovered_free(&found);
    log_db_close(&db);
    test_folder_remove(folder);
}

/* Trap 42: the vote is lost. */
static void without_the_mark_it_is_another_member(void)
{
    char folder[TEST_PATH_MAX];
    struct kv_meta kv;
    struct log_recovered found;
    test_folder_make(folder);
    uint64_t id = make_log(folder) + 1; /* the test always uses the same randomness */
    table_of(&kv, id, 3);
    lose(folder, "raft.db");
    lose(folder, "raft.mark");
    struct node_identity now = recovered(folder, &kv, &found);
    CU_ASSERT_NOT_EQUAL(now.member_id, id);
    CU_ASSERT_EQUAL(now.cluster_id, 99);
    uint64_t again = recovered(folder, &kv, &found).member_id;
    CU_ASSERT_EQUAL(again, now.member_id);
    test_folder_remove(folder);
}

/* Without raft.db, holdfast 0.1 made a new one with the end of the table's log but without its term, and then failed at
 * each start. It wrote to raft.mark, too. */
static void what_an_older_version_made_of_it(void)
{
    for (size_t members = 1; members <= 3; members += 2) {
        char folder[TEST_PATH_MAX];
        char path[TEST_PATH_MAX + 32];
        char said[64];
        struct problem problem = {""};
        struct kv_meta kv;
        struct log_recovered found;
        test_folder_make(folder);
        uint64_t id = make_log(folder);
        table_of(&kv, id, members);
        lose(folder, "raft.db");
        struct log_db *db = NULL;
        CU_ASSERT_EQUAL_FATAL(log_db_open(folder, "demo", "n1", 4711, &db, &problem), OK);
        log_db_close(&db);
        (void)snprintf(path, sizeof(path), "%s/raft.db", folder);
        CU_ASSERT_TRUE(test_sqlite3("", path, "INSERT INTO hard_state VALUES(0, 0, 0, 1, 1, 8, 3, 8, 3, 0, 0)", said,
                                    sizeof(said)));

        db = test_log_open(folder);
        CU_ASSERT_PTR_NOT_NULL_FATAL(db);
        CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 0, &kv, &found), OK);
        CU_ASSERT_EQUAL(found.current_term, members == 1 ? 5 : 3); /* the term goes with the id */
        CU_ASSERT_EQUAL(found.last_log_index, 8);
        CU_ASSERT_TRUE(found.may_not_vote);
        log_recovered_free(&found);
        struct node_identity now = {0};
        log_db_identity(db, &now);
        CU_ASSERT_EQUAL(now.cluster_id, 99);
        CU_ASSERT_EQUAL(now.member_id == id, members == 1);
        log_db_close(&db);
        test_folder_remove(folder);
    }
}

/* A single member has made no promise to another node. */
static void the_only_member_stays_itself(void)
{
    char folder[TEST_PATH_MAX];
    struct kv_meta kv;
    struct log_recovered found;
    test_folder_make(folder);
    uint64_t id = make_log(folder);
    table_of(&kv, id, 1);
    lose(folder, "raft.db");
    lose(folder, "raft.mark");
    CU_ASSERT_EQUAL(recovered(folder, &kv, &found).member_id, id);
    test_folder_remove(folder);
}

/* Other members have reported that this node's files are older. */
static void a_renewed_node_is_another_member(void)
{
    char folder[TEST_PATH_MAX];
    struct kv_meta kv;
    struct log_recovered found;
    test_folder_make(folder);
    uint64_t id = make_log(folder);
    table_of(&kv, id, 3);
    struct log_db *db = test_log_open(folder);
    CU_ASSERT_PTR_NOT_NULL_FATAL(db);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 0, &kv, &found), OK);
    log_recovered_free(&found);
    CU_ASSERT_EQUAL(log_db_renew(db, 0, 4711), OK);
    log_db_close(&db);

    struct node_identity now = {0};
    db = test_log_open(folder);
    CU_ASSERT_PTR_NOT_NULL_FATAL(db);
    CU_ASSERT_EQUAL_FATAL(log_db_recover(db, 0, &kv, &found), OK);
    log_db_identity(db, &now);
    CU_ASSERT_NOT_EQUAL(now.member_id, id);
    CU_ASSERT_EQUAL(now.cluster_id, 99);
    CU_ASSERT_EQUAL(now.boot_number, 1);
    CU_ASSERT_EQUAL(found.current_term, 5);
    CU_ASSERT_EQUAL(found.voted_for, 0); /* that vote belongs to the old member id */
    CU_ASSERT_EQUAL(found.last_log_index, 10);
    log_recovered_free(&found);
    log_db_close(&db);
    test_folder_remove(folder);
}

static void starts_of_others_are_kept(void)
{
    char folder[TEST_PATH_MAX];
    struct member_starts starts = {0};
    test_folder_make(folder);
    (void)make_log(folder);
    struct log_db *db = test_log_open(folder);
    CU_ASSERT_PTR_NOT_NULL_FATAL(db);
    CU_ASSERT_EQUAL(log_db_member_starts(db, &starts), OK);
    CU_ASSERT_EQUAL(starts.items[0].member_id, 0);
    for (size_t i = 0; i < MEMBERS_MAX; i++) {
        starts.items[i] = (struct member_start){.member_id = 100 + i, .boot_number = i, .boot_id = 7 * i};
    }
    starts.outdated = (struct outdated_addresses){.list_digest = 5, .entries = 6};
    CU_ASSERT_EQUAL(log_db_set_member_starts(db, &starts), OK);
    log_db_close(&db);
    struct member_starts again = {0};
    db = test_log_open(folder); /* this records its own start too */
    CU_ASSERT_PTR_NOT_NULL_FATAL(db);
    CU_ASSERT_EQUAL(log_db_member_starts(db, &again), OK);
    CU_ASSERT_EQUAL(memcmp(&again, &starts, sizeof(starts)), 0);
    log_db_close(&db);
    test_folder_remove(folder);
}

SUITE("store: identity", TEST(with_the_mark_it_is_the_same_member), TEST(with_the_mark_its_starts_go_on),
      TEST(starts_without_a_cluster_are_kept), TEST(term_and_vote_are_kept),
      TEST(without_the_mark_it_is_another_member), TEST(the_only_member_stays_itself),
      TEST(what_an_older_version_made_of_it), TEST(a_renewed_node_is_another_member), TEST(starts_of_others_are_kept))
