/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_catch_up.c: serves the watchers that are behind. A scan reads history once for all watchers in it: first kv.db,
 * then the ring. When it has reached the newest revision, its watchers are live.
 *
 * Each round does a slice of the next scan, so that watchers from early revisions do not delay the others. A watcher
 * joins a scan that is a little before it. Otherwise it begins a new scan. If none is free it waits, and all that wait
 * share the next one. A slice has whole revisions, so a very large revision is read in several rounds, between which
 * the live watchers are served.
 *
 * Changes up to watch_ring_seam are read from kv.db, later ones from the ring. A slice reads kv.db in one read
 * transaction, and also up to which revision kv.db is compacted. That is needed because rows may be deleted before
 * apply has reported the compaction.
 */
#include "watch_state.h"

/* ---- places ----------------------------------------------------------------------------------------- */

bool source_ready(const struct watch_actor *a)
{
    return a->source == SOURCE_ON && a->committed_revision >= watch_ring_seam(&a->ring);
}

static int64_t position_of(const struct watcher *w)
{
    return w->place == WATCHER_SCAN && w->scan->next > w->next_revision ? w->scan->next : w->next_revision;
}

/* The scan that will reach this revision first, if it is near enough. */
static struct watch_scan *scan_to_join(struct watch_actor *a, int64_t revision)
{
    struct watch_scan *nearest = NULL;
    for (size_t i = 0; i < WATCH_SCANS_MAX; i++) {
        struct watch_scan *s = &a->scans[i];
        bool has_passed = s == a->slice.scan && revision <= change_revision(a->slice.next_change);
        if (s->used && !has_passed && s->next <= revision && revision - s->next <= a->scan_join &&
            (nearest == NULL || s->next > nearest->next)) {
            nearest = s;
        }
    }
    return nearest;
}

static struct watch_scan *scan_begin(struct watch_actor *a, int64_t revision)
{
    for (size_t i = 0; i < WATCH_SCANS_MAX; i++) {
        struct watch_scan *s = &a->scans[i];
        if (!s->used) {
            ASSERT(s->index.entry_count == 0);
            s->used = true;
            s->next = revision;
            return s;
        }
    }
    return NULL;
}

static void scan_end(struct watch_scan *s)
{
    ASSERT(s->index.entry_count == 0);
    watch_index_free(&s->index);
    s->used = false;
}

void catch_up_add(struct watch_actor *a, struct watcher *w)
{
    ASSERT(w->place == WATCHER_NOWHERE);
    if (w->next_revision < watch_first_revision(a) || w->next_revision < a->events_from) {
        deliver_compacted(a, w);
        return;
    }
    /* A previous value may be older than the ring, and not in kv.db yet. */
    bool may_need_history = w->base.options.prev_kv && a->committed_revision < a->ring.floor;
    if (w->next_revision > a->ring.revision && !may_need_history) {
        watcher_place_live(a, w);
        return;
    }
    struct watch_scan *scan = scan_to_join(a, w->next_revision);
    if (scan == NULL) {
        scan = scan_begin(a, w->next_revision);
    }
    watcher_place_behind(a, w, scan);
}

/* Move waiting watchers into scans. The one with the earliest revision begins a scan, and the others join it. */
static void admit_waiting(struct watch_actor *a)
{
    while (!TAILQ_EMPTY(&a->waiting)) {
        int64_t least = INT64_MAX;
        struct watcher *w = NULL;
        TAILQ_FOREACH (w, &a->waiting, of_queue) {
            least = MIN(w->next_revision, least);
        }
        struct watch_scan *scan = scan_to_join(a, least);
        if (scan == NULL) {
            scan = scan_begin(a, least);
        }
        if (scan == NULL) {
            return;
        }
        while ((w = TAILQ_FIRST(&a->waiting)) != NULL) {
            watcher_displace(a, w);
            watcher_place_behind(a, w, scan);
        }
    }
}

/* A live watcher lacks the changes from this revision on. */
static void fall_behind(struct watch_actor *a, struct watcher *w, int64_t lacking)
{
    watcher_displace(a, w);
    w->next_revision = MAX(w->next_revision, lacking);
    struct watch_scan *scan = scan_to_join(a, w->next_revision);
    if (scan == NULL) {
        scan = scan_begin(a, w->next_revision);
    }
    watcher_place_behind(a, w, scan);
}

