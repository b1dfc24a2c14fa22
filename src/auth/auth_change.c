/* SPDX-License-Identifier: Apache-2.0 */
/* auth_change.c: the changes of users and roles: their encoding in the log, etcd's refusals, and their effect. */
#include "auth_parts.h"

#include "text.h"

#include <endian.h>
#include <string.h>

#define ROLE_ROW_BYTES ((size_t)2048) /* from this size of a role on, each new permission gets a row of its own */
#define KIND_FORM_0_3  128U
#define KIND_FORM_0_4  64U

void auth_change_encode(const struct auth_change *change, struct buffer *out)
{
    buffer_u8(
        out, (uint8_t)(change->kind | (change->form_0_3 ? KIND_FORM_0_3 : 0) | (change->form_0_4 ? KIND_FORM_0_4 : 0)));
    buffer_u8(out, (uint8_t)change->access);
    buffer_view(out, view_of_text(change->user));
    buffer_view(out, view_of_text(change->role));
    buffer_view(out, view_of_text(change->hash));
    buffer_view(out, change->key);
    buffer_view(out, change->range_end);
    if (change->kind == AUTH_SIGNER) {
        buffer_u64(out, change->unsigned_until_s);
    }
    buffer_u64(out, change->checked_revision);
}

void auth_change_stamp(struct bytes *encoded, uint64_t checked_revision)
{
    uint64_t stored = htole64(checked_revision);
    ASSERT(encoded->size > sizeof(stored));
    memcpy(encoded->data + encoded->size - sizeof(stored), &stored, sizeof(stored));
}

enum err auth_change_decode(struct view in, struct auth_change *out)
{
    struct reader r = {.data = in.data, .size = in.size};
    struct auth_change c = {0};
    char hash[AUTH_NAME_MAX + 1];
    unsigned kind = reader_u8(&r);
    c.form_0_3 = (kind & KIND_FORM_0_3) != 0;
    c.form_0_4 = (kind & KIND_FORM_0_4) != 0;
    kind &= ~(KIND_FORM_0_3 | KIND_FORM_0_4);
    uint8_t access = reader_u8(&r);
    bool texts = auth_name_copy(reader_view(&r), c.user) && auth_name_copy(reader_view(&r), c.role) &&
                 auth_name_copy(reader_view(&r), hash) && strlen(hash) <= AUTH_HASH_SIZE;
    c.key = reader_view(&r);
    c.range_end = reader_view(&r);
    c.unsigned_until_s = kind == AUTH_SIGNER ? reader_u64(&r) : 0;
    c.checked_revision = reader_u64(&r);
    bool known = kind == AUTH_SIGNER ? c.form_0_3 && c.key.size == AUTH_SIGNER_BYTES && c.unsigned_until_s <= INT64_MAX
                                     : kind >= AUTH_ENABLE && kind <= AUTH_ROLE_REVOKE;
    if (!texts || (c.form_0_4 && kind != AUTH_USER_PASSWORD) || r.failed || r.size > 0 || !known ||
        access > AUTH_READ_WRITE) {
        return ERR_MALFORMED;
    }
    c.kind = (enum auth_change_kind)kind;
    c.access = (enum auth_access)access;
    text_copy(c.hash, sizeof(c.hash), hash);
    *out = c;
    return OK;
}

static bool is_root(const char *name)
{
    return strcmp(name, AUTH_ROOT) == 0;
}

static enum err enable(struct auth *auth, const struct auth_change *c, const struct auth_writer *writer)
{
    const struct auth_user *root = auth_user(auth, AUTH_ROOT);
    if (root == NULL) {
        return ERR_NO_ROOT_USER;
    }
    if (!auth_has_role(root, AUTH_ROOT)) {
        return ERR_NO_ROOT_ROLE;
    }
    auth->enabled = true;
    auth->enabled_revision = auth->revision + 1;
    if (c->form_0_3) { /* enabling ends all earlier log-ins, so no unsigned token is needed any more */
        auth->signed_only = true;
        auth->unsigned_until_s = 0;
        auth_rows_write_signers(auth, writer);
    }
    return OK;
}

