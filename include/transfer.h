/* SPDX-License-Identifier: Apache-2.0 */
/*
 * transfer.h: a range of keys goes from one group, the *source*, to another one, the *target*, with its history. A
 * split is a transfer to a new group, and a merge is the transfer of all keys of a group. The rows travel in the log of
 * the target.
 *
 *   phase of the map   source                          target
 *   copying                                            EXPECT   compaction waits
 *                      OFFER   compaction waits
 *                      READ_SCANNED
 *                      READ_ROWS ...                   IMPORT ...
 *                      READ_RECEIPTS ...               IMPORT_RECEIPTS ...
 *   switching          GIVE    refuses the keys
 *                      READ_ROWS ...                   IMPORT ...
 *                      READ_RECEIPTS ...               IMPORT_RECEIPTS ...
 *                                                      ADOPT    serves the keys
 *   cleaning           READ_WINDOW, DROP ...           END
 *   cancelling         END                             READ_WINDOW, DROP ...
 *
 * The leader of group 0 proposes the steps (node/multi/multi_transfer.c). Each step is answered with the state of its
 * group and the number of its newest receipt. It has no effect if it comes twice or late. So a new leader begins the
 * phase from its first step.
 *
 * A *load* is a transfer whose source is a backup (partition.h, `awaited_revision`). It has EXPECT, IMPORT, ADOPT and
 * END, and only the newest row of each key (node/multi/multi_load.c).
 */
#ifndef HOLDFAST_TRANSFER_H
#define HOLDFAST_TRANSFER_H

#include "kv_table.h"

enum transfer_kind {
    /* the second field of COMMAND_TRANSFER */
    TRANSFER_EXPECT,
    TRANSFER_OFFER,
    TRANSFER_IMPORT,
    TRANSFER_GIVE,
    TRANSFER_ADOPT,
    TRANSFER_DROP,
    TRANSFER_END, /* ERR_OVERLOAD: the group has no keys, but other groups may still ask for its decisions */
    /* The body of QUERY_TRANSFER. The answer is the value of one pair. ERR_OVERLOAD: ask again later. */
    TRANSFER_READ_ROWS,   /* the next IMPORT; `more`: kv.db has further rows */
    TRANSFER_READ_WINDOW, /* the next DROP */
    TRANSFER_UNUSED,      /* keeps the numbers that follow */
    /* For src/node/multi/key_sizes.h. Reads rows after the change `after`; those before have `through`
     * bytes. The answer has sample keys, and last the step with both numbers moved on. It has no pair if the group uses
     * at most `id` bytes. */
    TRANSFER_READ_SIZES,
    /* Has no pair, and gets ERR_OVERLOAD until the replica has scanned its kv.db for this
     * question. */
    TRANSFER_READ_SCANNED,
    /* Only if the source has receipts (receipt.h). A query for the next IMPORT_RECEIPTS, and that
     * command. `after` and `through` are numbers of receipts in the source. */
    TRANSFER_READ_RECEIPTS,
    TRANSFER_IMPORT_RECEIPTS,
};

#define TRANSFER_LOAD_ID   1  /* a load is the first transfer of its group */
#define TRANSFER_ROW_BYTES 64 /* roughly the bytes that a row takes in kv.db beside its key and value */

struct transfer_step {
    enum transfer_kind kind;
    uint64_t id;              /* later transfers have greater ones */
    uint64_t map_version;     /* give, adopt: of a map in the phase "switching" */
    int64_t compact_revision; /* offer: of the target; adopt: of the source */
    struct view from, to;     /* expect, offer: the keys, as in partition.h */
    uint64_t after, through;  /* import, drop: the changes that the step covers */
    bool last;                /* import, drop: no further one is needed */
    struct view rows;         /* import: transfer_row_encode each, in the order of their changes */
};

enum transfer_role {
    TRANSFER_OVER,
    TRANSFER_EXPECTS,
    TRANSFER_HAS_ALL, /* the last IMPORT is applied */
    TRANSFER_ADOPTED,
    TRANSFER_OFFERS,
    TRANSFER_GAVE,
    TRANSFER_DROPS,
};

/* The state of a group in its newest transfer. */
struct transfer_state {
    uint64_t id;
    enum transfer_role role;
    struct view from, to;
    uint64_t imported, dropped; /* up to these changes */
    uint64_t rows, bytes;       /* imported */
    int64_t given_revision;     /* of GIVE */
    int64_t compact_revision;   /* of the group, while the transfer lasts */
    int64_t wanted_compaction;  /* the revision of a compaction that waits until the transfer is over */
};

/* Encoding appends, decoding borrows views. ERR_MALFORMED. */
void transfer_step_encode(const struct transfer_step *s, struct buffer *out);
MUST_USE enum err transfer_step_decode(struct view in, struct transfer_step *out);
void transfer_state_encode(const struct transfer_state *s, struct buffer *out);
MUST_USE enum err transfer_state_decode(struct view in, struct transfer_state *out);
void transfer_row_encode(const struct kv_history *row, struct buffer *out);
/* False: there is no further row, or in->failed. */
bool transfer_row_decode(struct reader *in, struct kv_history *out);

#endif
