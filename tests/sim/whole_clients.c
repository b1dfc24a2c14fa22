/* SPDX-License-Identifier: Apache-2.0 */
/* whole_clients.c: see whole.h. Each port has a client that makes one call after the other. */
#include "whole.h"

#include "node/request/routes.h"
#include "placement.h"
#include "rpc.pb-c.h"

#include <inttypes.h>

#define LAST_READS_US 2000000 /* between reads at the end of a run */
#define CLOSED_US     20000   /* until a client tries a port again that does not serve */
#define REPEATS_MAX   3
#define LATE_ONE_IN   20    /* requests over HTTP/2 that take longer than their connection may be idle */
#define DELAY_US_MAX  20000 /* of the others */

static port_fn act;

static struct whole_op *op_of(const struct whole_slot *slot)
{
    return &slot->cluster->whole->ops[slot->op];
}

static ProtobufCBinaryData key_of(uint32_t key, char room[8])
{
    return (ProtobufCBinaryData){model_key_text(key, room, 8), (uint8_t *)room};
}

/* ---- requests ---------------------------------------------------------------------------------------- */

static bool is_write(enum whole_kind kind)
{
    return kind == WHOLE_PUT || kind == WHOLE_TXN;
}

static bool uses_http2(const struct whole_slot *slot)
{
    const struct whole *w = slot->cluster->whole;
    return w->like_grpc && is_write(op_of(slot)->kind) &&
           slot == &w->slots[port_facts(slot->port).node][CLUSTER_CLIENTS - 1];
}

void whole_call(struct whole_slot *slot, enum method_kind method, const ProtobufCMessage *request)
{
    struct whole *w = slot->cluster->whole;
    const char *token = whole_token(w, &op_of(slot)->rights);
    if (uses_http2(slot)) {
        uint64_t delay_us = whole_draw_below(w, DELAY_US_MAX);
        delay_us += whole_draw_below(w, LATE_ONE_IN) == 0 ? WHOLE_IDLE_S * UINT64_C(1000000) : 0;
        port_call_by_grpc(slot->port, &slot->call, method, token, w->timeout_us, request, delay_us);
    } else if (port_open(slot->port, &slot->call, method, token, w->timeout_us)) {
        port_send(&slot->call, request);
    }
}

/* A put, or a transaction that puts the first, the middle and the last key. */
static void call_write(struct whole_slot *slot, const struct whole_op *op)
{
    const uint32_t keys[] = {op->first, (op->first + op->last) / 2, op->last};
    char names[ARRAY_COUNT(keys)][8];
    Etcdserverpb__PutRequest puts[ARRAY_COUNT(keys)];
    Etcdserverpb__RequestOp ops[ARRAY_COUNT(keys)], *success[ARRAY_COUNT(keys)];
    Etcdserverpb__Compare compare = ETCDSERVERPB__COMPARE__INIT, *compares = &compare;
    Etcdserverpb__TxnRequest txn = ETCDSERVERPB__TXN_REQUEST__INIT;
    struct buffer value = {0};
    buffer_u64(&value, slot->op + 1);
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        size_t at = txn.n_success;
        if (i == 0 || keys[i] != keys[i - 1]) {
            etcdserverpb__put_request__init(&puts[at]);
            etcdserverpb__request_op__init(&ops[at]);
            puts[at].key = compare.key = key_of(keys[i], names[i]);
            puts[at].value = (ProtobufCBinaryData){value.size, value.data};
            puts[at].lease = op->lease;
            ops[at].request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
            ops[at].request_put = &puts[at];
            success[txn.n_success++] = &ops[at];
        }
    }
    compare.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    compare.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    compare.mod_revision = op->named;
    txn.n_compare = 1;
    txn.compare = &compares;
    txn.success = success;
    whole_call(slot, op->kind == WHOLE_PUT ? METHOD_PUT : METHOD_TXN,
               op->kind == WHOLE_PUT ? &puts[0].base : &txn.base);
    buffer_free(&value);
}

static void call_range(struct whole_slot *slot, const struct whole_op *op)
{
    Etcdserverpb__RangeRequest range = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__DeleteRangeRequest deletion = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    char names[2][8];
    range.key = deletion.key = key_of(op->first, names[0]);
    deletion.range_end = key_of(op->last + 1, names[1]);
    range.range_end = op->first == op->last ? range.range_end : deletion.range_end;
    range.revision = op->kind == WHOLE_PAST ? op->named : 0;
    range.serializable = op->kind == WHOLE_LOCAL_READ;
    whole_call(slot, op->kind == WHOLE_DELETE ? METHOD_DELETE_RANGE : METHOD_RANGE,
               op->kind == WHOLE_DELETE ? &deletion.base : &range.base);
}

