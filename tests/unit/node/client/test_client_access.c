/* SPDX-License-Identifier: Apache-2.0 */
/* test_client_access.c: the checks of rights while time passes, the leader is lost, or rights change between two steps. */
#include "client_harness.h"

#include "auth/sessions.h"

#define PUT   "/etcdserverpb.KV/Put"
#define RANGE "/etcdserverpb.KV/Range"
#define KEY_A       \
    VIEW("\x0a\x01" \
         "a")
#define KEY_C       \
    VIEW("\x0a\x01" \
         "c")
#define LOCAL_A     \
    VIEW("\x0a\x01" \
         "a\x38\x01") /* serializable */
#define DENIED      "7", "etcdserver: permission denied"
#define WRONG_TOKEN "16", "etcdserver: invalid auth token"
#define TTL_S       UINT64_C(80)
#define START_S     UINT64_C(1800000000)
#define CHANGE(...) change(&(struct auth_change){.kind = __VA_ARGS__})

static struct port p;
static struct caller c;
static struct actor *sibling; /* another client actor */
static char *token;
static bool caught_up;

static void change(const struct auth_change *what)
{
    struct buffer encoded = {0};
    struct client_auth *m = MSG_NEW(struct client_auth, CLIENT_AUTH, release_client_auth);
    auth_change_encode(what, &encoded);
    m->change = (struct bytes){.data = encoded.data, .size = encoded.size};
    ACTOR_SEND(p.client, m);
}

static void set_clock(uint64_t wall_s)
{
    struct client_wall_clock *m = MSG_NEW(struct client_wall_clock, CLIENT_WALL_CLOCK, NULL);
    m->offset_us = wall_s * SECOND - p.now_us;
    ACTOR_SEND(p.client, m);
    port_run(&p);
}

static void begin_without_users(enum token_kind kind)
{
    port_prepare(&p);
    caught_up = false;
    p.settings->client_index = 0;
    p.settings->config.auth.token_ttl_s = TTL_S;
    p.settings->config.client_requests_in_flight_max = p.settings->config.client_streams_max = PORT_CREDITS;
    p.settings->token_keys.kind = kind;
    p.actors.checking_count = 2;
    p.actors.clients[1] = sibling = harness_receiver();
    p.actors.password = harness_receiver();
    port_start(&p);
    struct client_auth *m = MSG_NEW(struct client_auth, CLIENT_AUTH, release_client_auth);
    m->all = auth_create();
    ACTOR_SEND(p.client, m);
    set_clock(START_S);
    c = caller_open(&p);
    const struct auth_login login = {.user = "u", .revision = 9, .expires_s = START_S + TTL_S};
    token = token_make(&(struct token_keys){0}, &login, "hash");
}

/* The user u may read and write the keys a and b. */
static void begin(enum token_kind kind)
{
    begin_without_users(kind);
    CHANGE(AUTH_USER_ADD, .user = "root");
    CHANGE(AUTH_USER_GRANT, .user = "root", .role = "root");
    CHANGE(AUTH_USER_ADD, .user = "u", .hash = "hash");
    CHANGE(AUTH_ROLE_ADD, .role = "r");
    CHANGE(AUTH_USER_GRANT, .user = "u", .role = "r");
    CHANGE(AUTH_ROLE_GRANT, .role = "r", .access = AUTH_READ_WRITE, .key = VIEW("a"));
    CHANGE(AUTH_ROLE_GRANT, .role = "r", .access = AUTH_READ_WRITE, .key = VIEW("b"));
    CHANGE(AUTH_ENABLE);
    port_run(&p);
}

static void end(void)
{
    caller_close(&c);
    port_end(&p);
    actor_destroy(sibling);
    actor_destroy(p.actors.password);
    mem_free(token);
}

static int32_t call(const char *path, struct view message)
{
    return caller_unary(&c, path, message, (const struct http2_client_header[]){{"token", token}, {NULL, NULL}});
}

