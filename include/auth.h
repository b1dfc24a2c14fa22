/* SPDX-License-Identifier: Apache-2.0 */
/*
 * auth.h: users, roles and their permissions, as in etcd. They are part of the replicated state of group 0. The state
 * machine has them, and each client actor has a copy, by which it checks its calls (docs/decisions/0110-rights.md).
 *
 * All functions are pure: the same changes in the same order give the same state on every node.
 */
#ifndef HOLDFAST_AUTH_H
#define HOLDFAST_AUTH_H

#include "command.h"
#include "system_rows.h"

#define AUTH_NAME_MAX        255 /* bytes in the name of a user or role */
#define AUTH_HASH_SIZE       60  /* characters of a bcrypt hash */
#define PASSWORD_MAX         72  /* bcrypt ignores further bytes */
#define SESSION_DIGEST_BYTES 32
#define AUTH_ROOT            "root"            /* a user, and the role that may do everything */
#define AUTH_BACKUP          "holdfast-backup" /* the role that may read all keys, and make backups */
#define AUTH_FIRST_REVISION  1
#define AUTH_SIGNER_BYTES    32  /* a public key of Ed25519 */
#define AUTH_SIGNERS_MAX     128 /* when the list is full, a new key replaces the oldest */

/* Limits for all users and roles together, and for one role. They are needed because every client actor has a copy.
 * auth_parts.h says what counts. */
#define AUTH_BYTES_MAX      ((size_t)16 << 20)
#define AUTH_ROLE_BYTES_MAX ((size_t)1 << 20)

enum auth_access { AUTH_READ = 1, AUTH_WRITE = 2, AUTH_READ_WRITE = 3 };

struct auth_permission {
    enum auth_access access;
    bool own_row;                /* it is stored in a row of its own, not in its role's (auth_rows.c) */
    struct bytes key, range_end; /* as in etcd's requests */
};

/* Owned pointers, ordered by name. Each points to a name, or to a struct that begins with one. */
struct auth_list {
    void **items;
    size_t count, capacity;
};

struct auth_role {
    char name[AUTH_NAME_MAX + 1];
    struct auth_permission *permissions; /* ordered by key, then by range_end */
    size_t count, capacity;
    size_t bytes; /* for AUTH_ROLE_BYTES_MAX */
};

struct auth_user {
    char name[AUTH_NAME_MAX + 1];
    char hash[AUTH_HASH_SIZE + 1]; /* of the password; "": the user logs in with a certificate only */
    uint64_t password_revision;    /* a log-in before this revision no longer counts */
    struct auth_list roles;        /* names */
};

/*
 * Invariants
 *  1. While `enabled`, the user root exists and has the role root.
 *  2. Every role of a user exists, except the role root, which needs no permissions.
 */
struct auth {
    bool enabled;
    uint64_t revision;            /* grows by 1 with each change */
    uint64_t enabled_revision;    /* a log-in before this revision no longer counts */
    uint64_t restricted_revision; /* of the last change that may have taken a right away */
    struct auth_list users, roles;
    size_t bytes;     /* for AUTH_BYTES_MAX */
    uint64_t changes; /* made to this copy. A new signer counts here, but has no revision */

    /* The keys that check simple tokens (auth/token.h), oldest first. A node has a new one after each start. */
    uint8_t signers[AUTH_SIGNERS_MAX][AUTH_SIGNER_BYTES];
    size_t signer_count;
    bool signed_only;          /* a simple token needs a signer ... */
    uint64_t unsigned_until_s; /* ... if it expires after this time */
};

/* A log-in: the user has shown the right password. A token carries these fields. */
struct auth_login {
    uint64_t key_id; /* of the key that signed its JWT (struct token_key); 0: none */
    char user[AUTH_NAME_MAX + 1];
    uint64_t revision;   /* of users and roles at that time */
    uint64_t expires_s;  /* the last second in which it counts, since 1970 */
    uint64_t begins_s;   /* the first one */
    uint64_t cluster_id; /* it counts only in this cluster; 0: in any */
};

/* ---- the state (auth_state.c) ---------------------------------------------------------------------- */

/* No users and no roles; authentication is off. */
struct auth *auth_create(void);
struct auth *auth_copy(const struct auth *auth);
void auth_free(struct auth **auth);
/* Borrowed until the next change. NULL: there is none. */
struct auth_user *auth_user(const struct auth *auth, const char *name);
struct auth_role *auth_role(const struct auth *auth, const char *name);
/* The permission for exactly these keys. NULL: there is none. Borrowed until the role changes. */
struct auth_permission *auth_role_find(const struct auth_role *role, struct view key, struct view range_end);
bool auth_has_role(const struct auth_user *user, const char *role);
/* The key of the signer that begins with these bytes. NULL: there is none. */
const uint8_t *auth_signer(const struct auth *auth, struct view start);
/* Copies a name, which may be empty. False: it is too long, no UTF-8, or has a zero byte. */
MUST_USE bool auth_name_copy(struct view name, char out[AUTH_NAME_MAX + 1]);

/* ---- changes (auth_change.c) ----------------------------------------------------------------------- */