/* As an operator: the first map, a split, a merge, or now and then a cancellation. False: not now. */
static bool draw_map(struct cluster *c, struct partition_map *map)
{
    struct whole *w = c->whole;
    char problem[PARTITION_PROBLEM_MAX];
    char name[8];
    struct partition fresh = {.group = 0};
    if (w->map.count == 0) {
        partition_map_begin(map, "main");
        return w->answered > 50;
    }
    partition_map_copy(&w->map, map);
    if (map->transfer.phase != TRANSFER_NONE) {
        return whole_draw_below(w, w->cancels_one_in) == 0 && partition_map_cancel(map, problem) == OK;
    }
    if (whole_draw_below(w, w->partitions_most - 1) + 1 < map->count) {
        size_t at = whole_draw_below(w, map->count - 1);
        size_t side = whole_draw_below(w, 2);
        return partition_map_merge(map, map->items[at + side].group, map->items[at + 1 - side].group, problem) == OK;
    }
    fresh.automatic = c->groups->placements.automatic;
    fresh.voters = fresh.automatic ? 3 : 0;
    placement_found(&fresh, &c->checks.settled, NULL);
    bool lower = whole_draw_below(w, 2) == 0;
    struct view at = view_of(name, model_key_text(whole_draw_below(w, WHOLE_KEYS), name, sizeof(name)));
    return map->next_group <= WHOLE_GROUPS && partition_map_split(map, at, lower, &fresh, problem) == OK;
}

/* The map goes to the leader without the checks of the operator's command, so that groups also get keys at bad
 * moments. */
static void call_reshape(void *context, uint64_t unused)
{
    struct partition_map map = {0};
    UNUSED(unused);
    if (draw_map(context, &map)) {
        placements_propose(context, &map);
    }
    partition_map_free(&map);
}

static void think(struct whole_slot *slot)
{
    struct cluster *c = slot->cluster;
    uint64_t most_us = c->load.finishing ? LAST_READS_US : c->whole->think_us_max;
    slot->since_us = 0;
    port_later(slot->port, 1 + whole_draw_below(c->whole, most_us), act);
}

static void send_request(struct whole_slot *slot, const struct whole_op *op)
{
    Etcdserverpb__LeaseGrantRequest grant = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    Etcdserverpb__LeaseKeepAliveRequest renew = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    Etcdserverpb__LeaseRevokeRequest revoke = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    Etcdserverpb__CompactionRequest compact = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    struct cluster *c = slot->cluster;
    grant.id = (int64_t)slot->op + 1;
    grant.ttl = WHOLE_TTL_S;
    renew.id = revoke.id = op->lease;
    compact.revision = op->named;
    switch (op->kind) {
    case WHOLE_PUT:
    case WHOLE_TXN:
        call_write(slot, op);
        break;
    case WHOLE_DELETE:
    case WHOLE_READ:
    case WHOLE_PAST:
    case WHOLE_LOCAL_READ:
        call_range(slot, op);
        break;
    case WHOLE_GRANT:
        whole_call(slot, METHOD_LEASE_GRANT, &grant.base);
        break;
    case WHOLE_RENEW:
        whole_call(slot, METHOD_LEASE_KEEPALIVE, &renew.base);
        break;
    case WHOLE_REVOKE:
        whole_call(slot, METHOD_LEASE_REVOKE, &revoke.base);
        break;
    case WHOLE_COMPACT:
        whole_call(slot, METHOD_COMPACT, &compact.base);
        break;
    case WHOLE_LOG_IN:
        whole_log_in(slot, op->rights.user);
        break;
    case WHOLE_RIGHTS:
        whole_change_rights(c->whole, slot);
        break;
    case WHOLE_ADD:
        whole_add(slot, op);
        break;
    case WHOLE_RESHAPE:
    case WHOLE_KINDS:
        runner_at(c->runner, runner_exact_us(c->runner), call_reshape, c, 0);
        think(slot);
        break;
    }
}

static bool is_read(enum whole_kind kind)
{
    return kind == WHOLE_READ || kind == WHOLE_PAST || kind == WHOLE_LOCAL_READ;
}

/* Only root uses leases, whose rights depend on their keys. */
static struct rights_call draw_user(struct whole *w, const struct whole_op *op)
{
    struct rights_call call = {.needs_root = op->kind > WHOLE_DELETE ? !is_read(op->kind) : op->lease != 0};
    bool as_root = w->steady.only_root || (call.needs_root && op->kind != WHOLE_LOG_IN);
    call.user = as_root ? 0 : whole_draw_below(w, RIGHTS_USERS);
    rights_need(&call, op->first, op->last, is_read(op->kind) ? AUTH_READ : AUTH_WRITE);
    if (op->kind == WHOLE_TXN) {
        rights_need(&call, op->last, op->last, AUTH_READ);
    }
    return call;
}

