/* SPDX-License-Identifier: Apache-2.0 */
/* certs_revoked.c: see certs_revoked.h. */
#include "certs_revoked.h"

X509_CRL *certs_revoked_create(const struct certs_pair *ca)
{
    X509_CRL *list = X509_CRL_new();
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, ca->certificate, NULL, NULL, list, 0);
    X509_EXTENSION *signer = X509V3_EXT_conf_nid(NULL, &context, NID_authority_key_identifier, "keyid,issuer");
    bool made = list != NULL && X509_CRL_set_version(list, X509_CRL_VERSION_2) == 1 &&
                X509_CRL_set_issuer_name(list, X509_get_subject_name(ca->certificate)) == 1 && signer != NULL &&
                X509_CRL_add_ext(list, signer, -1) == 1;
    ASSERT(made);
    X509_EXTENSION_free(signer);
    return list;
}

bool certs_revoked_has(X509_CRL *list, X509 *certificate)
{
    X509_REVOKED *entry = NULL;
    return list != NULL && X509_CRL_get0_by_cert(list, &entry, certificate) == 1;
}

void certs_revoked_add(X509_CRL *list, X509 *certificate)
{
    X509_REVOKED *entry = X509_REVOKED_new();
    ASN1_TIME *now = X509_gmtime_adj(NULL, 0);
    bool added = entry != NULL && now != NULL &&
                 X509_REVOKED_set_serialNumber(entry, X509_get_serialNumber(certificate)) == 1 &&
                 X509_REVOKED_set_revocationDate(entry, now) == 1 && X509_CRL_add0_revoked(list, entry) == 1;
    ASSERT(added);
    ASN1_TIME_free(now);
}

void certs_revoked_sign(X509_CRL *list, const struct certs_pair *ca)
{
    ASN1_INTEGER *number = X509_CRL_get_ext_d2i(list, NID_crl_number, NULL, NULL);
    long last = number != NULL ? ASN1_INTEGER_get(number) : 0;
    if (number == NULL) {
        number = ASN1_INTEGER_new();
    }
    ASN1_TIME *from = X509_gmtime_adj(NULL, -CERTS_BACKDATE_S);
    bool done = number != NULL && from != NULL && ASN1_INTEGER_set(number, last + 1) == 1 &&
                X509_CRL_add1_ext_i2d(list, NID_crl_number, number, 0, X509V3_ADD_REPLACE) == 1 &&
                X509_CRL_set1_lastUpdate(list, from) == 1 &&
                X509_CRL_set1_nextUpdate(list, X509_get0_notAfter(ca->certificate)) == 1 && X509_CRL_sort(list) == 1 &&
                X509_CRL_sign(list, ca->key, NULL) > 0;
    ASSERT(done);
    ASN1_TIME_free(from);
    ASN1_INTEGER_free(number);
}
