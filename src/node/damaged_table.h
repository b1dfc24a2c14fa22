/* SPDX-License-Identifier: Apache-2.0 */
/*
 * damaged_table.h: what an actor does when kv.db fails. If the file is damaged, the actor marks it (kv_check.h), and
 * the process starts again. So no actor goes on with anything that it has read from the file, and the other nodes elect
 * a leader at once. consensus/raft_repair.c continues from there.
 */
#ifndef HOLDFAST_NODE_DAMAGED_TABLE_H
#define HOLDFAST_NODE_DAMAGED_TABLE_H

#include "base.h"

/* Starts the process again because kv.db is damaged. `marked` is the result of marking the file. If marking has failed,
 * the process ends for good. */
NO_RETURN void table_is_damaged(uint32_t group, enum err marked, const char *reason);
/* Ends the process after an error of kv.db that is no damage. `what` names the work that has failed. */
NO_RETURN void table_has_failed(enum err error, const char *what);

#endif
