/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_range.c: ranges whose keys are in several groups, answered as one range at one revision.
 *
 *   1. Ask each group for a revision C. It covers every write that was answered before the range was asked for, and the
 *      group changes nothing at or below its C any more. So every group can be read as of the least of them.
 *   2. Read the groups one after the other, in the order of the answer, each as of that revision. This node has applied
 *      what is needed, so the apply actors answer at once.
 *   3. Join the answers. A large answer comes in parts (kv.h): each group keeps the rest of its part, and the client's
 *      requests for more go from group to group.
 *
 * A range that is not sorted by key is collected here, sorted and cut to its limit. As with one group, it comes in one
 * part if it is sorted by value; with several groups other sorted ranges do, too.
 *
 * If a compaction passes the revision before all groups have begun to answer, the range starts again with new revisions
 * (trap 37 of partitions). Groups that have begun keep the rows that they still need.
 */
#include "multi_state.h"

#include "kv/read/range_sort.h"

#define RANGE_TRIES_MAX 20 /* compactions that a range may meet */

/* The keys of one group in the range. */
struct piece {
    struct group_actors group;
    struct bytes key, range_end;
    uint64_t step;              /* under way; 0: none */
    uint64_t read_id;           /* under which the group keeps the rest; 0: there is no rest */
    struct client_reply *reply; /* its first part, until it is handed out */
};

enum phase {
    PHASE_ASKS,  /* the groups are asked for revisions */
    PHASE_READS, /* pieces[at] is asked for its first part */
    PHASE_RESTS, /* the client has a part and may ask for the next one, or pieces[at] is asked for it */
};

struct multi_range {
    struct multi_asker asker; /* first, see range_of */
    struct deadline deadline;
    struct read_request *request; /* the client's. Its request_id changes with each part */
    uint64_t read_id;             /* the id of the first request */
    enum phase phase;
    bool answered; /* the client has its part, and has not asked for more */
    bool is_long;  /* a group has said that it takes long */
    unsigned tries;
    size_t waiting;   /* groups without a reply: ASKS */
    int64_t revision; /* of the answer */
    bool unconfirmed; /* there is no leader, but the client takes what this node has: each group's own state */
    size_t at;
    /* Of all groups so far. */
    uint64_t pairs, whole_bytes, pair_bytes, held_bytes;
    int64_t count;
    bool more;
    size_t piece_count;
    struct piece pieces[];
};

static struct multi_range *range_of(struct multi_asker *asker)
{
    _Static_assert(offsetof(struct multi_range, asker) == 0, "an asker begins where its range does");
    return (struct multi_range *)(void *)asker;
}

/* ---- what the client wants ---------------------------------------------------------------------------- */

/* The answer is not in the order of its keys. */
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
    return q->limit <= 0 ? UINT64_MAX : (uint64_t)q->limit + (sorts_first_pairs(q) ? 1 : 0);
}

/* All pairs of the answer have been found. The other groups only count theirs. */
static bool has_enough(const struct multi_range *r)
{
    const struct query *q = r->request->query;
    return (!is_collected(q) || sorts_first_pairs(q)) && r->pairs >= pairs_max(q);
}

/* ---- life ------------------------------------------------------------------------------------------------ */

static void piece_reset(struct multi_actor *a, const struct multi_range *r, struct piece *p)
{
    if (p->step != 0) {
        multi_forget(a, p->step);
        if (r->phase == PHASE_READS) { /* the group may have begun */
            multi_read_over(p->group.apply, p->group.group, p->step);
        }
        p->step = 0;
    }
    if (p->read_id != 0) {
        multi_read_over(p->group.apply, p->group.group, p->read_id);
        p->read_id = 0;
    }
    MSG_FREE(p->reply);
}

static void range_release(struct multi_range *r)
{
    for (size_t i = 0; i < r->piece_count; i++) {
        bytes_free(&r->pieces[i].key);
        bytes_free(&r->pieces[i].range_end);
        MSG_FREE(r->pieces[i].reply);
    }
    MSG_FREE(r->request);
    mem_free(r);
}

