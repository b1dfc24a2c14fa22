/* SPDX-License-Identifier: Apache-2.0 */
/*
 * scan.h: the live keys of a range as of one revision, in byte order, in slices. Ranges and the compares of
 * transactions use it.
 *
 * Invariants
 *  1. The scan returns the state at `at_most`, even if entries are applied between two slices. For a key that changed
 *     later, it follows the key's history back. A key that was created later has no row there.
 *  2. No scan of kv.db is open between slices.
 *  3. at_most is not below the compact revision, so compaction removes no row that the scan needs.
 *  4. After ERR_COLD the next slice continues with the key that failed. So a visitor that fails has changed nothing.
 */
#ifndef HOLDFAST_KV_SCAN_H
#define HOLDFAST_KV_SCAN_H

#include "kv/state.h"

#define SCAN_ROW_BYTES 4096

struct scan {
    struct key_range range;
    uint64_t at_most;     /* later changes are ignored */
    struct buffer resume; /* where the next slice begins, after the last key seen; empty: at the range's start */
    uint64_t keys_read;   /* live and deleted ones. Older revisions and each SCAN_ROW_BYTES of a value count as keys. */
    bool done;
    bool stopped;    /* by the visitor */
    bool skips_cold; /* for look_ahead.h: goes on after a key whose rows are not cached */
};

/* One live key as of the scan's revision. */
struct scan_row {
    struct key_value pair; /* value: only after scan_value */
    bool single;           /* the range is one key: worth caching */
    bool past;             /* the key has changed since */
    uint64_t rows_read;    /* rows read so far for this key, subtracted from the slice's budget */
    bool again;            /* set by a visitor that stops: the scan continues with this key, not after it */
    struct newest newest;
};

/* Sets *go_on to false to stop the scan. An error is the disk's. Must not call scan_key, newest_of or functions of
 * merge.h. */
typedef enum err scan_visit_fn(void *context, struct kv *kv, struct scan_row *row, bool *go_on);

/* Finds one key that is live at this revision, for scan_value or scan_value_size. */
MUST_USE enum err scan_key(struct kv *kv, struct view key, uint64_t at_most, struct scan_row *row);

void scan_begin(struct scan *s, struct key_range range, uint64_t at_most);
/* Begins a second scan where `other` continues. */
void scan_begin_behind(struct scan *s, const struct scan *other);
/* Calls `visit` for each row until the range is done, `visit` stops, or the budget of rows is used up. */
MUST_USE enum err scan_slice(struct scan *s, struct kv *kv, uint64_t *budget, scan_visit_fn *visit, void *context);
void scan_free(struct scan *s);
/* Continues after a visitor has stopped the scan. */
void scan_go_on(struct scan *s);
/* Where the scan continues; borrowed until it does. */
struct view scan_position(const struct scan *s);

/* Reads row->pair.value, which is valid until the next call of the reader. Each SCAN_ROW_BYTES of it count as a row, so
 * that a slice of large values does not take long. */
MUST_USE enum err scan_value(struct kv *kv, struct scan_row *row);
/* Replaces *size, which is a guess, by the value's size. Reads the value only if the cache has room for one of these
 * sizes. */
MUST_USE enum err scan_value_size(struct kv *kv, struct scan_row *row, size_t *size);
/* Caches what was read of a single key if the cache admits it, and values of a range while there is spare room. */
void scan_keep(struct kv *kv, struct scan_row *row, bool value_read);

#endif
