/* SPDX-License-Identifier: Apache-2.0 */
/* catch_ups.c: see catch_ups.h. */
#include "catch_ups.h"

#include "base/amount.h"

#include <stdio.h>

/* A message and its strings in one allocation. */
struct item {
    Holdfast__V1__CatchUp message;
    char member[MEMBER_NAME_MAX + 1], sender[MEMBER_NAME_MAX + 1], phase[16], cause[128];
};

/* Stores a copy of the message with these strings, and with empty names. NULL: it was not stored. */
static struct item *store(struct catch_ups *all, const Holdfast__V1__CatchUp *c, const char *phase, const char *cause,
                          bool replaces)
{
    size_t at = 0;
    while (at < all->count && (all->items[at]->group != c->group || all->items[at]->member_id != c->member_id)) {
        at++;
    }
    if (at == CATCH_UPS_MAX) {
        return NULL;
    }
    if (at == all->count) {
        ARRAY_RESERVE(all->items, all->capacity, all->count + 1);
        all->items[all->count++] = mem_zalloc(sizeof(struct item));
        replaces = true;
    }
    struct item *item = (struct item *)all->items[at];
    bool throttles = item->message.throttles || c->throttles; /* a sender that no longer leads does not know it */
    if (!replaces) {
        item->message.throttles = throttles;
        return NULL;
    }
    *item = (struct item){.message = *c};
    item->message.throttles = throttles;
    item->message.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(c->base.descriptor); /* without unknown fields */
    item->message.member = item->member;
    item->message.sender = item->sender;
    item->message.phase = item->phase;
    item->message.cause = item->cause;
    (void)snprintf(item->phase, sizeof(item->phase), "%s", phase);
    (void)snprintf(item->cause, sizeof(item->cause), "%s", cause);
    return item;
}

static void copy_name(const struct configuration *members, uint64_t id, char out[MEMBER_NAME_MAX + 1])
{
    int at = configuration_find(members, id);
    if (at >= 0) {
        (void)snprintf(out, MEMBER_NAME_MAX + 1, "%s", members->members[at].name);
    } else if (id != 0) {
        (void)snprintf(out, MEMBER_NAME_MAX + 1, "%016" PRIx64, id);
    }
}

void catch_ups_add(struct catch_ups *all, const struct catch_up *progress, const struct configuration *members)
{
    Holdfast__V1__CatchUp c;
    holdfast__v1__catch_up__init(&c);
    c.group = progress->group;
    c.member_id = progress->member;
    c.sender_id = progress->sender;
    c.done_bytes = progress->done_bytes;
    c.total_bytes = progress->total_bytes;
    c.bytes_per_second = progress->bytes_per_second;
    c.left_s = progress->left_s == CATCH_UP_UNKNOWN_S ? -1 : (int64_t)progress->left_s;
    c.attempt = progress->attempt;
    c.stalled = progress->stalled;
    c.throttles = progress->throttles;
    struct item *item =
        store(all, &c, catch_up_phase_text(progress->phase), catch_up_cause_text(progress->cause), true);
    if (item != NULL) {
        copy_name(members, c.member_id, item->member);
        copy_name(members, c.sender_id, item->sender);
    }
}

void catch_ups_merge(struct catch_ups *all, const Holdfast__V1__GetClusterResponse *response)
{
    for (size_t i = 0; i < response->n_catch_ups && i < CATCH_UPS_MAX; i++) {
        const Holdfast__V1__CatchUp *c = response->catch_ups[i];
        bool from_sender = response->header != NULL && response->header->member_id == c->sender_id;
        struct item *item = store(all, c, c->phase, c->cause, from_sender);
        if (item != NULL) {
            (void)snprintf(item->member, sizeof(item->member), "%s", c->member);
            (void)snprintf(item->sender, sizeof(item->sender), "%s", c->sender);
        }
    }
}

void catch_ups_free(struct catch_ups *all)
{
    for (size_t i = 0; i < all->count; i++) {
        mem_free(all->items[i]);
    }
    mem_free(all->items);
    *all = (struct catch_ups){0};
}

bool catch_ups_is_failing(const Holdfast__V1__CatchUp *c)
{
    return c->stalled || c->attempt > 1 || c->cause[0] != '\0';
}

struct catch_up_text catch_ups_describe(const Holdfast__V1__CatchUp *c)
{
    struct buffer text = {0};
    buffer_printf(&text, "%s is catching up", c->member);
    if (c->group != 0) {
        buffer_printf(&text, " in group %" PRIu32, c->group);
    }
    if (c->sender[0] != '\0') {
        buffer_printf(&text, " from %s", c->sender);
    }
    buffer_printf(&text, ": phase %s", c->phase);
    if (c->total_bytes > 0) {
        buffer_printf(&text, ", %s",
                      amount_of_progress(c->done_bytes, c->total_bytes, c->bytes_per_second, c->left_s).text);
    }
    if (c->stalled) {
        buffer_printf(&text, "; stalled");
    }
    if (c->throttles) {
        buffer_printf(&text, "; writes are throttled");
    }
    if (c->attempt > 1) {
        buffer_printf(&text, "; attempt %" PRIu32, c->attempt);
    }
    if (c->cause[0] != '\0') {
        buffer_printf(&text, "; last failure: %s", c->cause);
    }
    struct catch_up_text out;
    (void)snprintf(out.text, sizeof(out.text), "%.*s", (int)text.size, (const char *)text.data);
    buffer_free(&text);
    return out;
}
