/* SPDX-License-Identifier: Apache-2.0 */
/* expiring_clients.c: see expiring_clients.h. */
#include "expiring_clients.h"

#include "text.h"

#include <string.h>

/* A long name is cut between two characters, because Prometheus refuses a whole page that is not UTF-8. */
static struct expiring_client client_of(const char *name, int64_t remaining_s)
{
    struct expiring_client client = {.remaining_s = remaining_s};
    size_t size = name != NULL ? strnlen(name, EXPIRING_CLIENT_NAME_MAX) : 0;
    while (size > 0 && !utf8_valid(view_of(name, size))) {
        size--;
    }
    if (size > 0) {
        memcpy(client.name, name, size);
    }
    return client;
}

static void add(struct expiring_clients *all, const struct expiring_client *client)
{
    struct expiring_client *latest = all->items;
    for (struct expiring_client *known = all->items; known < all->items + all->count; known++) {
        if (strcmp(known->name, client->name) == 0) {
            known->remaining_s = MIN(client->remaining_s, known->remaining_s);
            return;
        }
        if (known->remaining_s > latest->remaining_s) {
            latest = known;
        }
    }
    if (all->count < EXPIRING_CLIENTS_MAX) {
        all->items[all->count++] = *client;
        return;
    }
    all->more = true;
    if (client->remaining_s < latest->remaining_s) {
        *latest = *client;
    }
}

void expiring_clients_add(const struct connection_shared *shared, int64_t now_s, struct expiring_clients *all)
{
    for (const struct client_connection *c = LIST_FIRST(&shared->all); c != NULL; c = LIST_NEXT(c, link)) {
        int64_t expires_s = tls_expires_s(c->tls);
        if (expires_s != 0 && expires_s - now_s < CERTIFICATE_WARNING_S) {
            const struct expiring_client client = client_of(tls_common_name(c->tls), expires_s - now_s);
            add(all, &client);
        }
    }
    ASSERT(all->count <= EXPIRING_CLIENTS_MAX && (!all->more || all->count == EXPIRING_CLIENTS_MAX));
}
