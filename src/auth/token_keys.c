/* SPDX-License-Identifier: Apache-2.0 */
/* token_keys.c: reads and checks the file with the keys for JSON Web Tokens (token.h). */
#include "token.h"

#include "text.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/rand.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define RSA_BITS_MIN   2048                                 /* RFC 7518 §3.3 */
#define FILE_BYTES_MAX (2 * TOKEN_KEYS_MAX * TOKEN_KEY_MAX) /* each key may come with its certificates */
#define PEM_BEGIN      "-----BEGIN "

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

_Static_assert(TOKEN_KEYS_MAX == 2, "a message names the limit");

struct key_file {
    uint8_t data[FILE_BYTES_MAX];
    size_t size;
    mode_t mode;
};

/* The offset of the first match from `from` on, or else text.size. */
static size_t find(struct view text, size_t from, const char *wanted)
{
    const uint8_t *found = memmem(text.data + from, text.size - from, wanted, strlen(wanted));
    return found != NULL ? (size_t)(found - text.data) : text.size;
}

static bool has(struct view text, const char *wanted)
{
    return find(text, 0, wanted) < text.size;
}

/* These functions return what is wrong, or NULL. */

static const char *read_file(const char *path, struct key_file *out)
{
    struct stat facts = {0};
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return strerror(errno);
    }
    const char *wrong = NULL;
    out->size = fread(out->data, 1, sizeof(out->data), file);
    if (ferror(file) || fstat(fileno(file), &facts) != 0) {
        wrong = strerror(errno);
    } else if ((facts.st_mode & S_IWOTH) != 0) {
        wrong = "all users can write the file; run chmod o= on it";
    } else if (out->size == sizeof(out->data)) {
        wrong = "the file is too large; expected one or two keys";
    }
    out->mode = facts.st_mode;
    (void)fclose(file);
    return wrong;
}

/* A binary secret may begin like UTF-16, but then it has few zeros. */
static const char *check_encoding(struct view text)
{
    size_t zeros = 0;
    for (size_t i = 0; i < text.size; i++) {
        zeros += text.data[i] == 0;
    }
    return 3 * zeros > text.size ? text_begin(&text) : NULL;
}

/* name: the bytes that are equal in all spellings of the key. A key that is there already is ignored. */
static const char *add_key(struct token_keys *keys, struct view bytes, struct view name)
{
    uint64_t id = checksum64(name) | 1;
    if (token_keys_have(keys, id)) {
        return NULL;
    }
    if (keys->count == TOKEN_KEYS_MAX) {
        return "the file has more than two keys; expected one, or two during a rotation";
    }
    if (bytes.size >= TOKEN_KEY_MAX) {
        return "the key is too large";
    }
    struct token_key *key = &keys->checking[keys->count++];
    key->id = id;
    key->size = bytes.size;
    memcpy(key->bytes, bytes.data, bytes.size);
    return NULL;
}

/* ---- secrets -------------------------------------------------------------------------------------- */

struct view token_secret_trim(struct view secret)
{
    (void)text_begin(&secret);
    if (secret.size > 0 && secret.data[secret.size - 1] == '\n') {
        secret.size -= secret.size > 1 && secret.data[secret.size - 2] == '\r' ? 2 : 1;
    }
    return secret;
}

static const char *add_secret(struct token_keys *keys, const struct algorithm *algorithm, struct view secret)
{
    if ((has(secret, "PUBLIC KEY") || has(secret, "CERTIFICATE-----")) && !has(secret, "PRIVATE KEY-----")) {
        return "a public key is not a secret; expected a secret, or another auth.token";
    }
    return secret.size < algorithm->secret_bytes_min ? algorithm->wrong_key
                                                     : add_key(keys, secret, token_secret_trim(secret));
}

/* A secret may have several lines, so only a line "---" separates two of them. */
static const char *parse_secrets(struct token_keys *keys, const struct algorithm *algorithm, struct view text)
{
    const char *wrong = NULL;
    for (size_t from = 0; wrong == NULL && from <= text.size;) {
        size_t with_lf = find(text, from, "\n---\n"), with_crlf = find(text, from, "\n---\r\n");
        size_t end = MIN(with_lf, with_crlf);
        end += end < text.size; /* the newline belongs to the secret */
        wrong = add_secret(keys, algorithm, view_of(text.data + from, end - from));
        from = find(text, end, "\n") + 1;
    }
    keys->signing_id = keys->checking[0].id;
    keys->signing_size = keys->checking[0].size;
    memcpy(keys->signing, keys->checking[0].bytes, keys->signing_size);
    return wrong;
}

/* ---- keys in PEM ---------------------------------------------------------------------------------- */

static const char *const no_key = "expected a private key without a passphrase, a public key or a certificate, in PEM";

static const char *check_type(const EVP_PKEY *key, const struct algorithm *algorithm)
{
    char curve[32] = "";
    if (key == NULL) {
        return no_key;
    }
    if (algorithm->kind == TOKEN_RSA) {
        return EVP_PKEY_is_a(key, "RSA") && EVP_PKEY_get_bits(key) >= RSA_BITS_MIN ? NULL : algorithm->wrong_key;
    }
    (void)EVP_PKEY_get_group_name(key, curve, sizeof(curve), NULL);
    return strcmp(curve, algorithm->curve) == 0 ? NULL : algorithm->wrong_key;
}

