/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_multi_commit.c: transactions and range deletes over several groups, while single writes go on, leaders change and
 * coordinators die. Afterwards a store that has all keys carries out the same requests, one after another in the order of
 * their revisions. It must give the same answers and have the same keys. (src/node/multi/multi_commit.c, src/kv/group/participant.c)
 */
#include "multi_harness.h"

#include "feature.h"
#include "long_run.h"

#include <stdio.h>
#include <stdlib.h>

#define ORIGIN 7 /* of this node's requests, as in harness_open */

enum { REQUESTS_MAX = 400, OPS_MAX = 4 };

/* A request of the client, and its answer. */
struct asked {
    uint64_t id;
    struct bytes command; /* not in AT */
    struct result *result;
    enum err error;
    bool answered;
};

struct test {
    struct multi_harness harness;
    struct asked asked[REQUESTS_MAX];
    size_t count;
    bool coordinator_died;              /* so the leaders look for commits that it has left */
    const struct harness_group *closed; /* answers all commands with ERR_PARTITION_DOWN; NULL: none */
    uint64_t clock_us;
    size_t errors[3]; /* answers that are OK, refusals, unknown */
};

/* ---- raft actors ------------------------------------------------------------------------------------------------ */

static void append_entry(struct harness_group *g, struct entry *e, uint64_t barrier)
{
    struct apply_entries *m = MSG_NEW(struct apply_entries, APPLY_ENTRIES, release_apply_entries);
    e->index = ++g->index;
    e->term = 1;
    m->entries = entries_create(1, e->data.size);
    entries_add(m->entries, e);
    if (barrier != 0) {
        m->barrier_count = MULTI_CLIENT + 1;
        m->barriers[MULTI_CLIENT] = barrier;
    }
    ACTOR_SEND(g->actors.apply, m);
}

/* The groups agree on the feature level that they need for their rows in kv.db. */
static void agree(struct multi_harness *h)
{
    struct configuration *c = mem_zalloc(sizeof(*c));
    struct buffer bytes = {0};
    *c = (struct configuration){.cluster_id = 5, .count = 1, .feature_level = FEATURE_LEVEL_PARTITIONS};
    c->members[0] = (struct member){.id = 1, .voter_incoming = true, .voter_outgoing = true};
    (void)snprintf(c->members[0].name, sizeof(c->members[0].name), "n1");
    configuration_encode(c, &bytes);
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        struct entry e = {.type = ENTRY_CONFIG, .data = view_of(bytes.data, bytes.size)};
        append_entry(&h->groups[i], &e, 0);
        h->groups[i].actors.group = (uint32_t)i; /* barriers name it */
    }
    buffer_free(&bytes);
    mem_free(c);
}

/* The leader appends the command with the next number, refuses it, or loses it with all that is lost in its term. */
static void propose(struct test *t, struct harness_group *g, struct raft_propose *m)
{
    struct multi_harness *h = &t->harness;
    uint64_t luck = random_below(&h->seed, 100);
    if (g == t->closed) {
        answer_down(&h->actors, m->request_id, 0);
    } else if (luck < 3) {
        answer_error(&h->actors, m->request_id, ERR_LEADER_CHANGED);
    } else if (luck < 6 && REQUEST_CLIENT_OF(m->request_id) == MULTI_CLIENT) {
        struct entry noop = {.type = ENTRY_NOOP};
        append_entry(g, &noop, m->request_id);
    } else {
        struct entry e = {.type = ENTRY_COMMAND, .origin = ORIGIN, .request_id = m->request_id};
        if (command_takes_revision(bytes_view(&m->command))) {
            command_set_revision(m->command.data, m->command.size, ++h->revision);
        }
        e.data = bytes_view(&m->command);
        append_entry(g, &e, 0);
    }
    MSG_FREE(m);
}

