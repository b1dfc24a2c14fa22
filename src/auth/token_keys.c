/* SPDX-License-Identifier: Apache-2.0 */
/* token_keys.c: reads and checks the key for JSON Web Tokens when a node starts (token.h). */
#include "token.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define SECRET_BYTES_MIN 32   /* RFC 7518 §3.2 */
#define RSA_BITS_MIN     2048 /* RFC 7518 §3.3 */

/* These functions return what is wrong, or NULL. */

static const char *read_key(const char *path, struct token_keys *keys)
{
    struct stat facts;
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return strerror(errno);
    }
    const char *wrong = NULL;
    keys->signing_size = fread(keys->signing, 1, sizeof(keys->signing), file);
    if (ferror(file) || fstat(fileno(file), &facts) != 0) {
        wrong = strerror(errno);
    } else if ((facts.st_mode & S_IRWXO) != 0) {
        wrong = "all users have access to the file; run chmod o= on it";
    } else if (keys->signing_size == sizeof(keys->signing)) {
        wrong = "the file is too large; expected one key";
    }
    (void)fclose(file);
    return wrong;
}

static const char *check_type(const EVP_PKEY *key, enum token_kind kind)
{
    char curve[32] = "";
    if (key == NULL) {
        return "expected a private key in PEM, without a passphrase";
    }
    if (kind == TOKEN_RS256) {
        return EVP_PKEY_is_a(key, "RSA") && EVP_PKEY_get_bits(key) >= RSA_BITS_MIN
                   ? NULL
                   : "RS256 needs an RSA key of at least 2048 bits";
    }
    (void)EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL);
    return strcmp(curve, "prime256v1") == 0 ? NULL : "ES256 needs a key on the curve P-256";
}

static const char *derive_checking_key(struct token_keys *keys)
{
    char no_passphrase[] = "";
    if (keys->kind == TOKEN_HS256) {
        memcpy(keys->checking, keys->signing, keys->signing_size);
        keys->checking_size = keys->signing_size;
        return keys->signing_size >= SECRET_BYTES_MIN ? NULL : "HS256 needs a secret of at least 32 bytes";
    }
    BIO *in = BIO_new_mem_buf(keys->signing, (int)keys->signing_size);
    BIO *out = BIO_new(BIO_s_mem());
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, no_passphrase);
    const char *wrong = check_type(key, keys->kind);
    if (wrong == NULL && (PEM_write_bio_PUBKEY(out, key) != 1 ||
                          BIO_read_ex(out, keys->checking, sizeof(keys->checking), &keys->checking_size) != 1)) {
        wrong = "the key has no public part";
    }
    EVP_PKEY_free(key);
    BIO_free_all(in);
    BIO_free_all(out);
    ERR_clear_error();
    return wrong;
}

enum err token_keys_load(const char *kind, const char *path, struct token_keys *out, struct problem *problem)
{
    static const char *const names[] = {
        [TOKEN_SIMPLE] = "simple", [TOKEN_RS256] = "RS256", [TOKEN_ES256] = "ES256", [TOKEN_HS256] = "HS256"};
    size_t at = 0;
    while (kind[0] != '\0' && at < ARRAY_COUNT(names) && strcmp(kind, names[at]) != 0) {
        at++;
    }
    if (at == ARRAY_COUNT(names)) {
        problem_set(problem, "auth.token is \"%s\"; expected simple, RS256, ES256 or HS256", kind);
        return ERR_CONFIG;
    }
    struct token_keys keys = {.kind = (enum token_kind)at};
    const char *wrong = NULL;
    if (keys.kind == TOKEN_SIMPLE) {
        wrong = path[0] != '\0' ? "simple tokens use no key; set auth.token to RS256, ES256 or HS256" : NULL;
        int drawn = RAND_priv_bytes(keys.signing, AUTH_SIGNER_BYTES);
        ASSERT(drawn == 1);
    } else {
        wrong = path[0] != '\0' ? read_key(path, &keys) : "expected the file of the key that signs tokens";
        wrong = wrong != NULL ? wrong : derive_checking_key(&keys);
    }
    if (wrong != NULL) {
        problem_set(problem, "auth.jwt_key \"%s\": %s", path, wrong);
        return ERR_CONFIG;
    }
    *out = keys;
    return OK;
}
