/* SPDX-License-Identifier: Apache-2.0 */
/* s3_process.c: see s3_process.h. */
#include "s3_process.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include <wordexp.h>

#define RUN_S            60
#define LOOK_EVERY_MS    10
#define OUTPUT_BYTES_MAX 65536
#define RENEW_BEFORE_S   300
#define NEVER            INT64_MAX
#define SHELL            "/bin/sh"
#define EXIT_NOT_RUN     127 /* as in a shell */

/* Times are seconds since 1970. renew_s <= expires_s. */
struct answer {
    uint64_t command; /* its checksum */
    int64_t renew_s, expires_s;
    struct s3_credentials credentials;
};

/*
 * Shared with the children. There is no lock, because a child may be killed at any time. If a write is cut off, or
 * mixed with another one, the checksum is wrong. The reader then runs the command.
 */
static struct kept {
    uint64_t checksum;
    struct answer answer;
} * kept;

void s3_process_prepare(void)
{
    if (kept == NULL) {
        kept = mmap(NULL, sizeof(*kept), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        ASSERT(kept != MAP_FAILED);
    }
}

static bool recall(struct answer *out)
{
    *out = kept->answer;
    return kept->checksum == checksum64(view_of(out, sizeof(*out)));
}

/*
 * Stores the answer for later requests. It is renewed RENEW_BEFORE_S before it expires, or after half of its remaining
 * time if that is later.
 */
static void keep(struct answer *answer, int64_t now_s)
{
    int64_t left_s = MAX(answer->expires_s - now_s, 0);
    answer->renew_s = answer->expires_s - MIN(left_s / 2, RENEW_BEFORE_S);
    kept->answer = *answer;
    kept->checksum = checksum64(view_of(answer, sizeof(*answer)));
}

bool s3_process_forget(void)
{
    bool was_kept = kept->checksum != 0;
    explicit_bzero(kept, sizeof(*kept));
    return was_kept;
}

/* ---- running the command ----------------------------------------------------------------------------- */

static bool has_shell(void)
{
    return access(SHELL, X_OK) == 0;
}

/* On a terminal the command may ask for a password. Elsewhere it gets a process group, so that all of it can be
 * killed. */
static _Noreturn void become(char *const *words, int output_fd)
{
    sigset_t none;
    sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    (void)signal(SIGPIPE, SIG_DFL);
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    bool ready = null_fd >= 0 && dup2(output_fd, STDOUT_FILENO) >= 0 && dup2(null_fd, STDIN_FILENO) >= 0;
    if (ready && !isatty(STDERR_FILENO)) {
        ready = setpgid(0, 0) == 0 && dup2(null_fd, STDERR_FILENO) >= 0;
    }
    if (ready) {
        (void)execvp(words[0], words);
    }
    _exit(EXIT_NOT_RUN);
}

/* Waits a moment for output, and takes all that has come. The output has room for OUTPUT_BYTES_MAX. */
static void take_output(struct pollfd *pipe_end, struct bytes *output)
{
    for (int wait_ms = LOOK_EVERY_MS; poll(pipe_end, 1, wait_ms) > 0; wait_ms = 0) {
        ssize_t got = read(pipe_end->fd, output->data + output->size, OUTPUT_BYTES_MAX - output->size);
        if (got <= 0) {
            pipe_end->fd = -1; /* poll then only waits */
            return;
        }
        output->size += (size_t)got;
    }
}

/* It waits for the end of the process, not of the pipe, which a daemon of the command may keep open. */
static enum err wait_for(pid_t pid, int fd, struct bytes *output, struct problem *why)
{
    uint64_t until_us = stopwatch_us() + RUN_S * UINT64_C(1000000);
    struct pollfd pipe_end = {.fd = fd, .events = POLLIN};
    int status = 0;
    for (pid_t ended = 0; ended == 0;) {
        ended = waitpid(pid, &status, WNOHANG);
        take_output(&pipe_end, output);
        if (ended == 0 && (output->size == OUTPUT_BYTES_MAX || stopwatch_us() > until_us)) {
            (void)kill(-pid, SIGKILL);
            (void)kill(pid, SIGKILL);
            (void)waitpid(pid, NULL, 0);
            problem_set(why, "has not ended within %d s and %d bytes of output", RUN_S, OUTPUT_BYTES_MAX);
            return ERR_CONFIG;
        }
    }
    if (WIFEXITED(status) && WEXITSTATUS(status) == EXIT_NOT_RUN && !has_shell()) {
        problem_set(why,
                    "cannot be run: its program is missing or not executable, or needs " SHELL ", which is missing");
        return ERR_CONFIG;
    }
    if (status != 0) {
        problem_set(why, "has ended with %s %d; run it as the same user to see why",
                    WIFEXITED(status) ? "exit code" : "signal",
                    WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
        return ERR_CONFIG;
    }
    return OK;
}

static enum err run_program(char *const *words, struct bytes *output, struct problem *why)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        problem_set(why, "cannot be run: %s", strerror(errno));
        return ERR_CONFIG;
    }
    pid_t pid = fork();
    if (pid == 0) {
        become(words, ends[1]);
    }
    if (pid < 0) {
        problem_set(why, "cannot be run: %s", strerror(errno));
    }
    (void)close(ends[1]);
    enum err error = pid > 0 ? wait_for(pid, ends[0], output, why) : ERR_CONFIG;
    (void)close(ends[0]);
    return error;
}