/* Answers the next read at raft or apply with one key, or with none. */
static void answer(struct actor *asked, enum query_kind kind, const char *key)
{
    struct read_request *m =
        (struct read_request *)harness_find(asked, asked == p.actors.raft ? RAFT_READ : APPLY_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    CU_ASSERT_EQUAL(m->query->kind, kind);
    struct result *result = result_create();
    result->applied_index = 1;
    caught_up = caught_up || kind == QUERY_REVISION;
    if (kind == QUERY_LEASE_TTL) {
        result_add_lease(result, &(struct lease_info){.id = m->query->lease});
    }
    if (key != NULL) {
        result_add(result, &(struct key_value){.key = view_of_text(key)}, true);
    }
    port_reply(&p, m->request_id, result);
    MSG_FREE(m);
}

static void expect_token_works(void)
{
    int32_t id = call(RANGE, LOCAL_A);
    if (!caught_up) { /* an actor does that once before it allows a read of its own state */
        answer(p.actors.raft, QUERY_REVISION, NULL);
    }
    answer(p.actors.apply, QUERY_RANGE, NULL);
    caller_expect(&c, id, "0", "");
}

static void expect_wrong_token(void)
{
    int32_t id = call(RANGE, LOCAL_A);
    answer(p.actors.raft, QUERY_REVISION, NULL);
    caller_expect(&c, id, WRONG_TOKEN);
}

/* ---- tokens --------------------------------------------------------------------------------------- */

static void a_simple_token_lives_while_it_is_used(void)
{
    begin(TOKEN_SIMPLE);
    for (uint64_t i = 1; i <= 5; i++) {
        set_clock(START_S + i * TTL_S);
        expect_token_works();
        expect_token_works();
        CU_ASSERT_EQUAL(sibling->count, i); /* one renewal for both calls */
    }
    set_clock(START_S + 6 * TTL_S + TTL_S / 8 + 1);
    expect_wrong_token();
    end();
}

static void an_unused_token_expires_unless_another_actor_has_renewed_it(void)
{
    begin(TOKEN_SIMPLE);
    set_clock(START_S + TTL_S);
    expect_token_works();
    struct msg *renewal = harness_take(sibling);
    end();

    begin(TOKEN_SIMPLE);
    set_clock(START_S + TTL_S + 1);
    expect_wrong_token();
    actor_send_base(p.client, &renewal);
    port_run(&p);
    expect_token_works();
    end();
}

static void a_simple_token_that_would_outlive_its_time_is_refused(void)
{
    begin(TOKEN_SIMPLE);
    set_clock(START_S - 2 * TTL_S);
    expect_wrong_token();
    set_clock(START_S - TTL_S / 2); /* the clock of its node is ahead */
    expect_token_works();
    end();
}

/* Each call announces a message of 100,000 bytes, and sends none of it. */
static void calls_without_a_user_get_a_share_of_the_bytes(void)
{
    begin(TOKEN_SIMPLE);
    for (size_t i = 0; i < 40; i++) {
        http2_client_data(c.client, http2_client_request(c.client, PUT, NULL, false, false), VIEW("\0\0\x01\x86\xa0"),
                          false);
    }
    caller_run(&c);
    CU_ASSERT_TRUE(credits_left(p.bytes) > PORT_BYTES - PORT_BYTES / 8);
    expect_token_works();
    end();
}

static void wrong_signatures_are_checked_once_and_only_some_in_a_second(void)
{
    begin(TOKEN_ECDSA);
    int32_t id = call("/etcdserverpb.Auth/Authenticate", VIEW("\x0a\x01u"));
    answer(p.actors.raft, QUERY_REVISION, NULL);
    struct password_job *job = (struct password_job *)harness_take(p.actors.password);
    CU_ASSERT(job->deadline_us < p.now_us + 6 * SECOND); /* the call waits for 7 s, and bcrypt needs some of that */
    job->base.kind = CLIENT_PASSWORD;
    job->token = mem_strdup("own");
    ACTOR_SEND(p.client, job);
    caller_expect(&c, id, "0", "");
    for (unsigned i = 0; i < 2 * 64; i++) {
        (void)snprintf(token, 8, "%u", i % 64);
        expect_wrong_token();
    }
    (void)snprintf(token, 8, "own");
    expect_token_works();
    (void)snprintf(token, 8, "other");
    caller_expect(&c, call(RANGE, LOCAL_A), "14", "holdfast: too many requests at this node: try another one");
    port_wait(&p, p.now_us + SECOND);
    expect_wrong_token();
    end();
}

static void a_full_table_drops_sessions_that_expire_early(void)
{
    struct sessions s = {0};
    uint64_t digest[SESSION_DIGEST_BYTES / 8] = {0};
    for (int filling = 1; filling >= 0; filling--) {
        uint64_t random = 1;
        for (size_t i = 0; i < 3 * SESSIONS_MAX; i++) {
            const struct auth_login login = {.expires_s = i % 100 == 0 ? START_S : i};
            digest[0] = random_next(&random);
            if (filling) {
                sessions_put(&s, (const uint8_t *)digest, &login);
            }
            if (filling || i % 100 == 0) {
                CU_ASSERT_PTR_NOT_NULL_FATAL(sessions_find(&s, (const uint8_t *)digest));
            }
        }
    }
    CU_ASSERT_EQUAL(s.table.count, SESSIONS_MAX);
    digest[3] = 1; /* the whole digest counts */
    CU_ASSERT_PTR_NULL(sessions_find(&s, (const uint8_t *)digest));
    sessions_free(&s);
}

/* ---- without a leader ----------------------------------------------------------------------------- */

/* Clients do not repeat a call that was denied. */
static void an_old_copy_denies_no_write_during_an_election(void)
{
    begin(TOKEN_SIMPLE);
    port_set_leader(&p, 0);
    int32_t id = call(PUT, KEY_C);
    CU_ASSERT_FALSE(caller_answer(&c, id)->closed);
    CHANGE(AUTH_ROLE_GRANT, .role = "r", .access = AUTH_WRITE, .key = VIEW("c"));
    answer(p.actors.raft, QUERY_REVISION, NULL);
    struct msg *proposal = harness_find(p.actors.raft, RAFT_PROPOSE);
    CU_ASSERT_PTR_NOT_NULL(proposal);
    msg_free_base(&proposal);
    end();
}

/* Version 0.1 answered these without a quorum. */
static void some_calls_go_on_when_the_leader_is_lost(void)
{
    begin_without_users(TOKEN_SIMPLE);
    int32_t status = call("/etcdserverpb.Auth/AuthStatus", VIEW(""));
    int32_t login = call("/etcdserverpb.Auth/Authenticate", VIEW(""));
    port_set_leader(&p, 0);
    int32_t list = call("/etcdserverpb.Auth/UserList", VIEW(""));
    CU_ASSERT_EQUAL(p.actors.apply->count, 2);
    answer(p.actors.apply, QUERY_REVISION, NULL);
    answer(p.actors.apply, QUERY_REVISION, NULL);
    caller_expect(&c, status, "0", "");
    caller_expect(&c, login, "9", "etcdserver: authentication is not enabled");
    CU_ASSERT_FALSE(caller_answer(&c, list)->closed);
    (void)call("/etcdserverpb.Maintenance/MoveLeader", VIEW("\x08\x05"));
    struct msg *question = harness_find(p.actors.raft, RAFT_STATUS);
    CU_ASSERT_PTR_NOT_NULL(question);
    msg_free_base(&question);
    end();
}

/* ---- changes between two steps -------------------------------------------------------------------- */

static void a_node_that_has_missed_all_users_changes_no_member(void)
{
    begin_without_users(TOKEN_SIMPLE);
    (void)call("/etcdserverpb.Cluster/MemberRemove", VIEW("\x08\x05"));
    answer(p.actors.raft, QUERY_REVISION, NULL);
    int32_t id = call("/etcdserverpb.Cluster/MemberRemove", VIEW("\x08\x06"));
    CHANGE(AUTH_USER_ADD, .user = "root");
    CHANGE(AUTH_USER_GRANT, .user = "root", .role = "root");
    CHANGE(AUTH_ENABLE);
    answer(p.actors.raft, QUERY_REVISION, NULL);
    caller_expect(&c, id, WRONG_TOKEN);
    end();
}

/* The log has the entry that enables authentication, and the node has not applied it. */
static void no_lease_is_renewed_while_the_rights_are_in_doubt(void)
{
    begin_without_users(TOKEN_SIMPLE);
    struct client_state *state = MSG_NEW(struct client_state, CLIENT_STATE, NULL);
    state->leader_id = 20;
    state->rights_in_doubt = true;
    ACTOR_SEND(p.client, state);
    int32_t id = call("/etcdserverpb.Lease/LeaseKeepAlive", VIEW("\x08\x05"));
    CHANGE(AUTH_USER_ADD, .user = "root");
    CHANGE(AUTH_USER_GRANT, .user = "root", .role = "root");
    CHANGE(AUTH_ENABLE);
    answer(p.actors.raft, QUERY_REVISION, NULL);
    caller_expect(&c, id, WRONG_TOKEN);
    struct command command;
    struct bytes keep = {0};
    CU_ASSERT_NOT_EQUAL_FATAL(port_take_propose(&p, &command, &keep), 0); /* only the key for the node's tokens */
    CU_ASSERT_EQUAL(command_innermost(bytes_view(&keep)).data[1], COMMAND_AUTH);
    bytes_free(&keep);
    CU_ASSERT_EQUAL(p.actors.raft->count, 0);
    end();
}

/* A check with a read of its own would miss a key that is attached between the two reads. */
static void the_keys_of_a_lease_are_checked_in_the_answer(void)
{
    begin(TOKEN_SIMPLE);
    int32_t id = call("/etcdserverpb.Lease/LeaseTimeToLive", VIEW("\x08\x05\x10\x01"));
    answer(p.actors.raft, QUERY_LEASE_TTL, "a");
    caller_expect(&c, id, "0", "");
    id = call("/etcdserverpb.Lease/LeaseTimeToLive", VIEW("\x08\x05\x10\x01"));
    answer(p.actors.raft, QUERY_LEASE_TTL, "c");
    caller_expect(&c, id, DENIED);
    end();
}

/* The transaction puts a with lease 5, or else with lease 6. Lease 5 has the key b. */
static void a_revocation_begins_the_check_of_leases_again(void)
{
    begin(TOKEN_SIMPLE);
    int32_t id =
        call("/etcdserverpb.KV/Txn", VIEW("\x12\x07\x12\x05\x0a\x01\x61\x18\x05\x1a\x07\x12\x05\x0a\x01\x61\x18\x06"));
    answer(p.actors.raft, QUERY_LEASE_TTL, "b");
    CHANGE(AUTH_ROLE_REVOKE, .role = "r", .key = VIEW("b"));
    answer(p.actors.raft, QUERY_LEASE_TTL, NULL);
    answer(p.actors.raft, QUERY_LEASE_TTL, "b");
    caller_expect(&c, id, DENIED);
    end();
}

/* port_end checks that the actor stops, and that all credits are back. */
static void clients_leave_while_their_checks_wait(void)
{
    begin(TOKEN_SIMPLE);
    (void)caller_unary(&c, PUT, KEY_A,
                       (const struct http2_client_header[]){{"authorization", "Basic dTp4"}, {NULL, NULL}});
    answer(p.actors.raft, QUERY_REVISION, NULL);
    (void)call(PUT, KEY_C);
    (void)call("/etcdserverpb.Watch/Watch", VIEW("\x0a\x03\x0a\x01\x63"));
    caller_close(&c);
    c = caller_open(&p);
    answer(p.actors.raft, QUERY_REVISION, NULL);
    answer(p.actors.raft, QUERY_REVISION, NULL);
    struct msg *job = harness_take(p.actors.password);
    job->kind = CLIENT_PASSWORD;
    actor_send_base(p.client, &job);
    port_run(&p);
    CU_ASSERT_EQUAL(p.actors.raft->count + p.actors.watch->count, 0);
    end();
}

SUITE("client access", TEST(a_simple_token_lives_while_it_is_used),
      TEST(an_unused_token_expires_unless_another_actor_has_renewed_it),
      TEST(a_simple_token_that_would_outlive_its_time_is_refused), TEST(calls_without_a_user_get_a_share_of_the_bytes),
      TEST(wrong_signatures_are_checked_once_and_only_some_in_a_second),
      TEST(a_full_table_drops_sessions_that_expire_early), TEST(an_old_copy_denies_no_write_during_an_election),
      TEST(some_calls_go_on_when_the_leader_is_lost), TEST(a_node_that_has_missed_all_users_changes_no_member),
      TEST(no_lease_is_renewed_while_the_rights_are_in_doubt), TEST(the_keys_of_a_lease_are_checked_in_the_answer),
      TEST(a_revocation_begins_the_check_of_leases_again), TEST(clients_leave_while_their_checks_wait))
