/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_range.c: ranges whose keys are in several groups, answered as one range at one revision.
 *
 *  1. multi_read.h finds the revision.
 *  2. The groups are read one after the other, in the order of the answer.
 *  3. The answers are joined. A large answer comes in parts (kv.h): each group keeps the remainder of its keys, and the
 *     client's requests for more go from group to group.
 *
 * A range that is not sorted by key is collected here, sorted and cut to its limit. As with one group, it comes in one
 * part if it is sorted by value; with several groups other sorted ranges do, too.
 *
 * A compaction cannot disturb a range whose groups have all begun to answer, because they keep the rows that they still
 * need.
 */
#include "multi_read.h"

#include "kv/read/range_sort.h"

/* A *piece* is the keys of the range that one group has. The part of the gather with the same index reads them. */
struct piece {
    struct bytes key, range_end;
};

struct multi_range {
    struct multi_read read;
    /* The client has got a part. Until then, pieces[at] is the piece that is asked for its first part. */
    bool begun;
    bool answered; /* the client has its part, and has not asked for more */
    size_t at;
    /* Totals over the groups that have answered so far. */
    uint64_t pairs, whole_bytes, pair_bytes, held_bytes;
    int64_t count;
    bool more;
    struct piece pieces[];
};

static struct multi_range *range_of(struct multi_read *read)
{
    return CONTAINER_OF(read, struct multi_range, read);
}

/* The part of a piece that has not been handed out yet; NULL: none. */
static const struct result *held_part(const struct multi_range *r, size_t piece)
{
    return r->read.gather.parts[piece].reply.result;
}

/* Whether the group still keeps further parts of the piece. */
static bool group_has_more(const struct multi_range *r, size_t piece)
{
    return r->read.gather.parts[piece].request.read_id != 0;
}

/* ---- what the client wants ---------------------------------------------------------------------------- */

/* Whether the answer is sorted by something other than the key. All pairs must then be collected here and sorted. */
static bool is_collected(const struct query *q)
{
    return q->sort_target != SORT_KEY && !q->count_only;
}

/* As in etcd: with a sort target but neither order nor filter, only the first limit + 1 pairs are sorted, and the last
 * one is cut. */
static bool sorts_first_pairs(const struct query *q)
{
    return is_collected(q) && q->sort_order == SORT_NONE && !query_has_filter(q);
}

/* The most pairs that the groups may return together; UINT64_MAX: all. */
static uint64_t pairs_max(const struct query *q)
{
    if (q->limit <= 0) {
        return UINT64_MAX;
    }
    return (uint64_t)q->limit + (sorts_first_pairs(q) ? 1 : 0);
}

/* Whether the limit of the range is reached. The remaining groups then only count their pairs. */
static bool has_enough(const struct multi_range *r)
{
    const struct query *q = r->read.request->query;
    return (!is_collected(q) || sorts_first_pairs(q)) && r->pairs >= pairs_max(q);
}

/* ---- the answer ------------------------------------------------------------------------------------------- */

static struct result *answer_create(const struct multi_range *r)
{
    struct result *result = result_create();
    result->revision = r->read.revision;
    result->count = r->count;
    result->more = r->more;
    return result;
}

/* Moves the pairs that have arrived for pieces[at] into the answer. Adds the bytes that are charged for them to
 * *charged. */
static void add_pairs(struct result *to, struct multi_range *r, uint64_t *charged)
{
    struct result *from = gather_take(&r->read.gather, r->at, charged);
    for (size_t i = 0; from != NULL && i < from->kv_count; i++) {
        result_add(to, &from->kvs[i], false);
    }
    result_free(&from);
}

/* Send a part. If it is the last one, the range ends. */
static void hand_out(struct multi_actor *a, struct multi_range *r, struct result **part, uint64_t charged)
{
    bool continues = false;
    for (size_t i = r->at; i < r->read.gather.count; i++) {
        continues = continues || group_has_more(r, i) || held_part(r, i) != NULL;
    }
    (*part)->partial = continues;
    answer_result(a->links, r->read.request->request_id, part, charged);
    r->begun = r->answered = true;
    if (continues) {
        deadlines_clear(&a->deadlines, &r->read.deadline); /* the client says when it has gone */
    } else {
        multi_read_end(a, &r->read);
    }
}

/* Sends the first part of an answer in key order. Call it when every group has sent its first part. */
static void answer_in_order(struct multi_actor *a, struct multi_range *r)
{
    struct result *result = answer_create(r);
    uint64_t charged = 0;
    for (r->at = 0; r->at < r->read.gather.count; r->at++) {
        add_pairs(result, r, &charged);
        if (group_has_more(r, r->at)) {
            break;
        }
    }
    result->whole_bytes = r->whole_bytes;
    result->pair_bytes = r->pair_bytes;
    hand_out(a, r, &result, charged);
}

