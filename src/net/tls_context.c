/* SPDX-License-Identifier: Apache-2.0 */
/* tls_context.c: see tls_context.h. */
#include "tls_context.h"

#include "pem.h"
#include "system_cas.h"
#include "text.h"
#include "tls.h"
#include "tls_sessions.h"
#include "x509.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_BYTES_MAX     (1024 * 1024)
#define CA_NAMES_BYTES_MAX 16000 /* some clients refuse a larger handshake message */
#define CIPHERS_1_3        "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"

/* ---- files -------------------------------------------------------------------------------------- */

static bool has(const struct tls_files *files, enum tls_file which)
{
    return files->paths[which] != NULL && files->paths[which][0] != '\0';
}

/* NULL, or why the file cannot be read. */
static const char *read_whole(int fd, struct stat *facts, struct bytes *out)
{
    if (fd < 0 || fstat(fd, facts) != 0) {
        return errno_text(errno);
    }
    if (!S_ISREG(facts->st_mode) || facts->st_size > FILE_BYTES_MAX) {
        return "expected a regular file of at most 1 MiB";
    }
    out->data = mem_alloc((size_t)facts->st_size);
    ssize_t got = read(fd, out->data, (size_t)facts->st_size);
    out->size = got > 0 ? (size_t)got : 0;
    return got < 0 ? errno_text(errno) : NULL;
}

