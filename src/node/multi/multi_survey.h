/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_survey.h: a *survey* asks every member about its replica of each group, and makes a recovery's plan from the
 * reports (recovery_plan.h). It needs no leader, and changes nothing.
 */
#ifndef HOLDFAST_MULTI_SURVEY_H
#define HOLDFAST_MULTI_SURVEY_H

#include "multi_job.h"

/* A job that makes surveys. The struct of its owner begins with this one. */
struct surveyor {
    struct multi_job job;
    struct recovery_plan plan; /* of the last survey */
    struct partition_map map;  /* that the plan is based on */

    /* Private. */
    int64_t backup_revision;
    multi_job_fn *then;
    struct replica_report *reports; /* about the present group */
    size_t report_count, missing_count;
    size_t group_at; /* the next group of the map */
};

/* Calls `then` with the new plan. If a connected member has not answered, the error is ERR_TIMEOUT, and the plan has
 * only a refusal. */
void multi_survey(struct multi_actor *a, struct surveyor *s, int64_t backup_revision, multi_job_fn *then);

/* Sends a force or a removal. `then` gets OK if the member has carried it out; otherwise make a new survey. */
void multi_survey_order(struct multi_actor *a, struct surveyor *s, uint64_t member_id,
                        const struct recovery_order *order, multi_job_fn *then);

/* Creates a zeroed job of this size. The request moves. */
void *multi_surveyor_create(struct multi_actor *a, size_t size, void *request);

#endif
