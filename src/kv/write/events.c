/* SPDX-License-Identifier: Apache-2.0 */
/*
 * events.c: records changes for watchers while entries are applied. write.c and large_delete.c call events_record for
 * every change. The apply actor takes the recorded events and sends them on. While no client watches on this node
 * nothing is recorded, and a put costs one extra comparison.
 *
 * Events are not part of the replicated state. Whether this node records them affects nothing else.
 */
#include "kv/state.h"

void events_record(struct kv *kv, const struct kv_history *row)
{
    if (kv->events_wanted) {
        event_block_add(&kv->events, row);
    }
}

void kv_events_want(struct kv *kv, bool wanted)
{
    kv->events_wanted = wanted;
    if (!wanted) {
        event_block_free(&kv->events);
    }
}

bool kv_unrecorded_take(struct kv *kv, struct bytes *key, struct bytes *range_end)
{
    struct unrecorded *u = &kv->unrecorded;
    if (!u->any) {
        return false;
    }
    *key = bytes_copy(view_of(u->start.data, u->start.size));
    *range_end = bytes_copy(view_of(u->end.data, u->end.size));
    u->any = false;
    return true;
}

void kv_events_take(struct kv *kv, struct event_block *out)
{
    *out = kv->events;
    kv->events = (struct event_block){0};
}