static struct whole_op draw_op(const struct whole_slot *slot)
{
    struct whole *w = slot->cluster->whole;
    struct whole_op op = {.kind = WHOLE_READ, .last = WHOLE_KEYS - 1, .rights.needs_root = true};
    uint32_t sum = 0;
    if (slot->cluster->load.finishing) {
        return op;
    }
    for (size_t i = 0; i < (w->weights[WHOLE_ADD] > 0 ? WHOLE_KINDS : WHOLE_ADD); i++) {
        sum += w->weights[i];
        op.kind = sum > 0 && whole_draw_below(w, sum) < w->weights[i] ? (enum whole_kind)i : op.kind;
    }
    uint32_t keys = is_read(op.kind) ? WHOLE_KEYS : w->written_keys;
    keys = op.kind == WHOLE_DELETE && keys > WHOLE_KEYS / 2 ? WHOLE_KEYS / 2 : keys;
    op.first = w->first_key + whole_draw_below(w, keys - w->first_key);
    op.last = op.kind == WHOLE_PUT ? op.first : op.first + whole_draw_below(w, keys - op.first);
    bool leased = op.kind <= WHOLE_TXN ? whole_draw_below(w, 2) != 0 : op.kind != WHOLE_DELETE;
    op.lease = leased ? w->leases[whole_draw_below(w, ARRAY_COUNT(w->leases))] : 0;
    op.named = op.kind == WHOLE_TXN ? slot->known[op.last] : op.kind == WHOLE_READ ? 0 : whole_draw_revision(w);
    if (op.kind == WHOLE_ADD) {
        whole_draw_addition(w, &op);
    }
    op.rights = draw_user(w, &op);
    return op;
}

static uint32_t keys_of(const struct whole_op *op)
{
    return (2U << op->last) - (1U << op->first);
}

static bool spans_groups(const struct whole *w, const struct whole_op *op)
{
    char names[2][8];
    struct view key = view_of(names[0], model_key_text(op->first, names[0], 8));
    struct view end = view_of(names[1], model_key_text(op->last + 1, names[1], 8));
    return w->map.count > 0 && route_of_range(&w->map, key, end) == ROUTE_MULTI;
}

static void begin(struct whole_slot *slot, const struct whole_op *drawn)
{
    struct cluster *c = slot->cluster;
    struct whole *w = c->whole;
    struct whole_op op = {.kind = whole_lacks_token(w, drawn->rights.user) && whole_draw_below(w, 2) == 0 ? WHOLE_LOG_IN
                                                                                                          : drawn->kind,
                          .first = drawn->first,
                          .last = drawn->last,
                          .lease = drawn->lease,
                          .named = drawn->named,
                          .floor = w->floor,
                          .asked_us = runner_exact_us(c->runner),
                          .error = ERR_TIMEOUT,
                          .spans = spans_groups(w, drawn),
                          .rights = drawn->rights};
    op.rights_since = w->rights.revision;
    op.rights_logged = port_facts(slot->port).logged_revision;
    op.by_own_rights = op.kind == WHOLE_LOCAL_READ || (op.kind == WHOLE_RENEW && !port_facts(slot->port).partitioned);
    w->compacted = op.kind == WHOLE_COMPACT && op.named > w->compacted ? op.named : w->compacted;
    if (slot->since_us == 0 && w->insists && (keys_of(&op) & w->dead_keys) == 0) {
        slot->since_us = op.asked_us;
    }
    ARRAY_RESERVE(w->ops, w->op_capacity, w->op_count + 1);
    slot->op = w->op_count++;
    slot->repeats = 0;
    w->ops[slot->op] = op;
    send_request(slot, &op);
}

static struct whole_slot *slots_at(const struct port_facts *at)
{
    return at->cluster->whole->slots[at->node];
}

static void act(struct port *port)
{
    const struct port_facts at = port_facts(port);
    struct whole_slot *slot = &slots_at(&at)[at.index];
    if (!whole_may_use(&at)) {
        port_later(port, CLOSED_US, act);
        return;
    }
    if (slot->sends_again) {
        slot->sends_again = false;
        op_of(slot)->error = ERR_TIMEOUT;
        send_request(slot, op_of(slot));
        return;
    }
    const struct whole_op op = slot->since_us != 0 ? *op_of(slot) : draw_op(slot);
    begin(slot, &op);
}

