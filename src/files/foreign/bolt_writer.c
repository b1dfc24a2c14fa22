/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bolt_writer.c: see bolt.h. A full node is written at once, and its first key goes into the node above. The root
 * bucket is the last page.
 *
 * When bbolt deletes keys, it expects at least two children in each branch. So a full branch leaves two elements to the
 * next one.
 */
#include "bolt.h"

#include <string.h>

#define PAGE_BYTES     ((size_t)4096)
#define FREE_LIST_PAGE 2
#define ELEMENTS_MIN   ((size_t)2)

struct element {
    uint32_t flags, key_size, value_size;
    uint64_t child;
};

static size_t count_of(const struct bolt_node *n)
{
    return n->elements.size / sizeof(struct element);
}

static struct element element_at(const struct bolt_node *n, size_t place)
{
    struct element e;
    memcpy(&e, n->elements.data + place * sizeof(e), sizeof(e));
    return e;
}

static size_t size_of(const struct bolt_node *n)
{
    return BOLT_HEADER_BYTES + count_of(n) * BOLT_ELEMENT_BYTES + n->data.size;
}

static size_t pages_for(size_t bytes)
{
    return (bytes + PAGE_BYTES - 1) / PAGE_BYTES;
}

static void append(struct bolt_node *n, struct element e, struct view key, struct view value)
{
    e.key_size = (uint32_t)key.size;
    e.value_size = (uint32_t)value.size;
    buffer_append(&n->elements, &e, sizeof(e));
    buffer_append(&n->data, key.data, key.size);
    buffer_append(&n->data, value.data, value.size);
}

/* Frees the body. */
static void write_pages(struct bolt_writer *w, enum bolt_kind kind, size_t count, struct buffer *body)
{
    static const uint8_t zeros[PAGE_BYTES];
    struct buffer header = {0};
    size_t pages = pages_for(BOLT_HEADER_BYTES + body->size);
    buffer_u64(&header, w->pages);
    buffer_u16(&header, (uint16_t)kind);
    buffer_u16(&header, (uint16_t)count);
    buffer_u32(&header, (uint32_t)pages - 1);
    w->write(w->context, view_of(header.data, header.size));
    w->write(w->context, view_of(body->data, body->size));
    w->write(w->context, view_of(zeros, pages * PAGE_BYTES - header.size - body->size));
    w->pages += pages;
    buffer_free(&header);
    buffer_free(body);
}

/* Writes the first `count` elements as a node, and removes them. */
static void write_node(struct bolt_writer *w, struct bolt_node *n, bool leaf, size_t count)
{
    struct buffer body = {0};
    size_t data_size = 0;
    for (size_t i = 0; i < count; i++) {
        const struct element e = element_at(n, i);
        if (leaf) {
            buffer_u32(&body, e.flags);
        }
        buffer_u32(&body, (uint32_t)((count - i) * BOLT_ELEMENT_BYTES + data_size));
        buffer_u32(&body, e.key_size);
        if (leaf) {
            buffer_u32(&body, e.value_size);
        } else {
            buffer_u64(&body, e.child);
        }
        data_size += e.key_size + e.value_size;
    }
    buffer_append(&body, n->data.data, data_size);
    write_pages(w, leaf ? BOLT_LEAF : BOLT_BRANCH, count, &body);
    buffer_consume(&n->elements, count * sizeof(struct element));
    buffer_consume(&n->data, data_size);
}

static void write_child(struct bolt_writer *w, struct bolt_tree *tree, size_t level, size_t count)
{
    struct bolt_node *n = &tree->levels[level];
    ASSERT(level + 2 < BOLT_DEPTH_MAX);
    append(n + 1, (struct element){.child = w->pages}, view_of(n->data.data, element_at(n, 0).key_size),
           view_of(NULL, 0));
    write_node(w, n, level == 0, count);
}

/* Returns the root page, and frees the tree. */
static uint64_t finish_tree(struct bolt_writer *w, struct bolt_tree *tree)
{
    size_t level = 0;
    for (; count_of(&tree->levels[level + 1]) > 0; level++) {
        write_child(w, tree, level, count_of(&tree->levels[level]));
    }
    uint64_t root = w->pages;
    write_node(w, &tree->levels[level], level == 0, count_of(&tree->levels[level]));
    for (size_t i = 0; i <= level; i++) {
        buffer_free(&tree->levels[i].elements);
        buffer_free(&tree->levels[i].data);
    }
    return root;
}

void bolt_begin(struct bolt_writer *w, uint64_t pages)
{
    for (uint64_t transaction = 0; transaction < 2; transaction++) {
        struct buffer meta = {0};
        buffer_u32(&meta, BOLT_MAGIC);
        buffer_u32(&meta, BOLT_VERSION);
        buffer_u32(&meta, PAGE_BYTES);
        buffer_u32(&meta, 0);
        buffer_u64(&meta, pages - 1);
        buffer_u64(&meta, 0);
        buffer_u64(&meta, FREE_LIST_PAGE);
        buffer_u64(&meta, pages);
        buffer_u64(&meta, transaction);
        buffer_u64(&meta, bolt_checksum(meta.data));
        write_pages(w, BOLT_META, 0, &meta);
    }
    write_pages(w, BOLT_FREE_LIST, 0, &(struct buffer){0});
}

void bolt_add(struct bolt_writer *w, struct bolt_tree *tree, struct view key, struct view value)
{
    struct bolt_node *n = tree->levels;
    if (count_of(n) >= ELEMENTS_MIN &&
        pages_for(size_of(n) + BOLT_ELEMENT_BYTES + key.size + value.size) > pages_for(size_of(n))) {
        write_child(w, tree, 0, count_of(n));
    }
    append(n, (struct element){0}, key, value);
    for (size_t level = 1; size_of(&n[level]) > PAGE_BYTES && count_of(&n[level]) >= 2 * ELEMENTS_MIN; level++) {
        write_child(w, tree, level, count_of(&n[level]) - ELEMENTS_MIN);
    }
}

void bolt_end(struct bolt_writer *w, struct bolt_tree *trees, const char *const *names, size_t count)
{
    struct bolt_tree root = {0};
    for (size_t i = 0; i < count; i++) {
        struct buffer value = {0};
        buffer_u64(&value, finish_tree(w, &trees[i]));
        buffer_u64(&value, 0);
        append(root.levels, (struct element){.flags = BOLT_IS_BUCKET}, view_of_text(names[i]),
               view_of(value.data, value.size));
        buffer_free(&value);
    }
    uint64_t page = finish_tree(w, &root);
    ASSERT(page == w->pages - 1);
}
