/* SPDX-License-Identifier: Apache-2.0 */
/* job.c: see job.h. */
#include "job.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define RESULT_FD 3
#define NICENESS  19

struct outcome {
    enum err error;
    struct problem problem;
};
_Static_assert(sizeof(struct outcome) <= PIPE_BUF, "it is written at once");

NO_RETURN static void be_child(pid_t parent, int fd, job_fn *work, void *context)
{
    struct outcome outcome = {0};
    (void)signal(SIGTERM, SIG_DFL);
    (void)signal(SIGINT, SIG_DFL);
    if (prctl(PR_SET_PDEATHSIG, SIGTERM) != 0 || getppid() != parent || dup2(fd, RESULT_FD) < 0) {
        _exit(1);
    }
    closefrom(RESULT_FD + 1);
    int niceness = nice(NICENESS);
    UNUSED(niceness);
    outcome.error = work(context, &outcome.problem);
    _exit(write(RESULT_FD, &outcome, sizeof(outcome)) < 0);
}

enum err job_start(struct job *j, job_fn *work, void *context, struct problem *problem)
{
    int ends[2] = {-1, -1};
    pid_t parent = getpid();
    pid_t pid = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;
    if (pid == 0) {
        be_child(parent, ends[1], work, context);
    }
    if (pid < 0) {
        problem_set(problem, "a process cannot be started: %s", strerror(errno));
        (void)close(ends[0]);
    } else {
        *j = (struct job){.pid = pid, .fd = ends[0]};
    }
    (void)close(ends[1]);
    return pid < 0 ? ERR_IO : OK;
}

static void forget(struct job *j)
{
    (void)close(j->fd);
    *j = (struct job){0};
}

bool job_ended(struct job *j, enum err *error, struct problem *problem)
{
    struct outcome outcome;
    int status = 0;
    if (j->pid == 0 || waitpid(j->pid, &status, WNOHANG) == 0) {
        return false;
    }
    if (read(j->fd, &outcome, sizeof(outcome)) != (ssize_t)sizeof(outcome)) {
        outcome.error = ERR_STOPPED;
        problem_set(&outcome.problem, "its process ended without a result: %s",
                    WIFSIGNALED(status) ? strsignal(WTERMSIG(status)) : "it has failed");
    }
    *error = outcome.error;
    *problem = outcome.problem;
    forget(j);
    return true;
}

void job_cancel(struct job *j)
{
    if (j->pid == 0) {
        return;
    }
    (void)kill(j->pid, SIGTERM);
    while (waitpid(j->pid, NULL, 0) < 0 && errno == EINTR) {}
    forget(j);
}