static void step(struct test *t)
{
    struct multi_harness *h = &t->harness;
    struct harness_group *g = &h->groups[random_below(&h->seed, MULTI_GROUPS)];
    for (size_t i = 0; i < MULTI_GROUPS; i++) { /* harness_step drops proposals */
        struct msg *m = NULL;
        while ((m = harness_take(h->groups[i].actors.raft)) != NULL) {
            if (m->kind == RAFT_PROPOSE) {
                propose(t, &h->groups[i], (struct raft_propose *)m);
            } else if (m->kind == RAFT_READ) {
                harness_confirm(h, &h->groups[i], m);
            } else {
                msg_free_base(&m);
            }
        }
    }
    harness_step(h);
    if (random_below(&h->seed, 200) == 0) {
        harness_flush(g);
    }
}

/* ---- the client --------------------------------------------------------------------------------------------------- */

/* A key, or a range of keys, also to the end. */
static void pick_range(struct multi_harness *h, char *room, struct view *key, struct view *range_end)
{
    size_t first = (size_t)random_below(&h->seed, MULTI_KEYS - 1);
    *key = harness_key(first, room);
    if (random_below(&h->seed, 6) == 0) {
        *range_end = view_of("\0", 1);
    } else if (random_below(&h->seed, 2) == 0) {
        *range_end = harness_key(first + 1 + (size_t)random_below(&h->seed, MULTI_KEYS - first - 1), room + 2);
    }
}

static struct txn_op pick_op(struct multi_harness *h, char *room, size_t put)
{
    struct txn_op op = {.kind = TXN_RANGE};
    switch (random_below(&h->seed, 4)) {
    case 0:
        pick_range(h, room, &op.range.key, &op.range.range_end);
        op.range.limit = (int64_t)random_below(&h->seed, 5);
        op.range.sort_order = (enum sort_order)random_below(&h->seed, 3);
        op.range.sort_target = (enum sort_target)random_below(&h->seed, 5);
        op.range.keys_only = random_below(&h->seed, 3) == 0;
        op.range.count_only = random_below(&h->seed, 5) == 0;
        return op;
    case 1: /* keys below those of the puts, because a transaction changes each key once */
        op.kind = TXN_DELETE_RANGE;
        op.flags = random_below(&h->seed, 2) == 0 ? COMMAND_PREV_KV : 0;
        op.key = harness_key((size_t)random_below(&h->seed, 8), room);
        op.range_end = random_below(&h->seed, 2) == 0 ? view_of(NULL, 0) : harness_key(12, room + 2);
        return op;
    default:
        op.kind = TXN_PUT;
        op.key = harness_key(12 + 4 * put + (size_t)random_below(&h->seed, 4), room);
        op.flags = random_below(&h->seed, 3) == 0 ? COMMAND_PREV_KV : 0;
        op.flags |= random_below(&h->seed, 8) == 0 ? COMMAND_IGNORE_VALUE : 0;
        op.value = (op.flags & COMMAND_IGNORE_VALUE) != 0 ? view_of(NULL, 0) : view_of("value and more", 1 + put * 3);
        return op;
    }
}

static struct txn_compare pick_compare(struct multi_harness *h, char *room)
{
    struct txn_compare c = {.target = (enum txn_compare_target)random_below(&h->seed, 4)};
    c.result = (enum txn_compare_result)random_below(&h->seed, 4);
    pick_range(h, room, &c.key, &c.range_end);
    if (c.target == TXN_VALUE) {
        c.value = view_of("value", 1 + (size_t)random_below(&h->seed, 4));
    } else {
        c.number = (int64_t)random_below(&h->seed, c.target == TXN_VERSION ? 3 : (uint64_t)h->revision);
    }
    return c;
}

