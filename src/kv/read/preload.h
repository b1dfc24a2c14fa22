/* SPDX-License-Identifier: Apache-2.0 */
/*
 * preload.h: brings the values of a large range into the cache, in the order in which kv.db has them
 * (docs/decisions/0008).
 *
 * In key order each value costs a search and the read of a page. So a round first walks the keys, gives each a node
 * without a value, and notes its change. Then it reads these rows of `history` in ascending order.
 *
 * It works in slices, uses only spare room of the cache, and changes no answer. A key may change or leave between two
 * slices. So a value goes only to a node that still has the row's change, and a missing row is no error.
 * The first value that needs the disk ends the work, because the range itself reads many of those at once.
 */
#ifndef HOLDFAST_KV_PRELOAD_H
#define HOLDFAST_KV_PRELOAD_H

#include "scan.h"

#ifndef HOLDFAST_SMALL_BOUNDS
#define PRELOAD_ROUND_ROWS 16384 /* one slice sorts them, in about a millisecond */
#else                            /* the simulator: several rounds */
#define PRELOAD_ROUND_ROWS 3
#endif

struct preload {
    struct scan keys;
    uint64_t keys_left;
    size_t value_size; /* a guess for each value */
    uint64_t *changes; /* of this round; sorted once keys.done is set */
    size_t count, capacity, loaded;
    bool done;
};

/* Begins where the scan `from` has stopped, for at most keys_max > 0 live keys. The scan's range stays borrowed. */
void preload_begin(struct preload *p, const struct scan *from, uint64_t keys_max, size_t value_size);
/* Reads at most *budget rows and subtracts them from it. An error is the disk's. */
MUST_USE enum err preload_slice(struct preload *p, struct kv *kv, uint64_t *budget);
/* Also for a zeroed struct, and leaves one. */
void preload_free(struct preload *p);

#endif
