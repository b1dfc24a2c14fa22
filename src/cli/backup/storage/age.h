/* SPDX-License-Identifier: Apache-2.0 */
/* age.h: encryption to a public key in the format of age (X25519), so that `age -d` opens a file without holdfast. */
#ifndef HOLDFAST_CLI_AGE_H
#define HOLDFAST_CLI_AGE_H

#include "base.h"

/* recipients: one or more "age1...", separated by commas or blanks. Replaces the contents of `out`. ERR_INVALID. */
MUST_USE enum err age_encrypt(const char *recipients, struct view plain, struct buffer *out, struct problem *problem);
/*
 * identity_file: as age-keygen writes it; it may have several keys. Replaces the contents of `out`.
 * ERR_CONFIG: that file cannot be used. ERR_PERMISSION_DENIED: none of its keys fits. ERR_CORRUPT.
 */
MUST_USE enum err age_decrypt(const char *identity_file, struct view sealed, struct buffer *out,
                              struct problem *problem);

#endif
