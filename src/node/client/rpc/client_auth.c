/* SPDX-License-Identifier: Apache-2.0 */
/*
 * client_auth.c: the methods of etcd's Auth service. A change is one entry in the log; the password actor hashes a
 * password before that. A question or a log-in lets this node catch up, and is then answered from the actor's copy of
 * the users and roles. While there is no leader, Authenticate and AuthStatus use the copy without catching up. So an
 * operator can still log in and save a snapshot.
 */
#include "node/client/access/access.h"
#include "client_methods.h"

#include "api/rpc/rpc_auth.h"
#include "auth/password.h"
#include "feature.h"

#include <string.h>

struct auth_call {
    struct bytes message;
    struct auth_request request; /* points into the message */
    int64_t revision;            /* of the store, for the answer's header */
    bool announced;              /* this log-in has proposed the key that checks this node's tokens */
};

static void auth_closed(struct client_actor *a, struct client_call *call)
{
    struct auth_call *state = call->state;
    UNUSED(a);
    if (state != NULL) {
        bytes_free(&state->message);
        mem_free(state);
        call->state = NULL;
    }
}

/* Decodes the request, and keeps it in call->state. NULL: it is invalid, and the call has failed. */
static const struct auth_request *take_request(struct client_actor *a, struct client_call *call, struct view message)
{
    struct auth_call *state = mem_zalloc(sizeof(*state));
    call->state = state;
    state->message = bytes_copy(message);
    enum err error = message.size > a->config.request_bytes_max
                         ? ERR_TOO_LARGE
                         : rpc_auth_decode(call->method->kind, bytes_view(&state->message), &state->request);
    if (error != OK) {
        call_fail_with(a, call, error);
        return NULL;
    }
    return &state->request;
}

/* ---- changes -------------------------------------------------------------------------------------- */

static void propose_change(struct client_actor *a, struct client_call *call)
{
    struct auth_call *state = call->state;
    access_propose_change(a, call, &state->request.change);
}

static void change_message(struct client_actor *a, struct client_call *call, struct view message)
{
    const struct auth_request *request = take_request(a, call, message);
    if (request == NULL) {
        return;
    }
    const char *objection = access_root_objection(a, &request->change);
    if (objection != NULL) {
        call_fail(a, call, (struct rpc_error){GRPC_FAILED_PRECONDITION, objection});
        return;
    }
    if (!request->needs_hash) {
        propose_change(a, call);
        return;
    }
    if (request->password.size == 0) { /* for example after a mistyped field in JSON */
        call_fail(a, call,
                  (struct rpc_error){GRPC_INVALID_ARGUMENT,
                                     "holdfast: the password is empty; expected password or hashedPassword"});
        return;
    }
    struct password_job *job = MSG_NEW(struct password_job, PASSWORD_HASH, release_password_job);
    if (password_copy(request->password, job->password)) {
        access_send_job(a, call, &job);
    } else {
        MSG_FREE(job);
        call_fail_with(a, call, ERR_PASSWORD_FORM);
    }
}

static void change_hashed(struct client_actor *a, struct client_call *call, const struct password_job *job)
{
    struct auth_call *state = call->state;
    if (job->error != OK) {
        call_fail_with(a, call, job->error);
        return;
    }
    memcpy(state->request.change.hash, job->hash, sizeof(job->hash));
    propose_change(a, call);
}

const struct call_ops client_auth_change_ops = {.needs_leader = true,
                                                .message = change_message,
                                                .password = change_hashed,
                                                .reply = call_reply_bare,
                                                .closed = auth_closed};

/* ---- questions ------------------------------------------------------------------------------------ */

static void catch_up_message(struct client_actor *a, struct client_call *call, struct view message)
{
    if (take_request(a, call, message) != NULL) {
        call_catch_up(a, call, call->method->kind == METHOD_AUTHENTICATE || call->method->kind == METHOD_AUTH_STATUS);
    }
}

/* Whether the question needs root. Users may see their own roles, and the permissions of these roles, without it. */
static bool needs_root(const struct client_actor *a, const struct client_call *call, const struct auth_change *names)
{
    if (call->method->kind == METHOD_AUTH_STATUS || !a->auth->enabled) {
        return false;
    }
    const struct auth_user *user = access_user(a, call);
    return strcmp(user->name, names->user) != 0 && !auth_has_role(user, names->role);
}

