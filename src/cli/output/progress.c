/* SPDX-License-Identifier: Apache-2.0 */
/* progress.c: see progress.h. */
#include "progress.h"

#include "base/amount.h"
#include "cli/cli.h"
#include "cli/connection/grpc_channel.h"
#include "store/sqlite/io_hooks.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#define BURST_US        5000 /* work that was held up may make up for so much time */
#define REDRAW_MS       250
#define COLUMNS_DEFAULT 80
#define ERASE_LINE      "\r\033[K"

static bool is_live;

bool progress_live_begin(void)
{
    static char buffer[BUFSIZ];
    const char *terminal = getenv("TERM");
    bool can_erase = isatty(STDERR_FILENO) && (terminal == NULL || strcmp(terminal, "dumb") != 0);
    is_live = can_erase && setvbuf(stderr, buffer, _IOLBF, sizeof(buffer)) == 0;
    return is_live;
}

void progress_live_end(void)
{
    if (is_live) {
        (void)fflush(stderr);
        (void)setvbuf(stderr, NULL, _IONBF, 0);
        is_live = false;
    }
}

static void show_line(const char *line)
{
    struct winsize window = {0};
    bool has_width = ioctl(STDERR_FILENO, TIOCGWINSZ, &window) == 0 && window.ws_col > 0;
    fprintf(stderr, "%.*s", (has_width ? window.ws_col : COLUMNS_DEFAULT) - 1, line); /* it must not wrap */
    (void)fflush(stderr);
    /* This stays in the buffer until the next output, so any error message erases the live line first. */
    fputs(ERASE_LINE, stderr);
}

static void redraw(struct progress *p)
{
    uint64_t now_ms = grpc_channel_clock_ms();
    if (p->began_ms == 0) {
        p->began_ms = now_ms;
    } else if (now_ms - p->told_ms < REDRAW_MS) {
        return;
    }
    p->told_ms = now_ms;
    uint64_t rate = now_ms > p->began_ms ? p->bytes * 1000 / (now_ms - p->began_ms) : 0;
    uint64_t total = p->bytes <= p->all_bytes ? p->all_bytes : 0;
    int64_t left_s = total > 0 && rate > 0 ? (int64_t)((total - p->bytes) / rate) : -1;
    char files[64] = "", line[256];
    if (p->all_files > 0) {
        (void)snprintf(files, sizeof(files), ", %" PRIu64 " of %" PRIu64 " files", p->files, p->all_files);
    }
    (void)snprintf(line, sizeof(line), "%s: %s%s", p->what, amount_of_progress(p->bytes, total, rate, left_s).text,
                   files);
    show_line(line);
}

bool progress_is_due(uint64_t *told_ms)
{
    uint64_t now_ms = grpc_channel_clock_ms();
    bool due = *told_ms != 0 && now_ms - *told_ms >= CLI_PROGRESS_MS;
    *told_ms = due || *told_ms == 0 ? now_ms : *told_ms;
    return due;
}

static void pace(struct progress *p, uint64_t bytes)
{
    if (p->bytes_per_second > 0) {
        uint64_t now_us = grpc_channel_clock_ms() * 1000;
        const struct pacer_limits limits = {.credit_us = BURST_US, .debt_us = PACER_ANY_DEBT};
        pacer_charge(&p->pacer, bytes, p->bytes_per_second, limits, now_us);
        if (pacer_due_us(&p->pacer) >= now_us + 1000) {
            (void)poll(NULL, 0, (int)((pacer_due_us(&p->pacer) - now_us) / 1000));
        }
    }
}

void progress_add(struct progress *p, uint64_t bytes)
{
    p->bytes += bytes;
    if (is_live) {
        redraw(p);
    } else if (!p->only_live && progress_is_due(&p->told_ms)) {
        fprintf(stderr, "holdfastctl: %s: %" PRIu64 " MiB", p->what, p->bytes >> 20);
        if (p->all_files > 0) {
            fprintf(stderr, ", %" PRIu64 " of %" PRIu64 " files", p->files, p->all_files);
        }
        fprintf(stderr, "\n");
    }
    pace(p, bytes);
}

static void count_read(void *context, uint64_t bytes)
{
    progress_add(context, bytes);
}

void progress_follow_sqlite(struct progress *p)
{
    read_hook_set(p != NULL ? count_read : NULL, p);
}
