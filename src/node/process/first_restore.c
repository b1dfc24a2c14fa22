/* SPDX-License-Identifier: Apache-2.0 */
/* first_restore.c: see first_restore.h. */
#include "first_restore.h"

#include "ctl_child.h"
#include "data_dir.h"
#include "files/restore/restore_folder.h"
#include "node/service/notify.h"

#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

/* A restore takes as long as the store is large, so systemd's start timeout is extended again and again. */
#define EXTEND_EVERY_S 10
#define EXTEND_BY_US   UINT64_C(60000000)

/* False: a signal came, and the child was stopped. Either way it has exited. */
static bool wait_for_child(pid_t child, const sigset_t *awaited, int *status)
{
    while (waitpid(child, status, WNOHANG) == 0) {
        notify_send("STATUS=Restoring from the archive\nEXTEND_TIMEOUT_USEC=%" PRIu64, EXTEND_BY_US);
        int number = sigtimedwait(awaited, NULL, &(struct timespec){.tv_sec = EXTEND_EVERY_S});
        if (number > 0 && number != SIGCHLD) {
            (void)kill(child, SIGTERM);
            (void)waitpid(child, status, 0);
            return false;
        }
    }
    return true;
}

static enum err restore(const struct config_backup *backup, const char *config_path, const sigset_t *stopping,
                        struct problem *problem)
{
    char from[sizeof("--archive=") + sizeof(backup->restore_from)], at[sizeof("--at=") + sizeof(backup->restore_at)];
    (void)snprintf(from, sizeof(from), "--archive=%s", backup->restore_from);
    (void)snprintf(at, sizeof(at), "--at=%s", backup->restore_at);
    const char *const arguments[] = {
        "backup", "restore", "-f", config_path, from, backup->restore_at[0] != '\0' ? at : NULL, NULL};
    sigset_t awaited = *stopping;
    sigaddset(&awaited, SIGCHLD);
    (void)signal(SIGCHLD, SIG_DFL); /* if it were ignored, the kernel would neither send it nor keep the status */
    (void)sigprocmask(SIG_BLOCK, &awaited, NULL);

    pid_t child = 0;
    int status = -1;
    int number = ctl_child_start(arguments, STDERR_FILENO, STDERR_FILENO, &child);
    if (number != 0) {
        problem_set(problem, "backup.restore_from is set, but " CTL_CHILD_PROGRAM " cannot be run: %s",
                    errno_text(number));
        return ERR_IO;
    }
    if (!wait_for_child(child, &awaited, &status)) {
        return ERR_STOPPED;
    }
    if (!WIFEXITED(status) || WEXITSTATUS(status) != 0) {
        problem_set(problem,
                    "the restore from %s (backup.restore_from) has failed, so no cluster was created; the next start "
                    "tries again",
                    backup->restore_from);
        return ERR_IO;
    }
    return OK;
}

static bool discard(const char *data_dir, struct problem *problem)
{
    if (data_dir_take(data_dir, true, problem) != OK) {
        return false;
    }
    /* The holder of the lock may have finished its restore just before. */
    if (restore_folder_is_marked(data_dir) && restore_folder_abandon(data_dir) != OK) {
        problem_set(problem, "an incomplete restore cannot be removed from %s; empty that directory", data_dir);
        return false;
    }
    return true;
}

enum err first_restore_run(const struct config *config, const char *config_path, bool starts_again,
                           const sigset_t *stopping, struct problem *problem)
{
    if (config->backup.restore_from[0] == '\0' || !restore_folder_is_marked(config->data_dir)) {
        return OK;
    }
    enum err error = starts_again ? restore(&config->backup, config_path, stopping, problem) : OK;
    /* After a failure the marker must go at once, because the operator may remove the setting before the next start. */
    if (restore_folder_is_marked(config->data_dir) && !discard(config->data_dir, problem)) {
        return ERR_IO;
    }
    return error;
}
