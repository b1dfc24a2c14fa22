/* SPDX-License-Identifier: Apache-2.0 */
/* job.c: see job.h. */
#include "job.h"

#include "base/descriptors.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define RESULT_FD    3
#define TERM_WAIT_MS 2000
#define NICENESS     19

struct outcome {
    enum err error;
    struct problem problem;
    uint8_t result[JOB_RESULT_MAX];
};
_Static_assert(sizeof(struct outcome) <= PIPE_BUF, "it is written at once");

enum err job_do(const struct config_backup *archive, job_fn *work, void *context, struct problem *problem)
{
    struct bucket *bucket = NULL;
    enum err error = bucket_open(archive, &bucket, problem);
    if (error != OK) {
        return error;
    }
    error = work(context, bucket, problem);
    bucket_close(&bucket);
    return error;
}

NO_RETURN static void be_child(const struct job *j, pid_t parent, int fd, const struct config_backup *archive,
                               job_fn *work, void *context)
{
    struct outcome outcome = {0};
    (void)signal(SIGTERM, SIG_DFL);
    (void)signal(SIGINT, SIG_DFL);
    if (prctl(PR_SET_PDEATHSIG, SIGTERM) != 0 || getppid() != parent || dup2(fd, RESULT_FD) < 0 ||
        fcntl(RESULT_FD, F_SETFD, FD_CLOEXEC) != 0) {
        _exit(1);
    }
    descriptors_close_from(RESULT_FD + 1);
    int niceness = nice(j->gives_way ? NICENESS : 0);
    UNUSED(niceness);
    outcome.error = job_do(archive, work, context, &outcome.problem);
    if (j->result_size > 0) {
        memcpy(outcome.result, j->result, j->result_size);
    }
    _exit(write(RESULT_FD, &outcome, sizeof(outcome)) < 0);
}

enum err job_start(struct job *j, const struct config_backup *archive, job_fn *work, void *context,
                   struct problem *problem)
{
    ASSERT(j->pid == 0 && j->result_size <= JOB_RESULT_MAX);
    int ends[2] = {-1, -1};
    pid_t parent = getpid();
    pid_t pid = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (pid == 0) {
        be_child(j, parent, ends[1], archive, work, context);
    }
    if (pid < 0) {
        problem_set(problem, "a process cannot be started: %s", strerror(errno));
        (void)close(ends[0]);
    } else {
        j->pid = pid;
        j->fd = ends[0];
    }
    (void)close(ends[1]);
    return pid < 0 ? ERR_IO : OK;
}

/* Waits until the child is gone. Returns its status. */
static int reap(struct job *j)
{
    int status = 0;
    while (waitpid(j->pid, &status, 0) < 0 && errno == EINTR) {}
    (void)close(j->fd);
    j->pid = 0;
    return status;
}

bool job_ended(struct job *j, uint32_t wait_ms, enum err *error, struct problem *problem)
{
    struct outcome outcome;
    if (j->pid == 0 || poll(&(struct pollfd){.fd = j->fd, .events = POLLIN}, 1, (int)wait_ms) <= 0) {
        return false;
    }
    bool whole = read(j->fd, &outcome, sizeof(outcome)) == (ssize_t)sizeof(outcome);
    int status = reap(j);
    if (!whole) {
        *error = ERR_STOPPED;
        problem_set(problem, "its process ended without a result: %s",
                    WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "it has failed");
        return true;
    }
    if (j->result_size > 0) {
        memcpy(j->result, outcome.result, j->result_size);
    }
    *error = outcome.error;
    *problem = outcome.problem;
    return true;
}

void job_cancel(struct job *j)
{
    if (j->pid != 0) {
        /*
         * SIGTERM lets the child remove its temporary files. Only SIGKILL ends a wait for a hung network file system.
         */
        (void)kill(j->pid, SIGTERM);
        (void)poll(&(struct pollfd){.fd = j->fd, .events = POLLIN}, 1, TERM_WAIT_MS);
        (void)kill(j->pid, SIGKILL);
        (void)reap(j);
    }
}
