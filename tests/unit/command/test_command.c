/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The encoding of commands is byte for byte the one that command.h describes, because raft.db's views read it too.
 * Decoding gives the same command, and anything else is refused. The leader's stamp is written where the decoder reads
 * it.
 */
#include "suite.h"

#include "command.h"

#include <stdio.h>

static const struct command put = {
    .op = COMMAND_PUT,
    .flags = COMMAND_PREV_KV | COMMAND_IGNORE_LEASE,
    .lease = 0x0102030405060708,
    .key = {.data = (const uint8_t *)"key", .size = 3},
    .value = {.data = (const uint8_t *)"va\0ue", .size = 5},
};

static const struct command delete_range = {
    .op = COMMAND_DELETE_RANGE,
    .flags = COMMAND_PREV_KV,
    .key = {.data = (const uint8_t *)"a", .size = 1},
    .range_end = {.data = (const uint8_t *)"b", .size = 1},
};

static size_t encode(const struct command *c, uint8_t *out, size_t room)
{
    size_t size = command_size(c);
    CU_ASSERT_TRUE_FATAL(size <= room);
    command_encode(c, out);
    return size;
}

static void encoding_is_the_documented_one(void)
{
    uint8_t bytes[64];
    size_t size = encode(&put, bytes, sizeof(bytes));
    static const uint8_t expected[] = {1, 1, 5, 0, 3, 0, 0,   0,   5,   0,   0,   0, 8,   7,
                                       6, 5, 4, 3, 2, 1, 'k', 'e', 'y', 'v', 'a', 0, 'u', 'e'};
    CU_ASSERT_TRUE(view_equal(view_of(bytes, size), view_of(expected, sizeof(expected))));
    size = encode(&delete_range, bytes, sizeof(bytes));
    static const uint8_t second[] = {1, 2, 1, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 'a', 'b'};
    CU_ASSERT_TRUE(view_equal(view_of(bytes, size), view_of(second, sizeof(second))));
}

static bool same(const struct command *a, const struct command *b)
{
    return a->op == b->op && a->flags == b->flags && a->lease == b->lease && view_equal(a->key, b->key) &&
           view_equal(a->value, b->value) && view_equal(a->range_end, b->range_end);
}

static void commands_go_there_and_back(void)
{
    static const struct command *const commands[] = {&put, &delete_range};
    for (size_t i = 0; i < ARRAY_COUNT(commands); i++) {
        uint8_t bytes[64];
        size_t size = encode(commands[i], bytes, sizeof(bytes));
        struct command back;
        CU_ASSERT_EQUAL_FATAL(command_decode(view_of(bytes, size), &back), OK);
        CU_ASSERT_TRUE(same(commands[i], &back));
        uint8_t op = 0;
        uint32_t key_size = 0;
        command_peek(view_of(bytes, size), &op, &key_size);
        CU_ASSERT_EQUAL(op, commands[i]->op);
        CU_ASSERT_EQUAL(key_size, commands[i]->key.size);
    }
    struct command negative = put, back;
    negative.lease = -5;
    uint8_t bytes[64];
    size_t size = encode(&negative, bytes, sizeof(bytes));
    CU_ASSERT_EQUAL(command_decode(view_of(bytes, size), &back), OK);
    CU_ASSERT_EQUAL(back.lease, -5);
}

static enum err decode_exactly(const uint8_t *bytes, size_t size)
{
    uint8_t *exact = mem_dup(bytes, size);
    struct command untouched;
    memset(&untouched, 0x5a, sizeof(untouched));
    struct command c = untouched;
    enum err error = command_decode(view_of(exact, size), &c);
    if (error != OK) {
        CU_ASSERT_EQUAL(memcmp(&c, &untouched, sizeof(c)), 0);
    }
    uint8_t op = 9;
    uint32_t key_size = 9;
    command_peek(view_of(exact, size), &op, &key_size);
    if (error != OK) {
        CU_ASSERT_EQUAL(op, 0);
        CU_ASSERT_EQUAL(key_size, 0);
    }
    mem_free(exact);
    return error;
}

static void every_cut_and_every_tail_is_refused(void)
{
    uint8_t bytes[64] = {0};
    size_t size = encode(&put, bytes, sizeof(bytes));
    for (size_t cut = 0; cut < size; cut++) {
        CU_ASSERT_EQUAL(decode_exactly(bytes, cut), ERR_TRUNCATED);
    }
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), OK);
    CU_ASSERT_EQUAL(decode_exactly(bytes, size + 1), ERR_MALFORMED);
}

