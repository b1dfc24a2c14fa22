/* SPDX-License-Identifier: Apache-2.0 */
/* expiry.h: keys with a TTL (shared_lease.h): the lease to put one with, and the time that it has left. */
#ifndef HOLDFAST_CLI_EXPIRY_H
#define HOLDFAST_CLI_EXPIRY_H

#include "base/id_map.h"
#include "cli/connection/session.h"

/* Asks for the lease with which the key ends after --ttl. A failure has been explained. */
enum cli_exit expiry_lease(struct cli_session *session, struct view key, int64_t *lease);

/* The leases that were asked about. Zero-initialised is empty. */
struct expiry_times {
    struct id_map left_s; /* an int64_t for each lease */
};

/* The seconds that a key with this lease has left. -1: it has no TTL, or the cluster does not say. */
int64_t expiry_left_s(struct expiry_times *times, struct cli_session *session, int64_t lease);
void expiry_times_free(struct expiry_times *times);

#endif
