/* SPDX-License-Identifier: Apache-2.0 */
/*
 * raft_mark.h: the small file data_dir/raft.mark. It records what raft.db must at least contain.
 *
 * One flipped bit in the middle of an SQLite WAL silently drops every later committed transaction, with its terms and
 * votes (trap 22). The mark is a second record. After each commit of raft.db, and before the node acknowledges it, the
 * group's {persist_sequence, term, vote, last entry} is written here. The mark is synced at once only when term or vote
 * changed, else within a second by log_db_sync_mark. So it is exact after kill -9. After a power cut it may be older
 * than raft.db, never newer.
 *
 * Layout: sectors of 512 bytes, so that a torn write spoils at most one of them.
 *   sector 0          magic, format; then the newest start of this node (member id, boot number); then those of other
 *                     members
 *   sector 1          a note that tells the next start to treat the log as damaged; then the seal; then the outdated
 *                     addresses of the config file (membership.h)
 *   sector 2 + 2g     first slot of group g
 *   sector 3 + 2g     second slot. Writes alternate between the two slots, so one of them is always intact
 *   after all groups  the starts of members beyond the first 16. Only a node that has met so many writes them
 * Each used sector has a checksum. The slots also carry the member id: a mark of another member id is ignored.
 *
 * log_recover.c decides what a difference between mark and file means.
 */
#ifndef HOLDFAST_STORE_RAFT_MARK_H
#define HOLDFAST_STORE_RAFT_MARK_H

#include "base.h"
#include "membership.h"

#define RAFT_MARK_FORMAT       1
#define RAFT_MARK_SECTOR_BYTES 512
#define RAFT_MARK_GROUPS_MAX   65536

/* The state that the newest commit of a group left. */
struct raft_mark_slot {
    uint64_t persist_sequence;
    uint64_t current_term, voted_for;
    uint64_t last_log_index, last_log_term;
    bool may_not_vote; /* always false in a slot that holdfast 0.3 wrote */
};

enum raft_mark_state {
    RAFT_MARK_NONE,    /* never written for this group and member */
    RAFT_MARK_FOUND,   /* the newest slot is in *out */
    RAFT_MARK_SPOILED, /* slots were written, but neither can be read */
};

/* The note tells the next start how this run has ended. Any other number counts as RAFT_MARK_WRITE_FAILED. */
enum raft_mark_note {
    RAFT_MARK_NO_NOTE,
    RAFT_MARK_WRITE_FAILED, /* raft.db could not be written or synced */
    RAFT_MARK_WAS_MISSING,  /* the mark was missing, so it cannot tell what raft.db must contain */
    RAFT_MARK_DAMAGE_SEEN,  /* the run ended because it met damage in raft.db, which the next start has to find */
};

/*
 * The seal is a copy of the values that raft.db keeps without a checksum, so that their damage shows. It is removed
 * before the identity changes, and written again afterwards. Versions up to 0.3 clear its sector at each start, so they
 * leave no stale seal.
 */
struct raft_mark_seal {
    uint64_t member_id; /* 0: there is no seal */
    uint64_t cluster_id;
    uint64_t names;         /* a checksum of the names of cluster and node */
    uint64_t newest_format; /* the newest format of raft.db that the writing program knew */
};

/* The newest start of this data directory. member_id 0: none is recorded. */
struct raft_mark_start {
    uint64_t member_id, boot_number;
};

struct raft_mark;

/*
 * Opens or creates the mark.
 *
 * expected  raft.db exists, so the mark must exist too. If it is missing or empty, RAFT_MARK_WAS_MISSING is written
 *           before the new mark becomes valid, so that a crash loses no evidence.
 *
 * ERR_IO, ERR_DISK_FULL, ERR_NEWER_FORMAT.
 */
MUST_USE enum err raft_mark_open(const char *path, bool expected, struct raft_mark **out);
/* Closes without a sync. NULL is fine. */
void raft_mark_close(struct raft_mark **mark);

/* Reads both slots of a group. Call it before the group's first raft_mark_store. ERR_IO. */
MUST_USE enum err raft_mark_load(struct raft_mark *mark, uint64_t member_id, uint32_t group,
                                 enum raft_mark_state *state, struct raft_mark_slot *out);
/* Makes the file system allocate both slots, so that raft_mark_store needs no room. ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err raft_mark_reserve(struct raft_mark *mark, uint32_t group);
/* Writes the older slot, without a sync. ERR_IO, ERR_DISK_FULL. */
MUST_USE enum err raft_mark_store(struct raft_mark *mark, uint64_t member_id, uint32_t group,
                                  const struct raft_mark_slot *slot);
/* fdatasync, if anything was written since the last one. ERR_IO */
MUST_USE enum err raft_mark_sync(struct raft_mark *mark);

/* Reads the note of the last run. ERR_IO */
MUST_USE enum err raft_mark_read_note(struct raft_mark *mark, enum raft_mark_note *note);
/* Writes or clears the note, with a sync. Writing may fail, because the disk may be gone. */
MUST_USE enum err raft_mark_write_note(struct raft_mark *mark, enum raft_mark_note note);

/* Opens the mark only for this call, and only for reading. Without a mark there is no seal. ERR_IO */
MUST_USE enum err raft_mark_read_seal(const char *data_dir, struct raft_mark_seal *out);
/* Writes the seal with a sync, unless the mark has it already. ERR_IO, ERR_DISK_FULL */
MUST_USE enum err raft_mark_write_seal(struct raft_mark *mark, const struct raft_mark_seal *seal);

/* Reads the newest start of this node. ERR_IO */
MUST_USE enum err raft_mark_read_start(struct raft_mark *mark, struct raft_mark_start *out);
/* Writes that start, without a sync. ERR_IO, ERR_DISK_FULL */
MUST_USE enum err raft_mark_write_start(struct raft_mark *mark, const struct raft_mark_start *start);

/* Reads the newest starts of the other members. ERR_IO */
MUST_USE enum err raft_mark_read_members(struct raft_mark *mark, struct member_starts *out);
/* Writes those starts, without a sync. ERR_IO, ERR_DISK_FULL */
MUST_USE enum err raft_mark_write_members(struct raft_mark *mark, const struct member_starts *starts);

#endif
