/* SPDX-License-Identifier: Apache-2.0 */
/*
 * get_command.c: `get` reads a range in pages, all at the revision of the first one, and prints each page. So a range
 * may have any size, and the output shows one state of the store.
 *
 * Some uses need a single request for everything: a single key, another order than that of the keys, bounds for
 * revisions, and a table, whose column widths depend on all cells.
 */
#include "cli/commands.h"
#include "cli/connection/pager.h"
#include "cli/keys/key_range.h"
#include "cli/options.h"
#include "cli/output/kv_output.h"
#include "cli/output/listing.h"
#include "cli/output/wall_time.h"
#include "expiry.h"
#include "past.h"

#include <string.h>

#define FIRST_PAGE_KEYS 100
#define PAGE_BYTES      ((int64_t)1 << 20)

struct get_options {
    bool count_only;
    uint32_t max_staleness_ms; /* 0: linearizable */
    int sort_order, sort_target;
    int64_t min_mod_revision, max_mod_revision, min_create_revision, max_create_revision;
};

static const struct usage_option option_rows[] = {
    OPTION_FLAG(get_options, count_only, "count-only", "Print only the number of keys"),
    OPTION_TIME(get_options, max_staleness_ms, "max-staleness",
                "Read from the node's local state if it is guaranteed to be at most this stale"),
    OPTION_CHOICE(get_options, sort_order, "order", CLI_SORT_ORDERS, "Sort order"),
    OPTION_CHOICE(get_options, sort_target, "sort-by", CLI_SORT_TARGETS, "Field to sort by"),
    OPTION_NUMBER(get_options, min_mod_revision, "min-mod-rev", "REVISION",
                  "Only keys last modified at or after this revision"),
    OPTION_NUMBER(get_options, max_mod_revision, "max-mod-rev", "REVISION",
                  "Only keys last modified at or before this revision"),
    OPTION_NUMBER(get_options, min_create_revision, "min-create-rev", "REVISION",
                  "Only keys created at or after this revision"),
    OPTION_NUMBER(get_options, max_create_revision, "max-create-rev", "REVISION",
                  "Only keys created at or before this revision"),
};
const struct usage_set get_options = OPTION_SET(get_options, option_rows);

struct get {
    const struct cli_arguments *arguments;
    struct cli_session session;
    struct listing json;
    struct past past; /* of --at */
    bool more;        /* there are more keys than --limit allows */
    int64_t count;    /* keys in the range, from the first page */
    size_t printed;   /* pairs so far */
    struct expiry_times times;
};

/* Set all fields but the range and the limit. */
static void fill_request(const struct get *g, Etcdserverpb__RangeRequest *r)
{
    const struct cli_arguments *arguments = g->arguments;
    const struct get_options *options = CLI_OPTIONS(arguments, get_options);
    r->revision = arguments->at != NULL ? g->past.revision : arguments->revision;
    r->keys_only = arguments->keys_only;
    r->count_only = options->count_only;
    r->serializable = arguments->serializable;
    r->sort_order = (Etcdserverpb__RangeRequest__SortOrder)options->sort_order;
    r->sort_target = (Etcdserverpb__RangeRequest__SortTarget)options->sort_target;
    r->min_mod_revision = options->min_mod_revision;
    r->max_mod_revision = options->max_mod_revision;
    r->min_create_revision = options->min_create_revision;
    r->max_create_revision = options->max_create_revision;
}

static bool can_use_pages(const struct cli_arguments *arguments)
{
    const struct get_options *options = CLI_OPTIONS(arguments, get_options);
    bool by_key = options->sort_target == ETCDSERVERPB__RANGE_REQUEST__SORT_TARGET__KEY &&
                  options->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    bool filtered = options->min_mod_revision != 0 || options->max_mod_revision != 0 ||
                    options->min_create_revision != 0 || options->max_create_revision != 0;
    return by_key && !filtered && !options->count_only && arguments->output != OUTPUT_TABLE;
}

static enum cli_exit find_time(struct get *g, struct view key, struct view end)
{
    enum cli_exit code = past_find(&g->session, key, end, &g->past);
    if (code != CLI_OK) {
        return code;
    }
    if (!g->past.kept) {
        past_print_missing(&g->past);
        fprintf(stderr, "  the archive may have older keys: see holdfastctl undo and holdfastctl backup restore\n");
        return CLI_FAILED;
    }
    if (g->arguments->output != OUTPUT_JSON) {
        fprintf(stderr, "holdfastctl: %s is revision %" PRId64 "\n", wall_time_text(g->past.time_ms).text,
                g->past.revision);
    }
    return CLI_OK;
}

/* ---- output ---------------------------------------------------------------------------------------- */

static void print_first(struct get *g, const Etcdserverpb__RangeResponse *page, bool more)
{
    g->more = more;
    g->count = page->count;
    int64_t uncertain = MIN(g->past.uncertain_revision, cli_revision_of(page->header));
    if (uncertain > g->past.revision) {
        fprintf(stderr,
                "holdfastctl: times are recorded only once a second, so writes up to revision %" PRId64 " may also "
                "have come before that time; use --rev to see them\n",
                uncertain);
    }
    if (g->arguments->output == OUTPUT_JSON) {
        listing_object(&g->json, NULL);
        listing_value(&g->json, "revision", NULL, "%" PRId64, cli_revision_of(page->header));
        listing_value(&g->json, "count", NULL, "%" PRId64, page->count);
        listing_flag(&g->json, "more", NULL, g->more);
        if (g->arguments->prefix) { /* `import --prune` needs to know the range */
            listing_bytes(&g->json, "prefix", view_of_text(g->arguments->words[1]));
        }
        if (g->past.time_ms != 0) {
            past_list(&g->json, &g->past);
        }
        listing_array(&g->json, "kvs");
    }
}

