/* SPDX-License-Identifier: Apache-2.0 */
/*
 * load_sender.h: the requests of a load (load.h). Each partition has at most one in flight, and several partitions work
 * at once. A request that fails is retried, which is safe because it names the position that it follows.
 *
 * All errors are ERR_CLOSED, with the problem set.
 */
#ifndef HOLDFAST_CLI_LOAD_SENDER_H
#define HOLDFAST_CLI_LOAD_SENDER_H

#include "cli/arguments.h"
#include "partition.h"

struct load_sender;

/* arguments and problem are borrowed until load_sender_free. */
struct load_sender *load_sender_create(const struct cli_arguments *arguments, int64_t revision,
                                       struct problem *problem);
void load_sender_free(struct load_sender **s);

/* Waits until the load may begin, and asks each partition for its position. The caller frees *map, whose indexes name
 * the partitions from now on. */
MUST_USE enum err load_sender_begin(struct load_sender *s, struct partition_map *map);
bool load_sender_needs(const struct load_sender *s, size_t partition, uint64_t change);
/* About so many bytes will be added, which the progress shows. */
void load_sender_expect(struct load_sender *s, uint64_t bytes);
/* Copies an encoded row. Consecutive rows with the same partition and round become one request. */
MUST_USE enum err load_sender_add(struct load_sender *s, size_t partition, uint64_t round, uint64_t change,
                                  struct view row);
/* Tells the partitions that they have all rows, and waits until they serve. */
MUST_USE enum err load_sender_end(struct load_sender *s);

#endif
