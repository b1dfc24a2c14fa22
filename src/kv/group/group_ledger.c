/* SPDX-License-Identifier: Apache-2.0 */
/* group_ledger.c: see group_ledger.h. */
#include "group_ledger.h"

#include "feature.h"

static struct ledger_partner partner_of_row(struct view row)
{
    struct reader in = {.data = row.data, .size = row.size};
    struct ledger_partner partner;
    ledger_partner_decode(&in, &partner);
    ASSERT(!in.failed); /* the row has a checksum, and only this file writes it */
    return partner;
}

/* Either revision may be 0, which records nothing. */
static void record(struct kv *kv, uint32_t group, int64_t commit_revision, int64_t moved_revision)
{
    struct buffer name = {0};
    struct buffer value = {0};
    struct view row;
    buffer_printf(&name, KV_LEDGER_ROW_PREFIX "%" PRIu32, group);
    bool is_known = kv_system_get(kv, view_of(name.data, name.size), &row);
    struct ledger_partner partner = is_known ? partner_of_row(row) : (struct ledger_partner){.group = group};
    if (commit_revision != 0) {
        ledger_partner_add(&partner, commit_revision);
    }
    partner.moved_revision = MAX(moved_revision, partner.moved_revision);
    ledger_partner_encode(&partner, &value);
    system_put(kv, view_of(name.data, name.size), view_of(value.data, value.size));
    buffer_free(&name);
    buffer_free(&value);
}

void group_ledger_commit(struct kv *kv, uint32_t partner, int64_t revision)
{
    if (kv->feature_level >= FEATURE_LEVEL_0_6) {
        record(kv, partner, revision, 0);
    }
}

void group_ledger_move(struct kv *kv, int64_t revision)
{
    if (kv->feature_level >= FEATURE_LEVEL_0_6) {
        record(kv, LEDGER_OTHER_SIDE, 0, revision);
    }
}

void group_ledger_inherit(struct kv *kv, const struct group_state *source)
{
    record(kv, source->group, 0, source->revision);
    for (size_t i = 0; source->serves_none && i < source->ledger.count; i++) {
        record(kv, source->ledger.partners[i].group, 0, ledger_partner_newest(&source->ledger.partners[i]));
    }
}

void group_ledger_read(const struct kv *kv, struct ledger *out)
{
    struct view name = {0};
    struct view row;
    while (kv_system_next(kv, view_of_text(KV_LEDGER_ROW_PREFIX), &name, &row)) {
        const struct ledger_partner partner = partner_of_row(row);
        *ledger_partner_of(out, partner.group) = partner;
    }
}
