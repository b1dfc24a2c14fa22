/* SPDX-License-Identifier: Apache-2.0 */
/* top_command.c: holdfastctl top. It adds up the rates of all members by name. */
#include "ask_load.h"

#include "api/load_table.h"
#include "api/rpc/rpc_survey.h"
#include "cli/commands.h"
#include "cli/options.h"
#include "cli/output/wall_time.h"
#include "holdfast.pb-c.h"

#include <string.h>
#include <unistd.h>

#define ROWS_DEFAULT 5
#define REFRESH_S    2
#define RATE_S       1000 /* the sums are for so many seconds, so that a low rate keeps its fraction */
#define TEXT_COLUMNS 2    /* the last two columns have text, and are aligned to the left */
#define SCREEN_BEGIN "\033[H\033[2J\033[?7l" /* clears it, and cuts long lines */
#define SCREEN_END   "\033[?7h"

struct top_options {
    uint32_t last_ms;
};

static const struct usage_option option_rows[] = {
    {.name = "last",
     .kind = USAGE_TIME,
     .offset = OPTION_FIELD(top_options, last_ms, uint32_t),
     .value = "TIME",
     .most = SURVEY_SECONDS_MAX * 1000,
     .fallback = "5s",
     .text = "Average over this period, at most 5m"},
};
const struct usage_set top_options = OPTION_SET(top_options, option_rows);

struct sums {
    struct load total;
    struct load_table lists[LOAD_LISTS];
};

static struct load rate_of(const Holdfast__V1__Load *l, uint64_t span_ms)
{
    const struct load counted = {l->calls, l->bytes_in, l->bytes_out, l->rows, l->events, l->refused};
    return load_scaled(&counted, RATE_S * 1000.0 / (double)MAX(span_ms, 1));
}

static void add_list(struct load_table *sum, Holdfast__V1__Load *const *rows, size_t count, uint64_t span_ms)
{
    for (size_t i = 0; i < count; i++) {
        const struct load rate = rate_of(rows[i], span_ms);
        struct load_row *row =
            load_table_add(sum, (size_t)MEMBERS_MAX * LOAD_ROWS_MAX, cli_view(&rows[i]->name), &rate);
        row->is_cut = row->is_cut || rows[i]->name_is_cut;
    }
}

static void add_member(struct sums *sums, const Holdfast__V1__GetLoadResponse *r)
{
    if (r == NULL || r->total == NULL) {
        return;
    }
    const struct load total = rate_of(r->total, r->span_ms);
    load_add(&sums->total, &total);
    add_list(&sums->lists[LOAD_USERS], r->users, r->n_users, r->span_ms);
    add_list(&sums->lists[LOAD_ADDRESSES], r->addresses, r->n_addresses, r->span_ms);
    add_list(&sums->lists[LOAD_PREFIXES], r->prefixes, r->n_prefixes, r->span_ms);
    add_list(&sums->lists[LOAD_KEYS], r->keys, r->n_keys, r->span_ms);
}

static void list_rate(struct listing *l, const char *name, const char *column, uint64_t sum)
{
    double rate = (double)sum / RATE_S;
    listing_value(l, name, NULL, "%.3f", rate);
    listing_value(l, NULL, column, "%.*f", sum > 0 && rate < 10 ? 1 : 0, rate);
}

static void list_row(struct listing *l, const char *by, const struct load_row *row)
{
    listing_row(l);
    list_rate(l, "calls", "CALLS", row->load.calls);
    listing_size(l, "bytes_in", "IN", row->load.bytes_in / RATE_S);
    listing_size(l, "bytes_out", "OUT", row->load.bytes_out / RATE_S);
    list_rate(l, "rows", "ROWS", row->load.rows);
    list_rate(l, "events", "EVENTS", row->load.events);
    list_rate(l, "refused", "REFUSED", row->load.refused);
    listing_text(l, "by", "BY", by);
    ask_load_name(l, "name", "NAME", load_row_name(row), row->is_cut ? "..." : "");
    listing_flag(l, "name_is_cut", NULL, row->is_cut);
    listing_close(l);
}

