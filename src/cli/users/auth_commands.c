/* SPDX-License-Identifier: Apache-2.0 */
/* auth_commands.c: `holdfastctl auth`, `user` and `role`: etcd's Auth service, with the commands and texts of
 * etcdctl. */
#include "feature.h"
#include "cli/commands.h"
#include "cli/connection/members.h"
#include "cli/connection/password.h"
#include "cli/connection/session.h"
#include "cli/keys/key_range.h"
#include "cli/options.h"
#include "cli/output/escape.h"
#include "cli/output/listing.h"

#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#define SENTENCE_MAX 1024 /* room for a sentence with two names */

struct user_get_options {
    bool detail;
};

static const struct usage_option option_rows[] = {
    OPTION_FLAG(user_get_options, detail, "detail", "Also show each role's permissions"),
};
const struct usage_set user_get_options = OPTION_SET(user_get_options, option_rows);

/* ---- names and keys ------------------------------------------------------------------------------------- */

static void print_name(const char *before, const char *name, const char *after)
{
    fputs(before, stdout);
    escape_print(stdout, view_of_text(name), ESCAPE_ONE_LINE);
    fputs(after, stdout);
}

/* ---- calls ----------------------------------------------------------------------------------------------- */

static char *borrow(const char *text)
{
    return (char *)cli_binary(view_of_text(text)).data;
}

/* Ends a command about roles, and returns its exit code. A server that does not tell its status causes no warning. */
static enum cli_exit warn_if_not_enforced(const struct cli_arguments *a, enum cli_exit code)
{
    const struct cli_policy quietly = {.repeat = REPEAT_IF_UNAVAILABLE, .quiet = true};
    Etcdserverpb__AuthStatusResponse *status = NULL;
    struct cli_session session = {.arguments = a};
    if (code == CLI_OK && cli_call(&session, METHOD_AUTH_STATUS, NULL, quietly, &status) == CLI_OK) {
        if (!status->enabled) {
            fprintf(stderr, "holdfastctl: warning: permissions are not enforced, because authentication is off; see"
                            " holdfastctl auth enable\n");
        }
        cli_free(status);
    }
    cli_session_close(&session);
    return code;
}

static enum cli_exit change(const struct cli_arguments *a, enum method_kind method, const ProtobufCMessage *request,
                            const char *format, ...) PRINTF_LIKE(4, 5);

/* Make a change, and print the sentence if it has worked. */
static enum cli_exit change(const struct cli_arguments *a, enum method_kind method, const ProtobufCMessage *request,
                            const char *format, ...)
{
    struct cli_session session = {.arguments = a};
    enum cli_exit code = cli_call(&session, method, request, CLI_WRITE, NULL);
    cli_session_close(&session);
    if (code == CLI_OK && a->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_end(&l);
    } else if (code == CLI_OK) {
        char sentence[SENTENCE_MAX];
        va_list arguments;
        va_start(arguments, format);
        (void)vsnprintf(sentence, sizeof(sentence), format, arguments);
        va_end(arguments);
        print_name("", sentence, "\n");
    }
    return code;
}

/* One name in each line, or [{"name":...},...]. */
static void print_names(const struct cli_arguments *a, char *const *names, size_t count)
{
    struct listing l = {.json = a->output == OUTPUT_JSON};
    listing_array(&l, NULL);
    for (size_t i = 0; i < count; i++) {
        listing_object(&l, NULL);
        listing_text(&l, "name", NULL, names[i]);
        listing_close(&l);
        if (!l.json) {
            print_name("", names[i], "\n");
        }
    }
    listing_end(&l);
}

/* ---- roles ----------------------------------------------------------------------------------------------- */

int command_role_add(const struct cli_arguments *a)
{
    Etcdserverpb__AuthRoleAddRequest request;
    etcdserverpb__auth_role_add_request__init(&request);
    request.name = borrow(a->words[2]);
    enum cli_exit code = change(a, METHOD_AUTH_ROLE_ADD, &request.base, "Role %s created", request.name);
    return warn_if_not_enforced(a, code);
}

