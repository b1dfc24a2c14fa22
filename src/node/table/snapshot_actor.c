/* SPDX-License-Identifier: Apache-2.0 */
/*
 * snapshot_actor.c: hashes of kv.db, and copies of it for clients and members. snapshot_actor.h has the messages.
 *
 * The actor has its own database connections and read transactions, and works in slices, so neither the writer nor the
 * state machine waits for it. It copies kv.db into a file in a *slot*. All receivers that waited when the copy began
 * read this file, each at its own pace.
 *
 * Invariants
 *  1. Memory does not depend on the size of kv.db: one slice of a hash, and one window of chunks for each receiver. All
 *     Raft messages to a member use the same socket, so its heartbeats wait behind a window
 *     (PEER_SNAPSHOT_WINDOW_BYTES).
 *  2. A receiver gets a copy that was begun after its request. Receivers that wait share the next copy.
 *  3. A slot's file is removed when its last receiver is done: in slices, unless a new copy or a stop waits. The start
 *     of the process removes what is left.
 *  4. An error ends only the hash or the copy that it concerns. The node goes on. If it was damage, a scan of
 *     kv.db follows at once.
 *  5. A client that reads nothing for SNAPSHOT_STALL_US is refused, because others wait for the few slots.
 *  6. If the table is one group of several, a client's request for the whole store gets ERR_MOVED. That is checked when
 *     the hash or copy begins, because the first map of partitions may be applied while a request waits.
 */
#include "snapshot_actor.h"
#include "node/request/answers.h"

#include "config.h"
#include "snapshot_incoming.h"
#include "table_scan.h"

#include "base/sha256.h"

#include <string.h>

#define HASHES_MAX          64 /* that wait; further requests are refused */
#define HASH_ROWS_PER_SLICE 1000

#define SNAPSHOT_RECEIVERS_MAX    16  /* waiting or being served; further requests are refused */
#define SNAPSHOT_PAGES_PER_SLICE  256 /* of 4 KiB */
#define SNAPSHOT_CHUNKS_PER_ROUND 16  /* to one receiver */
#define SNAPSHOT_STALL_US         (60 * UINT64_C(1000000))
#define SNAPSHOT_BURST_US         UINT64_C(100000) /* the rate limit lets this much time's bytes go at once */

/* A window is what was sent to one receiver and not yet acknowledged. */
#define CLIENT_SNAPSHOT_CHUNK_BYTES  32768 /* as etcd */
#define CLIENT_SNAPSHOT_WINDOW_BYTES ((uint64_t)512 * 1024)
#define PEER_SNAPSHOT_CHUNK_BYTES    (128 * 1024)
#define PEER_SNAPSHOT_WINDOW_BYTES   ((uint64_t)512 * 1024)

_Static_assert(CLIENT_SNAPSHOT_CHUNK_BYTES <= CLIENT_SNAPSHOT_WINDOW_BYTES, "a window holds a chunk");
_Static_assert(PEER_SNAPSHOT_CHUNK_BYTES <= PEER_SNAPSHOT_WINDOW_BYTES, "a window holds a chunk");
_Static_assert(PEER_SNAPSHOT_CHUNK_BYTES <= SNAPSHOT_CHUNK_BYTES_MAX, "other nodes refuse larger chunks");

#define NO_SLOT UINT32_MAX

/* A client's call or a member that gets a copy. Free if both ids are 0. */
struct receiver {
    uint64_t number;      /* of the client's call; 0: a member */
    uint64_t member;      /* member id; 0: a client */
    bool going;           /* member: raft wants chunks (SNAPSHOT_GO) */
    bool reported;        /* member: raft knows that the copy is ready */
    uint64_t digested;    /* bytes in the digest; less than offset when a member continues an earlier transfer */
    uint32_t slot;        /* NO_SLOT: waits for the next copy */
    uint64_t offset;      /* bytes sent */
    uint64_t outstanding; /* bytes sent and not acknowledged */
    uint64_t heard_us;    /* client: when it last acknowledged something, or had nothing to acknowledge */
    struct sha256 digest;
    uint8_t sum[SHA256_BYTES]; /* member: the digest, once the whole file was read */
    bool ended;                /* member: the last chunk was sent */
    uint64_t fill_id;          /* client: as in its request. If it is not 0, the receiver has a slot to itself */
};

