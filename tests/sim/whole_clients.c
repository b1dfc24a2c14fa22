/* SPDX-License-Identifier: Apache-2.0 */
/* whole_clients.c: see whole.h. A client has a few requests under way, and one watcher. It routes as a client actor does. */
#include "whole.h"

#include "node/span/route.h"
#include "placement.h"

#include <inttypes.h>

#define SLOTS         2
#define LAST_READS_US 2000000 /* between reads at the end of a run */

struct slot {
    uint64_t request_id; /* 0: idle */
    uint64_t at_us;
    size_t op;
    uint32_t group;       /* of a write */
    uint64_t map_version; /* by which it was routed */
    uint64_t since_us;    /* whole.insists: the first question without an answer; 0: none */
};

struct client {
    struct cluster *cluster;
    struct whole *whole;
    const struct node_actors *actors;
    struct actor *span, *watch_actor;
    size_t index;
    uint64_t random, counter;
    bool listed; /* the configuration has partitions, so the client waits for the map */
    struct client_groups *groups;
    struct slot slots[SLOTS];
    int64_t known[WHOLE_KEYS]; /* revisions of the keys, as last seen */
    int64_t read_revision;     /* of the last read of all keys */
    uint64_t stream;           /* 0: none */
    size_t watch;
    uint64_t watch_at_us;
};

static uint32_t draw(struct client *c, uint64_t count)
{
    return (uint32_t)random_below(&c->random, count);
}

static struct view key_text(uint32_t key, char room[8])
{
    return view_of(room, model_key_text(key, room, 8));
}

static bool has_map(const struct client *c)
{
    return c->groups != NULL && c->groups->map.count > 0;
}

static struct actor *raft_of(const struct client *c, uint32_t group)
{
    for (size_t i = 0; has_map(c) && i < c->groups->count; i++) {
        if (c->groups->items[i].group == group) {
            return c->groups->items[i].raft;
        }
    }
    return has_map(c) ? c->span : c->actors->raft;
}

/* A revision that an answer has had, or one a little before it. */
static int64_t draw_revision(struct client *c)
{
    int64_t revision = c->whole->floor - (int64_t)draw(c, 2) * draw(c, 300);
    return revision > 1 ? revision : 1;
}

/* ---- requests ---------------------------------------------------------------------------------------- */

static void propose(struct client *c, struct slot *slot, const struct command *command)
{
    struct whole_op *op = &c->whole->ops[slot->op];
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    if (has_map(c)) {
        op->spans = route_of_command(&c->groups->map, command) == ROUTE_SPAN;
        m->group = op->kind <= WHOLE_TXN && op->lease != 0 ? ROUTE_SPAN : route_of_command(&c->groups->map, command);
    }
    slot->group = m->group;
    m->request_id = slot->request_id;
    m->deadline_us = slot->at_us;
    m->command = (struct bytes){.data = mem_alloc(command_size(command)), .size = command_size(command)};
    command_encode(command, m->command.data);
    struct actor *to = raft_of(c, m->group);
    ACTOR_SEND(to, m);
}

static void send_read(struct client *c, const struct slot *slot, const struct query *q)
{
    struct read_request *m = MSG_NEW(struct read_request, RAFT_READ, release_read_request);
    m->group = has_map(c) ? route_of_query(&c->groups->map, q) : GROUP_DEFAULT;
    m->request_id = slot->request_id;
    m->deadline_us = slot->at_us;
    m->query = query_create(q);
    struct actor *to = raft_of(c, m->group);
    ACTOR_SEND(to, m);
}

static void encode_txn(const struct whole_op *op, struct view value, struct buffer *out)
{
    const uint32_t keys[] = {op->first, (op->first + op->last) / 2, op->last};
    char names[ARRAY_COUNT(keys)][8];
    struct txn_op puts[ARRAY_COUNT(keys)];
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(keys); i++) {
        if (i == 0 || keys[i] != keys[i - 1]) {
            puts[count++] = (struct txn_op){
                .kind = TXN_PUT, .key = key_text(keys[i], names[i]), .value = value, .lease = op->lease};
        }
    }
    struct txn_compare compare = {.key = puts[count - 1].key, .target = TXN_MOD, .number = op->named};
    txn_body_encode(
        &(struct txn_body){.compares = &compare, .compare_count = 1, .success = puts, .success_count = count}, out);
}

