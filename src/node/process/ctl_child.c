/* SPDX-License-Identifier: Apache-2.0 */
/* ctl_child.c: see ctl_child.h. */
#include "ctl_child.h"

#include "base/descriptors.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The program beside this one, or else its name for a search in PATH. */
static void find_program(char *out, size_t size)
{
    char own[PATH_MAX] = "";
    const char *slash = readlink("/proc/self/exe", own, sizeof(own) - 1) > 0 ? strrchr(own, '/') : NULL;
    (void)snprintf(out, size, "%.*s" CTL_CHILD_PROGRAM, slash != NULL ? (int)(slash + 1 - own) : 0, own);
    if (access(out, X_OK) != 0) {
        (void)snprintf(out, size, CTL_CHILD_PROGRAM);
    }
}

/* The node opens its own files with close-on-exec. Those that it has inherited lack that flag. */
static void close_in_child(int fd, void *files)
{
    if (fcntl(fd, F_GETFD) == 0) {
        (void)posix_spawn_file_actions_addclose(files, fd);
    }
}

static int spawn(char *const *words, int output_fd, int errors_fd, pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none;
    sigemptyset(&none);
    (void)posix_spawn_file_actions_init(&files);
    (void)posix_spawn_file_actions_adddup2(&files, errors_fd, STDERR_FILENO);
    (void)posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    if (output_fd >= 0) {
        (void)posix_spawn_file_actions_adddup2(&files, output_fd, STDOUT_FILENO);
    } else {
        (void)posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);
    }
    descriptors_visit(STDERR_FILENO + 1, close_in_child, &files);
    (void)posix_spawnattr_init(&attributes);
    (void)posix_spawnattr_setsigmask(&attributes, &none);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    int number = posix_spawnp(pid, words[0], &files, &attributes, words, environ);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&files);
    return number;
}

int ctl_child_start(const char *const *arguments, int output_fd, int errors_fd, pid_t *pid)
{
    char program[PATH_MAX + sizeof(CTL_CHILD_PROGRAM)];
    find_program(program, sizeof(program));
    char *words[1 + CTL_CHILD_ARGUMENTS_MAX + 1] = {program};
    size_t count = 0;
    for (; arguments[count] != NULL; count++) {
        ASSERT(count < CTL_CHILD_ARGUMENTS_MAX);
        words[1 + count] = mem_strdup(arguments[count]); /* posix_spawn takes no const */
    }
    int number = spawn(words, output_fd, errors_fd, pid);
    for (; count > 0; count--) {
        mem_free(words[count]);
    }
    return number;
}
