/* SPDX-License-Identifier: Apache-2.0 */
/*
 * access_check.c: whether a call's user has what it needs. Usually the copy of users and roles answers that at once.
 * Otherwise a *helper*, which is an internal call, finds out what is missing, and the check runs again:
 *  - it lets this node catch up, with a linearizable read of nothing,
 *  - it lets the password actor check Basic credentials,
 *  - it asks for a key of a lease that is outside of the user's rights.
 */
#include "access_parts.h"

#include "node/client/call/calls.h"

/* ---- helpers -------------------------------------------------------------------------------------- */

static struct check_state *check_of(const struct client_call *helper)
{
    const struct client_call *call = helper->state;
    return &call->access->check;
}

static void helper_closed(struct client_actor *a, struct client_call *helper)
{
    UNUSED(a);
    check_of(helper)->helper = NULL;
}

static void helper_done(struct client_actor *a, struct client_call *helper, enum err error)
{
    struct client_call *call = helper->state;
    call->access->check.error = error;
    call->down_group = helper->down_group;
    call_finish(a, helper);
    call->access->check.resume(a, call);
}

static void caught_up(struct client_actor *a, struct client_call *helper, const struct result *result)
{
    if (helper->catch_up != CATCH_UP_SKIPPED) {
        check_of(helper)->caught_up = true;
        ((struct client_call *)helper->state)->access->has_caught_up = true;
        a->checked_index = MAX(result->applied_index, a->checked_index);
    }
    helper_done(a, helper, OK);
}

static void password_checked(struct client_actor *a, struct client_call *helper, const struct password_job *job)
{
    struct client_call *call = helper->state;
    access_basic_take(a, &call->access->caller, job);
    helper_done(a, helper, job->error);
}

/* OK if the call's user has this access to all keys of the result. */
static enum err refusal_of_keys(const struct client_actor *a, const struct client_call *call, enum auth_access access,
                                const struct result *result)
{
    if (!a->auth->enabled) {
        return OK;
    }
    const struct auth_user *user = access_user(a, call);
    return user != NULL && auth_allows_result(a->auth, user, access, result) ? OK : ERR_PERMISSION_DENIED;
}

static void lease_read(struct client_actor *a, struct client_call *helper, const struct result *result)
{
    struct check_state *check = check_of(helper);
    check->leases_checked++;
    helper_done(a, helper, refusal_of_keys(a, helper->state, check->leases_access, result));
}

/* As lease_read, for a read of this node's own state. That state may be old, so a refusal only makes the check ask
 * again with a linearizable read. */
static void lease_read_here(struct client_actor *a, struct client_call *helper, const struct result *result)
{
    struct check_state *check = check_of(helper);
    check->lease_in_doubt = refusal_of_keys(a, helper->state, check->leases_access, result) != OK;
    check->leases_checked += check->lease_in_doubt ? 0 : 1;
    helper_done(a, helper, OK);
}

static const struct call_ops catch_up_ops = {
    .reply = caught_up, .refused = helper_done, .closed = helper_closed, .stopping = call_goes_on};
static const struct call_ops password_ops = {
    .password = password_checked, .closed = helper_closed, .stopping = call_goes_on};
static const struct call_ops lease_ops = {
    .reply = lease_read, .refused = helper_done, .closed = helper_closed, .stopping = call_goes_on};
static const struct call_ops lease_here_ops = {
    .reply = lease_read_here, .refused = helper_done, .closed = helper_closed, .stopping = call_goes_on};

static struct client_call *helper_create(struct client_actor *a, struct client_call *call, const struct call_ops *ops)
{
    struct client_call *helper = call_create_internal(a, ops);
    helper->state = call;
    helper->uncounted = true;
    helper->origin = call->origin;
    call->access->check.helper = helper;
    return helper;
}

void access_forget(struct client_actor *a, struct client_call *call)
{
    if (call->access == NULL) {
        return;
    }
    if (call->access->check.helper != NULL) {
        call_finish(a, call->access->check.helper);
    }
    call->access->check = (struct check_state){0};
}

/* ---- the check ------------------------------------------------------------------------------------ */

struct command access_command(const struct client_call *call)
{
    struct command command;
    enum err error = command_decode(bytes_view(&call->step.command), &command);
    ASSERT(error == OK); /* call_propose has encoded it */
    return command;
}

/* Encodes the keys to which the call's user has this access. The result is empty if they are too large for a
 * request. */
