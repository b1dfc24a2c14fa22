/* SPDX-License-Identifier: Apache-2.0 */
/* partition_text.c: partitions as text for operators. */
#include "partition.h"

#include <stdio.h>
#include <string.h>

#define BOUND_BYTES_SHOWN 24

bool partition_bound_is_text(struct view bound)
{
    for (size_t i = 0; i < bound.size; i++) {
        uint8_t byte = bound.data[i];
        if (byte < 0x20 || byte >= 0x7f || byte == '"' || byte == '\\') {
            return false;
        }
    }
    return true;
}

const char *partition_bound_text(struct view bound, char *out)
{
    size_t shown = MIN(bound.size, BOUND_BYTES_SHOWN), used;
    if (partition_bound_is_text(bound)) {
        used = (size_t)snprintf(out, PARTITION_BOUND_TEXT_MAX, "\"%.*s\"", (int)shown, (const char *)bound.data);
    } else {
        used = (size_t)snprintf(out, PARTITION_BOUND_TEXT_MAX, "0x");
        for (size_t i = 0; i < shown; i++) {
            used += (size_t)snprintf(out + used, PARTITION_BOUND_TEXT_MAX - used, "%02x", bound.data[i]);
        }
    }
    if (shown < bound.size) {
        (void)snprintf(out + used, PARTITION_BOUND_TEXT_MAX - used, "...");
    }
    return out;
}

const char *partition_range_text(struct view from, struct view to, char *out)
{
    char first[PARTITION_BOUND_TEXT_MAX], end[PARTITION_BOUND_TEXT_MAX];
    if (from.size == 0 && to.size == 0) {
        (void)snprintf(out, PARTITION_RANGE_TEXT_MAX, "all keys");
    } else if (from.size == 0) {
        (void)snprintf(out, PARTITION_RANGE_TEXT_MAX, "the keys before %s", partition_bound_text(to, end));
    } else if (to.size == 0) {
        (void)snprintf(out, PARTITION_RANGE_TEXT_MAX, "the keys from %s on", partition_bound_text(from, first));
    } else {
        (void)snprintf(out, PARTITION_RANGE_TEXT_MAX, "the keys from %s to %s", partition_bound_text(from, first),
                       partition_bound_text(to, end));
    }
    return out;
}

const char *partition_outage_text(const struct partition_map *m, uint32_t group, uint32_t cause, bool with_bounds,
                                  char *out)
{
    const struct partition *p = partition_map_running(m, group), *other = partition_map_running(m, cause);
    bool spare = p == &m->transfer.spare;
    bool keyless = !spare && partition_map_of_group(m, group) == NULL;
    char range[PARTITION_RANGE_TEXT_MAX], keys[sizeof(range) + sizeof(" ()")] = "";
    if (keyless) {
        (void)snprintf(keys, sizeof(keys), " (which all partitions need)");
    } else if (with_bounds) {
        (void)snprintf(keys, sizeof(keys), " (%s)",
                       partition_range_text(bytes_view(spare ? &m->transfer.from : &p->from),
                                            bytes_view(spare ? &m->transfer.to : &p->to), range));
    }
    (void)snprintf(out, PARTITION_OUTAGE_TEXT_MAX, "%s%s%s %s%s", keyless ? "" : "partition ", p->name, keys,
                   cause == group ? "has no leader" : "is held, waits for ",
                   cause == group  ? ""
                   : other != NULL ? other->name
                                   : "another partition");
    return out;
}

static const char *voters_text(const struct partition *p, char *out, size_t size)
{
    if (p->voters == 0) {
        return "no number of voters";
    }
    (void)snprintf(out, size, "%" PRIu32 " %s", p->voters, p->automatic ? "replicas" : "voters");
    return out;
}

/* Describes the first difference of two partitions that begin with the same key. */
static bool differ(const struct partition *listed, const struct partition *used, char *out)
{
    char in_file[PARTITION_RANGE_TEXT_MAX], in_cluster[PARTITION_RANGE_TEXT_MAX];
    if (strcmp(listed->name, used->name) != 0 || !view_equal(bytes_view(&listed->to), bytes_view(&used->to))) {
        (void)snprintf(out, PARTITION_DIFFERENCE_MAX, "the file gives %s to %s, and the cluster gives %s to %s",
                       partition_range_text(bytes_view(&listed->from), bytes_view(&listed->to), in_file), listed->name,
                       partition_range_text(bytes_view(&used->from), bytes_view(&used->to), in_cluster), used->name);
        return true;
    }
    if (listed->voters != used->voters || listed->automatic != used->automatic) {
        (void)snprintf(out, PARTITION_DIFFERENCE_MAX, "partition %s has %s in the file, and %s in the cluster",
                       listed->name, voters_text(listed, in_file, sizeof(in_file)),
                       voters_text(used, in_cluster, sizeof(in_cluster)));
        return true;
    }
    if (!partition_placed_alike(listed, used)) {
        (void)snprintf(out, PARTITION_DIFFERENCE_MAX, "partition %s has other nodes in the file than in the cluster",
                       listed->name);
        return true;
    }
    return false;
}

bool partition_map_difference(const struct partition_map *listed, const struct partition_map *used, char *out)
{
    size_t at = 0; /* both end with the last key, so neither can end before they differ */
    while (at < listed->count && at < used->count && !differ(&listed->items[at], &used->items[at], out)) {
        at++;
    }
    if (at == listed->count) {
        return false;
    }
    for (char *c = out; *c != '\0'; c++) {
        *c = (char)(*c == '"' ? '\'' : *c);
    }
    return true;
}
