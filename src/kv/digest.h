/* SPDX-License-Identifier: Apache-2.0 */
/*
 * digest.h: keeps a running checksum of all changes, the *digest*, which members compare (digests.h). It begins at the
 * entry that brings FEATURE_LEVEL_0_3, with the leases and system rows of that moment. From then on each entry is mixed
 * into it.
 *
 * It may cover only what all replicas share at an index. So it leaves out the links between rows of history, and the
 * keys of a large deletion, which are collected later. The order of the changes of one entry may differ too, so their
 * checksums are added up.
 * All versions must compute the same digest at one feature level.
 */
#ifndef HOLDFAST_KV_DIGEST_H
#define HOLDFAST_KV_DIGEST_H

#include "kv.h"

/* For a given number, different digests give different results. So a difference never disappears. */
static inline uint64_t digest_mix(uint64_t digest, uint64_t number)
{
    digest = (digest ^ number) * UINT64_C(0x9e3779b97f4a7c15);
    return digest ^ digest >> 29;
}

/* Adds a change of the entry that is being applied to the digest. `number` stands for its other properties. */
void digest_change(struct kv *kv, uint64_t number, struct view name, struct view value);
void digest_row(struct kv *kv, const struct kv_history *row);
/* Call this after the entry at kv->applied_index was applied. Returns OK or a fatal store error. */
MUST_USE enum err digest_entry(struct kv *kv, bool refused);

#endif