static struct buffer spans_of(const struct client_actor *a, const struct client_call *call, enum auth_access access)
{
    struct buffer spans = {0};
    auth_spans(a->auth, access_user(a, call), access, &spans);
    if (spans.size > a->config.request_bytes_max) {
        buffer_free(&spans);
    }
    return spans;
}

/* Another user may attach a key to the lease after the check. So the command names the keys that it may delete, and the
 * state machine checks again. */
static void stamp_revocation(const struct client_actor *a, struct client_call *call, int64_t id)
{
    bool limited = a->auth->enabled && !auth_allows_all(a->auth, access_user(a, call), AUTH_WRITE);
    struct buffer spans = limited ? spans_of(a, call, AUTH_WRITE) : (struct buffer){0};
    const struct command revoke = {.op = COMMAND_LEASE_REVOKE,
                                   .flags = spans.size > 0 ? COMMAND_FORM_0_3 : 0,
                                   .lease_id = id,
                                   .within = view_of(spans.data, spans.size)};
    bytes_free(&call->step.command);
    call->step.command = command_bytes(&revoke);
    buffer_free(&spans);
}

/* Receipts belong to their user, so that two users may choose the same Idempotency-Key. */
static void stamp_receipt(const struct client_actor *a, struct client_call *call, struct command command)
{
    command.receipt.user = a->auth->enabled ? checksum64(view_of_text(access_user_name(call))) : 0;
    struct bytes stamped = command_bytes(&command);
    bytes_free(&call->step.command);
    call->step.command = stamped;
}

void access_stamp(const struct client_actor *a, struct client_call *call)
{
    if (!a->auth->enabled && call->access == NULL) {
        return;
    }
    const struct command command = access_command(call);
    if (a->auth->enabled && command.op == COMMAND_AUTH) {
        auth_change_stamp(&call->step.command, a->auth->revision);
    } else if (command.op == COMMAND_LEASE_REVOKE && !call->trusted) {
        stamp_revocation(a, call, command.lease_id);
    } else if (receipt_is_wanted(&command.receipt)) {
        stamp_receipt(a, call, command);
    }
}

static enum err refusal_of(struct client_actor *a, struct client_call *call, const struct need *need,
                           struct auth_leases *leases)
{
    if (!a->auth->enabled) {
        /* The port is closed while authentication is awaited, but a draining connection may still carry requests. */
        return access_awaits_auth(a) ? ERR_USER_EMPTY : OK;
    }
    enum err error = access_identify(a, &access_of(call)->caller);
    if (error != OK) {
        return error;
    }
    const struct auth_user *user = access_user(a, call);
    bool allowed = false;
    switch (need->kind) {
    case NEED_USER:
        return OK;
    case NEED_ROOT:
    case NEED_CLUSTER:
        allowed = auth_has_role(user, AUTH_ROOT);
        break;
    case NEED_BACKUP:
        allowed = auth_allows_backup(user);
        break;
    case NEED_KEYS:
        allowed = auth_allows(a->auth, user, AUTH_READ, need->key, need->range_end);
        break;
    case NEED_WRITE:
        allowed = auth_allows(a->auth, user, AUTH_WRITE, need->key, view_of(NULL, 0));
        break;
    case NEED_LEASE:
        auth_leases_add(a->auth, user, need->lease, leases);
        return OK;
    case NEED_COMMAND: {
        struct command command = access_command(call);
        /* A log-out sets the user's old hash again. It cannot undo a new password, because that ends its token. */
        bool logs_out = call->method != NULL && call->method->kind == METHOD_LOG_OUT;
        allowed = logs_out || auth_allows_command(a->auth, user, &command, leases);
        break;
    }
    case NEED_QUERY:
        allowed = auth_allows_query(a->auth, user, need->query);
        break;
    }
    return allowed ? OK : ERR_PERMISSION_DENIED;
}

static bool needs_leader(const struct client_call *call, const struct need *need)
{
    if (need->kind == NEED_QUERY) {
        return !need->query->serializable && (call->max_staleness_us == 0 || need->query->kind != QUERY_RANGE);
    }
    return need->kind == NEED_COMMAND || need->kind == NEED_CLUSTER || need->with_leader;
}

uint64_t access_checked_index(const struct client_actor *a, const struct client_call *call)
{
    return a->routes.partitioned && !call->trusted && !call->step.rights_outdated ? a->checked_index : 0;
}

