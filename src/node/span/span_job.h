/* SPDX-License-Identifier: Apache-2.0 */
/*
 * span_job.h: work of the span actor that asks one question at a time. A *job* names the function that gets the answer.
 * Questions that certainly had no effect are asked again until their time is over.
 *
 *   span_write.c      a write whose group does not know its lease yet
 *   span_lease.c      ends of leases, and the keys of a lease
 *   span_compact.c    a client's compaction
 *   span_backup.c     a snapshot of all groups
 *   span_transfer.c   carries out the split or merge of the map
 *   span_upkeep.c     automatic compaction and automatic split
 */
#ifndef HOLDFAST_SPAN_JOB_H
#define HOLDFAST_SPAN_JOB_H

#include "read_rest.h"
#include "span_state.h"

#define SPAN_JOBS_MAX     65536
#define SPAN_JOB_PAUSE_US UINT64_C(50000) /* after a failure, unless another map comes first */

/*
 * Gets the answer, never before the function that asked has returned. It asks again, waits, or ends the job.
 *
 * job    the struct that begins with struct span_job
 * error  of the reply or of its result. ERR_TIMEOUT: the effect is unknown. ERR_MOVED also if the group has ended
 */
typedef void span_job_fn(struct span_actor *a, void *job, enum err error);

struct span_job {
    struct span_asker asker;
    struct deadline deadline;
    struct span_job *next, *previous;
    uint64_t checked_index; /* of the request, until a group has accepted it with a first command */
    struct msg *request;    /* of its client; owned, may be NULL */
    struct result *result;  /* the last answer; NULL: it had none. Take it to keep it */
    struct result *kept;    /* for the owner; freed with the job */
    struct read_rest *rest; /* the same */

    /* The question. */
    span_job_fn *then;
    uint32_t group;
    uint64_t step; /* 0: it is not under way */
    uint64_t until_us;
    struct bytes command;
    struct query *query;
    bool waits; /* only for a time or a map */
};

/* Why no job can begin for a client: ERR_MOVED without a map, ERR_OVERLOAD. */
enum err span_job_refusal(const struct span_actor *a);
/* A zeroed struct of this size that begins with struct span_job. The request moves. */
void *span_job_create(struct span_actor *a, size_t size, void *request);
void span_job_end(struct span_actor *a, struct span_job *job);
/* Gives job->result to the client, or the error if there is none, and ends the job. */
void span_job_answer(struct span_actor *a, struct span_job *job, uint64_t request_id, enum err error);

/* group may be ROUTE_SPAN. Command and query are copied. */
void span_job_propose(struct span_actor *a, struct span_job *job, uint32_t group, const struct command *command,
                      uint64_t until_us, span_job_fn *then);
void span_job_read(struct span_actor *a, struct span_job *job, uint32_t group, const struct query *query,
                   uint64_t until_us, span_job_fn *then);
/* Proposes the next version of the map, which is freed. */
void span_job_propose_map(struct span_actor *a, struct span_job *job, struct partition_map *next, span_job_fn *then);
/* The request id for a message that the caller sends. It is not sent again. */
uint64_t span_job_expect(struct span_actor *a, struct span_job *job, uint64_t until_us, span_job_fn *then);
/* Goes on after this time, or earlier if a map comes. */
void span_job_wait(struct span_actor *a, struct span_job *job, uint64_t wait_us, span_job_fn *then);

/* When a question that is asked now times out. */
uint64_t span_timeout_us(const struct span_actor *a);
/* This node leads group 0. */
bool span_leads(const struct span_actor *a);
/* The group of the map with the next higher number; GROUP_DEFAULT: there is none. */
uint32_t span_group_after(const struct span_actor *a, uint32_t group);
/* The command inside AT, encoded. */
struct bytes span_command(const struct command *command, uint64_t checked_index);
/* The command of a request, without AT. Views are borrowed. */
struct command span_command_of(const struct raft_propose *request);

/* ---- for span_actor.c; requests move ------------------------------------------------------------------ */

void span_job_expired(struct span_actor *a, struct deadline *d);
void span_jobs_wake(struct span_actor *a);
/* As span_changes_lost. */
void span_jobs_lost(struct span_actor *a, const struct client_barrier *through, enum err error);
void span_jobs_free(struct span_actor *a);

void span_write_take(struct span_actor *a, struct raft_propose *request);
void span_lease_end(struct span_actor *a, struct raft_propose *request);
void span_lease_keys(struct span_actor *a, struct read_request *request);
void span_compact_take(struct span_actor *a, struct raft_propose *request);
void span_backup_begin(struct span_actor *a, uint64_t number);
void span_backup_cancel(struct span_actor *a, uint64_t number);
/* These begin their job if it is needed and does not run. */
void span_transfer_start(struct span_actor *a);
void span_upkeep_start(struct span_actor *a);

#endif
