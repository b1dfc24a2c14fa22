/* SPDX-License-Identifier: Apache-2.0 */
/* restore_batch.c: see restore_batch.h. */
#include "restore_batch.h"

#include "restore_txn.h"
#include "base/go_quote.h"
#include "cli/connection/failure.h"
#include "cli/output/kv_output.h"
#include "net/grpc.h"

#include <string.h>

#define LEASE_TRIES_MAX   3   /* a lease may end between its grant and the write */
#define PUT_BACKS_MAX     8   /* a client may write again while its value is put back */
#define ALWAYS_FITS_BYTES 512 /* of a key and its value: half of the least client.request_bytes_max */

/* ---- shared with restore_keys.c ------------------------------------------------------------------- */

/*
 * Every call of a restore is safe to repeat, and waits for a leader. This file prints refusals itself, because it
 * answers many of them with a smaller request. For the same reason, only a request that cannot be made smaller waits
 * while the node is short of memory.
 */
static const struct cli_policy divisible = {
    .repeat = REPEAT_IF_UNAVAILABLE, .waits_for_leader = true, .expected_refusal = ""};
static const struct cli_policy smallest = {
    .repeat = REPEAT_IF_UNAVAILABLE, .waits_for_leader = true, .waits_for_room = true, .expected_refusal = ""};

/* Print why the last call has failed, if a node has refused it. cli_call has printed all other failures. */
static void explain_refusal(const struct cli_session *session, enum cli_exit code)
{
    if (code == CLI_FAILED && session->answer.status != GRPC_OK) {
        (void)cli_refused(cli_session_endpoint(session), session->answer.status, session->answer.message);
    }
}

enum cli_exit restore_read_page(struct cli_session *session, Etcdserverpb__RangeRequest *request,
                                Etcdserverpb__RangeResponse **out)
{
    enum cli_exit code = CLI_OK;
    session->waits_for = "a page of keys"; /* for the first one, the node counts all keys */
    request->keys_only = false;
    for (;; request->limit /= 2) {
        ASSERT(request->limit > 0);
        code = cli_call(session, METHOD_RANGE, &request->base, request->limit == 1 ? smallest : divisible, out);
        bool less_may_fit = session->answer.status == GRPC_RESOURCE_EXHAUSTED || cli_session_lacks_room(session) ||
                            cli_session_refused_with(session, ERR_ANSWER_TOO_LARGE);
        if (code != CLI_FAILED || !less_may_fit || request->limit == 1) {
            break;
        }
    }
    if (code == CLI_FAILED && cli_session_refused_with(session, ERR_ANSWER_TOO_LARGE)) {
        request->keys_only = true;
        code = cli_call(session, METHOD_RANGE, &request->base, smallest, out);
    }
    session->waits_for = NULL;
    explain_refusal(session, code);
    return code;
}

/* Whether the last call has failed because of its size. */
static bool is_too_large(const struct cli_session *session)
{
    /* gRPC refuses a message far above the limit before the node decodes it. */
    return session->result == CLI_FAILED && (cli_session_refused_with(session, ERR_TOO_LARGE) ||
                                             strstr(session->answer.message, "message larger than max") != NULL);
}

/* A put with a lease that does not exist writes nothing, and the node checks its size first. */
enum cli_exit restore_probe_size(struct cli_session *session, struct view key, struct view value, bool *fits)
{
    *fits = true;
    if (key.size + value.size <= ALWAYS_FITS_BYTES) {
        return CLI_OK;
    }
    Etcdserverpb__PutRequest put = ETCDSERVERPB__PUT_REQUEST__INIT;
    put.key = cli_binary(key);
    put.value = cli_binary(value);
    put.lease = (int64_t)(random_id() >> 1 | 1);
    enum cli_exit code = cli_call(session, METHOD_PUT, &put.base, smallest, NULL);
    *fits = !is_too_large(session);
    return code == CLI_FAILED ? CLI_OK : code; /* the writes will report any other refusal */
}