static enum err encode_answer(const struct auth *auth, enum method_kind method, const struct auth_change *names,
                              const struct response_header *header, struct buffer *out)
{
    if (method == METHOD_AUTH_STATUS) {
        rpc_auth_status_encode(header, auth, out);
    } else if (method == METHOD_AUTH_USER_GET) {
        const struct auth_user *user = auth_user(auth, names->user);
        if (user == NULL) {
            return ERR_USER_NOT_FOUND;
        }
        rpc_auth_names_encode(header, &user->roles, out);
    } else if (method == METHOD_AUTH_ROLE_GET) {
        const struct auth_role *role = auth_role(auth, names->role);
        if (role == NULL) {
            return ERR_ROLE_NOT_FOUND;
        }
        rpc_auth_role_encode(header, role, out);
    } else {
        rpc_auth_names_encode(header, method == METHOD_AUTH_USER_LIST ? &auth->users : &auth->roles, out);
    }
    return OK;
}

static void question_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    const struct auth_call *state = call->state;
    const struct auth_change *names = &state->request.change;
    struct response_header header = call_header(a, result->revision);
    struct buffer answer = {0};
    enum err error = needs_root(a, call, names) ? access_check_again(a, call, &(struct need){.kind = NEED_ROOT}) : OK;
    if (error == OK) {
        error = encode_answer(a->auth, call->method->kind, names, &header, &answer);
    }
    if (error != OK) {
        call_fail_with(a, call, error);
        return;
    }
    call_answer_encoded(a, call, &answer.data, answer.size);
}

const struct call_ops client_auth_question_ops = {
    .needs_leader = true, .message = catch_up_message, .reply = question_reply, .closed = auth_closed};

/* ---- Authenticate --------------------------------------------------------------------------------- */

static void login_reply(struct client_actor *a, struct client_call *call, const struct result *result)
{
    struct auth_call *state = call->state;
    if (!a->auth->enabled) {
        call_fail_with(a, call, ERR_AUTH_OFF);
        return;
    }
    if (!state->announced && call->catch_up != CATCH_UP_SKIPPED && access_signer_is_missing(a)) {
        state->announced = true;
        access_signer_propose(a, call);
        return;
    }
    a->signer_used = a->signer_used || access_signer_is_missing(a);
    state->revision = result->revision;
    access_check_password(a, call, view_of_text(state->request.change.user), state->request.password, true);
}

static void login_checked(struct client_actor *a, struct client_call *call, const struct password_job *job)
{
    const struct auth_call *state = call->state;
    struct response_header header = call_header(a, state->revision);
    struct buffer answer = {0};
    if (job->error != OK) {
        const struct auth_user *user = auth_user(a->auth, job->login.user);
        enum err error = user != NULL && user->hash[0] == '\0' ? ERR_NO_PASSWORD : job->error;
        access_audit_login(a, call, job->login.user, error);
        if (job->error == ERR_LOGIN_FAILED) {
            client_backup_note_failed_login(a, job->login.user);
        }
        call_fail_with(a, call, error);
        return;
    }
    access_take_token(a, job);
    rpc_auth_token_encode(&header, job->token, &answer);
    call_answer_encoded(a, call, &answer.data, answer.size);
}

const struct call_ops client_authenticate_ops = {
    .message = catch_up_message, .reply = login_reply, .password = login_checked, .closed = auth_closed};

/* ---- LogOut of holdfast.v1.Cluster ---------------------------------------------------------------- */

static void log_out_message(struct client_actor *a, struct client_call *call, struct view message)
{
    static const struct rpc_error no_token = {GRPC_INVALID_ARGUMENT, "holdfast: only a token can be logged out"};
    UNUSED(message); /* the request has no fields */
    if (!a->auth->enabled) {
        call_fail_with(a, call, ERR_AUTH_OFF);
    } else if (!access_log_out(a, call)) {
        call_fail(a, call, no_token);
    }
}

const struct call_ops client_log_out_ops = {.needs_leader = true, .message = log_out_message, .reply = call_reply_bare};
