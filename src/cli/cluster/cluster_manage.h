/* SPDX-License-Identifier: Apache-2.0 */
/* cluster_manage.h: what the files of the `cluster` commands share. Errors have been printed. */
#ifndef HOLDFAST_CLI_CLUSTER_MANAGE_H
#define HOLDFAST_CLI_CLUSTER_MANAGE_H

#include "cli/connection/session.h"
#include "config.h"
#include "holdfast.pb-c.h"

#include <signal.h>

/* The leader's answer, or the endpoint's if the leader does not answer. Free it with cli_free. */
enum cli_exit cluster_fetch(struct cli_session *session, Holdfast__V1__GetClusterResponse **out);
/* Like cluster_fetch, but it waits up to --timeout for the leader's answer, and fails without one. */
enum cli_exit cluster_fetch_from_leader(struct cli_session *session, Holdfast__V1__GetClusterResponse **out);
/* Fails if the configuration, read from `path`, belongs to another cluster than `cluster`. */
enum cli_exit cluster_check_file(const char *path, const struct config *file,
                                 const Holdfast__V1__GetClusterResponse *cluster);
/* Fails if both the member and a clone of it are running, so that a new peer address could choose the clone. */
enum cli_exit cluster_check_no_clone(const struct cli_arguments *arguments, uint64_t id);
enum cli_exit cluster_set_paused(struct cli_session *session, bool paused);
/* Sets after how many seconds a silent member without a vote is removed; 0: never. */
enum cli_exit cluster_set_remove_after(struct cli_session *session, uint32_t after_s);
/*
 * Print the state of the cluster. CLI_FAILED if it has no leader.
 *
 * fails_on_outage  also fail if a partition is down or a replica is damaged. A command whose change has worked passes
 *                  false
 */
enum cli_exit cluster_print(struct cli_session *session, bool fails_on_outage);
/* Says that no member has this name. Returns CLI_FAILED. */
enum cli_exit cluster_no_member(const char *name);
/* Sleep between two looks at the cluster. */
void cluster_pause_a_little(void);

/* Whether the member is a node of an automatic partition. */
bool cluster_has_automatic(const struct cli_session *session, const char *name);
/* Drains the member, and waits until it has no vote that another member could take. *stop ends the waiting; it may be
 * NULL. */
enum cli_exit cluster_hand_over(struct cli_session *session, const char *name, const volatile sig_atomic_t *stop);

#endif
