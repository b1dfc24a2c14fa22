/* SPDX-License-Identifier: Apache-2.0 */
/*
 * change_feed.h: a watch over all keys, which collects their changes as records. It works only while change_feed_run is
 * called, and begins the watch again after a break.
 *
 * Invariant: the first `whole_bytes` of `records` are all changes up to the revision `through` that the caller has not
 * yet dropped with change_feed_take.
 */
#ifndef HOLDFAST_CLI_CHANGE_FEED_H
#define HOLDFAST_CLI_CHANGE_FEED_H

#include "archive_file.h"
#include "cli/arguments.h"
#include "cli/connection/watch_client.h"

struct change_feed {
    const struct cli_arguments *arguments;
    size_t endpoint; /* index into arguments->endpoints */
    uint64_t cluster_id;
    /*
     * If this function is set, it gets each event, and `records` stays empty. It may get a part of a revision before
     * the watch breaks. An error that it returns ends change_feed_run.
     */
    enum err (*take)(struct change_feed *f, const Mvccpb__Event *event, struct problem *problem);
    struct buffer records;
    size_t whole_bytes;
    int64_t through;
    int64_t compact_revision; /* after ERR_COMPACTED */

    /* private to change_feed.c */
    struct grpc_channel *channel;
    struct watch_client watch;
    enum err error;
    struct problem problem;
};

/*
 * Collects changes until `through` has reached a revision, the records fill a file, or the time has come.
 *
 * revision  one that the cluster has; INT64_MAX: none
 * due_ms    of grpc_channel_clock_ms
 *
 * ERR_COMPACTED: the changes after `through` are lost. ERR_CLOSED: call it again later. ERR_CLUSTER_MISMATCH: the node
 * belongs to another cluster, for example after a restore. ERR_TOO_LARGE: the next revision is too large for a watch,
 * or for a file.
 */
MUST_USE enum err change_feed_run(struct change_feed *f, int64_t revision, uint64_t due_ms, struct problem *problem);
bool change_feed_is_full(const struct change_feed *f);
/* The records up to a revision that is not after `through`. Borrowed until the next call that changes the feed. */
struct view change_feed_records(const struct change_feed *f, int64_t revision);
/* Drops the records up to a revision that is not after `through`. */
void change_feed_take(struct change_feed *f, int64_t revision);
/* Ends the watch and drops all records. The next watch begins after the revision `through`. */
void change_feed_reset(struct change_feed *f, int64_t through);

/* Returns one zero byte. As both `key` and `range_end` of a request, it selects all keys. */
ProtobufCBinaryData all_keys_bound(void);
void record_append_pair(struct buffer *out, const Mvccpb__KeyValue *kv);

#endif
