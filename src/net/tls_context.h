/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls_context.h: a certificate, its key, the trusted CAs and their revocation lists, ready for connections (tls.h).
 *
 * A context never changes, except for its sessions (tls_sessions.h).
 * New files make a new context. Each holder has its own copy. Copies and connections refer to
 * one object of OpenSSL, which counts its references and may be used by several threads. So a session ticket from one
 * client thread is valid at the others, until the files change.
 */
#ifndef HOLDFAST_NET_TLS_CONTEXT_H
#define HOLDFAST_NET_TLS_CONTEXT_H

#include "config.h"

enum tls_use {
    TLS_FOR_CLIENT_PORT, /* accepts clients */
    TLS_FOR_PEERS,       /* accepts and dials nodes; both sides show a certificate */
    TLS_FOR_CALLING,     /* dials a client port; without a CA file it trusts the system's CAs */
    TLS_FOR_PROBING,     /* dials the own node with HTTP/1, and sends no secret; it accepts any certificate */
};

enum tls_file { TLS_CERT_FILE, TLS_KEY_FILE, TLS_CA_FILE, TLS_CRL_FILE, TLS_FILES };

/* PEM files as they were read at one time. */
struct tls_files {
    const char *paths[TLS_FILES]; /* borrowed; NULL or "": there is no such file */
    struct bytes contents[TLS_FILES];
    bool key_is_public; /* all users of the machine may read or write the key */
};

/* Read the files that `paths` names. ERR_IO. Call tls_files_free in any case. */
MUST_USE enum err tls_files_read(struct tls_files *files, struct problem *problem);
uint64_t tls_files_checksum(const struct tls_files *files);
/* Overwrite the contents and free them. */
void tls_files_free(struct tls_files *files);

struct tls_context {
    struct ssl_ctx_st *ssl; /* NULL: there is no context */
    enum tls_use use;
    int64_t expires_s;      /* the earliest end in the certificate file, in seconds since 1970; 0: no certificate */
    int64_t ca_expires_s;   /* the end of the CA that signed it, or else the latest end in the CA file; 0: no CA file */
    bool has_expired_extra; /* the certificate file has an expired CA that may be needless; expires_s leaves it out */
    bool revokes;           /* it has revocation lists */
    bool is_revoked;        /* one of them names the own certificate */
    bool has_foreign_list;  /* one of the lists is not signed by a CA in the CA file */
    char allowed_names[CONFIG_WORDS_MAX + 1]; /* as in struct config_tls */
};

/*
 * Make a context. `port` has the rules of the client port or the peer port, and is NULL for the other uses.
 *
 * ERR_CONFIG: a file is not PEM, the key is encrypted or too weak, or it belongs to another certificate.
 */
MUST_USE enum err tls_context_create(const struct tls_files *files, enum tls_use use, const struct config_tls *port,
                                     struct tls_context *out, struct problem *problem);
/*
 * Would the other side accept the certificate today? It must be valid and made for a server. For TLS_FOR_PEERS it must
 * also be made for a client, come from a CA of the context, and name `node`, unless peer_tls.verify is false.
 * ERR_CONFIG.
 */
MUST_USE enum err tls_context_check(const struct tls_context *context, const struct tls_files *files,
                                    const struct config *config, struct problem *problem);
/* Is the certificate valid for this host name or IP address? */
bool tls_context_has_host(const struct tls_context *context, const char *host);

/* Copies the common name of the certificate. False: there is no certificate, or no name that fits. */
bool tls_context_common_name(const struct tls_context *context, char *out, size_t out_size);

/* Replace *to by a copy of *from. Either may be without a context. */
void tls_context_copy(struct tls_context *to, const struct tls_context *from);
void tls_context_free(struct tls_context *context);

#endif
