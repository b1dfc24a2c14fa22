/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job.h: runs a function in a child process, so that long work and slow storage do not hold up the backup service. The
 * child has a copy of all memory, but no connection of its parent. It ends with its parent.
 */
#ifndef HOLDFAST_CLI_JOB_H
#define HOLDFAST_CLI_JOB_H

#include "base.h"
#include "cli/backup/storage/bucket.h"

#include <sys/types.h>

/* bucket: the archive, which the child has opened for itself. */
typedef enum err job_fn(void *context, struct bucket *bucket, struct problem *problem);

#define JOB_RESULT_MAX 1024

/* A zero-initialised job is not running. */
struct job {
    /* The owner sets these. */
    bool gives_way; /* the child runs at the lowest CPU priority */
    void *result;   /* memory that the function fills. It is copied to the parent when the job ends */
    size_t result_size;

    pid_t pid; /* 0: it does not run */
    int fd;    /* the pipe on which the child sends its result */
};

/* ERR_IO. */
MUST_USE enum err job_start(struct job *j, const struct config_backup *archive, job_fn *work, void *context,
                            struct problem *problem);
/* The child runs this. It opens the archive, calls `work`, and closes the archive. Errors are those of bucket_open and
 * `work`. */
MUST_USE enum err job_do(const struct config_backup *archive, job_fn *work, void *context, struct problem *problem);
/* True once, when the job has ended. Then *error and `problem` are those of the function. It waits for that at most
 * wait_ms. */
bool job_ended(struct job *j, uint32_t wait_ms, enum err *error, struct problem *problem);
/* Ends the child, and waits for that. Harmless if none runs. */
void job_cancel(struct job *j);

#endif
