/* SPDX-License-Identifier: Apache-2.0 */
/* clients_span.c: see clients_span.h. One request is under way at a time. */
#include "clients_span.h"

#include <stdio.h>
#include <string.h>

#define SPAN_RETRY_US 200000

struct span_client {
    struct client_settings s;
    struct actor *span;
    struct span_history *h;
    uint64_t random, counter;
    uint64_t at_us;      /* waits: gives up at that time; else: sends the next request */
    uint64_t request_id; /* 0: none is under way */
    uint64_t value;      /* of the write; 0: it reads */
    bool puts[SPAN_KEYS_MAX];
    int64_t floor[SPAN_KEYS_MAX];
    struct span_pair known[SPAN_KEYS_MAX];
    bool reads_next; /* it does not know the keys, or not any more */
    bool finished;
};

static uint64_t draw(struct span_client *c, uint64_t least, uint64_t most)
{
    return least + random_below(&c->random, most - least + 1);
}

/* ---- requests -------------------------------------------------------------------------------------------- */

static void send_read(struct span_client *c)
{
    const struct query q = {.key = view_of_text("b"), .range_end = view_of_text("c")};
    struct read_request *m = MSG_NEW(struct read_request, RAFT_READ, release_read_request);
    m->request_id = c->request_id;
    m->deadline_us = c->at_us;
    m->query = query_create(&q);
    ACTOR_SEND(c->span, m);
}

/* Puts the value to some keys if they are as the client has read them. Otherwise it reads them. */
static void encode_write(const struct span_client *c, struct buffer *out)
{
    struct txn_compare compares[SPAN_KEYS_MAX];
    struct txn_op puts[SPAN_KEYS_MAX];
    struct txn_op gets[SPAN_KEYS_MAX];
    char names[SPAN_KEYS_MAX][8];
    uint8_t value[8];
    size_t count = 0;
    for (size_t i = 0; i < sizeof(value); i++) {
        value[i] = (uint8_t)(c->value >> (8 * i));
    }
    for (size_t i = 0; i < c->h->key_count; i++) {
        if (c->puts[i]) {
            struct view key = span_key_text(i, names[i]);
            compares[count] = (struct txn_compare){
                .key = key, .target = TXN_MOD, .result = TXN_EQUAL, .number = c->known[i].revision};
            puts[count] = (struct txn_op){.kind = TXN_PUT, .key = key, .value = view_of(value, sizeof(value))};
            gets[count] = (struct txn_op){.kind = TXN_RANGE, .range = {.key = key}};
            count++;
        }
    }
    const struct txn_body body = {.compares = compares,
                                  .compare_count = count,
                                  .success = puts,
                                  .success_count = count,
                                  .failure = gets,
                                  .failure_count = count};
    txn_body_encode(&body, out);
}

static void send_write(struct span_client *c)
{
    struct buffer body = {0};
    size_t first = (size_t)draw(c, 0, c->h->key_count - 1);
    size_t second = (first + (size_t)draw(c, 1, c->h->key_count - 1)) % c->h->key_count;
    for (size_t i = 0; i < c->h->key_count; i++) {
        c->puts[i] = i == first || i == second || draw(c, 0, 3) == 0;
    }
    c->value = span_history_write(c->h, c->puts, c->known);
    encode_write(c, &body);
    const struct command command = {.op = COMMAND_TXN, .body = view_of(body.data, body.size)};
    struct raft_propose *m = MSG_NEW(struct raft_propose, RAFT_PROPOSE, release_propose);
    m->request_id = c->request_id;
    m->deadline_us = c->at_us;
    m->command = (struct bytes){.data = mem_alloc(command_size(&command)), .size = command_size(&command)};
    command_encode(&command, m->command.data);
    buffer_free(&body);
    ACTOR_SEND(c->span, m);
}

static void ask(struct span_client *c, uint64_t now_us)
{
    const struct client_load *load = c->s.load;
    c->request_id = REQUEST_ID(c->s.client_index, ++c->counter);
    c->at_us = now_us + draw(c, load->timeout_us_min, load->timeout_us_max);
    c->value = 0;
    memcpy(c->floor, c->h->floor, sizeof(c->floor));
    if (c->reads_next || load->finishing || load->spans_rest || draw(c, 0, 3) == 0) {
        send_read(c);
    } else {
        send_write(c);
    }
}

/* ---- answers ----------------------------------------------------------------------------------------------- */

