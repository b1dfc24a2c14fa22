/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_meta.h: reads what a KV table says about itself: its place in the log, its revisions, and the members at that
 * place. Used when a table is opened, and when one was received from another node.
 */
#ifndef HOLDFAST_STORE_KV_META_H
#define HOLDFAST_STORE_KV_META_H

#include "db.h"

/* Fills *out except for generation. The statements belong to the connection. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err kv_meta_read(struct db *db, struct kv_meta *out);
/* Whether the table is that of one group in a cluster with partitions. ERR_CORRUPT, ERR_IO. */
MUST_USE enum err kv_meta_is_partitioned(struct db *db, bool *out);

#endif
