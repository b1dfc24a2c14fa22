/* SPDX-License-Identifier: Apache-2.0 */
/* web_write.c: see web_write.h. */
#include "web_write.h"

#include "base/sha256.h"

#include <stdio.h>
#include <string.h>

#define COMPARES_MAX (2 + REST_TAGS_MAX)

static struct view view_in(const struct buffer *b)
{
    return view_of(b->data, b->size);
}

/* Whether the command needs COMMAND_FORM_0_4. */
static bool needs_form_0_4(const struct rest_request *r)
{
    return r->verb == REST_ADD || r->idempotency_key.size > 0;
}

/* ---- receipts --------------------------------------------------------------------------------------- */

static void encode_tags(const struct rest_tags *tags, struct buffer *out)
{
    buffer_u8(out, tags->any ? 1 : 0);
    buffer_u8(out, (uint8_t)tags->count);
    for (size_t i = 0; i < tags->count; i++) {
        buffer_u64(out, (uint64_t)tags->revisions[i]);
    }
}

/* A repetition may come to a node of another version, so what is hashed here must not change. */
static struct receipt_name receipt_of(const struct rest_request *r, struct view value)
{
    struct receipt_name name = {0};
    struct buffer input = {0};
    uint8_t digest[SHA256_BYTES];
    struct sha256 sha;
    buffer_view(&input, view_in(&r->key));
    buffer_view(&input, view_in(&r->idempotency_key));
    sha256_start(&sha);
    sha256_add(&sha, view_in(&input));
    sha256_finish(&sha, digest);
    struct reader in = {.data = digest, .size = sizeof(digest)};
    name.request[0] = reader_u64(&in);
    name.request[1] = reader_u64(&in) | 1;

    input.size = 0;
    buffer_u8(&input, (uint8_t)r->verb);
    buffer_u8(&input, r->prefix ? 1 : 0);
    buffer_u64(&input, (uint64_t)r->ttl_s);
    buffer_u64(&input, r->ttl_s == 0 ? (uint64_t)r->lease : 0); /* a repetition may get another shared lease */
    buffer_u64(&input, (uint64_t)r->addend);
    encode_tags(&r->if_match, &input);
    encode_tags(&r->if_none_match, &input);
    buffer_u64(&input, checksum64(value));
    name.fingerprint = checksum64(view_in(&input));
    buffer_free(&input);
    return name;
}

/* ---- commands --------------------------------------------------------------------------------------- */

static size_t compares_of(const struct rest_request *r, struct txn_compare compares[COMPARES_MAX])
{
    struct view key = view_in(&r->key);
    size_t count = 0;
    ASSERT(r->if_match.count <= 1);
    if (r->if_match.any) {
        compares[count++] = (struct txn_compare){.result = TXN_GREATER, .target = TXN_VERSION, .key = key};
    } else if (r->if_match.count == 1) {
        compares[count++] = (struct txn_compare){
            .result = TXN_EQUAL, .target = TXN_MOD, .key = key, .number = r->if_match.revisions[0]};
    }
    if (r->if_none_match.any) {
        compares[count++] = (struct txn_compare){.result = TXN_EQUAL, .target = TXN_VERSION, .key = key};
    }
    for (size_t i = 0; i < r->if_none_match.count; i++) {
        compares[count++] = (struct txn_compare){
            .result = TXN_NOT_EQUAL, .target = TXN_MOD, .key = key, .number = r->if_none_match.revisions[i]};
    }
    return count;
}

static struct command command_of(const struct rest_request *r, struct view key, const struct txn_body *body,
                                 struct view value, struct buffer *room)
{
    txn_body_encode(body, room);
    struct command command = {.op = COMMAND_TXN, .key = key, .body = view_in(room)};
    command.flags = needs_form_0_4(r) ? COMMAND_FORM_0_4 : 0;
    if (r->idempotency_key.size > 0) {
        command.receipt = receipt_of(r, value);
    }
    return command;
}

