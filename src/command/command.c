/* SPDX-License-Identifier: Apache-2.0 */
/*
 * command.c: encodes and decodes commands in the flat format of command.h.
 *
 * The views of raft.db read the format too (SQL substr at fixed positions), so a change of it is a new COMMAND_FORMAT.
 * src/kv applies the commands.
 *
 * Invariants
 *  1. command_decode accepts exactly what command_encode writes: no trailing bytes, no unknown flag. So every node
 *     decodes an entry in the same way, even if a client or a torn write made it invalid.
 */
#include "command.h"

#include "feature.h"
#include <endian.h>
#include <string.h>

/* The rules and the encoding of an operation. */
struct shape {
    uint16_t flags; /* allowed flags */
    uint8_t rules;  /* enum command_rule */
    uint8_t format;
    bool number;       /* the number may be other than 0 */
    bool number_not_0; /* ... and must be */
    bool key;          /* the key may be other than empty */
    bool bytes;        /* the second field contains bytes from the caller */
    bool stamp;        /* the second field begins with a stamp ... */
    uint8_t extra;     /* ... and this many more bytes of numbers */
    bool tail;         /* ... and then bytes from the caller, at least one ... */
    bool ids;          /* ... which are lease ids */
};

/* A change of keys for a client. */
#define WRITE_RULES (OP_RULE_REVISION | OP_RULE_RIGHTS | OP_RULE_REFUSED | OP_RULE_BLOCKED)

static const struct shape shapes[] = {
    [COMMAND_PUT] = {.rules = WRITE_RULES | OP_RULE_KEY,
                     .format = 1,
                     .flags = COMMAND_PREV_KV | COMMAND_IGNORE_VALUE | COMMAND_IGNORE_LEASE,
                     .number = true,
                     .key = true,
                     .bytes = true},
    [COMMAND_DELETE_RANGE] =
        {.rules = WRITE_RULES | OP_RULE_RANGE, .format = 1, .flags = COMMAND_PREV_KV, .key = true, .bytes = true},
    [COMMAND_TXN] = {.rules = WRITE_RULES, .format = 2, .key = true, .bytes = true},
    [COMMAND_COMPACT] = {.rules = OP_RULE_REVISION | OP_RULE_REFUSED | OP_RULE_BLOCKED,
                         .format = 2,
                         .flags = COMMAND_PHYSICAL,
                         .number = true},
    [COMMAND_LEASE_GRANT] = {.rules = OP_RULE_REVISION | OP_RULE_RIGHTS,
                             .format = 2,
                             .number = true,
                             .number_not_0 = true,
                             .stamp = true,
                             .extra = 8},
    [COMMAND_LEASE_REVOKE] = {.rules = OP_RULE_REVISION | OP_RULE_RIGHTS | OP_RULE_REFUSED,
                              .format = 2,
                              .flags = COMMAND_WIDE,
                              .number = true},
    [COMMAND_LEASE_KEEPALIVE] = {.rules = OP_RULE_NO_AT, .format = 2, .stamp = true, .tail = true, .ids = true},
    [COMMAND_LEASE_EXPIRE] = {.rules = OP_RULE_REVISION | OP_RULE_REFUSED,
                              .format = 2,
                              .flags = COMMAND_WIDE,
                              .number = true,
                              .stamp = true,
                              .extra = 8},
    [COMMAND_CLOCK] = {.format = 2, .stamp = true},
    [COMMAND_AT] = {.format = 4, .number = true, .bytes = true},
    [COMMAND_MAP] = {.format = 4, .number = true, .bytes = true},
    [COMMAND_BOUND] = {.format = 4, .number = true, .number_not_0 = true},
    [COMMAND_LEADER] = {.format = 4, .number = true, .extra = 8},
    [COMMAND_PREPARE] = {.rules = OP_RULE_BLOCKED, .format = 4, .flags = COMMAND_GROWS, .bytes = true},
    [COMMAND_DECIDE] = {.rules = OP_RULE_BLOCKED, .format = 4, .flags = COMMAND_GROWS | COMMAND_WIDE, .bytes = true},
    [COMMAND_FINISH] = {.format = 4, .bytes = true},
    [COMMAND_RESOLVE] = {.format = 4, .number = true, .number_not_0 = true},
    [COMMAND_TRANSFER] = {.rules = OP_RULE_BLOCKED, .format = 4, .number = true, .number_not_0 = true, .bytes = true},
    [COMMAND_LEASE_JOIN] = {.format = 4, .number = true, .number_not_0 = true, .bytes = true},
    [COMMAND_LEASE_COUNT] = {.format = 4, .number = true, .number_not_0 = true, .bytes = true},
    [COMMAND_DONE] = {.format = 4, .number = true, .number_not_0 = true},
    [COMMAND_TIME] = {.format = 5, .number = true, .number_not_0 = true, .extra = 8},
    [COMMAND_BACKUP] =
        {.rules = OP_RULE_NO_AT, .format = 5, .flags = COMMAND_RESIGN, .number = true, .stamp = true, .tail = true},
    [COMMAND_RECOVERY] = {.rules = OP_RULE_BLOCKED, .format = 7, .number = true, .bytes = true},
    [COMMAND_AUTH] = {.rules = OP_RULE_RIGHTS, .format = 4, .bytes = true},
    [COMMAND_CHECKED] = {.format = 4, .number = true, .number_not_0 = true, .bytes = true},
};

