/* SPDX-License-Identifier: Apache-2.0 */
/*
 * tls.c: see tls.h. OpenSSL reads from and writes to memory, and this file moves the bytes. So one system call carries
 * many records, and OpenSSL never has to repeat a write.
 */
#include "tls.h"

#include "socket.h"
#include "x509.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>

#define RECORD_BYTES     ((size_t)SSL3_RT_MAX_PLAIN_LENGTH)
#define UNSENT_BYTES_MAX ((size_t)2 << 20) /* of handshake messages; more than the largest certificate file */
#define KEEP_BYTES       ((size_t)512)     /* capacity that an empty output buffer keeps */

#define ALPN_HTTP2 "\x02h2"
#define ALPN_HTTP1 "\x08http/1.1"

struct tls {
    SSL *ssl;
    BIO_METHOD *method;
    enum tls_use use;
    enum err failed;
    bool established, heard, answered, only_http1, revokes;
    struct bytes first;  /* from tls_accept */
    struct view in;      /* encrypted bytes, during tls_read */
    struct buffer out;   /* encrypted bytes that wait for the socket */
    size_t taken_bytes;  /* the first bytes of the owner's output: encrypted, but not yet counted as written */
    char *allowed_names; /* of the context; NULL: it has none */
    char *expected_name; /* the DNS name that was dialled; NULL: none */
    char *common_name;
    int64_t expires_s;
    char *reason;
};

bool tls_sniff(struct view first)
{
    /* The third byte tells TLS from a frame between nodes, which begins with a length below 65536. */
    return (first.size < 1 || first.data[0] == SSL3_RT_HANDSHAKE) &&
           (first.size < 2 || first.data[1] == SSL3_VERSION_MAJOR) && (first.size < 3 || first.data[2] != 0);
}

/* ---- called by OpenSSL -------------------------------------------------------------------------- */

static int give_input(BIO *bio, char *data, size_t size, size_t *done)
{
    struct tls *t = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    *done = MIN(size, t->in.size);
    if (*done == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    memcpy(data, t->in.data, *done);
    t->in = view_of(t->in.data + *done, t->in.size - *done);
    return 1;
}

static int take_output(BIO *bio, const char *data, size_t size, size_t *done)
{
    struct tls *t = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (t->out.size > UNSENT_BYTES_MAX) {
        return 0;
    }
    buffer_append(&t->out, data, size);
    *done = size;
    return 1;
}

static long control(BIO *bio, int command, long number, void *pointer)
{
    UNUSED(bio);
    UNUSED(number);
    UNUSED(pointer);
    return command == BIO_CTRL_FLUSH;
}

/* OpenSSL's rule adds partial wildcards such as "n*.example.org", which holdfastctl has always accepted. */
static bool is_expected_server(X509 *certificate, const char *name)
{
    return x509_has_host(certificate, name) ||
           X509_check_host(certificate, name, 0, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT, NULL) == 1;
}

static int judge_certificate(int good, X509_STORE_CTX *check)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls *t = SSL_get_app_data(ssl);
    X509 *certificate = X509_STORE_CTX_get_current_cert(check);
    if (SSL_get_verify_mode(ssl) == SSL_VERIFY_NONE) { /* OpenSSL calls this function all the same */
        return 1;
    }
    /* One CA may sign for nodes and for users. The certificate of a user must not open the peer port. */
    if (good == 1 && t->use == TLS_FOR_PEERS && X509_STORE_CTX_get_error_depth(check) == 0 &&
        X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) != 1) {
        X509_STORE_CTX_set_error(check, X509_V_ERR_INVALID_PURPOSE);
        good = 0;
    }
    if (good == 1 && t->revokes && x509_is_revoked(X509_STORE_CTX_get0_store(check), certificate)) {
        X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REVOKED);
        good = 0;
    }
    if (good == 1 && t->allowed_names != NULL && X509_STORE_CTX_get_error_depth(check) == 0 &&
        !x509_is_allowed(certificate, t->allowed_names)) {
        X509_STORE_CTX_set_error(check, X509_V_ERR_APPLICATION_VERIFICATION);
        good = 0;
    }
    if (good == 1 && t->expected_name != NULL && X509_STORE_CTX_get_error_depth(check) == 0 &&
        !is_expected_server(certificate, t->expected_name)) {
        X509_STORE_CTX_set_error(check, X509_V_ERR_HOSTNAME_MISMATCH);
        good = 0;
    }
    if (good != 1 && t->reason == NULL) {
        t->reason = mem_alloc(TLS_REASON_MAX);
        x509_explain(certificate, X509_STORE_CTX_get_error(check), t->reason, TLS_REASON_MAX);
    }
    return good;
}

