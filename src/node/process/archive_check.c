/* SPDX-License-Identifier: Apache-2.0 */
/* archive_check.c: see archive_check.h. */
#include "archive_check.h"

#include "ctl_child.h"
#include "files/restore/restore_folder.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define ANSWER_S      120               /* longer than the child tries to reach S3; a network share can hang for ever */
#define FIRST_WAIT_US UINT64_C(2000000) /* before the node starts without an answer */
#define PAUSE_STEP_US UINT64_C(500000)  /* each pause is so much longer than the one before */
#define PAUSE_MAX_US  UINT64_C(10000000)
#define LOOK_EVERY_NS 10000000

/* The first two are exit codes of `holdfastctl backup list`. */
enum answer { HAS_BACKUPS = 0, EMPTY = 2, UNKNOWN, NOT_YET };

/* ---- the child --------------------------------------------------------------------------------------- */

/* Replaces the reason by what the child has written, in a form that fits between the quotes of a log line. */
static void read_reason(int errors_fd, char *reason)
{
    ssize_t size = pread(errors_fd, reason, ARCHIVE_REASON_SIZE - 1, 0);
    for (ssize_t i = 0; i < size; i++) {
        if (reason[i] == '"') {
            reason[i] = '\'';
        } else if ((unsigned char)reason[i] < ' ') {
            reason[i] = ' ';
        }
    }
    if (size > 0) {
        reason[reason[size - 1] == ' ' ? size - 1 : size] = '\0';
    }
}

static void kill_child(struct archive_check *check)
{
    ASSERT(check->child > 0);
    (void)kill(check->child, SIGKILL);
    (void)waitpid(check->child, NULL, 0);
}

static enum answer start_child(struct archive_check *check)
{
    ASSERT(check->child == 0);
    check->errors_fd = memfd_create("errors", MFD_CLOEXEC);
    const char *const arguments[] = {"backup", "list", "-f", check->config_path, NULL};
    int number = check->errors_fd < 0 ? errno : ctl_child_start(arguments, -1, check->errors_fd, &check->child);
    if (number == 0) {
        check->until_us = stopwatch_us() + ANSWER_S * UINT64_C(1000000);
        return NOT_YET;
    }
    (void)snprintf(check->reason, ARCHIVE_REASON_SIZE, CTL_CHILD_PROGRAM " cannot be run: %s", errno_text(number));
    if (check->errors_fd >= 0) {
        (void)close(check->errors_fd);
    }
    check->child = 0;
    return UNKNOWN;
}

/* Returns the child's answer, or NOT_YET. It does not wait, and kills a child whose time is over. */
static enum answer look_at_child(struct archive_check *check)
{
    ASSERT(check->child > 0);
    int status = 0;
    pid_t ended = waitpid(check->child, &status, WNOHANG);
    if (ended == 0 && stopwatch_us() < check->until_us) {
        return NOT_YET;
    }
    if (ended == 0) {
        kill_child(check);
        (void)snprintf(check->reason, ARCHIVE_REASON_SIZE, CTL_CHILD_PROGRAM " backup list has not answered in %d s",
                       ANSWER_S);
    } else {
        (void)snprintf(check->reason, ARCHIVE_REASON_SIZE, CTL_CHILD_PROGRAM " backup list has failed");
    }
    int code = ended == check->child && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    read_reason(check->errors_fd, check->reason);
    (void)close(check->errors_fd);
    check->child = 0;
    return code == HAS_BACKUPS || code == EMPTY ? (enum answer)code : UNKNOWN;
}

/* ---- the answer -------------------------------------------------------------------------------------- */

static struct problem ways_out(const struct archive_check *check)
{
    struct problem text;
    problem_set(&text,
                "To restore the data, stop holdfastd on one node, and run there: holdfastctl backup restore -f %s. "
                "Or set backup.restore_from to the archive on all nodes and restart them. "
                "To start an empty cluster instead, set backup.to to an empty location on all nodes and restart them",
                check->config_path);
    return text;
}