/* These numbers are stored in the log, so they must not change. */
enum auth_change_kind {
    AUTH_ENABLE = 1,
    AUTH_DISABLE = 2,
    AUTH_USER_ADD = 3,
    AUTH_USER_DELETE = 4,
    AUTH_USER_PASSWORD = 5,
    AUTH_USER_GRANT = 6,
    AUTH_USER_REVOKE = 7,
    AUTH_ROLE_ADD = 8,
    AUTH_ROLE_DELETE = 9,
    AUTH_ROLE_GRANT = 10,
    AUTH_ROLE_REVOKE = 11,
    AUTH_SIGNER = 12, /* adds `key` to the signers; needs form_0_3 */
};

/* Fields that a kind does not use are empty. Only in a log-out, AUTH_USER_PASSWORD has a `key`. The state ignores it
 * (auth/logouts.h). */
struct auth_change {
    enum auth_change_kind kind;
    char user[AUTH_NAME_MAX + 1];
    char role[AUTH_NAME_MAX + 1];
    char hash[AUTH_HASH_SIZE + 1];
    enum auth_access access;
    struct view key, range_end;
    bool form_0_3;             /* the change may write the rows of FEATURE_LEVEL_0_3; false only in old entries */
    bool form_0_4;             /* AUTH_USER_PASSWORD: a user without a password gets it too; needs FEATURE_LEVEL_0_4 */
    uint64_t unsigned_until_s; /* AUTH_SIGNER: as in struct auth; only the first signer sets it */
    uint64_t checked_revision; /* of the users and roles that allowed it; 0: authentication was off */
};

/* Appends: u8 kind (plus 128 with form_0_3, plus 64 with form_0_4), u8 access, then user, role, hash, key and
 * range_end, each as a u32 size and its bytes, then u64 unsigned_until_s (only AUTH_SIGNER) and u64
 * checked_revision. */
void auth_change_encode(const struct auth_change *change, struct buffer *out);
/* Replaces checked_revision in bytes that end with an encoded change. */
void auth_change_stamp(struct bytes *encoded, uint64_t checked_revision);
/* Views point into the input. ERR_MALFORMED. */
MUST_USE enum err auth_change_decode(struct view in, struct auth_change *out);

/* Receives the rows that a change writes. Both views are borrowed. An empty value removes the row. */
struct auth_writer {
    void (*write)(void *context, struct view name, struct view value);
    void *context;
};

/* False: the change adds something, and could exceed AUTH_BYTES_MAX or AUTH_ROLE_BYTES_MAX. */
bool auth_change_fits(const struct auth *auth, const struct auth_change *change);
/* Carries out a change. writer may be NULL. An error is etcd's refusal, and leaves the state as it was. */
MUST_USE enum err auth_change_apply(struct auth *auth, const struct auth_change *change,
                                    const struct auth_writer *writer);

/* ---- rows (auth_rows.c) ---------------------------------------------------------------------------- */

/* Adds a row that a writer got. ERR_CORRUPT: the state may then have a part of the row. */
MUST_USE enum err auth_rows_load(struct auth *auth, struct view name, struct view value);
/* Raises the revision above any that a cluster which goes back in time may have reached, and writes its row. The new
 * one is now_ms, unless that clock is behind. False: the revision is too high for that, and stays. */
MUST_USE bool auth_rows_jump(struct auth *auth, uint64_t now_ms, const struct auth_writer *writer);

/* ---- rights (auth_rights.c) ------------------------------------------------------------------------ */

/* Whether the user's roles together allow this access to every key of the range. */
bool auth_allows(const struct auth *auth, const struct auth_user *user, enum auth_access access, struct view key,
                 struct view range_end);
/* The same for all keys of a result. */
bool auth_allows_result(const struct auth *auth, const struct auth_user *user, enum auth_access access,
                        const struct result *result);

/* Whether the user has the role root or AUTH_BACKUP. */
bool auth_allows_backup(const struct auth_user *user);

/* Appends the keys to which the user has this access, which is AUTH_READ or AUTH_WRITE (key_spans.h). */
void auth_spans(const struct auth *auth, const struct auth_user *user, enum auth_access access, struct buffer *out);
/* Whether the user has this access to all keys. */
bool auth_allows_all(const struct auth *auth, const struct auth_user *user, enum auth_access access);

/* The leases whose keys a request reaches without naming them. Zero-initialised is empty; free `ids` with mem_free. */
struct auth_leases {
    int64_t *ids;
    size_t count, capacity;
};

/* Adds the lease, unless the user may write all keys. */
void auth_leases_add(const struct auth *auth, const struct auth_user *user, int64_t id, struct auth_leases *leases);

/* Whether the user has the rights for all keys that the request names, in both branches of a transaction. The caller
 * must also check the keys of the leases that are added to *leases. */
bool auth_allows_command(const struct auth *auth, const struct auth_user *user, const struct command *command,
                         struct auth_leases *leases);
/* As auth_allows_command, for a read. The caller must also check the keys in the answer to QUERY_LEASE_TTL, and those
 * of all leases for QUERY_LEASES. */
bool auth_allows_query(const struct auth *auth, const struct auth_user *user, const struct query *query);

#endif
