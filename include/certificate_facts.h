/* SPDX-License-Identifier: Apache-2.0 */
/* certificate_facts.h: what a node reports about its certificates, in its metrics and in its status. */
#ifndef HOLDFAST_CERTIFICATE_FACTS_H
#define HOLDFAST_CERTIFICATE_FACTS_H

#include "base.h"

#define DAY_S                 INT64_C(86400)
#define CERTIFICATE_WARNING_S (14 * DAY_S)
#define CERTIFICATES_MAX      4

struct certificate_fact {
    char name[sizeof("client_ca")]; /* "client", "client_ca", "peer" or "peer_ca" */
    int64_t expires_s;              /* seconds since 1970 */
    int64_t remaining_s;            /* negative: it has expired */
};

struct certificate_facts {
    size_t count;
    struct certificate_fact items[CERTIFICATES_MAX];
    bool files_invalid; /* the files have changed, but the node cannot use them */
};

#define EXPIRING_CLIENTS_MAX     16
#define EXPIRING_CLIENT_NAME_MAX 255
#define EXPIRING_CLIENT_HIDDEN   "(hidden)" /* replaces the name for callers who may not know it */

/* The connected clients whose certificates have less than CERTIFICATE_WARNING_S left, one item for each name. */
struct expiring_clients {
    size_t count;
    struct expiring_client {
        char name[EXPIRING_CLIENT_NAME_MAX + 1]; /* the common name, in UTF-8; "": it has none */
        int64_t remaining_s;                     /* the least under this name */
    } items[EXPIRING_CLIENTS_MAX];
    bool more; /* others are left out; they expire later */
};

#endif
