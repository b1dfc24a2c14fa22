/* SPDX-License-Identifier: Apache-2.0 */
/* x509.c: see x509.h. */
#include "x509.h"

#include "config.h"
#include "pem.h"
#include "text.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#define NAME_TEXT_SIZE   100
#define DNS_NAME_MAX     253
#define LABEL_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"

static BIO *open_bytes(struct view pem)
{
    BIO *in = BIO_new_mem_buf(pem.size > 0 ? (const void *)pem.data : "", (int)pem.size);
    ASSERT(in != NULL);
    ERR_clear_error();
    return in;
}

/* Say what a file has in the place of a certificate, key or list. */
static const char *name_other(struct view pem, const char *otherwise)
{
    static const char *const kinds[][2] = {
        {"CERTIFICATE REQUEST", "has a request for a certificate, which a CA must sign first"},
        {"OPENSSH PRIVATE KEY", "has a key in the form of OpenSSH; expected PEM as openssl writes it"},
        {"PUBLIC KEY", "has only a public key"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++) {
        if (pem_has(pem, kinds[i][0])) {
            return kinds[i][1];
        }
    }
    return otherwise;
}

static bool ended_well(void)
{
    return ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
}

static void close_bytes(BIO *in, struct bytes *pem)
{
    ERR_clear_error();
    BIO_free(in);
    pem_free(pem);
}

/* blocks: the file after pem_tidy. */
static const char *why_no_certificate(struct view file, struct view blocks)
{
    if (file.size == 0) {
        return "has no certificate: it is empty";
    }
    if (pem_has(blocks, "PRIVATE KEY")) {
        return "has no certificate, but a private key";
    }
    return name_other(blocks, "has no certificate; expected PEM: -----BEGIN CERTIFICATE-----");
}

STACK_OF(X509) * x509_read_all(struct view file, const char **why)
{
    char no_password[] = ""; /* with NULL OpenSSL would ask at the terminal */
    struct bytes pem;
    *why = pem_tidy(file, &pem);
    BIO *in = open_bytes(bytes_view(&pem));
    STACK_OF(X509) *all = sk_X509_new_null();
    X509 *one = NULL;
    while (*why == NULL && (one = PEM_read_bio_X509_AUX(in, NULL, NULL, no_password)) != NULL) {
        int count = sk_X509_push(all, one);
        ASSERT(count > 0);
    }
    if (*why == NULL && !ended_well()) {
        *why = "has a damaged certificate";
    } else if (*why == NULL && sk_X509_num(all) == 0) {
        *why = why_no_certificate(file, bytes_view(&pem));
    }
    if (*why != NULL) {
        x509_free_all(all);
        all = NULL;
    }
    close_bytes(in, &pem);
    return all;
}

void x509_free_all(STACK_OF(X509) * all)
{
    sk_X509_pop_free(all, X509_free);
}

/* blocks: the file after pem_tidy. */
static const char *why_no_key(struct view file, struct view blocks)
{
    if (file.size == 0) {
        return "has no private key: it is empty";
    }
    if (pem_has(blocks, "ENCRYPTED PRIVATE KEY")) {
        return "has an encrypted key; expected PEM without a passphrase";
    }
    if (pem_has(blocks, "PRIVATE KEY")) {
        return name_other(blocks, "has a damaged key");
    }
    if (pem_has(blocks, "CERTIFICATE")) {
        return "has no private key, but a certificate";
    }
    return name_other(blocks, "has no private key; expected PEM");
}

EVP_PKEY *x509_read_key(struct view file, const char **why)
{
    char no_password[] = "";
    struct bytes pem;
    *why = pem_tidy(file, &pem);
    struct view blocks = bytes_view(&pem);
    BIO *in = open_bytes(blocks);
    EVP_PKEY *key = *why == NULL ? PEM_read_bio_PrivateKey(in, NULL, NULL, no_password) : NULL;
    if (key == NULL && *why == NULL) {
        *why = why_no_key(file, blocks);
    }
    close_bytes(in, &pem);
    return key;
}

STACK_OF(X509_CRL) * x509_read_lists(struct view file, const char **why)
{
    char no_password[] = "";
    STACK_OF(X509_CRL) *all = sk_X509_CRL_new_null();
    const uint8_t *end = file.data;
    X509_CRL *one = file.size > 0 ? d2i_X509_CRL(NULL, &end, (long)file.size) : NULL;
    *why = NULL;
    if (one != NULL && end == file.data + file.size) {
        int count = sk_X509_CRL_push(all, one);
        ASSERT(count > 0);
        return all;
    }
    X509_CRL_free(one);
    struct bytes pem;
    *why = pem_tidy(file, &pem);
    BIO *in = open_bytes(bytes_view(&pem));
    while (*why == NULL && (one = PEM_read_bio_X509_CRL(in, NULL, NULL, no_password)) != NULL) {
        int count = sk_X509_CRL_push(all, one);
        ASSERT(count > 0);
    }
    if (*why == NULL && (!ended_well() || sk_X509_CRL_num(all) == 0)) {
        *why = "has no revocation list, or a damaged one; expected PEM: -----BEGIN X509 CRL-----";
    }
    if (*why != NULL) {
        x509_free_lists(all);
        all = NULL;
    }
    close_bytes(in, &pem);
    return all;
}

void x509_free_lists(STACK_OF(X509_CRL) * all)
{
    sk_X509_CRL_pop_free(all, X509_CRL_free);
}

bool x509_is_revoked(X509_STORE *store, X509 *certificate)
{
    X509_STORE_CTX *search = X509_STORE_CTX_new();
    bool ready = search != NULL && X509_STORE_CTX_init(search, store, NULL, NULL) == 1;
    ASSERT(ready);
    STACK_OF(X509_CRL) *lists = X509_STORE_CTX_get1_crls(search, X509_get_issuer_name(certificate));
    bool revoked = false;
    for (int i = 0; i < sk_X509_CRL_num(lists); i++) {
        X509_REVOKED *entry = NULL;
        revoked = revoked || X509_CRL_get0_by_cert(sk_X509_CRL_value(lists, i), &entry, certificate) == 1;
    }
    x509_free_lists(lists);
    X509_STORE_CTX_free(search);
    return revoked;
}

int64_t x509_seconds(const ASN1_TIME *time)
{
    struct tm parts = {0};
    return ASN1_TIME_to_tm(time, &parts) == 1 ? (int64_t)timegm(&parts) : 0;
}

const char *x509_date(int64_t seconds, char out[X509_DATE_SIZE])
{
    const time_t at = (time_t)seconds;
    struct tm parts;
    if (gmtime_r(&at, &parts) == NULL || strftime(out, X509_DATE_SIZE, "%Y-%m-%d %H:%M:%S UTC", &parts) == 0) {
        (void)snprintf(out, X509_DATE_SIZE, "?");
    }
    return out;
}

char *x509_common_name(const X509 *certificate)
{
    const X509_NAME *subject = X509_get_subject_name(certificate);
    int last = -1; /* of several common names the last one counts, as in etcd */
    for (int at = -1; (at = X509_NAME_get_index_by_NID(subject, NID_commonName, at)) >= 0;) {
        last = at;
    }
    unsigned char *text = NULL;
    int size = last < 0 ? 0 : ASN1_STRING_to_UTF8(&text, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, last)));
    bool good = size > 0;
    for (int i = 0; i < size; i++) {
        good = good && text[i] >= 0x20 && text[i] != 0x7f; /* with a zero byte "root\0x" would become "root" */
    }
    char *name = good ? mem_strdup((const char *)text) : NULL;
    OPENSSL_free(text);
    return name;
}

