/* SPDX-License-Identifier: Apache-2.0 */
/* catch_up_status.c: see catch_up_status.h. */
#include "catch_up_status.h"

void catch_up_status_print(const struct catch_ups *all)
{
    for (size_t i = 0; i < all->count; i++) {
        const Holdfast__V1__CatchUp *c = all->items[i];
        printf("%s%s\n", catch_ups_is_failing(c) ? "warning: " : "", catch_ups_describe(c).text);
    }
}

static void list_one(struct listing *l, const Holdfast__V1__CatchUp *c)
{
    listing_object(l, NULL);
    listing_value(l, "group", NULL, "%" PRIu32, c->group);
    listing_text(l, "sender", NULL, c->sender);
    listing_text(l, "phase", NULL, c->phase);
    listing_value(l, "done_bytes", NULL, "%" PRIu64, c->done_bytes);
    listing_value(l, "total_bytes", NULL, "%" PRIu64, c->total_bytes);
    listing_value(l, "bytes_per_second", NULL, "%" PRIu64, c->bytes_per_second);
    if (c->left_s >= 0) {
        listing_value(l, "left_s", NULL, "%" PRId64, c->left_s);
    }
    listing_value(l, "attempt", NULL, "%" PRIu32, c->attempt);
    listing_text(l, "cause", NULL, c->cause);
    listing_flag(l, "stalled", NULL, c->stalled);
    listing_flag(l, "throttles", NULL, c->throttles);
    listing_close(l);
}

void catch_up_status_list(struct listing *l, const struct catch_ups *all, uint64_t member_id)
{
    bool is_open = false;
    for (size_t i = 0; i < all->count; i++) {
        if (all->items[i]->member_id != member_id) {
            continue;
        }
        if (!is_open) {
            listing_array(l, "catch_up");
            is_open = true;
        }
        list_one(l, all->items[i]);
    }
    if (is_open) {
        listing_close(l);
    }
}
