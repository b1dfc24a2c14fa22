/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_memory.c: lowers the defaults of memory limits to fit the machine (docs/decisions/0174-memory.md).
 *
 * A replica's caches and buffers only affect speed, so they shrink until all replicas fit together. Limits that reject
 * requests shrink only until each would fit by itself. node/spare_memory.h covers the case that clients reach several
 * of them at once.
 */
#include "config_internal.h"
#include "config_table.h"

#define FIELD(name) offsetof(struct config, name)

#define BASE_BYTES          (UINT64_C(128) << 20) /* the replicas' share begins above this */
#define FULL_REPLICA_BYTES  (UINT64_C(896) << 20) /* for the full defaults, of which a busy replica uses a third */
#define SHARE_PERMILLE_MIN  16
#define CONNECTION_COST     (UINT64_C(8) << 10) /* at least, in the kernel and the process */
#define TLS_CONNECTION_COST (UINT64_C(32) << 10)

static const struct rule {
    size_t offset;
    uint64_t least;
    uint64_t memory_parts; /* the default is at most the memory divided by this; 0: a replica's share applies */
    uint64_t unit_bytes;   /* of the setting */
} rules[] = {
    {FIELD(raft.cache_bytes_max), MIB, 0, 1},
    {FIELD(raft.window_bytes), MIB, 0, 1},
    {FIELD(raft.apply_bytes_max), CONFIG_REQUEST_BYTES_MAX, 0, 1},
    {FIELD(kv.flush_bytes_max), 0, 0, 1},
    {FIELD(kv.overlay_bytes_max), CONFIG_REQUEST_BYTES_MAX, 0, 1},
    {FIELD(kv.cache_bytes_max), 0, 0, 1},
    {FIELD(kv.key_cache_bytes_max), 0, 0, 1},
    {FIELD(watch.ring_bytes_max), 0, 0, 1},
    {FIELD(raft.uncommitted_bytes_max), 16 * MIB, 16, 1},
    {FIELD(client_bytes_in_flight_max), 16 * MIB, 2, 1},
    {FIELD(watch.bytes_max), 8 * MIB, 16, 1},
    {FIELD(watch.response_bytes_max), 8 * MIB, 8, 1},
    {FIELD(client_connections_max), 1024, 1, CONNECTION_COST},
};
_Static_assert(ARRAY_COUNT(rules) <= 32, "memory.given has a bit for each rule");

static bool is_given(const struct config *c, size_t rule)
{
    return (c->memory.given >> rule & 1) != 0;
}

static uint64_t unit_bytes(const struct config *c, const struct rule *rule)
{
    return rule->unit_bytes == CONNECTION_COST && c->client_tls.mode != TLS_OFF ? TLS_CONNECTION_COST
                                                                                : rule->unit_bytes;
}

void config_memory_note_given(struct config *c, const struct config_lines *lines)
{
    for (size_t i = 0; i < ARRAY_COUNT(rules); i++) {
        bool given = lines->keys[config_key_at(rules[i].offset) - config_keys] != 0;
        c->memory.given |= (uint32_t)given << i;
    }
}

/* The number of replicas is rounded up to a power of two, so that the share rarely changes. */
static uint32_t share_permille(uint64_t bytes, size_t replicas)
{
    uint64_t permille = (bytes - MIN(bytes, BASE_BYTES)) / (FULL_REPLICA_BYTES / 1000);
    for (size_t count = 1; count < replicas; count *= 2) {
        permille /= 2;
    }
    return (uint32_t)MAX(MIN(permille, UINT64_C(1000)), (uint64_t)SHARE_PERMILLE_MIN);
}

static uint64_t default_of(const struct config *c, const struct rule *rule)
{
    const struct config_key *key = config_key_at(rule->offset);
    uint64_t value = mem_cut(key->fallback, c->memory.cut_permille);
    if (rule->memory_parts != 0) {
        value = MIN(key->fallback, c->memory.bytes / rule->memory_parts / unit_bytes(c, rule));
    }
    if (rule->offset == FIELD(kv.overlay_bytes_max)) { /* the file may have set the size of a batch */
        value = MAX(value, MIN(2 * c->kv.flush_bytes_max, key->fallback));
    } else if (rule->offset == FIELD(raft.window_bytes)) {
        value = MAX(value, c->raft.append_bytes_max);
    }
    value = MAX(value, rule->least);
    ASSERT(value >= key->least);
    return value;
}

static void derive(struct config *c, size_t replicas, bool only_replicas)
{
    ASSERT(replicas > 0);
    uint64_t bytes = c->memory.bytes;
    if (bytes == 0) {
        return;
    }
    c->memory.cut_permille = 1000 - share_permille(bytes, replicas);
    for (size_t i = 0; i < ARRAY_COUNT(rules); i++) {
        if (!is_given(c, i) && (rules[i].memory_parts == 0 || !only_replicas)) {
            config_number_store(config_key_at(rules[i].offset), c, default_of(c, &rules[i]));
        }
    }
    ASSERT(c->kv.overlay_bytes_max >= c->kv.flush_bytes_max);
}

void config_fit_memory(struct config *c, uint64_t bytes)
{
    c->memory.bytes = bytes;
    derive(c, 1, false);
}

void config_fit_replicas(struct config *c, size_t replicas)
{
    derive(c, replicas, true);
}

uint64_t config_replica_watch_bytes(const struct config *c)
{
    size_t rule = 0;
    while (rules[rule].offset != FIELD(watch.bytes_max)) {
        rule++;
    }
    if (is_given(c, rule) || c->memory.cut_permille == 0) {
        return c->watch.bytes_max;
    }
    return MIN(c->watch.bytes_max, mem_cut(config_key_at(rules[rule].offset)->fallback, c->memory.cut_permille));
}

void config_warn_memory(const struct config *c, size_t replicas)
{
    struct buffer names = {0};
    uint64_t needed = 0;
    for (size_t i = 0; i < ARRAY_COUNT(rules); i++) {
        const struct config_key *key = config_key_at(rules[i].offset);
        char name[CONFIG_KEY_NAME_SIZE];
        if (is_given(c, i) && config_number_fetch(key, c) > default_of(c, &rules[i])) {
            needed +=
                config_number_fetch(key, c) * unit_bytes(c, &rules[i]) * (rules[i].memory_parts == 0 ? replicas : 1);
            buffer_printf(&names, "%s%s", names.size > 0 ? ", " : "", config_key_name(key, name, sizeof(name)));
        }
    }
    if (c->memory.bytes != 0 && needed > c->memory.bytes / 4 * 3) {
        log_event(LOG_WARNING, "settings do not fit in memory",
                  "settings=\"%.*s\" bytes=%" PRIu64 " memory_bytes=%" PRIu64
                  " groups=%zu next=\"lower or remove them, or the node may be killed under load\"",
                  (int)names.size, (const char *)names.data, needed, c->memory.bytes, replicas);
    }
    buffer_free(&names);
}
