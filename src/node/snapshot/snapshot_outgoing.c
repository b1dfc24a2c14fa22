/* SPDX-License-Identifier: Apache-2.0 */
/* snapshot_outgoing.c: see snapshot_outgoing.h. */
#include "snapshot_outgoing.h"

#include "api/rpc/rpc_kv.h"
#include "base/pacer.h"
#include "kv_export.h"
#include "node/request/answers.h"
#include "snapshot_slots.h"
#include "stream_digest.h"

#define RECEIVERS_MAX       16 /* waiting or being served; further requests are rejected */
#define CHUNKS_PER_ROUND    8  /* to one receiver */
#define CLIENT_STALL_US     (60 * UINT64_C(1000000))
#define EXPORT_ALIVE_US     UINT64_C(1000000) /* between two chunks without keys */
#define CLIENT_CHUNK_BYTES  UINT64_C(32768)   /* as etcd */
#define CLIENT_WINDOW_BYTES (UINT64_C(512) << 10)
#define KEEP_ALIVE_US       UINT64_C(50000) /* between two empty chunks for a member that waits */

_Static_assert(CLIENT_CHUNK_BYTES <= CLIENT_WINDOW_BYTES, "a window holds a chunk");
_Static_assert(PEER_SNAPSHOT_CHUNK_BYTES <= SNAPSHOT_CHUNK_BYTES_MAX, "other nodes reject larger chunks");

static const struct pacer_limits rate_limits = {.credit_us = 100000, .debt_us = PACER_ANY_DEBT};

/* A client's call or a member. Free if both ids are 0. */
struct receiver {
    uint64_t number;            /* of the client's call; 0: a member */
    uint64_t member;            /* member id; 0: a client */
    uint64_t fill_id;           /* as in its request. If it is not 0, the receiver has a slot to itself */
    struct snapshot_slot *slot; /* NULL: waits for the next snapshot */
    uint64_t chunk_bytes;
    uint64_t window_bytes; /* 0 for a member until raft wants chunks, and for a group's export until its turn */
    uint64_t offset;       /* bytes sent */
    uint64_t outstanding;  /* bytes sent and not acknowledged */
    uint64_t heard_us;     /* client: when it last acknowledged something, or had nothing to acknowledge */
    uint64_t told_us;      /* member, export: when it last got a chunk */
    bool ended;            /* member: the digest was sent */

    struct stream_digest digest;
    uint64_t digested;                /* bytes; less than offset when a member resumes an earlier transfer */
    uint8_t sum[STREAM_DIGEST_BYTES]; /* once the whole file is digested */

    struct {
        struct kv_export_settings settings; /* revision 0: the receiver gets the file */
        struct kv_export *keys;             /* once the table is frozen */
        bool has_history;
        uint64_t bytes_per_second;
        struct pacer pacer;
    } export;
};

struct snapshot_outgoing {
    const struct node_actors *links;
    struct table_scan *scan;
    uint64_t bytes_per_second;
    struct pacer members; /* all of them share bytes_per_second */
    size_t turn;          /* the receiver that goes first, so that members share the rate limit */
    struct snapshot_slot slots[KV_SNAPSHOT_SLOTS];
    struct receiver receivers[RECEIVERS_MAX];
};

/* ---- receivers ------------------------------------------------------------------------------------ */

static bool is_receiver(const struct receiver *r)
{
    return r->number != 0 || r->member != 0;
}

static bool is_export(const struct receiver *r)
{
    return r->export.settings.revision != 0;
}

/* Finds a client's call (member 0) or a member (number 0). Both 0: finds a free place. */
static struct receiver *receiver_find(struct snapshot_outgoing *o, uint64_t number, uint64_t member)
{
    for (struct receiver *r = o->receivers; r < o->receivers + RECEIVERS_MAX; r++) {
        if (r->number == number && r->member == member) {
            return r;
        }
    }
    return NULL;
}

/* slot NULL: the first receiver that waits for one. */
static struct receiver *first_receiver_of(struct snapshot_outgoing *o, const struct snapshot_slot *slot)
{
    for (struct receiver *r = o->receivers; r < o->receivers + RECEIVERS_MAX; r++) {
        if (is_receiver(r) && r->slot == slot) {
            return r;
        }
    }
    return NULL;
}

