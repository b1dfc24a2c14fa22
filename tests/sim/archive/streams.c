/* SPDX-License-Identifier: Apache-2.0 */
/* streams.c: the two streams of the backup service, a watch and an export or range of all keys. It replaces
 * grpc_channel.c. */
#include "world.h"

#include "cli/connection/grpc_channel.h"
#include "cli/connection/message.h"
#include "cli/connection/credentials.h"
#include "kv/state.h"
#include "net/grpc.h"
#include "watch.h"

#include <string.h>

#define VALUE_BYTES_MAX    2048
#define RESPONSE_REVISIONS 4 /* at most */

struct grpc_call {
    struct grpc_stream_settings settings;
    bool open, created, wants_progress;
    int64_t revision;    /* of the range; the next one of the watch */
    size_t key;          /* the next one of the range */
    size_t first_key;    /* an export has an order of its own */
    int64_t gathered_ms; /* when the node has collected the events of the next revision; 0: it has not begun */
};

struct grpc_channel {
    struct model *cluster;
    struct grpc_call call;
};

/* Room for a message of etcd with one key. */
struct pair {
    Mvccpb__Event event;
    Mvccpb__KeyValue kv;
    uint8_t key, value[VALUE_BYTES_MAX];
};

static void fill_pair(struct pair *p, const struct contents *contents, size_t key)
{
    ASSERT(contents->keys[key].bytes <= VALUE_BYTES_MAX);
    mvccpb__event__init(&p->event);
    mvccpb__key_value__init(&p->kv);
    p->key = (uint8_t)('a' + key);
    p->kv.key = (ProtobufCBinaryData){1, &p->key};
    p->kv.mod_revision = p->kv.create_revision = contents->keys[key].mod_revision;
    p->event.kv = &p->kv;
    if (contents->keys[key].value == 0) {
        p->event.type = MVCCPB__EVENT__EVENT_TYPE__DELETE;
        return;
    }
    memset(p->value, 0, contents->keys[key].bytes);
    memcpy(p->value, &contents->keys[key].value, sizeof(uint64_t));
    p->kv.value = (ProtobufCBinaryData){contents->keys[key].bytes, p->value};
}

static void send_message(struct grpc_call *call, const ProtobufCMessage *message)
{
    struct buffer bytes = {0};
    cli_pack(message, &bytes);
    call->settings.message(call->settings.context, view_of(bytes.data, bytes.size));
    buffer_free(&bytes);
}

static void end_call(struct grpc_call *call, const struct grpc_answer *answer)
{
    call->open = false;
    call->settings.done(call->settings.context, answer);
}

/* ---- the range ------------------------------------------------------------------------------------- */

static void serve_range(struct model *c, struct grpc_call *call)
{
    bool is_export = call->settings.method == METHOD_EXPORT_KEYS;
    if (is_export && pick(0, call->key == 0 ? 3 : 100) == 0) { /* a node is old, or short of space */
        if (call->key > 0) {
            /* An interrupted export is a fault, after which the service pauses before it retries. */
            world.calm_since_ms = MAX(world.calm_since_ms, world.now_ms);
        }
        end_call(call, &(struct grpc_answer){.status = GRPC_FAILED_PRECONDITION, .message = "no export"});
        return;
    }
    if (call->revision < c->kv->compact_revision && !(is_export && call->key > 0)) {
        end_call(call, &(struct grpc_answer){.status = GRPC_OUT_OF_RANGE, .message = "compacted"});
        return;
    }
    const struct contents *contents = &model_at(c, call->revision)->contents;
    while (call->key < KEYS && contents->keys[(call->first_key + call->key) % KEYS].value == 0) {
        call->key++;
    }
    if (call->key == KEYS) {
        end_call(call, &(struct grpc_answer){.status = GRPC_OK});
        return;
    }
    struct pair pair;
    Mvccpb__KeyValue *kv = &pair.kv;
    Etcdserverpb__RangeResponse range = ETCDSERVERPB__RANGE_RESPONSE__INIT;
    Etcdserverpb__RangeStreamResponse response = ETCDSERVERPB__RANGE_STREAM_RESPONSE__INIT;
    fill_pair(&pair, contents, (call->first_key + call->key++) % KEYS);
    range.kvs = &kv;
    range.n_kvs = 1;
    response.range_response = &range;
    send_message(call, &response.base);
    process_sleep(pick(0, 200));
}

/* ---- the watch ------------------------------------------------------------------------------------- */

static bool is_gathered(struct grpc_call *call, const struct revision *r)
{
    call->gathered_ms = call->gathered_ms != 0 ? call->gathered_ms : world.now_ms + r->gather_ms;
    return world.now_ms >= call->gathered_ms;
}

