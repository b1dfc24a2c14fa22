/* SPDX-License-Identifier: Apache-2.0 */
/* password.h: hashes of passwords, with bcrypt of libxcrypt. One hash takes about 50 ms at cost 10. */
#ifndef HOLDFAST_AUTH_PASSWORD_H
#define HOLDFAST_AUTH_PASSWORD_H

#include "auth.h"

#define PASSWORD_VERSION_MAX ((UINT64_C(1) << 48) - 1)

/* False: the password is too long or has a zero byte, so bcrypt would ignore a part of it. */
MUST_USE bool password_copy(struct view password, char out[PASSWORD_MAX + 1]);
/* Hashes with a new salt from the kernel. cost: CONFIG_BCRYPT_COST_MIN to CONFIG_BCRYPT_COST_MAX. */
void password_hash(const char *password, unsigned cost, char out[AUTH_HASH_SIZE + 1]);
/*
 * As password_hash, but a part of the salt is a *stamp*: a version from 1 to PASSWORD_VERSION_MAX, and a checksum of
 * the cluster ID. The result is an ordinary bcrypt hash whose salt still has 50 random bits.
 */
void password_hash_stamped(const char *password, unsigned cost, uint64_t cluster_id, uint64_t version,
                           char out[AUTH_HASH_SIZE + 1]);
/* The version in the hash's stamp. 0: it is not a hash, has no stamp, or has that of another cluster. */
uint64_t password_version(const char *hash, uint64_t cluster_id);
bool password_matches(const char *password, const char *hash);
/* Whether the text has the form of a bcrypt hash, with a cost that the configuration could have. */
bool password_is_hash(const char *text);

#endif