/* Sorts the pairs of all groups, cuts them to the limit, and sends them. Call it when every group has sent all of its
 * pairs. */
static void answer_collected(struct multi_actor *a, struct multi_range *r)
{
    const struct query *q = r->read.request->query;
    struct result *result = answer_create(r);
    struct key_value *pairs = mem_alloc((size_t)r->pairs * sizeof(*pairs));
    size_t count = 0;
    uint64_t charged = 0;
    for (size_t i = 0; i < r->read.gather.count; i++) {
        const struct result *part = held_part(r, i);
        for (size_t k = 0; part != NULL && k < part->kv_count; k++) {
            pairs[count++] = part->kvs[k];
        }
    }
    if (count > 1) {
        struct range_sort sort;
        uint64_t budget = UINT64_MAX;
        range_sort_begin(&sort, pairs, count, q->sort_target, q->sort_order == SORT_DESCEND);
        bool sorted = range_sort_step(&sort, &budget);
        ASSERT(sorted);
        range_sort_free(&sort);
    }
    if (q->limit > 0 && count > (uint64_t)q->limit) {
        count = (size_t)q->limit;
        result->more = true;
    }
    for (size_t i = 0; i < count; i++) {
        result_add(result, &pairs[i], q->keys_only);
    }
    mem_free(pairs);
    for (size_t i = 0; i < r->read.gather.count; i++) {
        struct result *part = gather_take(&r->read.gather, i, &charged);
        result_free(&part);
    }
    hand_out(a, r, &result, charged);
}

/* ---- 2. reading ------------------------------------------------------------------------------------------- */

static size_t pair_size(const struct key_value *pair)
{
    return pair->key.size + pair->value.size;
}

/* Ask pieces[at] for its first part. When enough pairs have been found, the others are only counted. */
static void read_piece(struct multi_range *r)
{
    const struct piece *p = &r->pieces[r->at];
    struct query q = *r->read.request->query;
    uint64_t most = pairs_max(&q);
    struct kv_parts parts = r->read.request->parts;
    bool enough = has_enough(r);
    q.key = bytes_view(&p->key);
    q.range_end = bytes_view(&p->range_end);
    q.at_revision = r->read.unconfirmed ? 0 : r->read.revision;
    q.serializable = true;
    if (enough && query_has_filter(&q) && !r->more) {
        q.limit = 1; /* this only finds out whether there are more pairs */
        q.keys_only = true;
    } else if (enough) {
        q.count_only = true;
    } else if (!is_collected(&q) || sorts_first_pairs(&q)) {
        q.limit = most == UINT64_MAX ? 0 : (int64_t)(most - r->pairs);
    }
    if (q.sort_target == SORT_VALUE && !enough) {
        q.keys_only = false; /* the values are needed to sort the pairs of all groups */
    }
    if (sorts_first_pairs(&q)) {
        q.sort_target = SORT_KEY;
    }
    if (r->held_bytes >= parts.bytes_max) {
        parts.first_pairs_max = 1; /* its pairs go into a later part of the answer */
    }
    if (parts.pair_bytes == NULL) {
        parts.pair_bytes = pair_size; /* so that the group tells how many pairs there are */
    }
    bool in_parts = parts.bytes_max > 0 && !is_collected(r->read.request->query) && !enough;
    const struct read_order order = {.query = &q,
                                     .parts = in_parts ? &parts : NULL,
                                     .deadline_us = r->read.is_long ? UINT64_MAX : r->read.request->deadline_us};
    gather_read(&r->read.gather, r->at, &order);
}

static void begin(struct multi_actor *a, struct multi_read *read)
{
    struct multi_range *r = range_of(read);
    if (read->request->query->revision > read->revision) {
        multi_read_refuse(a, read, ERR_FUTURE_REVISION, 0);
        return;
    }
    r->at = r->pairs = r->whole_bytes = r->pair_bytes = r->held_bytes = 0;
    r->count = 0;
    r->more = false;
    read_piece(r);
}

static bool may_repeat(const struct multi_read *read, const struct result *refusal)
{
    UNUSED(refusal);
    return read->request->query->revision <= 0 && !((const struct multi_range *)read)->begun;
}

static void note_totals(struct multi_range *r, const struct result *result)
{
    size_t (*pair_bytes)(const struct key_value *pair) = r->read.request->parts.pair_bytes;
    r->count += result->count;
    r->more = r->more || result->more;
    r->held_bytes += result_memory(result);
    r->pairs += result->partial ? result->whole_pairs : result->kv_count;
    r->whole_bytes += result->partial ? result->whole_bytes : 0;
    r->pair_bytes = MAX(result->pair_bytes, r->pair_bytes);
    for (size_t i = 0; pair_bytes != NULL && !result->partial && i < result->kv_count; i++) {
        size_t size = pair_bytes(&result->kvs[i]);
        r->whole_bytes += size;
        r->pair_bytes = MAX(size, r->pair_bytes);
    }
}

