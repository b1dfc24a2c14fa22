/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Transactions: etcd's rules one by one, then random trees compared with a simple model, arrays with every key's value
 * at every revision. Traps: nested compares see the store before the transaction; a compare of a missing value; one
 * refused operation refuses all; reads inside see earlier writes; one revision.
 */
#include "fixture.h"

#include "kv/lease/lease.h"
#include "long_run.h"
#include "txn_cost.h"

static struct view v(const char *text)
{
    return view_of_text(text);
}

static struct txn_op put(const char *key, const char *value)
{
    return (struct txn_op){.kind = TXN_PUT, .key = v(key), .value = v(value)};
}

static struct txn_op erase(const char *key, const char *end)
{
    return (struct txn_op){.kind = TXN_DELETE_RANGE, .key = v(key), .range_end = v(end)};
}

static struct txn_op get(const char *key, const char *end)
{
    return (struct txn_op){.kind = TXN_RANGE, .range = {.key = v(key), .range_end = v(end)}};
}

static struct txn_op nest(struct txn_body *body)
{
    return (struct txn_op){.kind = TXN_TXN, .txn = body};
}

/* Encodes the command and applies it from an entry. */
static struct result *apply(struct fixture *f, const struct txn_body *body)
{
    struct buffer bytes = {0};
    txn_body_encode(body, &bytes);
    const struct command c = {
        .op = COMMAND_TXN, .key = txn_body_first_key(body), .body = view_of(bytes.data, bytes.size)};
    struct result *result = fixture_apply(f, &c);
    buffer_free(&bytes);
    return result;
}

static struct result *query(struct fixture *f, const struct txn_body *body, uint64_t rows_max)
{
    struct buffer bytes = {0};
    txn_body_encode(body, &bytes);
    const struct query q = {.kind = QUERY_TXN, .body = view_of(bytes.data, bytes.size)};
    struct result *result = fixture_query_sliced(f, &q, rows_max);
    buffer_free(&bytes);
    return result;
}

static struct result *then(struct fixture *f, struct txn_op *ops, size_t count)
{
    const struct txn_body body = {.success = ops, .success_count = count};
    return apply(f, &body);
}

#define THEN(f, ...) \
    then(f, (struct txn_op[]){__VA_ARGS__}, sizeof((struct txn_op[]){__VA_ARGS__}) / sizeof(struct txn_op))

static enum err error_of(struct result *result)
{
    enum err error = result->error;
    result_free(&result);
    return error;
}

/* ---- one revision ------------------------------------------------------------------------------------ */

static void one_revision_and_what_each_operation_sees(void)
{
    struct fixture f;
    char text[64];
    fixture_start(&f);
    fixture_put(&f, "a", "1");
    fixture_put(&f, "b", "2"); /* revision 3 */
    struct txn_op with_previous = erase("a", "");
    with_previous.flags = COMMAND_PREV_KV;
    struct result *r =
        THEN(&f, get("a", "z"), put("c", "3"), get("a", "z"), with_previous, erase("x", ""), get("a", "z"));
    CU_ASSERT_EQUAL_FATAL(r->error, OK);
    CU_ASSERT_TRUE(r->succeeded);
    CU_ASSERT_EQUAL(r->revision, 4);
    CU_ASSERT_EQUAL_FATAL(r->response_count, 6);
    static const struct {
        enum txn_op_kind kind;
        int64_t revision, count;
        const char *keys;
    } expected[] = {
        {TXN_RANGE, 3, 2, "a b"},      {TXN_PUT, 4, 0, ""},          {TXN_RANGE, 4, 3, "a b c"},
        {TXN_DELETE_RANGE, 4, 1, "a"}, {TXN_DELETE_RANGE, 4, 0, ""}, {TXN_RANGE, 4, 2, "b c"},
    };
    for (size_t i = 0; i < 6; i++) {
        char keys[256];
        const struct result_response *response = &r->responses[i];
        CU_ASSERT_EQUAL(response->kind, expected[i].kind);
        CU_ASSERT_EQUAL(response->result->revision, expected[i].revision);
        CU_ASSERT_EQUAL(response->result->count, expected[i].count);
        CU_ASSERT_STRING_EQUAL(fixture_keys(response->result, keys), expected[i].keys);
    }
    CU_ASSERT_EQUAL(r->responses[2].result->kvs[2].mod_revision, 4);
    CU_ASSERT_EQUAL(r->responses[2].result->kvs[2].version, 1);
    CU_ASSERT_TRUE(fixture_view_is(r->responses[3].result->kvs[0].value, "1"));
    result_free(&r);
    for (int flushed = 0; flushed < 2; flushed++) {
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "a", 3, text), "1");
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "a", 4, text), "(none)");
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "c", 4, text), "3");
        fixture_flush(&f);
    }
    /* a transaction without changes adds no revision */
    r = THEN(&f, get("a", "z"), erase("x", "y"));
    CU_ASSERT_EQUAL(r->revision, 4);
    CU_ASSERT_EQUAL(r->responses[1].result->revision, 4);
    result_free(&r);
    r = THEN(&f, put("b", "2"));
    CU_ASSERT_EQUAL(r->revision, 5);
    result_free(&r);
    fixture_end(&f);
}

/* A key changes twice in one revision, which one of etcd's rules allows. The key is deleted afterwards, and its history
 * has both changes. */
