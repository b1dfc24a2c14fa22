/* SPDX-License-Identifier: Apache-2.0 */
/* lease_commands.c: lease grant, revoke, timetolive, list and keep-alive. Ids are hexadecimal. */
#include "lease_keeper.h"
#include "cli/commands.h"
#include "cli/connection/session.h"
#include "cli/options.h"
#include "cli/output/escape.h"
#include "cli/output/listing.h"

#include "net/grpc.h"

#include <string.h>

struct lease_options {
    bool keys;
};

static const struct usage_option option_rows[] = {
    OPTION_FLAG(lease_options, keys, "keys", "Also list the attached keys"),
};
const struct usage_set lease_options = OPTION_SET(lease_options, option_rows);

static enum cli_exit no_such_lease(int64_t lease)
{
    fprintf(stderr, "holdfastctl: there is no lease %016" PRIx64 ": it expired or was revoked\n", (uint64_t)lease);
    return CLI_NOT_FOUND;
}

static void print_lease_json(uint64_t id, int64_t ttl_s)
{
    struct listing l = {.json = true};
    listing_object(&l, NULL);
    listing_id(&l, "lease", NULL, id);
    listing_value(&l, "ttl_s", NULL, "%" PRId64, ttl_s);
    listing_end(&l);
}

static enum cli_exit grant_lease(const struct cli_arguments *arguments, int64_t ttl_s, int64_t lease)
{
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.ttl = ttl_s;
    request.id = lease;
    Etcdserverpb__LeaseGrantResponse *response = NULL;
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, METHOD_LEASE_GRANT, &request.base, CLI_WRITE, &response);
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    uint64_t id = (uint64_t)response->id;
    if (arguments->output == OUTPUT_JSON) {
        print_lease_json(id, response->ttl);
    } else {
        printf("lease %016" PRIx64 " granted with TTL(%" PRId64 "s)\n", id, response->ttl);
    }
    cli_free(response);
    return CLI_OK;
}

static enum cli_exit revoke_lease(const struct cli_arguments *arguments, int64_t lease)
{
    Etcdserverpb__LeaseRevokeRequest request = ETCDSERVERPB__LEASE_REVOKE_REQUEST__INIT;
    request.id = lease;
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, METHOD_LEASE_REVOKE, &request.base, CLI_WRITE, NULL);
    cli_session_close(&session);
    if (code == CLI_FAILED && session.answer.status == GRPC_NOT_FOUND) {
        code = CLI_NOT_FOUND;
    }
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_id(&l, "revoked", NULL, (uint64_t)lease);
        listing_end(&l);
    } else {
        printf("lease %016" PRIx64 " revoked\n", (uint64_t)lease);
    }
    return CLI_OK;
}

static void print_time_to_live(const struct cli_arguments *arguments,
                               const Etcdserverpb__LeaseTimeToLiveResponse *response)
{
    const struct lease_options *options = CLI_OPTIONS(arguments, lease_options);
    uint64_t id = (uint64_t)response->id;
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_id(&l, "lease", NULL, id);
        listing_value(&l, "granted_ttl_s", NULL, "%" PRId64, response->grantedttl);
        listing_value(&l, "ttl_s", NULL, "%" PRId64, response->ttl);
        if (options->keys) {
            listing_array(&l, "keys");
            for (size_t i = 0; i < response->n_keys; i++) {
                listing_object(&l, NULL);
                listing_bytes(&l, "key", cli_view(&response->keys[i]));
                listing_close(&l);
            }
        }
        listing_end(&l);
        return;
    }
    printf("lease %016" PRIx64 " granted with TTL(%" PRId64 "s), remaining(%" PRId64 "s)", id, response->grantedttl,
           response->ttl);
    if (options->keys) {
        printf(", attached keys([");
        for (size_t i = 0; i < response->n_keys; i++) {
            printf("%s", i > 0 ? " " : "");
            escape_print(stdout, cli_view(&response->keys[i]), ESCAPE_ONE_LINE);
        }
        printf("])");
    }
    putchar('\n');
}

static enum cli_exit time_to_live(const struct cli_arguments *arguments, int64_t lease)
{
    Etcdserverpb__LeaseTimeToLiveRequest request = ETCDSERVERPB__LEASE_TIME_TO_LIVE_REQUEST__INIT;
    request.id = lease;
    request.keys = CLI_OPTIONS(arguments, lease_options)->keys;
    Etcdserverpb__LeaseTimeToLiveResponse *response = NULL;
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, METHOD_LEASE_TIME_TO_LIVE, &request.base, CLI_READ, &response);
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    if (response->ttl < 0) {
        code = no_such_lease(lease);
    } else {
        print_time_to_live(arguments, response);
    }
    cli_free(response);
    return code;
}

