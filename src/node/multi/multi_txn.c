/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_txn.c: transactions that only read, and whose keys are in several groups. They need no log entry: every group
 * is read as of one revision, so all of them show the same moment.
 *
 *   1. multi_read.h finds the revision.
 *   2. Ask each group which compares hold for its keys, if there are any. Choose the branches.
 *   3. Read each group. It gets the transaction with its own keys only, and with compares that lead to the chosen
 *      branches. So the answers have the same form, and are joined. Each group gets an equal share of the memory for an
 *      answer. If that is too little for one, they are read again one after the other, until the sum is too large.
 */
#include "multi_read.h"

#include "partition/txn_parts.h"

struct multi_txn {
    struct multi_read read;
    struct partition_map map; /* as it was at the beginning */
    struct txn_body *body;
    size_t compare_count, op_count; /* of the whole tree, whose compares and operations each form one array */
    struct buffer path;             /* a byte for each transaction that runs: whether its compares hold */
    bool compares;                  /* the groups are asked for step 2 */
    size_t asked;                   /* groups, in step 3 */
    size_t partitions[];            /* for each part of the gather: its place in the map */
};

static struct multi_txn *txn_of(struct multi_read *read)
{
    return CONTAINER_OF(read, struct multi_txn, read);
}

/* ---- the keys of one group ----------------------------------------------------------------------------------- */

/* Cut a range to the keys of the partition. False: it has none of them. */
static bool cut(const struct multi_txn *t, size_t partition, struct view *key, struct view *range_end)
{
    size_t first = 0;
    size_t last = 0;
    partition_map_span(&t->map, *key, *range_end, &first, &last);
    if (partition > first && partition <= last) {
        *key = bytes_view(&t->map.items[partition].from);
    }
    if (partition >= first && partition < last) {
        *range_end = bytes_view(&t->map.items[partition].to);
    }
    return partition >= first && partition <= last;
}

/* A key of the partition. It need not exist. */
static struct view some_key(const struct partition *p)
{
    static const uint8_t least[2];
    return p->from.size > 0 ? bytes_view(&p->from) : view_of(least, sizeof(least));
}

/* ---- 2. compares --------------------------------------------------------------------------------------------- */

/* Append a transaction that answers each compare by itself, and says how many keys there are. */
static void compares_encode(const struct multi_txn *t, size_t partition, struct buffer *out)
{
    struct txn_compare *compares = mem_alloc(t->compare_count * sizeof(*compares));
    struct txn_op *counts = mem_zalloc(t->compare_count * sizeof(*counts));
    struct txn_body *bodies = mem_zalloc(t->compare_count * sizeof(*bodies));
    struct txn_op *ops = mem_zalloc(t->compare_count * sizeof(*ops));
    struct txn_body all = {.success = ops};
    for (size_t i = 0; i < t->compare_count; i++) {
        size_t at = all.success_count;
        compares[at] = t->body->compares[i];
        if (!cut(t, partition, &compares[at].key, &compares[at].range_end)) {
            continue;
        }
        counts[at] = (struct txn_op){
            .kind = TXN_RANGE,
            .range = {.key = compares[at].key, .range_end = compares[at].range_end, .count_only = true}};
        bodies[at] = (struct txn_body){.compares = &compares[at],
                                       .compare_count = 1,
                                       .success = &counts[at],
                                       .success_count = 1,
                                       .failure = &counts[at],
                                       .failure_count = 1};
        ops[at] = (struct txn_op){.kind = TXN_TXN, .txn = &bodies[at]};
        all.success_count++;
    }
    txn_body_encode(&all, out);
    mem_free(compares);
    mem_free(counts);
    mem_free(bodies);
    mem_free(ops);
}

static void compares_add(const struct multi_txn *t, size_t part, uint8_t *compares)
{
    const struct result *result = t->read.gather.parts[part].reply.result;
    size_t at = 0;
    for (size_t i = 0; i < t->compare_count; i++) {
        struct view key = t->body->compares[i].key;
        struct view range_end = t->body->compares[i].range_end;
        if (!cut(t, t->partitions[part], &key, &range_end)) {
            continue;
        }
        ASSERT(at < result->response_count);
        const struct result *one = result->responses[at++].result;
        bool any = one->responses[0].result->count > 0;
        enum two_phase_compare found = any ? TWO_PHASE_FAILS : TWO_PHASE_ABSENT_FAILS;
        if (one->succeeded) {
            found = any ? TWO_PHASE_HOLDS : TWO_PHASE_ABSENT_HOLDS;
        }
        compares[i] = (uint8_t)MAX((int)found, compares[i]);
    }
}

