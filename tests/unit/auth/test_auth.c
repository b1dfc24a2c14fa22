/* SPDX-License-Identifier: Apache-2.0 */
/* test_auth.c: changes of users and roles, their rows, and the rights that follow. */
#include "suite.h"

#include "auth.h"
#include "key_spans.h"
#include "txn_body.h"

#include <time.h>

#define CHANGE(auth, ...) auth_change_apply(auth, &(struct auth_change){.kind = __VA_ARGS__}, NULL)

static void root_cannot_be_locked_out(void)
{
    struct auth *a = auth_create();
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_ENABLE), ERR_NO_ROOT_USER);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_USER_ADD, .user = "root"), OK);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_ENABLE), ERR_NO_ROOT_ROLE);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_USER_GRANT, .user = "root", .role = "root"), OK);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_ENABLE), OK);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_ENABLE), OK);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_USER_DELETE, .user = "root"), ERR_AUTH_MANAGEMENT);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_ROLE_DELETE, .role = "root"), ERR_AUTH_MANAGEMENT);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_USER_REVOKE, .user = "root", .role = "root"), ERR_AUTH_MANAGEMENT);
    CU_ASSERT_EQUAL(a->revision, 4);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_DISABLE), OK);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_USER_DELETE, .user = "root"), OK);
    auth_free(&a);
}

/* Keys are numbers here: all sequences of these bytes, the shorter ones first. 0 is the empty one. */
#define SHORT_KEYS 13 /* up to two bytes */
#define ALL_KEYS   40 /* up to three: one of them lies in each gap between the short ones */

static struct view key_of(uint64_t number)
{
    static uint8_t keys[ALL_KEYS][3];
    size_t size = 0;
    for (uint64_t rest = number; rest > 0; rest = (rest - 1) / 3) {
        keys[number][size++] = (const uint8_t[]){0, 'a', 0xff}[(rest - 1) % 3];
    }
    return view_of(keys[number], size);
}

static bool has(struct view first, struct view end, struct view key)
{
    if (end.size == 0) {
        return view_equal(first, key);
    }
    return view_compare(first, key) <= 0 && (view_equal(end, key_of(1)) || view_compare(key, end) < 0);
}

static unsigned access_to(const struct auth *a, struct view key)
{
    unsigned access = 0;
    for (size_t i = 0; i < a->roles.count; i++) {
        const struct auth_role *role = a->roles.items[i];
        for (const struct auth_permission *p = role->permissions;
             role->count > 0 && p < role->permissions + role->count; p++) {
            access |= has(bytes_view(&p->key), bytes_view(&p->range_end), key) ? p->access : 0;
        }
    }
    return access;
}

/* The rows of one user and two roles, by the last letter of their names. */
struct rows {
    struct bytes names[128], values[128];
};

static void keep_row(void *context, struct view name, struct view value)
{
    struct rows *rows = context;
    uint8_t at = name.data[name.size - 1];
    bytes_free(&rows->names[at]);
    bytes_free(&rows->values[at]);
    rows->names[at] = bytes_copy(name);
    rows->values[at] = bytes_copy(value);
}

/* Gives the user u random permissions in two roles. Returns what a node loads from the rows. */
static struct auth *fill(struct auth *a, uint64_t *random)
{
    static const struct auth_change first[] = {{.kind = AUTH_USER_ADD, .user = "u"},
                                               {.kind = AUTH_ROLE_ADD, .role = "0"},
                                               {.kind = AUTH_ROLE_ADD, .role = "1"},
                                               {.kind = AUTH_USER_GRANT, .user = "u", .role = "0"},
                                               {.kind = AUTH_USER_GRANT, .user = "u", .role = "1"}};
    struct rows rows = {0};
    const struct auth_writer writer = {.write = keep_row, .context = &rows};
    for (size_t i = 0; i < 15; i++) {
        struct auth_change grant = {.kind = AUTH_ROLE_GRANT, .role = {(char)('0' + i % 2)}};
        grant.access = (enum auth_access)(1 + random_below(random, 3));
        grant.key = key_of(random_below(random, SHORT_KEYS));
        grant.range_end = key_of(i % 3 == 0 ? 0 : random_below(random, SHORT_KEYS));
        enum err error = auth_change_apply(a, i < ARRAY_COUNT(first) ? &first[i] : &grant, &writer);
        CU_ASSERT(error == OK || error == ERR_AUTH_MANAGEMENT);
    }
    struct auth *loaded = auth_create();
    for (size_t i = 0; i < ARRAY_COUNT(rows.names); i++) {
        CU_ASSERT(rows.names[i].size == 0 ||
                  auth_rows_load(loaded, bytes_view(&rows.names[i]), bytes_view(&rows.values[i])) == OK);
        bytes_free(&rows.names[i]);
        bytes_free(&rows.values[i]);
    }
    return loaded;
}

