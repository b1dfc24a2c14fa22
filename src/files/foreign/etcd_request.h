/* SPDX-License-Identifier: Apache-2.0 */
/* etcd_request.h: says what a request of etcd's log would do to a database. The request may be hostile. */
#ifndef HOLDFAST_FILES_ETCD_REQUEST_H
#define HOLDFAST_FILES_ETCD_REQUEST_H

#include "auth.h"
#include "command.h"

/* The database. The functions answer as backup_first_key and backup_lease_ttl do (restore.h). */
struct etcd_state {
    const struct auth *auth;
    enum err (*first_key)(void *context, struct view from, struct key_value *out);
    enum err (*lease_ttl)(void *context, int64_t id, int64_t *ttl_s);
    void *context;
};

/* The last three values are for requests about a lease that the database does not have. */
enum etcd_effect {
    ETCD_NO_EFFECT,
    ETCD_MAY_WRITE, /* keys, leases or users; also if the request cannot be judged */
    ETCD_GRANTS,
    ETCD_REVOKES,
    ETCD_NEEDS_LEASE, /* a put with that lease, which writes only if an earlier entry has granted it */
};

enum etcd_effect etcd_request_effect(const struct etcd_state *state, struct view request, int64_t *lease);

#endif