static enum err choose_branches(struct multi_txn *t)
{
    uint8_t *compares = mem_zalloc(t->compare_count);
    uint8_t *ops = mem_zalloc(t->op_count);
    for (size_t i = 0; t->compare_count > 0 && i < t->read.gather.count; i++) {
        compares_add(t, i, compares);
    }
    const struct two_phase_checks checks = {.compares = view_of(compares, t->compare_count),
                                            .ops = view_of(ops, t->op_count)};
    t->path.size = 0;
    enum err error =
        two_phase_txn_choose(t->body, &checks, t->read.unconfirmed ? INT64_MAX : t->read.revision, &t->path);
    mem_free(compares);
    mem_free(ops);
    return error;
}

/* ---- 3. reading ------------------------------------------------------------------------------------------------ */

struct walk {
    struct {
        const struct txn_op *ops;
        size_t at, count;
    } branches[TXN_DEPTH_MAX];
    size_t depth;
};

static void enter(struct walk *w, struct txn_body *body, bool succeeded, const struct txn_compare *never)
{
    ASSERT(w->depth < TXN_DEPTH_MAX); /* the decoder checks it */
    w->branches[w->depth].ops = succeeded ? body->success : body->failure;
    w->branches[w->depth].count = succeeded ? body->success_count : body->failure_count;
    w->branches[w->depth].at = 0;
    w->depth++;
    if (!succeeded) {
        /* The failure branch needs a compare that does not hold. */
        body->compares[0] = *never;
        body->compare_count = 1;
    }
}

/* Replace the compares of a copy so that it takes the chosen branches. */
static void force_branches(const struct multi_txn *t, struct txn_body *copy, const struct partition *p)
{
    const struct txn_compare never = {.key = some_key(p), .target = TXN_VERSION, .result = TXN_LESS};
    struct walk w = {.depth = 0};
    size_t at = 0;
    copy->compare_count = 0;
    for (size_t i = 0; i < t->op_count; i++) {
        if (copy->success[i].kind == TXN_TXN) {
            copy->success[i].txn->compare_count = 0;
        }
    }
    enter(&w, copy, t->path.data[at++] == 1, &never);
    while (w.depth > 0) {
        if (w.branches[w.depth - 1].at == w.branches[w.depth - 1].count) {
            w.depth--;
            continue;
        }
        const struct txn_op *op = &w.branches[w.depth - 1].ops[w.branches[w.depth - 1].at++];
        if (op->kind == TXN_TXN) {
            enter(&w, op->txn, t->path.data[at++] == 1, &never);
        }
    }
}

static void part_encode(const struct multi_txn *t, size_t partition, struct buffer *out)
{
    const struct partition *p = &t->map.items[partition];
    struct buffer part = {0};
    struct txn_body *copy = NULL;
    txn_parts_encode(t->body, &t->map, partition, &part);
    enum err error = txn_body_decode(view_of(part.data, part.size), &copy);
    ASSERT(error == OK); /* it was just encoded */
    for (size_t i = 0; i < t->op_count; i++) {
        struct query *range = &copy->success[i].range;
        if (copy->success[i].kind == TXN_RANGE && !cut(t, partition, &range->key, &range->range_end)) {
            range->key = range->range_end = some_key(p); /* an empty range */
        }
    }
    force_branches(t, copy, p);
    txn_body_encode(copy, out);
    mem_free(copy);
    buffer_free(&part);
}

/* ---- steps ------------------------------------------------------------------------------------------------------- */

/* Sends one group its read. `encode` appends the transaction for one partition. */
static void read_one(const struct multi_actor *a, struct multi_txn *t, size_t part,
                     void (*encode)(const struct multi_txn *t, size_t partition, struct buffer *out))
{
    struct buffer body = {0};
    encode(t, t->partitions[part], &body);
    const struct query q = {.kind = QUERY_TXN,
                            .serializable = true,
                            .keys_max = t->read.request->query->keys_max,
                            .answer_bytes_max =
                                t->read.one_by_one ? 0 : answer_bytes_max(&a->config) / t->read.gather.count,
                            .body = view_of(body.data, body.size),
                            .at_revision = t->read.unconfirmed ? 0 : t->read.revision};
    gather_read(&t->read.gather, part, &(struct read_order){.query = &q, .deadline_us = t->read.request->deadline_us});
    buffer_free(&body);
}

