/* SPDX-License-Identifier: Apache-2.0 */
/*
 * partition_plan.h: the requests after which a cluster has the partitions that a file declares. Pure functions of two
 * maps. Each step follows from the cluster's present map alone, so an interrupted `partition apply` continues when it
 * is run again.
 *
 * A partition that keeps its name keeps its Raft group, and the keys that stay in it are not copied. Group 0 cannot
 * end. It becomes the group of a declared partition that names neither voters nor nodes nor replicas. Without such a
 * partition it gives all its keys away.
 */
#ifndef HOLDFAST_API_PARTITION_PLAN_H
#define HOLDFAST_API_PARTITION_PLAN_H

#include "config.h"
#include "partition_request.h"

#define PARTITION_STEP_TEXT_MAX 1536

/* *out becomes the declared map, in which each automatic partition is replaced by the parts that the cluster has split
 * it into. */
void partition_plan_keep_splits(const struct partition_map *declared, const struct partition_map *actual,
                                struct partition_map *out);
/* *out becomes the map that a file with partitions asks for. With automatic splits it does not ask to undo them. */
void partition_plan_wanted(const struct config *declared, const struct partition_map *actual,
                           struct partition_map *out);
/* False: the cluster is as declared. Both maps have partitions. */
bool partition_plan_next(const struct partition_map *declared, const struct partition_map *actual,
                         struct partition_request *out);
/* The request as a sentence. `out` has PARTITION_STEP_TEXT_MAX bytes; returns out. */
const char *partition_plan_step_text(const struct partition_request *r, const struct partition_map *actual, char *out);
/* Carries out the step on `actual`, to its end. The error is that of partition_plan_make. */
MUST_USE enum err partition_plan_take(const struct partition_request *step, struct partition_map *actual,
                                      char *problem);
/* Appends a numbered line for each step, and carries it out on `actual`. ERR_INVALID: the cluster would refuse the last
 * one, and `problem` (PARTITION_PROBLEM_MAX bytes) says why. */
MUST_USE enum err partition_plan_make(const struct partition_map *declared, struct partition_map *actual,
                                      struct buffer *lines, char *problem);

#endif
