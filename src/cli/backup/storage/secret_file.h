/* SPDX-License-Identifier: Apache-2.0 */
/*
 * secret_file.h: reads a text file with keys, also with the byte-order mark and the line ends of Windows.
 *
 * The path "-" is standard input. It and other pipes can be read only once, so the process remembers what they had. A
 * key can thus come from ssh or from a password manager, and never lie on this machine's disk.
 */
#ifndef HOLDFAST_CLI_SECRET_FILE_H
#define HOLDFAST_CLI_SECRET_FILE_H

#include "base.h"

#define SECRET_FILE_BYTES_MAX ((size_t)256 << 10)

struct secret_file {
    const char *name; /* for messages: the path, or "standard input" */
    struct bytes content;
    struct view rest; /* the lines that have not been taken */
    unsigned line;    /* the number of the last one that has been taken */
};

/*
 * path  borrowed until secret_file_close
 *
 * ERR_CONFIG: it cannot be read, is too large, or is UTF-16. The problem begins with the file's name, and nothing must
 * be closed.
 */
MUST_USE enum err secret_file_open(const char *path, struct secret_file *out, struct problem *problem);
/* Takes the next line that is neither empty nor a comment, without the blanks around it. False: there is none. */
bool secret_file_next(struct secret_file *file, struct view *line);
/* Overwrites the content, and frees it. */
void secret_file_close(struct secret_file *file);

/* A part of a line without the blanks around it. */
struct view secret_file_trim(struct view text);

#endif