struct slot {
    struct kv_snapshot *snapshot; /* NULL: free */
    bool complete;
    uint64_t fill_id; /* of its receiver */
    bool filling;     /* the pages are copied, and it waits for SNAPSHOT_FILL */
    bool shrinking;   /* it has no receiver any more, and its file is being removed */
    uint64_t begun_us;
};

struct snapshot_actor {
    char data_dir[PATH_TEXT_MAX + 1];
    uint64_t generation;
    bool lacks_table; /* that generation is damaged */
    const struct node_actors *links;

    struct kv_hasher *hasher; /* open during a hash */
    bool hashing;             /* the first request in `hashes` is being worked on */
    struct snapshot_request *hashes[HASHES_MAX];
    size_t hash_count;

    struct table_scan scan;
    struct snapshot_incoming incoming;
    uint64_t bytes_per_second;             /* to all members together; 0: no limit */
    uint64_t allowed_bytes, allowed_at_us; /* bytes that the limit allowed at that time */

    struct slot slots[KV_SNAPSHOT_SLOTS];
    struct receiver receivers[SNAPSHOT_RECEIVERS_MAX];
};

static void refuse(struct snapshot_actor *a, uint64_t number, enum err error)
{
    answer_send(a->links, number, &answer_snapshot_new(number, error)->base);
}

static void suspect(struct snapshot_actor *a, enum err error)
{
    if (error == ERR_CORRUPT) {
        table_scan_hurry(&a->scan);
    }
}

/* ---- hashes --------------------------------------------------------------------------------------- */

static void hash_answer(struct snapshot_actor *a, const struct snapshot_request *request, struct client_snapshot *m)
{
    if (request->member != 0) {
        m->base.kind = RAFT_HASHED;
        ACTOR_SEND(a->links->raft, m);
    } else {
        answer_send(a->links, m->number, &m->base);
    }
}

static void hash_done(struct snapshot_actor *a, enum err error)
{
    struct snapshot_request *request = a->hashes[0];
    a->hash_count--;
    memmove(&a->hashes[0], &a->hashes[1], a->hash_count * sizeof(a->hashes[0]));
    a->hashing = false;
    struct client_snapshot *m = answer_snapshot_new(request->number, error);
    m->revision = request->revision;
    if (error == OK) {
        kv_hasher_result(a->hasher, &m->hash);
    }
    kv_hasher_close(&a->hasher);
    suspect(a, error);
    hash_answer(a, request, m);
    MSG_FREE(request);
}

static enum err hash_begin(struct snapshot_actor *a)
{
    struct problem problem = {""};
    enum err error = kv_hasher_open(a->data_dir, a->links->group, a->generation, &a->hasher, &problem);
    if (error != OK) {
        log_event(LOG_WARNING, "kv.db cannot be hashed", "reason=\"%s\"", problem.text);
        return error;
    }
    error =
        kv_hasher_begin(a->hasher, a->hashes[0]->hash_revision, a->hashes[0]->at_watermark, a->hashes[0]->hash_form);
    a->hashing = error == OK;
    return error;
}

static void hash_work(struct snapshot_actor *a)
{
    bool done = false;
    enum err error = a->hashing ? OK : hash_begin(a);
    if (error == OK) {
        error = kv_hasher_step(a->hasher, HASH_ROWS_PER_SLICE, &done);
    }
    if (error != OK || done) {
        hash_done(a, error);
    }
}

/* The hash that is being computed is finished anyway. The client actor drops its answer. */
static void hash_cancel(struct snapshot_actor *a, uint64_t number)
{
    for (size_t i = a->hashing ? 1 : 0; i < a->hash_count; i++) {
        if (a->hashes[i]->number == number) {
            MSG_FREE(a->hashes[i]);
            a->hash_count--;
            memmove(&a->hashes[i], &a->hashes[i + 1], (a->hash_count - i) * sizeof(a->hashes[0]));
            return;
        }
    }
}

