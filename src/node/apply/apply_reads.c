/* SPDX-License-Identifier: Apache-2.0 */
/* apply_reads.c: see apply_reads.h. */
#include "apply_reads.h"
#include "node/damaged_table.h"
#include "node/fetch/fetch_actor.h"
#include "transfer.h"

#include <stdio.h>
#include <string.h>

#define APPLY_READ_ROWS_MAX    500             /* in one slice of a read */
#define APPLY_LONG_SLICES      16              /* a read of more slices ends when its client leaves, not by a timeout */
#define APPLY_READS_ACTIVE_MAX 64              /* large reads that advance together, besides cold ones; others queue */
#define APPLY_MISSES_AHEAD     32              /* all cold reads together look this far ahead ... */
#define APPLY_MISSES_AHEAD_MIN 2               /* ... but each at least this far */
#define APPLY_READS_QUEUED_MAX 65536           /* in all queues; reads of clients that have disconnected count too */
#define APPLY_ROUND_US         UINT64_C(500)   /* then large reads yield to new messages */
#define APPLY_REST_US_MAX      UINT64_C(20000) /* the longest rest of a background read */
#define APPLY_SCAN_FRESH_US    UINT64_C(60000000) /* a result of a scan is used for at most this long */

void apply_fail(const struct kv *kv, const struct node_actors *links, enum err error, const char *what)
{
    const char *reason = "its rows contradict each other";
    if (error == ERR_CORRUPT) {
        enum err marked = kv_mark_damaged(kv, &reason);
        table_is_damaged(links->group, marked, reason);
    }
    table_has_failed(error, what);
}

static void give_back(const struct node_actors *links, uint64_t charged)
{
    if (charged > 0) {
        credits_give(links->answer_bytes, charged);
    }
}

static void reads_push(struct pending_reads *queue, struct pending_read read)
{
    QUEUE_RESERVE(queue->items, queue->first, queue->count, queue->capacity);
    queue->items[queue->first + queue->count++] = read;
}

static void refuse_read(struct apply_reads *r, struct read_request *request, enum err error)
{
    answer_error(r->links, request->request_id, error);
    MSG_FREE(request);
}

/* Charge the answer for what it has grown. Answers that are being read and answers that wait to be sent share the same
 * credit. Small answers are not charged. ERR_ANSWER_TOO_LARGE, ERR_OVERLOAD: the read may not have this memory. */
static enum err charge(struct apply_reads *r, struct pending_read *pending)
{
    struct credits *pool = r->links->answer_bytes;
    uint64_t bytes = kv_read_bytes(pending->read);
    if (bytes < pending->charged + ANSWER_CHARGE_BYTES) {
        return OK;
    }
    if (kv_read_is_too_large(pending->read, r->answer_bytes_max)) {
        return ERR_ANSWER_TOO_LARGE;
    }
    if (pool == NULL) {
        return OK;
    }
    uint64_t more = bytes - pending->charged;
    if (!spare_memory_take_message(&r->links->spare, pool, pending->charged, more) ||
        credits_left(pool) < more + r->bytes_reserve || !credits_take(pool, more)) {
        return answer_no_room(bytes, pool, r->bytes_max);
    }
    pending->charged = bytes;
    return OK;
}

/* The read wants a revision that this node does not have. The node may only lag, and then it must not refuse the
 * revision as a future one. So send the read to raft, which asks the leader for the commit index. The read comes back
 * when this node has applied that index. True: the request was sent; false: the refusal is right. */
static bool ask_cluster(struct apply_reads *r, struct pending_read *pending)
{
    struct read_request *request = pending->request;
    bool confirmed = request->read_index != 0 && request->max_staleness_us == 0;
    if (confirmed || request->behind || r->links->raft == NULL) {
        return false;
    }
    request->query = kv_read_take_query(pending->read);
    struct result *refusal = kv_read_finish(&pending->read);
    result_free(&refusal);
    give_back(r->links, pending->charged);
    request->behind = true;
    request->max_staleness_us = 0;
    request->base.kind = RAFT_READ;
    ACTOR_SEND(r->links->raft, request);
    return true;
}

