/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_scan.h: reads all keys of a side in order, at its revision, with one page in memory.
 *
 * For each page, a server counts all keys up to the end of the range. Pages that all end at the last key would take quadratic
 * time. So the scan asks for one window after the other. A window has the keys that begin with the same bits.
 *  - If a window has many more pages, it shrinks to a prefix of the last key that was read.
 *  - When a window is finished, the next one is the largest that begins there: after "k1" come "k2" to "k3", then "k4" to "k7".
 * So the server counts a key about once for each halving of the store. The windows leave no gaps.
 */
#ifndef HOLDFAST_CLI_KEY_SCAN_H
#define HOLDFAST_CLI_KEY_SCAN_H

#include "side.h"
#include "cli/connection/message.h"

struct key_scan {
    bool failed;   /* the reason has been printed */
    int64_t count; /* of the keys that were returned */

    /* private to key_scan.c */
    struct side *side;
    struct view end;                /* of the whole scan, as etcd's range_end */
    struct buffer from, window_end; /* the range of the next page */
    int64_t limit;
    int64_t expected; /* the server's count of all keys; -1 before the first page */
    Etcdserverpb__RangeResponse *page;
    size_t at; /* the next key of the page */
    bool is_last_page;
};

/* only_slash: only the keys that begin with "/". kine lists no others. */
void key_scan_begin(struct key_scan *scan, struct side *side, bool only_slash);
/* The next key, valid until the next call. NULL at the end, or with `failed`. */
const Mvccpb__KeyValue *key_scan_next(struct key_scan *scan);
void key_scan_end(struct key_scan *scan);

#endif
