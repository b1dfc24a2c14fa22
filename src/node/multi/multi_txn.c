/* SPDX-License-Identifier: Apache-2.0 */
/*
 * multi_txn.c: transactions that only read, and whose keys are in several groups. They need no log entry: every group is
 * read as of one revision, so all of them show the same moment.
 *
 *   1. Ask each group for a revision, and take the least, as for a range (multi_range.c).
 *   2. Ask each group which compares hold for its keys, if there are any. Choose the branches.
 *   3. Read each group. It gets the transaction with its own keys only, and with compares that lead to the chosen
 *      branches. So the answers have the same form, and are joined.
 */
#include "multi_state.h"

#include "partition/txn_parts.h"

#define TXN_TRIES_MAX 20 /* compactions that a transaction may meet */

enum phase { PHASE_ASKS, PHASE_COMPARES, PHASE_READS };

struct txn_part {
    struct group_actors group;
    size_t partition; /* in the map */
    uint64_t step;    /* under way; 0: none */
    struct client_reply *reply;
};

struct multi_txn {
    struct multi_asker asker; /* first, see txn_of */
    struct deadline deadline;
    struct read_request *request;
    struct partition_map map; /* as it was at the beginning */
    struct txn_body *body;
    size_t compare_count, op_count; /* of the whole tree; they lie behind each other */
    struct buffer path;             /* a byte for each transaction that runs: whether its compares hold */
    enum phase phase;
    unsigned tries;
    bool unconfirmed; /* serializable, and there is no leader: each group's own state */
    size_t waiting;
    int64_t revision;
    size_t part_count;
    struct txn_part parts[];
};

static struct multi_txn *txn_of(struct multi_asker *asker)
{
    _Static_assert(offsetof(struct multi_txn, asker) == 0, "an asker begins where its transaction does");
    return (struct multi_txn *)(void *)asker;
}

/* ---- life ------------------------------------------------------------------------------------------------ */

static void parts_reset(struct multi_actor *a, struct multi_txn *t)
{
    for (size_t i = 0; i < t->part_count; i++) {
        if (t->parts[i].step != 0) {
            multi_forget(a, t->parts[i].step);
            t->parts[i].step = 0;
        }
        MSG_FREE(t->parts[i].reply);
    }
}

static void txn_release(struct multi_txn *t)
{
    for (size_t i = 0; i < t->part_count; i++) {
        MSG_FREE(t->parts[i].reply);
    }
    partition_map_free(&t->map);
    buffer_free(&t->path);
    mem_free(t->body);
    MSG_FREE(t->request);
    mem_free(t);
}

static void txn_end(struct multi_actor *a, struct multi_txn *t)
{
    parts_reset(a, t);
    deadlines_clear(&a->deadlines, &t->deadline);
    (void)id_map_take(&a->txns, t->request->request_id);
    txn_release(t);
}

static void txn_fail(struct multi_actor *a, struct multi_txn *t, enum err error)
{
    multi_refuse(a, t->request->request_id, error);
    txn_end(a, t);
}