static void take_first_part(struct multi_actor *a, struct multi_range *r)
{
    const struct query *q = r->read.request->query;
    const struct result *result = held_part(r, r->at);
    if (r->read.unconfirmed && result->revision < r->read.revision) {
        /* The answer is complete only up to the least revision of the groups. */
        r->read.revision = result->revision;
    }
    if (has_enough(r)) {
        /* The piece only shows whether there are more pairs, and how many. */
        r->more = r->more || result->kv_count > 0 || (!query_has_filter(q) && result->count > 0);
        r->count += result->count;
        gather_drop(&r->read.gather, r->at);
    } else {
        note_totals(r, result);
    }
    r->at++;
    bool is_whole = is_collected(q) || r->read.request->parts.bytes_max == 0;
    if (is_whole && multi_read_is_too_large(a, &r->read, r->at)) {
        multi_read_refuse(a, &r->read, ERR_ANSWER_TOO_LARGE, 0);
    } else if (r->at < r->read.gather.count) {
        read_piece(r);
    } else if (is_collected(q)) {
        answer_collected(a, r);
    } else {
        answer_in_order(a, r);
    }
}

/* ---- 3. further parts ------------------------------------------------------------------------------------- */

/* The client wants the next part: what is left of pieces[at], or the first part of a later piece. */
static void next_part(struct multi_actor *a, struct multi_range *r)
{
    while (held_part(r, r->at) == NULL && !group_has_more(r, r->at)) {
        r->at++;
        ASSERT(r->at < r->read.gather.count); /* the last part was `partial` */
    }
    if (held_part(r, r->at) == NULL) {
        gather_read_on(&r->read.gather, r->at, r->read.request->deadline_us);
        return;
    }
    struct result *result = answer_create(r);
    uint64_t charged = 0;
    add_pairs(result, r, &charged);
    hand_out(a, r, &result, charged);
}

static void take_next_part(struct multi_actor *a, struct multi_range *r)
{
    uint64_t charged = 0;
    struct result *result = gather_take(&r->read.gather, r->at, &charged);
    result->revision = r->read.revision;
    result->count = r->count;
    result->more = r->more;
    hand_out(a, r, &result, charged);
}

/* ---- messages --------------------------------------------------------------------------------------------- */

static void replied(struct multi_actor *a, struct multi_read *read)
{
    if (range_of(read)->begun) {
        take_next_part(a, range_of(read));
    } else {
        take_first_part(a, range_of(read));
    }
}

static void release(struct multi_read *read)
{
    for (size_t i = 0; i < read->gather.capacity; i++) {
        bytes_free(&range_of(read)->pieces[i].key);
        bytes_free(&range_of(read)->pieces[i].range_end);
    }
}

void multi_range_take(struct multi_actor *a, struct read_request *request)
{
    static const struct multi_read_ops ops = {
        .begin = begin, .replied = replied, .may_repeat = may_repeat, .release = release, .may_be_long = true};
    const struct query *q = request->query;
    bool backwards = q->sort_target == SORT_KEY && q->sort_order == SORT_DESCEND;
    size_t first = 0;
    size_t last = 0;
    partition_map_span(a->routes.map, q->key, q->range_end, &first, &last);
    size_t count = last - first + 1;
    struct multi_range *r = multi_read_create(a, sizeof(*r) + count * sizeof(r->pieces[0]), &ops, request, count);
    r->read.one_by_one = true;
    for (size_t i = 0; i < count; i++) {
        size_t at = backwards ? last - i : first + i;
        const struct partition *partition = &a->routes.map->items[at];
        r->pieces[i].key = bytes_copy(at == first ? q->key : bytes_view(&partition->from));
        r->pieces[i].range_end = bytes_copy(at == last ? q->range_end : bytes_view(&partition->to));
        (void)gather_add(&r->read.gather, routes_find(&a->routes, partition->group));
    }
    multi_read_start(a, &r->read);
}

void multi_range_on(struct multi_actor *a, struct read_request *request)
{
    struct multi_read *read = id_map_find(&a->reads, request->read_id);
    if (read != NULL && request->over) {
        multi_read_end(a, read);
    } else if (read != NULL) {
        ASSERT(read->ops->begin == begin && range_of(read)->answered);
        range_of(read)->answered = false;
        read->request->request_id = request->request_id;
        read->request->deadline_us = request->deadline_us;
        multi_read_arm(a, read);
        next_part(a, range_of(read));
    }
    MSG_FREE(request);
}