static void add_signer(struct auth *auth, const struct auth_change *c, const struct auth_writer *writer)
{
    if (!auth->signed_only) {
        auth->signed_only = true;
        auth->unsigned_until_s = c->unsigned_until_s;
    }
    auth_signer_add(auth, c->key.data);
    auth_rows_write_signers(auth, writer);
}

/* ---- users ---------------------------------------------------------------------------------------- */

static void set_password(const struct auth *auth, struct auth_user *user, const char *hash)
{
    text_copy(user->hash, sizeof(user->hash), hash);
    user->password_revision = auth->revision + 1;
}

static enum err add_user(struct auth *auth, const struct auth_change *c)
{
    if (c->user[0] == '\0') {
        return ERR_USER_EMPTY;
    }
    if (auth_user(auth, c->user) != NULL) {
        return ERR_USER_EXISTS;
    }
    set_password(auth, auth_user_add(auth, c->user), c->hash);
    return OK;
}

static enum err change_user(struct auth *auth, const struct auth_change *c)
{
    struct auth_user *user = auth_user(auth, c->user);
    if (user == NULL) {
        return ERR_USER_NOT_FOUND;
    }
    if (c->kind == AUTH_USER_DELETE) {
        auth_user_remove(auth, c->user);
    } else if (c->kind == AUTH_USER_PASSWORD) {
        /* Up to holdfast 0.3, as in etcd, a user without a password never gets one. */
        set_password(auth, user, c->form_0_4 || user->hash[0] != '\0' ? c->hash : "");
    } else if (c->kind == AUTH_USER_GRANT) {
        if (!is_root(c->role) && auth_role(auth, c->role) == NULL) {
            return ERR_ROLE_NOT_FOUND;
        }
        auth_user_grant(auth, user, c->role);
    } else {
        if (!auth_has_role(user, c->role)) {
            return ERR_ROLE_NOT_GRANTED;
        }
        auth_user_revoke(auth, user, c->role);
    }
    return OK;
}

/* ---- roles ---------------------------------------------------------------------------------------- */

static enum err add_role(struct auth *auth, const struct auth_change *c, const struct auth_writer *writer)
{
    if (c->role[0] == '\0') {
        return ERR_ROLE_EMPTY;
    }
    if (auth_role(auth, c->role) != NULL) {
        return ERR_ROLE_EXISTS;
    }
    (void)auth_role_add(auth, c->role);
    auth_rows_write_role(auth, c->role, writer);
    return OK;
}

static void delete_role(struct auth *auth, const char *name, const struct auth_writer *writer)
{
    const struct auth_role *role = auth_role(auth, name);
    for (size_t i = 0; i < role->count; i++) {
        if (role->permissions[i].own_row) {
            auth_rows_write_permission(name, &role->permissions[i], true, writer);
        }
    }
    auth_role_remove(auth, name);
    auth_rows_write_role(auth, name, writer);
    for (size_t i = 0; i < auth->users.count; i++) {
        struct auth_user *user = auth->users.items[i];
        if (auth_has_role(user, name)) {
            auth_user_revoke(auth, user, name);
            auth_rows_write_user(auth, user->name, writer);
        }
    }
}

static enum err change_role(struct auth *auth, const struct auth_change *c, const struct auth_writer *writer)
{
    struct auth_role *role = auth_role(auth, c->role);
    if (role == NULL) {
        return ERR_ROLE_NOT_FOUND;
    }
    if (c->kind == AUTH_ROLE_DELETE) {
        delete_role(auth, c->role, writer);
        return OK;
    }
    struct auth_permission *p = auth_role_find(role, c->key, c->range_end);
    bool revokes = c->kind == AUTH_ROLE_REVOKE;
    if (revokes && p == NULL) {
        return ERR_PERMISSION_NOT_GRANTED;
    }
    bool own_row = p != NULL ? p->own_row : c->form_0_3 && role->bytes >= ROLE_ROW_BYTES;
    if (!revokes) {
        p = auth_role_grant(auth, role, c->access, c->key, c->range_end);
        p->own_row = own_row;
    }
    if (own_row) {
        auth_rows_write_permission(c->role, p, revokes, writer);
    }
    if (revokes) {
        auth_role_revoke(auth, role, p);
    }
    if (!own_row) {
        auth_rows_write_role(auth, c->role, writer);
    }
    return OK;
}

