/* SPDX-License-Identifier: Apache-2.0 */
/* auth_state.c: users and roles in memory, found by name. auth_change.c has the rules for changing them. */
#include "auth_parts.h"

#include "text.h"

#include <string.h>

_Static_assert(offsetof(struct auth_user, name) == 0 && offsetof(struct auth_role, name) == 0,
               "struct auth_list needs it");

/* ---- lists ---------------------------------------------------------------------------------------- */

/* The place of the first item whose name is not less. */
static size_t list_place(const struct auth_list *list, const char *name)
{
    size_t low = 0;
    size_t high = list->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(list->items[middle], name) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void *list_find(const struct auth_list *list, const char *name)
{
    size_t at = list_place(list, name);
    return at < list->count && strcmp(list->items[at], name) == 0 ? list->items[at] : NULL;
}

/* Adds a zeroed item of `size` bytes that begins with the name. */
static void *list_add(struct auth_list *list, const char *name, size_t size)
{
    size_t at = list_place(list, name);
    char *item = mem_zalloc(size);
    text_copy(item, strlen(name) + 1, name);
    ARRAY_RESERVE(list->items, list->capacity, list->count + 1);
    memmove(&list->items[at + 1], &list->items[at], (list->count - at) * sizeof(list->items[0]));
    list->items[at] = item;
    list->count++;
    return item;
}

static void *list_take(struct auth_list *list, const char *name)
{
    size_t at = list_place(list, name);
    ASSERT(at < list->count);
    void *item = list->items[at];
    list->count--;
    memmove(&list->items[at], &list->items[at + 1], (list->count - at) * sizeof(list->items[0]));
    return item;
}

static void list_free(struct auth_list *list, void (*free_item)(void *item))
{
    for (size_t i = 0; i < list->count; i++) {
        free_item(list->items[i]);
    }
    mem_free(list->items);
}

bool auth_name_copy(struct view name, char out[AUTH_NAME_MAX + 1])
{
    if (name.size > 0) {
        if (name.size > AUTH_NAME_MAX || memchr(name.data, 0, name.size) != NULL || !utf8_valid(name)) {
            return false;
        }
        memcpy(out, name.data, name.size);
    }
    out[name.size] = '\0';
    return true;
}

/* ---- users ---------------------------------------------------------------------------------------- */

static void user_free(void *item)
{
    struct auth_user *user = item;
    list_free(&user->roles, mem_free);
    mem_free(user);
}

struct auth_user *auth_user(const struct auth *auth, const char *name)
{
    return list_find(&auth->users, name);
}

struct auth_user *auth_user_add(struct auth *auth, const char *name)
{
    auth->bytes += NAMED_BYTES;
    return list_add(&auth->users, name, sizeof(struct auth_user));
}

void auth_user_remove(struct auth *auth, const char *name)
{
    struct auth_user *user = list_take(&auth->users, name);
    auth->bytes -= NAMED_BYTES + user->roles.count * ITEM_BYTES;
    user_free(user);
}

bool auth_has_role(const struct auth_user *user, const char *role)
{
    return list_find(&user->roles, role) != NULL;
}

void auth_user_grant(struct auth *auth, struct auth_user *user, const char *role)
{
    auth->bytes += ITEM_BYTES;
    (void)list_add(&user->roles, role, strlen(role) + 1);
}

void auth_user_revoke(struct auth *auth, struct auth_user *user, const char *role)
{
    auth->bytes -= ITEM_BYTES;
    mem_free(list_take(&user->roles, role));
}

/* ---- roles ---------------------------------------------------------------------------------------- */

static void permission_free(struct auth_permission *p)
{
    bytes_free(&p->key);
    bytes_free(&p->range_end);
}

static void role_free(void *item)
{
    struct auth_role *role = item;
    for (size_t i = 0; i < role->count; i++) {
        permission_free(&role->permissions[i]);
    }
    mem_free(role->permissions);
    mem_free(role);
}

struct auth_role *auth_role(const struct auth *auth, const char *name)
{
    return list_find(&auth->roles, name);
}

struct auth_role *auth_role_add(struct auth *auth, const char *name)
{
    struct auth_role *role = list_add(&auth->roles, name, sizeof(struct auth_role));
    role->bytes = NAMED_BYTES;
    auth->bytes += NAMED_BYTES;
    return role;
}

void auth_role_remove(struct auth *auth, const char *name)
{
    struct auth_role *role = list_take(&auth->roles, name);
    auth->bytes -= role->bytes;
    role_free(role);
}

/* True: *at is the permission for these keys. False: it belongs there. */
static bool permission_find(const struct auth_role *role, struct view key, struct view range_end, size_t *at)
{
    size_t high = role->count;
    for (*at = 0; *at < high;) {
        size_t middle = *at + (high - *at) / 2;
        const struct auth_permission *p = &role->permissions[middle];
        int order = view_compare(bytes_view(&p->key), key);
        if (order == 0) {
            order = view_compare(bytes_view(&p->range_end), range_end);
        }
        if (order == 0) {
            *at = middle;
            return true;
        }
        if (order < 0) {
            *at = middle + 1;
        } else {
            high = middle;
        }
    }
    return false;
}

struct auth_permission *auth_role_find(const struct auth_role *role, struct view key, struct view range_end)
{
    size_t at = 0;
    return permission_find(role, key, range_end, &at) ? &role->permissions[at] : NULL;
}

struct auth_permission *auth_role_grant(struct auth *auth, struct auth_role *role, enum auth_access access,
                                        struct view key, struct view range_end)
{
    size_t at = 0;
    if (!permission_find(role, key, range_end, &at)) {
        size_t bytes = ITEM_BYTES + key.size + range_end.size;
        ARRAY_RESERVE(role->permissions, role->capacity, role->count + 1);
        memmove(&role->permissions[at + 1], &role->permissions[at], (role->count - at) * sizeof(role->permissions[0]));
        role->permissions[at] = (struct auth_permission){.key = bytes_copy(key), .range_end = bytes_copy(range_end)};
        role->count++;
        role->bytes += bytes;
        auth->bytes += bytes;
    }
    role->permissions[at].access = access;
    return &role->permissions[at];
}

void auth_role_revoke(struct auth *auth, struct auth_role *role, struct auth_permission *permission)
{
    size_t bytes = ITEM_BYTES + permission->key.size + permission->range_end.size;
    role->bytes -= bytes;
    auth->bytes -= bytes;
    role->count--;
    permission_free(permission);
    memmove(permission, permission + 1, (size_t)(role->permissions + role->count - permission) * sizeof(*permission));
}

/* ---- signers -------------------------------------------------------------------------------------- */

const uint8_t *auth_signer(const struct auth *auth, struct view start)
{
    ASSERT(start.size <= AUTH_SIGNER_BYTES);
    for (size_t i = auth->signer_count; i > 0; i--) {
        if (memcmp(auth->signers[i - 1], start.data, start.size) == 0) {
            return auth->signers[i - 1];
        }
    }
    return NULL;
}

void auth_signer_add(struct auth *auth, const uint8_t key[AUTH_SIGNER_BYTES])
{
    if (auth->signer_count == AUTH_SIGNERS_MAX) {
        memmove(auth->signers, auth->signers + 1, --auth->signer_count * AUTH_SIGNER_BYTES);
    }
    memcpy(auth->signers[auth->signer_count++], key, AUTH_SIGNER_BYTES);
}

/* ---- the whole ------------------------------------------------------------------------------------ */

struct auth *auth_create(void)
{
    struct auth *auth = mem_zalloc(sizeof(*auth));
    auth->revision = AUTH_FIRST_REVISION;
    return auth;
}

struct auth *auth_copy(const struct auth *auth)
{
    struct auth *copy = mem_dup(auth, sizeof(*auth));
    copy->users = copy->roles = (struct auth_list){0};
    copy->bytes = 0;
    for (size_t i = 0; i < auth->users.count; i++) {
        const struct auth_user *from = auth->users.items[i];
        struct auth_user *to = auth_user_add(copy, from->name);
        *to = *from;
        to->roles = (struct auth_list){0};
        for (size_t k = 0; k < from->roles.count; k++) {
            auth_user_grant(copy, to, from->roles.items[k]);
        }
    }
    for (size_t i = 0; i < auth->roles.count; i++) {
        const struct auth_role *from = auth->roles.items[i];
        struct auth_role *to = auth_role_add(copy, from->name);
        for (size_t k = 0; k < from->count; k++) {
            const struct auth_permission *p = &from->permissions[k];
            auth_role_grant(copy, to, p->access, bytes_view(&p->key), bytes_view(&p->range_end))->own_row = p->own_row;
        }
    }
    return copy;
}

void auth_free(struct auth **auth)
{
    if (*auth != NULL) {
        list_free(&(*auth)->users, user_free);
        list_free(&(*auth)->roles, role_free);
        mem_free(*auth);
        *auth = NULL;
    }
}
