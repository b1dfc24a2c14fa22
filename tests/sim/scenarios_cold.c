/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scenarios_cold.c: see scenarios.h. The store is ten times the page cache, and the disks are a cloud's. One tenant
 * looks up random keys, while the other clients use a few hot ones.
 */
#include "scenarios.h"
#include "whole.h"

#include "rpc.pb-c.h"

#include <stdio.h>
#include <string.h>

#define SECOND_US   UINT64_C(1000000)
#define KEY_BYTES   5
#define VALUE_BYTES 6000
#define KEYS        4000
#define SCATTER     1567 /* coprime to KEYS */
#define WRITERS     20
#define CACHE_PAGES 600
#define IOPS        3000
#define READ_US     700
#define MEASURE_S   2

static struct cold_state {
    struct cluster *cluster;
    uint64_t keys_per_read;
    uint64_t keys_sent, keys_read, in_flight;
    bool runs;
} cold;

void scenarios_cold_draw(struct cluster *c)
{
    uint64_t random = c->seed ^ UINT64_C(0x636f6c64);
    if (random_below(&random, 5) != 0) {
        return;
    }
    const struct disk_cache cache = {.pages = UINT64_C(4) << random_below(&random, 4),
                                     .read_us = 100 + random_below(&random, 2000),
                                     .between_reads_us = random_below(&random, SECOND_US / IOPS)};
    c->load.has_cold_reads = true;
    for (size_t i = 0; i < c->node_count; i++) {
        disk_set_cache(c->disk, i + 1, &cache);
    }
}

/* ---- the tenant ------------------------------------------------------------------------------------------ */

struct tenant_call {
    struct port_call call;
    struct port *port;
    enum method_kind method;
    port_fn *next;
};

static void on_message(struct port_call *call, struct view message)
{
    if (((struct tenant_call *)call)->method != METHOD_RANGE) {
        return;
    }
    Etcdserverpb__RangeResponse *r = etcdserverpb__range_response__unpack(NULL, message.size, message.data);
    bool is_right = r->n_kvs == cold.keys_per_read && (size_t)r->count == r->n_kvs;
    for (size_t i = 0; is_right && i < r->n_kvs; i++) {
        is_right = r->kvs[i]->value.len == VALUE_BYTES &&
                   memcmp(r->kvs[i]->value.data, r->kvs[i]->key.data, KEY_BYTES) == 0 &&
                   (i == 0 || memcmp(r->kvs[i - 1]->key.data, r->kvs[i]->key.data, KEY_BYTES) < 0);
    }
    stage_expect(cold.cluster, is_right, "a cold read returns each key once, with its value");
    cold.keys_read += r->n_kvs;
    etcdserverpb__range_response__free_unpacked(r, NULL);
}

static void on_ended(struct port_call *call, enum err error)
{
    struct tenant_call *ended = (struct tenant_call *)call;
    cold.in_flight--;
    if (cold.runs && error != ERR_CLOSED) {
        stage_expect(cold.cluster, error == OK, "the tenant's requests succeed");
        port_later(ended->port, 0, ended->next);
    }
    mem_free(ended);
}

static void send_request(struct port *port, enum method_kind method, const ProtobufCMessage *request, port_fn *next)
{
    static const struct port_handlers handlers = {.message = on_message, .ended = on_ended};
    cold.in_flight++;
    struct tenant_call *call = mem_alloc(sizeof(*call));
    *call = (struct tenant_call){.call.handlers = &handlers, .port = port, .method = method, .next = next};
    port_flood(port, &call->call, method, UINT64_MAX, request);
}

/* These keys follow those of the other clients. */
static ProtobufCBinaryData key_of(uint64_t number, char text[KEY_BYTES + 1])
{
    (void)snprintf(text, KEY_BYTES + 1, "z%04" PRIu64, number % KEYS);
    return (ProtobufCBinaryData){KEY_BYTES, (uint8_t *)text};
}

static void fill(struct port *port)
{
    char key[KEY_BYTES + 1];
    uint8_t value[VALUE_BYTES] = {0};
    if (cold.keys_sent == KEYS) {
        return;
    }
    Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
    request.key = key_of(cold.keys_sent++ * SCATTER % KEYS, key);
    memcpy(value, key, KEY_BYTES);
    request.value = (ProtobufCBinaryData){sizeof(value), value};
    send_request(port, METHOD_PUT, &request.base, fill);
}

static void read_at_random(struct port *port)
{
    char key[KEY_BYTES + 1], end[KEY_BYTES + 1];
    uint64_t first = whole_draw_below(cold.cluster->whole, KEYS - cold.keys_per_read);
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    request.key = key_of(first, key);
    if (cold.keys_per_read > 1) {
        request.range_end = key_of(first + cold.keys_per_read, end);
    }
    send_request(port, METHOD_RANGE, &request.base, read_at_random);
}

/* Its lookup is needed on every node. */
static void compare_at_random(struct port *port)
{
    char key[KEY_BYTES + 1];
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares = &compare;
    Etcdserverpb__RequestOp op = ETCDSERVERPB__REQUEST_OP__INIT, *ops = &op;
    Etcdserverpb__DeleteRangeRequest deletion = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    compare.key = deletion.key = key_of(whole_draw_below(cold.cluster->whole, KEYS), key);
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__VALUE; /* no value is empty */
    op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
    op.request_delete_range = &deletion;
    request.n_compare = request.n_success = 1;
    request.compare = &compares;
    request.success = &ops;
    send_request(port, METHOD_TXN, &request.base, compare_at_random);
}

