/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_wire.c: see relay_wire.h. One function for each struct both writes and reads it, so the two cannot differ. A
 * message is its place in the table `forms`, then its fields. Numbers have 7 bits in each byte, the lowest first.
 */
#include "relay_wire.h"

struct codec {
    struct buffer *out; /* NULL: the codec decodes from `in` */
    struct reader in;
    uint64_t now_us;
    size_t (*pair_bytes)(const struct key_value *pair);
};

/* ---- values: each function writes and returns its argument, or returns what it reads ------------------ */

static uint64_t number(struct codec *c, uint64_t value)
{
    if (c->out != NULL) {
        uint64_t rest = value;
        for (; rest >= 0x80; rest >>= 7) {
            buffer_u8(c->out, (uint8_t)(rest | 0x80));
        }
        buffer_u8(c->out, (uint8_t)rest);
        return value;
    }
    uint64_t read = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
        uint8_t byte = reader_u8(&c->in);
        read |= (uint64_t)(byte & 0x7f) << shift;
        if (byte < 0x80) {
            return read;
        }
    }
    c->in.failed = true;
    return 0;
}

#define FIELD(c, field) ((field) = (__typeof__(field))number((c), (uint64_t)(field)))

/* Codes the last field of a message, which is left out if it is 0. */
static uint64_t last_number(struct codec *c, uint64_t value)
{
    bool is_present = c->out != NULL ? value != 0 : c->in.size > 0;
    return is_present ? number(c, value) : 0;
}

static void require(struct codec *c, bool holds)
{
    c->in.failed = c->in.failed || (c->out == NULL && !holds);
}

/* The length of a list. Each item takes a byte at least, which limits the memory that a wrong length can cost. */
static size_t length(struct codec *c, size_t value)
{
    uint64_t count = number(c, value);
    require(c, count <= c->in.size);
    return c->in.failed ? 0 : (size_t)count;
}

static struct view view(struct codec *c, struct view value)
{
    if (c->out == NULL) {
        return reader_view(&c->in);
    }
    buffer_view(c->out, value);
    return value;
}

static void owned(struct codec *c, struct bytes *field)
{
    struct view value = view(c, bytes_view(field));
    if (c->out == NULL) {
        *field = bytes_copy(value);
    }
}

/* Errors travel by name, because their numbers differ between versions. Two keep the names that released versions
 * know. */
static struct view error_name(enum err value)
{
#define ERR_NAME(code, text) #code,
    static const char *const names[] = {ERR_TABLE(ERR_NAME)};
#undef ERR_NAME
    if (value == ERR_PREPARED) {
        return view_of_text("ERR_TAKEN");
    }
    if (value == ERR_ABORTED) {
        return view_of_text("ERR_GIVEN_UP");
    }
    return view_of_text(names[value]);
}

/* An error that this version does not know becomes ERR_TIMEOUT, which says that the outcome is unknown. */
static enum err error(struct codec *c, enum err value)
{
    struct view name = view(c, error_name(value));
    if (c->out != NULL) {
        return value;
    }
    for (size_t i = 0; i < ERR_COUNT; i++) {
        if (view_equal(name, error_name((enum err)i))) {
            return (enum err)i;
        }
    }
    return ERR_TIMEOUT;
}

static const char *reason(struct codec *c, const char *value)
{
    static const char *const known[] = {WATCH_REASON_DUPLICATE, WATCH_REASON_EMPTY,     WATCH_REASON_COMPACTED,
                                        WATCH_REASON_TOO_MANY,  WATCH_REASON_TOO_LARGE, WATCH_REASON_MOVED};
    struct view text = view(c, view_of_text(value != NULL ? value : ""));
    if (c->out != NULL || text.size == 0) {
        return value;
    }
    for (size_t i = 0; i < ARRAY_COUNT(known); i++) {
        if (view_equal(text, view_of_text(known[i]))) {
            return known[i];
        }
    }
    return "holdfast: the node that has the keys ended the watch";
}

static uint64_t deadline(struct codec *c, uint64_t at_us)
{
    uint64_t left_us = number(c, at_us > c->now_us ? at_us - c->now_us : 0);
    if (c->out != NULL) {
        return at_us;
    }
    return left_us > INT64_MAX ? UINT64_MAX : c->now_us + left_us;
}

/* ---- requests ---------------------------------------------------------------------------------------- */

