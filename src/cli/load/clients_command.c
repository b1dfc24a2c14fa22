/* SPDX-License-Identifier: Apache-2.0 */
/* clients_command.c: holdfastctl clients, and clients close. A connection is named NODE/ID. */
#include "ask_load.h"

#include "api/rpc/rpc_survey.h"
#include "cli/commands.h"
#include "holdfast.pb-c.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

static void list_client(struct listing *l, const char *node, const Holdfast__V1__Client *c)
{
    char name[MEMBER_NAME_MAX + 32];
    (void)snprintf(name, sizeof(name), "%s/%" PRIu64, node, c->id);
    listing_row(l);
    listing_text(l, "connection", "CONNECTION", name);
    listing_text(l, "address", "ADDRESS", c->address);
    ask_load_name(l, "user", "USER", cli_view(&c->user), "");
    listing_text(l, "protocol", NULL, c->protocol);
    listing_flag(l, "tls", "TLS", c->tls);
    listing_value(l, "age_s", "AGE S", "%" PRIu64, c->age_ms / 1000);
    listing_value(l, "idle_s", "IDLE S", "%" PRIu64, c->idle_ms / 1000);
    listing_value(l, "calls", "CALLS", "%" PRIu64, c->calls);
    listing_value(l, "open_calls", "OPEN", "%" PRIu64, c->open_calls);
    listing_value(l, "watchers", "WATCHERS", "%" PRIu64, c->watchers);
    listing_size(l, "bytes_in", "IN", c->bytes_in);
    listing_size(l, "bytes_out", "OUT", c->bytes_out);
    listing_size(l, "unsent_bytes", "UNSENT", c->unsent_bytes);
    listing_close(l);
}

static void print_clients(const struct cli_arguments *arguments, const struct each_member *all)
{
    struct listing l = {.json = arguments->output == OUTPUT_JSON};
    uint64_t count = 0, shown = 0;
    listing_object(&l, NULL);
    listing_array(&l, "clients");
    for (const struct asked_member *m = all->members; m < all->members + all->count; m++) {
        const Holdfast__V1__GetClientsResponse *r = m->response;
        for (size_t i = 0; r != NULL && i < r->n_clients; i++, shown++) {
            list_client(&l, m->name, r->clients[i]);
        }
        count += r != NULL ? r->count : 0;
    }
    listing_close(&l);
    listing_value(&l, "count", NULL, "%" PRIu64, count);
    ask_load_end(&l, all);
    if (!l.json && shown < count) {
        printf("%" PRIu64 " of %" PRIu64 " connections: those with the most bytes at each node\n", shown, count);
    }
}

static enum cli_exit list_clients(const struct cli_arguments *arguments, struct each_member *all)
{
    Holdfast__V1__GetClientsRequest request = HOLDFAST__V1__GET_CLIENTS_REQUEST__INIT;
    request.limit = (uint32_t)MIN(MAX(arguments->limit, 0), SURVEY_CLIENTS_MAX);
    enum cli_exit code = ask_load(all, METHOD_GET_CLIENTS, &request.base);
    if (code == CLI_OK) {
        print_clients(arguments, all);
    }
    return code;
}

static bool parse_connection(const char *text, struct view *node, uint64_t *id)
{
    const char *slash = strchr(text, '/');
    char *end = NULL;
    if (slash == NULL || slash == text || slash[1] < '0' || slash[1] > '9') {
        return false;
    }
    *node = view_of(text, (size_t)(slash - text));
    errno = 0;
    *id = strtoull(slash + 1, &end, 10);
    return errno == 0 && *end == '\0';
}

static void print_closed(const struct cli_arguments *arguments, const char *node, uint64_t id)
{
    if (arguments->output != OUTPUT_JSON) {
        printf("closed %s/%" PRIu64 "\n", node, id);
        return;
    }
    char client[MEMBER_NAME_MAX + sizeof("/18446744073709551615")];
    (void)snprintf(client, sizeof(client), "%s/%" PRIu64, node, id);
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_text(&l, "closed", NULL, client);
    listing_end(&l);
}

static enum cli_exit close_client(const struct cli_arguments *arguments, struct each_member *all, struct view node,
                                  uint64_t id)
{
    Holdfast__V1__CloseClientRequest request = HOLDFAST__V1__CLOSE_CLIENT_REQUEST__INIT;
    const struct asked_member *asked = NULL;
    request.id = id;
    for (struct asked_member *m = all->members; m < all->members + all->count; m++) {
        m->skipped = !view_equal(view_of_text(m->name), node);
        asked = m->skipped ? asked : m;
    }
    if (asked == NULL) {
        fprintf(stderr, "holdfastctl: the cluster has no member '%.*s'\n", (int)node.size, (const char *)node.data);
        return CLI_FAILED;
    }
    if (each_member_ask(all, METHOD_CLOSE_CLIENT, &request.base) == 0) {
        return ask_load_failure(asked);
    }
    print_closed(arguments, asked->name, id);
    return CLI_OK;
}

int command_clients(const struct cli_arguments *arguments)
{
    struct each_member all;
    struct view node = {0};
    uint64_t id = 0;
    bool closes = arguments->word_count > 1;
    if (closes && (arguments->word_count != 3 || strcmp(arguments->words[1], "close") != 0 ||
                   !parse_connection(arguments->words[2], &node, &id))) {
        return cli_misuse(arguments,
                          "expected no arguments, or 'close' and a connection from the list, such as: close n1/17");
    }
    enum cli_exit code = each_member_open(arguments, &all);
    if (code == CLI_OK) {
        code = closes ? close_client(arguments, &all, node, id) : list_clients(arguments, &all);
        each_member_close(&all);
    }
    return code;
}
