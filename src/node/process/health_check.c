/* SPDX-License-Identifier: Apache-2.0 */
/*
 * health_check.c: see health_check.h. If the client port requires certificates, the check shows the node's own. The
 * port may refuse that one, for example because it is made only for a server. Such a refusal also shows that the node
 * is alive.
 */
#include "health_check.h"

#include "net/blocking.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define PATIENCE_MS 10000 /* for each step */
#define REQUEST_MAX 64
#define HEALTHY     "HTTP/1.1 200"

/* NULL: the node is alive. Else why not, which may be a text in `verdict`. */
static const char *ask(struct tls *tls, int fd, const char *path, struct problem *verdict)
{
    char request[REQUEST_MAX];
    (void)snprintf(request, sizeof(request), "GET %s HTTP/1.0\r\n\r\n", path);
    char answer[TLS_READ_BYTES + sizeof(HEALTHY)];
    struct view unsent = view_of_text(request);
    size_t got = 0;
    while (got < strlen(HEALTHY)) {
        size_t done = 0;
        enum err error = blocking_exchange(tls, fd, &unsent, PATIENCE_MS, answer + got, &done);
        if (error == ERR_TIMEOUT) {
            return "no answer in time";
        }
        if (error == ERR_PROTOCOL && tls != NULL) {
            return tls_was_answered(tls) ? NULL : "it does not speak TLS";
        }
        if (error != OK) {
            return "it has closed the connection";
        }
        got += done;
    }
    if (memcmp(answer, HEALTHY, strlen(HEALTHY)) == 0) {
        return NULL;
    }
    problem_set(verdict, "%s fails", path);
    return verdict->text;
}

bool health_check(const struct config *config, const char *path, struct problem *said)
{
    const struct config_tls *port = &config->client_tls;
    bool has_metrics_port = config->listen_metrics[0] != '\0';
    const char *list = has_metrics_port ? config->listen_metrics : config->listen_client;
    struct listen_address address = {.text = ""};
    (void)config_listen_next(&list, &address);
    struct tls_context context = {0};
    if (has_metrics_port ? address.https : !address.plain && port->mode == TLS_REQUIRE) {
        /* The node goes on with its old certificate while the files are invalid. Then the check shows none. */
        struct tls_files own = {.paths = {port->cert_file, port->key_file}}, none = {0};
        bool made = (port->client_certificates == TLS_REQUIRE && tls_files_read(&own, said) == OK &&
                     tls_context_create(&own, TLS_FOR_PROBING, NULL, &context, said) == OK) ||
                    tls_context_create(&none, TLS_FOR_PROBING, NULL, &context, said) == OK;
        tls_files_free(&own);
        if (!made) {
            return false;
        }
    }
    struct problem verdict;
    const char *why = NULL;
    int fd = blocking_dial(address.text, PATIENCE_MS, &why);
    if (fd >= 0) {
        struct tls *tls = context.ssl != NULL ? tls_connect(&context, NULL) : NULL;
        why = ask(tls, fd, path, &verdict);
        tls_free(&tls);
        (void)close(fd);
    }
    tls_context_free(&context);
    problem_set(said, "%s: %s", address.text, why != NULL ? why : "alive");
    return why == NULL;
}
