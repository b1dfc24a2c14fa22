/* SPDX-License-Identifier: Apache-2.0 */
/* kv_image.h: SQL access to the frozen image of a snapshot, for src/store. The rest is in kv_snapshot.h. */
#ifndef HOLDFAST_STORE_KV_IMAGE_H
#define HOLDFAST_STORE_KV_IMAGE_H

#include "kv_snapshot.h"
#include "store/sqlite/sweep.h"

/* A read-only connection, borrowed until kv_snapshot_close. */
struct db *kv_image_db(struct kv_snapshot *s);
/* What that connection reads from; also borrowed. */
struct sweep *kv_image_sweep(struct kv_snapshot *s);
/* The cause of an error on that connection. SQLite reports a lost image as an I/O error or as corruption. */
enum err kv_image_error(const struct kv_snapshot *s, enum err error);

#endif
