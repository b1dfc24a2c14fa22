/* SPDX-License-Identifier: Apache-2.0 */
/* token.c: makes and reads tokens (token.h). token_keys.c loads the keys. */
#include "token.h"

#include "base/sha256.h"

#include <jansson.h>
#include <jwt.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MAC_BYTES       ((size_t)16)
#define MAC_SIZE        (2 * MAC_BYTES)
#define SIGNER_ID_BYTES ((size_t)8)
#define SIGNATURE_BYTES ((size_t)64)
#define CLUSTER_CLAIM   "holdfast_cluster"

/* ---- simple tokens -------------------------------------------------------------------------------- */

static void write_hex(struct view bytes, char *out, size_t out_size)
{
    int done = OPENSSL_buf2hexstr_ex(out, out_size, NULL, bytes.data, bytes.size, '\0');
    ASSERT(done == 1);
}

/* Reads exactly `size` bytes from the beginning of a text. */
static bool read_hex(const char *text, uint8_t *out, size_t size)
{
    char digits[2 * AUTH_NAME_MAX + 1];
    size_t done = 0;
    if (size > AUTH_NAME_MAX || strcspn(text, ".") != 2 * size) {
        return false;
    }
    memcpy(digits, text, 2 * size);
    digits[2 * size] = '\0';
    return OPENSSL_hexstr2buf_ex(out, size, &done, digits, '\0') == 1;
}

static void write_mac(const char *text, const char *hash, char out[MAC_SIZE + 1])
{
    uint8_t mac[SHA256_BYTES];
    const uint8_t *done = HMAC(EVP_sha256(), hash, (int)strlen(hash), (const uint8_t *)text, strlen(text), mac, NULL);
    ASSERT(done != NULL);
    write_hex(view_of(mac, MAC_BYTES), out, MAC_SIZE + 1);
}

/* Free the private key with EVP_PKEY_free. */
static EVP_PKEY *key_pair(const struct token_keys *keys, uint8_t signer[AUTH_SIGNER_BYTES])
{
    size_t size = AUTH_SIGNER_BYTES;
    EVP_PKEY *key = EVP_PKEY_new_raw_private_key(EVP_PKEY_ED25519, NULL, keys->signing, AUTH_SIGNER_BYTES);
    bool made = key != NULL && EVP_PKEY_get_raw_public_key(key, signer, &size) == 1;
    ASSERT(made);
    return key;
}

void token_signer(const struct token_keys *keys, uint8_t out[AUTH_SIGNER_BYTES])
{
    EVP_PKEY_free(key_pair(keys, out));
}

static char *make_simple(const struct token_keys *keys, const struct auth_login *claims, const char *hash)
{
    char user[2 * AUTH_NAME_MAX + 1];
    char id[2 * SIGNER_ID_BYTES + 1];
    char token[TOKEN_MAX];
    uint8_t signer[AUTH_SIGNER_BYTES];
    uint8_t signature[SIGNATURE_BYTES];
    size_t signature_size = sizeof(signature);
    char *rest = token + MAC_SIZE + 1;
    EVP_PKEY *key = key_pair(keys, signer);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    write_hex(view_of_text(claims->user), user, sizeof(user));
    write_hex(view_of(signer, SIGNER_ID_BYTES), id, sizeof(id));
    size_t size = (size_t)snprintf(rest, sizeof(token) - MAC_SIZE - 1, "%s.%" PRIu64 ".%" PRIu64 ".%s.", user,
                                   claims->revision, claims->expires_s, id);
    bool made = EVP_DigestSignInit(context, NULL, NULL, NULL, key) == 1 &&
                EVP_DigestSign(context, signature, &signature_size, (const uint8_t *)rest, size) == 1;
    ASSERT(made);
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    write_hex(view_of(signature, sizeof(signature)), rest + size, 2 * SIGNATURE_BYTES + 1);
    write_mac(rest, hash, token);
    token[MAC_SIZE] = '.';
    return mem_strdup(token);
}