static void put_and_deleted_in_one_revision(void)
{
    struct fixture f;
    char text[64];
    fixture_start(&f);
    fixture_put(&f, "x", "old");
    struct txn_op all = erase("a", "");
    all.range_end = view_of("\0", 1);
    struct result *r = THEN(&f, put("x", "new"), put("y", "new"), all, get("x", ""));
    CU_ASSERT_EQUAL_FATAL(r->error, OK);
    CU_ASSERT_EQUAL(r->responses[2].result->count, 2);
    CU_ASSERT_EQUAL(r->responses[3].result->count, 0);
    CU_ASSERT_EQUAL(r->revision, 3);
    result_free(&r);
    for (int flushed = 0; flushed < 2; flushed++) {
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "x", 2, text), "old");
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "x", 3, text), "(none)");
        CU_ASSERT_STRING_EQUAL(fixture_get(&f, "x", 0, text), "(none)");
        fixture_flush(&f);
    }
    r = THEN(&f, all, put("x", "again"), get("x", ""));
    CU_ASSERT_EQUAL(r->responses[2].result->kvs[0].version, 1);
    CU_ASSERT_EQUAL(r->responses[2].result->kvs[0].create_revision, 4);
    result_free(&r);
    /* there is no value to keep: the whole transaction is refused */
    struct txn_op keep = put("x", "");
    keep.flags = COMMAND_IGNORE_VALUE;
    CU_ASSERT_EQUAL(error_of(THEN(&f, all, keep)), ERR_KEY_NOT_FOUND);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "x", 0, text), "again");
    fixture_end(&f);
}

/* ---- compares ------------------------------------------------------------------------------------------ */

static bool holds(struct fixture *f, struct txn_compare c)
{
    const struct txn_body body = {.compares = &c, .compare_count = 1};
    struct result *applied = apply(f, &body);
    struct result *read = query(f, &body, 1);
    bool held = applied->succeeded;
    CU_ASSERT_EQUAL(applied->error, OK);
    CU_ASSERT_EQUAL(read->error, OK);
    CU_ASSERT_EQUAL(read->succeeded, held);
    result_free(&applied);
    result_free(&read);
    return held;
}

/* As bits: equal, greater, less, not equal. */
static unsigned all_results(struct fixture *f, struct txn_compare c)
{
    unsigned bits = 0;
    for (unsigned result = TXN_EQUAL; result <= TXN_NOT_EQUAL; result++) {
        c.result = (enum txn_compare_result)result;
        bits |= holds(f, c) ? 1U << result : 0;
    }
    return bits;
}

#define EQUAL   (1U << TXN_EQUAL)
#define GREATER ((1U << TXN_GREATER) | (1U << TXN_NOT_EQUAL))
#define LESS    ((1U << TXN_LESS) | (1U << TXN_NOT_EQUAL))

static void every_target_and_result(void)
{
    struct fixture f;
    fixture_start(&f);
    fixture_put(&f, "k", "a");
    fixture_put(&f, "k", "b");
    fixture_put(&f, "l", "c");
    for (int flushed = 0; flushed < 2; flushed++) {
        static const struct {
            enum txn_compare_target target;
            int64_t stored;
        } numbers[] = {{TXN_VERSION, 2}, {TXN_CREATE, 2}, {TXN_MOD, 3}, {TXN_LEASE, 0}};
        for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
            struct txn_compare c = {.target = numbers[i].target, .key = v("k")};
            c.number = numbers[i].stored;
            CU_ASSERT_EQUAL(all_results(&f, c), EQUAL);
            c.number = numbers[i].stored - 1;
            CU_ASSERT_EQUAL(all_results(&f, c), GREATER);
            c.number = numbers[i].stored + 1;
            CU_ASSERT_EQUAL(all_results(&f, c), LESS);
            c.key = v("absent"); /* counts as 0 */
            CU_ASSERT_EQUAL(all_results(&f, c), LESS);
            c.number = 0;
            CU_ASSERT_EQUAL(all_results(&f, c), EQUAL);
            c.key = v("m");
            c.range_end = v("z"); /* a range without any key counts as 0 too */
            CU_ASSERT_EQUAL(all_results(&f, c), EQUAL);
            c.range_end = v("c");
            CU_ASSERT_EQUAL(all_results(&f, c), EQUAL);
        }
        struct txn_compare c = {.target = TXN_VALUE, .key = v("k"), .value = v("b")};
        CU_ASSERT_EQUAL(all_results(&f, c), EQUAL);
        c.value = v("a\xff");
        CU_ASSERT_EQUAL(all_results(&f, c), GREATER);
        c.value = v("b ");
        CU_ASSERT_EQUAL(all_results(&f, c), LESS);
        c.key = v("absent");
        CU_ASSERT_EQUAL(all_results(&f, c), 0); /* not even "not equal" */
        c.value = v("");
        CU_ASSERT_EQUAL(all_results(&f, c), 0);
        /* every key of the range */
        c = (struct txn_compare){.target = TXN_VALUE, .key = v("k"), .range_end = v("m"), .value = v("b")};
        CU_ASSERT_EQUAL(all_results(&f, c), 0);
        c.value = v("a");
        CU_ASSERT_EQUAL(all_results(&f, c), GREATER);
        c = (struct txn_compare){.target = TXN_MOD, .key = v("k"), .range_end = v("m"), .number = 3};
        CU_ASSERT_EQUAL(all_results(&f, c), 0);
        c.number = 4;
        c.result = TXN_NOT_EQUAL; /* false for l */
        CU_ASSERT_FALSE(holds(&f, c));
        fixture_flush(&f);
    }
    fixture_end(&f);
}

