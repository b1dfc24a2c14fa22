/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sha256.h: SHA-256 (FIPS 180-4) of bytes that arrive in pieces. etcd's snapshot stream ends with the digest of
 * everything before it, so the sender and the receiver compute it.
 *
 * OpenSSL does the work, because TLS needs that library anyway and it uses the processor's SHA instructions. Plain C
 * would be slower than the disk (below 100 MB/s against more than 1 GB/s). Only sha256.c includes OpenSSL's headers.
 */
#ifndef HOLDFAST_BASE_SHA256_H
#define HOLDFAST_BASE_SHA256_H

#include "base.h"

#define SHA256_BYTES 32

/* A zeroed or finished struct is not started. */
struct sha256 {
    void *context; /* OpenSSL's; NULL while not started */
};

/* Starts a digest. The previous contents of *s are ignored. */
void sha256_start(struct sha256 *s);
/* s must be started. */
void sha256_add(struct sha256 *s, struct view bytes);
/* Returns the digest and frees the context. Call sha256_start before adding more. */
void sha256_finish(struct sha256 *s, uint8_t out[SHA256_BYTES]);
/* Frees the context of a digest that is not needed; harmless on a zeroed or finished struct. */
void sha256_drop(struct sha256 *s);

#endif
