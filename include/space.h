/* SPDX-License-Identifier: Apache-2.0 */
/* space.h: the free space of the data directory's file system, and a file that reserves some of it. */
#ifndef HOLDFAST_SPACE_H
#define HOLDFAST_SPACE_H

#include "base.h"

struct space;

#define SPACE_TIGHT_BYTES (UINT64_C(1) << 30)
#define SPACE_INODES_MIN  8 /* a snapshot or a new replica creates several files */

struct disk_usage {
    uint64_t free_bytes;    /* on the file system of the data directory, for this process */
    uint64_t reserve_bytes; /* held by the reserve file in addition */
    uint64_t room_bytes;    /* can be written before `low` begins */
    bool low;               /* writes that need room must wait */
    bool tight;             /* room_bytes is below SPACE_TIGHT_BYTES, so the log does not spend room to save writes */
    bool limits_inodes;     /* the file system has a limit, so free_inodes is known */
    uint64_t free_inodes;
};

/* How large the saved pages of a snapshot may get, which take saved_bytes now. The rest of the room is for clients. */
static inline uint64_t space_for_saved_pages(uint64_t room_bytes, uint64_t saved_bytes)
{
    return room_bytes / 4 * 3 + saved_bytes / 4 * 3;
}

/* Writes to open files still work then, so this does not set `low`. */
static inline bool space_lacks_inodes(const struct disk_usage *usage)
{
    return usage->limits_inodes && usage->free_inodes < SPACE_INODES_MIN;
}

/*
 * data_dir is copied. reserve_bytes 0: no reserve file. low_space_bytes 0: space is low only when the reserve is lost.
 */
struct space *space_open(const char *data_dir, uint64_t reserve_bytes, uint64_t low_space_bytes);
void space_close(struct space **space);
/* Measures the free space, and makes the reserve or gives it up. starting: the last part of the reserve may be given up
 * too. May block in the file system. ERR_IO: nothing is known. */
MUST_USE enum err space_look(struct space *s, bool starting, struct disk_usage *out);

/* Whether less than `bytes` is free now; false if that cannot be measured. Any thread may ask. May block in the file
 * system. */
bool space_lacks(const char *data_dir, uint64_t bytes);

#endif
