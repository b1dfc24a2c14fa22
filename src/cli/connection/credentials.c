/* SPDX-License-Identifier: Apache-2.0 */
/* credentials.c: see credentials.h. */
#include "credentials.h"

#include "cli/connection/message.h"
#include "net/grpc.h"
#include "password.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct credentials {
    const struct cli_arguments *arguments;
    struct config *node; /* of --node-config, or NULL */
    char *user_paths[4]; /* of the CA, the certificate and the key from --config, and the server name; or NULL */
    struct tls_context tls;
    uint64_t files_checksum;   /* of the files that `tls` was made from */
    uint64_t problem_checksum; /* of the last problem that was printed about them */
    char *user, *password, *token;
    uint64_t logins;
};

static struct credentials sets[CREDENTIALS_SETS];
static struct credentials *own = &sets[0];

void credentials_select(size_t set)
{
    ASSERT(set < CREDENTIALS_SETS);
    own = &sets[set];
}

/* Lets *option name a file of the user's configuration, unless it is given. A relative path begins at that configuration. */
static void take_user_path(const char **option, const char *config_path, const char *path, char **kept)
{
    if (*option == NULL && path[0] != '\0') {
        const char *slash = path[0] != '/' ? strrchr(config_path, '/') : NULL;
        int folder_size = slash != NULL ? (int)(slash + 1 - config_path) : 0;
        size_t size = (size_t)folder_size + strlen(path) + 1;
        *option = *kept = mem_alloc(size);
        (void)snprintf(*kept, size, "%.*s%s", folder_size, config_path, path);
    }
}

/* Gives the endpoints the schemes that they have in `listed`. False, and nothing is changed, if one is not in that list. */
static bool take_schemes(struct cli_arguments *a, const struct cli_arguments *listed)
{
    enum endpoint_scheme schemes[ENDPOINTS_MAX] = {SCHEME_NONE};
    for (size_t i = 0; i < a->endpoint_count; i++) {
        size_t k = 0;
        while (k < listed->endpoint_count && strcmp(a->endpoints[i], listed->endpoints[k]) != 0) {
            k++;
        }
        if (k == listed->endpoint_count) {
            return false;
        }
        schemes[i] = a->schemes[i] != SCHEME_NONE ? a->schemes[i] : listed->schemes[k];
    }
    memcpy(a->schemes, schemes, a->endpoint_count * sizeof(schemes[0]));
    return true;
}

/* False: the user has no file in the usual place. */
static bool find_user_config(char *path, size_t size)
{
    const char *base = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    bool has_base = base != NULL && base[0] != '\0';
    return (has_base || home != NULL) &&
           snprintf(path, size, "%s%s/holdfast/" CLI_USER_CONFIG, has_base ? base : home, has_base ? "" : "/.config") <
               (int)size &&
           access(path, F_OK) == 0;
}

/*
 * The user's file says how to reach a cluster. Options take precedence. Endpoints that it does not list may belong to another
 * cluster, so they get its certificates only if an option or a variable names the file.
 */
static enum cli_exit load_user_config(struct cli_arguments *a)
{
    char usual[PATH_MAX], why[USAGE_PROBLEM_MAX];
    bool named = a->user_config != NULL;
    if (!named && (a->node_config != NULL || !find_user_config(usual, sizeof(usual)))) {
        return CLI_OK;
    }
    const char *path = named ? a->user_config : usual;
    struct problem problem = {""};
    struct config_client file;
    struct cli_arguments listed = {0};
    if (config_load_client(path, &file, &problem) == OK && !cli_take_endpoints(file.endpoints, &listed, why)) {
        problem_set(&problem, "%s: endpoints %s", path, why);
    }
    if (problem.text[0] != '\0') {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
        return CLI_USAGE;
    }
    if (!a->endpoints_given) {
        a->endpoints_given = cli_take_endpoints(file.endpoints, a, why);
    }
    if (take_schemes(a, &listed) || named) {
        take_user_path(&a->ca_file, path, file.cacert, &own->user_paths[0]);
        take_user_path(&a->server_name, "", file.server_name, &own->user_paths[3]);
        if (a->cert_file == NULL && a->key_file == NULL) {
            take_user_path(&a->cert_file, path, file.cert, &own->user_paths[1]);
            take_user_path(&a->key_file, path, file.key, &own->user_paths[2]);
        }
    }
    return CLI_OK;
}