static void each_field_is_checked(void)
{
    static const struct {
        size_t at;
        uint8_t put_value, delete_value;
        enum err error;
    } changes[] = {
        {0, 8, 8, ERR_NEWER_FORMAT},    {0, 0, 0, ERR_MALFORMED}, {0, 2, 2, ERR_MALFORMED},
        {1, 0, 0, ERR_MALFORMED},       {1, 3, 3, ERR_MALFORMED}, {1, 14, 14, ERR_MALFORMED},
        {2, 8, 2, ERR_MALFORMED}, /* flags that the operation does not allow */
        {3, 1, 1, ERR_MALFORMED},       {4, 4, 2, ERR_TRUNCATED}, {4, 2, 0, ERR_MALFORMED},
        {7, 0xff, 0xff, ERR_TRUNCATED}, {8, 6, 2, ERR_TRUNCATED}, {11, 0xff, 0xff, ERR_TRUNCATED},
    };
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        uint8_t bytes[64];
        size_t size = encode(&put, bytes, sizeof(bytes));
        bytes[changes[i].at] = changes[i].put_value;
        CU_ASSERT_EQUAL(decode_exactly(bytes, size), changes[i].error);
        size = encode(&delete_range, bytes, sizeof(bytes));
        bytes[changes[i].at] = changes[i].delete_value;
        CU_ASSERT_EQUAL(decode_exactly(bytes, size), changes[i].error);
    }
    uint8_t bytes[64];
    size_t size = encode(&delete_range, bytes, sizeof(bytes));
    bytes[12] = 1; /* a delete has no lease */
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
    /* both sizes at their maximum: their sum must not wrap */
    size = encode(&put, bytes, sizeof(bytes));
    memset(bytes + 4, 0xff, 8);
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_TRUNCATED);
}

/* A newer header may be shorter than ours, so the format is checked first. */
static void newer_format_is_named_before_anything_else(void)
{
    static const uint8_t bytes[] = {COMMAND_FORMAT + 1};
    CU_ASSERT_EQUAL(decode_exactly(bytes, 1), ERR_NEWER_FORMAT);
}

/* ---- operations of format 2 --------------------------------------------------------------------- */

#define STAMP 0x1112131415161718

static const uint8_t two_ids[] = {7, 0, 0, 0, 0, 0, 0, 0, 0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff};

static const struct command newer[] = {
    {.op = COMMAND_TXN,
     .key = {.data = (const uint8_t *)"k", .size = 1},
     .body = {.data = (const uint8_t *)"body", .size = 4}},
    {.op = COMMAND_TXN},
    {.op = COMMAND_COMPACT, .flags = COMMAND_PHYSICAL, .revision = 77},
    {.op = COMMAND_COMPACT, .revision = -1},
    {.op = COMMAND_LEASE_GRANT, .lease_id = -9, .cluster_time_us = STAMP, .ttl_s = 60},
    {.op = COMMAND_LEASE_REVOKE, .lease_id = 5},
    {.op = COMMAND_LEASE_KEEPALIVE, .ids = {.data = two_ids, .size = sizeof(two_ids)}, .cluster_time_us = STAMP},
    {.op = COMMAND_LEASE_EXPIRE, .lease_id = 5, .cluster_time_us = STAMP, .deadline_us = 99},
    {.op = COMMAND_CLOCK, .cluster_time_us = STAMP},
};

