/* SPDX-License-Identifier: Apache-2.0 */
/* peer_certificate.h: a node is the member that its certificate names. The listener and the peer actors check that. */
#ifndef HOLDFAST_PEER_CERTIFICATE_H
#define HOLDFAST_PEER_CERTIFICATE_H

#include "net/peer_handshake.h"
#include "net/tls.h"

#include <string.h>

/*
 * May a certificate that is valid for many hosts be that of node `other`? Not if its common name is another member: then the
 * wildcard is only there for clients.
 */
static inline bool peer_certificate_fits(const struct tls *tls, const struct configuration *members, const char *own,
                                         const char *other, const char *address)
{
    const char *common_name = tls_common_name(tls) != NULL ? tls_common_name(tls) : "";
    bool of_another = strcmp(common_name, own) == 0;
    for (const struct member *m = members->members; m < members->members + members->count; m++) {
        of_another = of_another || (common_name[0] != '\0' && strcmp(m->name, common_name) == 0);
        address = strcmp(m->name, other) == 0 ? m->peer : address;
    }
    return !of_another && tls_fits_node(tls, other, address);
}

/*
 * May the other side of the connection be node `other`? Always true without TLS.
 *
 * shared   peer_tls.shared_name
 * own      this node's name
 * address  the peer address of `other`, in case that it is not among the members
 */
static inline bool peer_certificate_names(const struct tls *tls, const char *shared,
                                          const struct configuration *members, const char *own, const char *other,
                                          const char *address, struct peer_refusal *why)
{
    char subject[2 * MEMBER_NAME_MAX];
    if (tls == NULL || tls_names_node(tls, other) || (shared[0] != '\0' && tls_names_node(tls, shared)) ||
        peer_certificate_fits(tls, members, own, other, address)) {
        return true;
    }
    tls_subject(tls, subject, sizeof(subject));
    peer_handshake_wrong_certificate(own, other, subject, why);
    return false;
}

#endif
