/* SPDX-License-Identifier: Apache-2.0 */
/*
 * route.h: which Raft group a request belongs to, in a partitioned cluster. A request whose keys are in several groups
 * goes to the multi actor. Requests about something other than keys belong to group 0.
 */
#ifndef HOLDFAST_ROUTE_H
#define HOLDFAST_ROUTE_H

#include "command.h"
#include "partition.h"

#define ROUTE_MULTI UINT32_MAX /* several groups */

/* The map must have partitions. The result is the number of a group, or ROUTE_MULTI. */
uint32_t route_of_range(const struct partition_map *map, struct view key, struct view range_end);
/* All keys of a transaction: those of its compares and of both branches, also in nested transactions. */
uint32_t route_of_txn(const struct partition_map *map, struct view body);
uint32_t route_of_command(const struct partition_map *map, const struct command *command);
uint32_t route_of_query(const struct partition_map *map, const struct query *query);

#endif