static void act_as_told(struct port *port)
{
    const struct port_facts at = port_facts(port);
    struct whole_slot *slot = &slots_at(&at)[CLUSTER_CLIENTS];
    ASSERT(at.serves && slot->call.port == NULL);
    begin(slot, &slot->told);
}

void whole_ask(struct cluster *c, size_t node, const struct whole_op *op)
{
    struct whole_slot *slot = &c->whole->slots[node][CLUSTER_CLIENTS];
    slot->told = *op;
    slot->told.rights.needs_root = true;
    port_later(slot->port, 0, act_as_told);
}

static void read_back(struct port *port)
{
    const struct port_facts at = port_facts(port);
    struct whole_slot *slot = &slots_at(&at)[CLUSTER_CLIENTS];
    struct whole *w = at.cluster->whole;
    uint32_t key = w->first_key + whole_draw_below(w, WHOLE_KEYS - w->first_key);
    if (whole_may_use(&at) && slot->call.port == NULL) {
        begin(slot, &(struct whole_op){.kind = WHOLE_READ, .first = key, .last = key, .rights.needs_root = true});
    }
}

/* By rule 2, a read of any key must now have the revision of the put that this node has acknowledged. */
static void read_back_elsewhere(struct cluster *c, size_t writer)
{
    for (size_t node = 0; node < c->node_count; node++) {
        if (node != writer && c->machines[node].state == MACHINE_RUNNING && whole_draw_below(c->whole, 2) == 0) {
            port_later(c->whole->slots[node][CLUSTER_CLIENTS].port, 0, read_back);
        }
    }
}

/* ---- answers ----------------------------------------------------------------------------------------- */

static void take_range(struct whole_slot *slot, struct whole_op *op, const Etcdserverpb__RangeResponse *r)
{
    op->count = r->count;
    for (uint32_t key = op->first; op->kind == WHOLE_READ && key <= op->last; key++) {
        slot->known[key] = 0;
    }
    for (size_t i = 0; i < r->n_kvs; i++) {
        uint32_t key = 0;
        if (model_key_of(view_of(r->kvs[i]->key.data, r->kvs[i]->key.len), &key)) {
            op->values[key] = model_value_of(view_of(r->kvs[i]->value.data, r->kvs[i]->value.len));
            slot->known[key] = r->kvs[i]->mod_revision;
        }
    }
    if (op->kind == WHOLE_READ && op->last - op->first + 1 == WHOLE_KEYS) {
        slot->read_revision = r->header->revision;
    }
}

static void ended(struct port_call *call, enum err error);

static void take_message(struct port_call *call, struct view message)
{
    struct whole_slot *slot = (struct whole_slot *)call;
    struct whole *w = slot->cluster->whole;
    struct whole_op *op = op_of(slot);
    if (op->kind == WHOLE_ADD) {
        whole_added(op, message);
        return;
    }
    /* Each response begins with a header, and so can be read as one that has nothing else. */
    const ProtobufCMessageDescriptor *form =
        is_read(op->kind)          ? &etcdserverpb__range_response__descriptor
        : op->kind == WHOLE_TXN    ? &etcdserverpb__txn_response__descriptor
        : op->kind == WHOLE_DELETE ? &etcdserverpb__delete_range_response__descriptor
        : op->kind == WHOLE_RENEW  ? &etcdserverpb__lease_keep_alive_response__descriptor
                                   : &etcdserverpb__compaction_response__descriptor;
    ProtobufCMessage *r = protobuf_c_message_unpack(form, NULL, message.size, message.data);
    ASSERT(r != NULL);
    op->revision = ((const Etcdserverpb__CompactionResponse *)r)->header->revision;
    op->succeeded = op->kind == WHOLE_TXN     ? ((const Etcdserverpb__TxnResponse *)r)->succeeded
                    : op->kind == WHOLE_RENEW ? ((const Etcdserverpb__LeaseKeepAliveResponse *)r)->ttl > 0
                                              : true;
    if (is_read(op->kind)) {
        take_range(slot, op, (const Etcdserverpb__RangeResponse *)r);
    } else if (op->kind == WHOLE_DELETE) {
        op->count = ((const Etcdserverpb__DeleteRangeResponse *)r)->deleted;
    } else if (op->kind == WHOLE_GRANT) {
        w->leases[whole_draw_below(w, ARRAY_COUNT(w->leases))] = (int64_t)slot->op + 1;
    } else if (op->kind == WHOLE_LOG_IN) {
        whole_logged_in(w, op->rights.user, call, message);
    } else if (op->kind == WHOLE_RENEW) {
        port_leave(call);
        ended(call, OK);
    }
    protobuf_c_message_free_unpacked(r, NULL);
}

