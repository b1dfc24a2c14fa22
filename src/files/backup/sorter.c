/* SPDX-License-Identifier: Apache-2.0 */
/*
 * sorter.c: see sorter.h. Whenever the memory is full, its items are sorted and appended to the file as a *run*. One
 * pass then merges all runs. In memory and in the file, an item is a struct header, its key and its value.
 */
#include "sorter.h"

#include "store/host_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WRITE_BYTES    ((size_t)1 << 20)
#define READ_BYTES_MAX ((size_t)1 << 20)
#define RUNS_IN_MEMORY 512 /* so many read buffers fit into memory_bytes */
#define BUFFERS_AHEAD  2   /* of each run, in the page cache, so that the disk works while the merge does */
/* Linux silently cuts a larger request to read ahead, down to the limits of the device. */
#define READ_AHEAD_BYTES_MAX (UINT64_C(128) << 10)

struct header {
    uint32_t key_size, value_size;
};

struct run {
    uint64_t offset, end; /* the part of the file that is not read yet */
    uint64_t ahead;       /* the kernel was asked to read up to here */
    struct buffer bytes;
    size_t at; /* in `bytes` */

    /* Its next item. The value may be large, so it stays in the file until its turn. */
    struct buffer key;
    uint32_t value_size;
};

/* Invariant: each run has ascending, distinct keys, and its items are newer than those of the runs before it. */
struct run_file {
    int fd; /* -1: not created yet */
    uint64_t bytes;
    uint64_t flushed; /* the kernel was asked to write up to here to the disk */
    struct buffer unwritten;
    uint64_t balance; /* the checksums of the items written, minus those of the items read */
    struct run *runs;
    size_t count, capacity;

    struct run **heap; /* the runs that have an item, by key and then newest first; NULL: the merge has not begun */
    size_t heap_count, read_bytes;
};

struct sorter {
    struct sorter_settings settings;
    struct buffer items;
    size_t *offsets; /* in `items` */
    size_t count, capacity, next;
    struct run_file file;
    uint64_t merged_bytes; /* the size of the file after repeats were last dropped */
    bool is_reading;
    struct buffer key, value, replaced;
};

static struct view all_of(const struct buffer *b)
{
    return view_of(b->data, b->size);
}

static uint64_t checksum_of(struct view key, struct view value)
{
    return checksum64(key) * (checksum64(value) | 1);
}

static void append_item(struct buffer *out, struct view key, struct view value)
{
    ASSERT(key.size <= UINT32_MAX && value.size <= UINT32_MAX);
    const struct header header = {(uint32_t)key.size, (uint32_t)value.size};
    buffer_append(out, &header, sizeof(header));
    buffer_append(out, key.data, key.size);
    buffer_append(out, value.data, value.size);
}

/* ---- writing runs ---------------------------------------------------------------------------------- */

static enum err error_of_errno(void)
{
    return errno == ENOSPC || errno == EDQUOT ? ERR_DISK_FULL : ERR_IO;
}

static enum err begin_run(struct run_file *f, const char *folder)
{
    ASSERT(f->heap == NULL && f->unwritten.size == 0);
    if (f->fd < 0) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s/sort-XXXXXX", folder);
        f->fd = mkostemp(path, O_CLOEXEC);
        if (f->fd < 0 || unlink(path) != 0) {
            return error_of_errno();
        }
        (void)posix_fadvise(f->fd, 0, 0, POSIX_FADV_RANDOM); /* refill() reads ahead for each run */
    }
    ARRAY_RESERVE(f->runs, f->capacity, f->count + 1);
    f->runs[f->count++] = (struct run){.offset = f->bytes, .end = f->bytes};
    return OK;
}

static enum err write_out(struct run_file *f)
{
    for (size_t at = 0; at < f->unwritten.size;) {
        ssize_t written = write(f->fd, f->unwritten.data + at, f->unwritten.size - at);
        if (written < 0 && errno != EINTR) {
            return error_of_errno();
        }
        at += written > 0 ? (size_t)written : 0;
    }
    f->bytes += f->unwritten.size;
    f->runs[f->count - 1].end = f->bytes;
    f->unwritten.size = 0;
    return OK;
}

static enum err write_item(struct run_file *f, struct view key, struct view value)
{
    append_item(&f->unwritten, key, value);
    f->balance += checksum_of(key, value);
    return f->unwritten.size >= WRITE_BYTES ? write_out(f) : OK;
}

/* Starts the writeback of all but about the last `backlog` bytes, in small steps. */
static enum err flush(struct run_file *f, uint64_t backlog)
{
    ASSERT(f->flushed <= f->bytes);
    enum err error = OK;
    while (error == OK && f->bytes - f->flushed >= backlog + HOST_EVICT_WRITTEN_BYTES) {
        f->flushed += HOST_EVICT_WRITTEN_BYTES;
        error = host_file_evict(f->fd, f->flushed);
    }
    return error;
}

