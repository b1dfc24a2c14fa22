/* SPDX-License-Identifier: Apache-2.0 */
/* stream_digest.c: see stream_digest.h. */
#include "stream_digest.h"

#include "store/sqlite/db.h"

#include <endian.h>
#include <string.h>

static struct sha256 *started(struct sha256 *s)
{
    if (s->context == NULL) {
        sha256_start(s);
    }
    return s;
}

bool stream_digest_may_cut(const struct stream_digest *d, uint64_t offset)
{
    return !d->is_page_sum || offset % DB_PAGE_BYTES == 0;
}

void stream_digest_add(struct stream_digest *d, struct view bytes)
{
    ASSERT(stream_digest_may_cut(d, bytes.size));
    if (!d->is_page_sum) {
        sha256_add(started(&d->sha256), bytes);
        return;
    }
    for (size_t at = 0; at < bytes.size; at += DB_PAGE_BYTES) {
        const uint64_t words[] = {htole64(d->page_sum), htole64(checksum64(view_of(bytes.data + at, DB_PAGE_BYTES)))};
        d->page_sum = checksum64(view_of(words, sizeof(words)));
    }
}

void stream_digest_finish(struct stream_digest *d, uint8_t out[STREAM_DIGEST_BYTES])
{
    if (!d->is_page_sum) {
        sha256_finish(started(&d->sha256), out);
        return;
    }
    const uint64_t words[STREAM_DIGEST_BYTES / sizeof(uint64_t)] = {htole64(d->page_sum)};
    memcpy(out, words, sizeof(words));
}

void stream_digest_free(struct stream_digest *d)
{
    sha256_drop(&d->sha256);
}