/* Where a program on the node's machine reaches it in plain text. The member's address may be that of a proxy. */
static void dial_listener(const struct config *node, char out[MEMBER_ADDRESS_MAX + 1])
{
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port = 0;
    const char *list = node->listen_client;
    struct listen_address first = {.text = ""};
    (void)config_listen_next(&list, &first);
    memcpy(out, first.text, sizeof(first.text));
    if (address_is_unspecified(out) && address_split(out, host, sizeof(host), &port) == OK) {
        (void)snprintf(out, MEMBER_ADDRESS_MAX + 1, "127.0.0.1:%u", port);
    }
}

/* On the machine of a node, its configuration says how to reach it. Options take precedence. */
static enum cli_exit load_node(struct cli_arguments *a)
{
    struct problem problem = {""};
    bool named = a->node_config != NULL;
    if (!named && (a->endpoints_given || access(CLI_CONFIG_DEFAULT, R_OK) != 0)) {
        return CLI_OK;
    }
    own->node = mem_zalloc(sizeof(*own->node));
    if (config_load(named ? a->node_config : CLI_CONFIG_DEFAULT, own->node, &problem) != OK) {
        if (!named) {
            fprintf(stderr, "holdfastctl: asking %s, because of %s\n", a->endpoints[0], problem.text);
        }
        return named ? (enum cli_exit)cli_misuse(a, problem.text) : CLI_OK;
    }
    const struct config_tls *tls = &own->node->client_tls;
    if (!a->endpoints_given && (named || tls->mode == TLS_REQUIRE)) {
        memcpy(a->endpoints[0], own->node->members[own->node->node_index].client, sizeof(a->endpoints[0]));
    } else if (!a->endpoints_given) {
        dial_listener(own->node, a->endpoints[0]);
    }
    if (tls->mode != TLS_REQUIRE) {
        return CLI_OK;
    }
    for (size_t i = 0; i < a->endpoint_count; i++) {
        a->schemes[i] = a->schemes[i] == SCHEME_NONE ? SCHEME_HTTPS : a->schemes[i];
    }
    const char *ca_file = tls->ca_file[0] != '\0' ? tls->ca_file : own->node->peer_tls.ca_file;
    if (a->ca_file == NULL && ca_file[0] != '\0') {
        a->ca_file = ca_file;
    }
    if (a->server_name == NULL && own->node->peer_tls.shared_name[0] != '\0' &&
        strcmp(tls->cert_file, own->node->peer_tls.cert_file) == 0) {
        a->server_name = own->node->peer_tls.shared_name;
    }
    bool shows = tls->client_certificates == TLS_REQUIRE || (tls->client_certificates == TLS_ACCEPT && a->user == NULL);
    if (a->cert_file == NULL && a->key_file == NULL && shows && access(tls->key_file, R_OK) == 0) {
        a->cert_file = tls->cert_file;
        a->key_file = tls->key_file;
    }
    return CLI_OK;
}

/* Make a context, unless the files are those of the present one. */
static bool read_tls(struct problem *problem)
{
    const struct cli_arguments *a = own->arguments;
    struct tls_files files = {.paths = {a->cert_file, a->key_file, a->ca_file}};
    struct tls_context context = {0};
    bool good = tls_files_read(&files, problem) == OK;
    if (good && (own->tls.ssl == NULL || tls_files_checksum(&files) != own->files_checksum)) {
        good = tls_context_create(&files, TLS_FOR_CALLING, TLS_OFF, &context, problem) == OK;
    }
    if (context.ssl != NULL) {
        tls_context_free(&own->tls);
        own->tls = context;
        own->files_checksum = tls_files_checksum(&files);
    }
    tls_files_free(&files);
    return good;
}

void credentials_refresh(void)
{
    struct problem problem = {""};
    uint64_t checksum = own->tls.ssl == NULL || read_tls(&problem) ? 0 : checksum64(view_of_text(problem.text));
    if (checksum != 0 && checksum != own->problem_checksum) {
        fprintf(stderr, "holdfastctl: %s; the files stay in use as they were\n", problem.text);
    }
    own->problem_checksum = checksum;
}

static enum cli_exit load_tls(const struct cli_arguments *a)
{
    bool wanted = a->ca_file != NULL || a->cert_file != NULL;
    bool used = false;
    for (size_t i = 0; i < a->endpoint_count; i++) {
        used = used || a->schemes[i] == SCHEME_HTTPS || (wanted && a->schemes[i] == SCHEME_NONE);
        if (wanted && a->schemes[i] == SCHEME_HTTP && address_socket_path(a->endpoints[i]) == NULL) {
            fprintf(
                stderr,
                "holdfastctl: http://%s is not encrypted, and uses neither --cacert nor --cert; write https:// for TLS\n",
                a->endpoints[i]);
        }
    }
    if ((a->cert_file == NULL) != (a->key_file == NULL)) {
        return cli_misuse(a, "--cert and --key go together, as do HOLDFASTCTL_CERT and HOLDFASTCTL_KEY");
    }
    struct problem problem = {""};
    bool good = !used || read_tls(&problem);
    if (!good) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    }
    return good ? CLI_OK : CLI_USAGE;
}