enum err tls_files_read(struct tls_files *files, struct problem *problem)
{
    for (enum tls_file which = 0; which < TLS_FILES; which++) {
        if (!has(files, which)) {
            continue;
        }
        struct stat facts = {0};
        int fd = open(files->paths[which], O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a pipe must not block */
        const char *why = read_whole(fd, &facts, &files->contents[which]);
        if (fd >= 0) {
            (void)close(fd);
        }
        if (why != NULL) {
            problem_set(problem, "%s cannot be read: %s", files->paths[which], why);
            return ERR_IO;
        }
        if (which == TLS_KEY_FILE) {
            files->key_is_public = (facts.st_mode & (S_IROTH | S_IWOTH)) != 0;
        }
    }
    return OK;
}

uint64_t tls_files_checksum(const struct tls_files *files)
{
    uint64_t sums[TLS_FILES];
    for (size_t i = 0; i < TLS_FILES; i++) {
        sums[i] = checksum64(bytes_view(&files->contents[i]));
    }
    return checksum64(view_of(sums, sizeof(sums)));
}

void tls_files_free(struct tls_files *files)
{
    for (size_t i = 0; i < TLS_FILES; i++) {
        pem_free(&files->contents[i]);
    }
}

/* ---- contexts ----------------------------------------------------------------------------------- */

static STACK_OF(X509) * certificates_of(const struct tls_files *files, enum tls_file which, struct problem *problem)
{
    const char *why = NULL;
    STACK_OF(X509) *all = x509_read_all(bytes_view(&files->contents[which]), &why);
    if (all == NULL) {
        problem_set(problem, "%s %s", files->paths[which], why);
    }
    return all;
}

static enum err use_certificate(struct tls_context *context, const struct tls_files *files, struct problem *problem)
{
    STACK_OF(X509) *chain = certificates_of(files, TLS_CERT_FILE, problem);
    if (chain == NULL) {
        return ERR_CONFIG;
    }
    enum err error = ERR_CONFIG;
    const char *why = NULL;
    X509 *own = sk_X509_shift(chain);
    EVP_PKEY *key = x509_read_key(bytes_view(&files->contents[TLS_KEY_FILE]), &why);
    if (key == NULL) {
        problem_set(problem, "%s %s", files->paths[TLS_KEY_FILE], why);
    } else if (X509_check_private_key(own, key) != 1) {
        problem_set(problem, "%s is not the key of the first certificate in %s", files->paths[TLS_KEY_FILE],
                    files->paths[TLS_CERT_FILE]);
    } else if (SSL_CTX_use_cert_and_key(context->ssl, own, key, chain, 1) != 1) {
        const char *reason = ERR_reason_error_string(ERR_peek_error());
        problem_set(problem, "%s cannot be used: %s", files->paths[TLS_CERT_FILE],
                    reason != NULL ? reason : "OpenSSL refuses it");
    } else {
        error = OK;
    }
    EVP_PKEY_free(key);
    X509_free(own);
    x509_free_all(chain);
    return error;
}

/* The request for a certificate names the CAs, so that a client with several certificates chooses the right one. */
static void name_cas(struct tls_context *context, STACK_OF(X509) * all)
{
    int bytes = 0;
    for (int i = 0; i < sk_X509_num(all); i++) {
        bytes += 2 + i2d_X509_NAME(X509_get_subject_name(sk_X509_value(all, i)), NULL);
    }
    /* If the names are too long together, none is sent. A client may then offer a certificate of any CA. */
    for (int i = 0; bytes <= CA_NAMES_BYTES_MAX && i < sk_X509_num(all); i++) {
        int added = SSL_CTX_add_client_CA(context->ssl, sk_X509_value(all, i));
        ASSERT(added == 1);
    }
}

/* The lists come from the operator, as the CAs do. So they count without a signature of a known CA, too. */
static enum err use_lists(struct tls_context *context, const struct tls_files *files, STACK_OF(X509) * cas,
                          struct problem *problem)
{
    const char *why = NULL;
    STACK_OF(X509_CRL) *lists = x509_read_lists(bytes_view(&files->contents[TLS_CRL_FILE]), &why);
    if (lists == NULL) {
        problem_set(problem, "%s %s", files->paths[TLS_CRL_FILE], why);
        return ERR_CONFIG;
    }
    for (int i = 0; i < sk_X509_CRL_num(lists); i++) {
        X509_CRL *list = sk_X509_CRL_value(lists, i);
        bool known = false;
        for (int k = 0; !known && k < sk_X509_num(cas); k++) {
            known = X509_CRL_verify(list, X509_get0_pubkey(sk_X509_value(cas, k))) == 1;
        }
        context->has_foreign_list = context->has_foreign_list || !known;
        sk_X509_REVOKED_sort(X509_CRL_get_REVOKED(list)); /* else the first search would, while other threads read */
        (void)X509_STORE_add_crl(SSL_CTX_get_cert_store(context->ssl), list);
    }
    context->revokes = true;
    x509_free_lists(lists);
    return OK;
}

static enum err trust(struct tls_context *context, const struct tls_files *files, struct problem *problem)
{
    STACK_OF(X509) *all = certificates_of(files, TLS_CA_FILE, problem);
    if (all == NULL) {
        return ERR_CONFIG;
    }
    X509 *own = SSL_CTX_get0_certificate(context->ssl);
    int64_t any_s = 0, signer_s = 0;
    for (int i = 0; i < sk_X509_num(all); i++) {
        X509 *ca = sk_X509_value(all, i);
        int64_t *latest_s = own != NULL && X509_check_issued(ca, own) == X509_V_OK ? &signer_s : &any_s;
        int64_t expires_s = x509_seconds(X509_get0_notAfter(ca));
        *latest_s = MAX(expires_s, *latest_s);
        (void)X509_STORE_add_cert(SSL_CTX_get_cert_store(context->ssl), ca);
    }
    context->ca_expires_s = signer_s != 0 ? signer_s : any_s;
    /* Every certificate in the file is trusted, also an intermediate CA without its root. */
    (void)X509_STORE_set_flags(SSL_CTX_get_cert_store(context->ssl), X509_V_FLAG_PARTIAL_CHAIN);
    if (context->use == TLS_FOR_CLIENT_PORT) {
        name_cas(context, all);
    }
    enum err error = has(files, TLS_CRL_FILE) ? use_lists(context, files, all, problem) : OK;
    x509_free_all(all);
    return error;
}

/* `allowed` has words of CONFIG_CIPHERS, which also gives their order. OpenSSL has names of its own for them. */
static bool set_ciphers(SSL_CTX *ssl, const char *allowed)
{
    struct buffer list = {0};
    const char *rest = CONFIG_CIPHERS;
    for (struct view cipher; text_next_word(&rest, &cipher);) {
        char name[sizeof(CONFIG_CIPHERS)];
        (void)snprintf(name, sizeof(name), "%.*s", (int)cipher.size, (const char *)cipher.data);
        if (text_has_word(allowed, cipher)) {
            buffer_printf(&list, "%s:", OPENSSL_cipher_name(name));
        }
    }
    buffer_u8(&list, 0);
    bool set = SSL_CTX_set_cipher_list(ssl, (const char *)list.data) == 1;
    buffer_free(&list);
    return set;
}

/* Whether the other side must show a certificate, may show one, or is not checked. */
static enum tls_mode other_side_of(enum tls_use use, const struct config_tls *port)
{
    switch (use) {
    case TLS_FOR_CLIENT_PORT:
        return port->client_certificates;
    case TLS_FOR_PEERS:
        return port->verify ? TLS_REQUIRE : TLS_OFF;
    case TLS_FOR_CALLING:
        return TLS_REQUIRE;
    case TLS_FOR_PROBING:
        break;
    }
    return TLS_OFF;
}

static void set_options(SSL_CTX *ssl, enum tls_use use, const struct config_tls *port)
{
    static const unsigned char session_name[] = "holdfast";
    static const int verify[] = {[TLS_OFF] = SSL_VERIFY_NONE,
                                 [TLS_ACCEPT] = SSL_VERIFY_PEER,
                                 [TLS_REQUIRE] = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT};
    bool only_1_3 = use == TLS_FOR_PEERS || (port != NULL && strcmp(port->min_version, "1.3") == 0);
    const char *ciphers = port != NULL && port->ciphers[0] != '\0' ? port->ciphers : CONFIG_CIPHERS;
    bool set = SSL_CTX_set_min_proto_version(ssl, only_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION) == 1 &&
               set_ciphers(ssl, ciphers) && SSL_CTX_set_ciphersuites(ssl, CIPHERS_1_3) == 1 &&
               SSL_CTX_set_session_id_context(ssl, session_name, sizeof(session_name)) == 1 &&
               SSL_CTX_set_num_tickets(ssl, 0) == 1;
    ASSERT(set);
    (void)SSL_CTX_set_options(ssl,
                              SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
#ifdef SSL_OP_NO_RX_CERTIFICATE_COMPRESSION
    /* Since OpenSSL 3.2, an unauthenticated client could otherwise make a node run zlib and zstd on its input. */
    (void)SSL_CTX_set_options(ssl, SSL_OP_NO_RX_CERTIFICATE_COMPRESSION | SSL_OP_NO_TX_CERTIFICATE_COMPRESSION);
#endif
    (void)SSL_CTX_set_mode(ssl, SSL_MODE_NO_AUTO_CHAIN | (use == TLS_FOR_CLIENT_PORT ? SSL_MODE_RELEASE_BUFFERS : 0));
    (void)SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    if (use == TLS_FOR_CLIENT_PORT) {
        tls_sessions_enable(ssl);
    }
    SSL_CTX_set_verify(ssl, verify[other_side_of(use, port)], NULL);
}

/* Verify the context's own certificate as the other side would. */
static bool verifies(const struct tls_context *context, X509_STORE *trusted, int purpose, char why[TLS_REASON_MAX])
{
    STACK_OF(X509) *chain = NULL;
    /* Against any other store, the certificate is checked without its chain. */
    if (trusted == SSL_CTX_get_cert_store(context->ssl)) {
        (void)SSL_CTX_get0_chain_certs(context->ssl, &chain);
    }
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    bool ready = check != NULL &&
                 X509_STORE_CTX_init(check, trusted, SSL_CTX_get0_certificate(context->ssl), chain) == 1 &&
                 X509_STORE_CTX_set_purpose(check, purpose) == 1;
    ASSERT(ready);
    X509_STORE_CTX_set_flags(check, X509_V_FLAG_PARTIAL_CHAIN);
    bool good = X509_verify_cert(check) == 1;
    if (!good) {
        x509_explain(X509_STORE_CTX_get_current_cert(check), X509_STORE_CTX_get_error(check), why, TLS_REASON_MAX);
    }
    X509_STORE_CTX_free(check);
    ERR_clear_error();
    return good;
}

/*
 * A chain may end with an expired cross-certificate, which clients with a newer root do not need. So an expired CA in
 * the file counts only if it has signed the certificate itself, and nothing else can take its place.
 */
static void find_expiry(struct tls_context *context)
{
    char why[TLS_REASON_MAX];
    X509 *own = SSL_CTX_get0_certificate(context->ssl);
    STACK_OF(X509) *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(context->ssl, &chain);
    int64_t signer_s = 0; /* the latest end of a signer */
    context->expires_s = x509_seconds(X509_get0_notAfter(own));
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *ca = sk_X509_value(chain, i);
        int64_t expires_s = x509_seconds(X509_get0_notAfter(ca));
        if (X509_check_issued(ca, own) == X509_V_OK && expires_s > signer_s) {
            signer_s = expires_s;
        }
        if (expires_s <= x509_seconds(NULL)) {
            context->has_expired_extra = true;
        } else if (expires_s < context->expires_s) {
            context->expires_s = expires_s;
        }
    }
    if (signer_s != 0 && signer_s < context->expires_s &&
        !verifies(context, SSL_CTX_get_cert_store(context->ssl), X509_PURPOSE_SSL_SERVER, why)) {
        context->expires_s = signer_s;
    }
}

/* OpenSSL's own places count first, and so does SSL_CERT_FILE. */
static void trust_system(struct tls_context *context)
{
    (void)SSL_CTX_set_default_verify_paths(context->ssl);
    bool has_file = getenv(X509_get_default_cert_file_env()) != NULL || access(X509_get_default_cert_file(), R_OK) == 0;
    const char *path = has_file ? NULL : system_cas_file();
    if (path != NULL && SSL_CTX_load_verify_file(context->ssl, path) != 1) {
        ERR_clear_error(); /* the handshake will say that the server's CA is not trusted */
    }
}

/* Loads the own certificate and the trusted CAs. A caller without a CA file trusts the CAs of the system. */
static enum err use_files(struct tls_context *context, const struct tls_files *files, struct problem *problem)
{
    enum err error = has(files, TLS_CERT_FILE) ? use_certificate(context, files, problem) : OK;
    if (error != OK) {
        return error;
    }
    if (has(files, TLS_CA_FILE)) {
        error = trust(context, files, problem);
    } else if (context->use == TLS_FOR_CALLING) {
        trust_system(context);
    }
    if (error != OK || !has(files, TLS_CERT_FILE)) {
        return error;
    }
    find_expiry(context);
    context->is_revoked = context->revokes &&
                          x509_is_revoked(SSL_CTX_get_cert_store(context->ssl), SSL_CTX_get0_certificate(context->ssl));
    return OK;
}

enum err tls_context_create(const struct tls_files *files, enum tls_use use, const struct config_tls *port,
                            struct tls_context *out, struct problem *problem)
{
    ASSERT((port != NULL) == (use == TLS_FOR_CLIENT_PORT || use == TLS_FOR_PEERS));
    struct tls_context context = {.ssl = SSL_CTX_new(TLS_method()), .use = use};
    if (context.ssl == NULL) {
        problem_set(problem, "OpenSSL cannot start; check its configuration file openssl.cnf");
        return ERR_CONFIG;
    }
    text_copy(context.allowed_names, sizeof(context.allowed_names), port != NULL ? port->allowed_names : "");
    set_options(context.ssl, use, port);
    tls_set_callbacks(&context);
    enum err error = use_files(&context, files, problem);
    ERR_clear_error();
    if (error != OK) {
        tls_context_free(&context);
        return error;
    }
    *out = context;
    return OK;
}

/* The node does not know which CAs its clients trust. So it checks the certificate without them. */
static bool verifies_alone(const struct tls_context *context, char why[TLS_REASON_MAX])
{
    X509_STORE *itself = X509_STORE_new();
    ASSERT(itself != NULL);
    (void)X509_STORE_add_cert(itself, SSL_CTX_get0_certificate(context->ssl));
    bool good = verifies(context, itself, X509_PURPOSE_SSL_SERVER, why);
    X509_STORE_free(itself);
    return good;
}

enum err tls_context_check(const struct tls_context *context, const struct tls_files *files,
                           const struct config *config, struct problem *problem)
{
    const struct config_member *node = &config->members[config->node_index];
    const char *shared = config->peer_tls.shared_name;
    char why[TLS_REASON_MAX];
    const char *path = files->paths[TLS_CERT_FILE];
    X509 *own = SSL_CTX_get0_certificate(context->ssl);
    X509_STORE *trusted = SSL_CTX_get_cert_store(context->ssl);
    bool peers = context->use == TLS_FOR_PEERS;
    if (peers && !config->peer_tls.verify) {
        return OK;
    }
    bool good = peers ? verifies(context, trusted, X509_PURPOSE_SSL_SERVER, why) &&
                            verifies(context, trusted, X509_PURPOSE_SSL_CLIENT, why)
                      : verifies_alone(context, why);
    if (!good) {
        problem_set(problem, "%s: %s", path, why);
    } else if (peers && !x509_names_node(own, node->name) && !x509_fits_node(own, node->name, node->peer) &&
               (shared[0] == '\0' || !x509_names_node(own, shared)) &&
               !(config->peer_tls.by_host && x509_names_host(own, node->peer))) {
        x509_subject(own, why, sizeof(why));
        problem_set(problem,
                    "%s: certificate '%s' does not name this node; expected '%s' as its common name or as a DNS name, "
                    "or with peer_tls.by_host the host of %s",
                    path, why, shared[0] != '\0' ? shared : node->name, node->peer);
    } else if (peers && !x509_is_allowed(own, context->allowed_names)) {
        x509_explain(own, X509_V_ERR_APPLICATION_VERIFICATION, why, sizeof(why));
        problem_set(problem, "%s: %s", path, why);
    } else if (context->expires_s <= x509_seconds(NULL)) {
        problem_set(problem, "%s: an intermediate CA expired on %s", path, x509_date(context->expires_s, why));
    } else if (context->ca_expires_s != 0 && context->ca_expires_s < x509_seconds(NULL)) {
        problem_set(problem, "%s: the CA expired on %s", files->paths[TLS_CA_FILE],
                    x509_date(context->ca_expires_s, why));
    } else {
        return OK;
    }
    return ERR_CONFIG;
}

bool tls_context_common_name(const struct tls_context *context, char *out, size_t out_size)
{
    const X509 *certificate = context->ssl != NULL ? SSL_CTX_get0_certificate(context->ssl) : NULL;
    char *name = certificate != NULL ? x509_common_name(certificate) : NULL;
    bool fits = name != NULL && strlen(name) < out_size;
    if (fits) {
        text_copy(out, out_size, name);
    }
    mem_free(name);
    return fits;
}

bool tls_context_has_host(const struct tls_context *context, const char *host)
{
    return x509_has_host(SSL_CTX_get0_certificate(context->ssl), host);
}

void tls_context_copy(struct tls_context *to, const struct tls_context *from)
{
    if (from->ssl != NULL) {
        (void)SSL_CTX_up_ref(from->ssl);
    }
    if (to->ssl != NULL && to->ssl != from->ssl) {
        tls_sessions_forget(to->ssl);
    }
    SSL_CTX_free(to->ssl);
    *to = *from;
}

void tls_context_free(struct tls_context *context)
{
    SSL_CTX_free(context->ssl);
    *context = (struct tls_context){0};
}
