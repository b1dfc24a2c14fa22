/* SPDX-License-Identifier: Apache-2.0 */
/* arguments.c: reads the command line into struct cli_arguments, with the option values that only holdfastctl has. */
#include "arguments.h"

#include "cli/commands.h"
#include "cli/connection/password.h"
#include "text.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

bool cli_parse_lease(const char *text, int64_t *out)
{
    char *end = NULL;
    errno = 0;
    unsigned long long value = strtoull(text, &end, 16); /* negative ids are printed in this form, too */
    if (errno != 0 || end == text || *end != '\0' || *text == '-' || *text == ' ') {
        return false;
    }
    *out = (int64_t)value;
    return true;
}

/* ---- endpoints ------------------------------------------------------------------------------------------- */

#define ENDPOINT_BLANKS " \t\r\n"

/*
 * Parse one endpoint: "host:port", "http://host:port/", "https://host:port/", "unix://PATH" or "unixs://PATH". On error
 * return false and write what is wrong to `problem`.
 */
static bool take_endpoint(const char *text, size_t size, char *out, enum endpoint_scheme *scheme, char *problem)
{
    static const char http[] = "http://";
    static const char https[] = "https://";
    const char *whole = text;
    int whole_size = (int)size;
    *scheme = SCHEME_NONE;
    char stray[TEXT_STRAY_MAX];
    if (text_find_stray(view_of(text, size), stray)) {
        (void)snprintf(problem, USAGE_PROBLEM_MAX, "has a character that no address has: %s", stray);
        return false;
    }
    if (size >= strlen(http) && strncasecmp(text, http, strlen(http)) == 0) {
        text += strlen(http);
        size -= strlen(http);
        *scheme = SCHEME_HTTP;
    } else if (size >= strlen(https) && strncasecmp(text, https, strlen(https)) == 0) {
        text += strlen(https);
        size -= strlen(https);
        *scheme = SCHEME_HTTPS;
    }
    size -= size > 0 && text[size - 1] == '/';
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    if (size <= MEMBER_ADDRESS_MAX) {
        memcpy(out, text, size);
        out[size] = '\0';
    }
    if (size <= MEMBER_ADDRESS_MAX && *scheme == SCHEME_NONE && address_socket_path(out) != NULL) {
        *scheme = address_is_plain(out) ? SCHEME_HTTP : SCHEME_HTTPS;
    } else if (size > MEMBER_ADDRESS_MAX || address_split(out, host, sizeof(host), &port) != OK) {
        (void)snprintf(problem, USAGE_PROBLEM_MAX,
                       "has \"%.*s\", which is not an address; expected host:port,host:port", whole_size, whole);
        return false;
    }
    return true;
}

bool cli_take_endpoints(const char *value, void *values, char *problem)
{
    struct cli_arguments *a = values;
    /* the parser passes the default first, so a second call has a given value */
    a->endpoints_given = a->endpoint_count > 0;
    const char *inherited = getenv("HOLDFASTCTL_ENDPOINTS");
    a->endpoints_inherited = inherited != NULL && value == inherited;
    a->endpoint_count = 0;
    while (*value != '\0') {
        value += strspn(value, ENDPOINT_BLANKS);
        size_t size = strcspn(value, ",");
        const char *next = value + size + (value[size] == ',');
        while (size > 0 && strchr(ENDPOINT_BLANKS, value[size - 1]) != NULL) {
            size--;
        }
        if (size > 0 && a->endpoint_count == ENDPOINTS_MAX) {
            (void)snprintf(problem, USAGE_PROBLEM_MAX, "has too many addresses; expected %d at most", ENDPOINTS_MAX);
            return false;
        }
        if (size > 0 &&
            !take_endpoint(value, size, a->endpoints[a->endpoint_count], &a->schemes[a->endpoint_count], problem)) {
            return false;
        }
        a->endpoint_count += size > 0;
        value = next;
    }
    (void)snprintf(problem, USAGE_PROBLEM_MAX, "names no address; expected host:port,host:port");
    return a->endpoint_count > 0;
}

/* ---- the command line ------------------------------------------------------------------------------------ */

#define TTL_DEFAULT_S 10
#define TTL_MAX_S     1000000000

