/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watch_client.h: one watch, which may continue over several connections. Its user gets every event exactly once and in
 * order, even if several endpoints serve them. The user owns the channel, and calls watch_client_start for each new
 * one.
 *
 * Invariants
 *  1. `next_revision` is the lowest revision whose events may not all have been delivered. After a break the new watch
 *     starts there.
 *  2. Without `fragments`, all events of one revision are in one response, so the user gets all of them or none. With
 *     `fragments`, the user must drop the events from next_revision on after a break, because they come again.
 *  3. A watch "from now on" has no revision before the server has created it. After a break before that, it starts from
 *     the new present.
 */
#ifndef HOLDFAST_CLI_WATCH_CLIENT_H
#define HOLDFAST_CLI_WATCH_CLIENT_H

#include "cli/connection/grpc_channel.h"
#include "cli/connection/message.h"

enum watch_end_kind {
    WATCH_END_BROKEN,        /* the connection broke, or the server reset the stream */
    WATCH_END_STATUS,        /* the server has ended the call with `status` and `text` */
    WATCH_END_UNREADABLE,    /* a response cannot be read */
    WATCH_END_BAD_EVENT,     /* an event has no key, or is out of order; `text` says which */
    WATCH_END_OTHER_CLUSTER, /* see `cluster_id` */
    WATCH_END_COMPACTED,     /* the history begins only at `compact_revision` */
    WATCH_END_CANCELED,      /* by the server; `text` is its reason, not escaped and perhaps empty */
};

struct watch_end {
    enum watch_end_kind kind;
    int status;
    const char *text;
    int64_t compact_revision;
};

/* These functions run from the work of the channel. They may call watch_client_cancel. */
struct watch_client_user {
    /* The server has created the watch, at this revision. Called again after each start. May be NULL. */
    void (*created)(void *context, int64_t revision);
    /* One or more events. next_revision and in_fragments already count them. header_revision: from the response. */
    void (*events)(void *context, Mvccpb__Event *const *events, size_t count, int64_t header_revision);
    /* All events up to this revision have been delivered. May be NULL. */
    void (*progress)(void *context, int64_t revision);
    /* No function is called after this one, until the next start. */
    void (*ended)(void *context, const struct watch_end *end);
};

struct watch_client {
    /* The user sets these. The other fields start as zero. */
    const struct watch_client_user *user;
    void *context;
    struct credentials *credentials;                              /* those of its channels */
    struct view key, range_end;                                   /* borrowed */
    int64_t next_revision;                                        /* 0: from now on */
    bool previous, progress_notify, no_put, no_delete, fragments; /* as in etcd's WatchCreateRequest */
    bool needs_leader;                                            /* a node without a leader ends the watch */
    bool refuses_repeats; /* an event that was delivered before ends the watch; otherwise it is dropped */
    uint64_t cluster_id;  /* not 0: a response of another cluster ends the watch */

    bool created;      /* since the last start */
    bool in_fragments; /* more events of the last revision may follow */

    /* private to watch_client.c */
    struct grpc_channel *channel;
    struct grpc_call *call;
    bool has_new_token; /* the watch was started again, because its token had expired */
};

/* Ask for the events from next_revision on. The watch must not be running. */
void watch_client_start(struct watch_client *w, struct grpc_channel *channel);
/* Ask the server of a running watch to call `progress`. It ignores that while it has events to send. */
void watch_client_ask_for_progress(struct watch_client *w);
/* Stop the watch if it is running. No function is called afterwards. */
void watch_client_cancel(struct watch_client *w);

#endif