static void code_propose(struct codec *c, struct msg *base)
{
    struct raft_propose *m = (struct raft_propose *)base;
    struct command command;
    owned(c, &m->command);
    require(c, c->out != NULL || command_decode(bytes_view(&m->command), &command) == OK);
}

static void code_query(struct codec *c, struct query *q)
{
    FIELD(c, q->kind);
    FIELD(c, q->serializable);
    q->key = view(c, q->key);
    q->range_end = view(c, q->range_end);
    FIELD(c, q->limit);
    FIELD(c, q->revision);
    FIELD(c, q->min_mod_revision);
    FIELD(c, q->max_mod_revision);
    FIELD(c, q->min_create_revision);
    FIELD(c, q->max_create_revision);
    FIELD(c, q->sort_order);
    FIELD(c, q->sort_target);
    FIELD(c, q->keys_only);
    FIELD(c, q->count_only);
    FIELD(c, q->want_keys);
    FIELD(c, q->lease);
    q->body = view(c, q->body);
    FIELD(c, q->cluster_time_us);
    FIELD(c, q->at_revision);
    FIELD(c, q->may_be_later);
    q->checked_index = last_number(c, q->checked_index);
}

static void code_read(struct codec *c, struct msg *base)
{
    struct read_request *m = (struct read_request *)base;
    struct query read = {0};
    FIELD(c, m->max_staleness_us);
    FIELD(c, m->uncounted);
    FIELD(c, m->parts.bytes_max);
    FIELD(c, m->parts.first_pairs_max);
    enum { MEASURED = 1, BACKGROUND = 2 };
    uint64_t flags = number(c, (m->parts.pair_bytes != NULL ? MEASURED : 0U) | (m->parts.background ? BACKGROUND : 0U));
    code_query(c, c->out != NULL ? m->query : &read);
    if (c->out == NULL) {
        m->parts.pair_bytes = (flags & MEASURED) != 0 ? c->pair_bytes : NULL;
        m->parts.background = (flags & BACKGROUND) != 0;
        m->query = query_create(&read);
    }
}

static void code_read_on(struct codec *c, struct msg *base)
{
    struct read_request *m = (struct read_request *)base;
    FIELD(c, m->read_id);
    FIELD(c, m->over);
}

static void code_watch_create(struct codec *c, struct msg *base)
{
    struct watch_create *m = (struct watch_create *)base;
    FIELD(c, m->watch_id);
    owned(c, &m->key);
    owned(c, &m->range_end);
    FIELD(c, m->start_revision);
    FIELD(c, m->options.no_put);
    FIELD(c, m->options.no_delete);
    FIELD(c, m->options.prev_kv);
    FIELD(c, m->options.progress_notify);
    FIELD(c, m->options.fragment);
    m->resumes = last_number(c, m->resumes) != 0;
}

static void code_watch_request(struct codec *c, struct msg *base)
{
    FIELD(c, ((struct watch_request *)base)->watch_id);
}

/* Codes only the first item. relay_calls.c therefore splits an acknowledgement into one message for each item. */
static void code_watch_ack(struct codec *c, struct msg *base)
{
    struct watch_ack *m = (struct watch_ack *)base;
    m->count = 1;
    FIELD(c, m->items[0].cost);
}

static void code_snapshot_request(struct codec *c, struct msg *base)
{
    struct snapshot_request *m = (struct snapshot_request *)base;
    FIELD(c, m->snapshot);
    FIELD(c, m->hash_revision);
    FIELD(c, m->at_watermark);
    if (snapshot_request_is_export(m)) {
        FIELD(c, m->bytes_per_second);
    } else {
        FIELD(c, m->hash_form);
    }
}

static void code_snapshot_ack(struct codec *c, struct msg *base)
{
    FIELD(c, ((struct snapshot_ack *)base)->bytes);
}

/* ---- answers ----------------------------------------------------------------------------------------- */