int command_role_delete(const struct cli_arguments *a)
{
    Etcdserverpb__AuthRoleDeleteRequest request;
    etcdserverpb__auth_role_delete_request__init(&request);
    request.role = borrow(a->words[2]);
    enum cli_exit code = change(a, METHOD_AUTH_ROLE_DELETE, &request.base, "Role %s deleted", request.role);
    return warn_if_not_enforced(a, code);
}

int command_role_list(const struct cli_arguments *a)
{
    Etcdserverpb__AuthRoleListResponse *response = NULL;
    struct cli_session session = {.arguments = a};
    enum cli_exit code = cli_call(&session, METHOD_AUTH_ROLE_LIST, NULL, CLI_READ, &response);
    cli_session_close(&session);
    if (code == CLI_OK) {
        print_names(a, response->roles, response->n_roles);
        cli_free(response);
    }
    return warn_if_not_enforced(a, code);
}

static void print_range(struct view key, struct view end)
{
    const struct view zero = view_of("", 1);
    fputs(end.size > 0 ? "\t[" : "\t", stdout);
    escape_print(stdout, end.size > 0 && view_equal(key, zero) ? view_of("", 0) : key, ESCAPE_ONE_LINE);
    if (view_equal(end, zero)) {
        printf(", <open ended>");
    } else if (end.size > 0) {
        struct bytes prefix_end = {0};
        printf(", ");
        escape_print(stdout, end, ESCAPE_ONE_LINE);
        putchar(')');
        if (cli_key_end(&key, NULL, true, false, &prefix_end) == NULL && view_equal(bytes_view(&prefix_end), end)) {
            printf(" (prefix ");
            escape_print(stdout, key, ESCAPE_ONE_LINE);
            putchar(')');
        }
        bytes_free(&prefix_end);
    }
    putchar('\n');
}

static bool allows(const Authpb__Permission *p, Authpb__Permission__Type type)
{
    return p->permtype == type || p->permtype == AUTHPB__PERMISSION__TYPE__READWRITE;
}

static void print_ranges(const char *title, const Etcdserverpb__AuthRoleGetResponse *role,
                         Authpb__Permission__Type type)
{
    puts(title);
    for (size_t i = 0; i < role->n_perm; i++) {
        if (allows(role->perm[i], type)) {
            print_range(cli_view(&role->perm[i]->key), cli_view(&role->perm[i]->range_end));
        }
    }
}

static const char *type_text(const Authpb__Permission *p)
{
    if (allows(p, AUTHPB__PERMISSION__TYPE__READ)) {
        return allows(p, AUTHPB__PERMISSION__TYPE__WRITE) ? "readwrite" : "read";
    }
    return allows(p, AUTHPB__PERMISSION__TYPE__WRITE) ? "write" : "";
}

/* Prints a role with its permissions, or only its name if `role` is NULL. */
static void print_role(struct listing *l, const char *name, const Etcdserverpb__AuthRoleGetResponse *role)
{
    if (!l->json) {
        print_name("Role ", name, "\n");
        if (role != NULL) {
            print_ranges("KV Read:", role, AUTHPB__PERMISSION__TYPE__READ);
            print_ranges("KV Write:", role, AUTHPB__PERMISSION__TYPE__WRITE);
        }
        return;
    }
    listing_object(l, NULL);
    listing_text(l, "name", NULL, name);
    if (role != NULL) {
        listing_array(l, "permissions");
        for (size_t i = 0; i < role->n_perm; i++) {
            const Authpb__Permission *p = role->perm[i];
            listing_object(l, NULL);
            listing_text(l, "type", NULL, type_text(p));
            listing_bytes(l, "key", cli_view(&p->key));
            listing_bytes(l, "range_end", cli_view(&p->range_end));
            listing_close(l);
        }
        listing_close(l);
    }
    listing_close(l);
}

static enum cli_exit show_role(const struct cli_arguments *a, struct listing *l, const char *name)
{
    Etcdserverpb__AuthRoleGetRequest request;
    etcdserverpb__auth_role_get_request__init(&request);
    request.role = borrow(name);
    Etcdserverpb__AuthRoleGetResponse *response = NULL;
    struct cli_session session = {.arguments = a};
    enum cli_exit code = cli_call(&session, METHOD_AUTH_ROLE_GET, &request.base, CLI_READ, &response);
    cli_session_close(&session);
    if (code == CLI_OK) {
        print_role(l, name, response);
        cli_free(response);
    }
    return code;
}

