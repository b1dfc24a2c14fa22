/* SPDX-License-Identifier: Apache-2.0 */
/*
 * auth_rows.c: users and roles as rows of kv.db's table `system`. The values are JSON, so that views can show them:
 *
 *   auth            {"enabled":true,"enabled_revision":4,"restricted_revision":7,"revision":9}
 *   auth/user/NAME  {"hash":"$2b$10$...","password_revision":2,"roles":["web"]}
 *   auth/role/NAME  [{"access":3,"key":"app/","range_end":"app0"}]
 *   auth/rule/NAME/DIGEST  such a list with one further permission of a large role, so that a grant writes little
 *   auth/signers    {"keys":[[215,90,...]],"unsigned_until_s":0}
 *
 * A key that is no text is a list of its bytes: [0,255].
 */
#include "auth_parts.h"

#include "base/sha256.h"
#include "text.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define USER_PREFIX   AUTH_ROW_PREFIX "/user/"
#define ROLE_PREFIX   AUTH_ROW_PREFIX "/role/"
#define RULE_PREFIX   AUTH_ROW_PREFIX "/rule/"       /* sorts after the roles, so it is loaded after them */
#define RULE_END_SIZE (1 + 2 * (size_t)SHA256_BYTES) /* "/DIGEST" */
#define SIGNERS_ROW   AUTH_ROW_PREFIX "/signers"

/* ---- writing -------------------------------------------------------------------------------------- */

/* Takes over the value. NULL removes the row. */
static void write_row(const struct auth_writer *writer, const char *prefix, const char *name, json_t *value)
{
    struct buffer row = {0};
    char *text = value != NULL ? json_dumps(value, JSON_COMPACT | JSON_SORT_KEYS) : NULL;
    ASSERT(value == NULL || text != NULL);
    buffer_append(&row, prefix, strlen(prefix));
    buffer_append(&row, name, strlen(name));
    writer->write(writer->context, view_of(row.data, row.size), view_of_text(text != NULL ? text : ""));
    buffer_free(&row);
    free(text);
    json_decref(value);
}

/* All texts are valid UTF-8, so jansson fails only without memory. */
static json_t *made(json_t *value)
{
    ASSERT(value != NULL);
    return value;
}

static void append(json_t *list, json_t *item)
{
    int failed = json_array_append_new(list, item);
    ASSERT(failed == 0);
}

static json_t *json_of_key(struct view key)
{
    if (key.size == 0) {
        return json_string("");
    }
    if (memchr(key.data, 0, key.size) == NULL && utf8_valid(key)) {
        return json_stringn((const char *)key.data, key.size);
    }
    json_t *list = json_array();
    for (size_t i = 0; i < key.size; i++) {
        append(list, json_integer(key.data[i]));
    }
    return list;
}

static json_t *json_of_user(const struct auth_user *user)
{
    json_t *roles = json_array();
    for (size_t i = 0; i < user->roles.count; i++) {
        append(roles, json_string(user->roles.items[i]));
    }
    return made(json_pack("{s:s, s:I, s:o}", "hash", user->hash, "password_revision",
                          (json_int_t)user->password_revision, "roles", roles));
}

static json_t *json_of_permission(const struct auth_permission *p)
{
    return json_pack("{s:i, s:o, s:o}", "access", (int)p->access, "key", json_of_key(bytes_view(&p->key)), "range_end",
                     json_of_key(bytes_view(&p->range_end)));
}

static json_t *json_of_role(const struct auth_role *role)
{
    json_t *list = made(json_array());
    for (size_t i = 0; i < role->count; i++) {
        if (!role->permissions[i].own_row) {
            append(list, json_of_permission(&role->permissions[i]));
        }
    }
    return list;
}

