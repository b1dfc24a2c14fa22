/* SPDX-License-Identifier: Apache-2.0 */
/* change_feed.c: see change_feed.h. */
#include "change_feed.h"

#include "cli/connection/credentials.h"
#include "watch.h"

#include <string.h>

#define ASK_AGAIN_MS 250 /* a node ignores a request for progress while the watch is behind */
#ifndef HOLDFAST_SMALL_BOUNDS
#define REVISION_BYTES_MAX ((size_t)128 << 20) /* of its records */
#else
#define REVISION_BYTES_MAX ((size_t)8 << 10)
#endif
_Static_assert(REVISION_BYTES_MAX + ARCHIVE_FILE_BYTES < BUCKET_FILE_BYTES_MAX, "a file can hold any revision");

ProtobufCBinaryData all_keys_bound(void)
{
    return cli_binary(view_of("", 1));
}

void record_append_pair(struct buffer *out, const Mvccpb__KeyValue *kv)
{
    record_append(out, &(struct record){.kind = RECORD_PUT,
                                        .numbers = {kv->mod_revision, kv->create_revision, kv->version, kv->lease},
                                        .name = cli_view(&kv->key),
                                        .value = cli_view(&kv->value)});
}

static void fail(struct change_feed *f, enum err error, const char *why)
{
    grpc_call_cancel(&f->call);
    f->error = error;
    problem_set(&f->problem, "the watch has ended: %s", why);
}

/* A response has whole revisions, but it may come in fragments. */
static void take_events(struct change_feed *f, const Etcdserverpb__WatchResponse *response)
{
    int64_t revision = f->through;
    for (size_t i = 0; i < response->n_events; i++) {
        const Mvccpb__KeyValue *kv = response->events[i]->kv;
        if (kv == NULL || kv->mod_revision <= f->through) {
            fail(f, ERR_CLOSED, "an event is out of order");
            return;
        }
        revision = kv->mod_revision;
        if (f->take != NULL) {
            f->error = f->take(f, response->events[i], &f->problem);
            if (f->error != OK) {
                grpc_call_cancel(&f->call);
                return;
            }
        } else if (response->events[i]->type == MVCCPB__EVENT__EVENT_TYPE__PUT) {
            record_append_pair(&f->records, kv);
        } else {
            record_append(&f->records,
                          &(struct record){.kind = RECORD_DELETE, .numbers = {revision}, .name = cli_view(&kv->key)});
        }
    }
    if (f->records.size - f->whole_bytes > REVISION_BYTES_MAX) {
        fail(f, ERR_TOO_LARGE, "a revision is too large for a file");
        return;
    }
    f->in_fragments = response->fragment;
    if (!response->fragment) {
        f->through = revision;
        f->whole_bytes = f->records.size;
    }
}

static void on_message(void *context, struct view message)
{
    struct change_feed *f = context;
    Etcdserverpb__WatchResponse *response = cli_unpack(METHOD_WATCH, message);
    if (response == NULL) {
        fail(f, ERR_CLOSED, "its answer cannot be read");
    } else if (response->header != NULL && response->header->cluster_id != f->cluster_id) {
        fail(f, ERR_CLUSTER_MISMATCH, "the node now belongs to another cluster");
    } else if (response->compact_revision > 0) {
        f->compact_revision = response->compact_revision;
        fail(f, ERR_COMPACTED, err_text(ERR_COMPACTED));
    } else if (response->canceled && strcmp(response->cancel_reason, WATCH_REASON_TOO_LARGE) == 0) {
        fail(f, ERR_TOO_LARGE, response->cancel_reason);
    } else if (response->canceled) {
        (void)credentials_expire(f->arguments->credentials, response->cancel_reason);
        fail(f, ERR_CLOSED, response->cancel_reason);
    } else if (response->created) {
        f->created = true;
    } else if (response->n_events > 0) {
        take_events(f, response);
    } else if (!f->in_fragments) {
        f->through = MAX(f->through, cli_revision_of(response->header));
    }
    cli_free(response);
}

