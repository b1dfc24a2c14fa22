/* SPDX-License-Identifier: Apache-2.0 */
/* kv_image.h: SQL access to the frozen image of a snapshot, for src/store. The rest is in kv_snapshot.h. */
#ifndef HOLDFAST_STORE_KV_IMAGE_H
#define HOLDFAST_STORE_KV_IMAGE_H

#include "kv_snapshot.h"
#include "store/sqlite/frozen_file.h"

/* Borrowed until kv_snapshot_close. */
struct frozen_file *kv_image_file(struct kv_snapshot *s);

#endif
