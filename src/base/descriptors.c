/* SPDX-License-Identifier: Apache-2.0 */
/* descriptors.c: see descriptors.h. */
#include "base/descriptors.h"

#include "base.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

void descriptors_visit(int first, void (*visit)(int fd, void *context), void *context)
{
    ASSERT(first >= 0);
    DIR *folder = opendir("/proc/self/fd");
    if (folder == NULL) {
        for (int fd = first; fd < DESCRIPTORS_TRIED_MAX; fd++) {
            if (fcntl(fd, F_GETFD) >= 0) {
                visit(fd, context);
            }
        }
        return;
    }
    for (const struct dirent *entry; (entry = readdir(folder)) != NULL;) {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        if (entry->d_name[0] != '.' && fd >= first && fd != dirfd(folder)) {
            visit(fd, context);
        }
    }
    (void)closedir(folder);
}

static void close_one(int fd, void *context)
{
    UNUSED(context);
    (void)close(fd);
}

void descriptors_close_from(int first)
{
    descriptors_visit(first, close_one, NULL);
}