static void on_done(void *context, const struct grpc_answer *answer)
{
    struct change_feed *f = context;
    f->call = NULL;
    fail(f, ERR_CLOSED, answer->transport ? "the connection broke" : answer->message);
}

static void begin(struct change_feed *f)
{
    if (grpc_channel_open(f->arguments->endpoints[f->endpoint], f->arguments->credentials, f->arguments->timeout_ms,
                          &f->channel) != OK) {
        fail(f, ERR_CLOSED, grpc_channel_problem(f->channel));
        return;
    }
    Etcdserverpb__WatchCreateRequest create = ETCDSERVERPB__WATCH_CREATE_REQUEST__INIT;
    create.key = create.range_end = all_keys_bound();
    create.start_revision = f->through + 1;
    create.fragment = true;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_CREATE_REQUEST;
    request.create_request = &create;
    const struct grpc_stream_settings settings = {
        .method = METHOD_WATCH, .request = &request.base, .message = on_message, .done = on_done, .context = f};
    f->call = grpc_channel_stream(f->channel, &settings);
}

static void ask_for_progress(struct change_feed *f)
{
    Etcdserverpb__WatchProgressRequest progress = ETCDSERVERPB__WATCH_PROGRESS_REQUEST__INIT;
    Etcdserverpb__WatchRequest request = ETCDSERVERPB__WATCH_REQUEST__INIT;
    request.request_union_case = ETCDSERVERPB__WATCH_REQUEST__REQUEST_UNION_PROGRESS_REQUEST;
    request.progress_request = &progress;
    grpc_call_send(f->call, &request.base);
}

static void end(struct change_feed *f)
{
    grpc_call_cancel(&f->call);
    grpc_channel_close(&f->channel);
    f->records.size = f->whole_bytes;
    f->created = f->in_fragments = false;
    f->error = OK;
}

enum err change_feed_run(struct change_feed *f, int64_t revision, uint64_t due_ms, struct problem *problem)
{
    uint64_t ask_ms = revision == INT64_MAX ? UINT64_MAX : 0, now_ms = 0;
    while (f->error == OK && f->through < revision && !change_feed_is_full(f) &&
           (now_ms = grpc_channel_clock_ms()) < due_ms) {
        if (f->channel == NULL) {
            begin(f);
            continue;
        }
        if (f->created && now_ms >= ask_ms) { /* revisions have gaps, so no event may have this one */
            ask_for_progress(f);
            ask_ms = now_ms + ASK_AGAIN_MS;
        }
        if (grpc_channel_wait(f->channel, f->created ? MIN(due_ms, ask_ms) : due_ms) != OK && f->error == OK) {
            fail(f, ERR_CLOSED, grpc_channel_problem(f->channel));
        }
    }
    enum err error = f->error;
    if (error != OK) {
        *problem = f->problem;
        end(f);
    }
    return error;
}

bool change_feed_is_full(const struct change_feed *f)
{
    return f->whole_bytes >= ARCHIVE_FILE_BYTES;
}

struct view change_feed_records(const struct change_feed *f, int64_t revision)
{
    ASSERT(revision <= f->through);
    struct reader in = {.data = f->records.data, .size = f->whole_bytes};
    struct record r = {0};
    size_t size = 0;
    while (record_next(&in, &r) && r.numbers[0] <= revision) {
        size = f->whole_bytes - in.size;
    }
    ASSERT(!in.failed);
    return view_of(f->records.data, size);
}

void change_feed_take(struct change_feed *f, int64_t revision)
{
    size_t size = change_feed_records(f, revision).size;
    buffer_consume(&f->records, size);
    f->whole_bytes -= size;
    if (f->records.size == 0) { /* one large revision must not keep its memory */
        buffer_free(&f->records);
    }
}

void change_feed_reset(struct change_feed *f, int64_t through)
{
    end(f);
    buffer_free(&f->records);
    f->whole_bytes = 0;
    f->through = through;
}
