/* SPDX-License-Identifier: Apache-2.0 */
/*
 * watched.h: the keys of the watchers on one stream, so that a watcher ends when its user may no longer read them.
 *
 * The watch actor chooses the ids, and answers requests to create a watcher in their order. So a range waits in a queue
 * until its answer has come.
 */
#ifndef HOLDFAST_AUTH_WATCHED_H
#define HOLDFAST_AUTH_WATCHED_H

#include "watch.h"

struct watched_range {
    int64_t id;
    struct bytes key, range_end;
    enum err refusal; /* not OK: the watcher is about to end for this reason */
};

/* Zero-initialised is empty. */
struct watched {
    struct watched_range *asked;
    size_t asked_first, asked_count, asked_capacity;
    struct watched_range *open; /* ordered by id */
    size_t open_count, open_capacity;
};

/* A request to create a watcher is sent. The keys are copied. */
void watched_ask(struct watched *w, struct view key, struct view range_end, enum err refusal);
/* Call it with every response. Returns the refusal of its watcher. */
enum err watched_take(struct watched *w, const struct watch_response *response);
/* NULL: no such watcher is open. Borrowed until the next response. */
struct watched_range *watched_find(const struct watched *w, int64_t id);
void watched_free(struct watched *w);

#endif
