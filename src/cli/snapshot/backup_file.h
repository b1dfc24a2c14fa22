/* SPDX-License-Identifier: Apache-2.0 */
/*
 * backup_file.h: what the FILE of a snapshot command may be. Functions that fail have printed why.
 *
 * A backup goes into FILE.part, which replaces FILE at the end. If FILE is a link, the file behind it is replaced. "-",
 * a pipe and a character device are *streams*: they get the bytes as they come.
 *
 * Invariants
 *  1. Only a regular file is ever replaced, and only by a backup that is complete and on the disk.
 *  2. A process holds a lock on its FILE.part. So a FILE.part without a lock is left from a process that was killed.
 */
#ifndef HOLDFAST_CLI_BACKUP_FILE_H
#define HOLDFAST_CLI_BACKUP_FILE_H

#include "base.h"

#include <limits.h>
#include <signal.h>

struct backup_file {
    int fd;
    bool is_stream, is_stdout;
    uint64_t bytes; /* written so far */
    char path[PATH_MAX];
    char part_path[PATH_MAX + sizeof(".part")]; /* "": this process has none */
};

/*
 * Open FILE for a new backup. Call backup_file_close in any case.
 *
 * stream_mask  becomes the signal mask if FILE is a stream. A pipe may block for ever, and then a signal must end the
 *              process.
 */
MUST_USE bool backup_file_open(struct backup_file *file, const char *path, const sigset_t *stream_mask);
MUST_USE bool backup_file_write(struct backup_file *file, struct view bytes);
/* Discard what was written. A stream cannot do that. */
MUST_USE bool backup_file_rewind(struct backup_file *file);
/* The backup is complete: sync it, and put it in the place of FILE. */
MUST_USE bool backup_file_finish(struct backup_file *file);
/* Remove FILE.part, if it is still there. */
void backup_file_close(struct backup_file *file);

/* False: FILE is a stream or is compressed, so SQLite cannot read a backup from it. The reader reports all other
 * problems. */
MUST_USE bool backup_file_check_source(const char *path);

#endif
