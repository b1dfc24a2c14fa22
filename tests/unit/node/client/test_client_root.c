/* SPDX-License-Identifier: Apache-2.0 */
/* test_client_root.c: auth.root_password_file in the races and idle times that real processes cannot show reliably. */
#include "client_harness.h"

#include "auth/password.h"

#define CLUSTER_ID  10
#define MODIFIED_MS 5000
#define CHANGE(...) change(&(struct auth_change){.kind = __VA_ARGS__})

static struct port p;

static void change(const struct auth_change *what)
{
    struct buffer encoded = {0};
    struct client_auth *m = MSG_NEW(struct client_auth, CLIENT_AUTH, release_client_auth);
    auth_change_encode(what, &encoded);
    m->change = (struct bytes){.data = encoded.data, .size = encoded.size};
    ACTOR_SEND(p.client, m);
}

/* As another node would, with a file of this version. */
static void store(const char *password, uint64_t version)
{
    struct auth_change what = {.kind = AUTH_USER_PASSWORD, .user = "root", .form_0_4 = true};
    password_hash_stamped(password, 4, CLUSTER_ID, version, what.hash);
    change(&what);
}

static void catch_up(void)
{
    port_run(&p);
    struct read_request *m = (struct read_request *)harness_find(p.actors.raft, RAFT_READ);
    CU_ASSERT_PTR_NOT_NULL_FATAL(m);
    struct result *result = result_create();
    result->applied_index = 1;
    port_reply(&p, m->request_id, result);
    MSG_FREE(m);
}

static void run_bcrypt(enum password_kind expected)
{
    struct password_job *job = (struct password_job *)harness_find(p.actors.password, expected);
    CU_ASSERT_PTR_NOT_NULL_FATAL(job);
    if (expected == PASSWORD_HASH) {
        password_hash_stamped(job->password, 4, job->cluster_id, job->version, job->hash);
    } else {
        job->error = password_matches(job->password, job->hash) ? OK : ERR_LOGIN_FAILED;
    }
    job->base.kind = CLIENT_PASSWORD;
    ACTOR_SEND(p.client, job);
    port_run(&p);
}

static uint64_t take_proposal(void)
{
    struct command command;
    struct bytes kept = {0};
    uint64_t id = port_take_propose(&p, &command, &kept);
    bytes_free(&kept);
    return id;
}

/* Authentication is on, and the node's file has the password "mine". */
static void begin(const char *stored, uint64_t version)
{
    port_prepare(&p);
    p.settings->client_index = 0;
    strcpy(p.settings->config.auth.root_password_file, "/secret");
    p.actors.checking_count = 1;
    p.actors.password = harness_receiver();
    port_start(&p);
    struct client_auth *m = MSG_NEW(struct client_auth, CLIENT_AUTH, release_client_auth);
    m->all = auth_create();
    ACTOR_SEND(p.client, m);
    CHANGE(AUTH_USER_ADD, .user = "root");
    CHANGE(AUTH_USER_GRANT, .user = "root", .role = "root");
    store(stored, version);
    CHANGE(AUTH_ENABLE);
    struct client_root_password *file = MSG_NEW(struct client_root_password, CLIENT_ROOT_PASSWORD, NULL);
    file->file = (struct password_file){.password = "mine", .modified_ms = MODIFIED_MS};
    ACTOR_SEND(p.client, file);
    catch_up();
    run_bcrypt(PASSWORD_CHECK);
}

static void end(void)
{
    port_end(&p);
    actor_destroy(p.actors.password);
}

static void expect_idle(void)
{
    port_wait(&p, p.now_us + 600 * SECOND);
    CU_ASSERT_EQUAL(p.actors.raft->count, 0);
    CU_ASSERT_EQUAL(p.actors.password->count, 0);
}

static void a_matching_or_outdated_file_causes_no_further_work(void)
{
    static const struct {
        const char *password;
        uint64_t version;
    } stored[] = {{"mine", 1}, {"other", MODIFIED_MS}, {"other", MODIFIED_MS + 1}};
    for (size_t i = 0; i < ARRAY_COUNT(stored); i++) {
        begin(stored[i].password, stored[i].version);
        expect_idle();
        port_set_leader(&p, 21);
        CHANGE(AUTH_USER_ADD, .user = "ann");
        catch_up();
        expect_idle();
        end();
    }
}

static void the_loser_of_a_race_does_not_set_the_same_password_again(void)
{
    begin("old", 1);
    run_bcrypt(PASSWORD_HASH);
    uint64_t id = take_proposal();
    store("mine", MODIFIED_MS - 1);
    struct result *result = result_create();
    result->error = ERR_RIGHTS_CHANGED;
    port_reply(&p, id, result);
    catch_up();
    run_bcrypt(PASSWORD_CHECK);
    expect_idle();
    end();
}

static void a_rejected_proposal_is_retried_without_bcrypt(void)
{
    begin("old", 1);
    run_bcrypt(PASSWORD_HASH);
    port_refuse(&p, take_proposal(), ERR_NOT_AGREED);
    CU_ASSERT_EQUAL(p.actors.raft->count, 0);
    port_wait(&p, p.now_us + 2 * SECOND);
    catch_up();
    (void)take_proposal();
    CU_ASSERT_EQUAL(p.actors.password->count, 0);
    end();
}

static void a_request_in_flight_is_not_served_once_authentication_is_off(void)
{
    begin("mine", 1);
    struct caller c = caller_open(&p);
    int32_t id = http2_client_request(c.client, "/etcdserverpb.KV/Put", NULL, false, false);
    caller_run(&c);
    CHANGE(AUTH_DISABLE);
    port_run(&p);
    struct msg *own_read = harness_find(p.actors.raft, RAFT_READ);
    msg_free_base(&own_read);
    http2_client_data(c.client, id,
                      VIEW("\0\0\0\0\x03\x0a\x01"
                           "a"),
                      true);
    caller_run(&c);
    catch_up();
    caller_expect(&c, id, "3", "etcdserver: user name is empty");
    CU_ASSERT_EQUAL(p.actors.raft->count, 0);
    caller_close(&c);
    end();
}

SUITE("client root password", TEST(a_matching_or_outdated_file_causes_no_further_work),
      TEST(the_loser_of_a_race_does_not_set_the_same_password_again),
      TEST(a_rejected_proposal_is_retried_without_bcrypt),
      TEST(a_request_in_flight_is_not_served_once_authentication_is_off))
