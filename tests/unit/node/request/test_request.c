/* SPDX-License-Identifier: Apache-2.0 */
/* test_request.c: requests to groups: ids, lost writes, reads in parts, deadlines and gathers. The test plays the groups. */
#include "../harness_runner.h"
#include "suite.h"

#include "node/request/gather.h"
#include "node/request/kept_request.h"

#define GROUPS   3
#define LATER_US UINT64_C(5000000)

static struct {
    struct node_actors links;
    struct group_actors groups[GROUPS];
    struct routes routes;
    struct requester requester;
    struct deadlines deadlines;
    uint64_t now_us;
    size_t replies;
    enum err error; /* of the last reply */
    enum verdict verdict;
    struct request *forgets; /* the next reply makes its owner forget this one */
} w;

static void note_reply(void *self, struct request *request, struct client_reply *reply)
{
    CU_ASSERT_PTR_EQUAL(self, &w);
    CU_ASSERT_EQUAL(request->id, 0);
    w.replies++;
    w.error = request_error(reply);
    w.verdict = request_verdict(request, reply);
    if (w.forgets != NULL) {
        request_forget(&w.requester, w.forgets);
        request_forget(&w.requester, w.forgets + 1);
    }
}

static const struct request_ops ops = {.reply = note_reply};
static const struct query serializable = {.serializable = true};

/* A map with the first `count` groups. All numbers up to GROUPS have been used, so the others have ended. */
static bool give_map(uint64_t version, size_t count, size_t known)
{
    struct client_groups *m = client_groups_new(GROUPS);
    for (size_t i = 0; i < count; i++) {
        partition_map_add(&m->map, &(struct partition){.group = (uint32_t)i});
    }
    m->map.version = version;
    m->map.next_group = GROUPS;
    for (m->count = 0; m->count < known; m->count++) {
        m->items[m->count] = w.groups[m->count];
    }
    return routes_update(&w.routes, m);
}

static void begin(void)
{
    memset(&w, 0, sizeof(w));
    for (uint32_t i = 0; i < GROUPS; i++) {
        w.groups[i] = (struct group_actors){.group = i, .raft = harness_receiver(), .apply = harness_receiver()};
    }
    w.links = (struct node_actors){.raft = w.groups[0].raft, .apply = w.groups[0].apply, .multi = harness_receiver()};
    routes_init(&w.routes, &w.links, w.links.multi, false);
    w.requester =
        (struct requester){.self = &w, .index = 2, .routes = &w.routes, .deadlines = &w.deadlines, .now_us = &w.now_us};
    w.now_us = 1;
}

static void end(void)
{
    CU_ASSERT_EQUAL(w.requester.open.count, 0);
    for (size_t i = 0; i < GROUPS; i++) {
        actor_destroy(w.groups[i].raft);
        actor_destroy(w.groups[i].apply);
    }
    actor_destroy(w.links.multi);
    routes_free(&w.routes);
    id_map_free(&w.requester.open);
    deadlines_free(&w.deadlines);
}

static void reply(uint32_t group, uint64_t id, struct result result)
{
    struct client_reply m = {.base.from = w.groups[group].apply, .request_id = id, .result = result_create()};
    m.result->error = result.error;
    m.result->revision = result.revision;
    m.result->partial = result.partial;
    requester_take_reply(&w.requester, &m);
    result_free(&m.result);
}

static void propose(struct request *request, uint32_t group)
{
    request->ops = &ops;
    (void)request_open(&w.requester, request);
    request_propose(request, &w.groups[group], bytes_copy(view_of("x", 1)), LATER_US);
}

static void barrier(uint32_t kind, uint32_t group, uint64_t id)
{
    requester_take_barrier(&w.requester, &(struct client_barrier){.base.kind = kind, .group = group, .request_id = id});
}

/* The read that the group's apply actor was told to end; 0: none. */
static uint64_t ended_read(uint32_t group)
{
    struct read_request *m = (struct read_request *)harness_find(w.groups[group].apply, APPLY_READ_ON);
    uint64_t id = m != NULL && m->over ? m->read_id : 0;
    MSG_FREE(m);
    return id;
}

static void pass(uint64_t time_us)
{
    w.now_us += time_us;
    deadlines_run(&w.deadlines, &w, w.now_us);
}

