/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_claims.h: decides from which of a node's tables a key is read, for `holdfastctl sql` and for a salvage. A *table*
 * is the kv.db of one Raft group.
 *
 * During a split or merge two tables have rows of the same keys, and each table is written at its own time. So both may
 * say that they serve a key, or neither. Each table therefore makes *claims* on ranges of keys, and these rules decide:
 *
 *  1. Among the tables that serve the key, the one that got its keys with the newest map wins.
 *  2. If none serves it, a table wins that has all rows of the key while it moves.
 *  3. Among equal claims, the first one wins.
 */
#ifndef HOLDFAST_FILES_KEY_CLAIMS_H
#define HOLDFAST_FILES_KEY_CLAIMS_H

#include "base.h"

enum key_claim_kind {
    KEY_CLAIM_NONE,
    KEY_CLAIM_MOVING, /* the table does not serve the keys, but has all their rows */
    KEY_CLAIM_SERVED,
};

struct key_claim {
    enum key_claim_kind kind;
    struct view from, to; /* borrowed; the keys from `from` to before `to`. An empty `to` means all that follow */
    uint64_t map_version; /* for KEY_CLAIM_SERVED: the partition map that last changed the table's range */
    size_t table;         /* the caller's number for the table */
};

/*
 * Returns the claim that wins the key, or NULL if none has it.
 *
 * end  becomes the key before which this answer holds; it may borrow from a claim. Without a winner it is only lowered,
 *      so the caller sets it first. Empty: the answer holds for all keys that follow
 */
const struct key_claim *key_claims_decide(const struct key_claim *claims, size_t count, struct view key,
                                          struct view *end);

/* Whether the key lies before the end of a range. An empty end lies behind all keys. */
bool key_is_before_end(struct view key, struct view end);

#endif
