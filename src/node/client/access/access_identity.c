/* SPDX-License-Identifier: Apache-2.0 */
/* access_identity.c: which user makes a call. A token or a password counts first, then the client's certificate. */
#include "access_parts.h"

#include "api/json/base64.h"
#include "auth/password.h"
#include "base/sha256.h"
#include "text.h"

#include <string.h>
#include <strings.h>

/* Each use of a simple token extends it by auth.token_ttl_s. It gets this fraction of that time in addition, so that
 * its session need not be renewed with every call. */
#define RENEWAL_SHARE  8
#define CLOCKS_APART_S 60 /* the clock of the node that made a token may be this far ahead */

/* libjwt needs about 0.6 ms for an RSA or ECDSA signature, on the thread that serves all clients. After this many wrong
 * ones in a second, the actor refuses tokens that it does not know yet with ERR_OVERLOAD. */
#define WRONG_SIGNATURES_MAX 64

_Static_assert(SESSION_DIGEST_BYTES == SHA256_BYTES, "a session is found by a SHA-256");

static uint64_t wall_s(const struct client_actor *a)
{
    return (a->now_us + a->wall_offset_us) / US_PER_SECOND;
}

uint64_t access_expiry_max_s(const struct client_actor *a)
{
    uint64_t ttl_s = a->config.auth.token_ttl_s;
    return wall_s(a) + ttl_s + ttl_s / RENEWAL_SHARE + CLOCKS_APART_S;
}

/* ---- the caller of a call ------------------------------------------------------------------------- */

struct call_access *access_of(struct client_call *call)
{
    if (call->access != NULL) {
        return call->access;
    }
    call->access = mem_zalloc(sizeof(*call->access));
    struct caller *caller = &call->access->caller;
    const char *name = call->connection->common_name;
    if (name != NULL && auth_name_copy(view_of_text(name), caller->login.user)) {
        caller->kind = CREDENTIALS_CERTIFICATE;
    }
    return call->access;
}

static bool take_scheme(struct view *value, const char *scheme)
{
    size_t size = strlen(scheme);
    if (value->size < size || strncasecmp((const char *)value->data, scheme, size) != 0) {
        return false;
    }
    *value = view_of(value->data + size, value->size - size);
    return true;
}

void access_set_credentials(struct client_call *call, const struct http_fields *fields)
{
    struct view value = http_fields_get(fields, "token");
    if (value.size == 0) {
        value = http_fields_get(fields, "authorization");
    }
    if (value.size == 0) {
        return;
    }
    struct caller *caller = &access_of(call)->caller;
    caller->login.user[0] = '\0';
    caller->kind =
        !take_scheme(&value, "Bearer ") && take_scheme(&value, "Basic ") ? CREDENTIALS_BASIC : CREDENTIALS_TOKEN;
    if (value.size <= TOKEN_MAX) { /* a longer value stays empty, and is refused like an empty one */
        caller->credentials = bytes_copy(value);
    }
}

void access_inherit(struct client_call *internal, struct client_call *client)
{
    const struct caller *caller = &access_of(client)->caller;
    ASSERT(internal->access == NULL);
    internal->trusted = false;
    internal->access = mem_zalloc(sizeof(*internal->access));
    internal->access->caller = *caller;
    internal->access->caller.credentials = bytes_copy(bytes_view(&caller->credentials));
}

void access_free(struct client_call *call)
{
    if (call->access != NULL) {
        bytes_free(&call->access->caller.credentials);
        buffer_free(&call->access->held);
        mem_free(call->access);
        call->access = NULL;
    }
}

const char *access_user_name(const struct client_call *call)
{
    return call->access->caller.login.user;
}

const struct auth_user *access_user(const struct client_actor *a, const struct client_call *call)
{
    return auth_user(a->auth, access_user_name(call));
}

/* ---- sessions ------------------------------------------------------------------------------------- */

void access_digest_of(enum credentials_kind of, struct view credentials, uint8_t out[SESSION_DIGEST_BYTES])
{
    struct sha256 digest;
    uint8_t kind = (uint8_t)of;
    sha256_start(&digest);
    sha256_add(&digest, view_of(&kind, 1));
    sha256_add(&digest, credentials);
    sha256_finish(&digest, out);
}

uint64_t access_token_id(const uint8_t digest[SESSION_DIGEST_BYTES])
{
    struct reader in = {.data = digest, .size = SESSION_DIGEST_BYTES};
    return reader_u64(&in) | 1;
}

