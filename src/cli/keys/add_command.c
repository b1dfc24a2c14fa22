/* SPDX-License-Identifier: Apache-2.0 */
/* add_command.c: `add` adds to a counter. The request asks for a receipt, so it may be sent again. */
#include "holdfast.pb-c.h"
#include "cli/commands.h"
#include "cli/connection/session.h"
#include "cli/output/listing.h"

/* If an endpoint leaves open whether it has added, each of the others is asked once. */
static enum cli_exit call_until_known(const struct cli_arguments *arguments, const Holdfast__V1__AddRequest *request,
                                      Holdfast__V1__AddResponse **response)
{
    struct cli_session session = {.arguments = arguments};
    const struct cli_policy first = {.repeat = REPEAT_IF_NOT_DONE, .settles_unknown = true};
    enum cli_exit code = cli_call(&session, METHOD_ADD, &request->base, first, response);
    cli_session_close(&session);
    if (code != CLI_UNKNOWN) {
        return code;
    }
    const struct cli_policy again = {.repeat = REPEAT_IF_UNAVAILABLE, .waits_for_leader = true, .quiet = true};
    session = (struct cli_session){.arguments = arguments, .at = (session.at + 1) % arguments->endpoint_count};
    code = cli_call(&session, METHOD_ADD, &request->base, again, response);
    cli_session_close(&session);
    if (code != CLI_OK) {
        fprintf(stderr,
                "holdfastctl: %s\n"
                "  the number may have been added: read the key before retrying\n",
                session.problem);
        return CLI_UNKNOWN;
    }
    return CLI_OK;
}

static void print_sum(const struct cli_arguments *arguments, const Holdfast__V1__AddResponse *response)
{
    if (arguments->output == OUTPUT_SIMPLE) {
        printf("%" PRId64 "\n", response->number);
        return;
    }
    struct listing l = {.json = arguments->output == OUTPUT_JSON};
    listing_row(&l);
    listing_value(&l, "value", "VALUE", "%" PRId64, response->number);
    listing_value(&l, "revision", "REVISION", "%" PRId64, response->revision);
    listing_known(&l, response->ttl_s >= 0, response->ttl_s >= 0);
    listing_value(&l, "ttl_s", "TTL", "%" PRId64, response->ttl_s);
    listing_end(&l);
}

int command_add(const struct cli_arguments *arguments)
{
    const uint64_t idempotency_key[] = {random_id(), random_id()};
    Holdfast__V1__AddRequest request;
    Holdfast__V1__AddResponse *response = NULL;
    holdfast__v1__add_request__init(&request);
    request.key = cli_binary(view_of_text(arguments->words[1]));
    request.number = 1;
    request.ttl_s = arguments->has_ttl ? arguments->ttl_s : 0;
    request.idempotency_key = cli_binary(view_of(idempotency_key, sizeof(idempotency_key)));
    if (arguments->word_count == 3 && !usage_number(arguments->words[2], INT64_MIN, INT64_MAX, &request.number)) {
        return cli_misuse(arguments, "N is not a 64-bit integer");
    }
    enum cli_exit code = call_until_known(arguments, &request, &response);
    if (code == CLI_OK) {
        print_sum(arguments, response);
        cli_free(response);
    }
    return code;
}
