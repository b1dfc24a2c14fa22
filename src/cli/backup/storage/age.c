/* SPDX-License-Identifier: Apache-2.0 */
/*
 * age.c: see age.h. The format is age-encryption.org/v1. A file has a random file key, and these parts:
 *
 *   age-encryption.org/v1
 *   -> X25519 SHARE      for each recipient: a new public key, and the file key, which is encrypted
 *   WRAPPED              with the secret that this key shares with the recipient
 *   --- MAC              of the header up to the dashes
 *   a nonce of 16 bytes, and the content in encrypted chunks of 64 KiB
 *
 * All values in the header have 32 bytes, and are in base64 without padding.
 */
#include "age.h"

#include "secret_file.h"
#include "text.h"

#include <ctype.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <stdio.h>
#include <string.h>

#define VERSION_LINE   "age-encryption.org/v1"
#define STANZA_START   "-> X25519 "
#define MAC_START      "---"
#define KEY_BYTES      32
#define KEY_TEXT_BYTES 43
#define FILE_KEY_BYTES 16
#define NONCE_BYTES    16
#define TAG_BYTES      16
#define CHUNK_BYTES    ((size_t)64 << 10)
#define IDENTITIES_MAX 64
#define STANZAS_MAX    256

#define NEEDS_PASSPHRASE "shows that the file is encrypted; pipe the output of age -d FILE into --identity-file -"
#define OTHER_KIND       "is a key of another kind than X25519, which holdfast does not use"

struct key {
    uint8_t bytes[KEY_BYTES];
};

/* OpenSSL's calls on valid arguments fail only without memory. */
static void must(bool done)
{
    ASSERT(done);
}

/* ---- keys as text ------------------------------------------------------------------------------------ */

static uint32_t bech32_step(uint32_t sum, unsigned value)
{
    static const uint32_t generator[] = {0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3};
    uint32_t next = ((sum & 0x1ffffff) << 5) ^ value;
    for (unsigned i = 0; i < ARRAY_COUNT(generator); i++) {
        next ^= (sum >> (25 + i)) & 1 ? generator[i] : 0;
    }
    return next;
}

/* Bech32 (BIP 173): the prefix, "1", the key in 52 digits of five bits, and a checksum of 6 digits. */
static bool bech32_decode(const char *prefix, const char *text, size_t size, struct key *out)
{
    static const char digits[] = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
    size_t prefix_size = strlen(prefix), used = 0;
    if (size != prefix_size + 1 + 52 + 6 || strncasecmp(text, prefix, prefix_size) != 0 || text[prefix_size] != '1') {
        return false;
    }
    uint32_t sum = 1, bits = 0, bit_count = 0;
    for (size_t i = 0; i <= prefix_size; i++) {
        sum = bech32_step(sum, (unsigned)prefix[i] >> 5);
    }
    for (size_t i = 0; i < prefix_size; i++) {
        sum = bech32_step(sum, (unsigned)prefix[i] & 31);
    }
    for (size_t i = prefix_size + 1; i < size; i++) {
        const char *digit = memchr(digits, tolower((unsigned char)text[i]), sizeof(digits) - 1);
        if (digit == NULL) {
            return false;
        }
        sum = bech32_step(sum, (unsigned)(digit - digits));
        bits = bits << 5 | (unsigned)(digit - digits);
        bit_count += 5;
        if (bit_count >= 8 && used < KEY_BYTES) {
            bit_count -= 8;
            out->bytes[used++] = (uint8_t)(bits >> bit_count);
        }
    }
    return sum == 1;
}

static void append_text(struct buffer *out, const char *text)
{
    buffer_append(out, text, strlen(text));
}

static void append_base64_line(struct buffer *out, const struct key *value)
{
    uint8_t text[KEY_TEXT_BYTES + 2];
    (void)EVP_EncodeBlock(text, value->bytes, KEY_BYTES);
    buffer_append(out, text, KEY_TEXT_BYTES);
    buffer_u8(out, '\n');
}

/*
 * Parses a line that consists of `start` and a value in base64. Only the canonical encoding of the value is accepted.
 */
static bool parse_base64_line(struct view line, const char *start, struct key *out)
{
    uint8_t text[KEY_TEXT_BYTES + 2] = {[KEY_TEXT_BYTES] = '='}, again[sizeof(text)], value[KEY_BYTES + 1];
    if (line.size != strlen(start) + KEY_TEXT_BYTES || memcmp(line.data, start, strlen(start)) != 0) {
        return false;
    }
    memcpy(text, line.data + strlen(start), KEY_TEXT_BYTES);
    if (EVP_DecodeBlock(value, text, KEY_TEXT_BYTES + 1) < KEY_BYTES) {
        return false;
    }
    memcpy(out->bytes, value, KEY_BYTES);
    (void)EVP_EncodeBlock(again, value, KEY_BYTES);
    return memcmp(again, text, KEY_TEXT_BYTES) == 0;
}

