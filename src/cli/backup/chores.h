/* SPDX-License-Identifier: Apache-2.0 */
/*
 * chores.h: the work of the active service beside the files of changes. One chore runs at a time, as a job:
 *
 *   survey        at the start, and then again and again. It finds what is missing in the archive, and other clusters
 *                 (survey.h)
 *   full copy     when the chain is not anchored, after a failed verification, and every backup.full_every_s if
 *                 something has changed
 *   removal       of old files, after each full copy
 *   verification  every backup.verify_every_s
 *
 * All periods are measured by grpc_channel_clock_ms, so a time of day that jumps does not change them.
 */
#ifndef HOLDFAST_CLI_CHORES_H
#define HOLDFAST_CLI_CHORES_H

#include "archiver.h"
#include "full_copy.h"
#include "job.h"
#include "survey.h"
#include "troubles.h"

/* They run one after another in this order, so that a short period of one does not keep the others from running. */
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
    struct point resumed, copy; /* see struct survey_order; the point of the newest full copy, if it is known */
    bool copy_is_planned;       /* due_ms has the age of copy_ms */
    bool has_surveyed, wants_copy, wants_prune;
    bool copies_hurry; /* compaction has overtaken a copy. Kubernetes compacts every five minutes, and does not wait */
    uint64_t due_ms[CHORE_KINDS];
    uint64_t ended_ms[CHORE_KINDS]; /* of the last job */
    uint64_t pause_ms[CHORE_KINDS]; /* after that job; 0: it has not failed */
};

/* The service has become the active one, and its archiver has resumed the chain if there is one. Arguments: as in
 * struct Backup. */
void chores_begin(struct chores *c, int64_t copy_ms, uint64_t verified_ago_ms);
/* A verification has succeeded or failed, perhaps on another machine. */
void chores_note_verification(struct chores *c, bool sound);
/* Takes the result of a job that has ended. Returns whether there was one. */
bool chores_collect(struct chores *c);
/* Starts the next chore that is due, if none runs. The cluster must know the chain's end if that is anchored. */
void chores_start(struct chores *c);
bool chores_are_busy(const struct chores *c);
/* A chore has run for a minute, or waits for another try. */
bool chores_are_pending(const struct chores *c);
/* The revision that must stay readable. The archiver must have a chain. */
int64_t chores_needed_revision(const struct chores *c);
/* Cancels the job. */
void chores_end(struct chores *c);

#endif
