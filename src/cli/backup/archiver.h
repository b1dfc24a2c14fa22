/* SPDX-License-Identifier: Apache-2.0 */
/*
 * archiver.h: makes the files of changes, while this backup service is the active one (service.c). archive_file.h
 * defines these files, points and marks. It never touches the storage: its owner uploads each file, and tells it the
 * outcome.
 *
 * A *chain* is a sequence of such files, each of which begins at the end of the one before. The archiver continues the
 * chain that the last active service has reported, so a start needs no list of the archive. It begins a new chain if
 * there is none, or if the changes that the chain lacks cannot be read. A chain is *anchored*, and can be restored,
 * once a full copy of one of its points is complete.
 *
 * Invariants
 *  1. The cluster had made the revision of a point or a mark by the time of its stamp. So a restore never has a later
 *     write.
 *  2. With a chain, `feed` has all changes after `end`, up to the revision `feed.through`.
 *  3. A file that is ready begins at `end`, and ends with a greater stamp.
 */
#ifndef HOLDFAST_CLI_ARCHIVER_H
#define HOLDFAST_CLI_ARCHIVER_H

#include "change_feed.h"
#include "side_state.h"
#include "cli/connection/session.h"

#define ARCHIVER_FILE_EVERY_MS 5000 /* at most one file in this time, unless files are full */

/*
 * Which marks and which jumps of the cluster's clock the chain has recorded. The cluster flags a jump in a mark, but
 * makes that mark only with the next write. The archiver may have to end a file before then. So the archiver also
 * compares the cluster's clock with its own steady one.
 */
struct followed {
    int64_t marked_revision;  /* the marks up to here are in the chain */
    int64_t jumped_ms;        /* the sum of the clock jumps that the archiver has measured and not yet recorded */
    int64_t jump_after_ms;    /* a mark with a later time was made after these jumps */
    enum clock_jump own_jump; /* the archiver has recorded this jump itself, and no mark has reported it yet */
    bool resumed;             /* no file was made since archiver_resume, so a jump before that may be unseen */
};

/* A file of changes that waits for its upload. */
struct next_file {
    bool ready;
    struct archive_file file;
    struct buffer records;

    /* private to archiver.c: what the archiver has once the file is stored */
    struct side_state state; /* the side state at the file's end; digest 0: the file does not change it */
    struct followed followed;
    bool behind;
};

struct archiver {
    /* The owner sets these, feed.arguments and feed.cluster_id. */
    struct cli_session *session; /* borrowed */
    struct archive_folder folder;
    /*
     * The chain must reach a stamp after this one (survey.h says why). If it is after `end`, the archiver makes a file
     * even if nothing has changed.
     */
    int64_t floor_stamp;
    bool anchored;

    bool has_chain, state_known;
    bool behind;             /* the last file was full, or has ended in the past. So more changes wait */
    uint64_t chain_number;   /* counts the chains that it has begun or resumed */
    struct point end;        /* of the chain */
    struct side_state state; /* the side state (side_state.h) at `end`; no records if only its digest is known */
    struct next_file next;

    /* From the last answer of the cluster. */
    int64_t cluster_ms; /* the cluster's clock; 0: the cluster has not answered yet */
    struct archive_origin origin;

    /* private to archiver.c */
    struct change_feed feed;
    struct followed followed;
    uint64_t asked_ms, answered_ms; /* of the call that has brought cluster_ms, by grpc_channel_clock_ms */
    uint64_t prepared_ms;           /* when the last file was made, by grpc_channel_clock_ms */
};

/*
 * Continues a chain that is anchored.
 *
 * through  no key has changed after `end` up to this revision
 * digest   of the side state at `end`; 0: unknown
 */
void archiver_resume(struct archiver *a, struct point end, int64_t through, uint64_t digest);
/* Collects changes until a time of grpc_channel_clock_ms, or until they fill a file. A failure shows again in
 * archiver_prepare. */
void archiver_collect(struct archiver *a, uint64_t due_ms);
bool archiver_is_due(const struct archiver *a, uint64_t now_ms);
/*
 * Makes `next` ready with all changes up to now, or as many as fill a file, unless nothing has changed. Or begins a
 * chain. After an error nothing is lost, and `next` may be ready with the changes so far.
 * ERR_CLUSTER_MISMATCH: the node now belongs to another cluster. ERR_CLOSED. ERR_TIMEOUT: the watch is behind.
 */
MUST_USE enum err archiver_prepare(struct archiver *a, struct problem *problem);
/* The upload of `next` has ended. If it is not stored, a later file has its changes. */
void archiver_uploaded(struct archiver *a, bool stored);
/* Forgets the chain. */
void archiver_stop(struct archiver *a);

#endif
