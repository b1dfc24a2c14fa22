/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bench_keep_alive.c: leases that `bench grant` made (--key-count of them) are kept alive one after another. Each
 * call is a stream of its own that stays open; it has one keepalive under way at a time.
 */
#include "bench.h"
#include "cli/connection/message.h"

static void kept(void *context, struct view message)
{
    struct bench_call *call = context;
    Etcdserverpb__LeaseKeepAliveResponse *answer = cli_unpack(METHOD_LEASE_KEEPALIVE, message);
    const char *failure = NULL;
    if (answer == NULL || answer->id != BENCH_FIRST_LEASE + (int64_t)call->key) {
        failure = "not the answer to that keepalive";
    } else if (answer->ttl <= 0) {
        failure = "no such lease; run bench grant first";
    }
    cli_free(answer);
    bench_call_ended(call, failure, true);
}

static void stream_ended(void *context, const struct grpc_answer *answer)
{
    struct bench_call *call = context;
    call->stream = NULL;
    if (!call->under_way) {
        call->bench->failed++;
        return;
    }
    bench_call_ended(call, answer->transport ? "connection broke" : answer->message, false);
}

static void begin_keep_alive(struct bench *bench, struct bench_call *call)
{
    if (call->stream == NULL) {
        struct grpc_stream_settings settings = {
            .method = METHOD_LEASE_KEEPALIVE, .message = kept, .done = stream_ended, .context = call};
        call->stream = grpc_channel_stream(call->channel, &settings);
    }
    Etcdserverpb__LeaseKeepAliveRequest request = ETCDSERVERPB__LEASE_KEEP_ALIVE_REQUEST__INIT;
    call->key = call->number % bench->options->keys;
    request.id = BENCH_FIRST_LEASE + (int64_t)call->key;
    grpc_call_send(call->stream, &request.base);
}

const struct bench_kind bench_keep_alive = {.name = "keep-alive", .open_loop = true, .begin = begin_keep_alive};
