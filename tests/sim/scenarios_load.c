/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_load.c: see scenarios.h. One tenant writes as fast as it can, or faster. Files must stay bounded, and
 * goodput must not collapse. The disks are slow, so that about a hundred puts per second saturate them.
 */
#include "placements.h"
#include "scenarios.h"
#include "whole.h"

#include "rpc.pb-c.h"

#include <string.h>

#define SECOND_US    UINT64_C(1000000)
#define TICK_US      UINT64_C(20000)
#define VALUE_BYTES  1900
#define ROW_BYTES    (VALUE_BYTES + 80)
#define KEEP_S       10
#define WORKERS      20 /* of the closed loop, at each node */
#define ATTEMPTS_MAX 3
#define LEASE_TTL_S  10
#define SYNC_US      10000
#define REPLY_US     20000 /* of CPU time, if the CPU is the bottleneck */
#define BYTE_NS      1000  /* of a write, if the disk is */

#define WAL_BYTES_MAX  (3 << 20)
#define LOG_KEEP_BYTES (1 << 20)
#define LOG_BYTES_MAX  (8 * LOG_KEEP_BYTES)

struct put {
    struct port_call call;
    size_t node;
    unsigned attempt;
    uint64_t sent_us;
};

struct counts {
    uint64_t done, failed, slowest_us;
};

static struct load_state {
    struct cluster *cluster;
    size_t leader;
    bool runs;
    uint64_t rate; /* puts per second; 0: a closed loop */
    uint64_t workers;
    uint64_t timeout_us;
    struct counts counts;
    struct sender {
        uint64_t in_flight, owed_micro_puts;
        uint64_t due[ATTEMPTS_MAX];
    } senders[CLUSTER_NODES_MAX];
    struct port_call lease_call;
    uint64_t renewed_us; /* 0: the lease is not granted yet */
} load;

/* ---- the tenant ------------------------------------------------------------------------------------------ */

static void on_put_ended(struct port_call *call, enum err error)
{
    struct put *put = (struct put *)call;
    struct sender *s = &load.senders[put->node];
    uint64_t took_us = load.runs ? runner_exact_us(load.cluster->runner) - put->sent_us : 0;
    s->in_flight--;
    if (error == OK && took_us <= load.timeout_us) {
        load.counts.done++;
        load.counts.slowest_us = MAX(load.counts.slowest_us, took_us);
    } else {
        load.counts.failed++;
        if (put->attempt + 1 < ATTEMPTS_MAX) {
            s->due[put->attempt + 1]++;
        }
    }
    mem_free(put);
}

static void send_put(struct port *port, unsigned attempt)
{
    static const struct port_handlers handlers = {.ended = on_put_ended};
    struct cluster *c = load.cluster;
    char key[8];
    uint8_t value[VALUE_BYTES];
    memset(value, 1, sizeof(value)); /* no request of another client has this number */
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key =
        (ProtobufCBinaryData){model_key_text(whole_draw_below(c->whole, WHOLE_KEYS), key, sizeof(key)), (uint8_t *)key};
    request.value = (ProtobufCBinaryData){sizeof(value), value};
    struct put *put = mem_alloc(sizeof(*put));
    *put = (struct put){.call.handlers = &handlers,
                        .node = port_facts(port).node,
                        .attempt = attempt,
                        .sent_us = runner_exact_us(c->runner)};
    load.senders[put->node].in_flight++;
    port_flood(port, &put->call, METHOD_PUT, load.timeout_us, &request.base);
}

/* A retry waits for the next tick. */
static void tick(struct port *port)
{
    if (!load.runs) {
        return;
    }
    struct sender *s = &load.senders[port_facts(port).node];
    s->owed_micro_puts += load.rate * TICK_US / load.cluster->node_count;
    s->due[0] = load.rate != 0 ? s->owed_micro_puts / SECOND_US : load.workers - MIN(s->in_flight, load.workers);
    s->owed_micro_puts %= SECOND_US;
    for (unsigned attempt = ATTEMPTS_MAX; attempt-- > 0;) {
        for (; s->due[attempt] > 0; s->due[attempt]--) {
            send_put(port, attempt);
        }
    }
    port_later(port, TICK_US, tick);
}

