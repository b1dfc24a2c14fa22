/* SPDX-License-Identifier: Apache-2.0 */
/* test_rpc_auth.c: requests of the Auth service, and each way in which they can be wrong. */
#include "suite.h"

#include "api/json/base64.h"
#include "api/rpc/proto.h"
#include "api/rpc/rpc_auth.h"

#define VIEW(text) view_of((text), sizeof(text) - 1)
#define SALTED     "$01234567890123456789012345678901234567890123456789abc"

/* Decodes a UserAdd that has `first`, and one more field. */
static enum err add(struct view first, uint8_t field, struct view value, struct auth_request *out)
{
    static uint8_t message[1000];
    memcpy(message, first.data, first.size);
    const uint8_t *end = proto_bytes_put(message + first.size, field, value);
    return rpc_auth_decode(METHOD_AUTH_USER_ADD, view_of(message, (size_t)(end - message)), out);
}

static enum err add_hashed(struct view first, const char *hash, struct auth_request *out)
{
    struct buffer text = {0};
    base64_write(&text, view_of_text(hash));
    enum err error = add(first, 4, view_of(text.data, text.size), out);
    buffer_free(&text);
    return error;
}

static void wrong_requests_are_named(void)
{
    const struct {
        struct view message;
        enum method_kind method;
        enum err error;
    } cases[] = {
        {VIEW("\x0a\x05u"), METHOD_AUTHENTICATE, ERR_MALFORMED},
        {VIEW("\x08\x01"), METHOD_AUTH_USER_GET, ERR_MALFORMED},
        {VIEW("\x1a\x01\x08"), METHOD_AUTH_USER_ADD, ERR_MALFORMED},
        {VIEW("\x0a\x01\xff"), METHOD_AUTH_USER_DELETE, ERR_AUTH_NAME},
        {VIEW("\x12\x06root\0x"), METHOD_AUTH_USER_GRANT_ROLE, ERR_AUTH_NAME},
        {VIEW("\x1a\x01?"), METHOD_AUTH_USER_CHANGE_PASSWORD, ERR_HASH_FORM},
        {VIEW("\x0a\x01r"), METHOD_AUTH_ROLE_GRANT_PERMISSION, ERR_PERMISSION_MISSING},
        {VIEW("\x12\x02\x12\x05"), METHOD_AUTH_ROLE_GRANT_PERMISSION, ERR_MALFORMED},
        {VIEW("\x0a\x01r\x78\x01"), METHOD_AUTH_ROLE_ADD, OK}, /* an unknown field */
    };
    struct auth_request request;
    char name[AUTH_NAME_MAX + 1];
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        CU_ASSERT_EQUAL(rpc_auth_decode(cases[i].method, cases[i].message, &request), cases[i].error);
    }
    memset(name, 'n', sizeof(name));
    CU_ASSERT_EQUAL(add(VIEW(""), 1, view_of(name, AUTH_NAME_MAX), &request), OK);
    CU_ASSERT_EQUAL(add(VIEW(""), 1, view_of(name, AUTH_NAME_MAX + 1), &request), ERR_AUTH_NAME);
}

static void an_unknown_type_of_permission_allows_nothing(void)
{
    struct auth_request request;
    CU_ASSERT_EQUAL(rpc_auth_decode(METHOD_AUTH_ROLE_GRANT_PERMISSION, VIEW("\x12\x02\x08\x06"), &request), OK);
    CU_ASSERT_EQUAL(request.change.access, 0);
}

static void a_hash_counts_only_without_a_password(void)
{
    static const char *const wrong[] = {"$2a$03" SALTED, "$2a$16" SALTED, "$2x$10" SALTED,
                                        "$2a$10" SALTED SALTED SALTED, "$2a$10$"};
    struct auth_request request;
    CU_ASSERT_EQUAL(add_hashed(VIEW(""), "$2a$10" SALTED, &request), OK);
    CU_ASSERT(!request.needs_hash && strcmp(request.change.hash, "$2a$10" SALTED) == 0);
    CU_ASSERT_EQUAL(add_hashed(VIEW("\x12\x01p"), "$2a$10" SALTED, &request), OK);
    CU_ASSERT(request.needs_hash && view_equal(request.password, VIEW("p")));
    CU_ASSERT_EQUAL(add_hashed(VIEW("\x12\x01p\x1a\x02\x08\x01"), "$2a$10" SALTED, &request), OK); /* no_password */
    CU_ASSERT(!request.needs_hash && request.change.hash[0] == '\0');
    for (size_t i = 0; i < ARRAY_COUNT(wrong); i++) {
        CU_ASSERT_EQUAL(add_hashed(VIEW(""), wrong[i], &request), ERR_HASH_FORM);
    }
}

SUITE("rpc auth", TEST(wrong_requests_are_named), TEST(an_unknown_type_of_permission_allows_nothing),
      TEST(a_hash_counts_only_without_a_password))