/* A transaction with a nested one in each branch. */
static void pick_txn(struct multi_harness *h, struct buffer *out)
{
    static char rooms[32][4];
    struct txn_compare compares[2], inner_compare = pick_compare(h, rooms[0]);
    struct txn_op ops[2][OPS_MAX], inner_ops[2] = {pick_op(h, rooms[1], 4), pick_op(h, rooms[2], 4)};
    size_t room = 3;
    struct txn_body inner = {.compares = &inner_compare, .compare_count = 1};
    inner.success = &inner_ops[0];
    inner.failure = &inner_ops[1];
    inner.success_count = inner.failure_count = 1;
    for (size_t i = 0; i < 2; i++) {
        compares[i] = pick_compare(h, rooms[room++]);
        for (size_t k = 0; k < OPS_MAX; k++) {
            ops[i][k] = pick_op(h, rooms[room++], k);
        }
        ops[i][random_below(&h->seed, OPS_MAX)] = (struct txn_op){.kind = TXN_TXN, .txn = &inner};
    }
    const struct txn_body body = {.compares = compares,
                                  .compare_count = random_below(&h->seed, 3),
                                  .success = ops[0],
                                  .success_count = OPS_MAX,
                                  .failure = ops[1],
                                  .failure_count = OPS_MAX};
    txn_body_encode(&body, out);
}

static struct bytes encoded(const struct command *c)
{
    struct bytes out = {.data = mem_alloc(command_size(c)), .size = command_size(c)};
    command_encode(c, out.data);
    return out;
}

/* Sends the command as a client actor does. group: MULTI_GROUPS: to the multi actor. */
static void send_command(struct test *t, const struct command *c, size_t group)
{
    struct multi_harness *h = &t->harness;
    CU_ASSERT_FATAL(t->count < REQUESTS_MAX);
    struct asked *a = &t->asked[t->count++];
    a->id = REQUEST_ID(0, ++h->request);
    a->command = encoded(c);
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->request_id = a->id;
    m->deadline_us = UINT64_MAX;
    m->command = encoded(&(struct command){.op = COMMAND_AT, .inner = bytes_view(&a->command)});
    ACTOR_SEND(group == MULTI_GROUPS ? h->multi : h->groups[group].actors.raft, m);
}

static void ask(struct test *t)
{
    struct multi_harness *h = &t->harness;
    char room[4];
    struct command c = {.op = COMMAND_PUT, .value = view_of_text("single")};
    struct buffer body = {0};
    size_t group = MULTI_GROUPS;
    if (random_below(&h->seed, 3) == 0) {
        size_t key = (size_t)random_below(&h->seed, MULTI_KEYS);
        c.key = harness_key(key, room);
        group = harness_group_of(key);
    } else if (random_below(&h->seed, 5) == 0) {
        c = (struct command){.op = COMMAND_DELETE_RANGE, .flags = COMMAND_PREV_KV, .key = harness_key(6, room)};
        c.range_end = harness_key(9 + (size_t)random_below(&h->seed, MULTI_KEYS - 9), room + 2);
    } else {
        pick_txn(h, &body);
        c = (struct command){.op = COMMAND_TXN, .body = view_of(body.data, body.size)};
    }
    send_command(t, &c, group);
    buffer_free(&body);
}

static void take_answers(struct test *t)
{
    struct client_reply *reply = NULL;
    while ((reply = (struct client_reply *)harness_find(t->harness.client, CLIENT_REPLY)) != NULL) {
        for (size_t i = 0; i < t->count; i++) {
            struct asked *a = &t->asked[i];
            if (a->id == reply->request_id) {
                CU_ASSERT_FALSE(a->answered);
                a->answered = true;
                a->error = reply->error;
                a->result = reply->result;
                reply->result = NULL;
                if (a->error == OK && a->result->error != OK) {
                    a->error = a->result->error;
                }
            }
        }
        MSG_FREE(reply);
    }
}

/* ---- the reference --------------------------------------------------------------------------------------------------- */

static int by_revision(const void *left, const void *right)
{
    const struct asked *a = *(const struct asked *const *)left;
    const struct asked *b = *(const struct asked *const *)right;
    return (a->result->revision > b->result->revision) - (a->result->revision < b->result->revision);
}

