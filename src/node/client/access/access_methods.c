/* SPDX-License-Identifier: Apache-2.0 */
/*
 * access_methods.c: checks the rule of a method (src/api/method_table.h) before each message of a call. While a check
 * waits or the call is paused, the call's messages wait here in their order, charged as bytes in flight.
 */
#include "access_parts.h"

#include "api/rpc/rpc_admin.h"
#include "api/rpc/rpc_keys.h"
#include "api/rpc/rpc_lease.h"
#include "api/rpc/rpc_watch.h"
#include "node/client/call/calls.h"

#include <stdio.h>
#include <string.h>

#define HELD_BYTES 16 /* charged for each message that waits, in addition to its size */

static bool status_needs_user(const struct client_actor *a)
{
    return a->config.auth.status && access_is_enforced(a);
}

static enum method_rule rule_of(const struct client_actor *a, const struct client_call *call)
{
    if (call->method == NULL) {
        return call->ops->open ? RULE_OPEN : RULE_STEPS;
    }
    enum method_rule rule = call->method->rule;
    return rule == RULE_STATUS && !status_needs_user(a) ? RULE_OPEN : rule;
}

void access_begin(struct client_actor *a, struct client_call *call, const struct call_request *request)
{
    call->trusted = rule_of(a, call) == RULE_OPEN;
    if (request->fields != NULL) {
        access_set_credentials(call, request->fields);
    }
    if (a->config.auth.audit_log[0] != '\0') {
        struct caller *caller = &access_of(call)->caller;
        (void)snprintf(caller->method, sizeof(caller->method), "%s",
                       call->method != NULL ? method_name(call->method) : request->http_method);
        memcpy(caller->address, call->connection->remote, sizeof(caller->address));
    }
}

/* ---- messages ------------------------------------------------------------------------------------- */

/* False: the message needs no check. */
static bool need_of(const struct client_actor *a, const struct client_call *call, struct view message, struct need *out)
{
    int64_t ttl_s = 0;
    struct watch_call request;
    bool with_leader = call->ops->needs_leader;
    switch (rule_of(a, call)) {
    case RULE_CLUSTER:
        *out = (struct need){.kind = NEED_CLUSTER};
        return true;
    case RULE_LEADER: /* a node that does not lead refuses the call at once, so it need not catch up */
        *out = (struct need){.kind = a->state.leader_id == a->state.member_id ? NEED_CLUSTER : NEED_ROOT};
        return true;
    case RULE_ROOT:
        *out = (struct need){.kind = NEED_ROOT, .with_leader = with_leader};
        return true;
    case RULE_BACKUP: /* the state machine does not check a report, so this node must have the newest rights */
        *out = (struct need){.kind = NEED_BACKUP, .with_leader = with_leader};
        return true;
    case RULE_USER:
    case RULE_STATUS:
        *out = (struct need){.kind = NEED_USER, .with_leader = with_leader};
        return true;
    case RULE_ALARM:
        *out = (struct need){.kind = rpc_alarm_changes(message) ? NEED_ROOT : NEED_USER, .with_leader = with_leader};
        return out->kind == NEED_ROOT || status_needs_user(a);
    case RULE_KEY: /* each partition has its own shared leases, so their ids would reveal the bounds */
        *out = (struct need){.kind = NEED_WRITE, .with_leader = true};
        if (rpc_share_lease_decode(message, &out->key, &ttl_s) != OK) {
            out->kind = NEED_USER; /* the ops refuse the message */
        }
        return true;
    case RULE_RENEW:
        *out = (struct need){.kind = NEED_LEASE, .with_leader = true};
        if (a->auth->enabled && rpc_lease_keepalive_decode(message, &out->lease) != OK) {
            out->lease = 0; /* the ops refuse the message */
        }
        return true;
    case RULE_WATCH:
        if (rpc_watch_decode(message, &request) != OK || request.kind != WATCH_CALL_CREATE) {
            return false;
        }
        *out = (struct need){.kind = NEED_KEYS, .key = request.key, .range_end = request.range_end};
        return true;
    case RULE_STEPS:
    case RULE_OPEN:
        break;
    }
    return false;
}

static void dispatch_held(struct client_actor *a, struct client_call *call);

