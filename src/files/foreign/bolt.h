/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bolt.h: reads and writes files of bbolt, the database of etcd. A file has named buckets, and each is a B+ tree of
 * keys and values. The root bucket lists the others. Numbers are little-endian.
 *
 *   node            one or more pages: id u64, kind u16, count u16, further pages u32, `count` elements, and their keys
 *                   and values
 *   branch element  offset u32, key size u32, page u64. The offset leads from the element to its key
 *   leaf element    flags u32, offset u32, key size u32, value size u32. The value follows the key
 *   bucket's value  root page u64, sequence u64. With root page 0 a leaf follows
 *   pages 0 and 1   a node's header; magic, version, page size and flags as u32; root page, sequence, page of the free
 *                   list, number of pages, transaction and checksum as u64. The page with the later transaction counts
 */
#ifndef HOLDFAST_FILES_BOLT_H
#define HOLDFAST_FILES_BOLT_H

#include "base.h"

#define BOLT_MAGIC         0xED0CDAEDU
#define BOLT_VERSION       2
#define BOLT_HEADER_BYTES  ((size_t)16)
#define BOLT_ELEMENT_BYTES ((size_t)16)
#define BOLT_META_BYTES    ((size_t)56) /* before the checksum */
#define BOLT_IS_BUCKET     1U           /* flag of a leaf element */
#define BOLT_DEPTH_MAX     32
enum bolt_kind { BOLT_BRANCH = 1, BOLT_LEAF = 2, BOLT_META = 4, BOLT_FREE_LIST = 16 };

/* FNV-1a of BOLT_META_BYTES bytes. */
uint64_t bolt_checksum(const uint8_t *meta);

/* ---- reading (bolt_reader.c) ----------------------------------------------------------------------- */

/* Whether a file with these first bytes claims to be from bbolt. */
bool bolt_begins(struct view start);

/* All bytes are borrowed for the call. */
typedef enum err bolt_pair_fn(void *context, struct view bucket, struct view key, struct view value);
/*
 * Visits all pairs in the first `size` bytes of the file, ordered by bucket and then by key. The file may be hostile.
 * ERR_CORRUPT, ERR_TOO_LARGE, ERR_IO: `problem` says why, without the path. Errors of `visit` are returned.
 */
MUST_USE enum err bolt_read(int fd, uint64_t size, bolt_pair_fn *visit, void *context, struct problem *problem);

/* ---- writing (bolt_writer.c) ----------------------------------------------------------------------- */

/* Set `write` and `context`, and zero the rest. The file is written from its first byte to its last one. */
struct bolt_writer {
    void (*write)(void *context, struct view bytes);
    void *context;
    uint64_t pages; /* written so far */
};

/* A bucket that is being written: the unfinished node of each level, from the leaf up. Zeroed is empty. */
struct bolt_tree {
    struct bolt_node {
        struct buffer elements, data;
    } levels[BOLT_DEPTH_MAX];
};

/*
 * Writes the first pages, which state the total number of pages. So the caller writes the file twice, and the first
 * pass only counts the pages.
 */
void bolt_begin(struct bolt_writer *w, uint64_t pages);
/* The keys of a tree must ascend. Several trees may grow at the same time. */
void bolt_add(struct bolt_writer *w, struct bolt_tree *tree, struct view key, struct view value);
/* Writes the rest, and frees the trees. The names must ascend, and fit into one page. */
void bolt_end(struct bolt_writer *w, struct bolt_tree *trees, const char *const *names, size_t count);

#endif
