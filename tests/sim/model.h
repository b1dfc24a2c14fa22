/* SPDX-License-Identifier: Apache-2.0 */
/*
 * model.h: everything that the cluster has committed, collected from the entries that nodes apply. From these the model
 * computes the store at each revision, the answer to each entry, and its events. The answers to clients are compared
 * with it.
 *
 * The model shares no code with src/kv. It keeps all versions of a few keys in arrays, and searches them from end to
 * end.
 *
 *     model.c        entries in order, and the state after each
 *     model_store.c  keys, leases, compaction: the meaning of commands
 *     model_txn.c    transactions
 *     model_two_phase.c two-phase commits
 *
 * Rules. Breaking one is a failure of the system under test:
 *  1. All nodes commit the same entry at an index, for ever (State Machine Safety, Raft section 5).
 *  2. A request is committed at most once, with the command that its client sent (traps 51, 52).
 *  3. Revision 1 is the empty store. Each entry that changes a key adds one, or has a later revision from the sequencer.
 */
#ifndef HOLDFAST_SIM_MODEL_H
#define HOLDFAST_SIM_MODEL_H

#include "answer_text.h"
#include "entry.h"
#include "map.h"
#include "partition.h"

#define MODEL_KEYS_MAX 32
#define MODEL_TEXT_MAX 240

struct model_entry {
    uint64_t term;
    uint64_t commit_term; /* it was committed in this term or an earlier one; 0: not known yet. Set by checkers.c */
    uint64_t checksum;
    /* of the store after this entry */
    int64_t revision;
    int64_t compact_revision;
    uint64_t cluster_time_us;
    size_t lease_count;
    char *answer; /* owned; NULL: no client waits for an answer */
};

struct model_version {
    int64_t revision, create_revision, version, lease;
    uint64_t value; /* 0: deleted */
    size_t value_size;
};

struct model_key {
    struct model_version *versions;
    size_t count, capacity;
};

/* One change of one key, in the order of all changes. */
struct model_event {
    uint32_t key;
    size_t version; /* place among the key's versions */
};

/* A lease from its grant to its end. An id may be granted several times, one after the other. */
struct model_lease {
    int64_t id, ttl_s;
    uint64_t deadline_us;
    uint64_t grace_us;                        /* new leaders have added it to the deadline */
    uint64_t granted_index, ended_index;      /* 0: it has not ended */
    bool expired;                             /* ended by an expiry */
    uint64_t expired_us;                      /* ... at this true time. Set by history_leases.c */
    uint64_t renewed_origin, renewed_request; /* the client that requested the last renewal, or the grant */
    /* Set by history_leases.c: when the last keepalive was sent as a read, and the last one that succeeded in that way. */
    uint64_t asked_us, promised_us;
    uint64_t renewed_index, logged_us; /* of the last renewal in the log; history_leases.c sets the true time */
};

/* A two-phase commit that this group has decided or aborted. */
enum model_commit_state { MODEL_COMMIT_DECIDED, MODEL_COMMIT_ENDED };
struct model_commit {
    uint64_t id;
    enum model_commit_state state;
};
#define MODEL_COMMITS_DECIDED_MAX 8 /* the limits of nodes in the simulator */
#define MODEL_COMMITS_ENDED_MAX   16

struct model {
    bool opaque;                 /* only the entries are known, not what they do (whole.h) */
    struct model_entry *entries; /* entries[i-1] is index i */
    size_t count, capacity;
    struct map requests; /* (origin, request_id) -> index */
    struct model_key keys[MODEL_KEYS_MAX];
    struct model_event *events;
    size_t event_count, event_capacity;
    struct model_lease *leases;
    size_t lease_count, lease_capacity;
    size_t leases_alive;
    int64_t revision;
    int64_t compact_revision; /* of the newest committed compaction */
    uint64_t cluster_time_us;
    bool gives_grace;           /* the feature level allows keepalives that are not in the log */
    bool taking_over;           /* the term has begun with leases, and has no stamp yet */
    uint64_t map_version;       /* of the partition map; 0: none */
    struct partition_map first; /* the first one, which says which keys group 0 serves */
    int64_t prepared;           /* the number of the PREPARE that holds the group; 0: it is free */
    struct model_commit *commits;
    size_t commit_count, commit_capacity;
    uint64_t commit_forgotten; /* the greatest id of those that were forgotten */
};

void model_start(struct model *m);
void model_free(struct model *m);

/* The keys and values of the simulator as bytes: "k<key>", and 8 bytes of value followed by zeroes. */
size_t model_key_text(uint32_t key, char *out, size_t out_size);
bool model_key_of(struct view text, uint32_t *key);
uint64_t model_value_of(struct view value);
/* Is the key in etcd's range [start, end)? */
bool model_in_range(uint32_t key, struct view start, struct view end);

uint64_t model_checksum(const struct entry *e);

/* A node applies an entry. False: a rule is broken, and `why` describes it. *is_new: no node applied it before. */
bool model_committed(struct model *m, const struct entry *e, bool *is_new, char why[MODEL_TEXT_MAX]);
/* Index at which the request was committed; 0: it was not, or not yet. */
uint64_t model_index_of(const struct model *m, uint64_t origin, uint64_t request_id);
/* The key's version at that revision; NULL: it did not exist. */
const struct model_version *model_at(const struct model *m, uint32_t key, int64_t revision);
/* The value of the key at that revision; 0: it did not exist. *mod_revision: the revision that wrote it. */
uint64_t model_value_at(const struct model *m, uint32_t key, int64_t revision, int64_t *mod_revision);
/* The lease with this id that has not ended; NULL: none. */
struct model_lease *model_lease_alive(const struct model *m, int64_t id);
/* The right answer to a read-only transaction at `revision`, without regard to compaction. */
void model_txn_read(const struct model *m, const struct txn_body *body, int64_t revision, struct buffer *answer);

/* ---- between the files of the model ------------------------------------------------------------- */

/* Carry out the command of an entry, and write its answer. False: simulated clients do not send such a command. */
bool model_carry_out(struct model *m, const struct entry *e, struct buffer *answer);
/* Carry out a step of a two-phase commit. False: it is none. */
struct command;
bool model_two_phase_step(struct model *m, int64_t number, const struct command *c);
void model_txn(struct model *m, struct view body, struct buffer *answer);
/* Add a change of a key at `revision`. value 0: a deletion. */
void model_change(struct model *m, uint32_t key, int64_t revision, uint64_t value, size_t value_size, int64_t lease);
void model_pair_text(uint32_t key, const struct model_version *v, bool keys_only, struct buffer *answer);

#endif
