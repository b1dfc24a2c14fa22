/* SPDX-License-Identifier: Apache-2.0 */
/* kv_commands.c: put, del, compact. */
#include "cli/cli.h"

#include <string.h>
#include <unistd.h>

#define VALUE_READ_BYTES (64 * 1024)
#define VALUE_BYTES_MAX  (64 * 1024 * 1024) /* the server's limit is far lower, and its error names it */

/* ---- put ------------------------------------------------------------------------------------------- */

static enum cli_exit read_value(struct buffer *out)
{
    for (;;) {
        uint8_t *data = buffer_extend(out, VALUE_READ_BYTES);
        ssize_t count = read(STDIN_FILENO, data, VALUE_READ_BYTES);
        out->size -= VALUE_READ_BYTES - (count > 0 ? (size_t)count : 0);
        if (count == 0) {
            return CLI_OK;
        }
        if (count < 0 || out->size > VALUE_BYTES_MAX) {
            fprintf(stderr, "holdfastctl: the value cannot be read from standard input, or is too large\n");
            return CLI_FAILED;
        }
    }
}

int command_put(const struct cli_arguments *arguments)
{
    struct buffer value = {0};
    enum cli_exit code = CLI_OK;
    if (arguments->word_count == 3) {
        buffer_append(&value, arguments->words[2], strlen(arguments->words[2]));
    } else if (!arguments->ignore_value) {
        code = read_value(&value);
    }
    struct cli_session session = {.arguments = arguments};
    struct cli_answer answer = {0};
    if (code == CLI_OK) {
        Etcdserverpb__PutRequest request = ETCDSERVERPB__PUT_REQUEST__INIT;
        request.key = cli_binary(view_of_text(arguments->words[1]));
        request.value = cli_binary(view_of(value.data, value.size));
        request.lease = arguments->lease;
        request.prev_kv = arguments->previous;
        request.ignore_value = arguments->ignore_value;
        request.ignore_lease = arguments->ignore_lease;
        code = cli_call_message(&session, method_path(METHOD_PUT), &request.base, true, &answer);
    }
    buffer_free(&value);
    cli_session_close(&session);
    if (code != CLI_OK) {
        return code;
    }
    Etcdserverpb__PutResponse *response = etcdserverpb__put_response__unpack(NULL, answer.body.size, answer.body.data);
    if (response == NULL) {
        return cli_unreadable(&answer);
    }
    if (arguments->output == OUTPUT_JSON) {
        print_json_put(stdout, response);
        putchar('\n');
    } else {
        printf("OK\n");
        print_kvs(arguments, &response->prev_kv, response->prev_kv != NULL ? 1 : 0);
    }
    etcdserverpb__put_response__free_unpacked(response, NULL);
    bytes_free(&answer.body);
    return CLI_OK;
}

/* ---- del ------------------------------------------------------------------------------------------- */

int command_del(const struct cli_arguments *arguments)
{
    struct view key;
    struct bytes end = {0};
    enum cli_exit code = cli_key_range(arguments, &key, &end);
    if (code != CLI_OK) {
        return code;
    }
    Etcdserverpb__DeleteRangeRequest request = ETCDSERVERPB__DELETE_RANGE_REQUEST__INIT;
    request.key = cli_binary(key);
    request.range_end = cli_binary(bytes_view(&end));
    request.prev_kv = arguments->previous;
    struct cli_session session = {.arguments = arguments};
    struct cli_answer answer = {0};
    code = cli_call_message(&session, method_path(METHOD_DELETE_RANGE), &request.base, true, &answer);
    cli_session_close(&session);
    bytes_free(&end);
    if (code != CLI_OK) {
        return code;
    }
    Etcdserverpb__DeleteRangeResponse *response =
        etcdserverpb__delete_range_response__unpack(NULL, answer.body.size, answer.body.data);
    if (response == NULL) {
        return cli_unreadable(&answer);
    }
    if (arguments->output == OUTPUT_JSON) {
        print_json_delete(stdout, response);
        putchar('\n');
    } else {
        printf("%" PRId64 "\n", response->deleted);
        print_kvs(arguments, response->prev_kvs, response->n_prev_kvs);
    }
    etcdserverpb__delete_range_response__free_unpacked(response, NULL);
    bytes_free(&answer.body);
    return CLI_OK;
}

/* ---- compact --------------------------------------------------------------------------------------- */

/*
 * After a timeout, compact again without waiting for the disk. Success and "already compacted" both mean that it is done.
 * False if no endpoint confirmed it.
 */
static bool settle_compaction(const struct cli_arguments *arguments, int64_t revision)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    struct buffer packed = {0};
    char problem[512];
    bool done = false;
    request.revision = revision;
    cli_pack(&request.base, &packed);
    for (size_t i = 0; i < arguments->endpoint_count && !done; i++) {
        struct cli_answer answer = {0};
        if (cli_call_one(arguments->endpoints[i], method_path(METHOD_COMPACT), view_of(packed.data, packed.size),
                         arguments->timeout_ms, &answer, problem, sizeof(problem)) == CLI_OK) {
            done = answer.status == 0 || strstr(answer.message, "required revision has been compacted") != NULL;
        }
        bytes_free(&answer.body);
    }
    buffer_free(&packed);
    return done;
}

int command_compact(const struct cli_arguments *arguments)
{
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    if (!usage_number(arguments->words[1], 0, INT64_MAX, &request.revision)) {
        return cli_misuse(arguments, "REVISION is not a whole number");
    }
    request.physical = arguments->physical;
    struct cli_session session = {.arguments = arguments, .settles_unknown = true};
    struct cli_answer answer = {0};
    enum cli_exit code = cli_call_message(&session, method_path(METHOD_COMPACT), &request.base, true, &answer);
    cli_session_close(&session);
    bytes_free(&answer.body);
    if (code == CLI_UNKNOWN && settle_compaction(arguments, request.revision)) {
        code = CLI_OK;
        if (request.physical) {
            fprintf(
                stderr,
                "holdfastctl: the history is still being deleted from the disk; this continues in the background\n");
        }
    } else if (code == CLI_UNKNOWN) {
        fprintf(stderr, "holdfastctl: no endpoint says whether it was compacted; the same command may be repeated\n");
    }
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->output == OUTPUT_JSON) {
        printf("{\"compacted\":%" PRId64 "}\n", request.revision);
    } else {
        printf("compacted revision %" PRId64 "\n", request.revision);
    }
    return CLI_OK;
}