static void on_lease_message(struct port_call *call, struct view message)
{
    /* The response to the grant has the same fields. */
    Etcdserverpb__LeaseKeepAliveResponse *response =
        etcdserverpb__lease_keep_alive_response__unpack(NULL, message.size, message.data);
    if (response->ttl > 0) {
        if (load.renewed_us != 0) {
            port_leave(call);
        }
        load.renewed_us = runner_exact_us(load.cluster->runner);
    }
    etcdserverpb__lease_keep_alive_response__free_unpacked(response, NULL);
}

static void ignore_end(struct port_call *call, enum err error)
{
    UNUSED(call);
    UNUSED(error);
}

static void keep_lease(struct port *port)
{
    static const struct port_handlers handlers = {.message = on_lease_message, .ended = ignore_end};
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseKeepAliveRequest renewal = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    grant.ttl = LEASE_TTL_S;
    grant.id = renewal.id = INT32_MAX;
    bool grants = load.renewed_us == 0;
    if (!load.runs) {
        return;
    }
    stage_expect(load.cluster,
                 grants || runner_exact_us(load.cluster->runner) < load.renewed_us + LEASE_TTL_S * SECOND_US,
                 "the lease is renewed in time");
    load.lease_call.handlers = &handlers;
    if (load.lease_call.port == NULL &&
        port_open(port, &load.lease_call, grants ? METHOD_LEASE_GRANT : METHOD_LEASE_KEEPALIVE, "", UINT64_MAX)) {
        port_send(&load.lease_call, grants ? &grant.base : &renewal.base);
    }
    port_later(port, LEASE_TTL_S * SECOND_US / 3, keep_lease);
}

static struct counts offer(struct cluster *c, uint64_t rate, uint64_t seconds)
{
    load.rate = rate;
    load.counts = (struct counts){0};
    stage_pass(c, seconds * 1000);
    return load.counts;
}

/* ---- the stage ------------------------------------------------------------------------------------------- */

/* The default settings, with buffers that are as much smaller as the disks are slower. */
static void prepare(struct cluster *c, size_t partitions)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 1, [WHOLE_READ] = 1};
    whole_use(c, partitions);
    memcpy(c->whole->weights, weights, sizeof(weights));
    c->whole->think_us_max = 2 * SECOND_US;
    c->whole->watch_us_max = 1000 * SECOND_US;
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        config->raft.heartbeat_ms = 100;
        config->raft.pace_ms = 4;
        config->raft.read_lag_max_entries = 20000;
        config->raft.uncommitted_bytes_max = 64 << 20;
        config->request_timeout_ms = 7000;
        config->kv.flush_interval_ms = 0;
        config->kv.flush_changes_max = 0;
        config->kv.flush_bytes_max = 256 << 10;
        config->kv.overlay_bytes_max = 1 << 20;
        config->compaction.keep_s = KEEP_S;
    }
}

static void prepare_one_group(struct cluster *c)
{
    prepare(c, 0);
}

static void prepare_partitions(struct cluster *c)
{
    prepare(c, 2);
}

/* One put fills a lane's budget, as one of 1 MiB does on a machine with 256 MiB. */
static void prepare_small_budget(struct cluster *c)
{
    prepare(c, 0);
    for (size_t i = 0; i < c->node_count; i++) {
        c->machines[i].config.raft.uncommitted_bytes_max = 24 << 10;
        c->machines[i].config.request_timeout_ms = 2000;
    }
}

static void charge_reply(struct cluster *c, struct actor *to, const struct msg *m)
{
    if (m->kind == CLIENT_REPLY && to != actor_self()) {
        runner_spend_us(c->runner, REPLY_US);
    }
}

static void start_load(struct cluster *c, uint64_t workers, const struct disk_faults *disk)
{
    stage_start(c, 0, c->node_count);
    size_t leader = stage_settle(c, c->node_count);
    load = (struct load_state){
        .cluster = c, .leader = leader, .runs = !c->failed, .workers = workers, .timeout_us = UINT64_MAX};
    for (size_t i = 0; i < c->node_count; i++) {
        disk_set_faults(c->disk, i + 1, disk);
        port_later(port_of(c, i, 0), 0, tick);
    }
    port_later(port_of(c, 0, 0), 0, keep_lease);
}