/* This replica has refused keys that the map gives to its group. It may only lag, so send the read to raft, which asks
 * the leader.
 * True: the request was sent. */
static bool ask_for_keys(struct apply_reads *r, struct pending_read *pending)
{
    struct read_request *request = pending->request;
    bool confirmed = request->read_index != 0 && request->max_staleness_us == 0;
    if (confirmed || request->read_id != 0 || r->links->raft == NULL) {
        return false;
    }
    request->query = kv_read_take_query(pending->read);
    if (request->read_index == 0 && request->query->at_revision != 0) {
        return false; /* the multi actor has asked the leader */
    }
    struct result *refusal = kv_read_finish(&pending->read);
    result_free(&refusal);
    give_back(r->links, pending->charged);
    request->max_staleness_us = 0;
    request->base.kind = RAFT_READ;
    ACTOR_SEND(r->links->raft, request);
    return true;
}

/* Send a complete part to the client and keep the read for the next part. */
static void hand_out_part(struct apply_reads *r, struct pending_read *pending)
{
    struct read_request *request = pending->request;
    struct result *part = kv_read_part(pending->read);
    uint64_t kept = MIN(kv_read_bytes(pending->read), pending->charged);
    ARRAY_RESERVE(r->parked, r->parked_capacity, r->parked_count + 1);
    r->parked[r->parked_count++] = (struct parked_read){
        .read_id = request->read_id != 0 ? request->read_id : request->request_id,
        .read = pending->read,
        .held_since_us = pending->held_since_us,
        .charged = kept,
        .pace = pending->pace,
    };
    answer_result(r->links, request->request_id, &part, pending->charged - kept);
    MSG_FREE(request);
}

/* Count slices. As in etcd, the request timeout does not limit how much a range may read. So a long read loses its
 * deadline, and its client actor is told to send APPLY_READ_ON when the client leaves. */
static void note_slices(struct apply_reads *r, struct pending_read *pending, size_t count)
{
    struct read_request *request = pending->request;
    if (request->parts.bytes_max == 0 || pending->slices == APPLY_LONG_SLICES) {
        return;
    }
    pending->slices = (uint32_t)MIN(pending->slices + count, (size_t)APPLY_LONG_SLICES);
    if (pending->slices == APPLY_LONG_SLICES) {
        answer_is_long(r->links, request->request_id);
        request->deadline_us = UINT64_MAX;
    }
}

/* Each miss costs system calls, now and in the next slice, and entries wait meanwhile. Many reads keep the disk busy
 * with few misses each. */
static size_t misses_wanted(const struct apply_reads *r)
{
    return MAX(APPLY_MISSES_AHEAD / MAX(r->cold.count + r->active.count, (size_t)1), (size_t)APPLY_MISSES_AHEAD_MIN);
}

static bool has_missed_often(const struct pending_read *pending)
{
    return pending->extents >= APPLY_LONG_SLICES;
}

/* The extents move. number 0: no read waits for the job. */
static void send_job(const struct apply_reads *r, const struct kv *kv, const struct pending_read *pending,
                     struct extents extents, uint64_t number)
{
    enum fetch_urgency urgency = has_missed_often(pending) ? FETCH_FOR_LONG_READ : FETCH_FOR_SHORT_READ;
    struct fetch_job *job = fetch_job_create(urgency, kv_file_path(kv), extents);
    job->number = number;
    job->deadline_us = pending->request->deadline_us;
    ACTOR_SEND(r->links->fetch, job);
}

/* The extents move. A long read that has the disk to itself does not wait for the last quarter of them, so the disk
 * works during its next slice. */
