/* SPDX-License-Identifier: Apache-2.0 */
/* restore_batch.c: see restore_batch.h. */
#include "restore_batch.h"

#include "base/go_quote.h"
#include "net/grpc.h"

#include <string.h>
#include <time.h>

#define CALL_TRIES_MAX 10 /* with pauses of a second: enough for an election */

/* ---- shared with restore_keys.c ------------------------------------------------------------------- */

enum cli_exit restore_call(struct cli_session *session, enum method_kind method, const ProtobufCMessage *request,
                           void *response)
{
    enum cli_exit code = CLI_FAILED;
    for (size_t tries = 0; tries < CALL_TRIES_MAX; tries++) {
        code = cli_call(session, method, request, CLI_READ, response);
        bool again = code == CLI_UNREACHABLE || (code == CLI_FAILED && session->answer.status == GRPC_UNAVAILABLE);
        if (!again) {
            break;
        }
        const struct timespec pause = {.tv_sec = 1};
        (void)nanosleep(&pause, NULL);
    }
    return code;
}

void restore_list_key(struct listing *keys, const char *action, struct view key, const char *text)
{
    if (keys == NULL) {
        return;
    }
    if (keys->json) {
        listing_object(keys, NULL);
        listing_text(keys, "action", NULL, action);
        listing_bytes(keys, "key", key);
        listing_close(keys);
        return;
    }
    struct buffer quoted = {0};
    if (go_quote_is_needed(key) || key.size == 0) {
        go_quote(key, &quoted);
        key = view_of(quoted.data, quoted.size);
    }
    printf("%-14s ", action);
    print_bytes(key);
    printf("%s\n", text);
    buffer_free(&quoted);
}

/* ---- filling -------------------------------------------------------------------------------------- */

void restore_batch_add(struct restore_batch *batch, struct restore_change *change)
{
    ASSERT(batch->count < RESTORE_BATCH_KEYS);
    batch->changes[batch->count++] = *change;
    batch->bytes += change->key.size + change->value.size;
    memset(change, 0, sizeof(*change));
}

bool restore_batch_is_full(const struct restore_batch *batch, size_t change_bytes)
{
    return batch->count == RESTORE_BATCH_KEYS ||
           (batch->count > 0 && batch->bytes + change_bytes > RESTORE_BATCH_BYTES);
}

void restore_batch_free(struct restore_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        bytes_free(&batch->changes[i].key);
        bytes_free(&batch->changes[i].value);
    }
    batch->count = batch->bytes = 0;
}

/* ---- writing -------------------------------------------------------------------------------------- */

/* The messages for one key, which point to each other. */
struct key_request {
    Etcdserverpb__Compare unchanged, *compares[1];
    Etcdserverpb__PutRequest put;
    Etcdserverpb__DeleteRangeRequest del;
    Etcdserverpb__RangeRequest range;
    Etcdserverpb__RequestOp write, *success[1];
    Etcdserverpb__RequestOp look, *failure[1];
    Etcdserverpb__TxnRequest txn;
    Etcdserverpb__RequestOp op;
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

/* Write the key if its mod revision is still the one that was seen. Otherwise read it. */
static void fill(struct key_request *r, const struct restore_change *c)
{
    etcdserverpb__compare__init(&r->unchanged);
    r->unchanged.result = ETCDSERVERPB__COMPARE__COMPARE_RESULT__EQUAL;
    r->unchanged.target = ETCDSERVERPB__COMPARE__COMPARE_TARGET__MOD;
    r->unchanged.target_union_case = ETCDSERVERPB__COMPARE__TARGET_UNION_MOD_REVISION;
    r->unchanged.key = cli_binary(bytes_view(&c->key));
    r->unchanged.mod_revision = c->seen_revision;
    fill_write(r, c);
    etcdserverpb__range_request__init(&r->range);
    r->range.key = cli_binary(bytes_view(&c->key));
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
    etcdserverpb__request_op__init(&r->op);
    r->op.request_case = ETCDSERVERPB__REQUEST_OP__REQUEST_REQUEST_TXN;
    r->op.request_txn = &r->txn;
}

/* Whether the key is already as wanted: an earlier try of this request, or a client, has written it. */
static bool is_as_wanted(const struct restore_change *c, const Etcdserverpb__RangeResponse *seen)
{
    if (c->deletes || seen->n_kvs == 0) {
        return c->deletes && seen->n_kvs == 0;
    }
    return view_equal(cli_view(&seen->kvs[0]->value), bytes_view(&c->value)) && seen->kvs[0]->lease == c->lease;
}

/* False if the answer is malformed. */
static bool take_outcome(struct restore_batch *batch, const struct restore_change *c,
                         const Etcdserverpb__ResponseOp *response, struct listing *keys)
{
    const Etcdserverpb__TxnResponse *txn =
        response->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_TXN ? response->response_txn : NULL;
    if (txn == NULL || txn->n_responses != 1) {
        return false;
    }
    if (txn->succeeded) {
        batch->written++;
        return true;
    }
    const Etcdserverpb__ResponseOp *look = txn->responses[0];
    if (look->response_case != ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE) {
        return false;
    }
    if (is_as_wanted(c, look->response_range)) {
        batch->written++;
        return true;
    }
    batch->kept++;
    restore_list_key(keys, "kept", bytes_view(&c->key),
                     look->response_range->n_kvs == 0 ? ": a client deleted it meanwhile"
                                                      : ": a client changed it meanwhile");
    return true;
}

enum cli_exit restore_batch_write(struct cli_session *session, struct restore_batch *batch, struct listing *keys)
{
    Etcdserverpb__TxnRequest request = ETCDSERVERPB__TXN_REQUEST__INIT;
    Etcdserverpb__RequestOp *ops[RESTORE_BATCH_KEYS];
    Etcdserverpb__TxnResponse *response = NULL;
    if (batch->count == 0) {
        return CLI_OK;
    }
    struct key_request *requests = mem_alloc(batch->count * sizeof(*requests));
    for (size_t i = 0; i < batch->count; i++) {
        fill(&requests[i], &batch->changes[i]);
        ops[i] = &requests[i].op;
    }
    request.n_success = batch->count;
    request.success = ops;
    enum cli_exit code = restore_call(session, METHOD_TXN, &request.base, &response);
    mem_free(requests);
    if (code != CLI_OK) {
        return code;
    }
    bool good = response->n_responses == batch->count;
    for (size_t i = 0; good && i < batch->count; i++) {
        good = take_outcome(batch, &batch->changes[i], response->responses[i], keys);
    }
    cli_free(response);
    if (!good) {
        return cli_unreadable();
    }
    restore_batch_free(batch);
    return CLI_OK;
}