/* ---- cryptography ------------------------------------------------------------------------------------ */

static struct key hmac(struct view key, struct view message)
{
    struct key out;
    must(HMAC(EVP_sha256(), key.data, (int)key.size, message.data, message.size, out.bytes, NULL) != NULL);
    return out;
}

/* HKDF (RFC 5869) with one block of output. `label` must end with that block's number, the byte 1. */
static struct key derive(struct view secret, struct view salt, const char *label)
{
    const struct key extracted = hmac(salt, secret);
    return hmac(view_of(extracted.bytes, KEY_BYTES), view_of_text(label));
}

static struct key header_mac(const uint8_t *file_key, struct view header)
{
    const struct key key = derive(view_of(file_key, FILE_KEY_BYTES), view_of("", 0), "header\1");
    return hmac(view_of(key.bytes, KEY_BYTES), header);
}

static struct key payload_key(const uint8_t *file_key, const uint8_t *nonce)
{
    return derive(view_of(file_key, FILE_KEY_BYTES), view_of(nonce, NONCE_BYTES), "payload\1");
}

/*
 * Computes the key that encrypts the file key. The sender passes the private key of SHARE (see the top of the file) and
 * the recipient's public key. The recipient passes its own private key and SHARE.
 * False: `other` is one of the public keys that give no secret.
 */
static bool wrapping_key(const struct key *private_key, const struct key *other, bool sends, struct key *own_public,
                         struct key *out)
{
    EVP_PKEY *own = EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, private_key->bytes, KEY_BYTES);
    EVP_PKEY *peer = EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, other->bytes, KEY_BYTES);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(own, NULL);
    struct key secret = {{0}};
    size_t size = KEY_BYTES;
    must(peer != NULL && context != NULL && EVP_PKEY_get_raw_public_key(own, own_public->bytes, &size) == 1);
    bool shared = EVP_PKEY_derive_init(context) == 1 && EVP_PKEY_derive_set_peer(context, peer) == 1 &&
                  EVP_PKEY_derive(context, secret.bytes, &size) == 1;
    const struct key salt[] = {sends ? *own_public : *other, sends ? *other : *own_public};
    *out = derive(view_of(secret.bytes, KEY_BYTES), view_of(salt, sizeof(salt)), VERSION_LINE "/X25519\1");
    EVP_PKEY_CTX_free(context);
    EVP_PKEY_free(peer);
    EVP_PKEY_free(own);
    return shared;
}

/*
 * Encrypts or decrypts a chunk with ChaCha20-Poly1305. The encrypted form is TAG_BYTES longer. The file key is wrapped
 * in the same way, with `number` 0 and `last` false. False: the tag does not match.
 */
static bool crypt_chunk(bool encrypts, const struct key *key, uint64_t number, bool last, struct view in, uint8_t *out)
{
    uint8_t nonce[12] = {[11] = last}, tag[TAG_BYTES];
    for (size_t i = 0; i < sizeof(number); i++) {
        nonce[10 - i] = (uint8_t)(number >> (8 * i));
    }
    size_t size = encrypts ? in.size : in.size - TAG_BYTES;
    int done;
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    must(context != NULL &&
         EVP_CipherInit_ex(context, EVP_chacha20_poly1305(), NULL, key->bytes, nonce, encrypts) == 1);
    must(size == 0 || EVP_CipherUpdate(context, out, &done, in.data, (int)size) == 1);
    if (!encrypts) {
        memcpy(tag, in.data + size, TAG_BYTES);
        must(EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1);
    }
    bool sound = EVP_CipherFinal_ex(context, tag, &done) == 1;
    must(!encrypts || (sound && EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, out + size) == 1));
    EVP_CIPHER_CTX_free(context);
    return sound;
}

/* ---- encrypting -------------------------------------------------------------------------------------- */

static bool append_stanza(const char *text, size_t size, const uint8_t *file_key, struct buffer *out)
{
    struct key recipient, once, share, key, wrapped;
    must(RAND_priv_bytes(once.bytes, KEY_BYTES) == 1);
    if (!bech32_decode("age", text, size, &recipient) || !wrapping_key(&once, &recipient, true, &share, &key)) {
        return false;
    }
    (void)crypt_chunk(true, &key, 0, false, view_of(file_key, FILE_KEY_BYTES), wrapped.bytes);
    append_text(out, STANZA_START);
    append_base64_line(out, &share);
    append_base64_line(out, &wrapped);
    return true;
}