static void await_pages(struct apply_reads *r, const struct kv *kv, struct pending_read *pending,
                        struct extents missing)
{
    note_slices(r, pending, missing.count); /* a disk read takes as long as a slice */
    pending->extents += missing.count;
    struct extents rest = {0};
    if (has_missed_often(pending) && r->cold.count == 0 && missing.count >= 4) {
        rest.count = missing.count / 4;
        missing.count -= rest.count;
        rest.items = mem_dup(missing.items + missing.count, rest.count * sizeof(*rest.items));
    }
    pending->job_number = ++r->job_count;
    send_job(r, kv, pending, missing, pending->job_number);
    if (rest.count > 0) {
        send_job(r, kv, pending, rest, 0);
    }
    reads_push(&r->cold, *pending);
}

/* Do one slice of a read. True: the read is answered, refused, sent to raft or moved to r->cold. */
static bool read_work(struct apply_reads *r, struct kv *kv, struct pending_read *pending)
{
    if (pending->read == NULL) {
        pending->read = kv_read_start(kv, &pending->request->query);
        pending->pace.background = pending->request->parts.background;
        if (pending->request->parts.bytes_max > 0) {
            kv_read_in_parts(pending->read, &pending->request->parts);
        }
    }
    bool done = false;
    struct extents missing = {0};
    enum err error = r->links->fetch == NULL || pending->fetch_has_failed
                         ? kv_read_step(kv, pending->read, APPLY_READ_ROWS_MAX, &done)
                         : kv_read_try(kv, pending->read, APPLY_READ_ROWS_MAX, misses_wanted(r), &done, &missing);
    pending->fetch_has_failed = false;
    if (error != OK && error != ERR_COLD) {
        apply_fail(kv, r->links, error, "read");
    }
    /* Later parts of an answer are not charged: the client actor has reserved the memory for them. */
    enum err refusal = pending->request->read_id == 0 ? charge(r, pending) : OK;
    if (refusal != OK) {
        struct result *partial = kv_read_finish(&pending->read);
        result_free(&partial);
        mem_free(missing.items);
        give_back(r->links, pending->charged);
        refuse_read(r, pending->request, refusal);
        return true;
    }
    if (error == ERR_COLD) {
        await_pages(r, kv, pending, missing);
        return true;
    }
    if (!done) {
        note_slices(r, pending, 1);
        return false;
    }
    if (kv_read_is_partial(pending->read)) {
        hand_out_part(r, pending);
        return true;
    }
    if (kv_read_error(pending->read) == ERR_FUTURE_REVISION && ask_cluster(r, pending)) {
        return true;
    }
    if (kv_read_error(pending->read) == ERR_MOVED && ask_for_keys(r, pending)) {
        return true;
    }
    struct result *result = kv_read_finish(&pending->read);
    r->answered += pending->request->uncounted ? 0 : 1;
    answer_result(r->links, pending->request->request_id, &result, pending->charged);
    MSG_FREE(pending->request);
    return true;
}

static void read_begin(struct apply_reads *r, struct kv *kv, struct read_request *request)
{
    struct pending_read pending = {.request = request};
    bool may_begin = r->active.count < APPLY_READS_ACTIVE_MAX || !query_may_be_large(request->query);
    if (may_begin && read_work(r, kv, &pending)) {
        return;
    }
    reads_push(&r->active, pending);
}

/* A read at a revision also waits while this group is prepared, if the two-phase commit may get that revision or an
 * earlier one. */
static bool is_undecided(const struct kv *kv, const struct read_request *request)
{
    int64_t taken = kv_prepared(kv);
    return taken != 0 && request->query != NULL && request->query->at_revision > taken;
}

static bool lacks_index(const struct apply_reads *r, const struct kv *kv, const struct read_request *request)
{
    return r->held || request->read_index > kv_applied_index(kv);
}

static bool must_wait(const struct apply_reads *r, const struct kv *kv, const struct read_request *request)
{
    return lacks_index(r, kv, request) || (is_undecided(kv, request) && !query_passes_prepared(request->query));
}

