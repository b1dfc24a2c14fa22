/* SPDX-License-Identifier: Apache-2.0 */
/*
 * partition.h: the map of a partitioned cluster: which Raft group serves which keys.
 *
 * A partition is a range of keys [from, to), and one Raft group serves it. The partitions of a map are in the order of
 * their keys, and every key is in exactly one of them. Group 0 always exists, and keeps the map, so it serves the keys
 * of at most one partition beside its other work. It may also have no partition.
 *
 * The map is data in the log of group 0. Each change makes a new version of it. A node never takes a version that is
 * older than the one it has.
 *
 * A map with count 0 has no partitions: the cluster is not partitioned, and group 0 serves all keys.
 */
#ifndef HOLDFAST_PARTITION_H
#define HOLDFAST_PARTITION_H

#include "base.h"
#include "membership.h"

/* Raft groups are numbered. Group 0 always exists, and also has the duties that concern the whole node: the first
 * start, the members, the connections to other nodes. */
#define GROUP_DEFAULT 0

#define PARTITIONS_MAX       512
#define PARTITION_NAME_MAX   MEMBER_NAME_MAX
#define PARTITION_BOUND_MAX  1024 /* bytes of a bound; the keys themselves may be longer */
#define PARTITION_NODES_MAX  16   /* the most entries in `nodes`, and in `founders` */
#define PARTITION_MAP_FORMAT 3    /* the newest; a map is written in the oldest format that can hold it */

enum partition_origin { PARTITION_BEGAN_SO, PARTITION_BEGAN_EMPTY, PARTITION_BEGAN_OTHERWISE };

struct partition {
    char name[PARTITION_NAME_MAX + 1]; /* letters, digits, '.', '_' and '-'; each name once in a map */
    struct bytes from;                 /* the first key; empty: from the beginning of the keys */
    struct bytes to;                   /* the first key after it; empty: to the end of the keys */
    uint32_t group;                    /* never used again for another partition */
    uint32_t voters;                   /* how many members should vote in the group; 0: as many as in group 0 */
    /* The cluster chooses `nodes`, as many as `voters` says (balance.h). For operators this is `replicas`. */
    bool automatic;
    /* The names of the members that should serve the partition; none: any member. */
    size_t node_count;
    char nodes[PARTITION_NODES_MAX][MEMBER_NAME_MAX + 1];
    /*
     * The ids of the members that vote in the group when it begins. All nodes read them here, so that no two of them
     * begin the group with different voters. Later the group's own log says who votes. Empty for group 0.
     */
    size_t founder_count;
    uint64_t founders[PARTITION_NODES_MAX];
    /* The feature level with which they begin it. 0: FEATURE_LEVEL_PARTITIONS, as holdfast 0.5 would. */
    uint8_t first_level;
    /* The keys with which the group began. A founder may start late, and must begin with the same state as the
     * others. */
    enum partition_origin origin;
    struct bytes first_from, first_to; /* only with PARTITION_BEGAN_OTHERWISE */
    /* Not 0: the group began empty, and serves no keys until they are loaded from a backup as of this revision. */
    int64_t awaited_revision;
    /* Not 0: that load takes about so many bytes on each replica, which decides their nodes (balance.h). */
    uint64_t awaited_bytes;
    /* The partition was restored on one node. It rejects writes until it is replicated (balance_restored). */
    bool awaits_replica;
    /* With awaited_revision: the lost group that this one replaces, until the recovery has fixed that revision. */
    uint32_t replaced_group;
};

/* The phases of a split or merge, in their order (transfer.h). */
enum transfer_phase {
    TRANSFER_NONE,
    TRANSFER_COPYING,    /* the source serves the keys, and the target receives their history */
    TRANSFER_SWITCHING,  /* requests for the keys wait; there is no way back */
    TRANSFER_CLEANING,   /* the map has the new bounds, and the source removes its rows */
    TRANSFER_CANCELLING, /* instead of switching: the target removes its rows */
};

/* The keys [from, to) go from one group to another. A map has one transfer at most. */
struct partition_transfer {
    enum transfer_phase phase;
    uint64_t id; /* the version of the map with which it began */
    uint32_t source, target;
    struct bytes from, to;
    uint64_t copied_rows, copied_bytes; /* for operators; some seconds old */
    /* A group that runs although it has no keys: the target of a split before the switch, or the source of a merge
     * after it. Its bounds mean nothing. */
    bool has_spare;
    struct partition spare;
};

