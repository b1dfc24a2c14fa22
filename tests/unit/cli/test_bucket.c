/* SPDX-License-Identifier: Apache-2.0 */
/* Shows that the places of an archive keep the contract of bucket.h. */
#include "long_run.h"
#include "scratch.h"

#include "cli/backup/storage/bucket.h"

#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static pid_t server;
static struct config_backup settings;
static struct bucket *bucket;
static struct problem problem;
static struct buffer content;
static struct {
    size_t count;
    uint64_t bytes;
    char last[BUCKET_NAME_MAX + 1];
} listed;

static void begin(void)
{
    scratch_make();
    CU_ASSERT_FATAL(shell("mkdir place"));
    settings = (struct config_backup){0};
    snprintf(settings.to, sizeof(settings.to), "%s/place", scratch);
    CU_ASSERT_EQUAL_FATAL(bucket_open(&settings, &bucket, &problem), OK);
}

/* Starts tests/harness/s3_server.py with the bucket "place". origin: scheme and host. */
static void begin_s3(const char *origin, const char *to)
{
    int port = 0, ends[2];
    scratch_make();
    CU_ASSERT_FATAL(
        shell("mkdir place && printf '[other]\\naws_session_token = no\\n[default]\\naws_access_key_id=KEY\\r\\n"
              "# a comment\\n aws_secret_access_key = se/cr+et\\n' | tee .credentials >credentials"));
    CU_ASSERT_FATAL(strncmp(origin, "https", 5) != 0 ||
                    shell("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost "
                          "-keyout .key -out .certificate 2>/dev/null"));
    CU_ASSERT_FATAL(pipe(ends) == 0 && setenv("no_proxy", "*", 1) == 0);
    server = fork();
    if (server == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        dup2(ends[1], STDOUT_FILENO);
        setenv("PYTHONPATH", "tests", 1);
        execl("/usr/bin/python3", "/usr/bin/python3", "-m", "harness.s3_server", scratch, "0", (char *)NULL);
        _exit(1);
    }
    close(ends[1]);
    FILE *output = fdopen(ends[0], "r");
    CU_ASSERT_FATAL(server > 0 && fscanf(output, "%d", &port) == 1);
    fclose(output);
    settings = (struct config_backup){0};
    snprintf(settings.to, sizeof(settings.to), "%s", to);
    snprintf(settings.s3_endpoint, sizeof(settings.s3_endpoint), "%s:%d/", origin, port);
    snprintf(settings.s3_credentials_file, sizeof(settings.s3_credentials_file), "%s/credentials", scratch);
    CU_ASSERT_EQUAL_FATAL(bucket_open(&settings, &bucket, &problem), OK);
}

static void end(void)
{
    bucket_close(&bucket);
    buffer_free(&content);
    if (server != 0) {
        kill(server, SIGKILL);
        waitpid(server, NULL, 0);
        server = 0;
    }
    scratch_remove();
}

static void note_file(void *context, const char *name, uint64_t bytes)
{
    UNUSED(context);
    listed.count++;
    listed.bytes += bytes;
    snprintf(listed.last, sizeof(listed.last), "%s", name);
}

static enum err list(const char *folder)
{
    memset(&listed, 0, sizeof(listed));
    return bucket_list(bucket, folder, note_file, NULL, &problem);
}

static enum err put(const char *name, const char *text)
{
    return bucket_put(bucket, name, view_of_text(text), &problem);
}

static bool has(const char *name, struct view expected)
{
    return bucket_get(bucket, name, &content, &problem) == OK &&
           view_equal(view_of(content.data, content.size), expected);
}

static bool says(const char *words)
{
    return strstr(problem.text, words) != NULL;
}