/* The query TRANSFER_READ_SCANNED asks whether a scan of the table finds damage. This begins the scan, and returns
 * ERR_OVERLOAD until it has a result. Each result is used once. All other queries get OK. */
static enum err await_scan(struct apply_reads *r, const struct query *query, uint64_t now_us)
{
    struct transfer_step step;
    if (query == NULL || query->kind != QUERY_TRANSFER || transfer_step_decode(query->body, &step) != OK ||
        step.kind != TRANSFER_READ_SCANNED) {
        return OK;
    }
    if (now_us < r->scan_fresh_until_us) {
        r->scan_fresh_until_us = 0;
        return r->scan_error;
    }
    if (!r->scan_is_asked) {
        struct msg *scan = MSG_NEW(struct msg, SNAPSHOT_SCAN, NULL);
        actor_send_base(r->links->snapshot, &scan);
        r->scan_is_asked = true;
    }
    return ERR_OVERLOAD;
}

void reads_scanned(struct apply_reads *r, enum err error, uint64_t now_us)
{
    r->scan_fresh_until_us = r->scan_is_asked ? now_us + APPLY_SCAN_FRESH_US : 0;
    r->scan_is_asked = false;
    r->scan_error = error;
}

static void take_now(struct apply_reads *r, struct kv *kv, struct read_request *request, uint64_t now_us)
{
    if (request->deadline_us < now_us) {
        MSG_FREE(request); /* the client has timed out */
        return;
    }
    if (r->ended || r->waiting.count + r->undecided.count + r->active.count + r->cold.count >= APPLY_READS_QUEUED_MAX) {
        refuse_read(r, request, r->ended ? ERR_LEADER_CHANGED : ERR_OVERLOAD);
        return;
    }
    enum err error = await_scan(r, request->query, now_us);
    if (error != OK) {
        refuse_read(r, request, error);
        return;
    }
    if (must_wait(r, kv, request)) {
        reads_push(lacks_index(r, kv, request) ? &r->waiting : &r->undecided,
                   (struct pending_read){.request = request});
        return;
    }
    /* Other keys are the same at the read's revision, whatever the decision is. */
    if (is_undecided(kv, request) && query_reads_keys(request->query) && kv_prepared_affects(kv, request->query)) {
        refuse_read(r, request, ERR_PARTITION_DOWN);
        return;
    }
    if (request->read_index != 0 && request->query->at_revision == 0 && r->links->groups != NULL &&
        kv_map_version(kv) != 0) {
        /* The read was confirmed before this node knew of partitions, so it has no revision. Raft confirms it again. */
        request->max_staleness_us = 0;
        request->base.kind = RAFT_READ;
        ACTOR_SEND(r->links->raft, request);
        return;
    }
    read_begin(r, kv, request);
}

/* In a large store, the search for a key mostly waits for memory. Searches that take their steps together share these
 * waits. */
static void take_gathered(struct apply_reads *r, struct kv *kv, uint64_t now_us)
{
    if (r->gathered_count > 1) {
        struct view keys[KV_PREFETCH_MAX] = {0};
        for (size_t i = 0; i < r->gathered_count; i++) {
            keys[i] = r->gathered[i]->query->key;
        }
        kv_prefetch_keys(kv, keys, r->gathered_count);
    }
    for (size_t i = 0; i < r->gathered_count; i++) {
        take_now(r, kv, r->gathered[i], now_us);
    }
    r->gathered_count = 0;
}

void reads_take(struct apply_reads *r, struct kv *kv, struct read_request *request, uint64_t now_us)
{
    const struct query *q = request->query;
    if (!kv_cache_is_full(kv) || q == NULL || q->kind != QUERY_RANGE || q->range_end.size > 0 ||
        must_wait(r, kv, request)) {
        take_now(r, kv, request, now_us);
        return;
    }
    r->gathered[r->gathered_count++] = request;
    if (r->gathered_count == ARRAY_COUNT(r->gathered)) {
        take_gathered(r, kv, now_us);
    }
}

/* ---- reads in parts --------------------------------------------------------------------------------- */

