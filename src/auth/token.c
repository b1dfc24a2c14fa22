/* SPDX-License-Identifier: Apache-2.0 */
/* token.c: makes and reads tokens (token.h). token_keys.c loads the keys. */
#include "token.h"

#include "base/sha256.h"

#include <jwt.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SIGNATURE_BYTES ((size_t)16)
#define SIGNATURE_SIZE  (2 * SIGNATURE_BYTES)

/* ---- simple tokens -------------------------------------------------------------------------------- */

static void write_hex(struct view bytes, char *out, size_t out_size)
{
    int done = OPENSSL_buf2hexstr_ex(out, out_size, NULL, bytes.data, bytes.size, '\0');
    ASSERT(done == 1);
}

static void sign(const char *text, const char *hash, char out[SIGNATURE_SIZE + 1])
{
    uint8_t mac[SHA256_BYTES];
    const uint8_t *done = HMAC(EVP_sha256(), hash, (int)strlen(hash), (const uint8_t *)text, strlen(text), mac, NULL);
    ASSERT(done != NULL);
    write_hex(view_of(mac, SIGNATURE_BYTES), out, SIGNATURE_SIZE + 1);
}

static char *make_simple(const struct auth_login *claims, const char *hash)
{
    char user[2 * AUTH_NAME_MAX + 1];
    char token[TOKEN_MAX];
    char *rest = token + SIGNATURE_SIZE + 1;
    write_hex(view_of_text(claims->user), user, sizeof(user));
    (void)snprintf(rest, sizeof(token) - SIGNATURE_SIZE - 1, "%s.%" PRIu64 ".%" PRIu64, user, claims->revision,
                   claims->expires_s);
    sign(rest, hash, token);
    token[SIGNATURE_SIZE] = '.';
    return mem_strdup(token);
}

static bool read_simple(const struct auth *auth, char *token, struct auth_login *out)
{
    uint8_t name[AUTH_NAME_MAX];
    size_t name_size = 0;
    char signature[SIGNATURE_SIZE + 1];
    char *rest = token + SIGNATURE_SIZE + 1;
    char *dot = strchr(token, '.') == rest - 1 ? strchr(rest, '.') : NULL;
    if (dot == NULL) {
        return false;
    }
    *dot = '\0';
    bool named = OPENSSL_hexstr2buf_ex(name, sizeof(name), &name_size, rest, '\0') == 1 &&
                 auth_name_copy(view_of(name, name_size), out->user);
    *dot = '.';
    const struct auth_user *user = named ? auth_user(auth, out->user) : NULL;
    if (user == NULL ||
        user->hash[0] == '\0') { /* without a password the key would be empty, and any client could sign */
        return false;
    }
    sign(rest, user->hash, signature);
    out->revision = strtoull(dot + 1, &dot, 10);
    out->expires_s = *dot == '.' ? strtoull(dot + 1, NULL, 10) : 0;
    return CRYPTO_memcmp(signature, token, SIGNATURE_SIZE) == 0;
}

/* ---- JSON Web Tokens ------------------------------------------------------------------------------ */

static const jwt_alg_t algorithms[] = {
    [TOKEN_RS256] = JWT_ALG_RS256, [TOKEN_ES256] = JWT_ALG_ES256, [TOKEN_HS256] = JWT_ALG_HS256};

static char *make_jwt(const struct token_keys *keys, const struct auth_login *claims)
{
    jwt_t *jwt = NULL;
    bool built = jwt_new(&jwt) == 0 && jwt_add_grant(jwt, "username", claims->user) == 0 &&
                 jwt_add_grant_int(jwt, "revision", (long)claims->revision) == 0 &&
                 jwt_add_grant_int(jwt, "exp", (long)claims->expires_s) == 0 &&
                 jwt_set_alg(jwt, algorithms[keys->kind], keys->signing, (int)keys->signing_size) == 0;
    char *text = built ? jwt_encode_str(jwt) : NULL;
    ASSERT(text != NULL); /* token_keys_load has checked the key */
    char *token = mem_strdup(text);
    free(text);
    jwt_free(jwt);
    return token;
}

/* libjwt uses the algorithm that the token names. A client could name HS256, and sign with the public key. */
static bool names_algorithm(const char *token, jwt_alg_t algorithm)
{
    jwt_t *unchecked = NULL;
    const char *name = jwt_decode(&unchecked, token, NULL, 0) == 0 ? jwt_get_header(unchecked, "alg") : NULL;
    bool named = name != NULL && jwt_str_alg(name) == algorithm;
    jwt_free(unchecked);
    return named;
}

static bool read_jwt(const struct token_keys *keys, const char *token, struct auth_login *out)
{
    jwt_t *jwt = NULL;
    if (!names_algorithm(token, algorithms[keys->kind]) ||
        jwt_decode(&jwt, token, keys->checking, (int)keys->checking_size) != 0) {
        return false;
    }
    const char *user = jwt_get_grant(jwt, "username");
    long revision = jwt_get_grant_int(jwt, "revision");
    long expires_s = jwt_get_grant_int(jwt, "exp");
    bool good = user != NULL && revision > 0 && expires_s > 0 && auth_name_copy(view_of_text(user), out->user);
    out->revision = (uint64_t)revision;
    out->expires_s = (uint64_t)expires_s;
    jwt_free(jwt);
    return good;
}

/* ---- both ----------------------------------------------------------------------------------------- */

char *token_make(const struct token_keys *keys, const struct auth_login *claims, const char *hash)
{
    return keys->kind == TOKEN_SIMPLE ? make_simple(claims, hash) : make_jwt(keys, claims);
}

bool token_read(const struct token_keys *keys, const struct auth *auth, struct view token, struct auth_login *out)
{
    char text[TOKEN_MAX + 1];
    struct auth_login claims = {0};
    if (token.size == 0 || token.size > TOKEN_MAX || memchr(token.data, 0, token.size) != NULL) {
        return false;
    }
    memcpy(text, token.data, token.size);
    text[token.size] = '\0';
    bool good = keys->kind == TOKEN_SIMPLE ? read_simple(auth, text, &claims) : read_jwt(keys, text, &claims);
    ERR_clear_error(); /* a TLS connection of this thread would take OpenSSL's errors for its own */
    if (good) {
        *out = claims;
    }
    return good;
}