static bool is_receiver(const struct receiver *r)
{
    return r->number != 0 || r->member != 0;
}

/* ---- slots and receivers -------------------------------------------------------------------------- */

/* Find a client's call (member 0) or a member (number 0). Both 0: find a free place. */
static struct receiver *receiver_find(struct snapshot_actor *a, uint64_t number, uint64_t member)
{
    for (size_t i = 0; i < SNAPSHOT_RECEIVERS_MAX; i++) {
        if (a->receivers[i].number == number && a->receivers[i].member == member) {
            return &a->receivers[i];
        }
    }
    return NULL;
}

static bool slot_in_use(const struct snapshot_actor *a, uint32_t slot)
{
    for (size_t i = 0; i < SNAPSHOT_RECEIVERS_MAX; i++) {
        if (is_receiver(&a->receivers[i]) && a->receivers[i].slot == slot) {
            return true;
        }
    }
    return false;
}

static void slot_free(struct snapshot_actor *a, uint32_t slot)
{
    kv_snapshot_close(&a->slots[slot].snapshot);
    a->slots[slot] = (struct slot){.snapshot = NULL};
    enum err error = kv_snapshot_remove(a->data_dir, a->links->group, slot);
    if (error != OK) {
        log_event(LOG_WARNING, "copy of kv.db not removed", "slot=%" PRIu32 " error=\"%s\"", slot, err_text(error));
    }
}

static void receiver_end(struct receiver *r)
{
    sha256_drop(&r->digest);
    *r = (struct receiver){.number = 0, .slot = NO_SLOT};
}

static void report_ready(struct snapshot_actor *a, struct receiver *r, enum err error,
                         const struct kv_snapshot_facts *facts)
{
    struct snapshot_ready *m = MSG_NEW(struct snapshot_ready, RAFT_SNAPSHOT_READY, NULL);
    m->member = r->member;
    m->error = error;
    if (facts != NULL) {
        m->index = facts->applied_index;
        m->term = facts->applied_term;
        m->total_bytes = facts->bytes;
    }
    r->reported = true;
    ACTOR_SEND(a->links->raft, m);
}

static void receiver_refuse(struct snapshot_actor *a, struct receiver *r, enum err error)
{
    if (r->member != 0) {
        report_ready(a, r, error, NULL);
    } else {
        refuse(a, r->number, error);
    }
    receiver_end(r);
}

/* Refuse all receivers of a slot; with NO_SLOT all that wait. */
static void receivers_refuse(struct snapshot_actor *a, uint32_t slot, enum err error)
{
    suspect(a, error);
    for (size_t i = 0; i < SNAPSHOT_RECEIVERS_MAX; i++) {
        struct receiver *r = &a->receivers[i];
        if (is_receiver(r) && r->slot == slot) {
            receiver_refuse(a, r, error);
        }
    }
}

/* The slot whose copy is being made. */
static uint32_t copying(const struct snapshot_actor *a)
{
    for (uint32_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        const struct slot *s = &a->slots[i];
        if (s->snapshot != NULL && !s->complete && !s->filling && !s->shrinking) {
            return i;
        }
    }
    return NO_SLOT;
}

static uint32_t free_slot(const struct snapshot_actor *a)
{
    for (uint32_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        if (a->slots[i].snapshot == NULL) {
            return i;
        }
    }
    return NO_SLOT;
}

/* Remove a slice of each file that has no receivers. True: more is to be removed. */
static bool slots_shrink(struct snapshot_actor *a)
{
    bool more = false;
    for (uint32_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        if (a->slots[i].shrinking && !kv_snapshot_shrink(a->slots[i].snapshot)) {
            slot_free(a, i);
        }
        more = more || a->slots[i].shrinking;
    }
    return more;
}

