/* SPDX-License-Identifier: Apache-2.0 */
/*
 * inventory.h: the leases, users or roles of a side as a sorted list of items, so that one loop compares all of them.
 * The user "app" with one role is two items: ("app", "") and ("app", "role \"editor\""). A store has no revisions of
 * these: they are read as they are now.
 */
#ifndef HOLDFAST_CLI_INVENTORY_H
#define HOLDFAST_CLI_INVENTORY_H

#include "side.h"

struct inventory_item {
    char *name;
    char *detail; /* printable */
};

/* Zero-initialised is empty. */
struct inventory {
    struct inventory_item *items;
    size_t count, capacity;
    int64_t name_count; /* of leases, users or roles */
};

/* False: an error has been printed. The caller frees *out in any case. */
MUST_USE bool inventory_of_leases(struct side *side, struct inventory *out);
MUST_USE bool inventory_of_users(struct side *side, struct inventory *out);
MUST_USE bool inventory_of_roles(struct side *side, struct inventory *out);
/* One item without a name if authentication is enabled, else none. */
MUST_USE bool inventory_of_authentication(struct side *side, struct inventory *out);

/* The order of two items, as for qsort. */
int inventory_order(const void *a, const void *b);
/* Sort the items, and drop repeated ones: etcd may have two permissions for one range. */
void inventory_sort(struct inventory *inventory);
void inventory_free(struct inventory *inventory);

#endif