enum err age_encrypt(const char *recipients, struct view plain, struct buffer *out, struct problem *problem)
{
    uint8_t file_key[FILE_KEY_BYTES], nonce[NONCE_BYTES];
    must(RAND_priv_bytes(file_key, FILE_KEY_BYTES) == 1 && RAND_bytes(nonce, NONCE_BYTES) == 1);
    out->size = 0;
    append_text(out, VERSION_LINE "\n");
    const char *at = recipients + strspn(recipients, " ,");
    for (size_t count = 1; count == 1 || *at != '\0'; count++) {
        size_t size = strcspn(at, " ,");
        if (!append_stanza(at, size, file_key, out)) {
            problem_set(problem,
                        "key %zu of backup.encrypt_to is malformed; expected a public key as age-keygen -y prints it",
                        count);
            return ERR_INVALID;
        }
        at += size + strspn(at + size, " ,");
    }
    append_text(out, MAC_START);
    const struct key mac = header_mac(file_key, view_of(out->data, out->size));
    buffer_u8(out, ' ');
    append_base64_line(out, &mac);
    buffer_append(out, nonce, NONCE_BYTES);

    const struct key key = payload_key(file_key, nonce);
    size_t chunks = plain.size == 0 ? 1 : (plain.size + CHUNK_BYTES - 1) / CHUNK_BYTES;
    uint8_t *to = buffer_extend(out, plain.size + chunks * TAG_BYTES);
    for (size_t i = 0; i < chunks; i++) {
        size_t size = MIN(plain.size - i * CHUNK_BYTES, CHUNK_BYTES);
        (void)crypt_chunk(true, &key, i, i + 1 == chunks, view_of(size > 0 ? plain.data + i * CHUNK_BYTES : NULL, size),
                          to);
        to += size + TAG_BYTES;
    }
    return OK;
}

/* ---- decrypting -------------------------------------------------------------------------------------- */

struct identities {
    struct key keys[IDENTITIES_MAX];
    size_t count;
    const char *name;  /* of the file */
    char skipped[256]; /* about the first line that has no usable key, to end a message; "": there is none */
};

static bool begins_with(struct view line, const char *start)
{
    return line.size >= strlen(start) && strncasecmp((const char *)line.data, start, strlen(start)) == 0;
}

/* Records in out->skipped why a line has no usable key. The text does not quote the line, which may be a secret. */
static void note_skipped(struct view line, unsigned number, struct identities *out)
{
    static const struct {
        const char *start, *text;
    } kinds[] = {
        {"AGE-SECRET-KEY-1", "is a key with a wrong, missing or extra character"},
        {"age1", "is a public key"},
        {VERSION_LINE, NEEDS_PASSPHRASE},
        {"-----BEGIN AGE", NEEDS_PASSPHRASE},
        {"AGE-", OTHER_KIND},
        {"-----BEGIN", OTHER_KIND},
        {"", "is no key"},
    };
    size_t kind = 0;
    while (!begins_with(line, kinds[kind].start)) {
        kind++;
    }
    char stray[TEXT_STRAY_MAX];
    bool has_stray = text_find_stray(line, stray);
    (void)snprintf(out->skipped, sizeof(out->skipped), "; line %u%s%s", number, has_stray ? ": " : " ",
                   has_stray ? stray : kinds[kind].text);
}

/* A file may also have keys of other kinds, such as those of plugins. They are skipped. */
static enum err take_identities(struct secret_file *file, struct identities *out, struct problem *problem)
{
    for (struct view line; secret_file_next(file, &line);) {
        size_t size = 0;
        while (size < line.size && !isspace(line.data[size])) {
            size++;
        }
        if (out->count == IDENTITIES_MAX) {
            (void)snprintf(out->skipped, sizeof(out->skipped), "; only its first %d keys count", IDENTITIES_MAX);
        } else if (bech32_decode("age-secret-key-", (const char *)line.data, size, &out->keys[out->count])) {
            out->count++;
        } else if (out->skipped[0] == '\0') {
            note_skipped(line, file->line, out);
        }
    }
    if (out->count == 0) {
        problem_set(problem, "%s has no private key as age-keygen writes it%s", file->name, out->skipped);
        return ERR_CONFIG;
    }
    return OK;
}

