/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_tails.h: decides which values are cut in two, so that the pages of history are full
 * (docs/decisions/0016-tails-of-values.md).
 *
 * SQLite begins a new page for a row that does not fit into the last one. So a row of 2 KiB takes a page of 4 KiB. If a
 * row lacks only a little room, the end of its value becomes a row of history_tails. The view `history` joins the two
 * parts.
 *
 * The room is computed by the rules of SQLite's file format. A wrong result, as after a start, only wastes space.
 */
#ifndef HOLDFAST_STORE_KV_TAILS_H
#define HOLDFAST_STORE_KV_TAILS_H

#include "kv_table.h"

/* Returns how many bytes at the end of the value are its tail. *room: free bytes in the last page, before and after;
 * begin with 0. */
size_t kv_tails_cut(size_t *room, const struct kv_history *row);

#endif
