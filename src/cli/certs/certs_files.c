/* SPDX-License-Identifier: Apache-2.0 */
/* certs_files.c: see certs_files.h. */
#include "certs_files.h"

#include "net/tls_context.h"

#include <dirent.h>
#include <errno.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>

#define CERTIFICATE_MODE 0644
#define KEY_MODE         0600

const char *certs_kind_word(enum certs_kind kind)
{
    static const char *const words[] = {[CERTS_CA] = "ca", [CERTS_NODE] = "node", [CERTS_CLIENT] = "client"};
    return words[kind];
}

void certs_locate(const char *directory, enum certs_kind kind, const char *name, struct certs_place *out)
{
    const char *word = certs_kind_word(kind);
    out->kind = kind;
    out->name = name;
    if (kind == CERTS_CA) {
        (void)snprintf(out->folder, sizeof(out->folder), "%s", directory);
    } else {
        (void)snprintf(out->folder, sizeof(out->folder), "%s/%ss/%s", directory, word, name);
    }
    (void)snprintf(out->certificate, sizeof(out->certificate), "%s/%s.crt", out->folder, word);
    (void)snprintf(out->key, sizeof(out->key), "%s/%s.key", out->folder, word);
    (void)snprintf(out->ca, sizeof(out->ca), "%s/ca.crt", out->folder);
}

static bool fail(const char *path, const char *why)
{
    fprintf(stderr, "holdfastctl: %s: %s\n", path, why);
    return false;
}

STACK_OF(X509) * certs_read_all(const struct file_set *set, const char *path)
{
    const char *why = NULL;
    struct tls_files files = {.paths = {path}};
    STACK_OF(X509) *all =
        file_set_read(set, &files) ? x509_read_all(bytes_view(&files.contents[TLS_CERT_FILE]), &why) : NULL;
    tls_files_free(&files);
    if (why != NULL) {
        (void)fail(path, why);
    }
    return all;
}

bool certs_read(const struct file_set *set, const struct certs_place *place, bool with_key, struct certs_pair *out)
{
    STACK_OF(X509) *all = certs_read_all(set, place->certificate);
    *out = (struct certs_pair){.certificate = all != NULL ? sk_X509_shift(all) : NULL};
    x509_free_all(all);
    if (out->certificate == NULL || !with_key) {
        return out->certificate != NULL;
    }
    const char *why = NULL;
    struct tls_files files = {.paths = {[TLS_KEY_FILE] = place->key}};
    out->key = file_set_read(set, &files) ? x509_read_key(bytes_view(&files.contents[TLS_KEY_FILE]), &why) : NULL;
    tls_files_free(&files);
    if (out->key != NULL && X509_check_private_key(out->certificate, out->key) != 1) {
        why = "is not the key of the certificate beside it";
    }
    return why != NULL ? fail(place->key, why) : out->key != NULL;
}

static struct view content_of(BIO *memory)
{
    char *data = NULL;
    long size = BIO_get_mem_data(memory, &data);
    return view_of(data, (size_t)size);
}

/* The file of the CA may list further CAs after it. They stay when the CA is extended. */
static void append_other_cas(const char *path, BIO *out)
{
    struct problem problem = {""};
    const char *why = NULL;
    struct tls_files old = {.paths = {path}};
    STACK_OF(X509) *all =
        tls_files_read(&old, &problem) == OK ? x509_read_all(bytes_view(&old.contents[TLS_CERT_FILE]), &why) : NULL;
    for (int i = 1; i < sk_X509_num(all); i++) {
        int written = PEM_write_bio_X509(out, sk_X509_value(all, i));
        ASSERT(written == 1);
    }
    x509_free_all(all);
    tls_files_free(&old);
}

/* A client that trusts only the root needs all CAs between it and the certificate. They may be in any order in the CA's
 * file. */
static void append_chain(X509 *certificate, struct view ca_file, BIO *out)
{
    const char *why = NULL;
    STACK_OF(X509) *cas = x509_read_all(ca_file, &why);
    X509 *last = certificate;
    for (int left = sk_X509_num(cas); left > 0; left--) {
        int i = 0;
        while (i < sk_X509_num(cas) && X509_check_issued(sk_X509_value(cas, i), last) != X509_V_OK) {
            i++;
        }
        last = sk_X509_value(cas, i);
        if (last == NULL || X509_self_signed(last, 0) == 1) {
            break;
        }
        int written = PEM_write_bio_X509(out, last);
        ASSERT(written == 1);
    }
    x509_free_all(cas);
}

