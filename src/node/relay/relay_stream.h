/* SPDX-License-Identifier: Apache-2.0 */
/*
 * relay_stream.h: one side of a session between two relays: records of any size, in order and at most once. They travel
 * in *parts*, messages of type RAFT_RELAY. Parts are lost only when a connection breaks, so they are not repeated. A
 * gap ends the session. No I/O.
 */
#ifndef HOLDFAST_RELAY_STREAM_H
#define HOLDFAST_RELAY_STREAM_H

#include "raft.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define RELAY_PART_BYTES ((size_t)128 << 10)
#else
#define RELAY_PART_BYTES ((size_t)200)
#endif
/* Limits the bytes that the other side has not confirmed. So a large answer does not delay the heartbeats behind it. */
#define RELAY_WINDOW_BYTES (8 * RELAY_PART_BYTES)

struct relay_stream {
    uint64_t id;     /* of the session; each new session of a member has a greater id */
    uint64_t member; /* on the other side */
    uint32_t group;
    bool serves;  /* this side is the server */
    bool leaving; /* the server is about to stop */
    bool over;
    bool speak; /* send a part at the next chance, even if no bytes wait */
    /* Ticks of the relay since the last part arrived. Unlike the clock, they stand still while this node is paused and
     * the other side's parts wait in the socket. */
    uint64_t silent_ticks;
    struct buffer out, in;
    size_t out_at, in_at; /* bytes of the buffers that are used up */
    uint64_t sent, confirmed, received, received_told;
};

/* The caller appends the bytes of a record to `out` between these two calls, and gives the result of the first to the
 * second. The session must not be over. */
size_t relay_stream_begin_record(struct relay_stream *s);
void relay_stream_end_record(struct relay_stream *s, size_t start);
size_t relay_stream_backlog(const struct relay_stream *s);
/* The next part to send, without `from`; the caller owns it. False: there is none. */
bool relay_stream_next_part(struct relay_stream *s, struct raft_message *out);
void relay_stream_take_part(struct relay_stream *s, const struct raft_message *part);
/* The next complete record, borrowed until the next call. False: there is none. */
bool relay_stream_read(struct relay_stream *s, struct view *record);
/* Ends the session and frees the buffers. The next part tells the other side. */
void relay_stream_end(struct relay_stream *s);

#endif
