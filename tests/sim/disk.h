/* SPDX-License-Identifier: Apache-2.0 */
/*
 * disk.h: the simulated disks of all nodes, as SQLite's default VFS "sim".
 *
 * A path "/n<k>/..." is on the disk of node k. Every file has two images: the one that readers see (the page cache),
 * and the one on the platter. Between them is a list of writes and truncations that were not synced. At a power cut the
 * seed decides whether each of them is kept, lost or torn. The end of a process loses nothing. Creations and deletions
 * go through a journal of the disk, as on ext4: a sync of any file commits the whole journal, and a power cut keeps a
 * prefix of the rest. A truncation can be torn if only other files were synced after it. Before any sync it is kept or
 * lost as a whole (docs/decisions/0020-sqlite-files.md has that limit).
 *
 * A crash first makes the disk dead: all calls through handles of the crashed process fail and change nothing. So
 * closing its connections cannot checkpoint or delete a WAL.
 *
 * Invariants
 *  1. After a successful sync, everything written to that file before is on the platter.
 *  2. After a failed sync, the pending writes of that file count as clean in the page cache, and may be on the platter
 *     or not. A later sync does not write them (trap 20).
 *  3. A handle belongs to one power-on of one disk. After that it is dead.
 */
#ifndef HOLDFAST_SIM_DISK_H
#define HOLDFAST_SIM_DISK_H

#include "base.h"

#define DISK_NODES_MAX 16
#define DISK_PARTS     1000000u /* fault probabilities are parts of a million per call */
#define DISK_SECTOR    512
#define DISK_NAME_MAX  255
#define DISK_FILES_MAX 64          /* names on one disk */
#define DISK_BYTES_MAX (512 << 20) /* of one file; more means that the run is out of control */
#define DISK_SHM_BYTES 32768

struct disk;

struct disk_faults {
    uint32_t read_error;       /* xRead fails */
    uint32_t write_error;      /* xWrite fails, perhaps after a part */
    uint32_t sync_error;       /* xSync fails; invariant 2 */
    uint32_t table_sync_error; /* the same, only for the write-ahead log of a kv.db */
    uint32_t stall;            /* xSync takes stall_us instead */
    uint64_t sync_us_min, sync_us_max;
    uint64_t stall_us;
    uint64_t table_byte_ns; /* the time to write a byte of a kv.db or its write-ahead log */
    bool full;              /* writes that make a file longer fail with SQLITE_FULL */
};

/* The page cache of one machine. A read of uncached pages waits for the disk, which works on many reads at once. */
struct disk_cache {
    uint64_t pages;            /* 0: everything is cached */
    uint64_t read_us;          /* the latency of one read */
    uint64_t between_reads_us; /* the inverse of the IOPS */
};

enum disk_cut {
    DISK_CUT_PROCESS, /* kill -9: the page cache stays */
    DISK_CUT_POWER,   /* writes that were not synced are kept, lost or torn */
};

struct disk_hooks {
    uint64_t (*now_us)(void *context);
    void (*spend_us)(void *context, uint64_t us); /* a call took this time */
    bool (*is_in_handler)(void);                  /* other reads, such as the checks', bypass the cache */
    void *context;
};

/* Create the disks, and register them as SQLite's default VFS. There can be only one at a time. This also restarts
 * SQLite's random numbers, so that the salts of WAL files follow from the seed. */
struct disk *disk_create(uint64_t seed, const struct disk_hooks *hooks);
/* Unregister and free the disks. Handles that are still open are not freed. */
void disk_destroy(struct disk **disk);

void disk_set_faults(struct disk *d, size_t node, const struct disk_faults *faults);
/* It also empties the cache, as a power cut does. */
void disk_set_cache(struct disk *d, size_t node, const struct disk_cache *cache);
/* The disk dies at the count-th write, sync, truncation or deletion from now (1: the next), that
 * call being perhaps half done. 0: never. */
void disk_die_after(struct disk *d, size_t node, uint64_t count);
bool disk_is_dead(const struct disk *d, size_t node);
/* The process ends, or the machine loses power. Harmless if disk_die_after has made the disk dead already. */
void disk_cut(struct disk *d, size_t node, enum disk_cut cut);
/* Delete all files. Only while the disk is dead. */
void disk_wipe(struct disk *d, size_t node);
/* A new process may open files again. Handles from before stay dead. */
void disk_power_on(struct disk *d, size_t node);
/* Flip one bit of the file whose name ends so: half of the times in its last write, otherwise anywhere. False if
 * there is no such file or it is empty. Only while the disk is dead. */
bool disk_flip_bit(struct disk *d, size_t node, const char *name_end);

/* An operator's work on files: copy all of them (disk_copy), remove those with `part` in their names (disk_remove),
 * or replace these by their copies (disk_put_back; false: there is no copy). Removing and replacing only while the
 * disk is dead. */
void disk_remove(struct disk *d, size_t node, const char *part);
void disk_copy(struct disk *d, size_t node);
bool disk_put_back(struct disk *d, size_t node, const char *part);

/* For tests of the disk. */
uint64_t disk_file_bytes(struct disk *d, size_t node, const char *name_end);
uint64_t disk_pending_count(struct disk *d, size_t node);

struct disk_figures {
    uint64_t writes, syncs, bytes_written, injected;
    uint64_t reads; /* that missed a cache */
};
void disk_figures(const struct disk *d, struct disk_figures *out);

#endif
