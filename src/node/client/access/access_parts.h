/* SPDX-License-Identifier: Apache-2.0 */
/* access_parts.h: what the files of this folder share. */
#ifndef HOLDFAST_CLIENT_ACCESS_PARTS_H
#define HOLDFAST_CLIENT_ACCESS_PARTS_H

#include "access.h"

#define US_PER_SECOND UINT64_C(1000000)

/* These numbers are sent between members (access_forward.c), so they must not change. */
enum credentials_kind { CREDENTIALS_NONE, CREDENTIALS_CERTIFICATE, CREDENTIALS_TOKEN, CREDENTIALS_BASIC };

/* The identity of a call. */
struct caller {
    enum credentials_kind kind;
    struct bytes credentials; /* without "Bearer " or "Basic " */
    bool known;               /* `login` is proven. It stays so after its token has expired */
    struct auth_login login;
    uint64_t token_id; /* tells the credentials from others of the user (auth/logouts.h); 0: not known */
    /* for the audit log */
    char method[32];
    char address[SOCKET_ADDRESS_TEXT_MAX + 1];
};

/* The progress of one check. */
struct check_state {
    struct client_call *helper; /* the internal call that the check waits for; NULL: none */
    access_resume_fn *resume;
    bool caught_up;
    size_t leases_checked;
    uint64_t leases_revision; /* of the users and roles when the first lease was checked */
    enum auth_access leases_access;
    bool lease_in_doubt; /* this node's own state has refused a renewal, so ask for the newest */
    enum err error;      /* of the helper */
};

/* The state of this folder for one call. It exists only if the call came with credentials, needs a check, or may get
 * into the audit log. */
struct call_access {
    struct caller caller;
    struct check_state check;
    struct buffer held; /* messages that wait for the check, each with its size (buffer_view) */
    size_t held_at;
    bool half_close_held;
    bool has_caught_up;   /* for any check of this call */
    bool asked_to_renew;  /* the keys of a lease were read for a renewal */
    bool changes_cluster; /* its end goes into the audit log */
};

/* access_identity.c */
struct call_access *access_of(struct client_call *call);
void access_set_credentials(struct client_call *call, const struct http_fields *fields);
/* OK: the caller is a user whose log-in still counts. */
MUST_USE enum err access_identify(struct client_actor *a, struct caller *caller);
/* The key of the session of these credentials. */
void access_digest_of(enum credentials_kind of, struct view credentials, uint8_t out[SESSION_DIGEST_BYTES]);
/* The token_id of a simple token or a password. */
uint64_t access_token_id(const uint8_t digest[SESSION_DIGEST_BYTES]);
/* Adds or replaces a session at all client actors. */
void access_share_session(struct client_actor *a, const uint8_t digest[SESSION_DIGEST_BYTES],
                          const struct auth_login *login);
/* No simple token that any node has made until now expires after this time. */
uint64_t access_expiry_max_s(const struct client_actor *a);
/* access_basic_ask has the internal call `helper` check the caller's Basic credentials. access_basic_take takes the
 * result. */
void access_basic_ask(struct client_actor *a, const struct caller *caller, struct client_call *helper);
void access_basic_take(struct client_actor *a, struct caller *caller, const struct password_job *job);

/* access_check.c: the command of the current step. */
struct command access_command(const struct client_call *call);

#endif