int command_role_get(const struct cli_arguments *a)
{
    struct listing l = {.json = a->output == OUTPUT_JSON};
    enum cli_exit code = show_role(a, &l, a->words[2]);
    if (code == CLI_OK) {
        listing_end(&l);
    }
    return warn_if_not_enforced(a, code);
}

/* KEY [RANGE_END] from words[at] on. The caller frees `end`. */
static enum cli_exit take_range(const struct cli_arguments *a, size_t at, struct view *key, struct bytes *end)
{
    bool has_end = a->word_count > at + 1;
    struct view range_end = view_of_text(has_end ? a->words[at + 1] : "");
    *key = view_of_text(a->words[at]);
    const char *problem = cli_key_end(key, has_end ? &range_end : NULL, a->prefix, a->from_key, end);
    if (key->size == 0) {
        *key = view_of("", 1); /* the least key */
    }
    return problem != NULL ? cli_misuse(a, problem) : CLI_OK;
}

int command_role_grant_permission(const struct cli_arguments *a)
{
    struct view key;
    struct bytes end = {0};
    enum cli_exit code = take_range(a, 4, &key, &end);
    if (code == CLI_OK) {
        Authpb__Permission permission = AUTHPB__PERMISSION__INIT;
        permission.permtype = (Authpb__Permission__Type)usage_choice(a->words[3], CLI_PERMISSIONS);
        permission.key = cli_binary(key);
        permission.range_end = cli_binary(bytes_view(&end));
        Etcdserverpb__AuthRoleGrantPermissionRequest request;
        etcdserverpb__auth_role_grant_permission_request__init(&request);
        request.name = borrow(a->words[2]);
        request.perm = &permission;
        code = change(a, METHOD_AUTH_ROLE_GRANT_PERMISSION, &request.base, "Role %s updated", request.name);
    }
    bytes_free(&end);
    return warn_if_not_enforced(a, code);
}

int command_role_revoke_permission(const struct cli_arguments *a)
{
    struct view key;
    struct bytes end = {0};
    enum cli_exit code = take_range(a, 3, &key, &end);
    if (code == CLI_OK) {
        Etcdserverpb__AuthRoleRevokePermissionRequest request;
        etcdserverpb__auth_role_revoke_permission_request__init(&request);
        request.role = borrow(a->words[2]);
        request.key = cli_binary(key);
        request.range_end = cli_binary(bytes_view(&end));
        code = change(a, METHOD_AUTH_ROLE_REVOKE_PERMISSION, &request.base, "Role %s updated", request.role);
    }
    bytes_free(&end);
    return warn_if_not_enforced(a, code);
}

/* ---- users ----------------------------------------------------------------------------------------------- */

/* Gets the password from the command line, a file or the terminal. NULL: an error has been printed. */
static char *new_password(const struct cli_arguments *a, const char *user)
{
    if (a->new_password != NULL && a->new_password[0] == '\0') {
        (void)cli_misuse(a, "the password is empty; to create a user without one, use --no-password");
        return NULL;
    }
    if (a->new_password != NULL) {
        return mem_strdup(a->new_password);
    }
    if (a->new_password_file != NULL || !isatty(STDIN_FILENO)) {
        return password_from_file(a->new_password_file != NULL ? a->new_password_file : "-");
    }
    char *password = password_ask("New password of", user);
    char *again = password != NULL ? password_ask("Repeat the new password of", user) : NULL;
    if (again == NULL || strcmp(password, again) != 0) {
        fprintf(stderr, "holdfastctl: %s; nothing was changed\n",
                again == NULL ? "no password was typed" : "the passwords differ");
        password_free(&password);
    }
    password_free(&again);
    return password;
}

