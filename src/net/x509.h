/* SPDX-License-Identifier: Apache-2.0 */
/* x509.h: reads certificates and keys from PEM, and says what a certificate contains. */
#ifndef HOLDFAST_NET_X509_H
#define HOLDFAST_NET_X509_H

#include "base.h"

#include <openssl/x509v3.h>

#define X509_DATE_SIZE sizeof("2030-01-31 23:59:59 UTC")

/* All certificates of a file; free them with x509_free_all. NULL: there is none, or one is damaged. */
STACK_OF(X509) * x509_read_all(struct view pem);
void x509_free_all(STACK_OF(X509) * all);
/* NULL: there is no key, or it is encrypted. */
EVP_PKEY *x509_read_key(struct view pem);

/* Seconds since 1970. NULL: now. */
int64_t x509_seconds(const ASN1_TIME *time);
const char *x509_date(int64_t seconds, char out[X509_DATE_SIZE]);

/* The common name as UTF-8; free it with mem_free. NULL: it is missing, empty, or has control characters. */
char *x509_common_name(const X509 *certificate);
/* Is `node` the common name or one of the DNS names? Wildcards and "localhost" as a DNS name do not count. */
bool x509_names_node(const X509 *certificate, const char *node);
/* The same for only the alternative names, which may be NULL. */
bool x509_hosts_name_node(const GENERAL_NAMES *hosts, const char *node);
/* The subject, for messages: "/CN=n1". It has no double quotes and no control characters. */
void x509_subject(const X509 *certificate, char *out, size_t out_size);
/* Say why OpenSSL did not accept a certificate. error: X509_V_ERR_... */
void x509_explain(const X509 *certificate, int error, char *out, size_t out_size);

#endif