/* The key as text without control characters. It may point into `quoted`. */
static struct view printable(struct view key, struct buffer *quoted)
{
    if (!go_quote_is_needed(key) && key.size > 0) {
        return key;
    }
    go_quote(key, quoted);
    return view_of(quoted->data, quoted->size);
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
    printf("%-14s ", action);
    print_bytes(printable(key, &quoted));
    printf("%s\n", text);
    buffer_free(&quoted);
}

/* ---- filling -------------------------------------------------------------------------------------- */

void restore_batch_init(struct restore_batch *batch, struct restore_job *job, struct cli_session *session)
{
    *batch = (struct restore_batch){.job = job,
                                    .session = session,
                                    .changes = mem_alloc(RESTORE_BATCH_KEYS * sizeof(*batch->changes)),
                                    .request_keys = RESTORE_BATCH_KEYS};
}

/*
 * Estimates the bytes of one change. A request has its key three times: in the comparison, the write and the read after
 * a failed comparison. The old value counts too, because watchers with prev_kv get it.
 */
size_t restore_change_bytes(size_t key_bytes, size_t value_bytes, size_t seen_bytes)
{
    return 3 * key_bytes + value_bytes + seen_bytes;
}

static size_t bytes_of(const struct restore_change *change)
{
    return restore_change_bytes(change->key.size, change->value.size, change->seen_bytes);
}

static bool has_lease(const struct restore_change *changes, size_t count, int64_t lease)
{
    for (size_t i = 0; i < count; i++) {
        if (changes[i].lease == lease) {
            return true;
        }
    }
    return false;
}

void restore_batch_add(struct restore_batch *batch, struct restore_change *change)
{
    ASSERT(!restore_batch_is_full(batch, change));
    ASSERT(!change->deletes || (change->lease == 0 && change->value.size == 0));
    batch->leases += change->lease != 0 && !has_lease(batch->changes, batch->count, change->lease);
    batch->changes[batch->count++] = *change;
    batch->bytes += bytes_of(change);
    memset(change, 0, sizeof(*change));
}

bool restore_batch_is_full(const struct restore_batch *batch, const struct restore_change *change)
{
    return batch->count == RESTORE_BATCH_KEYS || batch->leases == RESTORE_BATCH_LEASES ||
           (batch->count > 0 && batch->bytes + bytes_of(change) > RESTORE_BATCH_BYTES);
}

static void change_free(struct restore_change *change)
{
    bytes_free(&change->key);
    bytes_free(&change->value);
}

static void empty(struct restore_batch *batch)
{
    for (size_t i = 0; i < batch->count; i++) {
        change_free(&batch->changes[i]);
    }
    batch->count = batch->bytes = batch->leases = 0;
}

void restore_batch_free(struct restore_batch *batch)
{
    empty(batch);
    mem_free(batch->changes);
    batch->changes = NULL;
}

/* ---- outcomes. `kv` is the state of a key in the cluster; NULL: the key does not exist ------------- */

static const Mvccpb__KeyValue *first_pair(const Etcdserverpb__RangeResponse *range)
{
    return range->n_kvs > 0 ? range->kvs[0] : NULL;
}

static bool is_as_seen(const struct restore_change *c, const Mvccpb__KeyValue *kv)
{
    return c->seen_revision == (kv != NULL ? kv->mod_revision : 0);
}

/* An earlier try of the request, or a client, may have written what the change wants. */
static bool is_as_wanted(const struct restore_change *c, const Mvccpb__KeyValue *kv)
{
    if (c->deletes || kv == NULL) {
        return c->deletes && kv == NULL;
    }
    return view_equal(cli_view(&kv->value), bytes_view(&c->value)) && kv->lease == c->lease;
}

static void note_kept(struct restore_job *job, const struct restore_change *c, bool deleted)
{
    job->kept++;
    restore_list_key(job->keys, "kept", bytes_view(&c->key),
                     deleted ? ": a client deleted it meanwhile" : ": a client changed it meanwhile");
}

