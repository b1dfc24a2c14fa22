/* SPDX-License-Identifier: Apache-2.0 */
/*
 * range.h: reads one range as etcd does, in slices, at a fixed revision. Other folders use it through kv_read_* in
 * kv.h. Transactions use it directly.
 */
#ifndef HOLDFAST_KV_RANGE_H
#define HOLDFAST_KV_RANGE_H

#include "count.h"
#include "preload.h"
#include "range_sort.h"
#include "scan.h"

enum range_phase {
    RANGE_QUEUE,   /* the request of a lock's waiter: tries memory/wait_queues.h */
    RANGE_SCAN,    /* collects pairs */
    RANGE_TRIM,    /* a sorted range with a limit: sorts the pairs so far, and keeps only the first ones */
    RANGE_PRELOAD, /* the first part is full, and came mostly from kv.db: caches the remaining values */
    RANGE_MEASURE, /* the part is full: adds up the sizes of the remaining pairs */
    RANGE_COUNT,   /* enough pairs: counts the remaining keys */
    RANGE_SORT,
    RANGE_FETCH, /* the pairs are in order: reads their values */
    RANGE_SIZES, /* ... the part is full: adds up the sizes of the remaining ones */
    RANGE_PART,  /* the result is a part of the answer; range_next_part continues */
    RANGE_DONE,
};

struct range_run {
    const struct query *query;    /* borrowed */
    struct result *result;        /* borrowed; gets pairs, count and more, and the errors of range_answer_add */
    const struct kv_parts *parts; /* borrowed; NULL: the answer is one result */
    enum range_phase phase;
    int64_t revision; /* the revision that is read */
    struct scan scan;
    struct scan ahead; /* for RANGE_MEASURE */
    struct preload preload;
    uint64_t disk_reads; /* values that `scan` did not find in the cache */
    struct count_run rest;
    bool all;            /* read the whole range before cutting it, because it is sorted */
    uint64_t pairs_max;  /* pairs to collect in total; UINT64_MAX: no limit */
    uint64_t pairs;      /* collected or measured so far */
    uint64_t handed_out; /* of them, returned in earlier parts */
    uint64_t whole_bytes;
    uint64_t pair_bytes; /* of the largest pair */
    size_t value_size;   /* of the pair that was measured last; the next one is probably similar */
    int64_t count;       /* keys seen */
    bool counted;        /* count and `more` were returned */
    struct range_sort sort;
    uint64_t pairs_due;   /* the result will get at least so many; 0: not known */
    size_t kept_memory;   /* of the result after the last trim; 0: there was none */
    struct result *order; /* sorted pairs that are handed out afterwards, often without values; NULL: none. Owned. */
    size_t fetched, sized;
};

/*
 * Checks a range: ERR_KEY_EMPTY, ERR_INVALID_SORT, ERR_FUTURE_REVISION, ERR_COMPACTED.
 *
 * now     the newest revision that may be asked for
 * in_txn  a negative revision is refused as compacted; outside a transaction it means the newest
 */
enum err range_refusal(const struct kv *kv, const struct query *q, int64_t now, bool in_txn);

/* Begins a range that range_refusal accepted. query, result and parts are borrowed until range_free. If the query names
 * no revision, it reads at `now`. parts NULL: the answer is one result. */
void range_begin(struct range_run *run, const struct query *q, int64_t now, struct result *result,
                 const struct kv_parts *parts);
/* Reads at most *budget rows and subtracts them from it. Finished when phase is RANGE_DONE or RANGE_PART.
 * After ERR_COLD it can be called again. */
MUST_USE enum err range_step(struct kv *kv, struct range_run *run, uint64_t *budget);
/* Continues after RANGE_PART; the next part goes into this result. */
void range_next_part(struct range_run *run, struct result *result);
void range_free(struct range_run *run);

/* The memory that the run holds besides its result, and the least that the result will still take. */
size_t range_memory(const struct range_run *run);
/* As keys_read of struct scan, for the whole run. */
uint64_t range_keys_read(const struct range_run *run);

/* Adds a pair. If the result would outgrow its room or one gRPC message, its error becomes ERR_ANSWER_DROPPED or
 * ERR_ANSWER_TOO_LARGE instead, and its pairs must not be used. */
void range_answer_add(struct result *r, const struct key_value *kv, bool keys_only);

#endif
