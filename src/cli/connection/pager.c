/* SPDX-License-Identifier: Apache-2.0 */
/* pager.c: see pager.h. */
#include "pager.h"

#define PAGE_BYTES_WANTED ((size_t)1 << 20) /* target size of a page: the next one has twice or half as many keys */

bool cli_range_go_on(Etcdserverpb__RangeRequest *request, struct buffer *key, const Etcdserverpb__RangeResponse *page,
                     size_t received)
{
    if (!page->more || page->n_kvs == 0) {
        return false;
    }
    struct view last = cli_view(&page->kvs[page->n_kvs - 1]->key);
    key->size = 0;
    buffer_append(key, last.data, last.size);
    buffer_u8(key, 0); /* the next possible key */
    request->key = cli_binary(view_of(key->data, key->size));
    if (request->revision == 0) {
        request->revision = cli_revision_of(page->header);
    }
    if (received < PAGE_BYTES_WANTED / 2) {
        request->limit *= 2;
    } else if (received > PAGE_BYTES_WANTED * 2 && request->limit > 1) {
        request->limit /= 2;
    }
    return true;
}