/* For a minimal container image. wordexp handles quotes and variables as a shell does, and rejects its operators. */
static enum err run_without_shell(const char *command, struct bytes *output, struct problem *why)
{
    wordexp_t words = {0};
    int code = wordexp(command, &words, WRDE_NOCMD);
    enum err error = ERR_CONFIG;
    if (code == 0 && words.we_wordc > 0) {
        error = run_program(words.we_wordv, output, why);
    } else {
        problem_set(why, "needs " SHELL ", which is missing; expected only a program and its arguments");
    }
    if (code == 0 || code == WRDE_NOSPACE) {
        wordfree(&words);
    }
    return error;
}

static enum err run(struct view command, struct bytes *output, struct problem *why)
{
    char *text = mem_zalloc(command.size + 1);
    memcpy(text, command.data, command.size);
    char shell[] = SHELL, option[] = "-c";
    char *const words[] = {shell, option, text, NULL};
    enum err error = has_shell() ? run_program(words, output, why) : run_without_shell(text, output, why);
    mem_free(text);
    return error;
}

/* ---- reading its output ------------------------------------------------------------------------------ */

/* A time of RFC 3339. A fraction of a second is dropped. */
static bool parse_time(const char *text, int64_t *out_s)
{
    struct tm parts = {0}, zone = {0};
    const char *rest = strptime(text, "%Y-%m-%dT%H:%M:%S", &parts);
    if (rest == NULL) {
        return false;
    }
    if (rest[0] == '.') {
        rest += 1 + strspn(rest + 1, "0123456789");
    }
    rest = strptime(rest, "%z", &zone);
    *out_s = (int64_t)timegm(&parts) - zone.tm_gmtoff;
    return rest != NULL && rest[0] == '\0';
}

static bool is_absent(const json_t *value)
{
    return value == NULL || json_is_null(value);
}

static enum err take_fields(const json_t *object, struct answer *out, struct problem *why)
{
    static const char *const names[S3_CREDENTIAL_COUNT] = {"AccessKeyId", "SecretAccessKey", "SessionToken"};
    if (json_integer_value(json_object_get(object, "Version")) != 1) {
        problem_set(why, "has printed no credentials; expected a JSON object with \"Version\": 1");
        return ERR_CONFIG;
    }
    for (enum s3_credential i = 0; i < S3_CREDENTIAL_COUNT; i++) {
        const json_t *value = json_object_get(object, names[i]);
        if (i == S3_TOKEN && is_absent(value)) {
            continue;
        }
        const char *text = json_string_value(value);
        if (text == NULL || (i != S3_TOKEN && text[0] == '\0') ||
            !s3_credentials_set(&out->credentials, i, view_of_text(text))) {
            problem_set(why, "has printed no usable %s; expected ASCII characters without blanks", names[i]);
            return ERR_CONFIG;
        }
    }
    const json_t *expiration = json_object_get(object, "Expiration");
    out->expires_s = NEVER;
    if (!is_absent(expiration) &&
        (!json_is_string(expiration) || !parse_time(json_string_value(expiration), &out->expires_s))) {
        problem_set(why, "has printed a malformed Expiration; expected a time such as 2026-12-28T14:05:00Z");
        return ERR_CONFIG;
    }
    return OK;
}

static enum err fetch(struct view command, struct answer *out, struct problem *why)
{
    struct bytes output = {.data = mem_alloc(OUTPUT_BYTES_MAX)};
    enum err error = run(command, &output, why);
    if (error == OK) {
        json_t *object = json_loadb((const char *)output.data, output.size, 0, NULL);
        error = take_fields(object, out, why);
        json_decref(object);
    }
    explicit_bzero(output.data, output.size);
    mem_free(output.data);
    return error;
}

/* While the old answer is valid, a failure of the command does no harm. */
static enum err renew(struct view command, bool is_known, struct answer *answer, struct problem *why)
{
    struct answer fresh = {.command = checksum64(command)};
    enum err error = fetch(command, &fresh, why);
    if (error == OK) {
        *answer = fresh;
    }
    explicit_bzero(&fresh, sizeof(fresh));
    int64_t now_s = time(NULL);
    if (error != OK && (!is_known || now_s >= answer->expires_s)) {
        return error;
    }
    keep(answer, now_s);
    return OK;
}

enum err s3_process_ask(struct view command, struct s3_credentials *out, struct problem *why)
{
    ASSERT(kept != NULL && command.size > 0);
    struct answer answer;
    bool is_known = recall(&answer) && answer.command == checksum64(command);
    enum err error = is_known && time(NULL) < answer.renew_s ? OK : renew(command, is_known, &answer, why);
    if (error == OK) {
        *out = answer.credentials;
    }
    explicit_bzero(&answer, sizeof(answer));
    return error;
}
