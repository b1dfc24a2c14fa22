/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_client_routes.c: in a partitioned cluster, each request goes to the group that has its keys, and to the multi
 * actor if several have them. The test plays the groups and the multi actor. (src/node/client/call/call_step.c)
 */
#include "client_harness.h"

#include "api/rpc/rpc_partitions.h"
#include "node/client/call/call_ops.h"

#define PUT    "/etcdserverpb.KV/Put"
#define RANGE  "/etcdserverpb.KV/Range"
#define TXN    "/etcdserverpb.KV/Txn"
#define WATCH  "/etcdserverpb.Watch/Watch"
#define GRANT  "/etcdserverpb.Lease/LeaseGrant"
#define STATUS "/etcdserverpb.Maintenance/Status"
#define LIST   "/holdfast.v1.Cluster/GetPartitions"
#define CHANGE "/holdfast.v1.Cluster/ChangePartitions"
#define GROUPS 3

/* Requests as protobuf. Keys before "h" belong to group 0, those before "q" to group 1, the others to group 2. */
#define PUT_A       \
    VIEW("\x0a\x01" \
         "a"        \
         "\x12\x01" \
         "v")
#define PUT_K       \
    VIEW("\x0a\x01" \
         "k"        \
         "\x12\x01" \
         "v")
#define PUT_Z       \
    VIEW("\x0a\x01" \
         "z"        \
         "\x12\x01" \
         "v")
#define RANGE_K     \
    VIEW("\x0a\x01" \
         "k")
#define RANGE_H_TO_Q \
    VIEW("\x0a\x01"  \
         "h"         \
         "\x12\x01"  \
         "q")
#define RANGE_A_TO_I \
    VIEW("\x0a\x01"  \
         "a"         \
         "\x12\x01"  \
         "i")
#define TXN_PUT_K_L                 \
    VIEW("\x12\x05\x12\x03\x0a\x01" \
         "k"                        \
         "\x12\x05\x12\x03\x0a\x01" \
         "l")
#define TXN_PUT_K_Z                 \
    VIEW("\x12\x05\x12\x03\x0a\x01" \
         "k"                        \
         "\x12\x05\x12\x03\x0a\x01" \
         "z")
#define TXN_IF_A_K                  \
    VIEW("\x0a\x03\x1a\x01"         \
         "a"                        \
         "\x12\x05\x12\x03\x0a\x01" \
         "k")
#define GRANT_5_S VIEW("\x08\x05")
#define WATCH_K             \
    VIEW("\x0a\x03\x0a\x01" \
         "k")

struct groups {
    struct port port;
    struct actor *raft[GROUPS], *apply[GROUPS]; /* those of group 0 are the port's */
    struct caller caller;
};

static void add_partition(struct partition_map *map, const char *from, const char *to, uint32_t group)
{
    struct partition p = {.group = group};
    (void)snprintf(p.name, sizeof(p.name), "p%u", group);
    p.from = bytes_copy(view_of_text(from));
    p.to = bytes_copy(view_of_text(to));
    partition_map_add(map, &p);
    bytes_free(&p.from);
    bytes_free(&p.to);
}

/* bound: where group 1 ends and group 2 begins. count: the groups that run on this node. */
static void send_map(struct groups *g, uint64_t version, const char *bound, size_t count)
{
    struct client_groups *m = client_groups_new(GROUPS_MAX);
    m->map.version = version;
    m->map.next_group = GROUPS;
    add_partition(&m->map, "", "h", 0);
    add_partition(&m->map, "h", bound, 1);
    add_partition(&m->map, bound, "", 2);
    m->count = count;
    for (uint32_t i = 0; i < count; i++) {
        m->items[i] = (struct group_actors){.group = i, .raft = g->raft[i], .apply = g->apply[i]};
    }
    ACTOR_SEND(g->port.client, m);
    port_run(&g->port);
}

/* How the node knows at its start that the cluster has partitions. */
enum known { BY_CONFIGURATION, BY_KV_DB, NOT_YET };

static void set_up_with(struct groups *g, enum known known)
{
    memset(g, 0, sizeof(*g));
    port_prepare(&g->port);
    g->port.actors.multi = harness_receiver();
    static const struct partition_map list;
    g->port.settings->config.partitions = known == BY_CONFIGURATION ? &list : NULL;
    g->port.actors.starts_with_map = known == BY_KV_DB;
    g->raft[0] = g->port.actors.raft;
    g->apply[0] = g->port.actors.apply;
    for (size_t i = 1; i < GROUPS; i++) {
        g->raft[i] = harness_receiver();
        g->apply[i] = harness_receiver();
    }
    port_start(&g->port);
    g->caller = caller_open(&g->port);
}