bool cli_take_ttl(const char *value, void *values, char *problem)
{
    struct cli_arguments *arguments = values;
    uint64_t ms = 0;
    if (!usage_time(value, &ms) || ms % 1000 != 0 || ms == 0 || ms / 1000 > TTL_MAX_S) {
        (void)snprintf(problem, USAGE_PROBLEM_MAX,
                       "is not a time in whole seconds, at least 1s; expected 30s, 5m, 24h");
        return false;
    }
    arguments->ttl_s = (uint32_t)(ms / 1000);
    arguments->has_ttl = true;
    return true;
}

bool cli_is_typed(const char *value, const char *variable)
{
    return value != NULL && value != getenv(variable);
}

int cli_arguments_parse(int argc, char **argv, struct cli_arguments *out)
{
    struct usage_line line;
    int code = usage_parse(&cli_program, argc, argv, out, &line);
    memcpy(out->set_values, line.set_values, sizeof(out->set_values));
    if (code != USAGE_GO_ON) {
        return code;
    }
    if (!out->has_ttl) {
        out->ttl_s = TTL_DEFAULT_S;
    }
    out->cluster_typed = (out->endpoints_given && !out->endpoints_inherited) ||
                         cli_is_typed(out->user_config, "HOLDFASTCTL_CONFIG") ||
                         cli_is_typed(out->node_config, "HOLDFASTCTL_NODE_CONFIG");
    out->usage = line.command;
    out->word_count = line.word_count;
    memcpy(out->words, line.words, sizeof(out->words));
    out->command = line.user_command;
    return USAGE_GO_ON;
}

void cli_arguments_free(struct cli_arguments *a)
{
    for (size_t i = 0; i < ARRAY_COUNT(a->set_values); i++) {
        mem_free(a->set_values[i]);
        a->set_values[i] = NULL;
    }
    password_free(&a->password);
    password_free(&a->new_password);
}

const void *cli_arguments_of_set(const struct cli_arguments *a, const struct usage_set *set)
{
    size_t i = 0;
    while (i < cli_program.set_count && cli_program.sets[i] != set) {
        i++;
    }
    ASSERT(i < cli_program.set_count && a->set_values[i] != NULL);
    return a->set_values[i];
}

/*
 * Moves a password from the command line into *out. `value` is the whole value of an option, and `password` is the part
 * of it that is the password, or NULL. A value from the environment variable `variable` stays as it is, because child
 * processes may need it.
 */
static void take_password(const char *value, const char *password, const char *variable, char **out)
{
    if (password != NULL && (variable == NULL || value != getenv(variable))) {
        password_free(out);
        *out = password_take(password);
    }
}

static const char *after_colon(const char *text)
{
    const char *colon = text != NULL ? strchr(text, ':') : NULL;
    return colon != NULL ? colon + 1 : NULL;
}

void cli_arguments_take_passwords(struct cli_arguments *a)
{
    /* As in etcdctl, a colon belongs to the name if the password has an option of its own. */
    a->user_is_name = cli_is_typed(a->password_option, "HOLDFASTCTL_PASSWORD") ||
                      cli_is_typed(a->password_file, "HOLDFASTCTL_PASSWORD_FILE");
    bool repeats = after_colon(a->user) != NULL && a->password_option != NULL &&
                   strcmp(after_colon(a->user), a->password_option) == 0;
    a->user_is_name = a->user_is_name && !repeats && a->user != getenv("HOLDFASTCTL_USER");
    const char *in_user = a->user_is_name ? NULL : after_colon(a->user);
    take_password(a->user, in_user, "HOLDFASTCTL_USER", &a->password);
    take_password(a->password_option, a->password_option, "HOLDFASTCTL_PASSWORD", &a->password);
    /* A password or a password file on the command line takes precedence over the environment. */
    const char *inherited = in_user != NULL ? in_user : a->password_option;
    bool file_given = cli_is_typed(a->password_file, "HOLDFASTCTL_PASSWORD_FILE");
    if (a->password == NULL && inherited != NULL && !file_given) {
        a->password = mem_strdup(inherited);
    }
    if (a->usage->run == command_user_add && !a->no_password && a->new_password_option == NULL &&
        a->new_password_file == NULL) {
        take_password(a->words[2], after_colon(a->words[2]), NULL, &a->new_password);
    }
    take_password(a->new_password_option, a->new_password_option, NULL, &a->new_password);
}

int cli_misuse(const struct cli_arguments *arguments, const char *problem)
{
    usage_mistake(&cli_program, arguments->usage, problem);
    return CLI_USAGE;
}
