/* SPDX-License-Identifier: Apache-2.0 */
/* peer_certificate.h: a node is the member that its certificate names. The listener and the peer actors check that. */
#ifndef HOLDFAST_PEER_CERTIFICATE_H
#define HOLDFAST_PEER_CERTIFICATE_H

#include "net/peer_handshake.h"
#include "net/tls.h"

/* May the other side of the connection be node `other`? Always true without TLS. own: this node's name. */
static inline bool peer_certificate_names(const struct tls *tls, const char *own, const char *other,
                                          struct peer_refusal *why)
{
    char subject[2 * MEMBER_NAME_MAX];
    if (tls == NULL || tls_names_node(tls, other)) {
        return true;
    }
    tls_subject(tls, subject, sizeof(subject));
    peer_handshake_wrong_certificate(own, other, subject, why);
    return false;
}

#endif