static void compare_pairs(const struct result *found, const struct result *wanted)
{
    CU_ASSERT_EQUAL_FATAL(found->kv_count, wanted->kv_count);
    for (size_t i = 0; i < found->kv_count; i++) {
        CU_ASSERT_TRUE(view_equal(found->kvs[i].key, wanted->kvs[i].key));
        CU_ASSERT_TRUE(view_equal(found->kvs[i].value, wanted->kvs[i].value));
        CU_ASSERT_EQUAL(found->kvs[i].mod_revision, wanted->kvs[i].mod_revision);
        CU_ASSERT_EQUAL(found->kvs[i].create_revision, wanted->kvs[i].create_revision);
        CU_ASSERT_EQUAL(found->kvs[i].version, wanted->kvs[i].version);
    }
}

static void compare_results(const struct result *found, const struct result *wanted)
{
    CU_ASSERT_EQUAL_FATAL(found->response_count, wanted->response_count);
    CU_ASSERT_EQUAL(found->succeeded, wanted->succeeded);
    CU_ASSERT_EQUAL(found->count, wanted->count);
    CU_ASSERT_EQUAL(found->more, wanted->more);
    compare_pairs(found, wanted);
    for (size_t i = 0; i < found->response_count; i++) {
        const struct result *inner = found->responses[i].result;
        CU_ASSERT_EQUAL(found->responses[i].kind, wanted->responses[i].kind);
        if (found->responses[i].kind != TXN_TXN) {
            CU_ASSERT_EQUAL(inner->revision, wanted->responses[i].result->revision);
        }
        compare_results(inner, wanted->responses[i].result); /* two levels */
    }
}

/* Carries out the request in the store that has all keys. */
static struct result *refer(struct multi_harness *h, const struct asked *a)
{
    struct bytes at =
        encoded(&(struct command){.op = COMMAND_AT, .revision = a->result->revision, .inner = bytes_view(&a->command)});
    struct entry e = {.index = ++h->reference.index, .term = 1, .type = ENTRY_COMMAND, .data = bytes_view(&at)};
    struct result *result = NULL;
    CU_ASSERT_EQUAL_FATAL(kv_apply(h->reference.kv, &e, h->now_us, true, &result), OK);
    kv_release(h->reference.kv);
    bytes_free(&at);
    return result;
}

static struct result *read_all(struct kv *kv, int64_t revision)
{
    const struct query everything = {
        .key = view_of("a", 1), .range_end = view_of("\0", 1), .at_revision = revision, .serializable = true};
    struct query *q = query_create(&everything);
    struct kv_read *read = kv_read_start(kv, &q);
    bool done = false;
    while (!done) {
        CU_ASSERT_EQUAL_FATAL(kv_read_step(kv, read, 1000, &done), OK);
    }
    kv_release(kv);
    return kv_read_finish(&read);
}

static void check_keys(struct multi_harness *h)
{
    struct result *wanted = read_all(h->reference.kv, h->revision);
    struct result *found = result_create();
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        struct result *part = read_all(h->groups[i].kv, h->revision);
        for (size_t k = 0; k < part->kv_count; k++) {
            result_add(found, &part->kvs[k], false);
        }
        result_free(&part);
    }
    compare_pairs(found, wanted);
    result_free(&found);
    result_free(&wanted);
}

static void check(struct test *t)
{
    const struct asked *order[REQUESTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < t->count; i++) {
        const struct asked *a = &t->asked[i];
        CU_ASSERT_TRUE_FATAL(a->answered);
        t->errors[a->error == OK ? 0 : a->error == ERR_TIMEOUT ? 2 : 1]++;
        if (a->error == OK) {
            order[count++] = a;
        }
    }
    qsort(order, count, sizeof(order[0]), by_revision);
    for (size_t i = 0; i < count; i++) {
        struct result *wanted = refer(&t->harness, order[i]);
        CU_ASSERT_EQUAL(wanted->error, OK);
        compare_results(order[i]->result, wanted);
        result_free(&wanted);
    }
    check_keys(&t->harness);
}