static void check_the_contract(void)
{
    static uint8_t large[(3 << 20) + 17];
    uint64_t state = 1;
    for (size_t i = 0; i < sizeof(large); i++) {
        large[i] = (uint8_t)random_next(&state);
    }
    CU_ASSERT_TRUE(bucket_check(bucket, "", &problem) == OK && bucket_check(bucket, "a/b/", &problem) == OK);
    CU_ASSERT_TRUE(shell("test -z \"$(find place -name a -o -name '.*')\""));
    CU_ASSERT_TRUE(list("") == OK && listed.count == 0);
    CU_ASSERT_EQUAL(bucket_put(bucket, "a/b/large", view_of(large, sizeof(large)), &problem), OK);
    CU_ASSERT_EQUAL(put("empty", ""), OK);
    CU_ASSERT_TRUE(has("a/b/large", view_of(large, sizeof(large))) && has("empty", view_of_text("")));
    for (int i = 0; i < 25; i++) {
        char name[32];
        snprintf(name, sizeof(name), "ab/%d-x_y.z", i);
        CU_ASSERT_EQUAL(put(name, "12"), OK);
    }
    CU_ASSERT_TRUE(list("") == OK && listed.count == 27 && listed.bytes == sizeof(large) + 50);
    CU_ASSERT_TRUE(list("a/") == OK && listed.count == 1 && strcmp(listed.last, "a/b/large") == 0);
    CU_ASSERT_TRUE(list("none/") == OK && listed.count == 0);

    CU_ASSERT_EQUAL(bucket_remove(bucket, "a/b/large", &problem), OK);
    CU_ASSERT_EQUAL(bucket_remove(bucket, "a/b/large", &problem), OK);
    CU_ASSERT_TRUE(bucket_get(bucket, "a/b/large", &content, &problem) == ERR_NOT_FOUND && says("/a/b/large"));
    CU_ASSERT_TRUE(put("../outside", "x") == ERR_IO && put("a b", "x") == ERR_IO && says("such a name"));
}

static void check_that_the_place_is_missing(const char *words)
{
    CU_ASSERT_TRUE(list("") == ERR_IO && says(words) && says(settings.to));
    CU_ASSERT_TRUE(put("a/b", "x") == ERR_IO && says(words));
    CU_ASSERT_TRUE(bucket_check(bucket, "a/", &problem) == ERR_IO && says(words));
    CU_ASSERT_TRUE(bucket_get(bucket, "a/b", &content, &problem) == ERR_IO && says(words));
    CU_ASSERT_TRUE(bucket_remove(bucket, "a/b", &problem) == ERR_IO && says(words));
}

static void a_directory_keeps_the_contract(void)
{
    begin();
    check_the_contract();
    CU_ASSERT_TRUE(shell("test ! -e place/a && test -z \"$(find place/* -perm /o=rwx)\""));
    CU_ASSERT_TRUE(shell("truncate -s 257M place/huge"));
    CU_ASSERT_EQUAL(bucket_get(bucket, "huge", &content, &problem), ERR_TOO_LARGE);
    CU_ASSERT_TRUE(shell("rm -r place"));
    check_that_the_place_is_missing("does not exist");
    end();
}

static void unfinished_files_are_not_listed_and_old_ones_go(void)
{
    begin();
    CU_ASSERT_TRUE(shell("cd place && mkdir a lost+found && touch lost+found/1 a/.unfinished-1 && "
                         "touch -d '2 days ago' a/.unfinished-2 a/.other"));
    CU_ASSERT_TRUE(list("") == OK && listed.count == 0);
    CU_ASSERT_TRUE(shell("cd place/a && test -e .unfinished-1 && test ! -e .unfinished-2 && test -e .other"));
    end();
}

static void a_configuration_without_a_place_is_refused(void)
{
    settings = (struct config_backup){0};
    CU_ASSERT_TRUE(bucket_open(&settings, &bucket, &problem) == ERR_CONFIG && says("names no archive"));
}

static void s3_keeps_the_contract(void)
{
    begin_s3("http://127.0.0.1", "s3://place/some/path");
    CU_ASSERT_TRUE(shell("mkdir -p place/some/path && touch place/some/path2 'place/some/path/a&b'"));
    check_the_contract();
    CU_ASSERT_TRUE(shell("test -e place/some/path/empty && rm -r place"));
    check_that_the_place_is_missing("NoSuchBucket");
    end();
}

static void the_bucket_can_be_in_the_host_name(void)
{
    begin_s3("http://localhost", "s3://place");
    settings.s3_bucket_in_host = true;
    check_the_contract();
    CU_ASSERT_TRUE(shell("test -e place/empty && grep -q 'PUT /empty' .requests"));
    end();
}

static void the_certificate_of_the_server_is_checked(void)
{
    begin_s3("https://localhost", "s3://place/path/");
    CU_ASSERT_TRUE(put("a", "1") == ERR_IO && says("backup.s3_ca_file"));
    snprintf(settings.s3_ca_file, sizeof(settings.s3_ca_file), "%s/.certificate", scratch);
    CU_ASSERT_TRUE(put("a", "1") == OK && has("a", view_of_text("1")));
    end();
}

static void requests_are_repeated_after_errors_that_pass(void)
{
    begin_s3("http://127.0.0.1", "s3://place");
    check_the_contract();
    CU_ASSERT_TRUE(shell("echo 500 close cut > .faults") && put("a", "1234") == OK);
    CU_ASSERT_TRUE(shell("echo 503 cut 429 > .faults") && has("a", view_of_text("1234")));
    CU_ASSERT_TRUE(shell("echo none cut none 500 > .faults") && list("ab/") == OK && listed.count == 25);
    CU_ASSERT_TRUE(shell("echo cut > .faults") && bucket_remove(bucket, "a", &problem) == OK);
    if (is_long_run()) {
        CU_ASSERT_TRUE(shell("echo stall > .faults") && put("a", "1") == OK);
        CU_ASSERT_TRUE(shell("yes 500 | head -100 > .faults") && put("a", "1") == ERR_IO && says("500") &&
                       says("tried"));
    }
    end();
}

