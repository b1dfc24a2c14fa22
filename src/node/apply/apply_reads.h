/* SPDX-License-Identifier: Apache-2.0 */
/*
 * apply_reads.h: the reads of the apply actor. A read waits until its read index is applied. Then it is worked on in
 * slices, between the entries that are applied.
 *
 * Invariants
 *  1. A linearizable read is answered only at or after its read index (trap 33). It sees the state in memory and what
 *     is committed in kv.db.
 *  2. Large reads take turns, one slice each. A read stays at its revision. Its bytes are charged to the
 *     credit for answers until the answer is sent. Without credit it is refused.
 *  3. A read is dropped once its client has timed out.
 *  4. A large answer comes in parts, one at a time. The next part is read when the client has received the last one. So
 *     a client that reads slowly costs no more than a position in the table, and the charged pairs of a sort. kv.db
 *     keeps the rows of its revision (kv_held_revision) until the read ends, or until compaction has waited for
 *     kv.read_hold_s.
 *  5. A read that misses the page cache is set aside until the fetch actor has loaded its pages. It holds up nothing.
 */
#ifndef HOLDFAST_APPLY_READS_H
#define HOLDFAST_APPLY_READS_H

#include "kv.h"
#include "node/message.h"
#include "node/request/answers.h"

/* While entries arrive, a background read rests before each part, for as long as the part before has taken. */
struct read_pace {
    bool background;
    uint64_t start_us;      /* of the present part; 0: not known */
    uint64_t applied_index; /* the applied index when the client asked for that part */
};

/* A read that waits for its index or is being worked on. */
struct pending_read {
    struct read_request *request;
    struct kv_read *read;   /* NULL: not begun */
    uint32_t slices;        /* done so far, up to APPLY_LONG_SLICES */
    bool fetch_has_failed;  /* its last fetch_job has, so the next slice reads the disk itself and sees the error */
    uint64_t charged;       /* of kv_read_bytes, taken from answer_bytes */
    uint64_t held_since_us; /* as in struct parked_read */
    uint64_t job_number;    /* of its last fetch_job */
    uint64_t extents;       /* in all its jobs */
    struct read_pace pace;
};

/* A read whose client is receiving a part of the answer. The client actor will ask for the next part or end the
 * read. */
struct parked_read {
    uint64_t read_id;       /* of the request that began it */
    struct kv_read *read;   /* NULL: it was ended because of `error` */
    uint64_t held_since_us; /* since when compaction waits for it; 0: it does not */
    uint64_t charged;       /* for the sorted pairs that it keeps */
    enum err error;
    struct read_pace pace;
};

struct pending_reads {
    struct pending_read *items;
    size_t first, count, capacity; /* a queue: live items are first .. first+count-1 */
};

/* Zero-initialise it and set its links. */
struct apply_reads {
    const struct node_actors *links; /* borrowed: the clients, and their credit */
    struct pending_reads waiting;    /* reads whose index is not applied yet, in the order of their indexes */
    struct pending_reads undecided;  /* reads that have their index, and wait for a two-phase commit */
    struct pending_reads active;
    struct pending_reads cold; /* in the order of their job numbers */
    uint64_t job_count;
    uint64_t round_cut_us; /* by the stopwatch: when the last round of `active` ran out of time; 0: it did not */
    struct read_request *
        gathered[KV_PREFETCH_MAX]; /* reads of one key that begin together, at the latest in reads_wake or reads_work */
    size_t gathered_count;
    struct parked_read *parked; /* at most one for each call of a client */
    size_t parked_count, parked_capacity;
    uint64_t bytes_max; /* all credits for answers together */
    uint64_t answer_bytes_max;
    uint64_t bytes_reserve; /* so much of that credit stays unused by answers */
    uint64_t hold_max_us;   /* how long compaction waits for a read in parts */
    bool held;              /* the table is being replaced: all reads wait */
    bool ended;             /* all reads are refused */
    uint64_t answered;

    /* These three describe the scan for TRANSFER_READ_SCANNED. */
    bool scan_is_asked;
    enum err scan_error;
    uint64_t scan_fresh_until_us;
};

/* Take a read; the request moves in. If its index is applied, it begins at once or in the next reads_wake or
 * reads_work. */
void reads_take(struct apply_reads *r, struct kv *kv, struct read_request *request, uint64_t now_us);
/* APPLY_READ_ON: queue the next part for reads_work, or end the read. The request moves in. */
void reads_take_on(struct apply_reads *r, const struct kv *kv, struct read_request *request, uint64_t now_us);
/* APPLY_FETCHED: continue the read. The job is borrowed. */
void reads_on_fetched(struct apply_reads *r, struct kv *kv, const struct fetch_job *job, uint64_t now_us);
/* Begin the reads whose index is applied. Call it after entries were applied, and at reads_deadline_us. */
void reads_wake(struct apply_reads *r, struct kv *kv, uint64_t now_us);
/* Do one slice of each read that has begun, as far as time allows. */
void reads_work(struct apply_reads *r, struct kv *kv, uint64_t now_us);
/* When to call reads_wake and reads_work again; UINT64_MAX: after the next message. */
uint64_t reads_deadline_us(const struct apply_reads *r, uint64_t now_us);
/* The table is being replaced. Reads that have begun are refused with `error`; the others wait until reads_go_on. */
void reads_hold(struct apply_reads *r, enum err error);
/* The new table is open. Call reads_wake next. */
void reads_go_on(struct apply_reads *r);
/* The replica ends. All reads are refused with ERR_LEADER_CHANGED, also later ones. */
void reads_end(struct apply_reads *r, struct kv *kv, uint64_t now_us);
/* A fast scan of kv.db has ended. */
void reads_scanned(struct apply_reads *r, enum err error, uint64_t now_us);
void reads_free(struct apply_reads *r);

/* ---- used by apply_actor.c too ------------------------------------------------------------------- */

/* End the process, because the table cannot be used any more (trap 19). */
NO_RETURN void apply_fail(const struct kv *kv, const struct node_actors *links, enum err error, const char *what);

#endif
