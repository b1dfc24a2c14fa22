/* SPDX-License-Identifier: Apache-2.0 */
/*
 * access_root.c: makes the cluster follow auth.required and auth.root_password_file. The user root gets the role root
 * and the file's password, if there is a file, and authentication is enabled. With auth.required, the node's own
 * certificate gets a user too. Client actor 0 does this on every node with such a setting, leader or not, by proposing
 * the same changes that a client would.
 *
 * A *round* is one internal call. It begins when the file or the auth revision has changed, catches up, and proposes
 * one change at a time until nothing is missing. bcrypt runs only for a new file or a new hash.
 *
 * Nodes receive a new file at different times, so they need a rule that prevents this:
 *  1. Node A reads the new password and stores it.
 *  2. Node B still has the old file, sees that the hash differs, and stores the old password.
 *  3. A sees that the hash differs, and so on. Each change invalidates root's tokens.
 * Therefore each file has a *version*, which its hash carries as a stamp (auth/password.h), and a node replaces only a
 * hash with a lower version. The version is the file's modification time, which survives a restart. A file that changes
 * while the node runs also gets a version above the stored one, so a wrong clock cannot block it. A hash that a client
 * has set, or that was restored from another cluster, has version 0. See docs/decisions/0112-root-password-file.md.
 */
#include "access_parts.h"

#include "auth/password.h"
#include "text.h"

#include <string.h>

#define RETRY_US US_PER_SECOND

/*
 * Invariants, which root_check asserts
 *  1. With a file, there is a password, and a version that a stamp can hold.
 *  2. `own_hash` is empty, or carries `version`.
 *  3. A proposal is in flight only during a round.
 */
struct root_password {
    char password[PASSWORD_MAX + 1];
    uint64_t version;
    bool must_win; /* the file has changed while the node ran, and `version` is not yet above the stored one */
    char own_hash[AUTH_HASH_SIZE + 1];      /* of `password`, kept for retries; "": not needed so far */
    char compared_hash[AUTH_HASH_SIZE + 1]; /* the stored hash that `password` was last compared with */
    bool matches;                           /* the result of that comparison */
    uint64_t settled_revision;              /* the auth revision at which nothing was missing; 0: none */
    struct client_call *round;              /* NULL: none */
    enum auth_change_kind proposed;         /* 0: no proposal is in flight */
    const char *reason;                     /* why that proposal sets a password; NULL: it sets none */
    enum err logged_error;
};

static bool has_file(const struct client_actor *a)
{
    return a->config.auth.root_password_file[0] != '\0';
}

static void root_check(const struct client_actor *a)
{
    const struct root_password *r = a->root_password;
    ASSERT(a->index == 0 && config_enables_auth(&a->config));
    ASSERT(!has_file(a) || (r->password[0] != '\0' && r->version >= 1 && r->version <= PASSWORD_VERSION_MAX));
    ASSERT(r->own_hash[0] == '\0' || password_version(r->own_hash, a->state.cluster_id) == r->version);
    ASSERT(r->proposed == 0 || r->round != NULL);
}

static const char *setting_name(const struct client_actor *a)
{
    return has_file(a) ? "auth.root_password_file" : "auth.required";
}

static const char *stored_hash(const struct client_actor *a)
{
    const struct auth_user *root = auth_user(a->auth, AUTH_ROOT);
    return root != NULL ? root->hash : "";
}

static uint64_t stored_version(const struct client_actor *a)
{
    return password_version(stored_hash(a), a->state.cluster_id);
}

/* ---- steps of a round ----------------------------------------------------------------------------- */

static void propose(struct client_actor *a, const struct auth_change *change, const char *reason)
{
    struct root_password *r = a->root_password;
    r->proposed = change->kind;
    r->reason = reason;
    access_propose_change(a, r->round, change);
}

static const char *reason_to_replace(const struct client_actor *a)
{
    if (stored_hash(a)[0] == '\0') {
        return "root had no password";
    }
    return stored_version(a) != 0 ? "the file has changed" : "a client or a restore had set a different password";
}

static void store_password(struct client_actor *a)
{
    struct root_password *r = a->root_password;
    ASSERT(r->version > stored_version(a));
    if (r->own_hash[0] == '\0') {
        struct password_job *job = MSG_NEW(struct password_job, PASSWORD_HASH, release_password_job);
        text_copy(job->password, sizeof(job->password), r->password);
        job->cluster_id = a->state.cluster_id;
        job->version = r->version;
        access_send_job(a, r->round, &job);
        return;
    }
    struct auth_change change = {.kind = AUTH_USER_ADD, .user = AUTH_ROOT};
    text_copy(change.hash, sizeof(change.hash), r->own_hash);
    if (auth_user(a->auth, AUTH_ROOT) != NULL) {
        change.kind = AUTH_USER_PASSWORD;
    }
    propose(a, &change, reason_to_replace(a));
}

