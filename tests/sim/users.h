/* SPDX-License-Identifier: Apache-2.0 */
/*
 * users.h: runs with users (sim --users). Each node has a real client actor and a real password actor. Users log in, write,
 * read and watch at all nodes, while they change each other's rights. Their calls are etcd's messages, and enter the client
 * actor through a transport without sockets. rights_history.h judges the answers.
 *
 *     users.c           the actors, and the transport
 *     users_requests.c  draws the requests
 */
#ifndef HOLDFAST_SIM_USERS_H
#define HOLDFAST_SIM_USERS_H

#include "api/method.h"
#include "rights_history.h"

struct cluster;

/* Call it before a node runs. The other clients then only watch, and read at the end. */
void users_begin(struct cluster *c);

/* These do nothing in a run without users. */
void users_free(struct cluster *c);
/* Add the actors to a node that starts, before its other clients. */
void users_create(struct cluster *c, size_t node);
/* No call is open, so each watcher without a right has ended. */
bool users_finished(const struct cluster *c);
struct rights_figures users_figures(const struct cluster *c);

/* Fills kind, user and key of a call, and appends its message. value: for a put; not 0. */
enum method_kind users_draw_request(uint64_t *random, const struct rights *now, uint64_t value,
                                    struct rights_call *call, struct buffer *message);

#endif
