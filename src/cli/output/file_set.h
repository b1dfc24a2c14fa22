/* SPDX-License-Identifier: Apache-2.0 */
/*
 * file_set.h: the files that one command writes, all or none. They stay in memory until file_set_write, and so does the
 * report about them.
 *
 * file_set_write first writes and syncs each file under a temporary name. Then it renames them, and keeps the old ones
 * until all are in place. After an error it puts the old ones back. Signals are blocked meanwhile, so only
 * SIGKILL or a power cut can leave some files new and others old.
 */
#ifndef HOLDFAST_CLI_FILE_SET_H
#define HOLDFAST_CLI_FILE_SET_H

#include "net/tls_context.h"

#include <sys/types.h>

/* All zero is an empty set. No two files have the same path. */
struct file_set {
    struct planned_file *files;
    size_t count, capacity;
    struct buffer report;
};

/* Add a file, or give it another content. path and content are copied. A replaced file keeps its owner and group. */
void file_set_add(struct file_set *set, const char *path, struct view content, mode_t mode);
/* Add a line for standard error, without its line end. */
void file_set_report(struct file_set *set, const char *format, ...) PRINTF_LIKE(2, 3);
/* As file_set_add, with the line "created PATH" or "replaced PATH". */
void file_set_add_reported(struct file_set *set, const char *path, struct view content, mode_t mode);

/* Whether the set or the disk has the file. */
bool file_set_exists(const struct file_set *set, const char *path);
/* As tls_files_read, but a file of the set counts instead of that on the disk. False: the error has been printed. */
MUST_USE bool file_set_read(const struct file_set *set, struct tls_files *files);

/* Write all files, with the folders that they need, and print the report. False: the error has been printed. */
MUST_USE bool file_set_write(struct file_set *set);
void file_set_free(struct file_set *set);

#endif