static void which_branch_is_settled_before_anything_runs(void)
{
    struct fixture f;
    char text[64];
    fixture_start(&f);
    struct txn_op yes = put("yes", "1"), no = put("no", "1");
    struct txn_compare is_new = {.target = TXN_VERSION, .key = v("k"), .number = 0};
    struct txn_body inner = {&is_new, 1, &yes, 1, &no, 1};
    struct result *r = THEN(&f, put("k", "written"), nest(&inner));
    CU_ASSERT_EQUAL_FATAL(r->response_count, 2);
    const struct result *nested = r->responses[1].result;
    CU_ASSERT_EQUAL(r->responses[1].kind, TXN_TXN);
    CU_ASSERT_TRUE(nested->succeeded);
    CU_ASSERT_EQUAL(nested->revision, 0); /* the header of a nested transaction is empty */
    CU_ASSERT_EQUAL_FATAL(nested->response_count, 1);
    CU_ASSERT_EQUAL(nested->responses[0].result->revision, 2);
    result_free(&r);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "yes", 0, text), "1");
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "no", 0, text), "(none)");
    /* now the key exists */
    struct txn_op only_nested = nest(&inner);
    r = then(&f, &only_nested, 1);
    CU_ASSERT_FALSE(r->responses[0].result->succeeded);
    CU_ASSERT_EQUAL(r->error, OK);
    result_free(&r);
    CU_ASSERT_STRING_EQUAL(fixture_get(&f, "no", 0, text), "1");
    fixture_end(&f);
}

/* ---- refusals ------------------------------------------------------------------------------------------ */

static void one_refused_operation_refuses_all(void)
{
    struct fixture f;
    fixture_start(&f);
    fixture_put(&f, "a", "1");
    fixture_put(&f, "a", "2"); /* revision 3 */
    struct txn_op no_lease = put("b", "x");
    no_lease.lease = 5;
    struct txn_op no_key = put("b", "");
    no_key.flags = COMMAND_IGNORE_VALUE;
    struct txn_op neither = no_key;
    neither.lease = 5;
    struct txn_op future = get("a", "");
    future.range.revision = 4; /* the revision that this transaction itself creates */
    struct txn_op past = get("a", "");
    past.range.revision = 2;
    struct txn_op negative = get("a", "");
    negative.range.revision = -1;
    CU_ASSERT_EQUAL(error_of(THEN(&f, put("c", "1"), no_lease)), ERR_LEASE_NOT_FOUND);
    CU_ASSERT_EQUAL(error_of(THEN(&f, put("c", "1"), no_key)), ERR_KEY_NOT_FOUND);
    CU_ASSERT_EQUAL(error_of(THEN(&f, put("c", "1"), neither)), ERR_KEY_NOT_FOUND);
    CU_ASSERT_EQUAL(error_of(THEN(&f, put("c", "1"), future)), ERR_FUTURE_REVISION);
    CU_ASSERT_EQUAL(error_of(THEN(&f, put("c", "1"), negative)), ERR_COMPACTED);
    CU_ASSERT_EQUAL(error_of(THEN(&f, put("c", "1"), past)), OK); /* revision 4 */
    CU_ASSERT_EQUAL(error_of(THEN(&f, future, put("d", "1"))), OK);
    /* puts are checked before ranges, in any position */
    future.range.revision = 99;
    CU_ASSERT_EQUAL(error_of(THEN(&f, future, no_lease)), ERR_LEASE_NOT_FOUND);
    /* only operations of the branches that run are checked */
    struct txn_compare never = {.target = TXN_VALUE, .key = v("none")};
    struct txn_body body = {&never, 1, &no_lease, 1, NULL, 0};
    CU_ASSERT_EQUAL(error_of(apply(&f, &body)), OK);
    CU_ASSERT_EQUAL(kv_revision(f.kv), 5);
    struct query everything = fixture_everything();
    struct result *r = fixture_query(&f, &everything);
    char keys[256];
    CU_ASSERT_STRING_EQUAL(fixture_keys(r, keys), "a c d");
    result_free(&r);
    /* a body that cannot be decoded is refused everywhere */
    const struct command broken = {.op = COMMAND_TXN, .body = v("no body")};
    CU_ASSERT_EQUAL(fixture_error(&f, &broken), ERR_TRUNCATED);
    struct txn_op writes = put("a", "1");
    body = (struct txn_body){.success = &writes, .success_count = 1};
    CU_ASSERT_EQUAL(error_of(query(&f, &body, 10)), ERR_MALFORMED); /* a query cannot write */
    fixture_end(&f);
}

