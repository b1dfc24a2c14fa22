/* SPDX-License-Identifier: Apache-2.0 */
/* config_dev.c: see config_dev.h. */
#include "config_dev.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX "holdfast-dev-"

const char *config_dev_parent(void)
{
    const char *parent = getenv("TMPDIR");
    return parent != NULL && parent[0] != '\0' ? parent : "/tmp";
}

bool config_dev_make(char directory[PATH_MAX])
{
    if (realpath(config_dev_parent(), directory) == NULL) {
        return false;
    }
    size_t size = strlen(directory);
    (void)snprintf(directory + size, PATH_MAX - size, "/" PREFIX "XXXXXX");
    if (mkdtemp(directory) == NULL) {
        return false;
    }
    /* The descriptor stays open. On a file system without locks the node still runs, but is not found. */
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)flock(fd, LOCK_EX);
    }
    return true;
}

/* Any user can create entries in the parent, so neither a link nor another user's directory counts. */
static bool is_own_and_running(DIR *parent, const char *name)
{
    if (strncmp(name, PREFIX, strlen(PREFIX)) != 0) {
        return false;
    }
    int fd = openat(dirfd(parent), name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    struct stat facts;
    bool is_own = fstat(fd, &facts) == 0 && facts.st_uid == geteuid() && (facts.st_mode & (S_IRWXG | S_IRWXO)) == 0;
    bool is_running = is_own && flock(fd, LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    (void)close(fd);
    return is_running;
}

enum err config_dev_or_default(const char *default_path, char path[PATH_MAX], struct problem *problem)
{
    (void)snprintf(path, PATH_MAX, "%s", default_path);
    if (access(default_path, F_OK) == 0 || errno != ENOENT) {
        return OK;
    }
    const char *parent_path = config_dev_parent();
    DIR *parent = opendir(parent_path);
    if (parent == NULL) {
        return OK;
    }
    size_t count = 0;
    for (const struct dirent *entry; (entry = readdir(parent)) != NULL;) {
        if (is_own_and_running(parent, entry->d_name)) {
            (void)snprintf(path, PATH_MAX, "%s/%s" CONFIG_DEV_FILE, parent_path, entry->d_name);
            count++;
        }
    }
    (void)closedir(parent);
    if (count > 1) {
        problem_set(problem, "%zu nodes run with --dev; name the configuration file of one, such as %s", count, path);
        return ERR_CONFIG;
    }
    return OK;
}
