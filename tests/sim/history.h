/* SPDX-License-Identifier: Apache-2.0 */
/*
 * history.h: the requests of clients and their answers, in virtual time, and the check that the answers are right.
 *
 * Each answer is compared at once with the model (model.h), which holds everything that is committed:
 *  * An acknowledged write is committed at the revision in its answer. A write that was answered with "not carried out"
 *    is never committed.
 *  * A linearizable read shows exactly the state of its revision. That state is at least as new as every answer that
 *    any client got before the read was sent.
 *  * The revisions that one client reads at its node never fall.
 *  * A write gets the answer that the model has for its entry, including the pairs of nested transactions.
 *
 * At the end linearizable.h checks the history of each plain key again, without using revisions.
 *
 * Partitions. Several groups share one order of revisions (struct revision_order), which agrees with real time over all
 * keys: an answer has at least the revision of every earlier answer, and the revision of a later write is greater. A
 * linearizable read is told the newest revision of the whole cluster. After that its group commits no write at or below
 * it, which the read would lack.
 *
 * Keys. The first `key_count` keys are plain: they are put, deleted and read one at a time, as the search for a
 * linearizable order requires. Transactions, leases and range deletes use the keys from HISTORY_SHARED_FIRST on.
 * HISTORY_LOCK_KEY is the key of a lock.
 *
 * Leases (history_leases.c). A lease must not end before its TTL has passed in true time, counted from the request of
 * its last committed or answered renewal. This holds for clocks that drift and nodes that do not run for a while. Time without a
 * leader only makes a lease longer (trap 53). A write that checks the revision of a lock must fail if another client
 * had been told before that it holds the lock (trap 54).
 *
 * watch_history.h checks watches.
 */
#ifndef HOLDFAST_SIM_HISTORY_H
#define HOLDFAST_SIM_HISTORY_H

#include "checkers.h"
#include "linearizable.h"

enum history_kind {
    HISTORY_PUT,    /* of a plain key */
    HISTORY_DELETE, /* of a plain key */
    HISTORY_GET,
    HISTORY_ALL,
    HISTORY_MEMBERS,
    HISTORY_WRITE, /* any other write: options, ranges, transactions, compactions, leases */
    HISTORY_TXN_READ,
    HISTORY_TTL,
    HISTORY_LEASES,
    HISTORY_RENEW, /* a keepalive as a read */
};

#define HISTORY_SHARED_FIRST 10
#define HISTORY_SHARED_COUNT 8
#define HISTORY_LOCK_KEY     20
#define HISTORY_DRIFT_PARTS  100000 /* parts of a million; no clock is faster or slower by more */
#define HISTORY_PROMISE_US   1500000
#define HISTORY_IDS_MAX      16
enum history_outcome {
    HISTORY_PENDING,
    HISTORY_DONE,
    HISTORY_NOT,    /* it was certainly not carried out */
    HISTORY_UNKNOWN /* the outcome is not known */
};

struct history_op {
    enum history_kind kind;
    enum history_outcome outcome;
    size_t node;
    uint64_t origin, request_id;
    uint32_t key;
    uint64_t value;        /* put: written; get: read */
    int64_t past_revision; /* get: the revision that was requested; 0: the newest */
    bool serializable;
    int64_t floor_revision; /* the newest revision in any answer when this was sent */
    int64_t session_floor;  /* the same for this client's answers */
    bool may_wait_for_disk;
    uint64_t invoke_us, return_us;
    int64_t revision;
    int deleted;
    uint64_t command_sum; /* writes: checksum of the command without its time stamp */
    bool physical;        /* its answer waits for the disk, so answers to later requests may arrive earlier */
    bool compacts;
    bool renews;           /* renews leases: its answer does not have the newest revision of a partitioned cluster */
    bool want_keys;        /* ttl */
    int64_t lease;         /* ttl, renew */
    uint64_t promised_us;  /* ttl: that of the lease in the model when this was sent */
    struct bytes body;     /* txn read: owned */
    bool acquires;         /* puts the lock key if no client holds the lock */
    int64_t guard;         /* the revision of the lock that this write checks; 0: none */
    uint64_t floor_index;  /* the newest entry that any client had got an answer for when this was sent */
    int64_t floor_compact; /* the newest compaction that any client had got an answer for */
    int64_t floor_lock;    /* the newest revision of the lock that any client had been told */
};

/* The histories of all groups of a cluster share it. */
struct revision_order {
    int64_t floor; /* the newest revision in any answer */
};

struct history {
    struct history_op *ops;
    size_t count, capacity;
    struct map by_request; /* (origin, request_id) -> place in ops */
    struct checks *checks;
    uint32_t key_count;
    struct revision_order own_order;
    struct revision_order *order; /* own_order; in a partitioned cluster that of all groups */
    bool partitioned;
    int64_t read_revision; /* partitioned: the greatest one that a read of this group was told */
    uint64_t floor_index;
    int64_t floor_compact, floor_lock;
    int64_t ids[HISTORY_IDS_MAX]; /* the newest leases that clients requested; 0: none yet */
    size_t id_count;              /* ever */
    uint64_t value_last;
    uint64_t txns, leases_granted, leases_expired, guarded, guarded_refused; /* committed */
    uint64_t promises; /* keepalives that were answered without the log, HISTORY_PROMISE_US after the last one there */
    uint64_t late_us_max; /* the longest true time for which a lease has outlived its TTL */
    uint64_t done, not_done, unknown, undecided;
};

void history_start(struct history *h, struct checks *checks, uint32_t key_count);
void history_free(struct history *h);
/* The group belongs to a partitioned cluster. order: shared by its groups; borrowed. */
void history_share_order(struct history *h, struct revision_order *order);

/* A value that no client has written yet. */
uint64_t history_value(struct history *h);
/* A client sends the request now. Returns its place in ops. */
size_t history_ask(struct history *h, const struct history_op *op, uint64_t now_us);
/* The answer has arrived. result: borrowed. session_revision: the newest revision that this client has seen since
 * the node started; updated. */
void history_answer(struct history *h, size_t at, const struct result *result, int64_t *session_revision,
                    uint64_t now_us);
/* Checksum of an encoded command without the time stamp that the leader adds. */
uint64_t history_command_sum(struct view command);
void history_not(struct history *h, size_t at, uint64_t now_us);
void history_unknown(struct history *h, size_t at);
/* The simulator sees for the first time that the entry is committed. */
void history_committed(struct history *h, const struct entry *e, uint64_t now_us);
/* Check that the history of each plain key is linearizable. */
void history_judge(struct history *h);

/* ---- between the files of the history ----------------------------------------------------------- */

void history_fail(struct history *h, const struct history_op *op, const char *format, ...) PRINTF_LIKE(3, 4);
/* The request is being sent. */
void history_ask_leases(struct history *h, struct history_op *op);
/* Check an answer about leases. */
void history_judge_leases(struct history *h, const struct history_op *op, const struct result *result);
/* A write succeeded. Check it against the holders of the lock. */
void history_judge_lock(struct history *h, const struct history_op *op, const struct result *result);
/* Check the leases that this entry may have ended. */
void history_lease_ended(struct history *h, const struct entry *e, uint64_t now_us);

#endif