/* Count a key that has changed since the restore read it: as written if it has the wanted state, else as kept. */
static void note_changed(struct restore_job *job, const struct restore_change *c, const Mvccpb__KeyValue *kv)
{
    if (is_as_wanted(c, kv)) {
        job->written++;
    } else {
        note_kept(job, c, kv == NULL);
    }
}

static void complain_of_key(const char *before, struct view key, const char *text)
{
    struct buffer quoted = {0};
    key = printable(key, &quoted);
    fprintf(stderr, "holdfastctl: %s %.*s: %s\n", before, (int)key.size, (const char *)key.data, text);
    buffer_free(&quoted);
}

void restore_skip_key(struct restore_job *job, struct view key, const char *reason)
{
    complain_of_key("skipped", key, reason);
    job->skipped++;
}

/* ---- several keys --------------------------------------------------------------------------------- */

/* False if the answer is malformed. */
static bool take_outcome(struct restore_job *job, const struct restore_change *c, const Etcdserverpb__TxnResponse *txn)
{
    if (txn == NULL || txn->n_responses != 1) {
        return false;
    }
    if (txn->succeeded) {
        job->written++;
        return true;
    }
    const Etcdserverpb__ResponseOp *look = txn->responses[0];
    if (look->response_case != ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE) {
        return false;
    }
    note_changed(job, c, first_pair(look->response_range));
    return true;
}

static enum cli_exit write_together(struct restore_batch *batch, const struct restore_change *changes, size_t count)
{
    Etcdserverpb__TxnRequest *request = restore_txn_create(changes, count);
    Etcdserverpb__TxnResponse *response = NULL;
    enum cli_exit code = cli_call(batch->session, METHOD_TXN, &request->base, divisible, &response);
    mem_free(request);
    for (size_t i = 0; code == CLI_OK && i < count; i++) {
        if (!take_outcome(batch->job, &changes[i], restore_txn_answer(response, i))) {
            code = cli_unreadable();
        }
    }
    cli_free(response);
    return code;
}

/* ---- one key -------------------------------------------------------------------------------------- */

/*
 * If the write has replaced a client's write, make *c the change that brings the client's back, and return true.
 *
 * previous  the state before the write
 * revision  of the write
 */
static bool prepare_put_back(struct restore_change *c, const Mvccpb__KeyValue *previous, int64_t revision)
{
    if (is_as_seen(c, previous) || is_as_wanted(c, previous)) {
        return false;
    }
    bytes_free(&c->value);
    c->seen_revision = c->deletes ? 0 : revision;
    c->deletes = previous == NULL;
    if (previous != NULL) {
        c->value = bytes_copy(cli_view(&previous->value));
        c->lease = previous->lease;
    }
    return true;
}

/* Write without a comparison. *overwrote: the result of prepare_put_back. */
static enum cli_exit write_blindly(struct cli_session *session, struct restore_change *c, bool *overwrote)
{
    struct key_request r;
    restore_txn_fill_key(&r, c);
    if (c->deletes) {
        Etcdserverpb__DeleteRangeResponse *del = NULL;
        r.del.prev_kv = true;
        enum cli_exit code = cli_call(session, METHOD_DELETE_RANGE, &r.del.base, smallest, &del);
        *overwrote = code == CLI_OK && del->n_prev_kvs > 0 && prepare_put_back(c, del->prev_kvs[0], 0);
        cli_free(del);
        return code;
    }
    Etcdserverpb__PutResponse *put = NULL;
    r.put.prev_kv = true;
    enum cli_exit code = cli_call(session, METHOD_PUT, &r.put.base, smallest, &put);
    *overwrote = code == CLI_OK && prepare_put_back(c, put->prev_kv, cli_revision_of(put->header));
    cli_free(put);
    return code;
}

