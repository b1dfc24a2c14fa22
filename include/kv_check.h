/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_check.h: finds damage in kv.db, and remembers it until the file is replaced (docs/decisions/0140-damage.md).
 *
 * These files in a group's folder belong to it:
 *
 *   kv-<n>.db-damaged   one line that says what is wrong with kv-<n>.db. While it exists, the node does not use that
 *                       table
 *   kv-empty.db         takes the place of the damaged table for the actors, and is never written
 *   damaged.db          the last damaged table, after a good copy has replaced it
 *   repairs             how many tables were replaced, when, and why the last one was
 */
#ifndef HOLDFAST_KV_CHECK_H
#define HOLDFAST_KV_CHECK_H

#include "base.h"
#include "store.h"

/* ---- scans ----------------------------------------------------------------------------------------- */

/* A scan reads a whole table in slices. Each slice is a read transaction of its own, so the table may be in use. */
struct kv_scrub;

/* SQLite checks the structure of a file in one piece, at some 100 MiB a second. So it does that only for files up to a
 * size. */
#ifndef HOLDFAST_SMALL_BOUNDS
#define KV_STRUCTURE_SLOW_BYTES (UINT64_C(4) << 20) /* for a scan in the background */
#else                                               /* the simulator: its tables count as large */
#define KV_STRUCTURE_SLOW_BYTES 0
#endif
#define KV_STRUCTURE_FAST_BYTES (UINT64_C(256) << 20) /* for one that a client or member waits for */
#define KV_STRUCTURE_STOPPED    UINT64_MAX            /* for a node that does not run; its WAL is checked, too */

/* The first step opens the file. structure_bytes_max is one of the limits above. */
struct kv_scrub *kv_scrub_create(const char *data_dir, uint32_t group, uint64_t generation,
                                 uint64_t structure_bytes_max);
/* Reads one slice. *bytes: about how much that was. ERR_CORRUPT: kv_scrub_damage says why. ERR_IO, ERR_BUSY_FILE. After
 * an error or the end, do not step again. */
MUST_USE enum err kv_scrub_step(struct kv_scrub *s, uint64_t *bytes, bool *done);
/* The size of the table. Errors are those of kv_scrub_step. */
MUST_USE enum err kv_scrub_file_bytes(struct kv_scrub *s, uint64_t *out);
/* An estimate of what is done, below 1000. */
uint32_t kv_scrub_permille(const struct kv_scrub *s);
/* How many times over the scan has read the file's initial size in rows. It is above 1 only if new keys keep arriving
 * ahead of the scan. */
uint64_t kv_scrub_laps(const struct kv_scrub *s);
/* Whether all rows had a checksum. */
bool kv_scrub_had_checksums(const struct kv_scrub *s);
/* Describes the damage that the scan has found, or after ERR_INVALID why holdfast cannot use the intact file. The text
 * is borrowed from the scan. */
const char *kv_scrub_damage(const struct kv_scrub *s);
/* NULL is fine. */
void kv_scrub_close(struct kv_scrub **s);

/* ---- damaged tables -------------------------------------------------------------------------------- */

/* The generation of kv-empty.db. kv_writer_open makes it again, and removes it when it opens another one. */
#define KV_GENERATION_EMPTY UINT64_MAX

/* The reason in the problem of a table that could not be opened with ERR_CORRUPT. Borrowed. */
const char *kv_damage_reason(const struct problem *problem);
/* Marks the table as damaged, durably. ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err kv_damage_mark(const char *data_dir, uint32_t group, uint64_t generation, const char *reason);

struct kv_damage {
    bool marked;
    char reason[DAMAGE_TEXT_MAX]; /* of the mark, or else of the last repair. Printable, without quotes */
    uint64_t repairs;             /* how often this replica's table was replaced so far */
    uint64_t wait_s;              /* until the limit allows the next repair; UINT64_MAX: never */
};
/* repairs_per_day: the limit. A day begins with its first repair. ERR_IO. */
MUST_USE enum err kv_damage_read(const char *data_dir, uint32_t group, uint64_t generation, uint32_t repairs_per_day,
                                 struct kv_damage *out);
/* The members that a table names, if that part of it is sound. Otherwise out->count is 0. It writes nothing. */
void kv_damage_members(const char *data_dir, uint32_t group, uint64_t generation, struct configuration *out);

/* ---- a table that is in the way of its replacement -------------------------------------------------- */

/*
 * Call it when a snapshot lacks disk space. If it would fit without the table, and a repair is allowed, this marks the
 * table to be emptied at the next start, and returns true. needed_bytes: the free space that the snapshot needs.
 */
bool kv_damage_mark_for_space(const char *data_dir, uint32_t group, uint64_t generation, uint32_t repairs_per_day,
                              uint64_t needed_bytes);
/* Call it for a marked table before any table of the group is open. If the mark is that of kv_damage_mark_for_space,
 * it replaces the table by one that has only the members. Errors are those of kv_writer_write_once. */
MUST_USE enum err kv_damage_free_space(const char *data_dir, uint32_t group, uint64_t generation,
                                       const struct kv_damage *damage, struct problem *problem);

#endif
