/* SPDX-License-Identifier: Apache-2.0 */
/*
 * notify.h: messages to the service manager, in the protocol of systemd's manual page sd_notify(3). A message is one
 * datagram with lines such as "READY=1". It goes to the Unix socket that NOTIFY_SOCKET names: a path, or "@" and an
 * abstract name. Without that variable nothing is sent. A message that cannot be sent is dropped.
 */
#ifndef HOLDFAST_NODE_NOTIFY_H
#define HOLDFAST_NODE_NOTIFY_H

#include "base.h"

#define NOTIFY_WAIT_S 30

/* For the main thread. If the manager's queue is full, it waits for room, at most NOTIFY_WAIT_S. */
void notify_send(const char *format, ...) PRINTF_LIKE(1, 2);
/* For handlers. It never waits, so use it only for a message that a later one replaces. */
void notify_offer(const char *format, ...) PRINTF_LIKE(1, 2);

/* The time within which the manager expects each "WATCHDOG=1" from this process. 0: it expects none. */
uint64_t notify_watchdog_us(void);

#endif
