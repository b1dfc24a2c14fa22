/* SPDX-License-Identifier: Apache-2.0 */
/* disowned_calls.c: see disowned_calls.h. */
#include "disowned_calls.h"

#include "net/grpc.h"

#define BODY_BYTES 1024 /* of the first message are compared */

/* Clients round a timeout up: to a millisecond, or to three digits. */
#define ROUNDING_US        UINT64_C(2000)
#define COARSE_TIMEOUT_US  UINT64_C(10000)
#define COARSE_ERROR_SHARE 100

/* A repeated call waits for a connection, so it arrives this soon after the client can use one. */
#define RETURN_US UINT64_C(500000)

static uint64_t body_hash(struct view body, bool ended)
{
    size_t size = BODY_BYTES;
    if (body.size >= GRPC_PREFIX_BYTES) {
        size = (size_t)MIN((uint64_t)grpc_prefix_size(body.data) + GRPC_PREFIX_BYTES, BODY_BYTES);
    }
    if (body.size < size && !ended) {
        return 0;
    }
    return checksum64(view_of(body.data, MIN(size, body.size))) | 1;
}

struct fingerprint fingerprint_of(const struct http2_stream *s, struct view body, uint64_t arrived_us)
{
    struct fingerprint print = {.path = checksum64(view_of_text(s->path)),
                                .body = body_hash(body, s->ended),
                                .timeout_us = UINT64_MAX,
                                .arrived_us = arrived_us};
    if (s->grpc_timeout[0] != 0 && grpc_timeout_parse(s->grpc_timeout, &print.timeout_us) != OK) {
        print.timeout_us = 0;
    }
    return print;
}

bool disowned_calls_have_room(const struct disowned_calls *all, size_t count, uint64_t now_us)
{
    ASSERT(count <= DISOWNED_CALLS_MAX);
    if (count == 0 || all->added + count <= DISOWNED_CALLS_MAX) {
        return true;
    }
    return all->items[(all->added + count - 1) % DISOWNED_CALLS_MAX].disowned_us + DISOWNED_KEEP_US <= now_us;
}

void disowned_calls_add(struct disowned_calls *all, const struct disowned_call *call)
{
    all->items[all->added++ % DISOWNED_CALLS_MAX] = *call;
}

/*
 * A repeated call was sent after the client had both the GOAWAY and the new SETTINGS. So its timeout has shrunk at
 * least by the time from its first arrival until the node sent the later of them. That holds however slow the link is.
 * A new call with the same timeout as the disowned one fails this test.
 */
static bool times_fit(const struct disowned_call *old, const struct fingerprint *call,
                      const struct call_arrival *arrival)
{
    const struct fingerprint *first = &old->fingerprint;
    if (first->timeout_us == UINT64_MAX || call->timeout_us == UINT64_MAX) {
        return first->timeout_us == call->timeout_us &&
               (arrival->acknowledged_us == 0 ||
                call->arrived_us <= MAX(arrival->acknowledged_us, old->disowned_us) + RETURN_US);
    }
    uint64_t passed_us = MAX(arrival->greeted_us, old->disowned_us) - first->arrived_us;
    uint64_t error_us = ROUNDING_US;
    if (call->timeout_us % COARSE_TIMEOUT_US == 0) {
        error_us += call->timeout_us / COARSE_ERROR_SHARE;
    }
    return passed_us <= error_us ||
           (call->timeout_us <= first->timeout_us && first->timeout_us - call->timeout_us >= passed_us - error_us);
}

bool disowned_calls_match(const struct disowned_calls *all, const struct fingerprint *call,
                          const struct call_arrival *arrival)
{
    for (uint64_t back = 1; back <= MIN(all->added, DISOWNED_CALLS_MAX); back++) {
        const struct disowned_call *old = &all->items[(all->added - back) % DISOWNED_CALLS_MAX];
        const struct fingerprint *first = &old->fingerprint;
        if (old->disowned_us + DISOWNED_KEEP_US <= call->arrived_us) {
            return false;
        }
        bool equal = old->address == arrival->address && first->path == call->path &&
                     (first->body == call->body || first->body == 0 || call->body == 0);
        if (equal && old->noticed_us <= arrival->opened_us && old->disowned_us <= call->arrived_us &&
            times_fit(old, call, arrival)) {
            return true;
        }
    }
    return false;
}
