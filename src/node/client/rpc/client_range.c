/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_range.c: Range and RangeStream.
 *
 * Most answers to Range are small and are sent at once. A large one comes from apply in parts (call_query_in_parts).
 * The first part has the size of the whole message, which gRPC sends first. Each further part is requested when most of
 * the previous one has been sent. So the node holds at most two parts of an answer, however large it is and however
 * slowly its client reads.
 *
 * RangeStream sends each part as a message, and `count` and `more` with the last one.
 */
#include "client_methods.h"

#include "api/rpc/rpc_kv.h"

#define ANSWER_BYTES_MAX ((uint64_t)INT32_MAX) /* etcd's own limit for what it sends */
/* The first message of RangeStream has only this many pairs, so that the client gets it soon. */
#define STREAM_PAIRS_FIRST 10
/* The size of a part of a RangeStream in the background. It is small because other calls wait while a part is encoded
 * and sent. */
#define BACKGROUND_PART_BYTES UINT64_C(65536)

/* ---- Range ---------------------------------------------------------------------------------------- */

/* Facts about the whole answer. The first part brings them, and they are written at the end of the message. */
struct totals {
    bool more;
    int64_t count;
};

static void write_piece(struct client_actor *a, struct client_call *call, const struct range_piece *piece)
{
    size_t size = rpc_range_piece_size(piece);
    if (size > 0) {
        rpc_range_piece_write(piece, call_reserve(a, call, size));
        call_commit(a, call);
    }
}

static void parts_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    const struct totals *totals = call->state;
    struct range_piece piece = {.pairs = result};
    if (result->partial) {
        write_piece(a, call, &piece);
        call_want_next_part(a, call);
        return;
    }
    piece.more = totals->more;
    piece.count = totals->count;
    write_piece(a, call, &piece);
    call_finish(a, call);
}

static const struct call_ops range_parts_ops = {
    .reply = parts_reply, .drained = call_next_part, .closed = call_free_state};

static void answer_in_parts(struct client_actor *a, struct client_call *call, const struct result *first)
{
    struct response_header header = call_header(a, first->revision);
    const struct range_piece frame = {.header = &header, .more = first->more, .count = first->count};
    const struct range_piece piece = {.header = &header, .pairs = first};
    uint64_t size = rpc_range_piece_size(&frame) + first->whole_bytes;
    if (size > ANSWER_BYTES_MAX) {
        call_fail(a, call, rpc_error_large_answer);
        return;
    }
    struct totals *totals = mem_alloc(sizeof(*totals));
    *totals = (struct totals){.more = first->more, .count = first->count};
    call->state = totals;
    call->ops = &range_parts_ops;
    call_begin_message(a, call, size);
    write_piece(a, call, &piece);
    call_want_next_part(a, call);
}

static void range_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct query query;
    const struct kv_parts parts = {
        .bytes_max = CALL_PART_BYTES, .first_pairs_max = UINT64_MAX, .pair_bytes = rpc_range_pair_size};
    enum err error = rpc_range_decode(message, &query);
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call_query_in_parts(a, call, &query, &parts);
}

static void range_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    if (result->partial) {
        answer_in_parts(a, call, result);
        return;
    }
    struct response_header header = call_header(a, result->revision);
    uint8_t *room = call_reserve_or_fail(a, call, rpc_range_size(&header, result));
    if (room != NULL) {
        rpc_range_write(&header, result, room);
        call_commit(a, call);
        call_finish(a, call);
    }
}

const struct call_ops client_range_ops = {.message = range_message, .reply = range_reply};

/* ---- RangeStream ------------------------------------------------------------------------------------ */

static void stream_message(struct client_actor *a, struct client_call *call, struct view message)
{
    struct query query;
    const struct kv_parts parts = {
        .bytes_max = MIN(a->config.request_bytes_max, call->background ? BACKGROUND_PART_BYTES : UINT64_MAX),
        .first_pairs_max = STREAM_PAIRS_FIRST,
        .background = call->background};
    enum err error = rpc_range_decode(message, &query);
    if (error != OK) {
        call_fail_with(a, call, error);
    } else if (query.sort_order == SORT_DESCEND || (query.sort_order == SORT_ASCEND && query.sort_target != SORT_KEY)) {
        /* etcd accepts a sort_target without a sort_order, which sorts as in Range. */
        call_fail(a, call, rpc_error_stream_order);
    } else if (query_has_filter(&query)) {
        call_fail(a, call, rpc_error_stream_filter);
    } else {
        call_query_in_parts(a, call, &query, &parts);
    }
}

static void stream_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct response_header header = call_header(a, result->revision);
    struct range_piece piece = {.pairs = result};
    if (!result->partial) {
        piece.header = &header;
        piece.more = result->more;
        piece.count = result->count;
    }
    uint8_t *room = call_reserve_or_fail(a, call, rpc_range_stream_size(&piece));
    if (room == NULL) {
        return;
    }
    rpc_range_stream_write(&piece, room);
    call_commit(a, call);
    if (result->partial) {
        call_want_next_part(a, call);
    } else {
        call_finish(a, call);
    }
}

const struct call_ops client_range_stream_ops = {
    .message = stream_message, .reply = stream_reply, .drained = call_next_part};
