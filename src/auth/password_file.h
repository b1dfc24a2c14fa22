/* SPDX-License-Identifier: Apache-2.0 */
/* password_file.h: reads the file that auth.root_password_file names. */
#ifndef HOLDFAST_AUTH_PASSWORD_FILE_H
#define HOLDFAST_AUTH_PASSWORD_FILE_H

#include "auth.h"

struct password_file {
    char password[PASSWORD_MAX + 1]; /* never empty */
    uint64_t modified_ms;            /* the file's modification time, since 1970 */
};

/*
 * Reads the first line as holdfastctl's --password-file does: without a byte-order mark and without LF or CRLF. It
 * follows symbolic links and accepts any mode, because Kubernetes mounts a Secret as 0644 by default.
 *
 * ERR_CONFIG: the file is unreadable or not regular, or the line is not a password of 1 to PASSWORD_MAX bytes. *problem
 * then names the setting and the path but none of the contents, and *out is unchanged.
 */
MUST_USE enum err password_file_read(const char *path, struct password_file *out, struct problem *problem);

#endif