static void set_up(struct groups *g)
{
    set_up_with(g, BY_CONFIGURATION);
}

static void tear_down(struct groups *g)
{
    caller_close(&g->caller);
    port_end(&g->port);
    actor_destroy(g->port.actors.multi);
    for (size_t i = 1; i < GROUPS; i++) {
        actor_destroy(g->raft[i]);
        actor_destroy(g->apply[i]);
    }
}

static size_t waiting(const struct groups *g)
{
    size_t count = g->port.actors.multi->count;
    for (size_t i = 0; i < GROUPS; i++) {
        count += g->raft[i]->count + g->apply[i]->count;
    }
    return count;
}

/* The write that this actor got, and nothing else was sent. 0: it got none. */
static uint64_t refused_write(struct groups *g, struct actor *by, uint32_t group)
{
    CU_ASSERT_EQUAL(waiting(g), 1);
    struct raft_propose *m = (struct raft_propose *)harness_find(by, RAFT_PROPOSE);
    if (m == NULL) {
        return 0;
    }
    uint64_t id = m->request_id;
    CU_ASSERT_EQUAL(m->group, group);
    CU_ASSERT_TRUE(command_takes_revision(bytes_view(&m->command)));
    MSG_FREE(m);
    return id;
}

static uint64_t taken_read(struct groups *g, struct actor *by, uint32_t group)
{
    CU_ASSERT_EQUAL(waiting(g), 1);
    struct read_request *m = (struct read_request *)harness_find(by, RAFT_READ);
    if (m == NULL) {
        return 0;
    }
    uint64_t id = m->request_id;
    CU_ASSERT_EQUAL(m->group, group);
    MSG_FREE(m);
    return id;
}

static struct result *result_at(int64_t revision, enum err error)
{
    struct result *r = result_create();
    r->revision = revision;
    r->error = error;
    return r;
}

static void each_request_goes_to_the_group_of_its_keys(void)
{
    struct groups g;
    set_up(&g);
    send_map(&g, 1, "q", GROUPS);
    struct actor *multi = g.port.actors.multi;
    const struct {
        const char *method;
        struct view message;
        struct actor *raft;
        uint32_t group;
        bool reads;
    } rows[] = {
        {PUT, PUT_A, g.raft[0], 0, false},
        {PUT, PUT_K, g.raft[1], 1, false},
        {PUT, PUT_Z, g.raft[2], 2, false},
        {TXN, TXN_PUT_K_L, g.raft[1], 1, false},
        {TXN, TXN_PUT_K_Z, multi, ROUTE_MULTI, false},
        {TXN, TXN_IF_A_K, multi, ROUTE_MULTI, false}, /* the compare needs another group than the put */
        {GRANT, GRANT_5_S, g.raft[0], 0, false},
        {RANGE, RANGE_K, g.raft[1], 1, true},
        {RANGE, RANGE_H_TO_Q, g.raft[1], 1, true},
        {RANGE, RANGE_A_TO_I, multi, ROUTE_MULTI, true},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        int32_t call = caller_unary(&g.caller, rows[i].method, rows[i].message, NULL);
        uint64_t id = rows[i].reads ? taken_read(&g, rows[i].raft, rows[i].group)
                                    : refused_write(&g, rows[i].raft, rows[i].group);
        CU_ASSERT_NOT_EQUAL_FATAL(id, 0);
        struct result *answer = result_at(5, OK);
        result_add_lease(answer, &(struct lease_info){.id = 7, .ttl_s = 5}); /* only the grant looks at it */
        port_reply(&g.port, id, answer);
        caller_expect(&g.caller, call, "0", "");
    }
    int32_t watch = caller_unary(&g.caller, WATCH, WATCH_K, NULL); /* all watches go to the multi actor */
    struct msg *create = harness_find(multi, WATCH_CREATE);
    CU_ASSERT_PTR_NOT_NULL(create);
    msg_free_base(&create);
    UNUSED(watch);
    tear_down(&g);
}

/* A group that no longer has the key refuses the request. The request waits for a newer map, and goes to the group named
 * there. An older map is not taken (trap 33). */