/* As an operator: the first map, a split, a merge, or now and then a cancellation. False: not now. */
static bool draw_map(struct client *c, struct partition_map *map)
{
    char problem[PARTITION_PROBLEM_MAX];
    char name[8];
    struct partition fresh = {.group = 0};
    if (!has_map(c)) {
        partition_map_begin(map, "main");
        return c->whole->answered > 50;
    }
    partition_map_copy(&c->groups->map, map);
    if (map->transfer.phase != TRANSFER_NONE) {
        return draw(c, c->whole->cancels_one_in) == 0 && partition_map_cancel(map, problem) == OK;
    }
    if (draw(c, c->whole->partitions_most - 1) + 1 < map->count) {
        size_t at = draw(c, map->count - 1);
        size_t side = draw(c, 2);
        return partition_map_merge(map, map->items[at + side].group, map->items[at + 1 - side].group, problem) == OK;
    }
    placement_found(&fresh, &c->cluster->checks.settled);
    bool lower = draw(c, 2) == 0;
    return map->next_group <= WHOLE_GROUPS &&
           partition_map_split(map, key_text(draw(c, WHOLE_KEYS), name), lower, &fresh, problem) == OK;
}

static void reshape(struct client *c, struct slot *slot)
{
    struct partition_map map = {0};
    struct buffer encoded = {0};
    if (draw_map(c, &map)) {
        partition_map_encode(&map, &encoded);
        propose(c, slot,
                &(struct command){.op = COMMAND_MAP,
                                  .version = (int64_t)map.version - 1,
                                  .map = view_of(encoded.data, encoded.size)});
    } else {
        slot->at_us -= c->whole->timeout_us;
    }
    buffer_free(&encoded);
    partition_map_free(&map);
}

static struct whole_op draw_op(struct client *c)
{
    struct whole *w = c->whole;
    struct whole_op op = {.kind = WHOLE_READ,
                          .last = WHOLE_KEYS - 1,
                          .floor = w->floor,
                          .asked_us = runner_exact_us(c->cluster->runner),
                          .error = ERR_TIMEOUT};
    uint32_t sum = 0;
    if (c->cluster->load.finishing) {
        return op;
    }
    for (size_t i = 0; i < WHOLE_KINDS; i++) {
        sum += w->weights[i];
        op.kind = sum > 0 && draw(c, sum) < w->weights[i] ? (enum whole_kind)i : op.kind;
    }
    uint32_t keys = op.kind == WHOLE_DELETE ? WHOLE_KEYS / 2 : WHOLE_KEYS;
    op.first = draw(c, keys);
    op.last = op.kind == WHOLE_PUT ? op.first : op.first + draw(c, keys - op.first);
    op.lease = op.kind <= WHOLE_TXN && draw(c, 2) == 0 ? 0 : w->leases[draw(c, ARRAY_COUNT(w->leases))];
    op.named = op.kind == WHOLE_TXN ? c->known[op.last] : op.kind == WHOLE_READ ? 0 : draw_revision(c);
    w->compacted = op.kind == WHOLE_COMPACT && op.named > w->compacted ? op.named : w->compacted;
    return op;
}

static struct whole_op same_op(const struct client *c, const struct whole_op *failed)
{
    struct whole_op op = *failed;
    op.floor = c->whole->floor;
    op.asked_us = runner_exact_us(c->cluster->runner);
    op.error = ERR_TIMEOUT;
    return op;
}

