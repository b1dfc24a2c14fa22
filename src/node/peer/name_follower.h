/* SPDX-License-Identifier: Apache-2.0 */
/*
 * name_follower.h: a part of the listener, for a port whose address has a host name. It looks the name up every few
 * seconds, and makes a new listening socket when the name has got another address of this machine.
 *
 * The port moves only if its address has left the machine, or has left the answers for the name. An answer that never
 * had that address moves nothing: the first socket comes from the C library, which may know the name from other sources
 * than DNS.
 */
#ifndef HOLDFAST_NAME_FOLLOWER_H
#define HOLDFAST_NAME_FOLLOWER_H

#include "base.h"

struct name_follower;

/* address: as for socket_listen; copied. NULL: it has no name. The follower is the tag of the descriptors that it lets
 * the actor watch. */
struct name_follower *name_follower_create(const char *address);
/* *f may be NULL. Once name_follower_step has been called, only the actor's own thread may destroy the follower. */
void name_follower_destroy(struct name_follower **f);

void name_follower_ready(struct name_follower *f, int fd, uint32_t events);
/* Call it after each event and at the deadline. Returns a socket that replaces listening_fd, or -1. */
int name_follower_step(struct name_follower *f, int listening_fd, uint64_t now_us);
uint64_t name_follower_deadline_us(const struct name_follower *f);

#endif