/* rest: the token from USER on. end: the end of EXPIRY in it. */
static bool is_signed(const struct auth *auth, const char *rest, const char *end)
{
    uint8_t id[SIGNER_ID_BYTES];
    uint8_t signature[SIGNATURE_BYTES];
    const uint8_t *signer =
        *end == '.' && read_hex(end + 1, id, sizeof(id)) ? auth_signer(auth, view_of(id, sizeof(id))) : NULL;
    const char *dot = signer != NULL ? strchr(end + 1, '.') : NULL;
    if (dot == NULL || !read_hex(dot + 1, signature, sizeof(signature))) {
        return false;
    }
    EVP_PKEY *key = EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, signer, AUTH_SIGNER_BYTES);
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool good =
        key != NULL && EVP_DigestVerifyInit(context, NULL, NULL, NULL, key) == 1 &&
        EVP_DigestVerify(context, signature, sizeof(signature), (const uint8_t *)rest, (size_t)(dot + 1 - rest)) == 1;
    EVP_MD_CTX_free(context);
    EVP_PKEY_free(key);
    return good;
}

static bool read_simple(const struct auth *auth, const char *token, struct auth_login *out)
{
    uint8_t name[AUTH_NAME_MAX];
    char mac[MAC_SIZE + 1];
    const char *rest = token + MAC_SIZE + 1;
    char *dot = strchr(token, '.') == rest - 1 ? strchr(rest, '.') : NULL;
    size_t name_size = dot != NULL ? (size_t)(dot - rest) / 2 : 0;
    bool named =
        name_size > 0 && read_hex(rest, name, name_size) && auth_name_copy(view_of(name, name_size), out->user);
    const struct auth_user *user = named ? auth_user(auth, out->user) : NULL;
    if (user == NULL || user->hash[0] == '\0') { /* without a password the key of the MAC would be empty */
        return false;
    }
    write_mac(rest, user->hash, mac);
    out->revision = strtoull(dot + 1, &dot, 10);
    out->expires_s = *dot == '.' ? strtoull(dot + 1, &dot, 10) : 0;
    return CRYPTO_memcmp(mac, token, MAC_SIZE) == 0 &&
           (!auth->signed_only || out->expires_s <= auth->unsigned_until_s || is_signed(auth, rest, dot));
}

/* ---- JSON Web Tokens ------------------------------------------------------------------------------ */

static char *make_jwt(const struct token_keys *keys, const struct auth_login *claims)
{
    jwt_t *jwt = NULL;
    char cluster[2 * sizeof(claims->cluster_id) + 1];
    (void)snprintf(cluster, sizeof(cluster), "%016" PRIx64, claims->cluster_id);
    bool built = jwt_new(&jwt) == 0 && jwt_add_grant(jwt, "username", claims->user) == 0 &&
                 jwt_add_grant_int(jwt, "revision", (long)claims->revision) == 0 &&
                 jwt_add_grant_int(jwt, "exp", (long)claims->expires_s + 1) == 0 &&
                 jwt_add_grant(jwt, CLUSTER_CLAIM, cluster) == 0 &&
                 jwt_set_alg(jwt, jwt_str_alg(keys->algorithm), keys->signing, (int)keys->signing_size) == 0;
    char *text = built ? jwt_encode_str(jwt) : NULL;
    ASSERT(text != NULL); /* token_keys_load has checked the key */
    char *token = mem_strdup(text);
    free(text);
    jwt_free(jwt);
    return token;
}

/* Whether the token names the configured algorithm. libjwt would use any that the token names, so a client could name
 * HS256 and sign with the public key. */
static bool names_algorithm(const char *token, jwt_alg_t algorithm)
{
    jwt_t *unchecked = NULL;
    const char *name = jwt_decode(&unchecked, token, NULL, 0) == 0 ? jwt_get_header(unchecked, "alg") : NULL;
    bool named = name != NULL && jwt_str_alg(name) == algorithm;
    jwt_free(unchecked);
    return named;
}