static void other_answers_are_neither_a_missing_file_nor_an_empty_list(void)
{
    begin_s3("http://127.0.0.1", "s3://place");
    CU_ASSERT_TRUE(shell("echo 200 > .faults") && list("") == ERR_IO && says("not answer with a list"));
    CU_ASSERT_TRUE(shell("echo 404 > .faults") && bucket_get(bucket, "a", &content, &problem) == ERR_IO);
    CU_ASSERT_TRUE(shell("echo 307 > .faults") && put("a", "1") == ERR_IO && says("redirects are not followed"));
    CU_ASSERT_TRUE(shell("echo 507 > .faults") && put("a", "1") == ERR_DISK_FULL);
    CU_ASSERT_TRUE(shell("test $(wc -l < .requests) = 4"));
    end();
}

static void credentials_are_read_for_each_request(void)
{
    begin_s3("http://127.0.0.1", "s3://place");
    CU_ASSERT_EQUAL(put("a", "1"), OK);
    CU_ASSERT_TRUE(shell("echo 'aws_session_token = to/ken==' >> .credentials") && put("a", "1") == ERR_IO &&
                   says("InvalidToken"));
    CU_ASSERT_TRUE(shell("cp .credentials credentials") && put("a", "1") == OK);
    CU_ASSERT_TRUE(shell("sed -i s/cr+et/wrong/ credentials") && put("a", "1") == ERR_IO &&
                   says("SignatureDoesNotMatch"));
    CU_ASSERT_FALSE(says("wrong") || says("to/ken"));
    CU_ASSERT_TRUE(shell(": > credentials") && put("a", "1") == ERR_IO && says("has no credentials"));
    CU_ASSERT_TRUE(shell("rm credentials") && put("a", "1") == ERR_IO && says("cannot be read"));

    settings.s3_credentials_file[0] = '\0';
    setenv("AWS_SECRET_ACCESS_KEY", "se/cr+et", 1);
    setenv("AWS_SESSION_TOKEN", "to/ken==", 1);
    CU_ASSERT_TRUE(unsetenv("AWS_ACCESS_KEY_ID") == 0 && put("a", "1") == ERR_IO && says("there are no credentials"));
    CU_ASSERT_TRUE(setenv("AWS_ACCESS_KEY_ID", "KEY", 1) == 0 && put("a", "1") == OK);
    strcpy(settings.s3_region, "eu-west-1");
    CU_ASSERT_TRUE(put("a", "1") == ERR_IO && says("region"));
    end();
}

/* `command` prints a file of credentials. */
static bool signs_with(const char *command)
{
    return shell("{ %s; } > credentials", command) && put("a", "1") == OK;
}

static void credentials_are_found_in_any_form_of_their_file(void)
{
    begin_s3("http://127.0.0.1", "s3://place");
    /* The file begins with [other], whose token is wrong. */
    CU_ASSERT_TRUE(signs_with("printf '\\357\\273\\277'; cat .credentials"));
    CU_ASSERT_TRUE(signs_with("tail -n 4 .credentials; printf '\\357\\273\\277'; head -n 2 .credentials"));
    CU_ASSERT_TRUE(signs_with("sed 's/default/ profile default /' .credentials"));
    CU_ASSERT_TRUE(signs_with("cat .credentials; echo 'credential_process = false'"));
    CU_ASSERT_TRUE(!signs_with("iconv -t UTF-16 .credentials") && says("credentials is saved as UTF-16"));
    CU_ASSERT_TRUE(!signs_with("printf '\\342\\200\\213'; cat .credentials") && says("credentials:1: ") &&
                   says("U+200B"));
    CU_ASSERT_TRUE(!signs_with("sed 's/= se/=\\xc2\\xa0se/' .credentials") && says("credentials:6: ") &&
                   says("no-break space"));
    CU_ASSERT_FALSE(says("se/cr+et"));
    end();
}

/* ---- credential_process ------------------------------------------------------------------------------ */

/* The command notes each run in `runs`, and prints the file `answer`. */
static void begin_with_process(void)
{
    begin_s3("http://127.0.0.1", "s3://place");
    CU_ASSERT_FATAL(shell("echo \"credential_process = cd '$PWD' && echo >>runs && cat answer\" > credentials"));
}