/* The seconds that each key has left, or -1. NULL: no key expires, or the output has no place for it. */
static int64_t *times_of(struct get *g, const Etcdserverpb__RangeResponse *page)
{
    const struct cli_arguments *arguments = g->arguments;
    bool is_now = arguments->revision == 0 && arguments->at == NULL;
    bool has_leader = !arguments->serializable && g->session.max_staleness_ms == 0;
    bool has_place = arguments->output != OUTPUT_SIMPLE || (g->count == 1 && !arguments->value_only);
    int64_t *left_s = mem_alloc(page->n_kvs * sizeof(*left_s));
    bool any = false;
    for (size_t i = 0; is_now && has_leader && has_place && i < page->n_kvs; i++) {
        left_s[i] = expiry_left_s(&g->times, &g->session, page->kvs[i]->lease);
        any = any || left_s[i] >= 0;
    }
    if (!any) {
        mem_free(left_s);
        return NULL;
    }
    return left_s;
}

static void print_page(struct get *g, const Etcdserverpb__RangeResponse *page)
{
    int64_t *left_s = times_of(g, page);
    if (g->arguments->output != OUTPUT_JSON && !CLI_OPTIONS(g->arguments, get_options)->count_only) {
        print_kvs(g->arguments, page->kvs, page->n_kvs, left_s);
    }
    if (g->arguments->output == OUTPUT_SIMPLE && left_s != NULL) {
        (void)fflush(stdout);
        fprintf(stderr, "holdfastctl: the key expires in %" PRId64 " s\n", left_s[0]);
    }
    for (size_t i = 0; g->arguments->output == OUTPUT_JSON && i < page->n_kvs; i++) {
        listing_object(&g->json, NULL);
        listing_kv_fields(&g->json, page->kvs[i]);
        if (left_s != NULL && left_s[i] >= 0) {
            listing_value(&g->json, "ttl_s", NULL, "%" PRId64, left_s[i]);
        }
        listing_close(&g->json);
    }
    mem_free(left_s);
    g->printed += page->n_kvs;
}

static void print_end(struct get *g)
{
    if (g->arguments->output == OUTPUT_JSON) {
        listing_end(&g->json);
    } else if (CLI_OPTIONS(g->arguments, get_options)->count_only) {
        printf("%" PRId64 "\n", g->count);
    } else if (g->more) {
        fprintf(stderr, "holdfastctl: %zu of %" PRId64 " keys; raise --limit for more\n", g->printed, g->count);
    }
}

/* ---- reading --------------------------------------------------------------------------------------- */

static enum cli_exit read_at_once(struct get *g, struct view key, struct view end)
{
    Etcdserverpb__RangeRequest request = ETCDSERVERPB__RANGE_REQUEST__INIT;
    Etcdserverpb__RangeResponse *all = NULL;
    request.key = cli_binary(key);
    request.range_end = cli_binary(end);
    request.limit = g->arguments->limit;
    fill_request(g, &request);
    enum cli_exit code = cli_call(&g->session, METHOD_RANGE, &request.base, CLI_READ, &all);
    if (code != CLI_OK) {
        return code;
    }
    print_first(g, all, all->more);
    print_page(g, all);
    cli_free(all);
    return CLI_OK;
}

static enum cli_exit read_in_pages(struct get *g, struct view key, struct view end)
{
    int64_t limit = g->arguments->limit;
    const struct pager_settings settings = {
        .first_page_keys = FIRST_PAGE_KEYS, .page_bytes = PAGE_BYTES, .keys_max = limit};
    struct pager pager;
    enum cli_exit code = CLI_OK;
    pager_start(&pager, &g->session, key, end, &settings);
    fill_request(g, &pager.request);
    for (bool first = true; !pager.is_last_page; first = false) {
        code = pager_next_page(&pager);
        if (code != CLI_OK) {
            break;
        }
        if (first) {
            print_first(g, pager.page, limit > 0 && pager.page->count > limit);
        }
        print_page(g, pager.page);
    }
    pager_end(&pager);
    return code;
}

static enum cli_exit get(struct get *g, struct view key, struct view end)
{
    const struct cli_arguments *arguments = g->arguments;
    const struct get_options *options = CLI_OPTIONS(arguments, get_options);
    if (arguments->serializable && options->max_staleness_ms > 0) {
        return cli_misuse(arguments, "--serializable and --max-staleness are mutually exclusive");
    }
    g->session.max_staleness_ms = options->max_staleness_ms;
    enum cli_exit code = arguments->at != NULL ? find_time(g, key, end) : CLI_OK;
    if (code != CLI_OK) {
        return code;
    }
    bool single = end.size == 0;
    code = !single && can_use_pages(arguments) ? read_in_pages(g, key, end) : read_at_once(g, key, end);
    if (code != CLI_OK) {
        return code;
    }
    print_end(g);
    return single && g->count == 0 ? CLI_NOT_FOUND : CLI_OK;
}

int command_get(const struct cli_arguments *arguments)
{
    struct view key;
    struct bytes end = {0};
    enum cli_exit code = cli_key_range(arguments, &key, &end);
    if (code != CLI_OK) {
        return code;
    }
    struct get g = {.arguments = arguments, .session = {.arguments = arguments}, .json = {.json = true}};
    code = get(&g, key, bytes_view(&end));
    cli_session_close(&g.session);
    expiry_times_free(&g.times);
    bytes_free(&end);
    return code;
}