/* ---- tests -------------------------------------------------------------------------------------------------------------- */

/* Lets everything go on until all requests are answered and all commits are over. */
static void settle(struct test *t)
{
    struct multi_harness *h = &t->harness;
    for (size_t i = 0; i < 200000; i++) {
        struct multi_metrics metrics;
        size_t answered = 0;
        struct kv_commit unfinished;
        bool busy = false;
        step(t);
        take_answers(t);
        for (size_t k = 0; k < t->count; k++) {
            answered += t->asked[k].answered ? 1 : 0;
        }
        for (size_t k = 0; k < MULTI_GROUPS; k++) {
            busy = busy || kv_unfinished_commit(h->groups[k].kv, &unfinished);
            if (t->coordinator_died && i % 1000 == 999) {
                struct apply_clock *clock = MSG_NEW(struct apply_clock, APPLY_CLOCK, NULL);
                clock->group = (uint32_t)k;
                clock->term = 1;
                clock->leads = true;
                clock->cluster_time_us = t->clock_us += SECOND_US;
                ACTOR_SEND(h->groups[k].actors.apply, clock);
            }
        }
        multi_actor_metrics(h->multi->self, &metrics);
        if (answered == t->count && !busy && metrics.steps == 0) {
            return;
        }
    }
    CU_FAIL("a request is not answered, or a change is not over");
}

static void test_free(struct test *t)
{
    for (size_t i = 0; i < t->count; i++) {
        bytes_free(&t->asked[i].command);
        result_free(&t->asked[i].result);
    }
    harness_close(&t->harness);
    mem_free(t);
}

static void commits_are_those_of_one_store(void)
{
    size_t errors[3] = {0};
    for (uint64_t seed = 1; seed <= short_or_long(3, 10) && CU_get_number_of_failures() == 0; seed++) {
        struct test *t = mem_zalloc(sizeof(*t));
        harness_open(&t->harness, seed);
        agree(&t->harness);
        for (size_t i = 0; i < 200; i++) {
            ask(t);
            for (uint64_t k = random_below(&t->harness.seed, 60); k > 0; k--) {
                step(t);
                take_answers(t);
            }
        }
        settle(t);
        check(t);
        for (size_t i = 0; i < 3; i++) {
            errors[i] += t->errors[i];
        }
        if (CU_get_number_of_failures() > 0) {
            printf("seed %" PRIu64 "\n", seed);
        }
        test_free(t);
    }
    CU_ASSERT_TRUE(errors[0] > short_or_long(150, 500));
    CU_ASSERT_TRUE(errors[1] > short_or_long(6, 20));
    CU_ASSERT_EQUAL(errors[2], 0);
}

static void empty_queue(struct actor *a)
{
    struct msg *m = NULL;
    while ((m = harness_take(a)) != NULL) {
        msg_free_base(&m);
    }
}

/* The multi actor's node dies, and what it has proposed still arrives. Then another node's multi actor takes its place. */
static void kill_coordinator(struct test *t)
{
    struct multi_harness *h = &t->harness;
    empty_queue(h->multi);
    h->multi->ops->destroy(h->multi->self);
    h->multi->ops = NULL;
    for (size_t i = 0; i < 200; i++) {
        for (size_t k = 0; k < MULTI_GROUPS; k++) {
            struct msg *m = harness_find(h->groups[k].actors.raft, RAFT_PROPOSE);
            if (m != NULL) {
                propose(t, &h->groups[k], (struct raft_propose *)m);
            }
            harness_round(h->groups[k].actors.apply, h->now_us);
        }
    }
    empty_queue(h->multi);
    struct actor *next = multi_actor_create(MULTI_CLIENT, &h->config, 0, &h->actors);
    h->multi->ops = next->ops;
    h->multi->self = next->self;
    next->ops = NULL;
    actor_destroy(next);
    harness_started(h->multi, h->now_us);
    harness_send_map(h);
    t->coordinator_died = true;
}

