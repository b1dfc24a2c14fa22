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

#endif