/* Starts a step towards the file's password. False: none is needed. */
static bool advance_password(struct client_actor *a)
{
    const struct root_password *r = a->root_password;
    const char *hash = stored_hash(a);
    bool is_own = hash[0] != '\0' && strcmp(hash, r->own_hash) == 0;
    if (hash[0] != '\0' && !is_own && strcmp(hash, r->compared_hash) != 0) {
        access_check_password(a, r->round, view_of_text(AUTH_ROOT), view_of_text(r->password), false);
        return true;
    }
    bool matches = is_own || (hash[0] != '\0' && r->matches);
    if (matches || r->version <= stored_version(a)) {
        return false;
    }
    store_password(a);
    return true;
}

/* Starts a step towards a user of this name with the role root. False: none is needed. */
static bool advance_user(struct client_actor *a, const char *name)
{
    const struct auth_user *user = auth_user(a->auth, name);
    if (user != NULL && auth_has_role(user, AUTH_ROOT)) {
        return false;
    }
    struct auth_change change = {.kind = user == NULL ? AUTH_USER_ADD : AUTH_USER_GRANT};
    text_copy(change.user, sizeof(change.user), name);
    text_copy(change.role, sizeof(change.role), user == NULL ? "" : AUTH_ROOT);
    propose(a, &change, NULL);
    return true;
}

/*
 * Finds the user of the node's own certificate, which the backup service and a local holdfastctl present. Its role root
 * grants nothing new, because the same certificate lets a peer read and write all data. False: there is no such user.
 */
static bool find_own_user(const struct client_actor *a, char name[AUTH_NAME_MAX + 1])
{
    const struct config *c = &a->config;
    return c->auth.required && config_verifies_peers(c) && c->client_tls.name_is_user &&
           strcmp(c->client_tls.cert_file, c->peer_tls.cert_file) == 0 &&
           tls_context_common_name(&a->shared.certificates.ports[TLS_CLIENT_PORT], name, AUTH_NAME_MAX + 1);
}

/* As advance_user, for that user. With a password or a role it is the operator's, and stays as it is. */
static bool advance_own_user(struct client_actor *a)
{
    char name[AUTH_NAME_MAX + 1];
    if (!find_own_user(a, name)) {
        return false;
    }
    const struct auth_user *user = auth_user(a->auth, name);
    return (user == NULL || (user->hash[0] == '\0' && user->roles.count == 0)) && advance_user(a, name);
}

/* Starts the next step, or ends the round. The password comes first, so that enabling authentication never makes an
 * unwanted password valid. */
static void advance(struct client_actor *a)
{
    struct root_password *r = a->root_password;
    root_check(a);
    ASSERT(r->round != NULL && r->proposed == 0 && !r->must_win);
    if ((has_file(a) && advance_password(a)) || advance_user(a, AUTH_ROOT) || advance_own_user(a)) {
        return;
    }
    if (!a->auth->enabled) {
        propose(a, &(struct auth_change){.kind = AUTH_ENABLE}, NULL);
        return;
    }
    r->settled_revision = a->auth->revision;
    r->logged_error = OK;
    call_finish(a, r->round);
}

static void on_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct root_password *r = a->root_password;
    const char *path = a->config.auth.root_password_file;
    UNUSED(result);
    if (r->proposed != 0 && r->reason != NULL) {
        log_event(LOG_NOTICE, "root password set from file", "file=%s reason=\"%s\"", path, r->reason);
    } else if (r->proposed == AUTH_ENABLE) {
        log_event(LOG_NOTICE, "authentication enabled", "reason=\"%s is set\"", setting_name(a));
    }
    if (r->proposed != 0) {
        r->proposed = 0;
        call_catch_up(a, call, false);
        return;
    }
    if (r->must_win) {
        r->must_win = false;
        r->version = MIN(MAX(r->version, stored_version(a) + 1), PASSWORD_VERSION_MAX);
    }
    advance(a);
}

static void on_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    struct root_password *r = a->root_password;
    r->proposed = 0;
    if (error == ERR_USER_EXISTS) { /* another node was faster */
        call_catch_up(a, call, false);
        return;
    }
    if (error != r->logged_error) {
        r->logged_error = error;
        log_event(LOG_WARNING, "authentication setting not applied yet",
                  "setting=%s reason=\"%s\" next=\"retrying every second\"", setting_name(a), err_text(error));
    }
    call_set_timer(a, call, a->now_us + RETRY_US);
}

static void on_password(struct client_actor *a, struct client_call *call, const struct password_job *job)
{
    struct root_password *r = a->root_password;
    const char *path = a->config.auth.root_password_file;
    if (job->error != OK && job->error != ERR_LOGIN_FAILED) {
        on_refused(a, call, job->error);
        return;
    }
    if (job->version != 0) {
        text_copy(r->own_hash, sizeof(r->own_hash), job->hash);
        advance(a);
        return;
    }
    text_copy(r->compared_hash, sizeof(r->compared_hash), job->hash);
    r->matches = job->error == OK;
    if (r->matches) {
        log_event(LOG_NOTICE, "root password matches file", "file=%s", path);
    } else if (password_version(job->hash, a->state.cluster_id) >= r->version) {
        log_event(LOG_NOTICE, "root password comes from a newer file",
                  "file=%s next=\"update this node's file, or touch it to make its password the current one\"", path);
    }
    advance(a);
}

