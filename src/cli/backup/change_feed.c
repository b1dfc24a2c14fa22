/* SPDX-License-Identifier: Apache-2.0 */
/* change_feed.c: see change_feed.h. */
#include "change_feed.h"

#include "watch.h"

#include <string.h>

#define ASK_AGAIN_MS 250 /* a node ignores a request for progress while the watch is behind */
#ifndef HOLDFAST_SMALL_BOUNDS
#define REVISION_BYTES_MAX ((size_t)128 << 20) /* the most bytes that the records of one revision may have */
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

static void change_feed_check(const struct change_feed *f)
{
    ASSERT(f->whole_bytes <= f->records.size);
    ASSERT(f->take == NULL || f->records.size == 0);
    ASSERT(f->watch.in_fragments || f->whole_bytes == f->records.size);
    ASSERT(f->channel == NULL || f->watch.next_revision == f->through + 1);
}

static void fail(struct change_feed *f, enum err error, const char *why)
{
    watch_client_cancel(&f->watch);
    f->error = error;
    problem_set(&f->problem, "the watch has ended: %s", why);
}

static enum err take_event(struct change_feed *f, const Mvccpb__Event *event)
{
    const Mvccpb__KeyValue *kv = event->kv;
    ASSERT(kv->mod_revision > f->through);
    if (f->take != NULL) {
        return f->take(f, event, &f->problem);
    }
    if (event->type == MVCCPB__EVENT__EVENT_TYPE__PUT) {
        record_append_pair(&f->records, kv);
    } else {
        record_append(
            &f->records,
            &(struct record){.kind = RECORD_DELETE, .numbers = {kv->mod_revision}, .name = cli_view(&kv->key)});
    }
    return OK;
}

static void on_events(void *context, Mvccpb__Event *const *events, size_t count, int64_t header_revision)
{
    struct change_feed *f = context;
    UNUSED(header_revision);
    for (size_t i = 0; i < count; i++) {
        f->error = take_event(f, events[i]);
        if (f->error != OK) {
            watch_client_cancel(&f->watch);
            return;
        }
    }
    if (f->records.size - f->whole_bytes > REVISION_BYTES_MAX) {
        fail(f, ERR_TOO_LARGE, "a revision is too large for a file");
        return;
    }
    if (!f->watch.in_fragments) {
        f->through = f->watch.next_revision - 1;
        f->whole_bytes = f->records.size;
    }
}

static void on_progress(void *context, int64_t revision)
{
    struct change_feed *f = context;
    f->through = MAX(f->through, revision);
}

static void on_ended(void *context, const struct watch_end *end)
{
    struct change_feed *f = context;
    switch (end->kind) {
    case WATCH_END_BROKEN:
        fail(f, ERR_CLOSED, "the connection broke");
        break;
    case WATCH_END_UNREADABLE:
        fail(f, ERR_CLOSED, "its answer cannot be read");
        break;
    case WATCH_END_STATUS:
    case WATCH_END_BAD_EVENT:
        fail(f, ERR_CLOSED, end->text);
        break;
    case WATCH_END_OTHER_CLUSTER:
        fail(f, ERR_CLUSTER_MISMATCH, "the node now belongs to another cluster");
        break;
    case WATCH_END_COMPACTED:
        f->compact_revision = end->compact_revision;
        fail(f, ERR_COMPACTED, err_text(ERR_COMPACTED));
        break;
    case WATCH_END_CANCELED:
        fail(f, strcmp(end->text, WATCH_REASON_TOO_LARGE) == 0 ? ERR_TOO_LARGE : ERR_CLOSED, end->text);
        break;
    }
}

static void begin(struct change_feed *f)
{
    static const struct watch_client_user user = {.events = on_events, .progress = on_progress, .ended = on_ended};
    const struct cli_arguments *a = f->arguments;
    if (grpc_channel_open(a->endpoints[f->endpoint], a->credentials, a->timeout_ms, &f->channel) != OK) {
        fail(f, ERR_CLOSED, grpc_channel_problem(f->channel));
        return;
    }
    const ProtobufCBinaryData all = all_keys_bound();
    f->watch = (struct watch_client){.user = &user,
                                     .context = f,
                                     .credentials = a->credentials,
                                     .key = cli_view(&all),
                                     .range_end = cli_view(&all),
                                     .next_revision = f->through + 1,
                                     .fragments = true,
                                     .refuses_repeats = true,
                                     .cluster_id = f->cluster_id};
    watch_client_start(&f->watch, f->channel);
}

static void end(struct change_feed *f)
{
    watch_client_cancel(&f->watch);
    grpc_channel_close(&f->channel);
    f->records.size = f->whole_bytes;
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
        if (f->watch.created && now_ms >= ask_ms) { /* revisions have gaps, so perhaps no event has the wanted one */
            watch_client_ask_for_progress(&f->watch);
            ask_ms = now_ms + ASK_AGAIN_MS;
        }
        if (grpc_channel_wait(f->channel, f->watch.created ? MIN(due_ms, ask_ms) : due_ms) != OK && f->error == OK) {
            fail(f, ERR_CLOSED, grpc_channel_problem(f->channel));
        }
    }
    enum err error = f->error;
    if (error != OK) {
        *problem = f->problem;
        end(f);
    }
    change_feed_check(f);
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
    change_feed_check(f);
}

void change_feed_reset(struct change_feed *f, int64_t through)
{
    end(f);
    buffer_free(&f->records);
    f->whole_bytes = 0;
    f->through = through;
}
