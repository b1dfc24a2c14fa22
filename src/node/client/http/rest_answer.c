/* SPDX-License-Identifier: Apache-2.0 */
/* rest_answer.c: see rest_answer.h. */
#include "rest_answer.h"

#include "api/web/web_routes.h"

#include <stdio.h>

#define REST_METHODS "GET, HEAD, PUT, POST, DELETE"

static void add_field(struct web_answer *answer, struct rest_numbers *numbers, const char *name, int64_t number,
                      bool quoted)
{
    ASSERT(numbers->count < ARRAY_COUNT(numbers->text));
    char *text = numbers->text[numbers->count++];
    (void)snprintf(text, sizeof numbers->text[0], quoted ? "\"%" PRId64 "\"" : "%" PRId64, number);
    web_add_header(answer, name, view_of_text(text));
}

void rest_add_number(struct web_answer *answer, struct rest_numbers *numbers, const char *name, int64_t number)
{
    add_field(answer, numbers, name, number, false);
}

void rest_add_etag(struct web_answer *answer, struct rest_numbers *numbers, int64_t revision)
{
    add_field(answer, numbers, "etag", revision, true);
}

void rest_refuse(const struct web_request *request, int status, const char *text)
{
    char line[REST_PROBLEM_MAX + 8];
    (void)snprintf(line, sizeof line, "%s\n", text);
    struct web_answer answer = web_text(status, line);
    if (status == 405) {
        web_add_header(&answer, "allow", view_of_text(REST_METHODS));
    }
    web_answer_request(request, &answer);
}

void rest_fail(struct client_actor *a, struct client_call *call, struct rpc_error error)
{
    if (call->output != OUTPUT_NOTHING) {
        web_break(a, call);
        return;
    }
    char line[RPC_ERROR_TEXT_MAX + 1];
    (void)snprintf(line, sizeof line, "%s\n", error.text);
    struct web_answer answer = web_text(web_status_of_error(error), line);
    struct view leader;
    if (call_leader_hint(a, error, &leader)) {
        web_add_header(&answer, RPC_LEADER_FIELD, leader);
    }
    web_answer_call(a, call, &answer);
}

/* HTTP has more exact codes for some errors than the mapping of gRPC's codes. */
static int status_of(enum err error)
{
    if (error == ERR_TOO_LARGE) {
        return 413;
    }
    if (error == ERR_NOT_A_NUMBER || error == ERR_NUMBER_OVERFLOW) {
        return 409;
    }
    if (error == ERR_RECEIPT_DIFFERS) {
        return 422;
    }
    return error == ERR_COMPACTED ? 410 : web_status_of_error(rpc_error_of(error));
}

void rest_refused(struct client_actor *a, struct client_call *call, enum err error)
{
    if (call->output != OUTPUT_NOTHING || error == ERR_PARTITION_DOWN || rpc_error_names_leader(rpc_error_of(error))) {
        call_fail_with(a, call, error);
        return;
    }
    char line[REST_PROBLEM_MAX + 8];
    (void)snprintf(line, sizeof line, "%s\n", rpc_error_of(error).text);
    struct web_answer answer = web_text(status_of(error), line);
    call_end_failed(a, call, rpc_error_of(error));
    web_answer_call(a, call, &answer);
}
