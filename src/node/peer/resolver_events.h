/* SPDX-License-Identifier: Apache-2.0 */
/* resolver_events.h: connects a resolver (net/resolve.h) to the event loop of the actor that owns it. */
#ifndef HOLDFAST_RESOLVER_EVENTS_H
#define HOLDFAST_RESOLVER_EVENTS_H

#include "net/resolve.h"

/* The `watch` of resolve_settings. The settings' `context` becomes the tag with which the actor learns of the
 * descriptor's events. */
void resolver_events_watch(void *tag, int fd, bool fresh, bool readable, bool writable);

/* Pass the epoll events of a descriptor with that tag to the resolver. */
void resolver_events_ready(struct resolver *resolver, int fd, uint32_t events);

#endif