/* The receivers that wait get the copy that has just begun in this slot, if they can use it. */
static void receivers_assign(struct snapshot_actor *a, uint32_t slot)
{
    struct kv_snapshot_facts facts;
    kv_snapshot_facts(a->slots[slot].snapshot, &facts);
    for (size_t i = 0; i < SNAPSHOT_RECEIVERS_MAX; i++) {
        struct receiver *r = &a->receivers[i];
        if (!is_receiver(r) || r->slot != NO_SLOT) {
            continue;
        }
        if (facts.partitioned && r->member == 0 && r->fill_id == 0) { /* invariant 6 */
            receiver_refuse(a, r, ERR_MOVED);
        } else if (!slot_in_use(a, slot) || r->fill_id == a->slots[slot].fill_id) {
            r->slot = slot;
            a->slots[slot].fill_id = r->fill_id;
        }
    }
}

/* Give up the slots without receivers. Then begin a copy for the receivers that wait, unless another one is being
 * made. */
static void slots_update(struct snapshot_actor *a, uint64_t now_us)
{
    struct problem problem = {""};
    for (uint32_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        a->slots[i].shrinking = a->slots[i].snapshot != NULL && !slot_in_use(a, i);
        if (a->slots[i].shrinking && slot_in_use(a, NO_SLOT)) {
            slot_free(a, i); /* at once, because the next copy may need the room */
        }
    }
    uint32_t slot = free_slot(a);
    if (slot == NO_SLOT || copying(a) != NO_SLOT || !slot_in_use(a, NO_SLOT)) {
        return;
    }
    enum err error =
        kv_snapshot_begin(a->data_dir, a->links->group, a->generation, slot, &a->slots[slot].snapshot, &problem);
    if (error != OK) {
        log_event(LOG_WARNING, "kv.db cannot be copied", "reason=\"%s\"", problem.text);
        receivers_refuse(a, NO_SLOT, error);
        return;
    }
    a->slots[slot].begun_us = now_us;
    receivers_assign(a, slot);
    if (!slot_in_use(a, slot)) {
        slot_free(a, slot);
    }
}

/* After an error, the multi actor tells the client and cancels the copy. */
static void take_fill(struct snapshot_actor *a, const struct snapshot_fill *m)
{
    const struct receiver *r = receiver_find(a, m->number, 0);
    if (r == NULL || r->slot == NO_SLOT) {
        answer_error(a->links, m->request_id, ERR_STOPPED);
        return;
    }
    struct slot *s = &a->slots[r->slot];
    enum err error = s->filling ? kv_snapshot_fill(s->snapshot, m->part) : ERR_STOPPED;
    if (error == OK && !m->part->partial) {
        s->filling = false;
        s->complete = true;
    }
    answer_error(a->links, m->request_id, error);
}

static void copy_slice(struct snapshot_actor *a, uint32_t slot, uint64_t now_us)
{
    struct slot *s = &a->slots[slot];
    struct kv_snapshot_facts facts;
    enum err error = kv_snapshot_step(s->snapshot, SNAPSHOT_PAGES_PER_SLICE, &s->complete);
    if (error != OK) {
        log_event(LOG_WARNING, "kv.db cannot be copied", "error=\"%s\"", err_text(error));
        receivers_refuse(a, slot, error);
        slot_free(a, slot);
    } else if (s->complete && s->fill_id != 0) {
        s->complete = false;
        s->filling = true;
        answer_error(a->links, s->fill_id, OK);
    } else if (s->complete) {
        kv_snapshot_facts(s->snapshot, &facts);
        log_event(LOG_INFO, "snapshot made",
                  "bytes=%" PRIu64 " revision=%" PRId64 " applied=%" PRIu64 " took_ms=%" PRIu64, facts.bytes,
                  facts.revision, facts.applied_index, (now_us - s->begun_us) / 1000);
    }
}

/* ---- sending -------------------------------------------------------------------------------------- */

/* Read out->size bytes of the copy from `offset` on, which is at most r->digested, and add the new ones to the digest.
 * False: it failed and the receiver was refused. */