bool certs_write(struct file_set *set, const struct certs_place *place, const struct certs_pair *pair,
                 const char *ca_path)
{
    struct tls_files ca = {.paths = {[TLS_CA_FILE] = ca_path}};
    BIO *key = BIO_new(BIO_s_mem()), *certificate = BIO_new(BIO_s_mem());
    bool encoded = key != NULL && certificate != NULL && PEM_write_bio_X509(certificate, pair->certificate) == 1 &&
                   PEM_write_bio_PrivateKey(key, pair->key, NULL, NULL, 0, NULL, NULL) == 1;
    ASSERT(encoded);
    if (place->kind == CERTS_CA) {
        append_other_cas(place->certificate, certificate);
    }
    bool good = file_set_read(set, &ca);
    if (good && ca_path != NULL) {
        append_chain(pair->certificate, bytes_view(&ca.contents[TLS_CA_FILE]), certificate);
        file_set_add(set, place->ca, bytes_view(&ca.contents[TLS_CA_FILE]), CERTIFICATE_MODE);
    }
    if (good) {
        file_set_add(set, place->key, content_of(key), KEY_MODE);
        file_set_add(set, place->certificate, content_of(certificate), CERTIFICATE_MODE);
    }
    BIO_free(key);
    BIO_free(certificate);
    tls_files_free(&ca);
    return good;
}

void certs_keep_replaced(struct file_set *set, const char *directory, X509 *certificate)
{
    char path[CERTS_PATH_SIZE];
    const ASN1_INTEGER *serial = X509_get0_serialNumber(certificate);
    (void)snprintf(path, sizeof(path), "%s/replaced/%016" PRIx64 ".crt", directory,
                   checksum64(view_of(ASN1_STRING_get0_data(serial), (size_t)ASN1_STRING_length(serial))));
    BIO *pem = BIO_new(BIO_s_mem());
    bool encoded = pem != NULL && PEM_write_bio_X509(pem, certificate) == 1;
    ASSERT(encoded);
    file_set_add(set, path, content_of(pem), CERTIFICATE_MODE);
    BIO_free(pem);
}

bool certs_read_replaced(const struct file_set *set, const char *directory, STACK_OF(X509) * out)
{
    char folder[CERTS_FOLDER_SIZE], path[CERTS_FOLDER_SIZE + NAME_MAX + 2];
    (void)snprintf(folder, sizeof(folder), "%s/replaced", directory);
    DIR *dir = opendir(folder);
    if (dir == NULL) {
        return errno == ENOENT || fail(folder, strerror(errno));
    }
    bool good = true;
    for (const struct dirent *e; good && (e = readdir(dir)) != NULL;) {
        const char *ending = strrchr(e->d_name, '.');
        if (ending != NULL && strcmp(ending, ".crt") == 0) {
            (void)snprintf(path, sizeof(path), "%s/%s", folder, e->d_name);
            STACK_OF(X509) *all = certs_read_all(set, path);
            good = all != NULL && sk_X509_push(out, sk_X509_shift(all)) > 0;
            x509_free_all(all);
        }
    }
    (void)closedir(dir);
    return good;
}

bool certs_read_list(const struct file_set *set, const char *folder, X509_CRL **out)
{
    char path[CERTS_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/ca.crl", folder);
    *out = NULL;
    if (!file_set_exists(set, path)) {
        return true;
    }
    const char *why = NULL;
    struct tls_files files = {.paths = {[TLS_CRL_FILE] = path}};
    STACK_OF(X509_CRL) *all =
        file_set_read(set, &files) ? x509_read_lists(bytes_view(&files.contents[TLS_CRL_FILE]), &why) : NULL;
    if (sk_X509_CRL_num(all) > 1) {
        why = "has several lists; expected only that of this CA";
    } else if (all != NULL) {
        *out = sk_X509_CRL_shift(all);
    }
    x509_free_lists(all);
    tls_files_free(&files);
    return why != NULL ? fail(path, why) : *out != NULL;
}

void certs_write_list(struct file_set *set, const char *folder, X509_CRL *list)
{
    char path[CERTS_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/ca.crl", folder);
    BIO *pem = BIO_new(BIO_s_mem());
    bool encoded = pem != NULL && PEM_write_bio_X509_CRL(pem, list) == 1;
    ASSERT(encoded);
    file_set_add(set, path, content_of(pem), CERTIFICATE_MODE);
    BIO_free(pem);
}

bool certs_visit(const char *directory, bool (*visit)(void *context, const struct certs_place *place), void *context)
{
    bool good = true;
    for (enum certs_kind kind = CERTS_NODE; kind <= CERTS_CLIENT; kind++) {
        struct certs_place place;
        struct dirent **entries = NULL;
        certs_locate(directory, kind, "", &place);
        int count = scandir(place.folder, &entries, NULL, versionsort);
        if (count < 0 && errno != ENOENT) {
            good = fail(place.folder, strerror(errno));
        }
        for (int i = 0; i < count; i++) {
            if (entries[i]->d_name[0] != '.' && entries[i]->d_type != DT_REG) {
                certs_locate(directory, kind, entries[i]->d_name, &place);
                good = visit(context, &place) && good;
            }
            free(entries[i]);
        }
        free(entries);
    }
    return good;
}