void catch_up_gap(struct watch_actor *a, int64_t from_revision)
{
    int64_t lacking = a->ring.revision + 1;
    watch_ring_start(&a->ring, from_revision);
    struct watch_entry *e = NULL;
    while ((e = watch_index_any(&a->live)) != NULL) {
        fall_behind(a, watcher_of(e), lacking);
    }
}

/* Does the watcher's range overlap the keys from `key` on and before `range_end`? Ranges are encoded as in etcd. */
static bool watches_some_of(const struct watcher *w, struct view key, struct view range_end)
{
    struct view from = watcher_key(&w->base);
    struct view to = watcher_end(&w->base);
    bool single = to.size == 0;
    bool unbounded = to.size == 1 && to.data[0] == 0;
    bool to_the_end = range_end.size == 1 && range_end.data[0] == 0;
    bool ends_before = single ? view_compare(from, key) < 0 : !unbounded && view_compare(to, key) <= 0;
    return !ends_before && (to_the_end || view_compare(from, range_end) < 0);
}

void catch_up_unrecorded(struct watch_actor *a, struct view key, struct view range_end, int64_t revision)
{
    int64_t lacking = a->ring.revision + 1;
    struct hash_cursor cursor = {0};
    for (struct watch_stream *s; (s = hash_table_next(&a->table.streams, &cursor)) != NULL;) {
        struct watcher *w = NULL;
        WATCHERS_FOREACH (w, s) {
            if (w->place == WATCHER_LIVE && w->next_revision <= revision && !w->base.options.no_delete &&
                watches_some_of(w, key, range_end)) {
                fall_behind(a, w, lacking);
            }
        }
    }
}

/* ---- a slice ---------------------------------------------------------------------------------------- */

/* Forgets what was read of the slice. */
static void slice_end(struct watch_slice *slice)
{
    gather_abandon(&slice->gather);
    event_block_clear(&slice->events);
    if (event_block_bytes(&slice->events) > WATCH_KEPT_BYTES) {
        event_block_free(&slice->events);
        gather_release(&slice->gather);
    }
    slice->scan = NULL;
    slice->rows = 0;
}

/* Cancel the watchers of the scan that need compacted revisions. The scan continues after these revisions. */
static void scan_drop_compacted(struct watch_actor *a, struct watch_scan *scan)
{
    if (scan->next >= watch_first_revision(a)) {
        return;
    }
    slice_end(&a->slice);
    struct watch_index old = scan->index;
    int64_t next = scan->next;
    scan->index = (struct watch_index){0};
    scan->next = watch_first_revision(a);
    struct watch_entry *e = NULL;
    while ((e = watch_index_any(&old)) != NULL) {
        struct watcher *w = watcher_of(e);
        watch_index_remove(&old, e);
        w->scan = NULL;
        stream_of(w)->behind_count--;
        w->place = WATCHER_NOWHERE;
        w->next_revision = MAX(w->next_revision, next);
        if (w->next_revision < watch_first_revision(a)) {
            deliver_compacted(a, w);
        } else {
            watcher_place_behind(a, w, scan);
        }
    }
    watch_index_free(&old);
}

/* Keep the event if watchers of the scan want it. */
static void slice_event(struct watch_actor *a, const struct watch_scan *scan, const struct kv_history *row)
{
    const struct event e = {.change = row->change,
                            .key_size = (uint32_t)row->key.size,
                            .value_size = row->value.size,
                            .deleted = row->deleted};
    if (gather_event(a, &a->slice.gather, &scan->index, &e, row->key, (uint32_t)a->slice.events.count)) {
        event_block_add(&a->slice.events, row);
        previous_prefetch(a, &scan->index, row->key, row->previous_change);
    }
}

static bool slice_is_full(const struct watch_actor *a)
{
    return a->slice.scan != NULL || a->slice.rows >= a->slice_events || a->slice.events.bytes.size >= a->slice_bytes;
}

/* Read a slice from kv.db, up to the seam. It ends after a few disk reads, because live watchers wait for it.
 * *through: the last revision that was read completely; 0: the slice continues in the next round. */