static bool copy_read(struct snapshot_actor *a, struct receiver *r, struct kv_snapshot *from, uint64_t offset,
                      struct bytes *out)
{
    ASSERT(offset <= r->digested);
    enum err error = kv_snapshot_read(from, offset, out->data, out->size);
    if (error != OK) {
        log_event(LOG_WARNING, "copy of kv.db cannot be read", "error=\"%s\"", err_text(error));
        receiver_refuse(a, r, error);
        return false;
    }
    if (r->digested == 0 && r->digest.context == NULL) {
        sha256_start(&r->digest);
    }
    if (offset + out->size > r->digested) {
        size_t known = (size_t)(r->digested - offset);
        sha256_add(&r->digest, view_of(out->data + known, out->size - known));
        r->digested = offset + out->size;
    }
    return true;
}

/* Read the receiver's next out->size bytes. False: it failed and the receiver was refused. */
static bool chunk_read(struct snapshot_actor *a, struct receiver *r, struct kv_snapshot *from, struct bytes *out)
{
    if (!copy_read(a, r, from, r->offset, out)) {
        return false;
    }
    r->offset += out->size;
    return true;
}

/* A member may continue a transfer that began with an earlier copy of the same log index. The digest at the end is of
 * the whole file, so the member notices if the two copies differ. For that, add a chunk of the part that the member has
 * already. False: it failed and the receiver was refused. */
static bool digest_ahead(struct snapshot_actor *a, struct receiver *r, struct kv_snapshot *from)
{
    uint64_t left = r->offset - r->digested;
    struct bytes chunk = {.size = left < PEER_SNAPSHOT_CHUNK_BYTES ? (size_t)left : PEER_SNAPSHOT_CHUNK_BYTES};
    chunk.data = mem_alloc(chunk.size);
    bool read = copy_read(a, r, from, r->digested, &chunk);
    bytes_free(&chunk);
    return read;
}

static void chunk_to_client(struct snapshot_actor *a, struct receiver *r, struct kv_snapshot *from,
                            const struct kv_snapshot_facts *facts)
{
    uint64_t left = facts->bytes - r->offset;
    size_t size = left < CLIENT_SNAPSHOT_CHUNK_BYTES ? (size_t)left : CLIENT_SNAPSHOT_CHUNK_BYTES;
    struct client_snapshot *m = answer_snapshot_new(r->number, OK);
    m->revision = facts->revision;
    m->content.size = size == 0 ? SHA256_BYTES : size;
    m->content.data = mem_alloc(m->content.size);
    if (size == 0) { /* as etcd: the last message holds only the digest */
        sha256_finish(&r->digest, m->content.data);
        m->last = true;
        answer_send(a->links, m->number, &m->base);
        receiver_end(r);
        return;
    }
    if (!chunk_read(a, r, from, &m->content)) {
        MSG_FREE(m);
        return;
    }
    r->outstanding += size;
    m->remaining = left - size;
    answer_send(a->links, m->number, &m->base);
}

/* How many bytes the rate limit allows now. Unused time counts up to SNAPSHOT_BURST_US. */
static uint64_t allowed_bytes(struct snapshot_actor *a, uint64_t now_us)
{
    if (a->bytes_per_second == 0) {
        return UINT64_MAX;
    }
    uint64_t burst = a->bytes_per_second * SNAPSHOT_BURST_US / 1000000 + PEER_SNAPSHOT_CHUNK_BYTES;
    uint64_t passed_us = now_us - a->allowed_at_us;
    uint64_t more = passed_us >= SNAPSHOT_BURST_US ? burst : a->bytes_per_second * passed_us / 1000000;
    if (more > 0) {
        a->allowed_at_us = now_us;
        a->allowed_bytes = MIN(a->allowed_bytes + more, burst);
    }
    return a->allowed_bytes;
}

