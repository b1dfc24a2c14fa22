/* SPDX-License-Identifier: Apache-2.0 */
/* expiring_clients.h: finds the connected clients whose certificates expire soon, for the metrics and for doctor. */
#ifndef HOLDFAST_EXPIRING_CLIENTS_H
#define HOLDFAST_EXPIRING_CLIENTS_H

#include "client_connection.h"

/* Adds the clients of one actor to those of the others. now_s: since 1970. */
void expiring_clients_add(const struct connection_shared *shared, int64_t now_s, struct expiring_clients *all);

#endif
