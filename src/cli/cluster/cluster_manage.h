/* SPDX-License-Identifier: Apache-2.0 */
/* cluster_manage.h: what the `cluster` commands in cluster_manage.c and cluster_leave.c share. Errors have been printed. */
#ifndef HOLDFAST_CLI_CLUSTER_MANAGE_H
#define HOLDFAST_CLI_CLUSTER_MANAGE_H

#include "cli/connection/session.h"
#include "holdfast.pb-c.h"

#include <signal.h>

/* The leader's answer, or the endpoint's if the leader does not answer. Free it with cli_free. */
enum cli_exit cluster_fetch(struct cli_session *session, Holdfast__V1__GetClusterResponse **out);
/* Between two looks at the cluster. */
void cluster_pause_a_little(void);

/* Whether the member is a node of an automatic partition. */
bool cluster_has_automatic(const struct cli_session *session, const char *name);
/* Drains the member, and waits until it has no vote that another member could take. *stop ends the waiting; it may be NULL. */
enum cli_exit cluster_hand_over(struct cli_session *session, const char *name, const volatile sig_atomic_t *stop);

#endif
