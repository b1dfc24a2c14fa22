/* SPDX-License-Identifier: Apache-2.0 */
/* resolver_events.c: see resolver_events.h. */
#include "resolver_events.h"

#include "actor.h"

#include <sys/epoll.h>

void resolver_events_watch(void *tag, int fd, bool fresh, bool readable, bool writable)
{
    uint32_t events = (readable ? (uint32_t)EPOLLIN : 0) | (writable ? (uint32_t)EPOLLOUT : 0);
    if (events == 0) {
        actor_unwatch(actor_self(), fd);
    } else if (fresh) {
        actor_watch(actor_self(), fd, events, tag);
    } else {
        actor_rewatch(actor_self(), fd, events, tag);
    }
}

void resolver_events_ready(struct resolver *resolver, int fd, uint32_t events)
{
    bool readable = (events & ~(uint32_t)EPOLLOUT) != 0; /* reading reports an error, too */
    bool writable = (events & EPOLLOUT) != 0;
    resolve_ready(resolver, fd, readable, writable);
}