static enum cli_exit load_user(const struct cli_arguments *a)
{
    if (a->user == NULL) {
        bool stray = a->password != NULL || a->password_file != NULL;
        return stray ? cli_misuse(a, "a password is given, but no user; expected --user NAME") : CLI_OK;
    }
    own->user = mem_strdup(a->user);
    own->user[strcspn(own->user, a->user_is_name ? "" : ":")] = '\0';
    if (a->password != NULL) {
        own->password = mem_strdup(a->password);
    } else if (a->password_file != NULL) {
        own->password = password_from_file(a->password_file);
    } else {
        own->password = password_ask("Password of", own->user);
        if (own->password == NULL) {
            return cli_misuse(a, "the password is missing; expected --password-file FILE or HOLDFASTCTL_PASSWORD");
        }
    }
    return own->password != NULL ? CLI_OK : CLI_USAGE;
}

enum cli_exit credentials_begin(struct cli_arguments *arguments)
{
    own->arguments = arguments;
    enum cli_exit code = load_user_config(arguments);
    code = code == CLI_OK ? load_node(arguments) : code;
    code = code == CLI_OK ? load_tls(arguments) : code;
    return code == CLI_OK ? load_user(arguments) : code;
}

void credentials_end(void)
{
    tls_context_free(&own->tls);
    password_free(&own->password);
    password_free(&own->token);
    mem_free(own->user);
    own->user = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(own->user_paths); i++) {
        mem_free(own->user_paths[i]);
        own->user_paths[i] = NULL;
    }
    if (own->node != NULL) {
        config_free(own->node);
        mem_free(own->node);
        own->node = NULL;
    }
}

const struct tls_context *credentials_tls(const char *address)
{
    if (own->tls.ssl == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < own->arguments->endpoint_count; i++) {
        if (strcmp(own->arguments->endpoints[i], address) == 0) {
            return own->arguments->schemes[i] == SCHEME_HTTP ? NULL : &own->tls;
        }
    }
    return &own->tls;
}

const char *credentials_node_name(void)
{
    return own->node != NULL && own->node->node[0] != '\0' ? own->node->node : NULL;
}

const char *credentials_server_name(void)
{
    return own->arguments != NULL ? own->arguments->server_name : NULL;
}

const char *credentials_token(void)
{
    return own->user != NULL ? own->token : "";
}

char *credentials_password(void)
{
    return own->password;
}

bool credentials_have_user(void)
{
    return own->user != NULL;
}

/* The password in a file may have changed since the last log-in. Standard input and pipes can be read only once. */
static void refresh_password(void)
{
    struct stat facts;
    const char *path = own->arguments->password == NULL ? own->arguments->password_file : NULL;
    if (own->logins++ > 0 && path != NULL && strcmp(path, "-") != 0 && stat(path, &facts) == 0 &&
        S_ISREG(facts.st_mode)) {
        char *password = password_from_file(path);
        if (password != NULL) {
            password_free(&own->password);
            own->password = password;
        }
    }
}

void credentials_request(struct buffer *out)
{
    refresh_password();
    Etcdserverpb__AuthenticateRequest request;
    etcdserverpb__authenticate_request__init(&request);
    request.name = own->user;
    request.password = own->password;
    cli_pack(&request.base, out);
}

bool credentials_take_answer(const struct grpc_answer *answer)
{
    Etcdserverpb__AuthenticateResponse *response =
        answer->status == GRPC_OK ? cli_unpack(METHOD_AUTHENTICATE, answer->body) : NULL;
    bool off = answer->status == GRPC_UNIMPLEMENTED || strstr(answer->message, "authentication is not enabled") != NULL;
    if (response == NULL && !off) {
        return false;
    }
    password_free(&own->token);
    own->token = mem_strdup(response != NULL ? response->token : "");
    cli_free(response);
    return true;
}

bool credentials_expire(const char *error)
{
    /* A server answers "user name is empty" if authentication was enabled after the log-in. */
    static const char *const texts[] = {"invalid auth token", "revision of auth store is old",
                                        "revision in header is old", "user name is empty"};
    for (size_t i = 0; own->user != NULL && i < ARRAY_COUNT(texts); i++) {
        if (strstr(error, texts[i]) != NULL) {
            password_free(&own->token);
            return true;
        }
    }
    return false;
}
