/* SPDX-License-Identifier: Apache-2.0 */
/*
 * certificates_actor.h: the certificates actor looks at the files of client_tls and peer_tls every second. It loads
 * changed files, and warns of certificates that expire soon. It has its own thread, so a slow disk delays no
 * connection. It watches auth.root_password_file and auth.jwt_key in the same way. A node without any of these files
 * has no such actor.
 *
 * In    from clients, peers and listener: CERTIFICATES_SUBSCRIBE
 * Out   to them: struct certificates_changed, at once and after each change
 *       to client actor 0: CLIENT_ROOT_PASSWORD, likewise
 *       to clients and password: struct token_keys_changed, after each change
 */
#ifndef HOLDFAST_CERTIFICATES_ACTOR_H
#define HOLDFAST_CERTIFICATES_ACTOR_H

#include "certificate_facts.h"
#include "net/tls_context.h"
#include "node/node_actors.h"

enum tls_port { TLS_CLIENT_PORT, TLS_PEER_PORT, TLS_PORTS };

/* The certificates that a node uses. Zeroed: none. */
struct certificates {
    struct tls_context ports[TLS_PORTS];
    uint64_t checksums[TLS_PORTS]; /* of the files that they were made from */
    bool files_invalid;
    int64_t calendar_s; /* the date when the actors' time was 0, in seconds since 1970 */
};

/* CLIENT_CERTIFICATES, PEER_CERTIFICATES and LISTENER_CERTIFICATES */
struct certificates_changed {
    struct msg base;
    struct certificates certificates;
};

/* Loads the files that the configuration names, before any actor runs. Free *out in any case. ERR_IO, ERR_CONFIG.
 *
 * A starting node only logs two flaws: a certificate that others would refuse, and a key that all users can read. With
 * `strict` they are errors. */
MUST_USE enum err certificates_load(const struct config *config, bool strict, struct certificates *out,
                                    struct problem *problem);
/* Replace *to by a copy of *from. */
void certificates_copy(struct certificates *to, const struct certificates *from);
void certificates_free(struct certificates *certificates);
void certificates_describe(const struct certificates *certificates, uint64_t now_us, struct certificate_facts *out);
/* Logs it if all users may read a key that signs tokens. */
void certificates_warn_of_token_keys(const struct token_keys *keys, const char *path);

/* Let the running actor receive messages of this kind, if the node has a certificates actor. */
void certificates_subscribe(const struct node_actors *actors, uint32_t kind);

/* `actors` is borrowed, and the other arguments are copied. */
struct actor *certificates_actor_create(const struct config *config, const struct certificates *first,
                                        const struct token_keys *token_keys, const struct node_actors *actors);

#endif