static void txn_refuse(struct multi_actor *a, struct multi_txn *t, enum err error, int64_t compact_revision)
{
    struct result *result = result_create();
    result->error = error;
    result->revision = t->revision;
    result->compact_revision = compact_revision;
    multi_answer(a, t->request->request_id, &result, 0);
    txn_end(a, t);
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

/* Add what one group has found. */
static void facts_add(const struct multi_txn *t, const struct txn_part *p, uint8_t *facts)
{
    const struct result *result = p->reply->result;
    size_t at = 0;
    for (size_t i = 0; i < t->compare_count; i++) {
        struct view key = t->body->compares[i].key;
        struct view range_end = t->body->compares[i].range_end;
        if (!cut(t, p->partition, &key, &range_end)) {
            continue;
        }
        ASSERT(at < result->response_count);
        const struct result *one = result->responses[at++].result;
        bool any = one->responses[0].result->count > 0;
        enum two_phase_compare fact = any ? TWO_PHASE_FAILS : TWO_PHASE_ABSENT_FAILS;
        if (one->succeeded) {
            fact = any ? TWO_PHASE_HOLDS : TWO_PHASE_ABSENT_HOLDS;
        }
        facts[i] = (uint8_t)fact > facts[i] ? (uint8_t)fact : facts[i];
    }
}

static enum err choose_branches(struct multi_txn *t)
{
    uint8_t *compares = mem_zalloc(t->compare_count);
    uint8_t *ops = mem_zalloc(t->op_count);
    for (size_t i = 0; t->compare_count > 0 && i < t->part_count; i++) {
        facts_add(t, &t->parts[i], compares);
    }
    const struct two_phase_checks facts = {.compares = view_of(compares, t->compare_count),
                                           .ops = view_of(ops, t->op_count)};
    t->path.size = 0;
    enum err error = two_phase_txn_choose(t->body, &facts, t->unconfirmed ? INT64_MAX : t->revision, &t->path);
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
    if (!succeeded) { /* it has a compare that does not hold */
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
            range->key = range->range_end = some_key(p); /* no key */
        }
    }
    force_branches(t, copy, p);
    txn_body_encode(copy, out);
    mem_free(copy);
    buffer_free(&part);
}

/* ---- steps -------------------------------------------------------------------------------------------------------- */

static void ask_all(struct multi_actor *a, struct multi_txn *t, enum phase phase)
{
    t->phase = phase;
    t->waiting = t->part_count;
    for (size_t i = 0; i < t->part_count; i++) {
        struct txn_part *p = &t->parts[i];
        struct buffer body = {0};
        struct query q = {.kind = phase == PHASE_ASKS ? QUERY_REVISION : QUERY_TXN, .serializable = true};
        q.checked_index = t->request->query->checked_index;
        MSG_FREE(p->reply);
        if (phase == PHASE_COMPARES) {
            compares_encode(t, p->partition, &body);
        } else if (phase == PHASE_READS) {
            part_encode(t, p->partition, &body);
        }
        if (phase != PHASE_ASKS) {
            q.body = view_of(body.data, body.size);
            q.at_revision = t->unconfirmed ? 0 : t->revision;
        }
        p->step = multi_ask(a, &t->asker, &p->group, phase == PHASE_ASKS, &q, NULL, t->request->deadline_us);
        buffer_free(&body);
    }
}

static void begin(struct multi_actor *a, struct multi_txn *t)
{
    t->revision = INT64_MAX;
    ask_all(a, t, PHASE_ASKS);
}

static void answer(struct multi_actor *a, struct multi_txn *t)
{
    struct result *parts[PARTITIONS_MAX];
    uint64_t charged = 0;
    uint64_t map_version = 0;
    for (size_t i = 0; i < t->part_count; i++) {
        struct client_reply *reply = t->parts[i].reply;
        map_version = reply->result->map_version > map_version ? reply->result->map_version : map_version;
        parts[i] = reply->result;
        charged += reply->charged;
        reply->charged = 0;
        t->revision = reply->result->revision < t->revision ? reply->result->revision : t->revision;
    }
    /* An operation that has changed nothing shows the revision before that of the change. */
    struct result *joined = txn_parts_join(t->body, t->revision + 1, parts, t->part_count);
    ASSERT(joined != NULL); /* all parts took the same branches */
    joined->revision = t->revision;
    joined->map_version = map_version;
    multi_answer(a, t->request->request_id, &joined, charged);
    txn_end(a, t);
}

/* All groups have replied. */
static void next_phase(struct multi_actor *a, struct multi_txn *t)
{
    enum err error = OK;
    switch (t->phase) {
    case PHASE_ASKS:
        for (size_t i = 0; i < t->part_count; i++) {
            int64_t revision = t->parts[i].reply->result->revision;
            t->revision = revision < t->revision ? revision : t->revision;
        }
        if (t->compare_count > 0) {
            ask_all(a, t, PHASE_COMPARES);
            return;
        }
        break;
    case PHASE_COMPARES:
        break;
    case PHASE_READS:
        answer(a, t);
        return;
    }
    error = choose_branches(t);
    if (error != OK) {
        txn_refuse(a, t, error, 0);
    } else {
        ask_all(a, t, PHASE_READS);
    }
}