static void ask(struct client *c, struct slot *slot, uint64_t now_us)
{
    struct whole *w = c->whole;
    const struct whole_op op = slot->since_us != 0 ? same_op(c, &w->ops[slot->op]) : draw_op(c);
    uint64_t since_us = slot->since_us == 0 && w->insists ? now_us : slot->since_us;
    char names[2][8];
    struct view key = key_text(op.first, names[0]);
    struct view end = key_text(op.last + 1, names[1]);
    struct buffer number = {0};
    struct buffer body = {0};
    ARRAY_RESERVE(w->ops, w->op_capacity, w->op_count + 1);
    w->ops[w->op_count] = op;
    *slot = (struct slot){.request_id = REQUEST_ID(c->index, ++c->counter),
                          .at_us = now_us + w->timeout_us,
                          .op = w->op_count++,
                          .group = ROUTE_SPAN,
                          .map_version = has_map(c) ? c->groups->map.version : 0,
                          .since_us = since_us};
    buffer_u64(&number, op.kind == WHOLE_RENEW ? (uint64_t)op.lease : w->op_count);
    struct view value = view_of(number.data, number.size);
    switch (op.kind) {
    case WHOLE_PUT:
        propose(c, slot, &(struct command){.op = COMMAND_PUT, .key = key, .value = value, .lease = op.lease});
        break;
    case WHOLE_TXN:
        encode_txn(&op, value, &body);
        propose(c, slot, &(struct command){.op = COMMAND_TXN, .body = view_of(body.data, body.size)});
        break;
    case WHOLE_DELETE:
        propose(c, slot, &(struct command){.op = COMMAND_DELETE_RANGE, .key = key, .range_end = end});
        break;
    case WHOLE_READ:
    case WHOLE_PAST:
        send_read(c, slot,
                  &(struct query){
                      .key = key, .range_end = op.first == op.last ? view_of(NULL, 0) : end, .revision = op.named});
        break;
    case WHOLE_GRANT:
        propose(c, slot,
                &(struct command){.op = COMMAND_LEASE_GRANT, .lease_id = (int64_t)w->op_count, .ttl_s = WHOLE_TTL_S});
        break;
    case WHOLE_RENEW:
        propose(c, slot, &(struct command){.op = COMMAND_LEASE_KEEPALIVE, .ids = value});
        break;
    case WHOLE_REVOKE:
        propose(c, slot, &(struct command){.op = COMMAND_LEASE_REVOKE, .lease_id = op.lease});
        break;
    case WHOLE_COMPACT:
        propose(c, slot, &(struct command){.op = COMMAND_COMPACT, .revision = op.named});
        break;
    case WHOLE_RESHAPE:
    case WHOLE_KINDS:
        reshape(c, slot);
        break;
    }
    buffer_free(&number);
    buffer_free(&body);
}

/* ---- answers ----------------------------------------------------------------------------------------- */

/* True: the slot asks the same again, at once or with the next map. */
static bool insists(struct client *c, struct slot *slot, uint64_t now_us)
{
    struct whole *w = c->whole;
    if (!w->insists || slot->since_us == 0) {
        return false;
    }
    const struct whole_op *op = &w->ops[slot->op];
    if (now_us - slot->since_us > w->longest_us) {
        w->longest_us = now_us - slot->since_us;
        log_event(LOG_INFO, "longest call", "ms=%" PRIu64 " kind=%d first=%" PRIu32 " last=%" PRIu32 " error=\"%s\"",
                  w->longest_us / 1000, (int)op->kind, op->first, op->last, err_text(op->error));
    }
    slot->request_id = 0;
    slot->at_us = op->error == ERR_MOVED && slot->map_version == c->groups->map.version ? slot->at_us : now_us;
    return op->error != OK && op->error != ERR_LEASE_NOT_FOUND;
}

static void idle(struct client *c, struct slot *slot, uint64_t now_us)
{
    if (insists(c, slot, now_us)) {
        return;
    }
    *slot = (struct slot){.at_us = now_us + 1 +
                                   draw(c, c->cluster->load.finishing ? LAST_READS_US : c->whole->think_us_max)};
}

static void take_result(struct client *c, struct whole_op *op, const struct result *result)
{
    struct whole *w = c->whole;
    w->answered++;
    op->revision = result->revision;
    op->count = result->count;
    op->succeeded = op->kind == WHOLE_RENEW ? result->leases[0].ttl_s > 0 : op->kind != WHOLE_TXN || result->succeeded;
    w->figures.spanning += op->kind == WHOLE_TXN && op->spans && op->succeeded;
    w->floor = result->revision > w->floor ? result->revision : w->floor;
    for (uint32_t key = op->first; op->kind == WHOLE_READ && key <= op->last; key++) {
        c->known[key] = 0;
    }
    for (size_t i = 0; i < result->kv_count; i++) {
        uint32_t key = 0;
        if (model_key_of(result->kvs[i].key, &key)) {
            op->values[key] = model_value_of(result->kvs[i].value);
            c->known[key] = result->kvs[i].mod_revision;
        }
    }
    if (op->kind == WHOLE_GRANT) {
        w->leases[draw(c, ARRAY_COUNT(w->leases))] = op - w->ops + 1;
    } else if (op->kind == WHOLE_READ && op->last - op->first + 1 == WHOLE_KEYS) {
        c->read_revision = result->revision;
    }
}