static void trap_33_a_refused_request_follows_only_a_newer_map(void)
{
    struct groups g;
    set_up(&g);
    send_map(&g, 4, "q", GROUPS);
    int32_t put = caller_unary(&g.caller, PUT, PUT_K, NULL);
    port_reply(&g.port, refused_write(&g, g.raft[1], 1), result_at(5, ERR_MOVED));
    int32_t range = caller_unary(&g.caller, RANGE, RANGE_K, NULL);
    port_reply(&g.port, taken_read(&g, g.raft[1], 1), result_at(5, ERR_MOVED));
    send_map(&g, 3, "i", GROUPS);
    CU_ASSERT_EQUAL(waiting(&g), 0);
    send_map(&g, 5, "i", GROUPS);
    CU_ASSERT_EQUAL_FATAL(g.raft[2]->count, 2);
    for (int i = 0; i < 2; i++) {
        struct msg *m = harness_take(g.raft[2]);
        uint64_t id =
            m->kind == RAFT_PROPOSE ? ((struct raft_propose *)m)->request_id : ((struct read_request *)m)->request_id;
        msg_free_base(&m);
        port_reply(&g.port, id, result_at(6, OK));
    }
    caller_expect(&g.caller, put, "0", "");
    caller_expect(&g.caller, range, "0", "");
    tear_down(&g);
}

/* The refusal comes after the newer map: the request does not wait for yet another one. */
static void a_late_refusal_uses_the_newer_map(void)
{
    struct groups g;
    set_up(&g);
    send_map(&g, 4, "q", GROUPS);
    int32_t put = caller_unary(&g.caller, PUT, PUT_K, NULL);
    uint64_t id = refused_write(&g, g.raft[1], 1);
    send_map(&g, 5, "i", GROUPS);
    port_reply(&g.port, id, result_at(5, ERR_MOVED));
    port_reply(&g.port, refused_write(&g, g.raft[2], 2), result_at(6, OK));
    caller_expect(&g.caller, put, "0", "");
    tear_down(&g);
}

/* Without a map, or without the group on this node, a request waits, and not longer than its timeout. */
static void requests_wait_for_map_and_group(void)
{
    struct groups g;
    set_up(&g);
    int32_t put = caller_unary(&g.caller, PUT, PUT_K, NULL);
    CU_ASSERT_EQUAL(waiting(&g), 0);
    send_map(&g, 1, "q", 1);
    CU_ASSERT_EQUAL(waiting(&g), 0);
    send_map(&g, 1, "q", 2);
    port_reply(&g.port, refused_write(&g, g.raft[1], 1), result_at(5, OK));
    caller_expect(&g.caller, put, "0", "");
    put = caller_unary(&g.caller, PUT, PUT_Z, NULL);
    port_wait(&g.port, g.port.now_us + 8 * SECOND);
    caller_expect(&g.caller, put, "14", "etcdserver: request timed out");
    CU_ASSERT_EQUAL(waiting(&g), 0);
    tear_down(&g);
}

/* Each group reports its own lost writes. Writes to other groups continue to wait. */
static void a_barrier_concerns_one_group(void)
{
    struct groups g;
    set_up(&g);
    send_map(&g, 1, "q", GROUPS);
    int32_t first = caller_unary(&g.caller, PUT, PUT_K, NULL);
    uint64_t of_one = refused_write(&g, g.raft[1], 1);
    int32_t second = caller_unary(&g.caller, PUT, PUT_Z, NULL);
    uint64_t of_two = refused_write(&g, g.raft[2], 2);
    struct client_barrier *barrier = MSG_NEW(struct client_barrier, CLIENT_BARRIER, NULL);
    barrier->group = 2;
    barrier->request_id = of_two;
    ACTOR_SEND(g.port.client, barrier);
    port_run(&g.port);
    port_reply(&g.port, refused_write(&g, g.raft[2], 2), result_at(8, OK));
    port_reply(&g.port, of_one, result_at(7, OK));
    caller_expect(&g.caller, first, "0", "");
    caller_expect(&g.caller, second, "0", "");
    tear_down(&g);
}

