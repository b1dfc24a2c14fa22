/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_wire.h: the protocol between nodes: encodes and decodes its frames. Pure functions; peer_actor.c and
 * listener_actor.c own the sockets.
 *
 * Each pair of nodes has one TCP connection per direction. Node A dials node B and sends its messages on that
 * connection. B sends its messages on the connection that B dialled. So each connection has one sender of messages, and
 * both nodes notice when only one direction works.
 *
 *   A dials B             A -> B   HELLO         versions that A speaks, A's identity, the node that A wants to reach
 *   B accepts             B -> A   WELCOME       the version chosen, B's identity     (or REFUSED, then close)
 *   then, repeatedly      A -> B   MESSAGE       a Raft message; one write may carry several
 *                         A -> B   HELLO_UPDATE  A's identity has changed: it joined a cluster
 *                         B -> A   VOUCH         the call id of the connection that B has dialled (peer_callers.h)
 *   at any time           either   REFUSED       why this connection ends, as a sentence
 *
 * A frame, little-endian:
 *
 *   0   u32  length      of what follows the checksum: 8 + the body
 *   4   u32  checksum32  of those bytes
 *   8   u8   type        enum peer_frame_type
 *   9   u8   flags       0 in version 1
 *   10  u16  reserved    0 in version 1
 *   12  u32  group       which Raft group it belongs to; 0 for handshake frames
 *   16       body
 *
 * Invariants
 *  1. Every version can read the first frame of either side. The frame's header and the fields of HELLO, WELCOME and
 *     REFUSED never change. Later versions append fields, and readers ignore what follows the fields that they know.
 *  2. A decoder holds at most one frame of its size limit and one read. Its memory grows with the bytes that arrive,
 *     not with the length that a header announces.
 *  3. A decoder that has found an error repeats it: after a broken frame nothing on the connection can be trusted.
 *  4. Names and sentences that this file returns contain no control characters and fit their arrays.
 */
#ifndef HOLDFAST_NET_PEER_WIRE_H
#define HOLDFAST_NET_PEER_WIRE_H

#include "base.h"
#include "peer_hello.h"
#include "rival.h"

#define PEER_WIRE_MAGIC  UINT32_C(0x52504648) /* "HFPR" */
#define PEER_VERSION_MIN 1
#define PEER_VERSION_MAX 1

#define PEER_FRAME_HEADER_BYTES 16
/* Bytes of the header that `length` and the checksum cover. */
#define PEER_FRAME_COVERED_BYTES 8
/* Room for one append_entries: its data bytes, one further entry of the largest request size, and the encoding. */
#define PEER_FRAME_BYTES_MAX ((size_t)8 << 20)
/* Limit for the first frame, before the other side is known. */
#define PEER_HELLO_FRAME_BYTES_MAX ((size_t)2048)
#define PEER_READ_BYTES            ((size_t)256 << 10)
#define PEER_SENTENCE_MAX          399

enum peer_frame_type {
    PEER_FRAME_HELLO = 1,
    PEER_FRAME_WELCOME = 2,
    PEER_FRAME_REFUSED = 3,
    PEER_FRAME_MESSAGE = 4,
    PEER_FRAME_HELLO_UPDATE = 5,
    PEER_FRAME_VOUCH = 6,
};

struct peer_frame {
    enum peer_frame_type type;
    uint32_t group;
    struct view body; /* borrowed from the decoder until its next call */
};

/* The body of HELLO, WELCOME (where both versions are the chosen one) and HELLO_UPDATE. */
struct peer_greeting {
    uint16_t version_min, version_max;
    struct peer_hello hello;
    char target[MEMBER_NAME_MAX + 1]; /* the node that the sender wants to reach; "": any */
};

/* The body of REFUSED. */
struct peer_refusal {
    enum err error;
    char sentence[PEER_SENTENCE_MAX + 1];
    uint64_t given_id;  /* the refused node is a member under this id, and must take it; 0: no */
    bool is_clone;      /* the refused process does not answer at the address of the member of its name */
    bool is_empty;      /* the refusing node has another cluster id, but no data */
    struct rival rival; /* the refusing node belongs to this other cluster of the same name */
};

/* ---- writing ----------------------------------------------------------------------------------- */

/* Begin a frame at the end of `out`. Append the body, then call peer_frame_end. Returns where the frame begins. */
size_t peer_frame_begin(struct buffer *out, enum peer_frame_type type, uint32_t group);
/* Fill in length and checksum. ERR_TOO_LARGE: the frame exceeds PEER_FRAME_BYTES_MAX and was removed from `out`. */
MUST_USE enum err peer_frame_end(struct buffer *out, size_t begin);

/* Append a whole frame. type: HELLO, WELCOME or HELLO_UPDATE. */
void peer_greeting_encode(enum peer_frame_type type, const struct peer_greeting *greeting, struct buffer *out);
void peer_refusal_encode(const struct peer_refusal *refusal, struct buffer *out);
void peer_vouch_encode(uint64_t call_id, struct buffer *out);

/* ---- reading bodies ---------------------------------------------------------------------------- */

/* ERR_PROTOCOL: the magic number is wrong, so another program dialled this port. ERR_TRUNCATED. ERR_MALFORMED: a name
 * is empty, too long or has control characters, an id is 0, or the lowest version is above the highest. */
MUST_USE enum err peer_greeting_decode(struct view body, struct peer_greeting *out);
/* Unknown codes become ERR_PROTOCOL, and control characters of the sentence become '?'. ERR_TRUNCATED. */
MUST_USE enum err peer_refusal_decode(struct view body, struct peer_refusal *out);
/* ERR_TRUNCATED. */
MUST_USE enum err peer_vouch_decode(struct view body, uint64_t *call_id);

/* ---- the incremental decoder ------------------------------------------------------------------- */

struct peer_decoder {
    struct buffer in;
    size_t start;           /* bytes of `in` that were already returned */
    size_t frame_bytes_max; /* with the header */
    enum err failed;
};

/* `d` is zero or was freed. frame_bytes_max: with the header, at most PEER_FRAME_BYTES_MAX. */
void peer_decoder_init(struct peer_decoder *d, size_t frame_bytes_max);
void peer_decoder_free(struct peer_decoder *d);
/* Frees the buffer if it holds no part of a frame. */
void peer_decoder_shrink(struct peer_decoder *d);

/* Memory for up to `size` bytes from the socket. peer_decoder_fed then says how many arrived (0 .. size). */
uint8_t *peer_decoder_room(struct peer_decoder *d, size_t size);
void peer_decoder_fed(struct peer_decoder *d, size_t room_size, size_t came);
/* Feed bytes from memory. */
void peer_decoder_feed(struct peer_decoder *d, struct view bytes);

/*
 * Return the next whole frame.
 *
 *   have  out: false when more bytes are needed
 *   out   filled if *have
 *
 * ERR_TOO_LARGE, ERR_MALFORMED (length, flags or reserved), ERR_CHECKSUM, ERR_PROTOCOL (unknown type). Every later call
 * returns the same error.
 */
MUST_USE enum err peer_decoder_next(struct peer_decoder *d, struct peer_frame *out, bool *have);

/* The bytes after the last frame returned; borrowed until the next call. */
struct view peer_decoder_remainder(const struct peer_decoder *d);

#endif
