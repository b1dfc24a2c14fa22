/* SPDX-License-Identifier: Apache-2.0 */
/* test_token.c: tokens and passwords. tests/e2e/auth/test_tokens.py has keys from files, and another library's view of a JWT. */
#include "suite.h"

#include "auth/logouts.h"
#include "auth/password.h"
#include "auth/token.h"

static const struct token_keys simple;

static bool is_taken(const struct auth *auth, const char *user, const char *hash)
{
    struct auth_login login = {.revision = 7, .expires_s = 1234};
    struct auth_login read = {0};
    (void)snprintf(login.user, sizeof(login.user), "%s", user);
    char *token = token_make(&simple, &login, hash);
    for (size_t i = 0; token[i] != '\0'; i++) { /* no changed or shortened token counts */
        CU_ASSERT_FALSE(token_read(&simple, auth, view_of(token, i), &read));
        token[i] ^= 1;
        CU_ASSERT_FALSE(token_read(&simple, auth, view_of_text(token), &read));
        token[i] ^= 1;
    }
    bool taken = token_read(&simple, auth, view_of_text(token), &read);
    CU_ASSERT(!taken || (strcmp(read.user, user) == 0 && read.revision == 7 && read.expires_s == 1234));
    mem_free(token);
    return taken;
}

static void a_simple_token_needs_the_hash_of_its_user(void)
{
    struct auth *a = auth_create();
    CU_ASSERT_EQUAL(
        auth_change_apply(a, &(struct auth_change){.kind = AUTH_USER_ADD, .user = "j.ö", .hash = "h"}, NULL), OK);
    CU_ASSERT_EQUAL(auth_change_apply(a, &(struct auth_change){.kind = AUTH_USER_ADD, .user = "cert"}, NULL), OK);
    CU_ASSERT_TRUE(is_taken(a, "j.ö", "h"));
    CU_ASSERT_FALSE(is_taken(a, "j.ö", "older"));
    CU_ASSERT_FALSE(is_taken(a, "unknown", "h"));
    CU_ASSERT_FALSE(is_taken(a, "cert", ""));
    auth_free(&a);
}

static bool counts(const struct auth *auth, const struct token_keys *keys, uint64_t expires_s)
{
    struct auth_login login = {.user = "u", .revision = 2, .expires_s = expires_s};
    char *token = token_make(keys, &login, "h");
    bool taken = token_read(&simple, auth, view_of_text(token), &login);
    mem_free(token);
    return taken;
}

static void add_signer(struct auth *auth, const struct token_keys *keys, uint64_t unsigned_until_s)
{
    uint8_t key[AUTH_SIGNER_BYTES];
    token_signer(keys, key);
    const struct auth_change change = {
        .kind = AUTH_SIGNER, .form_0_3 = true, .key = view_of(key, sizeof(key)), .unsigned_until_s = unsigned_until_s};
    CU_ASSERT_EQUAL(auth_change_apply(auth, &change, NULL), OK);
}

/* A token of an unknown key is what holdfast 0.2 makes, or a reader of the hash. */
static void after_the_first_signer_a_hash_makes_no_new_token(void)
{
    static struct token_keys known, unknown;
    struct problem problem = {""};
    struct auth *a = auth_create();
    CU_ASSERT_EQUAL(token_keys_load("", "", &known, &problem), OK);
    CU_ASSERT_EQUAL(token_keys_load("", "", &unknown, &problem), OK);
    CU_ASSERT_EQUAL(auth_change_apply(a, &(struct auth_change){.kind = AUTH_USER_ADD, .user = "u", .hash = "h"}, NULL),
                    OK);
    CU_ASSERT_TRUE(counts(a, &unknown, 5000));
    add_signer(a, &known, 1000);
    add_signer(a, &simple, 9000);
    CU_ASSERT_EQUAL(a->revision, 2);
    CU_ASSERT(counts(a, &unknown, 1000) && !counts(a, &unknown, 1001) && counts(a, &known, 1001));
    for (unsigned i = 1; i < AUTH_SIGNERS_MAX; i++) {
        CU_ASSERT_TRUE(counts(a, &known, 1001));
        unknown.signing[0] = (uint8_t)i;
        add_signer(a, &unknown, 0);
    }
    CU_ASSERT(!counts(a, &known, 1001) && counts(a, &simple, 1001));
    auth_free(&a);
}

