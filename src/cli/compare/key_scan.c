/* SPDX-License-Identifier: Apache-2.0 */
/* key_scan.c: see key_scan.h. */
#include "key_scan.h"

/* A request can limit only the number of keys, and the largest values may follow the smallest. So this number bounds the memory. */
#define PAGE_KEYS_MAX 128
/* Older versions of kine take any range for a folder, so kine gets no windows. Larger pages make up for that. */
#define KINE_PAGE_KEYS_MAX 4096
#define PAGE_BYTES_WANTED  ((int64_t)4 << 20)
#define WINDOW_KEYS_MAX    (8 * PAGE_KEYS_MAX)
#define PREFIX_BYTES_MAX   1024 /* of a window. Each of its bits may cost a request for an empty window */

static const struct view zero_byte = {.data = (const uint8_t *)"", .size = 1}; /* the least key; as an end: no end */

static struct view contents(const struct buffer *b)
{
    return view_of(b->data, b->size);
}

static void replace(struct buffer *b, struct view v)
{
    b->size = 0;
    buffer_append(b, v.data, v.size);
}

static bool is_before_end(struct view key, struct view end)
{
    return view_equal(end, zero_byte) || view_compare(key, end) < 0;
}

/* Let the window end after the keys with this prefix, unless it ends earlier. */
static void shrink_window(struct key_scan *scan, struct view prefix)
{
    struct buffer end = {0};
    buffer_prefix_end(&end, prefix);
    if (!view_equal(contents(&end), zero_byte) && is_before_end(contents(&end), contents(&scan->window_end))) {
        replace(&scan->window_end, contents(&end));
    }
    buffer_free(&end);
}

static void next_window(struct key_scan *scan)
{
    replace(&scan->from, contents(&scan->window_end));
    replace(&scan->window_end, scan->end);
    struct bytes prefix = bytes_copy(contents(&scan->from));
    uint8_t *last = &prefix.data[prefix.size - 1];
    *last |= (uint8_t)(*last - 1); /* sets the zero bits at its end */
    shrink_window(scan, bytes_view(&prefix));
    bytes_free(&prefix);
}

static void prepare_next_page(struct key_scan *scan)
{
    const Etcdserverpb__RangeResponse *page = scan->page;
    if (page->n_kvs > 0) {
        int64_t fitting = PAGE_BYTES_WANTED * (int64_t)page->n_kvs / (int64_t)scan->side->session.received_bytes;
        int64_t most = MIN(2 * scan->limit, scan->side->is_kine ? KINE_PAGE_KEYS_MAX : PAGE_KEYS_MAX);
        scan->limit = MIN(fitting + 1, most);
    }
    if (page->more) {
        struct view first = cli_view(&page->kvs[0]->key), last = cli_view(&page->kvs[page->n_kvs - 1]->key);
        buffer_key_after(&scan->from, last);
        if (page->count > WINDOW_KEYS_MAX && !scan->side->is_kine) {
            size_t size = MIN(view_shared(first, last) + 1, last.size);
            shrink_window(scan, view_of(last.data, MIN(size, (size_t)PREFIX_BYTES_MAX)));
        }
    } else if (view_equal(contents(&scan->window_end), scan->end)) {
        scan->is_last_page = true;
    } else {
        next_window(scan);
    }
}

static bool is_in_order(const struct key_scan *scan)
{
    const Etcdserverpb__RangeResponse *page = scan->page;
    for (size_t i = 0; i < page->n_kvs; i++) {
        struct view key = cli_view(&page->kvs[i]->key);
        bool follows = i == 0 ? view_compare(key, contents(&scan->from)) >= 0
                              : view_compare(key, cli_view(&page->kvs[i - 1]->key)) > 0;
        if (!follows || !is_before_end(key, contents(&scan->window_end))) {
            return false;
        }
    }
    return page->n_kvs > 0 || !page->more;
}

static bool complain(const struct side *side, const char *text)
{
    fprintf(stderr, "holdfastctl: %s: %s\n", cli_session_endpoint(&side->session), text);
    return false;
}

static bool read_page(struct key_scan *scan)
{
    Etcdserverpb__RangeRequest request;
    etcdserverpb__range_request__init(&request);
    request.key = cli_binary(contents(&scan->from));
    request.range_end = cli_binary(contents(&scan->window_end));
    request.revision = scan->side->revision;
    request.limit = scan->limit;
    cli_free(scan->page);
    scan->page = NULL;
    scan->at = 0;
    if (cli_call(&scan->side->session, METHOD_RANGE, &request.base, CLI_READ, &scan->page) != CLI_OK) {
        return false;
    }
    if (scan->page->header == NULL || scan->page->header->cluster_id != scan->side->cluster_id) {
        return complain(scan->side, "it belongs to another cluster than the endpoint that answered first");
    }
    if (!is_in_order(scan)) {
        return complain(scan->side, "it does not list its keys in the order of their bytes");
    }
    if (scan->expected < 0) {
        scan->expected = scan->page->count;
    }
    prepare_next_page(scan);
    if (scan->is_last_page && scan->count + (int64_t)scan->page->n_kvs < scan->expected) {
        return complain(scan->side, "it has listed fewer keys than it has counted");
    }
    return true;
}

void key_scan_begin(struct key_scan *scan, struct side *side, bool only_slash)
{
    *scan =
        (struct key_scan){.side = side, .end = only_slash ? view_of_text("0") : zero_byte, .limit = 4, .expected = -1};
    replace(&scan->from, only_slash ? view_of_text("/") : zero_byte);
    replace(&scan->window_end, scan->end);
}

const Mvccpb__KeyValue *key_scan_next(struct key_scan *scan)
{
    while (!scan->failed) {
        if (scan->page != NULL && scan->at < scan->page->n_kvs) {
            scan->count++;
            return scan->page->kvs[scan->at++];
        }
        if (scan->is_last_page) {
            break;
        }
        scan->failed = !read_page(scan);
    }
    return NULL;
}

void key_scan_end(struct key_scan *scan)
{
    cli_free(scan->page);
    buffer_free(&scan->from);
    buffer_free(&scan->window_end);
}