bool x509_hosts_name_node(const GENERAL_NAMES *hosts, const char *node)
{
    for (int i = 0; i < sk_GENERAL_NAME_num(hosts); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(hosts, i);
        if (name->type == GEN_DNS &&
            view_equal(view_of(name->d.dNSName->data, (size_t)name->d.dNSName->length), view_of_text(node))) {
            return strcmp(node, "localhost") != 0;
        }
    }
    return false;
}

bool x509_names_node(const X509 *certificate, const char *node)
{
    char *common_name = x509_common_name(certificate);
    GENERAL_NAMES *hosts = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
    bool found = (common_name != NULL && strcmp(common_name, node) == 0) || x509_hosts_name_node(hosts, node);
    GENERAL_NAMES_free(hosts);
    mem_free(common_name);
    return found;
}

/*
 * Matches a DNS name as Go does, and thus etcd: a wildcard stands for the whole first label. OpenSSL's own rule rejects
 * "*.etcd", which covers the pods of a StatefulSet, so OpenSSL only compares literally here: first the host, and then
 * the one wildcard that covers it. flags: for X509_check_host.
 */
static bool has_dns_name(X509 *certificate, const char *host, unsigned flags)
{
    size_t size = strlen(host);
    size -= size > 1 && host[size - 1] == '.';
    /* To OpenSSL a dot at the start means any host of that domain. */
    if (size == 0 || size > DNS_NAME_MAX || host[0] == '.') {
        return false;
    }
    flags |= X509_CHECK_FLAG_NO_WILDCARDS;
    if (X509_check_host(certificate, host, size, flags, NULL) == 1) {
        return true;
    }
    struct in_addr address;
    size_t label_size = strspn(host, LABEL_CHARACTERS);
    if (label_size + 1 >= size || host[label_size] != '.' || inet_pton(AF_INET, host, &address) == 1) {
        return false;
    }
    char wildcard[DNS_NAME_MAX + 1];
    (void)snprintf(wildcard, sizeof(wildcard), "*%.*s", (int)(size - label_size), host + label_size);
    return X509_check_host(certificate, wildcard, 0, flags, NULL) == 1;
}

