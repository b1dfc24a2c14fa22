/* SPDX-License-Identifier: Apache-2.0 */
/*
 * counter.h: a put with COMMAND_ADD. Its value is a number to add to the key's value.
 *
 * Rules
 *  1. Both values are decimal text: digits, with a minus sign before them if the number is negative. Both, and their
 *     sum, are signed numbers of 64 bits. The end of a line may follow, as in a value from `echo` or from a file.
 *  2. A missing key counts as 0.
 *  3. A key that has a lease keeps it. Any other key gets the lease of the put. So a counter with a TTL ends a fixed
 *     time after its first addition, however many follow.
 */
#ifndef HOLDFAST_KV_COUNTER_H
#define HOLDFAST_KV_COUNTER_H

#include "write.h"

#define COUNTER_TEXT_MAX 20 /* "-9223372036854775808" */

/* refusal: OK, ERR_NOT_A_NUMBER or ERR_NUMBER_OVERFLOW. Returns OK or a fatal store error. */
MUST_USE enum err counter_check(struct kv *kv, const struct put *p, enum err *refusal);
/* Carries out a put that counter_check has allowed. answer: gets the new pair without its key; may be NULL. */
MUST_USE enum err counter_add(struct write *w, const struct put *p, struct result *answer);

#endif