static void chunk_to_member(struct snapshot_actor *a, struct receiver *r, struct kv_snapshot *from,
                            const struct kv_snapshot_facts *facts)
{
    uint64_t left = facts->bytes - r->offset;
    size_t size = left < PEER_SNAPSHOT_CHUNK_BYTES ? (size_t)left : PEER_SNAPSHOT_CHUNK_BYTES;
    struct snapshot_chunk *m = MSG_NEW(struct snapshot_chunk, RAFT_SNAPSHOT_CHUNK, release_snapshot_chunk);
    m->member = r->member;
    m->index = facts->applied_index;
    m->term = facts->applied_term;
    m->offset = r->offset;
    m->total_bytes = facts->bytes;
    m->done = size == 0;
    m->content.size = m->done ? SHA256_BYTES : size;
    m->content.data = mem_alloc(m->content.size);
    if (m->done) {
        if (r->digest.context != NULL) { /* computed once and kept, because the last chunk may have to be sent again */
            sha256_finish(&r->digest, r->sum);
        }
        memcpy(m->content.data, r->sum, SHA256_BYTES);
        r->ended = true;
    } else if (!chunk_read(a, r, from, &m->content)) {
        MSG_FREE(m);
        return;
    }
    r->outstanding += size;
    if (a->bytes_per_second != 0) {
        a->allowed_bytes -= MIN(size, a->allowed_bytes);
    }
    ACTOR_SEND(a->links->raft, m);
}

/* Send what the window and the rate limit allow. Returns as receiver_work. */
static uint64_t member_work(struct snapshot_actor *a, struct receiver *r, struct kv_snapshot *from,
                            const struct kv_snapshot_facts *facts, uint64_t now_us)
{
    if (!r->reported) {
        report_ready(a, r, OK, facts);
    }
    for (int i = 0; i < SNAPSHOT_CHUNKS_PER_ROUND; i++) {
        if (!r->going || r->ended || r->outstanding >= PEER_SNAPSHOT_WINDOW_BYTES) {
            return UINT64_MAX;
        }
        if (r->digested < r->offset) {
            if (!digest_ahead(a, r, from)) {
                return UINT64_MAX;
            }
            continue;
        }
        if (allowed_bytes(a, now_us) < PEER_SNAPSHOT_CHUNK_BYTES) {
            uint64_t wait_us = (uint64_t)PEER_SNAPSHOT_CHUNK_BYTES * 1000000 / a->bytes_per_second + 1;
            return now_us + wait_us;
        }
        chunk_to_member(a, r, from, facts);
        if (r->member == 0) {
            return UINT64_MAX;
        }
    }
    return now_us;
}

/* Send what the receiver can take. Returns when to call this again; UINT64_MAX: after the next message. */
static uint64_t receiver_work(struct snapshot_actor *a, struct receiver *r, uint64_t now_us)
{
    struct kv_snapshot_facts facts;
    if (!is_receiver(r) || r->slot == NO_SLOT || !a->slots[r->slot].complete) {
        return UINT64_MAX;
    }
    struct kv_snapshot *from = a->slots[r->slot].snapshot;
    kv_snapshot_facts(from, &facts);
    if (r->member != 0) { /* raft notices when a member stalls (raft_snapshots.c) */
        return member_work(a, r, from, &facts, now_us);
    }
    if (r->outstanding == 0) {
        r->heard_us = now_us;
    } else if (now_us - r->heard_us >= SNAPSHOT_STALL_US) {
        log_event(LOG_INFO, "snapshot cancelled", "reason=\"the client does not read it\"");
        refuse(a, r->number, ERR_TIMEOUT);
        receiver_end(r);
        return UINT64_MAX;
    }
    for (int i = 0; i < SNAPSHOT_CHUNKS_PER_ROUND && r->outstanding < CLIENT_SNAPSHOT_WINDOW_BYTES; i++) {
        chunk_to_client(a, r, from, &facts);
        if (r->number == 0) {
            return UINT64_MAX;
        }
    }
    return r->outstanding < CLIENT_SNAPSHOT_WINDOW_BYTES ? now_us : r->heard_us + SNAPSHOT_STALL_US;
}

/* The member has everything up to go->offset. That may be more than this copy was read so far, if the member continues
 * a transfer that began with an earlier copy of the same log index. */
static void take_go(struct snapshot_actor *a, const struct snapshot_go *go)
{
    struct receiver *r = receiver_find(a, 0, go->member);
    if (r == NULL || !r->reported) {
        return; /* about an earlier copy */
    }
    struct kv_snapshot_facts facts;
    kv_snapshot_facts(a->slots[r->slot].snapshot, &facts);
    if (go->offset > facts.bytes) { /* the member has part of a larger file, so of another copy */
        receiver_refuse(a, r, ERR_INVALID);
        return;
    }
    r->going = true;
    if (go->again || go->offset > r->offset) {
        r->offset = go->offset;
        r->ended = false;
    }
    r->outstanding = r->offset - go->offset;
}

