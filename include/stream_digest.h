/* SPDX-License-Identifier: Apache-2.0 */
/*
 * stream_digest.h: the digest that ends the stream of a snapshot.
 *
 * Clients and members before 0.5 expect SHA-256. Without SHA instructions that takes more CPU time than the rest of a
 * transfer. So newer members use a *page sum*, a chain of checksum64 over the pages. Its state is one number, which a
 * receiver can store to resume after a restart.
 */
#ifndef HOLDFAST_STREAM_DIGEST_H
#define HOLDFAST_STREAM_DIGEST_H

#include "base/sha256.h"

#define STREAM_DIGEST_BYTES SHA256_BYTES

/* Set is_page_sum, and zero the rest. */
struct stream_digest {
    bool is_page_sum;
    uint64_t page_sum;
    struct sha256 sha256;
};

/* Whether a stream with this digest may be cut into chunks at the offset. */
bool stream_digest_may_cut(const struct stream_digest *d, uint64_t offset);
void stream_digest_add(struct stream_digest *d, struct view bytes);
/* Call it once. */
void stream_digest_finish(struct stream_digest *d, uint8_t out[STREAM_DIGEST_BYTES]);
void stream_digest_free(struct stream_digest *d);

#endif
