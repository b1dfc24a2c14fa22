/* SPDX-License-Identifier: Apache-2.0 */
/*
 * access.h: which user makes a call, and whether that user may make it. Each client actor has a copy of the users and
 * roles, which the apply actor of group 0 keeps up to date (CLIENT_AUTH).
 *
 *   access_check.c     the check itself, and what it may have to wait for
 *   access_identity.c  finds the user: by token, password or certificate
 *   access_methods.c   checks the rule of a method; holds a call's messages while its check waits
 *   access_forward.c   tells another member who makes a forwarded call
 *   access_signer.c    announces the key that checks this node's tokens
 *   access_root.c      applies auth.required and auth.root_password_file to the cluster
 *   access_audit.c     lines for the audit log
 *
 * Every message of an RPC and every step is checked (call/call_guard.h), so most ops need nothing from here. Ops that
 * watch keys must check those keys themselves: when the watch begins, and again in ops->rights_changed.
 *
 * The copy is as new as this node's store, which may be behind. docs/decisions/0110-rights.md says why that is safe:
 *  1. Before a refusal the node catches up, and checks again.
 *  2. A write names the revision of the copy (COMMAND_CHECKED). If a right was taken away since, the state machine
 *     refuses it, and the client actor checks it again.
 *  3. CLIENT_AUTH arrives before any answer or event from a later state. A read is then checked and sent again.
 *  4. The answers of other groups may overtake CLIENT_AUTH. So a step names how far its node had applied group 0
 *     (access_checked_index). The group refuses it if users or roles have changed since, and the node catches up.
 *     The node catches up in advance for the first watcher or renewal of a stream.
 *  5. The state machine does not check changes of members. For them the node always catches up first.
 *  6. A call that works without a leader may be allowed by an old copy. But the node catches up once after its start if
 *     it knows a leader and its disk works. And it waits for a leader while its rights are in doubt
 *     (cluster/duty_rights.c).
 */
#ifndef HOLDFAST_CLIENT_ACCESS_H
#define HOLDFAST_CLIENT_ACCESS_H

#include "node/client/call/call_guard.h"

enum need_kind {
    NEED_USER,    /* any user */
    NEED_ROOT,    /* the role root */
    NEED_CLUSTER, /* the role root, for a change that the state machine does not check */
    NEED_BACKUP,  /* the role root or holdfast-backup */
    NEED_KEYS,    /* the right to read key and range_end */
    NEED_WRITE,   /* the right to write `key` */
    NEED_LEASE,   /* the right to write the keys of `lease`, to renew it */
    NEED_COMMAND, /* the rights for call->step.command */
    NEED_QUERY,   /* the rights for query */
};

/* Everything in it is borrowed. */
struct need {
    enum need_kind kind;
    struct view key, range_end;
    const struct query *query;
    int64_t lease;
    /* NEED_USER, NEED_ROOT, NEED_BACKUP, NEED_WRITE, NEED_LEASE: the call cannot succeed without a leader, so a refusal
     * waits for one. */
    bool with_leader;
};

typedef void access_resume_fn(struct client_actor *a, struct client_call *call);

/* True: *error is OK, the refusal, or why the check failed. False: the check waits. Then `resume` is called later,
 * unless the call ends, and must ask for the same need again. */
MUST_USE bool access_check(struct client_actor *a, struct client_call *call, const struct need *need,
                           access_resume_fn *resume, enum err *error);
/* As access_check, but an error fails the call. True: go on. */
MUST_USE bool access_require(struct client_actor *a, struct client_call *call, const struct need *need,
                             access_resume_fn *resume);
/* Checks again, without waiting, what access_check has allowed before. */
MUST_USE enum err access_check_again(struct client_actor *a, struct client_call *call, const struct need *need);
/* As access_check_again, for ops->rights_changed: a refusal fails the call. */
void access_require_still(struct client_actor *a, struct client_call *call, const struct need *need);
/* Whether the error says that the user is unknown or lacks a right. */
bool access_is_refusal(enum err error);

/* The call's user after a successful check while authentication is on. */
const struct auth_user *access_user(const struct client_actor *a, const struct client_call *call);
/* Whether an answer may contain this key, such as the bound of a partition. It does not wait for newer rights. */
bool access_may_see(const struct client_actor *a, const struct client_call *call, struct view key);
/* Whether an answer may contain texts about any key, about the archive, or about other clients. That is so for users
 * who may read all keys. */
