/* SPDX-License-Identifier: Apache-2.0 */
/* token_keys.c: reads and checks the key for JSON Web Tokens when a node starts (token.h). */
#include "token.h"

#include "text.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define RSA_BITS_MIN 2048 /* RFC 7518 §3.3 */

struct algorithm {
    const char *name;
    enum token_kind kind;
    const char *curve;
    size_t secret_bytes_min; /* RFC 7518 §3.2 */
    const char *wrong_key;
};

static const struct algorithm algorithms[] = {
    {"simple", TOKEN_SIMPLE, "", 0, "simple tokens use no key; set auth.token to an algorithm, such as RS256"},
    {"RS256", TOKEN_RSA, "", 0, "RS256 needs an RSA key of at least 2048 bits"},
    {"RS384", TOKEN_RSA, "", 0, "RS384 needs an RSA key of at least 2048 bits"},
    {"RS512", TOKEN_RSA, "", 0, "RS512 needs an RSA key of at least 2048 bits"},
    {"ES256", TOKEN_ECDSA, "prime256v1", 0, "ES256 needs a key on the curve P-256"},
    {"ES384", TOKEN_ECDSA, "secp384r1", 0, "ES384 needs a key on the curve P-384"},
    {"ES512", TOKEN_ECDSA, "secp521r1", 0, "ES512 needs a key on the curve P-521"},
    {"HS256", TOKEN_HMAC, "", 32, "HS256 needs a secret of at least 32 bytes"},
    {"HS384", TOKEN_HMAC, "", 48, "HS384 needs a secret of at least 48 bytes"},
    {"HS512", TOKEN_HMAC, "", 64, "HS512 needs a secret of at least 64 bytes"},
};

static bool file_has(const struct token_keys *keys, const char *text)
{
    return memmem(keys->signing, keys->signing_size, text, strlen(text)) != NULL;
}

/* NULL: the file has no key that can be read. */
static EVP_PKEY *parse_key(const struct token_keys *keys)
{
    char no_passphrase[] = "";
    BIO *in = BIO_new_mem_buf(keys->signing, (int)keys->signing_size);
    EVP_PKEY *key = NULL;
    if (!keys->only_checks) {
        key = PEM_read_bio_PrivateKey(in, NULL, NULL, no_passphrase);
    } else if (file_has(keys, "PUBLIC KEY-----")) {
        key = PEM_read_bio_PUBKEY(in, NULL, NULL, no_passphrase);
    } else {
        X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, no_passphrase);
        key = certificate != NULL ? X509_get_pubkey(certificate) : NULL;
        X509_free(certificate);
    }
    BIO_free_all(in);
    return key;
}

/* These functions return what is wrong, or NULL. */

static const char *read_key(const char *path, struct token_keys *keys)
{
    struct stat facts = {0};
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return strerror(errno);
    }
    const char *wrong = NULL;
    keys->signing_size = fread(keys->signing, 1, sizeof(keys->signing), file);
    bool has_public_key = !file_has(keys, "PRIVATE KEY-----") &&
                          (file_has(keys, "PUBLIC KEY-----") || file_has(keys, "CERTIFICATE-----"));
    keys->only_checks = keys->kind != TOKEN_HMAC && has_public_key;
    bool failed = ferror(file) || fstat(fileno(file), &facts) != 0;
    keys->is_exposed = !keys->only_checks && (facts.st_mode & S_IROTH) != 0;
    if (failed) {
        wrong = strerror(errno);
    } else if ((facts.st_mode & S_IWOTH) != 0) {
        wrong = "all users can write the file; run chmod o= on it";
    } else if (keys->signing_size == sizeof(keys->signing)) {
        wrong = "the file is too large; expected one key";
    } else if (keys->kind == TOKEN_HMAC && has_public_key && keys->is_exposed) {
        wrong = "a public key is not a secret; expected a secret, or another auth.token";
    }
    (void)fclose(file);
    return wrong;
}

static const char *check_type(const EVP_PKEY *key, const struct algorithm *algorithm)
{
    char curve[32] = "";
    if (key == NULL) {
        return "expected a private key without a passphrase, a public key or a certificate, in PEM";
    }
    if (algorithm->kind == TOKEN_RSA) {
        return EVP_PKEY_is_a(key, "RSA") && EVP_PKEY_get_bits(key) >= RSA_BITS_MIN ? NULL : algorithm->wrong_key;
    }
    (void)EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL);
    return strcmp(curve, algorithm->curve) == 0 ? NULL : algorithm->wrong_key;
}

static const char *derive_checking_key(struct token_keys *keys, const struct algorithm *algorithm)
{
    if (keys->kind == TOKEN_HMAC) {
        memcpy(keys->checking, keys->signing, keys->signing_size);
        keys->checking_size = keys->signing_size;
        return keys->signing_size >= algorithm->secret_bytes_min ? NULL : algorithm->wrong_key;
    }
    BIO *out = BIO_new(BIO_s_mem());
    EVP_PKEY *key = parse_key(keys);
    const char *wrong = check_type(key, algorithm);
    if (wrong == NULL && (PEM_write_bio_PUBKEY(out, key) != 1 ||
                          BIO_read_ex(out, keys->checking, sizeof(keys->checking), &keys->checking_size) != 1)) {
        wrong = "the key has no public part";
    }
    EVP_PKEY_free(key);
    BIO_free_all(out);
    ERR_clear_error();
    return wrong;
}

enum err token_keys_load(const char *kind, const char *path, struct token_keys *out, struct problem *problem)
{
    size_t at = 0;
    while (kind[0] != '\0' && at < ARRAY_COUNT(algorithms) && strcmp(kind, algorithms[at].name) != 0) {
        at++;
    }
    if (at == ARRAY_COUNT(algorithms)) {
        problem_set(problem, "auth.token is \"%s\"; expected simple, RS256, ES256 or HS256, or these with 384 or 512",
                    kind);
        return ERR_CONFIG;
    }
    struct token_keys keys = {.kind = algorithms[at].kind};
    const char *wrong = NULL;
    if (keys.kind == TOKEN_SIMPLE) {
        wrong = path[0] != '\0' ? algorithms[at].wrong_key : NULL;
        int drawn = RAND_priv_bytes(keys.signing, AUTH_SIGNER_BYTES);
        ASSERT(drawn == 1);
    } else {
        wrong = path[0] != '\0' ? read_key(path, &keys) : "expected the file of the key that signs or checks tokens";
        if (wrong == NULL) {
            wrong = derive_checking_key(&keys, &algorithms[at]);
        }
        text_copy(keys.algorithm, sizeof(keys.algorithm), kind);
    }
    if (wrong != NULL) {
        problem_set(problem, "auth.jwt_key \"%s\": %s", path, wrong);
        return ERR_CONFIG;
    }
    *out = keys;
    return OK;
}