int command_user_add(const struct cli_arguments *a)
{
    if (a->no_password && (a->new_password != NULL || a->new_password_file != NULL)) {
        return cli_misuse(a, "--no-password and a password are mutually exclusive");
    }
    Authpb__UserAddOptions options = AUTHPB__USER_ADD_OPTIONS__INIT;
    Etcdserverpb__AuthUserAddRequest request;
    etcdserverpb__auth_user_add_request__init(&request);
    options.no_password = a->no_password;
    request.options = &options;
    request.name = mem_strdup(a->words[2]);
    if (!a->no_password && a->new_password_option == NULL && a->new_password_file == NULL) {
        request.name[strcspn(request.name, ":")] = '\0'; /* NAME:PASSWORD */
    }
    request.password = a->no_password ? mem_strdup("") : new_password(a, request.name);
    enum cli_exit code = request.password == NULL
                             ? CLI_USAGE
                             : change(a, METHOD_AUTH_USER_ADD, &request.base, "User %s created", request.name);
    if (code == CLI_OK && a->no_password && a->cert_file == NULL) {
        fputs("holdfastctl: ", stderr);
        escape_print(stderr, view_of_text(request.name), ESCAPE_ONE_LINE);
        fprintf(stderr, " has no password, and needs a client certificate%s\n",
                strcmp(request.name, "root") == 0 ? "; without one, auth enable locks you out" : "");
    }
    password_free(&request.password);
    mem_free(request.name);
    return code;
}

int command_user_passwd(const struct cli_arguments *a)
{
    Etcdserverpb__AuthUserChangePasswordRequest request;
    etcdserverpb__auth_user_change_password_request__init(&request);
    request.name = borrow(a->words[2]);
    request.password = new_password(a, request.name);
    enum cli_exit code = request.password == NULL
                             ? CLI_USAGE
                             : change(a, METHOD_AUTH_USER_CHANGE_PASSWORD, &request.base, "Password updated");
    password_free(&request.password);
    return code;
}

int command_user_delete(const struct cli_arguments *a)
{
    Etcdserverpb__AuthUserDeleteRequest request;
    etcdserverpb__auth_user_delete_request__init(&request);
    request.name = borrow(a->words[2]);
    return change(a, METHOD_AUTH_USER_DELETE, &request.base, "User %s deleted", request.name);
}

int command_user_grant_role(const struct cli_arguments *a)
{
    Etcdserverpb__AuthUserGrantRoleRequest request;
    etcdserverpb__auth_user_grant_role_request__init(&request);
    request.user = borrow(a->words[2]);
    request.role = borrow(a->words[3]);
    enum cli_exit code = change(a, METHOD_AUTH_USER_GRANT_ROLE, &request.base, "Role %s is granted to user %s",
                                request.role, request.user);
    return warn_if_not_enforced(a, code);
}

int command_user_revoke_role(const struct cli_arguments *a)
{
    Etcdserverpb__AuthUserRevokeRoleRequest request;
    etcdserverpb__auth_user_revoke_role_request__init(&request);
    request.name = borrow(a->words[2]);
    request.role = borrow(a->words[3]);
    enum cli_exit code = change(a, METHOD_AUTH_USER_REVOKE_ROLE, &request.base, "Role %s is revoked from user %s",
                                request.role, request.name);
    return warn_if_not_enforced(a, code);
}

int command_user_list(const struct cli_arguments *a)
{
    Etcdserverpb__AuthUserListResponse *response = NULL;
    struct cli_session session = {.arguments = a};
    enum cli_exit code = cli_call(&session, METHOD_AUTH_USER_LIST, NULL, CLI_READ, &response);
    cli_session_close(&session);
    if (code == CLI_OK) {
        print_names(a, response->users, response->n_users);
        cli_free(response);
    }
    return code;
}

static void print_role_names(const char *name, const Etcdserverpb__AuthUserGetResponse *user)
{
    print_name("User: ", name, "\nRoles:");
    for (size_t i = 0; i < user->n_roles; i++) {
        print_name(" ", user->roles[i], "");
    }
    putchar('\n');
}