/* ---- all changes ---------------------------------------------------------------------------------- */

static bool locks_root_out(const struct auth_change *c)
{
    return (c->kind == AUTH_USER_DELETE && is_root(c->user)) || (c->kind == AUTH_ROLE_DELETE && is_root(c->role)) ||
           (c->kind == AUTH_USER_REVOKE && is_root(c->user) && is_root(c->role));
}

static bool grants_nothing(const struct auth_change *c)
{
    bool has_keys = c->range_end.size == 0 ? c->key.size > 0
                                           : auth_is_open_end(c->range_end) || view_compare(c->key, c->range_end) < 0;
    return c->kind == AUTH_ROLE_GRANT && (c->access == 0 || !has_keys);
}

static bool is_done_already(const struct auth *auth, const struct auth_change *c)
{
    if (c->kind == AUTH_USER_GRANT) {
        const struct auth_user *user = auth_user(auth, c->user);
        return user != NULL && auth_has_role(user, c->role);
    }
    if (c->kind == AUTH_SIGNER) {
        return auth_signer(auth, c->key) != NULL;
    }
    return c->kind == (auth->enabled ? AUTH_ENABLE : AUTH_DISABLE);
}

static enum err carry_out(struct auth *auth, const struct auth_change *c, const struct auth_writer *writer)
{
    enum err error = OK;
    switch (c->kind) {
    case AUTH_ENABLE:
        return enable(auth, c, writer);
    case AUTH_SIGNER:
        add_signer(auth, c, writer);
        break;
    case AUTH_DISABLE:
        auth->enabled = false;
        break;
    case AUTH_USER_ADD:
    case AUTH_USER_DELETE:
    case AUTH_USER_PASSWORD:
    case AUTH_USER_GRANT:
    case AUTH_USER_REVOKE:
        error = c->kind == AUTH_USER_ADD ? add_user(auth, c) : change_user(auth, c);
        if (error == OK) {
            auth_rows_write_user(auth, c->user, writer);
        }
        break;
    case AUTH_ROLE_ADD:
    case AUTH_ROLE_DELETE:
    case AUTH_ROLE_GRANT:
    case AUTH_ROLE_REVOKE:
        error = c->kind == AUTH_ROLE_ADD ? add_role(auth, c, writer) : change_role(auth, c, writer);
        break;
    }
    return error;
}

static bool may_take_a_right(const struct auth *auth, const struct auth_change *c)
{
    if (c->kind == AUTH_ROLE_GRANT) { /* it may replace a wider permission */
        const struct auth_role *role = auth_role(auth, c->role);
        const struct auth_permission *p = role != NULL ? auth_role_find(role, c->key, c->range_end) : NULL;
        return p != NULL && (p->access & ~(unsigned)c->access) != 0;
    }
    return c->kind != AUTH_USER_ADD && c->kind != AUTH_ROLE_ADD && c->kind != AUTH_USER_GRANT;
}

bool auth_change_fits(const struct auth *auth, const struct auth_change *change)
{
    const struct auth_role *role = change->kind == AUTH_ROLE_GRANT ? auth_role(auth, change->role) : NULL;
    size_t bytes = NAMED_BYTES + change->key.size + change->range_end.size;
    if (change->kind == AUTH_SIGNER || may_take_a_right(auth, change)) {
        return true;
    }
    return (role == NULL || role->bytes + bytes <= AUTH_ROLE_BYTES_MAX) && auth->bytes + bytes <= AUTH_BYTES_MAX;
}

enum err auth_change_apply(struct auth *auth, const struct auth_change *change, const struct auth_writer *writer)
{
    if ((auth->enabled && locks_root_out(change)) || grants_nothing(change)) {
        return ERR_AUTH_MANAGEMENT;
    }
    if (is_done_already(auth, change)) {
        return OK;
    }
    bool restricts = may_take_a_right(auth, change);
    enum err error = carry_out(auth, change, writer);
    auth->changes += error == OK ? 1 : 0;
    if (error == OK && change->kind != AUTH_SIGNER) {
        auth->revision++;
        if (restricts) {
            auth->restricted_revision = auth->revision;
        }
        auth_rows_write_head(auth, writer);
    }
    return error;
}