/* Step 3 of restore_batch.h, after the read. */
static enum cli_exit write_plainly(struct restore_batch *batch, const struct restore_change *wanted)
{
    struct restore_change c = *wanted;
    bool overwrote = false;
    c.key = bytes_copy(bytes_view(&wanted->key));
    c.value = bytes_copy(bytes_view(&wanted->value));
    enum cli_exit code = write_blindly(batch->session, &c, &overwrote);
    bool again = overwrote;
    for (size_t i = 0; again && i < PUT_BACKS_MAX; i++) {
        code = write_blindly(batch->session, &c, &again);
    }
    if (overwrote && (code != CLI_OK || again)) {
        complain_of_key("a client wrote at the same moment to", bytes_view(&wanted->key),
                        "that write was overwritten and could not be put back; the history has it");
        batch->job->skipped++;
        code = CLI_OK;
    } else if (overwrote) {
        note_kept(batch->job, wanted, c.deletes);
    } else if (code == CLI_OK) {
        batch->job->written++;
    }
    change_free(&c);
    return code;
}

/* Steps 2 and 3 of restore_batch.h. */
static enum cli_exit write_alone(struct restore_batch *batch, const struct restore_change *c)
{
    struct cli_session *session = batch->session;
    struct key_request r;
    Etcdserverpb__TxnResponse *response = NULL;
    restore_txn_fill_key(&r, c);
    r.txn.n_failure = 0;
    enum cli_exit code = cli_call(session, METHOD_TXN, &r.txn.base, smallest, &response);
    bool written = code == CLI_OK && response->succeeded;
    cli_free(response);
    if (written) {
        batch->job->written++;
        return CLI_OK;
    }
    bool too_large = is_too_large(session);
    if (code != CLI_OK && !too_large) {
        return code;
    }
    Etcdserverpb__RangeResponse *now = NULL;
    code = cli_call(session, METHOD_RANGE, &r.range.base, smallest, &now);
    if (code == CLI_OK && too_large && is_as_seen(c, first_pair(now))) {
        code = write_plainly(batch, c);
    } else if (code == CLI_OK) {
        note_changed(batch->job, c, first_pair(now));
    }
    cli_free(now);
    return code;
}

/* ---- leases --------------------------------------------------------------------------------------- */

/* Grant the lease again if it has ended. */
static enum cli_exit ensure_lease(struct restore_batch *batch, int64_t lease)
{
    struct restore_job *job = batch->job;
    Etcdserverpb__LeaseGrantRequest request = ETCDSERVERPB__LEASE_GRANT_REQUEST__INIT;
    request.id = lease;
    request.ttl = job->arguments->ttl_s;
    enum err error = job->backup != NULL ? backup_lease_ttl(job->backup, lease, &request.ttl) : OK;
    if (error != OK) {
        fprintf(stderr, "holdfastctl: %s cannot be read: %s\n", job->path, err_text(error));
        /* Clear the answer, so that the caller does not take an earlier refusal for the cause. */
        batch->session->answer = (struct cli_answer){0};
        return CLI_FAILED;
    }
    enum cli_exit code = cli_call(batch->session, METHOD_LEASE_GRANT, &request.base, smallest, NULL);
    job->granted += code == CLI_OK;
    return code == CLI_FAILED && cli_session_refused_with(batch->session, ERR_LEASE_EXISTS) ? CLI_OK : code;
}

static enum cli_exit ensure_leases(struct restore_batch *batch, const struct restore_change *changes, size_t count)
{
    enum cli_exit code = CLI_OK;
    for (size_t i = 0; code == CLI_OK && i < count; i++) {
        if (changes[i].lease != 0 && !has_lease(changes, i, changes[i].lease)) {
            code = ensure_lease(batch, changes[i].lease);
        }
    }
    return code;
}

/* ---- the batch ------------------------------------------------------------------------------------ */

static enum cli_exit write_some(struct restore_batch *batch, const struct restore_change *changes, size_t count)
{
    for (size_t tries = 0;; tries++) {
        enum cli_exit code = count == 1 ? write_alone(batch, changes) : write_together(batch, changes, count);
        if (code != CLI_FAILED || !cli_session_refused_with(batch->session, ERR_LEASE_NOT_FOUND) ||
            tries == LEASE_TRIES_MAX) {
            return code;
        }
        code = ensure_leases(batch, changes, count);
        if (code != CLI_OK) {
            return code;
        }
    }
}