/* The client's next connection may go to another client actor, so all of them learn the session. */
void access_share_session(struct client_actor *a, const uint8_t digest[SESSION_DIGEST_BYTES],
                          const struct auth_login *login)
{
    sessions_put(&a->sessions, digest, login);
    for (size_t i = 0; i < a->links->checking_count; i++) {
        if (i != a->index) {
            struct client_session *m = MSG_NEW(struct client_session, CLIENT_SESSION, NULL);
            memcpy(m->digest, digest, sizeof(m->digest));
            m->login = *login;
            ACTOR_SEND(a->links->clients[i], m);
        }
    }
}

void access_take_session(struct client_actor *a, const struct client_session *m)
{
    sessions_put(&a->sessions, m->digest, &m->login);
}

void access_take_token(struct client_actor *a, const struct password_job *job)
{
    uint8_t digest[SESSION_DIGEST_BYTES];
    access_digest_of(CREDENTIALS_TOKEN, view_of_text(job->token), digest);
    access_share_session(a, digest, &job->login);
}

/* `auth enable` makes a revision, which it does not in etcd. A service that issues tokens can know only the one before.
 * No node has made a token with that one, because authentication was off then. */
static bool login_counts(const struct client_actor *a, const struct caller *caller)
{
    const struct auth *auth = a->auth;
    const struct auth_login *login = &caller->login;
    const struct auth_user *user = auth_user(auth, login->user);
    return user != NULL && logouts_spare(&a->logouts, user, login->revision, caller->token_id) &&
           login->revision + 1 >= auth->enabled_revision && login->revision <= auth->revision;
}

bool access_login_has_ended(struct client_actor *a, const struct client_call *call)
{
    struct caller *caller = call->access != NULL ? &call->access->caller : NULL;
    if (caller != NULL && caller->known && !token_keys_have(&a->token_keys, caller->login.key_id)) {
        return true;
    }
    /* A node that catches up may not have the key of the token yet. */
    if (caller != NULL && !caller->known && a->auth->enabled && access_identify(a, caller) == ERR_TOKEN_INVALID) {
        return true;
    }
    return caller != NULL && caller->known && caller->login.revision <= a->auth->revision && !login_counts(a, caller);
}

/* Checks a token that has no session, and gives it one. A wrong JWT gets one that has expired, so that it is checked
 * only once. A simple token that is wrong now may be right when this node has caught up. */
static enum err read_token(struct client_actor *a, struct caller *caller, const uint8_t digest[SESSION_DIGEST_BYTES])
{
    struct sessions *s = &a->sessions;
    if (a->now_us >= s->wrong_until_us) {
        s->wrong_until_us = a->now_us + US_PER_SECOND;
        s->wrong_count = 0;
    }
    if (s->wrong_count == WRONG_SIGNATURES_MAX) {
        return ERR_OVERLOAD;
    }
    if (token_read(&a->token_keys, a->auth, bytes_view(&caller->credentials), &caller->login) &&
        (a->token_keys.kind != TOKEN_SIMPLE || caller->login.expires_s <= access_expiry_max_s(a))) {
        sessions_put(s, digest, &caller->login);
        return OK;
    }
    if (a->token_keys.kind == TOKEN_RSA || a->token_keys.kind == TOKEN_ECDSA) {
        s->wrong_count++;
        sessions_put(s, digest, &(struct auth_login){0});
    }
    return ERR_TOKEN_INVALID;
}

/* Fills caller->login from a session or from the token. ERR_TOKEN_INVALID: there is none, or it has expired.
 * ERR_OVERLOAD. */
static enum err find_login(struct client_actor *a, struct caller *caller)
{
    uint8_t digest[SESSION_DIGEST_BYTES];
    access_digest_of(caller->kind, bytes_view(&caller->credentials), digest);
    bool is_token = caller->kind == CREDENTIALS_TOKEN;
    caller->token_id = access_token_id(digest);
    const struct auth_login *found = sessions_find(&a->sessions, digest);
    if (found != NULL) {
        caller->login = *found;
    } else {
        enum err error = is_token ? read_token(a, caller, digest) : ERR_TOKEN_INVALID;
        if (error != OK) {
            return error;
        }
    }
    uint64_t now_s = wall_s(a);
    uint64_t ttl_s = a->config.auth.token_ttl_s;
    bool is_foreign = caller->login.cluster_id != 0 && caller->login.cluster_id != a->state.cluster_id;
    if (caller->login.expires_s < now_s || caller->login.begins_s > now_s || is_foreign) {
        return ERR_TOKEN_INVALID;
    }
    if (is_token && a->token_keys.kind != TOKEN_SIMPLE) {
        /* Its holder can spell the signature of a JWT in several ways, but cannot change a claim. */
        caller->token_id = (caller->login.revision << 32 ^ caller->login.expires_s) | UINT64_C(1) << 63;
    }
    if (is_token && a->token_keys.kind == TOKEN_SIMPLE && caller->login.expires_s < now_s + ttl_s) {
        caller->login.expires_s = now_s + ttl_s + ttl_s / RENEWAL_SHARE;
        access_share_session(a, digest, &caller->login);
    }
    return OK;
}