/* The encodings with COMMAND_FORM_0_4. An operation without a row has no such form. */
static const struct shape shapes_0_4[ARRAY_COUNT(shapes)] = {
    [COMMAND_TXN] = {.format = 6, .flags = COMMAND_FORM_0_4, .key = true, .extra = RECEIPT_NAME_BYTES, .tail = true},
    [COMMAND_LEASE_GRANT] = {.format = 6, .flags = COMMAND_FORM_0_4, .number = true, .stamp = true, .extra = 8},
    [COMMAND_PREPARE] = {.format = 6, .flags = COMMAND_FORM_0_4, .bytes = true},
    [COMMAND_DECIDE] = {.format = 6, .flags = COMMAND_FORM_0_4, .bytes = true},
    [COMMAND_TRANSFER] = {.format = 6, .flags = COMMAND_FORM_0_4, .number = true, .number_not_0 = true, .bytes = true},
    [COMMAND_TIME] = {.format = 6,
                      .flags = COMMAND_FORM_0_4 | COMMAND_JUMPED_FORWARD | COMMAND_JUMPED_BACK,
                      .number = true,
                      .number_not_0 = true,
                      .stamp = true,
                      .extra = 8},
    [COMMAND_AUTH] = {.format = 6, .flags = COMMAND_FORM_0_4, .bytes = true},
};

static const struct shape *shape_of(enum command_op op, uint16_t flags)
{
    static const struct shape revoke = {
        .format = 5, .flags = COMMAND_FORM_0_3 | COMMAND_WIDE, .number = true, .bytes = true};
    static const struct shape auth = {.format = 5, .flags = COMMAND_FORM_0_3, .bytes = true};
    ASSERT(op >= COMMAND_PUT);
    ASSERT(op < ARRAY_COUNT(shapes));
    if ((flags & COMMAND_FORM_0_4) != 0 && shapes_0_4[op].format != 0) {
        return &shapes_0_4[op];
    }
    if ((flags & COMMAND_FORM_0_3) != 0 && (op == COMMAND_LEASE_REVOKE || op == COMMAND_AUTH)) {
        return op == COMMAND_AUTH ? &auth : &revoke;
    }
    return &shapes[op];
}

/* The size of the numbers at the beginning of the second field. */
static size_t numbers_size(const struct shape *shape)
{
    return (shape->stamp ? (size_t)COMMAND_STAMP_BYTES : 0) + shape->extra;
}

static size_t second_size(const struct command *c, const struct shape *shape)
{
    if (shape->bytes) {
        return c->second.size;
    }
    return numbers_size(shape) + (shape->tail ? c->second.size : 0);
}

static size_t key_size_of(const struct command *c, const struct shape *shape)
{
    return shape->key ? c->key.size : 0;
}

