/* SPDX-License-Identifier: Apache-2.0 */
/*
 * peer_handshake.h: decides whether two nodes may talk to each other, from what each says about itself. The accepting
 * node checks a HELLO, the dialling node a WELCOME, and both check again when a node's identity changes. Pure
 * functions; peer_wire.h has the encoding.
 *
 * A refusal is one sentence that names both nodes, the mismatch and what to do. Both nodes log the same sentence.
 *
 * Invariants
 *  1. A node is accepted only if all of this holds:
 *     (a) both speak a common protocol version, and the other node understands the feature level in use;
 *     (b) the cluster names are equal, and the cluster ids where both are known;
 *     (c) the dialling node meant to reach this node;
 *     (d) its name is expected here, or one of the two nodes joins the other;
 *     (e) its member id was not removed, and belongs to its name where that is known (trap 42, 45).
 *     There are two exceptions to (e). An empty node may replace a member that is not connected; the leader then
 *     decides about the exchange. A node that has this cluster's log may have an unknown id, because it may have
 *     replaced a member while this node was away.
 *  2. During one run of a node (boot id) its knowledge only grows: an empty node may become non-empty, and an unknown
 *     cluster id known, never the reverse.
 *  3. Boot numbers of a member never fall. A node with an older number has lost promises that it made since. It is
 *     refused with ERR_OLDER_FILES and must join again as a new member.
 *  4. A node with the `joined_as` of a member is refused, and gets the id of that member. A node with an emptied disk
 *     has drawn another id, so it never gets the id under which it may have voted.
 */
#ifndef HOLDFAST_NET_PEER_HANDSHAKE_H
#define HOLDFAST_NET_PEER_HANDSHAKE_H

#include "config.h"
#include "peer_wire.h"

/* The facts that the deciding node knows. All borrowed. */
struct handshake_facts {
    const struct peer_hello *own;
    const struct configuration *configuration; /* count 0: not known yet */
    uint16_t version_min, version_max;
    const char *expected; /* the one name that the dialling node wants; "": any; NULL: any of `names` */
    bool accepts_joining; /* unexpected names are accepted if one node joins the other */
    /* starts of members that an earlier process of this node has seen; NULL: none */
    const struct member_starts *starts;
    uint64_t connected_id; /* id of the member that is connected under the name in the greeting; 0: none or unknown */
    size_t name_count;
    const char (*names)[MEMBER_NAME_MAX + 1]; /* all names that the accepting node expects */
};

/*
 * Check a greeting.
 *
 *   version  out: the highest version that both speak
 *   why      out on refusal: code and sentence
 *
 * Returns OK or why->error: ERR_VERSION, ERR_CLUSTER_MISMATCH, ERR_ADDRESS (the dialling node reached another node than
 * it wanted), ERR_UNKNOWN_MEMBER, ERR_REMOVED (it was a member once), ERR_IDENTITY, or ERR_NO_CLUSTER (it wants to
 * join, but this node belongs to no cluster yet either).
 */
MUST_USE enum err peer_handshake_check(const struct handshake_facts *facts, const struct peer_greeting *greeting,
                                       uint16_t *version, struct peer_refusal *why);

/*
 * Compare a checked hello with what is known of that node, and merge the two (invariants 2 and 3).
 *
 *   known  the newest known hello; member_id 0: none yet. Updated on success.
 *   changed   out: whether *known changed
 *
 * OK, or ERR_OLDER_FILES with `why` filled: an older start, or two starts with the same number.
 */
MUST_USE enum err peer_handshake_note(struct peer_hello *known, const struct peer_hello *hello, bool *changed,
                                      struct peer_refusal *why);

/*
 * TLS between two nodes, by their peer_tls.mode:
 *
 *   dialling node    accepting node: off    accept    require
 *   off                              plain  plain     refused
 *   accept                           plain  TLS       TLS
 *   require                        refused  TLS       TLS
 *
 * A node with "accept" dials with TLS. If the answer is not TLS, it dials once in plain text. A refused certificate
 * never leads to plain text.
 */

/* Does the next dial use TLS? unanswered: the last dial used TLS, and the other node did not answer with TLS. */
bool peer_handshake_dials_tls(enum tls_mode mode, bool unanswered);
/* Does node `own` accept a connection with or without TLS? OK, or ERR_PROTOCOL with `why` filled. */
MUST_USE enum err peer_handshake_check_mode(enum tls_mode mode, bool tls, const char *own, struct peer_refusal *why);
/* Fill `why`: node `own` expected a certificate of node `other`, and got one with this subject.
 * address: the peer address whose host would have served too; "": none. */
void peer_handshake_wrong_certificate(const char *own, const char *other, const char *address, const char *subject,
                                      struct peer_refusal *why);

/* Fill `why`: the refused process runs beside the member `name` (peer_callers.h). */
void peer_handshake_clone(const char *name, struct peer_refusal *why);
/* Fill `why`: node `other` has connected from `host`, but node `own` does not reach it at its peer address. */
void peer_handshake_unconfirmed(const char *own, const char *other, const char *host, const char *address,
                                struct peer_refusal *why);

/* What a hello tells about its sender as a rival. An empty node has no store, so it is no rival. */
struct rival peer_handshake_as_rival(const struct peer_hello *hello);

/* The log level of a refusal. That there is no cluster to join yet is normal at a first start. */
enum log_level peer_refusal_level(const struct peer_refusal *why);

#endif
