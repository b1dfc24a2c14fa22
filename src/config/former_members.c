/* SPDX-License-Identifier: Apache-2.0 */
/* former_members.c: see former_members.h. */
#include "former_members.h"

#include "text.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct path {
    char text[PATH_MAX + sizeof(FORMER_MEMBERS_FILE) + 1];
};

static struct path path_of(const struct config *config)
{
    struct path path;
    (void)snprintf(path.text, sizeof(path.text), "%s/" FORMER_MEMBERS_FILE, config->data_dir);
    return path;
}

static bool has_address(const struct config *config, struct view address)
{
    bool has = false;
    for (size_t i = 0; i < config->member_count; i++) {
        has = has || view_equal(address, view_of_text(config->members[i].peer));
    }
    for (size_t i = 0; i < config->join_count; i++) {
        has = has || view_equal(address, view_of_text(config->join[i]));
    }
    return has;
}

bool former_members_continue(const struct config *config, const char *addresses)
{
    for (const char *end = NULL; (end = strchr(addresses, '\n')) != NULL; addresses = end + 1) {
        if (has_address(config, view_of(addresses, (size_t)(end - addresses)))) {
            return true;
        }
    }
    return config_discovers(config);
}

/* Root may write the file, and the service's user must read it. */
static bool give_to_owner(int fd, const char *data_dir)
{
    struct stat folder;
    return geteuid() != 0 || (stat(data_dir, &folder) == 0 && fchown(fd, folder.st_uid, folder.st_gid) == 0);
}

enum err former_members_write(const struct config *config, const char *addresses, struct problem *problem)
{
    const struct path path = path_of(config);
    (void)unlink(path.text); /* it may belong to another user */
    /* DNS discovery finds the members itself, and their old addresses may belong to other machines by now. */
    if (!former_members_continue(config, addresses) || config_discovers(config)) {
        return OK;
    }
    int fd = open(path.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    bool written =
        fd >= 0 && give_to_owner(fd, config->data_dir) && dprintf(fd, "%s", addresses) >= 0 && fsync(fd) == 0;
    if (!written) {
        problem_set(problem, "%s cannot be written: %s", path.text, errno_text(errno));
    }
    if (fd >= 0) {
        (void)close(fd);
    }
    return written ? OK : ERR_IO;
}

void former_members_load(struct config *config)
{
    char line[MEMBER_ADDRESS_MAX + 2];
    FILE *file = fopen(path_of(config).text, "re");
    if (file == NULL) {
        return;
    }
    while (config->join_count < CONFIG_JOIN_MAX && fgets(line, sizeof(line), file) != NULL) {
        size_t size = strcspn(line, "\n");
        if (size > 0 && line[size] == '\n' && !has_address(config, view_of(line, size))) {
            line[size] = '\0';
            text_copy(config->join[config->join_count++], sizeof(config->join[0]), line);
        }
    }
    (void)fclose(file);
}
