/* SPDX-License-Identifier: Apache-2.0 */
/* whole_users.c: see whole.h. The tokens of the clients, and the requests of an operator who changes users and roles. */
#include "whole.h"

#include "api/json/base64.h"
#include "rpc.pb-c.h"
#include "text.h"

#include <string.h>

/* Clients send the hash, because a node would draw its salt from the system. */
#define PASSWORD "p"
#define HASH     "$2b$04$holdfastholdfastholdfuZLf54wohO7h3oohfCGBM1qrQVFi2bya"

/* protobuf-c wants strings that it may write to. */
struct texts {
    char user[8], root[8], key[8], end[8], hash[128];
};

static struct texts texts_of(uint32_t user, uint32_t area)
{
    struct texts t = {.root = AUTH_ROOT};
    struct buffer hash = {0};
    text_copy(t.user, sizeof(t.user), rights_names[user]);
    (void)model_key_text(area * AREA_KEYS, t.key, sizeof(t.key));
    (void)model_key_text((area + 1) * AREA_KEYS, t.end, sizeof(t.end));
    base64_write(&hash, view_of_text(HASH));
    memcpy(t.hash, hash.data, hash.size);
    buffer_free(&hash);
    return t;
}

/* ---- tokens ------------------------------------------------------------------------------------------ */

const char *whole_token(struct whole *w, struct rights_call *call)
{
    bool anonymous = w->anonymous_one_in != 0 && random_below(&w->random, w->anonymous_one_in) == 0;
    call->login_revision = anonymous ? 0 : w->logins[call->user].revision;
    call->token_is_local = w->logins[call->user].is_local;
    return call->login_revision == 0 ? "" : w->logins[call->user].token;
}

bool whole_is_refusal(struct whole *w, const struct rights_call *call, enum err error)
{
    if (error == ERR_TOKEN_INVALID && w->logins[call->user].revision == call->login_revision) {
        w->logins[call->user].revision = 0;
    }
    return error == ERR_PERMISSION_DENIED || error == ERR_USER_EMPTY ||
           (error == ERR_TOKEN_INVALID && !call->token_is_local);
}

bool whole_lacks_token(const struct whole *w, uint32_t user)
{
    return rights_now(&w->rights)->enabled && w->logins[user].revision == 0;
}

void whole_log_in(struct whole_slot *slot, uint32_t user)
{
    Etcdserverpb__AuthenticateRequest login;
    etcdserverpb__authenticate_request__init(&login);
    struct texts t = texts_of(user, 0);
    char password[] = PASSWORD;
    login.name = t.user;
    login.password = password;
    whole_call(slot, METHOD_AUTHENTICATE, &login.base);
}

void whole_logged_in(struct whole *w, uint32_t user, const struct port_call *call, struct view answer)
{
    Etcdserverpb__AuthenticateResponse *r = etcdserverpb__authenticate_response__unpack(NULL, answer.size, answer.data);
    text_copy(w->logins[user].token, sizeof(w->logins[user].token), r->token);
    w->logins[user].revision = call->login_revision;
    w->logins[user].is_local = call->token_is_local;
    etcdserverpb__authenticate_response__free_unpacked(r, NULL);
}

/* ---- changes ----------------------------------------------------------------------------------------- */

static void grant_role(struct whole_slot *slot, char *user, char *role)
{
    Etcdserverpb__AuthUserGrantRoleRequest grant;
    etcdserverpb__auth_user_grant_role_request__init(&grant);
    grant.user = user;
    grant.role = role;
    whole_call(slot, METHOD_AUTH_USER_GRANT_ROLE, &grant.base);
}

/* The next step that creates the users and roles. False: all exist. */
static bool set_up(struct whole_slot *slot, const struct rights *now)
{
    Etcdserverpb__AuthUserAddRequest add;
    etcdserverpb__auth_user_add_request__init(&add);
    Etcdserverpb__AuthRoleAddRequest role;
    etcdserverpb__auth_role_add_request__init(&role);
    for (uint32_t i = 0; i < RIGHTS_USERS; i++) {
        const struct rights_user *user = &now->users[i];
        if (user->has_role || user->has_root) {
            continue;
        }
        struct texts t = texts_of(i, 0);
        add.name = role.name = t.user;
        add.hashedpassword = t.hash;
        if (!user->exists) {
            whole_call(slot, METHOD_AUTH_USER_ADD, &add.base);
        } else if (!user->role_exists) {
            whole_call(slot, METHOD_AUTH_ROLE_ADD, &role.base);
        } else {
            grant_role(slot, t.user, t.user);
        }
        return true;
    }
    return false;
}

static void change_permission(struct whole_slot *slot, struct texts *t, uint64_t kind)
{
    Etcdserverpb__AuthRoleRevokePermissionRequest revoke;
    etcdserverpb__auth_role_revoke_permission_request__init(&revoke);
    Etcdserverpb__AuthRoleGrantPermissionRequest grant;
    etcdserverpb__auth_role_grant_permission_request__init(&grant);
    Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
    revoke.role = grant.name = t->user;
    revoke.key = permission.key = (ProtobufCBinaryData){strlen(t->key), (uint8_t *)t->key};
    revoke.range_end = permission.range_end = (ProtobufCBinaryData){strlen(t->end), (uint8_t *)t->end};
    permission.permtype = kind == 1   ? AUTHPB__PERMISSION__TYPE__READ
                          : kind == 2 ? AUTHPB__PERMISSION__TYPE__WRITE
                                      : AUTHPB__PERMISSION__TYPE__READWRITE;
    grant.perm = &permission;
    if (kind == 0) {
        whole_call(slot, METHOD_AUTH_ROLE_REVOKE_PERMISSION, &revoke.base);
    } else {
        whole_call(slot, METHOD_AUTH_ROLE_GRANT_PERMISSION, &grant.base);
    }
}

void whole_change_rights(struct whole *w, struct whole_slot *slot)
{
    Etcdserverpb__AuthEnableRequest empty;
    etcdserverpb__auth_enable_request__init(&empty);
    Etcdserverpb__AuthUserChangePasswordRequest password;
    etcdserverpb__auth_user_change_password_request__init(&password);
    Etcdserverpb__AuthUserRevokeRoleRequest revoke;
    etcdserverpb__auth_user_revoke_role_request__init(&revoke);
    const struct rights *now = rights_now(&w->rights);
    if (set_up(slot, now)) {
        return;
    }
    uint64_t of_100 = random_below(&w->random, 100);
    uint32_t user = 1 + (uint32_t)random_below(&w->random, RIGHTS_USERS - 1);
    struct texts t = texts_of(user, (uint32_t)random_below(&w->random, RIGHTS_AREAS));
    password.name = revoke.name = t.user;
    password.hashedpassword = t.hash;
    revoke.role = t.root;
    if (of_100 < (now->enabled ? w->disables_of_100 : 50)) {
        whole_call(slot, now->enabled ? METHOD_AUTH_DISABLE : METHOD_AUTH_ENABLE, &empty.base);
    } else if (of_100 < 7) {
        whole_call(slot, METHOD_AUTH_USER_CHANGE_PASSWORD, &password.base);
    } else if (of_100 < 12) {
        grant_role(slot, t.user, t.root);
    } else if (of_100 < 25) {
        whole_call(slot, METHOD_AUTH_USER_REVOKE_ROLE, &revoke.base);
    } else {
        change_permission(slot, &t, random_below(&w->random, 5));
    }
}
