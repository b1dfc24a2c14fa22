/* SPDX-License-Identifier: Apache-2.0 */
/*
 * former_members.h: the peer addresses that a cluster had before it was restored or recovered. A configuration with
 * `join` or `bootstrap` does not list them, so two restored nodes would never meet as rivals (rival.h). The file
 * FORMER_MEMBERS_FILE keeps them, and the node dials them for as long as it is the only member.
 *
 * A list of addresses is a text with a line end after each.
 */
#ifndef HOLDFAST_FORMER_MEMBERS_H
#define HOLDFAST_FORMER_MEMBERS_H

#include "config.h"

#define FORMER_MEMBERS_FILE     "raft.former"
#define FORMER_MEMBERS_TEXT_MAX (MEMBERS_MAX * (MEMBER_ADDRESS_MAX + 1))

/* Whether the configuration continues the cluster with these addresses. If not, it is that of a deliberate second
 * cluster, which must leave the first one alone. */
bool former_members_continue(const struct config *config, const char *addresses);
/* Stores the addresses, or none if the configuration does not continue their cluster. ERR_IO. */
MUST_USE enum err former_members_write(const struct config *config, const char *addresses, struct problem *problem);
/* Adds the stored addresses that the configuration lacks to config->join, as far as it has room. */
void former_members_load(struct config *config);

#endif