/* Zero-initialised is a map without partitions. */
struct partition_map {
    uint64_t version;    /* 1 for the first map of a cluster; each change adds 1 */
    uint32_t next_group; /* greater than the number of every group that has ever existed */
    size_t count;
    size_t capacity;
    struct partition *items; /* in the order of the keys */
    struct partition_transfer transfer;
    /* Not 0 while groups are being recovered after a quorum loss: the version with which the latest attempt began. */
    uint64_t recovery_id;
    bool may_await_replica; /* false: no partition has `awaits_replica`. It is not encoded, and saves writes a search */
};

/* Appends a copy of the partition. The caller keeps the order of the keys; partition_map_check finds mistakes. */
void partition_map_add(struct partition_map *m, const struct partition *p);
/* Makes *to a copy. *to is overwritten, not freed. */
void partition_map_copy(const struct partition_map *from, struct partition_map *to);
/* Frees *to, moves *from there, and leaves *from without partitions. */
void partition_map_move(struct partition_map *from, struct partition_map *to);
/* Frees what the map owns and leaves a map without partitions. */
void partition_map_free(struct partition_map *m);

/* The index of the partition that has the key. The map must have partitions. */
size_t partition_map_find(const struct partition_map *m, struct view key);
/*
 * The first and the last partition that a range of keys touches. The map must have partitions.
 *
 * range_end  as in etcd: empty: only `key`; one 0x00 byte: all keys from `key` on; else the first key after the range.
 *            A range that ends before it begins touches only the partition of `key`.
 */
void partition_map_span(const struct partition_map *m, struct view key, struct view range_end, size_t *first,
                        size_t *last);
/* The partition that the group serves; NULL: none. */
const struct partition *partition_map_of_group(const struct partition_map *m, uint32_t group);
/* The groups that have to run: those of the partitions, then the spare one of a transfer, then group 0 if it has no
 * partition. The count searches the partitions, so take it once before a loop. */
size_t partition_map_group_count(const struct partition_map *m);
const struct partition *partition_map_group_at(const struct partition_map *m, size_t at);
/* As partition_map_of_group, but it also finds the groups that run without keys. */
const struct partition *partition_map_running(const struct partition_map *m, uint32_t group);
/* The group has existed, and a merge or a cancelled split has ended it. Its files are not needed any more. */
bool partition_map_has_ended(const struct partition_map *m, uint32_t group);
/* Frees the bounds. */
void partition_free(struct partition *p);
/* *to is overwritten, not freed. */
void partition_copy(const struct partition *from, struct partition *to);
/* Whether the partition has the replicas and voters of group 0, so that group 0 can serve it. */
bool partition_fits_group_0(const struct partition *p);
bool partition_map_has_automatic(const struct partition_map *m);
/* Gives the partition the voters and nodes of the model. */
void partition_place_as(struct partition *p, const struct partition *model);
/* Whether an operator has asked for the same voters and nodes for both. */
bool partition_placed_alike(const struct partition *a, const struct partition *b);
/* Whether all keys of a range, encoded as in etcd, are in [from, to). */
bool partition_bounds_cover(struct view from, struct view to, struct view key, struct view range_end);
/* Whether the partition has the key. */
bool partition_has(const struct partition *p, struct view key);

#define PARTITION_PROBLEM_MAX 512

/*
 * Checks a map with at least one partition: names, bounds, voters, groups, and that each key is in exactly one
 * partition. `version` and the founders may be missing (0), because the leader of group 0 sets them.
 *
 * at       the index of the partition with the mistake
 * problem  "what is wrong; what is expected", which names a gap or an overlap with its bounds; PARTITION_PROBLEM_MAX
 *          bytes
 *
 * OK or ERR_INVALID.
 */
MUST_USE enum err partition_map_check(const struct partition_map *m, size_t *at, char *problem);

/* Whether the bound consists of printable ASCII without quotes and backslashes, so that operators can type it as
 * text. */
bool partition_bound_is_text(struct view bound);

#define PARTITION_BOUND_TEXT_MAX 80

/* A bound for operators: "m/" in quotes, or 0x6d00 if it is no text. A long one ends in
 * "...". out has PARTITION_BOUND_TEXT_MAX bytes; returns out. */
const char *partition_bound_text(struct view bound, char *out);

