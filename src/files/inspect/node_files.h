/* SPDX-License-Identifier: Apache-2.0 */
/*
 * node_files.h: opens all files of a node for one statement, and finds the file in which each key is read.
 *
 * key_claims.h decides between files that have the same keys. During a split or merge, a file claims the moving keys if
 * it has all their rows: as a source that has dropped none yet, or as a target that has received all.
 */
#ifndef HOLDFAST_FILES_NODE_FILES_H
#define HOLDFAST_FILES_NODE_FILES_H

#include "files/key_claims.h"
#include "partition.h"
#include "read_only.h"

#define INTERRUPT_STEPS 10000 /* SQLite asks for an interruption after so many steps of its virtual machine */

/* A range of keys that a file has. It owns the bounds that a struct key_claim borrows. */
struct claim {
    enum key_claim_kind kind;
    uint64_t map_version;
    struct bytes from, to;
    int64_t given_revision; /* later changes of these keys are in another group; 0: the keys were not given away */
};

struct group_file {
    struct read_only file;
    uint32_t group;
    char partition[PARTITION_NAME_MAX + 1]; /* "": it has none */
    uint64_t applied_index;
    int64_t revision, compact_revision;
    int64_t prepared; /* the revision of an unfinished PREPARE of a two-phase commit; 0: none */
    struct claim served, moving;
};

struct file_span {
    const struct group_file *group;
    struct view from, to;
    int64_t given_revision; /* as in the claim that has won these keys */
};

struct node_files {
    struct read_only log;      /* opened last, so it is not older than the others */
    struct group_file *groups; /* by number */
    size_t group_count;
    struct file_span *spans; /* in the order of the keys; they do not overlap */
    size_t span_count;
    struct partition_map map;
    sqlite3_stmt *time_of; /* in group 0; NULL: it has no times */
    bool missing_keys_noted;

    /* These outlast node_files_close. */
    bool (*interrupted)(void);
    struct buffer notes; /* a text with its zero byte: see inspect_notes */
};

/* The connections of the groups have the SQL functions time_of(revision), id_of(hex) and key_of(json).
 * A damaged replica, or none of group 0, is a note. ERR_IO: a file cannot be read. Call node_files_close in any
 * case. */
MUST_USE enum err node_files_open(struct node_files *f, const char *data_dir, struct problem *problem);
void node_files_close(struct node_files *f);
/* ERR_IO: a node has started and has written to a file while it was read (read_only_is_spoiled). */
MUST_USE enum err node_files_check(const struct node_files *f, struct problem *problem);
/* Whether the files have all keys between these bounds. */
bool node_files_have(const struct node_files *f, struct view from, struct view to);
void node_files_note(struct node_files *f, const char *line);
/* For a statement that reads keys: notes once which partitions the node lacks. */
void node_files_note_missing_keys(struct node_files *f);
/* Lets f->interrupted end the statements of this connection. */
void node_files_allow_interrupt(struct node_files *f, sqlite3 *handle);

#endif