static struct command txn_of(const struct rest_request *r, struct txn_op *write, struct view value, struct buffer *room)
{
    struct txn_compare compares[COMPARES_MAX];
    struct txn_op read = {.kind = TXN_RANGE, .range = {.key = write->key, .keys_only = true}};
    struct txn_body body = {.compares = compares, .success = write, .success_count = 1, .failure = &read};
    body.compare_count = compares_of(r, compares);
    body.failure_count = body.compare_count > 0 ? 1 : 0; /* a write without conditions needs no right to read */
    return command_of(r, write->key, &body, value, room);
}

struct command rest_write_command(const struct rest_request *r, struct view value, struct buffer *room)
{
    char addend[REST_NUMBER_MAX];
    struct txn_op write = {.kind = TXN_PUT, .key = view_in(&r->key), .value = value, .lease = r->lease};
    ASSERT(r->verb != REST_GET);
    if (r->verb == REST_DELETE) {
        write = (struct txn_op){.kind = TXN_DELETE_RANGE, .key = write.key, .range_end = view_in(&r->range_end)};
    } else if (r->verb == REST_ADD) {
        (void)snprintf(addend, sizeof(addend), "%" PRId64, r->addend);
        write.value = view_of_text(addend);
        write.flags = COMMAND_ADD;
    }
    if (r->if_match.given || r->if_none_match.given || needs_form_0_4(r)) {
        return txn_of(r, &write, value, room);
    }
    if (r->verb == REST_DELETE) {
        return (struct command){.op = COMMAND_DELETE_RANGE, .key = write.key, .range_end = write.range_end};
    }
    return (struct command){.op = COMMAND_PUT, .key = write.key, .value = value, .lease = r->lease};
}

/* Deletes nothing, in the group of the request's first key. */
static struct txn_op empty_delete_of(const struct rest_request *r)
{
    struct txn_op nothing = {.kind = TXN_DELETE_RANGE, .key = view_in(&r->key), .range_end = view_in(&r->key)};
    if (r->key.size == 1 && r->key.data[0] == 0) {
        /* A range_end of one zero byte would mean all keys. This range is empty, too, and begins within the prefix. */
        nothing.key = nothing.range_end = view_of("\0\0", 2);
    }
    return nothing;
}

struct command rest_write_recall(const struct rest_request *r, struct buffer *room)
{
    ASSERT(r->verb == REST_DELETE);
    ASSERT(r->idempotency_key.size > 0);
    struct txn_op nothing = empty_delete_of(r);
    return txn_of(r, &nothing, view_of(NULL, 0), room);
}

enum err rest_write_rejection(const struct rest_request *r)
{
    return r->verb == REST_DELETE ? ERR_TOO_MANY_OPS : ERR_LEASE_NOT_FOUND;
}

struct command rest_write_reject(const struct rest_request *r, struct view value, struct buffer *room)
{
    ASSERT(r->idempotency_key.size > 0);
    struct txn_op nothing = empty_delete_of(r);
    struct txn_compare never = {.result = TXN_LESS, .target = TXN_VERSION, .key = nothing.key};
    const struct txn_body body = {.compares = &never, .compare_count = 1, .failure = &nothing, .failure_count = 1};
    return command_of(r, nothing.key, &body, value, room);
}

/* ---- results ---------------------------------------------------------------------------------------- */

struct rest_outcome rest_write_outcome(const struct result *result)
{
    if (result->response_count == 0) {
        return (struct rest_outcome){.done = true, .revision = result->revision, .deleted = result->count};
    }
    const struct result *inner = result->responses[0].result;
    struct rest_outcome outcome = {.done = result->succeeded, .revision = inner->revision, .deleted = inner->count};
    outcome.is_rejected = !result->succeeded && result->responses[0].kind == TXN_DELETE_RANGE;
    if (inner->kv_count > 0) {
        struct view value = inner->kvs[0].value;
        outcome.has_pair = true;
        outcome.pair = inner->kvs[0];
        outcome.pair.key = outcome.pair.value = view_of(NULL, 0);
        if (value.size > 0) {
            memcpy(outcome.counter, value.data, MIN(value.size, sizeof(outcome.counter) - 1));
        }
    }
    return outcome;
}
