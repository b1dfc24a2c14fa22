/* SPDX-License-Identifier: Apache-2.0 */
/*
 * logouts.h: lets a user's other log-ins outlive a log-out.
 *
 * A log-out is an AUTH_USER_PASSWORD that sets the same hash again. For the replicated state that ends all log-ins of
 * the user, so no restart, snapshot or older version brings the token back, and nothing has to be stored for it.
 *
 * The change also names the token in its `key`. A client actor that sees it applied remembers that, and goes on
 * accepting the user's other log-ins. Forgetting is always safe: those clients then log in again.
 */
#ifndef HOLDFAST_AUTH_LOGOUTS_H
#define HOLDFAST_AUTH_LOGOUTS_H

#include "auth.h"

#define LOGOUTS_MAX 1024 /* then a new one replaces the oldest */

/* Zero-initialised is empty. */
struct logouts {
    struct logout {
        uint64_t before, after; /* the user's password_revision. No other change has the revision `after` */
        uint64_t token_id;
    } ring[LOGOUTS_MAX];
    uint64_t count; /* of all that were noted */
};

/* The change that logs this token of the user out. Its key points into `room`. */
struct auth_change logouts_change(const struct auth_user *user, uint64_t token_id, uint8_t room[sizeof(uint64_t)]);
/* Call it for each change, just before that is applied to `auth`. */
void logouts_note(struct logouts *l, const struct auth *auth, const struct auth_change *change);
/* Whether the user has kept the password since a log-in at this revision, and has logged out only other tokens.
 * token_id 0: the token is not known, so any log-out may have ended it. */
bool logouts_spare(const struct logouts *l, const struct auth_user *user, uint64_t revision, uint64_t token_id);

#endif
