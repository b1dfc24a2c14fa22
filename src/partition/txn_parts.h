/* SPDX-License-Identifier: Apache-2.0 */
/*
 * txn_parts.h: a transaction whose keys are in several groups, for its coordinator. Each group gets the whole
 * transaction, and carries out what concerns its own keys. Its answer has the form of the whole answer, so the answers
 * of the groups are joined item by item.
 */
#ifndef HOLDFAST_PARTITION_TXN_PARTS_H
#define HOLDFAST_PARTITION_TXN_PARTS_H

#include "two_phase.h"
#include "command.h"
#include "partition.h"

/* Marks the partitions that a transaction touches, in any of its branches. touched has map->count items. Returns how
 * many there are. */
size_t txn_parts_touched(const struct txn_body *body, const struct partition_map *map, bool *touched);

/*
 * Appends the encoding that one group gets: without the values that only other groups need, and with ranges over
 * several partitions in key order, so that txn_parts_join can sort them.
 */
void txn_parts_encode(const struct txn_body *body, const struct partition_map *map, size_t partition,
                      struct buffer *out);

/*
 * Joins the answers of the groups to one transaction.
 *
 * body      what the client asked for
 * revision  of the commit
 * parts     in the order of their keys; borrowed
 *
 * NULL: the answers do not belong to this transaction.
 */
struct result *txn_parts_join(const struct txn_body *body, int64_t revision, struct result *const *parts,
                              size_t part_count);

/* Joins the answers to one range. parts: in the order of their keys, from ranges as txn_parts_encode makes them. */
void txn_parts_join_range(const struct query *range, struct result *const *parts, size_t part_count,
                          struct result *out);

#endif