#define PARTITION_RANGE_TEXT_MAX (2 * PARTITION_BOUND_TEXT_MAX)

/* `the keys from "a" to "m/"`, `the keys from "m/" on`, `the keys before "a"` or `all keys`. out has
 * PARTITION_RANGE_TEXT_MAX bytes; returns out. */
const char *partition_range_text(struct view from, struct view to, char *out);

/* Parts of the texts about outages. holdfastctl looks for them, also in the texts of other versions. */
#define OUTAGE_IS_LOST         "has lost its quorum for good"
#define OUTAGE_CLUSTER_IS_LOST "the cluster " OUTAGE_IS_LOST
#define OUTAGE_AWAITS_BACKUP   "waits to be loaded from a backup"
#define OUTAGE_IN_RECOVERY     "a recovery is in progress"
#define OUTAGE_RECOVER_STEPS   "run 'holdfastctl recover --plan', then 'holdfastctl recover --force'"

#define PARTITION_OUTAGE_TEXT_MAX  384
#define PARTITION_OUTAGES_TEXT_MAX 1984 /* several of them */

/* `partition b (the keys from "m/" on) has no leader`, or without bounds `partition b has no leader`. If `cause` is
 * another group: `... is held, waits for a`. The map must run `group`. out has PARTITION_OUTAGE_TEXT_MAX bytes; returns
 * out. */
const char *partition_outage_text(const struct partition_map *m, uint32_t group, uint32_t cause, bool with_bounds,
                                  char *out);

#define PARTITION_DIFFERENCE_MAX 512

/* Compares the partitions of a configuration file with those that the cluster uses: names, bounds, voters and nodes.
 * False: they are the same. Else `out` (PARTITION_DIFFERENCE_MAX bytes) says the first difference. It has no double
 * quotes, so it fits in a field of a log line. */
bool partition_map_difference(const struct partition_map *listed, const struct partition_map *used, char *out);

/* The map must pass partition_map_check. */
void partition_map_encode(const struct partition_map *m, struct buffer *out);
/* *out is overwritten, not freed; untouched on failure. A decoded map passes partition_map_check. ERR_NEWER_FORMAT,
 * ERR_TRUNCATED, ERR_MALFORMED. */
MUST_USE enum err partition_map_decode(struct view in, struct partition_map *out);

/* False: the partition asks for a single voter. */
bool partition_wants_replicas(const struct partition *p);
/* Whether a client's encoded write must be rejected because of `awaits_replica`. Only changes of keys, and grants and
 * revocations of leases count, because the operator still has to log in and manage the cluster. */
bool partition_map_withholds(const struct partition_map *m, struct view command);

/* ---- split and merge ----------------------------------------------------------------------------- */

/*
 * These functions turn a copy of the cluster's map into its next version. COMMAND_MAP with the old version makes that
 * the map of the cluster, and the leader of group 0 does the rest. After ERR_INVALID the map is unchanged, and
 * `problem` (PARTITION_PROBLEM_MAX bytes) says why.
 */

/* The first map of a cluster that began without partitions: group 0 has all keys. *m has no partitions. */
void partition_map_begin(struct partition_map *m, const char *name);
/* A new group gets the keys of a partition from `at` on, or with `lower` those before `at`. fresh: its voters, nodes,
 * founders and name; an empty name becomes "p" and a number. */
MUST_USE enum err partition_map_split(struct partition_map *m, struct view at, bool lower,
                                      const struct partition *fresh, char *problem);
/* A new group gets all keys of group 0, which has some. fresh: as for a split. */
MUST_USE enum err partition_map_leave_group_0(struct partition_map *m, const struct partition *fresh, char *problem);
/* Whether the map's transfer moves all keys out of group 0 (partition_map_leave_group_0), and has not switched yet. */
bool partition_map_leaves_group_0(const struct partition_map *m);
/* The group `source` gives all its keys to its neighbour `target`, and ends. Group 0 cannot end. */
MUST_USE enum err partition_map_merge(struct partition_map *m, uint32_t source, uint32_t target, char *problem);
/* Gives up a transfer that is still copying. */
MUST_USE enum err partition_map_cancel(struct partition_map *m, char *problem);
/* The work of the transfer's phase is done, and the next one begins. */
void partition_map_advance(struct partition_map *m);
/* "copying", "switching", "cleaning", "cancelling"; "" without a transfer. */
const char *transfer_phase_text(enum transfer_phase phase);

#endif
