/* SPDX-License-Identifier: Apache-2.0 */
/* machine_memory.c: see machine_memory.h. */
#include "machine_memory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* The number after `label` at the start of a line; 0: there is none, or the value is "max". */
static uint64_t read_number(const char *path, const char *label)
{
    char line[256];
    uint64_t number = 0;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return 0;
    }
    while (number == 0 && fgets(line, sizeof(line), file) != NULL) {
        if (strncmp(line, label, strlen(label)) == 0) {
            number = strtoull(line + strlen(label), NULL, 10);
        }
    }
    (void)fclose(file);
    return number;
}

/* A path that is too long becomes empty. */
static const char *path_of(char out[PATH_MAX], const char *directory, const char *name)
{
    if (snprintf(out, PATH_MAX, "%s%s", directory, name) >= PATH_MAX) {
        out[0] = '\0';
    }
    return out;
}

/* Each ancestor's limit applies, too. A container may have its own group mounted at the top, although its path is that
 * of the host. The walk ends there in any case. With cgroup v1, memory.stat has the limits of hidden ancestors. */
static void apply_groups(const char *mount, const char *group, struct machine_memory *out)
{
    static const struct {
        const char *file, *label;
    } limits[] = {
        {"/memory.max", ""},
        {"/memory.high", ""},
        {"/memory.limit_in_bytes", ""},
        {"/memory.stat", "hierarchical_memory_limit "},
    };
    char directory[PATH_MAX], path[PATH_MAX];
    (void)path_of(directory, mount, group);
    for (char *end = directory + strlen(directory); end != NULL && end >= directory + strlen(mount);
         end = strrchr(directory, '/')) {
        *end = '\0';
        for (size_t i = 0; i < ARRAY_COUNT(limits); i++) {
            uint64_t bytes = read_number(path_of(path, directory, limits[i].file), limits[i].label);
            if (bytes != 0 && (out->bytes == 0 || bytes < out->bytes)) {
                out->bytes = bytes;
                (void)path_of(out->stat_path, directory, "/memory.stat");
            }
        }
    }
}

void machine_memory_find(const char *root, struct machine_memory *out)
{
    char path[PATH_MAX], line[PATH_MAX];
    *out = (struct machine_memory){.bytes = 1024 * read_number(path_of(path, root, "/proc/meminfo"), "MemTotal:")};
    FILE *groups = fopen(path_of(path, root, "/proc/self/cgroup"), "re");
    if (groups == NULL) {
        return;
    }
    while (fgets(line, sizeof(line), groups) != NULL) { /* ID:CONTROLLERS:PATH */
        line[strcspn(line, "\n")] = '\0';
        char *group = strstr(line, ":/");
        if (group == NULL) {
            continue;
        }
        *group++ = '\0';
        if (strcmp(line, "0:") == 0) {
            apply_groups(path_of(path, root, "/sys/fs/cgroup"), group, out);
        } else if (strstr(line, "memory") != NULL) {
            apply_groups(path_of(path, root, "/sys/fs/cgroup/memory"), group, out);
        }
    }
    (void)fclose(groups);
}

uint64_t machine_memory_used(const struct machine_memory *m)
{
    uint64_t socket_bytes = m->stat_path[0] != '\0' ? read_number(m->stat_path, "sock ") : 0; /* only in v2 */
    return 1024 * read_number("/proc/self/status", "RssAnon:") + socket_bytes;
}
