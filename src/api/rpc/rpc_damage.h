/* SPDX-License-Identifier: Apache-2.0 */
/* rpc_damage.h: the messages about damaged replicas: Check of holdfast.proto, and the answer to etcd's Alarm. Pure
 * functions. */
#ifndef HOLDFAST_API_RPC_DAMAGE_H
#define HOLDFAST_API_RPC_DAMAGE_H

#include "node_metrics.h"
#include "rpc_answer.h"

/* ERR_MALFORMED */
MUST_USE enum err rpc_check_decode(struct view in, bool *start);

/* Free the results with mem_free. */
uint8_t *rpc_check_encode(const struct response_header *header, const struct node_metrics *metrics,
                          const struct alarms *alarms, uint64_t now_us, size_t *size);
/* Each member of `alarms` has the alarm CORRUPT. */
uint8_t *rpc_alarm_encode(const struct response_header *header, const struct alarms *alarms, size_t *size);

/* Room for a repeated field of Alarm. */
struct rpc_alarms {
    Holdfast__V1__Alarm items[MEMBERS_MAX], *list[MEMBERS_MAX];
};
Holdfast__V1__Alarm **rpc_alarms_of(const struct alarms *alarms, struct rpc_alarms *room);

#endif