/* Whether the node has refused this very request, so that fewer or other keys may succeed. */
static bool is_refused_for_its_keys(const struct cli_session *session)
{
    switch (session->answer.status) {
    case GRPC_INVALID_ARGUMENT:
    case GRPC_NOT_FOUND:
    case GRPC_PERMISSION_DENIED:
    case GRPC_FAILED_PRECONDITION:
    case GRPC_OUT_OF_RANGE:
    case GRPC_RESOURCE_EXHAUSTED:
        return true;
    default:
        return false;
    }
}

/* Make one attempt with the changes from *at on. *at moves past those that are settled. */
static enum cli_exit write_next(struct restore_batch *batch, size_t *at)
{
    const struct cli_session *session = batch->session;
    const struct restore_change *first = &batch->changes[*at];
    size_t count = MIN(batch->request_keys, batch->count - *at);
    ASSERT(count > 0);
    enum cli_exit code = write_some(batch, first, count);
    if (code == CLI_OK) {
        *at += count;
        batch->request_keys = MIN(2 * batch->request_keys, (size_t)RESTORE_BATCH_KEYS);
        return CLI_OK;
    }
    if (code != CLI_FAILED || !is_refused_for_its_keys(session)) {
        explain_refusal(session, code);
        complain_of_key("stopped at", bytes_view(&first->key), "it and the keys after it may not be written");
        return code;
    }
    batch->request_keys = (count + 1) / 2;
    if (count == 1) {
        restore_skip_key(batch->job, bytes_view(&first->key), session->answer.message);
        ++*at;
    }
    return CLI_OK;
}

enum cli_exit restore_batch_write(struct restore_batch *batch)
{
    enum cli_exit code = CLI_OK;
    for (size_t at = 0; code == CLI_OK && at < batch->count;) {
        code = write_next(batch, &at);
    }
    empty(batch);
    return code;
}

/* ---- all keys or none ----------------------------------------------------------------------------- */

/* The comparisons did not hold, so the answer has the present state of each key. */
static enum cli_exit note_conflicts(struct restore_batch *batch, const Etcdserverpb__TxnResponse *response)
{
    if (response->n_responses != batch->count) {
        return cli_unreadable();
    }
    for (size_t i = 0; i < batch->count; i++) {
        const Etcdserverpb__ResponseOp *look = response->responses[i];
        if (look->response_case != ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE) {
            return cli_unreadable();
        }
        const Mvccpb__KeyValue *kv = first_pair(look->response_range);
        if (!is_as_seen(&batch->changes[i], kv)) {
            note_kept(batch->job, &batch->changes[i], kv == NULL);
        }
    }
    return batch->job->kept > 0 ? CLI_OK : cli_unreadable();
}

enum cli_exit restore_batch_write_atomically(struct restore_batch *batch)
{
    /* A second try would take the first for a client's change, and report that nothing was written. */
    const struct cli_policy once = {.repeat = REPEAT_IF_NOT_DONE, .expected_refusal = ""};
    struct cli_session *session = batch->session;
    ASSERT(batch->job->is_atomic);
    ASSERT(batch->leases == 0);
    Etcdserverpb__TxnRequest *request = restore_txn_create_atomic(batch->changes, batch->count);
    Etcdserverpb__TxnResponse *response = NULL;
    enum cli_exit code = cli_call(session, METHOD_TXN, &request->base, once, &response);
    mem_free(request);
    if (is_too_large(session) || (code == CLI_FAILED && cli_session_refused_with(session, ERR_TOO_MANY_OPS))) {
        fprintf(stderr, "holdfastctl: the node refuses one transaction (%s), so the keys are written in parts\n",
                escape_line(session->answer.message).text);
        batch->job->is_atomic = false;
        return CLI_OK;
    }
    explain_refusal(session, code);
    if (code == CLI_OK && response->succeeded) {
        batch->job->written += batch->count;
    } else if (code == CLI_OK) {
        code = note_conflicts(batch, response);
    }
    cli_free(response);
    empty(batch);
    return code;
}
