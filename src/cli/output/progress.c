/* SPDX-License-Identifier: Apache-2.0 */
/* progress.c: see progress.h. */
#include "progress.h"

#include "cli/cli.h"
#include "cli/connection/grpc_channel.h"
#include "store/read_hook.h"

#include <poll.h>

#define BURST_US 5000 /* work that was held up may make up for so much time */

bool progress_is_due(uint64_t *told_ms)
{
    uint64_t now_ms = grpc_channel_clock_ms();
    bool due = *told_ms != 0 && now_ms - *told_ms >= CLI_PROGRESS_MS;
    *told_ms = due || *told_ms == 0 ? now_ms : *told_ms;
    return due;
}

void progress_add(struct progress *p, uint64_t bytes)
{
    p->bytes += bytes;
    if (progress_is_due(&p->told_ms)) {
        fprintf(stderr, "holdfastctl: %s: %" PRIu64 " MiB", p->what, p->bytes >> 20);
        if (p->all_files > 0) {
            fprintf(stderr, ", %" PRIu64 " of %" PRIu64 " files", p->files, p->all_files);
        }
        fprintf(stderr, "\n");
    }
    progress_pace(p, bytes);
}

void progress_pace(struct progress *p, uint64_t bytes)
{
    if (p->bytes_per_second > 0) {
        uint64_t now_us = grpc_channel_clock_ms() * 1000;
        p->free_us = MAX(p->free_us, now_us - BURST_US) + bytes * 1000000 / p->bytes_per_second;
        if (p->free_us >= now_us + 1000) {
            (void)poll(NULL, 0, (int)((p->free_us - now_us) / 1000));
        }
    }
}

static void count_read(void *context, uint64_t bytes)
{
    progress_add(context, bytes);
}

void progress_follow_sqlite(struct progress *p)
{
    read_hook_set(p != NULL ? count_read : NULL, p);
}