/* The state goes through its rows and a copy first, as on its way to a client actor after a restart. */
static void a_range_is_allowed_exactly_if_each_of_its_keys_is(void)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        uint64_t random = seed;
        struct auth *a = auth_create();
        struct auth *loaded = fill(a, &random);
        struct auth *copy = auth_copy(loaded);
        CU_ASSERT(copy->revision == a->revision && copy->restricted_revision == a->restricted_revision);
        for (uint64_t i = SHORT_KEYS; i < SHORT_KEYS * SHORT_KEYS; i++) {
            struct view first = key_of(i / SHORT_KEYS);
            struct view end = key_of(i % SHORT_KEYS);
            unsigned expected = access_to(a, first);
            for (uint64_t k = 1; k < ALL_KEYS; k++) {
                expected &= has(first, end, key_of(k)) ? access_to(a, key_of(k)) : AUTH_READ_WRITE;
            }
            for (enum auth_access access = AUTH_READ; access <= AUTH_READ_WRITE; access++) {
                CU_ASSERT_EQUAL_FATAL(auth_allows(copy, auth_user(copy, "u"), access, first, end),
                                      (expected & access) == access);
            }
        }
        auth_free(&a);
        auth_free(&loaded);
        auth_free(&copy);
    }
}

static bool allows_compares(const struct auth *a, struct txn_compare *compares, size_t count)
{
    struct buffer body = {0};
    txn_body_encode(&(struct txn_body){.compares = compares, .compare_count = count}, &body);
    const struct query query = {.kind = QUERY_TXN, .body = view_of(body.data, body.size)};
    bool allowed = auth_allows_query(a, auth_user(a, "u"), &query);
    buffer_free(&body);
    return allowed;
}

/* The later ranges of a long transaction are checked by another method than a single range. */
static void a_long_transaction_needs_the_same_permissions(void)
{
    for (uint64_t seed = 0; seed < 100; seed++) {
        uint64_t random = seed;
        struct auth *a = auth_create();
        struct auth *loaded = fill(a, &random);
        struct txn_compare compares[50] = {0};
        struct txn_compare *last = &compares[ARRAY_COUNT(compares) - 1];
        uint64_t readable = 1;
        while (readable < ALL_KEYS && (access_to(a, key_of(readable)) & AUTH_READ) == 0) {
            readable++;
        }
        for (uint64_t i = 0; readable < ALL_KEYS && i < SHORT_KEYS * SHORT_KEYS; i++) {
            for (struct txn_compare *c = compares; c < last; c++) {
                c->key = key_of(readable);
            }
            *last = (struct txn_compare){.key = key_of(i / SHORT_KEYS), .range_end = key_of(i % SHORT_KEYS)};
            CU_ASSERT_EQUAL_FATAL(allows_compares(a, compares, ARRAY_COUNT(compares)), allows_compares(a, last, 1));
        }
        auth_free(&a);
        auth_free(&loaded);
    }
}

static uint64_t cpu_us_of_check(const struct auth *a, struct txn_compare *compares, size_t count)
{
    clock_t start = clock();
    CU_ASSERT_TRUE(allows_compares(a, compares, count));
    return (uint64_t)(clock() - start);
}

/* With one walk through the permissions for each key, the ratio of the CPU times would be 100. */
static void permissions_and_operations_do_not_multiply(void)
{
    enum { COUNT = 10000 };
    struct auth *a = auth_create();
    char key[16];
    struct auth_change grant = {.kind = AUTH_ROLE_GRANT, .role = "r", .access = AUTH_READ, .form_0_3 = true};
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_ROLE_ADD, .role = "r"), OK);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_USER_ADD, .user = "u"), OK);
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_USER_GRANT, .user = "u", .role = "r"), OK);
    for (unsigned i = 0; i < COUNT / 4; i++) {
        (void)snprintf(key, sizeof(key), "%05u", i);
        grant.key = view_of_text(key);
        CU_ASSERT_EQUAL(auth_change_apply(a, &grant, NULL), OK);
    }
    grant.key = view_of_text("!"); /* the permission that is farthest from the key */
    grant.range_end = view_of_text("z");
    CU_ASSERT_EQUAL(auth_change_apply(a, &grant, NULL), OK);
    struct txn_compare *compares = mem_zalloc(COUNT * sizeof(*compares));
    for (size_t i = 0; i < COUNT; i++) {
        compares[i].key = view_of_text("k");
    }
    CU_ASSERT_TRUE(cpu_us_of_check(a, compares, COUNT) < 25 * cpu_us_of_check(a, compares, COUNT / 100));
    mem_free(compares);
    auth_free(&a);
}

static void spans_have_exactly_the_allowed_keys(void)
{
    for (uint64_t seed = 0; seed < 300; seed++) {
        uint64_t random = seed;
        struct auth *a = auth_create();
        struct auth *loaded = fill(a, &random);
        struct buffer encoded = {0};
        auth_spans(a, auth_user(a, "u"), AUTH_WRITE, &encoded);
        struct key_spans spans = key_spans_decode(view_of(encoded.data, encoded.size));
        for (uint64_t k = 1; k < ALL_KEYS; k++) {
            CU_ASSERT_EQUAL(key_spans_find(&spans, key_of(k)) != NULL, (access_to(a, key_of(k)) & AUTH_WRITE) != 0);
        }
        CU_ASSERT_EQUAL(key_spans_decode(view_of(encoded.data, 3)).count, 0);
        CU_ASSERT_EQUAL(loaded->bytes, a->bytes);
        mem_free(spans.items);
        buffer_free(&encoded);
        auth_free(&a);
        auth_free(&loaded);
    }
}