static void code_pairs_and_leases(struct codec *c, struct result *r)
{
    for (size_t i = 0, count = length(c, r->kv_count); i < count && !c->in.failed; i++) {
        struct key_value pair = c->out != NULL ? r->kvs[i] : (struct key_value){0};
        pair.key = view(c, pair.key);
        pair.value = view(c, pair.value);
        FIELD(c, pair.create_revision);
        FIELD(c, pair.mod_revision);
        FIELD(c, pair.version);
        FIELD(c, pair.lease);
        if (c->out == NULL) {
            result_add(r, &pair, false);
        }
    }
    for (size_t i = 0, count = length(c, r->lease_count); i < count && !c->in.failed; i++) {
        struct lease_info lease = c->out != NULL ? r->leases[i] : (struct lease_info){0};
        FIELD(c, lease.id);
        FIELD(c, lease.ttl_s);
        FIELD(c, lease.granted_ttl_s);
        if (c->out == NULL) {
            result_add_lease(r, &lease);
        }
    }
}

/* Leaves out the nested results of a transaction, which code_reply adds. */
static void code_result(struct codec *c, struct result *r)
{
    r->error = error(c, r->error);
    FIELD(c, r->revision);
    FIELD(c, r->compact_revision);
    FIELD(c, r->map_version);
    FIELD(c, r->physical_revision);
    FIELD(c, r->count);
    FIELD(c, r->more);
    FIELD(c, r->partial);
    FIELD(c, r->whole_bytes);
    FIELD(c, r->pair_bytes);
    FIELD(c, r->whole_pairs);
    FIELD(c, r->succeeded);
    code_pairs_and_leases(c, r);
    FIELD(c, r->bytes);
    r->response_count = length(c, r->response_count);
    if (c->out == NULL && r->response_count > 0) {
        r->responses = mem_zalloc(r->response_count * sizeof(r->responses[0]));
    }
    for (size_t i = 0; i < r->response_count; i++) {
        FIELD(c, r->responses[i].kind);
    }
}

/* The result of a transaction is a tree. It is walked from a list, without recursion. */
static void code_reply(struct codec *c, struct msg *base)
{
    struct client_reply *m = (struct client_reply *)base;
    struct {
        struct result **place;
    } *open = NULL;
    size_t count = 0, capacity = 0;
    m->error = error(c, m->error);
    for (struct result **r = &m->result; r != NULL && !c->in.failed; r = count > 0 ? open[--count].place : NULL) {
        if (number(c, *r != NULL) == 0) {
            continue;
        }
        if (*r == NULL) {
            *r = result_create();
        }
        code_result(c, *r);
        if (c->out == NULL && *r != m->result) {
            m->result->inner_kv_count += (*r)->kv_count;
        }
        for (size_t i = 0; i < (*r)->response_count; i++) {
            ARRAY_RESERVE(open, capacity, count + 1);
            open[count++].place = &(*r)->responses[i].result;
        }
    }
    mem_free(open);
}

/* Codes only the fields of the status that an operator sees of a group. */
static void code_status(struct codec *c, struct msg *base)
{
    struct node_status *m = (struct node_status *)base;
    FIELD(c, m->raft.id);
    FIELD(c, m->raft.leader);
    FIELD(c, m->raft.current_term);
    FIELD(c, m->raft.last_log_index);
    FIELD(c, m->revision);
    FIELD(c, m->applied_index);
    FIELD(c, m->db_file_bytes);
    FIELD(c, m->db_used_bytes);
    FIELD(c, m->entries_per_second);
    m->configuration.count = length(c, m->configuration.count);
    require(c, m->configuration.count <= MEMBERS_MAX);
    for (size_t i = 0; i < m->configuration.count && !c->in.failed; i++) {
        FIELD(c, m->configuration.members[i].id);
        FIELD(c, m->configuration.members[i].voter_incoming);
        FIELD(c, m->configuration.members[i].voter_outgoing);
    }
}

static void code_snapshot(struct codec *c, struct msg *base)
{
    struct client_snapshot *m = (struct client_snapshot *)base;
    m->error = error(c, m->error);
    FIELD(c, m->hash.hash);
    FIELD(c, m->hash.revision);
    FIELD(c, m->hash.compact_revision);
    FIELD(c, m->hash.sum);
    FIELD(c, m->hash.row_count);
    FIELD(c, m->revision);
    owned(c, &m->content);
    FIELD(c, m->remaining);
    FIELD(c, m->last);
}