static bool is_served(const struct receiver *r)
{
    return r != NULL && r->slot != NULL && r->slot->state == SLOT_READY;
}

/* Invariant 2. */
static bool waits_for_verification(const struct receiver *r)
{
    const struct kv_snapshot_facts *facts = snapshot_slot_facts(r->slot);
    bool is_at_end = is_export(r) ? kv_export_is_done(r->export.keys) : r->offset + r->chunk_bytes >= facts->bytes;
    return !facts->verified && is_at_end;
}

static void receiver_end(struct receiver *r)
{
    stream_digest_free(&r->digest);
    kv_export_close(&r->export.keys);
    *r = (struct receiver){0};
}

static void report_ready(struct snapshot_outgoing *o, const struct receiver *r, enum err error)
{
    struct snapshot_ready *m = MSG_NEW(struct snapshot_ready, RAFT_SNAPSHOT_READY, NULL);
    m->member = r->member;
    m->error = error;
    if (error == OK) {
        const struct kv_snapshot_facts *facts = snapshot_slot_facts(r->slot);
        m->index = facts->applied_index;
        m->term = facts->applied_term;
        m->total_bytes = facts->bytes;
    }
    ACTOR_SEND(o->links->raft, m);
}

static void receiver_reject(struct snapshot_outgoing *o, struct receiver *r, enum err error)
{
    ASSERT(error != OK);
    if (r->member != 0) {
        report_ready(o, r, error);
    } else {
        answer_send(o->links, r->number, &answer_snapshot_new(r->number, error)->base);
    }
    receiver_end(r);
}

/* ---- slots ---------------------------------------------------------------------------------------- */

static void slot_fail(struct snapshot_outgoing *o, struct snapshot_slot *slot, enum err error)
{
    log_event(LOG_WARNING, "kv.db cannot be copied", "error=\"%s\"", err_text(error));
    if (error == ERR_CORRUPT) {
        table_scan_hurry(o->scan);
    }
    for (struct receiver *r = first_receiver_of(o, slot); r != NULL; r = first_receiver_of(o, slot)) {
        receiver_reject(o, r, error);
    }
    snapshot_slot_end(slot);
}

/* Begins a snapshot for the first receiver that waits, and for all that can share it. */
static void slot_begin(struct snapshot_outgoing *o, struct snapshot_slot *slot, uint64_t now_us)
{
    struct receiver *first = first_receiver_of(o, NULL);
    snapshot_slot_begin(slot, first->fill_id, now_us);
    first->slot = slot;
    for (struct receiver *r = o->receivers; !is_export(first) && r < o->receivers + RECEIVERS_MAX; r++) {
        if (is_receiver(r) && r->slot == NULL && r->fill_id == slot->fill_id && !is_export(r)) {
            r->slot = slot;
        }
    }
    /* Invariant 7. A merged file is wiped when it is read. */
    slot->is_wiped = false;
    for (const struct receiver *r = o->receivers; r < o->receivers + RECEIVERS_MAX; r++) {
        slot->is_wiped = slot->is_wiped || (r->slot == slot && r->member == 0 && r->fill_id == 0 && !is_export(r));
    }
}

/* True: there is more to do at once. */
static bool slot_work(struct snapshot_outgoing *o, struct snapshot_slot *slot, uint64_t now_us)
{
    bool is_open = slot->state == SLOT_COPYING || slot->state == SLOT_FILLING || slot->state == SLOT_READY;
    bool is_wanted = first_receiver_of(o, NULL) != NULL;
    if (is_open && first_receiver_of(o, slot) == NULL) {
        snapshot_slot_end(slot);
    }
    if (is_wanted && slot->state == SLOT_REMOVING) {
        snapshot_slot_remove_unused(slot); /* at once, because the next snapshot may need the space */
    }
    if (is_wanted && slot->state == SLOT_FREE) {
        slot_begin(o, slot, now_us);
    }
    bool hurry = false, more = false;
    for (const struct receiver *r = o->receivers; r < o->receivers + RECEIVERS_MAX; r++) {
        hurry = hurry || (r->slot == slot && is_served(r) && waits_for_verification(r));
    }
    enum err error = snapshot_slot_work(slot, hurry, now_us, &more);
    if (error != OK) {
        slot_fail(o, slot, error);
        return true;
    }
    return more;
}