static int choose_protocol(SSL *ssl, const unsigned char **out, unsigned char *out_size, const unsigned char *offered,
                           unsigned offered_size, void *argument)
{
    UNUSED(argument);
    const struct tls *t = SSL_get_app_data(ssl);
    const char *own = t->only_http1 ? ALPN_HTTP1 ALPN_HTTP2 : ALPN_HTTP2 ALPN_HTTP1;
    unsigned char *chosen = NULL;
    if (SSL_select_next_proto(&chosen, out_size, (const unsigned char *)own, (unsigned)strlen(own), offered,
                              offered_size) != OPENSSL_NPN_NEGOTIATED) {
        return SSL_TLSEXT_ERR_NOACK; /* such as "http/1.0": the first bytes choose the protocol */
    }
    *out = chosen;
    return SSL_TLSEXT_ERR_OK;
}

void tls_set_callbacks(struct tls_context *context)
{
    SSL_CTX_set_verify(context->ssl, SSL_CTX_get_verify_mode(context->ssl), judge_certificate);
    if (context->use == TLS_FOR_CLIENT_PORT) {
        SSL_CTX_set_alpn_select_cb(context->ssl, choose_protocol, NULL);
    }
}

/* ---- life --------------------------------------------------------------------------------------- */

static struct tls *create(const struct tls_context *context)
{
    struct tls *t = mem_zalloc(sizeof(*t));
    t->use = context->use;
    t->revokes = context->revokes;
    t->allowed_names = context->allowed_names[0] != '\0' ? mem_strdup(context->allowed_names) : NULL;
    t->ssl = SSL_new(context->ssl);
    t->method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "memory");
    ASSERT(t->ssl != NULL);
    ASSERT(t->method != NULL);
    (void)BIO_meth_set_read_ex(t->method, give_input);
    (void)BIO_meth_set_write_ex(t->method, take_output);
    (void)BIO_meth_set_ctrl(t->method, control);
    BIO *bio = BIO_new(t->method);
    ASSERT(bio != NULL);
    BIO_set_data(bio, t);
    SSL_set_bio(t->ssl, bio, bio);
    (void)SSL_set_app_data(t->ssl, t);
    return t;
}

struct tls *tls_accept(const struct tls_context *context, struct view first, bool only_http1)
{
    ASSERT(first.size <= TLS_READ_BYTES);
    struct tls *t = create(context);
    t->first = bytes_copy(first);
    t->only_http1 = only_http1;
    SSL_set_accept_state(t->ssl);
    return t;
}

/*
 * Certificates have neither the zone of an IPv6 address nor the last dot of a name. OpenSSL checks an IP address, but
 * judge_certificate checks a DNS name, because OpenSSL's rule for wildcards differs from that of etcd's clients.
 */
static void expect_host(struct tls *t, const char *host)
{
    char *bare = mem_strdup(host);
    size_t size = strcspn(bare, "%");
    bare[size > 1 && bare[size - 1] == '.' ? size - 1 : size] = '\0';
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(t->ssl), bare) != 1) {
        t->expected_name = mem_strdup(bare);
        (void)SSL_set_tlsext_host_name(t->ssl, bare);
    }
    mem_free(bare);
}

struct tls *tls_connect(const struct tls_context *context, const char *host)
{
    struct tls *t = create(context);
    if (host != NULL) {
        expect_host(t, host);
    }
    if (context->use == TLS_FOR_CALLING) {
        (void)SSL_set_alpn_protos(t->ssl, (const unsigned char *)ALPN_HTTP2, sizeof(ALPN_HTTP2) - 1);
    }
    (void)SSL_connect(t->ssl); /* writes the first message, and then waits for input */
    return t;
}

