/* SPDX-License-Identifier: Apache-2.0 */
/*
 * space.c: measures the free space of the data directory's file system, and keeps a reserve file. One thread calls
 * space_look about once a second.
 *
 * While less than low_space_bytes is free, the node accepts no writes that need room. Deletions and compaction need a
 * little room before they free any. So do the log and the WALs, for the writes accepted before. The reserve file keeps
 * that room. Its blocks are allocated while there is enough space.
 *
 * The reserve is given up in two steps. Three quarters go while the node runs, once less than half of the reserve's
 * size is free. The rest goes only at a start, so that a node that ended on a full disk can start and serve reads. The
 * reserve is made again when there is room for it, and also for 1.25 times low_space_bytes.
 *
 * Only the file's blocks count, because a sparse copy has none. If the file system does not allocate blocks in advance,
 * as ZFS, the node does without the file and adds its size to low_space_bytes.
 *
 * Invariants
 *  1. While the reserve is not complete, `low` is true, however much is free: the room that the reserve gave back is
 *     not for new data.
 *  2. `low` ends only when a quarter more is free than where it begins.
 *  3. In the simulator no file is touched and there is always room.
 */
#include "space.h"

#include "host_files.h"

#include <stdio.h>
#include <string.h>

#define RESERVE_KEEP_PART 4 /* this fraction of the reserve is kept for a start */
#define LOW_END_PART      4 /* `low` ends when low_space_bytes plus this fraction of it are free */

struct space {
    char *data_dir, *reserve_path;
    uint64_t reserve_bytes, low_space_bytes;
    bool low, failure_logged; /* failure_logged: the reserve could not be made or given up */
    bool lacks_inodes;
};

struct space *space_open(const char *data_dir, uint64_t reserve_bytes, uint64_t low_space_bytes)
{
    struct space *s = mem_zalloc(sizeof(*s));
    s->data_dir = mem_strdup(data_dir);
    size_t size = strlen(data_dir) + sizeof("/reserve");
    s->reserve_path = mem_alloc(size);
    (void)snprintf(s->reserve_path, size, "%s/reserve", data_dir);
    s->reserve_bytes = reserve_bytes;
    s->low_space_bytes = low_space_bytes;
    if (host_maps_without_room(data_dir)) {
        log_event(LOG_WARNING, "file system may end this node",
                  "data_dir=%s reason=\"btrfs ends a process (SIGBUS) that writes to a mapped file on a full disk\" "
                  "next=\"put the data directory on ext4 or xfs\"",
                  data_dir);
    }
    return s;
}

void space_close(struct space **space)
{
    struct space *s = *space;
    *space = NULL;
    if (s != NULL) {
        mem_free(s->data_dir);
        mem_free(s->reserve_path);
        mem_free(s);
    }
}

static enum err do_without_reserve(struct space *s)
{
    s->low_space_bytes += s->reserve_bytes;
    s->reserve_bytes = 0;
    log_event(LOG_WARNING, "reserve file holds no space",
              "file=%s reason=\"the file system does not allocate blocks in advance\" low_space_bytes=%" PRIu64
              " next=\"keep other programs from filling it, or put the data directory on ext4 or xfs\"",
              s->reserve_path, s->low_space_bytes);
    return host_reserve_set(s->reserve_path, 0);
}

static void set_reserve(struct space *s, uint64_t bytes)
{
    uint64_t allocated = 0;
    enum err error = host_reserve_set(s->reserve_path, bytes);
    if (error == OK) {
        error = host_allocated_bytes(s->reserve_path, &allocated);
    }
    if (error == OK && allocated < bytes) {
        error = do_without_reserve(s);
    }
    if (error != OK && !s->failure_logged) {
        log_event(LOG_WARNING, "reserve file failed", "file=%s wanted_bytes=%" PRIu64 " error=\"%s\"", s->reserve_path,
                  bytes, err_text(error));
    }
    s->failure_logged = error != OK;
}

/* The size that the reserve should have now. */
static uint64_t wanted_reserve(const struct space *s, bool starting, const struct disk_usage *now)
{
    uint64_t enough = s->low_space_bytes + s->low_space_bytes / LOW_END_PART;
    if (now->reserve_bytes >= s->reserve_bytes / RESERVE_KEEP_PART && now->free_bytes < s->reserve_bytes / 2) {
        uint64_t kept = starting ? 0 : s->reserve_bytes / RESERVE_KEEP_PART;
        return MIN(now->reserve_bytes, kept);
    }
    if (now->reserve_bytes > s->reserve_bytes) {
        return s->reserve_bytes; /* the configuration has changed */
    }
    if (now->reserve_bytes < s->reserve_bytes && now->free_bytes >= enough + (s->reserve_bytes - now->reserve_bytes)) {
        return s->reserve_bytes;
    }
    return now->reserve_bytes;
}

static enum err measure(const struct space *s, struct disk_usage *out)
{
    enum err error = host_free_bytes(s->data_dir, &out->free_bytes);
    return error == OK ? host_allocated_bytes(s->reserve_path, &out->reserve_bytes) : error;
}

/* This is not left to the space actor, because a lack of inodes can also fail the start, before that actor runs. */
static void log_inodes(struct space *s, const struct disk_usage *now)
{
    bool lacks = space_lacks_inodes(now);
    if (lacks && !s->lacks_inodes) {
        log_event(LOG_WARNING, "disk is out of inodes",
                  "free_inodes=%" PRIu64 " consequence=\"snapshots, repairs and restarts can fail\" "
                  "next=\"delete unrelated files on the file system of the data directory; see df -i\"",
                  now->free_inodes);
    } else if (!lacks && s->lacks_inodes) {
        log_event(LOG_NOTICE, "disk has inodes again", "free_inodes=%" PRIu64, now->free_inodes);
    }
    s->lacks_inodes = lacks;
}

enum err space_look(struct space *s, bool starting, struct disk_usage *out)
{
    struct disk_usage now = {0};
    enum err error = measure(s, &now);
    if (error != OK) {
        return error;
    }
    uint64_t wanted = wanted_reserve(s, starting, &now);
    if (wanted != now.reserve_bytes) {
        set_reserve(s, wanted);
        error = measure(s, &now);
        if (error != OK) {
            return error;
        }
    }
    uint64_t least = s->low_space_bytes + (s->low ? s->low_space_bytes / LOW_END_PART : 0);
    s->low = now.reserve_bytes < s->reserve_bytes || now.free_bytes < least;
    now.low = s->low;
    now.room_bytes = s->low ? 0 : now.free_bytes - least;
    now.tight = now.room_bytes < SPACE_TIGHT_BYTES;
    now.limits_inodes = host_free_inodes(s->data_dir, &now.free_inodes);
    log_inodes(s, &now);
    *out = now;
    return OK;
}

bool space_lacks(const char *data_dir, uint64_t bytes)
{
    uint64_t free_bytes = 0;
    return host_free_bytes(data_dir, &free_bytes) == OK && free_bytes < bytes;
}