/* True: the reply was a refusal, and was dealt with. */
static bool take_refusal(struct multi_actor *a, struct multi_txn *t, const struct client_reply *reply)
{
    if (reply->error != OK) {
        if (t->phase != PHASE_ASKS || !t->request->query->serializable) {
            txn_fail(a, t, reply->error);
            return true;
        }
        parts_reset(a, t);
        t->unconfirmed = true;
        t->revision = INT64_MAX;
        ask_all(a, t, PHASE_COMPARES);
        return true;
    }
    const struct result *result = reply->result;
    if (result->error == OK) {
        return false;
    }
    if (result->error == ERR_COMPACTED && result->compact_revision > t->revision && t->tries++ < TXN_TRIES_MAX) {
        parts_reset(a, t); /* a compaction has passed the revision: draw a new one */
        begin(a, t);
    } else {
        txn_refuse(a, t, result->error, result->compact_revision);
    }
    return true;
}

static void take_reply(struct multi_actor *a, struct multi_asker *asker, uint64_t step, struct client_reply *reply)
{
    struct multi_txn *t = txn_of(asker);
    size_t i = 0;
    while (t->parts[i].step != step) {
        i++;
        ASSERT(i < t->part_count);
    }
    t->parts[i].step = 0;
    if (take_refusal(a, t, reply)) {
        MSG_FREE(reply);
        return;
    }
    t->parts[i].reply = reply;
    t->waiting--;
    if (t->waiting == 0) {
        next_phase(a, t);
    }
}

/* ---- messages --------------------------------------------------------------------------------------------------- */

/* NULL: the body cannot be read, or a group does not run on this node yet. */
static struct multi_txn *txn_create(struct multi_actor *a, struct read_request *request)
{
    bool touched[PARTITIONS_MAX];
    struct txn_body *body = NULL;
    if (txn_body_decode(request->query->body, &body) != OK) {
        return NULL;
    }
    const struct partition_map *map = &a->groups->map;
    size_t count = txn_parts_touched(body, map, touched);
    if (count == 0) { /* it has no key, so any group can answer */
        touched[0] = true;
        count = 1;
    }
    struct multi_txn *t = mem_zalloc(sizeof(*t) + count * sizeof(t->parts[0]));
    t->asker = (struct multi_asker){.reply = take_reply};
    t->deadline.expired = multi_txn_expired;
    t->body = body;
    txn_body_totals(body, &t->compare_count, &t->op_count);
    partition_map_copy(map, &t->map);
    for (size_t i = 0; i < map->count; i++) {
        const struct group_actors *group = touched[i] ? multi_group(a, map->items[i].group) : NULL;
        if (touched[i] && group == NULL) {
            txn_release(t);
            return NULL;
        }
        if (touched[i]) {
            t->parts[t->part_count++] = (struct txn_part){.group = *group, .partition = i};
        }
    }
    t->request = request;
    return t;
}

void multi_txn_take(struct multi_actor *a, struct read_request *request)
{
    struct multi_txn *t = a->groups != NULL && a->groups->map.count > 0 ? txn_create(a, request) : NULL;
    if (t == NULL) {
        multi_refuse(a, request->request_id, ERR_MOVED); /* the client actor asks again when it has a newer map */
        MSG_FREE(request);
        return;
    }
    id_map_add(&a->txns, request->request_id, t);
    if (request->deadline_us != UINT64_MAX) {
        deadlines_set(&a->deadlines, &t->deadline, request->deadline_us);
    }
    begin(a, t);
}

/* The client has had its error. */
void multi_txn_expired(void *self, struct deadline *d)
{
    struct multi_actor *a = self;
    txn_end(a, CONTAINER_OF(d, struct multi_txn, deadline));
}

void multi_txns_free(struct multi_actor *a)
{
    for (size_t i = 0; i < a->txns.capacity; i++) {
        if (a->txns.slots[i].id != 0) {
            struct multi_txn *t = a->txns.slots[i].value;
            deadlines_clear(&a->deadlines, &t->deadline);
            txn_release(t);
        }
    }
    id_map_free(&a->txns);
}