static void newer_operations_go_there_and_back(void)
{
    for (size_t i = 0; i < ARRAY_COUNT(newer); i++) {
        uint8_t bytes[64];
        struct command back;
        size_t size = encode(&newer[i], bytes, sizeof(bytes));
        CU_ASSERT_EQUAL(bytes[0], 2);
        CU_ASSERT_EQUAL(bytes[1], newer[i].op);
        CU_ASSERT_EQUAL_FATAL(command_decode(view_of(bytes, size), &back), OK);
        CU_ASSERT_TRUE(same(&newer[i], &back));
        CU_ASSERT_EQUAL(back.cluster_time_us, newer[i].cluster_time_us);
        CU_ASSERT_EQUAL(back.ttl_s, newer[i].ttl_s);
        CU_ASSERT_EQUAL(back.deadline_us, newer[i].deadline_us);
        for (size_t cut = 0; cut < size; cut++) {
            CU_ASSERT_EQUAL(decode_exactly(bytes, cut), ERR_TRUNCATED);
        }
        CU_ASSERT_EQUAL(decode_exactly(bytes, size + 1), ERR_MALFORMED);
        bytes[0] = 1; /* format 1 has only these two operations */
        CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
        bytes[0] = COMMAND_FORMAT + 1;
        CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_NEWER_FORMAT);
    }
    uint8_t bytes[64];
    size_t size = encode(&put, bytes, sizeof(bytes));
    bytes[0] = 2;
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
}

static void ids_of_a_keepalive(void)
{
    const struct command c = {.op = COMMAND_LEASE_KEEPALIVE, .ids = {.data = two_ids, .size = sizeof(two_ids)}};
    CU_ASSERT_EQUAL(command_id_count(&c), 2);
    CU_ASSERT_EQUAL(command_id_at(&c, 0), 7);
    CU_ASSERT_EQUAL(command_id_at(&c, 1), -2);
    uint8_t bytes[64];
    size_t size = encode(&c, bytes, sizeof(bytes));
    CU_ASSERT_EQUAL(size, COMMAND_HEADER_BYTES + 8 + 16);
    bytes[8] = 8 + 12; /* an id and a half */
    CU_ASSERT_EQUAL(decode_exactly(bytes, size - 4), ERR_MALFORMED);
    bytes[8] = 8; /* none at all */
    CU_ASSERT_EQUAL(decode_exactly(bytes, size - 16), ERR_MALFORMED);
    bytes[8] = 4; /* no stamp */
    CU_ASSERT_EQUAL(decode_exactly(bytes, size - 20), ERR_MALFORMED);
}

static void what_an_operation_does_not_have_is_refused(void)
{
    static const struct {
        size_t command, at;
        uint8_t value;
    } changes[] = {
        {0, 2, 1},  {0, 12, 1},                                  /* txn: flags, number */
        {2, 2, 9},                                               /* compact: a flag of another operation */
        {4, 2, 1},  {5, 2, 8},  {6, 2, 1}, {7, 3, 1}, {8, 2, 4}, /* flags */
        {6, 12, 1}, {8, 19, 1},                                  /* number */
    };
    for (size_t i = 0; i < ARRAY_COUNT(changes); i++) {
        uint8_t bytes[64];
        size_t size = encode(&newer[changes[i].command], bytes, sizeof(bytes));
        bytes[changes[i].at] = changes[i].value;
        CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
    }
    /* a key that the operation does not have; it takes one byte from the second field */
    static const size_t keyless[] = {4, 6, 7, 8};
    for (size_t i = 0; i < ARRAY_COUNT(keyless); i++) {
        uint8_t bytes[64];
        size_t size = encode(&newer[keyless[i]], bytes, sizeof(bytes));
        bytes[4]++;
        bytes[8]--;
        CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
    }
    uint8_t bytes[64] = {0};
    size_t size = encode(&newer[5], bytes, sizeof(bytes));
    bytes[8] = 1; /* revoke with a second field */
    CU_ASSERT_EQUAL(decode_exactly(bytes, size + 1), ERR_MALFORMED);
    struct command nobody = newer[4];
    nobody.lease_id = 0;
    size = encode(&nobody, bytes, sizeof(bytes));
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED); /* id 0 is not allowed */
}