/* Puts a key of each group. */
static void ask_all_groups(struct test *t)
{
    static const char *const keys[MULTI_GROUPS] = {"aa", "da", "ha"};
    struct txn_op ops[MULTI_GROUPS];
    struct buffer body = {0};
    for (size_t i = 0; i < MULTI_GROUPS; i++) {
        ops[i] = (struct txn_op){.kind = TXN_PUT, .key = view_of_text(keys[i]), .value = view_of_text("all")};
    }
    txn_body_encode(&(struct txn_body){.success = ops, .success_count = MULTI_GROUPS}, &body);
    send_command(t, &(struct command){.op = COMMAND_TXN, .body = view_of(body.data, body.size)}, MULTI_GROUPS);
    buffer_free(&body);
}

/* The coordinator may die after any of its steps. The leaders of the groups notice it, and the commit happens in all
 * groups or in none. Writes that have waited go on. */
static void a_dead_coordinator_leaves_no_half_commit(void)
{
    size_t happened = 0;
    enum { ROUNDS = 60 };
    for (uint64_t round = 0; round < ROUNDS; round += short_or_long(3, 1)) {
        struct test *t = mem_zalloc(sizeof(*t));
        harness_open(&t->harness, round + 1);
        agree(&t->harness);
        ask_all_groups(t);
        for (uint64_t i = 0; i < round * 4; i++) {
            step(t);
        }
        kill_coordinator(t);
        send_command(t, &(struct command){.op = COMMAND_PUT, .key = view_of_text("hb")}, 2);
        take_answers(t);
        t->asked[0].answered = true; /* its client is gone, too */
        settle(t);
        CU_ASSERT_TRUE(t->asked[1].error == OK || t->asked[1].error == ERR_PREPARED ||
                       t->asked[1].error == ERR_LEADER_CHANGED);
        size_t found = 0;
        for (size_t i = 0; i < MULTI_GROUPS; i++) {
            struct result *all = read_all(t->harness.groups[i].kv, t->harness.revision);
            for (size_t k = 0; k < all->kv_count; k++) {
                found += view_equal(all->kvs[k].value, view_of_text("all")) ? 1 : 0;
            }
            result_free(&all);
        }
        CU_ASSERT_TRUE(found == 0 || found == MULTI_GROUPS);
        happened += found > 0 ? 1 : 0;
        test_free(t);
    }
    CU_ASSERT_TRUE(happened > short_or_long(1, 5));
    CU_ASSERT_TRUE(happened < short_or_long(ROUNDS / 3 - 1, ROUNDS - 5));
}

/* Group 1 rejects its probe, and group 2 its PREPARE. */
static void a_closed_group_is_named_and_nothing_changes(void)
{
    for (size_t group = 1; group < MULTI_GROUPS; group++) {
        struct test *t = mem_zalloc(sizeof(*t));
        harness_open(&t->harness, group);
        agree(&t->harness);
        t->closed = &t->harness.groups[group];
        const struct command all = {.op = COMMAND_DELETE_RANGE, .key = view_of("a", 1), .range_end = view_of("\0", 1)};
        send_command(t, &all, MULTI_GROUPS);
        settle(t);
        CU_ASSERT_EQUAL_FATAL(t->asked[0].error, ERR_PARTITION_DOWN);
        CU_ASSERT_EQUAL(t->asked[0].result->down_group, group);
        check(t);
        test_free(t);
    }
}

SUITE("node multi: two-phase commits", TEST(commits_are_those_of_one_store),
      TEST(a_dead_coordinator_leaves_no_half_commit), TEST(a_closed_group_is_named_and_nothing_changes))