/* Further parts of a large answer come from the actor that sent the first one, which is told when the client leaves. */
static void parts_come_from_where_the_first_came(void)
{
    struct groups g;
    set_up(&g);
    send_map(&g, 1, "q", GROUPS);
    struct caller reader = caller_open(&g.port);
    int32_t range = caller_unary(&reader, RANGE, RANGE_H_TO_Q, NULL);
    uint64_t id = taken_read(&g, g.raft[1], 1);
    struct result *part = result_at(5, OK);
    part->partial = true;
    part->whole_bytes = 100;
    part->pair_bytes = 10;
    harness_running = g.apply[1];
    port_reply(&g.port, id, part);
    harness_running = NULL;
    caller_run(&reader);
    struct read_request *next = (struct read_request *)harness_find(g.apply[1], APPLY_READ_ON);
    CU_ASSERT_PTR_NOT_NULL_FATAL(next);
    CU_ASSERT_EQUAL(next->read_id, id);
    CU_ASSERT_EQUAL(next->group, 1);
    CU_ASSERT_FALSE(next->over);
    MSG_FREE(next);
    caller_close(&reader);
    next = (struct read_request *)harness_find(g.apply[1], APPLY_READ_ON);
    CU_ASSERT_PTR_NOT_NULL_FATAL(next);
    CU_ASSERT_TRUE(next->over);
    MSG_FREE(next);
    UNUSED(range);
    tear_down(&g);
}

static struct node_status *taken_status(struct actor *by, uint32_t kind)
{
    struct node_status *m = (struct node_status *)harness_find(by, kind);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    m->base.kind = CLIENT_STATUS;
    return m;
}

/* Status is about all groups of the node: their files and their newest revision. */
static void a_status_visits_every_group(void)
{
    struct groups g;
    set_up(&g);
    send_map(&g, 1, "q", GROUPS);
    int32_t call = caller_unary(&g.caller, STATUS, VIEW(""), NULL);
    struct node_status *m = taken_status(g.raft[0], RAFT_STATUS);
    for (size_t i = 1; i < GROUPS; i++) {
        ACTOR_SEND(g.port.client, m);
        port_run(&g.port);
        CU_ASSERT_FALSE(caller_answer(&g.caller, call)->closed);
        m = taken_status(g.raft[i], RAFT_STATUS);
    }
    CU_ASSERT_EQUAL(waiting(&g), 0);
    ACTOR_SEND(g.port.client, m);
    port_run(&g.port);
    caller_expect(&g.caller, call, "0", "");
    tear_down(&g);
}

/* The port opens when group 0 has the map, which reaches a client actor later. The cluster is partitioned all the same. */
static void the_list_of_partitions_waits_for_the_map(void)
{
    for (int listed = 0; listed < 2; listed++) {
        struct groups g;
        set_up_with(&g, listed ? BY_CONFIGURATION : BY_KV_DB);
        int32_t call = caller_unary(&g.caller, LIST, VIEW(""), NULL);
        CU_ASSERT_EQUAL_FATAL(waiting(&g), 0);
        send_map(&g, 1, "q", GROUPS);
        for (size_t i = 0; i < GROUPS; i++) {
            struct node_status *m = taken_status(g.raft[i], RAFT_STATUS);
            ACTOR_SEND(g.port.client, m);
            port_run(&g.port);
        }
        caller_expect(&g.caller, call, "0", "");
        const struct buffer *body = &caller_answer(&g.caller, call)->body;
        Holdfast__V1__GetPartitionsResponse *list = holdfast__v1__get_partitions_response__unpack(
            NULL, body->size - GRPC_PREFIX_BYTES, body->data + GRPC_PREFIX_BYTES);
        CU_ASSERT_PTR_NOT_NULL_FATAL(list);
        CU_ASSERT_EQUAL(list->n_partitions, GROUPS);
        holdfast__v1__get_partitions_response__free_unpacked(list, NULL);
        tear_down(&g);
    }
}

static void a_change_of_partitions_waits_for_the_map(void)
{
    struct groups g;
    struct buffer request = {0};
    set_up(&g);
    rpc_change_partitions_request(
        &(struct partition_request){.action = PARTITION_RENAME, .partition = {.name = "p1"}, .other = "new"}, &request);
    int32_t call = caller_unary(&g.caller, CHANGE, view_of(request.data, request.size), NULL);
    buffer_free(&request);
    CU_ASSERT_FALSE_FATAL(caller_answer(&g.caller, call)->closed); /* not "no such partition" */
    CU_ASSERT_EQUAL(waiting(&g), 0);
    send_map(&g, 1, "q", GROUPS);
    port_reply(&g.port, refused_write(&g, g.raft[0], 0), result_create());
    caller_expect(&g.caller, call, "0", "");
    tear_down(&g);
}

