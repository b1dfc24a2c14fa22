/* SPDX-License-Identifier: Apache-2.0 */
/* certs_files.c: see certs_files.h. */
#include "certs_files.h"

#include "net/tls_context.h"

#include <dirent.h>
#include <errno.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FOLDER_MODE      0755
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

static bool read_files(struct tls_files *files)
{
    char problem[TLS_PROBLEM_MAX];
    if (tls_files_read(files, problem) != OK) {
        fprintf(stderr, "holdfastctl: %s\n", problem);
        return false;
    }
    return true;
}

bool certs_read(const struct certs_place *place, bool with_key, struct certs_pair *out)
{
    struct tls_files files = {.paths = {place->certificate, with_key ? place->key : NULL}};
    bool good = read_files(&files);
    STACK_OF(X509) *all = x509_read_all(bytes_view(&files.contents[TLS_CERT_FILE]));
    out->certificate = all != NULL ? sk_X509_shift(all) : NULL;
    out->key = with_key ? x509_read_key(bytes_view(&files.contents[TLS_KEY_FILE])) : NULL;
    x509_free_all(all);
    tls_files_free(&files);
    if (good && out->certificate == NULL) {
        return fail(place->certificate, "has no certificate; expected PEM");
    }
    if (good && with_key && (out->key == NULL || X509_check_private_key(out->certificate, out->key) != 1)) {
        return fail(place->key, "is not the key of the certificate beside it; expected PEM without a pass phrase");
    }
    return good;
}

static bool make_folders(const char *folder)
{
    char path[CERTS_PATH_SIZE];
    (void)snprintf(path, sizeof(path), "%s/", folder);
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        if (mkdir(path, FOLDER_MODE) != 0 && errno != EEXIST) {
            return fail(path, strerror(errno));
        }
    }
    return true;
}

static bool replace(const char *path, struct view content, mode_t mode)
{
    char part[CERTS_PATH_SIZE + 8];
    struct stat old;
    (void)snprintf(part, sizeof(part), "%s.XXXXXX", path);
    int fd = mkstemp(part);
    if (fd < 0) {
        return fail(path, strerror(errno));
    }
    if (stat(path, &old) == 0 && fchown(fd, old.st_uid, old.st_gid) == 0) {
        mode |= old.st_mode & S_IRGRP;
    }
    errno = ENOSPC; /* a short write does not set it */
    bool good = write(fd, content.data, content.size) == (ssize_t)content.size && fchmod(fd, mode) == 0 &&
                fsync(fd) == 0 && rename(part, path) == 0;
    if (!good) {
        (void)fail(path, strerror(errno));
        (void)unlink(part);
    }
    (void)close(fd);
    return good;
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
    char problem[TLS_PROBLEM_MAX];
    struct tls_files old = {.paths = {path}};
    STACK_OF(X509) *all =
        tls_files_read(&old, problem) == OK ? x509_read_all(bytes_view(&old.contents[TLS_CERT_FILE])) : NULL;
    for (int i = 1; i < sk_X509_num(all); i++) {
        int written = PEM_write_bio_X509(out, sk_X509_value(all, i));
        ASSERT(written == 1);
    }
    x509_free_all(all);
    tls_files_free(&old);
}

bool certs_write(const struct certs_place *place, const struct certs_pair *pair, const char *ca_path)
{
    struct tls_files ca = {.paths = {[TLS_CA_FILE] = ca_path}};
    BIO *key = BIO_new(BIO_s_mem()), *certificate = BIO_new(BIO_s_mem());
    bool encoded = key != NULL && certificate != NULL && PEM_write_bio_X509(certificate, pair->certificate) == 1 &&
                   PEM_write_bio_PrivateKey(key, pair->key, NULL, NULL, 0, NULL, NULL) == 1;
    ASSERT(encoded);
    if (place->kind == CERTS_CA) {
        append_other_cas(place->certificate, certificate);
    }
    bool good = read_files(&ca) && make_folders(place->folder) &&
                (ca_path == NULL || replace(place->ca, bytes_view(&ca.contents[TLS_CA_FILE]), CERTIFICATE_MODE)) &&
                replace(place->key, content_of(key), KEY_MODE) &&
                replace(place->certificate, content_of(certificate), CERTIFICATE_MODE);
    BIO_free(key);
    BIO_free(certificate);
    tls_files_free(&ca);
    return good;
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