static void range_end(struct multi_actor *a, struct multi_range *r)
{
    for (size_t i = 0; i < r->piece_count; i++) {
        piece_reset(a, r, &r->pieces[i]);
    }
    deadlines_clear(&a->deadlines, &r->deadline);
    (void)id_map_take(&a->ranges, r->read_id);
    range_release(r);
}

static void range_fail(struct multi_actor *a, struct multi_range *r, enum err error)
{
    multi_refuse(a, r->request->request_id, error);
    range_end(a, r);
}

/* Answer with the refusal of the state machine. */
static void range_refuse(struct multi_actor *a, struct multi_range *r, enum err error, int64_t compact_revision)
{
    struct result *result = result_create();
    result->error = error;
    result->revision = r->revision;
    result->compact_revision = compact_revision;
    multi_answer(a, r->request->request_id, &result, 0);
    range_end(a, r);
}

static void arm(struct multi_actor *a, struct multi_range *r)
{
    if (r->request->deadline_us != UINT64_MAX && !r->is_long) {
        deadlines_set(&a->deadlines, &r->deadline, r->request->deadline_us);
    }
}

/* ---- the answer ------------------------------------------------------------------------------------------- */

static struct result *answer_create(const struct multi_range *r)
{
    struct result *result = result_create();
    result->revision = r->revision;
    result->count = r->count;
    result->more = r->more;
    return result;
}

/* Move the pairs of a piece into the answer, and what they are charged to *charged. */
static void add_pairs(struct result *to, struct piece *p, uint64_t *charged)
{
    if (p->reply == NULL) {
        return;
    }
    const struct result *from = p->reply->result;
    for (size_t i = 0; i < from->kv_count; i++) {
        result_add(to, &from->kvs[i], false);
    }
    *charged += p->reply->charged;
    p->reply->charged = 0;
    MSG_FREE(p->reply);
}

static bool has_rest(const struct multi_range *r)
{
    for (size_t i = r->at; i < r->piece_count; i++) {
        if (r->pieces[i].read_id != 0 || r->pieces[i].reply != NULL) {
            return true;
        }
    }
    return false;
}

/* Send a part. If it is the last one, the range ends. */
static void hand_out(struct multi_actor *a, struct multi_range *r, struct result **part, uint64_t charged)
{
    bool rest = has_rest(r);
    (*part)->partial = rest;
    multi_answer(a, r->request->request_id, part, charged);
    r->answered = true;
    if (rest) {
        deadlines_clear(&a->deadlines, &r->deadline); /* the client says when it has gone */
    } else {
        range_end(a, r);
    }
}

/* All groups have sent a first part, in the order of the answer. */
static void answer_in_order(struct multi_actor *a, struct multi_range *r)
{
    struct result *result = answer_create(r);
    uint64_t charged = 0;
    r->phase = PHASE_RESTS;
    for (r->at = 0; r->at < r->piece_count; r->at++) {
        add_pairs(result, &r->pieces[r->at], &charged);
        if (r->pieces[r->at].read_id != 0) {
            break;
        }
    }
    result->whole_bytes = r->whole_bytes;
    result->pair_bytes = r->pair_bytes;
    hand_out(a, r, &result, charged);
}

