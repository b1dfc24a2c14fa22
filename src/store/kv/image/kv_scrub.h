/* SPDX-License-Identifier: Apache-2.0 */
/* kv_scrub.h: scans of copies and backups, for src/store and src/files. The rest is in kv_check.h. */
#ifndef HOLDFAST_STORE_KV_SCRUB_H
#define HOLDFAST_STORE_KV_SCRUB_H

#include "kv_check.h"
#include "store/sqlite/db.h"

/* A scan of a table that does not change, on a connection that the caller keeps open until kv_scrub_close. It does not
 * bypass the kernel's cache. With KV_STRUCTURE_STOPPED it checks the structure of a file of any size, in one more
 * sequential pass. */
struct kv_scrub *kv_scrub_on(struct db *db, uint64_t structure_bytes_max);
/* Whether the remaining steps make random reads for each row: the sums differ, or rows lack checksums. */
bool kv_scrub_needs_lookups(const struct kv_scrub *s);
/* How far such a scan has come in the file. The size of the file: the remaining slices read in no order. */
uint64_t kv_scrub_offset(const struct kv_scrub *s);

#endif