static void run_file_free(struct run_file *f)
{
    for (size_t i = 0; i < f->count; i++) {
        buffer_free(&f->runs[i].bytes);
        buffer_free(&f->runs[i].key);
    }
    if (f->fd >= 0) {
        (void)close(f->fd);
    }
    buffer_free(&f->unwritten);
    mem_free(f->runs);
    mem_free(f->heap);
    *f = (struct run_file){.fd = -1};
}

/* ---- merging runs ---------------------------------------------------------------------------------- */

static void read_ahead(const struct run_file *f, struct run *r)
{
    uint64_t until = MIN(r->offset + BUFFERS_AHEAD * f->read_bytes, r->end);
    r->ahead = MAX(r->ahead, r->offset);
    while (r->ahead < until) {
        uint64_t size = MIN(until - r->ahead, READ_AHEAD_BYTES_MAX);
        (void)posix_fadvise(f->fd, (off_t)r->ahead, (off_t)size, POSIX_FADV_WILLNEED);
        r->ahead += size;
    }
}

static enum err refill(const struct run_file *f, struct run *r)
{
    size_t size = MIN(r->end - r->offset, f->read_bytes);
    r->bytes.size = r->at = 0;
    if (size == 0 || pread(f->fd, buffer_extend(&r->bytes, size), size, (off_t)r->offset) != (ssize_t)size) {
        return ERR_IO;
    }
    uint64_t behind = r->offset - MIN(r->offset, (uint64_t)getpagesize()); /* only whole pages are dropped */
    r->offset += size;
    (void)posix_fadvise(f->fd, (off_t)behind, (off_t)(r->offset - behind), POSIX_FADV_DONTNEED);
    read_ahead(f, r);
    return OK;
}

/* Replaces the contents of `out` with the next bytes of the run. */
static enum err read_run(const struct run_file *f, struct run *r, size_t size, struct buffer *out)
{
    out->size = 0;
    while (out->size < size) {
        enum err error = r->at == r->bytes.size ? refill(f, r) : OK;
        if (error != OK) {
            return error;
        }
        size_t piece = MIN(size - out->size, r->bytes.size - r->at);
        buffer_append(out, r->bytes.data + r->at, piece);
        r->at += piece;
    }
    return OK;
}

static enum err read_key(const struct run_file *f, struct run *r)
{
    struct header header;
    enum err error = read_run(f, r, sizeof(header), &r->key);
    if (error != OK) {
        return error;
    }
    memcpy(&header, r->key.data, sizeof(header));
    r->value_size = header.value_size;
    return read_run(f, r, header.key_size, &r->key);
}

static bool comes_before(const struct run *a, const struct run *b)
{
    int order = view_compare(all_of(&a->key), all_of(&b->key));
    return order != 0 ? order < 0 : a > b;
}

static void sift_down(struct run_file *f, size_t at)
{
    for (size_t child = 2 * at + 1; child < f->heap_count; at = child, child = 2 * at + 1) {
        child += child + 1 < f->heap_count && comes_before(f->heap[child + 1], f->heap[child]);
        if (!comes_before(f->heap[child], f->heap[at])) {
            return;
        }
        struct run *parent = f->heap[at];
        f->heap[at] = f->heap[child];
        f->heap[child] = parent;
    }
}

static enum err begin_merge(struct run_file *f, size_t memory_bytes)
{
    ASSERT(f->count > 0 && f->heap == NULL && f->unwritten.size == 0);
    f->read_bytes = MIN(memory_bytes / MIN(f->count, (size_t)RUNS_IN_MEMORY), READ_BYTES_MAX);
    f->heap = mem_alloc(f->count * sizeof(struct run *));
    for (struct run *r = f->runs; r < f->runs + f->count; r++) {
        f->heap[f->heap_count++] = r;
        enum err error = read_key(f, r);
        if (error != OK) {
            return error;
        }
    }
    for (size_t i = f->heap_count; i > 0; i--) {
        sift_down(f, i - 1);
    }
    return OK;
}

/* Reads the value of the first item in the heap, and moves its run on. */
static enum err pop_value(struct run_file *f, struct buffer *value)
{
    struct run *r = f->heap[0];
    enum err error = read_run(f, r, r->value_size, value);
    if (error != OK) {
        return error;
    }
    f->balance -= checksum_of(all_of(&r->key), all_of(value));
    if (r->at < r->bytes.size || r->offset < r->end) {
        error = read_key(f, r);
    } else {
        f->heap[0] = f->heap[--f->heap_count];
    }
    sift_down(f, 0);
    return error;
}

static enum err next_of_file(struct sorter *s, struct view *key, struct view *value)
{
    struct run_file *f = &s->file;
    if (f->heap_count == 0) {
        return f->balance == 0 ? ERR_NOT_FOUND : ERR_IO;
    }
    s->key.size = 0;
    buffer_append(&s->key, f->heap[0]->key.data, f->heap[0]->key.size);
    enum err error = pop_value(f, &s->value);
    while (error == OK && f->heap_count > 0 && view_equal(all_of(&f->heap[0]->key), all_of(&s->key))) {
        error = pop_value(f, &s->replaced);
    }
    *key = all_of(&s->key);
    *value = all_of(&s->value);
    return error;
}

