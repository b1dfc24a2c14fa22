/* SPDX-License-Identifier: Apache-2.0 */
/* tls_sessions.c: see tls_sessions.h. */
#define OPENSSL_API_COMPAT 30000 /* OpenSSL 3.4 has replaced two functions by ones that 3.0 lacks */
#include "tls_sessions.h"

#include "x509.h"

#include <openssl/ssl.h>

/* Decides whether a ticket of TLS 1.2 may resume its session. It may not after the client's certificate has expired. */
static SSL_TICKET_RETURN judge_ticket(SSL *ssl, SSL_SESSION *session, const unsigned char *name, size_t name_size,
                                      SSL_TICKET_STATUS status, void *argument)
{
    UNUSED(ssl);
    UNUSED(name);
    UNUSED(name_size);
    UNUSED(argument);
    if (status != SSL_TICKET_SUCCESS && status != SSL_TICKET_SUCCESS_RENEW) {
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    }
    const X509 *certificate = SSL_SESSION_get0_peer(session);
    if (certificate != NULL && X509_cmp_current_time(X509_get0_notAfter(certificate)) <= 0) {
        return SSL_TICKET_RETURN_IGNORE_RENEW;
    }
    return status == SSL_TICKET_SUCCESS ? SSL_TICKET_RETURN_USE : SSL_TICKET_RETURN_USE_RENEW;
}

/* OpenSSL has one option for the tickets of both versions, and reads it before any callback can see the chosen
 * version. */
/* NOLINTNEXTLINE(readability-non-const-parameter): OpenSSL sets the type */
static int choose_tickets(SSL *ssl, int *alert, void *argument)
{
    UNUSED(alert);
    UNUSED(argument);
    const unsigned char *versions = NULL; /* a length, and two bytes for each */
    size_t size = 0;
    (void)SSL_client_hello_get0_ext(ssl, TLSEXT_TYPE_supported_versions, &versions, &size);
    for (size_t i = 1; i + 1 < size; i += 2) {
        if (versions[i] * 256 + versions[i + 1] == TLS1_3_VERSION) {
            (void)SSL_set_options(ssl, SSL_OP_NO_TICKET);
        }
    }
    return SSL_CLIENT_HELLO_SUCCESS;
}

static int chain_bytes(const SSL *ssl)
{
    STACK_OF(X509) *others = SSL_get_peer_cert_chain(ssl);
    int bytes = i2d_X509(SSL_get0_peer_certificate(ssl), NULL);
    for (int i = 0; i < sk_X509_num(others); i++) {
        bytes += i2d_X509(sk_X509_value(others, i), NULL);
    }
    return bytes;
}

/* Returns 0, because the cache takes a reference of its own. */
static int keep_session(SSL *ssl, SSL_SESSION *session)
{
    const X509 *certificate = SSL_SESSION_get0_peer(session);
    if (SSL_SESSION_is_resumable(session) != 1) {
        return 0;
    }
    if (certificate != NULL) {
        int64_t left_s = x509_seconds(X509_get0_notAfter(certificate)) - SSL_SESSION_get_time(session) - 1;
        if (left_s <= 0 || chain_bytes(ssl) > TLS_SESSION_CHAIN_BYTES_MAX) {
            return 0;
        }
        (void)SSL_SESSION_set_timeout(session, (long)MIN(left_s, (int64_t)SSL_SESSION_get_timeout(session)));
    }
    (void)SSL_CTX_add_session(SSL_get_SSL_CTX(ssl), session);
    return 0;
}

void tls_sessions_enable(SSL_CTX *ssl)
{
    bool set =
        SSL_CTX_set_num_tickets(ssl, 1) == 1 && SSL_CTX_set_session_ticket_cb(ssl, NULL, judge_ticket, NULL) == 1;
    ASSERT(set);
    (void)SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_SERVER | SSL_SESS_CACHE_NO_INTERNAL_STORE);
    (void)SSL_CTX_sess_set_cache_size(ssl, TLS_SESSIONS_MAX);
    SSL_CTX_sess_set_new_cb(ssl, keep_session);
    SSL_CTX_set_client_hello_cb(ssl, choose_tickets, NULL);
}

void tls_sessions_forget(SSL_CTX *ssl)
{
    SSL_CTX_flush_sessions(ssl, 0);
}