static const char *const whole_store_paths[] = {"/etcdserverpb.Maintenance/Hash", "/etcdserverpb.Maintenance/HashKV",
                                                "/etcdserverpb.Maintenance/Snapshot"};

/* Group 0 alone would answer for a part of the keys. The wait leaves no time limit behind. */
static void hashes_and_snapshots_wait_for_the_map(void)
{
    for (size_t i = 0; i < ARRAY_COUNT(whole_store_paths); i++) {
        struct groups g;
        set_up_with(&g, BY_KV_DB);
        int32_t call = caller_unary(&g.caller, whole_store_paths[i], VIEW(""), NULL);
        CU_ASSERT_EQUAL_FATAL(waiting(&g), 0);
        send_map(&g, 1, "q", GROUPS);
        struct snapshot_request *m = (struct snapshot_request *)harness_find(g.port.actors.multi, APPLY_SNAPSHOT);
        CU_ASSERT_PTR_NOT_NULL_FATAL(m);
        CU_ASSERT_EQUAL(m->snapshot, i == 2);
        MSG_FREE(m);
        port_wait(&g.port, g.port.now_us + 60 * SECOND);
        CU_ASSERT_FALSE(caller_answer(&g.caller, call)->closed);
        tear_down(&g);
    }
}

/* The number of the request for a hash or snapshot that this actor got. */
static uint64_t taken_snapshot(struct actor *by)
{
    struct snapshot_request *m = (struct snapshot_request *)harness_find(by, APPLY_SNAPSHOT);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    uint64_t number = m->number;
    MSG_FREE(m);
    return number;
}

static void refuse_snapshot(struct groups *g, uint64_t number)
{
    struct client_snapshot *m = MSG_NEW(struct client_snapshot, CLIENT_SNAPSHOT, release_client_snapshot);
    m->number = number;
    m->error = ERR_MOVED;
    ACTOR_SEND(g->port.client, m);
    port_run(&g->port);
}

/* The node has just joined, or the cluster is split for the first time. The map arrives before or after the refusal of group 0.
 * A refusal of the multi actor is final. */
static void hashes_and_snapshots_follow_the_first_map(void)
{
    for (size_t i = 0; i < 2 * ARRAY_COUNT(whole_store_paths); i++) {
        struct groups g;
        set_up_with(&g, NOT_YET);
        int32_t call = caller_unary(&g.caller, whole_store_paths[i / 2], VIEW(""), NULL);
        uint64_t number = taken_snapshot(g.apply[0]);
        if (i % 2 == 0) {
            send_map(&g, 1, "q", GROUPS);
            refuse_snapshot(&g, number);
        } else {
            refuse_snapshot(&g, number);
            CU_ASSERT_EQUAL(waiting(&g), 0);
            send_map(&g, 1, "q", GROUPS);
        }
        refuse_snapshot(&g, taken_snapshot(g.port.actors.multi));
        caller_expect(&g.caller, call, "14", "etcdserver: leader changed");
        tear_down(&g);
    }
}

static void a_refused_hash_waits_no_longer_than_a_request(void)
{
    struct groups g;
    set_up_with(&g, NOT_YET);
    int32_t call = caller_unary(&g.caller, whole_store_paths[0], VIEW(""), NULL);
    refuse_snapshot(&g, taken_snapshot(g.apply[0]));
    port_wait(&g.port, g.port.now_us + 60 * SECOND);
    caller_expect(&g.caller, call, "14", "etcdserver: request timed out");
    send_map(&g, 1, "q", GROUPS);
    CU_ASSERT_EQUAL(g.port.actors.multi->count, 0);
    tear_down(&g);
}

SUITE("node client routes", TEST(each_request_goes_to_the_group_of_its_keys),
      TEST(trap_33_a_refused_request_follows_only_a_newer_map), TEST(a_late_refusal_uses_the_newer_map),
      TEST(requests_wait_for_map_and_group), TEST(a_barrier_concerns_one_group), TEST(a_status_visits_every_group),
      TEST(parts_come_from_where_the_first_came), TEST(the_list_of_partitions_waits_for_the_map),
      TEST(a_change_of_partitions_waits_for_the_map), TEST(hashes_and_snapshots_wait_for_the_map),
      TEST(hashes_and_snapshots_follow_the_first_map), TEST(a_refused_hash_waits_no_longer_than_a_request))
