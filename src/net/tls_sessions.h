/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls_sessions.h: lets clients resume sessions. A resumed session skips the check of the client's certificate. So it
 * ends with that certificate, and with the context, which new CAs or revocation lists replace.
 *
 * With TLS 1.3 the context keeps the newest sessions, and a ticket only names one. With TLS 1.2 the ticket contains the
 * session, because Go's clients resume in no other way. Decision 0111 has the reasons.
 */
#ifndef HOLDFAST_NET_TLS_SESSIONS_H
#define HOLDFAST_NET_TLS_SESSIONS_H

#define TLS_SESSIONS_MAX            1024
#define TLS_SESSION_CHAIN_BYTES_MAX 6144  /* a client that sends larger certificates cannot resume with TLS 1.3 */
#define TLS_SESSION_BYTES           65536 /* an estimate for a session with such certificates, decoded */

struct ssl_ctx_st;

/* For a new context of the client port. */
void tls_sessions_enable(struct ssl_ctx_st *ssl);
/* Frees the sessions of a context that was replaced. Its connections may keep the context itself for long. */
void tls_sessions_forget(struct ssl_ctx_st *ssl);

#endif
