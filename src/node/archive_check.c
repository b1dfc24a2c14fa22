/* SPDX-License-Identifier: Apache-2.0 */
/* archive_check.c: see archive_check.h. */
#include "archive_check.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define PROGRAM       "holdfastctl"
#define ANSWER_S      120 /* more than it tries to reach S3; a share can hang for ever */
#define LOOK_EVERY_NS 10000000
#define REASON_SIZE   512

/* The first two are exit codes of `holdfastctl backup list`. */
enum answer { HAS_BACKUPS = 0, EMPTY = 2, UNKNOWN, STOPPED };

/* The program beside this one, or else its name for a search in PATH. */
static void find_program(char *out, size_t size)
{
    char own[PATH_MAX] = "";
    const char *slash = readlink("/proc/self/exe", own, sizeof(own) - 1) > 0 ? strrchr(own, '/') : NULL;
    (void)snprintf(out, size, "%.*s" PROGRAM, slash != NULL ? (int)(slash + 1 - own) : 0, own);
    if (access(out, X_OK) != 0) {
        (void)snprintf(out, size, PROGRAM);
    }
}

/* Returns 0 or a value of errno. */
static int start_list(const char *config_path, int errors_fd, pid_t *pid)
{
    char program[PATH_MAX + sizeof(PROGRAM)], path[PATH_MAX];
    find_program(program, sizeof(program));
    (void)snprintf(path, sizeof(path), "%s", config_path);
    char *const words[] = {program, (char[]){"backup"}, (char[]){"list"}, (char[]){"-f"}, path, NULL};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none;
    sigemptyset(&none);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, errors_fd, STDERR_FILENO);
    (void)posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    (void)posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    int number = posix_spawnp(pid, program, &files, &attributes, words, environ);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
    return number;
}

static enum answer wait_for_list(pid_t pid, const sigset_t *stopping, char *reason)
{
    uint64_t until_us = stopwatch_us() + ANSWER_S * UINT64_C(1000000);
    int status = 0;
    pid_t ended;
    while ((ended = waitpid(pid, &status, WNOHANG)) == 0) {
        bool stopped = sigtimedwait(stopping, NULL, &(struct timespec){.tv_nsec = LOOK_EVERY_NS}) > 0;
        if (stopped || stopwatch_us() > until_us) {
            (void)kill(pid, SIGKILL);
            (void)waitpid(pid, NULL, 0);
            (void)snprintf(reason, REASON_SIZE, PROGRAM " backup list has not answered in %d s", ANSWER_S);
            return stopped ? STOPPED : UNKNOWN;
        }
    }
    int code = ended == pid && WIFEXITED(status) ? WEXITSTATUS(status) : -1;
    (void)snprintf(reason, REASON_SIZE, PROGRAM " backup list has failed");
    return code == HAS_BACKUPS || code == EMPTY ? (enum answer)code : UNKNOWN;
}

/* Replaces the reason by what the child has written, in a form that fits between the quotes of a log line. */
static void read_reason(int errors_fd, char *reason)
{
    ssize_t size = pread(errors_fd, reason, REASON_SIZE - 1, 0);
    for (ssize_t i = 0; i < size; i++) {
        reason[i] = reason[i] == '"' ? '\'' : (unsigned char)reason[i] < ' ' ? ' ' : reason[i];
    }
    if (size > 0) {
        reason[reason[size - 1] == ' ' ? size - 1 : size] = '\0';
    }
}

static enum answer ask(const char *config_path, const sigset_t *stopping, char *reason)
{
    enum answer answer = UNKNOWN;
    pid_t pid = 0;
    int errors_fd = memfd_create("errors", MFD_CLOEXEC);
    int number = errors_fd < 0 ? errno : start_list(config_path, errors_fd, &pid);
    if (number != 0 || pid == 0) {
        (void)snprintf(reason, REASON_SIZE, PROGRAM " cannot be run: %s", strerror(number));
    } else {
        answer = wait_for_list(pid, stopping, reason);
        read_reason(errors_fd, reason);
    }
    if (errors_fd >= 0) {
        (void)close(errors_fd);
    }
    return answer;
}

enum err archive_check(struct config *config, const char *config_path, const sigset_t *stopping,
                       struct problem *problem)
{
    config->joins_only = config->backup.to[0] != '\0';
    /* A node with `join` does not wait for the answer. It stays barred, because a reload may take that key away. */
    if (!config->joins_only || (config_finds_others(config) && config->expect == 0)) {
        return OK;
    }
    char reason[REASON_SIZE];
    log_event(LOG_INFO, "looking for backups", "archive=\"%s\" reason=\"this node has no data\"", config->backup.to);
    enum answer answer = ask(config_path, stopping, reason);
    if (answer == EMPTY || answer == STOPPED) {
        config->joins_only = false;
        return answer == EMPTY ? OK : ERR_STOPPED;
    }
    struct problem why, next;
    if (answer == HAS_BACKUPS) {
        problem_set(&why, "this node has no data, and the archive %s has backups", config->backup.to);
    } else {
        problem_set(&why, "this node has no data, and cannot tell whether the archive has backups (%s)", reason);
    }
    problem_set(
        &next,
        "%sTo bring the data back, stop holdfastd on one node, and run there: holdfastctl backup restore -f %s. "
        "To begin empty on purpose, set backup.to to an empty place on all nodes, and start them again",
        answer == HAS_BACKUPS ? "" : "Make the archive readable, and start the node again. ", config_path);
    if (config->member_count == 1 && !config->bootstrap && config->expect == 0) {
        problem_set(problem, "%s, so it creates no empty cluster. %s", why.text, next.text);
        return ERR_NO_CLUSTER;
    }
    log_event(LOG_WARNING, "will not create a cluster",
              "reason=\"%s\" next=\"Nothing, if the cluster still exists: the node joins it. %s\"", why.text,
              next.text);
    return OK;
}