static struct parked_read unpark(struct apply_reads *r, size_t at)
{
    struct parked_read parked = r->parked[at];
    r->parked[at] = r->parked[--r->parked_count];
    return parked;
}

static void parked_end(const struct apply_reads *r, struct parked_read *parked, enum err error)
{
    give_back(r->links, parked->charged);
    parked->charged = 0;
    if (parked->read != NULL) {
        struct result *result = kv_read_finish(&parked->read);
        result_free(&result);
    }
    parked->error = error;
}

/* The read is dropped before its next slice. */
static void expire(struct pending_reads *queue, uint64_t read_id)
{
    for (size_t i = 0; i < queue->count; i++) {
        struct read_request *request = queue->items[queue->first + i].request;
        if (request->read_id == read_id || request->request_id == read_id) {
            request->deadline_us = 0;
            return;
        }
    }
}

/* The client of this read has gone. The next part may be being read. */
static void forget(struct apply_reads *r, uint64_t read_id)
{
    for (size_t i = 0; i < r->parked_count; i++) {
        if (r->parked[i].read_id == read_id) {
            struct parked_read parked = unpark(r, i);
            parked_end(r, &parked, OK);
            return;
        }
    }
    expire(&r->active, read_id);
    expire(&r->cold, read_id);
}

/* Returns the pace of the next part. A background read rests only if entries were applied during the last part. */
static struct read_pace next_pace(struct read_pace last, const struct kv *kv, uint64_t now_us)
{
    bool rests = last.background && last.start_us != 0 && last.applied_index != kv_applied_index(kv);
    uint64_t rest_us = rests ? MIN(now_us - last.start_us, APPLY_REST_US_MAX) : 0;
    return (struct read_pace){
        .background = last.background, .start_us = now_us + rest_us, .applied_index = kv_applied_index(kv)};
}

/* The part is read in the next round. Many lists ask for their parts at the same time, and reading those here would
 * delay all messages behind them. */
void reads_take_on(struct apply_reads *r, const struct kv *kv, struct read_request *request, uint64_t now_us)
{
    if (request->over) {
        forget(r, request->read_id);
        MSG_FREE(request);
        return;
    }
    for (size_t i = 0; i < r->parked_count; i++) {
        if (r->parked[i].read_id != request->read_id) {
            continue;
        }
        struct parked_read parked = unpark(r, i);
        if (parked.read == NULL) {
            answer_error(r->links, request->request_id, parked.error);
            MSG_FREE(request);
            return;
        }
        struct pending_read pending = {
            .request = request, .read = parked.read, .charged = parked.charged, .held_since_us = parked.held_since_us};
        pending.pace = next_pace(parked.pace, kv, now_us);
        reads_push(&r->active, pending);
        return;
    }
    MSG_FREE(request); /* the read was dropped because its client had timed out */
}

/* End the reads for which compaction has waited too long. */
static void bound_hold(struct apply_reads *r, const struct kv *kv, uint64_t now_us)
{
    for (size_t i = 0; i < r->parked_count; i++) {
        struct parked_read *parked = &r->parked[i];
        if (parked->read == NULL || kv_read_revision(parked->read) >= kv_compact_revision(kv)) {
            continue;
        }
        if (parked->held_since_us == 0) {
            parked->held_since_us = now_us;
        } else if (now_us - parked->held_since_us >= r->hold_max_us) {
            log_event(LOG_WARNING, "answer broken off",
                      "reason=\"compaction has waited for its reader\" revision=%" PRId64 " waited_s=%" PRIu64
                      " next=\"make the client read faster or paginate, or raise kv.read_hold_s\"",
                      kv_read_revision(parked->read), (now_us - parked->held_since_us) / 1000000);
            parked_end(r, parked, ERR_COMPACTED);
        }
    }
}