static void passwords_are_salted_and_count_whole(void)
{
    char first[AUTH_HASH_SIZE + 1];
    char second[AUTH_HASH_SIZE + 1];
    char text[PASSWORD_MAX + 1];
    char copy[PASSWORD_MAX + 1];
    password_hash("secret", 4, first);
    password_hash("secret", 4, second);
    CU_ASSERT_STRING_NOT_EQUAL(first, second);
    CU_ASSERT_TRUE(password_matches("secret", first));
    CU_ASSERT_FALSE(password_matches("secreT", first));
    CU_ASSERT_FALSE(password_matches("", ""));
    memset(text, 'x', sizeof(text));
    CU_ASSERT_TRUE(password_copy(view_of(text, PASSWORD_MAX), copy));
    CU_ASSERT_FALSE(password_copy(view_of(text, PASSWORD_MAX + 1), copy));
    CU_ASSERT_FALSE(password_copy(view_of("a\0b", 3), copy));
    first[4] = '2'; /* cost 24 would block all log-ins for minutes */
    CU_ASSERT_FALSE(password_is_hash(first));
}

static void a_stamp_is_read_only_by_its_own_cluster(void)
{
    const uint64_t versions[] = {1, UINT64_C(1800000000000), PASSWORD_VERSION_MAX};
    char hash[AUTH_HASH_SIZE + 1];
    char again[AUTH_HASH_SIZE + 1];
    for (size_t i = 0; i < ARRAY_COUNT(versions); i++) {
        password_hash_stamped("secret", 4, 7, versions[i], hash);
        password_hash_stamped("secret", 4, 7, versions[i], again);
        CU_ASSERT_STRING_NOT_EQUAL(hash, again);
        CU_ASSERT_TRUE(password_matches("secret", hash));
        CU_ASSERT_EQUAL(password_version(hash, 7), versions[i]);
        CU_ASSERT_EQUAL(password_version(hash, 8), 0);
    }
    password_hash("secret", 4, hash);
    CU_ASSERT_EQUAL(password_version(hash, 7), 0);
    CU_ASSERT_EQUAL(password_version("", 7), 0);
}

static void log_out(struct logouts *l, struct auth *auth, const char *user, uint64_t token_id)
{
    uint8_t room[sizeof(token_id)];
    const struct auth_change change = logouts_change(auth_user(auth, user), token_id, room);
    logouts_note(l, auth, &change);
    CU_ASSERT_EQUAL(auth_change_apply(auth, &change, NULL), OK);
}

static void a_forgotten_logout_ends_more_tokens_and_never_fewer(void)
{
    static struct logouts l;
    struct auth *auth = auth_create();
    CU_ASSERT_EQUAL(auth_change_apply(auth, &(struct auth_change){.kind = AUTH_USER_ADD, .user = "u"}, NULL), OK);
    CU_ASSERT_EQUAL(auth_change_apply(auth, &(struct auth_change){.kind = AUTH_USER_ADD, .user = "v"}, NULL), OK);
    const struct auth_user *u = auth_user(auth, "u");
    uint64_t login = auth->revision;
    log_out(&l, auth, "u", 1);
    log_out(&l, auth, "u", 2);
    while (l.count < LOGOUTS_MAX) {
        log_out(&l, auth, "v", 3);
    }
    CU_ASSERT_TRUE(logouts_spare(&l, u, login, 3));
    for (uint64_t token_id = 0; token_id <= 2; token_id++) {
        CU_ASSERT_FALSE(logouts_spare(&l, u, login, token_id));
    }
    log_out(&l, auth, "v", 3);
    CU_ASSERT_FALSE(logouts_spare(&l, u, login, 1) || logouts_spare(&l, u, login, 3));
    CU_ASSERT_TRUE(logouts_spare(&l, u, auth->revision, 0));
    auth_free(&auth);
}

SUITE("auth tokens", TEST(a_forgotten_logout_ends_more_tokens_and_never_fewer),
      TEST(a_stamp_is_read_only_by_its_own_cluster), TEST(a_simple_token_needs_the_hash_of_its_user),
      TEST(after_the_first_signer_a_hash_makes_no_new_token), TEST(passwords_are_salted_and_count_whole))