/* A key is attached to the lease of its last put, and to none once it is deleted. */
static void leases_follow_their_keys(void)
{
    struct fixture f;
    fixture_start(&f);
    struct lease *one = lease_table_add(&f.kv->leases, 1, 60, 0, 0);
    struct lease *two = lease_table_add(&f.kv->leases, 2, 60, 0, 0);
    struct txn_op a = put("a", "1"), b = put("b", "1");
    a.lease = 1;
    b.lease = 1;
    CU_ASSERT_EQUAL(error_of(THEN(&f, a, b)), OK);
    CU_ASSERT_EQUAL(one->key_count, 2);
    a.lease = 2;
    struct txn_op keep = put("b", "2");
    keep.flags = COMMAND_IGNORE_LEASE;
    CU_ASSERT_EQUAL(error_of(THEN(&f, a, keep)), OK);
    CU_ASSERT_EQUAL(one->key_count, 1);
    CU_ASSERT_EQUAL(two->key_count, 1);
    CU_ASSERT_EQUAL(error_of(THEN(&f, put("a", "3"), erase("b", ""))), OK);
    CU_ASSERT_EQUAL(one->key_count, 0);
    CU_ASSERT_EQUAL(two->key_count, 0);
    fixture_end(&f);
}

/* The transaction is refused before the first change if one revision has too few sub numbers. */
static void more_changes_than_a_revision_has_room_for(void)
{
    if (!is_long_run()) {
        return; /* it needs a million keys */
    }
    struct fixture f;
    fixture_start(&f);
    uint64_t half = CHANGE_SUB_MAX / 2 + 1;
    for (uint64_t i = 0; i < half; i++) {
        char key[32];
        (void)snprintf(key, sizeof(key), "%08" PRIu64, i);
        fixture_put(&f, key, "");
        if (i % 100000 == 0) {
            fixture_flush(&f);
        }
    }
    int64_t revision = kv_revision(f.kv);
    CU_ASSERT_EQUAL(error_of(THEN(&f, put("x", "1"), erase("0", "1"), erase("0", "2"))), ERR_TOO_MANY_OPS);
    CU_ASSERT_EQUAL(kv_revision(f.kv), revision);
    struct result *r = THEN(&f, put("x", "1"), erase("0", "1"));
    CU_ASSERT_EQUAL(r->error, OK);
    CU_ASSERT_EQUAL(r->responses[1].result->count, (int64_t)half);
    result_free(&r);
    fixture_end(&f);
}

/* ---- against a model -------------------------------------------------------------------------------------- */

#define KEYS          6
#define REVISIONS_MAX 4000

struct cell {
    bool alive;
    char value;
    int64_t create, mod, version;
};

struct model {
    struct cell keys[KEYS];
    struct cell past[REVISIONS_MAX][KEYS];
    int64_t revision;
};

static const char *const names[KEYS] = {"a", "b", "c", "d", "e", "f"};

static bool in_range(unsigned k, struct view key, struct view end)
{
    struct view name = v(names[k]);
    if (end.size == 0) {
        return view_equal(name, key);
    }
    bool unbounded = end.size == 1 && end.data[0] == 0;
    return view_compare(name, key) >= 0 && (unbounded || view_compare(name, end) < 0);
}

static bool model_compare_one(const struct txn_compare *c, const struct cell *cell)
{
    int64_t stored = c->target == TXN_VERSION  ? cell->version
                     : c->target == TXN_CREATE ? cell->create
                     : c->target == TXN_MOD    ? cell->mod
                                               : 0;
    int64_t given = c->number;
    if (c->target == TXN_VALUE) {
        stored = cell->value;
        given = c->value.data[0];
    }
    switch (c->result) {
    case TXN_EQUAL:
        return stored == given;
    case TXN_GREATER:
        return stored > given;
    case TXN_LESS:
        return stored < given;
    case TXN_NOT_EQUAL:
        return stored != given;
    }
    return false;
}

static bool model_compare(const struct cell before[KEYS], const struct txn_body *body)
{
    for (size_t i = 0; i < body->compare_count; i++) {
        const struct txn_compare *c = &body->compares[i];
        static const struct cell nothing;
        bool any = false;
        for (unsigned k = 0; k < KEYS; k++) {
            if (before[k].alive && in_range(k, c->key, c->range_end)) {
                any = true;
                if (!model_compare_one(c, &before[k])) {
                    return false;
                }
            }
        }
        if (!any && (c->target == TXN_VALUE || !model_compare_one(c, &nothing))) {
            return false;
        }
    }
    return true;
}

/* The refusals of etcd, in its order: puts first. */
static enum err model_refusal(const struct model *m, const struct txn_body *body, bool puts)
{
    bool held = model_compare(m->keys, body);
    const struct txn_op *ops = held ? body->success : body->failure;
    size_t count = held ? body->success_count : body->failure_count;
    for (size_t i = 0; i < count; i++) {
        enum err error = OK;
        const struct query *q = &ops[i].range;
        if (ops[i].kind == TXN_TXN) {
            error = model_refusal(m, ops[i].txn, puts);
        } else if (ops[i].kind == TXN_PUT && puts && (ops[i].flags & COMMAND_IGNORE_VALUE) != 0) {
            error = m->keys[ops[i].key.data[0] - 'a'].alive ? OK : ERR_KEY_NOT_FOUND;
        } else if (ops[i].kind == TXN_RANGE && !puts && q->revision > m->revision) {
            error = ERR_FUTURE_REVISION;
        }
        if (error != OK) {
            return error;
        }
    }
    return OK;
}