static enum cli_exit show_roles(const struct cli_arguments *a, const char *name,
                                const Etcdserverpb__AuthUserGetResponse *user)
{
    struct listing l = {.json = a->output == OUTPUT_JSON};
    enum cli_exit code = CLI_OK;
    listing_object(&l, NULL);
    listing_text(&l, "name", NULL, name);
    listing_array(&l, "roles");
    if (!l.json) {
        print_name("User: ", name, "\n");
    }
    for (size_t i = 0; code == CLI_OK && i < user->n_roles; i++) {
        if (!l.json) {
            putchar('\n');
        }
        if (CLI_OPTIONS(a, user_get_options)->detail &&
            strcmp(user->roles[i], "root") != 0) { /* the role root allows everything and need not exist */
            code = show_role(a, &l, user->roles[i]);
        } else {
            print_role(&l, user->roles[i], NULL);
        }
    }
    listing_end(&l);
    return code;
}

int command_user_get(const struct cli_arguments *a)
{
    Etcdserverpb__AuthUserGetRequest request;
    etcdserverpb__auth_user_get_request__init(&request);
    request.name = borrow(a->words[2]);
    Etcdserverpb__AuthUserGetResponse *user = NULL;
    struct cli_session session = {.arguments = a};
    enum cli_exit code = cli_call(&session, METHOD_AUTH_USER_GET, &request.base, CLI_READ, &user);
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    if (a->output == OUTPUT_JSON || CLI_OPTIONS(a, user_get_options)->detail) {
        code = show_roles(a, a->words[2], user);
    } else {
        print_role_names(a->words[2], user);
    }
    cli_free(user);
    return warn_if_not_enforced(a, code);
}

/* ---- auth ------------------------------------------------------------------------------------------------ */

static void warn_of_plain_peers(const struct cli_arguments *arguments)
{
    Etcdserverpb__MemberListResponse *members = NULL;
    if (cli_fetch_members(arguments, &members, NULL) != CLI_OK) {
        return;
    }
    for (size_t i = 0; i < members->n_members; i++) {
        const Etcdserverpb__Member *m = members->members[i];
        if (m->n_peerurls > 0 && strncmp(m->peerurls[0], "http://", strlen("http://")) == 0) {
            fprintf(stderr,
                    "holdfastctl: warning: the peer port is plain: anyone who can reach it can join and read all "
                    "data, without authenticating\n"
                    "  set up peer_tls, or restrict the port to members with a firewall\n");
            break;
        }
    }
    cli_free(members);
}

/* As etcdctl, it first gives the user root the role root. That changes nothing if the user has it. */
int command_auth_enable(const struct cli_arguments *a)
{
    struct cli_session session = {.arguments = a};
    Etcdserverpb__AuthUserGrantRoleRequest grant;
    etcdserverpb__auth_user_grant_role_request__init(&grant);
    grant.user = grant.role = borrow("root");
    enum cli_exit code = cli_call(&session, METHOD_AUTH_USER_GRANT_ROLE, &grant.base, CLI_WRITE, NULL);
    cli_session_close(&session);
    if (code != CLI_OK) {
        if (strstr(session.answer.message, "user name not found") != NULL) {
            fprintf(stderr, "  authentication requires the root user: holdfastctl user add root\n");
        }
        return code;
    }
    warn_of_plain_peers(a);
    return change(a, METHOD_AUTH_ENABLE, NULL, "Authentication Enabled");
}

int command_auth_disable(const struct cli_arguments *a)
{
    return change(a, METHOD_AUTH_DISABLE, NULL, "Authentication Disabled");
}

int command_auth_status(const struct cli_arguments *a)
{
    Etcdserverpb__AuthStatusResponse *response = NULL;
    struct cli_session session = {.arguments = a};
    enum cli_exit code = cli_call(&session, METHOD_AUTH_STATUS, NULL, CLI_READ, &response);
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    if (a->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_flag(&l, "enabled", NULL, response->enabled);
        listing_value(&l, "auth_revision", NULL, "%" PRIu64, response->authrevision);
        listing_end(&l);
    } else {
        printf("Authentication Status: %s\nAuthRevision: %" PRIu64 "\n", response->enabled ? "true" : "false",
               response->authrevision);
    }
    cli_free(response);
    return CLI_OK;
}