static void take_reply(struct client *c, struct slot *slot, const struct client_reply *reply)
{
    struct whole_op *op = &c->whole->ops[slot->op];
    op->error = reply->error != OK ? reply->error : reply->result->error;
    if (op->error == OK) {
        take_result(c, op, reply->result);
    } else if (op->error == ERR_FUTURE_REVISION ||
               (op->error == ERR_COMPACTED && (op->named == 0 || op->named > c->whole->compacted))) {
        cluster_fail(c->cluster, "rule 4 of whole.h: a request for revision %" PRId64 " is refused: %s", op->named,
                     err_text(op->error));
    }
}

/* ---- the watcher ------------------------------------------------------------------------------------- */

static void watch_request(struct client *c, uint32_t kind)
{
    struct watch_request *m = MSG_NEW(struct watch_request, kind, NULL);
    m->stream = c->stream;
    ACTOR_SEND(c->watch_actor, m);
    c->stream = kind == WATCH_STREAM_CLOSED ? 0 : c->stream;
}

static void watch_act(struct client *c)
{
    struct whole *w = c->whole;
    char name[8];
    if (c->stream != 0) {
        watch_request(c, !c->cluster->load.finishing && draw(c, 15) == 0 ? WATCH_STREAM_CLOSED : WATCH_PROGRESS);
        return;
    }
    struct whole_watch watch = {.first = draw(c, WHOLE_KEYS)};
    watch.last = watch.first + draw(c, WHOLE_KEYS - watch.first);
    watch.from = draw(c, 3) == 0 ? 0 : draw_revision(c);
    ARRAY_RESERVE(w->watches, w->watch_capacity, w->watch_count + 1);
    c->watch = w->watch_count++;
    w->watches[c->watch] = watch;
    struct watch_create *m = MSG_NEW(struct watch_create, WATCH_CREATE, release_watch_create);
    m->stream = c->stream = REQUEST_ID(c->index, ++c->counter);
    m->key = bytes_copy(key_text(watch.first, name));
    m->range_end = bytes_copy(key_text(watch.last + 1, name));
    m->start_revision = watch.from;
    m->prev_kv = true;
    ACTOR_SEND(c->watch_actor, m);
}

static void take_events(struct client *c, struct whole_watch *watch, const struct watch_batch *b,
                        const struct watch_response *r)
{
    for (size_t i = 0; i < r->ref_count; i++) {
        uint32_t at = b->refs[r->ref_first + i];
        struct key_value pair = event_pair(&b->events, at);
        struct whole_event e = {.revision = pair.mod_revision,
                                .value = b->events.items[at].deleted ? 0 : model_value_of(pair.value),
                                .previous = pair.mod_revision <= c->whole->compacted ? UINT64_MAX : 0};
        if (b->previous_of[at] < b->previous.count) {
            e.previous = model_value_of(event_pair(&b->previous, b->previous_of[at]).value);
        }
        if (!model_key_of(pair.key, &e.key) || e.revision < watch->through + (i == 0 ? 1 : 0)) {
            cluster_fail(c->cluster, "rule 5 of whole.h: revision %" PRId64 " comes after %" PRId64, e.revision,
                         watch->through);
        }
        watch->through = e.revision;
        ARRAY_RESERVE(watch->events, watch->capacity, watch->count + 1);
        watch->events[watch->count++] = e;
        c->whole->events++;
    }
}

static void take_response(struct client *c, const struct watch_batch *b, const struct watch_response *r)
{
    struct whole_watch *watch = &c->whole->watches[c->watch];
    if (r->cost > 0) {
        struct watch_ack *ack = msg_new(sizeof(*ack) + sizeof(ack->items[0]), WATCH_ACK, NULL);
        ack->count = 1;
        ack->items[0] = (struct watch_acked){.stream = c->stream, .cost = r->cost};
        ACTOR_SEND(c->watch_actor, ack);
    }
    if (r->kind == WATCH_RESPONSE_CREATED && watch->from == 0) {
        watch->from = r->revision + 1;
    } else if (r->kind == WATCH_RESPONSE_EVENTS) {
        take_events(c, watch, b, r);
    } else if (r->kind == WATCH_RESPONSE_PROGRESS && r->revision > watch->through) {
        watch->through = r->revision;
    } else if (r->kind == WATCH_RESPONSE_CANCELED || r->kind == WATCH_RESPONSE_REFUSED) {
        if (r->compact_revision <= watch->from || r->compact_revision <= watch->through) {
            cluster_fail(c->cluster,
                         "rule 5 of whole.h: a watcher at revision %" PRId64 " is cancelled; compacted is %" PRId64,
                         watch->through, r->compact_revision);
        }
        watch_request(c, WATCH_STREAM_CLOSED);
    }
}