enum err access_identify(struct client_actor *a, struct caller *caller)
{
    if (caller->kind == CREDENTIALS_NONE) {
        return ERR_USER_EMPTY;
    }
    if (caller->kind == CREDENTIALS_CERTIFICATE) {
        return auth_user(a->auth, caller->login.user) != NULL ? OK : ERR_PERMISSION_DENIED;
    }
    enum err error = caller->known ? OK : find_login(a, caller);
    if (error == ERR_OVERLOAD) {
        return error;
    }
    if (error == OK && !token_keys_have(&a->token_keys, caller->login.key_id)) {
        return ERR_TOKEN_INVALID;
    }
    caller->known = error == OK;
    if (caller->known && login_counts(a, caller)) {
        return OK;
    }
    if (caller->kind == CREDENTIALS_BASIC) {
        return ERR_LOGIN_FAILED;
    }
    return caller->known && a->token_keys.kind != TOKEN_SIMPLE ? ERR_TOKEN_OLD : ERR_TOKEN_INVALID;
}

bool access_is_stranger(struct client_actor *a, struct client_call *call)
{
    /* A log-in counts as a stranger even if its client sends a valid old token with it. */
    bool logs_in = call->method != NULL && call->method->kind == METHOD_AUTHENTICATE;
    return a->auth->enabled && (logs_in || access_identify(a, &access_of(call)->caller) != OK);
}

bool access_log_out(struct client_actor *a, struct client_call *call)
{
    const struct caller *caller = &call->access->caller;
    uint8_t room[sizeof(caller->token_id)];
    if (caller->kind != CREDENTIALS_TOKEN) {
        return false;
    }
    const struct auth_change change = logouts_change(access_user(a, call), caller->token_id, room);
    access_propose_change(a, call, &change);
    return true;
}

/* ---- passwords ------------------------------------------------------------------------------------ */

void access_send_job(struct client_actor *a, struct client_call *call, struct password_job **job)
{
    (*job)->number = call_stream_number(a, call);
    (*job)->origin = call->origin;
    /* In a long queue each job begins just before its deadline. So the job gets only three quarters of the call's time,
     * and the call is still there when the job is done. */
    uint64_t left_us = call->client_until_us > a->now_us ? call->client_until_us - a->now_us : 0;
    (*job)->deadline_us = a->now_us + MIN(left_us, a->request_timeout_us) / 4 * 3;
    ACTOR_SEND(a->links->password, *job);
}

void access_check_password(struct client_actor *a, struct client_call *call, struct view name, struct view password,
                           bool want_token)
{
    struct password_job *job = MSG_NEW(struct password_job, PASSWORD_CHECK, release_password_job);
    bool possible = auth_name_copy(name, job->login.user) && password_copy(password, job->password);
    const struct auth_user *user = possible ? auth_user(a->auth, job->login.user) : NULL;
    if (user != NULL) {
        text_copy(job->hash, sizeof(job->hash), user->hash);
    }
    job->login.revision = a->auth->revision;
    job->login.expires_s = wall_s(a) + a->config.auth.token_ttl_s;
    job->login.cluster_id = a->state.cluster_id;
    job->want_token = want_token;
    access_send_job(a, call, &job);
}

void access_basic_ask(struct client_actor *a, const struct caller *caller, struct client_call *helper)
{
    uint8_t text[TOKEN_MAX];
    size_t size = 0;
    struct view name = {0};
    struct view password = {0};
    const uint8_t *colon =
        base64_read(bytes_view(&caller->credentials), text, &size) == OK ? memchr(text, ':', size) : NULL;
    if (colon != NULL) {
        name = view_of(text, (size_t)(colon - text));
        password = view_of(colon + 1, size - name.size - 1);
    }
    access_check_password(a, helper, name, password, false);
}

void access_basic_take(struct client_actor *a, struct caller *caller, const struct password_job *job)
{
    uint8_t digest[SESSION_DIGEST_BYTES];
    caller->known = job->error == OK;
    /* An unknown name may be a password that was typed in the wrong place. */
    if (auth_user(a->auth, job->login.user) != NULL) {
        caller->login = job->login;
    }
    if (caller->known) {
        access_digest_of(caller->kind, bytes_view(&caller->credentials), digest);
        access_share_session(a, digest, &job->login);
    }
}
