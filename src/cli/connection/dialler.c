/* SPDX-License-Identifier: Apache-2.0 */
/* dialler.c: see dialler.h. */
#include "dialler.h"

#include "text.h"

#include <stdio.h>

#define PATIENCE_MS 1000 /* with one endpoint, until the next is dialled too */

void dialler_start(struct dialler *d, const struct cli_arguments *arguments, uint32_t endpoints, size_t first)
{
    ASSERT(!dialler_is_active(d));
    ASSERT(endpoints != 0 && (endpoints & ~endpoints_all(arguments)) == 0 && first < arguments->endpoint_count);
    *d = (struct dialler){.arguments = arguments, .first = first, .undialled = endpoints};
}

bool dialler_is_active(const struct dialler *d)
{
    for (size_t at = 0; at < ENDPOINTS_MAX; at++) {
        if (d->channels[at] != NULL) {
            return true;
        }
    }
    return d->undialled != 0;
}

static void dial_next(struct dialler *d, uint64_t now_ms)
{
    const struct cli_arguments *a = d->arguments;
    ASSERT(d->undialled != 0 && d->first < a->endpoint_count);
    size_t at = d->first;
    while ((d->undialled & endpoints_one(at)) == 0) {
        at = (at + 1) % a->endpoint_count;
    }
    ASSERT(d->channels[at] == NULL);
    d->undialled &= ~endpoints_one(at);
    d->newest = at;
    d->patience_end_ms = now_ms + PATIENCE_MS;
    enum err error = grpc_channel_start(a->endpoints[at], a->credentials, a->timeout_ms, &d->channels[at]);
    UNUSED(error); /* grpc_channel_work returns it again */
}

/* Whether the endpoint that was dialled last is still connecting, and has not had its second. */
static bool waits_for_newest(const struct dialler *d, uint64_t now_ms)
{
    const struct grpc_channel *channel = d->channels[d->newest];
    return channel != NULL && !grpc_channel_is_connected(channel) && now_ms < d->patience_end_ms;
}

static void pass_over_newest(const struct dialler *d, struct dial_news *out)
{
    const struct grpc_channel *channel = d->channels[d->newest];
    if (channel == NULL) {
        return;
    }
    *out = (struct dial_news){.kind = DIAL_PASSES_OVER, .at = d->newest};
    (void)snprintf(out->problem, sizeof(out->problem), "%s: %s", d->arguments->endpoints[d->newest],
                   grpc_channel_is_connected(channel) ? "has stepped aside" : "has not answered for a second");
}

static void choose(struct dialler *d, size_t at, struct dial_news *out)
{
    *out = (struct dial_news){.kind = DIAL_CONNECTED, .at = at, .channel = d->channels[at]};
    d->channels[at] = NULL;
    dialler_end(d);
}

void dialler_work(struct dialler *d, uint64_t now_ms, struct dial_news *out)
{
    ASSERT(dialler_is_active(d));
    size_t count = d->arguments->endpoint_count, last_resort = SIZE_MAX;
    *out = (struct dial_news){.kind = DIAL_WAITS, .due_ms = UINT64_MAX};
    for (size_t i = 0; i < count; i++) {
        size_t at = (d->first + i) % count;
        struct grpc_channel *channel = d->channels[at];
        uint64_t due_ms = UINT64_MAX;
        if (channel == NULL) {
            continue;
        }
        if (grpc_channel_work(channel) != OK || grpc_channel_tick(channel, now_ms, &due_ms) != OK) {
            *out = (struct dial_news){.kind = DIAL_FAILED, .at = at};
            text_copy(out->problem, sizeof(out->problem), grpc_channel_problem(channel));
            grpc_channel_close(&d->channels[at]);
            return;
        }
        out->due_ms = MIN(due_ms, out->due_ms);
        if (!grpc_channel_is_connected(channel)) {
            continue;
        }
        if (!grpc_channel_is_sent_away(channel)) {
            choose(d, at, out);
            return;
        }
        last_resort = last_resort == SIZE_MAX ? at : last_resort;
    }
    if (waits_for_newest(d, now_ms)) {
        out->due_ms = MIN(d->patience_end_ms, out->due_ms);
    } else if (d->undialled != 0) {
        out->due_ms = now_ms;
        pass_over_newest(d, out);
        dial_next(d, now_ms);
    } else if (last_resort != SIZE_MAX) {
        choose(d, last_resort, out);
    }
}

void dialler_to_poll(const struct dialler *d, struct pollfd out[ENDPOINTS_MAX])
{
    for (size_t at = 0; at < ENDPOINTS_MAX; at++) {
        out[at] = grpc_channel_to_poll(d->channels[at]);
    }
}

void dialler_end(struct dialler *d)
{
    for (size_t at = 0; at < ENDPOINTS_MAX; at++) {
        grpc_channel_close(&d->channels[at]);
    }
    d->undialled = 0;
}
