/* SPDX-License-Identifier: Apache-2.0 */
/*
 * web_list.h: pages and folders of the lists of the REST interface (web_rest.h). Pure functions.
 *
 * A list with a separator shows one *level*: the keys that have no separator after the prefix, and one *folder* for all
 * keys that are equal up to their first one. It is gathered from several reads at one revision. Each read begins behind
 * the last entry, so the keys inside of a large folder are never read.
 */
#ifndef HOLDFAST_API_WEB_LIST_H
#define HOLDFAST_API_WEB_LIST_H

#include "web_rest.h"

#define REST_LEVEL_BYTES_MAX ((size_t)4 << 20) /* a page of a level ends with the entry that reaches this size */
#define REST_LINK_MAX        8000              /* a node refuses a request whose target is much longer */

/* Zero-initialised is empty. */
struct rest_page {
    struct buffer last; /* the name of its last entry, or `after` of the request; empty: there is none */
    struct buffer text; /* of a level: the JSON array so far */
    int64_t entries;    /* of a level */
    bool more;          /* of a level: it is full, and another entry follows */
};

void rest_page_free(struct rest_page *page);
void rest_page_set_last(struct rest_page *page, struct view name);
/* Replaces `from` by the first key that can follow the last entry. False: no key of the prefix can. */
bool rest_page_next_key(const struct rest_request *r, const struct rest_page *page, struct buffer *from);

/* Adds the entries of pairs that were read from rest_page_next_key on, until the level is full. */
void rest_level_take(const struct rest_request *r, const struct result *result, struct rest_page *page);
/* Closes the JSON array. */
void rest_level_end(struct rest_page *page);

/* Appends the value of the field Link that names the page after this one. Nothing, if it would be too long.
 * relative: omit the path, so that the client keeps the one that it used, with a proxy's prefix. */
void rest_page_link(const struct rest_request *r, const struct rest_page *page, int64_t revision, bool relative,
                    struct buffer *out);

#endif