void auth_rows_write_head(const struct auth *auth, const struct auth_writer *writer)
{
    if (writer != NULL) {
        write_row(writer, AUTH_ROW_PREFIX, "",
                  made(json_pack("{s:b, s:I, s:I, s:I}", "enabled", auth->enabled, "enabled_revision",
                                 (json_int_t)auth->enabled_revision, "restricted_revision",
                                 (json_int_t)auth->restricted_revision, "revision", (json_int_t)auth->revision)));
    }
}

bool auth_rows_jump(struct auth *auth, uint64_t now_ms, const struct auth_writer *writer)
{
    enum { SKIP = 1000000 }; /* if the clock is behind */
    uint64_t revision = now_ms > MAX(auth->revision, SKIP) ? now_ms : auth->revision + SKIP;
    if (revision > INT64_MAX) {
        return false;
    }
    auth->revision = revision;
    auth->changes++;
    auth_rows_write_head(auth, writer);
    return true;
}

void auth_rows_write_signers(const struct auth *auth, const struct auth_writer *writer)
{
    if (writer != NULL) {
        json_t *keys = json_array();
        for (size_t i = 0; i < auth->signer_count; i++) {
            append(keys, json_of_key(view_of(auth->signers[i], AUTH_SIGNER_BYTES)));
        }
        write_row(writer, SIGNERS_ROW, "",
                  made(json_pack("{s:o, s:I}", "keys", keys, "unsigned_until_s", (json_int_t)auth->unsigned_until_s)));
    }
}

void auth_rows_write_user(const struct auth *auth, const char *name, const struct auth_writer *writer)
{
    if (writer != NULL) {
        const struct auth_user *user = auth_user(auth, name);
        write_row(writer, USER_PREFIX, name, user != NULL ? json_of_user(user) : NULL);
    }
}

void auth_rows_write_role(const struct auth *auth, const char *name, const struct auth_writer *writer)
{
    if (writer != NULL) {
        const struct auth_role *role = auth_role(auth, name);
        write_row(writer, ROLE_PREFIX, name, role != NULL ? json_of_role(role) : NULL);
    }
}

void auth_rows_write_permission(const char *role, const struct auth_permission *p, bool removed,
                                const struct auth_writer *writer)
{
    char name[AUTH_NAME_MAX + RULE_END_SIZE + 1];
    uint8_t digest[SHA256_BYTES];
    struct buffer keys = {0};
    struct sha256 s;
    if (writer == NULL) {
        return;
    }
    buffer_view(&keys, bytes_view(&p->key));
    buffer_view(&keys, bytes_view(&p->range_end));
    sha256_start(&s);
    sha256_add(&s, view_of(keys.data, keys.size));
    sha256_finish(&s, digest);
    buffer_free(&keys);
    size_t size = (size_t)snprintf(name, sizeof(name), "%s/", role);
    for (size_t i = 0; i < sizeof(digest); i++, size += 2) {
        (void)snprintf(name + size, sizeof(name) - size, "%02x", digest[i]);
    }
    write_row(writer, RULE_PREFIX, name, removed ? NULL : made(json_pack("[o]", json_of_permission(p))));
}

/* ---- loading -------------------------------------------------------------------------------------- */

static bool load_head(struct auth *auth, json_t *value)
{
    int enabled = 0;
    json_int_t since = 0;
    json_int_t restricted = 0;
    json_int_t revision = 0;
    if (json_unpack(value, "{s:b, s:I, s:I, s:I}", "enabled", &enabled, "enabled_revision", &since,
                    "restricted_revision", &restricted, "revision", &revision) != 0) {
        return false;
    }
    auth->enabled = enabled != 0;
    auth->enabled_revision = (uint64_t)since;
    auth->revision = (uint64_t)revision;
    auth->restricted_revision = (uint64_t)restricted;
    return since >= 0 && restricted >= since && revision >= restricted;
}