/* expires: for date -d, or NULL. Its zone is not UTC. */
static bool process_answers(const char *secret, const char *expires)
{
    char field[256] = "";
    if (expires != NULL) {
        snprintf(field, sizeof(field), ", \"Expiration\": \"'$(TZ=ABC+11 date -d '%s' +%%FT%%T.25%%:z)'\"", expires);
    }
    return shell("echo '{\"Version\": 1, \"AccessKeyId\": \"KEY\", \"SecretAccessKey\": \"%s\"%s}' > answer", secret,
                 field);
}

static bool process_has_run(int times)
{
    return shell("test $(wc -l < runs) = %d", times);
}

static bool a_child_puts(void)
{
    pid_t child = fork();
    if (child == 0) {
        _exit(bucket_open(&settings, &bucket, &problem) == OK && put("a", "1") == OK ? 0 : 1);
    }
    int status = 0;
    return waitpid(child, &status, 0) == child && status == 0;
}

static void children_share_the_answer_of_a_process(void)
{
    begin_with_process();
    CU_ASSERT_TRUE(process_answers("se/cr+et", "5 hours") && a_child_puts() && a_child_puts() && put("a", "1") == OK);
    CU_ASSERT_TRUE(process_has_run(1));
    end();
}

static void the_process_runs_again_when_its_answer_has_expired_or_is_refused(void)
{
    begin_with_process();
    CU_ASSERT_TRUE(process_answers("se/cr+et", "1 second ago") && put("a", "1") == OK && put("a", "1") == OK);
    CU_ASSERT_TRUE(process_has_run(2));
    CU_ASSERT_TRUE(process_answers("se/cr+et", NULL) && put("a", "1") == OK && put("a", "1") == OK);
    CU_ASSERT_TRUE(process_has_run(3));

    CU_ASSERT_TRUE(shell("sed -i s,se/cr+et,rotated, .credentials") && process_answers("rotated", NULL));
    CU_ASSERT_TRUE(put("a", "1") == OK && process_has_run(4));
    CU_ASSERT_TRUE(shell("echo 'aws_session_token = to/ken==' >> .credentials"));
    CU_ASSERT_TRUE(put("a", "1") == ERR_IO && says("InvalidToken") && process_has_run(5));
    CU_ASSERT_TRUE(shell("sed -i 's,},\\, \"SessionToken\": \"to/ken==\"},' answer") && put("a", "1") == OK);
    end();
}

static void a_failing_process_is_explained_without_its_secrets(void)
{
    static const char *const cases[][2] = {
        {"echo SECRET; exit 3", "has ended with exit code 3"},
        {"kill -9 $$ # SECRET", "has ended with signal 9"},
        {"/no/SECRET 2>&-", "exit code 127"},
        {"yes SECRET", "has not ended"},
        {"echo SECRET", "expected a JSON object"},
        {"sed s/1/2/ answer", "\"Version\": 1"},
        {"sed s/KEY// answer", "no usable AccessKeyId"},
        {"sed \"s/SECRET/& Host:x/\" answer", "no usable SecretAccessKey"},
        {"sed s/-11:00/SECRET/ answer", "malformed Expiration"},
    };
    begin_s3("http://127.0.0.1", "s3://place");
    CU_ASSERT_TRUE(process_answers("SECRET", "1 hour"));
    for (size_t i = 0; i < ARRAY_COUNT(cases); i++) {
        CU_ASSERT_TRUE(shell("printf '%%s\\n' 'credential_process = cd %s; %s' > credentials", scratch, cases[i][0]));
        CU_ASSERT_TRUE(put("a", "1") == ERR_IO && says("the credential_process of ") && says(cases[i][1]));
        CU_ASSERT_FALSE(says("SECRET"));
    }
    CU_ASSERT_TRUE(shell("test ! -e .requests"));
    end();
}

SUITE("bucket", TEST(credentials_are_found_in_any_form_of_their_file), TEST(children_share_the_answer_of_a_process),
      TEST(the_process_runs_again_when_its_answer_has_expired_or_is_refused),
      TEST(a_failing_process_is_explained_without_its_secrets), TEST(s3_keeps_the_contract),
      TEST(the_bucket_can_be_in_the_host_name), TEST(the_certificate_of_the_server_is_checked),
      TEST(requests_are_repeated_after_errors_that_pass),
      TEST(other_answers_are_neither_a_missing_file_nor_an_empty_list), TEST(credentials_are_read_for_each_request),
      TEST(a_directory_keeps_the_contract), TEST(unfinished_files_are_not_listed_and_old_ones_go),
      TEST(a_configuration_without_a_place_is_refused))
