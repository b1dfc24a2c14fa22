/* SPDX-License-Identifier: Apache-2.0 */
/* credentials.c: see credentials.h. */
#include "credentials.h"

#include "net/grpc.h"
#include "password.h"

#include <string.h>

static struct {
    const struct cli_arguments *arguments;
    struct tls_context tls;
    char *user, *password, *token;
} own;

static enum cli_exit load_tls(const struct cli_arguments *a)
{
    bool wanted = a->ca_file != NULL || a->cert_file != NULL;
    bool used = false;
    for (size_t i = 0; i < a->endpoint_count; i++) {
        used = used || a->schemes[i] == SCHEME_HTTPS || (wanted && a->schemes[i] == SCHEME_NONE);
        if (wanted && a->schemes[i] == SCHEME_HTTP) {
            fprintf(
                stderr,
                "holdfastctl: http://%s is not encrypted, and uses neither --cacert nor --cert; write https:// for TLS\n",
                a->endpoints[i]);
        }
    }
    if ((a->cert_file == NULL) != (a->key_file == NULL)) {
        return cli_misuse(a, "--cert and --key go together, as do HOLDFASTCTL_CERT and HOLDFASTCTL_KEY");
    }
    char problem[TLS_PROBLEM_MAX];
    struct tls_files files = {.paths = {a->cert_file, a->key_file, a->ca_file}};
    bool good = !used || (tls_files_read(&files, problem) == OK &&
                          tls_context_create(&files, TLS_FOR_CALLING, TLS_OFF, &own.tls, problem) == OK);
    tls_files_free(&files);
    if (!good) {
        fprintf(stderr, "holdfastctl: %s\n", problem);
    }
    return good ? CLI_OK : CLI_USAGE;
}

static enum cli_exit load_user(const struct cli_arguments *a)
{
    if (a->user == NULL) {
        bool stray = a->password != NULL || a->password_file != NULL;
        return stray ? cli_misuse(a, "a password is given, but no user; expected --user NAME") : CLI_OK;
    }
    own.user = mem_strdup(a->user);
    own.user[strcspn(own.user, a->user_is_name ? "" : ":")] = '\0';
    if (a->password != NULL) {
        own.password = mem_strdup(a->password);
    } else if (a->password_file != NULL) {
        own.password = password_from_file(a->password_file);
    } else {
        own.password = password_ask("Password of", own.user);
        if (own.password == NULL) {
            return cli_misuse(a, "the password is missing; expected --password-file FILE or HOLDFASTCTL_PASSWORD");
        }
    }
    return own.password != NULL ? CLI_OK : CLI_USAGE;
}

enum cli_exit credentials_begin(const struct cli_arguments *arguments)
{
    own.arguments = arguments;
    enum cli_exit code = load_tls(arguments);
    return code == CLI_OK ? load_user(arguments) : code;
}

void credentials_end(void)
{
    tls_context_free(&own.tls);
    password_free(&own.password);
    password_free(&own.token);
    mem_free(own.user);
    own.user = NULL;
}

const struct tls_context *credentials_tls(const char *address)
{
    if (own.tls.ssl == NULL) {
        return NULL;
    }
    for (size_t i = 0; i < own.arguments->endpoint_count; i++) {
        if (strcmp(own.arguments->endpoints[i], address) == 0) {
            return own.arguments->schemes[i] == SCHEME_HTTP ? NULL : &own.tls;
        }
    }
    return &own.tls;
}

const char *credentials_token(void)
{
    return own.user != NULL ? own.token : "";
}

bool credentials_have_user(void)
{
    return own.user != NULL;
}

void credentials_request(struct buffer *out)
{
    Etcdserverpb__AuthenticateRequest request;
    etcdserverpb__authenticate_request__init(&request);
    request.name = own.user;
    request.password = own.password;
    cli_pack(&request.base, out);
}

bool credentials_take_answer(const struct grpc_answer *answer)
{
    Etcdserverpb__AuthenticateResponse *response =
        answer->status == GRPC_OK
            ? etcdserverpb__authenticate_response__unpack(NULL, answer->body.size, answer->body.data)
            : NULL;
    bool off = answer->status == GRPC_UNIMPLEMENTED || strstr(answer->message, "authentication is not enabled") != NULL;
    if (response == NULL && !off) {
        return false;
    }
    password_free(&own.token);
    own.token = mem_strdup(response != NULL ? response->token : "");
    etcdserverpb__authenticate_response__free_unpacked(response, NULL);
    return true;
}

bool credentials_expire(const char *error)
{
    /* The last one comes when authentication was enabled after the log-in. */
    static const char *const texts[] = {"invalid auth token", "revision of auth store is old",
                                        "revision in header is old", "user name is empty"};
    for (size_t i = 0; own.user != NULL && i < ARRAY_COUNT(texts); i++) {
        if (strstr(error, texts[i]) != NULL) {
            password_free(&own.token);
            return true;
        }
    }
    return false;
}
