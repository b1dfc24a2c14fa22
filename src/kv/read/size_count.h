/* SPDX-License-Identifier: Apache-2.0 */
/* size_count.h: answers QUERY_SIZES (sizes.h) in slices. It sees the newest state, in memory and in kv.db, and reads no
 * values. */
#ifndef HOLDFAST_KV_SIZE_COUNT_H
#define HOLDFAST_KV_SIZE_COUNT_H

#include "kv/state.h"

struct size_count;

/* Borrows the query until size_count_free. */
struct size_count *size_count_create(const struct query *query);
/* Counts up to rows_max rows. *done: the result has its message, or ERR_MOVED. Returns OK or a fatal store error. */
MUST_USE enum err size_count_step(struct size_count *c, struct kv *kv, uint64_t rows_max, struct result *result,
                                  bool *done);
void size_count_free(struct size_count **count);

#endif
