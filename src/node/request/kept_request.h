/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kept_request.h: a request (request.h) that keeps its command or query, so that its owner can send it again. It waits
 * while this actor does not know the actors of its group. It always gets a reply:
 *
 *   ERR_TIMEOUT    until_us has come
 *   ERR_NOT_FOUND  the group has ended before the request was sent (VERDICT_GROUP_ENDED)
 *   any other      from the group
 *
 * The reply never comes before the function that sends the request has returned.
 */
#ifndef HOLDFAST_NODE_KEPT_REQUEST_H
#define HOLDFAST_NODE_KEPT_REQUEST_H

#include "request.h"

#define KEPT_REQUEST_PAUSE_US UINT64_C(10000) /* until a group is tried again that has no leader, or does not run yet */

struct kept_request {
    struct request request; /* the owner sets its group, which may be ROUTE_MULTI */
    struct bytes command;   /* owned. The owner sets this or the query */
    struct query *query;    /* owned */
    uint64_t until_us;      /* the owner sets it, too */
    struct requester *requester;
    struct deadline deadline;
};

/* ops->reply must send the request again or call kept_request_clear, because the deadline is still set. */
void kept_request_init(struct kept_request *kept, struct requester *requester, const struct request_ops *ops);
void kept_request_send(struct kept_request *kept);
void kept_request_send_after(struct kept_request *kept, uint64_t pause_us);
/* Opens the request with its deadline, for a message that the owner sends itself. Returns the id. */
uint64_t kept_request_expect(struct kept_request *kept);
/* Removes the deadline, so that no ERR_TIMEOUT follows. Call it from ops->is_long. */
void kept_request_drop_deadline(struct kept_request *kept);
/* Forgets the request, and frees its content. It sends no message, and no reply follows. */
void kept_request_clear(struct kept_request *kept);

#endif