static bool load_user(struct auth *auth, struct auth_user *user, json_t *value)
{
    const char *hash = "";
    json_int_t revision = 0;
    json_t *roles = NULL;
    if (json_unpack(value, "{s:s, s:I, s:o}", "hash", &hash, "password_revision", &revision, "roles", &roles) != 0 ||
        strlen(hash) > AUTH_HASH_SIZE) {
        return false;
    }
    text_copy(user->hash, sizeof(user->hash), hash);
    user->password_revision = (uint64_t)revision;
    for (size_t i = 0; i < json_array_size(roles); i++) {
        const char *role = json_string_value(json_array_get(roles, i));
        if (role == NULL || auth_has_role(user, role)) {
            return false;
        }
        auth_user_grant(auth, user, role);
    }
    return json_is_array(roles);
}

static bool load_key(const json_t *value, struct buffer *out)
{
    out->size = 0;
    if (json_is_string(value)) {
        buffer_append(out, json_string_value(value), json_string_length(value));
        return true;
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        buffer_u8(out, (uint8_t)json_integer_value(json_array_get(value, i)));
    }
    return json_is_array(value);
}

static bool load_permissions(struct auth *auth, struct auth_role *role, bool own_row, const json_t *value)
{
    struct buffer key = {0};
    struct buffer end = {0};
    bool good = role != NULL && json_is_array(value);
    for (size_t i = 0; good && i < json_array_size(value); i++) {
        const json_t *p = json_array_get(value, i);
        json_int_t access = json_integer_value(json_object_get(p, "access"));
        good = access >= AUTH_READ && access <= AUTH_READ_WRITE && load_key(json_object_get(p, "key"), &key) &&
               load_key(json_object_get(p, "range_end"), &end);
        if (good) {
            auth_role_grant(auth, role, (enum auth_access)access, view_of(key.data, key.size),
                            view_of(end.data, end.size))
                ->own_row = own_row;
        }
    }
    buffer_free(&key);
    buffer_free(&end);
    return good;
}

static bool load_signers(struct auth *auth, json_t *value)
{
    struct buffer key = {0};
    json_t *keys = NULL;
    json_int_t until_s = 0;
    bool good = json_unpack(value, "{s:o, s:I}", "keys", &keys, "unsigned_until_s", &until_s) == 0;
    for (size_t i = 0; good && i < json_array_size(keys); i++) {
        good = load_key(json_array_get(keys, i), &key) && key.size == AUTH_SIGNER_BYTES;
        if (good) {
            auth_signer_add(auth, key.data);
        }
    }
    auth->signed_only = true;
    auth->unsigned_until_s = (uint64_t)until_s;
    buffer_free(&key);
    return good;
}

static bool name_after(const char *prefix, struct view row, char out[AUTH_NAME_MAX + 1])
{
    size_t size = strlen(prefix);
    return row.size > size && memcmp(row.data, prefix, size) == 0 &&
           auth_name_copy(view_of(row.data + size, row.size - size), out);
}

enum err auth_rows_load(struct auth *auth, struct view name, struct view value)
{
    char own[AUTH_NAME_MAX + 1];
    bool good = false;
    json_t *json = json_loadb((const char *)value.data, value.size, 0, NULL);
    if (json == NULL) {
        return ERR_CORRUPT;
    }
    if (name_after(USER_PREFIX, name, own)) {
        good = load_user(auth, auth_user_add(auth, own), json);
    } else if (name_after(ROLE_PREFIX, name, own)) {
        good = load_permissions(auth, auth_role_add(auth, own), false, json);
    } else if (name.size > RULE_END_SIZE &&
               name_after(RULE_PREFIX, view_of(name.data, name.size - RULE_END_SIZE), own)) {
        good = load_permissions(auth, auth_role(auth, own), true, json);
    } else if (view_equal(name, view_of_text(SIGNERS_ROW))) {
        good = load_signers(auth, json);
    } else if (view_equal(name, view_of_text(AUTH_ROW_PREFIX))) {
        good = load_head(auth, json);
    }
    json_decref(json);
    return good ? OK : ERR_CORRUPT;
}
