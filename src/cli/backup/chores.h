/* SPDX-License-Identifier: Apache-2.0 */
/*
 * chores.h: the work that the active backup service does besides writing files of changes. One chore runs at a time, in
 * a child process (job.h). archiver.h defines a chain, and when it is anchored.
 *
 *   survey        at the start, and then again and again. It finds what is missing in the archive, and other clusters
 *                 (survey.h)
 *   full copy     when the chain is not anchored, after a failed verification, and every backup.full_every_s if
 *                 something has changed
 *   removal       of old files, after each full copy. After a failed verification, it waits for a successful one
 *   verification  every backup.verify_every_s
 *
 * A chore that fails is retried with exponential backoff.
 * All periods are measured by grpc_channel_clock_ms, so a time of day that jumps does not change them.
 */
#ifndef HOLDFAST_CLI_CHORES_H
#define HOLDFAST_CLI_CHORES_H

#include "archiver.h"
#include "full_copy.h"
#include "job.h"
#include "survey.h"
#include "troubles.h"

/* Chores that are due take turns in this order, so that one with a short period does not starve the others. */
enum chore { CHORE_SURVEY, CHORE_COPY, CHORE_PRUNE, CHORE_VERIFY, CHORE_KINDS };

struct chores {
    /* borrowed; the owner sets these */
    const struct cli_arguments *arguments;
    const struct config *config;
    struct archiver *archiver;
    struct troubles *troubles;

    int64_t copy_ms; /* when the newest complete full copy was begun, by the cluster's clock; 0: there is none */

    /* private to chores.c */
    struct job job;
    enum chore kind;     /* of the last job */
    uint64_t started_ms; /* of that job */
    uint64_t chain_number;
    struct survey_order survey_order;
    struct survey survey;
    struct copy_order copy_order;
    /* `resumed`: as in struct survey_order. `copy`: the point of the newest full copy; all 0 if it is not known. */
    struct point resumed, copy;
    bool copy_is_planned; /* due_ms[CHORE_COPY] has been computed from copy_ms */
    bool has_surveyed, wants_copy, wants_prune;
    bool is_suspect; /* the last verification has failed, so the old backups may be the only ones that work */
    /*
     * Compaction has removed the revision that a full copy was reading, so the next copy runs at full speed. Kubernetes
     * compacts every five minutes, and does not wait for a backup.
     */
    bool copies_hurry;
    unsigned broken_exports; /* in a row */
    uint64_t due_ms[CHORE_KINDS];
    uint64_t ended_ms[CHORE_KINDS]; /* when the last job of each kind ended */
    /* the wait before a failed chore is tried again; 0: its last job has not failed */
    uint64_t pause_ms[CHORE_KINDS];
};

/*
 * Call this when the service has become the active one, after its archiver has resumed the chain, if any. copy_ms and
 * verified_ago_ms are full_copy_ms and verified_ago_ms of the cluster's answer (holdfast.proto).
 */
void chores_begin(struct chores *c, int64_t copy_ms, uint64_t verified_ago_ms);
/* A verification has succeeded or failed, perhaps on another machine. */
void chores_note_verification(struct chores *c, bool sound);
/* Takes the result of a job that has ended. Returns whether there was one. */
bool chores_collect(struct chores *c);
/*
 * Starts the next chore that is due, if none runs. If the chain is anchored, the caller must first have reported its
 * end to the cluster.
 */
void chores_start(struct chores *c);
bool chores_are_busy(const struct chores *c);
/* Whether a chore has run for a minute or more, or a failed survey or full copy waits for another try. */
bool chores_are_pending(const struct chores *c);
/* The oldest revision that the service still needs, so that compaction must keep it. The archiver must have a chain. */
int64_t chores_needed_revision(const struct chores *c);
/* Cancels the job. */
void chores_end(struct chores *c);

#endif