size_t command_size(const struct command *c)
{
    const struct shape *shape = shape_of(c->op, c->flags);
    return COMMAND_HEADER_BYTES + key_size_of(c, shape) + second_size(c, shape);
}

static uint8_t *append(uint8_t *out, const void *bytes, size_t size)
{
    if (size > 0) {
        memcpy(out, bytes, size);
    }
    return out + size;
}

static uint8_t *append_u64(uint8_t *out, uint64_t value)
{
    uint64_t wire = htole64(value);
    return append(out, &wire, sizeof(wire));
}

void command_encode(const struct command *c, uint8_t *out)
{
    const struct shape *shape = shape_of(c->op, c->flags);
    size_t second = second_size(c, shape);
    size_t key_size = key_size_of(c, shape);
    ASSERT(key_size <= UINT32_MAX);
    ASSERT(second <= UINT32_MAX);
    ASSERT(!shape->ids || (c->ids.size > 0 && c->ids.size % sizeof(uint64_t) == 0));
    uint16_t flags = htole16(c->flags);
    uint32_t wire_key_size = htole32((uint32_t)key_size);
    uint32_t wire_second_size = htole32((uint32_t)second);
    *out++ = shape->format;
    *out++ = (uint8_t)c->op;
    out = append(out, &flags, sizeof(flags));
    out = append(out, &wire_key_size, sizeof(wire_key_size));
    out = append(out, &wire_second_size, sizeof(wire_second_size));
    out = append_u64(out, shape->number ? (uint64_t)c->number : 0);
    out = append(out, c->key.data, key_size);
    if (shape->bytes) {
        (void)append(out, c->second.data, second);
        return;
    }
    if (shape->stamp) {
        out = append_u64(out, c->cluster_time_us);
    }
    if (c->op == COMMAND_LEADER) {
        (void)append_u64(out, c->term);
    } else if (c->op == COMMAND_LEASE_GRANT) {
        (void)append_u64(out, (uint64_t)c->ttl_s);
    } else if (c->op == COMMAND_LEASE_EXPIRE) {
        (void)append_u64(out, c->deadline_us);
    } else if (c->op == COMMAND_TIME) {
        (void)append_u64(out, (uint64_t)c->time_ms);
    } else if (c->op == COMMAND_TXN) {
        out = append_u64(append_u64(out, c->receipt.request[0]), c->receipt.request[1]);
        out = append_u64(append_u64(out, c->receipt.user), c->receipt.fingerprint);
    }
    if (shape->tail) {
        (void)append(out, c->second.data, c->second.size);
    }
}

/* Decodes the second field of an operation that has numbers there, or nothing. */
static enum err decode_numbers(struct view second, const struct shape *shape, struct command *out)
{
    size_t fixed = numbers_size(shape);
    if (second.size < fixed || shape->tail != (second.size > fixed)) {
        return ERR_MALFORMED;
    }
    struct view rest = view_of(second.data + fixed, second.size - fixed);
    if (shape->ids && rest.size % sizeof(uint64_t) != 0) {
        return ERR_MALFORMED;
    }
    struct reader r = {.data = second.data, .size = fixed, .failed = false};
    if (shape->stamp) {
        out->cluster_time_us = reader_u64(&r);
    }
    if (out->op == COMMAND_LEADER) {
        out->term = reader_u64(&r);
    } else if (out->op == COMMAND_LEASE_GRANT) {
        out->ttl_s = (int64_t)reader_u64(&r);
    } else if (out->op == COMMAND_LEASE_EXPIRE) {
        out->deadline_us = reader_u64(&r);
    } else if (out->op == COMMAND_TIME) {
        out->time_ms = (int64_t)reader_u64(&r);
    } else if (out->op == COMMAND_TXN) {
        out->receipt = receipt_name_decode(&r);
    }
    if (shape->tail) {
        out->second = rest;
    }
    return OK;
}

static bool has_inner(unsigned op)
{
    return op == COMMAND_AT || op == COMMAND_CHECKED;
}