/* ---- exports -------------------------------------------------------------------------------------- */

/* Takes the content, which is empty only at the end of the stream. */
static void export_send(struct snapshot_outgoing *o, const struct receiver *r, struct bytes content)
{
    struct client_snapshot *m = answer_snapshot_new(r->number, OK);
    m->hash.revision = r->export.settings.revision;
    m->hash.compact_revision = kv_export_compact_revision(r->export.keys);
    m->last = content.size == 0;
    m->content = content;
    answer_send(o->links, m->number, &m->base);
}

static struct bytes encode_pairs(const struct result *pairs)
{
    const struct range_piece piece = {.pairs = pairs};
    size_t size = rpc_range_stream_size(&piece);
    struct bytes content = {.data = mem_alloc(size), .size = size};
    rpc_range_stream_write(&piece, content.data);
    return content;
}

static void export_begin(struct snapshot_outgoing *o, struct receiver *r)
{
    enum err error = kv_export_open(r->slot->snapshot, &r->export.settings, &r->export.keys);
    if (error != OK) {
        receiver_reject(o, r, error);
    } else if (r->export.settings.at_watermark) {
        r->window_bytes = 0;
        export_send(o, r, encode_pairs(&(struct result){0}));
    }
}

/* Reads a slice, if one is left. *content stays empty if it has no keys, unless `shows_life`. */
static enum err read_keys(struct kv_export *e, bool shows_life, struct bytes *content, uint64_t *read_bytes)
{
    struct result *pairs = result_create();
    enum err error = kv_export_is_done(e) ? OK : kv_export_step(e, pairs, read_bytes);
    if (error == OK && (pairs->kv_count > 0 || shows_life)) {
        *content = encode_pairs(pairs);
    }
    result_free(&pairs);
    return error;
}

/* Likewise. It need not show life, because the client of a snapshot does not see these chunks. */
static enum err read_history(struct kv_export *e, struct bytes *content, uint64_t *read_bytes)
{
    struct buffer rows = {0};
    enum err error = kv_export_is_done(e) ? OK : kv_export_history_step(e, &rows, read_bytes);
    if (error == OK && rows.size > 0) {
        *content = bytes_copy(view_of(rows.data, rows.size));
    }
    buffer_free(&rows);
    return error;
}

static void export_slice(struct snapshot_outgoing *o, struct receiver *r, uint64_t now_us)
{
    struct bytes content = {0};
    uint64_t read_bytes = 0;
    enum err error = r->export.has_history
                         ? read_history(r->export.keys, &content, &read_bytes)
                         : read_keys(r->export.keys, now_us >= r->told_us + EXPORT_ALIVE_US, &content, &read_bytes);
    if (error != OK) {
        slot_fail(o, r->slot, error);
        return;
    }
    pacer_charge(&r->export.pacer, read_bytes, r->export.bytes_per_second, rate_limits, now_us);
    if (content.size > 0) {
        r->outstanding += content.size;
        r->told_us = now_us;
        export_send(o, r, content);
    }
}

static void export_end(struct snapshot_outgoing *o, struct receiver *r)
{
    const struct kv_snapshot_facts *facts = snapshot_slot_facts(r->slot);
    ASSERT(facts->verified && kv_export_is_done(r->export.keys));
    if (facts->sums_differ) {
        log_event(LOG_WARNING, "export rejected", "group=%" PRIu32 " reason=\"kv.db may have a stale row\"",
                  o->links->group);
        receiver_reject(o, r, ERR_CORRUPT);
        return;
    }
    export_send(o, r, (struct bytes){0});
    receiver_end(r);
}