static void check_pair(const struct key_value *pair, unsigned k, const struct cell *cell)
{
    CU_ASSERT_TRUE(view_equal(pair->key, v(names[k])));
    CU_ASSERT_TRUE(pair->value.size == 1 && pair->value.data[0] == (uint8_t)cell->value);
    CU_ASSERT_EQUAL(pair->create_revision, cell->create);
    CU_ASSERT_EQUAL(pair->mod_revision, cell->mod);
    CU_ASSERT_EQUAL(pair->version, cell->version);
}

/* Runs the transaction in the model and compares the answers. */
static void model_run(struct model *m, const struct cell before[KEYS], const struct txn_body *body, bool *changed,
                      const struct result *answer)
{
    bool held = model_compare(before, body);
    const struct txn_op *ops = held ? body->success : body->failure;
    size_t count = held ? body->success_count : body->failure_count;
    CU_ASSERT_EQUAL(answer->succeeded, held);
    CU_ASSERT_EQUAL_FATAL(answer->response_count, count);
    for (size_t i = 0; i < count; i++) {
        const struct result *r = answer->responses[i].result;
        size_t at = 0;
        CU_ASSERT_EQUAL(answer->responses[i].kind, ops[i].kind);
        if (ops[i].kind == TXN_TXN) {
            CU_ASSERT_EQUAL(r->revision, 0);
            model_run(m, before, ops[i].txn, changed, r);
            continue;
        }
        if (ops[i].kind == TXN_PUT) {
            unsigned k = (unsigned)ops[i].key.data[0] - 'a';
            struct cell *cell = &m->keys[k];
            CU_ASSERT_EQUAL(r->kv_count, cell->alive && (ops[i].flags & COMMAND_PREV_KV) ? 1 : 0);
            if (r->kv_count == 1) {
                check_pair(&r->kvs[0], k, cell);
            }
            char value = (ops[i].flags & COMMAND_IGNORE_VALUE) != 0 ? cell->value : (char)ops[i].value.data[0];
            *cell = (struct cell){.alive = true,
                                  .value = value,
                                  .create = cell->alive ? cell->create : m->revision + 1,
                                  .mod = m->revision + 1,
                                  .version = cell->alive ? cell->version + 1 : 1};
            *changed = true;
        } else if (ops[i].kind == TXN_DELETE_RANGE) {
            int64_t deleted = 0;
            for (unsigned k = 0; k < KEYS; k++) {
                if (m->keys[k].alive && in_range(k, ops[i].key, ops[i].range_end)) {
                    check_pair(&r->kvs[at++], k, &m->keys[k]);
                    m->keys[k] = (struct cell){0};
                    *changed = true;
                    deleted++;
                }
            }
            CU_ASSERT_EQUAL(r->count, deleted);
        } else {
            const struct query *q = &ops[i].range;
            const struct cell *cells = q->revision > 0 ? m->past[q->revision] : m->keys;
            for (unsigned k = 0; k < KEYS; k++) {
                if (cells[k].alive && in_range(k, q->key, q->range_end)) {
                    CU_ASSERT_TRUE_FATAL(at < r->kv_count);
                    check_pair(&r->kvs[at++], k, &cells[k]);
                }
            }
            CU_ASSERT_EQUAL(r->count, (int64_t)at);
        }
        CU_ASSERT_EQUAL(r->kv_count, ops[i].kind == TXN_PUT ? r->kv_count : at);
        CU_ASSERT_EQUAL(r->revision, m->revision + (*changed ? 1 : 0));
    }
}

#define NODES 40

struct forest {
    struct txn_body bodies[NODES];
    struct txn_op ops[NODES][8];
    struct txn_compare compares[NODES][3];
    size_t used;
};

static struct view some_end(uint64_t *seed)
{
    switch (random_below(seed, 3)) {
    case 0:
        return view_of(NULL, 0);
    case 1:
        return view_of("\0", 1);
    default:
        return v(names[random_below(seed, KEYS)]);
    }
}

static void grow(struct forest *f, struct txn_body *body, uint64_t *seed, unsigned level, const struct model *m,
                 bool read_only)
{
    static const char *const values[] = {"p", "q", "r"};
    size_t at = (size_t)(body - f->bodies);
    struct txn_op *ops = f->ops[at];
    size_t then_count = random_below(seed, 4);
    size_t else_count = random_below(seed, 4);
    size_t compare_count = random_below(seed, 3);
    for (size_t i = 0; i < compare_count; i++) {
        static const enum txn_compare_target targets[] = {TXN_VERSION, TXN_CREATE, TXN_MOD, TXN_VALUE, TXN_LEASE};
        f->compares[at][i] = (struct txn_compare){
            .result = (enum txn_compare_result)random_below(seed, 4),
            .target = targets[random_below(seed, 5)],
            .key = v(names[random_below(seed, KEYS)]),
            .range_end = some_end(seed),
            .number = (int64_t)random_below(seed, 2) * m->revision / 2 + (int64_t)random_below(seed, 3),
            .value = v(values[random_below(seed, 3)]),
        };
    }
    for (size_t i = 0; i < then_count + else_count; i++) {
        uint64_t kind = random_below(seed, 10);
        struct view key = v(names[random_below(seed, KEYS)]);
        ops[i] = (struct txn_op){.kind = TXN_RANGE, .range = {.key = key, .range_end = some_end(seed)}};
        if (random_below(seed, 3) == 0) {
            ops[i].range.revision = 1 + (int64_t)random_below(seed, (uint64_t)m->revision + (kind == 9 ? 2 : 0));
        }
        if (kind < 2 && level < 3 && f->used < NODES) {
            ops[i] = nest(&f->bodies[f->used++]);
            grow(f, ops[i].txn, seed, level + 1, m, read_only);
        } else if (kind < 6 && !read_only) {
            bool keep = random_below(seed, 4) == 0;
            ops[i] = (struct txn_op){.kind = TXN_PUT,
                                     .key = key,
                                     .value = keep ? v("") : v(values[random_below(seed, 3)]),
                                     .flags = (uint16_t)((keep ? COMMAND_IGNORE_VALUE : 0) | random_below(seed, 2))};
        } else if (kind < 8 && !read_only) {
            ops[i] = (struct txn_op){
                .kind = TXN_DELETE_RANGE, .key = key, .range_end = some_end(seed), .flags = COMMAND_PREV_KV};
        }
    }
    *body = (struct txn_body){f->compares[at], compare_count, ops, then_count, ops + then_count, else_count};
}

