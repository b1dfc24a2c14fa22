/* SPDX-License-Identifier: Apache-2.0 */
/* fuzz_auth.c: hostile bytes as a request of the Auth service, a change in the log, a row of kv.db, and a token. */
#include "api/rpc/rpc_auth.h"
#include "auth/token.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A node must be able to load every row that it writes. */
static void load_row(void *context, struct view name, struct view value)
{
    struct auth *loaded = auth_create();
    UNUSED(context);
    ASSERT(value.size == 0 || auth_rows_load(loaded, name, value) == OK);
    auth_free(&loaded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct token_keys simple;
    static const struct token_keys jwt = {
        .kind = TOKEN_HMAC, .algorithm = "HS256", .count = 1, .checking = {{.id = 1, .size = 32, .bytes = "a secret"}}};
    static const char *const rows[] = {"auth", "auth/user/b", "auth/role/b"};
    const struct auth_writer writer = {.write = load_row};
    struct auth_request request;
    struct auth_change change;
    struct auth_login login;
    struct buffer encoded = {0};
    if (size == 0) {
        return 0;
    }
    struct view in = view_of(data + 1, size - 1);
    struct auth *auth = auth_create();
    ASSERT(auth_change_apply(auth, &(struct auth_change){.kind = AUTH_USER_ADD, .user = "a", .hash = "h"}, NULL) == OK);
    ASSERT(auth_change_apply(auth, &(struct auth_change){.kind = AUTH_ROLE_ADD, .role = "a"}, NULL) == OK);
    ASSERT(!token_read(&simple, auth, in, &login));
    ASSERT(!token_read(&jwt, auth, in, &login));
    if (rpc_auth_decode((enum method_kind)(data[0] % METHOD_COUNT), in, &request) == OK && request.change.kind != 0) {
        auth_change_encode(&request.change, &encoded);
        in = view_of(encoded.data, encoded.size);
        ASSERT(auth_change_decode(in, &change) == OK);
    }
    if (auth_change_decode(in, &change) == OK) {
        uint64_t before = auth->revision;
        ASSERT(auth_change_apply(auth, &change, &writer) == OK || auth->revision == before);
    } else {
        (void)(auth_rows_load(auth, view_of_text(rows[data[0] % ARRAY_COUNT(rows)]), in) == OK);
    }
    buffer_free(&encoded);
    auth_free(&auth);
    return 0;
}
