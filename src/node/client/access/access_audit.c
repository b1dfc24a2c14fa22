/* SPDX-License-Identifier: Apache-2.0 */
/*
 * access_audit.c: makes the lines of the audit log, each one a JSON object, and sends them to the audit actor. A line
 * never has a value, a password, a hash or a token. docs/users.md lists the fields.
 */
#include "access_parts.h"

#include "api/json/base64.h"
#include "api/json/json_text.h"
#include "node/service/audit_actor.h"
#include "text.h"

#include <stdio.h>
#include <time.h>

#define AUDIT_KEY_MAX 1024 /* bytes of a key in a line */

static void add_text(struct buffer *line, const char *name, struct view text)
{
    json_write_raw(line, line->size == 0 ? "{\"" : ",\"");
    json_write_raw(line, name);
    json_write_raw(line, "\":");
    json_write_string(line, text);
}

static void add_key(struct buffer *line, struct view key)
{
    if (key.size > AUDIT_KEY_MAX) {
        json_write_raw(line, ",\"key_cut\":true");
        key.size = AUDIT_KEY_MAX;
    }
    if (!utf8_valid(key)) {
        json_write_raw(line, ",\"key_base64\":\"");
        base64_write(line, key);
        json_write_raw(line, "\"");
    } else if (key.size > 0) {
        add_text(line, "key", key);
    }
}

static struct buffer line_begin(const struct client_actor *a, const struct caller *caller, const char *user)
{
    struct buffer line = {0};
    struct tm parts;
    char text[48];
    uint64_t wall_us = a->now_us + a->wall_offset_us;
    time_t seconds = (time_t)(wall_us / US_PER_SECOND);
    size_t size = strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &parts));
    (void)snprintf(text + size, sizeof(text) - size, ".%03uZ", (unsigned)(wall_us % US_PER_SECOND / 1000));
    add_text(&line, "time", view_of_text(text));
    add_text(&line, "user", view_of_text(user));
    add_text(&line, "address", view_of_text(caller->address));
    add_text(&line, "method", view_of_text(caller->method));
    return line;
}

static void line_send(struct client_actor *a, struct buffer *line, const char *result)
{
    add_text(line, "result", view_of_text(result));
    json_write_raw(line, "}\n");
    audit_write(a->links->audit, view_of(line->data, line->size));
    buffer_free(line);
}

/* The node's own calls, such as batches of keepalives, have no caller and get no line. Neither do calls that began
 * before a reload switched the audit log on. */
static bool is_audited(const struct client_actor *a, const struct client_call *call)
{
    return a->config.auth.audit_log[0] != '\0' && call->access != NULL && call->access->caller.method[0] != '\0';
}

void access_audit_as(const struct client_actor *a, struct client_call *call, const struct method *method)
{
    if (is_audited(a, call)) {
        text_copy(call->access->caller.method, sizeof(call->access->caller.method), method_name(method));
    }
}

void access_audit(struct client_actor *a, struct client_call *call, struct view key, const char *result)
{
    if (is_audited(a, call)) {
        struct buffer line = line_begin(a, &call->access->caller, call->access->caller.login.user);
        add_key(&line, key);
        line_send(a, &line, result);
    }
}

void access_audit_login(struct client_actor *a, struct client_call *call, const char *name, enum err error)
{
    if (is_audited(a, call)) {
        /* An unknown name may be a password that was typed in the wrong place. */
        struct buffer line = line_begin(a, &call->access->caller, auth_user(a->auth, name) != NULL ? name : "");
        line_send(a, &line, err_text(error));
    }
}

static bool grants_shared_lease(const struct command *command)
{
    return command->op == COMMAND_LEASE_GRANT && (command->flags & COMMAND_FORM_0_4) != 0;
}

static void add_subjects(struct buffer *line, const struct command *command)
{
    struct auth_change change;
    char lease[24];
    add_key(line, command->key);
    if ((command->op == COMMAND_LEASE_GRANT && !grants_shared_lease(command)) || command->op == COMMAND_LEASE_REVOKE) {
        (void)snprintf(lease, sizeof(lease), "%016" PRIx64, (uint64_t)command->lease_id);
        add_text(line, "lease", view_of_text(lease));
    } else if (command->op == COMMAND_AUTH && auth_change_decode(command->second, &change) == OK) {
        if (change.user[0] != '\0') {
            add_text(line, "target_user", view_of_text(change.user));
        }
        if (change.role[0] != '\0') {
            add_text(line, "target_role", view_of_text(change.role));
        }
        if (change.kind != AUTH_USER_PASSWORD) { /* in a log-out, the key identifies the token */
            add_key(line, change.key);
        }
    }
}

void access_audit_write(struct client_actor *a, struct client_call *call, enum err error)
{
    /* The only write of a log-in is the node's public key (access_signer.c), which is not the user's change. */
    bool logs_in = call->method != NULL && call->method->kind == METHOD_AUTHENTICATE;
    bool reports = call->method != NULL && call->method->kind == METHOD_REPORT_BACKUP && !access_is_refusal(error);
    if (is_audited(a, call) && !call->access->changes_cluster && !logs_in && !reports) {
        struct command command = access_command(call);
        if (error == ERR_REPEATED || (grants_shared_lease(&command) && !access_is_refusal(error))) {
            return; /* the write itself follows, and gets the line (rpc/key_write.h) */
        }
        if (call->trusted && receipt_is_wanted(&command.receipt)) {
            return; /* it only leaves the receipt of a rejected write, which has had its line */
        }
        struct buffer line = line_begin(a, &call->access->caller, call->access->caller.login.user);
        add_subjects(&line, &command);
        error = error == ERR_ANSWER_DROPPED ? OK : error; /* the write has happened */
        line_send(a, &line, error == ERR_TIMEOUT ? AUDIT_UNKNOWN : err_text(error));
    }
}

void access_ended(struct client_actor *a, struct client_call *call, const char *result)
{
    if (call->access != NULL && call->access->changes_cluster) {
        access_audit(a, call, view_of(NULL, 0), result);
    }
}