/* Returns as snapshot_outgoing_work. */
static uint64_t export_work(struct snapshot_outgoing *o, struct receiver *r, uint64_t now_us)
{
    if (kv_export_is_done(r->export.keys) && !waits_for_verification(r)) {
        export_end(o, r);
    } else if (now_us < pacer_due_us(&r->export.pacer)) {
        return pacer_due_us(&r->export.pacer);
    } else {
        export_slice(o, r, now_us);
    }
    return now_us;
}

/* ---- sending -------------------------------------------------------------------------------------- */

/* Reads a chunk at `offset`, which is at most r->digested, and adds its new bytes to the digest. False: the slot has
 * failed, and the receiver is gone. */
static bool read_chunk(struct snapshot_outgoing *o, struct receiver *r, uint64_t offset, struct bytes *out)
{
    uint64_t total_bytes = snapshot_slot_facts(r->slot)->bytes;
    ASSERT(offset <= r->digested && offset < total_bytes);
    out->size = MIN(total_bytes - offset, r->chunk_bytes);
    out->data = mem_alloc(out->size);
    enum err error = snapshot_slot_read(r->slot, offset, out);
    if (error != OK) {
        bytes_free(out);
        slot_fail(o, r->slot, error);
        return false;
    }
    if (offset + out->size > r->digested) {
        size_t known = r->digested - offset;
        stream_digest_add(&r->digest, view_of(out->data + known, out->size - known));
        r->digested = offset + out->size;
        if (r->digested == total_bytes) {
            stream_digest_finish(&r->digest, r->sum);
        }
    }
    return true;
}

/* Sends the bytes at r->offset, or with `last` the digest. Takes the content. */
static void send_chunk(struct snapshot_outgoing *o, const struct receiver *r, struct bytes content, bool last)
{
    const struct kv_snapshot_facts *facts = snapshot_slot_facts(r->slot);
    if (r->member == 0) {
        struct client_snapshot *m = answer_snapshot_new(r->number, OK);
        m->revision = facts->revision;
        m->content = content;
        m->remaining = last ? 0 : facts->bytes - r->offset - content.size;
        m->last = last;
        answer_send(o->links, m->number, &m->base);
        return;
    }
    struct snapshot_chunk *m = MSG_NEW(struct snapshot_chunk, RAFT_SNAPSHOT_CHUNK, release_snapshot_chunk);
    m->member = r->member;
    m->index = facts->applied_index;
    m->term = facts->applied_term;
    m->offset = r->offset;
    m->total_bytes = facts->bytes;
    m->verified_bytes = waits_for_verification(r) ? facts->verified_bytes : 0;
    m->saved_bytes = kv_snapshot_saved_bytes(r->slot->snapshot);
    m->content = content;
    m->done = last;
    ACTOR_SEND(o->links->raft, m);
}

static void send_next(struct snapshot_outgoing *o, struct receiver *r, uint64_t now_us)
{
    struct bytes content = {0};
    /* A member may resume a transfer that began with an earlier snapshot of the same log index. The digest covers the
     * part that it has already, so it notices if the two differ. */
    if (r->digested < r->offset) {
        if (read_chunk(o, r, r->digested, &content)) {
            bytes_free(&content);
        }
        return;
    }
    if (r->offset == snapshot_slot_facts(r->slot)->bytes) { /* as etcd: the last message holds only the digest */
        send_chunk(o, r, bytes_copy(view_of(r->sum, sizeof(r->sum))), true);
        r->ended = true;
        if (r->member == 0) {
            receiver_end(r);
        }
        return;
    }
    if (read_chunk(o, r, r->offset, &content)) {
        send_chunk(o, r, content, false);
        r->offset += content.size;
        r->outstanding += content.size;
        if (r->member != 0) {
            pacer_charge(&o->members, content.size, o->bytes_per_second, rate_limits, now_us);
        }
    }
}

/* A member that waits for this node gets empty chunks, so that the transfer does not count as stalled. Returns when the
 * next one is due. */
static uint64_t keep_alive(struct snapshot_outgoing *o, struct receiver *r, uint64_t now_us)
{
    if (r->member == 0 || r->outstanding > 0) {
        return UINT64_MAX;
    }
    if (now_us >= r->told_us + KEEP_ALIVE_US) {
        send_chunk(o, r, (struct bytes){0}, false);
        r->told_us = now_us;
    }
    return r->told_us + KEEP_ALIVE_US;
}

