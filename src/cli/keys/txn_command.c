/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn_command.c: reads a transaction from standard input, as text (txn_text.h) or as etcd's JSON of a TxnRequest,
 * sends it and prints the answer. It sends nothing unless the whole input is valid.
 */
#include "text.h"
#include "txn_text.h"
#include "cli/commands.h"
#include "cli/connection/session.h"
#include "cli/keys/input.h"
#include "cli/options.h"
#include "cli/output/kv_output.h"
#include "cli/output/listing.h"

#include "api/json/json.h"

#include <stdlib.h>
#include <string.h>

#define NESTING_MAX 64 /* of printed answers */

struct txn_options {
    bool json, interactive;
};

static const struct usage_option option_rows[] = {
    OPTION_FLAG(txn_options, json, "json", "Read a TxnRequest in etcd's JSON format (base64 keys and values)"),
    {.name = "interactive",
     .letter = 'i',
     .kind = USAGE_FLAG,
     .offset = OPTION_FIELD(txn_options, interactive, bool),
     .text = "Prompt for each section"},
};
const struct usage_set txn_options = OPTION_SET(txn_options, option_rows);

/* ---- input ----------------------------------------------------------------------------------------- */

static void ask(const struct cli_arguments *arguments, enum txn_part part)
{
    static const char *const prompts[] = {"comparisons, e.g. mod(\"key\") > \"0\"; an empty line ends them:",
                                          "operations if they hold (put, get, del); an empty line ends them:",
                                          "operations if not; an empty line ends them:"};
    if (CLI_OPTIONS(arguments, txn_options)->interactive && part < TXN_COMPLETE) {
        fprintf(stderr, "%s\n", prompts[part]);
    }
}

static enum cli_exit read_text(const struct cli_arguments *arguments, struct buffer *out)
{
    struct txn_text text;
    txn_text_start(&text);
    char *line = NULL;
    size_t capacity = 0;
    unsigned line_number = 0;
    enum cli_exit code = CLI_OK;
    ask(arguments, text.part);
    while (code == CLI_OK && text.part != TXN_COMPLETE) {
        ssize_t size = getline(&line, &capacity, stdin);
        line_number++;
        if (size <= 0 || line[size - 1] != '\n') {
            fprintf(stderr,
                    "holdfastctl: the transaction ends early, in line %u: each of its three sections must end with "
                    "an empty line; add one if nothing is missing\n",
                    line_number);
            code = CLI_USAGE;
            break;
        }
        size--;
        enum txn_part before = text.part;
        struct problem problem = {""};
        struct view content = view_of(line, (size_t)size);
        const char *encoding = line_number == 1 ? text_begin(&content) : NULL;
        if (encoding != NULL) {
            fprintf(stderr, "holdfastctl: the transaction is %s\n", encoding);
            code = CLI_USAGE;
        } else if (txn_text_line(&text, content, &problem) != OK) {
            fprintf(stderr, "holdfastctl: line %u: %s\n", line_number, problem.text);
            code = CLI_OPTIONS(arguments, txn_options)->interactive ? CLI_OK : CLI_USAGE; /* the user may try again */
        } else if (text.part != before) {
            ask(arguments, text.part);
        }
    }
    if (code == CLI_OK) {
        cli_pack(&text.request->base, out);
    }
    free(line);
    txn_text_free(&text);
    return code;
}

static enum cli_exit read_json(struct buffer *out)
{
    struct buffer text = {0};
    enum cli_exit code = CLI_OK;
    if (!cli_read_input(&text)) {
        fprintf(stderr, "holdfastctl: standard input cannot be read, or is too large\n");
        code = CLI_FAILED;
    }
    char problem[JSON_PROBLEM_MAX] = "";
    if (code == CLI_OK &&
        json_to_proto(&etcdserverpb__txn_request__descriptor, view_of(text.data, text.size), out, problem) != OK) {
        fprintf(stderr, "holdfastctl: not a TxnRequest in etcd's JSON: %s\n", problem);
        code = CLI_USAGE;
    }
    buffer_free(&text);
    return code;
}

/* ---- output ---------------------------------------------------------------------------------------- */

static void list_txn(struct listing *l, const char *name, const Etcdserverpb__TxnResponse *response, unsigned depth)
{
    _Static_assert(3 * (NESTING_MAX + 2) <= LISTING_DEPTH_MAX, "each transaction opens two objects and an array");
    listing_object(l, name);
    listing_value(l, "revision", NULL, "%" PRId64, cli_revision_of(response->header));
    listing_flag(l, "succeeded", NULL, response->succeeded);
    listing_array(l, "responses");
    for (size_t i = 0; i < response->n_responses && depth < NESTING_MAX; i++) {
        const Etcdserverpb__ResponseOp *op = response->responses[i];
        listing_object(l, NULL);
        switch (op->response_case) {
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE:
            listing_range(l, "get", op->response_range);
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT:
            listing_put(l, "put", op->response_put);
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE:
            listing_delete(l, "del", op->response_delete_range);
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN:
            list_txn(l, "txn", op->response_txn, depth + 1);
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE__NOT_SET:
        case _ETCDSERVERPB__RESPONSE_OP__RESPONSE__CASE_IS_INT_SIZE:
            break;
        }
        listing_close(l);
    }
    listing_close(l);
    listing_close(l);
}

static void print_txn(const Etcdserverpb__TxnResponse *response, unsigned depth)
{
    printf("%s\n", response->succeeded ? "SUCCESS" : "FAILURE");
    for (size_t i = 0; i < response->n_responses && depth < NESTING_MAX; i++) {
        const Etcdserverpb__ResponseOp *op = response->responses[i];
        putchar('\n');
        switch (op->response_case) {
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE:
            print_kvs_lines(op->response_range->kvs, op->response_range->n_kvs, true, true);
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT:
            printf("OK\n");
            if (op->response_put->prev_kv != NULL) {
                print_kvs_lines(&op->response_put->prev_kv, 1, true, true);
            }
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE:
            printf("%" PRId64 "\n", op->response_delete_range->deleted);
            print_kvs_lines(op->response_delete_range->prev_kvs, op->response_delete_range->n_prev_kvs, true, true);
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN:
            print_txn(op->response_txn, depth + 1);
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE__NOT_SET:
        case _ETCDSERVERPB__RESPONSE_OP__RESPONSE__CASE_IS_INT_SIZE:
            break;
        }
    }
}

static enum cli_exit send_txn(const struct cli_arguments *arguments, struct view packed,
                              Etcdserverpb__TxnResponse **out)
{
    struct cli_session session = {.arguments = arguments};
    ProtobufCMessage *request = cli_unpack_request(METHOD_TXN, packed);
    enum cli_exit code = cli_call(&session, METHOD_TXN, request, CLI_WRITE, out);
    cli_free(request);
    cli_session_close(&session);
    return code;
}

int command_txn(const struct cli_arguments *arguments)
{
    struct buffer packed = {0};
    Etcdserverpb__TxnResponse *response = NULL;
    enum cli_exit code = CLI_OPTIONS(arguments, txn_options)->json ? read_json(&packed) : read_text(arguments, &packed);
    if (code == CLI_OK) {
        code = send_txn(arguments, view_of(packed.data, packed.size), &response);
    }
    buffer_free(&packed);
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        list_txn(&l, NULL, response, 0);
        listing_end(&l);
    } else {
        print_txn(response, 0);
    }
    code = response->succeeded ? CLI_OK : CLI_NOT_FOUND;
    cli_free(response);
    return code;
}