static void take_answer(struct archive_check *check, struct config *config, enum answer answer)
{
    ASSERT(check->is_open && config->joins_only);
    switch (answer) {
    case EMPTY:
        if (check->has_warned) {
            log_event(LOG_NOTICE, "the archive is empty", "next=\"this node may create a cluster\"");
        }
        config->joins_only = false;
        check->is_open = false;
        break;
    case HAS_BACKUPS:
        log_event(LOG_WARNING, "will not create a cluster",
                  "reason=\"this node has no data, and the archive %s has backups\" next=\"No action is needed if "
                  "the cluster still exists: the node joins it. %s\"",
                  config->backup.to, ways_out(check).text);
        check->is_open = false;
        break;
    case UNKNOWN:
        if (!check->has_warned) {
            log_event(LOG_WARNING, "will not create a cluster",
                      "reason=\"this node has no data, and cannot tell whether the archive has backups (%s)\" "
                      "next=\"No action is needed if the cluster still exists: the node joins it. Otherwise make the "
                      "archive readable; the node keeps retrying. %s\"",
                      check->reason, ways_out(check).text);
        }
        check->has_warned = true;
        check->pause_us = MIN(check->pause_us + PAUSE_STEP_US, PAUSE_MAX_US);
        check->until_us = stopwatch_us() + check->pause_us;
        break;
    case NOT_YET:
        break;
    }
}

enum err archive_check_begin(struct archive_check *check, struct config *config, const char *config_path,
                             const sigset_t *stopping, struct problem *problem)
{
    *check = (struct archive_check){.config_path = config_path};
    /* A founder that restores this very archive needs no check. With another one, it would restore stale data. */
    config->joins_only = config->backup.to[0] != '\0' && strcmp(config->backup.to, config->backup.restore_from) != 0;
    /* A node that only joins needs no answer. joins_only stays set, because a reload may take `join` away. */
    if (!config->joins_only || (config_finds_others(config) && config->expect == 0)) {
        return OK;
    }
    log_event(LOG_INFO, "looking for backups", "archive=\"%s\" reason=\"this node has no data\"", config->backup.to);
    check->is_open = true;
    bool is_alone = config->member_count == 1 && !config->bootstrap && config->expect == 0;
    uint64_t until_us = is_alone ? UINT64_MAX : stopwatch_us() + FIRST_WAIT_US;
    enum answer answer = start_child(check);
    while (answer == NOT_YET && stopwatch_us() < until_us) {
        if (sigtimedwait(stopping, NULL, &(struct timespec){.tv_nsec = LOOK_EVERY_NS}) > 0) {
            archive_check_end(check);
            return ERR_STOPPED;
        }
        answer = look_at_child(check);
    }
    if (answer == HAS_BACKUPS && is_alone) {
        problem_set(problem,
                    "this node has no data, and the archive %s has backups, so it creates no empty cluster. %s",
                    config->backup.to, ways_out(check).text);
        archive_check_end(check);
        return ERR_NO_CLUSTER;
    }
    take_answer(check, config, answer);
    return OK;
}

/* The child reads the file as it is now. An answer about a cluster of another name says nothing about this one. */
static bool file_has_this_cluster(struct archive_check *check, const struct config *running)
{
    struct problem problem = {""};
    struct config *file = mem_zalloc(sizeof(*file));
    bool same =
        config_load_declared(check->config_path, file, &problem) == OK && strcmp(file->cluster, running->cluster) == 0;
    config_free(file);
    mem_free(file);
    if (!same) {
        (void)snprintf(check->reason, ARCHIVE_REASON_SIZE, "the configuration file no longer names this cluster");
    }
    return same;
}

bool archive_check_continue(struct archive_check *check, struct config *config)
{
    ASSERT(check->is_open);
    if (restore_folder_has_cluster(config->data_dir)) {
        archive_check_end(check);
        return false;
    }
    if (check->child == 0 && stopwatch_us() < check->until_us) {
        return false;
    }
    enum answer answer = check->child == 0 ? start_child(check) : look_at_child(check);
    take_answer(check, config, answer == EMPTY && !file_has_this_cluster(check, config) ? UNKNOWN : answer);
    return !config->joins_only;
}

void archive_check_end(struct archive_check *check)
{
    if (check->child != 0) {
        kill_child(check);
        (void)close(check->errors_fd);
    }
    check->child = 0;
    check->is_open = false;
}