static void the_stamp_is_written_where_there_is_room_for_one(void)
{
    for (size_t i = 0; i < ARRAY_COUNT(newer); i++) {
        uint8_t bytes[64] = {0}, before[64];
        struct command back;
        size_t size = encode(&newer[i], bytes, sizeof(bytes));
        memcpy(before, bytes, sizeof(before));
        command_stamp(bytes, size, STAMP + 1);
        CU_ASSERT_EQUAL_FATAL(command_decode(view_of(bytes, size), &back), OK);
        if (newer[i].cluster_time_us != 0) {
            CU_ASSERT_EQUAL(back.cluster_time_us, STAMP + 1);
            back.cluster_time_us = STAMP;
            CU_ASSERT_TRUE(same(&newer[i], &back));
            CU_ASSERT_EQUAL(back.ttl_s, newer[i].ttl_s);
            CU_ASSERT_EQUAL(back.deadline_us, newer[i].deadline_us);
        } else {
            CU_ASSERT_EQUAL(memcmp(before, bytes, sizeof(before)), 0);
        }
    }
    static const struct command *const plain[] = {&put, &delete_range};
    for (size_t i = 0; i < ARRAY_COUNT(plain); i++) {
        uint8_t bytes[64] = {0}, before[64];
        size_t size = encode(plain[i], bytes, sizeof(bytes));
        memcpy(before, bytes, sizeof(before));
        command_stamp(bytes, size, STAMP);
        CU_ASSERT_EQUAL(memcmp(before, bytes, sizeof(before)), 0);
    }
    uint8_t torn[27] = {2, COMMAND_CLOCK};
    uint8_t untouched[27] = {2, COMMAND_CLOCK};
    command_stamp(torn, sizeof(torn), STAMP); /* from a client or a peer: may be any bytes */
    CU_ASSERT_EQUAL(memcmp(torn, untouched, sizeof(torn)), 0);
    uint8_t strange[40] = {2, 200};
    command_stamp(strange, sizeof(strange), STAMP);
    CU_ASSERT_EQUAL(strange[20], 0);
}

static bool txn_grows(struct txn_op *success, struct txn_op *failure)
{
    struct txn_body body = {.success = success,
                            .success_count = success != NULL ? 1 : 0,
                            .failure = failure,
                            .failure_count = failure != NULL ? 1 : 0};
    struct buffer bytes = {0};
    txn_body_encode(&body, &bytes);
    struct command txn = {.op = COMMAND_TXN, .body = view_of(bytes.data, bytes.size)};
    bool grows = command_grows(&txn);
    buffer_free(&bytes);
    return grows;
}

/* What is refused when there is little room: a put in any branch at any depth, but never an operation that removes
 * data. */
static void what_may_need_room(void)
{
    static const enum command_op growing[] = {COMMAND_PUT, COMMAND_LEASE_GRANT};
    static const enum command_op others[] = {COMMAND_DELETE_RANGE,    COMMAND_COMPACT,      COMMAND_LEASE_REVOKE,
                                             COMMAND_LEASE_KEEPALIVE, COMMAND_LEASE_EXPIRE, COMMAND_CLOCK};
    for (size_t i = 0; i < ARRAY_COUNT(growing); i++) {
        CU_ASSERT_TRUE(command_grows(&(struct command){.op = growing[i]}));
    }
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        CU_ASSERT_FALSE(command_grows(&(struct command){.op = others[i]}));
    }
    struct txn_op put_op = {.kind = TXN_PUT, .key = view_of_text("k")};
    struct txn_op removal = {.kind = TXN_DELETE_RANGE, .key = view_of_text("k")};
    struct txn_op range = {.kind = TXN_RANGE, .range = {.key = view_of_text("k")}};
    CU_ASSERT_TRUE(txn_grows(&put_op, NULL));
    CU_ASSERT_TRUE(txn_grows(&removal, &put_op));
    CU_ASSERT_FALSE(txn_grows(&removal, &range));
    CU_ASSERT_FALSE(txn_grows(NULL, NULL));
    struct txn_body inner = {.failure = &put_op, .failure_count = 1};
    struct txn_op nested = {.kind = TXN_TXN, .txn = &inner};
    CU_ASSERT_TRUE(txn_grows(&nested, NULL));
    CU_ASSERT_TRUE(command_grows(&(struct command){.op = COMMAND_TXN, .body = view_of_text("\x01nonsense")}));
}

/* ---- operations of format 4: partitions ---------------------------------------------------------- */

static const struct command of_partitions[] = {
    {.op = COMMAND_MAP, .version = 3, .map = {.data = (const uint8_t *)"\1ap", .size = 3}},
    {.op = COMMAND_BOUND, .revision = 5000},
    {.op = COMMAND_LEADER, .group = 2, .term = 9},
    {.op = COMMAND_PREPARE, .second = {.data = (const uint8_t *)"take", .size = 4}},
    {.op = COMMAND_DECIDE, .second = {.data = (const uint8_t *)"decide", .size = 6}},
    {.op = COMMAND_FINISH, .second = {.data = (const uint8_t *)"outcome", .size = 7}},
    {.op = COMMAND_RESOLVE, .number = 12},
    {.op = COMMAND_TRANSFER, .lease_id = 5},
    {.op = COMMAND_LEASE_JOIN, .lease_id = 5, .second = {.data = (const uint8_t *)"join", .size = 4}},
    {.op = COMMAND_LEASE_COUNT, .lease_id = 5, .second = {.data = (const uint8_t *)"count", .size = 5}},
    {.op = COMMAND_DONE, .number = 12},
};

