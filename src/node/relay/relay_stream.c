/* SPDX-License-Identifier: Apache-2.0 */
/* relay_stream.c: see relay_stream.h. A record is its size as u64, then its bytes. */
#include "relay_stream.h"

#include <endian.h>
#include <string.h>

/* Drops the first *at bytes, which are used up. It moves the rest to the front only when that is the smaller half, so
 * that a long backlog is not copied for each part. */
static void drop_used(struct buffer *b, size_t *at)
{
    if (*at == b->size && b->capacity > RELAY_PART_BYTES) {
        buffer_free(b);
        *at = 0;
    } else if (*at > b->size / 2) {
        buffer_consume(b, *at);
        *at = 0;
    }
}

size_t relay_stream_begin_record(struct relay_stream *s)
{
    ASSERT(!s->over);
    buffer_u64(&s->out, 0);
    return s->out.size;
}

void relay_stream_end_record(struct relay_stream *s, size_t start)
{
    uint64_t size = htole64(s->out.size - start);
    ASSERT(start >= s->out_at + sizeof(size) && start <= s->out.size);
    memcpy(s->out.data + start - sizeof(size), &size, sizeof(size));
}

size_t relay_stream_backlog(const struct relay_stream *s)
{
    return s->out.size - s->out_at;
}

bool relay_stream_next_part(struct relay_stream *s, struct raft_message *out)
{
    size_t size = s->sent - s->confirmed < RELAY_WINDOW_BYTES ? relay_stream_backlog(s) : 0;
    size = MIN(size, RELAY_PART_BYTES);
    if (size == 0 && !s->speak) {
        return false;
    }
    *out = (struct raft_message){.type = RAFT_RELAY,
                                 .to = s->member,
                                 .session_id = s->id,
                                 .offset = s->sent,
                                 .total_bytes = s->received,
                                 .from_server = s->serves,
                                 .server_leaves = s->leaving,
                                 .done = s->over};
    if (size > 0) {
        out->chunk = bytes_copy(view_of(s->out.data + s->out_at, size));
        s->out_at += size;
        s->sent += size;
        drop_used(&s->out, &s->out_at);
    }
    s->received_told = s->received;
    s->speak = false;
    return true;
}

void relay_stream_take_part(struct relay_stream *s, const struct raft_message *part)
{
    if (s->over || part->done || part->offset > s->received || part->total_bytes > s->sent) {
        relay_stream_end(s);
        s->speak = !part->done;
        return;
    }
    if (part->offset < s->received) {
        return; /* it has arrived before */
    }
    s->silent_ticks = 0;
    s->leaving = s->leaving || part->server_leaves;
    s->confirmed = MAX(part->total_bytes, s->confirmed);
    if (part->chunk.size > 0) {
        buffer_append(&s->in, part->chunk.data, part->chunk.size);
        s->received += part->chunk.size;
    }
    /* The server answers each empty part, so both sides know that the other one is alive. */
    s->speak =
        s->speak || s->received - s->received_told >= RELAY_WINDOW_BYTES / 4 || (s->serves && part->chunk.size == 0);
}

bool relay_stream_read(struct relay_stream *s, struct view *record)
{
    drop_used(&s->in, &s->in_at);
    if (s->in.size == s->in_at) {
        return false;
    }
    struct reader in = {.data = s->in.data + s->in_at, .size = s->in.size - s->in_at};
    uint64_t size = reader_u64(&in);
    if (in.failed || size > in.size) {
        return false;
    }
    *record = view_of(in.data, (size_t)size);
    s->in_at += sizeof(size) + (size_t)size;
    return true;
}

void relay_stream_end(struct relay_stream *s)
{
    s->speak = s->speak || !s->over;
    s->over = true;
    buffer_free(&s->out);
    buffer_free(&s->in);
    s->out_at = s->in_at = 0;
}
