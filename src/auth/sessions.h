/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sessions.h: the credentials that a client actor has found to be right, by their SHA-256. So a signature or a password
 * is checked once, and a simple token stays valid while it is in use.
 */
#ifndef HOLDFAST_CLIENT_SESSIONS_H
#define HOLDFAST_CLIENT_SESSIONS_H

#include "auth.h"
#include "base/id_map.h"

#define SESSIONS_MAX 16384 /* about 6 MiB; then a new session replaces one that expires early */

/* Zero-initialised is empty. */
struct sessions {
    struct id_map table;
    size_t wrong_count; /* signatures that were wrong in the second before wrong_until_us */
    uint64_t wrong_until_us;
};

/* NULL: unknown. Borrowed until the next sessions_put. */
const struct auth_login *sessions_find(const struct sessions *s, const uint8_t digest[SESSION_DIGEST_BYTES]);
/* Adds or replaces the session. */
void sessions_put(struct sessions *s, const uint8_t digest[SESSION_DIGEST_BYTES], const struct auth_login *login);
void sessions_free(struct sessions *s);

#endif