/* Whether the node must catch up before it allows the call. That is so if an old copy of the users and roles could
 * allow it, and no later check would notice (points 4 to 6 in access.h). */
static bool needs_newest_rights(const struct client_actor *a, const struct client_call *call, const struct need *need)
{
    if (a->index >= a->links->checking_count) {
        return false;
    }
    bool is_first = a->routes.partitioned && (call->access == NULL || !call->access->has_caught_up);
    if (need->kind == NEED_LEASE) {
        return is_first || a->state.rights_in_doubt;
    }
    if (!needs_leader(call, need)) {
        bool first_watcher = need->kind == NEED_KEYS && is_first;
        bool after_start = a->checked_index == 0 && need->kind != NEED_USER && !a->state.disk_hangs;
        return a->state.rights_in_doubt || after_start || first_watcher;
    }
    bool is_step = need->kind == NEED_COMMAND || need->kind == NEED_QUERY;
    return need->kind == NEED_CLUSTER || need->kind == NEED_BACKUP ||
           (is_step && a->routes.partitioned && access_checked_index(a, call) == 0);
}

/* Whether the request lists all leases, and its user may not read all keys. */
static bool reaches_all_leases(const struct client_actor *a, const struct client_call *call, const struct need *need)
{
    return a->auth->enabled && need->kind == NEED_QUERY && need->query->kind == QUERY_LEASES &&
           !auth_allows_all(a->auth, access_user(a, call), AUTH_READ);
}

/* Checks the keys of a lease; the id 0 stands for all leases. Renewals come often, and must go on while a partition
 * elects a leader. So this node's own state may allow them, except the first one of a stream in a cluster with one
 * group. */
static enum err ask_about_lease(struct client_actor *a, struct client_call *call, const struct need *need, int64_t id)
{
    struct check_state *check = &call->access->check;
    bool here =
        need->kind == NEED_LEASE && !check->lease_in_doubt && (call->access->asked_to_renew || a->routes.partitioned);
    call->access->asked_to_renew = need->kind == NEED_LEASE;
    check->leases_access = id == 0 ? AUTH_READ : AUTH_WRITE;
    struct buffer spans =
        spans_of(a, call, check->leases_access); /* without them the answer has all keys of the lease */
    if (spans.size == 0 && id == 0) {
        return ERR_TOO_LARGE;
    }
    const struct query keys = {.kind = QUERY_LEASE_TTL,
                               .serializable = here,
                               .lease = id,
                               .want_keys = true,
                               .body = view_of(spans.data, spans.size)};
    call_query(a, helper_create(a, call, here ? &lease_here_ops : &lease_ops), &keys);
    buffer_free(&spans);
    return OK;
}

/* Checks the need, or creates a helper to find out more. The result counts only if no helper was created. */
static enum err check_or_ask(struct client_actor *a, struct client_call *call, const struct need *need)
{
    struct check_state *check = &call->access->check;
    struct auth_leases leases = {0};
    enum err error = refusal_of(a, call, need, &leases);
    bool in_doubt = error != OK ? access_is_refusal(error) : needs_newest_rights(a, call, need);
    if (check->leases_revision < a->auth->restricted_revision) {
        check->leases_revision = a->auth->revision;
        check->leases_checked = 0;
    }
    if (in_doubt && !check->caught_up && (!calls_do_without_leader(a) || needs_leader(call, need))) {
        call_catch_up(a, helper_create(a, call, &catch_up_ops), !needs_leader(call, need));
    } else if (error == ERR_LOGIN_FAILED) {
        access_basic_ask(a, &call->access->caller, helper_create(a, call, &password_ops));
    } else if (error == OK && check->leases_checked < leases.count) {
        error = ask_about_lease(a, call, need, leases.ids[check->leases_checked]);
    } else if (error == OK && check->leases_checked == 0 && reaches_all_leases(a, call, need)) {
        error = ask_about_lease(a, call, need, 0);
    }
    mem_free(leases.ids);
    return error;
}

void access_disk_hangs(struct client_actor *a)
{
    calls_go_without_leader(a, &catch_up_ops);
}

bool access_is_refusal(enum err error)
{
    return error == ERR_PERMISSION_DENIED || error == ERR_USER_EMPTY || error == ERR_LOGIN_FAILED ||
           error == ERR_TOKEN_INVALID || error == ERR_TOKEN_OLD;
}