static enum err slice_of_history(struct watch_actor *a, struct watch_scan *scan, int64_t *through)
{
    struct kv_history row = {0};
    bool continues = a->slice.scan != NULL;
    int64_t revision = continues ? change_revision(a->slice.next_change) : scan->next - 1;
    uint64_t rows = 0;
    uint64_t bytes = 0;
    int64_t seam = watch_ring_seam(&a->ring);
    uint64_t misses_max = kv_reader_misses(a->reader) + EXTENTS_IN_FLIGHT;
    *through = continues ? revision : seam;
    enum err error = kv_reader_history_start(a->reader, continues ? a->slice.next_change : change_id(scan->next, 0));
    if (error != OK) {
        return error;
    }
    while ((error = kv_reader_history_next(a->reader, &row)) == OK) {
        int64_t at = change_revision(row.change);
        if (at > seam) {
            break;
        }
        bool has_waited = rows > 0 && kv_reader_misses(a->reader) >= misses_max;
        if (at != revision && (slice_is_full(a) || has_waited || bytes >= WATCH_STEP_BYTES)) {
            *through = continues ? revision : at - 1;
            break;
        }
        if (at == revision && (rows >= WATCH_STEP_EVENTS || bytes >= WATCH_STEP_BYTES)) {
            a->slice.scan = scan;
            a->slice.next_change = row.change;
            *through = 0;
            break;
        }
        revision = at;
        rows++;
        bytes += row.key.size + row.value.size;
        a->slice.rows++;
        slice_event(a, scan, &row);
    }
    kv_reader_history_end(a->reader);
    a->history_rows += rows;
    return error == ERR_NOT_FOUND ? OK : error;
}

/* Read a slice from the ring. */
static void slice_of_ring(struct watch_actor *a, struct watch_scan *scan, int64_t *through)
{
    struct ring_place place = watch_ring_seek(&a->ring, change_id(scan->next, 0));
    const struct event_block *b = NULL;
    int64_t revision = scan->next - 1;
    *through = a->ring.revision;
    while ((b = watch_ring_block(&a->ring, place.block)) != NULL) {
        for (; place.index < b->count; place.index++) {
            const struct event *e = &b->items[place.index];
            int64_t at = change_revision(e->change);
            if (at != revision && slice_is_full(a)) {
                *through = at - 1;
                return;
            }
            revision = at;
            a->slice.rows++;
            struct view key = event_key(b, place.index);
            if (gather_event(a, &a->slice.gather, &scan->index, e, key, (uint32_t)a->slice.events.count)) {
                event_block_copy(&a->slice.events, b, place.index);
            }
        }
        place = (struct ring_place){.block = place.block + 1};
    }
}

/* The scan has reached the newest revision. */
static void scan_to_live(struct watch_actor *a, struct watch_scan *scan)
{
    struct watch_entry *e = NULL;
    while ((e = watch_index_any(&scan->index)) != NULL) {
        struct watcher *w = watcher_of(e);
        int64_t position = position_of(w);
        watcher_displace(a, w);
        w->next_revision = position;
        watcher_place_live(a, w);
    }
    scan_end(scan);
}

/* If another scan is only a little ahead, move its watchers into this one. */
static void scan_merge(struct watch_actor *a, struct watch_scan *scan)
{
    for (size_t i = 0; i < WATCH_SCANS_MAX; i++) {
        struct watch_scan *ahead = &a->scans[i];
        if (!ahead->used || ahead == scan || ahead->next < scan->next ||
            (uint64_t)(ahead->next - scan->next) > a->slice_events) {
            continue;
        }
        struct watch_entry *e = NULL;
        while ((e = watch_index_any(&ahead->index)) != NULL) {
            struct watcher *w = watcher_of(e);
            int64_t position = position_of(w);
            watcher_displace(a, w);
            w->next_revision = position;
            watcher_place_behind(a, w, scan);
        }
        scan_end(ahead);
    }
}

/* Learns what kv.db has lost before apply has reported it: compacted revisions, and keys that have left the group. */
static enum err check_history(struct watch_actor *a)
{
    int64_t compacted = 0;
    enum err error = kv_reader_compact_revision(a->reader, &compacted);
    if (error != OK) {
        return error;
    }
    a->compact_revision = MAX(compacted, a->compact_revision);
    return moved_check_table(a);
}