int command_lease_list(const struct cli_arguments *arguments)
{
    Etcdserverpb__LeaseLeasesResponse *response = NULL;
    struct cli_session session = {.arguments = arguments};
    enum cli_exit code = cli_call(&session, METHOD_LEASE_LEASES, NULL, CLI_READ, &response);
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_array(&l, NULL);
        for (size_t i = 0; i < response->n_leases; i++) {
            char id[sizeof("0123456789abcdef")];
            (void)snprintf(id, sizeof(id), "%016" PRIx64, (uint64_t)response->leases[i]->id);
            listing_element(&l, id);
        }
        listing_end(&l);
    } else {
        printf("found %zu leases\n", response->n_leases);
        for (size_t i = 0; i < response->n_leases; i++) {
            printf("%016" PRIx64 "\n", (uint64_t)response->leases[i]->id);
        }
    }
    cli_free(response);
    return CLI_OK;
}

/* ---- keep-alive ------------------------------------------------------------------------------------ */

struct keep_alive {
    const struct cli_arguments *arguments;
    struct cli_loop loop;
    struct lease_keeper keeper;
    bool renewed;
};

static void on_renewed(void *context, int64_t ttl_s)
{
    struct keep_alive *k = context;
    uint64_t id = (uint64_t)k->keeper.lease;
    k->renewed = true;
    if (k->arguments->output == OUTPUT_JSON) {
        print_lease_json(id, ttl_s);
    } else {
        printf("lease %016" PRIx64 " keepalived with TTL(%" PRId64 ")\n", id, ttl_s);
    }
    if (fflush(stdout) != 0) {
        cli_loop_stop(&k->loop, CLI_FAILED);
    } else if (k->arguments->once) {
        cli_loop_stop(&k->loop, CLI_OK);
    }
}

static void on_lost(void *context, bool known)
{
    struct keep_alive *k = context;
    if (!k->renewed) {
        cli_loop_stop(&k->loop, no_such_lease(k->keeper.lease));
        return;
    }
    fprintf(stderr, "holdfastctl: lease %016" PRIx64 " is lost: %s\n", (uint64_t)k->keeper.lease,
            known ? "it expired or was revoked" : "no endpoint confirmed it within its TTL");
    cli_loop_stop(&k->loop, CLI_LOST);
}

static void on_up(void *context)
{
    struct keep_alive *k = context;
    lease_keeper_up(&k->keeper);
}

static void on_down(void *context)
{
    struct keep_alive *k = context;
    lease_keeper_down(&k->keeper);
}

static void on_signal(void *context, int number, bool from_terminal)
{
    struct keep_alive *k = context;
    UNUSED(number);
    UNUSED(from_terminal);
    cli_loop_stop(&k->loop, CLI_OK);
}

static uint64_t on_due(void *context)
{
    const struct keep_alive *k = context;
    return lease_keeper_due_ms(&k->keeper);
}

static void on_tick(void *context, uint64_t now_ms)
{
    struct keep_alive *k = context;
    lease_keeper_tick(&k->keeper, now_ms);
}

static enum cli_exit keep_alive(const struct cli_arguments *arguments, int64_t lease)
{
    static const struct cli_loop_user loop_user = {
        .up = on_up, .down = on_down, .signal = on_signal, .due_ms = on_due, .tick = on_tick};
    static const struct lease_keeper_user keeper_user = {.renewed = on_renewed, .lost = on_lost};
    struct keep_alive k = {.arguments = arguments};
    k.keeper.loop = &k.loop;
    k.keeper.user = &keeper_user;
    k.keeper.context = &k;
    cli_loop_start(&k.loop, arguments, &loop_user, &k);
    lease_keeper_start(&k.keeper, lease, 0, 0);
    enum cli_exit code = cli_loop_run(&k.loop);
    cli_loop_end(&k.loop);
    return code;
}

/* ---- commands ---------------------------------------------------------------------------------------- */

static int refuse_lease(const struct cli_arguments *arguments)
{
    return cli_misuse(arguments, "ID is not hexadecimal");
}

int command_lease_grant(const struct cli_arguments *arguments)
{
    int64_t ttl_s = 0;
    int64_t lease = 0;
    if (!usage_number(arguments->words[2], INT64_MIN, INT64_MAX, &ttl_s)) {
        return cli_misuse(arguments, "TTL is not a whole number of seconds");
    }
    if (arguments->word_count == 4 && !cli_parse_lease(arguments->words[3], &lease)) {
        return refuse_lease(arguments);
    }
    return grant_lease(arguments, ttl_s, lease);
}

int command_lease_revoke(const struct cli_arguments *arguments)
{
    int64_t lease = 0;
    return cli_parse_lease(arguments->words[2], &lease) ? (int)revoke_lease(arguments, lease) : refuse_lease(arguments);
}

int command_lease_time_to_live(const struct cli_arguments *arguments)
{
    int64_t lease = 0;
    return cli_parse_lease(arguments->words[2], &lease) ? (int)time_to_live(arguments, lease) : refuse_lease(arguments);
}

int command_lease_keep_alive(const struct cli_arguments *arguments)
{
    int64_t lease = 0;
    return cli_parse_lease(arguments->words[2], &lease) ? (int)keep_alive(arguments, lease) : refuse_lease(arguments);
}