bool access_may_see_all(const struct client_actor *a, const struct client_call *call);
/* Whether a new password, a log-out or `auth enable` has ended the call's log-in, or this node cannot check its
 * token. */
bool access_login_has_ended(struct client_actor *a, const struct client_call *call);
/* The step that ends the token of a call that has just passed its check (auth/logouts.h). False: it has no token. */
MUST_USE bool access_log_out(struct client_actor *a, struct client_call *call);
/* The internal call acts for the user of `client` from now on. */
void access_inherit(struct client_call *internal, struct client_call *client);

/* The rights that a forwarded method needs, both at the node that forwards it and at the member that runs it
 * (forward/forward.h). */
struct need access_forwarded_need(const struct method *method);
/* Appends the identity of a call that has passed its check, for another member. The bytes contain neither a token nor a
 * password. */
void access_write_caller(struct client_actor *a, struct client_call *call, struct buffer *out);
/* The internal call, which has its method, acts for that caller. ERR_MALFORMED, or the refusal if this node has newer
 * users and roles than the node that forwarded the call. */
MUST_USE enum err access_take_caller(struct client_actor *a, struct client_call *call, struct reader *in);

/* Sends a job to the password actor, which takes it over; ops->password follows. */
void access_send_job(struct client_actor *a, struct client_call *call, struct password_job **job);
/* Sends the password actor the job to check a user's password; ops->password follows. */
void access_check_password(struct client_actor *a, struct client_call *call, struct view name, struct view password,
                           bool want_token);
/* The job has made a token. This node then accepts it without checking its signature. */
void access_take_token(struct client_actor *a, const struct password_job *job);

/* As call_propose, in the form that the cluster understands. */
void access_propose_change(struct client_actor *a, struct client_call *call, const struct auth_change *change);
/* Whether the cluster lacks the public key with which other nodes check the tokens of this node. access_signer_propose
 * is the step that stores the key. */
bool access_signer_is_missing(const struct client_actor *a);
void access_signer_propose(struct client_actor *a, struct client_call *call);

/* Whether the node serves clients only while authentication is on: its settings ask for that, or nothing else keeps
 * other machines out. */
static inline bool access_needs_auth(const struct client_actor *a)
{
    return config_enables_auth(&a->config) || (a->config.exposure.clients && !a->config.insecure);
}

/* Whether the node must not serve clients now, because it needs authentication, and that is off. */
static inline bool access_awaits_auth(const struct client_actor *a)
{
    return access_needs_auth(a) && (a->auth == NULL || !a->auth->enabled);
}

/* Whether auth.status and auth.metrics apply. Operators need status and metrics most when there is no leader, so a node
 * that knows of no authentication does not wait to learn whether it was enabled. */
static inline bool access_is_enforced(const struct client_actor *a)
{
    return access_needs_auth(a) || (a->auth != NULL && a->auth->enabled);
}

/* The error text for a client's change that this node would undo, or that would close its port. NULL: the change is
 * allowed. */
const char *access_root_objection(const struct client_actor *a, const struct auth_change *change);

/* Write a line to the audit log, if there is one. key: the first key of the call; may be empty. */
void access_audit(struct client_actor *a, struct client_call *call, struct view key, const char *result);
/* The call carries a request of this method for another member. Its lines name that method from now on. */
void access_audit_as(const struct client_actor *a, struct client_call *call, const struct method *method);
/* As access_audit, for a log-in under this name that was refused. */
void access_audit_login(struct client_actor *a, struct client_call *call, const char *name, enum err error);

/* ---- for client_actor.c ---------------------------------------------------------------------- */

/* At the end of each round. */
void access_signer_flush(struct client_actor *a);
void access_root_flush(struct client_actor *a);

/* The message CLIENT_ROOT_PASSWORD; *file is copied. */
void access_root_take_file(struct client_actor *a, const struct password_file *file);
/* Call it after calls_free. */
void access_root_free(struct client_actor *a);

/* The messages CLIENT_AUTH, whose contents move, and CLIENT_SESSION. */
void access_take_auth(struct client_actor *a, struct client_auth *m);
/* Ends the log-ins of keys that are gone, also in open calls. */
void access_take_token_keys(struct client_actor *a, const struct token_keys *keys);
void access_take_session(struct client_actor *a, const struct client_session *m);

#endif