static void add_events(struct model *c, struct grpc_call *call, Etcdserverpb__WatchResponse *response)
{
    static struct pair pairs[RESPONSE_REVISIONS * KEYS];
    static Mvccpb__Event *events[RESPONSE_REVISIONS * KEYS];
    response->events = events;
    for (int64_t left = pick(1, RESPONSE_REVISIONS); left > 0 && call->revision <= model_revision(c);) {
        const struct revision *r = model_at(c, call->revision);
        if (r->too_large || !is_gathered(call, r)) {
            return;
        }
        size_t before = response->n_events;
        for (size_t key = 0; key < KEYS; key++) {
            if (r->contents.keys[key].mod_revision == call->revision) {
                fill_pair(&pairs[response->n_events], &r->contents, key);
                events[response->n_events] = &pairs[response->n_events].event;
                response->n_events++;
            }
        }
        left -= response->n_events > before;
        call->revision++;
        call->gathered_ms = 0;
    }
}

/* False: there is nothing to send. */
static bool serve_watch(struct model *c, struct grpc_call *call)
{
    static char too_large[] = WATCH_REASON_TOO_LARGE;
    Etcdserverpb__ResponseHeader header = ETCDSERVERPB__RESPONSE_HEADER__INIT;
    Etcdserverpb__WatchResponse response;
    etcdserverpb__watch_response__init(&response);
    header.cluster_id = c->id;
    header.revision = model_revision(c);
    response.header = &header;
    if (!call->created) {
        call->created = true;
        response.created = true;
    } else if (call->revision < c->kv->compact_revision) {
        response.compact_revision = c->kv->compact_revision;
    } else {
        add_events(c, call, &response);
    }
    bool is_empty = !response.created && response.compact_revision == 0 && response.n_events == 0;
    if (is_empty && call->revision <= header.revision) {
        if (!model_at(c, call->revision)->too_large) {
            return false;
        }
        response.canceled = true;
        response.cancel_reason = too_large;
    } else if (is_empty) {
        if (!call->wants_progress) {
            return false;
        }
        call->wants_progress = false;
    }
    send_message(call, &response.base);
    return true;
}

/* ---- credentials.h --------------------------------------------------------------------------------- */

/* The model has no users, so no token expires. */
bool credentials_expire(struct credentials *c, const char *error)
{
    UNUSED(c);
    UNUSED(error);
    return false;
}

/* ---- grpc_channel.h -------------------------------------------------------------------------------- */

enum err grpc_channel_open(const char *address, struct credentials *credentials, uint32_t timeout_ms,
                           struct grpc_channel **out)
{
    UNUSED(address);
    UNUSED(credentials);
    UNUSED(timeout_ms);
    *out = mem_zalloc(sizeof(**out));
    (*out)->cluster = process_machine()->cluster;
    return (*out)->cluster->up ? OK : ERR_CLOSED;
}

void grpc_channel_close(struct grpc_channel **channel)
{
    mem_free(*channel);
    *channel = NULL;
}

const char *grpc_channel_problem(const struct grpc_channel *channel)
{
    UNUSED(channel);
    return "the node is down";
}

struct grpc_call *grpc_channel_stream(struct grpc_channel *channel, const struct grpc_stream_settings *settings)
{
    struct grpc_call *call = &channel->call;
    *call = (struct grpc_call){.settings = *settings, .open = true};
    if (settings->method == METHOD_WATCH) {
        call->revision = ((const Etcdserverpb__WatchRequest *)settings->request)->create_request->start_revision;
        return call;
    }
    if (settings->method == METHOD_EXPORT_KEYS) {
        call->revision = ((const Holdfast__V1__ExportKeysRequest *)settings->request)->revision;
        call->first_key = (size_t)pick(0, KEYS - 1);
        return call;
    }
    const Etcdserverpb__RangeRequest *request = (const Etcdserverpb__RangeRequest *)settings->request;
    call->revision = request->revision;
    call->key = request->key.data[0] == 0 ? 0 : (size_t)(request->key.data[0] - 'a') + 1;
    return call;
}

void grpc_call_send(struct grpc_call *call, const ProtobufCMessage *request)
{
    UNUSED(request);
    call->wants_progress = true;
}

void grpc_call_cancel(struct grpc_call **call)
{
    if (*call != NULL) {
        (*call)->open = false;
    }
    *call = NULL;
}

enum err grpc_channel_wait(struct grpc_channel *channel, uint64_t due_ms)
{
    struct grpc_call *call = &channel->call;
    ASSERT(call->open);
    if (!channel->cluster->up) {
        end_call(call, &(struct grpc_answer){.transport = true});
        return ERR_CLOSED;
    }
    if (call->settings.method != METHOD_WATCH) {
        serve_range(channel->cluster, call);
    } else if (!serve_watch(channel->cluster, call)) {
        process_sleep((int64_t)(due_ms - grpc_channel_clock_ms()));
    }
    return OK;
}