void tls_free(struct tls **t)
{
    if (*t != NULL) {
        SSL_set_shutdown((*t)->ssl, SSL_SENT_SHUTDOWN); /* otherwise a broken connection would lose its session */
        SSL_free((*t)->ssl);
        BIO_meth_free((*t)->method);
        bytes_free(&(*t)->first);
        buffer_free(&(*t)->out);
        mem_free((*t)->allowed_names);
        mem_free((*t)->expected_name);
        mem_free((*t)->common_name);
        mem_free((*t)->reason);
        mem_free(*t);
        *t = NULL;
    }
}

/* ---- bytes -------------------------------------------------------------------------------------- */

static enum err flush(struct tls *t, int fd)
{
    size_t done = 0;
    if (t->out.size == 0) {
        return OK;
    }
    enum err error = socket_write(fd, t->out.data, t->out.size, &done);
    buffer_consume(&t->out, done);
    if (t->out.size == 0 && t->out.capacity > KEEP_BYTES && t->use == TLS_FOR_CLIENT_PORT) {
        buffer_free(&t->out);
    }
    return error;
}

static const char *failure_text(const struct tls *t, unsigned long code)
{
    if (!t->answered) {
        return "the other side does not speak TLS";
    }
    switch (ERR_GET_REASON(code)) {
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
        return "the other side sent no certificate, and this port requires one";
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
        return "the other side requires a certificate";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
        return "the other side does not trust the CA of our certificate";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
        return "the other side says that our certificate has expired";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED:
        return "the other side says that our certificate is revoked";
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
        return "the other side says that our certificate is made for another use";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:
        return "the other side refuses our certificate; check its CA, its names and its dates";
    case SSL_R_SSLV3_ALERT_HANDSHAKE_FAILURE:
        return "the other side refuses the handshake; check its allowed names and its ciphers";
    case SSL_R_UNSUPPORTED_PROTOCOL:
        return "the other side offers only older versions of TLS";
    case SSL_R_NO_SHARED_CIPHER:
        return "the other side offers no cipher suite that is allowed here and fits our certificate";
    default:
        return ERR_reason_error_string(code) != NULL ? ERR_reason_error_string(code) : "invalid TLS";
    }
}

/* A function of OpenSSL has returned `result`, which is no success. */
static void note_failure(struct tls *t, int result)
{
    int kind = SSL_get_error(t->ssl, result);
    if (kind == SSL_ERROR_ZERO_RETURN) {
        t->failed = ERR_CLOSED;
    } else if (kind != SSL_ERROR_WANT_READ) {
        t->failed = ERR_PROTOCOL;
        if (t->reason == NULL) {
            t->reason = mem_strdup(failure_text(t, ERR_peek_error()));
        }
        ERR_clear_error();
    }
}

static void shake_hands(struct tls *t)
{
    int result = SSL_do_handshake(t->ssl);
    if (result != 1) {
        note_failure(t, result);
        return;
    }
    const X509 *certificate = SSL_get0_peer_certificate(t->ssl);
    t->established = true;
    t->common_name = certificate != NULL ? x509_common_name(certificate) : NULL;
    t->expires_s = certificate != NULL ? x509_seconds(X509_get0_notAfter(certificate)) : 0;
}

/* Process all of t->in. Returns the number of decrypted bytes. */
static size_t decrypt(struct tls *t, uint8_t *data, size_t size)
{
    size_t done = 0;
    if (ERR_peek_error() != 0) { /* left by other code of this thread; SSL_get_error would report it */
        ERR_clear_error();
    }
    if (!t->heard) {
        t->heard = true;
        t->answered = t->in.data[0] == SSL3_RT_HANDSHAKE || t->in.data[0] == SSL3_RT_ALERT;
    }
    while (t->failed == OK && t->in.size > 0) {
        size_t came = 0;
        if (!t->established) {
            shake_hands(t);
        } else if (SSL_read_ex(t->ssl, data + done, size - done, &came) == 1) {
            done += came;
        } else {
            note_failure(t, 0);
        }
    }
    return done;
}