/* The place of the key among those of the history; key_count: another key. */
static size_t key_place(const struct span_client *c, struct view key)
{
    char room[8];
    size_t i = 0;
    while (i < c->h->key_count && !view_equal(key, span_key_text(i, room))) {
        i++;
    }
    return i;
}

static void take_pairs(struct span_client *c, const struct result *from, struct span_pair *pairs)
{
    for (size_t i = 0; i < from->kv_count; i++) {
        const struct key_value *kv = &from->kvs[i];
        size_t at = key_place(c, kv->key);
        ASSERT(at < c->h->key_count);
        pairs[at] = (struct span_pair){
            .value = model_value_of(kv->value), .revision = kv->mod_revision, .version = kv->version};
    }
}

static void take_read(struct span_client *c, const struct result *result)
{
    bool all[SPAN_KEYS_MAX];
    memset(all, true, sizeof(all));
    memset(c->known, 0, sizeof(c->known));
    take_pairs(c, result, c->known);
    span_history_read(c->h, all, c->known, result->revision, c->floor);
    c->reads_next = false;
    c->finished = c->s.load->finishing;
}

static void take_write(struct span_client *c, const struct result *result)
{
    struct span_pair pairs[SPAN_KEYS_MAX] = {{0}};
    if (result->succeeded) {
        span_history_happened(c->h, c->value, result->revision);
        for (size_t i = 0; i < c->h->key_count; i++) {
            if (c->puts[i]) {
                c->known[i] = (struct span_pair){
                    .value = c->value, .revision = result->revision, .version = c->known[i].version + 1};
                c->h->floor[i] = result->revision > c->h->floor[i] ? result->revision : c->h->floor[i];
            }
        }
        return;
    }
    for (size_t i = 0; i < result->response_count; i++) {
        take_pairs(c, result->responses[i].result, pairs);
    }
    span_history_not(c->h, c->value);
    span_history_read(c->h, c->puts, pairs, result->revision, c->floor);
    for (size_t i = 0; i < c->h->key_count; i++) {
        c->known[i] = c->puts[i] ? pairs[i] : c->known[i];
    }
}

static void idle(struct span_client *c, uint64_t now_us)
{
    c->request_id = 0;
    c->at_us = now_us + (c->s.load->finishing ? SPAN_RETRY_US : draw(c, 0, c->s.load->think_us_max));
}

static void take_reply(struct span_client *c, const struct client_reply *reply, uint64_t now_us)
{
    if (reply->request_id != c->request_id || c->request_id == 0) {
        return; /* the client has given up on it */
    }
    enum err error = reply->error == OK ? reply->result->error : reply->error;
    if (error == OK && c->value == 0) {
        take_read(c, reply->result);
    } else if (error == OK) {
        take_write(c, reply->result);
    } else if (c->value != 0) {
        c->reads_next = true;
        if (error != ERR_TIMEOUT) {
            span_history_not(c->h, c->value);
        }
    }
    idle(c, now_us);
}

/* ---- handlers ------------------------------------------------------------------------------------------------ */

static void started(void *self, uint64_t now_us)
{
    struct span_client *c = self;
    c->reads_next = true;
    idle(c, now_us);
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    if (m->kind == CLIENT_REPLY) {
        take_reply(self, (const struct client_reply *)m, now_us);
    }
    msg_free_base(&m);
}

static void expired(void *self, uint64_t now_us)
{
    struct span_client *c = self;
    if (c->at_us > now_us) {
        return;
    }
    if (c->request_id != 0) { /* no answer came in time */
        c->reads_next = true;
        idle(c, now_us);
    } else if (c->finished) {
        c->at_us = now_us + SPAN_RETRY_US;
    } else {
        ask(c, now_us);
    }
}

static void flush(void *self, uint64_t now_us)
{
    UNUSED(now_us);
    actor_set_deadline(actor_self(), ((const struct span_client *)self)->at_us);
}

static void stop(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    mem_free(self);
}

struct actor *span_client_create(const struct client_settings *settings, struct actor *span,
                                 struct span_history *history)
{
    static const struct actor_ops ops = {
        .started = started, .handle = handle, .flush = flush, .expired = expired, .stop = stop, .destroy = destroy};
    struct span_client *c = mem_zalloc(sizeof(*c));
    c->s = *settings;
    c->span = span;
    c->h = history;
    c->random = settings->seed;
    return actor_create(&ops, c, "client-span");
}

bool span_client_finished(const struct actor *client)
{
    return ((const struct span_client *)runner_private_of(client))->finished;
}