/* ---- handlers ------------------------------------------------------------------------------------- */

static void started(void *self, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    a->incoming.group = a->links->group;
    for (uint32_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        slot_free(a, i); /* removes the files that an earlier process left */
    }
    actor_set_deadline(actor_self(), now_us); /* for the first scan */
}

static void take_request(struct snapshot_actor *a, struct snapshot_request *request)
{
    if (!request->snapshot && a->hash_count < HASHES_MAX) {
        a->hashes[a->hash_count++] = request;
        return;
    }
    if (!request->snapshot) {
        hash_answer(a, request, answer_snapshot_new(request->number, ERR_OVERLOAD));
        MSG_FREE(request);
        return;
    }
    struct receiver *r = receiver_find(a, 0, 0);
    struct receiver *before = request->member != 0 ? receiver_find(a, 0, request->member) : NULL;
    if (before != NULL) { /* raft has given that transfer up */
        receiver_end(before);
        r = before;
    }
    if (r == NULL && request->member != 0) {
        struct receiver refused = {.member = request->member};
        report_ready(a, &refused, ERR_OVERLOAD, NULL);
    } else if (r == NULL) {
        refuse(a, request->number, ERR_OVERLOAD);
    } else {
        r->number = request->member != 0 ? 0 : request->number;
        r->member = request->member;
        r->fill_id = request->fill_id;
        r->slot = NO_SLOT;
    }
    MSG_FREE(request);
}

static void take_rates(struct snapshot_actor *a, const struct config *config, uint64_t now_us)
{
    a->bytes_per_second = config->raft.snapshot_bytes_per_second;
    table_scan_set_pace(&a->scan, config, now_us);
}

/* A received snapshot is the table now. Copies that were begun continue to read the old one. */
static void change_table(struct snapshot_actor *a, uint64_t generation)
{
    a->generation = generation;
    snapshot_incoming_installed(&a->incoming);
    table_scan_drop(&a->scan);
    a->lacks_table = false;
    if (a->hashing) {
        hash_done(a, ERR_LEADER_CHANGED);
    }
    enum err error = kv_generations_clean(a->data_dir, a->links->group, generation);
    if (error != OK) { /* the next start removes them */
        log_event(LOG_WARNING, "old kv.db file not removed", "generation=%" PRIu64 " error=\"%s\"", generation,
                  err_text(error));
    }
}

static void handle(void *self, struct msg *m, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    struct receiver *r = NULL;
    switch ((enum snapshot_kind)m->kind) {
    case SNAPSHOT_BEGIN:
        take_request(a, (struct snapshot_request *)m);
        return;
    case SNAPSHOT_ACK: {
        const struct snapshot_ack *ack = (const struct snapshot_ack *)m;
        r = ack->number != 0 ? receiver_find(a, ack->number, 0) : NULL;
        if (r != NULL) {
            ASSERT(ack->bytes <= r->outstanding);
            r->outstanding -= ack->bytes;
            r->heard_us = now_us;
        }
        break;
    }
    case SNAPSHOT_METRICS: {
        struct node_metrics *metrics = (struct node_metrics *)m;
        metrics->open_reads += a->hashing ? 1 : 0;
        metrics->open_reads += copying(a) != NO_SLOT ? 1 : 0;
        node_metrics_pass_on(&metrics);
        return;
    }
    case SNAPSHOT_FILL:
        take_fill(a, (const struct snapshot_fill *)m);
        break;
    case SNAPSHOT_RELOAD:
        take_rates(a, &((const struct reloaded *)m)->config, now_us);
        break;
    case SNAPSHOT_SCAN:
        table_scan_hurry(&a->scan);
        break;
    case SNAPSHOT_GO:
        take_go(a, (const struct snapshot_go *)m);
        break;
    case SNAPSHOT_STOP:
        r = receiver_find(a, 0, ((const struct snapshot_go *)m)->member);
        if (r != NULL && r->member != 0) {
            receiver_end(r);
        }
        break;
    case SNAPSHOT_CHUNK: {
        struct snapshot_chunk *chunk = (struct snapshot_chunk *)m;
        snapshot_incoming_chunk(&a->incoming, a->data_dir, a->generation, a->links->raft, &chunk);
        return;
    }
    case SNAPSHOT_DISCARD:
        snapshot_incoming_discard(&a->incoming, a->data_dir);
        break;
    case SNAPSHOT_INSTALL:
        change_table(a, ((const struct raft_index *)m)->index);
        m->kind = RAFT_INSTALLED; /* this node can receive another snapshot now */
        actor_send_base(a->links->raft, &m);
        return;
    case SNAPSHOT_CANCEL: {
        uint64_t number = ((const struct snapshot_ack *)m)->number;
        r = number != 0 ? receiver_find(a, number, 0) : NULL;
        if (r != NULL) {
            receiver_end(r);
        }
        hash_cancel(a, number);
        break;
    }
    }
    msg_free_base(&m);
}