/* Returns the capacity in puts per second. */
static uint64_t begin(struct cluster *c, bool is_disk_bound)
{
    start_load(c, WORKERS, &(struct disk_faults){.sync_us_min = SYNC_US, .table_byte_ns = is_disk_bound ? BYTE_NS : 0});
    c->scenario_state.sent = is_disk_bound ? NULL : charge_reply;
    uint64_t failed = offer(c, 0, is_disk_bound ? 2 * KEEP_S : 1).failed;
    const struct counts steady = offer(c, 0, KEEP_S);
    stage_expect(c, failed + steady.failed == 0, "clients that wait for each response are only slowed down");
    return steady.done / KEEP_S;
}

/* ---- the scenarios --------------------------------------------------------------------------------------- */

static void expect_file(struct cluster *c, const char *name, uint64_t bytes_max)
{
    for (size_t i = 0; i < c->node_count && !c->failed; i++) {
        uint64_t bytes = disk_file_bytes(c->disk, i + 1, name);
        if (bytes == 0 || bytes > bytes_max) {
            cluster_fail(c, "files are bounded: %s of n%zu has %" PRIu64 " bytes; expected up to %" PRIu64, name, i + 1,
                         bytes, bytes_max);
        }
    }
}

/* The first seconds set the size of kv.db, because the buffers are empty and nothing is compacted yet. */
static void files_level_off(struct cluster *c)
{
    (void)begin(c, true);
    uint64_t early_bytes = disk_file_bytes(c->disk, 1, "group-0/kv-0.db");
    stage_expect(c, offer(c, 0, 4 * KEEP_S).done * ROW_BYTES > early_bytes, "the load could double the file");
    expect_file(c, "group-0/kv-0.db", early_bytes + early_bytes / 4);
    expect_file(c, "group-0/kv-0.db-wal", WAL_BYTES_MAX);
    expect_file(c, "raft.db", LOG_BYTES_MAX);
    expect_file(c, "raft.db-wal", LOG_BYTES_MAX);
    load.runs = false;
}

/* Its log keeps up, so the node is neither degraded nor catching up. */
static void apply_slowly(struct cluster *c, size_t after_leader)
{
    (void)begin(c, true);
    size_t node = (load.leader + after_leader) % c->node_count;
    disk_set_faults(c->disk, node + 1, &(struct disk_faults){.sync_us_min = SYNC_US, .table_byte_ns = 2 * BYTE_NS});
    stage_expect(c, offer(c, 0, 4 * KEEP_S).failed == 0, "the clients of the slower node are only slowed down");
    load.runs = false;
}

static void leader_applies_slowly(struct cluster *c)
{
    apply_slowly(c, 0);
}

static void follower_applies_slowly(struct cluster *c)
{
    apply_slowly(c, 1);
}

static void large_puts_take_turns(struct cluster *c)
{
    start_load(c, 12, &(struct disk_faults){.sync_us_min = 12 * SYNC_US});
    const struct counts counts = offer(c, 0, KEEP_S);
    stage_expect(c, counts.failed == 0, "a few large puts are only slowed down");
    stage_expect(c, counts.slowest_us / 1000 > c->machines[0].config.request_timeout_ms,
                 "they wait for longer than the request timeout");
    load.runs = false;
}

static void delay_install(struct cluster *c, struct actor *to, const struct msg *m)
{
    if (m->kind == APPLY_INSTALLED) {
        runner_pause_actor(to, runner_now_us(c->runner) + KEEP_S * SECOND_US);
        c->scenario_state.count++;
    }
}