/* The other half of that rule: a put with ignore_value after the delete that removed the value. holdfast refuses it,
 * while etcd crashes. The model leaves it out. */
static bool has_quirk(const struct txn_body *body)
{
    bool erases = false, keeps = false;
    struct buffer bytes = {0};
    struct txn_body *copy = NULL;
    txn_body_encode(body, &bytes);
    CU_ASSERT_EQUAL_FATAL(txn_body_decode(view_of(bytes.data, bytes.size), &copy), OK);
    const struct txn_body *stack[NODES];
    size_t depth = 0;
    stack[depth++] = copy;
    while (depth > 0) {
        const struct txn_body *b = stack[--depth];
        for (size_t i = 0; i < b->success_count + b->failure_count; i++) {
            const struct txn_op *op = i < b->success_count ? &b->success[i] : &b->failure[i - b->success_count];
            if (op->kind == TXN_TXN) {
                stack[depth++] = op->txn;
            }
            erases = erases || (op->kind == TXN_DELETE_RANGE && op->range_end.size == 1 && op->range_end.data[0] == 0);
            keeps = keeps || (op->kind == TXN_PUT && (op->flags & COMMAND_IGNORE_VALUE) != 0);
        }
    }
    mem_free(copy);
    buffer_free(&bytes);
    return erases && keeps;
}

static void random_trees_against_the_model(void)
{
    static struct forest forest;
    static struct model m;
    unsigned applied = 0, refused = 0, read = 0, nested = 0;
    uint64_t seed = 11;
    struct fixture f;
    fixture_start(&f);
    memset(&m, 0, sizeof(m));
    m.revision = 1;
    while (m.revision < REVISIONS_MAX - 1) {
        bool read_only = random_below(&seed, 4) == 0;
        forest.used = 1;
        grow(&forest, &forest.bodies[0], &seed, 0, &m, read_only);
        const struct txn_body *root = &forest.bodies[0];
        if (txn_body_check(root, 128) != OK || has_quirk(root)) {
            continue;
        }
        enum err refusal = model_refusal(&m, root, true);
        refusal = refusal != OK ? refusal : model_refusal(&m, root, false);
        struct result *r =
            read_only && random_below(&seed, 2) == 0 ? query(&f, root, 1 + random_below(&seed, 5)) : apply(&f, root);
        CU_ASSERT_EQUAL_FATAL(r->error, refusal);
        if (refusal == OK) {
            struct cell before[KEYS];
            bool changed = false;
            memcpy(before, m.keys, sizeof(before));
            model_run(&m, before, root, &changed, r);
            m.revision += changed ? 1 : 0;
            memcpy(m.past[m.revision], m.keys, sizeof(m.keys));
            applied += changed ? 1 : 0;
            read += changed ? 0 : 1;
            nested += forest.used > 1 ? 1 : 0;
        } else {
            refused++;
        }
        CU_ASSERT_EQUAL_FATAL(r->revision, m.revision);
        result_free(&r);
        if (random_below(&seed, 20) == 0) {
            fixture_flush(&f);
        }
        if (random_below(&seed, 300) == 0) {
            fixture_flush(&f);
            fixture_close(&f);
            fixture_open(&f);
        }
    }
    CU_ASSERT_TRUE(applied > 1000);
    CU_ASSERT_TRUE(refused > 100);
    CU_ASSERT_TRUE(read > 500);
    CU_ASSERT_TRUE(nested > 500);
    fixture_end(&f);
}

/* ---- limits ------------------------------------------------------------------------------------------- */

#define COSTLY_KEYS 1000

static void put_many(struct fixture *f, const char *prefix)
{
    for (int i = 0; i < COSTLY_KEYS; i++) {
        char key[16];
        (void)snprintf(key, sizeof key, "%s%04d", prefix, i);
        fixture_put(f, key, "x");
    }
}

/* Puts "flag" if `count` compares hold for all keys from "a" to "c". */
static enum err compare_all(struct fixture *f, size_t count)
{
    struct txn_compare *compares = mem_alloc(count * sizeof(*compares));
    struct txn_op flag = put("flag", "1");
    for (size_t i = 0; i < count; i++) {
        compares[i] =
            (struct txn_compare){.key = v("a"), .range_end = v("c"), .target = TXN_VERSION, .result = TXN_GREATER};
    }
    const struct txn_body body = {.compares = compares, .compare_count = count, .success = &flag, .success_count = 1};
    enum err error = error_of(apply(f, &body));
    mem_free(compares);
    return error;
}

