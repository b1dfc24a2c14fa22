/* SPDX-License-Identifier: Apache-2.0 */
/* pager.c: see pager.h. */
#include "pager.h"

#define WINDOW_PAGES_MAX 8    /* a window shrinks if it has keys for more full pages */
#define PREFIX_BYTES_MAX 1024 /* of a window. Each of its bits may cost a request for an empty window */

static const struct view zero_byte = {.data = (const uint8_t *)"", .size = 1}; /* as a range_end: no end */

static struct view contents(const struct buffer *b)
{
    return view_of(b->data, b->size);
}

static void replace(struct buffer *b, struct view v)
{
    b->size = 0;
    buffer_append(b, v.data, v.size);
}

bool pager_is_before_end(struct view key, struct view end)
{
    return view_equal(end, zero_byte) || view_compare(key, end) < 0;
}

/* Let the window end after the keys with this prefix, unless it ends earlier. */
static void shrink_window(struct pager *p, struct view prefix)
{
    struct buffer end = {0};
    buffer_prefix_end(&end, prefix);
    if (!view_equal(contents(&end), zero_byte) && pager_is_before_end(contents(&end), contents(&p->window_end))) {
        replace(&p->window_end, contents(&end));
    }
    buffer_free(&end);
}

static void next_window(struct pager *p)
{
    replace(&p->from, contents(&p->window_end));
    replace(&p->window_end, p->end);
    struct bytes prefix = bytes_copy(contents(&p->from));
    uint8_t *last = &prefix.data[prefix.size - 1];
    *last |= (uint8_t)(*last - 1); /* sets the zero bits at its end */
    shrink_window(p, bytes_view(&prefix));
    bytes_free(&prefix);
}

/* Choose the range of the next page, or note that there is none. */
static void move_on(struct pager *p)
{
    const Etcdserverpb__RangeResponse *page = p->page;
    if (!page->more || page->n_kvs == 0) {
        p->is_last_page = view_equal(contents(&p->window_end), p->end);
        if (!p->is_last_page) {
            next_window(p);
        }
        return;
    }
    struct view first = cli_view(&page->kvs[0]->key), last = cli_view(&page->kvs[page->n_kvs - 1]->key);
    buffer_key_after(&p->from, last);
    if (p->settings.in_windows && page->count > WINDOW_PAGES_MAX * p->settings.page_keys_max) {
        size_t size = MIN(view_shared(first, last) + 1, last.size);
        shrink_window(p, view_of(last.data, MIN(size, (size_t)PREFIX_BYTES_MAX)));
    }
}

/* As many keys of the last page's size as fill a page, but at most twice as many as before. */
static int64_t next_limit(const struct pager *p)
{
    if (p->page->n_kvs == 0) {
        return p->request.limit;
    }
    int64_t fitting = p->settings.page_bytes * (int64_t)p->page->n_kvs / (int64_t)p->session->received_bytes;
    int64_t limit = MIN(fitting + 1, 2 * p->request.limit);
    return p->settings.page_keys_max != 0 ? MIN(limit, p->settings.page_keys_max) : limit;
}

static enum cli_exit read_plainly(struct pager *p, Etcdserverpb__RangeResponse **out)
{
    return cli_call(p->session, METHOD_RANGE, &p->request.base, CLI_READ, out);
}

void pager_start(struct pager *p, struct cli_session *session, struct view first, struct view end,
                 const struct pager_settings *settings)
{
    ASSERT(settings->first_page_keys > 0 && settings->page_bytes > 0);
    ASSERT(!settings->in_windows || settings->page_keys_max > 0);
    *p = (struct pager){.session = session,
                        .end = end,
                        .settings = *settings,
                        .keys_left = settings->keys_max != 0 ? settings->keys_max : INT64_MAX};
    if (settings->read == NULL) {
        p->settings.read = read_plainly;
    }
    etcdserverpb__range_request__init(&p->request);
    p->request.limit = settings->first_page_keys;
    replace(&p->from, first);
    replace(&p->window_end, end);
}

enum cli_exit pager_next_page(struct pager *p)
{
    ASSERT(!p->is_last_page && p->keys_left > 0);
    cli_free(p->page);
    p->page = NULL;
    p->at = 0;
    p->request.key = cli_binary(contents(&p->from));
    p->request.range_end = cli_binary(contents(&p->window_end));
    p->request.limit = MIN(p->request.limit, p->keys_left);
    enum cli_exit code = p->settings.read(p, &p->page);
    if (code != CLI_OK) {
        return code;
    }
    if (p->request.revision == 0) {
        p->request.revision = cli_revision_of(p->page->header);
    }
    p->keys_left -= (int64_t)p->page->n_kvs;
    p->request.limit = next_limit(p);
    move_on(p);
    p->is_last_page = p->is_last_page || p->keys_left <= 0;
    return CLI_OK;
}

enum cli_exit pager_next_key(struct pager *p, const Mvccpb__KeyValue **out)
{
    *out = NULL;
    while (p->page == NULL || p->at == p->page->n_kvs) {
        if (p->is_last_page) {
            return CLI_OK;
        }
        enum cli_exit code = pager_next_page(p);
        if (code != CLI_OK) {
            return code;
        }
    }
    *out = p->page->kvs[p->at++];
    return CLI_OK;
}

void pager_end(struct pager *p)
{
    cli_free(p->page);
    buffer_free(&p->from);
    buffer_free(&p->window_end);
}