/* Reads the next slice of the scan into a->slice. *through is as for slice_of_history. */
static enum err read_slice(struct watch_actor *a, struct watch_scan *scan, int64_t *through)
{
    if (scan->next <= watch_ring_seam(&a->ring)) {
        enum err error = check_history(a);
        if (error != OK) {
            return error;
        }
    }
    scan_drop_compacted(a, scan); /* this may move the scan past the seam */
    if (scan->next <= watch_ring_seam(&a->ring)) {
        return slice_of_history(a, scan, through);
    }
    slice_of_ring(a, scan, through);
    return OK;
}

/* Do one slice. If kv.db is locked, the scan stays where it is. If it is locked only when previous values are read, the
 * watchers that need them leave the scan and wait. */
static void scan_work(struct watch_actor *a, struct watch_scan *scan)
{
    int64_t through = 0;
    if (scan->index.entry_count == 0) { /* its watchers were cancelled or parked */
        slice_end(&a->slice);
        scan_end(scan);
        return;
    }
    enum err error = read_slice(a, scan, &through);
    if (error == ERR_BUSY_FILE) {
        slice_end(&a->slice);
        a->busy = true;
        return;
    }
    if (error != OK) {
        watch_fail(a, error, "read_history");
    }
    if (through == 0) {
        return;
    }
    deliver_begin(a);
    gather_deliver(a, &a->slice.gather, &a->slice.events, a->ring.revision);
    slice_end(&a->slice);
    scan->next = through + 1;
    if (scan->index.entry_count == 0) {
        scan_end(scan);
    } else if (scan->next > a->ring.revision) {
        scan_to_live(a, scan);
    } else {
        scan_merge(a, scan);
    }
}

/* ---- a round of the actor --------------------------------------------------------------------------- */

/* Continue with parked watchers whose streams have credit again, a few of each stream. True: there were some. */
static bool unpark(struct watch_actor *a)
{
    struct watch_stream *s = NULL;
    size_t streams = a->resume_count;
    bool any = false;
    while (streams-- > 0 && (s = stream_take_resumable(a)) != NULL) {
        for (size_t i = 0; i < WATCH_UNPARK_MAX && !TAILQ_EMPTY(&s->parked); i++) {
            struct watcher *w = TAILQ_FIRST(&s->parked);
            watcher_displace(a, w);
            catch_up_add(a, w);
            any = true;
        }
        stream_give_back(a, s, 0); /* queues the stream again if it has more parked watchers */
    }
    return any;
}

static struct watch_scan *scan_next(struct watch_actor *a)
{
    for (size_t i = 0; i < WATCH_SCANS_MAX; i++) {
        struct watch_scan *s = &a->scans[(a->next_scan + i) % WATCH_SCANS_MAX];
        if (s->used) {
            a->next_scan = (size_t)(s - a->scans) + 1;
            return s;
        }
    }
    return NULL;
}

/* Was kv.db locked a moment ago, so that it should not be read yet? */
static bool is_busy(struct watch_actor *a, uint64_t now_us)
{
    if (a->busy && a->retry_at_us == UINT64_MAX) {
        a->retry_at_us = now_us + WATCH_BUSY_RETRY_US;
    }
    if (a->retry_at_us != UINT64_MAX && a->retry_at_us > now_us) {
        return true;
    }
    a->retry_at_us = UINT64_MAX;
    a->busy = false;
    return false;
}

bool catch_up_work(struct watch_actor *a, uint64_t now_us)
{
    if (!source_ready(a) || is_busy(a, now_us)) {
        return false;
    }
    bool more = unpark(a);
    admit_waiting(a);
    struct watch_scan *scan = a->slice.scan != NULL ? a->slice.scan : scan_next(a);
    if (scan != NULL) {
        scan_work(a, scan);
    }
    if (is_busy(a, now_us)) {
        return false;
    }
    admit_waiting(a);
    for (size_t i = 0; i < WATCH_SCANS_MAX; i++) {
        more = more || a->scans[i].used;
    }
    return more;
}

void catch_up_free(struct watch_actor *a)
{
    for (size_t i = 0; i < WATCH_SCANS_MAX; i++) {
        watch_index_free(&a->scans[i].index);
    }
    watch_index_free(&a->live);
    event_block_free(&a->slice.events);
    gather_release(&a->slice.gather);
}
