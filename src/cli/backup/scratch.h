/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scratch.h: a private folder in TMPDIR or /var/tmp, for one restored file. A process has at most one.
 *
 * The file has all keys, and may be large. So SIGINT, SIGTERM, SIGHUP and SIGPIPE remove it, and scratch_make removes
 * those that killed processes of the same user have left.
 */
#ifndef HOLDFAST_CLI_SCRATCH_H
#define HOLDFAST_CLI_SCRATCH_H

#include "base.h"

/* TMPDIR or /var/tmp. */
const char *scratch_parent(void);
/* *out: borrowed until scratch_remove. ERR_IO. */
MUST_USE enum err scratch_make(const char **out, struct problem *problem);
/* The path of the file, which is BACKUP_WRITER_FILE in the folder. Borrowed likewise. */
const char *scratch_file(void);
/* As host_file_evict, for that file. */
MUST_USE enum err scratch_evict(void);
void scratch_remove(void); /* harmless if there is none */

#endif
