/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_rpc_admin.c: which requests of Alarm, Downgrade, MoveLeader and Auth are answered, and which are refused.
 */
#include "base.h"
#include "suite.h"

#include "api/rpc/rpc_admin.h"
#include "rpc.pb-c.h"

#define VIEW(text) view_of((text), sizeof(text) - 1)

static bool is(struct rpc_error error, uint8_t code, const char *text)
{
    return error.code == code && strcmp(error.text, text) == 0;
}

/* Only GET lists alarms, and only of the type CORRUPT. A request to raise one is refused. */
static void alarms(void)
{
    struct rpc_error e;
    bool lists = false;
    CU_ASSERT_TRUE(rpc_alarm_decode(VIEW(""), &lists, &e) && lists);
    CU_ASSERT_TRUE(rpc_alarm_decode(VIEW("\x18\x01"), &lists, &e) && !lists);         /* GET NOSPACE */
    CU_ASSERT_TRUE(rpc_alarm_decode(VIEW("\x18\x02"), &lists, &e) && lists);          /* GET CORRUPT */
    CU_ASSERT_TRUE(rpc_alarm_decode(VIEW("\x08\x02\x18\x02"), &lists, &e) && !lists); /* DEACTIVATE CORRUPT */
    CU_ASSERT_TRUE(rpc_alarm_decode(VIEW(""), &lists, &e));
    CU_ASSERT_TRUE(rpc_alarm_decode(VIEW("\x10\x05"), &lists, &e));                 /* GET for one member */
    CU_ASSERT_TRUE(rpc_alarm_decode(VIEW("\x08\x01\x10\x05"), &lists, &e));         /* ACTIVATE NONE */
    CU_ASSERT_TRUE(rpc_alarm_decode(VIEW("\x08\x02\x10\x05\x18\x01"), &lists, &e)); /* DEACTIVATE NOSPACE */
    CU_ASSERT_FALSE(rpc_alarm_decode(VIEW("\x08\x01\x18\x01"), &lists, &e));
    CU_ASSERT_TRUE(is(e, 12, "holdfast: has no alarms that a client can raise"));
    CU_ASSERT_FALSE(rpc_alarm_decode(VIEW("\x08\x07"), &lists, &e));
    CU_ASSERT_TRUE(is(e, 3, "holdfast: unknown alarm action"));
    CU_ASSERT_FALSE(rpc_alarm_decode(VIEW("\x08"), &lists, &e));
    CU_ASSERT_EQUAL(e.code, 13);
}

static void downgrades(void)
{
    struct rpc_error e;
    CU_ASSERT_FALSE(rpc_downgrade_decode(VIEW("\x12\x03"
                                              "3.5"),
                                         &e));
    CU_ASSERT_TRUE(is(e, 3, "etcdserver: invalid downgrade target version"));
    CU_ASSERT_FALSE(rpc_downgrade_decode(VIEW("\x08\x01\x12\x05"
                                              "3.5.0"),
                                         &e));
    CU_ASSERT_TRUE(is(e, 3, "etcdserver: invalid downgrade target version"));
    static const char *const bad[] = {"\x12\x01"
                                      "3",
                                      "\x12\x02"
                                      "3.",
                                      "\x12\x02"
                                      ".5",
                                      "\x12\x05"
                                      "3.x.0",
                                      "\x12\x07"
                                      "3.5.0.1",
                                      ""};
    for (size_t i = 0; i < ARRAY_COUNT(bad); i++) {
        CU_ASSERT_FALSE(rpc_downgrade_decode(view_of_text(bad[i]), &e));
        CU_ASSERT_TRUE(is(e, 3, "etcdserver: wrong downgrade target version format"));
    }
    CU_ASSERT_TRUE(rpc_downgrade_decode(VIEW("\x08\x02"), &e)); /* cancel: there is nothing to do */
    struct response_header header = {.cluster_id = 1, .member_id = 2, .raft_term = 3, .revision = 4};
    uint8_t bytes[100];
    size_t size = rpc_downgrade_size(&header);
    CU_ASSERT_TRUE_FATAL(size <= sizeof bytes);
    rpc_downgrade_write(&header, bytes);
    Etcdserverpb__DowngradeResponse *m = etcdserverpb__downgrade_response__unpack(NULL, size, bytes);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_STRING_EQUAL(m->version, "3.6");
    CU_ASSERT_EQUAL(m->header->revision, 4);
    etcdserverpb__downgrade_response__free_unpacked(m, NULL);
    CU_ASSERT_FALSE(rpc_downgrade_decode(VIEW("\x08\x09"), &e));
    CU_ASSERT_TRUE(is(e, 2, "etcdserver: unknown method"));
    CU_ASSERT_FALSE(rpc_downgrade_decode(VIEW("\x12\x09"), &e));
    CU_ASSERT_EQUAL(e.code, 13);
}

/* In etcd's order: a node that does not lead reports that first, even if the target is invalid. */
static void moving_the_lead(void)
{
    uint64_t target = 0;
    struct rpc_error e;
    CU_ASSERT_TRUE(rpc_move_leader_decode(VIEW("\x08\x96\x01"), &target, &e));
    CU_ASSERT_EQUAL(target, 150);
    CU_ASSERT_FALSE(rpc_move_leader_decode(VIEW("\x0a\x09"), &target, &e));
    struct configuration c = {.count = 3};
    for (size_t i = 0; i < 3; i++) {
        c.members[i].id = 10 + i;
        c.members[i].voter_incoming = i < 2; /* the third is a learner */
    }
    CU_ASSERT_TRUE(is(rpc_move_leader_check(11, 10, 11, &c), 9, "etcdserver: not leader"));
    CU_ASSERT_TRUE(is(rpc_move_leader_check(99, 10, 0, &c), 9, "etcdserver: not leader"));
    CU_ASSERT_TRUE(is(rpc_move_leader_check(99, 10, 10, &c), 9, "etcdserver: bad leader transferee"));
    CU_ASSERT_TRUE(is(rpc_move_leader_check(12, 10, 10, &c), 9, "etcdserver: bad leader transferee"));
    CU_ASSERT_EQUAL(rpc_move_leader_check(11, 10, 10, &c).code, 0);
    CU_ASSERT_EQUAL(rpc_move_leader_check(10, 10, 10, &c).code, 0);
}

SUITE("api rpc_admin", TEST(alarms), TEST(downgrades), TEST(moving_the_lead))