/* The header of an inner command, which cannot have an inner command itself. */
static enum err check_inner(struct view inner)
{
    if (inner.size > 0 && inner.data[0] > COMMAND_FORMAT) {
        return ERR_NEWER_FORMAT;
    }
    return inner.size < COMMAND_HEADER_BYTES || has_inner(inner.data[1]) ? ERR_MALFORMED : OK;
}

enum err command_decode(struct view in, struct command *out)
{
    if (in.size < 1) {
        return ERR_TRUNCATED;
    }
    if (in.data[0] > COMMAND_FORMAT) { /* check this before the size: a newer header may be shorter */
        return ERR_NEWER_FORMAT;
    }
    if (in.data[0] == 0) {
        return ERR_MALFORMED;
    }
    if (in.size < COMMAND_HEADER_BYTES) {
        return ERR_TRUNCATED;
    }
    struct reader r = {.data = in.data + 1, .size = in.size - 1, .failed = false};
    uint8_t op = reader_u8(&r);
    uint16_t flags = reader_u16(&r);
    uint32_t key_size = reader_u32(&r);
    uint32_t size = reader_u32(&r);
    int64_t number = (int64_t)reader_u64(&r);
    uint64_t expected = (uint64_t)key_size + size;
    if (r.size < expected) {
        return ERR_TRUNCATED;
    }
    if (r.size > expected || op < COMMAND_PUT || op >= ARRAY_COUNT(shapes)) {
        return ERR_MALFORMED;
    }
    const struct shape *shape = shape_of((enum command_op)op, flags);
    if (in.data[0] != shape->format || (flags & ~shape->flags) != 0 || (!shape->number && number != 0) ||
        (shape->number_not_0 && number == 0) || (!shape->key && key_size > 0)) {
        return ERR_MALFORMED;
    }
    struct command decoded = {
        .op = (enum command_op)op,
        .flags = flags,
        .number = number,
        .key = view_of(r.data, key_size),
    };
    struct view second = view_of(r.data + key_size, size);
    enum err error = OK;
    if (!shape->bytes) {
        error = decode_numbers(second, shape, &decoded);
    } else {
        decoded.second = second;
        error = has_inner(op) ? check_inner(second) : OK;
    }
    if (error == OK) {
        *out = decoded;
    }
    return error;
}

struct view command_innermost(struct view in)
{
    bool outer = in.size >= COMMAND_HEADER_BYTES && has_inner(in.data[1]) && in.data[0] == shapes[in.data[1]].format;
    return outer ? view_of(in.data + COMMAND_HEADER_BYTES, in.size - COMMAND_HEADER_BYTES) : in;
}

static unsigned level_of(struct view in)
{
    return in.size > 0 && in.data[0] > COMMAND_FORMAT_0_1 ? in.data[0] - COMMAND_FORMAT_0_1 : 0;
}

unsigned command_feature_level(struct view in)
{
    struct view innermost = command_innermost(in);
    struct command c;
    if (innermost.size > 1 && innermost.data[1] == COMMAND_MAP && command_decode(innermost, &c) == OK &&
        c.map.size > 0 && c.map.data[0] > 2) {
        return FEATURE_LEVEL_0_6; /* a map begins with its own format, and holdfast 0.5 reads only the first two */
    }
    unsigned outer = level_of(in);
    unsigned inner = level_of(innermost);
    return MAX(inner, outer);
}

void command_peek(struct view in, uint8_t *op, uint32_t *key_size)
{
    struct command c;
    enum err error = command_decode(in, &c);
    if (error == OK && has_inner(c.op)) {
        error = command_decode(c.inner, &c);
    }
    if (error != OK) {
        *op = 0;
        *key_size = 0;
        return;
    }
    *op = (uint8_t)c.op;
    *key_size = (uint32_t)c.key.size;
}

void command_stamp(uint8_t *encoded, size_t size, uint64_t cluster_time_us)
{
    size_t outer = size - command_innermost(view_of(encoded, size)).size;
    encoded += outer;
    size -= outer;
    if (size < COMMAND_STAMP_AT + COMMAND_STAMP_BYTES || encoded[0] == 0 || encoded[0] > COMMAND_FORMAT ||
        encoded[1] >= ARRAY_COUNT(shapes) || !shapes[encoded[1]].stamp) {
        return;
    }
    (void)append_u64(encoded + COMMAND_STAMP_AT, cluster_time_us);
}