static uint64_t hold_deadline_us(const struct apply_reads *r)
{
    uint64_t at_us = UINT64_MAX;
    for (size_t i = 0; i < r->parked_count; i++) {
        const struct parked_read *parked = &r->parked[i];
        if (parked->read != NULL && parked->held_since_us != 0 && parked->held_since_us < UINT64_MAX - r->hold_max_us &&
            parked->held_since_us + r->hold_max_us < at_us) {
            at_us = parked->held_since_us + r->hold_max_us;
        }
    }
    return at_us;
}

/* ---- all reads ----------------------------------------------------------------------------------------- */

/* Also drops reads whose clients have timed out. The reads are in the order in which they came. That is the order of
 * their read indexes too, because a later leader's commit index is not below an earlier one's. */
static void wake(struct apply_reads *r, struct kv *kv, struct pending_reads *queue, uint64_t now_us)
{
    while (queue->count > 0) {
        struct read_request *request = queue->items[queue->first].request;
        bool waits = queue == &r->waiting ? lacks_index(r, kv, request) : must_wait(r, kv, request);
        if (!r->ended && request->deadline_us >= now_us && waits) {
            break;
        }
        queue->first++;
        queue->count--;
        reads_take(r, kv, request, now_us);
    }
    if (queue->count == 0) {
        queue->first = 0;
    }
}

void reads_wake(struct apply_reads *r, struct kv *kv, uint64_t now_us)
{
    wake(r, kv, &r->undecided, now_us);
    wake(r, kv, &r->waiting, now_us);
    take_gathered(r, kv, now_us);
}

static void read_drop(struct apply_reads *r, struct pending_read *pending)
{
    give_back(r->links, pending->charged);
    if (pending->read != NULL) {
        struct result *result = kv_read_finish(&pending->read);
        result_free(&result);
    }
    MSG_FREE(pending->request);
}

/* Jobs finish roughly in order, so the search is short. False: no read waits for the job. */
static bool remove_cold(struct pending_reads *queue, uint64_t job_number, struct pending_read *out)
{
    for (size_t i = 0; i < queue->count && queue->items[queue->first + i].job_number <= job_number; i++) {
        struct pending_read *first = &queue->items[queue->first];
        if (first[i].job_number == job_number) {
            *out = first[i];
            memmove(first + 1, first, i * sizeof(*first));
            queue->first++;
            queue->count--;
            return true;
        }
    }
    return false;
}

/* The read continues in the next round, so that entries and cached reads overtake it. Only a short read for which that
 * round has no place continues at once. */
void reads_on_fetched(struct apply_reads *r, struct kv *kv, const struct fetch_job *job, uint64_t now_us)
{
    struct pending_read pending;
    if (!remove_cold(&r->cold, job->number, &pending)) {
        return;
    }
    pending.fetch_has_failed = job->has_failed;
    if (pending.request->deadline_us < now_us) {
        read_drop(r, &pending);
        return;
    }
    bool is_urgent = pending.slices < APPLY_LONG_SLICES && r->active.count >= APPLY_READS_ACTIVE_MAX;
    if (!is_urgent || !read_work(r, kv, &pending)) {
        reads_push(&r->active, pending);
    }
}

/* Gives the first reads a slice each. If the time runs out, the others come first in the next round. That one may
 * take as long as everything in between, so that nonstop writes do not starve large reads. */
static void run_round(struct apply_reads *r, struct kv *kv, uint64_t now_us)
{
    struct pending_reads *queue = &r->active;
    struct pending_read *items = &queue->items[queue->first];
    struct pending_read unfinished[APPLY_READS_ACTIVE_MAX] = {0};
    size_t count = MIN(queue->count, ARRAY_COUNT(unfinished)), tried = 0, left = 0;
    uint64_t at_us = actor_stopwatch_us();
    uint64_t until_us = at_us + MAX(APPLY_ROUND_US, r->round_cut_us != 0 ? at_us - r->round_cut_us : 0);
    for (; tried < count && at_us < until_us; tried++) {
        if (items[tried].pace.start_us > now_us || !read_work(r, kv, &items[tried])) {
            unfinished[left++] = items[tried];
        }
        at_us = actor_stopwatch_us();
    }
    r->round_cut_us = tried < count ? at_us : 0;
    memmove(items + tried - left, items + tried, (count - tried) * sizeof(*items));
    memcpy(items + count - left, unfinished, left * sizeof(*items));
    queue->first += tried - left;
    queue->count -= tried - left;
}

