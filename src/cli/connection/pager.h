/* SPDX-License-Identifier: Apache-2.0 */
/* pager.h: reads a large range of keys page by page. */
#ifndef HOLDFAST_CLI_PAGER_H
#define HOLDFAST_CLI_PAGER_H

#include "cli/connection/message.h"

#define RANGE_PAGE_KEYS 100 /* limit of the first page */

/*
 * Read a range page by page at one revision: prepare the request for the next page.
 *
 * request   of this page; its size in bytes determines the limit of the next page
 * key       first key of the next page; the request points into it
 * received  bytes of this answer
 *
 * Return false if this was the last page.
 */
bool cli_range_go_on(Etcdserverpb__RangeRequest *request, struct buffer *key, const Etcdserverpb__RangeResponse *page,
                     size_t received);

#endif
