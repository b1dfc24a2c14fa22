/* SPDX-License-Identifier: Apache-2.0 */
/*
 * side_state.h: the *side state* is what an archive has besides the keys: leases, users, roles and the partition map.
 * This module turns changes of that state into records (archive_file.h).
 */
#ifndef HOLDFAST_CLI_SIDE_STATE_H
#define HOLDFAST_CLI_SIDE_STATE_H

#include "archive_file.h"

#include "holdfast.pb-c.h"

/* A zero-initialised struct means that the state is not known. */
struct side_state {
    uint64_t digest;       /* of GetBackupStateResponse */
    struct buffer records; /* RECORD_LEASE by id, then RECORD_ROW by name */
};

/* Fills `s` with sorted records of the response's leases and rows. The response must include them. */
void side_state_set(struct side_state *s, Holdfast__V1__GetBackupStateResponse *response);
/* Appends the records that lead from one state to another. `from` may be unknown. */
void side_state_difference(const struct side_state *from, const struct side_state *to, struct buffer *out);
/* Appends the records of the shared leases (shared_lease.h). */
void side_state_shared_leases(const struct side_state *s, struct buffer *out);
void side_state_free(struct side_state *s);

#endif
