/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bolt_reader.c: see bolt.h.
 *
 * Invariants
 *  1. No page is read twice, and no byte of a node belongs to two elements. So the work is proportional to the file's
 *     size.
 *  2. Memory holds one bit for each page, and the nodes from the root to one leaf. The file is not mapped.
 *  3. The keys of a bucket ascend, and fit to the keys of its branches.
 */
#include "bolt.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define PAGE_BYTES_MIN 512
#define PAGE_BYTES_MAX (1U << 20)
#define PAGES_MAX      (UINT64_C(1) << 28)
#define HELD_BYTES_MAX (UINT64_C(64) << 20)
#define KEY_BYTES_MAX  32768 /* bbolt's limit */

struct meta {
    uint32_t page_bytes;
    uint64_t root, pages, transaction;
};

struct frame {
    struct bytes node;
    uint64_t page; /* of an inline leaf: the page that contains it */
    bool leaf;
    size_t count, next;
    size_t used;        /* the bytes of the node that earlier elements take; the next key must lie after them */
    struct view bucket; /* its name, in an earlier frame; empty: the root bucket */
};

struct order {
    struct buffer key; /* the last one of the tree */
    bool may_repeat;   /* the key is from a branch, so the first key of its child may be equal */
};

struct walk {
    int fd;
    struct problem *problem;
    bolt_pair_fn *visit;
    void *context;
    struct meta meta;
    uint8_t *seen;
    struct frame frames[BOLT_DEPTH_MAX];
    size_t depth;
    uint64_t held_bytes;
    struct order buckets, keys;
};

uint64_t bolt_checksum(const uint8_t *meta)
{
    uint64_t sum = UINT64_C(0xcbf29ce484222325);
    for (size_t i = 0; i < BOLT_META_BYTES; i++) {
        sum = (sum ^ meta[i]) * UINT64_C(0x100000001b3);
    }
    return sum;
}

static struct reader reader_at(struct view bytes, size_t offset)
{
    return offset < bytes.size ? (struct reader){.data = bytes.data + offset, .size = bytes.size - offset}
                               : (struct reader){.failed = true};
}

bool bolt_begins(struct view start)
{
    struct reader in = reader_at(start, BOLT_HEADER_BYTES);
    return reader_u32(&in) == BOLT_MAGIC;
}

static enum err damaged(struct walk *w, uint64_t page, const char *what)
{
    problem_set(w->problem, "it is damaged: page %" PRIu64 " %s", page, what);
    return ERR_CORRUPT;
}

static enum err read_page(struct walk *w, uint64_t page, uint8_t *out, size_t size)
{
    ssize_t count = pread(w->fd, out, size, (off_t)(page * w->meta.page_bytes));
    if (count < 0) {
        problem_set(w->problem, "page %" PRIu64 " cannot be read: %s", page, strerror(errno));
        return ERR_IO;
    }
    return (size_t)count == size ? OK : damaged(w, page, "is cut off");
}

/*
 * Reads one of the two meta pages. bbolt would ignore a damaged one and use the other. That could lose the last
 * transaction, so here both must be sound.
 */
static enum err read_meta(struct walk *w, uint64_t page)
{
    uint8_t bytes[BOLT_HEADER_BYTES + BOLT_META_BYTES + sizeof(uint64_t)];
    enum err error = read_page(w, page, bytes, sizeof(bytes));
    if (error != OK) {
        return error;
    }
    struct reader in = reader_at(view_of(bytes, sizeof(bytes)), BOLT_HEADER_BYTES);
    uint32_t magic = reader_u32(&in), version = reader_u32(&in);
    struct meta m = {.page_bytes = reader_u32(&in)};
    (void)reader_u32(&in);
    m.root = reader_u64(&in);
    (void)reader_u64(&in);
    (void)reader_u64(&in);
    m.pages = reader_u64(&in);
    m.transaction = reader_u64(&in);
    if (reader_u64(&in) != bolt_checksum(bytes + BOLT_HEADER_BYTES)) {
        return damaged(w, page, "fails its checksum");
    }
    if (magic != BOLT_MAGIC || version != BOLT_VERSION || m.page_bytes < PAGE_BYTES_MIN ||
        m.page_bytes > PAGE_BYTES_MAX || m.pages > PAGES_MAX) {
        return damaged(w, page, "has an unknown version, or an impossible size");
    }
    if (page == 0 || m.transaction > w->meta.transaction) {
        w->meta = m;
    }
    return OK;
}

/* Adds a frame with room for its node. */
static enum err push(struct walk *w, uint64_t page, uint64_t size, struct view bucket, struct frame **out)
{
    if (w->depth == BOLT_DEPTH_MAX) {
        return damaged(w, page, "lies too deep in its tree");
    }
    if (size > HELD_BYTES_MAX - w->held_bytes) {
        problem_set(w->problem, "page %" PRIu64 " has values of %" PRIu64 " bytes, which are too large for holdfast",
                    page, size);
        return ERR_TOO_LARGE;
    }
    w->held_bytes += size;
    *out = &w->frames[w->depth++];
    **out = (struct frame){.node = {mem_alloc(size), size}, .page = page, .bucket = bucket};
    return OK;
}

static void pop(struct walk *w)
{
    struct frame *f = &w->frames[--w->depth];
    w->held_bytes -= f->node.size;
    bytes_free(&f->node);
}