/* Encodes AT around another command. */
static size_t encode_at(const struct command *inner, int64_t revision, uint8_t *out, size_t room)
{
    uint8_t bytes[64];
    size_t size = encode(inner, bytes, sizeof(bytes));
    return encode(&(struct command){.op = COMMAND_AT, .revision = revision, .inner = view_of(bytes, size)}, out, room);
}

static void operations_of_partitions_go_there_and_back(void)
{
    for (size_t i = 0; i < ARRAY_COUNT(of_partitions); i++) {
        uint8_t bytes[64];
        struct command back;
        size_t size = encode(&of_partitions[i], bytes, sizeof(bytes));
        CU_ASSERT_EQUAL(bytes[0], 4);
        CU_ASSERT_EQUAL(command_feature_level(view_of(bytes, size)), 2);
        CU_ASSERT_EQUAL_FATAL(command_decode(view_of(bytes, size), &back), OK);
        CU_ASSERT_TRUE(same(&of_partitions[i], &back));
        CU_ASSERT_EQUAL(back.term, of_partitions[i].term);
        CU_ASSERT_FALSE(command_grows(&back));
        CU_ASSERT_FALSE(command_takes_revision(view_of(bytes, size)));
        for (size_t cut = 0; cut < size; cut++) {
            CU_ASSERT_EQUAL(decode_exactly(bytes, cut), ERR_TRUNCATED);
        }
        CU_ASSERT_EQUAL(decode_exactly(bytes, size + 1), ERR_MALFORMED);
        bytes[0] = 3; /* no operation has this format */
        CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
    }
}

/* The leader changes only the revision and the inner stamp, at their places in the encoded entry. */
static void a_command_in_at_gets_revision_and_stamp(void)
{
    const struct command *const inner[] = {&put, &delete_range, &newer[0], &newer[5], &newer[7]};
    for (size_t i = 0; i < ARRAY_COUNT(inner); i++) {
        uint8_t bytes[128], inner_bytes[64];
        struct command at, back;
        size_t inner_size = encode(inner[i], inner_bytes, sizeof(inner_bytes));
        size_t size = encode_at(inner[i], 0, bytes, sizeof(bytes));
        CU_ASSERT_TRUE(command_takes_revision(view_of(bytes, size)));
        CU_ASSERT_FALSE(command_takes_revision(view_of(inner_bytes, inner_size)));
        command_set_revision(bytes, size, 0x0102030405);
        command_set_revision(inner_bytes, inner_size, 77); /* no effect */
        command_stamp(bytes, size, STAMP + 1);
        command_stamp(inner_bytes, inner_size, STAMP + 1);
        CU_ASSERT_EQUAL_FATAL(command_decode(view_of(bytes, size), &at), OK);
        CU_ASSERT_EQUAL(at.op, COMMAND_AT);
        CU_ASSERT_EQUAL(at.revision, 0x0102030405);
        CU_ASSERT_TRUE(view_equal(at.inner, view_of(inner_bytes, inner_size)));
        CU_ASSERT_EQUAL_FATAL(command_decode(at.inner, &back), OK);
        CU_ASSERT_TRUE(same(inner[i], &back));
        CU_ASSERT_EQUAL(command_grows(&at), command_grows(inner[i]));
    }
}

/* The columns of raft.db and the metrics of operations show what the command does, not that it is inside AT. */
static void at_shows_its_inner_command(void)
{
    uint8_t bytes[128];
    uint8_t op = 0;
    uint32_t key_size = 0;
    size_t size = encode_at(&put, 7, bytes, sizeof(bytes));
    command_peek(view_of(bytes, size), &op, &key_size);
    CU_ASSERT_EQUAL(op, COMMAND_PUT);
    CU_ASSERT_EQUAL(key_size, put.key.size);
}