/* The common name counts if the certificate has no DNS names. */
static bool fits_host(X509 *certificate, const char *host)
{
    bool is_localhost = strcasecmp(host, "localhost") == 0 || strcasecmp(host, "localhost.") == 0;
    return !is_localhost && has_dns_name(certificate, host, 0);
}

bool x509_fits_node(X509 *certificate, const char *node, const char *address)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    size_t size = strlen(node);
    bool qualified = address_split(address, host, sizeof(host), &port) == OK && strncasecmp(host, node, size) == 0 &&
                     host[size] == '.';
    return fits_host(certificate, node) || (qualified && fits_host(certificate, host));
}

bool x509_has_host(X509 *certificate, const char *host)
{
    return X509_check_ip_asc(certificate, host, 0) == 1 ||
           has_dns_name(certificate, host, X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
}

bool x509_names_host(X509 *certificate, const char *address)
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    return address_split(address, host, sizeof(host), &port) == OK && x509_has_host(certificate, host);
}

bool x509_is_allowed(X509 *certificate, const char *allowed_names)
{
    char *own = x509_common_name(certificate);
    bool allowed = allowed_names[0] == '\0';
    for (char name[CONFIG_WORDS_MAX + 1]; !allowed && config_allowed_name_next(&allowed_names, name);) {
        const char *common_name = text_after(name, CONFIG_COMMON_NAME);
        allowed = common_name != NULL ? own != NULL && strcmp(own, common_name) == 0 : x509_has_host(certificate, name);
    }
    mem_free(own);
    return allowed;
}

static void name_text(const X509_NAME *name, char *out, size_t out_size)
{
    if (X509_NAME_oneline(name, out, (int)out_size) == NULL) { /* writes bytes outside of printable ASCII as \xNN */
        out[0] = '\0';
    }
    for (char *quote = out; (quote = strchr(quote, '"')) != NULL;) {
        *quote = '\'';
    }
}

void x509_subject(const X509 *certificate, char *out, size_t out_size)
{
    name_text(X509_get_subject_name(certificate), out, out_size);
}

void x509_explain(const X509 *certificate, int error, char *out, size_t out_size)
{
    char subject[NAME_TEXT_SIZE], issuer[NAME_TEXT_SIZE], date[X509_DATE_SIZE];
    if (certificate == NULL) {
        (void)snprintf(out, out_size, "the certificate is invalid: %s", X509_verify_cert_error_string(error));
        return;
    }
    x509_subject(certificate, subject, sizeof(subject));
    name_text(X509_get_issuer_name(certificate), issuer, sizeof(issuer));
    switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
        (void)snprintf(out, out_size, "certificate '%s' expired on %s; renew it", subject,
                       x509_date(x509_seconds(X509_get0_notAfter(certificate)), date));
        break;
    case X509_V_ERR_CERT_NOT_YET_VALID:
        (void)snprintf(out, out_size, "certificate '%s' is not valid before %s; check the clocks", subject,
                       x509_date(x509_seconds(X509_get0_notBefore(certificate)), date));
        break;
    case X509_V_ERR_CERT_REVOKED:
        (void)snprintf(out, out_size, "certificate '%s' is revoked", subject);
        break;
    case X509_V_ERR_APPLICATION_VERIFICATION:
        (void)snprintf(out, out_size, "certificate '%s' has none of the names in allowed_names", subject);
        break;
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
        (void)snprintf(out, out_size, "certificate '%s' is self-signed; expected one from a trusted CA", subject);
        break;
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
        (void)snprintf(out, out_size, "certificate '%s' is from a CA that is not trusted here: '%s'", subject, issuer);
        break;
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
        (void)snprintf(out, out_size, "certificate '%s' is not valid for the host that was dialled", subject);
        break;
    case X509_V_ERR_INVALID_PURPOSE:
        (void)snprintf(out, out_size,
                       "certificate '%s' is made for another use; a client port needs serverAuth, a client "
                       "clientAuth, and a peer both",
                       subject);
        break;
    default:
        (void)snprintf(out, out_size, "certificate '%s' is invalid: %s", subject, X509_verify_cert_error_string(error));
    }
}
