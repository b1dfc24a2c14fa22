/* SPDX-License-Identifier: Apache-2.0 */
/* restore_txn.h: the transactions with which restore_batch.h writes keys, and their answers. It makes no calls. */
#ifndef HOLDFAST_CLI_RESTORE_TXN_H
#define HOLDFAST_CLI_RESTORE_TXN_H

#include "restore_batch.h"

/* The messages for one key. They point to each other and into the change, so the struct must not move. */
struct key_request {
    Etcdserverpb__Compare unchanged, *compares[1];
    Etcdserverpb__PutRequest put;
    Etcdserverpb__DeleteRangeRequest del;
    Etcdserverpb__RangeRequest range;
    Etcdserverpb__RequestOp write, *success[1];
    Etcdserverpb__RequestOp look, *failure[1];
    /* Writes the key if its mod revision is still the one that was seen, and else reads it. */
    Etcdserverpb__TxnRequest txn;
};

void restore_txn_fill_key(struct key_request *r, const struct restore_change *change);

/* One request for 1 to RESTORE_BATCH_KEYS changes, which it borrows. Free it with mem_free. */
Etcdserverpb__TxnRequest *restore_txn_create(const struct restore_change *changes, size_t count);
/* The answer to the transaction of the change with this index. NULL: the response is malformed. */
const Etcdserverpb__TxnResponse *restore_txn_answer(const Etcdserverpb__TxnResponse *response, size_t index);

/*
 * One request for 1 to RESTORE_ATOMIC_KEYS changes, which it borrows. It writes all keys if none has changed, and else
 * reads them without their values. Free it with mem_free.
 */
Etcdserverpb__TxnRequest *restore_txn_create_atomic(const struct restore_change *changes, size_t count);

#endif
