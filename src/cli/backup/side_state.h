/* SPDX-License-Identifier: Apache-2.0 */
/* side_state.h: what an archive has beside the keys: leases, users, roles and the map. It turns their changes into
 * records. */
#ifndef HOLDFAST_CLI_SIDE_STATE_H
#define HOLDFAST_CLI_SIDE_STATE_H

#include "archive_file.h"

#include "holdfast.pb-c.h"

/* Zero-initialised is unknown. */
struct side_state {
    uint64_t digest;       /* of GetBackupStateResponse */
    struct buffer records; /* RECORD_LEASE by id, then RECORD_ROW by name */
};

/* response: must have its rows and leases. They get sorted. */
void side_state_set(struct side_state *s, Holdfast__V1__GetBackupStateResponse *response);
/* Appends the records that lead from one state to another. `from` may be unknown. */
void side_state_difference(const struct side_state *from, const struct side_state *to, struct buffer *out);
void side_state_free(struct side_state *s);

#endif