bool command_has_rule(unsigned op, enum command_rule rule)
{
    return op < ARRAY_COUNT(shapes) && (shapes[op].rules & rule) != 0;
}

bool command_takes_revision(struct view in)
{
    return in.size >= COMMAND_HEADER_BYTES && in.data[0] == shapes[COMMAND_AT].format && in.data[1] == COMMAND_AT;
}

struct bytes command_bytes(const struct command *c)
{
    struct bytes out = {.size = command_size(c)};
    out.data = mem_alloc(out.size);
    command_encode(c, out.data);
    return out;
}

struct bytes command_at(struct view inner, uint64_t checked_index)
{
    return command_bytes(&(struct command){.op = COMMAND_AT, .number = (int64_t)checked_index, .inner = inner});
}

uint64_t command_checked_index(struct view in)
{
    if (!command_takes_revision(in)) {
        return 0;
    }
    struct reader number = {.data = in.data + COMMAND_NUMBER_AT, .size = in.size - COMMAND_NUMBER_AT};
    return reader_u64(&number);
}

uint32_t command_revision_count(struct view in)
{
    if (!command_takes_revision(in)) {
        return 0;
    }
    struct view inner = command_innermost(in);
    struct reader r = {.data = inner.data, .size = inner.size};
    (void)reader_u8(&r); /* the format */
    if (reader_u8(&r) == COMMAND_COMPACT) {
        return 0;
    }
    return (reader_u16(&r) & COMMAND_WIDE) != 0 ? COMMAND_WIDE_REVISIONS : 1;
}

void command_set_revision(uint8_t *encoded, size_t size, int64_t revision)
{
    if (command_takes_revision(view_of(encoded, size))) {
        (void)append_u64(encoded + COMMAND_NUMBER_AT, (uint64_t)revision);
    }
}

int64_t command_id_at(const struct command *c, size_t at)
{
    ASSERT(at < command_id_count(c));
    uint64_t wire = 0;
    memcpy(&wire, c->ids.data + at * sizeof(wire), sizeof(wire));
    return (int64_t)le64toh(wire);
}

bool command_grows(const struct command *c)
{
    struct command inner;
    if (has_inner(c->op)) {
        if (command_decode(c->inner, &inner) != OK) {
            return true;
        }
        c = &inner;
    }
    switch (c->op) {
    case COMMAND_PUT:
    case COMMAND_LEASE_GRANT:
        return true;
    case COMMAND_TXN: {
        struct txn_body *body = NULL;
        if (txn_body_decode(c->body, &body) != OK) {
            return true;
        }
        bool puts = txn_body_puts(body);
        mem_free(body);
        return puts;
    }
    case COMMAND_AT: /* an inner command must not have an inner one, so it counts as unreadable */
    case COMMAND_CHECKED:
        return true;
    case COMMAND_DELETE_RANGE:
    case COMMAND_COMPACT:
    case COMMAND_LEASE_REVOKE:
    case COMMAND_LEASE_KEEPALIVE:
    case COMMAND_LEASE_EXPIRE:
    case COMMAND_CLOCK:
    case COMMAND_PREPARE:
    case COMMAND_DECIDE:
        return (c->flags & COMMAND_GROWS) != 0;
    case COMMAND_MAP: /* the few rows of these are replaced again and again */
    case COMMAND_BOUND:
    case COMMAND_LEADER:
    case COMMAND_FINISH:
    case COMMAND_RESOLVE:
    case COMMAND_TRANSFER:
    case COMMAND_LEASE_JOIN:
    case COMMAND_LEASE_COUNT:
    case COMMAND_DONE:
    case COMMAND_TIME: /* the number of marks is limited */
    case COMMAND_BACKUP:
    case COMMAND_RECOVERY:
    case COMMAND_AUTH: /* an operator must be able to take a right away when the disk is full */
        return false;
    }
    return true;
}
