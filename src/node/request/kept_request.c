/* SPDX-License-Identifier: Apache-2.0 */
/* kept_request.c: see kept_request.h. */
#include "kept_request.h"

static void expired(void *self, struct deadline *d)
{
    struct kept_request *kept = CONTAINER_OF(d, struct kept_request, deadline);
    struct requester *requester = kept->requester;
    UNUSED(self);
    if (kept->until_us <= *requester->now_us) {
        request_fail(requester, &kept->request, ERR_TIMEOUT);
    } else if (partition_map_has_ended(requester->routes->map, kept->request.group)) {
        request_fail(requester, &kept->request, ERR_NOT_FOUND);
    } else {
        kept_request_send(kept);
    }
}

void kept_request_init(struct kept_request *kept, struct requester *requester, const struct request_ops *ops)
{
    *kept = (struct kept_request){.request.ops = ops, .requester = requester, .deadline.expired = expired};
}

void kept_request_send_after(struct kept_request *kept, uint64_t pause_us)
{
    deadlines_set(kept->requester->deadlines, &kept->deadline, *kept->requester->now_us + pause_us);
}

uint64_t kept_request_expect(struct kept_request *kept)
{
    deadlines_set(kept->requester->deadlines, &kept->deadline, kept->until_us);
    return request_open(kept->requester, &kept->request);
}

void kept_request_send(struct kept_request *kept)
{
    const struct group_actors *to = routes_find(kept->requester->routes, kept->request.group);
    if (to == NULL || kept->until_us <= *kept->requester->now_us) {
        kept_request_send_after(kept, to == NULL ? KEPT_REQUEST_PAUSE_US : 0);
        return;
    }
    (void)kept_request_expect(kept);
    if (kept->query != NULL) {
        request_read(&kept->request, to, &(struct read_order){.query = kept->query, .deadline_us = kept->until_us});
    } else {
        request_propose(&kept->request, to, bytes_copy(bytes_view(&kept->command)), kept->until_us);
    }
}

void kept_request_drop_deadline(struct kept_request *kept)
{
    deadlines_clear(kept->requester->deadlines, &kept->deadline);
}

void kept_request_clear(struct kept_request *kept)
{
    request_forget(kept->requester, &kept->request);
    kept_request_drop_deadline(kept);
    bytes_free(&kept->command);
    mem_free(kept->query);
    kept->query = NULL;
}