enum err tls_read(struct tls *t, int fd, void *data, size_t size, size_t *done)
{
    if (t == NULL) {
        return socket_read(fd, data, size, done);
    }
    /* These bytes and the record that an earlier read has begun fit into `data` (invariant 1). */
    uint8_t encrypted[TLS_READ_BYTES - RECORD_BYTES];
    ASSERT(size >= TLS_READ_BYTES);
    *done = 0;
    struct view in = bytes_view(&t->first);
    if (t->failed == OK && in.size == 0) {
        in.data = encrypted;
        if (socket_read(fd, encrypted, sizeof(encrypted), &in.size) != OK) {
            return ERR_CLOSED;
        }
    }
    if (in.size > 0) {
        t->in = in;
        *done = decrypt(t, data, size);
        t->in = (struct view){0};
        bytes_free(&t->first);
    }
    enum err broken = flush(t, fd);
    UNUSED(broken); /* the next read reports it, after an alert that may say why */
    if (t->failed != OK && *done > 0) {
        (void)shutdown(fd, SHUT_RD); /* the socket becomes readable, and the next read reports the end */
        return OK;
    }
    errno = 0;
    return t->failed;
}

enum err tls_write(struct tls *t, int fd, const void *data, size_t size, size_t *done)
{
    if (t == NULL) {
        return socket_write(fd, data, size, done);
    }
    ASSERT(size >= t->taken_bytes);
    size_t taken = t->taken_bytes;
    enum err error = flush(t, fd);
    while (error == OK && t->established && t->out.size == 0 && taken < size) {
        size_t part = MIN(size - taken, TLS_WRITE_BYTES);
        if (t->failed == ERR_PROTOCOL || SSL_write(t->ssl, (const uint8_t *)data + taken, (int)part) != (int)part) {
            ERR_clear_error();
            errno = EPROTO;
            error = ERR_CLOSED;
        } else {
            taken += part;
            error = flush(t, fd);
        }
    }
    t->taken_bytes = MIN(taken, t->out.size);
    *done = taken - t->taken_bytes;
    return error;
}

void tls_end(struct tls *t, int fd)
{
    if (t != NULL && t->established && t->failed != ERR_PROTOCOL && t->out.size == 0) {
        (void)SSL_shutdown(t->ssl);
        enum err error = flush(t, fd);
        UNUSED(error); /* the connection ends anyway */
    }
}

/* ---- facts -------------------------------------------------------------------------------------- */

bool tls_is_blocked(const struct tls *t)
{
    return t != NULL && t->out.size > 0;
}

bool tls_in_handshake(const struct tls *t)
{
    return t != NULL && !t->established;
}

bool tls_was_resumed(const struct tls *t)
{
    return SSL_session_reused(t->ssl) == 1;
}

bool tls_was_answered(const struct tls *t)
{
    return t->answered;
}

const char *tls_reason(const struct tls *t)
{
    return t != NULL && t->reason != NULL ? t->reason : "";
}

const char *tls_common_name(const struct tls *t)
{
    return t->common_name;
}

int64_t tls_expires_s(const struct tls *t)
{
    return t != NULL ? t->expires_s : 0;
}

bool tls_names_node(const struct tls *t, const char *node)
{
    const X509 *certificate = SSL_get0_peer_certificate(t->ssl);
    return t->established && certificate != NULL && x509_names_node(certificate, node);
}

bool tls_fits_node(const struct tls *t, const char *node, const char *address)
{
    X509 *certificate = SSL_get0_peer_certificate(t->ssl);
    return t->established && certificate != NULL && x509_fits_node(certificate, node, address);
}

bool tls_names_host(const struct tls *t, const char *address)
{
    X509 *certificate = SSL_get0_peer_certificate(t->ssl);
    return t->established && certificate != NULL && x509_names_host(certificate, address);
}

bool tls_must_end(const struct tls *t, const struct tls_context *context)
{
    if (t == NULL || !context->revokes || SSL_get_SSL_CTX(t->ssl) == context->ssl) {
        return false;
    }
    if (!t->established) {
        return true;
    }
    X509_STORE *store = SSL_CTX_get_cert_store(context->ssl);
    X509 *certificate = SSL_get0_peer_certificate(t->ssl);
    STACK_OF(X509) *chain = SSL_get0_verified_chain(t->ssl); /* a resumed session has none */
    bool revoked = certificate != NULL && x509_is_revoked(store, certificate);
    for (int i = 1; !revoked && i < sk_X509_num(chain); i++) {
        revoked = x509_is_revoked(store, sk_X509_value(chain, i));
    }
    return revoked;
}

void tls_subject(const struct tls *t, char *out, size_t out_size)
{
    const X509 *certificate = SSL_get0_peer_certificate(t->ssl);
    out[0] = '\0';
    if (certificate != NULL) {
        x509_subject(certificate, out, out_size);
    }
}
