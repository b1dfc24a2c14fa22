/* SPDX-License-Identifier: Apache-2.0 */
/* credentials.c: see credentials.h. */
#include "credentials.h"

#include "cli/connection/message.h"
#include "net/grpc.h"
#include "net/x509.h"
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
    const char *overruled_file;
    struct tls_context tls;
    uint64_t files_checksum;   /* of the files that `tls` was made from */
    uint64_t problem_checksum; /* of the last problem that was printed about them */
    char *user, *password, *token;
    uint64_t logins;
};

/* Lets *option name a file of the user's configuration, unless it is given. A relative path begins at that
 * configuration. */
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

/* Gives the endpoints the schemes that they have in `listed`. False, and nothing is changed, if one is not in that
 * list. */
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
 * The user's file says how to reach a cluster. Options take precedence. Endpoints that it does not list may belong to
 * another cluster, so they get its certificates only if an option or a variable names the file.
 */
static enum cli_exit load_user_config(struct credentials *c, struct cli_arguments *a)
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
    bool is_listed = take_schemes(a, &listed);
    if (named && !is_listed && a->endpoints_inherited) {
        c->overruled_file = path;
    }
    if (is_listed || named) {
        take_user_path(&a->ca_file, path, file.cacert, &c->user_paths[0]);
        take_user_path(&a->server_name, "", file.server_name, &c->user_paths[3]);
        if (a->cert_file == NULL && a->key_file == NULL) {
            take_user_path(&a->cert_file, path, file.cert, &c->user_paths[1]);
            take_user_path(&a->key_file, path, file.key, &c->user_paths[2]);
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

static bool is_self_signed(const char *cert_file)
{
    struct tls_files files = {.paths = {cert_file}};
    struct problem problem = {""};
    const char *why = NULL;
    bool self_signed = false;
    if (tls_files_read(&files, &problem) == OK) {
        STACK_OF(X509) *all = x509_read_all(bytes_view(&files.contents[TLS_CERT_FILE]), &why);
        self_signed = all != NULL && X509_self_signed(sk_X509_value(all, 0), 1) == 1;
        x509_free_all(all);
    }
    tls_files_free(&files);
    return self_signed;
}

/* A node may have client_tls only for listen_metrics. All its client addresses are plain then. */
static bool needs_tls(const struct config *node)
{
    const char *list = node->listen_client;
    for (struct listen_address address; node->client_tls.mode == TLS_REQUIRE && config_listen_next(&list, &address);) {
        if (!address.plain) {
            return true;
        }
    }
    return false;
}

static bool has_member_at(const struct config *node, const char *address)
{
    for (size_t i = 0; i < node->member_count; i++) {
        if (strcmp(node->members[i].client, address) == 0) {
            return true;
        }
    }
    return false;
}

/* On the machine of a node, its configuration says how to reach it. Options take precedence.
 * from_environment: a variable has chosen the endpoints. */
static enum cli_exit load_node(struct credentials *c, struct cli_arguments *a, bool from_environment)
{
    struct problem problem = {""};
    bool named = a->node_config != NULL;
    if (!named && (a->endpoints_given || access(CLI_CONFIG_DEFAULT, R_OK) != 0)) {
        return CLI_OK;
    }
    c->node = mem_zalloc(sizeof(*c->node));
    if (config_load(named ? a->node_config : CLI_CONFIG_DEFAULT, c->node, &problem) != OK) {
        if (!named) {
            fprintf(stderr, "holdfastctl: asking %s, because of %s\n", a->endpoints[0], problem.text);
        }
        return named ? (enum cli_exit)cli_misuse(a, problem.text) : CLI_OK;
    }
    if (from_environment && cli_is_typed(a->node_config, "HOLDFASTCTL_NODE_CONFIG") &&
        !has_member_at(c->node, a->endpoints[0])) {
        c->overruled_file = a->node_config;
    }
    const struct config_tls *tls = &c->node->client_tls;
    if (!a->endpoints_given && (named || needs_tls(c->node))) {
        memcpy(a->endpoints[0], c->node->members[c->node->node_index].client, sizeof(a->endpoints[0]));
    } else if (!a->endpoints_given) {
        dial_listener(c->node, a->endpoints[0]);
    }
    if (!needs_tls(c->node)) {
        return CLI_OK;
    }
    for (size_t i = 0; i < a->endpoint_count; i++) {
        a->schemes[i] = a->schemes[i] == SCHEME_NONE ? SCHEME_HTTPS : a->schemes[i];
    }
    const char *ca_file = tls->ca_file[0] != '\0' ? tls->ca_file : c->node->peer_tls.ca_file;
    if (ca_file[0] == '\0' && !a->endpoints_given && is_self_signed(tls->cert_file)) { /* as automatic TLS makes it */
        ca_file = tls->cert_file;
    }
    if (a->ca_file == NULL && ca_file[0] != '\0') {
        a->ca_file = ca_file;
    }
    if (a->server_name == NULL && c->node->peer_tls.shared_name[0] != '\0' &&
        strcmp(tls->cert_file, c->node->peer_tls.cert_file) == 0) {
        a->server_name = c->node->peer_tls.shared_name;
    }
    bool shows = tls->client_certificates == TLS_REQUIRE || (tls->client_certificates == TLS_ACCEPT && a->user == NULL);
    if (a->cert_file == NULL && a->key_file == NULL && shows && access(tls->key_file, R_OK) == 0) {
        a->cert_file = tls->cert_file;
        a->key_file = tls->key_file;
    }
    return CLI_OK;
}

/* Make a context, unless the files are those of the present one. */
static bool read_tls(struct credentials *c, struct problem *problem)
{
    const struct cli_arguments *a = c->arguments;
    struct tls_files files = {.paths = {a->cert_file, a->key_file, a->ca_file}};
    struct tls_context context = {0};
    bool good = tls_files_read(&files, problem) == OK;
    if (good && (c->tls.ssl == NULL || tls_files_checksum(&files) != c->files_checksum)) {
        good = tls_context_create(&files, TLS_FOR_CALLING, NULL, &context, problem) == OK;
    }
    if (context.ssl != NULL) {
        tls_context_free(&c->tls);
        c->tls = context;
        c->files_checksum = tls_files_checksum(&files);
    }
    tls_files_free(&files);
    return good;
}

void credentials_refresh(struct credentials *c)
{
    struct problem problem = {""};
    uint64_t checksum = c->tls.ssl == NULL || read_tls(c, &problem) ? 0 : checksum64(view_of_text(problem.text));
    if (checksum != 0 && checksum != c->problem_checksum) {
        fprintf(stderr, "holdfastctl: %s; the files stay in use as they were\n", problem.text);
    }
    c->problem_checksum = checksum;
}

static enum cli_exit load_tls(struct credentials *c, const struct cli_arguments *a)
{
    bool wanted = a->ca_file != NULL || a->cert_file != NULL;
    bool used = false;
    for (size_t i = 0; i < a->endpoint_count; i++) {
        used = used || a->schemes[i] == SCHEME_HTTPS || (wanted && a->schemes[i] == SCHEME_NONE);
        if (wanted && a->schemes[i] == SCHEME_HTTP && address_socket_path(a->endpoints[i]) == NULL) {
            fprintf(stderr,
                    "holdfastctl: http://%s is not encrypted, and uses neither --cacert nor --cert; use https:// for "
                    "TLS\n",
                    a->endpoints[i]);
        }
    }
    if ((a->cert_file == NULL) != (a->key_file == NULL)) {
        return cli_misuse(a, "--cert and --key must be used together, as must HOLDFASTCTL_CERT and HOLDFASTCTL_KEY");
    }
    struct problem problem = {""};
    bool good = !used || read_tls(c, &problem);
    if (!good) {
        fprintf(stderr, "holdfastctl: %s\n", problem.text);
    }
    return good ? CLI_OK : CLI_USAGE;
}

static enum cli_exit load_user(struct credentials *c, const struct cli_arguments *a)
{
    if (a->user == NULL) {
        bool stray = a->password != NULL || a->password_file != NULL;
        return stray ? cli_misuse(a, "a password is given, but no user; expected --user NAME") : CLI_OK;
    }
    c->user = mem_strdup(a->user);
    c->user[strcspn(c->user, a->user_is_name ? "" : ":")] = '\0';
    if (a->password != NULL) {
        c->password = mem_strdup(a->password);
    } else if (a->password_file != NULL) {
        c->password = password_from_file(a->password_file);
    } else {
        c->password = password_ask("Password of", c->user);
        if (c->password == NULL) {
            return cli_misuse(a, "the password is missing; expected --password-file FILE or HOLDFASTCTL_PASSWORD");
        }
    }
    return c->password != NULL ? CLI_OK : CLI_USAGE;
}

enum cli_exit credentials_load(struct cli_arguments *arguments)
{
    ASSERT(arguments->credentials == NULL);
    struct credentials *c = mem_zalloc(sizeof(*c));
    c->arguments = arguments;
    arguments->credentials = c;
    bool config_inherited =
        arguments->user_config != NULL && !cli_is_typed(arguments->user_config, "HOLDFASTCTL_CONFIG");
    bool from_environment = arguments->endpoints_given ? arguments->endpoints_inherited : config_inherited;
    enum cli_exit code = load_user_config(c, arguments);
    if (code != CLI_OK) {
        return code;
    }
    code = load_node(c, arguments, from_environment);
    if (code != CLI_OK) {
        return code;
    }
    code = load_tls(c, arguments);
    if (code != CLI_OK) {
        return code;
    }
    return load_user(c, arguments);
}

void credentials_free(struct credentials **pointer)
{
    struct credentials *c = *pointer;
    if (c == NULL) {
        return;
    }
    *pointer = NULL;
    tls_context_free(&c->tls);
    password_free(&c->password);
    password_free(&c->token);
    mem_free(c->user);
    for (size_t i = 0; i < ARRAY_COUNT(c->user_paths); i++) {
        mem_free(c->user_paths[i]);
    }
    if (c->node != NULL) {
        config_free(c->node);
        mem_free(c->node);
    }
    mem_free(c);
}

const struct tls_context *credentials_tls(const struct credentials *c, const char *address)
{
    if (c->tls.ssl == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < c->arguments->endpoint_count; i++) {
        if (strcmp(c->arguments->endpoints[i], address) == 0) {
            return c->arguments->schemes[i] == SCHEME_HTTP ? NULL : &c->tls;
        }
    }
    return &c->tls;
}

const char *credentials_overruled_file(const struct credentials *c)
{
    return c->overruled_file;
}

const char *credentials_node_name(const struct credentials *c)
{
    return c->node != NULL && c->node->node[0] != '\0' ? c->node->node : NULL;
}

const char *credentials_server_name(const struct credentials *c)
{
    return c->arguments->server_name;
}

const char *credentials_token(const struct credentials *c)
{
    return c->user != NULL ? c->token : "";
}

char *credentials_password(const struct credentials *c)
{
    return c->password;
}

bool credentials_have_user(const struct credentials *c)
{
    return c->user != NULL;
}

/* The password in a file may have changed since the last log-in. Standard input and pipes can be read only once. */
static void refresh_password(struct credentials *c)
{
    struct stat facts;
    const char *path = c->arguments->password == NULL ? c->arguments->password_file : NULL;
    if (c->logins++ > 0 && path != NULL && strcmp(path, "-") != 0 && stat(path, &facts) == 0 &&
        S_ISREG(facts.st_mode)) {
        char *password = password_from_file(path);
        if (password != NULL) {
            password_free(&c->password);
            c->password = password;
        }
    }
}

void credentials_request(struct credentials *c, struct buffer *out)
{
    refresh_password(c);
    Etcdserverpb__AuthenticateRequest request;
    etcdserverpb__authenticate_request__init(&request);
    request.name = c->user;
    request.password = c->password;
    cli_pack(&request.base, out);
}

bool credentials_take_answer(struct credentials *c, const struct grpc_answer *answer)
{
    Etcdserverpb__AuthenticateResponse *response =
        answer->status == GRPC_OK ? cli_unpack(METHOD_AUTHENTICATE, answer->body) : NULL;
    bool off = answer->status == GRPC_UNIMPLEMENTED || strstr(answer->message, "authentication is not enabled") != NULL;
    if (response == NULL && !off) {
        return false;
    }
    password_free(&c->token);
    c->token = mem_strdup(response != NULL ? response->token : "");
    cli_free(response);
    return true;
}

bool credentials_expire(struct credentials *c, const char *error)
{
    /* A server answers "user name is empty" if authentication was enabled after the log-in. */
    static const char *const texts[] = {"invalid auth token", "revision of auth store is old",
                                        "revision in header is old", "user name is empty"};
    for (size_t i = 0; c->user != NULL && i < ARRAY_COUNT(texts); i++) {
        if (strstr(error, texts[i]) != NULL) {
            password_free(&c->token);
            return true;
        }
    }
    return false;
}