/* ---- the items in memory --------------------------------------------------------------------------- */

static struct view key_at(const struct sorter *s, size_t offset)
{
    struct header header;
    memcpy(&header, s->items.data + offset, sizeof(header));
    return view_of(s->items.data + offset + sizeof(header), header.key_size);
}

static int compare_items(const void *left, const void *right, void *context)
{
    size_t a = *(const size_t *)left, b = *(const size_t *)right;
    int order = view_compare(key_at(context, a), key_at(context, b));
    return order != 0 ? order : (a > b) - (a < b);
}

static void sort_memory(struct sorter *s)
{
    if (s->count > 0) {
        qsort_r(s->offsets, s->count, sizeof(s->offsets[0]), compare_items, s);
    }
    s->next = 0;
}

static enum err next_of_memory(struct sorter *s, struct view *key, struct view *value)
{
    if (s->next == s->count) {
        return ERR_NOT_FOUND;
    }
    do {
        *key = key_at(s, s->offsets[s->next++]);
    } while (s->next < s->count && view_equal(*key, key_at(s, s->offsets[s->next])));
    struct header header;
    memcpy(&header, key->data - sizeof(header), sizeof(header));
    *value = view_of(key->data + key->size, header.value_size);
    return OK;
}

/* ---- the whole ------------------------------------------------------------------------------------- */

/* The last memory_bytes stay in the page cache. The disk writes them while the next items are added. */
static enum err write_run(struct sorter *s, struct run_file *to,
                          enum err (*next)(struct sorter *s, struct view *key, struct view *value))
{
    struct view key, value;
    enum err error = begin_run(to, s->settings.folder);
    while (error == OK && (error = next(s, &key, &value)) == OK) {
        error = write_item(to, key, value);
        if (error == OK) {
            error = flush(to, s->settings.memory_bytes);
        }
    }
    return error == ERR_NOT_FOUND ? write_out(to) : error;
}

static enum err spill(struct sorter *s)
{
    ASSERT(s->count > 0);
    sort_memory(s);
    enum err error = write_run(s, &s->file, next_of_memory);
    s->items.size = s->count = 0;
    return error;
}

/* Replaces the file with one that has a single run. */
static enum err drop_repeats(struct sorter *s)
{
    struct run_file merged = {.fd = -1};
    buffer_free(&s->items);
    enum err error = begin_merge(&s->file, s->settings.memory_bytes);
    if (error == OK) {
        error = write_run(s, &merged, next_of_file);
    }
    run_file_free(&s->file);
    s->file = merged;
    s->merged_bytes = merged.bytes;
    return error;
}

struct sorter *sorter_create(const struct sorter_settings *settings)
{
    ASSERT(settings->memory_bytes >= RUNS_IN_MEMORY);
    struct sorter *s = mem_zalloc(sizeof(*s));
    s->settings = *settings;
    s->file.fd = -1;
    return s;
}

enum err sorter_add(struct sorter *s, struct view key, struct view value)
{
    ASSERT(!s->is_reading);
    size_t needed = s->items.size + sizeof(struct header) + key.size + value.size + s->count * sizeof(s->offsets[0]);
    enum err error = s->count > 0 && needed > s->settings.memory_bytes ? spill(s) : OK;
    if (error == OK && s->settings.has_repeats && s->file.bytes > 2 * (s->merged_bytes + s->settings.memory_bytes)) {
        error = drop_repeats(s);
    }
    ARRAY_RESERVE(s->offsets, s->capacity, s->count + 1);
    s->offsets[s->count++] = s->items.size;
    append_item(&s->items, key, value);
    uint64_t backlog = s->settings.memory_bytes - MIN(s->items.size, s->settings.memory_bytes);
    return error == OK ? flush(&s->file, backlog) : error;
}

static enum err begin_reading(struct sorter *s)
{
    s->is_reading = true;
    if (s->file.count == 0) {
        sort_memory(s);
        return OK;
    }
    enum err error = spill(s);
    buffer_free(&s->items);
    return error == OK ? begin_merge(&s->file, s->settings.memory_bytes) : error;
}

enum err sorter_next(struct sorter *s, struct view *key, struct view *value)
{
    enum err error = s->is_reading ? OK : begin_reading(s);
    if (error != OK) {
        return error;
    }
    return s->file.count == 0 ? next_of_memory(s, key, value) : next_of_file(s, key, value);
}

void sorter_free(struct sorter **s)
{
    struct sorter *freed = *s;
    *s = NULL;
    if (freed == NULL) {
        return;
    }
    run_file_free(&freed->file);
    buffer_free(&freed->items);
    buffer_free(&freed->key);
    buffer_free(&freed->value);
    buffer_free(&freed->replaced);
    mem_free(freed->offsets);
    mem_free(freed);
}
