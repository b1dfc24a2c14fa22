/* SPDX-License-Identifier: Apache-2.0 */
/* password.h: hashes of passwords, with bcrypt of libxcrypt. One hash takes about 50 ms at cost 10. */
#ifndef HOLDFAST_AUTH_PASSWORD_H
#define HOLDFAST_AUTH_PASSWORD_H

#include "auth.h"

/* False: the password is too long or has a zero byte, so bcrypt would ignore a part of it. */
MUST_USE bool password_copy(struct view password, char out[PASSWORD_MAX + 1]);
/* Hashes with a new salt from the kernel. cost: CONFIG_BCRYPT_COST_MIN to CONFIG_BCRYPT_COST_MAX. */
void password_hash(const char *password, unsigned cost, char out[AUTH_HASH_SIZE + 1]);
bool password_matches(const char *password, const char *hash);
/* Whether the text has the form of a bcrypt hash, with a cost that the configuration could have. */
bool password_is_hash(const char *text);

#endif
