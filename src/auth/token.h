/* SPDX-License-Identifier: Apache-2.0 */
/*
 * token.h: the tokens that a client gets for its password. Every node can check them, and none has to store them.
 *
 * A simple token is MAC.USER.REVISION.EXPIRY.SIGNER.SIGNATURE, with all but the two numbers in hexadecimal.
 *  - SIGNATURE is an Ed25519 signature of USER to SIGNER. A node draws the private key at its start, and keeps it only
 *    in memory. So no file and no backup can make a token. SIGNER is the beginning of the public key (struct auth).
 *  - MAC is an HMAC-SHA-256 of the rest, with the hash of the user's password as its key. It refuses wrong tokens
 *    cheaply.
 *
 * A JSON Web Token has etcd's claims: username, revision and exp. One that a node makes also has holdfast_cluster, the
 * cluster id in hexadecimal. A restore or a recovery may lose a user, and a new user of that name must not inherit the
 * token. Both give the cluster a new id. A simple token needs no such claim, because of its MAC.
 */
#ifndef HOLDFAST_AUTH_TOKEN_H
#define HOLDFAST_AUTH_TOKEN_H

#include "auth.h"

#define TOKEN_MAX      4096
#define TOKEN_KEY_MAX  8192 /* enough for an RSA key of 8192 bits in PEM */
#define TOKEN_KEYS_MAX 2    /* the old and the new key of a rotation */

enum token_kind { TOKEN_SIMPLE, TOKEN_RSA, TOKEN_ECDSA, TOKEN_HMAC };

/* A public key in PEM, or the secret of an HMAC. */
struct token_key {
    uint64_t id; /* not 0, and independent of the file that has the key */
    size_t size;
    uint8_t bytes[TOKEN_KEY_MAX];
};

/* Has no pointers, so each actor keeps a copy. Zero-initialised: simple tokens with a fixed key, for tests. */
struct token_keys {
    enum token_kind kind;
    char algorithm[sizeof("RS256")]; /* of JSON Web Tokens */
    bool only_checks;                /* all keys are public ones */
    bool is_exposed;                 /* the key can sign, and all users of the machine may read its file */
    bool can_be_reread;              /* the file is a regular one, and not a pipe */
    uint64_t file_checksum;          /* 0: there is no file */
    uint64_t signing_id;             /* of the key in `checking` that belongs to `signing` */
    size_t signing_size, count;
    uint8_t signing[TOKEN_KEY_MAX];
    struct token_key checking[TOKEN_KEYS_MAX];
};

/*
 * Reads the keys for a kind of tokens, or draws one for simple tokens. The first key that can sign does so.
 *
 * kind     as in the configuration; "" is "simple"
 * path     private keys, public keys or certificates in PEM, or secrets of an HMAC; "" for simple tokens
 * keys     zeroed, or from an earlier call with the same kind and path. It changes only if the file has, and is valid
 * problem  on ERR_CONFIG: what is wrong, and what is expected
 */
MUST_USE enum err token_keys_load(const char *kind, const char *path, struct token_keys *keys, struct problem *problem);
/* Whether a log-in with this key_id still counts. */
bool token_keys_have(const struct token_keys *keys, uint64_t id);
/* The secret without a byte-order mark and a final newline. */
struct view token_secret_trim(struct view secret);

/* The public key that checks the simple tokens of these keys. */
void token_signer(const struct token_keys *keys, uint8_t out[AUTH_SIGNER_BYTES]);
/* Not for keys with only_checks. hash: of the user's password. Free the token with mem_free. */
char *token_make(const struct token_keys *keys, const struct auth_login *claims, const char *hash);
/* True if the signature is right. The caller checks the revision and the times. */
MUST_USE bool token_read(const struct token_keys *keys, const struct auth *auth, struct view token,
                         struct auth_login *out);

#endif
