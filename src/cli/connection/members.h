/* SPDX-License-Identifier: Apache-2.0 */
/* members.h: gets the list of members from any endpoint. It needs no leader. */
#ifndef HOLDFAST_CLI_MEMBERS_H
#define HOLDFAST_CLI_MEMBERS_H

#include "cli/arguments.h"
#include "cli/connection/message.h"

/*
 * The members, sorted by name. Free them with cli_free. Any result but CLI_OK has been explained on stderr.
 *
 * entry  gets the endpoint that has answered, which is borrowed from the arguments; may be NULL
 */
enum cli_exit cli_fetch_members(const struct cli_arguments *arguments, Etcdserverpb__MemberListResponse **out,
                                const char **entry);

/* A member's address for clients, or for other members, as "host:port". It is "" if the member has announced none. */
void cli_member_address(const Etcdserverpb__Member *member, char *out, size_t out_size);
void cli_member_peer_address(const Etcdserverpb__Member *member, char *out, size_t out_size);

#endif