static const char *add_pair(struct token_keys *keys, const EVP_PKEY *key, bool is_private)
{
    char *text = NULL;
    BIO *out = BIO_new(BIO_s_mem());
    long size = PEM_write_bio_PUBKEY(out, key) == 1 ? BIO_get_mem_data(out, &text) : 0;
    const struct view public = view_of(text, (size_t)size);
    const char *wrong = size > 0 ? add_key(keys, public, public) : "the key has no public part";
    if (wrong == NULL && is_private && keys->signing_size == 0) {
        keys->signing_id = checksum64(public) | 1;
        bool fits = BIO_reset(out) == 1 && PEM_write_bio_PrivateKey(out, key, NULL, NULL, 0, NULL, NULL) == 1 &&
                    BIO_read_ex(out, keys->signing, sizeof(keys->signing) - 1, &keys->signing_size) == 1 &&
                    BIO_eof(out) == 1;
        wrong = fits ? NULL : "the key is too large";
    }
    BIO_free_all(out);
    return wrong;
}

/* *in_chain: a certificate that a CA has issued came before. The CAs that follow it must not be able to make tokens. */
static const char *add_block(struct token_keys *keys, const struct algorithm *algorithm, struct view block,
                             bool *in_chain)
{
    char no_passphrase[] = "";
    BIO *in = BIO_new_mem_buf(block.data, (int)block.size);
    EVP_PKEY *key = NULL;
    bool is_private = has(block, "PRIVATE KEY-----"), is_ignored = false;
    if (is_private) {
        key = PEM_read_bio_PrivateKey(in, NULL, NULL, no_passphrase);
    } else if (has(block, "PUBLIC KEY-----")) {
        key = PEM_read_bio_PUBKEY(in, NULL, NULL, no_passphrase);
    } else if (has(block, "PARAMETERS-----")) { /* openssl ecparam writes them before the key */
        is_ignored = true;
    } else {
        X509 *certificate = PEM_read_bio_X509(in, NULL, NULL, no_passphrase);
        if (certificate != NULL) {
            key = X509_get_pubkey(certificate);
            is_ignored = *in_chain && X509_check_ca(certificate) != 0;
            *in_chain = *in_chain || X509_self_signed(certificate, 1) != 1;
        }
        X509_free(certificate);
    }
    const char *wrong = is_ignored ? NULL : check_type(key, algorithm);
    if (!is_ignored && wrong == NULL) {
        wrong = add_pair(keys, key, is_private);
    }
    EVP_PKEY_free(key);
    BIO_free_all(in);
    ERR_clear_error();
    return wrong;
}

/* Each block is read by itself. OpenSSL would skip one that is broken, or that does not begin a line, as happens when
 * files with byte-order marks or without a final newline are joined. */
static const char *parse_pem(struct token_keys *keys, const struct algorithm *algorithm, struct view text)
{
    const char *wrong = NULL;
    bool in_chain = false;
    for (size_t from = find(text, 0, PEM_BEGIN); wrong == NULL && from < text.size;) {
        size_t next = find(text, from + 1, PEM_BEGIN);
        struct view block = view_of(text.data + from, next - from);
        size_t end_line = find(block, 0, "-----END ");
        size_t dashes = end_line < block.size ? find(block, end_line + strlen("-----END "), "-----") : block.size;
        block.size = MIN(block.size, dashes + strlen("-----"));
        wrong = add_block(keys, algorithm, block, &in_chain);
        from = next;
    }
    keys->only_checks = keys->signing_size == 0;
    return wrong == NULL && keys->count == 0 ? no_key : wrong;
}

/* ---- the file ------------------------------------------------------------------------------------- */

bool token_keys_have(const struct token_keys *keys, uint64_t id)
{
    bool found = id == 0;
    for (size_t i = 0; i < keys->count; i++) {
        found = found || keys->checking[i].id == id;
    }
    return found;
}

/* Parses the file only if it differs from the one that *keys came from. */
static const char *update(struct token_keys *keys, const struct algorithm *algorithm, const char *path)
{
    struct key_file *file = mem_zalloc(sizeof(*file));
    const char *wrong = read_file(path, file);
    const struct view text = view_of(file->data, file->size);
    uint64_t checksum = checksum64(text) | 1;
    if (wrong == NULL && checksum != keys->file_checksum) {
        *keys = (struct token_keys){.kind = algorithm->kind, .file_checksum = checksum};
        text_copy(keys->algorithm, sizeof(keys->algorithm), algorithm->name);
        wrong = check_encoding(text);
        if (wrong == NULL) {
            wrong = keys->kind == TOKEN_HMAC ? parse_secrets(keys, algorithm, text) : parse_pem(keys, algorithm, text);
        }
        keys->is_exposed = !keys->only_checks && (file->mode & S_IROTH) != 0;
        keys->can_be_reread = S_ISREG(file->mode);
    }
    explicit_bzero(file->data, file->size);
    mem_free(file);
    return wrong;
}

enum err token_keys_load(const char *kind, const char *path, struct token_keys *keys, struct problem *problem)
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
    struct token_keys loaded = *keys;
    const char *wrong = NULL;
    if (algorithms[at].kind == TOKEN_SIMPLE) {
        wrong = path[0] != '\0' ? algorithms[at].wrong_key : NULL;
        int drawn = RAND_priv_bytes(loaded.signing, AUTH_SIGNER_BYTES);
        ASSERT(drawn == 1);
    } else {
        wrong = path[0] != '\0' ? update(&loaded, &algorithms[at], path)
                                : "expected the file of the key that signs or checks tokens";
    }
    if (wrong != NULL) {
        problem_set(problem, "auth.jwt_key '%s': %s", path, wrong);
        return ERR_CONFIG;
    }
    *keys = loaded;
    return OK;
}
