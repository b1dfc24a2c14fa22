/* SPDX-License-Identifier: Apache-2.0 */
/*
 * access_forward.c: the user of a call that one member forwards to another (forward/forward.h).
 *
 * The entry is the member that has the client's call, and the target is the member that runs it. The entry has proven
 * the user and checked the rights. The target trusts another member, as it trusts the log. But it checks the rights
 * again if its users and roles are newer. So a user who has lost a right cannot use it through an entry that lags.
 *
 * A simple token expires at a node where it is not used. The entry therefore names the token's session, and the target
 * keeps that session, too. A console can then go on at another member when the entry fails.
 */
#include "access_parts.h"

struct need access_forwarded_need(const struct method *method)
{
    bool for_any_user = method->rule == RULE_USER || method->rule == RULE_STATUS;
    ASSERT(for_any_user || method->rule == RULE_ROOT || method->rule == RULE_LEADER);
    return (struct need){.kind = for_any_user ? NEED_USER : NEED_ROOT};
}

void access_write_caller(struct client_actor *a, struct client_call *call, struct buffer *out)
{
    static const struct caller anonymous = {.kind = CREDENTIALS_NONE};
    const struct caller *caller = a->auth->enabled ? &access_of(call)->caller : &anonymous;
    const struct auth_login *session = NULL;
    uint8_t digest[SESSION_DIGEST_BYTES];
    if (caller->kind == CREDENTIALS_TOKEN && a->token_keys.kind == TOKEN_SIMPLE) {
        access_digest_of(caller->kind, bytes_view(&caller->credentials), digest);
        session = sessions_find(&a->sessions, digest);
    }
    buffer_u64(out, a->auth->revision);
    buffer_u8(out, (uint8_t)caller->kind);
    buffer_view(out, view_of_text(caller->login.user));
    buffer_u64(out, caller->login.revision);
    buffer_u64(out, session != NULL ? session->expires_s : 0);
    buffer_view(out, session != NULL ? view_of(digest, sizeof(digest)) : view_of(NULL, 0));
}

static void keep_session(struct client_actor *a, struct view digest, const struct auth_login *login)
{
    if (digest.size != SESSION_DIGEST_BYTES || a->token_keys.kind != TOKEN_SIMPLE ||
        login->expires_s > access_expiry_max_s(a)) {
        return;
    }
    const struct auth_login *known = sessions_find(&a->sessions, digest.data);
    if (known == NULL || known->expires_s < login->expires_s) {
        access_share_session(a, digest.data, login);
    }
}

enum err access_take_caller(struct client_actor *a, struct client_call *call, struct reader *in)
{
    ASSERT(call->access == NULL && call->connection == NULL);
    call->access = mem_zalloc(sizeof(*call->access));
    struct caller *caller = &call->access->caller;
    uint64_t checked_revision = reader_u64(in);
    uint8_t kind = reader_u8(in);
    struct view user = reader_view(in);
    caller->login.revision = reader_u64(in);
    caller->login.expires_s = reader_u64(in);
    struct view digest = reader_view(in);
    if (in->failed || kind > CREDENTIALS_BASIC ||
        (kind != CREDENTIALS_NONE && !auth_name_copy(user, caller->login.user))) {
        return ERR_MALFORMED;
    }
    caller->kind = (enum credentials_kind)kind;
    caller->known = caller->kind == CREDENTIALS_TOKEN || caller->kind == CREDENTIALS_BASIC;
    caller->token_id = digest.size == SESSION_DIGEST_BYTES ? access_token_id(digest.data) : 0;
    keep_session(a, digest, &caller->login);
    const struct need need = access_forwarded_need(call->method);
    return a->auth->revision > checked_revision ? access_check_again(a, call, &need) : OK;
}
