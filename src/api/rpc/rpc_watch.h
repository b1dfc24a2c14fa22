/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_watch.h: etcd's Watch service: decodes requests and encodes responses. Pure functions.
 *
 * The encoding of an event is the same for every watcher. So it is written once, and its bytes are copied into each
 * response.
 */
#ifndef HOLDFAST_API_RPC_WATCH_H
#define HOLDFAST_API_RPC_WATCH_H

#include "base.h"
#include "rpc_kv.h"
#include "watch.h"

enum watch_call_kind {
    WATCH_CALL_NONE, /* the oneof is empty: ignore the request */
    WATCH_CALL_CREATE,
    WATCH_CALL_CANCEL,
    WATCH_CALL_PROGRESS,
};

struct watch_call {
    enum watch_call_kind kind;
    struct view key, range_end; /* create; an empty key has been replaced by a zero byte */
    int64_t start_revision;
    int64_t watch_id; /* create: 0 lets the server choose; cancel */
    struct watch_options options;
};

/* Views in *out point into `in` or at static bytes. ERR_MALFORMED: *out is unchanged. */
MUST_USE enum err rpc_watch_decode(struct view in, struct watch_call *out);

/* One event of a response, with tag and size. previous: NULL without prev_kv. */
size_t rpc_watch_event_size(const struct key_value *pair, bool deleted, const struct key_value *previous);
uint8_t *rpc_watch_event_put(uint8_t *out, const struct key_value *pair, bool deleted,
                             const struct key_value *previous);

/* The fields of a response before its events. */
struct watch_answer {
    struct response_header header; /* revision 0: unset, when a compaction cancelled the watch */
    int64_t watch_id;
    int64_t compact_revision;
    const char *cancel_reason; /* NULL: none */
    bool created, canceled, fragment;
};
size_t rpc_watch_answer_size(const struct watch_answer *answer);
uint8_t *rpc_watch_answer_put(uint8_t *out, const struct watch_answer *answer);

#endif
