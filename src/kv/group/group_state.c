/* SPDX-License-Identifier: Apache-2.0 */
/* group_state.c: describes the group for a recovery or a salvage; see kv.h and recovery.h. */
#include "feature.h"
#include "group_ledger.h"
#include "group_transfer.h"
#include "two_phase.h"

static void read_owed(const struct kv *kv, struct group_state *out)
{
    struct two_phase_decision decision;
    for (size_t i = 0; i < two_phase_open_count(kv->two_phase); i++) {
        /* The commit has a record, so asking for it changes nothing. */
        two_phase_resolve(kv->two_phase, two_phase_open_at(kv->two_phase, i), &decision);
        ARRAY_RESERVE(out->owed, out->owed_capacity, out->owed_count + decision.participant_count);
        for (size_t k = 0; k < decision.participant_count; k++) {
            out->owed[out->owed_count++] = (struct owed_finish){.group = decision.participants[k].group,
                                                                .number = decision.participants[k].number,
                                                                .revision = decision.revision};
        }
    }
}

void kv_group_state(const struct kv *kv, uint32_t group, struct group_state *out)
{
    const struct kv_served served = kv_served(kv);
    ASSERT(kv->load_error == OK);
    /* A compaction that a split or merge has deferred counts too, because RECOVERY_FIT ends that and applies it. */
    *out = (struct group_state){.group = group,
                                .revision = group_transfer_horizon(kv),
                                .compact_revision = group_transfer_compacted(kv),
                                .has_ledger = kv->feature_level >= FEATURE_LEVEL_0_6,
                                .serves_none = served.none,
                                .from = bytes_copy(served.from),
                                .to = bytes_copy(served.to),
                                .transfer_id = kv->transfer.id,
                                .transfer_dropped = kv->transfer.dropped,
                                .transfer_role = kv->transfer.role,
                                .holds_moved = group_transfer_holds_rows(kv),
                                .moved_from = bytes_copy(kv->transfer.from),
                                .moved_to = bytes_copy(kv->transfer.to),
                                .prepared = two_phase_prepared(kv->two_phase),
                                .closure = kv->closure};
    if (out->prepared != 0) {
        out->decider = two_phase_prepare_of(kv->two_phase)->decider;
    }
    read_owed(kv, out);
    group_ledger_read(kv, &out->ledger);
}

/* Steps of a transfer or a recovery may read from kv.db what earlier ones have written. */
static bool needs_flush_before(const struct kv *trial, const struct entry *e)
{
    struct command c;
    return kv_awaits_flush(trial) && e->type == ENTRY_COMMAND && command_decode(command_innermost(e->data), &c) == OK &&
           (c.op == COMMAND_TRANSFER || c.op == COMMAND_RECOVERY);
}

/* A second state machine applies the entries. It shares the reader, and none of its batches is ever sealed. */
enum err kv_group_state_after(struct kv *kv, uint32_t group, const struct entries *tail, struct group_state *out,
                              struct bytes *map)
{
    ASSERT(kv->open_entries == 0 && kv->sealed_number == 0);
    struct kv_meta *meta = mem_alloc(sizeof(*meta));
    *meta = (struct kv_meta){.applied_index = kv->applied_index,
                             .applied_term = kv->applied_term,
                             .revision = kv->revision,
                             .compact_revision = kv->compact_revision,
                             .cluster_time_us = kv->cluster_time_us,
                             .digest = kv->digest,
                             .configuration.feature_level = kv->feature_level};
    struct kv_reader *reader = kv->reader;
    struct kv *trial = kv_create(&reader, meta, &kv->limits);
    enum err error = trial->load_error;
    for (size_t i = 0; error == OK && i < tail->count && !needs_flush_before(trial, &tail->items[i]); i++) {
        struct result *none = NULL;
        error = kv_apply(trial, &tail->items[i], 0, false, &none);
    }
    if (error == OK) {
        kv_group_state(trial, group, out);
        *map = bytes_copy(kv_map(trial));
    }
    trial->reader = NULL;
    kv_destroy(&trial);
    mem_free(meta);
    return error;
}
