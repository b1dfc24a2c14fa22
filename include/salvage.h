/* SPDX-License-Identifier: Apache-2.0 */
/*
 * salvage.h: a backup from the files of one node, after a majority was lost for good, or when the only copy is
 * damaged. It works offline: the caller has locked the data directory. It changes nothing that the node's next start
 * would use.
 *
 * Each group contributes its table and the rest of its log. A folder group-N may come from another node, and the log
 * then counts only if it continues that table. The replicas have stopped at different moments, so each table says which
 * keys it has, and not the map. If a group lacks its part of a transaction, the groups concerned go back to the cut
 * (recovery.h).
 */
#ifndef HOLDFAST_SALVAGE_H
#define HOLDFAST_SALVAGE_H

#include "kv_snapshot.h"
#include "partition.h"

/* The keys [from, to), as in partition.h, and the table that has them. */
struct salvage_range {
    struct bytes from, to;
    uint32_t group;
    bool missing; /* no table here has them; the map gives them to `group` */
    uint64_t generation;
    int64_t revision; /* the keys are saved as of this one */
    bool goes_back;   /* that is the cut, and the group has later changes */
    bool lacks_tail;  /* the group's log has, or may have, entries that cannot be applied to the table */
};

struct salvage {
    const char *data_dir; /* borrowed */
    uint64_t generation;  /* of group 0 */
    int64_t revision;     /* the newest one of all tables */
    size_t count, capacity;
    struct salvage_range *ranges; /* all keys, in order */
    int64_t cut;                  /* 0: no range goes back */
    bool may_be_torn;             /* a table has no ledger, because it is from holdfast 0.5 or is corrupt */
    struct salvage_tables *tables;

    /* What salvage_copy has left out, because it is damaged. */
    size_t gap_count, gap_capacity;
    /* In a gap, `from` is the last key that is saved or the start of a range, and `to` is the next such key or the
     * end. */
    struct salvage_range *gaps;
    bool lacks_users;   /* all users and roles are left out */
    bool lacks_leases;  /* some leases are left out */
    uint64_t key_count; /* the keys that were saved */
};

/* Finds the table for each key. Call salvage_free also after an error, which `problem` explains. ERR_NOT_FOUND: the
 * directory has no table. ERR_CLUSTER_MISMATCH: a table is from another cluster. ERR_COMPACTED: a group would
 * have to go back further than its history. ERR_CORRUPT, ERR_NEWER_FORMAT, ERR_IO. */
MUST_USE enum err salvage_look(const char *data_dir, struct salvage *out, struct problem *problem);
/* Makes the backup in snapshot slot 0 of group 0, without the missing ranges. The caller closes *out and removes the
 * slot, also after an error. Errors are those of kv_snapshot_begin. */
MUST_USE enum err salvage_copy(struct salvage *s, struct kv_merged **out, struct problem *problem);
void salvage_free(struct salvage *s);

#endif
