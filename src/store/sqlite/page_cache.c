/* SPDX-License-Identifier: Apache-2.0 */
/* page_cache.c: see page_cache.h. */
#include "page_cache.h"

#include "read_hook.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

/* cachestat(2), which the headers of Debian 12 lack. It has this number on amd64 and arm64. */
#define CACHESTAT_CALL 451
enum { CACHESTAT_CACHED_PAGES = 0, CACHESTAT_FIELDS = 5 };

#define MINCORE_PAGES_MAX 128

enum presence { PRESENCE_UNKNOWN, PRESENCE_CACHED, PRESENCE_MISSING };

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

static enum presence ask_mincore(int fd, uint64_t offset, uint64_t size)
{
    unsigned char pages[MINCORE_PAGES_MAX];
    uint64_t page_bytes = (uint64_t)getpagesize(), within = offset % page_bytes;
    uint64_t count = MIN((within + size - 1) / page_bytes + 1, (uint64_t)MINCORE_PAGES_MAX);
    void *map = mmap(NULL, count * page_bytes, PROT_NONE, MAP_SHARED, fd, (off_t)(offset - within));
    if (map == MAP_FAILED) {
        return PRESENCE_UNKNOWN;
    }
    bool is_known = mincore(map, count * page_bytes, pages) == 0;
    (void)munmap(map, count * page_bytes);
    if (!is_known) {
        return PRESENCE_UNKNOWN;
    }
    for (size_t i = 0; i < count; i++) {
        if ((pages[i] & 1) == 0) {
            /* A larger page can hold just the blocks that were written to it, and mincore does not report those. */
            return page_bytes > PAGE_CACHE_ALIGNMENT ? PRESENCE_UNKNOWN : PRESENCE_MISSING;
        }
    }
    return PRESENCE_CACHED;
}

/* cachestat is cheaper than mincore, but needs Linux 6.5, and system call filters may reject it. */
static enum presence presence_of(struct page_cache *c, uint64_t offset, uint64_t size)
{
    ASSERT(size > 0);
    if (c->fd < 0) {
        return control(c, PAGE_CACHE_CONTROL_LACKS, offset, size).lacks ? PRESENCE_MISSING : PRESENCE_CACHED;
    }
    const uint64_t range[] = {offset, size};
    uint64_t counts[CACHESTAT_FIELDS] = {0};
    if (c->lacks_cachestat || syscall(CACHESTAT_CALL, c->fd, range, counts, 0) != 0) {
        c->lacks_cachestat = true;
        return ask_mincore(c->fd, offset, size);
    }
    uint64_t page_bytes = (uint64_t)getpagesize();
    uint64_t page_count = (offset + size - 1) / page_bytes - offset / page_bytes + 1;
    return counts[CACHESTAT_CACHED_PAGES] < page_count ? PRESENCE_MISSING : PRESENCE_CACHED;
}

bool page_cache_lacks(struct page_cache *c, uint64_t offset, uint64_t size)
{
    return presence_of(c, offset, size) == PRESENCE_MISSING;
}

bool page_cache_has(struct page_cache *c, uint64_t offset, uint64_t size)
{
    return presence_of(c, offset, size) == PRESENCE_CACHED;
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

/* O_DIRECT is set on the connection's own descriptor, because a second one could never be closed (trap 57). The kernel
 * writes dirty pages back before it reads, so the result is never older than the cache. */
int page_cache_read_disk(struct page_cache *c, void *out, int size, uint64_t offset)
{
    ASSERT(((uintptr_t)out | (uint64_t)size | offset) % PAGE_CACHE_ALIGNMENT == 0);
    int flags = c->fd < 0 || c->lacks_direct ? -1 : fcntl(c->fd, F_GETFL);
    if (flags >= 0 && fcntl(c->fd, F_SETFL, flags | O_DIRECT) == 0) {
        errno = 0;
        int rc = c->file->pMethods->xRead(c->file, out, size, (sqlite3_int64)offset);
        bool is_unsupported = rc == SQLITE_IOERR_READ && errno == EINVAL;
        int restored = fcntl(c->fd, F_SETFL, flags);
        ASSERT(restored == 0);
        if (!is_unsupported) {
            return rc;
        }
    }
    c->lacks_direct = true;
    bool was_cached = page_cache_has(c, offset, (uint64_t)size);
    page_cache_drop(c, offset, (uint64_t)size);
    int rc = c->file->pMethods->xRead(c->file, out, size, (sqlite3_int64)offset);
    if (!was_cached) {
        page_cache_drop(c, offset, (uint64_t)size);
    }
    return rc;
}