static enum err read_header(struct walk *w, struct frame *f)
{
    struct reader in = reader_at(bytes_view(&f->node), sizeof(uint64_t));
    uint16_t kind = reader_u16(&in);
    f->leaf = kind == BOLT_LEAF;
    f->count = reader_u16(&in);
    f->used = BOLT_HEADER_BYTES + f->count * BOLT_ELEMENT_BYTES;
    if (!f->leaf && (kind != BOLT_BRANCH || f->count == 0)) {
        return damaged(w, f->page, "is neither a branch nor a leaf");
    }
    return f->used <= f->node.size ? OK : damaged(w, f->page, "has too many elements");
}

static enum err enter_page(struct walk *w, uint64_t page, struct view bucket)
{
    uint8_t header[BOLT_HEADER_BYTES];
    struct frame *f = NULL;
    enum err error = page >= 2 && page < w->meta.pages ? read_page(w, page, header, sizeof(header))
                                                       : damaged(w, page, "is outside of the data");
    if (error != OK) {
        return error;
    }
    struct reader in = {.data = header, .size = sizeof(header)};
    uint64_t id = reader_u64(&in);
    (void)reader_u32(&in);
    uint64_t end = page + 1 + reader_u32(&in);
    if (id != page || end > w->meta.pages) {
        return damaged(w, page, "has a wrong number or length");
    }
    for (uint64_t i = page; i < end; i++) {
        if ((w->seen[i / 8] >> i % 8 & 1) != 0) {
            return damaged(w, i, "is used twice");
        }
        w->seen[i / 8] |= (uint8_t)(1U << i % 8);
    }
    error = push(w, page, (end - page) * w->meta.page_bytes, bucket, &f);
    if (error != OK) {
        return error;
    }
    error = read_page(w, page, f->node.data, f->node.size);
    if (error != OK) {
        return error;
    }
    return read_header(w, f);
}

static enum err enter_bucket(struct walk *w, uint64_t page, struct view name, struct view value)
{
    struct frame *f = NULL;
    struct reader in = reader_at(value, 0);
    uint64_t root = reader_u64(&in);
    (void)reader_u64(&in);
    w->keys.key.size = 0;
    if (in.failed) {
        return damaged(w, page, "has a bucket without a root");
    }
    if (root != 0) {
        return enter_page(w, root, name);
    }
    enum err error = push(w, page, in.size, name, &f);
    if (error == OK) {
        memcpy(f->node.data, in.data, in.size);
        error = read_header(w, f);
    }
    return error;
}

static bool ascends(struct order *o, struct view key, bool from_branch)
{
    int order = view_compare(key, view_of(o->key.data, o->key.size));
    bool right = order > 0 || (order == 0 && o->may_repeat);
    o->key.size = 0;
    buffer_append(&o->key, key.data, key.size);
    o->may_repeat = from_branch;
    return right;
}

static enum err take_element(struct walk *w, struct frame *f)
{
    size_t at = BOLT_HEADER_BYTES + f->next++ * BOLT_ELEMENT_BYTES;
    struct reader in = reader_at(bytes_view(&f->node), at);
    bool in_root = f->bucket.size == 0;
    uint32_t flags = f->leaf ? reader_u32(&in) : 0;
    uint64_t start = (uint64_t)at + reader_u32(&in);
    uint32_t key_size = reader_u32(&in);
    uint32_t value_size = f->leaf ? reader_u32(&in) : 0;
    if (start < f->used || key_size == 0 || key_size > KEY_BYTES_MAX || start + key_size + value_size > f->node.size) {
        return damaged(w, f->page, "has an element in a wrong place");
    }
    f->used = start + key_size + value_size;
    const struct view key = view_of(f->node.data + start, key_size), value = view_of(key.data + key_size, value_size);
    if (!ascends(in_root ? &w->buckets : &w->keys, key, !f->leaf)) {
        return damaged(w, f->page, "has keys out of order");
    }
    if (!f->leaf) {
        return enter_page(w, reader_u64(&in), f->bucket);
    }
    if (flags != (in_root ? BOLT_IS_BUCKET : 0)) {
        return damaged(w, f->page, in_root ? "has a key outside of all buckets" : "has a bucket within a bucket");
    }
    return in_root ? enter_bucket(w, f->page, key, value) : w->visit(w->context, f->bucket, key, value);
}

enum err bolt_read(int fd, uint64_t size, bolt_pair_fn *visit, void *context, struct problem *problem)
{
    struct walk w = {.fd = fd, .problem = problem, .visit = visit, .context = context};
    enum err error = read_meta(&w, 0);
    if (error != OK) {
        return error;
    }
    error = read_meta(&w, 1);
    if (error != OK) {
        return error;
    }
    if (size < w.meta.pages * w.meta.page_bytes) {
        problem_set(problem, "it is cut off: it has %" PRIu64 " of %" PRIu64 " bytes", size,
                    w.meta.pages * w.meta.page_bytes);
        return ERR_CORRUPT;
    }
    w.seen = mem_zalloc(w.meta.pages / 8 + 1);
    error = enter_page(&w, w.meta.root, view_of(NULL, 0));
    while (w.depth > 0) {
        struct frame *f = &w.frames[w.depth - 1];
        if (error == OK && f->next < f->count) {
            error = take_element(&w, f);
        } else {
            pop(&w);
        }
    }
    mem_free(w.seen);
    buffer_free(&w.buckets.key);
    buffer_free(&w.keys.key);
    return error;
}
