/* SPDX-License-Identifier: Apache-2.0 */
/*
 * grpc_inflate.c: see grpc_inflate.h. zlib does the work.
 */
#define ZLIB_CONST /* zlib declares its input const */

#include "grpc_inflate.h"

#include <string.h>
#include <zlib.h>

#define INFLATE_STEP_BYTES ((size_t)16 * 1024) /* how much the output grows at a time */
#define WINDOW_GZIP        (MAX_WBITS + 16)    /* tells zlib to expect gzip's header */

enum grpc_encoding grpc_encoding_of(const char *name)
{
    static const struct {
        const char *name;
        enum grpc_encoding encoding;
    } known[] = {
        {"", GRPC_ENCODING_IDENTITY},
        {"identity", GRPC_ENCODING_IDENTITY},
        {"gzip", GRPC_ENCODING_GZIP},
        {"deflate", GRPC_ENCODING_DEFLATE},
    };
    for (size_t i = 0; i < ARRAY_COUNT(known); i++) {
        if (strcmp(name, known[i].name) == 0) {
            return known[i].encoding;
        }
    }
    return GRPC_ENCODING_UNKNOWN;
}

/* zlib allocates through mem_*, so that lack of memory ends the process here as everywhere else. */
static void *memory_alloc(void *context, unsigned count, unsigned size)
{
    UNUSED(context);
    return mem_zalloc((size_t)count * size);
}

static void memory_free(void *context, void *memory)
{
    UNUSED(context);
    mem_free(memory);
}

/* Decompress all of z's input, one piece of output at a time. */
static enum err inflate_all(z_stream *z, size_t size_max, grpc_inflate_charge_fn *charge, void *context,
                            struct buffer *out)
{
    size_t start = out->size;
    for (;;) {
        uint8_t piece[INFLATE_STEP_BYTES];
        z->next_out = piece;
        z->avail_out = sizeof piece;
        int got = inflate(z, Z_NO_FLUSH);
        size_t size = sizeof piece - z->avail_out;
        if (out->size - start + size > size_max) {
            return ERR_TOO_LARGE;
        }
        if (charge != NULL && !charge(context, size)) {
            return ERR_OVERLOAD;
        }
        buffer_append(out, piece, size);
        if (got == Z_STREAM_END && z->avail_in == 0) {
            return OK;
        }
        if (got == Z_STREAM_END) { /* gzip allows several compressed parts in a row */
            got = inflateReset(z);
        }
        if (got != Z_OK) { /* damaged, or the input ends too early */
            return ERR_MALFORMED;
        }
    }
}

enum err grpc_inflate(enum grpc_encoding encoding, struct view in, size_t size_max, grpc_inflate_charge_fn *charge,
                      void *context, struct buffer *out)
{
    ASSERT(encoding == GRPC_ENCODING_GZIP || encoding == GRPC_ENCODING_DEFLATE);
    ASSERT(in.size <= UINT32_MAX);
    size_t start = out->size;
    z_stream z = {.next_in = in.data, .avail_in = (unsigned)in.size, .zalloc = memory_alloc, .zfree = memory_free};
    int begun = inflateInit2(&z, encoding == GRPC_ENCODING_GZIP ? WINDOW_GZIP : MAX_WBITS);
    ASSERT(begun == Z_OK); /* fails only for lack of memory or a wrong version of zlib */
    enum err error = inflate_all(&z, size_max, charge, context, out);
    (void)inflateEnd(&z);
    if (error != OK) {
        out->size = start;
    }
    return error;
}