/* Also drops reads whose clients have timed out. Otherwise a queue that takes longer than the request timeout would
 * stay so long, and every client would time out. */
void reads_work(struct apply_reads *r, struct kv *kv, uint64_t now_us)
{
    take_gathered(r, kv, now_us);
    size_t left = 0;
    struct pending_reads *queue = &r->active;
    for (size_t i = 0; i < queue->count; i++) {
        struct pending_read *pending = &queue->items[queue->first + i];
        if (pending->request->deadline_us < now_us) {
            read_drop(r, pending);
        } else {
            queue->items[queue->first + left++] = *pending;
        }
    }
    queue->count = left;
    if (left == 0) {
        queue->first = 0;
        r->round_cut_us = 0;
    } else {
        run_round(r, kv, now_us);
    }
    bound_hold(r, kv, now_us);
}

/* A read is dropped when its client times out. Otherwise it would stay while no entry is applied, with all reads after
 * it. */
static uint64_t first_timeout_us(const struct pending_reads *queue)
{
    uint64_t timeout_us = queue->count > 0 ? queue->items[queue->first].request->deadline_us : UINT64_MAX;
    return timeout_us < UINT64_MAX ? timeout_us + 1 : UINT64_MAX;
}

uint64_t reads_deadline_us(const struct apply_reads *r, uint64_t now_us)
{
    uint64_t at_us = UINT64_MAX;
    for (size_t i = 0; i < r->active.count && i < APPLY_READS_ACTIVE_MAX; i++) {
        at_us = MIN(r->active.items[r->active.first + i].pace.start_us, at_us);
        if (at_us <= now_us) {
            return now_us; /* continue after the messages that have come in the meantime */
        }
    }
    at_us = MIN(hold_deadline_us(r), at_us);
    return MIN(at_us, MIN(first_timeout_us(&r->waiting), first_timeout_us(&r->undecided)));
}

static void refuse_all(struct apply_reads *r, struct pending_reads *queue, enum err error)
{
    for (size_t i = 0; i < queue->count; i++) {
        struct pending_read *pending = &queue->items[queue->first + i];
        answer_error(r->links, pending->request->request_id, error);
        read_drop(r, pending);
    }
    queue->first = queue->count = 0;
}

void reads_hold(struct apply_reads *r, enum err error)
{
    r->held = true;
    refuse_all(r, &r->active, error);
    refuse_all(r, &r->cold, error);
    for (size_t i = 0; i < r->parked_count; i++) {
        parked_end(r, &r->parked[i], error);
    }
}

void reads_end(struct apply_reads *r, struct kv *kv, uint64_t now_us)
{
    r->ended = true;
    reads_hold(r, ERR_LEADER_CHANGED);
    reads_wake(r, kv, now_us);
}

static void drop_reads(struct apply_reads *r, struct pending_reads *queue)
{
    for (size_t i = 0; i < queue->count; i++) {
        read_drop(r, &queue->items[queue->first + i]);
    }
    mem_free(queue->items);
}

void reads_go_on(struct apply_reads *r)
{
    r->held = false;
}

void reads_free(struct apply_reads *r)
{
    for (size_t i = 0; i < r->gathered_count; i++) {
        MSG_FREE(r->gathered[i]);
    }
    drop_reads(r, &r->waiting);
    drop_reads(r, &r->undecided);
    drop_reads(r, &r->active);
    drop_reads(r, &r->cold);
    for (size_t i = 0; i < r->parked_count; i++) {
        parked_end(r, &r->parked[i], OK);
    }
    mem_free(r->parked);
}
