/* SPDX-License-Identifier: Apache-2.0 */
/*
 * whole.h: a cluster with partitions, judged as one store. Clients write, read, watch, use leases and compact over all
 * keys, while they also split and merge the partitions. Each group still has the checks of Raft, and equal replicas.
 *
 *   whole.c           the setting, the rows that nodes write to kv.db, and the end of a run
 *   whole_clients.c   one client on each node
 *   whole_judge.c     compares all answers with those rows
 *
 * Rules
 *  1. A change number has one content in all groups. The rows of a key are one chain, whose versions count up.
 *  2. An answer has at least the revision of every answer before its question. A change has a greater one.
 *  3. A write is there once and as a whole, or not at all, as its answer says. Its compare held.
 *  4. A read equals the rows up to its revision. Only a revision that was asked for and compacted is refused.
 *  5. A watcher gets every row of its keys once, by whole revisions, in order. Progress never passes a missing row.
 *  6. No key outlives its lease, or gets one that was revoked. A lease that was renewed keeps its keys for its time.
 *  7. In the end each group serves the keys that the map says, and no transfer or change is unfinished.
 *  8. The map of a running node never goes back.
 */
#ifndef HOLDFAST_SIM_WHOLE_H
#define HOLDFAST_SIM_WHOLE_H

#include "cluster.h"

#define WHOLE_KEYS   12 /* named as in model.h. Clients delete only the first half */
#define WHOLE_GROUPS 40 /* that may begin in a run */
#define WHOLE_TTL_S  1

enum whole_kind {
    WHOLE_PUT,
    WHOLE_TXN,
    WHOLE_DELETE,
    WHOLE_READ,
    WHOLE_PAST,
    WHOLE_GRANT,
    WHOLE_RENEW,
    WHOLE_REVOKE,
    WHOLE_COMPACT,
    WHOLE_RESHAPE,
    WHOLE_KINDS
};

struct whole_row {
    uint64_t change, previous_change, value; /* value 0: a deletion */
    int64_t version, lease;
    uint32_t key;
    uint64_t seen_us;
};

/* Its value, and the id of the lease that it grants, is its place in the list plus 1. */
struct whole_op {
    enum whole_kind kind;
    uint32_t first, last; /* keys. A transaction puts both and the one in the middle */
    int64_t lease;
    int64_t named; /* txn: the revision that key `last` must have; past, compact: the revision */
    int64_t floor; /* of rule 2 */
    uint64_t asked_us;
    enum err error; /* ERR_TIMEOUT: there was no answer */
    bool succeeded, spans;
    int64_t revision, count;
    uint64_t values[WHOLE_KEYS];
};

struct whole_event {
    int64_t revision;
    uint32_t key;
    uint64_t value, previous;
};

struct whole_watch {
    uint32_t first, last;
    int64_t from, through; /* 0: not known yet */
    struct whole_event *events;
    size_t count, capacity;
};

struct whole_figures {
    uint64_t splits, merges;
    uint64_t moves;    /* a group other than 0 got other voters */
    uint64_t stale;    /* requests that a group refused, because their node's map did not fit its keys */
    uint64_t spanning; /* transactions that succeeded in several partitions */
};

struct whole {
    uint32_t weights[WHOLE_KINDS]; /* how often clients do each */
    uint64_t think_us_max, timeout_us;
    uint64_t watch_us_max;   /* between two requests about a watcher */
    size_t partitions_most;  /* clients split no further */
    uint64_t cancels_one_in; /* of the operator's turns during a transfer */
    struct whole_row *rows;
    size_t row_count, row_capacity;
    struct map places; /* change -> place in rows */
    struct whole_op *ops;
    size_t op_count, op_capacity;
    struct whole_watch *watches;
    size_t watch_count, watch_capacity;
    int64_t floor;            /* the newest revision in an answer */
    int64_t compacted;        /* the newest one that a client has asked to compact */
    int64_t leases[3];        /* granted last */
    int64_t last_revision;    /* of all rows */
    struct partition_map map; /* the newest one */
    uint64_t answered, events, switched;
    bool insists;                 /* clients ask again after an error, and no earlier than a client actor would */
    uint64_t longest_us;          /* from the first question of such a client to its answer */
    struct whole_figures figures; /* without moves */
    struct actor *clients[CLUSTER_NODES_MAX];
};

/* Call one of them before a node runs. partitions 0: the cluster begins without. */
void whole_use(struct cluster *c, size_t partitions);
void whole_draw(struct cluster *c);
void whole_free(struct cluster *c);
void whole_sent(struct cluster *c, const struct msg *m);
/* After all faults: wait until the cluster rests, and judge the run. */
void whole_end(struct cluster *c);
void whole_judge(struct cluster *c);
struct whole_figures whole_figures(const struct cluster *c);

struct actor *whole_client_create(struct cluster *c, size_t node, const struct client_settings *settings,
                                  struct actor *span);
/* The client has read all keys, and its watcher has come so far, at this revision or later. */
bool whole_client_reached(const struct actor *client, int64_t revision);

#endif
