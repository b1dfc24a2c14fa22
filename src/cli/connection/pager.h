/* SPDX-License-Identifier: Apache-2.0 */
/*
 * pager.h: reads a large range of keys in order and at one revision, with one page in memory.
 *
 *     struct pager pager;
 *     pager_start(&pager, &session, first, end, &settings);
 *     ... pager_next_page until pager.is_last_page, or pager_next_key until it gives NULL ...
 *     pager_end(&pager);
 *
 * A request can limit only the number of keys. So the size of each page decides how many keys the next one asks for.
 *
 * For each page, a server counts all keys up to the end of the range. Pages that all end at the last key take quadratic
 * time. With `in_windows` the pager asks for one window after the other instead. A window has the keys that begin with
 * the same bits.
 *  - If a window has many more pages, it shrinks to a prefix of the last key that was read.
 *  - When a window is finished, the next one is the largest that begins there: after "k1" come "k2" to "k3", then "k4"
 *    to "k7".
 * So the server counts a key about once for each halving of the store. The windows leave no gaps.
 */
#ifndef HOLDFAST_CLI_PAGER_H
#define HOLDFAST_CLI_PAGER_H

#include "cli/connection/session.h"

struct pager;

/* Get the answer to p->request, as cli_call does. It may lower the limit of the request. Also after an error, the pager
 * frees *out. */
typedef enum cli_exit pager_read_fn(struct pager *p, Etcdserverpb__RangeResponse **out);

struct pager_settings {
    int64_t first_page_keys;
    int64_t page_bytes;    /* the size that a page should have */
    int64_t page_keys_max; /* this bounds the memory, because the largest values may follow the smallest. 0: no limit */
    int64_t keys_max;      /* in all; 0: no limit */
    bool in_windows;       /* ask for one window after the other (see above); needs page_keys_max */
    pager_read_fn *read;   /* NULL: a call with the policy CLI_READ */
};

struct pager {
    struct cli_session *session;
    /* After pager_start the caller may set any fields but the range and the limit. If the revision is 0, it becomes
     * that of the first page. */
    Etcdserverpb__RangeRequest request;
    struct view end; /* of the whole range */

    Etcdserverpb__RangeResponse *page; /* the last one that was read; NULL before the first */
    bool is_last_page;

    /* private to pager.c */
    struct pager_settings settings;
    struct buffer from, window_end; /* the range of the next page */
    int64_t keys_left;
    size_t at; /* the next key of the page */
};

/* first, end: as etcd's key and range_end. The session and `end` are borrowed, and the settings are copied. */
void pager_start(struct pager *p, struct cli_session *session, struct view first, struct view end,
                 const struct pager_settings *settings);
/* Replace p->page by the next one; p->is_last_page must be false. Errors are those of the function that reads. */
enum cli_exit pager_next_page(struct pager *p);
/* The next key, valid until the next call. *out is NULL after the last key, and after an error. */
enum cli_exit pager_next_key(struct pager *p, const Mvccpb__KeyValue **out);
void pager_end(struct pager *p);

/* Whether a key lies before a range_end of etcd. */
bool pager_is_before_end(struct view key, struct view end);

#endif
