/* SPDX-License-Identifier: Apache-2.0 */
/*
 * get_command.c: get. get reads a range in pages, all at the revision of the first one, and prints each page. So a range may
 * have any size, and the output shows one state of the store.
 *
 * Some commands need a single request for everything: a single key, another order than that of the keys, bounds for
 * revisions, and a table, whose column widths depend on all cells.
 */
#include "cli/commands.h"
#include "cli/connection/pager.h"
#include "cli/keys/key_range.h"
#include "cli/output/kv_output.h"
#include "cli/output/listing.h"
#include "cli/output/wall_time.h"
#include "past.h"

#include <string.h>

struct get {
    const struct cli_arguments *arguments;
    struct cli_session session;
    struct listing json;
    struct past past; /* of --at */
    Etcdserverpb__RangeRequest request;
    struct buffer key; /* first key of the next page */
    bool in_pages;
    bool single;
    bool more;      /* there are more keys than --limit allows */
    int64_t left;   /* keys left of --limit; INT64_MAX: no limit */
    int64_t count;  /* keys in the range, from the first page */
    size_t printed; /* pairs so far */
};

static void set_request(struct get *g, struct view key, struct view end)
{
    const struct cli_arguments *arguments = g->arguments;
    Etcdserverpb__RangeRequest *r = &g->request;
    etcdserverpb__range_request__init(r);
    r->key = cli_binary(key);
    r->range_end = cli_binary(end);
    r->limit = arguments->limit;
    r->revision = arguments->revision;
    r->keys_only = arguments->keys_only;
    r->count_only = arguments->count_only;
    r->serializable = arguments->serializable;
    r->sort_order = (Etcdserverpb__RangeRequest__SortOrder)arguments->sort_order;
    r->sort_target = (Etcdserverpb__RangeRequest__SortTarget)arguments->sort_target;
    r->min_mod_revision = arguments->min_mod_revision;
    r->max_mod_revision = arguments->max_mod_revision;
    r->min_create_revision = arguments->min_create_revision;
    r->max_create_revision = arguments->max_create_revision;
    g->single = end.size == 0;
    g->left = arguments->limit > 0 ? arguments->limit : INT64_MAX;
    bool by_key = arguments->sort_target == 0 && r->sort_order != ETCDSERVERPB__RANGE_REQUEST__SORT_ORDER__DESCEND;
    bool filtered = r->min_mod_revision != 0 || r->max_mod_revision != 0 || r->min_create_revision != 0 ||
                    r->max_create_revision != 0;
    g->in_pages = !g->single && by_key && !filtered && !arguments->count_only && arguments->output != OUTPUT_TABLE;
    if (g->in_pages) {
        r->limit = MIN(g->left, RANGE_PAGE_KEYS);
    }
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
    g->request.revision = g->past.revision;
    if (g->arguments->output != OUTPUT_JSON) {
        fprintf(stderr, "holdfastctl: %s is revision %" PRId64 "\n", wall_time_text(g->past.time_ms).text,
                g->past.revision);
    }
    return CLI_OK;
}

/* ---- output ---------------------------------------------------------------------------------------- */

static void print_first(struct get *g, const Etcdserverpb__RangeResponse *page)
{
    g->more = g->in_pages ? page->count > g->left : page->more;
    g->count = page->count;
    if (g->arguments->output == OUTPUT_JSON) {
        listing_object(&g->json, NULL);
        listing_value(&g->json, "revision", NULL, "%" PRId64, cli_revision_of(page->header));
        listing_value(&g->json, "count", NULL, "%" PRId64, page->count);
        listing_flag(&g->json, "more", NULL, g->more);
        if (g->past.time_ms != 0) {
            past_list(&g->json, &g->past);
        }
        listing_array(&g->json, "kvs");
    }
}

static void print_page(struct get *g, const Etcdserverpb__RangeResponse *page)
{
    if (g->arguments->output != OUTPUT_JSON && !g->arguments->count_only) {
        print_kvs(g->arguments, page->kvs, page->n_kvs);
    }
    for (size_t i = 0; g->arguments->output == OUTPUT_JSON && i < page->n_kvs; i++) {
        listing_kv(&g->json, NULL, page->kvs[i]);
    }
    g->printed += page->n_kvs;
}

static void print_end(struct get *g)
{
    if (g->arguments->output == OUTPUT_JSON) {
        listing_end(&g->json);
    } else if (g->arguments->count_only) {
        printf("%" PRId64 "\n", g->count);
    } else if (g->more) {
        fprintf(stderr, "holdfastctl: %zu of %" PRId64 " keys; raise --limit for more\n", g->printed, g->count);
    }
}

/* ---- pages ----------------------------------------------------------------------------------------- */

/* Prepare the request for the next page. False if this was the last. */
static bool go_on(struct get *g, const Etcdserverpb__RangeResponse *page)
{
    if (!g->in_pages || g->left <= (int64_t)page->n_kvs ||
        !cli_range_go_on(&g->request, &g->key, page, g->session.received_bytes)) {
        return false;
    }
    g->left -= (int64_t)page->n_kvs;
    g->request.limit = MIN(g->request.limit, g->left);
    return true;
}

int command_get(const struct cli_arguments *arguments)
{
    struct view key;
    struct bytes end = {0};
    struct get g = {.arguments = arguments, .session = {.arguments = arguments}, .json = {.json = true}};
    enum cli_exit code = cli_key_range(arguments, &key, &end);
    if (code != CLI_OK) {
        return code;
    }
    if (arguments->serializable && arguments->max_staleness_ms > 0) {
        bytes_free(&end);
        return cli_misuse(arguments, "--serializable and --max-staleness exclude each other");
    }
    g.session.max_staleness_ms = arguments->max_staleness_ms;
    set_request(&g, key, bytes_view(&end));
    if (arguments->at != NULL) {
        code = find_time(&g, key, bytes_view(&end));
    }
    bool first = true;
    bool more = true;
    while (code == CLI_OK && more) {
        Etcdserverpb__RangeResponse *page = NULL;
        code = cli_call(&g.session, METHOD_RANGE, &g.request.base, CLI_READ, &page);
        if (code != CLI_OK) {
            break;
        }
        if (first) {
            print_first(&g, page);
        }
        first = false;
        print_page(&g, page);
        more = go_on(&g, page);
        cli_free(page);
    }
    if (code == CLI_OK) {
        print_end(&g);
        code = g.single && g.count == 0 ? CLI_NOT_FOUND : CLI_OK;
    }
    cli_session_close(&g.session);
    buffer_free(&g.key);
    bytes_free(&end);
    return code;
}
