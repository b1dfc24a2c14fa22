/* SPDX-License-Identifier: Apache-2.0 */
/* key_scan.c: see key_scan.h. */
#include "key_scan.h"

#define FIRST_PAGE_KEYS 4
#define PAGE_BYTES      ((int64_t)4 << 20)
#define PAGE_KEYS_MAX   128
/*
 * kine is not read in windows (pager.h), because older versions take any range for a folder. Larger pages make up for
 * that.
 */
#define KINE_PAGE_KEYS_MAX 4096

static bool is_in_order(const Etcdserverpb__RangeRequest *request, const Etcdserverpb__RangeResponse *page)
{
    for (size_t i = 0; i < page->n_kvs; i++) {
        struct view key = cli_view(&page->kvs[i]->key);
        bool follows = i == 0 ? view_compare(key, cli_view(&request->key)) >= 0
                              : view_compare(key, cli_view(&page->kvs[i - 1]->key)) > 0;
        if (!follows || !pager_is_before_end(key, cli_view(&request->range_end))) {
            return false;
        }
    }
    return page->n_kvs > 0 || !page->more;
}

static enum cli_exit complain(const struct pager *p, const char *text)
{
    fprintf(stderr, "holdfastctl: %s: %s\n", cli_session_endpoint(p->session), text);
    return CLI_FAILED;
}

static enum cli_exit read_page(struct pager *p, Etcdserverpb__RangeResponse **out)
{
    struct key_scan *scan = CONTAINER_OF(p, struct key_scan, pager);
    enum cli_exit code = cli_call(p->session, METHOD_RANGE, &p->request.base, CLI_READ, out);
    if (code != CLI_OK) {
        return code;
    }
    const Etcdserverpb__RangeResponse *page = *out;
    if (page->header == NULL || page->header->cluster_id != scan->cluster_id) {
        return complain(p, "it belongs to another cluster than the endpoint that answered first");
    }
    if (!is_in_order(&p->request, page)) {
        return complain(p, "it does not list its keys in the order of their bytes");
    }
    if (scan->expected < 0) {
        scan->expected = page->count;
    }
    bool is_last = !page->more && view_equal(cli_view(&p->request.range_end), p->end);
    if (is_last && scan->count + (int64_t)page->n_kvs < scan->expected) {
        return complain(p, "it has listed fewer keys than it has counted");
    }
    return CLI_OK;
}

void key_scan_begin(struct key_scan *scan, struct side *side, bool only_slash)
{
    const struct pager_settings settings = {.first_page_keys = FIRST_PAGE_KEYS,
                                            .page_bytes = PAGE_BYTES,
                                            .page_keys_max = side->is_kine ? KINE_PAGE_KEYS_MAX : PAGE_KEYS_MAX,
                                            .in_windows = !side->is_kine,
                                            .read = read_page};
    const struct view all = view_of("", 1); /* as the key and as the range_end */
    *scan = (struct key_scan){.cluster_id = side->cluster_id, .expected = -1};
    pager_start(&scan->pager, &side->session, only_slash ? view_of_text("/") : all,
                only_slash ? view_of_text("0") : all, &settings);
    scan->pager.request.revision = side->revision;
}

const Mvccpb__KeyValue *key_scan_next(struct key_scan *scan)
{
    const Mvccpb__KeyValue *kv = NULL;
    scan->failed = scan->failed || pager_next_key(&scan->pager, &kv) != CLI_OK;
    scan->count += kv != NULL;
    return kv;
}

void key_scan_end(struct key_scan *scan)
{
    pager_end(&scan->pager);
}
