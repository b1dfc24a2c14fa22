/* SPDX-License-Identifier: Apache-2.0 */
/* catch_up_status.h: the replicas that catch up, as `status` and `cluster status` print them. */
#ifndef HOLDFAST_CLI_CATCH_UP_STATUS_H
#define HOLDFAST_CLI_CATCH_UP_STATUS_H

#include "api/catch_ups.h"
#include "cli/output/listing.h"

/* One line for each. */
void catch_up_status_print(const struct catch_ups *all);
/* The array "catch_up" of one member, if it catches up; only in JSON. */
void catch_up_status_list(struct listing *l, const struct catch_ups *all, uint64_t member_id);

#endif
