/* SPDX-License-Identifier: Apache-2.0 */
/* kv_commands.c: put, del, compact. */
#include "cli/commands.h"
#include "cli/connection/session.h"
#include "cli/keys/input.h"
#include "cli/keys/key_range.h"
#include "cli/options.h"
#include "cli/output/kv_output.h"
#include "cli/output/listing.h"
#include "expiry.h"

#include <string.h>

struct put_options {
    int64_t lease;
    bool ignore_value, ignore_lease;
};

static bool take_lease(const char *value, void *values, char *problem)
{
    struct put_options *options = values;
    (void)snprintf(problem, USAGE_PROBLEM_MAX,
                   "is not a lease ID; expected hexadecimal digits, as printed by lease grant");
    return cli_parse_lease(value, &options->lease);
}

static const struct usage_option put_rows[] = {
    {.name = "lease",
     .kind = USAGE_OTHER,
     .value = "ID",
     .take = take_lease,
     .text = "Attach the key to this lease (hexadecimal ID, or 0 for none)"},
    OPTION_FLAG(put_options, ignore_value, "ignore-value", "Keep the key's value"),
    OPTION_FLAG(put_options, ignore_lease, "ignore-lease", "Keep the key's lease"),
};
const struct usage_set put_options = OPTION_SET(put_options, put_rows);

struct compact_options {
    bool physical;
};

static const struct usage_option compact_rows[] = {
    OPTION_FLAG(compact_options, physical, "physical",
                "Wait until the rows are deleted from kv.db; defrag erases their remains"),
};
const struct usage_set compact_options = OPTION_SET(compact_options, compact_rows);

/* ---- put ------------------------------------------------------------------------------------------- */

int command_put(const struct cli_arguments *arguments)
{
    const struct put_options *options = CLI_OPTIONS(arguments, put_options);
    struct buffer value = {0};
    enum cli_exit code = CLI_OK;
    if (arguments->has_ttl && (options->lease != 0 || options->ignore_lease)) {
        return cli_misuse(arguments, "--ttl cannot be combined with --lease or --ignore-lease");
    }
    if (arguments->word_count == 3) {
        buffer_append(&value, arguments->words[2], strlen(arguments->words[2]));
    } else if (!options->ignore_value && !cli_read_input(&value)) {
        fprintf(stderr, "holdfastctl: the value cannot be read from standard input, or is too large\n");
        code = CLI_FAILED;
    }
    Etcdserverpb__PutResponse *response = NULL;
    if (code == CLI_OK) {
        Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
        request.key = cli_binary(view_of_text(arguments->words[1]));
        request.value = cli_binary(view_of(value.data, value.size));
        request.lease = options->lease;
        request.prev_kv = arguments->previous;
        request.ignore_value = options->ignore_value;
        request.ignore_lease = options->ignore_lease;
        struct cli_session session = {.arguments = arguments};
        if (arguments->has_ttl) {
            code = expiry_lease(&session, cli_view(&request.key), &request.lease);
        }
        if (code == CLI_OK) {
            code = cli_call(&session, METHOD_PUT, &request.base, CLI_WRITE, &response);
        }
        cli_session_close(&session);
    }
    buffer_free(&value);
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_put(&l, NULL, response);
        listing_end(&l);
    } else {
        printf("OK\n");
        print_kvs(arguments, &response->prev_kv, response->prev_kv != NULL ? 1 : 0, NULL);
    }
    cli_free(response);
    return CLI_OK;
}

/* ---- del ------------------------------------------------------------------------------------------- */

int command_del(const struct cli_arguments *arguments)
{
    struct view key;
    struct bytes end = {0};
    const char *problem = cli_delete_problem(view_of_text(arguments->words[1]), arguments->prefix);
    if (problem != NULL) {
        return cli_misuse(arguments, problem);
    }
    enum cli_exit code = cli_key_range(arguments, &key, &end);
    if (code != CLI_OK) {
        return code;
    }
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = cli_binary(key);
    request.range_end = cli_binary(bytes_view(&end));
    request.prev_kv = arguments->previous;
    Etcdserverpb__DeleteRangeResponse *response = NULL;
    struct cli_session session = {.arguments = arguments};
    code = cli_call(&session, METHOD_DELETE_RANGE, &request.base, CLI_WRITE, &response);
    cli_session_close(&session);
    bytes_free(&end);
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_delete(&l, NULL, response);
        listing_end(&l);
    } else {
        printf("%" PRId64 "\n", response->deleted);
        print_kvs(arguments, response->prev_kvs, response->n_prev_kvs, NULL);
    }
    cli_free(response);
    return CLI_OK;
}

/* ---- compact --------------------------------------------------------------------------------------- */

/*
 * After a timeout, compact again without waiting for the disk. Success and "already compacted" both mean that it is
 * done. False if no endpoint confirmed it.
 */
static bool settle_compaction(const struct cli_arguments *arguments, size_t first, int64_t revision)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    bool done = false;
    request.revision = revision;
    for (size_t i = 0; i < arguments->endpoint_count && !done; i++) {
        struct cli_session session = {.arguments = arguments, .at = (first + i) % arguments->endpoint_count};
        done = cli_call(&session, METHOD_COMPACT, &request.base, CLI_ONCE_QUIETLY, NULL) == CLI_OK ||
               strstr(session.answer.message, "required revision has been compacted") != NULL;
        cli_session_close(&session);
    }
    return done;
}

int command_compact(const struct cli_arguments *arguments)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    if (!usage_number(arguments->words[1], 0, INT64_MAX, &request.revision)) {
        return cli_misuse(arguments, "REVISION is not a whole number");
    }
    request.physical = CLI_OPTIONS(arguments, compact_options)->physical;
    struct cli_session session = {.arguments = arguments};
    const struct cli_policy policy = {.repeat = REPEAT_IF_NOT_DONE, .settles_unknown = true};
    enum cli_exit code = cli_call(&session, METHOD_COMPACT, &request.base, policy, NULL);
    cli_session_close(&session);
    if (code == CLI_UNKNOWN && settle_compaction(arguments, session.at, request.revision)) {
        code = CLI_OK;
        if (request.physical) {
            fprintf(
                stderr,
                "holdfastctl: the history is still being deleted from the disk; this continues in the background\n");
        }
    } else if (code == CLI_UNKNOWN) {
        fprintf(stderr, "holdfastctl: no endpoint says whether it was compacted; it is safe to retry\n");
    }
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        struct listing l = {.json = true};
        listing_object(&l, NULL);
        listing_value(&l, "compacted", NULL, "%" PRId64, request.revision);
        listing_end(&l);
    } else {
        printf("compacted revision %" PRId64 "\n", request.revision);
    }
    return CLI_OK;
}
