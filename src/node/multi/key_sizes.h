/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_sizes.h: how the bytes of a group, with history, are spread over its keys. A replica reads its rows in short
 * steps (TRANSFER_READ_SIZES), and answers with a sample of some hundred keys. Each stands for an equal share of the
 * bytes.
 */
#ifndef HOLDFAST_MULTI_KEY_SIZES_H
#define HOLDFAST_MULTI_KEY_SIZES_H

#include "command.h"
#include "txn_body.h"

/* Zero-initialised: nothing was read yet. */
struct key_sizes {
    uint64_t after, bytes; /* the number of the last change read so far, and the size of all rows read */
    /* Each sample is a pair with a key, whose `version` holds the number of bytes that it stands for. NULL: there are
     * no samples. */
    struct result *samples;
};

/* The next question to the group that has this key. It points into `body`. A group that uses at most used_bytes_min
 * answers as if it had no rows. */
struct query key_sizes_question(const struct key_sizes *s, struct view key, uint64_t used_bytes_min,
                                struct buffer *body);
/* Takes the answer. True: there are further rows. */
bool key_sizes_take(struct key_sizes *s, const struct result *answer);
/* The bytes of the keys [from, to), as in partition.h. */
uint64_t key_sizes_between(const struct key_sizes *s, struct view from, struct view to);
/*
 * Returns a bound at which to split the partition, borrowed. A key may be a secret, and its bound outlives it. So this
 * is the shortest separator of two samples that leaves a quarter of the bytes on both sides, and of these the one
 * nearest to the middle. That also keeps the keys of a directory together.
 *
 * Without such a separator it is the most even one. The result is empty if none leaves an eighth of the bytes on both
 * sides, because one key has nearly all of them.
 */
struct view key_sizes_middle(struct key_sizes *s);
void key_sizes_free(struct key_sizes *s);

#endif
