/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_stream.h: one watch that continues over several connections. Its user calls watch_stream_up and
 * watch_stream_down from the functions `up` and `down` of a cli_loop, and gets every event exactly once and in order, even
 * if several endpoints serve them.
 *
 * Invariants
 *  1. `next_revision` is the lowest revision whose events may not have been delivered yet. After a break the new watch
 *     starts there. All events of one revision are in one response, because the watch does not ask for fragments. So the
 *     user gets all events of a revision or none.
 *  2. Events below next_revision are dropped (a server must not send them, but a repeated event would be an error).
 *  3. A watch "from now on" has no revision before its first `created` response. After a break before that it starts
 *     from the new present.
 */
#ifndef HOLDFAST_CLI_WATCH_STREAM_H
#define HOLDFAST_CLI_WATCH_STREAM_H

#include "cli/connection/loop.h"
#include "cli/connection/message.h"

struct watch_stream;

struct watch_stream_user {
    /* The server has created the watch, at this revision. Called again after each break. */
    void (*created)(void *context, int64_t revision);
    /* One or more events. next_revision is already past them. header_revision: from the response. */
    void (*events)(void *context, Mvccpb__Event *const *events, size_t count, int64_t header_revision);
    /* All events up to this revision have been delivered. May be NULL. */
    void (*progress)(void *context, int64_t revision);
    /* The watch has ended, after an error message: compacted, cancelled or refused by the server. */
    void (*ended)(void *context, enum cli_exit code);
};

struct watch_stream {
    struct cli_loop *loop;
    const struct watch_stream_user *user;
    void *context;
    struct view key, range_end; /* borrowed */
    bool previous, progress_notify, no_put, no_delete;
    int64_t next_revision; /* 0: from now on */
    bool has_new_token;    /* the last message has refused the token */
    struct grpc_call *call;
};

void watch_stream_up(struct watch_stream *w);
void watch_stream_down(struct watch_stream *w);
/* Stop the watch. No function is called afterwards. */
void watch_stream_cancel(struct watch_stream *w);

#endif
