/* SPDX-License-Identifier: Apache-2.0 */
/* watch_sender.c: see watch_sender.h. */
#include "watch_sender.h"

#include "apply_reads.h"

static uint64_t bytes_max(const struct kv *kv)
{
    return mem_cut(WATCH_CHANGES_BYTES_MAX, kv_limits_of(kv)->memory_cut_permille);
}

void watch_sender_init(struct watch_sender *s, const struct kv *kv, const struct node_actors *links, uint64_t grace_us)
{
    *s = (struct watch_sender){.links = links, .grace.wait_us = grace_us};
    (void)compaction_grace_follow_keys(&s->grace, kv);
}

void watch_sender_free(struct watch_sender *s)
{
    ASSERT(s->held_count == 0);
    mem_free(s->held);
}

/* A message about the changes up to this revision. The caller adds the changes. */
static struct watch_changes *changes_until(struct watch_sender *s, const struct kv *kv, int64_t revision)
{
    struct watch_changes *m = MSG_NEW(struct watch_changes, WATCH_CHANGES, release_watch_changes);
    m->group = s->links->group;
    m->epoch = s->epoch;
    m->from_revision = s->revision;
    m->revision = s->revision = revision;
    m->compact_revision = s->compacted = kv_compact_revision(kv);
    m->kept_revision = s->grace.kept;
    m->events_from = kv_events_from(kv);
    m->committed_revision = s->committed = kv_committed_revision(kv);
    return m;
}

/* Sends the message with these changes, which move. If too many bytes are on their way now, stops recording. */
static void send_with(struct watch_sender *s, struct kv *kv, struct watch_changes *m, struct event_block *events)
{
    m->events = *events;
    *events = (struct event_block){0};
    m->bytes = sizeof(*m) + event_block_bytes(&m->events);
    s->bytes += m->bytes;
    compaction_grace_tell(&s->grace, s->bytes);
    s->paused = s->bytes > bytes_max(kv);
    m->paused = s->paused;
    if (s->paused) {
        kv_events_want(kv, false);
    }
    ACTOR_SEND(s->links->watch, m);
}

/* Send the recorded changes. */
static void send_changes(struct watch_sender *s, struct kv *kv, int64_t revision)
{
    struct event_block events;
    kv_events_take(kv, &events);
    send_with(s, kv, changes_until(s, kv, revision), &events);
}

/* Tell the watch actor which keys the group serves, if that is new. It has got all changes so far. */
static void send_served(struct watch_sender *s, const struct kv *kv)
{
    const struct kv_served served = kv_served(kv);
    if (served.map_version == s->map_version) {
        return;
    }
    struct watch_changes *m = changes_until(s, kv, s->revision);
    m->map_version = s->map_version = served.map_version;
    m->serves_none = served.none;
    m->from = bytes_copy(served.from);
    m->to = bytes_copy(served.to);
    m->paused = s->paused;
    ACTOR_SEND(s->links->watch, m);
}

/* Begin to record changes, after the current revision. */
static void start_recording(struct watch_sender *s, struct kv *kv)
{
    kv_events_want(kv, true);
    s->revision = kv_revision(kv);
    s->seal_through = s->revision;
    s->map_version = 0;
    send_served(s, kv);
    send_changes(s, kv, s->revision);
}

void watch_sender_update(struct watch_sender *s, struct kv *kv)
{
    if (s->epoch == 0 || s->paused ||
        (kv_revision(kv) == s->revision && kv_compact_revision(kv) == s->compacted &&
         kv_committed_revision(kv) == s->committed && s->grace.kept == s->grace.told)) {
        return;
    }
    send_changes(s, kv, kv_revision(kv));
}

/* Removes the events after this revision from the block, and returns them. */
static struct event_block events_after(struct event_block *events, int64_t revision)
{
    struct event_block later = {0};
    size_t kept = events->count;
    while (kept > 0 && change_revision(events->items[kept - 1].change) > revision) {
        kept--;
    }
    for (size_t i = kept; i < events->count; i++) {
        event_block_copy(&later, events, i);
    }
    events->count = kept;
    return later;
}

/* If an entry since `revision` has deleted too many keys to record them, tell the watch actor their range. Watchers of
 * these keys read the deletions from kv.db, so a batch is sent to flush soon (seal_through). */
static void send_unrecorded(struct watch_sender *s, struct kv *kv, int64_t revision)
{
    struct bytes key;
    struct bytes range_end;
    if (!kv_unrecorded_take(kv, &key, &range_end)) {
        return;
    }
    ASSERT(s->epoch != 0);
    ASSERT(!s->paused);
    struct event_block events;
    kv_events_take(kv, &events);
    struct event_block of_entry = events_after(&events, revision);
    if (revision > s->revision) {
        send_with(s, kv, changes_until(s, kv, revision), &events);
    }
    ASSERT(events.count == 0);
    event_block_free(&events);
    s->seal_through = kv_revision(kv);
    struct watch_changes *m = changes_until(s, kv, s->seal_through);
    m->unrecorded = true;
    m->key = key;
    m->range_end = range_end;
    send_with(s, kv, m, &of_entry);
}

void watch_sender_applied(struct watch_sender *s, struct kv *kv, int64_t revision_before)
{
    bool other_keys = compaction_grace_follow_keys(&s->grace, kv);
    send_unrecorded(s, kv, revision_before);
    if (other_keys && s->epoch != 0 && !s->paused) {
        watch_sender_update(s, kv);
        send_served(s, kv);
    }
}

void watch_sender_installed(struct watch_sender *s, struct kv *kv)
{
    s->grace = (struct compaction_grace){.wait_us = s->grace.wait_us};
    (void)compaction_grace_follow_keys(&s->grace, kv);
    if (s->epoch != 0) {
        start_recording(s, kv);
    }
}

void watch_sender_take(struct watch_sender *s, struct kv *kv, const struct apply_watch *m)
{
    if (m->epoch != s->epoch) {
        s->epoch = m->epoch;
        compaction_grace_heard(&s->grace, s->bytes);
        s->bytes = 0;
        kv_events_want(kv, false); /* drops what was recorded for an older epoch */
        if (m->epoch != 0) {
            start_recording(s, kv);
        } else {
            s->paused = false;
        }
        return;
    }
    ASSERT(m->taken_bytes <= s->bytes);
    s->bytes -= m->taken_bytes;
    compaction_grace_heard(&s->grace, m->taken_bytes);
    if (s->paused && s->bytes < bytes_max(kv) / 2) {
        start_recording(s, kv);
    }
}

void watch_sender_flush(struct watch_sender *s, struct kv *kv)
{
    watch_sender_update(s, kv);
    for (size_t i = 0; i < s->held_count; i++) {
        answer_write(s->links, s->held[i].request_id, &s->held[i].result);
    }
    s->held_count = 0;
}

void watch_sender_reply(struct watch_sender *s, uint64_t request_id, struct result **result)
{
    if (s->epoch == 0) {
        answer_write(s->links, request_id, result);
        return;
    }
    ARRAY_RESERVE(s->held, s->held_capacity, s->held_count + 1);
    s->held[s->held_count++] = (struct held_reply){.request_id = request_id, .result = *result};
    *result = NULL;
}
