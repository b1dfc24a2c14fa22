/* SPDX-License-Identifier: Apache-2.0 */
/* backup_sink.h: receives the contents of a store, to convert them between the files of holdfast, etcd and kine. */
#ifndef HOLDFAST_BACKUP_SINK_H
#define HOLDFAST_BACKUP_SINK_H

#include "command.h"

struct backup_change {
    struct key_value pair; /* a deletion has only key and mod_revision. Version 0 in a put: the store has no versions */
    int64_t sub;           /* the order within the revision */
    bool deleted;
};

/* The receiver puts it into a struct of its own. All bytes are borrowed for the call. An error ends the reading. */
struct backup_sink {
    enum err (*change)(struct backup_sink *sink, const struct backup_change *change); /* the oldest comes first */
    enum err (*lease)(struct backup_sink *sink, int64_t id, int64_t ttl_s);
    enum err (*row)(struct backup_sink *sink, struct view name, struct view value); /* of users and roles (auth.h) */
    /* For the operator. Only the reader of etcd's files calls it. */
    void (*warn)(struct backup_sink *sink, const char *text);

    /* The reader sets these. The store's revision is the greatest of revision, compact_revision and 1. */
    int64_t revision, compact_revision;
    uint64_t members; /* of etcd's cluster */
};

#endif
