/* SPDX-License-Identifier: Apache-2.0 */
/* test_password_actor.c: each job gets one answer, also when there are too many. */
#include "../harness_runner.h"

#include "auth/password.h"
#include "node/message.h"
#include "node/service/password_actor.h"
#include "text.h"

/* The real actor, with a count of its expensive checks. */
static size_t checks;
#define password_matches(...) (checks++, password_matches(__VA_ARGS__))
#include "node/service/password_actor.c"

#define DEADLINE_US 1000

static struct actor *actor, *client;
static char hash[AUTH_HASH_SIZE + 1];

static void begin(void)
{
    actor = password_actor_create(&(struct token_keys){0}, 4);
    client = harness_receiver();
    password_hash("right", 4, hash);
}

static void end(void)
{
    actor_destroy(actor);
    actor_destroy(client);
}

static void ask_from(uint64_t origin, const char *user, uint64_t number, const char *password)
{
    struct password_job *job = MSG_NEW(struct password_job, PASSWORD_CHECK, release_password_job);
    job->number = number;
    job->deadline_us = DEADLINE_US;
    job->origin = origin;
    text_copy(job->login.user, sizeof(job->login.user), user);
    job->want_token = true;
    text_copy(job->password, sizeof(job->password), password);
    text_copy(job->hash, sizeof(job->hash), hash);
    harness_running = client;
    ACTOR_SEND(actor, job);
}

static void ask(uint64_t number, const char *password)
{
    ask_from(1, "u", number, password);
}

static void expect_one(uint64_t now_us, uint64_t number, enum err error)
{
    harness_round(actor, now_us);
    CU_ASSERT_EQUAL_FATAL(client->count, 1);
    struct password_job *job = (struct password_job *)harness_take(client);
    CU_ASSERT(job->number == number && job->error == error && (job->token != NULL) == (error == OK));
    MSG_FREE(job);
}

static void a_remembered_password_counts_only_for_its_hash_and_in_its_turn(void)
{
    begin();
    ask(1, "right");
    expect_one(0, 1, OK);
    ask(2, "wrong");
    ask(3, "right");
    password_hash("new", 4, hash);
    ask(4, "right");
    hash[0] = '\0'; /* an unknown user */
    ask(5, "");
    for (uint64_t i = 2; i <= 5; i++) {
        expect_one(0, i, i == 3 ? OK : ERR_LOGIN_FAILED);
    }
    end();
}

static void surplus_and_late_jobs_are_refused(void)
{
    begin();
    for (uint64_t i = 0; i <= PASSWORD_JOBS_MAX; i++) {
        ask(i, "right");
    }
    expect_one(0, PASSWORD_JOBS_MAX, ERR_OVERLOAD);
    expect_one(0, 0, OK);
    for (uint64_t i = 1; i < PASSWORD_JOBS_MAX - 1; i++) { /* the last one is freed with the actor */
        expect_one(DEADLINE_US, i, ERR_OVERLOAD);
        CU_ASSERT_EQUAL(actor->deadline_us, DEADLINE_US);
    }
    end();
}

static void addresses_take_turns_and_so_do_their_names(void)
{
    begin();
    for (uint64_t i = 0; i < PASSWORD_JOBS_MAX - 1; i++) {
        ask(i, "wrong");
    }
    ask_from(1, "v", 5001, "right");
    ask_from(2, "u", 5002, "right");
    expect_one(0, PASSWORD_JOBS_MAX - 2, ERR_OVERLOAD);
    expect_one(0, 0, ERR_LOGIN_FAILED);
    expect_one(0, 5002, OK);
    expect_one(0, 5001, OK);
    expect_one(0, 1, ERR_LOGIN_FAILED);
    end();
}

static void users_do_not_evict_each_other(void)
{
    static char hashes[200][sizeof(hash)];
    begin();
    checks = 0;
    for (size_t i = 0; i < ARRAY_COUNT(hashes); i++) {
        password_hash("right", 4, hashes[i]);
    }
    for (size_t i = 0; i < 3 * ARRAY_COUNT(hashes); i++) {
        memcpy(hash, hashes[i % ARRAY_COUNT(hashes)], sizeof(hash));
        ask(i, "right");
        expect_one(0, i, OK);
    }
    CU_ASSERT_EQUAL(checks, ARRAY_COUNT(hashes));
    end();
}

SUITE("password actor", TEST(a_remembered_password_counts_only_for_its_hash_and_in_its_turn),
      TEST(addresses_take_turns_and_so_do_their_names), TEST(surplus_and_late_jobs_are_refused),
      TEST(users_do_not_evict_each_other))
