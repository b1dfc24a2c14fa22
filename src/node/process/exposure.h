/* SPDX-License-Identifier: Apache-2.0 */
/*
 * exposure.h: keeps a node from serving other machines without credentials, and says what `insecure` leaves open
 * (docs/decisions/0252-secure-by-default.md).
 */
#ifndef HOLDFAST_NODE_EXPOSURE_H
#define HOLDFAST_NODE_EXPOSURE_H

#include "config.h"

/*
 * Sets config->exposure, and decides whether the node may start. False: the reason has been printed.
 *
 * A node that relies on `auth enable` starts if its files say that authentication may be on. It then serves clients
 * only while that is so (access_awaits_auth).
 */
MUST_USE bool exposure_allows_start(struct config *config, const char *path);

/* Whether exposure_allows_start has relied on this address of listen_peer or listen_client being local. */
bool exposure_needs_loopback(const struct config *config, bool peers, const struct listen_address *address);

enum exposure_moment {
    EXPOSURE_CHECK,    /* --check-config, which reads in the data directory whether authentication is on */
    EXPOSURE_START,    /* at the start: the warnings that do not depend on authentication */
    EXPOSURE_AUTH_OFF, /* the node has learned that authentication is off, at its start or later */
    EXPOSURE_AUTH_ON,
};

/* Log the warnings of this moment. */
void exposure_warn(const struct config *config, enum exposure_moment moment);

#endif