static void judge_rights(const struct whole_slot *slot, const struct whole_op *op)
{
    struct whole *w = slot->cluster->whole;
    struct rights_history *h = &w->rights;
    bool allowed = op->error == OK;
    if (op->kind == WHOLE_LOG_IN || (!whole_is_refusal(w, &op->rights, op->error) && !allowed)) {
        return;
    }
    h->allowed += allowed && rights_now(h)->enabled;
    h->refused += !allowed;
    if (allowed && op->by_own_rights) {
        rights_expect(h, &op->rights, op->rights_logged, true, 2);
    } else if (op->kind != WHOLE_LOCAL_READ) {
        rights_expect(h, &op->rights, op->rights_since, allowed, 1);
    }
    if (allowed && slot->call.relayed) {
        rights_expect(h, &op->rights, w->rights_at_start[port_facts(slot->port).node], true, 3);
    }
    if (allowed && is_read(op->kind) && w->map.count == 0) {
        rights_shown(h, &op->rights, op->revision);
    }
}

/* True: the client asks the same again. */
static bool insists(struct whole_slot *slot, const struct whole_op *op)
{
    struct whole *w = slot->cluster->whole;
    uint64_t waited_us = runner_exact_us(slot->cluster->runner) - slot->since_us;
    if (!w->insists || slot->since_us == 0) {
        return false;
    }
    if (waited_us > w->longest_us) {
        w->longest_us = waited_us;
        log_event(LOG_INFO, "longest call", "ms=%" PRIu64 " kind=%d first=%" PRIu32 " last=%" PRIu32 " error=\"%s\"",
                  w->longest_us / 1000, (int)op->kind, op->first, op->last, err_text(op->error));
    }
    return op->error != OK && op->error != ERR_LEASE_NOT_FOUND;
}

/* True: the client sends the same write again, because the node has said that it was not done. */
static bool sends_again(struct whole_slot *slot, const struct whole_op *op)
{
    bool not_done = op->error == PORT_SEND_AGAIN || op->error == ERR_NO_LEADER || op->error == ERR_NOT_LEADER ||
                    op->error == ERR_LEADER_CHANGED || op->error == ERR_OVERLOAD || op->error == ERR_PARTITION_DOWN;
    slot->sends_again =
        slot->cluster->whole->like_grpc && is_write(op->kind) && not_done && slot->repeats++ < REPEATS_MAX;
    return slot->sends_again;
}

static void ended(struct port_call *call, enum err error)
{
    struct whole_slot *slot = (struct whole_slot *)call;
    struct whole *w = slot->cluster->whole;
    struct whole_op *op = op_of(slot);
    if (error == ERR_CLOSED) {
        return;
    }
    op->error = error;
    op->ended_us = runner_exact_us(slot->cluster->runner);
    w->figures.disowned += error == PORT_SEND_AGAIN;
    if (error == OK) {
        w->answered++;
        w->spanning_answers += op->spans;
        w->figures.spanning += op->kind == WHOLE_TXN && op->spans && op->succeeded;
        w->figures.relayed += call->relayed;
        w->floor = op->revision > w->floor ? op->revision : w->floor;
    } else if (error == ERR_COMPACTED ? op->kind == WHOLE_READ || op->named > w->compacted
                                      : error == ERR_FUTURE_REVISION) {
        cluster_fail(slot->cluster, "rule 4 of whole.h: a request for revision %" PRId64 " is refused: %s", op->named,
                     err_text(error));
    }
    if (w->reads_back && op->kind == WHOLE_PUT && error == OK) {
        read_back_elsewhere(slot->cluster, port_facts(slot->port).node);
    }
    judge_rights(slot, op);
    whole_steady_ended(slot->cluster, op);
    if (slot == &w->slots[port_facts(slot->port).node][CLUSTER_CLIENTS]) {
        slot->since_us = 0;
    } else if (sends_again(slot, op) || insists(slot, op)) {
        port_later(slot->port, 1000, act);
    } else {
        think(slot);
    }
}

void whole_clients_start(struct cluster *c, size_t node)
{
    static const struct port_handlers handlers = {.message = take_message, .ended = ended};
    for (size_t i = 0; i <= CLUSTER_CLIENTS; i++) {
        struct whole_slot *slot = &c->whole->slots[node][i];
        *slot = (struct whole_slot){
            .call.handlers = &handlers, .cluster = c, .port = port_of(c, node, i % CLUSTER_CLIENTS)};
        if (i < CLUSTER_CLIENTS) {
            port_later(slot->port, 0, act);
        }
    }
}
