/* SPDX-License-Identifier: Apache-2.0 */
/* blocking.h: connects and waits, for commands that ask one question and have no event loop. Actors must not use it. */
#ifndef HOLDFAST_NET_BLOCKING_H
#define HOLDFAST_NET_BLOCKING_H

#include "tls.h"

/*
 * Connects to "host:port" or a Unix socket, and waits up to patience_ms for each IP address. The address of all
 * interfaces is dialed as 127.0.0.1, because a container may listen on "::" and have no ::1.
 *
 * Returns a non-blocking descriptor, or -1 with a static text in *why.
 */
int blocking_dial(const char *address, int patience_ms, const char **why);

/*
 * Sends what is left of *request, and reads until bytes arrive.
 *
 * tls    NULL: plain text
 * room   has at least TLS_READ_BYTES
 * came   out: at least 1 if the result is OK
 *
 * ERR_TIMEOUT: the other side was silent for patience_ms. Other errors are those of tls_read.
 */
MUST_USE enum err blocking_exchange(struct tls *tls, int fd, struct view *request, int patience_ms, void *room,
                                    size_t *came);

#endif