struct written {
    size_t bytes, removed;
};

static void count_row(void *context, struct view name, struct view value)
{
    struct written *written = context;
    written->bytes += name.size + value.size;
    written->removed += value.size == 0 ? 1 : 0;
}

static void a_change_of_a_large_role_writes_little(void)
{
    struct auth *a = auth_create();
    struct written written = {0};
    const struct auth_writer writer = {.write = count_row, .context = &written};
    char key[16];
    struct auth_change change = {.kind = AUTH_ROLE_GRANT, .role = "r", .access = AUTH_READ, .form_0_3 = true};
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_ROLE_ADD, .role = "r"), OK);
    for (unsigned i = 0; i <= 1000; i++) {
        (void)snprintf(key, sizeof(key), "%u", i < 1000 ? i : 500);
        change.kind = i < 1000 ? AUTH_ROLE_GRANT : AUTH_ROLE_REVOKE;
        change.key = view_of_text(key);
        written = (struct written){0};
        CU_ASSERT_EQUAL(auth_change_apply(a, &change, &writer), OK);
        CU_ASSERT(written.bytes < 2000 && written.removed == (i < 1000 ? 0 : 1));
    }
    change.kind = AUTH_ROLE_DELETE;
    CU_ASSERT_EQUAL(auth_change_apply(a, &change, &writer), OK);
    CU_ASSERT(written.removed > 900 && a->bytes == 0);
    auth_free(&a);
}

static void damaged_rows_are_refused(void)
{
    static const char *const rows[][2] = {
        {"auth", "{"},         {"auth", "{}"},
        {"auth/other", "[]"},  {"auth/signers", "{\"keys\":[[1]],\"unsigned_until_s\":0}"},
        {"auth/user/a", "[]"}, {"auth/role/a", "[{\"access\":4,\"key\":\"\",\"range_end\":\"\"}]"}};
    struct auth *a = auth_create();
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        CU_ASSERT_EQUAL(auth_rows_load(a, view_of_text(rows[i][0]), view_of_text(rows[i][1])), ERR_CORRUPT);
    }
    auth_free(&a);
}

/* Writes that are under way must be checked again only after such a change. */
static void only_a_narrower_permission_restricts(void)
{
    static const enum auth_access steps[] = {AUTH_READ, AUTH_READ_WRITE, AUTH_READ_WRITE, AUTH_WRITE, AUTH_READ};
    struct auth *a = auth_create();
    CU_ASSERT_EQUAL(CHANGE(a, AUTH_ROLE_ADD, .role = "r"), OK);
    for (size_t i = 0; i < ARRAY_COUNT(steps); i++) {
        CU_ASSERT_EQUAL(CHANGE(a, AUTH_ROLE_GRANT, .role = "r", .key = key_of(2), .access = steps[i]), OK);
        CU_ASSERT_EQUAL(a->restricted_revision, i >= 3 ? a->revision : 0);
    }
    auth_free(&a);
}

static void roles_have_a_limit_each_and_together(void)
{
    static const uint8_t key[AUTH_ROLE_BYTES_MAX - 2000];
    struct auth *a = auth_create();
    struct auth_change grant = {.kind = AUTH_ROLE_GRANT, .access = AUTH_READ_WRITE};
    for (size_t i = 0; i <= AUTH_BYTES_MAX / AUTH_ROLE_BYTES_MAX; i++) {
        grant.role[0] = (char)('a' + i);
        grant.key = view_of(key, sizeof(key));
        CU_ASSERT_EQUAL(CHANGE(a, AUTH_ROLE_ADD, .role = {grant.role[0]}), OK);
        CU_ASSERT_EQUAL(auth_change_fits(a, &grant), i < AUTH_BYTES_MAX / AUTH_ROLE_BYTES_MAX);
        CU_ASSERT_EQUAL(auth_change_apply(a, &grant, NULL), OK);
        grant.key.size = 2000;
        CU_ASSERT_FALSE(auth_change_fits(a, &grant));
    }
    CU_ASSERT_FALSE(auth_change_fits(a, &(struct auth_change){.kind = AUTH_USER_ADD, .user = "u"}));
    CU_ASSERT_TRUE(auth_change_fits(a, &(struct auth_change){.kind = AUTH_ROLE_DELETE, .role = "a"}));
    auth_free(&a);
}

SUITE("auth", TEST(only_a_narrower_permission_restricts), TEST(roles_have_a_limit_each_and_together),
      TEST(root_cannot_be_locked_out), TEST(a_range_is_allowed_exactly_if_each_of_its_keys_is),
      TEST(spans_have_exactly_the_allowed_keys), TEST(a_change_of_a_large_role_writes_little),
      TEST(damaged_rows_are_refused), TEST(a_long_transaction_needs_the_same_permissions),
      TEST(permissions_and_operations_do_not_multiply))
