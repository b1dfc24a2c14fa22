/* SPDX-License-Identifier: Apache-2.0 */
/*
 * job.h: runs a function in a child process, so that long work does not hold up the archiving of changes. The child has a copy of all
 * memory, but no connection of its parent. It ends with its parent.
 */
#ifndef HOLDFAST_CLI_JOB_H
#define HOLDFAST_CLI_JOB_H

#include "base.h"

#include <sys/types.h>

typedef enum err job_fn(void *context, struct problem *problem);

/* Zero-initialised does not run. */
struct job {
    pid_t pid; /* 0: it does not run */
    int fd;    /* brings the result */
};

/* ERR_IO. */
MUST_USE enum err job_start(struct job *j, job_fn *work, void *context, struct problem *problem);
/* True once, when the job has ended. Then *error and `problem` are those of the function. It does not wait. */
bool job_ended(struct job *j, enum err *error, struct problem *problem);
/* Ends the child, and waits for that. Harmless if none runs. */
void job_cancel(struct job *j);

#endif