/* Sends what the window and the rate limit allow. Returns as snapshot_outgoing_work. */
static uint64_t receiver_work(struct snapshot_outgoing *o, struct receiver *r, uint64_t now_us)
{
    if (r->outstanding == 0) {
        r->heard_us = now_us;
    }
    uint64_t stalled_at_us = r->member == 0 ? r->heard_us + CLIENT_STALL_US : UINT64_MAX;
    if (now_us >= stalled_at_us) {
        log_event(LOG_INFO, "snapshot cancelled", "reason=\"the client does not read it\"");
        receiver_reject(o, r, ERR_TIMEOUT);
    }
    for (int i = 0; i < CHUNKS_PER_ROUND && is_receiver(r); i++) {
        if (r->ended || r->outstanding >= r->window_bytes) {
            return stalled_at_us;
        }
        if (is_export(r)) {
            uint64_t next_us = export_work(o, r, now_us);
            if (next_us > now_us) {
                return next_us;
            }
            continue;
        }
        if (waits_for_verification(r)) {
            (void)keep_alive(o, r, now_us);
            break;
        }
        uint64_t at_us = r->member != 0 ? pacer_due_us(&o->members) : now_us;
        if (at_us > now_us) {
            uint64_t alive_at_us = keep_alive(o, r, now_us);
            return MIN(at_us, alive_at_us);
        }
        r->told_us = now_us;
        send_next(o, r, now_us);
        o->turn = (size_t)(r - o->receivers) + 1;
    }
    return now_us;
}

uint64_t snapshot_outgoing_work(struct snapshot_outgoing *o, uint64_t now_us)
{
    uint64_t at_us = UINT64_MAX;
    size_t first = o->turn;
    for (size_t i = 0; i < RECEIVERS_MAX; i++) {
        struct receiver *r = &o->receivers[(first + i) % RECEIVERS_MAX];
        uint64_t next_us = is_served(r) ? receiver_work(o, r, now_us) : UINT64_MAX;
        at_us = MIN(next_us, at_us);
    }
    for (size_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        if (slot_work(o, &o->slots[i], now_us)) {
            at_us = now_us;
        }
    }
    return at_us;
}

/* ---- messages ------------------------------------------------------------------------------------- */

void snapshot_outgoing_cancel(struct snapshot_outgoing *o, uint64_t number, uint64_t member)
{
    struct receiver *r = receiver_find(o, number, member);
    if (r != NULL) {
        receiver_end(r);
    }
}

void snapshot_outgoing_on_request(struct snapshot_outgoing *o, const struct snapshot_request *m)
{
    bool is_member = m->member != 0;
    struct receiver wanted = {.number = is_member ? 0 : m->number,
                              .member = m->member,
                              .fill_id = m->fill_id,
                              .chunk_bytes = is_member ? PEER_SNAPSHOT_CHUNK_BYTES : CLIENT_CHUNK_BYTES,
                              .window_bytes = is_member ? 0 : CLIENT_WINDOW_BYTES,
                              .digest.is_page_sum = is_member};
    if (snapshot_request_is_export(m)) {
        wanted.export.settings = (struct kv_export_settings){
            .revision = m->hash_revision, .at_watermark = m->at_watermark, .superseded_max = KV_EXPORT_SUPERSEDED_MAX};
        wanted.export.bytes_per_second = m->bytes_per_second;
    }
    snapshot_outgoing_cancel(o, 0, m->member); /* raft has given an earlier transfer up */
    struct receiver *r = receiver_find(o, 0, 0);
    if (r != NULL) {
        *r = wanted;
    } else {
        receiver_reject(o, &wanted, ERR_OVERLOAD);
    }
}