static void read_branches(struct multi_actor *a, struct multi_txn *t)
{
    enum err error = choose_branches(t);
    t->compares = false;
    if (error != OK) {
        multi_read_refuse(a, &t->read, error, 0);
        return;
    }
    size_t together = t->read.one_by_one ? 1 : t->read.gather.count;
    for (t->asked = 0; t->asked < together; t->asked++) {
        read_one(a, t, t->asked, part_encode);
    }
}

static void begin(struct multi_actor *a, struct multi_read *read)
{
    struct multi_txn *t = txn_of(read);
    t->compares = t->compare_count > 0;
    if (!t->compares) {
        read_branches(a, t);
        return;
    }
    for (size_t i = 0; i < t->read.gather.count; i++) {
        read_one(a, t, i, compares_encode);
    }
}

static void answer(struct multi_actor *a, struct multi_txn *t)
{
    struct gather *gather = &t->read.gather;
    struct result *parts[PARTITIONS_MAX];
    uint64_t charged = 0;
    uint64_t map_version = gather_map_version(gather);
    int64_t revision = gather_least_revision(gather);
    revision = MIN(revision, t->read.revision);
    for (size_t i = 0; i < gather->count; i++) {
        parts[i] = gather_take(gather, i, &charged);
    }
    /* txn_parts_join takes the revision of a write, and gives the revision before it to operations that have changed
     * nothing. Hence the + 1. */
    struct result *joined = txn_parts_join(t->body, revision + 1, parts, gather->count);
    ASSERT(joined != NULL); /* all parts took the same branches */
    for (size_t i = 0; i < gather->count; i++) {
        result_free(&parts[i]);
    }
    joined->revision = revision;
    joined->map_version = map_version;
    answer_result(a->links, t->read.request->request_id, &joined, charged);
    multi_read_end(a, &t->read);
}

static void replied(struct multi_actor *a, struct multi_read *read)
{
    struct multi_txn *t = txn_of(read);
    if (t->compares) {
        read_branches(a, t);
    } else if (multi_read_is_too_large(a, read, t->asked)) {
        multi_read_refuse(a, read, ERR_ANSWER_TOO_LARGE, 0);
    } else if (t->asked < read->gather.count) {
        read_one(a, t, t->asked++, part_encode);
    } else {
        answer(a, t);
    }
}

/* Another attempt cannot help if a range of the transaction itself names a compacted revision. */
static bool may_repeat(const struct multi_read *read, const struct result *refusal)
{
    return refusal->compact_revision > read->revision;
}

static void release(struct multi_read *read)
{
    struct multi_txn *t = txn_of(read);
    partition_map_free(&t->map);
    buffer_free(&t->path);
    mem_free(t->body);
}

void multi_txn_take(struct multi_actor *a, struct read_request *request)
{
    static const struct multi_read_ops ops = {
        .begin = begin, .replied = replied, .may_repeat = may_repeat, .release = release};
    const struct partition_map *map = a->routes.map;
    bool touched[PARTITIONS_MAX];
    struct txn_body *body = NULL;
    if (txn_body_decode(request->query->body, &body) != OK) {
        answer_error(a->links, request->request_id, ERR_MOVED); /* the client actor sends such a body to group 0 */
        MSG_FREE(request);
        return;
    }
    size_t count = txn_parts_touched(body, map, touched);
    if (count == 0) { /* it has no key, so any group can answer */
        touched[0] = true;
        count = 1;
    }
    struct multi_txn *t = multi_read_create(a, sizeof(*t) + count * sizeof(t->partitions[0]), &ops, request, count);
    t->body = body;
    txn_body_totals(body, &t->compare_count, &t->op_count);
    partition_map_copy(map, &t->map);
    for (size_t i = 0; i < map->count; i++) {
        if (touched[i] && gather_add(&t->read.gather, routes_find(&a->routes, map->items[i].group))) {
            t->partitions[t->read.gather.count - 1] = i;
        }
    }
    multi_read_start(a, &t->read);
}