/* The new replica stores the log meanwhile, so its leader calls it ready. */
static void new_replica_installs_slowly(struct cluster *c)
{
    start_load(c, 2, &(struct disk_faults){.sync_us_min = SYNC_US});
    placements_move(c, 1, 1, 0x1);
    (void)offer(c, 0, KEEP_S);
    c->scenario_state.sent = delay_install;
    placements_move(c, 1, 3, 0x7);
    stage_expect(c, offer(c, 0, KEEP_S + 5).failed == 0, "a node proxies until its new replica can serve");
    stage_expect(c, c->scenario_state.count > 0, "a snapshot is installed");
    load.runs = false;
}

/* Only n1 has the second partition. Another node stops for longer than a relay session may be silent, as under a CPU
 * quota, while n1's replies wait in its socket. */
static void proxy_is_paused(struct cluster *c)
{
    start_load(c, 2, &(struct disk_faults){.sync_us_min = SYNC_US});
    placements_move(c, 1, 1, 0x1);
    (void)offer(c, 0, KEEP_S);
    size_t proxy = load.leader == 1 ? 2 : 1;
    for (int round = 0; round < 3; round++) {
        while (load.senders[proxy].in_flight == 0 && !c->failed) {
            stage_pass(c, 1);
        }
        runner_pause_node(c->runner, proxy + 1, runner_now_us(c->runner) + 3 * SECOND_US);
        const struct counts counts = offer(c, 0, 6);
        stage_expect(c, counts.failed == 0, "a proxy's own pause fails no write");
        stage_expect(c, counts.slowest_us >= 3 * SECOND_US, "writes are in flight during the pause");
    }
    load.runs = false;
}

static void survive_overload(struct cluster *c, bool is_disk_bound, uint64_t times)
{
    uint64_t capacity = begin(c, is_disk_bound), term = c->checks.greatest_term;
    for (uint64_t timeout_s = 1; timeout_s <= 3 && !c->failed; timeout_s += 2) {
        load.timeout_us = timeout_s * SECOND_US;
        (void)offer(c, times * capacity, 6);
        uint64_t goodput = offer(c, times * capacity, 10).done / 10;
        (void)offer(c, capacity * 7 / 10, 5);
        const struct counts after = offer(c, capacity * 7 / 10, 3);
        if (goodput < capacity * 7 / 10) {
            cluster_fail(c, "goodput collapses: %" PRIu64 " of %" PRIu64 " puts per second", goodput, capacity);
        } else if (after.failed > 0 || after.slowest_us > SECOND_US / 2) {
            cluster_fail(
                c, "latency is not normal after 5 s: %" PRIu64 " puts failed, and the slowest took %" PRIu64 " ms",
                after.failed, after.slowest_us / 1000);
        }
    }
    stage_expect(c, c->checks.greatest_term == term, "there is no election");
    load.runs = false;
}

static void overloaded_cpu(struct cluster *c)
{
    survive_overload(c, false, 2);
}

static void overloaded_disk(struct cluster *c)
{
    survive_overload(c, true, 5);
}

#define SCENARIO(name, prepare, play)                                                \
    {                                                                                \
        name, 3, 3, 3, POLICY_HEAL_NEVER, 1000, LOG_KEEP_BYTES, false, prepare, play \
    }

const struct scenario scenarios_load[] = {
    SCENARIO("files_level_off", prepare_one_group, files_level_off),
    SCENARIO("files_level_off_with_partitions", prepare_partitions, files_level_off),
    SCENARIO("leader_applies_slowly", prepare_one_group, leader_applies_slowly),
    SCENARIO("follower_applies_slowly", prepare_one_group, follower_applies_slowly),
    SCENARIO("follower_applies_slowly_with_partitions", prepare_partitions, follower_applies_slowly),
    SCENARIO("large_puts_take_turns", prepare_small_budget, large_puts_take_turns),
    SCENARIO("new_replica_installs_slowly", prepare_partitions, new_replica_installs_slowly),
    SCENARIO("proxy_is_paused", prepare_partitions, proxy_is_paused),
    SCENARIO("overloaded_cpu", prepare_one_group, overloaded_cpu),
    SCENARIO("overloaded_cpu_with_partitions", prepare_partitions, overloaded_cpu),
    SCENARIO("overloaded_disk", prepare_one_group, overloaded_disk),
};
const size_t scenarios_load_count = ARRAY_COUNT(scenarios_load);