void snapshot_outgoing_on_frozen(struct snapshot_outgoing *o, const struct snapshot_frozen *m)
{
    ASSERT(m->frozen.slot < KV_SNAPSHOT_SLOTS);
    struct snapshot_slot *slot = &o->slots[m->frozen.slot];
    enum err error = snapshot_slot_frozen(slot, m);
    if (error != OK) {
        slot_fail(o, slot, error);
        return;
    }
    for (struct receiver *r = o->receivers; r < o->receivers + RECEIVERS_MAX; r++) {
        if (r->slot != slot || !is_served(r)) {
            continue;
        }
        if (r->member != 0) {
            report_ready(o, r, OK);
        } else if (is_export(r)) {
            export_begin(o, r);
        } else if (snapshot_slot_facts(slot)->partitioned) { /* invariant 6 */
            receiver_reject(o, r, ERR_MOVED);
        }
    }
}

void snapshot_outgoing_on_fill(struct snapshot_outgoing *o, const struct snapshot_fill *m)
{
    const struct receiver *r = receiver_find(o, m->number, 0);
    enum err error = r != NULL ? snapshot_slot_fill(r->slot, m) : OK;
    if (error != OK) {
        slot_fail(o, r->slot, error);
    }
}

void snapshot_outgoing_on_ack(struct snapshot_outgoing *o, const struct snapshot_ack *m, uint64_t now_us)
{
    struct receiver *r = receiver_find(o, m->number, 0);
    if (!is_served(r)) {
        return;
    }
    if (is_export(r) && r->window_bytes == 0 && m->history_from != 0) {
        r->export.has_history = true;
        kv_export_want_history(r->export.keys, m->history_from);
    } else {
        ASSERT(m->bytes <= r->outstanding);
        r->outstanding -= m->bytes;
    }
    r->window_bytes = CLIENT_WINDOW_BYTES;
    r->heard_us = now_us;
}

/* The member may have more than was read so far, if it resumes a transfer. */
void snapshot_outgoing_on_go(struct snapshot_outgoing *o, const struct snapshot_go *m)
{
    struct receiver *r = receiver_find(o, 0, m->member);
    if (!is_served(r)) {
        return; /* about an earlier snapshot */
    }
    if (m->offset > snapshot_slot_facts(r->slot)->bytes || !stream_digest_may_cut(&r->digest, m->offset)) {
        receiver_reject(o, r, ERR_INVALID); /* the member has part of another file */
        return;
    }
    if (m->again || m->offset > r->offset) {
        r->offset = m->offset;
        r->ended = false;
    }
    r->outstanding = r->offset - m->offset;
    r->window_bytes = m->window_bytes;
}

/* ---- start and stop ------------------------------------------------------------------------------- */

struct snapshot_outgoing *snapshot_outgoing_create(const struct node_actors *links, const char *data_dir,
                                                   struct table_scan *scan)
{
    struct snapshot_outgoing *o = mem_zalloc(sizeof(*o));
    o->links = links;
    o->scan = scan;
    for (uint32_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        o->slots[i] = (struct snapshot_slot){.links = links, .data_dir = data_dir, .number = i};
    }
    return o;
}

void snapshot_outgoing_set_rate(struct snapshot_outgoing *o, uint64_t bytes_per_second)
{
    if (bytes_per_second != o->bytes_per_second) {
        o->members = (struct pacer){0}; /* the debt from a very low rate would delay the new one */
    }
    o->bytes_per_second = bytes_per_second;
}

void snapshot_outgoing_stop(struct snapshot_outgoing *o)
{
    for (struct receiver *r = o->receivers; r < o->receivers + RECEIVERS_MAX; r++) {
        if (r->export.settings.at_watermark) {
            receiver_reject(o, r, ERR_LEADER_CHANGED);
        }
    }
}

void snapshot_outgoing_remove_unused(struct snapshot_outgoing *o)
{
    for (struct snapshot_slot *s = o->slots; s < o->slots + KV_SNAPSHOT_SLOTS; s++) {
        snapshot_slot_remove_unused(s);
    }
}

void snapshot_outgoing_destroy(struct snapshot_outgoing *o)
{
    for (size_t i = 0; i < RECEIVERS_MAX; i++) {
        receiver_end(&o->receivers[i]);
    }
    for (size_t i = 0; i < KV_SNAPSHOT_SLOTS; i++) {
        snapshot_slot_close(&o->slots[i]);
    }
    mem_free(o);
}