static void flush(void *self, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    uint64_t at_us = UINT64_MAX;
    if (a->hash_count > 0) {
        hash_work(a);
    }
    slots_update(a, now_us);
    uint32_t slot = copying(a);
    if (slot != NO_SLOT) {
        copy_slice(a, slot, now_us);
        at_us = now_us;
    }
    for (size_t i = 0; i < SNAPSHOT_RECEIVERS_MAX; i++) {
        uint64_t work_us = receiver_work(a, &a->receivers[i], now_us);
        at_us = MIN(work_us, at_us);
    }
    slots_update(a, now_us);
    bool shrinking = slots_shrink(a);
    bool more = shrinking || a->hash_count > 0 || copying(a) != NO_SLOT;
    if (!a->lacks_table) {
        at_us = MIN(table_scan_work(&a->scan, a->data_dir, a->generation, now_us), at_us);
    }
    actor_set_deadline(actor_self(), more ? now_us : at_us);
}

/* The runner calls flush next, which does the next slice. */
static void expired(void *self, uint64_t now_us)
{
    UNUSED(self);
    UNUSED(now_us);
}

static void stop(void *self, uint64_t now_us)
{
    struct snapshot_actor *a = self;
    UNUSED(now_us);
    for (uint32_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        if (a->slots[i].shrinking) {
            slot_free(a, i);
        }
    }
    actor_stopped(actor_self());
}

static void destroy(void *self)
{
    struct snapshot_actor *a = self;
    for (size_t i = 0; i < a->hash_count; i++) {
        MSG_FREE(a->hashes[i]);
    }
    for (size_t i = 0; i < SNAPSHOT_RECEIVERS_MAX; i++) {
        receiver_end(&a->receivers[i]);
    }
    for (size_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        kv_snapshot_close(&a->slots[i].snapshot);
    }
    kv_hasher_close(&a->hasher);
    kv_incoming_close(&a->incoming.file);
    table_scan_drop(&a->scan);
    mem_free(a);
}

static const struct actor_ops snapshot_actor_ops = {
    .started = started,
    .handle = handle,
    .flush = flush,
    .expired = expired,
    .stop = stop,
    .destroy = destroy,
};

struct actor *snapshot_actor_create(const struct config *config, const struct kv_meta *meta,
                                    const struct node_actors *actors)
{
    struct snapshot_actor *a = mem_zalloc(sizeof(*a));
    memcpy(a->data_dir, config->data_dir, sizeof(a->data_dir));
    a->links = actors;
    a->generation = meta->generation;
    a->lacks_table = meta->damaged;
    a->scan.links = actors;
    take_rates(a, config, 0);
    for (size_t i = 0; i < SNAPSHOT_RECEIVERS_MAX; i++) {
        a->receivers[i].slot = NO_SLOT;
    }
    /* The name "copy" is a label in /metrics, so it must not change. */
    return group_actor_create(actors, GROUP_SNAPSHOT, &snapshot_actor_ops, a, "copy");
}