/* As access_check. */
static bool check_message(struct client_actor *a, struct client_call *call, struct view message, enum err *error)
{
    struct need need;
    *error = OK;
    return !need_of(a, call, message, &need) || access_check(a, call, &need, dispatch_held, error);
}

static void deliver(struct client_actor *a, struct client_call *call, struct view message, enum err error)
{
    if (error == OK) {
        if (call->access != NULL) {
            call->access->changes_cluster = rule_of(a, call) == RULE_CLUSTER || rule_of(a, call) == RULE_LEADER;
        }
        call->ops->message(a, call, message);
    } else if (call->ops->denied != NULL && access_is_refusal(error)) {
        call->ops->denied(a, call, error);
    } else {
        call_fail_with(a, call, error);
    }
}

static bool holds(const struct client_call *call)
{
    return call->access != NULL && call->access->held.size > 0;
}

static void dispatch_held(struct client_actor *a, struct client_call *call)
{
    struct call_access *access = call->access;
    uint64_t number = call_stream_number(a, call);
    while (holds(call)) {
        struct reader in = {.data = access->held.data + access->held_at, .size = access->held.size - access->held_at};
        struct view first = reader_view(&in);
        enum err error = OK;
        if (call->paused || !check_message(a, call, first, &error)) {
            return;
        }
        struct bytes message = bytes_copy(first); /* the ops may free the call */
        access->held_at = access->held.size - in.size;
        if (in.size == 0) {
            buffer_free(&access->held);
            access->held_at = 0;
        } else if (access->held_at > in.size) {
            buffer_consume(&access->held, access->held_at);
            access->held_at = 0;
        }
        call_refund(a, call, HELD_BYTES + message.size);
        deliver(a, call, bytes_view(&message), error);
        bytes_free(&message);
        if (call_of_stream_number(a, number) == NULL) {
            return;
        }
    }
    if (access->half_close_held) {
        call_half_close(a, call);
    }
}

void access_dispatch(struct client_actor *a, struct client_call *call, struct view message)
{
    enum err error = OK;
    if (!holds(call) && !call->paused && check_message(a, call, message, &error)) {
        deliver(a, call, message, error);
    } else if (call_charge(a, call, HELD_BYTES + message.size)) {
        buffer_view(&access_of(call)->held, message);
    } else {
        call_fail_with(a, call, ERR_OVERLOAD);
    }
}

void access_resume(struct client_actor *a, struct client_call *call)
{
    if (holds(call) && call->access->check.helper == NULL) {
        dispatch_held(a, call);
    }
}

bool access_holds_half_close(struct client_call *call)
{
    if (!holds(call)) {
        return false;
    }
    call->access->half_close_held = true;
    return true;
}

/* ---- changes of users and roles ------------------------------------------------------------------- */

static void check_open_call(struct client_actor *a, struct client_call *call)
{
    if (call->ops->rights_changed != NULL) {
        call->ops->rights_changed(a, call);
    } else if (rule_of(a, call) == RULE_ROOT && call->input == INPUT_DISPATCHED && !holds(call)) {
        access_require_still(a, call, &(struct need){.kind = NEED_ROOT});
    } else if (rule_of(a, call) == RULE_BACKUP && call->input == INPUT_DISPATCHED && !holds(call)) {
        access_require_still(a, call, &(struct need){.kind = NEED_BACKUP});
    }
}

void access_take_token_keys(struct client_actor *a, const struct token_keys *keys)
{
    a->token_keys = *keys;
    sessions_free(&a->sessions); /* they also remember wrong tokens, which may be right now */
    if (a->auth != NULL && a->auth->enabled) {
        calls_each_long_lived(a, check_open_call);
    }
}

void access_take_auth(struct client_actor *a, struct client_auth *m)
{
    uint64_t before = a->auth != NULL ? a->auth->revision : 0;
    struct auth_change change;
    if (m->all == NULL && auth_change_decode(bytes_view(&m->change), &change) == OK) {
        logouts_note(&a->logouts, a->auth, &change);
    }
    client_auth_take(m, &a->auth);
    if (a->auth->enabled && a->auth->restricted_revision > before) {
        calls_each_long_lived(a, check_open_call);
    }
}
