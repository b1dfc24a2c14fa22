/* SPDX-License-Identifier: Apache-2.0 */
/*
 * restore_txn.c: see restore_txn.h.
 *
 * client.txn_ops_max limits the sum of the lengths of lists that are nested in each other, by default to 128. So a
 * request is a list of bundles, and a bundle is a list of the transactions of keys.
 */
#include "restore_txn.h"

#define BUNDLE_KEYS 32
#define BUNDLES_MAX (RESTORE_BATCH_KEYS / BUNDLE_KEYS)

_Static_assert(RESTORE_BATCH_KEYS % BUNDLE_KEYS == 0, "a full batch has whole bundles");
_Static_assert(BUNDLES_MAX + BUNDLE_KEYS + 1 <= 128, "a full batch fits the default of client.txn_ops_max");

struct bundle {
    Etcdserverpb__TxnRequest txn;
    Etcdserverpb__RequestOp ops[BUNDLE_KEYS], *success[BUNDLE_KEYS];
};

struct batch_request {
    Etcdserverpb__TxnRequest txn; /* must be first: the caller frees the whole struct through its address */
    Etcdserverpb__RequestOp ops[BUNDLES_MAX], *success[BUNDLES_MAX];
    struct bundle bundles[BUNDLES_MAX];
    struct key_request keys[];
};

static void fill_write(struct key_request *r, const struct restore_change *c)
{
    etcdserverpb__request_op__init(&r->write);
    if (c->deletes) {
        etcdserverpb__delete_range_request__init(&r->del);
        r->del.key = cli_binary(bytes_view(&c->key));
        r->write.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_DELETE_RANGE;
        r->write.request_delete_range = &r->del;
        return;
    }
    etcdserverpb__put_request__init(&r->put);
    r->put.key = cli_binary(bytes_view(&c->key));
    r->put.value = cli_binary(bytes_view(&c->value));
    r->put.lease = c->lease;
    r->write.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_PUT;
    r->write.request_put = &r->put;
}

void restore_txn_fill_key(struct key_request *r, const struct restore_change *change)
{
    etcdserverpb__compare__init(&r->unchanged);
    r->unchanged.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    r->unchanged.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    r->unchanged.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    r->unchanged.key = cli_binary(bytes_view(&change->key));
    r->unchanged.mod_revision = change->seen_revision;
    fill_write(r, change);
    etcdserverpb__range_request__init(&r->range);
    r->range.key = cli_binary(bytes_view(&change->key));
    etcdserverpb__request_op__init(&r->look);
    r->look.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_RANGE;
    r->look.request_range = &r->range;

    r->compares[0] = &r->unchanged;
    r->success[0] = &r->write;
    r->failure[0] = &r->look;
    etcdserverpb__txn_request__init(&r->txn);
    r->txn.n_compare = r->txn.n_success = r->txn.n_failure = 1;
    r->txn.compare = r->compares;
    r->txn.success = r->success;
    r->txn.failure = r->failure;
}

/* Appends `inner` to the operations of `outer`. ops: room for all of them. */
static void nest(Etcdserverpb__TxnRequest *outer, Etcdserverpb__RequestOp *ops, Etcdserverpb__TxnRequest *inner)
{
    Etcdserverpb__RequestOp *op = &ops[outer->n_success];
    etcdserverpb__request_op__init(op);
    op->request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    op->request_txn = inner;
    outer->success[outer->n_success++] = op;
}

Etcdserverpb__TxnRequest *restore_txn_create(const struct restore_change *changes, size_t count)
{
    ASSERT(count > 0);
    ASSERT(count <= RESTORE_BATCH_KEYS);
    struct batch_request *r = mem_alloc(sizeof(*r) + count * sizeof(r->keys[0]));
    etcdserverpb__txn_request__init(&r->txn);
    r->txn.success = r->success;
    for (size_t i = 0; i < count; i++) {
        struct bundle *bundle = &r->bundles[i / BUNDLE_KEYS];
        if (i % BUNDLE_KEYS == 0) {
            etcdserverpb__txn_request__init(&bundle->txn);
            bundle->txn.success = bundle->success;
            nest(&r->txn, r->ops, &bundle->txn);
        }
        restore_txn_fill_key(&r->keys[i], &changes[i]);
        nest(&bundle->txn, bundle->ops, &r->keys[i].txn);
    }
    return &r->txn;
}

static const Etcdserverpb__TxnResponse *nested_answer(const Etcdserverpb__TxnResponse *outer, size_t index)
{
    if (outer == NULL || index >= outer->n_responses) {
        return NULL;
    }
    const Etcdserverpb__ResponseOp *op = outer->responses[index];
    return op->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN ? op->response_txn : NULL;
}

const Etcdserverpb__TxnResponse *restore_txn_answer(const Etcdserverpb__TxnResponse *response, size_t index)
{
    return nested_answer(nested_answer(response, index / BUNDLE_KEYS), index % BUNDLE_KEYS);
}

struct atomic_request {
    Etcdserverpb__TxnRequest txn; /* must be first: the caller frees the whole struct through its address */
    Etcdserverpb__Compare *compares[RESTORE_ATOMIC_KEYS];
    Etcdserverpb__RequestOp *success[RESTORE_ATOMIC_KEYS], *failure[RESTORE_ATOMIC_KEYS];
    struct key_request keys[];
};

Etcdserverpb__TxnRequest *restore_txn_create_atomic(const struct restore_change *changes, size_t count)
{
    ASSERT(count > 0);
    ASSERT(count <= RESTORE_ATOMIC_KEYS);
    struct atomic_request *r = mem_alloc(sizeof(*r) + count * sizeof(r->keys[0]));
    for (size_t i = 0; i < count; i++) {
        struct key_request *key = &r->keys[i];
        restore_txn_fill_key(key, &changes[i]);
        key->range.keys_only = true;
        r->compares[i] = &key->unchanged;
        r->success[i] = &key->write;
        r->failure[i] = &key->look;
    }
    etcdserverpb__txn_request__init(&r->txn);
    r->txn.n_compare = r->txn.n_success = r->txn.n_failure = count;
    r->txn.compare = r->compares;
    r->txn.success = r->success;
    r->txn.failure = r->failure;
    return &r->txn;
}