static void routes_lead_to_group_0_until_there_is_a_map(void)
{
    begin();
    CU_ASSERT_PTR_EQUAL(routes_find(&w.routes, ROUTE_MULTI)->raft, w.groups[0].raft);
    CU_ASSERT_PTR_EQUAL(routes_for_query(&w.routes, &serializable)->apply, w.groups[0].apply);
    CU_ASSERT_TRUE(give_map(2, 2, GROUPS));
    CU_ASSERT_PTR_EQUAL(routes_find(&w.routes, ROUTE_MULTI)->raft, w.links.multi);
    CU_ASSERT_PTR_EQUAL(routes_find(&w.routes, 1)->raft, w.groups[1].raft);
    CU_ASSERT_PTR_NULL(routes_find(&w.routes, 2)); /* it has ended, although its actors still run */
    CU_ASSERT_FALSE(give_map(1, GROUPS, GROUPS));
    CU_ASSERT_EQUAL(w.routes.map->count, 2);
    end();
}

static void a_barrier_covers_only_writes_of_its_group_up_to_its_id(void)
{
    struct request lost = {0}, elsewhere = {0}, read = {.ops = &ops}, unsent = {0}, later = {0};
    begin();
    propose(&lost, 1);
    propose(&elsewhere, 2);
    (void)request_open(&w.requester, &read);
    request_read(&read, &w.groups[1], &(struct read_order){.query = &serializable});
    propose(&unsent, 1);
    uint64_t through = request_open(&w.requester, &unsent); /* it waits for a map under a new id */
    propose(&later, 1);
    barrier(CLIENT_BARRIER, 1, through);
    CU_ASSERT_TRUE(w.replies == 1 && lost.id == 0 && w.verdict == VERDICT_LOST);
    barrier(CLIENT_UNKNOWN, 1, later.id);
    CU_ASSERT_TRUE(w.replies == 2 && later.id == 0 && w.verdict == VERDICT_UNKNOWN);
    CU_ASSERT_EQUAL(w.requester.open.count, 3);
    request_forget(&w.requester, &elsewhere);
    request_forget(&w.requester, &read);
    request_forget(&w.requester, &unsent);
    end();
}

static void no_barrier_covers_a_write_that_was_applied(void)
{
    struct request request = {0};
    begin();
    propose(&request, 1);
    requester_take_applied(&w.requester, &(struct client_barrier){.request_id = request.id});
    barrier(CLIENT_BARRIER, 1, request.id);
    CU_ASSERT_EQUAL(w.replies, 0);
    barrier(CLIENT_UNKNOWN, 1, request.id); /* the replica has ended, so no reply will come */
    CU_ASSERT_TRUE(w.replies == 1 && w.verdict == VERDICT_UNKNOWN);
    propose(&request, 1);
    barrier(CLIENT_BARRIER, 1, request.id);
    CU_ASSERT_TRUE(w.replies == 2 && w.verdict == VERDICT_LOST);
    end();
}

static void an_owner_may_forget_other_lost_writes(void)
{
    struct request both[2] = {{0}};
    begin();
    propose(&both[0], 1);
    propose(&both[1], 1);
    w.forgets = both;
    barrier(CLIENT_BARRIER, 1, both[1].id);
    CU_ASSERT_EQUAL(w.replies, 1);
    end();
}

static void moved_keys_differ_from_a_replica_that_has_left(void)
{
    struct request request = {0};
    begin();
    propose(&request, 1);
    reply(1, request.id, (struct result){.error = ERR_MOVED});
    CU_ASSERT_EQUAL(w.verdict, VERDICT_KEYS_MOVED);
    request_fail(&w.requester, &request, ERR_MOVED);
    CU_ASSERT_EQUAL(w.verdict, VERDICT_REPLICA_LEFT);
    request.group = ROUTE_MULTI;
    request_fail(&w.requester, &request, ERR_MOVED);
    CU_ASSERT_EQUAL(w.verdict, VERDICT_KEYS_MOVED);
    propose(&request, 1);
    reply(1, request.id, (struct result){.error = ERR_NOT_FOUND}); /* as for a map that another one has overtaken */
    CU_ASSERT_EQUAL(w.verdict, VERDICT_FINAL);
    end();
}

