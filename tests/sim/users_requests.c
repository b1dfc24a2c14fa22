/* SPDX-License-Identifier: Apache-2.0 */
/* users_requests.c: see users.h. The numbers of fields are those of rpc.proto. */
#include "users.h"

#include "api/base64.h"
#include "api/proto.h"

/* Clients send the hash, because a node would draw its salt from the system. */
#define PASSWORD "p"
#define HASH     "$2b$04$holdfastholdfastholdfuZLf54wohO7h3oohfCGBM1qrQVFi2bya"

static void add_text(struct buffer *out, unsigned field, const char *text)
{
    (void)proto_bytes_put(buffer_extend(out, proto_bytes_size(view_of_text(text))), field, view_of_text(text));
}

static void add_number(struct buffer *out, unsigned field, uint64_t number)
{
    (void)proto_uint_put(buffer_extend(out, proto_uint_size(number)), field, number);
}

/* Frees the part. */
static void add_part(struct buffer *out, unsigned field, struct buffer *part)
{
    struct view bytes = view_of(part->data, part->size);
    (void)proto_bytes_put(buffer_extend(out, proto_bytes_size(bytes)), field, bytes);
    buffer_free(part);
}

static void add_hash(struct buffer *out, unsigned field)
{
    struct buffer text = {0};
    base64_write(&text, view_of_text(HASH));
    add_part(out, field, &text);
}

/* The next step that creates the users and roles. METHOD_COUNT: all exist. */
static enum method_kind set_up(const struct rights *now, struct buffer *out)
{
    for (size_t i = 0; i < RIGHTS_USERS; i++) {
        const struct rights_user *user = &now->users[i];
        if (user->has_role || user->has_root) {
            continue;
        }
        add_text(out, 1, rights_names[i]);
        if (!user->exists) {
            add_hash(out, 4);
            return METHOD_AUTH_USER_ADD;
        }
        if (!user->role_exists) {
            return METHOD_AUTH_ROLE_ADD;
        }
        add_text(out, 2, rights_names[i]);
        return METHOD_AUTH_USER_GRANT_ROLE;
    }
    return METHOD_COUNT;
}

static enum method_kind draw_change(uint64_t *random, const struct rights *now, const char *key, struct buffer *out)
{
    struct buffer permission = {0};
    uint64_t of_100 = random_below(random, 100);
    if (of_100 < (now->enabled ? 1 : 50)) {
        return now->enabled ? METHOD_AUTH_DISABLE : METHOD_AUTH_ENABLE;
    }
    add_text(out, 1, rights_names[1 + random_below(random, RIGHTS_USERS - 1)]);
    if (of_100 < 5) {
        add_hash(out, 3);
        return METHOD_AUTH_USER_CHANGE_PASSWORD;
    }
    if (of_100 < 25) {
        add_text(out, 2, rights_names[0]);
        return of_100 < 9 ? METHOD_AUTH_USER_GRANT_ROLE : METHOD_AUTH_USER_REVOKE_ROLE;
    }
    if (of_100 < 45) {
        add_text(out, 2, key);
        return METHOD_AUTH_ROLE_REVOKE_PERMISSION;
    }
    add_text(&permission, 2, key);
    add_number(&permission, 1, random_below(random, 3));
    add_part(out, 2, &permission);
    return METHOD_AUTH_ROLE_GRANT_PERMISSION;
}

enum method_kind users_draw_request(uint64_t *random, const struct rights *now, uint64_t value,
                                    struct rights_call *call, struct buffer *message)
{
    static const enum rights_kind kinds[] = {RIGHTS_LOGIN, RIGHTS_CHANGE, RIGHTS_CHANGE,     RIGHTS_CHANGE,
                                             RIGHTS_PUT,   RIGHTS_PUT,    RIGHTS_PUT,        RIGHTS_PUT,
                                             RIGHTS_READ,  RIGHTS_READ,   RIGHTS_LOCAL_READ, RIGHTS_WATCH};
    char key[8];
    struct buffer part = {0};
    enum method_kind first = set_up(now, message);
    call->kind = first != METHOD_COUNT ? RIGHTS_CHANGE : kinds[random_below(random, ARRAY_COUNT(kinds))];
    call->user = (uint32_t)random_below(random, RIGHTS_USERS);
    call->key = (uint32_t)random_below(random, RIGHTS_KEYS);
    (void)model_key_text(call->key, key, sizeof(key));
    switch (call->kind) {
    case RIGHTS_LOGIN:
        add_text(message, 1, rights_names[call->user]);
        add_text(message, 2, PASSWORD);
        return METHOD_AUTHENTICATE;
    case RIGHTS_CHANGE:
        return first != METHOD_COUNT ? first : draw_change(random, now, key, message);
    case RIGHTS_PUT:
        add_text(message, 1, key);
        buffer_u64(&part, value);
        add_part(message, 2, &part);
        return METHOD_PUT;
    case RIGHTS_READ:
    case RIGHTS_LOCAL_READ:
        add_text(message, 1, key);
        add_number(message, 7, call->kind == RIGHTS_LOCAL_READ);
        return METHOD_RANGE;
    case RIGHTS_WATCH:
        break;
    }
    add_text(&part, 1, key);
    add_part(message, 1, &part);
    return METHOD_WATCH;
}
