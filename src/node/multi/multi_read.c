/* SPDX-License-Identifier: Apache-2.0 */
/* multi_read.c: see multi_read.h. */
#include "multi_read.h"

#include "node/request/unavailable.h"

static void release(struct multi_actor *a, struct multi_read *r)
{
    deadlines_clear(&a->deadlines, &r->deadline);
    (void)id_map_take(&a->reads, r->read_id);
    r->ops->release(r);
    gather_free(&r->gather);
    MSG_FREE(r->request);
    mem_free(r);
}

void multi_read_end(struct multi_actor *a, struct multi_read *r)
{
    gather_cancel(&r->gather);
    release(a, r);
}

static void fail(struct multi_actor *a, struct multi_read *r, enum err error)
{
    answer_error(a->links, r->request->request_id, error);
    multi_read_end(a, r);
}

void multi_read_refuse(struct multi_actor *a, struct multi_read *r, enum err error, int64_t compact_revision)
{
    struct result *result = result_create();
    result->error = error;
    result->revision = r->revision;
    result->compact_revision = compact_revision;
    answer_result(a->links, r->request->request_id, &result, 0);
    multi_read_end(a, r);
}

bool multi_read_is_too_large(const struct multi_actor *a, const struct multi_read *r, size_t count)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < count; i++) {
        const struct result *result = r->gather.parts[i].reply.result;
        bytes += result != NULL ? result_memory(result) : 0;
    }
    return bytes > answer_bytes_max(&a->config);
}

static void ask_watermarks(struct multi_read *r)
{
    r->asks_watermarks = true;
    gather_ask_watermarks(&r->gather, r->request->query->checked_index, r->request->deadline_us);
}

static void begin_reads(struct multi_actor *a, struct multi_read *r, bool has_watermarks)
{
    r->asks_watermarks = false;
    r->unconfirmed = r->unconfirmed || !has_watermarks;
    r->revision = has_watermarks ? gather_least_revision(&r->gather) : INT64_MAX;
    gather_cancel(&r->gather);
    r->ops->begin(a, r);
}

static void take_replies(void *self, struct gather *gather, const struct client_reply *failed)
{
    struct multi_actor *a = self;
    struct multi_read *r = CONTAINER_OF(gather, struct multi_read, gather);
    if (r->asks_watermarks && (failed == NULL || r->request->query->serializable)) {
        begin_reads(a, r, failed == NULL);
    } else if (failed == NULL) {
        r->ops->replied(a, r);
    } else if (request_error(failed) == ERR_PARTITION_DOWN) {
        size_t at = 0;
        while (&gather->parts[at].reply != failed) {
            at++;
        }
        answer_down(a->links, r->request->request_id, gather->parts[at].group.group);
        multi_read_end(a, r);
    } else if (failed->error == ERR_ANSWER_TOO_LARGE && !r->one_by_one) {
        r->one_by_one = true;
        gather_cancel(gather);
        r->ops->begin(a, r);
    } else if (failed->error != OK) {
        fail(a, r, failed->error);
    } else if (failed->result->error == ERR_COMPACTED && r->ops->may_repeat(r, failed->result) &&
               r->tries++ < GATHER_TRIES_MAX) {
        ask_watermarks(r);
    } else {
        multi_read_refuse(a, r, failed->result->error, failed->result->compact_revision);
    }
}

static void take_is_long(void *self, struct gather *gather)
{
    struct multi_actor *a = self;
    struct multi_read *r = CONTAINER_OF(gather, struct multi_read, gather);
    if (r->ops->may_be_long && !r->is_long) {
        r->is_long = true;
        deadlines_clear(&a->deadlines, &r->deadline);
        answer_is_long(a->links, r->request->request_id);
    }
}

static void expired(void *self, struct deadline *d)
{
    multi_read_end(self, CONTAINER_OF(d, struct multi_read, deadline));
}

void *multi_read_create(struct multi_actor *a, size_t size, const struct multi_read_ops *ops,
                        struct read_request *request, size_t part_count)
{
    static const struct gather_ops gather_ops = {.done = take_replies, .is_long = take_is_long};
    struct multi_read *r = mem_zalloc(size);
    *r = (struct multi_read){
        .ops = ops, .request = request, .read_id = request->request_id, .deadline.expired = expired};
    gather_init(&r->gather, &a->requester, &gather_ops, part_count);
    id_map_add(&a->reads, r->read_id, r);
    return r;
}

void multi_read_arm(struct multi_actor *a, struct multi_read *r)
{
    if (r->request->deadline_us != UINT64_MAX && !r->is_long) {
        deadlines_set(&a->deadlines, &r->deadline, r->request->deadline_us);
    }
}

void multi_read_start(struct multi_actor *a, struct multi_read *r)
{
    if (r->gather.count < r->gather.capacity) {
        fail(a, r, ERR_MOVED);
        return;
    }
    bool lacks_watermark = false;
    for (struct gather_part *part = r->gather.parts; part < r->gather.parts + r->gather.count; part++) {
        part->is_held = unavailable_is_held(a->state, part->group.group);
        lacks_watermark =
            lacks_watermark || unavailable_for(&a->routes, a->state, part->group.group, GROUP_NEED_WRITES);
    }
    multi_read_arm(a, r);
    if (lacks_watermark && r->request->query->serializable) {
        begin_reads(a, r, false);
    } else {
        ask_watermarks(r);
    }
}

void multi_reads_free(struct multi_actor *a)
{
    void **reads = id_map_list(&a->reads);
    for (size_t i = 0; reads[i] != NULL; i++) {
        release(a, reads[i]);
    }
    mem_free(reads);
    id_map_free(&a->reads);
}