static void code_events(struct codec *c, struct event_block *b)
{
    for (size_t i = 0, count = length(c, b->count); i < count && !c->in.failed; i++) {
        struct event e = c->out != NULL ? b->items[i] : (struct event){0};
        struct key_value pair = c->out != NULL ? event_pair(b, i) : (struct key_value){0};
        struct kv_history row = {0};
        row.key = view(c, pair.key);
        row.value = view(c, pair.value);
        row.change = number(c, e.change);
        row.previous_change = number(c, e.previous_change);
        row.create_revision = (int64_t)number(c, (uint64_t)e.create_revision);
        row.version = (int64_t)number(c, (uint64_t)e.version);
        row.lease = (int64_t)number(c, (uint64_t)e.lease);
        row.deleted = number(c, e.deleted) != 0;
        if (c->out == NULL) {
            event_block_add(b, &row);
        }
    }
}

static void code_response(struct codec *c, struct watch_response *r)
{
    FIELD(c, r->stream);
    FIELD(c, r->watch_id);
    FIELD(c, r->revision);
    FIELD(c, r->compact_revision);
    r->cancel_reason = reason(c, r->cancel_reason);
    FIELD(c, r->ref_first);
    FIELD(c, r->ref_count);
    FIELD(c, r->kind);
    FIELD(c, r->prev_kv);
    FIELD(c, r->fragment);
    FIELD(c, r->cost);
}

static void code_watched(struct codec *c, struct msg *base)
{
    struct client_watch *m = (struct client_watch *)base;
    if (m->batch == NULL) {
        m->batch = mem_zalloc(sizeof(*m->batch));
    }
    struct watch_batch *b = m->batch;
    code_events(c, &b->events);
    code_events(c, &b->previous);
    b->ref_count = length(c, b->ref_count);
    b->response_count = length(c, b->response_count);
    if (c->out == NULL) {
        b->previous_of_capacity = b->events.count;
        b->ref_capacity = b->ref_count;
        b->response_capacity = b->response_count;
        b->previous_of = mem_zalloc(b->events.count * sizeof(b->previous_of[0]));
        b->refs = mem_zalloc(b->ref_count * sizeof(b->refs[0]));
        b->responses = mem_zalloc(b->response_count * sizeof(b->responses[0]));
    }
    for (size_t i = 0; i < b->events.count; i++) {
        /* Where no watcher wants the previous value, the watch actor leaves an index that is out of range. */
        uint64_t previous = number(c, b->previous_of[i]);
        if (c->out == NULL) {
            b->previous_of[i] = previous < b->previous.count ? (uint32_t)previous : WATCH_PREVIOUS_NONE;
        }
    }
    for (size_t i = 0; i < b->ref_count; i++) {
        FIELD(c, b->refs[i]);
        require(c, b->refs[i] < b->events.count);
    }
    for (size_t i = 0; i < b->response_count; i++) {
        struct watch_response *r = &b->responses[i];
        code_response(c, r);
        require(c, r->ref_first <= b->ref_count && r->ref_count <= b->ref_count - r->ref_first);
    }
}

/* ---- messages ---------------------------------------------------------------------------------------- */

#define ANSWER GROUP_ROLES /* form.receiver of a message that goes back to the client */

struct form {
    uint32_t kind;
    enum group_role receiver;
    size_t size, group_at, id_at, deadline_at; /* 0: it has no such field */
    void (*release)(struct msg *m);
    void (*code)(struct codec *c, struct msg *m); /* the other fields; NULL: none */
};

#define GROUPLESS(type, id) sizeof(struct type), 0, offsetof(struct type, id), 0
#define GROUPED(type, id)   sizeof(struct type), offsetof(struct type, group), offsetof(struct type, id), 0
#define TIMED(type)                                                                       \
    sizeof(struct type), offsetof(struct type, group), offsetof(struct type, request_id), \
        offsetof(struct type, deadline_us)