/* A command that this version cannot read makes the whole entry unreadable; the leader then asks for its level. */
static void the_inner_command_of_at_is_checked(void)
{
    uint8_t bytes[128];
    size_t size = encode_at(&put, 7, bytes, sizeof(bytes));
    CU_ASSERT_EQUAL(command_feature_level(view_of(bytes, size)), 2);
    bytes[COMMAND_HEADER_BYTES] = COMMAND_FORMAT + 1;
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_NEWER_FORMAT);
    CU_ASSERT_EQUAL(command_feature_level(view_of(bytes, size)), COMMAND_FORMAT + 1 - COMMAND_FORMAT_0_1);
    bytes[COMMAND_HEADER_BYTES] = 4;
    bytes[COMMAND_HEADER_BYTES + 1] = COMMAND_AT; /* AT inside AT */
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
    size = encode(&(struct command){.op = COMMAND_AT, .revision = 7}, bytes, sizeof(bytes)); /* nothing inside */
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
    uint8_t torn[COMMAND_HEADER_BYTES - 1] = {4, COMMAND_AT};
    uint8_t untouched[COMMAND_HEADER_BYTES - 1] = {4, COMMAND_AT};
    command_set_revision(torn, sizeof(torn), STAMP);
    command_stamp(torn, sizeof(torn), STAMP);
    CU_ASSERT_EQUAL(memcmp(torn, untouched, sizeof(torn)), 0);
}

/* Holdfast 0.2 would apply these differently, so the leader must wait for feature level 3. */
static void the_forms_of_0_3_need_their_level(void)
{
    static const enum command_op ops[] = {COMMAND_LEASE_REVOKE, COMMAND_AUTH};
    uint8_t bytes[128];
    for (size_t i = 0; i < ARRAY_COUNT(ops); i++) {
        struct command c = {.op = ops[i], .second = view_of_text("second")};
        struct command back;
        CU_ASSERT_TRUE(command_feature_level(view_of(bytes, encode(&c, bytes, sizeof(bytes)))) < 3);
        c.flags = COMMAND_FORM_0_3;
        CU_ASSERT_EQUAL(command_feature_level(view_of(bytes, encode_at(&c, 7, bytes, sizeof(bytes)))), 3);
        size_t size = encode(&c, bytes, sizeof(bytes));
        CU_ASSERT_EQUAL_FATAL(command_decode(view_of(bytes, size), &back), OK);
        CU_ASSERT_TRUE(view_equal(back.second, c.second));
        bytes[0] = 4;
        CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
    }
}

/* Holdfast 0.3 would ignore the first password of a user. */
static void the_form_of_0_4_needs_its_level(void)
{
    const struct command c = {.op = COMMAND_AUTH, .flags = COMMAND_FORM_0_4, .second = view_of_text("second")};
    uint8_t bytes[128];
    CU_ASSERT_EQUAL(command_feature_level(view_of(bytes, encode_at(&c, 7, bytes, sizeof(bytes)))), 4);
    size_t size = encode(&c, bytes, sizeof(bytes));
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), OK);
    bytes[0] = 5;
    CU_ASSERT_EQUAL(decode_exactly(bytes, size), ERR_MALFORMED);
}

/* Holdfast 0.3 knows no jumps of the clock. */
static void a_mark_with_a_jump_needs_level_4(void)
{
    struct command c = {.op = COMMAND_TIME,
                        .flags = COMMAND_FORM_0_4 | COMMAND_JUMPED_BACK,
                        .revision = 7,
                        .cluster_time_us = 8,
                        .time_ms = 9};
    struct command decoded;
    uint8_t bytes[128];
    size_t size = encode(&c, bytes, sizeof(bytes));
    CU_ASSERT_EQUAL(command_feature_level(view_of(bytes, size)), 4);
    CU_ASSERT_EQUAL_FATAL(command_decode(view_of(bytes, size), &decoded), OK);
    CU_ASSERT_TRUE(decoded.flags == c.flags && decoded.cluster_time_us == 8 && decoded.time_ms == 9);
    c.flags = COMMAND_JUMPED_BACK;
    CU_ASSERT_EQUAL(decode_exactly(bytes, encode(&c, bytes, sizeof(bytes))), ERR_MALFORMED);
}

#define NO_OPERATION (-1)

