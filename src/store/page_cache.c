/* SPDX-License-Identifier: Apache-2.0 */
/* page_cache.c: see page_cache.h. */
#include "page_cache.h"

#include "read_hook.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <unistd.h>

/* cachestat(2), which the headers of Debian 12 lack. It has this number on amd64 and arm64. */
#define CACHESTAT_CALL 451
enum { CACHESTAT_CACHED_PAGES = 0, CACHESTAT_FIELDS = 5 };

struct page_cache page_cache_of(sqlite3_file *file)
{
    return (struct page_cache){.file = file, .fd = read_hook_descriptor(file)};
}

static struct page_cache_range control(struct page_cache *c, enum page_cache_control operation, uint64_t offset,
                                       uint64_t size)
{
    struct page_cache_range range = {.offset = offset, .size = size};
    (void)c->file->pMethods->xFileControl(c->file, (int)operation, &range);
    return range;
}

int page_cache_try_read(struct page_cache *c, void *out, int size, uint64_t offset)
{
    if (c->fd < 0 && page_cache_lacks(c, offset, (uint64_t)size)) {
        return PAGE_CACHE_MISS;
    }
    for (ssize_t done = 0; c->fd >= 0 && !c->lacks_nowait;) {
        const struct iovec rest = {.iov_base = (uint8_t *)out + done, .iov_len = (size_t)(size - done)};
        ssize_t got = preadv2(c->fd, &rest, 1, (off_t)offset + done, RWF_NOWAIT);
        if (got < 0 && errno == EAGAIN) {
            return PAGE_CACHE_MISS;
        }
        if (got <= 0) { /* SQLite handles errors and the end of the file */
            c->lacks_nowait = got < 0 && (errno == EOPNOTSUPP || errno == EPERM);
            break;
        }
        done += got;
        if (done == size) {
            return SQLITE_OK;
        }
    }
    return c->file->pMethods->xRead(c->file, out, size, (sqlite3_int64)offset);
}

bool page_cache_lacks(struct page_cache *c, uint64_t offset, uint64_t size)
{
    ASSERT(size > 0);
    if (c->fd < 0) {
        return control(c, PAGE_CACHE_CONTROL_LACKS, offset, size).lacks;
    }
    const uint64_t range[] = {offset, size};
    uint64_t counts[CACHESTAT_FIELDS] = {0};
    if (c->lacks_cachestat || syscall(CACHESTAT_CALL, c->fd, range, counts, 0) != 0) {
        c->lacks_cachestat = true;
        return false;
    }
    uint64_t page_bytes = (uint64_t)getpagesize();
    return counts[CACHESTAT_CACHED_PAGES] <= (offset + size - 1) / page_bytes - offset / page_bytes;
}

void page_cache_fetch(struct page_cache *c, uint64_t offset, uint64_t size)
{
    ASSERT(size > 0); /* 0 would mean the rest of the file */
    if (c->fd < 0) {
        (void)control(c, PAGE_CACHE_CONTROL_FETCH, offset, size);
    } else {
        (void)posix_fadvise(c->fd, (off_t)offset, (off_t)size, POSIX_FADV_WILLNEED);
    }
}

void page_cache_drop(struct page_cache *c, uint64_t offset, uint64_t size)
{
    ASSERT(size > 0);
    if (c->fd < 0) {
        (void)control(c, PAGE_CACHE_CONTROL_DROP, offset, size);
    } else {
        (void)posix_fadvise(c->fd, (off_t)offset, (off_t)size, POSIX_FADV_DONTNEED);
    }
}
