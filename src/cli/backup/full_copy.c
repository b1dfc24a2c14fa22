/* SPDX-License-Identifier: Apache-2.0 */
/* full_copy.c: see full_copy.h. */
#include "full_copy.h"

#include "net/grpc.h"
#include "cli/output/progress.h"
#include "holdfast.pb-c.h"
#include "retention.h"

#include <poll.h>

#define TRIES_MAX      5 /* in a row without a new key */
#define RETRY_PAUSE_MS 1000

struct copy {
    const struct cli_arguments *arguments;
    const struct config_backup *settings;
    const struct copy_order *order;
    struct bucket *bucket;
    struct archive_file file; /* the next part */
    struct buffer records;
    struct buffer next_key; /* where a range continues after a break */
    struct progress progress;
    struct grpc_call *call;
    unsigned tries;
    bool by_range, has_begun, has_keys, complete;
    enum err error; /* only an error that another try would not solve */
    struct problem *problem;
};

static void write_part(struct copy *c)
{
    if (c->error == OK) {
        c->error =
            archive_file_write(c->bucket, c->settings, &c->file, view_of(c->records.data, c->records.size), c->problem);
    }
    c->file.part++;
    c->records.size = 0;
}

static void on_message(void *context, struct view message)
{
    struct copy *c = context;
    Etcdserverpb__RangeStreamResponse *response = cli_unpack(METHOD_RANGE_STREAM, message);
    if (response == NULL || response->range_response == NULL) {
        problem_set(c->problem, "the node's answer cannot be read");
        c->error = ERR_CLOSED;
    }
    for (size_t i = 0; c->error == OK && i < response->range_response->n_kvs; i++) {
        const Mvccpb__KeyValue *kv = response->range_response->kvs[i];
        if (c->records.size >= ARCHIVE_FILE_BYTES) {
            write_part(c);
        }
        record_append_pair(&c->records, kv);
        buffer_key_after(&c->next_key, cli_view(&kv->key));
        c->tries = 0;
        c->has_keys = true;
    }
    c->has_begun = true;
    cli_free(response);
    progress_add(&c->progress, message.size);
    if (c->error != OK) {
        grpc_call_cancel(&c->call);
    }
}

static void use_range(struct copy *c, const char *reason)
{
    ASSERT(!c->has_keys);
    log_event(LOG_NOTICE, "full copy reads in key order", "reason=\"%s\"", reason);
    c->by_range = true;
}

static void on_done(void *context, const struct grpc_answer *answer)
{
    struct copy *c = context;
    c->call = NULL;
    c->complete = !answer->transport && answer->status == GRPC_OK;
    problem_set(c->problem, "the keys cannot be read: %s",
                answer->transport ? "the connection broke" : answer->message);
    if (!answer->transport && answer->status == GRPC_OUT_OF_RANGE) {
        c->error = ERR_COMPACTED;
    }
    bool is_refused =
        !answer->transport && (answer->status == GRPC_UNIMPLEMENTED || answer->status == GRPC_FAILED_PRECONDITION);
    if (is_refused && !c->by_range && !c->has_keys) {
        use_range(c, answer->message);
    }
}

static void read_keys(struct copy *c)
{
    const struct cli_arguments *arguments = c->arguments;
    struct grpc_channel *channel = NULL;
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    struct buffer key = {0};
    buffer_append(&key, c->next_key.data, c->next_key.size);
    request.key = cli_binary(view_of(key.data, key.size));
    request.range_end = all_keys_bound();
    request.revision = c->order->point.revision;
    Holdfast__V1__ExportKeysRequest export = HOLDFAST__V1__EXPORT_KEYS_REQUEST__INIT;
    export.revision = request.revision;
    export.bytes_per_second = c->progress.bytes_per_second;
    const struct grpc_stream_settings settings = {.method = c->by_range ? METHOD_RANGE_STREAM : METHOD_EXPORT_KEYS,
                                                  .background = c->by_range && !c->order->hurries,
                                                  .request = c->by_range ? &request.base : &export.base,
                                                  .message = on_message,
                                                  .done = on_done,
                                                  .context = c};
    enum err error =
        grpc_channel_open(arguments->endpoints[0], arguments->credentials, arguments->timeout_ms, &channel);
    c->call = error == OK ? grpc_channel_stream(channel, &settings) : NULL;
    while (error == OK && c->call != NULL) {
        error = grpc_channel_wait(channel, UINT64_MAX);
    }
    if (error != OK && c->error == OK) {
        problem_set(c->problem, "the keys cannot be read: %s", grpc_channel_problem(channel));
    }
    grpc_channel_close(&channel);
    buffer_free(&key);
}

/* Continues after each break, as long as that is possible and makes progress. */
static void read_all_keys(struct copy *c)
{
    for (;;) {
        bool was_by_range = c->by_range;
        read_keys(c);
        if (c->complete || c->error != OK) {
            return;
        }
        if (c->has_begun && !c->by_range) {
            c->error = ERR_STOPPED;
            return;
        }
        if (++c->tries == TRIES_MAX) {
            c->error = ERR_CLOSED;
            return;
        }
        if (c->by_range == was_by_range) {
            (void)poll(NULL, 0, RETRY_PAUSE_MS);
        }
    }
}

enum err full_copy_write(const struct cli_arguments *arguments, const struct config_backup *settings,
                         struct bucket *bucket, const struct copy_order *order, struct problem *problem)
{
    struct copy c = {
        .arguments = arguments,
        .settings = settings,
        .order = order,
        .bucket = bucket,
        .file = {.folder = order->folder, .from = order->point, .until = order->point, .begun_ms = order->begun_ms},
        .progress = {.what = "full copy", .bytes_per_second = order->hurries ? 0 : settings->bytes_per_second},
        .problem = problem};
    ASSERT(order->begun_ms > 0 && order->point.revision > 0);
    buffer_append(&c.records, order->state.data, order->state.size);
    buffer_u8(&c.next_key, 0);
    if (order->by_range) {
        use_range(&c, "the last exports were interrupted");
    }
    read_all_keys(&c);
    if (c.error == OK && order->anchors) {
        retention_begin_at(bucket, &order->folder, order->point);
    }
    c.file.last = true;
    write_part(&c);
    if (c.error == OK) {
        log_event(LOG_NOTICE, "full copy written", "revision=%" PRId64 " bytes=%" PRIu64 " files=%" PRIu32,
                  order->point.revision, c.progress.bytes, c.file.part);
    }
    buffer_free(&c.records);
    buffer_free(&c.next_key);
    return c.error;
}