/* Writes the audit line of a refusal. A write gets its line only when its step ends. */
static void audit_refusal(struct client_actor *a, struct client_call *call, const struct need *need, enum err error)
{
    if (!access_is_refusal(error) || need->kind == NEED_COMMAND) {
        return;
    }
    /* holdfastctl tries these methods without a log-in first, because a log-in may need a leader. */
    if (error == ERR_USER_EMPTY && call->method != NULL && call->method->rule == RULE_STATUS) {
        return;
    }
    struct txn_body *body = NULL;
    struct view key = need->kind == NEED_QUERY ? need->query->key : need->key;
    if (need->kind == NEED_QUERY && need->query->kind == QUERY_TXN && txn_body_decode(need->query->body, &body) == OK) {
        key = txn_body_first_key(body);
    }
    access_audit(a, call, key, err_text(error));
    mem_free(body);
}

bool access_check(struct client_actor *a, struct client_call *call, const struct need *need, access_resume_fn *resume,
                  enum err *error)
{
    *error = OK;
    call->rights_revision = a->auth->revision;
    bool allows_anyone = !a->auth->enabled && !access_needs_auth(a);
    if (call->trusted || (call->access == NULL && allows_anyone && !needs_newest_rights(a, call, need))) {
        return true;
    }
    struct check_state *check = &access_of(call)->check;
    ASSERT(check->helper == NULL);
    check->resume = resume;
    *error = check->error != OK ? check->error : check_or_ask(a, call, need);
    if (check->helper != NULL) {
        return false;
    }
    *check = (struct check_state){0};
    if (*error == OK && call_is_stranger(call)) {
        call_set_user(a, call, a->auth->enabled ? access_user_name(call) : NULL);
    }
    audit_refusal(a, call, need, *error);
    return true;
}

bool access_check_step(struct client_actor *a, struct client_call *call, enum err *error)
{
    ASSERT(step_is_read_or_write(&call->step));
    const struct need need = {.kind = call->step.kind == STEP_WRITE ? NEED_COMMAND : NEED_QUERY,
                              .query = call->step.query};
    return access_check(a, call, &need, call_send_again, error);
}

bool access_require(struct client_actor *a, struct client_call *call, const struct need *need, access_resume_fn *resume)
{
    enum err error = OK;
    if (!access_check(a, call, need, resume, &error)) {
        return false;
    }
    if (error != OK) {
        call_fail_with(a, call, error);
    }
    return error == OK;
}

enum err access_check_again(struct client_actor *a, struct client_call *call, const struct need *need)
{
    ASSERT(need->kind != NEED_COMMAND); /* it may have to wait for leases */
    enum err error = refusal_of(a, call, need, NULL);
    audit_refusal(a, call, need, error);
    return error;
}

enum err access_check_answer(struct client_actor *a, struct client_call *call, const struct query *query,
                             const struct result *result)
{
    if (call->trusted || query->kind != QUERY_LEASE_TTL) {
        return OK;
    }
    enum err error = refusal_of_keys(a, call, AUTH_READ, result);
    audit_refusal(a, call, &(struct need){.kind = NEED_QUERY, .query = query}, error);
    return error;
}

/* NULL: the call has no user. That can be so at a member that runs a forwarded call, or if authentication was enabled
 * after the call's check. */
static const struct auth_user *proven_user(const struct client_actor *a, const struct client_call *call)
{
    const struct caller *caller = call->access != NULL ? &call->access->caller : NULL;
    return caller != NULL && (caller->known || caller->kind == CREDENTIALS_CERTIFICATE) ? access_user(a, call) : NULL;
}

bool access_may_see(const struct client_actor *a, const struct client_call *call, struct view key)
{
    const struct auth_user *user = proven_user(a, call);
    return !a->auth->enabled || (user != NULL && auth_allows(a->auth, user, AUTH_READ, key, view_of(NULL, 0)));
}

bool access_may_see_all(const struct client_actor *a, const struct client_call *call)
{
    const struct auth_user *user = proven_user(a, call);
    return !a->auth->enabled || (user != NULL && auth_allows_all(a->auth, user, AUTH_READ));
}

void access_require_still(struct client_actor *a, struct client_call *call, const struct need *need)
{
    enum err error = access_check_again(a, call, need);
    if (error != OK) {
        call_fail_with(a, call, error);
    }
}