/* This switch has no default, so the compiler names an operation whose rules are not stated here. */
static int rules_expected(enum command_op op)
{
    switch (op) {
    case COMMAND_PUT:
        return OP_RULE_REVISION | OP_RULE_RIGHTS | OP_RULE_REFUSED | OP_RULE_BLOCKED | OP_RULE_KEY;
    case COMMAND_DELETE_RANGE:
        return OP_RULE_REVISION | OP_RULE_RIGHTS | OP_RULE_REFUSED | OP_RULE_BLOCKED | OP_RULE_RANGE;
    case COMMAND_TXN: /* its keys are checked when its body is decoded */
        return OP_RULE_REVISION | OP_RULE_RIGHTS | OP_RULE_REFUSED | OP_RULE_BLOCKED;
    case COMMAND_COMPACT:
        return OP_RULE_REVISION | OP_RULE_REFUSED | OP_RULE_BLOCKED;
    case COMMAND_LEASE_GRANT:
        return OP_RULE_REVISION | OP_RULE_RIGHTS;
    case COMMAND_LEASE_REVOKE:
        return OP_RULE_REVISION | OP_RULE_RIGHTS | OP_RULE_REFUSED;
    case COMMAND_LEASE_KEEPALIVE:
    case COMMAND_BACKUP:
        return OP_RULE_NO_AT;
    case COMMAND_LEASE_EXPIRE:
        return OP_RULE_REVISION | OP_RULE_REFUSED;
    case COMMAND_PREPARE:
    case COMMAND_DECIDE:
    case COMMAND_TRANSFER:
    case COMMAND_RECOVERY:
        return OP_RULE_BLOCKED;
    case COMMAND_AUTH:
        return OP_RULE_RIGHTS;
    case COMMAND_CLOCK:
    case COMMAND_AT:
    case COMMAND_MAP:
    case COMMAND_BOUND:
    case COMMAND_LEADER:
    case COMMAND_FINISH:
    case COMMAND_RESOLVE:
    case COMMAND_LEASE_JOIN:
    case COMMAND_LEASE_COUNT:
    case COMMAND_DONE:
    case COMMAND_TIME:
    case COMMAND_CHECKED:
        return 0;
    }
    return NO_OPERATION;
}

/* An operation without a row in `shapes` has no format, so it cannot be decoded. */
static bool has_row(enum command_op op)
{
    uint8_t inner[64], bytes[128];
    struct command c = {.op = op, .number = 1, .second = view_of(inner, encode(&put, inner, sizeof(inner)))};
    c.second.size = op == COMMAND_LEASE_KEEPALIVE ? sizeof(uint64_t) : c.second.size;
    return decode_exactly(bytes, encode(&c, bytes, sizeof(bytes))) == OK;
}

static void each_operation_has_its_row_and_its_rules(void)
{
    for (unsigned op = 0; op <= UINT8_MAX; op++) {
        int expected = rules_expected((enum command_op)op), found = 0;
        for (int rule = 1; rule <= UINT8_MAX; rule *= 2) {
            found |= command_has_rule(op, (enum command_rule)rule) ? rule : 0;
        }
        bool right = expected == NO_OPERATION ? found == 0 : found == expected && has_row((enum command_op)op);
        if (!right) {
            printf("operation %u: its row in shapes is missing, or has other rules\n", op);
        }
        CU_ASSERT_TRUE(right);
    }
}

SUITE("base command", TEST(each_operation_has_its_row_and_its_rules), TEST(encoding_is_the_documented_one),
      TEST(commands_go_there_and_back), TEST(every_cut_and_every_tail_is_refused), TEST(each_field_is_checked),
      TEST(newer_format_is_named_before_anything_else), TEST(newer_operations_go_there_and_back),
      TEST(ids_of_a_keepalive), TEST(what_an_operation_does_not_have_is_refused),
      TEST(the_stamp_is_written_where_there_is_room_for_one), TEST(what_may_need_room),
      TEST(operations_of_partitions_go_there_and_back), TEST(a_command_in_at_gets_revision_and_stamp),
      TEST(at_shows_its_inner_command), TEST(the_inner_command_of_at_is_checked),
      TEST(the_forms_of_0_3_need_their_level), TEST(the_form_of_0_4_needs_its_level),
      TEST(a_mark_with_a_jump_needs_level_4))