/* The group keeps the rows of a read in parts, so it must hear of each read that is given up. */
static void no_read_in_parts_stays_in_its_group(void)
{
    const struct read_order order = {.query = &serializable};
    struct request request = {.ops = &ops};
    begin();
    uint64_t first = request_open(&w.requester, &request);
    request_read(&request, &w.groups[1], &order);
    reply(2, first, (struct result){.partial = true}); /* the relay has passed it to another actor */
    (void)request_open(&w.requester, &request);
    request_read_on(&request, LATER_US);
    CU_ASSERT_EQUAL(ended_read(2), 0);
    request_cancel(&w.requester, &request);
    CU_ASSERT_EQUAL(ended_read(2), first);

    uint64_t forgotten = request_open(&w.requester, &request);
    request_read(&request, &w.groups[1], &order);
    request_forget(&w.requester, &request);
    reply(1, forgotten, (struct result){.partial = true});
    CU_ASSERT_EQUAL(ended_read(1), forgotten);

    (void)request_open(&w.requester, &request);
    request_read(&request, &w.groups[1], &order);
    reply(1, request.id, (struct result){.partial = false});
    request_cancel(&w.requester, &request);
    CU_ASSERT_EQUAL(ended_read(1), 0);
    CU_ASSERT_EQUAL(w.replies, 2);
    end();
}

static void a_kept_request_always_gets_a_reply(void)
{
    struct kept_request kept;
    begin();
    CU_ASSERT_TRUE(give_map(1, GROUPS, 1));
    kept_request_init(&kept, &w.requester, &ops);
    kept.request.group = 2;
    kept.command = bytes_copy(view_of("x", 1));
    kept.until_us = LATER_US;
    kept_request_send(&kept);
    pass(KEPT_REQUEST_PAUSE_US);
    CU_ASSERT_TRUE(w.groups[2].raft->count == 0 && w.replies == 0);
    CU_ASSERT_TRUE(give_map(1, GROUPS, GROUPS));
    pass(KEPT_REQUEST_PAUSE_US);
    CU_ASSERT_TRUE(w.groups[2].raft->count == 1 && w.replies == 0);
    pass(LATER_US);
    CU_ASSERT_TRUE(w.replies == 1 && w.error == ERR_TIMEOUT);

    kept_request_send(&kept); /* its time is over */
    CU_ASSERT_EQUAL(w.replies, 1);
    pass(0);
    CU_ASSERT_TRUE(w.groups[2].raft->count == 1 && w.replies == 2 && w.error == ERR_TIMEOUT);

    CU_ASSERT_TRUE(give_map(2, 2, 2));
    kept.until_us = w.now_us + LATER_US;
    kept_request_send(&kept);
    pass(KEPT_REQUEST_PAUSE_US);
    CU_ASSERT_TRUE(w.replies == 3 && w.verdict == VERDICT_GROUP_ENDED);
    kept_request_clear(&kept);
    end();
}

static void gathered(void *self, struct gather *gather, const struct client_reply *failed)
{
    UNUSED(self);
    UNUSED(gather);
    w.replies++;
    w.error = failed != NULL ? request_error(failed) : OK;
}

static void a_gather_ends_with_the_last_reply_or_the_first_error(void)
{
    static const struct gather_ops gather_ops = {.done = gathered};
    static const int64_t watermarks[GROUPS] = {9, 7, 8};
    struct gather g;
    begin();
    gather_init(&g, &w.requester, &gather_ops, GROUPS);
    CU_ASSERT_FALSE(gather_add(&g, NULL));
    for (uint32_t i = 0; i < GROUPS; i++) {
        CU_ASSERT_TRUE(gather_add(&g, &w.groups[i]));
    }
    gather_ask_watermarks(&g, 0, LATER_US);
    uint64_t late = g.parts[0].request.id;
    reply(1, g.parts[1].request.id, (struct result){.error = ERR_COMPACTED});
    CU_ASSERT_TRUE(w.replies == 1 && w.error == ERR_COMPACTED);
    gather_ask_watermarks(&g, 0, LATER_US);
    reply(0, late, (struct result){.revision = 1});
    for (uint32_t i = 0; i < GROUPS; i++) {
        CU_ASSERT_EQUAL(w.replies, 1);
        reply(i, g.parts[i].request.id, (struct result){.revision = watermarks[i]});
    }
    CU_ASSERT_TRUE(w.replies == 2 && w.error == OK);
    CU_ASSERT_EQUAL(gather_least_revision(&g), 7);
    gather_free(&g);
    end();
}

SUITE("requests to groups", TEST(routes_lead_to_group_0_until_there_is_a_map),
      TEST(a_barrier_covers_only_writes_of_its_group_up_to_its_id), TEST(no_barrier_covers_a_write_that_was_applied),
      TEST(an_owner_may_forget_other_lost_writes), TEST(moved_keys_differ_from_a_replica_that_has_left),
      TEST(no_read_in_parts_stays_in_its_group), TEST(a_kept_request_always_gets_a_reply),
      TEST(a_gather_ends_with_the_last_reply_or_the_first_error))