/* Deleted keys do not count, because replicas remove them at different times. 0.5.0 has no limit, so neither has an
 * entry below level 5. */
static void compares_of_a_write_are_limited_by_live_keys_and_level(void)
{
    const size_t most = TXN_READ_KEYS_MAX / COSTLY_KEYS;
    struct fixture f;
    fixture_start(&f);
    put_many(&f, "a");
    put_many(&f, "b");
    CU_ASSERT_EQUAL(fixture_delete(&f, "b", "c"), COSTLY_KEYS);
    fixture_agree_on(&f, FEATURE_LEVEL_0_4);
    CU_ASSERT_EQUAL(compare_all(&f, most + 1), OK);
    fixture_agree_on(&f, FEATURE_LEVEL_0_6);
    for (int flushed = 0; flushed < 2; flushed++) {
        CU_ASSERT_EQUAL(compare_all(&f, most), OK);
        int64_t revision = kv_revision(f.kv);
        CU_ASSERT_EQUAL(compare_all(&f, most + 1), ERR_TOO_COSTLY);
        CU_ASSERT_EQUAL(compare_all(&f, most * 50), ERR_TOO_COSTLY);
        CU_ASSERT_EQUAL(kv_revision(f.kv), revision);
        fixture_flush(&f);
    }
    CU_ASSERT_TRUE(kv_step_rows_max(f.kv) < UINT64_C(3) * TXN_READ_KEYS_MAX);
    fixture_end(&f);
}

static void values_that_a_write_copies_are_limited(void)
{
    enum { MOST = 16, VALUE_BYTES = TXN_COPIED_BYTES_MAX / MOST };
    struct fixture f;
    struct txn_op ops[MOST + 1];
    char keys[MOST + 1][2] = {{0}};
    char *value = mem_zalloc(VALUE_BYTES + 1);
    memset(value, 'x', VALUE_BYTES);
    fixture_start(&f);
    fixture_agree_on(&f, FEATURE_LEVEL_0_6);
    for (int i = 0; i <= MOST; i++) {
        keys[i][0] = (char)('a' + i);
        fixture_put(&f, keys[i], value);
        ops[i] = (struct txn_op){.kind = TXN_PUT, .key = v(keys[i]), .flags = COMMAND_IGNORE_VALUE};
    }
    int64_t revision = kv_revision(f.kv);
    CU_ASSERT_EQUAL(error_of(then(&f, ops, MOST + 1)), ERR_TOO_COSTLY);
    CU_ASSERT_EQUAL(kv_revision(f.kv), revision);
    CU_ASSERT_EQUAL(error_of(then(&f, ops, MOST)), OK);
    mem_free(value);
    fixture_end(&f);
}

/* The caller can refuse it then, without reading the keys. */
static void a_large_range_announces_its_memory_early(void)
{
    static const char *const prefixes[] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    struct fixture f;
    fixture_start(&f);
    for (size_t i = 0; i < ARRAY_COUNT(prefixes); i++) {
        put_many(&f, prefixes[i]);
    }
    struct query all = {.key = v("a"), .range_end = v("z"), .count_only = true};
    CU_ASSERT_EQUAL(error_of(fixture_query_sliced(&f, &all, 500)), OK);
    all.count_only = false;
    all.keys_only = true;
    struct query *moved = query_create(&all);
    struct kv_read *read = kv_read_start(f.kv, &moved);
    bool done = false;
    CU_ASSERT_EQUAL(kv_read_step(f.kv, read, UINT64_C(2) * COSTLY_KEYS, &done), OK);
    uint64_t announced = kv_read_bytes(read);
    CU_ASSERT_TRUE(announced > (ARRAY_COUNT(prefixes) - 1) * COSTLY_KEYS * sizeof(struct key_value));
    CU_ASSERT_EQUAL(kv_read_step(f.kv, read, UINT64_MAX, &done), OK);
    CU_ASSERT_TRUE(done && announced <= kv_read_bytes(read));
    CU_ASSERT_EQUAL(error_of(kv_read_finish(&read)), OK);
    fixture_end(&f);
}

static void check_dropped(struct fixture *f, struct result *r, int64_t revision, size_t room)
{
    CU_ASSERT_EQUAL(r->error, ERR_ANSWER_DROPPED);
    CU_ASSERT_TRUE(result_memory(r) <= room);
    CU_ASSERT_EQUAL(kv_revision(f->kv), revision);
    result_free(&r);
}

static void a_write_is_applied_even_if_its_response_has_no_room(void)
{
    enum { ROOM = 1000 };
    struct fixture f;
    struct txn_op erase_with_previous = erase("a", "b");
    erase_with_previous.flags = COMMAND_PREV_KV;
    fixture_start(&f);
    put_many(&f, "a");
    int64_t revision = kv_revision(f.kv);
    kv_set_answer_room(f.kv, ROOM);
    check_dropped(&f, THEN(&f, get("a", "b"), put("flag", "1"), get("a", "b")), revision + 1, ROOM);
    check_dropped(&f, THEN(&f, erase_with_previous, put("flag", "2")), revision + 2, ROOM);
    CU_ASSERT_EQUAL(fixture_delete(&f, "a", "b"), 0);
    fixture_end(&f);
}

