/* SPDX-License-Identifier: Apache-2.0 */
/*
 * catch_ups.h: lists of replicas that catch up, as messages of the API and as text. A node knows only the groups of
 * which it has a replica, so `status` and `doctor` merge the responses of all members. These may have any content.
 */
#ifndef HOLDFAST_API_CATCH_UPS_H
#define HOLDFAST_API_CATCH_UPS_H

#include "catch_up.h"
#include "holdfast.pb-c.h"
#include "membership.h"

#define CATCH_UPS_MAX 1024 /* further ones are dropped */

/* It starts zeroed, and has at most one item for each pair of group and member. */
struct catch_ups {
    size_t count, capacity;
    Holdfast__V1__CatchUp **items; /* owned */
};

struct catch_up_text {
    char text[512];
};

/* Adds a copy, with the names that `members` has. */
void catch_ups_add(struct catch_ups *all, const struct catch_up *progress, const struct configuration *members);
/* Adds copies of those in a member's response. The sender's own report is the newest, so it replaces any other. */
void catch_ups_merge(struct catch_ups *all, const Holdfast__V1__GetClusterResponse *response);
void catch_ups_free(struct catch_ups *all);

/* Whether it has stalled, or an attempt has failed. */
bool catch_ups_is_failing(const Holdfast__V1__CatchUp *c);
/* "n3 is catching up from n1: phase snapshot, 1.5 MiB of ...", without a full stop. */
struct catch_up_text catch_ups_describe(const Holdfast__V1__CatchUp *c);

#endif
