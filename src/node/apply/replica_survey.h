/* SPDX-License-Identifier: Apache-2.0 */
/* replica_survey.h: adds the state machine's part to the report of a replica (struct recovery_call). */
#ifndef HOLDFAST_REPLICA_SURVEY_H
#define HOLDFAST_REPLICA_SURVEY_H

#include "node/node_actors.h"

/*
 * Answers the survey; the message moves. The state after the log's tail can be computed only while the replica is at
 * rest. Until then the answer is REPORT_UNSURE, and the recovery asks again.
 *
 * is_flushed  kv.db has all that was applied
 */
void replica_survey_answer(struct kv *kv, const struct node_actors *links, struct recovery_call *m, bool is_flushed);

#endif