/* The keys have changed since the dry run. The first range is free, so that a lock works behind many deleted keys. */
static void ranges_of_a_write_stop_behind_many_deleted_keys(void)
{
    const size_t count = 50 * TXN_READ_KEYS_MAX / COSTLY_KEYS;
    struct fixture f;
    struct txn_op *ops = mem_alloc(count * sizeof(*ops));
    fixture_start(&f);
    put_many(&f, "a");
    CU_ASSERT_EQUAL(fixture_delete(&f, "a", "b"), COSTLY_KEYS);
    for (size_t i = 0; i < count; i++) {
        ops[i] = i + 1 < count ? get("a", "b") : put("flag", "1");
    }
    int64_t revision = kv_revision(f.kv);
    check_dropped(&f, then(&f, ops, count), revision + 1, 0);
    CU_ASSERT_TRUE(kv_step_rows_max(f.kv) < UINT64_C(5) * TXN_READ_KEYS_MAX);
    mem_free(ops);
    fixture_end(&f);
}

/* The index of counts joins parts with few live keys, so it does not save a count from reading deleted keys again. */
static void counts_of_a_write_stop_behind_many_deleted_keys(void)
{
    enum { PREFIXES = 8, COUNTS = 500 };
    struct fixture f;
    struct txn_op *ops = mem_alloc((COUNTS + 1) * sizeof(*ops));
    fixture_start(&f);
    for (int i = 0; i < PREFIXES; i++) {
        const char prefix[] = {'a', (char)('a' + i), 0};
        put_many(&f, prefix);
    }
    CU_ASSERT_EQUAL(fixture_delete(&f, "a", "b"), PREFIXES * COSTLY_KEYS);
    fixture_flush(&f);
    ops[0] = put("flag", "1");
    for (size_t i = 1; i <= COUNTS; i++) {
        ops[i] = get(i == 1 ? "a" : "aa0001", "b");
        ops[i].range.count_only = true;
    }
    int64_t revision = kv_revision(f.kv);
    check_dropped(&f, then(&f, ops, COUNTS + 1), revision + 1, 0);
    CU_ASSERT_TRUE(kv_step_rows_max(f.kv) < UINT64_C(5) * TXN_READ_KEYS_MAX);
    mem_free(ops);
    fixture_end(&f);
}

static void counts_of_a_write_pay_for_long_keys(void)
{
    enum { LONG_KEYS = 3, KEY_BYTES = 1 << 20, COUNTS = 1000 }; /* too few keys for the index of counts */
    struct fixture f;
    struct txn_op *ops = mem_alloc((COUNTS + 1) * sizeof(*ops));
    char *key = mem_zalloc(KEY_BYTES + 1);
    memset(key, 'a', KEY_BYTES);
    fixture_start(&f);
    for (int i = 0; i < LONG_KEYS; i++) {
        key[1] = (char)('a' + i);
        fixture_put(&f, key, "x");
    }
    ops[0] = put("flag", "1");
    for (size_t i = 1; i <= COUNTS; i++) {
        ops[i] = get("ab", "b");
        ops[i].range.count_only = true;
    }
    int64_t revision = kv_revision(f.kv);
    check_dropped(&f, then(&f, ops, COUNTS + 1), revision + 1, 0);
    mem_free(key);
    mem_free(ops);
    fixture_end(&f);
}

/* A compare-and-swap that has failed must not be reported as applied. */
static void a_write_without_changes_is_rejected_if_its_response_has_no_room(void)
{
    struct fixture f;
    struct txn_compare exists = {.key = v("missing"), .target = TXN_VERSION, .result = TXN_GREATER};
    struct txn_op flag = put("flag", "1");
    struct txn_op list = get("a", "b");
    const struct txn_body body = {.compares = &exists,
                                  .compare_count = 1,
                                  .success = &flag,
                                  .success_count = 1,
                                  .failure = &list,
                                  .failure_count = 1};
    fixture_start(&f);
    put_many(&f, "a");
    kv_set_answer_room(f.kv, COSTLY_KEYS);
    CU_ASSERT_EQUAL(error_of(apply(&f, &body)), ERR_OVERLOAD);
    fixture_end(&f);
}

SUITE("kv txn", TEST(one_revision_and_what_each_operation_sees), TEST(put_and_deleted_in_one_revision),
      TEST(every_target_and_result), TEST(which_branch_is_settled_before_anything_runs),
      TEST(one_refused_operation_refuses_all), TEST(leases_follow_their_keys),
      TEST(more_changes_than_a_revision_has_room_for), TEST(random_trees_against_the_model),
      TEST(compares_of_a_write_are_limited_by_live_keys_and_level), TEST(values_that_a_write_copies_are_limited),
      TEST(a_large_range_announces_its_memory_early), TEST(a_write_is_applied_even_if_its_response_has_no_room),
      TEST(ranges_of_a_write_stop_behind_many_deleted_keys), TEST(counts_of_a_write_stop_behind_many_deleted_keys),
      TEST(counts_of_a_write_pay_for_long_keys), TEST(a_write_without_changes_is_rejected_if_its_response_has_no_room))
