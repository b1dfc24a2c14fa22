/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_job.h: work of the multi actor that sends one request at a time. A *job* names the function that gets the
 * answer. A request that found no leader, or a prepared group, is sent again until its time is over.
 *
 *   multi_write.c      a write whose group does not know its lease yet
 *   multi_lease.c      ends of leases, and the keys of a lease
 *   multi_compact.c    a client's compaction, and the check before any compaction
 *   multi_transfer.c   carries out the split or merge of the map
 *   multi_load.c       loads a partition from a backup
 *   multi_force.c      plans a recovery from a quorum loss, and starts it
 *   multi_recovery.c   carries out the recovery of the map
 *   multi_upkeep.c     automatic compaction and automatic split
 */
#ifndef HOLDFAST_MULTI_JOB_H
#define HOLDFAST_MULTI_JOB_H

#include "multi_state.h"

#include "node/request/kept_request.h"
#include "node/request/unavailable.h"

#define MULTI_JOBS_MAX   65536
#define MULTI_FORCES_MAX 4 /* requests about a recovery, each of which needs some megabytes */
/* The wait before a job asks again after ERR_OVERLOAD, which says that the group is writing or scanning kv.db. */
#define MULTI_JOB_POLL_US  UINT64_C(5000)
#define MULTI_JOB_PAUSE_US UINT64_C(50000) /* the wait after a failure; a new map ends it early */

/* Gets the answer to a job's request, never before the function that sent the request has returned. It must send
 * another request, wait, or end the job. `job` is the struct that begins with struct multi_job.
 *
 * `error` is that of the reply or of its result. After ERR_TIMEOUT the effect is unknown. A group that has ended gives
 * ERR_MOVED. */
typedef void multi_job_fn(struct multi_actor *a, void *job, enum err error);

struct multi_job {
    struct kept_request kept;
    struct deadline pause; /* of multi_job_wait */
    multi_job_fn *then;    /* gets the answer, or continues after the pause */
    multi_job_fn *checked; /* continues after multi_compact_check */
    LIST_ENTRY(multi_job) of_all;
    /* The rights with which the client's request was checked, as in struct query. It is 0 once a group has accepted a
     * command with them. */
    uint64_t checked_index;
    uint32_t down_group; /* after ERR_PARTITION_DOWN: the group that is unavailable */
    struct msg *request; /* of its client; owned, may be NULL */
    /* The result of the last answer; NULL: it had none. To keep it, move it away and set this field to NULL. */
    struct result *result;
    struct result *held;                    /* a result that the job's own code wants to keep; freed with the job */
    void (*release)(struct multi_job *job); /* frees what else the owner's struct has; may be NULL */
};

/* Whether a job can begin for a client. ERR_MOVED: there is no map yet. ERR_OVERLOAD: there are too many jobs. */
enum err multi_job_refusal(const struct multi_actor *a);
/* A zeroed struct of this size that begins with struct multi_job. The request moves. */
void *multi_job_create(struct multi_actor *a, size_t size, void *request);
void multi_job_end(struct multi_actor *a, struct multi_job *job);
/* Gives job->result to the client, or the error if there is none, and ends the job. */
void multi_job_answer(struct multi_actor *a, struct multi_job *job, uint64_t request_id, enum err error);

/* These send a command or a query, which is copied, to the group. The group may be ROUTE_MULTI. */
void multi_job_propose(struct multi_job *job, uint32_t group, const struct command *command, uint64_t until_us,
                       multi_job_fn *then);
void multi_job_read(struct multi_job *job, uint32_t group, const struct query *query, uint64_t until_us,
                    multi_job_fn *then);
/* Asks the replica that this node reads the group from to scan its kv.db. Rows that a damaged page hides would be
 * missing for good in another group. `then` gets ERR_OVERLOAD while the scan runs; ask again. */
void multi_job_scan(struct multi_actor *a, struct multi_job *job, uint32_t group, multi_job_fn *then);
/* Proposes the next version of the map, which is freed. */
void multi_job_propose_map(struct multi_actor *a, struct multi_job *job, struct partition_map *next,
                           multi_job_fn *then);
/* Opens job->kept.request for a message that the caller sends, and returns its id. It is not sent again. */
uint64_t multi_job_expect(struct multi_job *job, uint64_t until_us, multi_job_fn *then);
/* Calls `then` after wait_us, or earlier if a new map of partitions comes. */
void multi_job_wait(struct multi_actor *a, struct multi_job *job, uint64_t wait_us, multi_job_fn *then);

/* Finds out whether a compaction may begin, which requires that every partition responds. `then` gets OK or the reason
 * against it, possibly before this function returns. */
void multi_compact_check(struct multi_actor *a, struct multi_job *job, uint64_t until_us, multi_job_fn *then);

/* Whether this node leads group 0. */
bool multi_leads(const struct multi_actor *a);
/* The group of the map with the next higher number; GROUP_DEFAULT: there is none. */
uint32_t multi_group_after(const struct multi_actor *a, uint32_t group);
/* Encodes the command inside a COMMAND_AT, so that it gets a revision. */
struct bytes multi_command(const struct command *command, uint64_t checked_index);
/* Decodes the command of a request, without the COMMAND_AT around it. Its views are borrowed from the request. */
struct command multi_command_of(const struct raft_propose *request);

/* ---- for multi_actor.c; requests move ------------------------------------------------------------------ */

void multi_jobs_wake(struct multi_actor *a);
void multi_jobs_free(struct multi_actor *a);

void multi_write_take(struct multi_actor *a, struct raft_propose *request);
void multi_lease_end(struct multi_actor *a, struct raft_propose *request);
void multi_lease_keys(struct multi_actor *a, struct read_request *request);
void multi_compact_take(struct multi_actor *a, struct raft_propose *request);
void multi_load_take(struct multi_actor *a, struct raft_propose *request);
void multi_force_take(struct multi_actor *a, struct client_recovery_request *request);
/* These begin their job if it is needed and does not run. */
void multi_transfer_start(struct multi_actor *a);
void multi_recovery_start(struct multi_actor *a);
void multi_upkeep_start(struct multi_actor *a);

#endif
