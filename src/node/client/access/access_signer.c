/* SPDX-License-Identifier: Apache-2.0 */
/*
 * access_signer.c: tells the cluster the public key with which other nodes check this node's simple tokens
 * (auth/token.h). The first log-in after a start does that. If the node knows no leader then, it proposes the key as
 * soon as it knows one.
 *
 * A cluster that holdfast 0.2 has run accepts unsigned tokens until it gets its first key. In such a cluster a node
 * proposes its key without waiting for a log-in. The first key names the time at which all unsigned tokens have
 * expired.
 */
#include "access_parts.h"

#define AGAIN_US US_PER_SECOND

bool access_signer_is_missing(const struct client_actor *a)
{
    return a->token_keys.kind == TOKEN_SIMPLE && auth_signer(a->auth, view_of(a->signer, sizeof(a->signer))) == NULL;
}

void access_propose_change(struct client_actor *a, struct client_call *call, const struct auth_change *change)
{
    struct buffer encoded = {0};
    struct auth_change formed = *change;
    formed.form_0_3 = true;
    formed.form_0_4 = change->kind == AUTH_USER_PASSWORD;
    auth_change_encode(&formed, &encoded);
    call_propose(a, call,
                 &(struct command){.op = COMMAND_AUTH,
                                   .flags = formed.form_0_4 ? COMMAND_FORM_0_4 : COMMAND_FORM_0_3,
                                   .second = view_of(encoded.data, encoded.size)});
    buffer_free(&encoded);
}

void access_signer_propose(struct client_actor *a, struct client_call *call)
{
    const struct auth_change change = {
        .kind = AUTH_SIGNER, .key = view_of(a->signer, sizeof(a->signer)), .unsigned_until_s = access_expiry_max_s(a)};
    access_propose_change(a, call, &change);
}

static void proposed(struct client_actor *a, struct client_call *call, const struct result *result)
{
    UNUSED(result);
    call_set_timer(a, call, a->now_us + AGAIN_US);
}

static void refused(struct client_actor *a, struct client_call *call, enum err error)
{
    UNUSED(error);
    proposed(a, call, NULL);
}

static void closed(struct client_actor *a, struct client_call *call)
{
    UNUSED(call);
    a->signer_under_way = false;
}

void access_signer_flush(struct client_actor *a)
{
    static const struct call_ops ops = {.reply = proposed, .refused = refused, .timer = call_finish, .closed = closed};
    if (a->auth != NULL && a->auth->enabled && (a->signer_used || (!a->auth->signed_only && a->index == 0)) &&
        !a->signer_under_way && !a->stopping && a->state.leader_id != 0 && a->wall_offset_us != 0 &&
        access_signer_is_missing(a)) {
        a->signer_under_way = true;
        access_signer_propose(a, call_create_internal(a, &ops));
    }
}
