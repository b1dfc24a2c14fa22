/* SPDX-License-Identifier: Apache-2.0 */
/* progress.h: long work on bytes. It says how far it is, and can be slowed down so that a node on the same machine does
 * not notice it. */
#ifndef HOLDFAST_CLI_PROGRESS_H
#define HOLDFAST_CLI_PROGRESS_H

#include "base/pacer.h"

struct progress {
    const char *what;          /* "restoring" */
    uint64_t bytes_per_second; /* 0: no limit */
    uint64_t files, all_files; /* the caller counts them; all_files 0: unknown */
    uint64_t bytes, all_bytes; /* all_bytes 0: unknown */
    bool only_live;            /* it prints nothing but the live line */

    /* private to progress.c */
    uint64_t began_ms, told_ms;
    struct pacer pacer;
};

/* True once in CLI_PROGRESS_MS. *told_ms begins as 0, or as the time when the work began. */
bool progress_is_due(uint64_t *told_ms);
/* Counts the bytes, sleeps if the work is too fast, and updates the live line. Without one, it prints a line to stderr
 * every CLI_PROGRESS_MS. */
void progress_add(struct progress *p, uint64_t bytes);
/* From now on, `p` counts all bytes that SQLite reads from files. So a single long statement shows progress too. NULL
 * ends that. */
void progress_follow_sqlite(struct progress *p);

/*
 * If stderr is a terminal, progress is shown between these calls in a *live line*, which is redrawn in place and erased
 * at the end. Meanwhile the caller may print whole lines to stderr, but nothing to stdout. Returns whether there is a
 * live line.
 */
bool progress_live_begin(void);
void progress_live_end(void);

#endif