/* ---- handlers ---------------------------------------------------------------------------------------- */

/* A client actor asks again after these messages. */
static void take_news(struct client *c, struct slot *slot, const struct msg *m, uint64_t now_us)
{
    if (slot->request_id == 0) {
        slot->at_us = m->kind == CLIENT_GROUPS ? now_us : slot->at_us;
    } else if (m->kind == CLIENT_BARRIER || m->kind == CLIENT_UNKNOWN) {
        const struct client_barrier *through = (const struct client_barrier *)m;
        if (through->group == slot->group && through->request_id >= slot->request_id) {
            c->whole->ops[slot->op].error = m->kind == CLIENT_BARRIER ? ERR_LEADER_CHANGED : ERR_TIMEOUT;
            idle(c, slot, now_us);
        }
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct client *c = self;
    for (size_t i = 0; i < SLOTS; i++) {
        if (c->slots[i].since_us != 0) {
            take_news(c, &c->slots[i], m, now_us);
        }
    }
    if (m->kind == CLIENT_GROUPS) {
        MSG_FREE(c->groups);
        c->groups = (struct client_groups *)m;
        return;
    }
    for (size_t i = 0; m->kind == CLIENT_REPLY && i < SLOTS; i++) {
        const struct client_reply *reply = (const struct client_reply *)m;
        if (reply->request_id == c->slots[i].request_id) {
            take_reply(c, &c->slots[i], reply);
            idle(c, &c->slots[i], now_us);
        }
    }
    const struct watch_batch *b = m->kind == CLIENT_WATCH ? ((const struct client_watch *)m)->batch : NULL;
    for (size_t i = 0; b != NULL && i < b->response_count; i++) {
        if (b->responses[i].stream == c->stream) {
            take_response(c, b, &b->responses[i]);
        }
    }
    msg_free_base(&m);
}

static void expired(void *self, uint64_t now_us)
{
    struct client *c = self;
    for (size_t i = 0; i < SLOTS; i++) {
        struct slot *slot = &c->slots[i];
        if (slot->at_us <= now_us && (slot->request_id != 0 || (c->listed && !has_map(c)))) {
            idle(c, slot, now_us);
        } else if (slot->at_us <= now_us) {
            ask(c, slot, now_us);
        }
    }
    if (c->watch_at_us <= now_us) {
        watch_act(c);
        c->watch_at_us = now_us + 1 + draw(c, c->whole->watch_us_max);
    }
}

static void flush(void *self, uint64_t now_us)
{
    const struct client *c = self;
    uint64_t at_us = c->watch_at_us;
    for (size_t i = 0; i < SLOTS; i++) {
        at_us = c->slots[i].at_us < at_us ? c->slots[i].at_us : at_us;
    }
    actor_set_deadline(actor_self(), at_us > now_us ? at_us : now_us);
}

static void stop(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct client *c = self;
    MSG_FREE(c->groups);
    mem_free(c);
}

struct actor *whole_client_create(struct cluster *c, size_t node, const struct client_settings *settings,
                                  struct actor *span)
{
    static const struct actor_ops ops = {
        .started = flush, .handle = handle, .flush = flush, .expired = expired, .stop = stop, .destroy = destroy};
    const struct machine *m = &c->machines[node];
    struct client *client = mem_alloc(sizeof(*client));
    bool listed = m->config.partitions != NULL;
    *client = (struct client){.cluster = c,
                              .whole = c->whole,
                              .actors = m->actors,
                              .span = span,
                              .watch_actor = listed ? span : m->actors->watch,
                              .index = settings->client_index,
                              .random = settings->seed,
                              .listed = listed};
    c->whole->clients[node] = actor_create(&ops, client, "client-whole");
    return c->whole->clients[node];
}

bool whole_client_reached(const struct actor *client, int64_t revision)
{
    const struct client *c = runner_private_of(client);
    const struct whole_watch *watch = c->stream != 0 ? &c->whole->watches[c->watch] : NULL;
    return c->read_revision >= revision && watch != NULL && (watch->through >= revision || watch->from > revision);
}