/*
 * If several nodes propose a password at once, the state machine accepts the first and rejects the others with
 * ERR_RIGHTS_CHANGED. The call would then resend its proposal and invalidate root's tokens again. This callback comes
 * before that reply, and ends the round so that the next one looks at the winner's hash.
 */
static void on_rights_changed(struct client_actor *a, struct client_call *call)
{
    const struct root_password *r = a->root_password;
    if (r->proposed == AUTH_USER_PASSWORD && strcmp(stored_hash(a), r->own_hash) != 0) {
        call_finish(a, call);
    }
}

static void on_closed(struct client_actor *a, struct client_call *call)
{
    ASSERT(a->root_password->round == call);
    a->root_password->round = NULL;
    a->root_password->proposed = 0;
}

/* ---- for the actor -------------------------------------------------------------------------------- */

void access_root_take_file(struct client_actor *a, const struct password_file *file)
{
    struct root_password *r = a->root_password;
    bool has_changed = r != NULL;
    if (r == NULL) {
        r = a->root_password = mem_zalloc(sizeof(*r));
    }
    if (r->round != NULL) {
        call_finish(a, r->round);
    }
    /* A proposal of the previous file may still be committed, so the version must exceed that one too. */
    uint64_t version = MIN(MAX(file->modified_ms, r->version + 1), PASSWORD_VERSION_MAX);
    *r = (struct root_password){.version = version, .must_win = has_changed};
    text_copy(r->password, sizeof(r->password), file->password);
    root_check(a);
}

void access_root_flush(struct client_actor *a)
{
    static const struct call_ops ops = {.reply = on_reply,
                                        .refused = on_refused,
                                        .password = on_password,
                                        .rights_changed = on_rights_changed,
                                        .timer = call_finish,
                                        .closed = on_closed};
    if (a->root_password == NULL && a->index == 0 && a->config.auth.required && !has_file(a)) {
        a->root_password = mem_zalloc(sizeof(*a->root_password));
    }
    struct root_password *r = a->root_password;
    if (r == NULL || r->round != NULL || a->auth == NULL || r->settled_revision == a->auth->revision) {
        return;
    }
    if (!a->stopping && a->member_port == PORT_SERVES && a->state.leader_id != 0) {
        r->round = call_create_internal(a, &ops);
        call_catch_up(a, r->round, false);
    }
}

void access_root_free(struct client_actor *a)
{
    if (a->root_password != NULL) {
        ASSERT(a->root_password->round == NULL);
        explicit_bzero(a->root_password, sizeof(*a->root_password));
        mem_free(a->root_password);
        a->root_password = NULL;
    }
}

/* Whether a node would undo the change by advance_own_user. Other members are assumed to be set up like this one. */
static bool strips_user_of_node(const struct client_actor *a, const struct auth_change *change)
{
    char own[AUTH_NAME_MAX + 1];
    const struct auth_user *user = auth_user(a->auth, change->user);
    if (user == NULL || !find_own_user(a, own)) {
        return false;
    }
    bool is_named_like_member =
        strcmp(own, a->config.node) == 0 && configuration_find_name(&a->state.configuration, change->user) >= 0;
    bool loses_last_role = change->kind == AUTH_USER_REVOKE && user->hash[0] == '\0' && user->roles.count == 1 &&
                           auth_has_role(user, change->role);
    return (strcmp(change->user, own) == 0 || is_named_like_member) &&
           (change->kind == AUTH_USER_DELETE || loses_last_role);
}

const char *access_root_objection(const struct client_actor *a, const struct auth_change *change)
{
    if (change->kind == AUTH_DISABLE && has_file(a)) {
        return "holdfast: auth.root_password_file keeps authentication enabled; remove that setting from all nodes "
               "first";
    }
    if (change->kind == AUTH_DISABLE && a->config.auth.required) {
        return "holdfast: auth.required keeps authentication enabled; remove that setting from all nodes first";
    }
    if (change->kind == AUTH_DISABLE && access_needs_auth(a)) {
        return "holdfast: only authentication protects this node's client port; require client certificates on all "
               "nodes first, or set insecure";
    }
    if (strips_user_of_node(a, change)) {
        return "holdfast: auth.required would give this node's user the root role again; remove the member first, or "
               "grant the user another role before you revoke root";
    }
    if (change->kind == AUTH_USER_PASSWORD && has_file(a) && strcmp(change->user, AUTH_ROOT) == 0) {
        return "holdfast: root's password comes from auth.root_password_file; change that file instead";
    }
    return NULL;
}
