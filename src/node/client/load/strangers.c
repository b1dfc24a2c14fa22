/* SPDX-License-Identifier: Apache-2.0 */
/* strangers.c: see strangers.h. */
#include "node/client/call/call.h"

/* This actor's part of the share of a limit. */
static uint64_t share_of(const struct client_actor *a, uint64_t limit)
{
    uint64_t share = limit / STRANGERS_SHARE / a->links->checking_count;
    return share > 0 ? share : 1;
}

static bool is_full(const struct client_actor *a, bool long_lived)
{
    return a->strangers.counts[long_lived] >=
           share_of(a, long_lived ? a->config.client_streams_max : a->config.client_requests_in_flight_max);
}

/* Ends the call and frees it at once. Otherwise a client that does not read would keep it. */
static void turn_out(struct client_actor *a, struct client_call *call)
{
    struct http2_stream *stream = call->stream;
    if (stream == NULL) {
        connection_close(call->connection);
        return;
    }
    bool has_output = stream->queued_bytes > 0;
    if (!call->answered) {
        call_fail_with(a, call, ERR_OVERLOAD);
    }
    if (has_output) {
        http2_reset(stream, HTTP2_ENHANCE_YOUR_CALM);
        connection_touch(call->connection);
    }
    stream->owner = NULL;
    call_close(a, call);
}

static void make_room(struct client_actor *a, bool long_lived, struct stranger_queue *own)
{
    struct stranger_queue *longest = own;
    for (size_t i = 0; i < STRANGERS_ORIGINS; i++) {
        struct stranger_queue *queue = &a->strangers.queues[long_lived][i];
        longest = queue->count > longest->count ? queue : longest;
    }
    struct client_call *oldest = TAILQ_FIRST(&longest->calls);
    /* New log-ins of an address must not end those of its own that the node works on. Otherwise none of them would finish. */
    if (longest != own || long_lived || !oldest->dispatched || oldest->answered) {
        turn_out(a, oldest);
    }
}

bool strangers_add(struct client_actor *a, struct client_call *call)
{
    struct stranger_queue *queue = &a->strangers.queues[call->long_lived][call->origin % STRANGERS_ORIGINS];
    if (is_full(a, call->long_lived)) {
        make_room(a, call->long_lived, queue);
    }
    if (is_full(a, call->long_lived)) {
        return false;
    }
    if (queue->count++ == 0) {
        TAILQ_INIT(&queue->calls);
    }
    call->stranger = (struct stranger){.queue = queue};
    TAILQ_INSERT_TAIL(&queue->calls, call, stranger.link);
    a->strangers.counts[call->long_lived]++;
    return true;
}

void strangers_remove(struct client_actor *a, struct client_call *call)
{
    struct stranger *s = &call->stranger;
    if (s->queue == NULL) {
        return;
    }
    TAILQ_REMOVE(&s->queue->calls, call, stranger.link);
    s->queue->count--;
    a->strangers.counts[call->long_lived]--;
    a->strangers.bytes -= s->bytes;
    *s = (struct stranger){0};
}

bool strangers_allow(const struct client_actor *a, const struct client_call *call, uint64_t bytes)
{
    uint64_t others = a->strangers.bytes - call->stranger.bytes;
    /* One call alone may exceed the share, so that the largest request works with the smallest limit. */
    return call->stranger.queue == NULL || bytes <= STRANGER_SMALL_BYTES || others == 0 ||
           others + bytes <= share_of(a, a->config.client_bytes_in_flight_max);
}

void strangers_count(struct client_actor *a, struct client_call *call)
{
    if (call->stranger.queue != NULL) {
        uint64_t bytes = call->bytes_held > STRANGER_SMALL_BYTES ? call->bytes_held : 0;
        a->strangers.bytes += bytes - call->stranger.bytes;
        call->stranger.bytes = bytes;
    }
}