/* ---- the scenarios --------------------------------------------------------------------------------------- */

static void prepare(struct cluster *c, size_t partitions)
{
    static const uint32_t weights[WHOLE_KINDS] = {[WHOLE_PUT] = 1, [WHOLE_READ] = 1};
    whole_use(c, partitions);
    memcpy(c->whole->weights, weights, sizeof(weights));
    c->is_large = c->whole->has_other_keys = true;
    c->whole->think_us_max = 20000;
    for (size_t i = 0; i < c->node_count; i++) {
        struct config *config = &c->machines[i].config;
        config->raft.pace_ms = 4;
        config->raft.read_lag_max_entries = 20000;
        config->kv.flush_interval_ms = 0;
        config->kv.flush_changes_max = 0;
        config->kv.overlay_bytes_max = 4 << 20;
        config->kv.cache_bytes_max = config->kv.key_cache_bytes_max = 1 << 20;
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

static bool is_idle(const struct cluster *c, size_t unused)
{
    UNUSED(c);
    UNUSED(unused);
    return cold.in_flight == 0 && cold.keys_sent == KEYS;
}

static uint64_t disk_reads(const struct cluster *c)
{
    struct disk_figures figures;
    disk_figures(c->disk, &figures);
    return figures.reads;
}

/* The tenant uses n1. */
static void start_tenant(struct cluster *c, port_fn *work, size_t workers)
{
    cold.runs = true;
    for (size_t i = 0; i < workers; i++) {
        port_later(port_of(c, 0, 0), 0, work);
    }
    stage_pass(c, 1000);
}

static void fill_store(struct cluster *c, uint64_t keys_per_read)
{
    stage_start(c, 0, c->node_count);
    (void)stage_settle(c, c->node_count);
    cold = (struct cold_state){.cluster = c, .keys_per_read = keys_per_read};
    start_tenant(c, fill, WRITERS);
    stage_wait(c, is_idle, 0, 60000, "the store is filled");
    stage_pass(c, 3000);
}

/* Returns the latencies of the other clients. */
static struct whole_percentiles saturate_disk(struct cluster *c, size_t node, port_fn *work, size_t workers)
{
    const struct disk_cache cache = {.pages = CACHE_PAGES, .read_us = READ_US, .between_reads_us = SECOND_US / IOPS};
    disk_set_cache(c->disk, node + 1, &cache);
    start_tenant(c, work, workers);
    uint64_t reads_before = disk_reads(c);
    const struct whole_percentiles busy = whole_steady_measure(c, MEASURE_S * 1000);
    uint64_t iops = (disk_reads(c) - reads_before) / MEASURE_S;
    if (iops < IOPS * 8 / 10) {
        cluster_fail(c, "cold lookups leave the disk idle: %" PRIu64 " of %d IOPS", iops, IOPS);
    }
    cold.runs = false;
    stage_wait(c, is_idle, 0, 5000, "the tenant has all responses");
    return busy;
}

static void read_beside_others(struct cluster *c, size_t readers, uint64_t keys_per_read)
{
    fill_store(c, keys_per_read);
    runner_keep_caches(c->runner);
    const struct whole_percentiles idle = whole_steady_measure(c, MEASURE_S * 1000);
    const struct whole_percentiles busy = saturate_disk(c, 0, read_at_random, readers);
    for (enum whole_measure m = MEASURE_WRITES; m <= MEASURE_READS; m++) {
        if (busy.p99_us[m] >= 5 * idle.p99_us[m]) {
            cluster_fail(c, "hot keys wait for cold ones: p99 of %s rises from %" PRIu64 " to %" PRIu64 " us",
                         m == MEASURE_WRITES ? "writes" : "reads", idle.p99_us[m], busy.p99_us[m]);
        }
    }
    stage_expect(c, cold.keys_read > readers * keys_per_read, "cold reads finish");
}

static void cold_gets(struct cluster *c)
{
    read_beside_others(c, 100, 1);
}

static void cold_lists(struct cluster *c)
{
    read_beside_others(c, 32, 40);
}

static void cold_list_alone(struct cluster *c)
{
    read_beside_others(c, 1, 80);
}

static void cold_compares(struct cluster *c)
{
    fill_store(c, 0);
    (void)saturate_disk(c, 0, compare_at_random, 100);
}

const struct scenario scenarios_cold[] = {
    {"cold_gets", 3, 3, 3, POLICY_HEAL_NEVER, 1000, 0, false, prepare_one_group, cold_gets},
    {"cold_lists", 3, 3, 3, POLICY_HEAL_NEVER, 1000, 0, false, prepare_one_group, cold_lists},
    {"cold_list_alone", 3, 3, 3, POLICY_HEAL_NEVER, 1000, 0, false, prepare_one_group, cold_list_alone},
    {"cold_compares", 3, 3, 3, POLICY_HEAL_NEVER, 1000, 0, false, prepare_one_group, cold_compares},
    {"cold_lists_with_partitions", 3, 3, 3, POLICY_HEAL_NEVER, 1000, 0, false, prepare_partitions, cold_lists},
};
const size_t scenarios_cold_count = ARRAY_COUNT(scenarios_cold);
