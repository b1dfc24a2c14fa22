/* SPDX-License-Identifier: Apache-2.0 */
/* x509.c: see x509.h. */
#include "x509.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <string.h>
#include <time.h>

#define NAME_TEXT_SIZE 100

static BIO *open_bytes(struct view pem)
{
    BIO *in = BIO_new_mem_buf(pem.size > 0 ? (const void *)pem.data : "", (int)pem.size);
    ASSERT(in != NULL);
    ERR_clear_error();
    return in;
}

STACK_OF(X509) * x509_read_all(struct view pem)
{
    char no_password[] = ""; /* with NULL OpenSSL would ask at the terminal */
    BIO *in = open_bytes(pem);
    STACK_OF(X509) *all = sk_X509_new_null();
    X509 *one = NULL;
    while ((one = PEM_read_bio_X509_AUX(in, NULL, NULL, no_password)) != NULL) {
        int count = sk_X509_push(all, one);
        ASSERT(count > 0);
    }
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE || sk_X509_num(all) == 0) {
        x509_free_all(all);
        all = NULL;
    }
    ERR_clear_error();
    BIO_free(in);
    return all;
}

void x509_free_all(STACK_OF(X509) * all)
{
    sk_X509_pop_free(all, X509_free);
}

EVP_PKEY *x509_read_key(struct view pem)
{
    char no_password[] = "";
    BIO *in = open_bytes(pem);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, no_password);
    ERR_clear_error();
    BIO_free(in);
    return key;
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
