/* SPDX-License-Identifier: Apache-2.0 */
/* du_command.c: `du` adds up the answers of GetSizes. It keeps only the largest folders and keys, and one sum of the
 * others. */
#include "base/go_quote.h"
#include "cli/commands.h"
#include "cli/connection/session.h"
#include "cli/options.h"
#include "cli/output/listing.h"
#include "cli/output/progress.h"

#include "holdfast.pb-c.h"

#include <stdlib.h>

#define LINES_DEFAULT  50
#define NAME_SHOWN_MAX 120 /* bytes of a name in the table */

struct du_options {
    const char *separator;
};

static const struct usage_option option_rows[] = {
    OPTION_TEXT(du_options, separator, "separator", USAGE_TEXT, "TEXT", "/", "Separator between the levels of a key"),
};
const struct usage_set du_options = OPTION_SET(du_options, option_rows);

struct sum {
    uint64_t keys, live_bytes, history_rows, history_bytes;
};

struct line {
    struct bytes name;
    bool folder;
    struct sum sum;
};

struct tally {
    struct line *lines; /* the next answer may add to the last one */
    size_t count, capacity, lines_max;
    struct sum others, total;
    uint64_t other_count;
};

static void sum_add(struct sum *to, const struct sum *more)
{
    to->keys += more->keys;
    to->live_bytes += more->live_bytes;
    to->history_rows += more->history_rows;
    to->history_bytes += more->history_bytes;
}

static int larger_first(const void *left, const void *right)
{
    const struct line *a = left, *b = right;
    uint64_t a_bytes = a->sum.live_bytes + a->sum.history_bytes, b_bytes = b->sum.live_bytes + b->sum.history_bytes;
    if (a_bytes != b_bytes) {
        return a_bytes > b_bytes ? -1 : 1;
    }
    return view_compare(bytes_view(&a->name), bytes_view(&b->name));
}

static void keep_largest(struct tally *t)
{
    if (t->count > 0) {
        qsort(t->lines, t->count, sizeof(*t->lines), larger_first);
    }
    while (t->count > t->lines_max) {
        struct line *least = &t->lines[--t->count];
        sum_add(&t->others, &least->sum);
        t->other_count++;
        bytes_free(&least->name);
    }
}

static void tally_add(struct tally *t, const Holdfast__V1__Size *size)
{
    const struct sum sum = {size->keys, size->live_bytes, size->history_rows, size->history_bytes};
    struct view name = cli_view(&size->name);
    if (t->count == 0 || !view_equal(name, bytes_view(&t->lines[t->count - 1].name))) {
        if (t->count / 2 >= t->lines_max) {
            keep_largest(t);
        }
        ARRAY_RESERVE(t->lines, t->capacity, t->count + 1);
        t->lines[t->count++] = (struct line){.name = bytes_copy(name), .folder = size->folder};
    }
    sum_add(&t->lines[t->count - 1].sum, &sum);
    sum_add(&t->total, &sum);
}

static enum cli_exit fetch(const struct cli_arguments *arguments, struct tally *t)
{
    struct cli_session session = {.arguments = arguments};
    struct bytes resume = {0};
    uint64_t told_ms = grpc_channel_clock_ms();
    enum cli_exit code = CLI_OK;
    Holdfast__V1__GetSizesRequest request;
    holdfast__v1__get_sizes_request__init(&request);
    request.prefix = cli_binary(view_of_text(arguments->word_count > 1 ? arguments->words[1] : ""));
    request.separator = cli_binary(view_of_text(CLI_OPTIONS(arguments, du_options)->separator));
    do {
        Holdfast__V1__GetSizesResponse *response = NULL;
        request.resume = cli_binary(bytes_view(&resume));
        code = cli_call(&session, METHOD_GET_SIZES, &request.base, CLI_READ, &response);
        if (code != CLI_OK) {
            break;
        }
        for (size_t i = 0; i < response->n_sizes; i++) {
            tally_add(t, response->sizes[i]);
        }
        bytes_free(&resume);
        resume = bytes_copy(cli_view(&response->resume));
        cli_free(response);
        if (progress_is_due(&told_ms)) {
            fprintf(stderr, "holdfastctl: %" PRIu64 " keys and %" PRIu64 " rows of history so far\n", t->total.keys,
                    t->total.history_rows);
        }
    } while (resume.size > 0);
    bytes_free(&resume);
    cli_session_close(&session);
    return code;
}

static void list_sum(struct listing *l, const struct sum *sum)
{
    listing_value(l, "keys", "KEYS", "%" PRIu64, sum->keys);
    listing_size(l, "live_bytes", "LIVE", sum->live_bytes);
    listing_value(l, "history_rows", "HISTORY ROWS", "%" PRIu64, sum->history_rows);
    listing_size(l, "history_bytes", "HISTORY", sum->history_bytes);
}

static void list_line(struct listing *l, const struct line *line)
{
    struct buffer shown = {0};
    go_quote_if_needed(view_of(line->name.data, MIN(line->name.size, NAME_SHOWN_MAX)), &shown);
    buffer_append(&shown, "...", line->name.size > NAME_SHOWN_MAX ? 3 : 0);
    buffer_u8(&shown, 0);
    listing_row(l);
    listing_bytes(l, "name", bytes_view(&line->name));
    listing_text(l, NULL, "NAME", (const char *)shown.data);
    listing_flag(l, "folder", NULL, line->folder);
    list_sum(l, &line->sum);
    listing_close(l);
    buffer_free(&shown);
}

/* A field of the JSON object, or a last row of the table. */
static void list_summary(struct listing *l, const char *name, const char *label, const struct sum *sum)
{
    if (l->json) {
        listing_object(l, name);
    } else {
        listing_row(l);
    }
    listing_text(l, NULL, "NAME", label);
    list_sum(l, sum);
    listing_close(l);
}

static void print_tally(const struct tally *t, bool json)
{
    struct listing l = {.json = json};
    listing_object(&l, NULL);
    listing_array(&l, "sizes");
    for (size_t i = 0; i < t->count; i++) {
        list_line(&l, &t->lines[i]);
    }
    listing_close(&l);
    if (t->other_count > 0) {
        char label[sizeof("(18446744073709551615 more)")];
        (void)snprintf(label, sizeof(label), "(%" PRIu64 " more)", t->other_count);
        list_summary(&l, "others", label, &t->others);
    }
    list_summary(&l, "total", "(total)", &t->total);
    listing_end(&l);
}

int command_du(const struct cli_arguments *arguments)
{
    struct tally t = {.lines_max = arguments->limit > 0 ? (size_t)arguments->limit : LINES_DEFAULT};
    enum cli_exit code = fetch(arguments, &t);
    if (code == CLI_OK) {
        keep_largest(&t);
        print_tally(&t, arguments->output == OUTPUT_JSON);
    }
    for (size_t i = 0; i < t.count; i++) {
        bytes_free(&t.lines[i].name);
    }
    mem_free(t.lines);
    return code;
}
