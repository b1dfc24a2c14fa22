/* SPDX-License-Identifier: Apache-2.0 */
/*
 * key_scan.h: reads all keys of a side in order, at its revision. A comparison is only right if the server lists its
 * keys as etcd does, so the scan checks each page: its cluster, the order of its keys, and at the end their number.
 */
#ifndef HOLDFAST_CLI_KEY_SCAN_H
#define HOLDFAST_CLI_KEY_SCAN_H

#include "side.h"
#include "cli/connection/message.h"
#include "cli/connection/pager.h"

struct key_scan {
    bool failed;   /* the reason has been printed */
    int64_t count; /* of the keys that were returned */

    /* private to key_scan.c */
    struct pager pager;
    uint64_t cluster_id;
    int64_t expected; /* the server's count of all keys; -1 before the first page */
};

/* only_slash: only the keys that begin with "/". kine lists no others. */
void key_scan_begin(struct key_scan *scan, struct side *side, bool only_slash);
/* The next key, valid until the next call. NULL at the end, or with `failed`. */
const Mvccpb__KeyValue *key_scan_next(struct key_scan *scan);
void key_scan_end(struct key_scan *scan);

#endif