/* All groups have sent all of their pairs. */
static void answer_collected(struct multi_actor *a, struct multi_range *r)
{
    const struct query *q = r->request->query;
    struct result *result = answer_create(r);
    struct key_value *pairs = mem_alloc((size_t)r->pairs * sizeof(*pairs));
    size_t count = 0;
    uint64_t charged = 0;
    for (size_t i = 0; i < r->piece_count; i++) {
        const struct client_reply *reply = r->pieces[i].reply;
        for (size_t k = 0; reply != NULL && k < reply->result->kv_count; k++) {
            pairs[count++] = reply->result->kvs[k];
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
    for (size_t i = 0; i < r->piece_count; i++) {
        struct client_reply *reply = r->pieces[i].reply;
        if (reply != NULL) {
            charged += reply->charged;
            reply->charged = 0;
            MSG_FREE(r->pieces[i].reply);
        }
    }
    r->phase = PHASE_RESTS;
    r->at = r->piece_count;
    hand_out(a, r, &result, charged);
}

/* ---- 2. reading ------------------------------------------------------------------------------------------- */

static size_t pair_size(const struct key_value *pair)
{
    return pair->key.size + pair->value.size;
}

/* Ask pieces[at] for its first part. When enough pairs have been found, the others are only counted. */
static void read_piece(struct multi_actor *a, struct multi_range *r)
{
    struct piece *p = &r->pieces[r->at];
    struct query q = *r->request->query;
    uint64_t most = pairs_max(&q);
    struct kv_parts parts = r->request->parts;
    bool enough = has_enough(r);
    q.key = bytes_view(&p->key);
    q.range_end = bytes_view(&p->range_end);
    q.at_revision = r->unconfirmed ? 0 : r->revision;
    q.serializable = true;
    if (enough && query_has_filter(&q) && !r->more) {
        q.limit = 1; /* are there more? */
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
        parts.first_pairs_max = 1; /* its turn comes later */
    }
    if (parts.pair_bytes == NULL) {
        parts.pair_bytes = pair_size; /* so that the group tells how many pairs there are */
    }
    bool in_parts = parts.bytes_max > 0 && !is_collected(r->request->query) && !enough;
    p->step = multi_ask(a, &r->asker, &p->group, false, &q, in_parts ? &parts : NULL,
                        r->is_long ? UINT64_MAX : r->request->deadline_us);
}

static void read_begin(struct multi_actor *a, struct multi_range *r)
{
    r->phase = PHASE_READS;
    r->at = 0;
    read_piece(a, r);
}

static void ask_revisions(struct multi_actor *a, struct multi_range *r)
{
    const struct query q = {.kind = QUERY_REVISION, .checked_index = r->request->query->checked_index};
    r->phase = PHASE_ASKS;
    r->waiting = r->piece_count;
    r->revision = INT64_MAX;
    for (size_t i = 0; i < r->piece_count; i++) {
        struct piece *p = &r->pieces[i];
        p->step = multi_ask(a, &r->asker, &p->group, true, &q, NULL, r->request->deadline_us);
    }
}

/* A compaction has passed the revision. */
static void start_again(struct multi_actor *a, struct multi_range *r)
{
    for (size_t i = 0; i < r->piece_count; i++) {
        piece_reset(a, r, &r->pieces[i]);
    }
    r->tries++;
    r->pairs = r->whole_bytes = r->pair_bytes = r->held_bytes = 0;
    r->count = 0;
    r->more = false;
    ask_revisions(a, r);
}

/* Add what the first part of a piece tells about all of it. */
static void note_totals(struct multi_range *r, const struct result *result)
{
    size_t (*pair_bytes)(const struct key_value *pair) = r->request->parts.pair_bytes;
    r->count += result->count;
    r->more = r->more || result->more;
    r->held_bytes += result->bytes + result->kv_count * sizeof(result->kvs[0]);
    r->pairs += result->partial ? result->whole_pairs : result->kv_count;
    r->whole_bytes += result->partial ? result->whole_bytes : 0;
    r->pair_bytes = result->pair_bytes > r->pair_bytes ? result->pair_bytes : r->pair_bytes;
    for (size_t i = 0; pair_bytes != NULL && !result->partial && i < result->kv_count; i++) {
        size_t size = pair_bytes(&result->kvs[i]);
        r->whole_bytes += size;
        r->pair_bytes = size > r->pair_bytes ? size : r->pair_bytes;
    }
}

static void take_first_part(struct multi_actor *a, struct multi_range *r, struct client_reply *reply)
{
    struct piece *p = &r->pieces[r->at];
    const struct query *q = r->request->query;
    const struct result *result = reply->result;
    if (result->error == ERR_COMPACTED && q->revision <= 0 && r->tries < RANGE_TRIES_MAX) {
        MSG_FREE(reply);
        start_again(a, r);
        return;
    }
    if (r->unconfirmed && result->revision < r->revision) {
        r->revision = result->revision; /* the answer has everything up to the least one */
    }
    if (result->error != OK) {
        enum err error = result->error;
        int64_t compact_revision = result->compact_revision;
        MSG_FREE(reply);
        range_refuse(a, r, error, compact_revision);
        return;
    }
    if (has_enough(r)) { /* only whether there are more pairs, and how many */
        r->more = r->more || result->kv_count > 0 || (!query_has_filter(q) && result->count > 0);
        r->count += result->count;
        MSG_FREE(reply);
    } else {
        note_totals(r, result);
        p->read_id = result->partial ? reply->request_id : 0;
        p->reply = reply;
    }
    r->at++;
    if (r->at < r->piece_count) {
        read_piece(a, r);
    } else if (is_collected(q)) {
        answer_collected(a, r);
    } else {
        answer_in_order(a, r);
    }
}

/* ---- 1. revisions ----------------------------------------------------------------------------------------- */

/* A group cannot confirm a revision. */
static void take_refusal(struct multi_actor *a, struct multi_range *r, enum err error)
{
    if (!r->request->query->serializable) {
        range_fail(a, r, error);
        return;
    }
    for (size_t i = 0; i < r->piece_count; i++) {
        piece_reset(a, r, &r->pieces[i]);
    }
    r->unconfirmed = true;
    r->revision = INT64_MAX;
    read_begin(a, r);
}

static void take_revision(struct multi_actor *a, struct multi_range *r, int64_t revision)
{
    const struct query *q = r->request->query;
    r->revision = revision < r->revision ? revision : r->revision;
    r->waiting--;
    if (r->waiting > 0) {
        return;
    }
    if (q->revision > r->revision) {
        range_refuse(a, r, ERR_FUTURE_REVISION, 0);
    } else {
        read_begin(a, r);
    }
}

/* ---- 3. the rest ------------------------------------------------------------------------------------------ */

/* The client wants the next part: what is left of pieces[at], or the first part of a later piece. */
static void next_part(struct multi_actor *a, struct multi_range *r)
{
    struct piece *p = &r->pieces[r->at];
    while (p->reply == NULL && p->read_id == 0) {
        p++;
        r->at++;
        ASSERT(r->at < r->piece_count); /* has_rest */
    }
    if (p->reply == NULL) {
        p->step = multi_ask_on(a, &r->asker, &p->group, p->read_id, r->request->deadline_us);
        return;
    }
    struct result *result = answer_create(r);
    uint64_t charged = 0;
    add_pairs(result, p, &charged);
    hand_out(a, r, &result, charged);
}

static void take_next_part(struct multi_actor *a, struct multi_range *r, struct client_reply *reply)
{
    struct piece *p = &r->pieces[r->at];
    struct result *result = reply->result;
    if (result->error != OK) {
        p->read_id = 0;
        range_refuse(a, r, result->error, result->compact_revision);
        MSG_FREE(reply);
        return;
    }
    uint64_t charged = reply->charged;
    reply->result = NULL;
    reply->charged = 0;
    MSG_FREE(reply);
    if (!result->partial) {
        p->read_id = 0;
    }
    result->revision = r->revision;
    result->count = r->count;
    result->more = r->more;
    hand_out(a, r, &result, charged);
}

/* ---- messages --------------------------------------------------------------------------------------------- */

static void take_reply(struct multi_actor *a, struct multi_asker *asker, uint64_t step, struct client_reply *reply)
{
    struct multi_range *r = range_of(asker);
    size_t i = 0;
    while (r->pieces[i].step != step) {
        i++;
        ASSERT(i < r->piece_count);
    }
    r->pieces[i].step = 0;
    if (reply->error != OK) {
        enum err error = reply->error;
        MSG_FREE(reply);
        if (r->phase == PHASE_ASKS) {
            take_refusal(a, r, error);
        } else {
            r->pieces[i].read_id = 0; /* the group has freed it */
            range_fail(a, r, error);
        }
        return;
    }
    switch (r->phase) {
    case PHASE_ASKS: {
        int64_t revision = reply->result->revision;
        MSG_FREE(reply);
        take_revision(a, r, revision);
        break;
    }
    case PHASE_READS:
        take_first_part(a, r, reply);
        break;
    case PHASE_RESTS:
        take_next_part(a, r, reply);
        break;
    }
}

static void take_is_long(struct multi_actor *a, struct multi_asker *asker)
{
    struct multi_range *r = range_of(asker);
    if (r->is_long) {
        return;
    }
    r->is_long = true;
    deadlines_clear(&a->deadlines, &r->deadline);
    multi_tell_long(a, r->request->request_id);
}

/* The part of the range that a partition has. */
static void piece_set(struct piece *p, const struct partition *partition, const struct query *q, bool first, bool last)
{
    p->key = bytes_copy(first ? q->key : bytes_view(&partition->from));
    p->range_end = bytes_copy(last ? q->range_end : bytes_view(&partition->to));
}

/* NULL: a group does not run on this node yet. */
static struct multi_range *range_create(struct multi_actor *a, struct read_request *request)
{
    const struct query *q = request->query;
    size_t first = 0;
    size_t last = 0;
    partition_map_span(&a->groups->map, q->key, q->range_end, &first, &last);
    size_t count = last - first + 1;
    struct multi_range *r = mem_zalloc(sizeof(*r) + count * sizeof(r->pieces[0]));
    r->asker = (struct multi_asker){.reply = take_reply, .is_long = take_is_long};
    r->deadline.expired = multi_range_expired;
    r->read_id = request->request_id;
    r->piece_count = count;
    bool backwards = q->sort_target == SORT_KEY && q->sort_order == SORT_DESCEND;
    for (size_t i = first; i <= last; i++) {
        struct piece *p = &r->pieces[backwards ? last - i : i - first];
        const struct partition *partition = &a->groups->map.items[i];
        const struct group_actors *group = multi_group(a, partition->group);
        if (group == NULL) {
            range_release(r);
            return NULL;
        }
        p->group = *group;
        piece_set(p, partition, q, i == first, i == last);
    }
    r->request = request;
    return r;
}

void multi_range_take(struct multi_actor *a, struct read_request *request)
{
    bool is_range = request->query != NULL && request->query->kind == QUERY_RANGE;
    bool has_map = a->groups != NULL && a->groups->map.count > 0;
    struct multi_range *r = is_range && has_map ? range_create(a, request) : NULL;
    if (r == NULL) { /* with ERR_MOVED, the client actor asks again when it has a newer map */
        multi_refuse(a, request->request_id, is_range ? ERR_MOVED : ERR_UNIMPLEMENTED);
        MSG_FREE(request);
        return;
    }
    id_map_add(&a->ranges, r->read_id, r);
    arm(a, r);
    ask_revisions(a, r);
}

void multi_range_on(struct multi_actor *a, struct read_request *request)
{
    struct multi_range *r = id_map_find(&a->ranges, request->read_id);
    if (r == NULL || request->over) {
        if (r != NULL) {
            range_end(a, r);
        }
        MSG_FREE(request);
        return;
    }
    ASSERT(r->answered);
    r->answered = false;
    r->request->request_id = request->request_id;
    r->request->deadline_us = request->deadline_us;
    MSG_FREE(request);
    arm(a, r);
    next_part(a, r);
}

/* The client has had its error. */
void multi_range_expired(void *self, struct deadline *d)
{
    struct multi_actor *a = self;
    range_end(a, CONTAINER_OF(d, struct multi_range, deadline));
}

/* The groups' actors may be gone. */
void multi_ranges_free(struct multi_actor *a)
{
    for (size_t i = 0; i < a->ranges.capacity; i++) {
        if (a->ranges.slots[i].id != 0) {
            struct multi_range *r = a->ranges.slots[i].value;
            deadlines_clear(&a->deadlines, &r->deadline);
            range_release(r);
        }
    }
}
