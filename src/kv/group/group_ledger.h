/* SPDX-License-Identifier: Apache-2.0 */
/*
 * group_ledger.h: keeps the group's ledger (ledger.h) in system rows, one for each partner. Below FEATURE_LEVEL_0_6
 * nothing is recorded, because older members would compute another digest.
 */
#ifndef HOLDFAST_KV_GROUP_LEDGER_H
#define HOLDFAST_KV_GROUP_LEDGER_H

#include "kv/state.h"

/* The entry that is being applied commits a transaction with the partner at this revision. */
void group_ledger_commit(struct kv *kv, uint32_t partner, int64_t revision);
/* This group is about to serve keys of the source. If the source is left without keys it will end, so its partners
 * become this group's. */
void group_ledger_inherit(struct kv *kv, const struct group_state *source);
/* Adds all partners to *out. */
void group_ledger_read(const struct kv *kv, struct ledger *out);
/* Records that rows up to this revision have moved to or from another group. */
void group_ledger_move(struct kv *kv, int64_t revision);

#endif
