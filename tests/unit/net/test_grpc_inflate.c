/* SPDX-License-Identifier: Apache-2.0 */
/*
 * test_grpc_inflate.c: compressed messages are returned completely or not at all, and never exceed the limit.
 */
#define ZLIB_CONST /* zlib declares its input const */

#include "base.h"
#include "suite.h"

#include "net/grpc_inflate.h"

#include <zlib.h>

static void compress_with(int window_bits, struct view in, struct buffer *out)
{
    z_stream z = {.next_in = in.data, .avail_in = (unsigned)in.size};
    CU_ASSERT_EQUAL_FATAL(deflateInit2(&z, 9, Z_DEFLATED, window_bits, 8, Z_DEFAULT_STRATEGY), Z_OK);
    size_t room = deflateBound(&z, in.size);
    size_t start = out->size;
    z.next_out = buffer_extend(out, room);
    z.avail_out = (unsigned)room;
    CU_ASSERT_EQUAL_FATAL(deflate(&z, Z_FINISH), Z_STREAM_END);
    out->size = start + z.total_out;
    (void)deflateEnd(&z);
}

static const struct {
    enum grpc_encoding encoding;
    int window_bits;
} kinds[] = {{GRPC_ENCODING_GZIP, MAX_WBITS + 16}, {GRPC_ENCODING_DEFLATE, MAX_WBITS}};

/* Sizes around the step by which the output grows, and an empty message. */
static void gives_back_what_was_compressed(void)
{
    static const size_t sizes[] = {0, 1, 16383, 16384, 16385, 300000};
    for (size_t k = 0; k < ARRAY_COUNT(kinds); k++) {
        for (size_t i = 0; i < ARRAY_COUNT(sizes); i++) {
            struct buffer plain = {0};
            for (size_t at = 0; at < sizes[i]; at++) {
                buffer_u8(&plain, (uint8_t)(at * at >> 7));
            }
            struct buffer small = {0};
            struct buffer out = {0};
            buffer_append(&out, "before", 6);
            compress_with(kinds[k].window_bits, view_of(plain.data, plain.size), &small);
            struct view in = view_of(small.data, small.size);
            CU_ASSERT_EQUAL(grpc_inflate(kinds[k].encoding, in, plain.size, NULL, NULL, &out), OK);
            CU_ASSERT_TRUE(view_equal(view_of(out.data + 6, out.size - 6), view_of(plain.data, plain.size)));
            if (plain.size > 0) {
                CU_ASSERT_EQUAL(grpc_inflate(kinds[k].encoding, in, plain.size - 1, NULL, NULL, &out), ERR_TOO_LARGE);
                CU_ASSERT_EQUAL(out.size, 6 + plain.size);
            }
            buffer_free(&out);
            buffer_free(&small);
            buffer_free(&plain);
        }
    }
}

static bool charge_from(void *context, size_t bytes)
{
    size_t *left = context;
    if (bytes > *left) {
        return false;
    }
    *left -= bytes;
    return true;
}

/* 64 MiB of zeros are 64 KiB compressed: no more memory is used than the limit allows. */
static void stops_at_the_bound(void)
{
    struct buffer plain = {0};
    struct buffer small = {0};
    struct buffer out = {0};
    size_t size = (size_t)64 * 1024 * 1024;
    memset(buffer_extend(&plain, size), 0, size);
    compress_with(MAX_WBITS + 16, view_of(plain.data, plain.size), &small);
    buffer_free(&plain);
    CU_ASSERT_TRUE(small.size < 70000);
    CU_ASSERT_EQUAL(grpc_inflate(GRPC_ENCODING_GZIP, view_of(small.data, small.size), 100000, NULL, NULL, &out),
                    ERR_TOO_LARGE);
    size_t credits = 100000;
    CU_ASSERT_EQUAL(
        grpc_inflate(GRPC_ENCODING_GZIP, view_of(small.data, small.size), size, charge_from, &credits, &out),
        ERR_OVERLOAD);
    CU_ASSERT_EQUAL(out.size, 0);
    CU_ASSERT_TRUE(out.capacity < 300000);
    buffer_free(&out);
    buffer_free(&small);
}

/* Cut anywhere, changed anywhere, in the other encoding, or with bytes after the end. */
static void refuses_damage(void)
{
    struct view text = view_of_text("a message that is compressed, compressed, compressed");
    for (size_t k = 0; k < ARRAY_COUNT(kinds); k++) {
        struct buffer small = {0};
        struct buffer out = {0};
        compress_with(kinds[k].window_bits, text, &small);
        for (size_t size = 0; size < small.size; size++) {
            CU_ASSERT_EQUAL(grpc_inflate(kinds[k].encoding, view_of(small.data, size), 1000, NULL, NULL, &out),
                            ERR_MALFORMED);
        }
        CU_ASSERT_EQUAL(grpc_inflate(kinds[1 - k].encoding, view_of(small.data, small.size), 1000, NULL, NULL, &out),
                        ERR_MALFORMED);
        small.data[small.size - 5] ^= 1; /* in the checksum */
        CU_ASSERT_EQUAL(grpc_inflate(kinds[k].encoding, view_of(small.data, small.size), 1000, NULL, NULL, &out),
                        ERR_MALFORMED);
        small.data[small.size - 5] ^= 1;
        buffer_append(&small, "more", 4);
        CU_ASSERT_EQUAL(grpc_inflate(kinds[k].encoding, view_of(small.data, small.size), 1000, NULL, NULL, &out),
                        ERR_MALFORMED);
        CU_ASSERT_EQUAL(out.size, 0);
        buffer_free(&out);
        buffer_free(&small);
    }
}

/* gzip allows several parts, which are one message. */
static void joins_parts(void)
{
    struct buffer small = {0};
    struct buffer out = {0};
    compress_with(MAX_WBITS + 16, view_of_text("ab"), &small);
    compress_with(MAX_WBITS + 16, view_of_text("cd"), &small);
    CU_ASSERT_EQUAL(grpc_inflate(GRPC_ENCODING_GZIP, view_of(small.data, small.size), 4, NULL, NULL, &out), OK);
    CU_ASSERT_TRUE(view_equal(view_of(out.data, out.size), view_of_text("abcd")));
    CU_ASSERT_EQUAL(grpc_inflate(GRPC_ENCODING_GZIP, view_of(small.data, small.size), 3, NULL, NULL, &out),
                    ERR_TOO_LARGE);
    buffer_free(&out);
    buffer_free(&small);
}

static void knows_encodings_by_name(void)
{
    CU_ASSERT_EQUAL(grpc_encoding_of(""), GRPC_ENCODING_IDENTITY);
    CU_ASSERT_EQUAL(grpc_encoding_of("identity"), GRPC_ENCODING_IDENTITY);
    CU_ASSERT_EQUAL(grpc_encoding_of("gzip"), GRPC_ENCODING_GZIP);
    CU_ASSERT_EQUAL(grpc_encoding_of("deflate"), GRPC_ENCODING_DEFLATE);
    CU_ASSERT_EQUAL(grpc_encoding_of("gzip2"), GRPC_ENCODING_UNKNOWN);
}

SUITE("net grpc inflate", TEST(gives_back_what_was_compressed), TEST(stops_at_the_bound), TEST(refuses_damage),
      TEST(joins_parts), TEST(knows_encodings_by_name))
