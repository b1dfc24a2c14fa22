/* SPDX-License-Identifier: Apache-2.0 */
/* digest.c: see digest.h. */
#include "digest.h"

#include "kv/lease/lease.h"
#include "kv/write/large_delete.h"

void digest_change(struct kv *kv, uint64_t number, struct view name, struct view value)
{
    if (kv->digests.at[0] != 0) {
        kv->digest += digest_mix(digest_mix(digest_mix(1, number), checksum64(name)), checksum64(value));
    }
}

void digest_row(struct kv *kv, const struct kv_history *row)
{
    uint64_t life = digest_mix(digest_mix(row->change, (uint64_t)row->create_revision), (uint64_t)row->version);
    digest_change(kv, digest_mix(life, (uint64_t)row->lease), row->key, row->value);
}

static enum err begin(struct kv *kv)
{
    struct buffer state = {0};
    enum err error = large_deletes_finish(kv); /* so that all replicas count the same keys of leases */
    lease_hash(kv, &state);
    system_hash(kv, &state);
    kv->digest = checksum64(view_of(state.data, state.size));
    kv->leases.changes_digest = 0;
    buffer_free(&state);
    return error;
}

enum err digest_entry(struct kv *kv, bool refused)
{
    if (kv->feature_level < FEATURE_LEVEL_0_3) {
        kv->digests.index = kv->applied_index;
        return OK;
    }
    enum err error = kv->digests.at[0] == 0 ? begin(kv) : OK;
    uint64_t digest = digest_mix(kv->digest, kv->leases.changes_digest + refused);
    digest = digest_mix(digest_mix(digest, (uint64_t)kv->revision), (uint64_t)kv->compact_revision);
    kv->digest = digest_mix(digest, kv->cluster_time_us) | 1;
    kv->leases.changes_digest = 0;
    digests_add(&kv->digests, kv->applied_index, kv->digest);
    return error;
}

const struct digests *kv_digests(const struct kv *kv)
{
    return &kv->digests;
}