/* Whether one subfolder has all work of this folder. In a sorted table, that subfolder is the next row. */
static bool says_nothing_new(const struct load_table *t, size_t at)
{
    const struct load_row *row = &t->rows[at];
    return at + 1 < t->count && memcmp(&row[0].load, &row[1].load, sizeof(row->load)) == 0 && row->name_size > 0 &&
           row->name[row->name_size - 1] == '/' &&
           view_shared(load_row_name(&row[0]), load_row_name(&row[1])) == row->name_size;
}

/*
 * Prints the table without its frame, so that it fits into a terminal of 80 by 24. Afterwards the table has no columns,
 * so listing_end does not print it again.
 */
static void print_without_rules(struct table *t)
{
    for (size_t i = 0; i < t->columns + t->cell_count; i++) {
        size_t column = i % t->columns;
        const char *text = i < t->columns ? t->titles[i] : t->cells[i - t->columns];
        if (column + 1 == t->columns) {
            puts(text);
        } else {
            printf(column + TEXT_COLUMNS < t->columns ? "%*s " : " %-*s ", (int)t->widths[column], text);
        }
    }
    t->columns = 0;
}

static void print_sums(const struct cli_arguments *arguments, const struct each_member *all)
{
    static const char *const names[LOAD_LISTS] = {
        [LOAD_USERS] = "user", [LOAD_ADDRESSES] = "address", [LOAD_PREFIXES] = "prefix", [LOAD_KEYS] = "put key"};
    struct listing l = {.json = arguments->output == OUTPUT_JSON};
    struct sums sums = {0};
    for (size_t i = 0; i < all->count; i++) {
        add_member(&sums, all->members[i].response);
    }
    listing_object(&l, NULL);
    listing_array(&l, "rates");
    list_row(&l, "all", &(struct load_row){.load = sums.total});
    for (size_t k = 0; k < LOAD_LISTS; k++) {
        struct load_table *t = &sums.lists[k];
        int64_t left = arguments->limit > 0 ? arguments->limit : ROWS_DEFAULT;
        bool has_no_users = k == LOAD_USERS && t->count == 1 && t->rows[0].name_size == 0;
        load_table_sort(t);
        for (size_t i = 0; i < t->count && left > 0 && !has_no_users; i++) {
            if (k != LOAD_PREFIXES || !says_nothing_new(t, i)) {
                list_row(&l, names[k], &t->rows[i]);
                left--;
            }
        }
        load_table_free(t);
    }
    listing_close(&l);
    if (arguments->output == OUTPUT_SIMPLE) {
        print_without_rules(&l.table);
    }
    ask_load_end(&l, all);
}

static enum cli_exit look(const struct cli_arguments *arguments, bool is_live)
{
    Holdfast__V1__GetLoadRequest request = HOLDFAST__V1__GET_LOAD_REQUEST__INIT;
    struct each_member all;
    request.seconds = (CLI_OPTIONS(arguments, top_options)->last_ms + 999) / 1000;
    enum cli_exit code = each_member_open(arguments, &all);
    if (code != CLI_OK) {
        return code;
    }
    code = ask_load(&all, METHOD_GET_LOAD, &request.base);
    if (code == CLI_OK) {
        if (is_live) {
            printf(SCREEN_BEGIN "%s, per second. Ctrl-C ends.\n", wall_time_text(wall_time_now_ms()).text);
        }
        print_sums(arguments, &all);
        fputs(is_live ? SCREEN_END : "", stdout);
        (void)fflush(stdout);
    }
    each_member_close(&all);
    return code;
}

int command_top(const struct cli_arguments *arguments)
{
    bool is_live = !arguments->once && arguments->output != OUTPUT_JSON && isatty(STDOUT_FILENO);
    enum cli_exit code = look(arguments, is_live);
    if (!is_live || code != CLI_OK) {
        return code;
    }
    do { /* until a signal comes, or the user loses the right */
        (void)sleep(REFRESH_S);
        code = look(arguments, true);
    } while (code == CLI_OK || code == CLI_UNREACHABLE);
    return code;
}
