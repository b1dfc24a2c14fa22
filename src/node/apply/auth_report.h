/* SPDX-License-Identifier: Apache-2.0 */
/* auth_report.h: the apply actor of group 0 keeps the client actors' copies of the users and roles up to date
 * (CLIENT_AUTH). */
#ifndef HOLDFAST_AUTH_REPORT_H
#define HOLDFAST_AUTH_REPORT_H

#include "node/node_actors.h"

/* Sends all users and roles. Call it at the start, and after a snapshot was installed. */
void auth_report_all(const struct kv *kv, const struct node_actors *links);
/* Sends the change that this entry has made to the users or roles. Call it before any later answer or event is sent. */
void auth_report_change(const struct kv *kv, const struct entry *e, const struct node_actors *links);

#endif
