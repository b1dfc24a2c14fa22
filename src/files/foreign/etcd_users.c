/* SPDX-License-Identifier: Apache-2.0 */
/* etcd_users.c: see etcd_users.h. It applies the changes that a client would send, so the same rules and limits
 * hold. */
#include "etcd_users.h"

#include "api/rpc/proto.h"
#include "auth/password.h"
#include "config.h"
#include "etcd_fields.h"
#include "fields.h"

static void write_row(void *context, struct view name, struct view value)
{
    struct etcd_users *u = context;
    if (u->sink_error == OK) {
        u->sink_error = u->sink->row(u->sink, name, value);
    }
}

/*
 * Applies a change so that it gets etcd's last revision of the users. So a JSON Web Token that etcd has outdated does
 * not become valid again. writes: the changed row goes to the sink.
 */
static enum err apply(struct etcd_users *u, struct auth_change *c, bool writes)
{
    const struct auth_writer writer = {write_row, u};
    c->form_0_3 = true;
    u->auth->revision = u->revision - 1;
    enum err error =
        auth_change_fits(u->auth, c) ? auth_change_apply(u->auth, c, writes ? &writer : NULL) : ERR_AUTH_FULL;
    if (error == ERR_AUTH_MANAGEMENT && c->kind == AUTH_ROLE_GRANT) { /* older versions of etcd accept such a range */
        struct problem warning;
        problem_set(&warning, "a permission of the role %s is left out, because its range from %s has no keys",
                    fields_show(view_of_text(c->role)).text, fields_show(c->key).text);
        u->sink->warn(u->sink, warning.text);
    } else if (error != OK) {
        bool user = c->user[0] != '\0';
        problem_set(u->problem, "holdfast cannot hold the %s %s: %s", user ? "user" : "role",
                    fields_show(view_of_text(user ? c->user : c->role)).text, err_text(error));
        return ERR_INVALID;
    }
    return u->sink_error;
}

static enum err copy_name(struct etcd_users *u, const char *kind, struct view name, char out[AUTH_NAME_MAX + 1])
{
    if (auth_name_copy(name, out)) {
        return OK;
    }
    problem_set(
        u->problem,
        "holdfast cannot hold the %s %s: a name is UTF-8 of at most %d bytes, without a zero byte; replace it in etcd",
        kind, fields_show(name).text, AUTH_NAME_MAX);
    return ERR_INVALID;
}

enum err etcd_users_add_role(struct etcd_users *u, struct view name, struct view message)
{
    struct auth_change c = {.kind = AUTH_ROLE_ADD};
    struct proto_reader r = proto_reader_of(message);
    enum err error = copy_name(u, "role", name, c.role);
    if (error != OK) {
        return error;
    }
    error = apply(u, &c, true);
    if (strcmp(c.role, AUTH_BACKUP) == 0) {
        u->sink->warn(u->sink, "in holdfast the role " AUTH_BACKUP " may read all keys and make backups");
    }
    c.kind = AUTH_ROLE_GRANT;
    while (error == OK && proto_next(&r)) {
        struct fields f;
        if (r.field != ETCD_ROLE_PERMISSION) {
            continue;
        }
        if (!fields_read(proto_bytes(&r), "nbb", &f)) {
            return ERR_MALFORMED;
        }
        int64_t type = f.numbers[ETCD_PERMISSION_TYPE]; /* one less than the same enum auth_access */
        if (type < 0 || type >= AUTH_READ_WRITE) {
            return ERR_MALFORMED;
        }
        c.key = f.bytes[ETCD_PERMISSION_KEY];
        c.range_end = f.bytes[ETCD_PERMISSION_RANGE_END];
        /* etcd may list the same keys twice, and then both permissions count. */
        const struct auth_permission *earlier = auth_role_find(auth_role(u->auth, c.role), c.key, c.range_end);
        c.access = (enum auth_access)((unsigned)(type + 1) | (earlier != NULL ? earlier->access : 0));
        error = apply(u, &c, true);
    }
    return r.failed ? ERR_MALFORMED : error;
}

static enum err copy_hash(struct etcd_users *u, struct view hash, struct auth_change *c)
{
    if (hash.size == AUTH_HASH_SIZE) {
        memcpy(c->hash, hash.data, hash.size);
    }
    if (hash.size == 0 || password_is_hash(c->hash)) {
        return OK;
    }
    problem_set(u->problem,
                "holdfast cannot hold the password of the user %s: expected bcrypt with a cost of at most %d; "
                "set it again in etcd, with such a --bcrypt-cost",
                fields_show(view_of_text(c->user)).text, CONFIG_BCRYPT_COST_MAX);
    return ERR_INVALID;
}

enum err etcd_users_add_user(struct etcd_users *u, struct view name, struct view message)
{
    struct auth_change c = {.kind = AUTH_USER_ADD};
    struct proto_reader r = proto_reader_of(message);
    struct fields f, options;
    if (!fields_read(message, "bbbb", &f) || !fields_read(f.bytes[ETCD_USER_OPTIONS], "n", &options)) {
        return ERR_MALFORMED;
    }
    enum err error = copy_name(u, "user", name, c.user);
    if (error != OK) {
        return error;
    }
    if (options.numbers[ETCD_OPTIONS_NO_PASSWORD] == 0) {
        error = copy_hash(u, f.bytes[ETCD_USER_HASH], &c);
        if (error != OK) {
            return error;
        }
    }
    error = apply(u, &c, false);
    if (error != OK) {
        return error;
    }
    c.kind = AUTH_USER_GRANT;
    while (proto_next(&r)) {
        if (r.field != ETCD_USER_ROLE) {
            continue;
        }
        error = copy_name(u, "role", r.bytes, c.role);
        if (error != OK) {
            return error;
        }
        error = apply(u, &c, false);
        if (error != OK) {
            return error;
        }
    }
    c.kind = AUTH_USER_PASSWORD; /* changes nothing, but writes the user's row: once, and not for each role */
    return apply(u, &c, true);
}

enum err etcd_users_finish(struct etcd_users *u)
{
    struct auth_change c = {.kind = u->enabled ? AUTH_ENABLE : AUTH_DISABLE, .user = AUTH_ROOT};
    if (!u->enabled && u->revision <= AUTH_FIRST_REVISION) {
        return OK;
    }
    /* Start from the opposite state, so that the change takes effect and writes the revision even without users. */
    u->auth->enabled = !u->enabled;
    return apply(u, &c, true);
}
