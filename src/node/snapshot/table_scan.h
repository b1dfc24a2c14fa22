/* SPDX-License-Identifier: Apache-2.0 */
/*
 * table_scan.h: the part of the snapshot actor that scans kv.db for damage (kv_check.h): after the start, after a
 * snapshot was installed, and again after each pause of store.scan_interval_s.
 *
 * Such a *slow* scan reads store.scan_bytes_per_second, and works for at most a twentieth of the time, unless new keys
 * outrun it. A *fast* scan has no limit. An operator, a split, a merge or a backup of partitions asks for it. It also
 * follows an error in a copy or hash, to tell whether the table is the cause. The replicas of a node take turns, so
 * that the limits hold for the whole node.
 *
 * A large table is scanned as a frozen image (snapshot_slots.h), in one sequential pass that leaves the page cache as
 * it is. The writer pays for the image with each page that it saves, so a slow scan speeds up while those grow too
 * fast. A *live* scan of the table itself makes random reads for each row. It serves small tables and those that cannot
 * be frozen. It also follows any suspicion in an image, at full speed, because only a live scan declares a table
 * corrupt.
 *
 * RAFT_SCANNED tells the raft actor of the progress. Damage ends the process (damaged_table.h).
 */
#ifndef HOLDFAST_NODE_TABLE_SCAN_H
#define HOLDFAST_NODE_TABLE_SCAN_H

#include "config.h"
#include "kv_check.h"
#include "snapshot_slots.h"

enum scan_stage { SCAN_IDLE, SCAN_OF_IMAGE, SCAN_LIVE };

/* Zeroed except for the first four fields: a slow scan is due.
 *
 * Invariants: the replica has the node's turn unless it is SCAN_IDLE. `live` exists exactly in SCAN_LIVE. */
struct table_scan {
    const struct node_actors *links;
    struct snapshot_slot slot; /* set as snapshot_slots.h says */
    uint64_t bytes_per_second; /* 0: there are no slow scans */
    uint64_t interval_us;

    enum scan_stage stage;
    struct kv_scrub *live;
    struct kv_scrub_progress progress; /* of the image */
    bool is_suspect;                   /* the live scan follows a suspicion */
    bool fast;                         /* the running scan is fast, or else the next one will be */
    uint64_t next_us;                  /* of the next slice or scan */
    uint64_t told_us;
};

/* Does a slice if one is due. Returns when to call it again; UINT64_MAX: after the next message. */
uint64_t table_scan_work(struct table_scan *s, uint64_t generation, uint64_t now_us);
void table_scan_on_frozen(struct table_scan *s, const struct snapshot_frozen *m, uint64_t generation);
/* Takes the rate and the pause of slow scans. They also count for the scan or pause under way. */
void table_scan_set_pace(struct table_scan *s, const struct config *config, uint64_t now_us);
/* A fast scan begins, unless one is under way. */
void table_scan_hurry(struct table_scan *s);
/* Gives up the scan under way. It begins again with the next call of table_scan_work. */
void table_scan_drop(struct table_scan *s);
/* Ends a running scan and removes its file. No other scan begins. */
void table_scan_stop(struct table_scan *s);
/* Sends no message, and leaves the files. */
void table_scan_free(struct table_scan *s);

#endif
