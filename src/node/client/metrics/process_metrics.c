/* SPDX-License-Identifier: Apache-2.0 */
/*
 * process_metrics.c: see process_metrics.h.
 */
#include "process_metrics.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define STAT_START_FIELD 20 /* starttime, field 22 of proc(5): the name is field 2, and counting starts after it */

/* Read the beginning of a file as a text. False: there is none. */
static bool read_file(const char *path, char *out, size_t size)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    ssize_t got = read(fd, out, size - 1);
    (void)close(fd);
    out[MAX(got, 0)] = 0;
    return got > 0;
}

/* When the machine started, in seconds since 1970; negative: unknown. */
static double boot_time_s(void)
{
    char text[16384];
    const char *at = read_file("/proc/stat", text, sizeof text) ? strstr(text, "\nbtime ") : NULL;
    return at != NULL ? strtod(at + strlen("\nbtime "), NULL) : -1;
}

/* When the process started, in seconds since 1970; negative: unknown. */
static double start_time_s(void)
{
    char text[1024];
    double boot_s = boot_time_s();
    /* The name may have any characters, also blanks and brackets. */
    char *at = read_file("/proc/self/stat", text, sizeof text) ? strrchr(text, ')') : NULL;
    for (size_t field = 0; at != NULL && field < STAT_START_FIELD; field++) {
        at = strchr(at + 1, ' ');
    }
    return at != NULL && boot_s >= 0 ? boot_s + strtod(at, NULL) / (double)sysconf(_SC_CLK_TCK) : -1;
}

static void read_memory(struct process_metrics *out)
{
    char text[256];
    char *rest = NULL;
    if (read_file("/proc/self/statm", text, sizeof text)) {
        out->virtual_bytes = strtoll(text, &rest, 10) * sysconf(_SC_PAGESIZE);
        out->resident_bytes = strtoll(rest, NULL, 10) * sysconf(_SC_PAGESIZE);
    }
}

/* Counting needs a descriptor itself. If none is left, the count is the limit. */
static int64_t count_descriptors(int64_t limit)
{
    DIR *all = opendir("/proc/self/fd");
    int64_t count = -1;
    if (all == NULL) {
        return errno == EMFILE ? limit : -1;
    }
    /* do not count ".", ".." and the descriptor of this directory */
    for (count = -3; readdir(all) != NULL; count++) {}
    (void)closedir(all);
    return count;
}

void process_metrics_read_usage(struct process_metrics *out)
{
    struct rusage usage;
    *out = (struct process_metrics){
        .cpu_s = -1, .start_s = -1, .resident_bytes = -1, .virtual_bytes = -1, .open_fds = -1, .max_fds = -1};
    read_memory(out);
    if (getrusage(RUSAGE_SELF, &usage) == 0) {
        out->cpu_s = (double)(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
                     (double)(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) * 1e-6;
    }
}

void process_metrics_read(struct process_metrics *out)
{
    struct rlimit limit;
    process_metrics_read_usage(out);
    out->start_s = start_time_s();
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0) {
        out->max_fds = (int64_t)limit.rlim_cur;
    }
    out->open_fds = count_descriptors(out->max_fds);
}
