/* SPDX-License-Identifier: Apache-2.0 */
/* own_address.h: whether this machine still has the IP addresses that the node uses.
 *
 * A node takes an IP address from its machine if its file has no `members`, or if its own name means loopback there
 * (config_node.c). If the machine then gets another address, no name leads to it, and the other members may have to
 * learn it. A node finds its address and announces it when it starts, so it starts again. */
#ifndef HOLDFAST_OWN_ADDRESS_H
#define HOLDFAST_OWN_ADDRESS_H

#include "config.h"
#include "net/socket.h"

/* Parses "host:port" without asking a name server. False: the host is not an IP address. */
MUST_USE bool own_address_parse(const char *address, struct socket_address *out);
/* Whether a socket at this address can be reached: an interface has it, or it is loopback or stands for all. True if
 * that is unknown. */
bool own_address_exists(const struct socket_address *address);

/*
 * For the main thread. If an IP address of the running configuration has left the machine, it reads the file again,
 * which may wait for name servers. If the node would then have its name and all its addresses, the process starts
 * again.
 */
void own_address_check(const struct config *running, const char *config_path);

#endif