/* The place of a message in this table is its number in the protocol. Append only. */
static const struct form forms[] = {
    {RAFT_PROPOSE, GROUP_RAFT, TIMED(raft_propose), release_propose, code_propose},
    {RAFT_READ, GROUP_RAFT, TIMED(read_request), release_read_request, code_read},
    {APPLY_READ, GROUP_APPLY, TIMED(read_request), release_read_request, code_read},
    {APPLY_READ_ON, GROUP_APPLY, TIMED(read_request), release_read_request, code_read_on},
    {RAFT_STATUS, GROUP_RAFT, GROUPED(node_status, request_id), NULL, NULL},
    {WATCH_CREATE, GROUP_WATCH, GROUPED(watch_create, stream), release_watch_create, code_watch_create},
    {WATCH_CANCEL, GROUP_WATCH, GROUPED(watch_request, stream), NULL, code_watch_request},
    {WATCH_PROGRESS, GROUP_WATCH, GROUPED(watch_request, stream), NULL, code_watch_request},
    {WATCH_STREAM_CLOSED, GROUP_WATCH, GROUPED(watch_request, stream), NULL, code_watch_request},
    {WATCH_ACK, GROUP_WATCH, sizeof(struct watch_ack) + sizeof(struct watch_acked), offsetof(struct watch_ack, group),
     offsetof(struct watch_ack, items) + offsetof(struct watch_acked, stream), 0, NULL, code_watch_ack},
    {APPLY_SNAPSHOT, GROUP_APPLY, GROUPED(snapshot_request, number), NULL, code_snapshot_request},
    {APPLY_SNAPSHOT_CANCEL, GROUP_APPLY, GROUPLESS(snapshot_ack, number), NULL, NULL},
    {SNAPSHOT_ACK, GROUP_SNAPSHOT, GROUPLESS(snapshot_ack, number), NULL, code_snapshot_ack},
    {CLIENT_REPLY, ANSWER, GROUPLESS(client_reply, request_id), release_client_reply, code_reply},
    {CLIENT_READ_IS_LONG, ANSWER, GROUPED(client_barrier, request_id), NULL, NULL},
    {CLIENT_STATUS, ANSWER, GROUPED(node_status, request_id), NULL, code_status},
    {CLIENT_SNAPSHOT, ANSWER, GROUPLESS(client_snapshot, number), release_client_snapshot, code_snapshot},
    {CLIENT_WATCH, ANSWER, sizeof(struct client_watch), offsetof(struct client_watch, group), 0, 0,
     release_client_watch, code_watched},
};

static const struct form *form_of(const struct msg *m)
{
    size_t at = 0;
    while (at + 1 < ARRAY_COUNT(forms) && forms[at].kind != m->kind) {
        at++;
    }
    ASSERT(forms[at].kind == m->kind);
    return &forms[at];
}

static void *field_at(struct msg *m, size_t offset)
{
    return offset != 0 ? (uint8_t *)m + offset : NULL;
}

struct relay_fields relay_fields_of(struct msg *m)
{
    const struct form *form = form_of(m);
    return (struct relay_fields){field_at(m, form->group_at), field_at(m, form->id_at), field_at(m, form->deadline_at)};
}

enum group_role relay_role_of(const struct msg *m)
{
    return form_of(m)->receiver;
}

bool relay_is_last_answer(const struct msg *m)
{
    if (m->kind == CLIENT_REPLY) {
        const struct result *result = ((const struct client_reply *)m)->result;
        return result == NULL || !result->partial;
    }
    if (m->kind == CLIENT_SNAPSHOT) {
        const struct client_snapshot *part = (const struct client_snapshot *)m;
        return part->last || part->error != OK || part->content.size == 0;
    }
    return m->kind != CLIENT_READ_IS_LONG;
}

static void code_message(struct codec *c, struct msg *m)
{
    struct relay_fields fields = relay_fields_of(m);
    if (fields.group != NULL) {
        FIELD(c, *fields.group);
    }
    if (fields.id != NULL) {
        FIELD(c, *fields.id);
    }
    if (fields.deadline_us != NULL) {
        *fields.deadline_us = deadline(c, *fields.deadline_us);
    }
    if (form_of(m)->code != NULL) {
        form_of(m)->code(c, m);
    }
}

void relay_wire_encode(struct msg *m, uint64_t now_us, struct buffer *out)
{
    struct codec c = {.out = out, .now_us = now_us};
    buffer_u8(out, (uint8_t)(form_of(m) - forms));
    code_message(&c, m);
}

struct msg *relay_wire_decode(struct view in, bool answer, uint64_t now_us,
                              size_t (*pair_bytes)(const struct key_value *pair))
{
    struct codec c = {.in = {.data = in.data, .size = in.size}, .now_us = now_us, .pair_bytes = pair_bytes};
    size_t at = reader_u8(&c.in);
    if (at >= ARRAY_COUNT(forms) || (forms[at].receiver == ANSWER) != answer) {
        return NULL;
    }
    struct msg *m = msg_new(forms[at].size, forms[at].kind, forms[at].release);
    code_message(&c, m);
    if (c.in.failed || c.in.size > 0) {
        msg_free_base(&m);
    }
    return m;
}