static enum err read_identities(const char *path, struct identities *out, struct problem *problem)
{
    if (path[0] == '\0') {
        problem_set(problem, "it is encrypted; pass the private key with --identity-file, or set backup.identity_file");
        return ERR_CONFIG;
    }
    struct secret_file file;
    struct problem why;
    if (secret_file_open(path, &file, &why) != OK) {
        problem_set(problem, "%s (backup.identity_file or --identity-file names this file)", why.text);
        return ERR_CONFIG;
    }
    out->name = file.name;
    enum err error = take_identities(&file, out, problem);
    secret_file_close(&file);
    return error;
}

/* Takes a line without its end from the front of *rest. False: there is none. */
static bool take_line(struct view *rest, struct view *line)
{
    const uint8_t *end = rest->size > 0 ? memchr(rest->data, '\n', rest->size) : NULL;
    if (end != NULL) {
        *line = view_of(rest->data, (size_t)(end - rest->data));
        *rest = view_of(end + 1, rest->size - line->size - 1);
    }
    return end != NULL;
}

static bool unwrap(const struct identities *identities, const struct key *share, const struct key *wrapped,
                   uint8_t *file_key)
{
    for (size_t i = 0; i < identities->count; i++) {
        struct key own, key;
        if (wrapping_key(&identities->keys[i], share, false, &own, &key) &&
            crypt_chunk(false, &key, 0, false, view_of(wrapped->bytes, KEY_BYTES), file_key)) {
            return true;
        }
    }
    return false;
}

/* Takes the header from the front of *rest. It skips the lines for other kinds of recipients; the MAC covers them
 * too. */
static enum err take_header(const struct identities *identities, struct view *rest, uint8_t *file_key)
{
    const uint8_t *start = rest->data;
    struct view line;
    struct key share, wrapped, mac;
    bool found = false;
    if (!take_line(rest, &line) || !view_equal(line, view_of_text(VERSION_LINE))) {
        return ERR_CORRUPT;
    }
    for (size_t i = 0; i < STANZAS_MAX && take_line(rest, &line); i++) {
        if (parse_base64_line(line, MAC_START " ", &mac)) {
            if (!found) {
                return ERR_PERMISSION_DENIED;
            }
            const struct key expected =
                header_mac(file_key, view_of(start, (size_t)(line.data - start) + strlen(MAC_START)));
            return CRYPTO_memcmp(mac.bytes, expected.bytes, KEY_BYTES) == 0 ? OK : ERR_CORRUPT;
        }
        if (!found && parse_base64_line(line, STANZA_START, &share)) {
            if (!take_line(rest, &line) || !parse_base64_line(line, "", &wrapped)) {
                return ERR_CORRUPT;
            }
            found = unwrap(identities, &share, &wrapped, file_key);
        }
    }
    return ERR_CORRUPT;
}

static bool decrypt_payload(const uint8_t *file_key, struct view payload, struct buffer *out)
{
    if (payload.size < NONCE_BYTES + TAG_BYTES) {
        return false;
    }
    const struct key key = payload_key(file_key, payload.data);
    uint8_t *plain = buffer_extend(out, payload.size);
    out->size = 0;
    for (size_t at = NONCE_BYTES, i = 0; at < payload.size; i++) {
        const struct view chunk = view_of(payload.data + at, MIN(payload.size - at, CHUNK_BYTES + TAG_BYTES));
        at += chunk.size;
        /* Only an empty file has an empty chunk. */
        if (chunk.size < TAG_BYTES + (i > 0 ? 1u : 0u) ||
            !crypt_chunk(false, &key, i, at == payload.size, chunk, plain + out->size)) {
            out->size = 0;
            return false;
        }
        out->size += chunk.size - TAG_BYTES;
    }
    return true;
}

enum err age_decrypt(const char *identity_file, struct view sealed, struct buffer *out, struct problem *problem)
{
    struct identities identities = {0};
    uint8_t file_key[FILE_KEY_BYTES];
    out->size = 0;
    enum err error = read_identities(identity_file, &identities, problem);
    if (error == OK) {
        error = take_header(&identities, &sealed, file_key);
    }
    OPENSSL_cleanse(identities.keys, sizeof(identities.keys));
    if (error == OK && !decrypt_payload(file_key, sealed, out)) {
        error = ERR_CORRUPT;
    }
    if (error == ERR_PERMISSION_DENIED) {
        problem_set(problem, "no key in %s opens it: it is encrypted to other keys, or its header is damaged%s",
                    identities.name, identities.skipped);
    } else if (error == ERR_CORRUPT) {
        problem_set(problem, "it is damaged or cut off, and cannot be decrypted");
    }
    ERR_clear_error(); /* a later TLS call would take a wrong key's error for its own */
    return error;
}
