/* SPDX-License-Identifier: Apache-2.0 */
/*
 * wal_scan.h: scans a write-ahead log before SQLite opens it. It looks for commits that SQLite would silently drop
 * because an earlier frame is spoiled (trap 22).
 *
 * SQLite reads a WAL up to the first frame whose checksum fails and ignores the rest. That is right for a torn tail,
 * the last transaction, whose sync never returned. It is wrong for a flipped bit in the middle. Each transaction of
 * raft.db is synced before the next one begins, so a torn tail is ONE transaction. Proof of damage is therefore a valid
 * commit frame that belongs to a later transaction than the first spoiled frame:
 *   - two valid commit frames follow the spoiled frame, or
 *   - one follows a spoiled frame that itself ended a transaction.
 * A single valid commit after spoiled frames may belong to the torn tail; raft.mark decides that case.
 *
 * A spoiled header proves nothing either. It is rewritten when the WAL restarts, and the database then holds everything
 * that was in the WAL. raft.mark decides this case too.
 *
 * A frame's checksum continues that of the frame before. So after a spoiled frame the scan continues from the checksum
 * stored in the preceding frame's header. Only frames with the salts of the current WAL generation count; older frames
 * may follow them.
 *
 * File format: sqlite.org/fileformat2.html, section 4.
 */
#ifndef HOLDFAST_STORE_WAL_SCAN_H
#define HOLDFAST_STORE_WAL_SCAN_H

#include "base.h"

struct wal_scan {
    uint64_t frame_count;   /* complete frames in the file, of any generation */
    uint64_t valid_count;   /* frames up to the last commit that SQLite will see */
    uint64_t spoiled_frame; /* the first one that fails, counted from 1; 0 when the header is spoiled or no frame is */
    uint64_t lost_commits;  /* valid commits after it */
    bool damaged;
};

/* A missing or empty file is no error: all fields are 0. ERR_IO. */
MUST_USE enum err wal_scan_file(const char *wal_path, struct wal_scan *out);

#endif