/* Frees the text. */
static json_t *parsed(char *text)
{
    json_t *value = text != NULL ? json_loads(text, 0, NULL) : NULL;
    free(text);
    return value;
}

/* The first whole second that is not before a NumericDate (RFC 7519 §2), which may have a fraction. */
static uint64_t second_of(const json_t *date)
{
    const double last_s = 1e15;
    double seconds = json_number_value(date);
    if (seconds <= 0 || seconds >= last_s) {
        return seconds <= 0 ? 0 : (uint64_t)last_s;
    }
    uint64_t whole_s = (uint64_t)seconds;
    return (double)whole_s < seconds ? whole_s + 1 : whole_s;
}

static bool read_claims(const json_t *claims, struct auth_login *out)
{
    const char *user = json_string_value(json_object_get(claims, "username"));
    json_int_t revision = json_integer_value(json_object_get(claims, "revision"));
    uint64_t end_s = second_of(json_object_get(claims, "exp"));
    const json_t *begin = json_object_get(claims, "nbf");
    const char *cluster = json_string_value(json_object_get(claims, CLUSTER_CLAIM));
    out->cluster_id = cluster != NULL ? strtoull(cluster, NULL, 16) : 0;
    out->revision = (uint64_t)revision;
    out->expires_s = end_s - 1;
    out->begins_s = second_of(begin);
    /* A token with an audience is refused, because a node has no name that it could mean (RFC 7519 §4.1.3). */
    return user != NULL && revision > 0 && end_s > 0 && (begin == NULL || json_is_number(begin)) &&
           json_object_get(claims, "aud") == NULL && auth_name_copy(view_of_text(user), out->user);
}

/* A node signs with all bytes of a secret's file, as etcd does. But most issuers drop the final newline, and another
 * node's copy may have a different one. */
static bool decode(enum token_kind kind, const struct token_key *key, const char *token, jwt_t **out)
{
    static const char *const endings[] = {"", "\n", "\r\n"};
    bool good = jwt_decode(out, token, key->bytes, (int)key->size) == 0;
    for (size_t i = 0; !good && kind == TOKEN_HMAC && i < ARRAY_COUNT(endings); i++) {
        const struct view secret = token_secret_trim(view_of(key->bytes, key->size));
        uint8_t spelling[TOKEN_KEY_MAX + sizeof("\r\n")];
        memcpy(spelling, secret.data, secret.size);
        memcpy(spelling + secret.size, endings[i], strlen(endings[i]) + 1);
        good = jwt_decode(out, token, spelling, (int)(secret.size + strlen(endings[i]))) == 0;
    }
    return good;
}

static bool read_jwt(const struct token_keys *keys, const char *token, struct auth_login *out)
{
    jwt_t *jwt = NULL;
    size_t at = names_algorithm(token, jwt_str_alg(keys->algorithm)) ? 0 : keys->count;
    while (at < keys->count && !decode(keys->kind, &keys->checking[at], token, &jwt)) {
        at++;
    }
    if (at == keys->count) {
        return false;
    }
    out->key_id = keys->checking[at].id;
    json_t *header = parsed(jwt_get_headers_json(jwt, NULL));
    json_t *claims = parsed(jwt_get_grants_json(jwt, NULL));
    /* A token that demands an extension is refused, because a node understands none (RFC 7515 §4.1.11). */
    bool good = header != NULL && json_object_get(header, "crit") == NULL && read_claims(claims, out);
    json_decref(header);
    json_decref(claims);
    jwt_free(jwt);
    return good;
}

/* ---- both ----------------------------------------------------------------------------------------- */

char *token_make(const struct token_keys *keys, const struct auth_login *claims, const char *hash)
{
    return keys->kind == TOKEN_SIMPLE ? make_simple(keys, claims, hash) : make_jwt(keys, claims);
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
